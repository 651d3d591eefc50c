/* A permission of etcd as a grant of kvd, for the service Auth and for the restore of a snapshot.
 */
#ifndef KV_PROTO_ETCD_PERMISSION_H
#define KV_PROTO_ETCD_PERMISSION_H

#include "proto/bytes.h"
#include "proto/kv.pb-c.h"

enum { KV_ETCD_PERMISSION_READ, KV_ETCD_PERMISSION_WRITE, KV_ETCD_PERMISSION_READWRITE };

struct kv_etcd_permission {
    uint64_t type;
    struct kv_slice key;
    struct kv_slice range_end; /* empty: only the key; a zero byte: all keys from it on */
};

static inline bool kv_etcd_is_zero_byte(struct kv_slice key)
{
    return key.size == 1 && key.data[0] == 0;
}

/* Tells whether the permission has a known type, and covers a key. */
static inline bool kv_etcd_permission_is_valid(struct kv_etcd_permission permission)
{
    if (permission.type > KV_ETCD_PERMISSION_READWRITE) {
        return false;
    }
    return permission.range_end.size == 0
               ? permission.key.size > 0
               : kv_etcd_is_zero_byte(permission.range_end) ||
                     kv_slice_compare(permission.key, permission.range_end) < 0;
}

/* Tells whether `end` is the first key after all keys with the prefix. */
static inline bool kv_etcd_is_prefix_end(struct kv_slice prefix, struct kv_slice end)
{
    while (prefix.size > 0 && prefix.data[prefix.size - 1] == UINT8_MAX) {
        prefix.size--;
    }
    return prefix.size > 0 && end.size == prefix.size &&
           kv_slice_common_size(prefix, end) == prefix.size - 1 &&
           end.data[end.size - 1] == prefix.data[end.size - 1] + 1;
}

/* Returns the grant, which borrows the permission's keys and *ret_range. It spells the range as
 * kvctl does, so that kvctl shows and revokes a prefix as a prefix. */
static inline Kv__Grant kv_etcd_permission_grant(struct kv_etcd_permission permission,
                                                 Kv__KeyRange *ret_range)
{
    /* No key is empty, so a range from "" begins at the zero byte. */
    const struct kv_slice key = permission.key.size > 0 ? permission.key : kv_slice_of("", 1);
    Kv__Grant grant = KV__GRANT__INIT;

    *ret_range = (Kv__KeyRange)KV__KEY_RANGE__INIT;
    ret_range->start = kv_proto_of_slice(key);
    if (kv_etcd_is_zero_byte(permission.range_end) && kv_etcd_is_zero_byte(key)) {
        ret_range->special = KV__KEY_RANGE__SPECIAL__ALL;
        ret_range->start.len = 0;
    } else if (kv_etcd_is_zero_byte(permission.range_end)) {
        ret_range->special = KV__KEY_RANGE__SPECIAL__FROM_KEY;
    } else if (kv_etcd_is_prefix_end(key, permission.range_end)) {
        ret_range->special = KV__KEY_RANGE__SPECIAL__PREFIX;
    } else {
        ret_range->end = kv_proto_of_slice(permission.range_end);
    }
    grant.range = ret_range;
    grant.read = permission.type != KV_ETCD_PERMISSION_WRITE;
    grant.write = permission.type != KV_ETCD_PERMISSION_READ;
    return grant;
}

#endif
