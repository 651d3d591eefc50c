/* kvctl's commands on ranges: range, ls, keys, scan, count, del. */
#include "client/kvctl/cli/database/database.h"
#include "client/kvctl/cli/progress.h"
#include "client/kvctl/config/config.h"
#include "client/kvctl/data/data.h"
#include "client/lib/blocking.h"
#include "client/lib/commands/ranges.h"
#include "common/limits.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <kv/keys.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

/* A range that is shown. The whole of it is asked for first: only a refusal tells that the result
 * is a part, and that the cluster knows permitted_only. */
struct listing {
    const struct kv_range_spec *spec;
    const char *pattern;     /* that the keys match; NULL: all do */
    struct kv_error refusal; /* status 0: none */
    enum kv_range_order order;
    struct kvctl_out out; /* of the rows */
};

static bool is_partial(const struct listing *listing)
{
    return listing->refusal.status != 0;
}

/* Says whether the request is to be sent again, for the keys that the user may read. */
static bool narrow(struct listing *listing, int status, const struct kv_error *error)
{
    if (status != KV_PERMISSION || is_partial(listing)) {
        return false;
    }
    listing->refusal = *error;
    return true;
}

/* An empty result would pass for an empty range, so a range that was named stays refused. */
int kvctl_tell_partial(struct kvctl *kvctl,
                       const struct kv_range_spec *spec,
                       const struct kv_error *refusal,
                       uint64_t count)
{
    if (refusal->status != 0 && count == 0 && spec->kind != KV_RANGE_ALL) {
        return kvctl_fail(kvctl, refusal);
    }
    if (refusal->status != 0) {
        fflush(kvctl->out);
        fprintf(kvctl->err,
                "kvctl %s: only the keys that the user may read (kvctl whoami)\n",
                kvctl->args.command->name);
    }
    return KVCTL_OK;
}

/* Ends the object of a listing. A revision of 0 is left out. */
static void end_object(struct kvctl_out *out, const struct listing *listing, int64_t revision)
{
    kvctl_out_show(out, KVCTL_IN_JSON);
    if (revision != 0) {
        kvctl_out_i64(out, "revision", revision);
    }
    if (is_partial(listing)) {
        kvctl_out_bool(out, "partial", true);
    }
    kvctl_out_end(out);
}

static int
show_count(struct kvctl *kvctl, const struct listing *listing, uint64_t count, int64_t revision)
{
    const int code = kvctl_tell_partial(kvctl, listing->spec, &listing->refusal, count);
    struct kvctl_out out = kvctl_out_of(kvctl);

    if (code == KVCTL_OK) {
        kvctl_out_begin(&out, NULL);
        kvctl_out_u64(&out, "count", count);
        end_object(&out, listing, revision);
    }
    return code;
}

/* Counts in pieces if the server cannot do it at once. The revision is only printed. */
static int count_range(struct kvctl *kvctl, struct listing *listing, int64_t revision)
{
    struct kv_get_options options = {
        .at_revision = kvctl->args.numbers[KVCTL_AT],
        .call = kvctl_call_options(kvctl),
    };
    struct kvctl_progress progress;
    struct kv_error error;
    uint64_t count = 0;
    int status;

    kvctl_progress_begin(&progress, kvctl, "keys counted");
    do {
        options.permitted_only = is_partial(listing);
        status = kv_count_range(kvctl->client,
                                listing->spec,
                                &options,
                                &(struct kv_progress){kvctl_progress_tell, &progress},
                                &count,
                                &error);
    } while (narrow(listing, status, &error));
    kvctl_progress_end(&progress);
    return status < 0 ? kvctl_fail(kvctl, &error) : show_count(kvctl, listing, count, revision);
}

