#include "server/machine/commands/command.h"

KV_VALIDATE_NOTHING(move_step)

int kv_run_move_step(struct kv_machine *machine,
                     const Kv__Request *request,
                     struct kv_answer *answer)
{
    (void)machine;
    (void)request;
    return kv_error_set(&answer->refusal.error, KV_UNSUPPORTED, "this server has no shards");
}

KV_VALIDATE_NOTHING(move_read)

int kv_run_move_read(struct kv_machine *machine,
                     const Kv__Request *request,
                     struct kv_answer *answer)
{
    (void)machine;
    (void)request;
    return kv_error_set(&answer->refusal.error, KV_UNSUPPORTED, "this server has no shards");
}

KV_VALIDATE_NOTHING(move_write)

int kv_run_move_write(struct kv_machine *machine,
                      const Kv__Request *request,
                      struct kv_answer *answer)
{
    (void)machine;
    (void)request;
    return kv_error_set(&answer->refusal.error, KV_UNSUPPORTED, "this server has no shards");
}
