#include "server/node/subscriptions/counts.h"

#include "common/math/min_max.h"
#include "proto/bytes.h"
#include "server/machine/commands/cluster/topic.h"
#include "server/node/node_internal.h"

enum {
    WAIT_MS = 1000,   /* of a subscriber */
    AGAIN_MS = 200,   /* between two tries of a report */
    SILENT_MS = 5000, /* then the leader removes the numbers of a member */
    LOOK_MS = 500,
    ROWS_MAX = 1024, /* of a report: about 1 ms to apply */
    NAMES_BYTES_MAX = 128 * KV_KIB,
    WAITERS_PER_TURN = 2048,
};

static uint64_t now_ms(const struct kv_node *node)
{
    return kv_node_now_ns(node) / 1000000;
}

static struct kv_subscribed_name name_of(const struct kv_audience *audience)
{
    return (struct kv_subscribed_name){
        (Kv__SubscriberKind)(audience->name.scope - KV_LISTENS_TO_CHANNEL), audience->name.text};
}
_Static_assert(KV_LISTENS_TO_CHANNEL + KV__SUBSCRIBER_KIND__OF_PATTERN == KV_LISTENS_TO_PATTERN &&
                   KV_LISTENS_TO_CHANNEL + KV__SUBSCRIBER_KIND__OF_SHARD_CHANNEL ==
                       KV_LISTENS_TO_SHARD,
               "kinds and scopes have one order");

static uint64_t count_in_table(const struct kv_node *node, const struct kv_audience *audience)
{
    return kv_subscribers_count(
        kv_machine_subscribers(node->machine), name_of(audience), node->options.node_id);
}

/* ---------------------------------------------------------------- changes */

static void set_uncounted(struct kv_counts *counts, struct kv_audience *audience, bool is_uncounted)
{
    counts->n_uncounted += (size_t)is_uncounted - audience->is_uncounted;
    audience->is_uncounted = is_uncounted;
}

/* May free the audience. */
static void forget_change(struct kv_node *node, struct kv_audience *audience)
{
    kv_dlist_remove(&node->channels.counts.changed, &audience->in_changed);
    audience->change = 0;
    kv_audience_release(node, audience);
}

void kv_counts_change(struct kv_node *node, struct kv_audience *audience)
{
    struct kv_counts *counts = &node->channels.counts;

    if (!counts->is_active) {
        return;
    }
    if (audience->change == 0) {
        audience->change = ++counts->n_changes;
        kv_dlist_append(&counts->changed, &audience->in_changed);
        node->again = true;
    } else if (audience->n_counted == 0 && !audience->was_reported) {
        /* So the list stays short while no report is applied. */
        forget_change(node, audience);
    }
}

static void change_all(struct kv_node *node)
{
    const struct kv_names *names = &node->channels.names;

    for (struct kv_name *name = NULL; (name = kv_names_next(names, name));) {
        struct kv_audience *audience = (struct kv_audience *)name;

        if (name->scope >= KV_LISTENS_TO_CHANNEL && name->scope <= KV_LISTENS_TO_SHARD &&
            audience->n_counted > 0) {
            kv_counts_change(node, audience);
        }
    }
}

/* ---------------------------------------------------------------- reports */

struct rows {
    Kv__SubscribersSet__Row all[ROWS_MAX];
    Kv__SubscribersSet__Row *pointers[ROWS_MAX];
};

/* Takes the oldest changes that the table lacks. Returns the first audience that is left. */
static const struct kv_audience *
add_rows(struct kv_node *node, Kv__SubscribersSet *set, struct rows *rows)
{
    struct kv_counts *counts = &node->channels.counts;
    size_t bytes = 0, n = 0;

    set->rows = rows->pointers;
    KV_DLIST_FOR_EACH (audience, &counts->changed, struct kv_audience, in_changed) {
        Kv__SubscribersSet__Row *row = &rows->all[set->n_rows];

        if (n++ == ROWS_MAX || bytes >= NAMES_BYTES_MAX) {
            return audience;
        }
        set_uncounted(counts, audience, false);
        if (audience->n_counted != (set->resets ? 0 : count_in_table(node, audience))) {
            kv__subscribers_set__row__init(row);
            row->kind = name_of(audience).kind;
            row->name = kv_proto_of_slice(audience->name.text);
            row->count = audience->n_counted;
            set->rows[set->n_rows++] = row;
            bytes += row->name.len;
            audience->was_reported = true;
        }
    }
    return NULL;
}

