/* Numbers and strings of the format, from a payload or from the blocks of a file. */
#include "common/fiber.h"
#include "proto/redis/rdb/internal.h"

#include <inttypes.h>
#include <isa-l/crc64.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* What follows a length whose two high bits are set. */
enum special { SPECIAL_INT8, SPECIAL_INT16, SPECIAL_INT32, SPECIAL_LZF };

/* Three bytes of LZF give at most 264. */
enum { LZF_RATIO_MAX = 88 };

uint64_t kv_rdb_crc(uint64_t crc, struct kv_slice bytes)
{
    /* ISA-L inverts the state before and after; redis does not. */
    return bytes.size > 0 ? ~crc64_jones_refl(~crc, bytes.data, bytes.size) : crc;
}

bool kv_rdb_is_known_version(unsigned version)
{
    return version <= KV_RDB_REDIS_8_8 || version == KV_RDB_VALKEY_9;
}

void kv_rdb_reader_init(struct kv_rdb_reader *reader, struct kv_slice block)
{
    *reader = (struct kv_rdb_reader){.block = block, .expansion_left_bytes = UINT64_MAX};
    kv_buf_init(&reader->string, KV_STRING_BYTES_MAX);
    kv_buf_init(&reader->compressed, KV_STRING_BYTES_MAX);
}

int kv_rdb_reader_end(struct kv_rdb_reader *reader, struct kv_error *ret_error)
{
    kv_buf_deinit(&reader->string);
    kv_buf_deinit(&reader->compressed);
    if (!kv_rdb_is_ok(reader) && ret_error) {
        *ret_error = reader->error;
    }
    return reader->error.status;
}

void kv_rdb_fail(struct kv_rdb_reader *reader, int status, const char *format, ...)
{
    char what[KV_ERROR_MESSAGE_SIZE];
    va_list arguments;

    if (kv_rdb_is_ok(reader)) {
        va_start(arguments, format);
        (void)vsnprintf(what, sizeof what, format, arguments);
        va_end(arguments);
        kv_error_set(&reader->error,
                     status,
                     "offset %" PRIu64 ": %s",
                     reader->block_offset + reader->at,
                     what);
    }
}

void kv_rdb_refuse(struct kv_rdb_reader *reader, int status, const char *format, ...)
{
    struct kv_error *error = reader->file ? &reader->refusal : &reader->error;
    va_list arguments;

    if (error->status == 0) {
        error->status = status;
        va_start(arguments, format);
        (void)vsnprintf(error->message, sizeof error->message, format, arguments);
        va_end(arguments);
    }
}

/* ---------------------------------------------------------------- numbers */

static void next_block(struct kv_rdb_reader *reader)
{
    const struct kv_rdb_visitor *file = reader->file;

    if (file) {
        reader->crc = kv_rdb_crc(reader->crc, reader->block);
        reader->block_offset += reader->block.size;
        reader->block = kv_slice_of(NULL, 0);
        reader->at = 0;
        reader->error.status = file->read(file->arg, &reader->block, &reader->error);
    }
    if (reader->at == reader->block.size) {
        kv_rdb_fail(reader, KV_CORRUPT, "the data is truncated");
    }
}

void kv_rdb_get_bytes(struct kv_rdb_reader *reader, uint8_t *ret_bytes, uint64_t size)
{
    while (size > 0 && kv_rdb_is_ok(reader)) {
        const size_t left = reader->block.size - reader->at;
        const size_t n = size < left ? (size_t)size : left;

        if (n == 0) {
            next_block(reader);
            continue;
        }
        if (ret_bytes) {
            memcpy(ret_bytes, reader->block.data + reader->at, n);
            ret_bytes += n;
        }
        reader->at += n;
        size -= n;
    }
}

uint64_t kv_rdb_get_fixed(struct kv_rdb_reader *reader, size_t size)
{
    uint8_t bytes[8] = {0};

    kv_rdb_get_bytes(reader, bytes, size);
    return kv_rdb_is_ok(reader) ? kv_get_u64(bytes) : 0;
}

int64_t kv_rdb_signed(const uint8_t *bytes, size_t size)
{
    uint8_t wide[8];

    memset(wide, bytes[size - 1] & 0x80 ? 0xff : 0, sizeof wide);
    memcpy(wide, bytes, size);
    return (int64_t)kv_get_u64(wide);
}

