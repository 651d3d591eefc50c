/* Records by key and revision. */
#include "server/machine/store/store.h"

#include "common/assert.h"
#include "common/fiber.h"
#include "common/inline.h"
#include "server/machine/store/deadlines.h"
#include "server/machine/store/elements_index.h"
#include "server/machine/store/pack/weight.h"
#include "server/machine/store/shards/moves.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum {
    ELEMENTS_DIRECT = 64,
    VERSIONS_DIRECT = 16, /* passed over before a search */
};

void kv_store_init(struct kv_store *store)
{
    *store = (struct kv_store){.revision = KV_REVISION_FIRST,
                               .elements_direct = ELEMENTS_DIRECT,
                               .work_max = UINT64_MAX,
                               .written_max = UINT64_MAX,
                               .held.max_bytes = UINT64_MAX};
    kv_slabs_init(&store->slabs);
    kv_tree_init(&store->tree, &store->slabs, &store->copies);
    kv_tree_init(&store->elements, &store->slabs, &store->copies);
    kv_tree_init(&store->scores, &store->slabs, &store->copies);
    kv_tree_init(&store->deadlines, &store->slabs, &store->copies);
    kv_tree_init(&store->moved_deadlines, &store->slabs, &store->copies);
    kv_tree_init(&store->fields, &store->slabs, &store->copies);
    kv_tree_init(&store->lease_keys, &store->slabs, &store->copies);
    kv_tree_init(&store->table_streams, &store->slabs, &store->copies);
    kv_cache_init(&store->cache, &store->slabs, &store->copies);
    kv_history_init(&store->history, &store->tree, &store->elements);
    kv_past_init(&store->past, &store->slabs, &store->copies);
    kv_sweep_init(&store->sweep);
    kv_arena_init(&store->arena, KV_REPLY_MEMORY_BYTES_MAX);
}

void kv_store_deinit(struct kv_store *store)
{
    kv_history_deinit(&store->history);
    kv_past_deinit(&store->past);
    kv_tree_deinit(&store->tree);
    kv_tree_deinit(&store->elements);
    kv_tree_deinit(&store->scores);
    kv_tree_deinit(&store->deadlines);
    kv_tree_deinit(&store->moved_deadlines);
    kv_tree_deinit(&store->fields);
    kv_tree_deinit(&store->lease_keys);
    kv_tree_deinit(&store->table_streams);
    kv_cache_deinit(&store->cache);
    kv_slabs_deinit(&store->slabs);
    kv_dropped_deinit(&store->dropped);
    kv_flushed_deinit(&store->flushed);
    kv_quotas_deinit(&store->quotas);
    kv_moves_close(store->moves);
    kv_shards_close(store->shards);
    free(store->notices.all);
    kv_elements_index_free(store->elements_index);
    kv_arena_deinit(&store->arena);
    kv_copies_deinit(&store->copies);
    kv_sweep_deinit(&store->sweep);
}

void kv_store_start_command(struct kv_store *store, uint64_t work_max)
{
    kv_arena_reset(&store->arena);
    kv_copies_reset(&store->copies);
    store->work = 0;
    store->work_max = work_max;
    store->passed = 0;
    store->page_bytes = 0;
    store->written_bytes = 0;
    store->held = (struct kv_held){.max_bytes = UINT64_MAX};
    store->is_read = false;
    store->is_trial = false;
    store->gave_up = false;
    store->quotas.is_touched_over = false;
}

bool kv_store_gives_up(struct kv_store *store, uint64_t n)
{
    store->gave_up = store->gave_up || (store->is_trial && store->work + n > store->work_max);
    return store->gave_up;
}

struct kv_record *kv_store_peek(const struct kv_store *store, struct kv_slice key)
{
    struct kv_record *record = kv_tree_find(&store->tree, key);

    return record && !record->tombstone ? record : NULL;
}

KV_INLINE struct kv_record *kv_store_get(const struct kv_store *store, struct kv_slice key)
{
    struct kv_record *record = kv_store_peek(store, key);

    kv_cover_assert(&store->cover, key, KV_TOUCH_LOOK);
    return store->flushed.is_hiding && record &&
                   kv_flushed_has(&store->flushed, &store->cache.protected, record)
               ? NULL
               : record;
}

