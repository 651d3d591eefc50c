#include "server/net/activity/hot.h"

#include "common/budget.h"
#include "common/inline.h"
#include "common/math/min_max.h"
#include "proto/bytes.h"
#include "proto/keyspace.h"
#include "server/net/activity/sketch.h"
#include "server/net/net_internal.h"
#include "server/node/work/work.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#define SECOND_NS UINT64_C(1000000000)
#define HALF_NS (5 * SECOND_NS)  /* of the window */
#define YOUNG_NS (2 * SECOND_NS) /* a shorter window gives no rates */
#define DENSE_NS (15 * SECOND_NS)

enum {
    SPARSE_INTERVAL = 32,
    LOW_RATE = 100, /* requests a second, each of which is taken */
    SAMPLES_PER_S_MAX = 10000,
    REQUEST_NAMES = 10,   /* so many more keys count as a further request for that limit */
    PERIOD_SAMPLES = 256, /* after so many the rate is measured again */
    /* A key with 1 % then has 250, so 20 % of its rate are three standard deviations. */
    SAMPLES_ENOUGH = 25000,
    /* A sample costs little beside such a request. */
    HEAVY_BYTES = 64 * KV_KIB,
    HEAVY_TICKS = 100,
    /* Each key with 0.1 % of the requests has a place. */
    KEY_SETS = 256,
    HEAVY_SETS = 64,
    PREFIX_SETS = 128,
    SETS = KEY_SETS + HEAVY_SETS + PREFIX_SETS,
    PREFIX_LEVELS = 2,
    COMMAND_NAMES_MAX = 1000, /* that are counted, so that the lock is held briefly */
};

/* The requests that name a key, in one half of the window. */
struct half {
    uint64_t began_ns;
    double requests;
    uint64_t samples;
    bool has_gaps; /* not each request was taken */
};

struct kv_hot_window {
    struct half now, before;
    uint64_t dense_since_ns, dense_until_ns;
    /* The period in which the rate is measured. */
    uint64_t period_ns, period_requests, period_samples;
    uint64_t rate;
    struct kv_sketch_set sets[SETS];
};

static struct kv_sketch keys_of(struct kv_hot_window *window, bool is_heavy)
{
    return is_heavy ? (struct kv_sketch){window->sets + KEY_SETS, HEAVY_SETS}
                    : (struct kv_sketch){window->sets, KEY_SETS};
}

static struct kv_sketch prefixes_of(struct kv_hot_window *window)
{
    return (struct kv_sketch){window->sets + KEY_SETS + HEAVY_SETS, PREFIX_SETS};
}

/* ---------------------------------------------------------------- the window; under the lock */

void kv_hot_free(struct kv_hot *hot)
{
    if (hot->window) {
        kv_budget_charge(KV_BUDGET_CONNECTIONS, -(int64_t)sizeof *hot->window);
        free(hot->window);
        hot->window = NULL;
        hot->interval = 0;
    }
}

static void restart(struct kv_hot_window *window, uint64_t now_ns)
{
    window->now = window->before = (struct half){.began_ns = now_ns};
    memset(window->sets, 0, sizeof window->sets);
}

/* NULL: no memory. */
static struct kv_hot_window *open_window(struct kv_hot *hot, uint64_t now_ns)
{
    if (!hot->window && kv_budget_may_hold(sizeof *hot->window) &&
        (hot->window = calloc(1, sizeof *hot->window))) {
        kv_budget_charge(KV_BUDGET_CONNECTIONS, (int64_t)sizeof *hot->window);
        hot->window->now.began_ns = hot->window->before.began_ns = hot->window->period_ns = now_ns;
    }
    return hot->window;
}

static void choose_interval(struct kv_hot *hot, uint64_t now_ns)
{
    const struct kv_hot_window *window = hot->window;
    const bool takes_all = now_ns < window->dense_until_ns || window->rate <= LOW_RATE;

    hot->interval =
        (uint32_t)kv_max_u64(takes_all ? 1 : SPARSE_INTERVAL,
                             (window->rate + SAMPLES_PER_S_MAX - 1) / SAMPLES_PER_S_MAX);
}

