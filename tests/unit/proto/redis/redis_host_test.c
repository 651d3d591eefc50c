/* What clients of redis share: cursors, slow commands, the list of clients; and patterns. */
#include "common/budget.h"
#include "proto/redis/admin/monitor.h"
#include "proto/redis/cursors.h"
#include "proto/redis/glob.h"
#include "proto/redis/peers.h"
#include "proto/redis/redis.h"
#include "tests/support/c/net/redis_host.h"
#include "tests/support/c/rnd.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static int setup(void **state)
{
    struct kv_redis_host *host = malloc(sizeof *host);

    redis_host_init(host);
    *state = host;
    return 0;
}

static int teardown(void **state)
{
    kv_redis_host_deinit(*state);
    free(*state);
    return 0;
}

static uint64_t keep(struct kv_redis_host *host, uint64_t user_id, struct kv_slice name)
{
    return kv_redis_keep_place(host, user_id, (struct kv_redis_place){.name = name});
}

static void assert_place(struct kv_redis_host *host, uint64_t number, const char *expected)
{
    struct kv_buf place;

    kv_buf_init(&place, 100);
    assert_int_equal(kv_redis_find_place(host, 0, number, &place), expected != NULL);
    if (expected) {
        assert_true(kv_slice_equal(kv_slice_of(place.data, place.size), kv_slice_str(expected)));
    }
    kv_buf_deinit(&place);
}

static void test_places(void **state)
{
    struct kv_redis_host *host = *state;
    const uint64_t first = keep(host, 0, kv_slice_str("a"));
    const uint64_t second = keep(host, 0, kv_slice_str("b"));

    assert_true(first > 0 && first < 1ULL << 53);
    assert_place(host, first, "a");
    assert_place(host, second, "b");
    assert_place(host, second + 1, NULL);
    assert_place(host, first - 1, NULL);
    /* Of another start of the process. */
    assert_place(host, first ^ 1ULL << 50, NULL);
    assert_int_equal(keep(host, 0, kv_slice_str("a")), first);
    assert_int_not_equal(keep(host, 1, kv_slice_str("a")), first);
}

static void keep_places(struct kv_redis_host *host, unsigned from, unsigned n, bool continues)
{
    for (unsigned i = from; i < from + n; i++) {
        char text[16];
        const uint64_t number =
            keep(host, 0, kv_slice_of(text, (size_t)snprintf(text, sizeof text, "%u", i)));

        assert_true(number > 0);
        if (continues) {
            assert_place(host, number, text);
        }
    }
}

static void test_places_of_open_walks_go_last(void **state)
{
    struct kv_redis_host *host = *state;
    const uint64_t shared = keep(host, 0, kv_slice_str("two walks"));
    const uint64_t continued = keep(host, 0, kv_slice_str("one walk"));
    const uint64_t open = keep(host, 0, kv_slice_str("open"));

    assert_int_equal(keep(host, 0, kv_slice_str("two walks")), shared);
    assert_place(host, shared, "two walks");
    assert_place(host, continued, "one walk");
    keep_places(host, 0, 2 * KV_REDIS_PLACES_MAX, true);
    assert_place(host, continued, NULL);
    assert_place(host, shared, "two walks");
    keep_places(host, 2 * KV_REDIS_PLACES_MAX, KV_REDIS_PLACES_MAX, false);
    assert_place(host, open, NULL);
}

static void test_an_adopted_place_replaces_one_of_its_number(void **state)
{
    struct kv_redis_host *host = *state;
    const uint64_t number = kv_redis_place_number(KV_REDIS_ORIGIN_LOG, 7);
    const struct kv_redis_place place = {kv_slice_str("ne"), kv_slice_str("wer")};

    kv_redis_adopt_place(host, 0, number, kv_slice_str("older"));
    kv_redis_adopt_place(host, 0, number, kv_slice_str("newer"));
    assert_place(host, number, "newer");
    assert_int_equal(host->places.bytes, strlen("newer"));
    /* The node's own walks get its own numbers, which peers know where to ask for. */
    assert_int_equal(kv_redis_keep_place(host, 0, place) >> KV_REDIS_PLACE_COUNT_BITS,
                     kv_redis_place_number(kv_redis_origin_of_node(host->node_id), 0) >>
                         KV_REDIS_PLACE_COUNT_BITS);
}

static int answer(struct kv_redis_host *host, struct kv_slice question, size_t *ret_size)
{
    struct kv_buf to;
    int status;

    kv_buf_init(&to, 100);
    status = kv_redis_answer_peer(host, question, &to);
    *ret_size = to.size;
    kv_buf_deinit(&to);
    return status;
}

static void test_malformed_questions(void **state)
{
    static const char list[] = "C\6\0\0\0client\4\0\0\0list\4\0\0\0type\6\0\0\0pubsub";
    size_t size;

    assert_int_equal(answer(*state, kv_slice_of(list, sizeof list - 1), &size), 0);
    for (size_t cut = 1; cut < sizeof list - 1; cut++) {
        assert_int_equal(answer(*state, kv_slice_of(list, cut), &size), cut == 19 ? 0 : KV_INVALID);
    }
    assert_int_equal(answer(*state, kv_slice_str("P123"), &size), 0);
    assert_int_equal(answer(*state, kv_slice_str("a later kind"), &size), 0);
    assert_int_equal(size, 0);
}

