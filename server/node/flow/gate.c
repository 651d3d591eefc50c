#include "server/node/flow/gate.h"

#include "common/budget.h"
#include "common/math/min_max.h"
#include "common/reached.h"
#include "server/machine/commands/requests.h"
#include "server/machine/memory.h"
#include "server/node/node_internal.h"

#include <inttypes.h>

/* Longer than a commit takes on any usual disk and network. */
enum { SLOW_COMMIT_MS = 100 };

void kv_flow_note(struct kv_flow *flow, enum kv_flow_reason reason)
{
    flow->reasons |= 1u << reason;
}

void kv_node_note_overload(struct kv_node *node)
{
    kv_flow_note(&node->flow, KV_FLOW_OVERLOAD);
}

/* ---------------------------------------------------------------- writes */

/* Whose disk it is, and what goes on. */
static void fail_for_room(struct kv_node *node, struct kv_op *op)
{
    const struct kv_replica_status *status = &node->replica_status;
    const char *what = status->can_write ? "reads and deletes go on" : "reads go on";

    if (status->room < KV_ROOM_ENOUGH) {
        kv_node_fail(node,
                     op,
                     KV_NO_SPACE,
                     "the disk of node %" PRIu64 " (%s) is at its reserve: make room there; %s",
                     node->options.node_id,
                     node->env.disk.name,
                     what);
    } else {
        kv_node_fail(
            node,
            op,
            KV_NO_SPACE,
            "the disks of a majority of the nodes are at their reserve: make room there; %s",
            what);
    }
}

/* Short of disk: what grows is refused before it is proposed, all else goes on while it can. */
static void refuse_for_room(struct kv_node *node, enum kv_op_state state)
{
    struct kv_op *op = node->lists[state].first;

    while (op) {
        struct kv_op *next = op->next;

        if (!node->replica_status.can_write || op->is_packed || kv_command_grows(op->request)) {
            KV_REACHED("no-space");
            fail_for_room(node, op);
        }
        op = next;
    }
}

bool kv_flow_opens(struct kv_node *node)
{
    const struct kv_replica_status *status = &node->replica_status;
    struct kv_flow_pace *pace = &node->flow.pace;

    if (kv_node_withholds_writes(node)) {
        kv_flow_note(&node->flow, KV_FLOW_LINKS);
        return false;
    }
    pace->gap_ns = status->wal.gap_ns;
    if (pace->is_syncing && kv_max_u64(status->stored_index, status->commit_index) >= pace->index) {
        kv_flow_pace_synced(pace, kv_node_now_ns(node));
    }
    if (!status->has_room || !status->can_write) {
        kv_flow_note(&node->flow, KV_FLOW_DISK_FULL);
        refuse_for_room(node, KV_OP_QUEUED);
        refuse_for_room(node, KV_OP_RENEWAL);
        refuse_for_room(node, KV_OP_LARGE);
    }
    return true;
}

bool kv_flow_defers(struct kv_node *node, const struct kv_flow_batch *batch)
{
    const uint64_t now_ns = kv_node_now_ns(node);
    const struct kv_flow_wait wait = kv_flow_decide(&node->flow, batch, now_ns);

    if (wait.until_ns <= now_ns) {
        return false;
    }
    node->flow.wake_ms = (wait.until_ns + 999999) / 1000000;
    kv_flow_note(&node->flow, wait.reason);
    return true;
}

bool kv_flow_takes(struct kv_node *node, size_t bytes)
{
    /* The log and the queue of each peer have a copy of what is in flight. */
    const uint64_t copied =
        kv_budget_calls_for(KV_WORK_SERIALLY) ? kv_replica_inflight_bytes(node->replica) : 0;
    const bool fits = copied == 0 || copied + bytes <= KV_APPEND_BYTES_MAX;

    if (fits && node->n_proposals < KV_PROPOSALS_MAX &&
        kv_replica_can_propose(node->replica, bytes)) {
        return true;
    }
    kv_flow_note(&node->flow, fits ? KV_FLOW_LOG : KV_FLOW_MEMORY);
    return false;
}

