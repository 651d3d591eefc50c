/* Drives two real movers and the real controller. They die at any step. Their requests are late,
 * lose their answers, and arrive again long after. Faults strike at the steps of a move. */
#include "tests/sim/shards/shards.h"

#include "client/lib/shards/controller.h"
#include "common/math/min_max.h"
#include "common/reached.h"
#include "tests/support/c/allocate.h"

#include <inttypes.h>

enum {
    MOVERS = 2,
    CONTROLLER = MOVERS,
    ACTORS,
    FIRST_MOVE_MS = 100,
    REPEATED_MAX = 12,
    LATE_MAX_MS = 100,
    STRIKE_MAX_US = 4000
};

/* The lane of an event of the operator. Its number is that of an actor, a letter or a shard. */
enum lane { TURN, SEND, STRIKE };

/* A mover or the controller, through all its lives. */
struct actor {
    struct kv_mover *mover;
    struct kv_controller *controller;
    uint64_t life;
    uint64_t birth_ns; /* of the next life */
    uint64_t turn_ns;  /* of its next event */
};

/* One request. It stays until the end of the run. */
struct letter {
    struct sim_movers *movers;
    struct actor *actor; /* NULL: its answer goes nowhere */
    uint64_t life;
    uint64_t id; /* that its actor gave it; 0: it had none */
    unsigned shard;
    const Kv__Request *request;
};

struct sim_movers {
    struct sim_shards *shards;
    struct actor actors[ACTORS];
    struct letter **letters;
    size_t n_letters, capacity;
    size_t n_writes; /* of moves, that have no answer yet */
    unsigned death_permille, late_permille, again_permille, strike_permille; /* of requests */
    unsigned slow_permille;                                                  /* of pieces */
    unsigned rest_ms; /* between two lives, at most */
    bool is_limited[SIM_SHARDS_MAX + 1];
    struct kv_arena arena;
};

static uint64_t pick(struct sim_movers *movers, uint64_t below)
{
    return sim_shards_pick(movers->shards, below);
}

static bool has_fault(struct sim_movers *movers, unsigned permille)
{
    return !movers->shards->front->has_healed && pick(movers, 1000) < permille;
}

static void push(struct sim_movers *movers, enum lane lane, uint64_t number, uint64_t after_ns)
{
    struct sim *front = movers->shards->front;

    sim_push(front,
             (struct sim_event){.time_ns = front->now_ns + after_ns,
                                .kind = SIM_EV_OPERATOR,
                                .lane = (uint8_t)lane,
                                .number = number});
}

static void wake(struct sim_movers *movers, struct actor *actor, uint64_t at_ns)
{
    const uint64_t now_ns = movers->shards->front->now_ns;

    at_ns = kv_max_u64(at_ns, now_ns);
    if (at_ns < actor->turn_ns) {
        actor->turn_ns = at_ns;
        push(movers, TURN, (uint64_t)(actor - movers->actors), at_ns - now_ns);
    }
}

/* ---------------------------------------------------------------- letters */

static bool changes_move(const Kv__Request *request)
{
    return request->command_case == KV__REQUEST__COMMAND_MOVE_STEP ||
           request->command_case == KV__REQUEST__COMMAND_MOVE_WRITE;
}

static void answer_actor(struct letter *letter, int status, const Kv__Reply *reply)
{
    const struct kv_shard_answer answer = {letter->id, status, kv_status_name(status), reply};
    const uint64_t now_ns = letter->movers->shards->front->now_ns;
    struct actor *actor = letter->actor;

    if (!actor || actor->life != letter->life) {
        return;
    }
    if (actor->mover) {
        kv_mover_on_answer(actor->mover, now_ns, &answer);
    } else {
        kv_controller_on_answer(actor->controller, now_ns, &answer);
    }
    letter->actor = NULL;
    wake(letter->movers, actor, now_ns);
}

