#include "server/machine/store/quotas.h"

#include "common/assert.h"
#include "common/inline.h"
#include "server/machine/store/history.h"
#include "server/machine/store/memory.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

static bool begins_with(struct kv_slice key, const struct kv_quota *quota)
{
    return key.size >= quota->prefix_size &&
           (quota->prefix_size == 0 || memcmp(key.data, quota->prefix, quota->prefix_size) == 0);
}

static bool is_counted(const struct kv_quota *quota, struct kv_slice key)
{
    return !quota->cursor ||
           kv_slice_compare(key, kv_slice_of(quota->cursor, quota->cursor_size)) < 0;
}

static int64_t amount_of(const struct kv_record *record, unsigned amount)
{
    if (amount == KV_QUOTA_BYTES) {
        return (int64_t)kv_record_quota_bytes(record);
    }
    return amount == KV_QUOTA_KEYS || record->has_lease;
}

static bool is_over(const struct kv_quota *quota, unsigned amount)
{
    return quota->limit[amount] != 0 && quota->used[amount] > quota->limit[amount];
}

/* ---------------------------------------------------------------- the table */

size_t kv_quotas_place(const struct kv_quotas *quotas, struct kv_slice prefix)
{
    size_t low = 0;
    size_t high = quotas->n;

    while (low < high) {
        const size_t middle = low + (high - low) / 2;

        if (kv_slice_compare(kv_quota_prefix(quotas->sorted[middle]), prefix) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct kv_quota *kv_quotas_find(const struct kv_quotas *quotas, struct kv_slice prefix)
{
    const size_t at = kv_quotas_place(quotas, prefix);

    return at < quotas->n && kv_slice_equal(kv_quota_prefix(quotas->sorted[at]), prefix)
               ? quotas->sorted[at]
               : NULL;
}

/* Each prefix of the key that sorts before a place is a prefix of the last quota before it, too. */
static struct kv_quota *
longest_before(const struct kv_quotas *quotas, size_t at, struct kv_slice key)
{
    struct kv_quota *quota = at > 0 ? quotas->sorted[at - 1] : NULL;

    while (quota && !begins_with(key, quota)) {
        quota = quota->parent;
    }
    return quota;
}

/* The other quotas of the key are the parents of this one. */
static struct kv_quota *innermost(const struct kv_quotas *quotas, struct kv_slice key)
{
    const size_t at = kv_quotas_place(quotas, key);

    return at < quotas->n && begins_with(key, quotas->sorted[at]) ? quotas->sorted[at]
                                                                  : longest_before(quotas, at, key);
}

static void link_parents(struct kv_quotas *quotas, size_t from)
{
    for (size_t i = from; i < quotas->n; i++) {
        quotas->sorted[i]->parent = longest_before(quotas, i, kv_quota_prefix(quotas->sorted[i]));
    }
}

static void
set_cursor(struct kv_quotas *quotas, struct kv_quota *quota, const struct kv_slice *cursor)
{
    quotas->n_counting -= quota->cursor != NULL;
    quotas->n_counting += cursor != NULL;
    free(quota->cursor);
    quota->cursor = cursor ? kv_machine_alloc(cursor->size + 1) : NULL;
    quota->cursor_size = cursor ? cursor->size : 0;
    if (cursor && cursor->size > 0) {
        memcpy(quota->cursor, cursor->data, cursor->size);
    }
}

struct kv_quota *
kv_quotas_add(struct kv_quotas *quotas, struct kv_slice prefix, const struct kv_slice *cursor)
{
    const size_t at = kv_quotas_place(quotas, prefix);
    struct kv_quota *quota = kv_machine_alloc(sizeof *quota + prefix.size);

    KV_ASSERT(quotas->n < KV_QUOTAS_MAX);
    *quota = (struct kv_quota){.prefix_size = prefix.size};
    if (prefix.size > 0) {
        memcpy(quota->prefix, prefix.data, prefix.size);
    }
    set_cursor(quotas, quota, cursor);
    if (!quotas->sorted) {
        quotas->sorted = kv_machine_alloc(KV_QUOTAS_MAX * sizeof(struct kv_quota *));
    }
    memmove(quotas->sorted + at + 1, quotas->sorted + at, (quotas->n - at) * sizeof(void *));
    quotas->sorted[at] = quota;
    quotas->n++;
    link_parents(quotas, at);
    return quota;
}

void kv_quotas_remove(struct kv_quotas *quotas, struct kv_quota *quota)
{
    const size_t at = kv_quotas_place(quotas, kv_quota_prefix(quota));

    quotas->n--;
    memmove(quotas->sorted + at, quotas->sorted + at + 1, (quotas->n - at) * sizeof(void *));
    set_cursor(quotas, quota, NULL);
    free(quota);
    link_parents(quotas, at);
}

void kv_quotas_deinit(struct kv_quotas *quotas)
{
    for (size_t i = 0; i < quotas->n; i++) {
        free(quotas->sorted[i]->cursor);
        free(quotas->sorted[i]);
    }
    free(quotas->sorted);
}

/* ---------------------------------------------------------------- counting */

static void add_record(uint64_t used[KV_QUOTA_AMOUNTS], const struct kv_record *record, int sign)
{
    for (unsigned i = 0; i < KV_QUOTA_AMOUNTS; i++) {
        used[i] += (uint64_t)(sign * amount_of(record, i));
    }
}

KV_APART void kv_quotas_note_any(struct kv_quotas *quotas, const struct kv_record *record, int sign)
{
    const struct kv_slice key = kv_record_key(record);

    for (struct kv_quota *quota = innermost(quotas, key); quota; quota = quota->parent) {
        if (!is_counted(quota, key)) {
            continue;
        }
        add_record(quota->used, record, sign);
        for (unsigned i = 0; i < KV_QUOTA_AMOUNTS && sign > 0; i++) {
            quotas->is_touched_over |= is_over(quota, i);
        }
    }
}

/* Returns the live record at the cursor or after it, if that has the quota's prefix. */
static const struct kv_record *next_of(const struct kv_quota *quota, struct kv_tree_cursor *cursor)
{
    const struct kv_record *record;

    kv_tree_skip_dead(cursor, true);
    record = kv_tree_cursor_get(cursor);
    return record && begins_with(kv_record_key(record), quota) ? record : NULL;
}

/* Returns how many of n_keys are left. */
static size_t count_some(struct kv_quotas *quotas,
                         struct kv_quota *quota,
                         const struct kv_tree *tree,
                         size_t n_keys)
{
    const size_t mark = kv_copies_mark(tree->copies);
    const struct kv_record *record;
    struct kv_tree_cursor cursor;
    struct kv_slice next;

    kv_tree_seek(tree, kv_slice_of(quota->cursor, quota->cursor_size), &cursor);
    for (; (record = next_of(quota, &cursor)) && n_keys > 0; kv_tree_next(&cursor), n_keys--) {
        add_record(quota->used, record, 1);
        kv_copies_rewind(tree->copies, mark);
    }
    next = record ? kv_record_key(record) : kv_slice_of(NULL, 0);
    set_cursor(quotas, quota, record ? &next : NULL);
    return n_keys;
}

void kv_quotas_count(struct kv_quotas *quotas,
                     struct kv_quota *quota,
                     const struct kv_tree *tree,
                     size_t n_keys)
{
    for (size_t i = 0; i < quotas->n && quotas->n_counting > 0 && n_keys > 0; i++) {
        if (quotas->sorted[i]->cursor && (!quota || quota == quotas->sorted[i])) {
            n_keys = count_some(quotas, quotas->sorted[i], tree, n_keys);
        }
    }
}

/* ---------------------------------------------------------------- the limits */

static void note_growth(struct kv_quotas *quotas, const struct kv_record *change)
{
    const struct kv_slice key = kv_record_key(change);
    const struct kv_record *older = change->older;

    for (struct kv_quota *quota = innermost(quotas, key); quota; quota = quota->parent) {
        for (unsigned i = 0; i < KV_QUOTA_AMOUNTS && is_counted(quota, key); i++) {
            quota->growth[i] += change->tombstone ? 0 : amount_of(change, i);
            quota->growth[i] -= older && !older->tombstone ? amount_of(older, i) : 0;
        }
    }
}

bool kv_quotas_exceeded(struct kv_quotas *quotas,
                        const struct kv_machine_history *history,
                        uint64_t n_changes,
                        struct kv_quota_excess *ret_excess)
{
    const uint64_t end = kv_history_end_sequence(history);
    bool exceeded = false;

    for (uint64_t i = end - n_changes; i < end; i++) {
        if (!kv_history_at(history, i)->is_element) {
            note_growth(quotas, kv_history_at(history, i));
        }
    }
    for (size_t at = 0; at < quotas->n; at++) {
        struct kv_quota *quota = quotas->sorted[at];

        for (unsigned i = 0; i < KV_QUOTA_AMOUNTS; i++) {
            if (!exceeded && quota->growth[i] > 0 && is_over(quota, i)) {
                exceeded = true;
                *ret_excess = (struct kv_quota_excess){
                    quota, (enum kv_quota_amount)i, (uint64_t)quota->growth[i]};
            }
            quota->growth[i] = 0;
        }
    }
    return exceeded;
}

/* ---------------------------------------------------------------- checks */

uint64_t kv_quotas_hash(const struct kv_quotas *quotas)
{
    uint64_t hash = 0;

    for (size_t i = 0; i < quotas->n; i++) {
        const struct kv_quota *quota = quotas->sorted[i];

        hash = XXH3_64bits_withSeed(quota->prefix, quota->prefix_size, hash);
        hash = XXH3_64bits_withSeed(quota->limit, sizeof quota->limit, hash);
        hash = XXH3_64bits_withSeed(quota->used, sizeof quota->used, hash + quota->requests_per_s);
        hash = quota->cursor ? XXH3_64bits_withSeed(quota->cursor, quota->cursor_size, hash) : hash;
    }
    return hash;
}

void kv_quotas_check_invariants(const struct kv_quotas *quotas, const struct kv_tree *tree)
{
    size_t n_counting = 0;

    for (size_t i = 0; i < quotas->n; i++) {
        const struct kv_quota *quota = quotas->sorted[i];
        uint64_t used[KV_QUOTA_AMOUNTS] = {0};
        const struct kv_record *record;
        struct kv_tree_cursor cursor;

        kv_tree_seek(tree, kv_quota_prefix(quota), &cursor);
        while ((record = next_of(quota, &cursor)) && is_counted(quota, kv_record_key(record))) {
            add_record(used, record, 1);
            kv_tree_next(&cursor);
        }
        KV_ASSERT(memcmp(used, quota->used, sizeof used) == 0);
        n_counting += quota->cursor != NULL;
    }
    KV_ASSERT(n_counting == quotas->n_counting);
}
