#include "server/machine/store/deadlines.h"

#include "common/assert.h"
#include "common/fiber.h"
#include "common/inline.h"
#include "proto/dynamodb/stream_keys.h"
#include "server/machine/store/index_key.h"
#include "server/machine/store/shards/moves.h"

enum { NUMBER_BYTES = 8 };

enum action { ADD, REMOVE, FIND };

/* Returns whether the index had the entry before. */
static bool act(struct kv_tree *tree,
                const uint64_t *numbers,
                size_t n_numbers,
                struct kv_slice name,
                enum action action)
{
    struct kv_index_key memory;
    const struct kv_slice key = kv_index_key_init(&memory, numbers, n_numbers, name);
    struct kv_record *former = action == ADD ? kv_tree_put(tree, kv_record_new(tree->slabs, key, 0))
                               : action == REMOVE ? kv_tree_remove(tree, key)
                                                  : kv_tree_find(tree, key);
    const bool was_there = former != NULL;

    kv_index_key_deinit(&memory);
    if (action != FIND) {
        KV_ASSERT(was_there == (action == REMOVE));
        kv_record_free(tree->slabs, former);
    }
    return was_there;
}

/* Depends on the state alone, because eviction draws from store->deadlines by rank. */
static bool is_unmerged(const struct kv_store *store, uint64_t due_ms, struct kv_slice key)
{
    const struct kv_moves *moves = store->moves;
    struct kv_slice cursor;

    if (!moves || !moves->has_unmerged ||
        !kv_slot_set_has(&moves->unmerged, kv_slot_of(&store->shards->table->homes, key))) {
        return false;
    }
    cursor = kv_buf_slice(&moves->merge_cursor);
    return cursor.size < NUMBER_BYTES || due_ms > kv_get_u64_be(cursor.data) ||
           (due_ms == kv_get_u64_be(cursor.data) &&
            kv_slice_compare(key, kv_slice_after(cursor, NUMBER_BYTES)) >= 0);
}

/* Returns whether the indexes had all entries of the record before. */
static KV_APART bool
act_on_all(struct kv_store *store, const struct kv_record *record, enum action action)
{
    const struct kv_life life = kv_record_life(record);
    bool had_all = true;

    if (record->is_element) {
        const uint64_t numbers[] = {kv_get_u64_be(record->bytes), (uint64_t)life.expires_at_ms};

        return life.expires_at_ms == 0 ||
               act(&store->fields, numbers, 2, kv_element_name(record), action);
    }
    if (record->has_expiry || record->has_fields) {
        const uint64_t due_ms = (uint64_t)kv_record_due_ms(record);
        struct kv_tree *tree = is_unmerged(store, due_ms, kv_record_key(record))
                                   ? &store->moved_deadlines
                                   : &store->deadlines;

        had_all = act(tree, &due_ms, 1, kv_record_key(record), action);
    }
    if (record->has_lease) {
        const uint64_t lease_id = (uint64_t)life.lease_id;

        had_all &= act(&store->lease_keys, &lease_id, 1, kv_record_key(record), action);
    }
    return had_all;
}

static void count_expiring(struct kv_store *store, const struct kv_record *record, int by)
{
    struct kv_slice key = kv_record_key(record);
    const uint8_t number = kv_keyspace_split(&key);
    const uint8_t database = number < KV_REDIS_DATABASES ? number : 0;

    if (record->has_expiry && !record->is_element) {
        store->counts.expiring[database] += (uint64_t)by;
    }
    if (record->has_fields && record->type == KV_MACHINE_TYPE_HASH) {
        store->counts.with_expiring_fields[database] += (uint64_t)by;
    }
}

static KV_APART void
note_stream(struct kv_store *store, const struct kv_record *record, enum action action)
{
    if (!record->is_element && kv_dynamo_is_records_key(kv_record_key(record))) {
        const uint64_t bytes = kv_weight_of(record).bytes;

        (void)act(&store->table_streams, NULL, 0, kv_record_key(record), action);
        store->table_stream_bytes += action == ADD ? bytes : -bytes;
    }
}

void kv_deadlines_add(struct kv_store *store, const struct kv_record *record)
{
    kv_cache_note_live(&store->cache, record, 1);
    if (record->type == KV_MACHINE_TYPE_STREAM) {
        note_stream(store, record, ADD);
    }
    if (kv_has_life(record)) {
        (void)act_on_all(store, record, ADD);
        count_expiring(store, record, 1);
    }
}

void kv_deadlines_remove(struct kv_store *store, const struct kv_record *record)
{
    kv_cache_note_live(&store->cache, record, -1);
    if (record->type == KV_MACHINE_TYPE_STREAM) {
        note_stream(store, record, REMOVE);
    }
    if (kv_has_life(record)) {
        (void)act_on_all(store, record, REMOVE);
        count_expiring(store, record, -1);
    }
}

bool kv_deadlines_have(const struct kv_store *store, const struct kv_record *record)
{
    return act_on_all((struct kv_store *)(uintptr_t)store, record, FIND);
}