/* One request gives the count and its revision. */
static int count_now(struct kvctl *kvctl, struct listing *listing)
{
    const struct kv_call_options options = kvctl_call_options(kvctl);
    Kv__Request request = KV__REQUEST__INIT;
    Kv__Count command = KV__COUNT__INIT;
    struct kv_error error;
    Kv__KeyRange range;
    Kv__Reply *reply;
    int status = kv_range_to_proto(listing->spec, &range, &error);
    int code;

    command.range = &range;
    request.command_case = KV__REQUEST__COMMAND_COUNT;
    request.count = &command;
    status = status ? status : kvctl_ask(kvctl->client, &request, &options, &reply, &error);
    if (status != 0) {
        return narrow(listing, status, &error) ? count_range(kvctl, listing, 0)
                                               : kvctl_fail(kvctl, &error);
    }
    code = show_count(kvctl, listing, reply->count->count, reply->revision);
    kv_reply_free(reply);
    return code;
}

int kvctl_run_count(struct kvctl *kvctl)
{
    const struct kvctl_source source = kvctl_source_of(kvctl);
    struct kv_range_spec spec;
    struct listing listing = {.spec = &spec};
    struct kv_error error;
    int64_t revision = 0;
    const int code = kvctl_select_range(kvctl, &kvctl->args, &spec);

    if (code != KVCTL_OK || !kvctl->args.set[KVCTL_AT]) {
        return code ? code : count_now(kvctl, &listing);
    }
    if (kvctl->args.format == KVCTL_JSON && kvctl_fetch_revision(&source, &revision, &error) < 0) {
        return kvctl_fail(kvctl, &error);
    }
    return count_range(kvctl, &listing, revision);
}

/* The list begins with its first row, so that a failure before it prints nothing. */
static void begin_rows(struct kvctl_out *out)
{
    if (out->depth == 0) {
        kvctl_out_begin(out, NULL);
        kvctl_out_begin_list(out, "kvs");
    }
}

static void print_row(const struct kvctl *kvctl,
                      struct kvctl_out *out,
                      const struct kv_pair *pair,
                      bool keys_only)
{
    begin_rows(out);
    if (out->format == KVCTL_JSON) {
        kvctl_out_pair(out, NULL, pair, keys_only);
        return;
    }
    kvctl_out_begin(out, NULL);
    if (keys_only || out->format != KVCTL_VALUE) {
        kvctl_out_stored_key(out, "key", pair->key);
    }
    if (kvctl->in_table) {
        kvctl_out_string(out, "type", kv_type_name(pair->type));
        kvctl_out_i64(out, "revision", pair->mod_revision);
    }
    if (!keys_only) {
        kvctl_out_pair(out, "value", pair, false);
    }
    kvctl_out_end(out);
}

/* The next row, 0 or an error. A long reading may outlive the history that its revision needs:
 * unless
 * --at asks for one moment, it goes on in the present after its last key, and says so. */
static int next_row(struct kvctl *kvctl,
                    struct kv_range_iterator *iterator,
                    struct kv_pair *ret_pair,
                    struct kv_error *ret_error)
{
    int64_t revision = kv_range_revision(iterator);
    int status = kv_range_next(iterator, ret_pair, ret_error);

    if (status == KV_COMPACTED && kv_range_move_on(iterator)) {
        fprintf(kvctl->err,
                "kvctl %s: revision %" PRId64
                " was compacted while the keys were read: the rest is of later revisions\n",
                kvctl->args.command->name,
                revision);
        status = kv_range_next(iterator, ret_pair, ret_error);
    }
    return status;
}

static bool matches(const char *pattern, struct kv_bytes key)
{
    char text[KV_LONG_KEY_BYTES_MAX + 1];

    if (key.size > KV_LONG_KEY_BYTES_MAX) {
        return false;
    }
    /* A zero byte would end the text; like its stand-in it matches wildcards. */
    for (size_t i = 0; i < key.size; i++) {
        const char byte = ((const char *)key.data)[i];

        text[i] = (char)(byte ? byte : '\1');
    }
    text[key.size] = '\0';
    return fnmatch(pattern, text, 0) == 0;
}

