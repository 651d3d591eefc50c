/* What is answered without the store: greetings, and what the connection remembers. */
#include "common/assert.h"
#include "server/front/redis/command.h"

#include <string.h>

void kv_redis_render_none(const struct kv_redis_call *call,
                          const Kv__Reply *reply,
                          struct kv_redis_out *out)
{
    (void)call;
    (void)reply;
    (void)out;
    KV_ASSERT(false); /* the command makes no request */
}

void kv_redis_translate_container(struct kv_redis_call *call)
{
    (void)call;
    KV_ASSERT(false); /* its parts have rows of their own */
}

void kv_redis_translate_ping(struct kv_redis_call *call)
{
    if (call->n_words > 2) {
        kv_redis_write_error(call->out, "ERR wrong number of arguments for 'ping' command");
    } else if (call->client->n_topics > 0 && call->protocol == 2) {
        kv_redis_write_array(call->out, 2);
        kv_redis_write_string(call->out, "pong");
        kv_redis_write_bulk(call->out, call->n_words == 2 ? call->words[1] : kv_slice_str(""));
    } else if (call->n_words == 2) {
        kv_redis_write_bulk(call->out, call->words[1]);
    } else {
        kv_redis_write_text(call->out, "PONG");
    }
}

void kv_redis_translate_echo(struct kv_redis_call *call)
{
    kv_redis_write_bulk(call->out, call->words[1]);
}

void kv_redis_translate_quit(struct kv_redis_call *call)
{
    call->client->closes = true;
    kv_redis_write_text(call->out, "OK");
}

void kv_redis_translate_select(struct kv_redis_call *call)
{
    int64_t database;

    if (!kv_redis_integer(call, 1, &database)) {
        return;
    }
    if (database < 0 || database >= KV_REDIS_DATABASES) {
        kv_redis_write_error(call->out, "ERR DB index is out of range");
        return;
    }
    call->client->database = (uint8_t)database;
    kv_redis_write_text(call->out, "OK");
}

/* ---------------------------------------------------------------- hello */

static void write_hello(struct kv_redis_call *call)
{
    struct kv_redis_out *out = call->out;

    kv_redis_write_map(out, 7);
    kv_redis_write_string(out, "server");
    kv_redis_write_string(out, "redis");
    kv_redis_write_string(out, "version");
    kv_redis_write_string(out, KV_REDIS_VERSION);
    kv_redis_write_string(out, "proto");
    kv_redis_write_integer(out, call->client->protocol);
    kv_redis_write_string(out, "id");
    kv_redis_write_integer(out, (int64_t)call->client->id);
    kv_redis_write_string(out, "mode");
    kv_redis_write_string(out, "standalone");
    kv_redis_write_string(out, "role");
    kv_redis_write_string(out, "master");
    kv_redis_write_string(out, "modules");
    kv_redis_write_array(out, 0);
}

/* kvd has no users: the one of redis that everybody is has any password. */
static bool check_user(struct kv_redis_call *call, uint32_t name)
{
    if (kv_slice_equal(call->words[name], kv_slice_str("default"))) {
        return true;
    }
    kv_redis_write_error(call->out,
                         "WRONGPASS invalid username-password pair or user is disabled.");
    return false;
}

void kv_redis_translate_auth(struct kv_redis_call *call)
{
    if (call->n_words > 3) {
        kv_redis_syntax_error(call);
    } else if (call->n_words == 2) {
        kv_redis_write_error(call->out,
                             "ERR AUTH <password> called without any password configured for the "
                             "default user. Are you sure your configuration is correct?");
    } else if (check_user(call, 1)) {
        kv_redis_write_text(call->out, "OK");
    }
}

/* The words after the version. */
static bool read_hello_options(struct kv_redis_call *call)
{
    for (uint32_t i = 2; i < call->n_words; i++) {
        if (kv_redis_is(call, i, "auth") && i + 2 < call->n_words) {
            if (!check_user(call, i + 1)) {
                return false;
            }
            i += 2;
        } else if (kv_redis_is(call, i, "setname") && i + 1 < call->n_words) {
            if (!kv_redis_set_name(call, ++i, call->client->name)) {
                return false;
            }
        } else {
            kv_redis_write_error(call->out,
                                 "ERR Syntax error in HELLO option '%.*s'",
                                 (int)(call->words[i].size < 128 ? call->words[i].size : 128),
                                 (const char *)call->words[i].data);
            return false;
        }
    }
    return true;
}

void kv_redis_translate_hello(struct kv_redis_call *call)
{
    int64_t version = call->client->protocol;

    if (call->n_words > 1 && !kv_int64_parse(call->words[1], &version)) {
        kv_redis_write_error(call->out, "ERR Protocol version is not an integer or out of range");
        return;
    }
    if (version < 2 || version > 3) {
        kv_redis_write_error(call->out, "NOPROTO unsupported protocol version");
        return;
    }
    if (!read_hello_options(call)) {
        return;
    }
    call->client->protocol = call->protocol = call->out->protocol = (uint8_t)version;
    write_hello(call);
}

/* ---------------------------------------------------------------- reset */

void kv_redis_translate_reset(struct kv_redis_call *call)
{
    struct kv_redis_client *client = call->client;

    kv_redis_forget(client);
    kv_redis_monitor_leave(client);
    client->protocol = 2;
    client->database = 0;
    client->replies = KV_REDIS_REPLIES_ON;
    call->is_silent = false;
    call->is_reset = true;
    client->is_readonly = false;
    client->host->lock(client->host->arg);
    client->name[0] = '\0';
    client->host->unlock(client->host->arg);
    kv_redis_write_text(call->out, "RESET");
}

/* Between the two, reads are answered by this node alone and may be old. */
void kv_redis_translate_readonly(struct kv_redis_call *call)
{
    call->client->is_readonly = true;
    kv_redis_write_text(call->out, "OK");
}

void kv_redis_translate_readwrite(struct kv_redis_call *call)
{
    call->client->is_readonly = false;
    kv_redis_write_text(call->out, "OK");
}
