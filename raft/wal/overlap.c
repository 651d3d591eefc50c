#include "raft/wal/overlap.h"

#include "common/limits.h"
#include "common/math/min_max.h"
#include "common/reached.h"

enum {
    /* Volumes limit their operations, often to 3,000 a second. The log takes at most 1,667. */
    GAP_NS_MIN = 600000,
    /* A faster write would end about when the next one is due. */
    SLOW_WRITE_NS = 800000,
    /* A few slow writes are noise. */
    SLOWED_MAX = 8,
    /* A rest lasts 64 to 4,096 writes. So a disk that never gains has few slowed writes. */
    REST_WRITES = 64,
    REST_DOUBLINGS_MAX = 6,
    /* After so many overlapped writes, the next rest is a short one again. */
    TRUSTED_WRITES = 1024,
    /* Padding takes disk space, so a serial client gets none. */
    PADDED_BATCHES = 16,
};

static uint64_t median_alone_ns(const struct kv_wal_overlap *overlap)
{
    uint64_t median_ns = 0;

    for (size_t i = 0; i < KV_WAL_OVERLAP_SAMPLES; i++) {
        unsigned n_as_long = 0;

        for (size_t k = 0; k < KV_WAL_OVERLAP_SAMPLES; k++) {
            n_as_long += overlap->alone_ns[k] >= overlap->alone_ns[i];
        }
        if (n_as_long > KV_WAL_OVERLAP_SAMPLES / 2) {
            median_ns = kv_max_u64(median_ns, overlap->alone_ns[i]);
        }
    }
    return median_ns;
}

/* A disk that queues or throttles its writes gains nothing from further ones. */
static void judge_overlapped(struct kv_wal_overlap *overlap, bool is_slowed)
{
    if (++overlap->n_trusted == TRUSTED_WRITES) {
        overlap->n_rests = 0;
    }
    if (!is_slowed) {
        overlap->n_slowed -= overlap->n_slowed > 0;
    } else if (++overlap->n_slowed == SLOWED_MAX) {
        KV_REACHED("wal-overlap-rests");
        overlap->n_resting = (unsigned)REST_WRITES << overlap->n_rests;
        overlap->n_rests += overlap->n_rests < REST_DOUBLINGS_MAX;
        overlap->n_slowed = overlap->n_trusted = 0;
    }
}

void kv_wal_overlap_note_write(struct kv_wal_overlap *overlap, uint64_t took_ns, bool is_overlapped)
{
    uint64_t alone_ns;

    if (!is_overlapped) {
        overlap->alone_ns[overlap->n_alone++ % KV_WAL_OVERLAP_SAMPLES] = took_ns;
    }
    alone_ns = median_alone_ns(overlap);
    if (overlap->n_resting > 0) {
        overlap->n_resting--;
    } else if (is_overlapped) {
        judge_overlapped(overlap, took_ns > alone_ns + alone_ns / 2);
    }
    /* With an eighth to spare, a batch that is due seldom waits for a thread. */
    overlap->gap_ns = alone_ns < SLOW_WRITE_NS || overlap->n_resting > 0
                          ? 0
                          : kv_max_u64((alone_ns + alone_ns / 8) / KV_WAL_WRITES_MAX, GAP_NS_MIN);
}

/* The leader has spaced its entries already. One that arrives a little early need not wait. */
uint64_t kv_wal_overlap_note_wait(struct kv_wal_overlap *overlap)
{
    overlap->n_wanted = PADDED_BATCHES;
    return kv_less_u64(overlap->next_ns, overlap->gap_ns / 2);
}

bool kv_wal_overlap_note_start(struct kv_wal_overlap *overlap, uint64_t now_ns)
{
    const bool pads = overlap->n_wanted > 0;

    overlap->next_ns =
        kv_min_u64(kv_max_u64(overlap->next_ns, now_ns), now_ns + overlap->gap_ns / 2) +
        overlap->gap_ns;
    overlap->n_wanted -= pads;
    return pads;
}
