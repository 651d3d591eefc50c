/* Random scripts and libraries. Their results and writes depend on whatever could differ between
 * nodes or replays: the order of tables, random numbers, the collector, and the step at which a
 * script is stopped. The checks of states and answers then find each difference. */
#include "tests/sim/world/sim.h"

#include "common/assert.h"
#include "common/math/sha1.h"
#include "tests/support/c/allocate.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum { TEXT_BYTES = 4096, STATEMENTS_MAX = 5, SHARED_SCRIPTS = 6, LIBRARIES = 2 };

/* In a statement, `n` is a number from the arguments and `x` sums up what the script has seen.
 * `key(type)` names a key of sim_types.c. */
static const char prologue[] =
    "local x, n = 0, tonumber(args[1]) or 1 "
    "local function see(v) for b in cjson.encode({v}):gmatch('.') do x = (x * 31 + b:byte()) %% "
    "1000003 end end "
    "local function first(t) return select(2, next(t)) end "
    "local function key(type) return '%sa/' .. type .. '/' .. (args[2] or ''):sub(1, 3) end\n";

static const char *const computing[] = {
    "local t = {} for i = 1, n do t[{}] = i end for _, v in pairs(t) do see(v) end",
    "local t = {} for i = 1, n do t[function() end] = i t[i / 3] = i end see(first(t))",
    "local t = {} for i = 1, n do t[coroutine.create(see)] = i t['k' .. i] = i end see(first(t))",
    "local t = setmetatable({}, {__mode = 'k'}) for i = 1, 30 * n do t[{}] = i end see(first(t))",
    "see({tostring({}), tostring(see), collectgarbage('count')})",
    "collectgarbage() see(gcinfo())",
    "see({math.sin(n), n ^ 0.3, math.log(n + 1), (n * 1e17) % 0.7, tostring(0 / 0)})",
    "see(('item 12, item 345'):rep(n):gsub('(%a+) (%d+)', '%2=%1'):sub(-20))",
    "see(cmsgpack.unpack(cmsgpack.pack({n, {a = x, b = cjson.decode('[1.5]')}})))",
    "see({struct.unpack('>Hs', struct.pack('>Hs', bit.bxor(x, n), 'text'))})",
    "see(select(2, pcall(function() return args.none.field end)))",
    "see(loadstring('return ' .. n .. ' % 7')())",
    "see(redis.pcall('GET', key('t')))",
    "see(redis.pcall('HGETALL', key('h')))",
    "see(redis.pcall('LRANGE', key('l'), 0, 3))",
    "see(redis.pcall('ZRANGE', key('z'), 0, 3, 'WITHSCORES'))",
    "redis.setresp(3) see(redis.pcall('SMEMBERS', key('s')))",
    "see(redis.pcall('JSON.RESP', key('t'), '$'))",
    "see(redis.pcall('NOSUCH'))",
};

/* A read is answered outside of the log, so it has no seed and time that a replay would know. */
static const char *const writing[] = {
    "see({math.random(), math.random(n + 1)})",
    "see(redis.call('TIME'))",
    "see(redis.pcall('SRANDMEMBER', key('s')))",
    "see(redis.pcall('SPOP', key('s')))",
    "redis.call('SET', key('t'), x)",
    "redis.pcall('APPEND', key('t'), math.random(9))",
    "see(redis.call('INCRBY', key('c'), n))",
    "redis.call('HSET', key('h'), 'e' .. n, x)",
    "for i = 1, n do redis.pcall('RPUSH', key('l'), x + i) end",
    "see(redis.pcall('JSON.NUMMULTBY', key('t'), '$', n / 7))",
    "see(redis.pcall('JSON.MERGE', key('t'), '$', cjson.encode({a = {n, x}, b = x})))",
    "see(redis.pcall('LPOP', key('l')))",
    "redis.call('SADD', key('s'), 'e' .. x % 9, 'e' .. n)",
    "redis.call('ZADD', key('z'), x / 7, 'e' .. n)",
    "redis.call('DEL', key('l'), key('h'))",
    "redis.pcall('RENAME', key('t'), key('c'))",
    "see(redis.pcall('HSETEX', key('h'), 'FNX', 'KEEPTTL', 'FIELDS', 1, 'e' .. n, x))",
    "see(redis.pcall('HGETDEL', key('h'), 'FIELDS', 2, 'e' .. n, 'e' .. x % 9))",
    "see(redis.pcall('MSETEX', 2, key('t'), x, key('c'), n, 'XX', 'KEEPTTL'))",
};

