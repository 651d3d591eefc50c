/* What can be told of a request without the state. */
#include "common/assert.h"
#include "common/fiber.h"
#include "common/inline.h"
#include "common/math/xxh3.h"
#include "proto/shards/route.h"
#include "server/machine/commands/command.h"
#include "server/machine/store/memory.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

int kv_check_key(ProtobufCBinaryData key,
                 const struct kv_machine_settings *settings,
                 struct kv_error *ret_error)
{
    if (key.len == 0) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "the key is empty: 1 to %u bytes",
                            (unsigned)settings->key_bytes);
    }
    if (key.len > settings->key_bytes) {
        return kv_error_set(ret_error,
                            KV_TOO_LARGE,
                            "the key has %zu bytes, the limit is %u",
                            key.len,
                            (unsigned)settings->key_bytes);
    }
    return 0;
}

int kv_check_value(ProtobufCBinaryData value,
                   const struct kv_machine_settings *settings,
                   struct kv_error *ret_error)
{
    if (value.len > settings->value_bytes) {
        return kv_error_set(ret_error,
                            KV_TOO_LARGE,
                            "the value has %zu bytes, the limit is %" PRIu64
                            " (setting value-limit)",
                            value.len,
                            settings->value_bytes);
    }
    return 0;
}

int kv_check_field(ProtobufCBinaryData name,
                   ProtobufCBinaryData value,
                   const struct kv_machine_settings *settings,
                   struct kv_error *ret_error)
{
    const size_t size = name.len + value.len;
    const int status = kv_check_value(value, settings, ret_error);

    if (status == 0 && settings->version >= 11 && size > KV_ELEMENT_BYTES_MAX) {
        return kv_error_set(ret_error,
                            KV_TOO_LARGE,
                            "a field and its value have %zu bytes together, the limit is %llu",
                            size,
                            KV_ELEMENT_BYTES_MAX);
    }
    return status;
}

int kv_check_bound(ProtobufCBinaryData bound,
                   const char *what,
                   const struct kv_machine_settings *settings,
                   struct kv_error *ret_error)
{
    /* One more than a key: the least successor of the largest. */
    if (bound.len > settings->key_bytes + 1) {
        return kv_error_set(ret_error,
                            KV_TOO_LARGE,
                            "%s of the range has %zu bytes, the limit is %u",
                            what,
                            bound.len,
                            (unsigned)settings->key_bytes);
    }
    return 0;
}

int kv_check_range(const Kv__KeyRange *range,
                   const struct kv_machine_settings *settings,
                   struct kv_error *ret_error)
{
    int status;

    if (!range) {
        return kv_error_set(ret_error, KV_INVALID, "the range is missing");
    }
    if (kv_range_lists_slots(range)) {
        return kv_error_set(
            ret_error,
            KV_INVALID,
            "only the ranges of Range, Count, Delete, KeyRandom and Watch can list slots");
    }
    status = kv_check_bound(range->start, "the start", settings, ret_error);
    if (status == 0) {
        status = kv_check_bound(range->end, "the end", settings, ret_error);
    }
    if (status != 0) {
        return status;
    }
    switch (range->special) {
    case KV__KEY_RANGE__SPECIAL__NONE:
        if (range->start.len == 0) {
            return kv_error_set(ret_error,
                                KV_INVALID,
                                "the range has no start: use prefix \"\" or ALL for every key");
        }
        if (range->end.len > 0 &&
            kv_slice_compare(kv_slice_of_proto(range->start), kv_slice_of_proto(range->end)) > 0) {
            return kv_error_set(ret_error, KV_INVALID, "the range ends before it starts");
        }
        return 0;
    case KV__KEY_RANGE__SPECIAL__PREFIX:
    case KV__KEY_RANGE__SPECIAL__FROM_KEY:
        return range->end.len == 0
                   ? 0
                   : kv_error_set(ret_error, KV_INVALID, "a prefix or from-key range has no end");
    case KV__KEY_RANGE__SPECIAL__ALL:
        return range->start.len == 0 && range->end.len == 0
                   ? 0
                   : kv_error_set(
                         ret_error, KV_INVALID, "a range over ALL has neither start nor end");
    default:
        return kv_error_set(ret_error, KV_INVALID, "unknown special range %d", (int)range->special);
    }
}

