#include "server/machine/access/spans.h"

#include "proto/bytes.h"
#include "server/machine/store/memory.h"

#include <stdlib.h>
#include <string.h>

static uint64_t head_of(struct kv_slice name, size_t stem_size)
{
    uint64_t head = 0;

    if (name.size >= stem_size + 8) {
        return kv_get_u64_be(name.data + stem_size);
    }
    for (size_t i = stem_size; i < name.size; i++) {
        head |= (uint64_t)name.data[i] << (56 - 8 * (i - stem_size));
    }
    return head;
}

static struct kv_slice copy_to(uint8_t **p, struct kv_slice bytes)
{
    const struct kv_slice copy = kv_slice_of(*p, bytes.size);

    if (bytes.size > 0) {
        memcpy(*p, bytes.data, bytes.size);
    }
    *p += bytes.size;
    return copy;
}

static int compare_starts(const void *a, const void *b)
{
    return kv_slice_compare(((const struct kv_name_span *)a)->start,
                            ((const struct kv_name_span *)b)->start);
}

static void merge(struct kv_spans *spans)
{
    size_t n = 0;

    qsort(spans->spans, spans->n, sizeof *spans->spans, compare_starts);
    for (size_t i = 0; i < spans->n; i++) {
        const struct kv_name_span *next = &spans->spans[i];
        struct kv_name_span *last = n > 0 ? &spans->spans[n - 1] : NULL;

        if (!last || (last->has_end && kv_slice_compare(last->end, next->start) < 0)) {
            spans->spans[n++] = *next;
        } else if (last->has_end &&
                   (!next->has_end || kv_slice_compare(last->end, next->end) < 0)) {
            last->end = next->end;
            last->has_end = next->has_end;
        }
    }
    spans->n = n;
}

static void make_heads(struct kv_spans *spans)
{
    const struct kv_slice first = spans->spans[0].start;
    const struct kv_slice last = spans->spans[spans->n - 1].start;
    size_t size = 0;

    while (size < first.size && size < last.size && first.data[size] == last.data[size]) {
        size++;
    }
    spans->stem_size = size;
    for (size_t i = 0; i < spans->n; i++) {
        spans->spans[i].head = head_of(spans->spans[i].start, size);
    }
}

void kv_spans_init(struct kv_spans *spans, const Kv__KeyRange *const *ranges, size_t n)
{
    struct kv_bounds bounds;
    uint8_t *p;

    *spans = (struct kv_spans){0};
    if (n == 0) {
        return;
    }
    /* An end that is derived has at most one byte more than the start. */
    for (size_t i = 0; i < n; i++) {
        spans->bytes +=
            sizeof(struct kv_name_span) + 2 * ranges[i]->start.len + ranges[i]->end.len + 1;
    }
    spans->spans = kv_machine_alloc(spans->bytes);
    p = (uint8_t *)(spans->spans + n);
    for (size_t i = 0; i < n; i++) {
        kv_bounds_of(ranges[i], &bounds);
        if (!bounds.has_end || kv_slice_compare(bounds.start, bounds.end) < 0) {
            struct kv_name_span *span = &spans->spans[spans->n++];

            span->start = copy_to(&p, bounds.start);
            span->end = copy_to(&p, bounds.end);
            span->has_end = bounds.has_end;
        }
    }
    merge(spans);
    if (spans->n > 0) {
        make_heads(spans);
    }
}

void kv_spans_deinit(struct kv_spans *spans)
{
    free(spans->spans);
}

/* Returns the number of spans whose head is not greater. The search has no branch to mispredict. */
static size_t rank_of_head(const struct kv_spans *spans, uint64_t head)
{
    size_t low = 0;

    for (size_t n = spans->n; n > 1; n -= n / 2) {
        low += spans->spans[low + n / 2].head <= head ? n / 2 : 0;
    }
    return low + (spans->spans[low].head <= head);
}

size_t kv_spans_rank(const struct kv_spans *spans, struct kv_slice name)
{
    const size_t common = name.size < spans->stem_size ? name.size : spans->stem_size;
    const int order = common > 0 ? memcmp(name.data, spans->spans[0].start.data, common) : 0;
    size_t low, high;
    uint64_t head;

    if (spans->n == 0 || order != 0 || common < spans->stem_size) {
        return order > 0 ? spans->n : 0;
    }
    head = head_of(name, spans->stem_size);
    high = rank_of_head(spans, head);
    if (high == 0 || spans->spans[high - 1].head != head) {
        return high;
    }
    /* Among equal heads the whole names decide. */
    for (low = head > 0 ? rank_of_head(spans, head - 1) : 0; low < high;) {
        const size_t middle = low + (high - low) / 2;

        if (kv_slice_compare(spans->spans[middle].start, name) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

bool kv_spans_have(const struct kv_spans *spans, struct kv_slice name)
{
    const size_t rank = kv_spans_rank(spans, name);

    return rank > 0 && (!spans->spans[rank - 1].has_end ||
                        kv_slice_compare(name, spans->spans[rank - 1].end) < 0);
}

bool kv_spans_hold(const struct kv_spans *spans, struct kv_slice start, const struct kv_slice *end)
{
    const size_t rank = kv_spans_rank(spans, start);

    return rank > 0 && (!spans->spans[rank - 1].has_end ||
                        (end && kv_slice_compare(*end, spans->spans[rank - 1].end) <= 0));
}

bool kv_spans_range_at(const struct kv_spans *spans, size_t i, Kv__KeyRange *ret_range)
{
    const struct kv_name_span *span;

    if (i >= spans->n) {
        return false;
    }
    span = &spans->spans[i];
    kv__key_range__init(ret_range);
    ret_range->start = kv_proto_of_slice(span->start);
    if (span->has_end) {
        ret_range->end = kv_proto_of_slice(span->end);
    } else {
        ret_range->special = KV__KEY_RANGE__SPECIAL__FROM_KEY;
    }
    return true;
}
