#include "common/text/json_records.h"

#include "common/text/text.h"

#include <inttypes.h>
#include <string.h>

/* ---------------------------------------------------------------- parts of values */

bool kv_records_is_text(struct kv_slice bytes)
{
    for (size_t i = 0, length; i < bytes.size; i += length) {
        length = bytes.data[i] < 0x80 ? 1 : kv_utf8_length(bytes.data + i, bytes.size - i);
        if (length == 0 || bytes.data[i] == 0) {
            return false;
        }
    }
    return true;
}

static void put_as_name(struct kv_json_writer *writer, const char *name, struct kv_slice bytes)
{
    if (bytes.size > 0 && bytes.data[0] != '$' && kv_records_is_text(bytes)) {
        kv_json_put_text(writer, name, bytes);
    } else {
        kv_json_put_base64(writer, name, "$base64:", bytes, KV_BASE64_STANDARD);
    }
}

void kv_records_put_name(struct kv_json_writer *writer, struct kv_slice bytes)
{
    put_as_name(writer, NULL, bytes);
    kv_json_end_name(writer);
}

/* Writes {"$string":...} or {"$base64":...} with the attributes. */
static void put_typed_string(struct kv_json_writer *writer,
                             const char *name,
                             struct kv_slice bytes,
                             bool is_text,
                             const struct kv_key_attributes *attributes)
{
    kv_json_begin_object(writer, name);
    if (is_text) {
        kv_json_put_text(writer, "$string", bytes);
    } else {
        kv_json_put_base64(writer, "$base64", "", bytes, KV_BASE64_STANDARD);
    }
    kv_records_put_attributes(writer, attributes);
    kv_json_end_object(writer);
}

void kv_records_put_bytes(struct kv_json_writer *writer, const char *name, struct kv_slice bytes)
{
    if (kv_records_is_text(bytes)) {
        kv_json_put_text(writer, name, bytes);
    } else {
        put_typed_string(writer, name, bytes, false, &(struct kv_key_attributes){0});
    }
}

struct kv_slice kv_records_piece_name(uint64_t offset, char digits[KV_RECORDS_OFFSET_DIGITS])
{
    for (size_t i = KV_RECORDS_OFFSET_DIGITS; i-- > 0; offset /= 10) {
        digits[i] = (char)('0' + offset % 10);
    }
    return kv_slice_of(digits, KV_RECORDS_OFFSET_DIGITS);
}

void kv_records_put_field(struct kv_json_writer *writer, struct kv_slice value, int64_t ttl_ms)
{
    const struct kv_key_attributes attributes = {.ttl_ms = ttl_ms};

    if (ttl_ms == 0) {
        kv_records_put_bytes(writer, NULL, value);
    } else {
        put_typed_string(writer, NULL, value, kv_records_is_text(value), &attributes);
    }
}

void kv_records_put_score(struct kv_json_writer *writer, const char *score)
{
    if (strstr(score, "inf")) {
        kv_json_put_string(writer, NULL, score);
    } else {
        kv_json_put_raw(writer, NULL, kv_slice_str(score));
    }
}

void kv_records_put_id(struct kv_json_writer *writer,
                       const char *name,
                       uint64_t ms,
                       uint64_t sequence)
{
    kv_json_put_format(writer, name, "\"%" PRIu64 "-%" PRIu64 "\"", ms, sequence);
}

void kv_records_put_attributes(struct kv_json_writer *writer,
                               const struct kv_key_attributes *attributes)
{
    if (attributes->ttl_ms != 0) {
        kv_json_put_int(writer, "$ttl_ms", attributes->ttl_ms);
    }
    if (attributes->lease_id != 0) {
        kv_json_put_int(writer, "$lease", attributes->lease_id);
    }
    if (attributes->flags > INT64_MAX) {
        /* Readers of JSON refuse a number from 2^63 on. */
        kv_json_put_format(writer, "$flags", "\"%" PRIu64 "\"", attributes->flags);
    } else if (attributes->flags != 0) {
        kv_json_put_uint(writer, "$flags", attributes->flags);
    }
}

/* ---------------------------------------------------------------- lines */

void kv_records_begin_line(struct kv_json_writer *writer, struct kv_slice key)
{
    kv_json_begin_object(writer, NULL);
    put_as_name(writer, "key", key);
    kv_json_put_name(writer, kv_slice_str("value"));
}

void kv_records_end_line(struct kv_json_writer *writer, bool has_more)
{
    if (has_more) {
        kv_json_put_bool(writer, "more", true);
    }
    kv_json_end_object(writer);
    kv_json_end_line(writer);
}

void kv_records_put_first(struct kv_json_writer *writer, int64_t revision, bool has_libraries)
{
    kv_json_begin_object(writer, NULL);
    kv_json_put_int(
        writer, "version", has_libraries ? KV_RECORDS_VERSION_WITH_LIBRARIES : KV_RECORDS_VERSION);
    kv_json_put_int(writer, "revision", revision);
    kv_records_end_line(writer, false);
}

void kv_records_put_library(struct kv_json_writer *writer, struct kv_slice code)
{
    kv_json_begin_object(writer, NULL);
    kv_records_put_bytes(writer, "library", code);
    kv_records_end_line(writer, false);
}

void kv_records_put_last(struct kv_json_writer *writer, uint64_t n_keys)
{
    kv_json_begin_object(writer, NULL);
    kv_json_put_uint(writer, "keys", n_keys);
    kv_records_end_line(writer, false);
}

void kv_records_put_string(struct kv_json_writer *writer,
                           struct kv_slice key,
                           struct kv_slice value,
                           const struct kv_key_attributes *attributes)
{
    const bool is_text = kv_records_is_text(value);

    while (value.size > KV_RECORDS_LINE_BYTES) {
        size_t size = KV_RECORDS_LINE_BYTES;

        /* A piece of a text has whole characters. */
        while (is_text && (value.data[size] & 0xc0) == 0x80) {
            size--;
        }
        kv_records_begin_line(writer, key);
        put_typed_string(writer, NULL, kv_slice_of(value.data, size), is_text, attributes);
        kv_records_end_line(writer, true);
        value = kv_slice_after(value, size);
    }
    kv_records_begin_line(writer, key);
    put_typed_string(writer, NULL, value, is_text, attributes);
    kv_records_end_line(writer, false);
}

void kv_records_put_limiter(struct kv_json_writer *writer, struct kv_slice key, int64_t full_ms)
{
    kv_records_begin_line(writer, key);
    kv_json_begin_object(writer, NULL);
    kv_json_put_int(writer, "$limiter", full_ms);
    kv_json_end_object(writer);
    kv_records_end_line(writer, false);
}