/* Reads the rest of a length that begins with this byte. */
static uint64_t get_length_after(struct kv_rdb_reader *reader, uint64_t first)
{
    if (first < 0x40) {
        return first;
    }
    if (first < 0x80) {
        return (first & 0x3f) << 8 | kv_rdb_get_fixed(reader, 1);
    }
    if (first == 0x80) {
        return __builtin_bswap32((uint32_t)kv_rdb_get_fixed(reader, 4));
    }
    if (first == 0x81) {
        return __builtin_bswap64(kv_rdb_get_fixed(reader, 8));
    }
    kv_rdb_fail(reader, KV_CORRUPT, "the byte 0x%02" PRIx64 " begins no length", first);
    return 0;
}

uint64_t kv_rdb_get_length(struct kv_rdb_reader *reader)
{
    return get_length_after(reader, kv_rdb_get_fixed(reader, 1));
}

void kv_rdb_skip_lengths(struct kv_rdb_reader *reader, int n)
{
    for (int i = 0; i < n; i++) {
        (void)kv_rdb_get_length(reader);
    }
}

/* ---------------------------------------------------------------- strings */

/* Expands LZF: runs of literal bytes, and references to bytes that were written before. */
static bool expand(struct kv_slice in, uint8_t *out, size_t size)
{
    size_t at = 0;
    size_t written = 0;

    while (at < in.size) {
        const size_t control = in.data[at++];
        size_t n = control >> 5;
        size_t distance;

        if (n == 0) {
            n = control + 1;
            if (n > in.size - at || n > size - written) {
                return false;
            }
            memcpy(out + written, in.data + at, n);
            at += n;
            written += n;
            continue;
        }
        if (in.size - at < (n == 7 ? 2u : 1u)) {
            return false;
        }
        n += 2 + (n == 7 ? (size_t)in.data[at++] : 0);
        distance = ((control & 0x1f) << 8 | in.data[at++]) + 1;
        if (distance > written || n > size - written) {
            return false;
        }
        /* Source and destination may overlap. */
        for (; n > 0; n--, written++) {
            out[written] = out[written - distance];
        }
    }
    return written == size;
}

static uint8_t *room_in(struct kv_rdb_reader *reader, struct kv_buf *buf, uint64_t size)
{
    uint8_t *room = kv_buf_reserve(buf, (size_t)size);

    if (!room) {
        const int status = size < buf->max_size - buf->size ? KV_NO_MEMORY : KV_TOO_LARGE;

        kv_rdb_fail(reader, status, "no memory for a string of %" PRIu64 " bytes", size);
    }
    return room;
}

/* Returns the next bytes in one piece: within the block, or copied to the buffer. */
static struct kv_slice get_joined(struct kv_rdb_reader *reader, struct kv_buf *buf, uint64_t size)
{
    uint8_t *room = NULL;

    if (size == 0 || !kv_rdb_is_ok(reader)) {
        return kv_slice_of(NULL, 0);
    }
    if (size <= reader->block.size - reader->at) {
        reader->at += size;
        return kv_slice_of(reader->block.data + reader->at - size, size);
    }
    if (reader->file) {
        room = room_in(reader, buf, size);
    }
    kv_rdb_get_bytes(reader, room, size);
    return kv_slice_of(room, kv_rdb_is_ok(reader) ? size : 0);
}

/* The sizes of a string. */
struct head {
    uint64_t stored, size;
    bool is_compressed, is_integer;
};

static struct head get_head(struct kv_rdb_reader *reader)
{
    const uint64_t first = kv_rdb_get_fixed(reader, 1);
    struct head head = {0};

    kv_fiber_step();
    reader->steps += KV_RDB_STRING_STEPS;
    if (first < 0xc0) {
        head.stored = head.size = get_length_after(reader, first);
    } else if (first <= (0xc0 | SPECIAL_INT32)) {
        head.stored = 1u << (first & 0x3f);
        head.is_integer = true;
    } else if (first == (0xc0 | SPECIAL_LZF)) {
        head.stored = kv_rdb_get_length(reader);
        head.size = kv_rdb_get_length(reader);
        head.is_compressed = true;
        if (head.size == 0 || head.size / LZF_RATIO_MAX > head.stored) {
            kv_rdb_fail(reader, KV_CORRUPT, "a compressed string has impossible sizes");
        }
    } else {
        kv_rdb_fail(reader, KV_CORRUPT, "the byte 0x%02" PRIx64 " begins no string", first);
    }
    return head;
}

static struct kv_slice get_digits(struct kv_rdb_reader *reader, size_t size)
{
    uint8_t *room = room_in(reader, &reader->string, KV_INT64_DIGITS_MAX);
    uint8_t bytes[4] = {0};

