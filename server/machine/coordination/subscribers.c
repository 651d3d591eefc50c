#include "server/machine/coordination/subscribers.h"

#include "common/assert.h"
#include "common/fiber.h"
#include "proto/needs.h"
#include "server/machine/store/glob.h"

#include <string.h>
#include <xxhash.h>

enum {
    REPORTER = 0xff,
    REPORTER_KEY_BYTES = 9,
    REPORTER_BYTES = 9,
    SHARE_BYTES = 12,        /* of one node in a value */
    OVERHEAD_BYTES = 48,     /* of a record in the tree */
    STEPS_PER_ELEMENT = 512, /* of matching */
};

struct key {
    struct kv_slice slice;
    uint8_t bytes[1 + KV_SUBSCRIBERS_NAME_BYTES_MAX];
};

/* False: the name is too long, and the key has only its start. */
static bool make_key(struct kv_subscribed_name name, struct key *ret_key)
{
    const bool fits = name.text.size <= KV_SUBSCRIBERS_NAME_BYTES_MAX;
    const size_t size = fits ? name.text.size : KV_SUBSCRIBERS_NAME_BYTES_MAX;

    ret_key->bytes[0] = (uint8_t)name.kind;
    if (size > 0) {
        memcpy(ret_key->bytes + 1, name.text.data, size);
    }
    ret_key->slice = kv_slice_of(ret_key->bytes, 1 + size);
    return fits;
}

/* ---------------------------------------------------------------- records */

static uint64_t cost_of(const struct kv_record *record)
{
    return OVERHEAD_BYTES + kv_record_key_size(record) + record->value_size;
}

static uint64_t hash_of(const struct kv_record *record)
{
    const struct kv_slice key = kv_record_key(record), value = kv_record_value(record);

    return XXH3_64bits_withSeed(value.data, value.size, XXH3_64bits(key.data, key.size));
}

static struct kv_record *
new_record(struct kv_subscribers *table, struct kv_slice key, struct kv_slice value)
{
    struct kv_record *record = kv_record_new(table->records.slabs, key, value.size);

    memcpy(record->bytes + key.size, value.data, value.size);
    table->bytes += cost_of(record);
    table->hash += hash_of(record);
    return record;
}

/* An empty value removes the key. */
static void put(struct kv_subscribers *table, struct kv_slice key, struct kv_slice value)
{
    struct kv_record *former = value.size > 0
                                   ? kv_tree_put(&table->records, new_record(table, key, value))
                                   : kv_tree_remove(&table->records, key);

    if (former) {
        table->bytes -= cost_of(former);
        table->hash -= hash_of(former);
        kv_tree_retire_record(&table->records, former);
    }
}

void kv_subscribers_init(struct kv_subscribers *table, struct kv_slabs *slabs)
{
    *table = (struct kv_subscribers){0};
    kv_tree_init(&table->records, slabs, NULL);
}

void kv_subscribers_deinit(struct kv_subscribers *table)
{
    kv_tree_deinit(&table->records);
}

/* ---------------------------------------------------------------- reporters */

static struct kv_slice reporter_key(uint64_t id, uint8_t bytes[REPORTER_KEY_BYTES])
{
    bytes[0] = REPORTER;
    kv_put_u64_be(bytes + 1, id);
    return kv_slice_of(bytes, REPORTER_KEY_BYTES);
}

struct kv_reporter kv_subscribers_reporter_from(const struct kv_subscribers *table, uint64_t id)
{
    uint8_t key[REPORTER_KEY_BYTES];
    const struct kv_record *record;
    struct kv_tree_cursor cursor;

    kv_tree_seek(&table->records, reporter_key(id, key), &cursor);
    record = kv_tree_cursor_get(&cursor);
    if (!record) {
        return (struct kv_reporter){0};
    }
    return (struct kv_reporter){.id = kv_get_u64_be(kv_record_key(record).data + 1),
                                .stamp = kv_get_u64(kv_record_value(record).data),
                                .has_uncounted = kv_record_value(record).data[8] != 0};
}

struct kv_reporter kv_subscribers_reporter(const struct kv_subscribers *table, uint64_t id)
{
    const struct kv_reporter found = kv_subscribers_reporter_from(table, id);

    return found.id == id ? found : (struct kv_reporter){.id = id};
}

