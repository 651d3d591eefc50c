/* A call of Redis as a command of the pipeline: its options, its groups, and what follows from its
 * answer. */
#include "common/inline.h"
#include "proto/pack.h"
#include "server/api/redis/resp_conn.h"

#include <string.h>

static void describe(struct kv_pipeline_command *command, struct kv_redis_call *call)
{
    const struct kv_slice *last = &call->words[call->n_words - 1];

    command->request.owner = call;
    command->request.op.is_long = call->is_long;
    command->request.op.may_skip_log = call->request->command_case == KV__REQUEST__COMMAND_PUBLISH;
    command->asked = call->request;
    command->sent_bytes = (uint32_t)(last->data + last->size - call->words[0].data);
    command->request.op.staged = call->staged;
    command->is_alone = call->staged || call->is_lesson || call->step;
}

struct kv_pipeline_command *kv_resp_command(struct kv_net_batch *batch, struct kv_redis_call *call)
{
    struct kv_pipeline_command *command = kv_pipeline_command_new(batch);

    if (command) {
        describe(command, call);
    }
    return command;
}

/* A transaction has more than the words of its EXEC. */
static size_t counted_bytes(const struct kv_pipeline_command *command)
{
    const struct kv_redis_call *call = command->request.owner;
    size_t bytes = 0;

    if (call->request->command_case == KV__REQUEST__COMMAND_TXN) {
        bytes = call->read_bytes > 0 ? call->read_bytes : call->packed_command.size;
        return bytes > 0 ? bytes : kv_proto_size(&call->request->base);
    }
    for (uint32_t i = 0; i < call->n_words; i++) {
        bytes += call->words[i].size;
    }
    return bytes;
}

/* The translation of a large write has packed its command already. */
static void pack(const struct kv_pipeline_command *command, struct kv_decoded_request *decoded)
{
    const struct kv_redis_call *call = command->request.owner;
    const struct kv_slice packed = call->packed_command;

    if (call->long_reply == KV_REDIS_LONG_REPLY_CLAIMED) {
        call->request->reply_mib = kv_resp_reply_mib(command);
    }
    if (call->staged) {
        decoded->bytes = kv_slice_str("");
    } else if (packed.size == 0) {
        decoded->bytes = kv_proto_pack_in(&command->request.batch->arena, &call->request->base);
    } else if (packed.data) {
        decoded->bytes = kv_redis_pack_rest(call->request, packed);
        decoded->identity_room = packed.data + packed.size;
    } else {
        decoded->bytes = packed; /* it is refused for its size */
    }
}

/* ---------------------------------------------------------------- groups */

static bool may_group(struct kv_conn *conn, const struct kv_pipeline_command *first)
{
    (void)conn;
    return !first->request.op.staged && kv_redis_may_group(first->request.owner);
}

static size_t look_ahead(struct kv_conn *conn,
                         const struct kv_pipeline_command *first,
                         struct kv_slice in,
                         void **ret_call,
                         const Kv__Request **ret_request)
{
    const struct kv_redis_call *first_call = first->request.owner;
    struct kv_redis_reader reader = {0};
    struct kv_redis_words words = {0};
    struct kv_error error;
    const int64_t size = kv_redis_read(&reader, in, first_call->arena, &words, &error);
    struct kv_redis_call *call = size > 0 ? kv_redis_translate_ahead(first_call, &words) : NULL;

    (void)conn;
    if (!call) {
        /* It is read again, and may have a password. */
        kv_crypto_cleanse((void *)(uintptr_t)words.bytes.data, words.bytes.size);
        return 0;
    }
    *ret_call = call;
    *ret_request = call->request;
    return (size_t)size;
}

static bool
group(struct kv_conn *conn, struct kv_pipeline_command *first, void *const *calls, uint32_t n)
{
    struct kv_redis_call *members[KV_PIPELINE_GROUP_MAX];
    struct kv_redis_call *whole;

    memcpy(members, calls, n * sizeof *calls);
    whole = kv_redis_group(members, n);
    if (!whole || kv_resp_track((struct resp_conn *)conn, first, whole) != 0) {
        return false;
    }
    for (uint32_t i = 1; i < n; i++) {
        kv_redis_monitor(members[i]);
    }
    for (uint32_t i = 1; conn->thread->shards && i < n; i++) {
        kv_resp_note_pipelined((struct resp_conn *)conn, members[i]);
    }
    describe(first, whole);
    return true;
}

static KV_APART int
split(struct resp_conn *resp, const struct kv_redis_group *refused, struct kv_net_batch *batch)
{
    int status = 0;

    for (uint32_t i = 0; i < refused->n && status == 0; i++) {
        struct kv_redis_call *call = refused->members[i].call;
        struct kv_pipeline_command *member = kv_resp_command(batch, call);

        status = member ? kv_resp_track(resp, member, call) : KV_NO_MEMORY;
        status = status ? status : kv_pipeline_split(&resp->conn, member, refused->n);
    }
    return status;
}

/* ---------------------------------------------------------------- answers */

