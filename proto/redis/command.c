/* The way of a command: look-up, translation, answer. */
#include "proto/bytes.h"
#include "proto/redis/access.h"
#include "proto/redis/shards.h"

#include "common/assert.h"
#include "common/inline.h"
#include "common/math/min_max.h"
#include "proto/commands.h"
#include "proto/keyspace.h"
#include "proto/redis/admin/modules.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* Of the names in the table. */
enum { NAME_BYTES_MAX = 40 };

static const struct kv_redis_command *find_known(const struct kv_redis_call *call,
                                                 struct kv_slice name)
{
    const struct kv_redis_command *command = kv_redis_command_find(name);

    return command && kv_redis_is_before(call, command->since) ? NULL : command;
}

/* ---------------------------------------------------------------- for translate */

KV_APART void
kv_redis_refuse(struct kv_redis_call *call, int status, const char *message, const char *limit)
{
    Kv__Reply reply = KV__REPLY__INIT;
    Kv__Hint hint = KV__HINT__INIT;

    hint.limit = (char *)(uintptr_t)limit;
    reply.hint = &hint;
    reply.code = (Kv__Code)-status;
    reply.message = (char *)(uintptr_t)message;
    call->request = NULL;
    call->meets_limit = status == KV_TOO_LARGE || status == KV_BUSY;
    kv_redis_render(call, &reply, call->out);
}

void *kv_redis_alloc(struct kv_redis_call *call, size_t size)
{
    void *memory = kv_arena_alloc(call->arena, size);

    if (!memory && call->host->is_of_machine) {
        kv_out_of_memory("a call of a script");
    }
    if (!memory) {
        kv_redis_refuse(call, KV_BUSY, "the server has no memory for a command", "");
    }
    return memory;
}

char *kv_redis_string(struct kv_redis_call *call, uint32_t word)
{
    const struct kv_slice given = call->words[word];
    const size_t size = memchr(given.data, 0, given.size) ? 0 : given.size;
    char *string = kv_redis_alloc(call, size + 1);

    if (string) {
        memcpy(string, given.data, size);
        string[size] = '\0';
    }
    return string;
}

/* NULL: no memory, which is answered. */
static KV_INLINE Kv__Request *make_request(struct kv_redis_call *call,
                                           Kv__Request__CommandCase command,
                                           const ProtobufCMessageDescriptor *message)
{
    Kv__Request *request = kv_redis_alloc(call, sizeof *request);
    void *asked = request ? kv_redis_alloc(call, message->sizeof_message) : NULL;

    if (!asked) {
        return NULL;
    }
    message->message_init(asked);
    kv__request__init(request);
    request->command_case = command;
    request->by_redis = call->has_long_word;
    /* Each command is a pointer at the same place. */
    request->put = asked;
    return request;
}

KV_FLAT void *kv_redis_ask(struct kv_redis_call *call,
                           Kv__Request__CommandCase command,
                           const ProtobufCMessageDescriptor *message)
{
    call->request = make_request(call, command, message);
    return call->request ? call->request->put : NULL;
}

void *kv_redis_ask_step(struct kv_redis_call *call,
                        Kv__Request__CommandCase command,
                        const ProtobufCMessageDescriptor *message,
                        void (*step)(struct kv_redis_call *, const Kv__Reply *))
{
    call->step = step;
    return kv_redis_ask(call, command, message);
}

void *kv_redis_add_operation(struct kv_redis_call *call,
                             Kv__Txn *txn,
                             size_t n,
                             Kv__Request__CommandCase command,
                             const ProtobufCMessageDescriptor *message)
{
    Kv__Request *request = make_request(call, command, message);

    if (request && !txn->then) {
        txn->then = kv_redis_alloc(call, n * sizeof *txn->then);
    }
    if (!request || !txn->then) {
        return NULL;
    }
    txn->then[txn->n_then++] = request;
    return request->put;
}

ProtobufCBinaryData
kv_redis_key_in(struct kv_redis_call *call, uint8_t database, struct kv_slice name)
{
    uint8_t *key;

    kv_redis_step(call);
    if (database == 0) {
        return kv_proto_of_slice(name);
    }
    key = kv_redis_alloc(call, KV_DATABASE_BYTES + name.size);
    if (!key) {
        return (ProtobufCBinaryData){0, NULL};
    }
    memcpy(key, KV_DATABASE_PREFIX, KV_DATABASE_BYTES - 1);
    key[KV_DATABASE_BYTES - 1] = database;
    if (name.size > 0) {
        memcpy(key + KV_DATABASE_BYTES, name.data, name.size);
    }
    return (ProtobufCBinaryData){KV_DATABASE_BYTES + name.size, key};
}

