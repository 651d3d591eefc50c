/* Watches and subscriptions against servers played by the test: what concerns libkv alone. What
 * each client must do is in tests/scenarios. */
#include "tests/support/c/client/follow_play.h"

enum { TRIES = 200, TRY_MS = 20 };

/* The client comes to this endpoint, in its time, and asks for the stream again. */
static struct asked take_again(struct play *play, unsigned endpoint)
{
    struct asked asked = {0};

    for (int i = 0; i < TRIES && !play->connect[endpoint]; i++) {
        pass(play, TRY_MS);
    }
    accept_at(play, endpoint);
    for (int i = 0; i < TRIES && asked.id == 0; i++) {
        pass(play, TRY_MS);
        asked = take_stream(play, endpoint);
    }
    return asked;
}

/* ---------------------------------------------------------------- silence, time, pace */

static void test_silent_connection(void **state)
{
    struct play *play = play_open("a,b");
    struct heard heard = {0};
    struct asked asked;
    uint64_t id;

    (void)state;
    watch_from(play, 5, &heard);
    accept_at(play, A);
    id = take_stream(play, A).id;
    send_events(play, A, id, 4, "");
    /* Long after any deadline of a request, as long as something comes. */
    for (int i = 0; i < 300; i++) {
        pass(play, KV_CLIENT_IDLE_MS - 1);
        send_events(play, A, id, 4, "");
    }
    assert_int_equal(take_stream(play, A).probe, 0);
    /* Or answers, when it is asked. */
    for (int i = 0; i < 300; i++) {
        pass(play, KV_CLIENT_IDLE_MS);
        asked = take_stream(play, A);
        assert_int_not_equal(asked.probe, 0);
        pass(play, KV_CLIENT_PROBE_MS - 1);
        answer(play, A, asked.probe, KV__CODE__OK);
    }
    assert_false(play->connect[B]);
    send_events(play, A, id, 5, "a@5");
    pass(play, KV_CLIENT_IDLE_MS + KV_CLIENT_PROBE_MS - 1);
    assert_false(play->disconnected[A]);
    pass(play, 1);
    assert_true(play->disconnected[A]);
    asked = take_again(play, B);
    assert_int_equal(asked.start, 6);
    send_events(play, B, asked.id, 5, "");
    expect(&heard, "<4>[a@5|5]");
    unfollow(&heard);
    /* Without streams nobody asks. */
    pass(play, 60000);
    assert_int_equal(take_stream(play, B).probe, 0);
    play_close(play);
}

/* A watch has no deadline: without its first item nothing else would end it. */
static void test_silence_before_the_first_item(void **state)
{
    struct play *play = play_open("a");
    struct heard heard = {0};
    struct asked asked;

    (void)state;
    watch_from(play, 5, &heard);
    accept_at(play, A);
    asked = take_stream(play, A);
    assert_int_not_equal(asked.id, 0);
    assert_int_equal(asked.progress_ms, KV_CLIENT_PROGRESS_MS);
    pass(play, KV_CLIENT_IDLE_MS);
    assert_int_not_equal(take_stream(play, A).probe, 0);
    pass(play, KV_CLIENT_PROBE_MS);
    assert_true(play->disconnected[A]);
    pass(play, KV_CLIENT_RECONNECT_MAX_MS);
    accept_at(play, A);
    asked = take_stream(play, A);
    assert_int_equal(asked.start, 5);
    send_events(play, A, asked.id, 4, "");
    expect(&heard, "<4>");
    unfollow(&heard);
    play_close(play);
}

static void test_pause_keeps_the_credit(void **state)
{
    struct played_item large = {.revision = 5, .events = "a@5", .value_bytes = 600 * 1024};
    struct play *play = play_open("a");
    struct heard heard = {0};
    struct asked asked;
    uint64_t id;

    (void)state;
    watch_from(play, 5, &heard);
    accept_at(play, A);
    asked = take_stream(play, A);
    id = asked.id;
    send_events(play, A, id, 4, "");
    assert_int_equal(take_stream(play, A).credit, 0); /* not worth a frame */
    send_item(play, A, id, false, large);
    assert_in_range(take_stream(play, A).credit, 600 * 1024, 601 * 1024);
    kv_follow_pause(heard.follow, play->now_ns, true);
    large.revision = 6;
    large.events = "a@6";
    send_item(play, A, id, false, large);
    assert_int_equal(take_stream(play, A).credit, 0);
    kv_follow_pause(heard.follow, play->now_ns, false);
    drive(play);
    assert_in_range(take_stream(play, A).credit, 600 * 1024, 601 * 1024);
    expect(&heard, "<4>[a@5|5][a@6|6]");
    /* Also across a reconnect. */
    kv_follow_pause(heard.follow, play->now_ns, true);
    lose(play, A, "reset");
    asked = take_again(play, A);
    assert_int_equal(asked.start, 7);
    send_events(play, A, asked.id, 6, "");
    large.revision = 7;
    large.events = "a@7";
    send_item(play, A, asked.id, false, large);
    assert_int_equal(take_stream(play, A).credit, 0);
    unfollow(&heard);
    play_close(play);
}