/* Prints the rows. Returns 0 or an error; 1: the output has failed. */
static int print_rows(struct kvctl *kvctl,
                      struct listing *listing,
                      bool keys_only,
                      uint64_t *ret_count,
                      int64_t *ret_revision,
                      struct kv_error *ret_error)
{
    const uint64_t limit = (uint64_t)kvctl->args.numbers[KVCTL_LIMIT];
    struct kv_range_options options = {
        .limit = listing->pattern ? 0 : limit,
        .descending = kvctl->args.set[KVCTL_DESC],
        .keys_only = keys_only,
        .at_revision = kvctl->args.numbers[KVCTL_AT],
        .call = kvctl_call_options(kvctl),
        .permitted_only = is_partial(listing),
        .order = listing->order,
    };
    /* What is printed there shows the progress as well. */
    const bool in_sight = kvctl->in_table || isatty(fileno(kvctl->out));
    struct kv_range_iterator *iterator;
    struct kvctl_progress progress;
    struct kv_pair pair;
    int64_t revision = 0;
    uint64_t count = 0;
    int status = kv_range(kvctl->client, listing->spec, &options, &iterator, ret_error);

    if (status < 0) {
        return status;
    }
    kvctl_progress_begin(&progress, kvctl, "keys read");
    progress.total = options.limit;
    progress.range = options.limit || listing->pattern ? NULL : listing->spec;
    while ((status = next_row(kvctl, iterator, &pair, ret_error)) == 1) {
        revision = revision ? revision : kv_range_revision(iterator);
        if (listing->pattern && !matches(listing->pattern, pair.key)) {
            continue;
        }
        print_row(kvctl, &listing->out, &pair, keys_only);
        if (++count == limit) {
            status = 0;
            break;
        }
        if (!in_sight) {
            kvctl_progress_tell(&progress, count);
        }
        if (ferror(kvctl->out)) {
            /* The reader has what it wants (head), or the disk is full: kvctl_main says so. */
            break;
        }
    }
    kvctl_progress_end(&progress);
    *ret_count = count;
    /* The first one: a watch from there on misses nothing. */
    *ret_revision = revision ? revision : kv_range_revision(iterator);
    kv_range_close(iterator);
    return status;
}

/* --sort-by; KVCTL_OK or KVCTL_USAGE. */
static int select_order(struct kvctl *kvctl, enum kv_range_order *ret_order)
{
    static const char *const names[] = {[KV_ORDER_KEY] = "key",
                                        [KV_ORDER_VERSION] = "version",
                                        [KV_ORDER_CREATE] = "created",
                                        [KV_ORDER_MOD] = "modified",
                                        [KV_ORDER_VALUE] = "value"};
    const char *name = kvctl->args.set[KVCTL_SORT] ? kvctl->args.strings[KVCTL_SORT] : "key";

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (strcmp(name, names[i]) == 0) {
            *ret_order = (enum kv_range_order)i;
            return KVCTL_OK;
        }
    }
    return kvctl_usage(
        kvctl, "--sort-by takes key, version, created, modified or value, not \"%s\"", name);
}

static int list_range(struct kvctl *kvctl,
                      const struct kv_range_spec *spec,
                      const char *pattern,
                      bool keys_only)
{
    struct listing listing = {.spec = spec, .pattern = pattern, .out = kvctl_out_of(kvctl)};
    struct kv_error error;
    int64_t revision = 0;
    uint64_t count = 0;
    int status;
    int code = select_order(kvctl, &listing.order);

    if (code != KVCTL_OK) {
        return code;
    }
    if (kvctl->args.set[KVCTL_COUNT_ONLY]) {
        return count_range(kvctl, &listing, 0);
    }
    do {
        status = print_rows(kvctl, &listing, keys_only, &count, &revision, &error);
    } while (count == 0 && narrow(&listing, status, &error));
    if (status != 0) {
        return status < 0 ? kvctl_fail(kvctl, &error) : KVCTL_OK;
    }
    code = kvctl_tell_partial(kvctl, spec, &listing.refusal, count);
    if (code == KVCTL_OK && kvctl->args.format == KVCTL_JSON) {
        begin_rows(&listing.out);
        kvctl_out_end_list(&listing.out);
        kvctl_out_u64(&listing.out, "count", count);
        end_object(&listing.out, &listing, revision);
    }
    return code;
}

