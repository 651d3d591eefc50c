/* `shard repair`. A shard is *live* if it was neither restored nor lost. The order of the steps
 * keeps a slot from having two owners, wherever the command is killed:
 *
 * 1. Each live target refuses its open moves, or says that it has taken them (H7).
 * 2. The plan decides each slot's owner. If it cannot, no shard is changed any further.
 * 3. Live shards get their slots, then restored ones. That ends their moves.
 * 4. Lost shards join last, when no mover can find a move to them any more.
 * 5. With --from, the slots that no shard claims move in from the backup. */
#include "client/kvctl/config/config.h"
#include "client/kvctl/shards/refill.h"
#include "common/format.h"

#include <stdlib.h>
#include <string.h>

struct repair {
    struct kvctl_shards *shards;
    uint32_t model; /* lost shards get its users and settings */
    uint8_t gifts[KV_SLOTS];
    uint8_t owners[KV_SLOTS];
    struct kvctl_refill refill;
    Kv__ShardMap map; /* as it will be */
    Kv__Shard entries[KV_SHARDS_MAX + 1];
    Kv__Shard *list[KV_SHARDS_MAX];
};

/* Returns the state of the cluster that was given for the shard, also of an empty one; or NULL. */
static const Kv__ShardState *given(const struct kvctl_shards *shards, uint32_t shard)
{
    return shards->links[shard].reply ? shards->links[shard].reply->shard_get : NULL;
}

static bool is_live(const struct kvctl_shards *shards, uint32_t shard)
{
    return shards->states.of[shard] && !shards->states.of[shard]->needs_repair;
}

/* Tells whether shard 1 was restored from the time when it was alone. It does not know that it
 * needs a repair, and serves all slots. */
static bool is_usurper(const struct kvctl_shards *shards)
{
    const Kv__ShardState *home = shards->states.of[KV_HOME_SHARD];

    if (!home || home->map->n_shards > 1 || !kvctl_shards_has_slots(shards, KV_HOME_SHARD)) {
        return false;
    }
    for (uint32_t n = KV_HOME_SHARD + 1; n <= KV_SHARDS_MAX; n++) {
        const Kv__ShardMap *map = shards->states.of[n] ? shards->states.of[n]->map : NULL;

        if (map && map->n_shards > 0 && map->shards[0]->cluster_id != home->self->cluster_id) {
            return true;
        }
    }
    return false;
}

/* ---------------------------------------------------------------- the arguments */

/* Reads "SLOTS=N". */
static bool read_gift(struct repair *repair, const char *text)
{
    const char *equals = strchr(text, '=');
    char *list = equals ? strndup(text, (size_t)(equals - text)) : NULL;
    struct kv_slot_set slots = {{0}};
    int64_t shard = 0;
    bool is_valid = list && kvctl_slots_parse(list, &slots) &&
                    kvctl_parse_number(equals + 1, 1, KV_SHARDS_MAX, &shard);

    for (unsigned slot = 0; slot < KV_SLOTS && is_valid; slot++) {
        if (kv_slot_set_has(&slots, slot)) {
            is_valid = repair->gifts[slot] == 0;
            repair->gifts[slot] = (uint8_t)shard;
        }
    }
    free(list);
    return is_valid;
}

/* Returns the number under which a shard lists the empty cluster's id or address; 0: none does. */
static uint32_t former_number(const struct kvctl_shards *shards, const Kv__Shard *self)
{
    for (uint32_t n = 1; n <= KV_SHARDS_MAX; n++) {
        const Kv__ShardState *state = shards->states.of[n];
        const uint32_t number = state ? kvctl_shards_find_in(state->map, self) : 0;

        if (number != 0) {
            return number;
        }
    }
    return 0;
}

