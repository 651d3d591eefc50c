#include "proto/pack.h"

#include "proto/kv.pb-c.h"

#include <stdbool.h>
#include <string.h>

struct writer {
    uint8_t *to; /* NULL: it only counts */
    size_t size;
    bool measures; /* each message before it is written */
};

static size_t pack(const ProtobufCMessage *message, uint8_t *to, bool measures);

static size_t number_size(uint64_t value)
{
    return (size_t)(70 - __builtin_clzll(value | 1)) / 7;
}

static inline void put_number(struct writer *writer, uint64_t value)
{
    if (!writer->to) {
        writer->size += number_size(value);
        return;
    }
    for (; value >= 0x80; value >>= 7) {
        writer->to[writer->size++] = (uint8_t)(value | 0x80);
    }
    writer->to[writer->size++] = (uint8_t)value;
}

static inline void put_integer(struct writer *writer, uint32_t id, uint64_t value)
{
    if (value != 0) {
        put_number(writer, id << 3 | PROTOBUF_C_WIRE_TYPE_VARINT);
        put_number(writer, value);
    }
}

static inline void put_bytes(struct writer *writer, uint32_t id, const ProtobufCBinaryData *bytes)
{
    put_number(writer, id << 3 | PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED);
    put_number(writer, bytes->len);
    if (writer->to && bytes->len > 0) {
        memcpy(writer->to + writer->size, bytes->data, bytes->len);
    }
    writer->size += bytes->len;
}

/* Most lengths take one byte; a longer one moves the message. */
static inline void put_message(struct writer *writer, uint32_t id, const ProtobufCMessage *message)
{
    uint8_t *at;
    size_t size;

    put_number(writer, id << 3 | PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED);
    at = writer->to ? writer->to + writer->size : NULL;
    if (writer->measures && message) {
        put_number(writer, kv_proto_size(message));
        writer->size += pack(message, writer->to + writer->size, true);
        return;
    }
    size = message ? pack(message, at ? at + 1 : NULL, false) : 0;
    if (at && size >= 0x80) {
        memmove(at + number_size(size), at + 1, size);
    }
    put_number(writer, size);
    writer->size += size;
}

/* These two return false for a field that is left to protobuf-c. */
__attribute__((always_inline)) static inline bool
put_single(struct writer *writer, const ProtobufCFieldDescriptor *field, const void *value)
{
    const ProtobufCMessage *const *message = value;
    const ProtobufCBinaryData *bytes = value;
    const char *const *string = value;

    switch (field->type) {
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_UINT64:
        put_integer(writer, field->id, *(const uint64_t *)value);
        return true;
    case PROTOBUF_C_TYPE_UINT32:
        put_integer(writer, field->id, *(const uint32_t *)value);
        return true;
    case PROTOBUF_C_TYPE_ENUM:
        put_integer(writer, field->id, (uint64_t) * (const int32_t *)value);
        return true;
    case PROTOBUF_C_TYPE_BOOL:
        put_integer(writer, field->id, *(const protobuf_c_boolean *)value != 0);
        return true;
    case PROTOBUF_C_TYPE_BYTES:
        if (bytes->len > 0) {
            put_bytes(writer, field->id, bytes);
        }
        return true;
    case PROTOBUF_C_TYPE_MESSAGE:
        if (*message) {
            put_message(writer, field->id, *message);
        }
        return true;
    case PROTOBUF_C_TYPE_STRING:
        return !*string || **string == '\0';
    default:
        return false;
    }
}

static inline bool put_repeated(struct writer *writer,
                                const ProtobufCFieldDescriptor *field,
                                const void *array,
                                size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (field->type == PROTOBUF_C_TYPE_BYTES) {
            put_bytes(writer, field->id, (const ProtobufCBinaryData *)array + i);
        } else if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
            put_message(writer, field->id, ((const ProtobufCMessage *const *)array)[i]);
        } else {
            return false;
        }
    }
    return true;
}

/* The recursion is as deep as the message, as in protobuf-c. */
static size_t pack(const ProtobufCMessage *message, uint8_t *to, bool measures)
{
    const ProtobufCMessageDescriptor *type = message->descriptor;
    struct writer writer = {to, 0, measures};
    bool is_plain = message->n_unknown_fields == 0;

    for (unsigned i = 0; i < type->n_fields && is_plain; i++) {
        const ProtobufCFieldDescriptor *field = &type->fields[i];
        const void *value = (const char *)message + field->offset;
        const void *quantifier = (const char *)message + field->quantifier_offset;

        if (field->label == PROTOBUF_C_LABEL_REPEATED) {
            is_plain =
                put_repeated(&writer, field, *(void *const *)value, *(const size_t *)quantifier);
        } else if (!(field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF)) {
            is_plain = put_single(&writer, field, value);
        } else if (type != &kv__request__descriptor && type != &kv__reply__descriptor) {
            is_plain =
                *(const uint32_t *)quantifier != field->id ||
                (field->type == PROTOBUF_C_TYPE_MESSAGE && put_single(&writer, field, value));
        } else {
            /* All members are messages at one place, and no field follows them. */
            if (*(const uint32_t *)quantifier != 0 && *(void *const *)value) {
                put_message(&writer, *(const uint32_t *)quantifier, *(void *const *)value);
            }
            break;
        }
    }
    if (is_plain) {
        return writer.size;
    }
    return to ? protobuf_c_message_pack(message, to) : protobuf_c_message_get_packed_size(message);
}

size_t kv_proto_size(const ProtobufCMessage *message)
{
    return pack(message, NULL, false);
}

size_t kv_proto_pack(const ProtobufCMessage *message, uint8_t *to)
{
    return pack(message, to, false);
}

size_t kv_proto_pack_large(const ProtobufCMessage *message, uint8_t *to)
{
    return pack(message, to, true);
}

struct kv_slice kv_proto_pack_in(struct kv_arena *arena, const ProtobufCMessage *message)
{
    uint8_t *bytes = kv_arena_alloc(arena, kv_proto_size(message));

    return kv_slice_of(bytes, bytes ? kv_proto_pack(message, bytes) : 0);
}
