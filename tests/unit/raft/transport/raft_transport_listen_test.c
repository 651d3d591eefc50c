/* Where a server listens: every address by one socket, a name of two families by IPv4. */
#include "raft/transport/transport_listen.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>
#include <unistd.h>
/* after the above, as it wants */
#include <cmocka.h>

static bool has_ipv6(void)
{
    struct sockaddr_in6 loopback = {.sin6_family = AF_INET6, .sin6_addr = in6addr_loopback};
    int fd = socket(AF_INET6, SOCK_STREAM, 0);
    bool bound = fd >= 0 && bind(fd, (const struct sockaddr *)&loopback, sizeof loopback) == 0;

    if (fd >= 0) {
        close(fd);
    }
    return bound;
}

/* Whether a client of this family gets through to the port. */
static bool connects(int family, in_port_t port)
{
    struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = port};
    struct sockaddr_in6 v6 = {
        .sin6_family = AF_INET6, .sin6_port = port, .sin6_addr = in6addr_loopback};
    int fd = socket(family, SOCK_STREAM, 0);
    bool connected;

    v4.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    connected =
        connect(fd,
                family == AF_INET ? (const struct sockaddr *)&v4 : (const struct sockaddr *)&v6,
                family == AF_INET ? sizeof v4 : sizeof v6) == 0;
    close(fd);
    return connected;
}

/* Whether others take the port on the addresses that are left is theirs: what is bound is looked
 * at, and only what has to get through is tried. */
static void check(const char *host, const char *bound, bool takes_v4, bool takes_v6)
{
    struct sockaddr_storage address;
    socklen_t size = 0;
    const char *why = "";
    char text[INET6_ADDRSTRLEN];
    int fd;

    if (kv_listen_resolve(host, "0", &address, &size, &why) != 0) {
        fail_msg("\"%s\": %s", host, why);
    }
    fd = kv_listen_socket(&address, size, false);
    assert_true(fd >= 0);
    assert_int_equal(listen(fd, 4), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&address, &size), 0);
    assert_int_equal(
        getnameinfo(
            (const struct sockaddr *)&address, size, text, sizeof text, NULL, 0, NI_NUMERICHOST),
        0);
    assert_string_equal(text, bound);
    assert_true(!takes_v4 || connects(AF_INET, *kv_listen_port(&address)));
    assert_true(!takes_v6 || connects(AF_INET6, *kv_listen_port(&address)));
    close(fd);
}

static void test_every_address(void **state)
{
    static const char *const hosts[] = {"", "*", "::"};

    (void)state;
    for (size_t i = 0; i < sizeof hosts / sizeof hosts[0]; i++) {
        check(hosts[i], has_ipv6() ? "::" : "0.0.0.0", true, has_ipv6());
    }
    check("0.0.0.0", "0.0.0.0", true, false);
}

static void test_one_address(void **state)
{
    (void)state;
    check("127.0.0.1", "127.0.0.1", true, false);
    check("localhost", "127.0.0.1", true, false);
    if (has_ipv6()) {
        check("::1", "::1", false, true);
    }
}

static void test_unknown_name(void **state)
{
    struct sockaddr_storage address;
    const char *text = NULL;
    socklen_t size;

    (void)state;
    assert_int_not_equal(kv_listen_resolve("256.1.1.1.invalid", "0", &address, &size, &text), 0);
    assert_non_null(text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_address),
        cmocka_unit_test(test_one_address),
        cmocka_unit_test(test_unknown_name),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
