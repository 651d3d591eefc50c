/* One call of an API that may need several requests, as a state machine (docs/internals/etcd.md).
 * It knows no transport. A driver feeds it the client's messages and the answers to its commands.
 * The call asks its host for commands of kv.proto, and for messages to the client. Pure; one thread
 * per call.
 *
 * Every argument is borrowed until the function returns, in both directions. A host never calls
 * back into the call from one of its own functions. */
#ifndef KV_NET_CALL_H
#define KV_NET_CALL_H

#include "common/arena.h"
#include "common/bytes.h"
#include "common/memory/shared.h"
#include "proto/kv.pb-c.h"

struct kv_net_call;

/* How a call ends. An API that does not speak gRPC maps these codes to its own. */
enum kv_grpc_code {
    KV_GRPC_OK,
    KV_GRPC_CANCELED,
    KV_GRPC_UNKNOWN,
    KV_GRPC_INVALID_ARGUMENT,
    KV_GRPC_DEADLINE_EXCEEDED,
    KV_GRPC_NOT_FOUND,
    KV_GRPC_ALREADY_EXISTS,
    KV_GRPC_PERMISSION_DENIED,
    KV_GRPC_RESOURCE_EXHAUSTED,
    KV_GRPC_FAILED_PRECONDITION,
    KV_GRPC_ABORTED,
    KV_GRPC_OUT_OF_RANGE,
    KV_GRPC_UNIMPLEMENTED,
    KV_GRPC_INTERNAL,
    KV_GRPC_UNAVAILABLE,
    KV_GRPC_DATA_LOSS,
    KV_GRPC_UNAUTHENTICATED,
    KV_GRPC_CODE_COUNT,
};

/* Returns its name in gRPC, such as "DeadlineExceeded". */
const char *kv_grpc_code_name(enum kv_grpc_code code);

struct kv_call_status {
    enum kv_grpc_code code;
    const char *text;
};

/* The node, as its thread last saw it. The driver keeps it current. */
struct kv_call_context {
    uint64_t cluster_id;
    uint64_t member_id;
    uint64_t term;
    uint64_t leader_id; /* 0: none */
    int64_t revision;
    uint64_t machine_version; /* the active one */
    Kv__AuthMode auth_mode;
    uint64_t key_bytes; /* the setting key-limit */
    uint64_t lease_ttl_min_ms;
    uint64_t lease_ttl_max_ms;
    uint64_t ttl_max_ms;
    uint64_t work_elements; /* the setting work-limit; 0: not known */
};

/* Free bytes before a large packed response, for the transport. */
enum { KV_CALL_HEADROOM_BYTES = 5 };

struct kv_call_host {
    /* Submits a command, which the host copies. The tag is the call's own. Each command gets one
     * final answer, also when it is refused or cancelled: a reply, or an item with `end`. A stream
     * may get either. With deadline_ms 0, a command that is no stream gets the call's deadline.
     * The host performs a Login itself, and only checks it: the reply has the token. It hashes the
     * password of a UserSet. */
    void (*submit)(struct kv_net_call *call, uint64_t tag, const Kv__Request *request);
    /* Cancels the stream with this tag, if it is still open. */
    void (*cancel)(struct kv_net_call *call, uint64_t tag);
    /* Lets the stream with this tag send more. Watches need none: the host holds their items back
     * while the call has no room. */
    void (*credit)(struct kv_net_call *call, uint64_t tag, uint64_t bytes);
    /* As submit, for a request that asks up to which revision all watches of the call have had
     * their items. Its reply follows these items. */
    void (*progress)(struct kv_net_call *call, uint64_t tag, const Kv__Request *request);

    /* Calls kv_call_wake() once, after so long; 0: when other clients have had a turn. That may
     * come earlier, and also after the end of the call. A call has one sleep at a time. */
    void (*sleep)(struct kv_net_call *call, uint64_t delay_ms);
    /* Ends that sleep, if any, as if its delay were 0. Another call of the thread may ask for it.
     */
    void (*rouse)(struct kv_net_call *call);

