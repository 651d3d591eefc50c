/* The calls Watch, Lock and Observe, where the order of events matters. The test plays the node's
 * part of their watches. tests/integration/etcd/test_etcd_watch.py compares the answers with
 * etcd's. */
#include "server/api/etcd/services/watch.h"
#include "tests/support/c/net/etcd_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define BYTES(text) ((ProtobufCBinaryData){strlen(text), (uint8_t *)(uintptr_t)(text)})

enum { STREAMS_MAX = 16, EVENTS_MAX = 8, LARGE_BYTES = 600 * 1024 };

struct stream {
    uint64_t tag;
    Kv__Request *request;
    bool is_open, is_cancelled;
};

static struct {
    struct etcd_rig *rig;
    struct kv_etcd_watch_cache cache;
    struct stream streams[STREAMS_MAX];
    size_t stream_count;
    unsigned progress_count;
    uint64_t progress_tag;
    size_t read_count;                     /* of the rig's responses */
    const struct kv_shared *newest_shared; /* that was sent */
    size_t value_size;                     /* of events */
} world;

/* ---------------------------------------------------------------- the host */

static void host_submit(struct kv_net_call *call, uint64_t tag, const Kv__Request *request)
{
    if (request->command_case != KV__REQUEST__COMMAND_WATCH) {
        etcd_rig_submit(call, tag, request);
        return;
    }
    assert_true(world.stream_count < STREAMS_MAX);
    world.streams[world.stream_count++] =
        (struct stream){.tag = tag, .request = etcd_rig_copy(&request->base), .is_open = true};
}

static void host_cancel(struct kv_net_call *call, uint64_t tag)
{
    (void)call;
    for (size_t i = 0; i < world.stream_count; i++) {
        world.streams[i].is_cancelled |= world.streams[i].is_open && world.streams[i].tag == tag;
    }
}

static void host_progress(struct kv_net_call *call, uint64_t tag, const Kv__Request *request)
{
    (void)call;
    (void)request;
    world.progress_count++;
    world.progress_tag = tag;
}

static void host_send_packed(struct kv_net_call *call, struct kv_slice head, struct kv_shared *rest)
{
    struct kv_buf buf;

    (void)call;
    kv_buf_init(&buf, 2 * KV_ETCD_JOINED_BYTES_MAX);
    assert_int_equal(kv_buf_append(&buf, head.data, head.size), 0);
    assert_true(!rest || kv_buf_append(&buf, rest->data, rest->size) == 0);
    world.rig->responses[world.rig->response_count++] =
        &etcd__watch_response__unpack(NULL, buf.size, buf.data)->base;
    world.newest_shared = rest;
    kv_buf_deinit(&buf);
}

static void end_stream(size_t index, Kv__Code code)
{
    Kv__StreamItem item = KV__STREAM_ITEM__INIT;
    Kv__Hint hint = KV__HINT__INIT;

    hint.oldest_start_revision = 7;
    item.end = true;
    item.code = code;
    item.hint = &hint;
    world.streams[index].is_open = false;
    kv_call_item(&world.rig->call, world.streams[index].tag, &item);
}

static void finish_call(void)
{
    if (world.rig->has_call) {
        kv_call_abort(&world.rig->call, KV_GRPC_CANCELED, "");
    }
    for (; world.stream_count > 0; world.stream_count--) {
        if (world.streams[world.stream_count - 1].is_open) {
            end_stream(world.stream_count - 1, KV__CODE__OK);
        }
        kv__request__free_unpacked(world.streams[world.stream_count - 1].request, NULL);
    }
    etcd_rig_finish(world.rig);
    world.read_count = 0;
}

static void begin(const char *path)
{
    static const struct kv_call_host host = {.submit = host_submit,
                                             .cancel = host_cancel,
                                             .progress = host_progress,
                                             .send = etcd_rig_send,
                                             .send_packed = host_send_packed,
                                             .end = etcd_rig_end,
                                             .hold = etcd_rig_hold};

    finish_call();
    etcd_rig_begin(world.rig, kv_etcd_method_of_gateway(kv_slice_str(path)));
    world.rig->call.host = &host;
}

static int set_up(void **state)
{
    (void)state;
    memset(&world, 0, sizeof world);
    world.rig = etcd_rig_open();
    world.rig->etcd.watch_cache = &world.cache;
    world.rig->context.revision = 20;
    world.rig->context.lease_ttl_max_ms = KV_ETCD_LOCK_LEASE_MS;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    finish_call();
    etcd_rig_close(world.rig);
    kv_etcd_watch_cache_clear(&world.cache);
    return 0;
}