static bool has_passed_too_many(struct kv_store *store)
{
    return store->passed >= KV_VERSIONS_PER_ELEMENT &&
           kv_store_gives_up(store, store->passed / KV_VERSIONS_PER_ELEMENT);
}

/* The next event of the key after the revision has replaced the version that was there. A key with
 * many versions has such an event soon; one that has none soon has few versions since, or many
 * others have changed. Both ways are gone side by side. */
static const struct kv_record *
search(struct kv_store *store, const struct kv_record *newer, int64_t revision)
{
    const struct kv_record *record = newer;
    const uint64_t end = kv_history_end_sequence(&store->history);
    uint64_t at = kv_history_find(&store->history, revision + 1);
    const size_t mark = kv_copies_mark(&store->copies);
    uint64_t n_versions = 0;

    while (record && record->mod_revision > revision) {
        const struct kv_record *event;

        /* That of `newer` comes at the latest. */
        KV_ASSERT(at < end);
        event = kv_history_peek(&store->history, at++);

        if (kv_record_has_same_key(event, newer)) {
            return kv_record_older(event, &store->copies);
        }
        kv_copies_rewind(&store->copies, mark);
        record = kv_record_step_back(record, revision, &store->copies, &n_versions);
        store->passed++;
        if (has_passed_too_many(store)) {
            return NULL;
        }
    }
    return record;
}

/* Returns the version at a revision from the history's base on, which may be a tombstone. */
static const struct kv_record *
version_at(struct kv_store *store, const struct kv_record *newest, int64_t revision)
{
    /* A reader on another thread cannot find events by their sequence. */
    const bool may_search = store->is_read && store->history.n_chunks > 0;
    const struct kv_record *record = newest;
    unsigned n = 0;

    while (record && record->mod_revision > revision) {
        uint64_t n_versions = 0;

        if (may_search && ++n > VERSIONS_DIRECT) {
            return search(store, record, revision);
        }
        record = kv_record_step_back(record, revision, &store->copies, &n_versions);
        store->passed += may_search ? 1 : n_versions;
        if (has_passed_too_many(store)) {
            return NULL;
        }
    }
    return record;
}

KV_APART const struct kv_record *
kv_store_record_at(struct kv_store *store, const struct kv_record *newest, int64_t revision)
{
    const int64_t base = store->history.base_revision;
    const struct kv_record *record = version_at(store, newest, revision > base ? revision : base);

    if (newest && revision < base && (!record || record->mod_revision > revision)) {
        const struct kv_record *event = kv_archive_next(&store->past.archive, newest, revision);

        return event ? event->older : NULL;
    }
    return record && !record->tombstone ? record : NULL;
}

KV_INLINE const struct kv_record *
kv_store_get_at(struct kv_store *store, struct kv_slice key, int64_t revision)
{
    if (revision == 0) {
        const struct kv_record *record = kv_store_get(store, key);

        *(record ? &store->counts.hits : &store->counts.misses) += store->counts_lookups;
        if (record && kv_cache_exists(&store->cache.read_scope)) {
            kv_cache_note_read(store, record);
        }
        return record;
    }
    kv_cover_assert(&store->cover, key, KV_TOUCH_LOOK);
    return kv_store_record_at(store, kv_tree_find(&store->tree, key), revision);
}

int kv_store_refuse_compacted(const struct kv_store *store,
                              int64_t revision,
                              int64_t floor,
                              struct kv_refusal *refusal)
{
    struct kv_error plain;

    refusal->hint.oldest_revision = floor;
    (void)kv_error_set(&plain,
                       KV_COMPACTED,
                       "revision %" PRId64 " is compacted, the oldest that can be read is %" PRId64,
                       revision,
                       floor);
    return kv_error_set(
        &refusal->error, KV_COMPACTED, "%s%s", plain.message, kv_past_advice(store, floor));
}

