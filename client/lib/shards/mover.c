#include "client/lib/shards/mover.h"

#include "client/lib/shards/pacer.h"
#include "common/limits.h"
#include "common/math/min_max.h"
#include "proto/bytes.h"
#include "proto/shards/link.h"

#include <stdlib.h>

#define NS_PER_MS UINT64_C(1000000)

enum {
    PACE_VERSION = 12, /* of the machine: MoveStep.pace exists */
    FRESH_MS = 250,    /* an older piece is read again, because its wait adds to each TTL in it */
    PATIENCE_MS = 60000,
    BACKOFF_MIN_MS = 5,
    BACKOFF_MAX_MS = 500,
    /* The first piece that catches up may have waited behind another one. The second has not, so
     * few changes are left for the pause. */
    CAUGHT_UP_BEFORE_FENCE = 2,
};

/* The target is asked first: an incoming move that the source lacks afterwards has ended there. */
enum phase { ASK_TARGET, ASK_SOURCE, STEP, COPY };

/* What the decision needs of the target's state. */
struct target {
    bool is_known;
    uint64_t sharded_id, machine_version, hidden_keys;
    Kv__MoveId move;       /* number 0: none */
    Kv__MoveRecord record; /* of the source */
    bool serves_slots;
};

struct kv_mover {
    Kv__MoveId id; /* number 0: the move is not begun or found yet */
    struct kv_slot_set slots;
    bool begins, cancels;
    struct kv_error reason; /* why the move is being given up; status 0: it is not */
    struct kv_mover_progress progress;

    enum phase phase;
    struct target target;
    uint64_t last_id;
    uint64_t asked_id, read_id; /* in flight, or 0: a MoveRead runs beside the other request */
    uint64_t due_ns, backoff_ms;
    uint64_t stepped_ns, patience_ns;

    /* One piece is read while the one before it is written. */
    struct kv_buf position, next_position, content;
    Kv__MovePiece piece; /* the newest that was read; borrows these */
    bool has_piece;      /* it is not sent yet */
    uint64_t writing_records;
    unsigned n_caught_up;
    bool is_fenced;
    uint64_t piece_ns, fence_ns;
    struct kv_pacer pacer;
    bool owes_pace; /* to the source */

    Kv__Request request;
    Kv__ShardGet get;
    Kv__MoveId step_id;
    Kv__MoveStep step;
    Kv__MovePace pace;
    Kv__MoveRead read;
    Kv__MoveWrite write;
};

int kv_mover_open(const struct kv_mover_options *options,
                  uint64_t now_ns,
                  struct kv_mover **ret_mover)
{
    struct kv_mover *mover = calloc(1, sizeof *mover);

    if (!mover) {
        return KV_NO_MEMORY;
    }
    kv__move_id__init(&mover->id);
    mover->id.source = options->source;
    mover->id.target = options->target;
    mover->cancels = options->cancels;
    mover->begins = options->slots && !options->cancels;
    if (mover->begins) {
        mover->slots = *options->slots;
    }
    mover->patience_ns = (options->patience_ms ? options->patience_ms : PATIENCE_MS) * NS_PER_MS;
    mover->stepped_ns = mover->pacer.read_due_ns = now_ns;
    kv_buf_init(&mover->position, KV_REPLY_BYTES_DEFAULT);
    kv_buf_init(&mover->next_position, KV_REPLY_BYTES_DEFAULT);
    kv_buf_init(&mover->content, KV_REPLY_BYTES_DEFAULT);
    *ret_mover = mover;
    return 0;
}

void kv_mover_close(struct kv_mover *mover)
{
    if (mover) {
        kv_buf_deinit(&mover->position);
        kv_buf_deinit(&mover->next_position);
        kv_buf_deinit(&mover->content);
        free(mover);
    }
}

const struct kv_mover_progress *kv_mover_progress(const struct kv_mover *mover)
{
    return &mover->progress;
}

/* ---------------------------------------------------------------- phases */

/* Answers to earlier requests are ignored from here on. */
static void enter(struct kv_mover *mover, enum phase phase)
{
    mover->phase = phase;
    mover->asked_id = mover->read_id = 0;
    mover->has_piece = mover->owes_pace = false;
    mover->n_caught_up = 0;
    mover->progress.write_rate = 0;
    kv_pacer_interrupt(&mover->pacer);
    kv__move_piece__init(&mover->piece);
}

