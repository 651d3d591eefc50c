/* The limits of a user's work (docs/internals/rates.md). The bound for one command is replicated
 * state, and the machine enforces it. For the rate, the machine only reports what each command has
 * cost. Core thread, or the thread of a reader. */
#ifndef KV_MACHINE_WORK_H
#define KV_MACHINE_WORK_H

#include "server/machine/commands/answer.h"

/* Returns the elements that a command of machine->caller may touch. */
static inline uint64_t kv_work_limit(const struct kv_machine *machine)
{
    const uint64_t most = machine->settings.work_elements, own = machine->caller.work_max;

    return own != 0 && own < most ? own : most;
}

/* Returns what the running or last command has cost, as kv_machine_effort() does. */
static inline uint64_t kv_work_effort(const struct kv_machine *machine)
{
    enum { WRITTEN_BYTES = 128 }; /* of versions that are as much work as an element */

    return machine->store.work + machine->store.page_bytes / KV_BITMAP_ELEMENT_BYTES +
           machine->store.written_bytes / WRITTEN_BYTES;
}

/* Returns the status with which a command of a caller with a bound ends. That is KV_TOO_LARGE if
 * the command has exceeded the bound, also where a part of it has ignored the refusal. */
int kv_work_check(const struct kv_machine *machine,
                  int status,
                  struct kv_answer *answer) KV_MUST_CHECK;

/* Reports the work of a caller with a rate. */
void kv_work_report(struct kv_machine *machine, uint64_t work, bool is_write);

#endif
