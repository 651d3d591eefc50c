/* Compares, measures and writes trees of values. */
#include "server/api/dynamodb/documents/value.h"

#include "common/assert.h"
#include "server/api/dynamodb/documents/number.h"

#include <stdlib.h>

enum {
    /* By Amazon's count, of a list or map and of each of its elements. */
    DOCUMENT_BYTES = 3,
    ELEMENT_BYTES = 1,
    /* An item, its levels, and the element of a set. */
    TRAIL_MAX = 1 + KV_DYNAMO_DEPTH_MAX + 1,
};

const struct kv_dynamo_value *kv_dynamo_value_new(struct kv_dynamo_work *work,
                                                  struct kv_dynamo_value value)
{
    struct kv_dynamo_value *copy = kv_dynamo_alloc(work, 1, sizeof *copy);

    if (copy) {
        *copy = value;
    }
    return copy;
}

/* ---------------------------------------------------------------- walking */

/* A depth-first walk. It visits a set, list or map both before and after the elements. */
struct walk {
    const struct kv_dynamo_value *trail[TRAIL_MAX];
    size_t depth;
    bool is_leaving;
};

static void walk_begin(struct walk *walk, const struct kv_dynamo_value *root)
{
    walk->trail[0] = root;
    walk->depth = 0;
    walk->is_leaving = false;
}

/* Returns the next value, or NULL after the root. */
static const struct kv_dynamo_value *walk_next(struct walk *walk)
{
    const struct kv_dynamo_value *value = walk->trail[walk->depth];

    kv_fiber_step();
    if (!walk->is_leaving && kv_dynamo_has_elements(value->type)) {
        walk->is_leaving = value->count == 0;
        if (value->count > 0) {
            KV_ASSERT(walk->depth + 1 < TRAIL_MAX);
            walk->trail[++walk->depth] = value->elements;
        }
    } else if (walk->depth > 0) {
        const struct kv_dynamo_value *parent = walk->trail[walk->depth - 1];

        walk->is_leaving = ++walk->trail[walk->depth] == parent->elements + parent->count;
        walk->depth -= walk->is_leaving;
    } else {
        return NULL;
    }
    return walk->trail[walk->depth];
}

static bool is_in(const struct walk *walk, enum kv_dynamo_type type)
{
    return walk->depth > 0 && walk->trail[walk->depth - 1]->type == type;
}

static bool is_in_document(const struct walk *walk)
{
    return is_in(walk, KV_DYNAMO_M) || is_in(walk, KV_DYNAMO_L);
}

/* ---------------------------------------------------------------- comparing */

static int compare_bytes(struct kv_slice a, struct kv_slice b)
{
    kv_fiber_step_by((a.size < b.size ? a.size : b.size) / KV_FIBER_STEP_BYTES);
    return kv_slice_compare(a, b);
}

int kv_dynamo_compare_names(const void *a, const void *b)
{
    const struct kv_dynamo_value *left = a, *right = b;

    return compare_bytes(left->name, right->name);
}

int kv_dynamo_compare_values(const void *a, const void *b)
{
    const struct kv_dynamo_value *left = a, *right = b;

    if (left->type != KV_DYNAMO_N) {
        return compare_bytes(left->bytes, right->bytes);
    }
    kv_fiber_step();
    return kv_dynamo_number_compare(left->bytes, right->bytes);
}

const struct kv_dynamo_value *kv_dynamo_attribute(const struct kv_dynamo_value *map,
                                                  struct kv_slice name)
{
    const struct kv_dynamo_value key = {.name = name};

    if (!map || map->type != KV_DYNAMO_M || map->count == 0) {
        return NULL;
    }
    return bsearch(&key, map->elements, map->count, sizeof key, kv_dynamo_compare_names);
}

bool kv_dynamo_look(struct kv_dynamo_work *work, size_t bytes)
{
    kv_dynamo_step_over(bytes);
    work->looked_bytes += KV_DYNAMO_LOOK_BYTES + bytes;
    if (work->looked_bytes > KV_DYNAMO_LOOKED_BYTES_MAX) {
        kv_dynamo_refuse(work,
                         "The expressions look at more than %d bytes for one item",
                         KV_DYNAMO_LOOKED_BYTES_MAX);
    }
    return kv_dynamo_ok(work);
}

static bool bytes_equal(struct kv_dynamo_work *work, struct kv_slice a, struct kv_slice b)
{
    return a.size == b.size && kv_dynamo_look(work, a.size) && kv_slice_equal(a, b);
}

