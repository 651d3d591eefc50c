#include "server/node/node.h"

#include "common/assert.h"
#include "common/budget.h"
#include "common/log.h"
#include "common/reached.h"
#include "server/machine/events/messages.h"
#include "server/machine/state/allowance.h"
#include "server/machine/store/shards/table.h"
#include "server/node/node_internal.h"
#include "server/node/work/work.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

uint64_t kv_node_now_ns(const struct kv_node *node)
{
    return node->env.clock.ops->now_ns(node->env.clock.clock);
}

struct kv_node_peer *kv_node_peer(struct kv_node *node, uint64_t id)
{
    for (size_t i = 0; i < node->n_peers && id != 0; i++) {
        if (node->peers[i].id == id) {
            return &node->peers[i];
        }
    }
    return NULL;
}

const char *kv_node_client_address(struct kv_node *node, uint64_t id)
{
    const struct kv_node_peer *peer = kv_node_peer(node, id);

    if (id == node->options.node_id) {
        return node->options.client_address;
    }
    return peer ? peer->client_address : "";
}

void kv_node_die(struct kv_node *node, int status, const char *message)
{
    struct kv_error error;

    if (!node->dead) {
        node->dead = true;
        kv_apply_mark_set(node->mark, node->replica_status.applied_index, KV_APPLY_DONE);
        if (node->replica) {
            kv_replica_end(node->replica);
        }
        (void)!kv_error_set(&error, status, "%s", message);
        node->options.ops->fatal(node->options.arg,
                                 status == KV_CORRUPT                                  ? 5
                                 : status == KV_NOT_MEMBER                             ? 7
                                 : status == KV_UNSUPPORTED || status == KV_WRONG_NODE ? 4
                                                                                       : 6,
                                 &error);
    }
}

static void on_fatal(void *arg, const struct kv_error *error)
{
    if (error->status == KV_NOT_MEMBER) {
        kv_node_finish_own_removal(arg);
    }
    kv_node_die(arg, error->status, error->message);
}

static const char *role_name(enum kv_role role)
{
    static const char *const names[] = {
        [KV_ROLE_STARTING] = "unavailable",
        [KV_ROLE_FOLLOWER] = "follower",
        [KV_ROLE_CANDIDATE] = "candidate",
        [KV_ROLE_LEADER] = "leader",
    };

    return names[role];
}

static void on_changed(void *arg)
{
    struct kv_node *node = arg;

    kv_replica_status(node->replica, &node->replica_status);
    kv_node_clock_leads(node);
    kv_node_end_if_data_gone(node);
    kv_node_transfers_changed(node);
    node->read_retry_ms = 0;
    KV_LOG(INFO,
           "node",
           "role",
           "role=%s term=%" PRIu64 " leader=%" PRIu64,
           role_name(node->replica_status.role),
           node->replica_status.term,
           node->replica_status.leader_id);
    node->again = true;
    node->options.ops->changed(node->options.arg);
}

static void on_peer_connected(void *arg, uint64_t peer_id)
{
    struct kv_node *node = arg;

    KV_LOG(INFO, "node", "peer_connected", "peer=%" PRIu64, peer_id);
    kv_node_forget_hashes(node, peer_id);
    node->again = true;
}

static void on_peer_disconnected(void *arg, uint64_t peer_id)
{
    struct kv_node *node = arg;

    KV_LOG(INFO, "node", "peer_disconnected", "peer=%" PRIu64, peer_id);
    kv_node_forward_lost(node, peer_id);
    kv_node_waits_of_peer_left(node, peer_id);
    kv_channels_peer_left(node, peer_id);
    kv_node_questions_peer_left(node, peer_id);
    kv_node_replicas_peer_left(node, peer_id);
}

