/* Logins in kvd's own protocol: the hello, the command Login, and the secrets of other commands. */
#include "common/format.h"
#include "proto/bytes.h"
#include "server/api/native/frames.h"
#include "server/machine/store/shards/table.h"
#include "server/net/auth/access_key.h"
#include "server/net/auth/password.h"

#include <string.h>

/* login: valid, or NULL for the certificate. */
static int begin_login(struct kv_conn *conn,
                       const Kv__Login *login,
                       kv_login_fn done,
                       struct kv_error *ret_error)
{
    struct kv_credentials credentials = {.way = KV_LOGIN_BY_CERTIFICATE};

    if (login && login->password.len > 0) {
        credentials = (struct kv_credentials){.way = KV_LOGIN_BY_PASSWORD,
                                              .user = kv_slice_str(login->user),
                                              .secret = kv_slice_of_proto(login->password)};
    } else if (login && login->token.len > 0) {
        credentials.way = KV_LOGIN_BY_TOKEN;
        credentials.secret = kv_slice_of_proto(login->token);
    } else if (login) {
        credentials.way = KV_LOGIN_BY_ADMIN_KEY;
        credentials.secret = kv_slice_of_proto(login->admin_key);
    }
    return kv_login_begin(conn, &credentials, done, ret_error);
}

/* A plain connection of this machine may have passed the gate, but only for the admin key. */
static int
check_gate(const struct kv_conn *conn, const Kv__Login *login, struct kv_error *ret_error)
{
    return login && login->admin_key.len > 0 ? 0 : kv_gate_check(conn, ret_error);
}

/* Returns NULL when the connection is not logged in. */
static Kv__LoginResult *
fill_result(struct kv_conn *conn, const struct kv_login_outcome *outcome, Kv__LoginResult *result)
{
    const struct kv_conn_login *login = kv_login_of(conn);

    kv__login_result__init(result);
    if (login->state == KV_LOGIN_USER) {
        result->user = (char *)(uintptr_t)login->user->name;
        result->token =
            (ProtobufCBinaryData){strlen(outcome->token), (uint8_t *)(uintptr_t)outcome->token};
        result->token_ttl_ms = outcome->token_ttl_ms;
    }
    return login->state == KV_LOGIN_USER || login->state == KV_LOGIN_ADMINISTRATOR ? result : NULL;
}

/* ---------------------------------------------------------------- the hello */

static void send_hello_reply(struct kv_conn *conn, const struct kv_login_outcome *outcome)
{
    const struct kv_node_status *status = kv_net_thread_status(conn->thread);
    const struct kv_shard_table *shards = conn->thread->shards;
    const bool is_stranger = kv_login_of(conn)->is_stranger;
    /* The settings are the cluster's business, too. The node checks each request against them. */
    const struct kv_machine_settings *settings =
        is_stranger ? kv_machine_settings_loosest() : &status->settings;
    Kv__HelloReply reply = KV__HELLO_REPLY__INIT;
    Kv__Limits limits = KV__LIMITS__INIT;
    Kv__LoginResult result;

    limits.key_bytes = (uint32_t)settings->key_bytes;
    limits.value_bytes = settings->value_bytes;
    limits.request_bytes = KV_REQUEST_BYTES_MAX;
    limits.reply_bytes = settings->reply_bytes;
    limits.work_elements = settings->work_elements;
    limits.connection_requests = KV_CONNECTION_REQUESTS_MAX;
    reply.protocol_version = KV_PROTOCOL_VERSION;
    reply.lz4 = kv_frames_of(conn)->lz4;
    reply.limits = &limits;
    if (!is_stranger) {
        reply.cluster_id = status->cluster_id;
        reply.restored_revision = status->restored_revision;
        reply.node_id = status->node_id;
        reply.leader_id = status->leader_id;
        reply.leader_address = (char *)(uintptr_t)status->leader_address;
        reply.server_version = (char *)(uintptr_t)conn->thread->server->options.version;
        reply.machine_version = KV_MACHINE_VERSION;
        reply.active_machine_version = status->machine_version;
        reply.login = fill_result(conn, outcome, &result);
    }
    if (!is_stranger && shards) {
        reply.shard_mode = shards->mode;
        reply.shard = shards->number;
        reply.sharded_id = shards->sharded_id;
    }
    kv_frames_send(conn, KV_FRAME_HELLO_REPLY, &reply.base);
}

