/* Inside of the session core, shared by session.c (requests), session_answer.c (what becomes of
 * them), session_link.c (connections), session_frames.c (what they carry), session_login.c,
 * session_cluster.c, session_refusal.c and session_search.c. */
#ifndef KV_CLIENT_SESSION_INTERNAL_H
#define KV_CLIENT_SESSION_INTERNAL_H

#include "client/lib/core/session.h"
#include "common/arena.h"
#include "common/assert.h"

#define KV_SESSION_NONE UINT32_MAX
#define KV_NS_PER_MS 1000000ULL

enum kv_request_state {
    KV_REQUEST_QUEUED,    /* waits for a connection; in session->queue */
    KV_REQUEST_WAITING,   /* backs off until retry_at_ns; in session->waiting */
    KV_REQUEST_SENT,      /* in the sent list of its endpoint */
    KV_REQUEST_UNSTAMPED, /* waits for a session, or for its window; in once.unstamped */
};

struct kv_request {
    struct kv_dlink link;
    struct kv_request_list *list;
    enum kv_request_state state;
    uint64_t handle;  /* what the caller knows */
    uint64_t wire_id; /* new with every send, so that late answers are told apart */
    uint64_t deadline_ns;
    uint64_t retry_at_ns;
    uint64_t sent_at_ns;
    uint64_t out_end;   /* endpoint->out_bytes behind its frame */
    unsigned endpoint;  /* of the last send */
    unsigned failures;  /* in a row, for the backoff */
    unsigned stalls;    /* tries that silence has ended; each doubles the next wait */
    bool repeatable;    /* may be sent again when the outcome is unknown */
    bool read;          /* and then nothing is unknown to the caller */
    bool maybe_done;    /* a write that was sent and had no clear answer */
    bool is_tried_once; /* the caller sends it again itself, in the order of its requests */
    bool had_items;
    bool may_repeat; /* the caller said so, or it is no write */
    bool once;       /* carries a stamp, and may be sent again for that */
    bool internal;   /* no caller's */
    bool waits;      /* a pop that the cluster lets wait */
    bool renews;     /* a renewal of leases, which the leader answers late */
    bool lasts;      /* long work of the node itself, such as a snapshot */
    bool is_open;    /* KV_DEADLINE_OPEN_MS: the deadline ends its tries, but not one in progress */
    bool is_stopped; /* its caller is about to go; the cluster has been told */
    bool endless;    /* a watch or subscription: no deadline, and in its endpoint's streams */
    bool held;       /* its credit is kept back */
    bool is_of_one_slot;      /* kv_call_options.one_slot */
    bool is_login;            /* a Login of the caller's */
    bool is_move_write;       /* its slots may be fenced, so it does not wait for space */
    bool is_secret;           /* its body is cleansed */
    bool is_changing;         /* it has been sent, and changes the client's own password */
    size_t new_password_size; /* of that password, which follows the body */
    uint64_t login_serial;    /* of the connection at the last send */
    /* kv_session_login.serial at its first UNAUTHENTICATED; 0: it had none. A try without an answer
     * clears it, because that try may have changed the password. So does an item of a stream. */
    uint64_t refused_serial;
    uint64_t credit_owed;
    uint64_t session_id;
    uint64_t sequence;     /* 0: no stamp yet */
    struct kv_error *last; /* why it is not done yet; NULL: no reason known */
    uint64_t waits_until_ns;
    struct kv_routed *routed; /* NULL: the client has no router, or this is its own request */
    kv_session_item_fn item_fn;
    kv_session_end_fn end_fn;
    void *arg;
    size_t body_size;
    uint8_t body[]; /* packed, without id, deadline and stamp */
};

struct kv_request_list {
    struct kv_dlist requests;
    size_t count;
};

/* These return NULL if there is no such request. */
static inline struct kv_request *kv_request_first(const struct kv_request_list *list)
{
    return KV_DLIST_FIRST(&list->requests, struct kv_request, link);
}

static inline struct kv_request *kv_request_last(const struct kv_request_list *list)
{
    return KV_DLIST_LAST(&list->requests, struct kv_request, link);
}

static inline struct kv_request *kv_request_next(const struct kv_request *request)
{
    return KV_DLIST_NEXT(request, struct kv_request, link);
}

enum kv_link_phase {
    KV_LINK_IDLE,
    KV_LINK_CONNECTING,
    KV_LINK_GREETING, /* connected, and without an answer to the hello */
    KV_LINK_READY,
    KV_LINK_DRAINING, /* answers still come, nothing new is sent */
};

