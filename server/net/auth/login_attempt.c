/* A login from its credentials to its outcome: the barrier, the directory, the hash, the delay of a
 * refusal. The passwords of a UserSet take the same way, but for the delay. */
#include "common/assert.h"
#include "proto/bytes.h"
#include "server/net/auth/access_key.h"
#include "server/net/auth/token.h"
#include "server/net/net_internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* After this time the node's own state decides, as it does without a leader. */
enum { BARRIER_MS = 2000 };

/* The password thread owns all but `conn` while the job is out. */
struct kv_login_attempt {
    struct kv_conn *conn; /* NULL: it has ended meanwhile */
    struct kv_logins *logins;
    kv_login_fn done;
    enum kv_logins_queue queue;
    int place; /* in that queue; below 0: none */
    enum kv_login_way way;
    char name[KV_USER_NAME_BYTES_MAX + 1];
    uint8_t secret[KV_TOKEN_BYTES]; /* of a password: its SHA-256 */
    size_t secret_size;
    bool may_be_stale; /* the directory may lack acknowledged changes */
    uint64_t identity; /* that the credentials claim; 0: no user can have them */
    int64_t token_expires_ms;
    struct kv_user_state *state;        /* held; may be NULL */
    struct kv_secrets stored;           /* of that user */
    struct kv_new_passwords *passwords; /* owned; NULL for a login */
    int status; /* after the hash of a login: as kv_logins_verify() returns it */
    struct kv_crypto_job job;
    bool is_hashing;
    uint64_t due_ms;
    struct kv_dlink link; /* linked while it waits for the timer */
};

static void free_attempt(struct kv_login_attempt *attempt)
{
    if (attempt->place >= 0) {
        kv_logins_leave(attempt->logins, attempt->queue, attempt->place);
    }
    kv_user_state_release(attempt->state);
    if (attempt->passwords) {
        kv_crypto_cleanse(attempt->passwords, sizeof *attempt->passwords);
        free(attempt->passwords);
    }
    kv_crypto_cleanse(attempt, sizeof *attempt);
    free(attempt);
}

/* ---------------------------------------------------------------- the outcome */

static const char *message_of(const struct kv_login_attempt *attempt, int status)
{
    switch (status) {
    case 0:
        return "";
    case KV_UNAUTHENTICATED:
        return attempt->way == KV_LOGIN_BY_PASSWORD     ? "wrong name or password"
               : attempt->way == KV_LOGIN_BY_ACCESS_KEY ? KV_ACCESS_KEY_UNKNOWN_TEXT
               : attempt->way == KV_LOGIN_BY_TOKEN
                   ? "this login has ended: log in again"
                   : "wrong key: admin.key is of one node, and is new at each start";
    case KV_NO_LEADER:
        return "this node does not know the login, but it has no leader and may be behind: try "
               "again";
    case KV_SHUTTING_DOWN:
        return "this server is shutting down: use another";
    default:
        return "too many logins or passwords wait at this node: try again later";
    }
}

/* A token gives no new token, which would never expire. A certificate gives none, which would
 * outlive its revocation. */
static void
give_token(const struct kv_login_attempt *attempt, char *text, struct kv_login_outcome *outcome)
{
    const struct kv_directory *directory = attempt->conn->thread->login.directory;
    const int64_t now_ms = kv_logins_time_ms(attempt->logins);
    const struct kv_token token = {attempt->identity,
                                   attempt->way == KV_LOGIN_BY_TOKEN ? attempt->token_expires_ms
                                                                     : now_ms + KV_TOKEN_TTL_MS};

    if ((attempt->way == KV_LOGIN_BY_PASSWORD || attempt->way == KV_LOGIN_BY_TOKEN) &&
        directory->has_secret && token.expires_ms > now_ms &&
        kv_token_write(directory->secret, token, text) == 0) {
        outcome->token = text;
        outcome->token_ttl_ms = (uint64_t)(token.expires_ms - now_ms);
    }
}

