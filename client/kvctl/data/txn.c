/* kvctl txn: a transaction as text or JSON, made of the other commands' words, and its answer. */
#include "client/kvctl/data/txn.h"
#include "client/kvctl/cli/file.h"
#include "client/kvctl/cli/login.h"
#include "client/kvctl/data/data.h"
#include "client/kvctl/formats/document.h"
#include "common/format.h"
#include "common/limits.h"
#include "common/text/text.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#define ARENA_BYTES_MAX (32 * (size_t)KV_REQUEST_BYTES_MAX)
#define TEXT_BYTES_MAX (4 * (size_t)KV_REQUEST_BYTES_MAX) /* \u0041 is one byte */
enum { DEPTH_MAX = 4 };

/* ---------------------------------------------------------------- building */

static struct kvctl_txn *new_txn(struct kvctl_txn_reader *reader)
{
    struct kvctl_call call = {.kvctl = reader->kvctl, .arena = reader->arena};
    struct kvctl_txn *txn = kvctl_alloc(&call, sizeof *txn);

    kv__txn__init(&txn->message);
    txn->last[0] = &txn->first[0];
    txn->last[1] = &txn->first[1];
    return txn;
}

int kvctl_txn_wrong(struct kvctl_txn_reader *reader, const char *format, ...)
{
    char message[KV_ERROR_MESSAGE_SIZE];
    char where[40] = "";
    va_list arguments;

    va_start(arguments, format);
    kv_vformat(message, sizeof message, format, arguments);
    va_end(arguments);
    if (reader->json_line) {
        snprintf(where, sizeof where, " (line %zu)", reader->json_line);
    }
    reader->mistakes++;
    return kvctl_usage(
        reader->kvctl, "txn, %s %u%s: %s", reader->unit, reader->line, where, message);
}

static struct kvctl_operation *
add_operation(struct kvctl_txn_reader *reader, struct kvctl_txn *txn, unsigned branch)
{
    struct kvctl_call call = {.kvctl = reader->kvctl, .arena = reader->arena};
    struct kvctl_operation *operation = kvctl_alloc(&call, sizeof *operation);

    operation->call = (struct kvctl_call){
        .kvctl = reader->kvctl,
        .args = &operation->args,
        .arena = reader->arena,
        .nested = true,
    };
    kv__request__init(&operation->call.request);
    *txn->last[branch] = operation;
    txn->last[branch] = &operation->next;
    txn->n[branch]++;
    return operation;
}

/* What belongs to the whole of a transaction is no option of its parts. */
static bool has_global_option(const struct kvctl_args *args)
{
    return kvctl_connection_option(args) || args->set[KVCTL_OUTPUT] || args->set[KVCTL_TIMEOUT] ||
           args->set[KVCTL_SERIALIZABLE] || args->set[KVCTL_HELP] || args->set[KVCTL_LINES];
}

/* A command of kvctl; words[-1] is free for the program's name. */
static int add_command(struct kvctl_txn_reader *reader,
                       struct kvctl_txn *txn,
                       unsigned branch,
                       const struct kvctl_line *line)
{
    struct kvctl_operation *operation = add_operation(reader, txn, branch);
    struct kvctl_args *args = &operation->args;
    const char **argv = kvctl_alloc(&operation->call, (line->n_words + 1) * sizeof *argv);
    struct kv_error error;
    int code;

    argv[0] = "kvctl";
    memcpy(argv + 1, line->words, line->n_words * sizeof *argv);
    code = kvctl_args_parse((int)line->n_words + 1, argv, args, &error);
    if (code != KVCTL_OK) {
        return kvctl_txn_wrong(reader, "%s", error.message);
    }
    if (!args->command || !args->command->print) {
        return kvctl_txn_wrong(reader,
                               "%s cannot be part of a transaction",
                               args->command ? args->command->name : "?");
    }
    if (has_global_option(args)) {
        return kvctl_txn_wrong(
            reader,
            "--endpoints, --output, --timeout and similar options are for the whole transaction: "
            "write them before or after txn");
    }
    args->format = reader->kvctl->args.format;
    operation->words = *line;
    code = kvctl_resolve_time(reader->kvctl, args);
    if (code != KVCTL_OK) {
        return code;
    }
    code = kvctl_fill(&operation->call);
    return code == KVCTL_OK
               ? code
               : kvctl_txn_wrong(reader, "this operation is wrong, see the message above");
}

