/* Commands on history: compaction, and the versions of a key. */
#include "server/machine/commands/command.h"

#include <inttypes.h>

/* Bytes of a version on the wire besides key and value, at most. */
enum { VERSION_OVERHEAD_BYTES = 80 };

int kv_validate_compact(const Kv__Request *request,
                        const struct kv_machine_settings *settings,
                        struct kv_error *ret_error)
{
    (void)settings;
    if (request->compact->revision < KV_REVISION_FIRST) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "revision %" PRId64 " is none: they begin with %d",
                            request->compact->revision,
                            KV_REVISION_FIRST);
    }
    if (request->compact->raises && request->compact->revision > KV_RAISED_REVISION_MAX) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "the revision can be raised to at most %" PRId64 ", not to %" PRId64,
                            KV_RAISED_REVISION_MAX,
                            request->compact->revision);
    }
    return 0;
}

int kv_validate_key_history(const Kv__Request *request,
                            const struct kv_machine_settings *settings,
                            struct kv_error *ret_error)
{
    const Kv__KeyHistory *command = request->key_history;

    if (command->to_revision != 0 && command->from_revision > command->to_revision) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "revisions from %" PRId64 " to %" PRId64 " are no range",
                            command->from_revision,
                            command->to_revision);
    }
    return kv_check_key(command->key, settings, ret_error);
}

int kv_run_compact(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const int64_t revision = request->compact->revision;
    const int64_t previous = machine->store.history.oldest_revision;

    if (request->compact->raises) {
        kv_machine_raise_revision(machine, revision);
    }
    if (revision > machine->store.revision) {
        answer->refusal.hint.newest_revision = machine->store.revision;
        return kv_error_set(&answer->refusal.error,
                            KV_OUT_OF_BOUNDS,
                            "revision %" PRId64 " is not reached, the newest is %" PRId64,
                            revision,
                            machine->store.revision);
    }
    kv_history_compact(&machine->store.history,
                       revision,
                       kv_machine_keeps_oldest_events(machine) && !request->compact->with_events);
    kv_deletions_forget_before(&machine->store.deletions,
                               revision + (request->compact->with_events != 0));
    kv__compact_result__init(&answer->result.compact);
    answer->result.compact.oldest_revision = machine->store.history.oldest_revision;
    if (kv_machine_version(machine) >= 10 && previous > KV_REVISION_FIRST) {
        answer->result.compact.previous = previous;
    }
    KV_ANSWER(answer, COMPACT, compact, compact);
    return 0;
}

static uint64_t cost_of(const struct kv_record *record)
{
    return VERSION_OVERHEAD_BYTES + kv_record_key_size(record) + kv_listed_size(record);
}

/* Whether the versions so far, newest first, are all that the answer can hold and one more. Of a
 * read alone: what the log holds is answered as it always was. */
static bool
is_enough(const struct kv_machine *machine, const Kv__KeyHistory *command, size_t n, uint64_t bytes)
{
    return machine->reading && command->descending &&
           ((command->limit > 0 && n > command->limit) ||
            (n > 1 && bytes > kv_reply_room(machine)));
}

/* How many versions the answer may need, of those that are gathered newest first. A read that wants
 * some of the oldest ones forgets the newer. */
static size_t kept_versions(const struct kv_machine *machine, const Kv__KeyHistory *command)
{
    const bool is_bounded =
        machine->reading && !command->descending && command->limit > 0 && command->limit < SIZE_MAX;

    return is_bounded ? (size_t)command->limit + 1 : SIZE_MAX;
}

/* Gathers the versions into machine->records, newest first: of each revision the one that it left.
 * Looks at no `older` of what was there at the oldest revision (M11). Behind the last of those that
 * are kept it begins again at the first. */
