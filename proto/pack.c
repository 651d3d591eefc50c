/* One walk through a message's fields, compiled once for each mode. The recursion is as deep as the
 * message, as in protobuf-c. */
#include "proto/pack.h"

#include "common/fiber.h"
#include "proto/kv.pb-c.h"
#include "proto/wire.h"

#include <stdbool.h>
#include <string.h>

/* So the mode is a constant, and the writer stays in registers. */
#define INLINED __attribute__((always_inline)) static inline

enum mode {
    COUNT,
    WRITE,
    MEASURE_AND_WRITE, /* counts a message before it is written, if a list goes on behind it */
};

struct writer {
    enum mode mode;
    bool has_steps; /* of a fiber: for the elements of lists, and for bytes */
    uint8_t *to;
    size_t size;
    size_t room; /* at `to`, for MEASURE_AND_WRITE */
};

/* Sets of ProtobufCType. */
enum {
    INTEGERS_64 = 1 << PROTOBUF_C_TYPE_INT64 | 1 << PROTOBUF_C_TYPE_UINT64,
    NUMBERS_64 = INTEGERS_64 | 1 << PROTOBUF_C_TYPE_SINT64 | 1 << PROTOBUF_C_TYPE_FIXED64 |
                 1 << PROTOBUF_C_TYPE_SFIXED64 | 1 << PROTOBUF_C_TYPE_DOUBLE,
    /* These begin with a pointer or a size. */
    DELIMITED =
        1 << PROTOBUF_C_TYPE_STRING | 1 << PROTOBUF_C_TYPE_BYTES | 1 << PROTOBUF_C_TYPE_MESSAGE,
    WIDE = NUMBERS_64 | (sizeof(void *) == 8 ? DELIMITED : 0),
};

INLINED void put_number(struct writer *writer, uint64_t value)
{
    if (writer->mode == COUNT) {
        writer->size += kv_varint_size(value);
    } else {
        writer->size = (size_t)(kv_varint_put(writer->to + writer->size, value) - writer->to);
    }
}

INLINED void put_bytes(struct writer *writer, uint32_t id, const ProtobufCBinaryData *bytes)
{
    const size_t size = bytes->len;

    put_number(writer, KV_WIRE_TAG(id, KV_WIRE_BYTES));
    put_number(writer, size);
    if (writer->mode != COUNT && size > 0) {
        memcpy(writer->to + writer->size, bytes->data, size);
        if (writer->has_steps) {
            kv_fiber_step_by(size / KV_FIBER_STEP_BYTES);
        }
    }
    writer->size += size;
}

/* Writes a message that is likely to fill the room, behind the place for its length. Returns its
 * size. */
INLINED size_t put_filling(const struct writer *writer, const ProtobufCMessage *message)
{
    const size_t left = writer->room - writer->size;
    uint8_t *at = writer->to + writer->size;
    size_t place = 1, size;

    while (kv_varint_size(left - place) > place) {
        place++;
    }
    size = kv_proto_pack_large(message, left - place, at + place);
    if (kv_varint_size(size) != place) {
        memmove(at + kv_varint_size(size), at + place, size);
    }
    return size;
}

/* is_last: of a list, or in none. */
INLINED void
put_message(struct writer *writer, uint32_t id, const ProtobufCMessage *message, bool is_last)
{
    size_t size;

    put_number(writer, KV_WIRE_TAG(id, KV_WIRE_BYTES));
    if (!message) {
        put_number(writer, 0);
        return;
    }
    if (writer->mode == WRITE) {
        /* Most lengths take one byte; a longer one moves the message. */
        uint8_t *at = writer->to + writer->size;

        size = (writer->has_steps ? kv_proto_pack_in_steps : kv_proto_pack)(message, at + 1);
        if (size >= 0x80) {
            memmove(at + kv_varint_size(size), at + 1, size);
        }
    } else if (writer->mode == MEASURE_AND_WRITE && is_last) {
        size = put_filling(writer, message);
    } else {
        size = (writer->has_steps ? kv_proto_size_in_steps : kv_proto_size)(message);
    }
    put_number(writer, size);
    if (writer->mode == MEASURE_AND_WRITE && !is_last) {
        kv_proto_pack_large(message, size, writer->to + writer->size);
    }
    writer->size += size;
}

/* These three return false for a field that is left to protobuf-c. */
INLINED bool put_scalar(struct writer *writer, uint32_t id, ProtobufCType type, const void *value)
{
    uint64_t number;

    if (INTEGERS_64 >> type & 1) {
        number = *(const uint64_t *)value;
    } else if (type == PROTOBUF_C_TYPE_ENUM) {
        number = (uint64_t) * (const int32_t *)value;
    } else if (type == PROTOBUF_C_TYPE_UINT32) {
        number = *(const uint32_t *)value;
    } else if (type == PROTOBUF_C_TYPE_BOOL) {
        number = *(const protobuf_c_boolean *)value != 0;
    } else if (type == PROTOBUF_C_TYPE_DOUBLE && *(const double *)value != 0) {
        put_number(writer, KV_WIRE_TAG(id, KV_WIRE_FIXED64));
        if (writer->mode != COUNT) {
            kv_put_u64(writer->to + writer->size, *(const uint64_t *)value);
        }
        writer->size += sizeof(double);
        return true;
    } else {
        return false;
    }
    put_number(writer, KV_WIRE_TAG(id, KV_WIRE_VARINT));
    put_number(writer, number);
    return true;
}

