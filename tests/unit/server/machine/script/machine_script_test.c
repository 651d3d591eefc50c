/* Scripts in the machine: what they change, where they stop, and that all nodes agree. The answers
 * of single commands are compared with redis-server in tests/integration. */
#include "common/fiber.h"
#include "server/machine/script/engine.h"
#include "server/machine/script/lua/memory.h"
#include "tests/support/c/machine/access_rig.h"

#include <stdlib.h>

#define RW "read: 1 write: 1"
#define SET_A "redis.call('set', 'a', 'changed') "
#define SPIN "while true do end"
/* Of "return 1". */
#define SHA1_OF_ONE "e0e1f9fabfc9d4800c877a703b823ac0578ff8db"
#define LIBRARY(name, body) "#!lua name=" name "\n" body
#define FUNCTION(name, body) \
    "redis.register_function(\"" name "\", function(keys, args) " body " end) "

enum { WORK_LIMIT = 2000, TEXT_BYTES = 2048 };

static int open_rig(void **state)
{
    static struct access_rig rig;

    access_rig_open(&rig, 1);
    EXPECT(&rig, ADMIN, OK, "config_set { name: 'work-limit' value: %d }", WORK_LIMIT);
    *state = &rig;
    return 0;
}

static int close_rig(void **state)
{
    access_rig_close(*state);
    return 0;
}

static Kv__Request *script_of(const char *text)
{
    Kv__Request *request = request_of("script { text: 'x' }");

    free(request->script->text.data);
    request->script->text = machine_rig_bytes(strdup(text));
    return request;
}

static Kv__Code eval_as(struct access_rig *rig, uint64_t identity, const char *text)
{
    return send_as(rig, identity, script_of(text));
}

/* The values of a result, a word each: *2 :1 $text +OK -error _ */
static const char *words_of(const Kv__Reply *reply)
{
    static char text[TEXT_BYTES];
    size_t size = 0;

    if (reply->code != KV__CODE__OK) {
        return reply->message;
    }
    for (size_t i = 0; i < reply->script->n_values && size < sizeof text; i++) {
        const Kv__ScriptValue *value = reply->script->values[i];
        const char sign = "_:$+-*~%,#(="[value->kind];
        char number[32] = "";

        if (strchr(":*~%#,", sign)) {
            snprintf(number, sizeof number, "%.19g", (double)value->integer + value->number);
        }
        size += (size_t)snprintf(text + size,
                                 sizeof text - size,
                                 "%s%c%s%.*s",
                                 i > 0 ? " " : "",
                                 sign,
                                 number,
                                 (int)value->text.len,
                                 value->text.len > 0 ? (const char *)value->text.data : "");
    }
    return text;
}

static void assert_has(const struct access_rig *rig, const char *part)
{
    if (!strstr(words_of(rig->reply), part)) {
        fail_msg("\"%s\" lacks \"%s\"", words_of(rig->reply), part);
    }
}

static void assert_returns(struct access_rig *rig, const char *text, const char *words)
{
    (void)eval_as(rig, ADMIN, text);
    assert_string_equal(words_of(rig->reply), words);
}

static void
assert_raises(struct access_rig *rig, uint64_t identity, const char *text, const char *part)
{
    (void)eval_as(rig, identity, text);
    assert_has(rig, part);
    assert_true(rig->reply->code == KV__CODE__OK && rig->reply->script->raised);
}

static void
assert_stopped(struct access_rig *rig, const char *text, Kv__Code code, const char *limit)
{
    const uint64_t hash = kv_machine_state_hash(rig->rig.machine);
    const int64_t revision = kv_machine_revision(rig->rig.machine);

    if (eval_as(rig, ADMIN, text) != code || strcmp(rig->reply->hint->limit, limit) != 0) {
        fail_msg("%s: %s", text, words_of(rig->reply));
    }
    assert_has(rig, "the script is stopped and has changed nothing");
    assert_int_equal(kv_machine_state_hash(rig->rig.machine), hash);
    assert_int_equal(kv_machine_revision(rig->rig.machine), revision);
}

/* ---------------------------------------------------------------- values and errors */

