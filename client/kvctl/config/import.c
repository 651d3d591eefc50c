/* kvctl export, import and rollback: documents out of the cluster and into it. */
#include "client/kvctl/cli/database/database.h"
#include "client/kvctl/cli/file.h"
#include "client/kvctl/cli/progress.h"
#include "client/kvctl/cli/request.h"
#include "client/kvctl/config/config.h"
#include "client/kvctl/config/protect.h"

#include <inttypes.h>
#include <string.h>
#include <strings.h>

struct kvctl_source kvctl_source_of(const struct kvctl *kvctl)
{
    return (struct kvctl_source){.client = kvctl->client, .options = kvctl_call_options(kvctl)};
}

struct kv_range_spec kvctl_prefix_spec(const char *prefix)
{
    return (struct kv_range_spec){
        .kind = prefix[0] ? KV_RANGE_PREFIX : KV_RANGE_ALL,
        .start = kv_bytes_str(prefix),
    };
}

int kvctl_local_fault(struct kvctl *kvctl, const struct kv_error *error)
{
    fflush(kvctl->out);
    kvctl_print_line(kvctl->err, "kvctl %s: %s", kvctl->args.command->name, error->message);
    return error->status == KV_INVALID ? KVCTL_USAGE : KVCTL_LOCAL;
}

int kvctl_document_fault(struct kvctl *kvctl,
                         const struct kvctl_document *document,
                         const struct kv_error *error)
{
    if (document->n_wrong == 0 || document->n_mistakes == 0) {
        return kvctl_local_fault(kvctl, error);
    }
    kvctl_tell_notes(kvctl, document, false);
    if (document->n_wrong >= KVCTL_MISTAKES_MAX) {
        fprintf(kvctl->err,
                "kvctl %s: the file has %zu mistakes, these are the first\n",
                kvctl->args.command->name,
                document->n_wrong);
    }
    return KVCTL_USAGE;
}

void kvctl_tell_notes(struct kvctl *kvctl, const struct kvctl_document *document, bool notes)
{
    fflush(kvctl->out);
    for (size_t i = 0; i < document->n_mistakes; i++) {
        if (document->mistakes[i].note == notes) {
            kvctl_print_line(
                kvctl->err, "kvctl %s: %s", kvctl->args.command->name, document->mistakes[i].text);
        }
    }
}

const char *kvctl_path(struct kvctl *kvctl, struct kv_arena *arena, const char *prefix)
{
    struct kvctl_call call = {.kvctl = kvctl, .arena = arena};
    size_t size = strlen(prefix);
    char *path;

    if (!kvctl_is_path(kv_bytes_of(prefix, size))) {
        return prefix;
    }
    path = kvctl_alloc(&call, size + 2);
    memcpy(path, prefix, size);
    path[size] = '/';
    return path;
}

/* Here a word is a path, as in a file. `del --prefix` and `range` take it as it is. */
static void warn_of_left_out(struct kvctl *kvctl, const char *word, uint64_t n_keys)
{
    if (n_keys == 0) {
        return;
    }
    fprintf(kvctl->err,
            "kvctl %s: left out %" PRIu64 " key%s with the prefix \"",
            kvctl->args.command->name,
            n_keys,
            n_keys == 1 ? "" : "s");
    kvctl_print_escaped(kvctl->err, kv_bytes_str(word));
    fputs("\" outside of \"", kvctl->err);
    kvctl_print_escaped(kvctl->err, kv_bytes_str(word));
    fputs("/\": a prefix that ends with a letter or digit gets a slash\n", kvctl->err);
}

/* Counts the keys that begin with the word and lie outside of its path. Returns 0 after a failure:
 * the command does not need them. */