/* The first entry that begins with the number, and goes on with more than `after`; NULL: none. */
static const struct kv_record *
first_of(const struct kv_tree *tree, uint64_t number, struct kv_slice after)
{
    struct kv_index_key memory;
    const struct kv_slice from = kv_index_key_init(&memory, &number, 1, after);
    struct kv_tree_cursor cursor;
    const struct kv_record *record;

    kv_tree_seek(tree, from, &cursor);
    record = kv_tree_cursor_get(&cursor);
    if (record && kv_slice_equal(kv_record_key(record), from)) {
        kv_tree_next(&cursor);
        record = kv_tree_cursor_get(&cursor);
    }
    kv_index_key_deinit(&memory);
    return record && kv_get_u64_be(record->bytes) == number ? record : NULL;
}

static struct kv_slice name_of(const struct kv_record *record, size_t n_numbers)
{
    const size_t head = n_numbers * NUMBER_BYTES;

    return kv_slice_of(record->bytes + head, kv_record_key_size(record) - head);
}

static const struct kv_record *least_of(const struct kv_tree *tree)
{
    struct kv_tree_cursor cursor;

    if (kv_tree_count(tree) == 0) {
        return NULL;
    }
    kv_tree_seek_first(tree, &cursor);
    return kv_tree_cursor_get(&cursor);
}

void kv_deadlines_merge(struct kv_store *store, size_t n)
{
    const size_t mark = kv_copies_mark(&store->copies);
    struct kv_moves *moves = store->moves;
    const struct kv_record *least;

    for (; (least = least_of(&store->moved_deadlines)) && n > 0; n--) {
        (void)kv_tree_put(&store->deadlines,
                          kv_tree_remove(&store->moved_deadlines, kv_record_key(least)));
        kv_copies_rewind(&store->copies, mark);
        kv_fiber_step();
    }
    kv_moves_set_cursor(&moves->merge_cursor, least ? kv_record_key(least) : kv_slice_of(NULL, 0));
    if (!least) {
        moves->has_unmerged = false;
        moves->unmerged = (struct kv_slot_set){0};
    }
}

uint64_t kv_deadlines_count(const struct kv_store *store)
{
    return kv_tree_count(&store->deadlines) + kv_tree_count(&store->moved_deadlines);
}

KV_INLINE bool
kv_deadlines_first(const struct kv_store *store, int64_t *ret_due_ms, struct kv_slice *ret_key)
{
    const struct kv_record *record = least_of(&store->deadlines);
    const struct kv_record *moved =
        kv_moves_is_merging(store) ? least_of(&store->moved_deadlines) : NULL;

    if (moved && (!record || kv_slice_compare(kv_record_key(moved), kv_record_key(record)) < 0)) {
        record = moved;
    }
    if (!record) {
        return false;
    }
    *ret_due_ms = (int64_t)kv_get_u64_be(record->bytes);
    *ret_key = name_of(record, 1);
    return true;
}

struct kv_slice kv_deadlines_key(const struct kv_record *entry)
{
    return name_of(entry, 1);
}

void kv_deadlines_prefetch(struct kv_store *store, int64_t due_ms)
{
    struct kv_slice keys[KV_TREE_PREFETCH_KEYS] = {0};
    struct kv_tree_cursor cursor;
    const struct kv_record *record;
    size_t n = 0;

    kv_tree_seek_first(&store->deadlines, &cursor);
    while (n < KV_TREE_PREFETCH_KEYS && (record = kv_tree_cursor_get(&cursor)) &&
           (int64_t)kv_get_u64_be(record->bytes) <= due_ms) {
        keys[n++] = name_of(record, 1);
        kv_slabs_prefetch_free(record);
        kv_tree_cursor_prefetch(&cursor, KV_TREE_PREFETCH_KEYS);
        kv_tree_next(&cursor);
    }
    kv_tree_prefetch_many(&store->tree, keys, n);
}

bool kv_fields_first(const struct kv_store *store,
                     uint64_t id,
                     int64_t *ret_due_ms,
                     struct kv_slice *ret_field)
{
    const struct kv_record *record = first_of(&store->fields, id, kv_slice_of(NULL, 0));

    if (!record) {
        return false;
    }
    *ret_due_ms = (int64_t)kv_get_u64_be(record->bytes + NUMBER_BYTES);
    *ret_field = name_of(record, 2);
    return true;
}

bool kv_lease_keys_next(const struct kv_store *store,
                        int64_t lease_id,
                        struct kv_slice after,
                        struct kv_slice *ret_key)
{
    const size_t mark = kv_copies_mark(store->lease_keys.copies);
    const struct kv_record *record = first_of(&store->lease_keys, (uint64_t)lease_id, after);

    if (!record) {
        return false;
    }
    *ret_key = kv_copies_keep_part(store->lease_keys.copies, mark, name_of(record, 1));
    return true;
}

static uint64_t count_before(const struct kv_tree *tree, uint64_t number)
{
    uint8_t key[NUMBER_BYTES];

    kv_put_u64_be(key, number);
    return kv_tree_rank(tree, kv_slice_of(key, sizeof key));
}

uint64_t kv_lease_keys_count(const struct kv_store *store, int64_t lease_id)
{
    const struct kv_tree *tree = &store->lease_keys;
    const uint64_t from = (uint64_t)lease_id, to = from + 1;

    /* No id comes after -1. */
    return (to == 0 ? kv_tree_count(tree) : count_before(tree, to)) - count_before(tree, from);
}
