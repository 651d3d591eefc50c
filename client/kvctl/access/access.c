/* Grants from words and back; users and roles as text. */
#include "client/kvctl/access/access.h"
#include "client/kvctl/cli/request.h"
#include "client/lib/blocking.h"
#include "client/lib/bytes.h"
#include "common/text/spelling.h"
#include "proto/bytes.h"
#include "proto/keyspace.h"

#include <inttypes.h>
#include <string.h>
#include <strings.h>

/* ---------------------------------------------------------------- from words */

int kvctl_check_exclusive(struct kvctl *kvctl, enum kvctl_option_id one, enum kvctl_option_id other)
{
    if (kvctl->args.set[one] && kvctl->args.set[other]) {
        return kvctl_usage(kvctl,
                           "%s takes one of --%s and --%s",
                           kvctl->args.command->name,
                           kvctl_options[one].name,
                           kvctl_options[other].name);
    }
    return KVCTL_OK;
}

int kvctl_read_prefix(struct kvctl *kvctl, ProtobufCBinaryData *ret_prefix)
{
    const struct kvctl_args *args = &kvctl->args;
    const char *prefix = args->n_arguments ? args->arguments[0] : "";

    if ((args->n_arguments > 0) == args->set[KVCTL_ALL] || (args->n_arguments > 0 && !prefix[0])) {
        return kvctl_usage(
            kvctl, "%s needs either a PREFIX that is not empty, or --all", args->command->name);
    }
    *ret_prefix = kv_proto_str(prefix);
    return KVCTL_OK;
}

int kvctl_check_any_option(struct kvctl *kvctl)
{
    const struct kvctl_command *command = kvctl->args.command;

    for (size_t i = 0; i < kvctl_n_options; i++) {
        if (kvctl->args.set[i] && i != KVCTL_ALL && kvctl_has_option(command, i)) {
            return KVCTL_OK;
        }
    }
    return kvctl_usage(kvctl,
                       "%s needs an option that says what to set: see kvctl help %s",
                       command->name,
                       command->name);
}

static int read_right(struct kvctl *kvctl, Kv__Grant *grant)
{
    const char *right = kvctl->args.arguments[1];
    const bool both = strcasecmp(right, "readwrite") == 0;

    grant->topics = kvctl->args.set[KVCTL_TOPICS];
    grant->read = both || strcasecmp(right, "read") == 0;
    grant->write = both || strcasecmp(right, "write") == 0;
    if (!grant->read && !grant->write) {
        return kvctl_usage(kvctl,
                           "%s: the right must be read, write or readwrite, not \"%.100s\"",
                           kvctl->args.command->name,
                           right);
    }
    return KVCTL_OK;
}

static int check_selection(struct kvctl *kvctl)
{
    const struct kvctl_args *args = &kvctl->args;
    const bool *set = args->set;
    const size_t n_keys = args->n_arguments - 2;
    bool has_empty = (set[KVCTL_FROM] && !args->strings[KVCTL_FROM][0]) ||
                     (set[KVCTL_TO] && !args->strings[KVCTL_TO][0]);

    if ((n_keys > 0) + set[KVCTL_PREFIX] + (set[KVCTL_FROM] || set[KVCTL_TO]) + set[KVCTL_ALL] !=
        1) {
        return kvctl_usage(kvctl,
                           "%s needs keys, or one of --prefix P, --from/--to and --all",
                           args->command->name);
    }
    if (n_keys > KV_GRANTS_MAX) {
        return kvctl_usage(
            kvctl, "%s takes at most %u keys: use --prefix", args->command->name, KV_GRANTS_MAX);
    }
    for (size_t i = 0; i < args->n_prefixes; i++) {
        has_empty = has_empty || !args->prefixes[i][0];
    }
    for (size_t i = 2; i < args->n_arguments; i++) {
        has_empty = has_empty || !args->arguments[i][0];
    }
    /* A variable of a script that is not set must not grant everything. */
    if (has_empty) {
        return kvctl_usage(kvctl,
                           "%s: a key, --prefix, --from or --to is empty: for all keys use --all",
                           args->command->name);
    }
    return KVCTL_OK;
}

/* Returns how many ranges the command line names. */
static size_t count_ranges(const struct kvctl_args *args)
{
    return args->n_arguments > 2  ? args->n_arguments - 2
           : args->n_prefixes > 0 ? args->n_prefixes
                                  : 1;
}

