/* What tests/integration/etcd/test_grpc.py cannot arrange: short timeouts, and the order of events
 * within one turn. */
#include "server/api/etcd/services/errors.h"
#include "server/net/calls/calls.h"
#include "tests/support/c/net/http2_rig.h"

#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>
/* after the above, as it wants */
#include <cmocka.h>

enum {
    DATA = 0,
    HEADERS = 1,
    RST_STREAM = 3,
    SETTINGS = 4,
    PING = 6,
    GOAWAY = 7,
    END_STREAM = 1,
    END_HEADERS = 4
};
enum { HEADER_BYTES = 9, CANCEL = 8, TIMEOUT_MS = 1 };

#define BYTES(text) kv_slice_of(text, sizeof(text) - 1)
/* Fields in HPACK. Each text follows its size, in octal. */
#define POST "\203\017\020\020application/grpc"
#define RANGE POST "\004\026/etcdserverpb.KV/Range"
#define PUT POST "\004\024/etcdserverpb.KV/Put"
#define WATCH POST "\004\031/etcdserverpb.Watch/Watch"
#define KEEP_ALIVE POST "\004\042/etcdserverpb.Lease/LeaseKeepAlive"
#define HAS_LEADER "\000\011hasleader\004true"

static struct kv_conn *conn_of(const struct kv_node *node)
{
    return KV_DLIST_FIRST(&node->server->threads[0].conns, struct kv_conn, link);
}

static void send_frame(int fd, uint8_t type, uint8_t flags, uint8_t id, struct kv_slice payload)
{
    uint8_t frame[UINT8_MAX] = {0, 0, (uint8_t)payload.size, type, flags, 0, 0, 0, id};

    memcpy(frame + HEADER_BYTES, payload.data, payload.size);
    assert_int_equal(send(fd, frame, HEADER_BYTES + payload.size, 0), HEADER_BYTES + payload.size);
}

static void receive(struct kv_node *node, int fd, uint8_t *bytes, size_t size)
{
    while (size > 0) {
        const ssize_t n = recv(fd, bytes, size, MSG_DONTWAIT);

        if (n > 0) {
            bytes += n;
            size -= (size_t)n;
        } else {
            assert_true(n < 0 && (errno == EAGAIN || errno == EINTR));
            rig_turn(node);
            if (node->n_ops == 0) {
                uv_sleep(1);
            }
        }
    }
}

/* Skips frames of other types. Returns the id of the stream. */
static uint8_t next_frame(struct kv_node *node, int fd, uint8_t type, uint8_t payload[UINT8_MAX])
{
    uint8_t header[HEADER_BYTES] = {0};

    do {
        receive(node, fd, header, sizeof header);
        assert_int_equal(header[0] | header[1], 0);
        receive(node, fd, payload, header[2]);
    } while (header[3] != type);
    return header[8];
}

static int greet(struct kv_node *node, struct kv_slice settings)
{
    static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
    const int fd = rig_dial(node);
    uint8_t payload[UINT8_MAX];

    assert_int_equal(send(fd, preface, sizeof preface - 1, 0), sizeof preface - 1);
    send_frame(fd, SETTINGS, 0, 0, settings);
    next_frame(node, fd, SETTINGS, payload);
    return fd;
}

static void test_a_call_after_the_last_one_of_a_goaway_does_not_run(void **state)
{
    struct kv_node *node = rig_open(0);
    const int fd = greet(node, BYTES(""));
    struct kv_conn *conn = conn_of(node);
    struct pollfd readable = {.events = POLLIN};
    uint8_t payload[UINT8_MAX] = {0};

    (void)state;
    send_frame(fd, HEADERS, END_HEADERS, 1, BYTES(PUT));
    send_frame(fd, DATA, END_STREAM, 1, BYTES("\0\0\0\0\3\n\1a"));
    assert_int_equal(uv_fileno((uv_handle_t *)&conn->tcp, &readable.fd), 0);
    while (poll(&readable, 1, -1) != 1) {
    }
    /* As with a full socket, the call is read before the GOAWAY can be written. */
    conn->write_under_way = true;
    kv_net_thread_say_goodbye(conn);
    for (unsigned i = 0; i < 4; i++) {
        rig_turn(node);
    }
    conn->write_under_way = false;
    kv_conn_put(conn, 0);
    next_frame(node, fd, GOAWAY, payload);
    assert_int_equal(kv_get_u32(payload), 0);
    rig_hang_up(node, fd);
    assert_int_equal(kv_node_revision(node), KV_REVISION_FIRST);
    rig_close(node);
}

static uint64_t n_handled(const struct kv_node *node, enum kv_grpc_code code)
{
    uint64_t n = 0;

    for (size_t i = 0; i < KV_ETCD_METHODS_MAX; i++) {
        n += kv_etcd_stats_of(node->server->threads)[i].handled[code];
    }
    return n;
}

static void test_calls_with_hasleader_end_without_a_leader(void **state)
{
    struct kv_node *node = rig_open(0);
    const int fd = greet(node, BYTES(""));
    struct kv_calls *calls = conn_of(node)->calls;
    struct kv_node_status status = node->server->status;
    uint8_t payload[UINT8_MAX];

    (void)state;
    send_frame(fd, HEADERS, END_HEADERS, 1, BYTES(WATCH HAS_LEADER));
    send_frame(fd, HEADERS, END_HEADERS, 3, BYTES(WATCH));
    while (calls->n_calls < 2) {
        rig_turn(node);
    }
    status.leader_id = 0;
    kv_server_publish(node->server, &status);
    send_frame(fd, HEADERS, END_HEADERS, 5, BYTES(RANGE HAS_LEADER));
    assert_int_equal(next_frame(node, fd, HEADERS, payload), 5);
    assert_int_equal(n_handled(node, KV_GRPC_UNAVAILABLE), 1);

    /* A stream outlasts an election, but no longer outage. */
    calls->checked_ms = calls->leaderless_ms = 0;
    kv_calls_tick(calls);
    assert_int_equal(n_handled(node, KV_GRPC_UNAVAILABLE), 1);
    calls->checked_ms = 0;
    calls->leaderless_ms -= KV_CALL_LEADERLESS_MS;
    kv_calls_tick(calls);
    assert_int_equal(next_frame(node, fd, HEADERS, payload), 1);
    assert_int_equal(n_handled(node, KV_GRPC_UNAVAILABLE), 2);
    rig_hang_up(node, fd);
    rig_close(node);
}

