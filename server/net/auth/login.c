/* The user of a connection, by the directory of its thread. */
#include "common/format.h"
#include "common/inline.h"
#include "server/net/net_internal.h"

void kv_login_refresh(struct kv_net_thread *thread)
{
    kv_logins_refresh(thread->server->logins, &thread->login.directory);
    kv_net_thread_refresh_shards(thread);
}

static void find_by_certificate(struct kv_conn *conn, const struct kv_directory *directory)
{
    struct kv_conn_login *login = &conn->login;
    const struct kv_directory_user *user =
        kv_directory_find(directory, kv_slice_str(conn->certificate_user));

    if (user && user->enabled && user->by_certificate) {
        if (conn->usage.certified_id != user->id) {
            conn->usage.certified_id = user->id;
            kv_usage_login(conn, user->name, "certificate", 0);
        }
        login->state = KV_LOGIN_USER;
        login->identity = user->identity;
        login->user = user;
    } else {
        login->state = KV_LOGIN_NONE;
        login->identity = KV_IDENTITY_NOBODY;
        login->user = directory->nobody;
    }
}

/* Not inlined, so that kv_login_of() is a few instructions for most requests. */
__attribute__((noinline)) static void find_user(struct kv_conn *conn,
                                                const struct kv_directory *directory)
{
    struct kv_conn_login *login = &conn->login;

    if (login->way == KV_LOGIN_BY_CERTIFICATE) {
        find_by_certificate(conn, directory);
    } else if (login->way == KV_LOGIN_BY_ADMIN_KEY) {
        login->state = KV_LOGIN_ADMINISTRATOR;
        login->user = NULL;
    } else if (login->way == KV_LOGIN_BY_LINK) {
        login->state = KV_LOGIN_LINK;
    } else {
        login->user = kv_directory_identify(directory, login->identity);
        login->state = login->user ? KV_LOGIN_USER : KV_LOGIN_ENDED;
    }
    login->is_stranger =
        (login->state == KV_LOGIN_NONE || login->state == KV_LOGIN_ENDED) &&
        (conn->is_outside || (directory->mode == KV__AUTH_MODE__AUTH_ON && !login->user));
    /* A handshake may still bring a certificate. */
    login->directory_number = conn->tls.stage == KV_CONN_DECIDED ? directory->number : 0;
}

KV_INLINE const struct kv_conn_login *kv_login_of(struct kv_conn *conn)
{
    const struct kv_directory *directory = conn->thread->login.directory;

    if (conn->login.directory_number != directory->number) {
        find_user(conn, directory);
    }
    return &conn->login;
}

/* A certificate is no login. The reason is only about the name that the CA has given its holder. */
static int refuse_certificate(const struct kv_conn *conn, struct kv_error *ret_error)
{
    const struct kv_directory_user *user =
        kv_directory_find(conn->thread->login.directory, kv_slice_str(conn->certificate_user));
    char name[KV_NAME_BYTES_MAX + 1];

    if (!conn->certificate_user[0]) {
        return kv_error_set(ret_error,
                            KV_UNAUTHENTICATED,
                            "log in first: the client's certificate names no user: it needs one "
                            "URI kvd://user/NAME, or else one common name");
    }
    kv_format(name, sizeof name, "%s", conn->certificate_user);
    kv_tls_make_printable(name);
    return kv_error_set(ret_error,
                        KV_UNAUTHENTICATED,
                        "log in first: the client's certificate names \"%s\", but %s",
                        name,
                        !user ? "no user has this name (kvctl user add NAME --certificate)"
                        : !user->enabled
                            ? "this user is disabled (kvctl user set NAME --enable)"
                            : "this user may not log in by certificate (kvctl user set NAME "
                              "--certificate)");
}

KV_INLINE int kv_login_check(struct kv_conn *conn, struct kv_error *ret_error)
{
    const struct kv_conn_login *login = kv_login_of(conn);

    if (!login->is_stranger) {
        return 0;
    }
    if (login->state == KV_LOGIN_ENDED) {
        return kv_error_set(ret_error, KV_UNAUTHENTICATED, "this login has ended: log in again");
    }
    if (conn->is_outside) {
        return kv_gate_refuse_outside(conn, ret_error);
    }
    if (conn->thread->login.directory->is_closed) {
        return kv_error_set(
            ret_error,
            KV_NO_LEADER,
            "this node waits for a leader, and has not read its users yet; nothing was done");
    }
    if (conn->tls.peer) {
        return refuse_certificate(conn, ret_error);
    }
    return kv_error_set(
        ret_error, KV_UNAUTHENTICATED, "log in first: this cluster has users (kvctl --user NAME)");
}

bool kv_login_drop_stranger(struct kv_net_thread *thread)
{
    struct kv_conn *oldest = NULL;

    kv_login_refresh(thread);
    if (thread->login.directory->mode != KV__AUTH_MODE__AUTH_ON) {
        return false;
    }
    /* The newest come first. A wrong password must hold its connection until the refusal is due,
     * which bounds the guesses a second. */
    KV_DLIST_FOR_EACH (conn, &thread->conns, struct kv_conn, link) {
        if (!conn->closing && !conn->tls.is_newcomer &&
            uv_now(thread->loop) >= conn->opened_ms + KV_LOGIN_REFUSAL_MS &&
            kv_login_of(conn)->is_stranger) {
            oldest = conn;
        }
    }
    if (oldest) {
        kv_conn_note_refusal(oldest, "max-connections is reached, and this one has no login");
        kv_conn_close(oldest);
    }
    return oldest != NULL;
}

void kv_login_reset(struct kv_conn *conn)
{
    conn->login = (struct kv_conn_login){.attempt = conn->login.attempt};
}

void kv_login_cleanse_input(struct kv_conn *conn, struct kv_slice bytes)
{
    kv_crypto_cleanse((void *)(uintptr_t)bytes.data, bytes.size);
    /* A message that came in pieces was moved to the front. */
    if (!conn->has_clean_tail) {
        conn->has_clean_tail = true;
        kv_crypto_cleanse(conn->in.data + conn->in.size, conn->in.capacity - conn->in.size);
    }
}
