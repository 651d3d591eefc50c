/* Reads that would hold the core for long: it begins each read, and one that turns out to touch
 * much goes to the read worker, which answers it from the state of that moment while the core goes
 * on.
 *
 * The worker has up to two reads, each on a fiber, and runs a slice of each in turn. Only one of
 * them may take more than KV_READ_SLICES_MAX slices. The other one is then given up, and begins
 * again when the first has ended. So slow reads delay only each other, and only one takes much
 * memory: the slow read may exceed its allowance, up to the node's free memory. All wait in the
 * list of KV_OP_LONG_READ.
 *
 * A read whose answer leaves in pieces (reads/pieces.h) cannot begin again after the first one.
 * From then on it leaves the worker after each slice, and takes its turn with the others. */
#include "common/fiber.h"
#include "common/inline.h"
#include "common/memory/blocks.h"
#include "common/reached.h"
#include "proto/pack.h"
#include "server/machine/memory.h"
#include "server/machine/reader.h"
#include "server/node/node_internal.h"
#include "server/node/reads/pieces.h"
#include "server/node/view.h"

#include <stdlib.h>

enum {
    /* Each has a fiber, and each turn looks at all of them. */
    READS_IN_PIECES_MAX = 256,
    /* So long a client may take for a piece while its view costs others something. */
    STRAINED_WAIT_MS = 5000,
    /* A read that has lacked memory begins again if a trim has freed so much more for it. */
    GAINED_BYTES_MIN = KV_MIB,
};

/* One that is being read. Its op may end meanwhile, unless it is rendered. */
struct kv_node_long_read {
    struct kv_job job;
    struct kv_node *node;
    struct kv_op *op;             /* NULL: it has ended */
    const struct kv_op *rendered; /* the same, if it has `render` */
    struct kv_machine *machine;   /* that the reader is of: another may be installed meanwhile */
    struct kv_machine_reader *reader;
    uint8_t *request; /* packed; NULL: the read borrows that of `rendered` */
    size_t request_size;
    struct kv_buf reply;  /* packed or rendered */
    int code;             /* of it */
    bool has_memory;      /* for both */
    size_t charged_bytes; /* for the reply, until the core has it */
    Kv__Request *unpacked;
    struct kv_fiber *fiber;
    unsigned n_slices;
    bool is_slow;                 /* it is the one that may take any number of slices */
    bool uses_grant;              /* its result has needed more than the allowance */
    uint64_t granted_bytes;       /* of the slow one */
    bool has_trimmed;             /* they were too few, so the process has freed what it could */
    bool is_abandoned;            /* it only runs to its end */
    struct kv_node_pieces pieces; /* zeros: its answer is whole */
    bool is_refused;              /* it is abandoned, and does not begin again */
    bool has_sent;                /* a piece */
    bool is_hurried;              /* its pieces wait for no credit */
    bool is_parked;               /* it has sent one, and has no place on the worker now */
    uint64_t sent_ns;             /* of the last piece */
    uint64_t sliced_ns;           /* when the worker got its present slice */
};

/* ---------------------------------------------------------------- on the worker */

/* Tells whether the read must begin again as the slow one, which gets more memory. */
static bool needs_grant(const struct kv_node_long_read *read)
{
    return !read->is_slow && kv_machine_reader_lacks_memory(read->reader);
}

