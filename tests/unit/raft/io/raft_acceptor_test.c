/* The acceptor on loopback: what waits is accepted, and a process without free descriptors goes on
 * with what it has. */
#define _GNU_SOURCE /* SOCK_CLOEXEC */
#include "raft/io/acceptor.h"

#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

enum { CLIENTS = 8 };

struct rig {
    uv_loop_t loop;
    struct kv_acceptor acceptor;
    struct sockaddr_in address;
    int accepted[CLIENTS];
    int n_accepted;
    int n_calls;
};

static void on_connection(void *arg)
{
    struct rig *rig = arg;
    int fd;

    rig->n_calls++;
    while (rig->n_accepted < CLIENTS && (fd = kv_acceptor_take(&rig->acceptor)) >= 0) {
        rig->accepted[rig->n_accepted++] = fd;
    }
}

static void open_rig(struct rig *rig)
{
    socklen_t size = sizeof rig->address;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    *rig =
        (struct rig){.address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)}};
    assert_true(fd >= 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&rig->address, size), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&rig->address, &size), 0);
    assert_int_equal(uv_loop_init(&rig->loop), 0);
    assert_int_equal(kv_acceptor_start(&rig->acceptor, &rig->loop, fd, on_connection, rig), 0);
}

static void close_rig(struct rig *rig)
{
    for (int i = 0; i < rig->n_accepted; i++) {
        close(rig->accepted[i]);
    }
    kv_acceptor_close(&rig->acceptor, NULL);
    kv_acceptor_close(&rig->acceptor, NULL);
    uv_run(&rig->loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&rig->loop), 0);
}

static int dial(const struct rig *rig)
{
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    assert_true(fd >= 0);
    assert_int_equal(connect(fd, (const struct sockaddr *)&rig->address, sizeof rig->address), 0);
    return fd;
}

static void all_that_wait_are_accepted(void **state)
{
    struct rig rig;
    int clients[CLIENTS];

    (void)state;
    open_rig(&rig);
    for (int i = 0; i < CLIENTS; i++) {
        clients[i] = dial(&rig);
    }
    while (rig.n_accepted < CLIENTS) {
        uv_run(&rig.loop, UV_RUN_ONCE);
    }
    for (int i = 0; i < CLIENTS; i++) {
        close(clients[i]);
    }
    close_rig(&rig);
}

/* With a limit below what is open, even a descriptor that was just closed cannot be opened again.
 */
static void without_descriptors_the_loop_goes_on(void **state)
{
    struct rlimit usual;
    struct rlimit none;
    struct rig rig;
    int client;

    (void)state;
    open_rig(&rig);
    client = dial(&rig);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &usual), 0);
    none = (struct rlimit){3, usual.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &none), 0);
    for (int i = 0; i < 10; i++) {
        uv_run(&rig.loop, UV_RUN_NOWAIT);
    }
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &usual), 0);
    assert_int_equal(rig.n_calls, 1);
    assert_int_equal(rig.n_accepted, 0);
    kv_acceptor_resume(&rig.acceptor);
    while (rig.n_accepted == 0) {
        uv_run(&rig.loop, UV_RUN_ONCE);
    }
    close(client);
    close_rig(&rig);
}

static void paused_means_that_they_wait(void **state)
{
    struct rig rig;
    int client;

    (void)state;
    open_rig(&rig);
    kv_acceptor_pause(&rig.acceptor);
    client = dial(&rig);
    uv_run(&rig.loop, UV_RUN_NOWAIT);
    assert_int_equal(rig.n_calls, 0);
    kv_acceptor_resume(&rig.acceptor);
    uv_run(&rig.loop, UV_RUN_ONCE);
    assert_int_equal(rig.n_accepted, 1);
    close(client);
    close_rig(&rig);
}

static void a_port_that_is_taken_is_refused(void **state)
{
    struct kv_acceptor second = {.fd = -1};
    const int yes = 1;
    struct rig rig;
    int fds[2];

    (void)state;
    open_rig(&rig);
    for (int i = 0; i < 2; i++) {
        struct sockaddr_in address = {.sin_family = AF_INET,
                                      .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
        socklen_t size = sizeof address;

        fds[i] = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        assert_int_equal(setsockopt(fds[i], SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes), 0);
        if (i > 0) {
            assert_int_equal(getsockname(fds[0], (struct sockaddr *)&address, &size), 0);
        }
        assert_int_equal(bind(fds[i], (struct sockaddr *)&address, sizeof address), 0);
    }
    assert_int_equal(listen(fds[0], 1), 0);
    assert_int_equal(kv_acceptor_start(&second, &rig.loop, fds[1], on_connection, &rig), KV_IO);
    assert_int_equal(second.fd, -1);
    close(fds[0]);
    close_rig(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_that_wait_are_accepted),
        cmocka_unit_test(without_descriptors_the_loop_goes_on),
        cmocka_unit_test(paused_means_that_they_wait),
        cmocka_unit_test(a_port_that_is_taken_is_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
