/* The typed calls on quotas, usage and protected prefixes. */
#include "client/lib/commands/typed.h"

#include <kv/quota.h>

static int set_quota(const struct kv_typed *typed,
                     struct kv_bytes prefix,
                     const struct kv_quota_limits *limits,
                     bool remove)
{
    Kv__QuotaSet command = KV__QUOTA_SET__INIT;
    Kv__Quota quota = KV__QUOTA__INIT;

    quota.prefix = kv_bytes_to_proto(prefix);
    if (limits) {
        quota.keys = limits->keys;
        quota.bytes = limits->bytes;
        quota.leased_keys = limits->leased_keys;
        quota.requests_per_s = limits->requests_per_s;
    }
    command.quota = &quota;
    command.remove = remove;
    return kv_typed_plain(typed, KV__REQUEST__COMMAND_QUOTA_SET, &command);
}

int kv_quota_set(struct kv_client *client,
                 struct kv_bytes prefix,
                 const struct kv_quota_limits *limits,
                 const struct kv_call_options *options,
                 struct kv_error *ret_error)
{
    return set_quota(&(struct kv_typed){client, options, ret_error}, prefix, limits, false);
}

int kv_quota_delete(struct kv_client *client,
                    struct kv_bytes prefix,
                    const struct kv_call_options *options,
                    struct kv_error *ret_error)
{
    return set_quota(&(struct kv_typed){client, options, ret_error}, prefix, NULL, true);
}

static struct kv_quota_info quota_of(const Kv__QuotaUse *use)
{
    static const Kv__Quota none = KV__QUOTA__INIT;
    const Kv__Quota *quota = use->quota ? use->quota : &none;

    return (struct kv_quota_info){
        .prefix = kv_bytes_of_proto(quota->prefix),
        .limits = {quota->keys, quota->bytes, quota->leased_keys, quota->requests_per_s},
        .keys = use->keys,
        .bytes = use->bytes,
        .leased_keys = use->leased_keys,
        .counting = use->counting,
        .refused = use->refused,
    };
}

int kv_quota_list(struct kv_client *client,
                  const struct kv_quota_list_options *options,
                  struct kv_quota_list *ret_list,
                  struct kv_error *ret_error)
{
    const struct kv_typed typed = {client, options ? &options->call : NULL, ret_error};
    Kv__QuotaList command = KV__QUOTA_LIST__INIT;
    const Kv__QuotaListResult *result;
    struct kv_typed_memory *memory;
    struct kv_quota_info *quotas;
    int status;

    if (options) {
        command.from = kv_bytes_to_proto(options->from);
        command.limit = options->limit;
    }
    status = kv_typed_begin(&typed, KV__REQUEST__COMMAND_QUOTA_LIST, &command, &memory);
    if (status < 0) {
        return status;
    }
    result = memory->reply->quota_list;
    quotas = kv_typed_alloc(memory, result->n_quotas, sizeof *quotas);
    for (size_t i = 0; quotas && i < result->n_quotas; i++) {
        quotas[i] = quota_of(result->quotas[i]);
    }
    status = kv_typed_finish(&typed, memory);
    if (status == 0) {
        *ret_list = (struct kv_quota_list){result->n_quotas, quotas, result->more, memory};
    }
    return status;
}

void kv_quota_list_free(struct kv_quota_list *list)
{
    if (list) {
        kv_typed_memory_free(list->memory);
        *list = (struct kv_quota_list){0};
    }
}

static const struct kv_usage_info *
usages_of(struct kv_typed_memory *memory, Kv__Usage *const *messages, size_t n)
{
    struct kv_usage_info *usages = kv_typed_alloc(memory, n, sizeof *usages);

    for (size_t i = 0; usages && i < n; i++) {
        usages[i] = (struct kv_usage_info){
            .name = kv_bytes_of_proto(messages[i]->name),
            .requests = messages[i]->requests,
            .bytes = messages[i]->bytes,
            .rate_limited = messages[i]->rate_limited,
            .refused = messages[i]->refused,
        };
    }
    return usages;
}

int kv_usage_report(struct kv_client *client,
                    const struct kv_call_options *options,
                    struct kv_usage_report *ret_report,
                    struct kv_error *ret_error)
{
    const struct kv_typed typed = {client, options, ret_error};
    Kv__UsageReport command = KV__USAGE_REPORT__INIT;
    const Kv__UsageReportResult *result;
    struct kv_typed_memory *memory;
    struct kv_usage_report report;
    int status = kv_typed_begin(&typed, KV__REQUEST__COMMAND_USAGE_REPORT, &command, &memory);

    if (status < 0) {
        return status;
    }
    result = memory->reply->usage_report;
    report = (struct kv_usage_report){
        .n_users = result->n_users,
        .users = usages_of(memory, result->users, result->n_users),
        .n_prefixes = result->n_prefixes,
        .prefixes = usages_of(memory, result->prefixes, result->n_prefixes),
        .memory = memory,
    };
    status = kv_typed_finish(&typed, memory);
    if (status == 0) {
        *ret_report = report;
    }
    return status;
}

void kv_usage_report_free(struct kv_usage_report *report)
{
    if (report) {
        kv_typed_memory_free(report->memory);
        *report = (struct kv_usage_report){0};
    }
}

static int set_protection(const struct kv_typed *typed, struct kv_bytes prefix, bool remove)
{
    Kv__Protect command = KV__PROTECT__INIT;

    command.prefix = kv_bytes_to_proto(prefix);
    command.remove = remove;
    return kv_typed_plain(typed, KV__REQUEST__COMMAND_PROTECT, &command);
}

int kv_protect(struct kv_client *client,
               struct kv_bytes prefix,
               const struct kv_call_options *options,
               struct kv_error *ret_error)
{
    return set_protection(&(struct kv_typed){client, options, ret_error}, prefix, false);
}

int kv_unprotect(struct kv_client *client,
                 struct kv_bytes prefix,
                 const struct kv_call_options *options,
                 struct kv_error *ret_error)
{
    return set_protection(&(struct kv_typed){client, options, ret_error}, prefix, true);
}

int kv_protect_list(struct kv_client *client,
                    const struct kv_call_options *options,
                    struct kv_elements *ret_prefixes,
                    struct kv_error *ret_error)
{
    const struct kv_typed typed = {client, options, ret_error};
    Kv__ProtectList command = KV__PROTECT_LIST__INIT;

    return kv_typed_elements(&typed, KV__REQUEST__COMMAND_PROTECT_LIST, &command, ret_prefixes);
}
