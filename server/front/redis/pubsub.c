/* Channels: topics of kvd. The connection has the subscriptions (server/net/resp_topics.c). */
#include "server/front/redis/command.h"
#include "server/front/redis/glob.h"

/* Subscriptions of this node that get a message to this channel. */
static int64_t count_receivers(struct kv_redis_host *host, struct kv_slice channel)
{
    int64_t n = 0;

    host->lock(host->arg);
    for (const struct kv_redis_topic *topic = host->topics; topic; topic = topic->next) {
        n += topic->is_pattern ? kv_redis_glob(topic->name, channel)
                               : kv_slice_equal(topic->name, channel);
    }
    host->unlock(host->arg);
    return n;
}

void kv_redis_translate_publish(struct kv_redis_call *call)
{
    Kv__Publish *publish =
        kv_redis_ask(call, KV__REQUEST__COMMAND_PUBLISH, &kv__publish__descriptor);

    if (publish) {
        publish->topic = kv_redis_bytes(call, 1);
        publish->payload = kv_redis_bytes(call, 2);
    }
}

void kv_redis_render_publish(const struct kv_redis_call *call,
                             const Kv__Reply *reply,
                             struct kv_redis_out *out)
{
    (void)reply;
    kv_redis_write_integer(out, count_receivers(call->host, call->words[1]));
}

/* subscribe, psubscribe, unsubscribe, punsubscribe: the connection does it, and answers. */
void kv_redis_translate_subscribe(struct kv_redis_call *call)
{
    const char *name = call->command->name;

    call->is_pattern = name[0] == 'p';
    call->topics = name[call->is_pattern] == 'u' ? KV_REDIS_UNSUBSCRIBES : KV_REDIS_SUBSCRIBES;
}

bool kv_redis_may_now(struct kv_redis_call *call)
{
    const char *name = call->command->name;

    if (call->client->n_topics == 0 || call->protocol > 2 ||
        call->command->translate == kv_redis_translate_subscribe ||
        kv_redis_word_is(kv_slice_str(name), "quit") ||
        kv_redis_word_is(kv_slice_str(name), "reset") ||
        kv_redis_word_is(kv_slice_str(name), "ping")) {
        return true;
    }
    kv_redis_write_error(call->out,
                         "ERR Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / "
                         "QUIT / RESET are allowed in this context",
                         name);
    return false;
}