/* Writes a field that is not zero, or the chosen member of a oneof. */
INLINED bool
put_single(struct writer *writer, const ProtobufCFieldDescriptor *field, const void *value)
{
    const ProtobufCMessage *const *message = value;
    const char *const *string = value;

    if (field->type == PROTOBUF_C_TYPE_BYTES) {
        put_bytes(writer, field->id, value);
        return true;
    }
    if (field->type == PROTOBUF_C_TYPE_STRING) {
        return field->quantifier_offset == 0 && **string == '\0';
    }
    if (field->type != PROTOBUF_C_TYPE_MESSAGE) {
        return put_scalar(writer, field->id, field->type, value);
    }
    if (*message) {
        put_message(writer, field->id, *message, true);
    }
    return true;
}

INLINED bool put_repeated(struct writer *writer,
                          const ProtobufCFieldDescriptor *field,
                          const void *array,
                          size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (writer->has_steps) {
            kv_fiber_step();
        }
        if (field->type == PROTOBUF_C_TYPE_BYTES) {
            put_bytes(writer, field->id, (const ProtobufCBinaryData *)array + i);
        } else if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
            put_message(writer, field->id, ((const ProtobufCMessage *const *)array)[i], i + 1 == n);
        } else {
            return false;
        }
    }
    return true;
}

INLINED bool is_zero(ProtobufCType type, const void *value)
{
    return WIDE >> type & 1 ? *(const uint64_t *)value == 0 : *(const uint32_t *)value == 0;
}

/* Returns false for a message that is left to protobuf-c. */
INLINED bool put_fields(struct writer *writer, const ProtobufCMessage *message)
{
    const ProtobufCMessageDescriptor *type = message->descriptor;
    const ProtobufCFieldDescriptor *field = type->fields;

    for (unsigned left = type->n_fields; left > 0; left--, field++) {
        const void *value = (const char *)message + field->offset;
        const void *quantifier = (const char *)message + field->quantifier_offset;

        if (field->quantifier_offset == 0) {
            if (is_zero(field->type, value)) {
                continue;
            }
        } else if (field->label == PROTOBUF_C_LABEL_REPEATED) {
            if (!put_repeated(writer, field, *(void *const *)value, *(const size_t *)quantifier)) {
                return false;
            }
            continue;
        } else if (type == &kv__request__descriptor || type == &kv__reply__descriptor) {
            /* All members are messages at one place, and no field follows them. */
            if (*(const uint32_t *)quantifier != 0 && *(void *const *)value) {
                put_message(writer, *(const uint32_t *)quantifier, *(void *const *)value, true);
            }
            break;
        } else if (*(const uint32_t *)quantifier != field->id) {
            continue;
        }
        if (!put_single(writer, field, value)) {
            return false;
        }
    }
    return message->n_unknown_fields == 0;
}

size_t kv_proto_size(const ProtobufCMessage *message)
{
    struct writer writer = {.mode = COUNT};

    return put_fields(&writer, message) ? writer.size : protobuf_c_message_get_packed_size(message);
}

size_t kv_proto_pack(const ProtobufCMessage *message, uint8_t *to)
{
    struct writer writer = {.mode = WRITE, .to = to};

    return put_fields(&writer, message) ? writer.size : protobuf_c_message_pack(message, to);
}

size_t kv_proto_pack_large(const ProtobufCMessage *message, size_t room, uint8_t *to)
{
    struct writer writer = {.mode = MEASURE_AND_WRITE, .to = to, .room = room};

    return put_fields(&writer, message) ? writer.size : protobuf_c_message_pack(message, to);
}

size_t kv_proto_size_in_steps(const ProtobufCMessage *message)
{
    struct writer writer = {.mode = COUNT, .has_steps = true};

    return put_fields(&writer, message) ? writer.size : protobuf_c_message_get_packed_size(message);
}

size_t kv_proto_pack_in_steps(const ProtobufCMessage *message, uint8_t *to)
{
    struct writer writer = {.mode = WRITE, .has_steps = true, .to = to};

    return put_fields(&writer, message) ? writer.size : protobuf_c_message_pack(message, to);
}

struct kv_slice kv_proto_pack_in(struct kv_arena *arena, const ProtobufCMessage *message)
{
    uint8_t *bytes = kv_arena_alloc(arena, kv_proto_size(message));

    return kv_slice_of(bytes, bytes ? kv_proto_pack(message, bytes) : 0);
}