/* An item with an event for each of `revisions`, which end with 0. A negative one is a deletion. */
static struct kv_shared *make_item(int64_t revision, const int64_t *revisions)
{
    static uint8_t value[LARGE_BYTES];
    Kv__StreamItem item = KV__STREAM_ITEM__INIT;
    Kv__WatchEvents body = KV__WATCH_EVENTS__INIT;
    Kv__Event events[EVENTS_MAX], *pointers[EVENTS_MAX];
    Kv__KeyValue kvs[EVENTS_MAX];
    struct kv_shared *packed;

    for (size_t i = 0; revisions[i] != 0; i++) {
        kv__event__init(&events[i]);
        kv__key_value__init(&kvs[i]);
        kvs[i].key = BYTES("l/1");
        kvs[i].value = (ProtobufCBinaryData){world.value_size, value};
        kvs[i].mod_revision = llabs(revisions[i]);
        events[i].kind =
            revisions[i] < 0 ? KV__EVENT_KIND__EVENT_EXPIRE : KV__EVENT_KIND__EVENT_PUT;
        events[i].kv = &kvs[i];
        pointers[body.n_events++] = &events[i];
        item.more_fragments = kvs[i].mod_revision > revision;
    }
    body.events = pointers;
    body.revision = item.revision = revision;
    item.item_case = KV__STREAM_ITEM__ITEM_WATCH;
    item.watch = &body;
    packed = kv_shared_new(kv__stream_item__get_packed_size(&item));
    kv__stream_item__pack(&item, packed->data);
    return packed;
}

static void give(size_t index, int64_t revision, const int64_t *revisions)
{
    struct kv_shared *item = make_item(revision, revisions);

    kv_call_shared(&world.rig->call, world.streams[index].tag, item);
    kv_arena_reset(&world.rig->scratch);
    kv_shared_release(item);
}
#define GIVE(index, revision, ...) give(index, revision, (const int64_t[]){__VA_ARGS__, 0})

/* ---------------------------------------------------------------- Watch */

static void tell(const ProtobufCMessage *request)
{
    assert_false(world.rig->call.is_paused);
    etcd_rig_message(world.rig, etcd_rig_copy(request));
}

static void create(int64_t id, int64_t start_revision, bool fragment)
{
    Etcd__WatchRequest request = ETCD__WATCH_REQUEST__INIT;
    Etcd__WatchCreateRequest body = ETCD__WATCH_CREATE_REQUEST__INIT;

    body.key = BYTES("k");
    body.watch_id = id;
    body.start_revision = start_revision;
    body.fragment = fragment;
    request.request_union_case = ETCD__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &body;
    tell(&request.base);
}

static void cancel(int64_t id)
{
    Etcd__WatchRequest request = ETCD__WATCH_REQUEST__INIT;
    Etcd__WatchCancelRequest body = ETCD__WATCH_CANCEL_REQUEST__INIT;

    body.watch_id = id;
    request.request_union_case = ETCD__WATCH_REQUEST__REQUEST_UNION_CANCEL_REQUEST;
    request.cancel_request = &body;
    tell(&request.base);
}

static void ask_progress(void)
{
    Etcd__WatchRequest request = ETCD__WATCH_REQUEST__INIT;
    Etcd__WatchProgressRequest body = ETCD__WATCH_PROGRESS_REQUEST__INIT;

    request.request_union_case = ETCD__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST;
    request.progress_request = &body;
    tell(&request.base);
}

static void answer_progress(Kv__Code code, int64_t revision)
{
    Kv__Reply reply = KV__REPLY__INIT;

    reply.code = code;
    reply.revision = revision;
    kv_call_reply(&world.rig->call, world.progress_tag, &reply);
}

/* Checks the responses since the last look. Each is "ID@REVISION", its flags and its events. */
static void expect(const char *expected)
{
    char *text = NULL;
    size_t size = 0;
    FILE *file = open_memstream(&text, &size);

    for (; world.read_count < world.rig->response_count; world.read_count++) {
        const Etcd__WatchResponse *response = (void *)world.rig->responses[world.read_count];

        (void)fprintf(file,
                      "%lld@%lld%s%s%s",
                      (long long)response->watch_id,
                      (long long)response->header->revision,
                      response->created ? " created" : "",
                      response->canceled ? " canceled" : "",
                      response->fragment ? " fragment" : "");
        for (size_t i = 0; i < response->n_events; i++) {
            (void)fprintf(file, " %lld", (long long)response->events[i]->kv->mod_revision);
        }
        (void)fputc(';', file);
    }
    assert_int_equal(fclose(file), 0);
    assert_string_equal(text, expected);
    free(text);
}

