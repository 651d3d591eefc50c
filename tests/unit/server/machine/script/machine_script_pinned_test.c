/* A script can store whatever it sees, and its work decides whether it is stopped. So each build
 * must give the same answers, state and work for the same scripts, on every system. This test
 * holds digests of them. It prints a line for each run: two outputs differ first at a change. */
#include "server/machine/script/internal.h"
#include "tests/support/c/machine/access_rig.h"

#include <inttypes.h>
#include <stdlib.h>

static const struct digests {
    uint32_t version;
    uint64_t libraries, calls, bounds;
} versions[] = {
    {10, 0xf2e9ed51e69a1604, 0x298e40629cd07a1f, 0xe78af2157d442644},
    {11, 0x98a0bae6f0f48215, 0xd9bee7d151903e82, 0x6af9ffbc3f5225c0},
    {12, 0x98a0bae6f0f48215, 0x7617c328696f2bd4, 0x6be0e83150bdef43},
};
static const struct digests *pinned;

enum { TEXT_BYTES = 1024, WORK_LIMIT = 1000 };

static const char *const library_scripts[] = {
    "local t, r = {}, {} for i = 1, 40 do t[{}] = i t[function() end] = i t[i / 3] = i "
    "t[('k'):rep(i)] = i end "
    "for _, v in pairs(t) do r[#r + 1] = v end return r",
    "local r = {} for k in pairs(_G) do r[#r + 1] = k if type(_G[k]) == 'table' then "
    "for name in pairs(_G[k]) do r[#r + 1] = name end end end return r",
    "local t = setmetatable({}, {__mode = 'k'}) for i = 1, 2000 do t[{}] = i end "
    "return {select(2, next(t)), collectgarbage('count') * 1024, collectgarbage(), gcinfo()}",
    "return {tostring({}), tostring(0 / 0), tonumber('1e3'), loadstring('return 1e18 % "
    "1000000007')(), "
    "select(2, pcall(function() local x return x.y end)), coroutine.wrap(function() return "
    "unpack({1, 2}) end)()}",
    "local s = ('key=value; '):rep(30) return {s:gsub('(%w+)=(%w-);', '%2:%1'), s:find('; k', 9, "
    "true), "
    "s:upper():match('%f[%u].-%s'), s:gmatch('e.')(), ('%5.1f %q %x'):format(0.25, s, -1)}",
    "local t = {} for i = 1, 99 do table.insert(t, 1, i * 37 % 101) end table.sort(t) return "
    "table.concat(t, ' ')",
    "local r = {} for _, f in ipairs{'sin', 'tan', 'acos', 'atan2', 'sinh', 'exp', 'log', 'pow', "
    "'fmod', 'sqrt'} do "
    "r[#r + 1] = struct.pack('d', math[f](0.7, 0.3)) end return {r, math.random(1e9), "
    "math.random(1e9)}",
    "local v = {1, -200, 0.1, 'a/\\n', {a = true, b = {}, c = 2^40}} return "
    "{cjson.encode(cjson.decode(cjson.encode(v))), "
    "cmsgpack.pack(cmsgpack.unpack(cmsgpack.pack(v))), bit.tohex(bit.rol(bit.bxor(5, -9), 7)), "
    "struct.unpack('>i3s', '\\255abc\\0')}",
    "return {redis.sha1hex('a'), redis.status_reply('b'), redis.error_reply('c'), "
    "redis.REDIS_VERSION, "
    "redis.acl_check_cmd('get', 'k'), redis.pcall('nosuch'), redis.pcall('multi'), "
    "redis.pcall('get')}",
    "redis.call('set', 'k', 1 / 3) redis.call('lpush', 'k', 1)",
};

/* Runs each command of a text. Semicolons separate the commands, and blanks their words. */
#define RUN_ALL                                                                                   \
    "local function run(text) local r = {} for line in text:gmatch('[^;]+') do local words = {} " \
    "for word in line:gmatch('%%S+') do words[#words + 1] = word == 'DUMPED' and "                \
    "redis.pcall('dump', 'h') or word end "                                                       \
    "r[#r + 1] = redis.pcall(unpack(words)) or false end return r end "