static void values_become_a_tree(void **state)
{
    struct access_rig *rig = *state;

    assert_returns(rig, "", "_");
    assert_returns(rig, "return {1.9, 'x', {true, false}, nil, 2}", "*3 :1 $x *2 :1 _");
    assert_returns(rig, "return {{ok = 'a\\r\\nb'}, {err = 'E b\\n'}}", "*2 +a  b -E b");
    assert_returns(rig, "return {map = {a = {set = {b = 1}}}}", "%1 $a ~1 $b");
    assert_returns(rig, "redis.setresp(3) return {true, {double = 0.5}}", "*2 #1 ,0.5");
    assert_returns(rig, "return {verbatim_string = {format = 'md', string = 'x'}}", "=md :x");
    assert_returns(rig, "return {1e30, 0/0}", "*2 :-9223372036854775808 :-9223372036854775808");
    assert_returns(
        rig, "return redis.call('echo', 2^53) .. redis.call('echo', 0.1)", "$90071992547409920.1");
    assert_returns(rig,
                   "redis.call('zadd', 'z', 1.5, 'm') redis.call('hset', 'h', 'f', 'v') "
                   "redis.setresp(3) return {redis.call('zscore', 'z', 'm'), "
                   "redis.call('hgetall', 'h'), type(redis.call('get', 'none'))}",
                   "*3 ,1.5 %1 $f $v $nil");
    assert_returns(rig, "return redis.sha1hex('return 1')", "$" SHA1_OF_ONE);
    assert_returns(
        rig, "return redis.sha1hex(('a'):rep(120))", "$f34c1488385346a55709ba056ddd08280dd4c6d6");
    EXPECT(rig, ADMIN, OK, "script { text: 'return {KEYS, ARGV}' keys: 'k' arguments: '' }");
    assert_string_equal(words_of(rig->reply), "*2 *1 $k *1 $");
}

static void an_error_keeps_the_writes_before_it(void **state)
{
    struct access_rig *rig = *state;

    EXPECT(rig, ADMIN, OK, "config_set { name: 'work-limit' value: 100000 }");
    assert_raises(rig, ADMIN, SET_A "\nredis.call('incr', 'a')", "-ERR value is not an integer");
    assert_has(rig, ", on @user_script:2.");
    assert_returns(rig, "return redis.call('get', 'a')", "$changed");
    assert_raises(rig, ADMIN, "error({})", "-ERR unknown error");
    assert_raises(rig, ADMIN, "error(function() end)", "-ERR function script: ");
    assert_raises(rig, ADMIN, "local function f() return 1 + f() end f()", "stack overflow");
    assert_raises(rig, ADMIN, "local function f() ('x'):gsub('.', f) end f()", "C stack overflow");
    assert_returns(rig,
                   "local function f() coroutine.wrap(f)() end return select(2, pcall(f)):sub(-16)",
                   "$C stack overflow");
    assert_returns(rig,
                   "return redis.pcall('cl.throttle', 'k', 1, 0, 1)",
                   "-ERR a key is empty, or an argument is not valid");
    assert_raises(rig, ADMIN, "redis.call('multi')", "not allowed from script");
    assert_raises(rig, ADMIN, "redis.call('lolwut')", "not allowed from script");
    assert_raises(rig, ADMIN, "redis.call('eval', 'return 1', 0)", "not allowed from script");
    assert_returns(rig, "return redis.call('blpop', 'empty', 0)", "_");
    assert_int_equal(eval_as(rig, ADMIN, "return +"), KV__CODE__INVALID);
    assert_int_equal(eval_as(rig, ADMIN, "\033Lua"), KV__CODE__INVALID);
    assert_has(rig, "unexpected symbol");
}

static void a_run_leaves_nothing_to_the_next(void **state)
{
    static const char *const writes[] = {
        "x = 1", "redis = 1", "redis.call = 1", "rawset(_G, 'x', 1)", "setmetatable(string, {})"};
    struct access_rig *rig = *state;

    for (size_t i = 0; i < sizeof writes / sizeof writes[0]; i++) {
        assert_raises(rig, ADMIN, writes[i], "Attempt to modify a readonly table");
    }
    assert_raises(rig, ADMIN, "return x", "nonexistent global variable 'x'");
    assert_returns(rig, "return {rawget(redis, 'LOG_NOTICE'), type(next(math))}", "*2 :2 $string");
    for (int i = 0; i < 2; i++) {
        assert_returns(rig,
                       "local m = getmetatable('') m.n = (m.n or 0) + 1 "
                       "local v = redis.call('get', 'db') redis.call('select', 1) "
                       "redis.call('set', 'db', 1) redis.setresp(3) return {m.n, type(v)}",
                       "*2 :1 $boolean");
    }
}

/* ---------------------------------------------------------------- limits */

static void a_stopped_script_has_changed_nothing(void **state)
{
    static const char *const endless[] = {
        SET_A SPIN,
        SET_A "pcall(function() " SPIN " end) return 1",
        SET_A "xpcall(error, function() " SPIN " end) return 1",
        SET_A "coroutine.resume(coroutine.create(function() " SPIN " end)) return 1",
        SET_A "while true do coroutine.wrap(function() end)() end",
        SET_A "redis.call('publish', 'c', 'm') for i = 1, 3000 do redis.pcall('incr', 'n') end",
        SET_A "for i = 1, 3000 do redis.pcall('get', '') end",
        SET_A "local t = {} for i = 1, 30 do t = {t, t} end return t",
    };
    struct access_rig *rig = *state;

    for (size_t i = 0; i < sizeof endless / sizeof endless[0]; i++) {
        assert_stopped(rig, endless[i], KV__CODE__TOO_LARGE, "work-limit");
    }
    assert_stopped(rig,
                   SET_A "local t = {} for i = 1, 128 do t = {t} end return t",
                   KV__CODE__TOO_LARGE,
                   "script-depth");
    EXPECT(rig, ADMIN, OK, "config_set { name: 'work-limit' value: 100000 }");
    assert_stopped(rig,
                   SET_A "pcall(function() local s = 'x' while true do s = s .. s end end)",
                   KV__CODE__TOO_LARGE,
                   "script-memory");
    assert_stopped(rig,
                   SET_A
                   "local s = ('x'):rep(2^20) local t = {} for i = 1, 16 do t[i] = s end return t",
                   KV__CODE__TOO_LARGE,
                   "reply-limit");
    EXPECT(rig, ADMIN, OK, "config_set { name: 'work-limit' value: 1000000 }");
    assert_returns(
        rig, "local s for i = 1, 12 do s = ('x'):rep(2^22) .. i end return #s", ":4194306");
}

