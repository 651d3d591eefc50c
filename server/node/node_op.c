/* Ops: lists by state, the ways to end, deadlines. */
#include "common/assert.h"
#include "common/budget.h"
#include "common/format.h"
#include "common/inline.h"
#include "common/reached.h"
#include "proto/pack.h"
#include "server/machine/store/store.h"
#include "server/node/node_internal.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { LONG_WRITE_MS = 60000, EXPIRE_INTERVAL_MS = 20, EXPIRE_TURN_OPS = 8192 };
/* Of a transaction whose reply is packed without a pause: about 1 ms. */
enum { QUICK_REPLIES_MAX = 16384 };

/* The listener counts its writes that wait, and its subscriptions that are not live. */
static KV_INLINE void count(const struct kv_op *op, size_t more)
{
    struct kv_listener *listener = op->listener;
    const enum kv_command_class cls = op->cls;
    const unsigned state = op->state;

    if (cls == KV_COMMAND_READ || !listener) {
        return;
    }
    if (cls == KV_COMMAND_WRITE) {
        listener->n_writes += more;
    } else if (cls == KV_COMMAND_SUBSCRIBE && state != KV_OP_LIVE) {
        listener->n_not_live += more;
    }
    if (state == KV_OP_QUEUED) {
        listener->n_queued += more;
    } else if (state == KV_OP_LARGE) {
        listener->n_large += more;
    } else if (state == KV_OP_HELD && cls == KV_COMMAND_WRITE) {
        listener->n_held += (unsigned)more;
    }
}

static KV_INLINE void unlink_op(struct kv_node *node, struct kv_op *op)
{
    struct kv_op_list *list = &node->lists[op->state];

    if (op->state == KV_OP_NONE) {
        return;
    }
    if (op->state == KV_OP_UNREAD) {
        kv_dlist_remove(&op->listener->unread, &op->in_listener);
    }
    count(op, (size_t)-1);
    if (op->prev) {
        op->prev->next = op->next;
    } else {
        list->first = op->next;
    }
    if (op->next) {
        op->next->prev = op->prev;
    } else {
        list->last = op->prev;
    }
    op->next = op->prev = NULL;
    list->count--;
}

static KV_INLINE void append_op(struct kv_op_list *list, struct kv_op *op)
{
    count(op, 1);
    op->prev = list->last;
    op->next = NULL;
    if (list->last) {
        list->last->next = op;
    } else {
        list->first = op;
    }
    list->last = op;
    list->count++;
}

static void note_deadline(struct kv_node *node, const struct kv_op *op)
{
    if (op->deadline_ns < node->earliest_deadline_ns) {
        node->earliest_deadline_ns = op->deadline_ns;
    }
}

KV_INLINE void kv_node_move(struct kv_node *node, struct kv_op *op, enum kv_op_state state)
{
    unlink_op(node, op);
    op->state = (uint8_t)state;
    if (state != KV_OP_NONE) {
        append_op(&node->lists[state], op);
        note_deadline(node, op);
    }
    if (op->cls == KV_COMMAND_SUBSCRIBE && op->listener) {
        kv_node_progress_wake(node, op->listener);
    }
}

void kv_node_move_first(struct kv_node *node, struct kv_op *op, enum kv_op_state state)
{
    struct kv_op_list *list = &node->lists[state];

    KV_ASSERT(state == KV_OP_QUEUED);
    unlink_op(node, op);
    op->state = (uint8_t)state;
    count(op, 1);
    note_deadline(node, op);
    op->next = list->first;
    *(list->first ? &list->first->prev : &list->last) = op;
    list->first = op;
    list->count++;
}

void kv_node_await_reader(struct kv_node *node, struct kv_op *op)
{
    struct kv_listener *listener = op->listener;

    kv_op_times_wait(&op->times, KV_QUEUE_UNREAD);
    kv_node_move(node, op, KV_OP_UNREAD);
    kv_dlist_append(&listener->unread, &op->in_listener);
}