static bool nodes_equal(struct kv_dynamo_work *work,
                        const struct kv_dynamo_value *a,
                        const struct kv_dynamo_value *b)
{
    if (!kv_dynamo_look(work, 0) || a->type != b->type) {
        return false;
    }
    if (kv_dynamo_is_ordered(a->type)) {
        return bytes_equal(work, a->bytes, b->bytes);
    }
    return kv_dynamo_has_elements(a->type) ? a->count == b->count : a->is_true == b->is_true;
}

bool kv_dynamo_values_equal(struct kv_dynamo_work *work,
                            const struct kv_dynamo_value *a,
                            const struct kv_dynamo_value *b)
{
    struct walk left, right;

    if (!a || !b) {
        return false;
    }
    walk_begin(&left, a);
    walk_begin(&right, b);
    for (; a && b; a = walk_next(&left), b = walk_next(&right)) {
        if (left.is_leaving) {
            continue;
        }
        if (!nodes_equal(work, a, b) ||
            (is_in(&left, KV_DYNAMO_M) && !bytes_equal(work, a->name, b->name))) {
            return false;
        }
    }
    return true;
}

/* ---------------------------------------------------------------- measuring */

static size_t node_bytes(const struct kv_dynamo_value *value)
{
    switch (value->type) {
    case KV_DYNAMO_S:
    case KV_DYNAMO_B:
        return value->bytes.size;
    case KV_DYNAMO_N:
        return kv_dynamo_number_bytes(value->bytes);
    case KV_DYNAMO_BOOL:
    case KV_DYNAMO_NULL:
        return 1;
    case KV_DYNAMO_L:
    case KV_DYNAMO_M:
        return DOCUMENT_BYTES + value->count * ELEMENT_BYTES;
    default:
        return 0;
    }
}

struct kv_dynamo_extent kv_dynamo_measure(const struct kv_dynamo_value *value, uint64_t max_bytes)
{
    struct kv_dynamo_extent extent = {0};
    struct walk walk;

    for (walk_begin(&walk, value); value && extent.bytes <= max_bytes; value = walk_next(&walk)) {
        if (!walk.is_leaving) {
            extent.bytes += node_bytes(value) + (is_in(&walk, KV_DYNAMO_M) ? value->name.size : 0);
        }
        if (walk.depth > extent.depth && is_in_document(&walk)) {
            extent.depth = walk.depth;
        }
    }
    return extent;
}

uint64_t kv_dynamo_item_bytes(const struct kv_dynamo_value *item)
{
    return item ? kv_dynamo_measure(item, UINT64_MAX).bytes - node_bytes(item) : 0;
}

/* ---------------------------------------------------------------- writing */

/* Writes a scalar, or the opening bracket. */
static void
write_node(struct kv_json_writer *writer, const char *name, const struct kv_dynamo_value *value)
{
    switch (value->type) {
    case KV_DYNAMO_S:
    case KV_DYNAMO_N:
        kv_json_put_text(writer, name, value->bytes);
        kv_dynamo_step_over(value->bytes.size);
        break;
    case KV_DYNAMO_B:
        kv_json_put_base64(writer, name, "", value->bytes, KV_BASE64_STANDARD);
        kv_dynamo_step_over(value->bytes.size);
        break;
    case KV_DYNAMO_BOOL:
    case KV_DYNAMO_NULL:
        kv_json_put_bool(writer, name, value->is_true);
        break;
    case KV_DYNAMO_M:
        kv_json_begin_object(writer, name);
        break;
    default:
        kv_json_begin_array(writer, name);
    }
}

void kv_dynamo_item_write(struct kv_json_writer *writer,
                          const char *name,
                          const struct kv_dynamo_value *item)
{
    struct walk walk;

    walk_begin(&walk, item);
    for (const struct kv_dynamo_value *value = item; value; value = walk_next(&walk)) {
        const bool is_typed = is_in_document(&walk);

        if (walk.is_leaving && value->type == KV_DYNAMO_M) {
            kv_json_end_object(writer);
        } else if (walk.is_leaving) {
            kv_json_end_array(writer);
        } else if (!is_typed) {
            write_node(writer, walk.depth == 0 ? name : NULL, value);
        } else {
            if (is_in(&walk, KV_DYNAMO_M)) {
                kv_json_put_name(writer, value->name);
                kv_dynamo_step_over(value->name.size);
            }
            kv_json_begin_object(writer, NULL);
            write_node(writer, kv_dynamo_type_names[value->type], value);
        }
        if (is_typed && (walk.is_leaving || !kv_dynamo_has_elements(value->type))) {
            kv_json_end_object(writer);
        }
    }
}