static void a_full_store_takes_back_a_script_that_has_written(void **state)
{
    struct access_rig *rig = *state;

    EXPECT(rig, ADMIN, OK, "quota_set { quota { prefix: 'q/' keys: 1 } }");
    assert_returns(rig, "return redis.call('set', 'q/1', 1)", "+OK");
    assert_raises(rig, ADMIN, "redis.call('set', 'q/2', 1)", "-OOM");
    assert_stopped(rig, SET_A "redis.pcall('set', 'q/2', 1)", KV__CODE__QUOTA, "quota-keys");
    assert_returns(rig, "redis.pcall('set', 'q/2', 1) return redis.call('exists', 'q/1')", ":1");
    assert_stopped(rig, "redis.pcall('set', 'q/2', 1) " SET_A, KV__CODE__QUOTA, "quota-keys");
    rig->rig.version = rig->rig.machine->settings.version = KV_SINCE_WHOLE_MULTI - 1;
    assert_returns(rig, "redis.pcall('set', 'q/2', 1) return redis.call('set', 'z', 1)", "+OK");
    rig->rig.version = rig->rig.machine->settings.version = KV_MACHINE_VERSION;
    rig->rig.machine->settings.data_bytes = kv_machine_held_bytes(rig->rig.machine) + 500;
    assert_stopped(
        rig, SET_A "redis.pcall('set', 'b', ('x'):rep(600))", KV__CODE__NO_SPACE, "data-limit");
    rig->rig.machine->settings.data_bytes = 1;
    EXPECT(rig, ADMIN, NO_SPACE, "script_load { text: 'return 1' }");
    assert_returns(rig, "return redis.call('del', 'q/1')", ":1");
}

static void refused_writes_count_against_the_written_bytes(void **state)
{
    struct access_rig *rig = *state;

    assert_returns(rig, "return redis.call('append', 'q/1', ('x'):rep(2^19))", ":524288");
    EXPECT(rig, ADMIN, OK, "quota_set { quota { prefix: 'q/' bytes: 1000 } }");
    assert_stopped(rig,
                   "for i = 1, 800 do redis.pcall('copy', 'q/1', 'q/2') end",
                   KV__CODE__TOO_LARGE,
                   "written-bytes");
}

/* The process ends when the arena is full. Each of these operations takes memory, and then fails.
 */
static void failed_operations_give_their_memory_back(void **state)
{
    enum { OPERATIONS = 64 };
    static const char *const operations[] = {
        "script { text: 'local s = (\"x\"):rep(4096) local t = {} "
        "for i = 1, 20 do t[i] = s end return t' }",
        "list_range { key: 'l' first: 0 last: -1 }",
        "sort { key: 'l' }",
    };
    struct access_rig *rig = *state;

    EXPECT(rig, ADMIN, OK, "config_set { name: 'reply-limit' value: 65536 }");
    assert_returns(rig, "return redis.call('rpush', 'l', ('x'):rep(1900):byte(1, -1))", ":1900");
    rig->rig.machine->store.arena.max_bytes = KV_MIB;
    for (size_t i = 0; i < sizeof operations / sizeof operations[0]; i++) {
        Kv__Request *request = request_of("txn { each_alone: 1 then { put { key: 'k' } } }");
        Kv__Txn *txn = request->txn;

        txn->then = realloc(txn->then, OPERATIONS * sizeof(Kv__Request *));
        while (txn->n_then < OPERATIONS) {
            txn->then[txn->n_then++] = request_of("%s", operations[i]);
        }
        assert_int_equal(send_as(rig, ADMIN, request), KV__CODE__OK);
        assert_int_equal(rig->reply->txn->replies[OPERATIONS - 1]->code, KV__CODE__TOO_LARGE);
    }
}

