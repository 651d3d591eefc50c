/* The memory that the log of an idle node keeps. */
#include "common/budget.h"
#include "common/limits.h"
#include "raft/wal/internal.h"
#include "tests/support/c/raft/wal_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void an_idle_log_frees_a_large_buffer_that_is_in_use_at_the_tick(void **state)
{
    struct fake_disk *disk = fake_disk_new(1);
    struct wal_rig rig;

    (void)state;
    wal_rig_init(&rig, fake_disk_ops(disk), 4 * KV_MIB);
    assert_int_equal(wal_rig_open(&rig), 0);
    for (uint64_t id = 1; id <= 500; id++) {
        wal_rig_append(&rig, 1, id, 1000);
    }
    wal_rig_sync(&rig);
    assert_true(rig.wal->free_batch->data.capacity > 500000);
    kv_budget_note_idle(true);
    wal_rig_append(&rig, 1, 501, 8);
    kv_wal_tick(rig.wal, 1000);
    wal_rig_sync(&rig);
    kv_budget_note_idle(false);
    assert_null(rig.wal->free_batch);
    wal_rig_close(&rig);
    fake_disk_free(disk);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_idle_log_frees_a_large_buffer_that_is_in_use_at_the_tick),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