/* The login of one connection. Serials are drawn from kv_session_login.serial. */
struct kv_link_login {
    bool is_needed; /* no request is sent before it; while greeting: the hello is not sent yet */
    bool is_slow;   /* in progress, and not by a token */
    uint64_t presented; /* serial of the secret in progress; 0: none */
    uint64_t wire_id;   /* of the Login in progress; 0: none */
    uint64_t serial;    /* drawn when the node accepted the hello or the login */
    unsigned failures;  /* in a row, for the backoff */
    uint64_t retry_at_ns;
};

struct kv_endpoint {
    char address[KV_CLIENT_ADDRESS_BYTES];
    enum kv_link_phase state;
    bool learned;    /* from a hint, or as a member; may be forgotten */
    bool is_spare;   /* a member that the program did not name: tried when the others are away */
    bool is_member;  /* the cluster has named the address, so it leads to no other shard */
    bool is_foreign; /* another cluster has answered its last connection */
    uint64_t restored_id; /* with is_foreign: that cluster, if it is restored and unrelated */
    bool stalled;         /* silent for too long with requests under way */
    bool timed_out;       /* an attempt to connect timed out, and no hello has succeeded since */
    bool connect_wanted;
    bool close_wanted;
    unsigned failures; /* in a row; 0 after a hello */
    uint64_t node_id;  /* 0: not known */
    uint64_t since_ns; /* of the state, or of the login in progress */
    uint64_t heard_ns;
    uint64_t
        asked_ns; /* of the first request that was sent since the last byte came; 0: none was */
    uint64_t retry_at_ns;
    uint64_t shunned_until_ns;         /* it said that it is not to be trusted */
    char error[KV_ERROR_MESSAGE_SIZE]; /* why it failed last; "" never */
    bool has_failed;                   /* since kv_session_forget_refusals */
    int refusal; /* the status of that failure, if another try does not cure it; else 0 */
    struct kv_link_login login;
    bool has_secret; /* in out */
    struct kv_buf in;
    struct kv_buf out;
    uint64_t out_bytes;   /* ever appended to out */
    uint64_t taken_bytes; /* ever taken by the driver */
    struct kv_request_list sent;
    struct kv_request_list streams; /* endless ones that have begun */
    uint64_t probed_ns;             /* when it was asked whether it lives, for their sake */
    size_t n_abandoned;             /* under way at the server, wanted by nobody here */
    size_t requests_max;
    bool has_members;         /* which may change: the node is asked for them now and then */
    uint64_t members_next_ns; /* not before */
    uint64_t leader_id;       /* as the node named it last; 0: none */
    uint64_t question_id;     /* of the search's request in progress; 0: none */
    uint64_t kept_until_ns;   /* the search keeps the connection open */
};

/* The backoff of questions about the leader (session_search.c). */
struct kv_search {
    unsigned pause_ms;
    uint64_t next_ns; /* no question is asked before */
};

enum kv_once_state {
    KV_ONCE_OFF,  /* not wanted, or unknown to the cluster */
    KV_ONCE_NONE, /* the next write opens one */
    KV_ONCE_OPENING,
    KV_ONCE_OPEN,
};

/* The exactly-once session of this client (once.c). */
struct kv_once {
    enum kv_once_state state;
    uint64_t ttl_wanted_ms; /* 0: the cluster's default */
    uint64_t session_id;
    uint64_t ttl_ns;
    uint64_t heard_ns; /* a stamped write or a renewal was answered */
    uint64_t next_sequence;
    uint64_t acknowledged_through;
    uint64_t finished[KV_SESSION_WINDOW / 64]; /* bits of sequences above it */
    size_t n_stamped;                          /* with a stamp of it, not ended */
    size_t n_stale;                            /* with one of a former session */
    size_t n_internal;                         /* requests of our own */
    bool renewing;
    struct kv_error why; /* of the newest try to open one */
    unsigned failures;   /* of such tries, in a row */
    uint64_t open_at_ns; /* not before: a try is an entry of the log */
    struct kv_request_list unstamped;
};

/* A password, a token, or the secret of admin.key. */
struct kv_credential {
    uint64_t serial; /* 0: there is none */
    bool is_refused; /* of new_password: the old one is tried next */
    size_t size;
    uint8_t bytes[KV_PASSWORD_BYTES_MAX];
};

