/* A connection of the redis port, for the files that serve it. On its thread. */
#ifndef KV_NET_RESP_CONN_H
#define KV_NET_RESP_CONN_H

#include "server/front/redis/redis.h"
#include "server/net/answer_order.h"
#include "server/net/net_internal.h"

struct resp_request {
    struct kv_net_request request; /* first; its id is the number of its place */
    struct kv_redis_call *call;    /* NULL: it opens a session, */
    bool tends;                    /* or renews it, or cancels its pop */
};

/* A group that was refused. Its commands go one by one, before any that follow. */
struct resp_split {
    const struct kv_redis_group *group; /* NULL: there is none */
    struct kv_net_batch *batch;         /* its memory */
    uint32_t next;
};

struct resp_conn {
    struct kv_conn conn; /* first */
    struct kv_redis_client client;
    struct kv_redis_reader reader;
    struct kv_answer_order order;
    size_t n_reads;  /* unanswered; */
    size_t n_writes; /* one of the two is 0 */
    /* A command that waits until the others are answered, in the memory of its batch. */
    struct resp_request *waiting;
    struct kv_net_batch *waiting_batch;
    struct kv_decoded_request decoded; /* of it */
    bool learns; /* what follows waits for an answer that the client learns from */
    /* A pop that waits for an element. What follows is read, so that the client's end is seen, but
     * not taken. */
    struct kv_net_request *blocked;
    /* While a write is unanswered. */
    struct kv_resp_session *session;
    bool opens_session;        /* one is asked for */
    bool tends_session;        /* while a pop waits */
    bool lacks_session;        /* there was none to be had */
    struct resp_topic *topics; /* channels and patterns */
    /* Of a subscriber to changes of the master: the leader that it knows. */
    bool follows_leader;
    uint64_t leader_id, leader_term;
    struct resp_split split;
    uint32_t group_caution; /* groups are shorter by so many commands after a refusal */
};

/* --- resp.c --- */
/* An answer has ended: tells the core whose turn it is. Of one that is open. */
void kv_resp_hold(struct resp_conn *resp);

/* --- resp_group.c --- */
/* Takes a judged command. Returns it, or a group of it and the commands at the front of *rest. Then
 * *rest is moved after these, and resp->decoded is the group's. */
struct kv_redis_call *
kv_resp_group(struct resp_conn *resp, struct kv_redis_call *first, struct kv_slice *rest);
/* Counts the commands of a group with their answers. */
void kv_resp_group_tally(struct resp_conn *resp,
                         const struct kv_redis_group *group,
                         struct kv_slice answers,
                         uint64_t duration_ns);
/* Makes a refused group resp->split. */
void kv_resp_group_split(struct resp_conn *resp,
                         const struct kv_redis_group *group,
                         struct kv_net_batch *batch);
/* Returns the next command of resp->split, and sets resp->decoded. NULL: the split has ended. */
struct kv_redis_call *kv_resp_group_next(struct resp_conn *resp);
void kv_resp_group_forget(struct resp_conn *resp);

/* --- resp_stamps.c --- */
/* Gets a session for the command that is about to go, or asks for one (resp->opens_session). */
int kv_resp_prepare_session(struct resp_conn *resp, struct kv_net_batch *batch) KV_MUST_CHECK;
/* Takes the answer to that. Without a session the write goes unstamped, and gets its own error. */
void kv_resp_take_session(struct resp_conn *resp, struct kv_slice bytes);
/* Renews the session of a waiting pop in time, and cancels the pop after CLIENT UNBLOCK. */
void kv_resp_tend_session(struct resp_conn *resp);
/* Gives the session back if no write is unanswered. */
void kv_resp_leave_session(struct resp_conn *resp);

/* --- resp_render.c: members of struct kv_protocol --- */
enum { KV_RESP_SESSION_BYTES = 16 }; /* the answer that opens a session: its id and its life */
size_t kv_resp_reply_size(const Kv__Reply *reply);
int kv_resp_render(const struct kv_net_request *request,
                   const Kv__Reply *reply,
                   size_t size,
                   struct kv_buf *to);
/* `render` of struct kv_op. */
int kv_resp_render_long(const struct kv_op *op, const Kv__Reply *reply, struct kv_buf *to);
int kv_resp_render_packed(const struct kv_net_request *request,
                          struct kv_slice packed,
                          struct kv_buf *to);
int kv_resp_render_item(const struct kv_net_request *request,
                        const Kv__StreamItem *item,
                        size_t size,
                        struct kv_buf *to);

/* --- resp_topics.c --- */
/* SUBSCRIBE and its kin, with their answers. KV_NO_MEMORY. */
int kv_resp_change_topics(struct resp_conn *resp,
                          struct kv_net_batch *batch,
                          const struct kv_redis_call *call) KV_MUST_CHECK;
/* bytes: a packed StreamItem. */
void kv_resp_topic_item(struct resp_conn *resp,
                        const struct kv_net_request *request,
                        struct kv_slice bytes);
void kv_resp_topic_done(struct resp_conn *resp, const struct kv_net_request *request);
/* Publishes +switch-master to the connection if there was an election. */
void kv_resp_tell_leader(struct resp_conn *resp);
/* The client goes. */
void kv_resp_leave_topics(struct resp_conn *resp);
void kv_resp_free_topics(struct resp_conn *resp);

#endif
