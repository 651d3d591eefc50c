/* Export and import of any number of keys, as the JSON Lines of common/text/json_records.h. */
#include "client/kvctl/cli/progress.h"
#include "client/kvctl/config/config.h"
#include "client/kvctl/config/lines_libraries.h"
#include "client/kvctl/formats/joiner.h"
#include "client/kvctl/process/child.h"
#include "common/text/json_records.h"
#include "common/text/number.h"
#include "common/text/quote.h"
#include "common/text/text.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

enum {
    BATCH_BYTES = 1024 * 1024, /* of lines that are applied together */
    END_BYTES = 256,           /* the last line is shorter, in UTF-16 too */
};

/* ---------------------------------------------------------------- export */

struct export
{
    struct kvctl *kvctl;
    struct kvctl_progress progress;
    struct kv_json_writer out;
    uint64_t n_keys;
    uint64_t n_left_out;           /* rate limiters of leases: nobody can tell how full they are */
    struct kv_libraries libraries; /* of an export of all keys */
    bool has_begun;
};

static size_t count_elements(const struct kvctl_entry *entry, size_t first)
{
    size_t bytes = 0;
    size_t n = 0;

    while (first + n < entry->n_elements && bytes < KV_RECORDS_LINE_BYTES) {
        bytes += entry->elements[first + n].name.size + entry->elements[first + n].value.size;
        n++;
    }
    return n;
}

static void write_entry(struct kv_json_writer *out, const struct kvctl_entry *entry)
{
    const struct kv_slice key = kv_slice_of(entry->key.data, entry->key.size);
    struct kvctl_entry part = *entry;
    size_t done = 0;

    if (entry->type == KV_TYPE_LIMITER) {
        kv_records_put_limiter(out, key, entry->ttl_ms);
        return;
    }
    if (entry->value.size > KV_RECORDS_LINE_BYTES) {
        const struct kv_key_attributes attributes = {.ttl_ms = entry->ttl_ms,
                                                     .flags = entry->flags};

        kv_records_put_string(
            out, key, kv_slice_of(entry->value.data, entry->value.size), &attributes);
        return;
    }
    do {
        part.elements = entry->elements + done;
        part.n_elements = count_elements(entry, done);
        done += part.n_elements;
        kv_records_begin_line(out, key);
        kvctl_entry_put_json(out, &part);
        kv_records_end_line(out, done < entry->n_elements);
    } while (done < entry->n_elements);
}

static int write_page(void *arg, struct kvctl_document *page, struct kv_error *ret_error)
{
    struct export *export = arg;
    struct kv_json_writer *out = &export->out;
    int status = 0;

    if (!export->has_begun) {
        kv_records_put_first(out, page->revision, export->libraries.n_libraries > 0);
        export->has_begun = true;
        status = kvctl_write_libraries(export->kvctl, out, &export->libraries, ret_error);
    }
    for (size_t i = 0; i < page->n_entries && status == 0; i++) {
        if (page->entries[i].type == KV_TYPE_LIMITER && page->entries[i].ttl_ms == 0) {
            export->n_left_out++;
            continue;
        }
        write_entry(out, &page->entries[i]);
        export->n_keys++;
    }
    kvctl_progress_tell(&export->progress, export->n_keys);
    return status == 0 && ferror(out->file)
               ? kv_error_set(ret_error, KV_IO, "cannot write the output")
               : status;
}

