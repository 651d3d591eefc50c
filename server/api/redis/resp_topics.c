/* Subscriptions of redis clients: each channel or pattern is an op of the node
 * (node/subscriptions/push.h). Its first item says that later messages will come, and only then is
 * the client answered. UNSUBSCRIBE is answered when the op has ended. */
#include "proto/bytes.h"
#include "proto/redis/glob.h"
#include "proto/redis/shards.h"
#include "server/api/redis/resp_conn.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* As much as there is: what the client does not take is bounded by the connection's room. */
#define TOPIC_CREDIT (1ULL << 62)
/* The answer to a write may be lost with its leader. Its pushes wait no longer than this. */
#define CAUSE_WAIT_NS UINT64_C(1000000000)

struct resp_topic {
    struct kv_name name;           /* first; in resp->topics until UNSUBSCRIBE; scope: its kind */
    struct kv_redis_topic *shared; /* NULL: UNSUBSCRIBE has come */
    struct kv_dlink link;          /* in resp->of_kind */
    struct kv_net_request *request;
    uint64_t place, end_place; /* of the answers to SUBSCRIBE and UNSUBSCRIBE */
    uint32_t count, end_count; /* in these answers */
    bool has_end_place;
    bool is_awaited; /* its end counts in resp->n_changes */
    bool is_alone;   /* its command has no other name */
    bool is_answered;
    bool is_refused; /* with an error in place of that answer */
    uint8_t text[];
};

/* By enum kv_redis_topic_kind. */
static const struct {
    const char *subscribe, *unsubscribe, *message;
    enum kv_listening listens;
} kinds[] = {
    {"subscribe", "unsubscribe", "message", KV_LISTENS_TO_CHANNEL},
    {"psubscribe", "punsubscribe", "pmessage", KV_LISTENS_TO_PATTERN},
    {"ssubscribe", "sunsubscribe", "smessage", KV_LISTENS_TO_SHARD},
};

/* ---------------------------------------------------------------- pushes */

static bool awaits_cause(const struct resp_conn *resp)
{
    return resp->conn.thread->now_ns < resp->cause_due_ns &&
           !kv_pipeline_has_left(&resp->conn, resp->cause_place);
}

void kv_resp_push_after(struct resp_conn *resp, uint64_t place)
{
    if (resp->early.size == 0 || kv_pipeline_has_left(&resp->conn, resp->cause_place)) {
        resp->cause_due_ns = resp->conn.thread->now_ns + CAUSE_WAIT_NS;
    }
    resp->cause_place = place;
}

static bool is_amid_subscribe(const struct resp_conn *resp)
{
    const struct kv_redis_call *call = resp->paused.call;

    return call && call->topics == KV_REDIS_SUBSCRIBES && call->options > 0;
}

/* Tells whether a push would precede its cause, come between the answers of one SUBSCRIBE, or
 * follow a command that has not gone. */
static bool would_wait(const struct resp_conn *resp)
{
    return resp->sync || awaits_cause(resp) || kv_resp_holds_messages(resp) ||
           is_amid_subscribe(resp) ||
           (kv_pipeline_holds_answers(&resp->conn) && kv_pipeline_has_queued(&resp->conn));
}

/* T11: a push never passes an answer that the connection has received before it. */
struct resp_push kv_resp_push_begin(struct resp_conn *resp)
{
    struct kv_buf *to = &resp->conn.out.small;

    if (resp->early.size > 0 || would_wait(resp)) {
        to = &resp->early;
    } else if (kv_pipeline_holds_answers(&resp->conn)) {
        to = kv_pipeline_begin_answer(&resp->conn);
    }
    return (struct resp_push){{.to = to, .protocol = resp->client.protocol}, to->size};
}

void kv_resp_push_end(struct resp_conn *resp, const struct resp_push *push)
{
    const struct kv_output *out = &resp->conn.out;
    int status = push->out.status;

    if (status == 0 && push->out.to != &out->small && push->out.to != &resp->early) {
        status = kv_pipeline_end_answer(&resp->conn, push->out.to, push->at);
    }
    if (status == 0 &&
        out->small.size - out->small_done + out->shared_bytes > KV_CHANNEL_UNREAD_BYTES_MAX) {
        status = KV_TOO_LARGE;
    }
    kv_conn_put(&resp->conn, status);
}

