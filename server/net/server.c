/* The core's end of the rings: requests to the node, its answers to the threads. */
#include "server/net/server.h"

#include "common/assert.h"
#include "common/budget.h"
#include "common/fiber.h"
#include "common/inline.h"
#include "common/log.h"
#include "common/text/spelling.h"
#include "proto/pack.h"
#include "proto/wire.h"
#include "server/net/net_internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { LARGE_BATCH_BYTES = 4 * KV_NET_BATCH_BYTES, TURN_ITEMS = 16384 };

/* ---------------------------------------------------------------- requests */

static void do_item(struct kv_server *server, struct kv_net_item *item)
{
    struct kv_net_request *request = item->request;

    if (item->type == KV_ITEM_REQUEST) {
        kv_node_submit(server->node, &request->op);
        if (item->kept && !request->core_done) {
            request->op.request = item->kept;
        }
        return;
    }
    if (!request->core_done && item->type == KV_ITEM_CANCEL) {
        request->usage.is_cancelled = true;
        kv_node_cancel(server->node, &request->op);
        if (!request->core_done) {
            /* It goes on, and gets its own answer. */
            request->usage.is_cancelled = false;
        }
    } else if (!request->core_done) {
        kv_node_credit(server->node, &request->op, item->credit);
    }
    kv_net_batch_release(request->batch);
}

/* A network thread has written the request, so it lies in the cache of another processor. */
static KV_INLINE void prefetch_item(const struct kv_net_item *item)
{
    __builtin_prefetch(item->next);
#pragma GCC unroll 8
    for (size_t at = 0; at < sizeof *item->request; at += 64) {
        __builtin_prefetch((const char *)item->request + at, 1);
    }
}

static void take_batches(struct kv_server *server)
{
    for (unsigned i = 0; i < server->n_threads; i++) {
        struct kv_net_thread *thread = &server->threads[i];
        size_t n = 0;
        void *entry;

        /* A thread may decode as fast as the core takes. */
        while (n < TURN_ITEMS / server->n_threads && (entry = kv_ring_take(&thread->to_core))) {
            struct kv_net_batch *batch = entry;

            for (struct kv_net_item *item = batch->first, *next; item; item = next) {
                next = item->next;
                if (next && !server->is_single) {
                    prefetch_item(next);
                }
                do_item(server, item);
                n++;
            }
            kv_net_batch_release(batch);
        }
        if (n >= TURN_ITEMS / server->n_threads) {
            kv_wakeup_send(&server->wake);
        }
    }
}

void kv_server_gather(struct kv_server *server)
{
    struct kv_net_thread *thread = &server->threads[0];

    /* Decoding a large request fills a turn, so the core gets it in the next one. */
    if (server->is_single && server->node && thread->running) {
        if (!thread->batch || thread->batch->arena.used_bytes < LARGE_BATCH_BYTES) {
            kv_net_thread_gather(thread);
        }
        take_batches(server);
    }
}

static void finish_stop(struct kv_server *server)
{
    for (unsigned i = 0; i < server->n_threads; i++) {
        if (server->threads[i].running && !atomic_load(&server->threads[i].ended)) {
            return;
        }
    }
    for (unsigned i = 0; i < server->n_threads; i++) {
        kv_net_thread_join(&server->threads[i]);
    }
    server->stopped = true;
    server->node = NULL;
    kv_wakeup_close(&server->wake, NULL);
    if (server->stopped_cb) {
        server->stopped_cb(server->stopped_arg);
    }
}

static void on_wake(void *arg)
{
    struct kv_server *server = arg;

    if (server->node) {
        take_batches(server);
    }
    kv_net_rooms_take(server);
    if (atomic_exchange(&server->is_tick_due, false) && !server->stopping) {
        for (unsigned i = 0; i < server->n_threads; i++) {
            atomic_store(&server->threads[i].is_tick_due, true);
            kv_wakeup_send(&server->threads[i].wake);
        }
    }
    if (server->stopping && !server->stopped) {
        finish_stop(server);
    }
}

/* ---------------------------------------------------------------- answers */

