/* Commands on history: compaction, holds, dates, and the versions of a key. */
#include "common/math/min_max.h"
#include "server/machine/commands/command.h"
#include "server/machine/commands/past.h"
#include "server/machine/state/retention.h"

#include <inttypes.h>

/* Bytes of a version on the wire besides key and value, at most. */
enum { VERSION_OVERHEAD_BYTES = 80 };

int kv_check_keys_at(struct kv_machine *machine,
                     const ProtobufCBinaryData *keys,
                     size_t n_keys,
                     int64_t revision,
                     struct kv_answer *answer)
{
    struct kv_store *store = &machine->store;
    int64_t floor = kv_store_long_oldest(store);

    if (revision <= 0 || revision > store->revision) {
        return kv_store_check_revision(store, revision, &answer->refusal);
    }
    for (size_t i = 0; i < n_keys; i++) {
        const struct kv_key_span span = kv_span_of_key(kv_slice_of_proto(keys[i]));
        const int64_t own = kv_past_floor(store, &span);

        floor = own > floor ? own : floor;
        kv_past_need(store, &span, revision);
    }
    return kv_store_is_compacted(store, revision, floor)
               ? kv_store_refuse_compacted(store, revision, floor, &answer->refusal)
               : 0;
}

int kv_check_bounds_at(struct kv_machine *machine,
                       const struct kv_bounds *bounds,
                       int64_t revision,
                       struct kv_answer *answer)
{
    const struct kv_key_span span = kv_span_of_bounds(bounds);

    return kv_past_check(&machine->store, &span, revision, &answer->refusal);
}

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

static void raise_revision(struct kv_machine *machine, int64_t revision)
{
    struct kv_store *store = &machine->store;
    const int64_t before = store->revision;

    kv_machine_raise_revision(machine, revision);
    if (kv_machine_has(machine, KV_SINCE_EMPTY_RAISE) && store->revision > before &&
        (before == KV_REVISION_FIRST || before == store->empty_revision)) {
        store->empty_revision = store->revision;
    }
}

int kv_run_compact(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const int64_t revision = request->compact->revision;
    const int64_t previous = kv_store_long_oldest(&machine->store);

    if (request->compact->raises) {
        raise_revision(machine, revision);
    }
    if (revision > machine->store.revision) {
        answer->refusal.hint.newest_revision = machine->store.revision;
        return kv_error_set(&answer->refusal.error,
                            KV_OUT_OF_BOUNDS,
                            "revision %" PRId64 " is not reached, the newest is %" PRId64,
                            revision,
                            machine->store.revision);
    }
    if (request->compact->short_only) {
        kv_retention_cut_short(machine, revision);
    } else {
        kv_past_compact(&machine->store,
                        revision,
                        kv_machine_keeps_oldest_events(machine) && !request->compact->with_events);
        kv_deletions_forget_before(&machine->store.deletions,
                                   revision + (request->compact->with_events != 0));
    }
    kv__compact_result__init(&answer->result.compact);
    answer->result.compact.oldest_revision = kv_store_long_oldest(&machine->store);
    if (kv_machine_version(machine) >= 10 && previous > KV_REVISION_FIRST) {
        answer->result.compact.previous = previous;
    }
    KV_ANSWER(answer, COMPACT, compact, compact);
    return 0;
}

KV_VALIDATE_NOTHING(history_hold)

int kv_run_history_hold(struct kv_machine *machine,
                        const Kv__Request *request,
                        struct kv_answer *answer)
{
    const Kv__HistoryHold *hold = request->history_hold;
    const int64_t now_ms = machine->cluster_time_ms;
    struct kv_store *store = &machine->store;

    (void)answer;
    if (hold->revision > store->revision) {
        return 0;
    }
    if (hold->lasts_ms > 0) {
        const struct kv_lasting_hold lasting = {
            .until_ms = now_ms + (int64_t)kv_min_u64(hold->lasts_ms, KV_HOLD_WATCHER_MS),
            .first = hold->revision,
            .last = hold->revision};

        kv_past_hold(store, lasting, now_ms);
    } else {
        kv_holds_add(&store->past.holds, hold->revision, now_ms, store->history.base_revision);
    }
    return 0;
}

