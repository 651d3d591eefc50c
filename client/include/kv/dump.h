/* A key of any type as bytes, and back: for copies between keys and clusters. From kvd 0.10.0 on.
 *
 * The bytes are a packed Content of kv.proto, which every later release takes. They are no payload
 * of redis: DUMP and RESTORE of the redis port have those. Threads and errors as of kv/client.h. */
#ifndef KV_DUMP_H
#define KV_DUMP_H

#include <kv/client.h>

#ifdef __cplusplus
extern "C" {
#endif

struct kv_content {
    struct kv_bytes bytes;
    int64_t revision; /* of the store when this was answered */
};
void kv_content_free(struct kv_content *content);

/* Reads what a key holds, without its expiry, lease and flags. KV_NOT_FOUND; KV_WRONG_TYPE: a rate
 * limiter; KV_TOO_LARGE: the work limit or the reply limit. */
int kv_dump(struct kv_client *client,
            struct kv_bytes key,
            const struct kv_call_options *options,
            struct kv_content *ret_content,
            struct kv_error *ret_error) KV_MUST_CHECK;

struct kv_restore_options {
    bool if_absent;  /* else KV_EXISTS */
    uint64_t ttl_ms; /* 0: the key does not expire */
    struct kv_call_options call;
};
/* Sets a key to the bytes of kv_dump, whatever it held. options may be NULL. KV_INVALID: the bytes
 * are no content; KV_TOO_LARGE: the work limit. */
int kv_restore(struct kv_client *client,
               struct kv_bytes key,
               struct kv_bytes content,
               const struct kv_restore_options *options,
               struct kv_error *ret_error) KV_MUST_CHECK;

#ifdef __cplusplus
}
#endif

#endif
