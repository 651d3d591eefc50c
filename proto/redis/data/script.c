/* EVAL, FCALL and SCRIPT. The state machine runs and stores the scripts. */
#include "proto/bytes.h"
#include "proto/redis/command.h"
#include "proto/redis/cursors.h"

#include <ctype.h>

#define NO_SCRIPT "NOSCRIPT No matching script. Please use EVAL."
#define NO_FUNCTION "ERR Function not found"

enum { SHA1_DIGITS = 40, VERBATIM_FORMAT_BYTES = 4 };

/* ---------------------------------------------------------------- running a script */

static bool calls_function(const struct kv_redis_call *call)
{
    return kv_redis_is_variant(call, KV_REDIS_FUNCTION);
}

/* False: answered. */
static bool read_key_count(struct kv_redis_call *call, uint32_t *ret_n)
{
    int64_t n;

    if (calls_function(call) && !kv_int64_parse(call->words[2], &n)) {
        kv_redis_write_error(call->out, "ERR Bad number of keys provided");
        return false;
    }
    if (!kv_redis_integer(call, 2, &n)) {
        return false;
    }
    if (n < 0 || n > (int64_t)call->n_words - 3) {
        kv_redis_write_error(call->out,
                             "ERR Number of keys can't be %s",
                             n < 0 ? "negative" : "greater than number of args");
        return false;
    }
    *ret_n = (uint32_t)n;
    return true;
}

/* Reads "numkeys key ... arg ...". NULL: answered, or a dialog fetches a cursor's place. */
static Kv__Script *ask_script(struct kv_redis_call *call, bool as_read)
{
    const uint32_t n_words = call->n_words - 3;
    ProtobufCBinaryData *words;
    Kv__Script *script;
    uint32_t n_keys;

    if (!read_key_count(call, &n_keys) || kv_redis_fetch_place(call)) {
        return NULL;
    }
    script = kv_redis_ask(call,
                          as_read ? KV__REQUEST__COMMAND_SCRIPT_READ : KV__REQUEST__COMMAND_SCRIPT,
                          &kv__script__descriptor);
    words = script ? kv_redis_alloc(call, (n_words + 1) * sizeof *words) : NULL;
    if (!words) {
        return NULL;
    }
    for (uint32_t i = 0; i < n_words; i++) {
        words[i] = kv_redis_bytes(call, 3 + i);
    }
    script->keys = words;
    script->n_keys = n_keys;
    script->arguments = words + n_keys;
    script->n_arguments = n_words - n_keys;
    script->database = call->database;
    kv_redis_attach_places(call, script);
    return script;
}

static bool is_read_only(const struct kv_redis_call *call)
{
    return kv_redis_has_flag(call->command, KV_REDIS_FLAG_READONLY);
}

/* EVAL_RO goes through the log, so that EVALSHA_RO finds its text. After READONLY it is a read. */
void kv_redis_translate_eval(struct kv_redis_call *call)
{
    Kv__Script *script = ask_script(call, is_read_only(call) && call->client->is_readonly);

    if (script) {
        script->source_case = KV__SCRIPT__SOURCE_TEXT;
        script->text = kv_redis_bytes(call, 1);
        script->read_only = is_read_only(call);
    }
}

static bool is_sha1(struct kv_slice word)
{
    size_t n = 0;

    while (n < word.size && n < SHA1_DIGITS && isxdigit(word.data[n])) {
        n++;
    }
    return n == SHA1_DIGITS && word.size == SHA1_DIGITS;
}

void kv_redis_translate_evalsha(struct kv_redis_call *call)
{
    Kv__Script *script;

    if (!is_sha1(call->words[1])) {
        kv_redis_write_error(call->out, NO_SCRIPT);
        return;
    }
    script = ask_script(call, is_read_only(call));
    if (script) {
        script->source_case = KV__SCRIPT__SOURCE_SHA1;
        script->sha1 = kv_redis_bytes(call, 1);
    }
}

void kv_redis_translate_fcall(struct kv_redis_call *call)
{
    Kv__Script *script;

    if (call->words[1].size == 0 || call->words[1].size > KV_LUA_NAME_BYTES_MAX) {
        kv_redis_write_error(call->out, NO_FUNCTION);
        return;
    }
    script = ask_script(call, is_read_only(call));
    if (script) {
        script->source_case = KV__SCRIPT__SOURCE_FUNCTION;
        script->function = kv_redis_bytes(call, 1);
    }
}

/* The text may be longer than a message of kv_redis_write_error(). */
static void write_line(struct kv_redis_out *out, const char *type, struct kv_slice text)
{
    kv_redis_write_raw(out, kv_slice_str(type));
    kv_redis_write_raw(out, text);
    kv_redis_write_raw(out, kv_slice_str("\r\n"));
}

static void write_verbatim(struct kv_redis_out *out, struct kv_slice text)
{
    char digits[KV_INT64_DIGITS_MAX];

    if (out->protocol < 3) {
        kv_redis_write_bulk(
            out, kv_slice_of(text.data + VERBATIM_FORMAT_BYTES, text.size - VERBATIM_FORMAT_BYTES));
        return;
    }
    write_line(out, "=", kv_slice_of(digits, kv_int64_format((int64_t)text.size, digits)));
    write_line(out, "", text);
}