static void note_answer(const struct letter *letter, const struct kv_session_answer *answer)
{
    struct sim *cluster = letter->movers->shards->clusters[letter->shard];
    const Kv__Request *request = letter->request;
    const char *text = answer->status ? answer->error->message : "OK";

    if (request->command_case == KV__REQUEST__COMMAND_MOVE_STEP) {
        const Kv__MoveStep *step = request->move_step;

        sim_note(
            cluster,
            0,
            "%s of move %" PRIu64 " from %u to %u: %s",
            protobuf_c_message_descriptor_get_field(step->base.descriptor, step->step_case)->name,
            step->id->number,
            step->id->source,
            step->id->target,
            text);
    } else if (request->command_case == KV__REQUEST__COMMAND_MOVE_WRITE) {
        const Kv__MovePiece *piece = request->move_write->piece;

        sim_note(cluster,
                 0,
                 "%spiece of %" PRIu64 " records: %s",
                 piece->is_final ? "final " : "",
                 piece->records,
                 text);
    } else if (answer->status != 0) {
        sim_note(cluster, 0, "command %d: %s", (int)request->command_case, text);
    }
    /* The move would be refused, which hides that the copy was wrong. */
    if (answer->status == KV_INVALID && request->command_case >= KV__REQUEST__COMMAND_SHARD_GET) {
        sim_fail(cluster, "a request of a mover or the controller is invalid: %s", text);
    }
}

static void on_end(void *arg, const struct kv_session_answer *answer)
{
    struct letter *letter = arg;

    if (!letter->movers->shards->front->is_over) {
        letter->movers->n_writes -= changes_move(letter->request);
        note_answer(letter, answer);
        answer_actor(letter, answer->status, answer->reply);
    }
}

/* Borrows the request, which is in the arena. */
static struct letter *
post(struct sim_movers *movers, unsigned shard, const Kv__Request *request, uint64_t after_ns)
{
    struct letter *letter = kv_test_alloc(&movers->arena, sizeof *letter);

    *letter = (struct letter){.movers = movers, .shard = shard, .request = request};
    movers->letters = kv_test_grow(
        movers->letters, &movers->capacity, movers->n_letters, sizeof(struct letter *));
    movers->letters[movers->n_letters] = letter;
    movers->n_writes += changes_move(request);
    push(movers, SEND, movers->n_letters++, after_ns);
    return letter;
}

static const Kv__Request *keep(struct sim_movers *movers, const Kv__Request *request)
{
    uint8_t *packed = kv_test_calloc(kv__request__get_packed_size(request), 1);
    ProtobufCAllocator allocator;

    kv_arena_protobuf_allocator(&movers->arena, &allocator);
    request = kv__request__unpack(&allocator, kv__request__pack(request, packed), packed);
    KV_ASSERT(request);
    free(packed);
    return request;
}

/* Sends a step or piece again: a recent one, or one of any earlier move. */
static void repeat_any(struct sim_movers *movers)
{
    const uint64_t reach = pick(movers, 2) ? kv_min_u64(movers->n_letters, 16) : movers->n_letters;

    for (size_t i = movers->n_letters - 1 - pick(movers, reach); i < movers->n_letters; i++) {
        if (changes_move(movers->letters[i]->request)) {
            post(movers, movers->letters[i]->shard, movers->letters[i]->request, 0);
            return;
        }
    }
}

static bool is_step(const Kv__Request *request, Kv__MoveStep__StepCase step)
{
    return request->command_case == KV__REQUEST__COMMAND_MOVE_STEP &&
           request->move_step->step_case == step;
}

/* Sends a target its newest accept again, and the pieces after it in their order. */
static void repeat_copy(struct sim_movers *movers, unsigned target)
{
    const size_t n = movers->n_letters;
    size_t first = n;

    for (size_t i = 0; i < n; i++) {
        if (movers->letters[i]->shard == target &&
            is_step(movers->letters[i]->request, KV__MOVE_STEP__STEP_ACCEPT)) {
            first = i;
        }
    }
    for (size_t i = first; i < n && movers->n_writes < REPEATED_MAX; i++) {
        const struct letter *letter = movers->letters[i];

        if (i == first || (letter->shard == target &&
                           letter->request->command_case == KV__REQUEST__COMMAND_MOVE_WRITE)) {
            post(movers, target, letter->request, (i - first) * SIM_MS / 4);
        }
    }
}

