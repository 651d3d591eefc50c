/* One call of etcd's API, as a state machine (docs/internals/etcd.md). It knows neither gRPC nor
 * JSON. A driver feeds it the client's messages and the answers to its commands. The call asks its
 * host for commands of kv.proto, and for messages to the client. Pure; one thread per call.
 *
 * Every argument is borrowed until the function returns, in both directions. A host never calls
 * back into the call from one of its own functions. */
#ifndef KV_FRONT_ETCD_CALL_H
#define KV_FRONT_ETCD_CALL_H

#include "common/arena.h"
#include "common/bytes.h"
#include "common/memory/shared.h"
#include "proto/etcd.pb-c.h"
#include "proto/kv.pb-c.h"
#include "server/api/etcd/services/errors.h"

struct kv_etcd_call;
struct kv_etcd_watch_cache;

/* The node, as its thread last saw it. The driver keeps it current. Strings are never NULL. */
struct kv_etcd_context {
    uint64_t cluster_id;
    uint64_t member_id;
    uint64_t term;
    uint64_t leader_id; /* 0: none */
    int64_t revision;
    uint64_t machine_version; /* the active one */
    Kv__AuthMode auth_mode;
    uint64_t lease_ttl_min_ms;
    uint64_t lease_ttl_max_ms;
    uint64_t progress_ms;     /* between two notifications of a watch with progress_notify */
    const char *etcd_version; /* that the node claims, such as "3.5.33" */
    const char *kvd_version;
    const char *member_names; /* NAME=PEER_ADDRESS,...; other members are named node-ID */
    const char *peer_scheme;  /* "http" or "https" */
    struct kv_etcd_watch_cache *watch_cache; /* of the thread */
};

/* Free bytes before a large packed response, for the transport. */
enum { KV_ETCD_HEADROOM_BYTES = 5 };

struct kv_etcd_host {
    /* Submits a command, which the host copies. The tag is the call's own. Each command gets one
     * final answer, also when it is refused or cancelled: a reply, or an item with `end`. A stream
     * may get either. With deadline_ms 0, a command that is no stream gets the call's deadline.
     * The host performs a Login itself, and only checks it: the reply has the token. It hashes the
     * password of a UserSet. */
    void (*submit)(struct kv_etcd_call *call, uint64_t tag, const Kv__Request *request);
    /* Cancels the stream with this tag, if it is still open. */
    void (*cancel)(struct kv_etcd_call *call, uint64_t tag);
    /* Lets the stream with this tag send more. Watches need none: the host holds their items back
     * while the call has no room. */
    void (*credit)(struct kv_etcd_call *call, uint64_t tag, uint64_t bytes);
    /* As submit, for a request that asks up to which revision all watches of the call have had
     * their items. Its reply follows these items. */
    void (*progress)(struct kv_etcd_call *call, uint64_t tag, const Kv__Request *request);

    /* Queues a response. It is never refused; a host without memory aborts the call later. */
    void (*send)(struct kv_etcd_call *call, const ProtobufCMessage *response);
    /* The same for a packed response, which consists of these two parts. `rest` may be NULL. */
    void (*send_packed)(struct kv_etcd_call *call, struct kv_slice head, struct kv_shared *rest);
    /* The same for the one response of a unary call, after KV_ETCD_HEADROOM_BYTES. May take the
     * memory of `packed`. NULL: send_packed gets it. */
    void (*send_large)(struct kv_etcd_call *call, struct kv_buf *packed);
    /* Whether little is queued. After false, kv_etcd_call_room() follows when that is so again. */
    bool (*has_room)(struct kv_etcd_call *call);
    /* Ends the call after the queued responses. Called exactly once. The host cancels the streams
     * that are still open. text: "" with KV_GRPC_OK. */
    void (*end)(struct kv_etcd_call *call, enum kv_grpc_code code, const char *text);

    /* Accounts memory that the call keeps between events; negative: returns it. False: the
     * connection or node has too much, and nothing is accounted. */
    bool (*hold)(struct kv_etcd_call *call, int64_t bytes);
    /* Adds bytes to the call's SHA-256. With ret_sum, also finishes it: 32 bytes. False: no
     * memory. */
    bool (*sha256)(struct kv_etcd_call *call, struct kv_slice bytes, uint8_t *ret_sum);
};

static inline struct kv_slice kv_etcd_after_headroom(const struct kv_buf *packed)
{
    return kv_slice_of(packed->data + KV_ETCD_HEADROOM_BYTES,
                       packed->size - KV_ETCD_HEADROOM_BYTES);
}

/* A row of the method table. Handlers other than `message` may be NULL. After the end of the call
 * only `deinit` runs, unless the method has `abort`: then `reply` runs too, for the clean-up. */
