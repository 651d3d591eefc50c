/* Subscriptions of redis clients: each channel or pattern is a subscription of kvd's own. Its first
 * item says that later messages will come, and only then is the client told so. */
#include "server/front/redis/glob.h"
#include "server/net/resp_conn.h"

#include <stdlib.h>
#include <string.h>

/* As much as there is: what the client does not take is bounded by the connection's room. */
#define TOPIC_CREDIT (1ULL << 62)

struct resp_topic {
    struct kv_redis_topic shared; /* first */
    struct resp_topic *next;
    struct kv_net_request *request;
    uint64_t place; /* of the answer to SUBSCRIBE */
    size_t count;   /* that it tells */
    bool is_told;
    bool is_over; /* UNSUBSCRIBE has come */
    uint8_t name[];
};

/* ---------------------------------------------------------------- answers */

static int write_change(struct resp_conn *resp,
                        struct kv_buf *to,
                        const char *verb,
                        const struct kv_redis_topic *topic,
                        size_t count)
{
    struct kv_redis_out out = {.to = to, .protocol = resp->client.protocol};

    kv_redis_write_push(&out, 3);
    kv_redis_write_string(&out, verb);
    if (topic) {
        kv_redis_write_bulk(&out, topic->name);
    } else {
        kv_redis_write_nil(&out);
    }
    kv_redis_write_integer(&out, (int64_t)count);
    return out.status;
}

/* Puts the answer into its place, which ends it. Takes the bytes. */
static int end_place(struct resp_conn *resp, uint64_t place, struct kv_buf *bytes, int status)
{
    struct kv_buf *out = &resp->conn.out.small;

    if (status == 0) {
        status =
            kv_answer_order_put(&resp->order, place, kv_slice_of(bytes->data, bytes->size), out);
    }
    status = status ? status : kv_answer_order_end(&resp->order, place, &resp->conn.out);
    if (kv_conn_is_open(&resp->conn)) {
        kv_resp_hold(resp);
    }
    kv_buf_deinit(bytes);
    kv_conn_put(&resp->conn, status);
    return status;
}

static int answer_change(struct resp_conn *resp,
                         uint64_t place,
                         const char *verb,
                         const struct kv_redis_topic *topic,
                         size_t count)
{
    struct kv_buf bytes;

    kv_buf_init(&bytes, KV_REQUEST_BYTES_MAX);
    return end_place(resp, place, &bytes, write_change(resp, &bytes, verb, topic, count));
}

static int answer_error(struct resp_conn *resp, uint64_t place, const struct kv_error *error)
{
    struct kv_buf bytes;
    struct kv_redis_out out = {.to = &bytes, .protocol = resp->client.protocol};

    kv_buf_init(&bytes, KV_REQUEST_BYTES_MAX);
    kv_redis_write_error(&out, "ERR %s", error->message);
    return end_place(resp, place, &bytes, out.status);
}

static void tell(struct resp_conn *resp, struct resp_topic *topic)
{
    if (!topic->is_told) {
        topic->is_told = true;
        (void)answer_change(resp,
                            topic->place,
                            topic->shared.is_pattern ? "psubscribe" : "subscribe",
                            &topic->shared,
                            topic->count);
    }
}

static int write_message(struct resp_conn *resp,
                         const struct resp_topic *topic,
                         const Kv__TopicMessage *message)
{
    struct kv_redis_out out = {.to = &resp->conn.out.small, .protocol = resp->client.protocol};

    kv_redis_write_push(&out, topic->shared.is_pattern ? 4 : 3);
    kv_redis_write_string(&out, topic->shared.is_pattern ? "pmessage" : "message");
    if (topic->shared.is_pattern) {
        kv_redis_write_bulk(&out, topic->shared.name);
    }
    kv_redis_write_bulk(&out, kv_slice_of(message->topic.data, message->topic.len));
    kv_redis_write_bulk(&out, kv_slice_of(message->payload.data, message->payload.len));
    return out.status;
}

/* ---------------------------------------------------------------- subscribe, unsubscribe */

static struct resp_topic *find(struct resp_conn *resp, struct kv_slice name, bool is_pattern)
{
    struct resp_topic *topic = resp->topics;

    while (topic && (topic->is_over || topic->shared.is_pattern != is_pattern ||
                     !kv_slice_equal(topic->shared.name, name))) {
        topic = topic->next;
    }
    return topic;
}

static struct resp_topic *add_topic(struct resp_conn *resp, struct kv_slice name, bool is_pattern)
{
    struct resp_topic *topic = calloc(1, sizeof *topic + name.size);