static void plan_step(struct kv_mover *mover, Kv__MoveStep__StepCase step, uint64_t number)
{
    enter(mover, STEP);
    mover->step_id = mover->id;
    mover->step_id.number = number;
    kv__move_step__init(&mover->step);
    mover->step.id = &mover->step_id;
    mover->step.step_case = step;
    if (step == KV__MOVE_STEP__STEP_BEGIN) {
        mover->step.begin = kv_slot_set_field(&mover->slots);
    } else if (step == KV__MOVE_STEP__STEP_ACCEPT) {
        mover->step.accept = kv_slot_set_field(&mover->slots);
    } else if (step == KV__MOVE_STEP__STEP_FENCE) {
        mover->step.fence = true;
    } else if (step == KV__MOVE_STEP__STEP_REFUSE) {
        mover->step.refuse = true;
    }
}

/* H7: any other outcome than MOVE_OPEN is the target's word. */
static void plan_end(struct kv_mover *mover, Kv__MoveOutcome outcome)
{
    plan_step(mover, KV__MOVE_STEP__STEP_END, mover->id.number);
    mover->step.end = outcome;
}

static void finish(struct kv_mover *mover, Kv__MoveOutcome outcome)
{
    struct kv_mover_progress *progress = &mover->progress;

    progress->is_over = true;
    progress->outcome = outcome;
    if (outcome == KV__MOVE_OUTCOME__MOVE_TAKEN ||
        (outcome == KV__MOVE_OUTCOME__MOVE_REFUSED && mover->cancels)) {
        return;
    }
    progress->error = mover->reason;
    if (mover->begins && mover->reason.status == 0) {
        (void)kv_error_set(&progress->error,
                           KV_CONDITION_FAILED,
                           "the move to shard %u was cancelled, and shard %u keeps the slots: run "
                           "the command again to move them",
                           mover->id.target,
                           mover->id.source);
    }
}

/* ---------------------------------------------------------------- the two states */

uint32_t kv_shard_number(const Kv__ShardState *state)
{
    const Kv__MoveId *id = state->move ? state->move->id : NULL;

    if (!state->self || state->self->number > KV_SHARDS_MAX || !state->map ||
        state->states.len != KV_ALL_SLOTS ||
        (state->move && (!id || id->source > KV_SHARDS_MAX || id->target > KV_SHARDS_MAX))) {
        return 0;
    }
    return state->self->number;
}

static bool is_between(const struct kv_mover *mover, const Kv__MoveId *id)
{
    return id->source == mover->id.source && id->target == mover->id.target;
}

static bool serves_all(const Kv__ShardState *state, const struct kv_slot_set *slots)
{
    for (unsigned slot = 0; slot < KV_SLOTS; slot++) {
        if (kv_slot_set_has(slots, slot) && !kv_slot_is_served(state->states.data[slot])) {
            return false;
        }
    }
    return true;
}

static int check_shard(const Kv__ShardState *state, uint32_t number, struct kv_error *ret_error)
{
    if (kv_shard_number(state) != number) {
        return kv_error_set(
            ret_error,
            KV_CONDITION_FAILED,
            "the cluster at the address of shard %u is not that shard: see kvctl shard list",
            number);
    }
    if (state->needs_repair) {
        return kv_error_set(ret_error,
                            KV_CONDITION_FAILED,
                            "shard %u %s",
                            number,
                            kv_shard_stop_text(state->is_replaced));
    }
    return 0;
}

/* Can the target take a move from the source now? */
static int
check_target(const struct kv_mover *mover, const Kv__ShardState *source, struct kv_error *ret_error)
{
    const struct target *target = &mover->target;

    if (target->sharded_id != source->sharded_id) {
        return kv_error_set(
            ret_error,
            KV_CONDITION_FAILED,
            "shards %u and %u belong to different sharded clusters: see kvctl shard list",
            mover->id.source,
            mover->id.target);
    }
    if (target->machine_version != source->machine_version) {
        return kv_error_set(
            ret_error,
            KV_CONDITION_FAILED,
            "shards %u and %u run different machine versions: finish the upgrade first",
            mover->id.source,
            mover->id.target);
    }
    if (target->move.number != 0) {
        return kv_error_set(ret_error,
                            KV_BUSY,
                            "shard %u is in another move: wait for it, or run kvctl shard cancel",
                            mover->id.target);
    }
    return 0;
}

