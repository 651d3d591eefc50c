/* Reads: all of a turn share one request for a read index and are answered when it is applied.
 * Streams give their pieces within their credit, a bounded amount in each turn. */
#include "common/assert.h"
#include "common/budget.h"
#include "common/inline.h"
#include "common/math/min_max.h"
#include "common/reached.h"
#include "proto/pack.h"
#include "server/machine/prefetch.h"
#include "server/machine/reader.h"
#include "server/node/node_internal.h"
#include "server/node/view.h"

#include <stdlib.h>

/* What one stream may give in one turn before the others have theirs. */
enum { STREAM_PIECES_PER_TURN = 4 };

/* Between two requests for an index when nobody could tell it. */
enum { READ_RETRY_MS = 20 };

enum { SERVING_LAG_ENTRIES = 1024 };

bool kv_node_is_serving(const struct kv_node *node)
{
    const struct kv_replica_status *status = &node->replica_status;

    /* A follower without room learns of no new entries; one that fetches a snapshot, or is about
     * to, lacks so many that they are not in its log. What was missed before the start may be few
     * entries and yet many bytes. */
    return !node->stopping && !node->dead && node->unfit_index == 0 && status->leader_id != 0 &&
           !status->stall.blocks_reads &&
           (status->role == KV_ROLE_LEADER || status->room != KV_ROOM_NONE) &&
           status->applied_index + SERVING_LAG_ENTRIES >= status->cluster_commit_index &&
           status->applied_index >= status->catch_up_index && status->applied_index > 0 &&
           status->fetch_index == 0 && !kv_node_expects_version(node) &&
           kv_machine_applied_index(node->machine) >= node->restored_index &&
           (status->role == KV_ROLE_LEADER ||
            kv_replica_is_connected(node->replica, status->leader_id));
}

bool kv_node_is_stalled(const struct kv_node *node)
{
    return node->replica_status.stall.is_stalled;
}

/* Each has room for the longest key, so a small node takes fewer. False: the op has failed. */
static bool open_stream(struct kv_node *node, struct kv_op *op)
{
    const size_t size = sizeof *op->stream;
    const unsigned most =
        (unsigned)(kv_budget_bound(KV_NODE_STREAMS_MAX * size, KV_BUDGET_SUBSCRIPTIONS_SHARE) /
                   size);

    op->stream = node->lists[KV_OP_STREAM].count < most ? calloc(1, size) : NULL;
    if (!op->stream) {
        kv_node_fail(node, op, KV_BUSY, "too many streams (limit %u)", most);
        return false;
    }
    kv_budget_charge(KV_BUDGET_CONNECTIONS, (int64_t)size);
    op->times.began = 0;
    op->times.is_running = false;
    return true;
}

/* Keys of the past, or that pass a filter, have to be looked at one by one: of many in pieces, each
 * in a turn of its own. */
static void count_in_pieces(struct kv_node *node, struct kv_op *op)
{
    if (!open_stream(node, op)) {
        return;
    }
    op->stream->max_visits = KV_COUNT_PIECE_KEYS;
    kv_node_move(node, op, KV_OP_STREAM);
}

bool kv_node_count_again(struct kv_node *node, struct kv_op *op, int code)
{
    if (code != KV__CODE__TOO_LARGE || !kv_command_counts_in_pieces(op->request)) {
        return false;
    }
    count_in_pieces(node, op);
    return true;
}

/* Whether a limit has refused it, or one of its operations. */
static bool is_over_limit(const Kv__Reply *reply)
{
    for (size_t i = 0; reply->result_case == KV__REPLY__RESULT_TXN && i < reply->txn->n_replies;
         i++) {
        if (reply->txn->replies[i]->code == KV__CODE__TOO_LARGE) {
            return true;
        }
    }
    return reply->code == KV__CODE__TOO_LARGE;
}

/* Whether a page of elements ends before its collection. */
static bool is_partial(const Kv__Reply *reply)
{
    switch (reply->result_case) {
    case KV__REPLY__RESULT_HASH_GET_ALL:
        return reply->hash_get_all->more;
    case KV__REPLY__RESULT_HASH_NAMES:
        return reply->hash_names->more;
    case KV__REPLY__RESULT_SET_MEMBERS:
        return reply->set_members->more;
    case KV__REPLY__RESULT_ZSET_RANGE:
        return reply->zset_range->more;
    default:
        return false;
    }
}

