/* A call of a client, from its submission to its end, and what the checkers learn of it. */
#include "tests/sim/world/sim.h"

#include "client/lib/core/session_internal.h"
#include "common/assert.h"
#include "tests/sim/shards/shards.h"

#include <inttypes.h>

/* The session gives back one pointer: the number of the call; the client is found by it. */
static struct sim *ending_sim;

static void count_end(struct sim *sim, struct sim_client *client, const struct history_call *call)
{
    enum kv_retry retry = kv_status_retry(call->status);

    if (call->status == 0 && call->cls == KV_COMMAND_WRITE) {
        sim->counts.acknowledged_writes++;
        client->healed_writes += sim->has_healed;
    }
    sim->counts.reads += call->status == 0 && call->cls != KV_COMMAND_WRITE;
    sim->counts.unknown += retry == KV_RETRY_UNKNOWN;
    sim->counts.refused += retry == KV_RETRY_LATER || retry == KV_RETRY_ELSEWHERE;
}

/* What the model does not follow is recorded as a transaction, of which the judge knows only that
 * it may make a revision. */
static Kv__Request foreign_write(void)
{
    static Kv__Txn nothing = KV__TXN__INIT;
    Kv__Request request = KV__REQUEST__INIT;

    request.command_case = KV__REQUEST__COMMAND_TXN;
    request.txn = &nothing;
    return request;
}

static Kv__Reply foreign_reply(const Kv__Reply *reply)
{
    Kv__Reply copy = KV__REPLY__INIT;

    copy.code = reply->code;
    copy.revision = reply->revision;
    return copy;
}

static void record_end(struct sim *sim,
                       const struct sim_client *client,
                       const struct history_call *call,
                       const struct kv_session_answer *answer)
{
    const Kv__Request *request = sim->recorded->ops[call->recorded].request;
    const Kv__Reply *reply = call->cls == KV_COMMAND_STREAM ? NULL : answer->reply;
    Kv__Reply foreign;

    if (reply && request->command_case == KV__REQUEST__COMMAND_TXN) {
        foreign = foreign_reply(reply);
        reply = &foreign;
    }
    KV_ASSERT(kv_history_end(sim->recorded,
                             call->recorded,
                             (int64_t)sim->now_ns,
                             client->heard_from,
                             answer->status,
                             reply) == 0);
}

static void note_lease(struct sim *sim, const Kv__Reply *reply)
{
    if (reply && reply->result_case == KV__REPLY__RESULT_LEASE_GRANT) {
        sim->chosen_lease = reply->lease_grant->lease_id;
    }
}

static void on_end(void *arg, const struct kv_session_answer *answer)
{
    struct sim *sim = ending_sim;
    size_t number = (size_t)(uintptr_t)arg;
    struct history_call *call;
    struct sim_client *client;

    if (sim->is_over) {
        return;
    }
    history_return(&sim->history, number, sim->now_ns, answer->status, answer->reply);
    call = &sim->history.calls[number];
    client = &sim->clients[call->client];
    sim->known_revision =
        call->revision > sim->known_revision ? call->revision : sim->known_revision;
    client->n_pending--;
    note_lease(sim, answer->reply);
    if (answer->reply) {
        sim_json_check(sim, answer->reply);
    }
    if (sim->profile.locks_percent > 0) {
        sim_locks_ended(client, call, answer->reply);
    }
    if (call->recorded != SIZE_MAX) {
        record_end(sim, client, call, answer);
    }
    count_end(sim, client, call);
    if (sim->options.trace) {
        sim_note(sim,
                 0,
                 "client %u call %zu: %s at revision %" PRId64 " %s",
                 client->id,
                 number,
                 kv_status_name(answer->status),
                 call->revision,
                 answer->status ? answer->error->message : "");
    }
}

size_t sim_call_of(const struct kv_request *request)
{
    return request->end_fn == on_end ? (size_t)(uintptr_t)request->arg : SIZE_MAX;
}

static void on_item(void *arg, const Kv__StreamItem *item)
{
    size_t number = (size_t)(uintptr_t)arg;

    history_item(&ending_sim->history, number, item);
    if (ending_sim->history.calls[number].recorded != SIZE_MAX) {
        KV_ASSERT(kv_history_item(
                      ending_sim->recorded, ending_sim->history.calls[number].recorded, item) == 0);
    }
}

/* What a node says of itself has no place in the order of all commands; what the model does not
 * know has one if it makes a revision. */
static void record(struct sim *sim,
                   struct sim_client *client,
                   size_t number,
                   const Kv__Request *request,
                   bool is_judged)
{
    struct history_call *call = &sim->history.calls[number];
    Kv__Request foreign = foreign_write();

    if (call->cls == KV_COMMAND_WRITE ||
        (is_judged && call->cls != KV_COMMAND_NODE && call->cls != KV_COMMAND_UNSUPPORTED)) {
        KV_ASSERT(kv_history_begin(sim->recorded,
                                   client->id + 1,
                                   (int64_t)sim->now_ns,
                                   is_judged ? request : &foreign,
                                   &call->recorded) == 0);
    }
}

void sim_call_submit(struct sim_client *client,
                     Kv__Request *request,
                     struct kv_call_options options,
                     bool is_stream,
                     bool is_judged)
{
    struct sim *sim = client->sim;
    size_t number;

    if (sim->shards) {
        sim_shards_aim(sim->shards, request, &options);
    }
    if (sim_chance(sim, SIM_RANDOM_LOAD, 100)) {
        options.deadline_ms = 1 + (unsigned)sim_random(sim, SIM_RANDOM_LOAD, 1000);
    }
    request->serializable = options.serializable;
    ending_sim = sim;
    number = history_call(&sim->history, client->id, sim->now_ns, request, options.repeatable);
    sim->history.calls[number].is_stampable = !kv_command_is_repeatable(request);
    record(sim, client, number, request, is_judged);
    if (sim->options.trace) {
        sim_note(sim,
                 0,
                 "client %u call %zu: command %d",
                 client->id,
                 number,
                 (int)request->command_case);
    }
    KV_ASSERT(kv_session_submit(client->session,
                                sim->now_ns,
                                request,
                                &options,
                                is_stream ? on_item : NULL,
                                on_end,
                                (void *)(uintptr_t)number,
                                &client->last_id) == 0);
    client->waiting_id = kv_command_waits(request) ? client->last_id : client->waiting_id;
    client->n_pending++;
    client->n_commands++;
    sim->counts.commands++;
}
