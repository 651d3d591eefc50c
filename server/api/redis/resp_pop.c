/* A pop that waits: its memory, and its end by CLIENT UNBLOCK or by the loss of a right. */
#include "server/api/redis/resp_conn.h"
#include "server/net/pipeline/pipeline_sessions.h"

static bool
copy_words(struct kv_arena *arena, const struct kv_redis_words *words, struct kv_redis_words *ret)
{
    ret->n = words->n;
    ret->words = kv_arena_alloc(arena, words->n * sizeof *ret->words);
    for (uint32_t i = 0; ret->words && i < words->n; i++) {
        const struct kv_slice word = words->words[i];
        const uint8_t *copy = word.size > 0 ? kv_arena_copy(arena, word.data, word.size) : NULL;

        if (word.size > 0 && !copy) {
            return false;
        }
        ret->words[i] = kv_slice_of(copy, word.size);
    }
    return ret->words;
}

struct kv_redis_call *kv_resp_translate_pop(struct resp_conn *resp,
                                            const struct kv_redis_words *words,
                                            struct kv_redis_out *out,
                                            struct kv_net_batch **batch)
{
    struct kv_net_batch *former = *batch;
    struct kv_redis_words own;
    struct kv_redis_call *call = NULL;

    resp->client.pause_ns = 0;
    /* The words are there. */
    atomic_fetch_add_explicit(&former->references, 1, memory_order_relaxed);
    *batch = kv_net_thread_batch_alone(resp->conn.thread);
    if (*batch && copy_words(&(*batch)->arena, words, &own)) {
        call = kv_redis_translate(&resp->client, &(*batch)->arena, &own, out);
    }
    kv_net_batch_recycle(former);
    return call;
}

static const struct kv_redis_call *call_of(const struct resp_conn *resp)
{
    return ((const struct resp_request *)resp->blocked)->call;
}

void kv_resp_begin_pop(struct resp_conn *resp, struct resp_request *request)
{
    resp->blocked = &request->request;
    resp->client.unblock = KV_REDIS_STAYS_BLOCKED;
    resp->client.is_blocked = true;
    resp->pop_permitted_by = kv_redis_still_permits(request->call) ? resp->directory_number : 0;
}

void kv_resp_recheck_pop(struct resp_conn *resp)
{
    struct kv_error error;

    if (resp->is_pop_revoked || resp->pop_permitted_by == 0 ||
        resp->pop_permitted_by == resp->directory_number) {
        return;
    }
    if (kv_redis_still_permits(call_of(resp))) {
        resp->pop_permitted_by = resp->directory_number;
    } else if (resp->pipeline.session &&
               resp->pipeline.session->owner == resp->pipeline.session_owner &&
               !resp->client.is_stranger) {
        /* Through the log, since the machine may be serving the pop at this moment. */
        resp->client.unblock = KV_REDIS_UNBLOCK_TIMEOUT;
        resp->is_pop_revoked = true;
    } else {
        /* The machine serves no pop of a login that has ended. */
        resp->is_pop_revoked = kv_net_request_tell(resp->blocked, KV_ITEM_CANCEL, 0, &error) == 0;
    }
}

/* An element that was taken is delivered in any case. */
void kv_resp_end_pop(struct resp_conn *resp, Kv__Code code, bool is_error, struct kv_redis_out *out)
{
    const bool is_refused = code == KV__CODE__PERMISSION || code == KV__CODE__UNAUTHENTICATED;
    const enum kv_redis_unblock unblock = resp->client.unblock;

    if (resp->is_pop_revoked || (is_refused && resp->pop_permitted_by != 0)) {
        resp->client.closes = true;
    }
    if (code != KV__CODE__DEADLINE) {
        return;
    }
    if (resp->is_pop_revoked && (!is_error || unblock == KV_REDIS_STAYS_BLOCKED)) {
        kv_resp_find_user(resp);
        kv_redis_write_revoked(call_of(resp), out);
    } else if (unblock == KV_REDIS_UNBLOCK_ERROR && !is_error) {
        kv_redis_write_error(out, "UNBLOCKED client unblocked via CLIENT UNBLOCK");
    }
}
