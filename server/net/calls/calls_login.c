/* The user of a call. Calls of different users may share a connection, so the driver lends the
 * connection's login to each call in turn. */
#include "common/budget.h"
#include "server/net/calls/calls_internal.h"

#include <string.h>

static const struct kv_caller by_certificate = {KV_LOGIN_BY_CERTIFICATE, 0};

void kv_calls_act_as(struct kv_calls *calls, struct kv_caller caller)
{
    struct kv_conn_login *login = &calls->conn->login;

    if (login->way != caller.way ||
        (caller.way != KV_LOGIN_BY_CERTIFICATE && login->identity != caller.identity)) {
        *login = (struct kv_conn_login){
            .way = caller.way, .identity = caller.identity, .attempt = login->attempt};
    }
}

void kv_calls_keep_login(struct kv_calls *calls)
{
    const struct kv_conn_login *login = &calls->conn->login;

    if (login->way != KV_LOGIN_BY_CERTIFICATE) {
        calls->last_caller = (struct kv_caller){KV_LOGIN_BY_TOKEN, login->identity};
    }
}

void kv_calls_take_login(struct kv_calls *calls)
{
    kv_calls_keep_login(calls);
    kv_calls_settle(calls);
}

/* Returns the place in a cache for four digits of an HMAC. */
static size_t place_of(const uint8_t *digits)
{
    return (kv_get_u32(digits) * UINT32_C(0x9E3779B1) >> 16) % KV_CALL_TOKENS_CACHED;
}

/* Returns the identity of a valid token, or 0. The HMAC is computed once for each directory. */
static uint64_t identity_of(struct kv_conn *conn, struct kv_slice text)
{
    const struct kv_directory *directory = conn->thread->login.directory;
    const struct kv_directory_user *user;
    struct kv_known_token *known;
    struct kv_token token;

    if (text.size != KV_TOKEN_BYTES || !directory->has_secret) {
        return 0;
    }
    known = &conn->thread->calls->tokens[place_of(text.data + KV_TOKEN_BYTES - sizeof(uint32_t))];
    if (known->directory_number != directory->number ||
        !kv_crypto_equal(known->text, text.data, KV_TOKEN_BYTES)) {
        user = kv_token_read(directory->secret, text, &token) == 0
                   ? kv_directory_identify(directory, token.identity)
                   : NULL;
        if (!user) {
            return 0;
        }
        known->directory_number = directory->number;
        known->token = token;
        memcpy(known->text, text.data, KV_TOKEN_BYTES);
    }
    return known->token.expires_ms > kv_logins_time_ms(conn->thread->server->logins)
               ? known->token.identity
               : 0;
}

/* The same for the id of an access key. */
static uint64_t identity_of_key(struct kv_conn *conn, const uint8_t id[KV_ACCESS_KEY_ID_BYTES])
{
    const struct kv_directory *directory = conn->thread->login.directory;
    struct kv_known_key *known = &conn->thread->calls->keys[place_of(id)];

    if (known->identity == 0 || known->directory_number != directory->number ||
        !kv_crypto_equal(known->id, id, sizeof known->id)) {
        known->directory_number = directory->number;
        known->identity = kv_access_key_identify(directory, kv_slice_of(id, sizeof known->id));
        memcpy(known->id, id, sizeof known->id);
    }
    return known->identity;
}

static void fail(struct kv_rpc *rpc, struct kv_call_status status)
{
    kv_call_abort(&rpc->call, status.code, status.text);
}

/* Admits the call, unless its caller is a stranger. */
static void admit_caller(struct kv_rpc *rpc)
{
    struct kv_conn *conn = rpc->calls->conn;
    struct kv_error error;

    kv_calls_act_as(rpc->calls, rpc->caller);
    rpc->is_admitted = rpc->call.method->is_open || kv_login_check(conn, &error) == 0;
    if (rpc->is_admitted) {
        rpc->call.has_rates = kv_usage_has_rates(conn);
        return;
    }
    kv_usage_refuse(conn, rpc->call.method->name, NULL, &error);
    if (error.status == KV_PERMISSION) {
        /* No right of a user is missing: the message names open-to. */
        fail(rpc, (struct kv_call_status){KV_GRPC_PERMISSION_DENIED, error.message});
    } else if (error.status == KV_UNAUTHENTICATED && rpc->caller.way == KV_LOGIN_BY_CERTIFICATE) {
        fail(rpc, rpc->errors->without_login());
    } else {
        kv_rpc_abort(rpc, error.status, error.message);
    }
}

/* The first call of a user on a connection counts as its login, for the audit log. */
static void take_identity(struct kv_rpc *rpc, uint64_t identity)
{
    struct kv_calls *calls = rpc->calls;
    uint64_t *recorded = calls->recorded_identities;

    rpc->caller = calls->last_caller = (struct kv_caller){KV_LOGIN_BY_TOKEN, identity};
    for (unsigned i = 0; i < KV_CALLS_IDENTITIES; i++) {
        if (recorded[i] == identity) {
            return;
        }
    }
    memmove(recorded + 1, recorded, (KV_CALLS_IDENTITIES - 1) * sizeof *recorded);
    recorded[0] = identity;
    kv_calls_act_as(calls, rpc->caller);
    kv_usage_login(calls->conn,
                   kv_login_of(calls->conn)->user->name,
                   rpc->is_signed ? KV_ACCESS_KEY_METHOD : "token",
                   0);
}

