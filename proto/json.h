/* Writes any message of protobuf-c as JSON, in one pass. Pure; any thread. A fiber may
 * pause after each element of a list.
 *
 * A message becomes an object with the names of its fields, in the order of their numbers. Numbers
 * of 64 bits are strings, enums are names, and bytes are base64. Bytes that are cut become
 * {"start":"...","size":N}. A list NAME that is cut is followed by "NAME_omitted":N. */
#ifndef KV_PROTO_JSON_H
#define KV_PROTO_JSON_H

#include "common/text/json_write.h"

#include <protobuf-c/protobuf-c.h>

struct kv_json_style {
    enum kv_base64_form base64;
    bool omits_defaults; /* zero, false, and what is empty; the member of a oneof always stays */
    /* Where bytes and lists are cut. size: of the whole bytes. NULL: nowhere. */
    size_t (*bytes_max)(const ProtobufCMessage *message,
                        const ProtobufCFieldDescriptor *field,
                        size_t size);
    size_t (*list_max)(const ProtobufCMessage *message);
};

/* Recurses as deep as the message is: the caller passes only messages that kvd has built. The
 * writer has a buffer. */
void kv_json_put_message(struct kv_json_writer *writer,
                         const char *name,
                         const ProtobufCMessage *message,
                         const struct kv_json_style *style);

#endif
