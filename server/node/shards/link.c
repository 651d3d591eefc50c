#include "server/node/shards/link.h"

#include "proto/pack.h"
#include "server/machine/store/shards/table.h"
#include "server/node/node_internal.h"

#include <stdlib.h>

enum { CHUNK_BYTES = 2048 }; /* holds a small request with its reply */

static void charge(struct kv_link_call *call, size_t bytes)
{
    kv_budget_charge(KV_BUDGET_REQUESTS, (int64_t)bytes - (int64_t)call->charged_bytes);
    call->charged_bytes = bytes;
}

/* libkv keeps a copy of the request for further tries, and makes another for the socket. */
void kv_link_call_charge(struct kv_link_call *call)
{
    charge(call, sizeof *call + call->arena.used_bytes + 2 * call->request.size);
}

static void free_call(struct kv_node *node, struct kv_link_call *call)
{
    charge(call, 0);
    kv_shard_table_release(call->table);
    kv_arena_deinit(&call->arena);
    free(call);
    node->links.n_calls--;
}

/* Until its first entry, a restored cluster has the secrets of the original. The node knows of that
 * entry once it has read its log. */
bool kv_node_can_link(const struct kv_node *node)
{
    return node->options.ops->link_call && !node->dead &&
           node->replica_status.role != KV_ROLE_STARTING &&
           kv_shard_table_has_secret(node->shards.table) &&
           kv_machine_applied_index(node->machine) >= node->restored_index;
}

int kv_node_link_call(struct kv_node *node,
                      uint32_t shard,
                      const Kv__Request *request,
                      kv_link_done_fn *done,
                      void *arg)
{
    const struct kv_shard_table *table = node->shards.table;
    const uint64_t own_id = node->replica_status.cluster_id;
    const Kv__Shard *entry;
    struct kv_link_call *call;
    int status;

    if (!kv_node_can_link(node)) {
        return KV_CLOSED;
    }
    entry = kv_shard_table_find(table, shard);
    if (!entry && shard != table->number) {
        return KV_NOT_FOUND;
    }
    if (node->links.n_calls == KV_LINK_CALLS_MAX) {
        return KV_BUSY;
    }
    call = malloc(sizeof *call);
    if (!call) {
        return KV_NO_MEMORY;
    }
    node->links.n_calls++;
    *call = (struct kv_link_call){.table = kv_shard_table_hold(table),
                                  .shard = shard,
                                  .from_id = own_id,
                                  .to_id = shard == table->number ? own_id : entry->cluster_id,
                                  .done = done,
                                  .arg = arg};
    kv_arena_init_small(&call->arena, KV_DECODED_BYTES_MAX, CHUNK_BYTES);
    call->request = kv_proto_pack_in(&call->arena, &request->base);
    kv_link_call_charge(call);
    status =
        call->request.data ? node->options.ops->link_call(node->options.arg, call) : KV_NO_MEMORY;
    if (status != 0) {
        free_call(node, call);
    }
    return status;
}

void kv_node_link_return(struct kv_node *node, struct kv_link_call *call)
{
    charge(call, sizeof *call + call->arena.used_bytes);
    kv_dlist_append(&node->links.returned, &call->link);
}

void kv_node_links_turn(struct kv_node *node)
{
    struct kv_link_call *call;

    while ((call = KV_DLIST_FIRST(&node->links.returned, struct kv_link_call, link))) {
        Kv__Reply failure = KV__REPLY__INIT;

        failure.code = (Kv__Code)-call->error.status;
        failure.message = call->error.message;
        kv_dlist_remove(&node->links.returned, &call->link);
        call->done(node, call->arg, call->error.status, call->reply ? call->reply : &failure);
        free_call(node, call);
        node->again = true;
    }
}
