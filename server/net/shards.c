/* Hands the table of a shard from the core to the network threads. */
#include "server/machine/commands/shards/slots.h"
#include "server/net/net_internal.h"

void kv_server_show_shards(struct kv_server *server, const struct kv_shard_table *table)
{
    server->shown_shards = table;
}

bool kv_server_lacks_map(const struct kv_server *server, const struct kv_node_status *status)
{
    return !status->has_caught_up && !server->shown_shards &&
           (server->shards || server->options.is_sharded);
}

bool kv_net_thread_serves_home(struct kv_net_thread *thread, const char *prefix)
{
    const struct kv_shard_table *table;

    kv_net_thread_refresh_shards(thread);
    table = thread->shards;
    return !kv_shard_table_is_on(table) ||
           (kv_shard_table_serves(table, KV_HOME_SLOT) &&
            (!prefix || kv_homes_have(&table->homes, kv_slice_str(prefix))));
}

void kv_server_publish_shards(struct kv_server *server, const struct kv_shard_table *table)
{
    const struct kv_shard_table *former =
        atomic_load_explicit(&server->shards, memory_order_relaxed);

    table = server->shown_shards ? server->shown_shards : table;
    if (table != former) {
        const struct kv_shards *shards =
            table ? kv_machine_shards(kv_node_machine(server->node)) : NULL;

        uv_mutex_lock(&server->lock);
        server->shards = kv_shard_table_hold(table);
        server->handovers = shards ? shards->handovers : 0;
        uv_mutex_unlock(&server->lock);
        kv_shard_table_release(former);
    }
}

void kv_net_thread_refresh_shards(struct kv_net_thread *thread)
{
    struct kv_server *server = thread->server;
    const struct kv_shard_table *former = thread->shards;

    /* The thread's reference keeps any other table from having this address. */
    if (former != atomic_load_explicit(&server->shards, memory_order_acquire)) {
        uv_mutex_lock(&server->lock);
        thread->shards = kv_shard_table_hold(server->shards);
        uv_mutex_unlock(&server->lock);
        kv_shard_table_release(former);
    }
}
