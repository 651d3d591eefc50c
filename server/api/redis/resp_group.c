/* A pipeline that alternates reads and writes would take a commit for each run of writes (RE2). So
 * the commands that are there already become one group (proto/redis/group.c). */
#include "server/api/redis/resp_conn.h"

struct gathered {
    struct kv_redis_call *calls[KV_PIPELINE_GROUP_MAX];
    uint32_t n, n_max;
    size_t bytes; /* of the input, after the first command */
    bool is_mixed;
};

/* Looks at the commands that follow, up to the first one that must go alone. */
static void gather(struct resp_conn *resp, struct kv_slice rest, struct gathered *gathered)
{
    const struct kv_redis_call *first = gathered->calls[0];
    const size_t most = rest.size < KV_PIPELINE_GROUP_BYTES ? rest.size : KV_PIPELINE_GROUP_BYTES;

    while (gathered->n < gathered->n_max) {
        const struct kv_slice in = {rest.data + gathered->bytes, most - gathered->bytes};
        struct kv_redis_reader reader = {0};
        struct kv_error error;
        enum kv_command_class cls;
        struct kv_redis_words words = {0};
        const int64_t size = kv_redis_read(&reader, in, first->arena, &words, &error);
        struct kv_redis_call *call = size > 0 ? kv_redis_translate_ahead(first, &words) : NULL;

        if (!call) {
            /* It is read again, and may have a password. */
            kv_crypto_cleanse((void *)(uintptr_t)words.bytes.data, words.bytes.size);
            return;
        }
        cls = kv_pipeline_may_join(&resp->pipeline, call->request);
        if (cls == KV_COMMAND_NONE) {
            return;
        }
        gathered->calls[gathered->n++] = call;
        gathered->bytes += (size_t)size;
        gathered->is_mixed = gathered->is_mixed || cls != resp->pipeline.decoded.cls;
    }
}

struct kv_redis_call *
kv_resp_group(struct resp_conn *resp, struct kv_redis_call *first, struct kv_slice *rest)
{
    const uint32_t room = kv_pipeline_gains_from_group(&resp->pipeline) && kv_redis_may_group(first)
                              ? kv_pipeline_group_room(&resp->pipeline)
                              : 0;
    struct gathered gathered;
    struct kv_redis_call *group;

    if (room == 0) {
        return first;
    }
    gathered = (struct gathered){.calls = {first}, .n = 1, .n_max = room};
    gather(resp, *rest, &gathered);
    group = gathered.is_mixed ? kv_redis_group(gathered.calls, gathered.n) : NULL;
    if (!group) {
        return first;
    }
    for (uint32_t i = 1; i < gathered.n; i++) {
        kv_redis_monitor(gathered.calls[i]);
    }
    kv_stats_add(&resp->conn.thread->stats.requests, gathered.n - 1);
    *rest = kv_slice_of(rest->data + gathered.bytes, rest->size - gathered.bytes);
    kv_decoded_request_init(&resp->pipeline.decoded, group->request);
    resp->pipeline.decoded.cls = KV_COMMAND_WRITE;
    return group;
}

void kv_resp_group_tally(struct resp_conn *resp,
                         const struct kv_redis_group *group,
                         struct kv_slice answers,
                         uint64_t duration_ns)
{
    const uint8_t *at = answers.data;

    for (uint32_t i = 0; i < group->n; i++) {
        const struct kv_redis_member *member = &group->members[i];

        kv_redis_tally_add(&kv_resp_thread_of(resp->conn.thread)->tally,
                           member->call,
                           kv_slice_of(at, member->answer_bytes),
                           duration_ns);
        at += member->answer_bytes;
    }
}

void kv_resp_group_split(struct resp_conn *resp,
                         const struct kv_redis_group *group,
                         struct kv_net_batch *batch)
{
    resp->split = (struct resp_split){.group = group, .batch = batch};
    atomic_fetch_add_explicit(&batch->references, 1, memory_order_relaxed);
    kv_pipeline_shorten_groups(&resp->pipeline, group->n);
}

struct kv_redis_call *kv_resp_group_next(struct resp_conn *resp)
{
    struct resp_split *split = &resp->split;
    struct kv_redis_call *call;

    if (split->next == split->group->n) {
        kv_resp_group_forget(resp);
        return NULL;
    }
    call = split->group->members[split->next++].call;
    kv_decoded_request_init(&resp->pipeline.decoded, call->request);
    resp->pipeline.decoded.cls = kv_command_classify(call->request);
    return call;
}

void kv_resp_group_forget(struct resp_conn *resp)
{
    if (resp->split.group) {
        kv_net_batch_recycle(resp->split.batch);
        resp->split.group = NULL;
    }
}
