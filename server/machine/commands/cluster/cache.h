/* The reads of cache keys that this node has answered, and that the log should learn of
 * (docs/internals/eviction.md). They are not part of the state. Core thread, between commands. */
#ifndef KV_MACHINE_COMMANDS_CACHE_H
#define KV_MACHINE_COMMANDS_CACHE_H

#include "proto/kv.pb-c.h"
#include "server/machine/state/state.h"

bool kv_machine_records_idle_times(const struct kv_machine *machine);
/* Tells the time of the next reads. That of the last entry can be long ago. */
void kv_machine_set_cache_time(struct kv_machine *machine, int64_t cluster_time_ms);
/* Notes the keys that a request names, because a reader on another thread notes none. */
void kv_machine_note_long_read(struct kv_machine *machine,
                               const Kv__Request *request,
                               bool had_trial);

bool kv_machine_has_cache_reads(const struct kv_machine *machine);
/* Returns whether the report fills up, or so much was written since the last one that read keys may
 * be evicted soon. */
bool kv_machine_cache_reads_are_urgent(struct kv_machine *machine, int64_t reported_revision);
/* Gives the keys, and forgets them. They are borrowed until the next command. */
void kv_machine_take_cache_reads(struct kv_machine *machine, Kv__CacheUse *ret_report);
void kv_machine_end_cache_report(struct kv_machine *machine, bool is_applied);

/* Tells whether the data is near its limit, and most keys belong to a cache that has evicted. */
bool kv_machine_is_full_cache(const struct kv_machine *machine);
/* Estimates how much of the data limit the keys of the cache and spare messages take, from a
 * bounded sample of keys. It errs on the high side, and is exact for a cache of few keys. */
uint64_t kv_machine_estimate_cache_bytes(const struct kv_machine *machine);

#endif
