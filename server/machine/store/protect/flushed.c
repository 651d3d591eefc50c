#include "server/machine/store/protect/flushed.h"

#include "common/assert.h"
#include "common/inline.h"

#include <string.h>
#include <xxhash.h>

void kv_flushed_deinit(struct kv_flushed *flushed)
{
    while (flushed->n > 0) {
        kv_flushed_remove(flushed, flushed->n - 1);
    }
}

static void set_bound(struct kv_buf *bound, struct kv_slice key)
{
    kv_buf_clear(bound);
    if (key.size > 0 && kv_buf_append(bound, key.data, key.size) != 0) {
        kv_out_of_memory("the range of a flush");
    }
}

void kv_flushed_add(struct kv_flushed *flushed,
                    int64_t revision,
                    struct kv_slice start,
                    struct kv_slice end)
{
    struct kv_flushed_range *range = &flushed->all[flushed->n];

    KV_ASSERT(flushed->n < KV_FLUSHED_RANGES_MAX);
    flushed->n++;
    range->revision = revision;
    kv_buf_init(&range->start, UINT16_MAX);
    kv_buf_init(&range->end, UINT16_MAX);
    set_bound(&range->start, start);
    set_bound(&range->end, end);
}

void kv_flushed_remove(struct kv_flushed *flushed, size_t index)
{
    struct kv_flushed_range *range = &flushed->all[index];

    KV_ASSERT(index < flushed->n);
    kv_buf_deinit(&range->start);
    kv_buf_deinit(&range->end);
    memmove(range, range + 1, (--flushed->n - index) * sizeof *range);
}

void kv_flushed_advance(struct kv_flushed_range *range, struct kv_slice start)
{
    KV_ASSERT(kv_slice_compare(start, kv_buf_slice(&range->start)) >= 0);
    set_bound(&range->start, start);
}

KV_APART bool kv_flushed_has(const struct kv_flushed *flushed,
                             const struct kv_protected *protected,
                             const struct kv_record *record)
{
    const struct kv_slice key = kv_record_key(record);

    for (size_t i = 0; i < flushed->n; i++) {
        const struct kv_flushed_range *range = &flushed->all[i];

        if (record->mod_revision <= range->revision &&
            kv_slice_compare(key, kv_buf_slice(&range->start)) >= 0 &&
            (range->end.size == 0 || kv_slice_compare(key, kv_buf_slice(&range->end)) < 0)) {
            return !kv_protected_has(protected, key);
        }
    }
    return false;
}

uint64_t kv_flushed_hash(const struct kv_flushed *flushed)
{
    uint64_t hash = 0;

    for (size_t i = 0; i < flushed->n; i++) {
        const struct kv_flushed_range *range = &flushed->all[i];

        hash = XXH3_64bits_withSeed(range->start.data, range->start.size, hash);
        hash = XXH3_64bits_withSeed(
            range->end.data, range->end.size, hash + (uint64_t)range->revision);
    }
    return hash;
}