static void answer_hello(struct kv_conn *conn, const struct kv_login_outcome *outcome)
{
    Kv__HelloReply reply = KV__HELLO_REPLY__INIT;
    struct kv_error error;

    if (outcome->status != 0) {
        reply.code = (Kv__Code)-outcome->status;
        reply.message = (char *)(uintptr_t)outcome->message;
        reply.protocol_version = KV_PROTOCOL_VERSION;
        kv_conn_note_refusal(conn, outcome->message);
        kv_frames_send(conn, KV_FRAME_HELLO_REPLY, &reply.base);
        kv_conn_end(conn);
    } else if (conn->is_outside && kv_login_check(conn, &error) != 0) {
        kv_conn_refuse(conn, &error);
    } else {
        send_hello_reply(conn, outcome);
    }
}

static void answer_link(struct kv_frames_conn *frames, const Kv__Login *login)
{
    struct kv_error error;

    if (kv_frames_link_hello(frames, kv_slice_of_proto(login->link), &error) != 0) {
        answer_hello(&frames->conn,
                     &(struct kv_login_outcome){
                         .status = error.status, .message = error.message, .token = ""});
    }
}

int kv_frames_hello(struct kv_frames_conn *frames, struct kv_slice body, struct kv_error *ret_error)
{
    struct kv_conn *conn = &frames->conn;
    struct kv_decoded_hello hello;
    const Kv__Login *login;
    int status = kv_decode_hello(body, &hello, ret_error);

    if (status != 0) {
        return status;
    }
    login = hello.has_login ? &hello.login : NULL;
    frames->has_secret = hello.has_login;
    frames->lz4 = hello.lz4;
    frames->is_old = kv_frames_is_old(&hello);
    conn->greeted = true;
    kv_client_set_name(conn, kv_slice_str(hello.client_name));
    if (!hello.routes) {
        kv_format(frames->name, sizeof frames->name, "%s", hello.client_name);
        conn->room->listener.unrouted_name = frames->name;
    }
    /* The administrator needs a way in most of all when clients have taken every connection. */
    if (login && login->admin_key.len > 0) {
        conn->tls.is_one_too_many = false;
    }
    status = conn->tls.is_one_too_many ? 0 : check_gate(conn, login, ret_error);
    if (conn->tls.is_one_too_many) {
        kv_conn_refuse_one_too_many(conn);
    } else if (status == 0 && login && login->link.len > 0) {
        answer_link(frames, login);
    } else if (status == 0 && (login || conn->certificate_user[0])) {
        status = begin_login(conn, login, answer_hello, ret_error);
    } else if (status == 0) {
        answer_hello(conn, &(struct kv_login_outcome){.token = ""});
    }
    kv_crypto_cleanse(hello.secret, sizeof hello.secret);
    return status;
}

/* ---------------------------------------------------------------- Login */

struct access_key {
    char id[KV_ACCESS_KEY_ID_BYTES + 1];
    char secret[KV_ACCESS_KEY_SECRET_BYTES_MAX + 1];
};

/* The result borrows the key. */
static void add_access_key(struct kv_conn *conn, struct access_key *key, Kv__LoginResult *result)
{
    const struct kv_directory *directory = conn->thread->login.directory;
    const struct kv_conn_login *login = kv_login_of(conn);

    if (login->state == KV_LOGIN_USER &&
        kv_access_key_write_id(directory, login->identity, key->id) == 0 &&
        kv_access_key_write_secret(directory, login->identity, key->secret) == 0) {
        result->access_key_id = key->id;
        result->secret_access_key =
            (ProtobufCBinaryData){KV_ACCESS_KEY_SECRET_BYTES, (uint8_t *)key->secret};
    }
}

