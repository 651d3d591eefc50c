/* The memory that a machine really takes, its packing and its defragmentation
 * (docs/internals/memory.md). None of this is part of the state. Core thread. */
#ifndef KV_MACHINE_MEMORY_H
#define KV_MACHINE_MEMORY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct kv_machine;

struct kv_machine_memory {
    uint64_t bytes; /* all of it: what follows, and the live data with its indexes */
    uint64_t history_bytes;
    uint64_t script_bytes;       /* of stored scripts */
    uint64_t pinned_bytes;       /* of what is gone: held for views, or not yet freed */
    uint64_t slack_bytes;        /* of the slabs, which no piece uses */
    uint64_t excess_slack_bytes; /* of these: a defragmentation is due to give them back */
    uint64_t counted_bytes;      /* what memory-room counts of it all */
    bool
        has_dead; /* history was cut or a collection has ended, and their memory is not yet freed */
};
/* Takes constant time. */
void kv_machine_memory_get(const struct kv_machine *machine, struct kv_machine_memory *ret_memory);

/* Returns the memory that the next write may take if it borrows some (state/allowance.h), else 0.
 * Readers and views must leave so much free. */
uint64_t kv_machine_borrower_bytes(const struct kv_machine *machine);

/* Moves records and tree nodes out of blocks that are partly empty, if that is due. Does about so
 * much work: a look at a pointer is 1. Runs between two commands, while the caller holds no pointer
 * into a record. Does nothing while a view is open. True: there is more to do now. */
bool kv_machine_defragment(struct kv_machine *machine, size_t work);
/* Packs small records that are not being changed, under the same conditions. Without work it only
 * tells whether that is due. */
bool kv_machine_pack(struct kv_machine *machine, size_t work);
/* Returns a number that grows with each record that is made or removed. */
uint64_t kv_machine_changes(struct kv_machine *machine);

/* Opens a machine without data that stands in for one whose memory is needed. It takes over the
 * users, and copies the settings, the revision and the times. So logins and status go on. It must
 * not answer reads, apply entries or be saved. KV_NO_MEMORY. */
int kv_machine_open_stand_in(struct kv_machine *former, struct kv_machine **ret_machine);

#endif
