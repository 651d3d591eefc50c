/* Export and import by lines: any number of keys, a JSON object for each. The first line says the
 * version of the notation and the revision, the last one how many keys there are. So a file that
 * was cut is known. */
#include "client/kvctl/cli/progress.h"
#include "client/kvctl/config/config.h"
#include "client/kvctl/config/lines_libraries.h"
#include "client/kvctl/process/child.h"
#include "common/text/text.h"

#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

enum {
    VERSION = 1,
    VERSION_WITH_LIBRARIES = 2, /* their lines follow the first one */
    /* Of a value; the rest follows on lines of its own. Base64 of so many has no padding. */
    LINE_BYTES = 3 * 349525,
    BATCH_BYTES = 1024 * 1024, /* of lines that are applied together */
    END_BYTES = 256,           /* the last line is shorter, in UTF-16 too */
};

/* ---------------------------------------------------------------- export */

struct export
{
    struct kvctl *kvctl;
    struct kvctl_progress progress;
    uint64_t n_keys;
    uint64_t n_left_out;           /* rate limiters of leases: nobody can tell how full they are */
    struct kv_libraries libraries; /* of an export of all keys */
    bool has_begun;
};

/* As in a document: what is no text, or begins with "$", is encoded. */
static int write_key(FILE *out, struct kv_bytes key)
{
    char *text;

    if (kvctl_is_text(key) && key.size > 0 && *(const char *)key.data != '$') {
        kvctl_print_json_text(out, key.data, key.size);
        return 0;
    }
    text = malloc(kvctl_base64_size(key.size) + 1);
    if (!text) {
        return KV_NO_MEMORY;
    }
    kvctl_base64_encode(key, text);
    fprintf(out, "\"$base64:%s\"", text);
    free(text);
    return 0;
}

static int
write_line(FILE *out, const struct kvctl_entry *part, bool more, struct kv_error *ret_error)
{
    int status;

    fputs("{\"key\":", out);
    status = write_key(out, part->key);
    fputs(",\"value\":", out);
    if (status == 0) {
        status = kvctl_entry_write_json(part, out, ret_error);
    }
    fputs(more ? ",\"more\":true}\n" : "}\n", out);
    return status;
}

/* The length of the front of a string that goes on one line: whole characters, if it is text. */
static size_t cut(struct kv_bytes value, bool is_text)
{
    const uint8_t *p = value.data;
    size_t size = value.size < LINE_BYTES ? value.size : LINE_BYTES;

    while (is_text && size < value.size && (p[size] & 0xc0) == 0x80) {
        size--;
    }
    return size;
}

/* All pieces are text, or none is, as the whole value. */
static int write_large_string(FILE *out, const struct kvctl_entry *entry)
{
    const bool is_text = kvctl_is_text(entry->value);
    struct kv_bytes rest = entry->value;
    char *text = malloc(kvctl_base64_size(LINE_BYTES) + 1);
    int status = text ? 0 : KV_NO_MEMORY;

    while (status == 0 && rest.size > 0) {
        const struct kv_bytes piece = kv_bytes_of(rest.data, cut(rest, is_text));

        rest = kv_bytes_of((const char *)rest.data + piece.size, rest.size - piece.size);
        fputs("{\"key\":", out);
        status = write_key(out, entry->key);
        if (is_text) {
            fputs(",\"value\":{\"$string\":", out);
            kvctl_print_json_text(out, piece.data, piece.size);
        } else {
            kvctl_base64_encode(piece, text);
            fprintf(out, ",\"value\":{\"$base64\":\"%s\"", text);
        }
        if (entry->ttl_ms) {
            fprintf(out, ",\"$ttl_ms\":%" PRId64, entry->ttl_ms);
        }
        if (entry->flags) {
            const char *quote = entry->flags > INT64_MAX ? "\"" : "";

            fprintf(out, ",\"$flags\":%s%" PRIu64 "%s", quote, entry->flags, quote);
        }
        fputs(rest.size > 0 ? "},\"more\":true}\n" : "}}\n", out);
    }
    free(text);
    return status;
}

static size_t count_elements(const struct kvctl_entry *entry, size_t first)
{
    size_t bytes = 0;
    size_t n = 0;

    while (first + n < entry->n_elements && bytes < LINE_BYTES) {
        bytes += entry->elements[first + n].name.size + entry->elements[first + n].value.size;
        n++;
    }
    return n;
}