/* ---------------------------------------------------------------- views */

struct kv_flow_views kv_flow_views(const struct kv_node *node)
{
    const bool drops = node->memory.must_drop_state;
    struct kv_machine_memory memory;
    struct kv_machine_stats stats;
    uint64_t next, largest;

    if (node->n_views == 0 || drops) {
        return (struct kv_flow_views){0, drops, drops};
    }
    kv_machine_memory_get(node->machine, &memory);
    kv_machine_stats(node->machine, &stats);
    next = kv_machine_borrower_bytes(node->machine);
    largest = kv_max_u64(kv_machine_settings_of(node->machine)->data_bytes, stats.used_bytes);
    largest = kv_max_u64(largest, kv_budget_limit());
    return kv_flow_judge_views(&(struct kv_flow_store){
        .bytes = memory.bytes,
        .kept = memory.pinned_bytes + node->memory.unpacked_bytes,
        .unreclaimed = stats.unreclaimed_bytes,
        .pin_limit = node->options.snapshot_pin_bytes
                         ? node->options.snapshot_pin_bytes
                         : kv_max_u64(KV_PIN_BYTES_MAX, largest / KV_PIN_DATA_SHARE),
        .target = kv_node_store_target(node),
        .share = kv_budget_store_share(),
        .spared = kv_budget_bound(KV_PIN_BYTES_MAX, KV_BUDGET_BUFFER_SHARE),
        .next = next,
        .room = kv_budget_read_room(next),
        .has_only_snapshot = node->n_views == 1 && node->replica_status.snapshot_under_way});
}

static void bound_snapshot(struct kv_node *node)
{
    const struct kv_flow_views views = kv_flow_views(node);

    if (views.ns_per_byte > 0) {
        kv_replica_hurry_snapshot(node->replica);
    }
    if (views.exceed_limit) {
        (void)kv_replica_give_up_snapshot(node->replica, !node->memory.must_drop_state);
    }
}

/* ---------------------------------------------------------------- each turn */

static bool commits_slowly(const struct kv_node *node)
{
    const struct kv_proposal *oldest = &node->proposals[node->proposals_first];

    return node->n_proposals > 0 && oldest->index > node->replica_status.commit_index &&
           node->busy.since_ns / 1000000 >= oldest->proposed_ms + SLOW_COMMIT_MS;
}

/* Of the gate's reasons the later ones are rarer, and cause the earlier ones. */
static enum kv_queue_reason queue_reason_of(const struct kv_node *node)
{
    const unsigned bits = node->flow.counted;

    if (node->replica_status.leader_id == 0) {
        return KV_QUEUE_NO_LEADER;
    }
    return bits != 0 ? (enum kv_queue_reason)(KV_QUEUE_FLOW + 31 - __builtin_clz(bits))
                     : KV_QUEUE_BUSY;
}

void kv_flow_turn(struct kv_node *node)
{
    struct kv_flow *flow = &node->flow;

    if (node->n_views > 0) {
        bound_snapshot(node);
    } else {
        flow->slowed_until_ns = 0;
    }
    for (unsigned bits = flow->counted; bits != 0; bits &= bits - 1) {
        flow->delayed_ns[__builtin_ctz(bits)] += node->busy.since_ns - flow->turn_ns;
    }
    flow->turn_ns = node->busy.since_ns;
    flow->counted = flow->reasons | (unsigned)commits_slowly(node) << KV_FLOW_LOG |
                    (unsigned)node->replica_status.snapshot_holds << KV_FLOW_SNAPSHOT |
                    (unsigned)node->memory.write_waits << KV_FLOW_MEMORY |
                    (unsigned)kv_node_is_paused(node) << KV_FLOW_LONG_WORK |
                    (unsigned)kv_budget_calls_for(KV_SLOW_CLIENTS) << KV_FLOW_CLIENTS |
                    (unsigned)(node->lists[KV_OP_HELD].first != NULL) << KV_FLOW_MOVE;
    flow->reasons = 0;
    flow->queue_reason = queue_reason_of(node);
}
