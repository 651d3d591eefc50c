/* Sends calls through libkv, with one client for each shard. Link thread. */
#ifndef KV_LINK_CALLER_H
#define KV_LINK_CALLER_H

#include "proto/shards/slot.h"
#include "server/config/config.h"
#include "server/node/shards/link.h"

#include <uv.h>

/* The owner fills the first three fields, which are borrowed. The rest is zero. */
struct kv_link_caller {
    const struct kv_config *config;
    const char *own_address;
    void (*answered)(struct kv_link_caller *caller, struct kv_link_call *call);
    struct kv_link_client *current[KV_SHARDS_MAX + 1]; /* these take new calls */
    struct kv_dlist clients; /* also the former ones that still have calls */
    uint64_t table_hash;     /* of the last call */
    struct kv_dlist retries;
    uv_idle_t retry;
    bool is_closed;
};

void kv_link_caller_init(struct kv_link_caller *caller, uv_loop_t *loop);
/* Answers all calls, and closes the handles. May be repeated. */
void kv_link_caller_deinit(struct kv_link_caller *caller);
/* Takes a call until `answered`, which may come at once. */
void kv_link_caller_send(struct kv_link_caller *caller, struct kv_link_call *call);

#endif
