#include "server/machine/commands/order.h"

#include "common/fiber.h"
#include "common/math/min_max.h"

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

/* Keeps a reference in place of a copy, unless its value has to be made or read from elsewhere. */
static struct kv_order_item keep_item(struct kv_order *order, const struct kv_record *record)
{
    struct kv_copies *copies = &order->machine->store.copies;

    if (order->by != KV__RANGE_ORDER__ORDER_VALUE ||
        (record->type == KV_MACHINE_TYPE_STRING && !record->is_large)) {
        struct kv_order_item item = {.number = item_of(order, record).number};

        if (kv_ref_take_record(copies, record, &item.row)) {
            return item;
        }
    }
    return item_of(order,
                   order->n == order->most ? kv_copies_keep(copies, record, &order->slot) : record);
}

static struct kv_order_item read_item(const struct kv_order *order,
                                      const struct kv_order_item *item,
                                      union kv_ref_memory *memory)
{
    return item->record ? *item : item_of(order, kv_ref_read_record(item->row, memory));
}

static bool is_before(const struct kv_order *order,
                      const struct kv_order_item *a,
                      const struct kv_order_item *b)
{
    int sign = (a->number > b->number) - (a->number < b->number);

    if (sign == 0) {
        union kv_ref_memory memory[2];
        const struct kv_order_item x = read_item(order, a, &memory[0]);
        const struct kv_order_item y = read_item(order, b, &memory[1]);

        sign = kv_string_compare(&order->machine->store, &x.value, &y.value);
        if (sign == 0) {
            return kv_slice_compare(kv_record_key(x.record), kv_record_key(y.record)) < 0;
        }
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

    /* The arrays that doubling leaves behind would take more memory than the work counts. */
    if (order->capacity == 0) {
        order->capacity =
            kv_min_u64(kv_min_u64(order->most, order->expected), order->machine->store.work_max);
        order->items = kv_reply_alloc(order->machine, order->capacity * sizeof item);
    }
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
    struct kv_order_item item = keep_item(order, record);

    if (order->after.record && !is_before(order, &order->after, &item)) {
        if (item.record) {
            (void)kv_copies_keep(copies, item.record, &order->slot);
        }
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

const struct kv_record *kv_order_record(const struct kv_order *order, size_t i)
{
    const struct kv_order_item *item = &order->items[i];

    return item->record ? item->record
                        : kv_ref_copy_record(item->row, &order->machine->store.copies);
}