/* A name that no user has may be a password, typed in the wrong place. */
static void record(const struct kv_login_attempt *attempt, int status)
{
    static const char *const methods[] = {[KV_LOGIN_BY_PASSWORD] = "password",
                                          [KV_LOGIN_BY_TOKEN] = "token",
                                          [KV_LOGIN_BY_ADMIN_KEY] = "admin_key",
                                          [KV_LOGIN_BY_ACCESS_KEY] = KV_ACCESS_KEY_METHOD};
    const struct kv_directory *directory = attempt->conn->thread->login.directory;
    const struct kv_directory_user *user =
        attempt->way == KV_LOGIN_BY_PASSWORD
            ? kv_directory_find(directory, kv_slice_str(attempt->name))
            : kv_directory_identify(directory, attempt->identity);
    const char *other =
        attempt->way == KV_LOGIN_BY_ADMIN_KEY ? KV_AUDIT_ADMINISTRATOR : KV_AUDIT_UNKNOWN_USER;

    if (attempt->queue == KV_QUEUE_LOGINS && attempt->way != KV_LOGIN_BY_CERTIFICATE &&
        (attempt->way != KV_LOGIN_BY_ACCESS_KEY || status != 0)) {
        kv_usage_login(attempt->conn, user ? user->name : other, methods[attempt->way], status);
    }
}

/* Each attempt of an open connection ends here. */
static void finish(struct kv_login_attempt *attempt)
{
    struct kv_conn *conn = attempt->conn;
    struct kv_login_outcome outcome = {.status = attempt->status, .token = ""};
    char token[KV_TOKEN_BYTES + 1];

    if (outcome.status == KV_UNAUTHENTICATED && attempt->may_be_stale) {
        outcome.status = KV_NO_LEADER;
    } else if (outcome.status == KV_NO_MEMORY || outcome.status == KV_INTERNAL) {
        outcome.status = KV_BUSY;
    }
    outcome.message = message_of(attempt, outcome.status);
    record(attempt, outcome.status);
    conn->login.attempt = NULL;
    if (outcome.status == 0 && attempt->queue == KV_QUEUE_NEW_PASSWORDS) {
        outcome.passwords = attempt->passwords;
    } else if (outcome.status == 0 && attempt->way != KV_LOGIN_BY_ACCESS_KEY) {
        conn->login = (struct kv_conn_login){.way = attempt->way, .identity = attempt->identity};
        give_token(attempt, token, &outcome);
    }
    conn->thread->now_ns = conn->thread->server->options.now_ns();
    attempt->done(conn, &outcome);
    kv_crypto_cleanse(token, sizeof token);
    free_attempt(attempt);
    if (kv_conn_is_open(conn)) {
        /* The end of the turn resumes it. */
        kv_conn_put(conn, 0);
    }
}

static struct kv_login_attempt *first_timed(const struct kv_net_thread *thread)
{
    return KV_DLIST_FIRST(&thread->login.timed, struct kv_login_attempt, link);
}

static void on_timer(uv_timer_t *timer);

static void set_timer(struct kv_net_thread *thread)
{
    const struct kv_login_attempt *first = first_timed(thread);
    const uint64_t now_ms = uv_now(thread->loop);

    if (first) {
        uv_timer_start(
            &thread->login.timer, on_timer, first->due_ms > now_ms ? first->due_ms - now_ms : 0, 0);
    }
}

static void on_timer(uv_timer_t *timer)
{
    struct kv_net_thread *thread = timer->data;
    struct kv_login_attempt *attempt;

    kv_login_refresh(thread);
    while ((attempt = first_timed(thread)) && attempt->due_ms <= uv_now(thread->loop)) {
        kv_dlist_remove(&thread->login.timed, &attempt->link);
        finish(attempt);
    }
    set_timer(thread);
}

/* Finishes from the loop. Only a password can be guessed, so only its refusal is late. That holds
 * for BUSY, too, which shows that the password is not the remembered one. */
static void conclude(struct kv_login_attempt *attempt, int status)
{
    struct kv_net_thread *thread = attempt->conn->thread;
    struct kv_thread_login *login = &thread->login;
    const bool is_late = (status == KV_UNAUTHENTICATED || status == KV_BUSY) &&
                         attempt->queue == KV_QUEUE_LOGINS && attempt->way == KV_LOGIN_BY_PASSWORD;

    attempt->status = status;
    attempt->due_ms = uv_now(thread->loop) + (is_late ? KV_LOGIN_REFUSAL_MS : 0);
    if (is_late) {
        kv_dlist_append(&login->timed, &attempt->link);
    } else {
        kv_dlist_prepend(&login->timed, &attempt->link);
    }
    set_timer(thread);
}