static struct kv_net_answers *filling(struct kv_net_thread *thread)
{
    if (!thread->filling) {
        thread->filling = kv_net_answers_get(thread);
    }
    return thread->filling;
}

static struct kv_net_room *room_of(const struct kv_op *op)
{
    return (struct kv_net_room *)op->listener;
}

static bool counts_in_room(const struct kv_net_request *request)
{
    return request->is_subscription || request->op.is_paced;
}

/* Counts an answer of `size` bytes. Returns its place, whose other fields are zero. */
static KV_INLINE struct kv_net_answer *add_answer(struct kv_net_request *request, size_t size)
{
    struct kv_net_answers *answers = filling(request->batch->thread);
    const bool is_counted = counts_in_room(request);
    struct kv_net_answer *added;

    /* Bounded by what is admitted; without memory for an answer the node cannot go on. */
    if (answers->n_answers == answers->capacity) {
        answers->capacity = answers->capacity ? answers->capacity * 2 : 64;
        answers->answers = realloc(answers->answers, answers->capacity * sizeof *answers->answers);
        if (!answers->answers) {
            kv_out_of_memory("answers to clients");
        }
    }
    added = &answers->answers[answers->n_answers++];
    *added = (struct kv_net_answer){.request = request, .size = size, .is_counted = is_counted};
    if (is_counted) {
        atomic_fetch_add(&request->conn->room->bytes, size);
        if (room_of(&request->op) != request->conn->room) {
            atomic_fetch_add(&room_of(&request->op)->bytes, size);
        }
    }
    return added;
}

/* An answer that is being made. */
struct making {
    struct kv_net_request *request;
    struct kv_net_large *large; /* NULL: it is a small one */
    struct kv_buf *to;          /* where the protocol appends it */
    size_t offset;
    int64_t revision; /* that the answer tells; 0: not known */
    bool is_packed;
};

/* size: about what it takes; there is room for so much. */
static KV_INLINE struct making begin_answer(struct kv_net_request *request, size_t size)
{
    struct kv_net_thread *thread = request->batch->thread;
    struct making making = {.request = request, .to = &filling(thread)->bytes};

    if (size >= KV_NET_LARGE_BYTES) {
        making.large = kv_large_get(&thread->server->larges, size);
        making.to = making.large ? &making.large->buf : NULL;
    }
    if (!making.to || !kv_buf_reserve(making.to, size)) {
        kv_out_of_memory("an answer to a client");
    }
    making.offset = making.to->size;
    return making;
}

/* status: of the protocol. Returns the answer's size. */
static KV_INLINE size_t end_answer(const struct making *making,
                                   unsigned code,
                                   bool final,
                                   int status)
{
    struct kv_net_request *request = making->request;
    struct kv_net_thread *thread = request->batch->thread;
    const size_t size = making->to->size - making->offset;
    struct kv_net_answer *answer;

    if (status != 0) {
        kv_out_of_memory("an answer to a client");
    }
    thread->server->turn_bytes += size;
    if (size > thread->server->turn_largest_bytes) {
        thread->server->turn_largest_bytes = size;
    }
    if (making->large) {
        making->large->counted_bytes = size;
        kv_budget_charge(KV_BUDGET_REPLIES, (int64_t)size);
        atomic_fetch_add(&request->conn->room->reply_bytes, size);
    }
    answer = add_answer(request, size);
    answer->large = making->large;
    answer->offset = making->offset;
    answer->revision = making->revision;
    answer->code = (uint8_t)code;
    answer->is_packed = making->is_packed;
    answer->final = final;
    request->core_done = final;
    if (request->op.tracking && final && code != KV__CODE__PERMISSION &&
        code != KV__CODE__UNAUTHENTICATED && thread->server->node) {
        kv_node_track(thread->server->node, &request->op, making->revision);
    }
    return size;
}

