/* The protected prefixes. Flushes, SWAPDB and eviction leave their keys alone
 * (docs/internals/eviction.md). They are part of the state. Core thread. */
#ifndef KV_MACHINE_PROTECT_PREFIXES_H
#define KV_MACHINE_PROTECT_PREFIXES_H

#include "common/bytes.h"

#include <stdbool.h>

enum {
    KV_PROTECTED_MAX = 1024,
    KV_PROTECTED_PREFIX_BYTES_MAX = 1024, /* the longest name of a DynamoDB table fits */
    KV_PROTECTED_BYTES_MAX = 48 * 1024,   /* of all; the list fits the lowest reply-limit */
};

struct kv_protected_prefix {
    struct kv_slice prefix; /* owned */
    size_t outer_size;      /* of the shortest protected prefix with which it begins */
};

/* Zeroed memory is an empty set. */
struct kv_protected {
    struct kv_protected_prefix *all; /* in ascending order */
    size_t n;
    size_t bytes;  /* of the prefixes */
    uint64_t hash; /* for the state hash; 0 without prefixes */
};

void kv_protected_deinit(struct kv_protected *set);
/* Returns the number of prefixes that are less than this one. */
size_t kv_protected_place(const struct kv_protected *set, struct kv_slice prefix);
bool kv_protected_lists(const struct kv_protected *set, struct kv_slice prefix);
/* Tells whether one more prefix stays within the limits. */
bool kv_protected_has_room(const struct kv_protected *set, struct kv_slice prefix);
/* Copies a prefix that is not listed and has room. Without memory the process ends. */
void kv_protected_add(struct kv_protected *set, struct kv_slice prefix);
/* Removes a listed prefix. */
void kv_protected_remove(struct kv_protected *set, struct kv_slice prefix);

/* Returns the shortest protected prefix of the key, which borrows from the set. False: none. */
bool kv_protected_find(const struct kv_protected *set,
                       struct kv_slice key,
                       struct kv_slice *ret_prefix);
static inline bool kv_protected_has(const struct kv_protected *set, struct kv_slice key)
{
    struct kv_slice prefix;

    return set->n > 0 && kv_protected_find(set, key, &prefix);
}

#endif
