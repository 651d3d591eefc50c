/* The reports of reads that keep keys in the cache: how a node gets one, and how it is applied. */
#include "server/machine/commands/cluster/cache.h"

#include "common/fiber.h"
#include "common/math/min_max.h"
#include "common/reached.h"
#include "proto/needs.h"
#include "server/machine/commands/command.h"

int kv_validate_cache_use(const Kv__Request *request,
                          const struct kv_machine_settings *settings,
                          struct kv_error *ret_error)
{
    const Kv__CacheUse *command = request->cache_use;
    int status = 0;

    if (command->n_keys > KV_CACHE_USES_MAX) {
        return kv_error_set(
            ret_error, KV_TOO_LARGE, "a report has at most %u keys", KV_CACHE_USES_MAX);
    }
    for (size_t i = 0; i < command->n_keys && status == 0; i++) {
        status = kv_check_key(command->keys[i], settings, ret_error);
    }
    return status;
}

/* A key may have been deleted since it was read, or the prefix may have changed. */
static void
record_read(struct kv_machine *machine, const struct kv_cache_scope *scope, struct kv_slice key)
{
    struct kv_store *store = &machine->store;
    const struct kv_record *record = kv_store_peek(store, key);
    const int64_t idle_from_ms = machine->cluster_time_ms + kv_cache_idle_delay_ms(store);

    if (record && kv_cache_has(scope, record)) {
        KV_REACHED("cache-key-used");
        kv_cache_use(&store->cache,
                     key,
                     (struct kv_cache_use){store->revision,
                                           store->cache.idle_marks.n > 0 ? idle_from_ms : 0});
    }
}

int kv_run_cache_use(struct kv_machine *machine,
                     const Kv__Request *request,
                     struct kv_answer *answer)
{
    const Kv__CacheUse *command = request->cache_use;
    const struct kv_cache_scope scope = kv_machine_cache_scope(machine);
    struct kv_store *store = &machine->store;

    (void)answer;
    if (command->is_incomplete) {
        kv_cache_restart_idle_times(&store->cache);
    }
    for (size_t i = 0; i < command->n_keys && kv_cache_exists(&scope); i++) {
        const struct kv_slice key = kv_slice_of_proto(command->keys[i]);

        if (kv_cache_is_lfu(&store->cache)) {
            KV_REACHED("cache-use-counted");
            kv_frequencies_raise(&store->cache.frequencies, kv_frequency_hash(key));
        } else {
            record_read(machine, &scope, key);
        }
        store->work++;
        kv_fiber_step();
    }
    return 0;
}

void kv_cache_end_entry(struct kv_machine *machine)
{
    if (kv_machine_has(machine, KV_SINCE_KEY_USES)) {
        const struct kv_cache_scope scope = kv_machine_cache_scope(machine);

        kv_cache_follow_policy(&machine->store, &scope, machine->cluster_time_ms);
    }
}

/* ---------------------------------------------------------------- the reads of this node */

/* Tells whether a policy is in force. */
static bool records_all_reads(const struct kv_cache *cache)
{
    return cache->idle_marks.n > 0 || kv_cache_is_lfu(cache);
}

/* Without a policy, only eviction needs the reads. */
static bool may_evict_read_keys(const struct kv_machine *machine, const Kv__Request *request)
{
    const bool has_limit =
        kv_settings_data_limit(&machine->settings) != 0 || machine->store.quotas.n > 0;

    /* Most other writes that read a key change it, which is a use by itself. */
    return has_limit && (machine->reading || request->command_case == KV__REQUEST__COMMAND_TXN ||
                         request->command_case == KV__REQUEST__COMMAND_SCRIPT ||
                         request->command_case == KV__REQUEST__COMMAND_EXPIRE);
}

void kv_cache_begin_command(struct kv_machine *machine, const Kv__Request *request)
{
    struct kv_cache *cache = &machine->store.cache;

    if (!machine->is_asked) {
        return;
    }
    if (records_all_reads(cache)) {
        cache->now_ms =
            (int64_t)kv_max_u64((uint64_t)cache->now_ms, (uint64_t)kv_present_ms(machine));
        cache->read_scope = kv_machine_cache_scope(machine);
        cache->n_earlier_notes = kv_cache_count_notes(cache);
    } else if (may_evict_read_keys(machine, request)) {
        cache->read_scope = kv_machine_cache_scope(machine);
    }
}

void kv_cache_end_command(struct kv_machine *machine)
{
    struct kv_cache *cache = &machine->store.cache;

    if (machine->store.changed && kv_cache_exists(&cache->read_scope) && records_all_reads(cache) &&
        kv_cache_count_notes(cache) > cache->n_earlier_notes) {
        kv_cache_drop_changed_notes(&machine->store, cache->n_earlier_notes);
    }
    cache->read_scope = (struct kv_cache_scope){0};
}

