/* The functions here take only known fields in ascending order, as packers write them. At anything
 * else they give up, and protobuf-c judges the whole message. */
#include "proto/unpack.h"

#include "common/fiber.h"
#include "common/limits.h"
#include "proto/wire.h"

#include <stdbool.h>

struct reader {
    const uint8_t *at, *end;
    struct kv_arena *arena;
    unsigned depth;
};

static void *read_message(struct reader reader, const ProtobufCMessageDescriptor *type);

static inline bool read_number(struct reader *reader, uint64_t *ret_value)
{
    return kv_varint_get_shortest(&reader->at, reader->end, ret_value);
}

static inline bool read_part(struct reader *reader, struct reader *ret_part)
{
    uint64_t size;

    if (!read_number(reader, &size) || size > (uint64_t)(reader->end - reader->at)) {
        return false;
    }
    *ret_part = (struct reader){reader->at, reader->at + size, reader->arena, reader->depth + 1};
    reader->at += size;
    return true;
}

static bool read_integer(struct reader *reader, ProtobufCType type, void *to)
{
    uint64_t value;

    if (!read_number(reader, &value)) {
        return false;
    }
    switch (type) {
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_UINT64:
        *(uint64_t *)to = value;
        return true;
    case PROTOBUF_C_TYPE_UINT32:
    case PROTOBUF_C_TYPE_ENUM:
    case PROTOBUF_C_TYPE_BOOL:
        *(uint32_t *)to = (uint32_t)value;
        return value <= (type == PROTOBUF_C_TYPE_BOOL ? 1 : INT32_MAX);
    default:
        return false;
    }
}

static bool
read_value(struct reader *reader, const ProtobufCFieldDescriptor *field, uint64_t tag, void *to)
{
    struct reader part;

    kv_fiber_step();
    if (tag % 8 == KV_WIRE_VARINT) {
        return read_integer(reader, field->type, to);
    }
    if (tag % 8 == KV_WIRE_FIXED64 && field->type == PROTOBUF_C_TYPE_DOUBLE &&
        reader->end - reader->at >= 8) {
        *(uint64_t *)to = kv_get_u64(reader->at);
        reader->at += 8;
        return true;
    }
    if (tag % 8 != KV_WIRE_BYTES || !read_part(reader, &part)) {
        return false;
    }
    if (field->type == PROTOBUF_C_TYPE_BYTES) {
        const size_t size = (size_t)(part.end - part.at);

        *(ProtobufCBinaryData *)to =
            (ProtobufCBinaryData){size, size > 0 ? (uint8_t *)(uintptr_t)part.at : NULL};
        return true;
    }
    return field->type == PROTOBUF_C_TYPE_MESSAGE &&
           (*(void **)to = read_message(part, field->descriptor));
}

/* Reads all values that follow one another with this tag; the first tag is read already. */
static bool read_repeated(struct reader *reader,
                          const ProtobufCFieldDescriptor *field,
                          uint64_t tag,
                          char *message)
{
    const size_t size =
        field->type == PROTOBUF_C_TYPE_BYTES ? sizeof(ProtobufCBinaryData) : sizeof(void *);
    struct reader ahead = *reader, part;
    uint64_t next;
    size_t n = 1;
    char *values;

    if (tag % 8 != KV_WIRE_BYTES) {
        return false;
    }
    while (read_part(&ahead, &part) && read_number(&ahead, &next) && next == tag) {
        n++;
    }
    values = kv_arena_alloc(reader->arena, n * size);
    for (size_t i = 0; i < n; i++) {
        if (!values || (i > 0 && !read_number(reader, &next)) ||
            !read_value(reader, field, tag, values + i * size)) {
            return false;
        }
    }
    *(void **)(message + field->offset) = values;
    *(size_t *)(message + field->quantifier_offset) = n;
    return true;
}

static bool read_field(struct reader *reader,
                       const ProtobufCMessageDescriptor *type,
                       uint64_t tag,
                       char *message)
{
    const unsigned id = (unsigned)(tag / 8);
    const ProtobufCFieldDescriptor *field = kv_proto_field(type, id);

    if (!field) {
        return false;
    }
    if (field->label == PROTOBUF_C_LABEL_REPEATED) {
        return read_repeated(reader, field, tag, message);
    }
    if (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) {
        uint32_t *chosen = (uint32_t *)(message + field->quantifier_offset);

        if (*chosen != 0) {
            return false;
        }
        *chosen = id;
    }
    return read_value(reader, field, tag, message + field->offset);
}

/* The recursion is at most KV_NESTING_DEPTH_MAX deep. */
static void *read_message(struct reader reader, const ProtobufCMessageDescriptor *type)
{
    void *message = kv_arena_alloc(reader.arena, type->sizeof_message);
    uint64_t last = 0, tag;

    if (!message || reader.depth == KV_NESTING_DEPTH_MAX) {
        return NULL;
    }
    type->message_init(message);
    for (; reader.at < reader.end; last = tag) {
        if (!read_number(&reader, &tag) || tag > UINT32_MAX || tag / 8 <= last / 8 ||
            !read_field(&reader, type, tag, message)) {
            return NULL;
        }
    }
    return message;
}

void *kv_proto_unpack_in(struct kv_arena *arena,
                         const ProtobufCMessageDescriptor *type,
                         struct kv_slice bytes)
{
    void *message =
        bytes.size > 0
            ? read_message((struct reader){bytes.data, bytes.data + bytes.size, arena, 0}, type)
            : NULL;
    ProtobufCAllocator allocator;

    if (message) {
        return message;
    }
    kv_arena_protobuf_allocator(arena, &allocator);
    return protobuf_c_message_unpack(type, &allocator, bytes.size, bytes.data);
}
