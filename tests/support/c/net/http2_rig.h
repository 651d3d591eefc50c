/* A client side that speaks HTTP/2 on loopback, in the caller's thread. A machine stands in for the
 * node: it answers reads and writes one turn late. A watch gets an item whenever the revision
 * changes and its room has space. Each program that includes this has one rig. */
#ifndef KV_TESTS_SUPPORT_HTTP2_RIG_H
#define KV_TESTS_SUPPORT_HTTP2_RIG_H

#include "common/assert.h"
#include "common/budget.h"
#include "common/log.h"
#include "redis_node.h"
#include "server/api/etcd/api.h"
#include "server/apis.h"
#include "server/config/config.h"
#include "server/net/net_internal.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

enum { RIG_OPS_MAX = KV_NODE_REQUESTS_MAX };

struct kv_node {
    uv_loop_t loop;
    struct kv_server *server;
    struct kv_machine *machine;
    uint64_t index;
    struct kv_op *ops[RIG_OPS_MAX]; /* `index`: last sent revision; `state` 1: cancelled */
    size_t n_ops;
    bool holds_requests; /* turns answer nothing */
    bool is_stopped;
};

/* The page of metrics names it, and would bring the real node into the program. */
const uint64_t kv_turn_bounds_ns[KV_TURN_BUCKETS];

void kv_node_submit(struct kv_node *node, struct kv_op *op)
{
    KV_ASSERT(node->n_ops < RIG_OPS_MAX);
    node->ops[node->n_ops++] = op;
}

void kv_node_cancel(struct kv_node *node, struct kv_op *op)
{
    (void)node;
    op->state = 1;
}

void kv_node_credit(struct kv_node *node, struct kv_op *op, uint64_t bytes)
{
    (void)node;
    op->credit += bytes;
}

void kv_node_stream_room(struct kv_node *node, struct kv_listener *listener)
{
    (void)node;
    (void)listener;
}

void kv_node_note_overload(struct kv_node *node)
{
    (void)node;
}

int64_t kv_node_revision(const struct kv_node *node)
{
    return kv_machine_revision(node->machine);
}

const struct kv_machine *kv_node_machine(const struct kv_node *node)
{
    return node->machine;
}

static inline void rig_reply(void *arg, Kv__Reply *reply)
{
    struct kv_net_request *request = arg;

    kv_server_on_reply(request->conn->thread->server, &request->op, reply);
}

/* The first item of a watch has no event. */
static inline void rig_send_events(struct kv_node *node, struct kv_op *op)
{
    Kv__KeyValue pair = KV__KEY_VALUE__INIT;
    Kv__Event event = KV__EVENT__INIT;
    Kv__Event *list = &event;
    Kv__WatchEvents events = KV__WATCH_EVENTS__INIT;
    Kv__StreamItem item = KV__STREAM_ITEM__INIT;
    struct kv_shared *packed;

    item.revision = events.revision = pair.mod_revision = kv_node_revision(node);
    event.kind = KV__EVENT_KIND__EVENT_PUT;
    event.kv = &pair;
    events.n_events = op->index > 0;
    events.events = &list;
    item.item_case = KV__STREAM_ITEM__ITEM_WATCH;
    item.watch = &events;
    packed = kv_shared_new(kv__stream_item__get_packed_size(&item));
    KV_ASSERT(packed);
    kv__stream_item__pack(&item, packed->data);
    kv_server_on_stream_shared(node->server, op, packed);
    kv_shared_release(packed);
    op->index = (uint64_t)item.revision;
}

/* Returns whether the stream goes on. */
static inline bool rig_serve_stream(struct kv_node *node, struct kv_op *op)
{
    Kv__StreamItem last = KV__STREAM_ITEM__INIT;

    if (op->state != 0 || op->cls != KV_COMMAND_SUBSCRIBE) {
        last.end = true;
        last.code = op->cls == KV_COMMAND_SUBSCRIBE ? KV__CODE__OK : KV__CODE__UNSUPPORTED;
        kv_server_on_stream_item(node->server, op, &last);
    } else if (op->index != (uint64_t)kv_node_revision(node) &&
               kv_server_stream_has_room(node->server, op)) {
        rig_send_events(node, op);
    }
    return !last.end;
}

