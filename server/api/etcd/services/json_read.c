/* JSON becomes protobuf's wire format in one pass, guided by the descriptors. The open objects and
 * arrays are on a stack of KV_JSON_DEPTH_MAX levels. */
#include "common/text/json_read.h"
#include "common/limits.h"
#include "common/text/base64.h"
#include "proto/wire.h"
#include "server/api/etcd/services/json.h"

#include <string.h>

enum {
    NAME_BYTES_MAX = 256, /* of a field or an enum value, also if each character is escaped */
    /* A length is written after its content, so it has a fixed size. Parsers accept such a varint.
     */
    LENGTH_BYTES = 4,
};
_Static_assert(KV_JSON_DEPTH_MAX <= KV_JSON_READER_DEPTH_MAX, "the tokenizer has the levels");

/* An open object or array. */
struct level {
    bool is_array;
    const ProtobufCMessageDescriptor *message; /* of an object; NULL: it is skipped */
    const ProtobufCFieldDescriptor *field;     /* whose value this is; NULL: none, or unknown */
    size_t start;                              /* of a message in the output */
};

struct reader {
    struct kv_json_reader json;
    struct kv_json_token token; /* the last one */
    struct kv_buf *to;
    struct kv_error *error;
    const ProtobufCFieldDescriptor *field; /* whose value is read; NULL: the value is skipped */
    struct level levels[KV_JSON_DEPTH_MAX];
};

/* ---------------------------------------------------------------- errors */

static int expect_at(const struct reader *reader, size_t at, const char *what)
{
    return kv_error_set(reader->error,
                        KV_INVALID,
                        "invalid JSON at byte %zu%s%s: expected %s%s",
                        at,
                        reader->field ? ", in the field " : "",
                        reader->field ? reader->field->name : "",
                        what,
                        at < reader->json.text.size ? "" : ", but the text ends");
}

/* Refuses the last token, whatever it is. */
static int expect(const struct reader *reader, const char *what)
{
    return expect_at(reader, reader->token.offset, what);
}

static int exceed(const struct reader *reader, size_t at, unsigned limit, const char *what)
{
    return kv_error_set(
        reader->error, KV_INVALID, "invalid JSON at byte %zu: more than %u %s", at, limit, what);
}

static int exceed_depth(const struct reader *reader)
{
    return exceed(reader, reader->token.offset, KV_JSON_DEPTH_MAX, "levels of objects and arrays");
}

/* Reports the fault that the tokenizer has found. */
static int report_fault(const struct reader *reader)
{
    const struct kv_json_reader *json = &reader->json;

    switch (json->fault) {
    case KV_JSON_NO_VALUE:
        return expect_at(reader, json->at, "a value");
    case KV_JSON_NO_COMMA:
        return expect(reader,
                      reader->levels[json->depth - 1].is_array ? "a comma or ]" : "a comma or }");
    case KV_JSON_NO_NAME:
        return expect(reader, "the name of a field in quotes");
    case KV_JSON_NO_COLON:
        return expect_at(reader, json->at, "a colon");
    case KV_JSON_TOO_DEEP:
        return exceed_depth(reader);
    case KV_JSON_TOO_MANY:
        return exceed(reader, json->at, KV_JSON_VALUES_MAX, "values");
    default:
        return expect_at(
            reader, json->at, "a character of UTF-8, a valid escape or the closing quote");
    }
}

/* Tells whether the last token, also one with a fault, begins with this byte. */
static bool begins_with(const struct reader *reader, char c)
{
    return reader->token.offset < reader->json.text.size &&
           reader->json.text.data[reader->token.offset] == (uint8_t)c;
}

/* ---------------------------------------------------------------- output */

static int lack_room(const struct reader *reader)
{
    return kv_error_set(reader->error, KV_TOO_LARGE, "the request is too large");
}

static int put(struct reader *reader, const uint8_t *bytes, const uint8_t *end)
{
    return kv_buf_append(reader->to, bytes, (size_t)(end - bytes)) == 0 ? 0 : lack_room(reader);
}

static int put_number(struct reader *reader, uint64_t value)
{
    uint8_t bytes[2 * KV_VARINT_BYTES_MAX];

    return put(
        reader, bytes, kv_wire_put(bytes, KV_WIRE_TAG(reader->field->id, KV_WIRE_VARINT), value));
}

/* Begins a field with a length, and makes room for `size` bytes of its content. */
static int begin_content(struct reader *reader, size_t size)
{
    uint8_t tag[KV_VARINT_BYTES_MAX];

    if (put(reader, tag, kv_varint_put(tag, KV_WIRE_TAG(reader->field->id, KV_WIRE_BYTES))) != 0 ||
        !kv_buf_reserve(reader->to, LENGTH_BYTES + size)) {
        return lack_room(reader);
    }
    reader->to->size += LENGTH_BYTES;
    return 0;
}