static void on_reply(void *arg, Kv__Reply *reply)
{
    struct kv_node_long_read *read = arg;
    const uint64_t room = kv_budget_room();
    size_t size;

    read->is_abandoned |= needs_grant(read);
    read->uses_grant = !read->is_abandoned && kv_machine_reader_uses_grant(read->reader);
    if (!read->is_abandoned && read->pieces.use) {
        kv_node_pieces_render(&read->pieces, reply);
        return;
    }
    size = read->is_abandoned ? 0 : kv_proto_size(&reply->base);
    /* The reply only refers to the values, and may name one many times. */
    if (read->is_abandoned || size > room) {
        return;
    }
    kv_budget_charge(KV_BUDGET_REPLIES, (int64_t)size);
    read->charged_bytes = size;
    kv_buf_init(&read->reply, room < KV_NET_ANSWER_BYTES_MAX ? room : KV_NET_ANSWER_BYTES_MAX);
    read->code = (int)reply->code;
    if (read->rendered) {
        read->has_memory = read->rendered->render(read->rendered, reply, &read->reply) == 0;
    } else if (kv_buf_reserve(&read->reply, size)) {
        read->has_memory = true;
        read->reply.size = kv_proto_pack_large(&reply->base, size, read->reply.data);
    }
}

static bool is_scan(const struct kv_op *op)
{
    return op && op->view && op->view->scan;
}

/* A scan does not pause, because it could not begin again. */
static void scan(struct kv_node_long_read *read)
{
    const struct kv_view *view = read->rendered->view;
    const uint64_t room = kv_budget_room();

    (void)kv_fiber_allow(0);
    kv_buf_init(&read->reply, room < KV_NET_ANSWER_BYTES_MAX ? room : KV_NET_ANSWER_BYTES_MAX);
    view->scan(view->scan_arg, kv_machine_reader_machine(read->reader), &read->reply);
    read->has_memory = true;
}

static void read_all(void *arg)
{
    struct kv_node_long_read *read = arg;
    const Kv__Request *request;

    if (is_scan(read->rendered)) {
        scan(read);
        return;
    }
    (void)kv_fiber_allow(KV_READ_SLICE_STEPS);
    if (!read->rendered) {
        read->unpacked = kv__request__unpack(NULL, read->request_size, read->request);
    }
    request = read->rendered ? read->rendered->request : read->unpacked;
    if (request && kv_node_pieces_read_pages(&read->pieces, request)) {
        read->is_abandoned |= read->pieces.code != KV__CODE__OK && needs_grant(read);
    } else if (request) {
        kv_machine_reader_read(read->reader, request, on_reply, read);
    }
    if (read->unpacked) {
        kv__request__free_unpacked(read->unpacked, NULL);
        read->unpacked = NULL;
    }
    /* The grant has followed the resident memory, which includes buffers that are free. */
    if (read->is_slow && !read->is_abandoned && kv_budget_limit() != 0 &&
        kv_machine_reader_lacks_memory(read->reader)) {
        kv_blocks_trim_all();
        read->has_trimmed = true;
    }
}

static void end_slice(void *arg)
{
    (void)arg;
    kv_fiber_pause();
    (void)kv_fiber_allow(KV_READ_SLICE_STEPS);
}

static void run_slice(struct kv_job *job)
{
    kv_fiber_run(((struct kv_node_long_read *)job)->fiber);
}

/* ---------------------------------------------------------------- on the core */

static void uncharge(struct kv_node_long_read *read)
{
    kv_budget_charge(KV_BUDGET_REPLIES, -(int64_t)read->charged_bytes);
    read->charged_bytes = 0;
    kv_node_pieces_deinit(&read->pieces);
}

static void free_read(struct kv_node_long_read *read)
{
    if (read->unpacked) {
        kv__request__free_unpacked(read->unpacked, NULL);
    }
    uncharge(read);
    kv_fiber_close(read->fiber);
    kv_buf_deinit(&read->reply);
    free(read->request);
    free(read);
}

/* Returns the node's place that has this read; NULL: none has. A free place has the read NULL. */
static struct kv_node_long_read **place_of(struct kv_node *node,
                                           const struct kv_node_long_read *read)
{
    for (size_t i = 0; i < KV_READS_AT_ONCE; i++) {
        if (node->long_reads[i] == read) {
            return &node->long_reads[i];
        }
    }
    return NULL;
}

static bool has_slow_read(const struct kv_node *node)
{
    for (size_t i = 0; i < KV_READS_AT_ONCE; i++) {
        if (node->long_reads[i] && node->long_reads[i]->is_slow) {
            return true;
        }
    }
    return false;
}

