/* Channels. The connection has the subscriptions (server/api/redis/resp_topics.c); the host counts
 * them by name, for PUBLISH and PUBSUB. The state machine has the counts of all nodes. */
#include "common/math/min_max.h"
#include "proto/gates.h"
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
    if (kind == KV_REDIS_PATTERN &&
        kv_prefixes_add(&host->patterns,
                        &topic->in_patterns,
                        kv_slice_of(name.data, kv_redis_glob_prefix(name))) != 0) {
        kv_names_remove(&host->topics[kind], &topic->name);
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
        if (topic->kind == KV_REDIS_PATTERN) {
            kv_prefixes_remove(&host->patterns, &topic->in_patterns);
        }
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
    int64_t n = 0;

    for (struct kv_prefixed *each = NULL;
         (each = kv_prefixes_next(&host->patterns, channel, each));) {
        const struct kv_redis_topic *topic =
            KV_CONTAINER_OF(each, struct kv_redis_topic, in_patterns);

        n += matches(topic->name.text, channel, steps) ? topic->n_subscribers : 0;
    }
    return n;
}

/* Tells whether the state machine counts, for all members. */
static bool is_wide(const struct kv_redis_call *call)
{
    enum { SUBSCRIBERS_VERSION = 12 };

    return call->host->is_of_machine ? call->version >= SUBSCRIBERS_VERSION : call->client->is_wide;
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
        publish->counts = is_wide(call);
    }
}

/* The reply has no count of a message that has skipped the log. */
void kv_redis_render_publish(const struct kv_redis_call *call,
                             const Kv__Reply *reply,
                             struct kv_redis_out *out)
{
    struct kv_redis_host *host = call->host;
    const struct kv_slice channel = call->words[1];
    const uint64_t steps_before = out->steps;
    int64_t n;

    host->lock(host->arg);
    n = kv_redis_is_variant(call, KV_REDIS_SHARDED)
            ? count_of(host, KV_REDIS_SHARD, channel)
            : count_of(host, KV_REDIS_CHANNEL, channel) +
                  count_by_patterns(host, channel, &out->steps);
    host->unlock(host->arg);
    /* Nothing pauses under the lock. */
    kv_fiber_step_by((out->steps - steps_before) / KV_REDIS_GLOB_FIBER_STEP);
    kv_redis_write_integer(out, (int64_t)kv_max_u64((uint64_t)n, reply->publish->receivers));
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

static Kv__Subscribers *ask_machine(struct kv_redis_call *call)
{
    static const Kv__SubscriberKind kinds[KV_REDIS_KINDS] = {
        [KV_REDIS_CHANNEL] = KV__SUBSCRIBER_KIND__OF_CHANNEL,
        [KV_REDIS_PATTERN] = KV__SUBSCRIBER_KIND__OF_PATTERN,
        [KV_REDIS_SHARD] = KV__SUBSCRIBER_KIND__OF_SHARD_CHANNEL};
    Kv__Subscribers *command =
        kv_redis_ask(call, KV__REQUEST__COMMAND_SUBSCRIBERS, &kv__subscribers__descriptor);

    if (command) {
        command->kind = kinds[kv_redis_topic_kind_of(call->command)];
    }
    return command;
}

/* The channels that PUBSUB CHANNELS has found. */
struct listing {
    struct kv_buf bytes;
    struct kv_redis_out out;
    size_t n;
};

static void begin_listing(const struct kv_redis_call *call, struct listing *ret_listing)
{
    *ret_listing = (struct listing){.out = {.to = &ret_listing->bytes, .protocol = call->protocol}};
    kv_buf_init(&ret_listing->bytes, KV_REPLY_FRAME_BYTES_MAX);
}

static void list(const struct kv_redis_call *call, struct kv_slice name, struct listing *listing)
{
    if (call->n_words == 2 || matches(call->words[2], name, &listing->out.steps)) {
        kv_redis_write_bulk(&listing->out, name);
        listing->n++;
    }
}

static void
end_listing(const struct kv_redis_call *call, struct listing *listing, struct kv_redis_out *out)
{
    const bool is_too_long =
        listing->out.status != 0 || listing->out.steps > KV_REDIS_MATCH_STEPS_MAX;

    if (listing->out.status == KV_NO_MEMORY && call->host->is_of_machine) {
        out->status = KV_NO_MEMORY;
    } else if (is_too_long && call->host->is_of_machine && call->version >= KV_SINCE_WHOLE_MULTI) {
        out->status = KV_TOO_LARGE; /* stops the script */
    } else if (is_too_long) {
        kv_redis_write_error(out,
                             "ERR too many channels to list: give a pattern that begins with "
                             "more of their name");
    } else {
        kv_redis_write_array(out, listing->n);
        kv_redis_write_raw(out, kv_buf_slice(&listing->bytes));
    }
    out->steps += kv_min_u64(listing->out.steps, KV_REDIS_MATCH_STEPS_MAX);
    kv_buf_deinit(&listing->bytes);
}

void kv_redis_translate_pubsub_channels(struct kv_redis_call *call)
{
    const struct kv_names *topics = &call->host->topics[kv_redis_topic_kind_of(call->command)];
    struct listing listing;

    if (call->n_words > 3) {
        kv_redis_write_error(call->out,
                             "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try "
                             "PUBSUB HELP.",
                             (int)call->words[1].size,
                             (const char *)call->words[1].data);
        return;
    }
    if (is_wide(call)) {
        const struct kv_slice pattern = call->n_words > 2 ? call->words[2] : kv_slice_str("");
        Kv__Subscribers *command = ask_machine(call);

        if (command) {
            command->lists = true;
            command->prefix =
                kv_proto_of_slice(kv_slice_of(pattern.data, kv_redis_glob_prefix(pattern)));
            call->is_long = true;
        }
        return;
    }
    begin_listing(call, &listing);
    call->host->lock(call->host->arg);
    for (const struct kv_name *name = NULL; (name = kv_names_next(topics, name));) {
        if (may_see(call->client, name->text)) {
            list(call, name->text, &listing);
        }
    }
    call->host->unlock(call->host->arg);
    end_listing(call, &listing, call->out);
}

void kv_redis_render_pubsub_channels(const struct kv_redis_call *call,
                                     const Kv__Reply *reply,
                                     struct kv_redis_out *out)
{
    struct listing listing;