static int read_range(struct kvctl *kvctl, size_t i, Kv__KeyRange *ret_range)
{
    const struct kvctl_args *args = &kvctl->args;
    struct kv_range_spec spec;
    struct kv_error error;
    int code = KVCTL_OK;

    if (args->n_arguments > 2) {
        spec = (struct kv_range_spec){.kind = KV_RANGE_KEY, .start = kvctl_argument(kvctl, 2 + i)};
    } else if (args->n_prefixes > 0) {
        spec = (struct kv_range_spec){.kind = KV_RANGE_PREFIX,
                                      .start = kv_bytes_str(args->prefixes[i])};
    } else {
        code = kvctl_select_range(kvctl, args, &spec);
    }
    if (code == KVCTL_OK && kv_range_to_proto(&spec, ret_range, &error) < 0) {
        code = kvctl_usage(kvctl, "%s", error.message);
    }
    return code;
}

static void note_likely_prefixes(struct kvctl *kvctl)
{
    for (size_t i = 2; i < kvctl->args.n_arguments; i++) {
        const char *key = kvctl->args.arguments[i];

        if (strchr("/:*", key[strlen(key) - 1])) {
            fprintf(kvctl->err, "kvctl %s: ", kvctl->args.command->name);
            kvctl_print_word(kvctl, kvctl->err, kv_bytes_str(key));
            fputs(" is one name; for all that begin with P use --prefix P\n", kvctl->err);
        }
    }
}

int kvctl_read_grants(struct kvctl *kvctl, bool revokes, struct kvctl_grants *ret_grants)
{
    const size_t n = count_ranges(&kvctl->args);
    Kv__GrantChange *change = &ret_grants->change;
    Kv__Grant grant = KV__GRANT__INIT;
    int code = read_right(kvctl, &grant);

    code = code ? code : check_selection(kvctl);
    for (size_t i = 0; i < n && code == KVCTL_OK; i++) {
        grant.range = &ret_grants->ranges[i];
        ret_grants->grants[i] = grant;
        ret_grants->pointers[i] = &ret_grants->grants[i];
        code = read_range(kvctl, i, grant.range);
    }
    if (code != KVCTL_OK) {
        return code;
    }
    kv__grant_change__init(change);
    if (revokes) {
        change->revoke = ret_grants->pointers;
        change->n_revoke = n;
    } else {
        change->grant = ret_grants->pointers;
        change->n_grant = n;
        note_likely_prefixes(kvctl);
    }
    return KVCTL_OK;
}

/* ---------------------------------------------------------------- grants */

const char *kvctl_mode_name(Kv__AuthMode mode)
{
    static const char *const names[] = {"off", "trial", "on"};

    return (size_t)mode < sizeof names / sizeof names[0] ? names[mode] : "unknown";
}

void kvctl_print_word(const struct kvctl *kvctl, FILE *out, struct kv_bytes word)
{
    const uint8_t *bytes = word.data;
    struct kv_slice name = kv_slice_of(word.data, word.size);
    bool is_plain = word.size > 0;

    /* A key of a database has a zero byte, so it cannot be typed in any form. */
    if (kvctl_shows_names(kvctl) && kv_keyspace_split(&name) > 0) {
        kvctl_print_key(out, word, true);
        return;
    }
    if (!kvctl->in_shell) {
        kvctl_quote_for_bash(out, word);
        return;
    }
    for (size_t i = 0; i < word.size; i++) {
        is_plain = is_plain && bytes[i] > ' ' && bytes[i] <= '~' && !strchr("\"'\\#", bytes[i]);
    }
    fputs(is_plain ? "" : "\"", out);
    for (size_t i = 0; i < word.size; i++) {
        const bool stays = bytes[i] >= ' ' && bytes[i] <= '~' && !strchr("\"\\", bytes[i]);

        fprintf(out, stays ? "%c" : "\\x%02x", bytes[i]);
    }
    fputs(is_plain ? "" : "\"", out);
}

static void
print_part(const struct kvctl *kvctl, FILE *out, const char *before, ProtobufCBinaryData word)
{
    fputs(before, out);
    kvctl_print_word(kvctl, out, kv_bytes_of_proto(word));
}

static const char *right_name(const Kv__Grant *grant)
{
    return grant->read && grant->write ? "readwrite" : grant->write ? "write" : "read";
}

static const Kv__KeyRange *range_of(const Kv__Grant *grant)
{
    static const Kv__KeyRange none = KV__KEY_RANGE__INIT;

    return grant->range ? grant->range : &none;
}

