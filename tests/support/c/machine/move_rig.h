/* Shards for tests of moves. Each has a clock of its own, and a replica that never packs or loads a
 * snapshot: both must have the same state hash after each entry. One test uses them at a time. */
#ifndef KV_TESTS_SUPPORT_MOVE_RIG_H
#define KV_TESTS_SUPPORT_MOVE_RIG_H

#include "server/machine/state/internal.h"
#include "tests/support/c/machine/machine_rig.h"
#include "tests/support/c/machine/request_text.h"

enum { MOVE_RIG_SHARDS = 3, MOVE_RIG_ID = 7 };

/* A move of the slots of some tags, each a letter. */
struct move_rig_move {
    Kv__MoveId id;
    const char *tags;
};

/* Shard 1 has all slots. `records` bounds pieces and the sweep; 0: as in a node. */
void move_rig_open(uint64_t seed, size_t records);
void move_rig_close(void);
struct machine_rig *move_rig_shard(uint32_t shard);
void move_rig_reload(uint32_t shard);
/* Gives each shard an empty entry. */
void move_rig_pass_time(int64_t ms);
/* The same, but the time of this shard stands still. */
void move_rig_stall(uint32_t stalled, int64_t ms);

/* Replies live until move_rig_close(). */
Kv__Reply *move_rig_ask(uint32_t shard, Kv__Request *request);
/* The same; takes the request. */
Kv__Reply *move_rig_send(uint32_t shard, Kv__Request *request);
/* Takes a request that begins to wait. */
void move_rig_wait(uint32_t shard, Kv__Request *request);
/* Sends a random write of any type to keys with this tag. */
void move_rig_churn(uint32_t shard, char tag);

/* Returns a move without a number. */
struct move_rig_move move_rig_plan(uint32_t source, uint32_t target, const char *tags);
/* Returns a move that is begun and accepted. */
struct move_rig_move move_rig_start(uint32_t source, uint32_t target, const char *tags);
/* The outcome is for `end`. */
Kv__Reply *
move_rig_step(struct move_rig_move move, Kv__MoveStep__StepCase step, Kv__MoveOutcome outcome);
/* NULL: at the target's position. */
Kv__Reply *move_rig_read(struct move_rig_move move, const ProtobufCBinaryData *position);
Kv__Reply *move_rig_write(struct move_rig_move move, Kv__MovePiece *piece);
/* Reads and writes the next piece. */
Kv__MovePiece *move_rig_copy(struct move_rig_move move);
/* Takes a started move to its end, and compares the contents. */
void move_rig_finish(struct move_rig_move move);
/* Asserts that the target has the keys that this state of the source has in the slots. */
void move_rig_compare(struct move_rig_move move, struct kv_machine *source);

#endif
