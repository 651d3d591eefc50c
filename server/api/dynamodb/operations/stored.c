/* What an item means to its table: its validity, its projections and its expiry. */
#include "common/fiber.h"
#include "common/math/min_max.h"
#include "server/api/dynamodb/documents/number.h"
#include "server/api/dynamodb/operations/keys.h"

/* Amazon takes an older time for a mistake, and keeps the item. */
#define TTL_AGE_MAX_MS (UINT64_C(1826) * 24 * 3600 * 1000)
#define CLOCK_MARGIN_MS 60000u

const struct kv_dynamo_value *kv_dynamo_stored_if_valid(struct kv_dynamo_work *work,
                                                        const struct kv_dynamo_table *table,
                                                        const struct kv_dynamo_row *row)
{
    const struct kv_dynamo_value *item;

    if (row->revision == 0 || !kv_dynamo_ok(work)) {
        return NULL;
    }
    item = kv_dynamo_item_read(work, row->value);
    if (item && kv_slice_equal(kv_dynamo_item_key(work, table, item), row->key)) {
        return item;
    }
    if (work->error == KV_DYNAMO_VALIDATION || work->error == KV_DYNAMO_SERIALIZATION) {
        work->error = KV_DYNAMO_OK;
    }
    return NULL;
}

const struct kv_dynamo_value *kv_dynamo_stored(struct kv_dynamo_work *work,
                                               const struct kv_dynamo_table *table,
                                               const struct kv_dynamo_row *row)
{
    const struct kv_dynamo_value *item = kv_dynamo_stored_if_valid(work, table, row);
    char *key = !item && row->revision != 0
                    ? kv_dynamo_alloc(work, kv_base64_size(row->key.size), 1)
                    : NULL;

    if (key) {
        kv_dynamo_fail(work,
                       KV_DYNAMO_INTERNAL,
                       "A key of table %.*s holds no valid item, so another protocol has written "
                       "it. Restore or delete it. In base64 it is %.*s",
                       KV_DYNAMO_SHOW(table->name),
                       (int)kv_base64_encode(row->key, KV_BASE64_STANDARD, key),
                       key);
    }
    return item;
}

static bool is_key(struct kv_dynamo_order order, struct kv_slice name)
{
    return kv_dynamo_is_key(&order.table->schema, name) ||
           kv_dynamo_is_key(kv_dynamo_schema_of(order), name);
}

static bool shows_all(struct kv_dynamo_order order)
{
    return !order.index || order.index->projection == KV_DYNAMO_ALL;
}

bool kv_dynamo_is_projected(struct kv_dynamo_order order, struct kv_slice name)
{
    bool is_projected = shows_all(order) || is_key(order, name);

    for (size_t i = 0; !is_projected && i < order.index->included.count; i++) {
        is_projected = kv_slice_equal(order.index->included.at[i].text, name);
    }
    return is_projected;
}

static const struct kv_dynamo_value *keep(struct kv_dynamo_work *work,
                                          struct kv_dynamo_order order,
                                          const struct kv_dynamo_value *item,
                                          bool (*is_kept)(struct kv_dynamo_order order,
                                                          struct kv_slice name))
{
    const size_t n_of_index =
        order.index ? order.index->schema.count + order.index->included.count : 0;
    /* The first is the map itself. */
    struct kv_dynamo_value *values =
        kv_dynamo_alloc(work, 1 + order.table->schema.count + n_of_index, sizeof *values);

    if (!values) {
        return NULL;
    }
    *values = (struct kv_dynamo_value){.type = KV_DYNAMO_M, .elements = values + 1};
    for (size_t i = 0; i < item->count; i++) {
        if (is_kept(order, item->elements[i].name)) {
            values[++values->count] = item->elements[i];
        }
        kv_fiber_step();
    }
    return values;
}

const struct kv_dynamo_value *kv_dynamo_projected(struct kv_dynamo_work *work,
                                                  struct kv_dynamo_order order,
                                                  const struct kv_dynamo_value *item)
{
    return !item || shows_all(order) ? item : keep(work, order, item, kv_dynamo_is_projected);
}

const struct kv_dynamo_value *kv_dynamo_keys_of(struct kv_dynamo_work *work,
                                                struct kv_dynamo_order order,
                                                const struct kv_dynamo_value *item)
{
    return keep(work, order, item, is_key);
}

uint64_t kv_dynamo_ttl_time_ms(const struct kv_dynamo_table *table,
                               const struct kv_dynamo_value *item)
{
    const struct kv_dynamo_value *time =
        table->ttl_attribute.size > 0 ? kv_dynamo_attribute(item, table->ttl_attribute) : NULL;
    const int64_t time_ms =
        time && time->type == KV_DYNAMO_N ? kv_dynamo_number_thousandths(time->bytes) : 0;

    return time_ms > 0 && time_ms < INT64_MAX ? (uint64_t)time_ms : 0;
}

uint64_t kv_dynamo_expiry_ms(struct kv_dynamo_task *task,
                             const struct kv_dynamo_table *table,
                             const struct kv_dynamo_value *item)
{
    const uint64_t time_ms =
        table->job != KV_DYNAMO_STOP_TTL ? kv_dynamo_ttl_time_ms(table, item) : 0;

    return time_ms != 0 && time_ms + TTL_AGE_MAX_MS >= kv_dynamo_unix_ms(task) ? time_ms : 0;
}

uint64_t kv_dynamo_until_ms(struct kv_dynamo_task *task,
                            const struct kv_dynamo_table *table,
                            const struct kv_dynamo_value *item)
{
    const uint64_t until_ms = table->stream.is_open ? 0 : kv_dynamo_expiry_ms(task, table, item);
    const uint64_t ttl_max_ms = task->call->context->ttl_max_ms;
    /* The machine would refuse more than ttl-max, and has the leader's clock. */
    const uint64_t longest_ms = ttl_max_ms - kv_min_u64(ttl_max_ms / 16, CLOCK_MARGIN_MS);

    return until_ms != 0 && until_ms <= kv_dynamo_unix_ms(task) + longest_ms ? until_ms : 0;
}
