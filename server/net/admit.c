#include "server/net/admit.h"

#include "common/budget.h"
#include "common/inline.h"
#include "proto/gates.h"
#include "proto/wire.h"
#include "server/net/net_internal.h"

#include <string.h>

enum { IDENTITY_TAG = 5 << 3 };

static int lack_memory(struct kv_decoded_request *decoded)
{
    return kv_error_set(&decoded->error, KV_BUSY, "the server has no memory for a request");
}

static int draw_token_secret(struct kv_arena *arena, struct kv_decoded_request *decoded)
{
    uint8_t *secret = kv_arena_alloc(arena, KV_TOKEN_SECRET_BYTES);

    if (!secret || kv_crypto_random(secret, KV_TOKEN_SECRET_BYTES) != 0) {
        return lack_memory(decoded);
    }
    decoded->request->auth_set->token_secret = (ProtobufCBinaryData){KV_TOKEN_SECRET_BYTES, secret};
    return kv_decoded_pack(arena, decoded) == 0 ? 0 : lack_memory(decoded);
}

/* Of a field that occurs twice, the last one counts. */
static int
append_identity(struct kv_arena *arena, struct kv_decoded_request *decoded, uint64_t identity)
{
    uint8_t *bytes = (uint8_t *)(uintptr_t)decoded->bytes.data;
    size_t size = decoded->bytes.size;

    if (decoded->identity_room != bytes + size) {
        bytes = kv_arena_alloc(arena, size + KV_IDENTITY_FIELD_BYTES);
        if (!bytes) {
            return lack_memory(decoded);
        }
        memcpy(bytes, decoded->bytes.data, size);
    }
    size = (size_t)(kv_wire_put(bytes + size, IDENTITY_TAG, identity) - bytes);
    decoded->bytes = kv_slice_of(bytes, size);
    decoded->identity_room = NULL;
    return 0;
}

/* Older nodes refuse a write with a field that they do not know. */
static bool log_takes_identity(const struct kv_conn *conn, const struct kv_decoded_request *decoded)
{
    return conn->thread->login.directory->machine_version >= KV_USERS_VERSION ||
           (decoded->gate && decoded->gate->since >= KV_USERS_VERSION);
}

static int sign(struct kv_conn *conn, struct kv_arena *arena, struct kv_decoded_request *decoded)
{
    Kv__Request *request = (Kv__Request *)(uintptr_t)decoded->request;
    const uint64_t identity = kv_login_of(conn)->identity;

    if (identity == request->identity) {
        return 0;
    }
    if (decoded->cls != KV_COMMAND_WRITE) {
        request->identity = identity;
        return 0;
    }
    if (!log_takes_identity(conn, decoded)) {
        return 0;
    }
    request->identity = identity;
    return append_identity(arena, decoded, identity);
}

/* A request up to this size is never refused for the memory of its batch. */
enum { SMALL_REQUEST_BYTES = 256 };

/* A request that stays does not slow its connection (relief.h). */
static bool fits_memory(const struct kv_conn *conn,
                        const struct kv_net_batch *batch,
                        const struct kv_decoded_request *decoded)
{
    if (decoded->bytes.size > KV_CONNECTION_SHORT_BYTES) {
        return kv_budget_fits_write(decoded->bytes.size);
    }
    /* A list of short names takes fifty times its size once it is decoded. */
    if (decoded->bytes.size > SMALL_REQUEST_BYTES &&
        batch->arena.used_bytes > batch->charged_bytes + KV_NET_LARGE_BYTES &&
        kv_budget_calls_for(KV_STOP_GROWTH)) {
        return false;
    }
    return conn->n_requests - conn->n_subscriptions < KV_OVERLOAD_SHARE_MIN ||
           !kv_budget_calls_for(KV_SHED_CLIENTS) ||
           (decoded->cls != KV_COMMAND_STREAM && !kv_command_waits(decoded->request));
}

KV_INLINE int
kv_net_admit(struct kv_conn *conn, struct kv_net_batch *batch, struct kv_decoded_request *decoded)
{
    const Kv__Request__CommandCase command = decoded->request->command_case;
    int status;

    /* Only login_attempt.c submits it, as a barrier. */
    if (command == KV__REQUEST__COMMAND_LOGIN) {
        return 0;
    }
    status = kv_login_check(conn, &decoded->error);
    if (status == 0 && !fits_memory(conn, batch, decoded)) {
        decoded->limit = "memory-limit";
        decoded->limit_value = kv_budget_limit();
        return kv_error_set(&decoded->error,
                            KV_BUSY,
                            "the node has too little free memory for this request (option "
                            "memory-limit): try again later, or send less at a time");
    }
    status = status ? status : kv_usage_admit(conn, decoded);
    if (status != 0) {
        kv_usage_refuse(conn, NULL, decoded->request, &decoded->error);
    } else if (command == KV__REQUEST__COMMAND_AUTH_SET) {
        status = draw_token_secret(&batch->arena, decoded);
    }
    return status == 0 ? sign(conn, &batch->arena, decoded) : status;
}
