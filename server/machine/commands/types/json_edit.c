/* JsonEdit of kv.proto. An operation finds all matches, and then makes splices for them. The store
 * changes only when the size of the new text is known and fits. */
#include "common/json/merge.h"
#include "common/json/splice.h"
#include "common/math/min_max.h"
#include "proto/keyspace.h"
#include "proto/redis/redis.h"
#include "server/machine/commands/types/json.h"

#include <math.h>
#include <string.h>

#define EDIT(name) KV__JSON_EDIT__OPERATION__##name

enum { MATCH_STEPS = 16, FORMAT_STEPS = 2000, WRITTEN_BYTES_PER_STEP = 4 };

struct editor {
    struct kv_json_command command;
    struct kv_json_work *work;  /* of the command, ... */
    const struct kv_json *json; /* ... likewise */
    const Kv__JsonEdit *edit;
    struct kv_json value; /* several values are joined by commas */
    struct kv_json_list splices;
};

static void answer_size(struct editor *editor, size_t size)
{
    kv_json_add_integer(editor->work, &editor->command.result, (int64_t)size);
}

/* Checks the value for a place within so many arrays and objects. */
static void check_depth(struct editor *editor, size_t depth)
{
    if (depth + editor->value.depth > KV_JSON_DEPTH_MAX) {
        kv_json_fail(editor->work, KV_INVALID, KV_JSON_TOO_DEEP_ERROR);
    }
}

/* ---------------------------------------------------------------- the edits of one match */

static void delete_item(struct editor *editor, struct kv_json_match match)
{
    const size_t end = kv_json_end(editor->json, match.value);

    if (match.depth == 0) {
        kv_json_splice(editor->json, &editor->splices, 0, end, kv_slice_str(""));
    } else {
        kv_json_remove(editor->json, &editor->splices, match.item, end);
    }
}

static void clear(struct editor *editor, struct kv_json_match match)
{
    const struct kv_json *json = editor->json;
    const uint8_t kind = kv_json_kind(json, match.value);
    const char *empty = kind == '0' ? "0" : kind == '[' ? "[]" : "{}";

    if (kind == '0' ? kv_json_number(editor->work, kv_json_value(json, match.value)).real != 0
                    : kv_json_opens(kind) && kv_json_first(json, match.value) != 0) {
        kv_json_replace(json, &editor->splices, match.value, kv_slice_str(empty));
    }
}

static void toggle(struct editor *editor, struct kv_json_match match)
{
    const bool is_true = editor->json->text.data[match.value] == 'f';

    kv_json_replace(
        editor->json, &editor->splices, match.value, kv_slice_str(is_true ? "true" : "false"));
    answer_size(editor, is_true);
}

static void answer_real(struct editor *editor, double real)
{
    char text[KV_REDIS_DOUBLE_BYTES];

    if (!isfinite(real)) {
        kv_json_fail(editor->work, KV_OVERFLOW, "result is not a number: it exceeds a double");
    }
    kv_json_spend(editor->work, FORMAT_STEPS);
    kv_json_answer(&editor->command, kv_slice_of(text, kv_redis_format_double(text, real)));
    if (!strpbrk(text, ".e")) {
        kv_json_answer(&editor->command, kv_slice_str(".0"));
    }
}

static void calculate(struct editor *editor, struct kv_json_match match)
{
    const bool adds = editor->edit->operation == EDIT(NUMINCRBY);
    struct kv_json_list *result = &editor->command.result;
    const size_t from = result->size;
    struct kv_json_number a, b;
    int64_t integer;

    if (kv_json_kind(&editor->value, 0) != '0') {
        kv_json_fail(editor->work, KV_INVALID, "bad input number");
        return;
    }
    a = kv_json_number(editor->work, kv_json_value(editor->json, match.value));
    b = kv_json_number(editor->work, editor->value.text);
    if (!a.is_integer || !b.is_integer) {
        answer_real(editor, adds ? a.real + b.real : a.real * b.real);
    } else if (adds ? __builtin_add_overflow(a.integer, b.integer, &integer)
                    : __builtin_mul_overflow(a.integer, b.integer, &integer)) {
        kv_json_fail(editor->work, KV_OVERFLOW, "numeric overflow: an integer has 64 bits");
    } else {
        kv_json_add_integer(editor->work, result, integer);
    }
    /* A list that grows keeps its former memory, so the splice may borrow from it. */
    kv_json_replace(
        editor->json, &editor->splices, match.value, kv_slice_after(kv_json_text_of(result), from));
}

