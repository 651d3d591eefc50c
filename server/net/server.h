/* The client side of a node: network threads that accept, frame, decode and validate; and the
 * core's end of the rings between them and the node.
 *
 * A request travels in a batch (everything that a thread decoded in one turn) to the core, and its
 * answer in a batch back. Requests and their connection live until the answer has been taken by
 * their thread. See docs/internals/README.md, "Threads". */
#ifndef KV_NET_SERVER_H
#define KV_NET_SERVER_H

#include "server/net/security.h"
#include "server/net/stats.h"
#include "server/node/node.h"

struct kv_api;
struct kv_audit_log;
struct kv_config;
struct kv_logins;
struct kv_server;
struct uv_loop_s;

/* Connections over max_connections that may hear why, or show the admin key. Others are closed. */
#define KV_NET_OVER_LIMIT_MAX 64u

struct kv_server_options {
    struct uv_loop_s *loop;           /* the core's */
    const char *listen;               /* host:port,...; port 0: any */
    const struct kv_api *const *apis; /* ends with NULL */
    const struct kv_config *config;   /* for the APIs; borrowed */
    void *api_arg;                    /* likewise */
    unsigned n_threads;               /* 0: clients are served on the core's loop itself */
    unsigned max_connections;
    unsigned max_over_limit; /* 0: KV_NET_OVER_LIMIT_MAX */
    struct kv_net_security security;
    struct kv_server *logins_of; /* its users and its node serve here; NULL: this one */
    struct kv_audit_log *audit;  /* borrowed; NULL: none, or that of logins_of */
    const char *version;
    uint64_t node_id;
    bool is_sharded, logs_keys; /* the options `sharded` and `log-keys` */
    uint64_t (*now_ns)(void);
    /* 0: as in limits.h */
    unsigned hello_timeout_ms, frame_timeout_ms, linger_ms;
};

/* Binds the ports. KV_INVALID, KV_IN_USE, KV_IO: say which address and what to do. Serves once
 * kv_server_start is called. */
int kv_server_open(const struct kv_server_options *options,
                   struct kv_server **ret_server,
                   struct kv_error *ret_error) KV_MUST_CHECK;
/* node: NULL for a server with logins_of, which gets the node when that server starts. */
int kv_server_start(struct kv_server *server,
                    struct kv_node *node,
                    struct kv_error *ret_error) KV_MUST_CHECK;
/* Before kv_server_start, on the thread that runs the core's loop: serves the ports of APIs with
 * `serves_loading`. is_closed: the node's state decides who may ask what, so nobody has rights yet.
 */
int kv_server_start_loading(struct kv_server *server,
                            bool is_closed,
                            struct kv_error *ret_error) KV_MUST_CHECK;
/* The node begins to stop: takes no new connections, and tells the clients of HTTP to go. They need
 * no leader's address. etcd's client would end its watches if the node refused its next login. */
void kv_server_end_calls(struct kv_server *server);
/* The node is stopping: takes no new connections, tells each client to go (to leader_address, ""
 * unknown). What they ask until they have gone still reaches the node. Harmless when repeated. */
void kv_server_leave(struct kv_server *server, const char *leader_address);
/* The node answers whatever comes with SHUTTING_DOWN from now on: gives the clients up to
 * KV_LINGER_MS to close their end, closes the rest, ends the threads, then calls cb from the core's
 * loop (at once when it was never started). Answers that the node gives later are dropped. */
void kv_server_stop(struct kv_server *server, void (*cb)(void *arg), void *arg);
/* For one with logins_of: says goodbye to its clients and waits until its threads have ended. The
 * core's loop frees it, and must run once more, after kv_node_close. Takes NULL. */
void kv_server_end(struct kv_server *server);
/* After kv_node_close and a last turn of the core's loop, or of a server never started. Takes NULL.
 */
void kv_server_free(struct kv_server *server);
int kv_server_port(const struct kv_server *server); /* of the first address */
/* Returns the own port of the API with this name. 0: it has none. */
int kv_server_api_port(const struct kv_server *server, const char *name);

/* The answers' way out: struct kv_node_ops' first seven, arg is the server. */
void kv_server_on_reply(void *server, struct kv_op *op, const Kv__Reply *reply);
void kv_server_on_reply_packed(void *server, struct kv_op *op, struct kv_slice reply);
void kv_server_on_reply_long(void *server, struct kv_op *op, int code, struct kv_buf *answer);
size_t kv_server_on_stream_item(void *server, struct kv_op *op, const Kv__StreamItem *item);
size_t kv_server_on_stream_shared(void *server, struct kv_op *op, struct kv_shared *item);
bool kv_server_stream_has_room(void *server, struct kv_op *op);
enum kv_reply_room kv_server_reply_room(void *server, struct kv_op *op);
/* Likewise, a peer's question. */
int kv_server_on_question(struct kv_server *server,
                          struct kv_slice question,
                          struct kv_buf *answer) KV_MUST_CHECK;

/* For kv_node_options; its argument is the server. */
extern const struct kv_activity_ops kv_server_activity_ops;

/* Core, before each turn of the node: with clients on its own loop, what they have asked. */
void kv_server_gather(struct kv_server *server);
/* Core: hands a changed directory, then the answers of this turn, to the threads. */
void kv_server_flush(struct kv_server *server);
/* Core: tells whether a thread has asked for kv_server_publish() since the last call. */
bool kv_server_wants_status(struct kv_server *server);
/* Core: what hellos and admission tell from now on. */
void kv_server_publish(struct kv_server *server, const struct kv_node_status *status);
/* Core: borrows a table that clients see instead of the node's, until a call with NULL. */
void kv_server_show_shards(struct kv_server *server, const struct kv_shard_table *table);
/* Before the start: says how the core gets its state for /metrics, as in struct kv_http_options. */
void kv_server_set_status_source(struct kv_server *server,
                                 bool (*get_status)(void *arg,
                                                    bool scrape,
                                                    struct kv_node_status *ret_status),
                                 void *arg);

/* Any thread. */
struct kv_logins *kv_server_logins(const struct kv_server *server);
/* Returns kv_node_options.script_observer; NULL without a Redis port. */
struct kv_redis_host *kv_server_script_observer(const struct kv_server *server);
void kv_server_stats(const struct kv_server *server, struct kv_stats_total *ret_stats);
/* The part of a status that is about clients; the arrays are the server's, until the next call. */
void kv_server_fill_status(struct kv_server *server, Kv__StatusResult *status);

#endif
