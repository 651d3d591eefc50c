#include "proto/json.h"

#include "common/assert.h"
#include "common/fiber.h"
#include "common/format.h"
#include "common/text/number.h"
#include "common/text/text.h"

#include <inttypes.h>
#include <math.h>
#include <stdarg.h>
#include <string.h>

enum { BYTES_PER_STEP = 512 };

/* ---------------------------------------------------------------- scalars */

static void add_raw(struct kv_json_writer *writer, const void *data, size_t size)
{
    writer->status = writer->status ? writer->status : kv_buf_append(writer->to, data, size);
}

void kv_json_add(struct kv_json_writer *writer, const char *text)
{
    add_raw(writer, text, strlen(text));
}

void kv_json_add_format(struct kv_json_writer *writer, const char *format, ...)
{
    char text[128];
    va_list arguments;

    va_start(arguments, format);
    kv_vformat(text, sizeof text, format, arguments);
    va_end(arguments);
    kv_json_add(writer, text);
}

void kv_json_add_string(struct kv_json_writer *writer, const char *text)
{
    const struct kv_slice all = kv_slice_str(text ? text : "");

    kv_json_add(writer, "\"");
    for (size_t i = 0; i < all.size;) {
        const uint8_t *p = all.data + i;
        const size_t length = kv_utf8_length(p, all.size - i);

        if (length == 0 || kv_utf8_control(p, length) || strchr("\"\\<>&", *p)) {
            kv_json_add_format(writer, "\\u%04x", length == 0 ? 0xfffdU : kv_utf8_get(p, length));
        } else {
            add_raw(writer, p, length);
        }
        i += length ? length : 1;
    }
    kv_json_add(writer, "\"");
}

static void add_base64(struct kv_json_writer *writer, struct kv_slice bytes)
{
    struct kv_buf *to = writer->to;
    const size_t size = kv_base64_size(bytes.size);
    uint8_t *text;

    kv_json_add(writer, "\"");
    if (writer->status == 0 && size > 0) {
        text = kv_buf_reserve(to, size);
        if (text) {
            to->size += kv_base64_encode(bytes, writer->style->base64, (char *)text);
        } else {
            writer->status = size > to->max_size - to->size ? KV_TOO_LARGE : KV_NO_MEMORY;
        }
    }
    kv_json_add(writer, "\"");
}

static void
add_bytes(struct kv_json_writer *writer, const ProtobufCBinaryData *bytes, size_t bytes_max)
{
    if (bytes->len <= bytes_max) {
        add_base64(writer, kv_slice_of(bytes->data, bytes->len));
        return;
    }
    kv_json_add(writer, "{\"start\":");
    add_base64(writer, kv_slice_of(bytes->data, bytes_max));
    kv_json_add_format(writer, ",\"size\":%zu}", bytes->len);
}

static void add_int64(struct kv_json_writer *writer, int64_t value)
{
    char text[KV_INT64_DIGITS_MAX + 2] = "\"";
    const size_t size = kv_int64_format(value, text + 1);

    text[size + 1] = '"';
    add_raw(writer, text, size + 2);
}

static void add_double(struct kv_json_writer *writer, double value)
{
    if (isfinite(value)) {
        kv_json_add_format(writer, "%.17g", value);
    } else if (isnan(value)) {
        kv_json_add_string(writer, "NaN");
    } else {
        kv_json_add_string(writer, value > 0 ? "Infinity" : "-Infinity");
    }
}

static void
add_enum(struct kv_json_writer *writer, const ProtobufCEnumDescriptor *descriptor, int number)
{
    const ProtobufCEnumValue *value = protobuf_c_enum_descriptor_get_value(descriptor, number);

    if (value) {
        kv_json_add_string(writer, value->name);
    } else {
        kv_json_add_format(writer, "%d", number);
    }
}

/* ---------------------------------------------------------------- messages */

