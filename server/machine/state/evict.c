/* Eviction: the keys of the cache make room, the least recently or least frequently used first
 * (docs/internals/eviction.md). Most spare messages go first. Each choice depends on the state.
 *
 * The order is approximate. The first keys of a sample are evicted, so the keys need no index by
 * their uses. */
#include "common/fiber.h"
#include "common/inline.h"
#include "common/math/min_max.h"
#include "common/reached.h"
#include "server/machine/state/evict_streams.h"
#include "server/machine/state/internal.h"
#include "server/machine/store/shards/shards.h"

#include <stdlib.h>

/* For a cache whose keys lie among others. These change only with a version of the machine. */
enum {
    DRAWS_MAX = 8192,         /* from one pool for one sample: a few milliseconds */
    MISSES_PER_EVICTION = 64, /* so many drawn keys outside the cache cost as much as an eviction */
};

/* Under LFU. These change only with a version of the machine. */
enum {
    LFU_SAMPLES_PER_KEY = 4, /* many keys share the lowest level, so few samples find one */
    RUN_KEYS = 4,            /* neighbours in a large sample; they share one search of the tree */
    NEW_KEYS_SHARE = 128,    /* of the cache: a key is spared until so many revisions have passed */
};

/* Of spare messages after one entry: at least 10 MiB, in about 50 ms. It changes only with a
 * version of the machine. */
enum { SPARE_DROPS_MAX = 262144 };
/* Of spare messages in a full cache. It too changes only with a version. */
enum { SPARE_KEPT_BYTES = 4 * KV_MIB };

/* Of the data limit: the room for history while most evicted values are short, so that no client
 * reads them. The least is twice what long events keep. These too change only with a version. */
enum { SHORT_HISTORY_SHARE = 32, SHORT_HISTORY_BYTES_MIN = 8 * KV_MIB };

/* What to evict. */
struct demand {
    struct kv_cache_scope scope; /* the cache, or its part below a quota */
    enum { DATA_LIMIT_BYTES, QUOTA_BYTES, QUOTA_KEYS } unit;
    uint64_t amount;
};

struct candidate {
    const struct kv_record *record;
    int64_t priority; /* the deadline for volatile-ttl, the level for LFU, else 0 */
    uint64_t last_use;
};

struct sample {
    struct candidate candidates[2 * KV_EVICT_SAMPLES_MAX]; /* chance may give more than wanted */
    size_t n;
    uint64_t n_misses;
};

/* ---------------------------------------------------------------- the choice */

static int compare_candidates(const void *a, const void *b)
{
    const struct candidate *x = a, *y = b;

    if (x->priority != y->priority) {
        return x->priority < y->priority ? -1 : 1;
    }
    if (x->last_use != y->last_use) {
        return x->last_use < y->last_use ? -1 : 1;
    }
    return kv_slice_compare(kv_record_key(x->record), kv_record_key(y->record));
}

/* Returns the first of `run` random neighbours in the i-th of n equal parts of `count`. */
static uint64_t number_in_part(const struct kv_store *store,
                               uint64_t count,
                               uint64_t i,
                               uint64_t n,
                               uint64_t run,
                               uint64_t salt)
{
    const uint64_t from = count * i / n, to = count * (i + 1) / n;
    const uint64_t seed[] = {(uint64_t)store->revision, store->cache.evictions, i + salt};

    return from + XXH3_64bits(seed, sizeof seed) % (to - from - run + 1);
}

/* Draws n keys from equal parts of the pool, and keeps those of the cache. Neighbours are often
 * used alike, so a sample has runs only if that leaves it as many parts as the least one has. */
static void draw(const struct kv_machine *machine,
                 const struct kv_cache_scope *scope,
                 const struct kv_cache_pool *pool,
                 uint64_t n,
                 struct sample *sample)
{
    const struct kv_store *store = &machine->store;
    /* After a sample without a hit, the next one must draw other keys. */
    const uint64_t salt =
        pool->kind == KV_POOL_PREFIX && pool->n_cached == pool->count && !store->shards
            ? 0
            : (machine->applied_index << 32) + sample->n_misses;
    const uint64_t run = kv_cache_is_lfu(&store->cache) &&
                                 n >= (uint64_t)RUN_KEYS * KV_EVICT_SAMPLES_MIN &&
                                 pool->count >= 2 * n
                             ? RUN_KEYS
                             : 1;
    const struct kv_record *records[KV_TREE_PREFETCH_KEYS];