struct kv_etcd_method {
    const char *name;  /* "Range" */
    const char *path;  /* of the gateway, after "/v3/": "kv/range"; NULL: none */
    const char *alias; /* a second such path, or NULL */
    const ProtobufCMessageDescriptor *request;
    const ProtobufCMessageDescriptor *response;
    bool takes_stream; /* of requests; otherwise exactly one */
    bool gives_stream; /* of responses; otherwise one, or an error */
    bool waits;        /* a unary call that has no deadline unless the client sets one */
    bool is_open;      /* needs no login, and ignores a token that is not valid */
    bool has_secret;   /* the driver overwrites the request's bytes afterwards */

    void (*message)(struct kv_etcd_call *call, const ProtobufCMessage *request);
    /* The client sends no more. Only with takes_stream. NULL: the call goes on. */
    void (*half_close)(struct kv_etcd_call *call);
    void (*reply)(struct kv_etcd_call *call, uint64_t tag, const Kv__Reply *reply);
    void (*item)(struct kv_etcd_call *call, uint64_t tag, const Kv__StreamItem *item);
    /* A packed item that other watches get too. It is never the last of its stream. */
    void (*shared)(struct kv_etcd_call *call, uint64_t tag, struct kv_shared *item);
    void (*room)(struct kv_etcd_call *call);
    /* The driver has ended the call. The handler may submit commands that clean up. */
    void (*abort)(struct kv_etcd_call *call);
    /* Frees what `state` points to. Also runs if no message has come. */
    void (*deinit)(struct kv_etcd_call *call);
};

struct kv_etcd_service {
    const char *name; /* "etcdserverpb.KV" */
    const struct kv_etcd_method *methods;
    size_t method_count;
};

/* Each is defined in the file of its name. */
extern const struct kv_etcd_service kv_etcd_service_kv, kv_etcd_service_watch,
    kv_etcd_service_lease, kv_etcd_service_cluster, kv_etcd_service_maintenance,
    kv_etcd_service_auth, kv_etcd_service_lock, kv_etcd_service_election, kv_etcd_service_health;

enum { KV_ETCD_STATE_BYTES = 448 };

/* The driver embeds it in a struct of its own. */
struct kv_etcd_call {
    const struct kv_etcd_method *method;
    const struct kv_etcd_host *host;
    const struct kv_etcd_context *context;
    struct kv_arena *scratch; /* the driver resets it between events */
    struct kv_arena kept;     /* lives as long as the call: see kv_etcd_keep() */
    size_t held_bytes;        /* accounted by kv_etcd_hold() */
    size_t commands;          /* without their final answer */
    bool needs_leader;        /* the driver sets it: the client has sent `hasleader` */
    bool is_tls;              /* the driver sets it: the client's URLs begin with https */
    bool is_paused;           /* a handler sets it: the driver holds messages and half-close back */
    bool has_message;
    bool is_ended;
    _Alignas(16) uint8_t state[KV_ETCD_STATE_BYTES]; /* of the method; zero at first */
};

/* --- the method table --- */
/* Returns a service by its position, or NULL after the last. */
const struct kv_etcd_service *kv_etcd_service_at(size_t index);
/* Finds the method of a gRPC path, "/SERVICE/METHOD". NULL: the error has the text that goes with
 * KV_GRPC_UNIMPLEMENTED. */
const struct kv_etcd_method *kv_etcd_method_find(struct kv_slice path, struct kv_error *ret_error);
/* Finds the method of a gateway's path, such as "kv/range". NULL: there is none. */
const struct kv_etcd_method *kv_etcd_method_of_gateway(struct kv_slice path);

/* --- for the driver --- */
/* Allocates nothing. */
void kv_etcd_call_init(struct kv_etcd_call *call,
                       const struct kv_etcd_method *method,
                       const struct kv_etcd_host *host,
                       const struct kv_etcd_context *context,
                       struct kv_arena *scratch);
void kv_etcd_call_deinit(struct kv_etcd_call *call);
/* request: of the type method->request. */
void kv_etcd_call_message(struct kv_etcd_call *call, const ProtobufCMessage *request);
void kv_etcd_call_half_close(struct kv_etcd_call *call);
void kv_etcd_call_reply(struct kv_etcd_call *call, uint64_t tag, const Kv__Reply *reply);
void kv_etcd_call_item(struct kv_etcd_call *call, uint64_t tag, const Kv__StreamItem *item);
/* For a method without `shared`, unpacks the item. */
void kv_etcd_call_shared(struct kv_etcd_call *call, uint64_t tag, struct kv_shared *item);
void kv_etcd_call_room(struct kv_etcd_call *call);
/* Ends the call from outside, unless it has ended. Reasons: the client has gone, its deadline has
 * passed, `hasleader` finds no leader, a message is malformed, the node stops. */
void kv_etcd_call_abort(struct kv_etcd_call *call, enum kv_grpc_code code, const char *text);
/* Whether the driver may deinit the call. Until then the call may submit commands that clean up,
 * also after its connection has closed. */
static inline bool kv_etcd_call_is_done(const struct kv_etcd_call *call)
{
    return call->is_ended && call->commands == 0;
}

#endif
