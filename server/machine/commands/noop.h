/* No-ops: writes that change nothing, so that one node can answer them without the log
 * (docs/adr/0045). Core thread.
 *
 * A *dry run* executes a write with the usual handlers, outside the log. It gives up before the
 * first operation that may change the state. A *look* predicts the result of a dry run at a small
 * cost. A wrong look costs time, and nothing else. */
#ifndef KV_MACHINE_NOOP_H
#define KV_MACHINE_NOOP_H

#include "server/machine/commands/requests.h"

/* Looks at a valid write, between commands. *n_misses belongs to the write's connection, and starts
 * at 0. After many looks in a row have found a change, most writes get none, and false. */
bool kv_machine_looks_like_noop(struct kv_machine *machine,
                                const Kv__Request *request,
                                uint8_t *n_misses);
/* Makes a dry run of a valid write, between commands. Calls fn with the reply that an entry of the
 * cluster time now_ms would give, also a refusal. False: the write needs the log, and fn was not
 * called. A stamp is not recorded, so no other try of the write may exist. */
bool kv_machine_answer_noop(struct kv_machine *machine,
                            const Kv__Request *request,
                            int64_t now_ms,
                            kv_machine_reply_fn fn,
                            void *arg) KV_MUST_CHECK;

/* --- for the commands --- */
/* Precedes each operation unless machine->dry is KV_DRY_OFF. False: the dry run has given up. */
bool kv_noop_admits(struct kv_machine *machine, const Kv__Request *operation) KV_MUST_CHECK;
/* Precedes a script that may write. */
void kv_noop_begin_script(struct kv_machine *machine);
/* Follows that script, and remembers whether a dry run of it succeeds. needs_log: for a reason
 * other than its calls. False: the dry run has given up. */
bool kv_noop_end_script(struct kv_machine *machine,
                        const Kv__Script *script,
                        bool needs_log) KV_MUST_CHECK;

#endif