void kv_node_reader_came(struct kv_node *node, struct kv_listener *listener)
{
    const uint64_t deadline_ns = kv_node_now_ns(node) + KV_DEADLINE_DEFAULT_MS * 1000000ull;

    while (!kv_dlist_is_empty(&listener->unread)) {
        struct kv_op *op = KV_DLIST_FIRST(&listener->unread, struct kv_op, in_listener);

        if (op->is_patient && op->deadline_ns < deadline_ns) {
            op->deadline_ns = deadline_ns;
        }
        kv_node_move(node, op, KV_OP_INDEXED);
    }
}

KV_INLINE void kv_node_forget_places(struct kv_node *node, struct kv_op *op)
{
    if (op->state == KV_OP_FORWARDED) {
        node->forwards[op->index % KV_FORWARD_MAX] = NULL;
    }
    if (op->state == KV_OP_WAITING) {
        (void)kv_machine_tag_waiter(node->machine, op->request->session, NULL);
    }
    if (op->state == KV_OP_STAGED) {
        kv_staging_forget(node, op);
    }
    if (op->state == KV_OP_RELAYED) {
        kv_relay_forget(node, op);
    }
    if (op->state == KV_OP_QUESTION) {
        kv_node_forget_question(op);
    }
    if (op->state == KV_OP_PROGRESS || op->state == KV_OP_PROGRESS_HELD) {
        op->listener->progress = NULL;
    }
    if (op->state == KV_OP_PROPOSED) {
        for (size_t i = 0; i < node->n_proposals; i++) {
            struct kv_proposal *proposal =
                &node->proposals[(node->proposals_first + i) % KV_PROPOSALS_MAX];

            if (proposal->index == op->index) {
                proposal->slots[op->slot] = NULL;
                op->times.entry = proposal->times;
                return;
            }
        }
    }
}

KV_INLINE void kv_node_release(struct kv_node *node, struct kv_op *op)
{
    KV_ASSERT(op != node->slice.op);
    if (op->times.is_running) {
        kv_node_end_work(node, op);
    }
    if (op->listener && op->listener->last_stamped == op) {
        op->listener->last_stamped = NULL;
    }
    if (op->is_noop) {
        kv_dlist_remove(&op->listener->noops, &op->in_listener);
    }
    if (op->state == KV_OP_PROPOSED && op->index > node->released_index) {
        node->released_index = op->index;
    }
    if (op->state == KV_OP_FORWARDED && op->index >= node->released_forward) {
        node->released_forward = op->index + 1;
    }
    kv_node_forget_places(node, op);
    if (op->state == KV_OP_WAITING) {
        kv_node_wait_left(node, op->request->session);
    }
    if (op->subscription) {
        kv_subscription_free(node, op);
    }
    if (op->backup) {
        kv_node_backup_end(op);
    }
    if (op->log_read) {
        kv_node_log_read_end(op);
    }
    if (op->long_read) {
        kv_node_long_read_left(op);
    }
    kv_node_move(node, op, KV_OP_NONE);
    if (op->due_progress) {
        free(op->due_progress);
        op->due_progress = NULL;
    }
    if (op->stream) {
        kv_budget_charge(KV_BUDGET_CONNECTIONS, -(int64_t)sizeof *op->stream);
        free(op->stream);
        op->stream = NULL;
    }
    KV_ASSERT(node->n_ops > 0 && node->ops_bytes >= op->bytes.size);
    node->n_ops--;
    node->ops_bytes -= op->bytes.size;
}

static struct kv_node_report *report_of(struct kv_op *op)
{
    return (struct kv_node_report *)op;
}

