#include "server/machine/types/map.h"

#include "common/assert.h"
#include "common/fiber.h"
#include "common/math/xxh3.h"

#include <string.h>

/* Where the name is, or belongs, in the inline form: [*ret_at, *ret_end) is its element. */
static bool find_packed(const struct kv_packed *packed,
                        struct kv_slice name,
                        size_t *ret_at,
                        size_t *ret_end,
                        struct kv_slice *ret_value)
{
    size_t at = kv_packed_first();
    struct kv_element element;
    size_t next;

    while ((next = kv_packed_get(packed, at, &element)) > 0) {
        int order = kv_slice_compare(element.name, name);

        if (order >= 0) {
            *ret_at = at;
            *ret_end = order == 0 ? next : at;
            *ret_value = element.value;
            return order == 0;
        }
        at = next;
    }
    *ret_at = *ret_end = at;
    return false;
}

bool kv_map_find(struct kv_collection *map, struct kv_slice name, struct kv_slice *ret_value)
{
    const size_t mark = kv_copies_mark(&map->store->copies);
    const struct kv_record *record;
    size_t at, end;

    if (!map->is_large) {
        return find_packed(&map->packed, name, &at, &end, ret_value);
    }
    record = kv_element_find(map, name);
    if (record) {
        *ret_value = kv_copies_keep_part(&map->store->copies, mark, kv_record_value(record));
    } else {
        kv_copies_rewind(&map->store->copies, mark);
    }
    return record != NULL;
}

bool kv_map_has(struct kv_collection *map, struct kv_slice name)
{
    struct kv_slice value;

    return map->is_large ? kv_element_exists(map, name) : kv_map_find(map, name, &value);
}

static void enlarge(struct kv_collection *map)
{
    const struct kv_packed packed = kv_collection_enlarge(map);
    size_t at = kv_packed_first();
    struct kv_element element;

    while ((at = kv_packed_get(&packed, at, &element)) > 0) {
        (void)kv_element_put(map, element.name, element.value);
    }
}

int64_t kv_map_expires_at_ms(struct kv_collection *map, struct kv_slice name)
{
    const size_t mark = kv_copies_mark(&map->store->copies);
    const int64_t end_ms =
        map->is_large ? kv_record_life(kv_element_find(map, name)).expires_at_ms : 0;

    kv_copies_rewind(&map->store->copies, mark);
    return end_ms;
}

bool kv_map_put(struct kv_collection *map, struct kv_slice name, struct kv_slice value)
{
    return kv_map_put_until(map, name, value, 0);
}

bool kv_map_put_until(struct kv_collection *map,
                      struct kv_slice name,
                      struct kv_slice value,
                      int64_t expires_at_ms)
{
    const struct kv_element element = {.name = name, .value = value};

    /* The inline form knows no times. */
    if (!map->is_large && expires_at_ms != 0) {
        enlarge(map);
    }
    if (!map->is_large) {
        struct kv_slice former;
        size_t at, end;
        bool found = find_packed(&map->packed, name, &at, &end, &former);

        kv_collection_edit(map);
        if (kv_packed_splice(&map->packed, at, end, &element)) {
            return !found;
        }
        enlarge(map);
    }
    return !kv_element_put_until(map, name, value, expires_at_ms);
}

bool kv_map_remove(struct kv_collection *map, struct kv_slice name)
{
    struct kv_slice value;
    size_t at, end;

    if (map->is_large) {
        return kv_element_remove(map, name) != NULL;
    }
    if (!find_packed(&map->packed, name, &at, &end, &value)) {
        return false;
    }
    kv_collection_edit(map);
    return kv_packed_splice(&map->packed, at, end, NULL);
}

static void fill_element(const struct kv_record *record, struct kv_element *ret_element)
{
    *ret_element = (struct kv_element){.name = kv_element_name(record),
                                       .value = kv_record_value(record),
                                       .expires_at_ms = kv_record_life(record).expires_at_ms};
}