static const char *const failing[] = {
    "error('failed at ' .. x)",
    "error({err = 'MINE ' .. x})",
    "redis.call('HINCRBY', key('l'), 'f', 'x')",
    "unknown = 1",
    "local function f() return 1 + f() end f()",
    "pcall(string.rep, 'x', 1e9)",
    "(",
};

/* With a low limit of work these are stopped, or end just before it. */
static const char *const laborious[] = {
    "for i = 1, 5 * n do pcall(see, x) end",
    "for i = 1, 200 * n do x = x + i % 3 end",
    "see(('a'):rep(n):find('.-.-.-b'))",
    "for i = 1, 4 * n do redis.pcall('EXISTS', key('t')) end",
};

struct writer {
    struct sim *sim;
    uint64_t
        shared; /* not 0: the state of a generator, so that other requests have the same text */
    char *text;
    size_t size;
};

static uint64_t pick(struct writer *writer, uint64_t below)
{
    if (writer->shared == 0) {
        return sim_random(writer->sim, SIM_RANDOM_TYPES, below);
    }
    writer->shared = writer->shared * UINT64_C(6364136223846793005) + 1442695040888963407;
    return (writer->shared >> 33) % below;
}

#define ONE_OF(writer, list) (list)[pick(writer, sizeof(list) / sizeof(list)[0])]

static void KV_PRINTF(2, 3) add(struct writer *writer, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    writer->size += (size_t)vsnprintf(
        writer->text + writer->size, TEXT_BYTES - writer->size, format, arguments);
    va_end(arguments);
    KV_ASSERT(writer->size < TEXT_BYTES);
}

/* Returns what was added after the first `from` bytes. */
static ProtobufCBinaryData take(struct writer *writer, size_t from)
{
    return (ProtobufCBinaryData){writer->size - from, (uint8_t *)writer->text + from};
}

static void add_body(struct writer *writer, bool is_write)
{
    add(writer, prologue, writer->sim->tag);
    for (uint64_t left = 1 + pick(writer, STATEMENTS_MAX); left > 0; left--) {
        const uint64_t kind = pick(writer, 100);

        add(writer,
            "do %s end\n",
            kind < 4                ? ONE_OF(writer, failing)
            : kind < 14             ? ONE_OF(writer, laborious)
            : kind < 60 && is_write ? ONE_OF(writer, writing)
                                    : ONE_OF(writer, computing));
    }
    add(writer,
        "%sreturn {x, tostring(x / 3)}\n",
        is_write ? "if n % 4 > 0 then redis.pcall('SET', key('t'), x) end " : "");
}

/* One of a few texts, which many requests load, name and run. */
static ProtobufCBinaryData script_text(struct writer *writer, bool is_write, bool is_shared)
{
    const size_t from = writer->size;

    writer->shared = is_shared ? 1 + 2 * pick(writer, SHARED_SCRIPTS / 2) + is_write : 0;
    add(writer, "local args = ARGV ");
    add_body(writer, is_write);
    writer->shared = 0;
    return take(writer, from);
}

static ProtobufCBinaryData shared_sha1(struct writer *writer, bool is_write)
{
    const ProtobufCBinaryData text = script_text(writer, is_write, true);
    const size_t from = writer->size;
    char digits[KV_SHA1_DIGITS + 1];

    kv_sha1_hex(kv_slice_of(text.data, text.len), digits);
    add(writer, "%s", digits);
    return take(writer, from);
}

