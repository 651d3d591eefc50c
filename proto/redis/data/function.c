/* FUNCTION: the libraries of functions that FCALL runs. */
#include "proto/bytes.h"
#include "proto/redis/data/elements.h"

#include "proto/redis/rdb/rdb.h"

#include <stdlib.h>
#include <string.h>

/* Redis quotes at most this much of a word in an error. */
static int quoted_size(struct kv_slice word)
{
    return (int)(word.size < 128 ? word.size : 128);
}

static void refuse_word(struct kv_redis_call *call, const char *text, uint32_t word)
{
    kv_redis_write_error(call->out,
                         "ERR %s %.*s",
                         text,
                         quoted_size(call->words[word]),
                         (const char *)call->words[word].data);
}

static void refuse_word_count(struct kv_redis_call *call)
{
    kv_redis_write_error(
        call->out,
        "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try FUNCTION HELP.",
        quoted_size(call->words[1]),
        (const char *)call->words[1].data);
}

/* ---------------------------------------------------------------- load, delete, flush */

/* Has room for n texts. NULL: answered. */
static Kv__LibraryLoad *ask_load(struct kv_redis_call *call, size_t n)
{
    Kv__LibraryLoad *load =
        kv_redis_ask(call, KV__REQUEST__COMMAND_LIBRARY_LOAD, &kv__library_load__descriptor);

    if (load) {
        load->texts = kv_redis_alloc(call, (n + 1) * sizeof *load->texts);
    }
    return load && load->texts ? load : NULL;
}

/* [REPLACE] code */
void kv_redis_translate_function_load(struct kv_redis_call *call)
{
    Kv__LibraryLoad *load;

    for (uint32_t i = 2; i + 1 < call->n_words; i++) {
        if (!kv_redis_is(call, i, "replace")) {
            refuse_word(call, "Unknown option given:", i);
            return;
        }
    }
    load = ask_load(call, 1);
    if (load) {
        load->texts[load->n_texts++] = kv_redis_bytes(call, call->n_words - 1);
        load->replace = call->n_words > 3;
    }
}

/* Also of function|restore. */
void kv_redis_render_function_load(const struct kv_redis_call *call,
                                   const Kv__Reply *reply,
                                   struct kv_redis_out *out)
{
    const bool is_load = kv_redis_is_variant(call, KV_REDIS_CREATES);
    const char *open = reply->code != KV__CODE__OK ? strchr(reply->message, '\'') : NULL;
    const char *close = open ? strchr(open + 1, '\'') : NULL;

    if (close && !is_load) {
        /* RESTORE of redis names the library without quotes. */
        kv_redis_write_error(out,
                             "ERR %.*s%.*s%s",
                             (int)(open - reply->message),
                             reply->message,
                             (int)(close - open - 1),
                             open + 1,
                             close + 1);
    } else if (reply->code != KV__CODE__OK) {
        kv_redis_write_error(out, "ERR %s", reply->message);
    } else if (is_load) {
        kv_redis_render_element(call, reply, out);
    } else {
        kv_redis_write_text(out, "OK");
    }
}

static Kv__LibraryDelete *ask_delete(struct kv_redis_call *call)
{
    return kv_redis_ask(call, KV__REQUEST__COMMAND_LIBRARY_DELETE, &kv__library_delete__descriptor);
}

void kv_redis_translate_function_delete(struct kv_redis_call *call)
{
    Kv__LibraryDelete *deletion = ask_delete(call);

    if (deletion) {
        deletion->name = kv_redis_bytes(call, 2);
    }
}

void kv_redis_render_function_delete(const struct kv_redis_call *call,
                                     const Kv__Reply *reply,
                                     struct kv_redis_out *out)
{
    (void)call;
    if (reply->code == KV__CODE__OK) {
        kv_redis_write_text(out, "OK");
    } else {
        kv_redis_write_error(out, "ERR Library not found");
    }
}

void kv_redis_translate_function_flush(struct kv_redis_call *call)
{
    Kv__LibraryDelete *deletion;

    if (call->n_words > 3) {
        refuse_word_count(call);
    } else if (call->n_words == 3 && !kv_redis_is(call, 2, "sync") &&
               !kv_redis_is(call, 2, "async")) {
        kv_redis_write_error(call->out, "ERR FUNCTION FLUSH only supports SYNC|ASYNC option");
    } else if ((deletion = ask_delete(call))) {
        deletion->all = true;
    }
}

