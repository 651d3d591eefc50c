/* The replica of a test program, one of three members, and the functions that cmocka calls around
 * a case. */
#ifndef KV_TESTS_SUPPORT_REPLICA_FIXTURE_H
#define KV_TESTS_SUPPORT_REPLICA_FIXTURE_H

#include "tests/support/c/raft/replica_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static struct replica_rig rig;

static inline int open_follower(void **state)
{
    (void)state;
    replica_rig_init(&rig, 3);
    replica_rig_start(&rig);
    replica_rig_settle(&rig);
    assert_true(rig.replica->started);
    return 0;
}

static inline int open_leader(void **state)
{
    (void)open_follower(state);
    replica_rig_lead(&rig);
    return 0;
}

/* For cases in which the replica may end with a fatal error. */
static inline int close_replica(void **state)
{
    (void)state;
    replica_rig_deinit(&rig);
    return 0;
}

static inline int close_healthy_replica(void **state)
{
    assert_int_equal(rig.n_fatal, 0);
    return close_replica(state);
}

#endif
