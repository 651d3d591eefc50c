/* What surrounds the values: the footer of a payload, and the records of a file. */
#include "proto/redis/rdb/internal.h"

#include "common/format.h"

#include <inttypes.h>
#include <string.h>

enum {
    MAGIC_BYTES = 9,
    ENDING_BYTES = 9, /* the opcode and the checksum */
    MARK_BYTES = 40,  /* that redis-cli leaves after them */
    FIRST_VERSION_WITH_CHECKSUM = 5,
    TYPE_MAX = 127,       /* new types count up from 0, and new opcodes down from 255 */
    NAMED_BYTES_MAX = 60, /* of a key in an error */
};

/* ---------------------------------------------------------------- payloads */

int kv_rdb_split_payload(struct kv_slice payload,
                         struct kv_slice *ret_body,
                         unsigned *ret_version,
                         struct kv_error *ret_error)
{
    const size_t size = payload.size;

    if (size < KV_RDB_FOOTER_BYTES ||
        kv_rdb_crc(0, kv_slice_of(payload.data, size - 8)) != kv_get_u64(payload.data + size - 8)) {
        return kv_error_set(ret_error, KV_CORRUPT, "the checksum of the payload is wrong");
    }
    *ret_body = kv_slice_of(payload.data, size - KV_RDB_FOOTER_BYTES);
    *ret_version = kv_get_u16(payload.data + size - KV_RDB_FOOTER_BYTES);
    return 0;
}

int kv_rdb_open_payload(struct kv_slice payload,
                        struct kv_slice *ret_body,
                        unsigned *ret_version,
                        struct kv_error *ret_error)
{
    struct kv_slice body = {0};
    unsigned version = 0;
    const int status = kv_rdb_split_payload(payload, &body, &version, ret_error);

    if (status != 0) {
        return status;
    }
    if (!kv_rdb_is_known_version(version)) {
        return kv_error_set(
            ret_error, KV_UNSUPPORTED, "the payload has the unknown version %u", version);
    }
    *ret_body = body;
    *ret_version = version;
    return 0;
}

int kv_rdb_read_value(struct kv_slice body,
                      unsigned version,
                      uint64_t expanded_bytes_max,
                      const struct kv_rdb_sink *sink,
                      uint64_t *ret_steps,
                      struct kv_error *ret_error)
{
    struct kv_rdb_reader reader;

    kv_rdb_reader_init(&reader, body);
    reader.version = version;
    reader.expansion_left_bytes = expanded_bytes_max;
    kv_rdb_get_value(&reader, kv_rdb_get_type(&reader), sink);
    if (ret_steps) {
        *ret_steps = reader.steps;
    }
    return kv_rdb_reader_end(&reader, ret_error);
}

int kv_rdb_read_library(struct kv_slice *body, struct kv_buf *ret_code, struct kv_error *ret_error)
{
    struct kv_rdb_reader reader;
    struct kv_slice code;
    int status;

    kv_rdb_reader_init(&reader, *body);
    if (kv_rdb_get_fixed(&reader, 1) != KV_RDB_LIBRARY) {
        kv_rdb_fail(&reader, KV_UNSUPPORTED, "the record is no library of functions");
    }
    code = kv_rdb_get_string(&reader, KV_VALUE_BYTES_MAX);
    status = code.size > 0 ? kv_buf_append(ret_code, code.data, code.size) : 0;
    if (status != 0) {
        kv_rdb_fail(&reader, status, "the libraries are too large");
    }
    if (kv_rdb_is_ok(&reader)) {
        *body = kv_slice_of(body->data + reader.at, body->size - reader.at);
    }
    return kv_rdb_reader_end(&reader, ret_error);
}

/* ---------------------------------------------------------------- files */

struct file {
    struct kv_rdb_reader reader;
    struct kv_rdb_key key; /* what the records so far say of the next key */
    struct kv_buf name;
    uint64_t n_keys_left; /* of this database, if the file states its size */
};

/* "REDIS0012" or "VALKEY080". */
static void get_magic(struct kv_rdb_reader *reader)
{
    uint8_t magic[MAGIC_BYTES] = {0};
    size_t at;

    kv_rdb_get_bytes(reader, magic, sizeof magic);
    at = memcmp(magic, "REDIS", 5) == 0 ? 5 : memcmp(magic, "VALKEY", 6) == 0 ? 6 : 0;
    for (; at > 0 && at < sizeof magic && magic[at] >= '0' && magic[at] <= '9'; at++) {
        reader->version = 10 * reader->version + (unsigned)(magic[at] - '0');
    }
    if (at < sizeof magic) {
        kv_rdb_fail(reader, KV_CORRUPT, "this is no RDB file: it does not begin with REDIS");
    } else if (reader->file->version) {
        reader->file->version(reader->file->arg, reader->version);
    }
}