/* Tells whether one large string would take memory that the clients are short of. */
static bool needs_pieces(const struct kv_op *op, const Kv__Reply *reply)
{
    return reply->result_case == KV__REPLY__RESULT_GET && reply->get->kv &&
           reply->get->kv->value.len > KV_READ_BYTES && op->pieces_ops &&
           kv_budget_calls_for(KV_SLOW_CLIENTS);
}

/* Several values that take long to pack, or more than the core may read. */
static bool is_large(const struct kv_node *node, const struct kv_op *op, const Kv__Reply *reply)
{
    return node->env.read_worker.ops &&
           ((op->render && is_over_limit(reply)) || needs_pieces(op, reply) ||
            ((kv_machine_effort(node->machine) > 1 || (op->render && is_partial(reply))) &&
             kv_proto_size(&reply->base) > KV_READ_BYTES)) &&
           kv_machine_reader_can(op->request);
}

static void on_read_reply(void *arg, Kv__Reply *reply)
{
    struct kv_op *op = ((void **)arg)[1];

    if (kv_node_count_again(((void **)arg)[0], op, (int)reply->code)) {
        return;
    }
    if (is_large(((void **)arg)[0], op, reply)) {
        kv_node_read_long(((void **)arg)[0], op);
        return;
    }
    if (reply->result_case == KV__REPLY__RESULT_SHARD_GET) {
        kv_node_finish_shard_get(((void **)arg)[0], op, reply);
        return;
    }
    if (reply->result_case == KV__REPLY__RESULT_TOPIC_LIST) {
        kv_topic_fill_list(((void **)arg)[0], reply->topic_list);
    }
    kv_node_finish(((void **)arg)[0], op, reply);
}

enum kv_reply_room kv_node_reply_room(struct kv_node *node, struct kv_op *op)
{
    return node->options.ops->reply_room ? node->options.ops->reply_room(node->options.arg, op)
                                         : KV_REPLY_NOW;
}

/* Reads with small answers can take long, too. The clock is as of kv_node_end_command(). */
static enum kv_reply_room room_for_read(struct kv_node *node, struct kv_op *op)
{
    if (node->busy.since_ns - node->busy.reads_began_ns > KV_READS_TURN_NS) {
        return KV_REPLY_NEXT_TURN;
    }
    return op->is_noop ? KV_REPLY_NOW : kv_node_reply_room(node, op);
}

/* A read's answer may be large, and nobody knows before it is read. */
static KV_INLINE bool may_answer(struct kv_node *node, struct kv_op *op)
{
    switch (op->cls == KV_COMMAND_READ || op->is_noop ? room_for_read(node, op) : KV_REPLY_NOW) {
    case KV_REPLY_NEXT_TURN:
        if (op->state != KV_OP_LATER) {
            kv_op_times_wait(&op->times, KV_QUEUE_BUSY);
            kv_node_move(node, op, KV_OP_LATER);
        }
        node->again = true;
        return false;
    case KV_REPLY_WHEN_READ:
        KV_REACHED("read-waits-for-reader");
        kv_node_await_reader(node, op);
        return false;
    case KV_REPLY_NOW:
        break;
    }
    return true;
}

/* A scan has all keys, and takes its view with its first piece. */
static bool scans_flushed_keys(const struct kv_node *node, const struct kv_op *op)
{
    return op->view && op->view->scan && !op->view->machine &&
           kv_machine_is_flushing(node->machine);
}

/* A read that meets a due or flushed key tries again after each entry. Its time stays the same, so
 * keys that become due later do not delay it. */
static KV_INLINE bool awaits_backlog(struct kv_node *node, struct kv_op *op, bool is_trial)
{
    const struct kv_due_read read = {op->request, op->time_ms, is_trial, &op->due_progress};

    if (op->time_ms <= 0 || (op->cls != KV_COMMAND_READ && op->cls != KV_COMMAND_STREAM) ||
        !(kv_machine_read_waits(node->machine, &read) || scans_flushed_keys(node, op))) {
        return false;
    }
    op->index = kv_machine_applied_index(node->machine) + (node->applying.index == 0);
    if (op->state != KV_OP_INDEXED) {
        kv_node_move(node, op, KV_OP_INDEXED);
    }
    return true;
}