static void on_peer_info(void *arg, uint64_t peer_id, const struct kv_peer_info *info)
{
    struct kv_node *node = arg;
    struct kv_node_peer *peer = kv_node_peer(node, peer_id);

    if (peer) {
        /* The peer may have lost its connection to this node while the opposite one stayed. Then it
         * has dropped its replies, and this node's waiting pops and filter of channels. */
        kv_node_forward_lost(node, peer_id);
        peer->sent_subscribed = 0;
        peer->machine_version = info->machine_version;
        kv_node_version_heard(node);
        node->again = true;
        snprintf(peer->client_address, sizeof peer->client_address, "%s", info->client_address);
        snprintf(peer->redis_address, sizeof peer->redis_address, "%s", info->redis_address);
        peer->sentinel_port = info->sentinel_port;
        node->options.ops->changed(node->options.arg);
    }
}

/* The node keeps its own copy of the members' list. */
static int copy_members(struct kv_node *node)
{
    size_t n = node->options.n_members;
    struct kv_node_member *members = calloc(n ? n : 1, sizeof *members);

    if (!members) {
        /* The caller's list is not ours to free. */
        node->options.members = NULL;
        node->options.n_members = 0;
        return KV_NO_MEMORY;
    }
    for (size_t i = 0; i < n; i++) {
        size_t size = strlen(node->options.members[i].peer_address) + 1;
        char *address = malloc(size);

        members[i].id = node->options.members[i].id;
        members[i].peer_address = address;
        if (!address) {
            node->options.members = members;
            node->options.n_members = i;
            return KV_NO_MEMORY;
        }
        memcpy(address, node->options.members[i].peer_address, size);
    }
    node->options.members = members;
    return 0;
}

static int64_t time_ms(void *arg)
{
    const struct kv_node *node = arg;

    return node->options.ops->time_ms ? node->options.ops->time_ms(node->options.arg) : 0;
}

static bool has_leader_leases(void *arg)
{
    const struct kv_node *node = arg;

    return kv_machine_settings_of(node->machine)->leader_leases != 0;
}

static int open_replica(struct kv_node *node, struct kv_error *ret_error)
{
    static const struct kv_replica_ops ops = {
        .check_command = kv_node_check_version,
        .apply = kv_node_apply,
        .truncated = kv_node_truncated,
        .peer_added = kv_node_peer_added,
        .peer_removed = kv_node_peer_removed,
        .check_change = kv_node_check_change,
        .voters_max = kv_node_voters_max,
        .has_names = kv_node_has_names,
        .awaits_commits = kv_subscriptions_await_commits,
        .has_leader_leases = has_leader_leases,
        .time_ms = time_ms,
        .read_time_ms = kv_node_read_time_ms,
        .changed = on_changed,
        .receive = kv_node_receive,
        .peer_connected = on_peer_connected,
        .peer_disconnected = on_peer_disconnected,
        .peer_info = on_peer_info,
        .state =
            {
                .bytes = kv_node_state_bytes,
                .load_ns = kv_node_state_load_ns,
                .is_full_cache = kv_node_state_is_full_cache,
                .snapshot_open = kv_node_snapshot_begin,
                .snapshot_read = kv_node_snapshot_read,
                .snapshot_close = kv_node_snapshot_close,
                .restore_open = kv_node_restore_open,
                .restore_feed = kv_node_restore_feed,
                .restore_finish = kv_node_restore_finish,
                .restore_close = kv_node_restore_close,
                .is_making_room = kv_node_is_making_room,
                .snapshot_done = kv_node_snapshot_done,
            },
        .restore_install = kv_node_restore_install,
        .fatal = on_fatal,
    };
    struct kv_replica_member members[KV_MEMBERS_MAX];
    struct kv_replica_options options = {
        .cluster_id = node->options.cluster_id,
        .derive_cluster_id = node->options.derive_cluster_id,
        .cluster_name = node->options.cluster_name,
        .node_id = node->options.node_id,
        .members = members,
        .n_members = node->options.n_members,
        .joined_cluster_id = node->options.joined_cluster_id,
        .peer_address = node->options.peer_address,
        .name = node->options.name,
        .seeds = node->options.seeds,
        .may_rejoin = node->options.may_rejoin,
        .election_timeout_ms = node->options.election_timeout_ms ? node->options.election_timeout_ms
                                                                 : KV_ELECTION_TIMEOUT_MS,
        .heartbeat_ms =
            node->options.heartbeat_ms ? node->options.heartbeat_ms : KV_HEARTBEAT_TIMEOUT_MS,
        .wal_segment_bytes = node->options.wal_segment_bytes,
        .snapshot_log_bytes = node->options.snapshot_log_bytes,
        .snapshot_slice_bytes = node->options.snapshot_slice_bytes,
        .entry_cache_bytes = node->options.entry_cache_bytes,
        .env = &node->env,
        .ops = &ops,
        .arg = node,
    };

    for (size_t i = 0; i < options.n_members; i++) {
        members[i] = (struct kv_replica_member){node->options.members[i].id,
                                                node->options.members[i].peer_address};
    }
    return kv_replica_open(&options, &node->replica, ret_error);
}

