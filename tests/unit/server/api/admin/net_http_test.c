/* The http port beside a core that does not answer: its loop never runs here. */
#include "server/api/admin/http.h"

#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include <uv.h>

#include <cmocka.h>

static bool never_asked(void *arg, bool scrape, struct kv_node_status *ret_status)
{
    (void)arg;
    (void)scrape;
    (void)ret_status;
    fail_msg("the loop of the core does not run");
    return false;
}

static int ask(int port, const char *path)
{
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_port = htons((uint16_t)port),
                                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM, 0);

    assert_true(fd >= 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&address, sizeof address), 0);
    assert_true(dprintf(fd, "GET %s HTTP/1.1\r\nHost: test\r\nConnection: close\r\n\r\n", path) >
                0);
    return fd;
}

static void expect(int fd, const char *status, const char *body)
{
    char answer[4096];
    size_t size = 0;
    ssize_t got;

    while ((got = read(fd, answer + size, sizeof answer - 1 - size)) > 0) {
        size += (size_t)got;
    }
    assert_int_equal(got, 0);
    answer[size] = '\0';
    assert_non_null(strstr(answer, status));
    assert_non_null(strstr(answer, body));
    close(fd);
}

static void livez_does_not_wait_for_who_waits_for_the_core(void **state)
{
    static const char *const paths[] = {"/ready", "/metrics", "/status", "/health"};
    struct kv_http *http;
    struct kv_error error;
    uv_loop_t loop;
    int waiting[4];

    (void)state;
    assert_int_equal(uv_loop_init(&loop), 0);
    assert_int_equal(kv_http_open(&(struct kv_http_options){.loop = &loop,
                                                            .listen = "127.0.0.1:0",
                                                            .version = "test",
                                                            .get_status = never_asked,
                                                            .wait_ms = 3600 * 1000},
                                  &http,
                                  &error),
                     0);
    for (int i = 0; i < 4; i++) {
        waiting[i] = ask(kv_http_port(http), paths[i]);
        expect(ask(kv_http_port(http), "/livez"), "200 OK", "alive");
    }
    kv_http_close(http);
    for (int i = 0; i < 4; i++) {
        char byte;

        /* Answered, or closed before it was read. */
        assert_true(recv(waiting[i], &byte, 1, 0) >= 0);
        close(waiting[i]);
    }
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
}

/* The core has one second; after that a probe has an answer from the port itself. */
static void a_core_that_is_busy_is_said_to_be(void **state)
{
    struct kv_http *http;
    struct kv_error error;
    uv_loop_t loop;

    (void)state;
    assert_int_equal(uv_loop_init(&loop), 0);
    assert_int_equal(kv_http_open(&(struct kv_http_options){.loop = &loop,
                                                            .listen = "127.0.0.1:0",
                                                            .version = "test",
                                                            .get_status = never_asked,
                                                            .wait_ms = 1},
                                  &http,
                                  &error),
                     0);
    expect(ask(kv_http_port(http), "/ready"), "503 Service Unavailable", "busy: ");
    kv_http_close(http);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(livez_does_not_wait_for_who_waits_for_the_core),
        cmocka_unit_test(a_core_that_is_busy_is_said_to_be),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