bool kv_node_long_read_waits(struct kv_node *node, struct kv_op *op)
{
    if ((op->view && op->view->reader) || !awaits_backlog(node, op, false)) {
        return false;
    }
    KV_REACHED("long-read-meets-backlog");
    op->is_long = true;
    return true;
}

KV_INLINE void kv_node_serve_read(struct kv_node *node, struct kv_op *op)
{
    void *target[2] = {node, op};
    bool is_read;

    if (!may_answer(node, op) ||
        awaits_backlog(node, op, node->env.read_worker.ops && !op->is_long)) {
        return;
    }
    if (op->cls == KV_COMMAND_SUBSCRIBE) {
        kv_subscription_begin(node, op);
        return;
    }
    /* unreached: only the Redis port asks, see test_redis_wait */
    if (op->cls == KV_COMMAND_NODE && op->question) {
        kv_node_await_replicas(node, op);
        return;
    }
    if (op->cls == KV_COMMAND_NODE) {
        kv_node_move(node, op, KV_OP_NONE);
        kv_node_admin(node, op);
        return;
    }
    if (op->cls == KV_COMMAND_STREAM && !kv_node_permits(node, op)) {
        return;
    }
    if (kv_node_shards_screen(&node->shards) && !kv_node_screen_read(node, op)) {
        return;
    }
    node->reads_served++;
    if (op->cls == KV_COMMAND_STREAM && op->request->command_case != KV__REQUEST__COMMAND_RANGE) {
        kv_node_backup_begin(node, op);
        return;
    }
    if (op->cls == KV_COMMAND_STREAM) {
        if (!open_stream(node, op)) {
            return;
        }
        kv_node_credit(node, op, op->request->range->credit);
        kv_node_move(node, op, KV_OP_STREAM);
        return;
    }
    kv_node_begin_command(node, op, op->request, op->bytes.size);
    kv_machine_set_read_time(node->machine, op->time_ms);
    is_read = kv_node_read_short(node, op, on_read_reply, target);
    kv_machine_set_read_time(node->machine, 0);
    kv_node_end_command(node);
    if (!is_read) {
        kv_node_read_long(node, op);
    }
}

/* The index is known, or nobody could tell it: then the reads ask again, until their deadlines.
 * A turn serves its reads after this call, so they need no further turn. */
static void on_index(struct kv_read *read, int status)
{
    struct kv_read_batch *batch = read->arg;
    struct kv_node *node = batch->node;
    struct kv_op *op = node->lists[KV_OP_ASKED].first;
    const int64_t time_ms = status == 0 ? kv_replica_read_time_ms(node->replica) : 0;
    const uint32_t now = status == 0 ? kv_ticks_of(kv_node_now_ns(node)) : 0;

    /* op->index holds the batch's number until the index is known. The numbers ascend. */
    while (op && op->index <= batch->number) {
        struct kv_op *next = op->next;

        if (op->index == batch->number && op->is_noop && status != 0) {
            next = kv_node_log_noops(node, op);
        } else if (op->index == batch->number) {
            /* For a login the users that this node knows must do then. */
            const bool goes_on =
                status == 0 || op->request->command_case == KV__REQUEST__COMMAND_LOGIN;

            op->index = status == 0 ? read->index : 0;
            op->time_ms = time_ms;
            op->times.entry.committed = now;
            kv_node_move(node, op, goes_on ? KV_OP_INDEXED : KV_OP_READ);
        }
        op = next;
    }
    node->n_read_batches--;
    if (status != 0) {
        node->read_retry_ms = kv_node_now_ns(node) / 1000000 + READ_RETRY_MS;
    }
    free(batch);
}

void kv_node_start_reads(struct kv_node *node)
{
    /* The gate delays only writes. */
    const enum kv_queue_reason reason =
        node->flow.queue_reason < KV_QUEUE_FLOW ? node->flow.queue_reason : KV_QUEUE_BUSY;
    struct kv_read_batch *batch;

    if (node->replica_status.stall.blocks_reads) {
        kv_node_fail_all_stalled(node);
    }
    if (!node->lists[KV_OP_READ].first || node->replica_status.leader_id == 0 ||
        kv_node_now_ns(node) / 1000000 < node->read_retry_ms) {
        return;
    }
    batch = calloc(1, sizeof *batch);
    if (!batch) {
        return;
    }
    batch->node = node;
    batch->number = ++node->read_batch_number;
    batch->read.done = on_index;
    batch->read.arg = batch;
    if (kv_replica_read(node->replica, &batch->read) != 0) {
        /* unreached: seldom are there so many reads, or does the node end in this turn */
        free(batch);
        return;
    }
    node->n_read_batches++;
    while (node->lists[KV_OP_READ].first) {
        struct kv_op *op = node->lists[KV_OP_READ].first;

        op->index = batch->number;
        op->times.sent = kv_ticks_of(node->busy.since_ns);
        op->times.reason = reason;
        kv_node_move(node, op, KV_OP_ASKED);
    }
}

