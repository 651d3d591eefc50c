/* What the files calls*.c share. */
#ifndef KV_NET_ETCD_CALLS_INTERNAL_H
#define KV_NET_ETCD_CALLS_INTERNAL_H

#include "server/net/auth/access_key.h"
#include "server/net/auth/token.h"
#include "server/net/calls/calls.h"
#include "server/node/view.h"

/* A token that was valid by one directory. */
struct kv_known_token {
    uint64_t directory_number; /* 0: the place is free */
    struct kv_token token;
    uint8_t text[KV_TOKEN_BYTES];
};

/* What one directory has said about the id of an access key. */
struct kv_known_key {
    uint64_t directory_number;
    uint64_t identity; /* 0: the place is free */
    uint8_t id[KV_ACCESS_KEY_ID_BYTES];
};

/* What the calls of a thread share. */
struct kv_calls_shared {
    struct kv_call_context context;
    unsigned status_version; /* that the context was made of */
    struct kv_arena scratch; /* of one event */
    struct kv_arena ahead;   /* of `unpacked` */
    const void *unpacked;    /* the next answer, or NULL */
    struct kv_known_token tokens[KV_CALL_TOKENS_CACHED];
    struct kv_known_key keys[KV_CALL_TOKENS_CACHED];
    struct kv_method_stats unread_stats; /* of the calls whose API keeps none */
    struct kv_dlist sleeping;            /* calls, in any order */
    struct kv_dlist ready;               /* calls whose sleep is over */
};

/* A request that waits for its call. */
struct kv_rpc_message {
    struct kv_rpc_message *next;
    size_t size;
    uint8_t data[];
};

struct kv_rpc {
    struct kv_net_call call; /* first, for the way back */
    struct kv_calls *calls;
    const struct kv_rpc_ops *ops; /* NULL: the transport has given the call up */
    void *owner;
    const struct kv_call_errors *errors;
    struct kv_method_stats *stats;
    uint64_t opened_ns;
    uint64_t deadline_ns; /* UINT64_MAX: none */
    struct kv_caller caller;
    uint64_t claimed_identity;              /* by key_id, until the signature is checked; 0: none */
    uint8_t key_id[KV_ACCESS_KEY_ID_BYTES]; /* zeros for an id of another size */
    bool is_signed;
    bool has_large_values; /* by its method or its options */
    struct kv_rpc_message *inbox, *inbox_last;
    size_t inbox_bytes;
    struct kv_net_room *room;   /* of its streams; NULL until it needs one */
    struct kv_id_table streams; /* that are in progress, by tag */
    size_t unsent_bytes;
    size_t reply_bytes;  /* of these, counted as a large answer */
    int64_t room_change; /* bytes that the rooms have yet to count */
    size_t n_holders;    /* its transport, its commands, and a function that works on it */
    struct kv_crypto_digest *sha256;
    struct kv_view *view; /* NULL until a read needs it */
    uint64_t moved_ms;    /* when a part was last queued, or bytes were sent */
    bool is_admitted;     /* false while the node checks its login */
    bool has_half_close;  /* after the messages of the inbox */
    bool wants_room;      /* has_room() was false */
    bool has_lost_output; /* a response could not be queued */
    struct kv_dlink link; /* in calls->all */
    struct kv_dlink waiting_link;
    struct kv_dlink sleep_link;
    uint64_t wake_ms;        /* 0: it is not in `sleeping` */
    bool is_traced;          /* it should be quick, and has not been recorded yet */
    uint8_t code;            /* of its end */
    struct kv_trace trace[]; /* one, if it is traced */
};

static inline struct kv_rpc *kv_rpc_of(struct kv_net_call *call)
{
    return (struct kv_rpc *)call;
}

/* --- calls.c --- */
/* Prepares one event of the call, and holds the call. */
void kv_rpc_enter(struct kv_rpc *rpc);
/* Ends that event. May free the call. */
void kv_rpc_leave(struct kv_rpc *rpc);
/* Ends the call with the error that its API has for a status of kvd. */
void kv_rpc_abort(struct kv_rpc *rpc, int status, const char *message);
/* Drops a holder. May free the call. */
void kv_rpc_release(struct kv_rpc *rpc);
/* Runs what has waited and can go on. Every entry to the driver ends with it. */
void kv_calls_settle(struct kv_calls *calls);

/* --- calls_commands.c --- */
/* These four are functions of struct kv_call_host. */
void kv_rpc_submit(struct kv_net_call *call, uint64_t tag, const Kv__Request *request);
void kv_rpc_progress(struct kv_net_call *call, uint64_t tag, const Kv__Request *request);
void kv_rpc_cancel(struct kv_net_call *call, uint64_t tag);
void kv_rpc_credit(struct kv_net_call *call, uint64_t tag, uint64_t bytes);
void kv_rpc_cancel_streams(struct kv_rpc *rpc);
/* Has the node check the call's login by a current directory, and then calls kv_rpc_admit().
 * token: empty for the certificate; the key_id of a signed call. */
void kv_rpc_confirm_login(struct kv_rpc *rpc, struct kv_slice token);
/* Answers one refused command, or submits one delayed command. False: neither is possible now. */
bool kv_calls_run_command(struct kv_calls *calls);
/* Frees the commands that are left, without answers. */
void kv_calls_drop_commands(struct kv_calls *calls);

/* --- calls_trace.c --- */
/* Tells whether calls of the method end without a wait for other clients. */
bool kv_rpc_should_be_quick(const struct kv_call_method *method);
/* Counts a call that ends now. */
void kv_rpc_count_end(struct kv_rpc *rpc, enum kv_grpc_code code);
/* Records a traced call if it was slow, once its commands are answered. */
void kv_rpc_end_trace(struct kv_rpc *rpc);

/* --- calls_sleep.c --- */
/* These two are functions of struct kv_call_host. */
void kv_rpc_sleep(struct kv_net_call *call, uint64_t delay_ms);
void kv_rpc_rouse(struct kv_net_call *call);
/* Frees the calls that sleep when their thread has ended. */
void kv_calls_drop_sleeps(struct kv_calls_shared *shared);

/* --- calls_login.c --- */
/* Finds the user of a new call. The call is then admitted, ended, or waits for a confirmation. */
void kv_rpc_identify(struct kv_rpc *rpc, struct kv_slice token);
/* The same for a signed call, which may also wait for kv_rpc_verify(). */
void kv_rpc_identify_signer(struct kv_rpc *rpc, struct kv_slice key_id);
/* Admits or ends a call that has a claimed_identity and its message. */
void kv_rpc_verify(struct kv_rpc *rpc);
/* Clears claimed_identity. */
void kv_rpc_drop_claim(struct kv_rpc *rpc);
/* Admits or ends a call whose login was confirmed. status: of the login. */
void kv_rpc_admit(struct kv_rpc *rpc, int status, const char *message);
/* Makes conn->login that of the caller, for admission, rates and the audit log. */
void kv_calls_act_as(struct kv_calls *calls, struct kv_caller caller);
/* Makes the user in conn->login, if any, the connection's user between calls. */
void kv_calls_keep_login(struct kv_calls *calls);
/* Overwrites the request, and the copies of its texts. message may be NULL. */
void kv_rpc_cleanse(const ProtobufCMessage *message, struct kv_slice bytes);

#endif