static void test_places_have_a_size(void **state)
{
    struct kv_redis_host *host = *state;
    uint8_t *large = calloc(1, KV_REDIS_PLACE_BYTES_MAX / 2);
    const uint64_t first = keep(host, 0, kv_slice_str("a"));

    for (int i = 0; i < 3; i++) {
        large[0] = (uint8_t)i;
        assert_true(keep(host, 0, kv_slice_of(large, KV_REDIS_PLACE_BYTES_MAX / 2)) > 0);
        assert_true(host->places.bytes <= KV_REDIS_PLACE_BYTES_MAX);
    }
    assert_place(host, first, NULL);
    free(large);
}

static bool matches(const char *pattern, const char *text)
{
    return kv_redis_glob(kv_slice_str(pattern), kv_slice_str(text));
}

/* Random patterns of up to 200 parts, with texts that they nearly match. */
static void test_the_matcher_agrees_with_glob(void **state)
{
    static const char *const parts[] = {"a", "a", "?", "*", "[ab]", "[^b]", "\\a", "[a-b]", "**"};
    static const char *const ends[] = {"", "b", "\\", "[a", "[", "[]", "*"};
    static struct kv_redis_matcher matcher;
    unsigned n_matches = 0;

    (void)state;
    for (unsigned round = 0; round < 2000; round++) {
        const unsigned n_parts = (unsigned)rnd(round % 2 ? 200 : 6);
        char pattern[KV_REDIS_PATTERN_BYTES_MAX], text[256], *end = pattern;

        for (unsigned i = 0; i < n_parts; i++) {
            end = stpcpy(end, parts[rnd(sizeof parts / sizeof parts[0])]);
        }
        stpcpy(end, ends[rnd(sizeof ends / sizeof ends[0])]);
        kv_redis_matcher_init(&matcher, kv_slice_str(pattern));
        for (unsigned k = 0; k < 20; k++) {
            const size_t size = rnd(n_parts + 4);

            memset(text, 'a', size);
            text[rnd(size + 1)] = "ab\\"[k % 3];
            text[size] = '\0';
            assert_int_equal(kv_redis_matcher_accepts(&matcher, kv_slice_str(text)),
                             matches(pattern, text));
            n_matches += matches(pattern, text);
        }
    }
    assert_in_range(n_matches, 2000, 38000);
}

static void test_glob(void **state)
{
    char pattern[201];

    (void)state;
    assert_true(matches("*", "") && matches("*", "abc") && matches("", ""));
    assert_true(matches("a*c", "abc") && matches("a*c", "abcbc") && !matches("a*c", "abcb"));
    assert_true(matches("h?llo", "hello") && !matches("h?llo", "hllo"));
    assert_true(matches("h[ae]llo", "hallo") && !matches("h[ae]llo", "hillo"));
    assert_true(matches("h[^e]llo", "hallo") && !matches("h[^e]llo", "hello"));
    assert_true(matches("h[a-b]llo", "hbllo") && matches("h[b-a]llo", "hallo"));
    assert_true(matches("\\*", "*") && !matches("\\*", "a") && matches("a\\", "a\\"));
    assert_true(matches("[\\]]", "]") && matches("[ab", "b"));
    assert_int_equal(kv_redis_glob_prefix(kv_slice_str("user:*")), 5);
    assert_int_equal(kv_redis_glob_prefix(kv_slice_str("user")), 4);
    /* No pattern takes more than the product of the sizes. */
    for (size_t i = 0; i < 200; i += 2) {
        memcpy(pattern + i, "*a", 2);
    }
    pattern[200] = '\0';
    assert_false(matches(pattern,
                         "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
                         "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaab"));
}

/* Beyond the share, the node would close the client that holds most, and that is no monitor. */
static void test_many_monitors_stay_within_the_share(void **state)
{
    enum { MONITORS = 200, LINES = 100 };
    static struct kv_redis_client monitors[MONITORS];
    static const uint8_t line[4000];
    struct kv_redis_host *host = *state;
    int64_t unsent_bytes;

    kv_budget_set_limit(256 * KV_MIB);
    unsent_bytes = (int64_t)kv_budget_client_share() / 2;
    kv_budget_charge(KV_BUDGET_CONNECTIONS, unsent_bytes);
    for (size_t i = 0; i < MONITORS; i++) {
        kv_buf_init(&monitors[i].monitored, KV_REDIS_MONITOR_BYTES_MAX);
        monitors[i].next_monitor = host->monitors;
        host->monitors = &monitors[i];
        host->n_monitors++;
    }
    for (size_t i = 0; i < LINES; i++) {
        kv_redis_monitor_send(host, kv_slice_of(line, sizeof line));
        assert_true(!kv_budget_calls_for(KV_SHED_CLIENTS));
        /* The first monitor's copy grows first, and so has room up to the usual bound. */
        assert_int_equal(host->monitors->is_killed,
                         i * sizeof line > KV_REDIS_MONITOR_BYTES_MAX / MONITORS);
    }
    for (size_t i = 0; i < MONITORS; i++) {
        assert_true(monitors[i].is_killed);
    }
    host->monitors = NULL;
    kv_budget_charge(KV_BUDGET_CONNECTIONS, -unsent_bytes);
    kv_budget_set_limit(0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_places, setup, teardown),
        cmocka_unit_test_setup_teardown(test_places_of_open_walks_go_last, setup, teardown),
        cmocka_unit_test_setup_teardown(test_malformed_questions, setup, teardown),
        cmocka_unit_test_setup_teardown(test_places_have_a_size, setup, teardown),
        cmocka_unit_test_setup_teardown(
            test_an_adopted_place_replaces_one_of_its_number, setup, teardown),
        cmocka_unit_test_setup_teardown(test_many_monitors_stay_within_the_share, setup, teardown),
        cmocka_unit_test(test_glob),
        cmocka_unit_test(test_the_matcher_agrees_with_glob),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
