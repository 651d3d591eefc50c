/* The state of a pipeline. An API embeds the struct, and only this folder uses its fields. */
#ifndef KV_NET_PIPELINE_INTERNAL_H
#define KV_NET_PIPELINE_INTERNAL_H

#include "common/list.h"
#include "server/net/net_internal.h"
#include "server/net/pipeline/answer_order.h"

struct kv_pipeline {
    const struct kv_pipeline_ops *ops;
    struct kv_answer_order order;
    size_t n_reads, n_writes; /* unanswered */
    size_t n_with_terms;      /* of these, the commands that have terms, ... */
    uint64_t terms;           /* ... which are all these */
    /* Commands that have not gone to the core. Each holds its batch. */
    struct kv_dlist follow_ups; /* these go first */
    struct kv_dlist waiting;    /* one command, or the members of a split group */
    struct kv_dlist in_pieces;  /* commands that have got a piece, and not their last answer */
    struct kv_pipeline_command *blocked;
    struct kv_pipeline_session *session;         /* while a write is unanswered */
    uint64_t opened_for;                         /* the owner of the session that is asked for */
    bool opens_session;                          /* a session is asked for */
    bool tends_session;                          /* a renewal or a cancellation has no answer yet */
    bool lacks_session;                          /* the cluster has refused a session */
    bool awaits_alone;                           /* a command with is_alone is unanswered */
    const struct kv_pipeline_command *last_sent; /* only to compare with */
    bool awaits_tick;                            /* the next command stays unread until a tick */
    bool awaits_socket;                          /* see kv_pipeline_waits_for_socket() */
    bool closes;                                 /* when the last answer has left */
    bool was_held;          /* the command that was answered last, as in struct kv_op */
    uint16_t write_window;  /* so many writes may be unanswered; 0: any number */
    uint32_t group_caution; /* groups are shorter by so many after a refusal */
    uint64_t users_due_ns;  /* no command waits for the users after it; 0: none has waited */
    /* The verdict on the request that was checked last. */
    const struct kv_pipeline_command *checked; /* its command, while that is in a queue */
    bool blocks;                               /* by kv_command_waits() */
    struct kv_decoded_request decoded;
    /* The last transaction that kv_pipeline_check_in_steps() has found valid. Only compared. */
    const Kv__Request *long_valid;
    enum kv_command_class long_class;
};

static inline struct kv_pipeline *kv_pipeline_of(const struct kv_conn *conn)
{
    return (struct kv_pipeline *)(uintptr_t)(conn + 1);
}

/* --- pipeline.c --- */
/* Tells the core whose turn it is. It needs that only to discount the answers that are held. */
void kv_pipeline_report_turn(struct kv_conn *conn);

/* --- pipeline_pieces.c --- */
extern const struct kv_op_pieces_ops kv_pipeline_pieces_ops;
void kv_pipeline_take_piece(struct kv_conn *conn, struct kv_net_answer *answer);
/* Takes the last answer of a command that has got pieces. May close the connection. */
void kv_pipeline_end_pieces(struct kv_conn *conn, const struct kv_net_answer *answer);
void kv_pipeline_tick_pieces(struct kv_conn *conn);
/* The connection is closing: the core makes no more pieces. */
void kv_pipeline_abandon_pieces(struct kv_conn *conn);

/* --- pipeline_stamps.c --- */
/* Tells whether the write in `decoded` can get a stamp before the other writes are answered. */
bool kv_pipeline_session_fits(struct kv_conn *conn);
/* Gets a session for the write in `decoded`, or asks for one (opens_session). When the answer has
 * come, the protocol's `take` is called again. KV_BUSY. */
int kv_pipeline_prepare_session(struct kv_conn *conn, struct kv_net_batch *batch) KV_MUST_CHECK;
/* Renews the session of a blocked command in time. */
void kv_pipeline_renew_session(struct kv_conn *conn);
/* Gives the session back if no write is unanswered. */
void kv_pipeline_leave_session(struct kv_conn *conn);

/* --- pipeline_shards.c --- */
/* Marks a new PUBLISH if a link is to take it. */
void kv_pipeline_choose_relay(struct kv_conn *conn, struct kv_pipeline_command *command);
/* Relays a PUBLISH that got MOVED from the log. False: that answer stays. */
bool kv_pipeline_relay_moved(struct kv_conn *conn, struct kv_pipeline_command *command);
/* Tells whether this starting node is of a shard, and has found no leader in time. */
bool kv_pipeline_shard_is_down(struct kv_conn *conn);
/* Narrows the window after the answer to a held command, and widens it after any other. */
void kv_pipeline_adapt_window(struct kv_pipeline *pipeline);

#endif
