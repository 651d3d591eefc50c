#include "server/machine/store/cache.h"

#include "common/assert.h"
#include "common/fiber.h"
#include "common/inline.h"
#include "proto/keyspace.h"
#include "server/machine/store/bounds.h"
#include "server/machine/store/deadlines.h"
#include "server/machine/store/pack/weight.h"
#include "server/machine/store/store.h"

#include <stdlib.h>
#include <string.h>

enum { SEEN_BITS = 13, KNOWN_BITS = 19 };
_Static_assert(1 << SEEN_BITS >= 2 * KV_CACHE_USES_MAX, "a search finds a free slot soon");

/* The last use of a record, as a search of the tree has found it. */
struct known_use {
    uint32_t tag;      /* of the record's hash */
    uint32_t revision; /* its low bits */
};

struct kv_cache_reads {
    size_t n, bytes;
    /* The set of the noted records, by their hashes. */
    uint64_t seen[1 << SEEN_BITS];
    ProtobufCBinaryData keys[KV_CACHE_USES_MAX];
    uint8_t memory[KV_CACHE_USES_BYTES_MAX];
    struct known_use known[1 << KNOWN_BITS]; /* by the same hashes */
};

void kv_cache_init(struct kv_cache *cache, struct kv_slabs *slabs, struct kv_copies *copies)
{
    *cache = (struct kv_cache){0};
    kv_tree_init(&cache->uses, slabs, copies);
}

void kv_cache_deinit(struct kv_cache *cache)
{
    kv_tree_deinit(&cache->uses);
    kv_protected_deinit(&cache->protected);
    free(cache->reads);
}

/* ---------------------------------------------------------------- the state */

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

uint64_t kv_cache_last_use(const struct kv_cache *cache, const struct kv_record *record)
{
    const struct kv_record *use = kv_tree_find(&cache->uses, kv_record_key(record));

    /* A key that the running command has changed still has its former use. */
    return use && use->mod_revision >= record->mod_revision ? 2 * (uint64_t)use->mod_revision + 1
                                                            : 2 * (uint64_t)record->mod_revision;
}

static void retire_use(struct kv_cache *cache, struct kv_record *use)
{
    if (use) {
        cache->uses_hash -= kv_record_name_hash(use);
        kv_tree_retire_record(&cache->uses, use);
    }
}

void kv_cache_use(struct kv_cache *cache, struct kv_slice key, int64_t revision)
{
    struct kv_record *use = kv_record_new(cache->uses.slabs, key, 0);

    use->mod_revision = revision;
    cache->uses_hash += kv_record_name_hash(use);
    retire_use(cache, kv_tree_put(&cache->uses, use));
}

void kv_cache_forget_changed(struct kv_store *store)
{
    struct kv_cache *cache = &store->cache;
    const uint64_t end = kv_history_end_sequence(&store->history);

    for (uint64_t n = 1; n <= store->history.n_events && kv_tree_count(&cache->uses) > 0; n++) {
        const struct kv_record *change = kv_history_peek(&store->history, end - n);

        if (change->mod_revision <= store->revision) {
            return;
        }
        if (!change->is_element) {
            retire_use(cache, kv_tree_remove(&cache->uses, kv_record_key(change)));
        }
    }
}

uint64_t kv_cache_hash(const struct kv_cache *cache)
{
    return cache->uses_hash + cache->evictions * UINT64_C(0x9e3779b97f4a7c15) +
           cache->protected.hash;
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
        hash += kv_record_name_hash(use);
    }
    KV_ASSERT(hash == store->cache.uses_hash);
}

/* ---------------------------------------------------------------- the reads of this node */

/* A key that was used within the newest eighth of the cache's span is far from eviction. The span
 * is a revision for each key, or less if the evicted keys show that revisions write many keys. */
KV_APART int64_t kv_cache_stale_age(struct kv_store *store, const struct kv_cache_scope *scope)
{
    struct kv_cache *cache = &store->cache;

    if (cache->stale_age_revision != store->revision) {
        struct kv_cache_pools pools;
        int64_t keys;
        const int64_t survived = store->revision - cache->evicted_use;

        kv_cache_find_pools(store, scope, &pools);
        keys = (int64_t)pools.n_cached;
        cache->stale_age = 1 + (survived < keys ? survived : keys) / KV_EVICT_SAMPLES_PER_KEY;
        cache->stale_age_revision = store->revision;
    }
    return cache->stale_age;
}

/* Saves most reads the search of the tree. */
static bool
is_stale(struct kv_store *store, const struct kv_record *record, uint64_t hash, int64_t stale_age)
{
    struct known_use *known = &store->cache.reads->known[hash >> (64 - KNOWN_BITS)];
    int64_t used;

    if (known->tag == (uint32_t)hash && (uint32_t)store->revision - known->revision < stale_age) {
        return false;
    }
    used = (int64_t)(kv_cache_last_use(&store->cache, record) / 2);
    *known = (struct known_use){(uint32_t)hash, (uint32_t)used};
    return store->revision - used >= stale_age;
}

/* Returns the slot of the record, or the free one that it would get. */
static uint64_t *find_seen(struct kv_cache_reads *reads, uint64_t hash)
{
    size_t at = hash >> (64 - SEEN_BITS);

    while (reads->seen[at] != 0 && reads->seen[at] != hash) {
        at = (at + 1) % (1 << SEEN_BITS);
    }
    return &reads->seen[at];
}

KV_INLINE void kv_cache_note_read(struct kv_store *store, const struct kv_record *record)
{
    struct kv_cache *cache = &store->cache;
    const struct kv_slice key = kv_record_key(record);
    struct kv_cache_reads *reads = cache->reads;
    int64_t stale_age;
    uint64_t *seen, hash;

    if (!kv_cache_has(&cache->read_scope, record) ||
        (reads &&
         (reads->n == KV_CACHE_USES_MAX || key.size > KV_CACHE_USES_BYTES_MAX - reads->bytes))) {
        return;
    }
    stale_age = kv_cache_stale_age(store, &cache->read_scope);
    if (store->revision - record->mod_revision < stale_age) {
        return;
    }
    if (!reads) {
        reads = cache->reads = calloc(1, sizeof *reads);
    }
    hash = kv_record_name_hash(record) | 1;
    seen = reads ? find_seen(reads, hash) : NULL;
    if (!seen || *seen != 0 || !is_stale(store, record, hash, stale_age)) {
        return;
    }
    *seen = hash;
    memcpy(reads->memory + reads->bytes, key.data, key.size);
    reads->keys[reads->n++] = (ProtobufCBinaryData){key.size, reads->memory + reads->bytes};
    reads->bytes += key.size;
}

bool kv_cache_has_reads(const struct kv_cache *cache)
{
    return cache->reads && cache->reads->n > 0;
}

void kv_cache_take_reads(struct kv_cache *cache, Kv__CacheUse *ret_report)
{
    struct kv_cache_reads *reads = cache->reads;

    kv__cache_use__init(ret_report);
    if (reads) {
        ret_report->keys = reads->keys;
        ret_report->n_keys = reads->n;
        reads->n = reads->bytes = 0;
        memset(reads->seen, 0, sizeof reads->seen);
    }
}
