/* Two nodes of a simulated network say hello, as raft/transport/transport_hello.c has it. */
#ifndef KV_TESTS_SUPPORT_HELLO_H
#define KV_TESTS_SUPPORT_HELLO_H

#include "raft/io/env.h"

/* KV_NET_ACCEPT: the connection is made. KV_NET_REMOVED: the one that dials was told so. Both may
 * have something to do then. */
static inline enum kv_net_verdict hello_verdict(const struct kv_net_handler *from,
                                                uint64_t from_id,
                                                const struct kv_net_handler *to,
                                                uint64_t to_id)
{
    struct kv_net_identity said;
    struct kv_error reason;
    enum kv_net_verdict verdict;

    from->identity(from->arg, &said);
    verdict = to->judge(to->arg, from_id, &said, false, &reason);
    to->identity(to->arg, &said);
    if (from->judge(from->arg, to_id, &said, true, &reason) != KV_NET_ACCEPT) {
        return KV_NET_REFUSE;
    }
    if (verdict == KV_NET_REMOVED) {
        from->removed(from->arg, to_id);
    }
    return verdict;
}

static inline bool hello_is_accepted(const struct kv_net_handler *from,
                                     uint64_t from_id,
                                     const struct kv_net_handler *to,
                                     uint64_t to_id)
{
    return hello_verdict(from, from_id, to, to_id) == KV_NET_ACCEPT;
}

#endif