static void a_transaction_takes_scripts_back(void **state)
{
    struct access_rig *rig = *state;
    const uint64_t hash = kv_machine_state_hash(rig->rig.machine);

    EXPECT(rig,
           ADMIN,
           NOT_FOUND,
           "txn { then { script_load { text: 'return 1' } } "
           "then { script { text: 'redis.call(\"incr\", \"n\")' } } then { get { key: 'no' } } }");
    assert_int_equal(kv_machine_state_hash(rig->rig.machine), hash);
    EXPECT(rig,
           ADMIN,
           OK,
           "txn { each_alone: 1 then { script { text: 'return redis.call(\"incr\", \"n\")' } } "
           "then { script { text: 'redis.call(\"incr\", \"n\") "
           "local t = {} for i = 1, 128 do t = {t} end return t' } } "
           "then { script_flush { } } then { get { key: 'n' } } }");
    assert_string_equal(words_of(rig->reply->txn->replies[0]), ":1");
    assert_int_equal(rig->reply->txn->replies[1]->code, KV__CODE__TOO_LARGE);
    assert_int_equal(rig->reply->txn->replies[2]->script_flush->count, 1);
    assert_memory_equal(rig->reply->txn->replies[3]->get->kv->value.data, "1", 1);
}

/* ---------------------------------------------------------------- the same on all nodes */

/* One machine has run other scripts and this one, the other has just loaded its state. */
static void a_script_sees_no_address_and_no_earlier_run(void **state)
{
    static const char *const texts[] = {
        "return {tostring({}), tostring(redis.call), tostring(coroutine.create(function() end))}",
        "local t, r = {}, {} for i = 1, 200 do t[{}] = i t[function() return i end] = -i end "
        "for _, v in pairs(t) do r[#r + 1] = v end return r",
        "local t = setmetatable({}, {__mode = 'k'}) for i = 1, 9000 do t[{}] = i end "
        "local n = 0 for _ in pairs(t) do n = n + 1 end return {n, gcinfo()}",
        "redis.call('sadd', 's', 1, 2, 3, 4, 5, 6, 7, 8) "
        "return {math.random(1e9), redis.call('spop', 's'), redis.call('time'), "
        "redis.call('info')}",
        "local t = {} for i = 1, 1e9 do t[i] = ('x'):rep(1e5) .. i end",
    };
    struct access_rig *rig = *state;

    EXPECT(rig, ADMIN, OK, "config_set { name: 'work-limit' value: 100000 }");
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        struct access_rig cold = {0};
        char words[TEXT_BYTES];

        (void)eval_as(rig, ADMIN, texts[i]);
        assert_false(rig->reply->code == KV__CODE__OK && rig->reply->script->raised);
        machine_rig_copy(&rig->rig, &cold.rig);
        (void)eval_as(rig, ADMIN, texts[i]);
        (void)eval_as(&cold, ADMIN, texts[i]);
        snprintf(words, sizeof words, "%s", words_of(cold.reply));
        assert_string_equal(words_of(rig->reply), words);
        assert_int_equal(kv_machine_effort(rig->rig.machine), kv_machine_effort(cold.rig.machine));
        assert_int_equal(kv_machine_state_hash(rig->rig.machine),
                         kv_machine_state_hash(cold.rig.machine));
        access_rig_close(&cold);
    }
}

static void a_retry_runs_once(void **state)
{
    struct access_rig *rig = *state;

    EXPECT(rig, ADMIN, OK, "session_open { }");
    for (int i = 0; i < 2; i++) {
        EXPECT(rig,
               ADMIN,
               OK,
               "session { session_id: 1 sequence: 1 } "
               "script { text: 'return redis.call(\"incr\", \"n\")' }");
        assert_string_equal(words_of(rig->reply), ":1");
        machine_rig_reload(&rig->rig);
    }
}

/* The rig gives each read to a reader, too, and compares the replies. */
static void a_read_does_not_write(void **state)
{
    struct access_rig *rig = *state;

    EXPECT(rig, ADMIN, OK, "lease_grant { lease_id: 7 ttl_ms: 5000 }");
    EXPECT(rig, ADMIN, OK, "put { key: 'k' lease_id: 7 }");
    EXPECT(rig, ADMIN, OK, "script_read { text: 'return redis.call(\"ttl\", \"k\")' }");
    assert_string_equal(words_of(rig->reply), ":5");
    EXPECT(rig, ADMIN, OK, "script_read { text: 'redis.call(\"del\", \"k\")' }");
    assert_has(rig, "Write commands are not allowed from read-only scripts");
    EXPECT(rig, ADMIN, OK, "script { read_only: 1 text: 'redis.call(\"publish\", 1, 2)' }");
    assert_has(rig, "Write commands are not allowed");
    assert_raises(rig, ADMIN, "#!lua flags=no-writes\n" SET_A, "Write commands are not allowed");
    EXPECT(rig, ADMIN, INVALID, "script_read { text: '#!lua\nreturn 1' }");
    EXPECT(rig, ADMIN, TOO_LARGE, "script_read { text: '" SPIN "' }");
}

static void on_wake(void *arg, void *tag, Kv__Reply *reply)
{
    (void)tag;
    *(size_t *)arg += reply->list_pop->n_elements;
}

