/* `shard rebalance`, `move` and `cancel`. Each round takes the lock, reads all states and makes one
 * move, so a backup can run between two moves. */
#include "client/kvctl/shards/shards.h"
#include "common/format.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum {
    /* Ever smaller moves would fill a target until it refuses the writes of its clients. */
    FULL_TRIES_MAX = 3,
    FITTED_SLOTS_MIN = 64, /* each move passes over all keys of its source */
    SETBACKS_MAX = 20,     /* rounds in a row in which another mover was in the way */
    DONE = 1,              /* the result of the last round */
};

struct mission {
    struct kvctl_shards *shards;
    struct kvctl_goal goal;
    bool has_weight[KV_SHARDS_MAX + 1]; /* given; any other listed shard has the weight 1 */
    struct kvctl_layout layout;
    bool has_room; /* for the whole plan, before its first move */
    unsigned n_moved_slots, n_full, n_setbacks;
};

/* progress NULL: the move is only planned. */
static void print_move(struct kvctl *kvctl,
                       const struct kvctl_move *move,
                       const struct kv_mover_progress *progress,
                       int64_t took_ms)
{
    const unsigned n_slots = kv_slot_set_count(&move->slots);
    const uint64_t keys = progress ? progress->keys : move->keys;
    struct kvctl_out out = kvctl_out_of(kvctl);

    kvctl_out_begin(&out, NULL);
    kvctl_out_show(&out, KVCTL_IN_JSON);
    kvctl_out_u64(&out, "source", move->source);
    kvctl_out_u64(&out, "target", move->target);
    kvctl_out_u64(&out, "slots", n_slots);
    kvctl_out_slots(&out, "ranges", &move->slots);
    kvctl_out_u64(&out, "keys", keys);
    kvctl_out_prose(&out,
                    "%s %u slot%s (%s) from shard %u to shard %u: %" PRIu64 " keys, ",
                    progress ? "moved" : "would move",
                    n_slots,
                    n_slots == 1 ? "" : "s",
                    kvctl_slots_text(&move->slots).text,
                    move->source,
                    move->target,
                    keys);
    if (progress) {
        const double seconds = (double)took_ms / 1e3;
        const double pause_ms = (double)progress->pause_ns / 1e6;

        kvctl_out_number(&out, "seconds", "%.3f", seconds);
        kvctl_out_prose(&out, "%.2f s", seconds);
        /* Else another mover has sent the fence. */
        if (progress->pause_ns > 0) {
            kvctl_out_number(&out, "pause_ms", "%.1f", pause_ms);
            kvctl_out_prose(&out, ", pause %.1f ms", pause_ms);
        }
        kvctl_out_u64(&out, "max_lag", progress->max_lag);
        kvctl_out_bool(&out, "slowed_writers", progress->has_slowed);
        kvctl_out_prose(&out, "\n");
    } else {
        kvctl_out_u64(&out, "bytes", move->bytes);
        kvctl_out_prose(&out, "%" PRIu64 " bytes\n", move->bytes);
    }
    kvctl_out_end(&out);
    fflush(kvctl->out);
}

/* Returns false if the shard is in no move. */
static bool
open_move_of(const struct kvctl_shards *shards, uint32_t shard, struct kvctl_move *ret_move)
{
    const Kv__Move *move = shards->states.of[shard] ? shards->states.of[shard]->move : NULL;

    if (!move) {
        return false;
    }
    *ret_move = (struct kvctl_move){.source = move->id->source, .target = move->id->target};
    return kv_slot_set_of(move->slots, &ret_move->slots);
}

/* `shard repair --from` is the source of its moves, under a number that no shard has. */
static int check_source(struct kvctl_shards *shards, const struct kvctl_move *move)
{
    return shards->listed[move->source]
               ? 0
               : kvctl_shards_refuse(shards,
                                     "shard %u takes slots from a backup: let `kvctl shard repair` "
                                     "end, or run it again",
                                     move->target);
}

