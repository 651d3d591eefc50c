/* Bytes with their size before them as a varint. */
#ifndef KV_MACHINE_SIZED_H
#define KV_MACHINE_SIZED_H

#include "proto/wire.h"

/* Returns the end of what it wrote. */
static inline uint8_t *kv_sized_put(uint8_t *to, struct kv_slice bytes)
{
    to = kv_varint_put(to, bytes.size);
    if (bytes.size > 0) {
        memcpy(to, bytes.data, bytes.size);
    }
    return to + bytes.size;
}

/* Takes them from the front of a slice. False: they are cut off, or too many. */
static inline bool kv_sized_take(struct kv_slice *rest, size_t max_size, struct kv_slice *ret_bytes)
{
    uint64_t size;

    if (!kv_varint_take(rest, &size) || size > rest->size || size > max_size) {
        return false;
    }
    *ret_bytes = (struct kv_slice){rest->data, (size_t)size};
    *rest = kv_slice_after(*rest, (size_t)size);
    return true;
}

#endif
