/* The steps of a move. Each may arrive at any time, and any number of times. */
#include "server/machine/commands/shards/move.h"

#include "common/math/min_max.h"
#include "proto/bytes.h"
#include "server/machine/commands/cluster/cache.h"
#include "server/machine/commands/shards/move_pace.h"
#include "server/machine/state/flush.h"

#include <inttypes.h>
#include <string.h>

/* Of struct kv_moves' records. */
enum { OWN_RECORD = 0 };
/* So long a pace outlives its mover, which sends four in a second. */
enum { PACE_MS = 2000 };

/* ---------------------------------------------------------------- the move that is named */

int kv_move_check_id(const Kv__MoveId *id, struct kv_error *ret_error)
{
    if (!id || id->source == 0 || id->source > KV_SHARDS_MAX || id->target == 0 ||
        id->target > KV_SHARDS_MAX || id->source == id->target) {
        return kv_error_set(
            ret_error, KV_INVALID, "a move names two different shards, 1 to %d", KV_SHARDS_MAX);
    }
    return id->number <= KV_MOVES_NUMBER_MAX
               ? 0
               : kv_error_set(ret_error, KV_INVALID, "no move has the number %" PRIu64, id->number);
}

static int check_identity(const struct kv_store *store,
                          const Kv__MoveId *id,
                          uint32_t shard,
                          struct kv_error *ret_error)
{
    const struct kv_shard_table *table = store->shards ? store->shards->table : NULL;

    if (!table || table->sharded_id != id->sharded_id || table->number != shard) {
        return kv_error_set(
            ret_error,
            KV_CONDITION_FAILED,
            "this is not shard %u of the move's sharded cluster: see kvctl shard list",
            shard);
    }
    return kv_shard_table_is_on(table) ? 0
                                       : kv_error_set(ret_error,
                                                      KV_CONDITION_FAILED,
                                                      "shard %u is on trial: run kvctl shard on",
                                                      shard);
}

int kv_move_check_shard(const struct kv_store *store,
                        const Kv__MoveId *id,
                        uint32_t shard,
                        struct kv_error *ret_error)
{
    const int status = check_identity(store, id, shard, ret_error);

    if (status == 0 && store->shards->table->needs_repair) {
        return kv_error_set(ret_error,
                            KV_CONDITION_FAILED,
                            "shard %u %s",
                            shard,
                            kv_shard_stop_text(store->shards->table->is_replaced));
    }
    return status;
}

static bool is_open(const struct kv_store *store, const Kv__MoveId *id)
{
    return kv_moves_stage(store) != KV_MOVE_NONE && store->moves->number == id->number &&
           store->moves->peer == (kv_moves_is_source(store) ? id->target : id->source);
}

int kv_move_check_open(const struct kv_store *store,
                       const Kv__MoveId *id,
                       struct kv_error *ret_error)
{
    return is_open(store, id)
               ? 0
               : kv_error_set(ret_error,
                              KV_CONDITION_FAILED,
                              "move %" PRIu64
                              " from shard %u to shard %u is not open here: see kvctl shard list",
                              id->number,
                              id->source,
                              id->target);
}

struct kv_move_record kv_move_record_of(const struct kv_store *store, uint32_t source)
{
    return store->moves ? store->moves->records[source] : (struct kv_move_record){0};
}

Kv__MoveRecord *
kv_move_result(struct kv_machine *machine, uint32_t source, struct kv_move_record record)
{
    Kv__MoveRecord *result = kv_reply_alloc(machine, sizeof *result);

    kv__move_record__init(result);
    result->source = source;
    result->number = record.number;
    result->outcome = record.outcome;
    return result;
}

/* ---------------------------------------------------------------- opening and closing */

/* One step as it runs. */
struct step {
    struct kv_store *store;
    const Kv__MoveId *id;
    struct kv_slot_set slots; /* of begin and accept */
    struct kv_move_record result;
    struct kv_error *error;
};

