/* The controller tells each shard where the others are, and continues moves that stand still. No
 * answer of a shard depends on it, and several may run at once. It is driven as the mover is. Its
 * first request has shard 0: any shard that the driver can reach. */
#ifndef KV_CLIENT_CONTROLLER_H
#define KV_CLIENT_CONTROLLER_H

#include "client/lib/shards/mover.h"

struct kv_controller;

/* Gets a line for the operator when something changes. It may quote a server. */
typedef void (*kv_controller_log_fn)(void *arg, const char *line);

/* KV_NO_MEMORY. */
int kv_controller_open(kv_controller_log_fn log,
                       void *arg,
                       struct kv_controller **ret_controller) KV_MUST_CHECK;
/* At any time. Takes NULL. */
void kv_controller_close(struct kv_controller *controller);
bool kv_controller_next(struct kv_controller *controller,
                        uint64_t now_ns,
                        struct kv_shard_ask *ret_ask);
void kv_controller_on_answer(struct kv_controller *controller,
                             uint64_t now_ns,
                             const struct kv_shard_answer *answer);
uint64_t kv_controller_wake_ns(const struct kv_controller *controller);

/* The hints that follow from the shards' states. */
struct kv_shard_hints {
    Kv__ShardMap map;
    uint8_t owners[KV_SLOTS];
    Kv__Shard *shards[KV_SHARDS_MAX];
};

/* Takes the states by number, NULL for a shard that did not answer. `base` gives the list of
 * shards, and stands in for these; it is the map of shard 1 if that can be had. Borrows from both.
 */
void kv_shard_hints_of(const Kv__ShardMap *base,
                       const Kv__ShardState *const states[KV_SHARDS_MAX + 1],
                       struct kv_shard_hints *ret_hints);

#endif