    kv_rdb_get_bytes(reader, bytes, size);
    return kv_slice_of(
        room, kv_rdb_is_ok(reader) ? kv_int64_format(kv_rdb_signed(bytes, size), (char *)room) : 0);
}

static struct kv_slice get_compressed(struct kv_rdb_reader *reader, const struct head *head)
{
    const struct kv_slice stored = get_joined(reader, &reader->compressed, head->stored);
    uint8_t *room = NULL;

    if (head->size > reader->expansion_left_bytes) {
        kv_rdb_fail(reader, KV_TOO_LARGE, "the expanded value is too large for one request");
    } else if (kv_rdb_is_ok(reader)) {
        reader->expansion_left_bytes -= head->size;
        reader->steps += head->size;
        room = room_in(reader, &reader->string, head->size);
    }
    if (room && !expand(stored, room, head->size)) {
        kv_rdb_fail(reader, KV_CORRUPT, "a compressed string is malformed");
    }
    return kv_slice_of(room, kv_rdb_is_ok(reader) ? head->size : 0);
}

struct kv_slice kv_rdb_get_string(struct kv_rdb_reader *reader, uint64_t size_max)
{
    const struct head head = get_head(reader);

    if (head.is_integer) {
        return get_digits(reader, head.stored);
    }
    if (head.size > size_max || (head.stored > size_max && head.stored > KV_RDB_PACK_BYTES_MAX)) {
        kv_rdb_get_bytes(reader, NULL, head.stored);
        kv_rdb_refuse(reader,
                      KV_TOO_LARGE,
                      "it has a string of %" PRIu64 " bytes, at most %" PRIu64 " are possible",
                      head.size,
                      size_max);
        return kv_slice_of(NULL, 0);
    }
    return head.is_compressed ? get_compressed(reader, &head)
                              : get_joined(reader, &reader->string, head.size);
}

void kv_rdb_skip_string(struct kv_rdb_reader *reader)
{
    kv_rdb_get_bytes(reader, NULL, get_head(reader).stored);
}

/* ---------------------------------------------------------------- modules */

/* Skips tagged items up to their end, and counts all but integers that are 0. -1: an unknown tag.
 */
static int64_t skip_tagged(struct kv_rdb_reader *reader)
{
    int64_t n = 0;

    for (uint64_t tag; (tag = kv_rdb_get_length(reader)) != KV_RDB_TAG_END; n++) {
        if (tag == KV_RDB_TAG_SIGNED || tag == KV_RDB_TAG_UNSIGNED) {
            n -= kv_rdb_get_length(reader) == 0;
        } else if (tag == KV_RDB_TAG_FLOAT || tag == KV_RDB_TAG_DOUBLE) {
            kv_rdb_get_bytes(reader, NULL, tag == KV_RDB_TAG_FLOAT ? 4 : 8);
        } else if (tag == KV_RDB_TAG_STRING) {
            kv_rdb_skip_string(reader);
        } else {
            return -1;
        }
    }
    return n;
}

int64_t kv_rdb_skip_module(struct kv_rdb_reader *reader,
                           uint64_t id,
                           char ret_name[KV_RDB_MODULE_NAME_BYTES])
{
    static const char letters[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    const int64_t n = skip_tagged(reader);

    for (int i = 0; i < KV_RDB_MODULE_NAME_BYTES - 1; i++) {
        ret_name[i] = letters[id >> (58 - 6 * i) & 0x3f];
    }
    ret_name[KV_RDB_MODULE_NAME_BYTES - 1] = '\0';
    if (n < 0) {
        kv_rdb_fail(reader, KV_CORRUPT, "the data of the module type %s is malformed", ret_name);
    }
    return n;
}

unsigned kv_rdb_get_type(struct kv_rdb_reader *reader)
{
    enum { CLASS_BYTES = 4 };
    const unsigned first = (unsigned)kv_rdb_get_fixed(reader, 1);

    if (first != KV_RDB_KEY_METADATA || reader->version < KV_RDB_REDIS_8_6 ||
        reader->version >= KV_RDB_VALKEY_9) {
        return first;
    }
    for (uint64_t n = kv_rdb_get_length(reader); n > 0 && kv_rdb_is_ok(reader); n--) {
        kv_rdb_get_bytes(reader, NULL, CLASS_BYTES);
        if (skip_tagged(reader) < 0) {
            kv_rdb_fail(reader, KV_CORRUPT, "the metadata of a key is malformed");
        }
    }
    return (unsigned)kv_rdb_get_fixed(reader, 1);
}
