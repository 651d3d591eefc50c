#include "server/api/dynamodb/operations/keys.h"

#include "server/api/dynamodb/documents/number.h"

#include <string.h>
#include <xxhash.h>

#define MISMATCH "The provided key element does not match the schema"
#define MISSING KV_DYNAMO_INVALID "Missing the key "
#define WRONG_TYPE KV_DYNAMO_INVALID "Type mismatch for "
#define NOT_VALID "One or more parameter values are not valid. "
#define EMPTY "The AttributeValue for a key attribute cannot contain an empty %s value."
#define UPDATED "The update expression attempted to update "

enum { ORDER_BYTES_MAX = 2, HASH_BYTES = 8, LENGTH_BYTES = 2 };

_Static_assert(KV_DYNAMO_PREFIX_BYTES_MAX + KV_DYNAMO_NAME_BYTES_MAX + 1 + ORDER_BYTES_MAX +
                       HASH_BYTES + LENGTH_BYTES + KV_DYNAMO_PARTITION_KEY_BYTES_MAX +
                       KV_DYNAMO_SORT_KEY_BYTES_MAX <
                   KV_KEY_BYTES_MAX,
               "every item has a key");

/* By role, for all its attributes together. */
static const size_t key_bytes_max[] = {KV_DYNAMO_PARTITION_KEY_BYTES_MAX,
                                       KV_DYNAMO_SORT_KEY_BYTES_MAX};
/* Follows each attribute of an entry's sort key, in which a zero byte is 00 FF. */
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

static bool
fits(const struct kv_dynamo_schema *schema, size_t position, const struct kv_dynamo_value *value)
{
    return value && value->type == schema->at[position].type && value->bytes.size > 0 &&
           value->bytes.size <= key_bytes_max[kv_dynamo_role_at(schema, position)];
}

/* Where the value of a key attribute is from. Amazon's texts differ by that. */
enum source { KEY, CONDITION, NEW_ITEM, UPDATE, COPY /* an update, from another attribute */ };

static void refuse_type(struct kv_dynamo_work *work,
                        struct kv_dynamo_order order,
                        const struct kv_dynamo_key_attribute *key,
                        const struct kv_dynamo_value *value,
                        enum source source)
{
    const char *wanted = kv_dynamo_type_names[key->type];
    const char *found = value ? kv_dynamo_type_names[value->type] : "missing";
    const struct kv_slice owner = order.index ? order.index->name : order.table->name;

    if (source == KEY) {
        kv_dynamo_refuse_exactly(work, MISMATCH);
    } else if (source == CONDITION) {
        kv_dynamo_refuse(work,
                         MISMATCH " of %.*s: %.*s must have type %s, and is %s",
                         KV_DYNAMO_SHOW(owner),
                         KV_DYNAMO_SHOW(key->name),
                         wanted,
                         found);
    } else if (source == COPY) {
        kv_dynamo_refuse_exactly(work, UPDATED "the secondary index key to unsupported type");
    } else if (order.index) {
        kv_dynamo_refuse_exactly(work,
                                 WRONG_TYPE
                                 "Index Key %.*s Expected: %s Actual: %s IndexName: %.*s",
                                 KV_DYNAMO_SHOW(key->name),
                                 wanted,
                                 found,
                                 KV_DYNAMO_SHOW(owner));
    } else if (value) {
        kv_dynamo_refuse_exactly(work,
                                 WRONG_TYPE "key %.*s expected: %s actual: %s",
                                 KV_DYNAMO_SHOW(key->name),
                                 wanted,
                                 found);
    } else {
        kv_dynamo_refuse_exactly(work, MISSING "%.*s in the item", KV_DYNAMO_SHOW(key->name));
    }
}

static void refuse_empty(struct kv_dynamo_work *work,
                         struct kv_dynamo_order order,
                         const struct kv_dynamo_key_attribute *key,
                         enum source source)
{
    const char *type = key->type == KV_DYNAMO_S ? "string" : "binary";