/* The keys before each line of `calls`: as their names say, absent, and of other types. */
static const char *const fixtures[] = {
    "set s 12; set s2 text; expire s2 100; hset h a 1 b x; hexpire h 100 fields 1 a; rpush l 3 1 2 "
    "1; sadd e a b c; sadd e2 b d;"
    "zadd z 1 a 2.5 b 3 c; zadd z2 4 b; geoadd g 13.4 52.5 a 11.6 48.1 b; pfadd p a b; xadd x 1-1 "
    "f v; xadd x 2-0 f w;"
    "xgroup create x g 0; xreadgroup group g c count 1 streams x >",
    "ping",
    "sadd s a; sadd s2 a; sadd p a; mset h 1 l 1 e 1 z 1 g 1 x 1",
};

static const char *const calls[] = {
    "get s; getrange s2 1 2; substr s2 0 -2; strlen s; mget s n; lcs s s2 idx; append s 3; "
    "setrange s 1 9; incr s; decr s; incrby s 5; decrby s 2; incrbyfloat s 0.1; incr s2",
    "set s v get; setnx s w; setex n 9 v; psetex n 9 v; getset s x; getex s px 500; getdel s; mset "
    "a 1 b 2; msetnx a 1 c 2",
    "exists s n; type h; touch s; copy s c; rename s r; renamenx r s2; move r 1; keys *; scan 0 "
    "count 3; randomkey; dbsize; del s2; unlink h",
    "ttl s2; pttl s2; expiretime s2; pexpiretime s2; persist s2; expire s 9; pexpire s 9000 gt; "
    "expireat s 100000; pexpireat s 1",
    "dump z; dump x; restore n 0 DUMPED; restore-asking n 0 DUMPED; object encoding l; object freq "
    "s; object idletime s; object refcount s; memory usage h",
    "sort l desc limit 0 2; sort_ro e alpha; sort l store n; select 1; set k v; flushdb; select 0; "
    "flushall",
    "hget h a; hmget h a n; hgetall h; hkeys h; hvals h; hlen h; hexists h a; hstrlen h b; hscan h "
    "0; hrandfield h 1 withvalues; hset h c 1; hmset h d 1; hsetnx h a 2; hincrby h a 2; "
    "hincrbyfloat h c 0.5; hdel h d",
    "httl h fields 1 a; hpttl h fields 1 a; hexpiretime h fields 1 a; hpexpiretime h fields 1 b; "
    "hpersist h fields 1 a; hexpire h 9 fields 1 a; hpexpire h 9 fields 1 a; hexpireat h "
    "100000 fields 1 a; hpexpireat h 1 fields 1 b",
    "llen l; lrange l 0 -1; lindex l 1; lpos l 1; lset l 0 4; linsert l before 2 5; lrem l 1 1; "
    "ltrim l 0 2; lpush l a; rpush l b; lpushx l c; rpushx l d; lpop l; rpop l 2",
    "lmove l m left right; rpoplpush l m; lmpop 1 l left; blpop l 0; brpop m 0; blmove m l left "
    "left 0; brpoplpush l m 0; blmpop 0 1 m right",
    "scard e; smembers e; sismember e a; smismember e a n; sscan e 0; srandmember e 2; sinter e "
    "e2; sunion e e2; sdiff e e2; sintercard 2 e e2; sinterstore a e e2; sunionstore b e e2; "
    "sdiffstore c e e2; sadd e f; srem e a; smove e e2 c; spop e",
    "zcard z; zcount z 1 (3; zlexcount z - +; zscore z b; zmscore z b n; zrank z b; zrevrank z b; "
    "zrange z 0 -1 withscores; zrevrange z 0 1; zrangebyscore z 2 inf; zrevrangebyscore z 3 1; "
    "zrangebylex z [b +; zrevrangebylex z + -; zscan z 0; zrandmember z 2",
    "zinter 2 z z2 withscores; zunion 2 z z2; zdiff 2 z z2; zintercard 2 z z2; zinterstore a 2 z "
    "z2; zunionstore b 2 z z2; zdiffstore c 2 z z2; zrangestore d z 0 1; zrem z a; zremrangebyrank "
    "b 0 0; zremrangebyscore b 3 3; zremrangebylex c - +",
    "zadd z ch 5 d 6 e 7 f; zincrby z 0.1 a; zpopmin z; zpopmax z 1; zmpop 1 z min; bzpopmin z 0; "
    "bzpopmax z 0; bzmpop 0 1 z max",
    "getbit s 2; bitcount s; bitpos s 1; bitfield_ro s get u8 0; setbit s 30 1; bitfield s incrby "
    "i5 3 9; bitop xor n s s2; pfadd p c; pfcount p; pfmerge m p",
    "geopos g a; geodist g a b km; geohash g a; georadius g 13 52 900 km asc withdist; "
    "georadius_ro g 13 52 90 km; georadiusbymember g a 1 km; georadiusbymember_ro g a 1 km; "
    "geosearch g frommember a bybox 2000 2000 km desc withcoord; geosearchstore n g frommember a "
    "byradius 900 km storedist; geoadd g 1 2 c",
    "xlen x; xrange x - +; xrevrange x + - count 1; xread streams x 0; xinfo stream x full; xinfo "
    "groups x; xinfo consumers x g; xpending x g; xadd x * f v; xdel x 2-0; xtrim x maxlen 1; "
    "xsetid x 9000000000000-0",
    "xreadgroup group g d streams x >; xclaim x g d 0 1-1; xautoclaim x g c 0 0; xack x g 1-1; "
    "xgroup create x n $; xgroup setid x n 0; xgroup createconsumer x n c; xgroup delconsumer x g "
    "c; xgroup destroy x n",
    "publish c m; spublish c m; ping; echo a; time; info; cluster keyslot s; cluster "
    "countkeysinslot 3828; cluster getkeysinslot 3828 9",
};

