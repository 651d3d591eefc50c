/* From words to a request and from its reply to an answer; transactions; the order of the table. */
#include "proto/pack.h"
#include "proto/redis/command.h"
#include "tests/support/c/redis_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static struct kv_redis_call *say(struct rig *rig, const char *line)
{
    struct kv_redis_reader reader = {0};
    struct kv_redis_words words;
    struct kv_redis_call *call;
    struct kv_error error;

    kv_buf_clear(&rig->buf);
    assert_true(kv_redis_read(&reader, kv_slice_str(line), &rig->arena, &words, &error) > 0);
    call = kv_redis_translate(&rig->client, &rig->arena, &words, &rig->out);
    assert_non_null(call);
    assert_true((call->request != NULL) == (rig->buf.size == 0));
    return call;
}

static void assert_answer(struct rig *rig, const char *expected)
{
    assert_int_equal(kv_buf_append(&rig->buf, "", 1), 0);
    assert_string_equal((const char *)rig->buf.data, expected);
    kv_buf_clear(&rig->buf);
}

/* The command needs no request. */
static void assert_says(struct rig *rig, const char *line, const char *expected)
{
    assert_null(say(rig, line)->request);
    assert_answer(rig, expected);
}

static void assert_renders(struct rig *rig,
                           const struct kv_redis_call *call,
                           const Kv__Reply *reply,
                           const char *expected)
{
    kv_redis_render(call, reply, &rig->out);
    assert_answer(rig, expected);
}

/* Look-up is by halves. */
static void test_table_is_sorted(void **state)
{
#define NAME(name, ...) name,
    static const char *const names[] = {KV_REDIS_COMMAND_MAP(NAME)};
#undef NAME

    (void)state;
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        assert_true(i == 0 || strcmp(names[i - 1], names[i]) < 0);
        assert_string_equal(kv_redis_command_find(kv_slice_str(names[i]))->name, names[i]);
    }
    assert_non_null(kv_redis_command_find(kv_slice_str("GeT")));
    assert_null(kv_redis_command_find(kv_slice_str("ge")));
    assert_null(kv_redis_command_find(kv_slice_str("gett")));
    assert_null(kv_redis_command_find(kv_slice_str("")));
}

static void test_set(void **state)
{
    struct rig *rig = *state;
    const struct kv_redis_call *call = say(rig, "SET k v PX 100 GET\n");
    const Kv__Put *put = call->request->put;
    Kv__Reply reply = KV__REPLY__INIT;
    Kv__PutResult result = KV__PUT_RESULT__INIT;
    Kv__KeyValue kv = KV__KEY_VALUE__INIT;

    assert_int_equal(call->request->command_case, KV__REQUEST__COMMAND_PUT);
    assert_int_equal(put->expiry_case, KV__PUT__EXPIRY_TTL_MS);
    assert_int_equal(put->ttl_ms, 100);
    assert_true(put->return_previous && put->only_string);
    reply.result_case = KV__REPLY__RESULT_PUT;
    reply.put = &result;
    assert_renders(rig, call, &reply, "$-1\r\n");
    kv.value = (ProtobufCBinaryData){1, (uint8_t *)"o"};
    result.previous = &kv;
    assert_renders(rig, call, &reply, "$1\r\no\r\n");
    call = say(rig, "SET k v NX\n");
    assert_int_equal(call->request->put->condition_case, KV__PUT__CONDITION_IF_ABSENT);
    reply.code = KV__CODE__EXISTS;
    assert_renders(rig, call, &reply, "$-1\r\n");
    reply.code = KV__CODE__OK;
    assert_renders(rig, call, &reply, "+OK\r\n");
}

/* The old value is read when the condition is not met. */
static void test_set_or_get(void **state)
{
    struct rig *rig = *state;
    const struct kv_redis_call *call = say(rig, "SET k v PX 100 NX GET\n");
    const Kv__Txn *txn = call->request->txn;
    Kv__Reply reply = KV__REPLY__INIT;
    Kv__Reply part = KV__REPLY__INIT;
    Kv__Reply *parts[] = {&part};
    Kv__TxnResult result = KV__TXN_RESULT__INIT;
    Kv__GetResult got = KV__GET_RESULT__INIT;
    Kv__KeyValue kv = KV__KEY_VALUE__INIT;

    assert_int_equal(call->request->command_case, KV__REQUEST__COMMAND_TXN);
    assert_false(txn->compares[0]->exists);
    assert_int_equal(txn->n_then, 1);
    assert_int_equal(txn->then[0]->put->ttl_ms, 100);
    assert_int_equal(txn->n_otherwise, 1);
    assert_int_equal(txn->otherwise[0]->command_case, KV__REQUEST__COMMAND_GET);
    kv.value = (ProtobufCBinaryData){1, (uint8_t *)"o"};
    got.kv = &kv;
    part.result_case = KV__REPLY__RESULT_GET;
    part.get = &got;
    result.n_replies = 1;
    result.replies = parts;
    reply.result_case = KV__REPLY__RESULT_TXN;
    reply.txn = &result;
    assert_renders(rig, call, &reply, "$1\r\no\r\n");
    assert_true(say(rig, "SET k v XX GET\n")->request->txn->compares[0]->exists);
    reply.result_case = KV__REPLY__RESULT__NOT_SET;
    reply.code = KV__CODE__NOT_FOUND;
    assert_renders(rig, call, &reply, "$-1\r\n");
}

