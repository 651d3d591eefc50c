/* Changes of keys, counted by the part of the key up to its first separator. kvctl top and the
 * console show these counts. Not thread safe. */
#ifndef KV_COMMON_BUSY_H
#define KV_COMMON_BUSY_H

#include "common/bytes.h"
#include "common/limits.h"

struct kv_busy_prefix {
    char text[KV_BUSY_PREFIX_BYTES]; /* cut; '?' stands for each byte but printable ASCII */
    uint64_t hash;
    uint64_t changes;
};

/* All zero: nothing is counted. */
struct kv_busy {
    struct kv_busy_prefix prefixes[KV_BUSY_PREFIXES_MAX];
    size_t n_prefixes;
    uint64_t others; /* changes of the prefixes that had no place */
    uint64_t total;
};

void kv_busy_add(struct kv_busy *busy, struct kv_slice key);
/* The same for a name that is not cut at a separator. */
void kv_busy_add_whole(struct kv_busy *busy, struct kv_slice name);
/* Puts the busiest prefix first. */
void kv_busy_sort(struct kv_busy *busy);
void kv_busy_clear(struct kv_busy *busy);

#endif