    begin_listing(call, &listing);
    for (size_t i = 0; i < reply->subscribers->n_names; i++) {
        kv_fiber_step();
        list(call, kv_slice_of_proto(reply->subscribers->names[i]), &listing);
    }
    end_listing(call, &listing, out);
}

static void ask_counts(struct kv_redis_call *call)
{
    Kv__Subscribers *command = ask_machine(call);

    if (command) {
        command->names = kv_redis_alloc(call, call->n_words * sizeof *command->names);
    }
    for (uint32_t i = 2; command && command->names && i < call->n_words; i++) {
        command->names[command->n_names++] = kv_redis_bytes(call, i);
    }
}

void kv_redis_render_pubsub_numsub(const struct kv_redis_call *call,
                                   const Kv__Reply *reply,
                                   struct kv_redis_out *out)
{
    kv_redis_write_array(out, 2 * reply->subscribers->n_counts);
    for (size_t i = 0; i < reply->subscribers->n_counts; i++) {
        kv_redis_write_bulk(out, call->words[i + 2]);
        kv_redis_write_integer(out, (int64_t)reply->subscribers->counts[i]);
    }
}

void kv_redis_translate_pubsub_numsub(struct kv_redis_call *call)
{
    const enum kv_redis_topic_kind kind = kv_redis_topic_kind_of(call->command);

    if (is_wide(call)) {
        ask_counts(call);
        return;
    }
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

    if (is_wide(call)) {
        (void)ask_machine(call);
        return;
    }
    call->host->lock(call->host->arg);
    n = call->host->topics[KV_REDIS_PATTERN].n;
    call->host->unlock(call->host->arg);
    kv_redis_write_integer(call->out, (int64_t)n);
}

void kv_redis_render_pubsub_numpat(const struct kv_redis_call *call,
                                   const Kv__Reply *reply,
                                   struct kv_redis_out *out)
{
    (void)call;
    kv_redis_write_integer(out, (int64_t)reply->subscribers->patterns);
}
