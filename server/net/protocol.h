/* What a connection speaks. Each protocol stands behind one table of functions. conn.c has the
 * socket, the buffers, the time-outs and the accounting of memory, and knows no protocol.
 *
 * A request goes to the core as a struct kv_net_request (net_internal.h). Its answer is made in two
 * steps. On the core `reply` renders it from a struct that borrows the machine's memory. On the
 * connection's thread `answer` puts these bytes into the output: at once, or when the answers to
 * earlier requests have left, if the protocol has an order.
 *
 * A function is required unless its comment says what NULL means. A protocol without subscriptions
 * needs neither `more` nor `stream_item`. */
#ifndef KV_NET_PROTOCOL_H
#define KV_NET_PROTOCOL_H

#include "common/bytes.h"
#include "common/status.h"
#include "proto/kv.pb-c.h"

enum { KV_COMMAND_NAME_BYTES = 48 };

struct kv_conn;
struct kv_net_answer;
struct kv_net_request;

struct kv_protocol {
    /* For messages: who uses the port, the option that names it, what a client sends first, and
     * what it sends then. */
    const char *users;
    const char *listen_option;
    const char *greeting_name;
    const char *message_name;
    /* Of what comes in, with its header. It sizes the input buffer, and `take` must refuse a larger
     * message: a connection with a full buffer is closed without an error. */
    size_t message_bytes_max;
    size_t unread_bytes_max; /* nothing more is taken while so much of the output is left */
    /* Of its struct for a connection, which begins with struct kv_conn. Each connection of the
     * client port takes the largest such size (detect.h), so large parts belong behind pointers. */
    size_t conn_bytes;

    /* Who says and takes nothing for frame_timeout_ms, and waits for no answer, is closed; and
     * those over max-connections wait until others have gone. */
    bool is_brief;
    bool is_patient;     /* as of struct kv_op, for all requests */
    bool follows_leader; /* likewise */
    /* `take` calls kv_gate_check for each message, since some are open to every client. */
    bool checks_gate;
    /* `take` answers nothing but a login while kv_login_check() fails. Only such a protocol is
     * spoken, by TLS, with addresses outside of open-to. */
    bool checks_login;
    /* It calls kv_usage_take_permits() before it submits a client's request, and has a `tick`. */
    bool waits_for_permits;
    /* A login does not wait for the core: the users that this node knows decide. */
    bool skips_barrier;
    /* Its greeting may have the admin key. That gets past TLS and max-connections. */
    bool takes_admin_key;
    /* Its clients may send any number of requests before they read (pipeline/read_ahead.h). */
    bool buffers_input;
    /* A connection may have most of the node's subscriptions: its clients open no second one. */
    bool has_many_subscriptions;
    /* Its `reply_packed` does more than copy, so short replies get it on the connection's thread.
     */
    bool renders_packed;

    /* --- on the connection's thread --- */
    /* A client has come, or its first bytes have chosen this protocol: fills its struct, which is
     * zero. It must not close the connection. NULL: there is nothing to do. */
    void (*open)(struct kv_conn *conn);
    /* Takes the message at the front of what has come. Returns its size, or 0 when it is not all
     * there. A negative status ends the connection by `refuse`. Sets conn->greeted when the client
     * has said what it must: who has not is not waited for. */
    int64_t (*take)(struct kv_conn *conn, struct kv_slice in, struct kv_error *ret_error);
    /* Does a part of the work for a large answer, a turn before `answer` gets it. May be NULL. */
    void (*read_ahead)(const struct kv_net_answer *answer, struct kv_slice bytes);
    /* An answer has come from the core; bytes: what the functions below made of it. A large one has
     * memory of its own, answer->large, which kv_conn_put_large() takes as it is. */
    void (*answer)(struct kv_conn *conn, struct kv_net_answer *answer, struct kv_slice bytes);
    /* So many bytes of streams have left the output: more may be put into it. NULL: `answer` clears
     * is_counted, and makes the room itself. */
    void (*more)(struct kv_conn *conn, size_t stream_bytes);
    /* The output is about to be written: puts more into it. NULL: nothing is to be done. */
    void (*fill)(struct kv_conn *conn);
    /* The last word to who is not served: a stranger, one that broke the protocol, one too many.
     * It appends to conn->out.small, and calls kv_conn_put(). The end follows. */
    void (*refuse)(struct kv_conn *conn, const struct kv_error *error);
    /* The server leaves: says so, and where to go ("": unknown). What is asked until the client
     * has gone is still answered. */
    void (*goodbye)(struct kv_conn *conn,
                    int status,
                    const char *message,
                    const char *leader_address);
    /* Its refusals name the leader, so its clients change nodes without a goodbye. */
    bool has_hints;
    /* The client has shut down its sending side, and still waits for answers. The protocol ends the
     * connection after these. NULL: the connection is closed at once. */
    void (*half_close)(struct kv_conn *conn);
    /* Nothing more is read: what is under way is not wanted any more. */
    void (*end)(struct kv_conn *conn);
    /* A request has had its final answer. */
    void (*done)(struct kv_conn *conn, struct kv_net_request *request);
    /* Frees what its struct holds: no request is left. */
    void (*deinit)(struct kv_conn *conn);
    /* Frees its own buffers that are empty and larger than keep_bytes. Returns what they still
     * hold. NULL: it has none, or sets conn->protocol_bytes. */
    size_t (*trim)(struct kv_conn *conn, size_t keep_bytes);
    /* Twice a second at least, while the connection is open. NULL: nothing is to be done. */
    void (*tick)(struct kv_conn *conn);
    /* Before `answer`, of a slow request: replaces its name and size by those that the client
     * knows. NULL: they are those of kv.proto. */
    void (*name_command)(const struct kv_net_request *request,
                         char name[KV_COMMAND_NAME_BYTES],
                         uint64_t *ret_bytes);

    /* --- on the core --- */
    /* About what the answer takes. NULL, or SIZE_MAX: as much as the packed message. */
    size_t (*reply_size)(const Kv__Reply *reply);
    /* These append what `answer` gets; KV_NO_MEMORY. */
    /* size: of the reply as a packed message; `to` has room for so much. */
    int (*reply)(const struct kv_net_request *request,
                 const Kv__Reply *reply,
                 size_t size,
                 struct kv_buf *to);
    /* Tells what `reply` can do with op.pieces for this long read. NULL: nothing. */
    enum kv_pieces_use (*pieces_use)(const struct kv_net_request *request);
    /* A reply that another node packed. */
    int (*reply_packed)(const struct kv_net_request *request,
                        struct kv_slice reply,
                        struct kv_buf *to);
    int (*stream_item)(const struct kv_net_request *request,
                       const Kv__StreamItem *item,
                       size_t size,
                       struct kv_buf *to);
};

#endif