int kv_store_check_revision(const struct kv_store *store,
                            int64_t revision,
                            struct kv_refusal *refusal)
{
    if (revision == 0) {
        return 0;
    }
    if (revision < 0) {
        return kv_error_set(
            &refusal->error, KV_INVALID, "revision %" PRId64 " is negative", revision);
    }
    if (revision > store->revision) {
        refusal->hint.newest_revision = store->revision;
        return kv_error_set(&refusal->error,
                            KV_FUTURE_REVISION,
                            "revision %" PRId64 " is not reached, the newest is %" PRId64,
                            revision,
                            store->revision);
    }
    if (kv_store_is_compacted(store, revision, store->history.oldest_revision)) {
        return kv_store_refuse_compacted(store, revision, store->history.oldest_revision, refusal);
    }
    return 0;
}

struct kv_record *kv_store_begin(struct kv_store *store,
                                 struct kv_slice key,
                                 enum kv_machine_type type,
                                 size_t value_size,
                                 const struct kv_life *life)
{
    struct kv_record *record = kv_record_new_living(&store->slabs, key, value_size, life);

    record->type = type & 0xf;
    record->mod_revision = store->revision + 1;
    return record;
}

struct kv_record *kv_store_begin_copy(struct kv_store *store,
                                      const struct kv_record *record,
                                      struct kv_slice key,
                                      const struct kv_life *life)
{
    struct kv_record *version =
        kv_store_begin(store, key, (enum kv_machine_type)record->type, record->value_size, life);

    version->is_large = record->is_large;
    if (record->value_size > 0) {
        memcpy(version->bytes + key.size, kv_record_value(record).data, record->value_size);
    }
    return version;
}

static void uncount(struct kv_store *store, const struct kv_record *record)
{
    store->data_bytes -= kv_record_data_bytes(record);
    kv_weight_subtract(&store->weight, record);
    store->state_hash -= kv_record_hash(record);
}

static void
tell_waiters(struct kv_store *store, const struct kv_record *record, const struct kv_record *older)
{
    const bool stays = older && kv_record_has_same_collection(older, record);

    if (record->type == KV_MACHINE_TYPE_LIST || record->type == KV_MACHINE_TYPE_ZSET ||
        (record->type == KV_MACHINE_TYPE_STREAM && !stays)) {
        store->on_queue(store->on_queue_arg, record);
    }
    if (older && older->type == KV_MACHINE_TYPE_STREAM && !stays) {
        store->on_queue(store->on_queue_arg, older);
    }
}

static void put_version(struct kv_store *store, struct kv_record *record)
{
    record->older = kv_tree_put(&store->tree, record);
    kv_cover_assert(&store->cover, kv_record_key(record), KV_TOUCH_CHANGE);
    kv_record_supersede(record->older, record);
}

/* Gives a new version its class, and notes its event in the zones. A tombstone inherits the class,
 * and a version without a writer keeps that of its life. Returns whether the event is short. */
static bool classify(struct kv_store *store, struct kv_record *record)
{
    if (!store->past.has_classes) {
        record->is_short = 0;
        return false;
    }
    if (kv_store_keeps_long(store, kv_record_key(record))) {
        record->is_short = 0;
    } else if (record->tombstone) {
        record->is_short = record->older && kv_record_is_short(record->older);
    } else {
        record->is_short = store->writer == KV_WRITER_NONE ? kv_record_is_short(record)
                                                           : kv_writer_is_short(store->writer);
    }
    if (kv_event_is_short(record, record->older)) {
        kv_zones_stamp(store, kv_record_key(record), record->mod_revision);
        return true;
    }
    kv_zones_close(store, kv_record_key(record));
    return false;
}

/* Returns what the change deletes: the key, or the bytes by which a large collection shrinks. That
 * may be a new collection, as after LTRIM. A string that is replaced is no deletion. */
static uint64_t deleted_bytes(const struct kv_record *record)
{
    const struct kv_record *older = record->older;
    const uint64_t before = kv_record_data_bytes(older), after = kv_record_data_bytes(record);

    if (record->tombstone) {
        return before;
    }
    return before > after && !kv_record_is_paged(older) ? before - after : 0;
}

