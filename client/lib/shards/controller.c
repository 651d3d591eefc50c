#include "client/lib/shards/controller.h"

#include "common/limits.h"
#include "common/math/min_max.h"
#include "proto/bytes.h"
#include "proto/shards/link.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define NS_PER_MS UINT64_C(1000000)

enum {
    ROUND_MS = 200,
    ANSWERS_MS = 50, /* from the questions of a round to its hints */
    STALE_MS = 1000, /* an older state says nothing about its shard */
    FAIL_MS = 2000,  /* without a state, until a shard counts as failed; elections take less */
    STILL_MS = 1000, /* a move that stands for so long has lost its mover */
    REPORT_MS = 10000,
    MOVE_REPORT_MS = 1000,
    MOVER_ID_BITS = 32, /* of a request's id; the rest is the mover's serial number, or 0 */
};

enum task { NOTHING, GET, SET };

struct shard {
    Kv__ShardState *state; /* NULL: unknown */
    uint64_t heard_ns, told_ns;
    uint64_t moved_ns; /* when its move last changed */
    enum task due, asked;
    int failures[SET + 1]; /* the last status of each task, so that only changes are logged */

    uint64_t fail_ns; /* when it counts as failed; 0: it answers */
    bool has_failed;
    /* Its entry in the hints while it has failed. */
    Kv__Shard entry;
    Kv__ShardMember members[KV_MEMBERS_MAX], *member_list[KV_MEMBERS_MAX];

    struct kv_mover *mover; /* of a move from this shard */
    uint64_t mover_serial;
    uint32_t mover_target;
};

struct kv_controller {
    kv_controller_log_fn log;
    void *arg;
    struct shard shards[KV_SHARDS_MAX + 1]; /* number 0 is asked while no state is known */
    uint64_t round_ns, hints_ns;
    uint64_t last_serial;
    /* These borrow from the states. base NULL: they must be made again. */
    const Kv__ShardState *base;
    struct kv_shard_hints hints;

    Kv__Request request;
    Kv__ShardGet get;
    Kv__ShardSet set;
    Kv__ShardMap map;
};

/* ---------------------------------------------------------------- hints */

static void note_owners(const Kv__ShardState *state, uint8_t *owners, uint8_t *weights)
{
    /* The states are of different moments. A later step of a move outweighs an earlier one. */
    static const uint8_t weight_of[256] = {[KV__SLOT_STATE__SLOT_LEAVING] = 1,
                                           [KV__SLOT_STATE__SLOT_FENCED] = 2,
                                           [KV__SLOT_STATE__SLOT_OWNED] = 3};
    const uint8_t number = (uint8_t)state->self->number;
    const uint8_t target = state->move ? (uint8_t)state->move->id->target : 0;

    for (unsigned slot = 0; slot < KV_SLOTS; slot++) {
        const uint8_t here = state->states.data[slot];

        if (weight_of[here] > weights[slot]) {
            weights[slot] = weight_of[here];
            owners[slot] = here == KV__SLOT_STATE__SLOT_FENCED ? target : number;
        }
    }
}

void kv_shard_hints_of(const Kv__ShardMap *base,
                       const Kv__ShardState *const states[KV_SHARDS_MAX + 1],
                       struct kv_shard_hints *ret_hints)
{
    uint8_t weights[KV_SLOTS] = {0};
    Kv__ShardMap *map = &ret_hints->map;

    kv__shard_map__init(map);
    map->owners = kv_proto_of(ret_hints->owners, KV_SLOTS);
    map->shards = ret_hints->shards;
    memcpy(ret_hints->owners, base->owners.len == KV_SLOTS ? base->owners.data : weights, KV_SLOTS);
    for (size_t i = 0; i < base->n_shards && i < KV_SHARDS_MAX; i++) {
        Kv__Shard *entry = base->shards[i];
        const Kv__ShardState *state;

        if (entry->number == 0 || entry->number > KV_SHARDS_MAX) {
            continue;
        }
        state = states[entry->number];
        if (state && kv_shard_number(state) == entry->number && !state->needs_repair &&
            state->self->cluster_id == entry->cluster_id) {
            entry = state->self;
            note_owners(state, ret_hints->owners, weights);
        }
        map->shards[map->n_shards++] = entry;
    }
}