static int end_content(struct reader *reader, size_t start)
{
    uint8_t *length = reader->to->data + start - LENGTH_BYTES;
    size_t size = reader->to->size - start;

    for (size_t i = 0; i < LENGTH_BYTES; i++, size >>= 7) {
        length[i] = (uint8_t)((size & 0x7f) | (i + 1 < LENGTH_BYTES ? 0x80 : 0));
    }
    return size == 0 ? 0 : lack_room(reader);
}

/* ---------------------------------------------------------------- scalars */

/* Copies a string that names something. A name that is too long for that becomes empty. */
static void copy_name(const struct kv_json_token *token, char ret_name[NAME_BYTES_MAX])
{
    const size_t size =
        token->text.size < NAME_BYTES_MAX ? kv_json_unescape(token, (uint8_t *)ret_name) : 0;

    ret_name[token->has_escapes && memchr(ret_name, '\0', size) ? 0 : size] = '\0';
}

/* Reads an integer from min to max, with or without quotes. */
static int read_integer(struct reader *reader, int64_t min, uint64_t max, const char *what)
{
    const struct kv_slice text = reader->token.text;
    const bool is_negative = text.size > 0 && text.data[0] == '-';
    const size_t first = is_negative;
    bool is_valid = text.size > first && (text.data[first] != '0' || text.size == first + 1);
    uint64_t value = 0;

    for (size_t i = first; i < text.size && is_valid; i++) {
        const unsigned digit = (unsigned)text.data[i] - '0';

        is_valid = digit <= 9 && !__builtin_mul_overflow(value, 10, &value) &&
                   !__builtin_add_overflow(value, digit, &value);
    }
    if (!is_valid || value > (is_negative ? 0 - (uint64_t)min : max)) {
        return expect(reader, what);
    }
    return put_number(reader, is_negative ? 0 - value : value);
}

static int read_enum(struct reader *reader)
{
    const ProtobufCEnumValue *value = NULL;
    char name[NAME_BYTES_MAX];

    if (reader->token.kind == KV_JSON_STRING) {
        copy_name(&reader->token, name);
        value = protobuf_c_enum_descriptor_get_value_by_name(reader->field->descriptor, name);
    } else if (begins_with(reader, '"')) {
        return report_fault(reader);
    }
    return value ? put_number(reader, (uint64_t)(int64_t)value->value)
                 : read_integer(
                       reader, INT32_MIN, INT32_MAX, "the name of one of its values, or a number");
}

static int read_bool(struct reader *reader)
{
    const bool value = reader->token.kind == KV_JSON_TRUE;

    return value || reader->token.kind == KV_JSON_FALSE ? put_number(reader, value)
                                                        : expect(reader, "true or false");
}

/* Reads a string or bytes. protobuf-c would cut a string at a zero byte. */
static int read_content(struct reader *reader, bool is_base64)
{
    const char *what = is_base64 ? "a string of base64" : "a string without a zero byte";
    uint8_t *content;
    size_t size;
    int status;

    if (reader->token.kind != KV_JSON_STRING) {
        return begins_with(reader, '"') ? report_fault(reader) : expect(reader, what);
    }
    status = begin_content(reader, reader->token.text.size);
    if (status != 0) {
        return status;
    }
    content = reader->to->data + reader->to->size;
    size = kv_json_unescape(&reader->token, content);
    if (is_base64 ? !kv_base64_decode(kv_slice_of(content, size), KV_BASE64_ANY, content, &size)
                  : memchr(content, '\0', size) != NULL) {
        return expect(reader, what);
    }
    reader->to->size += size;
    return end_content(reader, reader->to->size - size);
}

static int read_scalar(struct reader *reader)
{
    switch (reader->field->type) {
    case PROTOBUF_C_TYPE_BYTES:
        return read_content(reader, true);
    case PROTOBUF_C_TYPE_STRING:
        return read_content(reader, false);
    case PROTOBUF_C_TYPE_BOOL:
        return read_bool(reader);
    case PROTOBUF_C_TYPE_ENUM:
        return read_enum(reader);
    case PROTOBUF_C_TYPE_INT32:
        return read_integer(reader, INT32_MIN, INT32_MAX, "an integer of 32 bits");
    case PROTOBUF_C_TYPE_UINT32:
        return read_integer(reader, 0, UINT32_MAX, "an unsigned integer of 32 bits");
    case PROTOBUF_C_TYPE_INT64:
        return read_integer(reader, INT64_MIN, INT64_MAX, "an integer of 64 bits");
    case PROTOBUF_C_TYPE_UINT64:
        return read_integer(reader, 0, UINT64_MAX, "an unsigned integer of 64 bits");
    default:
        /* etcd.proto has no other types. */
        return expect(reader, "null");
    }
}

