/* The rate of a user's work (docs/internals/rates.md).
 *
 * The work of a command is known only after it has run. The core then books it, and the user's next
 * requests wait for the debt. Until its first answer a request is *unmeasured*, unless it is small.
 * A user has only a few such requests on a node, or a pipeline would pass before its first debt. */
#ifndef KV_NET_USAGE_WORK_H
#define KV_NET_USAGE_WORK_H

#include "proto/kv.pb-c.h"

#include <stdbool.h>
#include <stdint.h>

struct kv_conn;
struct kv_directory_user;
struct kv_server;

/* What one command has cost, as kv_node_ops.worked reports it. */
struct kv_usage_work {
    uint64_t identity;
    uint64_t elements;
    uint64_t age_ms;
    uint64_t unix_ms; /* now */
};
/* Books the work for its user, also if the client has left. On the core. */
void kv_usage_book_work(struct kv_server *server, const struct kv_usage_work *work);

/* These are for a user with a rate of work, on a connection's thread. */
bool kv_usage_is_unmeasured(struct kv_conn *conn, const Kv__Request *request, size_t size);
uint64_t kv_usage_unmeasured_max(const struct kv_directory_user *user);
/* Threads that ask at the same time may each admit one more. */
bool kv_usage_has_most_unmeasured(const struct kv_directory_user *user);

#endif
