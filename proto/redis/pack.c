/* The log's form of a large write, whose command is packed before its other fields are known. */
#include "proto/pack.h"
#include "common/assert.h"
#include "proto/entry.h"
#include "proto/redis/redis.h"

struct kv_slice
kv_redis_pack_command(const Kv__Request *request, bool may_compress, struct kv_arena *arena)
{
    Kv__Request bare = KV__REQUEST__INIT;
    uint8_t *bytes;
    size_t size;

    bare.command_case = request->command_case;
    bare.put = request->put; /* all commands lie at this place */
    size = kv_proto_size_in_steps(&bare.base);
    if (size > KV_REQUEST_BYTES_MAX && may_compress &&
        bare.command_case == KV__REQUEST__COMMAND_TXN) {
        bare.txn = kv_entry_compress(request->txn, arena);
        if (!bare.txn) {
            return (struct kv_slice){NULL, size > KV_EXPANDED_BYTES_MAX ? size : 0};
        }
        size = kv_proto_size(&bare.base);
    }
    if (size > KV_ENTRY_BYTES_MAX) {
        return (struct kv_slice){NULL, size};
    }
    bytes = kv_arena_alloc(arena, size + (size_t)2 * KV_REDIS_PACKED_ROOM_BYTES);
    if (!bytes) {
        return kv_slice_of(NULL, 0);
    }
    bytes += KV_REDIS_PACKED_ROOM_BYTES;
    return kv_slice_of(bytes, kv_proto_pack_in_steps(&bare.base, bytes));
}

struct kv_slice kv_redis_pack_rest(const Kv__Request *request, struct kv_slice command)
{
    Kv__Request rest = *request;
    uint8_t *bytes;
    size_t size;

    rest.command_case = KV__REQUEST__COMMAND__NOT_SET;
    size = kv_proto_size(&rest.base);
    KV_ASSERT(size <= KV_REDIS_PACKED_ROOM_BYTES);
    bytes = (uint8_t *)(uintptr_t)command.data - size;
    return kv_slice_of(bytes, kv_proto_pack(&rest.base, bytes) + command.size);
}