/* ---------------------------------------------------------------- list, stats */

static Kv__LibraryList *ask_list(struct kv_redis_call *call)
{
    return kv_redis_ask(call, KV__REQUEST__COMMAND_LIBRARY_LIST, &kv__library_list__descriptor);
}

/* [LIBRARYNAME pattern] [WITHCODE] */
void kv_redis_translate_function_list(struct kv_redis_call *call)
{
    Kv__LibraryList *list;
    uint32_t pattern = 0;
    bool with_text = false;

    for (uint32_t i = 2; i < call->n_words; i++) {
        if (!with_text && kv_redis_is(call, i, "withcode")) {
            with_text = true;
        } else if (pattern > 0 || !kv_redis_is(call, i, "libraryname")) {
            refuse_word(call, "Unknown argument", i);
            return;
        } else if ((pattern = ++i) == call->n_words) {
            kv_redis_write_error(call->out, "ERR library name argument was not given");
            return;
        }
    }
    if (pattern > 0 && call->words[pattern].size == 0) {
        kv_redis_write_array(call->out, 0);
    } else if ((list = ask_list(call))) {
        list->pattern = pattern > 0 ? kv_redis_bytes(call, pattern) : list->pattern;
        list->with_text = with_text;
    }
}

static void write_function(const Kv__LibraryFunction *function, struct kv_redis_out *out)
{
    kv_redis_write_map(out, 3);
    kv_redis_write_string(out, "name");
    kv_redis_write_bytes(out, function->name);
    kv_redis_write_string(out, "description");
    if (function->has_description) {
        kv_redis_write_bytes(out, function->description);
    } else {
        kv_redis_write_nil(out);
    }
    kv_redis_write_string(out, "flags");
    kv_redis_write_set(out, function->n_flags);
    for (size_t i = 0; i < function->n_flags; i++) {
        kv_redis_write_raw(out, kv_slice_str("+"));
        kv_redis_write_raw(out, kv_slice_of_proto(function->flags[i]));
        kv_redis_write_raw(out, kv_slice_str("\r\n"));
    }
}

void kv_redis_render_function_list(const struct kv_redis_call *call,
                                   const Kv__Reply *reply,
                                   struct kv_redis_out *out)
{
    const Kv__LibraryListResult *result = reply->library_list;
    const bool with_text = call->request->library_list->with_text;

    kv_redis_write_array(out, result->n_libraries);
    for (size_t i = 0; i < result->n_libraries; i++) {
        const Kv__Library *library = result->libraries[i];

        kv_redis_write_map(out, with_text ? 4 : 3);
        kv_redis_write_string(out, "library_name");
        kv_redis_write_bytes(out, library->name);
        kv_redis_write_string(out, "engine");
        kv_redis_write_string(out, "LUA");
        kv_redis_write_string(out, "functions");
        kv_redis_write_array(out, library->n_functions);
        for (size_t k = 0; k < library->n_functions; k++) {
            write_function(library->functions[k], out);
        }
        if (with_text) {
            kv_redis_write_string(out, "library_code");
            kv_redis_write_bytes(out, library->text);
        }
    }
}

/* function|stats, function|dump */
void kv_redis_translate_function_all(struct kv_redis_call *call)
{
    Kv__LibraryList *list = ask_list(call);
    bool has_json;

    if (list) {
        list->with_text = kv_redis_is_variant(call, KV_REDIS_WITH_TEXT);
        /* For a target, FUNCTION DUMP runs the body of each library. */
        call->is_long =
            list->with_text && kv_redis_rdb_target(call->host, &has_json) != KV_RDB_FOR_ANY;
    }
}

void kv_redis_render_function_stats(const struct kv_redis_call *call,
                                    const Kv__Reply *reply,
                                    struct kv_redis_out *out)
{
    const Kv__LibraryListResult *result = reply->library_list;
    size_t n_functions = 0;

