/* What users and prefixes use of a node: rates, shares of waiting requests, watches, counts, and
 * the lines of the audit log. See docs/internals/rates.md. On the connection's thread, unless
 * noted.
 */
#ifndef KV_NET_USAGE_H
#define KV_NET_USAGE_H

#include "common/list.h"
#include "server/net/decode.h"
#include "server/net/usage/audit.h"
#include "server/net/usage/rates_prefixes.h"

#include <uv.h>

struct kv_conn;
struct kv_net_answer;
struct kv_net_request;
struct kv_net_thread;

/* The part of struct kv_net_request that belongs to usage*.c. */
struct kv_request_usage {
    struct kv_lane *lane; /* held; NULL: the client is no user */
    char *reason;         /* owned; the core sets it with a final answer that is a refusal */
    uint32_t bytes;       /* that the lane holds for it */
    bool is_followed;     /* false: its answers need no work */
    bool is_administrator;
    bool is_audited;
    bool is_free;       /* its answers take no permits */
    bool is_unmeasured; /* it counts in the user's n_unmeasured */
    bool is_tentative;  /* set by the protocol: after a refusal it sends the parts one by one */
    bool has_answered;  /* a stream: the first item has come */
    bool is_cancelled;  /* the core sets it with a final answer that a cancel has caused */
};

/* The part of struct kv_conn that belongs to usage*.c. */
struct kv_conn_usage {
    struct kv_lane *lane;  /* held; of the last request */
    uint64_t certified_id; /* the user whose login by certificate is recorded; 0: none */
    /* While the connection waits for permits, it is not read. */
    struct kv_dlist *queue; /* NULL: it does not wait */
    struct kv_dlink link;
    struct kv_long_tally *long_tally; /* owned; of a long transaction that waits */
    bool is_starved;                  /* it has waited, and has had no permit since */
    uint64_t limited_since_ns;        /* its next request has waited since then; 0: it has not */
    uint64_t limited_until_ns;        /* the end of the last such wait */
};

enum kv_login_result { KV_LOGIN_OK, KV_LOGIN_WRONG, KV_LOGIN_FAILED, KV_LOGIN_RESULTS };
enum kv_refusal_kind {
    KV_REFUSAL_UNAUTHENTICATED,
    KV_REFUSAL_PERMISSION,
    KV_REFUSAL_QUOTA,
    KV_REFUSALS
};

/* The part of struct kv_net_thread that belongs to usage*.c. Any thread may read the counts. */
struct kv_thread_usage {
    struct kv_dlist starved, served;
    uv_timer_t timer;
    _Atomic uint64_t logins[KV_LOGIN_RESULTS];
    _Atomic uint64_t refusals[KV_REFUSALS];
    struct kv_prefix_tally tally;
    struct kv_claim claims[KV_QUOTAS_MAX + 3];
};

/* --- usage_admit.c: before a request goes to the core --- */
/* Takes the permits of a valid request, for kv_net_admit(). Errors, in `decoded`: KV_BUSY with
 * retry_after_ms; KV_QUOTA, of watches. */
int kv_usage_admit(struct kv_conn *conn, struct kv_decoded_request *decoded) KV_MUST_CHECK;
/* The same for a protocol with `waits_for_permits`, before it submits a request of `bytes`. False:
 * the connection is not read for a while. Then its `tick` is called, and it may ask again. */
bool kv_usage_take_permits(struct kv_conn *conn, struct kv_decoded_request *decoded, size_t bytes);
void kv_usage_free_long_tally(struct kv_conn *conn);
/* Takes the permits of a request at once, and lets later ones wait for the debt. False: the user's
 * share of waiting requests is used up. */
bool kv_usage_owe_permits(struct kv_conn *conn, struct kv_decoded_request *decoded);
/* Tells whether the user's rate of bytes lets the next piece of this request's answer leave. False:
 * as of kv_usage_take_permits(). */
bool kv_usage_may_send(struct kv_conn *conn, const struct kv_net_request *request);
/* The same before a request is repeated for its next piece. */
bool kv_usage_may_go_on(struct kv_conn *conn, const Kv__Request *request);
/* Returns the most bytes that such a piece should have at that rate. Any thread. */
uint64_t kv_usage_piece_bytes(const struct kv_net_request *request);
/* Tells whether the connection's user, or any prefix, has a rate. */
bool kv_usage_has_rates(struct kv_conn *conn);
/* Tells whether a rate or the audit log needs this request apart from others. */
bool kv_usage_needs_alone(struct kv_conn *conn, const Kv__Request *request);
/* Tells whether no rate applies to this request of a user. */
bool kv_usage_is_free(struct kv_conn *conn, const Kv__Request *request);
/* The connection ends: it waits no longer. */
void kv_usage_stop_waiting(struct kv_conn *conn);
void kv_usage_thread_start(struct kv_net_thread *thread);
void kv_usage_thread_stop(struct kv_net_thread *thread);

/* --- usage.c: from then on --- */
/* Returns the lane of the connection's user, borrowed. NULL: there is no user, or no memory. */
struct kv_lane *kv_usage_lane_of(struct kv_conn *conn);
/* An admitted request goes to the core. */
void kv_usage_begin(struct kv_net_request *request);
/* On the core, with a final answer. message: of the answer. */
void kv_usage_note_reason(struct kv_net_request *request, unsigned code, const char *message);
/* The same of a packed Reply. */
void kv_usage_note_packed(struct kv_net_request *request, struct kv_slice reply);
/* Books and logs an answer to a request that is followed. */
void kv_usage_answer(const struct kv_net_answer *answer);
/* A request that is followed has ended. */
void kv_usage_end(struct kv_net_request *request);
/* No request of the connection is left. */
void kv_usage_conn_deinit(struct kv_conn *conn);

/* Counts and logs a refusal that the core never sees: KV_UNAUTHENTICATED, KV_PERMISSION, KV_QUOTA,
 * or KV_BUSY of a rate. request: valid, or NULL. command: NULL for that of the request. */
void kv_usage_refuse(struct kv_conn *conn,
                     const char *command,
                     const Kv__Request *request,
                     const struct kv_error *error);
/* Logs a command that needs `operate` or root, and that the core never sees. command: static. */
void kv_usage_privileged(struct kv_conn *conn, const char *command);
/* Counts and logs a login. user: the name of an existing user, or a text of audit.h. */
void kv_usage_login(struct kv_conn *conn, const char *user, const char *method, int status);

#endif