/* Lists to the arrays of the message. */
static void finish(struct kvctl_txn_reader *reader, struct kvctl_txn *txn)
{
    struct kvctl_call call = {.kvctl = reader->kvctl, .arena = reader->arena};
    Kv__Request **lists[2];

    for (unsigned branch = 0; branch < 2; branch++) {
        size_t i = 0;

        lists[branch] = kvctl_alloc(&call, txn->n[branch] * sizeof *lists[branch]);
        for (struct kvctl_operation *o = txn->first[branch]; o; o = o->next) {
            lists[branch][i++] = &o->call.request;
        }
    }
    txn->message.n_then = txn->n[0];
    txn->message.then = lists[0];
    txn->message.n_otherwise = txn->n[1];
    txn->message.otherwise = lists[1];
}

static struct kvctl_txn *
add_inner(struct kvctl_txn_reader *reader, struct kvctl_txn *txn, unsigned branch)
{
    struct kvctl_operation *operation = add_operation(reader, txn, branch);

    operation->inner = new_txn(reader);
    operation->call.request.command_case = KV__REQUEST__COMMAND_TXN;
    operation->call.request.txn = &operation->inner->message;
    return operation->inner;
}

/* ---------------------------------------------------------------- text */

/* The next line, ended in place; NULL: the end. */
static const char *next_line(struct kvctl_txn_reader *reader)
{
    char *line = reader->next;
    char *end;

    if (*line == '\0') {
        return NULL;
    }
    end = line + strcspn(line, "\n");
    reader->next = *end ? end + 1 : end;
    *end = '\0';
    reader->line++;
    return line;
}

/* Where the text is: in which transaction, and in which part of it. */
struct place {
    struct kvctl_txn *txn;
    unsigned branch;
    bool compares_over;
};

/* One line that is neither begin nor end. */
static int
take_line(struct kvctl_txn_reader *reader, struct place *place, const struct kvctl_line *line)
{
    const char *first = line->words[0];

    if (strcasecmp(first, "if") == 0) {
        if (place->compares_over) {
            return kvctl_txn_wrong(reader, "compares (if) come before the operations");
        }
        return kvctl_txn_compare(reader, place->txn, line->words + 1, line->n_words - 1);
    }
    if (strcasecmp(first, "then") == 0 || strcasecmp(first, "else") == 0) {
        bool is_else = strcasecmp(first, "else") == 0;

        if (line->n_words > 1) {
            return kvctl_txn_wrong(reader, "put %s on a line of its own", first);
        }
        if (place->branch == 1 || (!is_else && place->compares_over)) {
            return kvctl_txn_wrong(reader, "%s is misplaced, or appears twice", first);
        }
        place->branch = is_else;
        place->compares_over = true;
        return KVCTL_OK;
    }
    place->compares_over = true;
    return add_command(reader, place->txn, place->branch, line);
}

static int read_text(struct kvctl_txn_reader *reader, struct kvctl_txn *whole)
{
    struct place places[DEPTH_MAX] = {{.txn = whole}};
    unsigned depth = 0;
    const char *text;
    int code = KVCTL_OK;

    reader->unit = "line";
    /* A line that is wrong is said; so are those after it. */
    while (reader->mistakes < KVCTL_MISTAKES_MAX && (text = next_line(reader)) != NULL) {
        struct place *place = &places[depth];
        struct kvctl_line line;
        struct kv_error error;
        int result;

        if (kvctl_split(reader->arena, text, &line, &error) < 0) {
            code = kvctl_txn_wrong(reader, "%s", error.message);
            continue;
        }
        if (line.n_words == 0) {
            continue;
        }
        if (line.n_words == 1 && strcasecmp(line.words[0], "begin") == 0) {
            if (depth + 1 == DEPTH_MAX) {
                return kvctl_txn_wrong(reader, "transactions can be nested %d deep", DEPTH_MAX);
            }
            place->compares_over = true;
            places[++depth] = (struct place){.txn = add_inner(reader, place->txn, place->branch)};
        } else if (line.n_words == 1 && strcasecmp(line.words[0], "end") == 0) {
            if (depth == 0) {
                return kvctl_txn_wrong(reader, "end without begin");
            }
            finish(reader, place->txn);
            depth--;
        } else {
            result = take_line(reader, place, &line);
            code = code == KVCTL_OK ? result : code;
        }
    }
    if (code == KVCTL_OK && depth > 0) {
        return kvctl_txn_wrong(reader, "the end of an inner transaction is missing");
    }
    finish(reader, whole);
    return code;
}

