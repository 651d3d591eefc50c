/* Reads that would hold the core for long: it begins each read, and one that turns out to touch
 * much goes to the read worker, which answers it from the state of that moment while the core goes
 * on. One at a time; the others wait in the list of KV_OP_LONG_READ. */
#include "common/reached.h"
#include "proto/pack.h"
#include "server/machine/reader.h"
#include "server/node/node_internal.h"

#include <stdlib.h>

/* The one that is being read. Its op may end meanwhile, unless it is rendered. */
struct kv_node_long_read {
    struct kv_job job;
    struct kv_node *node;
    struct kv_op *op;             /* NULL: it has ended */
    const struct kv_op *rendered; /* the same, if it has `render` */
    struct kv_machine *machine;   /* that the reader is of: another may be installed meanwhile */
    struct kv_machine_reader *reader;
    uint8_t *request; /* packed */
    size_t request_size;
    struct kv_buf reply; /* packed or rendered */
    int code;            /* of it */
    bool has_memory;     /* for both */
};

/* ---------------------------------------------------------------- on the worker */

static void on_reply(void *arg, Kv__Reply *reply)
{
    struct kv_node_long_read *read = arg;

    read->code = (int)reply->code;
    if (read->rendered) {
        read->has_memory = read->rendered->render(read->rendered, reply, &read->reply) == 0;
    } else if (kv_buf_reserve(&read->reply, kv_proto_size(&reply->base))) {
        read->has_memory = true;
        read->reply.size = kv_proto_pack_large(&reply->base, read->reply.data);
    }
}

static void run(struct kv_job *job)
{
    struct kv_node_long_read *read = (struct kv_node_long_read *)job;
    Kv__Request *request = kv__request__unpack(NULL, read->request_size, read->request);

    if (request) {
        kv_machine_reader_read(read->reader, request, on_reply, read);
        kv__request__free_unpacked(request, NULL);
    }
}

/* ---------------------------------------------------------------- on the core */

static void free_read(struct kv_node_long_read *read)
{
    kv_buf_deinit(&read->reply);
    free(read->request);
    free(read);
}

static void finish(struct kv_node *node, struct kv_node_long_read *read)
{
    struct kv_op *op = read->op;

    op->long_read = NULL;
    if (node->unfit_index != 0) {
        kv_node_fail_unfit(node, op);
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

static void done(struct kv_job *job)
{
    struct kv_node_long_read *read = (struct kv_node_long_read *)job;
    struct kv_node *node = read->node;

    node->long_read = NULL;
    node->again = true;
    kv_machine_reader_close(read->machine, read->reader);
    kv_node_view_closed(node, read->machine);
    if (read->op) {
        finish(node, read);
    }
    free_read(read);
}

/* False: no memory. */
static bool start(struct kv_node *node, struct kv_op *op)
{
    struct kv_node_long_read *read = calloc(1, sizeof *read);

    if (!read) {
        return false;
    }
    kv_buf_init(&read->reply, KV_NET_ANSWER_BYTES_MAX);
    read->request = malloc(kv_proto_size(&op->request->base));
    if (!read->request ||
        kv_machine_reader_open(node->machine, op->request->identity, &read->reader) != 0) {
        free_read(read);
        return false;
    }
    read->request_size = kv_proto_pack(&op->request->base, read->request);
    if (op->render) {
        read->rendered = op;
        kv_machine_reader_widen(read->reader);
    }
    read->node = node;
    read->op = op;
    read->machine = node->machine;
    read->job.run = run;
    read->job.done = done;
    node->n_views++;
    node->long_read = read;
    op->long_read = read;
    node->env.read_worker.ops->submit(node->env.read_worker.worker, &read->job);
    return true;
}

void kv_node_long_reads_turn(struct kv_node *node)
{
    struct kv_op *op;

    while (!node->long_read && (op = node->lists[KV_OP_LONG_READ].first)) {
        /* Others were answered since it came, maybe to the same client. */
        const enum kv_reply_room room = kv_node_reply_room(node, op);

        if (room == KV_REPLY_NEXT_TURN) {
            node->again = true;
            return;
        }
        if (room == KV_REPLY_WHEN_READ) {
            KV_REACHED("long-read-waits-for-reader");
            kv_node_await_reader(node, op);
        } else if (!start(node, op)) {
            kv_node_fail(node, op, KV_BUSY, "no memory for a long read now");
        }
    }
}

bool kv_node_read_short(struct kv_node *node, struct kv_op *op, kv_machine_reply_fn fn, void *arg)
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
    kv_node_move(node, op, KV_OP_LONG_READ);
    kv_node_long_reads_turn(node);
}

void kv_node_long_read_left(struct kv_op *op)
{
    op->long_read->op = NULL;
    op->long_read = NULL;
}

void kv_node_long_read_close(struct kv_node *node)
{
    struct kv_node_long_read *read = node->long_read;

    /* The worker has stopped. */
    if (read) {
        kv_machine_reader_close(read->machine, read->reader);
        free_read(read);
        node->long_read = NULL;
    }
}
