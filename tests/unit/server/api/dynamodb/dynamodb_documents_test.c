/* DynamoDB's JSON, items and expressions: their edges, refusals and costs. Ordinary results are
 * compared with a model in tests/integration/dynamodb. */
#include "common/fiber.h"
#include "server/api/dynamodb/documents/expression.h"
#include "server/api/dynamodb/documents/number.h"

#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define EACH(i, rows)                    \
    size_t i = 0;                        \
    (i) < sizeof(rows) / sizeof *(rows); \
    (i)++

enum { MEMORY_BYTES = 256 << 20, WRITE = KV_DYNAMO_TAKES_CONDITION | KV_DYNAMO_TAKES_UPDATE };

static struct kv_dynamo_work work;
static struct kv_arena texts;

static int set_up(void **state)
{
    (void)state;
    work = (struct kv_dynamo_work){0};
    kv_arena_init(&work.arena, MEMORY_BYTES);
    kv_arena_init(&texts, MEMORY_BYTES);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    kv_fiber_allow(0);
    kv_arena_deinit(&work.arena);
    kv_arena_deinit(&texts);
    return 0;
}

/* Formats JSON that is written with single quotes. */
KV_PRINTF(1, 2) static struct kv_slice json(const char *format, ...)
{
    va_list arguments;
    char *text;
    size_t size;

    va_start(arguments, format);
    size = (size_t)vsnprintf(NULL, 0, format, arguments);
    va_end(arguments);
    text = kv_arena_alloc(&texts, size + 1);
    va_start(arguments, format);
    (void)vsnprintf(text, size + 1, format, arguments);
    va_end(arguments);
    for (size_t i = 0; i < size; i++) {
        text[i] = text[i] == '\'' ? '"' : text[i];
    }
    return kv_slice_of(text, size);
}

/* Repeats a piece. Each @ in it becomes a number, which counts down. */
static const char *times(int count, const char *piece)
{
    char *text = kv_arena_alloc(&texts, count * (strlen(piece) + 8) + 1), *end = text;

    while (count-- > 0) {
        for (const char *c = piece; *c; c++) {
            *end = *c;
            end += *c == '@' ? sprintf(end, "%d", count) : 1;
        }
    }
    *end = '\0';
    return text;
}

/* Checks the error, and clears it. */
static void assert_error(enum kv_dynamo_error error, const char *part)
{
    if (work.error != error || !strstr(work.message, part)) {
        fail_msg(
            "expected \"%s\", got %s: %s", part, kv_dynamo_error_name(work.error), work.message);
    }
    work = (struct kv_dynamo_work){.arena = work.arena};
}

static void assert_refused(const char *part)
{
    assert_error(KV_DYNAMO_VALIDATION, part);
}

static void assert_accepted(void)
{
    assert_error(KV_DYNAMO_OK, "");
}

static void assert_item(const struct kv_dynamo_value *item, const char *expected)
{
    struct kv_buf text = {.max_size = MEMORY_BYTES};
    struct kv_json_writer writer = {.to = &text, .escapes = KV_JSON_MINIMAL};

    assert_accepted();
    kv_dynamo_item_write(&writer, NULL, item);
    assert_int_equal(kv_buf_append(&text, "", 1), 0);
    assert_string_equal(text.data, json("%s", expected).data);
    kv_buf_deinit(&text);
}

static struct kv_dynamo_expressions compile(unsigned takes, struct kv_slice text)
{
    struct kv_dynamo_expressions expressions = {0};

    kv_dynamo_compile(&work, kv_dynamo_json_parse(&work, text), takes, &expressions);
    return expressions;
}

#define ITEM(...) kv_dynamo_item_read(&work, json(__VA_ARGS__))
#define CONDITION(format, ...) \
    compile(WRITE, json("{'ConditionExpression':'" format "'}", __VA_ARGS__)).condition
#define UPDATE(item, format, ...)                                                      \
    kv_dynamo_update(                                                                  \
        &work,                                                                         \
        compile(WRITE, json("{'UpdateExpression':'" format "'}", __VA_ARGS__)).update, \
        item)