static int keep(struct kv_buf *buf, ProtobufCBinaryData bytes)
{
    kv_buf_clear(buf);
    return bytes.len > 0 ? kv_buf_append(buf, bytes.data, bytes.len) : 0;
}

static int on_target(struct kv_mover *mover, uint64_t now_ns, const Kv__ShardState *state)
{
    struct target *target = &mover->target;

    enter(mover, ASK_SOURCE);
    if (check_shard(state, mover->id.target, &mover->reason) != 0) {
        *target = (struct target){0};
        return 0;
    }
    /* Its sweep goes on, or another mover does. */
    if (state->hidden_keys != target->hidden_keys) {
        mover->stepped_ns = now_ns;
    }
    *target = (struct target){.is_known = true,
                              .sharded_id = state->sharded_id,
                              .machine_version = state->machine_version,
                              .hidden_keys = state->hidden_keys,
                              .serves_slots = mover->begins && serves_all(state, &mover->slots)};
    for (size_t i = 0; i < state->n_records; i++) {
        if (state->records[i]->source == mover->id.source) {
            target->record = *state->records[i];
        }
    }
    if (state->move) {
        target->move = *state->move->id;
    }
    return keep(&mover->next_position, state->move ? state->move->position : kv_proto_of(NULL, 0));
}

/* The source has this mover's move. */
static void go_on(struct kv_mover *mover, const Kv__ShardState *source)
{
    const struct target *target = &mover->target;
    const uint64_t number = mover->id.number;
    const bool is_heard = target->is_known && target->sharded_id == source->sharded_id;
    const bool is_accepted = is_heard && is_between(mover, &target->move);
    const bool gives_up = mover->cancels || mover->reason.status != 0;

    mover->is_fenced = source->move->fenced;
    mover->progress.keys = source->self->move_keys;
    if (is_heard && target->record.number == number &&
        target->record.outcome != KV__MOVE_OUTCOME__MOVE_OPEN) {
        plan_end(mover, target->record.outcome);
    } else if (is_accepted && !gives_up) {
        enter(mover, COPY);
    } else if (mover->is_fenced && !target->is_known && mover->reason.status == 0) {
        enter(mover, ASK_TARGET);
    } else if (mover->is_fenced && !is_heard) {
        /* A restored target may have forgotten its takeover. Only a repair can tell. */
        if (mover->reason.status == 0) {
            (void)check_target(mover, source, &mover->reason);
        }
        finish(mover, KV__MOVE_OUTCOME__MOVE_OPEN);
    } else if (is_accepted || mover->is_fenced) {
        plan_step(mover, KV__MOVE_STEP__STEP_REFUSE, number);
    } else if (gives_up || check_target(mover, source, &mover->reason) != 0) {
        /* Waiting would be a deadlock of two shards that begin moves to each other. */
        plan_end(mover, KV__MOVE_OUTCOME__MOVE_OPEN);
    } else {
        plan_step(mover, KV__MOVE_STEP__STEP_ACCEPT, number);
    }
}

static void begin(struct kv_mover *mover, const Kv__ShardState *source)
{
    if (mover->target.serves_slots && mover->target.sharded_id == source->sharded_id) {
        finish(mover, KV__MOVE_OUTCOME__MOVE_TAKEN);
    } else if (source->move) {
        (void)kv_error_set(&mover->reason,
                           KV_BUSY,
                           "shard %u is in another move: wait for it, or run kvctl shard cancel",
                           mover->id.source);
        finish(mover, KV__MOVE_OUTCOME__MOVE_OPEN);
    } else if (mover->reason.status != 0 || check_target(mover, source, &mover->reason) != 0) {
        finish(mover, KV__MOVE_OUTCOME__MOVE_OPEN);
    } else {
        plan_step(mover, KV__MOVE_STEP__STEP_BEGIN, mover->target.record.number);
    }
}

