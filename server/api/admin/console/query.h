/* From the path and query of a console's request to a Request of kv.proto. Only commands that read
 * are made here. Pure; any thread. */
#ifndef KV_CONSOLE_QUERY_H
#define KV_CONSOLE_QUERY_H

#include "common/bytes.h"
#include "common/limits.h"
#include "proto/kv.pb-c.h"

/* A Request with all that it points to. */
struct kv_console_query {
    Kv__Request request;
    bool counts_prefixes; /* the events of its watch are counted, not sent */
    union {
        Kv__Status status;
        Kv__MemberList member_list;
        Kv__Range range;
        Kv__HashScan hash_scan;
        Kv__ListRange list_range;
        Kv__SetMembers set_members;
        Kv__ZSetRange zset_range;
        Kv__StreamInfo stream_info;
        Kv__StreamRange stream_range;
        Kv__Watch watch;
    };
    Kv__KeyRange keys;
    Kv__ZSetSpan span;
    Kv__ZSetSpan__Ranks ranks;
    uint8_t start[KV_LONG_KEY_BYTES_MAX];
    uint8_t end[KV_LONG_KEY_BYTES_MAX];
};

/* name: the path after /console/api/. has_users: listings leave out what the user may not read.
 * KV_NOT_FOUND: there is no such name. KV_INVALID: a parameter is missing or malformed. */
int kv_console_query_make(struct kv_slice name,
                          struct kv_slice parameters,
                          bool has_users,
                          struct kv_console_query *ret_query,
                          struct kv_error *ret_error) KV_MUST_CHECK;

#endif
