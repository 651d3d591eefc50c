/* JSON (RFC 8259) becomes protobuf's wire format in one pass, guided by the descriptors. The open
 * objects and arrays are on a stack of KV_JSON_DEPTH_MAX levels. */
#include "common/limits.h"
#include "common/text/base64.h"
#include "common/text/number.h"
#include "common/text/text.h"
#include "server/api/etcd/services/json.h"

#include <string.h>

enum {
    NAME_BYTES_MAX = 256, /* of a field or an enum value, also if each character is escaped */
    /* A length is written after its content, so it has a fixed size. Parsers accept such a varint.
     */
    LENGTH_BYTES = 4,
    VARINT_BYTES_MAX = 10,
};

/* An open object or array. */
struct level {
    bool is_array;
    bool has_members;
    const ProtobufCMessageDescriptor *message; /* of an object; NULL: it is skipped */
    const ProtobufCFieldDescriptor *field;     /* whose value this is; NULL: none, or unknown */
    size_t start;                              /* of a message in the output */
};

struct reader {
    struct kv_slice text;
    size_t at;
    size_t n_values;
    struct kv_buf *to;
    struct kv_error *error;
    const ProtobufCFieldDescriptor *field; /* whose value is read; NULL: the value is skipped */
    struct level levels[KV_JSON_DEPTH_MAX];
    size_t depth;
};

static int expect(const struct reader *reader, const char *what)
{
    return kv_error_set(reader->error,
                        KV_INVALID,
                        "invalid JSON at byte %zu%s%s: expected %s%s",
                        reader->at,
                        reader->field ? ", in the field " : "",
                        reader->field ? reader->field->name : "",
                        what,
                        reader->at < reader->text.size ? "" : ", but the text ends");
}

/* ---------------------------------------------------------------- output */

static int lack_room(const struct reader *reader)
{
    return kv_error_set(reader->error, KV_TOO_LARGE, "the request is too large");
}

static int put_varint(struct reader *reader, uint64_t value)
{
    uint8_t bytes[VARINT_BYTES_MAX];
    size_t size = 0;

    for (; value >= 0x80; value >>= 7) {
        bytes[size++] = (uint8_t)(value | 0x80);
    }
    bytes[size++] = (uint8_t)value;
    return kv_buf_append(reader->to, bytes, size) == 0 ? 0 : lack_room(reader);
}

static int put_number(struct reader *reader, uint64_t value)
{
    const int status = put_varint(reader, (uint64_t)reader->field->id << 3);

    return status == 0 ? put_varint(reader, value) : status;
}