static uint64_t
count_outside(struct kvctl *kvctl, const char *word, const char *path, int64_t at_revision)
{
    const struct kv_get_options options = {
        .at_revision = at_revision, .call = kvctl_call_options(kvctl), .permitted_only = true};
    const struct kv_range_spec all = kvctl_prefix_spec(word);
    const struct kv_range_spec below = kvctl_prefix_spec(path);
    uint64_t n_all, n_below;
    struct kv_error error;

    if (strcmp(word, path) == 0 || kv_count(kvctl->client, &all, &options, &n_all, &error) != 0 ||
        kv_count(kvctl->client, &below, &options, &n_below, &error) != 0) {
        return 0;
    }
    return n_all > n_below ? n_all - n_below : 0;
}

int kvctl_load_path(struct kvctl *kvctl,
                    struct kv_arena *arena,
                    const char *word,
                    int64_t at_revision,
                    struct kvctl_document *document,
                    const char **ret_path)
{
    struct kv_range_spec range = {.kind = KV_RANGE_KEY, .start = kv_bytes_str(word)};
    const char *path = kvctl_path(kvctl, arena, word);
    struct kv_range_spec below = kvctl_prefix_spec(path);
    int code = kvctl_load_range(kvctl, &below, at_revision, document);

    *ret_path = path;
    if (code == KVCTL_OK && document->n_entries == 0 && path != word) {
        code = kvctl_load_range(kvctl, &range, at_revision, document);
        *ret_path = document->n_entries > 0 ? word : path;
    }
    if (code == KVCTL_OK) {
        const uint64_t n_outside = count_outside(kvctl, word, path, document->revision);

        warn_of_left_out(kvctl, word, n_outside - (n_outside > 0 && *ret_path == word));
    }
    return code;
}

int kvctl_load_range(struct kvctl *kvctl,
                     const struct kv_range_spec *range,
                     int64_t at_revision,
                     struct kvctl_document *document)
{
    struct kvctl_source source = kvctl_source_of(kvctl);
    struct kvctl_progress progress;
    struct kv_error error;
    size_t limiters;
    int status;

    kvctl_progress_begin(&progress, kvctl, "keys read");
    progress.range = range;
    source.progress = (struct kv_progress){kvctl_progress_tell, &progress};
    status = kvctl_fetch_range(&source, range, at_revision, document, &limiters, &error);
    kvctl_progress_end(&progress);
    if (status < 0 || kvctl_document_sort(document, &error) < 0) {
        return kvctl_fail(kvctl, &error);
    }
    if (document->moved) {
        fprintf(kvctl->err,
                "kvctl %s: revision %" PRId64
                " was compacted while the keys were read: some of them are of later revisions\n",
                kvctl->args.command->name,
                document->revision);
    }
    /* rollback reads its range twice. */
    if (limiters > 0 && !(at_revision != 0 && kvctl->args.set[KVCTL_BACK_TO])) {
        fprintf(kvctl->err,
                "kvctl %s: left out %zu rate limiter%s: their state cannot be saved or restored\n",
                kvctl->args.command->name,
                limiters,
                limiters == 1 ? "" : "s");
    }
    return KVCTL_OK;
}

int kvctl_notation(struct kvctl *kvctl, enum kvctl_notation *ret_notation)
{
    const char *format = kvctl->args.strings[KVCTL_NOTATION];

    *ret_notation = kvctl->args.format == KVCTL_JSON ? KVCTL_JSON_TEXT : KVCTL_YAML;
    if (!format ||
        (kvctl_parse_notation(format, ret_notation) && *ret_notation <= KVCTL_JSON_TEXT)) {
        return KVCTL_OK;
    }
    return kvctl_usage(kvctl, "--format must be json or yaml, not \"%.100s\"", format);
}

/* ---------------------------------------------------------------- export */

