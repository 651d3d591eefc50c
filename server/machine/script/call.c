/* redis.call(): the words are translated as on the Redis port, the machine runs the request, and
 * the rendered answer becomes a value of Lua. The commands see a host that has nothing of this
 * node. */
#include "server/machine/script/internal.h"

#include "common/assert.h"
#include "common/format.h"
#include "proto/commands.h"
#include "proto/gates.h"
#include "proto/pack.h"
#include "server/machine/script/subscribed.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

enum {
    WORD_STEPS = 2,
    FRACTION_STEPS = 200,  /* to print a number that is no integer */
    RENDERED_PER_STEP = 4, /* steps of kv_redis_out */
    MATCHED_PER_STEP = 64, /* bytes of a pattern times bytes of names, at worst */
};

#define INFO(version)                    \
    "# Server\r\nredis_version:" version \
    "\r\nredis_mode:standalone\r\n\r\n# Replication\r\nrole:master\r\n"
#define NO_WORDS "ERR Please specify at least one argument for this redis lib call"
#define BAD_WORD "ERR Lua redis lib command arguments must be strings or integers"

/* ---------------------------------------------------------------- the host */

static void do_nothing(void *arg)
{
    (void)arg;
}

static uint64_t unix_us(void)
{
    const struct kv_script_engine *engine = kv_script_running();

    engine->outcome->varies = true;
    return engine->run->unix_ms * 1000;
}

static bool has_right(const struct kv_redis_user *user, const struct kv_need *need)
{
    return kv_rights_lack(user->arg, need) == 0;
}

static bool readable_at(const struct kv_redis_user *user, size_t i, Kv__KeyRange *ret_range)
{
    const struct kv_rights *rights = user->arg;

    return kv_spans_range_at(&rights->read_keys, i, ret_range);
}

/* Whether the answer depends on the words and the state alone. A command that waits does not here.
 */
static bool is_callable(const struct kv_redis_command *command)
{
    return kv_redis_has_trait(command, KV_REDIS_IN_SCRIPTS) ||
           (command->needs == KV_REDIS_NEEDS_GRANTS &&
            (!kv_redis_has_flag(command, KV_REDIS_FLAG_NOSCRIPT) ||
             kv_redis_has_flag(command, KV_REDIS_FLAG_BLOCKING)));
}

static bool awaits_replicas(const struct kv_redis_call *call)
{
    return kv_redis_has_trait(call->command, KV_REDIS_AWAITS_REPLICAS) &&
           !kv_redis_is_before(call, KV_REDIS_8_VERSION);
}

void kv_script_init_calls(struct kv_script_engine *engine)
{
    struct kv_redis_host *host = &engine->host;
    const struct kv_redis_command *command;

    host->arg = engine;
    host->lock = host->unlock = do_nothing;
    host->unix_us = unix_us;
    host->has_right = has_right;
    host->readable_at = readable_at;
    host->keep_place = kv_script_keep_place;
    host->find_place = kv_script_find_place;
    host->is_of_machine = true;
    kv_redis_host_init(host);
    engine->client.host = host;
    for (size_t row = 0; (command = kv_redis_command_at(row)); row++) {
        kv_redis_rows_set(&engine->callable, row, is_callable(command));
        kv_redis_rows_set(&engine->running, row, kv_redis_has_trait(command, KV_REDIS_RUNS_SCRIPT));
        kv_redis_rows_set(&engine->writing,
                          row,
                          kv_redis_has_flag(command, KV_REDIS_FLAG_WRITE) ||
                              kv_redis_has_trait(command, KV_REDIS_PUBLISHES));
    }
}

static bool may_call(const struct kv_script_engine *engine, const struct kv_redis_call *call)
{
    return kv_redis_rows_have(&engine->callable, call->command) &&
           !kv_redis_is_before(call, call->command->called_since);
}

/* ---------------------------------------------------------------- the user */

static bool is_denied(const struct kv_script_engine *engine, const struct kv_redis_command *command)
{
    return engine->run->rights && kv_redis_rows_have(&engine->denied, command);
}

/* Otherwise a user could get around "-@scripting" by another protocol. */
static bool may_run_scripts(const struct kv_script_engine *engine)
{
    for (size_t i = 0; i < KV_REDIS_COMMANDS_MAX / 64; i++) {
        if (engine->running.bits[i] & ~engine->denied.bits[i]) {
            return true;
        }
    }
    return false;
}