/* What the client logs in with (session_login.c). */
struct kv_session_login {
    char user[KV_USER_NAME_BYTES_MAX + 1]; /* "": the client has no password */
    bool is_local;                         /* password is the secret of admin.key */
    bool is_link;                          /* password is Login.link */
    bool has_certificate;
    uint64_t serial; /* the last one drawn; orders secrets and logins */
    struct kv_credential password;
    struct kv_credential new_password; /* of a change that may have been done, or the program's */
    size_t n_changes;                  /* requests with such a change in progress */
    bool (*read_password)(void *arg, char *ret_password, size_t size);
    void *read_password_arg;
    struct kv_credential token;
    uint64_t token_renew_ns;
    uint64_t token_expires_ns;
    unsigned refusals;        /* in a row */
    uint64_t barred_until_ns; /* no password is sent before, and no certificate again */
    struct kv_error why;      /* the password was refused */
};

/* Of kv_client_on_no_space(). */
struct kv_no_space_listener {
    void (*fn)(void *arg, const char *text); /* NULL: there is none */
    void *arg;
    uint64_t quiet_until_ns;
};

/* Until a node has served the client, it may still change to another shard (CL6). */
struct kv_binding {
    bool is_firm;
    bool is_leaderless; /* the last hello named no leader */
    uint64_t sharded_id;
    uint64_t hold_until_ns; /* requests wait so long for the hellos of the other endpoints */
    uint64_t greet_at_ns;   /* all given endpoints are connected again; 0: they never were */
};

struct kv_session {
    struct kv_session *outer; /* the one that the program has opened; may be this one */
    struct kv_router *router; /* of the outer session; NULL until it meets shards */
    unsigned shard;           /* of requests that name none */
    bool is_direct;           /* it never opens a router */
    char name[KV_NAME_BYTES_MAX + 1];
    uint64_t deadline_default_ns;
    bool stay;
    bool impatient;
    bool compress;
    bool closing;
    bool steering_held; /* inside an input: its end steers */
    bool submitting;    /* a request does not end from inside its submission */
    uint64_t random;
    uint64_t cluster_id;    /* of the first hello, or of its successor; 0: none yet */
    int64_t known_revision; /* a successor begins above it; -1: no node could tell yet */
    bool has_found_nothing; /* a read has found no key, or a stream no event */
    bool has_data;          /* a read or a stream has had data, or a write was done */
    uint64_t now_ns;        /* of the newest input */
    uint64_t wake_ns;
    struct kv_dlist timers;
    struct kv_session_timer *next_timer; /* while they are looked through */
    struct kv_keeper *keeper;            /* keeper.h; NULL until a lease is kept */
    unsigned n_entry_watches;            /* entry_watch.h: those with a watch */
    struct kv_endpoint endpoints[KV_CLIENT_ENDPOINTS_MAX];
    unsigned n_endpoints;
    unsigned current;       /* where new requests go; KV_SESSION_NONE */
    unsigned want;          /* where they should go (the leader); KV_SESSION_NONE */
    uint64_t hold_until_ns; /* nothing is sent to current before, unless want is settled */
    unsigned next_try;
    struct kv_request **slots;
    size_t n_slots;
    uint32_t *free_slots;
    size_t n_free;
    uint64_t next_id;
    size_t n_requests;
    size_t request_bytes;
    struct kv_request_list queue;
    struct kv_request_list waiting;
    struct kv_no_space_listener no_space;
    struct kv_once once;
    struct kv_search search;
    struct kv_binding binding;
    struct kv_session_login login;
    struct kv_arena arena;
};

/* --- session.c --- */
void kv_request_list_push(struct kv_request_list *list, struct kv_request *request);
void kv_request_list_push_front(struct kv_request_list *list, struct kv_request *request);
void kv_request_list_remove(struct kv_request *request);

/* Packs a request; its callbacks, argument and deadline are the caller's to fill. Errors as of
 * kv_session_submit. */
int kv_session_make(struct kv_session *session,
                    const Kv__Request *original,
                    const struct kv_call_options *options,
                    bool stream,
                    struct kv_request **ret_request) KV_MUST_CHECK;
/* Takes it. */
void kv_session_add(struct kv_session *session, struct kv_request *request);
void kv_request_free(struct kv_request *request);

/* The steps of adding and ending, between which the router passes a request to another session.
 * Room is made for one handle, also by kv_session_make(). KV_BUSY, KV_NO_MEMORY. */