static const Etcd__WatchResponse *newest(void)
{
    return (void *)world.rig->responses[world.rig->response_count - 1];
}

static void open_watches(size_t count, bool fragment)
{
    begin("watch");
    for (size_t i = 0; i < count; i++) {
        create(0, 2, fragment);
        GIVE(i, 1, 0);
    }
    world.read_count = world.rig->response_count;
}

static void the_call_pauses_while_a_watch_begins_or_ends(void **state)
{
    (void)state;
    begin("watch");
    create(5, 0, false);
    assert_true(world.rig->call.is_paused);
    GIVE(0, 21, 0);
    cancel(5);
    assert_true(world.rig->call.is_paused && world.streams[0].is_cancelled);
    GIVE(0, 22, 22);
    end_stream(0, KV__CODE__OK);
    create(5, 100, false);
    GIVE(1, 99, 0);
    create(0, 1, false);
    GIVE(2, 0, 0);
    expect("5@21 created;5@20 canceled;5@20 created;0@1 created;");
}

static void an_item_is_translated_once_for_all_watches(void **state)
{
    struct kv_shared *item = make_item(3, (const int64_t[]){2, 3, 0});
    struct kv_shared *first;

    (void)state;
    open_watches(2, false);
    kv_call_shared(&world.rig->call, world.streams[0].tag, item);
    first = kv_shared_hold(world.cache.events);
    kv_call_shared(&world.rig->call, world.streams[1].tag, item);
    assert_ptr_equal(world.newest_shared, first);
    expect("0@3 2 3;1@3 2 3;");
    kv_shared_release(first);
    kv_shared_release(item);
}

static void a_revision_leaves_as_soon_as_it_is_whole(void **state)
{
    (void)state;
    open_watches(1, false);
    GIVE(0, 2, 2, 3);
    expect("0@2 2;");
    GIVE(0, 2, 3);
    expect("");
    GIVE(0, 4, 3, 4, 5);
    expect("0@4 3 3 3 4;");
    GIVE(0, 5, 6);
    expect("0@5 5;");
    GIVE(0, 8, 0);
    expect("0@8 6;");
}

static void fragments_of_two_watches_do_not_mix(void **state)
{
    (void)state;
    open_watches(2, true);
    world.value_size = LARGE_BYTES;
    GIVE(0, 1, 2, 2);
    GIVE(1, 1, 2, 2);
    GIVE(0, 2, 2);
    GIVE(1, 2, 2);
    expect("0@2 fragment 2 2;0@2 2;1@2 fragment 2 2;1@2 2;");
}

static void a_revision_beyond_the_memory_cancels_only_its_watch(void **state)
{
    (void)state;
    open_watches(2, false);
    world.value_size = LARGE_BYTES;
    for (size_t i = 0; i < KV_ETCD_JOINED_BYTES_MAX / LARGE_BYTES + 2; i++) {
        GIVE(0, 1, 2);
    }
    expect("0@20 canceled;");
    assert_non_null(strstr(newest()->cancel_reason, "one revision"));
    assert_true(world.streams[0].is_cancelled && world.rig->held_bytes < LARGE_BYTES);
    GIVE(1, 1, 2);
    GIVE(1, 2, 2);
    expect("1@2 2 2;");
}

static void each_progress_request_gets_an_answer_from_after_it(void **state)
{
    (void)state;
    open_watches(1, false);
    for (int i = 0; i < 3; i++) {
        ask_progress();
    }
    assert_int_equal(world.progress_count, 1);
    answer_progress(KV__CODE__OK, 5);
    expect("-1@5;");
    answer_progress(KV__CODE__OK, 6);
    expect("-1@6;-1@6;");
    ask_progress();
    answer_progress(KV__CODE__BUSY, 7);
    expect("");
    assert_int_equal(world.progress_count, 3);
}