void kv_node_finish_packed(struct kv_node *node, struct kv_op *op, struct kv_slice reply)
{
    kv_node_release(node, op);
    if (op->remote) {
        kv_node_remote_reply(node, op, reply);
    } else if (!op->is_report) {
        node->options.ops->reply_packed(node->options.arg, op, reply);
    } else if (report_of(op)->client) {
        kv_node_finish_packed(node, report_of(op)->client, reply);
    } else if (report_of(op)->keeps_reply) {
        report_of(op)->reply =
            kv_slice_of(kv_arena_copy(&report_of(op)->arena, reply.data, reply.size), reply.size);
    }
}

/* That this try did nothing does not say it of the one before: who believes it asks anew, and gets
 * a second element. */
static void doubt_refusal(Kv__Reply *reply)
{
    const enum kv_retry retry = kv_status_retry(-(int)reply->code);

    if (retry == KV_RETRY_LATER || retry == KV_RETRY_ELSEWHERE ||
        reply->code == KV__CODE__SESSION_EXPIRED || reply->code == KV__CODE__UNAUTHENTICATED) {
        KV_REACHED("wait-refused-again");
        reply->code = KV__CODE__OUTCOME_UNKNOWN;
        reply->message = (char *)(uintptr_t) "the write was sent to a leader that has gone: it "
                                             "may or may not have been done";
    }
}

/* On the fiber: sends the reply of a large MULTI to its node. Others may use node->reply_buf during
 * a pause. False: the reply exceeds a frame, or there is no memory. */
static bool finish_in_steps(struct kv_node *node, struct kv_op *op, const Kv__Reply *reply)
{
    uint8_t *packed;
    size_t size;

    node->slice.op = op;
    size = kv_proto_size_in_steps(&reply->base);
    packed = size <= node->reply_buf.max_size ? malloc(size) : NULL;
    if (packed) {
        kv_fiber_prepare_copy(packed, size);
        kv_proto_pack_in_steps(&reply->base, packed);
    }
    node->slice.op = NULL;
    if (packed) {
        kv_node_finish_packed(node, op, kv_slice_of(packed, size));
    }
    free(packed);
    return packed != NULL;
}

void kv_node_finish(struct kv_node *node, struct kv_op *op, Kv__Reply *reply)
{
    size_t size;
    uint8_t *p;

    reply->id = op->request->id;
    if (op->is_sent_again) {
        doubt_refusal(reply);
    }
    if (!op->remote) {
        kv_node_release(node, op);
        if (!op->is_report) {
            node->options.ops->reply(node->options.arg, op, reply);
        } else if (report_of(op)->client) {
            kv_node_finish(node, report_of(op)->client, reply);
        } else if (report_of(op)->keeps_reply) {
            report_of(op)->reply = kv_proto_pack_in(&report_of(op)->arena, &reply->base);
        }
        return;
    }
    /* Only the machine answers with a result, so that reply comes on the fiber. */
    if (reply->result_case == KV__REPLY__RESULT_TXN && reply->txn->n_replies > QUICK_REPLIES_MAX &&
        finish_in_steps(node, op, reply)) {
        return;
    }
    size = kv_proto_size(&reply->base);
    kv_buf_clear(&node->reply_buf);
    p = kv_buf_reserve(&node->reply_buf, size);
    if (!p) {
        /* An empty reply would read as OK. The other node computes a reply above a frame itself.
         * After a lack of memory its client waits out the deadline. */
        kv_node_release(node, op);
        kv_node_remote_end(node, op);
        return;
    }
    kv_proto_pack(&reply->base, p);
    node->reply_buf.size = size;
    kv_node_finish_packed(node, op, kv_slice_of(node->reply_buf.data, node->reply_buf.size));
    kv_budget_clear(&node->reply_buf);
}

/* Returns the keys of a read in pieces, or NULL. The request of a subscription has no body. */
static const Kv__KeyRange *range_of(const Kv__Request *request)
{
    switch (request->command_case) {
    case KV__REQUEST__COMMAND_RANGE:
        return request->range->range;
    case KV__REQUEST__COMMAND_COUNT:
        return request->count->range;
    default:
        return NULL;
    }
}

