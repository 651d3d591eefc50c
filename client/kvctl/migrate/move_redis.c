/* Import from a running redis. A pass walks each database by SCAN, and reads expiry and DUMP of
 * each key in a pipeline. With --follow a second connection gets the keyspace notifications, from
 * before the pass on, and the keys that they name are read again. */
#include "client/kvctl/migrate/move_resp.h"
#include "common/format.h"
#include "common/list.h"
#include "common/names.h"
#include "common/text/number.h"

#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#define SETTING "notify-keyspace-events"

enum {
    WORDS_BYTES = 96,
    FLAGS_BYTES = 32,
    DATABASE_BYTES = 4,
    NAME_COST_BYTES = 96, /* of a name in a set, beside its bytes */
};

/* A key that a notification has named. */
struct change {
    struct kv_name name;
    struct kv_dlink link;
    uint8_t text[]; /* the database's number and the key */
};

struct redis {
    struct kvctl_move *move;
    struct kvctl_resp keys;
    struct kvctl_resp notifications;
    int64_t selected;    /* the database of `keys`, after the commands so far */
    bool has_expiretime; /* redis 7 */
    struct kv_names changed;
    struct kv_dlist changes; /* the same, in their order */
    uint64_t changed_bytes;
    struct kv_buf page; /* keys, each as its size and such a name */
    size_t n_page;
    struct kv_buf name;
    bool has_set_flags;
    char flags_before[FLAGS_BYTES];
};

static void check_memory(struct redis *redis, bool has_memory)
{
    if (!has_memory && redis->move->error.status == 0) {
        kv_error_set(&redis->move->error, KV_NO_MEMORY, "no memory for the names of keys");
    }
}

static bool is_word(struct kv_slice text, const char *word)
{
    return kv_slice_equal(text, kv_slice_str(word));
}

static void copy_text(char *string, size_t size, struct kv_slice text)
{
    kv_format(string, size, "%.*s", (int)text.size, text.size > 0 ? (const char *)text.data : "");
}

/* Takes digits off the front of a text. -1: there are none, or too many. */
static int64_t take_number(struct kv_slice *text)
{
    int64_t number;
    size_t n = 0;

    while (n < text->size && text->data[n] >= '0' && text->data[n] <= '9') {
        n++;
    }
    if (!kv_int64_parse(kv_slice_of(text->data, n), &number)) {
        return -1;
    }
    *text = kv_slice_of(text->data + n, text->size - n);
    return number;
}

/* Takes a word off the front of a text, if it is there. */
static bool take_word(struct kv_slice *text, const char *word)
{
    const size_t size = strlen(word);

    if (!kv_slice_has_prefix(*text, kv_slice_of(word, size))) {
        return false;
    }
    *text = kv_slice_of(text->data + size, text->size - size);
    return true;
}

/* Makes redis->name. */
static void make_name(struct redis *redis, int64_t database, struct kv_slice key)
{
    uint8_t number[DATABASE_BYTES];

    kv_put_u32(number, (uint32_t)database);
    kv_buf_clear(&redis->name);
    check_memory(redis,
                 kv_buf_append(&redis->name, number, sizeof number) == 0 &&
                     (key.size == 0 || kv_buf_append(&redis->name, key.data, key.size) == 0));
}

/* ---------------------------------------------------------------- pages of keys */

static void add_to_page(struct redis *redis, struct kv_slice name)
{
    uint8_t size[4];

    kv_put_u32(size, (uint32_t)name.size);
    check_memory(redis,
                 name.size >= DATABASE_BYTES &&
                     kv_buf_append(&redis->page, size, sizeof size) == 0 &&
                     kv_buf_append(&redis->page, name.data, name.size) == 0);
    redis->n_page++;
}

/* Returns the key at *at, and advances it. */
static struct kv_rdb_key key_of_page(const struct redis *redis, size_t *at)
{
    const uint8_t *p = redis->page.data + *at;
    const size_t size = kv_get_u32(p);

    *at += 4 + size;
    return (struct kv_rdb_key){.database = kv_get_u32(p + 4),
                               .name = kv_slice_of(p + 4 + DATABASE_BYTES, size - DATABASE_BYTES)};
}