/* Returns a copy of the entry in which no member is reachable. */
static Kv__Shard *failed_entry(struct shard *shard, const Kv__Shard *entry)
{
    shard->entry = *entry;
    shard->entry.members = shard->member_list;
    shard->entry.n_members = kv_min_size(entry->n_members, KV_MEMBERS_MAX);
    for (size_t i = 0; i < shard->entry.n_members; i++) {
        shard->members[i] = *entry->members[i];
        shard->members[i].reachable = false;
        shard->member_list[i] = &shard->members[i];
    }
    return &shard->entry;
}

/* Tells whether the entry of the hints is the shard's own answer. */
static bool is_fresh(const struct shard *shard, const Kv__Shard *entry)
{
    return shard->state && shard->state->self == entry;
}

/* Makes the hints from the list of the lowest shard that answers. False: none does. */
static bool make_hints(struct kv_controller *controller)
{
    const Kv__ShardState *states[KV_SHARDS_MAX + 1] = {0};

    if (controller->base) {
        return true;
    }
    for (unsigned n = KV_SHARDS_MAX; n > 0; n--) {
        states[n] = controller->shards[n].state;
        controller->base = states[n] ? states[n] : controller->base;
    }
    if (!controller->base) {
        return false;
    }
    kv_shard_hints_of(controller->base->map, states, &controller->hints);
    for (size_t i = 0; i < controller->hints.map.n_shards; i++) {
        Kv__Shard **entry = &controller->hints.shards[i];
        struct shard *shard = &controller->shards[(*entry)->number];

        if (shard->has_failed && !is_fresh(shard, *entry)) {
            *entry = failed_entry(shard, *entry);
        }
    }
    return true;
}

/* Leaves the counts out, which change all the time. */
static bool is_same_entry(const Kv__Shard *a, const Kv__Shard *b)
{
    bool is_same = a->cluster_id == b->cluster_id && a->leader_id == b->leader_id &&
                   a->move_source == b->move_source && a->move_target == b->move_target &&
                   a->n_members == b->n_members;

    for (size_t i = 0; is_same && i < a->n_members; i++) {
        const Kv__ShardMember *x = a->members[i];
        const Kv__ShardMember *y = b->members[i];

        is_same = x->node_id == y->node_id && x->reachable == y->reachable &&
                  strcmp(x->client_address, y->client_address) == 0 &&
                  strcmp(x->redis_address, y->redis_address) == 0;
    }
    return is_same;
}

static bool knows_shards(const Kv__ShardState *state, const Kv__ShardMap *hints)
{
    bool knows = state->map->n_shards == hints->n_shards;

    for (size_t i = 0; knows && i < hints->n_shards; i++) {
        const Kv__Shard *entry = state->map->shards[i];

        knows = entry->number == hints->shards[i]->number &&
                (entry->number == state->self->number || is_same_entry(entry, hints->shards[i]));
    }
    return knows;
}

static bool knows_owners(const Kv__ShardState *state, const uint8_t *owners)
{
    const ProtobufCBinaryData known = state->map->owners;

    if (known.len != KV_SLOTS || memcmp(known.data, owners, KV_SLOTS) == 0) {
        return known.len == KV_SLOTS;
    }
    for (unsigned slot = 0; slot < KV_SLOTS; slot++) {
        if (known.data[slot] != owners[slot] && owners[slot] != 0 &&
            owners[slot] != state->self->number &&
            state->states.data[slot] == KV__SLOT_STATE__SLOT_AWAY) {
            return false;
        }
    }
    return true;
}

/* ---------------------------------------------------------------- rounds */