static void fill_hint(struct kv_node *node, const struct kv_op *op, int status, Kv__Hint *hint)
{
    uint64_t leader = node->replica_status.leader_id;

    if (kv_status_retry(status) == KV_RETRY_ELSEWHERE ||
        kv_status_retry(status) == KV_RETRY_LATER) {
        hint->leader_id = leader;
        hint->leader_address = (char *)(uintptr_t)kv_node_client_address(node, leader);
    }
    if (status == KV_COMPACTED && hint->oldest_start_revision == 0) {
        const struct kv_machine_floor floor =
            kv_machine_floor_of_range(node->machine, range_of(op->request));

        hint->oldest_revision = floor.oldest_revision;
        hint->oldest_start_revision = floor.start_revision;
    }
}

static void
fail_with(struct kv_node *node, struct kv_op *op, int status, Kv__Hint *hint, char *message)
{
    fill_hint(node, op, status, hint);
    if (kv_command_is_stream(op->cls)) {
        Kv__StreamItem item = KV__STREAM_ITEM__INIT;

        item.id = op->request->id;
        item.end = true;
        item.code = (Kv__Code)-status;
        item.message = message;
        item.hint = hint;
        item.revision = kv_machine_revision(node->machine);
        kv_node_release(node, op);
        node->options.ops->stream_item(node->options.arg, op, &item);
    } else {
        Kv__Reply reply = KV__REPLY__INIT;

        reply.code = (Kv__Code)-status;
        reply.message = message;
        reply.hint = hint;
        reply.revision = kv_machine_revision(node->machine);
        kv_node_finish(node, op, &reply);
    }
}

void kv_node_fail(struct kv_node *node, struct kv_op *op, int status, const char *format, ...)
{
    Kv__Hint hint = KV__HINT__INIT;
    char message[KV_ERROR_MESSAGE_SIZE];
    va_list arguments;

    va_start(arguments, format);
    kv_vformat(message, sizeof message, format, arguments);
    va_end(arguments);
    if (status == KV_NO_SPACE) {
        hint.limit = (char *)(uintptr_t) "disk"; /* a full store is the machine's refusal */
    }
    fail_with(node, op, status, &hint, message);
}

void kv_node_refuse(struct kv_node *node, struct kv_op *op, struct kv_refusal *refusal)
{
    fail_with(node, op, refusal->error.status, &refusal->hint, refusal->error.message);
}

void kv_node_fail_limit(struct kv_node *node,
                        struct kv_op *op,
                        const struct kv_node_limit *limit,
                        const char *format,
                        ...)
{
    Kv__Hint hint = KV__HINT__INIT;
    char message[KV_ERROR_MESSAGE_SIZE];
    va_list arguments;

    va_start(arguments, format);
    kv_vformat(message, sizeof message, format, arguments);
    va_end(arguments);
    hint.limit = (char *)(uintptr_t)limit->name;
    hint.limit_value = limit->value;
    fail_with(node, op, KV_BUSY, &hint, message);
}

/* Its time is over before anything was done. */
static void fail_unserved(struct kv_node *node, struct kv_op *op)
{
    if (node->replica_status.leader_id == 0) {
        kv_node_fail(node,
                     op,
                     KV_NO_LEADER,
                     "no leader within the deadline: a majority of the nodes must be up; nothing "
                     "was done");
    } else {
        const bool is_busy = op->state == KV_OP_QUEUED || op->state == KV_OP_RENEWAL ||
                             op->state == KV_OP_LARGE || op->state == KV_OP_LATER ||
                             op->state == KV_OP_HELD;

        kv_node_fail(node,
                     op,
                     is_busy ? KV_BUSY : KV_NO_LEADER,
                     "not served within the deadline; nothing was done");
    }
}

/* After an election the entry may be another leader's. */
static bool is_committed(const struct kv_node *node, const struct kv_op *op)
{
    return op->state == KV_OP_PROPOSED && op->index <= node->replica_status.commit_index;
}

