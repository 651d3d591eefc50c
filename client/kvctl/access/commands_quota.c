/* kvctl's commands on the quotas of prefixes. */
#include "client/kvctl/access/access.h"
#include "client/kvctl/admin/admin.h"
#include "client/lib/bytes.h"

#include <inttypes.h>
#include <string.h>

static bool begins_with(const Kv__QuotaUse *use, ProtobufCBinaryData prefix)
{
    return use->quota && use->quota->prefix.len >= prefix.len &&
           (prefix.len == 0 || memcmp(use->quota->prefix.data, prefix.data, prefix.len) == 0);
}

static int ask_page(struct kvctl *kvctl, Kv__QuotaList *command, Kv__Reply **ret_reply)
{
    struct kv_call_options options = kvctl_call_options(kvctl);
    Kv__Request request = KV__REQUEST__INIT;
    struct kv_error error;

    /* Limits that are written back must not be outdated. */
    options.serializable = options.serializable && !kvctl->args.command->writes;
    request.command_case = KV__REQUEST__COMMAND_QUOTA_LIST;
    request.quota_list = command;
    if (kvctl_ask(kvctl->client, &request, &options, ret_reply, &error) < 0) {
        (void)kvctl_fail(kvctl, &error);
        *ret_reply = NULL;
        return kvctl_exit_of(error.status, false);
    }
    return KVCTL_OK;
}

/* ---------------------------------------------------------------- set, delete */

static int send_change(struct kvctl *kvctl, Kv__Quota *quota, bool removes)
{
    Kv__QuotaSet command = KV__QUOTA_SET__INIT;
    Kv__Request request = KV__REQUEST__INIT;

    command.quota = quota;
    command.remove = removes;
    request.command_case = KV__REQUEST__COMMAND_QUOTA_SET;
    request.quota_set = &command;
    return kvctl_run_change(kvctl, &request);
}

static uint64_t limit_of(const struct kvctl *kvctl, enum kvctl_option_id option, uint64_t former)
{
    return kvctl->args.set[option] ? (uint64_t)kvctl->args.numbers[option] : former;
}

/* QuotaSet replaces all limits, so those that are not named are read first. */
static int run_set(struct kvctl *kvctl)
{
    Kv__QuotaList find = KV__QUOTA_LIST__INIT;
    Kv__Quota quota = KV__QUOTA__INIT;
    const Kv__QuotaListResult *found;
    Kv__Reply *reply = NULL;
    int code = kvctl_read_prefix(kvctl, &find.from);

    find.limit = 1;
    code = code ? code : kvctl_check_any_option(kvctl);
    code = code ? code : ask_page(kvctl, &find, &reply);
    if (!reply) {
        return code;
    }
    found = reply->quota_list;
    if (found->n_quotas > 0 && begins_with(found->quotas[0], find.from) &&
        found->quotas[0]->quota->prefix.len == find.from.len) {
        quota = *found->quotas[0]->quota;
    }
    quota.prefix = find.from;
    quota.keys = limit_of(kvctl, KVCTL_MOST_KEYS, quota.keys);
    quota.bytes = limit_of(kvctl, KVCTL_MOST_BYTES, quota.bytes);
    quota.leased_keys = limit_of(kvctl, KVCTL_MOST_LEASED_KEYS, quota.leased_keys);
    quota.requests_per_s = limit_of(kvctl, KVCTL_REQUESTS_PER_S, quota.requests_per_s);
    code = send_change(kvctl, &quota, false);
    kv_reply_free(reply);
    return code;
}

static int run_delete(struct kvctl *kvctl)
{
    Kv__Quota quota = KV__QUOTA__INIT;
    const int code = kvctl_read_prefix(kvctl, &quota.prefix);

    return code ? code : send_change(kvctl, &quota, true);
}

/* ---------------------------------------------------------------- list */

static void print_amount(const struct kvctl *kvctl, uint64_t used, uint64_t limit, const char *unit)
{
    FILE *out = kvctl->out;

    fprintf(out, "%" PRIu64, used);
    if (limit > 0) {
        fprintf(out, " of %" PRIu64, limit);
    }
    if (kvctl->in_table) {
        fputc('\t', out);
    } else {
        fprintf(out, " %s, ", unit);
    }
}

static void print_line(const struct kvctl *kvctl, const Kv__QuotaUse *use)
{
    const Kv__Quota *quota = use->quota;
    FILE *out = kvctl->out;

    if (quota->prefix.len > 0) {
        kvctl_print_word(kvctl, out, kv_bytes_of_proto(quota->prefix));
    }
    fputs(quota->prefix.len > 0 ? "\t" : "--all\t", out);
    print_amount(kvctl, use->keys, quota->keys, "keys");
    print_amount(kvctl, use->bytes, quota->bytes, "bytes");
    print_amount(kvctl, use->leased_keys, quota->leased_keys, "leased keys");
    if (kvctl->in_table) {
        if (quota->requests_per_s > 0) {
            fprintf(out, "%" PRIu64, quota->requests_per_s);
        }
        fprintf(out, "\t%" PRIu64 "%s\n", use->refused, use->counting ? ", still counting" : "");
        return;
    }
    if (quota->requests_per_s > 0) {
        fprintf(out, "at most %" PRIu64 " requests/s, ", quota->requests_per_s);
    }
    fprintf(out, "%" PRIu64 " refused%s\n", use->refused, use->counting ? ", still counting" : "");
}