static KV_INLINE void add_reply(struct kv_net_request *request, const Kv__Reply *reply, size_t size)
{
    /* The answers of a turn share a buffer, so nothing pauses while it is written. */
    const unsigned steps = kv_fiber_allow(0);
    struct making making = begin_answer(request, size);

    making.revision = reply->revision;
    if (reply->code != KV__CODE__OK) {
        kv_usage_note_reason(request, (unsigned)reply->code, reply->message);
    }
    if (request->op.cls == KV_COMMAND_READ) {
        room_of(&request->op)->gets_much = making.large != NULL;
    }
    end_answer(&making,
               (unsigned)reply->code,
               true,
               request->protocol->reply(request, reply, size, making.to));
    (void)kv_fiber_allow(steps);
}

/* Whether an answer would only add to what the clients do not take. One that is smaller than its
 * request adds nothing, since the memory of that is freed. The answer of a write may be the only
 * copy of what the write has removed, so it may exceed the clients' share. */
static bool is_too_much(const struct kv_net_request *request, size_t size)
{
    return size >= KV_NET_LARGE_BYTES && size > request->op.bytes.size &&
           (request->op.cls != KV_COMMAND_WRITE || !kv_budget_fits_answer(size)) &&
           (kv_budget_charged(KV_BUDGET_REPLIES) + size > KV_NET_ANSWER_BYTES_MAX ||
            !kv_budget_may_hold(size));
}

/* What a client gets instead of a large answer when too much is on its way already: a read has
 * done nothing; what a write did is done. */
static KV_APART void answer_too_much(struct kv_net_request *request, int64_t revision)
{
    bool is_write = request->op.cls == KV_COMMAND_WRITE;
    Kv__Reply reply = KV__REPLY__INIT;
    Kv__Hint hint = KV__HINT__INIT;

    reply.id = request->id;
    reply.code = is_write ? KV__CODE__OUTCOME_UNKNOWN : KV__CODE__BUSY;
    reply.message =
        (char *)(uintptr_t)(is_write ? "there is no room for the answer now; the write is done"
                                     : "too many bytes of answers are on their way");
    reply.revision = revision;
    hint.limit = (char *)(uintptr_t) "answer-bytes";
    hint.limit_value = KV_NET_ANSWER_BYTES_MAX;
    reply.hint = &hint;
    add_reply(request, &reply, kv_proto_size(&reply.base));
}

/* Tells whether the reply is one string, whose copy for a later turn would take as long. */
static bool is_one_copy(const Kv__Reply *reply, size_t size)
{
    return size <= KV_COPY_BYTES_MAX && reply->result_case != KV__REPLY__RESULT__NOT_SET &&
           (reply->get->base.descriptor == &kv__get_result__descriptor ||
            reply->result_case == KV__REPLY__RESULT_EXPIRE);
}

/* Tells whether even the size of a write's reply takes long to find. Its client has claimed the
 * memory for such a reply. */
static bool is_long_reply(const struct kv_op *op, const Kv__Reply *reply)
{
    enum { QUICK_REPLIES_MAX = 16384 };

    return (op->request->reply_mib > 0 || (reply->result_case == KV__REPLY__RESULT_TXN &&
                                           reply->txn->n_replies > QUICK_REPLIES_MAX)) &&
           reply->code == KV__CODE__OK && op->cls == KV_COMMAND_WRITE && op->render;
}

static KV_INLINE void answer_reply(void *arg, struct kv_op *op, const Kv__Reply *reply)
{
    struct kv_net_request *request = (struct kv_net_request *)op;
    const size_t estimate =
        request->protocol->reply_size ? request->protocol->reply_size(reply) : SIZE_MAX;
    const bool is_exact = estimate == SIZE_MAX;
    const size_t size = is_exact ? kv_proto_size(&reply->base) : estimate;

    if (is_too_much(request, size)) {
        answer_too_much(request, reply->revision);
        return;
    }
    /* The read worker has the other reads that take long. */
    if (reply->code == KV__CODE__OK &&
        (op->cls == KV_COMMAND_WRITE || reply->result_case == KV__REPLY__RESULT_TXN) &&
        kv_render_takes_long(op, size) && !is_one_copy(reply, size) &&
        kv_render_later(arg, request, reply, is_exact ? size : kv_proto_size(&reply->base))) {
        return;
    }
    add_reply(request, reply, size);
}

