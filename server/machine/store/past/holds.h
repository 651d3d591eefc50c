/* Holds: revisions from which on short history is wanted, each for at least a minute. A slot keeps
 * the lowest revision of ten seconds. A revision below `base` is lost, and counts for nothing. */
#ifndef KV_MACHINE_HOLDS_H
#define KV_MACHINE_HOLDS_H

#include <stdint.h>

enum { KV_HOLD_SLOT_MS = 10000, KV_HOLD_SLOTS = 7 };

/* Zero-initialise. */
struct kv_holds {
    struct kv_hold {
        int64_t until_ms; /* cluster time */
        int64_t revision;
    } slots[KV_HOLD_SLOTS];
};

void kv_holds_add(struct kv_holds *holds, int64_t revision, int64_t now_ms, int64_t base);
/* Returns the lowest revision that is held now, or INT64_MAX. */
int64_t kv_holds_lowest(const struct kv_holds *holds, int64_t now_ms, int64_t base);
/* Returns when the last hold below the revision expires, or 0. */
int64_t kv_holds_end_ms(const struct kv_holds *holds, int64_t revision, int64_t base);

#endif
