/* The JSON of etcd's gateway, for any message of etcd.proto. Pure; any thread. */
#ifndef KV_FRONT_ETCD_JSON_H
#define KV_FRONT_ETCD_JSON_H

#include "common/bytes.h"
#include "proto/etcd.pb-c.h"
#include "server/api/etcd/services/limits.h"

#include <protobuf-c/protobuf-c.h>

/* --- json_read.c --- */
/* A text of objects. Only `text` is set at first. */
struct kv_etcd_json {
    struct kv_slice text;
    size_t at;       /* where the next object begins */
    size_t n_values; /* before `at` */
};

/* Reads the next object, and appends it to `to` as a packed message. Moves past the white space
 * after it, too. White space alone is an empty message.
 *
 * A field has the name of etcd.proto, or that name in lowerCamelCase. Integers are numbers or
 * strings, enums are names or numbers, and bytes are KV_BASE64_ANY. Unknown fields and null are
 * skipped. No tree is built, so `to` is all the memory that a text can take.
 *
 * KV_INVALID names the byte, the field and what was expected; also beyond KV_JSON_DEPTH_MAX and
 * KV_JSON_VALUES_MAX. KV_TOO_LARGE: `to` has no room. An error changes neither `json` nor `to`. */
int kv_etcd_json_read(struct kv_etcd_json *json,
                      const ProtobufCMessageDescriptor *descriptor,
                      struct kv_buf *to,
                      struct kv_error *ret_error) KV_MUST_CHECK;

/* --- json_write.c: each appends one object. KV_TOO_LARGE, KV_NO_MEMORY: of `to`. --- */
/* Leaves out the fields that have their default. In a stream the object is {"result":MESSAGE}, and
 * a newline follows. */
int kv_etcd_json_write(struct kv_buf *to,
                       const ProtobufCMessage *message,
                       bool is_in_stream) KV_MUST_CHECK;
/* How much of a response in parts has been written. All false at first. */
struct kv_etcd_json_parts {
    bool has_begun;
    bool has_keys;
};
/* Appends a part of one object. The first part has the header, and the last `more` and `count`. */
int kv_etcd_json_write_part(struct kv_buf *to,
                            struct kv_etcd_json_parts *parts,
                            const Etcd__RangeResponse *part,
                            bool is_last) KV_MUST_CHECK;
/* code: of gRPC. */
int kv_etcd_json_write_error(struct kv_buf *to, unsigned code, const char *text, bool is_in_stream)
    KV_MUST_CHECK;
/* Returns the status code of HTTP for a code of gRPC. */
unsigned kv_etcd_http_code(unsigned code);

#endif
