/* What is answered without the store: greetings, and what the connection remembers. */
#include "common/assert.h"
#include "proto/redis/access.h"
#include "proto/redis/shards.h"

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
    if (!kv_redis_route_database(call, database)) {
        return;
    }
    call->client->database = (uint8_t)database;
    kv_redis_write_text(call->out, "OK");
}

/* ---------------------------------------------------------------- auth, hello */

static void write_hello(struct kv_redis_call *call)
{
    struct kv_redis_out *out = call->out;
    struct kv_redis_node master;

    kv_redis_write_map(out, 7);
    kv_redis_write_string(out, "server");
    kv_redis_write_string(out, "redis");
    kv_redis_write_string(out, "version");
    kv_redis_write_string(out, call->client->version);
    kv_redis_write_string(out, "proto");
    kv_redis_write_integer(out, call->client->protocol);
    kv_redis_write_string(out, "id");
    kv_redis_write_integer(out, (int64_t)call->client->id);
    kv_redis_write_string(out, "mode");
    kv_redis_write_string(out, kv_redis_mode_name(call));
    kv_redis_write_string(out, "role");
    kv_redis_write_string(out, kv_redis_find_master(call, &master) ? "replica" : "master");
    kv_redis_write_string(out, "modules");
    kv_redis_write_array(out, 0);
}

static bool is_default(const struct kv_redis_call *call, uint32_t word)
{
    return kv_slice_equal(call->words[word], kv_slice_str(KV_REDIS_DEFAULT));
}

bool kv_redis_logs_in(const struct kv_redis_call *call)
{
    const bool is_hello = kv_redis_has_trait(call->command, KV_REDIS_GREETS);

    for (uint32_t i = 2; is_hello && i < call->n_words; i++) {
        if (kv_redis_is(call, i, "auth")) {
            return true;
        }
    }
    return kv_redis_has_trait(call->command, KV_REDIS_LOGS_IN);
}

/* The words after the version. Sets call->options to the word with the user's name; 0: none. */
static bool check_hello_options(struct kv_redis_call *call)
{
    for (uint32_t i = 2; i < call->n_words; i++) {
        if (kv_redis_is(call, i, "auth") && i + 2 < call->n_words) {
            call->options = i + 1;
            i += 2;
        } else if (kv_redis_is(call, i, "setname") && i + 1 < call->n_words) {
            i++;
        } else {
            /* A word after a password may be the rest of it. */
            const struct kv_slice word =
                call->options ? kv_slice_str("(redacted)") : call->words[i];

            kv_redis_write_error(call->out,
                                 "ERR Syntax error in HELLO option '%.*s'",
                                 (int)(word.size < 128 ? word.size : 128),
                                 (const char *)word.data);
            return false;
        }
    }
    return true;
}

static void finish_hello(struct kv_redis_call *call)
{
    for (uint32_t i = 2; i < call->n_words; i += kv_redis_is(call, i, "auth") ? 3 : 2) {
        if (kv_redis_is(call, i, "setname") &&
            !kv_redis_set_name(call, i + 1, call->client->name)) {
            return;
        }
    }
    if (call->n_words > 1) {
        call->client->protocol = call->protocol = call->out->protocol =
            kv_redis_is(call, 1, "3") ? 3 : 2;
    }
    write_hello(call);
}

static void accept_login(struct kv_redis_call *call)
{
    if (kv_redis_has_trait(call->command, KV_REDIS_GREETS)) {
        finish_hello(call);
    } else {
        kv_redis_write_text(call->out, "OK");
    }
}

/* call->memo is the user's name, or NULL for `default`. */
static const char *name_of_login(const struct kv_redis_call *call)
{
    return call->memo ? call->memo : KV_REDIS_DEFAULT;
}

static void after_login(struct kv_redis_call *call, const Kv__Reply *reply)
{
    if (reply->code == KV__CODE__OK) {
        accept_login(call);
    } else if (reply->code == KV__CODE__UNAUTHENTICATED) {
        kv_redis_note_wrong_password(call, name_of_login(call));
        kv_redis_write_error(call->out,
                             "WRONGPASS invalid username-password pair or user is disabled.");
    } else {
        kv_redis_write_failure(call, reply, call->out);
    }
    /* A wrong name may be the password. */
    if (call->memo) {
        memset(call->memo, 0, strlen(call->memo));
    }
}

/* name: the word with the user's name; 0: the user is `default`. */
static void log_in(struct kv_redis_call *call, uint32_t name, uint32_t password)
{
    Kv__Login *login;

    if (name && is_default(call, name) && !call->client->users.default_is_closed) {
        call->logs_out = true;
        accept_login(call);
        return;
    }
    login =
        kv_redis_ask_step(call, KV__REQUEST__COMMAND_LOGIN, &kv__login__descriptor, after_login);
    if (login) {
        call->memo = name ? kv_redis_string(call, name) : NULL;
        login->user = (char *)(uintptr_t)name_of_login(call);
        login->password = kv_redis_bytes(call, password);
    }
}

void kv_redis_translate_auth(struct kv_redis_call *call)
{
    if (call->n_words > 3) {
        kv_redis_syntax_error(call);
    } else if (call->n_words == 2 && !call->client->users.default_is_closed) {
        kv_redis_write_error(call->out,
                             "ERR AUTH <password> called without any password configured for the "
                             "default user. Are you sure your configuration is correct?");
    } else {
        log_in(call, call->n_words - 2, call->n_words - 1);
    }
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
    if (!check_hello_options(call)) {
        return;
    }
    if (call->options) {
        log_in(call, call->options, call->options + 1);
    } else if (call->client->users.are_loading) {
        kv_redis_write_error(call->out, KV_REDIS_LOADING);
    } else if (call->client->is_stranger) {
        call->is_denied = true;
        kv_redis_write_error(call->out,
                             "NOAUTH HELLO must be called with the client already authenticated, "
                             "otherwise the HELLO AUTH <user> <pass> option can be used to "
                             "authenticate the client and select the RESP protocol version at the "
                             "same time");
    } else {
        finish_hello(call);
    }
}

/* ---------------------------------------------------------------- reset */

void kv_redis_translate_reset(struct kv_redis_call *call)
{
    struct kv_redis_client *client = call->client;

    /* A subscriber's RESET pauses once, so that its connection can finish the earlier commands. */
    call->is_reset = true;
    call->is_partial = !call->is_partial && client->n_topics > 0;
    if (call->is_partial) {
        return;
    }
    kv_redis_forget(client);
    kv_redis_monitor_leave(client);
    kv_redis_tracking_end(client);
    client->protocol = 2;
    client->database = 0;
    client->replies = KV_REDIS_REPLIES_ON;
    call->is_silent = false;
    call->logs_out = true;
    client->is_readonly = false;
    client->host->lock(client->host->arg);
    client->name[0] = '\0';
    client->host->unlock(client->host->arg);
    if (client->host->show) {
        client->host->show(client);
    }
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