/* ---------------------------------------------------------------- JSON */

/* An array of strings and numbers to words: numbers as they are written. */
static int json_words(struct kvctl_txn_reader *reader,
                      const struct kvctl_node *array,
                      struct kvctl_line *ret_line)
{
    struct kvctl_call call = {.kvctl = reader->kvctl, .arena = reader->arena};
    const char **words = kvctl_alloc(&call, (array->n_children + 1) * sizeof *words);
    size_t n = 0;

    reader->line++;
    reader->json_line = array->line;
    if (array->kind != KVCTL_SEQUENCE || !array->first) {
        return kvctl_txn_wrong(reader, "an operation or compare must be an array of words");
    }
    for (const struct kvctl_node *item = array->first; item; item = item->next) {
        char *word = kvctl_alloc(&call, item->text.size + 1);

        if (item->kind != KVCTL_SCALAR && item->kind != KVCTL_BARE_SCALAR) {
            return kvctl_txn_wrong(reader, "a word must be a string or a number");
        }
        if (item->text.size > 0) {
            memcpy(word, item->text.data, item->text.size);
        }
        if (strlen(word) != item->text.size) {
            return kvctl_txn_wrong(
                reader, "a word cannot hold a zero byte: read the value from a file (@FILE)");
        }
        words[n++] = word;
    }
    *ret_line = (struct kvctl_line){words, n};
    return KVCTL_OK;
}

static int read_json(struct kvctl_txn_reader *reader,
                     const struct kvctl_node *object,
                     struct kvctl_txn *txn,
                     unsigned depth);

/* The compares (branch -1), or the operations of a branch. */
static int read_json_part(struct kvctl_txn_reader *reader,
                          const struct kvctl_node *array,
                          struct kvctl_txn *txn,
                          int branch,
                          unsigned depth)
{
    int code = KVCTL_OK;

    for (const struct kvctl_node *item = array ? array->first : NULL;
         item && reader->mistakes < KVCTL_MISTAKES_MAX;
         item = item->next) {
        struct kvctl_line line;
        int result;

        if (item->kind == KVCTL_MAPPING && branch >= 0) {
            reader->line++;
            result = read_json(reader, item, add_inner(reader, txn, (unsigned)branch), depth + 1);
        } else {
            result = json_words(reader, item, &line);
            if (result == KVCTL_OK) {
                result = branch < 0 ? kvctl_txn_compare(reader, txn, line.words, line.n_words)
                                    : add_command(reader, txn, (unsigned)branch, &line);
            }
        }
        code = code == KVCTL_OK ? result : code;
    }
    return code;
}

static int read_json(struct kvctl_txn_reader *reader,
                     const struct kvctl_node *object,
                     struct kvctl_txn *txn,
                     unsigned depth)
{
    static const char *const names[] = {"if", "then", "else"};
    const struct kvctl_node *parts[] = {NULL, NULL, NULL};
    int code = KVCTL_OK;

    reader->json_line = object->line;
    if (depth == DEPTH_MAX) {
        return kvctl_txn_wrong(reader, "transactions can be nested %d deep", DEPTH_MAX);
    }
    for (const struct kvctl_node *child = object->first; child; child = child->next) {
        size_t i = 0;

        while (i < 3 && !kvctl_bytes_equal(child->name, kv_bytes_str(names[i]))) {
            i++;
        }
        if (i < 3 && parts[i]) {
            return kvctl_txn_wrong(reader, "%s appears twice", names[i]);
        }
        if (i == 3 || child->kind != KVCTL_SEQUENCE) {
            return kvctl_txn_wrong(reader,
                                   "an object can have the arrays if, then and else, not \"%.*s\"",
                                   child->name.size > 60 ? 60 : (int)child->name.size,
                                   child->name.size ? (const char *)child->name.data : "");
        }
        parts[i] = child;
    }
    for (int i = 0; i < 3; i++) {
        int result = read_json_part(reader, parts[i], txn, i - 1, depth);

        code = code == KVCTL_OK ? result : code;
    }
    finish(reader, txn);
    return code;
}

/* ---------------------------------------------------------------- the answer */

static int
print_replies(struct kvctl_out *out, const struct kvctl_txn *txn, const Kv__Reply *reply);