    for (uint64_t i = 0; i < n && sample->n < 2 * (size_t)KV_EVICT_SAMPLES_MAX; i++) {
        const struct kv_record *record;
        int64_t deadline_ms = 0;

        if (i % KV_TREE_PREFETCH_KEYS == 0) {
            const size_t n_next = kv_min_u64(n - i, KV_TREE_PREFETCH_KEYS);
            uint64_t numbers[KV_TREE_PREFETCH_KEYS];

            for (size_t j = 0; j < n_next; j++) {
                numbers[j] =
                    number_in_part(
                        store, pool->count, (i + j) / run, (n + run - 1) / run, run, salt) +
                    (i + j) % run;
            }
            kv_cache_nth_many(store, scope, pool, numbers, n_next, records);
        }
        record = records[i % KV_TREE_PREFETCH_KEYS];
        if (!record || kv_shards_hide(store->shards, kv_record_key(record))) {
            sample->n_misses++;
            kv_fiber_step();
            continue;
        }
        if (scope->policy == KV_EVICTION_VOLATILE_TTL) {
            deadline_ms = record->has_expiry && record->mod_revision <= store->revision
                              ? kv_record_life(record).expires_at_ms
                              : INT64_MAX;
        }
        sample->candidates[sample->n++] = (struct candidate){
            record,
            deadline_ms,
            kv_cache_is_lfu(&store->cache) ? 2 * (uint64_t)record->mod_revision
                                           : kv_cache_last_use(&store->cache, record)};
    }
}

/* A new key needs time for its first reads, and for their report. */
static void
rank_by_frequency(const struct kv_store *store, uint64_t n_cached, struct sample *sample)
{
    const struct kv_frequencies *table = &store->cache.frequencies;
    const int64_t new_after = store->revision - (int64_t)(n_cached / NEW_KEYS_SHARE) - 1;
    uint64_t hashes[2 * KV_EVICT_SAMPLES_MAX];

    for (size_t i = 0; i < sample->n; i++) {
        hashes[i] = kv_frequency_hash(kv_record_key(sample->candidates[i].record));
        kv_frequencies_prefetch(table, hashes[i]);
    }
    for (size_t i = 0; i < sample->n; i++) {
        struct candidate *candidate = &sample->candidates[i];

        candidate->priority = candidate->record->mod_revision > new_after
                                  ? KV_FREQUENCY_LEVEL_MAX + 1
                                  : kv_frequencies_level(table, hashes[i]);
    }
}

/* Leaves the first n in the order of eviction, and overwrites others. Most need one comparison. */
static void choose_first(struct sample *sample, size_t n)
{
    struct candidate *all = sample->candidates;

    qsort(all, n, sizeof *all, compare_candidates);
    for (size_t i = n; i < sample->n; i++) {
        const struct candidate next = all[i];
        size_t at = n;

        for (; at > 0 && compare_candidates(&next, &all[at - 1]) < 0; at--) {
            all[at] = all[at - 1];
        }
        all[at] = next;
    }
}

/* Takes about n keys of the cache. Returns how many of them may be evicted: all, if the cache has
 * no other keys. These come first, in the order of eviction. */
static size_t take_sample(const struct kv_machine *machine,
                          const struct kv_cache_scope *scope,
                          size_t n,
                          struct sample *sample)
{
    const bool is_lfu = kv_cache_is_lfu(&machine->store.cache);
    const size_t per_key = is_lfu ? LFU_SAMPLES_PER_KEY : KV_EVICT_SAMPLES_PER_KEY;
    struct kv_cache_pools pools;
    bool is_whole = true;

