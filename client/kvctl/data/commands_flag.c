/* kvctl's commands on feature flags: see kv/flags.h. */
#include "client/kvctl/data/data.h"
#include "common/text/spelling.h"

#include <kv/flags.h>
#include <stdlib.h>
#include <string.h>

#define PREFIX_DEFAULT "flags/"

/* Others may change it at the same time; so often in a row is no chance. */
enum { CHANGE_TRIES = 32 };

/* What is wanted of a flag. */
struct change {
    bool set_enabled;
    bool enabled;
    bool set_rollout;
    unsigned rollout;
};

static const char *prefix_of(const struct kvctl *kvctl)
{
    return kvctl->args.set[KVCTL_PREFIX] ? kvctl->args.strings[KVCTL_PREFIX] : PREFIX_DEFAULT;
}

/* PREFIX NAME, to be freed. */
static char *key_of(struct kvctl *kvctl)
{
    const char *prefix = prefix_of(kvctl);
    const char *name = kvctl->args.arguments[0];
    size_t size = strlen(prefix) + strlen(name) + 1;
    char *key = malloc(size);

    if (key) {
        snprintf(key, size, "%s%s", prefix, name);
    } else {
        fprintf(kvctl->err, "kvctl %s: out of memory\n", kvctl->args.command->name);
    }
    return key;
}

static void show(struct kvctl_out *out, struct kv_bytes name, const struct kv_flag *flag)
{
    char text[KV_FLAG_TEXT_BYTES];

    kv_flags_format(flag, text);
    kvctl_out_begin(out, NULL);
    kvctl_out_label(out, "name", name);
    if (out->format == KVCTL_JSON) {
        kvctl_out_bool(out, "enabled", flag->enabled);
        kvctl_out_number(out, "rollout", "%g", flag->rollout / 100.0);
    } else {
        kvctl_out_string(out, "state", text);
    }
    kvctl_out_end(out);
}

/* ---------------------------------------------------------------- list, check */

static int run_list(struct kvctl *kvctl)
{
    const char *prefix = prefix_of(kvctl);
    struct kv_range_spec range = {.kind = prefix[0] ? KV_RANGE_PREFIX : KV_RANGE_ALL,
                                  .start = kv_bytes_str(prefix)};
    struct kv_range_options options = {.call = kvctl_call_options(kvctl)};
    struct kvctl_out out = kvctl_out_of(kvctl);
    struct kv_range_iterator *iterator;
    struct kv_error error;
    struct kv_pair pair;
    int status;

    if (kv_range(kvctl->client, &range, &options, &iterator, &error) < 0) {
        return kvctl_fail(kvctl, &error);
    }
    kvctl_out_begin_list(&out, NULL);
    while ((status = kv_range_next(iterator, &pair, &error)) == 1) {
        struct kv_bytes name = kv_bytes_of((const char *)pair.key.data + strlen(prefix),
                                           pair.key.size - strlen(prefix));
        struct kv_flag flag;

        if (pair.type == KV_TYPE_STRING && kv_flags_parse(pair.value, &flag)) {
            show(&out, name, &flag);
        } else {
            fputs("kvctl flag list: ", kvctl->err);
            kvctl_print_escaped(kvctl->err, pair.key);
            fputs(" is off: its value is not that of a flag (on, off, on 20%)\n", kvctl->err);
        }
    }
    kvctl_out_end_list(&out);
    kv_range_close(iterator);
    return status < 0 ? kvctl_fail(kvctl, &error) : KVCTL_OK;
}

