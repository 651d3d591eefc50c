/* What the connections of the Redis port on one thread share. Zero at first. */
#ifndef KV_NET_RESP_THREAD_H
#define KV_NET_RESP_THREAD_H

#include "common/limits.h"

#include <stdatomic.h>
#include <stdint.h>

struct kv_resp_thread {
    /* Merged grants of the users that were asked about last, by their id. */
    struct kv_resp_rights {
        uint64_t user_id, directory_number;
        struct kv_rights *rights;
    } rights[KV_REDIS_RIGHTS_KEPT];
    /* Connections with invalidations from other threads. Changed under the host's lock. */
    struct resp_conn *_Atomic addressees;
};

void kv_resp_thread_deinit(struct kv_resp_thread *shared);

#endif
