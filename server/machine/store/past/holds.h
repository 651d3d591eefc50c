/* Holds: revisions from which on short history is wanted. A revision below `base` is lost, and
 * counts for nothing.
 *
 * A plain hold lasts at least a minute. A slot keeps the lowest revision of ten seconds.
 * A lasting hold is for a watcher that has gone, or for a mass deletion. Those that end in the same
 * minute are one. */
#ifndef KV_MACHINE_HOLDS_H
#define KV_MACHINE_HOLDS_H

#include <stddef.h>
#include <stdint.h>

enum {
    KV_HOLD_SLOT_MS = 10000,
    KV_HOLD_SLOTS = 7,
    KV_HOLD_MINUTE_MS = 60000,
    KV_HOLD_WATCHER_MS = 60 * KV_HOLD_MINUTE_MS, /* the longest one */
    KV_HOLD_DELETION_MS = 15 * KV_HOLD_MINUTE_MS,
    KV_LASTING_HOLDS_MAX = KV_HOLD_WATCHER_MS / KV_HOLD_MINUTE_MS + 1,
};

/* Zero-initialise. */
struct kv_holds {
    struct kv_hold {
        int64_t until_ms; /* cluster time */
        int64_t revision;
    } slots[KV_HOLD_SLOTS];
};

/* Zero-initialise. */
struct kv_lasting_holds {
    size_t n;
    struct kv_lasting_hold {
        int64_t until_ms;
        int64_t first, last; /* it keeps what there is after `first`, until `last` is lost */
    } all[KV_LASTING_HOLDS_MAX];
};

void kv_holds_add(struct kv_holds *holds, int64_t revision, int64_t now_ms, int64_t base);
/* Returns the lowest revision that is held now, or INT64_MAX. */
int64_t kv_holds_lowest(const struct kv_holds *holds, int64_t now_ms, int64_t base);
/* Returns when the last hold below the revision expires, or 0. */
int64_t kv_holds_end_ms(const struct kv_holds *holds, int64_t revision, int64_t base);

/* The hold ends at most KV_HOLD_WATCHER_MS from now. */
void kv_lasting_holds_add(struct kv_lasting_holds *holds,
                          struct kv_lasting_hold hold,
                          int64_t now_ms,
                          int64_t base);
/* As kv_holds_end_ms(). */
int64_t
kv_lasting_holds_end_ms(const struct kv_lasting_holds *holds, int64_t revision, int64_t base);

#endif