int kvctl_export_lines(struct kvctl *kvctl)
{
    const struct kvctl_source source = kvctl_source_of(kvctl);
    const struct kv_range_spec range =
        kvctl_prefix_spec(kvctl->args.n_arguments ? kvctl->args.arguments[0] : "");
    struct export export = {.kvctl = kvctl,
                            .out = {.file = kvctl->out, .escapes = KV_JSON_FOR_TERMINAL}};
    struct kvctl_pages pages = {write_page, &export};
    struct kv_error error = {0};
    int status;

    if (kvctl->args.set[KVCTL_NOTATION]) {
        return kvctl_usage(kvctl, "export --lines has one format: leave out --format");
    }
    /* Libraries belong to no database. */
    if (range.kind == KV_RANGE_ALL && !kvctl->database &&
        kvctl_list_libraries(kvctl, &export.libraries, &error) != 0) {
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
    kv_records_put_last(&export.out, export.n_keys);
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
    struct kvctl_joiner batch;
    size_t batch_bytes;
    uint64_t n_keys;
    uint64_t created, changed;
    uint64_t n_leased; /* entries of locks, which are left out */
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

static void warn_of_shorter(const struct import *import, struct kv_bytes key)
{
    char name[KV_QUOTED_NAME_BYTES];

    kv_quote_name(kv_slice_of(key.data, key.size), name, sizeof name);
    fprintf(
        import->kvctl->err,
        "kvctl import: kept %s, which is shorter than in the file. If an interrupted import has "
        "left it, delete it and import again\n",
        name);
}

static void leave_present(const struct import *import,
                          struct kvctl_document *wanted,
                          const struct kvctl_document *present)
{
    size_t n = 0;

    for (size_t i = 0; i < wanted->n_entries; i++) {
        const struct kvctl_entry *kept = kvctl_document_find(present, wanted->entries[i].key);

        if (!kept) {
            wanted->entries[n++] = wanted->entries[i];
        } else if (kvctl_may_be_unfinished(kept, &wanted->entries[i])) {
            warn_of_shorter(import, kept->key);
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
        leave_present(import, wanted, &present);
    }
    if (status == 0) {
        status = kvctl_diff_make(wanted->arena, &present, wanted, false, &diff, error);
    }
    if (status != 0) {
        return kvctl_fail(kvctl, error);
    }
    import->n_leased += kvctl_diff_skip_leased(&diff);
    plan.revision = present.revision;
    plan.partly = import->created + import->changed > 0;
    if (diff.n_changes > 0) {
        code = kvctl_plan_apply(&plan, &import->revision);
        code = code == KVCTL_SPLIT || code == KVCTL_SPREAD
                   ? kvctl_plan_apply_pieces(&plan, &import->revision, &n_pieces)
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
    struct kvctl_document *wanted = &import->batch.document;
    struct kv_error error = {0};
    int status = kvctl_document_of_tree(wanted, &import->batch.root, &error);
    int code = KVCTL_OK;

    if (status == 0) {
        status = move_keys(import, wanted);
    }
    if (status == 0) {
        status = kvctl_document_sort(wanted, &error);
    }
    if (status != 0) {
        code = kvctl_document_fault(import->kvctl, wanted, &error);
    } else if (wanted->n_entries > 0) {
        code = apply(import, wanted, &error);
    }
    kvctl_joiner_clear(&import->batch);
    import->batch_bytes = 0;
    kvctl_progress_tell(&import->progress, import->n_keys);
    return code;
}

/* ---------------------------------------------------------------- import: the file */

static int take_library(struct import *import, const struct kvctl_node *code)
{
    const struct kvctl_node *encoded = kvctl_joiner_member(&import->batch, code, "$base64");
    struct kv_error error;
    const int n_loaded =
        kvctl_import_library(import->kvctl, encoded ? encoded : code, encoded != NULL, &error);

    if (n_loaded < 0) {
        (void)wrong(import, "this library of functions was not loaded");
        return kvctl_fail(import->kvctl, &error);
    }
    import->n_libraries++;
    import->n_loaded += (uint64_t)n_loaded;
    if (import->batch_bytes == 0) {
        kvctl_joiner_clear(&import->batch);
    }
    return KVCTL_OK;
}

static int take_key(struct import *import, const struct kvctl_node *line, size_t bytes)
{
    struct kvctl_joiner *batch = &import->batch;
    const struct kvctl_node *key = kvctl_joiner_member(batch, line, "key");
    const struct kvctl_node *more = kvctl_joiner_member(batch, line, "more");
    struct kvctl_node *value = kvctl_joiner_member(batch, line, "value");
    const bool has_more = more && more->kind == KVCTL_BARE_SCALAR &&
                          kvctl_bytes_equal(more->text, kv_bytes_str("true"));
    const bool is_new = !batch->open;

    if (!key || key->kind != KVCTL_SCALAR || !value) {
        return wrong(import, "expected {\"key\": ..., \"value\": ...}");
    }
    switch (kvctl_joiner_add(batch, key->text, value, has_more)) {
    case 0:
        import->batch_bytes += bytes;
        import->n_keys += is_new;
        return KVCTL_OK;
    case KV_TOO_LARGE:
        return kvctl_document_fault(import->kvctl, &batch->document, &(struct kv_error){0});
    case KV_EXISTS:
        return wrong(import, "the key appears twice, or is malformed");
    case KV_INVALID:
        return wrong(import, "it does not continue the key of the line before");
    default:
        return wrong(import, "out of memory");
    }
}

static bool get_integer(const struct kvctl_node *node, int64_t *ret_value)
{
    return node && node->kind == KVCTL_BARE_SCALAR &&
           kv_int64_parse(kv_slice_of(node->text.data, node->text.size), ret_value);
}

static int take_line(struct import *import, const struct kvctl_node *line, size_t bytes)
{
    const struct kvctl_node *library = kvctl_joiner_member(&import->batch, line, "library");
    int64_t number;

    if (import->has_ended) {
        return wrong(import, "something follows the last line");
    }
    if (!import->has_begun) {
        import->has_begun = true;
        if (!get_integer(kvctl_joiner_member(&import->batch, line, "version"), &number) ||
            number < KV_RECORDS_VERSION) {
            return wrong(import,
                         "this is not an output of export --lines: import it without --lines");
        }
        return number > KV_RECORDS_VERSION_WITH_LIBRARIES
                   ? wrong(import, "a newer kvctl wrote this file: import it with that version")
                   : KVCTL_OK;
    }
    if (get_integer(kvctl_joiner_member(&import->batch, line, "keys"), &number)) {
        import->has_ended = true;
        return number == (int64_t)import->n_keys && !import->batch.open
                   ? end_batch(import)
                   : wrong(import, "keys are missing in the file");
    }
    return library ? take_library(import, library) : take_key(import, line, bytes);
}

static int take_text(struct import *import, struct kv_slice text)
{
    struct kvctl_node *line;

    switch (kvctl_joiner_read(&import->batch, text, import->n_lines, &line)) {
    case 0:
        return take_line(import, line, text.size);
    case KV_INVALID:
        return kv_records_is_text(text) || memchr(text.data, '\0', text.size)
                   ? wrong(import, "this line is not a JSON object")
                   : wrong(import, "this line is not UTF-8: save the file as UTF-8");
    default:
        return wrong(import, "out of memory");
    }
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
    size_t mark_size = 0;
    int code;

    import->progress.done_bytes += text.size;
    if (import->n_lines++ == 0) {
        import->encoding = kv_text_encoding(text, &mark_size);
        text = kv_slice_of(text.data + mark_size, text.size - mark_size);
    }
    code = import->encoding == KV_UTF8    ? KVCTL_OK
           : import->encoding == KV_UTF32 ? wrong(import, "this is UTF-32: save the file as UTF-8")
                                          : decode_line(import, &text);
    return code != KVCTL_OK || is_blank(text) ? code : take_text(import, text);
}

static int read_lines(struct import *import)
{
    ssize_t size;
    int code = KVCTL_OK;

    while (code == KVCTL_OK && !kvctl_interrupted() &&
           (size = getline(&import->line, &import->line_capacity, import->file)) > 0 &&
           !kvctl_interrupted()) {
        code = take_bytes(import, kv_slice_of(import->line, (size_t)size));
        if (code == KVCTL_OK && !import->batch.open && import->batch_bytes >= BATCH_BYTES) {
            code = end_batch(import);
        }
    }
    kvctl_progress_end(&import->progress);
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the owner of `import` frees the line */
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

static void print_counts(const struct import *import)
{
    FILE *out = import->kvctl->out;
    struct kv_json_writer json = {.file = out};

    if (import->kvctl->args.format == KVCTL_JSON) {
        kv_json_begin_object(&json, NULL);
        kv_json_put_uint(&json, "keys", import->n_keys);
        kv_json_put_uint(&json, "created", import->created);
        kv_json_put_uint(&json, "changed", import->changed);
        if (import->n_libraries > 0) {
            kv_json_put_uint(&json, "libraries", import->n_loaded);
        }
        kv_json_end_object(&json);
        kv_json_end_line(&json);
        return;
    }
    fprintf(out,
            "%" PRIu64 " keys: %" PRIu64 " created, %" PRIu64 " changed\n",
            import->n_keys,
            import->created,
            import->changed);
    if (import->n_libraries > 0) {
        fprintf(out,
                "%" PRIu64 " libraries: %" PRIu64 " loaded\n",
                import->n_libraries,
                import->n_loaded);
    }
}

int kvctl_import_lines(struct kvctl *kvctl)
{
    struct import import = {.kvctl = kvctl};
    int code = check_options(&import);

    kv_buf_init(&import.raw, KVCTL_FILE_BYTES_MAX);
    kv_buf_init(&import.decoded, KVCTL_FILE_BYTES_MAX);
    if (code == KVCTL_OK) {
        code = open_file(&import);
    }
    if (code == KVCTL_OK) {
        kvctl_progress_begin(&import.progress, kvctl, "keys imported");
        import.progress.total_bytes = size_of(import.file);
        kvctl_joiner_init(&import.batch, import.name);
        kvctl_interrupts_begin();
        code = read_lines(&import);
        kvctl_interrupts_end();
        kvctl_joiner_deinit(&import.batch);
        if (import.file != stdin) {
            fclose(import.file);
        }
    }
    if (code == KVCTL_OK) {
        print_counts(&import);
        kvctl_warn_of_leased(kvctl, import.n_leased);
    }
    kv_buf_deinit(&import.decoded);
    kv_buf_deinit(&import.raw);
    free(import.line);
    return code;
}
