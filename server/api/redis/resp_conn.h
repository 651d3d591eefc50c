/* A connection of the redis port, for the files that serve it. On its thread. */
#ifndef KV_NET_RESP_CONN_H
#define KV_NET_RESP_CONN_H

#include "proto/redis/host.h"
#include "proto/redis/redis.h"
#include "server/api/redis/exports.h"
#include "server/machine/store/shards/table.h"
#include "server/net/pipeline/pipeline.h"

/* The Sentinel port has no state of its own. */
extern const struct kv_api kv_api_redis, kv_api_sentinel;
extern const struct kv_protocol kv_protocol_redis, kv_protocol_sentinel;

enum { KV_RESP_ASKS_MAX = 32 }; /* between two turns of the core; further kinds go uncounted */

/* Commands of one kind for kv_node_note_asks(). */
struct kv_resp_asks {
    char user[KV_USER_NAME_BYTES_MAX + 1];
    char what[KV_TRIAL_NAME_BYTES + 1];
    uint64_t count;
};

/* The ties of tracking connections to their targets at other nodes (resp_ties.c). Under the host's
 * lock. */
struct kv_resp_ties {
    struct kv_names by_number;
    uint64_t n_made;
    struct kv_resp_outbox {
        uint64_t peer_id; /* of a box that is not empty */
        struct kv_buf notes;
    } outboxes[KV_PEERS_MAX];
    atomic_bool has_notes; /* read without the lock */
};

/* What all connections of the port share. */
struct kv_resp_server {
    struct kv_redis_host host;
    uv_mutex_t lock;
    atomic_bool is_overfull;    /* kv_node_is_overfull(), before the last answers left the core */
    struct kv_scripts *scripts; /* the stored ones, during a CLIENT PAUSE; under the lock */
    struct kv_resp_asks asks[KV_RESP_ASKS_MAX]; /* under the lock */
    atomic_size_t n_asks;
    struct kv_resp_ties ties;
    _Atomic uint64_t lack_ends_ns[KV_EXPORT_LACKS]; /* of kv_resp_export_lacks() */
};

/* What its connections on one thread share. */
struct kv_resp_thread {
    struct kv_redis_tally tally;
    /* Merged grants of the users that were asked about last, by their id. */
    struct kv_resp_rights {
        uint64_t user_id, directory_number;
        struct kv_rights *rights;
    } rights[KV_REDIS_RIGHTS_KEPT];
    /* Connections with invalidations from other threads. Changed under the host's lock. */
    struct resp_conn *_Atomic addressees;
};

static inline struct kv_resp_server *kv_resp_server_of(const struct kv_server *server)
{
    return kv_api_server_state(server, &kv_api_redis);
}

static inline struct kv_resp_thread *kv_resp_thread_of(const struct kv_net_thread *thread)
{
    return kv_api_thread_state(thread, &kv_api_redis);
}

/* A command that takes several requests, or a login. Nothing is taken until its answer. */
struct resp_dialog {
    struct kv_redis_call *call; /* NULL: there is none */
    struct kv_net_batch *batch; /* its memory */
    struct kv_redis_words words;
    bool is_secret; /* they are to be cleansed */
    uint64_t place; /* of its answer */
    uint64_t began_ns;
    struct kv_buf answer;
    int status; /* of writing the answer */
};

/* A command that goes on in a later turn. Nothing is taken meanwhile. */
struct resp_paused {
    struct kv_redis_call *call; /* NULL: there is none */
    struct kv_net_batch *batch; /* its memory */
    struct kv_redis_words words;
};

/* The memory that a connection has claimed for a large write. */
struct resp_claim {
    uint64_t bytes;  /* 0: none */
    uint64_t place;  /* of the write's answer */
    uint64_t due_ns; /* a wait for a claim ends then; 0: the connection does not wait */
};

/* Invalidations that connections of other threads have redirected. Under the host's lock. */
struct resp_mail {
    struct kv_buf items; /* each after its size (u32) */
    bool is_lost;        /* one did not fit */
    bool is_listed;      /* among the thread's addressees */
    struct resp_conn *next;
};

enum { KV_RESP_SPARED_MAX = 32 }; /* each key of a write is compared with all */

