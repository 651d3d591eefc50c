/* Inside `shard repair`: moves slots from a backup to the shards. */
#ifndef KV_KVCTL_SHARDS_REFILL_H
#define KV_KVCTL_SHARDS_REFILL_H

#include "client/kvctl/shards/shards.h"
#include "server/offline/saved_slots.h"

struct kvctl_refill {
    struct kv_saved_slots saved;
    uint8_t targets[KV_SLOTS]; /* repaired shards; 0: the slot does not come from the backup */
};

/* Returns the number that stands for the backup in a move to the target. If possible it is that of
 * no shard, so that controllers leave the move alone. */
uint32_t kvctl_refill_source(const struct kvctl_shards *shards, uint32_t target);
/* Makes one move for each file and target, and prints a line for it. Returns as the function of
 * kvctl_shards_run(). After a failure, the slots of the unfinished moves have no owner. */
int kvctl_refill_run(struct kvctl_shards *shards, struct kvctl_refill *refill) KV_MUST_CHECK;

#endif
