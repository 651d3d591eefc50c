/* The log's form of a large write, whose command is packed before its other fields are known. */
#include "proto/pack.h"
#include "common/assert.h"
#include "common/budget.h"
#include "common/math/min_max.h"
#include "proto/bytes.h"
#include "proto/commands.h"
#include "proto/entry.h"
#include "proto/gates.h"
#include "proto/needs.h"
#include "proto/redis/command.h"
#include "proto/wire.h"

#include <string.h>

enum {
    /* Of a staged write: longer values stay in the client's input, and the rest fills chunks. */
    BORROWED_BYTES_MIN = 64 * KV_KIB,
    CHUNK_BYTES = KV_MIB,
    /* Of a command that fits an entry of the log with the other fields of its request. */
    COMMAND_BYTES_MAX = KV_PACKED_WRITE_BYTES_MAX - KV_REDIS_PACKED_ROOM_BYTES,
};

/* ---------------------------------------------------------------- a staged write */

struct scatter {
    ProtobufCBuffer base; /* first */
    struct kv_redis_call *call;
    struct kv_slice *parts;
    size_t n_parts;
    uint8_t *at, *end; /* the free bytes of the last chunk */
    bool lacks_memory;
};

static void add_part(struct scatter *scatter, const uint8_t *data, size_t size)
{
    struct kv_slice *last = scatter->n_parts > 0 ? &scatter->parts[scatter->n_parts - 1] : NULL;

    if (last && last->data + last->size == data) {
        last->size += size;
    } else {
        scatter->parts[scatter->n_parts++] = kv_slice_of(data, size);
    }
}

static void append(ProtobufCBuffer *buffer, size_t size, const uint8_t *data)
{
    struct scatter *scatter = (struct scatter *)buffer;
    const struct kv_slice input = scatter->call->input;

    if (size >= BORROWED_BYTES_MIN && (uintptr_t)data - (uintptr_t)input.data < input.size) {
        add_part(scatter, data, size);
        return;
    }
    while (size > 0 && !scatter->lacks_memory) {
        const size_t n = kv_min_size(size, (size_t)(scatter->end - scatter->at));

        if (n == 0) {
            scatter->at = kv_arena_alloc(scatter->call->arena, CHUNK_BYTES);
            scatter->end = scatter->at ? scatter->at + CHUNK_BYTES : NULL;
            scatter->lacks_memory = !scatter->at;
            continue;
        }
        add_part(scatter, memcpy(scatter->at, data, n), n);
        scatter->at += n;
        data += n;
        size -= n;
        kv_fiber_step_by(n / KV_FIBER_STEP_BYTES);
    }
}

static int note_written(void *arg, const struct kv_need *need)
{
    struct kv_staged_request *staged = arg;
    size_t same = 0;

    kv_fiber_step();
    if (!(need->rights & KV_RIGHT_WRITE) ||
        (need->kind != KV_NEED_KEY && need->kind != KV_NEED_KEYS)) {
        return 0;
    }
    if (staged->key.size == 0 && need->kind == KV_NEED_KEY) {
        staged->key = need->name;
    }
    while (need->kind == KV_NEED_KEY && same < kv_min_size(staged->prefix_size, need->name.size) &&
           same < staged->key.size && need->name.data[same] == staged->key.data[same]) {
        same++;
    }
    staged->prefix_size = same;
    return 0;
}

/* command_size: of the command's message. NULL: no memory. */
static const struct kv_staged_request *stage(struct kv_redis_call *call, size_t command_size)
{
    const Kv__Request *request = call->request;
    struct kv_staged_request *staged = kv_arena_alloc(call->arena, sizeof *staged);
    /* A borrowed value and a new chunk each begin at most two parts. */
    const size_t n_most = 2 * (command_size / BORROWED_BYTES_MIN + command_size / CHUNK_BYTES + 2);
    struct scatter scatter = {.base = {append},
                              .call = call,
                              .parts = kv_arena_alloc(call->arena, n_most * sizeof *scatter.parts)};
    uint8_t head[2 * KV_VARINT_BYTES_MAX];
    const size_t head_size =
        (size_t)(kv_wire_put(
                     head, KV_WIRE_TAG(request->command_case, KV_WIRE_BYTES), command_size) -
                 head);

    if (!staged || !scatter.parts) {
        return NULL;
    }
    /* protobuf-c would measure the command without a pause, so its head is written here. */
    append(&scatter.base, head_size, head);
    (void)protobuf_c_message_pack_to_buffer(&request->put->base, &scatter.base);
    *staged = (struct kv_staged_request){
        .parts = scatter.parts, .size = head_size + command_size, .prefix_size = SIZE_MAX};
    (void)kv_command_needs(request, note_written, staged);
    staged->prefix_size = kv_min_size(staged->prefix_size, staged->key.size);
    return scatter.lacks_memory ? NULL : staged;
}

/* ---------------------------------------------------------------- a write for one entry */

/* Returns no data and no size without memory. */
static struct kv_slice pack(const Kv__Request *bare, size_t size, struct kv_arena *arena)
{
    uint8_t *bytes = kv_arena_alloc(arena, size + (size_t)2 * KV_REDIS_PACKED_ROOM_BYTES);

    if (!bytes) {
        return kv_slice_of(NULL, 0);
    }
    bytes += KV_REDIS_PACKED_ROOM_BYTES;
    kv_fiber_prepare_copy(bytes, size);
    return kv_slice_of(bytes, kv_proto_pack_in_steps(&bare->base, bytes));
}

/* A compressed transaction needs no room in the store for its bytes, as a staged one does. */
static Kv__Txn *compress(const struct kv_redis_call *call, size_t size)
{
    Kv__Txn *small;

    if (call->request->command_case != KV__REQUEST__COMMAND_TXN ||
        call->client->allowance_bytes == 0 || size > KV_EXPANDED_BYTES_MAX) {
        return NULL;
    }
    kv_budget_charge(KV_BUDGET_REQUESTS, (int64_t)size);
    small = kv_entry_compress(call->request->txn, call->arena);
    kv_budget_charge(KV_BUDGET_REQUESTS, -(int64_t)size);
    return small;
}

void kv_redis_pack_command(struct kv_redis_call *call)
{
    const Kv__Request *request = call->request;
    const size_t command_size = kv_proto_size_in_steps(&request->put->base);
    size_t size = kv_varint_size(KV_WIRE_TAG(request->command_case, KV_WIRE_BYTES)) +
                  kv_varint_size(command_size) + command_size;
    Kv__Txn *small = size > KV_REQUEST_BYTES_MAX ? compress(call, command_size) : NULL;
    Kv__Request bare = KV__REQUEST__INIT;

    bare.command_case = request->command_case;
    bare.put = request->put; /* all commands lie at this place */
    if (small) {
        bare.txn = small;
        size = kv_proto_size(&bare.base);
    }
    if (size <= COMMAND_BYTES_MAX) {
        call->packed_command = pack(&bare, size, call->arena);
        return;
    }
    if (call->client->machine_version >= KV_SINCE_STAGED_WRITES &&
        kv_command_flags(request) & KV_IN_TXN && !kv_command_waits(request)) {
        call->staged = stage(call, command_size);
    }
    call->packed_command = (struct kv_slice){NULL, size + KV_REDIS_PACKED_ROOM_BYTES};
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
