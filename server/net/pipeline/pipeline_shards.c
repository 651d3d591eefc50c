/* The rules that a shard adds to a pipeline. */
#include "common/math/min_max.h"
#include "proto/bytes.h"
#include "server/machine/commands/shards/slots.h"
#include "server/net/pipeline/pipeline.h"

/* A connection has either relayed messages or other commands under way, which keeps its order
 * (docs/internals/shards/pubsub.md). */
#define RELAY_TERMS UINT64_MAX

enum { FIRST_LEADER_MS = 1000 }; /* GLIDE gives all nodes 2 s to connect */

static bool may_relay(const struct kv_conn *conn, const Kv__Request *request)
{
    return kv_slots_share_messages(conn->thread->shards) &&
           request->command_case == KV__REQUEST__COMMAND_PUBLISH &&
           kv_message_is_plain(request->publish) &&
           !kv_channel_is_local(kv_slice_of_proto(request->publish->topic));
}

static void set_relayed(struct kv_pipeline_command *command)
{
    command->request.op.is_relayed = true;
    command->terms = RELAY_TERMS;
}

/* After a relayed message, one for this shard is relayed too, so that it need not wait. So is one
 * for a leaving slot: after a cancelled move it could pass an earlier one that has met the fence.
 */
void kv_pipeline_choose_relay(struct kv_conn *conn, struct kv_pipeline_command *command)
{
    const struct kv_shard_table *table = conn->thread->shards;

    if (!may_relay(conn, command->asked)) {
        return;
    }
    const unsigned slot =
        kv_slot_of(&table->homes, kv_slice_of_proto(command->asked->publish->topic));

    if (table->states[slot] != KV__SLOT_STATE__SLOT_OWNED ||
        kv_pipeline_of(conn)->n_with_terms > 0) {
        set_relayed(command);
    }
}

bool kv_pipeline_relay_moved(struct kv_conn *conn, struct kv_pipeline_command *command)
{
    struct kv_pipeline_command *next =
        !command->request.op.is_relayed && may_relay(conn, command->asked)
            ? kv_pipeline_command_new(command->request.batch)
            : NULL;

    if (next) {
        next->request.owner = command->request.owner;
        next->asked = command->asked;
        next->asked->session = NULL;
        next->sent_bytes = command->sent_bytes;
        set_relayed(next);
        kv_pipeline_follow_up(conn, command, next);
    }
    return next != NULL;
}

/* A hold has a time limit, so holds alone would let a deep pipeline outrun a move. */
void kv_pipeline_adapt_window(struct kv_pipeline *pipeline)
{
    if (pipeline->was_held) {
        pipeline->write_window = (uint16_t)kv_max_u64(pipeline->n_writes / 2, 1);
    } else if (++pipeline->write_window == KV_CONNECTION_REQUESTS_MAX) {
        pipeline->write_window = 0;
    }
}

/* Cluster clients connect to all nodes, so a wait here would delay requests for other shards. */
bool kv_pipeline_shard_is_down(struct kv_conn *conn)
{
    const struct kv_node_status *status = kv_net_thread_status(conn->thread);

    return conn->thread->shards && conn->thread->shards->n_shards > 1 && status->leader_id == 0 &&
           status->uptime_ms >= FIRST_LEADER_MS;
}