/* The placeholders are unused in most, but that error comes last. */
static void compile_with_values(unsigned takes, const char *parameter, const char *expression)
{
    compile(takes,
            json("{'%s':'%s','ExpressionAttributeValues':{':1':{'N':'1'},':2':{'N':'2'},':s':{'S':'"
                 "x'},':l':{'L':[]}}}",
                 parameter,
                 expression));
}

/* ---------------------------------------------------------------- JSON and items */

static void parameters_are_checked(void **state)
{
    static const char *const words[] = {"A", "B", NULL};
    const struct kv_dynamo_list request = kv_dynamo_json_parse(
        &work, json("{'n':1,'n':7,'\\u0077':'\\u0042','l':[{},'C'],'f':1.5,'z':null} "));
    const struct kv_dynamo_json *list = kv_dynamo_find(request, "l");

    (void)state;
    assert_int_equal(kv_dynamo_integer(&work, kv_dynamo_find(request, "n"), KV_DYNAMO_ANY), 7);
    assert_int_equal(kv_dynamo_word(&work, kv_dynamo_find(request, "w"), words), 1);
    assert_false(kv_dynamo_object(&work, kv_dynamo_find(request, "z")).is_present);
    assert_accepted();
    kv_dynamo_need(&work, request, "z");
    assert_refused("'z'");
    kv_dynamo_array(&work, list, KV_DYNAMO_FROM_TO(0, 1));
    assert_refused("length less than or equal to 1");
    kv_dynamo_word(&work, &kv_dynamo_array(&work, list, KV_DYNAMO_FROM_TO(2, 2)).at[1], words);
    assert_refused("[A, B], but is 'C'");
    kv_dynamo_flag(&work, list);
    assert_error(KV_DYNAMO_SERIALIZATION, "'l'");
    kv_dynamo_integer(&work, kv_dynamo_find(request, "f"), KV_DYNAMO_ANY);
    assert_error(KV_DYNAMO_SERIALIZATION, "'f'");
}

static void json_is_whole_and_bounded(void **state)
{
    static const char *const broken[] = {"", "[]", "null", "{", "{}{}", "{'a':[}", "{'\\ud800':1}"};

    (void)state;
    for (EACH(i, broken)) {
        assert_false(kv_dynamo_json_parse(&work, json("%s", broken[i])).is_present);
        assert_error(KV_DYNAMO_SERIALIZATION, "JSON");
    }
    kv_dynamo_json_parse(&work, json("{'a':%s", times(1000, "[")));
    assert_refused("Nesting Levels");
    kv_dynamo_json_parse(&work, json("{'a':[%s0]}", times(KV_DYNAMO_VALUES_MAX, "0,")));
    assert_refused("more than 1000000 values");
    compile(WRITE, json("{'Expected':{%s'a':{}}}", times(65536, "'a':{},")));
    assert_refused("less than or equal to 65536");
    assert_non_null(ITEM("{'a':{'S':'%s'}}", times(KV_DYNAMO_ITEM_BYTES_MAX - 1, "\\u0000")));
    assert_null(ITEM("{'a':{'S':'%s'}}", times(500000, "\\u0000")));
    assert_refused("Item size has exceeded");
}

static void items_have_one_text(void **state)
{
    (void)state;
    assert_item(ITEM(" { } "), "{}");
    assert_item(ITEM("{'b':{'NS':['10','+9.0','-0','-1e-2']},'\\u0061':{'S':'\\/\\u000a\\u0000'}}"),
                "{'a':{'S':'/\\n\\u0000'},'b':{'NS':['-0.01','0','9','10']}}");
    assert_item(ITEM("{'l':{'L':[{'M':{'z':{'L':[]},'y':{'BS':['/w==','AA==','']}}},{'S':''}]}}"),
                "{'l':{'L':[{'M':{'y':{'BS':['','AA==','/w==']},'z':{'L':[]}}},{'S':''}]}}");
    assert_item(ITEM("{'a':{'S':null,'BOOL':false,'other':[{}]}}"), "{'a':{'BOOL':false}}");
}

