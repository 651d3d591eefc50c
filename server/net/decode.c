#include "server/net/decode.h"

#include "common/fiber.h"
#include "common/inline.h"
#include "proto/unpack.h"
#include "tls/crypto.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Of the commands that carry a value. */
static size_t value_size(const Kv__Request *request)
{
    switch (request->command_case) {
    case KV__REQUEST__COMMAND_PUT:
        return request->put->value.len;
    case KV__REQUEST__COMMAND_APPEND:
        return request->append->value.len;
    case KV__REQUEST__COMMAND_GETSET:
        return request->getset->value.len;
    case KV__REQUEST__COMMAND_SET_RANGE:
        return request->set_range->value.len;
    default:
        return 0;
    }
}

/* The validation finds either a value or a key too large. */
static void name_limit(const struct kv_machine_settings *settings,
                       struct kv_decoded_request *request)
{
    bool is_value = value_size(request->request) > settings->value_bytes;

    /* Of a transaction the message says what it is. */
    if (request->status == KV_TOO_LARGE &&
        request->request->command_case != KV__REQUEST__COMMAND_TXN) {
        request->limit = is_value ? "value-limit" : "key-limit";
        request->limit_value = is_value ? settings->value_bytes : settings->key_bytes;
    }
}

/* Settings have names: kv.proto cannot say which version one needs. */
static const struct kv_gate *gate_of_setting(const Kv__Request *request)
{
    const struct kv_setting *setting = NULL;

    if (request->command_case == KV__REQUEST__COMMAND_CONFIG_SET) {
        setting = kv_settings_find(request->config_set->name);
    } else if (request->command_case == KV__REQUEST__COMMAND_CONFIG_GET) {
        setting = kv_settings_find(request->config_get->name);
    }
    return setting ? setting->gate : NULL;
}

KV_INLINE void kv_judge_request(const struct kv_machine_settings *settings,
                                bool has_unknown,
                                struct kv_decoded_request *request)
{
    request->cls = kv_command_classify(request->request);
    if (request->request->session) {
        /* A retry gets the answer that the first try got, whatever the settings are now. */
        settings = kv_machine_settings_loosest();
    }
    request->status = kv_command_validate(request->request, settings, &request->error);
    if (has_unknown && request->cls == KV_COMMAND_NONE) {
        request->status =
            kv_error_set(&request->error,
                         KV_UNSUPPORTED,
                         "this server does not know the command: it is of a later version");
    } else if (request->status == 0 && has_unknown && request->cls == KV_COMMAND_WRITE) {
        request->status =
            kv_error_set(&request->error,
                         KV_INVALID,
                         "the write has a field that this server does not know: it could not do "
                         "what is meant");
    }
    name_limit(settings, request);
}

int kv_decode_request(struct kv_arena *arena,
                      struct kv_slice body,
                      const struct kv_machine_settings *settings,
                      struct kv_decoded_request *ret_request,
                      struct kv_error *ret_error)
{
    bool unknown = false;
    const struct kv_gate *gate = NULL;
    uint8_t *bytes = kv_arena_alloc(arena, body.size + KV_IDENTITY_FIELD_BYTES);
    int status;

    if (!bytes) {
        return kv_error_set(ret_error, KV_BUSY, "the server has no memory for a request");
    }
    if (body.size > 0) {
        kv_fiber_prepare_copy(bytes, body.size);
        memcpy(bytes, body.data, body.size);
    }
    kv_decoded_request_init(ret_request, NULL);
    ret_request->bytes = kv_slice_of(bytes, body.size);
    ret_request->identity_room = bytes + body.size;
    status = kv_proto_scan_gates(&kv__request__descriptor,
                                 ret_request->bytes,
                                 KV_DECODED_BYTES_MAX,
                                 &unknown,
                                 &gate,
                                 ret_error);
    if (status == 0) {
        ret_request->request =
            kv_proto_unpack_in(arena, &kv__request__descriptor, ret_request->bytes);
    }
    if (!ret_request->request) {
        /* It may have a secret. */
        kv_crypto_cleanse(bytes, body.size);
        return status ? status
                      : kv_error_set(
                            ret_error, KV_INVALID, "a request is malformed, or takes much memory");
    }
    ret_request->gate = gate ? gate : gate_of_setting(ret_request->request);
    kv_judge_request(settings, unknown, ret_request);
    if (ret_request->request->identity != 0) {
        ret_request->status = kv_error_set(
            &ret_request->error, KV_INVALID, "the field identity is the server's: log in instead");
    } else if (ret_request->request->reply_mib != 0) {
        ret_request->status = kv_error_set(
            &ret_request->error, KV_INVALID, "the field reply_mib is the server's: read in pages");
    }
    return 0;
}