ProtobufCBinaryData kv_redis_key_at(struct kv_redis_call *call, uint8_t database, uint32_t word)
{
    const struct kv_slice name = call->words[word];
    const bool is_empty =
        name.size == 0 && database == 0 && !kv_redis_is_before(call, KV_REDIS_8_VERSION);

    return kv_redis_key_in(call, database, is_empty ? kv_slice_str(KV_EMPTY_KEY) : name);
}

struct kv_slice kv_redis_name_of(const struct kv_redis_call *call, ProtobufCBinaryData key)
{
    const size_t before = call->database == 0 ? 0 : KV_DATABASE_BYTES;

    if (kv_keyspace_is_empty_key(kv_slice_of_proto(key)) &&
        !kv_redis_is_before(call, KV_REDIS_8_VERSION)) {
        return kv_slice_of(key.data, 0);
    }
    return kv_slice_of(key.data + before, key.len - before);
}

uint8_t kv_redis_split_key(struct kv_slice *key)
{
    return kv_keyspace_split(key);
}

bool kv_redis_reaches_databases(struct kv_slice prefix)
{
    const size_t size = prefix.size < KV_DATABASE_BYTES - 1 ? prefix.size : KV_DATABASE_BYTES - 1;

    return memcmp(prefix.data, KV_DATABASE_PREFIX, size) == 0;
}

ProtobufCBinaryData *
kv_redis_keys(struct kv_redis_call *call, uint32_t first, uint32_t step, size_t *ret_n)
{
    const size_t n = (call->n_words - first + step - 1) / step;
    ProtobufCBinaryData *keys = kv_redis_alloc(call, n * sizeof *keys);

    for (size_t i = 0; keys && i < n; i++) {
        keys[i] = kv_redis_key(call, first + (uint32_t)i * step);
    }
    *ret_n = n;
    return keys;
}

bool kv_redis_integer(struct kv_redis_call *call, uint32_t word, int64_t *ret_value)
{
    if (kv_int64_parse(call->words[word], ret_value)) {
        return true;
    }
    kv_redis_write_error(call->out, "ERR value is not an integer or out of range");
    return false;
}

bool kv_redis_check_pattern(struct kv_redis_call *call, struct kv_slice pattern)
{
    if (pattern.size <= KV_REDIS_PATTERN_BYTES_MAX) {
        return true;
    }
    call->meets_limit = true;
    kv_redis_write_error(
        call->out, "ERR a pattern has at most %u bytes", KV_REDIS_PATTERN_BYTES_MAX);
    return false;
}

bool kv_redis_check_names(struct kv_redis_call *call, uint32_t first)
{
    size_t bytes = 0;

    for (uint32_t i = first; i < call->n_words; i++) {
        bytes += call->words[i].size;
    }
    if (call->n_words <= first + KV_REDIS_NAMES_MAX && bytes <= KV_REDIS_NAMES_BYTES_MAX) {
        return true;
    }
    call->meets_limit = true;
    kv_redis_write_error(call->out,
                         "ERR '%s' takes at most %u names of %llu bytes together: ask for fewer",
                         call->command->name,
                         KV_REDIS_NAMES_MAX,
                         KV_REDIS_NAMES_BYTES_MAX);
    return false;
}

void kv_redis_syntax_error(struct kv_redis_call *call)
{
    kv_redis_write_error(call->out, "ERR syntax error");
}

void kv_redis_expire_error(struct kv_redis_call *call)
{
    kv_redis_write_error(call->out, "ERR invalid expire time in '%s' command", call->command->name);
}

/* ---------------------------------------------------------------- from words to a request */

/* Names what came, as far as it is short. */
static KV_APART void answer_unknown(struct kv_redis_call *call)
{
    const char *feature =
        call->host->is_of_machine ? NULL : kv_redis_lacking_feature(call->words[0]);
    const int name_size = (int)(call->words[0].size < 128 ? call->words[0].size : 128);
    char arguments[160];
    size_t size = 0;

    if (feature) {
        kv_redis_write_error(
            call->out,
            "ERR unknown command '%.*s', kvd has no %s: of the modules of Redis, it has only JSON",
            name_size,
            (const char *)call->words[0].data,
            feature);
        return;
    }
    arguments[0] = '\0';
    for (uint32_t i = 1; i < call->n_words && size < 128; i++) {
        size += (size_t)snprintf(
            arguments + size,
            sizeof arguments - size,
            "'%.*s' ",
            (int)(call->words[i].size < 128 - size ? call->words[i].size : 128 - size),
            (const char *)call->words[i].data);
    }
    kv_redis_write_error(call->out,
                         "ERR unknown command '%.*s', with args beginning with: %s",
                         name_size,
                         (const char *)call->words[0].data,
                         arguments);
}

