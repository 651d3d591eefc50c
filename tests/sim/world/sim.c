/* The world of a run: chance, memory, events, notes and time. */
#include "tests/sim/world/sim.h"

#include "common/assert.h"
#include "tests/sim/shards/shards.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

enum {
    CHECK_EVERY_MS = 100,
    SIZE_CLASS_MIN = 6,
    RECORDED_MAX = 1000000,
    HISTORY_MARKS_FEW = 6, /* those of a second */
};
#define TYPED_BYTES_MAX (64 * KV_MIB)
#define RECORDED_BYTES_MAX (2048 * KV_MIB)
#define START_NS UINT64_C(1000000000000)

const char *const sim_event_names[SIM_EV_KINDS] = {"message",
                                                   "job-run",
                                                   "job-done",
                                                   "timer",
                                                   "connect",
                                                   "disconnect",
                                                   "start",
                                                   "request",
                                                   "to-client",
                                                   "client-up",
                                                   "client-timer",
                                                   "client-thinks",
                                                   "fault",
                                                   "fault-end",
                                                   "operator"};

/* ---------------------------------------------------------------- chance */

static uint64_t mix(uint64_t x)
{
    x += UINT64_C(0x9E3779B97F4A7C15);
    x = (x ^ (x >> 30)) * UINT64_C(0xBF58476D1CE4E5B9);
    x = (x ^ (x >> 27)) * UINT64_C(0x94D049BB133111EB);
    return x ^ (x >> 31);
}

uint64_t sim_random(struct sim *sim, enum sim_stream stream, uint64_t below)
{
    uint64_t *state = &sim->random[stream];

    *state += UINT64_C(0x9E3779B97F4A7C15);
    return below ? (mix(*state) >> 16) % below : 0;
}

uint64_t sim_random_time(struct sim *sim, enum sim_stream stream, uint64_t mean)
{
    uint64_t sum = 1;

    /* Two throws: the short and the long are rare. */
    for (int i = 0; i < 2; i++) {
        sum += sim_random(sim, stream, mean + 1);
    }
    return sum;
}

bool sim_chance(struct sim *sim, enum sim_stream stream, unsigned permille)
{
    return permille > 0 && sim_random(sim, stream, 1000) < permille;
}

/* ---------------------------------------------------------------- memory */

struct free_block {
    struct free_block *next;
};

/* Blocks carry their class in front and are used again: messages come and go by the thousand. */
void *sim_alloc(struct sim *sim, size_t size)
{
    unsigned class = SIZE_CLASS_MIN;
    struct free_block *block;

    while ((UINT64_C(1) << class) < size + 16) {
        class ++;
    }
    block = sim->free_memory[class];
    if (block) {
        sim->free_memory[class] = block->next;
    } else {
        block = malloc(UINT64_C(1) << class);
        KV_ASSERT(block);
    }
    *(uint64_t *)(void *)block = class;
    return (uint8_t *)block + 16;
}

void sim_release(struct sim *sim, void *memory)
{
    struct free_block *block;
    uint64_t class;

    if (memory) {
        block = (struct free_block *)(void *)((uint8_t *)memory - 16);
        class = *(uint64_t *)(void *)block;
        block->next = sim->free_memory[class];
        sim->free_memory[class] = block;
    }
}

/* ---------------------------------------------------------------- events */

static bool is_earlier(const struct sim_event *a, const struct sim_event *b)
{
    return a->time_ns != b->time_ns ? a->time_ns < b->time_ns : a->order < b->order;
}

uint64_t sim_push(struct sim *sim, struct sim_event event)
{
    size_t i = sim->n_events;

    event.order = ++sim->order;
    event.time_ns = event.time_ns > sim->now_ns ? event.time_ns : sim->now_ns;
    if (i == sim->events_capacity) {
        sim->events_capacity = sim->events_capacity ? sim->events_capacity * 2 : 1024;
        sim->events = realloc(sim->events, sim->events_capacity * sizeof event);
        KV_ASSERT(sim->events);
    }
    sim->n_events++;
    while (i > 0 && is_earlier(&event, &sim->events[(i - 1) / 2])) {
        sim->events[i] = sim->events[(i - 1) / 2];
        i = (i - 1) / 2;
    }
    sim->events[i] = event;
    return event.order;
}

static void sink(struct sim *sim, size_t i)
{
    struct sim_event event = sim->events[i];

    while (2 * i + 1 < sim->n_events) {
        size_t child = 2 * i + 1;

        if (child + 1 < sim->n_events && is_earlier(&sim->events[child + 1], &sim->events[child])) {
            child++;
        }
        if (!is_earlier(&sim->events[child], &event)) {
            break;
        }
        sim->events[i] = sim->events[child];
        i = child;
    }
    sim->events[i] = event;
}

