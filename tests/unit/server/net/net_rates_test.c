/* Buckets against a model that counts permits, shares of lanes, and the prefixes of a request. */
#include "server/machine/store/bounds.h"
#include "server/net/usage/rates_prefixes.h"
#include "tests/support/c/rnd.h"
#include "tests/support/c/seeds.h"

#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define SECOND INT64_C(1000000000)
#define START (1000 * SECOND)

static uint64_t take(struct kv_bucket *bucket, uint64_t per_s, uint64_t permits, uint64_t now_ns)
{
    size_t slowest;

    return kv_rates_take(&(struct kv_claim){bucket, per_s, permits}, 1, now_ns, &slowest);
}

/* ---------------------------------------------------------------- buckets */

/* Counts billionths of a permit. */
struct model {
    int64_t per_s, level;
};

static void model_wait(struct model *model, int64_t ns)
{
    const int64_t full = model->per_s * SECOND;

    model->level =
        model->level + ns * model->per_s < full ? model->level + ns * model->per_s : full;
}

static int64_t model_lacks_ns(const struct model *model, int64_t permits)
{
    const int64_t needed = (permits < model->per_s ? permits : model->per_s) * SECOND;

    return needed > model->level ? (needed - model->level) / model->per_s : 0;
}

static void run_against_model(void)
{
    /* These divide a second, so nothing is rounded. */
    static const int64_t rates[] = {1, 4, 25, 1000, 50000};
    struct kv_bucket buckets[3] = {0};
    struct model models[3];
    struct kv_claim claims[3];
    uint64_t now_ns = START;

    for (size_t i = 0; i < 3; i++) {
        models[i].per_s = rates[rnd(5)];
        models[i].level = models[i].per_s * SECOND;
    }
    for (int step = 0; step < 500; step++) {
        const int64_t pause_ns = (int64_t)rnd(rnd(8) == 0 ? 2 * SECOND : SECOND / 10);
        const size_t n = 1 + rnd(3);
        const bool books = rnd(10) == 0;
        int64_t longest_ns = 0;
        size_t slowest = 0;

        now_ns += pause_ns;
        for (size_t i = 0; i < 3; i++) {
            const uint64_t most = rnd(10) == 0 ? 2 * models[i].per_s : models[i].per_s / 4 + 1;
            int64_t lacks_ns;

            model_wait(&models[i], pause_ns);
            claims[i] = (struct kv_claim){&buckets[i], models[i].per_s, 1 + rnd(most)};
            lacks_ns = i < n ? model_lacks_ns(&models[i], (int64_t)claims[i].permits) : 0;
            longest_ns = lacks_ns > longest_ns ? lacks_ns : longest_ns;
        }
        if (books) {
            kv_rates_book(&claims[0], now_ns);
            models[0].level -= (int64_t)claims[0].permits * SECOND;
            continue;
        }
        assert_int_equal(kv_rates_take(claims, n, now_ns, &slowest), longest_ns);
        assert_int_equal(model_lacks_ns(&models[slowest], (int64_t)claims[slowest].permits),
                         longest_ns);
        for (size_t i = 0; i < n && longest_ns == 0; i++) {
            models[i].level -= (int64_t)claims[i].permits * SECOND;
        }
    }
}

static void test_buckets_agree_with_the_model(void **state)
{
    const struct kv_test_seeds seeds = kv_test_seeds(100);

    (void)state;
    for (uint64_t seed = seeds.first; seed <= seeds.last; seed++) {
        rnd_seed(seed);
        run_against_model();
    }
}

static void test_a_burst_is_one_second_at_odd_rates(void **state)
{
    (void)state;
    for (uint64_t rate = 1; rate < 300; rate++) {
        struct kv_bucket bucket = {0};
        uint64_t n = 0;

        while (take(&bucket, rate, 1, START) == 0) {
            n++;
        }
        assert_int_equal(n, rate);
    }
}

static void test_a_debt_is_bounded(void **state)
{
    struct kv_bucket bucket = {0};

    (void)state;
    assert_int_equal(take(&bucket, 1, UINT64_MAX, START), 0);
    kv_rates_book(&(struct kv_claim){&bucket, 1, UINT64_MAX}, START);
    assert_int_equal(take(&bucket, 1, 1, START), KV_RATE_DEBT_S_MAX * SECOND);
    kv_bucket_fill(&bucket);
    assert_int_equal(take(&bucket, KV_RATE_MAX, KV_REQUEST_BYTES_MAX, START), 0);
}

static struct kv_bucket wide, narrow;
static atomic_uint n_admitted;

static void *compete(void *arg)
{
    const struct kv_claim claims[] = {{&wide, 100000, 1}, {&narrow, 20000, 1}};
    size_t slowest;

    for (int i = 0; i < 20000; i++) {
        n_admitted += kv_rates_take(claims, 2, START, &slowest) == 0;
    }
    return arg;
}

