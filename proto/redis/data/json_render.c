/* The answers of the JSON commands. A result is a compact JSON array, with an element for each
 * match. The answer to a legacy path is one of these elements, or an error. */
#include "proto/redis/data/json.h"

#include "common/assert.h"
#include "common/budget.h"
#include "common/math/min_max.h"
#include "common/text/json_read.h"

#include <stdlib.h>

#define READ(name) KV__JSON_READ__OPERATION__##name
#define EDIT(name) KV__JSON_EDIT__OPERATION__##name
#define NO_KEY "ERR could not perform this operation on a key that doesn't exist"

enum { SHOWN_PATH_BYTES = 256, STEPS_PER_FIBER_STEP = 256 };

/* ---------------------------------------------------------------- values */

struct renderer {
    struct kv_json_work work;
    struct kv_json json;
    struct kv_redis_out *out;
    void *scratch; /* for one string or number */
    size_t charged_bytes;
};

static void charge(struct kv_json_work *work, uint64_t steps)
{
    ((struct renderer *)work)->out->steps += steps;
    kv_fiber_step_by(steps / STEPS_PER_FIBER_STEP);
}

/* A small one is not worth the contention. */
static void replace_scratch(struct renderer *renderer, size_t size)
{
    const size_t bytes = size > KV_NET_LARGE_BYTES ? size : 0;

    kv_budget_charge(KV_BUDGET_REPLIES, (int64_t)bytes - (int64_t)renderer->charged_bytes);
    renderer->charged_bytes = bytes;
    free(renderer->scratch);
    renderer->scratch = size > 0 ? malloc(size) : NULL;
}

static void *allocate(struct kv_json_work *work, size_t size)
{
    struct renderer *renderer = (struct renderer *)work;

    replace_scratch(renderer, size > 0 ? size : 1);
    work->status = renderer->scratch ? 0 : KV_NO_MEMORY;
    return renderer->scratch;
}

static void begin(const Kv__Reply *reply, struct kv_redis_out *out, struct renderer *ret_renderer)
{
    static const struct kv_json_work_ops ops = {charge, allocate};
    /* json_read and json_edit have the same result. */
    const struct kv_slice text = kv_slice_of_proto(reply->json_read->json);

    /* Each level of a value is passed twice: to count its items, and to write them. */
    *ret_renderer = (struct renderer){.work = {.ops = &ops, .input_bytes = 2 * text.size},
                                      .json = {.work = &ret_renderer->work, .text = text},
                                      .out = out};
}

static void finish(struct renderer *renderer)
{
    replace_scratch(renderer, 0);
    if (renderer->out->status == 0) {
        renderer->out->status = renderer->work.status;
    }
}

/* Returns the offset after the string or name. */
static size_t write_string(struct renderer *renderer, size_t at)
{
    const size_t end = kv_json_string_end(&renderer->json, at);
    const struct kv_json_token token = {.has_escapes = true,
                                        .text = kv_json_span(&renderer->json, at + 1, end - 1)};
    uint8_t *content = kv_json_alloc(&renderer->work, end - at);

    if (content) {
        kv_redis_write_bulk(renderer->out, kv_slice_of(content, kv_json_unescape(&token, content)));
    }
    return end;
}

static void write_value(struct renderer *renderer, size_t at, enum kv_redis_json_form form);

/* KV_JSON_DEPTH_MAX bounds the recursion. */
static void write_items(struct renderer *renderer, size_t value, enum kv_redis_json_form form)
{
    const struct kv_json *json = &renderer->json;
    const bool is_object = json->text.data[value] == '{';

    for (size_t at = kv_json_first(json, value); at != 0; at = kv_json_after(json, at, 1)) {
        write_value(renderer, is_object ? write_string(renderer, at) + 1 : at, form);
    }
}