void kv_subscribers_set_reporter(struct kv_subscribers *table, const struct kv_reporter *reporter)
{
    uint8_t key[REPORTER_KEY_BYTES], value[REPORTER_BYTES];

    kv_put_u64(value, reporter->stamp);
    value[8] = reporter->has_uncounted;
    put(table,
        reporter_key(reporter->id, key),
        kv_slice_of(value, reporter->stamp != 0 ? sizeof value : 0));
}

bool kv_subscribers_has_uncounted(const struct kv_subscribers *table)
{
    struct kv_reporter each = kv_subscribers_reporter_from(table, 1);

    while (each.id != 0 && each.id != UINT64_MAX && !each.has_uncounted) {
        each = kv_subscribers_reporter_from(table, each.id + 1);
    }
    return each.has_uncounted;
}

/* ---------------------------------------------------------------- numbers */

static uint64_t sum_of(const struct kv_record *record, uint64_t node_id)
{
    const struct kv_slice shares = kv_record_value(record);
    uint64_t n = 0;

    for (size_t at = 0; at < shares.size; at += SHARE_BYTES) {
        if (node_id == 0 || kv_get_u64(shares.data + at) == node_id) {
            n += kv_get_u32(shares.data + at + 8);
        }
    }
    return n;
}

uint64_t kv_subscribers_count(const struct kv_subscribers *table,
                              struct kv_subscribed_name name,
                              uint64_t node_id)
{
    struct key key;
    const struct kv_record *record =
        make_key(name, &key) ? kv_tree_find(&table->records, key.slice) : NULL;

    return record ? sum_of(record, node_id) : 0;
}

static bool set_at(struct kv_subscribers *table, struct kv_slice key, uint64_t node_id, uint32_t n)
{
    const struct kv_record *former = kv_tree_find(&table->records, key);
    const struct kv_slice before = former ? kv_record_value(former) : kv_slice_of(NULL, 0);
    uint8_t shares[(KV_PEERS_MAX + 1) * SHARE_BYTES];
    size_t size = 0;

    for (size_t at = 0; at < before.size; at += SHARE_BYTES) {
        if (kv_get_u64(before.data + at) != node_id) {
            memcpy(shares + size, before.data + at, SHARE_BYTES);
            size += SHARE_BYTES;
        }
    }
    if (n > 0) {
        kv_put_u64(shares + size, node_id);
        kv_put_u32(shares + size + 8, n);
        size += SHARE_BYTES;
    }
    if (size > before.size &&
        (size == sizeof shares ||
         table->bytes + OVERHEAD_BYTES + key.size + size > KV_SUBSCRIBERS_BYTES_MAX)) {
        return false;
    }
    put(table, key, kv_slice_of(shares, size));
    return true;
}

bool kv_subscribers_set(struct kv_subscribers *table,
                        struct kv_subscribed_name name,
                        uint64_t node_id,
                        uint32_t n)
{
    struct key key;

    return make_key(name, &key) ? set_at(table, key.slice, node_id, n) : n == 0;
}

void kv_subscribers_reset(struct kv_subscribers *table, uint64_t node_id)
{
    const struct kv_record *record;
    struct kv_tree_cursor cursor;
    struct key key;

    kv_tree_seek_first(&table->records, &cursor);
    while ((record = kv_tree_cursor_get(&cursor)) && record->bytes[0] != REPORTER) {
        if (sum_of(record, node_id) == 0) {
            kv_tree_next(&cursor);
        } else {
            key.slice = kv_slice_of(key.bytes, kv_record_key_size(record));
            memcpy(key.bytes, record->bytes, key.slice.size);
            (void)set_at(table, key.slice, node_id, 0);
            kv_tree_seek(&table->records, key.slice, &cursor);
        }
        kv_fiber_step();
    }
}

/* ---------------------------------------------------------------- names */

uint64_t kv_subscribers_count_names(const struct kv_subscribers *table, Kv__SubscriberKind kind)
{
    const uint8_t first = (uint8_t)kind, end = first + 1;

    return kv_tree_rank(&table->records, kv_slice_of(&end, 1)) -
           kv_tree_rank(&table->records, kv_slice_of(&first, 1));
}

void kv_subscribers_seek(const struct kv_subscribers *table,
                         struct kv_subscribed_name prefix,
                         struct kv_tree_cursor *ret_cursor)
{
    struct key key;

    (void)make_key(prefix, &key);
    kv_tree_seek(&table->records, key.slice, ret_cursor);
}