/* Adds values[i]. */
/* NOLINTNEXTLINE(misc-no-recursion) */
static void add_value(struct kv_json_writer *writer,
                      const ProtobufCMessage *message,
                      const ProtobufCFieldDescriptor *field,
                      const void *values,
                      size_t i)
{
    switch (field->type) {
    case PROTOBUF_C_TYPE_MESSAGE:
        kv_json_add_message(writer, ((const ProtobufCMessage *const *)values)[i]);
        break;
    case PROTOBUF_C_TYPE_BYTES:
        add_bytes(writer,
                  (const ProtobufCBinaryData *)values + i,
                  writer->style->bytes_max ? writer->style->bytes_max(message, field) : SIZE_MAX);
        break;
    case PROTOBUF_C_TYPE_STRING:
        kv_json_add_string(writer, ((const char *const *)values)[i]);
        break;
    case PROTOBUF_C_TYPE_ENUM:
        add_enum(writer, field->descriptor, ((const int *)values)[i]);
        break;
    case PROTOBUF_C_TYPE_BOOL:
        kv_json_add(writer, ((const protobuf_c_boolean *)values)[i] ? "true" : "false");
        break;
    case PROTOBUF_C_TYPE_DOUBLE:
        add_double(writer, ((const double *)values)[i]);
        break;
    case PROTOBUF_C_TYPE_INT32:
        kv_json_add_format(writer, "%" PRId32, ((const int32_t *)values)[i]);
        break;
    case PROTOBUF_C_TYPE_UINT32:
        kv_json_add_format(writer, "%" PRIu32, ((const uint32_t *)values)[i]);
        break;
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_SINT64:
        add_int64(writer, ((const int64_t *)values)[i]);
        break;
    default:
        KV_ASSERT(field->type == PROTOBUF_C_TYPE_UINT64);
        kv_json_add_format(writer, "\"%" PRIu64 "\"", ((const uint64_t *)values)[i]);
    }
}

static const void *member_at(const ProtobufCMessage *message, unsigned offset)
{
    return (const char *)message + offset;
}

/* NOLINTNEXTLINE(misc-no-recursion) */
static void add_list(struct kv_json_writer *writer,
                     const ProtobufCMessage *message,
                     const ProtobufCFieldDescriptor *field)
{
    const size_t n = *(const size_t *)member_at(message, field->quantifier_offset);
    const void *values = *(const void *const *)member_at(message, field->offset);
    const size_t most = writer->style->list_max ? writer->style->list_max(message) : SIZE_MAX;

    kv_json_add(writer, "[");
    for (size_t i = 0; i < n && i < most && writer->status == 0; i++) {
        const size_t before = writer->to->size;

        kv_json_add(writer, i > 0 ? "," : "");
        add_value(writer, message, field, values, i);
        kv_fiber_step_by((writer->to->size - before) / BYTES_PER_STEP);
    }
    kv_json_add(writer, "]");
    if (n > most) {
        kv_json_add_format(writer, ",\"%s_omitted\":%zu", field->name, n - most);
    }
}

static bool is_default(ProtobufCType type, const void *value)
{
    switch (type) {
    case PROTOBUF_C_TYPE_BYTES:
        return ((const ProtobufCBinaryData *)value)->len == 0;
    case PROTOBUF_C_TYPE_STRING:
        return !*(const char *const *)value || **(const char *const *)value == '\0';
    case PROTOBUF_C_TYPE_DOUBLE:
        return fpclassify(*(const double *)value) == FP_ZERO;
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_SINT64:
    case PROTOBUF_C_TYPE_UINT64:
        return *(const uint64_t *)value == 0;
    default:
        return *(const uint32_t *)value == 0;
    }
}

static bool is_shown(const struct kv_json_style *style,
                     const ProtobufCMessage *message,
                     const ProtobufCFieldDescriptor *field)
{
    const void *quantifier = member_at(message, field->quantifier_offset);
    const void *value = member_at(message, field->offset);

    if (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) {
        return *(const uint32_t *)quantifier == field->id;
    }
    if (field->label == PROTOBUF_C_LABEL_REPEATED) {
        return !style->omits_defaults || *(const size_t *)quantifier > 0;
    }
    if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
        return *(const void *const *)value != NULL;
    }
    return !style->omits_defaults || !is_default(field->type, value);
}

/* NOLINTNEXTLINE(misc-no-recursion) */
void kv_json_add_message(struct kv_json_writer *writer, const ProtobufCMessage *message)
{
    const char *separator = "\"";

    kv_json_add(writer, "{");
    for (unsigned i = 0; i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];

        if (!is_shown(writer->style, message, field)) {
            continue;
        }
        kv_json_add(writer, separator);
        kv_json_add(writer, field->name);
        kv_json_add(writer, "\":");
        if (field->label == PROTOBUF_C_LABEL_REPEATED) {
            add_list(writer, message, field);
        } else {
            add_value(writer, message, field, member_at(message, field->offset), 0);
        }
        separator = ",\"";
    }
    kv_json_add(writer, "}");
}
