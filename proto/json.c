#include "proto/json.h"

#include "common/assert.h"
#include "common/fiber.h"
#include "common/text/number.h"

#include <inttypes.h>
#include <math.h>

enum { BYTES_PER_STEP = 512, NAME_BYTES_MAX = 128 };

/* ---------------------------------------------------------------- scalars */

static void put_bytes(struct kv_json_writer *writer,
                      const char *name,
                      const ProtobufCBinaryData *bytes,
                      size_t bytes_max,
                      enum kv_base64_form form)
{
    if (bytes->len <= bytes_max) {
        kv_json_put_base64(writer, name, "", kv_slice_of(bytes->data, bytes->len), form);
        return;
    }
    kv_json_begin_object(writer, name);
    kv_json_put_base64(writer, "start", "", kv_slice_of(bytes->data, bytes_max), form);
    kv_json_put_uint(writer, "size", bytes->len);
    kv_json_end_object(writer);
}

static void put_int64(struct kv_json_writer *writer, const char *name, int64_t value)
{
    char text[KV_INT64_DIGITS_MAX + 2] = "\"";
    const size_t size = kv_int64_format(value, text + 1);

    text[size + 1] = '"';
    kv_json_put_raw(writer, name, kv_slice_of(text, size + 2));
}

static void put_double(struct kv_json_writer *writer, const char *name, double value)
{
    if (isfinite(value)) {
        kv_json_put_format(writer, name, "%.17g", value);
    } else if (isnan(value)) {
        kv_json_put_string(writer, name, "NaN");
    } else {
        kv_json_put_string(writer, name, value > 0 ? "Infinity" : "-Infinity");
    }
}

static void put_enum(struct kv_json_writer *writer,
                     const char *name,
                     const ProtobufCEnumDescriptor *descriptor,
                     int number)
{
    const ProtobufCEnumValue *value = protobuf_c_enum_descriptor_get_value(descriptor, number);

    if (value) {
        kv_json_put_string(writer, name, value->name);
    } else {
        kv_json_put_int(writer, name, number);
    }
}

/* ---------------------------------------------------------------- messages */

/* A message that is being written. */
struct source {
    const ProtobufCMessage *message;
    const struct kv_json_style *style;
};

/* Writes values[i]. */
/* NOLINTNEXTLINE(misc-no-recursion) */
static void put_value(struct kv_json_writer *writer,
                      const struct source *source,
                      const ProtobufCFieldDescriptor *field,
                      const void *values,
                      size_t i)
{
    const struct kv_json_style *style = source->style;
    const char *name = field->label == PROTOBUF_C_LABEL_REPEATED ? NULL : field->name;

    switch (field->type) {
    case PROTOBUF_C_TYPE_MESSAGE:
        kv_json_put_message(writer, name, ((const ProtobufCMessage *const *)values)[i], style);
        break;
    case PROTOBUF_C_TYPE_BYTES:
        put_bytes(writer,
                  name,
                  (const ProtobufCBinaryData *)values + i,
                  style->bytes_max ? style->bytes_max(source->message,
                                                      field,
                                                      ((const ProtobufCBinaryData *)values)[i].len)
                                   : SIZE_MAX,
                  style->base64);
        break;
    case PROTOBUF_C_TYPE_STRING:
        kv_json_put_string(writer, name, ((const char *const *)values)[i]);
        break;
    case PROTOBUF_C_TYPE_ENUM:
        put_enum(writer, name, field->descriptor, ((const int *)values)[i]);
        break;
    case PROTOBUF_C_TYPE_BOOL:
        kv_json_put_bool(writer, name, ((const protobuf_c_boolean *)values)[i]);
        break;
    case PROTOBUF_C_TYPE_DOUBLE:
        put_double(writer, name, ((const double *)values)[i]);
        break;
    case PROTOBUF_C_TYPE_INT32:
        kv_json_put_int(writer, name, ((const int32_t *)values)[i]);
        break;
    case PROTOBUF_C_TYPE_UINT32:
        kv_json_put_uint(writer, name, ((const uint32_t *)values)[i]);
        break;
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_SINT64:
        put_int64(writer, name, ((const int64_t *)values)[i]);
        break;
    default:
        KV_ASSERT(field->type == PROTOBUF_C_TYPE_UINT64);
        kv_json_put_format(writer, name, "\"%" PRIu64 "\"", ((const uint64_t *)values)[i]);
    }
}

static const void *member_at(const ProtobufCMessage *message, unsigned offset)
{
    return (const char *)message + offset;
}

/* NOLINTNEXTLINE(misc-no-recursion) */
static void put_list(struct kv_json_writer *writer,
                     const struct source *source,
                     const ProtobufCFieldDescriptor *field)
{
    const ProtobufCMessage *message = source->message;
    const size_t n = *(const size_t *)member_at(message, field->quantifier_offset);
    const void *values = *(const void *const *)member_at(message, field->offset);
    const size_t most = source->style->list_max ? source->style->list_max(message) : SIZE_MAX;

    kv_json_begin_array(writer, field->name);
    for (size_t i = 0; i < n && i < most && writer->status == 0; i++) {
        const size_t before = writer->to->size;

        put_value(writer, source, field, values, i);
        kv_fiber_step_by((writer->to->size - before) / BYTES_PER_STEP);
    }
    kv_json_end_array(writer);
    if (n > most) {
        char name[NAME_BYTES_MAX];

        snprintf(name, sizeof name, "%s_omitted", field->name);
        kv_json_put_uint(writer, name, n - most);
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
void kv_json_put_message(struct kv_json_writer *writer,
                         const char *name,
                         const ProtobufCMessage *message,
                         const struct kv_json_style *style)
{
    const struct source source = {message, style};

    kv_json_begin_object(writer, name);
    for (unsigned i = 0; i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];

        if (!is_shown(style, message, field)) {
            continue;
        }
        if (field->label == PROTOBUF_C_LABEL_REPEATED) {
            put_list(writer, &source, field);
        } else {
            put_value(writer, &source, field, member_at(message, field->offset), 0);
        }
    }
    kv_json_end_object(writer);
}