/* Prefetches for this op and the next of its list, once for every so many ops: it is the i-th. */
static void prefetch(const struct kv_node *node, const struct kv_op *op, size_t i)
{
    const Kv__Request *requests[KV_PREFETCH_REQUESTS];
    size_t n = 0;

    if (op && i % KV_PREFETCH_REQUESTS == 0) {
        for (; op && n < KV_PREFETCH_REQUESTS; op = op->next) {
            requests[n++] = op->request;
        }
        kv_machine_prefetch(node->machine, requests, n);
    }
}

/* Returns the next op of the list in which this one was. */
static KV_INLINE struct kv_op *serve(struct kv_node *node, struct kv_op *op)
{
    struct kv_op *next = op->next;

    if (op->is_noop) {
        return may_answer(node, op) ? kv_node_serve_noop(node, op) : next;
    }
    kv_node_serve_read(node, op);
    return next;
}

void kv_node_serve_reads(struct kv_node *node)
{
    struct kv_replica_status status;
    struct kv_op *op;

    node->busy.reads_began_ns = node->busy.since_ns;
    /* Reads of earlier turns come first, or new ones would pass them for ever. Clients with large
     * answers leave the others a share of the turn. */
    for (size_t i = 0; (op = node->lists[KV_OP_LATER].first); i++) {
        prefetch(node, op, i);
        (void)serve(node, op);
        if (op == node->lists[KV_OP_LATER].first) {
            break;
        }
    }
    op = node->lists[KV_OP_INDEXED].first;
    if (op) {
        kv_replica_status(node->replica, &status);
    }
    for (size_t i = 0; op;) {
        struct kv_op *next = op->next;

        if (op->index <= status.applied_index) {
            prefetch(node, op, i++);
            next = serve(node, op);
        }
        op = next;
    }
}

struct piece_target {
    struct kv_node *node;
    struct kv_op *op;
    size_t taken;
    bool end;
};

static void on_piece(void *arg, Kv__RangeResult *result, int64_t revision)
{
    struct piece_target *target = arg;
    Kv__StreamItem item = KV__STREAM_ITEM__INIT;
    struct kv_node *node = target->node;

    item.id = target->op->request->id;
    item.item_case = KV__STREAM_ITEM__ITEM_RANGE;
    item.range = result;
    item.revision = revision;
    /* Whether it is the last is known only afterwards: the end is an item of its own. */
    target->taken = node->options.ops->stream_item(node->options.arg, target->op, &item);
}

static void end_stream(struct kv_node *node, struct kv_op *op)
{
    Kv__StreamItem item = KV__STREAM_ITEM__INIT;

    item.id = op->request->id;
    item.end = true;
    item.revision = op->stream->revision;
    kv_node_release(node, op);
    node->options.ops->stream_item(node->options.arg, op, &item);
}

/* The stream has counted. */
static void on_counted(void *arg, Kv__RangeResult *result, int64_t revision)
{
    (void)arg;
    (void)result;
    (void)revision;
}

static int64_t past_of(const Kv__Request *request)
{
    return request->command_case == KV__REQUEST__COMMAND_COUNT ? request->count->at_revision
                                                               : request->range->at_revision;
}

static void end_count(struct kv_node *node, struct kv_op *op)
{
    Kv__Reply reply = KV__REPLY__INIT;
    Kv__CountResult count = KV__COUNT_RESULT__INIT;
    Kv__RangeResult range = KV__RANGE_RESULT__INIT;

    /* What was counted as now may have changed since the first piece. */
    reply.revision =
        past_of(op->request) > 0 ? kv_machine_revision(node->machine) : op->stream->revision;
    count.count = range.count = op->stream->returned;
    range.revision = op->stream->revision;
    if (op->request->command_case == KV__REQUEST__COMMAND_COUNT) {
        reply.result_case = KV__REPLY__RESULT_COUNT;
        reply.count = &count;
    } else {
        reply.result_case = KV__REPLY__RESULT_RANGE;
        reply.range = &range;
        range.total = op->request->range->with_total ? range.count : 0;
    }
    kv_node_finish(node, op, &reply);
}

