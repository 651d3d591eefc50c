/* The `older` of a copy is its series, also for the first row: a pin that may read that row may not
 * always read the series' own `older` (M11). Version numbers tell the rows. */
#include "server/machine/store/pack/series.h"

#include <string.h>

/* Between the key and the pack, which is aligned. */
static size_t gap_after(struct kv_slice key)
{
    return (8 - (offsetof(struct kv_record, bytes) + key.size) % 8) % 8;
}

static const struct kv_table *pack_of(const struct kv_record *series)
{
    return (const void *)(kv_record_value(series).data + gap_after(kv_record_key(series)));
}

struct kv_record *kv_series_new(struct kv_record *const *versions, size_t n, struct kv_slabs *slabs)
{
    const struct kv_slice key = kv_record_key(versions[0]);
    struct kv_table *pack = kv_pack_new(versions, n, slabs);
    struct kv_record *series = kv_record_new(slabs, key, gap_after(key) + pack->size);

    series->type = KV_RECORD_SERIES;
    series->older = versions[0]->older;
    series->mod_revision = versions[0]->mod_revision;
    series->version = versions[0]->version;
    memcpy(series->bytes + key.size + gap_after(key), pack, pack->size);
    kv_table_release(pack, slabs);
    return series;
}

struct kv_record *kv_series_copy(struct kv_record *series, size_t row, struct kv_copies *copies)
{
    struct kv_record *copy = kv_pack_copy(pack_of(series), row, copies);

    copy->older = series;
    return copy;
}

int64_t kv_series_mod_revision(const struct kv_record *series, size_t row)
{
    return kv_pack_mod_revision(pack_of(series), row);
}

/* The record's `older` is a series. */
static size_t rows_before(const struct kv_record *record)
{
    return (size_t)record->version - record->older->version;
}

struct kv_record *kv_record_older(const struct kv_record *record, struct kv_copies *copies)
{
    struct kv_record *older = record->older;

    if (!kv_is_series(older)) {
        return older;
    }
    return rows_before(record) > 0 ? kv_series_copy(older, rows_before(record) - 1, copies)
                                   : older->older;
}

const struct kv_record *kv_record_step_back(const struct kv_record *record,
                                            int64_t revision,
                                            struct kv_copies *copies,
                                            uint64_t *n_passed)
{
    struct kv_record *older = record->older;
    size_t row = 0;

    if (!kv_is_series(older)) {
        *n_passed += 1;
        return older;
    }
    if (older->mod_revision > revision) {
        *n_passed += rows_before(record) + 1;
        return older->older;
    }
    for (size_t left = rows_before(record); left > 1; left -= left / 2) {
        row += kv_series_mod_revision(older, row + left / 2) <= revision ? left / 2 : 0;
    }
    *n_passed += rows_before(record) - row;
    return kv_series_copy(older, row, copies);
}

const struct kv_record *
kv_record_at(const struct kv_record *newest, int64_t revision, struct kv_copies *copies)
{
    const struct kv_record *record = newest;
    uint64_t n_passed = 0;

    while (record && record->mod_revision > revision) {
        record = kv_record_step_back(record, revision, copies, &n_passed);
    }
    return record && !record->tombstone ? record : NULL;
}

struct kv_record *kv_record_first_after(struct kv_record *newest, int64_t revision)
{
    struct kv_record *record = newest;

    while (record->older && record->older->mod_revision > revision) {
        record = record->older;
    }
    return record;
}
