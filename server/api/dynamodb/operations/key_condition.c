/* Checks a key condition against the key schema, and finds its keys. */
#include "common/math/min_max.h"
#include "server/api/dynamodb/operations/keys.h"

/* The terms of a condition, by the positions of their attributes in the schema. */
struct condition {
    const struct kv_dynamo_key_term *at[KV_DYNAMO_KEY_ATTRIBUTES_MAX];
    size_t count;                             /* up to the last term */
    const struct kv_dynamo_key_term *foreign; /* of an attribute that the schema lacks */
};

static void place(struct condition *condition,
                  const struct kv_dynamo_schema *schema,
                  const struct kv_dynamo_key_term *term)
{
    for (size_t i = 0; i < schema->count; i++) {
        if (kv_slice_equal(schema->at[i].name, term->name)) {
            condition->at[i] = term;
            condition->count = kv_max_size(condition->count, i + 1);
            return;
        }
    }
    condition->foreign = term;
}

/* Checks the term at a position that needs an equality, and returns its value. */
static const struct kv_dynamo_value *need_equality(struct kv_dynamo_work *work,
                                                   const struct kv_dynamo_schema *schema,
                                                   const struct condition *condition,
                                                   size_t position)
{
    const struct kv_dynamo_key_term *term = condition->at[position];
    const struct kv_slice name = schema->at[position].name;

    if (term && term->relation == KV_DYNAMO_EQ) {
        return term->value;
    }
    if (position >= schema->n_partition) {
        kv_dynamo_refuse(work,
                         "Query key condition not supported: the RANGE attribute %.*s needs an "
                         "equality, because the later %.*s has a condition",
                         KV_DYNAMO_SHOW(name),
                         KV_DYNAMO_SHOW(schema->at[condition->count - 1].name));
    } else if (term) {
        kv_dynamo_refuse(work,
                         "Query key condition not supported: the partition key %.*s needs =",
                         KV_DYNAMO_SHOW(name));
    } else {
        kv_dynamo_refuse(
            work, "Query condition missed key schema element: %.*s", KV_DYNAMO_SHOW(name));
    }
    return NULL;
}

/* Returns the keys that have the values, and whose next attribute meets the term. */
static struct kv_dynamo_span narrow(struct kv_dynamo_work *work,
                                    struct kv_dynamo_order order,
                                    struct kv_dynamo_key_values values,
                                    const struct kv_dynamo_key_term *term)
{
    const struct kv_dynamo_span all = kv_dynamo_key_span(work, order, &values);
    struct kv_dynamo_span equal;

    values.at[values.count++] = term->value;
    equal = kv_dynamo_key_span(work, order, &values);
    switch (term->relation) {
    case KV_DYNAMO_EQ:
        break;
    case KV_DYNAMO_LT:
        return (struct kv_dynamo_span){all.start, equal.start};
    case KV_DYNAMO_LE:
        return (struct kv_dynamo_span){all.start, equal.end};
    case KV_DYNAMO_GT:
        return (struct kv_dynamo_span){equal.end, all.end};
    case KV_DYNAMO_GE:
        return (struct kv_dynamo_span){equal.start, all.end};
    case KV_DYNAMO_BETWEEN:
        values.at[values.count - 1] = term->upper;
        return (struct kv_dynamo_span){equal.start, kv_dynamo_key_span(work, order, &values).end};
    case KV_DYNAMO_BEGINS_WITH:
        return kv_dynamo_prefix_span(work, order, &values);
    }
    return equal;
}

struct kv_dynamo_span kv_dynamo_key_condition(struct kv_dynamo_work *work,
                                              struct kv_dynamo_order order,
                                              const struct kv_dynamo_key_term *terms,
                                              size_t n_terms)
{
    const struct kv_dynamo_schema *schema = kv_dynamo_schema_of(order);
    struct condition condition = {0};
    struct kv_dynamo_key_values values = {0};
    const struct kv_dynamo_key_term *last;

    for (size_t i = 0; i < n_terms; i++) {
        place(&condition, schema, &terms[i]);
    }
    for (; values.count < schema->n_partition || values.count + 1 < condition.count;
         values.count++) {
        values.at[values.count] = need_equality(work, schema, &condition, values.count);
    }
    if (condition.foreign) {
        kv_dynamo_refuse(work,
                         "Query key condition not supported: %.*s is not the sort key, so it "
                         "belongs in a filter",
                         KV_DYNAMO_SHOW(condition.foreign->name));
    }
    last = condition.at[values.count];
    return last ? narrow(work, order, values, last) : kv_dynamo_key_span(work, order, &values);
}
