/* Writes an RDB file record by record, so that no value has to be in memory as a whole. The caller
 * keeps the order of the format:
 *
 *   file     magic; libraries, keys and notes; end
 *   key      its head, and as many of these as the head counts:
 *              string      bytes
 *              document    bytes; then its end
 *              list, set   strings
 *              hash        fields
 *              sorted set  members
 *              stream      nodes; then its state, and its groups
 *   group    its head; pending entries; the number of consumers (a length); consumers
 *   consumer its head; the ids of its pending entries
 *
 * Pure. All arguments are borrowed for the call. */
#ifndef KV_PROTO_RDB_WRITE_H
#define KV_PROTO_RDB_WRITE_H

#include "proto/redis/rdb/rdb.h"

/* The servers that must load a file. Redis 8.8 and Valkey 9.1 have changed the form of a *disputed
 * string*: one of 16,378 or 2,097,146 bytes in a stream. No form suits both them and older ones. */
enum kv_rdb_target {
    KV_RDB_FOR_ANY,    /* from Redis 7.0 and Valkey 7.2 on */
    KV_RDB_FOR_OLDER,  /* the same, with the older form of disputed strings */
    KV_RDB_FOR_REDIS,  /* from 7.4 on */
    KV_RDB_FOR_VALKEY, /* from 9.0 on */
};

/* Tells whether a file has the TTLs of fields, and the active times of consumers. */
static inline bool kv_rdb_target_has_times(enum kv_rdb_target target)
{
    return target == KV_RDB_FOR_REDIS || target == KV_RDB_FOR_VALKEY;
}

/* Reads "any", "older", "redis" or "valkey", with "+json" if the servers have that module. False:
 * it is another word. */
bool kv_rdb_parse_target(struct kv_slice word,
                         enum kv_rdb_target *ret_target,
                         bool *ret_has_json) KV_MUST_CHECK;

/* A node of a stream ends with the entry that reaches one of these. They are Redis's defaults. */
enum { KV_RDB_NODE_ENTRIES = 100, KV_RDB_NODE_BYTES = 4096 };

/* Redis refuses a file in which a field expires after this Unix time, in the year 10889. */
#define KV_RDB_FIELD_UNTIL_MS_MAX ((UINT64_C(1) << 48) - 1)

/* Zero-initialise, and set the first member. Keeps its first error, and writes nothing after it. */
struct kv_rdb_writer {
    enum kv_rdb_target target;
    int status;          /* 0, KV_TOO_LARGE (the maximum of a buffer) or KV_NO_MEMORY */
    uint64_t n_disputed; /* strings that were written in the newer form */

    struct kv_buf *out;
    size_t start;         /* in `out`, of the bytes that `crc` lacks */
    uint64_t crc;         /* of the pieces before */
    uint64_t database;    /* of the last key */
    uint64_t earliest_ms; /* of the head of the last value; 0: its fields have no times */
    uint64_t n_packed;    /* entries of the listpack that is being written */
};

/* What precedes the content of a value. */
struct kv_rdb_head {
    Kv__Type type;        /* string, list, set, hash, sorted set or stream */
    uint64_t count;       /* of bytes, elements or nodes */
    uint64_t earliest_ms; /* Unix time before which no field expires; 0: none expires */
    bool is_document;     /* of a string for which kv_rdb_is_document() holds */
};

/* What follows the nodes of a stream. A NULL id is 0-0. */
struct kv_rdb_stream {
    uint64_t length;
    const Kv__StreamId *first_id, *last_id, *max_deleted_id;
    uint64_t entries_added;
    uint64_t n_groups;
};

/* The functions below append to `out`, between these two calls. The end returns the status. */
void kv_rdb_begin_piece(struct kv_rdb_writer *writer, struct kv_buf *out);
int kv_rdb_end_piece(struct kv_rdb_writer *writer) KV_MUST_CHECK;

void kv_rdb_put_magic(struct kv_rdb_writer *writer);
void kv_rdb_put_library(struct kv_rdb_writer *writer, struct kv_slice code);
/* A server that loads the file logs the note, if the name begins with "%". */
void kv_rdb_put_note(struct kv_rdb_writer *writer, const char *name, const char *text);
void kv_rdb_put_key(struct kv_rdb_writer *writer,
                    const struct kv_rdb_key *key,
                    const struct kv_rdb_head *head);
void kv_rdb_put_end(struct kv_rdb_writer *writer);

/* Returns the place for the next bytes of a string, which the caller fills. NULL: an error. */
uint8_t *kv_rdb_put_room(struct kv_rdb_writer *writer, size_t size);
void kv_rdb_end_document(struct kv_rdb_writer *writer);
void kv_rdb_put_length(struct kv_rdb_writer *writer, uint64_t length);
void kv_rdb_put_string(struct kv_rdb_writer *writer, struct kv_slice string);
/* until_ms: Unix time; 0: the field does not expire. */
void kv_rdb_put_field(struct kv_rdb_writer *writer,
                      struct kv_slice name,
                      struct kv_slice value,
                      uint64_t until_ms);
void kv_rdb_put_member(struct kv_rdb_writer *writer, struct kv_slice member, double score);

/* Writes one or more entries. */
void kv_rdb_put_node(struct kv_rdb_writer *writer, Kv__StreamEntry *const *entries, size_t n);
void kv_rdb_put_stream(struct kv_rdb_writer *writer, const struct kv_rdb_stream *stream);
/* These two write a head, and ignore the lists and counts in the message. */
void kv_rdb_put_group(struct kv_rdb_writer *writer,
                      const Kv__StreamGroup *group,
                      uint64_t n_pending);
void kv_rdb_put_consumer(struct kv_rdb_writer *writer,
                         const Kv__StreamConsumer *consumer,
                         uint64_t n_pending);
void kv_rdb_put_pending(struct kv_rdb_writer *writer, const Kv__StreamPending *pending);
void kv_rdb_put_id(struct kv_rdb_writer *writer, const Kv__StreamId *id);

#endif