void kv_resp_push_early(struct resp_conn *resp)
{
    struct kv_buf early = resp->early;
    struct resp_push push;

    if (early.size == 0 || would_wait(resp) || !kv_conn_is_open(&resp->conn)) {
        return;
    }
    kv_buf_init(&resp->early, early.max_size);
    push = kv_resp_push_begin(resp);
    kv_redis_write_raw(&push.out, kv_buf_slice(&early));
    kv_resp_push_end(resp, &push);
    kv_buf_deinit(&early);
}

/* The end of the item is sent from the memory that all subscribers share. */
static void
write_shared(struct resp_conn *resp, struct kv_redis_out *out, struct kv_shared *item, size_t size)
{
    char head[32];

    (void)snprintf(head, sizeof head, "$%zu\r\n", size);
    kv_redis_write_raw(out, kv_slice_str(head));
    if (out->status == 0) {
        out->status = kv_conn_put_shared(&resp->conn, item, item->size - size);
    }
    kv_redis_write_raw(out, kv_slice_str("\r\n"));
}

static void
push_message(struct resp_conn *resp, const struct resp_topic *topic, struct kv_shared *item)
{
    const struct kv_push message = kv_push_of(kv_slice_of(item->data, item->size));
    const bool is_pattern = topic->name.scope == KV_REDIS_PATTERN;
    struct resp_push push = kv_resp_push_begin(resp);
    const size_t capacity = push.out.to->capacity;
    bool has_grown;

    kv_redis_write_push(&push.out, is_pattern ? 4 : 3);
    kv_redis_write_string(&push.out, kinds[topic->name.scope].message);
    if (is_pattern) {
        kv_redis_write_bulk(&push.out, topic->name.text);
    }
    kv_redis_write_bulk(&push.out, message.name);
    if (message.payload.size >= KV_NET_LARGE_BYTES && push.out.to == &resp->conn.out.small) {
        write_shared(resp, &push.out, item, message.payload.size);
        has_grown = true;
    } else {
        kv_redis_write_bulk(&push.out, message.payload);
        has_grown = push.out.to->size > capacity && push.out.to->size >= KV_NET_LARGE_BYTES;
    }
    kv_resp_push_end(resp, &push);
    /* All backlogs grow in the same turn. */
    if (has_grown && kv_conn_is_open(&resp->conn)) {
        kv_relief_backlog_grew(&resp->conn);
    }
}

/* ---------------------------------------------------------------- answers */

/* Puts the answer into its place, which ends it. Takes the bytes. */
static int end_place(struct resp_conn *resp, uint64_t place, struct kv_buf *bytes, int status)
{
    status = status ? status : kv_pipeline_end_place(&resp->conn, place, kv_buf_slice(bytes));
    kv_buf_deinit(bytes);
    if (status != 0) {
        kv_conn_put(&resp->conn, status);
    }
    return status;
}

/* name NULL: nil. */
static void
write_change(struct kv_redis_out *out, const char *verb, const struct kv_slice *name, size_t count)
{
    kv_redis_write_push(out, 3);
    kv_redis_write_string(out, verb);
    if (name) {
        kv_redis_write_bulk(out, *name);
    } else {
        kv_redis_write_nil(out);
    }
    kv_redis_write_integer(out, (int64_t)count);
}

static int answer_change(struct resp_conn *resp,
                         uint64_t place,
                         const char *verb,
                         const struct kv_slice *name,
                         size_t count)
{
    struct kv_buf bytes;
    struct kv_redis_out out = {.to = &bytes, .protocol = resp->client.protocol};

    kv_buf_init(&bytes, KV_REPLY_FRAME_BYTES_MAX);
    write_change(&out, verb, name, count);
    return end_place(resp, place, &bytes, out.status);
}