int kv_session_make_room(struct kv_session *session) KV_MUST_CHECK;
uint64_t kv_session_reserve(struct kv_session *session);
void kv_session_insert(struct kv_session *session, struct kv_request *request);
void kv_session_take_out(struct kv_session *session, struct kv_request *request, int status);
void kv_session_release(struct kv_session *session, uint64_t handle);
/* Returns the handle's index in `slots`. */
size_t kv_session_place(uint64_t handle);
/* Steers after a submission, which ends no request. */
void kv_session_steer_new(struct kv_session *session, uint64_t now_ns);
/* Returns the caller's request, or NULL. *session becomes the one that has it; NULL: the router. */
struct kv_request *kv_session_locate(struct kv_session **session, uint64_t now_ns, uint64_t id);
/* Returns the session of a driver's endpoint, and makes *endpoint an index in that one. */
struct kv_session *kv_session_of_endpoint(const struct kv_session *outer, unsigned *endpoint);
uint64_t kv_session_random(struct kv_session *session);

/* The request of a wire id; NULL when it is nobody's any more. */
struct kv_request *kv_session_find(struct kv_session *session, uint64_t wire_id);
/* A wire id that no request has. */
uint64_t kv_session_spare_id(struct kv_session *session);
/* The request that the caller knows by this; NULL: it has ended. */
struct kv_request *kv_session_of_handle(struct kv_session *session, uint64_t id);
/* Gives it the id of its next send. */
void kv_session_stamp(struct kv_session *session, struct kv_request *request);
/* Calls end_fn and frees the request. */
void kv_session_end(struct kv_session *session,
                    struct kv_request *request,
                    const struct kv_session_answer *answer);
void kv_session_end_error(struct kv_session *session,
                          struct kv_request *request,
                          int status,
                          const char *format,
                          ...) KV_PRINTF(4, 5);
void kv_session_wake_at(struct kv_session *session, uint64_t at_ns);
/* "address: reason; address: reason". */
void kv_session_describe(const struct kv_session *session, char *text, size_t size);
/* Writes one part of that text. */
void kv_endpoint_describe(
    const struct kv_endpoint *endpoint, const char *reason, bool follows, char *text, size_t size);

/* --- session_answer.c --- */
/* Returns the server's words, or those of the code. */
const char *kv_reply_text(const Kv__Reply *reply);
/* Remembers why the last try did not do it. */
void kv_request_note(struct kv_session *session,
                     struct kv_request *request,
                     int status,
                     const char *reason);
/* Not done yet, for this reason. wait: back off first. */
void kv_session_again(struct kv_session *session,
                      uint64_t now_ns,
                      struct kv_request *request,
                      bool wait,
                      int status,
                      const char *reason);
/* Cancels a sent request at its node, and queues it again. */
void kv_session_recall(struct kv_session *session, struct kv_request *request, const char *reason);
/* What to do after a final answer of a server: end, or again. */
void kv_session_answered(struct kv_session *session,
                         uint64_t now_ns,
                         struct kv_request *request,
                         const Kv__Reply *reply,
                         struct kv_slice packed);

/* --- once.c --- */
/* Adds a request of the client's own, which may be done twice. end_fn gets the session, and takes
 * one off once.n_internal. Errors as of kv_session_submit(). */
int kv_session_submit_own(struct kv_session *session,
                          uint64_t deadline_ns,
                          const Kv__Request *command,
                          kv_session_end_fn end_fn) KV_MUST_CHECK;
/* Puts a new request where it waits. */
void kv_once_admit(struct kv_session *session, struct kv_request *request);
/* Opens a session when writes wait for one, stamps what its window lets. */
void kv_once_pump(struct kv_session *session, uint64_t now_ns);
/* Renews an idle session. */
void kv_once_on_timer(struct kv_session *session, uint64_t now_ns);
/* The request ends. */
void kv_once_finish(struct kv_session *session, const struct kv_request *request);
/* Its caller waits no longer: nor may the cluster, which would give an element to nobody. */
void kv_once_give_up(struct kv_session *session, uint64_t now_ns, const struct kv_request *request);
/* It was answered from the log: its session is not silent. */
void kv_once_answered(struct kv_session *session, const struct kv_request *request);
/* It was answered SESSION_EXPIRED. */
void kv_once_expired(struct kv_session *session, struct kv_request *request);
void kv_once_fill(const struct kv_session *session,
                  const struct kv_request *request,
                  Kv__SessionStamp *ret_stamp);

/* --- session_link.c --- */
/* Chooses where requests go, makes connections, sends what waits. At the end of every input. */
void kv_session_steer(struct kv_session *session, uint64_t now_ns);
/* Tells whether the driver's connection is still the endpoint's. The next one may be wanted before
 * the driver has closed the former one. */