/* The keys that resp_spared.c protects. With n above the maximum it protects all keys. */
struct resp_spared {
    uint32_t n;
    uint32_t hashes[KV_RESP_SPARED_MAX];
};

struct resp_conn {
    struct kv_conn conn;         /* first */
    struct kv_pipeline pipeline; /* second */
    struct kv_redis_client client;
    _Atomic int fd;              /* these two for CLIENT LIST on any thread */
    _Atomic size_t queued_bytes; /* after MULTI */
    struct kv_redis_reader reader;
    struct kv_redis_tally *tally;            /* its thread's */
    struct kv_names topics;                  /* channels and patterns */
    struct kv_dlist of_kind[KV_REDIS_KINDS]; /* the same, the oldest first */
    bool is_leaving;                         /* all of them: no command is taken meanwhile */
    size_t n_changes;                        /* of these, which the core has not confirmed */
    uint64_t held_until;   /* the place after the answer to SUBSCRIBE that `early` waits for */
    struct kv_buf early;   /* pushes that wait for an answer without a place of their own */
    uint64_t cause_place;  /* of the write that has caused one of them */
    uint64_t cause_due_ns; /* they wait for it until then; 0: they do not */
    struct kv_net_request *tracker, *former_tracker;
    uint64_t tracker_identity;
    struct resp_mail mail;
    struct kv_dlist ties; /* under the host's lock */
    atomic_bool has_ties; /* it has ever had one */
    /* Of a subscriber to changes of the master: the leader that it knows. */
    bool follows_leader;
    uint64_t leader_id, leader_term;
    struct resp_dialog dialog;
    struct resp_paused paused;
    struct resp_claim claim;
    struct resp_sync *sync; /* an RDB file is being sent; else NULL */
    uint64_t told_status;   /* 1 + the version of the status that `client` has; 0: none */
    uint64_t stale_status, stale_since_ns; /* of a command that waits for a newer status */
    bool was_paused;                       /* before the first slice of the last command */
    bool began_pause; /* the last command is an EXEC that has begun a CLIENT PAUSE */
    /* What client.user was found by. */
    uint64_t directory_number, identity;
    uint64_t user_id; /* of client.user_name; 0: that is no user */
    /* Of the pop that waits: the directory by which the user may do it; 0: by none. */
    uint64_t pop_permitted_by;
    bool is_pop_revoked;
    bool lacks_watch; /* a WATCH has met a limit; it ends as `spared` does */
    struct resp_spared spared;
    struct resp_spared fetched; /* by the writes that have gone, and have no answer yet */
};

/* --- resp.c --- */
/* Lets a command go on in the connection's next turn. Takes a reference of its batch. */
void kv_resp_pause(struct resp_conn *resp, const struct resp_paused *paused);

/* --- resp_command.c --- */
extern const struct kv_pipeline_ops kv_resp_pipeline_ops;
/* Returns the command for a call with a request, in the call's batch. NULL: no memory. */
struct kv_pipeline_command *kv_resp_command(struct kv_net_batch *batch, struct kv_redis_call *call);

/* --- resp_logs.c --- */
void kv_resp_offer_logs(struct kv_redis_host *host);
/* Copies an answered command into each log whose threshold it reaches. */
void kv_resp_log(const struct kv_redis_call *call, uint64_t duration_ns, size_t reply_bytes);
/* The same, and counts it. */
void kv_resp_count(struct resp_conn *resp,
                   const struct kv_redis_call *call,
                   struct kv_slice answer,
                   uint64_t duration_ns);
/* As in struct kv_protocol. A group of a pipeline has the name of its first command, and a "+". */
void kv_resp_name_command(const struct kv_net_request *request,
                          char name[KV_COMMAND_NAME_BYTES],
                          uint64_t *ret_bytes);