int kv_node_open(const struct kv_node_options *options,
                 const struct kv_env *env,
                 struct kv_node **ret_node,
                 struct kv_error *ret_error)
{
    struct kv_node *node = calloc(1, sizeof *node);
    int status;

    KV_ASSERT(options->n_members <= KV_MEMBERS_MAX);
    if (!node) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "no memory for the node");
    }
    node->options = *options;
    node->env = *env;
    node->timer_ms = UINT64_MAX;
    node->clock.wake_ms = UINT64_MAX;
    node->sweep_ms = UINT64_MAX;
    node->repeat_ms = UINT64_MAX;
    node->shard_trial.is_by_command = true;
    node->started_ns = kv_node_now_ns(node);
    kv_arena_init(&node->reads.report.arena, KV_DECODED_BYTES_MAX);
    kv_arena_init(&node->hold_report.arena, KV_DECODED_BYTES_MAX);
    kv_arena_init(&node->channels.counts.report.arena, KV_DECODED_BYTES_MAX);
    kv_arena_init(&node->arena, KV_MULTI_MEMORY_BYTES_MAX);
    kv_watches_init(&node->watches);
    kv_buf_init(&node->large_entry, KV_ENTRY_BYTES_MAX);
    kv_topic_groups_init(&node->topics);
    kv_buf_init(&node->reply_buf, KV_REPLY_FRAME_BYTES_MAX + KV_MIB);
    node->forwards = calloc(KV_FORWARD_MAX, sizeof(struct kv_op *));
    node->forward_next = kv_env_random_u64(&node->env);
    status = copy_members(node);
    status = status ? status : kv_node_open_fiber(node);
    if (status == 0) {
        status = node->forwards ? kv_machine_open(&node->machine) : KV_NO_MEMORY;
    }
    if (status != 0) {
        status = kv_error_set(ret_error, status, "no memory for the node");
    } else {
        kv_machine_on_wake(node->machine, kv_node_woken, node);
        kv_machine_on_unkept_reply(node->machine, kv_node_take_unkept_reply, node);
        kv_machine_on_publish(node->machine, kv_topic_published, node);
        kv_channels_attach(node);
        kv_machine_on_trial(node->machine, kv_node_note_trial, node);
        kv_node_observe_work(node);
        status = open_replica(node, ret_error);
        kv_node_version_heard(node);
    }
    if (status == 0) {
        status = kv_node_check_active(node, kv_machine_version(node->machine), ret_error);
    }
    if (status != 0) {
        kv_node_close(node);
        return status;
    }
    kv_replica_status(node->replica, &node->replica_status);
    kv_machine_observe_scripts(
        node->machine, options->script_observer, node->replica_status.last_index);
    kv_node_shards_follow(node);
    *ret_node = node;
    return 0;
}

