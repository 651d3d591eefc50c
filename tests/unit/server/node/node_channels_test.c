/* Channels and trackers on the node, in the situations that real processes seldom show: an
 * installed snapshot, a follower that lags, a reader without room, a message without the log. */
#include "proto/bytes.h"
#include "tests/support/c/node/cluster.h"
#include "tests/support/c/request.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { PATIENCE_MS = 30000, SETTLE_MS = 200, REQUESTS_MAX = 8 };

static struct cluster *cluster;
static unsigned leader, follower;
static struct cluster_request *streams[REQUESTS_MAX];
static size_t n_streams;

/* Returns the revision of the reply. */
static int64_t finish(struct cluster_request *request)
{
    int64_t revision;

    assert_int_equal(cluster_await(cluster, request, PATIENCE_MS), KV__CODE__OK);
    revision = request->reply->revision;
    cluster_request_free(request);
    return revision;
}

static void keep_no_messages(void)
{
    Kv__ConfigSet set = KV__CONFIG_SET__INIT;
    Kv__Request request = request_for(&set);

    set.name = (char *)(uintptr_t) "transient-channels";
    set.value = 1;
    finish(cluster_submit(cluster, leader, &request));
}

static void start(unsigned n_nodes)
{
    cluster = cluster_new(&(struct cluster_options){.seed = 1,
                                                    .n_nodes = n_nodes,
                                                    .delay_max_us = 500,
                                                    .sync_max_us = 500,
                                                    .snapshot_log_bytes = 4096});
    for (unsigned i = 1; i <= n_nodes; i++) {
        cluster_start(cluster, i);
    }
    leader = cluster_await_leader(cluster, PATIENCE_MS);
    follower = leader % n_nodes + 1;
    cluster_run_ms(cluster, 5 * SETTLE_MS);
    keep_no_messages();
}

static int stop(void **state)
{
    (void)state;
    while (n_streams > 0) {
        struct cluster_request *stream = streams[--n_streams];

        if (!stream->done) {
            kv_node_cancel(cluster_node(cluster, stream->node), &stream->op);
            (void)cluster_await(cluster, stream, PATIENCE_MS);
        }
        cluster_request_free(stream);
    }
    cluster_free(cluster);
    return 0;
}

static struct cluster_request *
listen_from(unsigned node, enum kv_listening listens, const char *name, int64_t revision)
{
    Kv__Subscribe subscribe = KV__SUBSCRIBE__INIT;
    Kv__Request request = request_for(&subscribe);

    subscribe.topic = kv_proto_str(name);
    subscribe.credit = UINT32_MAX;
    subscribe.start_revision = revision;
    cluster_prepare_op(cluster, &(struct kv_op){.listens = (uint8_t)listens});
    streams[n_streams++] = cluster_submit(cluster, node, &request);
    cluster_run_ms(cluster, SETTLE_MS);
    return streams[n_streams - 1];
}

static struct cluster_request *listen_to(unsigned node, enum kv_listening listens, const char *name)
{
    return listen_from(node, listens, name, 0);
}

static struct cluster_request *send_message(const char *name, const char *payload, bool transient)
{
    Kv__Publish publish = KV__PUBLISH__INIT;
    Kv__Request request = request_for(&publish);

    publish.topic = kv_proto_str(name);
    publish.payload = kv_proto_str(payload);
    publish.transient = transient;
    cluster_prepare_op(cluster, &(struct kv_op){.may_skip_log = true});
    return cluster_submit(cluster, leader, &request);
}

static int64_t publish(const char *name, const char *payload)
{
    return finish(send_message(name, payload, true));
}