/* Of an operation that failed alone. */
static void print_error(struct kvctl_out *out, const Kv__Reply *reply)
{
    const char *name = kv_status_name((int)reply->code);

    if (out->format == KVCTL_JSON) {
        kvctl_out_begin(out, NULL);
        kvctl_out_string(out, "error", name);
        kvctl_out_string(out, "message", reply->message);
        kvctl_out_end(out);
    } else {
        kvctl_print_line(out->file, "%s: %s", name, reply->message);
    }
}

static void
print_reply(struct kvctl_out *out, struct kvctl_operation *operation, const Kv__Reply *reply)
{
    if (reply->code != KV__CODE__OK) {
        print_error(out, reply);
    } else if ((int)reply->result_case != (int)operation->call.request.command_case) {
        kvctl_out_null(out, NULL, "(no result)");
    } else if (operation->inner) {
        print_replies(out, operation->inner, reply);
    } else {
        /* A command may change the settings of its writer. Only the state of the JSON goes on. */
        operation->call.out = *out;
        operation->args.command->print(&operation->call, reply);
        out->json = operation->call.out.json;
    }
}

/* Prints the operation's words, and below them its reply. Without memory the reply is left out. */
static void print_text_reply(const struct kvctl_out *to,
                             size_t i,
                             struct kvctl_operation *operation,
                             const Kv__Reply *reply)
{
    FILE *file = to->file;
    char *text = NULL;
    size_t size = 0;
    struct kvctl_out out = kvctl_out_to(open_memstream(&text, &size), KVCTL_TEXT);

    out.by_name = to->by_name;
    if (out.file) {
        print_reply(&out, operation, reply);
        size = fclose(out.file) == 0 ? size : 0;
    }
    fprintf(file, "%zu)", i + 1);
    for (size_t w = 0; w < operation->words.n_words; w++) {
        fputc(' ', file);
        kvctl_quote(file, operation->words.words[w]);
    }
    fputs(operation->inner ? " txn\n" : "\n", file);
    if (size > 0 && text[size - 1] == '\n') {
        size--;
    }
    /* Set in, so that no output looks like the next operation. */
    for (size_t at = 0; at < size;) {
        const size_t length = strcspn(text + at, "\n");

        fprintf(file, "   %.*s\n", (int)length, text + at);
        at += length + 1;
    }
    free(text);
}

static int print_replies(struct kvctl_out *out, const struct kvctl_txn *txn, const Kv__Reply *reply)
{
    const Kv__TxnResult *result = reply->txn;
    struct kvctl_operation *operation = txn->first[!result->succeeded];

    kvctl_out_begin(out, NULL);
    kvctl_out_show(out, KVCTL_IN_JSON);
    kvctl_out_bool(out, "succeeded", result->succeeded);
    kvctl_out_prose(out, result->succeeded ? "then" : "else");
    if (reply->revision != 0) {
        kvctl_out_i64(out, "revision", reply->revision);
        kvctl_out_prose(out, ", revision %" PRId64, reply->revision);
    }
    kvctl_out_prose(out, "\n");
    kvctl_out_show(out, KVCTL_ALWAYS);
    kvctl_out_begin_list(out, "replies");
    for (size_t i = 0; i < result->n_replies && operation; i++, operation = operation->next) {
        if (out->format == KVCTL_TEXT) {
            print_text_reply(out, i, operation, result->replies[i]);
        } else {
            print_reply(out, operation, result->replies[i]);
        }
    }
    kvctl_out_end_list(out);
    kvctl_out_end(out);
    return result->succeeded ? KVCTL_OK : KVCTL_NOT_MET;
}

/* ---------------------------------------------------------------- the command */

void kvctl_txn_free(struct kvctl_txn *txn)
{
    for (unsigned branch = 0; branch < 2; branch++) {
        for (struct kvctl_operation *o = txn->first[branch]; o; o = o->next) {
            kvctl_args_free(&o->args);
            if (o->inner) {
                /* At most DEPTH_MAX deep. */
                kvctl_txn_free(o->inner);
            }
        }
    }
}

