/* Subscriptions for clients of redis: what the submitter says in an op, and the items that it gets.
 *
 * Such an op is a Subscribe. It has no past and never catches up. Each item leaves at once, so the
 * items of a connection are in the order of the log. An op that would miss an item ends with an
 * error. See docs/internals/channels.md. */
#ifndef KV_NODE_PUSH_H
#define KV_NODE_PUSH_H

#include "common/bytes.h"

/* What Subscribe.topic means. */
enum kv_listening {
    KV_LISTENS_TO_TOPIC, /* kvd's own subscription */
    KV_LISTENS_TO_CHANNEL,
    KV_LISTENS_TO_PATTERN,
    KV_LISTENS_TO_SHARD,
    KV_LISTENS_TO_READ_KEYS, /* nothing: the listener's reads name the keys */
    KV_LISTENS_TO_PREFIXES,  /* prefixes of keys, each after its size (u32) */
};

/* Of a read or write of a listener with client tracking. The submitter's memory. */
struct kv_op_tracking {
    const struct kv_slice *keys; /* that it reads; NULL above KV_TRACKING_READ_KEYS_MAX */
    size_t n_keys;
    bool skips_own;   /* NOLOOP: the listener is not notified of this write */
    int64_t revision; /* the node's, when it took the op */
};

enum kv_push_kind {
    KV_PUSH_BEGUN, /* no later message is missed, and PUBLISH counts it; messages may precede it */
    KV_PUSH_MESSAGE,
    KV_PUSH_INVALID_KEY, /* name: without the prefix of its database */
    KV_PUSH_INVALID_ALL,
    KV_PUSH_INVALID_KEYS, /* payload: names of keys, each after its size (u32) */
};

/* An item of kv_node_ops.stream_shared: kind (u8), size of the name (u32), name, payload. */
enum { KV_PUSH_HEAD_BYTES = 5 };
struct kv_push {
    enum kv_push_kind kind;
    struct kv_slice name;
    struct kv_slice payload;
};

static inline struct kv_push kv_push_of(struct kv_slice item)
{
    const size_t name_end = KV_PUSH_HEAD_BYTES + (size_t)kv_get_u32(item.data + 1);

    return (struct kv_push){
        (enum kv_push_kind)item.data[0],
        kv_slice_of(item.data + KV_PUSH_HEAD_BYTES, name_end - KV_PUSH_HEAD_BYTES),
        kv_slice_of(item.data + name_end, item.size - name_end),
    };
}

#endif
