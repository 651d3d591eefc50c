/* The connections of links from other shards: their hello, and the check of each request. */
#include "proto/bytes.h"
#include "server/api/native/frames.h"
#include "server/machine/store/shards/table.h"
#include "server/net/usage/audit.h"

#include <string.h>

/* NULL: KV_UNAUTHENTICATED. */
static const struct kv_link_secret *
judge(struct kv_frames_conn *frames, struct kv_link_claim *ret_claim, struct kv_error *ret_error)
{
    struct kv_net_thread *thread = frames->conn.thread;
    const uint64_t own_id = kv_net_thread_status(thread)->cluster_id;
    const struct kv_link_secret *secret =
        thread->shards
            ? kv_link_pass_judge(&thread->shards->links, own_id, &frames->pass, ret_claim)
            : NULL;

    if (!secret) {
        kv_error_set(
            ret_error,
            KV_UNAUTHENTICATED,
            "this shard does not share the link's secret: if that lasts, run kvctl shard link");
    }
    return secret;
}

/* The reply names no node and no leader. So libkv sends no questions of its own. */
int kv_frames_link_hello(struct kv_frames_conn *frames,
                         struct kv_slice pass,
                         struct kv_error *ret_error)
{
    struct kv_conn *conn = &frames->conn;
    Kv__HelloReply reply = KV__HELLO_REPLY__INIT;
    struct kv_link_claim claim;
    int status;

    if (pass.size == sizeof frames->pass) {
        memcpy(&frames->pass, pass.data, pass.size);
    }
    status = judge(frames, &claim, ret_error) ? 0 : KV_UNAUTHENTICATED;
    kv_usage_login(conn, KV_AUDIT_LINK, "link", status);
    if (status == 0) {
        conn->login = (struct kv_conn_login){.way = KV_LOGIN_BY_LINK, .identity = KV_IDENTITY_LINK};
        reply.protocol_version = KV_PROTOCOL_VERSION;
        reply.cluster_id = claim.to_id;
        kv_frames_send(conn, KV_FRAME_HELLO_REPLY, &reply.base);
    }
    return status;
}

static int answer_challenge(struct kv_conn *conn,
                            const struct kv_link_secret *secret,
                            struct kv_link_claim *claim,
                            struct kv_decoded_request *decoded)
{
    const ProtobufCBinaryData challenge = decoded->request->link_hello->challenge;
    Kv__LinkHelloResult result = KV__LINK_HELLO_RESULT__INIT;
    Kv__Reply reply = KV__REPLY__INIT;
    struct kv_link_proof proof;

    if (challenge.len != sizeof claim->challenge) {
        return kv_error_set(
            &decoded->error, KV_INVALID, "a challenge has %d bytes", KV_LINK_CHALLENGE_BYTES);
    }
    memcpy(claim->challenge, challenge.data, challenge.len);
    if (kv_link_prove(secret, claim, &proof) != 0) {
        return kv_error_set(&decoded->error, KV_BUSY, "the server has no memory for a request");
    }
    result.is_replaced = claim->kind == KV_LINK_IS_REPLACED;
    result.proof = kv_proto_of(&proof, sizeof proof);
    reply.id = decoded->request->id;
    reply.result_case = KV__REPLY__RESULT_LINK_HELLO;
    reply.link_hello = &result;
    kv_frames_send(conn, KV_FRAME_REPLY, &reply.base);
    return 1;
}

int kv_frames_link_screen(struct kv_frames_conn *frames, struct kv_decoded_request *decoded)
{
    const Kv__Request *request = decoded->request;
    const bool is_hello = request->command_case == KV__REQUEST__COMMAND_LINK_HELLO;
    struct kv_link_claim claim;
    const struct kv_link_secret *secret = judge(frames, &claim, &decoded->error);

    if (secret && !kv_command_needs_link(request)) {
        kv_error_set(&decoded->error, KV_PERMISSION, "a link may send only the commands of links");
    } else if (secret && !is_hello && claim.kind == KV_LINK_IS_REPLACED) {
        kv_error_set(&decoded->error, KV_PERMISSION, "the shard of this link was replaced");
    } else if (secret) {
        return is_hello && decoded->status == 0
                   ? answer_challenge(&frames->conn, secret, &claim, decoded)
                   : decoded->status;
    }
    kv_usage_refuse(&frames->conn,
                    kv_stats_command_name((unsigned)request->command_case),
                    NULL,
                    &decoded->error);
    return decoded->error.status;
}