/* KVCTL_OK with *ret_revision 0 when there is no such flag. */
static int
read_flag(struct kvctl *kvctl, const char *key, struct kv_flag *ret_flag, int64_t *ret_revision)
{
    struct kv_get_options options = {.call = kvctl_call_options(kvctl)};
    struct kv_error error;
    struct kv_pair pair;
    int status = kv_get(kvctl->client, kv_bytes_str(key), &options, &pair, &error);
    int code = KVCTL_OK;

    *ret_revision = 0;
    if (status == KV_NOT_FOUND) {
        *ret_flag = (struct kv_flag){.rollout = KV_FLAG_FULL};
        return KVCTL_OK;
    }
    if (status < 0) {
        return kvctl_fail(kvctl, &error);
    }
    if (kv_flags_parse(pair.value, ret_flag)) {
        *ret_revision = pair.mod_revision;
    } else {
        fprintf(kvctl->err,
                "kvctl %s: the value of %s is not that of a flag (on, off, on 20%%); kvctl flag "
                "set replaces it\n",
                kvctl->args.command->name,
                key);
        code = KVCTL_REFUSED;
    }
    kv_pair_free(&pair);
    return code;
}

static int run_check(struct kvctl *kvctl)
{
    const char *id = kvctl->args.set[KVCTL_FOR] ? kvctl->args.strings[KVCTL_FOR] : "";
    char *key = key_of(kvctl);
    struct kv_flag flag;
    int64_t revision;
    bool on;
    int code = key ? read_flag(kvctl, key, &flag, &revision) : KVCTL_LOCAL;

    free(key);
    if (code != KVCTL_OK) {
        return code;
    }
    on = revision != 0 && kv_flags_decide(&flag, kvctl_argument(kvctl, 0), kv_bytes_str(id));
    if (kvctl->args.format == KVCTL_JSON) {
        struct kvctl_out out = kvctl_out_of(kvctl);

        kvctl_out_begin(&out, NULL);
        kvctl_out_bool(&out, "on", on);
        kvctl_out_bool(&out, "exists", revision != 0);
        kvctl_out_end(&out);
    } else {
        fprintf(kvctl->out, "%s\n", on ? "on" : "off");
    }
    return on ? KVCTL_OK : KVCTL_NOT_MET;
}

/* ---------------------------------------------------------------- changes */

static int write_flag(struct kvctl *kvctl,
                      const char *key,
                      const struct kv_flag *flag,
                      const struct kv_put_options *options)
{
    struct kvctl_out out = kvctl_out_of(kvctl);
    char text[KV_FLAG_TEXT_BYTES];
    struct kv_error error;
    int status;

    kv_flags_format(flag, text);
    status = kv_put(kvctl->client, kv_bytes_str(key), kv_bytes_str(text), options, NULL, &error);
    if (status < 0) {
        return status == KV_CONDITION_FAILED ? -1 : kvctl_fail(kvctl, &error);
    }
    show(&out, kvctl_argument(kvctl, 0), flag);
    return KVCTL_OK;
}

/* Keeps of the flag what the change does not say; done anew when somebody came between. */
static int change_flag(struct kvctl *kvctl, const struct change *change)
{
    struct kv_put_options put = {.condition = KV_PUT_IF_MOD_REVISION,
                                 .call = kvctl_call_options(kvctl)};
    char *key = key_of(kvctl);
    int code = key ? -1 : KVCTL_LOCAL;

    for (int i = 0; i < CHANGE_TRIES && code < 0; i++) {
        struct kv_flag flag;

        code = read_flag(kvctl, key, &flag, &put.mod_revision);
        if (code == KVCTL_OK) {
            flag.enabled = change->set_enabled ? change->enabled : flag.enabled;
            flag.rollout = change->set_rollout ? change->rollout : flag.rollout;
            code = write_flag(kvctl, key, &flag, &put);
        }
    }
    free(key);
    if (code < 0) {
        fprintf(kvctl->err,
                "kvctl %s: other clients kept changing the flag, nothing was changed\n",
                kvctl->args.command->name);
        return KVCTL_UNAVAILABLE;
    }
    return code;
}

static int run_on(struct kvctl *kvctl)
{
    return change_flag(kvctl, &(struct change){.set_enabled = true, .enabled = true});
}

static int run_off(struct kvctl *kvctl)
{
    return change_flag(kvctl, &(struct change){.set_enabled = true});
}