/* The threads' clocks are as of their turns, so now_ns may precede the period. */
static void measure_rate(struct kv_hot *hot, uint64_t now_ns)
{
    enum { PERIOD_NS_MIN = 10000000 };
    struct kv_hot_window *window = hot->window;
    const uint64_t ns = now_ns - kv_min_u64(window->period_ns, now_ns);

    window->rate = window->period_requests * SECOND_NS / kv_max_u64(ns, PERIOD_NS_MIN);
    if (ns >= PERIOD_NS_MIN) {
        window->period_ns = now_ns;
        window->period_requests = 0;
    }
    window->period_samples = 0;
    choose_interval(hot, now_ns);
}

static void pass_time(struct kv_hot *hot, uint64_t now_ns)
{
    struct kv_hot_window *window = hot->window;

    if (now_ns >= window->period_ns + SECOND_NS) {
        measure_rate(hot, now_ns);
    }
    if (now_ns < window->now.began_ns + HALF_NS) {
        return;
    }
    if (window->now.samples == 0 && now_ns >= window->dense_until_ns) {
        kv_hot_free(hot);
        return;
    }
    window->before = window->now;
    window->now = (struct half){.began_ns = now_ns};
    kv_sketch_age((struct kv_sketch){window->sets, SETS});
}

/* ---------------------------------------------------------------- counting a request */

/* A command, or one member of a pipeline's group. */
struct counting {
    struct kv_hot_window *window;
    float weight;
    float bytes, work_us; /* of each name */
    bool is_heavy;
    size_t stride, n_to_skip; /* of a command with very many names, each stride-th counts */
};

static bool is_separator(uint8_t c)
{
    return c == '/' || c == ':' || c == '.' || c == '|';
}

/* A database is a prefix. The second level ends with the same separator as the first one. */
static void
add_prefixes(struct kv_sketch sketch, struct kv_slice name, const struct kv_sketch_sample *sample)
{
    struct kv_slice rest = name;
    const size_t start = kv_keyspace_split(&rest) > 0 ? KV_DATABASE_BYTES : 0;
    const size_t end = kv_min_size(name.size, KV_SHOWN_KEY_BYTES);
    unsigned n_levels = 0;
    uint8_t separator = 0;

    if (start > 0) {
        kv_sketch_add(sketch, kv_slice_of(name.data, start), sample);
    }
    for (size_t i = start + 1; i < end && n_levels < PREFIX_LEVELS; i++) {
        if (n_levels == 0 ? is_separator(name.data[i]) : name.data[i] == separator) {
            separator = name.data[i];
            n_levels++;
            kv_sketch_add(sketch, kv_slice_of(name.data, i + 1), sample);
        }
    }
}

static void count_name(void *arg, const struct kv_named_key *named)
{
    struct counting *counting = arg;
    const float weight = counting->weight;
    const struct kv_sketch_sample sample = {
        .counts = {.reads = named->is_written ? 0 : weight,
                   .writes = named->is_written ? weight : 0,
                   .bytes = counting->bytes * weight,
                   .work_us = counting->work_us * weight,
                   .variance = weight * (weight - 1)},
        .score = weight * (counting->is_heavy ? 1 + counting->bytes / 1024 + counting->work_us : 1),
        .is_topic = named->is_topic};

    if (counting->n_to_skip-- > 0) {
        return;
    }
    counting->n_to_skip = counting->stride - 1;
    if (!named->is_prefix && !named->is_range) {
        kv_sketch_add(keys_of(counting->window, counting->is_heavy), named->key, &sample);
    } else if (named->key.size == 0) {
        kv_sketch_add(prefixes_of(counting->window), named->key, &sample);
    }
    add_prefixes(prefixes_of(counting->window), named->key, &sample);
}

/* The keys of a command share its bytes and its work. */
static void count_command(struct counting counting, const Kv__Request *request)
{
    struct kv_hot_window *window = counting.window;
    const size_t n = kv_work_is_small(request, 0) ? 1 : kv_named_keys_walk(request, NULL, NULL);

    if (n == 0) {
        return;
    }
    counting.stride = (n + COMMAND_NAMES_MAX - 1) / COMMAND_NAMES_MAX;
    window->now.requests += (double)counting.weight;
    window->now.has_gaps |= counting.weight > 1;
    window->period_requests +=
        (uint64_t)counting.weight * (1 + n / counting.stride / REQUEST_NAMES);
    window->period_samples++;
    counting.n_to_skip = window->now.samples++ % counting.stride;
    counting.weight *= (float)counting.stride;
    counting.bytes /= (float)n;
    counting.work_us /= (float)n;
    (void)kv_named_keys_walk(request, count_name, &counting);
}