/* Takes "[N=]ENDPOINTS" if it names an empty cluster, or else if it names a shard. */
static int meet(struct kvctl_shards *shards, const char *argument, bool takes_empty)
{
    const char *equals = strchr(argument, '=');
    const char *endpoints = equals ? equals + 1 : argument;
    const Kv__ShardState *state;
    uint32_t shard = 0;
    char number[16];

    kv_format(number, sizeof number, "%.*s", (int)strcspn(argument, "="), argument);
    if (equals && !kvctl_shards_number(shards, number, &shard)) {
        return KVCTL_USAGE;
    }
    kvctl_shards_point(shards, KVCTL_SEED, endpoints);
    state = kvctl_shards_look(shards, KVCTL_SEED);
    if (!state || (state->self->number == 0) != takes_empty) {
        return state ? 0 : shards->error.status;
    }
    if (shard == 0) {
        shard = takes_empty ? former_number(shards, state->self) : state->self->number;
    }
    if (shard == 0) {
        return kvctl_shards_refuse(
            shards,
            "the cluster at %.200s is no shard: if it replaces the lost shard N, write N=%.200s",
            endpoints,
            endpoints);
    }
    shards->sharded_id = shards->sharded_id ? shards->sharded_id : state->sharded_id;
    if (!takes_empty && (state->sharded_id != shards->sharded_id || state->self->number != shard)) {
        return kvctl_shards_refuse(
            shards,
            "the cluster at %.200s is shard %u%s: check the endpoints, and the backup that it was "
            "made of",
            endpoints,
            state->self->number,
            state->sharded_id != shards->sharded_id ? " of another sharded cluster" : "");
    }
    for (uint32_t n = 1; n <= KV_SHARDS_MAX; n++) {
        if (given(shards, n) &&
            (n == shard || given(shards, n)->self->cluster_id == state->self->cluster_id)) {
            return kvctl_shards_refuse(
                shards,
                "both %.150s and %.150s are shard %u: give each shard once, with "
                "commas between its endpoints, and stop a cluster that is replaced",
                shards->links[n].endpoints,
                endpoints,
                n);
        }
    }
    if (state->is_replaced) {
        kvctl_shards_note(
            shards,
            "warning: shard %u at %.200s was replaced, and lacks the writes of its successor",
            shard,
            endpoints);
    }
    kvctl_shards_adopt(shards, shard);
    shards->states.of[shard] = takes_empty ? NULL : state;
    return 0;
}

/* ---------------------------------------------------------------- checks */

/* Looks for the cluster of the entry, which another one is to replace. */
static int check_stopped(struct kvctl_shards *shards, const Kv__Shard *entry)
{
    for (size_t i = 0; i < entry->n_members; i++) {
        const char *address = entry->members[i]->client_address;
        Kv__Status command = KV__STATUS__INIT;
        Kv__Reply *reply = NULL;
        bool runs;

        kvctl_shards_point(shards, KVCTL_SEED, address);
        runs = kvctl_shards_call(
                   shards, KVCTL_SEED, KVCTL_REQUEST(STATUS, status, &command), &reply) == 0 &&
               reply->status->cluster_id == entry->cluster_id &&
               reply->status->shard == entry->number;
        kv_reply_free(reply);
        if (runs) {
            return kvctl_shards_refuse(
                shards,
                "the former shard %u still runs at %.200s: stop its nodes first. The repair "
                "discards its keys. If it has replaced the cluster that you named, do not repair: "
                "stop the named cluster instead",
                entry->number,
                address);
        }
    }
    return 0;
}

static int refuse_missing(struct kvctl_shards *shards, uint32_t shard)
{
    return kvctl_shards_refuse(
        shards,
        "shard %u is missing: add its endpoints as a further argument. If it is lost, restore its "
        "backup, or start an empty cluster with --sharded and add %u=ENDPOINTS",
        shard,
        shard);
}

