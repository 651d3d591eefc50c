#include "server/machine/types/collection.h"

#include "common/assert.h"
#include "common/fiber.h"
#include "common/inline.h"
#include "common/math/min_max.h"
#include "server/machine/store/deadlines.h"
#include "server/machine/store/zset_index.h"

#include <string.h>

/* ---------------------------------------------------------------- the whole */

static void
start(struct kv_collection *collection, struct kv_store *store, enum kv_machine_type type)
{
    collection->store = store;
    collection->type = type;
    collection->revision = 0;
    collection->record = NULL;
    collection->is_large = false;
    collection->has_new_id = false;
    collection->changed = false;
    collection->expires = false;
    collection->life = (struct kv_life){0};
    collection->packed = (struct kv_packed){.type = type};
    collection->long_name_bytes = 0;
}

static void take_value(struct kv_collection *collection, const struct kv_record *record)
{
    if (record->is_large) {
        collection->is_large = true;
        collection->large = kv_record_large(record);
    } else {
        collection->packed.data = kv_record_value(record).data;
        collection->packed.size = record->value_size;
    }
}

void kv_collection_create(struct kv_store *store,
                          struct kv_slice key,
                          enum kv_machine_type type,
                          struct kv_collection *ret_collection)
{
    start(ret_collection, store, type);
    ret_collection->key = key;
    ret_collection->changed = true;
}

KV_FLAT int kv_collection_open(struct kv_store *store,
                               struct kv_slice key,
                               enum kv_machine_type type,
                               int64_t revision,
                               struct kv_refusal *refusal,
                               struct kv_collection *ret_collection)
{
    const struct kv_record *record;
    int status = kv_store_check_key_at(store, key, revision, refusal);

    if (status != 0) {
        return status;
    }
    record = kv_store_get_at(store, key, revision);
    if (record && record->type != type) {
        return kv_wrong_type(refusal, record, type);
    }
    start(ret_collection, store, type);
    ret_collection->key = key;
    ret_collection->revision = kv_store_is_now(store, revision) ? 0 : revision;
    ret_collection->record = record;
    ret_collection->life = kv_record_life(record);
    if (record) {
        take_value(ret_collection, record);
    }
    return 0;
}

void kv_collection_view(struct kv_store *store,
                        const struct kv_record *record,
                        struct kv_collection *ret_collection)
{
    start(ret_collection, store, (enum kv_machine_type)record->type);
    ret_collection->key = kv_record_key(record);
    take_value(ret_collection, record);
}

uint64_t kv_collection_count(const struct kv_collection *collection)
{
    return collection->is_large ? collection->large.count : kv_packed_count(&collection->packed);
}

struct kv_record *kv_collection_begin_large(const struct kv_collection *collection,
                                            size_t value_size)
{
    const struct kv_large *large = &collection->large;
    struct kv_record *record = kv_store_begin(
        collection->store, collection->key, collection->type, value_size, &collection->life);
    uint8_t *p = record->bytes + collection->key.size;

    record->is_large = 1;
    kv_put_u64(p, large->id);
    kv_put_u64(p + 8, large->count);
    kv_put_u64(p + 16, large->bytes);
    kv_put_u64(p + 24, large->hash);
    return record;
}

/* Large, and no record tells of it yet: then nobody would know that its elements are to be freed.
 */
static bool has_own_elements(const struct kv_collection *collection)
{
    const struct kv_record *record = collection->record;

    return collection->is_large &&
           !(record && record->is_large && kv_record_large(record).id == collection->large.id);
}

static void delete_key(struct kv_collection *collection)
{
    if (collection->expires) {
        kv_store_expire(collection->store, collection->key);
    } else {
        kv_store_delete(collection->store, collection->key);
    }
}

/* The earliest deadline of the fields; 0: none has any. */
static int64_t fields_due_ms(const struct kv_collection *collection)
{
    struct kv_slice field;
    int64_t due_ms;

    return collection->is_large && collection->type == KV_MACHINE_TYPE_HASH &&
                   kv_tree_count(&collection->store->fields) > 0 &&
                   kv_fields_first(collection->store, collection->large.id, &due_ms, &field)
               ? due_ms
               : 0;
}

void kv_collection_commit(struct kv_collection *collection)
{
    struct kv_store *store = collection->store;
    const struct kv_packed *packed = &collection->packed;
    struct kv_record *record;

    if (!collection->changed) {
        return;
    }
    collection->changed = false;
    if (kv_collection_count(collection) == 0) {
        /* No command makes a collection large and takes all out of it again. */
        KV_ASSERT(!has_own_elements(collection));
        if (kv_store_get(store, collection->key)) {
            delete_key(collection);
        }
        return;
    }
    collection->life.fields_due_ms = fields_due_ms(collection);
    if (collection->is_large) {
        record = kv_collection_begin_large(collection, KV_LARGE_BYTES);
    } else {
        record = kv_store_begin(
            store, collection->key, collection->type, packed->size, &collection->life);
        memcpy(record->bytes + collection->key.size, packed->data, packed->size);
    }
    kv_store_commit(store, record);
}

