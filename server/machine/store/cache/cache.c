#include "server/machine/store/cache/cache.h"

#include "common/assert.h"
#include "common/fiber.h"
#include "common/inline.h"
#include "common/math/min_max.h"
#include "common/math/xxh3.h"
#include "proto/keyspace.h"
#include "server/machine/store/bounds.h"
#include "server/machine/store/deadlines.h"
#include "server/machine/store/pack/weight.h"
#include "server/machine/store/store.h"

#include <stdlib.h>
#include <string.h>

/* Reads of a key are reported at most once in this delay, so at most 10,000 a second for their
 * time. These change only with a version of the machine. */
enum { IDLE_DELAY_MS_MIN = 1000, KEYS_PER_IDLE_DELAY_MS = 10 };
/* The table of frequencies has room for one more key for so much data. Likewise. */
enum { BYTES_PER_SPARE_KEY = 1024 };

void kv_cache_init(struct kv_cache *cache, struct kv_slabs *slabs, struct kv_copies *copies)
{
    *cache = (struct kv_cache){0};
    kv_tree_init(&cache->uses, slabs, copies);
}

void kv_cache_deinit(struct kv_cache *cache)
{
    kv_tree_deinit(&cache->uses);
    kv_protected_deinit(&cache->protected);
    kv_frequencies_clear(&cache->frequencies);
    free(cache->reads);
}

/* ---------------------------------------------------------------- the keys */

uint64_t kv_cache_count(const struct kv_store *store, struct kv_slice prefix, uint64_t *ret_first)
{
    const struct kv_tree *tree = &store->tree;
    struct kv_bounds bounds;

    kv_bounds_of_prefix(prefix, &bounds);
    *ret_first = kv_tree_rank(tree, prefix);
    return (bounds.has_end ? kv_tree_rank(tree, bounds.end) : kv_tree_count(tree)) - *ret_first;
}

static void add_protected_bytes(struct kv_cache *cache, const struct kv_record *key, int by)
{
    const struct kv_weight weight = kv_weight_of(key);

    cache->protected_bytes += (uint64_t)by * (weight.bytes - weight.excess_bytes);
}

KV_APART bool
kv_cache_note_protected(struct kv_cache *cache, const struct kv_record *record, int by)
{
    if (record->is_element || !kv_protected_has(&cache->protected, kv_record_key(record))) {
        return false;
    }
    add_protected_bytes(cache, record, by);
    return true;
}

/* Counts the live keys of an unlisted prefix as unprotected (1) or as protected (-1), unless
 * another prefix protects them. */
static void note_prefix(struct kv_store *store, struct kv_slice prefix, int by)
{
    const size_t mark = kv_copies_mark(&store->copies);
    struct kv_tree_cursor cursor;
    uint64_t first;

    kv_tree_seek(&store->tree, prefix, &cursor);
    for (uint64_t n = kv_cache_count(store, prefix, &first); n > 0; n--) {
        const struct kv_record *key;

        kv_tree_skip_dead(&cursor, true);
        key = kv_tree_cursor_get(&cursor);
        if (!kv_protected_has(&store->cache.protected, kv_record_key(key))) {
            kv_cache_note_live(&store->cache, key, by);
            add_protected_bytes(&store->cache, key, -by);
        }
        kv_tree_next(&cursor);
        kv_copies_rewind(&store->copies, mark);
        store->work++;
        kv_fiber_step();
    }
}

void kv_cache_protect(struct kv_store *store, struct kv_slice prefix)
{
    note_prefix(store, prefix, -1);
    kv_protected_add(&store->cache.protected, prefix);
}

void kv_cache_unprotect(struct kv_store *store, struct kv_slice prefix)
{
    kv_protected_remove(&store->cache.protected, prefix);
    note_prefix(store, prefix, 1);
}

/* Returns the pool of the keys of a prefix. */
static struct kv_cache_pool
pool_of_prefix(const struct kv_store *store, struct kv_slice prefix, struct kv_cache_pool pool)
{
    const struct kv_protected *set = &store->cache.protected;
    uint64_t first;

    pool.count = kv_cache_count(store, prefix, &pool.first);
    pool.n_cached = kv_protected_has(set, prefix) ? 0 : pool.count;
    for (size_t i = kv_protected_place(set, prefix);
         i < set->n && pool.n_cached > 0 && kv_slice_has_prefix(set->all[i].prefix, prefix);
         i++) {
        if (set->all[i].outer_size == set->all[i].prefix.size) {
            pool.n_cached -= kv_cache_count(store, set->all[i].prefix, &first);
        }
    }
    return pool;
}