KV_PRINTF(2, 3) static void say(const struct kv_controller *controller, const char *format, ...)
{
    char line[KV_ERROR_MESSAGE_SIZE + 64];
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    controller->log(controller->arg, line);
}

static void forget_state(struct kv_controller *controller, struct shard *shard)
{
    if (shard->state) {
        kv__shard_state__free_unpacked(shard->state, NULL);
        shard->state = NULL;
    }
    controller->base = NULL;
}

static void judge(struct kv_controller *controller, uint64_t now_ns, const Kv__Shard *entry)
{
    struct shard *shard = &controller->shards[entry->number];

    if (is_fresh(shard, entry)) {
        shard->fail_ns = 0;
        shard->has_failed = false;
    } else if (shard->fail_ns == 0) {
        shard->fail_ns = now_ns + FAIL_MS * NS_PER_MS;
    } else {
        shard->has_failed = now_ns >= shard->fail_ns;
    }
}

static void plan_questions(struct kv_controller *controller, uint64_t now_ns)
{
    for (unsigned n = 1; n <= KV_SHARDS_MAX; n++) {
        struct shard *shard = &controller->shards[n];

        if (shard->state && now_ns - shard->heard_ns > STALE_MS * NS_PER_MS) {
            forget_state(controller, shard);
        }
    }
    if (!make_hints(controller)) {
        /* The shard of the driver's endpoints may be the last to come back. */
        for (unsigned n = 0; n <= KV_SHARDS_MAX; n++) {
            controller->shards[n].due = n == 0 || controller->shards[n].heard_ns ? GET : NOTHING;
        }
        return;
    }
    for (size_t i = 0; i < controller->hints.map.n_shards; i++) {
        controller->shards[controller->hints.shards[i]->number].due = GET;
        judge(controller, now_ns, controller->hints.shards[i]);
    }
}

static void continue_move(struct kv_controller *controller, uint64_t now_ns, const Kv__MoveId *id)
{
    struct shard *source = &controller->shards[id->source];
    const struct shard *target = &controller->shards[id->target];
    const struct kv_mover_options options = {.source = id->source, .target = id->target};

    if (source->mover || !source->state || !target->state ||
        now_ns - kv_max_u64(source->moved_ns, target->moved_ns) < STILL_MS * NS_PER_MS ||
        kv_mover_open(&options, now_ns, &source->mover) != 0) {
        return;
    }
    source->mover_serial = ++controller->last_serial;
    source->mover_target = id->target;
    say(controller,
        "the move from shard %u to shard %u stands still: continuing it",
        id->source,
        id->target);
}

static void plan_hints(struct kv_controller *controller, uint64_t now_ns)
{
    const Kv__ShardMap *hints = &controller->hints.map;
    uint64_t report_ms = REPORT_MS;

    for (size_t i = 0; i < hints->n_shards; i++) {
        report_ms = hints->shards[i]->move_source != 0 ? MOVE_REPORT_MS : report_ms;
    }
    for (size_t i = 0; i < hints->n_shards; i++) {
        struct shard *shard = &controller->shards[hints->shards[i]->number];
        const Kv__ShardState *state = shard->state;

        if (!is_fresh(shard, hints->shards[i])) {
            continue;
        }
        if (shard->told_ns <= shard->heard_ns &&
            (shard->told_ns == 0 || now_ns - shard->told_ns >= report_ms * NS_PER_MS ||
             !knows_shards(state, hints) || !knows_owners(state, hints->owners.data))) {
            shard->due = SET;
        }
        if (state->move) {
            continue_move(controller, now_ns, state->move->id);
        }
    }
}