bool kv_endpoint_has_link(const struct kv_endpoint *endpoint);
/* Closes the connection; what was sent on it is sent again or ends. */
void kv_endpoint_lose(struct kv_session *session,
                      uint64_t now_ns,
                      struct kv_endpoint *endpoint,
                      const char *reason);
/* Nothing new goes there; what is in its buffer is still sent, since a server that is closing still
 * answers. */
void kv_endpoint_drain(struct kv_session *session, uint64_t now_ns, struct kv_endpoint *endpoint);
/* Connects to the next idle endpoint, and returns it; NULL: none may be tried now. */
struct kv_endpoint *kv_session_connect_next(struct kv_session *session);
/* The leader is (or may be) there: want it. Learns a new address. */
void kv_session_hint(struct kv_session *session, uint64_t leader_id, const char *address);
/* It is not to be trusted: for a while nothing goes there as long as there are others, whatever
 * they say of it as the leader. False: there are none; an impatient client wants one that was not
 * tried in vain. */
bool kv_endpoint_shun(struct kv_session *session, uint64_t now_ns, struct kv_endpoint *endpoint);
/* Somebody else may know better than this endpoint: want the next one. */
void kv_session_turn_away(struct kv_session *session, const struct kv_endpoint *endpoint);
void kv_endpoint_on_timer(struct kv_session *session,
                          uint64_t now_ns,
                          struct kv_endpoint *endpoint);

/* --- session_frames.c --- */
/* Gives the request a new id and puts it into the endpoint's output and sent list. False: no memory
 * or no room, try later. */
bool kv_endpoint_send(struct kv_session *session,
                      uint64_t now_ns,
                      struct kv_endpoint *endpoint,
                      struct kv_request *request);
/* Send a request of the connection itself, which is never repeated. Return its id; 0: no memory. */
uint64_t
kv_endpoint_ask(struct kv_session *session, struct kv_endpoint *endpoint, Kv__Request *request);
uint64_t kv_endpoint_ask_status(struct kv_session *session, struct kv_endpoint *endpoint);
/* The members of the cluster, as a node lists them: also those that the program did not name. */
void kv_session_learn_members(struct kv_session *session, const Kv__MemberListResult *list);
/* The same for a list of endpoints. Takes NULL. */
void kv_session_learn_addresses(struct kv_session *session, const char *list);
/* login may be NULL. */
int kv_endpoint_send_hello(struct kv_session *session,
                           struct kv_endpoint *endpoint,
                           Kv__Login *login) KV_MUST_CHECK;
int kv_endpoint_send_login(struct kv_endpoint *endpoint,
                           uint64_t wire_id,
                           Kv__Login *login) KV_MUST_CHECK;
/* Empties the buffers, and cleanses secrets in them. */
void kv_endpoint_clear_buffers(struct kv_endpoint *endpoint);
/* Tells the server that nobody waits for the request any more. */
void kv_endpoint_send_cancel(struct kv_session *session, struct kv_request *request);
/* Allows the stream what it used. */
int kv_endpoint_send_credit(struct kv_session *session, struct kv_request *request) KV_MUST_CHECK;

/* --- session_login.c --- */
int kv_credentials_check_options(const struct kv_client_options *options,
                                 struct kv_error *ret_error) KV_MUST_CHECK;
void kv_credentials_init(struct kv_session_login *login, const struct kv_client_options *options);
/* Gives an inner session the outer one's user. Its shard may still have the former password. */
void kv_credentials_inherit(struct kv_session_login *login,
                            const struct kv_session_login *outer,
                            const struct kv_credential *former);
void kv_credentials_deinit(struct kv_session_login *login);
/* Sends the hellos that are due. */
void kv_credentials_greet(struct kv_session *session);
/* Logs the current connection in again, or renews the token, if requests wait. */
void kv_credentials_pump(struct kv_session *session);
/* Tells whether the password was refused a moment ago, so that no login is possible. */
bool kv_credentials_is_barred(struct kv_session *session);
/* Tells whether another connection would have to log in with the password. */
bool kv_credentials_need_password(struct kv_session *session);
/* Returns the time from which another connection may overtake this one. */
uint64_t kv_credentials_overtake_ns(const struct kv_endpoint *endpoint);
/* Takes the result of a hello or login, and cleanses its token. NULL: the node knows no user. */
void kv_credentials_accepted(struct kv_session *session,
                             struct kv_endpoint *endpoint,
                             const Kv__LoginResult *result);
