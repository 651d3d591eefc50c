/* A full store drops the oldest records of DynamoDB streams, instead of refusing a write
 * (docs/internals/eviction.md). Core thread. */
#ifndef KV_MACHINE_EVICT_STREAMS_H
#define KV_MACHINE_EVICT_STREAMS_H

#include <stdint.h>

struct kv_machine;

/* Returns the bytes of such records that may make room for writes. */
uint64_t kv_machine_evictable_stream_bytes(const struct kv_machine *machine);
/* Drops the oldest of them for the running command, if they have `needed_bytes`. The command's
 * savepoint covers the changes. */
void kv_machine_evict_streams(struct kv_machine *machine, uint64_t needed_bytes);

#endif
