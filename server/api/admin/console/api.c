/* The endpoints below /console/api/. Each HTTP request is one Request of kv.proto, with the
 * identity of the client's user, and gets one answer. A watch is cancelled with that answer, so a
 * client that does not read holds nothing of the core. */
#include "common/assert.h"
#include "proto/bytes.h"
#include "proto/frame.h"
#include "proto/keyspace.h"
#include "proto/names/key_name.h"
#include "server/api/admin/console/json.h"
#include "server/api/admin/console/limits.h"
#include "server/api/admin/console/query.h"
#include "server/api/admin/http_internal.h"
#include "server/config/config.h"

#include <stdlib.h>
#include <string.h>

/* The first room for a reply; it grows. */
enum { REPLY_BYTES = 1024 };

/* A request that is no watch, with what its answer is made of. */
struct call {
    struct kv_net_request request;
    const struct kv_console_query *query;
    const struct kv_vitals *vitals;
};
_Static_assert(offsetof(struct call, request.op) == 0, "render() finds the call by its op");

static struct kv_console_thread *console_of(const struct kv_net_thread *thread)
{
    return kv_api_thread_state(thread, &kv_api_admin);
}

/* ---------------------------------------------------------------- answers */

static unsigned code_of(int status)
{
    switch (status) {
    case 0:
        return 200;
    case KV_INVALID:
    case KV_SPREAD:
        return 400;
    case KV_UNAUTHENTICATED:
        return 401;
    case KV_PERMISSION:
        return 403;
    case KV_NOT_FOUND:
        return 404;
    case KV_WRONG_TYPE:
    case KV_EXISTS:
        return 409;
    case KV_COMPACTED:
        return 410;
    case KV_CONDITION_FAILED:
        return 412;
    case KV_TOO_LARGE:
        return 413;
    case KV_MOVED:
        return 421;
    default:
        return 503;
    }
}

static void set_awaits_body(struct kv_http_conn *conn, bool awaits_body)
{
    console_of(conn->conn.thread)->n_requests -= conn->console.awaits_body;
    console_of(conn->conn.thread)->n_requests += awaits_body;
    conn->console.awaits_body = awaits_body;
}

void kv_console_forget(struct kv_http_conn *conn)
{
    struct kv_console_conn *console = &conn->console;
    struct kv_error error;

    /* Without memory for this, the watch ends by its deadline. */
    if (console->request && console->request->is_subscription) {
        (void)!kv_net_request_tell(console->request, KV_ITEM_CANCEL, 0, &error);
    }
    console->request = NULL;
    set_awaits_body(conn, false);
    free(console->busy);
    console->busy = NULL;
    conn->conn.is_busy = false;
}

static void respond(struct kv_http_conn *conn, int status, struct kv_slice json)
{
    kv_console_forget(conn);
    kv_http_respond(conn, code_of(status), "application/json", json);
}

static struct kv_buf new_page(void)
{
    struct kv_buf page;

    kv_buf_init(&page, KV_REPLY_FRAME_BYTES_MAX);
    return page;
}

/* Takes the page. made: the status of making it. */
static void respond_page(struct kv_http_conn *conn, int status, struct kv_buf *page, int made)
{
    if (made == 0) {
        respond(conn, status, kv_slice_of(page->data, page->size));
    } else {
        respond(conn,
                KV_BUSY,
                kv_slice_str("{\"code\":\"BUSY\",\"message\":\"no memory for the answer now\"}"));
    }
    kv_buf_deinit(page);
}

static void respond_error(struct kv_http_conn *conn, int status, const char *message)
{
    Kv__Reply reply = KV__REPLY__INIT;
    struct kv_buf page = new_page();

    reply.code = (Kv__Code)-status;
    reply.message = (char *)(uintptr_t)message;
    respond_page(conn, status, &page, kv_console_json_reply(&page, &reply, KV_CONSOLE_REPLY));
}

/* ---------------------------------------------------------------- watches */

static void respond_item(struct kv_http_conn *conn, const Kv__StreamItem *item)
{
    struct kv_buf page = new_page();

    respond_page(conn, -(int)item->code, &page, kv_console_json_item(&page, item));
}

