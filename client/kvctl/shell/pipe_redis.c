/* The commands of redis in kvctl pipe. The nodes' own front of redis reads and translates them, and
 * words their errors. So they mean what they mean on the Redis port, which need not be open. */
#include "client/kvctl/cli/database/database.h"
#include "client/kvctl/shell/script.h"
#include "proto/commands.h"
#include "proto/eviction.h"
#include "proto/redis/command.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* A reply of the largest size, with the heads of redis's protocol. */
#define ANSWER_BYTES_MAX (4 * (size_t)KV_REPLY_FRAME_BYTES_MAX)

struct redis {
    struct kvctl_script *script;
    struct kv_redis_host host;
    struct kv_redis_client client;
    struct kv_redis_reader reader;
    struct kv_buf answer;
    uint64_t multi_line;            /* of the MULTI that is open */
    struct command *has_next_piece; /* a FLUSHDB that needs another request */
};

/* In the script's arena. */
struct command {
    struct redis *redis;
    uint64_t line;
    uint64_t first_line; /* of its transaction, or its own */
    struct kv_redis_call *call;
    const char *error; /* of a command without a request */
};

/* ---------------------------------------------------------------- the host */

static void need_no_lock(void *arg)
{
    (void)arg;
}

static uint64_t unix_us(void)
{
    struct timespec now;

    clock_gettime(CLOCK_REALTIME, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

static uint64_t now_ns(void)
{
    return (uint64_t)kvctl_now_us() * 1000;
}

static bool is_listed(const char *name, const char *const *list)
{
    while (*list && strcmp(*list, name) != 0) {
        list++;
    }
    return *list != NULL;
}

/* Other commands are about a node or a connection to its Redis port, and kvctl is neither. */
static bool is_about_data(const struct kv_redis_command *row)
{
    static const char *const groups[] = {
        "string", "hash", "list", "set", "sorted-set", "generic", "transactions", NULL};
    static const char *const names[] = {
        "dbsize", "echo", "flushall", "flushdb", "ping", "publish", "quit", "select", NULL};

    if (row->translate == kv_redis_translate_missing) {
        return true;
    }
    return row->translate != kv_redis_translate_wait &&
           (is_listed(row->group, groups) || is_listed(row->name, names));
}

/* ---------------------------------------------------------------- answers */

/* Returns the text of the first error in an answer of protocol 2, at any depth. Empty: none. */
static struct kv_slice find_error(const struct kv_buf *answer)
{
    for (size_t at = 0; at < answer->size;) {
        const uint8_t *head = answer->data + at;
        const uint8_t *end = memchr(head, '\r', answer->size - at);
        struct kv_slice text;
        int64_t length;

        if (!end) {
            break;
        }
        text = kv_slice_of(head + 1, (size_t)(end - head) - 1);
        if (*head == '-') {
            return text;
        }
        at += text.size + 3;
        if (*head == '$' && kv_int64_parse(text, &length) && length >= 0) {
            at += (size_t)length + 2;
        }
    }
    return kv_slice_of(NULL, 0);
}

static struct kv_redis_out begin_answer(struct redis *redis)
{
    kv_buf_clear(&redis->answer);
    return (struct kv_redis_out){.to = &redis->answer, .protocol = 2};
}

static void
note(struct kvctl_script *script, const struct kv_redis_call *call, struct kv_slice text)
{
    if (call && call->command) {
        fprintf(script->notes, "%s: ", call->command->name);
    }
    kvctl_print_escaped(script->notes, kv_bytes_of(text.data, text.size));
    fputc('\n', script->notes);
}

/* Whether the command has run, or was refused for what it is. */
static bool is_verdict(const struct kv_redis_call *call, const struct kvctl_outcome *outcome)
{
    const enum kv_retry retry = kv_status_retry(outcome->status);

    return outcome->reply && (retry == KV_RETRY_OK || retry == KV_RETRY_NEVER ||
                              (outcome->status == KV_DEADLINE && kv_command_waits(call->request)));
}

/* Notes the error, if there is one, and returns the exit code. */
static int judge(struct command *command, const struct kvctl_outcome *outcome)
{
    struct redis *redis = command->redis;
    struct kv_redis_call *call = command->call;
    struct kv_redis_out out = begin_answer(redis);
    const int code = kvctl_exit_of(outcome->status, kv_command_writes(call->request));
    const bool is_exec = call->command->translate == kv_redis_translate_exec;
    struct kv_slice error;

    if (!is_verdict(call, outcome)) {
        fprintf(redis->script->notes,
                "%s: %s: %s\n",
                call->command->name,
                kv_status_name(outcome->status),
                outcome->error->message);
        return code;
    }
    kv_redis_render(call, outcome->reply, &out);
    if (kv_redis_has_piece(call)) {
        redis->has_next_piece = command;
        return KVCTL_OK;
    }
    if (call->is_lesson) {
        kv_redis_learn(&redis->client, call);
    }
    if (is_exec && outcome->status == 0 && !outcome->reply->txn->succeeded) {
        note(redis->script, call, kv_slice_str("a key of WATCH has changed: nothing was done"));
        return KVCTL_NOT_MET;
    }
    error = find_error(&redis->answer);
    if (error.size == 0) {
        return KVCTL_OK;
    }
    note(redis->script, call, error);
    return code == KVCTL_OK ? KVCTL_REFUSED : code;
}

static void on_done(void *arg, const struct kvctl_outcome *outcome)
{
    struct command *command = arg;
    struct kvctl_script *script = command->redis->script;
    int code = KVCTL_OK;

    if (outcome->is_skipped) {
        kvctl_script_skip(script, command->first_line);
        return;
    }
    if (command->error) {
        note(script, command->call, kv_slice_str(command->error));
        code = KVCTL_USAGE;
    } else if (command->call->request) {
        code = judge(command, outcome);
    }
    if (!command->redis->has_next_piece) {
        kvctl_script_count(script, command->line, code, code != KVCTL_OK);
    }
}

/* ---------------------------------------------------------------- a command */

static struct command *begin_command(struct redis *redis)
{
    struct command *command = kvctl_script_alloc(redis->script, sizeof *command);

    if (!redis->client.in_multi) {
        redis->multi_line = redis->script->line;
    }
    *command = (struct command){
        .redis = redis, .line = redis->script->line, .first_line = redis->multi_line};
    return command;
}

static void add(struct command *command, size_t size_bytes)
{
    struct redis *redis = command->redis;
    struct kvctl_script *script = redis->script;
    struct kvctl_batch_entry entry = {.request = command->call ? command->call->request : NULL,
                                      .options = kvctl_call_options(script->shell.kvctl),
                                      .done = on_done,
                                      .arg = command};

    if (entry.request) {
        const uint64_t ms = entry.options.deadline_ms + kv_command_wait(entry.request).block_ms;

        entry.options.deadline_ms = ms < KV_DEADLINE_MAX_MS ? (unsigned)ms : KV_DEADLINE_MAX_MS;
    }
    if (!entry.request || !command->call->is_lesson) {
        kvctl_script_add(script, &entry, size_bytes);
        return;
    }
    /* The next command is translated after this one is answered. */
    do {
        if (redis->has_next_piece) {
            kv_redis_begin_piece(command->call);
            redis->has_next_piece = NULL;
        }
        (void)kvctl_batch_add(script->batch, &entry, size_bytes);
        kvctl_batch_run(script->batch);
    } while (redis->has_next_piece);
    kvctl_script_flush(script);
}

static const char *copy_text(struct kvctl_script *script, struct kv_slice text)
{
    return memcpy(kvctl_script_alloc(script, text.size), text.data, text.size);
}

static void refuse(struct redis *redis, const char *text, size_t size_bytes)
{
    struct command *command = begin_command(redis);

    /* As after any wrong command, EXEC does nothing. */
    redis->client.aborted = redis->client.in_multi;
    command->error = copy_text(redis->script, kv_slice_str(text));
    add(command, size_bytes);
}

/* An older cluster refuses Delete.keep_protected. Without an answer the keys count as protected. */
static bool may_protect(struct kvctl_script *script)
{
    const struct kv_call_options options = kvctl_call_options(script->shell.kvctl);
    Kv__Status command = KV__STATUS__INIT;
    Kv__Reply *reply = NULL;
    const int status = kvctl_ask(script->shell.kvctl->client,
                                 KVCTL_REQUEST(STATUS, status, &command),
                                 &options,
                                 &reply,
                                 NULL);
    const bool may = status != 0 || reply->status->active_machine_version >= KV_PROTECT_VERSION;

    kv_reply_free(reply);
    return may;
}

static void translate(struct redis *redis, const struct kv_redis_words *words)
{
    const struct kv_redis_command *row = kv_redis_command_find(words->words[0]);
    struct kv_redis_out out = begin_answer(redis);
    /* EXEC copies the commands of its transaction. */
    const size_t queued_bytes = redis->client.queued.size;
    struct command *command;
    struct kv_slice error;
    struct kv_error why;

    if (row && !is_about_data(row)) {
        kv_error_set(&why,
                     KV_INVALID,
                     row->needs == KV_REDIS_NEEDS_NOTHING
                         ? "%s: kvctl has its own connection: log in with --user"
                         : "%s: pipe takes commands about data: use redis-cli for this one",
                     row->name);
        refuse(redis, why.message, words->bytes.size);
        return;
    }
    if (row && row->translate == kv_redis_translate_flush && !redis->client.keeps_protected) {
        redis->client.keeps_protected = may_protect(redis->script);
    }
    command = begin_command(redis);
    command->call = kv_redis_translate(&redis->client, &redis->script->arena, words, &out);
    error = command->call ? find_error(&redis->answer) : kv_slice_str("out of memory");
    if (error.size > 0) {
        command->error = copy_text(redis->script, error);
    }
    add(command, words->bytes.size + (redis->client.in_multi ? 0 : queued_bytes));
    if (redis->client.closes && row) {
        kvctl_script_flush(redis->script);
        redis->script->shell.ended = true;
    } else if (redis->client.closes) {
        kvctl_script_abort(redis->script, KVCTL_USAGE, "this is HTTP, not the protocol of redis");
    }
}

/* ---------------------------------------------------------------- the input */

/* The reader does not look at the two bytes after a word. A wrong length would cut a value. */
static bool has_right_lengths(const struct kv_redis_words *words)
{
    for (uint32_t i = 0; i < words->n; i++) {
        if (memcmp(words->words[i].data + words->words[i].size, "\r\n", 2) != 0) {
            return false;
        }
    }
    return true;
}

static bool take_array(struct redis *redis, struct kv_slice rest)
{
    static const char rule[] = "each line must end with \\r\\n, and $N counts bytes";
    struct kvctl_script *script = redis->script;
    struct kv_redis_words words;
    struct kv_error error;
    const int64_t size = kv_redis_read(&redis->reader, rest, &script->arena, &words, &error);

    if (size == 0 && !script->is_at_end) {
        return false;
    }
    if (size <= 0 || !has_right_lengths(&words)) {
        kvctl_script_abort(script,
                           KVCTL_USAGE,
                           "%s (%s)",
                           size < 0    ? error.message
                           : size == 0 ? "the input ends within this command"
                                       : "a word does not have the length that is given for it",
                           rule);
        return false;
    }
    if (words.n > 0) {
        translate(redis, &words);
    } else {
        refuse(redis, "the array has no command", (size_t)size);
    }
    kvctl_script_advance(script, (size_t)size);
    return true;
}

static bool is_without_command(struct kv_slice line)
{
    size_t i = 0;

    while (i < line.size && isspace(line.data[i])) {
        i++;
    }
    return i == line.size || line.data[i] == '#';
}

static void run_line(struct redis *redis, struct kv_slice line)
{
    struct kvctl_script *script = redis->script;
    /* The last line may lack its newline. */
    uint8_t *copy = memcpy(kvctl_script_alloc(script, line.size + 1), line.data, line.size);
    struct kv_redis_words words;
    struct kv_error error;

    copy[line.size] = '\n';
    if (kv_redis_read(
            &redis->reader, kv_slice_of(copy, line.size + 1), &script->arena, &words, &error) < 0) {
        refuse(redis, error.message, line.size);
    } else {
        translate(redis, &words);
    }
}

static bool take(struct kvctl_script *script, void *arg)
{
    const struct kv_slice rest = kvctl_script_rest(script);
    struct kv_slice line;

    if (rest.size > 0 && rest.data[0] == '*') {
        return take_array(arg, rest);
    }
    line = kvctl_script_next_line(script);
    if (line.size == 0) {
        return false;
    }
    if (memchr(line.data, 0, line.size)) {
        refuse(arg, "the line has a zero byte: write it as \"\\x00\"", 0);
    } else if (kvctl_has_inner_return(line)) {
        refuse(arg, KVCTL_INNER_RETURN, 0);
    } else if (!is_without_command(line)) {
        run_line(arg, line);
    }
    kvctl_script_advance(script, line.size);
    return true;
}

bool kvctl_is_redis(struct kv_slice line)
{
    size_t n = 0;

    while (n < line.size && isupper(line.data[n])) {
        n++;
    }
    if (n == 0) {
        return line.size > 0 && line.data[0] == '*';
    }
    return (n == line.size || isspace(line.data[n])) &&
           kv_redis_command_find(kv_slice_of(line.data, n));
}

void kvctl_script_run_redis(struct kvctl_script *script)
{
    struct redis *redis = calloc(1, sizeof *redis);

    if (!redis) {
        kvctl_script_abort(script, KVCTL_LOCAL, "out of memory");
        return;
    }
    redis->script = script;
    redis->host.lock = need_no_lock;
    redis->host.unlock = need_no_lock;
    redis->host.unix_us = unix_us;
    redis->host.now_ns = now_ns;
    kv_redis_host_init(&redis->host);
    kv_redis_client_init(&redis->client, &redis->host, 1);
    if (script->own.database) {
        redis->client.database = script->own.database->number;
    }
    /* As `kvctl publish`, which keeps the message. */
    redis->client.lacks_channels = true;
    kv_buf_init(&redis->answer, ANSWER_BYTES_MAX);
    kvctl_script_run(script, take, redis);
    if (redis->client.in_multi && !script->is_stopped) {
        script->line = redis->multi_line;
        kvctl_script_abort(script, KVCTL_USAGE, "this MULTI has no EXEC");
    }
    if (redis->client.in_multi &&
        (!script->skipped_line || script->skipped_line > redis->multi_line)) {
        script->skipped_line = redis->multi_line;
    }
    kv_buf_deinit(&redis->answer);
    kv_redis_client_deinit(&redis->client);
    kv_redis_host_deinit(&redis->host);
    free(redis);
}
