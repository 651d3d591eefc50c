/* The size of a run with shards, their setup, and the checks that span them. */
#include "tests/sim/shards/shards.h"

#include "common/math/min_max.h"
#include "common/reached.h"
#include "proto/bytes.h"
#include "server/machine/state/internal.h"
#include "tests/sim/check/locks.h"
#include "tests/sim/check/queues.h"
#include "tests/sim/check/resume.h"
#include "tests/sim/shards/handovers.h"
#include "tests/support/c/allocate.h"

enum {
    SHARDED_ID = 4711,
    LONG_ONE_IN = 211,     /* of the runs: ten times as long, with the usual clusters and delays */
    AGE_STEP_MS = 1000000, /* more than any run takes */
    ASK_DEADLINE_MS = 700,
};

static unsigned pick(struct sim *sim, unsigned first, unsigned last)
{
    return first + (unsigned)sim_random(sim, SIM_RANDOM_SHARDS, last - first + 1);
}

/* ---------------------------------------------------------------- sizes */

static bool is_long(const struct sim *sim)
{
    return sim->first->options.seed % LONG_ONE_IN == 0;
}

/* Few keys, so that most commands meet a move. */
static void choose_front(struct sim *sim)
{
    struct sim_profile *profile = &sim->profile;
    const unsigned times = is_long(sim) ? 10 : 1;

    profile->n_shards = pick(sim, 0, 3) ? 2 : SIM_SHARDS_MAX;
    profile->n_nodes = profile->n_followers = profile->n_readers = 0;
    memset(profile->fault_every_ms, 0, sizeof profile->fault_every_ms);
    profile->duration_ms =
        sim->options.duration_ms ? sim->options.duration_ms : times * pick(sim, 250, 600);
    profile->n_clients = pick(sim, 2, 3);
    profile->think_ms = pick(sim, 4, 12) * (is_long(sim) ? 3 : 1);
    profile->pipeline = pick(sim, 4, 12);
    profile->deadline_ms = pick(sim, 300, 1500);
    profile->n_keys = pick(sim, 3, 16);
    profile->value_max = 40;
    profile->write_percent = pick(sim, 40, 80);
    profile->types_percent = pick(sim, 10, 50);
    profile->counters_percent = pick(sim, 10, 40);
    profile->type_keys = 2;
    profile->elements = 12;
    profile->element_bytes = pick(sim, 0, 1) * 400; /* five make a collection large */
    profile->lives_percent = pick(sim, 1, 20);
    profile->many_percent = pick(sim, 0, 5) == 0 ? 30 : 0; /* their sweep takes long */
    profile->queue_percent /= 2;
    profile->locks_percent /= 4;
    profile->topics_percent /= 4;
    profile->session_open_weight = 1;
    profile->has_data_limit = profile->repeats = profile->compress = false;
    if (profile->types[0] == 0) {
        snprintf(profile->types, sizeof profile->types, "tchlszre");
    }
}

static void choose_shard(struct sim *sim)
{
    struct sim_profile *profile = &sim->profile;
    const struct sim_profile *load = &sim->first->profile;

    profile->n_clients = profile->crowd = 0;
    profile->n_followers = pick(sim, 0, 2) == 0;
    profile->n_keys = load->n_keys;
    profile->topics_percent = sim->shard == KV_HOME_SHARD ? load->topics_percent : 0;
    profile->look_us = 0;
    profile->segment_bytes = 256 * KV_KIB; /* an entry may have maps and many pieces */
    profile->snapshot_log_bytes *= 4;
    profile->snapshot_slice_bytes = 0;
    profile->move_records = pick(sim, 0, 1) ? pick(sim, 2, 8) : pick(sim, 8, 60);
    profile->first_data_limit = 0;
    profile->cache_prefix = pick(sim, 0, 7) == 0 ? "A" : NULL;
    if (is_long(sim)) {
        return;
    }
    profile->n_nodes = sim->options.n_nodes ? sim->options.n_nodes : pick(sim, 0, 2) ? 1 : 3;
    profile->delay_spread_us = pick(sim, 10, 1500);
    profile->job_spread_us = pick(sim, 50, 3000);
    profile->spike_max_ms = pick(sim, 5, 50);
    profile->restart_ms = pick(sim, 5, 60);
    profile->fault_times = 10;
    for (unsigned fault = 0; fault < SIM_FAULTS; fault++) {
        profile->fault_every_ms[fault] /= profile->fault_times;
    }
}