int kvctl_run_export(struct kvctl *kvctl)
{
    const char *word = kvctl->args.n_arguments ? kvctl->args.arguments[0] : "";
    struct kv_arena arena;
    struct kvctl_document document = {.arena = &arena};
    enum kvctl_notation notation;
    struct kv_error error;
    const char *path;
    int code;

    if (kvctl->args.set[KVCTL_AS_LINES]) {
        return kvctl_export_lines(kvctl);
    }
    code = kvctl_notation(kvctl, &notation);

    if (code != KVCTL_OK) {
        return code;
    }
    kv_arena_init(&arena, KVCTL_DOCUMENT_BYTES_MAX);
    code = kvctl_load_path(kvctl, &arena, word, kvctl->args.numbers[KVCTL_AT], &document, &path);
    /* kvctl_main sees to what cannot be written. */
    if (code == KVCTL_OK && kvctl_document_write(&document, notation, kvctl->out, &error) < 0 &&
        error.status != KV_IO) {
        code = kvctl_local_fault(kvctl, &error);
    }
    kv_arena_deinit(&arena);
    return code;
}

/* ---------------------------------------------------------------- import */

/* Leaves the keys that begin with the prefix, or, when there is none, the key that is called so.
 * Returns how many others began with the word. */
static size_t keep_prefix(struct kvctl_document *document, const char *path, const char *word)
{
    struct kv_bytes prefix = kv_bytes_str(path);
    size_t n = 0, n_of_word = 0;

    for (size_t i = 0; i < document->n_entries; i++) {
        n_of_word += kvctl_has_prefix(document->entries[i].key, kv_bytes_str(word));
        if (kvctl_has_prefix(document->entries[i].key, prefix)) {
            document->entries[n++] = document->entries[i];
        }
    }
    for (size_t i = 0; i < document->n_entries && n == 0; i++) {
        if (kvctl_bytes_equal(document->entries[i].key, kv_bytes_str(word))) {
            document->entries[n++] = document->entries[i];
        }
    }
    document->n_entries = n;
    return n_of_word - n;
}

/* The index of an option's value among its words; KVCTL_USAGE, said. */
static int take_choice(struct kvctl *kvctl,
                       enum kvctl_option_id option,
                       const char *const *words,
                       const char *wanted,
                       int *ret_choice)
{
    const char *value = kvctl->args.strings[option];

    *ret_choice = 0;
    while (value && words[*ret_choice] && strcasecmp(words[*ret_choice], value) != 0) {
        (*ret_choice)++;
    }
    return words[*ret_choice] ? KVCTL_OK : kvctl_usage(kvctl, "%s, not \"%.100s\"", wanted, value);
}

/* How the options say that the file is read. */
static int read_options(struct kvctl *kvctl, struct kv_arena *arena, struct kvctl_reading *reading)
{
    static const char *const lists[] = {"list", "set", "json", "comma", "paths", NULL};
    static const char *const nulls[] = {"error", "empty", "skip", NULL};
    const char *const *strings = kvctl->args.strings;
    int choice;
    int code;

    if (strings[KVCTL_NOTATION] &&
        !kvctl_parse_notation(strings[KVCTL_NOTATION], &reading->notation)) {
        return kvctl_usage(
            kvctl,
            "--format must be yaml, json, env, ini, properties, toml, consul or etcd, "
            "not \"%.100s\"",
            strings[KVCTL_NOTATION]);
    }
    code = take_choice(
        kvctl, KVCTL_LISTS, lists, "--lists must be list, set, json, comma or paths", &choice);
    reading->lists = (enum kvctl_lists)choice;
    if (code == KVCTL_OK) {
        code =
            take_choice(kvctl, KVCTL_NULLS, nulls, "--null must be error, empty or skip", &choice);
        reading->nulls = (enum kvctl_nulls)choice;
    }
    if (code == KVCTL_OK && strings[KVCTL_INTO]) {
        reading->into = kv_bytes_str(kvctl_path(kvctl, arena, strings[KVCTL_INTO]));
    }
    return code;
}