void kv_node_close(struct kv_node *node)
{
    if (!node) {
        /* unreached: test_data_directory closes a node that could not open */
        return;
    }
    node->dead = true;
    kv_node_end_pause(node);
    kv_apply_mark_set(node->mark, node->replica_status.applied_index, KV_APPLY_DONE);
    kv_fiber_close(node->fiber);
    node->fiber = NULL;
    kv_node_links_turn(node);
    for (int state = KV_OP_QUEUED; state < KV_OP_STATES; state++) {
        const bool is_begun =
            state == KV_OP_PROPOSED || state == KV_OP_FORWARDED || state == KV_OP_WAITING;

        while (node->lists[state].first) {
            kv_node_fail(node,
                         node->lists[state].first,
                         is_begun ? KV_OUTCOME_UNKNOWN : KV_SHUTTING_DOWN,
                         "the server is closing");
        }
    }
    kv_staging_close(node);
    kv_node_greet_close(node);
    kv_counts_deinit(node);
    kv_pubsub_deinit(node);
    kv_heaps_deinit(&node->subscriptions.heaps);
    kv_watches_deinit(&node->watches);
    kv_topic_groups_deinit(&node->topics);
    kv_replica_close(node->replica);
    for (size_t i = 0; i < node->n_proposals; i++) {
        free(node->proposals[(node->proposals_first + i) % KV_PROPOSALS_MAX].slots);
    }
    kv_node_long_read_close(node);
    kv_machine_close(node->machine);
    kv_node_free_retired(node);
    for (size_t i = 0; i < node->n_peers; i++) {
        kv_buf_deinit(&node->peers[i].replies);
        free(node->peers[i].reply_ids);
        free(node->peers[i].reply_sizes);
        kv_buf_deinit(&node->peers[i].reply_times);
    }
    for (size_t i = 0; i < node->options.n_members; i++) {
        free((void *)(uintptr_t)node->options.members[i].peer_address);
    }
    free((void *)(uintptr_t)node->options.members);
    free(node->forwards);
    free(node->leavings.items);
    free(node->trial.rows);
    free(node->shard_trial.rows);
    kv_shard_table_release(node->shards.table);
    kv_buf_deinit(&node->reply_buf);
    kv_buf_deinit(&node->large_entry);
    kv_arena_deinit(&node->arena);
    kv_arena_deinit(&node->reads.report.arena);
    kv_arena_deinit(&node->hold_report.arena);
    free(node);
}

void kv_node_stop(struct kv_node *node)
{
    static const enum kv_op_state not_begun[] = {
        KV_OP_GATED,    KV_OP_QUEUED,   KV_OP_RENEWAL,       KV_OP_LARGE,    KV_OP_READ,
        KV_OP_ASKED,    KV_OP_INDEXED,  KV_OP_LATER,         KV_OP_UNREAD,   KV_OP_STREAM,
        KV_OP_TRANSFER, KV_OP_UPGRADE,  KV_OP_MEMBERS,       KV_OP_SNAPSHOT, KV_OP_BACKUP,
        KV_OP_LOG_READ, KV_OP_BEHIND,   KV_OP_NO_CREDIT,     KV_OP_NO_ROOM,  KV_OP_FUTURE,
        KV_OP_LIVE,     KV_OP_PROGRESS, KV_OP_PROGRESS_HELD, KV_OP_HELD,     KV_OP_QUESTION,
        KV_OP_REPLICAS};

    if (node->stopping) {
        return;
    }
    node->stopping = true;
    kv_replica_quiesce(node->replica);
    node->stop_deadline_ms = kv_node_now_ns(node) / 1000000 + KV_TRANSFER_TIMEOUT_MS;
    if (node->replica_status.role == KV_ROLE_LEADER) {
        int status = kv_replica_transfer(node->replica, 0);

        KV_LOG(INFO, "node", "hand_over", "status=%s", kv_status_name(status));
    }
    kv_node_fail_waiting(node, "this server is shutting down while the pop waits");
    for (size_t i = 0; i < sizeof not_begun / sizeof not_begun[0]; i++) {
        while (node->lists[not_begun[i]].first) {
            kv_node_fail_stopping(node, node->lists[not_begun[i]].first);
        }
    }
    node->again = true;
    node->options.ops->changed(node->options.arg);
}

/* Stopped when another leads and every write that was under way has its answer, or when that takes
 * too long. */
