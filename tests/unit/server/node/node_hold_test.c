/* Holds: a node keeps short history for its watches and paged reads. */
#include "server/machine/state/internal.h"
#include "server/node/node_internal.h"
#include "tests/support/c/machine/request_text.h"
#include "tests/support/c/node/watch_rig.h"

#include <inttypes.h>

enum { NODES = 3, BUDGET_BYTES = 1000, STEP_MS = 100 };

static struct cluster *new_cluster(uint64_t seed)
{
    struct cluster *cluster = cluster_new_started(NODES, seed);

    for (unsigned node = 1; node <= NODES; node++) {
        cluster_node(cluster, node)->machine->store.past.short_bytes_min = BUDGET_BYTES;
    }
    return cluster;
}

/* Takes the request. Returns the code, and the reply's revision in *ret_revision. */
static int ask(struct cluster *cluster, unsigned node, Kv__Request *request, int64_t *ret_revision)
{
    struct cluster_request *sent = cluster_submit(cluster, node, request);
    const int code = cluster_await(cluster, sent, 6000);

    *ret_revision = sent->reply->revision;
    cluster_request_free(sent);
    kv__request__free_unpacked(request, NULL);
    return code;
}

/* Replaces a short key for so long. Returns the last revision. */
static int64_t churn_key(struct cluster *cluster, const char *key, unsigned ms)
{
    int64_t revision = 0;

    for (unsigned passed = 0; passed < ms; passed += STEP_MS) {
        assert_int_equal(ask(cluster,
                             cluster_await_leader(cluster, 5000),
                             request_of("is_short: 1 put { key: '%s' value: '%0100d' }", key, 0),
                             &revision),
                         KV__CODE__OK);
        cluster_run_ms(cluster, STEP_MS);
    }
    return revision;
}

static int64_t churn(struct cluster *cluster, unsigned ms)
{
    return churn_key(cluster, "cache/a", ms);
}

static int64_t oldest(struct cluster *cluster, unsigned node)
{
    return kv_machine_oldest_revision(cluster_node(cluster, node)->machine);
}

static struct cluster_request *
watch_prefix(struct cluster *cluster, unsigned node, const char *prefix, int64_t from)
{
    return watch(cluster,
                 node,
                 &(struct want){.special = KV__KEY_RANGE__SPECIAL__PREFIX,
                                .start = {strlen(prefix), (uint8_t *)(uintptr_t)prefix},
                                .from = from});
}

static void a_stalled_watch_of_short_keys_misses_nothing(void **state)
{
    struct cluster *cluster = new_cluster(1);
    const unsigned node = a_follower(cluster);
    const int64_t first = churn(cluster, 3000);
    struct cluster_request *slow = watch_prefix(cluster, node, "cache/", first);
    int64_t last;

    (void)state;
    await_told(cluster, slow, first);
    slow->is_full = true;
    last = churn(cluster, 90000);
    cluster_make_room(slow);
    await_told(cluster, slow, last);
    check_complete(slow, first, last, 0);
    cancel(cluster, slow);
    cluster_free(cluster);
}

static void pass_minutes(struct cluster *cluster, unsigned n)
{
    cluster_run_ms(cluster, n * KV_HOLD_MINUTE_MS);
}

/* Tells whether the oldest revision follows the writes. */
static bool is_cut(struct cluster *cluster, unsigned node)
{
    const int64_t last = churn(cluster, 5000);

    return oldest(cluster, node) > last - 20;
}

static void a_watch_of_a_busy_range_resumes_for_an_hour(void **state)
{
    struct cluster *cluster = new_cluster(6);
    const unsigned node = a_follower(cluster);
    struct cluster_request *gone = watch_prefix(cluster, node, "cache/", 0), *resumed;
    const int64_t first = churn(cluster, 5000);
    int64_t last;

    (void)state;
    await_told(cluster, gone, first);
    cancel(cluster, gone);
    churn(cluster, 3000);
    pass_minutes(cluster, 59);
    last = churn(cluster, 3000);
    resumed = watch_prefix(cluster, node % NODES + 1, "cache/", first);
    await_told(cluster, resumed, last);
    check_complete(resumed, first, last, 0);
    /* As a watch of the console, it leaves no hold. */
    ((struct kv_watch *)resumed->op.subscription)->is_brief = true;
    cancel(cluster, resumed);
    pass_minutes(cluster, 3);
    assert_true(is_cut(cluster, node));
    cluster_free(cluster);
}

