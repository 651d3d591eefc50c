/* What an overloaded listener refuses, and what it does not. The tests move the clock. */
#include "tests/support/c/net/net_rig.h"

enum {
    FULL = KV_CONNECTION_REQUESTS_MAX,
    /* So many full connections are no overload yet. */
    ALLOWED = 16,
    /* Of the greedy connection: more than its share, and it is still read. */
    GREEDY = FULL - 24,
    FREE_ID = 5000,
};

static _Atomic uint64_t clock_ns;
static _Atomic uint64_t step_ns; /* of each look at the clock */

static uint64_t test_now_ns(void)
{
    return atomic_fetch_add(&clock_ns, atomic_load(&step_ns));
}

static struct kv_node *start_with_clock(void)
{
    clock_ns = step_ns = 0;
    return start_with((struct kv_server_options){.now_ns = test_now_ns});
}

/* With the ids first to end - 1. */
static void append_gets(struct kv_buf *buf, uint64_t first, uint64_t end, const char *key)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__Get get = KV__GET__INIT;

    request.command_case = KV__REQUEST__COMMAND_GET;
    request.get = &get;
    get.key = (ProtobufCBinaryData){strlen(key), (uint8_t *)(uintptr_t)key};
    for (request.id = first; request.id < end; request.id++) {
        assert_int_equal(kv_frame_append(buf, KV_FRAME_REQUEST, &request.base, false), 0);
    }
}

/* With the ids 0 to n - 1. */
static void send_gets(int fd, size_t n, const char *key)
{
    struct kv_buf buf;

    kv_buf_init(&buf, KV_MIB);
    append_gets(&buf, 0, n, key);
    send_bytes(fd, buf.data, buf.size);
    kv_buf_deinit(&buf);
}

/* Receives one answer for each of the ids 0 to n - 1. Returns how many are BUSY. */
static size_t count_refused(int fd, size_t n)
{
    bool seen[FULL] = {false};
    size_t n_refused = 0;

    for (size_t i = 0; i < n; i++) {
        Kv__Reply *reply = receive(fd, KV_FRAME_REPLY, &kv__reply__descriptor);

        assert_non_null(reply);
        assert_true(reply->id < n && !seen[reply->id]);
        assert_true(reply->code == KV__CODE__OK || reply->code == KV__CODE__BUSY);
        seen[reply->id] = true;
        n_refused += reply->code == KV__CODE__BUSY;
        kv__reply__free_unpacked(reply, NULL);
    }
    return n_refused;
}

static void append_renewal(struct kv_buf *buf)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__LeaseKeepAlive renewal = KV__LEASE_KEEP_ALIVE__INIT;
    int64_t lease_id = 1;

    renewal.n_lease_ids = 1;
    renewal.lease_ids = &lease_id;
    request.id = FREE_ID;
    request.command_case = KV__REQUEST__COMMAND_LEASE_KEEP_ALIVE;
    request.lease_keep_alive = &renewal;
    assert_int_equal(kv_frame_append(buf, KV_FRAME_REQUEST, &request.base, false), 0);
}

/* A renewal is no backlog, and is never refused. */
static void renew(int fd)
{
    struct kv_buf buf;

    kv_buf_init(&buf, KV_MIB);
    append_renewal(&buf);
    send_bytes(fd, buf.data, buf.size);
    kv_buf_deinit(&buf);
    expect_code(fd, FREE_ID, KV__CODE__OK);
}

/* The connections whose requests the node holds. The last one is the greedy one. */
struct crowd {
    struct kv_node *node;
    int fds[ALLOWED + 1];
    size_t n;
    int greedy;
};

static struct crowd gather(size_t n)
{
    struct crowd crowd = {.node = start_with_clock(), .n = n};

    for (size_t i = 0; i < n; i++) {
        crowd.greedy = crowd.fds[i] = dial_and_greet(crowd.node);
        send_gets(crowd.fds[i], i + 1 < n ? FULL : GREEDY, "hold");
    }
    await_held(crowd.node, (n - 1) * FULL + GREEDY);
    return crowd;
}

/* A turn ends before its answers are written, so the window has ended when this returns. */
static void pass_window(const struct crowd *crowd)
{
    clock_ns += KV_OVERLOAD_WINDOW_MS * 1000000ULL;
    renew(crowd->greedy);
}

static void disperse(struct crowd *crowd)
{
    call(crowd->node, release_all);
    for (size_t i = 0; i < crowd->n; i++) {
        close(crowd->fds[i]);
    }
    stop(crowd->node);
}

static void expect_refusal(int fd, uint64_t id)
{
    Kv__Reply *reply;

    send_get(fd, id, "echo");
    reply = receive(fd, KV_FRAME_REPLY, &kv__reply__descriptor);
    assert_non_null(reply);
    assert_int_equal(reply->id, id);
    assert_int_equal(reply->code, KV__CODE__BUSY);
    assert_string_equal(reply->message, "the node is overloaded");
    assert_string_equal(reply->hint->limit, "backlog");
    assert_int_equal(reply->hint->limit_value, KV_OVERLOAD_BACKLOG_MIN);
    kv__reply__free_unpacked(reply, NULL);
}