static void get_checksum(struct kv_rdb_reader *reader)
{
    const uint64_t crc = kv_rdb_crc(reader->crc, kv_slice_of(reader->block.data, reader->at));
    const uint64_t stored =
        reader->version >= FIRST_VERSION_WITH_CHECKSUM ? kv_rdb_get_fixed(reader, 8) : 0;

    /* With `rdbchecksum no` it is 0. */
    if (stored != 0 && stored != crc) {
        kv_rdb_fail(reader, KV_CORRUPT, "the checksum of the bytes before is wrong");
    }
}

/* An append-only file may begin as an RDB file. Other bytes are harmless: in a pipe, redis-cli
 * leaves the hexadecimal mark that ends a transfer. */
static void check_rest(struct kv_rdb_reader *reader)
{
    struct kv_slice rest;

    if (!kv_rdb_is_ok(reader)) {
        return;
    }
    rest = kv_slice_of(reader->block.data + reader->at, reader->block.size - reader->at);
    if (rest.size == 0) {
        reader->error.status = reader->file->read(reader->file->arg, &rest, &reader->error);
    }
    if (rest.size > 0 && (rest.data[0] == '*' || rest.data[0] == '#')) {
        kv_rdb_fail(reader,
                    KV_INVALID,
                    "commands follow, so this is an append-only file: let redis load and SAVE it");
    }
}

/* Reads a name or a library, without which the file makes no sense. */
static struct kv_slice get_whole_string(struct kv_rdb_reader *reader)
{
    const struct kv_slice string = kv_rdb_get_string(reader, KV_RDB_PACK_BYTES_MAX);

    if (reader->refusal.status != 0) {
        kv_rdb_fail(reader, KV_TOO_LARGE, "%s", reader->refusal.message);
    }
    return string;
}

static void get_key(struct file *file, unsigned type)
{
    struct kv_rdb_reader *reader = &file->reader;
    const struct kv_rdb_visitor *visitor = reader->file;
    const struct kv_slice name = get_whole_string(reader);
    const struct kv_rdb_sink *sink = NULL;

    kv_buf_clear(&file->name);
    if (name.size > 0 && kv_buf_append(&file->name, name.data, name.size) != 0) {
        kv_rdb_fail(reader, KV_NO_MEMORY, "no memory for the name of a key");
    }
    file->key.name = kv_slice_of(file->name.data, file->name.size);
    if (kv_rdb_is_ok(reader)) {
        reader->error.status = visitor->key(visitor->arg, &file->key, &sink, &reader->error);
    }
    kv_rdb_get_value(reader, type, sink);
    if (kv_rdb_is_ok(reader) && sink && reader->refusal.status != 0) {
        reader->error.status =
            visitor->refused(visitor->arg, reader->refusal.message, &reader->error);
    }
    reader->refusal.status = 0;
    file->key.expires = false;
    file->n_keys_left -= file->n_keys_left > 0;
}

static void get_library(struct kv_rdb_reader *reader)
{
    const struct kv_slice code = get_whole_string(reader);

    if (kv_rdb_is_ok(reader)) {
        reader->error.status = reader->file->library(reader->file->arg, code, &reader->error);
    }
}

static void get_module_data(struct kv_rdb_reader *reader)
{
    char name[KV_RDB_MODULE_NAME_BYTES];

    /* The first item is the server's. The search module of Redis Stack adds counts of 0 to each
     * file. */
    if (kv_rdb_skip_module(reader, kv_rdb_get_length(reader), name) > 1 && kv_rdb_is_ok(reader)) {
        reader->error.status = reader->file->module(reader->file->arg, name, &reader->error);
    }
}

/* Tells whether the last bytes of a file are its ending and a mark. `crc` is that of the whole
 * file. A right checksum sets the CRC back to 0, so only that of the mark remains. */
static bool has_ending(struct kv_slice last, size_t mark_bytes, uint64_t crc)
{
    const uint8_t *mark = last.data + last.size - mark_bytes;
    const uint8_t *ending = mark - ENDING_BYTES;

    return ending[0] == KV_RDB_END &&
           (kv_get_u64(ending + 1) == 0 || crc == kv_rdb_crc(0, kv_slice_of(mark, mark_bytes)));
}

/* Reads the rest of the file without parsing it, and tells whether the checksum is right. The
 * reader keeps its offset, but its block is no longer valid. */