void kv_server_on_reply(void *arg, struct kv_op *op, const Kv__Reply *reply)
{
    if (!is_long_reply(op, reply) ||
        !kv_render_long_later(arg, (struct kv_net_request *)op, reply)) {
        answer_reply(arg, op, reply);
    }
}

static void note_revision(struct kv_server *server, int64_t revision)
{
    if (revision > atomic_load_explicit(&server->revision, memory_order_relaxed)) {
        atomic_store_explicit(&server->revision, revision, memory_order_release);
    }
}

/* The fields of a Reply lie in the order of their numbers. 0: it has no revision. */
static int64_t packed_revision(struct kv_slice reply)
{
    enum { REVISION_FIELD = 5 };
    struct kv_wire_field field = {0};

    while (field.number < REVISION_FIELD && kv_wire_next(&reply, &field)) {
    }
    return field.number == REVISION_FIELD ? (int64_t)field.value : 0;
}

void kv_server_on_reply_packed(void *arg, struct kv_op *op, struct kv_slice reply)
{
    struct kv_net_request *request = (struct kv_net_request *)op;
    const int64_t revision = packed_revision(reply);
    struct making making;

    /* The leader's, which may be ahead of this node. */
    note_revision(arg, revision);
    op->listener->leaders_revision = revision;
    if (is_too_much(request, reply.size)) {
        answer_too_much(request, 0);
        return;
    }
    kv_usage_note_packed(request, reply);
    if (kv_reply_packed_code(reply) == KV__CODE__OK && kv_render_takes_long(op, reply.size) &&
        kv_render_packed_later(arg, request, reply, revision)) {
        return;
    }
    making = begin_answer(request, reply.size);
    making.revision = revision;
    /* An answer whose size the core charges to the budget or to a room must have its last form. */
    making.is_packed =
        request->protocol->renders_packed && !making.large && !counts_in_room(request);
    end_answer(&making,
               kv_reply_packed_code(reply),
               true,
               making.is_packed ? kv_net_copy_reply(request, reply, making.to)
                                : request->protocol->reply_packed(request, reply, making.to));
}

void kv_net_answer_with(struct kv_net_request *request,
                        int code,
                        int64_t revision,
                        struct kv_buf *answer)
{
    struct making making = {.request = request};
    int status = 0;

    if (!answer || is_too_much(request, answer->size)) {
        answer_too_much(request, revision);
        return;
    }
    making.large = answer->size >= KV_NET_LARGE_BYTES ? calloc(1, sizeof *making.large) : NULL;
    if (making.large) {
        making.large->buf = *answer;
        making.to = &making.large->buf;
        kv_buf_init(answer, answer->max_size);
    } else {
        making = begin_answer(making.request, answer->size);
        status = kv_buf_append(making.to, answer->data, answer->size);
    }
    making.revision = revision;
    end_answer(&making, (unsigned)code, true, status);
}

void kv_net_answer_piece(struct kv_net_request *request, struct kv_buf *piece)
{
    struct making making = {.request = request, .large = calloc(1, sizeof *making.large)};

    if (!making.large) {
        kv_out_of_memory("an answer to a client");
    }
    making.large->buf = *piece;
    making.to = &making.large->buf;
    kv_buf_init(piece, piece->max_size);
    end_answer(&making, KV__CODE__OK, false, 0);
}

void kv_server_on_reply_long(void *arg, struct kv_op *op, int code, struct kv_buf *answer)
{
    (void)arg;
    kv_net_answer_with((struct kv_net_request *)op, code, 0, answer);
}

size_t kv_server_on_stream_item(void *arg, struct kv_op *op, const Kv__StreamItem *item)
{
    struct kv_net_request *request = (struct kv_net_request *)op;
    const size_t size = kv_proto_size(&item->base);
    struct making making = begin_answer(request, size);

    (void)arg;
    making.revision = item->revision;
    if (item->end) {
        kv_usage_note_reason(request, (unsigned)item->code, item->message);
    }
    return end_answer(&making,
                      (unsigned)item->code,
                      item->end,
                      request->protocol->stream_item(request, item, size, making.to));
}

