/* Conversions to and from protobuf-c's bytes. Each result borrows its argument's memory.
 * protobuf-c has no const bytes: do not write through a result. */
#ifndef KV_PROTO_BYTES_H
#define KV_PROTO_BYTES_H

#include "common/bytes.h"

#include <protobuf-c/protobuf-c.h>
#include <string.h>

static inline struct kv_slice kv_slice_of_proto(ProtobufCBinaryData data)
{
    return (struct kv_slice){data.data, data.len};
}

static inline ProtobufCBinaryData kv_proto_of(const void *data, size_t size)
{
    return (ProtobufCBinaryData){size, (uint8_t *)(uintptr_t)data};
}

static inline ProtobufCBinaryData kv_proto_of_slice(struct kv_slice slice)
{
    return kv_proto_of(slice.data, slice.size);
}

static inline ProtobufCBinaryData kv_proto_str(const char *string)
{
    return kv_proto_of(string, strlen(string));
}

#endif