/* Makes an open move this mover's, unless it was to move other slots. */
static void adopt(struct kv_mover *mover, const Kv__Move *move)
{
    struct kv_slot_set slots;

    if (kv_slot_set_of(move->slots, &slots) &&
        (!mover->begins || memcmp(&slots, &mover->slots, sizeof slots) == 0)) {
        mover->slots = slots;
        mover->id.number = move->id->number;
    }
}

static void on_source(struct kv_mover *mover, const Kv__ShardState *source)
{
    const Kv__MoveId *incoming = &mover->target.move;
    uint64_t open;

    if (check_shard(source, mover->id.source, &mover->reason) != 0) {
        finish(mover, KV__MOVE_OUTCOME__MOVE_OPEN);
        return;
    }
    mover->id.sharded_id = source->sharded_id;
    open = source->move && is_between(mover, source->move->id) ? source->move->id->number : 0;
    if (mover->id.number == 0 && open != 0) {
        adopt(mover, source->move);
    }
    if (is_between(mover, incoming) && incoming->sharded_id == source->sharded_id &&
        incoming->number != open) {
        plan_step(mover, KV__MOVE_STEP__STEP_REFUSE, incoming->number);
    } else if (mover->id.number == 0 && mover->begins) {
        begin(mover, source);
    } else if (mover->id.number == 0) {
        finish(mover, KV__MOVE_OUTCOME__MOVE_OPEN);
    } else if (mover->id.number == open) {
        go_on(mover, source);
    } else if (mover->target.record.number == mover->id.number) {
        finish(mover, mover->target.record.outcome);
    } else {
        finish(mover,
               serves_all(source, &mover->slots) ? KV__MOVE_OUTCOME__MOVE_REFUSED
                                                 : KV__MOVE_OUTCOME__MOVE_TAKEN);
    }
}

/* ---------------------------------------------------------------- answers */

static void on_step(struct kv_mover *mover, const Kv__MoveRecord *record)
{
    const Kv__MoveStep *step = &mover->step;

    if (step->step_case == KV__MOVE_STEP__STEP_FENCE) {
        mover->is_fenced = true;
        enter(mover, COPY);
    } else if (step->step_case == KV__MOVE_STEP__STEP_END &&
               step->end != KV__MOVE_OUTCOME__MOVE_OPEN) {
        finish(mover, step->end);
    } else {
        if (step->step_case == KV__MOVE_STEP__STEP_BEGIN) {
            mover->id.number = record->number;
        }
        enter(mover, ASK_TARGET);
    }
}

static void note_pace(struct kv_mover *mover, uint64_t now_ns, const Kv__MovePiece *piece)
{
    struct kv_mover_progress *progress = &mover->progress;

    progress->lag = piece->lag;
    progress->max_lag = kv_max_u64(progress->max_lag, piece->lag);
    if (kv_pacer_note(&mover->pacer, now_ns, piece) && !mover->is_fenced &&
        mover->target.machine_version >= PACE_VERSION) {
        mover->owes_pace = true;
        progress->write_rate = mover->pacer.write_rate;
        progress->has_slowed = progress->has_slowed || progress->write_rate != 0;
    }
}

static int on_piece(struct kv_mover *mover, uint64_t now_ns, const Kv__MovePiece *piece)
{
    int status = keep(&mover->position, piece->position);

    status = status ? status : keep(&mover->next_position, piece->next_position);
    status = status ? status : keep(&mover->content, piece->content);
    mover->piece.position = kv_proto_of_slice(kv_buf_slice(&mover->position));
    mover->piece.next_position = kv_proto_of_slice(kv_buf_slice(&mover->next_position));
    mover->piece.content = kv_proto_of_slice(kv_buf_slice(&mover->content));
    mover->piece.records = piece->records;
    mover->piece.caught_up = piece->caught_up;
    mover->piece.is_final = piece->is_final;
    mover->has_piece = status == 0;
    mover->read_id = 0;
    mover->n_caught_up += piece->caught_up != 0;
    mover->piece_ns = now_ns;
    note_pace(mover, now_ns, piece);
    return status;
}

