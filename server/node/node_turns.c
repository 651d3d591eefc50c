/* How long the turns of the core are, and what a long one was busy with: everybody waits while one
 * lasts.
 *
 * Looking at the clock for each command would cost more than a small one is to cost. So small ones
 * are measured sixteen together. */
#include "common/inline.h"
#include "common/log.h"
#include "server/node/node_internal.h"
#include "server/node/work/work.h"

#include <inttypes.h>
#include <string.h>

enum { SMALL_TOGETHER = 16, LOG_INTERVAL_MS = 1000, NAMED_NS_MIN = KV_SLOW_TURN_NS / 4 };

/* 2 ms is what no operation is meant to exceed. */
const uint64_t kv_turn_bounds_ns[KV_TURN_BUCKETS] = {
    50000,
    100000,
    250000,
    500000,
    1000000,
    2000000,
    5000000,
    10000000,
    25000000,
    100000000,
    1000000000,
};

static const char *name_of(unsigned command)
{
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field(&kv__request__descriptor, command);

    return field ? field->name : "none";
}

void kv_node_spent(struct kv_node *node, const char *cause)
{
    struct kv_busy *busy = &node->busy;
    const uint64_t now_ns = kv_node_now_ns(node);

    if (now_ns - busy->since_ns > busy->longest_ns) {
        busy->longest_ns = now_ns - busy->since_ns;
        busy->cause = busy->command ? name_of(busy->command) : cause;
    }
    busy->since_ns = now_ns;
    busy->command = 0;
    busy->n_small = 0;
}

KV_INLINE void kv_node_begin_command(struct kv_node *node,
                                     struct kv_op *op,
                                     const Kv__Request *request,
                                     size_t size)
{
    const bool small = kv_work_is_small(request, size);

    if (!small) {
        kv_node_spent(node, "other");
    }
    if (op) {
        op->times.began = kv_ticks_of(node->busy.since_ns);
        op->times.is_running = !small;
    }
    node->busy.command = (unsigned)request->command_case;
    node->busy.n_small = small ? node->busy.n_small + 1 : SMALL_TOGETHER;
}

void kv_node_end_command(struct kv_node *node)
{
    if (node->busy.n_small >= SMALL_TOGETHER) {
        kv_node_spent(node, "other");
    }
}

void kv_node_name_command(struct kv_node *node,
                          const Kv__Request *request,
                          const struct kv_op *op,
                          uint64_t took_ns)
{
    const struct kv_activity_ops *ops = node->options.activity_ops;

    /* unreached: the simulator has no clients to describe, see tests/integration/activity */
    if (ops && took_ns >= NAMED_NS_MIN && took_ns > node->busy.named_ns) {
        node->busy.named_ns = took_ns;
        node->named.command = (unsigned)request->command_case;
        ops->describe(node->options.activity_arg,
                      request,
                      op && !op->remote && !op->is_report ? op : NULL,
                      &node->named.sender);
    }
}

KV_INLINE void kv_node_stamp_entries(struct kv_node *node)
{
    const struct kv_replica_status *status = &node->replica_status;
    const uint32_t now = kv_ticks_of(node->busy.since_ns);

    for (size_t i = 0; i < node->n_proposals; i++) {
        struct kv_proposal *proposal =
            &node->proposals[(node->proposals_first + i) % KV_PROPOSALS_MAX];

        if (proposal->times.stored == 0 && proposal->index <= status->stored_index) {
            proposal->times.stored = now;
        }
        if (proposal->times.committed == 0 && proposal->index <= status->commit_index) {
            proposal->times.committed = now;
        }
    }
}

KV_APART void kv_node_end_work(struct kv_node *node, struct kv_op *op)
{
    const uint64_t now_ns = kv_node_now_ns(node);

    op->times.is_running = false;
    op->times.work = kv_ticks_of(now_ns) - op->times.began;
    kv_node_name_command(node, op->request, op, now_ns - node->busy.since_ns);
}

void kv_node_begin_turn(struct kv_node *node)
{
    node->busy = (struct kv_busy){.cause = "other", .since_ns = kv_node_now_ns(node)};
    node->busy.began_ns = node->busy.since_ns;
}

/* The cause's row; the last one when there are too many. */
static struct kv_slow_turns *row_of(struct kv_node_turns *turns, const char *cause)
{
    size_t i = 0;

    while (i < turns->n_slow && strcmp(turns->slow[i].cause, cause) != 0) {
        i++;
    }
    if (i == turns->n_slow && i == KV_SLOW_CAUSES_MAX) {
        return &turns->slow[i - 1];
    }
    if (i == turns->n_slow) {
        turns->slow[turns->n_slow++].cause = i == KV_SLOW_CAUSES_MAX - 1 ? "others" : cause;
    }
    return &turns->slow[i];
}

static void log_slow(const struct kv_node *node, uint64_t spent_ns)
{
    static const struct kv_named_command none;
    const struct kv_named_command *named = node->busy.named_ns > 0 ? &node->named : &none;

    KV_LOG(WARN,
           "node",
           "slow_turn",
           "ms=%" PRIu64 " cause=%s cause_ms=%" PRIu64 " more_since_last_line=%u request=%s "
           "request_ms=%" PRIu64 " from=\"%s\" user=\"%s\" key=\"%s\"",
           spent_ns / 1000000,
           node->busy.cause,
           node->busy.longest_ns / 1000000,
           node->slow_log.n_skipped,
           name_of(named->command),
           node->busy.named_ns / 1000000,
           named->sender.address,
           named->sender.user,
           named->sender.key);
}

static void note_slow(struct kv_node *node, uint64_t spent_ns)
{
    struct kv_slow_turns *row = row_of(&node->turns, node->busy.cause);
    const uint64_t now_ms = kv_node_now_ns(node) / 1000000;

    row->count++;
    row->longest_ns = spent_ns > row->longest_ns ? spent_ns : row->longest_ns;
    /* A short turn must not hide the one that costs a leader its term. */
    if (spent_ns < 2 * node->slow_log.took_ns && now_ms - node->slow_log.at_ms < LOG_INTERVAL_MS) {
        node->slow_log.n_skipped++;
        return;
    }
    log_slow(node, spent_ns);
    node->slow_log.at_ms = now_ms;
    node->slow_log.took_ns = spent_ns;
    node->slow_log.n_skipped = 0;
}

void kv_node_end_turn(struct kv_node *node)
{
    uint64_t spent_ns;
    size_t bucket = 0;

    kv_node_spent(node, "other");
    spent_ns = node->busy.since_ns - node->busy.began_ns;
    while (bucket < KV_TURN_BUCKETS && spent_ns > kv_turn_bounds_ns[bucket]) {
        bucket++;
    }
    node->turns.counts[bucket]++;
    node->turns.sum_ns += spent_ns;
    if (spent_ns > node->turn_ns_max) {
        node->turn_ns_max = spent_ns;
    }
    if (spent_ns > KV_SLOW_TURN_NS) {
        note_slow(node, spent_ns);
    }
}
