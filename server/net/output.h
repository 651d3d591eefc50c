/* What a connection has to send, in its order. Small messages are gathered in one buffer. A large
 * one has memory of its own: the core fills it once, and the socket takes it from there.
 *
 * Large memory is used again, since fresh pages cost more than what is written to them: threads
 * give it back, the core takes it. */
#ifndef KV_NET_OUTPUT_H
#define KV_NET_OUTPUT_H

#include "common/bytes.h"
#include "common/memory/shared.h"

#include <stdatomic.h>
#include <uv.h>

struct kv_net_large {
    struct kv_net_large *next;
    struct kv_buf buf;        /* its own memory, or ... */
    struct kv_shared *shared; /* ... what many connections send */
    size_t from;              /* its first byte to send */
    size_t at;                /* so much of the small ones goes before it */
    size_t done;              /* of it, with the socket */
    size_t counted_bytes;     /* as an answer that its client has not taken */
};

/* Free memory by size: four lists for each doubling. */
enum { KV_LARGE_LISTS = 128 };
struct kv_large_pool {
    struct kv_net_large *lists[KV_LARGE_LISTS]; /* core */
    _Atomic(struct kv_net_large *) returned;    /* threads -> core */
    atomic_size_t spare_bytes;                  /* of both */
};

/* Core. With an empty buffer that has room for `size` bytes; NULL: no memory. */
struct kv_net_large *kv_large_get(struct kv_large_pool *pool, size_t size);
/* Any thread. */
void kv_large_put(struct kv_large_pool *pool, struct kv_net_large *large);
/* Core. Frees all that is spare. */
void kv_large_pool_empty(struct kv_large_pool *pool);

/* On a connection's thread. */
struct kv_output {
    struct kv_buf small;
    size_t small_done;
    struct kv_net_large *first, *last;
    size_t large_bytes;  /* of these, still to be sent */
    size_t shared_bytes; /* of large_bytes, in memory that others have, too */
    size_t n_large;
};

void kv_output_init(struct kv_output *output, size_t max_small_bytes);
/* Returns the large ones, linked. */
struct kv_net_large *kv_output_deinit(struct kv_output *output) KV_MUST_CHECK;
/* Bytes to be sent. */
static inline size_t kv_output_size(const struct kv_output *output)
{
    return output->small.size - output->small_done + output->large_bytes;
}
/* Behind all that is there. Takes it. */
void kv_output_add(struct kv_output *output, struct kv_net_large *large);
/* Points at the first max_bytes, or at what fits n buffers; returns how many it used. */
unsigned
kv_output_look(const struct kv_output *output, uv_buf_t *bufs, unsigned n, size_t max_bytes);
/* Drops the first `size` bytes. Returns the large ones that have gone with them, linked. */
struct kv_net_large *kv_output_drop(struct kv_output *output, size_t size) KV_MUST_CHECK;

#endif
