/* CLIENT INFO, LIST, KILL and UNBLOCK: the lines of clients, and the filters that select them. */
#include "proto/redis/access.h"

#include "common/format.h"
#include "proto/redis/peers.h"

#include <stdio.h>
#include <string.h>

/* ---------------------------------------------------------------- lines */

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
    const struct kv_redis_usage usage =
        client->host->usage ? client->host->usage(client) : (struct kv_redis_usage){.fd = -1};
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
                    usage.fd,
                    client->name,
                    seconds_since(client->opened_ns, now_ns),
                    seconds_since(client->spoke_ns, now_ns),
                    flags_of(client, flags),
                    client->database,
                    client->n_of_kind[KV_REDIS_CHANNEL],
                    client->n_of_kind[KV_REDIS_PATTERN],
                    client->n_of_kind[KV_REDIS_SHARD],
                    atomic_load(&client->in_multi) ? (int)client->n_queued : -1,
                    usage.input_bytes,
                    usage.input_free_bytes,
                    usage.queued_bytes,
                    usage.output_room_bytes,
                    usage.output_peak_bytes,
                    usage.output_bytes > 0,
                    usage.output_bytes,
                    usage.total_bytes,
                    usage.output_bytes > 0 ? "rw" : "r",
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

static void show_caller(struct kv_redis_call *call)
{
    call->client->shown = call->command;
    if (call->host->show) {
        call->host->show(call->client);
    }
}

