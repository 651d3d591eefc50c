/* The reads of cache keys that this node has answered, and that the log should learn of
 * (docs/internals/eviction.md). They are not part of the state. Core thread, between commands. */
#ifndef KV_MACHINE_COMMANDS_CACHE_H
#define KV_MACHINE_COMMANDS_CACHE_H

#include "proto/kv.pb-c.h"
#include "server/machine/state/state.h"

bool kv_machine_has_cache_reads(const struct kv_machine *machine);
/* Returns whether so much was written since the last report that read keys may be evicted soon. */
bool kv_machine_cache_reads_are_urgent(struct kv_machine *machine, int64_t reported_revision);
/* Gives the keys, and forgets them. They are borrowed until the next command. */
void kv_machine_take_cache_reads(struct kv_machine *machine, Kv__CacheUse *ret_report);

/* Estimates how much of the data limit the keys of the cache and spare messages take, from a
 * bounded sample of keys. It errs on the high side, and is exact for a cache of few keys. */
uint64_t kv_machine_estimate_cache_bytes(const struct kv_machine *machine);

#endif