static void test_a_backlog_that_stays_is_refused_until_it_shrinks(void **state)
{
    struct crowd crowd = gather(ALLOWED + 1);

    (void)state;
    /* The first window began without a backlog: so far it is a burst. */
    pass_window(&crowd);
    echo(crowd.greedy, FREE_ID);
    pass_window(&crowd);
    expect_refusal(crowd.greedy, FREE_ID);
    expect_refusal(crowd.greedy, UINT64_MAX);
    assert_int_equal(stats_of(crowd.node).codes[KV__CODE__BUSY], 2);
    call(crowd.node, release_all);
    for (size_t i = 0; i < crowd.n; i++) {
        assert_int_equal(count_refused(crowd.fds[i], i + 1 < crowd.n ? FULL : GREEDY), 0);
    }
    send_gets(crowd.greedy, FULL, "echo");
    assert_int_equal(count_refused(crowd.greedy, FULL), 0);
    renew(crowd.greedy);
    assert_int_equal(crowd.node->server->threads[0].overload.published, 0);
    disperse(&crowd);
}

static void test_modest_clients_and_renewals_are_served(void **state)
{
    struct crowd crowd = gather(ALLOWED + 1);
    const int modest = dial_and_greet(crowd.node);
    char long_key[KV_KEY_BYTES_MAX] = {0};

    (void)state;
    pass_window(&crowd);
    pass_window(&crowd);
    expect_refusal(crowd.greedy, FREE_ID);
    renew(crowd.greedy);
    send_gets(modest, GREEDY / 2, "echo");
    assert_int_equal(count_refused(modest, GREEDY / 2), 0);
    /* After small requests, the bytes of a few large ones look like thousands. */
    memset(long_key, 'k', sizeof long_key - 1);
    send_gets(modest, KV_OVERLOAD_SHARE_MIN, long_key);
    assert_int_equal(count_refused(modest, KV_OVERLOAD_SHARE_MIN), 0);
    close(modest);
    disperse(&crowd);
}

static void test_idle_connections_take_nothing_of_a_share(void **state)
{
    struct crowd crowd = gather(ALLOWED + 1);
    int idle[4 * ALLOWED];

    (void)state;
    for (size_t i = 0; i < sizeof idle / sizeof idle[0]; i++) {
        idle[i] = dial_and_greet(crowd.node);
    }
    pass_window(&crowd);
    pass_window(&crowd);
    expect_refusal(crowd.greedy, FREE_ID);
    send_gets(idle[0], GREEDY / 2, "hold");
    await_held(crowd.node, ALLOWED * FULL + GREEDY + GREEDY / 2);
    for (size_t i = 0; i < sizeof idle / sizeof idle[0]; i++) {
        close(idle[i]);
    }
    disperse(&crowd);
}

static void test_a_run_of_refusals_spares_other_frames(void **state)
{
    enum { FIRST = 2000, MIDDLE = FIRST + 5, END = FIRST + 200 };
    struct crowd crowd = gather(ALLOWED + 1);
    uint64_t next_id = FIRST;
    struct kv_buf buf;

    (void)state;
    pass_window(&crowd);
    pass_window(&crowd);
    kv_buf_init(&buf, KV_MIB);
    append_gets(&buf, FIRST, MIDDLE, "echo");
    append_renewal(&buf);
    append_gets(&buf, MIDDLE, END + 1, "echo");
    /* The last request lacks a byte. */
    send_bytes(crowd.greedy, buf.data, buf.size - 1);
    for (size_t i = 0; i < END - FIRST + 1; i++) {
        Kv__Reply *reply = receive(crowd.greedy, KV_FRAME_REPLY, &kv__reply__descriptor);

        assert_non_null(reply);
        assert_int_equal(reply->id, reply->code == KV__CODE__BUSY ? next_id++ : FREE_ID);
        kv__reply__free_unpacked(reply, NULL);
    }
    assert_int_equal(next_id, END);
    assert_int_equal(stats_of(crowd.node).codes[KV__CODE__BUSY], END - FIRST);
    send_bytes(crowd.greedy, buf.data + buf.size - 1, 1);
    expect_code(crowd.greedy, END, KV__CODE__BUSY);
    kv_buf_deinit(&buf);
    disperse(&crowd);
}

static void test_sixteen_deep_pipelines_are_never_refused(void **state)
{
    struct crowd crowd = gather(ALLOWED);

    (void)state;
    pass_window(&crowd);
    pass_window(&crowd);
    echo(crowd.greedy, FREE_ID);
    disperse(&crowd);
}

static void test_a_fast_node_keeps_a_longer_backlog(void **state)
{
    struct crowd crowd = gather(ALLOWED + 1);
    const int other = dial_and_greet(crowd.node);

    (void)state;
    pass_window(&crowd);
    for (size_t i = 0; i < (ALLOWED + 2) * KV_OVERLOAD_WINDOW_MS / KV_OVERLOAD_WAIT_MS; i++) {
        send_gets(other, FULL, "echo");
        assert_int_equal(count_refused(other, FULL), 0);
    }
    pass_window(&crowd);
    echo(crowd.greedy, FREE_ID);
    close(other);
    disperse(&crowd);
}