static void bad_values_are_refused(void **state)
{
    static const char *const invalid[] = {"null",
                                          "{}",
                                          "{'s':'a'}",
                                          "{'S':'a','N':'1'}",
                                          "{'L':[],'M':{}}",
                                          "{'NULL':false}",
                                          "{'SS':['a','b','a']}",
                                          "{'NS':['1','1.0']}",
                                          "{'L':[null]}",
                                          "{'M':{'':{'S':''}}}",
                                          "{'S':''},'bad':{'S':''}"};
    static const char *const misshapen[] = {
        "1", "{'N':1}", "{'B':'A'}", "{'SS':'a'}", "{'SS':[[]]}", "{'M':[]}", "{'BOOL':0}"};

    (void)state;
    for (EACH(i, invalid)) {
        assert_null(ITEM("{'bad':%s}", invalid[i]));
        assert_refused("bad");
    }
    assert_null(ITEM("{'bad':{'SS':[]}}"));
    assert_refused("may not be empty");
    assert_null(ITEM("{'bad':{'N':'x'}}"));
    assert_refused("numeric value: x");
    for (EACH(i, misshapen)) {
        assert_null(ITEM("{'bad':%s}", misshapen[i]));
        assert_error(KV_DYNAMO_SERIALIZATION, "bad");
    }
    assert_non_null(ITEM("{'%s':{'S':''}}", times(65535, "a")));
    assert_null(ITEM("{'%s':{'S':''}}", times(65536, "a")));
    assert_refused("name is too large");
}

static void sizes_are_amazons(void **state)
{
    static const struct {
        const char *value;
        uint64_t bytes;
    } rows[] = {
        {"{'S':'\\u00e4'}", 2},
        {"{'B':'AAAA'}", 3},
        {"{'NULL':true}", 1},
        {"{'N':'0'}", 1},
        {"{'N':'1200'}", 2},
        {"{'N':'120'}", 3},
        {"{'N':'-1.5'}", 4},
        {"{'SS':['a','bc']}", 3},
        {"{'L':[]}", 3},
        {"{'M':{'ab':{'L':[{'BOOL':true}]}}}", 11},
    };

    (void)state;
    for (EACH(i, rows)) {
        assert_int_equal(kv_dynamo_item_bytes(ITEM("{'a':%s}", rows[i].value)), 1 + rows[i].bytes);
    }
}

static void numbers_have_keys_and_thousandths(void **state)
{
    uint8_t key[KV_DYNAMO_NUMBER_KEY_BYTES_MAX];

    (void)state;
    assert_int_equal(kv_dynamo_number_key(json("12.3"), key), 5);
    assert_memory_equal(key, "\x03\x83\x0d\x1f\x00", 5);
    assert_int_equal(kv_dynamo_number_key(json("-12.3"), key), 5);
    assert_memory_equal(key, "\x01\x7c\xf2\xe0\xff", 5);
    assert_int_equal(kv_dynamo_number_key(json("%s", times(38, "9")), key), sizeof key);
    assert_int_equal(kv_dynamo_number_thousandths(json("0")), 0);
    assert_int_equal(kv_dynamo_number_thousandths(json("-1.2349")), -1234);
    assert_int_equal(kv_dynamo_number_thousandths(json("9223372036854775.806")), INT64_MAX - 1);
    assert_int_equal(kv_dynamo_number_thousandths(json("-1%s", times(125, "0"))), -INT64_MAX);
}

static void items_have_32_levels(void **state)
{
    const struct kv_dynamo_value *item =
        ITEM("{'s':{'SS':['']},'a':%s{'SS':['']}%s}", times(31, "{'L':["), times(31, "]}"));

    (void)state;
    assert_int_equal(kv_dynamo_item_bytes(UPDATE(item, "SET b=a, a%s=s", times(31, "[0]"))), 251);
    assert_null(UPDATE(item, "%s", "SET a[1] = a"));
    assert_refused("Nesting Levels");
    assert_null(CONDITION("s = a%s", times(32, "[0]")));
    assert_refused("too many nesting levels");
    assert_null(ITEM("{'a':%s{'S':''}%s}", times(32, "{'L':["), times(32, "]}")));
    assert_refused("Nesting Levels");
}