static int gather_versions(struct kv_machine *machine,
                           const Kv__KeyHistory *command,
                           struct kv_answer *answer,
                           size_t *ret_n)
{
    const int64_t from = command->from_revision;
    const int64_t to = command->to_revision ? command->to_revision : INT64_MAX;
    const int64_t oldest = machine->store.history.oldest_revision;
    const size_t kept = kept_versions(machine, command);
    const struct kv_record *record =
        kv_tree_find(&machine->store.tree, kv_slice_of_proto(command->key));
    struct kv_copies *copies = &machine->store.copies;
    void *passed = NULL, **slots = NULL;
    int64_t newer = INT64_MAX;
    uint64_t bytes = 0;
    int status = 0;

    /* Whether what is dead is still there must decide nothing (M10). */
    while (record && !kv_store_is_dead(&machine->store, record) && record->mod_revision >= from &&
           !is_enough(machine, command, *ret_n, bytes)) {
        /* A read passes over newer ones as it does on its way to a record of the past. */
        const bool is_passed = machine->reading && (record->mod_revision > to || *ret_n >= kept);

        machine->store.passed += is_passed;
        status = kv_machine_work(machine, !is_passed, answer);
        if (status != 0) {
            break;
        }
        if (record->mod_revision <= to && record->mod_revision != newer) {
            kv_machine_reserve_records(machine, *ret_n < kept ? *ret_n + 1 : kept);
            if (*ret_n == kept) {
                slots = kv_reply_alloc(machine, kept * sizeof *slots);
                memset(slots, 0, kept * sizeof *slots);
            }
            record = slots ? kv_copies_keep(copies, record, &slots[*ret_n % kept]) : record;
            machine->records[(*ret_n)++ % kept] = record;
            bytes += cost_of(record);
        } else {
            record = kv_copies_keep(copies, record, &passed);
        }
        newer = record->mod_revision;
        record = record->mod_revision > oldest ? kv_record_older(record, copies) : NULL;
    }
    return status;
}

static Kv__KeyVersion *new_version(struct kv_machine *machine, const struct kv_record *record)
{
    struct kv_slice key = kv_record_key(record);
    Kv__KeyVersion *version = kv_reply_alloc(machine, sizeof *version);

    kv__key_version__init(version);
    version->kv = kv_reply_alloc(machine, sizeof *version->kv);
    version->deleted = record->tombstone;
    if (!record->tombstone) {
        kv_answer_key_value(machine, version->kv, record, false);
        return version;
    }
    kv__key_value__init(version->kv);
    version->kv->key = kv_proto_of_slice(key);
    version->kv->mod_revision = record->mod_revision;
    return version;
}

int kv_run_key_history(struct kv_machine *machine,
                       const Kv__Request *request,
                       struct kv_answer *answer)
{
    const Kv__KeyHistory *command = request->key_history;
    const uint64_t limit = command->limit ? command->limit : UINT64_MAX;
    const size_t kept = kept_versions(machine, command);
    Kv__KeyHistoryResult *result = &answer->result.key_history;
    uint64_t room = kv_reply_room(machine);
    size_t n = 0;
    int status = kv_store_check_revision(&machine->store, command->from_revision, &answer->refusal);

    if (status == 0) {
        status = kv_store_check_revision(&machine->store, command->to_revision, &answer->refusal);
    }
    if (status == 0) {
        status = gather_versions(machine, command, answer, &n);
    }
    if (status != 0) {
        return status;
    }
    kv__key_history_result__init(result);
    result->versions = kv_reply_alloc(machine, (n < kept ? n : kept) * sizeof(Kv__KeyVersion *));
    for (size_t i = 0; i < n && !result->more; i++) {
        const struct kv_record *record =
            machine->records[command->descending ? i : (n - 1 - i) % kept];
        const uint64_t cost = cost_of(record);

        if (i == limit || (i > 0 && cost > room)) {
            result->more = true;
        } else {
            result->versions[result->n_versions++] = new_version(machine, record);
            room -= cost < room ? cost : room;
        }
    }
    KV_ANSWER(answer, KEY_HISTORY, key_history, key_history);
    return 0;
}
