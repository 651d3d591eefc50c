#include "server/machine/store/past/past.h"

#include "common/inline.h"
#include "server/machine/store/store.h"

enum { WORK_PER_ENTRY = 4096, BUSY_EVENT_BYTES = 192 };

void kv_past_init(struct kv_past *past, struct kv_slabs *slabs, struct kv_copies *copies)
{
    *past = (struct kv_past){.short_bytes_min = KV_SHORT_HISTORY_BYTES_MIN,
                             .work_per_entry = WORK_PER_ENTRY};
    kv_archive_init(&past->archive, slabs, copies);
    kv_zones_init(&past->zones);
    kv_patterns_init(&past->patterns);
}

void kv_past_deinit(struct kv_past *past)
{
    kv_archive_deinit(&past->archive);
    kv_zones_deinit(&past->zones);
    kv_patterns_deinit(&past->patterns);
}

void kv_past_use_patterns(struct kv_store *store)
{
    struct kv_past *past = &store->past;

    past->patterns.revision = store->history.base_revision;
    past->unmarked_revision = past->departed_revision = store->revision;
    /* The history may have departures, and any number of quiet events. */
    if (store->revision > store->history.base_revision) {
        past->patterns.has_news = true;
        past->quiet.new_bytes = UINT32_MAX;
    }
}

void kv_past_count_short(struct kv_store *store, const struct kv_record *record)
{
    struct kv_past *past = &store->past;
    const uint64_t element_bytes = past->element_bytes;

    past->element_bytes = 0;
    if (!kv_patterns_count(&past->patterns,
                           kv_record_key(record),
                           BUSY_EVENT_BYTES + record->value_size + element_bytes) &&
        kv_patterns_are_used(&past->patterns)) {
        past->quiet.new_bytes += kv_archived_cost(record, record->older) + element_bytes;
        store->history.has_new_quiet = true;
    }
}

void kv_past_hold(struct kv_store *store, struct kv_lasting_hold hold, int64_t now_ms)
{
    const int64_t base = store->history.base_revision;
    const int64_t held = kv_holds_lowest(&store->past.holds, now_ms, base);

    hold.first = held < hold.first ? held : hold.first;
    kv_lasting_holds_add(&store->past.lasting, hold, now_ms, base);
}

static int64_t clamp(int64_t revision, int64_t low, int64_t high)
{
    return revision < low ? low : revision > high ? high : revision;
}

/* Returns the newest revision at which the span may have lost an event, held between `low` and
 * `high`. Such an event has stamped a zone, and has matched a pattern. */
static int64_t floor_between(const struct kv_store *store,
                             const struct kv_key_span *span,
                             int64_t low,
                             int64_t high)
{
    if (low < high) {
        high = clamp(kv_zones_sum(&store->past.zones, span).revision, low, high);
    }
    return low < high ? clamp(kv_patterns_sum(&store->past.patterns, span).lost_revision, low, high)
                      : high;
}

int64_t kv_past_floor(const struct kv_store *store, const struct kv_key_span *span)
{
    return floor_between(store, span, kv_store_long_oldest(store), store->history.oldest_revision);
}

int64_t kv_past_base(const struct kv_store *store, const struct kv_key_span *span)
{
    return floor_between(store, span, kv_store_long_base(store), store->history.base_revision);
}

bool kv_past_is_open(const struct kv_store *store, const struct kv_key_span *span)
{
    return store->past.has_classes && kv_zones_sum(&store->past.zones, span).has_open;
}

bool kv_past_is_busy(const struct kv_store *store, const struct kv_key_span *span)
{
    return kv_past_is_open(store, span) &&
           kv_patterns_sum(&store->past.patterns, span).busy_revision >
               store->history.base_revision;
}

/* The Redis, Memcached and DynamoDB APIs go on without history. */
void kv_past_need(struct kv_store *store, const struct kv_key_span *span, int64_t revision)
{
    if (store->is_read && !kv_writer_is_short(store->writer) &&
        revision >= store->history.base_revision && kv_past_is_open(store, span)) {
        kv_past_keep_lowest(&store->past, revision);
    }
}

const char *kv_past_advice(const struct kv_store *store, int64_t floor)
{
    return store->past.has_classes && floor > kv_store_long_oldest(store)
               ? "; Redis, Memcached or DynamoDB clients write much here, so the history is short: "
                 "name other keys, protect them, or see the settings short-history and "
                 "history-bytes"
               : "";
}

KV_APART int kv_past_check(struct kv_store *store,
                           const struct kv_key_span *span,
                           int64_t revision,
                           struct kv_refusal *refusal)
{
    int64_t floor;

    if (revision <= 0 || revision > store->revision) {
        return kv_store_check_revision(store, revision, refusal);
    }
    floor = kv_past_floor(store, span);
    if (kv_store_is_compacted(store, revision, floor)) {
        return kv_store_refuse_compacted(store, revision, floor, refusal);
    }
    kv_past_need(store, span, revision);
    return 0;
}

const struct kv_record *
kv_past_older(struct kv_store *store, const struct kv_record *record, int64_t floor)
{
    const int64_t oldest = store->history.oldest_revision;
    const struct kv_archive *archive = &store->past.archive;
    const struct kv_record *older;

    if (record->mod_revision > oldest) {
        older = kv_record_older(record, &store->copies);
    } else {
        const struct kv_record *event = kv_archive_next(archive, record, record->mod_revision - 1);

        older = event ? event->older : NULL;
    }
    /* A tombstone that has left the history may be freed. The archive has its event. */
    if (floor == oldest || (older && (!older->tombstone || older->mod_revision > oldest))) {
        return older;
    }
    older = kv_archive_last(archive, record, record->mod_revision - 1);
    return older && older->tombstone && older->mod_revision > floor ? older : NULL;
}

int64_t kv_past_date_of(const struct kv_store *store, int64_t revision)
{
    const bool is_archived = revision <= store->history.oldest_revision;

    return kv_history_date_of(is_archived ? &store->past.archive.events : &store->history,
                              revision);
}

bool kv_past_revision_at(const struct kv_store *store,
                         int64_t unix_ms,
                         struct kv_history_mark *ret_mark)
{
    const int64_t undated_ms = store->past.undated_until_ms;

    return kv_history_mark_by(&store->history, unix_ms, undated_ms, ret_mark) ||
           (kv_archive_is_used(&store->past.archive) &&
            kv_history_mark_by(&store->past.archive.events, unix_ms, undated_ms, ret_mark));
}

void kv_past_compact(struct kv_store *store, int64_t revision, bool keeps_oldest)
{
    struct kv_archive *archive = &store->past.archive;

    if (revision > store->history.oldest_revision) {
        kv_archive_abandon(archive);
    } else if (kv_archive_is_used(archive)) {
        kv_history_compact(&archive->events, revision, keeps_oldest);
    }
    kv_history_compact(&store->history, revision, keeps_oldest);
}