static bool is_one_present_key(const Kv__Range *range)
{
    /* With permitted_only the user may lack the right to the key. */
    return range->at_revision == 0 && !range->permitted_only &&
           range->range->special == KV__KEY_RANGE__SPECIAL__NONE && range->range->end.len == 0;
}

void kv_cache_note_range(struct kv_machine *machine, const Kv__Range *range)
{
    const struct kv_slice key = kv_slice_of_proto(range->range->start);
    const struct kv_cache_scope *scope = &machine->store.cache.read_scope;
    const struct kv_record *record;

    if (!kv_cache_exists(scope) || !is_one_present_key(range) ||
        (scope->policy == KV_EVICTION_NONE && !kv_slice_has_prefix(key, scope->prefix))) {
        return;
    }
    record = kv_store_peek(&machine->store, key);
    if (record) {
        kv_cache_note_read(&machine->store, record);
    }
}

Kv__KeyUse *kv_cache_describe_use(struct kv_machine *machine, const Kv__Range *range)
{
    const struct kv_slice key = kv_slice_of_proto(range->range->start);
    const struct kv_cache_scope scope = kv_machine_cache_scope(machine);
    const struct kv_cache *cache = &machine->store.cache;
    const struct kv_record *record =
        is_one_present_key(range) ? kv_store_peek(&machine->store, key) : NULL;
    /* The answer to a command of the log must not depend on this node's notes. */
    const bool is_local = machine->reading || machine->dry != KV_DRY_OFF;
    Kv__KeyUse *use;

    if (!record) {
        return NULL;
    }
    use = kv_reply_alloc(machine, sizeof *use);
    kv__key_use__init(use);
    use->has_frequency = kv_eviction_is_lfu(scope.policy);
    if (!records_all_reads(cache) || !kv_cache_has(&scope, record)) {
        return use;
    }
    if (kv_cache_is_lfu(cache)) {
        const uint64_t hash = kv_frequency_hash(key);

        use->frequency = is_local ? kv_cache_noted_level(cache, hash)
                                  : kv_frequencies_level(&cache->frequencies, hash);
    } else if (!is_local || !kv_cache_may_lack_read(cache, record)) {
        use->idle_ms = kv_less_u64((uint64_t)kv_present_ms(machine),
                                   (uint64_t)kv_cache_find_use(cache, record).idle_from_ms);
    }
    return use;
}

struct named_keys {
    struct kv_store *store;
    size_t n;
};

static int note_named_key(void *arg, const struct kv_need *need)
{
    struct named_keys *named = arg;
    const size_t mark = kv_copies_mark(&named->store->copies);
    const struct kv_record *record =
        need->kind == KV_NEED_KEY ? kv_store_peek(named->store, need->name) : NULL;

    if (record) {
        kv_cache_note_read(named->store, record);
    }
    kv_copies_rewind(&named->store->copies, mark);
    return ++named->n > KV_CACHE_USES_MAX;
}

void kv_cache_note_named_keys(struct kv_machine *machine, const Kv__Request *request)
{
    struct kv_cache *cache = &machine->store.cache;
    struct named_keys named = {.store = &machine->store};

    if (records_all_reads(cache)) {
        cache->now_ms =
            (int64_t)kv_max_u64((uint64_t)cache->now_ms, (uint64_t)kv_present_ms(machine));
        cache->read_scope = kv_machine_cache_scope(machine);
        cache->has_all_reads &= kv_command_needs(request, note_named_key, &named) == 0;
        cache->read_scope = (struct kv_cache_scope){0};
    }
}

/* The depth of transactions is validated. */
static bool may_read_unnamed_keys(const Kv__Request *request)
{
    bool may = request->command_case == KV__REQUEST__COMMAND_SCRIPT ||
               (request->command_case == KV__REQUEST__COMMAND_SORT &&
                (request->sort->by.len > 0 || request->sort->n_get > 0));

    if (request->command_case == KV__REQUEST__COMMAND_TXN) {
        for (size_t i = 0; i < request->txn->n_then && !may; i++) {
            may = may_read_unnamed_keys(request->txn->then[i]);
        }
        for (size_t i = 0; i < request->txn->n_otherwise && !may; i++) {
            may = may_read_unnamed_keys(request->txn->otherwise[i]);
        }
    }
    return may;
}

void kv_machine_note_long_read(struct kv_machine *machine,
                               const Kv__Request *request,
                               bool had_trial)
{
    struct kv_cache *cache = &machine->store.cache;

    /* LFU would count the keys of the trial twice. */
    if (!kv_cache_is_lfu(cache) || !had_trial) {
        kv_cache_note_named_keys(machine, request);
    }
    if (cache->idle_marks.n > 0 && may_read_unnamed_keys(request)) {
        cache->has_all_reads = false;
    }
}

bool kv_machine_records_idle_times(const struct kv_machine *machine)
{
    return machine->store.cache.idle_marks.n > 0;
}

