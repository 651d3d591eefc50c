/* Writes any message of protobuf-c as JSON, in one pass. Pure; any thread. A fiber may
 * pause after each element of a list.
 *
 * A message becomes an object with the names of its fields, in the order of their numbers. Numbers
 * of 64 bits are strings, enums are names, and bytes are base64. Bytes that are cut become
 * {"start":"...","size":N}. A list NAME that is cut is followed by "NAME_omitted":N. */
#ifndef KV_PROTO_JSON_H
#define KV_PROTO_JSON_H

#include "common/text/base64.h"

#include <protobuf-c/protobuf-c.h>

struct kv_json_style {
    enum kv_base64_form base64;
    bool omits_defaults; /* zero, false, and what is empty; the member of a oneof always stays */
    /* Where bytes and lists are cut. NULL: nowhere. */
    size_t (*bytes_max)(const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field);
    size_t (*list_max)(const ProtobufCMessage *message);
};

/* The functions append to `to`, and do nothing after the first failure. */
struct kv_json_writer {
    struct kv_buf *to;
    const struct kv_json_style *style; /* for messages */
    int status;                        /* KV_TOO_LARGE, KV_NO_MEMORY: of `to` */
};

/* Appends the text as it is. */
void kv_json_add(struct kv_json_writer *writer, const char *text);
/* The same for a formatted text of less than 128 bytes. */
void kv_json_add_format(struct kv_json_writer *writer, const char *format, ...) KV_PRINTF(2, 3);
/* Appends a string in quotes. A text may quote a key, so the characters of markup are escaped, too.
 * A byte that is not UTF-8 becomes U+FFFD. Takes NULL. */
void kv_json_add_string(struct kv_json_writer *writer, const char *text);
/* Recurses as deep as the message is: the caller passes only messages that kvd has built. */
void kv_json_add_message(struct kv_json_writer *writer, const ProtobufCMessage *message);

#endif
