#include "server/machine/commands/cluster/work.h"

#include "common/reached.h"
#include "server/machine/commands/cluster/access.h"

#include <inttypes.h>
#include <string.h>

int kv_work_check(const struct kv_machine *machine, int status, struct kv_answer *answer)
{
    const uint64_t most = machine->caller.work_max;
    struct kv_refusal *refusal = &answer->refusal;
    /* Some commands refuse before they have counted the work. */
    const bool is_refused = status == KV_TOO_LARGE && refusal->hint.limit &&
                            strcmp(refusal->hint.limit, "work-limit") == 0;

    if (most >= machine->settings.work_elements || (machine->store.work <= most && !is_refused)) {
        return status;
    }
    KV_REACHED("user-over-work");
    answer->reply.result_case = KV__REPLY__RESULT__NOT_SET;
    refusal->hint.limit = (char *)(uintptr_t) "user-work";
    refusal->hint.limit_value = most;
    return kv_error_set(&refusal->error,
                        KV_TOO_LARGE,
                        "the command has changed nothing: it does more work than the %" PRIu64
                        " elements that its user may: do it in pieces, or raise the limit "
                        "(kvctl user set --work)",
                        most);
}

void kv_machine_on_work(struct kv_machine *machine, kv_work_fn fn, void *arg)
{
    machine->on_work = fn;
    machine->on_work_arg = arg;
}

void kv_work_report(struct kv_machine *machine, uint64_t work, bool is_write)
{
    if (machine->on_work) {
        machine->on_work(machine->on_work_arg, machine->caller.identity, work, is_write);
    }
}