static int on_written(struct kv_mover *mover, uint64_t now_ns, const Kv__MoveRecord *record)
{
    mover->asked_id = 0;
    mover->progress.records += mover->writing_records;
    if (record->outcome != KV__MOVE_OUTCOME__MOVE_OPEN) {
        mover->progress.pause_ns = mover->fence_ns ? now_ns - mover->fence_ns : 0;
        plan_end(mover, record->outcome);
    } else if (!mover->is_fenced && !mover->has_piece &&
               mover->n_caught_up >= CAUGHT_UP_BEFORE_FENCE) {
        mover->fence_ns = now_ns;
        plan_step(mover, KV__MOVE_STEP__STEP_FENCE, mover->id.number);
    } else if (mover->has_piece && now_ns - mover->piece_ns > FRESH_MS * NS_PER_MS) {
        mover->has_piece = false;
        return keep(&mover->next_position, mover->piece.position);
    }
    return 0;
}

static int on_reply(struct kv_mover *mover, uint64_t now_ns, bool is_read, const Kv__Reply *reply)
{
    static const Kv__Reply__ResultCase results[] = {[ASK_TARGET] = KV__REPLY__RESULT_SHARD_GET,
                                                    [ASK_SOURCE] = KV__REPLY__RESULT_SHARD_GET,
                                                    [STEP] = KV__REPLY__RESULT_MOVE_STEP,
                                                    [COPY] = KV__REPLY__RESULT_MOVE_WRITE};

    if (reply->result_case != (is_read ? KV__REPLY__RESULT_MOVE_READ : results[mover->phase])) {
        return KV_UNSUPPORTED;
    }
    if (is_read) {
        return on_piece(mover, now_ns, reply->move_read);
    }
    if (mover->phase == ASK_TARGET) {
        return on_target(mover, now_ns, reply->shard_get);
    }
    if (mover->phase == ASK_SOURCE) {
        on_source(mover, reply->shard_get);
        return 0;
    }
    mover->stepped_ns = now_ns;
    mover->backoff_ms = 0;
    if (mover->phase == COPY) {
        return on_written(mover, now_ns, reply->move_write);
    }
    on_step(mover, reply->move_step);
    return 0;
}

/* Returns the shard of the phase's request, other than a MoveRead. */
static uint32_t asked_shard(const struct kv_mover *mover)
{
    const bool is_targets_step = mover->step.step_case == KV__MOVE_STEP__STEP_ACCEPT ||
                                 mover->step.step_case == KV__MOVE_STEP__STEP_REFUSE;

    return mover->phase == ASK_SOURCE || (mover->phase == STEP && !is_targets_step)
               ? mover->id.source
               : mover->id.target;
}

/* Tells whether the same request would fail again. */
static bool dooms_move(const struct kv_mover *mover, int status)
{
    const bool opens =
        mover->phase == STEP && (mover->step.step_case == KV__MOVE_STEP__STEP_BEGIN ||
                                 mover->step.step_case == KV__MOVE_STEP__STEP_ACCEPT);

    /* Of later requests this only says that another mover, or an earlier try, was faster. */
    if (status == KV_CONDITION_FAILED) {
        return opens;
    }
    return (opens || mover->phase == COPY) &&
           (status == KV_NO_SPACE || kv_status_retry(status) == KV_RETRY_NEVER);
}

static void on_failure(struct kv_mover *mover, uint64_t now_ns, const struct kv_error *error)
{
    const bool is_denied = error->status == KV_PERMISSION || error->status == KV_UNAUTHENTICATED ||
                           error->status == KV_UNSUPPORTED;

    if (is_denied || now_ns - mover->stepped_ns >= mover->patience_ns) {
        mover->reason = *error;
        finish(mover, KV__MOVE_OUTCOME__MOVE_OPEN);
        return;
    }
    if (mover->reason.status == 0 && dooms_move(mover, error->status)) {
        mover->reason = *error;
    }
    mover->backoff_ms = kv_min_u64(2 * mover->backoff_ms + BACKOFF_MIN_MS, BACKOFF_MAX_MS);
    mover->due_ns = now_ns + mover->backoff_ms * NS_PER_MS;
    if (mover->phase == ASK_TARGET && mover->cancels) {
        /* Before the fence the source can do without it. */
        mover->target = (struct target){0};
        enter(mover, ASK_SOURCE);
    } else {
        enter(mover, ASK_TARGET);
    }
}

