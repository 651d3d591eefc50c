#include "server/api/dynamodb/operations/keys.h"

#include "server/api/dynamodb/documents/number.h"

#include <string.h>
#include <xxhash.h>

enum { ORDER_BYTES_MAX = 2, HASH_BYTES = 8, LENGTH_BYTES = 2 };

_Static_assert(KV_DYNAMO_PREFIX_BYTES_MAX + KV_DYNAMO_NAME_BYTES_MAX + 1 + ORDER_BYTES_MAX +
                       HASH_BYTES + LENGTH_BYTES + KV_DYNAMO_PARTITION_KEY_BYTES_MAX +
                       KV_DYNAMO_SORT_KEY_BYTES_MAX <
                   KV_KEY_BYTES_MAX,
               "every item has a key");

static const size_t key_bytes_max[] = {KV_DYNAMO_PARTITION_KEY_BYTES_MAX,
                                       KV_DYNAMO_SORT_KEY_BYTES_MAX};
/* Follows the sort key of an entry, in which a zero byte is 00 FF. */
static const uint8_t sort_key_end[] = {0, 1};
static const struct kv_slice none;

/* ---------------------------------------------------------------- any keys */

static uint8_t *append(uint8_t *to, struct kv_slice bytes)
{
    if (bytes.size > 0) {
        memcpy(to, bytes.data, bytes.size);
    }
    return to + bytes.size;
}

struct kv_slice kv_dynamo_join(struct kv_dynamo_work *work, struct kv_slice a, struct kv_slice b)
{
    uint8_t *key = kv_dynamo_alloc(work, a.size + b.size, 1);

    if (!key) {
        return none;
    }
    append(append(key, a), b);
    return kv_slice_of(key, a.size + b.size);
}

struct kv_slice kv_dynamo_next_key(struct kv_dynamo_work *work, struct kv_slice key)
{
    return kv_dynamo_join(work, key, kv_slice_of("", 1));
}

struct kv_slice kv_dynamo_resume_key(struct kv_dynamo_work *work, struct kv_slice key)
{
    return key.size < KV_KEY_BYTES_MAX
               ? kv_dynamo_next_key(work, key)
               : kv_dynamo_prefixed(work, kv_slice_of(key.data, KV_KEY_BYTES_MAX)).end;
}

struct kv_dynamo_span kv_dynamo_prefixed(struct kv_dynamo_work *work, struct kv_slice prefix)
{
    for (size_t size = prefix.size; size > 0; size--) {
        const uint8_t last = (uint8_t)(prefix.data[size - 1] + 1);

        if (last != 0) {
            return (struct kv_dynamo_span){
                prefix,
                kv_dynamo_join(work, kv_slice_of(prefix.data, size - 1), kv_slice_of(&last, 1))};
        }
    }
    return (struct kv_dynamo_span){0};
}

/* ---------------------------------------------------------------- the parts of a table */

struct kv_slice kv_dynamo_definition_key(struct kv_dynamo_task *task, struct kv_slice name)
{
    return kv_dynamo_join(&task->work,
                          kv_dynamo_join(&task->work, task->service->options.prefix, name),
                          kv_slice_str("/d"));
}

struct kv_slice kv_dynamo_cursor_key(struct kv_dynamo_work *work,
                                     const struct kv_dynamo_table *table)
{
    return kv_dynamo_join(work, kv_dynamo_table_prefix(table), kv_slice_str("j"));
}

struct kv_slice kv_dynamo_token_key(struct kv_dynamo_work *work,
                                    const struct kv_dynamo_table *table,
                                    struct kv_slice token)
{
    return kv_dynamo_join(
        work, kv_dynamo_table_prefix(table), kv_dynamo_join(work, kv_slice_str("t"), token));
}

static uint8_t *append_order(uint8_t *to, struct kv_dynamo_order order)
{
    *to++ = order.index ? 'x' : 'i';
    if (order.index) {
        *to++ = order.index->number;
    }
    return to;
}

struct kv_dynamo_span kv_dynamo_span_of(struct kv_dynamo_work *work, struct kv_dynamo_order order)
{
    uint8_t part[ORDER_BYTES_MAX];
    const size_t size = (size_t)(append_order(part, order) - part);

