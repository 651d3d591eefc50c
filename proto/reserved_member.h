/* A reserved member is a standby that was added before its node exists, as clients of etcd do it.
 * Its nonce has a fixed upper half, where a node's own nonce is random. The first node that joins
 * at its address takes its id, and puts its own nonce in place. */
#ifndef KV_COMMON_RESERVED_MEMBER_H
#define KV_COMMON_RESERVED_MEMBER_H

#include <stdbool.h>
#include <stdint.h>

#define KV_RESERVED_NONCE_MARK UINT64_C(0xffffffff)

static inline uint64_t kv_reserved_nonce(uint32_t number)
{
    return KV_RESERVED_NONCE_MARK << 32 | number;
}

static inline bool kv_nonce_is_reserved(uint64_t nonce)
{
    return nonce >> 32 == KV_RESERVED_NONCE_MARK;
}

#endif