int kvctl_run_range(struct kvctl *kvctl)
{
    struct kv_range_spec spec;
    const int code = kvctl_select_range(kvctl, &kvctl->args, &spec);

    return code ? code : list_range(kvctl, &spec, NULL, kvctl->args.set[KVCTL_KEYS_ONLY]);
}

int kvctl_run_ls(struct kvctl *kvctl)
{
    struct kv_range_spec spec;
    int code;

    if (kvctl->args.n_arguments == 1) {
        if (kvctl->args.set[KVCTL_PREFIX]) {
            return kvctl_usage(kvctl, "ls takes one prefix: PREFIX or --prefix PREFIX");
        }
        kvctl->args.set[KVCTL_PREFIX] = true;
        kvctl->args.strings[KVCTL_PREFIX] = kvctl->args.arguments[0];
    }
    code = kvctl_select_range(kvctl, &kvctl->args, &spec);
    return code ? code : list_range(kvctl, &spec, NULL, true);
}

/* pattern NULL: all keys. */
static int list_matches(struct kvctl *kvctl, const char *pattern)
{
    const size_t size = pattern ? strcspn(pattern, "*?[\\") : 0;
    const struct kv_range_spec spec = {
        .kind = size > 0 ? KV_RANGE_PREFIX : KV_RANGE_ALL,
        .start = kv_bytes_of(pattern, size),
    };

    return list_range(kvctl, &spec, pattern, true);
}

int kvctl_run_keys(struct kvctl *kvctl)
{
    return list_matches(kvctl, kvctl->args.arguments[0]);
}

int kvctl_run_scan(struct kvctl *kvctl)
{
    if (kvctl->args.n_arguments == 1 && strcmp(kvctl->args.arguments[0], "0") != 0) {
        return kvctl_usage(kvctl,
                           "scan lists all keys at once, so its only cursor is 0: write scan 0 "
                           "MATCH PATTERN, or keys PATTERN");
    }
    return list_matches(kvctl, kvctl->args.strings[KVCTL_PATTERN]);
}

/* ---------------------------------------------------------------- del */

/* 1: a range, 0: keys, -1: neither or both, which is said. */
static int is_ranged(struct kvctl *kvctl, const struct kvctl_args *args)
{
    static const enum kvctl_option_id bounds[] = {KVCTL_PREFIX, KVCTL_FROM, KVCTL_TO};
    const bool *set = args->set;
    bool ranged = set[KVCTL_PREFIX] || set[KVCTL_FROM] || set[KVCTL_TO] || set[KVCTL_ALL];

    if (ranged == (args->n_arguments > 0)) {
        kvctl_usage(kvctl, "del needs keys, or one of --prefix, --from/--to and --all");
        return -1;
    }
    if (ranged && set[KVCTL_PREV]) {
        kvctl_usage(kvctl, "del --prev works with keys, not with a range");
        return -1;
    }
    /* A variable of a script that is not set. */
    for (size_t i = 0; i < sizeof bounds / sizeof bounds[0]; i++) {
        if (set[bounds[i]] && args->strings[bounds[i]][0] == '\0') {
            kvctl_usage(kvctl,
                        "del: --prefix, --from or --to is empty: to delete all keys use --all");
            return -1;
        }
    }
    return ranged;
}

int kvctl_fill_del(struct kvctl_call *call)
{
    Kv__Delete *command = kvctl_begin(call, KV__REQUEST__COMMAND_DELETE);

    switch (is_ranged(call->kvctl, call->args)) {
    case 0:
        command->keys = kvctl_words(call, 0, &command->n_keys);
        command->return_previous = call->args->set[KVCTL_PREV];
        return KVCTL_OK;
    case 1:
        command->n_ranges = 1;
        command->ranges = kvctl_alloc(call, sizeof *command->ranges);
        return kvctl_range_message(call, command->ranges);
    default:
        return KVCTL_USAGE;
    }
}