size_t kv_server_on_stream_shared(void *arg, struct kv_op *op, struct kv_shared *item)
{
    struct kv_net_request *request = (struct kv_net_request *)op;
    uint8_t id[KV_STREAM_ID_BYTES_MAX];
    const size_t size = kv_stream_id_pack(request->id, id) + item->size;
    struct kv_net_answer *answer = add_answer(request, size);

    answer->shared = kv_shared_hold(item);
    answer->cause = (const struct kv_net_request *)op->listener->cause;
    if (!answer->cause && request->conn->room->n_renderings > 0) {
        answer->cause = kv_render_find_cause(arg, request->conn);
    }
    return size;
}

bool kv_server_stream_has_room(void *arg, struct kv_op *op)
{
    (void)arg;
    /* Such a subscription cannot wait for room. */
    if (op->listens != KV_LISTENS_TO_TOPIC && room_of(op)->bytes < KV_CHANNEL_UNREAD_BYTES_MAX) {
        return true;
    }
    return kv_net_room_has(room_of(op), ((struct kv_net_request *)op)->conn->room);
}

enum kv_reply_room kv_server_reply_room(void *arg, struct kv_op *op)
{
    return kv_net_room_for_reply(arg, room_of(op), ((struct kv_net_request *)op)->id);
}

static void send_answers(struct kv_server *server)
{
    /* A thread that sleeps may be the one whose clients hold most. */
    const bool wakes_all = !server->is_single && kv_budget_calls_for(KV_SHED_CLIENTS);
    /* Converting a large answer takes long, so it gets the next turn. */
    const bool delivers = server->is_single && server->turn_largest_bytes <= KV_NET_TURN_BYTES;

    server->turn_bytes = server->turn_largest_bytes = 0;
    for (unsigned i = 0; i < server->n_threads; i++) {
        struct kv_net_thread *thread = &server->threads[i];

        if (atomic_load_explicit(&thread->overload.refuses, memory_order_relaxed)) {
            kv_node_note_overload(server->node);
        }
        /* When the ring is full the answers gather for the next turn: each belongs to an admitted
         * request. */
        if (thread->filling && thread->running &&
            kv_ring_put(&thread->from_core, thread->filling)) {
            thread->filling = NULL;
            if (delivers) {
                kv_net_thread_deliver(thread);
            } else {
                kv_wakeup_send(&thread->wake);
            }
        } else if (wakes_all && thread->running) {
            kv_wakeup_send(&thread->wake);
        }
    }
}

static void free_spare_answers(struct kv_server *server)
{
    kv_large_pool_empty(&server->larges);
    for (unsigned i = 0; i < server->n_threads; i++) {
        for (struct kv_net_answers *spare; (spare = kv_ring_take(&server->threads[i].spare));) {
            kv_net_answers_free(spare);
        }
    }
}

void kv_server_flush(struct kv_server *server)
{
    if (kv_budget_take_spares_wanted() || kv_budget_is_idle()) {
        free_spare_answers(server);
    }
    if (server->node) {
        note_revision(server, kv_node_revision(server->node));
        kv_logins_publish(server->logins, kv_node_machine(server->node));
        for (struct kv_server *each = server; each; each = each->companion) {
            kv_server_publish_shards(each, kv_node_shard_table(server->node));
        }
        kv_apis_core_turn(server);
    }
    kv_render_turn(server);
    send_answers(server);
    if (server->companion) {
        send_answers(server->companion);
    }
}

void kv_server_set_status_source(struct kv_server *server,
                                 bool (*get_status)(void *arg,
                                                    bool scrape,
                                                    struct kv_node_status *ret_status),
                                 void *arg)
{
    server->get_status = get_status;
    server->status_arg = arg;
}

bool kv_server_wants_status(struct kv_server *server)
{
    return server->wants_status && atomic_exchange(&server->wants_status, false);
}

