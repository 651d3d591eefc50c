/* The time-outs of HTTP/1.1 on the client port. integration/etcd_gateway has the rest. */
#include "tests/support/c/net/net_rig.h"

static const char version[] = "GET /version HTTP/1.1\r\nHost: a\r\n\r\n";

static struct kv_node *start_impatient(void)
{
    static const struct kv_config config = {.speaks_etcd = true, .etcd_version = "3.5.33"};
    return start_with((struct kv_server_options){.config = &config, .frame_timeout_ms = 50});
}

static void send_text(int fd, const char *text)
{
    send_bytes(fd, text, strlen(text));
}

/* Reads until the end, and closes the socket. The connection has had a single answer. */
static void expect_last(int fd, const char *words)
{
    char got[1024] = "";
    size_t size = 0;

    for (ssize_t n; (n = receive_some(fd, got + size, sizeof got - 1 - size)) > 0;) {
        size += (size_t)n;
    }
    if (!strstr(got, words) || strstr(got + 1, "HTTP/1.1")) {
        fail_msg("expected \"%s\": %s", words, got);
    }
    close(fd);
}

static void half_a_request_ends_and_an_idle_connection_stays(void **state)
{
    struct kv_node *node = start_impatient();
    const int idle = dial(node);
    const int head = dial(node);
    const int sized = dial(node);
    const int chunked = dial(node);
    const int answered = dial(node);
    char byte = 0;

    (void)state;
    send_text(idle, version);
    while (byte != '}') {
        assert_int_equal(receive_some(idle, &byte, 1), 1);
    }
    send_text(head, "POST /v3/kv/put HTTP/1.1\r\nHost: a\r\nContent-");
    send_text(sized, "POST /v3/kv/put HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\n{");
    send_text(
        chunked,
        "POST /v3/watch HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n");
    send_text(answered, "POST /nothing HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\n{");
    expect_last(head, "half a request");
    expect_last(sized, "half a body");
    expect_last(chunked, "half a body");
    expect_last(answered, "404 Not Found");
    send_text(idle, "GET /livez HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
    expect_last(idle, "200 OK");
    stop(node);
}

static void a_client_that_never_reads_is_closed(void **state)
{
    enum { N_REQUESTS = 1000, SIZE = sizeof version - 1 };
    static char requests[N_REQUESTS * SIZE];
    struct kv_node *node = start_impatient();
    const uint64_t deadline_ns = now_ns() + (uint64_t)WAIT_MS * 1000000;
    const int deaf = dial(node);
    size_t at = 0;

    (void)state;
    for (size_t i = 0; i < N_REQUESTS; i++) {
        memcpy(requests + i * SIZE, version, SIZE);
    }
    /* Blocks when the node reads no more, and fails when the node has closed the connection. */
    for (ssize_t n; (n = send(deaf, requests + at, sizeof requests - at, MSG_NOSIGNAL)) > 0;) {
        at = (at + (size_t)n) % sizeof requests;
        assert_true(stats_of(node).buffered_bytes < KV_MIB);
        assert_true(now_ns() < deadline_ns);
    }
    assert_int_equal(stats_of(node).too_slow, 1);
    close(deaf);
    stop(node);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(half_a_request_ends_and_an_idle_connection_stays),
        cmocka_unit_test(a_client_that_never_reads_is_closed),
    };

    return run_net_tests(tests, sizeof tests / sizeof tests[0]);
}