/* --- resp_spared.c --- */
/* Tells whether a limit has kept data out of the reply to a read. Any thread. */
bool kv_resp_withholds(const Kv__Request *request, const Kv__Reply *reply);
/* Spares the keys that a call reads or fetches, if it or a command of its MULTI has met a limit. */
void kv_resp_spare(struct resp_conn *resp, const struct kv_redis_call *call);
/* Makes the verdict on the checked command a refusal if that would remove data of a spared key. */
void kv_resp_check_spared(struct resp_conn *resp, const struct kv_redis_call *call);
/* Tells whether a call with a request may fetch enough to meet a limit. One element never does. */
bool kv_resp_may_fetch_much(const struct kv_redis_call *call);
/* Tells whether the checked write must wait, because it discards data that an unanswered write
 * fetches. Otherwise notes the keys that it fetches itself. */
bool kv_resp_waits_for_fetch(struct resp_conn *resp, const struct kv_redis_call *call);

/* --- resp_loading.c --- */
enum kv_resp_loading {
    KV_RESP_RUNS,    /* as with a node */
    KV_RESP_REFUSED, /* it gets LOADING */
    KV_RESP_WAITS,   /* it stays unread until a tick */
};
/* Decides about a command while the thread has no node. */
enum kv_resp_loading kv_resp_judge_loading(struct resp_conn *resp,
                                           const struct kv_redis_words *words);

/* --- resp_large_writes.c --- */
/* Within MULTI: tells whether the command stays unread until a tick, as an EXEC without a claim. */
bool kv_resp_exec_waits(struct resp_conn *resp, const struct kv_redis_words *words);
/* On any thread: notes whether a reply with TOO_LARGE may be for the default reply-limit. */
void kv_resp_note_reply_limit(struct kv_redis_call *call, const Kv__Reply *reply, bool is_retry);
/* Tells whether that command may be sent again, with a higher limit. */
bool kv_resp_may_repeat(const struct resp_conn *resp, const struct kv_pipeline_command *command);
/* Tells whether its repetition waits for a claim. */
bool kv_resp_reply_waits(struct resp_conn *resp, const struct kv_pipeline_command *command);
/* Returns Request.reply_mib for a repetition that has its claim. */
uint32_t kv_resp_reply_mib(const struct kv_pipeline_command *command);
void kv_resp_end_claim(struct resp_conn *resp);
/* Ends the claim if its write is answered. */
static inline void kv_resp_settle_claim(struct resp_conn *resp)
{
    if (resp->claim.bytes > 0 && !resp->paused.call &&
        (kv_pipeline_is_idle(&resp->conn) ||
         kv_pipeline_has_left(&resp->conn, resp->claim.place))) {
        kv_resp_end_claim(resp);
    }
}

/* --- resp_client_pause.c --- */
/* Tells whether a CLIENT PAUSE of either mode is in progress. */
static inline bool kv_resp_is_paused(const struct resp_conn *resp)
{
    return resp->conn.thread->now_ns < resp->client.host->writes_pause_ns;
}
/* Tells whether it holds the command. */
bool kv_resp_pause_holds(struct kv_conn *conn, const struct kv_pipeline_command *command);
/* On the core: updates kv_resp_server.scripts. */
void kv_resp_share_scripts(struct kv_server *server);

/* --- resp_dialog.c --- */
/* Takes a call that has a `step`. KV_NO_MEMORY. */
int kv_resp_dialog_begin(struct resp_conn *resp,
                         struct kv_net_batch *batch,
                         struct kv_redis_call *call,
                         const struct kv_redis_words *words) KV_MUST_CHECK;
/* Takes the packed reply to its request. Makes the next request, or answers. */
void kv_resp_dialog_reply(struct resp_conn *resp, struct kv_slice packed);
void kv_resp_dialog_forget(struct resp_conn *resp);

/* --- resp_pop.c --- */
/* Translates a pop that waits, maybe for ever, once more into a batch of its own: so it holds no
 * others' memory meanwhile. NULL: no memory. */
struct kv_redis_call *kv_resp_translate_pop(struct resp_conn *resp,
                                            const struct kv_redis_words *words,
                                            struct kv_redis_out *out,
                                            struct kv_net_batch **batch);