/* ---------------------------------------------------------------- one round */

/* Makes the next round try again, unless that has failed too often. */
static int set_back(struct mission *mission)
{
    return ++mission->n_setbacks > SETBACKS_MAX
               ? mission->shards->error.status
               : kvctl_shards_sleep(mission->shards, KVCTL_LOOK_MS);
}

static int try_fewer(struct mission *mission, const struct kvctl_move *move)
{
    struct kvctl_shards *shards = mission->shards;
    const struct kv_error cause = shards->error;
    const unsigned half = kv_slot_set_count(&move->slots) / 2;
    const bool is_full = cause.status == KV_NO_SPACE;

    mission->n_full += is_full;
    if (half > 0 && mission->goal.target == 0 && mission->n_full < FULL_TRIES_MAX) {
        kvctl_shards_note(shards, "trying %u slots: %s", half, cause.message);
        mission->goal.move_slots_max = half;
        return 0;
    }
    kvctl_shards_note(shards, "%s", cause.message);
    return kv_error_set(&shards->error,
                        cause.status,
                        "the slots %s stay on shard %u, because shard %u %s",
                        kvctl_slots_text(&move->slots).text,
                        move->source,
                        move->target,
                        is_full ? "is full: raise its data-limit or memory, give it a lower "
                                  "--weight, or add a shard"
                        : cause.status == KV_COMPACTED
                            ? "cannot keep up with their writes: move fewer slots, or raise the "
                              "settings history-bytes and history-age"
                            : "has refused their keys: see the logs of both shards");
}

static int make_move(struct mission *mission, const struct kvctl_move *move, bool is_open)
{
    struct kvctl_shards *shards = mission->shards;
    const struct kv_mover_options options = {
        .source = move->source, .target = move->target, .slots = is_open ? NULL : &move->slots};
    const int64_t began_ms = kvctl_now_ms();
    struct kv_mover_progress progress;
    const int status = kvctl_shards_drive(shards, &options, &progress);
    const bool is_refused = progress.outcome == KV__MOVE_OUTCOME__MOVE_REFUSED;

    if (status == 0 && progress.outcome == KV__MOVE_OUTCOME__MOVE_TAKEN) {
        print_move(shards->kvctl, move, &progress, kvctl_now_ms() - began_ms);
        kvctl_shards_spread_hints(shards);
        mission->n_moved_slots += kv_slot_set_count(&move->slots);
        mission->n_setbacks = 0;
        return 0;
    }
    if (kvctl_interrupted()) {
        kvctl_shards_note(
            shards,
            "the controller or the next run continues the move; `kvctl shard cancel` ends it");
        return KV_CLOSED;
    }
    if (status == 0 || status == KV_BUSY || (is_open && is_refused)) {
        kv_error_set(&shards->error,
                     KV_BUSY,
                     "shard %u or %u stays in another move: see `kvctl shard list`",
                     move->source,
                     move->target);
        return set_back(mission);
    }
    if (is_refused && (status == KV_COMPACTED || status == KV_NO_SPACE || status == KV_INVALID)) {
        return try_fewer(mission, move);
    }
    return status;
}

static int read_layout(struct mission *mission)
{
    struct kvctl_shards *shards = mission->shards;
    struct kvctl_layout *layout = &mission->layout;
    struct kv_slot_set unowned, shared;

    if (kvctl_shards_find_odd(shards, &unowned, &shared)) {
        const bool is_shared = kv_slot_set_count(&shared) > 0;

        return kvctl_shards_refuse(shards,
                                   "the slots %s have %s: run `kvctl shard repair ENDPOINTS...`",
                                   kvctl_slots_text(is_shared ? &shared : &unowned).text,
                                   is_shared ? "several owners" : "no owner");
    }
    layout->leased = (struct kv_slot_set){{0}};
    for (uint32_t n = 1; n <= KV_SHARDS_MAX; n++) {
        const Kv__ShardState *state = shards->states.of[n];

        for (unsigned slot = 0; state && slot < KV_SLOTS; slot++) {
            if (!kvctl_claims(&shards->states, n, slot)) {
                continue;
            }
            layout->owners[slot] = (uint8_t)n;
            layout->keys[slot] = state->slot_keys[slot];
            layout->bytes[slot] = state->slot_bytes[slot];
            if (state->slot_leased_keys[slot] > 0) {
                kv_slot_set_add(&layout->leased, slot);
            }
        }
    }
    return 0;
}

