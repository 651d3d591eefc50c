/* Protobuf's wire format, field by field, for bytes that are not worth unpacking into a message.
 * Writers assume that `to` has room, and return the end of what they wrote. */
#ifndef KV_PROTO_WIRE_H
#define KV_PROTO_WIRE_H

#include "common/bytes.h"

#include <string.h>

enum { KV_WIRE_VARINT = 0, KV_WIRE_FIXED64 = 1, KV_WIRE_BYTES = 2, KV_WIRE_FIXED32 = 5 };
enum { KV_VARINT_BYTES_MAX = 10 };

/* A tag is written as a varint. It takes one byte for the fields 1 to 15. */
#define KV_WIRE_TAG(field, type) ((field) << 3 | (type))

/* ---------------------------------------------------------------- writing */

static inline size_t kv_varint_size(uint64_t value)
{
    return value < 0x80 ? 1 : (70 - (unsigned)__builtin_clzll(value)) * 37 >> 8; /* divided by 7 */
}

static inline uint8_t *kv_varint_put(uint8_t *to, uint64_t value)
{
    for (; __builtin_expect(value >= 0x80, 0); value >>= 7) {
        *to++ = (uint8_t)(value | 0x80);
    }
    *to++ = (uint8_t)value;
    return to;
}

/* Writes a tag and a varint: the field's value, or the size of the bytes that follow. */
static inline uint8_t *kv_wire_put(uint8_t *to, uint32_t tag, uint64_t value)
{
    return kv_varint_put(kv_varint_put(to, tag), value);
}

/* Writes a field of the type KV_WIRE_BYTES, also an empty one. */
static inline uint8_t *kv_wire_put_bytes(uint8_t *to, uint32_t tag, struct kv_slice bytes)
{
    to = kv_wire_put(to, tag, bytes.size);
    if (bytes.size > 0) {
        memcpy(to, bytes.data, bytes.size);
    }
    return to + bytes.size;
}

/* Returns the size of a field of the type KV_WIRE_BYTES with `size` bytes of content. */
static inline size_t kv_wire_bytes_size(uint32_t tag, size_t size)
{
    return kv_varint_size(tag) + kv_varint_size(size) + size;
}

/* ---------------------------------------------------------------- reading */

/* Reads a varint at *at, and advances *at. Accepts padding with zeros and drops bits after the
 * 64th, as protobuf-c does. False: the varint is truncated or longer than KV_VARINT_BYTES_MAX. */
static inline bool kv_varint_get(const uint8_t **at, const uint8_t *end, uint64_t *ret_value)
{
    uint64_t value = 0;

    if (*at < end && **at < 0x80) {
        *ret_value = *(*at)++;
        return true;
    }
    for (unsigned shift = 0; shift < 64 && *at < end; shift += 7) {
        const uint8_t byte = *(*at)++;

        value |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80) {
            *ret_value = value;
            return true;
        }
    }
    return false;
}

/* As kv_varint_get(), but accepts only the bytes that kv_varint_put() writes. */
static inline bool
kv_varint_get_shortest(const uint8_t **at, const uint8_t *end, uint64_t *ret_value)
{
    uint64_t value = 0;

    for (unsigned shift = 0; shift < 64 && *at < end; shift += 7) {
        const uint8_t byte = *(*at)++;

        value |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80) {
            *ret_value = value;
            return shift == 0 || (byte != 0 && value >> shift == byte);
        }
    }
    return false;
}

/* As kv_varint_get(), from the front of a slice. The slice is unchanged on failure. */
static inline bool kv_varint_take(struct kv_slice *rest, uint64_t *ret_value)
{
    const uint8_t *at = rest->data;

    if (rest->size == 0 || !kv_varint_get(&at, at + rest->size, ret_value)) {
        return false;
    }
    *rest = kv_slice_after(*rest, (size_t)(at - rest->data));
    return true;
}

struct kv_wire_field {
    uint64_t number;
    uint64_t value;        /* of a varint, else 0 */
    struct kv_slice bytes; /* of the other types, else empty; borrowed */
};

/* Takes the first field of a message. False: there is none, or it is malformed. */
static inline bool kv_wire_next(struct kv_slice *rest, struct kv_wire_field *ret_field)
{
    uint64_t tag, size;

    if (!kv_varint_take(rest, &tag)) {
        return false;
    }
    *ret_field = (struct kv_wire_field){.number = tag >> 3};
    switch (tag & 7) {
    case KV_WIRE_VARINT:
        return kv_varint_take(rest, &ret_field->value);
    case KV_WIRE_BYTES:
        if (!kv_varint_take(rest, &size)) {
            return false;
        }
        break;
    case KV_WIRE_FIXED64:
        size = 8;
        break;
    case KV_WIRE_FIXED32:
        size = 4;
        break;
    default:
        return false;
    }
    if (size > rest->size) {
        return false;
    }
    ret_field->bytes = (struct kv_slice){rest->data, (size_t)size};
    *rest = kv_slice_after(*rest, (size_t)size);
    return true;
}

/* Finds the first field of a message with that number. */
static inline bool
kv_wire_find(struct kv_slice message, uint64_t number, struct kv_wire_field *ret_field)
{
    while (kv_wire_next(&message, ret_field)) {
        if (ret_field->number == number) {
            return true;
        }
    }
    return false;
}

#endif
