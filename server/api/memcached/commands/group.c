/* Groups: reads and writes of a pipeline as one transaction (proto/group.h). */
#include "proto/group.h"

#include "server/api/memcached/commands/command.h"

/* So that a full group stays within KV_TXN_OPERATIONS_MAX. */
enum { MEMBER_OPERATIONS_MAX = KV_TXN_OPERATIONS_MAX / KV_PIPELINE_GROUP_MAX - 1 };

/* No answer may follow the error of a quiet get, so that command stays outside. */
bool kv_memcached_may_group(const struct kv_memcached_call *call)
{
    return call->action == KV_MEMCACHED_ASK && !call->is_alone && !kv_memcached_needs_read(call) &&
           !call->form.hides_miss && call->sent_bytes <= KV_PIPELINE_GROUP_BYTES &&
           call->n_operations <= MEMBER_OPERATIONS_MAX;
}

struct kv_memcached_call *kv_memcached_group(struct kv_memcached_call *const *calls,
                                             uint32_t n,
                                             const struct kv_memcached_host *host,
                                             struct kv_arena *arena)
{
    struct kv_group *whole = kv_arena_alloc(arena, sizeof *whole);
    Kv__Request **operations = kv_arena_alloc(arena, n * sizeof(Kv__Request *));
    struct kv_memcached_call **members =
        kv_arena_copy(arena, calls, n * sizeof(struct kv_memcached_call *));
    struct kv_memcached_step step;
    struct kv_memcached_call *group;

    if (!whole || !operations || !members || !kv_memcached_begin(&step, host, arena)) {
        return NULL;
    }
    group = step.call;
    group->members = members;
    group->n_members = n;
    for (uint32_t i = 0; i < n; i++) {
        step.call = calls[i];
        kv_memcached_claim_at_once(&step);
        operations[i] = calls[i]->request;
        group->sent_bytes += calls[i]->sent_bytes;
    }
    if (step.lacks_memory) {
        kv_memcached_ungroup(group);
        return NULL;
    }
    kv_group_init(whole, operations, n);
    group->action = KV_MEMCACHED_ASK;
    group->request = &whole->request;
    /* Its members may still have to go before the commands that follow. */
    group->is_alone = true;
    return group;
}

void kv_memcached_ungroup(const struct kv_memcached_call *group)
{
    for (uint32_t i = 0; i < group->n_members; i++) {
        kv_memcached_read_first(group->members[i]);
    }
}

/* Without results, each member gets the reply of the whole. */
void kv_memcached_write_group(struct kv_memcached_call *group,
                              const Kv__Reply *reply,
                              struct kv_memcached_out *out)
{
    const bool has_results = reply->result_case == KV__REPLY__RESULT_TXN;

    group->outcome = kv_group_is_refused(reply->code) ? KV_MEMCACHED_SPLIT : KV_MEMCACHED_ANSWERED;
    for (uint32_t i = 0; i < group->n_members && group->outcome != KV_MEMCACHED_SPLIT; i++) {
        kv_memcached_write_reply(
            group->members[i], has_results ? reply->txn->replies[i] : reply, out);
    }
}
