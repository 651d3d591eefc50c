/* The ordered pipeline, for protocols whose requests have no ids, such as Redis and Memcached. It
 * validates commands, lets them wait, takes permits, stamps writes with a session, submits, refuses
 * and forms groups. The API parses, translates and renders.
 *
 * RE1 Answers leave in the order of the commands. Each command has a *place* in that order.
 * RE2 A connection reads or writes. A write waits until the reads before it are answered, and a
 *     read until the writes are. A group of reads and writes is one write (proto/group.h).
 * RE3 A write is done once and in order, also when the leader changes (server/node/node_repeat.c).
 *
 * The struct of a connection begins with a struct kv_conn and a struct kv_pipeline. Its struct
 * kv_protocol has the members below, its own `open`, `reply` and `refuse`, and this `take`:
 *
 *     int64_t size = kv_pipeline_send_queued(conn);
 *     if (size == 0 && kv_pipeline_may_take(conn))
 *         size = parse one command, then kv_pipeline_answer() it; or else
 *                kv_pipeline_command_new(), kv_pipeline_check() and kv_pipeline_ask()
 *     return kv_pipeline_end_take(conn, size, ret_error);
 *
 * tests/unit/server/net/net_pipeline_test.c has a complete example.
 *
 * All functions run on the connection's thread, unless noted. Their errors are KV_NO_MEMORY,
 * KV_BUSY and KV_TOO_LARGE, and the connection must end after one. */
#ifndef KV_NET_PIPELINE_H
#define KV_NET_PIPELINE_H

#include "server/net/pipeline/pipeline_internal.h"

/* One request to the core. It lies in its batch until it is answered. */
struct kv_pipeline_command {
    struct kv_net_request request; /* first; `owner` is the API's call, and `id` the place */
    Kv__Request *asked;            /* without a session */
    uint64_t piece_bytes;          /* of an answer in pieces, which `conclude` gets empty; else 0 */
    uint64_t terms;       /* not 0: until its answer, only commands with the same terms go */
    uint32_t sent_bytes;  /* the size of the command in the client's protocol */
    bool is_alone;        /* no command is taken until its answer */
    bool keeps_code;      /* admission's PERMISSION does not become UNAUTHENTICATED */
    bool goes_on;         /* its answer is dropped, and its place stays open */
    struct kv_dlink link; /* private */
};

/* What an API adds to the pipeline. Each member may be NULL. */
struct kv_pipeline_ops {
    /* Gets what `reply` has rendered, also of a refusal, while the connection is open. May empty
     * *answer, or let the command go on. An error closes the connection. */
    int (*conclude)(struct kv_conn *conn,
                    struct kv_pipeline_command *command,
                    struct kv_slice *answer);
    /* Tells whether the command must wait. A tick asks again. */
    bool (*is_paused)(struct kv_conn *conn, const struct kv_pipeline_command *command);
    /* Returns the size that rates count. NULL: sent_bytes. */
    size_t (*counted_bytes)(const struct kv_pipeline_command *command);
    /* Sets decoded->bytes as kv_proto_pack_in() would, and maybe decoded->identity_room. */
    void (*pack)(const struct kv_pipeline_command *command, struct kv_decoded_request *decoded);
    /* A command that blocks (kv_command_waits) has gone to the core. */
    void (*blocked)(struct kv_conn *conn, const struct kv_pipeline_command *command);
    bool sets_by_redis; /* in reads and writes, once all members know it */
    bool sets_is_short; /* likewise */

    /* Groups (docs/adr/0020): all three members, or none. `first` would wait by RE2. */
    bool (*may_group)(struct kv_conn *conn, const struct kv_pipeline_command *first);
    /* Translates the command at the front of `in`, and changes nothing of the connection. Returns
     * its size, or 0 if it may not join. */
    size_t (*look_ahead)(struct kv_conn *conn,
                         const struct kv_pipeline_command *first,
                         struct kv_slice in,
                         void **ret_call,
                         const Kv__Request **ret_request);
    /* Makes `first` the group of the calls, with is_alone. False: it stays as it is. */
    bool (*group)(struct kv_conn *conn,
                  struct kv_pipeline_command *first,
                  void *const *calls,
                  uint32_t n);
};

/* --- members of struct kv_protocol; an API with more to do calls them from its own --- */
#define KV_PIPELINE_PROTOCOL                                                                  \
    .greeting_name = "command", .message_name = "command",                                    \
    .unread_bytes_max = KV_CONNECTION_OUT_BYTES_MAX, .is_patient = true,                      \
    .waits_for_permits = true, .checks_login = true, .goodbye = kv_pipeline_goodbye,          \
    .buffers_input = true, .renders_packed = true, .reply_packed = kv_pipeline_render_packed, \
    .fill = kv_pipeline_fill
void kv_pipeline_open(struct kv_conn *conn,
                      struct kv_pipeline *pipeline,
                      const struct kv_pipeline_ops *ops);
/* `answer`. The others have the names of their members. */
void kv_pipeline_receive(struct kv_conn *conn, struct kv_net_answer *answer, struct kv_slice bytes);
void kv_pipeline_done(struct kv_conn *conn, struct kv_net_request *request);
void kv_pipeline_fill(struct kv_conn *conn);
void kv_pipeline_tick(struct kv_conn *conn);
size_t kv_pipeline_trim(struct kv_conn *conn, size_t keep_bytes);
/* Also `half_close`. Takes no more commands, and ends the connection after the last answer. */
void kv_pipeline_close(struct kv_conn *conn);
void kv_pipeline_goodbye(struct kv_conn *conn, int status, const char *message, const char *leader);
void kv_pipeline_end(struct kv_conn *conn);
void kv_pipeline_deinit(struct kv_conn *conn);
int kv_pipeline_render_packed(const struct kv_net_request *request,
                              struct kv_slice packed,
                              struct kv_buf *to);