    return kv_dynamo_prefixed(
        work, kv_dynamo_join(work, kv_dynamo_table_prefix(order.table), kv_slice_of(part, size)));
}

struct kv_dynamo_span kv_dynamo_segment(struct kv_dynamo_work *work,
                                        struct kv_dynamo_order order,
                                        uint64_t segment,
                                        uint64_t count)
{
    struct kv_dynamo_span span = kv_dynamo_span_of(work, order);
    uint8_t hash[HASH_BYTES];

    if (segment + 1 < count) {
        kv_put_u64_be(hash, UINT64_MAX / count * (segment + 1));
        span.end = kv_dynamo_join(work, span.start, kv_slice_of(hash, sizeof hash));
    }
    kv_put_u64_be(hash, UINT64_MAX / count * segment);
    span.start = kv_dynamo_join(work, span.start, kv_slice_of(hash, sizeof hash));
    return span;
}

/* ---------------------------------------------------------------- items and entries */

static bool fits(struct kv_dynamo_order order, size_t role, const struct kv_dynamo_value *value)
{
    return value && value->type == kv_dynamo_schema_of(order)->at[role].type &&
           value->bytes.size > 0 && value->bytes.size <= key_bytes_max[role];
}

bool kv_dynamo_check_key(struct kv_dynamo_work *work,
                         struct kv_dynamo_order order,
                         size_t role,
                         const struct kv_dynamo_value *value)
{
    const struct kv_dynamo_key_attribute *key = &kv_dynamo_schema_of(order)->at[role];
    const struct kv_slice owner = order.index ? order.index->name : order.table->name;

    if (fits(order, role, value)) {
        return true;
    }
    if (!value || value->type != key->type) {
        return kv_dynamo_refuse(work,
                                "The provided key element does not match the schema of %.*s: %.*s "
                                "must have type %s, and is %s",
                                KV_DYNAMO_SHOW(owner),
                                KV_DYNAMO_SHOW(key->name),
                                kv_dynamo_type_names[key->type],
                                value ? kv_dynamo_type_names[value->type] : "missing");
    }
    return kv_dynamo_refuse(
        work,
        "The key attribute %.*s of %.*s has %zu bytes: it must not be empty, or have more than %zu",
        KV_DYNAMO_SHOW(key->name),
        KV_DYNAMO_SHOW(owner),
        value->bytes.size,
        key_bytes_max[role]);
}

static struct kv_slice ordered_bytes(const struct kv_dynamo_value *value, uint8_t *room)
{
    return value->type == KV_DYNAMO_N ? kv_slice_of(room, kv_dynamo_number_key(value->bytes, room))
                                      : value->bytes;
}

struct kv_slice kv_dynamo_key_prefix(struct kv_dynamo_work *work,
                                     struct kv_dynamo_order order,
                                     const struct kv_dynamo_value *partition,
                                     const struct kv_dynamo_value *sort)
{
    uint8_t numbers[2][KV_DYNAMO_NUMBER_KEY_BYTES_MAX];
    const struct kv_slice prefix = kv_dynamo_table_prefix(order.table);
    const struct kv_slice first = ordered_bytes(partition, numbers[0]);
    const struct kv_slice second = sort ? ordered_bytes(sort, numbers[1]) : none;
    uint8_t *key = kv_dynamo_alloc(work,
                                   prefix.size + ORDER_BYTES_MAX + HASH_BYTES + LENGTH_BYTES +
                                       first.size + 2 * second.size,
                                   1);
    uint8_t *at;

    if (!key) {
        return none;
    }
    at = append_order(append(key, prefix), order);
    kv_put_u64_be(at, XXH3_64bits(first.data, first.size));
    kv_put_u16_be(at + HASH_BYTES, (uint16_t)first.size);
    at = append(at + HASH_BYTES + LENGTH_BYTES, first);
    for (size_t i = 0; i < second.size; i++) {
        *at++ = second.data[i];
        if (second.data[i] == 0 && order.index) {
            *at++ = 0xff;
        }
    }
    return kv_slice_of(key, (size_t)(at - key));
}

