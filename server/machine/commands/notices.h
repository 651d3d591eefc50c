/* The keyspace events of commands, with the names and in the order of redis. */
#ifndef KV_MACHINE_COMMANDS_NOTICES_H
#define KV_MACHINE_COMMANDS_NOTICES_H

#include "common/bytes.h"
#include "proto/kv.pb-c.h"

struct kv_machine;

/* Makes the notices of a command or operation that has just succeeded. Does nothing for a read, or
 * while the node wants none. */
void kv_notices_name(struct kv_machine *machine,
                     const Kv__Request *request,
                     const Kv__Reply *reply);
/* Tells whether the deletion is that of FLUSHALL or FLUSHDB. is_in_progress: as in its result. */
bool kv_notices_is_flush(const Kv__Delete *command, bool is_in_progress);
/* Returns whether a user may be notified of a key. The mode AUTH_TRIAL reports no refusal for it.
 */
bool kv_machine_may_read(struct kv_machine *machine, uint64_t identity, struct kv_slice key);

#endif
