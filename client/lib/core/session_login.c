/* Logins: which secret a connection presents, and what follows a refusal.
 *
 * A password costs the node a hash, and a wrong one a second. So a token goes first, one password
 * is in progress at a time, and a refused password is not sent again for a while. */
#include "client/lib/core/session_internal.h"
#include "common/format.h"
#include "proto/bytes.h"
#include "tls/crypto.h"

#include <string.h>

/* ---------------------------------------------------------------- secrets */

static void forget(struct kv_credential *secret)
{
    kv_crypto_cleanse(secret, sizeof *secret);
}

static void
remember(struct kv_session_login *login, struct kv_credential *secret, struct kv_slice bytes)
{
    KV_ASSERT(bytes.size > 0 && bytes.size <= sizeof secret->bytes);
    forget(secret);
    memcpy(secret->bytes, bytes.data, bytes.size);
    secret->size = bytes.size;
    secret->serial = ++login->serial;
}

static bool is_same(const struct kv_credential *secret, struct kv_slice bytes)
{
    return secret->size == bytes.size && kv_crypto_equal(secret->bytes, bytes.data, bytes.size);
}

static bool has_password(const struct kv_session_login *login)
{
    return login->user[0] != '\0';
}

int kv_credentials_check_options(const struct kv_client_options *options,
                                 struct kv_error *ret_error)
{
    if (options->local_dir && (options->user || options->password)) {
        return kv_error_set(
            ret_error, KV_INVALID, "a local client logs in by admin.key: name no user beside it");
    }
    if (!options->user != !options->password) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "%s: name both, or neither",
                            options->user ? "a user without a password"
                                          : "a password without a user");
    }
    if (options->read_password && !options->password) {
        return kv_error_set(
            ret_error, KV_INVALID, "read_password needs a user and the first password");
    }
    if (options->user && (!options->user[0] || strlen(options->user) > KV_USER_NAME_BYTES_MAX)) {
        return kv_error_set(
            ret_error, KV_INVALID, "the name of a user has 1 to %u bytes", KV_USER_NAME_BYTES_MAX);
    }
    if (options->password &&
        (!options->password[0] || strlen(options->password) > KV_PASSWORD_BYTES_MAX)) {
        return kv_error_set(
            ret_error, KV_INVALID, "a password has 1 to %u bytes", KV_PASSWORD_BYTES_MAX);
    }
    return 0;
}

void kv_credentials_init(struct kv_session_login *login, const struct kv_client_options *options)
{
    login->is_local = options->local_dir != NULL;
    login->has_certificate = options->tls && options->tls->cert && options->tls->cert[0] != '\0';
    if (options->user) {
        kv_format(login->user, sizeof login->user, "%s", options->user);
        remember(login, &login->password, kv_slice_str(options->password));
        login->read_password = options->read_password;
        login->read_password_arg = options->read_password_arg;
    }
}

void kv_credentials_inherit(struct kv_session_login *login,
                            const struct kv_session_login *outer,
                            const struct kv_credential *former)
{
    login->has_certificate = outer->has_certificate;
    if (!has_password(outer)) {
        return;
    }
    memcpy(login->user, outer->user, sizeof login->user);
    login->read_password = outer->read_password;
    login->read_password_arg = outer->read_password_arg;
    remember(login, &login->password, kv_slice_of(outer->password.bytes, outer->password.size));
    if (!is_same(&login->password, kv_slice_of(former->bytes, former->size))) {
        /* It is tried first: a program changes its password at one shard after the other. */
        remember(login, &login->new_password, kv_slice_of(former->bytes, former->size));
    }
}

void kv_credentials_deinit(struct kv_session_login *login)
{
    kv_crypto_cleanse(login, sizeof *login);
}

void kv_session_set_local(struct kv_session *session, const char *address, struct kv_slice secret)
{
    KV_ASSERT(session->login.is_local);
    kv_format(session->endpoints[0].address, sizeof session->endpoints[0].address, "%s", address);
    remember(&session->login, &session->login.password, secret);
}

