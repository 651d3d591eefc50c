/* The core of libkv without I/O: endpoints, connections as state machines, requests with retries
 * and deadlines. Bytes, connection events and time go in; bytes, connect and close orders, and
 * answers come out. A driver (driver_uv.c, or a simulator) does the rest.
 *
 * After each call but the getters the driver must do three things, in any order: carry out
 * kv_session_next_action until there is none, write kv_session_take_output of every connection that
 * has any, and arm its timer for kv_session_wake_ns. Callbacks come from inside the inputs; in them
 * submit and cancel may be called, nothing else. Not thread safe. Times are ns of one monotonic
 * clock.
 *
 * A session that meets a sharded cluster opens a router (shards/router.h), and through it a further
 * session for each shard. Callers see none of these, and the driver sees only more endpoints. */
#ifndef KV_CLIENT_SESSION_H
#define KV_CLIENT_SESSION_H

#include "common/bytes.h"
#include "common/limits.h"
#include "common/list.h"
#include "common/status.h"
#include "proto/kv.pb-c.h"

#include <kv/client.h>

struct kv_session;

enum {
    KV_CLIENT_SESSIONS_MAX = 160, /* all shards, and some that were removed or restored */
    KV_SESSION_ENDPOINTS_MAX = KV_CLIENT_SESSIONS_MAX * KV_CLIENT_ENDPOINTS_MAX,
};

/* The end of a request; borrowed for the call. */
struct kv_session_answer {
    int status;                   /* 0 or negative */
    const Kv__Reply *reply;       /* NULL: no server's final word */
    struct kv_slice packed;       /* the same as bytes */
    const struct kv_error *error; /* status and text */
};
typedef void (*kv_session_end_fn)(void *arg, const struct kv_session_answer *answer);
typedef void (*kv_session_item_fn)(void *arg, const Kv__StreamItem *item);

/* Validates and copies the options; tls and local_dir are the driver's. KV_INVALID, KV_NO_MEMORY.
 */
int kv_session_open(const struct kv_client_options *options,
                    uint64_t seed,
                    struct kv_session **ret_session,
                    struct kv_error *ret_error) KV_MUST_CHECK;
/* Ends all requests with KV_CLOSED (their callbacks may not submit any more). Takes NULL. */
void kv_session_close(struct kv_session *session);

/* Before the close, when there is time for a last word: the cluster's session of this client is
 * ended, so that nobody waits for its ttl. What is to be sent is then to be taken as ever. */
void kv_session_farewell(struct kv_session *session, uint64_t now_ns);

/* Packs and queues the request; its end comes later, never from inside. item_fn: for a stream, else
 * NULL. A watch or subscription is endless: it has no deadline; it ends, with KV_CLOSED, when its
 * connection is lost, or silent and does not answer. Errors as of kv_async_call.
 */
int kv_session_submit(struct kv_session *session,
                      uint64_t now_ns,
                      const Kv__Request *request,
                      const struct kv_call_options *options,
                      kv_session_item_fn item_fn,
                      kv_session_end_fn end_fn,
                      void *arg,
                      uint64_t *ret_id) KV_MUST_CHECK;
/* Ends the request and tells the server: with KV_CLOSED when it is a read, or nothing can have been
 * done, else with KV_OUTCOME_UNKNOWN. Unknown ids are ignored. */
void kv_session_cancel(struct kv_session *session, uint64_t now_ns, uint64_t id);

/* The same, but for a pop that the cluster lets wait: it goes on until the cluster has ended the
 * waiting, for a second at most, and then ends with its element, or with KV_CLOSED: nothing was
 * done. */
void kv_session_stop(struct kv_session *session, uint64_t now_ns, uint64_t id);

/* The request ends with its first answer, also with one that asks for a later try. Unknown ids are
 * ignored. */
void kv_session_try_once(struct kv_session *session, uint64_t id);

/* Keeps back (hold), or gives, the credit that a stream has used: the server sends nothing beyond.
 * A request that has ended is ignored. */
void kv_session_hold(struct kv_session *session, uint64_t now_ns, uint64_t id, bool hold);

/* Of the newest input; for what is called from inside. */
uint64_t kv_session_now_ns(const struct kv_session *session);
/* True: as soon as no endpoint can be reached, requests end. */
bool kv_session_is_impatient(const struct kv_session *session);

