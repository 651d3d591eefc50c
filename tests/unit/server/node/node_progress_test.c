/* Progress requests: answered only when every watch of the listener has received everything. */
#include "tests/support/c/node/watch_rig.h"

struct rig {
    struct cluster *cluster;
    struct cluster_request *first; /* a live watch; its listener is that of all others */
};

static struct rig open_rig(uint64_t seed)
{
    struct rig rig = {.cluster = cluster_new_started(3, seed)};

    rig.first = watch(rig.cluster, 2, &(struct want){.start = BYTES("quiet")});
    await_told(rig.cluster, rig.first, 1);
    cluster_use_connection(rig.cluster, rig.first);
    return rig;
}

static void close_rig(struct rig *rig)
{
    assert_int_equal(rig->first->listener.n_not_live, 0);
    assert_null(rig->first->listener.progress);
    cancel(rig->cluster, rig->first);
    cluster_free(rig->cluster);
}

static int64_t await_progress(struct rig *rig, struct cluster_request *request)
{
    int64_t revision;

    assert_int_equal(cluster_await(rig->cluster, request, 1000), KV__CODE__OK);
    revision = request->reply->revision;
    cluster_request_free(request);
    return revision;
}

static int64_t put_everywhere(struct rig *rig, unsigned n)
{
    const int64_t revision = put_many(rig->cluster, 2, n);

    cluster_run_ms(rig->cluster, 100);
    return revision;
}

static void live_watches_are_at_the_revision_of_the_node(void **state)
{
    struct rig rig = open_rig(1);
    const int64_t revision = put_everywhere(&rig, 5);

    (void)state;
    assert_int_equal(await_progress(&rig, cluster_ask_progress(rig.cluster, 2)), revision);
    assert_int_equal(rig.first->n_items, 1);
    close_rig(&rig);
}

static void a_watch_that_is_behind_holds_the_answer(void **state)
{
    struct rig rig = open_rig(2);
    struct cluster_request *slow = watch_all(rig.cluster, 2, 0);
    struct cluster_request *progress, *second;
    int64_t revision;

    (void)state;
    await_told(rig.cluster, slow, 1);
    slow->is_full = true;
    revision = put_everywhere(&rig, 5);
    progress = cluster_ask_progress(rig.cluster, 2);
    cluster_run_ms(rig.cluster, 1000);
    assert_false(progress->done);
    second = cluster_ask_progress(rig.cluster, 2);
    assert_int_equal(cluster_await(rig.cluster, second, 10), KV__CODE__BUSY);
    cluster_request_free(second);
    slow->is_full = false;
    cluster_make_room(rig.first);
    assert_int_equal(await_progress(&rig, progress), revision);
    check_complete(slow, 2, revision, 0);
    cancel(rig.cluster, slow);
    close_rig(&rig);
}

static void a_watch_that_has_not_begun_holds_it_until_its_end(void **state)
{
    struct rig rig = open_rig(3);
    struct cluster_request *waits, *progress;

    (void)state;
    cluster_isolate(rig.cluster, 2, true);
    waits = watch_all(rig.cluster, 2, 0);
    progress = cluster_ask_progress(rig.cluster, 2);
    cluster_run_ms(rig.cluster, 1000);
    assert_false(progress->done);
    cancel(rig.cluster, waits);
    kv_node_turn(cluster_node(rig.cluster, 2));
    assert_int_equal(await_progress(&rig, progress), 1);
    close_rig(&rig);
}

static void a_watch_of_the_future_holds_it_until_the_deadline(void **state)
{
    struct rig rig = open_rig(4);
    struct cluster_request *future = watch_all(rig.cluster, 2, 100);
    struct cluster_request *progress = cluster_ask_progress(rig.cluster, 2);

    (void)state;
    assert_int_equal(cluster_await(rig.cluster, progress, 6000), KV__CODE__BUSY);
    cluster_request_free(progress);
    /* Another listener is not concerned. */
    cluster_use_connection(rig.cluster, NULL);
    assert_int_equal(await_progress(&rig, cluster_ask_progress(rig.cluster, 2)), 1);
    cancel(rig.cluster, future);
    close_rig(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(live_watches_are_at_the_revision_of_the_node),
        cmocka_unit_test(a_watch_that_is_behind_holds_the_answer),
        cmocka_unit_test(a_watch_that_has_not_begun_holds_it_until_its_end),
        cmocka_unit_test(a_watch_of_the_future_holds_it_until_the_deadline),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
