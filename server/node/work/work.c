#include "server/node/work/work.h"

#include "common/inline.h"
#include "server/machine/commands/cluster/access.h"
#include "server/node/node_internal.h"

enum { SMALL_BYTES = 4096 };

KV_INLINE bool kv_work_is_small(const Kv__Request *request, size_t size)
{
    switch (request->command_case) {
    case KV__REQUEST__COMMAND_GET:
    case KV__REQUEST__COMMAND_PUT:
    case KV__REQUEST__COMMAND_EXISTS:
    case KV__REQUEST__COMMAND_TTL:
    case KV__REQUEST__COMMAND_COUNTER_ADD:
    case KV__REQUEST__COMMAND_HASH_SET:
    case KV__REQUEST__COMMAND_HASH_GET:
    case KV__REQUEST__COMMAND_LIST_PUSH:
    case KV__REQUEST__COMMAND_SET_ADD:
    case KV__REQUEST__COMMAND_ZSET_ADD:
    case KV__REQUEST__COMMAND_STREAM_ADD:
    case KV__REQUEST__COMMAND_GROUP_ACK:
    case KV__REQUEST__COMMAND_LIMITER_ACQUIRE:
        return size <= SMALL_BYTES;
    case KV__REQUEST__COMMAND_GROUP_READ:
        return request->group_read->limit == 1 && request->group_read->n_keys == 1;
    case KV__REQUEST__COMMAND_LIST_POP:
        return request->list_pop->count <= 1;
    case KV__REQUEST__COMMAND_SET_POP:
        return request->set_pop->count <= 1;
    case KV__REQUEST__COMMAND_ZSET_POP:
        return request->zset_pop->count <= 1;
    default:
        return false;
    }
}

/* Returns by how much this node's clock is after the time of the entry that is being applied. */
static uint64_t entry_age_ms(const struct kv_node *node)
{
    const struct kv_node_ops *ops = node->options.ops;
    const uint64_t epoch_ms = kv_machine_settings_of(node->machine)->epoch_ms;
    const int64_t entry_ms = (int64_t)epoch_ms + kv_machine_cluster_time_ms(node->machine);
    const int64_t now_ms = ops->time_ms && epoch_ms != 0 ? ops->time_ms(node->options.arg) : 0;

    return now_ms > entry_ms ? (uint64_t)(now_ms - entry_ms) : 0;
}

static void note_work(void *arg, uint64_t identity, uint64_t work, bool is_write)
{
    const struct kv_node *node = arg;

    if (node->options.ops->worked) {
        node->options.ops->worked(
            node->options.arg, identity, work, is_write ? entry_age_ms(node) : 0);
    }
}

void kv_node_observe_work(struct kv_node *node)
{
    kv_machine_on_work(node->machine, note_work, node);
}