void kv_server_publish(struct kv_server *server, const struct kv_node_status *status)
{
    uv_mutex_lock(&server->lock);
    server->status = *status;
    if (status->used_bytes > server->peak_bytes) {
        server->peak_bytes = status->used_bytes;
    }
    uv_mutex_unlock(&server->lock);
    if (status->leader_id != 0 && status->term != server->led_term) {
        server->led_term = status->term;
        server->leader_changes++;
    }
    kv_logins_set_time(server->logins, status->cluster_time_ms);
    atomic_fetch_add_explicit(&server->status_version, 1, memory_order_release);
}

/* ---------------------------------------------------------------- life */

static struct kv_server *new_server(const struct kv_server_options *options)
{
    struct kv_server *server = calloc(1, sizeof *server);

    if (!server) {
        return NULL;
    }
    server->options = *options;
    server->is_single = options->n_threads == 0;
    server->n_threads = server->is_single ? 1 : options->n_threads;
    if (options->hello_timeout_ms == 0) {
        server->options.hello_timeout_ms = KV_HELLO_TIMEOUT_MS;
    }
    if (options->frame_timeout_ms == 0) {
        server->options.frame_timeout_ms = KV_FRAME_TIMEOUT_MS;
    }
    if (options->linger_ms == 0) {
        server->options.linger_ms = KV_LINGER_MS;
    }
    server->threads =
        aligned_alloc(KV_RING_LINE_BYTES, server->n_threads * sizeof *server->threads);
    if (!server->threads) {
        free(server);
        return NULL;
    }
    memset(server->threads, 0, server->n_threads * sizeof *server->threads);
    for (unsigned i = 0; i < server->n_threads; i++) {
        server->threads[i].server = server;
        server->threads[i].number = options->logins_of ? KV_NET_THREAD_HTTP : i;
        for (unsigned k = 0; k < KV_NET_PORTS; k++) {
            server->threads[i].ports[k] = (struct kv_net_port){
                .thread = &server->threads[i], .listen_fd = -1, .acceptor.fd = -1};
        }
        server->threads[i].wake.fd = -1;
        server->threads[i].dirty_end = &server->threads[i].dirty;
    }
    server->activity = options->logins_of ? options->logins_of->activity
                                          : kv_activity_new(options->node_id, options->logs_keys);
    uv_mutex_init(&server->lock);
    atomic_init(&server->status_version, 1);
    return server;
}

int kv_server_open(const struct kv_server_options *options,
                   struct kv_server **ret_server,
                   struct kv_error *ret_error)
{
    struct kv_server *server;
    int status;

    KV_ASSERT(options->n_threads <= KV_NET_THREADS_MAX);
    KV_ASSERT(!options->logins_of || (options->n_threads == 1 && !options->logins_of->companion));
    server = new_server(options);
    if (!server || !server->activity || kv_apis_init(server) != 0) {
        kv_server_free(server);
        return kv_error_set(ret_error, KV_NO_MEMORY, "no memory for the client side");
    }
    if (options->logins_of) {
        server->logins = options->logins_of->logins;
        server->options.audit = options->logins_of->options.audit;
    } else if (kv_logins_open(&server->logins) != 0) {
        kv_server_free(server);
        return kv_error_set(ret_error, KV_NO_MEMORY, "no memory or no random bytes for logins");
    }
    status = kv_server_bind(server, ret_error);
    if (status == 0 && kv_wakeup_init(&server->wake, options->loop, on_wake, server) != 0) {
        status = kv_error_set(ret_error, KV_IO, "cannot make a wake-up for the client side");
    }
    if (status != 0) {
        kv_server_free(server);
        return status;
    }
    if (options->logins_of) {
        options->logins_of->companion = server;
    }
    kv_apis_open(server);
    *ret_server = server;
    return 0;
}

static int start_threads(struct kv_server *server, struct kv_error *ret_error)
{
    for (unsigned i = 0; i < server->n_threads; i++) {
        int status = kv_net_thread_start(&server->threads[i]);

        if (status != 0) {
            return kv_error_set(ret_error,
                                status,
                                "cannot start serving %s on %.100s: no memory or no thread",
                                server->apis[0].api->protocol->users,
                                server->options.listen);
        }
    }
    return 0;
}