/* Sends what may arrive in the short pause of a move: the late step of a mover that cancels it, or
 * the ends of earlier moves. */
static void disturb_pause(struct sim_movers *movers, Kv__MoveId *id)
{
    Kv__MoveStep step;
    Kv__Request request = KV__REQUEST__INIT;

    request.command_case = KV__REQUEST__COMMAND_MOVE_STEP;
    request.move_step = &step;
    kv__move_step__init(&step);
    step.id = id;
    if (pick(movers, 2)) {
        for (size_t i = movers->n_letters; i-- > 0;) {
            const struct letter *letter = movers->letters[i];

            if (letter->id != 0 && letter->shard == id->source &&
                is_step(letter->request, KV__MOVE_STEP__STEP_END)) {
                post(movers, id->source, letter->request, 0);
            }
        }
    } else if (pick(movers, 2)) {
        step.step_case = KV__MOVE_STEP__STEP_END;
        step.end = KV__MOVE_OUTCOME__MOVE_OPEN;
        post(movers, id->source, keep(movers, &request), 0);
    } else {
        step.step_case = KV__MOVE_STEP__STEP_REFUSE;
        step.refuse = true;
        post(movers, id->target, keep(movers, &request), 0);
    }
}

/* Sends what a mover does that cannot catch up. Few runs are long enough for a real one. */
static void slow_writers(struct sim_movers *movers, Kv__MoveId *id)
{
    Kv__MovePace pace = KV__MOVE_PACE__INIT;
    Kv__Request request = KV__REQUEST__INIT;
    Kv__MoveStep step;

    pace.write_rate = pick(movers, 4) ? 8u << pick(movers, 8) : 0;
    kv__move_step__init(&step);
    step.id = id;
    step.step_case = KV__MOVE_STEP__STEP_PACE;
    step.pace = &pace;
    request.command_case = KV__REQUEST__COMMAND_MOVE_STEP;
    request.move_step = &step;
    post(movers, id->source, keep(movers, &request), 0);
}

static void send_ask(struct sim_movers *movers, struct actor *actor, const struct kv_shard_ask *ask)
{
    const unsigned shard = ask->shard ? ask->shard : sim_shards_any(movers->shards)->shard;
    /* Steps are rare among the requests, and most can go wrong around them. */
    const unsigned times = ask->request->command_case == KV__REQUEST__COMMAND_MOVE_STEP ? 5 : 1;
    const bool is_late = has_fault(movers, times * movers->late_permille);
    struct letter *letter = post(movers,
                                 shard,
                                 keep(movers, ask->request),
                                 is_late ? pick(movers, LATE_MAX_MS * SIM_MS) : 0);

    letter->actor = actor;
    letter->life = actor->life;
    letter->id = ask->id;
    if (has_fault(movers, is_late ? 500 : movers->late_permille)) {
        answer_actor(letter, KV_OUTCOME_UNKNOWN, NULL);
    }
    if (has_fault(movers, movers->again_permille)) {
        repeat_any(movers);
    }
    if (is_step(ask->request, KV__MOVE_STEP__STEP_FENCE) &&
        has_fault(movers, 2 * movers->again_permille)) {
        disturb_pause(movers, ask->request->move_step->id);
    } else if (is_step(ask->request, KV__MOVE_STEP__STEP_END) &&
               has_fault(movers,
                         (ask->request->move_step->end == KV__MOVE_OUTCOME__MOVE_TAKEN ? 1 : 4) *
                             movers->again_permille)) {
        repeat_copy(movers, ask->request->move_step->id->target);
    }
    if (ask->request->command_case == KV__REQUEST__COMMAND_MOVE_READ &&
        has_fault(movers, movers->slow_permille)) {
        slow_writers(movers, ask->request->move_read->id);
    }
    if (has_fault(movers, times * movers->strike_permille)) {
        push(movers, STRIKE, shard, 1000 * pick(movers, STRIKE_MAX_US));
    }
}

/* ---------------------------------------------------------------- strikes */