bool kv_subscribers_name_at(const struct kv_tree_cursor *cursor,
                            struct kv_subscribed_name prefix,
                            struct kv_slice *ret_name)
{
    const struct kv_record *record = kv_tree_cursor_get(cursor);

    if (!record || record->bytes[0] != prefix.kind) {
        return false;
    }
    *ret_name = kv_slice_after(kv_record_key(record), 1);
    return kv_slice_has_prefix(*ret_name, prefix.text);
}

/* Returns the size of the shortest start of a pattern that excludes the channel; 0: none does. */
static size_t excluding_size(struct kv_slice pattern, struct kv_slice channel)
{
    const size_t literal = kv_need_of_topic(pattern, true).name.size;

    for (size_t i = 0; i < literal; i++) {
        if (i == channel.size || pattern.data[i] != channel.data[i]) {
            return i + 1;
        }
    }
    return 0;
}

/* Moves the cursor past all patterns that share so many first bytes with the one at it. */
static void skip(const struct kv_subscribers *table, size_t size, struct kv_tree_cursor *cursor)
{
    struct key key;

    memcpy(key.bytes, kv_tree_cursor_get(cursor)->bytes, 1 + size);
    while (key.bytes[size] == UINT8_MAX) {
        size--;
    }
    key.bytes[size]++;
    kv_tree_seek(&table->records, kv_slice_of(key.bytes, 1 + size), cursor);
}

static bool matches(struct kv_slice pattern, struct kv_slice channel, uint64_t *work)
{
    struct kv_error error;
    struct kv_glob glob;
    uint64_t steps = 0;
    bool is_match;

    if (kv_glob_compile(pattern, &glob, &error) != 0) {
        return false;
    }
    is_match = kv_glob_match(&glob, channel, &steps);
    *work += glob.n_places + steps / STEPS_PER_ELEMENT;
    return is_match;
}

uint64_t
kv_subscribers_match(const struct kv_subscribers *table, struct kv_slice channel, uint64_t *work)
{
    const struct kv_subscribed_name all = {KV__SUBSCRIBER_KIND__OF_PATTERN, kv_slice_str("")};
    struct kv_tree_cursor cursor;
    struct kv_slice pattern;
    uint64_t n = 0;

    kv_subscribers_seek(table, all, &cursor);
    /* As in Redis, no pattern matches the empty name. */
    while (channel.size > 0 && kv_subscribers_name_at(&cursor, all, &pattern)) {
        const size_t excluding = excluding_size(pattern, channel);
        const uint64_t before = (*work)++;

        if (excluding > 0) {
            skip(table, excluding, &cursor);
        } else {
            n += matches(pattern, channel, work) ? sum_of(kv_tree_cursor_get(&cursor), 0) : 0;
            kv_tree_next(&cursor);
        }
        kv_fiber_step_by(*work - before);
    }
    return n;
}

/* ---------------------------------------------------------------- snapshots */

static bool is_sound(struct kv_slice key, struct kv_slice value)
{
    if (key.size == 0 || key.size > 1 + KV_SUBSCRIBERS_NAME_BYTES_MAX) {
        return false;
    }
    if (key.data[0] == REPORTER) {
        return key.size == REPORTER_KEY_BYTES && value.size == REPORTER_BYTES;
    }
    return key.data[0] <= KV__SUBSCRIBER_KIND__OF_SHARD_CHANNEL && value.size > 0 &&
           value.size % SHARE_BYTES == 0 && value.size / SHARE_BYTES <= KV_PEERS_MAX;
}

bool kv_subscribers_append(struct kv_subscribers *table, struct kv_slice key, struct kv_slice value)
{
    struct kv_tree_cursor next;

    kv_tree_seek(&table->records, key, &next);
    return is_sound(key, value) && !kv_tree_cursor_get(&next) &&
           kv_tree_append(&table->records, new_record(table, key, value));
}

void kv_subscribers_check_invariants(const struct kv_subscribers *table)
{
    const struct kv_record *record;
    struct kv_tree_cursor cursor;
    uint64_t bytes = 0, hash = 0;

    kv_tree_check_invariants(&table->records);
    kv_tree_seek_first(&table->records, &cursor);
    for (; (record = kv_tree_cursor_get(&cursor)); kv_tree_next(&cursor)) {
        KV_ASSERT(is_sound(kv_record_key(record), kv_record_value(record)));
        bytes += cost_of(record);
        hash += hash_of(record);
    }
    KV_ASSERT(bytes == table->bytes && hash == table->hash);
}