static bool needs_login(const struct kv_rpc *rpc)
{
    return rpc->calls->conn->thread->login.directory->mode == KV__AUTH_MODE__AUTH_ON &&
           !rpc->call.method->is_open;
}

void kv_rpc_identify(struct kv_rpc *rpc, struct kv_slice token)
{
    struct kv_conn *conn = rpc->calls->conn;
    const uint64_t identity = identity_of(conn, token);

    rpc->caller = by_certificate;
    if (identity != 0) {
        take_identity(rpc, identity);
    } else if (needs_login(rpc)) {
        /* This node may not have applied the entry that makes the token or certificate valid. */
        kv_calls_act_as(rpc->calls, by_certificate);
        if (token.size > 0 || (conn->certificate_user[0] && kv_login_of(conn)->is_stranger)) {
            kv_rpc_confirm_login(rpc, token);
            return;
        }
    }
    admit_caller(rpc);
}

/* An id is no secret. It lets the call take a body, and nothing else until kv_rpc_verify(). False:
 * no user has it. */
static bool claim(struct kv_rpc *rpc)
{
    rpc->claimed_identity = identity_of_key(rpc->calls->conn, rpc->key_id);
    rpc->calls->n_claims += rpc->claimed_identity != 0;
    return rpc->claimed_identity != 0;
}

void kv_rpc_drop_claim(struct kv_rpc *rpc)
{
    rpc->calls->n_claims -= rpc->claimed_identity != 0;
    rpc->claimed_identity = 0;
}

void kv_rpc_identify_signer(struct kv_rpc *rpc, struct kv_slice key_id)
{
    rpc->caller = by_certificate;
    rpc->is_signed = true;
    if (key_id.size == sizeof rpc->key_id) {
        memcpy(rpc->key_id, key_id.data, key_id.size);
    }
    if (claim(rpc)) {
        return;
    }
    if (needs_login(rpc)) {
        kv_rpc_confirm_login(rpc, kv_slice_of(rpc->key_id, sizeof rpc->key_id));
    } else {
        admit_caller(rpc);
    }
}

void kv_rpc_verify(struct kv_rpc *rpc)
{
    struct kv_conn *conn = rpc->calls->conn;
    const uint64_t identity = rpc->claimed_identity;
    /* The key may have ended while the body arrived. */
    const struct kv_directory_user *user =
        kv_directory_identify(conn->thread->login.directory, identity);
    struct kv_error error;
    const int status = user ? rpc->ops->verify(rpc->owner, identity, &error) : KV_UNAUTHENTICATED;

    kv_rpc_drop_claim(rpc);
    if (status == 0) {
        take_identity(rpc, identity);
    } else {
        kv_usage_login(conn,
                       user ? user->name : KV_AUDIT_UNKNOWN_USER,
                       KV_ACCESS_KEY_METHOD,
                       status == KV_NO_MEMORY ? KV_BUSY : status);
    }
    if (status == 0 || !needs_login(rpc)) {
        admit_caller(rpc);
    } else if (user) {
        kv_rpc_abort(rpc, status == KV_NO_MEMORY ? KV_BUSY : KV_INVALID, error.message);
    } else {
        kv_rpc_abort(rpc, status, KV_ACCESS_KEY_UNKNOWN_TEXT);
    }
}

bool kv_calls_awaits_signature(const struct kv_calls *calls)
{
    return calls->n_claims > 0 && !kv_budget_calls_for(KV_SLOW_CLIENTS);
}

size_t kv_rpc_message_bytes_max(const struct kv_rpc *rpc)
{
    const bool takes_much =
        rpc->claimed_identity != 0
            ? !kv_login_of(rpc->calls->conn)->is_stranger || kv_calls_awaits_signature(rpc->calls)
            : rpc->is_admitted && !rpc->call.method->is_open;

    return takes_much ? KV_REQUEST_BYTES_MAX : KV_CONTROL_FRAME_BYTES_MAX;
}

void kv_rpc_admit(struct kv_rpc *rpc, int status, const char *message)
{
    const struct kv_conn_login *login = &rpc->calls->conn->login;

    if (status == 0 && rpc->is_signed) {
        /* Without a claim, the check has nothing to wait for, and fails. */
        if (!rpc->call.is_ended && (!claim(rpc) || rpc->inbox)) {
            kv_rpc_verify(rpc);
        }
        return;
    }
    /* The barrier may have brought the entry that turns users off. Then the token is ignored. */
    if (status != 0 && (status != KV_UNAUTHENTICATED || needs_login(rpc))) {
        kv_rpc_abort(rpc, status, message);
        return;
    }
    rpc->caller = status == 0 ? (struct kv_caller){login->way, login->identity} : by_certificate;
    admit_caller(rpc);
}

void kv_rpc_cleanse(const ProtobufCMessage *message, struct kv_slice bytes)
{
    for (unsigned i = 0; message && i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
        char *text;

        if (field->type == PROTOBUF_C_TYPE_STRING && field->label == PROTOBUF_C_LABEL_NONE &&
            !(field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF)) {
            memcpy(&text, (const char *)message + field->offset, sizeof text);
            kv_crypto_cleanse(text, strlen(text));
        }
    }
    kv_crypto_cleanse((void *)(uintptr_t)bytes.data, bytes.size);
}