static void test_a_replayed_log_leaves_only_the_debt_that_is_still_unpaid(void **state)
{
    const uint64_t unix_ns = 5 * START;

    (void)state;
    /* Each second of the last 100 has used half of the rate, or twice the rate. */
    for (uint64_t permits = 500; permits <= 2000; permits *= 4) {
        struct kv_bucket bucket = {0}, past = {0};
        struct kv_late_claim late = {{&bucket, 1000, permits}, &past, .unix_ns = unix_ns};

        for (late.used_ns = unix_ns - 100 * SECOND; late.used_ns < unix_ns;
             late.used_ns += SECOND) {
            kv_rates_book_late(&late, START);
        }
        assert_int_equal(take(&bucket, 1000, 0, START), permits == 500 ? 0 : 99 * SECOND);
    }
}

static void test_threads_share_a_bucket(void **state)
{
    pthread_t threads[4];

    (void)state;
    for (size_t i = 0; i < 4; i++) {
        assert_int_equal(pthread_create(&threads[i], NULL, compete, NULL), 0);
    }
    for (size_t i = 0; i < 4; i++) {
        assert_int_equal(pthread_join(threads[i], NULL), 0);
    }
    assert_int_equal(n_admitted, 20000);
    assert_int_equal(wide.full_ns, START + SECOND / 5);
}

/* ---------------------------------------------------------------- lanes */

static uint64_t use_all(struct kv_lane *lane, struct kv_usage_state *usage, uint64_t limit)
{
    uint64_t n = 0;

    for (; kv_lane_reserve(lane, usage, KV_HOLDS_REQUESTS, 1, limit); n++) {
        lane->used[KV_HOLDS_REQUESTS]++;
    }
    return n;
}

static void test_lanes_share_a_limit(void **state)
{
    static struct kv_usage_state usage;
    struct kv_lane *first = kv_usage_lane(&usage, 0, "ci");
    struct kv_lane *second = kv_usage_lane(&usage, 1, "ci");

    (void)state;
    assert_int_equal(use_all(first, &usage, 7000), 7000);
    assert_int_equal(use_all(second, &usage, 7000), 0);
    assert_int_equal(use_all(second, &usage, 8000), 1000);
    for (int i = 0; i < 7000; i++) {
        kv_lane_free(first, &usage, KV_HOLDS_REQUESTS, 1);
    }
    assert_in_range(use_all(second, &usage, 7000), 6000 - 128, 6000);
    kv_usage_state_deinit(&usage);
}

/* ---------------------------------------------------------------- prefixes */

enum { LONGEST = 4, N_KEYS = 1 + 3 + 9 + 27 + 81, OPERATIONS = 3, RANGES = 3 };

/* All keys of up to four letters, in order. Prefixes and bounds have at most three. */
static struct {
    uint8_t bytes[LONGEST];
    size_t size;
} keys[N_KEYS];

static struct kv_slice key_at(size_t i)
{
    return kv_slice_of(keys[i].bytes, keys[i].size);
}

static size_t add_keys(size_t at)
{
    static const uint8_t letters[] = {'a', 'b', 0xff};
    size_t next = at + 1;

    for (size_t i = 0; i < 3 && keys[at].size < LONGEST; i++) {
        keys[next] = keys[at];
        keys[next].bytes[keys[next].size++] = letters[i];
        next = add_keys(next);
    }
    return next;
}

static bool begins_with(struct kv_slice key, struct kv_slice prefix)
{
    return key.size >= prefix.size && memcmp(key.data, prefix.data, prefix.size) == 0;
}

static ProtobufCBinaryData short_key(void)
{
    size_t i;

    do {
        i = 1 + rnd(N_KEYS - 1);
    } while (keys[i].size == LONGEST);
    return kv_proto_of_slice(key_at(i));
}

static void draw_quotas(struct kv_directory *directory)
{
    for (size_t i = 0; i < N_KEYS; i++) {
        struct kv_directory_quota *quota = &directory->quotas[directory->n_quotas];

        if (keys[i].size < LONGEST && rnd(2) == 0) {
            *quota = (struct kv_directory_quota){.prefix = key_at(i)};
            for (struct kv_directory_quota *other = directory->quotas; other < quota; other++) {
                quota->parent = begins_with(quota->prefix, other->prefix) ? other : quota->parent;
            }
            directory->n_quotas++;
        }
    }
}

static bool touches(const Kv__Delete *command, struct kv_slice prefix)
{
    for (size_t r = 0; r < command->n_ranges; r++) {
        struct kv_bounds bounds;

        kv_bounds_of(command->ranges[r], &bounds);
        for (size_t i = 0; i < N_KEYS; i++) {
            if (begins_with(key_at(i), prefix) && kv_slice_compare(bounds.start, key_at(i)) <= 0 &&
                (!bounds.has_end || kv_slice_compare(key_at(i), bounds.end) < 0)) {
                return true;
            }
        }
    }
    return false;
}

