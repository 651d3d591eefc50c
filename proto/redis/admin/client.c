/* The life of a client, what it says of itself, and CLIENT PAUSE. */
#include "proto/redis/access.h"

#include <string.h>

void kv_redis_client_init(struct kv_redis_client *client, struct kv_redis_host *host, uint64_t id)
{
    *client = (struct kv_redis_client){
        .id = id, .host = host, .protocol = 2, .version = KV_REDIS_VERSION};
    kv_buf_init(&client->queued, KV_REDIS_QUEUED_BYTES_MIN);
    kv_buf_init(&client->watched, KV_REDIS_WATCHED_BYTES_MAX);
    kv_buf_init(&client->monitored, KV_REDIS_MONITOR_BYTES_MAX);
    kv_buf_init(&client->listed, KV_CONNECTION_OUT_BYTES_MAX / 2);
    strcpy(client->user_name, KV_REDIS_DEFAULT);
    client->opened_ns = host->now_ns();
    client->spoke_ns = client->opened_ns;
    host->lock(host->arg);
    kv_dlist_prepend(&host->clients, &client->link);
    host->unlock(host->arg);
}

void kv_redis_client_deinit(struct kv_redis_client *client)
{
    struct kv_redis_host *host = client->host;

    kv_redis_monitor_leave(client);
    kv_redis_tracking_leave(client);
    host->lock(host->arg);
    kv_dlist_remove(&host->clients, &client->link);
    host->unlock(host->arg);
    kv_buf_deinit(&client->queued);
    kv_buf_deinit(&client->watched);
    kv_buf_deinit(&client->listed);
}

/* ---------------------------------------------------------------- names */

bool kv_redis_set_name(struct kv_redis_call *call, uint32_t word, char *name)
{
    const struct kv_slice given = call->words[word];
    const bool is_name = name == call->client->name;

    for (size_t i = 0; i < given.size; i++) {
        if (given.data[i] < '!' || given.data[i] > '~') {
            kv_redis_write_error(call->out,
                                 "ERR %s cannot contain spaces, newlines or special characters.",
                                 is_name                         ? "Client names"
                                 : name == call->client->library ? "lib-name"
                                                                 : "lib-ver");
            return false;
        }
    }
    if (given.size > KV_NAME_BYTES_MAX) {
        kv_redis_write_error(
            call->out, "ERR Client names have at most %u bytes", KV_NAME_BYTES_MAX);
        return false;
    }
    call->host->lock(call->host->arg);
    memcpy(name, given.data, given.size);
    name[given.size] = '\0';
    call->host->unlock(call->host->arg);
    if (is_name && call->host->show) {
        call->host->show(call->client);
    }
    return true;
}

void kv_redis_translate_client_setname(struct kv_redis_call *call)
{
    if (kv_redis_set_name(call, 2, call->client->name)) {
        kv_redis_write_text(call->out, "OK");
    }
}

void kv_redis_translate_client_getname(struct kv_redis_call *call)
{
    if (call->client->name[0] != '\0') {
        kv_redis_write_string(call->out, call->client->name);
    } else {
        kv_redis_write_nil(call->out);
    }
}

void kv_redis_translate_client_setinfo(struct kv_redis_call *call)
{
    struct kv_redis_client *client = call->client;
    char *name = kv_redis_is(call, 2, "lib-name")  ? client->library
                 : kv_redis_is(call, 2, "lib-ver") ? client->library_version
                                                   : NULL;

    if (!name) {
        kv_redis_write_error(call->out,
                             "ERR Unrecognized option '%.*s'",
                             (int)(call->words[2].size < 128 ? call->words[2].size : 128),
                             (const char *)call->words[2].data);
    } else if (kv_redis_set_name(call, 3, name)) {
        kv_redis_write_text(call->out, "OK");
    }
}

/* Each node serves all commands, so only the filter CAPA looks at this. */
void kv_redis_translate_client_capa(struct kv_redis_call *call)
{
    for (uint32_t i = 2; i < call->n_words; i++) {
        if (kv_redis_is(call, i, "redirect")) {
            call->client->takes_redirects = true;
        }
    }
    kv_redis_write_text(call->out, "OK");
}

void kv_redis_translate_client_reply(struct kv_redis_call *call)
{
    enum kv_redis_replies *replies = &call->client->replies;

    if (kv_redis_is(call, 2, "on")) {
        *replies = KV_REDIS_REPLIES_ON;
    } else if (kv_redis_is(call, 2, "off")) {
        *replies = KV_REDIS_REPLIES_OFF;
    } else if (!kv_redis_is(call, 2, "skip")) {
        kv_redis_syntax_error(call);
        return;
    } else if (*replies == KV_REDIS_REPLIES_ON) {
        *replies = KV_REDIS_REPLIES_SKIP;
    }
    call->is_silent = *replies != KV_REDIS_REPLIES_ON;
    kv_redis_write_text(call->out, "OK");
}

void kv_redis_translate_client_id(struct kv_redis_call *call)
{
    kv_redis_write_integer(call->out, (int64_t)call->client->id);
}

/* ---------------------------------------------------------------- pause */

bool kv_redis_time_ms(struct kv_redis_call *call, uint32_t word, int64_t *ret_ms)
{
    if (!kv_int64_parse(call->words[word], ret_ms)) {
        kv_redis_write_error(call->out, "ERR timeout is not an integer or out of range");
        return false;
    }
    if (*ret_ms < 0) {
        kv_redis_write_error(call->out, "ERR timeout is negative");
    }
    return *ret_ms >= 0;
}

/* A pause never shortens an earlier one. */
void kv_redis_translate_client_pause(struct kv_redis_call *call)
{
    const bool is_all = call->n_words == 3 || kv_redis_is(call, 3, "all");
    struct kv_redis_host *host = call->host;
    uint64_t end_ns;
    int64_t ms;

    if (call->n_words > 4 || (!is_all && !kv_redis_is(call, 3, "write"))) {
        kv_redis_write_error(call->out, "ERR CLIENT PAUSE mode must be WRITE or ALL");
        return;
    }
    if (!kv_redis_time_ms(call, 2, &ms)) {
        return;
    }
    end_ns = ms < INT64_MAX / 1000000 ? host->now_ns() + (uint64_t)ms * 1000000 : UINT64_MAX;
    host->lock(host->arg);
    if (end_ns > host->writes_pause_ns) {
        host->writes_pause_ns = end_ns;
    }
    if (is_all && end_ns > host->reads_pause_ns) {
        host->reads_pause_ns = end_ns;
    }
    host->unlock(host->arg);
    host->wake(host->arg);
    kv_redis_write_text(call->out, "OK");
}

void kv_redis_translate_client_unpause(struct kv_redis_call *call)
{
    call->host->reads_pause_ns = 0;
    call->host->writes_pause_ns = 0;
    call->host->wake(call->host->arg);
    kv_redis_write_text(call->out, "OK");
}

/* ---------------------------------------------------------------- what has no effect in kvd */

/* Nothing is evicted, and no read is noted: on or off is the same. */
void kv_redis_translate_client_switch(struct kv_redis_call *call)
{
    if (kv_redis_is(call, 2, "on") || kv_redis_is(call, 2, "off")) {
        kv_redis_write_text(call->out, "OK");
    } else {
        kv_redis_syntax_error(call);
    }
}