static void a_script_is_one_revision_and_wakes_a_pop(void **state)
{
    struct access_rig *rig = *state;
    struct kv_machine *machine = rig->rig.machine;
    Kv__Request *pop = request_of("identity: 1 session { session_id: 1 sequence: 1 } "
                                  "list_pop { key: 'q' block_ms: 1000 }");
    const int64_t revision = kv_machine_revision(machine);
    size_t n_popped = 0;

    EXPECT(rig, ADMIN, OK, "session_open { }");
    assert_int_equal(kv_machine_begin(machine, ++rig->rig.log_index, rig->rig.version, 0), 0);
    assert_false(kv_machine_execute(machine, pop, NULL, NULL));
    kv_machine_end(machine);
    kv_machine_on_wake(machine, on_wake, &n_popped);
    (void)kv_machine_tag_waiter(machine, pop->session, rig);
    assert_stopped(rig, "redis.call('rpush', 'q', 1) " SPIN, KV__CODE__TOO_LARGE, "work-limit");
    assert_returns(rig, SET_A "redis.call('rpush', 'q', 1) return redis.call('llen', 'q')", ":1");
    assert_int_equal(rig->reply->revision, revision + 1);
    assert_int_equal(n_popped, 1);
    kv__request__free_unpacked(pop, NULL);
}

/* Nodes refuse scripts before version 10. This shows what an older version will do to new calls. */
static void a_call_passes_the_gates_of_the_active_version(void **state)
{
    struct access_rig *rig = *state;

    rig->rig.machine->settings.version = rig->rig.version = 9;
    assert_raises(rig, ADMIN, SET_A "redis.call('setbit', 'b', 0, 1)", "kvctl cluster upgrade");
    assert_returns(rig, "return redis.call('mget', 'a', 'b')", "*2 $changed _");
}

/* ---------------------------------------------------------------- users */

static void each_call_needs_its_rights(void **state)
{
    struct access_rig *rig = *state;
    const uint64_t ci = add_user(rig, "ci", GRANT("ci/", RW) GRANT("r", "read: 1"));

    EXPECT(rig, ADMIN, OK, "put { key: 'secret' }");
    assert_raises(rig, ci, "redis.call('set', 'ci/a', 1) redis.call('get', 'secret')", "-NOPERM");
    assert_raises(rig, ci, "redis.call('set', 'r', 1)", "-NOPERM");
    assert_raises(rig, ci, "redis.call('flushall')", "-NOPERM");
    assert_raises(rig, ci, "redis.call('publish', 'ci/a', 1)", "-NOPERM");
    (void)eval_as(rig, ci, "return {redis.call('keys', '*'), redis.call('randomkey')}");
    assert_string_equal(words_of(rig->reply), "*2 *1 $ci/a $ci/a");
    EXPECT(rig, ADMIN, OK, "user_set { name: 'ci' redis_rules: '-del' }");
    assert_raises(rig, ci, "redis.call('del', 'ci/a')", "no permissions to run the 'del' command");
    (void)eval_as(rig,
                  ci,
                  "local may = redis.acl_check_cmd "
                  "return {may('get', 'r'), may('set', 'r', 1), may('del', 'ci/a')}");
    assert_string_equal(words_of(rig->reply), "*3 :1 _ _");
    assert_returns(rig, "return redis.call('del', 'ci/a')", ":1");
    EXPECT(rig, ADMIN, OK, "user_set { name: 'ci' redis_rules: '-@scripting' }");
    assert_int_equal(eval_as(rig, ci, "return 1"), KV__CODE__PERMISSION);
}

/* ---------------------------------------------------------------- what is stored */

static void scripts_are_stored_beside_the_keys(void **state)
{
    struct access_rig *rig = *state;

    EXPECT(rig, ADMIN, OK, "script_read { text: 'return 1' }");
    EXPECT(rig, ADMIN, NOT_FOUND, "script { sha1: '" SHA1_OF_ONE "' }");
    assert_returns(rig, "return 1", ":1");
    EXPECT(rig, ADMIN, OK, "delete { ranges { special: 3 } }");
    machine_rig_reload(&rig->rig);
    EXPECT(rig, ADMIN, OK, "script_read { sha1: 'E0E1F9FABFC9D4800C877A703B823AC0578FF8DB' }");
    EXPECT(rig, ADMIN, OK, "script_exists { sha1s: '" SHA1_OF_ONE "' sha1s: '' }");
    assert_true(rig->reply->script_exists->present[0] && !rig->reply->script_exists->present[1]);
    EXPECT(rig, ADMIN, OK, "script_flush { }");
    EXPECT(rig, ADMIN, NOT_FOUND, "script { sha1: '" SHA1_OF_ONE "' }");
}

