/* A connection whose requests have no ids, as those of redis and memcached: answers leave in the
 * order of the commands, and a command sees what the commands before it did.
 *
 * RE1 Answers leave in the order of the commands (answer_order.h).
 * RE2 A connection reads or writes. A write waits until the reads before it are answered, and a
 * read until the writes are: kvd promises no order of requests that overlap. A group of reads and
 * writes is one write (proto/group.h).
 * RE3 is the node's: server/node/node_repeat.c.
 *
 * The id of a request is the number of its place in the order. All functions run on the
 * connection's thread, unless noted. */
#ifndef KV_NET_PIPELINE_H
#define KV_NET_PIPELINE_H

#include "server/net/net_internal.h"
#include "server/net/pipeline/answer_order.h"

/* Returns the request as the log holds it. data NULL: the arena has no memory. */
typedef struct kv_slice (*kv_pipeline_pack_fn)(const Kv__Request *request, struct kv_arena *arena);

struct kv_pipeline {
    struct kv_conn *conn;
    kv_pipeline_pack_fn pack;
    struct kv_answer_order order;
    size_t n_reads, n_writes;            /* unanswered */
    struct kv_decoded_request decoded;   /* of the command that goes next */
    struct kv_pipeline_session *session; /* while a write is unanswered */
    bool opens_session;                  /* a session is asked for */
    bool tends_session;                  /* kv_pipeline_tend_session() has no answer yet */
    bool lacks_session;                  /* the cluster has refused a session */
    uint64_t session_owner;              /* as in struct kv_pipeline_session */
    uint64_t opened_for;                 /* the same, of the session that is asked for */
    uint32_t group_caution; /* groups are shorter by so many commands after a refusal */
    bool awaits_users;      /* the next command stays unread until a tick */
    uint64_t users_due_ns;  /* it waits no longer; 0: no command has waited */
};

/* --- pipeline.c --- */
void kv_pipeline_init(struct kv_pipeline *pipeline, struct kv_conn *conn, kv_pipeline_pack_fn pack);
void kv_pipeline_deinit(struct kv_pipeline *pipeline);
/* For `end` of struct kv_protocol. */
void kv_pipeline_end(struct kv_pipeline *pipeline);
/* Sets the user of the writes that follow. */
void kv_pipeline_set_login(struct kv_pipeline *pipeline, const struct kv_conn_login *login);
/* While the directory is closed: tells whether the next command stays unread until a tick. */
bool kv_pipeline_waits_for_users(struct kv_pipeline *pipeline);

/* Tells whether the command in `decoded` may go to the core now (RE2). */
bool kv_pipeline_may_go(const struct kv_pipeline *pipeline);
/* Stamps, packs and submits the command in `decoded`, which has its place. sent: the client's
 * bytes, of which only the size counts. command: from kv_redis_pack_command(), or empty. If
 * admission refuses it, decoded.status says why. KV_BUSY. */
int kv_pipeline_submit(struct kv_pipeline *pipeline,
                       struct kv_net_request *request,
                       struct kv_net_batch *batch,
                       struct kv_slice sent,
                       struct kv_slice command) KV_MUST_CHECK;

/* Tells whether the command in `decoded` would wait by RE2, so that it may begin a group. */
static inline bool kv_pipeline_gains_from_group(const struct kv_pipeline *pipeline)
{
    return (pipeline->decoded.cls == KV_COMMAND_WRITE ? pipeline->n_reads : pipeline->n_writes) > 0;
}
/* Returns how many commands that group may have. 0: the command must go alone. */
uint32_t kv_pipeline_group_room(struct kv_pipeline *pipeline);
/* Returns the class of a later command if it may join a group, otherwise KV_COMMAND_NONE. */
enum kv_command_class kv_pipeline_may_join(struct kv_pipeline *pipeline,
                                           const Kv__Request *request);
/* A group of n commands was refused: the next ones are shorter. */
void kv_pipeline_shorten_groups(struct kv_pipeline *pipeline, uint32_t n);

/* Takes the code of each answer from the core. */
void kv_pipeline_note_code(struct kv_pipeline *pipeline, unsigned code);
/* Puts an answer from the core into the output, or holds it until its turn. */
void kv_pipeline_put(struct kv_pipeline *pipeline,
                     struct kv_net_answer *answer,
                     struct kv_slice bytes);
/* Ends a place with an answer that this thread has written. KV_TOO_LARGE, KV_NO_MEMORY. */
int kv_pipeline_answer(struct kv_pipeline *pipeline,
                       uint64_t place,
                       struct kv_slice answer) KV_MUST_CHECK;
/* Tells the core whose turn it is, after a place of an open connection has ended. */
void kv_pipeline_hold(struct kv_pipeline *pipeline);

/* On the core. Returns the reply to render: `reply`, or *room if the code of `reply` would wrongly
 * say that nothing was done. */
const Kv__Reply *
kv_pipeline_certain_reply(const struct kv_op *op, const Kv__Reply *reply, Kv__Reply *room);
/* `render` of struct kv_op and `reply_packed` of struct kv_protocol, by the protocol's `reply`. */
int kv_pipeline_render_long(const struct kv_op *op, const Kv__Reply *reply, struct kv_buf *to);
int kv_pipeline_render_packed(const struct kv_net_request *request,
                              struct kv_slice packed,
                              struct kv_buf *to);

/* --- pipeline_stamps.c --- */
/* Tells whether the session of the unanswered writes can stamp another one. */
bool kv_pipeline_session_fits(const struct kv_pipeline *pipeline);
/* Gets a session for the command in `decoded`, or asks for one (opens_session). When the answer has
 * come, the protocol's `take` is called again. KV_BUSY. */
int kv_pipeline_prepare_session(struct kv_pipeline *pipeline,
                                struct kv_net_batch *batch) KV_MUST_CHECK;
/* Renews the session of a pop that waits in time, or cancels the pop. */
void kv_pipeline_tend_session(struct kv_pipeline *pipeline, bool cancels);
/* Gives the session back if no write is unanswered. */
void kv_pipeline_leave_session(struct kv_pipeline *pipeline);

#endif
