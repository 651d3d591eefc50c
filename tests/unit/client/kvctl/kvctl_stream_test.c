/* kvctl's streams: events and messages on paper, busy prefixes within their bound, variables. */
#include "client/kvctl/admin/top.h"
#include "client/kvctl/process/process.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
/* cmocka wants the four above first */
#include <cmocka.h>

static const char *event_text(const struct kv_event *event, enum kvctl_format format)
{
    static char text[1024];
    FILE *file = fmemopen(text, sizeof text, "w");

    kvctl_print_event(file, event, format);
    fclose(file);
    return text;
}

static void test_event_of_a_collection(void **state)
{
    struct kv_field field = {.name = kv_bytes_str("f\n"), .value = kv_bytes_str("v")};
    struct kv_bytes removed = kv_bytes_of("g\xff", 2);
    struct kv_event event = {
        .pair = {.key = kv_bytes_str("h"), .type = KV_TYPE_HASH, .mod_revision = 9, .elements = 2},
        .n_fields = 1,
        .fields = &field,
        .n_removed = 1,
        .removed = &removed,
        .replaced = true,
    };

    (void)state;
    assert_string_equal(event_text(&event, KVCTL_TEXT), "9\tput\th\t(hash of 2) f\\n=v -g\\xff\n");
    assert_string_equal(
        event_text(&event, KVCTL_JSON),
        "{\"kind\":\"put\",\"revision\":9,\"key\":\"h\",\"kv\":{\"key\":\"h\",\"elements\":2,"
        "\"type\":\"hash\",\"create_revision\":0,\"mod_revision\":9,\"version\":0},\"fields\":[{"
        "\"name\":\"f\\n\",\"value\":\"v\"}],\"removed\":[{\"name\":\"g\xef\xbf\xbd\",\"name_"
        "base64\":\"Z/8=\"}],\"replaced\":true}\n");
}

static void test_other_events(void **state)
{
    struct kv_bytes elements[] = {kv_bytes_str("a"), kv_bytes_str("b")};
    struct kv_scored member = {.member = kv_bytes_str("m"), .score = 1.5};
    struct kv_pair before = {.type = KV_TYPE_COUNTER, .counter = -4};
    struct kv_event event = {.kind = KV_EVENT_EXPIRE,
                             .pair = {.key = kv_bytes_str("k"), .mod_revision = 3},
                             .previous = &before};

    (void)state;
    assert_string_equal(event_text(&event, KVCTL_TEXT), "3\texpire\tk\t(before: -4)\n");
    assert_string_equal(event_text(&event, KVCTL_VALUE), "\n");
    event = (struct kv_event){.pair = {.key = kv_bytes_str("k"), .type = KV_TYPE_LIST},
                              .n_elements = 2,
                              .elements = elements};
    assert_string_equal(event_text(&event, KVCTL_TEXT), "0\tput\tk\t(list of 0) +a +b\n");
    event = (struct kv_event){.pair = {.key = kv_bytes_str("k"), .type = KV_TYPE_ZSET},
                              .n_members = 1,
                              .members = &member};
    assert_non_null(
        strstr(event_text(&event, KVCTL_JSON), "\"members\":[{\"member\":\"m\",\"score\":1.5}]"));
}

static void test_busy_prefixes_are_bounded(void **state)
{
    struct kv_busy *busy = calloc(1, sizeof *busy);
    char key[KV_BUSY_PREFIX_BYTES + 40];

    (void)state;
    for (unsigned i = 0; i < KV_BUSY_PREFIXES_MAX + 100; i++) {
        snprintf(key, sizeof key, "p%u/rest", i);
        kv_busy_add(busy, kv_slice_str(key));
    }
    kv_busy_add(busy, kv_slice_str("p7/other"));
    kv_busy_add(busy, kv_slice_str("p9:x"));
    assert_int_equal(busy->n_prefixes, KV_BUSY_PREFIXES_MAX);
    assert_int_equal(busy->others, 101);
    assert_int_equal(busy->total, KV_BUSY_PREFIXES_MAX + 102);
    kv_busy_sort(busy);
    assert_string_equal(busy->prefixes[0].text, "p7/");
    assert_int_equal(busy->prefixes[0].changes, 2);
    kv_busy_clear(busy);
    memset(key, 'k', sizeof key);
    kv_busy_add(busy, kv_slice_of(key, sizeof key));
    assert_int_equal(strlen(busy->prefixes[0].text), KV_BUSY_PREFIX_BYTES - 1);
    /* What a terminal would obey. */
    kv_busy_clear(busy);
    kv_busy_add(busy, kv_slice_of("\033[2J\0|x", 7));
    assert_string_equal(busy->prefixes[0].text, "?[2J?|");
    free(busy);
}

