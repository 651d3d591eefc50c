/* The items of a view's keys, elements and events. */
#include "server/machine/snapshot/write_internal.h"

#include <stdlib.h>
#include <string.h>

void kv_view_set_value(struct item *item, const struct kv_record *record)
{
    const size_t size = kv_record_life_bytes(record);

    item->value = kv_record_value(record);
    if (size > 0 || record->by_redis || record->is_short) {
        memcpy(item->life, item->value.data + item->value.size, size);
        item->life[size] = (uint8_t)((record->has_expiry ? KV_ITEM_LIFE_EXPIRY : 0) |
                                     (record->has_lease ? KV_ITEM_LIFE_LEASE : 0) |
                                     (record->has_fields ? KV_ITEM_LIFE_FIELDS : 0) |
                                     (record->has_flags ? KV_ITEM_LIFE_FLAGS : 0) |
                                     (record->by_redis ? KV_ITEM_LIFE_BY_REDIS : 0) |
                                     (record->is_short ? KV_ITEM_LIFE_SHORT : 0));
        item->life_size = size + 1;
        item->type |= KV_ITEM_HAS_LIFE;
    }
}

/* Then a key may have come with any version and create revision. */
static bool has_moves(const struct kv_machine_view *view)
{
    return view->moves.size > 0;
}

/* Tells whether the record of an event goes with the base. That depends on the state alone: neither
 * on packing, nor on whether a tombstone up to the base is still there. */
static bool joins_base(const struct kv_machine_view *view, const struct kv_record *record)
{
    return view->version >= 11 && !record->is_element && !record->is_large && !record->superseded &&
           kv_pack_takes(record) &&
           (!record->older ||
            ((has_moves(view) ? record->older->tombstone : record->version == 1) &&
             record->older->mod_revision <= view->base_revision));
}

/* Returns the version of a key that the base has, or NULL. */
static const struct kv_record *base_version(struct kv_machine_view *view, struct kv_record *newest)
{
    const struct kv_record *record = kv_record_at(newest, view->base_revision, &view->copies);

    if (record || newest->mod_revision <= view->base_revision) {
        return record;
    }
    record = kv_record_first_after(newest, view->base_revision);
    return joins_base(view, record) ? record : NULL;
}

bool kv_view_base_item(struct kv_machine_view *view, struct item *item)
{
    struct kv_record *newest;
    const struct kv_record *record = view->given.record;
    bool is_new;

    while ((newest = kv_tree_cursor_get(&view->cursor))) {
        kv_tree_cursor_prefetch(&view->cursor, RECORDS_AHEAD);
        record = base_version(view, newest);
        if (record) {
            break;
        }
        kv_copies_reset(&view->copies);
        kv_tree_next(&view->cursor);
    }
    if (!record) {
        return false;
    }
    item->kind = KV_ITEM_BASE;
    item->type = (uint8_t)(record->type | (record->is_large ? KV_ITEM_IS_LARGE : 0));
    item->key = kv_record_key(record);
    kv_view_set_value(item, record);
    put_fixed(item, (uint64_t)record->mod_revision);
    is_new = record->mod_revision > view->base_revision && !has_moves(view);
    put_fixed(item, is_new ? 0 : (uint64_t)record->create_revision);
    put_fixed(item, is_new ? 0 : (uint64_t)record->version);
    return true;
}

static int compare_ids(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

    return x < y ? -1 : x > y;
}

bool kv_view_has_collection(const struct kv_machine_view *view, uint64_t id)
{
    return view->n_ids > 0 && bsearch(&id, view->ids, view->n_ids, sizeof id, compare_ids);
}

/* Before a key is written that may be a large collection's. */
int kv_view_reserve_id(struct kv_machine_view *view)
{
    size_t capacity = view->ids_capacity ? 2 * view->ids_capacity : 64;
    uint64_t *ids;

    if (view->n_ids < view->ids_capacity) {
        return 0;
    }
    ids = realloc(view->ids, capacity * sizeof *ids);
    if (!ids) {
        return KV_NO_MEMORY;
    }
    view->ids = ids;
    view->ids_capacity = capacity;
    return 0;
}

static void seek_elements(struct kv_machine_view *view)
{
    uint8_t prefix[KV_COLLECTION_ID_BYTES];

    if (view->id_at < view->n_ids) {
        kv_put_u64_be(prefix, view->ids[view->id_at]);
        kv_tree_seek(&view->elements.view, kv_slice_of(prefix, sizeof prefix), &view->cursor);
    }
}

void kv_view_begin_elements(struct kv_machine_view *view)
{
    if (view->n_ids > 0) {
        qsort(view->ids, view->n_ids, sizeof *view->ids, compare_ids);
    }
    seek_elements(view);
}

