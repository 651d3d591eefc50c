/* Channels. The connection has the subscriptions (server/api/redis/resp_topics.c); the host counts
 * them by name, for PUBLISH and PUBSUB. */
#include "proto/redis/access.h"
#include "proto/redis/glob.h"
#include "proto/redis/shards.h"

#include <stdlib.h>
#include <string.h>

/* ---------------------------------------------------------------- the host's table */

static struct kv_redis_topic *
find_topic(const struct kv_redis_host *host, enum kv_redis_topic_kind kind, struct kv_slice name)
{
    return (struct kv_redis_topic *)kv_names_find(&host->topics[kind], 0, name);
}

static struct kv_redis_topic *
make_topic(struct kv_redis_host *host, enum kv_redis_topic_kind kind, struct kv_slice name)
{
    struct kv_redis_topic *topic = calloc(1, sizeof *topic + name.size);

    if (!topic) {
        return NULL;
    }
    memcpy(topic->text, name.data, name.size);
    topic->name.text = kv_slice_of(topic->text, name.size);
    topic->kind = kind;
    if (kv_names_add(&host->topics[kind], &topic->name) != 0) {
        free(topic);
        return NULL;
    }
    return topic;
}

struct kv_redis_topic *
kv_redis_topic_add(struct kv_redis_host *host, enum kv_redis_topic_kind kind, struct kv_slice name)
{
    struct kv_redis_topic *topic;

    host->lock(host->arg);
    topic = find_topic(host, kind, name);
    topic = topic ? topic : make_topic(host, kind, name);
    if (topic) {
        topic->n_subscribers++;
    }
    host->unlock(host->arg);
    return topic;
}

void kv_redis_topic_remove(struct kv_redis_host *host, struct kv_redis_topic *topic)
{
    host->lock(host->arg);
    if (--topic->n_subscribers == 0) {
        kv_names_remove(&host->topics[topic->kind], &topic->name);
        free(topic);
    }
    host->unlock(host->arg);
}

/* Under the host's lock, here and below. */
static int64_t
count_of(const struct kv_redis_host *host, enum kv_redis_topic_kind kind, struct kv_slice name)
{
    const struct kv_redis_topic *topic = find_topic(host, kind, name);

    return topic ? topic->n_subscribers : 0;
}

/* When *steps has reached its limit, the literal start of the pattern decides alone. */
static bool matches(struct kv_slice pattern, struct kv_slice name, uint64_t *steps)
{
    const size_t literal = kv_redis_glob_prefix(pattern);

    if (name.size == 0 || !kv_slice_has_prefix(name, kv_slice_of(pattern.data, literal))) {
        return name.size == 0 && pattern.size == 0;
    }
    *steps += (uint64_t)(pattern.size - literal) * (name.size - literal);
    return *steps > KV_REDIS_MATCH_STEPS_MAX || kv_redis_glob(pattern, name);
}

static int64_t
count_by_patterns(const struct kv_redis_host *host, struct kv_slice channel, uint64_t *steps)
{
    const struct kv_names *patterns = &host->topics[KV_REDIS_PATTERN];
    int64_t n = 0;

    for (const struct kv_name *name = NULL; (name = kv_names_next(patterns, name));) {
        if (matches(name->text, channel, steps)) {
            n += ((const struct kv_redis_topic *)name)->n_subscribers;
        }
    }
    return n;
}

/* ---------------------------------------------------------------- publish, spublish */

void kv_redis_translate_publish(struct kv_redis_call *call)
{
    Kv__Publish *publish =
        kv_redis_ask(call, KV__REQUEST__COMMAND_PUBLISH, &kv__publish__descriptor);

    if (publish) {
        publish->topic = kv_redis_bytes(call, 1);
        publish->payload = kv_redis_bytes(call, 2);
        publish->sharded = kv_redis_is_variant(call, KV_REDIS_SHARDED);
        publish->transient = publish->sharded || !call->client->lacks_channels;
    }
}

/* Counts the subscribers of this node. */
void kv_redis_render_publish(const struct kv_redis_call *call,
                             const Kv__Reply *reply,
                             struct kv_redis_out *out)
{
    struct kv_redis_host *host = call->host;
    const struct kv_slice channel = call->words[1];
    const uint64_t steps_before = out->steps;
    int64_t n;

    (void)reply;
    host->lock(host->arg);
    n = kv_redis_is_variant(call, KV_REDIS_SHARDED)
            ? count_of(host, KV_REDIS_SHARD, channel)
            : count_of(host, KV_REDIS_CHANNEL, channel) +
                  count_by_patterns(host, channel, &out->steps);
    host->unlock(host->arg);
    /* Nothing pauses under the lock. */
    kv_fiber_step_by((out->steps - steps_before) / KV_REDIS_GLOB_FIBER_STEP);
    kv_redis_write_integer(out, n);
}