static void add_select(struct redis *redis, int64_t database)
{
    char words[WORDS_BYTES];

    kv_format(words, sizeof words, "SELECT %" PRId64, database);
    kvctl_resp_add(&redis->keys, words, NULL);
    redis->selected = database;
}

static void ask_for_page(struct redis *redis, const char *command)
{
    for (size_t at = 0; at < redis->page.size && kvctl_move_goes_on(redis->move);) {
        const struct kv_rdb_key key = key_of_page(redis, &at);

        if ((int64_t)key.database != redis->selected) {
            add_select(redis, (int64_t)key.database);
        }
        kvctl_resp_add(&redis->keys, redis->has_expiretime ? "PEXPIRETIME" : "PTTL", &key.name);
        if (!redis->has_expiretime) {
            kvctl_resp_add(&redis->keys, "TIME", NULL);
        }
        kvctl_resp_add(&redis->keys, command, &key.name);
    }
}

/* Reads the answer of TIME. */
static int64_t read_time_ms(struct kvctl_resp *resp)
{
    struct kv_slice text;
    int64_t s;

    (void)kvctl_resp_expect(resp, KVCTL_RESP_ARRAY, "TIME");
    text = kvctl_resp_expect(resp, KVCTL_RESP_STRING, "TIME").text;
    s = take_number(&text) % (int64_t)KV_UNIX_TIME_MAX;
    text = kvctl_resp_expect(resp, KVCTL_RESP_STRING, "TIME").text;
    return s * 1000 + take_number(&text) / 1000;
}

/* False: the key is absent. */
static bool read_expiry(struct redis *redis, struct kv_rdb_key *key)
{
    const char *command = redis->has_expiretime ? "PEXPIRETIME" : "PTTL";
    const int64_t number = kvctl_resp_expect(&redis->keys, KVCTL_RESP_INTEGER, command).number;
    const int64_t base_ms = redis->has_expiretime ? 0 : read_time_ms(&redis->keys);

    key->expires = number >= 0;
    if (key->expires && __builtin_add_overflow(number, base_ms, &key->until_ms)) {
        key->until_ms = INT64_MAX;
    }
    return number >= -1;
}

static bool begin_key(struct redis *redis, const struct kv_rdb_key *key, struct kv_slice value)
{
    /* A sum of TIME and PTTL varies a little. */
    const uint64_t seed = (uint64_t)key->until_ms / (redis->has_expiretime ? 1 : 1000);

    return kvctl_move_begin_redis_key(
        redis->move, key, XXH3_64bits_withSeed(value.data, value.size, seed));
}

static void copy_key(struct redis *redis, const struct kv_rdb_key *key, struct kv_slice payload)
{
    struct kvctl_move *move = redis->move;
    struct kv_error error;
    struct kv_slice body;
    unsigned version;
    int status;

    if (!begin_key(redis, key, payload)) {
        return;
    }
    status = kv_rdb_split_payload(payload, &body, &version, &error);
    if (status == 0) {
        kvctl_move_warn_of_version(move, version);
        status = kv_rdb_read_value(body, version, UINT64_MAX, &move->sink, NULL, &error);
    }
    if (status != 0 && kvctl_move_goes_on(move)) {
        kvctl_move_refuse_key(move, error.message);
    }
}

/* Takes the answer of JSON.GET. */
static void
copy_document(struct redis *redis, const struct kv_rdb_key *key, struct kvctl_resp_item item)
{
    if (item.kind == KVCTL_RESP_ERROR &&
        (take_word(&item.text, "WRONGTYPE") || take_word(&item.text, "Existing key has wrong"))) {
        if (begin_key(redis, key, item.text)) {
            kvctl_move_refuse_key(redis->move, "its type changed while it was read: import again");
        }
    } else if (kvctl_resp_check(&redis->keys, item, KVCTL_RESP_STRING, "JSON.GET") &&
               begin_key(redis, key, item.text)) {
        kvctl_move_put_document(redis->move, item.text);
    }
}

/* Copies the keys of the page by DUMP or JSON.GET, and returns the bytes of their values. Documents
 * whose DUMP is binary stay in the page. */