static void scripts_that_were_only_run_make_room(void **state)
{
    struct access_rig *rig = *state;
    struct kv_scripts **scripts = &rig->rig.machine->scripts;
    char name[KV_SHA1_DIGITS + 1];

    for (unsigned i = 0; i < KV_LUA_STORED_MAX - 2; i++) {
        snprintf(name, sizeof name, "%040u", i);
        kv_scripts_put(scripts, &(struct kv_scripts_item){.name = kv_slice_str(name)});
    }
    assert_returns(rig, "return 1", ":1");
    assert_returns(rig, "return 2", ":2");
    EXPECT(rig, ADMIN, OK, "script_load { text: 'return 3' }");
    EXPECT(rig, ADMIN, NOT_FOUND, "script { sha1: '" SHA1_OF_ONE "' }");
    EXPECT(rig, ADMIN, OK, "script_load { text: 'return 2' }");
    EXPECT(rig, ADMIN, TOO_LARGE, "script_load { text: 'return 1' }");
    assert_returns(rig, "return 1", ":1");
    assert_int_equal(kv_scripts_count(*scripts, KV_SCRIPTS_SCRIPT), KV_LUA_STORED_MAX);
    EXPECT(rig, ADMIN, NOT_FOUND, "script { sha1: '" SHA1_OF_ONE "' }");
}

static void more_scripts_than_images_all_run(void **state)
{
    struct access_rig *rig = *state;

    rig->rig.checks = false;
    for (unsigned i = 0; i < 2 * (KV_LUA_IMAGES_MAX + 2); i++) {
        EXPECT(rig, ADMIN, OK, "script { text: 'return %u' }", i % (KV_LUA_IMAGES_MAX + 2));
        assert_int_equal(rig->reply->script->values[0]->integer, i % (KV_LUA_IMAGES_MAX + 2));
    }
}

static void compiling_a_large_image_is_work(void **state)
{
    static const char load[] = "library_load { replace: 1 texts: '" LIBRARY(
        "a", "local s = (\"x\"):rep(%d) " FUNCTION("f", "return #s")) "' }";
    struct access_rig *rig = *state;

    EXPECT(rig, ADMIN, OK, "config_set { name: 'work-limit' value: 1000 }");
    EXPECT(rig, ADMIN, OK, load, 1800000);
    EXPECT(rig, ADMIN, TOO_LARGE, load, 4200000);
    assert_string_equal(rig->reply->hint->limit, "work-limit");
}

static void libraries_are_loaded_all_or_none(void **state)
{
    static const char counter[] =
        LIBRARY("a",
                "local n = 0 " FUNCTION(
                    "Up", "n = n + args[1] return n") "redis.register_function{function_name = "
                                                      "\"look\", description = \"d\", "
                                                      "callback = function() redis.call(\"del\", "
                                                      "1) end, flags = {\"no-writes\"}}");
    static const char clash[] = LIBRARY("b", FUNCTION("uP", "return 0"));
    struct access_rig *rig = *state;
    const Kv__Library *listed;

    EXPECT(rig, ADMIN, EXISTS, "library_load { texts: '%s' texts: '%s' }", counter, clash);
    EXPECT(rig, ADMIN, NOT_FOUND, "script { function: 'up' }");
    EXPECT(rig, ADMIN, OK, "library_load { texts: '%s' }", counter);
    EXPECT(rig, ADMIN, EXISTS, "library_load { texts: '%s' }", counter);
    EXPECT(rig, ADMIN, OK, "library_load { texts: '%s' replace: 1 }", counter);
    EXPECT(rig, ADMIN, TOO_LARGE, "library_load { texts: '" LIBRARY("c", SPIN) "' flush: 1 }");
    EXPECT(rig, ADMIN, INVALID, "library_load { texts: '" LIBRARY("c", "redis.call(1)") "' }");
    for (int i = 0; i < 3; i++) {
        EXPECT(rig, ADMIN, OK, "script { function: 'UP' arguments: '2' }");
        assert_string_equal(words_of(rig->reply), ":2");
        if (i == 1) {
            machine_rig_reload(&rig->rig);
        }
    }
    EXPECT(rig, ADMIN, INVALID, "script_read { function: 'up' }");
    EXPECT(rig, ADMIN, OK, "script { function: 'look' }");
    assert_has(rig, "read-only scripts. script: look, on @user_function:2.");
    EXPECT(rig, ADMIN, OK, "library_list { pattern: 'a*' }");
    listed = rig->reply->library_list->libraries[0];
    assert_true(listed->n_functions == 2 && listed->text.len == 0);
    assert_memory_equal(listed->functions[0]->name.data, "Up", 2);
    assert_true(listed->functions[1]->has_description && listed->functions[1]->n_flags == 1);
    EXPECT(rig, ADMIN, OK, "library_load { texts: '%s' flush: 1 }", clash);
    EXPECT(rig, ADMIN, NOT_FOUND, "library_delete { name: 'a' }");
    EXPECT(rig, ADMIN, OK, "library_delete { name: 'b' }");
    assert_int_equal(kv_scripts_bytes(rig->rig.machine->scripts), 0);
}

/* ---------------------------------------------------------------- the allocator */

