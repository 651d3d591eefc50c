/* Answers clients of Redis while the core's thread reads a large log or snapshot.
 *
 * In a short start the ports accept nothing, so requests wait in the kernel and then succeed. When
 * the reading lasts, a thread starts the client side without a node. It runs the core's loop, which
 * may serve the clients, until the core's thread takes the loop back. */
#ifndef KV_LOADING_H
#define KV_LOADING_H

#include "raft/io/wakeup.h"
#include "server/config/config.h"
#include "server/net/server.h"

struct kv_loading {
    /* Set by the caller, and borrowed. The other fields begin as zero. */
    uv_loop_t *loop;
    const struct kv_config *config;
    struct kv_server *server;

    uv_thread_t thread;
    struct kv_wakeup end;
    bool has_thread;
};

/* Implements kv_env.on_loading, with a struct kv_loading that lives as long as the loop. */
void kv_loading_follow(void *loading, bool is_loading);

#endif
