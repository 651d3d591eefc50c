/* What the files of the codec share. A reader keeps its first error. After it all reads give 0 or
 * an empty string, so a loop needs to look at the status only once a round. */
#ifndef KV_PROTO_RDB_INTERNAL_H
#define KV_PROTO_RDB_INTERNAL_H

#include "common/limits.h"
#include "common/text/number.h"
#include "proto/redis/rdb/rdb.h"

/* The byte before a value. */
enum kv_rdb_type {
    KV_RDB_STRING = 0,
    KV_RDB_LIST = 1,
    KV_RDB_SET = 2,
    KV_RDB_ZSET_TEXT = 3,
    KV_RDB_HASH = 4,
    KV_RDB_ZSET = 5,
    KV_RDB_MODULE = 7,
    KV_RDB_LIST_ZIPLIST = 10,
    KV_RDB_SET_INTSET = 11,
    KV_RDB_ZSET_ZIPLIST = 12,
    KV_RDB_HASH_ZIPLIST = 13,
    KV_RDB_LIST_OF_ZIPLISTS = 14,
    KV_RDB_STREAM_1 = 15,
    KV_RDB_HASH_LISTPACK = 16,
    KV_RDB_ZSET_LISTPACK = 17,
    KV_RDB_LIST_OF_LISTPACKS = 18,
    KV_RDB_STREAM_2 = 19,
    KV_RDB_SET_LISTPACK = 20,
    KV_RDB_STREAM_3 = 21,
    KV_RDB_HASH_EXPIRING_EARLY = 22, /* of the candidates of redis 7.4; valkey has another layout */
    KV_RDB_HASH_LISTPACK_EXPIRING_EARLY = 23,
    KV_RDB_HASH_EXPIRING = 24,
    KV_RDB_HASH_LISTPACK_EXPIRING = 25,
    KV_RDB_STREAM_4 = 26, /* with the ids of idempotent producers */
    KV_RDB_STREAM_5 = 27, /* with the pending entries that XNACK has released */
    KV_RDB_ARRAY = 28,
    KV_RDB_KEY_METADATA = 243, /* of modules; the type follows it */
    KV_RDB_LIBRARY = 245,
};

/* The first byte of the other records of a file. */
enum kv_rdb_opcode {
    KV_RDB_SLOT_IMPORT = 243, /* of valkey */
    KV_RDB_SLOT_SIZES = 244,
    KV_RDB_MODULE_DATA = 247,
    KV_RDB_IDLE_TIME = 248,
    KV_RDB_FREQUENCY = 249,
    KV_RDB_AUXILIARY = 250,
    KV_RDB_DATABASE_SIZES = 251,
    KV_RDB_EXPIRY_MS = 252,
    KV_RDB_EXPIRY_S = 253,
    KV_RDB_DATABASE = 254,
    KV_RDB_END = 255,
};

/* Precedes each item of a module's data. */
enum kv_rdb_tag {
    KV_RDB_TAG_END,
    KV_RDB_TAG_SIGNED,
    KV_RDB_TAG_UNSIGNED,
    KV_RDB_TAG_FLOAT,
    KV_RDB_TAG_DOUBLE,
    KV_RDB_TAG_STRING,
};

/* The id of a module's type has nine letters of six bits, and then the number of its encoding. */
enum { KV_RDB_ENCODINGS = 1024 };
#define KV_RDB_JSON_TEXT_ID UINT64_C(0x45e25238df912c03) /* ReJSON-RL, encoding 3 */

static inline bool kv_rdb_is_json_id(uint64_t id)
{
    return id / KV_RDB_ENCODINGS == KV_RDB_JSON_TEXT_ID / KV_RDB_ENCODINGS;
}

enum {
    KV_RDB_FOOTER_BYTES = 10, /* of a payload: version and checksum */
    KV_RDB_ID_BYTES = 16,     /* of a stream's entry: two numbers, big endian */
    KV_RDB_MODULE_NAME_BYTES = 10,
    KV_RDB_LISTPACK_HEAD_BYTES = 6,
    KV_RDB_STRING_STEPS = 16, /* for a string, or an entry of a pack */
    KV_RDB_COPIED_PER_STEP = 8,
    KV_RDB_PACK_END = 0xff,
    KV_RDB_PACK_UNCOUNTED = 0xffff,
    /* Flags of an entry in a stream's listpack. */
    KV_RDB_ENTRY_DELETED = 1,
    KV_RDB_ENTRY_SAME_FIELDS = 2,
};

/* --- reader.c --- */

struct kv_rdb_reader {
    const struct kv_rdb_visitor *file; /* NULL: the block is all of the input */
    struct kv_slice block;
    size_t at;             /* in the block */
    uint64_t block_offset; /* in the input */
    uint64_t crc;          /* of the bytes before the block */
    unsigned version;
    uint64_t expansion_left_bytes;
    uint64_t steps;           /* scripts pay for them, so they depend on the input alone */
    struct kv_buf string;     /* the last one, unless it lies in the block */
    struct kv_buf compressed; /* likewise */
    struct kv_error error;    /* status 0: none */
    struct kv_error refusal;  /* why no key can hold the current value; a file is read on */
};