static bool has_open_slots(const struct step *step)
{
    return memcmp(&step->slots, &step->store->moves->slots, sizeof step->slots) == 0;
}

/* Checks that the shard is in no move (H1), and that the slots have this state. */
static int check_free(const struct step *step, Kv__SlotState state)
{
    const struct kv_shards *shards = step->store->shards;
    const uint32_t shard = shards->table->number;

    if (kv_moves_stage(step->store) != KV_MOVE_NONE) {
        return kv_error_set(step->error,
                            KV_CONDITION_FAILED,
                            "shard %u is in another move: wait for it, or run kvctl shard cancel",
                            shard);
    }
    for (unsigned slot = 0; slot < KV_SLOTS; slot++) {
        if (kv_slot_set_has(&step->slots, slot) && shards->table->states[slot] != state) {
            return kv_error_set(step->error,
                                KV_CONDITION_FAILED,
                                "shard %u %s slot %u: see kvctl shard list",
                                shard,
                                state == KV__SLOT_STATE__SLOT_OWNED ? "does not own"
                                                                    : "already owns",
                                slot);
        }
    }
    return shards->cursor
               ? kv_error_set(
                     step->error, KV_BUSY, "shard %u still counts its keys: try again", shard)
               : 0;
}

static struct kv_moves *open_move(const struct step *step, enum kv_move_stage stage, uint32_t peer)
{
    struct kv_moves *moves = kv_moves_of(step->store);

    moves->stage = stage;
    moves->peer = peer;
    moves->number = step->result.number;
    moves->slots = step->slots;
    return moves;
}

static void record_outcome(struct kv_store *store, Kv__MoveOutcome outcome)
{
    struct kv_moves *moves = store->moves;
    struct kv_move_record *record =
        &moves->records[kv_moves_is_source(store) ? OWN_RECORD : moves->peer];

    /* H2: the target may have refused a later move meanwhile. */
    if (record->number <= moves->number) {
        *record = (struct kv_move_record){moves->number, outcome};
    }
    moves->stage = KV_MOVE_NONE;
    moves->number = moves->n_partial = moves->peer = 0;
    moves->slots = (struct kv_slot_set){0};
    moves->has_max_shift = false;
    moves->pace = (struct kv_move_pace){0};
    kv_buf_clear(&moves->position);
}

void kv_move_close(struct kv_store *store, Kv__MoveOutcome outcome)
{
    const bool is_taken = outcome == KV__MOVE_OUTCOME__MOVE_TAKEN;
    const bool is_source = kv_moves_is_source(store);

    kv_shards_set_states(store->shards,
                         &store->moves->slots,
                         is_source == is_taken ? KV__SLOT_STATE__SLOT_AWAY
                                               : KV__SLOT_STATE__SLOT_OWNED,
                         is_source ? store->moves->peer : 0);
    store->shards->handovers += is_source || is_taken;
    record_outcome(store, outcome);
}

void kv_move_abandon(struct kv_machine *machine)
{
    if (kv_moves_stage(&machine->store) != KV_MOVE_NONE) {
        record_outcome(&machine->store, KV__MOVE_OUTCOME__MOVE_REFUSED);
    }
}

/* ---------------------------------------------------------------- the source */

static int check_unleased(const struct step *step)
{
    for (unsigned slot = 0; slot < KV_SLOTS; slot++) {
        if (kv_slot_set_has(&step->slots, slot) &&
            step->store->shards->counts[slot].leased_keys > 0) {
            return kv_error_set(step->error,
                                KV_CONDITION_FAILED,
                                "slot %u has keys with a lease, which cannot move: delete them, or "
                                "wait until their leases expire",
                                slot);
        }
    }
    return 0;
}