static struct sim_event pop(struct sim *sim)
{
    struct sim_event first = sim->events[0];

    sim->events[0] = sim->events[--sim->n_events];
    sink(sim, 0);
    return first;
}

static void restore_heap(struct sim *sim)
{
    for (size_t i = sim->n_events / 2; i-- > 0;) {
        sink(sim, i);
    }
}

void sim_hasten(struct sim *sim, unsigned from, unsigned to, uint64_t time_ns)
{
    for (size_t i = 0; i < sim->n_events; i++) {
        struct sim_event *event = &sim->events[i];

        if (event->kind == SIM_EV_MESSAGE && event->peer == from && event->node == to &&
            event->time_ns > time_ns) {
            event->time_ns = time_ns;
        }
    }
    restore_heap(sim);
}

void sim_hasten_jobs(struct sim *sim, unsigned node, uint64_t from_ns, uint64_t by_ns)
{
    for (size_t i = 0; i < sim->n_events; i++) {
        struct sim_event *event = &sim->events[i];

        if (event->kind == SIM_EV_JOB_RUN && event->node == node && event->time_ns >= from_ns) {
            event->time_ns -= by_ns;
        }
    }
    restore_heap(sim);
}

/* Everything that a run does goes in: two runs of a seed that differ anywhere differ here. */
static void hash_event(struct sim *sim, const struct sim_event *event)
{
    uint64_t words[4] = {event->time_ns,
                         event->order,
                         (uint64_t)event->kind << 48 | (uint64_t)event->node << 40 |
                             (uint64_t)event->peer << 32 | event->size,
                         event->number};
    bool has_bytes = event->kind == SIM_EV_MESSAGE || event->kind == SIM_EV_TO_SERVER ||
                     event->kind == SIM_EV_TO_CLIENT;

    sim->trace_hash = XXH3_64bits_withSeed(words, sizeof words, sim->trace_hash);
    if (has_bytes && event->size > 0) {
        sim->trace_hash = XXH3_64bits_withSeed(event->data, event->size, sim->trace_hash);
    }
}

/* ---------------------------------------------------------------- notes and failures */

void sim_note(struct sim *sim, unsigned node, const char *format, ...)
{
    struct sim_note *note = &sim->notes[sim->n_notes++ % SIM_NOTES];
    va_list arguments;

    note->time_ns = sim->now_ns;
    note->node = node;
    va_start(arguments, format);
    vsnprintf(note->text, sizeof note->text, format, arguments);
    va_end(arguments);
    if (sim->options.trace) {
        printf("%12.6f  ", (double)(sim->now_ns - START_NS) / 1e9);
        if (sim->shard) {
            printf("shard %u ", sim->shard);
        }
        printf("%s%u  %s\n", node ? "node " : "-----", node, note->text);
    }
}

void sim_fail(struct sim *sim, const char *format, ...)
{
    char text[400];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    checkers_fail(&sim->checkers, "%s", text);
}

void sim_print_notes(const struct sim *sim, FILE *file)
{
    enum { PER_NODE = 30 };
    uint64_t first = sim->n_notes > SIM_NOTES ? sim->n_notes - SIM_NOTES : 0;

    for (unsigned node = 0; node <= sim->profile.n_nodes; node++) {
        uint64_t from = sim->n_notes;
        unsigned n = 0;

        while (from > first && n < PER_NODE) {
            n += sim->notes[--from % SIM_NOTES].node == node;
        }
        fprintf(file, node ? "node %u:\n" : "cluster:\n", node);
        for (; from < sim->n_notes; from++) {
            const struct sim_note *note = &sim->notes[from % SIM_NOTES];

            if (note->node == node) {
                fprintf(
                    file, "  %12.6f  %s\n", (double)(note->time_ns - START_NS) / 1e9, note->text);
            }
        }
    }
    if (sim->next) {
        fprintf(file, "shard %u, ", sim->next->shard);
        sim_print_notes(sim->next, file);
    }
}

/* ---------------------------------------------------------------- life */

static struct sim *new_cluster(const struct sim_options *options, struct sim *first, unsigned shard)
{
    struct sim *sim = calloc(1, sizeof *sim);