static int run_txn(struct kvctl *kvctl, struct kvctl_txn *txn)
{
    struct kv_call_options options = kvctl_call_options(kvctl);
    Kv__Request request = KV__REQUEST__INIT;
    struct kv_error error;
    Kv__Reply *reply;
    int code;
    int status;

    txn->message.each_alone = kvctl->args.set[KVCTL_EACH_ALONE];
    txn->message.reply_limit = (uint64_t)kvctl->args.numbers[KVCTL_REPLY_LIMIT];
    request.command_case = KV__REQUEST__COMMAND_TXN;
    request.txn = &txn->message;
    status = kv_call(kvctl->client, &request, &options, &reply, &error);
    if (status == 0 && reply->result_case != KV__REPLY__RESULT_TXN) {
        status = kv_error_set(&error, KV_INTERNAL, "the reply of the server has no result");
    }
    if (status < 0) {
        code = kvctl_fail(kvctl, &error);
        if (reply && reply->hint && kv_status_retry(status) == KV_RETRY_NEVER &&
            status != KV_UNSUPPORTED) {
            fprintf(kvctl->err,
                    "kvctl txn: operation %u failed (counted from 1), nothing was applied\n",
                    reply->hint->operation + 1);
        }
    } else {
        struct kvctl_out out = kvctl_out_of(kvctl);

        code = print_replies(&out, txn, reply);
    }
    kv_reply_free(reply);
    return code;
}

int kvctl_txn_read(struct kvctl_txn_reader *reader,
                   struct kv_slice text,
                   struct kvctl_txn **ret_txn)
{
    struct kvctl_call call = {.kvctl = reader->kvctl, .arena = reader->arena};
    struct kvctl_document document = {.arena = reader->arena, .file = "txn: this is not JSON:"};
    char *copy = kvctl_alloc(&call, text.size + 1);
    struct kvctl_node *root = NULL;

    *ret_txn = new_txn(reader);
    if (text.size > 0) {
        memcpy(copy, text.data, text.size);
    }
    reader->next = copy;
    if (copy[strspn(copy, " \t\r\n")] != '{') {
        return read_text(reader, *ret_txn);
    }
    reader->unit = "compare or operation";
    if (kvctl_read_json(&document, kv_bytes_of(copy, text.size), &root) < 0) {
        return kvctl_usage(
            reader->kvctl, "%s", document.n_mistakes ? document.mistakes[0].text : "out of memory");
    }
    return read_json(reader, root, *ret_txn, 0);
}

/* FILE, or standard input without one, in two buffers: its bytes, and what they are decoded to. */
static int read_source(struct kvctl *kvctl, struct kv_buf bufs[2], struct kv_slice *ret_text)
{
    const char *file = kvctl->args.n_arguments ? kvctl->args.arguments[0] : "-";
    struct kv_error error;
    int status;

    if (kvctl->in_shell && strcmp(file, "-") == 0) {
        return kvctl_usage(kvctl, "txn needs a FILE in a shell, not standard input");
    }
    if (kvctl->args.n_arguments == 0 && isatty(STDIN_FILENO)) {
        fputs("kvctl txn: reading the transaction from the terminal, end it with ctrl-D\n",
              kvctl->err);
    }
    status = kvctl_file_read(file, &bufs[0], &error);
    if (status == 0) {
        status = kv_text_decode(kv_slice_of(bufs[0].data, bufs[0].size),
                                strcmp(file, "-") == 0 ? "standard input" : file,
                                KV_TEXT_SETTINGS,
                                &bufs[1],
                                ret_text,
                                &error);
    }
    if (status < 0) {
        fprintf(kvctl->err, "kvctl txn: %s\n", error.message);
        return status == KV_INVALID ? KVCTL_USAGE : KVCTL_LOCAL;
    }
    return KVCTL_OK;
}

int kvctl_run_txn(struct kvctl *kvctl)
{
    struct kv_arena arena;
    struct kvctl_txn_reader reader = {.kvctl = kvctl, .arena = &arena};
    struct kvctl_txn *txn;
    struct kv_slice text;
    struct kv_buf bufs[2];
    int code;

    kv_buf_init(&bufs[0], TEXT_BYTES_MAX);
    kv_buf_init(&bufs[1], 2 * TEXT_BYTES_MAX);
    code = read_source(kvctl, bufs, &text);
    if (code == KVCTL_OK) {
        kv_arena_init(&arena, ARENA_BYTES_MAX);
        code = kvctl_txn_read(&reader, text, &txn);
        if (code == KVCTL_OK && txn->message.n_compares + txn->n[0] + txn->n[1] == 0) {
            fputs("kvctl txn: the transaction is empty\n", kvctl->err);
        }
        if (code == KVCTL_OK) {
            code = run_txn(kvctl, txn);
        }
        kvctl_txn_free(txn);
        kv_arena_deinit(&arena);
    }
    kv_buf_deinit(&bufs[1]);
    kv_buf_deinit(&bufs[0]);
    return code;
}