static uint64_t copy_values(struct redis *redis, bool as_json)
{
    struct kvctl_move *move = redis->move;
    uint64_t database = (uint64_t)redis->selected;
    uint64_t size_bytes = 0;
    size_t kept_bytes = 0;

    ask_for_page(redis, as_json ? "JSON.GET" : "DUMP");
    for (size_t at = 0; at < redis->page.size && kvctl_move_goes_on(move);) {
        const size_t start = at;
        struct kv_rdb_key key = key_of_page(redis, &at);
        struct kvctl_resp_item value;
        bool is_present;

        if (key.database != database) {
            (void)kvctl_resp_expect(&redis->keys, KVCTL_RESP_STRING, "SELECT");
            database = key.database;
        }
        is_present = read_expiry(redis, &key);
        value = kvctl_resp_next(&redis->keys);
        size_bytes += value.text.size;
        if (value.kind == KVCTL_RESP_NIL || (value.kind == KVCTL_RESP_STRING && !is_present)) {
            kvctl_move_delete_redis_key(move, &key);
        } else if (as_json) {
            copy_document(redis, &key, value);
        } else if (value.kind == KVCTL_RESP_STRING && kv_rdb_is_binary_document(value.text)) {
            memmove(redis->page.data + kept_bytes, redis->page.data + start, at - start);
            kept_bytes += at - start;
        } else if (kvctl_resp_check(&redis->keys, value, KVCTL_RESP_STRING, "DUMP")) {
            copy_key(redis, &key, value.text);
        }
    }
    redis->page.size = kept_bytes;
    return size_bytes;
}

static void copy_page(struct redis *redis)
{
    uint64_t size_bytes = copy_values(redis, false);

    size_bytes += copy_values(redis, true);
    kvctl_move_adapt_page(redis->move, redis->n_page, size_bytes);
    redis->n_page = 0;
}

/* ---------------------------------------------------------------- notifications */

static void note_change(struct redis *redis)
{
    const struct kv_slice name = kv_buf_slice(&redis->name);
    struct change *change;

    if (!kvctl_move_goes_on(redis->move) || kv_names_find(&redis->changed, 0, name)) {
        return;
    }
    redis->changed_bytes += name.size + NAME_COST_BYTES;
    if (redis->changed_bytes > KV_MOVE_CHANGED_BYTES_MAX) {
        return;
    }
    change = malloc(sizeof *change + name.size);
    if (change) {
        memcpy(change->text, name.data, name.size);
        change->name = (struct kv_name){.text = kv_slice_of(change->text, name.size)};
    }
    if (change && kv_names_add(&redis->changed, &change->name) == 0) {
        kv_dlist_append(&redis->changes, &change->link);
    } else {
        free(change);
        check_memory(redis, false);
    }
}

/* Returns the changes so far. The caller frees each. */
static struct kv_dlist take_changes(struct redis *redis)
{
    const struct kv_dlist changes = redis->changes;

    kv_names_deinit(&redis->changed);
    redis->changes = (struct kv_dlist){0};
    redis->changed_bytes = 0;
    return changes;
}

/* The channel is "__keyspace@0__:KEY", or "__keyevent@0__:EVENT" with the key as the message. */
static void take_notification(struct redis *redis)
{
    struct kvctl_resp *resp = &redis->notifications;
    const int64_t n = kvctl_resp_expect(resp, KVCTL_RESP_ARRAY, "PSUBSCRIBE").number;
    struct kv_slice text;
    int64_t database;
    bool names_key, is_wanted;

    if (n != 4) {
        kvctl_resp_skip(resp, n);
        return;
    }
    kvctl_resp_skip(resp, 2);
    text = kvctl_resp_next(resp).text;
    names_key = take_word(&text, "__keyspace@");
    database = names_key || take_word(&text, "__keyevent@") ? take_number(&text) : -1;
    is_wanted = database >= 0 && database <= INT32_MAX && take_word(&text, "__:");
    if (!names_key) {
        text = kvctl_resp_next(resp).text;
    }
    if (is_wanted && kvctl_move_selects(redis->move, text)) {
        make_name(redis, database, text);
        note_change(redis);
    }
    kvctl_resp_skip(resp, names_key);
}

/* Redis closes a subscriber that does not read. */
static void take_notifications(struct redis *redis)
{
    for (unsigned i = 0;
         i < KV_MOVE_NOTIFICATIONS_MAX && redis->notifications.move &&
         kvctl_move_goes_on(redis->move) && kvctl_link_is_ready(&redis->notifications.link, 0);
         i++) {
        take_notification(redis);
    }
}

