/* `shard add` and `shard remove`. Shard 1 lists a cluster before it joins and until it has left. So
 * no number is given twice, and the list shows what an interrupted command has left to do. */
#include "client/kvctl/cli/routing.h"
#include "client/kvctl/shards/shards.h"
#include "common/text/spelling.h"

#include <inttypes.h>

enum { GRACE_DEFAULT_MS = 60000 }; /* the default ttl of a session */

int kvctl_shards_check_new(struct kvctl_shards *shards, uint32_t link, const Kv__ShardState *model)
{
    const Kv__ShardState *state = shards->links[link].reply->shard_get;
    const char *endpoints = shards->links[link].endpoints;

    if (state->machine_version != model->machine_version) {
        return kvctl_shards_refuse(shards,
                                   "the cluster at %.200s has the active version %" PRIu64
                                   ", shard %u has %" PRIu64
                                   ": run the same kvd on both, then `kvctl cluster upgrade`",
                                   endpoints,
                                   state->machine_version,
                                   model->self->number,
                                   model->machine_version);
    }
    if (state->self->keys > 0) {
        return kvctl_shards_refuse(shards,
                                   "the cluster at %.200s has %" PRIu64
                                   " keys, and a new shard must be empty: start a new cluster "
                                   "with --sharded. `kvctl export` and `import` copy keys",
                                   endpoints,
                                   state->self->keys);
    }
    return 0;
}

int kvctl_shards_join(struct kvctl_shards *shards, uint32_t from, uint32_t shard)
{
    Kv__HomePrefixes homes = KV__HOME_PREFIXES__INIT;
    int status = kvctl_shards_copy_setup(shards, from, shard);

    homes.prefixes = shards->states.of[from]->home_prefixes;
    homes.n_prefixes = shards->states.of[from]->n_home_prefixes;
    status = status ? status : kvctl_shards_set(shards, shard, KVCTL_CHANGE(JOIN, join, &homes));
    /* Only a shard takes verifiers. Whatever gives it its first slots repeats this step. */
    return status ? status : kvctl_shards_copy_access(shards, from, shard);
}

static int survey_locked(struct kvctl_shards *shards)
{
    int status = kvctl_shards_survey(shards);

    status = status ? status : kvctl_shards_check(shards, KV_HOME_SHARD);
    if (status == 0) {
        kvctl_shards_lock(shards);
        status = kvctl_shards_survey(shards);
    }
    return status ? status : kvctl_shards_check(shards, KV_HOME_SHARD);
}

/* Tells whether the other shards have all slots, and no move names this one. */
static bool is_idle(const struct kvctl_shards *shards, uint32_t shard)
{
    struct kv_slot_set unowned, shared;

    for (uint32_t n = 1; n <= KV_SHARDS_MAX; n++) {
        const Kv__ShardState *state = shards->states.of[n];
        const Kv__MoveId *id = state && state->move ? state->move->id : NULL;

        if ((state && state->needs_repair) ||
            (id && (id->source == shard || id->target == shard))) {
            return false;
        }
    }
    return !kvctl_shards_has_slots(shards, shard) &&
           !kvctl_shards_find_odd(shards, &unowned, &shared);
}

/* ---------------------------------------------------------------- add */

/* `listed` is the shard that has the cluster's id or address, or 0. */
static int check_identity(struct kvctl_shards *shards, const Kv__ShardState *state, uint32_t listed)
{
    const char *endpoints = shards->links[KVCTL_SEED].endpoints;
    const uint32_t number = state->self->number;
    const bool is_same = listed && shards->listed[listed]->cluster_id == state->self->cluster_id;

    if (number != 0 && state->sharded_id != shards->sharded_id) {
        return kvctl_shards_refuse(shards,
                                   "the cluster at %.200s is shard %u of another sharded cluster: "
                                   "check the endpoints, or start a new cluster with --sharded",
                                   endpoints,
                                   number);
    }
    if (number == 0 && shards->states.of[listed]) {
        return kvctl_shards_refuse(shards,
                                   "the cluster at %.200s has the id or an address of shard %u: "
                                   "start it with its own --cluster-name and --client-address",
                                   endpoints,
                                   listed);
    }
    /* A cluster that is founded again after the loss of its disks has its former id. */
    if (number != 0 ? !is_same || number != listed || state->needs_repair
                    : listed && !(is_same && is_idle(shards, listed))) {
        return kvctl_shards_refuse(shards,
                                   "the cluster at %.200s stands in for shard %u, which was "
                                   "restored or has lost its data: run `kvctl shard repair "
                                   "ENDPOINTS...` with the endpoints of each shard",
                                   endpoints,
                                   number ? number : listed);
    }
    return 0;
}

/* Has shard 1 list the cluster under the lowest free number. */
static int enlist(struct kvctl_shards *shards, Kv__Shard entry, uint32_t *ret_shard)
{
    int status =
        kv_error_set(&shards->error, KV_EXISTS, "there are %d shards already", KV_SHARDS_MAX);

    for (entry.number = 1; entry.number <= KV_SHARDS_MAX && status == KV_EXISTS; entry.number++) {
        if (!shards->listed[entry.number]) {
            status = kvctl_shards_set(shards, KV_HOME_SHARD, KVCTL_CHANGE(ADD, add, &entry));
            *ret_shard = entry.number;
        }
    }
    return status;
}