static uint64_t free_read_bytes(const struct kv_node *node)
{
    return kv_budget_read_room(kv_machine_borrower_bytes(node->machine));
}

static void set_slow(struct kv_node_long_read *read, bool is_slow)
{
    read->is_slow = is_slow;
    read->granted_bytes = is_slow ? free_read_bytes(read->node) : 0;
    kv_machine_reader_grant(read->reader, read->granted_bytes);
    if (is_slow && kv_budget_calls_for(KV_MAKE_ROOM)) {
        kv_budget_want_spares();
    }
}

static bool begins_again(const struct kv_node *node, const struct kv_node_long_read *read)
{
    if (read->is_abandoned) {
        return !read->is_refused && !kv_budget_calls_for(KV_END_LONG_READS);
    }
    return read->has_trimmed && free_read_bytes(node) >= read->granted_bytes + GAINED_BYTES_MIN;
}

static bool is_unwanted(const struct kv_op *op)
{
    return op->listener && atomic_load_explicit(&op->listener->has_gone, memory_order_relaxed);
}

static void finish_pieces(struct kv_node *node, struct kv_node_long_read *read)
{
    struct kv_op *op = read->op;
    struct kv_listener *listener = op->listener;
    const bool is_complete = !read->is_abandoned && read->has_memory && node->unfit_index == 0;

    node->n_reads_in_pieces--;
    if (is_complete && read->reply.size > 0) {
        op->pieces_ops->send(op, &read->reply);
    }
    kv_node_release(node, op);
    op->pieces_ops->end(op, is_complete ? KV__CODE__OK : KV__CODE__BUSY);
    kv_node_reader_came(node, listener);
}

static void finish(struct kv_node *node, struct kv_node_long_read *read)
{
    struct kv_op *op = read->op;

    op->long_read = NULL;
    op->pieces = NULL;
    uncharge(read);
    if (read->pieces.use) {
        read->code = read->pieces.code;
        read->has_memory = read->pieces.status == 0;
    }
    if (read->has_sent) {
        finish_pieces(node, read);
    } else if (node->unfit_index != 0) {
        kv_node_fail_unfit(node, op);
    } else if (begins_again(node, read)) {
        op->is_slow = true;
    } else if (!read->has_memory && read->uses_grant) {
        /* Not BUSY: clients would repeat a read that may never fit. */
        kv_node_fail(node,
                     op,
                     KV_TOO_LARGE,
                     "the answer exceeds the node's free memory: read it in pieces, or add memory");
    } else if (!read->has_memory) {
        kv_node_fail(node, op, KV_BUSY, "no memory for the answer now");
    } else if (kv_node_count_again(node, op, read->code)) {
        return;
    } else if (node->options.ops->reply_long) {
        kv_node_release(node, op);
        node->options.ops->reply_long(node->options.arg, op, read->code, &read->reply);
    } else {
        kv_node_finish_packed(node, op, kv_slice_of(read->reply.data, read->reply.size));
    }
}

/* Decides, between two slices, whether the read is to reach its result. */
static bool may_go_on(struct kv_node *node, struct kv_node_long_read *read)
{
    if (read->is_abandoned || !read->op || is_unwanted(read->op) ||
        kv_budget_calls_for(KV_END_LONG_READS) || kv_flow_views(node).exceed_memory ||
        needs_grant(read)) {
        return false;
    }
    if (++read->n_slices < KV_READ_SLICES_MAX) {
        return true;
    }
    if (!has_slow_read(node)) {
        set_slow(read, true);
    }
    return read->is_slow;
}

static void abandon(struct kv_node_long_read *read)
{
    read->is_abandoned = true;
    kv_fiber_abandon(read->fiber);
    kv_machine_reader_stop(read->reader);
}