static bool is_below_prefix(const struct kv_cache_scope *scope, const struct kv_record *record)
{
    struct kv_slice key = kv_record_key(record);

    return scope->prefix.size > 0 &&
           (kv_slice_has_prefix(key, scope->prefix) ||
            (scope->has_databases && record->by_redis && kv_keyspace_split(&key) > 0 &&
             kv_slice_has_prefix(key, scope->prefix)));
}

static bool is_of_policy(const struct kv_cache_scope *scope, const struct kv_record *record)
{
    return scope->policy != KV_EVICTION_NONE && record->by_redis &&
           (scope->policy < KV_EVICTION_VOLATILE_LRU || record->has_expiry);
}

KV_INLINE bool kv_cache_has(const struct kv_cache_scope *scope, const struct kv_record *record)
{
    return is_of_policy(scope, record) || is_below_prefix(scope, record);
}

/* Returns the key of a record of the pool's tree, or NULL. */
static const struct kv_record *cached_key(const struct kv_store *store,
                                          const struct kv_cache_scope *scope,
                                          const struct kv_cache_pool *pool,
                                          const struct kv_record *drawn)
{
    const struct kv_record *record =
        pool->kind == KV_POOL_DEADLINES ? kv_store_peek(store, kv_deadlines_key(drawn)) : drawn;

    if (kv_protected_has(&store->cache.protected, kv_record_key(record))) {
        return NULL;
    }
    if (pool->kind == KV_POOL_PREFIX) {
        return record;
    }
    if (kv_slice_has_prefix(kv_record_key(record), scope->prefix) && scope->prefix.size > 0) {
        return NULL;
    }
    if (pool->kind == KV_POOL_DATABASE) {
        return record->by_redis && !is_of_policy(scope, record) ? record : NULL;
    }
    return is_of_policy(scope, record) ? record : NULL;
}

void kv_cache_nth_many(const struct kv_store *store,
                       const struct kv_cache_scope *scope,
                       const struct kv_cache_pool *pool,
                       const uint64_t *numbers,
                       size_t n,
                       const struct kv_record **ret_records)
{
    const bool by_deadline = pool->kind == KV_POOL_DEADLINES;
    uint64_t ranks[KV_TREE_PREFETCH_KEYS] = {0};

    for (size_t i = 0; i < n; i++) {
        ranks[i] = pool->first + numbers[i];
    }
    kv_tree_nth_many(by_deadline ? &store->deadlines : &store->tree, ranks, n, ret_records);
    for (size_t i = 0; by_deadline && i < n; i++) {
        kv_tree_prefetch(&store->tree, kv_deadlines_key(ret_records[i]));
    }
    for (size_t i = 0; i < n; i++) {
        ret_records[i] = cached_key(store, scope, pool, ret_records[i]);
    }
}

const struct kv_record *kv_cache_nth(const struct kv_store *store,
                                     const struct kv_cache_scope *scope,
                                     const struct kv_cache_pool *pool,
                                     uint64_t n)
{
    const struct kv_record *record;

    kv_cache_nth_many(store, scope, pool, &n, 1, &record);
    return record;
}

static void add_pool(struct kv_cache_pools *pools, struct kv_cache_pool pool)
{
    if (pool.n_cached > 0) {
        pools->all[pools->n++] = pool;
        pools->n_cached += pool.n_cached;
    }
}

/* A database may hold only keys from before version 11, so a few probes must find one of the cache.
 */
static void add_databases(const struct kv_store *store,
                          const struct kv_cache_scope *scope,
                          struct kv_cache_pools *pools)
{
    uint8_t prefix[KV_DATABASE_BYTES + KV_CACHE_PREFIX_BYTES_MAX] = KV_DATABASE_PREFIX;
    struct kv_cache_pool pool = {.kind = KV_POOL_DATABASE};