    if (topic) {
        memcpy(topic->name, name.data, name.size);
        topic->shared.name = kv_slice_of(topic->name, name.size);
        topic->shared.is_pattern = is_pattern;
        topic->next = resp->topics;
        resp->topics = topic;
        topic->count = ++resp->client.n_topics;
        kv_redis_topic_add(resp->client.host, &topic->shared);
    }
    return topic;
}

/* What the node gets as the topic; a pattern is in the arena. */
static int name_for_node(const struct resp_topic *topic,
                         struct kv_arena *arena,
                         ProtobufCBinaryData *ret_name,
                         struct kv_error *ret_error)
{
    const struct kv_slice name = topic->shared.name;
    struct kv_buf pattern;
    int status;

    *ret_name = (ProtobufCBinaryData){name.size, (uint8_t *)(uintptr_t)name.data};
    if (!topic->shared.is_pattern || name.size == 0 || name.size > KV_GLOB_BYTES_MAX) {
        return 0;
    }
    kv_buf_init(&pattern, KV_KEY_BYTES_MAX);
    status = kv_redis_glob_to_topic(name, &pattern);
    ret_name->data = status == 0 ? kv_arena_copy(arena, pattern.data, pattern.size) : NULL;
    ret_name->len = pattern.size;
    kv_buf_deinit(&pattern);
    return ret_name->data ? 0 : kv_error_set(ret_error, KV_TOO_LARGE, "the pattern is too large");
}

static int submit(struct resp_conn *resp,
                  struct kv_net_batch *batch,
                  struct resp_topic *topic,
                  struct kv_error *ret_error)
{
    Kv__Request *request = kv_arena_alloc(&batch->arena, sizeof *request);
    Kv__Subscribe *subscribe = kv_arena_alloc(&batch->arena, sizeof *subscribe);
    struct kv_decoded_request decoded = {.limit = ""};

    if (!request || !subscribe) {
        return kv_error_set(ret_error, KV_BUSY, "the server has no memory for a subscription");
    }
    kv__request__init(request);
    kv__subscribe__init(subscribe);
    request->command_case = KV__REQUEST__COMMAND_SUBSCRIBE;
    request->subscribe = subscribe;
    if (name_for_node(topic, &batch->arena, &subscribe->topic, ret_error) != 0) {
        return ret_error->status;
    }
    subscribe->pattern = topic->shared.is_pattern;
    subscribe->credit = TOPIC_CREDIT;
    decoded.request = request;
    decoded.bytes = topic->shared.name;
    kv_judge_request(&kv_net_thread_status(resp->conn.thread)->settings, false, &decoded);
    if (decoded.status == 0) {
        decoded.status = kv_net_subscription_submit(
            &resp->conn, batch, &decoded, topic->place, NULL, &topic->request);
    }
    *ret_error = decoded.error;
    return decoded.status;
}

/* The node has its last word still to say. */
static void leave(struct resp_conn *resp, struct resp_topic *topic)
{
    struct kv_error error;

    topic->is_over = true;
    resp->client.n_topics--;
    kv_redis_topic_remove(resp->client.host, &topic->shared);
    if (topic->request) {
        (void)!kv_net_request_tell(topic->request, KV_ITEM_CANCEL, 0, &error);
    }
}

static void note_leader(struct resp_conn *resp)
{
    const struct kv_node_status *status = kv_net_thread_status(resp->conn.thread);

    resp->follows_leader = true;
    resp->leader_id = status->leader_id;
    resp->leader_term = status->term;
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
    topic = find(resp, kv_slice_str(KV_REDIS_SWITCH_CHANNEL), false);
    resp->follows_leader = topic != NULL;
    /* The answer to SUBSCRIBE leaves first. */
    if (topic && topic->place < resp->order.first) {
        kv_redis_write_switch(&resp->client, resp->leader_id, &out);
        note_leader(resp);
        kv_conn_put(&resp->conn, out.status);
    }
}

static int
subscribe(struct resp_conn *resp, struct kv_net_batch *batch, struct kv_slice name, bool is_pattern)
{
    struct resp_topic *topic = find(resp, name, is_pattern);
    const uint64_t place = resp->order.next - 1;
    struct kv_error error;

    if (topic) {
        return answer_change(resp,
                             place,
                             is_pattern ? "psubscribe" : "subscribe",
                             &topic->shared,
                             resp->client.n_topics);
    }
    topic = add_topic(resp, name, is_pattern);
    if (!topic) {
        return KV_NO_MEMORY;
    }
    topic->place = place;
    if (!is_pattern && kv_slice_equal(name, kv_slice_str(KV_REDIS_SWITCH_CHANNEL))) {
        note_leader(resp);
    }
    if (submit(resp, batch, topic, &error) == 0) {
        return 0;
    }
    leave(resp, topic);
    resp->topics = topic->next;
    free(topic);
    return answer_error(resp, place, &error);
}

