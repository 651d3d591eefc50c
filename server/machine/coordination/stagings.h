/* Stagings: the pieces of writes that span log entries (docs/internals/staging.md). Part of the
 * state. A staging is the packed request so far, and no client can read it. Core thread.
 *
 *   state      condition          next
 *   filling    received < size    complete, by its last piece
 *   complete   received == size   removed, after its request has run
 *
 * Both states also end by a discard, or when KV_STAGING_IDLE_MS pass without a piece.
 *
 * ST1 Ids ascend in the table, and no id is given twice.
 * ST2 Received bytes never change, so a view reads them on another thread without a copy.
 * ST3 `reserved_bytes` and `hash` are the sums over the stagings. */
#ifndef KV_MACHINE_STAGINGS_H
#define KV_MACHINE_STAGINGS_H

#include "common/bytes.h"
#include "common/limits.h"

/* These decide the state: they change only with a version of the machine. */
enum {
    /* Each is a write of over 16 MiB that a node holds for a client. */
    KV_STAGINGS_MAX = 256,
    /* Three times the deadline of a piece. Cluster time stands still during an election. */
    KV_STAGING_IDLE_MS = 15000,
};
/* The longest string, with room for the other fields of its request. */
#define KV_STAGED_BYTES_MAX (KV_STRING_BYTES_MAX + KV_REQUEST_BYTES_MAX)

/* The memory of a staging, which views share. Only the core counts its references. */
struct kv_staged_bytes {
    size_t references;
    struct kv_slice prefix; /* of all keys that the request writes; it follows the request */
    size_t size;            /* of the whole request */
    uint8_t request[];
};

struct kv_staging {
    uint64_t id;
    int64_t deadline_ms;
    uint64_t received_bytes;
    struct kv_staged_bytes *bytes;
};

/* Zero-initialise. */
struct kv_stagings {
    struct kv_staging *all; /* room for KV_STAGINGS_MAX, or NULL */
    size_t n;
    uint64_t reserved_bytes; /* of the data limit */
    uint64_t hash;
};

/* Returns the memory that the versions of a request of this size may take beyond the allowance.
 * The pages of a long string count a fifth more than their bytes. */
static inline uint64_t kv_staging_loan(uint64_t size)
{
    return size + size / 4;
}

/* Returns what a staging counts against the data limit. */
static inline uint64_t kv_staging_cost(uint64_t size)
{
    return size + kv_staging_loan(size);
}

void kv_stagings_deinit(struct kv_stagings *stagings);
/* Adds an empty staging, and copies the prefix. The table has room, and only lower ids. The result
 * is valid until the next removal. */
struct kv_staging *
kv_stagings_add(struct kv_stagings *stagings, uint64_t id, uint64_t size, struct kv_slice prefix);
/* NULL: there is none. */
struct kv_staging *kv_stagings_find(const struct kv_stagings *stagings, uint64_t id);
/* Copies a piece, which fits and may be empty, and sets the deadline. */
void kv_stagings_append(struct kv_stagings *stagings,
                        struct kv_staging *staging,
                        struct kv_slice piece,
                        int64_t deadline_ms);
void kv_stagings_remove(struct kv_stagings *stagings, struct kv_staging *staging);
/* Removes the stagings whose deadline is reached. */
void kv_stagings_expire(struct kv_stagings *stagings, int64_t now_ms);
/* INT64_MAX: there is no staging. */
int64_t kv_stagings_next_due_ms(const struct kv_stagings *stagings);
/* Returns the sizes of the requests that write only keys with this prefix. */
uint64_t kv_stagings_bytes_under(const struct kv_stagings *stagings, struct kv_slice prefix);
/* Makes a copy that shares the bytes, for one reader on any thread. KV_NO_MEMORY. */
int kv_stagings_copy(const struct kv_stagings *stagings,
                     struct kv_stagings *ret_copy) KV_MUST_CHECK;
void kv_stagings_check_invariants(const struct kv_stagings *stagings);

#endif
