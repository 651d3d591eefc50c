/* The reports of reads that keep keys in the cache: how a node gets one, and how it is applied. */
#include "server/machine/commands/cluster/cache.h"

#include "common/fiber.h"
#include "common/reached.h"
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
int kv_run_cache_use(struct kv_machine *machine,
                     const Kv__Request *request,
                     struct kv_answer *answer)
{
    const Kv__CacheUse *command = request->cache_use;
    const struct kv_cache_scope scope = kv_machine_cache_scope(machine);
    struct kv_store *store = &machine->store;

    (void)answer;
    for (size_t i = 0; i < command->n_keys && kv_cache_exists(&scope); i++) {
        const struct kv_slice key = kv_slice_of_proto(command->keys[i]);
        const struct kv_record *record = kv_store_peek(store, key);

        if (record && kv_cache_has(&scope, record)) {
            KV_REACHED("cache-key-used");
            kv_cache_use(&store->cache, key, store->revision);
        }
        store->work++;
        kv_fiber_step();
    }
    return 0;
}

struct kv_cache_scope kv_cache_read_scope(const struct kv_machine *machine,
                                          const Kv__Request *request)
{
    const bool has_limit =
        kv_settings_data_limit(&machine->settings) != 0 || machine->store.quotas.n > 0;
    /* Other writes that read a key change it, which is a use by itself. */
    const bool reads = machine->reading || request->command_case == KV__REQUEST__COMMAND_TXN ||
                       request->command_case == KV__REQUEST__COMMAND_SCRIPT ||
                       request->command_case == KV__REQUEST__COMMAND_EXPIRE;

    return machine->is_asked && has_limit && reads ? kv_machine_cache_scope(machine)
                                                   : (struct kv_cache_scope){0};
}

void kv_cache_note_range(struct kv_machine *machine, const Kv__Range *range)
{
    const struct kv_slice key = kv_slice_of_proto(range->range->start);
    const struct kv_cache_scope *scope = &machine->store.cache.read_scope;
    const struct kv_record *record;

    /* With permitted_only the user may lack the right to the key. */
    if (!kv_cache_exists(scope) || range->at_revision != 0 || range->permitted_only ||
        range->range->special != KV__KEY_RANGE__SPECIAL__NONE || range->range->end.len > 0 ||
        (scope->policy == KV_EVICTION_NONE && !kv_slice_has_prefix(key, scope->prefix))) {
        return;
    }
    record = kv_store_peek(&machine->store, key);
    if (record) {
        kv_cache_note_read(&machine->store, record);
    }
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

    return (store->quotas.n > 0 ||
            kv_machine_held_bytes(machine) > kv_settings_data_limit(settings) / 2) &&
           store->revision - reported_revision >= kv_cache_stale_age(store, &scope);
}

void kv_machine_take_cache_reads(struct kv_machine *machine, Kv__CacheUse *ret_report)
{
    kv_cache_take_reads(&machine->store.cache, ret_report);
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
