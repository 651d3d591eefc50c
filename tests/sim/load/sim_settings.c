/* Replicated settings: any of them, to what is narrow, or to what there is none of. */
#include "tests/sim/world/sim.h"

#include "common/assert.h"
#include "proto/eviction.h"
#include "tests/sim/world/sim_leases.h"

#include <string.h>

/* The first ones are what all commands run into; the third keeps large values away. */
static const struct {
    const char *name;
    uint64_t min, spread;
} settings[] = {{"work-limit", 100, 100000},
                {"reply-limit", 65536, 4000000},
                {"value-limit", 1024, 1000000},
                {"history-bytes", 0, 20000},
                {"history-age", 0, 20000},
                {"topic-limit", 1, 10},
                {"topic-messages", 1, 20},
                {"topic-age-ms", 1000, 9000},
                {"ttl-max", 1000, 10000},
                {"lease-limit", 0, 10},
                {"voters", 1, 7},
                {"lease-ttl-min", 100, 2000},
                {"lease-ttl-max", 1000, 8000},
                {"nothing-such", 0, 10},
                /* Those of sessions would keep clients from writing that have any, also from
                 * setting them back. */
                {"session-ttl-min", 100, 2000},
                {"session-ttl-max", 1000, 100000},
                {"session-limit", 1, 100}};
enum {
    N_SETTINGS = sizeof settings / sizeof settings[0],
    OF_COMMANDS = 3,
    OF_SESSIONS = 3,
    TIGHT_FROM = 3, /* first commands of each client make it so */
    NARROWED = 12   /* so many bits less; one of so many, when it is not to be tight */
};

/* No key here is of a Redis client, so a policy only tells how the keys of the prefix are chosen.
 */
static const uint64_t policies[] = {
    KV_EVICTION_ALLKEYS_LFU, KV_EVICTION_VOLATILE_LFU, KV_EVICTION_ALLKEYS_LRU, KV_EVICTION_NONE};

static uint64_t throw(struct sim * sim, uint64_t below)
{
    return sim_random(sim, SIM_RANDOM_LOAD, below);
}

static uint64_t tight_one(struct sim *sim)
{
    return throw(sim, OF_COMMANDS - sim->options.seed % 2);
}

static void draft_any(struct sim *sim, Kv__ConfigSet *set)
{
    const bool is_tight = sim->profile.is_tight && throw(sim, 100) < 70;
    const uint64_t n = sim->profile.session_ttl_ms > 0 ? N_SETTINGS - OF_SESSIONS : N_SETTINGS;
    const uint64_t i = is_tight ? tight_one(sim) : throw(sim, n);

    set->name = (char *)(uintptr_t)settings[i].name;
    set->value = settings[i].min +
                 (throw(sim, settings[i].spread) >> (is_tight ? NARROWED : throw(sim, NARROWED)));
    if (sim->dynamodb && strcmp(set->name, "ttl-max") == 0) {
        set->value = KV_TTL_MAX_MS; /* the token of a transaction must outlive the run */
    }
    if (throw(sim, 100) < 3) {
        set->value = UINT64_MAX;
    }
}

/* A limit at which the cache is about full now. */
static uint64_t limit_of_cache(struct sim *sim)
{
    struct kv_machine_stats stats = {0};

    for (unsigned i = 1; i <= sim->profile.n_nodes && stats.keys == 0; i++) {
        if (sim->nodes[i].is_up && !kv_node_is_paused(sim->nodes[i].node)) {
            kv_machine_stats(sim->nodes[i].node->machine, &stats);
        }
    }
    return 1 + (stats.used_bytes - stats.history_bytes) * (100 + throw(sim, 30)) / 100;
}

/* About as much as there may be. */
static uint64_t some_data_limit(struct sim *sim)
{
    const struct sim_profile *profile = &sim->profile;
    const uint64_t most = profile->n_keys * (uint64_t)(64 + profile->value_max / 2) + 40000;

    return throw(sim, 100) < 30 ? 0 : 1 + throw(sim, most);
}

void sim_settings_draft(struct sim *sim,
                        struct kv_arena *arena,
                        enum sim_setting what,
                        Kv__Request *request)
{
    Kv__ConfigSet *set = kv_arena_alloc(arena, sizeof *set);

    KV_ASSERT(set);
    kv__config_set__init(set);
    set->name = (char *)(uintptr_t) "data-limit";
    switch (what) {
    case SIM_SETTING_ANY:
        draft_any(sim, set);
        break;
    case SIM_SETTING_TIGHT: {
        const uint64_t i = tight_one(sim);

        set->name = (char *)(uintptr_t)settings[i].name;
        set->value = settings[i].min;
        break;
    }
    case SIM_SETTING_DATA_LIMIT:
        set->value = sim->profile.cache_prefix ? limit_of_cache(sim) : some_data_limit(sim);
        /* A node here has no memory limit, so the leader soon takes this one back. */
        if (set->value % 8 == 1) {
            set->name = (char *)(uintptr_t) "memory-room";
        } else if (sim->profile.cache_prefix && set->value % 3 == 2) {
            set->name = (char *)(uintptr_t) "maxmemory-policy";
            set->value = policies[throw(sim, sizeof policies / sizeof *policies)];
        }
        break;
    case SIM_SETTING_NO_DATA_LIMIT:
        break;
    }
    request->command_case = KV__REQUEST__COMMAND_CONFIG_SET;
    request->config_set = set;
}

bool sim_settings_draft_due(struct sim_client *client, Kv__Request *request)
{
    struct sim *sim = client->sim;

    if (sim->profile.is_tight && client->n_commands < TIGHT_FROM) {
        kv_arena_reset(&sim->typed);
        sim_settings_draft(sim, &sim->typed, SIM_SETTING_TIGHT, request);
        return true;
    }
    return sim_leases_draft(sim, request);
}

bool sim_settings_limit_data(const struct sim *sim)
{
    for (unsigned i = 1; i <= sim->profile.n_nodes; i++) {
        const struct sim_node *node = &sim->nodes[i];

        if (node->is_up && kv_machine_settings_of(node->node->machine)->data_bytes > 0) {
            return true;
        }
    }
    return false;
}