    if (!order.index) {
        kv_dynamo_refuse_exactly(
            work, NOT_VALID EMPTY " Key: %.*s", type, KV_DYNAMO_SHOW(key->name));
    } else if (source >= UPDATE) {
        kv_dynamo_refuse_exactly(work,
                                 NOT_VALID UPDATED
                                 "a secondary index key to a value that is not supported. " EMPTY,
                                 type);
    } else {
        kv_dynamo_refuse_exactly(
            work,
            NOT_VALID "A value specified for a secondary index key is not supported. " EMPTY
                      " IndexName: %.*s, IndexKey: %.*s",
            type,
            KV_DYNAMO_SHOW(order.index->name),
            KV_DYNAMO_SHOW(key->name));
    }
}

/* Refuses a value that does not fit. Amazon's "of2048" lacks the space. */
static void refuse_value(struct kv_dynamo_work *work,
                         struct kv_dynamo_order order,
                         size_t position,
                         const struct kv_dynamo_value *value,
                         enum source source)
{
    const struct kv_dynamo_schema *schema = kv_dynamo_schema_of(order);
    const struct kv_dynamo_key_attribute *key = &schema->at[position];
    const size_t bytes_max = key_bytes_max[kv_dynamo_role_at(schema, position)];

    if (!value || value->type != key->type) {
        refuse_type(work, order, key, value, source);
    } else if (value->bytes.size == 0) {
        refuse_empty(work, order, key, source);
    } else if (source >= UPDATE) {
        kv_dynamo_refuse_exactly(work,
                                 UPDATED "the secondary index key beyond allowed size limits");
    } else if (order.index && source == NEW_ITEM) {
        kv_dynamo_refuse_exactly(work,
                                 KV_DYNAMO_INVALID
                                 "Size limit exceeded for Index Key %.*s Actual Size: %zu bytes "
                                 "Max Size: %zu bytes IndexName: %.*s",
                                 KV_DYNAMO_SHOW(key->name),
                                 value->bytes.size,
                                 bytes_max,
                                 KV_DYNAMO_SHOW(order.index->name));
    } else {
        kv_dynamo_refuse_exactly(
            work,
            KV_DYNAMO_INVALID "%s%zu bytes",
            position < schema->n_partition
                ? "Size of hashkey has exceeded the maximum size limit of"
                : "Aggregated size of all range keys has exceeded the size limit of ",
            bytes_max);
    }
}

void kv_dynamo_check_key(struct kv_dynamo_work *work,
                         struct kv_dynamo_order order,
                         size_t position,
                         const struct kv_dynamo_value *value)
{
    if (!fits(kv_dynamo_schema_of(order), position, value)) {
        refuse_value(work, order, position, value, CONDITION);
    }
}

/* Which values that do not fit are errors. */
struct rule {
    enum { ANY, FIT_IF_PRESENT, REQUIRED } strictness;
    enum source source;
    const struct kv_dynamo_program *update; /* of UPDATE */
};

static const struct rule for_keys = {.strictness = REQUIRED, .source = KEY};
static const struct rule for_conditions = {.strictness = REQUIRED, .source = CONDITION};

/* Checks the sizes of an index's keys of several attributes. Each value fits its attribute. */
static bool fit_together(struct kv_dynamo_work *work,
                         struct kv_dynamo_order order,
                         const struct kv_dynamo_key_values *values,
                         const struct rule *rule)
{
    const struct kv_dynamo_schema *schema = &order.index->schema;
    size_t bytes[] = {0, 0};

    for (size_t i = 0; i < values->count; i++) {
        const struct kv_dynamo_value *value = values->at[i];
        const enum kv_dynamo_role role = kv_dynamo_role_at(schema, i);

        bytes[role] +=
            value->type == KV_DYNAMO_N ? kv_dynamo_number_bytes(value->bytes) : value->bytes.size;
        if (bytes[role] <= key_bytes_max[role]) {
            continue;
        }
        if (rule->strictness != ANY) {
            kv_dynamo_refuse(work,
                             "The %s attributes of index %.*s have %zu bytes up to %.*s: their "
                             "size limit is %zu together",
                             kv_dynamo_roles[role],
                             KV_DYNAMO_SHOW(order.index->name),
                             bytes[role],
                             KV_DYNAMO_SHOW(schema->at[i].name),
                             key_bytes_max[role]);
        }
        return false;
    }
    return true;
}

