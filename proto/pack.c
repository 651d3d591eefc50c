/* One walk through a message's fields, compiled once for each mode. The recursion is as deep as the
 * message, as in protobuf-c.
 *
 * The walk is also compiled for each frequent message. With link-time optimization its descriptor
 * is a constant, so the loop over the fields becomes one test for each field. */
#include "proto/pack.h"

#include "common/assert.h"
#include "common/fiber.h"
#include "common/inline.h"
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
    bool has_steps;   /* of a fiber: for the elements of lists, and for bytes */
    bool is_at_oneof; /* of a request or a reply */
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

#define FREQUENT_COMMANDS(X) \
    X(put) X(get) X(counter_add) X(zset_add) X(hash_set) X(list_push) X(list_pop) X(set_add)
#define FREQUENT_RESULTS(X) \
    X(put_result) X(get_result) X(count_result) X(counter_result) X(elements_result) X(range_result)
#define FREQUENT_PARTS(X) X(session_stamp) X(key_value) X(hash_field) X(zset_member)
#define FREQUENT_MESSAGES(X) FREQUENT_COMMANDS(X) FREQUENT_RESULTS(X) FREQUENT_PARTS(X)

#define DECLARE(name)                                                                     \
    __attribute__((noinline)) static size_t size_##name(const ProtobufCMessage *message); \
    __attribute__((noinline)) static size_t pack_##name(const ProtobufCMessage *message,  \
                                                        uint8_t *to);
FREQUENT_MESSAGES(DECLARE)

/* Counts or writes a nested message of that type. Returns its size. */
INLINED size_t put_inner(const struct writer *writer,
                         const ProtobufCMessageDescriptor *type,
                         const ProtobufCMessage *message,
                         uint8_t *to)
{
#define PUT_IF(name)                                                                    \
    if (type == &kv__##name##__descriptor) {                                            \
        return writer->mode == WRITE ? pack_##name(message, to) : size_##name(message); \
    }
    if (writer->has_steps) {
        return writer->mode == WRITE ? kv_proto_pack_in_steps(message, to)
                                     : kv_proto_size_in_steps(message);
    }
    if (writer->is_at_oneof) {
        FREQUENT_COMMANDS(PUT_IF)
        FREQUENT_RESULTS(PUT_IF)
    } else {
        FREQUENT_PARTS(PUT_IF)
    }
    return writer->mode == WRITE ? kv_proto_pack(message, to) : kv_proto_size(message);
}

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
INLINED void put_message(struct writer *writer,
                         uint32_t id,
                         const ProtobufCMessageDescriptor *type,
                         const ProtobufCMessage *message,
                         bool is_last)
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

        size = put_inner(writer, type, message, at + 1);
        if (size >= 0x80) {
            memmove(at + kv_varint_size(size), at + 1, size);
            if (writer->has_steps) {
                kv_fiber_step_by(size / KV_FIBER_STEP_BYTES);
            }
        }
    } else if (writer->mode == MEASURE_AND_WRITE && is_last) {
        size = put_filling(writer, message);
    } else {
        size = put_inner(writer, type, message, NULL);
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
        put_message(writer, field->id, field->descriptor, *message, true);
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
            put_message(writer,
                        field->id,
                        field->descriptor,
                        ((const ProtobufCMessage *const *)array)[i],
                        i + 1 == n);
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

INLINED bool put_field(struct writer *writer,
                       const ProtobufCFieldDescriptor *field,
                       const ProtobufCMessage *message)
{
    const void *value = (const char *)message + field->offset;
    const void *quantifier = (const char *)message + field->quantifier_offset;

    if (field->quantifier_offset == 0) {
        if (is_zero(field->type, value)) {
            return true;
        }
    } else if (field->label == PROTOBUF_C_LABEL_REPEATED) {
        return put_repeated(writer, field, *(void *const *)value, *(const size_t *)quantifier);
    } else if (*(const uint32_t *)quantifier != field->id) {
        return true;
    }
    return put_single(writer, field, value);
}

/* The oneof of a request or a reply follows so many fields. Its members are messages at one place,
 * and no field follows them. */
enum { REQUEST_FIELDS = 8, REPLY_FIELDS = 5 };

/* Returns false for a message that is left to protobuf-c. */
INLINED bool put_fields(struct writer *writer,
                        const ProtobufCMessageDescriptor *type,
                        const ProtobufCMessage *message)
{
    const ProtobufCFieldDescriptor *fields = type->fields;
    const size_t n = type == &kv__request__descriptor ? REQUEST_FIELDS
                     : type == &kv__reply__descriptor ? REPLY_FIELDS
                                                      : type->n_fields;

#pragma GCC unroll 32
    for (size_t i = 0; i < n; i++) {
        if (!put_field(writer, &fields[i], message)) {
            return false;
        }
    }
    if (n < type->n_fields) {
        const char *bytes = (const char *)message;
        const uint32_t id = *(const uint32_t *)(bytes + fields[n].quantifier_offset);
        const ProtobufCMessage *member = *(void *const *)(bytes + fields[n].offset);

        KV_ASSERT(fields[n].flags & PROTOBUF_C_FIELD_FLAG_ONEOF);
        if (id != 0 && member) {
            writer->is_at_oneof = true;
            put_message(writer, id, member->descriptor, member, true);
        }
    }
    return message->n_unknown_fields == 0;
}

/* Counts or writes a whole message. Returns its size. */
INLINED size_t put_all(struct writer writer,
                       const ProtobufCMessageDescriptor *type,
                       const ProtobufCMessage *message)
{
    if (put_fields(&writer, type, message)) {
        return writer.size;
    }
    return writer.mode == COUNT ? protobuf_c_message_get_packed_size(message)
                                : protobuf_c_message_pack(message, writer.to);
}

#define DEFINE_FOR(name, type)                                                           \
    __attribute__((noinline)) static size_t size_##name(const ProtobufCMessage *message) \
    {                                                                                    \
        return put_all((struct writer){.mode = COUNT}, type, message);                   \
    }                                                                                    \
    __attribute__((noinline)) static size_t pack_##name(const ProtobufCMessage *message, \
                                                        uint8_t *to)                     \
    {                                                                                    \
        return put_all((struct writer){.mode = WRITE, .to = to}, type, message);         \
    }