static void write_value(struct kv_redis_out *out, const Kv__ScriptValue *value)
{
    const struct kv_slice text = kv_slice_of_proto(value->text);

    switch (value->kind) {
    case KV__SCRIPT_KIND__SCRIPT_INTEGER:
        kv_redis_write_integer(out, value->integer);
        break;
    case KV__SCRIPT_KIND__SCRIPT_STRING:
        kv_redis_write_bulk(out, text);
        break;
    case KV__SCRIPT_KIND__SCRIPT_STATUS:
        write_line(out, "+", text);
        break;
    case KV__SCRIPT_KIND__SCRIPT_ERROR:
        write_line(out, "-", text);
        break;
    case KV__SCRIPT_KIND__SCRIPT_ARRAY:
        kv_redis_write_array(out, (size_t)value->integer);
        break;
    case KV__SCRIPT_KIND__SCRIPT_SET:
        kv_redis_write_set(out, (size_t)value->integer);
        break;
    case KV__SCRIPT_KIND__SCRIPT_MAP:
        kv_redis_write_map(out, (size_t)value->integer);
        break;
    case KV__SCRIPT_KIND__SCRIPT_DOUBLE:
        kv_redis_write_double(out, value->number);
        break;
    case KV__SCRIPT_KIND__SCRIPT_BOOLEAN:
        if (out->protocol < 3) {
            kv_redis_write_integer(out, value->integer);
        } else {
            write_line(out, "#", kv_slice_str(value->integer ? "t" : "f"));
        }
        break;
    case KV__SCRIPT_KIND__SCRIPT_BIG_NUMBER:
        if (out->protocol < 3) {
            kv_redis_write_bulk(out, text);
        } else {
            write_line(out, "(", text);
        }
        break;
    case KV__SCRIPT_KIND__SCRIPT_VERBATIM:
        write_verbatim(out, text);
        break;
    default:
        kv_redis_write_nil(out);
    }
}

/* RESP has the order of the values: the head of an array, then its elements. */
void kv_redis_render_eval(const struct kv_redis_call *call,
                          const Kv__Reply *reply,
                          struct kv_redis_out *out)
{
    if (reply->code != KV__CODE__OK) {
        kv_redis_write_error(out, "%s", calls_function(call) ? NO_FUNCTION : NO_SCRIPT);
        return;
    }
    for (size_t i = 0; i < reply->script->n_values; i++) {
        write_value(out, reply->script->values[i]);
    }
}

/* ---------------------------------------------------------------- script */

void kv_redis_translate_script_load(struct kv_redis_call *call)
{
    Kv__ScriptLoad *load =
        kv_redis_ask(call, KV__REQUEST__COMMAND_SCRIPT_LOAD, &kv__script_load__descriptor);

    if (load) {
        load->text = kv_redis_bytes(call, 2);
    }
}

void kv_redis_translate_script_exists(struct kv_redis_call *call)
{
    Kv__ScriptExists *exists =
        kv_redis_ask(call, KV__REQUEST__COMMAND_SCRIPT_EXISTS, &kv__script_exists__descriptor);

    if (!exists || !(exists->sha1s = kv_redis_alloc(call, call->n_words * sizeof *exists->sha1s))) {
        return;
    }
    for (uint32_t i = 2; i < call->n_words; i++) {
        exists->sha1s[exists->n_sha1s++] = kv_redis_bytes(call, i);
    }
}

void kv_redis_render_script_exists(const struct kv_redis_call *call,
                                   const Kv__Reply *reply,
                                   struct kv_redis_out *out)
{
    (void)call;
    kv_redis_write_array(out, reply->script_exists->n_present);
    for (size_t i = 0; i < reply->script_exists->n_present; i++) {
        kv_redis_write_integer(out, reply->script_exists->present[i]);
    }
}

void kv_redis_translate_script_flush(struct kv_redis_call *call)
{
    if (call->n_words > 3 ||
        (call->n_words == 3 && !kv_redis_is(call, 2, "sync") && !kv_redis_is(call, 2, "async"))) {
        kv_redis_write_error(call->out, "ERR SCRIPT FLUSH only support SYNC|ASYNC option");
        return;
    }
    /* The command has no fields, and a lack of memory is answered. */
    (void)!kv_redis_ask(call, KV__REQUEST__COMMAND_SCRIPT_FLUSH, &kv__script_flush__descriptor);
}

/* Also function|kill. A script stops by itself, at the same step on every node. */
void kv_redis_translate_script_kill(struct kv_redis_call *call)
{
    kv_redis_write_error(call->out, "NOTBUSY No scripts in execution right now.");
}

void kv_redis_translate_script_debug(struct kv_redis_call *call)
{
    if (kv_redis_is(call, 2, "no")) {
        kv_redis_write_text(call->out, "OK");
    } else if (kv_redis_is(call, 2, "yes") || kv_redis_is(call, 2, "sync")) {
        kv_redis_write_error(call->out, "ERR kvd has no debugger: a script runs on every node");
    } else {
        kv_redis_write_error(call->out, "ERR Use SCRIPT DEBUG YES/SYNC/NO");
    }
}