void kv_collection_edit(struct kv_collection *collection)
{
    KV_ASSERT(collection->revision == 0 && !collection->is_large);
    if (!collection->packed.memory) {
        collection->packed.memory = kv_store_alloc(collection->store, KV_INLINE_BYTES_MAX);
        collection->store->held.scratch_bytes += KV_INLINE_BYTES_MAX;
    }
    collection->changed = true;
}

struct kv_packed kv_collection_enlarge(struct kv_collection *collection)
{
    struct kv_packed packed = collection->packed;

    KV_ASSERT(collection->revision == 0 && !collection->is_large);
    collection->is_large = true;
    collection->has_new_id = true;
    collection->changed = true;
    collection->large = (struct kv_large){.id = ++collection->store->last_collection_id};
    collection->packed = (struct kv_packed){.type = collection->type};
    return packed;
}

/* ---------------------------------------------------------------- elements */

struct kv_slice kv_element_key(struct kv_collection *collection, struct kv_slice name)
{
    uint8_t *key = collection->element_key;

    if (name.size > KV_KEY_BYTES_MAX) {
        kv_fiber_step_by(name.size / KV_FIBER_STEP_BYTES);
        if (name.size > collection->long_name_bytes) {
            const size_t room = kv_max_size(name.size, 2 * collection->long_name_bytes);

            collection->long_key = kv_store_alloc(collection->store, KV_COLLECTION_ID_BYTES + room);
            collection->long_name_bytes = room;
            collection->store->held.scratch_bytes += room;
        }
        key = collection->long_key;
    }
    kv_put_u64_be(key, collection->large.id);
    if (name.size > 0) {
        memcpy(key + KV_COLLECTION_ID_BYTES, name.data, name.size);
    }
    return kv_slice_of(key, KV_COLLECTION_ID_BYTES + name.size);
}

static const struct kv_record *at_revision(const struct kv_collection *collection,
                                           const struct kv_record *newest)
{
    if (collection->revision != 0) {
        return kv_store_record_at(collection->store, newest, collection->revision);
    }
    return newest && !newest->tombstone ? newest : NULL;
}

KV_INLINE const struct kv_record *kv_element_find(struct kv_collection *collection,
                                                  struct kv_slice name)
{
    kv_fiber_step();
    return at_revision(
        collection, kv_tree_find(&collection->store->elements, kv_element_key(collection, name)));
}

bool kv_element_exists(struct kv_collection *collection, struct kv_slice name)
{
    const size_t mark = kv_copies_mark(&collection->store->copies);
    const bool exists = kv_element_find(collection, name) != NULL;

    kv_copies_rewind(&collection->store->copies, mark);
    return exists;
}

/* A change of elements is short only if the key's event is short too, or if no earlier revision has
 * the collection. So the key alone stamps its zone. */
static bool is_change_short(const struct kv_collection *collection)
{
    const struct kv_store *store = collection->store;

    return store->past.has_classes && store->writer != KV_WRITER_OTHER &&
           (collection->life.is_short || collection->life.by_redis ||
            (collection->has_new_id && store->writer != KV_WRITER_NONE)) &&
           !kv_store_keeps_long(store, collection->key);
}

KV_FLAT const struct kv_record *kv_element_commit(struct kv_collection *collection,
                                                  struct kv_record *record)
{
    struct kv_store *store = collection->store;
    struct kv_record *older = kv_tree_put(&store->elements, record);
    const bool was_live = older && !older->tombstone;

    record->older = older;
    record->is_short = is_change_short(collection);
    kv_record_supersede(older, record);
    if (!record->tombstone) {
        collection->large.count++;
        collection->large.bytes += kv_record_cost(record);
        collection->large.hash += kv_record_hash(record);
    }
    if (was_live) {
        kv_deadlines_remove(store, older);
        collection->large.count--;
        collection->large.bytes -= kv_record_cost(older);
        collection->large.hash -= kv_record_hash(older);
    }
    if (!record->tombstone) {
        kv_deadlines_add(store, record);
    }
    kv_history_note(&store->history, record);
    store->past.element_bytes += record->is_short ? kv_archived_cost(record, older) : 0;
    kv_store_count_version(store, record);
    collection->changed = true;
    /* The key's record follows with the commit; a command that fails before is taken back. */
    store->changed = true;
    kv_fiber_step_by(1 + record->value_size / KV_FIBER_STEP_BYTES);
    return was_live ? older : NULL;
}