static void test_errors(void **state)
{
    struct rig *rig = *state;
    Kv__Reply reply = KV__REPLY__INIT;
    const struct kv_redis_call *call;

    assert_says(rig, "set k v nx xx\n", "-ERR syntax error\r\n");
    assert_says(rig, "set k v ex 0\n", "-ERR invalid expire time in 'set' command\r\n");
    assert_says(rig, "get\n", "-ERR wrong number of arguments for 'get' command\r\n");
    assert_says(
        rig, "foo a b\n", "-ERR unknown command 'foo', with args beginning with: 'a' 'b' \r\n");
    assert_says(rig, "client foo\n", "-ERR unknown subcommand 'foo'. Try CLIENT HELP.\r\n");
    assert_says(rig, "incrby k x\n", "-ERR value is not an integer or out of range\r\n");
    call = say(rig, "get k\n");
    reply.message = (char *)"why";
    reply.code = KV__CODE__NOT_FOUND;
    assert_renders(rig, call, &reply, "$-1\r\n");
    reply.code = KV__CODE__WRONG_TYPE;
    assert_renders(rig,
                   call,
                   &reply,
                   "-WRONGTYPE Operation against a key holding the wrong kind of value\r\n");
    reply.code = KV__CODE__NO_LEADER;
    assert_renders(rig, call, &reply, "-MASTERDOWN why\r\n");
    call = say(rig, "incr k\n");
    reply.code = KV__CODE__OK;
    assert_renders(rig, call, &reply, "-UNCERTAIN the write was done, but its answer is lost\r\n");
    reply.code = KV__CODE__OUTCOME_UNKNOWN;
    assert_renders(
        rig, call, &reply, "-UNCERTAIN the write may or may not have been done: why\r\n");
    reply.code = KV__CODE__BUSY;
    assert_renders(rig, call, &reply, "-NOREPLICAS Not enough good replicas to write. why\r\n");
}

static void test_databases_are_apart(void **state)
{
    struct rig *rig = *state;

    assert_says(rig, "select 16\n", "-ERR DB index is out of range\r\n");
    assert_says(rig, "select 3\n", "+OK\r\n");
    assert_int_equal(say(rig, "get k\n")->request->get->key.len, 9);
    assert_memory_equal(say(rig, "get k\n")->request->get->key.data, "\xff\xffkvd\0d\3k", 9);
    assert_says(rig, "select 0\n", "+OK\r\n");
    assert_int_equal(say(rig, "get k\n")->request->get->key.len, 1);
}

static void test_hello_changes_the_protocol(void **state)
{
    struct rig *rig = *state;

    assert_says(rig, "hello 4\n", "-NOPROTO unsupported protocol version\r\n");
    assert_null(say(rig, "hello 3 setname me\n")->request);
    assert_int_equal(rig->buf.data[0], '%');
    assert_says(rig, "client getname\n", "$2\r\nme\r\n");
    assert_says(rig, "reset\n", "+RESET\r\n");
    assert_says(rig, "client getname\n", "$-1\r\n");
}

/* ---------------------------------------------------------------- transactions */

static void test_exec(void **state)
{
    struct rig *rig = *state;
    Kv__Reply one = KV__REPLY__INIT;
    Kv__Reply two = KV__REPLY__INIT;
    Kv__Reply *replies[] = {&one, &two};
    Kv__TxnResult result = KV__TXN_RESULT__INIT;
    Kv__Reply reply = KV__REPLY__INIT;
    const struct kv_redis_call *call;

    assert_says(rig, "exec\n", "-ERR EXEC without MULTI\r\n");
    assert_says(rig, "multi\n", "+OK\r\n");
    assert_says(rig, "multi\n", "-ERR MULTI calls can not be nested\r\n");
    assert_says(rig, "set k v\n", "+QUEUED\r\n");
    assert_says(rig, "ping\n", "+QUEUED\r\n");
    assert_says(rig, "select 1\n", "+QUEUED\r\n");
    assert_says(rig, "set k v ex\n", "+QUEUED\r\n");
    assert_says(rig, "get k\n", "+QUEUED\r\n");
    call = say(rig, "exec\n");
    assert_int_equal(call->request->txn->n_then, 2);
    assert_int_equal(call->request->txn->then[0]->put->key.len, 1);
    assert_int_equal(call->request->txn->then[1]->get->key.len, 9);
    one.result_case = KV__REPLY__RESULT_PUT;
    two.code = KV__CODE__NOT_FOUND;
    result.succeeded = true;
    result.n_replies = 2;
    result.replies = replies;
    reply.result_case = KV__REPLY__RESULT_TXN;
    reply.txn = &result;
    assert_renders(rig, call, &reply, "*5\r\n+OK\r\n+PONG\r\n+OK\r\n-ERR syntax error\r\n$-1\r\n");
    result.succeeded = false;
    assert_renders(rig, call, &reply, "*-1\r\n");
}