static inline void rig_serve(struct kv_node *node, struct kv_op *op)
{
    Kv__Reply reply = KV__REPLY__INIT;

    if (op->cls == KV_COMMAND_WRITE) {
        KV_ASSERT(kv_machine_begin(node->machine, ++node->index, KV_MACHINE_VERSION, 1000) == 0);
        KV_ASSERT(kv_machine_execute(node->machine, op->request, rig_reply, op));
        kv_machine_end(node->machine);
    } else if (op->cls == KV_COMMAND_READ) {
        kv_machine_read(node->machine, op->request, rig_reply, op);
    } else {
        reply.code = KV__CODE__NO_LEADER;
        rig_reply(op, &reply);
    }
}

static inline void rig_turn(struct kv_node *node)
{
    size_t n_left = 0;

    for (size_t i = 0; i < node->n_ops; i++) {
        if (!node->holds_requests && !kv_command_is_stream(node->ops[i]->cls)) {
            rig_serve(node, node->ops[i]);
        } else if (node->holds_requests || rig_serve_stream(node, node->ops[i])) {
            node->ops[n_left++] = node->ops[i];
        }
    }
    node->n_ops = n_left;
    kv_server_flush(node->server);
    uv_run(&node->loop, UV_RUN_NOWAIT);
    kv_server_gather(node->server);
}

/* frame_timeout_ms: 0 for the usual one. */
static inline struct kv_node *rig_open_with(const struct kv_api *const *apis,
                                            unsigned frame_timeout_ms)
{
    static const struct kv_config config = {
        .speaks_etcd = true, .etcd_version = "3.5.0", .etcd_progress_ms = 1000};
    static struct kv_node_status status = {.leader_id = 1, .machine_version = KV_MACHINE_VERSION};
    struct kv_node *node = calloc(1, sizeof *node);
    struct kv_server_options options = {.listen = "127.0.0.1:0",
                                        .apis = apis,
                                        .config = &config,
                                        .max_connections = 10,
                                        .version = "1.2.3",
                                        .now_ns = uv_hrtime,
                                        .frame_timeout_ms = frame_timeout_ms};
    struct kv_error error;

    (void)signal(SIGPIPE, SIG_IGN);
    kv_log_set_level(KV_LOG_OFF);
    KV_ASSERT(node && kv_machine_open(&node->machine) == 0 && uv_loop_init(&node->loop) == 0);
    options.loop = &node->loop;
    status.settings = *kv_machine_settings_of(node->machine);
    KV_ASSERT(kv_server_open(&options, &node->server, &error) == 0);
    kv_server_publish(node->server, &status);
    KV_ASSERT(kv_server_start(node->server, node, &error) == 0);
    return node;
}

static inline struct kv_node *rig_open(unsigned frame_timeout_ms)
{
    return rig_open_with(kv_apis, frame_timeout_ms);
}

/* Returns a socket that the server has accepted. Its close sends a reset, which frees the port. */
static inline int rig_dial(struct kv_node *node)
{
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
                                        .sin_port = htons((uint16_t)kv_server_port(node->server))};
    const struct linger at_once = {.l_onoff = 1};
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const int on = 1;

    KV_ASSERT(fd >= 0 && connect(fd, (const struct sockaddr *)&address, sizeof address) == 0);
    KV_ASSERT(setsockopt(fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once) == 0);
    KV_ASSERT(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) == 0);
    while (node->server->connections == 0) {
        rig_turn(node);
    }
    return fd;
}

/* Closes the socket, and checks that its connection leaves nothing behind. */
static inline void rig_hang_up(struct kv_node *node, int fd)
{
    const struct kv_net_thread *thread = &node->server->threads[0];

    close(fd);
    while (node->server->connections > 0 || node->n_ops > 0 ||
           (thread->batch && thread->batch->first)) {
        rig_turn(node);
    }
    KV_ASSERT(thread->stats.buffered_bytes == 0 && kv_budget_charged(KV_BUDGET_REPLIES) == 0);
    for (size_t i = 0; i < KV_ETCD_METHODS_MAX; i++) {
        uint64_t n_open = kv_etcd_stats_of(thread)[i].started;

        for (size_t code = 0; code < KV_GRPC_CODE_COUNT; code++) {
            n_open -= kv_etcd_stats_of(thread)[i].handled[code];
        }
        KV_ASSERT(n_open == 0);
    }
}

static inline void rig_on_stopped(void *arg)
{
    ((struct kv_node *)arg)->is_stopped = true;
}

static inline void rig_close(struct kv_node *node)
{
    kv_server_stop(node->server, rig_on_stopped, node);
    uv_run(&node->loop, UV_RUN_DEFAULT);
    KV_ASSERT(node->is_stopped);
    kv_server_free(node->server);
    kv_machine_close(node->machine);
    KV_ASSERT(uv_loop_close(&node->loop) == 0);
    free(node);
}

#endif
