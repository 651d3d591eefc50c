/* Who is connected: the list of clients, and what each has said of itself. */
#include "proto/redis/access.h"

#include "common/format.h"

#include <stdio.h>
#include <string.h>

void kv_redis_client_init(struct kv_redis_client *client, struct kv_redis_host *host, uint64_t id)
{
    *client = (struct kv_redis_client){.id = id, .host = host, .protocol = 2};
    kv_buf_init(&client->queued, KV_REDIS_QUEUED_BYTES_MAX);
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

/* ---------------------------------------------------------------- list */

enum {
    LINE_BYTES_MAX = 3 * KV_NAME_BYTES_MAX + KV_USER_NAME_BYTES_MAX + KV_REDIS_ADDRESS_BYTES + 512
};

/* Another thread may have read the clock later. */
static unsigned long long seconds_since(uint64_t then_ns, uint64_t now_ns)
{
    return now_ns > then_ns ? (now_ns - then_ns) / 1000000000 : 0;
}

static bool is_tracking(const struct kv_redis_client *client)
{
    return client->tracking.mode != KV_REDIS_TRACKS_NOTHING;
}

static const char *flags_of(const struct kv_redis_client *client)
{
    if (client->is_monitor) {
        return "O";
    }
    if (client->is_blocked) {
        return is_tracking(client) ? "bt" : "b";
    }
    if (client->n_topics > 0) {
        return is_tracking(client) ? "Pt" : "P";
    }
    return is_tracking(client) ? "t" : "N";
}

/* One line. Under the host's lock. */
static int append_client(struct kv_buf *to, struct kv_redis_client *client, uint64_t now_ns)
{
    const struct kv_redis_command *last = client->last;
    char *line = (char *)kv_buf_reserve(to, LINE_BYTES_MAX);
    int size;

    if (!line) {
        return KV_NO_MEMORY;
    }
    size = snprintf(line,
                    LINE_BYTES_MAX,
                    "id=%llu addr=%s name=%s age=%llu idle=%llu flags=%s db=%u sub=%u psub=%u "
                    "ssub=%u multi=%d cmd=%s user=%s redir=%lld resp=%u lib-name=%s lib-ver=%s\n",
                    (unsigned long long)client->id,
                    client->address,
                    client->name,
                    seconds_since(client->opened_ns, now_ns),
                    seconds_since(client->spoke_ns, now_ns),
                    flags_of(client),
                    client->database,
                    client->n_of_kind[KV_REDIS_CHANNEL],
                    client->n_of_kind[KV_REDIS_PATTERN],
                    client->n_of_kind[KV_REDIS_SHARD],
                    atomic_load(&client->in_multi) ? (int)client->n_queued : -1,
                    last ? last->name : "NULL",
                    client->user_name,
                    is_tracking(client) ? (long long)client->tracking.target_id : -1,
                    client->protocol,
                    client->library,
                    client->library_version);
    to->size += (size_t)size;
    return 0;
}

static void write_clients(struct kv_redis_call *call, struct kv_buf *lines, int status)
{
    if (status == 0) {
        kv_redis_write_verbatim(call->out, kv_slice_of(lines->data, lines->size));
    } else {
        kv_redis_refuse(call, KV_BUSY, "the server has no memory for the list of clients", "");
    }
    kv_buf_deinit(lines);
}

void kv_redis_translate_client_info(struct kv_redis_call *call)
{
    struct kv_buf lines;
    int status;

    kv_buf_init(&lines, LINE_BYTES_MAX);
    call->host->lock(call->host->arg);
    status = append_client(&lines, call->client, call->host->now_ns());
    call->host->unlock(call->host->arg);
    write_clients(call, &lines, status);
}

static const char *type_of(const struct kv_redis_client *client)
{
    return client->n_topics > 0 ? "pubsub" : "normal";
}

/* Whether the list is to have this client: [TYPE type] [ID id ...]. */
static bool is_listed(const struct kv_redis_call *call, const struct kv_redis_client *client)
{
    int64_t id;

    if (call->n_words == 2) {
        return true;
    }
    if (kv_redis_is(call, 2, "type")) {
        return kv_redis_is(call, 3, type_of(client));
    }
    for (uint32_t i = 3; i < call->n_words; i++) {
        if (kv_int64_parse(call->words[i], &id) && (uint64_t)id == client->id) {
            return true;
        }
    }
    return false;
}

static bool check_list_options(struct kv_redis_call *call)
{
    int64_t id;

    if (call->n_words == 2 || (call->n_words == 4 && kv_redis_is(call, 2, "type"))) {
        return true;
    }
    if (call->n_words < 4 || !kv_redis_is(call, 2, "id")) {
        kv_redis_syntax_error(call);
        return false;
    }
    for (uint32_t i = 3; i < call->n_words; i++) {
        if (!kv_int64_parse(call->words[i], &id) || id < 1) {
            kv_redis_write_error(call->out, "ERR Invalid client ID");
            return false;
        }
    }
    return true;
}

void kv_redis_translate_client_list(struct kv_redis_call *call)
{
    const uint64_t now_ns = call->host->now_ns();
    struct kv_buf lines;
    int status = 0;

    if (!check_list_options(call) || !kv_redis_check_names(call, 3)) {
        return;
    }
    kv_buf_init(&lines, KV_REPLY_FRAME_BYTES_MAX);
    call->host->lock(call->host->arg);
    for (struct kv_redis_client *client =
             KV_DLIST_FIRST(&call->host->clients, struct kv_redis_client, link);
         client && status == 0;
         client = KV_DLIST_NEXT(client, struct kv_redis_client, link)) {
        if (is_listed(call, client)) {
            status = append_client(&lines, client, now_ns);
        }
    }
    call->host->unlock(call->host->arg);
    write_clients(call, &lines, status);
}

/* ---------------------------------------------------------------- kill */

enum verdict { SPARED, KILLED, BAD_FILTER };

/* By the filters of CLIENT KILL. Under the host's lock. */
static enum verdict judge(const struct kv_redis_call *call, const struct kv_redis_client *client)
{
    bool skips_caller = true;
    bool matches = true;
    int64_t id;

    if (call->n_words == 3) {
        return kv_redis_is(call, 2, client->address) && client->address[0] ? KILLED : SPARED;
    }
    if (call->n_words % 2 != 0) {
        return BAD_FILTER;
    }
    for (uint32_t i = 2; i < call->n_words; i += 2) {
        if (kv_redis_is(call, i, "id") && kv_int64_parse(call->words[i + 1], &id)) {
            matches &= (uint64_t)id == client->id;
        } else if (kv_redis_is(call, i, "addr")) {
            matches &= kv_redis_is(call, i + 1, client->address) && client->address[0];
        } else if (kv_redis_is(call, i, "type")) {
            matches &= kv_redis_is(call, i + 1, type_of(client));
        } else if (kv_redis_is(call, i, "user")) {
            matches &= kv_slice_equal(call->words[i + 1], kv_slice_str(client->user_name));
        } else if (kv_redis_is(call, i, "skipme")) {
            skips_caller = !kv_redis_is(call, i + 1, "no");
        } else {
            return BAD_FILTER;
        }
    }
    return matches && !(skips_caller && client == call->client) ? KILLED : SPARED;
}

void kv_redis_translate_client_kill(struct kv_redis_call *call)
{
    enum verdict verdict = SPARED;
    int64_t n = 0;

    if (!kv_redis_check_names(call, 2)) {
        return;
    }
    call->host->lock(call->host->arg);
    KV_DLIST_FOR_EACH (client, &call->host->clients, struct kv_redis_client, link) {
        verdict = judge(call, client);
        if (verdict == KILLED && client == call->client) {
            client->closes = true;
            n++;
        } else if (verdict == KILLED) {
            n += !atomic_exchange(&client->is_killed, true);
        }
    }
    call->host->unlock(call->host->arg);
    call->host->wake(call->host->arg);
    if (verdict == BAD_FILTER) {
        kv_redis_syntax_error(call);
    } else if (call->n_words > 3) {
        kv_redis_write_integer(call->out, n);
    } else if (n > 0) {
        kv_redis_write_text(call->out, "OK");
    } else {
        kv_redis_write_error(call->out, "ERR No such client");
    }
}

/* ---------------------------------------------------------------- unblock, pause */

void kv_redis_translate_client_unblock(struct kv_redis_call *call)
{
    const bool fails = call->n_words == 4 && kv_redis_is(call, 3, "error");
    int64_t id, n = 0;

    if (call->n_words > 4 || (call->n_words == 4 && !fails && !kv_redis_is(call, 3, "timeout"))) {
        kv_redis_write_error(call->out, "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
        return;
    }
    if (!kv_redis_integer(call, 2, &id)) {
        return;
    }
    call->host->lock(call->host->arg);
    KV_DLIST_FOR_EACH (client, &call->host->clients, struct kv_redis_client, link) {
        if (client->id == (uint64_t)id && client->is_blocked) {
            client->unblock = fails ? KV_REDIS_UNBLOCK_ERROR : KV_REDIS_UNBLOCK_TIMEOUT;
            n = 1;
        }
    }
    call->host->unlock(call->host->arg);
    call->host->wake(call->host->arg);
    kv_redis_write_integer(call->out, n);
}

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
