/* One machine as shard 1, for tests. It loses and gains slots by repair, so it needs no mover. */
#ifndef KV_TESTS_SUPPORT_SLOTS_RIG_H
#define KV_TESTS_SUPPORT_SLOTS_RIG_H

#include "server/machine/commands/shards/slots.h"
#include "server/machine/store/memory.h"
#include "tests/support/c/machine/access_rig.h"

#define ASK(rig, expected, ...) EXPECT(rig, ADMIN, expected, __VA_ARGS__)
#define SHARD_SET(number, change) "shard_set { sharded_id: 7 shard: " #number " " change " }"
#define HOMES "{ prefixes: 'home/' prefixes: 'home/1' prefixes: 'z' }"

static inline void become_shard(struct access_rig *rig)
{
    ASK(rig, OK, SHARD_SET(1, "init " HOMES));
    while (rig->rig.machine->store.shards->cursor) {
        machine_rig_pass_time(&rig->rig, 0);
    }
    ASK(rig, OK, SHARD_SET(1, "mode: 2"));
}

/* Returns a copy for a request of request_of(), which frees it. */
static inline ProtobufCBinaryData owned_bytes(const void *bytes, size_t size)
{
    return (ProtobufCBinaryData){size, memcpy(kv_machine_alloc(size), bytes, size)};
}

/* The keys of the other slots stay for long. */
static inline Kv__Code own_slots(struct access_rig *rig, const struct kv_slot_set *slots)
{
    Kv__Request *request = request_of(SHARD_SET(1, ""));

    rig->rig.machine->sweep_per_entry = 1;
    request->shard_set->change_case = KV__SHARD_SET__CHANGE_REPAIR;
    request->shard_set->repair = owned_bytes(slots, sizeof *slots);
    return send_as(rig, ADMIN, request);
}

#endif
