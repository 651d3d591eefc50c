/* The ranges of the gradual deletions that are in progress (state/flush.h). They are part of the
 * state. A live key is *flushed* if it lies in such a range, has not changed since the range's
 * revision, and is not protected. Core thread. */
#ifndef KV_MACHINE_PROTECT_FLUSHED_H
#define KV_MACHINE_PROTECT_FLUSHED_H

#include "server/machine/store/protect/prefixes.h"
#include "server/machine/store/record.h"

/* All databases of Redis can be flushed at once. It changes only with a version of the machine. */
enum { KV_FLUSHED_RANGES_MAX = 32 };

struct kv_flushed_range {
    int64_t revision;
    struct kv_buf start; /* inclusive; it advances as the keys are removed */
    struct kv_buf end;   /* exclusive; empty: the range has no end */
};

/* Zeroed memory is an empty list. */
struct kv_flushed {
    size_t n;
    bool is_hiding; /* not of the state: the running read finds no flushed key */
    struct kv_flushed_range all[KV_FLUSHED_RANGES_MAX]; /* the oldest first */
};

void kv_flushed_deinit(struct kv_flushed *flushed);
/* Appends a range, and copies its bounds. The list has room for it. */
void kv_flushed_add(struct kv_flushed *flushed,
                    int64_t revision,
                    struct kv_slice start,
                    struct kv_slice end);
void kv_flushed_remove(struct kv_flushed *flushed, size_t index);
/* Lets the range start at a later key. */
void kv_flushed_advance(struct kv_flushed_range *range, struct kv_slice start);
/* Tells whether the key of a live record is flushed. */
bool kv_flushed_has(const struct kv_flushed *flushed,
                    const struct kv_protected *protected,
                    const struct kv_record *record);
/* Returns 0 for an empty list. */
uint64_t kv_flushed_hash(const struct kv_flushed *flushed);

#endif