static ProtobufCBinaryData numbered(struct writer *writer, const char *name, uint64_t below)
{
    const size_t from = writer->size;

    add(writer, "%s%" PRIu64, name, pick(writer, below));
    return take(writer, from);
}

static void
draft_run(struct writer *writer, struct kv_arena *arena, bool is_write, Kv__Script *script)
{
    const uint64_t source = pick(writer, 10);

    if (source < 2) {
        script->source_case = KV__SCRIPT__SOURCE_FUNCTION;
        script->function = numbered(writer, is_write ? "write" : "read", LIBRARIES);
    } else if (source < 4) {
        script->source_case = KV__SCRIPT__SOURCE_SHA1;
        script->sha1 = shared_sha1(writer, is_write);
    } else {
        script->source_case = KV__SCRIPT__SOURCE_TEXT;
        script->text = script_text(writer, is_write, source < 6);
    }
    script->read_only = pick(writer, 20) == 0;
    script->n_arguments = 2;
    script->arguments = kv_test_alloc(arena, 2 * sizeof *script->arguments);
    script->arguments[0] = numbered(writer, "", 40);
    script->arguments[1] = numbered(writer, "", writer->sim->profile.type_keys);
}

/* The body of a library makes objects, which its functions then find in the image. */
static ProtobufCBinaryData library_text(struct writer *writer)
{
    const uint64_t number = pick(writer, LIBRARIES);

    add(writer,
        "#!lua name=library%" PRIu64 "\nlocal made = {[{}] = 1, [{}] = 2, [{}] = 3}\n",
        number);
    add(writer,
        "redis.register_function('write%" PRIu64
        "', function(_, args) made[{}] = 4 args[1] = select(2, next(made)) ",
        number);
    add_body(writer, true);
    add(writer,
        "end) redis.register_function{function_name = 'read%" PRIu64
        "', flags = {'no-writes'}, callback = function(_, args) ",
        number);
    add_body(writer, false);
    add(writer, "end}");
    return take(writer, 0);
}

void sim_scripts_draft(struct sim *sim, struct kv_arena *arena, Kv__Request *request)
{
    struct writer writer;
    ProtobufCBinaryData *one;

    if (request->command_case < KV__REQUEST__COMMAND_SCRIPT ||
        request->command_case > KV__REQUEST__COMMAND_LIBRARY_LIST) {
        return;
    }
    writer = (struct writer){.sim = sim, .text = kv_test_alloc(arena, TEXT_BYTES)};
    one = kv_test_alloc(arena, sizeof *one);
    switch (request->command_case) {
    case KV__REQUEST__COMMAND_SCRIPT:
    case KV__REQUEST__COMMAND_SCRIPT_READ:
        kv__script__init(request->script);
        /* A Script that only reads is a no-op. */
        draft_run(&writer,
                  arena,
                  request->command_case == KV__REQUEST__COMMAND_SCRIPT && pick(&writer, 4) > 0,
                  request->script);
        break;
    case KV__REQUEST__COMMAND_SCRIPT_LOAD:
        request->script_load->text = script_text(&writer, pick(&writer, 2) == 0, true);
        break;
    case KV__REQUEST__COMMAND_SCRIPT_EXISTS:
        *one = shared_sha1(&writer, true);
        request->script_exists->n_sha1s = 1;
        request->script_exists->sha1s = one;
        break;
    case KV__REQUEST__COMMAND_LIBRARY_LOAD:
        *one = library_text(&writer);
        request->library_load->n_texts = 1;
        request->library_load->texts = one;
        request->library_load->replace = pick(&writer, 4) > 0;
        break;
    case KV__REQUEST__COMMAND_LIBRARY_DELETE:
        request->library_delete->name = request->library_delete->all
                                            ? (ProtobufCBinaryData){0}
                                            : numbered(&writer, "library", LIBRARIES);
        break;
    case KV__REQUEST__COMMAND_LIBRARY_LIST:
        request->library_list->pattern = (ProtobufCBinaryData){0};
        break;
    default:
        break;
    }
}