static void answer_login(struct kv_conn *conn, const struct kv_login_outcome *outcome)
{
    struct kv_frames_conn *frames = kv_frames_of(conn);
    struct kv_net_thread *thread = conn->thread;
    Kv__Reply reply = KV__REPLY__INIT;
    Kv__LoginResult result;
    struct access_key key;

    reply.id = frames->login_id;
    reply.code = (Kv__Code)-outcome->status;
    reply.message = (char *)(uintptr_t)outcome->message;
    if (outcome->status == 0) {
        (void)fill_result(conn, outcome, &result);
        reply.result_case = KV__REPLY__RESULT_LOGIN;
        reply.login = &result;
        if (frames->wants_access_key) {
            add_access_key(conn, &key, &result);
        }
    }
    kv_stats_code(&thread->stats, (unsigned)reply.code);
    kv_stats_count(kv_stats_of_command(&thread->stats, KV__REQUEST__COMMAND_LOGIN),
                   kv_stats_bucket(thread->now_ns - frames->login_began_ns),
                   thread->now_ns - frames->login_began_ns);
    kv_frames_send(conn, KV_FRAME_REPLY, &reply.base);
    kv_crypto_cleanse(&key, sizeof key);
}

static int take_login(struct kv_frames_conn *frames, struct kv_decoded_request *decoded)
{
    const Kv__Login *login = decoded->request->login;
    int status = kv_decode_check_login(login, &decoded->error);

    frames->login_id = decoded->request->id;
    frames->login_began_ns = frames->conn.thread->now_ns;
    frames->wants_access_key = login->access_key;
    status = status ? status : check_gate(&frames->conn, login, &decoded->error);
    return status ? status : begin_login(&frames->conn, login, answer_login, &decoded->error);
}

/* ---------------------------------------------------------------- new passwords */

static int lack_memory(struct kv_error *ret_error)
{
    return kv_error_set(ret_error, KV_BUSY, "the server has no memory for a password");
}

/* Decodes the kept request with the verifiers in it. */
static int decode_hashed(struct kv_frames_conn *frames,
                         const struct kv_login_outcome *outcome,
                         struct kv_arena *arena,
                         struct kv_decoded_request *ret_decoded,
                         struct kv_error *ret_error)
{
    const struct kv_machine_settings *settings =
        &kv_net_thread_status(frames->conn.thread)->settings;
    int status;

    if (kv_decode_request(arena, kv_buf_slice(&frames->user_set), settings, ret_decoded, NULL) !=
        0) {
        return lack_memory(ret_error);
    }
    status = kv_login_put_hashes(outcome, arena, ret_decoded->request->user_set, ret_error);
    /* The fields may be others now, and with them the machine version that they need. */
    if (status == 0 &&
        (kv_decoded_pack(arena, ret_decoded) != 0 ||
         kv_decode_request(arena, ret_decoded->bytes, settings, ret_decoded, NULL) != 0)) {
        return lack_memory(ret_error);
    }
    return status;
}

static void submit_hashed(struct kv_conn *conn, const struct kv_login_outcome *outcome)
{
    struct kv_frames_conn *frames = kv_frames_of(conn);
    struct kv_net_batch *batch = kv_net_thread_batch(conn->thread);
    Kv__Request refused = KV__REQUEST__INIT;
    struct kv_decoded_request decoded;
    struct kv_error error;
    const int status = batch ? decode_hashed(frames, outcome, &batch->arena, &decoded, &error)
                             : lack_memory(&error);

    kv_buf_deinit(&frames->user_set);
    if (status != 0) {
        refused.id = frames->login_id;
        kv_decoded_request_init(&decoded, &refused);
        decoded.status = status;
        decoded.error = error;
    }
    kv_frames_submit(frames, status == 0 ? batch : NULL, &decoded);
}

/* Has the passwords hashed, and keeps the request with zeros in their place. */
static int hash_passwords(struct kv_frames_conn *frames, struct kv_decoded_request *decoded)
{
    const Kv__Request *request = decoded->request;
    const size_t size = kv__request__get_packed_size(request);
    int status;

    kv_buf_init(&frames->user_set, size);
    status = kv_buf_reserve(&frames->user_set, size)
                 ? kv_login_hash(&frames->conn, request->user_set, submit_hashed, &decoded->error)
                 : lack_memory(&decoded->error);
    if (status != 0) {
        kv_buf_deinit(&frames->user_set);
        return status;
    }
    kv_new_passwords_cleanse(request->user_set);
    frames->user_set.size = kv__request__pack(request, frames->user_set.data);
    frames->login_id = request->id;
    return 0;
}

