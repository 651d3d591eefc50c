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
    const struct kv_slice prefix = kv_settings_cache_prefix(&machine->settings);
    struct kv_store *store = &machine->store;

    (void)answer;
    for (size_t i = 0; i < command->n_keys && prefix.size > 0; i++) {
        const struct kv_slice key = kv_slice_of_proto(command->keys[i]);

        if (kv_slice_has_prefix(key, prefix) && kv_store_peek(store, key)) {
            KV_REACHED("cache-key-used");
            kv_cache_use(&store->cache, key, store->revision);
        }
        store->work++;
        kv_fiber_step();
    }
    return 0;
}

struct kv_slice kv_cache_read_prefix(const struct kv_machine *machine, const Kv__Request *request)
{
    const bool has_limit =
        kv_settings_data_limit(&machine->settings) != 0 || machine->store.quotas.n > 0;
    /* Other writes that read a key change it, which is a use by itself. */
    const bool reads = machine->reading || request->command_case == KV__REQUEST__COMMAND_TXN ||
                       request->command_case == KV__REQUEST__COMMAND_SCRIPT ||
                       request->command_case == KV__REQUEST__COMMAND_EXPIRE;

    return machine->is_asked && has_limit && reads ? kv_settings_cache_prefix(&machine->settings)
                                                   : kv_slice_of(NULL, 0);
}

void kv_cache_note_range(struct kv_machine *machine, const Kv__Range *range)
{
    const struct kv_slice key = kv_slice_of_proto(range->range->start);
    const struct kv_slice prefix = machine->store.cache.read_prefix;
    const struct kv_record *record;

    /* With permitted_only the user may lack the right to the key. */
    if (prefix.size == 0 || range->at_revision != 0 || range->permitted_only ||
        range->range->special != KV__KEY_RANGE__SPECIAL__NONE || range->range->end.len > 0 ||
        !kv_slice_has_prefix(key, prefix)) {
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
    struct kv_store *store = &machine->store;

    return (store->quotas.n > 0 ||
            kv_machine_held_bytes(machine) > kv_settings_data_limit(settings) / 2) &&
           store->revision - reported_revision >=
               kv_cache_stale_age(store, kv_settings_cache_prefix(settings));
}

void kv_machine_take_cache_reads(struct kv_machine *machine, Kv__CacheUse *ret_report)
{
    kv_cache_take_reads(&machine->store.cache, ret_report);
}

/* Three samples of so many keys take about 0.1 ms. */
enum { WEIGHED_KEYS = 128 };

/* Extrapolates from evenly spaced keys among `count` keys, beginning at the rank `first`. */
static uint64_t weigh(const struct kv_tree *tree, uint64_t first, uint64_t count)
{
    const uint64_t n = count < WEIGHED_KEYS ? count : WEIGHED_KEYS;
    uint64_t bytes = 0;

    for (uint64_t i = 0; i < n; i++) {
        const struct kv_record *record = kv_tree_nth(tree, first + count * i / n);

        bytes += kv_record_cost(record) + (record->is_large ? kv_record_large(record).bytes : 0);
    }
    return n == count ? bytes : bytes / n * count;
}

uint64_t kv_machine_estimate_cache_bytes(const struct kv_machine *machine)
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
    cache = weigh(tree, first, count);
    if (count <= WEIGHED_KEYS) {
        return cache;
    }
    /* A sample misses rare large values, so what the other keys leave is a second estimate. */
    others = weigh(tree, 0, first) + machine->topics.bytes +
             weigh(tree, first + count, kv_tree_count(tree) - first - count);
    if (cache + others < live) {
        return live - others;
    }
    return cache < live ? cache : live;
}