/* All that a stream has got, as one text. */
static const char *heard(const struct cluster_request *stream)
{
    static char text[1024];
    FILE *file = fmemopen(text, sizeof text, "w");

    text[0] = '\0';
    cluster_run_ms(cluster, SETTLE_MS);
    for (size_t i = 0; i < stream->n_items; i++) {
        const Kv__StreamItem *item = stream->items[i];

        if (item->item_case != KV__STREAM_ITEM__ITEM_TOPIC) {
            fprintf(file, "%s;", item->end ? "end" : item->message);
            continue;
        }
        fprintf(file, "%s", item->topic->gap_from ? "gap;" : "");
        for (size_t k = 0; k < item->topic->n_messages; k++) {
            const ProtobufCBinaryData payload = item->topic->messages[k]->payload;

            fprintf(file, "%.*s;", (int)payload.len, (const char *)payload.data);
        }
    }
    fclose(file);
    return text;
}

/* As the server does when it has the answer of a read at this revision. */
static void track(struct cluster_request *tracker, const char *key, int64_t revision)
{
    const struct kv_slice name = kv_slice_str(key);
    const Kv__Request request = KV__REQUEST__INIT;
    struct kv_op_tracking tracking = {.keys = &name, .n_keys = 1};

    kv_node_track(cluster_node(cluster, tracker->node),
                  &(struct kv_op){.request = &request,
                                  .cls = KV_COMMAND_READ,
                                  .listener = tracker->op.listener,
                                  .tracking = &tracking},
                  revision);
}

static void a_change_between_a_read_and_its_answer_invalidates(void **state)
{
    struct cluster_request *tracker;
    int64_t read;

    (void)state;
    start(1);
    tracker = listen_to(1, KV_LISTENS_TO_READ_KEYS, "");
    read = finish(cluster_put(cluster, 1, "same", "1"));
    finish(cluster_put(cluster, 1, "changed", "1"));
    track(tracker, "same", read);
    track(tracker, "changed", read);
    assert_string_equal(heard(tracker), "invalid changed;");
    finish(cluster_put(cluster, 1, "same", "2"));
    finish(cluster_put(cluster, 1, "same", "3"));
    assert_string_equal(heard(tracker), "invalid changed;invalid same;");
}

static void a_follower_that_lags_reports_only_later_changes(void **state)
{
    struct cluster_request *tracker;

    (void)state;
    start(3);
    tracker = listen_to(follower, KV_LISTENS_TO_READ_KEYS, "");
    cluster_isolate(cluster, follower, true);
    track(tracker, "k", finish(cluster_put(cluster, leader, "k", "1")));
    cluster_isolate(cluster, follower, false);
    finish(cluster_get(cluster, follower, "k"));
    assert_string_equal(heard(tracker), "");
    finish(cluster_put(cluster, leader, "k", "2"));
    assert_string_equal(heard(tracker), "invalid k;");
}

static void a_snapshot_ends_subscribers_and_invalidates_all(void **state)
{
    struct cluster_request *subscriber, *tracker;
    struct kv_node_status status;

    (void)state;
    start(3);
    subscriber = listen_to(follower, KV_LISTENS_TO_CHANNEL, "c");
    tracker = listen_to(follower, KV_LISTENS_TO_READ_KEYS, "");
    publish("c", "1");
    assert_string_equal(heard(subscriber), "begun;c=1;");
    cluster_isolate(cluster, follower, true);
    publish("c", "missed");
    for (int i = 0; i < 400; i++) {
        finish(cluster_put(cluster, leader, "k", "v"));
    }
    cluster_isolate(cluster, follower, false);
    cluster_check_same(cluster);
    kv_node_status_get(cluster_node(cluster, follower), &status);
    assert_int_equal(status.snapshots_installed, 1);
    assert_string_equal(heard(subscriber), "begun;c=1;end;");
    track(tracker, "k", status.revision);
    finish(cluster_put(cluster, leader, "k", "1"));
    assert_string_equal(heard(tracker), "invalid;invalid k;");
}