static void check_stopped(struct kv_node *node)
{
    const struct kv_replica_status *status = &node->replica_status;
    bool has_peers = kv_members_count_voters(kv_replica_members(node->replica)) > 1;
    bool handed_over = !has_peers || status->role != KV_ROLE_LEADER;
    bool late = kv_node_now_ns(node) / 1000000 >= node->stop_deadline_ms;

    if (!node->stopping || node->stop_told) {
        return;
    }
    if (late || status->cluster_id == 0 ||
        (handed_over && node->n_ops == 0 && node->n_backup_reads == 0 && status->idle &&
         (status->leader_id != 0 || !has_peers))) {
        node->stop_told = true;
        KV_REACHED("stopped");
        node->options.ops->stopped(node->options.arg);
    }
}

static void arm_timer(struct kv_node *node)
{
    uint64_t deadline = kv_replica_deadline_ms(node->replica);

    if (node->again || node->stopping) {
        deadline = node->again ? 0 : kv_node_now_ns(node) / 1000000 + 1;
    }
    if (node->n_ops > 0 && node->expire_ms < deadline) {
        deadline = node->expire_ms;
    }
    if (kv_subscriptions_wake_ms(node) < deadline) {
        deadline = kv_subscriptions_wake_ms(node);
    }
    if (kv_node_backups_wake_ms(node) < deadline) {
        deadline = kv_node_backups_wake_ms(node);
    }
    if (node->led_term != 0 && node->clock.wake_ms < deadline) {
        deadline = node->clock.wake_ms;
    }
    if (node->flow.wake_ms != 0 && node->flow.wake_ms < deadline) {
        deadline = node->flow.wake_ms;
    }
    if (node->packing.wake_ms != 0 && node->packing.wake_ms < deadline) {
        deadline = node->packing.wake_ms;
    }
    if (node->reads.wake_ms != 0 && node->reads.wake_ms < deadline) {
        deadline = node->reads.wake_ms;
    }
    if (node->greeting.wake_ms != 0 && node->greeting.wake_ms < deadline) {
        deadline = node->greeting.wake_ms;
    }
    if (deadline != node->timer_ms) {
        node->timer_ms = deadline;
        node->env.clock.ops->set_timer(node->env.clock.clock, deadline);
    }
}

/* Memory that nobody can see any more is freed in small pieces, in idle turns, too. */
static void tend_machine(struct kv_node *node)
{
    if (node->n_ops == 0 && !kv_node_is_paused(node) && kv_machine_reclaim(node->machine)) {
        node->again = true;
    }
}

/* A paused entry may use this buffer. */
static void trim_reply_buffer(struct kv_node *node)
{
    if (kv_budget_is_idle() && !kv_node_is_paused(node)) {
        kv_buf_clear(&node->reply_buf);
        (void)kv_buf_trim(&node->reply_buf, KV_CONNECTION_KEEP_BYTES);
    }
}

static void serve_from_state(struct kv_node *node)
{
    /* A turn without requests and subscriptions saves two reads of the clock. */
    const bool has_work = node->n_ops > 0 || node->subscriptions.n > 0;

    kv_node_shards_follow(node);
    kv_node_links_turn(node);
    kv_node_greet_turn(node);
    kv_node_holds_turn(node);
    kv_node_cache_begin_turn(node);
    kv_node_serve_reads(node);
    kv_hold_turn(node);
    kv_node_cache_turn(node);
    kv_node_long_reads_turn(node);
    kv_node_serve_streams(node);
    kv_node_backups_turn(node);
    if (has_work || node->n_ops > 0) {
        kv_node_spent(node, "streams");
    }
    kv_subscriptions_turn(node);
    if (node->shards.table || node->pubsub.feeds) {
        kv_pubsub_turn(node);
    }
    kv_counts_turn(node);
    kv_node_progress_turn(node);
    kv_node_shards_turn(node);
    if (has_work) {
        kv_node_spent(node, "subscriptions");
    }
}

