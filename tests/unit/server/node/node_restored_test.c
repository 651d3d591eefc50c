/* The first start of a restored node: no client sees the state as the lost cluster had it. */
#include "common/limits.h"
#include "server/backups/pace.h"
#include "server/offline/restore.h"
#include "server/offline/state.h"
#include "tests/support/c/machine/machine_rig.h"
#include "tests/support/c/node/cluster.h"
#include "tests/support/c/raft/fake_disk.h"
#include "tests/support/c/request.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static struct kv_error error;

/* A store of one key, as `kvd restore` leaves it. */
static void restore(const struct kv_disk *disk)
{
    struct kv_state_view view = {0};
    struct kv_restore_origin origin;
    struct kv_restore restore;
    struct machine_rig rig;
    struct kv_buf entry;

    machine_rig_open(&rig, 1);
    machine_rig_put_string(&rig, "a");
    origin = (struct kv_restore_origin){.last_index = rig.log_index, .last_term = 3};
    assert_int_equal(kv_restore_plan(&origin, &entry, &restore, &error), 0);
    assert_int_equal(restore.node_id, 1);
    assert_int_equal(kv_machine_view_open(rig.machine, &view.view), 0);
    restore.segment_bytes = KV_MIB;
    restore.next = kv_state_view_next;
    restore.arg = &view;
    assert_int_equal(kv_restore_check(disk, &error), 0);
    assert_int_equal(kv_restore_write(disk, &restore, &error), 0);
    kv_machine_view_close(rig.machine, view.view);
    machine_rig_close(&rig);
    kv_buf_deinit(&entry);
}

static struct cluster_request *get(struct cluster *cluster)
{
    Kv__Get command = KV__GET__INIT;
    Kv__Request request = request_for(&command);

    command.key = machine_rig_bytes("a");
    request.id = 1;
    request.serializable = true;
    return cluster_submit(cluster, 1, &request);
}

static void assert_served(struct cluster *cluster)
{
    struct cluster_request *request;

    assert_int_equal(cluster_await_leader(cluster, 5000), 1);
    cluster_run_ms(cluster, 1000);
    request = get(cluster);
    assert_int_equal(request->reply->code, KV__CODE__OK);
    assert_in_range(request->reply->revision, KV_PACE_STEP, 99'999'999'999'999);
    cluster_request_free(request);
}

static void nobody_is_served_before_it_has_begun(void **state)
{
    struct cluster *cluster = cluster_new(&(struct cluster_options){
        .seed = 1, .n_nodes = 1, .delay_max_us = 300, .sync_max_us = 400});
    struct fake_disk *disk = cluster_disk(cluster, 1);
    struct cluster_request *request;

    (void)state;
    restore(fake_disk_ops(disk));
    fake_disk_close_all(disk);
    cluster_start(cluster, 1);
    request = get(cluster);
    assert_true(request->done);
    assert_int_equal(request->reply->code, KV__CODE__NO_LEADER);
    assert_non_null(strstr(request->reply->message, "restored"));
    cluster_request_free(request);
    assert_served(cluster);
    /* Once more from the same files, and from a snapshot of its own. */
    cluster_crash(cluster, 1);
    cluster_start(cluster, 1);
    assert_served(cluster);
    cluster_free(cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(nobody_is_served_before_it_has_begun)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
