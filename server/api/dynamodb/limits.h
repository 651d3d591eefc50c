/* The limits of DynamoDB's API. Those without a reason are Amazon's. */
#ifndef KV_DYNAMO_LIMITS_H
#define KV_DYNAMO_LIMITS_H

#include "common/limits.h"

enum {
    KV_DYNAMO_REQUEST_BYTES_MAX = 16 * 1024 * 1024,
    /* Of JSON, in one request or item. Each becomes a node of a tree. */
    KV_DYNAMO_VALUES_MAX = 1000000,
    KV_DYNAMO_ITEM_BYTES_MAX = 400 * 1024,
    KV_DYNAMO_DEPTH_MAX = 32,
    /* A level of an item has two of JSON, and a request wraps its items. */
    KV_DYNAMO_JSON_DEPTH_MAX = 2 * KV_DYNAMO_DEPTH_MAX + 16,
    KV_DYNAMO_EXPRESSION_BYTES_MAX = 4096,
    KV_DYNAMO_STATEMENT_CHARACTERS_MAX = 8192,
    /* Open parentheses and operators. Amazon's 300 operators need fewer. */
    KV_DYNAMO_STATEMENT_DEPTH_MAX = 1024,
    /* AND multiplies the key conditions of a WHERE. This has room for Amazon's 50 partitions with
     * 100 sort keys each. Further conditions only filter. */
    KV_DYNAMO_COMBINED_TERMS_MAX = 16384,
    KV_DYNAMO_BATCH_STATEMENTS_MAX = 25,
    /* What expressions may look at in one item, or in one page: this bounds their time. */
    KV_DYNAMO_LOOKED_BYTES_MAX = 16 * 1024 * 1024,
    KV_DYNAMO_PARTITION_KEY_BYTES_MAX = 2048,
    KV_DYNAMO_SORT_KEY_BYTES_MAX = 1024,
    /* The attributes of a global index's partition key, or of its sort key; then of both. */
    KV_DYNAMO_KEY_PARTS_MAX = 4,
    KV_DYNAMO_KEY_ATTRIBUTES_MAX = 2 * KV_DYNAMO_KEY_PARTS_MAX,
    KV_DYNAMO_NAME_BYTES_MAX = 255, /* of a table, an index or a key attribute */
    KV_DYNAMO_GLOBAL_INDEXES_MAX = 20,
    KV_DYNAMO_LOCAL_INDEXES_MAX = 5,
    KV_DYNAMO_TAGS_MAX = 50,
    KV_DYNAMO_BATCH_WRITES_MAX = 25,
    KV_DYNAMO_ITEMS_MAX = 100, /* of a transaction, and of a batch that reads */
    KV_DYNAMO_TRANSACTION_BYTES_MAX = 4 * 1024 * 1024,
    KV_DYNAMO_PAGE_BYTES_MAX = 1024 * 1024,
    /* With it, the longest key of an item still fits KV_KEY_BYTES_MAX. */
    KV_DYNAMO_PREFIX_BYTES_MAX = 255,
    /* In progress on one node. Each has a stack, and Linux allows a process 65,530 mappings. */
    KV_DYNAMO_CALLS_MAX = 16384,
    /* A small call holds so much. Together these get an eighth of the memory limit. */
    KV_DYNAMO_CALL_BYTES = 40 * 1024,
    KV_DYNAMO_CALLS_SHARE = 8,
    KV_DYNAMO_MACHINE_VERSION_MIN = 10, /* an older cluster refuses each request */
};

#endif