struct pinning {
    struct access_rig rig;
    uint64_t digest;
};

static void mix(struct pinning *pinning, uint64_t number)
{
    pinning->digest = (pinning->digest ^ pinning->digest >> 29 ^ number) * UINT64_C(0x100000001b3);
}

/* The message of a refusal is no state. */
static void mix_reply(struct pinning *pinning, const Kv__Reply *reply)
{
    mix(pinning, reply->code);
    if (reply->code == KV__CODE__OK) {
        uint8_t *packed = malloc(kv__script_result__get_packed_size(reply->script) + 1);
        size_t size = kv__script_result__pack(reply->script, packed);

        for (size_t i = 0; i < size; i++) {
            mix(pinning, packed[i]);
        }
        free(packed);
    }
}

/* Returns whether the script has returned. */
static bool KV_PRINTF(2, 3) run(struct pinning *pinning, const char *format, ...)
{
    const struct kv_machine *machine = pinning->rig.rig.machine;
    Kv__Request *request = request_of("script { text: 'x' }");
    char text[TEXT_BYTES];
    va_list arguments;
    int size;

    va_start(arguments, format);
    size = vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    assert_true(size < TEXT_BYTES);
    free(request->script->text.data);
    request->script->text = machine_rig_bytes(strdup(text));
    assert_int_not_equal(send_as(&pinning->rig, ADMIN, request), KV__CODE__INVALID);
    mix_reply(pinning, pinning->rig.reply);
    mix(pinning, kv_machine_state_hash(machine));
    mix(pinning, machine->store.work);
    printf("%016" PRIx64 " work %" PRIu64 ": %s\n",
           pinning->digest,
           machine->store.work,
           text + (size > 60 ? size - 60 : 0));
    return pinning->rig.reply->code == KV__CODE__OK && !pinning->rig.reply->script->raised;
}

static void expect_digest(const struct pinning *pinning, uint64_t digest)
{
    if (pinning->digest != digest) {
        fail_msg("scripts behave differently (digest 0x%016" PRIx64
                 "). Logs of earlier builds would replay to "
                 "another state: the change needs a new machine version (CONTRIBUTING.md). Write "
                 "the new digest "
                 "only if no release has the present version.",
                 pinning->digest);
    }
}

static void libraries_never_change(void **state)
{
    const size_t n = sizeof library_scripts / sizeof library_scripts[0];

    for (size_t i = 0; i < n; i++) {
        assert_int_equal(run(*state, "%s", library_scripts[i]),
                         i < n - 1); /* the last one raises */
    }
    expect_digest(*state, pinned->libraries);
}

