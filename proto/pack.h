/* Packs messages of proto3 to the same bytes as protobuf-c does, and the usual ones faster.
 * protobuf-c visits each member of a oneof, and requests and replies have one for every command. */
#ifndef KV_PROTO_PACK_H
#define KV_PROTO_PACK_H

#include "common/arena.h"
#include "common/bytes.h"

#include <protobuf-c/protobuf-c.h>

size_t kv_proto_size(const ProtobufCMessage *message);
/* `to` has room for kv_proto_size() bytes. Returns that size. */
size_t kv_proto_pack(const ProtobufCMessage *message, uint8_t *to);
/* The same for long values: seldom moves one, and takes longer for each field. `room` is no less
 * than the size, and best if equal. */
size_t kv_proto_pack_large(const ProtobufCMessage *message, size_t room, uint8_t *to);
/* As the first two, but a fiber may pause between two fields. */
size_t kv_proto_size_in_steps(const ProtobufCMessage *message);
size_t kv_proto_pack_in_steps(const ProtobufCMessage *message, uint8_t *to);
/* data NULL: the arena has no memory. */
struct kv_slice kv_proto_pack_in(struct kv_arena *arena, const ProtobufCMessage *message);

#endif
