/* Unpacks messages of proto3 as protobuf-c does, and the usual ones faster: in one pass, without
 * copies of their bytes. */
#ifndef KV_PROTO_UNPACK_H
#define KV_PROTO_UNPACK_H

#include "common/arena.h"
#include "common/bytes.h"

#include <protobuf-c/protobuf-c.h>

/* Returns the message, which lies in the arena and borrows `bytes`. NULL: it is malformed, or the
 * arena is full. Takes up to twice the memory that kv_proto_scan() has counted. */
void *kv_proto_unpack_in(struct kv_arena *arena,
                         const ProtobufCMessageDescriptor *type,
                         struct kv_slice bytes);

/* Finds a field by its number, which is not 0. Most messages count their fields from 1. */
static inline const ProtobufCFieldDescriptor *kv_proto_field(const ProtobufCMessageDescriptor *type,
                                                             unsigned id)
{
    return id <= type->n_fields && type->fields[id - 1].id == id
               ? &type->fields[id - 1]
               : protobuf_c_message_descriptor_get_field(type, id);
}

#endif
