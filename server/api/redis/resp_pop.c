/* A pop that waits: its memory, and its end by CLIENT UNBLOCK or by the loss of a right. */
#include "common/inline.h"
#include "server/api/redis/resp_conn.h"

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

KV_APART struct kv_redis_call *kv_resp_translate_pop(struct resp_conn *resp,
                                                     const struct kv_redis_words *words,
                                                     struct kv_redis_out *out,
                                                     struct kv_net_batch **batch)
{
    struct kv_net_batch *former = *batch;
    struct kv_redis_words own = {0};
    struct kv_redis_call *call = NULL;

    resp->client.pause_ns = 0;
    /* The words are there. */
    kv_pipeline_hold_batch(former);
    *batch = kv_net_thread_batch_alone(resp->conn.thread);
    if (*batch && copy_words(&(*batch)->arena, words, &own)) {
        call = kv_redis_translate(&resp->client, &(*batch)->arena, &own, out);
    }
    kv_net_batch_recycle(former);
    return call;
}

void kv_resp_begin_pop(struct kv_conn *conn, const struct kv_pipeline_command *pop)
{
    struct resp_conn *resp = (struct resp_conn *)conn;

    resp->client.unblock = KV_REDIS_STAYS_BLOCKED;
    resp->client.is_blocked = true;
    resp->pop_permitted_by =
        kv_redis_still_permits(pop->request.owner) ? resp->directory_number : 0;
}

void kv_resp_recheck_pop(struct resp_conn *resp)
{
    struct kv_net_request *pop = &kv_pipeline_blocked(&resp->conn)->request;
    struct kv_error error;

    if (resp->is_pop_revoked || resp->pop_permitted_by == 0 ||
        resp->pop_permitted_by == resp->directory_number) {
        return;
    }
    if (kv_redis_still_permits(pop->owner)) {
        resp->pop_permitted_by = resp->directory_number;
    } else if (kv_pipeline_owns_session(&resp->conn) && !resp->client.is_stranger) {
        /* Through the log, since the machine may be serving the pop at this moment. */
        resp->client.unblock = KV_REDIS_UNBLOCK_TIMEOUT;
        resp->is_pop_revoked = true;
    } else {
        /* The machine serves no pop of a login that has ended. */
        resp->is_pop_revoked = kv_net_request_tell(pop, KV_ITEM_CANCEL, 0, &error) == 0;
    }
}

/* An element that was taken is delivered in any case. */
void kv_resp_end_pop(struct resp_conn *resp, struct kv_net_answer *answer, struct kv_slice bytes)
{
    const bool is_refused =
        answer->code == KV__CODE__PERMISSION || answer->code == KV__CODE__UNAUTHENTICATED;
    const bool is_late = answer->code == KV__CODE__DEADLINE;
    const bool is_error = bytes.data[0] == '-';
    const enum kv_redis_unblock unblock = resp->client.unblock;
    struct kv_buf other;
    struct kv_redis_out out = {.to = &other, .protocol = resp->client.protocol};

    if (resp->is_pop_revoked || (is_refused && resp->pop_permitted_by != 0)) {
        kv_pipeline_close(&resp->conn);
    }
    kv_buf_init(&other, KV_REPLY_FRAME_BYTES_MAX);
    if (is_late && resp->is_pop_revoked && (!is_error || unblock == KV_REDIS_STAYS_BLOCKED)) {
        kv_resp_find_user(resp);
        kv_redis_write_revoked(answer->request->owner, &out);
    } else if (is_late && unblock == KV_REDIS_UNBLOCK_ERROR && !is_error) {
        kv_redis_write_error(&out, "UNBLOCKED client unblocked via CLIENT UNBLOCK");
    }
    kv_pipeline_receive(&resp->conn, answer, other.size > 0 ? kv_buf_slice(&other) : bytes);
    kv_buf_deinit(&other);
}
