/* The login of a connection, for every protocol (docs/internals/login.md). All on the connection's
 * thread.
 *
 * A thread takes a newer directory only between the calls of a protocol's functions. So a directory
 * and its users are borrowed until that function, or a kv_login_fn, returns. */
#ifndef KV_NET_LOGIN_H
#define KV_NET_LOGIN_H

#include "common/list.h"
#include "proto/needs.h"
#include "server/net/auth/logins.h"
#include "server/net/auth/new_passwords.h"

#include <uv.h>

struct kv_conn;
struct kv_login_attempt;
struct kv_net_thread;

enum kv_login_way {
    KV_LOGIN_BY_CERTIFICATE, /* also: the connection has not logged in */
    KV_LOGIN_BY_PASSWORD,
    KV_LOGIN_BY_TOKEN,
    KV_LOGIN_BY_ADMIN_KEY,
    KV_LOGIN_BY_ACCESS_KEY, /* an attempt checks only the id of the key, and never logs in */
    KV_LOGIN_BY_LINK,       /* takes no attempt: frames_link.c checks each request */
};

enum kv_login_state {
    KV_LOGIN_NONE,
    KV_LOGIN_ENDED, /* the user has another identity now, or is deleted */
    KV_LOGIN_USER,
    KV_LOGIN_ADMINISTRATOR,
    KV_LOGIN_LINK,
};

/* The part of struct kv_conn that belongs to login*.c. Read it through kv_login_of(). */
struct kv_conn_login {
    enum kv_login_state state;
    enum kv_login_way way;
    uint64_t identity; /* of the connection's requests */
    /* KV_LOGIN_USER: that user. KV_LOGIN_NONE: the user of clients without a login, or NULL. */
    const struct kv_directory_user *user;
    bool is_stranger;                 /* kv_login_check() refuses the connection */
    uint64_t directory_number;        /* by which the fields above were found */
    struct kv_login_attempt *attempt; /* in progress; the connection reads nothing meanwhile */
};

/* The part of struct kv_net_thread that belongs to login*.c. */
struct kv_thread_login {
    struct kv_directory *directory; /* for all code on the thread; never NULL there */
    struct kv_crypto_inbox *inbox;  /* NULL until the first hash */
    struct kv_dlist timed;          /* attempts that wait for the timer, the earliest first */
    uv_timer_t timer;
};

/* --- login.c: the user of a connection --- */
/* Returns the login by the thread's directory. Without another login, a connection is the user that
 * its certificate names, for as long as that user has by_certificate. */
const struct kv_conn_login *kv_login_of(struct kv_conn *conn);
/* Says why the connection gets no answers about the node or its data. KV_UNAUTHENTICATED: users are
 * on, and it has no user. KV_PERMISSION: it is outside of open-to, and has not logged in.
 * KV_NO_LEADER: the directory is closed. */
int kv_login_check(struct kv_conn *conn, struct kv_error *ret_error) KV_MUST_CHECK;
/* Tells whether the connection is a stranger because its login has ended. */
static inline bool kv_login_has_ended(struct kv_conn *conn)
{
    const struct kv_conn_login *login = kv_login_of(conn);

    return login->state == KV_LOGIN_ENDED && login->is_stranger;
}
/* Logs out. Requests and subscriptions in progress keep their identity. */
void kv_login_reset(struct kv_conn *conn);
/* Overwrites bytes of conn->in that are done with, and the unused rest of that buffer. */
void kv_login_cleanse_input(struct kv_conn *conn, struct kv_slice bytes);

/* --- login_attempt.c --- */
struct kv_credentials {
    enum kv_login_way way;
    struct kv_slice user;   /* with a password */
    struct kv_slice secret; /* password, token or key */
};

/* Borrowed for the call of a kv_login_fn. */
struct kv_login_outcome {
    /* KV_UNAUTHENTICATED: the credentials are wrong. KV_NO_LEADER: they are wrong by a state that
     * may be old. KV_BUSY, KV_SHUTTING_DOWN. */
    int status;
    const char *message;
    const char *token; /* of a login; "": none */
    uint64_t token_ttl_ms;
    const struct kv_new_passwords *passwords; /* of kv_login_hash() */
};

/* Called once, from the loop, unless the connection ends first. It may begin another attempt. After
 * it the protocol's `take` is called again. */
typedef void (*kv_login_fn)(struct kv_conn *conn, const struct kv_login_outcome *outcome);

/* Begins a login, and copies the credentials. The caller cleanses its own. A login that fails
 * leaves the connection as it was. KV_LOGIN_BY_CERTIFICATE never fails: it logs out, and waits
 * until the directory is current. KV_BUSY: no memory, and `done` is not called. */
int kv_login_begin(struct kv_conn *conn,
                   const struct kv_credentials *credentials,
                   kv_login_fn done,
                   struct kv_error *ret_error) KV_MUST_CHECK;
/* Begins to hash the passwords of a valid UserSet, which it copies. A password that the user has
 * gets its stored verifier. The protocol then calls kv_login_put_hashes(), and submits the request.
 * Errors of kv_login_check(); KV_PERMISSION: the user may not set this password; KV_BUSY. Then
 * `done` is not called. */
int kv_login_hash(struct kv_conn *conn,
                  const Kv__UserSet *set,
                  kv_login_fn done,
                  struct kv_error *ret_error) KV_MUST_CHECK;
/* In `done` of kv_login_hash(): puts the verifiers into the same UserSet, as copies in the arena.
 * Errors of the outcome, and of kv_new_passwords_put(). */
int kv_login_put_hashes(const struct kv_login_outcome *outcome,
                        struct kv_arena *arena,
                        Kv__UserSet *set,
                        struct kv_error *ret_error) KV_MUST_CHECK;

/* --- for conn.c and thread.c --- */
/* Takes the newest directory, and the newest table of a shard. */
void kv_login_refresh(struct kv_net_thread *thread);
/* Closes the thread's oldest connection that kv_login_check() refuses, so that a new one fits
 * max-connections. False: none has had its time for a login yet. */
bool kv_login_drop_stranger(struct kv_net_thread *thread);
/* The connection ends: forgets its attempt. */
void kv_login_abandon(struct kv_conn *conn);
void kv_login_thread_start(struct kv_net_thread *thread);
/* After the thread's last connection is closed. */
void kv_login_thread_stop(struct kv_net_thread *thread);

#endif