static void the_end_of_a_watch_depends_on_its_cause(void **state)
{
    (void)state;
    open_watches(3, false);
    end_stream(0, KV__CODE__COMPACTED);
    assert_int_equal(newest()->compact_revision, 7);
    end_stream(1, KV__CODE__PERMISSION);
    assert_non_null(strstr(newest()->cancel_reason, "etcdserver: permission denied"));
    create(0, 0, false);
    end_stream(3, KV__CODE__BUSY);
    expect("0@0 canceled;1@20 canceled;-1@20 created canceled;");
    end_stream(2, KV__CODE__CORRUPT);
    assert_int_equal(world.rig->code, KV_GRPC_UNAVAILABLE);
}

static void a_half_close_waits_for_the_last_watch(void **state)
{
    (void)state;
    open_watches(1, false);
    kv_call_half_close(&world.rig->call);
    GIVE(0, 2, 2);
    expect("0@2 2;");
    end_stream(0, KV__CODE__COMPACTED);
    assert_int_equal(world.rig->code, KV_GRPC_OK);
}

/* ---------------------------------------------------------------- Lock */

static int64_t run(Kv__Request *request)
{
    Kv__Reply *reply = etcd_rig_execute(world.rig, request);
    const int64_t revision = reply->code == KV__CODE__OK ? reply->revision : 0;

    kv__reply__free_unpacked(reply, NULL);
    return revision;
}

static int64_t put(const char *key)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__Put body = KV__PUT__INIT;

    body.key = BYTES(key);
    request.command_case = KV__REQUEST__COMMAND_PUT;
    request.put = &body;
    return run(&request);
}

static int64_t delete_key(const char *key)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__Delete body = KV__DELETE__INIT;

    body.n_keys = 1;
    body.keys = &BYTES(key);
    request.command_case = KV__REQUEST__COMMAND_DELETE;
    request.delete_ = &body;
    return run(&request);
}

static bool has_key(const char *key)
{
    const int64_t before = kv_machine_revision(world.rig->machine);

    return delete_key(key) > before;
}

/* Begins a Lock of the name "l". The lease 0xa has the key "l/a". */
static void lock(int64_t lease_id)
{
    Etcd__LockRequest asked = ETCD__LOCK_REQUEST__INIT;
    Kv__Request request = KV__REQUEST__INIT;
    Kv__LeaseGrant body = KV__LEASE_GRANT__INIT;

    begin("lock/lock");
    body.lease_id = lease_id;
    body.ttl_ms = KV_ETCD_LOCK_LEASE_MS;
    request.command_case = KV__REQUEST__COMMAND_LEASE_GRANT;
    request.lease_grant = &body;
    if (lease_id != 0) {
        (void)run(&request);
    }
    asked.name = BYTES("l");
    asked.lease = lease_id;
    tell(&asked.base);
}

static void expect_waiting_for(const char *key)
{
    const struct stream *stream;

    etcd_rig_run(world.rig);
    assert_int_equal(world.rig->code, KV_GRPC_CODE_COUNT);
    stream = &world.streams[world.stream_count - 1];
    assert_true(stream->is_open && !stream->is_cancelled);
    assert_int_equal(stream->request->watch->range->start.len, strlen(key));
    assert_memory_equal(stream->request->watch->range->start.data, key, strlen(key));
    assert_int_equal(stream->request->watch->start_revision,
                     kv_machine_revision(world.rig->machine) + 1);
}

static void delete_and_notify(const char *key)
{
    const int64_t revision = delete_key(key);

    GIVE(world.stream_count - 1, revision, -revision);
}

static void a_lock_waits_for_every_older_key(void **state)
{
    (void)state;
    (void)put("l/z");
    (void)put("l/b");
    lock(0xa);
    expect_waiting_for("l/b");
    (void)put("l/0");
    delete_and_notify("l/b");
    expect_waiting_for("l/z");
    /* The cancelled watch ends late; the present one loses its history. */
    end_stream(0, KV__CODE__OK);
    end_stream(1, KV__CODE__COMPACTED);
    expect_waiting_for("l/z");
    delete_and_notify("l/z");
    etcd_rig_run(world.rig);
    assert_int_equal(world.rig->code, KV_GRPC_OK);
    finish_call();
    assert_true(has_key("l/a"));
}

static void a_contender_without_its_key_does_not_win(void **state)
{
    (void)state;
    (void)put("l/z");
    lock(0xa);
    expect_waiting_for("l/z");
    (void)delete_key("l/a");
    delete_and_notify("l/z");
    etcd_rig_run(world.rig);
    assert_string_equal(world.rig->text, "mutex: session is expired");
}

