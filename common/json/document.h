/* A JSON document as compact text. That is valid JSON without white space and without duplicate
 * names. Its strings have only the escapes that JSON requires, so equal strings have equal bytes.
 * Numbers are as they were written.
 *
 * A value is named by the offset of its first byte. An item is an element of an array, or a member
 * of an object with its name. Only kv_json_open() checks anything. */
#ifndef KV_COMMON_JSON_DOCUMENT_H
#define KV_COMMON_JSON_DOCUMENT_H

#include "common/json/work.h"

#define KV_JSON_TOO_DEEP_ERROR "recursion limit exceeded: a document has at most 128 levels"

struct kv_json {
    struct kv_json_work *work;
    struct kv_slice text; /* less than 4 GiB */
    size_t depth;         /* 0: a scalar */
};

/* --- compact.c --- */

/* Borrows a text that is compact, and makes a compact copy of any other valid JSON. Of duplicate
 * names the first keeps its place, and gets the last value. KV_INVALID, with line and column. */
bool kv_json_open(struct kv_json_work *work, struct kv_slice text, struct kv_json *ret_json);
/* Adds UTF-8 as the content of a compact string. */
void kv_json_add_escaped(struct kv_json_work *work, struct kv_json_list *to, struct kv_slice text);

/* --- check.c --- */

/* Tells whether json->text is compact but for duplicate names, and sets json->depth. Adds the
 * splices (splice.h) that remove those names. Without that list, a duplicate is KV_INVALID.
 * For any text with n names, the time is linear but for one sort of at most n names. */
bool kv_json_check(struct kv_json *json, struct kv_json_list *splices);

/* --- walk.c --- */

static inline bool kv_json_opens(uint8_t c)
{
    return (c | 0x20) == '{';
}

static inline bool kv_json_closes(uint8_t c)
{
    return (c | 0x20) == '}';
}

static inline struct kv_slice kv_json_span(const struct kv_json *json, size_t from, size_t to)
{
    return (struct kv_slice){json->text.data + from, to - from};
}

/* Items that follow one another. */
struct kv_json_run {
    size_t n;
    size_t end; /* the comma or bracket after the last one */
};

/* Passes n items from the one at `at` on, or all that are left. n is at least 1. */
struct kv_json_run kv_json_skip(const struct kv_json *json, size_t at, size_t n);
/* Passes all items of an array or object. */
struct kv_json_run kv_json_items(const struct kv_json *json, size_t value);
/* Returns the offset after a value or an item. */
size_t kv_json_end(const struct kv_json *json, size_t at);
/* The same for a string or a name. */
size_t kv_json_string_end(const struct kv_json *json, size_t at);
struct kv_slice kv_json_value(const struct kv_json *json, size_t value);

/* These return the offset of an item. 0: there is none, or the command has failed. */
size_t kv_json_first(const struct kv_json *json, size_t value);
size_t kv_json_after(const struct kv_json *json, size_t item, size_t n);
/* Takes a compact name with its quotes. */
size_t kv_json_member(const struct kv_json *json, size_t object, struct kv_slice name);

/* Converts an index, which counts from the end if it is negative, to one from 0 to `most`. */
size_t kv_json_clamp(int64_t index, size_t length, size_t most);

/* --- value.c --- */

struct kv_json_number {
    bool is_integer; /* it fits int64_t, and is written without point and exponent */
    int64_t integer;
    double real; /* also of an integer */
};

/* Returns the first byte of a value; but '0' of all numbers, and 't' of both booleans. */
uint8_t kv_json_kind(const struct kv_json *json, size_t value);
/* Returns the name that JSON.TYPE answers. */
const char *kv_json_type_name(const struct kv_json *json, size_t value);
/* Judges a number by its digits as they are written, because Valkey refuses even 0e999. */
bool kv_json_fits_double(struct kv_slice number);
struct kv_json_number kv_json_number(struct kv_json_work *work, struct kv_slice text);
/* Returns the bytes of a string's content. */
size_t kv_json_length(const struct kv_json *json, size_t value);

enum kv_json_order { KV_JSON_UNORDERED, KV_JSON_LESS = 1, KV_JSON_EQUAL = 2, KV_JSON_GREATER = 4 };
/* Compares two scalars of one kind. Other values are unordered. */
enum kv_json_order
kv_json_order(const struct kv_json *a, size_t in_a, const struct kv_json *b, size_t in_b);
/* Compares any values. The order of members does not count, and 1 differs from 1.0. */
bool kv_json_equal(const struct kv_json *a, size_t in_a, const struct kv_json *b, size_t in_b);

#endif