static void write_error(struct kv_redis_out *out, int status, const char *message)
{
    if (status == KV_PERMISSION || status == KV_UNAUTHENTICATED) {
        kv_redis_write_channel_error((Kv__Code)-status, out);
    } else {
        kv_redis_write_error(out, "%s %s", status == KV_QUOTA ? "OOM" : "ERR", message);
    }
}

static int answer_error(struct resp_conn *resp, uint64_t place, int status, const char *message)
{
    struct kv_buf bytes;
    struct kv_redis_out out = {.to = &bytes, .protocol = resp->client.protocol};

    kv_buf_init(&bytes, KV_REQUEST_BYTES_MAX);
    write_error(&out, status, message);
    return end_place(resp, place, &bytes, out.status);
}

static void note_answered(struct resp_conn *resp, struct resp_topic *topic, bool is_refused)
{
    topic->is_answered = true;
    topic->is_refused = is_refused;
    resp->n_changes--;
}

static void confirm(struct resp_conn *resp, struct resp_topic *topic)
{
    if (!topic->is_answered) {
        note_answered(resp, topic, false);
        (void)answer_change(resp,
                            topic->place,
                            kinds[topic->name.scope].subscribe,
                            &topic->name.text,
                            topic->count);
        kv_resp_push_early(resp);
    }
}

/* ---------------------------------------------------------------- subscribe, unsubscribe */

static struct resp_topic *
find(struct resp_conn *resp, enum kv_redis_topic_kind kind, struct kv_slice name)
{
    return (struct resp_topic *)kv_names_find(&resp->topics, kind, name);
}

/* Answers count the shards apart from channels and patterns. */
static uint32_t count_of(const struct resp_conn *resp, enum kv_redis_topic_kind kind)
{
    const uint32_t n_shards = resp->client.n_of_kind[KV_REDIS_SHARD];

    return kind == KV_REDIS_SHARD ? n_shards : resp->client.n_topics - n_shards;
}

static struct resp_topic *
add_topic(struct resp_conn *resp, enum kv_redis_topic_kind kind, struct kv_slice name)
{
    struct resp_topic *topic = calloc(1, sizeof *topic + name.size);

    if (!topic) {
        return NULL;
    }
    memcpy(topic->text, name.data, name.size);
    topic->name = (struct kv_name){.scope = kind, .text = kv_slice_of(topic->text, name.size)};
    topic->shared = kv_redis_topic_add(resp->client.host, kind, name);
    if (!topic->shared || kv_names_add(&resp->topics, &topic->name) != 0) {
        if (topic->shared) {
            kv_redis_topic_remove(resp->client.host, topic->shared);
        }
        free(topic);
        return NULL;
    }
    kv_dlist_append(&resp->of_kind[kind], &topic->link);
    resp->client.n_topics++;
    resp->client.n_of_kind[kind]++;
    topic->count = count_of(resp, kind);
    return topic;
}

int kv_resp_listen(struct resp_conn *resp,
                   struct kv_net_batch *batch,
                   const struct resp_listening *listening,
                   struct kv_net_request **ret_request,
                   struct kv_error *ret_error)
{
    const bool is_tracker = listening->listens >= KV_LISTENS_TO_READ_KEYS;
    struct {
        Kv__Request request;
        Kv__Subscribe subscribe;
    } *asked = kv_arena_alloc(&batch->arena, sizeof *asked + listening->topic.size);
    struct kv_decoded_request decoded;