static int run_piece(struct kv_node *node,
                     struct kv_op *op,
                     const Kv__Range *range,
                     struct piece_target *target,
                     struct kv_error *ret_error)
{
    const size_t bytes = target ? kv_min_u64(op->credit, KV_STREAM_PIECE_BYTES) : 0;
    const uint64_t began_ns = kv_node_now_ns(node);
    const int status = kv_machine_range_piece(
        node->machine, range, op->stream, bytes, target ? on_piece : on_counted, target, ret_error);

    kv_op_times_wait(&op->times, target && op->times.began ? KV_QUEUE_UNREAD : KV_QUEUE_BUSY);
    op->times.began = kv_ticks_of(began_ns) - op->times.work;
    kv_op_times_add_work(&op->times, began_ns, kv_node_now_ns(node));
    return status;
}

/* True when there is more to count. */
static bool serve_count(struct kv_node *node, struct kv_op *op)
{
    Kv__Range range = KV__RANGE__INIT;
    struct kv_error error;
    int status;

    if (op->request->command_case == KV__REQUEST__COMMAND_COUNT) {
        range.range = op->request->count->range;
        range.at_revision = op->request->count->at_revision;
        range.count_only = true;
        range.permitted_only = op->request->count->permitted_only;
    } else {
        range = *op->request->range;
    }
    status = run_piece(node, op, &range, NULL, &error);
    if (status == KV_COMPACTED && range.at_revision == 0) {
        /* What was now is history, of which little is kept: once more, in fewer pieces. */
        /* unreached: a count is seldom overtaken by the end of history */
        *op->stream = (struct kv_range_stream){.max_visits = 4 * op->stream->max_visits};
        return true;
    }
    if (status < 0) {
        /* unreached: history seldom ends while it is counted */
        kv_node_fail(node, op, status, "%s", error.message);
    } else if (status == 0) {
        end_count(node, op);
    }
    return status > 0;
}

/* True when there is more to give at once. */
static bool serve_stream(struct kv_node *node, struct kv_op *op)
{
    if (!kv_node_still_permits(node, op)) {
        return false;
    }
    op->stream->identity = op->request->identity;
    if (kv_command_counts_in_pieces(op->request)) {
        return serve_count(node, op);
    }
    for (int i = 0; i < STREAM_PIECES_PER_TURN; i++) {
        struct piece_target target = {node, op, 0, false};
        struct kv_error error;
        enum kv_reply_room room;
        int status;

        if (op->credit == 0 ||
            (op->is_paced && !node->options.ops->stream_has_room(node->options.arg, op))) {
            return false;
        }
        room = kv_node_reply_room(node, op);
        if (room != KV_REPLY_NOW) {
            return room == KV_REPLY_NEXT_TURN;
        }
        status = run_piece(node, op, op->request->range, &target, &error);
        op->credit -= target.taken < op->credit ? target.taken : op->credit;
        if (status < 0) {
            kv_node_fail(node, op, status, "%s", error.message);
            return false;
        }
        if (status == 0) {
            end_stream(node, op);
            return false;
        }
    }
    return op->credit > 0;
}

void kv_node_serve_streams(struct kv_node *node)
{
    struct kv_op *op = node->lists[KV_OP_STREAM].first;

    while (op) {
        struct kv_op *next = op->next;

        if (serve_stream(node, op)) {
            node->again = true;
        }
        op = next;
    }
}

void kv_node_credit(struct kv_node *node, struct kv_op *op, uint64_t bytes)
{
    op->credit = bytes < UINT64_MAX - op->credit ? op->credit + bytes : UINT64_MAX;
    if (op->subscription) {
        kv_subscription_credit(node, op);
    } else if (op->credit > KV_STREAM_CREDIT_MAX && !op->long_read) {
        /* Its reader has no room for all of that, nor has this node. */
        op->is_paced = true;
    }
}