    kv_cache_find_pools(&machine->store, scope, &pools);
    sample->n = 0;
    for (const struct kv_cache_pool *pool = pools.all; pool < pools.all + pools.n; pool++) {
        const uint64_t wanted = (n * pool->count + pools.n_cached - 1) / pools.n_cached;
        const uint64_t n_draws = kv_min_u64(wanted, kv_min_u64(pool->count, DRAWS_MAX));

        draw(machine, scope, pool, n_draws, sample);
        is_whole = is_whole && n_draws == pool->count;
    }
    if (is_lfu) {
        KV_REACHED("evicted-by-frequency");
        rank_by_frequency(&machine->store, pools.n_cached, sample);
    }
    n = is_whole ? sample->n : (sample->n + per_key - 1) / per_key;
    choose_first(sample, n);
    return n;
}

static void
evict_key(struct kv_machine *machine, const struct candidate *victim, struct demand *demand)
{
    const struct kv_record *record = victim->record;
    const uint64_t freed = demand->unit == QUOTA_KEYS    ? 1
                           : demand->unit == QUOTA_BYTES ? kv_record_quota_bytes(record)
                                                         : kv_machine_key_bytes(machine, record);
    struct kv_store *store = &machine->store;
    const bool is_checked = store->cover.is_checked;
    const uint64_t deleted_bytes = store->past.deleted_bytes;

    /* The command that needs the room needs no right to the key. */
    store->cover.is_checked = false;
    kv_store_delete(store, kv_record_key(record));
    store->cover.is_checked = is_checked;
    store->past.deleted_bytes = deleted_bytes;
    store->cache.evictions++;
    store->cache.evicted_use = (int64_t)(victim->last_use / 2);
    demand->amount -= freed < demand->amount ? freed : demand->amount;
}

/* Returns the least size, or under LFU about what the demand needs of keys with the mean weight. */
static size_t sample_size(const struct kv_machine *machine, const struct demand *demand)
{
    const uint64_t n_keys = kv_tree_count(&machine->store.tree);
    size_t n = KV_EVICT_SAMPLES_MIN;

    if (kv_cache_is_lfu(&machine->store.cache) && n_keys > 0) {
        const uint64_t n_victims =
            demand->amount /
            (demand->unit == QUOTA_KEYS ? 1 : 1 + kv_machine_live_bytes(machine) / n_keys);

        while (n < KV_EVICT_SAMPLES_MAX && 2 * n <= n_victims * LFU_SAMPLES_PER_KEY) {
            n *= 2;
        }
    }
    return n;
}

/* Evicts at most machine->evictions_left keys, and none that the running command has written.
 * Returns whether that was enough. */
static bool evict(struct kv_machine *machine, struct demand demand)
{
    struct kv_store *store = &machine->store;
    struct sample sample;
    const struct candidate *candidates = sample.candidates;
    size_t n_samples = sample_size(machine, &demand);

    sample.n_misses = 0;
    while (demand.amount > 0 && machine->evictions_left > 0) {
        const size_t mark = kv_copies_mark(&store->copies);
        const uint64_t n_misses = sample.n_misses;
        const size_t n = take_sample(machine, &demand.scope, n_samples, &sample);
        size_t i = 0;

        for (; i < n && demand.amount > 0 && machine->evictions_left > 0 &&
               candidates[i].record->mod_revision <= store->revision;
             i++) {
            kv_changes_name_rest(machine);
            evict_key(machine, &candidates[i], &demand);
            kv_changes_name_removal(machine, 'e', "evicted");
            machine->evictions_left--;
        }
        kv_copies_rewind(&store->copies, mark);
        machine->evictions_left -=
            kv_min_u64(machine->evictions_left, (sample.n_misses - n_misses) / MISSES_PER_EVICTION);
        if (i > 0 && kv_cache_is_lfu(&store->cache)) {
            n_samples = sample_size(machine, &demand);
        } else if (n_samples < KV_EVICT_SAMPLES_MAX) {
            n_samples *= 2;
        } else if (i == 0) {
            break;
        }
    }
    return demand.amount == 0;
}

/* ---------------------------------------------------------------- the demands */

/* Gives the keys that both the quota and the cache have. False: eviction does not serve it. */
static bool demand_of_quota(const struct kv_machine *machine,
                            const struct kv_quota *quota,
                            enum kv_quota_amount amount,
                            struct demand *ret_demand)
{
    const struct kv_slice cache = kv_settings_cache_prefix(&machine->settings);
    const struct kv_slice own = kv_quota_prefix(quota);
    const bool is_inside = kv_slice_has_prefix(own, cache);