/* ---------------------------------------------------------------- the password thread */

/* found: the place of the attempt's password among `stored`, or an error. The user may have changed
 * during the hash. A logout only gives the password another identity. */
static int take_password(struct kv_login_attempt *attempt, int found)
{
    const struct kv_directory_user *user =
        kv_directory_find(attempt->conn->thread->login.directory, kv_slice_str(attempt->name));
    const struct kv_secrets_password *password = NULL;

    if (found >= 0 && user && user->enabled) {
        password =
            kv_secrets_find_password(&user->secrets, attempt->stored.passwords[found].verifier);
    }
    attempt->identity = password ? password->identity : 0;
    return password ? 0 : found < 0 ? found : KV_UNAUTHENTICATED;
}

static int hash_new_passwords(struct kv_login_attempt *attempt)
{
    struct kv_secrets known = attempt->stored;
    int found = 0;

    for (size_t i = 0; i < attempt->passwords->n; i++) {
        struct kv_new_password *one = &attempt->passwords->all[i];

        found = one->verifier[0]
                    ? KV_UNAUTHENTICATED
                    : kv_logins_verify(
                          attempt->logins, attempt->state, &known, one->sha256, one->verifier);
        if (found >= 0) {
            memcpy(one->verifier, known.passwords[found].verifier, sizeof one->verifier);
        } else if (found != KV_UNAUTHENTICATED) {
            break;
        } else if (known.n_passwords == 0) {
            /* The next passwords get the salt of this one. */
            memcpy(
                known.passwords[known.n_passwords++].verifier, one->verifier, sizeof one->verifier);
        }
    }
    kv_crypto_cleanse(&known, sizeof known);
    return found >= 0 || found == KV_UNAUTHENTICATED ? 0 : found;
}

static bool was_refused(const struct kv_login_attempt *attempt)
{
    return kv_logins_was_refused(attempt->logins, attempt->name, &attempt->stored, attempt->secret);
}

static void run_hash(struct kv_crypto_job *job)
{
    struct kv_login_attempt *attempt = job->arg;
    char unused[KV_VERIFIER_BYTES_MAX + 1];

    if (attempt->queue == KV_QUEUE_NEW_PASSWORDS) {
        attempt->status = hash_new_passwords(attempt);
        return;
    }
    /* The connections of a pool log in together: the first one pays for all. */
    if (was_refused(attempt)) {
        attempt->status = KV_UNAUTHENTICATED;
        return;
    }
    attempt->status = kv_logins_verify(
        attempt->logins, attempt->state, &attempt->stored, attempt->secret, unused);
    kv_crypto_cleanse(unused, sizeof unused);
    if (attempt->status == KV_UNAUTHENTICATED) {
        kv_logins_note_refusal(attempt->logins, attempt->name, &attempt->stored, attempt->secret);
    }
}

static void on_hashed(struct kv_crypto_job *job)
{
    struct kv_login_attempt *attempt = job->arg;

    attempt->is_hashing = false;
    if (!attempt->conn) {
        free_attempt(attempt);
        return;
    }
    kv_login_refresh(attempt->conn->thread);
    conclude(attempt,
             attempt->queue == KV_QUEUE_LOGINS ? take_password(attempt, attempt->status)
                                               : attempt->status);
}

/* KV_BUSY. */
static int submit_hash(struct kv_login_attempt *attempt)
{
    struct kv_net_thread *thread = attempt->conn->thread;

    if (!thread->login.inbox) {
        struct kv_crypto_pool *pool = kv_logins_pool(attempt->logins);

        if (!pool || kv_crypto_inbox_open(pool, thread->loop, &thread->login.inbox) != 0) {
            return KV_BUSY;
        }
    }
    attempt->place = kv_logins_enter(attempt->logins, attempt->queue, attempt->conn->address);
    if (attempt->place < 0) {
        return KV_BUSY;
    }
    attempt->job = (struct kv_crypto_job){.run = run_hash, .done = on_hashed, .arg = attempt};
    attempt->is_hashing = true;
    kv_crypto_submit(thread->login.inbox, &attempt->job, KV_CRYPTO_CLIENT);
    return 0;
}

