/* Decides whether and when a batch of the log may start beside earlier ones (docs/adr/0059). Pure:
 * it takes the times of direct writes, and knows neither the log nor a clock.
 *
 * | state       | when                                     | a batch starts                   |
 * |-------------|------------------------------------------|----------------------------------|
 * | fast        | a write alone takes less than 0.8 ms     | when the one before has ended    |
 * | overlapping | it takes longer                          | gap_ns after the one before      |
 * | resting     | overlapped writes took 1.5 times as long | as when fast, for n_resting ones |
 *
 * No rule of safety depends on these decisions. */
#ifndef KV_RAFT_WAL_OVERLAP_H
#define KV_RAFT_WAL_OVERLAP_H

#include <stdint.h>

enum { KV_WAL_OVERLAP_SAMPLES = 5 };

/* Zero-initialise. */
struct kv_wal_overlap {
    uint64_t gap_ns;  /* between the starts of two batches; 0: batches do not overlap */
    uint64_t next_ns; /* when the next batch is due */

    uint64_t alone_ns[KV_WAL_OVERLAP_SAMPLES]; /* the last writes that started alone */
    unsigned n_alone;
    unsigned n_slowed;  /* overlapped writes that were slow, less those that were not */
    unsigned n_trusted; /* overlapped writes since the last rest */
    unsigned n_resting; /* writes until the rest ends */
    unsigned n_rests;   /* in a row; each is twice as long as the one before */
    unsigned n_wanted;  /* further batches that get padding, because one has waited */
};

/* Notes the time of a direct write that has ended. is_overlapped: it started beside another. */
void kv_wal_overlap_note_write(struct kv_wal_overlap *overlap,
                               uint64_t took_ns,
                               bool is_overlapped);
/* Notes that a batch waits for an earlier one. Returns the time from which it may start beside
 * that one. Needs a gap_ns. */
uint64_t kv_wal_overlap_note_wait(struct kv_wal_overlap *overlap);
/* Notes the start of a direct write. Returns whether to pad it to the end of its block, so that
 * the next one can start beside it. Needs a gap_ns. */
bool kv_wal_overlap_note_start(struct kv_wal_overlap *overlap, uint64_t now_ns);

#endif