void kv_machine_set_cache_time(struct kv_machine *machine, int64_t cluster_time_ms)
{
    machine->store.cache.now_ms = cluster_time_ms;
}

bool kv_machine_has_cache_reads(const struct kv_machine *machine)
{
    return kv_cache_has_reads(&machine->store.cache);
}

bool kv_machine_cache_reads_are_urgent(struct kv_machine *machine, int64_t reported_revision)
{
    const struct kv_machine_settings *settings = &machine->settings;
    const struct kv_cache_scope scope = kv_machine_cache_scope(machine);
    struct kv_store *store = &machine->store;

    if (records_all_reads(&store->cache) && kv_cache_report_is_half_full(&store->cache)) {
        return true;
    }
    return (store->quotas.n > 0 ||
            kv_machine_held_bytes(machine) > kv_settings_data_limit(settings) / 2) &&
           store->revision - reported_revision >= kv_cache_stale_age(store, &scope);
}

void kv_machine_take_cache_reads(struct kv_machine *machine, Kv__CacheUse *ret_report)
{
    kv_cache_take_reads(&machine->store.cache, ret_report);
}

void kv_machine_end_cache_report(struct kv_machine *machine, bool is_applied)
{
    kv_cache_end_report(&machine->store.cache, is_applied);
}

/* ---------------------------------------------------------------- the size */

bool kv_machine_is_full_cache(const struct kv_machine *machine)
{
    const struct kv_store *store = &machine->store;
    const struct kv_cache_scope scope = kv_machine_cache_scope(machine);
    const uint64_t limit = kv_settings_data_limit(&machine->settings);
    struct kv_cache_pools pools;

    if (store->cache.evictions == 0 || limit == 0 ||
        kv_machine_held_bytes(machine) < limit / 4 * 3) {
        return false;
    }
    kv_cache_find_pools(store, &scope, &pools);
    return pools.n_cached > kv_tree_count(&store->tree) / 2;
}

/* Three samples of so many keys take about 0.1 ms. */
enum { WEIGHED_KEYS = 128 };

/* Extrapolates from evenly spaced keys among `count` keys, beginning at the rank `first`. */
static uint64_t weigh(const struct kv_machine *machine, uint64_t first, uint64_t count)
{
    const uint64_t n = count < WEIGHED_KEYS ? count : WEIGHED_KEYS;
    uint64_t bytes = 0;

    for (uint64_t i = 0; i < n; i++) {
        const struct kv_record *record = kv_tree_nth(&machine->store.tree, first + count * i / n);

        bytes += kv_machine_key_bytes(machine, record);
    }
    return n == count ? bytes : bytes / n * count;
}

static uint64_t weigh_prefix(const struct kv_machine *machine)
{
    const struct kv_slice prefix = kv_settings_cache_prefix(&machine->settings);
    const struct kv_tree *tree = &machine->store.tree;
    const uint64_t live = kv_machine_live_bytes(machine);
    uint64_t first;
    const uint64_t count = prefix.size > 0 ? kv_cache_count(&machine->store, prefix, &first) : 0;
    uint64_t cache, others;

    if (count == 0) {
        return 0;
    }
    cache = weigh(machine, first, count);
    if (count <= WEIGHED_KEYS) {
        return cache;
    }
    /* A sample misses rare large values, so what the other keys leave is a second estimate. It is
     * exact if they are few. */
    others = weigh(machine, 0, first) + kv_topics_data_bytes(&machine->topics) +
             weigh(machine, first + count, kv_tree_count(tree) - first - count);
    if (cache + others < live || (others <= live && kv_tree_count(tree) - count <= WEIGHED_KEYS)) {
        return live - others;
    }
    return cache < live ? cache : live;
}

uint64_t kv_machine_estimate_cache_bytes(const struct kv_machine *machine)
{
    const struct kv_cache_scope scope = kv_machine_cache_scope(machine);
    const uint64_t live = kv_machine_live_bytes(machine);
    uint64_t bytes = 0;
    struct kv_cache_pools pools;

    kv_cache_find_pools(&machine->store, &scope, &pools);
    for (const struct kv_cache_pool *pool = pools.all; pool < pools.all + pools.n; pool++) {
        const bool is_plain = pool->kind == KV_POOL_PREFIX && pool->n_cached == pool->count;

        bytes += is_plain ? weigh_prefix(machine) : 0;
        for (uint64_t i = 0; i < WEIGHED_KEYS && !is_plain; i++) {
            const struct kv_record *record =
                kv_cache_nth(&machine->store, &scope, pool, pool->count * i / WEIGHED_KEYS);

            bytes +=
                record ? kv_machine_key_bytes(machine, record) * pool->count / WEIGHED_KEYS : 0;
        }
    }
    return (bytes < live ? bytes : live) + machine->topics.spare_bytes;
}