static int read_document(struct kvctl *kvctl, const char *path, struct kvctl_document *document)
{
    const char *name = kvctl->args.arguments[0];
    const char *prefix = kvctl->args.strings[KVCTL_PREFIX];
    struct kvctl_reading reading = {
        .file = strcmp(name, "-") == 0 ? "standard input" : name,
        .notation = KVCTL_ANY_NOTATION,
    };
    struct kv_error error;
    struct kv_buf buf;
    int code = read_options(kvctl, document->arena, &reading);
    int status;

    if (code != KVCTL_OK) {
        return code;
    }
    if (kvctl->in_shell && strcmp(name, "-") == 0) {
        return kvctl_usage(kvctl, "import needs a FILE in a shell, not standard input");
    }
    kv_buf_init(&buf, KVCTL_FILE_BYTES_MAX);
    status = kvctl_file_read(name, &buf, &error);
    if (status == 0) {
        status = kvctl_document_read(document, &reading, kv_bytes_of(buf.data, buf.size), &error);
    }
    kv_buf_deinit(&buf);
    if (status < 0) {
        return kvctl_document_fault(kvctl, document, &error);
    }
    kvctl_tell_notes(kvctl, document, true);
    if (prefix) {
        warn_of_left_out(kvctl, prefix, keep_prefix(document, path, prefix));
    }
    return KVCTL_OK;
}

/* A file without a key of the scope is the wrong file, or not yet written: it deletes nothing. */
static int check_empty(struct kvctl *kvctl,
                       const struct kvctl_document *wanted,
                       const char *path,
                       bool delete_missing)
{
    struct kv_bytes scope = kv_bytes_str(path);
    bool part = kvctl->args.strings[KVCTL_PREFIX] != NULL;
    bool found = false;

    for (size_t i = 0; i < wanted->n_entries && !found; i++) {
        found = kvctl_has_prefix(wanted->entries[i].key, scope);
    }
    if (found || (!delete_missing && wanted->n_entries > 0)) {
        return KVCTL_OK;
    }
    fprintf(kvctl->err,
            "kvctl import: %.200s has no key%s%.200s%s%s\n",
            wanted->file,
            part ? " below " : "",
            part ? path : "",
            delete_missing ? ": nothing was deleted" : "",
            part ? " (--into P puts the file's keys below P)" : "");
    return delete_missing ? KVCTL_USAGE : KVCTL_OK;
}

/* What is in the cluster of that: with --delete-missing the whole prefix, else the file's keys. */
static int read_present(struct kvctl *kvctl,
                        const struct kv_range_spec *scope,
                        const struct kvctl_document *wanted,
                        struct kvctl_document *present)
{
    struct kvctl_source source = kvctl_source_of(kvctl);
    struct kvctl_progress progress;
    struct kv_error error;
    int status;

    if (scope) {
        return kvctl_load_range(kvctl, scope, 0, present);
    }
    kvctl_progress_begin(&progress, kvctl, "keys compared");
    progress.total = wanted->n_entries;
    source.progress = (struct kv_progress){kvctl_progress_tell, &progress};
    status = kvctl_fetch_keys(&source, wanted, 0, present, &error);
    kvctl_progress_end(&progress);
    return status < 0 || kvctl_document_sort(present, &error) < 0 ? kvctl_fail(kvctl, &error)
                                                                  : KVCTL_OK;
}

static int run_diff(struct kvctl *kvctl,
                    const struct kv_range_spec *scope,
                    const struct kvctl_document *from,
                    const struct kvctl_document *to,
                    bool may_split,
                    const char *too_large)
{
    struct kvctl_source source = kvctl_source_of(kvctl);
    struct kvctl_diff diff;
    struct kvctl_plan plan = {
        .kvctl = kvctl,
        .source = &source,
        .diff = &diff,
        .revision = from->revision,
        .scope = scope,
        .too_large = too_large,
        .may_split = may_split,
    };
    struct kv_error error;

    if (kvctl_diff_make(from->arena, from, to, scope != NULL, &diff, &error) < 0) {
        return kvctl_local_fault(kvctl, &error);
    }
    kvctl_warn_of_leased(kvctl, kvctl_diff_skip_leased(&diff));
    return kvctl_plan_run(&plan);
}