static int begin(struct step *step, uint64_t index)
{
    struct kv_store *store = step->store;
    const uint64_t last = kv_max_u64(kv_move_record_of(store, OWN_RECORD).number, step->id->number);
    int status;

    if (kv_moves_is_source(store) && store->moves->peer == step->id->target &&
        store->moves->number > step->id->number && has_open_slots(step)) {
        step->result.number = store->moves->number;
        return 0;
    }
    status = check_free(step, KV__SLOT_STATE__SLOT_OWNED);
    status = status ? status : check_unleased(step);
    if (status != 0) {
        return status;
    }
    step->result.number = kv_max_u64(index, last + 1);
    if (step->result.number > KV_MOVES_NUMBER_MAX) {
        return kv_error_set(step->error, KV_INVALID, "no move has a number above %" PRIu64, last);
    }
    (void)open_move(step, KV_MOVE_SENDING, step->id->target);
    kv_shards_set_states(store->shards, &step->slots, KV__SLOT_STATE__SLOT_LEAVING, 0);
    return 0;
}

static int set_pace(struct step *step, const Kv__MovePace *pace, int64_t now_ms)
{
    const int status = kv_move_check_open(step->store, step->id, step->error);

    if (status == 0) {
        step->store->moves->pace =
            (struct kv_move_pace){pace->lag, pace->write_rate, now_ms + PACE_MS};
    }
    return status;
}

struct kv_move_pace kv_move_pace_of(const struct kv_machine *machine)
{
    const struct kv_store *store = &machine->store;

    return kv_moves_stage(store) == KV_MOVE_SENDING &&
                   kv_present_ms(machine) < store->moves->pace.until_ms
               ? store->moves->pace
               : (struct kv_move_pace){0};
}

static int fence(struct step *step, struct kv_machine *machine)
{
    struct kv_store *store = step->store;
    const int status = kv_move_check_open(store, step->id, step->error);

    if (status == 0 && store->moves->stage == KV_MOVE_SENDING) {
        store->moves->stage = KV_MOVE_FENCED;
        store->shards->handovers++;
        kv_shards_set_states(
            store->shards, &store->moves->slots, KV__SLOT_STATE__SLOT_FENCED, step->id->target);
        kv_wait_end_moved(machine);
    }
    return status;
}

static int end(struct step *step, Kv__MoveOutcome outcome)
{
    const struct kv_move_record last = kv_move_record_of(step->store, OWN_RECORD);
    const bool is_fenced = kv_moves_stage(step->store) == KV_MOVE_FENCED;
    const bool is_taken = outcome == KV__MOVE_OUTCOME__MOVE_TAKEN;
    int status;

    step->result.outcome = is_taken ? outcome : KV__MOVE_OUTCOME__MOVE_REFUSED;
    if (last.number == step->result.number && last.outcome == step->result.outcome) {
        return 0;
    }
    status = kv_move_check_open(step->store, step->id, step->error);
    if (status != 0) {
        return status;
    }
    /* H7 */
    if (is_fenced && outcome == KV__MOVE_OUTCOME__MOVE_OPEN) {
        return kv_error_set(step->error,
                            KV_CONDITION_FAILED,
                            "the slots are fenced, so shard %u decides: run kvctl shard cancel",
                            step->id->target);
    }
    if (is_taken && !is_fenced) {
        return kv_error_set(
            step->error,
            KV_CONDITION_FAILED,
            "shard %u cannot have taken slots that are not fenced: after a restore, "
            "run kvctl shard repair",
            step->id->target);
    }
    kv_move_close(step->store, step->result.outcome);
    return 0;
}

/* ---------------------------------------------------------------- the target */

static int refuse_outdated(const struct step *step)
{
    return kv_error_set(step->error,
                        KV_CONDITION_FAILED,
                        "move %" PRIu64 " from shard %u is over: see kvctl shard list",
                        step->id->number,
                        step->id->source);
}

