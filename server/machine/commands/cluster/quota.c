/* Quotas: their commands, and the refusal of a write that exceeds one. */
#include "common/reached.h"
#include "server/machine/commands/command.h"

#include <inttypes.h>

enum { USE_OVERHEAD_BYTES = 112 }; /* of a QuotaUse besides its prefix */

int kv_check_quotas(struct kv_machine *machine,
                    const struct kv_store_point *since,
                    struct kv_refusal *refusal)
{
    static const char *const amounts[] = {"keys", "bytes", "keys with a lease"};
    static const char *const limits[] = {"quota-keys", "quota-bytes", "quota-leased-keys"};
    struct kv_store *store = &machine->store;
    struct kv_quota_excess excess;
    enum kv_quota_amount amount;
    char prefix[KV_QUOTED_NAME_BYTES];
    struct kv_quota *quota;

    if (!store->quotas.is_touched_over) {
        return 0;
    }
    if (!kv_quotas_exceeded(&store->quotas,
                            &store->history,
                            store->history.n_events - since->history.n_events,
                            &excess)) {
        return 0;
    }
    quota = excess.quota;
    amount = excess.amount;
    KV_REACHED("quota-exceeded");
    quota->refused++;
    refusal->hint.limit = (char *)(uintptr_t)limits[amount];
    refusal->hint.limit_value = quota->limit[amount];
    kv_quote_name(kv_quota_prefix(quota), prefix, sizeof prefix);
    return kv_error_set(&refusal->error,
                        KV_QUOTA,
                        "%s may have %" PRIu64 " %s and would have %" PRIu64
                        ": delete some, or raise it (kvctl quota set)",
                        prefix,
                        quota->limit[amount],
                        amounts[amount],
                        quota->used[amount]);
}

int kv_validate_quota_set(const Kv__Request *request,
                          const struct kv_machine_settings *settings,
                          struct kv_error *ret_error)
{
    const Kv__Quota *quota = request->quota_set->quota;
    const struct kv_machine_settings limits = kv_with_short_keys(*settings);

    if (!quota) {
        return kv_error_set(ret_error, KV_INVALID, "the quota is missing");
    }
    if (quota->prefix.len > limits.key_bytes) {
        return kv_check_key(quota->prefix, &limits, ret_error);
    }
    return kv_check_rate(quota->requests_per_s, ret_error);
}

static int
remove_quota(struct kv_machine *machine, struct kv_slice prefix, struct kv_error *ret_error)
{
    struct kv_quota *quota = kv_quotas_find(&machine->store.quotas, prefix);
    char name[KV_QUOTED_NAME_BYTES];

    if (!quota) {
        kv_quote_name(prefix, name, sizeof name);
        return kv_error_set(
            ret_error, KV_NOT_FOUND, "%s has no quota: kvctl quota list shows them", name);
    }
    kv_quotas_remove(&machine->store.quotas, quota);
    machine->users.revision++;
    return 0;
}

int kv_run_quota_set(struct kv_machine *machine,
                     const Kv__Request *request,
                     struct kv_answer *answer)
{
    const Kv__Quota *set = request->quota_set->quota;
    const struct kv_slice prefix = kv_slice_of_proto(set->prefix);
    struct kv_quotas *quotas = &machine->store.quotas;
    struct kv_quota *quota = kv_quotas_find(quotas, prefix);

    if (request->quota_set->remove) {
        return remove_quota(machine, prefix, &answer->refusal.error);
    }
    if (!quota && quotas->n == KV_QUOTAS_MAX) {
        return kv_error_set(&answer->refusal.error,
                            KV_TOO_LARGE,
                            "there are %u quotas, which is the limit: delete some",
                            KV_QUOTAS_MAX);
    }
    if (!quota) {
        /* A small prefix is counted at once, so the quota holds from the next write on. */
        quota = kv_quotas_add(quotas, prefix, &prefix);
        kv_quotas_count(quotas, quota, &machine->store.tree, machine->count_per_entry);
        machine->store.work += machine->count_per_entry;
    }
    quota->limit[KV_QUOTA_KEYS] = set->keys;
    quota->limit[KV_QUOTA_BYTES] = set->bytes;
    quota->limit[KV_QUOTA_LEASED_KEYS] = set->leased_keys;
    quota->requests_per_s = set->requests_per_s;
    machine->users.revision++;
    return 0;
}

KV_VALIDATE_NOTHING(quota_list)

static Kv__QuotaUse *new_use(struct kv_machine *machine, const struct kv_quota *quota)
{
    Kv__Quota *limits = kv_reply_alloc(machine, sizeof *limits);
    Kv__QuotaUse *use = kv_reply_alloc(machine, sizeof *use);

    kv__quota__init(limits);
    limits->prefix = kv_proto_of_slice(kv_quota_prefix(quota));
    limits->keys = quota->limit[KV_QUOTA_KEYS];
    limits->bytes = quota->limit[KV_QUOTA_BYTES];
    limits->leased_keys = quota->limit[KV_QUOTA_LEASED_KEYS];
    limits->requests_per_s = quota->requests_per_s;
    kv__quota_use__init(use);
    use->quota = limits;
    use->keys = quota->used[KV_QUOTA_KEYS];
    use->bytes = quota->used[KV_QUOTA_BYTES];
    use->leased_keys = quota->used[KV_QUOTA_LEASED_KEYS];
    use->counting = quota->cursor != NULL;
    use->refused = quota->refused;
    return use;
}

int kv_run_quota_list(struct kv_machine *machine,
                      const Kv__Request *request,
                      struct kv_answer *answer)
{
    const Kv__QuotaList *list = request->quota_list;
    const struct kv_quotas *quotas = &machine->store.quotas;
    struct kv_list_room room = {.limit = list->limit, .bytes = kv_reply_room(machine)};
    Kv__QuotaListResult *result = &answer->result.quota_list;
    size_t at = kv_quotas_place(quotas, kv_slice_of_proto(list->from));

    kv__quota_list_result__init(result);
    result->quotas = kv_reply_alloc(machine, (quotas->n - at) * sizeof(void *));
    for (; at < quotas->n &&
           kv_list_has_room(&room, quotas->sorted[at]->prefix_size + USE_OVERHEAD_BYTES);
         at++) {
        result->quotas[result->n_quotas++] = new_use(machine, quotas->sorted[at]);
    }
    result->more = at < quotas->n;
    KV_ANSWER(answer, QUOTA_LIST, quota_list, quota_list);
    return 0;
}
