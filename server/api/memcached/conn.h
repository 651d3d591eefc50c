/* A connection that speaks memcached, for the files that serve it. On its thread. */
#ifndef KV_NET_MEMCACHED_CONN_H
#define KV_NET_MEMCACHED_CONN_H

#include "server/api/memcached/commands/memcached.h"
#include "server/net/pipeline/pipeline.h"

/* The state of a thread is its tally. The server's is their sum at the last `stats reset`. */
extern const struct kv_api kv_api_memcached;

struct memcached_conn {
    struct kv_conn conn;         /* first */
    struct kv_pipeline pipeline; /* second */
    struct kv_memcached_reader reader;
    struct kv_memcached_host host;
    struct kv_memcached_tally *tally; /* its thread's */
    uint64_t login_place;
    struct kv_memcached_form login_form;
    struct kv_buf last_answer; /* not empty: the connection ends with it, at last_place */
    uint64_t last_place;
};

/* --- local.c: what the connection's thread answers without the core --- */
/* Brings client->host up to date. */
void kv_memcached_conn_refresh(struct memcached_conn *client);
/* Tells whether a stranger's next command is not to be taken: it waits for the node's users, or the
 * connection ends. */
bool kv_memcached_conn_holds_stranger(struct memcached_conn *client, struct kv_slice in);
/* Runs a call without a request. sent: its bytes in the input. KV_TOO_LARGE, KV_NO_MEMORY. */
int kv_memcached_conn_run(struct memcached_conn *client,
                          const struct kv_memcached_call *call,
                          struct kv_slice sent) KV_MUST_CHECK;

#endif