static void count_request(struct kv_hot_window *window,
                          const struct kv_net_request *request,
                          uint32_t weight,
                          bool is_heavy)
{
    const Kv__Request *asked = request->op.request;
    /* The members of a group are commands of their own. */
    const bool is_group =
        request->usage.is_tentative && asked->command_case == KV__REQUEST__COMMAND_TXN;
    const size_t n = is_group ? asked->txn->n_then : 1;
    const struct counting counting = {
        .window = window,
        .weight = (float)weight,
        .bytes = (float)(request->op.bytes.size + request->answered_bytes) / (float)n,
        .work_us = (float)((uint64_t)request->op.times.work << KV_TICK_SHIFT) / 1000 / (float)n,
        .is_heavy = is_heavy && !is_group};

    for (size_t i = 0; i < n; i++) {
        count_command(counting, is_group ? asked->txn->then[i] : asked);
    }
}

/* Draws the distance to the next sample, with the mean `interval`. A fixed one could match the
 * rhythm of a client. */
static void draw(struct kv_thread_hot *own, uint32_t interval)
{
    own->random = own->random * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    own->interval = interval;
    own->n_to_skip = interval > 1 ? (int32_t)((own->random >> 32) * (2 * interval - 1) >> 32) : 0;
}

static KV_APART void take_sample(const struct kv_net_request *request, bool is_heavy)
{
    struct kv_net_thread *thread = request->conn->thread;
    struct kv_activity *activity = thread->server->activity;
    struct kv_thread_hot *own = &thread->activity.hot;
    struct kv_hot_window *window;

    if (!request->is_subscription && request->op.cls != KV_COMMAND_NODE) {
        kv_activity_lock(activity);
        window = open_window(&activity->hot, thread->now_ns);
        if (window) {
            count_request(
                window, request, is_heavy || own->interval == 0 ? 1 : own->interval, is_heavy);
        }
        if (window && window->period_samples >= PERIOD_SAMPLES) {
            measure_rate(&activity->hot, thread->now_ns);
        }
        kv_activity_unlock(activity);
    }
    if (!is_heavy) {
        draw(own, atomic_load_explicit(&activity->hot.interval, memory_order_relaxed));
    }
}

KV_INLINE void kv_hot_note(const struct kv_net_request *request, struct kv_thread_hot *hot)
{
    const bool is_heavy = (request->op.times.work >= HEAVY_TICKS && !request->usage.is_tentative) ||
                          request->op.bytes.size + request->answered_bytes >= HEAVY_BYTES;

    if (is_heavy || --hot->n_to_skip < 0) {
        take_sample(request, is_heavy);
    }
}

void kv_hot_tick(struct kv_net_thread *thread)
{
    struct kv_activity *activity = thread->server->activity;
    struct kv_thread_hot *own = &thread->activity.hot;

    kv_activity_lock(activity);
    if (activity->hot.window) {
        pass_time(&activity->hot, thread->server->options.now_ns());
    }
    kv_activity_unlock(activity);
    if (activity->hot.interval < own->interval) {
        draw(own, activity->hot.interval);
    }
}

/* ---------------------------------------------------------------- on the core */

/* The rows of one list. */
struct listing {
    struct kv_arena *arena;
    Kv__HotKey **rows;
    size_t n;
    double seconds;
    bool is_prefix;
};