    /* Queues a response. It is never refused; a host without memory aborts the call later. */
    void (*send)(struct kv_net_call *call, const ProtobufCMessage *response);
    /* The same for a packed response, which consists of these two parts. `rest` may be NULL. */
    void (*send_packed)(struct kv_net_call *call, struct kv_slice head, struct kv_shared *rest);
    /* The same for the one response of a unary call, after KV_CALL_HEADROOM_BYTES. May take the
     * memory of `packed`. NULL: send_packed gets it. */
    void (*send_large)(struct kv_net_call *call, struct kv_buf *packed);
    /* Queues the next part of the one response of a unary call: whole fields, packed. left_bytes
     * follow in later parts. */
    void (*send_part)(struct kv_net_call *call, struct kv_slice part, size_t left_bytes);
    /* Whether little is queued. After false, kv_call_room() follows when that is so again. */
    bool (*has_room)(struct kv_net_call *call);
    /* Ends the call after the queued responses. Called exactly once. The host cancels the streams
     * that are still open. text: "" with KV_GRPC_OK. */
    void (*end)(struct kv_net_call *call, enum kv_grpc_code code, const char *text);

    /* Accounts memory that the call keeps between events; negative: returns it. False: the
     * connection or node has too much, and nothing is accounted. */
    bool (*hold)(struct kv_net_call *call, int64_t bytes);
    /* Adds bytes to the call's SHA-256. With ret_sum, also finishes it: 32 bytes. False: no
     * memory. */
    bool (*sha256)(struct kv_net_call *call, struct kv_slice bytes, uint8_t *ret_sum);
};

static inline struct kv_slice kv_call_after_headroom(const struct kv_buf *packed)
{
    return kv_slice_of(packed->data + KV_CALL_HEADROOM_BYTES,
                       packed->size - KV_CALL_HEADROOM_BYTES);
}

/* A row of the method table. Handlers that it does not need may be NULL. After the end of the call
 * only `deinit` runs, unless the method has `abort`: then `reply` runs too, for the clean-up. */
struct kv_call_method {
    const char *name;  /* "Range" */
    const char *path;  /* by which the API's route finds it: "kv/range"; may be NULL */
    const char *alias; /* a second such path, or NULL */
    /* Its codec. The driver unpacks requests of this type for `message`. NULL: `body` gets them. */
    const ProtobufCMessageDescriptor *request;
    const ProtobufCMessageDescriptor *response; /* for kv_call_send() */
    bool takes_stream;                          /* of requests; otherwise exactly one */
    bool gives_stream;                          /* of responses; otherwise one, or an error */
    bool waits;            /* a unary call that has no deadline unless the client sets one */
    bool is_finite;        /* a stream of responses that ends as soon as it can */
    bool is_open;          /* needs no login, and ignores a token that is not valid */
    bool has_secret;       /* the driver overwrites the request's bytes afterwards */
    bool has_large_values; /* up to value-limit; otherwise up to etcd's limit */

    void (*message)(struct kv_net_call *call, const ProtobufCMessage *request);
    void (*body)(struct kv_net_call *call, struct kv_slice request);
    /* The client sends no more. Only with takes_stream. NULL: the call goes on. */
    void (*half_close)(struct kv_net_call *call);
    void (*reply)(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply);
    void (*item)(struct kv_net_call *call, uint64_t tag, const Kv__StreamItem *item);
    /* A packed item that other watches get too. It is never the last of its stream. */
    void (*shared)(struct kv_net_call *call, uint64_t tag, struct kv_shared *item);
    void (*room)(struct kv_net_call *call);
    /* Follows kv_call_sleep(), also after the end of the call. */
    void (*wake)(struct kv_net_call *call);
    /* The driver has ended the call. The handler may submit commands that clean up. */
    void (*abort)(struct kv_net_call *call);
    /* Frees what `state` points to. Also runs if no message has come. */
    void (*deinit)(struct kv_net_call *call);
};

enum { KV_CALL_STATE_BYTES = 464 };

/* The driver embeds it in a struct of its own. */
struct kv_net_call {
    const struct kv_call_method *method;
    const struct kv_call_host *host;
    const struct kv_call_context *context;
    void *api_context;        /* the driver sets it: what the API shares among its calls */
    struct kv_arena *scratch; /* the driver resets it between events */
    struct kv_arena kept;     /* lives as long as the call: see kv_call_keep() */
    size_t held_bytes;        /* accounted by kv_call_hold() */
    size_t commands;          /* without their final answer */
    bool needs_leader;        /* the driver sets it: the client has sent `hasleader` */
    bool is_tls;              /* the driver sets it: the client's URLs begin with https */
    bool has_rates;           /* the driver sets it: a rate limit may delay its commands */
    bool is_urgent;           /* a handler sets it: its commands take their permits as a debt */
    bool needs_log;           /* likewise: as in struct kv_op, for its writes */
    bool is_paused;           /* a handler sets it: the driver holds messages and half-close back */
    bool pins_view;           /* a handler sets it: later reads share a view (server/node/view.h) */
    bool has_message;
    bool is_ended;
    _Alignas(16) uint8_t state[KV_CALL_STATE_BYTES]; /* of the method; zero at first */
};

