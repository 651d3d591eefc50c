/* What the calls of etcd's clients share on a network thread. */
#ifndef KV_NET_ETCD_CALLS_THREAD_H
#define KV_NET_ETCD_CALLS_THREAD_H

#include "common/limits.h"
#include "server/net/stats.h"

enum { KV_GRPC_CODES = 17 };

struct kv_method_stats {
    _Atomic uint64_t started;
    _Atomic uint64_t handled[KV_GRPC_CODES]; /* a call whose client has gone is Canceled */
    _Atomic uint64_t received_messages, sent_messages;
    struct kv_command_stats latency; /* of unary calls */
};

/* The part of struct kv_net_thread that belongs to calls*.c. Any thread may read the counts. */
struct kv_thread_calls {
    struct kv_method_stats methods[KV_ETCD_METHODS_MAX]; /* by their place in the table */
    _Atomic uint64_t received_bytes, sent_bytes;         /* of packed messages */
    struct kv_calls_shared *shared;                      /* NULL until the first call */
};

/* The thread has ended. */
void kv_thread_calls_deinit(struct kv_thread_calls *calls);

#endif