/* False: the state that the hints were for is gone. */
static bool fill_request(struct kv_controller *controller, unsigned number, enum task task)
{
    const Kv__ShardState *state = controller->shards[number].state;

    kv__request__init(&controller->request);
    if (task == GET) {
        kv__shard_get__init(&controller->get);
        controller->request.command_case = KV__REQUEST__COMMAND_SHARD_GET;
        controller->request.shard_get = &controller->get;
        return true;
    }
    if (!state || !make_hints(controller)) {
        return false;
    }
    controller->map = controller->hints.map;
    if (knows_owners(state, controller->hints.owners)) {
        controller->map.owners.len = 0;
    }
    kv__shard_set__init(&controller->set);
    controller->set.sharded_id = controller->base->sharded_id;
    controller->set.shard = number;
    controller->set.change_case = KV__SHARD_SET__CHANGE_HINTS;
    controller->set.hints = &controller->map;
    controller->set.by_controller = true;
    controller->request.command_case = KV__REQUEST__COMMAND_SHARD_SET;
    controller->request.shard_set = &controller->set;
    return true;
}

bool kv_controller_next(struct kv_controller *controller,
                        uint64_t now_ns,
                        struct kv_shard_ask *ret_ask)
{
    if (now_ns >= controller->hints_ns) {
        controller->hints_ns = UINT64_MAX;
        if (make_hints(controller)) {
            plan_hints(controller, now_ns);
        }
    } else if (now_ns >= controller->round_ns) {
        controller->round_ns = now_ns + ROUND_MS * NS_PER_MS;
        controller->hints_ns = now_ns + ANSWERS_MS * NS_PER_MS;
        plan_questions(controller, now_ns);
    }
    for (unsigned n = 0; n <= KV_SHARDS_MAX; n++) {
        struct shard *shard = &controller->shards[n];
        const enum task task = shard->due;

        if (shard->mover && kv_mover_next(shard->mover, now_ns, ret_ask)) {
            ret_ask->id |= shard->mover_serial << MOVER_ID_BITS;
            return true;
        }
        if (task == NOTHING || shard->asked != NOTHING) {
            continue;
        }
        shard->due = NOTHING;
        if (fill_request(controller, n, task)) {
            shard->asked = task;
            *ret_ask = (struct kv_shard_ask){n + 1, n, &controller->request};
            return true;
        }
    }
    return false;
}

uint64_t kv_controller_wake_ns(const struct kv_controller *controller)
{
    uint64_t wake_ns = kv_min_u64(controller->round_ns, controller->hints_ns);

    for (unsigned n = 1; n <= KV_SHARDS_MAX; n++) {
        if (controller->shards[n].mover) {
            wake_ns = kv_min_u64(wake_ns, kv_mover_wake_ns(controller->shards[n].mover));
        }
    }
    return wake_ns;
}

/* ---------------------------------------------------------------- answers */

static bool is_same_move(const Kv__Move *a, const Kv__Move *b)
{
    if (!a || !b) {
        return a == b;
    }
    return a->id->source == b->id->source && a->id->number == b->id->number &&
           a->fenced == b->fenced &&
           kv_slice_equal(kv_slice_of_proto(a->position), kv_slice_of_proto(b->position));
}

/* NULL: no memory. */
static Kv__ShardState *copy_state(const Kv__ShardState *state)
{
    uint8_t *bytes = malloc(kv__shard_state__get_packed_size(state));
    Kv__ShardState *copy =
        bytes ? kv__shard_state__unpack(NULL, kv__shard_state__pack(state, bytes), bytes) : NULL;

    free(bytes);
    return copy;
}

static int on_state(struct kv_controller *controller,
                    uint64_t now_ns,
                    const Kv__Reply *reply,
                    struct kv_error *ret_error)
{
    const Kv__ShardState *state =
        reply->result_case == KV__REPLY__RESULT_SHARD_GET ? reply->shard_get : NULL;
    const uint32_t number = state ? kv_shard_number(state) : 0;
    struct shard *shard = &controller->shards[number];