static void append_string(struct editor *editor, struct kv_json_match match)
{
    const struct kv_json *json = editor->json, *value = &editor->value;
    const size_t quote = kv_json_string_end(json, match.value) - 1;
    const size_t length = kv_json_length(json, match.value);

    if (kv_json_kind(value, 0) != '"') {
        kv_json_fail(editor->work,
                     KV_WRONG_TYPE,
                     "wrong type of path value - expected string but found another value");
        return;
    }
    kv_json_splice(
        json, &editor->splices, quote, quote, kv_json_span(value, 1, value->text.size - 1));
    answer_size(editor, length + kv_json_length(value, 0));
}

/* Returns the offset after the first n of an array's elements. */
static size_t end_of_first(const struct editor *editor, size_t array, size_t n)
{
    return n == 0 ? array + 1 : kv_json_skip(editor->json, array + 1, n).end;
}

static void insert_elements(struct editor *editor, struct kv_json_match match)
{
    const Kv__JsonEdit *edit = editor->edit;
    const struct kv_json_run all = kv_json_items(editor->json, match.value);
    size_t at = all.end;

    check_depth(editor, match.depth + 1);
    if (edit->operation == EDIT(ARRINSERT)) {
        if (edit->start > (int64_t)all.n || edit->start < -(int64_t)all.n) {
            kv_json_fail(editor->work, KV_OUT_OF_BOUNDS, "index out of bounds");
        }
        at = end_of_first(editor, match.value, kv_json_clamp(edit->start, all.n, all.n));
    }
    kv_json_insert(editor->json, &editor->splices, at, editor->value.text);
    answer_size(editor, all.n + edit->n_values);
}

static void pop_element(struct editor *editor, struct kv_json_match match)
{
    const size_t n = kv_json_items(editor->json, match.value).n;

    kv_json_answer(&editor->command, kv_slice_str("["));
    if (n > 0) {
        const size_t index = kv_json_clamp(editor->edit->start, n, n - 1);
        const size_t at = end_of_first(editor, match.value, index) + (index > 0);
        const struct kv_slice element = kv_json_value(editor->json, at);

        kv_json_answer(&editor->command, element);
        kv_json_remove(editor->json, &editor->splices, at, at + element.size);
    }
    kv_json_answer(&editor->command, kv_slice_str("]"));
}

static void trim(struct editor *editor, struct kv_json_match match)
{
    const struct kv_json *json = editor->json;
    const struct kv_json_run all = kv_json_items(json, match.value);
    const size_t start = kv_json_clamp(editor->edit->start, all.n, all.n);
    const size_t stop = kv_min_size(kv_json_clamp(editor->edit->stop, all.n, all.n) + 1, all.n);
    const size_t n = start < stop ? stop - start : 0;
    size_t from = all.end, to = all.end; /* of the elements that stay */

    if (n > 0) {
        from = end_of_first(editor, match.value, start) + (start > 0);
        to = stop < all.n ? kv_json_skip(json, from, n).end : all.end;
    }
    /* Redis reports a change also if all elements stay. */
    kv_json_splice(json, &editor->splices, match.value + 1, from, kv_slice_str(""));
    if (to < all.end) {
        kv_json_splice(json, &editor->splices, to, all.end, kv_slice_str(""));
    }
    answer_size(editor, n);
}

static const struct operation {
    size_t values_max; /* it needs a value if it takes one */
    void (*run)(struct editor *editor, struct kv_json_match match); /* NULL: set() */
    uint8_t kind; /* of the matches that it edits and has a result for; 0: all, and no result */
} operations[] = {
    [EDIT(SET)] = {1, NULL, 0},
    [EDIT(SET_NX)] = {1, NULL, 0},
    [EDIT(SET_XX)] = {1, NULL, 0},
    [EDIT(MSET)] = {1, NULL, 0},
    [EDIT(MERGE)] = {1, NULL, 0},
    [EDIT(DEL)] = {0, delete_item, 0},
    [EDIT(CLEAR)] = {0, clear, 0},
    [EDIT(TOGGLE)] = {0, toggle, 't'},
    [EDIT(NUMINCRBY)] = {1, calculate, '0'},
    [EDIT(NUMMULTBY)] = {1, calculate, '0'},
    [EDIT(STRAPPEND)] = {1, append_string, '"'},
    [EDIT(ARRAPPEND)] = {SIZE_MAX, insert_elements, '['},
    [EDIT(ARRINSERT)] = {SIZE_MAX, insert_elements, '['},
    [EDIT(ARRPOP)] = {0, pop_element, '['},
    [EDIT(ARRTRIM)] = {0, trim, '['},
};