/* The pop has gone to the core. */
void kv_resp_begin_pop(struct kv_conn *conn, const struct kv_pipeline_command *pop);
static inline bool kv_resp_is_blocked(const struct kv_conn *conn,
                                      const struct kv_net_request *request)
{
    return (const struct kv_pipeline_command *)request == kv_pipeline_blocked(conn);
}
/* Cancels the pop if its user has lost the right. Its answer then ends the connection. */
void kv_resp_recheck_pop(struct resp_conn *resp);
/* Gives the pipeline the answer of the pop, or an error that takes its place. */
void kv_resp_end_pop(struct resp_conn *resp, struct kv_net_answer *answer, struct kv_slice bytes);

/* --- resp_sync.c --- */
/* As in struct kv_redis_host. */
size_t kv_resp_keep_portable(struct kv_redis_host *host, struct kv_slice *libraries, size_t n);
/* Tells whether a call with a request is a SYNC that gets an RDB file. */
bool kv_resp_sync_is_wanted(const struct resp_conn *resp, const struct kv_redis_call *call);
/* Asks for the first piece of that call, which was just checked. KV_NO_MEMORY, KV_BUSY. */
int kv_resp_sync_begin(struct resp_conn *resp,
                       struct kv_net_batch *batch,
                       struct kv_redis_call *call,
                       struct kv_slice *rest) KV_MUST_CHECK;
/* Sends a piece, and asks for the next one. */
void kv_resp_sync_piece(struct resp_conn *resp,
                        struct kv_net_answer *answer,
                        struct kv_slice bytes);
/* Ends the transfer while no piece is being made. If a part of the file has left, it logs the
 * reason and closes the connection. Otherwise the caller answers. */
void kv_resp_sync_fail(struct resp_conn *resp, struct kv_slice why);
/* Tells whether the next piece must wait for the user's rate. A tick follows. */
bool kv_resp_sync_waits(struct resp_conn *resp);

/* --- resp_host.c --- */
/* Notes the addresses of both ends, when the client speaks first. */
void kv_resp_note_address(struct resp_conn *resp);
/* Notes the sizes of the buffers, for CLIENT LIST on any thread. */
void kv_resp_note_usage(struct resp_conn *resp);

/* --- resp_users.c --- */
/* Gives resp->client the user of the connection. Each function of the protocol that looks at the
 * user calls it first, since the thread may have another directory. */
void kv_resp_find_user(struct resp_conn *resp);
/* Ends MONITOR, and a pop that waits, when the user may not do them any more. Ends the connection
 * of a deleted user. */
void kv_resp_recheck(struct resp_conn *resp);
/* Ends the connection after its last answer, if this error is the NOAUTH of an ended login. */
void kv_resp_note_error(struct resp_conn *resp, struct kv_slice error);
/* Does what follows from a command that the front has answered alone. */
void kv_resp_conclude(struct resp_conn *resp,
                      const struct kv_redis_call *call,
                      const struct kv_redis_words *words);
/* Sets the functions of the host that tell of users. */
void kv_resp_offer_users(struct kv_redis_host *host);
void kv_resp_thread_deinit(struct kv_resp_thread *shared);

/* --- resp_render.c: members of struct kv_protocol --- */
enum kv_pieces_use kv_resp_pieces_use(const struct kv_net_request *request);
size_t kv_resp_reply_size(const Kv__Reply *reply);
int kv_resp_render(const struct kv_net_request *request,
                   const Kv__Reply *reply,
                   size_t size,
                   struct kv_buf *to);
int kv_resp_render_item(const struct kv_net_request *request,
                        const Kv__StreamItem *item,
                        size_t size,
                        struct kv_buf *to);

/* --- resp_topics.c --- */
/* SUBSCRIBE and its kin, with their answers. KV_NO_MEMORY. */
int kv_resp_change_topics(struct resp_conn *resp,
                          struct kv_net_batch *batch,
                          struct kv_redis_call *call) KV_MUST_CHECK;
/* A subscription for the node (node/subscriptions/push.h). */
struct resp_listening {
    enum kv_listening listens;
    struct kv_slice topic; /* copied */
    void *owner;
};
/* Errors of kv_net_subscription_submit(); KV_INVALID of a pattern. */
int kv_resp_listen(struct resp_conn *resp,
                   struct kv_net_batch *batch,
                   const struct resp_listening *listening,
                   struct kv_net_request **ret_request,
                   struct kv_error *ret_error) KV_MUST_CHECK;