struct kv_dynamo_span kv_dynamo_key_span(struct kv_dynamo_work *work,
                                         struct kv_dynamo_order order,
                                         const struct kv_dynamo_value *partition,
                                         const struct kv_dynamo_value *sort)
{
    const struct kv_slice key = kv_dynamo_key_prefix(work, order, partition, sort);

    if (order.index) {
        return kv_dynamo_prefixed(
            work, kv_dynamo_join(work, key, kv_slice_of(sort_key_end, sizeof sort_key_end)));
    }
    return (struct kv_dynamo_span){key, kv_dynamo_next_key(work, key)};
}

enum strictness { ANY, FIT_IF_PRESENT, REQUIRED };

/* Returns the prefix for the key attributes of an item, if all fit. */
static struct kv_slice prefix_of(struct kv_dynamo_work *work,
                                 struct kv_dynamo_order order,
                                 const struct kv_dynamo_value *item,
                                 enum strictness strictness)
{
    const struct kv_dynamo_schema *schema = kv_dynamo_schema_of(order);
    const struct kv_dynamo_value *values[2] = {NULL, NULL};
    bool all_fit = true;

    for (size_t i = 0; i < 2 && i < schema->count; i++) {
        values[i] = kv_dynamo_attribute(item, schema->at[i].name);
        if (strictness == REQUIRED || (strictness == FIT_IF_PRESENT && values[i])) {
            kv_dynamo_check_key(work, order, i, values[i]);
        }
        all_fit = all_fit && fits(order, i, values[i]);
    }
    return all_fit && values[0] ? kv_dynamo_key_prefix(work, order, values[0], values[1]) : none;
}

struct kv_slice kv_dynamo_item_key(struct kv_dynamo_work *work,
                                   const struct kv_dynamo_table *table,
                                   const struct kv_dynamo_value *item)
{
    return prefix_of(work, (struct kv_dynamo_order){.table = table}, item, REQUIRED);
}

static struct kv_slice entry_key(struct kv_dynamo_work *work,
                                 struct kv_dynamo_order order,
                                 const struct kv_dynamo_value *item,
                                 struct kv_slice item_key,
                                 enum strictness strictness)
{
    const struct kv_slice prefix = prefix_of(work, order, item, strictness);
    uint8_t tail[sizeof sort_key_end + 2 * (size_t)HASH_BYTES];
    uint8_t *at = append(tail, kv_slice_of(sort_key_end, sizeof sort_key_end));
    const XXH128_hash_t hash = XXH3_128bits(item_key.data, item_key.size);
    const bool is_too_long = prefix.size + sizeof tail >= KV_KEY_BYTES_MAX;

    if (is_too_long && strictness != ANY) {
        kv_dynamo_refuse(
            work,
            "The key attribute %.*s is too long for index %.*s: each zero byte counts twice",
            KV_DYNAMO_SHOW(order.index->schema.at[1].name),
            KV_DYNAMO_SHOW(order.index->name));
    }
    kv_put_u64_be(at, hash.high64);
    kv_put_u64_be(at + HASH_BYTES, hash.low64);
    return prefix.size == 0 || is_too_long
               ? none
               : kv_dynamo_join(work, prefix, kv_slice_of(tail, sizeof tail));
}

struct kv_slice kv_dynamo_entry_key(struct kv_dynamo_work *work,
                                    struct kv_dynamo_order order,
                                    const struct kv_dynamo_value *item,
                                    struct kv_slice item_key,
                                    bool is_new)
{
    return entry_key(work, order, item, item_key, is_new ? FIT_IF_PRESENT : ANY);
}

struct kv_slice kv_dynamo_exact_key(struct kv_dynamo_work *work,
                                    struct kv_dynamo_order order,
                                    const struct kv_dynamo_value *attributes)
{
    const struct kv_slice key = kv_dynamo_item_key(work, order.table, attributes);

    for (size_t i = 0; attributes && i < attributes->count && kv_dynamo_ok(work); i++) {
        const struct kv_slice name = attributes->elements[i].name;

        if (!kv_dynamo_is_key(&order.table->schema, name) &&
            !kv_dynamo_is_key(kv_dynamo_schema_of(order), name)) {
            kv_dynamo_refuse(
                work,
                "The provided key element does not match the schema: %.*s is no key attribute",
                KV_DYNAMO_SHOW(name));
        }
    }
    return order.index ? entry_key(work, order, attributes, key, REQUIRED) : key;
}