static void edit_matches(struct editor *editor, struct kv_json_path *path)
{
    const struct operation *operation = &operations[editor->edit->operation];
    const struct kv_json_matches matches = kv_json_find(editor->json, path, NULL);
    struct kv_json_list *result = &editor->command.result;

    kv_json_add_byte(editor->work, result, '[');
    for (size_t i = 0; i < matches.n && kv_json_spend(editor->work, MATCH_STEPS); i++) {
        kv_json_add_comma(editor->work, result);
        if (operation->kind == 0 ||
            operation->kind == kv_json_kind(editor->json, matches.all[i].value)) {
            operation->run(editor, matches.all[i]);
        } else {
            kv_json_answer(&editor->command, kv_slice_str("null"));
        }
    }
    kv_json_add_byte(editor->work, result, ']');
    result->size = operation->kind != 0 ? result->size : 0;
}

/* ---------------------------------------------------------------- SET and MERGE */

/* Returns the last segment of a path that names one place; NULL: it is no such path. */
static const struct kv_json_segment *last_of_static(const struct kv_json_path *path)
{
    for (const struct kv_json_segment *segment = path->segments;; segment = segment->next) {
        const struct kv_json_selector *selector = &segment->selector;

        if (segment->descends || selector->next ||
            (selector->kind != KV_JSON_BY_NAME && selector->kind != KV_JSON_BY_INDEX)) {
            return NULL;
        }
        if (!segment->next) {
            return segment;
        }
    }
}

/* Adds the member that the path names, if its object exists. */
static void add_member(struct editor *editor, struct kv_json_path *path, bool exists)
{
    const struct kv_json_segment *last = last_of_static(path);
    struct kv_json_list member = {0};
    struct kv_json_matches parents;

    if (!last) {
        kv_json_fail(editor->work,
                     KV_INVALID,
                     "wrong static path: only names and indexes can lead to a new member");
    } else if (!exists && last->selector.kind == KV_JSON_BY_INDEX) {
        kv_json_fail(editor->work, KV_OUT_OF_BOUNDS, "array index out of range");
    }
    if (!last || exists) {
        return;
    }
    parents = kv_json_find(editor->json, path, last);
    if (parents.n > 0 && kv_json_kind(editor->json, parents.all->value) == '{') {
        const size_t bracket = kv_json_end(editor->json, parents.all->value) - 1;

        check_depth(editor, parents.all->depth + 1);
        kv_json_add_text(editor->work, &member, last->selector.name);
        kv_json_add_byte(editor->work, &member, ':');
        kv_json_add_text(editor->work, &member, editor->value.text);
        kv_json_insert(editor->json, &editor->splices, bracket, kv_json_text_of(&member));
    }
}

static void set(struct editor *editor, struct kv_json_path *path)
{
    const Kv__JsonEdit__Operation operation = editor->edit->operation;
    const bool has_key = editor->command.string.record != NULL;
    const struct kv_json_matches matches =
        has_key ? kv_json_find(editor->json, path, NULL) : (struct kv_json_matches){0};

    if (matches.n > 0 && operation != EDIT(SET_NX)) {
        for (size_t i = 0; i < matches.n && kv_json_spend(editor->work, MATCH_STEPS); i++) {
            check_depth(editor, matches.all[i].depth);
            if (operation != EDIT(MERGE)) {
                kv_json_replace(
                    editor->json, &editor->splices, matches.all[i].value, editor->value.text);
            }
        }
        if (operation == EDIT(MERGE)) {
            kv_json_merge(editor->json, matches, &editor->value, &editor->splices);
        }
        if (editor->splices.size == 0) {
            /* Redis reports a change also for a patch without effect. */
            kv_json_splice(editor->json, &editor->splices, 0, 0, kv_slice_str(""));
        }
    } else if (operation == EDIT(SET_XX)) {
        return;
    } else if (has_key && path->segments) {
        add_member(editor, path, matches.n > 0);
    } else if (path->segments) {
        kv_json_fail(editor->work, KV_INVALID, "new objects must be created at the root");
    } else if (!has_key) {
        kv_json_splice(editor->json, &editor->splices, 0, 0, editor->value.text);
    }
}

/* ---------------------------------------------------------------- the new version */

/* Tells whether the change is small enough to be written as pages. Those cannot shrink. */
static bool fits_pages(const struct editor *editor, const struct kv_json_change *change)
{
    const size_t before = change->before.size;

    return editor->command.was_compact && change->size >= before &&
           (2 * (change->to - change->from) < change->size ||
            (change->size == before && change->n > 1));
}

