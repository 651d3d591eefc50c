/* Writes the JSON Lines of `kvd export` and `kvctl export --lines`:
 *
 *     {"version":2,"revision":7}
 *     {"library":CODE}                     only in version 2
 *     {"key":NAME,"value":VALUE}           with "more":true if the next line continues the value
 *     {"keys":1}                           so a file that was cut is known
 *
 * client/kvctl/formats/document.h describes NAME and VALUE, which kvctl's documents have too. */
#ifndef KV_COMMON_JSON_RECORDS_H
#define KV_COMMON_JSON_RECORDS_H

#include "common/text/json_write.h"

enum {
    KV_RECORDS_VERSION = 1,
    KV_RECORDS_VERSION_WITH_LIBRARIES = 2,
    /* Of a value on one line. Base64 of so many has no padding. */
    KV_RECORDS_LINE_BYTES = 3 * 349525,
};

/* The name of a piece in "$pieces": its offset, with so many digits that names sort as numbers. */
enum { KV_RECORDS_OFFSET_DIGITS = 9 };
struct kv_slice kv_records_piece_name(uint64_t offset, char digits[KV_RECORDS_OFFSET_DIGITS]);

/* What a key has beside its content. Zero: none. */
struct kv_key_attributes {
    int64_t ttl_ms; /* that remains */
    int64_t lease_id;
    uint64_t flags;
};

/* --- lines --- */
void kv_records_put_first(struct kv_json_writer *writer, int64_t revision, bool has_libraries);
void kv_records_put_library(struct kv_json_writer *writer, struct kv_slice code);
void kv_records_put_last(struct kv_json_writer *writer, uint64_t n_keys);
/* The caller writes the VALUE between these two. */
void kv_records_begin_line(struct kv_json_writer *writer, struct kv_slice key);
void kv_records_end_line(struct kv_json_writer *writer, bool has_more);
/* Writes a string on as many lines as it needs. All pieces are text, or none is. */
void kv_records_put_string(struct kv_json_writer *writer,
                           struct kv_slice key,
                           struct kv_slice value,
                           const struct kv_key_attributes *attributes);
/* Writes the line of a rate limiter. Its bucket is full after `full_ms`, and then the key ends. */
void kv_records_put_limiter(struct kv_json_writer *writer, struct kv_slice key, int64_t full_ms);

/* --- parts of values; `name` is as in json_write.h --- */
/* Tells whether the bytes are UTF-8 without a zero byte. */
bool kv_records_is_text(struct kv_slice bytes);
/* Writes the name of a member: a key, a field, or a member of a sorted set. It is "$base64:..." if
 * it is empty, is no text, or begins with "$". */
void kv_records_put_name(struct kv_json_writer *writer, struct kv_slice bytes);
/* Writes a text, or {"$base64":"..."}. */
void kv_records_put_bytes(struct kv_json_writer *writer, const char *name, struct kv_slice bytes);
/* Writes the value of a hash's field. */
void kv_records_put_field(struct kv_json_writer *writer, struct kv_slice value, int64_t ttl_ms);
/* score: a number of JSON, "inf" or "-inf". */
void kv_records_put_score(struct kv_json_writer *writer, const char *score);
/* Writes the id of a stream's entry. */
void kv_records_put_id(struct kv_json_writer *writer,
                       const char *name,
                       uint64_t ms,
                       uint64_t sequence);
/* Writes the last members of a typed value. */
void kv_records_put_attributes(struct kv_json_writer *writer,
                               const struct kv_key_attributes *attributes);

#endif