/* The lists of live shards say which shards there are. Without one, those of the backups do. */
static int check_complete(struct kvctl_shards *shards)
{
    uint64_t stopped_ids[KV_SHARDS_MAX + 1] = {0};
    int status = given(shards, KV_HOME_SHARD) ? 0 : refuse_missing(shards, KV_HOME_SHARD);
    bool has_live = false;

    for (uint32_t n = 1; n <= KV_SHARDS_MAX; n++) {
        has_live |= is_live(shards, n) && shards->states.of[n]->map->n_shards > 1;
    }
    for (uint32_t n = 1; n <= KV_SHARDS_MAX; n++) {
        const Kv__ShardState *state = !has_live || is_live(shards, n) ? shards->states.of[n] : NULL;

        for (size_t i = 0; state && i < state->map->n_shards && status == 0; i++) {
            const Kv__Shard *entry = state->map->shards[i];
            const Kv__ShardState *other = given(shards, entry->number);

            if (!other) {
                status = refuse_missing(shards, entry->number);
            } else if (has_live && other->self->cluster_id != entry->cluster_id &&
                       stopped_ids[entry->number] != entry->cluster_id) {
                status = check_stopped(shards, entry);
                stopped_ids[entry->number] = entry->cluster_id;
            }
        }
    }
    return status;
}

static bool has_same_homes(const Kv__ShardState *a, const Kv__ShardState *b)
{
    bool is_same = a->n_home_prefixes == b->n_home_prefixes;

    for (size_t i = 0; i < a->n_home_prefixes && is_same; i++) {
        is_same = kv_slice_equal(kv_slice_of(a->home_prefixes[i].data, a->home_prefixes[i].len),
                                 kv_slice_of(b->home_prefixes[i].data, b->home_prefixes[i].len));
    }
    return is_same;
}

/* Returns the first shard of the highest rank. A restored one has the users of its backup. */
static uint32_t choose_model(const struct kvctl_shards *shards)
{
    uint32_t model = 0;
    int best = 0;

    for (uint32_t n = 1; n <= KV_SHARDS_MAX; n++) {
        const bool is_current = is_live(shards, n) && !(n == KV_HOME_SHARD && is_usurper(shards));
        const int rank =
            kvctl_shards_has_slots(shards, n) ? 2 + is_current : shards->states.of[n] != NULL;

        if (rank > best) {
            best = rank;
            model = n;
        }
    }
    return model;
}

static int check_shards(struct repair *repair)
{
    struct kvctl_shards *shards = repair->shards;
    const Kv__ShardState *model;
    int status;

    repair->model = choose_model(shards);
    model = shards->states.of[repair->model];
    if (!model) {
        return kvctl_shards_refuse(shards,
                                   "none of these clusters is a shard: restore a backup set, or "
                                   "begin with `kvctl shard init`");
    }
    status = check_complete(shards);
    for (uint32_t n = 1; n <= KV_SHARDS_MAX && status == 0; n++) {
        const Kv__ShardState *state = shards->states.of[n];

        if (state && (state->mode != model->mode || !has_same_homes(state, model))) {
            status = kvctl_shards_refuse(
                shards,
                "shards %u and %u differ in their mode or home prefixes: restore a newer backup, "
                "or run `kvctl shard home` and `shard on` at a shard 1 that is alone",
                repair->model,
                n);
        } else if (!state && given(shards, n)) {
            status = kvctl_shards_check_new(shards, n, model);
        }
    }
    for (unsigned slot = 0; slot < KV_SLOTS && status == 0; slot++) {
        if (repair->gifts[slot] && !given(shards, repair->gifts[slot])) {
            status = kvctl_shards_refuse(shards,
                                         "--give names shard %u, which is not among the endpoints",
                                         repair->gifts[slot]);
        }
    }
    return status;
}

/* ---------------------------------------------------------------- slots that no shard claims */

static int open_backup(struct repair *repair, const char *path)
{
    struct kvctl_shards *shards = repair->shards;
    struct kvctl_refill *refill = &repair->refill;

    if (kv_saved_slots_init(
            &refill->saved, path, shards->states.of[repair->model], &shards->error) != 0) {
        return kvctl_local_fault(shards->kvctl, &shards->error);
    }
    if (refill->saved.holders[KV_HOME_SLOT] &&
        !kvctl_claims(&shards->states, KV_HOME_SHARD, KV_HOME_SLOT)) {
        return kvctl_shards_refuse(
            shards,
            "an empty shard 1 cannot take the home keys and leases of the backup: make it with "
            "`kvd restore --shard 1`, and repair again");
    }
    return 0;
}

