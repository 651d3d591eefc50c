/* From a frame's bytes to a validated request: what a network thread does before the core hears of
 * it. No connection, socket or clock; any thread. */
#ifndef KV_NET_DECODE_H
#define KV_NET_DECODE_H

#include "common/arena.h"
#include "proto/frame.h"
#include "server/machine/machine.h"

enum { KV_PROTOCOL_VERSION = 1, KV_IDENTITY_FIELD_BYTES = 11 };

struct kv_decoded_request {
    const Kv__Request *request; /* in the arena */
    struct kv_slice bytes;      /* the same, as sent; in the arena */
    /* If this is the end of `bytes`, KV_IDENTITY_FIELD_BYTES are free there. Otherwise admission
     * copies a write to append its identity. */
    const uint8_t *identity_room;
    enum kv_command_class cls;
    const struct kv_gate *gate; /* the machine's version that it needs; NULL: none */
    /* 0: it may go to the core. Else the answer to give, with the limit that is exceeded, if any
     * (its name; "": none). */
    int status;
    struct kv_error error;
    const char *limit;
    uint64_t limit_value;
    uint64_t retry_after_ms; /* as in Hint */
    bool has_permits;        /* by kv_usage_take_permits() */
    bool has_long_tally;     /* that of its connection is of this request */
};

/* Leaves the long text of the error uncleared: this runs for each request. */
static inline void kv_decoded_request_init(struct kv_decoded_request *decoded,
                                           const Kv__Request *request)
{
    decoded->request = request;
    decoded->bytes = kv_slice_of(NULL, 0);
    decoded->identity_room = NULL;
    decoded->cls = KV_COMMAND_NONE;
    decoded->gate = NULL;
    decoded->status = decoded->error.status = 0;
    decoded->error.message[0] = '\0';
    decoded->limit = "";
    decoded->limit_value = decoded->retry_after_ms = 0;
    decoded->has_permits = decoded->has_long_tally = false;
}

/* A request frame's body. 0: *ret_request is filled. Otherwise the connection must end with this:
 * KV_INVALID (malformed), KV_TOO_LARGE (its decoded form), KV_BUSY (no memory). A fiber may pause
 * in it; the body is copied by then. */
int kv_decode_request(struct kv_arena *arena,
                      struct kv_slice body,
                      const struct kv_machine_settings *settings,
                      struct kv_decoded_request *ret_request,
                      struct kv_error *ret_error) KV_MUST_CHECK;

/* The second half of that, for a request that came otherwise: *request has `request` and, of a
 * write, `bytes`, and gets the rest. has_unknown: the bytes have fields that this server does not
 * know. */
void kv_judge_request(const struct kv_machine_settings *settings,
                      bool has_unknown,
                      struct kv_decoded_request *request);

/* Makes `bytes` again, after a change of the request. KV_NO_MEMORY. */
int kv_decoded_pack(struct kv_arena *arena, struct kv_decoded_request *decoded) KV_MUST_CHECK;

struct kv_decoded_hello {
    bool lz4;
    bool routes;
    char client_name[KV_NAME_BYTES_MAX + 1];
    bool has_login;
    Kv__Login login; /* valid; it points into the two fields below */
    char user[KV_USER_NAME_BYTES_MAX + 1];
    uint8_t secret[KV_PASSWORD_BYTES_MAX]; /* the caller cleanses it */
};
/* KV_INVALID: malformed, or another protocol version. */
int kv_decode_hello(struct kv_slice body,
                    struct kv_decoded_hello *ret_hello,
                    struct kv_error *ret_error) KV_MUST_CHECK;
/* KV_INVALID: the login has not exactly one secret, or a field is too long. */
int kv_decode_check_login(const Kv__Login *login, struct kv_error *ret_error) KV_MUST_CHECK;
/* Overwrites its secrets. Takes NULL. */
void kv_decode_cleanse_login(const Kv__Login *login);
int kv_decode_cancel(struct kv_slice body,
                     uint64_t *ret_id,
                     struct kv_error *ret_error) KV_MUST_CHECK;
int kv_decode_credit(struct kv_slice body,
                     uint64_t *ret_id,
                     uint64_t *ret_bytes,
                     struct kv_error *ret_error) KV_MUST_CHECK;

/* The body of a frame, inflated if need be: then *ret_raw is memory that the caller frees,
 * otherwise NULL. lz4: the client offered it. KV_INVALID, KV_TOO_LARGE, KV_BUSY. */
int kv_decode_body(const struct kv_frame *frame,
                   bool lz4,
                   struct kv_slice *ret_body,
                   uint8_t **ret_raw,
                   struct kv_error *ret_error) KV_MUST_CHECK;

#endif
