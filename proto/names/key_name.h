/* The names under which people know the keys that kvd encodes. They are for display only: two keys
 * can have one name. Pure; any thread. libkv does not have this file.
 *
 *   [db 1] cart:1                      a key of a Redis database; [db 1] alone is its prefix
 *   [empty key]                        the empty key of database 0
 *   [table orders]                     the prefix of a DynamoDB table
 *   [table orders] item "ann", 42      an item, by its partition key and sort key
 *   [table orders] index 1 0x00ff      an entry of an index, by the index's number and its keys
 *   [table orders] stream LABEL records
 *   [table orders] definition          likewise: expiry, job, claim
 *
 * A key does not hold the types of its attributes. An attribute that is a well-formed number is
 * shown as one, other text in quotes, and the rest in hex.
 *
 * Items and entries are recognized below any dynamodb-prefix, by the hash of their partition key.
 * The other keys of a table, and keys that are cut before that key ends, need the default prefix.
 */
#ifndef KV_PROTO_NAMES_KEY_NAME_H
#define KV_PROTO_NAMES_KEY_NAME_H

#include "common/bytes.h"

enum { KV_KEY_NAME_BYTES_MIN = 16 };

/* Returns the name of a key, or of its first bytes. Takes any bytes.
 *
 * A plain key is its own name: the result is `key`, at any length. Another name is written to
 * `buffer`, which has at least KV_KEY_NAME_BYTES_MIN bytes. If it does not fit, it is cut between
 * characters and ends with "...". A name has the user's bytes, so the caller must escape it. */
struct kv_slice kv_key_name(struct kv_slice key, uint8_t *buffer, size_t buffer_bytes);

#endif
