/* The http port beside a core that does not answer: its loop never runs here. */
#include "server/api/admin/http.h"
#include "server/net/net_internal.h"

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

__typeof__(kv_login_of) __real_kv_login_of, __wrap_kv_login_of;
__typeof__(kv_login_begin) __wrap_kv_login_begin;

static bool all_are_strangers;

const struct kv_conn_login *__wrap_kv_login_of(struct kv_conn *conn)
{
    static const struct kv_conn_login stranger = {.is_stranger = true};

    return all_are_strangers ? &stranger : __real_kv_login_of(conn);
}

int __wrap_kv_login_begin(struct kv_conn *conn,
                          const struct kv_credentials *credentials,
                          kv_login_fn done,
                          struct kv_error *ret_error)
{
    (void)conn;
    (void)credentials;
    (void)done;
    return kv_error_set(ret_error, KV_BUSY, "no memory");
}

static bool never_asked(void *arg, bool scrape, struct kv_node_status *ret_status)
{
    (void)arg;
    (void)scrape;
    (void)ret_status;
    fail_msg("the loop of the core does not run");
    return false;
}

static int ask_with(int port, const char *path, const char *field)
{
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_port = htons((uint16_t)port),
                                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM, 0);

    assert_true(fd >= 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&address, sizeof address), 0);
    assert_true(dprintf(fd, "GET %s HTTP/1.1\r\nHost: test\r\n%s\r\n\r\n", path, field) > 0);
    return fd;
}

static int ask(int port, const char *path)
{
    return ask_with(port, path, "Connection: close");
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

static void expect_503(const char *path, const char *field, const char *text)
{
    struct kv_http *http;
    struct kv_error error;
    uv_loop_t loop;

    assert_int_equal(uv_loop_init(&loop), 0);
    assert_int_equal(kv_http_open(&(struct kv_http_options){.loop = &loop,
                                                            .listen = "127.0.0.1:0",
                                                            .version = "test",
                                                            .get_status = never_asked,
                                                            .wait_ms = 1},
                                  &http,
                                  &error),
                     0);
    expect(ask_with(kv_http_port(http), path, field), "503 Service Unavailable", text);
    kv_http_close(http);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
}

/* The core has one second; after that a probe has an answer from the port itself. */
static void a_core_that_is_busy_is_said_to_be(void **state)
{
    (void)state;
    expect_503("/ready", "Connection: close", "busy: ");
}

static void a_login_without_memory_ends_the_connection(void **state)
{
    (void)state;
    all_are_strangers = true;
    expect_503("/metrics", "Authorization: Bearer token", "Connection: close");
    all_are_strangers = false;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(livez_does_not_wait_for_who_waits_for_the_core),
        cmocka_unit_test(a_core_that_is_busy_is_said_to_be),
        cmocka_unit_test(a_login_without_memory_ends_the_connection),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