/* Surveys, and fits the goal to the shards that there are. */
static int survey(struct mission *mission)
{
    struct kvctl_shards *shards = mission->shards;
    struct kvctl_goal *goal = &mission->goal;
    int status = kvctl_shards_survey_all(shards);
    uint32_t total = 0;

    while (status == 0 && shards->states.of[KV_HOME_SHARD]->counting) {
        status = kvctl_shards_sleep(shards, KVCTL_LOOK_MS);
        status = status ? status : kvctl_shards_survey_all(shards);
    }
    for (uint32_t n = 1; n <= KV_SHARDS_MAX && status == 0; n++) {
        if (mission->has_weight[n] || n == goal->target) {
            status = kvctl_shards_check(shards, n);
        }
        if (!mission->has_weight[n]) {
            goal->weights[n] = shards->listed[n] != NULL;
        }
        total += goal->weights[n];
    }
    return status || total > 0
               ? status
               : kvctl_shards_refuse(shards, "one shard at least needs a weight above 0");
}

static int check_room(struct mission *mission)
{
    struct kvctl_shards *shards = mission->shards;

    return kvctl_plan_check_room(&shards->states, &mission->layout, &mission->goal, &shards->error);
}

/* A cache that is larger than its target arrives in parts, and each evicts the earlier ones. */
static void fit_move(const struct mission *mission, struct kvctl_move *move)
{
    struct kvctl_goal goal = mission->goal;

    do {
        goal.move_slots_max = kv_slot_set_count(&move->slots) / 2;
    } while (goal.move_slots_max >= FITTED_SLOTS_MIN &&
             !kvctl_move_fits(&mission->shards->states, move) &&
             kvctl_plan_move(&mission->layout, &goal, move));
}

/* Redis clients send FUNCTION LOAD, CONFIG SET and ACL only to shards with slots. */
static int prepare_target(struct kvctl_shards *shards, uint32_t target)
{
    int status;

    if (target == KV_HOME_SHARD || kvctl_shards_has_slots(shards, target)) {
        return 0;
    }
    status = kvctl_shards_copy_setup(shards, KV_HOME_SHARD, target);
    return status ? status : kvctl_shards_copy_access(shards, KV_HOME_SHARD, target);
}

/* Returns 0 if another round is to follow, DONE, or a status. */
static int run_round(struct mission *mission)
{
    struct kvctl_shards *shards = mission->shards;
    struct kvctl_move move;
    int status = survey(mission);

    if (status != 0) {
        return status;
    }
    for (uint32_t n = 1; n <= KV_SHARDS_MAX; n++) {
        if (open_move_of(shards, n, &move)) {
            status = check_source(shards, &move);
            return status ? status : make_move(mission, &move, true);
        }
    }
    /* A controller may have ended a move between the reads of two states. */
    if (read_layout(mission) != 0) {
        return set_back(mission);
    }
    if (!kvctl_plan_move(&mission->layout, &mission->goal, &move)) {
        return DONE;
    }
    if (mission->n_moved_slots > 2 * KV_SLOTS) {
        return kvctl_shards_refuse(shards, "another kvctl moves the slots back: run one at a time");
    }
    if (!mission->has_room && check_room(mission) != 0) {
        return KV_NO_SPACE;
    }
    mission->has_room = true;
    fit_move(mission, &move);
    status = prepare_target(shards, move.target);
    return status ? status : make_move(mission, &move, false);
}