static int accept_slots(struct step *step)
{
    struct kv_store *store = step->store;
    struct kv_moves *moves;
    int status;

    if (is_open(store, step->id) && has_open_slots(step)) {
        return 0;
    }
    /* H2 */
    if (step->id->number <= kv_move_record_of(store, step->id->source).number) {
        return refuse_outdated(step);
    }
    status = check_free(step, KV__SLOT_STATE__SLOT_AWAY);
    if (status != 0) {
        return status;
    }
    /* H3 */
    if (kv_shards_sum(store->shards, &step->slots).keys > 0 || kv_moves_is_merging(store)) {
        return kv_error_set(step->error,
                            KV_BUSY,
                            "shard %u still clears up after an earlier move: try again",
                            step->id->target);
    }
    moves = open_move(step, KV_MOVE_RECEIVING, step->id->source);
    moves->records[step->id->source] = step->result;
    moves->unmerged = step->slots;
    moves->has_unmerged = true;
    kv_shards_set_states(store->shards, &step->slots, KV__SLOT_STATE__SLOT_INCOMING, 0);
    return 0;
}

static int refuse(struct step *step)
{
    const struct kv_move_record record = kv_move_record_of(step->store, step->id->source);

    step->result.outcome = KV__MOVE_OUTCOME__MOVE_REFUSED;
    if (is_open(step->store, step->id)) {
        kv_move_close(step->store, KV__MOVE_OUTCOME__MOVE_REFUSED);
    } else if (step->id->number > record.number) {
        /* H2: its accept may still be on the way. */
        kv_moves_of(step->store)->records[step->id->source] = step->result;
    } else if (step->id->number == record.number) {
        step->result = record;
    } else {
        return refuse_outdated(step);
    }
    return 0;
}

/* ---------------------------------------------------------------- the command */

/* False: the step should list slots that can move, and does not. */
static bool find_slots(const Kv__MoveStep *command, struct kv_slot_set *ret_slots)
{
    const bool begins = command->step_case == KV__MOVE_STEP__STEP_BEGIN;

    return (!begins && command->step_case != KV__MOVE_STEP__STEP_ACCEPT) ||
           (kv_slot_set_of(begins ? command->begin : command->accept, ret_slots) &&
            kv_slot_set_count(ret_slots) > 0 && !kv_slot_set_has(ret_slots, KV_HOME_SLOT));
}

int kv_validate_move_step(const Kv__Request *request,
                          const struct kv_machine_settings *settings,
                          struct kv_error *ret_error)
{
    const Kv__MoveStep *command = request->move_step;
    const int status = kv_move_check_id(command->id, ret_error);
    struct kv_slot_set slots;

    (void)settings;
    if (status != 0) {
        return status;
    }
    if (!find_slots(command, &slots)) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "a move has one or more of the slots 0 to %d; the home slot stays",
                            KV_SLOTS - 1);
    }
    if (command->step_case == KV__MOVE_STEP__STEP__NOT_SET ||
        (command->step_case != KV__MOVE_STEP__STEP_BEGIN && command->id->number == 0) ||
        (command->step_case == KV__MOVE_STEP__STEP_END &&
         (unsigned)command->end > KV__MOVE_OUTCOME__MOVE_REFUSED)) {
        return kv_error_set(
            ret_error, KV_INVALID, "the step, the move's number or its outcome is missing");
    }
    return 0;
}

/* A repair ends open moves, so `refuse` and `end` also work on a restored shard. */
static int take_step(struct kv_machine *machine, const Kv__MoveStep *command, struct step *step)
{
    const Kv__MoveId *id = step->id;
    int status;

    switch (command->step_case) {
    case KV__MOVE_STEP__STEP_BEGIN:
        status = kv_move_check_shard(step->store, id, id->source, step->error);
        return status ? status : begin(step, machine->applied_index);
    case KV__MOVE_STEP__STEP_ACCEPT:
        status = kv_move_check_shard(step->store, id, id->target, step->error);
        return status ? status : accept_slots(step);
    case KV__MOVE_STEP__STEP_PACE:
        status = kv_move_check_shard(step->store, id, id->source, step->error);
        return status ? status : set_pace(step, command->pace, machine->cluster_time_ms);
    case KV__MOVE_STEP__STEP_FENCE:
        status = kv_move_check_shard(step->store, id, id->source, step->error);
        return status ? status : fence(step, machine);
    case KV__MOVE_STEP__STEP_REFUSE:
        status = check_identity(step->store, id, id->target, step->error);
        return status ? status : refuse(step);
    default:
        status = check_identity(step->store, id, id->source, step->error);
        return status ? status : end(step, command->end);
    }
}

