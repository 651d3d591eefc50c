/* When the keys of the cache were last used (docs/internals/eviction.md).
 *
 * The last use of a key is its last change, or a later read that the log has reported. These uses
 * are part of the state. The reads of this node that wait for a report are not. Core thread. */
#ifndef KV_MACHINE_CACHE_H
#define KV_MACHINE_CACHE_H

#include "proto/eviction.h"
#include "proto/kv.pb-c.h"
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

struct kv_cache {
    /* A record without a value for each key that was read after its last change. Its mod_revision
     * is the revision at which the log reported the read. */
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
};

void kv_cache_init(struct kv_cache *cache, struct kv_slabs *slabs, struct kv_copies *copies);
void kv_cache_deinit(struct kv_cache *cache);

/* --- the state --- */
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
/* Records that a live key was read at a revision, which is not before its last use. */
void kv_cache_use(struct kv_cache *cache, struct kv_slice key, int64_t revision);
/* Removes the uses of the keys that the next revision has changed, before it is counted. */
void kv_cache_forget_changed(struct kv_store *store);
/* Returns the part of the state hash; 0 while no key was used, evicted or protected. */
uint64_t kv_cache_hash(const struct kv_cache *cache);
/* Asserts M19. */
void kv_cache_check_invariants(const struct kv_store *store);

/* --- the reads of this node --- */
/* Returns after how many revisions another read of a key is worth a report; at least 1. */
int64_t kv_cache_stale_age(struct kv_store *store, const struct kv_cache_scope *scope);
/* Notes a read of a live key, if it is in read_scope and its last use is stale. The note is
 * dropped when a report is full, and without memory. */
void kv_cache_note_read(struct kv_store *store, const struct kv_record *record);
bool kv_cache_has_reads(const struct kv_cache *cache);
/* Gives the noted keys, and starts a new report. They are borrowed until the next command. */
void kv_cache_take_reads(struct kv_cache *cache, Kv__CacheUse *ret_report);

#endif