    if (kv_cache_count(store, kv_slice_of(prefix, KV_DATABASE_BYTES - 1), &pool.first) == 0) {
        return;
    }
    memcpy(prefix + KV_DATABASE_BYTES, scope->prefix.data, scope->prefix.size);
    for (size_t database = 1; database < sizeof pools->all / sizeof pool - 1; database++) {
        prefix[KV_DATABASE_BYTES - 1] = (uint8_t)database;
        pool = pool_of_prefix(
            store, kv_slice_of(prefix, KV_DATABASE_BYTES + scope->prefix.size), pool);
        for (uint64_t i = 0; i < KV_EVICT_SAMPLES_MIN && pool.count > 0; i++) {
            if (kv_cache_nth(store, scope, &pool, pool.count * i / KV_EVICT_SAMPLES_MIN)) {
                add_pool(pools, pool);
                break;
            }
        }
    }
}

void kv_cache_find_pools(const struct kv_store *store,
                         const struct kv_cache_scope *scope,
                         struct kv_cache_pools *ret_pools)
{
    const struct kv_cache *cache = &store->cache;

    ret_pools->n = ret_pools->n_cached = 0;
    if (scope->prefix.size > 0) {
        const struct kv_cache_pool pool = {.kind = KV_POOL_PREFIX};

        add_pool(ret_pools, pool_of_prefix(store, scope->prefix, pool));
    }
    if (scope->prefix.size > 0 && scope->has_databases && cache->n_by_redis > 0) {
        add_databases(store, scope, ret_pools);
    }
    if (scope->policy >= KV_EVICTION_VOLATILE_LRU) {
        add_pool(ret_pools,
                 (struct kv_cache_pool){
                     KV_POOL_DEADLINES, 0, kv_tree_count(&store->deadlines), cache->n_volatile});
    } else if (scope->policy != KV_EVICTION_NONE) {
        add_pool(ret_pools,
                 (struct kv_cache_pool){
                     KV_POOL_KEYS, 0, kv_tree_count(&store->tree), cache->n_by_redis});
    }
}

/* ---------------------------------------------------------------- the uses */

uint64_t kv_cache_last_use(const struct kv_cache *cache, const struct kv_record *record)
{
    const struct kv_record *use = kv_tree_find(&cache->uses, kv_record_key(record));

    /* A key that the running command has changed still has its former use. */
    return use && use->mod_revision >= record->mod_revision ? 2 * (uint64_t)use->mod_revision + 1
                                                            : 2 * (uint64_t)record->mod_revision;
}

/* A use without a time has no value. */
static int64_t time_of_use(const struct kv_record *use)
{
    return use && use->value_size > 0 ? (int64_t)kv_get_u64(kv_record_value(use).data) : 0;
}

static uint64_t hash_of_use(const struct kv_record *use)
{
    return kv_record_name_hash(use) * (2 * (uint64_t)time_of_use(use) + 1);
}

struct kv_cache_use kv_cache_find_use(const struct kv_cache *cache, const struct kv_record *record)
{
    const struct kv_record *use = kv_tree_find(&cache->uses, kv_record_key(record));
    const int64_t changed_ms = kv_idle_marks_find(&cache->idle_marks, record->mod_revision);

    return (struct kv_cache_use){
        use && use->mod_revision > record->mod_revision ? use->mod_revision : record->mod_revision,
        time_of_use(use) > changed_ms ? time_of_use(use) : changed_ms};
}

int64_t kv_cache_idle_delay_ms(const struct kv_store *store)
{
    return (int64_t)kv_max_u64(IDLE_DELAY_MS_MIN,
                               kv_tree_count(&store->tree) / KEYS_PER_IDLE_DELAY_MS);
}

static void retire_use(struct kv_cache *cache, struct kv_record *use)
{
    if (use) {
        cache->uses_hash -= hash_of_use(use);
        kv_tree_retire_record(&cache->uses, use);
    }
}

void kv_cache_use(struct kv_cache *cache, struct kv_slice key, struct kv_cache_use use)
{
    struct kv_record *record = kv_record_new(cache->uses.slabs, key, use.idle_from_ms ? 8 : 0);
    struct kv_record *former;

    record->mod_revision = use.revision;
    former = kv_tree_put(&cache->uses, record);
    /* Other nodes rely on the former time, which a longer delay can have made the later one. */
    if (use.idle_from_ms != 0) {
        kv_put_u64(record->bytes + key.size,
                   kv_max_u64((uint64_t)use.idle_from_ms, (uint64_t)time_of_use(former)));
    }
    cache->uses_hash += hash_of_use(record);
    retire_use(cache, former);
}