static void write_change(struct editor *editor, const struct kv_json_change *change)
{
    struct kv_json_command *command = &editor->command;
    struct kv_store *store = &command->machine->store;
    const struct kv_slice key = kv_slice_of_proto(editor->edit->key);
    const struct kv_string_edit edit =
        kv_plan_edit(command->machine, key, &command->string, change->size, 0);
    const size_t from = change->from, to = change->to;
    struct kv_life life = kv_record_life(command->string.record);
    struct kv_record *record;

    life.flags = life.flags != 0 ? life.flags : KV_JSON_MARK;
    if (edit.is_paged && fits_pages(editor, change)) {
        uint8_t *bytes = kv_json_alloc(editor->work, to - from);
        struct kv_string_writer writer;

        if (!bytes) {
            return;
        }
        kv_json_apply(change, from, to, bytes);
        kv_string_begin(&edit, &writer);
        writer.pages.life.flags = life.flags;
        kv_string_write(&writer, from, kv_slice_of(bytes, to - from));
        record = kv_pages_commit(&writer.pages, change->size);
    } else {
        kv_json_spend(editor->work, change->size / WRITTEN_BYTES_PER_STEP);
        record = kv_store_begin(store, key, KV_MACHINE_TYPE_STRING, change->size, &life);
        kv_json_apply(change, 0, change->size, record->bytes + key.size);
        kv_store_commit(store, record);
    }
    record->is_compact_json = 1;
}

static void commit(struct editor *editor)
{
    const struct kv_json_change change = kv_json_plan(editor->json, &editor->splices);
    struct kv_json_command *command = &editor->command;
    struct kv_store *store = &command->machine->store;
    const enum kv_writer writer = store->writer;

    /* A document may shrink after value-limit was lowered. */
    if (editor->work->status == 0 && change.size > command->string.size) {
        editor->work->status = kv_check_value_size(command->machine, change.size, command->answer);
    }
    if (editor->work->status != 0 || change.n == 0) {
        return;
    }
    command->answer->result.json.changed = change.n;
    /* Configuration keeps its long history, and stays safe from eviction. */
    if (command->string.record && !kv_record_is_short(command->string.record)) {
        store->writer = KV_WRITER_OTHER;
    }
    if (editor->edit->operation == EDIT(DEL) && change.size <= strlen("{}")) {
        kv_store_delete(store, kv_slice_of_proto(editor->edit->key));
    } else {
        write_change(editor, &change);
    }
    store->writer = writer;
}

/* ---------------------------------------------------------------- the command */

int kv_validate_json_edit(const Kv__Request *request,
                          const struct kv_machine_settings *settings,
                          struct kv_error *ret_error)
{
    const Kv__JsonEdit *edit = request->json_edit;
    const bool is_known = (unsigned)edit->operation < sizeof operations / sizeof operations[0];
    const size_t most = is_known ? operations[edit->operation].values_max : 0;

    if (!is_known || edit->n_values > most || (edit->n_values == 0 && most > 0)) {
        return kv_error_set(
            ret_error, KV_INVALID, "the operation is unknown, or has a wrong number of values");
    }
    return kv_check_key(edit->key, settings, ret_error);
}

static bool open_values(struct editor *editor)
{
    const Kv__JsonEdit *edit = editor->edit;
    struct kv_json_list joined = {0};

    if (edit->n_values == 1) {
        return kv_json_open(editor->work, kv_slice_of_proto(edit->values[0]), &editor->value);
    }
    for (size_t i = 0; i < edit->n_values; i++) {
        struct kv_json value;

        if (!kv_json_spend(editor->work, MATCH_STEPS) ||
            !kv_json_open(editor->work, kv_slice_of_proto(edit->values[i]), &value)) {
            return false;
        }
        kv_json_add_comma(editor->work, &joined);
        kv_json_add_text(editor->work, &joined, value.text);
        editor->value.depth = kv_max_size(editor->value.depth, value.depth);
    }
    editor->value.text = kv_json_text_of(&joined);
    return editor->work->status == 0;
}

int kv_run_json_edit(struct kv_machine *machine,
                     const Kv__Request *request,
                     struct kv_answer *answer)
{
    const Kv__JsonEdit *edit = request->json_edit;
    const bool sets = !operations[edit->operation].run;
    struct editor editor = {
        .work = &editor.command.work, .json = &editor.command.json, .edit = edit};
    struct kv_json_path path;

    kv_json_begin(machine, answer, &editor.command);
    if (kv_json_load(&editor.command, edit->key, sets) && open_values(&editor) &&
        kv_json_compile(editor.work, kv_slice_of_proto(edit->path), &path)) {
        (sets ? set : edit_matches)(&editor, &path);
        commit(&editor);
    }
    return kv_json_finish(&editor.command, KV__REPLY__RESULT_JSON_EDIT);
}