static void count_version(struct kv_store *store, struct kv_record *record, bool keeps_collection)
{
    const struct kv_record *older = record->older;
    const bool was_live = older && !older->tombstone;

    if (!record->tombstone) {
        if (store->writer != KV_WRITER_NONE) {
            record->by_redis = store->writer == KV_WRITER_REDIS;
        }
        /* Not by "?": gcc 14.2 reads older's bit-field in "(c ? p->field + 1 : 1) & mask" whatever
         * c is. */
        if (record->create_revision == 0 && was_live) {
            record->create_revision = older->create_revision;
            record->version = (older->version + 1) & KV_VERSION_MAX;
        } else if (record->create_revision == 0) {
            record->create_revision = record->mod_revision;
            record->version = 1;
        }
        store->data_bytes += kv_record_data_bytes(record);
        kv_weight_add(&store->weight, record);
        store->state_hash += kv_record_hash(record);
    }
    if (store->on_queue) {
        tell_waiters(store, record, was_live ? older : NULL);
    }
    kv_shards_note(store->shards, was_live ? older : NULL, record, 1);
    if (was_live) {
        uncount(store, older);
        kv_deadlines_remove(store, older);
        kv_quotas_note(&store->quotas, older, -1);
        record->drops =
            older->is_large && !keeps_collection && !kv_record_has_same_collection(older, record);
    }
    if (!record->tombstone) {
        kv_deadlines_add(store, record);
        kv_quotas_note(&store->quotas, record, 1);
    } else {
        kv_deletions_note(&store->deletions, kv_record_key(record), record->mod_revision);
    }
    kv_history_note(&store->history, record);
    kv_store_count_version(store, record);
    store->history.key_writes += !record->tombstone;
    store->history.key_deletions += record->tombstone;
    store->changed = true;
    kv_fiber_step_by(record->value_size / KV_FIBER_STEP_BYTES);
}

static KV_FLAT void commit(struct kv_store *store, struct kv_record *record, bool keeps_collection)
{
    bool is_short;

    put_version(store, record);
    is_short = classify(store, record);
    count_version(store, record, keeps_collection);
    if (!is_short) {
        return;
    }
    kv_past_count_short(store, record);
    if (record->older && (record->tombstone || record->older->is_large) && !keeps_collection &&
        store->writer != KV_WRITER_NONE) {
        store->past.deleted_bytes += deleted_bytes(record);
    }
}

/* A large collection leaves this key. Short events of its new key may cut the elements that earlier
 * revisions of this one have. Unless it `is_lossy`, that key is quiet for now. */
static void note_departure(struct kv_store *store, const struct kv_record *record, bool is_lossy)
{
    struct kv_patterns *patterns = &store->past.patterns;

    if (!record->is_large) {
        return;
    }
    store->past.departed_revision = store->revision + 1;
    if (is_lossy && !kv_patterns_have(patterns, kv_record_key(record), store->revision + 1)) {
        patterns->has_news = true;
    }
    /* Without classes, kv_zones_rebuild() finds the event, unless short events let it be archived.
     */
    if (store->past.has_classes || kv_store_short_bytes(store) > 0) {
        kv_zones_stamp(store, kv_record_key(record), store->revision + 1);
    }
}

void kv_store_commit(struct kv_store *store, struct kv_record *record)
{
    commit(store, record, false);
}

static struct kv_record *new_tombstone(struct kv_store *store, struct kv_slice key)
{
    struct kv_record *tombstone =
        kv_store_begin(store, key, KV_MACHINE_TYPE_NONE, 0, &(struct kv_life){0});

    tombstone->tombstone = 1;
    return tombstone;
}

void kv_store_delete(struct kv_store *store, struct kv_slice key)
{
    commit(store, new_tombstone(store, key), false);
}

void kv_store_expire(struct kv_store *store, struct kv_slice key)
{
    struct kv_record *tombstone = new_tombstone(store, key);

    tombstone->expired = 1;
    commit(store, tombstone, false);
}

void kv_store_rename(struct kv_store *store, const struct kv_record *record, struct kv_slice to)
{
    const struct kv_life life = kv_record_life(record);
    struct kv_record *renamed = kv_store_begin_copy(store, record, to, &life);

    commit(store, new_tombstone(store, kv_record_key(record)), true);
    commit(store, renamed, false);
    note_departure(store,
                   record,
                   record->is_large &&
                       kv_patterns_have(&store->past.patterns, to, store->revision + 1));
}

