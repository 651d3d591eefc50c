#include "server/machine/commands/order.h"

#include "common/fiber.h"

/* Of a value, as much work as one element: a heap compares it several times. */
enum { ELEMENT_COMPARED_BYTES = 1024 };

static struct kv_order_item item_of(const struct kv_order *order, const struct kv_record *record)
{
    struct kv_order_item item = {.record = record};

    switch (order->by) {
    case KV__RANGE_ORDER__ORDER_VERSION:
        item.number = (int64_t)record->version;
        break;
    case KV__RANGE_ORDER__ORDER_CREATE:
        item.number = record->create_revision;
        break;
    case KV__RANGE_ORDER__ORDER_MOD:
        item.number = record->mod_revision;
        break;
    default:
        /* Other types and long strings are listed without a value. */
        if (kv_listed_size(record) > 0) {
            (void)kv_record_string(order->machine, record, &item.value);
        }
        break;
    }
    return item;
}

static bool is_before(const struct kv_order *order,
                      const struct kv_order_item *a,
                      const struct kv_order_item *b)
{
    int sign = (a->number > b->number) - (a->number < b->number);

    sign = sign ? sign : kv_string_compare(&order->machine->store, &a->value, &b->value);
    if (sign == 0) {
        return kv_slice_compare(kv_record_key(a->record), kv_record_key(b->record)) < 0;
    }
    return order->descending ? sign > 0 : sign < 0;
}

/* Puts the item in place of the root of the heap that has the first n items. */
static void sift_down(struct kv_order *order, size_t n, struct kv_order_item item)
{
    struct kv_order_item *items = order->items;
    size_t at = 0;

    for (size_t child = 1; child < n; child = 2 * at + 1) {
        child += child + 1 < n && is_before(order, &items[child], &items[child + 1]);
        if (!is_before(order, &item, &items[child])) {
            break;
        }
        items[at] = items[child];
        at = child;
    }
    items[at] = item;
}

static void push(struct kv_order *order, struct kv_order_item item)
{
    size_t at = order->n;

    order->items =
        kv_reply_grow(order->machine, order->items, order->n++, &order->capacity, sizeof item);
    for (; at > 0 && is_before(order, &order->items[(at - 1) / 2], &item); at = (at - 1) / 2) {
        order->items[at] = order->items[(at - 1) / 2];
    }
    order->items[at] = item;
}

void kv_order_start_after(struct kv_order *order, const struct kv_record *record)
{
    order->after = item_of(order, record);
}

uint64_t kv_order_work(const struct kv_order *order, const struct kv_record *record)
{
    const bool by_value = order->by == KV__RANGE_ORDER__ORDER_VALUE;

    return 1 + (by_value ? kv_listed_size(record) / ELEMENT_COMPARED_BYTES : 0);
}

void kv_order_add(struct kv_order *order, const struct kv_record *record)
{
    struct kv_copies *copies = &order->machine->store.copies;
    const bool is_full = order->n == order->most;
    struct kv_order_item item =
        item_of(order, is_full ? kv_copies_keep(copies, record, &order->slot) : record);

    if (order->after.record && !is_before(order, &order->after, &item)) {
        (void)kv_copies_keep(copies, item.record, &order->slot);
        return;
    }
    if (!is_full) {
        push(order, item);
        return;
    }
    order->has_more = true;
    if (is_before(order, &item, &order->items[0])) {
        item.slot = order->slot;
        order->slot = order->items[0].slot;
        sift_down(order, order->n, item);
    }
}

void kv_order_finish(struct kv_order *order)
{
    for (size_t n = order->n; n > 1; n--) {
        const struct kv_order_item last = order->items[0];

        kv_fiber_step();
        sift_down(order, n - 1, order->items[n - 1]);
        order->items[n - 1] = last;
    }
}