static void a_subscriber_without_room_ends(void **state)
{
    struct cluster_request *slow, *other;

    (void)state;
    start(1);
    slow = listen_to(1, KV_LISTENS_TO_CHANNEL, "c");
    other = listen_to(1, KV_LISTENS_TO_PATTERN, "?");
    slow->is_full = true;
    publish("c", "1");
    slow->is_full = false;
    publish("c", "2");
    assert_string_equal(heard(slow), "begun;end;");
    assert_string_equal(heard(other), "begun;c=1;c=2;");
}

static void a_node_with_too_many_tracked_keys_invalidates_the_oldest(void **state)
{
    struct cluster_request *oldest;
    char key[KV_KEY_BYTES_MAX + 1];
    int64_t revision;

    (void)state;
    start(1);
    revision = finish(cluster_put(cluster, 1, "k", "v"));
    oldest = listen_to(1, KV_LISTENS_TO_READ_KEYS, "");
    track(oldest, "k", revision);
    /* No tracker reaches its own limit. */
    for (unsigned i = 0; oldest->n_items == 0; i++) {
        assert_true(i < KV_TRACKING_BYTES_MAX / KV_KEY_BYTES_MAX);
        if (i % KV_TRACKING_KEYS_MAX == 0) {
            listen_to(1, KV_LISTENS_TO_READ_KEYS, "");
        }
        snprintf(key, sizeof key, "%-*u", (int)KV_KEY_BYTES_MAX, i);
        track(streams[n_streams - 1], key, revision);
    }
    assert_string_equal(heard(oldest), "invalid k;");
}

static void only_the_only_member_skips_the_log(void **state)
{
    int64_t revision;

    (void)state;
    start(3);
    revision = publish("c", "1");
    assert_int_equal(publish("c", "2"), revision + 1);
}

static void a_message_skips_the_log_unless_somebody_would_notice(void **state)
{
    struct cluster_request *subscriber, *topic, *write;
    int64_t revision;

    (void)state;
    start(1);
    subscriber = listen_to(1, KV_LISTENS_TO_CHANNEL, "c");
    revision = publish("c", "1");
    assert_int_equal(publish("c", "2"), revision);

    /* It stays after a write of its connection. */
    write = cluster_put(cluster, 1, "k", "v");
    cluster_use_connection(cluster, write);
    assert_int_equal(publish("c", "3"), revision + 2);
    cluster_use_connection(cluster, NULL);
    finish(write);

    /* A subscription of the topic gets it while it is live, and a gap after it was away. */
    topic = listen_to(1, KV_LISTENS_TO_TOPIC, "c");
    revision = publish("c", "4");
    assert_string_equal(heard(topic), "4;");
    kv_node_cancel(cluster_node(cluster, 1), &topic->op);
    publish("c", "5");
    publish("c", "6");
    assert_string_equal(heard(listen_from(1, KV_LISTENS_TO_TOPIC, "c", revision + 1)), "gap;");
    assert_string_equal(heard(subscriber), "begun;c=1;c=2;c=3;c=4;c=5;c=6;");
}

static void a_topic_with_messages_keeps_transient_ones(void **state)
{
    int64_t revision;

    (void)state;
    start(1);
    publish("other", "");
    revision = finish(send_message("t", "1", false));
    publish("t", "2");
    assert_string_equal(heard(listen_from(1, KV_LISTENS_TO_TOPIC, "t", revision)), "1;2;");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_change_between_a_read_and_its_answer_invalidates, stop),
        cmocka_unit_test_teardown(a_follower_that_lags_reports_only_later_changes, stop),
        cmocka_unit_test_teardown(a_snapshot_ends_subscribers_and_invalidates_all, stop),
        cmocka_unit_test_teardown(a_subscriber_without_room_ends, stop),
        cmocka_unit_test_teardown(a_node_with_too_many_tracked_keys_invalidates_the_oldest, stop),
        cmocka_unit_test_teardown(only_the_only_member_skips_the_log, stop),
        cmocka_unit_test_teardown(a_message_skips_the_log_unless_somebody_would_notice, stop),
        cmocka_unit_test_teardown(a_topic_with_messages_keeps_transient_ones, stop),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
