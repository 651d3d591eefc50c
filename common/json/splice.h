/* A splice replaces a span of compact text. An edit collects splices in a list, in any order, and
 * then makes one change of them. Splices borrow their bytes. */
#ifndef KV_COMMON_JSON_SPLICE_H
#define KV_COMMON_JSON_SPLICE_H

#include "common/json/document.h"

struct kv_json_splice {
    struct kv_slice bytes;
    uint32_t from, to;
    uint32_t sequence;
    bool is_of_items; /* it adds or removes items, and so a comma */
    bool has_comma_before, has_comma_after;
};

void kv_json_splice(const struct kv_json *json,
                    struct kv_json_list *splices,
                    size_t from,
                    size_t to,
                    struct kv_slice bytes);
void kv_json_replace(const struct kv_json *json,
                     struct kv_json_list *splices,
                     size_t value,
                     struct kv_slice bytes);
/* Removes the items of a span. */
void kv_json_remove(const struct kv_json *json,
                    struct kv_json_list *splices,
                    size_t from,
                    size_t to);
/* Inserts items right after an item or an opening bracket. */
void kv_json_insert(const struct kv_json *json,
                    struct kv_json_list *splices,
                    size_t at,
                    struct kv_slice items);

struct kv_json_change {
    struct kv_slice before;
    const struct kv_json_splice *splices;
    size_t n;
    uint64_t size;     /* of the new text */
    uint64_t from, to; /* outside of this span, the new text has the former bytes at each offset */
};

/* Sorts the splices, and sets their commas. Drops a splice that lies within another one. Of those
 * that begin at one offset, it keeps the newest. */
struct kv_json_change kv_json_plan(const struct kv_json *json, struct kv_json_list *splices);
/* Writes a span of the new text, which includes the span of the change. */
void kv_json_apply(const struct kv_json_change *change, size_t from, size_t to, uint8_t *out);

#endif
