#include "server/machine/store/protect/prefixes.h"

#include "common/inline.h"
#include "server/machine/store/memory.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

void kv_protected_deinit(struct kv_protected *set)
{
    for (size_t i = 0; i < set->n; i++) {
        free((void *)(uintptr_t)set->all[i].prefix.data);
    }
    free(set->all);
    *set = (struct kv_protected){0};
}

size_t kv_protected_place(const struct kv_protected *set, struct kv_slice prefix)
{
    size_t low = 0, high = set->n;

    while (low < high) {
        const size_t middle = low + (high - low) / 2;

        if (kv_slice_compare(set->all[middle].prefix, prefix) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static bool is_at(const struct kv_protected *set, size_t at, struct kv_slice prefix)
{
    return at < set->n && kv_slice_equal(set->all[at].prefix, prefix);
}

bool kv_protected_lists(const struct kv_protected *set, struct kv_slice prefix)
{
    return is_at(set, kv_protected_place(set, prefix), prefix);
}

bool kv_protected_has_room(const struct kv_protected *set, struct kv_slice prefix)
{
    return set->n < KV_PROTECTED_MAX && prefix.size <= KV_PROTECTED_PREFIX_BYTES_MAX &&
           set->bytes + prefix.size <= KV_PROTECTED_BYTES_MAX;
}

/* The prefixes that begin with another one follow it directly. */
static void find_outer_sizes(struct kv_protected *set)
{
    struct kv_slice outer = {0};

    for (size_t i = 0; i < set->n; i++) {
        if (i == 0 || !kv_slice_has_prefix(set->all[i].prefix, outer)) {
            outer = set->all[i].prefix;
        }
        set->all[i].outer_size = outer.size;
    }
}

void kv_protected_add(struct kv_protected *set, struct kv_slice prefix)
{
    const size_t at = kv_protected_place(set, prefix);
    uint8_t *copy = kv_machine_alloc(prefix.size + 1);

    if (!set->all) {
        set->all = kv_machine_alloc(KV_PROTECTED_MAX * sizeof *set->all);
    }
    if (prefix.size > 0) {
        memcpy(copy, prefix.data, prefix.size);
    }
    memmove(set->all + at + 1, set->all + at, (set->n - at) * sizeof *set->all);
    set->all[at].prefix = kv_slice_of(copy, prefix.size);
    set->n++;
    set->bytes += prefix.size;
    set->hash += XXH3_64bits(copy, prefix.size);
    find_outer_sizes(set);
}

void kv_protected_remove(struct kv_protected *set, struct kv_slice prefix)
{
    const size_t at = kv_protected_place(set, prefix);
    const struct kv_slice copy = set->all[at].prefix;

    set->n--;
    set->bytes -= copy.size;
    set->hash -= XXH3_64bits(copy.data, copy.size);
    free((void *)(uintptr_t)copy.data);
    memmove(set->all + at, set->all + at + 1, (set->n - at) * sizeof *set->all);
    find_outer_sizes(set);
}

/* All names between a prefix and one of its keys begin with that prefix. So the greatest listed
 * prefix up to the key decides. */
KV_APART bool
kv_protected_find(const struct kv_protected *set, struct kv_slice key, struct kv_slice *ret_prefix)
{
    const size_t at = kv_protected_place(set, key);
    const size_t n = at + is_at(set, at, key);
    struct kv_slice outer;

    if (n == 0) {
        return false;
    }
    outer = kv_slice_of(set->all[n - 1].prefix.data, set->all[n - 1].outer_size);
    if (!kv_slice_has_prefix(key, outer)) {
        return false;
    }
    *ret_prefix = outer;
    return true;
}