static void blocks_keep_their_bytes_and_all_memory_comes_back(void **state)
{
    enum { BLOCKS = 200, CHANGES = 20000 };
    struct machine_rig *rig = &((struct access_rig *)*state)->rig;
    struct kv_lua_memory *memory = malloc(KV_LUA_MEMORY_BYTES);
    struct {
        uint8_t *bytes;
        size_t size;
    } blocks[BLOCKS] = {0};

    kv_lua_memory_init(memory);
    for (size_t i = 0; i < CHANGES + BLOCKS; i++) {
        const size_t at = i < CHANGES ? machine_rig_random(rig, BLOCKS) : i - CHANGES;
        const size_t size =
            i < CHANGES ? machine_rig_random(rig, 1u << machine_rig_random(rig, 13)) : 0;

        if (size > 0) {
            blocks[at].bytes = kv_lua_memory_resize(memory, blocks[at].bytes, size);
        } else if (blocks[at].bytes) {
            kv_lua_memory_free(memory, blocks[at].bytes);
            blocks[at].bytes = NULL;
        }
        for (size_t k = 0; k < size; k++) {
            if (k < blocks[at].size && blocks[at].bytes[k] != at) {
                fail_msg("byte %zu of block %zu is overwritten", k, at);
            }
            blocks[at].bytes[k] = (uint8_t)at;
        }
        blocks[at].size = size;
    }
    assert_int_equal(memory->top, sizeof *memory);
    assert_null(kv_lua_memory_resize(memory, NULL, KV_LUA_MEMORY_BYTES - sizeof *memory));
    assert_non_null(kv_lua_memory_resize(memory, NULL, KV_LUA_MEMORY_BYTES - sizeof *memory - 8));
    free(memory);
}

/* ---------------------------------------------------------------- the allowance */

#define MEGABYTE "local s = ('x'):rep(1e6) "
#define HEAP_OF(n) MEGABYTE "local t = {} for i = 1, " #n " do t[i] = s .. i end "

static void set_data_limit(struct access_rig *rig, unsigned mib)
{
    EXPECT(rig, ADMIN, OK, "config_set { name: 'work-limit' value: %u }", KV_WORK_ELEMENTS_DEFAULT);
    EXPECT(rig, ADMIN, OK, "config_set { name: 'data-limit' value: %llu }", mib * KV_MIB);
}

static void heap_writes_and_result_share_one_allowance(void **state)
{
    struct access_rig *rig = *state;

    set_data_limit(rig, 42);
    assert_stopped(rig,
                   MEGABYTE "for i = 1, 500 do redis.call('publish', 'c', s) end",
                   KV__CODE__TOO_LARGE,
                   "written-bytes");
    assert_returns(rig, HEAP_OF(20) "return #t", ":20");
    assert_stopped(rig, HEAP_OF(34), KV__CODE__TOO_LARGE, "command-memory");
    assert_stopped(rig,
                   HEAP_OF(20) "for i = 1, 15 do redis.call('set', 'a', s) end",
                   KV__CODE__TOO_LARGE,
                   "command-memory");
    assert_stopped(
        rig, HEAP_OF(20) "return {unpack(t, 1, 15)}", KV__CODE__TOO_LARGE, "command-memory");
    /* The answer of a call is freed before the next one. */
    assert_returns(
        rig, MEGABYTE "redis.call('set', 'a', s) for i = 1, 40 do redis.call('get', 'a') end", "_");
    assert_int_equal(
        eval_as(rig, ADMIN, MEGABYTE "local t = {} for i = 1, 16 do t[i] = s end return t"),
        KV__CODE__OK);
    set_data_limit(rig, 512);
    assert_returns(rig, HEAP_OF(34) "return #t", ":34");
}

/* The process ends when the arena is full. */
static void a_call_expands_only_what_has_room(void **state)
{
    struct access_rig *rig = *state;

    rig->rig.checks = false;
    EXPECT(rig, ADMIN, OK, "config_set { name: 'work-limit' value: %u }", KV_WORK_ELEMENTS_MAX);
    assert_returns(rig,
                   "for i = 1, 50 do redis.call('rpush', 'l', ('x'):rep(5000):byte(1, -1)) end "
                   "redis.call('mset', 'd', redis.call('dump', 'l'), 's', ('x'):rep(3000)) "
                   "redis.call('del', 'l') return redis.call('lcs', 's', 's', 'len')",
                   ":3000");
    set_data_limit(rig, 42);
    rig->rig.machine->store.arena.max_bytes = 10 * KV_MIB;
    assert_stopped(rig,
                   "redis.pcall('restore', 'l', 0, redis.call('get', 'd'))",
                   KV__CODE__TOO_LARGE,
                   "command-memory");
    assert_stopped(
        rig, HEAP_OF(20) "redis.pcall('lcs', 's', 's')", KV__CODE__TOO_LARGE, "command-memory");
}