    if (!asked) {
        return kv_error_set(ret_error, KV_BUSY, "the server has no memory for a subscription");
    }
    kv__request__init(&asked->request);
    kv__subscribe__init(&asked->subscribe);
    asked->request.command_case = KV__REQUEST__COMMAND_SUBSCRIBE;
    asked->request.subscribe = &asked->subscribe;
    asked->request.serializable = is_tracker;
    asked->subscribe.topic = kv_proto_of(asked + 1, listening->topic.size);
    if (listening->topic.size > 0) {
        memcpy(asked + 1, listening->topic.data, listening->topic.size);
    }
    asked->subscribe.pattern = listening->listens == KV_LISTENS_TO_PATTERN;
    asked->subscribe.credit = TOPIC_CREDIT;
    asked->subscribe.require_leader_ms = is_tracker ? KV_TRACKING_LEADER_MS : 0;
    kv_decoded_request_init(&decoded, &asked->request);
    decoded.bytes = kv_slice_of(asked + 1, listening->topic.size);
    decoded.cls = KV_COMMAND_SUBSCRIBE;
    if (asked->subscribe.pattern) {
        kv_judge_request(&kv_net_thread_status(resp->conn.thread)->settings, false, &decoded);
    }
    if (decoded.status == 0) {
        decoded.status =
            kv_net_subscription_submit(&resp->conn, batch, &decoded, 0, NULL, ret_request);
    }
    if (decoded.status == 0) {
        /* The core gets the batch later. */
        (*ret_request)->op.listens = (uint8_t)listening->listens;
        (*ret_request)->owner = listening->owner;
    }
    *ret_error = decoded.error;
    return ret_error->status = decoded.status;
}

static int submit(struct resp_conn *resp,
                  struct kv_net_batch *batch,
                  struct resp_topic *topic,
                  struct kv_error *ret_error)
{
    struct resp_listening listening = {kinds[topic->name.scope].listens, topic->name.text, topic};
    struct kv_buf pattern;
    int status = 0;

    if (listening.topic.size > KV_CHANNEL_BYTES_MAX) {
        return kv_error_set(ret_error,
                            KV_TOO_LARGE,
                            "the name has %zu bytes, the limit is %u",
                            listening.topic.size,
                            KV_CHANNEL_BYTES_MAX);
    }
    kv_buf_init(&pattern, KV_KEY_BYTES_MAX);
    if (listening.listens == KV_LISTENS_TO_PATTERN && listening.topic.size == 0) {
        listening.listens = KV_LISTENS_TO_CHANNEL;
    } else if (listening.listens == KV_LISTENS_TO_PATTERN &&
               listening.topic.size <= KV_GLOB_BYTES_MAX) {
        status = kv_redis_glob_to_topic(listening.topic, &pattern);
        listening.topic = kv_buf_slice(&pattern);
    }
    status = status ? kv_error_set(ret_error, KV_TOO_LARGE, "the pattern is too large")
                    : kv_resp_listen(resp, batch, &listening, &topic->request, ret_error);
    kv_buf_deinit(&pattern);
    return status;
}

/* The topic is freed when its op has ended. Returns whether that end is on its way. */
static bool leave(struct resp_conn *resp, struct resp_topic *topic)
{
    struct kv_error error;

    resp->client.n_topics--;
    resp->client.n_of_kind[topic->name.scope]--;
    kv_names_remove(&resp->topics, &topic->name);
    kv_dlist_remove(&resp->of_kind[topic->name.scope], &topic->link);
    kv_redis_topic_remove(resp->client.host, topic->shared);
    topic->shared = NULL;
    topic->is_awaited =
        topic->request && kv_net_request_tell(topic->request, KV_ITEM_CANCEL, 0, &error) == 0;
    resp->n_changes += topic->is_awaited;
    return topic->is_awaited;
}

static void note_leader(struct resp_conn *resp)
{
    const struct kv_node_status *status = kv_net_thread_status(resp->conn.thread);

    resp->follows_leader = true;
    resp->leader_id = status->leader_id;
    resp->leader_term = status->term;
}

/* Finds the subscription that gets changes of the master. Lettuce follows a Sentinel by the pattern
 * "*". Other clients with that pattern expect only what programs publish. */
static const struct resp_topic *find_switch_topic(struct resp_conn *resp)
{
    const struct resp_topic *topic =
        find(resp, KV_REDIS_CHANNEL, kv_slice_str(KV_REDIS_SWITCH_CHANNEL));

    if (!topic && strstr(resp->client.library, "Lettuce")) {
        return find(resp, KV_REDIS_PATTERN, kv_slice_str("*"));
    }
    return topic;
}