    *ret_demand = (struct demand){.scope.prefix = is_inside ? own : cache,
                                  .unit = amount == KV_QUOTA_KEYS ? QUOTA_KEYS : QUOTA_BYTES,
                                  .amount = quota->used[amount] - quota->limit[amount]};
    return cache.size > 0 && amount != KV_QUOTA_LEASED_KEYS && !quota->cursor &&
           (is_inside || kv_slice_has_prefix(cache, own));
}

static bool has_keys(const struct kv_machine *machine, const struct demand *demand)
{
    struct kv_cache_pools pools;

    kv_cache_find_pools(&machine->store, &demand->scope, &pools);
    return pools.n > 0;
}

/* The rest of the data limit is for history, and for writes that then need not evict. */
static uint64_t fill_limit(const struct kv_machine_settings *settings)
{
    const uint64_t most = kv_settings_data_limit(settings) / KV_CACHE_HISTORY_SHARE;
    const uint64_t least = most / KV_CACHE_HISTORY_SHARE;
    const uint64_t short_bytes =
        kv_max_u64(kv_settings_data_limit(settings) / SHORT_HISTORY_SHARE, SHORT_HISTORY_BYTES_MIN);
    uint64_t wanted = settings->history_bytes > least ? settings->history_bytes : least;

    if (settings->short_history != KV_SHORT_HISTORY_OFF) {
        wanted = kv_min_u64(wanted, short_bytes);
    }
    return kv_settings_data_limit(settings) - (wanted < most ? wanted : most);
}

/* Finds the first limit that is exceeded while the cache has keys that count against it. */
static bool next_demand(const struct kv_machine *machine, struct demand *ret_demand)
{
    const struct kv_quotas *quotas = &machine->store.quotas;
    const uint64_t held = kv_machine_held_bytes(machine);
    const uint64_t limit = fill_limit(&machine->settings);

    for (size_t i = 0; i < quotas->n; i++) {
        const struct kv_quota *quota = quotas->sorted[i];

        for (enum kv_quota_amount a = KV_QUOTA_KEYS; a <= KV_QUOTA_BYTES; a++) {
            if (quota->limit[a] != 0 && quota->used[a] > quota->limit[a] &&
                demand_of_quota(machine, quota, a, ret_demand) && has_keys(machine, ret_demand)) {
                return true;
            }
        }
    }
    *ret_demand = (struct demand){.scope = kv_machine_cache_scope(machine), .amount = held - limit};
    return limit != 0 && held > limit && has_keys(machine, ret_demand);
}

static bool has_cache(const struct kv_machine *machine)
{
    const struct kv_cache_scope scope = kv_machine_cache_scope(machine);

    return kv_cache_exists(&scope);
}

/* ---------------------------------------------------------------- spare messages */

/* A cache evicts above its fill limit. */
static uint64_t spare_room(const struct kv_machine *machine)
{
    const uint64_t room = kv_machine_spare_room(machine);
    const uint64_t limit = fill_limit(&machine->settings);
    const uint64_t below = limit - kv_min_u64(limit, kv_machine_held_bytes(machine));
    const struct demand cache = {.scope = kv_machine_cache_scope(machine)};

    return limit != 0 && machine->topics.spare_bytes > below && has_keys(machine, &cache)
               ? kv_min_u64(room, below)
               : room;
}

/* Returns the bytes of spare messages that stay while a cache has keys to evict. They take at most
 * half of the room above the fill limit, so they cost the cache no key. */
static uint64_t spare_kept(const struct kv_machine *machine)
{
    const struct demand cache = {.scope = kv_machine_cache_scope(machine)};
    const uint64_t above =
        kv_settings_data_limit(&machine->settings) - fill_limit(&machine->settings);

    return kv_machine_has(machine, KV_SINCE_KEPT_MESSAGES) && has_keys(machine, &cache)
               ? kv_min_u64(SPARE_KEPT_BYTES, above / 2)
               : 0;
}

static bool has_excess_topics(const struct kv_machine *machine)
{
    return machine->topics.spare_topics > 0 &&
           kv_tree_count(&machine->topics.names) > machine->settings.topics;
}