/* What the views of reads in pieces cost now. */
enum strain {
    EASY,
    STRAINED,   /* writes are slowed for views, or memory is short */
    UNBEARABLE, /* no view may wait for a client */
};

static enum strain strain_of(const struct kv_node *node)
{
    if (node->stopping || kv_budget_calls_for(KV_END_LONG_READS) ||
        kv_flow_views(node).exceed_limit) {
        return UNBEARABLE;
    }
    return kv_node_now_ns(node) < node->flow.slowed_until_ns || kv_budget_calls_for(KV_END_VIEWS) ||
                   kv_budget_calls_for(KV_SLOW_CLIENTS)
               ? STRAINED
               : EASY;
}

/* Tells whether the read may no longer keep its view for a client that has no room. */
static bool must_hurry(const struct kv_node_long_read *read, enum strain strain)
{
    const struct kv_node *node = read->node;

    if (read->is_hurried || strain == UNBEARABLE || read->op->credit == UINT64_MAX ||
        read->machine != node->machine) {
        return true;
    }
    if (!read->has_sent) {
        return node->n_reads_in_pieces >= READS_IN_PIECES_MAX;
    }
    return strain == STRAINED && read->op->credit == 0 &&
           kv_node_now_ns(node) - read->sent_ns >= STRAINED_WAIT_MS * UINT64_C(1000000);
}

/* What follows for a read that has made a piece. */
enum step { WAIT, RUN, END };

static enum step next_step(const struct kv_node_long_read *read, enum strain strain)
{
    if (is_unwanted(read->op) || read->node->unfit_index != 0) {
        return END;
    }
    if (must_hurry(read, strain)) {
        return kv_node_pieces_rest_fits(&read->pieces) ? RUN : END;
    }
    return read->op->credit > 0 || read->pieces.state != KV_PIECES_FULL ? RUN : WAIT;
}

/* Sends the piece if it is full, and gives the read's place on the worker to others. */
static void park(struct kv_node *node, struct kv_node_long_read *read)
{
    if (!read->has_sent) {
        KV_REACHED("long-read-in-pieces");
        read->is_hurried = must_hurry(read, strain_of(node));
        read->has_sent = true;
        read->is_slow = false; /* it keeps its grant */
        node->n_reads_in_pieces++;
    }
    if (read->pieces.state == KV_PIECES_FULL) {
        kv_node_pieces_sent(&read->pieces, read->reply.size);
        read->op->pieces_ops->send(read->op, &read->reply);
        read->sent_ns = kv_node_now_ns(node);
    }
    read->is_parked = true;
    *place_of(node, read) = NULL;
    node->again = true;
}

static void slice_done(struct kv_job *job)
{
    struct kv_node_long_read *read = (struct kv_node_long_read *)job;
    struct kv_node *node = read->node;
    const uint64_t now_ns = kv_node_now_ns(node);

    if (read->op) {
        kv_op_times_add_work(&read->op->times, read->sliced_ns, now_ns);
    }
    read->sliced_ns = now_ns;
    if (kv_fiber_is_paused(read->fiber)) {
        const bool is_full = !read->is_abandoned && read->pieces.state == KV_PIECES_FULL;

        if (!read->is_abandoned && read->op &&
            (read->has_sent || (is_full && next_step(read, strain_of(node)) != END))) {
            park(node, read);
            return;
        }
        read->is_refused |= is_full;
        if (is_full || !may_go_on(node, read)) {
            abandon(read);
        }
        node->env.read_worker.ops->submit(node->env.read_worker.worker, job);
        return;
    }
    *place_of(node, read) = NULL;
    node->again = true;
    kv_node_reader_close(node, read->op ? read->op->view : NULL, read->machine, read->reader);
    if (read->op) {
        finish(node, read);
    }
    free_read(read);
}