    (void)call;
    for (size_t i = 0; i < result->n_libraries; i++) {
        n_functions += result->libraries[i]->n_functions;
    }
    kv_redis_write_map(out, 2);
    kv_redis_write_string(out, "running_script");
    kv_redis_write_nil(out);
    kv_redis_write_string(out, "engines");
    kv_redis_write_map(out, 1);
    kv_redis_write_string(out, "LUA");
    kv_redis_write_map(out, 2);
    kv_redis_write_string(out, "libraries_count");
    kv_redis_write_integer(out, (int64_t)result->n_libraries);
    kv_redis_write_string(out, "functions_count");
    kv_redis_write_integer(out, (int64_t)n_functions);
}

/* ---------------------------------------------------------------- dump, restore */

void kv_redis_render_function_dump(const struct kv_redis_call *call,
                                   const Kv__Reply *reply,
                                   struct kv_redis_out *out)
{
    const Kv__LibraryListResult *result = reply->library_list;
    struct kv_slice *codes = calloc(result->n_libraries + 1, sizeof *codes);
    size_t n = result->n_libraries;
    struct kv_buf payload;

    for (size_t i = 0; codes && i < result->n_libraries; i++) {
        codes[i] = kv_slice_of_proto(result->libraries[i]->text);
    }
    if (codes && call->host->keep_portable) {
        n = call->host->keep_portable(call->host, codes, n);
    }
    kv_buf_init(&payload, KV_WHOLE_BYTES_MAX);
    if (codes && kv_rdb_write_libraries(codes, n, &payload) == 0) {
        kv_redis_write_bulk(out, kv_slice_of(payload.data, payload.size));
    } else {
        kv_redis_write_error(out, "ERR the server has no memory for the payload");
    }
    kv_buf_deinit(&payload);
    free(codes);
}

/* Makes the libraries in the body of a payload the texts of the command. */
static int read_libraries(struct kv_redis_call *call,
                          struct kv_slice body,
                          Kv__LibraryLoad *load,
                          struct kv_error *ret_error)
{
    struct kv_buf codes;
    uint8_t *copy;
    int status = 0;

    /* Also bounds what compressed texts expand to. */
    kv_buf_init(&codes, KV_REQUEST_BYTES_MAX);
    while (status == 0 && body.size > 0 && load->n_texts < KV_LUA_STORED_MAX) {
        const size_t before = codes.size;

        status = kv_rdb_read_library(&body, &codes, ret_error);
        load->texts[load->n_texts++].len = codes.size - before;
    }
    if (status == 0 && body.size > 0) {
        status = kv_error_set(
            ret_error, KV_TOO_LARGE, "the payload has more than %u libraries", KV_LUA_STORED_MAX);
    }
    copy = status == 0 ? kv_arena_alloc(call->arena, codes.size + 1) : NULL;
    if (status == 0 && !copy) {
        status = kv_error_set(ret_error, KV_BUSY, "the server has no memory for the libraries");
    }
    if (copy && codes.size > 0) {
        memcpy(copy, codes.data, codes.size);
    }
    for (size_t i = 0; copy && i < load->n_texts; i++) {
        load->texts[i].data = copy;
        copy += load->texts[i].len;
    }
    kv_buf_deinit(&codes);
    return status;
}

/* payload [FLUSH|APPEND|REPLACE] */
void kv_redis_translate_function_restore(struct kv_redis_call *call)
{
    const bool has_policy = call->n_words == 4;
    const bool flush = has_policy && kv_redis_is(call, 3, "flush");
    const bool replace = has_policy && kv_redis_is(call, 3, "replace");
    struct kv_error error;
    struct kv_slice body;
    Kv__LibraryLoad *load;
    unsigned version;

    if (call->n_words > 4) {
        refuse_word_count(call);
        return;
    }
    if (has_policy && !flush && !replace && !kv_redis_is(call, 3, "append")) {
        kv_redis_write_error(
            call->out,
            "ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.");
        return;
    }
    if (kv_rdb_open_payload(call->words[2], &body, &version, &error) != 0) {
        kv_redis_write_error(call->out, "ERR DUMP payload version or checksum are wrong");
        return;
    }
    load = ask_load(call, body.size < KV_LUA_STORED_MAX ? body.size : KV_LUA_STORED_MAX);
    if (!load) {
        return;
    }
    load->flush = flush;
    load->replace = replace;
    if (read_libraries(call, body, load, &error) != 0) {
        call->request = NULL;
        kv_redis_write_error(call->out, "ERR %s", error.message);
    }
}
