/* What only libkv's router has. tests/scenarios/shards.txt has the rules of all routers. */
#include "tests/support/c/client/follow_play.h"
#include "tests/support/c/client/shards_play.h"

/* A key of shard 2. */
#define TWO "c"

#define REQUEST(TAG, name, message)                                            \
    (&(Kv__Request){.base = PROTOBUF_C_MESSAGE_INIT(&kv__request__descriptor), \
                    .command_case = KV__REQUEST__COMMAND_##TAG,                \
                    .name = (message)})

static struct end ends[4];
static struct kv_call_options call;

static int set_up(void **state)
{
    (void)state;
    memset(ends, 0, sizeof ends);
    call = (struct kv_call_options){0};
    world_open((struct kv_client_options){0});
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    world_close();
    return 0;
}

static void reopen(struct kv_client_options options)
{
    world_close();
    world_open(options);
}

static uint64_t ask(const Kv__Request *request, size_t i)
{
    uint64_t id;

    ends[i] = (struct end){0};
    assert_int_equal(
        kv_session_submit(world.session, world.now_ns, request, &call, NULL, on_end, &ends[i], &id),
        0);
    assert_int_equal(ends[i].calls, 0);
    run(0);
    return id;
}

/* The put's flags are its index. */
static uint64_t write_key(const char *key, size_t i)
{
    Kv__Put command = KV__PUT__INIT;

    command.key = kv_proto_str(key);
    command.flags = i;
    return ask(REQUEST(PUT, put, &command), i);
}

/* Answers a node's next request, and returns it. */
static const Kv__Request *reply_with(unsigned n, Kv__Code code)
{
    const Kv__Request *request = take(n);
    Kv__Reply reply = KV__REPLY__INIT;

    reply.id = request->id;
    reply.code = code;
    if (code == KV__CODE__MOVED) {
        say_moved(world.nodes[n].link, reply, kv_slot_hash(kv_slice_str(TWO)));
    } else {
        say(world.nodes[n].link, KV_FRAME_REPLY, &reply);
    }
    run(0);
    return request;
}

static void move_two(unsigned shard)
{
    world.owners[kv_slot_hash(kv_slice_str(TWO))] = (uint8_t)shard;
}

static void assert_ended(size_t i, int status, const char *words)
{
    assert_int_equal(ends[i].calls, 1);
    assert_int_equal(ends[i].status, status);
    if (!strstr(ends[i].message, words)) {
        fail_msg("%s", ends[i].message);
    }
}

static void write_at(const char *key, unsigned n)
{
    write_key(key, 0);
    reply_with(n, KV__CODE__OK);
    assert_ended(0, 0, "");
}

static void stop_node(unsigned n)
{
    world.nodes[n].is_down = true;
    disconnect(n);
}

static void moved_says_nothing_of_an_earlier_try_without_a_stamp(void **state)
{
    (void)state;
    reopen((struct kv_client_options){.no_session = true});
    call.repeatable = true;
    write_key(TWO, 0);
    take(2);
    disconnect(2);
    move_two(3);
    run(100);
    reply_with(2, KV__CODE__MOVED);
    assert_ended(0, KV_OUTCOME_UNKNOWN, "earlier try");
    assert_int_equal(waiting(3), 0);
}

static void a_pop_waits_for_the_rest_of_its_time(void **state)
{
    Kv__ListPop pop = KV__LIST_POP__INIT;
    uint64_t id;

    (void)state;
    pop.key = kv_proto_str(TWO);
    pop.block_ms = 3000;
    id = ask(REQUEST(LIST_POP, list_pop, &pop), 0);
    run(1000);
    move_two(3);
    reply_with(2, KV__CODE__MOVED);
    move_two(1);
    kv_session_stop(world.session, world.now_ns, id);
    assert_in_range(reply_with(3, KV__CODE__MOVED)->list_pop->block_ms, 2000, 2001);
    assert_ended(0, KV_CLOSED, "nothing was done");
    assert_int_equal(waiting(1), 0);
}

static void shard_1_stands_in_for_a_removed_first_shard(void **state)
{
    (void)state;
    world.seed = 4;
    ask(REQUEST(CONFIG_LIST, config_list, &(Kv__ConfigList)KV__CONFIG_LIST__INIT), 0);
    ask(REQUEST(STATUS, status, &(Kv__Status)KV__STATUS__INIT), 1);
    assert_int_equal(take(1)->command_case, KV__REQUEST__COMMAND_CONFIG_LIST);
    assert_int_equal(take(4)->command_case, KV__REQUEST__COMMAND_STATUS);
}