/* Says what is known of an op whose time is over, or whose client has gone. */
static void give_up(struct kv_node *node, struct kv_op *op)
{
    if (op->times.sent == 0) {
        op->times.reason = node->flow.queue_reason;
    }
    kv_node_leave_wait(node, op);
    switch ((enum kv_op_state)op->state) {
    case KV_OP_PROPOSED:
    case KV_OP_FORWARDED:
        kv_node_fail(node,
                     op,
                     KV_DEADLINE,
                     "%s; it may still be done",
                     is_committed(node, op) ? "the node has not applied the write in time"
                                            : "no majority has confirmed the write in time");
        return;
    case KV_OP_WAITING:
        kv_node_fail(node, op, KV_DEADLINE, "the pop still waits; it may yet be done");
        return;
    /* unreached: only the Redis port asks, see test_redis_one_address */
    case KV_OP_QUESTION:
        kv_node_end_question(node, op);
        return;
    /* unreached: likewise */
    case KV_OP_REPLICAS:
        kv_node_answer_replicas(node, op);
        return;
    /* unreached: only the Redis port relays, see test_shard_pubsub */
    case KV_OP_RELAYED:
        kv_relay_give_up(node, op);
        return;
    case KV_OP_TRANSFER:
        kv_node_fail(node, op, KV_DEADLINE, "nobody has taken over leadership in time");
        return;
    /* unreached: an upgrade seldom takes so long */
    case KV_OP_UPGRADE:
        kv_node_fail(
            node, op, KV_DEADLINE, "no majority has confirmed the new version in time; it may yet");
        return;
    case KV_OP_MEMBERS:
        kv_node_fail(node, op, KV_DEADLINE, "the members have not changed in time; they may yet");
        return;
    case KV_OP_SNAPSHOT:
    case KV_OP_BACKUP:
        kv_node_long_work_is_due(node, op);
        return;
    case KV_OP_STREAM:
        kv_node_fail(node, op, KV_DEADLINE, "the stream's deadline has passed before its end");
        return;
    case KV_OP_LONG_READ:
        kv_node_fail(node, op, KV_BUSY, "long reads before it took all the time; nothing was done");
        return;
    case KV_OP_UNREAD:
        kv_node_fail(node,
                     op,
                     KV_BUSY,
                     "the client has not taken the answers before it in time; nothing was done");
        return;
    case KV_OP_PROGRESS:
    case KV_OP_PROGRESS_HELD:
        kv_node_fail(node, op, KV_BUSY, "a watch of this stream has not caught up in time");
        return;
    default:
        fail_unserved(node, op);
    }
}

/* A cancelled op wants no more than its final answer. */
static void end_cancelled(struct kv_node *node, struct kv_op *op)
{
    if (op->state == KV_OP_PROPOSED || op->state == KV_OP_FORWARDED || op->state == KV_OP_WAITING ||
        op->state == KV_OP_RELAYED || op->state == KV_OP_STAGED) {
        kv_node_fail(node, op, KV_DEADLINE, "canceled while under way; it may still be done");
    } else if (kv_command_is_stream(op->cls)) {
        Kv__StreamItem item = KV__STREAM_ITEM__INIT;

        item.id = op->request->id;
        item.end = true;
        kv_node_release(node, op);
        node->options.ops->stream_item(node->options.arg, op, &item);
    } else {
        Kv__Reply reply = KV__REPLY__INIT;

        kv_node_finish(node, op, &reply);
    }
}

/* The last word of a client that leaves: it is carried out, though nobody waits for it. */
static bool is_farewell(const struct kv_op *op)
{
    return op->request->command_case == KV__REQUEST__COMMAND_SESSION_CLOSE;
}

/* The read worker or a paused command uses the op, which ends when that is done. */
static bool is_in_use(const struct kv_node *node, const struct kv_op *op)
{
    return (op->long_read && op->render) || op == node->slice.op;
}