void sim_shards_choose(struct sim *sim)
{
    struct sim_profile *profile = &sim->profile;

    profile->is_upgraded = profile->leases_are_full = profile->crowds = false;
    profile->n_resumers = profile->large_percent = 0;
    if (sim->shard) {
        choose_shard(sim);
        sim->shards->clusters[sim->shard] = sim;
        return;
    }
    choose_front(sim);
    sim->shards = kv_test_calloc(1, sizeof *sim->shards);
    sim->shards->front = sim;
    sim->shards->n = profile->n_shards;
}

/* ---------------------------------------------------------------- one shard */

struct kv_machine *sim_shard_machine(const struct sim *cluster)
{
    struct kv_machine *newest = NULL;

    for (unsigned i = 1; i <= cluster->profile.n_nodes; i++) {
        const struct kv_node *node = cluster->nodes[i].node;

        if (node && (!newest || node->machine->applied_index > newest->applied_index)) {
            newest = node->machine;
        }
    }
    return newest;
}

const struct kv_shard_table *sim_shard_table(const struct sim *cluster)
{
    const struct kv_machine *machine = sim_shard_machine(cluster);

    return machine ? kv_machine_shard_table(machine) : NULL;
}

void sim_shard_ask(struct sim *cluster,
                   const Kv__Request *request,
                   kv_session_end_fn end_fn,
                   void *arg)
{
    const struct kv_call_options options = {.deadline_ms = ASK_DEADLINE_MS, .repeatable = true};
    struct sim_client *client = &cluster->first->clients[SIM_DIRECT_FIRST + cluster->shard - 1];
    uint64_t id;

    KV_ASSERT(kv_session_submit(
                  client->session, cluster->now_ns, request, &options, NULL, end_fn, arg, &id) ==
              0);
    /* The session would wait for space until the deadline. */
    if (request->command_case == KV__REQUEST__COMMAND_MOVE_WRITE &&
        sim_shards_pick(cluster->shards, 2)) {
        kv_session_try_once(client->session, id);
    }
    /* The caller may be a callback of the session, so its next event sends the request. */
    client->timer_event_ns = cluster->now_ns;
    sim_push(client->sim,
             (struct sim_event){.kind = SIM_EV_CLIENT_TIMER, .peer = (uint8_t)client->id});
}

/* ---------------------------------------------------------------- setup */

static void on_setup_step(void *arg, const struct kv_session_answer *answer);

static void ask_set(struct sim *cluster, Kv__ShardSet *set)
{
    Kv__Request request = KV__REQUEST__INIT;

    set->sharded_id = SHARDED_ID;
    set->shard = cluster->shard;
    request.command_case = KV__REQUEST__COMMAND_SHARD_SET;
    request.shard_set = set;
    sim_shard_ask(cluster, &request, on_setup_step, cluster->shards);
}

static void become_shard(struct sim *cluster)
{
    const struct kv_homes *homes = &cluster->shards->homes;
    ProtobufCBinaryData prefixes[KV_HOMES_MAX];
    Kv__HomePrefixes list = KV__HOME_PREFIXES__INIT;
    Kv__ShardSet set = KV__SHARD_SET__INIT;

    for (list.prefixes = prefixes; list.n_prefixes < homes->n; list.n_prefixes++) {
        prefixes[list.n_prefixes] = kv_proto_of_slice(kv_homes_at(homes, list.n_prefixes));
    }
    set.change_case =
        cluster->shard == KV_HOME_SHARD ? KV__SHARD_SET__CHANGE_INIT : KV__SHARD_SET__CHANGE_JOIN;
    set.init = &list;
    ask_set(cluster, &set);
}

/* A cluster in a list of shards. */
struct entry {
    Kv__Shard shard;
    Kv__ShardMember members[SIM_NODES_MAX], *pointers[SIM_NODES_MAX];
};