static void submit(struct kv_node *node, struct kv_node_long_read *read)
{
    struct kv_op_times *times = &read->op->times;

    read->sliced_ns = kv_node_now_ns(node);
    times->began = kv_ticks_of(read->sliced_ns) - times->work;
    if (read->has_sent) {
        kv_op_times_wait(times, KV_QUEUE_UNREAD);
    }
    node->n_long_reads++;
    if (read->op->listener) {
        read->op->listener->last_long_read = node->n_long_reads;
    }
    *place_of(node, NULL) = read;
    node->env.read_worker.ops->submit(node->env.read_worker.worker, &read->job);
}

static void resume(struct kv_node *node, struct kv_node_long_read *read)
{
    const enum strain strain = strain_of(node);
    struct kv_op *op = read->op;

    read->is_parked = false;
    if (next_step(read, strain) == END) {
        abandon(read);
    } else if (read->pieces.state == KV_PIECES_FULL) {
        read->is_hurried = must_hurry(read, strain);
        kv_node_pieces_resume(&read->pieces, read->is_hurried ? UINT64_MAX : op->credit);
        op->pieces_ops->prepare(op, read->pieces.piece_bytes, &read->reply);
        op->credit = 0;
    }
    submit(node, read);
}

static void plan_pieces(struct kv_node_long_read *read, struct kv_op *op)
{
    const struct kv_pieces_plan plan = op->pieces_ops->plan(op);

    if (plan.use != KV_PIECES_NONE) {
        kv_node_pieces_init(&read->pieces, op, read->reader, &read->reply, &plan);
        op->pieces = &read->pieces.base;
        op->credit = 0;
    }
}

/* An op without `render` may end while the worker reads. False: no memory. */
static bool copy_request(struct kv_node_long_read *read, const Kv__Request *request)
{
    read->request = malloc(kv_proto_size(&request->base));
    if (read->request) {
        read->request_size = kv_proto_pack(&request->base, read->request);
    }
    return read->request != NULL;
}

/* False: no memory. */
static bool start(struct kv_node *node, struct kv_op *op)
{
    static const struct kv_fiber_ops fiber_ops = {read_all, end_slice};
    struct kv_node_long_read *read = calloc(1, sizeof *read);

    if (!read) {
        return false;
    }
    if ((!op->render && !copy_request(read, op->request)) ||
        kv_fiber_open(&fiber_ops, read, &read->fiber) != 0 ||
        kv_node_reader_open(node, op, &read->reader) != 0) {
        free_read(read);
        return false;
    }
    kv_machine_reader_set_time(read->reader, op->time_ms);
    if (op->render) {
        read->rendered = op;
        kv_machine_reader_widen(read->reader);
    }
    if (op->pieces_ops && !op->view) {
        plan_pieces(read, op);
    }
    read->node = node;
    read->op = op;
    read->machine = node->machine;
    set_slow(read, op->is_slow);
    read->job.run = run_slice;
    read->job.done = slice_done;
    op->long_read = read;
    submit(node, read);
    return true;
}

static uint64_t last_read_of(const struct kv_op *op)
{
    return op->listener ? op->listener->last_long_read : 0;
}

/* Returns whether the worker has a read of the same client. */
static bool is_served(const struct kv_node *node, const struct kv_op *op)
{
    for (size_t i = 0; i < KV_READS_AT_ONCE; i++) {
        const struct kv_op *other = node->long_reads[i] ? node->long_reads[i]->op : NULL;

        if (other && (other == op || (op->listener && other->listener == op->listener))) {
            return true;
        }
    }
    return false;
}

/* Others were answered since it came, maybe to the same client. */
static bool has_room(struct kv_node *node, struct kv_op *op)
{
    const enum kv_reply_room room = kv_node_reply_room(node, op);

    if (room == KV_REPLY_WHEN_READ) {
        KV_REACHED("long-read-waits-for-reader");
        kv_node_await_reader(node, op);
    }
    node->again = node->again || room == KV_REPLY_NEXT_TURN;
    return room == KV_REPLY_NOW;
}