void kvctl_print_grant(const struct kvctl *kvctl, FILE *out, const Kv__Grant *grant)
{
    const Kv__KeyRange *range = range_of(grant);
    const uint8_t first = range->start.len > 0 ? range->start.data[0] : '\0';

    fprintf(out, "%s%s", right_name(grant), grant->topics ? " --topics" : "");
    if (range->special == KV__KEY_RANGE__SPECIAL__ALL) {
        fputs(" --all", out);
    } else if (range->special == KV__KEY_RANGE__SPECIAL__PREFIX) {
        print_part(kvctl, out, " --prefix ", range->start);
    } else if (range->special == KV__KEY_RANGE__SPECIAL__FROM_KEY) {
        print_part(kvctl, out, " --from ", range->start);
    } else if (range->end.len == 0) {
        /* A long dash begins with 0xe2. */
        print_part(kvctl, out, first == '-' || first == 0xe2 ? " -- " : " ", range->start);
    } else {
        /* --to alone begins at the least key, a zero byte. */
        if (range->start.len > 1 || first != '\0') {
            print_part(kvctl, out, " --from ", range->start);
        }
        print_part(kvctl, out, " --to ", range->end);
    }
}

static void write_grant(struct kvctl_out *out, const Kv__Grant *grant)
{
    const Kv__KeyRange *range = range_of(grant);
    const bool is_key = range->special == KV__KEY_RANGE__SPECIAL__NONE && range->end.len == 0;
    const bool is_prefix = range->special == KV__KEY_RANGE__SPECIAL__PREFIX;

    kvctl_out_begin(out, NULL);
    kvctl_out_bool(out, "read", grant->read);
    kvctl_out_bool(out, "write", grant->write);
    kvctl_out_bool(out, "topics", grant->topics);
    if (range->special == KV__KEY_RANGE__SPECIAL__ALL) {
        kvctl_out_bool(out, "all", true);
    } else {
        kvctl_out_key(out,
                      is_key      ? "key"
                      : is_prefix ? "prefix"
                                  : "from",
                      kv_bytes_of_proto(range->start));
    }
    if (range->end.len > 0) {
        kvctl_out_key(out, "to", kv_bytes_of_proto(range->end));
    }
    kvctl_out_end(out);
}

/* Ends the line or the object of a user or role. */
static void end_with_grants(const struct kvctl *kvctl,
                            struct kvctl_out *out,
                            Kv__Grant *const *grants,
                            size_t n)
{
    kvctl_out_prose(out, "\n");
    kvctl_out_begin_list(out, "grants");
    for (size_t i = 0; i < n; i++) {
        if (out->format == KVCTL_JSON) {
            write_grant(out, grants[i]);
        } else if (out->format == KVCTL_TEXT) {
            fputs("  ", out->file);
            kvctl_print_grant(kvctl, out->file, grants[i]);
            fputc('\n', out->file);
        }
    }
    kvctl_out_end_list(out);
    kvctl_out_end(out);
}

/* ---------------------------------------------------------------- users and roles */

static void write_user(struct kvctl_out *out, const Kv__User *user, const Kv__UserLimits *limits)
{
    kvctl_out_string(out, "name", user->name);
    kvctl_out_show(out, KVCTL_IN_JSON);
    kvctl_out_u64(out, "id", user->id);
    kvctl_out_bool(out, "enabled", user->enabled);
    kvctl_out_bool(out, "password", user->has_password);
    kvctl_out_bool(out, "certificate", user->by_certificate);
    kvctl_out_begin_list(out, "roles");
    for (size_t i = 0; i < user->n_roles; i++) {
        kvctl_out_string(out, NULL, user->roles[i]);
    }
    kvctl_out_end_list(out);
    kvctl_out_begin(out, "limits");
    kvctl_out_u64(out, "requests_per_s", limits->requests_per_s);
    kvctl_out_u64(out, "bytes_per_s", limits->bytes_per_s);
    kvctl_out_u64(out, "leases", limits->leases);
    kvctl_out_u64(out, "watches", limits->watches);
    kvctl_out_u64(out, "work", limits->work);
    kvctl_out_u64(out, "work_per_s", limits->work_per_s);
    kvctl_out_end(out);
    kvctl_out_string(out, "redis_rules", user->redis_rules);
    /* An older server lists no passwords. */
    kvctl_out_u64(
        out, "passwords", user->n_passwords > 0 ? user->n_passwords : !!user->has_password);
    kvctl_out_begin_list(out, "access_keys");
    for (size_t i = 0; i < user->n_access_keys; i++) {
        kvctl_out_string(out, NULL, user->access_keys[i]->id);
    }
    kvctl_out_end_list(out);
}

