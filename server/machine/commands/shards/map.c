#include "server/machine/commands/command.h"

KV_VALIDATE_NOTHING(shard_get)

int kv_run_shard_get(struct kv_machine *machine,
                     const Kv__Request *request,
                     struct kv_answer *answer)
{
    (void)machine;
    (void)request;
    return kv_error_set(&answer->refusal.error, KV_UNSUPPORTED, "this server has no shards");
}

KV_VALIDATE_NOTHING(shard_set)

int kv_run_shard_set(struct kv_machine *machine,
                     const Kv__Request *request,
                     struct kv_answer *answer)
{
    (void)machine;
    (void)request;
    return kv_error_set(&answer->refusal.error, KV_UNSUPPORTED, "this server has no shards");
}