int kv_decoded_pack(struct kv_arena *arena, struct kv_decoded_request *decoded)
{
    const size_t size = kv__request__get_packed_size(decoded->request);
    uint8_t *bytes = kv_arena_alloc(arena, size + KV_IDENTITY_FIELD_BYTES);

    if (!bytes) {
        return KV_NO_MEMORY;
    }
    decoded->bytes = kv_slice_of(bytes, kv__request__pack(decoded->request, bytes));
    decoded->identity_room = bytes + size;
    return 0;
}

int kv_decode_check_login(const Kv__Login *login, struct kv_error *ret_error)
{
    if ((login->password.len > 0) + (login->token.len > 0) + (login->admin_key.len > 0) +
            (login->link.len > 0) !=
        1) {
        return kv_error_set(
            ret_error, KV_INVALID, "a login has exactly one of password, token and admin_key");
    }
    if (login->password.len + login->token.len + login->admin_key.len + login->link.len >
        KV_PASSWORD_BYTES_MAX) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "a password, token or key has at most %u bytes",
                            KV_PASSWORD_BYTES_MAX);
    }
    /* A token expires, so it must not give a key that does not. */
    if (login->access_key && login->password.len == 0) {
        return kv_error_set(ret_error, KV_INVALID, "only a login by password gives an access key");
    }
    if (strlen(login->user) > KV_USER_NAME_BYTES_MAX) {
        return kv_error_set(
            ret_error, KV_INVALID, "a user's name has at most %u bytes", KV_USER_NAME_BYTES_MAX);
    }
    return 0;
}

void kv_decode_cleanse_login(const Kv__Login *login)
{
    if (login) {
        kv_crypto_cleanse(login->password.data, login->password.len);
        kv_crypto_cleanse(login->token.data, login->token.len);
        kv_crypto_cleanse(login->admin_key.data, login->admin_key.len);
        kv_crypto_cleanse(login->link.data, login->link.len);
    }
}

static ProtobufCBinaryData copy_secret(ProtobufCBinaryData secret, uint8_t *to)
{
    if (secret.len > 0) {
        memcpy(to, secret.data, secret.len);
    }
    return (ProtobufCBinaryData){secret.len, to};
}

/* login may be NULL. */
static int
copy_login(const Kv__Login *login, struct kv_decoded_hello *ret_hello, struct kv_error *ret_error)
{
    const int status = login ? kv_decode_check_login(login, ret_error) : 0;

    ret_hello->has_login = login && status == 0;
    if (ret_hello->has_login) {
        kv__login__init(&ret_hello->login);
        (void)snprintf(ret_hello->user, sizeof ret_hello->user, "%s", login->user);
        ret_hello->login.user = ret_hello->user;
        ret_hello->login.password = copy_secret(login->password, ret_hello->secret);
        ret_hello->login.token = copy_secret(login->token, ret_hello->secret);
        ret_hello->login.admin_key = copy_secret(login->admin_key, ret_hello->secret);
        ret_hello->login.link = copy_secret(login->link, ret_hello->secret);
    }
    return status;
}

int kv_decode_hello(struct kv_slice body,
                    struct kv_decoded_hello *ret_hello,
                    struct kv_error *ret_error)
{
    Kv__Hello *hello;
    bool unknown;
    int status = kv_proto_scan(
        &kv__hello__descriptor, body, KV_CONTROL_FRAME_BYTES_MAX, &unknown, ret_error);

