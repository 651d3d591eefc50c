/* The pacer decides how fast a mover reads pieces, and how fast clients may write to the leaving
 * slots (docs/internals/shards/moves.md, "Pace"). Pure. */
#ifndef KV_CLIENT_PACER_H
#define KV_CLIENT_PACER_H

#include "proto/kv.pb-c.h"

#include <stdbool.h>

/* Zero-initialise. */
struct kv_pacer {
    uint64_t read_due_ns; /* of the next piece */
    uint64_t write_rate;  /* as in MovePace */

    uint64_t free_rate;  /* above this write rate the slowing may end */
    bool was_struggling; /* in the last window, which changed no rate */
    struct kv_pacer_window {
        bool is_open;
        uint64_t began_ns, first_lag;
        uint64_t changes, scanned, bytes;
    } window;
};

/* Forgets the present window. The time without pieces says nothing about the writers. */
void kv_pacer_interrupt(struct kv_pacer *pacer);
/* Counts a piece that was read. True: a window has ended, and the source needs the write rate. */
bool kv_pacer_note(struct kv_pacer *pacer, uint64_t now_ns, const Kv__MovePiece *piece);

#endif
