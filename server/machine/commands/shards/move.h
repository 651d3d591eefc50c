/* What the commands of a move share, and what the other commands of shards need of them
 * (docs/internals/shards/moves.md). */
#ifndef KV_MACHINE_MOVE_H
#define KV_MACHINE_MOVE_H

#include "server/machine/commands/command.h"
#include "server/machine/store/shards/moves.h"

/* Fills `move`, `records`, and what `self` says of the move. They live until the next command. */
void kv_move_describe(struct kv_machine *machine, Kv__ShardState *state);
/* Returns what a plan of moves needs to know of the data limit, for as long. */
Kv__ShardSpace *kv_move_space(struct kv_machine *machine);
/* Ends the open move, if there is one, for a repair. The caller gives the slots their states. */
void kv_move_abandon(struct kv_machine *machine);

/* Takes NULL. KV_INVALID. */
int kv_move_check_id(const Kv__MoveId *id, struct kv_error *ret_error) KV_MUST_CHECK;
/* Checks that this is that shard of the move, and that it needs no repair. KV_CONDITION_FAILED. */
int kv_move_check_shard(const struct kv_store *store,
                        const Kv__MoveId *id,
                        uint32_t shard,
                        struct kv_error *ret_error) KV_MUST_CHECK;
/* Checks, after that, that the move is the open one (H1). KV_CONDITION_FAILED. */
int kv_move_check_open(const struct kv_store *store,
                       const Kv__MoveId *id,
                       struct kv_error *ret_error) KV_MUST_CHECK;
/* Returns the target's record of a source. */
struct kv_move_record kv_move_record_of(const struct kv_store *store, uint32_t source);
/* Returns a result, which lives until the next command. */
Kv__MoveRecord *
kv_move_result(struct kv_machine *machine, uint32_t source, struct kv_move_record record);
/* Ends the open move on either shard: records the outcome, and gives the slots their state. */
void kv_move_close(struct kv_store *store, Kv__MoveOutcome outcome);

/* wait.c: ends the waiters of slots that are not served, with a kept MOVED. */
void kv_wait_end_moved(struct kv_machine *machine);

#endif
