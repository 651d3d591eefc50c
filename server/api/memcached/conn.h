/* A connection that speaks memcached, for the files that serve it. On its thread. */
#ifndef KV_NET_MEMCACHED_CONN_H
#define KV_NET_MEMCACHED_CONN_H

#include "server/api/memcached/commands/memcached.h"
#include "server/net/pipeline/pipeline.h"

/* The state of a thread is its tally. The server's is their sum at the last `stats reset`. */
extern const struct kv_api kv_api_memcached;

/* A call that has its place in the order of answers. */
struct memcached_command {
    struct kv_net_request request; /* first; its id is the number of the place */
    struct kv_memcached_call *call;
    struct kv_net_batch *batch; /* its memory, held while it is in a queue */
    struct memcached_command *next;
};

struct memcached_queue {
    struct memcached_command *first, *last;
};

struct memcached_conn {
    struct kv_conn conn; /* first */
    struct kv_pipeline pipeline;
    struct kv_memcached_reader reader;
    struct kv_memcached_host host;
    /* Commands that have not gone to the core. Nothing is taken while there are any. */
    struct memcached_queue follow_ups; /* next requests of commands in progress: these go first */
    struct memcached_queue waiting;    /* one command, or the members of a split group */
    const struct memcached_command *judged; /* pipeline.decoded is of this one */
    size_t n_claimers;                      /* unanswered requests with claim_terms, ... */
    uint64_t claim_terms;                   /* ... which are all these */
    uint64_t login_place;
    bool awaits_alone; /* a call with is_alone is in progress */
    bool closes;       /* when the last answer has left */
};

/* --- conn.c --- */
/* Takes a place and ends it with an answer of this thread. KV_TOO_LARGE, KV_NO_MEMORY. */
int kv_memcached_conn_answer(struct memcached_conn *client, struct kv_slice answer) KV_MUST_CHECK;

/* --- local.c: what the connection's thread answers without the core --- */
/* Brings client->host and the owner of sessions up to date. */
void kv_memcached_conn_refresh(struct memcached_conn *client);
/* Tells whether a stranger's next command is not to be taken: it waits for the node's users, or the
 * connection ends. */
bool kv_memcached_conn_holds_stranger(struct memcached_conn *client);
/* Runs a call without a request. sent: its bytes in the input. Errors as above. */
int kv_memcached_conn_run(struct memcached_conn *client,
                          const struct kv_memcached_call *call,
                          struct kv_slice sent) KV_MUST_CHECK;

#endif
