/* The first records in an order other than by key, chosen from records that come one by one. A heap
 * holds the best so far, with the last of them at its root. Its memory is the running command's. */
#ifndef KV_MACHINE_ORDER_H
#define KV_MACHINE_ORDER_H

#include "server/machine/commands/answer.h"
#include "server/machine/store/pack/ref.h"

struct kv_order_item {
    const struct kv_record *record; /* NULL: see `row` */
    int64_t number;                 /* the version or revision that decides; else 0 */
    union {
        struct kv_string value; /* the value that decides; else empty */
        struct kv_ref row;
    };
    void *slot; /* of kv_copies_keep() */
};

/* The caller sets the first five fields, and zeroes the rest. */
struct kv_order {
    struct kv_machine *machine;
    Kv__RangeOrder by;
    bool descending;   /* records that compare equal ascend by key nevertheless */
    uint64_t most;     /* records that are kept; at least 1 */
    uint64_t expected; /* records that will come, as a rule at most */

    struct kv_order_item after; /* without a record: from the first on */
    struct kv_order_item *items;
    size_t n, capacity;
    void *slot;    /* that no item has */
    bool has_more; /* a record was dropped that comes after the kept ones */
};

/* Leaves out this record, and all that come before it. */
void kv_order_start_after(struct kv_order *order, const struct kv_record *record);
/* Returns the work of adding the record, in elements. */
uint64_t kv_order_work(const struct kv_order *order, const struct kv_record *record);
void kv_order_add(struct kv_order *order, const struct kv_record *record);
/* Sorts the items. No record may be added afterwards. */
void kv_order_finish(struct kv_order *order);
/* Returns the record of an item, which may be a new copy. */
const struct kv_record *kv_order_record(const struct kv_order *order, size_t i);

#endif