void kv_resp_tell_leader(struct resp_conn *resp)
{
    const struct kv_node_status *status = kv_net_thread_status(resp->conn.thread);
    struct kv_redis_out out = {.to = &resp->conn.out.small, .protocol = resp->client.protocol};
    const struct resp_topic *topic;

    if (status->leader_id == 0 ||
        (status->leader_id == resp->leader_id && status->term == resp->leader_term)) {
        return;
    }
    topic = find_switch_topic(resp);
    resp->follows_leader = topic != NULL;
    /* The answer to SUBSCRIBE leaves first. */
    if (topic && kv_pipeline_has_left(&resp->conn, topic->place) &&
        !kv_pipeline_is_in_pieces(&resp->conn)) {
        kv_redis_write_switch(
            &resp->client, resp->leader_id, topic->name.scope == KV_REDIS_PATTERN, &out);
        note_leader(resp);
        kv_conn_put(&resp->conn, out.status);
    }
}

static int subscribe(struct resp_conn *resp,
                     enum kv_redis_topic_kind kind,
                     struct kv_slice name,
                     bool is_alone)
{
    struct kv_net_batch *batch = kv_net_thread_batch(resp->conn.thread);
    struct resp_topic *topic;
    struct kv_error error;
    uint64_t place;

    if (!batch || kv_pipeline_open_place(&resp->conn, &place) != 0) {
        return KV_NO_MEMORY;
    }
    if (!is_alone) {
        resp->held_until = place + 1;
    }
    if (find(resp, kind, name)) {
        return answer_change(resp, place, kinds[kind].subscribe, &name, count_of(resp, kind));
    }
    topic = add_topic(resp, kind, name);
    if (!topic) {
        return KV_NO_MEMORY;
    }
    topic->place = place;
    topic->is_alone = is_alone;
    if (topic == find_switch_topic(resp)) {
        note_leader(resp);
        /* Jedis asks once before it subscribes, and that answer may be outdated by now. */
        if (resp->client.named_master_id != 0) {
            resp->leader_id = resp->client.named_master_id;
        }
    }
    if (submit(resp, batch, topic, &error) == 0) {
        resp->n_changes++;
        return 0;
    }
    (void)leave(resp, topic);
    free(topic);
    return answer_error(resp, place, error.status, error.message);
}

/* name NULL: the connection has none of this kind. */
static int
unsubscribe(struct resp_conn *resp, enum kv_redis_topic_kind kind, const struct kv_slice *name)
{
    struct resp_topic *topic = name ? find(resp, kind, *name) : NULL;
    uint64_t place;
    const int status = kv_pipeline_open_place(&resp->conn, &place);

    if (status != 0) {
        return status;
    }
    if (topic && leave(resp, topic)) {
        topic->has_end_place = true;
        topic->end_place = place;
        topic->end_count = count_of(resp, kind);
        return 0;
    }
    return answer_change(resp, place, kinds[kind].unsubscribe, name, count_of(resp, kind));
}

static struct resp_topic *oldest(const struct resp_conn *resp, enum kv_redis_topic_kind kind)
{
    return KV_DLIST_FIRST(&resp->of_kind[kind], struct resp_topic, link);
}

/* call->options: an earlier turn has done a part. */
static int
unsubscribe_all(struct resp_conn *resp, struct kv_net_batch *batch, struct kv_redis_call *call)
{
    const enum kv_redis_topic_kind kind = kv_redis_topic_kind_of(call->command);
    int status = 0;

    if (!oldest(resp, kind) && call->options == 0) {
        return unsubscribe(resp, kind, NULL);
    }
    call->options = 1;
    for (size_t n = 0; n < KV_REDIS_TURN_TOPICS && oldest(resp, kind) && status == 0; n++) {
        status = unsubscribe(resp, kind, &oldest(resp, kind)->name.text);
    }
    if (status == 0 && oldest(resp, kind)) {
        kv_resp_pause(resp, &(struct resp_paused){.call = call, .batch = batch});
    }
    return status;
}

