/* The queue of a lock or an election, laid out as clientv3's package `concurrency` does it.
 *
 * Each contender has the key NAME/LEASE, with its lease id in hexadecimal. The key with the oldest
 * create revision holds. Each other contender watches the key before its own. */
#ifndef KV_FRONT_ETCD_LOCK_H
#define KV_FRONT_ETCD_LOCK_H

#include "server/api/etcd/services/service.h"

/* A contender that has reached the front of the queue. */
struct kv_etcd_holder {
    ProtobufCBinaryData name, key;
    int64_t lease_id;
    int64_t create_revision; /* of the key */
    int64_t joined_revision; /* at which the call wrote the key */
    int64_t revision;        /* at which the key was found to be the oldest */
};

struct kv_etcd_contest {
    /* Answers the call. */
    void (*won)(struct kv_net_call *call, const struct kv_etcd_holder *holder);
    const char *lost; /* the error when the contender's key is gone before its turn */
};

/* Joins the queue. It copies name and value, and takes the state of the call. The method's row
 * must have KV_ETCD_CONTENDER_HANDLERS. With lease_id 0 a new lease is granted. */
void kv_etcd_contend(struct kv_net_call *call,
                     const struct kv_etcd_contest *contest,
                     ProtobufCBinaryData name,
                     int64_t lease_id,
                     ProtobufCBinaryData value);
void kv_etcd_contender_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply);
void kv_etcd_contender_item(struct kv_net_call *call, uint64_t tag, const Kv__StreamItem *item);
void kv_etcd_contender_abort(struct kv_net_call *call);
#define KV_ETCD_CONTENDER_HANDLERS                                                   \
    .waits = true, .reply = kv_etcd_contender_reply, .item = kv_etcd_contender_item, \
    .abort = kv_etcd_contender_abort

/* Returns NAME/ in memory of the call, with room for `more` bytes after it. data NULL: the call has
 * ended. */
ProtobufCBinaryData
kv_etcd_queue_prefix(struct kv_net_call *call, ProtobufCBinaryData name, size_t more);

/* A request for the oldest key of a queue. It points into itself. */
struct kv_etcd_queue_read {
    Kv__Request request;
    Kv__Range body;
    Kv__KeyRange range;
};
void kv_etcd_queue_read_init(struct kv_etcd_queue_read *read, ProtobufCBinaryData prefix);

/* Submits a watch of the range, from the revision after `revision`. */
void kv_etcd_queue_watch(struct kv_net_call *call,
                         uint64_t tag,
                         Kv__KeyRange range,
                         int64_t revision);
/* Submits `request` in a transaction that runs it only if the key has this create revision. */
void kv_etcd_submit_if_created(struct kv_net_call *call,
                               ProtobufCBinaryData key,
                               int64_t create_revision,
                               Kv__Request *request);
/* Ends the call with the error of a command. NOT_FOUND is that of a lease. */
void kv_etcd_queue_fail(struct kv_net_call *call, Kv__Code code, const char *message);

#endif