static void report(struct kv_node *node, const struct kv_reporter *own)
{
    struct kv_counts *counts = &node->channels.counts;
    Kv__SubscribersSet set = KV__SUBSCRIBERS_SET__INIT;
    Kv__Request request = KV__REQUEST__INIT;
    const struct kv_audience *rest;
    struct rows rows;

    set.resets = counts->must_reset;
    if (set.resets) {
        change_all(node);
    }
    rest = add_rows(node, &set, &rows);
    set.node_id = own->id;
    set.after = own->stamp;
    set.has_uncounted = counts->n_uncounted > 0;
    request.command_case = KV__REQUEST__COMMAND_SUBSCRIBERS_SET;
    request.subscribers_set = &set;
    if (set.resets || set.n_rows > 0 || set.has_uncounted != own->has_uncounted) {
        set.stamp = kv_env_random_u64(&node->env) | 1;
        if (!kv_node_report(node, &counts->report, &request)) {
            return;
        }
        counts->sent = counts->report.op.request->subscribers_set;
        counts->again_ms = now_ms(node) + AGAIN_MS;
        counts->must_reset = false;
    }
    counts->n_reported = rest ? rest->change - 1 : counts->n_changes;
    KV_DLIST_FOR_EACH_SAFE (audience, &counts->changed, struct kv_audience, in_changed) {
        if (audience == rest) {
            break;
        }
        forget_change(node, audience);
    }
    node->again = true;
}

static void note_applied(struct kv_node *node, const struct kv_reporter *own)
{
    struct kv_counts *counts = &node->channels.counts;

    for (size_t i = 0; own->has_uncounted && i < counts->sent->n_rows; i++) {
        const Kv__SubscribersSet__Row *row = counts->sent->rows[i];
        struct kv_audience *audience =
            kv_audience_find(node,
                             (enum kv_listening)(KV_LISTENS_TO_CHANNEL + row->kind),
                             kv_slice_of_proto(row->name));

        if (audience && audience->n_counted > 0 && count_in_table(node, audience) != row->count) {
            set_uncounted(counts, audience, true);
        }
    }
    counts->stamp = own->stamp;
    counts->sent = NULL;
}

static void follow_table(struct kv_node *node)
{
    struct kv_counts *counts = &node->channels.counts;
    const struct kv_reporter own =
        kv_subscribers_reporter(kv_machine_subscribers(node->machine), node->options.node_id);
    const bool may_report =
        kv_node_may_report(node, &counts->report) && node->replica_status.leader_id != 0;

    if (counts->sent && own.stamp == counts->sent->stamp) {
        note_applied(node, &own);
    } else if (counts->sent && !counts->sent->resets && own.stamp != counts->stamp) {
        /* The machine will ignore the report. */
        counts->must_reset = true;
        counts->sent = NULL;
    }
    /* The table has the numbers of an earlier process, or the leader has removed ours. */
    counts->must_reset |= !counts->sent && own.stamp != counts->stamp;
    if (!counts->sent && !counts->must_reset) {
        counts->n_applied = counts->n_reported;
    }
    if (counts->sent && now_ms(node) >= counts->again_ms) {
        counts->again_ms = now_ms(node) + AGAIN_MS;
        if (may_report) {
            kv_node_report_again(node, &counts->report);
        }
    } else if (!counts->sent && may_report &&
               (counts->must_reset || counts->n_reported < counts->n_changes)) {
        report(node, &own);
    }
}

/* ---------------------------------------------------------------- waiters */

bool kv_counts_await(struct kv_node *node, struct kv_count_waiter *waiter)
{
    struct kv_counts *counts = &node->channels.counts;

    if (counts->n_applied == counts->n_changes && !kv_feeds_are_opening(node)) {
        return false;
    }
    waiter->change = counts->n_changes;
    waiter->due_ms = now_ms(node) + WAIT_MS;
    kv_dlist_append(&counts->waiters, &waiter->link);
    return true;
}