/* What is kept of a limiter is when its bucket is full again, and then the key ends. */
static int write_limiter(FILE *out, const struct kvctl_entry *entry, struct kv_error *ret_error)
{
    int status;

    fputs("{\"key\":", out);
    status = write_key(out, entry->key);
    fprintf(out, ",\"value\":{\"$limiter\":%" PRId64 "}}\n", entry->ttl_ms);
    return status == 0 ? 0 : kv_error_set(ret_error, status, "out of memory");
}

static int write_entry(FILE *out, const struct kvctl_entry *entry, struct kv_error *ret_error)
{
    struct kvctl_entry part = *entry;
    size_t done = 0;
    int status;

    if (entry->type == KV_TYPE_LIMITER) {
        return write_limiter(out, entry, ret_error);
    }
    if (entry->value.size > LINE_BYTES) {
        status = write_large_string(out, entry);
        return status == 0 ? 0 : kv_error_set(ret_error, status, "out of memory");
    }
    do {
        part.elements = entry->elements + done;
        part.n_elements = count_elements(entry, done);
        done += part.n_elements;
        status = write_line(out, &part, done < entry->n_elements, ret_error);
    } while (status == 0 && done < entry->n_elements);
    return status;
}

static int write_page(void *arg, struct kvctl_document *page, struct kv_error *ret_error)
{
    struct export *export = arg;
    FILE *out = export->kvctl->out;
    int status = 0;

    if (!export->has_begun) {
        fprintf(out,
                "{\"version\":%d,\"revision\":%" PRId64 "}\n",
                export->libraries.n_libraries > 0 ? VERSION_WITH_LIBRARIES : VERSION,
                page->revision);
        export->has_begun = true;
        status = kvctl_write_libraries(export->kvctl, &export->libraries, ret_error);
    }
    for (size_t i = 0; i < page->n_entries && status == 0; i++) {
        if (page->entries[i].type == KV_TYPE_LIMITER && page->entries[i].ttl_ms == 0) {
            export->n_left_out++;
            continue;
        }
        status = write_entry(out, &page->entries[i], ret_error);
        export->n_keys++;
    }
    kvctl_progress_tell(&export->progress, export->n_keys);
    return status == 0 && ferror(out) ? kv_error_set(ret_error, KV_IO, "cannot write the output")
                                      : status;
}

int kvctl_export_lines(struct kvctl *kvctl)
{
    const struct kvctl_source source = kvctl_source_of(kvctl);
    const struct kv_range_spec range =
        kvctl_prefix_spec(kvctl->args.n_arguments ? kvctl->args.arguments[0] : "");
    struct export export = {.kvctl = kvctl};
    struct kvctl_pages pages = {write_page, &export};
    struct kv_error error = {0};
    int status;

    if (kvctl->args.set[KVCTL_NOTATION]) {
        return kvctl_usage(kvctl, "export --lines has one format: leave out --format");
    }
    if (range.kind == KV_RANGE_ALL && kvctl_list_libraries(kvctl, &export.libraries, &error) != 0) {
        return kvctl_fail(kvctl, &error);
    }
    kvctl_progress_begin(&export.progress, kvctl, "keys exported");
    kvctl_progress_yield_to_output(&export.progress);
    export.progress.range = &range;
    status = kvctl_fetch_pages(&source, &range, kvctl->args.numbers[KVCTL_AT], &pages, &error);
    kvctl_progress_end(&export.progress);
    kv_libraries_free(&export.libraries);
    if (status == KV_COMPACTED) {
        fprintf(kvctl->err,
                "kvctl export: the revision was compacted after %" PRIu64
                " keys: the output is not complete. Raise the setting history-age, or use `kvctl "
                "snapshot save` and `kvd export`\n",
                export.n_keys);
    }
    if (status != 0) {
        /* kvctl_main sees to what cannot be written. */
        return ferror(kvctl->out) ? KVCTL_OK : kvctl_fail(kvctl, &error);
    }
    fprintf(kvctl->out, "{\"keys\":%" PRIu64 "}\n", export.n_keys);
    if (export.n_left_out > 0) {
        fprintf(kvctl->err,
                "kvctl export: left out %" PRIu64 " rate limiters of leases: their state cannot be "
                "read\n",
                export.n_left_out);
    }
    return KVCTL_OK;
}

/* ---------------------------------------------------------------- import: lines */