/* ---------------------------------------------------------------- the decision */

static void take_secrets(struct kv_login_attempt *attempt, const struct kv_directory_user *user)
{
    attempt->state = kv_user_state_hold(user->state);
    attempt->stored = user->secrets;
}

/* An unknown or disabled user costs the same hash, so the time does not show the names. */
static void check_password(struct kv_login_attempt *attempt, const struct kv_directory *directory)
{
    const struct kv_directory_user *user =
        kv_directory_find(directory, kv_slice_str(attempt->name));
    int found;

    if (user && user->enabled) {
        take_secrets(attempt, user);
    }
    found = kv_logins_recall(attempt->logins, attempt->state, &attempt->stored, attempt->secret);
    if (take_password(attempt, found) == 0) {
        conclude(attempt, 0);
    } else if (was_refused(attempt)) {
        conclude(attempt, KV_UNAUTHENTICATED);
    } else if (submit_hash(attempt) != 0) {
        conclude(attempt, KV_BUSY);
    }
}

static void begin_hashes(struct kv_login_attempt *attempt, const struct kv_directory *directory)
{
    const struct kv_directory_user *user =
        kv_directory_find(directory, kv_slice_str(attempt->name));

    if (user) {
        take_secrets(attempt, user);
    }
    attempt->passwords->stored = &attempt->stored;
    attempt->passwords->machine_version = directory->machine_version;
    if (submit_hash(attempt) != 0) {
        conclude(attempt, KV_BUSY);
    }
}

static int check_token(struct kv_login_attempt *attempt, const struct kv_directory *directory)
{
    struct kv_token token;
    const int status = directory->has_secret
                           ? kv_token_read(directory->secret,
                                           kv_slice_of(attempt->secret, attempt->secret_size),
                                           &token)
                           : KV_UNAUTHENTICATED;

    if (status != 0) {
        return status;
    }
    if (token.expires_ms <= kv_logins_time_ms(attempt->logins) ||
        !kv_directory_identify(directory, token.identity)) {
        return KV_UNAUTHENTICATED;
    }
    attempt->identity = token.identity;
    attempt->token_expires_ms = token.expires_ms;
    return 0;
}

static int check_admin_key(struct kv_login_attempt *attempt)
{
    if (attempt->secret_size != KV_ADMIN_KEY_BYTES ||
        !kv_crypto_equal(
            attempt->secret, kv_logins_admin_key(attempt->logins), KV_ADMIN_KEY_BYTES)) {
        return KV_UNAUTHENTICATED;
    }
    attempt->identity = KV_IDENTITY_ADMINISTRATOR;
    return 0;
}

static int check_key_id(const struct kv_login_attempt *attempt,
                        const struct kv_directory *directory)
{
    const struct kv_slice id = kv_slice_of(attempt->secret, attempt->secret_size);

    return kv_access_key_identify(directory, id) != 0 ? 0 : KV_UNAUTHENTICATED;
}

static void decide(struct kv_login_attempt *attempt)
{
    const struct kv_directory *directory = attempt->conn->thread->login.directory;

    if (attempt->queue == KV_QUEUE_NEW_PASSWORDS) {
        begin_hashes(attempt, directory);
        return;
    }
    attempt->may_be_stale =
        attempt->way != KV_LOGIN_BY_ADMIN_KEY && (attempt->may_be_stale || directory->is_closed);
    switch (attempt->way) {
    case KV_LOGIN_BY_CERTIFICATE:
        conclude(attempt, 0);
        return;
    case KV_LOGIN_BY_PASSWORD:
        check_password(attempt, directory);
        return;
    case KV_LOGIN_BY_TOKEN:
        conclude(attempt, check_token(attempt, directory));
        return;
    case KV_LOGIN_BY_ADMIN_KEY:
        conclude(attempt, check_admin_key(attempt));
        return;
    default:
        KV_ASSERT(attempt->way == KV_LOGIN_BY_ACCESS_KEY);
        conclude(attempt, check_key_id(attempt, directory));
        return;
    }
}

/* ---------------------------------------------------------------- the barrier */