/* ---------------------------------------------------------------- subscribe and its kin */

enum kv_redis_topic_kind kv_redis_topic_kind_of(const struct kv_redis_command *command)
{
    if (command->variant & KV_REDIS_PATTERNS) {
        return KV_REDIS_PATTERN;
    }
    return command->variant & KV_REDIS_SHARDED ? KV_REDIS_SHARD : KV_REDIS_CHANNEL;
}

/* The connection does it, and answers. */
void kv_redis_translate_subscribe(struct kv_redis_call *call)
{
    call->is_pattern = kv_redis_topic_kind_of(call->command) == KV_REDIS_PATTERN;
    if (kv_redis_is_variant(call, KV_REDIS_ENDS)) {
        call->topics = KV_REDIS_UNSUBSCRIBES;
    } else if (kv_redis_admit_channels(call) && kv_redis_route_channels(call)) {
        call->topics = KV_REDIS_SUBSCRIBES;
    }
}

bool kv_redis_may_now(struct kv_redis_call *call)
{
    if (call->client->n_topics == 0 || call->protocol > 2 ||
        kv_redis_has_trait(call->command, KV_REDIS_CHANGES_TOPICS | KV_REDIS_RUNS_SUBSCRIBED)) {
        return true;
    }
    kv_redis_write_error(call->out,
                         "ERR Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / "
                         "QUIT / RESET are allowed in this context",
                         call->command->name);
    return false;
}

/* ---------------------------------------------------------------- pubsub */

/* A user learns nothing of channels to which it may not subscribe. */
static bool may_see(const struct kv_redis_client *client, struct kv_slice channel)
{
    const struct kv_need need = kv_need_of_topic(channel, false);

    return client->users.mode != KV__AUTH_MODE__AUTH_ON || client->user.is_root ||
           (client->user.name && client->host->has_right(&client->user, &need));
}

void kv_redis_translate_pubsub_channels(struct kv_redis_call *call)
{
    const struct kv_names *topics = &call->host->topics[kv_redis_topic_kind_of(call->command)];
    struct kv_buf listed;
    struct kv_redis_out names = {.to = &listed, .protocol = call->protocol};
    size_t n = 0;

    if (call->n_words > 3) {
        kv_redis_write_error(call->out,
                             "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try "
                             "PUBSUB HELP.",
                             (int)call->words[1].size,
                             (const char *)call->words[1].data);
        return;
    }
    kv_buf_init(&listed, KV_REPLY_FRAME_BYTES_MAX);
    call->host->lock(call->host->arg);
    for (const struct kv_name *name = NULL; (name = kv_names_next(topics, name));) {
        if (may_see(call->client, name->text) &&
            (call->n_words == 2 || matches(call->words[2], name->text, &names.steps))) {
            kv_redis_write_bulk(&names, name->text);
            n++;
        }
    }
    call->host->unlock(call->host->arg);
    if (names.status != 0 || names.steps > KV_REDIS_MATCH_STEPS_MAX) {
        kv_redis_write_error(call->out,
                             "ERR too many channels to list: give a pattern that begins with "
                             "more of their name");
    } else {
        kv_redis_write_array(call->out, n);
        kv_redis_write_raw(call->out, kv_slice_of(listed.data, listed.size));
    }
    kv_buf_deinit(&listed);
}

void kv_redis_translate_pubsub_numsub(struct kv_redis_call *call)
{
    const enum kv_redis_topic_kind kind = kv_redis_topic_kind_of(call->command);

    kv_redis_write_array(call->out, 2 * ((size_t)call->n_words - 2));
    for (uint32_t i = 2; i < call->n_words; i++) {
        int64_t n = 0;

        if (may_see(call->client, call->words[i])) {
            call->host->lock(call->host->arg);
            n = count_of(call->host, kind, call->words[i]);
            call->host->unlock(call->host->arg);
        }
        kv_redis_write_bulk(call->out, call->words[i]);
        kv_redis_write_integer(call->out, n);
    }
}

void kv_redis_translate_pubsub_numpat(struct kv_redis_call *call)
{
    size_t n;

    call->host->lock(call->host->arg);
    n = call->host->topics[KV_REDIS_PATTERN].n;
    call->host->unlock(call->host->arg);
    kv_redis_write_integer(call->out, (int64_t)n);
}