/* The path that is made as the file says: --prefix, --into, or "" for all. */
static int select_path(struct kvctl *kvctl, struct kv_arena *arena, const char **ret_path)
{
    const bool *set = kvctl->args.set;
    const char *prefix = kvctl->args.strings[KVCTL_PREFIX];
    const char *into = kvctl->args.strings[KVCTL_INTO];

    /* An empty one is a variable of a script that is not set. */
    if (set[KVCTL_DELETE_MISSING] && !(prefix && prefix[0]) && !(into && into[0]) &&
        !set[KVCTL_ALL]) {
        return kvctl_usage(kvctl,
                           "import --delete-missing needs --prefix P, or --all to delete every key "
                           "of the cluster that is not in the file");
    }
    if (prefix && into) {
        return kvctl_usage(
            kvctl,
            "import takes one of --prefix P, which selects a part of the file, and --into P, which "
            "puts its keys below P");
    }
    *ret_path = kvctl_path(kvctl, arena, prefix ? prefix : into ? into : "");
    return KVCTL_OK;
}

static int refuse_raise(struct kvctl *kvctl)
{
    return kvctl_usage(
        kvctl,
        "--raise-revision needs --from-etcd, or a file of etcdctl get -w json with its revision");
}

/* The clients of the source do not use keys that --into has renamed. */
static int raise_for_file(struct kvctl *kvctl, const struct kvctl_document *wanted)
{
    const bool *set = kvctl->args.set;
    struct kv_error error;

    if (wanted->etcd_revision <= 0) {
        return set[KVCTL_RAISE_REVISION] ? refuse_raise(kvctl) : KVCTL_OK;
    }
    if (set[KVCTL_DRY_RUN] || (set[KVCTL_INTO] && !set[KVCTL_RAISE_REVISION])) {
        return KVCTL_OK;
    }
    return kvctl_raise_revision(kvctl, wanted->etcd_revision, &error) < 0
               ? kvctl_fail(kvctl, &error)
               : KVCTL_OK;
}

static void warn_of_eviction(struct kvctl *kvctl, const struct kvctl_document *wanted)
{
    struct kvctl_exposure exposure = {.kvctl = kvctl};

    /* In the other databases, only the keys that clients of Redis write are evicted. */
    if (kvctl->database && kvctl->database->number > 0) {
        return;
    }
    for (size_t i = 0; i < wanted->n_entries; i++) {
        const struct kv_bytes key = wanted->entries[i].key;

        kvctl_exposure_add(&exposure, kv_slice_of(key.data, key.size));
    }
    kvctl_exposure_warn_of_eviction(&exposure);
    kvctl_exposure_deinit(&exposure);
}

int kvctl_run_import(struct kvctl *kvctl)
{
    bool whole = kvctl->args.set[KVCTL_DELETE_MISSING];
    bool atomic = kvctl->args.set[KVCTL_ATOMIC];
    struct kv_arena arena;
    struct kvctl_document wanted = {.arena = &arena};
    struct kvctl_document present = {.arena = &arena};
    struct kv_range_spec scope;
    const char *path = "";
    int code;

    if (kvctl_is_move(&kvctl->args)) {
        return kvctl_run_move(kvctl);
    }
    if (kvctl->args.n_arguments == 0) {
        return kvctl_usage(
            kvctl, "usage: kvctl import %s (0 arguments given)", kvctl->args.command->arguments);
    }
    if (kvctl->args.set[KVCTL_AS_LINES]) {
        return kvctl->args.set[KVCTL_RAISE_REVISION] ? refuse_raise(kvctl)
                                                     : kvctl_import_lines(kvctl);
    }
    kv_arena_init(&arena, KVCTL_DOCUMENT_BYTES_MAX);
    code = select_path(kvctl, &arena, &path);
    if (code == KVCTL_OK) {
        code = read_document(kvctl, path, &wanted);
    }
    if (code == KVCTL_OK) {
        code = check_empty(kvctl, &wanted, path, whole);
    }
    if (code == KVCTL_OK) {
        code = raise_for_file(kvctl, &wanted);
    }
    if (code == KVCTL_OK) {
        scope = kvctl_prefix_spec(path);
        code = read_present(kvctl, whole ? &scope : NULL, &wanted, &present);
    }
    if (code == KVCTL_OK) {
        code = run_diff(kvctl,
                        whole ? &scope : NULL,
                        &present,
                        &wanted,
                        !atomic,
                        "import without --atomic, or import the file in parts with --prefix P");
    }
    if (code == KVCTL_OK) {
        warn_of_eviction(kvctl, &wanted);
    }
    kv_arena_deinit(&arena);
    return code;
}

