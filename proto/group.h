/* A group: reads and writes of a pipeline that go to the store as one transaction, so that they
 * share one commit. Each command has the reply that it would have alone (docs/adr/0020). */
#ifndef KV_PROTO_GROUP_H
#define KV_PROTO_GROUP_H

#include "common/limits.h"
#include "proto/kv.pb-c.h"

#include <stdbool.h>

struct kv_group {
    Kv__Request request;
    Kv__Txn txn;
};

/* Borrows the operations. */
static inline void kv_group_init(struct kv_group *group, Kv__Request **operations, size_t n)
{
    kv__txn__init(&group->txn);
    group->txn.then = operations;
    group->txn.n_then = n;
    group->txn.each_alone = true;
    group->txn.reply_limit = KV_PIPELINE_GROUP_REPLY_BYTES;
    kv__request__init(&group->request);
    group->request.command_case = KV__REQUEST__COMMAND_TXN;
    group->request.txn = &group->txn;
}

/* Tells whether the group has done nothing, and its commands must go one by one. Reads and deletes
 * go on when a disk or a quota is full, and a forbidden command fails alone. */
static inline bool kv_group_is_refused(Kv__Code code)
{
    return code == KV__CODE__TOO_LARGE || code == KV__CODE__NO_SPACE || code == KV__CODE__QUOTA ||
           code == KV__CODE__PERMISSION || code == KV__CODE__MOVED || code == KV__CODE__SPREAD;
}

#endif
