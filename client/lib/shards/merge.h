/* Merges the shards' pages of a range into one page. Pure. */
#ifndef KV_CLIENT_MERGE_H
#define KV_CLIENT_MERGE_H

#include "common/bytes.h"
#include "common/status.h"
#include "proto/kv.pb-c.h"

/* Zero-initialise, and set the first three. */
struct kv_merge {
    bool descending;
    uint64_t max_keys;
    size_t max_bytes; /* the first key may be larger */

    Kv__KeyValue **kvs; /* owned, in order */
    size_t n_kvs;
    /* Owned. Every page that was added is complete up to this key, and no later key is kept.
     * Empty: they are complete to the end of the range. */
    ProtobufCBinaryData cursor;
    bool is_full; /* a limit has set the cursor */
};

/* Copies a page whose keys no other page has. An empty cursor ends the range. KV_NO_MEMORY. */
int kv_merge_add(struct kv_merge *merge,
                 Kv__KeyValue *const *kvs,
                 size_t n_kvs,
                 ProtobufCBinaryData cursor) KV_MUST_CHECK;
/* Frees the keys; the cursor is the caller's to free. */
void kv_merge_clear(struct kv_merge *merge);

#endif
