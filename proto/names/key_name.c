/* docs/internals/dynamodb.md has the layout of a table's keys. */
#include "proto/names/key_name.h"

#include "common/assert.h"
#include "common/text/text.h"
#include "proto/dynamodb/stream_keys.h"
#include "proto/keyspace.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#define DEFAULT_TABLES "dynamodb/"
#define CUT_MARK "..."

enum {
    TABLE_NAME_BYTES_MIN = 3,
    TABLE_END_MAX = KV_DYNAMO_STREAM_KEY_BYTES_MAX,
    HASH_BYTES = 8,
    LENGTH_BYTES = 2,
    PARTITION_ATTRIBUTES_MAX = 4,
    PARTITION_KEY_BYTES_MAX = 2048,
    SORT_KEY_BYTES_MAX = 1024,
    ENTRY_TAIL_BYTES = 2 + 16, /* 00 01, and the hash of the item's key */
};
/* The bytes of a number: server/api/dynamodb/documents/number.h. */
enum { NEGATIVE = 1, ZERO, POSITIVE, EXPONENT_MIN = -130, DIGITS_MAX = 38 };

/* A name while it is written. */
struct name {
    uint8_t *bytes;
    size_t size, max_size;
    bool is_cut;
};

static void put(struct name *name, struct kv_slice bytes)
{
    const size_t free_bytes = name->max_size - name->size;
    const size_t size = bytes.size < free_bytes ? bytes.size : free_bytes;

    if (size > 0) {
        memcpy(name->bytes + name->size, bytes.data, size);
    }
    name->size += size;
    name->is_cut |= size < bytes.size;
}

static void put_text(struct name *name, const char *text)
{
    put(name, kv_slice_str(text));
}

static void put_byte(struct name *name, uint8_t byte)
{
    put(name, kv_slice_of(&byte, 1));
}

static void put_decimal(struct name *name, uint8_t number)
{
    if (number >= 100) {
        put_byte(name, (uint8_t)('0' + number / 100));
    }
    if (number >= 10) {
        put_byte(name, (uint8_t)('0' + number / 10 % 10));
    }
    put_byte(name, (uint8_t)('0' + number % 10));
}

/* Returns the size of the UTF-8 that the bytes begin with. Of the characters below a space, it has
 * only tabs and line ends. */
static size_t text_size(struct kv_slice bytes)
{
    size_t size = 0;

    while (size < bytes.size) {
        const uint8_t first = bytes.data[size];
        const size_t length = kv_utf8_length(bytes.data + size, bytes.size - size);

        if (length == 0 || (first < ' ' && first != '\t' && first != '\n' && first != '\r')) {
            break;
        }
        size += length;
    }
    return size;
}

/* ---------------------------------------------------------------- attributes */

/* False: the bytes are no number, and nothing is written. */
static bool put_number(struct name *name, struct kv_slice bytes)
{
    const uint8_t sign = bytes.size > 0 ? bytes.data[0] : 0;
    const uint8_t mask = sign == NEGATIVE ? 0xff : 0;
    uint8_t digits[DIGITS_MAX];
    int n_digits = 0;

    if (sign == ZERO && bytes.size == 1) {
        put_text(name, "0");
        return true;
    }
    if ((sign != NEGATIVE && sign != POSITIVE) || bytes.size < 4 ||
        bytes.size > 3 + DIGITS_MAX / 2 || bytes.data[bytes.size - 1] != mask) {
        return false;
    }
    for (size_t i = 2; i < bytes.size - 1; i++) {
        const int pair = (bytes.data[i] ^ mask) - 1;

        if (pair < (i == 2 ? 10 : i == bytes.size - 2) || pair > 99) {
            return false;
        }
        digits[n_digits++] = (uint8_t)(pair / 10);
        digits[n_digits++] = (uint8_t)(pair % 10);
    }
    n_digits -= digits[n_digits - 1] == 0;

    /* A digit at place p is worth 10^p. */
    const int first = (bytes.data[1] ^ mask) + EXPONENT_MIN, last = first - n_digits + 1;

    put_text(name, sign == NEGATIVE ? "-" : "");
    for (int place = first > 0 ? first : 0; place >= 0 || place >= last; place--) {
        put_text(name, place == -1 ? "." : "");
        put_decimal(name, place <= first && place >= last ? digits[first - place] : 0);
    }
    return true;
}

