/* Reports each revision to the node when it is made: for keyspace notifications and client
 * tracking. Nothing here changes the state or a reply. Core thread. */
#ifndef KV_MACHINE_CHANGES_H
#define KV_MACHINE_CHANGES_H

#include "proto/kv.pb-c.h"
#include "server/machine/store/notices.h"

struct kv_machine;

/* Borrowed for the call. */
struct kv_changes {
    const Kv__Request *request; /* NULL: expiry or eviction */
    uint64_t next, end;         /* sequences of the event log */
    bool has_flushed;
    bool has_evicted;
};
typedef void (*kv_changes_fn)(void *arg, struct kv_changes *changes);

/* Sets the function, between two commands. It is called only while changes are wanted. */
void kv_machine_on_changes(struct kv_machine *machine, kv_changes_fn fn, void *arg);
/* May be called while a command has paused. */
void kv_machine_want_changes(struct kv_machine *machine, bool is_wanted);
/* Returns the newest record of the next changed key; NULL: there are no more. */
const struct kv_record *kv_machine_next_change(const struct kv_machine *machine,
                                               struct kv_changes *changes);
/* Takes the next notice that precedes the command's message with this number; NULL: none does.
 * For the functions of kv_machine_on_changes() and kv_machine_on_publish(). */
const struct kv_notice *kv_machine_next_notice(struct kv_machine *machine, uint64_t number);
/* Returns the key's newest record, which may be a tombstone; NULL: none is kept. May be called
 * while a command has paused. */
const struct kv_record *kv_machine_newest_record(const struct kv_machine *machine,
                                                 struct kv_slice key);
/* Returns the stamp of the running write, whose reply comes next. NULL: no write runs, it has no
 * stamp, or it begins to wait. */
const Kv__SessionStamp *kv_machine_answering(const struct kv_machine *machine);

/* --- within the machine --- */
void kv_changes_add_notice(struct kv_machine *machine,
                           const struct kv_record *record,
                           char kind,
                           const char *name);
/* Takes the next record of a key that has no notice yet; NULL: there is none. */
const struct kv_record *kv_changes_next_unnamed(struct kv_machine *machine);
/* Gives all such records a notice by their type. */
void kv_changes_name_rest(struct kv_machine *machine);
/* Gives the next such record this notice: an eviction, or the expiry of fields. */
void kv_changes_name_removal(struct kv_machine *machine, char kind, const char *name);
/* Calls the node's function. The changes have their revision. */
void kv_changes_report(struct kv_machine *machine, const Kv__Request *request);
/* Leaves the changes since the last report out of the next one: they are of hidden keys. */
void kv_changes_conceal(struct kv_machine *machine);

static inline bool kv_record_is_new(const struct kv_record *record)
{
    return !record->older || record->older->tombstone;
}

#endif
