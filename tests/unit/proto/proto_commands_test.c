/* What the table of commands says of requests: of each command, and of those whose effect depends
 * on their fields. */
#include "common/limits.h"
#include "proto/commands.h"
#include "tests/support/c/request.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
/* cmocka wants the four above first */
#include <cmocka.h>

static const struct {
    const char *name;
    Kv__Request__CommandCase command;
} rows[] = {
#define ROW(name, tag, ...) {#name, KV__REQUEST__COMMAND_##tag},
    KV_COMMAND_MAP(ROW)
#undef ROW
};
enum { N_ROWS = sizeof rows / sizeof rows[0] };

/* The name of a row is the name of a handler: it must be the same command's. */
static void test_names_and_tags_belong_together(void **state)
{
    (void)state;
    for (size_t i = 0; i < N_ROWS; i++) {
        const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field(
            &kv__request__descriptor, (unsigned)rows[i].command);

        assert_non_null(field);
        assert_string_equal(rows[i].name, field->name);
    }
}

static void *empty_command(Kv__Request *request, Kv__Request__CommandCase command)
{
    const ProtobufCMessageDescriptor *descriptor =
        protobuf_c_message_descriptor_get_field(&kv__request__descriptor, (unsigned)command)
            ->descriptor;
    void *message = calloc(1, descriptor->sizeof_message);

    assert_non_null(message);
    protobuf_c_message_init(descriptor, message);
    kv__request__init(request);
    request->command_case = command;
    request->put = message; /* any member of the union */
    return message;
}

/* What holds of all commands, whatever the table says of each. */
static void test_answers_agree(void **state)
{
    (void)state;
    for (size_t i = 0; i < N_ROWS; i++) {
        Kv__Request request;
        void *message = empty_command(&request, rows[i].command);
        const enum kv_command_class cls = kv_command_classify(&request);

        assert_int_not_equal(cls, KV_COMMAND_NONE);
        assert_int_equal(kv_command_writes(&request), cls == KV_COMMAND_WRITE);
        if (cls == KV_COMMAND_READ || kv_command_is_stream(cls)) {
            assert_true(kv_command_is_repeatable(&request));
        }
        if (kv_command_flags(&request) & KV_IN_TXN) {
            assert_true(cls == KV_COMMAND_READ || cls == KV_COMMAND_WRITE);
        }
        free(message);
    }
}

static void test_a_store_makes_a_write(void **state)
{
    uint8_t name = 'd';
    Kv__SetCombine sets = KV__SET_COMBINE__INIT;
    Kv__ZSetCombine zsets = KV__ZSET_COMBINE__INIT;
    Kv__Request of_sets = request_for(&sets);
    Kv__Request of_zsets = request_for(&zsets);

    (void)state;
    assert_false(kv_command_writes(&of_sets) || kv_command_writes(&of_zsets));
    assert_true(kv_command_is_repeatable(&of_sets) && kv_command_is_repeatable(&of_zsets));
    sets.store = zsets.store = (ProtobufCBinaryData){1, &name};
    assert_true(kv_command_writes(&of_sets) && kv_command_writes(&of_zsets));
    assert_false(kv_command_is_repeatable(&of_sets) || kv_command_is_repeatable(&of_zsets));
}

static void test_a_range_may_be_a_stream(void **state)
{
    Kv__Range range = KV__RANGE__INIT;
    Kv__Request request = request_for(&range);

    (void)state;
    assert_int_equal(kv_command_classify(&request), KV_COMMAND_READ);
    range.stream = true;
    assert_int_equal(kv_command_classify(&request), KV_COMMAND_STREAM);
    assert_true(kv_command_is_repeatable(&request));
}

static void test_a_pop_may_wait(void **state)
{
    Kv__ListPop pop = KV__LIST_POP__INIT;
    Kv__Request request = KV__REQUEST__INIT;

    (void)state;
    assert_false(kv_command_waits(&request));
    request.command_case = KV__REQUEST__COMMAND_LIST_POP;
    request.list_pop = &pop;
    assert_false(kv_command_waits(&request));
    pop.block_ms = 1;
    assert_true(kv_command_waits(&request));
}

/* Transactions within each other, around one operation. */
struct nest {
    Kv__Txn txns[2 * KV_TXN_DEPTH_MAX + 1];
    Kv__Request requests[2 * KV_TXN_DEPTH_MAX + 1];
    Kv__Request *lists[2 * KV_TXN_DEPTH_MAX + 1];
};