void kv_session_set_link(struct kv_session *session, struct kv_slice pass)
{
    session->login.is_link = true;
    session->login.has_certificate = false;
    remember(&session->login, &session->login.password, pass);
}

/* Asks the program for its password. True: it has another one, which is new_password now. After a
 * refusal of that one the former password has its turn first, so that the tries end. */
static bool read_password(struct kv_session_login *login)
{
    char text[KV_PASSWORD_BYTES_MAX + 1] = "";
    struct kv_slice given = kv_slice_str(text);
    bool is_new;

    if (!login->read_password || login->n_changes > 0 || login->new_password.is_refused) {
        return false;
    }
    if (login->read_password(login->read_password_arg, text, sizeof text)) {
        given.size = strnlen(text, sizeof text);
    }
    is_new = given.size > 0 && given.size < sizeof text && !is_same(&login->password, given);
    if (is_new && !is_same(&login->new_password, given)) {
        remember(login, &login->new_password, given);
    }
    kv_crypto_cleanse(text, sizeof text);
    return is_new;
}

/* Returns the secret to send in the place of the chosen one. */
static struct kv_credential *update(struct kv_session_login *login, struct kv_credential *chosen)
{
    return chosen != &login->token && read_password(login) ? &login->new_password : chosen;
}

/* Returns the secret that the next login presents; NULL: there is none. */
static struct kv_credential *choose(struct kv_session *session)
{
    struct kv_session_login *login = &session->login;

    if (login->token.size > 0 && session->now_ns >= login->token_expires_ns) {
        forget(&login->token);
    }
    if (login->token.size > 0) {
        return &login->token;
    }
    if (session->now_ns < login->barred_until_ns) {
        return NULL;
    }
    if (login->new_password.size > 0 && !login->new_password.is_refused) {
        return &login->new_password;
    }
    return login->password.size > 0 ? &login->password : NULL;
}

bool kv_credentials_is_barred(struct kv_session *session)
{
    return has_password(&session->login) && !choose(session);
}

bool kv_credentials_need_password(struct kv_session *session)
{
    return has_password(&session->login) && choose(session) != &session->login.token;
}

/* Fills a message that borrows the secret. */
static void
present(struct kv_session_login *login, struct kv_credential *secret, Kv__Login *ret_message)
{
    const ProtobufCBinaryData bytes = {secret->size, secret->bytes};

    kv__login__init(ret_message);
    if (secret == &login->token) {
        ret_message->token = bytes;
    } else if (login->is_local) {
        ret_message->admin_key = bytes;
    } else if (login->is_link) {
        ret_message->link = bytes;
    } else {
        ret_message->user = login->user;
        ret_message->password = bytes;
    }
}

/* ---------------------------------------------------------------- answers to logins */

static void keep_token(struct kv_session *session, const Kv__LoginResult *result)
{
    struct kv_session_login *login = &session->login;
    const uint64_t ttl_ms =
        result->token_ttl_ms < KV_TOKEN_TTL_MS ? result->token_ttl_ms : KV_TOKEN_TTL_MS;

    if (result->token.len == 0) {
        return;
    }
    if (has_password(login) && strcmp(result->user, login->user) == 0 &&
        result->token.len <= sizeof login->token.bytes) {
        remember(login, &login->token, kv_slice_of_proto(result->token));
        login->token_expires_ns = session->now_ns + ttl_ms * KV_NS_PER_MS;
        login->token_renew_ns = session->now_ns + ttl_ms / 2 * KV_NS_PER_MS;
    }
    kv_crypto_cleanse(result->token.data, result->token.len);
}

void kv_credentials_accepted(struct kv_session *session,
                             struct kv_endpoint *endpoint,
                             const Kv__LoginResult *result)
{
    struct kv_session_login *login = &session->login;
    const uint64_t presented = endpoint->login.presented;

    if (presented != 0 && presented == login->new_password.serial) {
        login->password = login->new_password;
    }
    if (presented != 0 && presented == login->password.serial) {
        login->refusals = 0;
        login->new_password.is_refused = false;
        if (login->n_changes == 0 || presented == login->new_password.serial) {
            forget(&login->new_password);
        }
    }
    if (result) {
        keep_token(session, result);
    }
    endpoint->login = (struct kv_link_login){.serial = ++login->serial};
}