static bool check_arity(struct kv_redis_call *call)
{
    const int arity = call->command->arity;

    if (arity >= 0 ? call->n_words == (uint32_t)arity : call->n_words >= (uint32_t)-arity) {
        return true;
    }
    kv_redis_write_error(
        call->out, "ERR wrong number of arguments for '%s' command", call->command->name);
    return false;
}

/* The row of "client info" is that of "client|info". False: it is answered. */
static KV_APART bool find_part(struct kv_redis_call *call)
{
    /* "command" alone, the one that may be, tells of all. */
    const struct kv_slice part = call->n_words > 1 ? call->words[1] : kv_slice_str("info");
    char name[NAME_BYTES_MAX];
    const int size = snprintf(name, sizeof name, "%s|", call->command->name);
    const struct kv_redis_command *command = NULL;

    if (part.size < sizeof name - (size_t)size) {
        memcpy(name + size, part.data, part.size);
        command = find_known(call, kv_slice_of(name, (size_t)size + part.size));
    }
    if (!command && kv_redis_word_is(part, "help")) {
        if (kv_redis_admit(call)) {
            kv_redis_write_help(call->command, call->out);
        }
        return false;
    }
    if (!command) {
        char upper[NAME_BYTES_MAX];

        for (size_t i = 0; i < sizeof upper; i++) {
            upper[i] = (char)toupper((unsigned char)call->command->name[i]);
            if (upper[i] == '\0') {
                break;
            }
        }
        kv_redis_write_error(call->out,
                             "ERR unknown subcommand '%.*s'. Try %s HELP.",
                             (int)(part.size < 128 ? part.size : 128),
                             (const char *)part.data,
                             upper);
        return false;
    }
    call->command = command;
    return call->n_words == 1 || check_arity(call);
}

KV_INLINE bool kv_redis_find_row(struct kv_redis_call *call)
{
    struct kv_redis_client *client = call->client;
    const struct kv_redis_command *last = atomic_load_explicit(&client->last, memory_order_relaxed);

    if (!last || !kv_redis_word_is(call->words[0], last->name)) {
        const struct kv_redis_command *command = find_known(call, call->words[0]);

        if (!command || strchr(command->name, '|')) {
            /* Lines of HTTP: a browser that was talked into sending commands here. */
            client->closes = kv_redis_is(call, 0, "post") || kv_redis_is(call, 0, "host:");
            if (!client->closes) {
                answer_unknown(call);
            }
            return false;
        }
        atomic_store_explicit(&client->last, command, memory_order_relaxed);
        last = command;
    }
    call->command = last;
    return check_arity(call) && (!kv_redis_has_parts(call->command) || find_part(call));
}

/* By the first word, so that a command with a wrong subcommand or too few words counts, too. */
static bool is_secret(const struct kv_redis_call *call)
{
    if (call->command->needs == KV_REDIS_NEEDS_NOTHING) {
        return call->n_words > 1;
    }
    if (kv_redis_is(call, 0, "acl")) {
        return call->n_words > 2;
    }
    for (uint32_t i = 1; kv_redis_is(call, 0, "config") && i < call->n_words; i++) {
        if (kv_redis_is(call, i, "requirepass") || kv_redis_is(call, i, "masterauth")) {
            return true;
        }
    }
    return false;
}

/* After READONLY a node that has just started would answer nil for keys that exist. */
static bool may_read_alone(struct kv_redis_call *call)
{
    if (!call->client->is_loading || !kv_redis_has_flag(call->command, KV_REDIS_FLAG_READONLY)) {
        return true;
    }
    kv_redis_write_error(call->out, "LOADING this node has not caught up since its start");
    return false;
}

/* Finds the command, and checks that the client may send it now. False: it is answered. */
static KV_INLINE bool may_run(struct kv_redis_call *call)
{
    const bool is_found = kv_redis_find_row(call);

    call->is_secret =
        call->command && call->command->needs != KV_REDIS_NEEDS_GRANTS && is_secret(call);
    return is_found && kv_redis_admit(call) && kv_redis_may_now(call) &&
           (!call->client->is_of_sentinel || kv_redis_sentinel_takes(call)) &&
           (!call->client->is_readonly || may_read_alone(call));
}