/* A node that has kept an image must refuse what a node without it refuses. */
static void an_image_does_not_outlive_its_settings(void **state)
{
    static const char load[] = "library_load { replace: 1 texts: '" LIBRARY(
        "large", "local t = {} for i = 1, 6e5 do t[i] = i end " FUNCTION("f", "")) "' }";
    struct access_rig *rig = *state;

    set_data_limit(rig, 4096);
    EXPECT(rig, ADMIN, OK, load);
    set_data_limit(rig, 42);
    EXPECT(rig, ADMIN, TOO_LARGE, load);
    assert_string_equal(rig->reply->hint->limit, "script-memory");
}

static Kv__Code load_as(struct access_rig *rig, uint64_t identity, size_t size, unsigned number)
{
    Kv__Request *request = request_of("script_load { text: 'x' }");
    char *text = realloc(request->script_load->text.data, size + 1);

    (void)snprintf(text, size + 1, "--%*u", (int)size - 2, number);
    request->script_load->text = machine_rig_bytes(text);
    return send_as(rig, identity, request);
}

static void each_user_has_a_share_of_the_scripts(void **state)
{
    enum { SIZE = 1000000 };
    struct access_rig *rig = *state;
    const uint64_t greedy = add_user(rig, "greedy", ""), other = add_user(rig, "other", "");

    rig->rig.version = rig->rig.machine->settings.version = 11; /* its table has only 8 MiB */
    set_data_limit(rig, 42);
    for (unsigned i = 0; i < 10; i++) {
        assert_int_equal(load_as(rig, greedy, SIZE, i), i < 4 ? KV__CODE__OK : KV__CODE__TOO_LARGE);
    }
    assert_has(rig, "user greedy has loaded 4 scripts");
    machine_rig_reload(&rig->rig);
    assert_int_equal(load_as(rig, greedy, SIZE, 4), KV__CODE__TOO_LARGE);
    assert_int_equal(load_as(rig, greedy, SIZE, 0), KV__CODE__OK);
    assert_int_equal(load_as(rig, other, SIZE, 4), KV__CODE__OK);
    EXPECT(rig, ADMIN, OK, "library_load { texts: '" LIBRARY("l", FUNCTION("f", "")) "' }");
    /* Root has no share. No loaded script makes room. */
    for (unsigned i = 5; i < 9; i++) {
        assert_int_equal(load_as(rig, ADMIN, SIZE, i), i < 8 ? KV__CODE__OK : KV__CODE__TOO_LARGE);
    }
    EXPECT(rig, ADMIN, OK, "script_flush {}");
    assert_int_equal(load_as(rig, greedy, SIZE, 9), KV__CODE__OK);
}

/* ---------------------------------------------------------------- pauses */

static unsigned n_looks;

static void look_at_clock(void *arg)
{
    (void)arg;
    n_looks++;
    (void)kv_fiber_allow(KV_APPLY_STEPS);
}

static void run_large_steps(void *rig)
{
    (void)kv_fiber_allow(KV_APPLY_STEPS);
    assert_stopped(rig,
                   "local t = {} for i = 1, 1e9 do t[1] = ('x'):rep(2e5 + i) end",
                   KV__CODE__TOO_LARGE,
                   "work-limit");
}

/* Each instruction of this script is worth hundreds of elements. */
static void large_steps_lead_to_pauses(void **state)
{
    static const struct kv_fiber_ops ops = {run_large_steps, look_at_clock};
    struct kv_fiber *fiber;

    set_data_limit(*state, 0);
    assert_int_equal(kv_fiber_open(&ops, *state, &fiber), 0);
    kv_fiber_run(fiber);
    kv_fiber_close(fiber);
    assert_true(n_looks > KV_WORK_ELEMENTS_DEFAULT / KV_APPLY_STEPS / 2);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_rig, close_rig)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(values_become_a_tree),
        TEST(an_error_keeps_the_writes_before_it),
        TEST(a_run_leaves_nothing_to_the_next),
        TEST(a_stopped_script_has_changed_nothing),
        TEST(a_full_store_takes_back_a_script_that_has_written),
        TEST(refused_writes_count_against_the_written_bytes),
        TEST(failed_operations_give_their_memory_back),
        TEST(a_transaction_takes_scripts_back),
        TEST(a_script_sees_no_address_and_no_earlier_run),
        TEST(a_retry_runs_once),
        TEST(a_read_does_not_write),
        TEST(a_script_is_one_revision_and_wakes_a_pop),
        TEST(a_call_passes_the_gates_of_the_active_version),
        TEST(each_call_needs_its_rights),
        TEST(scripts_are_stored_beside_the_keys),
        TEST(scripts_that_were_only_run_make_room),
        TEST(more_scripts_than_images_all_run),
        TEST(compiling_a_large_image_is_work),
        TEST(libraries_are_loaded_all_or_none),
        TEST(blocks_keep_their_bytes_and_all_memory_comes_back),
        TEST(heap_writes_and_result_share_one_allowance),
        TEST(a_call_expands_only_what_has_room),
        TEST(an_image_does_not_outlive_its_settings),
        TEST(each_user_has_a_share_of_the_scripts),
        TEST(large_steps_lead_to_pauses),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