static void lead(struct kv_node *node)
{
    if (!kv_node_bootstrap_turn(node)) {
        return;
    }
    kv_node_version_turn(node);
    kv_node_members_turn(node);
    if (kv_node_waits_turn(node) && kv_flow_opens(node)) {
        kv_node_epoch_turn(node);
        kv_node_propose(node);
    }
    kv_node_clock_turn(node);
    kv_node_room_turn(node);
    kv_node_data_room_turn(node);
    kv_node_history_turn(node);
    kv_counts_lead(node);
}

static void note_caught_up(struct kv_node *node)
{
    if (!node->has_caught_up && kv_node_is_serving(node)) {
        node->has_caught_up = true;
        node->options.ops->changed(node->options.arg);
    }
}

void kv_node_turn(struct kv_node *node)
{
    if (node->dead) {
        return;
    }
    kv_node_begin_turn(node);
    node->again = false;
    node->flow.wake_ms = node->reads.wake_ms = 0;
    kv_replica_status(node->replica, &node->replica_status);
    kv_node_stamp_entries(node);
    if (!kv_node_memory_turn(node)) {
        return;
    }
    kv_node_clock_leads(node);
    kv_node_gates_turn(node);
    kv_node_waits_follow(node);
    kv_counts_join_writes(node);
    if (node->replica_status.role == KV_ROLE_LEADER) {
        lead(node);
    } else {
        kv_node_version_follow(node);
        kv_node_members_turn(node);
        kv_node_renewals_follow(node);
        kv_node_large_writes_follow(node);
        kv_node_repeats_follow(node);
        kv_node_forward(node);
    }
    if (node->large_entry.data && !node->lists[KV_OP_QUEUED].first &&
        !node->lists[KV_OP_LARGE].first) {
        /* Its write has ended or was forwarded. */
        kv_buf_deinit(&node->large_entry);
        node->large_entry_bytes = 0;
    }
    kv_channels_send_subscribed(node);
    kv_node_start_reads(node);
    kv_node_spent(node, "propose");
    if (kv_replica_turn(node->replica)) {
        node->again = true;
    }
    kv_node_spent(node, "log");
    if (node->dead) {
        return;
    }
    if (kv_node_is_paused(node)) {
        kv_topic_flush(node);
    } else {
        serve_from_state(node);
    }
    kv_node_expire(node);
    kv_staging_turn(node);
    kv_node_flush_replies(node);
    tend_machine(node);
    trim_reply_buffer(node);
    kv_node_spent(node, "reclaim");
    kv_replica_status(node->replica, &node->replica_status);
    kv_node_replicas_turn(node);
    kv_flow_turn(node);
    note_caught_up(node);
    node->again = node->again || kv_node_waits_are_held(node);
    check_stopped(node);
    arm_timer(node);
    kv_node_end_turn(node);
}

void kv_node_on_timer(struct kv_node *node)
{
    node->timer_ms = UINT64_MAX;
    if (!node->dead) {
        kv_replica_on_time(node->replica);
    }
}

/* This node's disk, or as the leader sees it those of a majority. */
static bool is_short(const struct kv_replica_status *status)
{
    return status->room < KV_ROOM_ENOUGH || (status->role == KV_ROLE_LEADER && !status->has_room);
}

