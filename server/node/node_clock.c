/* Cluster time (docs/internals/write-path.md): only the log knows it. The leader counts on from the
 * last logged time by its own monotonic clock, and writes it into each entry; when nothing else is
 * proposed, and the machine has something due, or any deadline at all for a second, it proposes an
 * empty one. A cluster without deadlines stays idle. */
#include "common/assert.h"
#include "server/node/node_internal.h"

#include <stdlib.h>

/* After a proposal that was not taken: the log or the window is full. */
enum { RETRY_MS = 10 };

enum {
    MS_NS = 1000000,
    /* Of the core's time, for entries without commands. */
    EXPIRY_PERCENT = 66,
    /* An entry that took longer was interrupted: that says nothing about the next one. */
    EXPIRY_TOOK_MAX_NS = 5 * MS_NS,
};

int64_t kv_node_cluster_time_ms(const struct kv_node *node)
{
    return node->clock.base_ms + (int64_t)((kv_node_now_ns(node) - node->clock.base_ns) / 1000000);
}

static void rebase(struct kv_node *node)
{
    node->clock.base_ms = kv_machine_cluster_time_ms(node->machine);
    node->clock.base_ns = kv_node_now_ns(node);
}

int64_t kv_node_read_time_ms(void *arg)
{
    const struct kv_node *node = arg;

    /* With full or stalled disks nothing expires, and reads must go on. */
    return node->led_term != 0 && node->replica_status.can_write &&
                   !node->replica_status.stall.blocks_writes &&
                   kv_machine_version(node->machine) >= 11
               ? kv_node_cluster_time_ms(node)
               : 0;
}

void kv_node_clock_leads(struct kv_node *node)
{
    uint64_t term = node->replica_status.role == KV_ROLE_LEADER ? node->replica_status.term : 0;

    if (term != 0 && term != node->led_term) {
        rebase(node);
        node->led_index = node->replica_status.last_index;
        node->clock.proposed_ms = node->clock.base_ms;
        node->clock.expiring_wanted = 1;
        node->clock.expiring_took_ns = 0;
        node->clock.epoch_due_ms = 0;
        kv_node_renewals_lead(node);
    }
    node->led_term = term;
}

/* The newest entry has not ended all that was due by its time. */
static bool has_left_some(const struct kv_node *node)
{
    return kv_machine_next_due_ms(node->machine) <= kv_machine_cluster_time_ms(node->machine);
}

void kv_node_clock_applied(struct kv_node *node, uint64_t began_ns)
{
    /* Entries of former leaders that we had not applied when we began to lead. */
    if (node->led_term != 0 &&
        kv_machine_cluster_time_ms(node->machine) > kv_node_cluster_time_ms(node)) {
        rebase(node);
    }
    /* It has left some of what is due: the next ones go at once, not when something else wakes the
     * node. */
    if (node->led_term != 0 && has_left_some(node)) {
        node->again = true;
        node->clock.expiring_wanted = node->clock.expiring_wanted < KV_EXPIRING_ENTRIES_MAX
                                          ? node->clock.expiring_wanted + 1
                                          : KV_EXPIRING_ENTRIES_MAX;
        if (node->applying.slot == 0) {
            const uint64_t took_ns = kv_node_now_ns(node) - began_ns;

            node->clock.expiring_took_ns =
                took_ns < EXPIRY_TOOK_MAX_NS ? took_ns : EXPIRY_TOOK_MAX_NS;
        }
    } else {
        node->clock.expiring_wanted = 1;
        node->clock.expiring_took_ns = 0;
    }
}

/* Entries without commands that are under way. */
static unsigned count_expiring(const struct kv_node *node)
{
    unsigned n = 0;

    for (size_t i = 0; i < node->n_proposals; i++) {
        n += node->proposals[(node->proposals_first + i) % KV_PROPOSALS_MAX].is_of_time;
    }
    return n;
}

/* When the next entry must be there, in cluster time. */
static int64_t next_entry_ms(const struct kv_node *node, int64_t due_ms)
{
    int64_t next_ms = node->clock.proposed_ms + KV_TIME_LOG_MS;

    if (due_ms > node->clock.proposed_ms) {
        return due_ms < next_ms ? due_ms : next_ms;
    }
    if (node->n_proposals == 0) {
        return due_ms;
    }
    /* An entry with that time is under way, or has left some. Those with commands end few, so that
     * their clients wait little; then some without are due. */
    return kv_machine_cluster_time_ms(node->machine) >= due_ms &&
                   count_expiring(node) < node->clock.expiring_wanted
               ? due_ms
               : next_ms;
}