#define DEFINE(name) DEFINE_FOR(name, &kv__##name##__descriptor)
FREQUENT_MESSAGES(DEFINE)
DEFINE(request)
DEFINE(reply)
DEFINE_FOR(any, message->descriptor)

size_t kv_proto_size(const ProtobufCMessage *message)
{
    return message->descriptor == &kv__request__descriptor ? size_request(message)
           : message->descriptor == &kv__reply__descriptor ? size_reply(message)
           : message->descriptor == &kv__put__descriptor   ? size_put(message)
                                                           : size_any(message);
}

size_t kv_proto_pack(const ProtobufCMessage *message, uint8_t *to)
{
    return message->descriptor == &kv__request__descriptor ? pack_request(message, to)
           : message->descriptor == &kv__reply__descriptor ? pack_reply(message, to)
           : message->descriptor == &kv__put__descriptor   ? pack_put(message, to)
                                                           : pack_any(message, to);
}

size_t kv_proto_pack_large(const ProtobufCMessage *message, size_t room, uint8_t *to)
{
    struct writer writer = {.mode = MEASURE_AND_WRITE, .to = to, .room = room};

    return put_all(writer, message->descriptor, message);
}

size_t kv_proto_size_in_steps(const ProtobufCMessage *message)
{
    struct writer writer = {.mode = COUNT, .has_steps = true};

    /* A put has no list, and so no steps. */
    return message->descriptor == &kv__put__descriptor
               ? size_put(message)
               : put_all(writer, message->descriptor, message);
}

size_t kv_proto_pack_in_steps(const ProtobufCMessage *message, uint8_t *to)
{
    struct writer writer = {.mode = WRITE, .has_steps = true, .to = to};

    return put_all(writer, message->descriptor, message);
}

KV_INLINE struct kv_slice kv_proto_pack_in(struct kv_arena *arena, const ProtobufCMessage *message)
{
    uint8_t *bytes = kv_arena_alloc(arena, kv_proto_size(message));

    return kv_slice_of(bytes, bytes ? kv_proto_pack(message, bytes) : 0);
}