/* ---------------------------------------------------------------- expressions */

static void bad_conditions_are_refused(void **state)
{
    static const char *const rows[][2] = {
        {" ", "can not be empty"},
        {"a", "\"a\" is not a condition"},
        {"size(a)", "\"size\" is not a condition"},
        {"a =", "token: \"<EOF>\""},
        {"a != b", "token: \"!\", near: \"a !\""},
        {"(a = b", "<EOF>"},
        {"a = b)", "token: \")\""},
        {"(a, b) = c", "token: \",\""},
        {"a[-1] = b", "token: \"-\""},
        {"a[4294967296] = b", "4294967296"},
        {"\\u00e4 = b", "token: \"\xc3\xa4\""},
        {"a = 1", "token: \"1\""},
        {"a IN ()", "token: \")\""},
        {"a BETWEEN b OR c", "token: \"OR\""},
        {"(a BETWEEN b)", "number of operands"},
        {"a = b = c", "operand: ="},
        {"a = b AND c", "operand: c"},
        {"a + b = c", "not allowed in this expression: +"},
        {"Size(a) = :1", "function: Size"},
        {"contains(a)", "number of operands"},
        {"attribute_exists(:s)", "requires a document path"},
        {"attribute_type(a, :s)", "type name found: x"},
        {"begins_with(a, :1)", "operand: :1"},
        {"a < :l", "operand: :l"},
        {"a BETWEEN :2 AND :1", "upper bound to be greater"},
        {"a BETWEEN :1 AND :s", "same data type"},
        {"#x = a", "not defined: #x"},
        {"a = :x", "not defined: :x"},
        {"a IN (:1, :2, :l)", "unused in expressions: keys: {:s}"},
    };

    (void)state;
    for (EACH(i, rows)) {
        compile_with_values(WRITE, "ConditionExpression", rows[i][0]);
        assert_refused(rows[i][1]);
    }
}

static void bad_updates_are_refused(void **state)
{
    static const char *const rows[][2] = {
        {"a = b", "token: \"a\""},
        {"SET a = b,", "<EOF>"},
        {"SET a = b set c = d", "\"SET\" section"},
        {"SET a = b + c - d", "operand: +"},
        {"SET a = b + :s", "operand: :s"},
        {"SET a = size(b)", "not allowed"},
        {"SET a = list_append(b, :1)", "operand: :1"},
        {"SET a = if_not_exists(:1, :1)", "requires a document path"},
        {"ADD a b", "token: \"b\""},
        {"ADD a :l", "operand: :l"},
        {"DELETE a :1", "operand: :1"},
        {"SET a.b = c REMOVE z, a", "overlap with each other; attribute: a"},
        {"REMOVE a[1], a[1]", "overlap"},
        {"REMOVE a.b, a[0]", "conflict"},
    };
    const struct kv_dynamo_value *item = ITEM("{'n':{'N':'1'}}");

    (void)state;
    for (EACH(i, rows)) {
        compile_with_values(WRITE, "UpdateExpression", rows[i][0]);
        assert_refused(rows[i][1]);
    }
    assert_null(UPDATE(item, "%s", "SET a = gone + if_not_exists(other, n)"));
    assert_refused("does not exist in the item");
    assert_null(UPDATE(item, "%s", "SET a = list_append(n, n)"));
    assert_refused("An operand in the update expression has an incorrect data type");
    assert_null(UPDATE(item, "%s", "REMOVE n.x"));
    assert_refused("The document path provided in the update expression is invalid for update");
}