void kv_redis_translate_client_info(struct kv_redis_call *call)
{
    struct kv_buf lines;
    int status;

    show_caller(call);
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
    uint32_t single_word;                      /* the value of a form without filters */
    enum kv_redis_unblock unblock;             /* of CLIENT UNBLOCK */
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

/* KILL USER takes any name, because scripts send it after DELUSER. A peer has checked the name of
 * its question. */
static bool is_user(const struct kv_redis_call *call, uint32_t word)
{
    const struct kv_slice given = call->words[word];
    char name[KV_USER_NAME_BYTES_MAX + 1] = "";
    struct kv_redis_user user;

    if (given.size < sizeof name) {
        memcpy(name, given.data, given.size);
    }
    return !call->client || (kv_redis_is(call, 1, "kill") && kv_redis_is(call, word - 1, "user")) ||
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

/* ---------------------------------------------------------------- this node's part */

/* Each reader makes call->memo the selection. False: answered. */
static struct selection *begin_selection(struct kv_redis_call *call)
{
    struct selection *selection = kv_redis_alloc(call, sizeof *selection);

    if (selection) {
        *selection = (struct selection){.single_word = 2};
    }
    return call->memo = selection;
}

static bool read_list(struct kv_redis_call *call)
{
    return kv_redis_check_names(call, 3) && begin_selection(call) &&
           read_selection(call, call->memo);
}

static bool read_kill(struct kv_redis_call *call)
{
    struct selection *selection = kv_redis_check_names(call, 2) ? begin_selection(call) : NULL;

    if (selection && call->n_words == 3) {
        selection->conditions[BY_ADDR][0] = (struct condition){&selection->single_word, 1};
        return true;
    }
    if (selection) {
        selection->skips_caller = true;
    }
    return selection && read_selection(call, selection);
}

static bool read_unblock(struct kv_redis_call *call)
{
    int64_t id;

    if (call->n_words > 4 || (call->n_words == 4 && !kv_redis_is(call, 3, "error") &&
                              !kv_redis_is(call, 3, "timeout"))) {
        kv_redis_write_error(call->out, "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
        return false;
    }
    if (!kv_redis_integer(call, 2, &id) || !begin_selection(call)) {
        return false;
    }
    struct selection *selection = call->memo;

    selection->conditions[BY_ID][0] = (struct condition){&selection->single_word, 1};
    selection->unblock = call->n_words == 4 && kv_redis_is(call, 3, "error")
                             ? KV_REDIS_UNBLOCK_ERROR
                             : KV_REDIS_UNBLOCK_TIMEOUT;
    return true;
}

static int list_selected(const struct kv_redis_call *call, struct kv_buf *lines)
{
    const struct selection *selection = call->memo;
    int status = 0;

    call->host->lock(call->host->arg);
    KV_DLIST_FOR_EACH (client, &call->host->clients, struct kv_redis_client, link) {
        if (status == 0 && is_selected(call, selection, client)) {
            status = append_client(lines, client, selection->now_ns);
        }
    }
    call->host->unlock(call->host->arg);
    return status;
}

/* Kills or unblocks the clients. Returns their number. */
static uint64_t end_selected(const struct kv_redis_call *call)
{
    const struct selection *selection = call->memo;
    uint64_t n = 0;

    call->host->lock(call->host->arg);
    KV_DLIST_FOR_EACH (client, &call->host->clients, struct kv_redis_client, link) {
        if (!is_selected(call, selection, client)) {
            continue;
        }
        if (selection->unblock == KV_REDIS_STAYS_BLOCKED && client == call->client) {
            client->closes = true;
            n++;
        } else if (selection->unblock == KV_REDIS_STAYS_BLOCKED) {
            n += !atomic_exchange(&client->is_killed, true);
        } else if (client->is_blocked) {
            client->unblock = selection->unblock;
            n++;
        }
    }
    call->host->unlock(call->host->arg);
    call->host->wake(call->host->arg);
    return n;
}

int kv_redis_answer_for_clients(struct kv_redis_call *call, struct kv_buf *to)
{
    uint8_t count[8];

    if (kv_redis_is(call, 1, "list")) {
        return read_list(call) ? list_selected(call, to) : KV_INVALID;
    }
    if (call->n_words < 3 || !((kv_redis_is(call, 1, "kill") && read_kill(call)) ||
                               (kv_redis_is(call, 1, "unblock") && read_unblock(call)))) {
        return KV_INVALID;
    }
    kv_put_u64(count, end_selected(call));
    return kv_buf_append(to, count, sizeof count);
}

/* ---------------------------------------------------------------- list, kill, unblock */

/* Lets `step` answer, after the other members if the command covers them. */
static void run_selection(struct kv_redis_call *call,
                          void (*step)(struct kv_redis_call *, const Kv__Reply *))
{
    Kv__ElementsResult nothing = KV__ELEMENTS_RESULT__INIT;
    Kv__Reply reply = KV__REPLY__INIT;

    show_caller(call);
    reply.key_random = &nothing;
    if (call->client->is_wide && !call->client->runs_exec) {
        kv_redis_ask_for_clients(call, step);
    } else {
        step(call, &reply);
    }
}

static void answer_list(struct kv_redis_call *call, const Kv__Reply *reply)
{
    struct kv_buf lines;
    int status;

    if (reply->code != KV__CODE__OK) {
        kv_redis_write_failure(call, reply, call->out);
        return;
    }
    kv_buf_init(&lines, KV_REPLY_FRAME_BYTES_MAX);
    status = list_selected(call, &lines);
    for (size_t i = 0; i < reply->key_random->n_elements && status == 0; i++) {
        const ProtobufCBinaryData more = reply->key_random->elements[i];

        status = kv_buf_append(&lines, more.data, more.len);
    }
    write_clients(call, &lines, status);
}

static void answer_count(struct kv_redis_call *call, const Kv__Reply *reply)
{
    const bool is_kill = ((const struct selection *)call->memo)->unblock == KV_REDIS_STAYS_BLOCKED;
    uint64_t n;

    if (reply->code != KV__CODE__OK) {
        kv_redis_write_failure(call, reply, call->out);
        return;
    }
    n = end_selected(call);
    for (size_t i = 0; i < reply->key_random->n_elements; i++) {
        const ProtobufCBinaryData count = reply->key_random->elements[i];

        n += count.len == sizeof n ? kv_get_u64(count.data) : 0;
    }
    if (reply->key_random->more && (is_kill || n == 0)) {
        kv_redis_write_error(call->out,
                             "ERR a member of the cluster has not answered; the others had %llu "
                             "such clients: send the command again",
                             (unsigned long long)n);
    } else if (!is_kill || call->n_words > 3) {
        kv_redis_write_integer(call->out, (int64_t)n);
    } else if (n > 0) {
        kv_redis_write_text(call->out, "OK");
    } else {
        kv_redis_write_error(call->out, "ERR No such client");
    }
}

void kv_redis_translate_client_list(struct kv_redis_call *call)
{
    if (read_list(call)) {
        run_selection(call, answer_list);
    }
}

void kv_redis_translate_client_kill(struct kv_redis_call *call)
{
    if (read_kill(call)) {
        run_selection(call, answer_count);
    }
}

void kv_redis_translate_client_unblock(struct kv_redis_call *call)
{
    if (read_unblock(call)) {
        run_selection(call, answer_count);
    }
}