int kvctl_print_deleted(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__DeleteResult *result = reply->delete_;
    struct kvctl_out *out = kvctl_show_begin(call);

    if (out->format != KVCTL_JSON) {
        out->format = KVCTL_TEXT;
        kvctl_out_u64(out, NULL, result->deleted);
    } else {
        kvctl_out_u64(out, "deleted", result->deleted);
    }
    if (result->n_previous == 0) {
        return kvctl_show_end(call, reply);
    }
    kvctl_out_begin_list(out, "previous");
    for (size_t i = 0; i < result->n_previous; i++) {
        const struct kv_pair pair = kv_pair_of_proto(result->previous[i], 0);

        if (out->format != KVCTL_JSON) {
            kvctl_out_key(out, "key", pair.key);
        }
        kvctl_out_pair(out, NULL, &pair, false);
    }
    return kvctl_show_end_list(call, reply);
}

static int delete_range(struct kvctl *kvctl)
{
    struct kv_call_options options = kvctl_call_options(kvctl);
    struct kvctl_progress progress;
    struct kv_range_spec spec;
    struct kv_error error;
    uint64_t deleted = 0;
    int code = kvctl_select_range(kvctl, &kvctl->args, &spec);
    int status;

    if (code != KVCTL_OK) {
        return code;
    }
    /* A signal ends it between two pieces, so that it can say how many are gone. */
    kvctl_interrupts_begin();
    kvctl_progress_begin(&progress, kvctl, "keys deleted");
    progress.range = &spec;
    progress.range_shrinks = true;
    status = kv_delete_pieces(kvctl->client,
                              &spec,
                              kvctl->args.set[KVCTL_ATOMIC],
                              &options,
                              &(struct kv_progress){kvctl_progress_tell, &progress},
                              &deleted,
                              &error);
    kvctl_progress_end(&progress);
    if (status == 0 || deleted > 0) {
        kvctl_print_number(kvctl, "deleted", deleted);
    }
    code = status < 0 ? kvctl_fail(kvctl, &error) : KVCTL_OK;
    code = status < 0 && kvctl_interrupted() ? kvctl_interrupt_code() : code;
    kvctl_interrupts_end();
    return code;
}

/* A redirected stream or a job in the background is a sign of a script. */
static bool is_interactive(const struct kvctl *kvctl)
{
    return tcgetpgrp(STDIN_FILENO) == getpgrp() && isatty(fileno(kvctl->out)) &&
           isatty(fileno(kvctl->err));
}

static bool confirm_all(struct kvctl *kvctl)
{
    char *answer = NULL;
    size_t size = 0;
    bool agreed = false;

    if (!kvctl->args.set[KVCTL_ALL] || kvctl->args.set[KVCTL_YES] || !is_interactive(kvctl)) {
        return true;
    }
    fputs("Delete all keys of ", kvctl->err);
    if (kvctl->database) {
        fprintf(kvctl->err, "database %u of ", kvctl->database->number);
    }
    fprintf(kvctl->err, "the cluster at %s? [y/N] ", kvctl->endpoints);
    fflush(kvctl->err);
    if (getline(&answer, &size, stdin) > 0) {
        agreed = strcasecmp(answer, "y\n") == 0 || strcasecmp(answer, "yes\n") == 0;
    } else {
        clearerr(stdin);
        fputc('\n', kvctl->err);
    }
    free(answer);
    if (!agreed) {
        fputs("kvctl del: nothing was deleted\n", kvctl->err);
    }
    return agreed;
}

int kvctl_run_del(struct kvctl *kvctl)
{
    switch (is_ranged(kvctl, &kvctl->args)) {
    case 0:
        return kvctl_run_request(kvctl);
    case 1:
        /* In pieces, unless asked for otherwise. */
        return confirm_all(kvctl) ? delete_range(kvctl) : KVCTL_NOT_MET;
    default:
        return KVCTL_USAGE;
    }
}