    KV_ASSERT(sim);
    sim->options = *options;
    sim->first = first ? first : sim;
    sim->shards = sim->first->shards;
    sim->shard = shard;
    sim->start_ns = sim->now_ns = START_NS;
    for (unsigned i = 0; i < SIM_RANDOM_STREAMS; i++) {
        sim->random[i] = mix(options->seed * 64 + i);
    }
    sim_profile_choose(sim);
    checkers_init(&sim->checkers, sim->profile.n_nodes);
    sim->checkers.history_marks = options->seed % 4 == 1 ? HISTORY_MARKS_FEW : 0;
    sim->checkers.short_bytes = sim->profile.short_bytes;
    sim->checkers.move_records = sim->profile.move_records;
    history_init(&sim->history);
    if (sim->profile.change_percent > 0) {
        sim->history.access = access_new(&sim->checkers);
    }
    kv_arena_init(&sim->typed, TYPED_BYTES_MAX);
    sim->known_revision = 1;
    lives_init(&sim->lives);
    KV_ASSERT(kv_history_open(RECORDED_MAX, RECORDED_BYTES_MAX, &sim->recorded) == 0);
    for (unsigned i = 1; i <= sim->profile.n_nodes; i++) {
        snprintf(sim->addresses[i - 1], sizeof sim->addresses[0], "node%u:%u", i, SIM_PORT + shard);
        sim->members[i - 1] = (struct kv_node_member){i, sim->addresses[i - 1]};
    }
    for (unsigned i = 1; i <= sim->profile.n_nodes; i++) {
        sim_node_init(sim, i);
        sim->nodes[i].is_lost = sim->profile.n_first > 0 && i > sim->profile.n_first;
    }
    return sim;
}

struct sim *sim_new(const struct sim_options *options)
{
    struct sim *first = new_cluster(options, NULL, 0);
    struct sim *last = first;

    for (unsigned shard = 1; shard <= first->profile.n_shards; shard++) {
        struct sim_options own = *options;

        own.seed = mix(last->options.seed) >> 16;
        last->next = new_cluster(&own, first, shard);
        last = last->next;
    }
    return first;
}

static void free_memory(struct sim *sim)
{
    for (size_t i = 0; i < sizeof sim->free_memory / sizeof sim->free_memory[0]; i++) {
        struct free_block *block = sim->free_memory[i];

        while (block) {
            struct free_block *next = block->next;

            free(block);
            block = next;
        }
    }
}

static void free_cluster(struct sim *sim)
{
    for (unsigned i = 1; i <= sim->profile.n_nodes; i++) {
        if (sim->nodes[i].is_up) {
            sim_node_end(&sim->nodes[i], SIM_END_KILLED);
        }
        fake_disk_free(sim->nodes[i].disk);
    }
    sim_resume_free(sim);
    for (unsigned i = 0; i < sim->profile.n_clients + sim->profile.n_resumers; i++) {
        kv_session_close(sim->clients[i].session);
    }
    for (size_t i = 0; i < sim->n_events; i++) {
        if (sim->events[i].kind == SIM_EV_MESSAGE || sim->events[i].kind == SIM_EV_TO_SERVER ||
            sim->events[i].kind == SIM_EV_TO_CLIENT) {
            sim_release(sim, sim->events[i].data);
        }
    }
    sim_server_free(sim);
    sim_follow_free(sim);
    sim_etcd_free(sim);
    sim_dynamodb_free(sim);
    sim_members_free(sim);
    lives_deinit(&sim->lives);
    free_memory(sim);
    checkers_deinit(&sim->checkers);
    access_free(sim->history.access);
    history_deinit(&sim->history);
    kv_history_close(sim->recorded);
    kv_arena_deinit(&sim->typed);
    free(sim->events);
    free(sim);
}

void sim_free(struct sim *sim)
{
    for (struct sim *one = sim; one; one = one->next) {
        one->is_over = true;
    }
    sim_shards_free(sim->shards);
    while (sim->next) {
        struct sim *shard = sim->next;

        sim->next = shard->next;
        free_cluster(shard);
    }
    free_cluster(sim);
}

/* ---------------------------------------------------------------- time */

static bool is_of_node(const struct sim_event *event)
{
    switch ((enum sim_event_kind)event->kind) {
    case SIM_EV_MESSAGE:
    case SIM_EV_JOB_RUN:
    case SIM_EV_JOB_DONE:
    case SIM_EV_TIMER:
    case SIM_EV_CONNECT:
    case SIM_EV_DISCONNECT:
    case SIM_EV_TO_SERVER:
        return true;
    default:
        return false;
    }
}