void kv_mover_on_answer(struct kv_mover *mover,
                        uint64_t now_ns,
                        const struct kv_shard_answer *answer)
{
    const bool is_read = answer->id == mover->read_id;
    const uint32_t shard = is_read ? mover->id.source : asked_shard(mover);
    struct kv_error error;
    int status;

    if (mover->progress.is_over || (!is_read && answer->id != mover->asked_id)) {
        return;
    }
    status = answer->status ? answer->status : on_reply(mover, now_ns, is_read, answer->reply);
    if (status != 0) {
        (void)kv_error_set(&error,
                           status,
                           "shard %u: %s",
                           shard,
                           answer->status ? answer->message : kv_status_text(status));
        on_failure(mover, now_ns, &error);
    }
}

/* ---------------------------------------------------------------- requests */

static uint64_t ask_due_ns(const struct kv_mover *mover)
{
    return mover->asked_id != 0 || (mover->phase == COPY && !mover->has_piece) ? UINT64_MAX
                                                                               : mover->due_ns;
}

static uint64_t read_due_ns(const struct kv_mover *mover)
{
    if (mover->phase != COPY || mover->read_id != 0 || mover->has_piece ||
        (mover->piece.caught_up && mover->asked_id != 0)) {
        return UINT64_MAX;
    }
    return mover->is_fenced || mover->piece.caught_up ? 0 : mover->pacer.read_due_ns;
}

uint64_t kv_mover_wake_ns(const struct kv_mover *mover)
{
    if (mover->progress.is_over) {
        return UINT64_MAX;
    }
    return mover->owes_pace ? 0 : kv_min_u64(ask_due_ns(mover), read_due_ns(mover));
}

/* Its answer is ignored: the next window sends another one. */
static void fill_pace(struct kv_mover *mover, Kv__Request *request)
{
    kv__move_pace__init(&mover->pace);
    mover->pace.lag = mover->progress.lag;
    mover->pace.write_rate = mover->progress.write_rate;
    kv__move_step__init(&mover->step);
    mover->step.id = &mover->id;
    mover->step.step_case = KV__MOVE_STEP__STEP_PACE;
    mover->step.pace = &mover->pace;
    mover->owes_pace = false;
    request->command_case = KV__REQUEST__COMMAND_MOVE_STEP;
    request->move_step = &mover->step;
}

static void fill_request(struct kv_mover *mover, Kv__Request *request)
{
    if (mover->phase == STEP) {
        request->command_case = KV__REQUEST__COMMAND_MOVE_STEP;
        request->move_step = &mover->step;
    } else if (mover->phase == COPY) {
        kv__move_write__init(&mover->write);
        mover->write.id = &mover->id;
        mover->write.piece = &mover->piece;
        mover->writing_records = mover->piece.records;
        mover->has_piece = false;
        request->command_case = KV__REQUEST__COMMAND_MOVE_WRITE;
        request->move_write = &mover->write;
    } else {
        kv__shard_get__init(&mover->get);
        request->command_case = KV__REQUEST__COMMAND_SHARD_GET;
        request->shard_get = &mover->get;
    }
}

bool kv_mover_next(struct kv_mover *mover, uint64_t now_ns, struct kv_shard_ask *ret_ask)
{
    if (kv_mover_wake_ns(mover) > now_ns) {
        return false;
    }
    kv__request__init(&mover->request);
    *ret_ask = (struct kv_shard_ask){++mover->last_id, mover->id.source, &mover->request};
    if (mover->owes_pace) {
        fill_pace(mover, &mover->request);
        return true;
    }
    if (ask_due_ns(mover) <= now_ns) {
        mover->asked_id = ret_ask->id;
        ret_ask->shard = asked_shard(mover);
        fill_request(mover, &mover->request);
        return true;
    }
    mover->read_id = ret_ask->id;
    kv__move_read__init(&mover->read);
    mover->read.id = &mover->id;
    mover->read.position = kv_proto_of_slice(kv_buf_slice(&mover->next_position));
    mover->request.command_case = KV__REQUEST__COMMAND_MOVE_READ;
    mover->request.move_read = &mover->read;
    return true;
}