/* A moment when fn is called, once, from inside kv_session_on_timer; in it submit and cancel may be
 * called, and timers set and stopped. Embedded, zeroed; to be stopped before its memory goes. */
struct kv_session_timer {
    struct kv_dlink link; /* linked while it is set */
    uint64_t at_ns;
    void (*fn)(void *arg, uint64_t now_ns);
    void *arg;
};
void kv_session_timer_set(struct kv_session *session,
                          struct kv_session_timer *timer,
                          uint64_t at_ns);
void kv_session_timer_stop(struct kv_session *session, struct kv_session_timer *timer);
/* min_ms doubled per failure up to max_ms, of which a random part between half and all. */
uint64_t kv_session_backoff_ns(struct kv_session *session,
                               unsigned failures,
                               unsigned min_ms,
                               unsigned max_ms);

/* Inputs of the driver; `endpoint` is the number from the action. */
void kv_session_on_connected(struct kv_session *session, uint64_t now_ns, unsigned endpoint);
void kv_session_on_bytes(struct kv_session *session,
                         uint64_t now_ns,
                         unsigned endpoint,
                         struct kv_slice bytes);
/* It could not be connected, or was lost; the driver has closed it. */
void kv_session_on_closed(struct kv_session *session,
                          uint64_t now_ns,
                          unsigned endpoint,
                          const char *reason);
/* The same for a reason that another try does not cure, such as a bad certificate. Requests end
 * with this error as soon as all endpoints have refused. */
void kv_session_on_refused(struct kv_session *session,
                           uint64_t now_ns,
                           unsigned endpoint,
                           const struct kv_error *why);
void kv_session_on_timer(struct kv_session *session, uint64_t now_ns);
/* Sets the only endpoint of a session with local_dir, and the secret of its admin.key (1 to 1024
 * bytes). Copies both. The driver calls it before it connects, and ignores the action's address. */
void kv_session_set_local(struct kv_session *session, const char *address, struct kv_slice secret);
/* Makes a new session without a user log in as a link between shards. Copies Login.link. */
void kv_session_set_link(struct kv_session *session, struct kv_slice pass);

enum kv_session_action_kind {
    KV_SESSION_CONNECT,    /* to address; answer with on_connected or on_closed */
    KV_SESSION_DISCONNECT, /* forget the connection at once; nothing more about it goes in */
};
struct kv_session_action {
    enum kv_session_action_kind kind;
    unsigned endpoint;   /* below KV_SESSION_ENDPOINTS_MAX */
    const char *address; /* host:port; borrowed until the next call */
};
bool kv_session_next_action(struct kv_session *session, struct kv_session_action *ret_action);

/* Moves what is to be sent into `buf`, which must be empty (the memories are exchanged). From now
 * on it counts as sent. False: there is nothing. */
bool kv_session_take_output(struct kv_session *session, unsigned endpoint, struct kv_buf *buf);
/* Tells whether the output that waits, or the next input, may hold a password or token. The driver
 * asks before it takes or passes bytes, and cleanses its copy afterwards. */
bool kv_session_has_secret(const struct kv_session *session, unsigned endpoint);

/* When kv_session_on_timer is to be called; UINT64_MAX: not needed. */
uint64_t kv_session_wake_ns(const struct kv_session *session);
size_t kv_session_pending(const struct kv_session *session);
/* "host:port" of the connection in use; "" without one. */
const char *kv_session_endpoint(const struct kv_session *session);
/* Returns a number above that of each endpoint. It never falls. */
unsigned kv_session_endpoint_count(const struct kv_session *session);

/* Splits "host:port,..." (port 4700 when missing, brackets around IPv6) into addresses of the form
 * host:port. KV_INVALID names the part. Returns 0 and the count. */
#define KV_CLIENT_ADDRESS_BYTES (KV_NAME_BYTES_MAX + 8u) /* with colon, port, terminator */
int kv_endpoints_parse(const char *text,
                       char (*ret_addresses)[KV_CLIENT_ADDRESS_BYTES],
                       size_t *ret_count,
                       struct kv_error *ret_error) KV_MUST_CHECK;

#endif
