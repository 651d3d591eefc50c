/* The sort that etcd makes of the first keys of a range, by a target other than the key. */
#ifndef KV_FRONT_ETCD_SORT_H
#define KV_FRONT_ETCD_SORT_H

#include "server/api/etcd/services/service.h"

/* Sorts a few keys at once. */
void kv_etcd_sort(Etcd__RangeRequest__SortTarget target, Etcd__KeyValue **kvs, size_t count);

/* Sorts many keys, a few in each event of their call. */
struct kv_etcd_sorter {
    Etcd__RangeRequest__SortTarget target;
    struct kv_buf heap; /* of pointers into the blocks */
    struct kv_etcd_sorter_block *blocks;
    size_t taken_bytes; /* charged to the budget */
};

void kv_etcd_sorter_init(struct kv_etcd_sorter *sorter, Etcd__RangeRequest__SortTarget target);
void kv_etcd_sorter_deinit(struct kv_etcd_sorter *sorter);
/* Copies the keys, and accounts them to the call. False has ended the call. */
bool kv_etcd_sorter_add(struct kv_etcd_sorter *sorter,
                        struct kv_net_call *call,
                        Etcd__KeyValue *const *kvs,
                        size_t count) KV_MUST_CHECK;
/* Returns the least key that is left; there must be one. It lives as long as the sorter. It now
 * counts for the node's budget alone: for the call, the response takes its place. */
Etcd__KeyValue *kv_etcd_sorter_take(struct kv_etcd_sorter *sorter, struct kv_net_call *call);

#endif