int kv_run_move_step(struct kv_machine *machine,
                     const Kv__Request *request,
                     struct kv_answer *answer)
{
    const Kv__MoveStep *command = request->move_step;
    struct step step = {.store = &machine->store,
                        .id = command->id,
                        .result.number = command->id->number,
                        .error = &answer->refusal.error};
    int status = kv_flush_check_idle(&machine->store, step.error);

    (void)find_slots(command, &step.slots);
    status = status ? status : take_step(machine, command, &step);
    if (status == 0) {
        answer->reply.result_case = KV__REPLY__RESULT_MOVE_STEP;
        answer->reply.move_step = kv_move_result(machine, command->id->source, step.result);
    }
    return status;
}

/* ---------------------------------------------------------------- ShardGet */

static void describe_open(struct kv_machine *machine, Kv__ShardState *state)
{
    const struct kv_shards *shards = machine->store.shards;
    const struct kv_moves *moves = machine->store.moves;
    const bool is_source = kv_moves_is_source(&machine->store);
    const struct kv_move_pace pace = kv_move_pace_of(machine);
    Kv__Move *move = kv_reply_alloc(machine, sizeof *move);
    Kv__MoveId *id = kv_reply_alloc(machine, sizeof *id);

    kv__move_id__init(id);
    id->sharded_id = shards->table->sharded_id;
    id->source = is_source ? shards->table->number : moves->peer;
    id->target = is_source ? moves->peer : shards->table->number;
    id->number = moves->number;
    kv__move__init(move);
    move->id = id;
    move->slots = kv_slot_set_field(&moves->slots);
    move->fenced = moves->stage == KV_MOVE_FENCED;
    /* It holds the names of a key and an element. */
    if (!kv_caller_readable(&machine->caller)) {
        move->position = kv_proto_of_slice(kv_buf_slice(&moves->position));
    }
    if (pace.until_ms != 0) {
        move->pace = kv_reply_alloc(machine, sizeof *move->pace);
        kv__move_pace__init(move->pace);
        move->pace->lag = pace.lag;
        move->pace->write_rate = pace.write_rate;
    }
    state->move = move;
    state->self->move_source = id->source;
    state->self->move_target = id->target;
    state->self->move_slots = kv_slot_set_count(&moves->slots);
    state->self->move_keys = kv_moves_count(&machine->store).keys;
}

Kv__ShardSpace *kv_move_space(struct kv_machine *machine)
{
    Kv__ShardSpace *space = kv_reply_alloc(machine, sizeof *space);

    kv__shard_space__init(space);
    space->limit = kv_settings_data_limit(&machine->settings);
    space->held = kv_machine_held_bytes(machine);
    space->keys = kv_machine_live_bytes(machine) - kv_topics_data_bytes(&machine->topics);
    space->evictable = kv_machine_estimate_cache_bytes(machine) - machine->topics.spare_bytes;
    return space;
}

void kv_move_describe(struct kv_machine *machine, Kv__ShardState *state)
{
    state->records = kv_reply_alloc(machine, KV_SHARDS_MAX * sizeof(Kv__MoveRecord *));
    for (uint32_t source = 1; source <= KV_SHARDS_MAX; source++) {
        const struct kv_move_record record = kv_move_record_of(&machine->store, source);

        if (record.number != 0) {
            state->records[state->n_records++] = kv_move_result(machine, source, record);
        }
    }
    if (kv_moves_stage(&machine->store) != KV_MOVE_NONE) {
        describe_open(machine, state);
    }
}
