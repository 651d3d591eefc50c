/* The items of the cache (store/cache/cache.h): how a view writes them, and how they are loaded. */
#include "server/machine/snapshot/load_internal.h"
#include "server/machine/snapshot/write_internal.h"

enum { IDLE_MARK_BYTES = 16 };
static_assert(KV_IDLE_MARKS_MAX * IDLE_MARK_BYTES <= sizeof((struct item *)nullptr)->cache);

static bool evicted_item(const struct kv_machine_view *view, struct item *item)
{
    item->kind = KV_ITEM_EVICTED;
    put_fixed(item, view->evictions);
    return view->at == 0 && view->evictions > 0;
}

static bool use_item(const struct kv_machine_view *view, struct item *item)
{
    const struct kv_record *use = kv_tree_cursor_get(&view->cursor);

    if (!use) {
        return false;
    }
    item->kind = KV_ITEM_USE;
    item->key = kv_record_key(use);
    item->value = kv_record_value(use);
    put_fixed(item, (uint64_t)use->mod_revision);
    return true;
}

static bool idle_marks_item(const struct kv_machine_view *view, struct item *item)
{
    const struct kv_idle_marks *marks = &view->idle_marks;

    for (size_t i = 0; i < marks->n; i++) {
        kv_put_u64(item->cache + i * IDLE_MARK_BYTES, (uint64_t)marks->all[i].revision);
        kv_put_u64(item->cache + i * IDLE_MARK_BYTES + 8, (uint64_t)marks->all[i].idle_from_ms);
    }
    item->kind = KV_ITEM_IDLE_MARKS;
    item->value = kv_slice_of(item->cache, marks->n * IDLE_MARK_BYTES);
    return view->at == 0 && marks->n > 0;
}

static bool frequencies_item(const struct kv_machine_view *view, struct item *item)
{
    if (view->at == view->frequencies.n_pages) {
        return false;
    }
    kv_frequencies_write_page(&view->frequencies, view->at, item->cache);
    item->kind = KV_ITEM_FREQUENCIES;
    item->value = kv_slice_of(item->cache, KV_FREQUENCY_PAGE_BYTES);
    put_fixed(item, view->frequencies.n_uses);
    return true;
}

bool kv_view_cache_item(const struct kv_machine_view *view, struct item *item)
{
    switch (view->step) {
    case STEP_EVICTED:
        return evicted_item(view, item);
    case STEP_USES:
        return use_item(view, item);
    case STEP_IDLE_MARKS:
        return idle_marks_item(view, item);
    default:
        return frequencies_item(view, item);
    }
}

/* ---------------------------------------------------------------- loading */

static bool load_evicted(struct kv_cache *cache, const struct kv_item *item)
{
    if (cache->evictions != 0 || item->key.size + item->value.size > 0) {
        return false;
    }
    cache->evictions = kv_item_number(item, 0);
    return cache->evictions != 0;
}

static bool load_use(struct kv_machine_loader *loader, const struct kv_item *item)
{
    struct kv_store *store = &loader->machine->store;
    const struct kv_record *record = kv_store_peek(store, item->key);
    const uint64_t revision = kv_item_number(item, 0);
    const int64_t idle_from_ms = item->value.size == 8 ? (int64_t)kv_get_u64(item->value.data) : 0;

    if (!record || (item->value.size > 0 && idle_from_ms <= 0) ||
        revision < (uint64_t)record->mod_revision || revision > (uint64_t)store->revision) {
        return false;
    }
    kv_cache_use(&store->cache, item->key, (struct kv_cache_use){(int64_t)revision, idle_from_ms});
    kv_loader_pack(loader);
    return true;
}

static bool load_idle_marks(struct kv_store *store, const struct kv_item *item)
{
    struct kv_idle_marks *marks = &store->cache.idle_marks;
    const size_t n = item->value.size / IDLE_MARK_BYTES;

    if (marks->n > 0 || n == 0 || n > KV_IDLE_MARKS_MAX || item->key.size > 0 ||
        item->value.size % IDLE_MARK_BYTES != 0) {
        return false;
    }
    for (const uint8_t *p = item->value.data; marks->n < n; p += IDLE_MARK_BYTES) {
        marks->all[marks->n++] =
            (struct kv_idle_mark){(int64_t)kv_get_u64(p), (int64_t)kv_get_u64(p + 8)};
    }
    return kv_idle_marks_are_sound(marks) && marks->all[n - 1].revision <= store->revision;
}

/* The last item of the snapshot checks the whole table. */
static bool load_frequencies(struct kv_frequencies *table, const struct kv_item *item)
{
    if (table->n_pages == KV_FREQUENCY_PAGES_MAX || item->key.size > 0 ||
        item->value.size != KV_FREQUENCY_PAGE_BYTES) {
        return false;
    }
    kv_frequencies_append_page(table, item->value.data);
    table->n_uses = kv_item_number(item, 0);
    return true;
}

int kv_loader_cache(struct kv_machine_loader *loader,
                    const struct kv_item *item,
                    struct kv_error *ret_error)
{
    struct kv_store *store = &loader->machine->store;
    const char *fault = nullptr;

    if (item->kind == KV_ITEM_EVICTED && !load_evicted(&store->cache, item)) {
        fault = "the count of evictions is damaged";
    } else if (item->kind == KV_ITEM_USE && !load_use(loader, item)) {
        fault = "a read of a key that was not there at its revision";
    } else if (item->kind == KV_ITEM_IDLE_MARKS && !load_idle_marks(store, item)) {
        fault = "the marks of idle times are damaged";
    } else if (item->kind == KV_ITEM_FREQUENCIES &&
               !load_frequencies(&store->cache.frequencies, item)) {
        fault = "a page of frequencies is damaged";
    }
    return fault ? kv_loader_refuse(loader, KV_CORRUPT, ret_error, "%s", fault) : 0;
}