/* ---------------------------------------------------------------- objects and arrays */

/* message: of an object; NULL for an array, and for an object that is skipped. */
static int
open_level(struct reader *reader, bool is_array, const ProtobufCMessageDescriptor *message)
{
    int status = 0;

    if (reader->token.kind != (is_array ? KV_JSON_ARRAY : KV_JSON_OBJECT)) {
        const bool is_open =
            reader->token.kind == KV_JSON_ARRAY || reader->token.kind == KV_JSON_OBJECT;

        return !is_open && reader->json.depth == KV_JSON_DEPTH_MAX
                   ? exceed_depth(reader)
                   : expect(reader, is_array ? "an array" : "an object");
    }
    if (message && reader->field) {
        status = begin_content(reader, 0);
    }
    reader->levels[reader->json.depth - 1] = (struct level){.is_array = is_array,
                                                            .message = message,
                                                            .field = reader->field,
                                                            .start = reader->to->size};
    return status;
}

static int skip_value(struct reader *reader)
{
    const enum kv_json_kind kind = reader->token.kind;

    if (kind == KV_JSON_OBJECT || kind == KV_JSON_ARRAY) {
        return open_level(reader, kind == KV_JSON_ARRAY, NULL);
    }
    return kind == KV_JSON_FAULT ? report_fault(reader) : 0;
}

/* Reads a scalar, or opens an object or array. */
static int read_value(struct reader *reader, bool is_in_array)
{
    const ProtobufCFieldDescriptor *field = reader->field;

    if (!field || (!is_in_array && begins_with(reader, 'n'))) {
        return skip_value(reader);
    }
    if (field->label == PROTOBUF_C_LABEL_REPEATED && !is_in_array) {
        return open_level(reader, true, NULL);
    }
    return field->type == PROTOBUF_C_TYPE_MESSAGE ? open_level(reader, false, field->descriptor)
                                                  : read_scalar(reader);
}

/* Tells whether `name` is the field's name in lowerCamelCase. */
static bool is_camel_case_of(const char *name, const char *field)
{
    for (; *field; name++, field++) {
        const bool is_capital = field[0] == '_' && field[1] >= 'a' && field[1] <= 'z';

        field += is_capital;
        if (*name != (is_capital ? *field - 'a' + 'A' : *field)) {
            return false;
        }
    }
    return *name == '\0';
}

/* NULL: the message has no such field. */
static const ProtobufCFieldDescriptor *find_field(const ProtobufCMessageDescriptor *message,
                                                  const struct kv_json_token *token)
{
    char name[NAME_BYTES_MAX];

    copy_name(token, name);
    for (unsigned i = 0; i < message->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->fields[i];

        if (strcmp(name, field->name) == 0 || is_camel_case_of(name, field->name)) {
            return field;
        }
    }
    return NULL;
}

/* Reads the next member of the innermost object or array, or its end. */
static int read_member(struct reader *reader)
{
    const struct level *level = &reader->levels[reader->json.depth - 1];
    const enum kv_json_fault *fault = &reader->json.fault;

    reader->field = level->field;
    reader->token = kv_json_next(&reader->json);
    if (reader->token.kind == KV_JSON_END) {
        return level->message && level->field ? end_content(reader, level->start) : 0;
    }
    if (reader->token.kind == KV_JSON_NAME) {
        reader->field = level->message ? find_field(level->message, &reader->token) : NULL;
        reader->token = kv_json_next(&reader->json);
    } else if (!level->is_array || *fault == KV_JSON_NO_COMMA || *fault == KV_JSON_TOO_MANY) {
        return report_fault(reader);
    }
    /* A value with a fault is reported by what the field expects. */
    return read_value(reader, level->is_array);
}

int kv_etcd_json_read(struct kv_etcd_json *json,
                      const ProtobufCMessageDescriptor *descriptor,
                      struct kv_buf *to,
                      struct kv_error *ret_error)
{
    struct reader reader = {.json = {.text = json->text,
                                     .depth_max = KV_JSON_DEPTH_MAX,
                                     .values_max = KV_JSON_VALUES_MAX,
                                     .mends_surrogates = true,
                                     .at = json->at,
                                     .n_values = json->n_values},
                            .to = to,
                            .error = ret_error};
    const size_t size_before = to->size;
    int status = 0;

    if (!kv_json_at_end(&reader.json)) {
        reader.token = kv_json_next(&reader.json);
        status = reader.token.kind == KV_JSON_NULL ? 0 : open_level(&reader, false, descriptor);
    }
    while (status == 0 && reader.json.depth > 0) {
        status = read_member(&reader);
    }
    if (status != 0) {
        to->size = size_before;
        return status;
    }
    (void)kv_json_at_end(&reader.json);
    json->at = reader.json.at;
    json->n_values = reader.json.n_values;
    return 0;
}