static int wrong_percent(struct kvctl *kvctl, const char *text)
{
    return kvctl_usage(kvctl,
                       "%s: PERCENT must be 0 to 100 with at most two decimals, not \"%.100s\"",
                       kvctl->args.command->name,
                       text);
}

static int run_rollout(struct kvctl *kvctl)
{
    struct change change = {.set_enabled = true, .enabled = true, .set_rollout = true};

    if (!kv_flags_parse_percent(kvctl_argument(kvctl, 1), &change.rollout)) {
        return wrong_percent(kvctl, kvctl->args.arguments[1]);
    }
    return change_flag(kvctl, &change);
}

static int run_set(struct kvctl *kvctl)
{
    struct kv_put_options put = {.call = kvctl_call_options(kvctl)};
    struct kv_flag flag = {.rollout = KV_FLAG_FULL};
    const struct kvctl_args *args = &kvctl->args;
    char *key;
    int code;

    if (kv_parse_truth(args->arguments[1], &flag.enabled) != 0) {
        return kvctl_usage(
            kvctl, "flag set needs on or off after NAME, not \"%.100s\"", args->arguments[1]);
    }
    if (args->n_arguments == 3 &&
        !kv_flags_parse_percent(kvctl_argument(kvctl, 2), &flag.rollout)) {
        return wrong_percent(kvctl, args->arguments[2]);
    }
    key = key_of(kvctl);
    code = key ? write_flag(kvctl, key, &flag, &put) : KVCTL_LOCAL;
    free(key);
    return code;
}

/* ---------------------------------------------------------------- the table */

static const struct kvctl_command flag_commands[] = {
    {.name = "flag list",
     .arguments = "",
     .options = KVCTL_OPTIONS(KVCTL_PREFIX),
     .columns = "FLAG\tSTATE",
     .summary = "list feature flags",
     .details = "A flag is a key below flags/, or below another --prefix.",
     .example = "kvctl flag list",
     .run = run_list},
    {.name = "flag set",
     .arguments = "NAME on|off [PERCENT]",
     .options = KVCTL_OPTIONS(KVCTL_PREFIX),
     .writes = true,
     .summary = "create or change a feature flag",
     .details = "Without PERCENT the flag is on for all ids, or off.",
     .example = "kvctl flag set new-checkout on 20%",
     .run = run_set},
    {.name = "flag on",
     .arguments = "NAME",
     .options = KVCTL_OPTIONS(KVCTL_PREFIX),
     .writes = true,
     .summary = "turn a feature flag on",
     .details = "The flag keeps its percentage. A flag that does not exist is created for all ids.",
     .example = "kvctl flag on new-checkout",
     .run = run_on},
    {.name = "flag off",
     .arguments = "NAME",
     .options = KVCTL_OPTIONS(KVCTL_PREFIX),
     .writes = true,
     .summary = "turn a feature flag off for all ids",
     .details = "The flag keeps its percentage for the next `flag on`.",
     .example = "kvctl flag off new-checkout",
     .run = run_off},
    {.name = "flag rollout",
     .arguments = "NAME PERCENT",
     .options = KVCTL_OPTIONS(KVCTL_PREFIX),
     .writes = true,
     .summary = "turn a feature flag on for a percentage of all ids",
     .details = "Ids that have the flag keep it while the percentage grows.",
     .example = "kvctl flag rollout new-checkout 20%",
     .run = run_rollout},
    {.name = "flag check",
     .arguments = "NAME",
     .options = KVCTL_OPTIONS(KVCTL_PREFIX, KVCTL_FOR),
     .summary = "check whether a feature flag is on",
     .details = "The exit code is 0 if the flag is on, and 2 if it is off or does not exist. --for "
                "names the id.",
     .example = "kvctl flag check new-checkout --for user-42",
     .run = run_check},
};
const struct kvctl_group kvctl_flag_group = KVCTL_GROUP("flags", "feature flags", flag_commands);