static void put_attribute(struct name *name, struct kv_slice bytes, bool is_whole)
{
    const size_t size = text_size(bytes);
    const bool ends_in_character =
        !is_whole && size < bytes.size && bytes.size - size < 4 && bytes.data[size] >= 0xc2;

    if (is_whole && put_number(name, bytes)) {
        return;
    }
    if (size == bytes.size || ends_in_character) {
        put_text(name, "\"");
        put(name, kv_slice_of(bytes.data, size));
        put_text(name, is_whole ? "\"" : "");
        return;
    }
    put_text(name, "0x");
    for (size_t i = 0; i < bytes.size; i++) {
        put_byte(name, (uint8_t) "0123456789abcdef"[bytes.data[i] >> 4]);
        put_byte(name, (uint8_t) "0123456789abcdef"[bytes.data[i] & 15]);
    }
}

/* ---------------------------------------------------------------- items and entries */

enum match { NO_MATCH, CUT_OFF, HASH_MATCHES };

/* Writes the attributes of the partition that *rest begins with, and takes them from it. */
static enum match put_partition(struct name *name, struct kv_slice *rest, size_t attributes_max)
{
    const uint8_t *const stored_hash = rest->data;
    uint64_t hash = 0;

    if (rest->size < HASH_BYTES) {
        return CUT_OFF;
    }
    *rest = kv_slice_after(*rest, HASH_BYTES);
    for (size_t i = 0; i < attributes_max; i++) {
        if (rest->size <= LENGTH_BYTES) {
            return CUT_OFF;
        }
        const size_t size = kv_get_u16_be(rest->data);

        if (size == 0 || size > PARTITION_KEY_BYTES_MAX) {
            return NO_MATCH;
        }
        *rest = kv_slice_after(*rest, LENGTH_BYTES);
        put_text(name, i > 0 ? ", " : " ");
        if (size > rest->size) {
            put_attribute(name, *rest, false);
            return CUT_OFF;
        }
        put_attribute(name, kv_slice_of(rest->data, size), true);
        hash = XXH3_64bits_withSeed(rest->data, size, hash);
        *rest = kv_slice_after(*rest, size);
        if (hash == kv_get_u64_be(stored_hash)) {
            return HASH_MATCHES;
        }
    }
    return NO_MATCH;
}

/* Writes the sort key of an index entry. 00 01 follows each attribute, and 00 FF is a zero byte. */
static void put_entry_order(struct name *name, struct kv_slice rest)
{
    const bool is_whole = rest.size >= ENTRY_TAIL_BYTES &&
                          kv_get_u16_be(rest.data + rest.size - ENTRY_TAIL_BYTES) == 1;
    const size_t end = is_whole ? rest.size - ENTRY_TAIL_BYTES + 2 : rest.size;
    uint8_t attribute[SORT_KEY_BYTES_MAX];
    size_t size = 0;

    for (size_t i = 0; i + 1 < end; i += rest.data[i] == 0 ? 2 : 1) {
        if (kv_get_u16_be(rest.data + i) != 1) {
            if (size < sizeof attribute) {
                attribute[size++] = rest.data[i];
            }
        } else if (size > 0) {
            put_text(name, ", ");
            put_attribute(name, kv_slice_of(attribute, size), true);
            size = 0;
        }
    }
    put_text(name, is_whole || rest.size == 0 ? "" : CUT_MARK);
}

/* `part` follows the table's prefix, and begins with i or x. */
static enum match put_item_or_entry(struct name *name, struct kv_slice part)
{
    const bool is_entry = part.data[0] == 'x';
    struct kv_slice rest = kv_slice_after(part, 1);

    if (rest.size == 0) {
        put_text(name, is_entry ? " indexes" : " items");
        return CUT_OFF;
    }
    put_text(name, is_entry ? " index " : " item");
    if (is_entry) {
        put_decimal(name, rest.data[0]);
        rest = kv_slice_after(rest, 1);
    }
    if (rest.size == 0) {
        return CUT_OFF;
    }
    const enum match match = put_partition(name, &rest, is_entry ? PARTITION_ATTRIBUTES_MAX : 1);

    if (match != HASH_MATCHES) {
        put_text(name, CUT_MARK);
    } else if (is_entry) {
        put_entry_order(name, rest);
    } else if (rest.size > 0) {
        put_text(name, ", ");
        put_attribute(name, rest, true);
    }
    return match;
}