static void test_close_from_its_callback(void **state)
{
    struct play *play = play_open("a");
    struct heard heard = {.close_inside = true};
    struct asked asked;

    (void)state;
    watch_from(play, 5, &heard);
    accept_at(play, A);
    asked = take_stream(play, A);
    send_events(play, A, asked.id, 4, "");
    send_fragment(play, A, asked.id, 4, "a@5");
    send_events(play, A, asked.id, 6, "b@5 c@6");
    expect(&heard, "<4>[a@5|4+]");
    assert_null(heard.follow);
    assert_int_equal(take_stream(play, A).cancels, 1);
    play_close(play);
}

/* An impatient client hears that nobody is there; a watch that ran is patient. */
static void test_impatient(void **state)
{
    struct play *play = play_open_with(
        (struct kv_client_options){.endpoints = "a", .impatient = true, .no_session = true});
    struct heard heard = {0};
    struct asked asked;

    (void)state;
    watch_from(play, 5, &heard);
    refuse(play, A, "refused");
    expect(&heard, "!CLOSED");
    unfollow(&heard);
    pass(play, 100);
    watch_from(play, 5, &heard);
    accept_at(play, A);
    asked = take_stream(play, A);
    send_events(play, A, asked.id, 4, "");
    lose(play, A, "reset");
    for (int i = 0; i < 20; i++) {
        for (int k = 0; k < TRIES && !play->connect[A]; k++) {
            pass(play, TRY_MS);
        }
        refuse(play, A, "refused");
    }
    asked = take_again(play, A);
    assert_int_equal(asked.start, 5);
    expect(&heard, "<4>");
    unfollow(&heard);
    play_close(play);
}

static void test_client_closes(void **state)
{
    struct play *play = play_open("a");
    struct heard heard = {.close_inside = true};

    (void)state;
    watch_from(play, 5, &heard);
    accept_at(play, A);
    kv_session_close(play->session);
    expect(&heard, "!CLOSED");
    assert_int_equal(
        kv_session_open(&(struct kv_client_options){.endpoints = "a"}, 1, &play->session, NULL), 0);
    assert_null(heard.follow);
    play_close(play);
}

static void test_wrong_options(void **state)
{
    static const struct kv_watch_options watches[] = {
        {.range = {.kind = KV_RANGE_BETWEEN}},
        {.range = {.kind = KV_RANGE_ALL}, .start_revision = -1},
        {.range = {.kind = KV_RANGE_ALL}, .kinds = 8},
        {.range = {.kind = KV_RANGE_ALL}, .types = 1},
        {.range = {.kind = KV_RANGE_ALL}, .types = 512},
        {.range = {.kind = KV_RANGE_ALL}, .progress_ms = 99},
        {.range = {.kind = KV_RANGE_ALL}, .require_leader_ms = 99},
        {.range = {.kind = KV_RANGE_ALL}, .queue_bytes = KV_CLIENT_QUEUE_BYTES_MAX + 1},
    };
    static const struct kv_subscribe_options subscriptions[] = {
        {.topic = {NULL, 0}},
        {.topic = {"t", KV_KEY_BYTES_MAX + 1}},
        {.topic = {"t", 1}, .start_revision = 4, .last = 2},
        {.topic = {"t", 1}, .progress_ms = 1},
    };
    struct play *play = play_open("a");
    struct heard heard = {0};
    struct kv_follow_fns fns = heard_fns(&heard);
    struct kv_error error = {0};

    (void)state;
    for (size_t i = 0; i < sizeof watches / sizeof watches[0]; i++) {
        assert_int_equal(
            kv_follow_open(
                play->session, play->now_ns, &watches[i], NULL, &fns, &heard.follow, &error),
            KV_INVALID);
        assert_int_not_equal(error.message[0], '\0');
    }
    for (size_t i = 0; i < sizeof subscriptions / sizeof subscriptions[0]; i++) {
        assert_int_equal(
            kv_follow_open(
                play->session, play->now_ns, NULL, &subscriptions[i], &fns, &heard.follow, &error),
            KV_INVALID);
    }
    assert_null(heard.follow);
    play_close(play);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_silent_connection),
        cmocka_unit_test(test_silence_before_the_first_item),
        cmocka_unit_test(test_pause_keeps_the_credit),
        cmocka_unit_test(test_close_from_its_callback),
        cmocka_unit_test(test_impatient),
        cmocka_unit_test(test_client_closes),
        cmocka_unit_test(test_wrong_options),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