bool kv_script_begin_calls(struct kv_script_engine *engine)
{
    const struct kv_rights *rights = engine->run->rights;
    struct kv_redis_client *client = &engine->client;

    atomic_store_explicit(&client->protocol, 2, memory_order_relaxed);
    atomic_store_explicit(
        &client->database, (uint8_t)engine->run->command->database, memory_order_relaxed);
    client->users.mode = rights ? KV__AUTH_MODE__AUTH_ON : KV__AUTH_MODE__AUTH_OFF;
    if (!rights) {
        client->user = (struct kv_redis_user){0};
        return true;
    }
    client->user = (struct kv_redis_user){.name = rights->name,
                                          .is_root = rights->is_root,
                                          .rules = rights->redis_rules,
                                          .arg = (void *)(uintptr_t)rights};
    if (strcmp(engine->rules, rights->redis_rules) != 0) {
        (void)snprintf(engine->rules, sizeof engine->rules, "%s", rights->redis_rules);
        kv_redis_rules_deny(&engine->host, engine->rules, &engine->denied);
    }
    return may_run_scripts(engine);
}

/* ---------------------------------------------------------------- from the stack to a request */

static struct kv_slice format_number(struct kv_arena *arena, double number)
{
    char *text;

    if (isnan(number)) {
        return kv_slice_str("nan");
    }
    text = kv_script_alloc(arena, NULL, KV_REDIS_DOUBLE_BYTES);
    if (number > -0x1p62 && number < 0x1p62 && number == (double)(int64_t)number) {
        return kv_slice_of(text, kv_int64_format((int64_t)number, text));
    }
    kv_lua_charge(FRACTION_STEPS);
    return kv_slice_of(text, kv_redis_format_double(text, number));
}

static uint64_t room_of(const struct kv_held *held)
{
    return held->max_bytes > kv_held_bytes(held) ? held->max_bytes - kv_held_bytes(held) : 1;
}

/* Makes a call of the stack. Returns the error; NULL: none. */
static const char *
begin_call(lua_State *lua, struct kv_redis_out *out, struct kv_redis_call *ret_call)
{
    struct kv_script_engine *engine = kv_script_running();
    const int n = lua_gettop(lua);
    struct kv_arena *arena;
    struct kv_slice *words;
    uint64_t bytes = 0;

    if (!engine->run) {
        return "ERR a library cannot call commands while it is loaded";
    }
    arena = engine->run->arena;
    kv_script_forget_call(engine, arena);
    kv_buf_clear(&engine->answer);
    engine->lacks_cursor = false;
    words = kv_script_alloc(arena, NULL, (size_t)n * sizeof *words);
    for (int i = 0; i < n; i++) {
        const int type = lua_type(lua, i + 1);

        if (type != LUA_TSTRING && type != LUA_TNUMBER) {
            return BAD_WORD;
        }
        words[i] = type == LUA_TSTRING ? kv_script_slice(lua, i + 1)
                                       : format_number(arena, lua_tonumber(lua, i + 1));
        bytes += words[i].size;
    }
    if (bytes > KV_REQUEST_BYTES_MAX) {
        kv_script_exceed("request-bytes", KV_REQUEST_BYTES_MAX, "a call has too many bytes");
    }
    kv_lua_charge((uint64_t)n * WORD_STEPS + bytes / KV_LUA_STEP_BYTES);
    *out = (struct kv_redis_out){.to = &engine->answer,
                                 .protocol = engine->client.protocol,
                                 .room_bytes = room_of(engine->run->held)};
    *ret_call = (struct kv_redis_call){.words = words,
                                       .n_words = (uint32_t)n,
                                       .host = &engine->host,
                                       .version = kv_lua_version(),
                                       .protocol = out->protocol,
                                       .database = engine->client.database,
                                       .arena = arena,
                                       .client = &engine->client,
                                       .out = out};
    return n > 0 ? NULL : NO_WORDS;
}

/* Of a call whose row was not found: whether only the number of its words is wrong. */
static bool is_known(const struct kv_redis_call *call)
{
    return call->command && (!kv_redis_has_parts(call->command) || call->n_words == 1);
}

/* Finds the command, and checks that the script may call it. Returns the error; NULL: none. */
static const char *admit(lua_State *lua, struct kv_redis_call *call)
{
    const struct kv_script_engine *engine = kv_script_running();

    if (!kv_redis_find_row(call)) {
        return is_known(call) ? "ERR Wrong number of args calling Redis command from script"
                              : "ERR Unknown Redis command called from script";
    }
    if (!may_call(engine, call) && !awaits_replicas(call)) {
        return "ERR This Redis command is not allowed from script";
    }
    if (is_denied(engine, call->command)) {
        return lua_pushfstring(lua,
                               "NOPERM this user has no permissions to run the '%s' command",
                               call->command->name);
    }
    if (engine->run->is_read_only && kv_redis_rows_have(&engine->writing, call->command)) {
        return "ERR Write commands are not allowed from read-only scripts.";
    }
    return NULL;
}