/* --- for the driver --- */
/* Allocates nothing. */
void kv_call_init(struct kv_net_call *call,
                  const struct kv_call_method *method,
                  const struct kv_call_host *host,
                  const struct kv_call_context *context,
                  struct kv_arena *scratch);
void kv_call_deinit(struct kv_net_call *call);
/* request: of the type method->request. */
void kv_call_message(struct kv_net_call *call, const ProtobufCMessage *request);
void kv_call_body(struct kv_net_call *call, struct kv_slice request);
void kv_call_half_close(struct kv_net_call *call);
void kv_call_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply);
void kv_call_item(struct kv_net_call *call, uint64_t tag, const Kv__StreamItem *item);
/* For a method without `shared`, unpacks the item. */
void kv_call_shared(struct kv_net_call *call, uint64_t tag, struct kv_shared *item);
void kv_call_room(struct kv_net_call *call);
void kv_call_wake(struct kv_net_call *call);
/* Ends the call from outside, unless it has ended. Reasons: the client has gone, its deadline has
 * passed, `hasleader` finds no leader, a message is malformed, the node stops. */
void kv_call_abort(struct kv_net_call *call, enum kv_grpc_code code, const char *text);
/* Whether the driver may deinit the call. Until then the call may submit commands that clean up,
 * also after its connection has closed. */
static inline bool kv_call_is_done(const struct kv_net_call *call)
{
    return call->is_ended && call->commands == 0;
}

/* ---------------------------------------------------------------- for the handlers of a method */
/* They call the host only through these functions, which count commands, and drop responses after
 * the end of the call. */

/* The state of a call, as the method's own struct. */
#define KV_CALL_STATE(call, type)     \
    ((type *)(void *)((call)->state + \
                      0 * sizeof(char[sizeof(type) <= KV_CALL_STATE_BYTES ? 1 : -1])))

/* --- commands: as in struct kv_call_host --- */
void kv_call_submit(struct kv_net_call *call, uint64_t tag, const Kv__Request *request);
void kv_call_cancel(struct kv_net_call *call, uint64_t tag);
void kv_call_credit(struct kv_net_call *call, uint64_t tag, uint64_t bytes);
void kv_call_progress(struct kv_net_call *call, uint64_t tag, const Kv__Request *request);
/* A sleep counts as a command. */
void kv_call_sleep(struct kv_net_call *call, uint64_t delay_ms);
void kv_call_rouse(struct kv_net_call *call);

/* --- responses --- */
void kv_call_send(struct kv_net_call *call, const ProtobufCMessage *response);
void kv_call_send_packed(struct kv_net_call *call, struct kv_slice head, struct kv_shared *rest);
void kv_call_send_part(struct kv_net_call *call, struct kv_slice part, size_t left_bytes);
bool kv_call_has_room(struct kv_net_call *call);
/* Sends the last response, and ends the call with KV_GRPC_OK. */
void kv_call_answer(struct kv_net_call *call, const ProtobufCMessage *response);
/* The same for a packed response, as the host's send_large takes it. The bytes that the call holds
 * count as room for it. */
void kv_call_answer_large(struct kv_net_call *call, struct kv_buf *packed);

/* --- ends: each does nothing if the call has ended --- */
void kv_call_end(struct kv_net_call *call, enum kv_grpc_code code, const char *text);
void kv_call_fail_memory(struct kv_net_call *call);

/* --- memory: NULL or false has ended the call --- */
/* Returns count * size bytes, not cleared, until the handler returns. */
void *kv_call_alloc(struct kv_net_call *call, size_t count, size_t size) KV_MUST_CHECK;
/* Returns accounted memory that lives as long as the call. It is a copy of data, unless that is
 * NULL. */
void *kv_call_keep(struct kv_net_call *call, const void *data, size_t size) KV_MUST_CHECK;
/* Accounts memory that the method allocates itself; negative: returns it. The rest is returned with
 * the call. False does not end the call. */
bool kv_call_hold(struct kv_net_call *call, int64_t bytes);

#endif