void kv_counts_stop_waiting(struct kv_node *node, struct kv_count_waiter *waiter)
{
    if (waiter->change != 0) {
        kv_dlist_remove(&node->channels.counts.waiters, &waiter->link);
        waiter->change = 0;
    }
}

static void release_waiters(struct kv_node *node)
{
    struct kv_counts *counts = &node->channels.counts;

    for (unsigned n = 0; !kv_dlist_is_empty(&counts->waiters); n++) {
        struct kv_count_waiter *first =
            KV_DLIST_FIRST(&counts->waiters, struct kv_count_waiter, link);

        if ((first->change > counts->n_applied || kv_feeds_are_opening(node)) &&
            now_ms(node) < first->due_ms) {
            return;
        }
        if (n == WAITERS_PER_TURN) {
            node->again = true;
            return;
        }
        kv_counts_stop_waiting(node, first);
        kv_channel_go_on(node, first);
    }
}

/* ---------------------------------------------------------------- turns */

void kv_counts_join_writes(struct kv_node *node)
{
    struct kv_counts *counts = &node->channels.counts;
    const struct kv_op *first = node->lists[KV_OP_QUEUED].first;

    if (first && !first->is_report && counts->n_reported < counts->n_changes &&
        !node->memory.has_no_state && !kv_node_is_paused(node)) {
        follow_table(node);
    }
}

void kv_counts_turn(struct kv_node *node)
{
    struct kv_counts *counts = &node->channels.counts;

    if (!counts->is_active && kv_machine_version(node->machine) >= KV_SUBSCRIBERS_VERSION) {
        counts->is_active = true;
        change_all(node);
        counts->filter_until = counts->n_changes;
    }
    if (counts->is_active && !node->memory.has_no_state &&
        (counts->n_changes > 0 || kv_machine_subscribers(node->machine)->bytes > 0)) {
        follow_table(node);
    }
    release_waiters(node);
}

uint64_t kv_counts_wake_ms(const struct kv_node *node)
{
    const struct kv_counts *counts = &node->channels.counts;
    const struct kv_count_waiter *first =
        KV_DLIST_FIRST(&counts->waiters, struct kv_count_waiter, link);
    const uint64_t report_ms = counts->sent ? counts->again_ms : UINT64_MAX;

    return kv_min_u64(node->memory.has_no_state ? UINT64_MAX : report_ms,
                      first ? first->due_ms : UINT64_MAX);
}

static bool is_gone(struct kv_node *node, uint64_t id)
{
    const struct kv_node_peer *peer = kv_node_peer(node, id);
    const uint64_t heard_ms =
        kv_max_u64(kv_replica_heard_ms(node->replica, id), node->clock.base_ns / 1000000);

    return id != node->options.node_id && (!peer || now_ms(node) >= heard_ms + SILENT_MS);
}

void kv_counts_lead(struct kv_node *node)
{
    const struct kv_subscribers *table = kv_machine_subscribers(node->machine);
    struct kv_counts *counts = &node->channels.counts;

    if (table->bytes == 0 || now_ms(node) < counts->looked_ms + LOOK_MS) {
        return;
    }
    counts->looked_ms = now_ms(node);
    for (struct kv_reporter each = kv_subscribers_reporter_from(table, 1); each.id != 0;
         each = kv_subscribers_reporter_from(table, each.id + 1)) {
        Kv__SubscribersSet set = KV__SUBSCRIBERS_SET__INIT;
        Kv__Request request = KV__REQUEST__INIT;

        set.node_id = each.id;
        set.after = each.stamp;
        set.resets = true;
        request.command_case = KV__REQUEST__COMMAND_SUBSCRIBERS_SET;
        request.subscribers_set = &set;
        if ((is_gone(node, each.id) && !kv_node_propose_own(node, &request)) ||
            each.id == UINT64_MAX) {
            return;
        }
    }
}

void kv_counts_deinit(struct kv_node *node)
{
    struct kv_counts *counts = &node->channels.counts;

    KV_DLIST_FOR_EACH_SAFE (audience, &counts->changed, struct kv_audience, in_changed) {
        forget_change(node, audience);
    }
    kv_arena_deinit(&counts->report.arena);
}