static bool is_called(const char *row)
{
    char name[64];
    const size_t size = (size_t)snprintf(name, sizeof name, "%s", row);

    if (strchr(name, '|')) {
        *strchr(name, '|') = ' ';
    }
    for (size_t i = 0; i < sizeof calls / sizeof calls[0]; i++) {
        for (const char *at = calls[i]; (at = strstr(at, name)); at++) {
            if ((at == calls[i] || (at > calls[i] + 1 && at[-2] == ';')) &&
                strchr(" ;", at[size])) {
                return true;
            }
        }
    }
    return false;
}

static const char calls_since_11[] =
    "hsetex k ex 9 fields 1 f v; hgetex k persist fields 1 f; hscan k 0 novalues; "
    "hgetdel k fields 1 f; digest k; xackdel k g acked ids 1 1; xdelex k delref ids 1 1; "
    "cl.throttle t 1 1 1; bitop one t k k; msetex 1 t v ex 9; wait 1 0; "
    "set k a ifne b; delex k ifne a; delifeq k a";

static const char calls_since_12[] =
    "pubsub channels; pubsub channels c*; pubsub numsub c d; pubsub numpat; pubsub shardchannels; "
    "pubsub shardnumsub c; publish c m; publish d m; spublish c m";

static void count_subscribers(struct pinning *pinning)
{
    Kv__Request *report = request_of("subscribers_set { node_id: 1 stamp: 1 rows { name: 'c' "
                                     "count: 2 } rows { kind: 1 name: '?' count: 3 } }");

    assert_int_equal(send_as(&pinning->rig, ADMIN, report), KV__CODE__OK);
    assert_true(run(pinning, RUN_ALL "return run('%s')", calls_since_12));
}

/* P stands for a path. */
static const char json_calls[] =
    "json.get j P; json.mget j n P; json.type j P; json.resp j P; json.debug memory j P; "
    "json.strlen j P; json.objlen j P; json.objkeys j P; json.arrlen j P; json.arrindex j P 1; "
    "json.toggle j P; json.numincrby j P 0.1; json.nummultby j P 3; json.strappend j P \"t\"; "
    "json.arrappend j P 2; json.arrinsert j P 0 3; json.arrpop j P; json.arrtrim j P 0 1; "
    "json.clear j P; json.merge j P {}; json.mset j P 1; json.set j P 2 xx; json.del j P; "
    "json.forget j P";

static void call_json(struct pinning *pinning)
{
    static const char *const paths[] = {"$..*", ".", ".a", "a[0]", "b.c", "$["};
    static const char *const writes[] = {
        "json.set j $ {\"a\":[1,0.2,\"s\",true,null,{}]}", "set j text", "sadd j m", "ping"};

    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++) {
        for (size_t k = 0; k < 2 * (sizeof writes / sizeof writes[0]); k++) {
            assert_true(run(pinning, RUN_ALL "return run('flushall; %s')", writes[k / 2]));
            assert_true(run(pinning,
                            RUN_ALL "redis.setresp(%zu) return run(('%s'):gsub('P', '%s'))",
                            2 + k % 2,
                            json_calls,
                            paths[i]));
        }
    }
}

static bool is_json_call(const struct kv_redis_command *command)
{
    return command->since == 12 &&
           (strstr(json_calls, command->name) || strcmp(command->name, "json.debug|memory") == 0);
}

static void calls_never_change(void **state)
{
    struct pinning *pinning = *state;
    const struct kv_redis_command *command;
    const struct kv_redis_rows *callable;

    for (size_t i = 0; i < sizeof calls / sizeof calls[0]; i++) {
        for (size_t k = 0; k < 2 * (sizeof fixtures / sizeof fixtures[0]); k++) {
            assert_true(run(pinning, RUN_ALL "return run('flushall; %s')", fixtures[k / 2]));
            assert_true(
                run(pinning, RUN_ALL "redis.setresp(%zu) return run('%s')", 2 + k % 2, calls[i]));
        }
    }
    for (size_t i = 0; pinned->version >= 11 && i < sizeof fixtures / sizeof fixtures[0]; i++) {
        assert_true(
            run(pinning, RUN_ALL "return run('flushall; %s; %s')", fixtures[i], calls_since_11));
    }
    callable = &pinning->rig.rig.machine->engine->callable;
    for (size_t row = 0; (command = kv_redis_command_at(row)); row++) {
        if (kv_redis_rows_have(callable, command) && !is_called(command->name) &&
            strcmp(command->name, "swapdb") != 0 && command->called_since != 12 &&
            !is_json_call(command) &&
            !(command->since == 11 && strstr(calls_since_11, command->name))) {
            fail_msg("scripts can call %s: this needs a new machine version, and a call here",
                     command->name);
        }
    }
    if (pinned->version >= 12) {
        count_subscribers(pinning);
        call_json(pinning);
    }
    expect_digest(pinning, pinned->calls);
    assert_true(run(pinning,
                    "assert((redis.pcall('json.del', 'n') == 0) == %s)",
                    pinned->version >= 12 ? "true" : "false"));
    assert_true(run(pinning,
                    "assert((type(redis.pcall('pubsub', 'numpat')) == 'number') == %s)",
                    pinned->version >= 12 ? "true" : "false"));
    assert_true(run(pinning,
                    "local r = redis.pcall('swapdb', 1, 2) assert((r.ok or r.err):find('%s'))",
                    pinned->version >= 11 ? "OK" : "not allowed from script"));
}