/* Leaves out a name with so few samples that it may be there by chance. False: no memory. */
static bool add_row(struct listing *listing, const struct kv_sketch_name *name)
{
    const double reads = (double)(name->now.reads + name->before.reads);
    const double writes = (double)(name->now.writes + name->before.writes);
    const double error = 2 * sqrt((double)(name->now.variance + name->before.variance)) +
                         (double)(name->now.missed + name->before.missed);
    struct {
        Kv__HotKey hot;
        Kv__KeyShown key;
        uint8_t bytes[];
    } * row;

    if (reads + writes <= error) {
        return true;
    }
    row = kv_arena_alloc(listing->arena, sizeof *row + name->size);
    if (!row) {
        return false;
    }
    kv__key_shown__init(&row->key);
    row->key.key = kv_proto_of(memcpy(row->bytes, name->bytes, name->size), name->size);
    row->key.is_prefix = listing->is_prefix;
    row->key.is_topic = name->is_topic;
    row->key.is_cut = name->is_cut;
    kv__hot_key__init(&row->hot);
    row->hot.key = &row->key;
    row->hot.reads_per_s = reads / listing->seconds;
    row->hot.writes_per_s = writes / listing->seconds;
    row->hot.bytes_per_s = (double)(name->now.bytes + name->before.bytes) / listing->seconds;
    row->hot.work_us_per_s = (double)(name->now.work_us + name->before.work_us) / listing->seconds;
    row->hot.error_per_s = error / listing->seconds;
    listing->rows[listing->n++] = &row->hot;
    return true;
}

static int list_sets(struct listing *listing, const struct kv_sketch_set *sets, size_t n_sets)
{
    listing->rows = kv_arena_alloc(listing->arena, n_sets * KV_SKETCH_WAYS * sizeof *listing->rows);
    for (size_t i = 0; i < n_sets * KV_SKETCH_WAYS; i++) {
        if (!listing->rows ||
            !add_row(listing, &sets[i / KV_SKETCH_WAYS].names[i % KV_SKETCH_WAYS])) {
            return KV_NO_MEMORY;
        }
    }
    return 0;
}

/* Makes the sample dense if it is too small. Returns the time until it is large enough. */
static uint32_t densify(struct kv_hot *hot, uint64_t now_ns)
{
    struct kv_hot_window *window = hot->window;
    const uint64_t per_s = kv_max_u64(1, kv_min_u64(window->rate, SAMPLES_PER_S_MAX));
    const uint64_t needed_ns = kv_min_u64(HALF_NS, SAMPLES_ENOUGH * SECOND_NS / per_s);
    const bool is_enough = window->now.samples + window->before.samples >= SAMPLES_ENOUGH ||
                           (!window->now.has_gaps && !window->before.has_gaps);
    uint64_t ready_ns;

    if (now_ns >= window->dense_until_ns) {
        window->dense_since_ns = now_ns;
        if (!is_enough) {
            restart(window, now_ns);
        }
    }
    window->dense_until_ns = now_ns + DENSE_NS;
    choose_interval(hot, now_ns);
    ready_ns = kv_max_u64(window->before.began_ns + YOUNG_NS,
                          is_enough ? 0 : window->dense_since_ns + needed_ns);
    return (uint32_t)((ready_ns - kv_min_u64(now_ns, ready_ns)) / 1000000);
}

/* Under the lock. */
static int
fill(struct kv_hot *hot, uint64_t now_ns, struct kv_arena *arena, Kv__ActivityResult *result)
{
    const struct kv_hot_window *window = hot->window;
    const uint64_t ns = kv_max_u64(now_ns - window->before.began_ns, SECOND_NS);
    struct listing keys = {.arena = arena, .seconds = (double)ns / (double)SECOND_NS};
    struct listing prefixes = {.arena = arena, .seconds = keys.seconds, .is_prefix = true};
    int status = list_sets(&keys, window->sets, KEY_SETS + HEAVY_SETS);

    status = status ? status : list_sets(&prefixes, prefixes_of(hot->window).sets, PREFIX_SETS);
    result->keys = keys.rows;
    result->n_keys = keys.n;
    result->prefixes = prefixes.rows;
    result->n_prefixes = prefixes.n;
    result->requests_per_s = (window->now.requests + window->before.requests) / keys.seconds;
    result->samples = window->now.samples + window->before.samples;
    result->wait_ms = densify(hot, now_ns);
    return status;
}

int kv_hot_fill(struct kv_server *server, struct kv_arena *arena, Kv__ActivityResult *result)
{
    struct kv_activity *activity = server->activity;
    int status = 0;

    kv_activity_lock(activity);
    if (activity->hot.window) {
        status = fill(&activity->hot, server->options.now_ns(), arena, result);
    }
    kv_activity_unlock(activity);
    return status;
}
