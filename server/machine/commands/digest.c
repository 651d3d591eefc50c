/* The digest of a range: the sum of the hashes of its keys at a revision. */
#include "server/machine/commands/command.h"
#include "server/machine/commands/past.h"
#include "server/machine/commands/tally.h"

int kv_validate_digest(const Kv__Request *request,
                       const struct kv_machine_settings *settings,
                       struct kv_error *ret_error)
{
    return kv_check_range(request->digest->range, settings, ret_error);
}

int kv_run_digest(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    struct kv_store *store = &machine->store;
    const Kv__Digest *command = request->digest;
    Kv__DigestResult *result = &answer->result.digest;
    struct kv_bounds bounds;
    const struct kv_tally_query query = {
        .bounds = &bounds,
        .revision = kv_store_is_now(store, command->at_revision) ? 0 : command->at_revision,
        .with_hash = true,
    };
    struct kv_tally tally;
    int status;

    kv_bounds_of(command->range, &bounds);
    status = kv_check_bounds_at(machine, &bounds, command->at_revision, answer);
    status = status ? status : kv_tally_keys(store, &query, &answer->refusal, &tally);
    if (status != 0) {
        return status;
    }
    kv__digest_result__init(result);
    result->hash = tally.hash;
    result->keys = tally.keys;
    result->revision = command->at_revision ? command->at_revision : store->revision;
    result->oldest_revision = store->history.oldest_revision;
    KV_ANSWER(answer, DIGEST, digest, digest);
    return 0;
}
