#include "server/machine/state/changes.h"

#include "common/assert.h"
#include "common/inline.h"
#include "server/machine/state/internal.h"

#include <stdlib.h>

enum { NOTICES_MIN = 64, NOTICES_KEPT = 4096 };

static void begin_revision(struct kv_machine *machine)
{
    struct kv_notices *notices = &machine->store.notices;

    notices->n = notices->n_taken = 0;
    notices->named_until = kv_history_end_sequence(&machine->store.history);
    notices->reported_until = notices->named_until;
    notices->reported_evictions = machine->store.cache.evictions;
    if (notices->capacity > NOTICES_KEPT) {
        free(notices->all);
        notices->all = NULL;
        notices->capacity = 0;
    }
}

void kv_machine_on_changes(struct kv_machine *machine, kv_changes_fn fn, void *arg)
{
    machine->on_changes = fn;
    machine->on_changes_arg = arg;
    begin_revision(machine);
}

const Kv__SessionStamp *kv_machine_answering(const struct kv_machine *machine)
{
    return machine->answering;
}

void kv_machine_want_changes(struct kv_machine *machine, bool is_wanted)
{
    machine->store.notices.is_wanted = is_wanted;
}

const struct kv_record *kv_machine_next_change(const struct kv_machine *machine,
                                               struct kv_changes *changes)
{
    while (changes->next < changes->end) {
        const struct kv_record *record = kv_history_at(&machine->store.history, changes->next++);

        if (!record->is_element && !record->superseded) {
            return record;
        }
    }
    return NULL;
}

const struct kv_notice *kv_machine_next_notice(struct kv_machine *machine, uint64_t number)
{
    struct kv_notices *notices = &machine->store.notices;

    return notices->n_taken < notices->n && notices->all[notices->n_taken].n_messages <= number
               ? &notices->all[notices->n_taken++]
               : NULL;
}

const struct kv_record *kv_machine_newest_record(const struct kv_machine *machine,
                                                 struct kv_slice key)
{
    return kv_tree_find(&machine->store.tree, key);
}

void kv_changes_add_notice(struct kv_machine *machine,
                           const struct kv_record *record,
                           char kind,
                           const char *name)
{
    struct kv_notices *notices = &machine->store.notices;

    if (notices->n == notices->capacity) {
        notices->capacity = notices->capacity ? 2 * notices->capacity : NOTICES_MIN;
        notices->all = realloc(notices->all, notices->capacity * sizeof *notices->all);
        KV_ASSERT(notices->all);
    }
    if (record && record->mod_revision <= machine->store.revision) {
        kv_copies_hold(&machine->store.copies);
    }
    notices->all[notices->n++] = (struct kv_notice){record, name, kind, machine->topics.n_new};
}

const struct kv_record *kv_changes_next_unnamed(struct kv_machine *machine)
{
    const struct kv_machine_history *history = &machine->store.history;
    struct kv_notices *notices = &machine->store.notices;

    while (notices->is_wanted && notices->named_until < kv_history_end_sequence(history)) {
        const struct kv_record *record = kv_history_at(history, notices->named_until++);

        if (!record->is_element) {
            return record;
        }
    }
    return NULL;
}

void kv_changes_name_rest(struct kv_machine *machine)
{
    const struct kv_record *record;

    while ((record = kv_changes_next_unnamed(machine))) {
        if (record->tombstone) {
            kv_changes_add_notice(
                machine, record, record->expired ? 'x' : 'g', record->expired ? "expired" : "del");
            continue;
        }
        if (kv_record_is_new(record)) {
            kv_changes_add_notice(machine, record, 'n', "new");
        }
        kv_changes_add_notice(machine, record, '$', "set");
    }
}

void kv_changes_name_removal(struct kv_machine *machine, char kind, const char *name)
{
    const struct kv_record *record = kv_changes_next_unnamed(machine);

    if (record) {
        kv_changes_add_notice(machine, record, kind, name);
    }
    if (record && record->tombstone && kind != 'e') {
        kv_changes_add_notice(machine, record, 'g', "del");
    }
}

void kv_changes_conceal(struct kv_machine *machine)
{
    begin_revision(machine);
}

KV_INLINE void kv_changes_report(struct kv_machine *machine, const Kv__Request *request)
{
    const struct kv_notices *notices = &machine->store.notices;

    if (notices->is_wanted) {
        struct kv_changes changes = {
            .request = request,
            .next = notices->reported_until,
            .end = kv_history_end_sequence(&machine->store.history),
            .has_evicted = notices->reported_evictions != machine->store.cache.evictions,
        };

        kv_changes_name_rest(machine);
        for (size_t i = 0; i < notices->n; i++) {
            changes.has_flushed = changes.has_flushed || !notices->all[i].record;
        }
        if (notices->n > 0 || changes.next < changes.end) {
            machine->on_changes(machine->on_changes_arg, &changes);
        }
    }
    begin_revision(machine);
}