    if (number == 0) {
        return kv_error_set(ret_error,
                            KV_NOT_FOUND,
                            "the cluster is no shard yet, or no longer: see kvctl shard list");
    }
    if (state->needs_repair) {
        return kv_error_set(
            ret_error, KV_CONDITION_FAILED, "it %s", kv_shard_stop_text(state->is_replaced));
    }
    for (unsigned n = 1; n <= KV_SHARDS_MAX; n++) {
        const Kv__ShardState *other = controller->shards[n].state;

        if (other && other->sharded_id != state->sharded_id) {
            return kv_error_set(
                ret_error,
                KV_WRONG_NODE,
                "a shard of another sharded cluster has answered: check the addresses");
        }
    }
    if (!shard->state || !is_same_move(shard->state->move, state->move)) {
        shard->moved_ns = now_ns;
    }
    if (!shard->state || shard->state->self->leader_id != state->self->leader_id) {
        say(controller,
            "shard %u: node %llu leads",
            number,
            (unsigned long long)state->self->leader_id);
    }
    forget_state(controller, shard);
    shard->state = copy_state(state);
    shard->heard_ns = now_ns;
    return 0;
}

static void on_mover_answer(struct kv_controller *controller,
                            uint64_t now_ns,
                            unsigned number,
                            struct kv_shard_answer answer)
{
    static const char *const outcomes[] = {"is left as it is", "is done", "is cancelled"};
    struct shard *source = &controller->shards[number];
    const struct kv_mover_progress *progress = kv_mover_progress(source->mover);

    answer.id -= source->mover_serial << MOVER_ID_BITS;
    kv_mover_on_answer(source->mover, now_ns, &answer);
    if (progress->is_over) {
        say(controller,
            "the move from shard %u to shard %u %s%s%s",
            number,
            source->mover_target,
            outcomes[kv_min_u64(progress->outcome, KV__MOVE_OUTCOME__MOVE_REFUSED)],
            progress->error.status ? ": " : "",
            progress->error.message);
        kv_mover_close(source->mover);
        source->mover = NULL;
        source->moved_ns = now_ns;
    }
}

static void on_own_answer(struct kv_controller *controller,
                          uint64_t now_ns,
                          const struct kv_shard_answer *answer)
{
    const unsigned number = (unsigned)answer->id - 1;
    struct shard *shard = &controller->shards[number];
    const enum task task = shard->asked;
    struct kv_error error = {0};

    shard->asked = NOTHING;
    if (task == SET) {
        shard->told_ns = now_ns;
    }
    if (answer->status != 0) {
        (void)kv_error_set(&error, answer->status, "%s", answer->message);
    } else if (task == GET) {
        (void)on_state(controller, now_ns, answer->reply, &error);
    }
    if (error.status != 0 && task == GET) {
        forget_state(controller, shard);
    }
    if (error.status != 0 && error.status != shard->failures[task]) {
        if (number == 0) {
            say(controller, "waiting for a shard: %s", error.message);
        } else {
            say(controller, "shard %u: %s", number, error.message);
        }
    }
    shard->failures[task] = error.status;
}

void kv_controller_on_answer(struct kv_controller *controller,
                             uint64_t now_ns,
                             const struct kv_shard_answer *answer)
{
    const uint64_t serial = answer->id >> MOVER_ID_BITS;

    if (serial == 0) {
        on_own_answer(controller, now_ns, answer);
        return;
    }
    for (unsigned n = 1; n <= KV_SHARDS_MAX; n++) {
        if (controller->shards[n].mover && controller->shards[n].mover_serial == serial) {
            on_mover_answer(controller, now_ns, n, *answer);
        }
    }
}

int kv_controller_open(kv_controller_log_fn log, void *arg, struct kv_controller **ret_controller)
{
    struct kv_controller *controller = calloc(1, sizeof *controller);

    if (!controller) {
        return KV_NO_MEMORY;
    }
    controller->log = log;
    controller->arg = arg;
    controller->hints_ns = UINT64_MAX;
    *ret_controller = controller;
    return 0;
}

void kv_controller_close(struct kv_controller *controller)
{
    for (unsigned n = 1; controller && n <= KV_SHARDS_MAX; n++) {
        forget_state(controller, &controller->shards[n]);
        kv_mover_close(controller->shards[n].mover);
    }
    free(controller);
}
