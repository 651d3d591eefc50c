#include "proto/pack.h"

#include "proto/kv.pb-c.h"

#include <stdbool.h>

/* to: NULL counts only. */
static size_t pack_all(const ProtobufCMessage *message, uint8_t *to)
{
    return to ? protobuf_c_message_pack(message, to) : protobuf_c_message_get_packed_size(message);
}

/* Shows protobuf-c the fields before the oneof, then the member that is set. No field follows the
 * oneof. */
static size_t pack_narrowly(ProtobufCMessage *copy, unsigned member, uint8_t *to)
{
    const ProtobufCMessageDescriptor *whole = copy->descriptor;
    ProtobufCMessageDescriptor part = *whole;
    size_t size;

    copy->descriptor = &part;
    part.n_fields = 0;
    while (!(part.fields[part.n_fields].flags & PROTOBUF_C_FIELD_FLAG_ONEOF)) {
        part.n_fields++;
    }
    size = pack_all(copy, to);
    part.fields = protobuf_c_message_descriptor_get_field(whole, member);
    part.n_fields = part.fields ? 1 : 0;
    size += pack_all(copy, to ? to + size : NULL);
    copy->descriptor = whole;
    return size;
}

size_t kv_proto_pack(const ProtobufCMessage *message, uint8_t *to)
{
    const bool is_known = message->n_unknown_fields == 0;

    if (is_known && message->descriptor == &kv__request__descriptor) {
        Kv__Request copy = *(const Kv__Request *)message;

        return pack_narrowly(&copy.base, copy.command_case, to);
    }
    if (is_known && message->descriptor == &kv__reply__descriptor) {
        Kv__Reply copy = *(const Kv__Reply *)message;

        return pack_narrowly(&copy.base, copy.result_case, to);
    }
    return pack_all(message, to);
}

size_t kv_proto_size(const ProtobufCMessage *message)
{
    return kv_proto_pack(message, NULL);
}
