/* A port belongs to a node from the moment at which the node has bound it. */
#include "server/net/listen.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <unistd.h>

#include <cmocka.h>

enum { THREADS_MAX = 2 };

static void a_bound_port_is_refused_to_others(void **state)
{
    (void)state;
    for (unsigned n = 1; n <= THREADS_MAX; n++) {
        int fds[THREADS_MAX], other_fds[THREADS_MAX], port = 0;
        struct kv_error error;
        char address[32];

        assert_int_equal(kv_listen_bind("127.0.0.1:0", "a", "b", n, fds, &port, &error), 0);
        (void)snprintf(address, sizeof address, "127.0.0.1:%d", port);
        for (unsigned other = 1; other <= THREADS_MAX; other++) {
            assert_int_equal(kv_listen_bind(address, "a", "b", other, other_fds, &port, &error),
                             KV_IN_USE);
        }
        for (unsigned i = 0; i < n; i++) {
            close(fds[i]);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_bound_port_is_refused_to_others)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