/* The node reports the connection's subscriptions from now on. */
static void note_trial(struct resp_conn *resp, const struct kv_redis_call *call)
{
    const struct kv_shard_table *table = resp->conn.thread->shards;
    const bool has_any_slot =
        table && table->is_linked && kv_redis_topic_kind_of(call->command) != KV_REDIS_SHARD;
    const char *fault = table && !kv_shard_table_is_on(table) && !has_any_slot
                            ? kv_redis_subscriber_fault(call, &table->homes)
                            : NULL;

    if (fault) {
        resp->conn.room->listener.unrouted_name = fault;
    }
}

/* call->options: how many names earlier turns have done. */
int kv_resp_change_topics(struct resp_conn *resp,
                          struct kv_net_batch *batch,
                          struct kv_redis_call *call)
{
    const enum kv_redis_topic_kind kind = kv_redis_topic_kind_of(call->command);
    size_t n = 0, pattern_bytes = 0;
    int status = 0;

    resp->paused.call = NULL;
    /* An earlier PUBLISH or PUBSUB of this connection must meet the former subscriptions. */
    if (kv_pipeline_has_sent(&resp->conn)) {
        kv_resp_pause(resp, &(struct resp_paused){.call = call, .batch = batch});
        return 0;
    }
    if (call->topics == KV_REDIS_SUBSCRIBES && call->options == 0) {
        note_trial(resp, call);
    }
    /* The batch, in which the words lie, may be sent meanwhile. */
    kv_pipeline_hold_batch(batch);
    if (call->topics == KV_REDIS_UNSUBSCRIBES && call->n_words == 1) {
        status = unsubscribe_all(resp, batch, call);
    }
    while (call->options + 1 < call->n_words && status == 0) {
        if (n++ == KV_REDIS_TURN_TOPICS || pattern_bytes >= KV_REDIS_TURN_PATTERN_BYTES) {
            kv_resp_pause(resp, &(struct resp_paused){.call = call, .batch = batch});
            break;
        }
        const struct kv_slice *name = &call->words[++call->options];

        pattern_bytes += call->is_pattern ? name->size : 0;
        status = call->topics == KV_REDIS_UNSUBSCRIBES
                     ? unsubscribe(resp, kind, name)
                     : subscribe(resp, kind, *name, call->n_words == 2);
    }
    kv_net_batch_recycle(batch);
    kv_resp_push_early(resp);
    return status;
}

/* ---------------------------------------------------------------- from the core */

static bool is_heard(const struct resp_conn *resp, const struct resp_topic *topic)
{
    return topic->shared && !resp->is_leaving;
}

/* Redis Cluster has a redirect for a whole command, and a message that ends an SSUBSCRIBE. In all
 * other cases the connection ends with the subscription. */
static void take_moved(struct resp_conn *resp, struct resp_topic *topic, const Kv__Hint *hint)
{
    if (!topic->is_answered && topic->is_alone && hint) {
        struct kv_buf bytes;
        struct kv_redis_out out = {.to = &bytes, .protocol = resp->client.protocol};

        note_answered(resp, topic, true);
        kv_buf_init(&bytes, KV_REQUEST_BYTES_MAX);
        kv_redis_write_redirect(resp->client.host, hint, topic->name.text, &out);
        (void)end_place(resp, topic->place, &bytes, out.status);
    } else if (topic->is_answered && is_heard(resp, topic) && topic->name.scope == KV_REDIS_SHARD) {
        struct resp_push push = kv_resp_push_begin(resp);

        topic->request = NULL; /* it needs no cancel */
        (void)leave(resp, topic);
        write_change(&push.out,
                     kinds[KV_REDIS_SHARD].unsubscribe,
                     &topic->name.text,
                     count_of(resp, KV_REDIS_SHARD));
        kv_resp_push_end(resp, &push);
    }
}