static KV_APART void refuse_size(struct kv_redis_call *call, uint64_t long_bytes_max)
{
    if (call->command && strncmp(call->command->name, "restore", strlen("restore")) == 0) {
        kv_redis_write_error(call->out,
                             "ERR the command exceeds %" PRIu64 " bytes, and was not done: "
                             "kvctl import --from-redis copies larger keys",
                             (uint64_t)KV_REQUEST_BYTES_MAX);
        return;
    }
    kv_redis_write_error(call->out,
                         "ERR the command exceeds %" PRIu64 " bytes or %u words, and was not done: "
                         "send it in parts%s",
                         kv_max_u64(KV_REQUEST_BYTES_MAX, long_bytes_max),
                         KV_REDIS_WORDS_MAX,
                         long_bytes_max > 0 && long_bytes_max < KV_REDIS_LONG_BYTES_MAX
                             ? ", or give the nodes more memory"
                             : "; one value may have as many bytes as the setting value-limit "
                               "(proto-max-bulk-len)");
}

/* Only a string may be longer than an element. */
static bool has_long_element(const struct kv_redis_call *call)
{
    for (uint32_t i = 1; i < call->n_words; i++) {
        if (call->words[i].size > KV_VALUE_BYTES_MAX) {
            return strcmp(call->command->group, "string") != 0;
        }
    }
    return false;
}

/* Only a command that stores its words as they are may exceed a request. False: it is answered. */
static KV_APART bool may_be_long(struct kv_redis_call *call)
{
    if (kv_redis_has_flag(call->command, KV_REDIS_FLAG_DENYOOM) &&
        !kv_redis_has_trait(call->command, KV_REDIS_EXPANDS) && !has_long_element(call)) {
        return true;
    }
    refuse_size(call, 0);
    return false;
}

static KV_INLINE void translate(struct kv_redis_call *call)
{
    kv_redis_translate_slice(call);
    if (!call->is_partial && call->client->is_readonly && call->request &&
        !kv_command_writes(call->request)) {
        call->request->serializable = true;
    }
}

/* Apart, because gcc would otherwise clear the call with memset(). */
static KV_APART void init_call(struct kv_redis_call *call,
                               struct kv_redis_client *client,
                               struct kv_arena *arena,
                               const struct kv_redis_words *words,
                               struct kv_redis_out *out)
{
    *call = (struct kv_redis_call){
        .words = words->words,
        .n_words = words->n,
        .host = client->host,
        .protocol = client->protocol,
        .database = client->database,
        .user_id = client->user.id,
        .arena = arena,
        .input = words->bytes,
        .client = client,
        .out = out,
        .has_caching = client->tracking.has_caching,
        .is_silent = client->replies != KV_REDIS_REPLIES_ON,
    };
}

KV_INLINE struct kv_redis_call *kv_redis_translate(struct kv_redis_client *client,
                                                   struct kv_arena *arena,
                                                   const struct kv_redis_words *words,
                                                   struct kv_redis_out *out)
{
    struct kv_redis_call *call = kv_arena_alloc(arena, sizeof *call);

    if (!call) {
        return NULL;
    }
    init_call(call, client, arena, words, out);
    if (client->replies == KV_REDIS_REPLIES_SKIP) {
        client->replies = KV_REDIS_REPLIES_ON;
    }
    out->protocol = client->protocol;
    if (words->is_skipped) {
        refuse_size(call, client->long_bytes_max);
    }
    if (words->is_skipped || !may_run(call) ||
        (words->bytes.size > KV_REDIS_COMMAND_BYTES_MAX && !may_be_long(call))) {
        client->aborted = client->in_multi;
    } else if (!client->in_multi || !kv_redis_queue(call)) {
        call->has_run = true;
        translate(call);
    }
    return call;
}

void kv_redis_translate_more(struct kv_redis_call *call, struct kv_redis_out *out)
{
    out->protocol = call->protocol;
    call->out = out;
    translate(call);
}

/* ---------------------------------------------------------------- from a reply to bytes */

#define NO_SCORE "ERR One or more scores can't be converted into double"
#define NOT_FINITE "ERR increment would produce NaN or Infinity"

