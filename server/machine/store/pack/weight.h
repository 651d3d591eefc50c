/* The weight of a key: what the data limit counts for it from machine version 11 on.
 *
 * It is about the packed memory of content that does not compress, with its indexes. Yet it depends
 * only on the key's record, so it is the same on all nodes, whatever they have packed. It changes
 * only with a version of the machine. A key that loses bytes or elements gets no heavier, except
 * for up to 4 bytes when a stream loses an element with almost no content. */
#ifndef KV_MACHINE_WEIGHT_H
#define KV_MACHINE_WEIGHT_H

#include "server/machine/store/record.h"

/* Of one key, or the sums for several. */
struct kv_weight {
    uint64_t bytes;
    /* The part of them above the key's count in version 10. From version 12 on it counts against
     * the setting memory-room, but not against data-limit. */
    uint64_t excess_bytes;
};

/* Returns the weight of a live key with all its elements. */
struct kv_weight kv_weight_of(const struct kv_record *key);
void kv_weight_add(struct kv_weight *sum, const struct kv_record *key);
void kv_weight_subtract(struct kv_weight *sum, const struct kv_record *key);

#endif