/* Returns the shard that the live ones take for the slot's owner. Hints may be stale, so a lost
 * shard goes before a live one. */
static uint8_t last_owner(const struct kvctl_shards *shards, unsigned slot)
{
    uint8_t live = 0, lost = 0;

    for (uint8_t n = KV_SHARDS_MAX; n >= 1; n--) {
        const Kv__ShardMap *map = is_live(shards, n) ? shards->states.of[n]->map : NULL;
        const uint8_t hint = map && map->owners.len == KV_SLOTS ? map->owners.data[slot] : 0;

        lost = given(shards, n) && !map ? n : lost;
        if (hint == 0 || hint > KV_SHARDS_MAX || !given(shards, hint)) {
            continue;
        }
        if (!is_live(shards, hint)) {
            return hint;
        }
        live = hint;
    }
    return live ? live : lost ? lost : KV_HOME_SHARD;
}

/* Decides the owners, and warns of the keys that this gives up. */
static int plan(struct repair *repair)
{
    struct kvctl_shards *shards = repair->shards;
    struct kv_slot_set unclaimed, shared, emptied = {{0}};
    int status;

    (void)kvctl_shards_find_odd(shards, &unclaimed, &shared);
    for (unsigned slot = 0; slot < KV_SLOTS; slot++) {
        if (kv_slot_set_has(&unclaimed, slot) && repair->refill.saved.holders[slot]) {
            repair->gifts[slot] =
                repair->gifts[slot] ? repair->gifts[slot] : last_owner(shards, slot);
            repair->refill.targets[slot] = repair->gifts[slot];
        } else if (kv_slot_set_has(&unclaimed, slot)) {
            kv_slot_set_add(&emptied, slot);
        }
    }
    status = kvctl_plan_repair(&shards->states, repair->gifts, repair->owners, &shards->error);
    if (status == 0 && kv_slot_set_count(&emptied) > 0) {
        kvctl_shards_note(shards,
                          "warning: the slots %s begin without their keys",
                          kvctl_slots_text(&emptied).text);
    }
    if (status == 0 && !kvctl_claims(&shards->states, KV_HOME_SHARD, KV_HOME_SLOT)) {
        kvctl_shards_note(shards, "warning: shard 1 begins without its home keys and leases");
    }
    return status;
}

/* ---------------------------------------------------------------- the steps */

static int read_states(struct kvctl_shards *shards)
{
    int status = 0;

    for (uint32_t n = 1; n <= KV_SHARDS_MAX && status == 0; n++) {
        status = shards->states.of[n] ? kvctl_shards_read(shards, n) : 0;
    }
    if (status == 0 && is_usurper(shards)) {
        shards->links[KV_HOME_SHARD].reply->shard_get->needs_repair = true;
    }
    return status;
}

static int settle(struct kvctl_shards *shards, Kv__MoveId *id)
{
    const struct kv_mover_options options = {
        .source = id->source, .target = id->target, .cancels = true};
    Kv__MoveStep step;
    struct kv_mover_progress progress;
    int status;

    if (is_live(shards, id->source)) {
        return kvctl_shards_drive(shards, &options, &progress);
    }
    kv__move_step__init(&step);
    step.id = id;
    step.step_case = KV__MOVE_STEP__STEP_REFUSE;
    step.refuse = true;
    status =
        kvctl_shards_call(shards, id->target, KVCTL_REQUEST(MOVE_STEP, move_step, &step), NULL);
    /* The target has seen a later move of that source. */
    return status == KV_CONDITION_FAILED ? 0 : status;
}

static int settle_moves(struct kvctl_shards *shards)
{
    int status = read_states(shards);

    for (uint32_t n = 1; n <= KV_SHARDS_MAX && status == 0; n++) {
        const Kv__Move *move = shards->states.of[n] ? shards->states.of[n]->move : NULL;

        if (move && is_live(shards, move->id->target)) {
            status = settle(shards, move->id);
        }
    }
    status = status ? status : read_states(shards);
    for (uint32_t n = 1; n <= KV_SHARDS_MAX && status == 0; n++) {
        const Kv__Move *move = is_live(shards, n) ? shards->states.of[n]->move : NULL;

        if (move && is_live(shards, move->id->target)) {
            status = kvctl_shards_refuse(
                shards, "shard %u is in a new move: stop its mover, and repair again", n);
        }
    }
    return status;
}