/* Keeps logins back, for longer after each refusal. */
static void bar(struct kv_session *session)
{
    struct kv_session_login *login = &session->login;

    login->new_password.is_refused = false;
    login->barred_until_ns = session->now_ns + kv_session_backoff_ns(session,
                                                                     ++login->refusals,
                                                                     KV_CLIENT_BARRED_MIN_MS,
                                                                     KV_CLIENT_BARRED_MAX_MS);
}

bool kv_credentials_refused(struct kv_session *session,
                            struct kv_endpoint *endpoint,
                            const char *reason)
{
    struct kv_session_login *login = &session->login;
    const uint64_t presented = endpoint->login.presented;

    if (!has_password(login) || presented == 0) {
        return false;
    }
    if (presented == login->token.serial) {
        forget(&login->token);
    } else if (presented == login->new_password.serial) {
        login->new_password.is_refused = true;
    } else if (presented == login->password.serial &&
               (login->new_password.size > 0 ? login->new_password.is_refused
                                             : !read_password(login))) {
        kv_error_set(&login->why,
                     KV_UNAUTHENTICATED,
                     "the login of user %s at %s was %s",
                     login->user,
                     endpoint->address,
                     reason);
        bar(session);
        return false;
    }
    return true;
}

void kv_credentials_on_reply(struct kv_session *session,
                             struct kv_endpoint *endpoint,
                             const Kv__Reply *reply)
{
    struct kv_link_login *link = &endpoint->login;
    const Kv__LoginResult *result =
        reply->result_case == KV__REPLY__RESULT_LOGIN ? reply->login : NULL;
    char reason[KV_ERROR_MESSAGE_SIZE];

    if (link->wire_id == 0 || reply->id != link->wire_id) {
        return;
    }
    link->wire_id = 0;
    if (!link->is_needed) {
        if (result) {
            keep_token(session, result);
        }
        return;
    }
    if (reply->code == KV__CODE__OK) {
        endpoint->error[0] = '\0';
        kv_credentials_accepted(session, endpoint, result);
        return;
    }
    kv_format(reason, sizeof reason, "refused: %s", kv_reply_text(reply));
    kv_format(endpoint->error, sizeof endpoint->error, "the login was %s", reason);
    if (kv_status_retry(-(int)reply->code) == KV_RETRY_NEVER) {
        (void)kv_credentials_refused(session, endpoint, reason);
    } else {
        link->retry_at_ns = session->now_ns + kv_session_backoff_ns(session,
                                                                    ++link->failures,
                                                                    KV_CLIENT_RECONNECT_MIN_MS,
                                                                    KV_CLIENT_RECONNECT_MAX_MS);
    }
    link->presented = 0;
    link->is_slow = false;
}

/* ---------------------------------------------------------------- logins that have ended */

static bool can_log_in_again(const struct kv_session *session)
{
    const struct kv_session_login *login = &session->login;

    return has_password(login) || (login->has_certificate && !login->is_local &&
                                   session->now_ns >= login->barred_until_ns);
}

bool kv_credentials_again(struct kv_session *session, struct kv_request *request)
{
    struct kv_session_login *login = &session->login;
    struct kv_link_login *link = &session->endpoints[request->endpoint].login;

    if (request->is_login || !can_log_in_again(session)) {
        return false;
    }
    /* Answers to other requests of a former login say nothing about the present one. */
    if (request->login_serial == link->serial && !link->is_needed) {
        *link = (struct kv_link_login){.serial = link->serial, .is_needed = true};
        if (login->token.serial < link->serial) {
            forget(&login->token);
        }
    }
    if (request->refused_serial == 0) {
        request->refused_serial = login->serial;
    }
    if (request->login_serial <= request->refused_serial) {
        return true;
    }
    if (!has_password(login)) {
        link->is_needed = false;
        bar(session);
    }
    return false;
}

