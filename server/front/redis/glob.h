/* Patterns of redis: * any bytes, ? one byte, [a-z] and [^a-z] one of a set, \ takes the next one
 * as it is. Pure; any thread. */
#ifndef KV_FRONT_REDIS_GLOB_H
#define KV_FRONT_REDIS_GLOB_H

#include "common/bytes.h"
#include "common/status.h"

/* Takes at most the product of the two sizes. */
bool kv_redis_glob(struct kv_slice pattern, struct kv_slice text);
/* The bytes with which each text begins that matches: so many of the pattern's. */
size_t kv_redis_glob_prefix(struct kv_slice pattern);
/* Appends a pattern of kv.proto's Subscribe that matches the same texts. KV_TOO_LARGE,
 * KV_NO_MEMORY. */
int kv_redis_glob_to_topic(struct kv_slice pattern, struct kv_buf *to) KV_MUST_CHECK;

#endif