static void make_map(struct repair *repair)
{
    kv__shard_map__init(&repair->map);
    repair->map.owners = (ProtobufCBinaryData){KV_SLOTS, repair->owners};
    repair->map.shards = repair->list;
    for (uint32_t n = 1; n <= KV_SHARDS_MAX; n++) {
        if (given(repair->shards, n)) {
            repair->entries[n] = *given(repair->shards, n)->self;
            repair->entries[n].number = n;
            repair->list[repair->map.n_shards++] = &repair->entries[n];
        }
    }
}

/* Gives shard 1 the new list. */
static int write_list(struct repair *repair)
{
    struct kvctl_shards *shards = repair->shards;
    const Kv__ShardState *home = shards->states.of[KV_HOME_SHARD];
    int status = 0;

    for (size_t i = 0; home && i < home->map->n_shards && status == 0; i++) {
        const Kv__Shard *old = home->map->shards[i];

        if (!given(shards, old->number)) {
            status =
                kvctl_shards_set(shards, KV_HOME_SHARD, KVCTL_CHANGE(REMOVE, remove, old->number));
        }
    }
    for (size_t i = 0; i < repair->map.n_shards && status == 0; i++) {
        status = kvctl_shards_set(
            shards, KV_HOME_SHARD, KVCTL_CHANGE(REPLACE, replace, repair->list[i]));
    }
    return status;
}

/* Fails if a slot has come or gone since the plan, other than by an earlier call. */
static int give(struct kvctl_shards *shards, uint32_t shard, const struct kv_slot_set *slots)
{
    Kv__ShardSet set = KVCTL_CHANGE(REPAIR, repair, kv_slot_set_field(slots));

    set.handovers_below = ++shards->links[shard].reply->shard_get->handovers;
    return kvctl_shards_set(shards, shard, set);
}

static struct kv_slot_set planned_slots(const struct repair *repair, uint32_t shard)
{
    struct kv_slot_set slots = {{0}};

    for (unsigned slot = 0; slot < KV_SLOTS; slot++) {
        if (repair->owners[slot] == shard && !repair->refill.targets[slot]) {
            kv_slot_set_add(&slots, slot);
        }
    }
    return slots;
}

/* A shard ignores a hint to itself. For a slot that it awaits from the backup, its old hint would
 * send clients in a circle, and mislead the next repair. */
static int write_hints(const struct repair *repair, uint32_t shard)
{
    const uint8_t backup = (uint8_t)kvctl_refill_source(repair->shards, shard);
    Kv__ShardMap map = repair->map;
    uint8_t owners[KV_SLOTS];

    for (unsigned slot = 0; slot < KV_SLOTS; slot++) {
        owners[slot] = repair->refill.targets[slot] == shard ? backup : repair->owners[slot];
    }
    map.owners.data = owners;
    return kvctl_shards_set(repair->shards, shard, KVCTL_CHANGE(HINTS, hints, &map));
}

static void warn_of_old_setup(const struct repair *repair, uint32_t restored)
{
    const uint32_t other = restored == KV_HOME_SHARD ? repair->model : restored;

    for (enum kvctl_common kind = 0; kind < KVCTL_N_COMMON; kind++) {
        if (kvctl_shards_differ(repair->shards, other, kind) > 0) {
            kvctl_shards_note(repair->shards,
                              "warning: shard %u has the %s of its backup: `kvctl shard sync "
                              "--from %u` brings it up to date",
                              restored,
                              kvctl_common_name(kind),
                              repair->model);
        }
    }
}