/* ---------------------------------------------------------------- tables */

static bool put_stream(struct name *name, struct kv_slice rest)
{
    const struct kv_slice label = kv_slice_of(rest.data, KV_DYNAMO_LABEL_BYTES);
    const uint8_t kind = rest.size == label.size + 1 ? rest.data[label.size] : 0;

    if (rest.size == 0) {
        put_text(name, " streams");
        return true;
    }
    if ((rest.size != label.size && kind != 'm' && kind != 'r') || !kv_dynamo_is_label(label)) {
        return false;
    }
    put_text(name, " stream ");
    put(name, label);
    put_text(name, kind == 'm' ? " head" : kind == 'r' ? " records" : "");
    return true;
}

/* Writes what follows the table's prefix. A user's own text below that prefix gives false. */
static bool put_part(struct name *name, struct kv_slice part, bool has_default_prefix)
{
    if (part.size == 0) {
        return has_default_prefix;
    }
    const struct kv_slice rest = kv_slice_after(part, 1);
    const bool is_encoded = rest.size == 0 || text_size(rest) < rest.size;
    const uint8_t kind = part.data[0];

    if (kind == 'i' || kind == 'x') {
        const enum match match = put_item_or_entry(name, part);

        return match == HASH_MATCHES || (match == CUT_OFF && has_default_prefix && is_encoded);
    }
    if (!has_default_prefix) {
        return false;
    }
    switch (kind) {
    case 'd':
    case 'j':
        put_text(name, kind == 'd' ? " definition" : " job");
        return rest.size == 0;
    case 'e':
        put_text(name, " expiry");
        return is_encoded;
    case 's':
        return put_stream(name, rest);
    case 't':
        /* The token of a transaction is text, and its key is readable as it is. */
        put_text(name, " claim");
        return rest.size > 0 && rest.data[0] == 0xff;
    default:
        return false;
    }
}

static bool is_of_table_name(uint8_t c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' ||
           c == '.' || c == '-';
}

/* Tries each slash as the end of a table's name. */
static bool put_table(struct name *name, struct kv_slice key)
{
    size_t start = 0;

    for (size_t i = 0; i < key.size && i < TABLE_END_MAX; i++) {
        if (key.data[i] == '/' && i - start >= TABLE_NAME_BYTES_MIN) {
            const bool has_default_prefix =
                kv_slice_equal(kv_slice_of(key.data, start), kv_slice_str(DEFAULT_TABLES));

            *name = (struct name){.bytes = name->bytes, .max_size = name->max_size};
            put_text(name, "[table ");
            put(name, kv_slice_of(key.data + start, i - start));
            put_text(name, "]");
            if (put_part(name, kv_slice_after(key, i + 1), has_default_prefix)) {
                return true;
            }
        }
        start = is_of_table_name(key.data[i]) ? start : i + 1;
    }
    return false;
}

/* ---------------------------------------------------------------- databases */

static bool put_database(struct name *name, struct kv_slice key)
{
    const struct kv_slice all = kv_slice_of(KV_DATABASE_PREFIX, KV_DATABASE_BYTES - 1);

    if (kv_keyspace_is_empty_key(key)) {
        put_text(name, "[empty key]");
        return true;
    }
    if (key.size >= KV_RESERVED_BYTES && kv_slice_has_prefix(all, key)) {
        put_text(name, "[db 1 to 15]");
        return true;
    }
    const uint8_t database = kv_keyspace_split(&key);

    if (database == 0 || database >= KV_REDIS_DATABASES) {
        return false;
    }
    put_text(name, "[db ");
    put_decimal(name, database);
    put_text(name, key.size > 0 ? "] " : "]");
    put(name, key);
    return true;
}

struct kv_slice kv_key_name(struct kv_slice key, uint8_t *buffer, size_t buffer_bytes)
{
    struct name name = {.bytes = buffer, .max_size = buffer_bytes};

    KV_ASSERT(buffer_bytes >= KV_KEY_NAME_BYTES_MIN);
    if (!put_database(&name, key) && !put_table(&name, key)) {
        return key;
    }
    if (name.is_cut) {
        name.size -= strlen(CUT_MARK);
        for (int i = 0; i < 3 && (buffer[name.size] & 0xc0) == 0x80; i++) {
            name.size--;
        }
        put_text(&name, CUT_MARK);
    }
    return kv_slice_of(buffer, name.size);
}