static void write_value(struct renderer *renderer, size_t at, enum kv_redis_json_form form)
{
    const struct kv_json *json = &renderer->json;
    const uint8_t kind = kv_json_kind(json, at);
    const bool is_true = json->text.data[at] == 't';
    struct kv_redis_out *out = renderer->out;

    if (form == KV_REDIS_JSON_TEXT ||
        (form == KV_REDIS_JSON_EXPAND1 && (kind == '"' || kv_json_opens(kind)))) {
        kv_redis_write_bulk(out, kv_json_value(json, at));
    } else if (kind == 'n') {
        kv_redis_write_nil(out);
    } else if (kind == 't' && form == KV_REDIS_JSON_RESP) {
        kv_redis_write_text(out, is_true ? "true" : "false");
    } else if (kind == 't') {
        kv_redis_write_raw(out, kv_slice_str(is_true ? "#t\r\n" : "#f\r\n"));
    } else if (kind == '"') {
        (void)write_string(renderer, at);
    } else if (kind == '0') {
        const struct kv_json_number number = kv_json_number(json->work, kv_json_value(json, at));

        if (number.is_integer) {
            kv_redis_write_integer(out, number.integer);
        } else {
            kv_redis_write_double(out, number.real);
        }
    } else if (form == KV_REDIS_JSON_RESP) {
        kv_redis_write_array(out, 1 + kv_json_items(json, at).n * (kind == '{' ? 2 : 1));
        kv_redis_write_text(out, kind == '{' ? "{" : "[");
        write_items(renderer, at, form);
    } else {
        (kind == '{' ? kv_redis_write_map : kv_redis_write_array)(out, kv_json_items(json, at).n);
        write_items(renderer, at, form);
    }
}

/* Writes an array whose elements have this form. */
static void write_list(struct renderer *renderer, size_t array, enum kv_redis_json_form form)
{
    kv_redis_write_array(renderer->out, kv_json_items(&renderer->json, array).n);
    write_items(renderer, array, form);
}

/* ---------------------------------------------------------------- errors */

void kv_redis_write_json_error(const Kv__Reply *reply, struct kv_redis_out *out)
{
    const Kv__Hint *hint = reply->hint;
    const bool is_of_type = reply->code == KV__CODE__WRONG_TYPE;

    if (hint->json_line > 0) {
        kv_redis_write_error(out,
                             "%s %s at line %u column %u",
                             is_of_type ? "WRONGTYPE the key holds a string that is not JSON:"
                                        : "ERR",
                             hint->json_error,
                             hint->json_line,
                             hint->json_column);
    } else if (hint->json_column > 0) {
        kv_redis_write_error(
            out, "ERR invalid path at position %u: %s", hint->json_column, hint->json_error);
    } else {
        kv_redis_write_error(out, "%s %s", is_of_type ? "WRONGTYPE" : "ERR", hint->json_error);
    }
}

/* Redis shows a legacy path as it was given for some commands, and with `$` for the others. */
static void
write_no_path(ProtobufCBinaryData path, bool as_given, const char *more, struct kv_redis_out *out)
{
    const bool adds_root = !as_given && kv_json_is_legacy(kv_slice_of_proto(path));
    const bool has_dot = path.len > 0 && path.data[0] == '.';
    const size_t size = adds_root && has_dot && path.len == 1 ? 0 : path.len;

    kv_redis_write_error(out,
                         "ERR Path '%s%.*s' does not exist%s",
                         !adds_root ? ""
                         : has_dot  ? "$"
                                    : "$.",
                         (int)kv_min_size(size, SHOWN_PATH_BYTES),
                         (const char *)path.data,
                         more);
}

/* ---------------------------------------------------------------- reads */

void kv_redis_render_json_get(const struct kv_redis_call *call,
                              const Kv__Reply *reply,
                              struct kv_redis_out *out)
{
    const Kv__JsonRead *read = call->request->json_read;
    const Kv__JsonResult *result = reply->json_read;
    struct renderer renderer;