/* Root copies users from one shard to another. Unless users are on, every client may. */
static int check_verifier(struct kv_conn *conn, const char *verifier, struct kv_error *ret_error)
{
    const struct kv_conn_login *login = kv_login_of(conn);
    const bool is_root = conn->thread->login.directory->mode != KV__AUTH_MODE__AUTH_ON ||
                         login->state == KV_LOGIN_ADMINISTRATOR ||
                         (login->user && login->user->is_root);

    if (!conn->thread->shards || !is_root) {
        return kv_error_set(
            ret_error, KV_INVALID, "the field verifier is the server's: send a password");
    }
    return kv_password_is_own(verifier)
               ? 0
               : kv_error_set(ret_error,
                              KV_INVALID,
                              "the verifier lacks kvd's own parameters: copy it from another "
                              "shard, or send a password");
}

/* Returns 1 when the request waits for a hash. */
static int take_user_set(struct kv_frames_conn *frames,
                         struct kv_net_batch *batch,
                         struct kv_decoded_request *decoded)
{
    Kv__Password passwords[KV_SET_PASSWORDS_MAX];
    const size_t n = kv_user_set_passwords(decoded->request->user_set, passwords);

    for (size_t i = 0; i < n; i++) {
        if (!kv_password_needs_hash(&passwords[i]) &&
            check_verifier(&frames->conn, passwords[i].verifier, &decoded->error) != 0) {
            return KV_INVALID;
        }
    }
    if (kv_command_has_password(decoded->request)) {
        const int status = hash_passwords(frames, decoded);

        return status == 0 ? 1 : status;
    }
    /* A later field of the oneof may hide a password in the bytes as they came. */
    return kv_decoded_pack(&batch->arena, decoded) == 0
               ? 0
               : kv_error_set(&decoded->error, KV_BUSY, "the server has no memory for a request");
}

/* ---------------------------------------------------------------- requests */

bool kv_frames_screen(struct kv_frames_conn *frames,
                      struct kv_net_batch *batch,
                      struct kv_decoded_request *decoded)
{
    const Kv__Request *request = decoded->request;
    const struct kv_slice sent = decoded->bytes;
    int status = decoded->status;

    if (frames->conn.login.way == KV_LOGIN_BY_LINK) {
        status = kv_frames_link_screen(frames, decoded);
    } else if (request->command_case == KV__REQUEST__COMMAND_LOGIN) {
        frames->has_secret = true;
        status = status ? status : take_login(frames, decoded);
        status = status ? status : 1;
        kv_decode_cleanse_login(request->login);
    } else if (kv_login_of(&frames->conn)->is_stranger) {
        const bool is_valid = status == 0;

        /* What the validation has found would show the settings. */
        kv_decoded_request_init(decoded, request);
        decoded->cls = kv_command_classify(request);
        status = kv_login_check(&frames->conn, &decoded->error);
        kv_usage_refuse(&frames->conn,
                        kv_stats_command_name((unsigned)request->command_case),
                        is_valid ? request : NULL,
                        &decoded->error);
    } else if (status == 0 && request->command_case == KV__REQUEST__COMMAND_USER_SET) {
        status = take_user_set(frames, batch, decoded);
    } else if (status == 0 && request->command_case == KV__REQUEST__COMMAND_AUTH_SET &&
               request->auth_set->token_secret.len > 0) {
        status = kv_error_set(
            &decoded->error, KV_INVALID, "the field token_secret is the server's: leave it out");
    }
    if (kv_command_has_password(request)) {
        frames->has_secret = true;
        kv_new_passwords_cleanse(request->user_set);
    }
    if (frames->has_secret) {
        kv_crypto_cleanse((void *)(uintptr_t)sent.data, sent.size);
    }
    decoded->status = status < 0 ? status : 0;
    return status != 1;
}