/* Begins a field with a length, and makes room for `size` bytes of its content. */
static int begin_content(struct reader *reader, size_t size)
{
    const uint64_t tag = (uint64_t)reader->field->id << 3 | PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED;

    if (put_varint(reader, tag) != 0 || !kv_buf_reserve(reader->to, LENGTH_BYTES + size)) {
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

/* ---------------------------------------------------------------- tokens */

/* Returns the next byte; -1 at the end. */
static int peek(const struct reader *reader)
{
    return reader->at < reader->text.size ? reader->text.data[reader->at] : -1;
}

static bool take(struct reader *reader, int c)
{
    const bool is_there = peek(reader) == c;

    reader->at += is_there;
    return is_there;
}

static bool take_word(struct reader *reader, const char *word)
{
    const size_t size = strlen(word);
    const bool is_there = reader->text.size - reader->at >= size &&
                          memcmp(reader->text.data + reader->at, word, size) == 0;

    reader->at += is_there ? size : 0;
    return is_there;
}

static void skip_space(struct reader *reader)
{
    for (int c = peek(reader); c == ' ' || c == '\n' || c == '\t' || c == '\r'; c = peek(reader)) {
        reader->at++;
    }
}

static bool take_digits(struct reader *reader)
{
    const size_t start = reader->at;

    while (peek(reader) >= '0' && peek(reader) <= '9') {
        reader->at++;
    }
    return reader->at > start;
}

static bool take_number(struct reader *reader)
{
    (void)take(reader, '-');
    if ((!take(reader, '0') && !take_digits(reader)) ||
        (take(reader, '.') && !take_digits(reader))) {
        return false;
    }
    if (take(reader, 'e') || take(reader, 'E')) {
        (void)(take(reader, '+') || take(reader, '-'));
        return take_digits(reader);
    }
    return true;
}

/* Returns the value of \uXXXX at `at`; -1 if something else is there. */
static int32_t code_unit_at(struct kv_slice text, size_t at)
{
    int32_t unit = 0;

    if (text.size - at < 6 || text.data[at] != '\\' || text.data[at + 1] != 'u') {
        return -1;
    }
    for (size_t i = at + 2; i < at + 6; i++) {
        const int digit = kv_hex_digit(text.data[i]);

        if (digit < 0) {
            return -1;
        }
        unit = unit << 4 | digit;
    }
    return unit;
}

/* Reads the escape at `at`, and returns its size; 0 if it is invalid. Half of a surrogate pair
 * becomes U+FFFD. */
static size_t read_escape(struct kv_slice text, size_t at, uint32_t *ret_character)
{
    static const char letters[] = "\"\\/bfnrt";
    static const char meanings[] = "\"\\/\b\f\n\r\t";
    const char *letter =
        text.size - at > 1 ? memchr(letters, text.data[at + 1], sizeof letters - 1) : NULL;
    const int32_t unit = code_unit_at(text, at);
    const int32_t low = unit >= 0xd800 && unit < 0xdc00 ? code_unit_at(text, at + 6) : -1;

    if (letter) {
        *ret_character = (uint8_t)meanings[letter - letters];
        return 2;
    }
    if (low >= 0xdc00 && low < 0xe000) {
        *ret_character = 0x10000 + ((uint32_t)(unit - 0xd800) << 10) + (uint32_t)(low - 0xdc00);
        return 12;
    }
    *ret_character = unit >= 0xd800 && unit < 0xe000 ? 0xfffd : (uint32_t)unit;
    return unit < 0 ? 0 : 6;
}

/* Takes a valid string. *ret_raw is the text between its quotes. */
static int take_string(struct reader *reader, const char *what, struct kv_slice *ret_raw)
{
    const struct kv_slice text = reader->text;
    const size_t start = reader->at + 1;

    if (!take(reader, '"')) {
        return expect(reader, what);
    }
    for (int c = peek(reader); c != '"'; c = peek(reader)) {
        uint32_t character;
        size_t size = c >= 0x20;

        if (c == '\\') {
            size = read_escape(text, reader->at, &character);
        } else if (c >= 0x80) {
            size = kv_utf8_length(text.data + reader->at, text.size - reader->at);
        }
        if (size == 0) {
            return expect(reader, "a character of UTF-8, a valid escape or the closing quote");
        }
        reader->at += size;
    }
    *ret_raw = kv_slice_of(text.data + start, reader->at++ - start);
    return 0;
}

/* raw: of take_string(). Writes at most its size, and returns how much. */
static size_t unescape(struct kv_slice raw, uint8_t *to)
{
    size_t size = 0;

    for (size_t i = 0; i < raw.size;) {
        uint32_t character;

        if (raw.data[i] == '\\') {
            i += read_escape(raw, i, &character);
            size += kv_utf8_put(to + size, character);
        } else {
            to[size++] = raw.data[i++];
        }
    }
    return size;
}

/* Takes a string that names something. A name that is too long for that becomes empty. */
static int take_name(struct reader *reader, const char *what, char ret_name[NAME_BYTES_MAX])
{
    struct kv_slice raw = {0};
    const int status = take_string(reader, what, &raw);
    const size_t size = raw.size < NAME_BYTES_MAX ? unescape(raw, (uint8_t *)ret_name) : 0;

    ret_name[memchr(ret_name, '\0', size) ? 0 : size] = '\0';
    return status;
}

/* ---------------------------------------------------------------- scalars */

/* Reads an integer from min to max, with or without quotes. */
static int read_integer(struct reader *reader, int64_t min, uint64_t max, const char *what)
{
    const size_t start = reader->at;
    const bool is_quoted = take(reader, '"');
    const bool is_negative = take(reader, '-');
    const uint64_t limit = is_negative ? 0 - (uint64_t)min : max;
    const size_t first = reader->at;
    bool is_valid = take(reader, '0') || take_digits(reader);
    uint64_t value = 0;

    for (size_t i = first; i < reader->at && is_valid; i++) {
        is_valid = !__builtin_mul_overflow(value, 10, &value) &&
                   !__builtin_add_overflow(value, reader->text.data[i] - '0', &value);
    }
    if (!is_valid || value > limit || take(reader, '.') || take(reader, 'e') || take(reader, 'E') ||
        (is_quoted && !take(reader, '"'))) {
        reader->at = start;
        return expect(reader, what);
    }
    return put_number(reader, is_negative ? 0 - value : value);
}

static int read_enum(struct reader *reader)
{
    static const char what[] = "the name of one of its values, or a number";
    const size_t start = reader->at;
    const ProtobufCEnumValue *value;
    char name[NAME_BYTES_MAX];
    int status;

    if (peek(reader) != '"') {
        return read_integer(reader, INT32_MIN, INT32_MAX, what);
    }
    status = take_name(reader, what, name);
    if (status != 0) {
        return status;
    }
    value = protobuf_c_enum_descriptor_get_value_by_name(reader->field->descriptor, name);
    if (!value) {
        reader->at = start;
        return read_integer(reader, INT32_MIN, INT32_MAX, what);
    }
    return put_number(reader, (uint64_t)(int64_t)value->value);
}

static int read_bool(struct reader *reader)
{
    const bool value = take_word(reader, "true");

    return value || take_word(reader, "false") ? put_number(reader, value)
                                               : expect(reader, "true or false");
}

/* Reads a string or bytes. protobuf-c would cut a string at a zero byte. */
static int read_content(struct reader *reader, bool is_base64)
{
    const char *what = is_base64 ? "a string of base64" : "a string without a zero byte";
    const size_t at = reader->at;
    struct kv_slice raw = {0};
    uint8_t *content;
    size_t size;
    int status = take_string(reader, what, &raw);

    status = status == 0 ? begin_content(reader, raw.size) : status;
    if (status != 0) {
        return status;
    }
    content = reader->to->data + reader->to->size;
    size = unescape(raw, content);
    if (is_base64 ? !kv_base64_decode(kv_slice_of(content, size), KV_BASE64_ANY, content, &size)
                  : memchr(content, '\0', size) != NULL) {
        reader->at = at;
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

    if (reader->depth == KV_JSON_DEPTH_MAX) {
        return kv_error_set(reader->error,
                            KV_INVALID,
                            "invalid JSON at byte %zu: more than %u levels of objects and arrays",
                            reader->at,
                            KV_JSON_DEPTH_MAX);
    }
    if (!take(reader, is_array ? '[' : '{')) {
        return expect(reader, is_array ? "an array" : "an object");
    }
    if (message && reader->field) {
        status = begin_content(reader, 0);
    }
    reader->levels[reader->depth++] = (struct level){.is_array = is_array,
                                                     .message = message,
                                                     .field = reader->field,
                                                     .start = reader->to->size};
    return status;
}

static int skip_value(struct reader *reader)
{
    const int c = peek(reader);
    struct kv_slice raw;

    if (c == '{' || c == '[') {
        return open_level(reader, c == '[', NULL);
    }
    if (c == '"') {
        return take_string(reader, "a value", &raw);
    }
    if (take_word(reader, "true") || take_word(reader, "false") || take_word(reader, "null")) {
        return 0;
    }
    return take_number(reader) ? 0 : expect(reader, "a value");
}

/* Reads a scalar, or opens an object or array. */
static int read_value(struct reader *reader, bool is_in_array)
{
    const ProtobufCFieldDescriptor *field = reader->field;

    if (!field || (!is_in_array && peek(reader) == 'n')) {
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

static int read_field_name(struct reader *reader, const ProtobufCMessageDescriptor *message)
{
    char name[NAME_BYTES_MAX];
    const int status = take_name(reader, "the name of a field in quotes", name);

    if (status != 0) {
        return status;
    }
    skip_space(reader);
    if (!take(reader, ':')) {
        return expect(reader, "a colon");
    }
    skip_space(reader);
    reader->field = NULL;
    for (unsigned i = 0; message && i < message->n_fields && !reader->field; i++) {
        const ProtobufCFieldDescriptor *field = &message->fields[i];

        if (strcmp(name, field->name) == 0 || is_camel_case_of(name, field->name)) {
            reader->field = field;
        }
    }
    return 0;
}

/* Reads the next member of the innermost object or array, or its end. */
static int read_member(struct reader *reader)
{
    struct level *level = &reader->levels[reader->depth - 1];
    int status = 0;

    reader->field = level->field;
    skip_space(reader);
    if (take(reader, level->is_array ? ']' : '}')) {
        reader->depth--;
        return level->message && level->field ? end_content(reader, level->start) : 0;
    }
    if (level->has_members && !take(reader, ',')) {
        return expect(reader, level->is_array ? "a comma or ]" : "a comma or }");
    }
    if (++reader->n_values > KV_JSON_VALUES_MAX) {
        return kv_error_set(reader->error,
                            KV_INVALID,
                            "invalid JSON at byte %zu: more than %u values",
                            reader->at,
                            KV_JSON_VALUES_MAX);
    }
    level->has_members = true;
    skip_space(reader);
    if (!level->is_array) {
        status = read_field_name(reader, level->message);
    }
    return status == 0 ? read_value(reader, level->is_array) : status;
}

int kv_etcd_json_read(struct kv_etcd_json *json,
                      const ProtobufCMessageDescriptor *descriptor,
                      struct kv_buf *to,
                      struct kv_error *ret_error)
{
    struct reader reader = {.text = json->text,
                            .at = json->at,
                            .n_values = json->n_values,
                            .to = to,
                            .error = ret_error};
    const size_t size_before = to->size;
    int status = 0;

    skip_space(&reader);
    if (peek(&reader) >= 0 && !take_word(&reader, "null")) {
        status = open_level(&reader, false, descriptor);
    }
    while (status == 0 && reader.depth > 0) {
        status = read_member(&reader);
    }
    if (status != 0) {
        to->size = size_before;
        return status;
    }
    skip_space(&reader);
    json->at = reader.at;
    json->n_values = reader.n_values;
    return 0;
}