/* What redis says to a code. Clients tell errors apart by the first word. */
static const struct {
    Kv__Code code;
    const char *command; /* its name; "": any */
    const char *text;
} errors[] = {
    {KV__CODE__WRONG_TYPE, "delex", "ERR Key should be of string type if conditions are specified"},
    {KV__CODE__WRONG_TYPE, "", "WRONGTYPE Operation against a key holding the wrong kind of value"},
    {KV__CODE__NOT_A_NUMBER, "hincrbyfloat", "ERR hash value is not a float"},
    {KV__CODE__NOT_A_NUMBER, "hincrby", "ERR hash value is not an integer"},
    {KV__CODE__NOT_A_NUMBER, "sort", NO_SCORE},
    {KV__CODE__NOT_A_NUMBER, "sort_ro", NO_SCORE},
    {KV__CODE__NOT_A_NUMBER, "incrbyfloat", "ERR value is not a valid float"},
    {KV__CODE__NOT_A_NUMBER, "", "ERR value is not an integer or out of range"},
    {KV__CODE__CONDITION_FAILED,
     "xadd",
     "ERR The ID specified in XADD is equal or smaller than the target stream top item"},
    {KV__CODE__OUT_OF_BOUNDS,
     "xsetid",
     "ERR The entries_added specified in XSETID is smaller than the target stream length"},
    {KV__CODE__OVERFLOW,
     "xadd",
     "ERR The stream has exhausted the last possible ID, unable to add more items"},
    {KV__CODE__OVERFLOW, "incrbyfloat", NOT_FINITE},
    {KV__CODE__OVERFLOW, "hincrbyfloat", NOT_FINITE},
    {KV__CODE__OVERFLOW, "", "ERR increment or decrement would overflow"},
    {KV__CODE__NOT_LEADER, "failover", "ERR FAILOVER is not valid when server is a replica."},
    {KV__CODE__NOT_FOUND, "failover", "ERR FAILOVER requires connected replicas."},
    {KV__CODE__NOT_FOUND, "", "ERR no such key"},
    {KV__CODE__NO_SPACE, "", KV_REDIS_OOM},
    {KV__CODE__UNAUTHENTICATED, "", KV_REDIS_NOAUTH},
};

void kv_redis_write_failure(const struct kv_redis_call *call,
                            const Kv__Reply *reply,
                            struct kv_redis_out *out)
{
    const bool is_read = call->request && !kv_command_writes(call->request);
    const char *word = reply->code == KV__CODE__QUOTA ? "OOM" : "ERR";

    if (reply->code == KV__CODE__PERMISSION) {
        kv_redis_write_refusal(call, reply->message, out);
        return;
    }
    if (reply->code == KV__CODE__MOVED || reply->code == KV__CODE__SPREAD) {
        kv_redis_write_misrouted(call, reply, out);
        return;
    }
    if (reply->code == KV__CODE__BUSY && reply->hint && strcmp(reply->hint->limit, "move") == 0) {
        /* A client would repeat all of a script that returns TRYAGAIN. */
        kv_redis_write_error(
            out, "%s %s", call->host->is_of_machine ? "ERR" : "TRYAGAIN", reply->message);
        return;
    }
    if (reply->code == KV__CODE__NO_SPACE && reply->hint &&
        strcmp(reply->hint->limit, "disk") == 0) {
        kv_redis_write_error(out, KV_REDIS_OOM " A disk is full: %s", reply->message);
        return;
    }
    if (reply->hint && reply->hint->json_error[0] != '\0') {
        kv_redis_write_json_error(reply, out);
        return;
    }
    if (reply->hint && reply->hint->hll_fault != KV__HLL_FAULT__HLL_FAULT_NONE) {
        kv_redis_write_error(out,
                             reply->hint->hll_fault == KV__HLL_FAULT__HLL_FAULT_HEADER
                                 ? "WRONGTYPE Key is not a valid HyperLogLog string value."
                                 : "INVALIDOBJ Corrupted HLL object detected");
        return;
    }
    for (size_t i = 0; i < sizeof errors / sizeof errors[0]; i++) {
        if (errors[i].code == reply->code &&
            (errors[i].command[0] == '\0' || strcmp(call->command->name, errors[i].command) == 0)) {
            kv_redis_write_error(out, "%s", errors[i].text);
            return;
        }
    }
    if (reply->code == KV__CODE__TOO_LARGE && reply->hint &&
        strcmp(reply->hint->limit, "value-limit") == 0) {
        kv_redis_write_error(out, "ERR string exceeds maximum allowed size (proto-max-bulk-len)");
        return;
    }
    switch (kv_status_retry((int)reply->code)) {
    case KV_RETRY_LATER:
    case KV_RETRY_ELSEWHERE:
        /* Nothing was done. On this word clients connect again and repeat the command. */
        word = is_read ? "MASTERDOWN" : "NOREPLICAS Not enough good replicas to write.";
        break;
    case KV_RETRY_UNKNOWN:
        /* No client knows this word, so none repeats what may have been done. */
        word = is_read ? "MASTERDOWN" : "UNCERTAIN the write may or may not have been done:";
        break;
    case KV_RETRY_OK:
    case KV_RETRY_NEVER:
    case KV_RETRY_FATAL:
        break;
    }
    kv_redis_write_error(out, "%s %s", word, reply->message);
}