static bool skip_to_checksum(struct kv_rdb_reader *reader)
{
    uint8_t tail[ENDING_BYTES + MARK_BYTES] = {0};
    const struct kv_slice last = kv_slice_of(tail, sizeof tail);
    struct kv_slice block = reader->block;
    size_t at = reader->at;
    uint64_t crc = reader->crc;

    for (; kv_rdb_is_ok(reader) && block.size > 0; at = 0) {
        const size_t n = block.size - at < sizeof tail ? block.size - at : sizeof tail;

        memmove(tail, tail + n, sizeof tail - n);
        memcpy(tail + sizeof tail - n, block.data + block.size - n, n);
        crc = kv_rdb_crc(crc, block);
        reader->error.status = reader->file->read(reader->file->arg, &block, &reader->error);
    }
    return has_ending(last, 0, crc) || has_ending(last, MARK_BYTES, crc);
}

/* A record does not state its size, so nothing after an unknown one can be found. A search for the
 * next record is unsafe, because a value may hold bytes that look like records. */
static void fail_at_unknown(struct file *file, unsigned first)
{
    struct kv_rdb_reader *reader = &file->reader;
    char what[KV_ERROR_MESSAGE_SIZE];

    if (first > TYPE_MAX) {
        kv_format(what, sizeof what, "the type %u of a record is unknown", first);
    } else {
        const struct kv_slice name = get_whole_string(reader);

        kv_format(what,
                  sizeof what,
                  "the type %u of the key \"%.*s\" is unknown",
                  first,
                  name.size < NAMED_BYTES_MAX ? (int)name.size : NAMED_BYTES_MAX,
                  name.size > 0 ? (const char *)name.data : "");
    }
    if (!skip_to_checksum(reader)) {
        kv_rdb_fail(reader, KV_CORRUPT, "%s, and the file does not end with its checksum", what);
    } else if (kv_rdb_is_known_version(reader->version)) {
        kv_rdb_fail(reader,
                    KV_CORRUPT,
                    "%s in version %u: load the file into its server, and import from there",
                    what,
                    reader->version);
    } else if (file->n_keys_left > 0) {
        kv_rdb_fail(reader,
                    KV_UNSUPPORTED,
                    "%s, so %" PRIu64 " keys of database %" PRIu64
                    " and any later databases are missing",
                    what,
                    file->n_keys_left,
                    file->key.database);
    } else {
        kv_rdb_fail(reader, KV_UNSUPPORTED, "%s, so all keys from here on are missing", what);
    }
}

static void get_record(struct file *file, unsigned first)
{
    struct kv_rdb_reader *reader = &file->reader;

    switch (first) {
    case KV_RDB_SLOT_SIZES:
        kv_rdb_skip_lengths(reader, 3);
        break;
    case KV_RDB_DATABASE_SIZES:
        file->n_keys_left = kv_rdb_get_length(reader);
        kv_rdb_skip_lengths(reader, 1);
        break;
    case KV_RDB_IDLE_TIME:
        kv_rdb_skip_lengths(reader, 1);
        break;
    case KV_RDB_FREQUENCY:
        kv_rdb_get_bytes(reader, NULL, 1);
        break;
    case KV_RDB_AUXILIARY:
        kv_rdb_skip_string(reader);
        kv_rdb_skip_string(reader);
        break;
    case KV_RDB_EXPIRY_MS:
    case KV_RDB_EXPIRY_S:
        file->key.expires = true;
        file->key.until_ms = first == KV_RDB_EXPIRY_MS
                                 ? (int64_t)kv_rdb_get_fixed(reader, 8)
                                 : (int64_t)kv_rdb_get_fixed(reader, 4) * 1000;
        break;
    case KV_RDB_DATABASE:
        file->key.database = kv_rdb_get_length(reader);
        break;
    case KV_RDB_LIBRARY:
        get_library(reader);
        break;
    case KV_RDB_MODULE_DATA:
        get_module_data(reader);
        break;
    default:
        if (kv_rdb_is_known_type(reader->version, first)) {
            get_key(file, first);
        } else if (first == KV_RDB_SLOT_IMPORT && reader->version >= KV_RDB_VALKEY_9) {
            /* The file has unfinished copies of another node's keys. */
            kv_rdb_fail(reader, KV_INVALID, "a slot was migrating: SAVE again after the migration");
        } else {
            fail_at_unknown(file, first);
        }
    }
}

int kv_rdb_read_file(const struct kv_rdb_visitor *visitor, struct kv_error *ret_error)
{
    struct file file = {0};
    struct kv_rdb_reader *reader = &file.reader;
    unsigned first;

    kv_rdb_reader_init(reader, kv_slice_of(NULL, 0));
    reader->file = visitor;
    kv_buf_init(&file.name, KV_RDB_PACK_BYTES_MAX);
    get_magic(reader);
    while ((first = kv_rdb_get_type(reader)) != KV_RDB_END && kv_rdb_is_ok(reader)) {
        get_record(&file, first);
    }
    if (kv_rdb_is_ok(reader)) {
        get_checksum(reader);
    }
    check_rest(reader);
    kv_buf_deinit(&file.name);
    return kv_rdb_reader_end(reader, ret_error);
}