/* Counts a command, or those of a group. */
static void tally(struct resp_conn *resp,
                  const struct kv_redis_call *call,
                  struct kv_slice answer,
                  uint64_t duration_ns)
{
    if (!call->group) {
        kv_resp_count(resp, call, answer, duration_ns);
        return;
    }
    for (uint32_t i = 0; i < call->group->n; i++) {
        const struct kv_redis_member *member = &call->group->members[i];

        kv_resp_count(
            resp, member->call, kv_slice_of(answer.data, member->answer_bytes), duration_ns);
        answer.data += member->answer_bytes;
    }
}

static KV_APART int ask_next_piece(struct kv_conn *conn, struct kv_pipeline_command *last)
{
    struct kv_pipeline_command *next = kv_resp_command(last->request.batch, last->request.owner);

    if (!next) {
        return KV_NO_MEMORY;
    }
    kv_redis_begin_piece(last->request.owner);
    kv_pipeline_repeat(conn, last, next);
    return 0;
}

static KV_APART int repeat_for_reply(struct resp_conn *resp, struct kv_pipeline_command *refused)
{
    struct kv_redis_call *call = refused->request.owner;
    struct kv_pipeline_command *next = kv_resp_command(refused->request.batch, call);
    const int status = next ? kv_resp_track(resp, next, call) : KV_NO_MEMORY;

    if (status == 0) {
        call->request->session = NULL;
        kv_pipeline_follow_up(&resp->conn, refused, next);
    }
    return status;
}

static int
conclude(struct kv_conn *conn, struct kv_pipeline_command *command, struct kv_slice *answer)
{
    struct resp_conn *resp = (struct resp_conn *)conn;
    const struct kv_net_request *request = &command->request;
    const struct kv_redis_call *call = request->owner;

    if (resp->sync) {
        kv_resp_sync_fail(resp, *answer);
        command->goes_on = !kv_conn_is_open(conn);
    }
    if (call->step) {
        command->goes_on = true;
        kv_resp_dialog_reply(resp, *answer);
        return 0;
    }
    if (call->long_reply == KV_REDIS_LONG_REPLY_WANTED && kv_resp_may_repeat(resp, command)) {
        return repeat_for_reply(resp, command);
    }
    if (call->is_lesson) {
        if (kv_redis_has_piece(call)) {
            return ask_next_piece(conn, command);
        }
        if (call->group && call->group->is_refused) {
            return split(resp, call->group, request->batch);
        }
        kv_redis_learn(&resp->client, call);
    }
    if ((call->meets_limit || call->n_parts > 0) &&
        (kv_pipeline_has_queued(conn) || conn->in_start < conn->in.size || resp->paused.call ||
         resp->client.in_multi)) {
        kv_resp_spare(resp, call);
    }
    if (command->piece_bytes > 0) {
        kv_redis_tally_add_done(resp->tally, call, conn->thread->now_ns - request->arrived_ns);
        kv_resp_log(call, conn->thread->now_ns - request->arrived_ns, command->piece_bytes);
        return 0;
    }
    tally(resp,
          call,
          *answer,
          kv_resp_is_blocked(conn, request) ? 0 : conn->thread->now_ns - request->arrived_ns);
    if (answer->size > 0 && answer->data[0] == '-') {
        kv_resp_note_error(resp, *answer);
    }
    if (call->is_silent) {
        answer->size = 0;
    }
    return 0;
}

/* A command sees the subscriptions that its connection has changed before it. The pieces of
 * SYNC keep the permits of the first one, so they wait here for the rate of bytes. The node keeps
 * no order between a staged write and the writes before it. */
static KV_APART bool waits_for_any(struct kv_conn *conn, const struct kv_pipeline_command *command)
{
    struct resp_conn *resp = (struct resp_conn *)conn;
    const struct kv_redis_call *call = command->request.owner;

    if (resp->spared.n > 0 || resp->lacks_watch) {
        kv_resp_check_spared(resp, call);
    }
    return (resp->pipeline.decoded.cls == KV_COMMAND_WRITE &&
            kv_resp_waits_for_fetch(resp, call)) ||
           resp->n_changes > 0 || kv_resp_pause_holds(conn, command) ||
           (resp->sync && kv_resp_sync_waits(resp)) ||
           (call->staged && kv_pipeline_has_sent(conn)) ||
           (call->long_reply == KV_REDIS_LONG_REPLY_WANTED && kv_resp_reply_waits(resp, command));
}

/* Most commands have none of those reasons. */
static bool must_wait(struct kv_conn *conn, const struct kv_pipeline_command *command)
{
    struct resp_conn *resp = (struct resp_conn *)conn;
    const struct kv_redis_call *call = command->request.owner;

    if ((resp->spared.n | resp->fetched.n | call->n_parts | call->long_reply) != 0 ||
        resp->n_changes > 0 || resp->sync || call->staged || kv_resp_is_paused(resp) ||
        atomic_load_explicit(&resp->client.is_paused, memory_order_relaxed) ||
        (resp->pipeline.decoded.cls == KV_COMMAND_WRITE && kv_resp_may_fetch_much(call))) {
        return waits_for_any(conn, command);
    }
    return false;
}

const struct kv_pipeline_ops kv_resp_pipeline_ops = {
    .conclude = conclude,
    .is_paused = must_wait,
    .counted_bytes = counted_bytes,
    .pack = pack,
    .sets_by_redis = true,
    .blocked = kv_resp_begin_pop,
    .may_group = may_group,
    .look_ahead = look_ahead,
    .group = group,
};