/* For `reply`, on any thread. Returns the reply to render: `reply`, or *room if the code of `reply`
 * would wrongly say that nothing was done. */
const Kv__Reply *
kv_pipeline_certain_reply(const struct kv_op *op, const Kv__Reply *reply, Kv__Reply *room);

/* --- within `take` --- */
int kv_pipeline_send_queued(struct kv_conn *conn) KV_MUST_CHECK;
bool kv_pipeline_may_take(const struct kv_conn *conn);
/* While the directory is closed: tells whether the next command stays unread until a tick. */
bool kv_pipeline_waits_for_users(struct kv_conn *conn);
/* For `is_paused`: tells whether the socket is full. Then the queue is tried again once it has
 * taken the output. */
bool kv_pipeline_waits_for_socket(struct kv_conn *conn);
/* size: the bytes taken, or an error, which the client hears as a lack of memory. Returns the
 * result of `take`. After a client's mistake, use kv_pipeline_answer() and kv_pipeline_close(). */
int64_t kv_pipeline_end_take(struct kv_conn *conn, int64_t size, struct kv_error *ret_error);

/* --- commands for the core --- */
/* Returns an empty command for the API to fill. Its call and its request lie in the same batch.
 * NULL: no memory. */
struct kv_pipeline_command *kv_pipeline_command_new(struct kv_net_batch *batch);
/* Keeps a batch until kv_net_batch_recycle(). The thread may empty a batch that is not held. */
void kv_pipeline_hold_batch(struct kv_net_batch *batch);
/* Validates a request. Returns the verdict, which is valid until the next check. */
const struct kv_decoded_request *kv_pipeline_check(struct kv_conn *conn, Kv__Request *asked);
/* On a fiber: validates a long transaction, so that kv_pipeline_check() need not. Passes any other
 * request. */
void kv_pipeline_check_in_steps(struct kv_conn *conn,
                                const Kv__Request *asked,
                                struct kv_decoded_request *ret_verdict);
/* Gives the command that was just checked the next place, and sends, queues or refuses it. Moves
 * *rest, the input after it, past the commands that have joined it as a group. */
int kv_pipeline_ask(struct kv_conn *conn,
                    struct kv_pipeline_command *command,
                    struct kv_slice *rest) KV_MUST_CHECK;
/* Queues a command for a place that is open. */
void kv_pipeline_queue(struct kv_conn *conn, struct kv_pipeline_command *command, uint64_t place);

/* --- within `conclude` --- */
/* Lets `next` take the place of `former`. It goes before all queued commands, and not by RE2. */
void kv_pipeline_follow_up(struct kv_conn *conn,
                           struct kv_pipeline_command *former,
                           struct kv_pipeline_command *next);
/* The same for the request of a command with is_alone, which keeps its verdict and its permits. */
void kv_pipeline_repeat(struct kv_conn *conn,
                        struct kv_pipeline_command *former,
                        struct kv_pipeline_command *next);
/* Queues the next member of a refused group of n commands. Later groups are shorter. */
int kv_pipeline_split(struct kv_conn *conn,
                      struct kv_pipeline_command *member,
                      uint32_t n) KV_MUST_CHECK;

/* --- answers that the API makes by itself --- */
/* Gives the next place an answer. */
int kv_pipeline_answer(struct kv_conn *conn, struct kv_slice answer) KV_MUST_CHECK;
/* The same without a copy: append to the buffer, then pass it with its former size. */
struct kv_buf *kv_pipeline_begin_answer(struct kv_conn *conn);
int kv_pipeline_end_answer(struct kv_conn *conn, const struct kv_buf *to, size_t at) KV_MUST_CHECK;
/* The same for an answer that comes later. Outside of `take`, kv_pipeline_wake() follows. */
int kv_pipeline_open_place(struct kv_conn *conn, uint64_t *ret_place) KV_MUST_CHECK;
int kv_pipeline_end_place(struct kv_conn *conn,
                          uint64_t place,
                          struct kv_slice answer) KV_MUST_CHECK;
/* Lets a connection that has waited go on, or ends one that closes. */
void kv_pipeline_wake(struct kv_conn *conn);

/* --- the state, for messages that no command has asked for --- */
bool kv_pipeline_is_idle(const struct kv_conn *conn);       /* no place is open */
bool kv_pipeline_has_queued(const struct kv_conn *conn);    /* a command waits to be sent */
bool kv_pipeline_has_sent(const struct kv_conn *conn);      /* a read or write is unanswered */
bool kv_pipeline_holds_answers(const struct kv_conn *conn); /* an answer waits for its turn */
/* Tells whether the output may end within an answer. Then nothing may be appended to it. */
bool kv_pipeline_is_in_pieces(const struct kv_conn *conn);
/* Tells whether the answer of a place has gone to the output. */
bool kv_pipeline_has_left(const struct kv_conn *conn, uint64_t place);

/* --- a command that blocks: the input is read, so that its end is seen, but not taken --- */
/* Returns the command, or NULL. */
struct kv_pipeline_command *kv_pipeline_blocked(const struct kv_conn *conn);
/* Tells whether its session is still that of the connection's user. */
bool kv_pipeline_owns_session(struct kv_conn *conn);
/* Cancels it through the log. Call it at each tick until the answer comes. */
void kv_pipeline_unblock(struct kv_conn *conn);

#endif