    if (result->json.len == 0) {
        write_no_path(read->paths[result->missing_path], read->n_paths > 1, "", out);
    } else if (read->operation == READ(GET)) {
        kv_redis_write_bulk(out, kv_slice_of_proto(result->json));
    } else {
        begin(reply, out, &renderer);
        kv_redis_write_array(out, read->n_paths);
        for (size_t at = 1; at != 0; at = kv_json_after(&renderer.json, at, 1)) {
            write_list(&renderer, at, call->options);
        }
        finish(&renderer);
    }
}

void kv_redis_render_json_mget(const struct kv_redis_call *call,
                               const Kv__Reply *reply,
                               struct kv_redis_out *out)
{
    const Kv__TxnResult *txn = reply->txn;

    for (size_t i = 0; i < txn->n_replies; i++) {
        Kv__Reply one = *txn->replies[i];

        if (one.code != KV__CODE__OK && one.code != KV__CODE__NOT_FOUND &&
            one.code != KV__CODE__WRONG_TYPE) {
            /* A script must get the same text from each release. */
            one.message = call->host->is_of_machine ? (char *)(uintptr_t) "the command is too large"
                                                    : one.message;
            kv_redis_write_failure(call, &one, out);
            return;
        }
    }
    kv_redis_write_array(out, txn->n_replies);
    for (size_t i = 0; i < txn->n_replies; i++) {
        const Kv__Reply *one = txn->replies[i];

        if (one->code == KV__CODE__OK && one->json_read->json.len > 0) {
            kv_redis_write_bulk(out, kv_slice_of_proto(one->json_read->json));
        } else {
            kv_redis_write_nil(out);
        }
    }
}

static void write_no_key(const Kv__JsonRead *read, bool is_legacy, struct kv_redis_out *out)
{
    if (read->operation == READ(ARRINDEX)) {
        write_no_path(read->paths[0], true, "", out);
    } else if (read->operation == READ(MEMORY)) {
        kv_redis_write_raw(out, kv_slice_str(is_legacy ? ":0\r\n" : "*0\r\n"));
    } else if (is_legacy || read->operation == READ(TYPE) || read->operation == READ(RESP)) {
        kv_redis_write_nil(out);
    } else if (read->operation == READ(OBJLEN)) {
        write_no_path(read->paths[0], true, " or not an object", out);
    } else {
        kv_redis_write_error(out, NO_KEY);
    }
}

static void write_wrong_type(const Kv__JsonRead *read, const char *type, struct kv_redis_out *out)
{
    if (read->operation == READ(ARRLEN)) {
        write_no_path(read->paths[0], true, " or not an array", out);
    } else if (read->operation == READ(OBJKEYS)) {
        write_no_path(read->paths[0], false, " or not an object", out);
    } else {
        kv_redis_write_error(out,
                             "WRONGTYPE wrong type of path value - expected %s but found %s",
                             read->operation == READ(STRLEN)   ? "string"
                             : read->operation == READ(OBJLEN) ? "object"
                                                               : "array",
                             type);
    }
}

void kv_redis_render_json_read(const struct kv_redis_call *call,
                               const Kv__Reply *reply,
                               struct kv_redis_out *out)
{
    const Kv__JsonRead *read = call->request->json_read;
    const Kv__JsonRead__Operation operation = read->operation;
    const enum kv_redis_json_form form =
        operation == READ(RESP) ? KV_REDIS_JSON_RESP : KV_REDIS_JSON_EXPAND;
    const bool is_legacy = kv_json_is_legacy(kv_slice_of_proto(read->paths[0]));
    struct renderer renderer;