typedef void show_fn(FILE *out,
                     const struct kvctl_top_sample *sample,
                     const struct kvctl_top_busy *busy,
                     double seconds);

static void assert_shows(show_fn *show, const struct kvctl_top_sample *sample, const char *expected)
{
    const struct kvctl_top_busy busy = {0};
    char *text = NULL;
    size_t size;
    FILE *out = open_memstream(&text, &size);

    assert_non_null(out);
    show(out, sample, &busy, 1);
    fclose(out);
    if (!strstr(text, expected)) {
        fail_msg("\"%s\" is not in %s", expected, text);
    }
    free(text);
}

static void test_top_shows_the_longest_turn(void **state)
{
    struct kvctl_top_sample *sample = calloc(1, sizeof *sample);
    Kv__StatusResult statuses[3];
    Kv__Reply replies[3];

    (void)state;
    assert_non_null(sample);
    sample->n_nodes = 3;
    for (size_t i = 0; i < 3; i++) {
        kv__status_result__init(&statuses[i]);
        kv__reply__init(&replies[i]);
        replies[i].status = &statuses[i];
        statuses[i].node_id = i + 1;
        sample->nodes[i].info = (struct kv_node_info){
            .memory = &replies[i], .role = "leader", .state = "serving", .leader_address = ""};
        sample->nodes[i].answers = true;
    }
    assert_null(kvctl_top_slowest(sample));
    statuses[0].slowest_turn_us = 21000;
    statuses[0].slowest_turn_cause = (char *)(uintptr_t) "put";
    statuses[1].slow_turns = 3;
    statuses[1].slowest_turn_us = 47300;
    statuses[1].slowest_turn_cause = (char *)(uintptr_t) "set_combine";
    assert_ptr_equal(kvctl_top_slowest(sample), &sample->nodes[1]);
    assert_shows(kvctl_top_show_lines,
                 sample,
                 "\nlongest turn: 47 ms, for set_combine, on node 2; it had 3 over 20 ms\nchanges");
    assert_shows(
        kvctl_top_show_json,
        sample,
        "\"slow_turns\":3,\"slowest_turn_us\":47300,\"slowest_turn_cause\":\"set_combine\"}");
    assert_shows(kvctl_top_show_json, sample, "\"slow_turns\":0}]");
    /* A node that has gone tells nothing. */
    sample->nodes[1].answers = false;
    assert_ptr_equal(kvctl_top_slowest(sample), &sample->nodes[0]);
    free(sample);
}

static void test_variables(void **state)
{
    struct kvctl_variables variables;
    size_t n;
    size_t most = KVCTL_VARIABLE_BYTES_MAX - strlen("KV_TEST_LARGE=");
    char *large = calloc(1, most + 2);

    (void)state;
    memset(large, 'x', most + 1);
    kvctl_variables_init(&variables);
    n = variables.n;
    kvctl_variables_set(&variables, "KV_TEST_A", kv_bytes_str("1"));
    kvctl_variables_set_number(&variables, "KV_TEST_A", -2);
    kvctl_variables_set(&variables, "KV_TEST_ZERO", kv_bytes_of("a\0b", 3));
    kvctl_variables_set(&variables, "KV_TEST_LARGE", kv_bytes_str(large));
    kvctl_variables_set(&variables, "KV_TEST_EMPTY", kv_bytes_of(NULL, 0));
    assert_int_equal(variables.n, n + 2);
    assert_string_equal(variables.list[n], "KV_TEST_A=-2");
    assert_string_equal(variables.list[n + 1], "KV_TEST_EMPTY=");
    assert_null(variables.list[n + 2]);
    /* One byte less fits. */
    large[most] = '\0';
    kvctl_variables_set(&variables, "KV_TEST_LARGE", kv_bytes_str(large));
    assert_int_equal(variables.n, n + 3);
    assert_int_equal(strlen(variables.list[n + 2]), KVCTL_VARIABLE_BYTES_MAX);
    kvctl_variables_deinit(&variables);
    free(large);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_event_of_a_collection),
        cmocka_unit_test(test_other_events),
        cmocka_unit_test(test_busy_prefixes_are_bounded),
        cmocka_unit_test(test_top_shows_the_longest_turn),
        cmocka_unit_test(test_variables),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
