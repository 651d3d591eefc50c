#include "tests/sim/check/amounts.h"

#include "common/assert.h"
#include "server/machine/state/internal.h"

#include <inttypes.h>
#include <string.h>

enum { KEY_COST_BYTES = 40 }; /* as the setting data-limit counts */

static struct kv_slice prefix_of(const struct amounts_quota *quota)
{
    return kv_slice_of(quota->prefix, quota->prefix_size);
}

void amounts_set(struct amounts *amounts, const Kv__QuotaSet *set)
{
    const struct kv_slice prefix = kv_slice_of(set->quota->prefix.data, set->quota->prefix.len);
    struct amounts_quota *quota = amounts->quotas;

    while (quota < amounts->quotas + amounts->n && !kv_slice_equal(prefix_of(quota), prefix)) {
        quota++;
    }
    if (quota == amounts->quotas + amounts->n) {
        KV_ASSERT(amounts->n < AMOUNTS_QUOTAS_MAX && prefix.size <= AMOUNTS_PREFIX_BYTES);
        amounts->n++;
        *quota = (struct amounts_quota){.prefix_size = prefix.size};
        if (prefix.size > 0) {
            memcpy(quota->prefix, prefix.data, prefix.size);
        }
    }
    quota->limits[KV_QUOTA_KEYS] = set->quota->keys;
    quota->limits[KV_QUOTA_BYTES] = set->quota->bytes;
    quota->limits[KV_QUOTA_LEASED_KEYS] = set->quota->leased_keys;
    if (set->remove) {
        memmove(quota, &amounts->quotas[--amounts->n], sizeof *quota);
    }
}

bool amounts_has_limit(const struct amounts *amounts)
{
    for (size_t i = 0; i < amounts->n; i++) {
        const uint64_t *limits = amounts->quotas[i].limits;

        if (limits[KV_QUOTA_KEYS] || limits[KV_QUOTA_BYTES] || limits[KV_QUOTA_LEASED_KEYS]) {
            return true;
        }
    }
    return false;
}

/* The pages of a string count for at most its length. */
static uint64_t content_bytes(const struct kv_record *record)
{
    const uint64_t stored = kv_record_data_bytes(record);
    const uint64_t flat =
        kv_record_key(record).size + kv_record_life_bytes(record) + kv_record_length(record);

    return kv_record_is_paged(record) && flat < stored ? flat : stored;
}

static void count(const struct kv_machine *machine, struct kv_slice prefix, uint64_t *used)
{
    const struct kv_record *record;
    struct kv_tree_cursor cursor;

    for (kv_tree_seek(&machine->store.tree, prefix, &cursor);
         (record = kv_tree_cursor_get(&cursor));
         kv_tree_next(&cursor)) {
        const struct kv_slice key = kv_record_key(record);

        if (key.size < prefix.size || memcmp(key.data, prefix.data, prefix.size) != 0) {
            break;
        }
        if (!record->tombstone) {
            used[KV_QUOTA_KEYS]++;
            used[KV_QUOTA_BYTES] += KEY_COST_BYTES + content_bytes(record);
            used[KV_QUOTA_LEASED_KEYS] += kv_record_life(record).lease_id != 0;
        }
    }
}

static void count_quota(struct amounts_quota *quota,
                        const struct kv_machine *machine,
                        bool is_write,
                        struct checkers *checkers)
{
    static const char *const names[AMOUNTS_KINDS] = {"keys", "bytes", "leased keys"};
    const struct kv_quota *theirs = kv_quotas_find(&machine->store.quotas, prefix_of(quota));
    uint64_t used[AMOUNTS_KINDS] = {0};

    count(machine, prefix_of(quota), used);
    for (unsigned i = 0; i < AMOUNTS_KINDS; i++) {
        const bool is_over = quota->limits[i] > 0 && used[i] > quota->limits[i];
        const char *what = NULL;

        if (!theirs || (!theirs->cursor && theirs->used[i] != used[i])) {
            what = "the machine counts otherwise";
        } else if (is_write && quota->is_counted && is_over && used[i] > quota->used[i]) {
            what = "a write has raised them above the limit";
        }
        if (what) {
            checkers_fail(checkers,
                          "the prefix \"%.*s\" has %" PRIu64 " %s at entry %" PRIu64 ": %s",
                          (int)quota->prefix_size,
                          (const char *)quota->prefix,
                          used[i],
                          names[i],
                          kv_machine_applied_index(machine),
                          what);
        }
        quota->used[i] = used[i];
    }
    quota->is_counted = theirs && !theirs->cursor;
}

void amounts_count(struct amounts *amounts,
                   const struct kv_machine *machine,
                   bool is_write,
                   struct checkers *checkers)
{
    for (size_t i = 0; i < amounts->n; i++) {
        count_quota(&amounts->quotas[i], machine, is_write, checkers);
    }
}