int kv_server_start_loading(struct kv_server *server, bool is_closed, struct kv_error *ret_error)
{
    kv_server_publish(server, &(struct kv_node_status){.awaits_version = true});
    if (is_closed) {
        kv_logins_set_closed(server->logins, true);
        kv_logins_publish(server->logins, NULL);
    }
    for (unsigned i = 0; i < server->n_threads; i++) {
        server->threads[i].is_loading = true;
    }
    return start_threads(server, ret_error);
}

int kv_server_start(struct kv_server *server, struct kv_node *node, struct kv_error *ret_error)
{
    if (node) {
        kv_logins_publish(server->logins, kv_node_machine(node));
    }
    for (struct kv_server *each = server; each; each = each->companion) {
        each->node = node;
        kv_server_publish_shards(each, node ? kv_node_shard_table(node) : NULL);
        atomic_store(&each->has_node, node != NULL);
    }
    for (unsigned i = 0; i < server->n_threads && server->threads[i].running; i++) {
        kv_wakeup_send(&server->threads[i].wake);
    }
    return server->threads[0].running ? 0 : start_threads(server, ret_error);
}

void kv_server_leave(struct kv_server *server, const char *leader_address)
{
    uv_mutex_lock(&server->lock);
    snprintf(server->goodbye_address, sizeof server->goodbye_address, "%s", leader_address);
    uv_mutex_unlock(&server->lock);
    for (unsigned i = 0; i < server->n_threads; i++) {
        if (server->threads[i].running && !atomic_exchange(&server->threads[i].leave, true)) {
            kv_wakeup_send(&server->threads[i].wake);
        }
    }
}

void kv_server_stop(struct kv_server *server, void (*cb)(void *arg), void *arg)
{
    KV_ASSERT(!server->stopping);
    server->stopping = true;
    server->stopped_cb = cb;
    server->stopped_arg = arg;
    kv_server_flush(server);
    for (unsigned i = 0; i < server->n_threads; i++) {
        kv_net_thread_stop(&server->threads[i]);
    }
    finish_stop(server);
}

static void on_ended(uv_handle_t *handle)
{
    kv_server_free(handle->data);
}

void kv_server_end(struct kv_server *server)
{
    if (!server) {
        return;
    }
    for (unsigned i = 0; i < server->n_threads; i++) {
        kv_net_thread_stop(&server->threads[i]);
        kv_net_thread_join(&server->threads[i]);
    }
    /* Not earlier: the threads read it for the metrics. */
    if (server->options.logins_of) {
        server->options.logins_of->companion = NULL;
    }
    kv_wakeup_close(&server->wake, on_ended);
}

void kv_server_free(struct kv_server *server)
{
    if (!server) {
        return;
    }
    kv_render_drop(server);
    for (unsigned i = 0; i < server->n_threads; i++) {
        kv_net_thread_free(&server->threads[i]);
    }
    if (server->socket_path) {
        (void)unlink(server->socket_path);
    }
    kv_apis_deinit(server);
    if (!server->options.logins_of) {
        kv_logins_close(server->logins);
        kv_activity_free(server->activity);
    }
    kv_server_show_shards(server, NULL);
    kv_server_publish_shards(server, NULL);
    uv_mutex_destroy(&server->lock);
    server->node = NULL;
    kv_net_rooms_take(server);
    kv_large_pool_empty(&server->larges);
    free(server->threads);
    free(server);
}

struct kv_logins *kv_server_logins(const struct kv_server *server)
{
    return server->logins;
}

struct kv_redis_host *kv_server_script_observer(const struct kv_server *server)
{
    return server->script_observer;
}

int kv_server_port(const struct kv_server *server)
{
    return server->ports[0];
}

int kv_server_api_port(const struct kv_server *server, const char *name)
{
    for (unsigned i = 0; server->apis[i].api; i++) {
        if (strcmp(server->apis[i].api->name, name) == 0) {
            return server->ports[KV_NET_PORT_APIS + i];
        }
    }
    return 0;
}