/* ---------------------------------------------------------------- all rounds */

static int run_rounds(struct mission *mission)
{
    int result = 0;

    while (result == 0) {
        kvctl_shards_lock(mission->shards);
        result = run_round(mission);
        if (result == DONE) {
            /* A killed run may have ended a move without them. */
            kvctl_shards_spread_hints(mission->shards);
        }
        kvctl_shards_unlock(mission->shards);
    }
    return result == DONE ? 0 : result;
}

static int print_plan(struct mission *mission)
{
    const int status = read_layout(mission);
    struct kvctl_move move;

    if (status == 0 && check_room(mission) != 0) {
        kvctl_shards_note(mission->shards, "warning: %s", mission->shards->error.message);
    }
    while (status == 0 && kvctl_plan_move(&mission->layout, &mission->goal, &move)) {
        print_move(mission->shards->kvctl, &move, NULL, 0);
        kvctl_layout_apply(&mission->layout, &move);
        mission->n_moved_slots += kv_slot_set_count(&move.slots);
    }
    return status;
}

/* A rebalance takes other slots instead. The other commands have failed. */
static int report_leased(struct mission *mission)
{
    const struct kvctl_goal *goal = &mission->goal;
    struct kv_slot_set slots = {{0}};

    for (unsigned slot = 0; slot < KV_SLOTS; slot++) {
        if (kv_slot_set_has(&mission->layout.leased, slot) &&
            kvctl_goal_covers(goal, slot, mission->layout.owners[slot])) {
            kv_slot_set_add(&slots, slot);
        }
    }
    if (kv_slot_set_count(&slots) == 0) {
        return 0;
    }
    kvctl_shards_refuse(mission->shards,
                        "the slots %s have leased keys, and stay where they are: delete these keys "
                        "or revoke their leases; `kvctl shard report` counts them",
                        kvctl_slots_text(&slots).text);
    if (goal->target != 0 || goal->only_source != 0) {
        return KV_CONDITION_FAILED;
    }
    kvctl_shards_note(mission->shards, "%s", mission->shards->error.message);
    return 0;
}

static int pursue(struct mission *mission)
{
    struct kvctl *kvctl = mission->shards->kvctl;
    int status;

    mission->shards->with_counts = true;
    mission->goal.move_slots_max = KV_SLOTS;
    status = survey(mission);
    if (status == 0) {
        status = kvctl->args.set[KVCTL_DRY_RUN] ? print_plan(mission) : run_rounds(mission);
    }
    status = status ? status : report_leased(mission);
    if (status == 0 && !memchr(mission->layout.owners, KV_HOME_SHARD, KV_SLOTS)) {
        kvctl_shards_note(mission->shards,
                          "warning: redis-py and node-redis reach home keys only while shard 1 has "
                          "a slot: `kvctl shard move 0 --to 1` gives it one");
    }
    if (status == 0 && mission->n_moved_slots == 0 && kvctl->args.format == KVCTL_TEXT) {
        fputs("nothing to move\n", kvctl->out);
    }
    return status;
}

/* ---------------------------------------------------------------- the commands */

/* Reads "N=W". */
static bool read_weight(struct mission *mission, struct kv_bytes item)
{
    char text[32];
    char *equals;
    int64_t shard, weight;

    kv_format(text, sizeof text, "%.*s", (int)item.size, (const char *)item.data);
    equals = strchr(text, '=');
    if (!equals || item.size >= sizeof text) {
        return false;
    }
    *equals = '\0';
    if (!kvctl_parse_number(text, 1, KV_SHARDS_MAX, &shard) || mission->has_weight[shard] ||
        !kvctl_parse_number(equals + 1, 0, KVCTL_WEIGHT_MAX, &weight)) {
        return false;
    }
    mission->has_weight[shard] = true;
    mission->goal.weights[shard] = (uint32_t)weight;
    return true;
}