/* What no command has asked for is written to `out`, between these two calls. The end closes a
 * connection that does not read. */
struct resp_push {
    struct kv_redis_out out;
    size_t at;
};
struct resp_push kv_resp_push_begin(struct resp_conn *resp);
void kv_resp_push_end(struct resp_conn *resp, const struct resp_push *push);
/* T16: the next pushes follow the answer in this place. */
void kv_resp_push_after(struct resp_conn *resp, uint64_t place);
/* Tells whether a message waits for the answer to its SUBSCRIBE. No command is taken meanwhile. */
static inline bool kv_resp_holds_messages(const struct resp_conn *resp)
{
    return resp->held_until > 0 && !kv_pipeline_has_left(&resp->conn, resp->held_until - 1);
}
/* Writes the pushes in resp->early, unless an answer still holds them. */
void kv_resp_push_early(struct resp_conn *resp);
void kv_resp_topic_item(struct resp_conn *resp,
                        struct kv_net_answer *answer,
                        struct kv_slice bytes);
void kv_resp_topic_done(struct resp_conn *resp, const struct kv_net_request *request);
/* Publishes +switch-master to the connection if there was an election. */
void kv_resp_tell_leader(struct resp_conn *resp);
/* The client goes, or has sent RESET. */
void kv_resp_leave_topics(struct resp_conn *resp);

/* --- resp_redirects.c: only on a shard --- */
/* Redirects a request for another shard while this node does not serve. True: it is answered. */
bool kv_resp_redirect_alone(struct resp_conn *resp, struct kv_redis_call *call);
/* Counts a command of a pipeline or transaction, if it gets ASK. */
void kv_resp_note_pipelined(struct resp_conn *resp, const struct kv_redis_call *call);
/* Core: hands these counts to the node. */
void kv_resp_report_asks(struct kv_server *server);

/* --- resp_tracking.c --- */
/* After a command is translated: submits another tracker, if the client needs one. On an error
 * tracking is off. kv_resp_tracking_cancel_former() follows when the batch is no longer used. */
int kv_resp_tracking_update(struct resp_conn *resp,
                            struct kv_net_batch *batch,
                            struct kv_error *ret_error) KV_MUST_CHECK;
void kv_resp_tracking_cancel_former(struct resp_conn *resp);
/* Sets op.tracking to the keys of the call, if the client tracks. KV_NO_MEMORY. */
int kv_resp_track(struct resp_conn *resp,
                  struct kv_pipeline_command *command,
                  const struct kv_redis_call *call) KV_MUST_CHECK;
void kv_resp_tracker_item(struct resp_conn *resp,
                          struct kv_net_answer *answer,
                          struct kv_slice item);
void kv_resp_tracker_done(struct resp_conn *resp, const struct kv_net_request *request);
/* Writes what other threads have redirected to the connections of this one. */
void kv_resp_take_mail(struct kv_net_thread *thread);
/* Queues an invalidation for a connection of any thread. Under the host's lock. */
void kv_resp_post(struct resp_conn *target, struct kv_slice item);
/* Invalidates all keys and ends the connection, if one of its ties is lost. */
void kv_resp_tracking_tick(struct resp_conn *resp);
/* The client goes. */
void kv_resp_tracking_leave(struct resp_conn *resp);

/* --- resp_ties.c --- */
void kv_resp_offer_ties(struct kv_redis_host *host);
void kv_resp_ties_deinit(struct kv_resp_ties *ties);
/* Passes an invalidation on to the connection's target at another node. False: it has gone. */
bool kv_resp_tie_pass(struct resp_conn *resp, struct kv_slice item);
/* Sends the connection's signs of life. False: a tie may have lost an invalidation. */
bool kv_resp_ties_hold(struct resp_conn *resp);
/* Ends the ties of the connection. With ends_others, the connections at their far ends end too. */
void kv_resp_ties_end(struct resp_conn *resp, bool ends_others);
/* On the core: takes a peer's question or note. False: it is not about ties. */
bool kv_resp_ties_receive(struct kv_server *server, struct kv_slice bytes, struct kv_buf *answer);
/* On the core: sends the queued notes. */
void kv_resp_ties_send(struct kv_server *server);

#endif