static bool all_fit(struct kv_dynamo_work *work,
                    struct kv_dynamo_order order,
                    const struct kv_dynamo_key_values *values,
                    const struct rule *rule)
{
    const struct kv_dynamo_schema *schema = kv_dynamo_schema_of(order);
    bool do_fit = true;

    for (size_t i = 0; i < values->count; i++) {
        if (fits(schema, i, values->at[i])) {
            continue;
        }
        if (rule->strictness == REQUIRED || (rule->strictness == FIT_IF_PRESENT && values->at[i])) {
            const bool is_copy = kv_dynamo_update_copies(rule->update, schema->at[i].name);

            refuse_value(work, order, i, values->at[i], is_copy ? COPY : rule->source);
        }
        do_fit = false;
    }
    return do_fit && (!order.index || !kv_dynamo_is_composite(schema) ||
                      fit_together(work, order, values, rule));
}

static struct kv_slice ordered_bytes(const struct kv_dynamo_value *value, uint8_t *room)
{
    return value->type == KV_DYNAMO_N ? kv_slice_of(room, kv_dynamo_number_key(value->bytes, room))
                                      : value->bytes;
}

static uint8_t *append_escaped(uint8_t *to, struct kv_slice bytes)
{
    for (size_t i = 0; i < bytes.size; i++) {
        *to++ = bytes.data[i];
        if (bytes.data[i] == 0) {
            *to++ = 0xff;
        }
    }
    return to;
}

/* Returns a key up to the last byte of the last value. All values fit. */
static struct kv_slice encode(struct kv_dynamo_work *work,
                              struct kv_dynamo_order order,
                              const struct kv_dynamo_key_values *values)
{
    const size_t n_partition = kv_dynamo_schema_of(order)->n_partition, count = values->count;
    const struct kv_slice prefix = kv_dynamo_table_prefix(order.table);
    uint8_t numbers[KV_DYNAMO_KEY_ATTRIBUTES_MAX][KV_DYNAMO_NUMBER_KEY_BYTES_MAX];
    struct kv_slice parts[KV_DYNAMO_KEY_ATTRIBUTES_MAX];
    size_t size = prefix.size + ORDER_BYTES_MAX + HASH_BYTES;
    uint64_t hash = 0;
    uint8_t *key, *at;

    for (size_t i = 0; i < count; i++) {
        parts[i] = ordered_bytes(values->at[i], numbers[i]);
        if (i < n_partition) {
            hash = XXH3_64bits_withSeed(parts[i].data, parts[i].size, hash);
            size += LENGTH_BYTES + parts[i].size;
        } else {
            size += (i > n_partition ? sizeof sort_key_end : 0) + 2 * parts[i].size;
        }
    }
    key = kv_dynamo_alloc(work, size, 1);
    if (!key) {
        return none;
    }
    at = append_order(append(key, prefix), order);
    kv_put_u64_be(at, hash);
    at += HASH_BYTES;
    for (size_t i = 0; i < count; i++) {
        if (i < n_partition) {
            kv_put_u16_be(at, (uint16_t)parts[i].size);
            at += LENGTH_BYTES;
        } else if (i > n_partition) {
            at = append(at, kv_slice_of(sort_key_end, sizeof sort_key_end));
        }
        at = order.index && i >= n_partition ? append_escaped(at, parts[i]) : append(at, parts[i]);
    }
    return kv_slice_of(key, (size_t)(at - key));
}

struct kv_dynamo_span kv_dynamo_prefix_span(struct kv_dynamo_work *work,
                                            struct kv_dynamo_order order,
                                            const struct kv_dynamo_key_values *values)
{
    return kv_dynamo_prefixed(
        work, all_fit(work, order, values, &for_conditions) ? encode(work, order, values) : none);
}

