/* How much history is kept: the budgets of short and long events
 * (docs/internals/history/classes.md). */
#ifndef KV_MACHINE_RETENTION_H
#define KV_MACHINE_RETENTION_H

#include "proto/kv.pb-c.h"

#include <stdbool.h>
#include <stdint.h>

struct kv_key_span;
struct kv_machine;

enum { KV_SHORT_HISTORY_VERSION = 12 }; /* short-history and holds exist, and marks have dates */

enum { KV_MASS_DELETION_BYTES = 1 << 20 };

/* Takes up a change of the setting short-history. */
void kv_retention_follow_setting(struct kv_machine *machine);
/* Begins an entry of this time, before the machine has it. */
void kv_retention_begin_entry(struct kv_machine *machine, int64_t cluster_time_ms);
/* Holds the present revision, after which a command deletes more than KV_MASS_DELETION_BYTES. */
void kv_retention_hold_deletion(struct kv_machine *machine);
/* Ends an entry: marks its revisions, and cuts what is over a limit. */
void kv_retention_end_entry(struct kv_machine *machine);
/* Cuts history until the data limit has so many bytes free. Does nothing if the entry has changed
 * the store: its events have not reached their watchers. */
void kv_retention_make_room(struct kv_machine *machine, uint64_t bytes);
/* Cuts the short history up to the revision, by whole marks and despite holds. */
void kv_retention_cut_short(struct kv_machine *machine, int64_t revision);
/* Returns the cluster time at which an entry can cut short history; INT64_MAX: none must. */
int64_t kv_retention_due_ms(const struct kv_machine *machine);
/* Returns the Unix time of the newest entry; 0: unknown, or history has no dates yet. */
int64_t kv_retention_date(const struct kv_machine *machine);

/* --- for the node --- */
/* Of a range of keys. */
struct kv_machine_floor {
    int64_t oldest_revision; /* that can be read */
    int64_t start_revision;  /* the lowest that a watch can begin at */
    const char *advice;      /* ends the message of COMPACTED */
};
struct kv_machine_floor kv_machine_floor_of(const struct kv_machine *machine,
                                            const struct kv_key_span *span);
/* A range that is NULL has all keys. */
struct kv_machine_floor kv_machine_floor_of_range(const struct kv_machine *machine,
                                                  const Kv__KeyRange *range);
/* Tells whether short history has more than half of its budget, so that readers need holds. */
bool kv_machine_wants_holds(const struct kv_machine *machine);
/* As kv_past_is_open() and kv_past_is_busy(). */
bool kv_machine_is_open(const struct kv_machine *machine, const struct kv_key_span *span);
bool kv_machine_is_busy(const struct kv_machine *machine, const struct kv_key_span *span);
/* Returns a time that changes whenever the cut waits for the holds of a new busy range. */
int64_t kv_machine_busy_choice_ms(const struct kv_machine *machine);
/* Tells whether a lasting hold keeps the revision for so long. */
bool kv_machine_holds_for(const struct kv_machine *machine, int64_t revision, uint64_t ms);
/* Returns the lowest revision that is held, or INT64_MAX. */
int64_t kv_machine_held_revision(const struct kv_machine *machine);
/* Returns the lowest revision that reads have needed from open zones since the last call, or 0. */
int64_t kv_machine_take_needed_revision(struct kv_machine *machine);

#endif
