/* What a node needs to slow the writers of leaving slots (docs/internals/shards/moves.md). */
#ifndef KV_MACHINE_MOVE_PACE_H
#define KV_MACHINE_MOVE_PACE_H

#include "server/machine/store/shards/moves.h"

struct kv_machine;

/* Returns the pace that is in force, or zeros. */
struct kv_move_pace kv_move_pace_of(const struct kv_machine *machine);

#endif
