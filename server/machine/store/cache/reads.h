/* The reads of cache keys that this node has answered, until the log has them
 * (docs/internals/eviction.md). They are not part of the state. Core thread.
 *
 * A read that the state should learn of becomes a *note*. The notes go into the log as a *report*.
 *
 *   a note is  from                      until
 *   waiting    kv_cache_note_read()      kv_cache_take_reads()
 *   sent       kv_cache_take_reads()     the next report
 *   lost       a full or failed report,  a report with is_incomplete has been sent
 *              or a new state machine
 *
 * While idle times are recorded, each read comes before its key's idle time begins, or has a note
 * in one of these states. A sent note outlasts the reply to its report, because a follower can get
 * that reply before it applies the entry. */
#ifndef KV_MACHINE_CACHE_READS_H
#define KV_MACHINE_CACHE_READS_H

#include "server/machine/store/cache/cache.h"

/* Returns after how many revisions another read of a key is worth a report; at least 1. */
int64_t kv_cache_stale_age(struct kv_store *store, const struct kv_cache_scope *scope);
/* Notes a read of a live key, if it is in read_scope and the state should learn of it. Takes
 * NULL. */
void kv_cache_note_read(struct kv_store *store, const struct kv_record *record);
size_t kv_cache_count_notes(const struct kv_cache *cache);
/* Drops those of the notes from `first` on whose keys the running command has changed. */
void kv_cache_drop_changed_notes(struct kv_store *store, size_t first);

bool kv_cache_has_reads(const struct kv_cache *cache);
bool kv_cache_report_is_half_full(const struct kv_cache *cache);
/* Gives the noted keys, and starts a new report. They are borrowed until the next command. */
void kv_cache_take_reads(struct kv_cache *cache, Kv__CacheUse *ret_report);
void kv_cache_end_report(struct kv_cache *cache, bool is_applied);

/* Returns the level that a key has once the notes are applied. */
unsigned kv_cache_noted_level(const struct kv_cache *cache, uint64_t frequency_hash);
/* Tells whether the state may lack a read of the key on this node. */
bool kv_cache_may_lack_read(const struct kv_cache *cache, const struct kv_record *record);

#endif