struct import {
    struct kvctl *kvctl;
    struct kvctl_progress progress;
    const char *name;
    FILE *file;
    char *line;
    size_t line_capacity;
    enum kv_encoding encoding;
    struct kv_buf raw, decoded; /* a line of UTF-16, and its UTF-8 */
    size_t n_lines;
    json_t *batch; /* keys with their values */
    size_t batch_bytes;
    json_t *open; /* the value of which more lines come; borrowed from the batch */
    char *open_key;
    uint64_t n_keys;
    uint64_t created, changed;
    uint64_t n_libraries, n_loaded;
    int64_t revision;
    const char *from, *to; /* --move */
    size_t from_size;
    bool has_begun, has_ended;
};

static int wrong(const struct import *import, const char *what)
{
    fprintf(import->kvctl->err,
            "kvctl import: %s line %zu: %s; %" PRIu64 " keys were applied before\n",
            import->name,
            import->n_lines,
            what,
            import->created + import->changed);
    return KVCTL_USAGE;
}

/* Joins two values of one key: texts, encoded bytes, and the elements of collections. */
static bool join(json_t *value, json_t *rest)
{
    const char *name;
    json_t *more;

    json_object_foreach(rest, name, more)
    {
        json_t *there = json_object_get(value, name);

        if (json_is_object(more) && json_is_object(there)) {
            if (json_object_update(there, more) != 0) {
                return false;
            }
        } else if (json_is_array(more) && json_is_array(there)) {
            if (json_array_extend(there, more) != 0) {
                return false;
            }
        } else if (json_is_string(more) && json_is_string(there)) {
            json_t *whole = json_sprintf("%s%s", json_string_value(there), json_string_value(more));

            if (json_object_set_new(value, name, whole) != 0) {
                return false;
            }
        } else if (!json_equal(more, there)) {
            return false;
        }
    }
    return true;
}

/* A text alone is {"$string": text}, so that all values are joined alike. */
static json_t *as_object(json_t *value)
{
    return json_is_string(value) ? json_pack("{sO}", "$string", value) : json_incref(value);
}

static int add_key(struct import *import, const char *key, json_t *value, bool more, size_t bytes)
{
    json_t *object = as_object(value);
    int code = KVCTL_OK;

    import->batch_bytes += bytes;
    if (import->open) {
        if (strcmp(key, import->open_key) != 0 || !join(import->open, object)) {
            code = wrong(import, "it does not continue the key of the line before");
        }
    } else if (!object || json_object_get(import->batch, key) ||
               json_object_set(import->batch, key, object) != 0) {
        code = wrong(import, "the key appears twice, or is malformed");
    } else {
        import->n_keys++;
    }
    if (code == KVCTL_OK && more && !import->open) {
        import->open = json_object_get(import->batch, key);
        import->open_key = strdup(key);
        code = import->open_key ? KVCTL_OK : wrong(import, "out of memory");
    } else if (!more) {
        import->open = NULL;
        free(import->open_key);
        import->open_key = NULL;
    }
    json_decref(object);
    return code;
}

/* ---------------------------------------------------------------- import: keys */

/* --move A=B */
static int move_keys(const struct import *import, struct kvctl_document *document)
{
    const struct kv_bytes from = kv_bytes_of(import->from, import->from_size);
    const size_t to_size = import->to ? strlen(import->to) : 0;

    if (!import->from || !import->to) {
        return 0;
    }
    for (size_t i = 0; i < document->n_entries; i++) {
        struct kv_bytes *key = &document->entries[i].key;
        char *moved;

        if (!kvctl_has_prefix(*key, from)) {
            continue;
        }
        moved = kv_arena_alloc(document->arena, to_size + key->size - from.size + 1);
        if (!moved) {
            return KV_NO_MEMORY;
        }
        memcpy(moved, import->to, to_size);
        memcpy(moved + to_size, (const char *)key->data + from.size, key->size - from.size);
        *key = kv_bytes_of(moved, to_size + key->size - from.size);
    }
    return 0;
}

static void leave_present(struct kvctl_document *wanted, const struct kvctl_document *present)
{
    size_t n = 0;

    for (size_t i = 0; i < wanted->n_entries; i++) {
        if (!kvctl_document_find(present, wanted->entries[i].key)) {
            wanted->entries[n++] = wanted->entries[i];
        }
    }
    wanted->n_entries = n;
}