void kv_node_cancel(struct kv_node *node, struct kv_op *op)
{
    if (op->state != KV_OP_NONE && !is_farewell(op) && !is_in_use(node, op) &&
        !(op->subscription && kv_channel_ends_later(node, op->subscription))) {
        kv_node_leave_wait(node, op);
        end_cancelled(node, op);
    }
}

void kv_node_end_if_data_gone(struct kv_node *node)
{
    if (node->replica_status.is_data_gone) {
        node->unfit_index = node->replica_status.applied_index + 1;
        kv_node_fail_all_unfit(node);
    }
}

bool kv_node_reads_here(const struct kv_node *node, const struct kv_op *op)
{
    return op->request->serializable || node->replica_status.is_data_gone;
}

bool kv_node_refuses_as_unfit(const struct kv_node *node, const struct kv_op *op)
{
    const struct kv_replica_status *status = &node->replica_status;

    if (!status->is_data_gone) {
        return node->unfit_index != 0 && op->cls != KV_COMMAND_NODE;
    }
    switch (op->request->command_case) {
    case KV__REQUEST__COMMAND_LOGIN:
    case KV__REQUEST__COMMAND_STATUS:
    case KV__REQUEST__COMMAND_MEMBER_LIST:
    case KV__REQUEST__COMMAND_BACKUP_RESUME:
        return false;
    case KV__REQUEST__COMMAND_BACKUP:
        /* The other voters may have gone on. */
        return !status->was_alone && !op->request->serializable;
    default:
        return true;
    }
}

void kv_node_fail_unfit(struct kv_node *node, struct kv_op *op)
{
    /* The node that it came from is none the worse: another leads soon. */
    if (op->remote) {
        kv_node_fail(node, op, KV_NO_LEADER, "the leader hands over; nothing was done");
        return;
    }
    if (node->replica_status.is_data_gone) {
        kv_node_fail(node,
                     op,
                     KV_CORRUPT,
                     "the data directory of node %" PRIu64 " is gone; nothing was done: %s",
                     node->options.node_id,
                     node->replica_status.was_alone
                         ? "run kvctl snapshot save before you stop the node"
                         : "use another node, or kvctl snapshot save --serializable on this one");
        return;
    }
    kv_node_fail(node,
                 op,
                 KV_CORRUPT,
                 "the state of this node differs from the other nodes' at index %" PRIu64
                 ": it serves no longer; keep its files and replace it, use another node",
                 node->unfit_index);
}

void kv_node_fail_stopping(struct kv_node *node, struct kv_op *op)
{
    /* Likewise: who took it for the node that it came from would leave that one, too. */
    if (op->remote) {
        kv_node_fail(node, op, KV_NO_LEADER, "the leader hands over; nothing was done");
        return;
    }
    kv_node_fail(
        node, op, KV_SHUTTING_DOWN, "this server is shutting down; nothing was done: use another");
}

void kv_node_fail_all_unfit(struct kv_node *node)
{
    for (int state = KV_OP_QUEUED; state < KV_OP_STATES; state++) {
        struct kv_op *op = node->lists[state].first;

        while (op) {
            struct kv_op *next = op->next;

            if ((state == KV_OP_PROPOSED || state == KV_OP_WAITING) && !is_in_use(node, op)) {
                kv_node_fail(
                    node,
                    op,
                    KV_OUTCOME_UNKNOWN,
                    "%s; the write may or may not have been done",
                    node->replica_status.is_data_gone
                        ? "the data directory of this node is gone"
                        : "the state of this node differs from the other nodes': what it would "
                          "answer is not to be trusted");
            } else if (state != KV_OP_FORWARDED && state != KV_OP_STAGED && !is_in_use(node, op)) {
                kv_node_fail_unfit(node, op);
            }
            op = next;
        }
    }
}