/* Counts until the watch's deadline, or until its credit is used up. */
static void count_item(struct kv_http_conn *conn, const Kv__StreamItem *item)
{
    struct kv_console_conn *console = &conn->console;
    const size_t n = item->item_case == KV__STREAM_ITEM__ITEM_WATCH ? item->watch->n_events : 0;
    const double seconds = (double)(conn->conn.thread->now_ns - console->begun_ns) / 1e9;
    struct kv_buf page = new_page();

    for (size_t i = 0; i < n; i++) {
        const struct kv_slice key = kv_slice_of_proto(item->watch->events[i]->kv->key);
        const bool is_reserved =
            kv_slice_has_prefix(key, kv_slice_of(KV_DATABASE_PREFIX, KV_RESERVED_BYTES));
        uint8_t name[KV_BUSY_PREFIX_BYTES];

        kv_busy_add(console->busy, is_reserved ? kv_key_name(key, name, sizeof name) : key);
    }
    if (item->end || console->item_bytes >= KV_CONSOLE_CREDIT_BYTES) {
        kv_busy_sort(console->busy);
        respond_page(
            conn, 0, &page, kv_console_json_busy(&page, console->busy, seconds, item->end));
    }
}

/* The first item has no events. It is the answer only for a client that needs a first revision. */
static void take_item(struct kv_http_conn *conn, struct kv_slice bytes)
{
    struct kv_console_conn *console = &conn->console;
    Kv__StreamItem *item = kv__stream_item__unpack(NULL, bytes.size, bytes.data);
    const bool is_first = !console->has_begun;

    if (!item) {
        respond_error(conn, KV_BUSY, "no memory for the answer now");
        return;
    }
    console->has_begun = true;
    console->begun_ns = is_first ? conn->conn.thread->now_ns : console->begun_ns;
    console->item_bytes += bytes.size;
    if (console->busy && (!item->end || (item->code == KV__CODE__DEADLINE && !is_first))) {
        count_item(conn, item);
    } else if (item->end || !is_first || console->is_from_now) {
        respond_item(conn, item);
    }
    kv__stream_item__free_unpacked(item, NULL);
}

void kv_console_answer(struct kv_conn *conn, struct kv_net_answer *answer, struct kv_slice bytes)
{
    struct kv_http_conn *http = (struct kv_http_conn *)conn;
    const bool is_awaited = answer->request == http->console.request;

    /* An item never waits in the output. The credit bounds what a watch sends. */
    if (answer->is_counted) {
        answer->is_counted = false;
        kv_net_room_make(conn->room, answer->size, 0, conn->thread->server);
    }
    if (is_awaited && answer->final) {
        http->console.request = NULL;
    }
    if (is_awaited && answer->request->is_subscription) {
        take_item(http, bytes);
    } else if (is_awaited) {
        respond(http, -(int)answer->code, bytes);
    } else if (answer->final && kv_conn_is_open(conn)) {
        /* A connection that ends has waited for its last request. */
        kv_conn_put(conn, 0);
    }
}

void kv_console_done(struct kv_conn *conn, struct kv_net_request *request)
{
    (void)request;
    console_of(conn->thread)->n_requests--;
}

/* ---------------------------------------------------------------- on the core */

size_t kv_console_reply_size(const Kv__Reply *reply)
{
    (void)reply;
    return REPLY_BYTES;
}

/* Also on the read worker, for a read that is too long for the core. */
static int render(const struct kv_op *op, const Kv__Reply *reply, struct kv_buf *to)
{
    const struct call *call = (const struct call *)op;
    const enum kv_console_form form = reply->code == KV__CODE__OK && !call->request.is_subscription
                                          ? call->query->form
                                          : KV_CONSOLE_REPLY;

    switch (form) {
    case KV_CONSOLE_MATCHES:
        return kv_console_json_matches(
            to, reply->range, kv_slice_of(call->query->pattern, call->query->pattern_size));
    case KV_CONSOLE_VITALS:
        return kv_console_json_members(to, reply->member_list, call->vitals);
    case KV_CONSOLE_SHARDS:
        return kv_console_json_shards(to, reply->shard_get);
    case KV_CONSOLE_HISTORY:
        return kv_console_json_history(to, call->vitals);
    case KV_CONSOLE_ACTIVITY:
        return kv_console_json_activity(
            to, reply->activity, call->query->activity.limit - KV_CONSOLE_ROWS_MAX);
    default:
        return kv_console_json_reply(to, reply, form);
    }
}