/* bytes: a packed StreamItem with the code of an error. */
static void take_end(struct resp_conn *resp, struct resp_topic *topic, struct kv_slice bytes)
{
    Kv__StreamItem *item = kv__stream_item__unpack(NULL, bytes.size, bytes.data);
    const int status = item ? -(int)item->code : KV_NO_MEMORY;
    const bool lacks_right = status == KV_PERMISSION || status == KV_UNAUTHENTICATED;

    if (!topic->is_answered && (lacks_right || status == KV_BUSY)) {
        note_answered(resp, topic, true);
        (void)answer_error(resp, topic->place, status, item->message);
    } else if (is_heard(resp, topic) && lacks_right && kv_pipeline_is_idle(&resp->conn)) {
        struct kv_redis_out out = {.to = &resp->conn.out.small, .protocol = resp->client.protocol};

        write_error(&out, status, "");
        kv_conn_put(&resp->conn, out.status);
    } else if (status == KV_MOVED && !kv_redis_ignores_redirects(&resp->client)) {
        take_moved(resp, topic, item->hint);
    } else if (is_heard(resp, topic) && status == KV_COMPACTED) {
        /* It has missed a message, maybe because it does not read. */
        kv_conn_put(&resp->conn, status);
    }
    if (item) {
        kv__stream_item__free_unpacked(item, NULL);
    }
}

/* Sentinel clients would take a published message for a failover. Only kv_resp_tell_leader()
 * announces one. The check is here, because every way to publish ends here. */
static bool is_false_switch(const struct resp_topic *topic, const struct kv_push *message)
{
    return kv_slice_equal(message->name, kv_slice_str(KV_REDIS_SWITCH_CHANNEL)) &&
           topic->name.scope != KV_REDIS_SHARD;
}

void kv_resp_topic_item(struct resp_conn *resp, struct kv_net_answer *answer, struct kv_slice bytes)
{
    struct resp_topic *topic = answer->request->owner;
    const struct kv_push push = answer->shared ? kv_push_of(bytes) : (struct kv_push){0};

    if (!kv_conn_is_open(&resp->conn)) {
        return;
    }
    if (!answer->shared) {
        if (answer->code != KV__CODE__OK) {
            take_end(resp, topic, bytes);
        }
    } else if (push.kind == KV_PUSH_BEGUN) {
        confirm(resp, topic);
    } else if (is_heard(resp, topic) && !is_false_switch(topic, &push)) {
        if (!topic->is_answered && topic->place >= resp->held_until) {
            resp->held_until = topic->place + 1;
        }
        push_message(resp, topic, answer->shared);
    }
}

/* Cancels so many topics of a connection that leaves all. The end of each cancels a further one. */
static void leave_some(struct resp_conn *resp, size_t n)
{
    for (enum kv_redis_topic_kind kind = 0; kind < KV_REDIS_KINDS; kind++) {
        while (n > 0 && oldest(resp, kind)) {
            n -= leave(resp, oldest(resp, kind));
        }
    }
    resp->is_leaving = resp->client.n_topics > 0;
}

void kv_resp_topic_done(struct resp_conn *resp, const struct kv_net_request *request)
{
    struct resp_topic *topic = request->owner;
    const bool is_wanted = is_heard(resp, topic);

    topic->request = NULL;
    if (topic->shared) {
        (void)leave(resp, topic);
    }
    if (resp->is_leaving) {
        leave_some(resp, 1);
    }
    /* After a refusal the connection goes on. */
    if (kv_conn_is_open(&resp->conn) && is_wanted && !topic->is_refused) {
        /* The client is to subscribe again, here or elsewhere. */
        kv_conn_end(&resp->conn);
    } else if (kv_conn_is_open(&resp->conn)) {
        confirm(resp, topic);
    }
    resp->n_changes -= (size_t)topic->is_awaited + !topic->is_answered;
    if (topic->has_end_place && kv_conn_is_open(&resp->conn)) {
        (void)answer_change(resp,
                            topic->end_place,
                            kinds[topic->name.scope].unsubscribe,
                            &topic->name.text,
                            topic->end_count);
    }
    free(topic);
}

void kv_resp_leave_topics(struct resp_conn *resp)
{
    leave_some(resp, KV_REDIS_LEAVING_TOPICS);
}