/* Entries without commands leave time for others. Returns the cluster time of the next one. */
static int64_t paced_ms(const struct kv_node *node, int64_t at_ms)
{
    int64_t free_ms;

    if (node->clock.expiring_free_ns <= kv_node_now_ns(node)) {
        return at_ms;
    }
    free_ms = node->clock.base_ms +
              (int64_t)((node->clock.expiring_free_ns - node->clock.base_ns) / MS_NS);
    return at_ms > free_ms ? at_ms : free_ms + 1;
}

/* Charges the entry with what the last one took. Timers have whole milliseconds, so a millisecond
 * that was left unused counts, too. */
static void note_expiring(struct kv_node *node)
{
    const uint64_t now_ns = kv_node_now_ns(node);
    const uint64_t least_ns = MS_NS / KV_EXPIRING_ENTRIES_PER_MS;
    const uint64_t cost_ns = node->clock.expiring_took_ns * 100 / EXPIRY_PERCENT;

    if (node->clock.expiring_free_ns + MS_NS < now_ns) {
        node->clock.expiring_free_ns = now_ns - MS_NS;
    }
    node->clock.expiring_free_ns += cost_ns > least_ns ? cost_ns : least_ns;
}

/* The monotonic time, in ms, at which the cluster time is reached. */
static uint64_t wake_ms(const struct kv_node *node, int64_t at_ms)
{
    return (node->clock.base_ns + (uint64_t)(at_ms - node->clock.base_ms) * 1000000 + 999999) /
           1000000;
}

/* Renewals that were due by now have not found room. */
static void wake_for_renewals(struct kv_node *node, int64_t now_ms)
{
    const int64_t due_ms = kv_node_renewals_due_ms(node);
    const int64_t at_ms = due_ms > now_ms ? due_ms : now_ms + RETRY_MS;

    if (due_ms != INT64_MAX && wake_ms(node, at_ms) < node->clock.wake_ms) {
        node->clock.wake_ms = wake_ms(node, at_ms);
    }
}

void kv_node_clock_turn(struct kv_node *node)
{
    int64_t due_ms = kv_machine_next_due_ms(node->machine);
    int64_t now_ms = kv_node_cluster_time_ms(node);
    int64_t at_ms;

    KV_ASSERT(node->led_term != 0);
    node->clock.wake_ms = UINT64_MAX;
    wake_for_renewals(node, now_ms);
    if (due_ms == INT64_MAX) {
        return;
    }
    at_ms = paced_ms(node, next_entry_ms(node, due_ms));
    if (now_ms >= at_ms) {
        if (kv_node_propose_time(node)) {
            note_expiring(node);
            at_ms = now_ms + KV_TIME_LOG_MS;
            node->again = node->again || has_left_some(node);
        } else {
            at_ms = now_ms + RETRY_MS;
        }
    }
    if (wake_ms(node, at_ms) < node->clock.wake_ms) {
        node->clock.wake_ms = wake_ms(node, at_ms);
    }
}

void kv_node_epoch_turn(struct kv_node *node)
{
    const struct kv_machine_settings *settings = kv_machine_settings_of(node->machine);
    const int64_t now_ms = kv_node_cluster_time_ms(node);
    int64_t epoch_ms;

    if (now_ms < node->clock.epoch_due_ms || settings->version < 7 || !node->options.ops->time_ms) {
        return;
    }
    epoch_ms = node->options.ops->time_ms(node->options.arg) - now_ms;
    if (kv_node_cluster_time_ms(node) > now_ms + KV_EPOCH_DRIFT_MS / 4) {
        return; /* the thread was paused between the two clocks */
    }
    if (epoch_ms < 0 || llabs(epoch_ms - (int64_t)settings->epoch_ms) <= KV_EPOCH_DRIFT_MS ||
        kv_node_propose_setting(node, "epoch", (uint64_t)epoch_ms, false)) {
        node->clock.epoch_due_ms = now_ms + KV_TIME_LOG_MS;
    }
}
