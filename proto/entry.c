#include "proto/entry.h"

#include "common/fiber.h"
#include "common/inline.h"
#include "common/limits.h"
#include "common/math/min_max.h"
#include "proto/pack.h"
#include "proto/unpack.h"
#include "proto/wire.h"

#include <lz4.h>
#include <stdlib.h>

/* Tags of log.proto's Entry. */
enum {
    TAG_MACHINE_VERSION = KV_WIRE_TAG(1, KV_WIRE_VARINT),
    TAG_CLUSTER_TIME = KV_WIRE_TAG(2, KV_WIRE_VARINT),
    TAG_REQUEST = KV_WIRE_TAG(3, KV_WIRE_BYTES),
    TAG_SUBSCRIBED = KV_WIRE_TAG(4, KV_WIRE_VARINT),
};
enum { HEAD_BYTES_MAX = 3 + 3 * KV_VARINT_BYTES_MAX, REQUEST_HEAD_BYTES_MAX = 1 + 5 };
enum { PREFETCH_AHEAD_BYTES = 2048, PREFETCH_BYTES_MAX = 512 };

size_t kv_entry_size_max(size_t requests_bytes, size_t n_requests)
{
    return HEAD_BYTES_MAX + requests_bytes + n_requests * REQUEST_HEAD_BYTES_MAX;
}

size_t kv_entry_write_head(uint8_t *p, uint32_t machine_version, int64_t cluster_time_ms)
{
    uint8_t *end = p;

    /* As proto3 packs: zero is left out. */
    if (machine_version != 0) {
        end = kv_wire_put(end, TAG_MACHINE_VERSION, machine_version);
    }
    if (cluster_time_ms != 0) {
        end = kv_wire_put(end, TAG_CLUSTER_TIME, (uint64_t)cluster_time_ms);
    }
    return (size_t)(end - p);
}

size_t kv_entry_write_subscribed(uint8_t *p, uint64_t subscribed)
{
    return subscribed != 0 ? (size_t)(kv_wire_put(p, TAG_SUBSCRIBED, subscribed) - p) : 0;
}

size_t kv_entry_write_request(uint8_t *p, struct kv_slice request)
{
    return (size_t)(kv_wire_put_bytes(p, TAG_REQUEST, request) - p);
}

int kv_entry_read_head(struct kv_slice entry, struct kv_entry_reader *ret_reader)
{
    struct kv_entry_reader reader = {.rest = entry};

    while (reader.rest.size > 0 && reader.rest.data[0] != TAG_REQUEST) {
        uint8_t tag = reader.rest.data[0];
        uint64_t value;

        reader.rest = kv_slice_after(reader.rest, 1);
        if (!kv_varint_take(&reader.rest, &value)) {
            return KV_INVALID;
        }
        if (tag == TAG_MACHINE_VERSION && value <= UINT32_MAX) {
            reader.machine_version = (uint32_t)value;
        } else if (tag == TAG_CLUSTER_TIME) {
            reader.cluster_time_ms = (int64_t)value;
        } else if (tag == TAG_SUBSCRIBED) {
            reader.subscribed = value;
        } else {
            return KV_INVALID;
        }
    }
    *ret_reader = reader;
    return 0;
}

KV_INLINE int kv_entry_read_request(struct kv_entry_reader *reader, struct kv_slice *ret_request)
{
    uint64_t length;
    struct kv_slice rest;

    if (reader->rest.size == 0) {
        return 0;
    }
    if (reader->rest.data[0] != TAG_REQUEST) {
        return KV_INVALID;
    }
    rest = kv_slice_after(reader->rest, 1);
    if (!kv_varint_take(&rest, &length) || length > rest.size) {
        return KV_INVALID;
    }
    /* Each request begins where the last one ends, so each miss of the cache would wait alone. */
    for (size_t at = PREFETCH_AHEAD_BYTES,
                end = kv_min_size(at + kv_min_size(length, PREFETCH_BYTES_MAX), rest.size);
         at < end;
         at += 64) {
        __builtin_prefetch(rest.data + at);
    }
    *ret_request = kv_slice_of(rest.data, (size_t)length);
    reader->rest = kv_slice_after(rest, (size_t)length);
    return 1;
}

/* ---------------------------------------------------------------- compressed transactions */

enum { BLOCK_BYTES = KV_MIB, BLOCK_STEPS = BLOCK_BYTES / 64 };

/* `scratch` has room for the worst case of one block. False: no memory, or they fit no entry. */
static bool
compress_blocks(struct kv_slice raw, char *scratch, struct kv_arena *arena, Kv__Txn *ret_txn)
{
    for (size_t at = 0, sum = 0; at < raw.size; at += BLOCK_BYTES) {
        const int size = LZ4_compress_default((const char *)raw.data + at,
                                              scratch,
                                              (int)kv_min_size(raw.size - at, BLOCK_BYTES),
                                              LZ4_COMPRESSBOUND(BLOCK_BYTES));
        uint8_t *block = kv_arena_copy(arena, scratch, (size_t)size);

        sum += (size_t)size;
        if (!block || sum > KV_PACKED_WRITE_BYTES_MAX) {
            return false;
        }
        ret_txn->compressed[ret_txn->n_compressed++] = (ProtobufCBinaryData){(size_t)size, block};
        kv_fiber_step_by(BLOCK_STEPS);
    }
    return true;
}

Kv__Txn *kv_entry_compress(const Kv__Txn *txn, struct kv_arena *arena)
{
    const size_t size = kv_proto_size_in_steps(&txn->base);
    Kv__Txn *small =
        kv_arena_alloc(arena, sizeof *small + (size / BLOCK_BYTES + 1) * sizeof *small->compressed);
    uint8_t *raw = small && size <= KV_EXPANDED_BYTES_MAX
                       ? malloc(size + LZ4_COMPRESSBOUND(BLOCK_BYTES))
                       : NULL;
    bool is_done;

    if (!raw) {
        return NULL;
    }
    kv__txn__init(small);
    small->compressed = (ProtobufCBinaryData *)(void *)(small + 1);
    kv_proto_pack_in_steps(&txn->base, raw);
    is_done = compress_blocks(kv_slice_of(raw, size), (char *)raw + size, arena, small);
    free(raw);
    return is_done ? small : NULL;
}

Kv__Request *kv_entry_expand(const Kv__Request *request, struct kv_arena *arena)
{
    const Kv__Txn *small = request->txn;
    Kv__Request *whole = kv_arena_copy(arena, request, sizeof *request);
    char *raw = small->n_compressed <= KV_EXPANDED_BYTES_MAX / BLOCK_BYTES
                    ? kv_arena_alloc(arena, small->n_compressed * BLOCK_BYTES)
                    : NULL;
    size_t size = 0;

    for (size_t i = 0; raw && i < small->n_compressed; i++) {
        const int more = LZ4_decompress_safe((const char *)small->compressed[i].data,
                                             raw + size,
                                             (int)small->compressed[i].len,
                                             BLOCK_BYTES);

        if (more < 0) {
            return NULL;
        }
        size += (size_t)more;
        kv_fiber_step_by(BLOCK_STEPS);
    }
    if (!whole || !raw) {
        return NULL;
    }
    whole->txn = kv_proto_unpack_in(arena, &kv__txn__descriptor, kv_slice_of(raw, size));
    return whole->txn ? whole : NULL;
}