void kv_node_fail_stalled(struct kv_node *node, struct kv_op *op)
{
    KV_REACHED("stalled-refuses-read");
    kv_node_fail(node,
                 op,
                 KV_NO_LEADER,
                 "the disk of node %" PRIu64
                 " is stalled, so it serves no reads; nothing was done: use another node",
                 node->options.node_id);
}

/* Writes go on: the leader answers them, and forwarding needs no disk. */
void kv_node_fail_all_stalled(struct kv_node *node)
{
    static const enum kv_op_state reads[] = {KV_OP_READ, KV_OP_ASKED, KV_OP_INDEXED};

    for (size_t i = 0; i < sizeof reads / sizeof reads[0]; i++) {
        for (struct kv_op *op = node->lists[reads[i]].first, *next; op; op = next) {
            next = op->next;
            if (is_in_use(node, op) ||
                (op->state == KV_OP_INDEXED && op->index <= node->replica_status.applied_index)) {
                continue;
            }
            if (op->request->command_case == KV__REQUEST__COMMAND_LOGIN) {
                /* As without a leader. */
                op->index = 0;
                kv_node_move(node, op, KV_OP_INDEXED);
            } else if (op->is_noop) {
                next = kv_node_log_noops(node, op);
            } else {
                kv_node_fail_stalled(node, op);
            }
        }
    }
    for (int state = KV_OP_BEGUN; state < KV_OP_STATES; state++) {
        while (node->lists[state].first) {
            kv_node_fail_stalled(node, node->lists[state].first);
        }
    }
}

void kv_node_extend_deadline(struct kv_op *op)
{
    const uint64_t block_ms = kv_command_wait(op->request).block_ms;

    if (block_ms > 0 && !op->is_extended) {
        op->is_extended = true;
        op->deadline_ns += block_ms * 1000000;
    }
}

/* A committed write only waits for the long commands before it, so it gets more time. A follower
 * infers that from a command that it applies itself. The follower enforces the deadline of its own
 * client, so the leader extends each forwarded write. */
static void await_long_write(const struct kv_node *node, struct kv_op *op, uint64_t now_ns)
{
    if (now_ns >= op->deadline_ns && (op->is_patient || op->remote) && !op->is_extended &&
        (op->state == KV_OP_FORWARDED || is_committed(node, op)) && node->paused_ns != 0 &&
        now_ns < node->paused_ns + KV_DEADLINE_DEFAULT_MS * UINT64_C(1000000)) {
        /* unreached: commands seldom take so long, see node_pause_test */
        op->is_extended = true;
        op->deadline_ns += LONG_WRITE_MS * UINT64_C(1000000);
    }
}

void kv_node_expire(struct kv_node *node)
{
    uint64_t now_ns = kv_node_now_ns(node);
    size_t n_expired = 0;

    if (now_ns / 1000000 < node->expire_ms) {
        return;
    }
    node->expire_ms = now_ns / 1000000 + EXPIRE_INTERVAL_MS;
    node->paused_ns = kv_node_is_paused(node) ? now_ns : node->paused_ns;
    /* A walk over a long queue misses the cache for each op. */
    if (now_ns < node->earliest_deadline_ns) {
        return;
    }
    node->earliest_deadline_ns = UINT64_MAX;
    for (int state = KV_OP_QUEUED; state < KV_OP_BEGUN; state++) {
        struct kv_op *op = node->lists[state].first;

        while (op) {
            struct kv_op *next = op->next;

            await_long_write(node, op, now_ns);
            if (now_ns >= op->deadline_ns && !(op->is_patient && state == KV_OP_UNREAD) &&
                !is_in_use(node, op)) {
                give_up(node, op);
                n_expired++;
            } else {
                note_deadline(node, op);
            }
            if (n_expired == EXPIRE_TURN_OPS) {
                node->earliest_deadline_ns = node->expire_ms = 0;
                return;
            }
            op = next;
        }
    }
}
