/* Times in place of revisions: --at 10m, rollback --to 2026-12-24T17:15:00Z. */
#include "client/kvctl/cli/cli.h"
#include "client/kvctl/cli/routing.h"
#include "common/format.h"
#include "common/limits.h"
#include "server/backups/folder.h"

#include <inttypes.h>
#include <kv/keys.h>
#include <string.h>

enum {
    UNRESOLVED = -1, /* a revision that each server refuses */
    DATE_BYTES_MAX = 64,
};

static bool parse_date(const char *text, int64_t *ret_unix_ms)
{
    /* A date may lack its seconds, or its whole time of day. */
    static const char *const endings[] = {"", ":00", "T00:00:00"};

    for (size_t i = 0; i < sizeof endings / sizeof endings[0]; i++) {
        char whole[2 * DATE_BYTES_MAX];
        struct kv_moment moment;
        struct kv_error error;

        kv_format(whole, sizeof whole, "%s%s", text, endings[i]);
        if (kv_moment_parse(whole, &moment, &error) == 0 && moment.kind == KV_MOMENT_TIME) {
            *ret_unix_ms = moment.time_ms;
            return moment.time_ms > 0;
        }
    }
    return false;
}

static bool parse_time(const char *text, struct kv_time *ret_time)
{
    int64_t ago_ms;

    *ret_time = (struct kv_time){0};
    if (kvctl_parse_duration_ms(text, &ago_ms)) {
        ret_time->ago_ms = (uint64_t)ago_ms;
        return true;
    }
    return strlen(text) <= DATE_BYTES_MAX && parse_date(text, &ret_time->unix_ms);
}

bool kvctl_parse_past(const char *text, int64_t *ret_revision)
{
    struct kv_time time;

    if (kvctl_parse_number(text, 0, INT64_MAX, ret_revision)) {
        return true;
    }
    *ret_revision = UNRESOLVED;
    return parse_time(text, &time);
}

static enum kvctl_option_id option_of(const struct kvctl_args *args)
{
    return args->set[KVCTL_BACK_TO] ? KVCTL_BACK_TO : KVCTL_AT;
}

bool kvctl_has_time(const struct kvctl_args *args)
{
    return args->numbers[option_of(args)] == UNRESOLVED;
}

/* Returns a key, or the beginning of the keys, that the command reads. */
static const char *first_name(const struct kvctl_args *args)
{
    static const enum kvctl_option_id options[] = {KVCTL_PREFIX, KVCTL_FROM, KVCTL_PATTERN};

    for (size_t i = 0; i < sizeof options / sizeof options[0]; i++) {
        if (args->strings[options[i]]) {
            return args->strings[options[i]];
        }
    }
    return args->n_arguments > 0 ? args->arguments[0] : "";
}

/* export and rollback take a word as a key or as a path. With a slash it may be a home prefix, and
 * then of another shard. */
static bool has_two_shards(struct kvctl *kvctl, const struct kvctl_args *args, const char *name)
{
    const struct kv_range_spec key = {.kind = KV_RANGE_KEY, .start = kv_bytes_str(name)};
    char path[KV_HOME_BYTES_MAX + 1];

    kv_format(path, sizeof path, "%s/", name);
    return (args->set[KVCTL_BACK_TO] || kvctl_has_option(args->command, KVCTL_AS_LINES)) &&
           !kvctl_is_home(kvctl->client, &key) &&
           kvctl_is_home(
               kvctl->client,
               &(struct kv_range_spec){.kind = KV_RANGE_KEY, .start = kv_bytes_str(path)});
}

/* Each shard has its own revisions. A read of the name brings its shard up to date in the map. */
static unsigned find_shard(struct kvctl *kvctl, const char *name)
{
    const struct kv_get_options options = {.call = kvctl_call_options(kvctl)};
    enum kv_type type;
    /* A failure that matters comes again with the command. */
    const int status = kv_type_of(kvctl->client, kv_bytes_str(name), &options, &type, NULL);

    (void)status;
    return kvctl_shard_of(kvctl->client, kv_bytes_str(name));
}

static int fail(struct kvctl *kvctl, const char *text, const struct kv_error *why)
{
    struct kv_error error = *why;

    if (why->status == KV_UNSUPPORTED) {
        kv_error_set(&error,
                     KV_UNSUPPORTED,
                     "the cluster keeps no times, so it cannot find %.64s: give a revision from "
                     "kvctl history KEY. Times need kvd 0.12.0, and kvctl cluster upgrade",
                     text);
    }
    (void)kvctl_fail(kvctl, &error);
    return kvctl_exit_of(error.status, false);
}

int kvctl_resolve_time(struct kvctl *kvctl, struct kvctl_args *args)
{
    const char *text = args->strings[option_of(args)], *name = first_name(args);
    struct kv_call_options options = kvctl_call_options(kvctl);
    struct kv_dated_revision found;
    struct kv_error error;
    struct kv_time time;

    if (!kvctl_has_time(args) || !parse_time(text, &time)) {
        return KVCTL_OK;
    }
    options.shard = find_shard(kvctl, name);
    if (has_two_shards(kvctl, args, name)) {
        return kvctl_usage(kvctl, "with shards, a time needs the slash: write %.100s/", name);
    }
    if (kv_revision_at(kvctl->client, &time, &options, &found, &error) != 0) {
        return fail(kvctl, text, &error);
    }
    if (args->set[KVCTL_BACK_TO] && found.revision == KV_REVISION_FIRST) {
        return kvctl_usage(kvctl,
                           "the cluster was empty at that time, so a rollback would delete all "
                           "these keys: give a later time, or --to 1");
    }
    args->numbers[option_of(args)] = found.revision;
    if (args->set[KVCTL_BACK_TO]) {
        fprintf(kvctl->err,
                "kvctl rollback: %s%s is revision %" PRId64 "%s%s\n",
                text,
                time.ago_ms > 0 ? " ago" : "",
                found.revision,
                found.unix_ms > 0 ? ", written at " : "",
                found.unix_ms > 0 ? kv_time_text(found.unix_ms).text : "");
    }
    return KVCTL_OK;
}
