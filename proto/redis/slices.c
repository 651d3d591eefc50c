/* Large commands are translated and packed on a fiber, a slice in each turn of their connection. */
#include "proto/redis/command.h"

#include "common/inline.h"
#include "common/memory/blocks.h"
#include "proto/commands.h"
#include "proto/pack.h"

#include <stdlib.h>

/* A command below these is translated at once, in a few milliseconds. The commands of a group have
 * no more words. A payload of RESTORE may expand to 88 times its size. */
enum {
    QUICK_WORDS_MAX = KV_PIPELINE_GROUP_BYTES / 2,
    QUICK_BYTES_MAX = 64 * KV_KIB,
    QUICK_COPIED_BYTES_MAX = 4 * KV_MIB,
};

struct kv_redis_slices {
    struct kv_fiber *fiber;
    struct kv_redis_call *call;
    /* Other answers of the connection are written between two slices. */
    struct kv_buf answer;
    struct kv_redis_out out;
    bool is_partial; /* as the command itself has left it */
};

/* ---------------------------------------------------------------- on the fiber */

static void pause_if_due(void *arg)
{
    const struct kv_redis_call *call = ((struct kv_redis_slices *)arg)->call;

    if (!kv_fiber_is_abandoned() && call->host->now_ns() >= call->client->pause_ns) {
        kv_fiber_pause();
    }
    (void)kv_fiber_allow(KV_APPLY_STEPS);
}

static KV_INLINE void translate(struct kv_redis_call *call)
{
    if (call->is_queued) {
        kv_redis_queue_words(call);
    } else {
        call->command->translate(call);
    }
}

static void prepare_request(struct kv_redis_call *call)
{
    if (call->host->check_in_steps) {
        call->host->check_in_steps(call);
    }
    if (!call->request) {
        return;
    }
    if (kv_command_writes(call->request)) {
        kv_redis_pack_command(call);
    } else if (call->n_parts > 0) {
        call->read_bytes = (uint32_t)kv_proto_size_in_steps(&call->request->base);
    }
}

/* EXEC also returns between two of its commands. */
static void translate_all(void *arg)
{
    struct kv_redis_call *call = ((struct kv_redis_slices *)arg)->call;

    do {
        pause_if_due(arg);
        translate(call);
    } while (call->is_partial);
    if (call->request && !call->step && !kv_fiber_is_abandoned()) {
        prepare_request(call);
    }
    /* Checking the request takes a turn of its own. */
    pause_if_due(arg);
}

/* ---------------------------------------------------------------- beside it */

/* These borrow the names and rights of other users, have a secret, or end with a dialog. */
static bool must_not_pause(const struct kv_redis_call *call)
{
    return call->command->needs == KV_REDIS_NEEDS_ROOT || call->is_secret ||
           kv_redis_has_trait(call->command, KV_REDIS_CHANGES_TOPICS);
}

/* Also sets has_long_word. */
static bool is_large(struct kv_redis_call *call)
{
    size_t bytes = 0;

    if (kv_redis_has_trait(call->command, KV_REDIS_RUNS_QUEUE)) {
        return call->client->queued.size > QUICK_BYTES_MAX;
    }
    /* The input, where it is known, is longer than its words. */
    if (call->input.size == 0 || call->input.size > QUICK_BYTES_MAX) {
        for (uint32_t i = 1; i < call->n_words; i++) {
            bytes += call->words[i].size;
        }
    }
    if (bytes <= QUICK_BYTES_MAX) {
        return call->n_words > QUICK_WORDS_MAX;
    }
    call->has_long_word = bytes > KV_VALUE_BYTES_MAX && call->client->long_bytes_max > 0;
    return (call->n_words > QUICK_WORDS_MAX || bytes > QUICK_COPIED_BYTES_MAX ||
            kv_redis_has_trait(call->command, KV_REDIS_EXPANDS));
}

/* Without memory the command is translated at once. */
static void begin(struct kv_redis_call *call)
{
    static const struct kv_fiber_ops ops = {translate_all, pause_if_due};
    struct kv_redis_slices *slices = calloc(1, sizeof *slices);

    if (!slices || kv_fiber_open(&ops, slices, &slices->fiber) != 0) {
        free(slices);
        return;
    }
    slices->call = call;
    kv_buf_init(&slices->answer, call->out->to->max_size);
    slices->out = (struct kv_redis_out){.to = &slices->answer, .protocol = call->out->protocol};
    call->client->slices = slices;
}

static void run(struct kv_redis_slices *slices)
{
    struct kv_redis_call *call = slices->call;

    call->out = &slices->out;
    call->is_partial = slices->is_partial;
    kv_fiber_run(slices->fiber);
    slices->is_partial = call->is_partial;
    call->is_partial = kv_fiber_is_paused(slices->fiber);
}

static void pass_answer(struct kv_redis_slices *slices, struct kv_redis_out *out)
{
    const struct kv_buf former = *out->to;

    out->protocol = slices->out.protocol;
    out->status = out->status ? out->status : slices->out.status;
    if (former.size == 0 && slices->answer.size > KV_COPY_BYTES_MAX) {
        *out->to = slices->answer;
        slices->answer = former;
    } else {
        kv_redis_write_raw(out, kv_slice_of(slices->answer.data, slices->answer.size));
    }
}

static void end(struct kv_redis_client *client)
{
    kv_fiber_close(client->slices->fiber);
    kv_buf_deinit_later(&client->slices->answer);
    free(client->slices);
    client->slices = NULL;
}

KV_INLINE void kv_redis_translate_slice(struct kv_redis_call *call)
{
    struct kv_redis_client *client = call->client;
    struct kv_redis_out *out = call->out;

    if (must_not_pause(call)) {
        const unsigned steps = kv_fiber_allow(0);

        translate(call);
        (void)kv_fiber_allow(steps);
        return;
    }
    if (is_large(call) && client->pause_ns > 0 && !client->slices && !client->runs_exec) {
        begin(call);
    }
    if (!client->slices || client->slices->call != call) {
        translate(call);
        return;
    }
    run(client->slices);
    call->out = out;
    if (!call->is_partial) {
        pass_answer(client->slices, out);
        end(client);
    }
}

void kv_redis_abandon(struct kv_redis_client *client)
{
    if (client->slices) {
        kv_fiber_abandon(client->slices->fiber);
        run(client->slices);
        end(client);
    }
}

size_t kv_redis_partial_bytes(const struct kv_redis_client *client)
{
    return client->slices ? client->slices->answer.capacity : 0;
}
