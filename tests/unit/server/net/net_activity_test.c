/* The bounds of the logs of requests, and what the sketch of hot keys keeps. */
#include "common/budget.h"
#include "server/net/activity/activity.h"
#include "server/net/activity/keys.h"
#include "server/net/activity/sketch.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static void add_entries(struct kv_request_log *log, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        kv_request_log_add(log, kv_request_entry_new(i, 30));
    }
}

static void test_a_log_has_two_limits_and_is_charged(void **)
{
    struct kv_activity *activity = kv_activity_new(1, false);
    struct kv_request_log *log = &activity->logs[KV_LOG_OF_SLOW_COMMANDS];

    add_entries(log, 2 * KV_REQUEST_LOG_ENTRIES);
    assert_int_equal(log->n, KV_REQUEST_LOG_ENTRIES);
    assert_int_equal(KV_DLIST_FIRST(&log->entries, struct kv_request_entry, link)->id,
                     KV_REQUEST_LOG_ENTRIES);
    log->n_max = INT64_MAX;
    add_entries(log, 100000);
    assert_in_range(log->bytes, KV_REQUEST_LOG_BYTES_MAX - 1024, KV_REQUEST_LOG_BYTES_MAX);
    assert_int_equal(kv_budget_charged(KV_BUDGET_CONNECTIONS), log->bytes);
    kv_activity_free(activity);
    assert_int_equal(kv_budget_charged(KV_BUDGET_CONNECTIONS), 0);
}

enum { SETS = 256, HOT_KEYS = 20 };

static void add_key(struct kv_sketch sketch, const char *kind, uint64_t number)
{
    char key[32];

    (void)snprintf(key, sizeof key, "%s%llu", kind, (unsigned long long)number);
    kv_sketch_add(
        sketch, kv_slice_str(key), &(struct kv_sketch_sample){.counts.reads = 1, .score = 1});
}

/* Each hot key has 1 % of the samples. Half of the others are warm, as in a Zipf load. */
static void add_half(struct kv_sketch sketch, const char *hot)
{
    static uint64_t seed;

    for (unsigned i = 0; i < 25000; i++) {
        seed = seed * 6364136223846793005u + 1442695040888963407u;
        if (i % 100 < HOT_KEYS) {
            add_key(sketch, hot, i % 100);
        } else {
            add_key(sketch, "other", (seed >> 33) % (i % 2 ? 1000000 : 1000));
        }
    }
}

static unsigned count_hot(struct kv_sketch sketch, const char *hot, float reads_min)
{
    unsigned n = 0;

    for (size_t i = 0; i < sketch.n_sets * KV_SKETCH_WAYS; i++) {
        const struct kv_sketch_name *name =
            &sketch.sets[i / KV_SKETCH_WAYS].names[i % KV_SKETCH_WAYS];

        assert_true(name->now.reads <= 250);
        n += memcmp(name->bytes, hot, strlen(hot)) == 0 && name->now.reads >= reads_min;
    }
    return n;
}

static void test_new_hot_keys_replace_the_former_ones(void **)
{
    const struct kv_sketch sketch = {calloc(SETS, sizeof *sketch.sets), SETS};

    for (int i = 0; i < 5; i++) {
        add_half(sketch, "first");
        assert_int_equal(count_hot(sketch, "first", 240), HOT_KEYS);
        kv_sketch_age(sketch);
    }
    add_half(sketch, "second");
    assert_int_equal(count_hot(sketch, "second", 240), HOT_KEYS);
    free(sketch.sets);
}

static void test_texts_are_escaped_and_cut(void **)
{
    char text[16];

    kv_activity_escape(kv_slice_of("a\"\0", 3), text, sizeof text);
    assert_string_equal(text, "a\\x22\\x00");
    kv_activity_escape(kv_slice_str("é\xff"), text, sizeof text);
    assert_string_equal(text, "é\\xff");
    kv_activity_escape(kv_slice_str("\n\n\n\n\n"), text, sizeof text);
    assert_string_equal(text, "\\x0a\\x0a\\x0a...");
}

static void test_an_address_selects_a_host_or_a_connection(void **)
{
    const struct {
        const char *address, *wanted;
        bool is_selected;
    } cases[] = {{"10.0.0.1:50", "10.0.0.1", true},
                 {"10.0.0.1:50", "10.0.0.1:50", true},
                 {"10.0.0.12:50", "10.0.0.1", false},
                 {"10.0.0.1:501", "10.0.0.1:50", false},
                 {"[fd00::1]:50", "fd00::1", true},
                 {"[fd00::1]:50", "[fd00::1]", true},
                 {"[fd00::1]:50", "fd00:", false},
                 {"?", "x", false}};

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Kv__Activity asked = KV__ACTIVITY__INIT;

        asked.address = (char *)(uintptr_t)cases[i].wanted;
        assert_int_equal(
            kv_activity_selects(&asked, &(struct kv_client_names){.address = cases[i].address}),
            cases[i].is_selected);
    }
}

struct seen {
    const uint8_t *last;
    size_t n_names, n_operations, n_odd;
};

static void see(void *arg, const struct kv_named_key *named)
{
    struct seen *seen = arg;

    seen->n_names++;
    seen->n_operations += named->key.data != seen->last;
    seen->n_odd += named->key.data[0];
    seen->last = named->key.data;
}

static void test_a_long_transaction_is_sampled_and_counted_in_full(void **)
{
    enum { N = 200001 };
    static uint8_t keys[N];
    static Kv__Get gets[N];
    static Kv__Request operations[N], *then[N];
    Kv__Txn txn = KV__TXN__INIT;
    Kv__Request request = KV__REQUEST__INIT;

    for (size_t i = 0; i < N; i++) {
        keys[i] = i % 2;
        gets[i] = (Kv__Get)KV__GET__INIT;
        gets[i].key = (ProtobufCBinaryData){1, &keys[i]};
        operations[i] = (Kv__Request)KV__REQUEST__INIT;
        operations[i].command_case = KV__REQUEST__COMMAND_GET;
        operations[i].get = &gets[i];
        then[i] = &operations[i];
    }
    request.command_case = KV__REQUEST__COMMAND_TXN;
    request.txn = &txn;
    txn.then = then;
    for (txn.n_then = 10001; txn.n_then <= N; txn.n_then += 10000) {
        struct seen seen = {};

        assert_int_equal(kv_named_keys_walk(&request, see, &seen), txn.n_then);
        assert_int_equal(seen.n_names, txn.n_then);
        assert_in_range(seen.n_operations, 1000, 2048);
        assert_in_range(seen.n_odd, txn.n_then / 2 - 100, txn.n_then / 2 + 100);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_log_has_two_limits_and_is_charged),
        cmocka_unit_test(test_new_hot_keys_replace_the_former_ones),
        cmocka_unit_test(test_texts_are_escaped_and_cut),
        cmocka_unit_test(test_an_address_selects_a_host_or_a_connection),
        cmocka_unit_test(test_a_long_transaction_is_sampled_and_counted_in_full),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