static int repair_shard(struct repair *repair, uint32_t shard)
{
    struct kvctl_shards *shards = repair->shards;
    const Kv__ShardState *state = shards->states.of[shard];
    const struct kv_slot_set claimed = kvctl_shards_slots(shards, shard);
    const struct kv_slot_set slots = planned_slots(repair, shard);
    char text[160];
    bool changes;
    int status = 0;

    changes = !state || state->needs_repair || state->move ||
              memchr(repair->refill.targets, (int)shard, KV_SLOTS) ||
              memcmp(&slots, &claimed, sizeof slots) != 0 ||
              (shard == KV_HOME_SHARD && !kvctl_claims(&shards->states, shard, KV_HOME_SLOT));
    if (!state) {
        status = kvctl_shards_join(shards, repair->model, shard);
    } else if (changes && !state->needs_repair && !kvctl_shards_has_slots(shards, shard)) {
        status = kvctl_shards_copy_access(shards, repair->model, shard);
    }
    /* The list comes before the slots: the next run trusts the lists of live shards. */
    status = status || shard != KV_HOME_SHARD ? status : write_list(repair);
    status = status ? status : write_hints(repair, shard);
    if (status == 0 && changes) {
        status = give(shards, shard, &slots);
    }
    if (status == 0) {
        kv_format(text,
                  sizeof text,
                  "%s %u slots (%s)",
                  changes ? "is repaired, and has" : "keeps its",
                  kv_slot_set_count(&slots),
                  kv_slot_set_count(&slots) > 0 ? kvctl_slots_text(&slots).text : "none");
        kvctl_shards_tell(shards, shard, changes, text);
    }
    if (status == 0 && state && state->needs_repair && is_live(shards, repair->model)) {
        warn_of_old_setup(repair, shard);
    }
    return status;
}

static int repair_all(struct repair *repair)
{
    enum { LIVE, RESTORED, LOST };
    struct kvctl_shards *shards = repair->shards;
    int status = 0;

    /* It goes first: the new lists would hide it from the next run. */
    if (is_usurper(shards)) {
        const struct kv_slot_set slots = planned_slots(repair, KV_HOME_SHARD);

        status = give(shards, KV_HOME_SHARD, &slots);
    }
    make_map(repair);
    for (int turn = LIVE; turn <= LOST; turn++) {
        for (uint32_t n = 1; n <= KV_SHARDS_MAX && status == 0; n++) {
            const int kind = is_live(shards, n) ? LIVE : shards->states.of[n] ? RESTORED : LOST;

            status = given(shards, n) && kind == turn ? repair_shard(repair, n) : 0;
        }
    }
    return status;
}

int kvctl_shard_repair(struct kvctl_shards *shards)
{
    const struct kvctl_args *args = &shards->kvctl->args;
    struct repair repair = {.shards = shards};
    int status = 0;

    for (size_t i = 0; i < args->n_names; i++) {
        const char *gift = args->names[i].text.data;

        if (!read_gift(&repair, gift)) {
            return kvctl_usage(
                shards->kvctl,
                "--give takes SLOTS=N as in 0-99,200=2, and each slot once, not \"%.100s\"",
                gift);
        }
    }
    /* The shards come first: their lists tell which one an empty cluster replaces. */
    for (size_t i = 0; i < 2 * args->n_arguments && status == 0; i++) {
        status = meet(shards, args->arguments[i % args->n_arguments], i >= args->n_arguments);
    }
    status = status ? status : check_shards(&repair);
    if (status == 0 && args->set[KVCTL_FROM_BACKUP]) {
        status = open_backup(&repair, args->strings[KVCTL_FROM_BACKUP]);
    }
    if (status == 0 && is_live(shards, KV_HOME_SHARD) &&
        kvctl_shards_has_slots(shards, KV_HOME_SHARD)) {
        kvctl_shards_lock(shards);
    }
    status = status ? status : settle_moves(shards);
    status = status ? status : plan(&repair);
    status = status ? status : kvctl_shards_note_replaced(shards);
    status = status ? status : repair_all(&repair);
    status = status ? status : kvctl_refill_run(shards, &repair.refill);
    if (status == 0) {
        kvctl_shards_spread_hints(shards);
        kvctl_shards_link(shards);
    }
    return status;
}
