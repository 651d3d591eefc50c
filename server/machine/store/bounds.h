/* A KeyRange of the protocol as two bounds. Execution and the check of rights both use these. */
#ifndef KV_MACHINE_BOUNDS_H
#define KV_MACHINE_BOUNDS_H

#include "common/limits.h"
#include "proto/bytes.h"
#include "proto/kv.pb-c.h"
#include "server/machine/store/past/zones.h"

struct kv_bounds {
    struct kv_slice start; /* inclusive */
    struct kv_slice end;   /* exclusive */
    bool has_end;
    uint8_t end_memory[KV_LONG_KEY_BYTES_MAX + 2]; /* a successor of the longest start */
};

/* Borrows from the range, whose start has at most KV_LONG_KEY_BYTES_MAX + 1 bytes. */
void kv_bounds_of(const Kv__KeyRange *range, struct kv_bounds *ret_bounds);
/* Gives the bounds of all names that begin with the prefix, which it borrows. */
void kv_bounds_of_prefix(struct kv_slice prefix, struct kv_bounds *ret_bounds);

/* Borrows from the bounds. */
static inline struct kv_key_span kv_span_of_bounds(const struct kv_bounds *bounds)
{
    return (struct kv_key_span){bounds->start, bounds->end, bounds->has_end, false};
}

#endif