/* A transaction of deletions. */
struct drawn {
    Kv__Request request, operations[OPERATIONS], *operation_list[OPERATIONS];
    Kv__Txn txn;
    Kv__Delete deletes[OPERATIONS];
    Kv__KeyRange ranges[OPERATIONS][RANGES], *range_lists[OPERATIONS][RANGES];
};

static void draw_request(struct drawn *drawn)
{
    for (size_t i = 0; i < OPERATIONS; i++) {
        for (size_t k = 0; k < RANGES; k++) {
            Kv__KeyRange *range = drawn->range_lists[i][k] = &drawn->ranges[i][k];

            kv__key_range__init(range);
            range->start = short_key();
            range->special = (Kv__KeyRange__Special)(rnd(2) ? 0 : rnd(3));
            if (range->special == KV__KEY_RANGE__SPECIAL__NONE && rnd(4) > 0) {
                range->end = short_key();
            }
        }
        kv__delete__init(&drawn->deletes[i]);
        drawn->deletes[i].ranges = drawn->range_lists[i];
        drawn->deletes[i].n_ranges = 1 + rnd(RANGES);
        kv__request__init(&drawn->operations[i]);
        drawn->operations[i].command_case = KV__REQUEST__COMMAND_DELETE;
        drawn->operations[i].delete_ = &drawn->deletes[i];
        drawn->operation_list[i] = &drawn->operations[i];
    }
    kv__txn__init(&drawn->txn);
    drawn->txn.then = drawn->operation_list;
    drawn->txn.n_then = 1;
    drawn->txn.otherwise = drawn->operation_list + 1;
    drawn->txn.n_otherwise = OPERATIONS - 1;
    kv__request__init(&drawn->request);
    drawn->request.command_case = KV__REQUEST__COMMAND_TXN;
    drawn->request.txn = &drawn->txn;
}

static void test_a_tally_in_steps_equals_a_whole_one(void **state)
{
    enum { N = 2 * KV_TALLY_STEP_OPERATIONS + 1 };
    static Kv__Request *operations[N];
    static struct kv_prefix_tally whole;
    static struct kv_long_tally steps;
    struct kv_directory_quota quotas[N_KEYS];
    struct kv_directory directory = {.quotas = quotas};
    struct drawn drawn;

    (void)state;
    assert_int_equal(add_keys(0), N_KEYS);
    rnd_seed(1);
    draw_quotas(&directory);
    draw_request(&drawn);
    for (size_t i = 0; i < N; i++) {
        operations[i] = drawn.operation_list[i % OPERATIONS];
    }
    drawn.txn.then = operations;
    drawn.txn.n_then = N;
    kv_prefixes_tally(&directory, NULL, &drawn.request, &whole);
    for (int step = 1; step <= 4; step++) {
        assert_int_equal(kv_prefixes_tally_step(&directory, NULL, &drawn.request, &steps),
                         step >= 3);
    }
    assert_int_equal(steps.operations, kv_rates_operations(&drawn.request));
    assert_true(whole.n > 0);
    assert_int_equal(steps.prefixes.n, whole.n);
    assert_memory_equal(steps.prefixes.operations, whole.operations, sizeof whole.operations);
}

static void test_an_operation_counts_once_for_each_prefix_that_it_overlaps(void **state)
{
    const struct kv_test_seeds seeds = kv_test_seeds(500);
    static struct kv_prefix_tally tally;

    (void)state;
    assert_int_equal(add_keys(0), N_KEYS);
    for (uint64_t seed = seeds.first; seed <= seeds.last; seed++) {
        struct kv_directory_quota quotas[N_KEYS];
        struct kv_directory directory = {.quotas = quotas};
        uint32_t counted[N_KEYS] = {0};
        struct drawn drawn;

        rnd_seed(seed);
        draw_quotas(&directory);
        draw_request(&drawn);
        assert_int_equal(kv_rates_operations(&drawn.request), OPERATIONS);
        kv_prefixes_tally(&directory, NULL, &drawn.request, &tally);
        for (size_t i = 0; i < tally.n; i++) {
            counted[tally.places[i]] += tally.operations[tally.places[i]];
        }
        for (size_t place = 0; place < directory.n_quotas; place++) {
            uint32_t expected = 0;

            for (size_t i = 0; i < OPERATIONS; i++) {
                expected += touches(&drawn.deletes[i], quotas[place].prefix);
            }
            assert_int_equal(counted[place], expected);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_buckets_agree_with_the_model),
        cmocka_unit_test(test_a_burst_is_one_second_at_odd_rates),
        cmocka_unit_test(test_a_debt_is_bounded),
        cmocka_unit_test(test_a_replayed_log_leaves_only_the_debt_that_is_still_unpaid),
        cmocka_unit_test(test_threads_share_a_bucket),
        cmocka_unit_test(test_lanes_share_a_limit),
        cmocka_unit_test(test_an_operation_counts_once_for_each_prefix_that_it_overlaps),
        cmocka_unit_test(test_a_tally_in_steps_equals_a_whole_one),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