static bool must_drop_spare(const struct kv_machine *machine)
{
    const uint64_t bytes = machine->topics.spare_bytes;

    return bytes > 0 && (has_excess_topics(machine) ||
                         (bytes > spare_room(machine) && bytes > spare_kept(machine)));
}

static void drop_spare(struct kv_machine *machine)
{
    struct kv_topics *topics = &machine->topics;
    const uint64_t room = kv_max_u64(spare_room(machine), spare_kept(machine));
    const uint64_t before = topics->spare_bytes;

    for (size_t n = 0;
         n < SPARE_DROPS_MAX && (topics->spare_bytes > room || has_excess_topics(machine));) {
        n += kv_topics_drop_spare(topics, has_excess_topics(machine));
        kv_fiber_step();
    }
    machine->store.dropped_bytes += before - topics->spare_bytes;
}

/* ---------------------------------------------------------------- the moments */

bool kv_machine_must_evict(const struct kv_machine *machine)
{
    struct demand demand;

    return must_drop_spare(machine) || (has_cache(machine) && next_demand(machine, &demand));
}

void kv_machine_evict(struct kv_machine *machine)
{
    const uint64_t n_changes =
        kv_history_end_sequence(&machine->store.history) - machine->entry_sequence;
    const uint64_t evictions_before = machine->store.cache.evictions;
    struct demand demand;

    if (must_drop_spare(machine)) {
        drop_spare(machine);
    }
    if (!has_cache(machine)) {
        return;
    }
    machine->evictions_left = KV_EVICT_KEYS + 2 * n_changes;
    while (machine->evictions_left > 0 && next_demand(machine, &demand)) {
        const uint64_t evictions = machine->store.cache.evictions;

        KV_REACHED("evicted-after-entry");
        if (!evict(machine, demand) && machine->store.cache.evictions == evictions) {
            break;
        }
    }
    kv_machine_count_revision(machine);
    kv_changes_report(machine, NULL);
    /* The cache may have lost its last key. */
    if (machine->store.cache.evictions != evictions_before &&
        kv_machine_has(machine, KV_SINCE_KEPT_MESSAGES) && must_drop_spare(machine)) {
        drop_spare(machine);
    }
}

void kv_machine_evict_for_bytes(struct kv_machine *machine, uint64_t more, uint64_t most)
{
    const uint64_t limit = kv_settings_data_limit(&machine->settings);
    const uint64_t held = kv_machine_held_bytes(machine) + more;
    uint64_t needed, freed;

    if (held <= limit || limit == 0) {
        return;
    }
    needed = kv_min_u64(held - limit, most);
    if (has_cache(machine) &&
        evict(machine,
              (struct demand){.scope = kv_machine_cache_scope(machine), .amount = needed})) {
        KV_REACHED("evicted-in-command");
        return;
    }
    freed = held - kv_min_u64(held, kv_machine_held_bytes(machine) + more);
    kv_machine_evict_streams(machine, needed - kv_min_u64(needed, freed));
}

/* False: a quota stays exceeded. */
static bool evict_for_quotas(struct kv_machine *machine, const struct kv_store_point *since)
{
    struct kv_store *store = &machine->store;
    struct kv_quota_excess excess;
    struct demand demand;

    while (store->quotas.is_touched_over &&
           kv_quotas_exceeded(&store->quotas,
                              &store->history,
                              store->history.n_events - since->history.n_events,
                              &excess)) {
        if (!demand_of_quota(machine, excess.quota, excess.amount, &demand)) {
            return false;
        }
        KV_REACHED("evicted-for-quota");
        demand.amount = excess.growth < demand.amount ? excess.growth : demand.amount;
        if (!evict(machine, demand)) {
            return false;
        }
    }
    return true;
}

KV_INLINE void kv_machine_evict_for_changes(struct kv_machine *machine,
                                            const struct kv_store_point *since,
                                            uint64_t live_before)
{
    if ((has_cache(machine) ? evict_for_quotas(machine, since)
                            : machine->store.table_stream_bytes > 0) &&
        kv_machine_live_bytes(machine) > live_before) {
        kv_machine_evict_for_bytes(machine, 0, kv_machine_live_bytes(machine) - live_before);
    }
}