static void test_a_malformed_request_still_ends_the_connection(void **state)
{
    /* An id, and a get that is longer than the frame. */
    static const uint8_t body[] = {0x08, 0xff, 0x7f, 0x8a, 0x01, 0x7f, 0x0a};
    struct crowd crowd = gather(ALLOWED + 1);
    uint8_t header[KV_FRAME_HEADER_BYTES];

    (void)state;
    pass_window(&crowd);
    pass_window(&crowd);
    kv_frame_write_header(header, KV_FRAME_REQUEST, 0, sizeof body);
    send_bytes(crowd.greedy, header, sizeof header);
    send_bytes(crowd.greedy, body, sizeof body);
    assert_true(receive_bytes(crowd.greedy, header, sizeof header));
    assert_int_equal(header[4], KV_FRAME_GOODBYE);
    disperse(&crowd);
}

enum { FLOODERS = 96, FLOOD = 400 };
static int flooders[FLOODERS];
static uv_check_t turn_check;
static size_t n_crowded_turns;

/* Runs on the loop that reads the sockets, so all requests are there for its next turn. */
static void flood(struct kv_node *node)
{
    char key[64] = {0};

    (void)node;
    memset(key, 'k', sizeof key - 1);
    for (size_t i = 0; i < FLOODERS; i++) {
        send_gets(flooders[i], FLOOD, key);
    }
}

static void flood_for_long(struct kv_node *node)
{
    flood(node);
    step_ns = KV_OVERLOAD_WINDOW_MS * 1000000ULL;
}

/* The core answers at once here. A turn reads too little to fill it. */
static void test_requests_in_the_sockets_are_backlog(void **state)
{
    struct kv_node *node;
    size_t n_refused = 0;

    (void)state;
    if (default_threads > 0) {
        return;
    }
    node = start_with_clock();
    for (size_t i = 0; i < FLOODERS; i++) {
        flooders[i] = dial_and_greet(node);
    }
    call(node, flood_for_long);
    for (size_t i = 0; i < FLOODERS; i++) {
        n_refused += count_refused(flooders[i], FLOOD);
    }
    assert_in_range(n_refused, 1, FLOODERS * FLOOD - KV_OVERLOAD_BACKLOG_MIN);
    for (size_t i = 0; i < FLOODERS; i++) {
        close(flooders[i]);
    }
    stop(node);
}

static void count_readers(uv_check_t *check)
{
    const struct kv_net_thread *thread = check->data;
    size_t n = 0;

    KV_DLIST_FOR_EACH (conn, &thread->conns, struct kv_conn, link) {
        n += conn->share.turn == thread->turn && conn->share.bytes == 0;
    }
    n_crowded_turns += n > FLOODERS / 3;
}

static void flood_and_count(struct kv_node *node)
{
    flood(node);
    /* These are gone while they await their second share. */
    for (size_t i = 0; i < FLOODERS; i += 3) {
        close(flooders[i]);
    }
    uv_check_init(&node->loop, &turn_check);
    turn_check.data = &node->server->threads[0];
    uv_check_start(&turn_check, count_readers);
}

static void stop_counting(struct kv_node *node)
{
    (void)node;
    uv_close((uv_handle_t *)&turn_check, NULL);
}

static void test_eager_connections_take_turns(void **state)
{
    struct kv_node *node;

    (void)state;
    if (default_threads > 0) {
        return;
    }
    node = start_with_clock();
    for (size_t i = 0; i < FLOODERS; i++) {
        flooders[i] = dial_and_greet(node);
    }
    call(node, flood_and_count);
    for (size_t i = 0; i < FLOODERS; i++) {
        if (i % 3 != 0) {
            assert_int_equal(count_refused(flooders[i], FLOOD), 0);
            close(flooders[i]);
        }
    }
    call(node, stop_counting);
    /* The first turn finds out that they are eager. */
    assert_int_equal(n_crowded_turns, 1);
    stop(node);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_backlog_that_stays_is_refused_until_it_shrinks),
        cmocka_unit_test(test_modest_clients_and_renewals_are_served),
        cmocka_unit_test(test_idle_connections_take_nothing_of_a_share),
        cmocka_unit_test(test_a_run_of_refusals_spares_other_frames),
        cmocka_unit_test(test_sixteen_deep_pipelines_are_never_refused),
        cmocka_unit_test(test_a_fast_node_keeps_a_longer_backlog),
        cmocka_unit_test(test_a_malformed_request_still_ends_the_connection),
        cmocka_unit_test(test_requests_in_the_sockets_are_backlog),
        cmocka_unit_test(test_eager_connections_take_turns),
    };

    return run_net_tests(tests, sizeof tests / sizeof tests[0]);
}