/* Notes that the secret in progress was refused. True: another one is worth a try. */
bool kv_credentials_refused(struct kv_session *session,
                            struct kv_endpoint *endpoint,
                            const char *reason);
/* Takes the reply to the connection's Login, and ignores others. */
void kv_credentials_on_reply(struct kv_session *session,
                             struct kv_endpoint *endpoint,
                             const Kv__Reply *reply);
/* Notes an UNAUTHENTICATED to the request. True: it is worth another try, after a login. */
bool kv_credentials_again(struct kv_session *session, struct kv_request *request);
/* Watches the connection's Login. True: its silence says nothing yet, or it is lost. */
bool kv_credentials_on_timer(struct kv_session *session, struct kv_endpoint *endpoint);
/* Returns the password that the request gives to the client's own user, borrowed; else empty. */
struct kv_slice kv_credentials_new_password(const struct kv_session_login *login,
                                            const Kv__Request *request);
/* Follow a request with such a password. */
void kv_credentials_on_send(struct kv_session *session, struct kv_request *request);
void kv_credentials_on_end(struct kv_session *session,
                           const struct kv_request *request,
                           int status);

/* --- session_cluster.c --- */
/* Checks the cluster of a hello, and follows it if it is a successor. KV_WRONG_NODE. */
int kv_session_check_cluster(struct kv_session *session,
                             struct kv_endpoint *endpoint,
                             const Kv__HelloReply *hello,
                             struct kv_error *ret_error) KV_MUST_CHECK;
/* Notes that a node has served a request, and asks it for what its hello could not tell. */
void kv_session_ask_cluster(struct kv_session *session, struct kv_endpoint *endpoint);
void kv_session_learn_cluster(struct kv_session *session, const Kv__StatusResult *status);
/* These two note whether an answer gives the program data of the cluster (CL7). */
void kv_session_note_reply(struct kv_session *session, const Kv__Reply *reply);
void kv_session_note_item(struct kv_session *session, const Kv__StreamItem *item);
/* Returns an endpoint of another cluster, or NULL. */
const struct kv_endpoint *kv_session_find_foreign(const struct kv_session *session);
/* Ends watches and subscriptions if other clusters answer at all given endpoints. A client without
 * data then changes to a restored one. */
void kv_session_end_foreign_streams(struct kv_session *session);

/* --- session_refusal.c --- */
/* Closes the connection, and makes the next one at once. */
void kv_endpoint_reconnect(struct kv_session *session,
                           struct kv_endpoint *endpoint,
                           const char *reason);
/* Closes a connection that the node, or its certificate, does not allow. */
void kv_endpoint_refuse(struct kv_session *session,
                        struct kv_endpoint *endpoint,
                        const struct kv_error *why);
void kv_session_forget_refusals(struct kv_session *session);
/* Ends the requests that wait, if the password or all endpoints are refused. */
void kv_session_end_refused(struct kv_session *session);

/* --- session_search.c --- */
/* Sets the timer for a request that has just been sent. */
void kv_search_expect_answer(struct kv_session *session);
/* Asks a node who leads, if the endpoint's answers are overdue. */
void kv_search_on_timer(struct kv_session *session, struct kv_endpoint *endpoint);
/* Sends the question, if the search has chosen the endpoint and it is ready. */
void kv_search_ask(struct kv_session *session, struct kv_endpoint *endpoint);
/* Takes a reply that no request waits for. */
void kv_search_on_reply(struct kv_session *session,
                        struct kv_endpoint *endpoint,
                        const Kv__Reply *reply);

/* --- session_stream.c --- */
/* Sets what an endless request needs in the copy that is packed; false: it is none. */
bool kv_stream_fill(Kv__Request *copy, Kv__Watch *watch, Kv__Subscribe *subscribe);
/* Sets the credit of a backup in that copy; of others it changes nothing. */
void kv_stream_fill_backup(Kv__Request *copy, Kv__Backup *backup, Kv__BackupResume *resume);
/* It has an item: the first, or a further one. */
void kv_stream_begun(struct kv_session *session, uint64_t now_ns, struct kv_request *request);
/* Asks an endpoint that only streams wait for whether it lives, and loses it when it does not. */
void kv_stream_probe(struct kv_session *session, uint64_t now_ns, struct kv_endpoint *endpoint);
void kv_session_run_timers(struct kv_session *session, uint64_t now_ns);

#endif