static void a_restored_shard_is_found(void **state)
{
    (void)state;
    write_at(TWO, 2);
    for (unsigned i = 0, old = 2, restored = 4; i < 20; i++, old ^= 6, restored ^= 6) {
        stop_node(old);
        world.nodes[old].shard = 0;
        world.nodes[restored].shard = 2;
        world.nodes[restored].is_down = false;
        write_key(TWO, 0);
        run(2500);
        reply_with(restored, KV__CODE__OK);
        assert_ended(0, 0, "");
    }
}

static void a_call_may_name_its_shard(void **state)
{
    (void)state;
    call.shard = 4;
    write_key(TWO, 0);
    assert_ended(0, KV_INVALID, "no shard 4");
    world.nodes[4].shard = 4;
    write_key(TWO, 0);
    reply_with(4, KV__CODE__MOVED);
    assert_ended(0, KV_MOVED, "");
    reopen((struct kv_client_options){0});
    world.mode = KV__SHARD_MODE__SHARDS_OFF;
    write_key(TWO, 0);
    run(1000);
    assert_ended(0, KV_INVALID, "not sharded");
}

static void a_direct_client_does_not_route(void **state)
{
    (void)state;
    reopen((struct kv_client_options){.direct = true});
    write_key(TWO, 0);
    reply_with(1, KV__CODE__MOVED);
    assert_ended(0, KV_MOVED, "");
}

/* ---------------------------------------------------------------- all slots */

struct reading {
    Kv__KeyRange keys;
    Kv__Range range;
    uint64_t id;
    size_t n_keys;
    bool more, cancels;
};

static void on_page(struct reading *reading, const Kv__RangeResult *page)
{
    for (size_t i = 0; i < page->n_kvs; i++, reading->n_keys++) {
        const char *key =
            world.keys[reading->range.descending ? KEYS - 1 - reading->n_keys : reading->n_keys];

        assert_true(kv_slice_equal(kv_slice_of_proto(page->kvs[i]->key), kv_slice_str(key)));
        reading->range.cursor = kv_proto_str(key);
    }
    reading->more = page->more;
    assert_int_equal(page->total, reading->range.with_total ? KEYS : 0);
    assert_true(!page->more || kv_slice_equal(kv_slice_of_proto(page->cursor),
                                              kv_slice_of_proto(reading->range.cursor)));
}

static void on_range_item(void *arg, const Kv__StreamItem *item)
{
    struct reading *reading = arg;

    on_page(reading, item->range);
    if (reading->cancels) {
        kv_session_cancel(world.session, world.now_ns, reading->id);
        assert_ended(0, KV_CLOSED, "stopped");
    }
}

static void on_range_end(void *arg, const struct kv_session_answer *answer)
{
    struct reading *reading = arg;

    on_end(&ends[0], answer);
    if (answer->status == 0 && !reading->range.stream) {
        on_page(reading, answer->reply->range);
        assert_int_equal(answer->reply->range->count, reading->range.limit);
    }
}

static void read_on(struct reading *reading)
{
    kv__key_range__init(reading->range.range = &reading->keys);
    reading->keys.special = KV__KEY_RANGE__SPECIAL__ALL;
    ends[0].calls = 0;
    assert_int_equal(kv_session_submit(world.session,
                                       world.now_ns,
                                       REQUEST(RANGE, range, &reading->range),
                                       &call,
                                       reading->range.stream ? on_range_item : NULL,
                                       on_range_end,
                                       reading,
                                       &reading->id),
                     0);
    run(5000);
}

static void move_now_and_then(void)
{
    static unsigned n;

    if (++n % 4 == 0) {
        memset(world.owners + n * 977 % (KV_SLOTS - 3000), (int)(1 + n % 3), 3000);
    }
}

static void pages_are_full_and_have_each_key_once_through_moves(void **state)
{
    (void)state;
    world.before_range = move_now_and_then;
    for (int descending = 0; descending <= 1; descending++) {
        struct reading reading = {.range = KV__RANGE__INIT};

        reading.range.descending = descending;
        reading.range.with_total = true;
        reading.range.limit = 250;
        do {
            read_on(&reading);
            assert_ended(0, 0, "");
        } while (reading.more);
        assert_int_equal(reading.n_keys, KEYS);
    }
}

