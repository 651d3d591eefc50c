/* Packs messages to the same bytes as protobuf-c does, and requests and replies faster. protobuf-c
 * visits each member of a oneof, and these two have a member for every command. */
#ifndef KV_PROTO_PACK_H
#define KV_PROTO_PACK_H

#include <protobuf-c/protobuf-c.h>

size_t kv_proto_size(const ProtobufCMessage *message);
/* `to` has room for kv_proto_size() bytes. Returns that size. */
size_t kv_proto_pack(const ProtobufCMessage *message, uint8_t *to);

#endif
