/* Which keys are a cache, and how they were used (docs/internals/eviction.md).
 *
 * A *use* of a key is a change, or a read that the log has reported. The LFU policies count the
 * uses. Otherwise the last one is kept. Both are part of the state. Core thread. */
#ifndef KV_MACHINE_CACHE_H
#define KV_MACHINE_CACHE_H

#include "proto/eviction.h"
#include "proto/kv.pb-c.h"
#include "server/machine/store/cache/frequencies.h"
#include "server/machine/store/cache/idle_marks.h"
#include "server/machine/store/protect/prefixes.h"
#include "server/machine/store/tree/tree.h"

struct kv_store;
struct kv_cache_reads;

/* Which keys are a cache. */
struct kv_cache_scope {
    struct kv_slice prefix; /* empty: none */
    bool has_databases;     /* also the keys of Redis clients below it in databases 1 to 15 */
    uint64_t policy;        /* enum kv_eviction_policy */
};

/* Consecutive keys among which a cache has some. */
struct kv_cache_pool {
    enum { KV_POOL_PREFIX, KV_POOL_DATABASE, KV_POOL_KEYS, KV_POOL_DEADLINES } kind;
    uint64_t first, count; /* ranks; for KV_POOL_DEADLINES in that index */
    uint64_t n_cached;     /* at most so many of them; not 0 */
};
struct kv_cache_pools {
    struct kv_cache_pool all[16 + 1]; /* the databases, and the policy */
    size_t n;
    uint64_t n_cached;
};

struct kv_cache_use {
    int64_t revision;
    int64_t idle_from_ms; /* cluster time; no read of the key is later, unless it has a note */
};

struct kv_cache {
    /* A record for each key that was read after its last change. Its mod_revision is the revision
     * at which the log reported the read. Its value is idle_from_ms, or empty. */
    struct kv_tree uses;
    uint64_t uses_hash;
    uint64_t evictions;
    struct kv_protected protected; /* their keys are in no cache */
    /* Live keys with by_redis that are not protected; those of them with a TTL. */
    uint64_t n_by_redis, n_volatile;
    uint64_t protected_bytes; /* of the live protected keys, as the data limit counts them */

    /* Not of the state. */
    struct kv_cache_scope read_scope; /* the running command notes its reads of these keys */
    struct kv_cache_reads *reads;     /* NULL: none was noted yet */
    int64_t evicted_use;              /* revision of the last use of the last evicted key */
    int64_t stale_age;                /* kv_cache_stale_age() ... */
    int64_t stale_age_revision;       /* ... as of this revision */
    size_t n_earlier_notes;           /* than those of the running command */
    int64_t now_ms;                   /* the cluster time of this node's reads */
    bool has_all_reads;               /* no note is lost (reads.h) */

    /* Of the state again. */
    struct kv_frequencies frequencies; /* has pages under an LFU policy */
    struct kv_idle_marks idle_marks;   /* has marks under another policy */
};

void kv_cache_init(struct kv_cache *cache, struct kv_slabs *slabs, struct kv_copies *copies);
void kv_cache_deinit(struct kv_cache *cache);

static inline bool kv_cache_exists(const struct kv_cache_scope *scope)
{
    return scope->prefix.size > 0 || scope->policy != KV_EVICTION_NONE;
}
/* Also true of a protected key, so that its last use is known when the protection ends. */
bool kv_cache_has(const struct kv_cache_scope *scope, const struct kv_record *record);
void kv_cache_find_pools(const struct kv_store *store,
                         const struct kv_cache_scope *scope,
                         struct kv_cache_pools *ret_pools);
/* Returns the pool's n-th key; NULL: it is not in the cache, or belongs to another pool. */
const struct kv_record *kv_cache_nth(const struct kv_store *store,
                                     const struct kv_cache_scope *scope,
                                     const struct kv_cache_pool *pool,
                                     uint64_t n);
/* The same for up to KV_TREE_PREFETCH_KEYS numbers, and faster. */
void kv_cache_nth_many(const struct kv_store *store,
                       const struct kv_cache_scope *scope,
                       const struct kv_cache_pool *pool,
                       const uint64_t *numbers,
                       size_t n,
                       const struct kv_record **ret_records);
/* The part of kv_cache_note_live() for protected keys. False: the record is not one. */
bool kv_cache_note_protected(struct kv_cache *cache, const struct kv_record *record, int by);
/* Counts a record that becomes live (1), or stops being so (-1). */
static inline void
kv_cache_note_live(struct kv_cache *cache, const struct kv_record *record, int by)
{
    if (!(cache->protected.n > 0 && kv_cache_note_protected(cache, record, by)) &&
        record->by_redis) {
        cache->n_by_redis += (uint64_t)by;
        cache->n_volatile += record->has_expiry ? (uint64_t)by : 0;
    }
}
/* As kv_protected_add() and kv_protected_remove(). They walk the keys of the prefix, with steps of
 * the fiber, and count that as work. */
void kv_cache_protect(struct kv_store *store, struct kv_slice prefix);
void kv_cache_unprotect(struct kv_store *store, struct kv_slice prefix);
/* Counts the live keys with the prefix, and gives the rank of the first. */
uint64_t kv_cache_count(const struct kv_store *store, struct kv_slice prefix, uint64_t *ret_first);
/* Returns twice the revision of a live key's last use, plus 1 if that was a read. */
uint64_t kv_cache_last_use(const struct kv_cache *cache, const struct kv_record *record);
/* Returns the last use of a live key. Its time is INT64_MAX if none is recorded. */
struct kv_cache_use kv_cache_find_use(const struct kv_cache *cache, const struct kv_record *record);
/* Returns how long after a use a key becomes idle. */
int64_t kv_cache_idle_delay_ms(const struct kv_store *store);
/* Records a read of a live key. The revision is not before its last use. The time may be 0. */
void kv_cache_use(struct kv_cache *cache, struct kv_slice key, struct kv_cache_use use);
static inline bool kv_cache_is_lfu(const struct kv_cache *cache)
{
    return cache->frequencies.n_pages > 0;
}
static inline bool kv_cache_has_uses(const struct kv_cache *cache)
{
    return kv_tree_count(&cache->uses) > 0 || kv_cache_is_lfu(cache);
}
/* Takes the changes of the next revision as uses, before that revision is counted. */
void kv_cache_count_changes(struct kv_store *store, const struct kv_cache_scope *scope);
/* Runs after each entry. Keeps the frequencies or the idle marks, as the policy needs them. */
void kv_cache_follow_policy(struct kv_store *store,
                            const struct kv_cache_scope *scope,
                            int64_t now_ms);
/* Makes all keys count as used by the running entry. */
static inline void kv_cache_restart_idle_times(struct kv_cache *cache)
{
    cache->idle_marks.n = 0;
}
/* Returns the part of the state hash; 0 while no key was used, evicted or protected. */
uint64_t kv_cache_hash(const struct kv_cache *cache);
/* Asserts M19, M21 and M22. */
void kv_cache_check_invariants(const struct kv_store *store);

#endif
