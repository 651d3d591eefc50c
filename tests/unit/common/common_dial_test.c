#include "common/net/dial.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <netdb.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

enum kind { ACCEPTS, REFUSES, IS_SILENT };

/* A port of loopback. A listener whose backlog is full drops what comes. */
struct port {
    int fd, filler;
    struct sockaddr_in address;
    struct addrinfo info;
};

static void open_port(struct port *port, enum kind kind, struct port *next)
{
    struct sockaddr *address = (struct sockaddr *)&port->address;
    socklen_t size = sizeof port->address;

    *port = (struct port){
        .fd = socket(AF_INET, SOCK_STREAM, 0),
        .filler = socket(AF_INET, SOCK_STREAM, 0),
        .address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}},
        .info = {.ai_family = AF_INET,
                 .ai_addr = address,
                 .ai_addrlen = size,
                 .ai_next = next ? &next->info : NULL},
    };
    assert_int_equal(bind(port->fd, address, size), 0);
    assert_int_equal(getsockname(port->fd, address, &size), 0);
    assert_true(kind == REFUSES || listen(port->fd, 0) == 0);
    assert_true(kind != IS_SILENT || connect(port->filler, address, size) == 0);
}

static unsigned n_asked;

static bool stops_at_the_third_look(void)
{
    return ++n_asked == 3;
}

static int lowest_free_descriptor(void)
{
    const int fd = dup(STDIN_FILENO);

    close(fd);
    return fd;
}

/* Returns the index of the port that is reached, or -errno. */
static int dial(const enum kind *kinds, int n, int timeout_ms, bool (*is_stopped)(void))
{
    struct port ports[4];
    struct sockaddr_in peer;
    socklen_t size = sizeof peer;
    int lowest, fd, result;

    for (int i = 0; i < n; i++) {
        open_port(&ports[i], kinds[i], i + 1 < n ? &ports[i + 1] : NULL);
    }
    lowest = lowest_free_descriptor();
    fd = kv_dial(&ports[0].info, timeout_ms, is_stopped);
    result = -errno;
    if (fd >= 0) {
        assert_int_equal(fcntl(fd, F_GETFL) & O_NONBLOCK, 0);
        assert_int_equal(getpeername(fd, (struct sockaddr *)&peer, &size), 0);
        close(fd);
    }
    assert_int_equal(lowest_free_descriptor(), lowest);
    for (int i = 0; i < n; i++) {
        result = fd >= 0 && ports[i].address.sin_port == peer.sin_port ? i : result;
        close(ports[i].fd);
        close(ports[i].filler);
    }
    return result;
}

static void the_first_address_that_accepts_wins(void **state)
{
    (void)state;
    assert_int_equal(dial((enum kind[]){ACCEPTS, ACCEPTS}, 2, INT_MAX, NULL), 0);
    assert_int_equal(dial((enum kind[]){IS_SILENT, REFUSES, IS_SILENT, ACCEPTS}, 4, INT_MAX, NULL),
                     3);
}

static void a_failure_has_its_reason(void **state)
{
    (void)state;
    assert_int_equal(dial((enum kind[]){REFUSES, REFUSES}, 2, INT_MAX, NULL), -ECONNREFUSED);
    assert_int_equal(dial((enum kind[]){IS_SILENT, REFUSES}, 2, 10, NULL), -ETIMEDOUT);
    assert_int_equal(dial((enum kind[]){IS_SILENT}, 1, INT_MAX, stops_at_the_third_look), -EINTR);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_address_that_accepts_wins),
        cmocka_unit_test(a_failure_has_its_reason),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