static void test_renewals_do_not_hold_other_calls_back(void **state)
{
    struct kv_node *node = rig_open(0);
    const int fd = greet(node, BYTES(""));
    uint8_t payload[UINT8_MAX];

    (void)state;
    node->holds_requests = true;
    send_frame(fd, HEADERS, END_HEADERS, 1, BYTES(KEEP_ALIVE));
    for (unsigned i = 0; i < 2 * KV_CONNECTION_REQUESTS_MAX; i++) {
        send_frame(fd, DATA, 0, 1, BYTES("\0\0\0\0\2\10\1"));
        rig_turn(node);
    }
    send_frame(fd, HEADERS, END_HEADERS, 3, BYTES(PUT));
    send_frame(fd, DATA, END_STREAM, 3, BYTES("\0\0\0\0\3\n\1a"));
    send_frame(fd, PING, 0, 0, BYTES("12345678"));
    next_frame(node, fd, PING, payload);
    assert_int_equal(node->n_ops, 2 * KV_CONNECTION_REQUESTS_MAX + 1);
    node->holds_requests = false;
    rig_hang_up(node, fd);
    rig_close(node);
}

static void test_streams_that_wait_for_their_client_are_reset(void **state)
{
    struct kv_node *node = rig_open(TIMEOUT_MS);
    /* The windows of streams are closed. */
    const int fd = greet(node, BYTES("\0\4\0\0\0\0"));
    uint8_t payload[UINT8_MAX] = {0};
    unsigned reset = 0;

    (void)state;
    /* A call without its request, and half a message. */
    send_frame(fd, HEADERS, END_HEADERS, 1, BYTES(RANGE));
    send_frame(fd, HEADERS, END_HEADERS, 3, BYTES(WATCH));
    send_frame(fd, DATA, 0, 3, BYTES("\0\0\0\0\5\n"));
    /* A response that is not read. */
    send_frame(fd, HEADERS, END_HEADERS, 5, BYTES(RANGE));
    send_frame(fd, DATA, END_STREAM, 5, BYTES("\0\0\0\0\3\n\1a"));
    /* An idle stream stays. The node would reset it first, because it is the newest. */
    send_frame(fd, HEADERS, END_HEADERS, 7, BYTES(WATCH));
    for (unsigned i = 0; i < 3; i++) {
        reset |= 1u << next_frame(node, fd, RST_STREAM, payload);
        assert_int_equal(payload[3], CANCEL);
    }
    assert_int_equal(reset, 1 << 1 | 1 << 3 | 1 << 5);
    rig_hang_up(node, fd);
    rig_close(node);
}

/* As when the client's certificate is revoked. */
static void test_a_refusal_is_not_the_answer_to_a_write_of_http_1(void **state)
{
    static const char put[] = "POST /v3/kv/put HTTP/1.1\r\nHost: a\r\nContent-Length: 14\r\n\r\n"
                              "{\"key\":\"YQ==\"}";
    struct kv_node *node = rig_open(0);
    const int fd = rig_dial(node);
    ssize_t n;
    char byte;

    (void)state;
    node->holds_requests = true;
    assert_int_equal(send(fd, put, sizeof put - 1, 0), sizeof put - 1);
    while (node->n_ops == 0) {
        rig_turn(node);
    }
    kv_conn_refuse(conn_of(node), &(struct kv_error){.status = KV_UNAUTHENTICATED});
    node->holds_requests = false;
    while ((n = recv(fd, &byte, 1, MSG_DONTWAIT)) < 0) {
        rig_turn(node);
    }
    assert_int_equal(n, 0);
    assert_int_equal(kv_node_revision(node), KV_REVISION_FIRST + 1);
    rig_hang_up(node, fd);
    rig_close(node);
}

static void test_a_small_response_is_sent_while_memory_is_short(void **state)
{
    struct kv_node *node = rig_open(0);
    const int fd = greet(node, BYTES(""));
    struct kv_calls *calls = conn_of(node)->calls;
    uint8_t payload[UINT8_MAX];

    (void)state;
    calls->unsent_bytes += KV_CALL_UNSENT_BYTES_MAX;
    send_frame(fd, HEADERS, END_HEADERS, 1, BYTES(PUT));
    send_frame(fd, DATA, END_STREAM, 1, BYTES("\0\0\0\0\3\n\1a"));
    next_frame(node, fd, HEADERS, payload);
    assert_int_equal(n_handled(node, KV_GRPC_OK), 1);
    rig_hang_up(node, fd);
    rig_close(node);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_call_after_the_last_one_of_a_goaway_does_not_run),
        cmocka_unit_test(test_calls_with_hasleader_end_without_a_leader),
        cmocka_unit_test(test_renewals_do_not_hold_other_calls_back),
        cmocka_unit_test(test_streams_that_wait_for_their_client_are_reset),
        cmocka_unit_test(test_a_refusal_is_not_the_answer_to_a_write_of_http_1),
        cmocka_unit_test(test_a_small_response_is_sent_while_memory_is_short),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
