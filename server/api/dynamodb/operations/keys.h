/* How a table lies in the store (docs/internals/dynamodb.md). Results are in the arena, and are
 * empty after an error. */
#ifndef KV_DYNAMO_KEYS_H
#define KV_DYNAMO_KEYS_H

#include "server/api/dynamodb/documents/expression.h"
#include "server/api/dynamodb/operations/catalog.h"

/* The items of a table, or the entries of one of its indexes. */
struct kv_dynamo_order {
    const struct kv_dynamo_table *table;
    const struct kv_dynamo_index *index; /* NULL: the items */
};

static inline const struct kv_dynamo_schema *kv_dynamo_schema_of(struct kv_dynamo_order order)
{
    return order.index ? &order.index->schema : &order.table->schema;
}

/* --- any keys --- */
struct kv_slice kv_dynamo_join(struct kv_dynamo_work *work, struct kv_slice a, struct kv_slice b);
/* Returns the least key above this one. */
struct kv_slice kv_dynamo_next_key(struct kv_dynamo_work *work, struct kv_slice key);
/* The same among the keys that this API writes. The result has at most KV_KEY_BYTES_MAX. */
struct kv_slice kv_dynamo_resume_key(struct kv_dynamo_work *work, struct kv_slice key);
/* Returns the keys with this prefix, which has a byte below FF. */
struct kv_dynamo_span kv_dynamo_prefixed(struct kv_dynamo_work *work, struct kv_slice prefix);

/* --- the parts of a table --- */
struct kv_slice kv_dynamo_definition_key(struct kv_dynamo_task *task, struct kv_slice name);
static inline struct kv_slice kv_dynamo_table_prefix(const struct kv_dynamo_table *table)
{
    return (struct kv_slice){table->key.data, table->key.size - 1};
}
struct kv_slice kv_dynamo_cursor_key(struct kv_dynamo_work *work,
                                     const struct kv_dynamo_table *table);
struct kv_slice kv_dynamo_token_key(struct kv_dynamo_work *work,
                                    const struct kv_dynamo_table *table,
                                    struct kv_slice token);
struct kv_dynamo_span kv_dynamo_span_of(struct kv_dynamo_work *work, struct kv_dynamo_order order);
/* Returns one of `count` parts of that span, each with whole partitions. */
struct kv_dynamo_span kv_dynamo_segment(struct kv_dynamo_work *work,
                                        struct kv_dynamo_order order,
                                        uint64_t segment,
                                        uint64_t count);

/* --- items and entries --- */
/* Values for the first attributes of a key schema: at least for those of its partition key. */
struct kv_dynamo_key_values {
    const struct kv_dynamo_value *at[KV_DYNAMO_KEY_ATTRIBUTES_MAX];
    size_t count;
};

/* Checks the value of a condition on the attribute at this position of the key schema. */
void kv_dynamo_check_key(struct kv_dynamo_work *work,
                         struct kv_dynamo_order order,
                         size_t position,
                         const struct kv_dynamo_value *value);
/* Checks the values, and returns the keys that have them. */
struct kv_dynamo_span kv_dynamo_key_span(struct kv_dynamo_work *work,
                                         struct kv_dynamo_order order,
                                         const struct kv_dynamo_key_values *values);
/* The same, but the last value, if it is of the sort key, is only the attribute's beginning. */
struct kv_dynamo_span kv_dynamo_prefix_span(struct kv_dynamo_work *work,
                                            struct kv_dynamo_order order,
                                            const struct kv_dynamo_key_values *values);
/* Checks the key attributes of an item, and returns its key. */
struct kv_slice kv_dynamo_item_key(struct kv_dynamo_work *work,
                                   const struct kv_dynamo_table *table,
                                   const struct kv_dynamo_value *item);
/* The same for an item that is put, with errors that name the attribute. */
struct kv_slice kv_dynamo_new_item_key(struct kv_dynamo_work *work,
                                       const struct kv_dynamo_table *table,
                                       const struct kv_dynamo_value *item);
/* The same for Key and ExclusiveStartKey, which have just the key attributes of the table and of
 * the index. Returns the key in this order. */
struct kv_slice kv_dynamo_exact_key(struct kv_dynamo_work *work,
                                    struct kv_dynamo_order order,
                                    const struct kv_dynamo_value *attributes);
/* Tells whether the error is a key attribute that is missing, unknown, or of the wrong type. */
bool kv_dynamo_is_key_mismatch(const struct kv_dynamo_work *work);
/* Returns the key of an item's entry. It is empty if the item is NULL, or does not fit the index.
 */
struct kv_slice kv_dynamo_entry_key(struct kv_dynamo_work *work,
                                    struct kv_dynamo_order order,
                                    const struct kv_dynamo_value *item,
                                    struct kv_slice item_key);
/* Refuses a new item with a key attribute that does not fit the index. update: what has made the
 * item, or NULL. */
void kv_dynamo_check_entry(struct kv_dynamo_work *work,
                           struct kv_dynamo_order order,
                           const struct kv_dynamo_value *item,
                           const struct kv_dynamo_program *update);

/* --- key_condition.c --- */
/* Returns the keys for which all terms hold. The terms are of different attributes, in any order.
 * Refuses terms that are no key condition of this order, and values that do not fit their key. */
struct kv_dynamo_span kv_dynamo_key_condition(struct kv_dynamo_work *work,
                                              struct kv_dynamo_order order,
                                              const struct kv_dynamo_key_term *terms,
                                              size_t n_terms);

/* --- stored.c --- */
/* Reads the value of a row with this key, and checks that they belong together. Returns NULL also
 * for an absent row. Another protocol may have written anything: InternalServerError. */
const struct kv_dynamo_value *kv_dynamo_stored(struct kv_dynamo_work *work,
                                               const struct kv_dynamo_table *table,
                                               const struct kv_dynamo_row *row);
/* The same, but a bad item counts as absent. */
const struct kv_dynamo_value *kv_dynamo_stored_if_valid(struct kv_dynamo_work *work,
                                                        const struct kv_dynamo_table *table,
                                                        const struct kv_dynamo_row *row);
bool kv_dynamo_is_projected(struct kv_dynamo_order order, struct kv_slice name);
/* Return the attributes of an item that the order shows, and those that are its keys. */
const struct kv_dynamo_value *kv_dynamo_projected(struct kv_dynamo_work *work,
                                                  struct kv_dynamo_order order,
                                                  const struct kv_dynamo_value *item);
const struct kv_dynamo_value *kv_dynamo_keys_of(struct kv_dynamo_work *work,
                                                struct kv_dynamo_order order,
                                                const struct kv_dynamo_value *item);
/* Returns the Unix time in an item's TTL attribute, or 0. Takes NULL. */
uint64_t kv_dynamo_ttl_time_ms(const struct kv_dynamo_table *table,
                               const struct kv_dynamo_value *item);
/* The same if the item expires at that time. */
uint64_t kv_dynamo_expiry_ms(struct kv_dynamo_task *task,
                             const struct kv_dynamo_table *table,
                             const struct kv_dynamo_value *item);
/* The same if the store expires it. With a stream the keeper does (keeper/schedule.h). */
uint64_t kv_dynamo_until_ms(struct kv_dynamo_task *task,
                            const struct kv_dynamo_table *table,
                            const struct kv_dynamo_value *item);

#endif
