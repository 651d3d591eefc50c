/* The node follows the machine's table of slots, and shows it. */
#include "server/machine/commands/shards/move_pace.h"
#include "server/machine/commands/shards/slots.h"
#include "server/node/node_internal.h"

#include <string.h>

/* The interval of kv_node_save_shard() grows with the state, so it adds at most 1 MB/s of work. */
enum { SAVE_INTERVAL_MS = 10000, SAVE_BYTES_PER_MS = 1000 };

/* ---------------------------------------------------------------- changes */

const struct kv_shard_table *kv_node_shard_table(const struct kv_node *node)
{
    return node->shards.table;
}

static bool has_same_rules(const struct kv_shard_table *a, const struct kv_shard_table *b)
{
    return a && b && a->mode == b->mode && a->number == b->number &&
           a->needs_repair == b->needs_repair &&
           memcmp(&a->homes, &b->homes, sizeof a->homes) == 0 &&
           memcmp(a->states, b->states, sizeof a->states) == 0;
}

/* Returns whether a slot is served no longer. */
static bool add_lost(struct kv_node_shards *shards, const struct kv_shard_table *next)
{
    unsigned any = 0;

    for (size_t i = 0; shards->table && next && i < KV_SLOT_SET_BYTES; i++) {
        const uint8_t lost = shards->table->served.bits[i] & (uint8_t)~next->served.bits[i];

        shards->lost.bits[i] |= lost;
        any |= lost;
    }
    return any != 0;
}

static void change_rules(struct kv_node *node, const struct kv_shard_table *next)
{
    struct kv_node_shards *shards = &node->shards;

    if (add_lost(shards, next)) {
        shards->has_lost = true;
        kv_tracking_flush(node);
    }
    if (!next) {
        kv_trial_clear(&node->shard_trial);
    }
    shards->has_incoming = next && !next->needs_repair &&
                           memchr(next->states, KV__SLOT_STATE__SLOT_INCOMING, KV_SLOTS);
    shards->n_changes++;
    shards->release_ms = 0;
    kv_watch_forget_piece(node);
}

void kv_node_shards_follow(struct kv_node *node)
{
    struct kv_node_shards *shards = &node->shards;
    const struct kv_shard_table *next = kv_machine_shard_table(node->machine);

    shards->is_founding = node->options.is_sharded && kv_machine_applied_index(node->machine) == 0;
    /* A node that has dropped its state for a snapshot is still a part of its shard. */
    if (next == shards->table || node->memory.has_no_state) {
        return;
    }
    if (!has_same_rules(shards->table, next)) {
        change_rules(node, next);
    }
    kv_shard_table_release(shards->table);
    shards->table = kv_shard_table_hold(next);
    kv_machine_on_slot_trial(node->machine, kv_node_note_shard_trial, node);
}

/* Live subscriptions get all earlier items first: a fence would end them without these, and a
 * takeover compacts the history. */
void kv_node_shards_begin_command(struct kv_node *node)
{
    unsigned steps;

    kv_machine_expire_before_command(node->machine);
    kv_watch_note(node);
    node->slice.noted_revision = kv_machine_revision(node->machine);
    steps = kv_fiber_allow(0);
    kv_watch_flush(node);
    kv_topic_flush(node);
    (void)kv_fiber_allow(steps);
}

void kv_node_shards_end_command(struct kv_node *node)
{
    const unsigned steps = kv_fiber_allow(0);

    /* The records of a final piece are no events, and the takeover has compacted them. */
    if (node->slice.noted_revision < kv_machine_oldest_revision(node->machine)) {
        node->slice.noted_revision = kv_machine_oldest_revision(node->machine);
    }
    kv_node_shards_follow(node);
    (void)kv_fiber_allow(steps);
}

void kv_node_shards_turn(struct kv_node *node)
{
    struct kv_node_shards *shards = &node->shards;

    if (shards->has_lost && !kv_subscriptions_unchecked(node)) {
        shards->has_lost = false;
        shards->lost = (struct kv_slot_set){0};
    }
}

