/* The content of a log entry (log.proto, Entry), written and read without copying the requests. */
#ifndef KV_PROTO_ENTRY_H
#define KV_PROTO_ENTRY_H

#include "common/arena.h"
#include "common/bytes.h"
#include "common/status.h"
#include "proto/kv.pb-c.h"

/* Bytes that an entry of these requests takes at most. */
size_t kv_entry_size_max(size_t requests_bytes, size_t n_requests);
/* Writes the head; returns its size (at most 32). */
size_t kv_entry_write_head(uint8_t *p, uint32_t machine_version, int64_t cluster_time_ms);
/* Writes Entry.subscribed after the head; returns the size written. */
size_t kv_entry_write_subscribed(uint8_t *p, uint64_t subscribed);
/* Writes one request behind; returns the size written (at most 8 + request.size). */
size_t kv_entry_write_request(uint8_t *p, struct kv_slice request);

struct kv_entry_reader {
    uint32_t machine_version;
    int64_t cluster_time_ms;
    uint64_t subscribed;
    struct kv_slice rest;
};
/* KV_INVALID when malformed. */
int kv_entry_read_head(struct kv_slice entry, struct kv_entry_reader *ret_reader) KV_MUST_CHECK;
/* 1: *ret_request is the next; 0: the end; KV_INVALID. */
int kv_entry_read_request(struct kv_entry_reader *reader,
                          struct kv_slice *ret_request) KV_MUST_CHECK;

/* --- Txn.compressed. A fiber may pause in these. --- */
/* Returns that form of a transaction, in the arena. NULL: it is too large, or there is no memory.
 */
Kv__Txn *kv_entry_compress(const Kv__Txn *txn, struct kv_arena *arena);
static inline bool kv_entry_is_compressed(const Kv__Request *request)
{
    return request->command_case == KV__REQUEST__COMMAND_TXN && request->txn->n_compressed > 0;
}
/* Returns a copy of such a request with the whole transaction, in the arena. NULL: it is malformed,
 * or there is no memory. */
Kv__Request *kv_entry_expand(const Kv__Request *request, struct kv_arena *arena);

/* Of a packed write that fits an entry with the entry's head. */
#define KV_PACKED_WRITE_BYTES_MAX ((KV_REQUEST_BYTES_MAX + KV_ENTRY_BYTES_MAX) / 2)

/* The packed form of a write that spans entries (docs/internals/staging.md). */
struct kv_staged_request {
    const struct kv_slice *parts; /* one after the other; none is empty */
    uint64_t size;
    struct kv_slice key; /* the first that it writes, or empty */
    size_t prefix_size;  /* of that key: all keys that it writes begin so */
};

#endif
