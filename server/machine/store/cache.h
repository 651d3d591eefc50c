/* When the keys of the cache were last used (docs/internals/eviction.md).
 *
 * The last use of a key is its last change, or a later read that the log has reported. These uses
 * are part of the state. The reads of this node that wait for a report are not. Core thread. */
#ifndef KV_MACHINE_CACHE_H
#define KV_MACHINE_CACHE_H

#include "proto/kv.pb-c.h"
#include "server/machine/store/tree/tree.h"

struct kv_store;
struct kv_cache_reads;

struct kv_cache {
    /* A record without a value for each key that was read after its last change. Its mod_revision
     * is the revision at which the log reported the read. */
    struct kv_tree uses;
    uint64_t uses_hash;
    uint64_t evictions;

    /* Not of the state. */
    struct kv_slice read_prefix;  /* the running command notes its reads below it; empty: none */
    struct kv_cache_reads *reads; /* NULL: none was noted yet */
    int64_t evicted_use;          /* revision of the last use of the last evicted key */
    int64_t stale_age;            /* kv_cache_stale_age() ... */
    int64_t stale_age_revision;   /* ... as of this revision */
};

void kv_cache_init(struct kv_cache *cache, struct kv_slabs *slabs);
void kv_cache_deinit(struct kv_cache *cache);

/* --- the state --- */
/* Counts the live keys with the prefix, and gives the rank of the first. */
uint64_t kv_cache_count(const struct kv_store *store, struct kv_slice prefix, uint64_t *ret_first);
/* Returns twice the revision of a live key's last use, plus 1 if that was a read. */
uint64_t kv_cache_last_use(const struct kv_cache *cache, const struct kv_record *record);
/* Records that a live key was read at a revision, which is not before its last use. */
void kv_cache_use(struct kv_cache *cache, struct kv_slice key, int64_t revision);
/* Removes the uses of the keys that the next revision has changed, before it is counted. */
void kv_cache_forget_changed(struct kv_store *store);
/* Returns the part of the state hash; 0 while no key was used or evicted. */
uint64_t kv_cache_hash(const struct kv_cache *cache);
/* Asserts M19. */
void kv_cache_check_invariants(const struct kv_store *store);

/* --- the reads of this node --- */
/* Returns after how many revisions another read of a key is worth a report; at least 1. */
int64_t kv_cache_stale_age(struct kv_store *store, struct kv_slice prefix);
/* Notes a read of a live key, if it is below read_prefix and its last use is stale. The note is
 * dropped when a report is full, and without memory. */
void kv_cache_note_read(struct kv_store *store, const struct kv_record *record);
bool kv_cache_has_reads(const struct kv_cache *cache);
/* Gives the noted keys, and starts a new report. They are borrowed until the next command. */
void kv_cache_take_reads(struct kv_cache *cache, Kv__CacheUse *ret_report);

#endif