static void follow(void *arg)
{
    struct redis *redis = arg;
    struct kv_dlist changes;

    (void)poll(NULL, 0, KV_MOVE_FOLLOW_MS);
    kvctl_resp_skip_pongs(&redis->keys);
    take_notifications(redis);
    redis->move->needs_pass = redis->changed_bytes > KV_MOVE_CHANGED_BYTES_MAX;
    changes = take_changes(redis);
    KV_DLIST_FOR_EACH_SAFE (change, &changes, struct change, link) {
        add_to_page(redis, change->name.text);
        free(change);
        if (redis->n_page >= redis->move->page_keys) {
            copy_page(redis);
            take_notifications(redis);
        }
    }
    copy_page(redis);
}

static void set_flags(struct kvctl_resp *resp, const char *flags)
{
    const struct kv_slice value = kv_slice_str(flags);

    kvctl_resp_add(resp, "CONFIG SET " SETTING, &value);
    (void)kvctl_resp_expect(resp, KVCTL_RESP_STRING, "CONFIG SET");
}

/* Sees to it that the source notifies of all changes. */
static void check_flags(struct redis *redis)
{
    struct kvctl_move *move = redis->move;
    struct kvctl_resp_item item;
    char flags[FLAGS_BYTES], wanted[FLAGS_BYTES + 2];

    kvctl_resp_add(&redis->keys, "CONFIG GET " SETTING, NULL);
    item = kvctl_resp_next(&redis->keys);
    if (item.kind != KVCTL_RESP_ARRAY || item.number != 2) {
        kvctl_resp_skip(&redis->keys, item.kind == KVCTL_RESP_ARRAY ? item.number : 0);
        if (kvctl_move_goes_on(move)) {
            fputs("kvctl import: the source does not show " SETTING
                  "; changes are followed only if it is AE\n",
                  move->kvctl->err);
        }
        return;
    }
    kvctl_resp_skip(&redis->keys, 1);
    item = kvctl_resp_expect(&redis->keys, KVCTL_RESP_STRING, "CONFIG GET");
    copy_text(flags, sizeof flags, item.text);
    if (!kvctl_move_goes_on(move) || (strchr(flags, 'A') && strpbrk(flags, "KE"))) {
        return;
    }
    if (!move->kvctl->args.set[KVCTL_ENABLE_NOTIFICATIONS]) {
        kv_error_set(&move->error,
                     KV_CONDITION_FAILED,
                     "--follow needs " SETTING " AE at %s, which has \"%s\": set it there, or add "
                     "--enable-notifications",
                     move->origin.address,
                     flags);
        return;
    }
    kv_format(wanted, sizeof wanted, "%sAE", flags);
    memcpy(redis->flags_before, flags, sizeof flags);
    redis->has_set_flags = true;
    set_flags(&redis->keys, wanted);
}

/* The import may have failed or been interrupted, so this has a connection of its own. */
static void restore_flags(struct redis *redis)
{
    struct kvctl_move *move = redis->move;
    const struct kv_error before = move->error;
    struct kvctl_resp resp = {.link.ignores_signals = true};

    move->error.status = 0;
    kvctl_resp_open(&resp, move);
    set_flags(&resp, redis->flags_before);
    kvctl_resp_close(&resp);
    if (move->error.status != 0) {
        fprintf(move->kvctl->err,
                "kvctl import: cannot set " SETTING " back to \"%s\": %s\n",
                redis->flags_before,
                move->error.message);
    }
    move->error = before;
}

/* ---------------------------------------------------------------- a pass */