/* ---------------------------------------------------------------- the user's own password */

struct kv_slice kv_credentials_new_password(const struct kv_session_login *login,
                                            const Kv__Request *request)
{
    const Kv__UserSet *set =
        request->command_case == KV__REQUEST__COMMAND_USER_SET ? request->user_set : NULL;

    if (set && set->name && has_password(login) && strcmp(set->name, login->user) == 0 &&
        set->secret_case == KV__USER_SET__SECRET_PASSWORD && !set->dry_run &&
        set->password.len <= KV_PASSWORD_BYTES_MAX) {
        return kv_slice_of_proto(set->password);
    }
    return (struct kv_slice){0};
}

static struct kv_slice new_password_of(const struct kv_request *request)
{
    return kv_slice_of(request->body + request->body_size, request->new_password_size);
}

void kv_credentials_on_send(struct kv_session *session, struct kv_request *request)
{
    struct kv_session_login *login = &session->login;

    /* The change may end the login before its answer arrives, or without one. */
    if (request->new_password_size > 0 && !request->is_changing) {
        request->is_changing = true;
        login->n_changes++;
        remember(login, &login->new_password, new_password_of(request));
    }
}

void kv_credentials_on_end(struct kv_session *session, const struct kv_request *request, int status)
{
    struct kv_session_login *login = &session->login;
    const struct kv_slice password = new_password_of(request);

    if (!request->is_changing) {
        return;
    }
    login->n_changes--;
    if (status == 0 && !is_same(&login->password, password)) {
        remember(login, &login->password, password);
        forget(&login->token);
        login->barred_until_ns = 0;
        for (unsigned i = 0; i < session->n_endpoints; i++) {
            struct kv_link_login *link = &session->endpoints[i].login;

            if (session->endpoints[i].state == KV_LINK_READY && !link->is_needed) {
                *link = (struct kv_link_login){.serial = link->serial, .is_needed = true};
            }
        }
    }
    if (kv_status_retry(status) != KV_RETRY_UNKNOWN && is_same(&login->new_password, password)) {
        forget(&login->new_password);
    }
}

/* ---------------------------------------------------------------- sending */

uint64_t kv_credentials_overtake_ns(const struct kv_endpoint *endpoint)
{
    return endpoint->since_ns +
           (endpoint->login.is_slow ? KV_CLIENT_LOGIN_MS : KV_CLIENT_TRY_NEXT_MS) * KV_NS_PER_MS;
}

/* Tells whether a password must wait for the answer to another one, which may bring a token. */
static bool waits_for_another(struct kv_session *session, const struct kv_credential *secret)
{
    for (unsigned i = 0; secret != &session->login.token && i < session->n_endpoints; i++) {
        const struct kv_endpoint *other = &session->endpoints[i];

        if (other->login.is_slow && session->now_ns < kv_credentials_overtake_ns(other)) {
            kv_session_wake_at(session, kv_credentials_overtake_ns(other));
            return true;
        }
    }
    return false;
}

static void note_sent(struct kv_session *session,
                      struct kv_endpoint *endpoint,
                      const struct kv_credential *secret)
{
    endpoint->login.presented = secret->serial;
    endpoint->login.is_slow = secret != &session->login.token && !session->login.is_link;
    endpoint->since_ns = session->now_ns;
    kv_session_wake_at(session, kv_credentials_overtake_ns(endpoint));
}

static int greet(struct kv_session *session, struct kv_endpoint *endpoint)
{
    struct kv_credential *secret = choose(session);
    Kv__Login message;

    if (secret && waits_for_another(session, secret)) {
        return 0;
    }
    endpoint->login.is_needed = false;
    if (!secret) {
        return kv_endpoint_send_hello(session, endpoint, NULL);
    }
    secret = update(&session->login, secret);
    present(&session->login, secret, &message);
    note_sent(session, endpoint, secret);
    return kv_endpoint_send_hello(session, endpoint, &message);
}

