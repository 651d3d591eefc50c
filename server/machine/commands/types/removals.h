/* For kv_machine_estimate(): how many elements a command would remove now, at most. The functions
 * count no work, so they may run beside a command that has paused. */
#ifndef KV_MACHINE_REMOVALS_H
#define KV_MACHINE_REMOVALS_H

#include "server/machine/store/store.h"

uint64_t kv_estimate_list_trim(const struct kv_store *store, const Kv__ListTrim *command);
uint64_t kv_estimate_zset_remove_range(const struct kv_store *store,
                                       const Kv__ZSetRemoveRange *command);

#endif
