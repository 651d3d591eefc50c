/* The driver of calls (call.h), for any API and transport. It finds the user of a call, submits its
 * commands, and feeds their answers back. A transport only moves messages. All on the connection's
 * thread. See docs/internals/etcd.md.
 *
 * A route of HTTP needs only the functions kv_rpc_*(), with exchange->conn->calls. Another protocol
 * has a struct kv_calls for each connection, and the members of KV_CALLS_PROTOCOL. It passes
 * `answer`, `tick`, `goodbye` and `end` on to the functions below.
 *
 * The driver changes conn->login: between calls it is the last user that has logged in. That
 * decides only whether the connection counts as a stranger's. */
#ifndef KV_NET_CALLS_H
#define KV_NET_CALLS_H

#include "server/net/calls/call.h"
#include "server/net/net_internal.h"

#define KV_RPC_DEADLINE_TEXT "context deadline exceeded"

struct kv_rpc;
struct kv_rpc_command;

/* What a transport does for a call. The driver may call these from within any function of this
 * header. They must not call the driver, and must not close the connection. */
struct kv_rpc_ops {
    /* Queues one packed response, which is `head` and then `body`; both are borrowed. Returns the
     * bytes that kv_rpc_sent() will report for it. A negative status ends the call. */
    int64_t (*send)(void *owner, struct kv_slice head, struct kv_slice body);
    /* The same for kv_call_answer_large(). NULL if no method calls that. */
    int64_t (*send_large)(void *owner, struct kv_buf *packed);
    /* The same for kv_call_send_part(). The call may end with an error between two parts. */
    int64_t (*send_part)(void *owner, struct kv_slice part, size_t left_bytes);
    /* The call has ended with this code of gRPC. Called once; no message follows. */
    void (*end)(void *owner, unsigned code, const char *text);
    /* Checks that the access key of this identity has signed the request. Called at most once, and
     * only for a call with an access_key_id that has its message. KV_UNAUTHENTICATED: it has not,
     * and the call ends as for the code INVALID. KV_NO_MEMORY. */
    int (*verify)(void *owner, uint64_t identity, struct kv_error *ret_error);
};

/* The texts of an API for what the driver refuses. Both members are required. */
struct kv_call_errors {
    /* Translates a code of kv.proto. The result may borrow the message. */
    struct kv_call_status (*status_of)(Kv__Code code, const char *message);
    struct kv_call_status (*without_login)(void);
};

/* Of one method on one thread. Any thread may read it. */
struct kv_method_stats {
    _Atomic uint64_t started;
    _Atomic uint64_t handled[KV_GRPC_CODE_COUNT]; /* a call whose client has gone is Canceled */
    _Atomic uint64_t received_messages, sent_messages;
    _Atomic uint64_t received_bytes, sent_bytes; /* of these messages */
    struct kv_command_stats latency[2]; /* of unary calls: those that are OK, and the others */
};

struct kv_rpc_options {
    const struct kv_call_method *method;
    const struct kv_call_errors *errors;
    void *api_context;             /* as in struct kv_net_call */
    struct kv_method_stats *stats; /* of this thread; may be NULL */
    struct kv_slice token;         /* copied; empty: the user is that of the certificate, or none */
    struct kv_slice access_key_id; /* copied; in place of a token, for a signed request */
    uint64_t timeout_ms;           /* 0: none */
    bool needs_leader;             /* the metadata `hasleader` */
    bool has_large_values;         /* as of a method: the handler bounds the whole request */
    const struct kv_rpc_ops *ops;
    void *owner;
};

struct kv_command_queue {
    struct kv_rpc_command *first, *last;
};

/* The login of a call. All zeros stand for the connection's certificate, or for no login. */
struct kv_caller {
    enum kv_login_way way;
    uint64_t identity;
};

enum { KV_CALLS_IDENTITIES = 8 };

