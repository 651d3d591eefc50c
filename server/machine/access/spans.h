/* A set of names as sorted spans that neither overlap nor touch. Immutable once made; any thread.
 */
#ifndef KV_MACHINE_SPANS_H
#define KV_MACHINE_SPANS_H

#include "server/machine/store/bounds.h"

struct kv_name_span {
    uint64_t head; /* 8 bytes of start after the stem, big endian: decides most comparisons */
    struct kv_slice start; /* inclusive */
    struct kv_slice end;   /* exclusive */
    bool has_end;
};

struct kv_spans {
    struct kv_name_span *spans; /* one allocation with their bytes */
    size_t n;
    size_t stem_size; /* all spans start with the same so many bytes */
    size_t bytes;     /* of that allocation */
};

/* Makes the union of the ranges, and copies their bytes. */
void kv_spans_init(struct kv_spans *spans, const Kv__KeyRange *const *ranges, size_t n);
void kv_spans_deinit(struct kv_spans *spans);

/* Returns the number of spans that start at the name or before it. */
size_t kv_spans_rank(const struct kv_spans *spans, struct kv_slice name);
bool kv_spans_have(const struct kv_spans *spans, struct kv_slice name);
/* Returns whether one span holds [start, end); end NULL: all names from start on. */
bool kv_spans_hold(const struct kv_spans *spans, struct kv_slice start, const struct kv_slice *end);
/* Gives a span as a range with an end, or FROM_KEY, that borrows its bytes. False: there is none.
 */
bool kv_spans_range_at(const struct kv_spans *spans, size_t i, Kv__KeyRange *ret_range);

#endif
