/* Which cluster is at an address, as a node asks that starts again with --join. */
#include "raft/transport/transport_meet.h"
#include "tests/support/c/raft/transport_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <unistd.h>

#include <cmocka.h>

enum { OTHER_CLUSTER = 78 };

static struct rig rig;
static struct kv_met met;

static int set_up(void **state)
{
    (void)state;
    rig_setup(&rig);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    rig_teardown(&rig);
    return 0;
}

/* A port that refuses connections. */
static int dead_port(void)
{
    int port;

    close(rig_raw_listen(&port));
    return port;
}

/* Node 1 asks at both ports. */
static bool ask(int first, int second)
{
    char addresses[64];

    (void)snprintf(addresses, sizeof addresses, "127.0.0.1:%d, 127.0.0.1:%d", first, second);
    return kv_transport_meet(rig_node(&rig, 1)->transport, addresses, "", RIG_CLUSTER, &met);
}

static void a_member_says_which_cluster_it_is_of(void **state)
{
    const int port = rig_open(&rig, 2, OTHER_CLUSTER, 0);
    char address[64];

    (void)state;
    rig_open(&rig, 1, RIG_CLUSTER, 0);
    assert_true(ask(dead_port(), port));
    assert_int_equal(met.cluster_id, OTHER_CLUSTER);
    assert_int_equal(met.node_id, 2);
    (void)snprintf(address, sizeof address, "127.0.0.1:%d", port);
    assert_string_equal(met.address, address);
    rig_close(&rig, 2);
    assert_true(ask(dead_port(), rig_open(&rig, 3, RIG_CLUSTER, 0)));
    assert_int_equal(met.cluster_id, RIG_CLUSTER);
    assert_int_equal(met.node_id, 3);
    /* It is no news for a member that somebody asks. */
    assert_int_equal(rig_logged(&rig, "looks for"), 0);
}

static void nobody_is_there(void **state)
{
    const int own_port = rig_open(&rig, 1, RIG_CLUSTER, 0);

    (void)state;
    assert_false(ask(dead_port(), dead_port()));
    assert_false(ask(own_port, dead_port()));
}

int main(void)
{
#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        CASE(a_member_says_which_cluster_it_is_of),
        CASE(nobody_is_there),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