static Kv__Shard *describe(struct sim *cluster, struct entry *entry)
{
    kv__shard__init(&entry->shard);
    entry->shard.number = cluster->shard;
    entry->shard.cluster_id = SIM_CLUSTER_ID + cluster->shard;
    entry->shard.members = entry->pointers;
    entry->shard.n_members = cluster->profile.n_nodes;
    for (size_t i = 0; i < entry->shard.n_members; i++) {
        kv__shard_member__init(&entry->members[i]);
        entry->members[i].node_id = i + 1;
        entry->members[i].client_address = cluster->addresses[i];
        entry->pointers[i] = &entry->members[i];
    }
    return &entry->shard;
}

/* Switches shard 1 on, or adds another one to its list. */
static void enlist(struct sim *cluster)
{
    Kv__ShardSet set = KV__SHARD_SET__INIT;
    struct entry entry;

    if (cluster->shard == KV_HOME_SHARD) {
        set.change_case = KV__SHARD_SET__CHANGE_MODE;
        set.mode = KV__SHARD_MODE__SHARDS_ON;
    } else {
        set.change_case = KV__SHARD_SET__CHANGE_ADD;
        set.add = describe(cluster, &entry);
    }
    ask_set(cluster->shards->clusters[KV_HOME_SHARD], &set);
}

/* Tells the shard where shard 1 is. The controller brings the rest of the map. */
static void name_home(struct sim *cluster)
{
    struct entry entry;
    Kv__Shard *home = describe(cluster->shards->clusters[KV_HOME_SHARD], &entry);
    Kv__ShardMap map = KV__SHARD_MAP__INIT;
    Kv__ShardSet set = KV__SHARD_SET__INIT;

    map.n_shards = 1;
    map.shards = &home;
    set.change_case = KV__SHARD_SET__CHANGE_HINTS;
    set.hints = &map;
    ask_set(cluster, &set);
}

static void (*const setup_steps[])(struct sim *cluster) = {become_shard, enlist, name_home};
enum { STEPS_PER_SHARD = sizeof setup_steps / sizeof setup_steps[0] };

/* Lets the time of the cluster jump, as if it had run for long. */
static void age(struct sim *cluster)
{
    const unsigned leader = sim_leader(cluster);

    if (leader != 0) {
        cluster->age_ms =
            AGE_STEP_MS * ((cluster->shard + cluster->first->options.seed) % SIM_SHARDS_MAX);
        cluster->nodes[leader].node->clock.base_ms += (int64_t)cluster->age_ms;
    }
}

static void ask_setup_step(struct sim_shards *shards)
{
    struct sim *cluster = shards->clusters[1 + shards->n_steps / STEPS_PER_SHARD];

    setup_steps[shards->n_steps % STEPS_PER_SHARD](cluster);
}

static void on_setup_step(void *arg, const struct kv_session_answer *answer)
{
    struct sim_shards *shards = arg;

    if (shards->front->is_over) {
        return;
    }
    if (answer->status != 0) {
        sim_note(
            shards->front, 0, "step %u of the setup: %s", shards->n_steps, answer->error->message);
    }
    shards->n_steps += answer->status == 0;
    if (!sim_shards_are_joined(shards->front)) {
        ask_setup_step(shards);
        return;
    }
    for (unsigned i = 1; i <= shards->n; i++) {
        age(shards->clusters[i]);
    }
}

bool sim_shards_are_joined(struct sim *front)
{
    return front->shards->n_steps == STEPS_PER_SHARD * front->shards->n;
}

static void on_log_step(void *arg, struct kv_machine *machine, const Kv__Request *request)
{
    struct sim *cluster = arg;
    const uint64_t restored = cluster->options.seed % (4 * cluster->checkers.n_entries);

    handovers_look(cluster->shards->handovers, machine, &cluster->lives, &cluster->checkers);
    if (!request && machine->applied_index == restored) {
        sim_restore_check(cluster, machine);
    }
}

void sim_shards_begin(struct sim_shards *shards)
{
    /* Locks, topics, a third of the strings, and some keys that leases may have. */
    static const char *const homes[] = {
        LOCKS_PREFIX, LOCKS_GUARDED_PREFIX, "t/", "u/", "key/2/", "b/l/0", "b/l/1", "b/l/2"};

    for (size_t i = 0; i < sizeof homes / sizeof homes[0]; i++) {
        KV_ASSERT(kv_homes_add(&shards->homes, kv_slice_str(homes[i]), &(struct kv_error){0}) == 0);
    }
    shards->front->recorded->is_sharded = true;
    shards->handovers = handovers_new();
    for (unsigned i = 1; i <= shards->n; i++) {
        shards->clusters[i]->history.on_step = on_log_step;
        shards->clusters[i]->history.on_step_arg = shards->clusters[i];
        sim_client_connect(shards->clusters[i], SIM_DIRECT_FIRST + i - 1, true);
    }
    ask_setup_step(shards);
}

