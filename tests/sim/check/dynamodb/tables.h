/* Judges the tables of the profile `dynamodb` by their stored keys, at every revision (truth.h).
 *
 * All attributes are numbers. `id` is the key, `a` and `b` may have an index, `e` is the expiry,
 * and `n` is an amount. `w` is the stamp of the item's last write; no other write has that stamp.
 */
#ifndef KV_TESTS_SIM_TABLES_H
#define KV_TESTS_SIM_TABLES_H

#include "server/api/dynamodb/documents/json.h"
#include "tests/sim/check/truth.h"

/* Upper case sorts before the keys that the search for an order follows. */
#define TABLES_PREFIX "D/"

/* The bank has accounts, whose sum is 0, and after them counters. The stock has many items. */
enum table_id { TABLE_BANK, TABLE_STOCK, TABLE_COUNT };
enum { TABLE_ACCOUNTS = 5, TABLE_COUNTERS = 2, TABLE_ITEMS_MAX = 1700, TABLE_INDEXES = 2 };
enum { TABLE_VALUES = 4 }; /* of an indexed attribute, from 1 */
extern const char *const table_names[TABLE_COUNT];

/* An absent attribute is 0. */
struct table_item {
    int64_t id, stamp, amount, expiry_s;
    int64_t indexed[TABLE_INDEXES];
};

enum table_outcome { TABLE_UNKNOWN, TABLE_DONE, TABLE_REFUSED };

/* A Query of an index. It must be true at some revision between its start and its answer. */
struct table_query {
    enum table_id table;
    unsigned index;
    int64_t value;
    int64_t first_revision, last_revision;
    int64_t stamp_sum; /* of the items that cannot expire */
    bool is_explained;
};

/* What the clients have been answered. Zero-initialise. */
struct table_claims {
    enum table_outcome *outcomes; /* by stamp - 1 */
    size_t n_stamps, stamps_capacity;
    struct table_query *queries;
    size_t n_queries, queries_capacity;
};

static inline bool table_may_expire(enum table_id table, int64_t id)
{
    return table == TABLE_STOCK && id % 4 == 0;
}

/* Takes the attributes of an item. */
struct table_item table_item_read(struct kv_dynamo_work *work, struct kv_dynamo_list attributes);
void table_claims_deinit(struct table_claims *claims);
void tables_judge(struct table_claims *claims,
                  const struct truth *truth,
                  struct checkers *checkers);

#endif
