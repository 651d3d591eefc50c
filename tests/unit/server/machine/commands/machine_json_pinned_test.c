/* Every build must give the same replies, states and counts for a fixed log of JSON commands.
 * test_packages_arm64.py runs this program on arm64. Machine version 12 is released, so another
 * hash needs a new version. */
#include "server/machine/machine.h"
#include "tests/support/c/machine/access_rig.h"
#include "tests/support/c/rnd.h"

#define RESULTS_HASH UINT64_C(0x9234b0d76bfd0cdc) /* replies and states */
#define COUNTS_HASH UINT64_C(0x991f2c18e0096633)  /* work and memory */

#define EDIT(name) KV__JSON_EDIT__OPERATION__##name
#define ONE_OF(list) (list)[rnd(sizeof(list) / sizeof(list)[0])]

enum { COMMANDS = 6000, COMMANDS_PER_DOCUMENT = 12, TEXT_BYTES = 30000 };

static char text[TEXT_BYTES];
static size_t text_size;
static uint64_t results_hash, counts_hash;
static unsigned n_changes;

/* The order of a call's arguments differs between compilers, so only one of them may be random. */
static void KV_PRINTF(1, 2) add(const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    text_size += (size_t)vsnprintf(text + text_size, TEXT_BYTES - text_size, format, arguments);
    va_end(arguments);
    assert_true(text_size < TEXT_BYTES);
}

static void add_number(void)
{
    static const char *const edges[] = {"-0.0",
                                        "5e-324",
                                        "2.2250738585072011e-308",
                                        "9007199254740993",
                                        "-9223372036854775808",
                                        "18446744073709551615",
                                        "1e15"};
    const uint64_t kind = rnd(8);

    if (kind == 0) {
        add("%s", ONE_OF(edges));
        return;
    }
    add("%d", (int)rnd(200) - 100);
    if (kind > 2) {
        add(".%u", (unsigned)rnd(1000000000));
    }
    if (kind > 6) {
        add("e%d", (int)rnd(600) - 330);
    }
}

/* Quotes, backslashes and brackets come to lie at each place of a vector. */
static void add_string(void)
{
    static const char *const parts[] = {
        "a", "\\\\", "\\\"", "]", "{", ",", "\\u0001", "\\u06fb", "\xe2\x82\xac"};

    add("\"");
    for (uint64_t n = rnd(14); n > 0; n--) {
        add("%s", ONE_OF(parts));
    }
    add("\"");
}

static void add_value(unsigned depth)
{
    static const char *const words[] = {"true", "false", "null"};
    const uint64_t kind = rnd(depth > 0 ? 8 : 4);

    if (kind == 0) {
        add("%s", ONE_OF(words));
    } else if (kind == 1) {
        add_string();
    } else if (kind < 4) {
        add_number();
    } else {
        add("%c", kind < 6 ? '[' : '{');
        for (uint64_t n = rnd(6); n > 0; n--) {
            if (kind >= 6) {
                add("\"%c\":", (int)('a' + rnd(4)));
            }
            add_value(depth - 1);
            add("%s", n > 1 ? "," : "");
        }
        add("%c", kind < 6 ? ']' : '}');
    }
}

static void add_document(void)
{
    add("json_edit { key: 'd' path: '$' values: '{\"text\":\"%0*d\"", (int)rnd(6000), 0);
    for (int name = 'a'; name <= 'd'; name++) {
        add(",\"%c\":", name);
        add_value(3);
    }
    add("}' }");
}