static void a_client_that_goes_at_any_step_leaves_nothing(void **state)
{
    struct kv_machine_stats stats;

    (void)state;
    (void)put("l/z");
    for (int64_t lease_id = 0; lease_id <= 1; lease_id++) {
        for (size_t steps = 0; steps <= (lease_id == 0 ? 3u : 2u); steps++) {
            lock(lease_id);
            for (size_t i = 0; i < steps; i++) {
                etcd_rig_answer(world.rig, i);
            }
            finish_call();
            kv_machine_stats(world.rig->machine, &stats);
            assert_int_equal(stats.keys, 1);
            assert_int_equal(stats.leases, lease_id);
        }
    }
}

static void the_clean_up_spares_the_key_of_another_call(void **state)
{
    (void)state;
    /* The client has repeated its call on another node. */
    (void)put("l/z");
    lock(0xa);
    expect_waiting_for("l/z");
    (void)put("l/a");
    finish_call();
    /* It holds the lock, asks again, and gives that call up. */
    (void)delete_key("l/z");
    lock(0xa);
    finish_call();
    assert_true(has_key("l/a"));
}

static void the_clean_up_spares_the_key_of_an_earlier_call_that_has_won(void **state)
{
    (void)state;
    for (int has_won = 0; has_won <= 1; has_won++) {
        (void)put("l/z");
        (void)put("l/a");
        lock(0xa);
        expect_waiting_for("l/z");
        /* The node of the earlier call sees the deletion first. */
        if (has_won) {
            (void)delete_key("l/z");
        }
        finish_call();
        assert_int_equal(has_key("l/a"), has_won);
    }
}

static void a_contender_keeps_its_place_through_an_election(void **state)
{
    Kv__Reply no_leader = KV__REPLY__INIT;

    (void)state;
    no_leader.code = KV__CODE__NO_LEADER;
    (void)put("l/z");
    lock(0xa);
    etcd_rig_answer(world.rig, 0);
    etcd_rig_reply(world.rig, 1, &no_leader);
    expect_waiting_for("l/z");
    delete_and_notify("l/z");
    for (size_t i = 0; i < KV_ETCD_LOCK_TRIES_MAX; i++) {
        assert_int_equal(world.rig->code, KV_GRPC_CODE_COUNT);
        etcd_rig_reply(world.rig, world.rig->command_count - 1, &no_leader);
    }
    assert_int_equal(world.rig->code, KV_GRPC_UNAVAILABLE);
    etcd_rig_reply(world.rig, world.rig->command_count - 1, &no_leader);
    finish_call();
    assert_false(has_key("l/a"));
}

static void an_observer_goes_on_after_a_compaction(void **state)
{
    Etcd__LeaderRequest asked = ETCD__LEADER_REQUEST__INIT;

    (void)state;
    (void)put("l/z");
    begin("election/observe");
    asked.name = BYTES("l");
    tell(&asked.base);
    expect_waiting_for("l/z");
    end_stream(0, KV__CODE__COMPACTED);
    expect_waiting_for("l/z");
    assert_int_equal(world.rig->response_count, 1);
    (void)put("l/z");
    end_stream(1, KV__CODE__COMPACTED);
    expect_waiting_for("l/z");
    assert_int_equal(world.rig->response_count, 2);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_call_pauses_while_a_watch_begins_or_ends),
        TEST(an_item_is_translated_once_for_all_watches),
        TEST(a_revision_leaves_as_soon_as_it_is_whole),
        TEST(fragments_of_two_watches_do_not_mix),
        TEST(a_revision_beyond_the_memory_cancels_only_its_watch),
        TEST(each_progress_request_gets_an_answer_from_after_it),
        TEST(the_end_of_a_watch_depends_on_its_cause),
        TEST(a_half_close_waits_for_the_last_watch),
        TEST(a_lock_waits_for_every_older_key),
        TEST(a_contender_without_its_key_does_not_win),
        TEST(a_client_that_goes_at_any_step_leaves_nothing),
        TEST(the_clean_up_spares_the_key_of_another_call),
        TEST(the_clean_up_spares_the_key_of_an_earlier_call_that_has_won),
        TEST(a_contender_keeps_its_place_through_an_election),
        TEST(an_observer_goes_on_after_a_compaction),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