static int unsubscribe(struct resp_conn *resp, struct kv_slice name, bool is_pattern)
{
    const struct kv_redis_topic asked = {.name = name, .is_pattern = is_pattern};
    struct resp_topic *topic = find(resp, name, is_pattern);

    if (topic) {
        leave(resp, topic);
    }
    return answer_change(resp,
                         resp->order.next - 1,
                         is_pattern ? "punsubscribe" : "unsubscribe",
                         name.data ? &asked : NULL,
                         resp->client.n_topics);
}

static int unsubscribe_all(struct resp_conn *resp, bool is_pattern)
{
    unsigned n = 0;
    int status = 0;

    for (struct resp_topic *topic = resp->topics; topic && status == 0; topic = topic->next) {
        if (!topic->is_over && topic->shared.is_pattern == is_pattern) {
            n++;
            status = kv_answer_order_add(&resp->order);
            status = status ? status : unsubscribe(resp, topic->shared.name, is_pattern);
        }
    }
    if (n == 0) {
        status = kv_answer_order_add(&resp->order);
        status = status ? status : unsubscribe(resp, kv_slice_of(NULL, 0), is_pattern);
    }
    return status;
}

int kv_resp_change_topics(struct resp_conn *resp,
                          struct kv_net_batch *batch,
                          const struct kv_redis_call *call)
{
    int status = 0;

    if (call->topics == KV_REDIS_UNSUBSCRIBES && call->n_words == 1) {
        return unsubscribe_all(resp, call->is_pattern);
    }
    for (uint32_t i = 1; i < call->n_words && status == 0; i++) {
        status = kv_answer_order_add(&resp->order);
        if (status == 0) {
            status = call->topics == KV_REDIS_SUBSCRIBES
                         ? subscribe(resp, batch, call->words[i], call->is_pattern)
                         : unsubscribe(resp, call->words[i], call->is_pattern);
        }
    }
    return status;
}

/* ---------------------------------------------------------------- from the core */

static struct resp_topic **place_of(struct resp_conn *resp, const struct kv_net_request *request)
{
    struct resp_topic **place = &resp->topics;

    while (*place && (*place)->request != request) {
        place = &(*place)->next;
    }
    return place;
}

void kv_resp_topic_item(struct resp_conn *resp,
                        const struct kv_net_request *request,
                        struct kv_slice bytes)
{
    struct resp_topic *topic = *place_of(resp, request);
    Kv__StreamItem *item;
    int status = 0;

    if (!topic || !kv_conn_is_open(&resp->conn)) {
        return;
    }
    item = kv__stream_item__unpack(NULL, bytes.size, bytes.data);
    if (item && item->code == KV__CODE__OK) {
        tell(resp, topic);
    }
    for (size_t i = 0;
         item && item->topic && !topic->is_over && status == 0 &&
         item->item_case == KV__STREAM_ITEM__ITEM_TOPIC && i < item->topic->n_messages;
         i++) {
        status = write_message(resp, topic, item->topic->messages[i]);
    }
    kv_conn_put(&resp->conn, item ? status : KV_NO_MEMORY);
    if (item) {
        kv__stream_item__free_unpacked(item, NULL);
    }
}

void kv_resp_topic_done(struct resp_conn *resp, const struct kv_net_request *request)
{
    struct resp_topic **place = place_of(resp, request);
    struct resp_topic *topic = *place;

    if (!topic) {
        return;
    }
    if (kv_conn_is_open(&resp->conn) && !topic->is_over) {
        /* The node tells no more: the client is to subscribe again, here or elsewhere. */
        kv_conn_end(&resp->conn);
    } else if (kv_conn_is_open(&resp->conn)) {
        tell(resp, topic);
    }
    if (!topic->is_over) {
        topic->request = NULL;
        leave(resp, topic);
    }
    *place = topic->next;
    free(topic);
}

void kv_resp_leave_topics(struct resp_conn *resp)
{
    for (struct resp_topic *topic = resp->topics; topic; topic = topic->next) {
        if (!topic->is_over) {
            leave(resp, topic);
        }
    }
}

void kv_resp_free_topics(struct resp_conn *resp)
{
    while (resp->topics) {
        struct resp_topic *topic = resp->topics;

        resp->topics = topic->next;
        free(topic);
    }
}