int kv_validate_revision_at(const Kv__Request *request,
                            const struct kv_machine_settings *settings,
                            struct kv_error *ret_error)
{
    const Kv__RevisionAt *command = request->revision_at;

    (void)settings;
    if (command->unix_ms < 0 || (command->unix_ms != 0 && command->ago_ms != 0)) {
        return kv_error_set(ret_error, KV_INVALID, "give either unix_ms, above 0, or ago_ms");
    }
    return 0;
}

int kv_run_revision_at(struct kv_machine *machine,
                       const Kv__Request *request,
                       struct kv_answer *answer)
{
    const Kv__RevisionAt *command = request->revision_at;
    const uint64_t now_ms = machine->settings.epoch_ms + (uint64_t)kv_present_ms(machine);
    const int64_t unix_ms = command->unix_ms != 0      ? command->unix_ms
                            : command->ago_ms < now_ms ? (int64_t)(now_ms - command->ago_ms)
                                                       : 0;
    struct kv_history_mark mark;

    if (!kv_past_revision_at(&machine->store, unix_ms, &mark)) {
        const int64_t first_ms = mark.unix_ms ? mark.unix_ms : machine->store.past.undated_until_ms;

        answer->refusal.hint.oldest_revision = mark.revision;
        return kv_error_set(&answer->refusal.error,
                            KV_COMPACTED,
                            "the history with dates begins %" PRId64
                            " s after that time; the oldest revision is %" PRId64,
                            (first_ms - unix_ms + 999) / 1000,
                            mark.revision);
    }
    kv__revision_at_result__init(&answer->result.revision_at);
    answer->result.revision_at.revision = mark.revision;
    answer->result.revision_at.unix_ms = mark.unix_ms;
    KV_ANSWER(answer, REVISION_AT, revision_at, revision_at);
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
 * Looks at no `older` of what was there at the key's floor (M11). Behind the last of those that
 * are kept it begins again at the first. */
static int gather_versions(struct kv_machine *machine,
                           const Kv__KeyHistory *command,
                           int64_t floor,
                           struct kv_answer *answer,
                           size_t *ret_n)
{
    const int64_t from = command->from_revision;
    const int64_t to = command->to_revision ? command->to_revision : INT64_MAX;
    const size_t kept = kept_versions(machine, command);
    const struct kv_record *record =
        kv_tree_find(&machine->store.tree, kv_slice_of_proto(command->key));
    struct kv_copies *copies = &machine->store.copies;
    void *passed = NULL, **slots = NULL;
    int64_t newer = INT64_MAX;
    uint64_t bytes = 0;
    int status = 0;

    /* Whether what is dead is still there must decide nothing (M10). */
    while (record && !(record->tombstone && record->mod_revision <= floor) &&
           record->mod_revision >= from && !is_enough(machine, command, *ret_n, bytes)) {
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
        record =
            record->mod_revision > floor ? kv_past_older(&machine->store, record, floor) : NULL;
    }
    return status;
}

static Kv__KeyVersion *
new_version(struct kv_machine *machine, const struct kv_record *record, int64_t floor)
{
    struct kv_slice key = kv_record_key(record);
    Kv__KeyVersion *version = kv_reply_alloc(machine, sizeof *version);

    kv__key_version__init(version);
    version->kv = kv_reply_alloc(machine, sizeof *version->kv);
    version->deleted = record->tombstone;
    if (record->mod_revision > floor) {
        version->unix_ms = kv_past_date_of(&machine->store, record->mod_revision);
    }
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
    const struct kv_key_span span = kv_span_of_key(kv_slice_of_proto(command->key));
    const int64_t floor = kv_past_floor(&machine->store, &span);
    size_t n = 0;
    int status = kv_past_check(&machine->store, &span, command->from_revision, &answer->refusal);

    if (status == 0) {
        status = kv_past_check(&machine->store, &span, command->to_revision, &answer->refusal);
    }
    if (status == 0) {
        status = gather_versions(machine, command, floor, answer, &n);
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
            result->versions[result->n_versions++] = new_version(machine, record, floor);
            room -= cost < room ? cost : room;
        }
    }
    KV_ANSWER(answer, KEY_HISTORY, key_history, key_history);
    return 0;
}