void sim_shards_free(struct sim_shards *shards)
{
    if (!shards) {
        return;
    }
    resumed_close(shards->watch.resumed, shards->front->now_ns);
    for (unsigned i = SIM_WATCHER; i < SIM_CLIENTS_MAX; i++) {
        kv_session_close(shards->front->clients[i].session);
    }
    sim_movers_free(shards->movers);
    handovers_free(shards->handovers);
    free(shards);
}

/* ---------------------------------------------------------------- the end */

const char *sim_shards_what_is_missing(struct sim_shards *shards)
{
    for (unsigned i = 1; i <= shards->n; i++) {
        const struct kv_shard_table *table = sim_shard_table(shards->clusters[i]);

        if (!table) {
            return "a shard is down";
        }
        for (int state = KV__SLOT_STATE__SLOT_LEAVING; state < KV_SLOT_STATES; state++) {
            if (memchr(table->states, state, sizeof table->states)) {
                return "a move is open";
            }
        }
        if (kv_shards_hidden(kv_machine_shards(sim_shard_machine(shards->clusters[i]))).keys > 0) {
            return "a hidden key is left";
        }
    }
    return sim_movers_are_gone(shards->movers) ? NULL : "a mover has not ended";
}

/* Adds what a shard's log has done to the calls of the front. */
static void check_writes(struct sim *front, const struct history *of_shard)
{
    for (size_t i = 0; i < of_shard->n_calls; i++) {
        const struct history_call *part = &of_shard->calls[i];
        struct history_call *call;

        if (part->routed == 0 || part->cls != KV_COMMAND_WRITE || part->renews) {
            continue;
        }
        call = &front->history.calls[part->routed - 1];
        call->n_effects += part->n_effects;
        if (part->status == KV_MOVED && call->status == 0) {
            KV_REACHED("write-redirected");
        }
        if (call->n_effects >
            (call->status == 0 || kv_status_retry(call->status) == KV_RETRY_UNKNOWN)) {
            sim_fail(front,
                     "call %zu, a %s, was answered %s, and took effect %u times in all logs",
                     part->routed - 1,
                     history_call_name(call),
                     kv_status_name(call->status),
                     call->n_effects);
        }
    }
}

/* Judges the expiry of keys by what clients were promised at any shard. */
static void check_lives(struct sim *cluster, uint64_t fastest_ppm)
{
    struct truth *truth = &cluster->truth;

    for (size_t i = 0; i < truth->n_events; i++) {
        struct true_event *event = &truth->events[i];

        if (event->by_time && !event->after && !event->is_hidden) {
            Kv__KeyValue *written = kv_test_alloc(&truth->arena, sizeof *written);

            *written = *event->before;
            written->mod_revision =
                handovers_origin(cluster->shards->handovers, event->key, written->mod_revision);
            if (written->mod_revision != event->before->mod_revision) {
                KV_REACHED("moved-key-expires");
            }
            event->before = written;
        }
    }
    cluster->lives.fastest_ppm = fastest_ppm;
    lives_check(&cluster->lives, &cluster->first->history, truth, &cluster->checkers);
}

void sim_shards_check(struct sim_shards *shards)
{
    struct sim *front = shards->front;
    struct kv_machine *machines[SIM_SHARDS_MAX];
    uint64_t fastest_ppm = 0;

    front->counts.takeovers = handovers_judge(shards->handovers, &front->checkers);
    sim_watcher_check(shards);
    for (const struct sim *cluster = front->next; cluster; cluster = cluster->next) {
        machines[cluster->shard - 1] = sim_shard_machine(cluster);
        fastest_ppm = kv_max_u64(fastest_ppm, cluster->lives.fastest_ppm);
        check_writes(front, &cluster->history);
    }
    for (struct sim *cluster = front->next; cluster; cluster = cluster->next) {
        check_lives(cluster, fastest_ppm);
    }
    queues_check(&front->history, machines, shards->n, &front->checkers);
}