static Kv__Request *wrap(struct nest *nest, Kv__Request *operation, size_t depth, bool otherwise)
{
    for (size_t i = 0; i < depth; i++) {
        Kv__Txn *txn = &nest->txns[i];

        nest->lists[i] = i > 0 ? &nest->requests[i - 1] : operation;
        kv__txn__init(txn);
        *(otherwise ? &txn->n_otherwise : &txn->n_then) = 1;
        *(otherwise ? &txn->otherwise : &txn->then) = &nest->lists[i];
        kv__request__init(&nest->requests[i]);
        nest->requests[i].command_case = KV__REQUEST__COMMAND_TXN;
        nest->requests[i].txn = txn;
    }
    return &nest->requests[depth - 1];
}

static void test_a_transaction_is_what_its_operations_are(void **state)
{
    Kv__Get get = KV__GET__INIT;
    Kv__Put put = KV__PUT__INIT;
    Kv__GetDel getdel = KV__GET_DEL__INIT;
    struct nest nest;

    (void)state;
    for (unsigned i = 0; i < 2 * KV_TXN_DEPTH_MAX; i++) {
        const unsigned depth = 1 + i / 2;
        const bool otherwise = i % 2;
        Kv__Request operation = KV__REQUEST__INIT;
        const Kv__Request *txn = wrap(&nest, &operation, depth, otherwise);

        assert_false(kv_command_writes(txn) || kv_command_is_repeatable(txn)); /* no command */
        operation.command_case = KV__REQUEST__COMMAND_GET;
        operation.get = &get;
        assert_false(kv_command_writes(txn) || kv_command_grows(txn));
        assert_true(kv_command_is_repeatable(txn));
        operation.command_case = KV__REQUEST__COMMAND_PUT;
        operation.put = &put;
        assert_true(kv_command_writes(txn) && kv_command_grows(txn));
        assert_false(kv_command_is_repeatable(txn));
        operation.command_case = KV__REQUEST__COMMAND_GETDEL;
        operation.getdel = &getdel;
        assert_true(kv_command_writes(txn) && !kv_command_grows(txn));
    }
}

/* Servers refuse what is deeper; nothing here follows it without end. */
static void test_depth_is_bounded(void **state)
{
    Kv__Get get = KV__GET__INIT;
    Kv__Put put = KV__PUT__INIT;
    Kv__Request operation = KV__REQUEST__INIT;
    struct nest nest;
    Kv__Request *txn = wrap(&nest, &operation, KV_TXN_DEPTH_MAX + 1, false);

    (void)state;
    operation.command_case = KV__REQUEST__COMMAND_PUT;
    operation.put = &put;
    assert_false(kv_command_writes(txn) || kv_command_grows(txn));
    assert_false(kv_command_is_repeatable(txn));
    operation.command_case = KV__REQUEST__COMMAND_GET;
    operation.get = &get;
    assert_true(kv_command_is_repeatable(txn));
    assert_false(kv_command_is_repeatable(wrap(&nest, &operation, 2 * KV_TXN_DEPTH_MAX + 1, true)));
    /* One that holds itself. */
    txn = wrap(&nest, &operation, 1, false);
    nest.lists[0] = txn;
    assert_false(kv_command_writes(txn) || kv_command_is_repeatable(txn));
}

static void test_what_is_not_there(void **state)
{
    static const unsigned absent[] = {1, 15, 31, 292, 65536, INT32_MAX};
    Kv__Request request = KV__REQUEST__INIT;

    (void)state;
    assert_int_equal(kv_command_classify(&request), KV_COMMAND_NONE);
    assert_false(kv_command_is_repeatable(&request));
    for (size_t i = 0; i < sizeof absent / sizeof absent[0]; i++) {
        request.command_case = (Kv__Request__CommandCase)absent[i];
        assert_int_equal(kv_command_classify(&request), KV_COMMAND_UNSUPPORTED);
        assert_int_equal(kv_command_flags(&request), 0);
        assert_false(kv_command_writes(&request) || kv_command_is_repeatable(&request));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_names_and_tags_belong_together),
        cmocka_unit_test(test_answers_agree),
        cmocka_unit_test(test_a_store_makes_a_write),
        cmocka_unit_test(test_a_range_may_be_a_stream),
        cmocka_unit_test(test_a_pop_may_wait),
        cmocka_unit_test(test_a_transaction_is_what_its_operations_are),
        cmocka_unit_test(test_depth_is_bounded),
        cmocka_unit_test(test_what_is_not_there),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
