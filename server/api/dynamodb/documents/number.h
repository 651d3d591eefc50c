/* DynamoDB's numbers: 38 decimal digits, from 1E-130 to under 1E+126. Outside of this module a
 * number is its normal text, without exponent and needless zeros. Pure; errors as in work.h. */
#ifndef KV_DYNAMO_NUMBER_H
#define KV_DYNAMO_NUMBER_H

#include "server/api/dynamodb/documents/work.h"

enum { KV_DYNAMO_NUMBER_KEY_BYTES_MAX = 22 };

/* Writes bytes whose order is that of the numbers, and returns their size. No result begins with
 * another. They are a sign, the exponent + 130, pairs of digits + 1, and 0. A negative number has
 * all but the first inverted. */
size_t kv_dynamo_number_key(struct kv_slice number, uint8_t *ret_key);
/* Returns 1,000 times the number, rounded toward zero, and at most INT64_MAX in magnitude. */
int64_t kv_dynamo_number_thousandths(struct kv_slice number);

/* Returns the normal text of any spelling; empty after an error. */
struct kv_slice kv_dynamo_number_read(struct kv_dynamo_work *work, struct kv_slice text);
/* The same for a + b, or a - b. The result is exact, or is refused. */
struct kv_slice kv_dynamo_number_sum(struct kv_dynamo_work *work,
                                     struct kv_slice a,
                                     struct kv_slice b,
                                     bool subtracts);
int kv_dynamo_number_compare(struct kv_slice a, struct kv_slice b);
/* Returns the size by Amazon's count. */
size_t kv_dynamo_number_bytes(struct kv_slice number);

#endif