static void key_conditions_become_terms(void **state)
{
    static const char *const rows[][2] = {
        {"p = :1 OR s = :1", ": OR"},
        {"p <> :1", ": <>"},
        {"size(p) = :1", ": size"},
        {"p.x = :1", "must compare"},
        {"p = s", "must compare"},
        {":1 = :1", "must compare"},
        {"begins_with(:s, p)", "must compare"},
        {"s BETWEEN :1 AND p", "must compare"},
        {"s > :1 AND s < :2", "attribute: s"},
        {"p = :1 AND s = :1 AND s = :1", "attribute: s"},
        {"a=:1 AND b=:1 AND c=:1 AND d=:1 AND e=:1 AND f=:1 AND g=:1 AND h=:1 AND t=:1",
         "attribute: t"},
    };
    const struct kv_dynamo_expressions query =
        compile(KV_DYNAMO_TAKES_QUERY,
                json("{'KeyConditionExpression':'((:0 < s) and "
                     "p=:0)','ExpressionAttributeValues':{':0':{'N':'1'}}}"));

    (void)state;
    assert_int_equal(query.n_key_terms, 2);
    assert_true(kv_slice_equal(query.key_terms[0].name, json("s")));
    assert_int_equal(query.key_terms[0].relation, KV_DYNAMO_GT);
    for (EACH(i, rows)) {
        compile_with_values(KV_DYNAMO_TAKES_QUERY, "KeyConditionExpression", rows[i][0]);
        assert_refused(rows[i][1]);
    }
}

static void placeholders_must_be_needed(void **state)
{
    static const char *const rows[][2] = {
        {"{}", "must not be empty"},
        {"{'#a':''}", "'#a'"},
        {"{'#a':'x','b':'x'}", "keys: {b}"},
        {"{'#a':'x','#a':'y'}", "keys: {#a}"},
    };

    (void)state;
    for (EACH(i, rows)) {
        compile(WRITE,
                json("{'UpdateExpression':'REMOVE #a','ExpressionAttributeNames':%s}", rows[i][0]));
        assert_refused(rows[i][1]);
    }
    compile_with_values(WRITE, "FilterExpression", "a = :1");
    assert_refused("only be specified when using expressions");
}

static void expressions_reach_their_limits(void **state)
{
    const struct kv_dynamo_value *item = ITEM("{'a':{'S':''}}");

    (void)state;
    assert_true(
        kv_dynamo_holds(&work, CONDITION("%sa<>b%s", times(2046, "("), times(2046, ")")), item));
    assert_false(kv_dynamo_holds(&work, CONDITION("%sa<>b", times(1023, "NOT ")), item));
    assert_true(kv_dynamo_holds(&work, CONDITION("a IN (%sa)", times(99, "b,")), item));
    assert_item(UPDATE(item, "%s", "set set = (a) remove remove, size, a"), "{'set':{'S':''}}");
    assert_null(CONDITION("a IN (%sa)", times(100, "b,")));
    assert_refused("too many operands");
    assert_null(CONDITION("a=b%s", times(4094, " ")));
    assert_refused("4096 bytes");
    assert_null(CONDITION("a=:%s", times(255, "v")));
    assert_refused("255 bytes");
}

/* ---------------------------------------------------------------- costs */

static void a_large_value_cannot_be_multiplied(void **state)
{
    const struct kv_dynamo_value *item =
        ITEM("{'b':{'S':'ab'},'s':{'S':'%s'},'l':{'L':[%s{'S':''}]}}",
             times(300000, "a"),
             times(20000, "{'S':''},"));

    (void)state;
    assert_null(UPDATE(item, "SET %sz=s", times(500, "a@=s,")));
    assert_refused("Item size to update has exceeded");
    assert_null(UPDATE(item, "SET z=%sl%s", times(250, "list_append(l,"), times(250, ")")));
    assert_refused("look at more than");
    assert_false(kv_dynamo_holds(&work, CONDITION("%sb=b", times(200, "contains(s,b) OR ")), item));
    assert_refused("look at more than");
    assert_false(kv_dynamo_holds(&work, CONDITION("%sb=b", times(500, "l=l OR ")), item));
    assert_refused("look at more than");
    assert_in_range(work.arena.used_bytes, 0, 2 * KV_DYNAMO_LOOKED_BYTES_MAX);
}