/* The calls of one connection. All fields belong to calls*.c. */
struct kv_calls {
    struct kv_conn *conn;
    struct kv_dlist all;
    size_t n_calls;
    size_t n_claims;   /* calls with the id of a valid access key, and an unchecked signature */
    size_t n_renewals; /* of leases, at the core */
    size_t n_commands; /* at the core, without subscriptions */
    struct kv_dlist waiting;         /* with messages, for the connection */
    struct kv_command_queue delayed; /* for permits, a login, a hash, or the first version */
    struct kv_command_queue refused; /* their calls get the refusal next */
    struct kv_caller last_caller;    /* of the last valid token, password or signature */
    size_t inbox_bytes;              /* of the messages and commands that wait */
    uint64_t recorded_identities[KV_CALLS_IDENTITIES]; /* in the audit log; the newest first */
    size_t unsent_bytes;
    size_t joined_bytes;    /* that calls gather for one response */
    uint64_t checked_ms;    /* when deadlines were last checked */
    uint64_t leaderless_ms; /* since when the node has no leader; 0: it has one */
    bool is_leaving;
    bool is_ended;
};

void kv_calls_init(struct kv_calls *calls, struct kv_conn *conn);
void kv_calls_read_ahead(const struct kv_net_answer *answer, struct kv_slice bytes);
void kv_calls_answer(struct kv_calls *calls, struct kv_net_answer *answer, struct kv_slice bytes);
void kv_calls_done(struct kv_conn *conn, struct kv_net_request *request);
void kv_calls_tick(struct kv_calls *calls);
/* Takes conn->login back from a page, and lets the calls go on that have waited for its login. */
void kv_calls_take_login(struct kv_calls *calls);
/* Ends the calls that stream or wait, with the code after which clients go to another node. */
void kv_calls_goodbye(struct kv_calls *calls);
/* Cancels all calls without a call of their ops. Their transport must still close them. */
void kv_calls_end(struct kv_calls *calls);
/* After the last kv_rpc_close(). */
void kv_calls_deinit(struct kv_conn *conn);
/* Wakes the calls whose sleep is over, for one slice of time. */
void kv_calls_turn(struct kv_net_thread *thread);
/* The thread has ended. Takes NULL. */
void kv_calls_shared_free(struct kv_calls_shared *shared);
/* Tells whether so many messages wait for their calls that the connection must not be read. */
bool kv_calls_is_full(const struct kv_calls *calls);
/* Tells whether a call waits for the end of a signed request, and the node has memory to spare for
 * a client that has proved nothing yet. */
bool kv_calls_awaits_signature(const struct kv_calls *calls);
/* Returns the memory that the calls hold, without the transport's queues. */
size_t kv_calls_held_bytes(const struct kv_calls *calls);

#define KV_CALLS_PROTOCOL                                                                \
    .checks_login = true, .follows_leader = true, .waits_for_permits = true,             \
    .read_ahead = kv_calls_read_ahead, .done = kv_calls_done, .deinit = kv_calls_deinit, \
    KV_PROTOCOL_PACKED

/* Begins a call, which lives until kv_rpc_close(). A refusal comes by ops->end, possibly before
 * this returns. NULL: no memory. */
struct kv_rpc *kv_rpc_open(struct kv_calls *calls, const struct kv_rpc_options *options);
/* Returns the size of the largest request that the call takes. It is small for a stranger. */
size_t kv_rpc_message_bytes_max(const struct kv_rpc *rpc);
/* Takes a packed request, which is borrowed. Overwrites it if it has a password. Does nothing else
 * after the end of the call. */
void kv_rpc_message(struct kv_rpc *rpc, struct kv_slice message);
/* The client sends no more messages. */
void kv_rpc_half_close(struct kv_rpc *rpc);
/* Ends the call with an error that the transport has found. ops->end is called unless the call has
 * ended already. */
void kv_rpc_fail(struct kv_rpc *rpc, unsigned code, const char *text);
/* So many of the bytes that ops->send has returned have left the transport's queue. A stream gets
 * no further events, and takes no further requests, while KV_CONNECTION_STREAM_BYTES_MAX are
 * unsent. */
void kv_rpc_sent(struct kv_rpc *rpc, size_t bytes);
/* Gives the call up, and cancels it if it has not ended. Its ops are not called again. Takes NULL.
 */
void kv_rpc_close(struct kv_rpc *rpc);

#endif