/* INFO tells of a node. Scripts ask it for the version. WAIT cannot wait here, and counts no
 * replica: the nodes know of different ones. */
static void translate(struct kv_redis_call *call)
{
    if (call->command->translate == kv_redis_translate_info) {
        kv_redis_write_verbatim(call->out,
                                kv_slice_str(kv_redis_is_before(call, KV_REDIS_8_VERSION)
                                                 ? INFO(KV_SCRIPT_REDIS_VERSION)
                                                 : INFO(KV_SCRIPT_REDIS_VERSION_11)));
    } else if (awaits_replicas(call)) {
        kv_redis_write_raw(call->out,
                           kv_slice_str(call->n_words == 3 ? ":0\r\n" : "*2\r\n:0\r\n:0\r\n"));
    } else {
        call->command->translate(call);
    }
}

/* ---------------------------------------------------------------- from the request to a value */

/* KEYS and the walks match a pattern while they render. */
static void charge_matching(const struct kv_redis_call *call, const Kv__Reply *reply)
{
    const bool is_keys = call->command->translate == kv_redis_translate_keys;
    const bool matches =
        is_keys || (call->n_words > 3 && kv_redis_has_trait(call->command, KV_REDIS_WALKS));

    for (uint32_t i = 1; matches && i < call->n_words; i++) {
        if (is_keys || kv_redis_is(call, i - 1, "match")) {
            kv_lua_charge(call->words[i].size * kv_proto_size(&reply->base) / MATCHED_PER_STEP);
        }
    }
}

static const char *text_of(Kv__Code code)
{
    switch (code) {
    case KV__CODE__INVALID:
        return "a key is empty, or an argument is not valid";
    case KV__CODE__UNSUPPORTED:
        return "the command needs a newer version of the cluster: kvctl cluster upgrade";
    case KV__CODE__OUT_OF_BOUNDS:
        return "a number or a time is out of range";
    case KV__CODE__TOO_LARGE:
        return "a key, a value or the command is too large";
    case KV__CODE__PERMISSION:
        return "this user lacks a right that the command needs";
    case KV__CODE__QUOTA:
        return "the write would exceed a quota";
    default:
        return "the command is refused";
    }
}

/* A script can store the error that it gets. The machine's own messages may change with each
 * release, so a script gets a fixed text for the code. */
static void render_failure(struct kv_redis_call *call, const Kv__Reply *reply)
{
    const char *limit = reply->hint ? reply->hint->limit : "";
    Kv__Reply worded = *reply;
    char text[KV_ERROR_MESSAGE_SIZE];

    kv_format(text, sizeof text, limit[0] ? "%s (%s)" : "%s%s", text_of(reply->code), limit);
    worded.message = text;
    kv_redis_render(call, &worded, call->out);
}

static void execute(struct kv_script_engine *engine, struct kv_redis_call *call)
{
    const Kv__Reply *reply = NULL;

    kv_command_wait_not(call->request);
    if (!(kv_command_flags(call->request) & KV_IN_TXN) ||
        (engine->run->is_read_only && kv_command_writes(call->request))) {
        kv_redis_write_error(call->out, "ERR This Redis command is not allowed from script");
        return;
    }
    engine->status = engine->run->ops->execute(engine->run->arg, call->request, &reply);
    kv_lua_vm_resume(engine->vm);
    if (engine->status != 0) {
        kv_lua_cancel();
    }
    if (reply->code != KV__CODE__OK) {
        render_failure(call, reply);
        call->has_run = reply->code != KV__CODE__NO_SPACE && reply->code != KV__CODE__PERMISSION;
        return;
    }
    if (reply->result_case == KV__REPLY__RESULT_PUBLISH) {
        const uint64_t n = reply->publish->receivers;

        kv_redis_write_integer(call->out,
                               n > 0 ? (int64_t)n
                                     : kv_subscribed_has(engine->run->subscribed, call->words[1]));
        return;
    }
    charge_matching(call, reply);
    kv_redis_render(call, reply, call->out);
    /* The answer has all their bytes, and Lua will have them once more. */
    kv_copies_rewind(engine->run->copies, engine->run->copies_mark);
}