/* CRC-64/Jones, as redis continues it. */
uint64_t kv_rdb_crc(uint64_t crc, struct kv_slice bytes);

void kv_rdb_reader_init(struct kv_rdb_reader *reader, struct kv_slice block);
/* Frees the buffers, and returns the first error. */
int kv_rdb_reader_end(struct kv_rdb_reader *reader, struct kv_error *ret_error) KV_MUST_CHECK;
static inline bool kv_rdb_is_ok(const struct kv_rdb_reader *reader)
{
    return reader->error.status == 0;
}
void kv_rdb_fail(struct kv_rdb_reader *reader, int status, const char *format, ...) KV_PRINTF(3, 4);
/* Notes that no key can hold the value. In a payload this is an error. */
void kv_rdb_refuse(struct kv_rdb_reader *reader, int status, const char *format, ...)
    KV_PRINTF(3, 4);

/* Copies the next bytes; with ret_bytes NULL it skips them. */
void kv_rdb_get_bytes(struct kv_rdb_reader *reader, uint8_t *ret_bytes, uint64_t size);
/* Reads an unsigned number of 1 to 8 bytes, little endian. */
uint64_t kv_rdb_get_fixed(struct kv_rdb_reader *reader, size_t size);
uint64_t kv_rdb_get_length(struct kv_rdb_reader *reader);
void kv_rdb_skip_lengths(struct kv_rdb_reader *reader, int n);
/* Returns a string, which stays until the next read. A longer one than size_max is skipped and
 * refused, and the result is empty. */
struct kv_slice kv_rdb_get_string(struct kv_rdb_reader *reader, uint64_t size_max);
void kv_rdb_skip_string(struct kv_rdb_reader *reader);
/* Skips the data after a module's id, and gives the name of its type. Returns the number of its
 * items, without integers that are 0. */
int64_t kv_rdb_skip_module(struct kv_rdb_reader *reader,
                           uint64_t id,
                           char ret_name[KV_RDB_MODULE_NAME_BYTES]);
/* Reads the first byte of a value or record, after any metadata that modules keep with a key. */
unsigned kv_rdb_get_type(struct kv_rdb_reader *reader);
/* Reads a number of 1 to 8 bytes with a sign, little endian. */
int64_t kv_rdb_signed(const uint8_t *bytes, size_t size);

/* --- pack.c: ziplists, listpacks and intsets, which are the content of one string --- */

enum kv_rdb_pack_kind { KV_RDB_ZIPLIST, KV_RDB_LISTPACK, KV_RDB_INTSET };

struct kv_rdb_pack {
    struct kv_rdb_reader *reader;
    enum kv_rdb_pack_kind kind;
    struct kv_slice rest; /* the entries that are not read yet */
    size_t integer_bytes; /* of an intset */
    uint64_t n, n_told;   /* entries that are read; entries by the head */
    char digits[KV_INT64_DIGITS_MAX];
};

/* Reads the next string as a pack, which is valid until the next read. A refused one is empty. */
void kv_rdb_pack_open(struct kv_rdb_reader *reader,
                      enum kv_rdb_pack_kind kind,
                      struct kv_rdb_pack *ret_pack);
/* Tells whether an entry follows. At the end it checks the number of entries. */
bool kv_rdb_pack_has_more(struct kv_rdb_pack *pack);
/* Returns the next entry. An integer comes as its digits, which stay until the next call. */
struct kv_slice kv_rdb_pack_next(struct kv_rdb_pack *pack);
int64_t kv_rdb_pack_integer(struct kv_rdb_pack *pack);

/* --- value.c --- */

/* The piece that is being made. */
struct kv_rdb_builder {
    struct kv_rdb_reader *reader;
    const struct kv_rdb_sink *sink; /* NULL: nothing is made */
    Kv__Type type;
    Kv__Content *piece; /* NULL: none is begun */
    size_t n_elements;  /* of the piece */
    size_t size_bytes;
};

/* Tells whether a value of this type can be read or skipped. */
bool kv_rdb_is_known_type(unsigned version, unsigned type);
/* Reads a value of this type. reader->refusal tells whether the sink has got all of it. */
void kv_rdb_get_value(struct kv_rdb_reader *reader, unsigned type, const struct kv_rdb_sink *sink);
/* Counts one more element, and returns the piece for it: a new one if the last was full. NULL:
 * nothing is made. The three functions below then do nothing either. */
Kv__Content *kv_rdb_add_element(struct kv_rdb_builder *builder);
/* Returns memory of the piece, or NULL. */
void *kv_rdb_alloc(struct kv_rdb_builder *builder, size_t size);
ProtobufCBinaryData kv_rdb_keep(struct kv_rdb_builder *builder, struct kv_slice bytes);
/* Makes a message, and appends it to a repeated field of the piece. Returns it, or NULL. */
void *kv_rdb_append(struct kv_rdb_builder *builder,
                    const ProtobufCMessageDescriptor *descriptor,
                    void *field,
                    size_t *n);

/* --- stream.c --- */
void kv_rdb_get_stream(struct kv_rdb_builder *builder, unsigned type);

#endif