static void fill_replica_status(struct kv_node *node, struct kv_node_status *ret_status)
{
    const struct kv_replica_status *status = &node->replica_status;

    ret_status->cluster_id = status->cluster_id;
    ret_status->leader_id = status->leader_id;
    snprintf(ret_status->leader_address,
             sizeof ret_status->leader_address,
             "%s",
             kv_node_client_address(node, status->leader_id));
    snprintf(ret_status->role, sizeof ret_status->role, "%s", role_name(status->role));
    ret_status->serving = kv_node_is_serving(node);
    ret_status->has_caught_up = node->has_caught_up;
    ret_status->allowance_bytes = kv_allowance_bytes(kv_machine_settings_of(node->machine));
    snprintf(ret_status->state,
             sizeof ret_status->state,
             "%s",
             node->stopping                     ? "stopping"
             : status->is_data_gone             ? "data-gone"
             : node->unfit_index != 0           ? "corrupt"
             : status->stall.blocks_reads       ? "disk-stalled"
             : is_short(status)                 ? "no-space"
             : ret_status->serving              ? "serving"
             : status->cluster_id == 0          ? "founding"
             : status->role == KV_ROLE_STARTING ? "starting"
             : status->leader_id == 0           ? "no-leader"
                                                : "starting");
    snprintf(ret_status->waits_for, sizeof ret_status->waits_for, "%s", status->waits_for);
    ret_status->term = status->term;
    ret_status->commit_index = status->commit_index;
    ret_status->cluster_commit_index = status->cluster_commit_index;
    ret_status->applied_index = status->applied_index;
    ret_status->last_index = status->last_index;
    ret_status->elections = status->elections;
    ret_status->confirm_rounds = status->confirm_rounds;
    ret_status->has_leader_lease = kv_replica_has_lease(node->replica);
    ret_status->wal_bytes = status->wal.disk_bytes;
    ret_status->snapshot_index = status->snapshot_index;
    ret_status->snapshot_bytes = status->snapshot_bytes;
    ret_status->snapshots_taken = status->snapshots_taken;
    ret_status->snapshots_installed = status->snapshots_installed;
    ret_status->snapshot_fetch_index = status->fetch_index;
    ret_status->snapshot_fetch_bytes = status->fetch_bytes;
    ret_status->snapshot_progress =
        kv_replica_snapshot_progress(node->replica, node->options.node_id);
    ret_status->wal_syncs = status->wal.syncs;
    ret_status->wal_overlapped_syncs = status->wal.overlapped_syncs;
    ret_status->wal_sync_ns_total = status->wal.sync_ns_total;
    ret_status->wal_sync_ns_max = status->wal.sync_ns_max;
    memcpy(
        ret_status->wal_sync_counts, status->wal.sync_counts, sizeof ret_status->wal_sync_counts);
    ret_status->stall = status->stall;
    ret_status->is_data_gone = status->is_data_gone;
    ret_status->disk_free_bytes = status->disk_free_bytes;
    ret_status->disk_reserve_bytes = status->disk_reserve_bytes;
}

bool kv_node_is_overfull(const struct kv_node *node)
{
    return node->replica_status.role == KV_ROLE_LEADER && !kv_node_is_paused(node) &&
           kv_machine_is_overfull(node->machine);
}

/* unreached: the threads of the network ask for it, see test_answers */
int64_t kv_node_revision(const struct kv_node *node)
{
    return kv_machine_revision(node->machine);
}

static void fill_channel_status(const struct kv_node *node, struct kv_node_status *ret_status)
{
    ret_status->topic_subscriptions = node->topics.n_subscriptions + node->channels.n_subscribers;
    ret_status->topic_patterns = node->topics.n_patterns + node->channels.n_patterns;
    ret_status->topic_deliveries = node->topics.messages + node->channels.messages;
    ret_status->topic_gaps = node->topics.gaps;
    ret_status->tracked_keys = node->channels.n_keys;
    ret_status->tracked_items = node->channels.n_items;
    ret_status->tracked_prefixes = node->channels.n_prefixes;
}

static int64_t restored_revision(const struct kv_node *node)
{
    const uint64_t index = kv_machine_applied_index(node->machine);

    return index > 0 && index >= node->restored_index ? kv_machine_restored_revision(node->machine)
                                                      : -1;
}