/* A Login without credentials. The node answers it when it has applied what was acknowledged. */
struct barrier {
    struct kv_net_request request; /* first */
    Kv__Request message;
    Kv__Login login;
};

/* On the core. The answer is one byte: whether the node has a leader that confirms its state. */
static int on_barrier_reply(const struct kv_net_request *request,
                            const Kv__Reply *reply,
                            size_t size,
                            struct kv_buf *to)
{
    const uint8_t is_current =
        reply->code == KV__CODE__OK && request->batch->thread->server->status.serving;

    (void)size;
    return kv_buf_append(to, &is_current, 1);
}

static void
on_barrier_answer(struct kv_conn *conn, struct kv_net_answer *answer, struct kv_slice bytes)
{
    struct kv_login_attempt *attempt = conn->login.attempt;

    if (!attempt) {
        /* An ending connection has waited for this answer. */
        if (kv_conn_is_open(conn)) {
            kv_conn_put(conn, 0);
        }
        return;
    }
    attempt->may_be_stale = bytes.data[0] == 0;
    if (answer->code == KV__CODE__SHUTTING_DOWN && attempt->way != KV_LOGIN_BY_CERTIFICATE) {
        conclude(attempt, KV_SHUTTING_DOWN);
    } else {
        decide(attempt);
    }
}

static void on_barrier_done(struct kv_conn *conn, struct kv_net_request *request)
{
    (void)conn;
    (void)request;
}

static const struct kv_protocol barrier_protocol = {
    .answer = on_barrier_answer, .done = on_barrier_done, .reply = on_barrier_reply};

static int submit_barrier(struct kv_conn *conn)
{
    struct kv_net_batch *batch = kv_net_thread_batch(conn->thread);
    struct barrier *barrier = batch ? kv_arena_alloc(&batch->arena, sizeof *barrier) : NULL;
    struct kv_decoded_request decoded;

    if (!barrier) {
        return KV_BUSY;
    }
    *barrier = (struct barrier){.message = KV__REQUEST__INIT, .login = KV__LOGIN__INIT};
    barrier->message.deadline_ms = BARRIER_MS;
    barrier->message.command_case = KV__REQUEST__COMMAND_LOGIN;
    barrier->message.login = &barrier->login;
    kv_decoded_request_init(&decoded, &barrier->message);
    decoded.cls = KV_COMMAND_NODE;
    if (kv_net_request_submit(&barrier->request, conn, batch, &decoded) != 0) {
        return KV_BUSY;
    }
    /* The core has not seen the batch yet. */
    barrier->request.protocol = &barrier_protocol;
    return 0;
}

/* ---------------------------------------------------------------- the beginning */

static struct kv_login_attempt *
new_attempt(struct kv_conn *conn, enum kv_logins_queue queue, kv_login_fn done)
{
    struct kv_login_attempt *attempt = calloc(1, sizeof *attempt);

    KV_ASSERT(!conn->login.attempt);
    if (attempt) {
        attempt->conn = conn;
        attempt->logins = conn->thread->server->logins;
        attempt->done = done;
        attempt->queue = queue;
        attempt->place = -1;
    }
    return attempt;
}

/* A name or secret that cannot be right stays empty, and is refused like a wrong one. */
static int copy_credentials(struct kv_login_attempt *attempt,
                            const struct kv_credentials *credentials)
{
    const struct kv_slice name = credentials->user;
    const struct kv_slice secret = credentials->secret;

    attempt->way = credentials->way;
    if (name.size > 0 && name.size < sizeof attempt->name && !memchr(name.data, 0, name.size)) {
        memcpy(attempt->name, name.data, name.size);
    }
    if (attempt->way == KV_LOGIN_BY_PASSWORD) {
        return kv_crypto_sha256(secret, attempt->secret);
    }
    if (secret.size > 0 && secret.size <= sizeof attempt->secret) {
        memcpy(attempt->secret, secret.data, secret.size);
        attempt->secret_size = secret.size;
    }
    return 0;
}

int kv_login_begin(struct kv_conn *conn,
                   const struct kv_credentials *credentials,
                   kv_login_fn done,
                   struct kv_error *ret_error)
{
    const bool has_barrier =
        !conn->protocol->skips_barrier && credentials->way != KV_LOGIN_BY_ADMIN_KEY;
    struct kv_login_attempt *attempt = new_attempt(conn, KV_QUEUE_LOGINS, done);