/* ---------------------------------------------------------------- rollback */

/* KEY, PREFIX that ends with a slash, --prefix P, or --all. */
static int
select_scope(struct kvctl *kvctl, struct kv_arena *arena, struct kv_range_spec *ret_scope)
{
    const char *prefix = kvctl->args.strings[KVCTL_PREFIX];
    const char *key = kvctl->args.n_arguments ? kvctl->args.arguments[0] : NULL;
    const char *given = prefix ? prefix : key;
    bool all = kvctl->args.set[KVCTL_ALL];

    /* An empty one is a variable of a script that is not set. */
    if ((prefix && key) || all == (given && given[0])) {
        return kvctl_usage(kvctl,
                           "rollback needs a KEY, a PREFIX/ that ends with a slash, --prefix P, or "
                           "--all for all keys");
    }
    if (!kvctl->args.set[KVCTL_BACK_TO] || kvctl->args.numbers[KVCTL_BACK_TO] < 1) {
        return kvctl_usage(kvctl,
                           "rollback needs --to REVISION, or a time such as --to 10m; kvctl "
                           "history KEY lists the revisions of a key");
    }
    *ret_scope = kvctl_prefix_spec(all ? "" : prefix ? kvctl_path(kvctl, arena, prefix) : key);
    if (key && key[0] && key[strlen(key) - 1] != '/') {
        ret_scope->kind = KV_RANGE_KEY;
    }
    return KVCTL_OK;
}

/* What the scope has now, and had then. */
static int load_both(struct kvctl *kvctl,
                     const struct kv_range_spec *scope,
                     struct kvctl_document *past,
                     struct kvctl_document *present)
{
    int code = kvctl_load_range(kvctl, scope, kvctl->args.numbers[KVCTL_BACK_TO], past);

    return code == KVCTL_OK ? kvctl_load_range(kvctl, scope, 0, present) : code;
}

int kvctl_run_rollback(struct kvctl *kvctl)
{
    const char *prefix = kvctl->args.strings[KVCTL_PREFIX];
    struct kv_arena arena;
    struct kvctl_document present = {.arena = &arena};
    struct kvctl_document past = {.arena = &arena};
    struct kv_range_spec scope;
    int code;

    kv_arena_init(&arena, KVCTL_DOCUMENT_BYTES_MAX);
    code = select_scope(kvctl, &arena, &scope);
    if (code == KVCTL_OK) {
        code = load_both(kvctl, &scope, &past, &present);
    }
    /* A path that was given without its slash. */
    if (code == KVCTL_OK && past.n_entries + present.n_entries == 0 && scope.kind == KV_RANGE_KEY &&
        kvctl_is_path(scope.start)) {
        scope = kvctl_prefix_spec(kvctl_path(kvctl, &arena, kvctl->args.arguments[0]));
        code = load_both(kvctl, &scope, &past, &present);
    }
    if (code == KVCTL_OK && prefix) {
        warn_of_left_out(
            kvctl,
            prefix,
            count_outside(kvctl, prefix, kvctl_path(kvctl, &arena, prefix), past.revision));
    }
    if (code == KVCTL_OK) {
        code = kvctl_plan_deadlines(kvctl, &past, &present);
    }
    if (code == KVCTL_OK) {
        code = run_diff(kvctl,
                        &scope,
                        &present,
                        &past,
                        !kvctl->args.set[KVCTL_ATOMIC],
                        "roll back without --atomic, or in parts with longer prefixes");
    }
    kv_arena_deinit(&arena);
    return code;
}
