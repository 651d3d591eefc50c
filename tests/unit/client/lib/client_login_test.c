/* What tests/scenarios/logins.txt cannot say: options, texts, secrets in memory, the local node. */
#include "tests/support/c/client/client_play.h"

#include "client/lib/core/session_internal.h"

static const struct kv_client_options with_user = {
    .endpoints = "a,b", .user = "ci", .password = "sesame", .no_session = true};

static bool contains(const void *bytes, size_t size, const char *text)
{
    for (size_t i = 0; i + strlen(text) <= size; i++) {
        if (memcmp((const char *)bytes + i, text, strlen(text)) == 0) {
            return true;
        }
    }
    return false;
}

static void test_wrong_options(void **state)
{
    char long_text[KV_PASSWORD_BYTES_MAX + 2] = "";
    const struct {
        struct kv_client_options options;
        const char *text;
    } cases[] = {
        {{.endpoints = "a", .user = "ci"}, "a user without a password"},
        {{.endpoints = "a", .password = "p"}, "a password without a user"},
        {{.endpoints = "a", .user = "", .password = "p"}, "1 to 128 bytes"},
        {{.endpoints = "a", .user = long_text, .password = "p"}, "1 to 128 bytes"},
        {{.endpoints = "a", .user = "ci", .password = ""}, "1 to 1024 bytes"},
        {{.endpoints = "a", .user = "ci", .password = long_text}, "1 to 1024 bytes"},
        {{.local_dir = "d", .user = "ci", .password = "p"}, "name no user"},
    };

    (void)state;
    memset(long_text, 'x', sizeof long_text - 1);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct kv_session *session;
        struct kv_error error;

        assert_int_equal(kv_session_open(&cases[i].options, 1, &session, &error), KV_INVALID);
        assert_non_null(strstr(error.message, cases[i].text));
    }
}

static void distrust(struct play *play, unsigned endpoint, int status, const char *text)
{
    struct kv_error why;

    assert_true(play->connect[endpoint]);
    play->connect[endpoint] = false;
    (void)kv_error_set(&why, status, "%s", text);
    kv_session_on_refused(play->session, play->now_ns, endpoint, &why);
    drive(play);
}

static void test_each_reason_is_named_once(void **state)
{
    struct play *play = play_open("a,b,c");
    struct end end = {0};

    (void)state;
    get(play, &end);
    distrust(play, A, KV_PERMISSION, "expired");
    distrust(play, B, KV_PERMISSION, "expired");
    assert_int_equal(end.calls, 0);
    distrust(play, C, KV_UNSUPPORTED, "c:4700 speaks no TLS");
    assert_int_equal(end.status, KV_PERMISSION);
    assert_string_equal(end.message, "a:4700: expired; likewise b:4700; c:4700 speaks no TLS");
    play_close(play);
}

/* UNSUPPORTED as the answer to SessionOpen would mean that the cluster has no sessions. */
static void test_a_port_without_tls_leaves_sessions_on(void **state)
{
    struct play *play = play_open_with((struct kv_client_options){.endpoints = "a"});
    struct end ends[2] = {0};

    (void)state;
    put(play, &ends[0]);
    distrust(play, A, KV_UNSUPPORTED, "a:4700 speaks no TLS");
    assert_int_equal(ends[0].status, KV_UNSUPPORTED);
    put(play, &ends[1]);
    pass(play, 100);
    accept_at(play, A);
    assert_int_not_equal(take_request(play, A, KV__REQUEST__COMMAND_SESSION_OPEN), 0);
    play_close(play);
}

static void test_a_local_client_stays_at_its_node(void **state)
{
    struct play *play =
        play_open_with((struct kv_client_options){.endpoints = "b", .local_dir = "d"});
    Kv__Goodbye goodbye = KV__GOODBYE__INIT;
    struct end end = {0};
    struct kv_buf body;
    Kv__Hello *hello;

    (void)state;
    get(play, &end);
    kv_session_set_local(play->session, "a:4700", kv_slice_str("key"));
    kv_session_on_connected(play->session, play->now_ns, A);
    drive(play);
    kv_buf_init(&body, KV_MIB);
    assert_int_equal(take_frame(play, A, &body), KV_FRAME_HELLO);
    hello = kv__hello__unpack(NULL, body.size, body.data);
    assert_int_equal(hello->login->admin_key.len, 3);
    assert_true(hello->login->password.len == 0 && hello->login->user[0] == '\0');
    greet(play, A, 2, "b:4700");
    answer_hint(play, A, take_get(play, A), KV__CODE__NOT_LEADER, "b:4700");
    goodbye.leader_address = (char *)"c:4700";
    answer_frame(play, A, KV_FRAME_GOODBYE, &goodbye);
    assert_int_equal(kv_session_endpoint_count(play->session), 1);
    kv__hello__free_unpacked(hello, NULL);
    kv_buf_deinit(&body);
    play_close(play);
}