int kvctl_shard_rebalance(struct kvctl_shards *shards)
{
    const struct kvctl_args *args = &shards->kvctl->args;
    struct mission mission = {.shards = shards};

    for (size_t i = 0; i < args->n_names; i++) {
        const struct kv_bytes item = args->names[i].text;

        if (!read_weight(&mission, item)) {
            return kvctl_usage(shards->kvctl,
                               "--weight takes SHARD=WEIGHT, once for a shard, with a whole number "
                               "up to %d, not \"%.*s\"",
                               KVCTL_WEIGHT_MAX,
                               (int)item.size,
                               (const char *)item.data);
        }
    }
    return pursue(&mission);
}

int kvctl_shard_move(struct kvctl_shards *shards)
{
    const struct kvctl_args *args = &shards->kvctl->args;
    struct mission mission = {.shards = shards};

    if (!kvctl_slots_parse(args->arguments[0], &mission.goal.slots)) {
        return kvctl_usage(shards->kvctl,
                           "shard move: SLOTS are 0 to 16383, as in 7 or 0-99,200, not \"%.100s\"",
                           args->arguments[0]);
    }
    if (!args->set[KVCTL_TO_SHARD]) {
        return kvctl_usage(shards->kvctl, "shard move needs --to N: the shard that gets the slots");
    }
    if (!kvctl_shards_number(shards, args->strings[KVCTL_TO_SHARD], &mission.goal.target)) {
        return KVCTL_USAGE;
    }
    return pursue(&mission);
}

int kvctl_shards_drain(struct kvctl_shards *shards, uint32_t shard)
{
    struct mission mission = {.shards = shards, .goal.only_source = shard};

    mission.has_weight[shard] = true;
    return pursue(&mission);
}

static int cancel(struct kvctl_shards *shards, const struct kvctl_move *move)
{
    const struct kv_mover_options options = {
        .source = move->source, .target = move->target, .cancels = true};
    struct kvctl_out out = kvctl_out_of(shards->kvctl);
    struct kv_mover_progress progress;
    const int status = kvctl_shards_drive(shards, &options, &progress);
    const bool is_cancelled = progress.outcome == KV__MOVE_OUTCOME__MOVE_REFUSED;

    if (status != 0) {
        return status;
    }
    kvctl_out_begin(&out, NULL);
    kvctl_out_show(&out, KVCTL_IN_JSON);
    kvctl_out_u64(&out, "source", move->source);
    kvctl_out_u64(&out, "target", move->target);
    kvctl_out_slots(&out, "ranges", &move->slots);
    kvctl_out_bool(&out, "cancelled", is_cancelled);
    kvctl_out_end(&out);
    kvctl_out_prose(&out,
                    "the move of the slots %s from shard %u to shard %u %s\n",
                    kvctl_slots_text(&move->slots).text,
                    move->source,
                    move->target,
                    is_cancelled ? "is cancelled" : "was over already");
    kvctl_shards_spread_hints(shards);
    return 0;
}

/* Takes no lock: the mover that it stops has it. */
int kvctl_shard_cancel(struct kvctl_shards *shards)
{
    int status = kvctl_shards_survey(shards);
    struct kvctl_move move;
    bool has_found = false;

    for (uint32_t n = 1; n <= KV_SHARDS_MAX && status == 0; n++) {
        if (open_move_of(shards, n, &move)) {
            has_found = true;
            status = check_source(shards, &move);
            status = status ? status : cancel(shards, &move);
        }
    }
    if (status == 0 && !has_found) {
        status = kvctl_shards_survey_all(shards);
        if (status == 0 && shards->kvctl->args.format == KVCTL_TEXT) {
            fputs("no move is open\n", shards->kvctl->out);
        }
    }
    return status;
}
