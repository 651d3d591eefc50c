/* Decompresses the body of a request (RFC 1952). Pure; errors as in work.h. */
#ifndef KV_DYNAMO_GZIP_H
#define KV_DYNAMO_GZIP_H

#include "server/api/dynamodb/documents/work.h"

/* Returns the content of all members, at most KV_DYNAMO_REQUEST_BYTES_MAX. Unless the work is
 * strict, a body that does not begin as gzip is returned as it is: 0.11.0 accepts such a body. */
struct kv_slice kv_dynamo_gunzip(struct kv_dynamo_work *work, struct kv_slice body);

#endif