static void configure(struct sim_movers *movers, unsigned shard, const char *name, uint64_t value)
{
    Kv__ConfigSet set = KV__CONFIG_SET__INIT;
    Kv__Request request = KV__REQUEST__INIT;

    set.name = (char *)(uintptr_t)name;
    set.value = value;
    request.command_case = KV__REQUEST__COMMAND_CONFIG_SET;
    request.config_set = &set;
    post(movers, shard, keep(movers, &request), 0);
}

static void strike(struct sim_movers *movers, struct sim *cluster)
{
    struct sim *front = cluster->first;
    struct sim_node *leader = &cluster->nodes[sim_leader(cluster)];
    const uint64_t kind = pick(movers, 10);

    if (kind < 2 && leader->is_up && !(front->options.faults_off & 1u << SIM_STRIKE)) {
        sim_note(cluster, leader->id, "ends at a step of a move");
        cluster->counts.faults[SIM_STRIKE]++;
        sim_node_end(leader, kind ? SIM_END_KILLED : SIM_END_POWER);
        sim_node_restart_later(leader);
    } else if (kind < 4) {
        configure(movers, cluster->shard, "history-bytes", pick(movers, 2) * pick(movers, 8000));
    } else if (kind < 5) {
        configure(movers, cluster->shard, "data-limit", 1 + pick(movers, 8000));
    } else {
        for (unsigned i = 0; i < front->profile.n_clients && front->clients[i].session; i++) {
            sim_client_reset(&front->clients[i]);
        }
    }
}

static void lift_limits(struct sim_movers *movers)
{
    for (unsigned i = 1; i <= movers->shards->n; i++) {
        if (sim_settings_limit_data(movers->shards->clusters[i]) && !has_fault(movers, 500)) {
            configure(movers, i, "data-limit", 0);
        }
    }
}

/* ---------------------------------------------------------------- actors */

static void on_line(void *arg, const char *line)
{
    sim_note(arg, 0, "controller: %s", line);
}

/* Returns a shard with slots in this state, or 0. */
static unsigned find_state(const struct sim_shards *shards, Kv__SlotState state)
{
    for (unsigned i = 1; i <= shards->n; i++) {
        const struct kv_shard_table *table = sim_shard_table(shards->clusters[i]);

        if (table && memchr(table->states, (int)state, sizeof table->states)) {
            return i;
        }
    }
    return 0;
}

/* It begins a move, or continues or cancels one. */
static void open_mover(struct sim_movers *movers, struct actor *actor)
{
    struct sim_shards *shards = movers->shards;
    const unsigned fenced = find_state(shards, KV__SLOT_STATE__SLOT_FENCED);
    const unsigned source = fenced ? fenced : find_state(shards, KV__SLOT_STATE__SLOT_LEAVING);
    struct kv_mover_options options = {.source = sim_shards_any(shards)->shard};
    struct kv_slot_set slots;

    if (source != 0 && pick(movers, 8) > 0) {
        options.source = source;
        options.cancels = pick(movers, fenced ? 2 : 5) == 0;
    } else if (sim_shards_choose_slots(shards->clusters[options.source], &slots)) {
        options.slots = &slots;
    } else {
        return;
    }
    options.target = 1 + (options.source + (unsigned)pick(movers, shards->n - 1)) % shards->n;
    sim_note(shards->front,
             0,
             "a mover %s a move from %u to %u",
             options.slots     ? "begins"
             : options.cancels ? "cancels"
                               : "continues",
             options.source,
             options.target);
    KV_ASSERT(kv_mover_open(&options, shards->front->now_ns, &actor->mover) == 0);
}

static void end_life(struct sim_movers *movers, struct actor *actor)
{
    const int status = actor->mover ? kv_mover_progress(actor->mover)->error.status : 0;
    /* The first mover does most of the work, and the second one meddles. */
    const uint64_t rest_ms = actor == movers->actors ? movers->rest_ms : 8 * movers->rest_ms;
    /* The next move then meets the sweep of this one. */
    const bool is_hasty = actor == movers->actors && has_fault(movers, 300);

    if (status == KV_COMPACTED) {
        KV_REACHED("move-lacks-history");
    } else if (status == KV_NO_SPACE) {
        KV_REACHED("move-lacks-space");
    }
    kv_mover_close(actor->mover);
    kv_controller_close(actor->controller);
    actor->mover = NULL;
    actor->controller = NULL;
    actor->life++;
    actor->birth_ns =
        movers->shards->front->now_ns + pick(movers, (is_hasty ? 1 : rest_ms) * SIM_MS);
    wake(movers, actor, actor->birth_ns);
}