static void copy_database(struct redis *redis, int64_t database)
{
    struct kvctl_move *move = redis->move;
    struct kvctl_resp *resp = &redis->keys;
    const char *match = move->kvctl->args.strings[KVCTL_MATCH];
    const struct kv_slice pattern = kv_slice_str(match ? match : "*");
    char cursor[KV_INT64_DIGITS_MAX + 1] = "0";
    char words[WORDS_BYTES];

    if (database != redis->selected) {
        add_select(redis, database);
        (void)kvctl_resp_expect(resp, KVCTL_RESP_STRING, "SELECT");
    }
    do {
        struct kvctl_resp_item item;

        kv_format(words, sizeof words, "SCAN %s COUNT %zu MATCH", cursor, move->page_keys);
        kvctl_resp_add(resp, words, &pattern);
        (void)kvctl_resp_expect(resp, KVCTL_RESP_ARRAY, "SCAN");
        item = kvctl_resp_expect(resp, KVCTL_RESP_STRING, "SCAN");
        copy_text(cursor, sizeof cursor, item.text);
        item = kvctl_resp_expect(resp, KVCTL_RESP_ARRAY, "SCAN");
        for (int64_t i = 0; i < item.number && kvctl_move_goes_on(move); i++) {
            make_name(redis, database, kvctl_resp_expect(resp, KVCTL_RESP_STRING, "SCAN").text);
            add_to_page(redis, kv_slice_of(redis->name.data, redis->name.size));
        }
        copy_page(redis);
        take_notifications(redis);
    } while (strcmp(cursor, "0") != 0 && kvctl_move_goes_on(move));
}

/* A library is an array of names and values. */
static void copy_libraries(struct redis *redis)
{
    struct kvctl_resp *resp = &redis->keys;
    struct kvctl_resp_item list;

    kvctl_resp_add(resp, "FUNCTION LIST WITHCODE", NULL);
    list = kvctl_resp_next(resp);
    if (list.kind == KVCTL_RESP_ERROR) {
        /* Before redis 7 there are none. */
        if (!take_word(&list.text, "ERR unknown command")) {
            kvctl_move_refuse(redis->move,
                              "each library of",
                              kv_slice_str(redis->move->origin.address),
                              "FUNCTION LIST is refused");
        }
        return;
    }
    for (int64_t i = 0; i < list.number && kvctl_move_goes_on(redis->move); i++) {
        const int64_t n = kvctl_resp_expect(resp, KVCTL_RESP_ARRAY, "FUNCTION LIST").number;

        for (int64_t k = 0; k < n && kvctl_move_goes_on(redis->move); k += 2) {
            struct kvctl_resp_item code;

            if (!is_word(kvctl_resp_next(resp).text, "library_code")) {
                kvctl_resp_skip(resp, 1);
            } else if ((code = kvctl_resp_expect(resp, KVCTL_RESP_STRING, "FUNCTION LIST")).kind) {
                kvctl_move_library(redis->move, code.text);
            }
        }
    }
}

/* Returns what follows a word in a text; empty: the text lacks the word. */
static struct kv_slice after_word(struct kv_slice text, const char *word)
{
    while (text.size > 0 && !take_word(&text, word)) {
        text = kv_slice_of(text.data + 1, text.size - 1);
    }
    return text;
}

static bool has_word(struct kv_slice text, const char *word)
{
    return after_word(text, word).size > 0;
}

/* Returns the answer of INFO, which stays until the next read. Fails if the server does not have
 * the current data. */
static struct kv_slice read_info(struct redis *redis)
{
    struct kvctl_move *move = redis->move;
    struct kv_slice info;

    kvctl_resp_add(&redis->keys, "INFO", NULL);
    info = kvctl_resp_expect(&redis->keys, KVCTL_RESP_STRING, "INFO").text;
    if (has_word(info, "_mode:sentinel")) {
        kv_error_set(&move->error,
                     KV_INVALID,
                     "%s is a Sentinel, which has no keys: import from the master that it monitors",
                     move->origin.address);
    } else if (has_word(info, "\nmaster_link_status:down")) {
        kv_error_set(&move->error,
                     KV_CLOSED,
                     "%s is a replica without a link to its master, so its keys may be stale: "
                     "import from the master, or promote the replica",
                     move->origin.address);
        move->is_source_lost = true;
    }
    return info;
}

/* Saving sets this number back, so only its growth tells something. */
static int64_t count_writes(struct kv_slice info)
{
    struct kv_slice text = after_word(info, "\nrdb_changes_since_last_save:");

    return take_number(&text);
}

static void warn_of_role(struct kvctl_move *move, struct kv_slice info)
{
    if (has_word(info, "\ncluster_enabled:1")) {
        kvctl_move_warn(move,
                        "%s is one node of a Redis Cluster: import from each master",
                        move->origin.address);
    }
    if (has_word(info, "\nmaster_link_status:up")) {
        kvctl_move_warn(move,
                        "%s is a replica: the last pass needs it to have all writes of its master",
                        move->origin.address);
    }
}

