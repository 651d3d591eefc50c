/* Who is connected: the list of clients, and what each has said of itself. */
#include "proto/redis/access.h"

#include "common/format.h"

#include <stdio.h>
#include <string.h>

void kv_redis_client_init(struct kv_redis_client *client, struct kv_redis_host *host, uint64_t id)
{
    *client = (struct kv_redis_client){
        .id = id, .host = host, .protocol = 2, .version = KV_REDIS_VERSION};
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

/* ---------------------------------------------------------------- list */

#define FLAGS "OPxbtBr"

enum {
    LINE_BYTES_MAX =
        3 * KV_NAME_BYTES_MAX + KV_USER_NAME_BYTES_MAX + 2 * KV_REDIS_ADDRESS_BYTES + 1024,
    LOCAL_ADDRESS_BYTES = KV_REDIS_ADDRESS_BYTES + 16,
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

static const char *flags_of(const struct kv_redis_client *client, char text[sizeof FLAGS])
{
    const bool has[sizeof FLAGS - 1] = {
        client->is_monitor,
        client->n_topics > 0,
        client->in_multi,
        client->is_blocked || client->is_paused,
        is_tracking(client),
        client->tracking.mode == KV_REDIS_TRACKS_PREFIXES,
        client->is_readonly,
    };
    size_t n = 0;

    for (size_t i = 0; i < sizeof FLAGS - 1; i++) {
        if (has[i]) {
            text[n++] = FLAGS[i];
        }
    }
    text[n] = '\0';
    return n > 0 ? text : "N";
}

static const char *local_address(const struct kv_redis_client *client,
                                 char text[LOCAL_ADDRESS_BYTES])
{
    kv_format(text,
              LOCAL_ADDRESS_BYTES,
              strchr(client->local_host, ':') ? "[%s]:%d" : "%s:%d",
              client->local_host,
              client->local_port);
    return client->local_host[0] ? text : "";
}

/* Appends one line, under the host's lock. A connection has no buffer of its own for arguments
 * (argv-mem), and its output is one queue (oll) without a fixed part (obl). */
static int append_client(struct kv_buf *to, struct kv_redis_client *client, uint64_t now_ns)
{
    static const struct kv_redis_usage no_usage = {.fd = -1};
    const struct kv_redis_usage *usage =
        client->host->usage ? client->host->usage(client) : &no_usage;
    char local[LOCAL_ADDRESS_BYTES], flags[sizeof FLAGS];
    const struct kv_redis_command *last = client->shown;
    char *line = (char *)kv_buf_reserve(to, LINE_BYTES_MAX);
    int size;

    if (!line) {
        return KV_NO_MEMORY;
    }
    size = snprintf(line,
                    LINE_BYTES_MAX,
                    "id=%llu addr=%s laddr=%s fd=%d name=%s age=%llu idle=%llu flags=%s db=%u "
                    "sub=%u psub=%u ssub=%u multi=%d qbuf=%zu qbuf-free=%zu argv-mem=0 "
                    "multi-mem=%zu rbs=%zu rbp=%zu obl=0 oll=%d omem=%zu tot-mem=%zu events=%s "
                    "cmd=%s user=%s redir=%lld resp=%u lib-name=%s lib-ver=%s\n",
                    (unsigned long long)client->id,
                    client->address,
                    local_address(client, local),
                    usage->fd,
                    client->name,
                    seconds_since(client->opened_ns, now_ns),
                    seconds_since(client->spoke_ns, now_ns),
                    flags_of(client, flags),
                    client->database,
                    client->n_of_kind[KV_REDIS_CHANNEL],
                    client->n_of_kind[KV_REDIS_PATTERN],
                    client->n_of_kind[KV_REDIS_SHARD],
                    atomic_load(&client->in_multi) ? (int)client->n_queued : -1,
                    usage->input_bytes,
                    usage->input_free_bytes,
                    usage->queued_bytes,
                    usage->output_room_bytes,
                    usage->output_peak_bytes,
                    usage->output_bytes > 0,
                    usage->output_bytes,
                    usage->total_bytes,
                    usage->output_bytes > 0 ? "rw" : "r",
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

    call->client->shown = call->command;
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

/* The filters of CLIENT LIST and CLIENT KILL. Those before BY_MAXAGE also have a form with NOT-. */
enum filter {
    BY_ID,
    BY_TYPE,
    BY_ADDR,
    BY_LADDR,
    BY_IP,
    BY_USER,
    BY_NAME,
    BY_LIB_NAME,
    BY_LIB_VER,
    BY_FLAGS,
    BY_CAPA,
    BY_DB,
    BY_MAXAGE,
    BY_IDLE,
    BY_SKIPME,
    N_FILTERS
};

static const char *const filter_names[N_FILTERS][2] = {
    {"id", "not-id"},
    {"type", "not-type"},
    {"addr", "not-addr"},
    {"laddr", "not-laddr"},
    {"ip", "not-ip"},
    {"user", "not-user"},
    {"name", "not-name"},
    {"lib-name", "not-lib-name"},
    {"lib-ver", "not-lib-ver"},
    {"flags", "not-flags"},
    {"capa", "not-capa"},
    {"db", "not-db"},
    {"maxage"},
    {"idle"},
    {"skipme"},
};

/* Of a repeated filter the last value counts, but all ids do. */
struct condition {
    uint32_t *words; /* its values */
    size_t n;
};

struct selection {
    struct condition conditions[N_FILTERS][2]; /* as in filter_names */
    bool skips_caller;
    uint64_t now_ns;
};

static bool has_only(struct kv_slice letters, const char *allowed)
{
    for (size_t i = 0; i < letters.size; i++) {
        if (letters.data[i] == '\0' || !strchr(allowed, letters.data[i])) {
            return false;
        }
    }
    return true;
}

static bool is_type(const struct kv_redis_call *call, uint32_t word)
{
    static const char *const types[] = {
        "normal", "pubsub", "master", "primary", "slave", "replica"};

    for (size_t i = 0; i < sizeof types / sizeof types[0]; i++) {
        if (kv_redis_is(call, word, types[i])) {
            return true;
        }
    }
    return false;
}

/* KILL USER takes any name, because the connections of a deleted user stay open. */
static bool is_user(const struct kv_redis_call *call, uint32_t word)
{
    const struct kv_slice given = call->words[word];
    char name[KV_USER_NAME_BYTES_MAX + 1] = "";
    struct kv_redis_user user;

    if (given.size < sizeof name) {
        memcpy(name, given.data, given.size);
    }
    return (kv_redis_is(call, 1, "kill") && kv_redis_is(call, word - 1, "user")) ||
           strcmp(name, KV_REDIS_DEFAULT) == 0 ||
           (call->client->users.exist && call->host->find_user(&call->client->user, name, &user));
}

/* False: answered. */
static bool check_number(struct kv_redis_call *call, enum filter filter, uint32_t word)
{
    int64_t n = 0;

    if (filter != BY_ID && !kv_redis_integer(call, word, &n)) {
        return false;
    }
    if (filter == BY_ID && (!kv_int64_parse(call->words[word], &n) || n < 1)) {
        kv_redis_write_error(call->out,
                             kv_redis_is(call, 1, "list")
                                 ? "ERR Invalid client ID"
                                 : "ERR client-id should be greater than 0");
    } else if (filter == BY_DB && (n < 0 || n >= KV_REDIS_DATABASES)) {
        kv_redis_write_error(
            call->out, "ERR DB number should be between 0 and %u", KV_REDIS_DATABASES - 1);
    } else if (filter != BY_DB && n < 1) {
        kv_redis_write_error(call->out, "ERR %s should be greater than 0", filter_names[filter][0]);
    } else {
        return true;
    }
    return false;
}

/* False: answered. */
static bool check_value(struct kv_redis_call *call, enum filter filter, uint32_t word)
{
    const struct kv_slice value = call->words[word];
    const int size = (int)(value.size < 128 ? value.size : 128);
    const char *text = (const char *)value.data;

    if (filter == BY_ID || filter == BY_DB || filter == BY_MAXAGE || filter == BY_IDLE) {
        return check_number(call, filter, word);
    }
    if (filter == BY_TYPE && !is_type(call, word)) {
        kv_redis_write_error(call->out, "ERR Unknown client type '%.*s'", size, text);
    } else if (filter == BY_USER && !is_user(call, word)) {
        kv_redis_write_error(call->out, "ERR No such user '%.*s'", size, text);
    } else if (filter == BY_SKIPME && !kv_redis_is(call, word, "yes") &&
               !kv_redis_is(call, word, "no")) {
        kv_redis_syntax_error(call);
    } else if ((filter == BY_FLAGS && !has_only(value, "ABEIMNOPRSTUbcdeirtux")) ||
               (filter == BY_CAPA && !has_only(value, "r"))) {
        kv_redis_write_error(call->out,
                             "ERR Unknown %s found in the provided filter: %.*s",
                             filter_names[filter][0],
                             size,
                             text);
    } else {
        return true;
    }
    return false;
}

/* Reads the values from this word on. Returns the word after them; 0: answered. */
static uint32_t read_values(struct kv_redis_call *call,
                            enum filter filter,
                            uint32_t word,
                            struct condition *condition)
{
    int64_t id;

    if (!condition->words) {
        condition->words = kv_redis_alloc(call, call->n_words * sizeof *condition->words);
    }
    if (filter != BY_ID) {
        condition->n = 0;
    }
    do {
        if (!condition->words || !check_value(call, filter, word)) {
            return 0;
        }
        condition->words[condition->n++] = word++;
    } while (filter == BY_ID && word < call->n_words && kv_int64_parse(call->words[word], &id));
    return word;
}

/* Reads the filter whose name is this word. Returns as read_values(). */
static uint32_t read_filter(struct kv_redis_call *call, uint32_t word, struct selection *selection)
{
    for (unsigned i = 0; i < 2 * N_FILTERS && word + 1 < call->n_words; i++) {
        const char *name = filter_names[i / 2][i % 2];

        if (name && kv_redis_is(call, word, name)) {
            return read_values(
                call, (enum filter)(i / 2), word + 1, &selection->conditions[i / 2][i % 2]);
        }
    }
    kv_redis_syntax_error(call);
    return 0;
}

/* False: answered. */
static bool read_selection(struct kv_redis_call *call, struct selection *selection)
{
    const struct condition *skipme = &selection->conditions[BY_SKIPME][0];
    uint32_t word = 2;

    while (word > 0 && word < call->n_words) {
        word = read_filter(call, word, selection);
    }
    if (skipme->n > 0) {
        selection->skips_caller = kv_redis_is(call, skipme->words[0], "yes");
    }
    selection->now_ns = call->host->now_ns();
    return word > 0;
}

static struct kv_slice ip_of(const struct kv_redis_client *client)
{
    const char *colon = strrchr(client->address, ':');
    const size_t bracket = client->address[0] == '[';

    return kv_slice_of(client->address + bracket,
                       colon ? (size_t)(colon - client->address) - 2 * bracket : 0);
}

static bool has_value(const struct kv_redis_call *call,
                      enum filter filter,
                      uint32_t word,
                      const struct kv_redis_client *client,
                      uint64_t now_ns)
{
    const struct kv_slice value = call->words[word];
    char local[LOCAL_ADDRESS_BYTES], flags[sizeof FLAGS];
    int64_t n;

    switch (filter) {
    case BY_ID:
        return kv_int64_parse(value, &n) && (uint64_t)n == client->id;
    case BY_TYPE:
        return kv_redis_is(call, word, type_of(client));
    case BY_ADDR:
        return value.size > 0 && kv_redis_is(call, word, client->address);
    case BY_LADDR:
        return value.size > 0 && kv_redis_is(call, word, local_address(client, local));
    case BY_IP:
        return value.size > 0 && kv_slice_equal(value, ip_of(client));
    case BY_USER:
        return kv_slice_equal(value, kv_slice_str(client->user_name));
    case BY_NAME:
        return kv_slice_equal(value, kv_slice_str(client->name));
    case BY_LIB_NAME:
        return kv_slice_equal(value, kv_slice_str(client->library));
    case BY_LIB_VER:
        return kv_slice_equal(value, kv_slice_str(client->library_version));
    case BY_FLAGS:
        return has_only(value, flags_of(client, flags));
    case BY_CAPA:
        return has_only(value, client->takes_redirects ? "r" : "");
    case BY_DB:
        return kv_int64_parse(value, &n) && n == client->database;
    case BY_MAXAGE:
        return kv_int64_parse(value, &n) && seconds_since(client->opened_ns, now_ns) >= (uint64_t)n;
    case BY_IDLE:
        return kv_int64_parse(value, &n) && seconds_since(client->spoke_ns, now_ns) >= (uint64_t)n;
    default:
        return false;
    }
}

/* Under the host's lock. */
static bool is_selected(const struct kv_redis_call *call,
                        const struct selection *selection,
                        const struct kv_redis_client *client)
{
    for (unsigned i = 0; i < 2 * BY_SKIPME; i++) {
        const struct condition *condition = &selection->conditions[i / 2][i % 2];
        const bool is_negated = i % 2;
        bool matches = false;

        for (size_t k = 0; k < condition->n && !matches; k++) {
            matches = has_value(
                call, (enum filter)(i / 2), condition->words[k], client, selection->now_ns);
        }
        if (condition->n > 0 && matches == is_negated) {
            return false;
        }
    }
    return !client->is_killed && !(selection->skips_caller && client == call->client);
}

void kv_redis_translate_client_list(struct kv_redis_call *call)
{
    struct selection selection = {.skips_caller = false};
    struct kv_buf lines;
    int status = 0;

    if (!kv_redis_check_names(call, 3) || !read_selection(call, &selection)) {
        return;
    }
    call->client->shown = call->command;
    kv_buf_init(&lines, KV_REPLY_FRAME_BYTES_MAX);
    call->host->lock(call->host->arg);
    for (struct kv_redis_client *client =
             KV_DLIST_FIRST(&call->host->clients, struct kv_redis_client, link);
         client && status == 0;
         client = KV_DLIST_NEXT(client, struct kv_redis_client, link)) {
        if (is_selected(call, &selection, client)) {
            status = append_client(&lines, client, selection.now_ns);
        }
    }
    call->host->unlock(call->host->arg);
    write_clients(call, &lines, status);
}

/* ---------------------------------------------------------------- kill */

void kv_redis_translate_client_kill(struct kv_redis_call *call)
{
    uint32_t address = 2;
    struct selection selection = {.skips_caller = true};
    int64_t n = 0;

    if (call->n_words == 3) {
        selection = (struct selection){.conditions[BY_ADDR][0] = {&address, 1}};
    } else if (!kv_redis_check_names(call, 2) || !read_selection(call, &selection)) {
        return;
    }
    call->host->lock(call->host->arg);
    KV_DLIST_FOR_EACH (client, &call->host->clients, struct kv_redis_client, link) {
        if (!is_selected(call, &selection, client)) {
            continue;
        }
        if (client == call->client) {
            client->closes = true;
            n++;
        } else {
            n += !atomic_exchange(&client->is_killed, true);
        }
    }
    call->host->unlock(call->host->arg);
    call->host->wake(call->host->arg);
    if (call->n_words > 3) {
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