static bool ascend(const ProtobufCBinaryData *names, size_t n)
{
    for (size_t i = 1; i < n; i++) {
        kv_fiber_step();
        if (kv_slice_compare(kv_slice_of_proto(names[i - 1]), kv_slice_of_proto(names[i])) >= 0) {
            return false;
        }
    }
    return true;
}

/* Finds a duplicate with a hash table. The table's address is the seed, so a client cannot choose
 * names that collide. The result does not depend on the seed. A slot has some bits of the hash
 * above the number of its name, which spares most looks at the names. */
static bool has_twice(const ProtobufCBinaryData *names, size_t n)
{
    enum { NUMBER_BITS = 24 }; /* no request has so many names */
    const size_t n_slots = 2 * n;
    uint32_t *slots = memset(kv_machine_alloc(n_slots * sizeof *slots), 0, n_slots * sizeof *slots);
    bool is_found = false;

    KV_ASSERT(n < 1 << NUMBER_BITS);
    for (size_t i = 0; i < n && !is_found; i++) {
        const struct kv_slice name = kv_slice_of_proto(names[i]);
        const uint64_t hash = kv_xxh3_seeded(name.data, name.size, (uintptr_t)slots);
        const uint32_t tag = (uint32_t)hash << NUMBER_BITS;
        size_t at = (size_t)((hash >> 32) * n_slots >> 32);

        kv_fiber_step();
        for (; slots[at] != 0 && !is_found; at = at + 1 < n_slots ? at + 1 : 0) {
            const uint32_t number = slots[at] ^ tag;

            is_found = number < 1 << NUMBER_BITS &&
                       kv_slice_equal(name, kv_slice_of_proto(names[number - 1]));
        }
        slots[at] = tag | ((uint32_t)i + 1);
    }
    free(slots);
    return is_found;
}

int kv_check_distinct(const ProtobufCBinaryData *names,
                      size_t n,
                      const char *what,
                      struct kv_error *ret_error)
{
    return ascend(names, n) || !has_twice(names, n)
               ? 0
               : kv_error_set(ret_error, KV_INVALID, "the command names a %s twice", what);
}

static bool takes_any_name(const struct kv_machine_settings *settings)
{
    return settings->version >= 7;
}

/* Of a field or member. */
static unsigned name_limit(const struct kv_machine_settings *settings)
{
    return settings->version >= 11 && settings->value_bytes > KV_ELEMENT_NAME_BYTES_MAX
               ? (unsigned)settings->value_bytes
               : KV_ELEMENT_NAME_BYTES_MAX;
}

static KV_INLINE int check_sizes(const ProtobufCBinaryData *names,
                                 size_t n,
                                 const char *what,
                                 unsigned most,
                                 struct kv_error *ret_error)
{
    const bool is_key = most <= KV_LONG_KEY_BYTES_MAX;

    if (n == 0) {
        return kv_error_set(ret_error, KV_INVALID, "the command names no %s", what);
    }
    for (size_t i = 0; i < n; i++) {
        if (names[i].len == 0 && is_key) {
            return kv_error_set(ret_error, KV_INVALID, "a %s is empty: 1 to %u bytes", what, most);
        }
        if (names[i].len > most) {
            return kv_error_set(ret_error,
                                KV_TOO_LARGE,
                                "a %s has %zu bytes, the limit is %u",
                                what,
                                names[i].len,
                                most);
        }
    }
    return 0;
}

