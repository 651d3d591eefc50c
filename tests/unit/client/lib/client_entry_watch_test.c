/* The entry of a lock, watched or read, against a server played by the test. */
#include "tests/support/c/client/follow_play.h"

#include "client/lib/recipes/entry_watch.h"

enum { TOKEN = 7, LEASE = 70 };

struct holder {
    struct kv_entry_watch *watch;
    unsigned gone;
    bool is_refused;
};

static void on_gone(void *arg, const struct kv_error *why)
{
    struct holder *holder = arg;

    assert_int_equal(why->status, holder->is_refused ? KV_PERMISSION : KV_NOT_FOUND);
    assert_non_null(strstr(why->message, "n/x-1"));
    holder->gone++;
}

/* Held, with the watch that it asked for. */
static struct play *hold(struct holder *holder, uint64_t *ret_id)
{
    const struct kv_entry_watch_options options = {.key = kv_bytes_str("n/x-1"),
                                                   .token = TOKEN,
                                                   .lease_id = LEASE,
                                                   .gone = on_gone,
                                                   .arg = holder};
    struct play *play = play_open("a");
    struct asked asked;

    assert_int_equal(
        kv_entry_watch_open(play->session, play->now_ns, &options, &holder->watch, NULL), 0);
    drive(play);
    /* A lock that is held for a moment costs nothing. */
    pass(play, 100);
    assert_false(play->connect[A]);
    pass(play, 100);
    accept_at(play, A);
    asked = take_stream(play, A);
    assert_int_not_equal(asked.id, 0);
    assert_int_equal(asked.start, TOKEN + 1);
    *ret_id = asked.id;
    return play;
}

static void release(struct play *play, struct holder *holder)
{
    kv_entry_watch_close(holder->watch, play->now_ns);
    drive(play);
    play_close(play);
}

static void send_event_with(struct play *play,
                            uint64_t id,
                            int64_t revision,
                            Kv__EventKind kind,
                            int64_t created,
                            int64_t lease_id)
{
    Kv__StreamItem item = KV__STREAM_ITEM__INIT;
    Kv__WatchEvents events = KV__WATCH_EVENTS__INIT;
    Kv__Event event = KV__EVENT__INIT;
    Kv__Event *list = &event;
    Kv__KeyValue pair = KV__KEY_VALUE__INIT;

    pair.key = (ProtobufCBinaryData){5, (uint8_t *)(uintptr_t) "n/x-1"};
    pair.create_revision = created;
    pair.mod_revision = revision;
    pair.lease_id = lease_id;
    event.kind = kind;
    event.kv = &pair;
    events.revision = revision;
    events.n_events = 1;
    events.events = &list;
    item.id = id;
    item.item_case = KV__STREAM_ITEM__ITEM_WATCH;
    item.watch = &events;
    answer_frame(play, A, KV_FRAME_STREAM_ITEM, &item);
}

static void
send_event(struct play *play, uint64_t id, int64_t revision, Kv__EventKind kind, int64_t created)
{
    send_event_with(play, id, revision, kind, created, LEASE);
}

static void skip_cancels(struct play *play)
{
    struct kv_buf body;

    kv_buf_init(&body, KV_REQUEST_BYTES_MAX);
    while (play->sent[A].size > 0) {
        assert_int_equal(take_frame(play, A, &body), KV_FRAME_CANCEL);
    }
    kv_buf_deinit(&body);
}

/* The next read of the entry, which comes in its time, is answered; created 0: there is none. */
static void answer_read(struct play *play, int64_t revision, int64_t created)
{
    Kv__Reply reply = KV__REPLY__INIT;
    Kv__RangeResult range = KV__RANGE_RESULT__INIT;
    Kv__KeyValue pair = KV__KEY_VALUE__INIT;
    Kv__KeyValue *list = &pair;

    skip_cancels(play);
    for (unsigned i = 0; i < 100 && reply.id == 0; i++) {
        pass(play, KV_CLIENT_ENTRY_READ_MS / 100);
        reply.id = take_request(play, A, KV__REQUEST__COMMAND_RANGE);
    }
    assert_int_not_equal(reply.id, 0);
    pair.create_revision = created;
    range.n_kvs = created != 0;
    range.kvs = &list;
    range.revision = revision;
    reply.result_case = KV__REPLY__RESULT_RANGE;
    reply.range = &range;
    answer_frame(play, A, KV_FRAME_REPLY, &reply);
}