static void print_quota(const struct kvctl *kvctl, struct kvctl_out *out, const Kv__QuotaUse *use)
{
    if (out->format == KVCTL_TEXT) {
        print_line(kvctl, use);
        return;
    }
    kvctl_out_begin(out, NULL);
    kvctl_out_key(out, "prefix", kv_bytes_of_proto(use->quota->prefix));
    kvctl_out_show(out, KVCTL_IN_JSON);
    kvctl_out_begin(out, "used");
    kvctl_out_u64(out, "keys", use->keys);
    kvctl_out_u64(out, "bytes", use->bytes);
    kvctl_out_u64(out, "leased_keys", use->leased_keys);
    kvctl_out_end(out);
    kvctl_out_begin(out, "limits");
    kvctl_out_u64(out, "keys", use->quota->keys);
    kvctl_out_u64(out, "bytes", use->quota->bytes);
    kvctl_out_u64(out, "leased_keys", use->quota->leased_keys);
    kvctl_out_u64(out, "requests_per_s", use->quota->requests_per_s);
    kvctl_out_end(out);
    kvctl_out_u64(out, "refused", use->refused);
    kvctl_out_bool(out, "counting", use->counting);
    kvctl_out_end(out);
}

/* Makes `from` the least prefix after this one. False: no server has a prefix of that size. */
static bool go_past(ProtobufCBinaryData prefix, uint8_t *room, ProtobufCBinaryData *ret_from)
{
    if (prefix.len > KV_KEY_BYTES_MAX) {
        return false;
    }
    if (prefix.len > 0) {
        memcpy(room, prefix.data, prefix.len);
    }
    room[prefix.len] = '\0';
    *ret_from = (ProtobufCBinaryData){prefix.len + 1, room};
    return true;
}

static int run_list(struct kvctl *kvctl)
{
    const char *word = kvctl->args.n_arguments ? kvctl->args.arguments[0] : "";
    const ProtobufCBinaryData prefix = {strlen(word), (uint8_t *)word};
    Kv__QuotaList command = KV__QUOTA_LIST__INIT;
    uint8_t from[KV_KEY_BYTES_MAX + 1];
    struct kvctl_out out = kvctl_out_of(kvctl);

    command.from = prefix;
    for (bool more = true; more;) {
        const Kv__QuotaListResult *page;
        Kv__Reply *reply;
        const int code = ask_page(kvctl, &command, &reply);
        size_t i = 0;

        if (!reply) {
            return code;
        }
        page = reply->quota_list;
        kvctl_begin_items(&out);
        for (; i < page->n_quotas && begins_with(page->quotas[i], prefix); i++) {
            print_quota(kvctl, &out, page->quotas[i]);
        }
        more = page->more && i > 0 && i == page->n_quotas &&
               go_past(page->quotas[i - 1]->quota->prefix, from, &command.from);
        kv_reply_free(reply);
    }
    kvctl_out_end_list(&out);
    return KVCTL_OK;
}

static const struct kvctl_command commands[] = {
    {.name = "quota set",
     .arguments = "PREFIX | --all",
     .min_arguments = 0,
     .max_arguments = 1,
     .options = KVCTL_OPTIONS(KVCTL_IS_PREFIX,
                              KVCTL_ALL,
                              KVCTL_MOST_KEYS,
                              KVCTL_MOST_BYTES,
                              KVCTL_MOST_LEASED_KEYS,
                              KVCTL_REQUESTS_PER_S),
     .writes = true,
     .summary = "limit the keys that begin with a prefix",
     .details = "Changes only the limits that are named; 0 is no limit. A write that raises an "
                "amount above its limit fails\nwith QUOTA. Keys that exist already stay.",
     .example = "kvctl quota set ci/ --keys 1000 --bytes 64MiB",
     .run = run_set},
    {.name = "quota list",
     .arguments = "[PREFIX]",
     .options = KVCTL_OPTIONS(KVCTL_IS_PREFIX),
     .columns = "PREFIX\tKEYS\tBYTES\tLEASED\tREQUESTS/S\tREFUSED",
     .summary = "list the quotas with what is used",
     .details = "With PREFIX it lists the quotas whose prefix begins so.",
     .example = "kvctl quota list",
     .run = run_list},
    {.name = "quota delete",
     .arguments = "PREFIX | --all",
     .min_arguments = 0,
     .max_arguments = 1,
     .options = KVCTL_OPTIONS(KVCTL_IS_PREFIX, KVCTL_ALL),
     .writes = true,
     .summary = "delete the quota of a prefix",
     .details = "--all names the one quota of all keys. No key is deleted.",
     .example = "kvctl quota delete ci/",
     .run = run_delete},
};
const struct kvctl_group kvctl_quota_group = KVCTL_GROUP("quotas", "quotas", commands);