/* unreached: the simulator has no logins; test_redis_topology.py checks it */
void kv_node_save_shard(struct kv_node *node, uint64_t index)
{
    struct kv_node_shards *shards = &node->shards;
    const struct kv_replica_status *status = &node->replica_status;
    struct kv_machine_stats stats;
    uint64_t now_ms;

    if (!shards->table || shards->table->n_shards < 2 || status->snapshot_index >= index ||
        status->room != KV_ROOM_ENOUGH || !kv_node_is_serving(node) || kv_node_is_paused(node)) {
        return;
    }
    now_ms = kv_node_now_ns(node) / 1000000;
    if (now_ms >= shards->save_ms && kv_replica_take_snapshot(node->replica) == 0) {
        kv_machine_stats(node->machine, &stats);
        shards->save_ms = now_ms + SAVE_INTERVAL_MS + stats.used_bytes / SAVE_BYTES_PER_MS;
    }
}

/* ---------------------------------------------------------------- what others see */

void kv_node_shards_status(const struct kv_node *node, struct kv_shard_status *ret_status)
{
    const struct kv_shards *shards = kv_machine_shards(node->machine);
    const struct kv_shard_table *table = node->shards.table;
    const struct kv_slot_count *counts;

    if (!table) {
        return;
    }
    *ret_status = (struct kv_shard_status){.mode = table->mode,
                                           .number = table->number,
                                           .held = node->shards.n_held,
                                           .broken_links = kv_node_count_broken_links(node),
                                           .relayed = node->pubsub.n_relayed,
                                           .feed_gaps = node->pubsub.n_gaps};
    if (!shards) {
        return;
    }
    counts = shards->by_state;
    ret_status->hidden_keys = kv_shards_hidden(shards).keys;
    ret_status->move_keys = counts[KV__SLOT_STATE__SLOT_LEAVING].keys +
                            counts[KV__SLOT_STATE__SLOT_FENCED].keys +
                            counts[KV__SLOT_STATE__SLOT_INCOMING].keys;
    ret_status->keys = counts[KV__SLOT_STATE__SLOT_OWNED].keys + ret_status->move_keys +
                       counts[KV__SLOT_STATE__SLOT_AWAY].keys - ret_status->hidden_keys;
    ret_status->move_lag = kv_move_pace_of(node->machine).lag;
    ret_status->move_write_rate = kv_move_pace_of(node->machine).write_rate;
    ret_status->controller_age_ms =
        (node->led_term != 0 ? kv_node_cluster_time_ms(node)
                             : kv_machine_cluster_time_ms(node->machine)) -
        shards->controller_ms;
}

static void fill_member(struct kv_node *node, uint64_t id, Kv__ShardMember *ret_member)
{
    const struct kv_node_peer *peer = kv_node_peer(node, id);
    const char *redis_address = id == node->options.node_id ? node->options.redis_address
                                : peer                      ? peer->redis_address
                                                            : NULL;

    kv__shard_member__init(ret_member);
    ret_member->node_id = id;
    ret_member->client_address = (char *)(uintptr_t)kv_node_client_address(node, id);
    ret_member->redis_address = (char *)(uintptr_t)(redis_address ? redis_address : "");
    ret_member->reachable = kv_replica_is_connected(node->replica, id);
}

void kv_node_finish_shard_get(struct kv_node *node, struct kv_op *op, Kv__Reply *reply)
{
    const struct kv_members *members = kv_replica_members(node->replica);
    Kv__ShardMember list[KV_MEMBERS_MAX], *pointers[KV_MEMBERS_MAX];
    Kv__Shard *self = reply->shard_get->self; /* also its entry in the map */

    for (size_t i = 0; i < members->n; i++) {
        fill_member(node, members->list[i].id, &list[i]);
        pointers[i] = &list[i];
    }
    self->cluster_id = node->replica_status.cluster_id;
    self->leader_id = node->replica_status.leader_id;
    self->members = pointers;
    self->n_members = members->n;
    /* NOLINTNEXTLINE(clang-analyzer-core.StackAddressEscape): nobody reads a finished reply */
    kv_node_finish(node, op, reply);
}