static void test_what_takes_it_away(void **state)
{
    static const struct {
        Kv__EventKind kind;
        int64_t created;
    } ends[] = {{KV__EVENT_KIND__EVENT_DELETE, 0},
                {KV__EVENT_KIND__EVENT_EXPIRE, 0},
                {KV__EVENT_KIND__EVENT_PUT, TOKEN + 2}}; /* deleted and made anew at once */

    (void)state;
    for (size_t i = 0; i < sizeof ends / sizeof ends[0]; i++) {
        struct holder holder = {0};
        uint64_t id;
        struct play *play = hold(&holder, &id);

        send_events(play, A, id, TOKEN, "");
        /* Another value, as of an election. */
        send_event(play, id, TOKEN + 1, KV__EVENT_KIND__EVENT_PUT, TOKEN);
        assert_int_equal(holder.gone, 0);
        send_event(play, id, TOKEN + 2, ends[i].kind, ends[i].created);
        assert_int_equal(holder.gone, 1);
        assert_int_equal(take_stream(play, A).cancels, 1);
        release(play, &holder);
    }
}

static void test_read_where_it_cannot_be_watched(void **state)
{
    struct holder holder = {0};
    struct asked asked;
    uint64_t id;
    struct play *play = hold(&holder, &id);

    (void)state;
    end_stream(play, A, id, KV__CODE__COMPACTED, 100);
    answer_read(play, 120, TOKEN);
    assert_int_equal(holder.gone, 0);
    asked = take_stream(play, A);
    assert_int_equal(asked.start, 121);
    /* The cluster has gone back to an older state. */
    send_events(play, A, asked.id, 120, "");
    send_events(play, A, asked.id, 50, "");
    answer_read(play, 50, TOKEN);
    asked = take_stream(play, A);
    assert_int_equal(asked.start, 51);
    end_stream(play, A, asked.id, KV__CODE__COMPACTED, 60);
    answer_read(play, 70, 0);
    assert_int_equal(holder.gone, 1);
    release(play, &holder);
}

static void test_gone_when_it_may_not_be_read(void **state)
{
    struct holder holder = {.is_refused = true};
    uint64_t id;
    struct play *play = hold(&holder, &id);

    (void)state;
    end_stream(play, A, id, KV__CODE__PERMISSION, 0);
    pass(play, KV_CLIENT_RETRY_MAX_MS);
    answer(play, A, take_request(play, A, KV__REQUEST__COMMAND_RANGE), KV__CODE__PERMISSION);
    assert_int_equal(holder.gone, 1);
    pass(play, 2 * KV_CLIENT_ENTRY_READ_MS);
    assert_int_equal(play->sent[A].size, 0);
    release(play, &holder);
}

/* `kvctl put` on the entry, to say something else: the lock must not outlive its holder by that. */
static void test_gets_its_lease_back(void **state)
{
    struct holder holder = {0};
    uint64_t request_id;
    uint64_t id;
    struct play *play = hold(&holder, &id);

    (void)state;
    send_event(play, id, TOKEN + 1, KV__EVENT_KIND__EVENT_PUT, TOKEN);
    assert_int_equal(take_request(play, A, KV__REQUEST__COMMAND_EXPIRE), 0);
    send_event_with(play, id, TOKEN + 2, KV__EVENT_KIND__EVENT_PUT, TOKEN, 0);
    request_id = take_request(play, A, KV__REQUEST__COMMAND_EXPIRE);
    assert_int_not_equal(request_id, 0);
    answer(play, A, request_id, KV__CODE__OK);
    send_event_with(play, id, TOKEN + 3, KV__EVENT_KIND__EVENT_PUT, TOKEN, 0);
    assert_int_not_equal(take_request(play, A, KV__REQUEST__COMMAND_EXPIRE), 0);
    release(play, &holder);
    assert_int_equal(holder.gone, 0);
}

static void test_released_at_any_moment(void **state)
{
    struct holder holder = {0};
    uint64_t id;
    struct play *play = hold(&holder, &id);

    (void)state;
    release(play, &holder);
    /* Before it is read, and while it is. */
    for (unsigned i = 0; i < 2; i++) {
        play = hold(&holder, &id);
        end_stream(play, A, id, KV__CODE__COMPACTED, 100);
        if (i == 1) {
            pass(play, KV_CLIENT_ENTRY_READ_MS);
            assert_int_not_equal(take_request(play, A, KV__REQUEST__COMMAND_RANGE), 0);
        }
        release(play, &holder);
    }
    assert_int_equal(holder.gone, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_what_takes_it_away),
        cmocka_unit_test(test_read_where_it_cannot_be_watched),
        cmocka_unit_test(test_gone_when_it_may_not_be_read),
        cmocka_unit_test(test_gets_its_lease_back),
        cmocka_unit_test(test_released_at_any_moment),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
