/* No-ops: pops and deletes whose keys are all absent. They change nothing, so one node can answer
 * them without the log (docs/adr/0045). Core thread, between commands. */
#ifndef KV_MACHINE_NOOP_H
#define KV_MACHINE_NOOP_H

#include "server/machine/commands/requests.h"

/* Tells whether a valid write is a no-op now. A write with a stamp changes its session, and a write
 * of a due key expires that key: neither is a no-op. */
bool kv_machine_is_noop(const struct kv_machine *machine, const Kv__Request *request);
/* Gives the reply that the log would give to a no-op at this point, also a refusal. */
void kv_machine_answer_noop(struct kv_machine *machine,
                            const Kv__Request *request,
                            kv_machine_reply_fn fn,
                            void *arg);

#endif