    if (status != 0) {
        return status;
    }
    hello = kv__hello__unpack(NULL, body.size, body.data);
    if (!hello) {
        return kv_error_set(ret_error, KV_INVALID, "the hello is malformed");
    }
    if (hello->protocol_version != KV_PROTOCOL_VERSION) {
        status = kv_error_set(ret_error,
                              KV_INVALID,
                              "the client speaks protocol version %u, this server %u",
                              hello->protocol_version,
                              KV_PROTOCOL_VERSION);
    } else if (strlen(hello->client_name) > KV_NAME_BYTES_MAX) {
        status = kv_error_set(ret_error,
                              KV_INVALID,
                              "the client's name has %zu bytes, the limit is %u",
                              strlen(hello->client_name),
                              KV_NAME_BYTES_MAX);
    } else {
        ret_hello->lz4 = hello->lz4;
        ret_hello->routes = hello->routes;
        snprintf(ret_hello->client_name, sizeof ret_hello->client_name, "%s", hello->client_name);
        status = copy_login(hello->login, ret_hello, ret_error);
    }
    kv_decode_cleanse_login(hello->login);
    kv__hello__free_unpacked(hello, NULL);
    return status;
}

int kv_decode_cancel(struct kv_slice body, uint64_t *ret_id, struct kv_error *ret_error)
{
    Kv__Cancel *cancel;
    bool unknown;
    int status = kv_proto_scan(
        &kv__cancel__descriptor, body, KV_CONTROL_FRAME_BYTES_MAX, &unknown, ret_error);

    if (status != 0) {
        return status;
    }
    cancel = kv__cancel__unpack(NULL, body.size, body.data);
    if (!cancel) {
        return kv_error_set(ret_error, KV_INVALID, "a cancel is malformed");
    }
    *ret_id = cancel->id;
    kv__cancel__free_unpacked(cancel, NULL);
    return 0;
}

int kv_decode_credit(struct kv_slice body,
                     uint64_t *ret_id,
                     uint64_t *ret_bytes,
                     struct kv_error *ret_error)
{
    Kv__Credit *credit;
    bool unknown;
    int status = kv_proto_scan(
        &kv__credit__descriptor, body, KV_CONTROL_FRAME_BYTES_MAX, &unknown, ret_error);

    if (status != 0) {
        return status;
    }
    credit = kv__credit__unpack(NULL, body.size, body.data);
    if (!credit) {
        return kv_error_set(ret_error, KV_INVALID, "a credit is malformed");
    }
    *ret_id = credit->id;
    *ret_bytes = credit->bytes;
    kv__credit__free_unpacked(credit, NULL);
    return 0;
}

int kv_decode_body(const struct kv_frame *frame,
                   bool lz4,
                   struct kv_slice *ret_body,
                   uint8_t **ret_raw,
                   struct kv_error *ret_error)
{
    size_t size;
    int status;

    *ret_raw = NULL;
    *ret_body = frame->body;
    if (!(frame->flags & KV_FRAME_FLAG_LZ4)) {
        return 0;
    }
    if (!lz4) {
        return kv_error_set(
            ret_error, KV_INVALID, "a compressed frame, but lz4 was not offered in the hello");
    }
    status = kv_frame_decompress(frame->body, KV_REQUEST_BYTES_MAX, ret_raw, &size);
    switch (status) {
    case 0:
        *ret_body = kv_slice_of(*ret_raw, size);
        return 0;
    case KV_TOO_LARGE:
        return kv_error_set(ret_error,
                            status,
                            "a compressed frame holds more than %llu bytes",
                            KV_REQUEST_BYTES_MAX);
    case KV_NO_MEMORY:
        return kv_error_set(ret_error, KV_BUSY, "the server has no memory for a request");
    default:
        return kv_error_set(ret_error, KV_INVALID, "a compressed frame is malformed");
    }
}