static void fill_machine_stats(const struct kv_node *node, struct kv_node_status *ret_status)
{
    struct kv_machine_stats stats;

    kv_machine_stats(node->machine, &stats);
    ret_status->keys = stats.keys;
    ret_status->data_bytes = stats.data_bytes;
    ret_status->history_bytes = stats.history_bytes;
    ret_status->used_bytes = stats.used_bytes;
    ret_status->history_versions = stats.versions;
    ret_status->sessions = stats.sessions;
    ret_status->session_bytes = stats.session_bytes;
    ret_status->staged_bytes = stats.staged_bytes;
    ret_status->waiters = stats.waiters;
    ret_status->leases = stats.leases;
    ret_status->expiring = stats.expiring;
    ret_status->leased = stats.leased;
    ret_status->cache_keys = stats.cache_keys;
    ret_status->evictions = stats.evictions;
    ret_status->keyspace = stats.keyspace;
    ret_status->scripts = stats.scripts;
    ret_status->libraries = stats.libraries;
    ret_status->functions = stats.functions;
    ret_status->script_bytes = stats.script_bytes;
    ret_status->lateness = stats.lateness;
    ret_status->key_writes = stats.key_writes;
    ret_status->key_deletions = stats.key_deletions;
    ret_status->topics = stats.topics;
    ret_status->topic_messages = stats.topic_messages;
    ret_status->topic_bytes = stats.topic_bytes;
    ret_status->unreclaimed_bytes = stats.unreclaimed_bytes;
}

void kv_node_status_get(struct kv_node *node, struct kv_node_status *ret_status)
{
    memset(ret_status, 0, sizeof *ret_status);
    kv_replica_status(node->replica, &node->replica_status);
    fill_machine_stats(node, ret_status);
    fill_replica_status(node, ret_status);
    ret_status->machine_version = kv_machine_version(node->machine);
    ret_status->awaits_version = kv_node_awaits_version(node);
    kv_node_look_at_members(node, ret_status);
    kv_node_upgrade_waits(node, ret_status->upgrade_waits, sizeof ret_status->upgrade_waits);
    ret_status->node_id = node->options.node_id;
    ret_status->revision = kv_machine_revision(node->machine);
    ret_status->oldest_revision = kv_machine_oldest_revision(node->machine);
    ret_status->restored_revision = restored_revision(node);
    ret_status->cluster_time_ms = kv_machine_cluster_time_ms(node->machine);
    ret_status->keyspace.unsaved_revisions =
        (uint64_t)(ret_status->revision -
                   kv_node_saved_revision(node, ret_status->snapshots_taken));
    fill_channel_status(node, ret_status);
    kv_node_shards_status(node, &ret_status->shard);
    kv_node_memory_report(node, &ret_status->memory);
    ret_status->entries_proposed = node->entries_proposed;
    ret_status->commands_proposed = node->commands_proposed;
    ret_status->commands_applied = node->commands_applied;
    ret_status->reads_served = node->reads_served;
    ret_status->forwarded = node->forwarded;
    ret_status->requests_waiting = node->n_ops;
    ret_status->request_bytes_waiting = node->ops_bytes;
    ret_status->streams = node->lists[KV_OP_STREAM].count;
    ret_status->subscriptions = node->subscriptions.n;
    ret_status->subscription_bytes = kv_subscriptions_bytes(node);
    ret_status->subscriptions_behind = node->lists[KV_OP_BEHIND].count +
                                       node->lists[KV_OP_NO_CREDIT].count +
                                       node->lists[KV_OP_NO_ROOM].count;
    ret_status->subscription_items = node->subscriptions.items;
    ret_status->subscriptions_lost = node->subscriptions.lost;
    ret_status->subscriptions_crowded = node->subscriptions.crowded;
    ret_status->watches = node->watches.n;
    ret_status->watch_events = node->watches.events;
    ret_status->turn_ns_max = node->turn_ns_max;
    ret_status->turns = node->turns;
    memcpy(ret_status->delayed_ns, node->flow.delayed_ns, sizeof ret_status->delayed_ns);
    ret_status->uptime_ms = (kv_node_now_ns(node) - node->started_ns) / 1000000;
    ret_status->settings = *kv_machine_settings_of(node->machine);
    /* What is not active yet is refused by a gate, which says why. */
    ret_status->settings.version = KV_MACHINE_VERSION;
}

/* unreached: the metrics page does it, see test_http_port */
void kv_node_forget_longest_turn(struct kv_node *node)
{
    node->turn_ns_max = 0;
}
