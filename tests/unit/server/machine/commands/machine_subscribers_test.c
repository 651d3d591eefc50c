/* The table of subscribers: stamps of reports, counts by patterns, its limit, and snapshots. */
#include "tests/support/c/machine/machine_fixture.h"
#include "tests/support/c/machine/request_text.h"

#include "proto/bytes.h"
#include "server/machine/state/internal.h"
#include "server/machine/store/glob.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

enum { PATTERNS = 300, NAME_BYTES = 8 };

/* Frees the request, and returns the receivers in its reply. */
static uint64_t run(Kv__Request *request, Kv__Code code)
{
    Kv__Reply *reply = machine_rig_write(&rig, request);
    const uint64_t n =
        reply->result_case == KV__REPLY__RESULT_PUBLISH ? reply->publish->receivers : 0;

    assert_int_equal(reply->code, code);
    kv__reply__free_unpacked(reply, NULL);
    kv__request__free_unpacked(request, NULL);
    return n;
}

static void report(const char *fields)
{
    run(request_of("subscribers_set { %s }", fields), KV__CODE__OK);
}

static uint64_t receivers_of(const char *channel)
{
    return run(request_of("publish { topic: '%s' transient: 1 counts: 1 }", channel), KV__CODE__OK);
}

static void a_report_counts_once_and_in_order(void **state)
{
    const int64_t revision = kv_machine_revision(rig.machine);
    const char *first = "node_id: 1 stamp: 11 rows { name: 'c' count: 2 }";

    (void)state;
    report(first);
    report("node_id: 2 stamp: 21 rows { name: 'c' count: 10 }");
    assert_int_equal(kv_machine_revision(rig.machine), revision);
    report("node_id: 1 stamp: 13 after: 12 rows { name: 'c' count: 5 }");
    assert_int_equal(receivers_of("c"), 12);
    report("node_id: 1 stamp: 12 after: 11 rows { name: 'c' count: 3 }");
    report(first);
    machine_rig_reload(&rig);
    assert_int_equal(receivers_of("c"), 13);

    /* The leader's removal yields to a report that it has not seen. */
    report("node_id: 1 after: 11 resets: 1");
    assert_int_equal(receivers_of("c"), 13);
    report("node_id: 1 after: 12 resets: 1");
    report("node_id: 1 stamp: 13 after: 12 rows { name: 'c' count: 5 }");
    assert_int_equal(receivers_of("c"), 10);
    report("node_id: 2 stamp: 29 resets: 1 rows { name: 'd' count: 1 }");
    assert_int_equal(receivers_of("c"), 0);
    report("node_id: 2 after: 29 resets: 1");
    assert_int_equal(rig.machine->subscribers.bytes, 0);
    assert_int_equal(rig.machine->subscribers.hash, 0);
}

static void malformed_commands_are_refused(void **state)
{
    static const char *const texts[] = {
        "subscribers_set { stamp: 1 }",
        "subscribers_set { node_id: 1 }",
        "subscribers_set { node_id: 1 resets: 1 rows { count: 1 } }",
        "subscribers_set { node_id: 1 stamp: 1 rows { kind: 3 } }",
        "txn { compares { range { start: 'a' end: 'b' } absent_since: 1 } }",
    };

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        run(request_of("%s", texts[i]), KV__CODE__INVALID);
    }
}

static void draw_name(char name[NAME_BYTES], const char *letters)
{
    const unsigned size = 1 + rnd(NAME_BYTES - 3);

    for (unsigned i = 0; i < size; i++) {
        name[i] = letters[rnd((unsigned)strlen(letters))];
    }
    name[size] = '\0';
}

static void patterns_count_as_if_each_were_matched(void **state)
{
    static struct kv_glob globs[PATTERNS];
    struct kv_subscribers *table = &rig.machine->subscribers;
    char name[NAME_BYTES];
    struct kv_error error;

    (void)state;
    for (size_t i = 0; i < PATTERNS; i++) {
        draw_name(name, "aab\xff\xff*?");
        const struct kv_subscribed_name pattern = {KV__SUBSCRIBER_KIND__OF_PATTERN,
                                                   kv_slice_str(name)};
        const uint64_t n = kv_subscribers_count(table, pattern, 1);

        assert_int_equal(kv_glob_compile(pattern.text, &globs[i], &error), 0);
        assert_true(kv_subscribers_set(table, pattern, 1, (uint32_t)n + 1));
    }
    for (unsigned round = 0; round < 2000; round++) {
        uint64_t expected = 0, work = 0;

        draw_name(name, "abc\xff");
        for (size_t i = 0; i < PATTERNS; i++) {
            expected += kv_glob_matches(&globs[i], kv_slice_str(name));
        }
        assert_int_equal(kv_subscribers_match(table, kv_slice_str(name), &work), expected);
    }
}

static void a_full_table_counts_one_for_any_channel(void **state)
{
    static char name[KV_SUBSCRIBERS_NAME_BYTES_MAX];
    Kv__Request *request = request_of("subscribers_set { node_id: 1 rows { count: 7 } }");
    Kv__SubscribersSet *set = request->subscribers_set;

    (void)state;
    rig.checks = false;
    set->rows[0]->name = kv_proto_of(name, sizeof name);
    while (!kv_subscribers_has_uncounted(&rig.machine->subscribers)) {
        set->after = set->stamp++;
        memcpy(name, &set->stamp, sizeof set->stamp);
        machine_rig_expect(&rig, request, KV__CODE__OK);
    }
    set->rows[0]->name = (ProtobufCBinaryData){0};
    kv__request__free_unpacked(request, NULL);
    assert_in_range(rig.machine->subscribers.bytes,
                    KV_SUBSCRIBERS_BYTES_MAX - 2 * sizeof name,
                    KV_SUBSCRIBERS_BYTES_MAX);
    machine_rig_reload(&rig);
    assert_int_equal(receivers_of("any"), 1);
    report("node_id: 1 stamp: 1 resets: 1");
    assert_int_equal(receivers_of("any"), 0);
}

int main(void)
{
#define CASE(name) cmocka_unit_test_setup_teardown(name, open_still_machine, close_machine)
    const struct CMUnitTest tests[] = {
        CASE(a_report_counts_once_and_in_order),
        CASE(malformed_commands_are_refused),
        CASE(patterns_count_as_if_each_were_matched),
        CASE(a_full_table_counts_one_for_any_channel),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