static int
send_login(struct kv_session *session, struct kv_endpoint *endpoint, struct kv_credential *secret)
{
    Kv__Login message;

    present(&session->login, secret, &message);
    endpoint->login.wire_id = kv_session_spare_id(session);
    return kv_endpoint_send_login(endpoint, endpoint->login.wire_id, &message);
}

/* A certificate logs in with the handshake alone, so it takes a new connection. */
static void reconnect(struct kv_session *session, struct kv_endpoint *endpoint)
{
    for (const struct kv_request *sent = kv_request_first(&endpoint->sent); sent;
         sent = kv_request_next(sent)) {
        if (!sent->waits && !sent->endless) {
            return;
        }
    }
    kv_endpoint_reconnect(session, endpoint, "its login has ended");
}

static int log_in_again(struct kv_session *session, struct kv_endpoint *endpoint)
{
    struct kv_credential *secret = choose(session);

    if (!has_password(&session->login)) {
        reconnect(session, endpoint);
        return 0;
    }
    if (session->now_ns < endpoint->login.retry_at_ns) {
        kv_session_wake_at(session, endpoint->login.retry_at_ns);
        return 0;
    }
    if (!secret || waits_for_another(session, secret)) {
        return 0;
    }
    secret = update(&session->login, secret);
    note_sent(session, endpoint, secret);
    return send_login(session, endpoint, secret);
}

/* Fetches the next token beside the program's requests, so that a failover finds a valid one. */
static int renew_token(struct kv_session *session, struct kv_endpoint *endpoint)
{
    struct kv_session_login *login = &session->login;

    if (login->token.size == 0 || session->now_ns < login->token_renew_ns || login->n_changes > 0) {
        return 0;
    }
    login->token_renew_ns = UINT64_MAX;
    return send_login(session, endpoint, update(login, &login->password));
}

void kv_credentials_greet(struct kv_session *session)
{
    for (unsigned i = 0; i < session->n_endpoints; i++) {
        struct kv_endpoint *endpoint = &session->endpoints[i];

        if (endpoint->state != KV_LINK_GREETING || !endpoint->login.is_needed) {
            continue;
        }
        if ((session->outer->router || session->binding.is_leaderless) && !endpoint->is_member) {
            /* The address may lead to another shard, which must not see this one's token. */
            forget(&session->login.token);
        }
        if (kv_credentials_is_barred(session)) {
            kv_endpoint_lose(session, session->now_ns, endpoint, "the password was refused");
        } else if (greet(session, endpoint) < 0) {
            kv_endpoint_lose(session, session->now_ns, endpoint, "out of memory");
        }
    }
}

void kv_credentials_pump(struct kv_session *session)
{
    struct kv_endpoint *endpoint;
    int status;

    if (session->current == KV_SESSION_NONE || !kv_request_first(&session->queue)) {
        return;
    }
    endpoint = &session->endpoints[session->current];
    if (endpoint->login.wire_id != 0) {
        return;
    }
    status = endpoint->login.is_needed ? log_in_again(session, endpoint)
                                       : renew_token(session, endpoint);
    if (status < 0) {
        kv_endpoint_lose(session, session->now_ns, endpoint, "no memory to log in");
    }
}

bool kv_credentials_on_timer(struct kv_session *session, struct kv_endpoint *endpoint)
{
    const uint64_t limit_ns = endpoint->since_ns + KV_CLIENT_LOGIN_TIMEOUT_MS * KV_NS_PER_MS;
    const uint64_t overtake_ns = endpoint->since_ns + KV_CLIENT_LOGIN_MS * KV_NS_PER_MS;

    if (!endpoint->login.is_needed || endpoint->login.wire_id == 0) {
        return false;
    }
    if (session->now_ns >= limit_ns) {
        kv_endpoint_lose(session, session->now_ns, endpoint, "no answer to the login");
    } else if (session->now_ns >= overtake_ns) {
        endpoint->stalled = true;
        kv_session_wake_at(session, limit_ns);
    } else {
        kv_session_wake_at(session, overtake_ns);
        return true;
    }
    return endpoint->state == KV_LINK_IDLE;
}