static int apply(struct import *import, struct kvctl_document *wanted, struct kv_error *error)
{
    struct kvctl *kvctl = import->kvctl;
    const struct kvctl_source source = kvctl_source_of(kvctl);
    struct kvctl_document present = {.arena = wanted->arena};
    struct kvctl_diff diff;
    struct kvctl_plan plan = {.kvctl = kvctl, .source = &source, .diff = &diff, .may_split = true};
    size_t n_pieces;
    int status = kvctl_fetch_keys(&source, wanted, 0, &present, error);
    int code = KVCTL_OK;

    if (status == 0) {
        status = kvctl_document_sort(&present, error);
    }
    if (status == 0 && kvctl->args.set[KVCTL_IF_ABSENT]) {
        leave_present(wanted, &present);
    }
    if (status == 0) {
        status = kvctl_diff_make(wanted->arena, &present, wanted, false, &diff, error);
    }
    if (status != 0) {
        return kvctl_fail(kvctl, error);
    }
    plan.revision = present.revision;
    plan.partly = import->created + import->changed > 0;
    if (diff.n_changes > 0) {
        code = kvctl_plan_apply(&plan, &import->revision);
        code = code == KVCTL_SPLIT ? kvctl_plan_apply_pieces(&plan, &import->revision, &n_pieces)
                                   : code;
    }
    if (code == KVCTL_OK) {
        import->created += diff.n[KVCTL_CREATE];
        import->changed += diff.n[KVCTL_CHANGE];
    }
    return code;
}

/* What the lines so far say, by the way of other files. */
static int end_batch(struct import *import)
{
    struct kv_arena arena;
    struct kvctl_document wanted = {.arena = &arena, .has_limiters = true};
    struct kv_error error = {0};
    char *text = json_dumps(import->batch, JSON_COMPACT);
    int status;
    int code = KVCTL_OK;

    if (!text) {
        return wrong(import, "out of memory");
    }
    kv_arena_init(&arena, KVCTL_DOCUMENT_BYTES_MAX);
    status = kvctl_document_parse(&wanted, import->name, kv_bytes_str(text), &error);
    if (status == 0) {
        status = move_keys(import, &wanted);
    }
    if (status == 0) {
        status = kvctl_document_sort(&wanted, &error);
    }
    if (status != 0) {
        code = kvctl_document_fault(import->kvctl, &wanted, &error);
    } else if (wanted.n_entries > 0) {
        code = apply(import, &wanted, &error);
    }
    kv_arena_deinit(&arena);
    free(text);
    json_object_clear(import->batch);
    import->batch_bytes = 0;
    kvctl_progress_tell(&import->progress, import->n_keys);
    return code;
}

/* ---------------------------------------------------------------- import: the file */

static int take_library(struct import *import, const json_t *code)
{
    struct kv_error error;
    const int n_loaded = kvctl_import_library(import->kvctl, code, &error);

    if (n_loaded < 0) {
        (void)wrong(import, "this library of functions was not loaded");
        return kvctl_fail(import->kvctl, &error);
    }
    import->n_libraries++;
    import->n_loaded += (uint64_t)n_loaded;
    return KVCTL_OK;
}

static int take_line(struct import *import, json_t *line, size_t bytes)
{
    const json_t *key = json_object_get(line, "key");
    const json_t *keys = json_object_get(line, "keys");
    json_t *value = json_object_get(line, "value");

    if (import->has_ended) {
        return wrong(import, "something follows the last line");
    }
    if (!import->has_begun) {
        const json_int_t version = json_integer_value(json_object_get(line, "version"));

        import->has_begun = true;
        return version == VERSION || version == VERSION_WITH_LIBRARIES ? KVCTL_OK
               : version > VERSION
                   ? wrong(import, "a newer kvctl wrote this file: import it with that version")
                   : wrong(import,
                           "this is not an output of export --lines: import it without --lines");
    }
    if (json_is_integer(keys)) {
        import->has_ended = true;
        return json_integer_value(keys) == (json_int_t)import->n_keys && !import->open
                   ? end_batch(import)
                   : wrong(import, "keys are missing in the file");
    }
    if (json_object_get(line, "library")) {
        return take_library(import, json_object_get(line, "library"));
    }
    if (!json_is_string(key) || !value) {
        return wrong(import, "expected {\"key\": ..., \"value\": ...}");
    }
    return add_key(
        import, json_string_value(key), value, json_is_true(json_object_get(line, "more")), bytes);
}