static void a_stream_ends_at_its_limit_or_by_a_cancel(void **state)
{
    struct reading reading = {.range = KV__RANGE__INIT};

    (void)state;
    world.before_range = move_now_and_then;
    reading.range.stream = true;
    reading.range.limit = KEYS - 10;
    read_on(&reading);
    assert_ended(0, 0, "");
    assert_int_equal(reading.n_keys, KEYS - 10);
    reading.cancels = true;
    read_on(&reading);
    assert_ended(0, KV_CLOSED, "stopped");
}

/* Begins a node's next watch or subscription, and returns its request. */
static const Kv__Request *begin_watch(unsigned n, int64_t revision)
{
    const Kv__Request *request = take(n);
    Kv__StreamItem item = KV__STREAM_ITEM__INIT;
    Kv__WatchEvents events = KV__WATCH_EVENTS__INIT;
    Kv__TopicMessages messages = KV__TOPIC_MESSAGES__INIT;

    item.id = request->id;
    item.revision = events.revision = messages.revision = revision;
    item.item_case = KV__STREAM_ITEM__ITEM_WATCH;
    item.watch = &events;
    if (request->command_case == KV__REQUEST__COMMAND_SUBSCRIBE) {
        item.item_case = KV__STREAM_ITEM__ITEM_TOPIC;
        item.topic = &messages;
    }
    say(world.nodes[n].link, KV_FRAME_STREAM_ITEM, &item);
    return request;
}

static void each_part_of_a_watch_resumes_at_its_own_revision(void **state)
{
    const struct kv_watch_options options = {.range.kind = KV_RANGE_ALL};
    struct heard heard = {0};
    const struct kv_follow_fns fns = heard_fns(&heard);

    (void)state;
    assert_int_equal(
        kv_follow_open(world.session, world.now_ns, &options, NULL, &fns, &heard.follow, NULL), 0);
    reply_with(1, KV__CODE__SPREAD);
    begin_watch(1, 1);
    begin_watch(3, 1);
    move_two(3);
    reply_with(2, KV__CODE__MOVED);
    run(100);
    reply_with(1, KV__CODE__SPREAD);
    for (unsigned n = 1; n <= 3; n++) {
        assert_string_equal(heard.text, "");
        begin_watch(n, INT64_C(100) * n);
    }
    disconnect(2);
    disconnect(3);
    run(100);
    assert_int_equal(begin_watch(2, 200)->watch->start_revision, 201);
    move_two(1);
    assert_int_equal(reply_with(3, KV__CODE__MOVED)->watch->start_revision, 301);
    assert_string_equal(heard.text, "<0>!COMPACTED");
    assert_int_equal(kv_session_pending(world.session), 0);
    kv_follow_close(heard.follow, world.now_ns);
}

static void a_subscription_does_not_resume_at_another_shard(void **state)
{
    const struct kv_subscribe_options options = {.topic = kv_bytes_str(TWO)};
    struct heard heard = {0};
    const struct kv_follow_fns fns = heard_fns(&heard);

    (void)state;
    assert_int_equal(
        kv_follow_open(world.session, world.now_ns, NULL, &options, &fns, &heard.follow, NULL), 0);
    begin_watch(2, 7);
    disconnect(2);
    move_two(3);
    run(100);
    begin_watch(3, 7);
    assert_string_equal(heard.text, "<7>!COMPACTED");
    assert_int_equal(kv_session_pending(world.session), 0);
    kv_follow_close(heard.follow, world.now_ns);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(moved_says_nothing_of_an_earlier_try_without_a_stamp),
        TEST(a_pop_waits_for_the_rest_of_its_time),
        TEST(shard_1_stands_in_for_a_removed_first_shard),
        TEST(a_restored_shard_is_found),
        TEST(a_call_may_name_its_shard),
        TEST(a_direct_client_does_not_route),
        TEST(pages_are_full_and_have_each_key_once_through_moves),
        TEST(a_stream_ends_at_its_limit_or_by_a_cancel),
        TEST(each_part_of_a_watch_resumes_at_its_own_revision),
        TEST(a_subscription_does_not_resume_at_another_shard),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