void kv_map_nth(struct kv_collection *map, uint64_t n, struct kv_element *ret_element)
{
    KV_ASSERT(n < kv_collection_count(map));
    kv_fiber_step();
    if (map->is_large) {
        fill_element(kv_element_nth(map, n), ret_element);
    } else {
        (void)kv_packed_get(&map->packed, kv_packed_nth(&map->packed, (unsigned)n), ret_element);
    }
}

void kv_map_seek(struct kv_collection *map, struct kv_slice from, struct kv_map_cursor *ret_cursor)
{
    struct kv_slice value;
    size_t end;

    ret_cursor->map = map;
    ret_cursor->n_visited = 0;
    if (map->is_large) {
        kv_element_seek(map, from, &ret_cursor->elements);
    } else {
        (void)find_packed(&map->packed, from, &ret_cursor->at, &end, &value);
    }
}

bool kv_map_next(struct kv_map_cursor *cursor, struct kv_element *ret_element)
{
    const struct kv_record *record;
    size_t next;

    if (!cursor->map->is_large) {
        next = kv_packed_get(&cursor->map->packed, cursor->at, ret_element);
        cursor->n_visited += next > 0;
        cursor->at = next > 0 ? next : cursor->at;
        return next > 0;
    }
    record = kv_element_next(&cursor->elements, &cursor->n_visited);
    if (record) {
        fill_element(record, ret_element);
    }
    return record != NULL;
}

bool kv_map_next_name(struct kv_map_cursor *cursor, struct kv_ref *ret_name)
{
    struct kv_copies *copies = &cursor->map->store->copies;
    const size_t mark = kv_copies_mark(copies);
    struct kv_element element;

    if (!kv_map_next(cursor, &element)) {
        return false;
    }
    *ret_name = kv_ref_take(copies, mark, element.name);
    return true;
}

/* ---------------------------------------------------------------- pages */

static uint64_t hash_of_name(struct kv_slice name)
{
    kv_fiber_step_by(name.size / KV_FIBER_STEP_BYTES);
    return kv_xxh3_seeded(name.data, name.size, 0);
}

uint64_t kv_map_count_after(struct kv_collection *map, struct kv_slice name)
{
    struct kv_map_cursor cursor;
    struct kv_element element;
    uint64_t n = 0;

    if (map->revision != 0) {
        return 0;
    }
    if (map->is_large) {
        return kv_collection_count(map) - kv_element_rank(map, name) - 1;
    }
    for (kv_map_seek(map, name, &cursor); kv_map_next(&cursor, &element);) {
        n++;
    }
    return n - 1;
}

struct kv_slice kv_map_page_end(struct kv_collection *map, struct kv_slice name)
{
    uint8_t *end;

    if (name.size < KV_ELEMENT_CURSOR_BYTES_MAX) {
        return name;
    }
    end = kv_store_alloc(map->store, KV_ELEMENT_CURSOR_BYTES_MAX);
    map->store->held.scratch_bytes += KV_ELEMENT_CURSOR_BYTES_MAX;
    memcpy(end, name.data, KV_ELEMENT_NAME_BYTES_MAX);
    kv_put_u64(end + KV_ELEMENT_NAME_BYTES_MAX, hash_of_name(name));
    return kv_slice_of(end, KV_ELEMENT_CURSOR_BYTES_MAX);
}

int kv_map_page_name(struct kv_collection *map, struct kv_slice *end, struct kv_refusal *refusal)
{
    const struct kv_slice stem = kv_slice_of(end->data, KV_ELEMENT_NAME_BYTES_MAX);
    struct kv_map_cursor cursor;
    struct kv_element element;

    if (end->size != KV_ELEMENT_CURSOR_BYTES_MAX) {
        return 0;
    }
    kv_map_seek(map, stem, &cursor);
    while (kv_map_next(&cursor, &element) && kv_slice_has_prefix(element.name, stem)) {
        const uint64_t work = cursor.n_visited + element.name.size / KV_BITMAP_ELEMENT_BYTES;
        const int status = kv_store_steps(map->store, work, refusal);

        if (status != 0) {
            return status;
        }
        if (hash_of_name(element.name) == kv_get_u64(stem.data + stem.size)) {
            *end = element.name;
            return 0;
        }
        cursor.n_visited = 0;
    }
    *end = stem;
    return 0;
}
