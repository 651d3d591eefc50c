#include "tests/support/c/machine/request_text.h"

#include "common/assert.h"
#include "common/bytes.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { TEXT_BYTES = 32768, WIRE_NUMBER = 0, WIRE_FIXED = 1, WIRE_BYTES = 2 };

static void put(struct kv_buf *out, const void *data, size_t size)
{
    KV_ASSERT(kv_buf_append(out, data, size) == 0);
}

static void put_number(struct kv_buf *out, uint64_t number)
{
    do {
        const uint8_t byte = (uint8_t)((number & 0x7f) | (number > 0x7f ? 0x80 : 0));

        put(out, &byte, 1);
        number >>= 7;
    } while (number > 0);
}

static void put_bytes(struct kv_buf *out, unsigned field, const void *data, size_t size)
{
    put_number(out, field << 3 | WIRE_BYTES);
    put_number(out, size);
    put(out, data, size);
}

static const char *
put_fields(struct kv_buf *out, const ProtobufCMessageDescriptor *message, const char *p);

static const char *
put_value(struct kv_buf *out, const ProtobufCFieldDescriptor *field, const char *p)
{
    char *end;

    if (*p == '{') {
        struct kv_buf inner;

        kv_buf_init(&inner, TEXT_BYTES);
        p = put_fields(&inner, field->descriptor, p + 1);
        KV_ASSERT(*p == '}');
        put_bytes(out, field->id, inner.data, inner.size);
        kv_buf_deinit(&inner);
        return p + 1;
    }
    if (*p == '\'') {
        const size_t size = strcspn(p + 1, "'");

        put_bytes(out, field->id, p + 1, size);
        return p + size + 2;
    }
    if (field->type == PROTOBUF_C_TYPE_DOUBLE) {
        const double number = strtod(p, &end);

        put_number(out, field->id << 3 | WIRE_FIXED);
        put(out, &number, sizeof number);
    } else if (field->type == PROTOBUF_C_TYPE_FIXED64) {
        uint8_t number[8];

        kv_put_u64(number, strtoull(p, &end, 10));
        put_number(out, field->id << 3 | WIRE_FIXED);
        put(out, number, sizeof number);
    } else {
        const int64_t number = strtoll(p, &end, 10);
        const uint64_t zigzag = (uint64_t)number << 1 ^ (number < 0 ? UINT64_MAX : 0);

        put_number(out, field->id << 3 | WIRE_NUMBER);
        put_number(out, field->type == PROTOBUF_C_TYPE_SINT64 ? zigzag : (uint64_t)number);
    }
    KV_ASSERT(end > p);
    return end;
}

/* Returns the place of the closing brace, or of the end. */
static const char *
put_fields(struct kv_buf *out, const ProtobufCMessageDescriptor *message, const char *p)
{
    for (p += strspn(p, " "); *p && *p != '}'; p += strspn(p, " ")) {
        const size_t size = strcspn(p, ": {");
        const ProtobufCFieldDescriptor *field;
        char name[64];

        (void)snprintf(name, sizeof name, "%.*s", (int)size, p);
        field = protobuf_c_message_descriptor_get_field_by_name(message, name);
        if (!field) {
            (void)fprintf(stderr, "%s has no field at: %s\n", message->name, p);
            abort();
        }
        p = put_value(out, field, p + size + strspn(p + size, ": "));
    }
    return p;
}

void *message_of(const ProtobufCMessageDescriptor *type, const char *text)
{
    ProtobufCMessage *message;
    struct kv_buf packed;

    kv_buf_init(&packed, TEXT_BYTES);
    KV_ASSERT(*put_fields(&packed, type, text) == '\0');
    message = protobuf_c_message_unpack(type, NULL, packed.size, packed.data);
    KV_ASSERT(message);
    kv_buf_deinit(&packed);
    return message;
}

Kv__Request *request_of(const char *format, ...)
{
    static char text[TEXT_BYTES];
    va_list arguments;

    va_start(arguments, format);
    /* NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized): wrong for a file that is built twice */
    KV_ASSERT(vsnprintf(text, sizeof text, format, arguments) < (int)sizeof text);
    va_end(arguments);
    return message_of(&kv__request__descriptor, text);
}