/* Returns the first read of the client that was served longest ago; NULL: none may begin or go on.
 * Ends the reads of clients that have gone. */
static struct kv_op *choose(struct kv_node *node)
{
    const bool slow_ones_wait = has_slow_read(node);
    const enum strain strain = node->n_reads_in_pieces > 0 ? strain_of(node) : EASY;
    struct kv_op *chosen = NULL;

    for (struct kv_op *op = node->lists[KV_OP_LONG_READ].first, *next; op; op = next) {
        next = op->next;
        if (!op->long_read && is_unwanted(op)) {
            kv_node_fail(node, op, KV_DEADLINE, "the client has gone");
        } else if (is_served(node, op) || (chosen && last_read_of(op) >= last_read_of(chosen))) {
            continue;
        } else if (op->long_read ? next_step(op->long_read, strain) != WAIT
                                 : !node->memory.must_drop_state &&
                                       !(op->is_slow && slow_ones_wait) && has_room(node, op)) {
            chosen = op;
        }
    }
    return chosen;
}

/* Each read may take as much memory as a committed command. */
static bool has_place(struct kv_node *node)
{
    size_t n = 0;

    for (size_t i = 0; i < KV_READS_AT_ONCE; i++) {
        n += node->long_reads[i] != NULL;
    }
    return n == 0 || (n < KV_READS_AT_ONCE && !kv_budget_calls_for(KV_WORK_SERIALLY));
}

void kv_node_long_reads_turn(struct kv_node *node)
{
    struct kv_op *op;

    kv_node_views_turn(node);
    while (has_place(node) && (op = choose(node))) {
        if (op->skips_turn) {
            op->skips_turn = false;
            node->again = true;
            return;
        }
        if (op->long_read) {
            resume(node, op->long_read);
        } else if (!kv_node_long_read_waits(node, op) &&
                   (!is_scan(op) || kv_node_may_scan(node, op)) && !start(node, op)) {
            kv_node_fail(node, op, KV_BUSY, "no memory for a long read now");
        }
    }
}

KV_INLINE bool
kv_node_read_short(struct kv_node *node, struct kv_op *op, kv_machine_reply_fn fn, void *arg)
{
    const uint64_t most = node->options.read_elements;

    if (!node->env.read_worker.ops || !kv_machine_reader_can(op->request)) {
        kv_machine_read(node->machine, op->request, fn, arg);
        return true;
    }
    return !op->is_long &&
           kv_machine_try_read(node->machine, op->request, most ? most : KV_READ_ELEMENTS, fn, arg);
}

void kv_node_read_long(struct kv_node *node, struct kv_op *op)
{
    KV_REACHED("long-read");
    kv_machine_note_long_read(node->machine, op->request, !op->is_long);
    /* Its copy for the worker takes about as long as its decoding did. */
    op->skips_turn = !op->render && op->bytes.size > KV_MIB;
    op->times.began = 0;
    op->times.is_running = false;
    kv_op_times_wait(&op->times, (enum kv_queue_reason)(KV_QUEUE_FLOW + (int)KV_FLOW_LONG_WORK));
    kv_node_move(node, op, KV_OP_LONG_READ);
}

void kv_node_long_read_left(struct kv_op *op)
{
    struct kv_node_long_read *read = op->long_read;

    read->op = NULL;
    op->pieces = NULL;
    op->long_read = NULL;
    /* Only the end of the node takes the op from such a read. */
    if (read->is_parked) {
        kv_machine_reader_close(read->machine, read->reader);
        free_read(read);
    }
}

void kv_node_long_read_close(struct kv_node *node)
{
    kv_node_views_close(node);
    /* The worker has stopped. */
    for (size_t i = 0; i < KV_READS_AT_ONCE; i++) {
        struct kv_node_long_read *read = node->long_reads[i];

        if (read) {
            kv_machine_reader_close(read->machine, read->reader);
            free_read(read);
            node->long_reads[i] = NULL;
        }
    }
}
