/* Protect and ProtectList. */
#include "server/machine/commands/command.h"
#include "server/machine/state/flush.h"

int kv_validate_protect(const Kv__Request *request,
                        const struct kv_machine_settings *settings,
                        struct kv_error *ret_error)
{
    (void)settings;
    if (request->protect->prefix.len > KV_PROTECTED_PREFIX_BYTES_MAX) {
        return kv_error_set(ret_error,
                            KV_TOO_LARGE,
                            "the prefix has %zu bytes, the limit is %u: protect a shorter one",
                            request->protect->prefix.len,
                            KV_PROTECTED_PREFIX_BYTES_MAX);
    }
    return 0;
}

static int unprotect(struct kv_store *store, struct kv_slice prefix, struct kv_error *ret_error)
{
    char name[KV_QUOTED_NAME_BYTES];

    if (!kv_protected_lists(&store->cache.protected, prefix)) {
        kv_quote_name(prefix, name, sizeof name);
        return kv_error_set(ret_error,
                            KV_NOT_FOUND,
                            "%s is not among the protected prefixes: kvctl protected lists them",
                            name);
    }
    kv_cache_unprotect(store, prefix);
    return 0;
}

int kv_run_protect(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const struct kv_slice prefix = kv_slice_of_proto(request->protect->prefix);
    const struct kv_protected *set = &machine->store.cache.protected;

    if (kv_flush_check_idle(&machine->store, &answer->refusal.error) != 0) {
        return KV_BUSY;
    }
    if (request->protect->remove) {
        return unprotect(&machine->store, prefix, &answer->refusal.error);
    }
    if (kv_protected_lists(set, prefix)) {
        return 0;
    }
    if (!kv_protected_has_room(set, prefix)) {
        return kv_error_set(&answer->refusal.error,
                            KV_TOO_LARGE,
                            "%zu prefixes of %zu bytes are protected, the limits are %u and %u: "
                            "replace several by one that they begin with",
                            set->n,
                            set->bytes,
                            KV_PROTECTED_MAX,
                            KV_PROTECTED_BYTES_MAX);
    }
    kv_cache_protect(&machine->store, prefix);
    return 0;
}

KV_VALIDATE_NOTHING(protect_list)

int kv_run_protect_list(struct kv_machine *machine,
                        const Kv__Request *request,
                        struct kv_answer *answer)
{
    const struct kv_protected *set = &machine->store.cache.protected;
    Kv__ElementsResult *result = &answer->result.elements;

    (void)request;
    kv__elements_result__init(result);
    result->elements = kv_reply_alloc(machine, set->n * sizeof *result->elements);
    for (; result->n_elements < set->n; result->n_elements++) {
        result->elements[result->n_elements] =
            kv_proto_of_slice(set->all[result->n_elements].prefix);
    }
    KV_ANSWER(answer, PROTECT_LIST, protect_list, elements);
    return 0;
}
