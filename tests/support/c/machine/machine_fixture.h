/* The machine of a test program that has only one, an arena for its requests, and the functions
 * that cmocka calls around a case. */
#ifndef KV_TESTS_SUPPORT_MACHINE_FIXTURE_H
#define KV_TESTS_SUPPORT_MACHINE_FIXTURE_H

#include "common/arena.h"
#include "common/limits.h"
#include "tests/support/c/machine/machine_rig.h"

static struct machine_rig rig;
static struct kv_arena arena;

static inline unsigned rnd(unsigned below)
{
    return (unsigned)machine_rig_random(&rig, below);
}

static inline int open_machine(void **state)
{
    (void)state;
    machine_rig_open(&rig, 1);
    kv_arena_init(&arena, 256 * KV_MIB);
    return 0;
}

/* No time passes by itself. */
static inline int open_still_machine(void **state)
{
    (void)open_machine(state);
    rig.is_still = true;
    return 0;
}

static inline int close_machine(void **state)
{
    (void)state;
    machine_rig_close(&rig);
    kv_arena_deinit(&arena);
    return 0;
}

#endif