static void turn(struct sim_movers *movers, struct actor *actor)
{
    struct sim *front = movers->shards->front;
    struct kv_shard_ask ask;

    actor->turn_ns = UINT64_MAX;
    if (!actor->mover && !actor->controller) {
        if (front->now_ns < actor->birth_ns) {
            wake(movers, actor, actor->birth_ns);
            return;
        }
        lift_limits(movers);
        sim_watcher_turn(movers->shards);
        if (actor == &movers->actors[CONTROLLER]) {
            KV_ASSERT(kv_controller_open(on_line, front, &actor->controller) == 0);
        } else if (!front->has_healed) {
            open_mover(movers, actor);
        }
    }
    while (actor->mover
               ? kv_mover_next(actor->mover, front->now_ns, &ask)
               : actor->controller && kv_controller_next(actor->controller, front->now_ns, &ask)) {
        if (actor->controller && changes_move(ask.request)) {
            KV_REACHED("controller-continues-move");
        }
        if (ask.request->command_case == KV__REQUEST__COMMAND_MOVE_WRITE &&
            ask.request->move_write->piece->is_final &&
            has_fault(movers, 2 * movers->again_permille)) {
            disturb_pause(movers, ask.request->move_write->id);
        }
        send_ask(movers, actor, &ask);
        if (has_fault(movers, movers->death_permille)) {
            end_life(movers, actor);
            return;
        }
    }
    if (actor->controller) {
        wake(movers, actor, kv_controller_wake_ns(actor->controller));
    } else if (actor->mover && !kv_mover_progress(actor->mover)->is_over) {
        wake(movers, actor, kv_mover_wake_ns(actor->mover));
    } else {
        end_life(movers, actor);
    }
}

void sim_movers_on_event(struct sim_shards *shards, const struct sim_event *event)
{
    struct sim_movers *movers = shards->movers;

    if (event->lane == SEND) {
        struct letter *letter = movers->letters[event->number];

        sim_shard_ask(shards->clusters[letter->shard], letter->request, on_end, letter);
    } else if (event->lane == STRIKE) {
        strike(movers, shards->clusters[event->number]);
    } else if (event->time_ns == movers->actors[event->number].turn_ns) {
        turn(movers, &movers->actors[event->number]);
    }
}

void sim_movers_begin(struct sim_shards *shards)
{
    struct sim_movers *movers = kv_test_calloc(1, sizeof *movers);

    shards->movers = movers;
    movers->shards = shards;
    movers->death_permille = (unsigned)pick(movers, 40);
    movers->late_permille = (unsigned)pick(movers, 30);
    movers->again_permille = (unsigned)pick(movers, 200);
    movers->strike_permille = (unsigned)pick(movers, 30);
    movers->slow_permille = pick(movers, 3) ? 0 : 200;
    movers->rest_ms = 10 + (unsigned)pick(movers, shards->front->profile.duration_ms / 10);
    kv_arena_init(&movers->arena, SIZE_MAX);
    for (unsigned i = 0; i < ACTORS; i++) {
        movers->actors[i].turn_ns = UINT64_MAX;
        wake(movers,
             &movers->actors[i],
             shards->front->now_ns + (i == CONTROLLER ? 0 : FIRST_MOVE_MS * SIM_MS));
    }
}

bool sim_movers_are_gone(const struct sim_movers *movers)
{
    return !movers->actors[0].mover && !movers->actors[1].mover && movers->n_writes == 0;
}

void sim_movers_free(struct sim_movers *movers)
{
    if (!movers) {
        return;
    }
    for (unsigned i = 0; i < ACTORS; i++) {
        kv_mover_close(movers->actors[i].mover);
        kv_controller_close(movers->actors[i].controller);
    }
    kv_arena_deinit(&movers->arena);
    free(movers->letters);
    free(movers);
}
