/* What a request needs of its user: the rules of commands.h, applied to its fields. The state
 * machine checks these needs; rates and the audit log take the keys from them. Pure; any thread. */
#ifndef KV_PROTO_NEEDS_H
#define KV_PROTO_NEEDS_H

#include "common/bytes.h"
#include "proto/kv.pb-c.h"

/* Request.identity. Higher numbers stand for users. */
enum { KV_IDENTITY_NOBODY = 0, KV_IDENTITY_ADMINISTRATOR = 1 };
#define KV_IDENTITY_LINK UINT64_MAX /* a node of a linked shard */

enum kv_right { KV_RIGHT_READ = 1, KV_RIGHT_WRITE = 2 };

enum kv_need_kind {
    KV_NEED_LOGIN,
    KV_NEED_OPERATE,
    KV_NEED_ROOT,
    KV_NEED_PASSWORD, /* to be the user `name`, or root */
    KV_NEED_LEASE,    /* to own the lease, or to have the right to write all its keys */
    KV_NEED_KEY,      /* rights to the key `name` */
    KV_NEED_KEYS,     /* rights to `range`, which starts at `name`; none with permitted_only */
    KV_NEED_TOPIC,    /* rights to the topic `name` */
    KV_NEED_TOPICS,   /* rights to all topics that begin with `name` */
};

/* Borrows from the request. `range` itself lasts only as long as the call of kv_need_fn. */
struct kv_need {
    enum kv_need_kind kind;
    unsigned rights; /* enum kv_right */
    struct kv_slice name;
    const Kv__KeyRange *range;
    int64_t lease_id;
};

/* Returns 0 to get the next need. */
typedef int (*kv_need_fn)(void *arg, const struct kv_need *need);
/* Calls fn for each need of a valid request: of a transaction, for the compares and both branches
 * at every depth. Returns the first result that is not 0. */
int kv_command_needs(const Kv__Request *request, kv_need_fn fn, void *arg);
/* False only for the rule NOTHING. */
bool kv_command_needs_login(const Kv__Request *request);
/* True for the rule LINK. */
bool kv_command_needs_link(const Kv__Request *request);

/* The need of a subscription. A pattern needs all topics with its literal prefix. */
struct kv_need kv_need_of_topic(struct kv_slice topic, bool is_pattern);

/* Redis's databases 1 to 15 have a prefix each. Database 0 lies before and after these. */
enum { KV_DATABASE_RANGES_MAX = 2 };

/* Gives the ranges of a database; their bytes are static. Returns their number, which is 0 if
 * there is no such database. */
size_t kv_database_ranges(uint32_t database, Kv__KeyRange ret_ranges[KV_DATABASE_RANGES_MAX]);

#endif
