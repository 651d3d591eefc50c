/* The keeper: a call without a client, which visits all tables once. That is a round. On the leader
 * it deletes due items of tables with a stream, and old records. On each node it gathers what the
 * node warns of. Pure; one thread.
 *
 * Its reads may be stale, and two keepers may run at once: each write compares what it rests on. */
#ifndef KV_DYNAMO_KEEPER_H
#define KV_DYNAMO_KEEPER_H

#include "server/api/dynamodb/operations/service.h"

enum { KV_DYNAMO_ROUND_MS = 1000, KV_DYNAMO_METERS = 256 };

/* The tables of which something is true. */
struct kv_dynamo_finding {
    uint64_t count;
    uint64_t rank;                           /* the highest among them */
    char name[KV_DYNAMO_NAME_BYTES_MAX + 1]; /* of the first table with that rank */
};

struct kv_dynamo_findings {
    struct kv_dynamo_finding recoverable; /* ask for point-in-time recovery */
    struct kv_dynamo_finding encrypted;   /* ask for encryption; names the last changed one */
    struct kv_dynamo_finding unprotected; /* have deletion protection, and no protected prefix */
    struct kv_dynamo_finding streamed;    /* names the table with the largest stream */
    struct kv_dynamo_finding evicted;     /* have lost records to a full store */
    uint64_t stream_bytes;                /* of all records */
    uint64_t projected_bytes;             /* the same after one retention at the present rate */
    char failure[KV_ERROR_MESSAGE_SIZE];  /* the last one of the round, or "" */
};

/* Measures the growth of the streams whose keys have one hash, so the keeper's size is fixed. */
struct kv_dynamo_meter {
    uint64_t bytes, n_records, n_added; /* sums of this round */
    uint64_t n_added_before;
};

/* The api_context of the calls. Zero-initialise it, and set the origin. */
struct kv_dynamo_keeper {
    struct kv_dynamo_origin origin;     /* first */
    struct kv_dynamo_findings findings; /* of the last complete round */
    bool has_backlog;                   /* due items are left: begin the next round at once */

    /* retention.c */
    struct kv_dynamo_meter meters[KV_DYNAMO_METERS];
    uint64_t metered_ns; /* 0: never */
    double bytes_per_ms; /* a moving average */
};

/* Runs a round. Its body is "{}", and its response says nothing. It submits one command at a time,
 * and no stream. It writes only while the context names this member as the leader. */
extern const struct kv_call_method kv_dynamo_keeper_method;

#endif