/* The row's answer to a code that tells of the data. False: the code is an error. */
static bool write_otherwise(const struct kv_redis_call *call, struct kv_redis_out *out)
{
    switch (call->command->otherwise) {
    case KV_REDIS_NIL:
        kv_redis_write_nil(out);
        return true;
    case KV_REDIS_NIL_ARRAY:
        kv_redis_write_nil_array(out);
        return true;
    case KV_REDIS_ZERO:
        kv_redis_write_integer(out, 0);
        return true;
    case KV_REDIS_MINUS_TWO:
        kv_redis_write_integer(out, -2);
        return true;
    case KV_REDIS_NO_SUCH_KEY:
        kv_redis_write_error(out, "ERR no such key");
        return true;
    case KV_REDIS_NO_SUCH_INDEX:
        kv_redis_write_error(out, "ERR index out of range");
        return true;
    case KV_REDIS_ERROR:
    case KV_REDIS_RENDER:
        break;
    }
    return false;
}

static bool tells_of_data(const struct kv_redis_call *call, const Kv__Reply *reply)
{
    const Kv__Code code = reply->code;

    if (kv_redis_has_trait(call->command, KV_REDIS_IN_BACKGROUND)) {
        return code == KV__CODE__DEADLINE;
    }
    /* What the node says has a hint: the element may have been taken. */
    if (code == KV__CODE__DEADLINE && !reply->hint) {
        return kv_redis_has_flag(call->command, KV_REDIS_FLAG_BLOCKING);
    }
    return code == KV__CODE__NOT_FOUND || code == KV__CODE__EXISTS ||
           code == KV__CODE__CONDITION_FAILED ||
           (code == KV__CODE__OUT_OF_BOUNDS && call->command->otherwise == KV_REDIS_NO_SUCH_INDEX);
}

KV_INLINE void
kv_redis_render(const struct kv_redis_call *call, const Kv__Reply *reply, struct kv_redis_out *out)
{
    const bool is_otherwise = tells_of_data(call, reply);

    out->is_before_redis_8 = kv_redis_is_before(call, KV_REDIS_8_VERSION);
    if (call->group) {
        kv_redis_render_group(call->group, reply, out);
    } else if (call->flush && call->request && !kv_redis_plan_piece(call, reply)) {
        kv_redis_write_error(out,
                             "ERR keys are added as fast as they are deleted: stop the writers");
    } else if (call->flush && call->request && call->request->delete_->only_asks) {
        /* The flush has taken effect, also if the question for its end has failed. */
        kv_redis_write_text(out, "OK");
    } else if (reply->code != KV__CODE__OK && kv_redis_flush_has_deleted(call)) {
        /* NOPERM, NOAUTH and NOREPLICAS would say that nothing was done. */
        kv_redis_write_error(out,
                             "ERR the flush has stopped, and a part of the keys is deleted: %s",
                             reply->message);
    } else if (reply->code == KV__CODE__OK && reply->result_case == KV__REPLY__RESULT__NOT_SET &&
               kv_command_writes(call->request)) {
        /* A write that was sent again, whose session has not kept the answer. */
        kv_redis_write_error(out, "UNCERTAIN the write was done, but its answer is lost");
    } else if (reply->code == KV__CODE__OK ||
               (is_otherwise && call->command->otherwise == KV_REDIS_RENDER)) {
        call->command->render(call, reply, out);
    } else if (!is_otherwise || !write_otherwise(call, out)) {
        kv_redis_write_failure(call, reply, out);
    }
}

void kv_redis_continue(struct kv_redis_call *call, const Kv__Reply *reply, struct kv_redis_out *out)
{
    const Kv__Request *answered = call->request;

    call->out = out;
    out->protocol = call->protocol;
    call->step(call, reply);
    if (call->request == answered) {
        call->request = NULL;
    }
}
