/* From the path and query of a console's request to a Request of kv.proto. Pure; any thread. */
#ifndef KV_CONSOLE_QUERY_H
#define KV_CONSOLE_QUERY_H

#include "common/bytes.h"
#include "common/limits.h"
#include "proto/kv.pb-c.h"

/* A Request with all that it points to. */
struct kv_console_query {
    Kv__Request request;
    enum kv_console_form {
        KV_CONSOLE_REPLY,    /* the answer is the reply, or an item of the watch */
        KV_CONSOLE_PREFIXES, /* the events of the watch are counted, not sent */
        KV_CONSOLE_MATCHES,  /* only the keys that match the pattern */
        KV_CONSOLE_VITALS,   /* the reply, and the reports of the members */
        KV_CONSOLE_HISTORY,  /* the load of the last hour */
        KV_CONSOLE_SHARDS,   /* the map, with counts in the place of its slots */
    } form;
    union {
        Kv__Status status;
        Kv__MemberList member_list;
        Kv__ShardGet shard_get;
        Kv__Range range;
        Kv__HashScan hash_scan;
        Kv__ListRange list_range;
        Kv__SetMembers set_members;
        Kv__ZSetRange zset_range;
        Kv__StreamInfo stream_info;
        Kv__StreamRange stream_range;
        Kv__Watch watch;
        Kv__KeyHistory key_history;
        Kv__Put put; /* the caller sets its value */
        struct kv_console_deletion {
            Kv__Txn txn;
            Kv__Compare revision, type, *compares[2];
            Kv__Request operation, *then;
            Kv__Delete command;
        } deletion;
    };
    Kv__KeyRange keys;
    Kv__ZSetSpan span;
    Kv__ZSetSpan__Ranks ranks;
    size_t pattern_size;
    uint8_t pattern[KV_REDIS_PATTERN_BYTES_MAX];
    uint8_t start[KV_LONG_KEY_BYTES_MAX];
    uint8_t end[KV_LONG_KEY_BYTES_MAX];
};

struct kv_console_scope {
    bool has_users;  /* listings leave out what the user may not read */
    bool has_shards; /* listings and watches have the slots that are served here */
};

/* name: the path after /console/api/.
 * KV_NOT_FOUND: there is no such name. KV_INVALID: a parameter is missing or malformed. */
int kv_console_query_make(struct kv_slice name,
                          struct kv_slice parameters,
                          struct kv_console_scope scope,
                          struct kv_console_query *ret_query,
                          struct kv_error *ret_error) KV_MUST_CHECK;

#endif