static const char *ways_in(const Kv__User *user)
{
    if (user->n_passwords > 1) {
        return user->by_certificate ? "two passwords or certificate" : "two passwords";
    }
    if (user->has_password) {
        return user->by_certificate ? "password or certificate" : "password";
    }
    if (user->by_certificate) {
        return "certificate";
    }
    if (strcmp(user->name, "default") == 0) {
        return "clients without a login";
    }
    return user->n_access_keys > 0 ? "no password" : "cannot log in";
}

static void print_access_keys(FILE *out, const Kv__User *user)
{
    for (size_t i = 0; i < user->n_access_keys; i++) {
        fputs(", access key ", out);
        kvctl_print_escaped(out, kv_bytes_str(user->access_keys[i]->id));
    }
}

static void print_limit(FILE *out, uint64_t limit, const char *unit)
{
    if (limit > 0) {
        fprintf(out, ", %" PRIu64 " %s", limit, unit);
    }
}

static void print_user_line(FILE *out, const Kv__User *user, const Kv__UserLimits *limits)
{
    char size[KV_AMOUNT_TEXT_BYTES];

    fprintf(out, "user %s: %s%s", user->name, user->enabled ? "" : "disabled, ", ways_in(user));
    print_access_keys(out, user);
    for (size_t i = 0; i < user->n_roles; i++) {
        fprintf(out, "%s%s", i ? "," : ", roles ", user->roles[i]);
    }
    print_limit(out, limits->requests_per_s, "requests/s");
    if (limits->bytes_per_s > 0) {
        fprintf(out, ", %s/s", kv_format_size(limits->bytes_per_s, size));
    }
    print_limit(out, limits->leases, "leases");
    print_limit(out, limits->watches, "watches");
    print_limit(out, limits->work, "elements a command");
    print_limit(out, limits->work_per_s, "elements/s");
    if (user->redis_rules[0]) {
        fputs(", on the Redis port ", out);
        kvctl_print_escaped(out, kv_bytes_str(user->redis_rules));
    }
}

/* Ends a row of a table. Each further grant has a row of its own, in the fourth column. */
static void end_row(const struct kvctl *kvctl, Kv__Grant *const *grants, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        fputs(i ? "\n\t\t\t" : "\t", kvctl->out);
        kvctl_print_grant(kvctl, kvctl->out, grants[i]);
    }
    fputc('\n', kvctl->out);
}

static void print_user_row(const struct kvctl *kvctl, const Kv__User *user)
{
    fprintf(kvctl->out, "%s\t%s", user->name, user->enabled ? ways_in(user) : "disabled");
    print_access_keys(kvctl->out, user);
    fputc('\t', kvctl->out);
    for (size_t i = 0; i < user->n_roles; i++) {
        fprintf(kvctl->out, "%s%s", i ? "," : "", user->roles[i]);
    }
    end_row(kvctl, user->grants, user->n_grants);
}

void kvctl_print_user(const struct kvctl *kvctl, struct kvctl_out *out, const Kv__User *user)
{
    static const Kv__UserLimits none = KV__USER_LIMITS__INIT;
    const Kv__UserLimits *limits = user->limits ? user->limits : &none;

    if (kvctl->in_table) {
        print_user_row(kvctl, user);
        return;
    }
    kvctl_out_begin(out, NULL);
    if (out->format == KVCTL_TEXT) {
        print_user_line(out->file, user, limits);
    } else {
        write_user(out, user, limits);
    }
    end_with_grants(kvctl, out, user->grants, user->n_grants);
}

void kvctl_print_role(const struct kvctl *kvctl, struct kvctl_out *out, const Kv__Role *role)
{
    if (kvctl->in_table) {
        fprintf(out->file,
                "%s\t%s\t%s",
                role->name,
                role->operate ? "yes" : "no",
                role->audit ? "yes" : "no");
        end_row(kvctl, role->grants, role->n_grants);
        return;
    }
    kvctl_out_begin(out, NULL);
    if (out->format == KVCTL_TEXT) {
        fprintf(out->file,
                "role %s%s%s",
                role->name,
                role->operate ? ": operate" : "",
                !role->audit    ? ""
                : role->operate ? ", audit"
                                : ": audit");
    } else {
        kvctl_out_string(out, "name", role->name);
        kvctl_out_show(out, KVCTL_IN_JSON);
        kvctl_out_bool(out, "operate", role->operate);
        kvctl_out_bool(out, "audit", role->audit);
    }
    end_with_grants(kvctl, out, role->grants, role->n_grants);
}

void kvctl_begin_items(struct kvctl_out *out)
{
    if (out->depth == 0) {
        kvctl_out_begin_list(out, NULL);
    }
}
