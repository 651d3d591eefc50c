/* Conversions to and from the bytes of libkv's interface. Each result borrows its argument's
 * memory. */
#ifndef KV_CLIENT_BYTES_H
#define KV_CLIENT_BYTES_H

#include "proto/bytes.h"

#include <kv/client.h>

static inline ProtobufCBinaryData kv_bytes_to_proto(struct kv_bytes bytes)
{
    return kv_proto_of(bytes.data, bytes.size);
}

static inline struct kv_bytes kv_bytes_of_proto(ProtobufCBinaryData data)
{
    return (struct kv_bytes){data.data, data.len};
}

#endif
