/* Checks a key condition against the key schema, and finds its keys. */
#include "server/api/dynamodb/operations/keys.h"

/* Narrows the span of a partition. */
static void apply_sort_term(struct kv_dynamo_work *work,
                            struct kv_dynamo_order order,
                            struct kv_dynamo_span *span,
                            const struct kv_dynamo_value *partition,
                            const struct kv_dynamo_key_term *term)
{
    const struct kv_dynamo_span equal = kv_dynamo_key_span(work, order, partition, term->value);

    switch (term->relation) {
    case KV_DYNAMO_EQ:
        *span = equal;
        break;
    case KV_DYNAMO_LT:
        span->end = equal.start;
        break;
    case KV_DYNAMO_LE:
        span->end = equal.end;
        break;
    case KV_DYNAMO_GT:
        span->start = equal.end;
        break;
    case KV_DYNAMO_GE:
        span->start = equal.start;
        break;
    case KV_DYNAMO_BETWEEN:
        if (kv_dynamo_check_key(work, order, 1, term->upper)) {
            span->start = equal.start;
            span->end = kv_dynamo_key_span(work, order, partition, term->upper).end;
        }
        break;
    case KV_DYNAMO_BEGINS_WITH:
        *span = kv_dynamo_prefixed(work, kv_dynamo_key_prefix(work, order, partition, term->value));
        break;
    }
}

struct kv_dynamo_span kv_dynamo_key_condition(struct kv_dynamo_work *work,
                                              struct kv_dynamo_order order,
                                              const struct kv_dynamo_key_term *terms,
                                              size_t n_terms)
{
    struct kv_dynamo_span span = {0};
    const struct kv_dynamo_schema *schema = kv_dynamo_schema_of(order);
    const struct kv_dynamo_key_term *partition = NULL, *sort = NULL;

    for (size_t i = 0; i < n_terms; i++) {
        const struct kv_dynamo_key_term *term = &terms[i];

        *(kv_slice_equal(term->name, schema->at[0].name) ? &partition : &sort) = term;
    }
    if (!partition) {
        kv_dynamo_refuse(work,
                         "Query condition missed key schema element: %.*s",
                         KV_DYNAMO_SHOW(schema->at[0].name));
    } else if (partition->relation != KV_DYNAMO_EQ) {
        kv_dynamo_refuse(work,
                         "Query key condition not supported: the partition key %.*s needs =",
                         KV_DYNAMO_SHOW(partition->name));
    } else if (sort && !kv_dynamo_is_key(schema, sort->name)) {
        kv_dynamo_refuse(work,
                         "Query key condition not supported: %.*s is not the sort key, so it "
                         "belongs in a filter",
                         KV_DYNAMO_SHOW(sort->name));
    } else if (kv_dynamo_check_key(work, order, 0, partition->value)) {
        span = kv_dynamo_prefixed(work, kv_dynamo_key_prefix(work, order, partition->value, NULL));
        if (sort && kv_dynamo_check_key(work, order, 1, sort->value)) {
            apply_sort_term(work, order, &span, partition->value, sort);
        }
    }
    return span;
}