bool kv_view_element_item(struct kv_machine_view *view, struct item *item)
{
    while (view->id_at < view->n_ids) {
        const struct kv_record *newest = kv_tree_cursor_get(&view->cursor);
        const struct kv_record *record;

        if (!newest || kv_get_u64_be(newest->bytes) != view->ids[view->id_at]) {
            view->id_at++;
            kv_copies_reset(&view->copies);
            seek_elements(view);
            continue;
        }
        kv_tree_cursor_prefetch(&view->cursor, RECORDS_AHEAD);
        record = kv_record_at(newest, view->base_revision, &view->copies);
        if (record) {
            item->kind = KV_ITEM_ELEMENT;
            item->type = record->type;
            item->key = kv_record_key(record);
            kv_view_set_value(item, record);
            put_fixed(item, (uint64_t)record->mod_revision);
            return true;
        }
        kv_copies_reset(&view->copies);
        kv_tree_next(&view->cursor);
    }
    return false;
}

static uint8_t flags_of_change(const struct kv_record *record)
{
    const bool drops = record->is_element ? record->tombstone : record->drops;

    return (uint8_t)((record->is_large ? KV_ITEM_IS_LARGE : 0) | (drops ? KV_ITEM_DROPS : 0) |
                     (kv_record_has_expired(record) ? KV_ITEM_EXPIRED : 0));
}

static void
created_item(struct kv_machine_view *view, const struct kv_record *first, struct item *item)
{
    const bool is_short = first->is_short;
    int64_t revision = first->mod_revision;
    const struct kv_record *record;
    struct kv_pack_key before;
    size_t size = 0, before_size = 0;

    item->kind = KV_ITEM_CREATED;
    item->type = is_short ? KV_ITEM_SHORT : 0;
    put_fixed(item, (uint64_t)revision);
    while ((record = kv_history_reader_peek(&item->events, &view->copies)) &&
           joins_base(view, record) && record->is_short == is_short &&
           record->mod_revision - revision <= UINT8_MAX &&
           size + KV_ITEM_NAME_HEAD_BYTES + record->short_key_size <= sizeof item->names) {
        const struct kv_slice key = kv_record_key(record);
        uint8_t *p = item->names + size;
        uint8_t shared = 0;

        while (shared < before_size && shared < key.size && shared < UINT8_MAX &&
               before.bytes[shared] == key.data[shared]) {
            shared++;
        }
        p[0] = (uint8_t)(record->mod_revision - revision);
        p[1] = shared;
        kv_put_u16(p + 2, (uint16_t)(key.size - shared));
        memcpy(p + KV_ITEM_NAME_HEAD_BYTES, key.data + shared, key.size - shared);
        size += KV_ITEM_NAME_HEAD_BYTES + key.size - shared;
        memcpy(before.bytes, key.data, key.size);
        before_size = key.size;
        revision = record->mod_revision;
        kv_copies_reset(&view->copies);
        kv_history_reader_next(&item->events);
    }
    item->value = kv_slice_of(item->names, size);
}

/* Tells whether the loader can derive version and create revision from the version before. */
static bool follows_older(struct kv_machine_view *view, const struct kv_record *record)
{
    const struct kv_record *older = kv_record_older(record, &view->copies);

    if (!older || older->tombstone) {
        return record->version == 1 && record->create_revision == record->mod_revision;
    }
    return record->version == ((older->version + 1) & KV_VERSION_MAX) &&
           record->create_revision == older->create_revision;
}

bool kv_view_change_item(struct kv_machine_view *view, struct item *item)
{
    struct kv_record *record = kv_history_reader_peek(&view->events, &view->copies);

    if (!record) {
        return false;
    }
    item->events = view->events;
    if (joins_base(view, record)) {
        created_item(view, record, item);
        return true;
    }
    kv_history_reader_next(&item->events);
    record =
        kv_history_resolve(record->is_element ? &view->elements.view : &view->pin.view, record);
    item->kind = record->is_element ? KV_ITEM_ELEMENT_CHANGE : KV_ITEM_CHANGE;
    item->type = (uint8_t)(record->type | flags_of_change(record));
    item->key = kv_record_key(record);
    kv_view_set_value(item, record);
    put_fixed(item, (uint64_t)record->mod_revision);
    if (has_moves(view) && !record->is_element && !record->tombstone &&
        !follows_older(view, record)) {
        item->kind = KV_ITEM_MOVED;
        put_fixed(item, (uint64_t)record->create_revision);
        put_fixed(item, record->version);
    }
    return true;
}