static void report_limit(struct kv_script_engine *engine)
{
    const size_t start = sizeof "-ERR " - 1, end = engine->answer.size - 2;

    engine->status = engine->run->ops->refused(
        engine->run->arg, kv_slice_of(engine->answer.data + start, end - start));
    if (engine->status != 0) {
        kv_lua_cancel();
    }
}

static void
trace(struct kv_script_engine *engine, const struct kv_redis_call *call, struct kv_slice error)
{
    if (engine->run->observer) {
        kv_redis_trace_add(&engine->trace, engine->run->observer, call, error);
    }
}

bool kv_script_call(lua_State *lua)
{
    struct kv_script_engine *engine = kv_script_running();
    struct kv_redis_call call;
    struct kv_redis_out out;
    const char *error = begin_call(lua, &out, &call);
    bool is_error;

    if (error) {
        kv_script_push_error(lua, error);
        return false;
    }
    error = admit(lua, &call);
    if (!error) {
        call.has_run = true;
        translate(&call);
        error = engine->lacks_cursor ? "ERR invalid cursor: no recent script has got it" : NULL;
    }
    kv_lua_vm_resume(engine->vm);
    if (error) {
        trace(engine, &call, kv_slice_str(error));
        kv_script_push_error(lua, error);
        return false;
    }
    if (call.request && !out.lacks_room) {
        execute(engine, &call);
        kv_lua_vm_resume(engine->vm);
    }
    if (out.lacks_room) {
        kv_script_exceed_allowance();
    }
    if (out.status == KV_NO_MEMORY) {
        kv_out_of_memory("a script");
    }
    if (out.status != 0) {
        kv_script_exceed("script-memory", KV_LUA_MEMORY_BYTES, "an answer has too many bytes");
    }
    if (call.meets_limit && kv_lua_version() >= KV_SINCE_WHOLE_MULTI) {
        report_limit(engine);
    }
    is_error = engine->answer.data[0] == '-';
    trace(engine,
          &call,
          kv_slice_of(engine->answer.data + 1, is_error ? engine->answer.size - 1 : 0));
    kv_lua_charge(out.steps / RENDERED_PER_STEP + engine->answer.size / KV_LUA_STEP_BYTES);
    kv_script_hold(&engine->run->held->scratch_bytes, engine->answer.size);
    if (kv_lua_version() >= 11) {
        lua_settop(lua, 0); /* the words may fill the stack */
    }
    kv_script_push_answer(lua, kv_slice_of(engine->answer.data, engine->answer.size));
    kv_script_forget_call(engine, call.arena);
    return !is_error;
}

/* ---------------------------------------------------------------- redis.acl_check_cmd */

static int lacks_right(void *arg, const struct kv_need *need)
{
    return need->rights != 0 && kv_rights_lack(arg, need) != 0;
}

int kv_script_acl_check_cmd(lua_State *lua)
{
    struct kv_script_engine *engine = kv_script_running();
    struct kv_redis_call call;
    struct kv_redis_out out;
    const char *error = begin_call(lua, &out, &call);
    const struct kv_redis_user *user = &engine->client.user;
    bool has_words, may;

    if (error) {
        return kv_script_raise(lua, error);
    }
    has_words = kv_redis_find_row(&call);
    kv_lua_vm_resume(engine->vm);
    if (!has_words && !is_known(&call)) {
        return kv_script_raise(lua, "ERR Invalid command passed to redis.acl_check_cmd()");
    }
    may = !is_denied(engine, call.command);
    if (may && user->name && !user->is_root) {
        /* These commands needed `operate` in the releases, and the answer is replicated. */
        const enum kv_redis_needs needs = kv_redis_has_trait(call.command, KV_REDIS_TRANSFERS_RDB)
                                              ? KV_REDIS_NEEDS_OPERATE
                                              : call.command->needs;

        if (has_words && needs == KV_REDIS_NEEDS_GRANTS && may_call(engine, &call)) {
            translate(&call);
            kv_lua_vm_resume(engine->vm);
            kv_lua_charge(out.steps / RENDERED_PER_STEP);
        }
        may = needs != KV_REDIS_NEEDS_ROOT &&
              (needs != KV_REDIS_NEEDS_OPERATE || engine->run->rights->operates) &&
              (!call.request || kv_command_needs(call.request, lacks_right, user->arg) == 0);
    }
    lua_pushboolean(lua, may);
    return 1;
}
