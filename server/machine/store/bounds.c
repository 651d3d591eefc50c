#include "server/machine/store/bounds.h"

#include <string.h>

/* The end is the least name after all that begin with the prefix, if there is one. */
void kv_bounds_of_prefix(struct kv_slice prefix, struct kv_bounds *ret_bounds)
{
    size_t size = prefix.size;

    while (size > 0 && prefix.data[size - 1] == 0xff) {
        size--;
    }
    ret_bounds->start = prefix;
    ret_bounds->has_end = size > 0;
    ret_bounds->end = kv_slice_of(NULL, 0);
    if (size > 0) {
        memcpy(ret_bounds->end_memory, prefix.data, size);
        ret_bounds->end_memory[size - 1]++;
        ret_bounds->end = kv_slice_of(ret_bounds->end_memory, size);
    }
}

void kv_bounds_of(const Kv__KeyRange *range, struct kv_bounds *ret_bounds)
{
    ret_bounds->start = kv_slice_of_proto(range->start);
    ret_bounds->has_end = false;
    ret_bounds->end = kv_slice_of(NULL, 0);
    switch (range->special) {
    case KV__KEY_RANGE__SPECIAL__PREFIX:
        kv_bounds_of_prefix(ret_bounds->start, ret_bounds);
        return;
    case KV__KEY_RANGE__SPECIAL__FROM_KEY:
        return;
    case KV__KEY_RANGE__SPECIAL__ALL:
        ret_bounds->start = kv_slice_of(NULL, 0);
        return;
    default:
        break;
    }
    ret_bounds->has_end = true;
    if (range->end.len > 0) {
        ret_bounds->end = kv_slice_of_proto(range->end);
        return;
    }
    /* One key: up to its least successor. */
    memcpy(ret_bounds->end_memory, range->start.data, range->start.len);
    ret_bounds->end_memory[range->start.len] = 0;
    ret_bounds->end = kv_slice_of(ret_bounds->end_memory, range->start.len + 1);
}
