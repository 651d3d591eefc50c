/* Groups: reads and writes of a pipeline that go to the store as one transaction, so that they
 * share one commit. Each command has the answer that it would have alone. A group that exceeds a
 * limit or lacks a right has done nothing, and its commands go one by one (docs/adr/0020). */
#include "proto/redis/access.h"

#include "proto/commands.h"
#include "proto/group.h"

/* Whether translating it changes nothing of the connection, and a read is a small one. */
static bool is_of_data(const struct kv_redis_command *command)
{
    return command && !kv_redis_has_trait(command, KV_REDIS_RUNS_ALONE) &&
           (kv_redis_has_flag(command, KV_REDIS_FLAG_WRITE) ||
            kv_redis_has_trait(command, KV_REDIS_RUNS_SCRIPT) ||
            (kv_redis_has_flag(command, KV_REDIS_FLAG_READONLY) &&
             kv_redis_has_flag(command, KV_REDIS_FLAG_FAST)));
}

/* Within a transaction a pop would take an element before the clients that wait for it. */
static bool is_pop(const Kv__Request *request)
{
    return request->command_case == KV__REQUEST__COMMAND_LIST_POP ||
           request->command_case == KV__REQUEST__COMMAND_LIST_MOVE ||
           request->command_case == KV__REQUEST__COMMAND_ZSET_POP ||
           request->command_case == KV__REQUEST__COMMAND_GROUP_READ;
}

static bool fits_transaction(const struct kv_redis_call *call)
{
    return call && call->request && !call->step && !call->is_long && !is_pop(call->request) &&
           (kv_command_flags(call->request) & KV_IN_TXN);
}

bool kv_redis_may_group(const struct kv_redis_call *call)
{
    const struct kv_slice last = call->words[call->n_words - 1];

    return (size_t)(last.data + last.size - call->words[0].data) <= KV_PIPELINE_GROUP_BYTES &&
           !call->is_silent && !call->client->is_readonly && is_of_data(call->command) &&
           fits_transaction(call);
}

struct kv_redis_call *kv_redis_translate_ahead(const struct kv_redis_call *first,
                                               const struct kv_redis_words *words)
{
    struct kv_buf nowhere;
    struct kv_redis_out out = {.to = &nowhere};
    const struct kv_redis_command *command =
        words->n > 0 ? kv_redis_command_find(words->words[0]) : NULL;
    struct kv_redis_call *call;

    if (!is_of_data(command) || kv_redis_rows_have(&first->client->denied, command)) {
        return NULL;
    }
    kv_buf_init(&nowhere, 1);
    call = kv_redis_translate(first->client, first->arena, words, &out);
    kv_buf_deinit(&nowhere);
    if (call) {
        call->out = NULL;
    }
    return fits_transaction(call) ? call : NULL;
}

struct kv_redis_call *kv_redis_group(struct kv_redis_call *const *calls, uint32_t n)
{
    struct kv_arena *arena = calls[0]->arena;
    struct {
        struct kv_redis_call call;
        struct kv_redis_group group;
        struct kv_group whole;
    } *all = kv_arena_alloc(arena, sizeof *all);
    struct kv_redis_member *members = kv_arena_alloc(arena, n * sizeof *members);
    Kv__Request **operations = kv_arena_alloc(arena, n * sizeof(Kv__Request *));

    if (!all || !members || !operations) {
        return NULL;
    }
    for (uint32_t i = 0; i < n; i++) {
        members[i] = (struct kv_redis_member){.call = calls[i]};
        operations[i] = calls[i]->request;
    }
    kv_group_init(&all->whole, operations, n);
    all->group = (struct kv_redis_group){.members = members, .n = n};
    all->call = *calls[0];
    all->call.request = &all->whole.request;
    all->call.group = &all->group;
    all->call.is_lesson = true;
    return &all->call;
}

/* The reply has no results: an error of the whole, or a retry whose answer was not kept. */
static void render_without_result(const struct kv_redis_call *call,
                                  const Kv__Reply *reply,
                                  struct kv_redis_out *out)
{
    if (reply->code == KV__CODE__OK && !kv_command_writes(call->request)) {
        kv_redis_write_error(out, "MASTERDOWN the answer was lost with the leader");
    } else {
        kv_redis_render(call, reply, out);
    }
}

void kv_redis_render_group(struct kv_redis_group *group,
                           const Kv__Reply *reply,
                           struct kv_redis_out *out)
{
    const bool has_results =
        reply->code == KV__CODE__OK && reply->result_case == KV__REPLY__RESULT_TXN;

    group->is_refused = kv_group_is_refused(reply->code);
    for (uint32_t i = 0; i < group->n && !group->is_refused; i++) {
        struct kv_redis_member *member = &group->members[i];
        const size_t before = out->to->size;

        if (has_results) {
            kv_redis_render(member->call, reply->txn->replies[i], out);
        } else {
            render_without_result(member->call, reply, out);
        }
        member->answer_bytes = out->to->size - before;
    }
}