/* Completes the line that getline() has begun: in UTF-16 a byte \n is only half of a character. */
static int decode_line(struct import *import, struct kv_slice *line)
{
    struct kv_buf *raw = &import->raw;
    int status;
    int c;

    kv_buf_clear(raw);
    kv_buf_clear(&import->decoded);
    status = kv_buf_append(raw, line->data, line->size);
    while (status == 0 && !kv_text_ends_line(kv_slice_of(raw->data, raw->size), import->encoding) &&
           (c = getc(import->file)) != EOF) {
        status = kv_buf_append(raw, &(uint8_t){(uint8_t)c}, 1);
        import->progress.done_bytes++;
    }
    *line = kv_slice_of(raw->data, raw->size);
    status = status ? status : kv_text_from_utf16(line, import->encoding, &import->decoded);
    if (status != 0 && status != KV_INVALID) {
        return wrong(import, "out of memory");
    }
    if (line->size > 0) {
        return wrong(import, "this UTF-16 text is corrupt");
    }
    *line = kv_slice_of(import->decoded.data, import->decoded.size);
    return KVCTL_OK;
}

static bool is_blank(struct kv_slice text)
{
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == 0 || !strchr(" \t\r\n", text.data[i])) {
            return false;
        }
    }
    return true;
}

/* Takes the bytes that getline() has read. */
static int take_bytes(struct import *import, struct kv_slice text)
{
    json_error_t error;
    size_t mark_size = 0;
    json_t *line;
    int code;

    import->progress.done_bytes += text.size;
    if (import->n_lines++ == 0) {
        import->encoding = kv_text_encoding(text, &mark_size);
        text = kv_slice_of(text.data + mark_size, text.size - mark_size);
    }
    code = import->encoding == KV_UTF8    ? KVCTL_OK
           : import->encoding == KV_UTF32 ? wrong(import, "this is UTF-32: save the file as UTF-8")
                                          : decode_line(import, &text);
    if (code != KVCTL_OK || is_blank(text)) {
        return code;
    }
    line = json_loadb((const char *)text.data, text.size, JSON_REJECT_DUPLICATES, &error);
    code = json_is_object(line) ? take_line(import, line, text.size)
           : !line && json_error_code(&error) == json_error_invalid_utf8
               ? wrong(import, "this line is not UTF-8: save the file as UTF-8")
               : wrong(import, "this line is not a JSON object");
    json_decref(line);
    return code;
}

static int read_lines(struct import *import)
{
    ssize_t size;
    int code = KVCTL_OK;

    while (code == KVCTL_OK && !kvctl_interrupted() &&
           (size = getline(&import->line, &import->line_capacity, import->file)) > 0 &&
           !kvctl_interrupted()) {
        code = take_bytes(import, kv_slice_of(import->line, (size_t)size));
        if (code == KVCTL_OK && !import->open && import->batch_bytes >= BATCH_BYTES) {
            code = end_batch(import);
        }
    }
    kvctl_progress_end(&import->progress);
    if (kvctl_interrupted() || code > KVCTL_SIGNALED) {
        fprintf(import->kvctl->err,
                "kvctl import: stopped after at least %" PRIu64
                " keys were applied; the same command applies the rest\n",
                import->created + import->changed);
        return kvctl_interrupted() ? kvctl_interrupt_code() : code;
    }
    if (code == KVCTL_OK && ferror(import->file)) {
        fprintf(import->kvctl->err,
                "kvctl import: cannot read %s: %s\n",
                import->name,
                strerror(errno));
        return KVCTL_LOCAL;
    }
    if (code == KVCTL_OK && !import->has_ended) {
        code = wrong(import,
                     "the file is incomplete: its last line, with the number of keys, is missing");
    }
    return code;
}

/* A file that was cut is known before anything is changed; a pipe only at its end. */
static bool is_cut(FILE *file)
{
    char end[END_BYTES + 1] = "";
    const char *line;
    struct stat what;
    size_t size = 0;

    if (fstat(fileno(file), &what) != 0 || !S_ISREG(what.st_mode) || what.st_size == 0) {
        return false;
    }
    if (fseeko(file,
               what.st_size > END_BYTES ? -END_BYTES : 0,
               what.st_size > END_BYTES ? SEEK_END : SEEK_SET) != 0) {
        return false;
    }
    /* The last line is ASCII: without its zero bytes, UTF-16 looks the same. */
    for (int c; size < END_BYTES && (c = getc(file)) != EOF;) {
        end[size] = (char)c;
        size += c != 0;
    }
    rewind(file);
    end[size] = '\0';
    while (size > 0 && strchr(" \t\r\n", end[size - 1])) {
        end[--size] = '\0';
    }
    line = strrchr(end, '\n');
    return !line || strncmp(line + 1, "{\"keys\"", 7) != 0;
}