int kv_check_keys(const ProtobufCBinaryData *keys,
                  size_t n,
                  const char *what,
                  const struct kv_machine_settings *settings,
                  struct kv_error *ret_error)
{
    return check_sizes(keys, n, what, (unsigned)settings->key_bytes, ret_error);
}

KV_INLINE int kv_check_names(const ProtobufCBinaryData *names,
                             size_t n,
                             const char *what,
                             const struct kv_machine_settings *settings,
                             struct kv_error *ret_error)
{
    return takes_any_name(settings) ? check_sizes(names, n, what, name_limit(settings), ret_error)
                                    : kv_check_keys(names, n, what, settings, ret_error);
}

KV_INLINE int kv_check_names_in_order(const ProtobufCBinaryData *names,
                                      size_t n,
                                      const char *what,
                                      const struct kv_machine_settings *settings,
                                      struct kv_error *ret_error)
{
    int status = kv_check_names(names, n, what, settings, ret_error);

    return status != 0 || takes_any_name(settings) ? status
                                                   : kv_check_distinct(names, n, what, ret_error);
}

int kv_check_cursor(ProtobufCBinaryData cursor,
                    const struct kv_machine_settings *settings,
                    struct kv_error *ret_error)
{
    return takes_any_name(settings) &&
                   cursor.len <= (settings->version >= 11 ? KV_ELEMENT_CURSOR_BYTES_MAX
                                                          : KV_ELEMENT_NAME_BYTES_MAX)
               ? 0
               : kv_check_bound(cursor, "the cursor", settings, ret_error);
}

int kv_check_members_range(const Kv__KeyRange *range,
                           const struct kv_machine_settings *settings,
                           struct kv_error *ret_error)
{
    const bool has_end = range && range->end.len > 0;
    const bool is_span = range && range->special == (has_end ? KV__KEY_RANGE__SPECIAL__NONE
                                                             : KV__KEY_RANGE__SPECIAL__FROM_KEY);

    if (!is_span || !takes_any_name(settings)) {
        return kv_check_range(range, settings, ret_error);
    }
    /* One more than a name: the least successor of the longest. */
    if (range->start.len > name_limit(settings) + 1 || range->end.len > name_limit(settings) + 1) {
        return kv_error_set(ret_error,
                            KV_TOO_LARGE,
                            "a bound of the members has more than %u bytes",
                            name_limit(settings));
    }
    if (has_end &&
        kv_slice_compare(kv_slice_of_proto(range->start), kv_slice_of_proto(range->end)) > 0) {
        return kv_error_set(ret_error, KV_INVALID, "the range ends before it starts");
    }
    return 0;
}

void kv_clamp_range(
    uint64_t size, int64_t first, int64_t last, uint64_t *ret_from, uint64_t *ret_to)
{
    int64_t length = (int64_t)size;

    first = first < 0 ? (first < -length ? 0 : first + length) : first;
    last = last < 0 ? (last < -length ? -1 : last + length) : (last >= length ? length - 1 : last);
    *ret_from = *ret_to = 0;
    if (first <= last && first < length) {
        *ret_from = (uint64_t)first;
        *ret_to = (uint64_t)last + 1;
    }
}

int kv_check_sources(const struct kv_sources *sources,
                     const struct kv_machine_settings *settings,
                     struct kv_error *ret_error)
{
    int status = 0;

    if ((unsigned)sources->combination > KV__COMBINATION__COMBINE_DIFFERENCE) {
        return kv_error_set(
            ret_error, KV_INVALID, "unknown combination %d", (int)sources->combination);
    }
    if (sources->n_keys == 0) {
        return kv_error_set(ret_error, KV_INVALID, "the command names no key to combine");
    }
    for (size_t i = 0; i < sources->n_keys && status == 0; i++) {
        status = kv_check_key(sources->keys[i], settings, ret_error);
    }
    return status == 0 && sources->store.len > 0 ? kv_check_key(sources->store, settings, ret_error)
                                                 : status;
}