static void test_a_wrong_command_ends_the_transaction(void **state)
{
    struct rig *rig = *state;

    assert_says(rig, "multi\n", "+OK\r\n");
    assert_says(rig, "get\n", "-ERR wrong number of arguments for 'get' command\r\n");
    assert_says(rig, "get k\n", "+QUEUED\r\n");
    assert_says(rig, "exec\n", "-EXECABORT Transaction discarded because of previous errors.\r\n");
    assert_says(rig, "multi\n", "+OK\r\n");
    assert_says(rig, "ping\n", "+QUEUED\r\n");
    assert_says(rig, "exec\n", "*1\r\n+PONG\r\n");
}

/* The revisions that WATCH has found are the compares of EXEC. */
static void test_watch(void **state)
{
    struct rig *rig = *state;
    Kv__KeyValue kv = KV__KEY_VALUE__INIT;
    Kv__KeyValue *kvs[] = {&kv};
    Kv__RangeResult present = KV__RANGE_RESULT__INIT;
    Kv__RangeResult absent = KV__RANGE_RESULT__INIT;
    Kv__Reply looks[2] = {KV__REPLY__INIT, KV__REPLY__INIT};
    Kv__Reply *replies[] = {&looks[0], &looks[1]};
    Kv__TxnResult result = KV__TXN_RESULT__INIT;
    Kv__Reply reply = KV__REPLY__INIT;
    const struct kv_redis_call *call = say(rig, "watch a b\n");
    const Kv__Txn *txn;

    kv.mod_revision = 42;
    present.n_kvs = 1;
    present.kvs = kvs;
    looks[0].range = &present;
    looks[1].range = &absent;
    result.n_replies = 2;
    result.replies = replies;
    reply.result_case = KV__REPLY__RESULT_TXN;
    reply.txn = &result;
    assert_true(call->is_lesson);
    assert_renders(rig, call, &reply, "+OK\r\n");
    kv_redis_learn(&rig->client, call);
    /* One that fails is forgotten. */
    call = say(rig, "watch c\n");
    reply.code = KV__CODE__NO_LEADER;
    kv_redis_render(call, &reply, &rig->out);
    kv_redis_learn(&rig->client, call);
    assert_says(rig, "multi\n", "+OK\r\n");
    txn = say(rig, "exec\n")->request->txn;
    assert_int_equal(txn->n_compares, 2);
    assert_memory_equal(txn->compares[0]->range->start.data, "a", 1);
    assert_int_equal(txn->compares[0]->mod_revision, 42);
    assert_memory_equal(txn->compares[1]->range->start.data, "b", 1);
    assert_int_equal(txn->compares[1]->mod_revision, 0);
    /* EXEC forgets them. */
    assert_says(rig, "multi\n", "+OK\r\n");
    assert_says(rig, "exec\n", "*0\r\n");
}

/* Protobuf's own form, in fewer steps. */
static void test_pack(void **state)
{
    static const char *const lines[] = {
        "set k v\n",
        "set k \"\"\n",
        "set k v px 100\n",
        "set k v nx get\n",
        "incr k\n",
        "decrby k 300\n",
        "incrby k 0\n",
        "append k v\n",
        "get k\n",
        ("set k "
         "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
         "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
         "\n"),
    };
    struct rig *rig = *state;
    Kv__SessionStamp stamp = KV__SESSION_STAMP__INIT;

    stamp.session_id = 1ULL << 40;
    stamp.sequence = 200;
    for (size_t i = 0; i < 2 * sizeof lines / sizeof lines[0]; i++) {
        struct kv_redis_call *call = say(rig, lines[i / 2]);
        Kv__Request *request = call->request;
        uint8_t expected[1024];
        struct kv_slice packed;
        size_t size;

        request->session = i % 2 ? &stamp : NULL;
        size = kv__request__pack(request, expected);
        packed = kv_proto_pack_in(&rig->arena, &request->base);
        assert_int_equal(packed.size, size);
        assert_memory_equal(packed.data, expected, size);
        kv_redis_pack_command(call);
        packed = kv_redis_pack_rest(request, call->packed_command);
        assert_int_equal(packed.size, size);
        assert_memory_equal(packed.data, expected, size);
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_table_is_sorted),
        TEST(test_set),
        TEST(test_set_or_get),
        TEST(test_errors),
        TEST(test_databases_are_apart),
        TEST(test_hello_changes_the_protocol),
        TEST(test_exec),
        TEST(test_a_wrong_command_ends_the_transaction),
        TEST(test_watch),
        TEST(test_pack),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
