/* kvd's own protocol: what frames.c, which has its table, shares with frames_request.c,
 * frames_large.c, frames_link.c, frames_login.c and frames_old.c. On the network thread. */
#ifndef KV_NET_FRAMES_H
#define KV_NET_FRAMES_H

#include "server/net/auth/link_pass.h"
#include "server/net/net_internal.h"

extern const struct kv_api kv_api_native;

struct kv_native_thread {
    struct kv_large_request *large; /* NULL until there is one */
};

struct kv_frames_conn {
    struct kv_conn conn; /* first */
    bool has_spoken;     /* a whole frame has come: no stranger */
    bool lz4;            /* the client takes compressed frames */
    bool is_old;         /* by kv_frames_is_old() */
    bool told;           /* has had a goodbye; no second one */
    bool has_secret;     /* the frame that is being taken */
    struct kv_id_table requests;
    /* Of the Login or UserSet that the connection waits for. */
    uint64_t login_id;
    uint64_t login_began_ns;
    bool wants_access_key;
    struct kv_buf user_set;             /* packed, without its password */
    char name[KV_TRIAL_NAME_BYTES + 1]; /* of a client that does not route, for ShardReport */
    struct kv_link_pass pass;           /* of a link */
};

static inline struct kv_frames_conn *kv_frames_of(struct kv_conn *conn)
{
    return (struct kv_frames_conn *)conn;
}

/* Appends a frame to what is to be sent. */
void kv_frames_send(struct kv_conn *conn, enum kv_frame_kind kind, const ProtobufCMessage *message);

/* --- frames_request.c: from a frame's body to items of the batch. 0, or a negative status with a
 * message: the connection is refused with it --- */
int kv_frames_request(struct kv_frames_conn *frames,
                      struct kv_slice body,
                      struct kv_error *ret_error) KV_MUST_CHECK;
/* The second half of that, for a request that is decoded in `batch`. */
int kv_frames_decoded(struct kv_frames_conn *frames,
                      struct kv_net_batch *batch,
                      struct kv_decoded_request *decoded,
                      struct kv_error *ret_error) KV_MUST_CHECK;
int kv_frames_cancel(struct kv_frames_conn *frames,
                     struct kv_slice body,
                     struct kv_error *ret_error) KV_MUST_CHECK;
int kv_frames_credit(struct kv_frames_conn *frames,
                     struct kv_slice body,
                     struct kv_error *ret_error) KV_MUST_CHECK;
void kv_frames_cancel_all(struct kv_frames_conn *frames);
/* Hands a request in `batch` to the core, or answers with its error. */
void kv_frames_submit(struct kv_frames_conn *frames,
                      struct kv_net_batch *batch,
                      struct kv_decoded_request *decoded);

/* --- frames_large.c --- */
/* A request up to this size is decoded at once, in a few milliseconds. */
enum { KV_FRAMES_QUICK_BYTES_MAX = 128 * 1024 };
/* Tells whether a frame must stay unread for this turn, because another large one is decoded. */
bool kv_frames_large_waits(const struct kv_conn *conn, const struct kv_frame *frame);
/* As kv_frames_request(). The connection may be busy with it afterwards. */
int kv_frames_large_request(struct kv_frames_conn *frames,
                            struct kv_slice body,
                            struct kv_error *ret_error) KV_MUST_CHECK;
/* The same for a request that is too large for one copy. rest: the input behind its frame. */
int kv_frames_large_frame(struct kv_frames_conn *frames,
                          const struct kv_frame *frame,
                          struct kv_slice *rest,
                          struct kv_error *ret_error) KV_MUST_CHECK;
void kv_frames_large_turn(struct kv_net_thread *thread);
void kv_frames_large_free(struct kv_server *server);
/* Drops the request of a connection that ends. */
void kv_frames_large_end(struct kv_frames_conn *frames);

/* --- frames_link.c --- */
/* Logs a link in, and answers its hello. KV_UNAUTHENTICATED. */
int kv_frames_link_hello(struct kv_frames_conn *frames,
                         struct kv_slice pass,
                         struct kv_error *ret_error) KV_MUST_CHECK;
/* Checks a request of a link by the present secrets. Returns its status, or 1: it is answered. */
int kv_frames_link_screen(struct kv_frames_conn *frames, struct kv_decoded_request *decoded);

/* --- frames_login.c --- */
/* As kv_frames_request(), of a hello. */
int kv_frames_hello(struct kv_frames_conn *frames,
                    struct kv_slice body,
                    struct kv_error *ret_error) KV_MUST_CHECK;
/* Sets decoded->status for a stranger, and for fields that are the server's. Cleanses the secrets
 * in the batch. False: the request waits for a login or a hash, and is answered or submitted later.
 */
bool kv_frames_screen(struct kv_frames_conn *frames,
                      struct kv_net_batch *batch,
                      struct kv_decoded_request *decoded);

/* --- frames_old.c --- */
/* Tells whether the client is kvctl or a library of a release without long strings. */
bool kv_frames_is_old(const struct kv_decoded_hello *hello);
/* Gives a submitted request an `owner` if its answers must pass kv_frames_old_refuses(). */
void kv_frames_old_begin(struct kv_net_request *request, const Kv__Request *asked);
/* True: the answer must not be sent, and an error has ended its request for the client. */
bool kv_frames_old_refuses(const struct kv_net_answer *answer, struct kv_slice bytes);

#endif
