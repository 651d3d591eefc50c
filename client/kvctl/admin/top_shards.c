/* What each shard says of itself. All are asked at once, so dead ones cost one deadline together.
 */
#include "client/kvctl/admin/top.h"
#include "client/kvctl/cli/login.h"

#include <kv/async.h>

#include <string.h>

static void note_error(struct kvctl_top_shard *shard, const char *message)
{
    shard->answers = false;
    snprintf(shard->error, sizeof shard->error, "%.150s", message);
}

static void on_status(void *arg, int status, const Kv__Reply *reply, const struct kv_error *error)
{
    struct kvctl_top_shard *shard = arg;
    const Kv__StatusResult *now;

    shard->all->n_calls--;
    if (status != 0 || reply->result_case != KV__REPLY__RESULT_STATUS) {
        note_error(shard, error->message);
        return;
    }
    now = reply->status;
    if (now->node_id == shard->node_id && now->uptime_ms > shard->uptime_ms &&
        now->requests >= shard->requests && now->revision >= shard->revision) {
        const double seconds = (double)(now->uptime_ms - shard->uptime_ms) / 1000;

        shard->requests_per_s = (double)(now->requests - shard->requests) / seconds;
        shard->changes_per_s = (double)(now->revision - shard->revision) / seconds;
    }
    shard->node_id = now->node_id;
    shard->uptime_ms = now->uptime_ms;
    shard->requests = now->requests;
    shard->revision = now->revision;
    snprintf(shard->leader, sizeof shard->leader, "%s", now->leader_address);
}

/* Shard 1 has the true list. While it does not answer, the lowest shard that does stands in. */
static void note_list(struct kvctl_top_shards *all, unsigned from, const Kv__ShardMap *map)
{
    if (from == 0 || from > all->listed_by) {
        return;
    }
    all->listed_by = from;
    for (size_t i = 0; i < KV_SHARDS_MAX; i++) {
        all->rows[i].is_listed = false;
    }
    for (size_t i = 0; i < map->n_shards; i++) {
        if (map->shards[i]->number >= 1 && map->shards[i]->number <= KV_SHARDS_MAX) {
            all->rows[map->shards[i]->number - 1].is_listed = true;
        }
    }
}

static void on_state(void *arg, int status, const Kv__Reply *reply, const struct kv_error *error)
{
    struct kvctl_top_shard *shard = arg;
    const Kv__ShardState *state;

    shard->all->n_calls--;
    if (status != 0 || reply->result_case != KV__REPLY__RESULT_SHARD_GET ||
        !reply->shard_get->self || !reply->shard_get->map) {
        note_error(shard, error->message);
        return;
    }
    state = reply->shard_get;
    shard->self = *state->self;
    shard->self.members = NULL;
    shard->needs_repair = state->needs_repair;
    shard->is_replaced = state->is_replaced;
    shard->n_slots = shard->n_reachable = 0;
    for (size_t i = 0; i < state->states.len && i < KV_SLOTS; i++) {
        shard->n_slots += kv_slot_is_served(state->states.data[i]);
    }
    for (size_t i = 0; i < state->self->n_members; i++) {
        shard->n_reachable += state->self->members[i]->reachable != 0;
    }
    note_list(shard->all, state->self->number, state->map);
}

static void ask(struct kvctl_top_shard *shard, struct kv_call_options options)
{
    Kv__Status status = KV__STATUS__INIT;
    Kv__ShardGet get = KV__SHARD_GET__INIT;
    Kv__Request requests[] = {KV__REQUEST__INIT, KV__REQUEST__INIT};
    const kv_async_fn fns[] = {on_status, on_state};

    requests[0].command_case = KV__REQUEST__COMMAND_STATUS;
    requests[0].status = &status;
    requests[1].command_case = KV__REQUEST__COMMAND_SHARD_GET;
    requests[1].shard_get = &get;
    /* A shard without a leader answers, too. */
    requests[1].serializable = true;
    options.shard = shard->number;
    shard->answers = true;
    shard->requests_per_s = shard->changes_per_s = -1;
    for (size_t i = 0; i < sizeof fns / sizeof fns[0]; i++) {
        if (kv_async_call(shard->all->client, &requests[i], &options, fns[i], shard, NULL) < 0) {
            note_error(shard, "the request was not sent");
        } else {
            shard->all->n_calls++;
        }
    }
}

/* Leaves all->client NULL on failure. The next look tries again. */
static void open_client(const struct kvctl *kvctl, struct kvctl_top_shards *all)
{
    struct kv_client_options options = kvctl_client_options(kvctl, kvctl->endpoints);

    options.name = "kvctl top";
    options.shard = 0;
    options.stay = options.direct = false;
    if (uv_loop_init(&all->loop) == 0 &&
        kv_async_open(&all->loop, &options, &all->client, NULL) < 0) {
        (void)uv_loop_close(&all->loop);
    }
    for (unsigned i = 0; i < KV_SHARDS_MAX; i++) {
        all->rows[i].all = all;
        all->rows[i].number = i + 1;
    }
}

void kvctl_top_shards_close(struct kvctl_top_shards *all)
{
    if (all->client) {
        kv_async_close(all->client, NULL, NULL);
        (void)uv_run(&all->loop, UV_RUN_DEFAULT);
        (void)uv_loop_close(&all->loop);
        memset(all, 0, sizeof *all);
    }
}

/* Asks the listed shards, and those that the answers add to the list. */
static void ask_all(struct kvctl_top_shards *all, const struct kv_call_options *options)
{
    bool is_asked[KV_SHARDS_MAX] = {0};

    all->listed_by = KV_SHARDS_MAX;
    uv_update_time(&all->loop);
    for (;;) {
        for (size_t i = 0; i < KV_SHARDS_MAX; i++) {
            if (all->rows[i].is_listed && !is_asked[i]) {
                is_asked[i] = true;
                ask(&all->rows[i], *options);
            }
        }
        if (all->n_calls == 0) {
            return;
        }
        (void)uv_run(&all->loop, UV_RUN_ONCE);
    }
}

void kvctl_top_shards_look(struct kvctl_top_sample *sample, const struct kv_call_options *options)
{
    const struct kv_node_info *newest = kvctl_top_newest(sample);
    const Kv__StatusResult *status = newest ? ((const Kv__Reply *)newest->memory)->status : NULL;
    struct kvctl_top_shards *all = &sample->shards;

    if (sample->kvctl->login->local_dir ||
        (status && status->shard_mode != KV__SHARD_MODE__SHARDS_ON)) {
        kvctl_top_shards_close(all);
        return;
    }
    if (status && status->shard >= 1 && status->shard <= KV_SHARDS_MAX && !all->client) {
        open_client(sample->kvctl, all);
        all->shown = status->shard;
        all->rows[all->shown - 1].is_listed = true;
    }
    if (all->client) {
        ask_all(all, options);
    }
}
