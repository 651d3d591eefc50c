/* The last step of a staged write (docs/internals/staging.md). */
#ifndef KV_MACHINE_STAGE_H
#define KV_MACHINE_STAGE_H

#include "server/machine/commands/command.h"

/* Returns the staged request that a step RUN names, with the step's own id, stamp, identity and
 * options. It lies in the arena, and borrows the staging and `run`. NULL: `run` is another request,
 * or its staging is absent, incomplete or holds no write that can be staged. */
const Kv__Request *
kv_stage_unpack(const struct kv_machine *machine, const Kv__Request *run, struct kv_arena *arena);

/* As kv_machine_answer() for a Stage. A step RUN has the answer of its staged request. */
void kv_stage_answer(struct kv_machine *machine,
                     const Kv__Request *request,
                     kv_machine_reply_fn fn,
                     void *arg);

/* Runs a request of the log that has no stamp, or whose stamp is new. */
static inline void kv_machine_write(struct kv_machine *machine,
                                    const Kv__Request *request,
                                    kv_machine_reply_fn fn,
                                    void *arg)
{
    if (request->command_case == KV__REQUEST__COMMAND_STAGE) {
        kv_stage_answer(machine, request, fn, arg);
    } else {
        (void)kv_machine_answer(machine, request, KV_COMMAND_WRITE, fn, arg);
    }
}

#endif
