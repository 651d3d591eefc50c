/* Writes that take much of the node's memory for one client: a long EXEC, and a write whose reply
 * exceeds reply-limit. Each *claims* that memory first, so such writes run one after the other.
 *
 * RE4 A claim is given while the claims of all connections are below a quarter of the clients'
 *     share. So they exceed that by one write at most, and no size waits longer than another.
 * RE5 A write that has met reply-limit has changed nothing. It is sent again, once, with a limit
 *     that this node can hold. A later write of the connection that has gone forbids that. */
#include "common/budget.h"
#include "common/math/min_max.h"
#include "proto/redis/command.h"
#include "server/api/redis/resp_conn.h"

#include <string.h>

enum {
    CLAIMS_SHARE = 4,
    /* What a queued command takes as a call, a request and a reply. */
    COMMAND_BYTES = 768,
    /* A smaller EXEC takes no more than a batch of other commands. */
    UNCLAIMED_BYTES_MAX = KV_NET_BATCH_BYTES,
    /* Longer than the largest write takes. The holder of a claim may be waiting for permits. */
    WAIT_MS = 30000,
};

static uint64_t claims_max(void)
{
    return kv_budget_client_share() / CLAIMS_SHARE;
}

static bool try_claim(struct resp_conn *resp, uint64_t bytes, uint64_t place)
{
    _Atomic uint64_t *all = &resp->conn.thread->server->claimed_bytes;
    uint64_t before = atomic_load(all);

    do {
        if (before - resp->claim.bytes >= claims_max()) {
            return false;
        }
    } while (!atomic_compare_exchange_weak(all, &before, before + bytes));
    resp->claim.place = resp->claim.bytes > 0 ? kv_max_u64(resp->claim.place, place) : place;
    resp->claim.bytes += bytes;
    resp->claim.due_ns = 0;
    return true;
}

/* Tells whether a connection without a claim tries again at the next tick. */
static bool waits_on(struct resp_conn *resp)
{
    struct kv_net_thread *thread = resp->conn.thread;

    if (resp->claim.due_ns == 0) {
        resp->claim.due_ns = thread->now_ns + WAIT_MS * UINT64_C(1000000);
    }
    if (thread->now_ns >= resp->claim.due_ns) {
        resp->claim.due_ns = 0;
        return false;
    }
    kv_net_thread_tick_fast(thread);
    return true;
}

void kv_resp_end_claim(struct resp_conn *resp)
{
    atomic_fetch_sub(&resp->conn.thread->server->claimed_bytes, resp->claim.bytes);
    resp->claim.bytes = 0;
}

/* ---------------------------------------------------------------- a long EXEC */

bool kv_resp_exec_waits(struct resp_conn *resp, const struct kv_redis_words *words)
{
    struct kv_redis_client *client = &resp->client;
    const uint64_t bytes = (uint64_t)client->n_queued * COMMAND_BYTES + client->queued.size;

    if (bytes <= UNCLAIMED_BYTES_MAX || client->aborted ||
        !kv_redis_word_is(words->words[0], "exec") ||
        (resp->claim.bytes == 0 && try_claim(resp, bytes, resp->pipeline.order.next))) {
        return false;
    }
    resp->pipeline.awaits_tick = waits_on(resp);
    client->lacks_memory = !resp->pipeline.awaits_tick;
    return resp->pipeline.awaits_tick;
}

/* ---------------------------------------------------------------- a long reply */

/* A session keeps the code of a refusal for a retry, but not its limit. */
void kv_resp_note_reply_limit(struct kv_redis_call *call, const Kv__Reply *reply, bool is_retry)
{
    const bool may_be_default =
        reply->hint ? strcmp(reply->hint->limit, "reply-limit") == 0 &&
                          reply->hint->limit_value == kv_settings_find("reply-limit")->default_value
                    : is_retry;

    if (call->long_reply == KV_REDIS_LONG_REPLY_NONE && may_be_default) {
        call->long_reply = KV_REDIS_LONG_REPLY_WANTED;
    }
}

bool kv_resp_may_repeat(const struct resp_conn *resp, const struct kv_pipeline_command *command)
{
    const struct kv_redis_call *call = command->request.owner;

    return !call->is_lesson && !kv_command_waits(call->request) &&
           resp->pipeline.last_sent == command &&
           resp->client.machine_version >= KV_SINCE_WHOLE_MULTI;
}

bool kv_resp_reply_waits(struct resp_conn *resp, const struct kv_pipeline_command *command)
{
    struct kv_redis_call *call = command->request.owner;

    /* The readers of earlier replies make room, or are closed. */
    if (!kv_budget_calls_for(KV_SLOW_CLIENTS) || resp->claim.bytes > 0) {
        if (try_claim(resp, claims_max(), command->request.id)) {
            call->long_reply = KV_REDIS_LONG_REPLY_CLAIMED;
            return false;
        }
    }
    if (!waits_on(resp)) {
        call->long_reply = KV_REDIS_LONG_REPLY_REFUSED;
    }
    return call->long_reply == KV_REDIS_LONG_REPLY_WANTED;
}

uint32_t kv_resp_reply_mib(const struct kv_pipeline_command *command)
{
    const struct kv_node_status *status = kv_net_thread_status(command->request.batch->thread);

    /* A follower knows its own write in the log by the stamp (kv_node_take_unkept_reply). */
    if (!command->asked->session && status->n_members > 1) {
        return 0;
    }
    /* The node holds the packed reply while it renders the answer. */
    return (uint32_t)(kv_min_u64(kv_budget_room() / 2, KV_WHOLE_BYTES_MAX) / KV_MIB);
}