static bool is_stopped_by(struct pinning *pinning, const char *script, const char *limit, int n)
{
    (void)run(pinning, "local n = %d; %s", n, script);
    return pinning->rig.reply->code == KV__CODE__TOO_LARGE &&
           strcmp(pinning->rig.reply->hint->limit, limit) == 0;
}

/* Searches the largest `n` with which a script stays within a limit. */
static void find_bound(struct pinning *pinning, const char *script, const char *limit, int exceeds)
{
    int fits = 0;

    assert_false(is_stopped_by(pinning, script, limit, fits));
    assert_true(is_stopped_by(pinning, script, limit, exceeds));
    while (exceeds - fits > 1) {
        const int n = (fits + exceeds) / 2;

        *(is_stopped_by(pinning, script, limit, n) ? &exceeds : &fits) = n;
    }
}

static void bounds_never_move(void **state)
{
    struct pinning *pinning = *state;

    /* The buffer of string.rep() is allocated before any work is counted for it. So the first limit
     * tells whether the buffer has room. */
    EXPECT(&pinning->rig, ADMIN, OK, "config_set { name: 'work-limit' value: %d }", WORK_LIMIT);
    find_bound(pinning, "('x'):rep(n)", "script-memory", KV_LUA_MEMORY_BYTES);
    find_bound(pinning, "for i = 1, n do end", "work-limit", 1000000);
    find_bound(pinning, "for i = 1, n do redis.call('incr', 'n') end", "work-limit", 10000);
    find_bound(pinning,
               "for i = 1, n do cjson.encode({('k' .. i):match('%d+')}) end",
               "work-limit",
               10000);
    if (pinned->version >= 11) {
        EXPECT(&pinning->rig, ADMIN, OK, "config_set { name: 'data-limit' value: 1000000 }");
        find_bound(pinning,
                   "redis.call('zadd', 'z', 1, 'm') redis.call('publish', 'c', 'm') "
                   "return ('x'):rep(n)",
                   "command-memory",
                   KV_LUA_MEMORY_BYTES / 2);
        find_bound(pinning,
                   "local t = {} for i = 1, 500 do t[i], t[-i] = i, i end "
                   "for i = 1, n do t[i / 7] = 1 t[i / 7] = nil end",
                   "work-limit",
                   10000);
    }
    expect_digest(pinning, pinned->bounds);
}

static int open_rig(void **state)
{
    static struct pinning pinning;

    access_rig_open(&pinning.rig, 1);
    pinning.rig.rig.version = pinning.rig.rig.machine->settings.version = pinned->version;
    pinning.digest = 0;
    *state = &pinning;
    return 0;
}

static int close_rig(void **state)
{
    access_rig_close(&((struct pinning *)*state)->rig);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(libraries_never_change, open_rig, close_rig),
        cmocka_unit_test_setup_teardown(calls_never_change, open_rig, close_rig),
        cmocka_unit_test_setup_teardown(bounds_never_move, open_rig, close_rig),
    };
    int n_failed = 0;

    for (size_t i = 0; i < sizeof versions / sizeof versions[0]; i++) {
        pinned = &versions[i];
        n_failed += cmocka_run_group_tests(tests, NULL, NULL);
    }
    return n_failed;
}