struct kv_dynamo_span kv_dynamo_key_span(struct kv_dynamo_work *work,
                                         struct kv_dynamo_order order,
                                         const struct kv_dynamo_key_values *values)
{
    const struct kv_slice key =
        all_fit(work, order, values, &for_conditions) ? encode(work, order, values) : none;

    if (values->count == kv_dynamo_schema_of(order)->n_partition) {
        return kv_dynamo_prefixed(work, key);
    }
    if (order.index) {
        return kv_dynamo_prefixed(
            work, kv_dynamo_join(work, key, kv_slice_of(sort_key_end, sizeof sort_key_end)));
    }
    return (struct kv_dynamo_span){key, kv_dynamo_next_key(work, key)};
}

/* Returns the prefix for the key attributes of an item, if all fit. */
static struct kv_slice prefix_of(struct kv_dynamo_work *work,
                                 struct kv_dynamo_order order,
                                 const struct kv_dynamo_value *item,
                                 const struct rule *rule)
{
    const struct kv_dynamo_schema *schema = kv_dynamo_schema_of(order);
    struct kv_dynamo_key_values values = {.count = schema->count};

    for (size_t i = 0; i < values.count; i++) {
        values.at[i] = kv_dynamo_attribute(item, schema->at[i].name);
    }
    return all_fit(work, order, &values, rule) ? encode(work, order, &values) : none;
}

struct kv_slice kv_dynamo_item_key(struct kv_dynamo_work *work,
                                   const struct kv_dynamo_table *table,
                                   const struct kv_dynamo_value *item)
{
    return prefix_of(work, (struct kv_dynamo_order){.table = table}, item, &for_keys);
}

struct kv_slice kv_dynamo_new_item_key(struct kv_dynamo_work *work,
                                       const struct kv_dynamo_table *table,
                                       const struct kv_dynamo_value *item)
{
    static const struct rule rule = {.strictness = REQUIRED, .source = NEW_ITEM};

    return prefix_of(work, (struct kv_dynamo_order){.table = table}, item, &rule);
}

static struct kv_slice entry_key(struct kv_dynamo_work *work,
                                 struct kv_dynamo_order order,
                                 const struct kv_dynamo_value *item,
                                 struct kv_slice item_key,
                                 const struct rule *rule)
{
    const struct kv_slice prefix = prefix_of(work, order, item, rule);
    uint8_t tail[sizeof sort_key_end + 2 * (size_t)HASH_BYTES];
    uint8_t *at = append(tail, kv_slice_of(sort_key_end, sizeof sort_key_end));
    const XXH128_hash_t hash = XXH3_128bits(item_key.data, item_key.size);
    const bool is_too_long = prefix.size + sizeof tail >= KV_KEY_BYTES_MAX;

    if (is_too_long && rule->strictness != ANY) {
        kv_dynamo_refuse(
            work,
            "The key attribute %.*s is too long for index %.*s: each zero byte counts twice",
            KV_DYNAMO_SHOW(order.index->schema.at[order.index->schema.count - 1].name),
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
                                    struct kv_slice item_key)
{
    return entry_key(work, order, item, item_key, &(struct rule){.strictness = ANY});
}

void kv_dynamo_check_entry(struct kv_dynamo_work *work,
                           struct kv_dynamo_order order,
                           const struct kv_dynamo_value *item,
                           const struct kv_dynamo_program *update)
{
    entry_key(work,
              order,
              item,
              none,
              &(struct rule){FIT_IF_PRESENT, update ? UPDATE : NEW_ITEM, update});
}

bool kv_dynamo_is_key_mismatch(const struct kv_dynamo_work *work)
{
    const struct kv_slice text =
        kv_slice_str(work->error == KV_DYNAMO_VALIDATION ? work->message : "");

    return kv_slice_has_prefix(text, kv_slice_str(MISMATCH)) ||
           kv_slice_has_prefix(text, kv_slice_str(MISSING)) ||
           kv_slice_has_prefix(text, kv_slice_str(WRONG_TYPE));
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
            kv_dynamo_refuse_exactly(work, MISMATCH);
        }
    }
    return order.index ? entry_key(work, order, attributes, key, &for_keys) : key;
}