void kv_store_exchange(struct kv_store *store, const struct kv_record *a, const struct kv_record *b)
{
    const struct kv_life life_of_a = kv_record_life(a), life_of_b = kv_record_life(b);

    commit(store, kv_store_begin_copy(store, a, kv_record_key(b), &life_of_a), true);
    commit(store, kv_store_begin_copy(store, b, kv_record_key(a), &life_of_b), true);
    note_departure(store, a, true);
    note_departure(store, b, true);
}

void kv_store_reload(struct kv_store *store, struct kv_record *record, bool drops)
{
    put_version(store, record);
    count_version(store, record, !drops);
}

int kv_wrong_type(struct kv_refusal *refusal,
                  const struct kv_record *record,
                  enum kv_machine_type wanted)
{
    return kv_error_set(&refusal->error,
                        KV_WRONG_TYPE,
                        "the key holds a %s, not a %s",
                        kv_machine_type_name(record->type),
                        kv_machine_type_name(wanted));
}

int kv_store_steps(struct kv_store *store, uint64_t n, struct kv_refusal *refusal)
{
    kv_fiber_step_by(n);
    store->work += n + store->passed / KV_VERSIONS_PER_ELEMENT;
    store->passed %= KV_VERSIONS_PER_ELEMENT;
    if (store->work <= store->work_max) {
        return 0;
    }
    if (kv_store_gives_up(store, 0)) {
        return KV_TOO_LARGE;
    }
    refusal->hint.limit = (char *)(uintptr_t) "work-limit";
    refusal->hint.limit_value = store->work_max;
    return kv_error_set(&refusal->error,
                        KV_TOO_LARGE,
                        "the command would touch more than %" PRIu64
                        " elements (setting work-limit): do it in pieces",
                        store->work_max);
}

/* Reading a flat string is no work, so programs do not expect it of an edited one. But holes take
 * no memory, and nothing else bounds the time for them. A trial counts all, to give up early. */
void kv_store_count_pages(struct kv_store *store, uint64_t size)
{
    if (!store->is_trial && store->page_bytes + size <= KV_FREE_PAGE_BYTES_MAX) {
        store->page_bytes += size;
    } else {
        store->work += size / KV_BITMAP_ELEMENT_BYTES;
    }
}

int kv_held_check(struct kv_held *held, uint64_t more, struct kv_refusal *refusal)
{
    if (kv_held_bytes(held) + more <= held->max_bytes) {
        return 0;
    }
    held->was_exceeded = true;
    refusal->hint.limit = (char *)(uintptr_t) "command-memory";
    refusal->hint.limit_value = held->max_bytes;
    return kv_error_set(&refusal->error,
                        KV_TOO_LARGE,
                        "the command would need more than %" PRIu64
                        " bytes of memory: do it in pieces, or raise the setting data-limit",
                        held->max_bytes);
}

KV_FLAT int kv_store_work(struct kv_store *store, uint64_t n, struct kv_refusal *refusal)
{
    const int status = kv_store_steps(store, n, refusal);

    if (status != 0) {
        return status;
    }
    store->held.scratch_bytes += n * KV_HELD_ELEMENT_BYTES;
    return kv_held_check(&store->held, 0, refusal);
}

void *kv_store_alloc(struct kv_store *store, size_t size)
{
    void *memory = kv_arena_alloc(&store->arena, size > 0 ? size : 1);

    if (!memory) {
        kv_out_of_memory("the reply of a committed command");
    }
    return memory;
}

void *
kv_store_grow(struct kv_store *store, void *array, size_t n, size_t *capacity, size_t item_size)
{
    void *larger;

    if (n < *capacity) {
        return array;
    }
    *capacity = *capacity > 0 ? 2 * *capacity : 16;
    larger = kv_store_alloc(store, *capacity * item_size);
    if (n > 0) {
        kv_fiber_prepare_copy(larger, n * item_size);
        memcpy(larger, array, n * item_size);
    }
    return larger;
}