static KV_INLINE struct kv_record *new_element(struct kv_collection *collection,
                                               struct kv_slice name,
                                               size_t value_size,
                                               int64_t expires_at_ms)
{
    const struct kv_life life = {.expires_at_ms = expires_at_ms};
    struct kv_record *record = kv_record_new_living(
        &collection->store->slabs, kv_element_key(collection, name), value_size, &life);

    record->is_element = 1;
    record->type = collection->type & 0xf;
    record->mod_revision = collection->store->revision + 1;
    return record;
}

struct kv_record *
kv_element_begin(struct kv_collection *collection, struct kv_slice name, size_t value_size)
{
    return new_element(collection, name, value_size, 0);
}

const struct kv_record *
kv_element_put(struct kv_collection *collection, struct kv_slice name, struct kv_slice value)
{
    return kv_element_put_until(collection, name, value, 0);
}

const struct kv_record *kv_element_put_until(struct kv_collection *collection,
                                             struct kv_slice name,
                                             struct kv_slice value,
                                             int64_t expires_at_ms)
{
    struct kv_record *record = new_element(collection, name, value.size, expires_at_ms);

    if (value.size > 0) {
        memcpy(record->bytes + kv_record_key_size(record), value.data, value.size);
    }
    return kv_element_commit(collection, record);
}

const struct kv_record *kv_element_remove_live(struct kv_collection *collection,
                                               struct kv_slice name)
{
    struct kv_record *tombstone = new_element(collection, name, 0, 0);
    const struct kv_record *former;

    tombstone->tombstone = 1;
    former = kv_element_commit(collection, tombstone);
    KV_ASSERT(former);
    return former;
}

const struct kv_record *kv_element_remove(struct kv_collection *collection, struct kv_slice name)
{
    return kv_element_exists(collection, name) ? kv_element_remove_live(collection, name) : NULL;
}

uint64_t kv_element_rank(struct kv_collection *collection, struct kv_slice name)
{
    const struct kv_tree *tree = &collection->store->elements;
    uint64_t before = kv_tree_rank(tree, kv_element_key(collection, kv_slice_of(NULL, 0)));

    return kv_tree_rank(tree, kv_element_key(collection, name)) - before;
}

uint64_t kv_element_base(struct kv_collection *collection)
{
    return kv_tree_rank(&collection->store->elements,
                        kv_element_key(collection, kv_slice_of(NULL, 0)));
}

const struct kv_record *kv_element_nth(struct kv_collection *collection, uint64_t n)
{
    KV_ASSERT(n < collection->large.count);
    return kv_tree_nth(&collection->store->elements, kv_element_base(collection) + n);
}

void kv_element_seek(struct kv_collection *collection,
                     struct kv_slice name,
                     struct kv_element_cursor *ret_cursor)
{
    ret_cursor->collection = collection;
    ret_cursor->descending = false;
    kv_tree_seek(&collection->store->elements, kv_element_key(collection, name), &ret_cursor->tree);
}

void kv_element_seek_before(struct kv_collection *collection,
                            struct kv_slice name,
                            bool has_name,
                            struct kv_element_cursor *ret_cursor)
{
    uint8_t next_id[KV_COLLECTION_ID_BYTES];
    struct kv_slice end = kv_element_key(collection, name);

    if (!has_name) {
        kv_put_u64_be(next_id, collection->large.id + 1);
        end = kv_slice_of(next_id, sizeof next_id);
    }
    ret_cursor->collection = collection;
    ret_cursor->descending = true;
    kv_tree_seek_before(&collection->store->elements, end, true, &ret_cursor->tree);
}

const struct kv_record *kv_element_next(struct kv_element_cursor *cursor, uint64_t *n_visited)
{
    const struct kv_collection *collection = cursor->collection;
    const size_t mark = kv_copies_mark(&collection->store->copies);
    const struct kv_record *newest;

    for (;; kv_copies_rewind(&collection->store->copies, mark)) {
        const struct kv_record *record;

        kv_fiber_step();
        if (collection->revision == 0) {
            kv_tree_skip_dead(&cursor->tree, !cursor->descending);
        }
        newest = kv_tree_cursor_get(&cursor->tree);
        if (!newest || kv_get_u64_be(newest->bytes) != collection->large.id) {
            return NULL;
        }
        if (cursor->descending) {
            kv_tree_previous(&cursor->tree);
        } else {
            kv_tree_next(&cursor->tree);
        }
        /* How many of the dead are still there must decide nothing (M10). */
        if (n_visited && !kv_store_is_dead(collection->store, newest)) {
            (*n_visited)++;
        }
        record = at_revision(collection, newest);
        if (record) {
            return record;
        }
    }
}