/* Checks the steps since the last call: enough to pause, and far from quadratic. */
static void assert_steps(unsigned count)
{
    assert_accepted();
    assert_in_range(UINT_MAX - kv_fiber_allow(UINT_MAX), count, 200 * count);
}

static void many_members_take_steps(void **state)
{
    enum { COUNT = 20000 };
    const struct kv_dynamo_value *item;
    struct kv_dynamo_expressions all;

    (void)state;
    kv_fiber_allow(UINT_MAX);
    item = ITEM("{%s'z':{'NS':[%s'-1']}}", times(COUNT, "'@':{'S':''},"), times(COUNT, "'@',"));
    assert_steps(COUNT);
    all = compile(WRITE | KV_DYNAMO_TAKES_PROJECTION,
                  json("{'Expected':{%s'y':{'Exists':false}},'AttributesToGet':[%s'y'],'"
                       "AttributeUpdates':{%s'z':{'Action':'DELETE','Value':{'NS':[%s'-2']}}}}",
                       times(COUNT, "'@':{'Value':{'S':''}},"),
                       times(COUNT, "'@',"),
                       times(COUNT, "'@':{'Action':'DELETE'},"),
                       times(COUNT, "'@',")));
    assert_steps(4 * COUNT);
    assert_true(kv_dynamo_holds(&work, all.condition, item));
    assert_steps(COUNT);
    assert_int_equal(kv_dynamo_project(&work, all.projection, item)->count, COUNT);
    assert_steps(COUNT);
    assert_item(kv_dynamo_update(&work, all.update, item), "{'z':{'NS':['-1']}}");
    assert_steps(COUNT);
}

static void memory_may_end_anywhere(void **state)
{
    const struct kv_dynamo_value *result;

    (void)state;
    for (size_t bytes = 0;; bytes += 16) {
        kv_arena_deinit(&work.arena);
        kv_arena_init_small(&work.arena, bytes, 1);
        result = ITEM("{'l':{'L':[{'N':'1e1'},{'B':'AA=='}]},'\\u0061':{'L':[]}}");
        result = UPDATE(result, "%s", "SET a = list_append(a, a), l[5] = l[0] + l[0] REMOVE l[0]");
        if (kv_dynamo_ok(&work)) {
            break;
        }
        assert_error(KV_DYNAMO_THROTTLING, "memory");
    }
    assert_item(result, "{'a':{'L':[]},'l':{'L':[{'B':'AA=='},{'N':'20'}]}}");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(parameters_are_checked, set_up, tear_down),
        cmocka_unit_test_setup_teardown(json_is_whole_and_bounded, set_up, tear_down),
        cmocka_unit_test_setup_teardown(items_have_one_text, set_up, tear_down),
        cmocka_unit_test_setup_teardown(bad_values_are_refused, set_up, tear_down),
        cmocka_unit_test_setup_teardown(sizes_are_amazons, set_up, tear_down),
        cmocka_unit_test_setup_teardown(numbers_have_keys_and_thousandths, set_up, tear_down),
        cmocka_unit_test_setup_teardown(items_have_32_levels, set_up, tear_down),
        cmocka_unit_test_setup_teardown(bad_conditions_are_refused, set_up, tear_down),
        cmocka_unit_test_setup_teardown(bad_updates_are_refused, set_up, tear_down),
        cmocka_unit_test_setup_teardown(key_conditions_become_terms, set_up, tear_down),
        cmocka_unit_test_setup_teardown(placeholders_must_be_needed, set_up, tear_down),
        cmocka_unit_test_setup_teardown(expressions_reach_their_limits, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_large_value_cannot_be_multiplied, set_up, tear_down),
        cmocka_unit_test_setup_teardown(many_members_take_steps, set_up, tear_down),
        cmocka_unit_test_setup_teardown(memory_may_end_anywhere, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
