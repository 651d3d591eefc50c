#include "common/json/splice.h"

#include "common/fiber.h"

#include <stdlib.h>
#include <string.h>

enum { SPLICE_STEPS = 32, SORT_STEPS = 128 };
_Static_assert(sizeof(struct kv_json_splice) == 32, "its memory counts in the machine version");

static void
add(const struct kv_json *json, struct kv_json_list *splices, struct kv_json_splice splice)
{
    splice.sequence = (uint32_t)(splices->size / sizeof splice);
    kv_json_spend(json->work, SPLICE_STEPS);
    kv_json_add(json->work, splices, &splice, sizeof splice);
}

void kv_json_splice(const struct kv_json *json,
                    struct kv_json_list *splices,
                    size_t from,
                    size_t to,
                    struct kv_slice bytes)
{
    add(json,
        splices,
        (struct kv_json_splice){.bytes = bytes, .from = (uint32_t)from, .to = (uint32_t)to});
}

void kv_json_replace(const struct kv_json *json,
                     struct kv_json_list *splices,
                     size_t value,
                     struct kv_slice bytes)
{
    kv_json_splice(json, splices, value, kv_json_end(json, value), bytes);
}

void kv_json_remove(const struct kv_json *json,
                    struct kv_json_list *splices,
                    size_t from,
                    size_t to)
{
    add(json,
        splices,
        (struct kv_json_splice){.from = (uint32_t)from, .to = (uint32_t)to, .is_of_items = true});
}

void kv_json_insert(const struct kv_json *json,
                    struct kv_json_list *splices,
                    size_t at,
                    struct kv_slice items)
{
    add(json,
        splices,
        (struct kv_json_splice){
            .bytes = items, .from = (uint32_t)at, .to = (uint32_t)at, .is_of_items = true});
}

/* No two splices are equal, so the result does not depend on the algorithm of qsort(). */
static int compare(const void *left, const void *right)
{
    const struct kv_json_splice *a = left, *b = right;

    kv_fiber_step();
    return a->from != b->from ? (a->from > b->from) - (a->from < b->from)
                              : (a->sequence < b->sequence) - (a->sequence > b->sequence);
}

static void sort(struct kv_json_work *work, struct kv_json_splice *splices, size_t n)
{
    size_t n_sorted = 1;

    while (n_sorted < n && splices[n_sorted - 1].from < splices[n_sorted].from) {
        n_sorted++;
    }
    if (n_sorted < n && kv_json_spend(work, n * SORT_STEPS)) {
        qsort(splices, n, sizeof *splices, compare);
    }
}

/* An item has the comma before it; the first one has the comma after it. *first is the offset that
 * earlier removals have made the first of its array or object. */
static void set_comma(const uint8_t *text, struct kv_json_splice *splice, uint32_t *first)
{
    const bool is_first = splice->from == *first || kv_json_opens(text[splice->from - 1]);
    const bool is_last = kv_json_closes(text[splice->to]);

    if (splice->bytes.size > 0) {
        splice->has_comma_before = !is_first;
        splice->has_comma_after = is_first && !is_last;
    } else if (is_first) {
        splice->to += !is_last;
        *first = splice->to;
    } else {
        splice->from--;
    }
}

struct kv_json_change kv_json_plan(const struct kv_json *json, struct kv_json_list *splices)
{
    struct kv_json_splice *all = splices->data;
    const size_t n = splices->size / sizeof *all;
    struct kv_json_change change = {.before = json->text, .splices = all, .size = json->text.size};
    uint32_t first = 0, free_from = 0;

    sort(json->work, all, n);
    for (size_t i = 0; i < n && kv_json_spend(json->work, 1); i++) {
        struct kv_json_splice splice = all[i];

        if (splice.from < free_from) {
            continue;
        }
        free_from = splice.to + (splice.from == splice.to);
        if (splice.is_of_items) {
            set_comma(json->text.data, &splice, &first);
        }
        change.size += splice.bytes.size + splice.has_comma_before + splice.has_comma_after;
        change.size -= splice.to - splice.from;
        all[change.n++] = splice;
    }
    if (change.n > 0) {
        change.from = all[0].from;
        change.to = change.size == json->text.size ? all[change.n - 1].to : change.size;
    }
    return change;
}

static uint8_t *copy(uint8_t *out, struct kv_slice text, size_t from, size_t size)
{
    return size > 0 ? (uint8_t *)memcpy(out, text.data + from, size) + size : out;
}

void kv_json_apply(const struct kv_json_change *change, size_t from, size_t to, uint8_t *out)
{
    const struct kv_slice comma = kv_slice_str(",");
    const uint8_t *end = out + (to - from);

    for (size_t i = 0; i < change->n; i++) {
        const struct kv_json_splice *splice = &change->splices[i];

        out = copy(out, change->before, from, splice->from - from);
        out = copy(out, comma, 0, splice->has_comma_before);
        out = copy(out, splice->bytes, 0, splice->bytes.size);
        out = copy(out, comma, 0, splice->has_comma_after);
        from = splice->to;
    }
    (void)copy(out, change->before, from, (size_t)(end - out));
}
