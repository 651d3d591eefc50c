/* The formats in which redis 5 to 8 and valkey store values: the payloads of DUMP and RESTORE, and
 * RDB files. A value becomes a Content of kv.proto, and the reverse.
 *
 * All encodings are read. The plainest one is written, with the oldest version that has it. No
 * length in the input is trusted. Pure; an object is used by one thread at a time.
 *
 * Errors of reading, with the offset in the message:
 *   KV_CORRUPT      the input is truncated or malformed, or its checksum is wrong
 *   KV_UNSUPPORTED  a version or type that is unknown, an array, or a module's type but JSON text
 *   KV_TOO_LARGE    a string that no key can hold
 *   KV_NO_MEMORY */
#ifndef KV_PROTO_RDB_RDB_H
#define KV_PROTO_RDB_RDB_H

#include "common/arena.h"
#include "common/bytes.h"
#include "proto/kv.pb-c.h"

/* Versions of the format. */
enum {
    KV_RDB_REDIS_5 = 9,
    KV_RDB_REDIS_7_0 = 10,
    KV_RDB_REDIS_7_4 = 12,
    KV_RDB_REDIS_8_6 = 13,
    KV_RDB_REDIS_8_8 = 14,
    KV_RDB_VALKEY_9 = 80,
};

/* Tells whether all types of a version are known. A newer one is read as far as its types are. */
bool kv_rdb_is_known_version(unsigned version);

/* --- values --- */

/* Receives a value in pieces. Each piece is a Content that continues the one before. */
struct kv_rdb_sink {
    struct kv_arena *arena; /* holds the pieces; `take` may reset it */
    size_t piece_elements;  /* a piece ends when it has so many elements ... */
    size_t piece_bytes;     /* ... or so many bytes */
    /* Returns 0, or a negative status that ends the reading and sets ret_error. */
    int (*take)(void *arg, Kv__Content *piece, bool is_last, struct kv_error *ret_error);
    void *arg;
    /* A string above KV_VALUE_BYTES_MAX is accepted. It is one piece, which borrows its bytes for
     * the call of `take`. */
    bool takes_long_strings;
    /* A payload may have a JSON document, as each file may. It becomes a string with `is_json`. */
    bool takes_documents;
};

/* Checks the checksum of a payload, and returns its version and what is before it. KV_CORRUPT. */
int kv_rdb_split_payload(struct kv_slice payload,
                         struct kv_slice *ret_body,
                         unsigned *ret_version,
                         struct kv_error *ret_error) KV_MUST_CHECK;
/* Does the same for a known version. KV_CORRUPT, KV_UNSUPPORTED. */
int kv_rdb_open_payload(struct kv_slice payload,
                        struct kv_slice *ret_body,
                        unsigned *ret_version,
                        struct kv_error *ret_error) KV_MUST_CHECK;
/* Reads the body of a payload of DUMP. Its compressed strings may expand to expanded_bytes_max
 * together. After an error the sink gets no last piece. ret_steps, unless NULL, gets the work that
 * was done, also after an error: a step is about that of expanding one byte. */
int kv_rdb_read_value(struct kv_slice body,
                      unsigned version,
                      uint64_t expanded_bytes_max,
                      const struct kv_rdb_sink *sink,
                      uint64_t *ret_steps,
                      struct kv_error *ret_error) KV_MUST_CHECK;
/* Appends the payload of a whole value. KV_TOO_LARGE (the maximum of `out`), KV_NO_MEMORY;
 * KV_UNSUPPORTED: redis has no such type. A string with `is_json` that is no document stays a
 * string. */
int kv_rdb_write_value(const Kv__Content *content, struct kv_buf *out) KV_MUST_CHECK;

/* --- JSON documents: the module type ReJSON-RL --- */

#define KV_RDB_NO_DOCUMENT "it is not valid JSON of at most 128 levels and 8 MiB"
#define KV_RDB_DOCUMENT_TOO_EARLY "a JSON document needs machine version 12: upgrade all nodes"
enum { KV_RDB_DOCUMENT_BYTE_STEPS = 4 }; /* of kv_rdb_is_document() */

/* Tells whether kvd, Redis and Valkey accept the text as a document. Allocates nothing. */
bool kv_rdb_is_document(struct kv_slice text);
/* Tells whether a payload has a document in another encoding than text, as Redis 8.8 writes it. */
bool kv_rdb_is_binary_document(struct kv_slice payload);

/* --- libraries of functions: the payload of FUNCTION DUMP --- */

/* Appends the code of the first library of *body to ret_code, and advances *body. */
int kv_rdb_read_library(struct kv_slice *body,
                        struct kv_buf *ret_code,
                        struct kv_error *ret_error) KV_MUST_CHECK;
/* Appends the payload of n libraries. KV_TOO_LARGE, KV_NO_MEMORY. */
int kv_rdb_write_libraries(const struct kv_slice *codes,
                           size_t n,
                           struct kv_buf *out) KV_MUST_CHECK;

/* --- files --- */

struct kv_rdb_key {
    uint64_t database;
    struct kv_slice name;
    bool expires;
    int64_t until_ms; /* Unix time */
};

/* Reads a file and receives its content. Each function returns 0, or a negative status that ends
 * the reading and sets ret_error. Arguments are borrowed for the call. */
struct kv_rdb_visitor {
    /* Gives the next bytes, which stay until the next call; empty: the end of the file. */
    int (*read)(void *arg, struct kv_slice *ret_block, struct kv_error *ret_error);
    /* Gets the version of the file, before its content. May be NULL. */
    void (*version)(void *arg, unsigned version);
    /* Sets where the value goes; NULL: it is only checked. The key stays until the next one. */
    int (*key)(void *arg,
               const struct kv_rdb_key *key,
               const struct kv_rdb_sink **ret_sink,
               struct kv_error *ret_error);
    /* The sink gets no last piece, because no key can hold the value. The reading continues. */
    int (*refused)(void *arg, const char *why, struct kv_error *ret_error);
    int (*library)(void *arg, struct kv_slice code, struct kv_error *ret_error);
    /* A module has stored more than zeros beside the keys, which is left out. */
    int (*module)(void *arg, const char *name, struct kv_error *ret_error);
    void *arg;
};

/* Reads a file from its first byte to its checksum, with memory for one string at a time.
 *   KV_UNSUPPORTED  the file is intact, but newer and with an unknown record. The visitor has got
 *                   all records before it, and the message says which keys are missing
 *   KV_INVALID      the file is append-only, or was saved while a slot migrated */
int kv_rdb_read_file(const struct kv_rdb_visitor *visitor,
                     struct kv_error *ret_error) KV_MUST_CHECK;

#endif