    if (operation == READ(TYPE) && out->protocol == 3) {
        kv_redis_write_array(out, 1);
    }
    if (reply->code != KV__CODE__OK) {
        write_no_key(read, is_legacy, out);
        return;
    }
    begin(reply, out, &renderer);
    if (!is_legacy) {
        write_list(&renderer, 0, form);
    } else if (reply->json_read->first_type[0] != '\0') {
        write_wrong_type(read, reply->json_read->first_type, out);
    } else if (kv_json_first(&renderer.json, 0) != 0) {
        write_value(&renderer, 1, form);
    } else if (operation == READ(TYPE) || operation == READ(OBJLEN) || operation == READ(OBJKEYS)) {
        kv_redis_write_nil(out);
    } else {
        write_no_path(read->paths[0], operation == READ(ARRLEN), "", out);
    }
    finish(&renderer);
}

/* ---------------------------------------------------------------- edits */

void kv_redis_render_json_set(const struct kv_redis_call *call,
                              const Kv__Reply *reply,
                              struct kv_redis_out *out)
{
    if (reply->json_edit->changed > 0) {
        kv_redis_render_ok(call, reply, out);
    } else {
        kv_redis_write_nil(out);
    }
}

static void write_popped(struct renderer *renderer, size_t at, enum kv_redis_json_form form)
{
    if (kv_json_kind(&renderer->json, at) == 'n' || kv_json_first(&renderer->json, at) == 0) {
        kv_redis_write_nil(renderer->out);
    } else {
        write_value(renderer, at + 1, form);
    }
}

static bool is_of_numbers(const Kv__JsonEdit *edit)
{
    return edit->operation == EDIT(NUMINCRBY) || edit->operation == EDIT(NUMMULTBY);
}

/* Writes the result of the last match that has one. */
static void write_legacy_edit(struct renderer *renderer, const Kv__JsonEdit *edit)
{
    const struct kv_json *json = &renderer->json;
    size_t last = 0;

    for (size_t at = kv_json_first(json, 0); at != 0; at = kv_json_after(json, at, 1)) {
        last = kv_json_kind(json, at) != 'n' ? at : last;
    }
    if (last == 0) {
        write_no_path(edit->path,
                      edit->operation == EDIT(ARRAPPEND),
                      is_of_numbers(edit)                  ? " or does not contains a number"
                      : edit->operation == EDIT(TOGGLE)    ? " or not a bool"
                      : edit->operation == EDIT(STRAPPEND) ? " or not a string"
                                                           : " or not an array",
                      renderer->out);
    } else if (edit->operation == EDIT(TOGGLE)) {
        kv_redis_write_string(renderer->out, json->text.data[last] == '1' ? "true" : "false");
    } else if (edit->operation == EDIT(ARRPOP)) {
        write_popped(renderer, last, KV_REDIS_JSON_TEXT);
    } else {
        write_value(
            renderer, last, is_of_numbers(edit) ? KV_REDIS_JSON_TEXT : KV_REDIS_JSON_EXPAND);
    }
}

void kv_redis_render_json_edit(const struct kv_redis_call *call,
                               const Kv__Reply *reply,
                               struct kv_redis_out *out)
{
    const Kv__JsonEdit *edit = call->request->json_edit;
    struct renderer renderer;
    const struct kv_json *json = &renderer.json;

    if (reply->code != KV__CODE__OK) {
        kv_redis_write_error(out, NO_KEY);
        return;
    }
    begin(reply, out, &renderer);
    if (json->text.size == 0) {
        kv_redis_write_integer(out, (int64_t)reply->json_edit->changed);
    } else if (kv_json_is_legacy(kv_slice_of_proto(edit->path)) &&
               !(is_of_numbers(edit) && out->protocol == 3)) {
        write_legacy_edit(&renderer, edit);
    } else if (is_of_numbers(edit) && out->protocol == 2) {
        kv_redis_write_bulk(out, json->text);
    } else if (edit->operation == EDIT(ARRPOP)) {
        kv_redis_write_array(out, kv_json_items(json, 0).n);
        for (size_t at = kv_json_first(json, 0); at != 0; at = kv_json_after(json, at, 1)) {
            write_popped(&renderer, at, call->options);
        }
    } else {
        write_list(&renderer, 0, KV_REDIS_JSON_EXPAND);
    }
    finish(&renderer);
}
