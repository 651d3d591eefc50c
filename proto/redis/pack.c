/* The log's form of the requests that clients of redis send most: the same bytes as protobuf-c
 * makes, which walks through the descriptors twice. kv_proto_pack_in() needs three to four times
 * as many instructions for these requests. */
#include "proto/pack.h"
#include "common/assert.h"
#include "proto/bytes.h"
#include "proto/entry.h"
#include "proto/redis/redis.h"
#include "proto/wire.h"

#include <string.h>

enum {
    /* With its tag, of one or two bytes. */
    NUMBER_BYTES_MAX = 12,
    /* All but key and value. */
    FIXED_BYTES_MAX = 12 * NUMBER_BYTES_MAX,
};

/* A field of a number; 0 is left out. */
static uint8_t *put_field(uint8_t *p, unsigned field, uint64_t value)
{
    return value ? kv_wire_put(p, KV_WIRE_TAG(field, KV_WIRE_VARINT), value) : p;
}

static uint8_t *put_bytes(uint8_t *p, unsigned field, ProtobufCBinaryData bytes)
{
    return bytes.len
               ? kv_wire_put_bytes(p, KV_WIRE_TAG(field, KV_WIRE_BYTES), kv_slice_of_proto(bytes))
               : p;
}

/* Of put_bytes() for the fields 1 to 15. */
static size_t size_of_bytes(ProtobufCBinaryData bytes)
{
    return bytes.len ? 1 + kv_varint_size(bytes.len) + bytes.len : 0;
}

static uint8_t *put_stamp(uint8_t *p, const Kv__SessionStamp *stamp)
{
    uint8_t fields[3 * NUMBER_BYTES_MAX];
    uint8_t *end = put_field(fields, 1, stamp->session_id);

    end = put_field(end, 2, stamp->sequence);
    end = put_field(end, 3, stamp->acknowledged_through);
    return kv_wire_put_bytes(
        p, KV_WIRE_TAG(4, KV_WIRE_BYTES), (struct kv_slice){fields, (size_t)(end - fields)});
}

/* Whether it sets nothing but key and value. */
static bool is_plain_put(const Kv__Put *put)
{
    Kv__Put rest = *put;
    Kv__Put none;

    kv__put__init(&none);
    rest.key = none.key;
    rest.value = none.value;
    /* NOLINTNEXTLINE(bugprone-suspicious-memory-comparison): padding can only cost speed */
    return memcmp(&rest, &none, sizeof rest) == 0;
}

/* Nothing but key and delta. */
static bool is_plain_add(const Kv__CounterAdd *add)
{
    Kv__CounterAdd rest = *add;
    Kv__CounterAdd none;

    kv__counter_add__init(&none);
    rest.key = none.key;
    rest.delta = none.delta;
    /* NOLINTNEXTLINE(bugprone-suspicious-memory-comparison): padding can only cost speed */
    return memcmp(&rest, &none, sizeof rest) == 0;
}

/* Returns its end; NULL: it is no request that is known here. */
static uint8_t *pack_plain(const Kv__Request *request, struct kv_arena *arena, uint8_t **ret_bytes)
{
    const bool is_put =
        request->command_case == KV__REQUEST__COMMAND_PUT && is_plain_put(request->put);
    const bool is_add = request->command_case == KV__REQUEST__COMMAND_COUNTER_ADD &&
                        is_plain_add(request->counter_add);
    const ProtobufCBinaryData none = {0};
    const ProtobufCBinaryData key = is_put ? request->put->key : request->counter_add->key;
    const ProtobufCBinaryData value = is_put ? request->put->value : none;
    uint8_t *p;

    if ((!is_put && !is_add) || request->id || request->deadline_ms || request->serializable) {
        return NULL;
    }
    p = *ret_bytes = kv_arena_alloc(arena, FIXED_BYTES_MAX + key.len + value.len);
    if (!p) {
        return NULL;
    }
    if (request->session) {
        p = put_stamp(p, request->session);
    }
    p = put_field(put_field(p, 6, request->by_redis), 7, request->is_short);
    p = kv_varint_put(p, KV_WIRE_TAG(request->command_case, KV_WIRE_BYTES));
    if (is_put) {
        p = kv_varint_put(p, size_of_bytes(key) + size_of_bytes(value));
        return put_bytes(put_bytes(p, 1, key), 2, value);
    }
    p = kv_varint_put(p,
                      size_of_bytes(key) +
                          (request->counter_add->delta
                               ? 1 + kv_varint_size((uint64_t)request->counter_add->delta)
                               : 0));
    return put_field(put_bytes(p, 1, key), 2, (uint64_t)request->counter_add->delta);
}

struct kv_slice kv_redis_pack(const Kv__Request *request, struct kv_arena *arena)
{
    uint8_t *bytes = NULL;
    const uint8_t *end = NULL;

    if (request->command_case == KV__REQUEST__COMMAND_PUT ||
        request->command_case == KV__REQUEST__COMMAND_COUNTER_ADD) {
        end = pack_plain(request, arena, &bytes);
    }
    if (end) {
        return kv_slice_of(bytes, (size_t)(end - bytes));
    }
    return kv_proto_pack_in(arena, &request->base);
}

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