/* INFO has a line "db3:keys=5,..." for each database with keys. */
static void find_databases(struct redis *redis, struct kv_slice text, struct kv_buf *ret_numbers)
{
    struct kvctl_move *move = redis->move;

    while (text.size > 0) {
        const int64_t database = take_word(&text, "\ndb") ? take_number(&text) : -1;
        const int64_t n_keys =
            database >= 0 && take_word(&text, ":keys=") ? take_number(&text) : -1;

        if (n_keys >= 0 && database <= INT32_MAX) {
            check_memory(redis, kv_buf_append(ret_numbers, &database, sizeof database) == 0);
            move->progress.total += move->kvctl->args.set[KVCTL_MATCH] ? 0 : (uint64_t)n_keys;
        } else if (text.size > 0) {
            text = kv_slice_of(text.data + 1, text.size - 1);
        }
    }
}

static void copy(void *arg)
{
    struct redis *redis = arg;
    const struct kv_slice info = read_info(redis);
    const int64_t n_writes = count_writes(info);
    struct kv_buf numbers;

    warn_of_role(redis->move, info);
    kv_buf_init(&numbers, KV_MOVE_REPLY_BYTES_MAX);
    find_databases(redis, info, &numbers);
    for (size_t at = 0; at < numbers.size && kvctl_move_goes_on(redis->move);
         at += sizeof(int64_t)) {
        int64_t database;

        memcpy(&database, numbers.data + at, sizeof database);
        copy_database(redis, database);
    }
    kv_buf_deinit(&numbers);
    if (kvctl_move_goes_on(redis->move) && !redis->move->kvctl->args.set[KVCTL_MATCH]) {
        copy_libraries(redis);
    }
    if (kvctl_move_goes_on(redis->move) && count_writes(read_info(redis)) > n_writes) {
        kvctl_move_warn_of_writers(redis->move);
    }
}

/* ---------------------------------------------------------------- life */

static void connect_redis(void *arg)
{
    struct redis *redis = arg;
    struct kvctl_move *move = redis->move;

    redis->selected = 0;
    kvctl_resp_open(&redis->keys, move);
    kvctl_resp_add(&redis->keys, "PING", NULL);
    /* DUMP then leaves the LRU order of a cache alone. Before redis 7.2 this is an error. */
    kvctl_resp_add(&redis->keys, "CLIENT NO-TOUCH ON", NULL);
    /* Without a key it is an error in any case, which tells whether the command exists. */
    kvctl_resp_add(&redis->keys, "PEXPIRETIME", NULL);
    (void)kvctl_resp_expect(&redis->keys, KVCTL_RESP_STRING, "PING");
    kvctl_resp_skip(&redis->keys, 1);
    redis->has_expiretime =
        kv_slice_has_prefix(kvctl_resp_next(&redis->keys).text, kv_slice_str("ERR wrong number"));
    if (kvctl_move_goes_on(move) && move->kvctl->args.set[KVCTL_KEEP_FOLLOWING]) {
        check_flags(redis);
        kvctl_resp_open(&redis->notifications, move);
        kvctl_resp_add(&redis->notifications, "PSUBSCRIBE __key*@*__:*", NULL);
        take_notification(redis);
    }
}

static void keep_alive(void *arg)
{
    struct redis *redis = arg;

    kvctl_resp_ping_if_idle(&redis->keys);
}

static void disconnect_redis(void *arg)
{
    struct redis *redis = arg;
    const struct kv_dlist changes = take_changes(redis);

    kvctl_resp_close(&redis->keys);
    kvctl_resp_close(&redis->notifications);
    KV_DLIST_FOR_EACH_SAFE (change, &changes, struct change, link) {
        free(change);
    }
}

void kvctl_move_from_redis(struct kvctl_move *move)
{
    struct redis redis = {.move = move};
    const struct kvctl_move_source source = {
        connect_redis, copy, follow, keep_alive, disconnect_redis, &redis};

    kv_buf_init(&redis.page, KV_MOVE_REPLY_BYTES_MAX);
    kv_buf_init(&redis.name, KV_MOVE_REPLY_BYTES_MAX);
    kvctl_move_mirror(move, &source);
    if (redis.has_set_flags) {
        restore_flags(&redis);
    }
    kv_buf_deinit(&redis.page);
    kv_buf_deinit(&redis.name);
}