static bool is_packed(FILE *file)
{
    uint8_t start[8];

    return kv_text_is_packed(kv_slice_of(start, fread(start, 1, sizeof start, file)));
}

/* 0: unknown. */
static uint64_t size_of(FILE *file)
{
    struct stat what;

    return fstat(fileno(file), &what) == 0 && S_ISREG(what.st_mode) ? (uint64_t)what.st_size : 0;
}

static int open_file(struct import *import)
{
    const char *name = import->kvctl->args.arguments[0];
    const bool is_input = strcmp(name, "-") == 0;

    if (is_input && import->kvctl->in_shell) {
        return kvctl_usage(import->kvctl, "import needs a FILE in a shell, not standard input");
    }
    import->name = is_input ? "standard input" : name;
    import->file = is_input ? stdin : fopen(name, "re");
    if (!import->file) {
        fprintf(import->kvctl->err, "kvctl import: %s: %s\n", name, strerror(errno));
        return KVCTL_LOCAL;
    }
    if (!is_input && is_cut(import->file)) {
        fprintf(
            import->kvctl->err,
            "kvctl import: %s is %s. Nothing was changed\n",
            name,
            is_packed(import->file)
                ? "compressed: unpack it, for example with zcat FILE | kvctl import --lines -"
                : "not a complete output of export --lines: its last line must be {\"keys\":N}");
        fclose(import->file);
        return KVCTL_USAGE;
    }
    return KVCTL_OK;
}

static int check_options(struct import *import)
{
    static const enum kvctl_option_id others[] = {KVCTL_PREFIX,
                                                  KVCTL_ALL,
                                                  KVCTL_DRY_RUN,
                                                  KVCTL_DIFF,
                                                  KVCTL_DELETE_MISSING,
                                                  KVCTL_ATOMIC,
                                                  KVCTL_NOTATION,
                                                  KVCTL_LISTS,
                                                  KVCTL_NULLS,
                                                  KVCTL_INTO};
    const struct kvctl_args *args = &import->kvctl->args;
    const char *move = args->strings[KVCTL_MOVE];
    const char *equals = move ? strchr(move, '=') : NULL;

    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        if (args->set[others[i]]) {
            return kvctl_usage(import->kvctl, "import --lines takes --if-absent and --move alone");
        }
    }
    if (move && !equals) {
        return kvctl_usage(import->kvctl, "--move must be A=B, not \"%.100s\"", move);
    }
    import->from = move;
    import->to = move ? equals + 1 : NULL;
    import->from_size = move ? (size_t)(equals - move) : 0;
    return KVCTL_OK;
}

int kvctl_import_lines(struct kvctl *kvctl)
{
    struct import import = {.kvctl = kvctl, .batch = json_object()};
    int code = check_options(&import);

    kv_buf_init(&import.raw, KVCTL_FILE_BYTES_MAX);
    kv_buf_init(&import.decoded, KVCTL_FILE_BYTES_MAX);
    if (code == KVCTL_OK) {
        code = open_file(&import);
    }
    if (code == KVCTL_OK) {
        kvctl_progress_begin(&import.progress, kvctl, "keys imported");
        import.progress.total_bytes = size_of(import.file);
        kvctl_interrupts_begin();
        code = read_lines(&import);
        kvctl_interrupts_end();
        if (import.file != stdin) {
            fclose(import.file);
        }
    }
    if (code == KVCTL_OK && kvctl->args.format == KVCTL_JSON) {
        fprintf(kvctl->out,
                "{\"keys\":%" PRIu64 ",\"created\":%" PRIu64 ",\"changed\":%" PRIu64,
                import.n_keys,
                import.created,
                import.changed);
        if (import.n_libraries > 0) {
            fprintf(kvctl->out, ",\"libraries\":%" PRIu64, import.n_loaded);
        }
        fputs("}\n", kvctl->out);
    } else if (code == KVCTL_OK) {
        fprintf(kvctl->out,
                "%" PRIu64 " keys: %" PRIu64 " created, %" PRIu64 " changed\n",
                import.n_keys,
                import.created,
                import.changed);
        if (import.n_libraries > 0) {
            fprintf(kvctl->out,
                    "%" PRIu64 " libraries: %" PRIu64 " loaded\n",
                    import.n_libraries,
                    import.n_loaded);
        }
    }
    json_decref(import.batch);
    kv_buf_deinit(&import.decoded);
    kv_buf_deinit(&import.raw);
    free(import.line);
    free(import.open_key);
    return code;
}