    if (!attempt || copy_credentials(attempt, credentials) != 0 ||
        (has_barrier && submit_barrier(conn) != 0)) {
        if (attempt) {
            free_attempt(attempt);
        }
        return kv_error_set(ret_error, KV_BUSY, "the server has no memory for a login");
    }
    conn->login.attempt = attempt;
    if (!has_barrier) {
        decide(attempt);
    }
    return 0;
}

/* The state machine has the last word. This check only keeps others from the password thread. */
static int check_may_set(struct kv_conn *conn, const Kv__UserSet *set, struct kv_error *ret_error)
{
    const struct kv_directory_user *user = kv_login_of(conn)->user;
    const int status = kv_login_check(conn, ret_error);

    if (status != 0 || !user || conn->thread->login.directory->mode != KV__AUTH_MODE__AUTH_ON ||
        user->is_root || (user->secrets.n_passwords > 0 && strcmp(user->name, set->name) == 0)) {
        return status;
    }
    return kv_error_set(
        ret_error,
        KV_PERMISSION,
        "user %s may not do this without the role root: kvctl whoami shows what it may",
        user->name);
}

int kv_login_hash(struct kv_conn *conn,
                  const Kv__UserSet *set,
                  kv_login_fn done,
                  struct kv_error *ret_error)
{
    struct kv_login_attempt *attempt;
    const int status = check_may_set(conn, set, ret_error);

    if (status != 0) {
        Kv__Request request = KV__REQUEST__INIT;

        request.command_case = KV__REQUEST__COMMAND_USER_SET;
        request.user_set = (Kv__UserSet *)(uintptr_t)set;
        kv_usage_refuse(conn, NULL, &request, ret_error);
        return status;
    }
    attempt = new_attempt(conn, KV_QUEUE_NEW_PASSWORDS, done);
    if (!attempt || !(attempt->passwords = calloc(1, sizeof *attempt->passwords)) ||
        kv_new_passwords_read(set, attempt->passwords) != 0 ||
        (!conn->protocol->skips_barrier && submit_barrier(conn) != 0)) {
        if (attempt) {
            free_attempt(attempt);
        }
        return kv_error_set(ret_error, KV_BUSY, "the server has no memory for a password");
    }
    (void)snprintf(attempt->name, sizeof attempt->name, "%s", set->name);
    conn->login.attempt = attempt;
    if (conn->protocol->skips_barrier) {
        decide(attempt);
    }
    return 0;
}

int kv_login_put_hashes(const struct kv_login_outcome *outcome,
                        struct kv_arena *arena,
                        Kv__UserSet *set,
                        struct kv_error *ret_error)
{
    return outcome->status == 0 ? kv_new_passwords_put(outcome->passwords, arena, set, ret_error)
                                : kv_error_set(ret_error, outcome->status, "%s", outcome->message);
}

/* ---------------------------------------------------------------- connections and threads */

void kv_login_abandon(struct kv_conn *conn)
{
    struct kv_login_attempt *attempt = conn->login.attempt;

    if (!attempt) {
        return;
    }
    /* A client that guesses does not wait for the refusal. */
    record(attempt, kv_dlink_is_linked(&attempt->link) ? attempt->status : KV_OUTCOME_UNKNOWN);
    conn->login.attempt = NULL;
    if (kv_dlink_is_linked(&attempt->link)) {
        kv_dlist_remove(&conn->thread->login.timed, &attempt->link);
    }
    if (attempt->is_hashing && !kv_crypto_cancel(&attempt->job)) {
        attempt->conn = NULL;
    } else {
        free_attempt(attempt);
    }
}

void kv_login_thread_start(struct kv_net_thread *thread)
{
    kv_login_refresh(thread);
    uv_timer_init(thread->loop, &thread->login.timer);
    thread->login.timer.data = thread;
}

void kv_login_thread_stop(struct kv_net_thread *thread)
{
    kv_crypto_inbox_close(thread->login.inbox);
    thread->login.inbox = NULL;
    if (!uv_is_closing((uv_handle_t *)&thread->login.timer)) {
        uv_close((uv_handle_t *)&thread->login.timer, NULL);
    }
}