static void so_does_one_whose_range_becomes_busy_later(void **state)
{
    struct cluster *cluster = new_cluster(7);
    const unsigned node = a_follower(cluster);
    struct cluster_request *gone = watch_prefix(cluster, node, "jobs/", 0), *resumed;
    int64_t first, last;

    (void)state;
    ask(cluster, node, request_of("is_short: 1 put { key: 'jobs/a' }"), &first);
    await_told(cluster, gone, first);
    churn(cluster, 5000);
    assert_true(is_cut(cluster, node));
    cancel(cluster, gone);
    assert_true(is_cut(cluster, node));
    first = churn_key(cluster, "jobs/a", STEP_MS);
    last = churn_key(cluster, "jobs/a", 100000);
    resumed = watch_prefix(cluster, node, "jobs/", first);
    await_told(cluster, resumed, last);
    check_complete(resumed, first, last, 0);
    cancel(cluster, resumed);
    cluster_free(cluster);
}

static void a_watch_resumes_at_another_node(void **state)
{
    struct cluster *cluster = new_cluster(2);
    const unsigned node = a_follower(cluster);
    struct cluster_request *lost = watch_prefix(cluster, node, "cache/", 0), *resumed;
    const int64_t first = churn(cluster, 20000);
    int64_t last;

    (void)state;
    cancel(cluster, lost);
    cluster_crash(cluster, node);
    last = churn(cluster, 40000);
    resumed = watch_prefix(cluster, node % NODES + 1, "cache/", first);
    await_told(cluster, resumed, last);
    check_complete(resumed, first, last, 0);
    cancel(cluster, resumed);
    cluster_free(cluster);
}

static void a_stalled_watch_of_long_keys_needs_no_hold(void **state)
{
    struct cluster *cluster = new_cluster(3);
    const unsigned node = a_follower(cluster);
    struct cluster_request *slow = watch_prefix(cluster, node, "app/", 2);
    int64_t last;

    (void)state;
    await_told(cluster, slow, put(cluster, node, "app/a", "1"));
    slow->is_full = true;
    put(cluster, node, "app/a", "2");
    put(cluster, node, "app/b", "3");
    last = churn(cluster, 5000);
    assert_true(oldest(cluster, node) > last - 20);
    cluster_make_room(slow);
    await_told(cluster, slow, 4);
    check_complete(slow, 2, 4, 0);
    cancel(cluster, slow);
    cluster_free(cluster);
}

static void the_next_page_is_held_but_not_for_redis(void **state)
{
    static const char page[] = "range { range { start: 'cache/' special: 1 } limit: 1";

    (void)state;
    for (int by_redis = 0; by_redis <= 1; by_redis++) {
        struct cluster *cluster = new_cluster(4);
        const unsigned node = a_follower(cluster);
        int64_t revision, unused;

        ask(cluster, node, request_of("is_short: 1 put { key: 'cache/b' }"), &unused);
        churn(cluster, 3000);
        ask(cluster, node, request_of("by_redis: %d %s }", by_redis, page), &revision);
        churn(cluster, 50000);
        assert_int_equal(ask(cluster,
                             node,
                             request_of("%s at_revision: %" PRId64 " }", page, revision),
                             &unused),
                         by_redis ? KV__CODE__COMPACTED : KV__CODE__OK);
        cluster_free(cluster);
    }
}

static void a_cluster_at_rest_gets_no_holds(void **state)
{
    struct cluster *cluster = new_cluster(5);
    const unsigned node = a_follower(cluster);
    struct cluster_request *live = watch_prefix(cluster, node, "cache/", 0);
    uint64_t index;

    (void)state;
    churn(cluster, 3000);
    cluster_run_ms(cluster, 150000);
    index = kv_machine_applied_index(cluster_node(cluster, node)->machine);
    cluster_run_ms(cluster, 60000);
    assert_int_equal(kv_machine_applied_index(cluster_node(cluster, node)->machine), index);
    assert_true(cluster_node(cluster, node)->machine->store.history.bytes <= BUDGET_BYTES);
    cancel(cluster, live);
    cluster_free(cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_stalled_watch_of_short_keys_misses_nothing),
        cmocka_unit_test(a_watch_of_a_busy_range_resumes_for_an_hour),
        cmocka_unit_test(so_does_one_whose_range_becomes_busy_later),
        cmocka_unit_test(a_watch_resumes_at_another_node),
        cmocka_unit_test(a_stalled_watch_of_long_keys_needs_no_hold),
        cmocka_unit_test(the_next_page_is_held_but_not_for_redis),
        cmocka_unit_test(a_cluster_at_rest_gets_no_holds),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
