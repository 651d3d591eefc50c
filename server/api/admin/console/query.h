/* From the path, query and body of a console's request to a Request of kv.proto. Pure; any
 * thread. */
#ifndef KV_CONSOLE_QUERY_H
#define KV_CONSOLE_QUERY_H

#include "common/arena.h"
#include "common/bytes.h"
#include "proto/kv.pb-c.h"
#include "server/api/admin/console/limits.h"

enum { KV_CONSOLE_COMPARES_MAX = 3, KV_CONSOLE_OPERATIONS_MAX = 2 };

/* A transaction that changes one key. */
struct kv_console_change {
    Kv__Txn txn;
    Kv__Compare compares[KV_CONSOLE_COMPARES_MAX], *compare_list[KV_CONSOLE_COMPARES_MAX];
    Kv__Request operations[KV_CONSOLE_OPERATIONS_MAX], *operation_list[KV_CONSOLE_OPERATIONS_MAX];
    union {
        ProtobufCMessage base;
        Kv__Put put; /* the largest one */
    } commands[KV_CONSOLE_OPERATIONS_MAX];
    Kv__HashField field, *field_list;
    Kv__ZSetMember member, *member_list;
    Kv__StreamId *id_list;
};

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
        KV_CONSOLE_BRIEF,    /* the reply, with its values cut as in an event */
        KV_CONSOLE_EDITED,   /* the reply, with its one element whole */
        KV_CONSOLE_SCAN,     /* the reply, with long lists and without default values */
        KV_CONSOLE_CURSORS,  /* the reply, without elements */
        KV_CONSOLE_ACTIVITY, /* the result, with only the last page of its clients */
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
        Kv__HashGet hash_get;
        Kv__ListIndex list_index;
        Kv__LeaseList lease_list;
        Kv__LeaseInfo lease_info;
        Kv__Activity activity;
        Kv__Put put;
        Kv__Txn reads;
        struct kv_console_change change;
    };
    Kv__KeyRange keys;
    Kv__ZSetSpan span;
    Kv__ZSetSpan__Ranks ranks;
    Kv__StreamId id;
    size_t n_parts;
    ProtobufCBinaryData *parts; /* of the body */
    size_t pattern_size;
    uint8_t pattern[KV_REDIS_PATTERN_BYTES_MAX];
    uint8_t start[KV_LONG_KEY_BYTES_MAX];
    uint8_t end[KV_LONG_KEY_BYTES_MAX];
};

struct kv_console_scope {
    bool has_users;  /* listings leave out what the user may not read */
    bool has_shards; /* listings and watches have the slots that are served here */
};

struct kv_console_input {
    struct kv_slice name; /* the path after /console/api/ */
    struct kv_slice parameters;
    struct kv_slice body; /* the query borrows it */
    struct kv_console_scope scope;
};

/* The query also points into the arena.
 * KV_NOT_FOUND: there is no such name. KV_INVALID: a parameter or the body is missing or malformed.
 * KV_BUSY: the arena is full. */
int kv_console_query_make(const struct kv_console_input *input,
                          struct kv_arena *arena,
                          struct kv_console_query *ret_query,
                          struct kv_error *ret_error) KV_MUST_CHECK;

/* Takes the first part off a body. A part is its size, as four bytes in little endian, and its
 * bytes. False: no whole part is left. */
bool kv_console_next_part(struct kv_slice *body, struct kv_slice *ret_part);

#endif