static void deny(struct play *play, unsigned endpoint, struct kv_buf *frame)
{
    Kv__HelloReply reply = KV__HELLO_REPLY__INIT;

    reply.code = KV__CODE__UNAUTHENTICATED;
    kv_buf_clear(frame);
    assert_int_equal(kv_frame_append(frame, KV_FRAME_HELLO_REPLY, &reply.base, false), 0);
    kv_session_on_bytes(
        play->session, play->now_ns, endpoint, kv_slice_of(frame->data, frame->size));
}

/* The node may have written a new admin.key after the client had read the old one. */
static void test_a_local_client_reads_its_key_once_more(void **state)
{
    struct play *play =
        play_open_with((struct kv_client_options){.local_dir = "d", .impatient = true});
    struct end end = {0};
    struct kv_buf frame;

    (void)state;
    kv_buf_init(&frame, KV_MIB);
    get(play, &end);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(end.calls, 0);
        kv_session_set_local(play->session, "a:4700", kv_slice_str("key"));
        connect_only(play, A);
        deny(play, A, &frame);
        drive(play);
    }
    assert_int_equal(end.status, KV_UNAUTHENTICATED);
    kv_buf_deinit(&frame);
    play_close(play);
}

/* A driver may read both before it carries out the next action. */
static void test_the_close_after_a_refused_token_spares_the_next_connection(void **state)
{
    struct kv_client_options options = with_user;
    Kv__HelloReply reply = KV__HELLO_REPLY__INIT;
    Kv__LoginResult result = KV__LOGIN_RESULT__INIT;
    struct end end = {0};
    struct kv_buf frame;
    struct play *play;

    (void)state;
    options.endpoints = "a";
    play = play_open_with(options);
    kv_buf_init(&frame, KV_MIB);
    get(play, &end);
    connect_only(play, A);
    result.user = (char *)"ci";
    result.token = (ProtobufCBinaryData){6, (uint8_t *)"ticket"};
    result.token_ttl_ms = KV_TOKEN_TTL_MS;
    reply.login = &result;
    answer_frame(play, A, KV_FRAME_HELLO_REPLY, &reply);
    assert_int_not_equal(take_get(play, A), 0);
    lose(play, A, "reset");
    pass(play, 100);
    connect_only(play, A);
    deny(play, A, &frame);
    lose(play, A, "the server closed the connection");
    assert_true(play->connect[A]);
    kv_buf_deinit(&frame);
    play_close(play);
}

static void test_a_password_that_was_not_sent_is_cleansed(void **state)
{
    struct play *play = play_open_with(with_user);
    const struct kv_buf *out = &play->session->endpoints[A].out;
    struct end end = {0};

    (void)state;
    get(play, &end);
    kv_session_on_connected(play->session, play->now_ns, A);
    assert_true(kv_session_has_secret(play->session, A));
    assert_true(contains(out->data, out->size, "sesame"));
    kv_session_on_closed(play->session, play->now_ns, A, "reset");
    assert_false(contains(out->data, out->capacity, "sesame"));
    play_close(play);
}

static void test_a_token_leaves_no_copy_in_the_input(void **state)
{
    struct play *play = play_open_with(with_user);
    const struct kv_buf *in = &play->session->endpoints[A].in;
    Kv__HelloReply reply = KV__HELLO_REPLY__INIT;
    Kv__LoginResult result = KV__LOGIN_RESULT__INIT;
    struct end end = {0};
    struct kv_buf frame;

    (void)state;
    get(play, &end);
    connect_only(play, A);
    result.user = (char *)"ci";
    result.token = (ProtobufCBinaryData){6, (uint8_t *)"ticket"};
    result.token_ttl_ms = 1000;
    reply.login = &result;
    kv_buf_init(&frame, KV_MIB);
    assert_int_equal(kv_frame_append(&frame, KV_FRAME_HELLO_REPLY, &reply.base, false), 0);
    kv_session_on_bytes(play->session, play->now_ns, A, kv_slice_of(frame.data, frame.size - 1));
    assert_true(kv_session_has_secret(play->session, A));
    assert_true(contains(in->data, in->size, "ticket"));
    kv_session_on_bytes(
        play->session, play->now_ns, A, kv_slice_of(frame.data + frame.size - 1, 1));
    assert_false(contains(in->data, in->capacity, "ticket"));
    assert_false(kv_session_has_secret(play->session, A));
    kv_buf_deinit(&frame);
    play_close(play);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_wrong_options),
        cmocka_unit_test(test_each_reason_is_named_once),
        cmocka_unit_test(test_a_port_without_tls_leaves_sessions_on),
        cmocka_unit_test(test_a_local_client_stays_at_its_node),
        cmocka_unit_test(test_a_local_client_reads_its_key_once_more),
        cmocka_unit_test(test_the_close_after_a_refused_token_spares_the_next_connection),
        cmocka_unit_test(test_a_password_that_was_not_sent_is_cleansed),
        cmocka_unit_test(test_a_token_leaves_no_copy_in_the_input),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