static void handle_of_node(struct sim *sim, struct sim_node *node, struct sim_event *event)
{
    switch ((enum sim_event_kind)event->kind) {
    case SIM_EV_MESSAGE:
        sim_net_on_message(sim, event);
        break;
    case SIM_EV_JOB_RUN:
        sim_node_run_job(node, event);
        break;
    case SIM_EV_JOB_DONE:
        ((struct kv_job *)event->data)->done(event->data);
        break;
    case SIM_EV_TIMER:
        sim_node_on_timer(node);
        break;
    case SIM_EV_CONNECT:
        sim_net_on_connect(sim, event);
        break;
    case SIM_EV_DISCONNECT:
        sim_net_on_disconnect(sim, event);
        break;
    default:
        sim_server_on_bytes(sim, event);
        break;
    }
    sim_node_turn(node);
}

static void handle(struct sim *sim, struct sim_event *event)
{
    struct sim_node *node = &sim->nodes[event->node];

    if (is_of_node(event)) {
        if (!node->is_up || event->incarnation != node->incarnation) {
            if (event->kind == SIM_EV_MESSAGE) {
                sim_net_on_stray(sim, event);
            } else if (event->kind == SIM_EV_TO_SERVER) {
                sim_server_on_stray(sim, event);
            }
            return;
        }
        /* Whatever comes to a stopped process waits. */
        if (node->paused_until_ns > sim->now_ns) {
            event->time_ns = node->paused_until_ns;
            /* A pause may end early, and a call does not wait for the reply to its hello. */
            if (event->kind == SIM_EV_TO_SERVER && event->peer >= SIM_RPC_FIRST &&
                sim_conn_of(sim, event->number)->to_server_ns <= event->time_ns) {
                sim_conn_of(sim, event->number)->to_server_ns = event->time_ns + 1;
            }
            sim_push(sim, *event);
            event->data = NULL;
            return;
        }
        handle_of_node(sim, node, event);
        return;
    }
    switch ((enum sim_event_kind)event->kind) {
    case SIM_EV_START:
        if (!node->is_up && event->incarnation == node->incarnation) {
            sim_node_start(node);
        }
        break;
    case SIM_EV_FAULT:
    case SIM_EV_FAULT_END:
        sim_fault_on_event(sim, event);
        break;
    case SIM_EV_OPERATOR:
        if (sim_is_front(sim)) {
            sim_movers_on_event(sim->shards, event);
        } else {
            sim_members_on_event(sim);
        }
        break;
    default:
        sim_client_on_event(sim, event);
        break;
    }
}

static void step(struct sim *sim)
{
    struct sim_event event = pop(sim);
    bool has_bytes = event.kind == SIM_EV_MESSAGE || event.kind == SIM_EV_TO_SERVER ||
                     event.kind == SIM_EV_TO_CLIENT;

    sim->counts.events++;
    hash_event(sim, &event);
    handle(sim, &event);
    if (has_bytes) {
        sim_release(sim, event.data);
    }
}

static void set_time(struct sim *sim, uint64_t now_ns)
{
    for (; sim; sim = sim->next) {
        KV_ASSERT(now_ns >= sim->now_ns);
        sim->now_ns = now_ns;
    }
}

/* Returns the cluster that has the next event of the run, or NULL. */
static struct sim *find_next(struct sim *sim)
{
    struct sim *next = NULL;

    for (; sim; sim = sim->next) {
        if (sim->n_events > 0 && (!next || sim->events[0].time_ns < next->events[0].time_ns)) {
            next = sim;
        }
    }
    return next;
}

bool sim_has_failed(struct sim *sim)
{
    for (const struct sim *one = sim->next; one; one = one->next) {
        if (one->checkers.has_failed) {
            sim_fail(sim, "shard %u: %s", one->shard, one->checkers.message);
        }
    }
    return sim->checkers.has_failed;
}

bool sim_run_until(struct sim *sim, bool (*condition)(struct sim *sim), uint64_t max_ms)
{
    uint64_t end_ns = sim->now_ns + max_ms * SIM_MS;
    uint64_t look_ns = sim->now_ns;

    while (!sim_has_failed(sim)) {
        struct sim *next = find_next(sim);

        if (condition && sim->now_ns >= look_ns) {
            if (condition(sim)) {
                return true;
            }
            look_ns = sim->now_ns + CHECK_EVERY_MS * SIM_MS;
        }
        if (!next || next->events[0].time_ns > end_ns) {
            set_time(sim, end_ns);
            return !condition || condition(sim);
        }
        set_time(sim, next->events[0].time_ns);
        step(next);
    }
    return false;
}
