/* Commands about the node itself: status, members, handing over leadership. */
#include "common/assert.h"
#include "common/inline.h"
#include "common/reached.h"
#include "server/machine/access/users.h"
#include "server/node/node_internal.h"
#include "server/node/questions/activity.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static void fill_slow_turns(const struct kv_node_turns *turns, Kv__StatusResult *result)
{
    for (size_t i = 0; i < turns->n_slow; i++) {
        const struct kv_slow_turns *slow = &turns->slow[i];

        result->slow_turns += slow->count;
        if (slow->longest_ns / 1000 > result->slowest_turn_us) {
            result->slowest_turn_us = slow->longest_ns / 1000;
            result->slowest_turn_cause = (char *)(uintptr_t)slow->cause;
        }
    }
}

struct memory_parts {
    Kv__MemoryPart parts[KV_MEMORY_PARTS];
    Kv__MemoryPart *pointers[KV_MEMORY_PARTS];
};

static void fill_memory(const struct kv_node_status *status,
                        struct memory_parts *memory,
                        Kv__StatusResult *result)
{
    for (size_t i = 0; i < KV_MEMORY_PARTS; i++) {
        kv__memory_part__init(&memory->parts[i]);
        memory->parts[i].name = (char *)(uintptr_t)status->memory.parts[i].name;
        memory->parts[i].bytes = status->memory.parts[i].bytes;
        memory->pointers[i] = &memory->parts[i];
    }
    result->memory = memory->pointers;
    result->n_memory = KV_MEMORY_PARTS;
    result->memory_limit_bytes = status->memory.limit_bytes;
    result->resident_bytes = status->memory.resident_bytes;
    result->data_room_bytes = status->settings.data_room_bytes;
}

static void answer_status(struct kv_node *node, struct kv_op *op)
{
    Kv__Reply reply = KV__REPLY__INIT;
    Kv__StatusResult result = KV__STATUS_RESULT__INIT;
    struct kv_node_status status;
    struct memory_parts memory;
    Kv__SnapshotProgress progress;
    char state[sizeof status.state + sizeof status.waits_for + 16];

    kv_node_status_get(node, &status);
    snprintf(state,
             sizeof state,
             "%s%s%s",
             status.state,
             status.waits_for[0] ? ", waits for " : "",
             status.waits_for);
    result.cluster_id = status.cluster_id;
    result.node_id = status.node_id;
    result.version = (char *)(uintptr_t)node->options.version;
    result.role = status.role;
    result.state = state;
    result.leader_id = status.leader_id;
    result.leader_address = status.leader_address;
    result.term = status.term;
    result.commit_index = status.commit_index;
    result.applied_index = status.applied_index;
    result.last_index = status.last_index;
    result.revision = status.revision;
    result.oldest_revision = status.oldest_revision;
    result.keys = status.keys;
    result.data_bytes = status.data_bytes;
    result.history_bytes = status.history_bytes;
    result.sessions = status.sessions;
    result.leases = status.leases;
    result.leased_keys = status.leased;
    result.expiring_keys = status.expiring;
    result.cache_keys = status.cache_keys;
    result.evictions = status.evictions;
    result.session_bytes = status.session_bytes;
    result.topics = status.topics;
    result.topic_messages = status.topic_messages;
    result.topic_bytes = status.topic_bytes;
    result.topic_subscriptions = status.topic_subscriptions;
    result.watches = status.watches;
    result.subscription_bytes = status.subscription_bytes;
    result.watches_behind = status.subscriptions_behind;
    result.data_limit_bytes = status.settings.data_bytes;
    result.used_bytes = status.used_bytes;
    result.cluster_time_ms = status.cluster_time_ms;
    result.machine_version = KV_MACHINE_VERSION;
    result.active_machine_version = status.machine_version;
    result.upgrade_waits = status.upgrade_waits;
    result.uptime_ms = status.uptime_ms;
    result.wal_bytes = status.wal_bytes;
    result.snapshot_index = status.snapshot_index;
    result.snapshot_bytes = status.snapshot_bytes;
    result.snapshot_fetch_index = status.snapshot_fetch_index;
    result.snapshot_fetch_bytes = status.snapshot_fetch_bytes;
    result.snapshot_progress = kv_node_snapshot_progress(node, status.node_id, &progress);
    result.auth_mode = kv_machine_users(node->machine)->mode;
    result.shard_mode = status.shard.mode;
    result.shard = status.shard.number;
    fill_slow_turns(&status.turns, &result);
    fill_memory(&status, &memory, &result);
    if (node->options.ops->clients) {
        node->options.ops->clients(node->options.arg, op->request->identity, &result);
    }
    reply.result_case = KV__REPLY__RESULT_STATUS;
    reply.status = &result;
    reply.revision = status.revision;
    kv_node_finish(node, op, &reply);
}