static void add_command(void)
{
    static const char *const paths[] = {"$..*",
                                        "$.*.*",
                                        "$..a",
                                        ".d",
                                        "$.c.b",
                                        "$..[-1,0]",
                                        "$..[1:4:2]",
                                        "$..[?(@>0.5||@.a==$.b)]",
                                        "$.*[?(@<\"b\")]"};
    const int operation = (int)(rnd(3) ? rnd(EDIT(ARRTRIM) + 1) : EDIT(NUMINCRBY) + rnd(2));

    if (rnd(5) == 0) {
        add("json_read { value: 'true' operation: %d paths:", (int)rnd(10));
    } else if ((operation >= EDIT(DEL) && operation <= EDIT(TOGGLE)) || operation >= EDIT(ARRPOP)) {
        add("json_edit { operation: %d path:", operation);
    } else {
        add("json_edit { operation: %d values: '", operation);
        if (operation == EDIT(NUMINCRBY) || operation == EDIT(NUMMULTBY)) {
            add_number();
        } else {
            add_value(operation == EDIT(STRAPPEND) ? 0 : 2);
        }
        add("' path:");
    }
    add("'%s' key: 'd'", ONE_OF(paths));
    add(" start: %d", (int)rnd(4) - 1);
    add(" stop: %d }", (int)rnd(6) - 2);
}

static void mix(uint64_t *hash, uint64_t number)
{
    *hash = (*hash ^ *hash >> 29 ^ number) * UINT64_C(0x100000001b3);
}

static void note(void *arg, Kv__Reply *reply)
{
    const struct kv_store *store = arg;
    struct kv_slice answer = kv_slice_str(reply->hint ? reply->hint->json_error : "");

    if (reply->code == KV__CODE__OK) {
        answer = kv_slice_of_proto(reply->json_edit->json);
        n_changes += reply->json_edit->changed > 0;
        mix(&results_hash, reply->json_edit->changed);
    }
    for (size_t i = 0; i < answer.size; i++) {
        mix(&results_hash, answer.data[i]);
    }
    mix(&results_hash, reply->code);
    mix(&results_hash, store->state_hash);
    mix(&counts_hash, store->work);
    mix(&counts_hash, kv_held_bytes(&store->held));
}

/* Does to the document what a restart does. */
static void forget_check(struct kv_store *store)
{
    const struct kv_record *record = kv_store_peek(store, kv_slice_str("d"));

    if (record) {
        ((struct kv_record *)(uintptr_t)record)->is_compact_json = 0;
    }
}

/* *state: not NULL for a node that checks each document. */
static int run_log(void **state)
{
    struct kv_machine *machine;

    results_hash = counts_hash = n_changes = 0;
    assert_int_equal(kv_machine_open(&machine), 0);
    machine->settings.version = 12;
    rnd_seed(1);
    for (uint64_t i = 0; i < COMMANDS; i++) {
        Kv__Request *request;

        if (*state) {
            forget_check(&machine->store);
        }
        text_size = 0;
        (i % COMMANDS_PER_DOCUMENT == 0 ? add_document : add_command)();
        request = request_of("%s", text);
        if (kv_command_writes(request)) {
            assert_int_equal(kv_machine_begin(machine, i + 1, 12, 1000), 0);
            assert_true(kv_machine_execute(machine, request, note, &machine->store));
            kv_machine_end(machine);
        } else {
            kv_machine_read(machine, request, note, &machine->store);
        }
        kv__request__free_unpacked(request, NULL);
    }
    kv_machine_check_invariants(machine);
    kv_machine_close(machine);
    return 0;
}

static void replies_and_states_are_pinned(void **state)
{
    (void)state;
    assert_in_range(n_changes, COMMANDS / 3, COMMANDS);
    assert_int_equal(results_hash, RESULTS_HASH);
}

static void work_and_memory_are_pinned(void **state)
{
    (void)state;
    assert_int_equal(counts_hash, COUNTS_HASH);
}

static void a_restarted_node_has_the_same_results_and_counts(void **state)
{
    (void)run_log(&(void *){state});
    replies_and_states_are_pinned(state);
    work_and_memory_are_pinned(state);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(replies_and_states_are_pinned),
        cmocka_unit_test(work_and_memory_are_pinned),
        cmocka_unit_test(a_restarted_node_has_the_same_results_and_counts),
    };

    return cmocka_run_group_tests(tests, run_log, NULL);
}