int kvctl_shard_add(struct kvctl_shards *shards)
{
    const char *endpoints = shards->kvctl->args.arguments[0];
    int status = survey_locked(shards);
    const Kv__ShardState *home = shards->states.of[KV_HOME_SHARD];
    const Kv__ShardState *state;
    uint32_t shard;
    bool is_new;

    if (status != 0) {
        return status;
    }
    if (home->mode != KV__SHARD_MODE__SHARDS_ON) {
        return kvctl_shards_refuse(
            shards, "shard 1 is on trial: read `kvctl shard report`, then run `kvctl shard on`");
    }
    if (shards->kvctl->client) {
        /* That of a shell, whose next change of a user must reach all shards. */
        kvctl_begin_routing(shards->kvctl->client);
    }
    kvctl_shards_point(shards, KVCTL_SEED, endpoints);
    state = kvctl_shards_look(shards, KVCTL_SEED);
    if (!state && shards->error.status == KV_UNSUPPORTED) {
        return kvctl_shards_refuse(shards,
                                   "the cluster at %.100s cannot be a shard (%.250s): run the kvd "
                                   "of shard 1 there, then `kvctl cluster upgrade`",
                                   endpoints,
                                   shards->error.message);
    }
    if (!state) {
        return shards->error.status;
    }
    is_new = state->self->number == 0;
    shard = kvctl_shards_find_in(home->map, state->self);
    status = check_identity(shards, state, shard);
    if (status == 0 && is_new) {
        status = kvctl_shards_check_new(shards, KVCTL_SEED, home);
        status = status || shard ? status : enlist(shards, *state->self, &shard);
        if (status == 0) {
            kvctl_shards_adopt(shards, shard);
            status = kvctl_shards_join(shards, KV_HOME_SHARD, shard);
        }
    } else if (status == 0 && !kvctl_shards_has_slots(shards, shard)) {
        status = kvctl_shards_check(shards, shard);
        status = status ? status : kvctl_shards_copy_access(shards, KV_HOME_SHARD, shard);
    }
    if (status == 0) {
        kvctl_shards_spread_hints(shards);
        if (!shards->states.of[shard] || !shards->states.of[shard]->is_linked) {
            kvctl_shards_link(shards);
        }
        kvctl_shards_tell(shards,
                          shard,
                          is_new,
                          is_new ? "is added; `kvctl shard rebalance` gives it slots"
                                 : "was added before");
    }
    return status;
}

/* ---------------------------------------------------------------- remove */

/* Only this shard has the answers to the writes that its clients still repeat (H8). */
static int wait_for_retries(struct kvctl_shards *shards, uint32_t shard)
{
    const int64_t given_ms = shards->kvctl->args.numbers[KVCTL_RETRY_GRACE];
    const int64_t grace_ms = given_ms ? given_ms : GRACE_DEFAULT_MS;
    char text[KV_AMOUNT_TEXT_BYTES];

    kvctl_shards_note(shards,
                      "shard %u has no slots; waiting %s for clients that repeat a write there",
                      shard,
                      kv_format_time((uint64_t)grace_ms, text));
    return kvctl_shards_sleep(shards, grace_ms);
}

static int dismiss(struct kvctl_shards *shards, uint32_t shard)
{
    int status = survey_locked(shards);

    if (status == 0 && !is_idle(shards, shard)) {
        status = kvctl_shards_survey_all(shards);
        return status ? status
                      : kvctl_shards_refuse(shards,
                                            "shard %u still has slots, or is in a move: see `kvctl "
                                            "shard list`, and run this command again",
                                            shard);
    }
    if (status == 0 && shards->states.of[shard]) {
        status = kvctl_shards_set(shards, shard, KVCTL_CHANGE(LEAVE, leave, true));
    }
    return status ? status
                  : kvctl_shards_set(shards, KV_HOME_SHARD, KVCTL_CHANGE(REMOVE, remove, shard));
}

int kvctl_shard_remove(struct kvctl_shards *shards)
{
    uint32_t shard;
    bool is_listed;
    int status;

    if (!kvctl_shards_number(shards, shards->kvctl->args.arguments[0], &shard)) {
        return KVCTL_USAGE;
    }
    if (shard == KV_HOME_SHARD) {
        return kvctl_usage(shards->kvctl,
                           "shard 1 has the home slot, and cannot be removed; `kvctl shard "
                           "rebalance --weight 1=0` moves its other slots away");
    }
    status = kvctl_shards_survey(shards);
    status = status ? status : kvctl_shards_check(shards, KV_HOME_SHARD);
    is_listed = shards->listed[shard] != NULL;
    if (status == 0 && shards->states.of[shard]) {
        status = kvctl_shards_drain(shards, shard);
        if (status == 0 && is_idle(shards, shard)) {
            status = wait_for_retries(shards, shard);
        }
    }
    if (status == 0 && is_listed) {
        status = dismiss(shards, shard);
    }
    if (status == 0) {
        kvctl_shards_spread_hints(shards);
        /* The disks of the removed shard have the secret. */
        if (is_listed && kvctl_shards_are_linked(shards)) {
            kvctl_shards_link(shards);
        }
        kvctl_shards_tell(
            shards, shard, is_listed, is_listed ? "is removed; stop its nodes" : "is not listed");
    }
    return status;
}