int kv_console_reply(const struct kv_net_request *request,
                     const Kv__Reply *reply,
                     size_t size,
                     struct kv_buf *to)
{
    (void)size;
    return render(&request->op, reply, to);
}

int kv_console_reply_packed(const struct kv_net_request *request,
                            struct kv_slice reply,
                            struct kv_buf *to)
{
    Kv__Reply *unpacked = kv__reply__unpack(NULL, reply.size, reply.data);
    const int status = unpacked ? render(&request->op, unpacked, to) : KV_NO_MEMORY;

    kv__reply__free_unpacked(unpacked, NULL);
    return status;
}

/* ---------------------------------------------------------------- requests */

static int lack_memory(struct kv_error *ret_error)
{
    return kv_error_set(ret_error, KV_BUSY, "the server has no memory for a request");
}

static int check_room(const struct kv_net_thread *thread, struct kv_error *ret_error)
{
    const unsigned half = thread->server->options.max_connections / 2;
    const unsigned most = half < KV_CONSOLE_REQUESTS_MAX ? half : KV_CONSOLE_REQUESTS_MAX;

    if (!atomic_load(&thread->server->has_node)) {
        return kv_error_set(ret_error, KV_NO_LEADER, "starting: this node reads its log");
    }
    if (console_of(thread)->n_requests >= most) {
        return kv_error_set(ret_error,
                            KV_BUSY,
                            "this node has %u requests of consoles in progress: close a console, "
                            "or use another node",
                            most);
    }
    return 0;
}

static int submit_call(struct kv_http_conn *conn,
                       struct kv_net_batch *batch,
                       const struct kv_console_query *query,
                       struct kv_decoded_request *decoded)
{
    struct call *call = kv_arena_alloc(&batch->arena, sizeof *call);
    struct kv_net_request *request;
    int status;

    if (!call) {
        return lack_memory(&decoded->error);
    }
    *call = (struct call){.query = query, .vitals = kv_http_options_of(conn)->vitals};
    request = &call->request;
    request->op.is_long = query->form == KV_CONSOLE_MATCHES;
    request->op.render = render;
    status = kv_net_request_submit(request, &conn->conn, batch, decoded);
    conn->console.request = status == 0 ? request : NULL;
    return status;
}

static int submit_watch(struct kv_http_conn *conn,
                        struct kv_net_batch *batch,
                        const struct kv_console_query *query,
                        struct kv_decoded_request *decoded)
{
    struct kv_console_conn *console = &conn->console;

    console->is_from_now = query->watch.start_revision == 0;
    console->has_begun = false;
    console->item_bytes = 0;
    console->busy = query->form == KV_CONSOLE_PREFIXES ? calloc(1, sizeof *console->busy) : NULL;
    if (query->form == KV_CONSOLE_PREFIXES && !console->busy) {
        return lack_memory(&decoded->error);
    }
    return kv_net_subscription_submit(&conn->conn, batch, decoded, 0, NULL, &console->request);
}

/* The request may outlive its connection, and the body with it. False: no memory. */
static bool copy_body(const struct kv_buf *body, struct kv_arena *arena, struct kv_slice *ret_copy)
{
    const void *copy = body->size > 0 ? kv_arena_copy(arena, body->data, body->size) : NULL;

    *ret_copy = kv_slice_of(copy, copy ? body->size : 0);
    return copy || body->size == 0;
}

/* During an upgrade, a write must not reach members that would apply it otherwise. */
static int find_gate(struct kv_decoded_request *decoded)
{
    bool has_unknown = false;

    return kv_proto_scan_gates(&kv__request__descriptor,
                               decoded->bytes,
                               KV_DECODED_BYTES_MAX,
                               &has_unknown,
                               &decoded->gate,
                               &decoded->error);
}