static void start_transfer(struct kv_node *node, struct kv_op *op)
{
    uint64_t to_id = op->request->leader_transfer->node_id;
    Kv__Reply reply = KV__REPLY__INIT;
    int status;

    if (to_id == node->options.node_id && node->replica_status.role == KV_ROLE_LEADER) {
        kv_node_finish(node, op, &reply);
        return;
    }
    status = kv_replica_transfer(node->replica, to_id);
    switch (status) {
    case 0:
        KV_REACHED("transfer");
        kv_node_move(node, op, KV_OP_TRANSFER);
        return;
    case KV_NOT_LEADER:
        kv_node_fail(node, op, status, "only the leader can hand over");
        return;
    /* unreached: seldom do two ask at once */
    case KV_BUSY:
        kv_node_fail(node, op, status, "leadership is being handed over already");
        return;
    default:
        kv_node_fail(node,
                     op,
                     KV_NOT_FOUND,
                     to_id ? "node %" PRIu64
                             " is not a voter that is connected and has a working disk"
                           : "no other voter is connected and has a working disk",
                     to_id);
        return;
    }
}

void kv_node_transfers_changed(struct kv_node *node)
{
    struct kv_op *op;

    if (node->replica_status.role == KV_ROLE_LEADER || node->replica_status.leader_id == 0) {
        return;
    }
    while ((op = node->lists[KV_OP_TRANSFER].first)) {
        Kv__Reply reply = KV__REPLY__INIT;

        kv_node_finish(node, op, &reply);
    }
}

static void start_snapshot(struct kv_node *node, struct kv_op *op)
{
    int status;

    /* The answer may come at once. */
    kv_node_move(node, op, KV_OP_SNAPSHOT);
    status = kv_replica_take_snapshot(node->replica);
    if (status == 0) {
        node->again = true;
    } else if (status == KV_BUSY) {
        kv_node_fail(node,
                     op,
                     status,
                     "a snapshot is being installed, or the last try has failed just now: see the "
                     "log of node %" PRIu64,
                     node->options.node_id);
    } else {
        kv_node_fail(node, op, status, "this node has applied nothing yet");
    }
}

static void answer_usage(struct kv_node *node, struct kv_op *op)
{
    Kv__UsageReportResult result = KV__USAGE_REPORT_RESULT__INIT;
    Kv__Reply reply = KV__REPLY__INIT;

    if (node->options.ops->usage) {
        node->options.ops->usage(node->options.arg, &result);
    }
    reply.result_case = KV__REPLY__RESULT_USAGE_REPORT;
    reply.usage_report = &result;
    kv_node_finish(node, op, &reply);
}

KV_APART void kv_node_admin(struct kv_node *node, struct kv_op *op)
{
    if (!kv_node_permits(node, op)) {
        return;
    }
    switch (op->request->command_case) {
    case KV__REQUEST__COMMAND_LOGIN:
        kv_node_finish(node, op, &(Kv__Reply)KV__REPLY__INIT);
        return;
    case KV__REQUEST__COMMAND_AUTH_REPORT:
        kv_node_answer_trial(node, op);
        return;
    case KV__REQUEST__COMMAND_SHARD_REPORT:
        kv_node_answer_shard_trial(node, op);
        return;
    case KV__REQUEST__COMMAND_LINK_REPORT:
        kv_node_answer_link_report(node, op);
        return;
    case KV__REQUEST__COMMAND_USAGE_REPORT:
        answer_usage(node, op);
        return;
    /* unreached: see tests/integration/activity */
    case KV__REQUEST__COMMAND_ACTIVITY:
        kv_node_ask_activity(node, op);
        return;
    case KV__REQUEST__COMMAND_STATUS:
        answer_status(node, op);
        return;
    case KV__REQUEST__COMMAND_MEMBER_LIST:
        kv_node_answer_members(node, op);
        return;
    case KV__REQUEST__COMMAND_LEADER_TRANSFER:
        start_transfer(node, op);
        return;
    case KV__REQUEST__COMMAND_CLUSTER_UPGRADE:
    case KV__REQUEST__COMMAND_UPGRADE_WITHOUT:
        kv_node_upgrade(node, op);
        return;
    case KV__REQUEST__COMMAND_LINK_READ:
        kv_backlog_read(node, op);
        return;
    case KV__REQUEST__COMMAND_LOG_READ:
        kv_node_log_read(node, op);
        return;
    case KV__REQUEST__COMMAND_MEMBER_ADD:
    case KV__REQUEST__COMMAND_MEMBER_REMOVE:
    case KV__REQUEST__COMMAND_MEMBER_PROMOTE:
    case KV__REQUEST__COMMAND_MEMBER_UPDATE:
        kv_node_change_members(node, op);
        return;
    default:
        KV_ASSERT(op->request->command_case == KV__REQUEST__COMMAND_SNAPSHOT_NOW);
        start_snapshot(node, op);
        return;
    }
}
