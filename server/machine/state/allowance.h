/* The allowance: the memory that one command may take, and the bounds that follow from it. All are
 * functions of the replicated state, so all nodes decide alike (docs/internals/machine.md). The
 * store counts what the running command holds (struct kv_held). */
#ifndef KV_MACHINE_STATE_ALLOWANCE_H
#define KV_MACHINE_STATE_ALLOWANCE_H

#include "server/machine/state/state.h"

/* These decide the state: they change only with a new version of the machine. */
#define KV_ALLOWANCE_BYTES_MIN (32 * KV_MIB)  /* half of it holds the largest request */
#define KV_ALLOWANCE_BYTES_MAX (768 * KV_MIB) /* with what is not counted, it fits the arena */
/* A write borrows unused memory-room up to this. It holds the heap, the versions and the elements
 * of the largest command of version 10, at four times its default work-limit. */
#define KV_ALLOWANCE_BORROWING_BYTES_MAX (256 * KV_MIB)
_Static_assert(KV_ALLOWANCE_BYTES_MAX < KV_REPLY_MEMORY_BYTES_MAX, "a full arena ends the node");

enum kv_allowance_part {
    KV_ALLOWANCE_WRITTEN,     /* versions and messages of a command; also the flood of an entry */
    KV_ALLOWANCE_FLOOD_WRITE, /* a write that goes on in a flood */
    KV_ALLOWANCE_COMPILING,   /* Lua's heap while a text is compiled; its image is a copy */
    /* These outlive a command. */
    KV_ALLOWANCE_IMAGES,  /* that an engine keeps */
    KV_ALLOWANCE_SCRIPTS, /* stored scripts and libraries */
    KV_ALLOWANCE_PASSING, /* of these: the texts and cursors that runs have left */
    KV_ALLOWANCE_WAITERS,
    KV_ALLOWANCE_ANSWERS, /* that sessions keep */
};

/* Returns the allowance in bytes, without what a write borrows. UINT64_MAX before version 11. */
uint64_t kv_allowance_bytes(const struct kv_machine_settings *settings);
/* Returns the bytes that a write may borrow now, on top of that. */
uint64_t kv_allowance_loan(const struct kv_machine *machine);
/* Returns a bound in bytes. Before version 11 it is the fixed one of common/limits.h. */
uint64_t kv_allowance_part(const struct kv_machine_settings *settings, enum kv_allowance_part part);

/* Gives the command that starts its allowance. A write shares it with the flood before it. */
void kv_allowance_start(struct kv_machine *machine, bool is_write);
/* Lets the running write also borrow what the data limit has free. A small node does not lend that
 * to each write, because it would have to keep it free of long reads. */
void kv_allowance_lend_free_room(struct kv_machine *machine);
/* As kv_machine_reader_grant(). */
void kv_allowance_grant(struct kv_machine *machine, uint64_t bytes);
/* Returns whether the running write has failed in some part only for what it had to share. */
bool kv_allowance_was_short(const struct kv_machine *machine);
/* Counts the removal of keys of the backlog (store.h) that a write's range names. False: the entry
 * has no memory for them. The write is then undone, as one whose allowance was short. */
bool kv_allowance_take_backlog(struct kv_machine *machine, uint64_t n_keys);
/* Returns whether the running entry holds far more than the data limit. History is cut at the end
 * of an entry, so this is false at the start of the next one. */
bool kv_allowance_is_flooded(const struct kv_machine *machine);

#endif