/* Errors are in decoded->error. */
static int submit(struct kv_http_conn *conn,
                  struct kv_slice name,
                  struct kv_slice parameters,
                  struct kv_decoded_request *decoded)
{
    struct kv_net_thread *thread = conn->conn.thread;
    struct kv_console_input input = {
        .name = name,
        .parameters = parameters,
        .scope.has_users = thread->login.directory->mode != KV__AUTH_MODE__AUTH_OFF,
        .scope.has_shards = thread->shards != NULL,
    };
    struct kv_net_batch *batch = kv_net_thread_batch(thread);
    struct kv_console_query *query = batch ? kv_arena_alloc(&batch->arena, sizeof *query) : NULL;
    int status;

    if (!query || !copy_body(&conn->exchange->body, &batch->arena, &input.body)) {
        return lack_memory(&decoded->error);
    }
    status = kv_console_query_make(&input, &batch->arena, query, &decoded->error);
    if (status != 0) {
        return status;
    }
    decoded->request = &query->request;
    if (kv_decoded_pack(&batch->arena, decoded) != 0) {
        return lack_memory(&decoded->error);
    }
    status = conn->console.is_write ? find_gate(decoded) : 0;
    if (status != 0) {
        return status;
    }
    kv_judge_request(kv_machine_settings_loosest(), false, decoded);
    KV_ASSERT(decoded->cls != KV_COMMAND_WRITE || conn->console.is_write);
    if (decoded->status != 0) {
        return decoded->status;
    }
    /* The hash of a password may have taken long. */
    thread->now_ns = thread->server->options.now_ns();
    return decoded->cls == KV_COMMAND_SUBSCRIBE ? submit_watch(conn, batch, query, decoded)
                                                : submit_call(conn, batch, query, decoded);
}

static void respond_user(struct kv_http_conn *conn)
{
    const struct kv_conn_login *login = kv_login_of(&conn->conn);
    const char *name = login->state == KV_LOGIN_USER ? login->user->name : "";
    struct kv_buf page = new_page();

    respond_page(conn, 0, &page, kv_console_json_user(&page, name, kv_console_may_edit(conn)));
}

static void respond_names(struct kv_http_conn *conn)
{
    const struct kv_config *config = kv_http_options_of(conn)->server->options.config;
    const struct kv_slice keys = kv_slice_of(conn->exchange->body.data, conn->exchange->body.size);
    struct kv_buf page = new_page();

    respond_page(
        conn, 0, &page, kv_console_json_names(&page, keys, config ? config->dynamodb_prefix : ""));
}

void kv_console_ask(struct kv_http_conn *conn, struct kv_slice name, struct kv_slice parameters)
{
    struct kv_decoded_request decoded;
    int status;

    if (kv_slice_equal(name, kv_slice_str("user"))) {
        respond_user(conn);
        return;
    }
    kv_decoded_request_init(&decoded, NULL);
    set_awaits_body(conn, false);
    status = check_room(conn->conn.thread, &decoded.error);
    if (status == 0 && conn->http1.body.state != KV_HTTP_BODY_DONE) {
        set_awaits_body(conn, true);
        return;
    }
    if (status == 0 && kv_slice_equal(name, kv_slice_str("names"))) {
        respond_names(conn);
        return;
    }
    status = status ? status : submit(conn, name, parameters, &decoded);
    if (status != 0) {
        respond_error(conn, status, decoded.error.message);
        return;
    }
    console_of(conn->conn.thread)->n_requests++;
    conn->conn.is_busy = true;
}

void kv_console_take_body(struct kv_http_conn *conn, struct kv_slice data)
{
    const int status = kv_exchange_gather(conn->exchange, data, KV_CONSOLE_WHOLE_BYTES_MAX);
    struct kv_error error;

    if (status == KV_TOO_LARGE) {
        error.status = kv_error_set(&error,
                                    status,
                                    "the console writes values of up to %u KiB: use kvctl put",
                                    (unsigned)(KV_CONSOLE_WHOLE_BYTES_MAX / KV_KIB));
        respond_error(conn, error.status, error.message);
    } else if (status != 0) {
        respond_error(conn, lack_memory(&error), error.message);
    }
}