/* The revision draws whether the change raises the level. */
static void count_change(struct kv_frequencies *table, const struct kv_record *change)
{
    const uint64_t seed[] = {kv_frequency_hash(kv_record_key(change)),
                             (uint64_t)change->mod_revision};
    const uint64_t step = kv_frequency_step(kv_frequencies_level(table, seed[0]));

    if (step == 1 || kv_xxh3_seeded(seed, sizeof seed, 0) % step == 0) {
        kv_frequencies_raise(table, seed[0]);
    }
}

void kv_cache_count_changes(struct kv_store *store, const struct kv_cache_scope *scope)
{
    struct kv_cache *cache = &store->cache;
    const uint64_t end = kv_history_end_sequence(&store->history);

    for (uint64_t n = 1; n <= store->history.n_events && kv_cache_has_uses(cache); n++) {
        const struct kv_record *change = kv_history_peek(&store->history, end - n);

        if (change->mod_revision <= store->revision) {
            return;
        }
        if (change->is_element) {
            continue;
        }
        if (kv_tree_count(&cache->uses) > 0) {
            retire_use(cache, kv_tree_remove(&cache->uses, kv_record_key(change)));
        }
        if (kv_cache_is_lfu(cache) && !change->tombstone && kv_cache_has(scope, change)) {
            count_change(&cache->frequencies, change);
        }
    }
}

void kv_cache_follow_policy(struct kv_store *store,
                            const struct kv_cache_scope *scope,
                            int64_t now_ms)
{
    struct kv_cache *cache = &store->cache;
    struct kv_cache_pools pools;

    if (kv_eviction_is_lfu(scope->policy)) {
        kv_cache_find_pools(store, scope, &pools);
        /* Beside large values, more memory of evicted keys costs little. */
        kv_frequencies_resize(
            &cache->frequencies,
            pools.n_cached + kv_min_u64(pools.n_cached, store->data_bytes / BYTES_PER_SPARE_KEY));
        return;
    }
    if (kv_cache_is_lfu(cache)) {
        kv_frequencies_clear(&cache->frequencies);
    }
    if (scope->policy != KV_EVICTION_NONE) {
        kv_idle_marks_add(
            &cache->idle_marks,
            (struct kv_idle_mark){store->revision, now_ms + kv_cache_idle_delay_ms(store)});
    }
}

uint64_t kv_cache_hash(const struct kv_cache *cache)
{
    return cache->uses_hash + cache->evictions * UINT64_C(0x9e3779b97f4a7c15) +
           cache->protected.hash + kv_idle_marks_hash(&cache->idle_marks) +
           kv_frequencies_state_hash(&cache->frequencies);
}

void kv_cache_check_invariants(const struct kv_store *store)
{
    struct kv_tree_cursor cursor;
    struct kv_cache counted = {.protected = store->cache.protected};
    uint64_t hash = 0;

    kv_tree_seek_first(&store->tree, &cursor);
    for (const struct kv_record *key; (key = kv_tree_cursor_get(&cursor)); kv_tree_next(&cursor)) {
        if (!key->tombstone) {
            kv_cache_note_live(&counted, key, 1);
        }
    }
    KV_ASSERT(counted.n_by_redis == store->cache.n_by_redis);
    KV_ASSERT(counted.n_volatile == store->cache.n_volatile);
    KV_ASSERT(counted.protected_bytes == store->cache.protected_bytes);
    kv_tree_check_invariants(&store->cache.uses);
    kv_tree_seek(&store->cache.uses, kv_slice_of(NULL, 0), &cursor);
    for (const struct kv_record *use; (use = kv_tree_cursor_get(&cursor)); kv_tree_next(&cursor)) {
        const struct kv_record *record = kv_store_peek(store, kv_record_key(use));

        KV_ASSERT(record && record->mod_revision <= use->mod_revision);
        KV_ASSERT(use->mod_revision <= store->revision);
        hash += hash_of_use(use);
    }
    KV_ASSERT(hash == store->cache.uses_hash);
    KV_ASSERT(kv_frequencies_are_sound(&store->cache.frequencies));
    KV_ASSERT(kv_idle_marks_are_sound(&store->cache.idle_marks));
}
