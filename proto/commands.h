/* The commands of kv.proto: the one table from which the server's handlers, libkv's decision to
 * send a request again and the tests come.
 *
 * The functions look into the request only as far as the effect depends on it. They take any
 * request, also one that no server accepts. Pure; any thread. */
#ifndef KV_PROTO_COMMANDS_H
#define KV_PROTO_COMMANDS_H

#include "common/limits.h"
#include "proto/kv.pb-c.h"

#include <stdbool.h>

enum kv_command_flags {
    KV_IN_TXN = 1,      /* may be an operation of a transaction */
    KV_REPEATABLE = 2,  /* may be sent again although it is no read: twice is as good as once */
    KV_GROWS = 4,       /* may make the store larger: refused first when room is short */
    KV_OF_LEADER = 8,   /* of NODE: the other nodes answer NOT_LEADER */
    KV_OF_SESSION = 16, /* about a session itself: carries no stamp of one */
    KV_LASTS = 32,      /* its answer takes as long as it takes: it is sent again only when lost */
    KV_OVERDRAWS = 64,  /* helps to empty a full store, so it may exceed the data limit a little */
};

/* X(name, tag, effect, flags, rule). The name is that of the field of Request, the tag its
 * enumerator KV__REQUEST__COMMAND_tag. A command of kv.proto without a row does not compile.
 *
 * READ             changes nothing
 * WRITE            goes through the log
 * WRITE_IF_STORED  a write when the field `store` is set, else a read
 * WRITE_IF_WAITS   changes no key; goes through the log when it waits, else a read
 * WRITE_OR_DRY     a read when the field `dry_run` is set, else a write
 * READ_OR_STREAM   a read, whose answer comes in pieces when the field `stream` is set
 * TXN              a write when an operation is one, else a read
 * SUBSCRIPTION     a stream that goes on until the client ends it
 * NODE             answered by the node that is asked, not by the store
 * NODE_STREAM      the same, in pieces
 *
 * The rule says what a user needs (needs.h):
 *
 * READS, WRITES    that right to the field `key`
 * BOTH             both rights to it: the answer tells what was there
 * OWN              what the function needs_NAME in needs.c says
 * LOGIN            a login; the command itself looks at the owners of sessions and leases
 * OPERATE, ROOT    a role with `operate`; the role root
 * LINK             the login of a node of a linked shard
 * NOTHING          not even a login: the login itself, and commands that no node takes from a
 * client
 */
#define KV_COMMAND_MAP(X)                                                            \
    /* strings */                                                                    \
    X(put, PUT, WRITE, KV_IN_TXN | KV_GROWS, OWN)                                    \
    X(get, GET, READ, KV_IN_TXN, READS)                                              \
    X(append, APPEND, WRITE, KV_IN_TXN | KV_GROWS, WRITES)                           \
    X(getset, GETSET, WRITE, KV_IN_TXN | KV_GROWS, BOTH)                             \
    X(getdel, GETDEL, WRITE, KV_IN_TXN, BOTH)                                        \
    X(strlen, STRLEN, READ, KV_IN_TXN, READS)                                        \
    X(get_range, GET_RANGE, READ, KV_IN_TXN, READS)                                  \
    X(set_range, SET_RANGE, WRITE, KV_IN_TXN | KV_GROWS, WRITES)                     \
    X(get_many, GET_MANY, READ, KV_IN_TXN, OWN)                                      \
    X(put_many, PUT_MANY, WRITE, KV_IN_TXN | KV_GROWS, OWN)                          \
    X(json_read, JSON_READ, READ, KV_IN_TXN, READS)                                  \
    X(json_edit, JSON_EDIT, WRITE, KV_IN_TXN | KV_GROWS, BOTH)                       \
    /* any type */                                                                   \
    X(delete, DELETE, WRITE, KV_IN_TXN, OWN)                                         \
    X(exists, EXISTS, READ, KV_IN_TXN, OWN)                                          \
    X(count, COUNT, READ, KV_IN_TXN, OWN)                                            \
    X(range, RANGE, READ_OR_STREAM, KV_IN_TXN, OWN)                                  \
    X(type, TYPE, READ, KV_IN_TXN, READS)                                            \
    X(rename, RENAME, WRITE, KV_IN_TXN | KV_GROWS | KV_OVERDRAWS, OWN)               \
    X(copy, COPY, WRITE, KV_IN_TXN | KV_GROWS, OWN)                                  \
    X(touch, TOUCH, WRITE, KV_IN_TXN | KV_GROWS, OWN)                                \
    X(expire, EXPIRE, WRITE, KV_IN_TXN | KV_GROWS | KV_OVERDRAWS, OWN)               \
    X(persist, PERSIST, WRITE, KV_IN_TXN | KV_GROWS, WRITES)                         \
    X(ttl, TTL, READ, KV_IN_TXN, READS)                                              \
    X(key_size, KEY_SIZE, READ, KV_IN_TXN, READS)                                    \
    X(key_random, KEY_RANDOM, READ, KV_IN_TXN, OWN)                                  \
    X(database_swap, DATABASE_SWAP, WRITE, KV_IN_TXN | KV_GROWS | KV_OVERDRAWS, OWN) \
    X(cache_use, CACHE_USE, WRITE, KV_GROWS, NOTHING)                                \
    /* settings and cluster */                                                       \
    X(config_list, CONFIG_LIST, READ, 0, LOGIN)                                      \
    X(config_get, CONFIG_GET, READ, 0, LOGIN)                                        \
    X(config_set, CONFIG_SET, WRITE, 0, OWN)                                         \
    X(status, STATUS, NODE, KV_REPEATABLE, LOGIN)                                    \
    X(member_list, MEMBER_LIST, NODE, KV_REPEATABLE, LOGIN)                          \
    X(leader_transfer, LEADER_TRANSFER, NODE, KV_REPEATABLE | KV_OF_LEADER, OPERATE) \
    X(cluster_upgrade, CLUSTER_UPGRADE, NODE, KV_REPEATABLE | KV_OF_LEADER, OPERATE) \
    X(upgrade_without, UPGRADE_WITHOUT, NODE, KV_REPEATABLE | KV_OF_LEADER, OPERATE) \
    X(member_add, MEMBER_ADD, NODE, KV_REPEATABLE | KV_OF_LEADER, OPERATE)           \
    X(member_remove, MEMBER_REMOVE, NODE, KV_REPEATABLE | KV_OF_LEADER, OPERATE)     \
    X(member_promote, MEMBER_PROMOTE, NODE, KV_REPEATABLE | KV_OF_LEADER, OPERATE)   \
    X(member_update, MEMBER_UPDATE, NODE, KV_REPEATABLE | KV_OF_LEADER, OPERATE)     \
    X(restored, RESTORED, WRITE, 0, NOTHING)                                         \
    /* counters */                                                                   \
    X(counter_add, COUNTER_ADD, WRITE, KV_IN_TXN | KV_GROWS, BOTH)                   \
    X(counter_get, COUNTER_GET, READ, KV_IN_TXN, READS)                              \
    X(counter_set, COUNTER_SET, WRITE, KV_IN_TXN | KV_GROWS, WRITES)                 \
    X(decimal_add, DECIMAL_ADD, WRITE, KV_IN_TXN | KV_GROWS, BOTH)                   \
    /* hashes */                                                                     \
    X(hash_set, HASH_SET, WRITE, KV_IN_TXN | KV_GROWS, WRITES)                       \
    X(hash_get, HASH_GET, READ, KV_IN_TXN, READS)                                    \
    X(hash_get_all, HASH_GET_ALL, READ, KV_IN_TXN, READS)                            \
    X(hash_delete, HASH_DELETE, WRITE, KV_IN_TXN, WRITES)                            \
    X(hash_exists, HASH_EXISTS, READ, KV_IN_TXN, READS)                              \
    X(hash_len, HASH_LEN, READ, KV_IN_TXN, READS)                                    \
    X(hash_add, HASH_ADD, WRITE, KV_IN_TXN | KV_GROWS, BOTH)                         \
    X(hash_scan, HASH_SCAN, READ, KV_IN_TXN, READS)                                  \
    X(hash_names, HASH_NAMES, READ, KV_IN_TXN, READS)                                \
    X(hash_random, HASH_RANDOM, READ, KV_IN_TXN, READS)                              \
    X(hash_expire, HASH_EXPIRE, WRITE, KV_IN_TXN | KV_GROWS | KV_OVERDRAWS, WRITES)  \
    X(hash_ttl, HASH_TTL, READ, KV_IN_TXN, READS)                                    \
    /* lists */                                                                      \
    X(list_push, LIST_PUSH, WRITE, KV_IN_TXN | KV_GROWS, WRITES)                     \
    X(list_pop, LIST_POP, WRITE, KV_IN_TXN, OWN)                                     \
    X(list_range, LIST_RANGE, READ, KV_IN_TXN, READS)                                \
    X(list_index, LIST_INDEX, READ, KV_IN_TXN, READS)                                \
    X(list_set, LIST_SET, WRITE, KV_IN_TXN | KV_GROWS, WRITES)                       \
    X(list_len, LIST_LEN, READ, KV_IN_TXN, READS)                                    \
    X(list_insert, LIST_INSERT, WRITE, KV_IN_TXN | KV_GROWS, WRITES)                 \
    X(list_remove, LIST_REMOVE, WRITE, KV_IN_TXN, WRITES)                            \
    X(list_trim, LIST_TRIM, WRITE, KV_IN_TXN, WRITES)                                \
    X(list_move, LIST_MOVE, WRITE, KV_IN_TXN | KV_GROWS, OWN)                        \
    /* sets */                                                                       \
    X(set_add, SET_ADD, WRITE, KV_IN_TXN | KV_GROWS, WRITES)                         \
    X(set_remove, SET_REMOVE, WRITE, KV_IN_TXN, WRITES)                              \
    X(set_has, SET_HAS, READ, KV_IN_TXN, READS)                                      \
    X(set_members, SET_MEMBERS, READ, KV_IN_TXN, READS)                              \
    X(set_len, SET_LEN, READ, KV_IN_TXN, READS)                                      \
    X(set_pop, SET_POP, WRITE, KV_IN_TXN, BOTH)                                      \
    X(set_random, SET_RANDOM, READ, KV_IN_TXN, READS)                                \
    X(set_combine, SET_COMBINE, WRITE_IF_STORED, KV_IN_TXN | KV_GROWS, OWN)          \
    /* sorted sets */                                                                \
    X(zset_add, ZSET_ADD, WRITE, KV_IN_TXN | KV_GROWS, OWN)                          \
    X(zset_remove, ZSET_REMOVE, WRITE, KV_IN_TXN, WRITES)                            \
    X(zset_score, ZSET_SCORE, READ, KV_IN_TXN, READS)                                \
    X(zset_rank, ZSET_RANK, READ, KV_IN_TXN, READS)                                  \
    X(zset_range, ZSET_RANGE, WRITE_IF_STORED, KV_IN_TXN | KV_GROWS, OWN)            \
    X(zset_count, ZSET_COUNT, READ, KV_IN_TXN, READS)                                \
    X(zset_pop, ZSET_POP, WRITE, KV_IN_TXN, OWN)                                     \
    X(zset_remove_range, ZSET_REMOVE_RANGE, WRITE, KV_IN_TXN, WRITES)                \
    X(zset_combine, ZSET_COMBINE, WRITE_IF_STORED, KV_IN_TXN | KV_GROWS, OWN)        \
    X(zset_random, ZSET_RANDOM, READ, KV_IN_TXN, READS)                              \
    /* lists, sets and sorted sets */                                                \
    X(sort, SORT, WRITE_IF_STORED, KV_IN_TXN | KV_GROWS, OWN)                        \
    /* streams */                                                                    \
    X(stream_add, STREAM_ADD, WRITE, KV_IN_TXN | KV_GROWS, WRITES)                   \
    X(stream_trim, STREAM_TRIM, WRITE, KV_IN_TXN, WRITES)                            \
    X(stream_delete, STREAM_DELETE, WRITE, KV_IN_TXN, WRITES)                        \
    X(stream_len, STREAM_LEN, READ, KV_IN_TXN, READS)                                \
    X(stream_range, STREAM_RANGE, READ, KV_IN_TXN, READS)                            \
    X(stream_read, STREAM_READ, WRITE_IF_WAITS, KV_IN_TXN, OWN)                      \
    X(stream_set, STREAM_SET, WRITE, KV_IN_TXN, WRITES)                              \
    X(stream_info, STREAM_INFO, READ, KV_IN_TXN, READS)                              \
    X(stream_dump, STREAM_DUMP, READ, KV_IN_TXN, READS)                              \
    X(stream_load, STREAM_LOAD, WRITE, KV_IN_TXN | KV_GROWS, WRITES)                 \
    X(group_set, GROUP_SET, WRITE, KV_IN_TXN | KV_GROWS, WRITES)                     \
    X(group_consumer, GROUP_CONSUMER, WRITE, KV_IN_TXN | KV_GROWS, WRITES)           \
    X(group_read, GROUP_READ, WRITE, KV_IN_TXN | KV_GROWS | KV_OVERDRAWS, OWN)       \
    X(group_ack, GROUP_ACK, WRITE, KV_IN_TXN, WRITES)                                \
    X(group_claim, GROUP_CLAIM, WRITE, KV_IN_TXN | KV_GROWS | KV_OVERDRAWS, BOTH)    \
    X(group_pending, GROUP_PENDING, READ, KV_IN_TXN, READS)                          \
    /* bitmaps, HyperLogLogs and places */                                           \
    X(bits, BITS, WRITE, KV_IN_TXN | KV_GROWS, BOTH)                                 \
    X(bits_get, BITS_GET, READ, KV_IN_TXN, READS)                                    \
    X(bit_count, BIT_COUNT, READ, KV_IN_TXN, READS)                                  \
    X(bit_find, BIT_FIND, READ, KV_IN_TXN, READS)                                    \
    X(bit_combine, BIT_COMBINE, WRITE, KV_IN_TXN | KV_GROWS, OWN)                    \
    X(hll_add, HLL_ADD, WRITE, KV_IN_TXN | KV_GROWS, WRITES)                         \
    X(hll_count, HLL_COUNT, READ, KV_IN_TXN, OWN)                                    \
    X(hll_merge, HLL_MERGE, WRITE, KV_IN_TXN | KV_GROWS, OWN)                        \
    X(geo_add, GEO_ADD, WRITE, KV_IN_TXN | KV_GROWS, WRITES)                         \
    X(geo_get, GEO_GET, READ, KV_IN_TXN, READS)                                      \
    X(geo_search, GEO_SEARCH, WRITE_IF_STORED, KV_IN_TXN | KV_GROWS, OWN)            \
    /* a key of any type as a whole */                                               \
    X(dump, DUMP, READ, KV_IN_TXN, READS)                                            \
    X(restore, RESTORE, WRITE, KV_IN_TXN | KV_GROWS, WRITES)                         \
    /* rate limiters */                                                              \
    X(limiter_acquire, LIMITER_ACQUIRE, WRITE, KV_IN_TXN | KV_GROWS, WRITES)         \
    /* transactions and history */                                                   \
    X(txn, TXN, TXN, KV_IN_TXN, OWN)                                                 \
    X(stage, STAGE, WRITE, KV_GROWS, OWN)                                            \
    X(compact, COMPACT, WRITE, 0, OWN)                                               \
    X(key_history, KEY_HISTORY, READ, KV_IN_TXN, READS)                              \
    X(digest, DIGEST, READ, 0, OWN)                                                  \
    X(revision_at, REVISION_AT, READ, 0, LOGIN)                                      \
    X(history_hold, HISTORY_HOLD, WRITE, 0, NOTHING)                                 \
    /* scripts and libraries of functions */                                         \
    X(script, SCRIPT, WRITE, KV_IN_TXN | KV_GROWS, OWN)                              \
    X(script_read, SCRIPT_READ, READ, KV_IN_TXN, OWN)                                \
    X(script_load, SCRIPT_LOAD, WRITE, KV_IN_TXN | KV_GROWS, LOGIN)                  \
    X(script_exists, SCRIPT_EXISTS, READ, KV_IN_TXN, LOGIN)                          \
    X(script_flush, SCRIPT_FLUSH, WRITE, KV_IN_TXN, OPERATE)                         \
    X(library_load, LIBRARY_LOAD, WRITE, KV_IN_TXN | KV_GROWS, ROOT)                 \
    X(library_delete, LIBRARY_DELETE, WRITE, KV_IN_TXN, ROOT)                        \
    X(library_list, LIBRARY_LIST, READ, KV_IN_TXN, LOGIN)                            \
    /* sessions */                                                                   \
    X(session_open, SESSION_OPEN, WRITE, KV_OF_SESSION, LOGIN)                       \
    X(session_renew, SESSION_RENEW, WRITE, KV_OF_SESSION, LOGIN)                     \
    X(session_close, SESSION_CLOSE, WRITE, KV_OF_SESSION, LOGIN)                     \
    X(session_cancel, SESSION_CANCEL, WRITE, KV_OF_SESSION, LOGIN)                   \
    X(session_park, SESSION_PARK, WRITE, KV_OF_SESSION, NOTHING)                     \
    /* leases */                                                                     \
    X(lease_grant, LEASE_GRANT, WRITE, KV_GROWS, LOGIN)                              \
    X(lease_revoke, LEASE_REVOKE, WRITE, 0, OWN)                                     \
    X(lease_keep_alive, LEASE_KEEP_ALIVE, WRITE, KV_REPEATABLE, LOGIN)               \
    X(lease_info, LEASE_INFO, READ, 0, OWN)                                          \
    X(lease_list, LEASE_LIST, READ, 0, LOGIN)                                        \
    /* watches and topics */                                                         \
    X(watch, WATCH, SUBSCRIPTION, 0, OWN)                                            \
    X(publish, PUBLISH, WRITE, KV_IN_TXN | KV_GROWS, OWN)                            \
    X(subscribe, SUBSCRIBE, SUBSCRIPTION, 0, OWN)                                    \
    X(topic_list, TOPIC_LIST, READ, 0, OWN)                                          \
    X(subscribers, SUBSCRIBERS, READ, KV_IN_TXN, LOGIN)                              \
    X(subscribers_set, SUBSCRIBERS_SET, WRITE, 0, NOTHING)                           \
    /* copies of the whole store */                                                  \
    X(backup, BACKUP, NODE_STREAM, KV_REPEATABLE | KV_LASTS, ROOT)                   \
    X(backup_resume, BACKUP_RESUME, NODE_STREAM, KV_REPEATABLE | KV_LASTS, ROOT)     \
    X(log_read, LOG_READ, NODE, KV_REPEATABLE, ROOT)                                 \
    X(snapshot_now, SNAPSHOT_NOW, NODE, KV_REPEATABLE | KV_LASTS, OPERATE)           \
    /* users, roles and quotas */                                                    \
    X(login, LOGIN, NODE, KV_REPEATABLE, NOTHING)                                    \
    X(who_am_i, WHO_AM_I, READ, 0, LOGIN)                                            \
    X(auth_set, AUTH_SET, WRITE, 0, ROOT)                                            \
    X(user_set, USER_SET, WRITE_OR_DRY, 0, OWN)                                      \
    X(user_delete, USER_DELETE, WRITE, 0, ROOT)                                      \
    X(user_list, USER_LIST, READ, 0, ROOT)                                           \
    X(role_set, ROLE_SET, WRITE, 0, ROOT)                                            \
    X(role_delete, ROLE_DELETE, WRITE, 0, ROOT)                                      \
    X(role_list, ROLE_LIST, READ, 0, ROOT)                                           \
    X(quota_set, QUOTA_SET, WRITE, 0, OPERATE)                                       \
    X(quota_list, QUOTA_LIST, READ, 0, OPERATE)                                      \
    X(protect, PROTECT, WRITE, 0, OPERATE)                                           \
    X(protect_list, PROTECT_LIST, READ, 0, OPERATE)                                  \
    X(auth_report, AUTH_REPORT, NODE, KV_REPEATABLE, ROOT)                           \
    X(usage_report, USAGE_REPORT, NODE, KV_REPEATABLE, OPERATE)                      \
    X(activity, ACTIVITY, NODE, KV_REPEATABLE, OPERATE)                              \
    /* shards */                                                                     \
    X(shard_get, SHARD_GET, READ, 0, OWN)                                            \
    X(shard_set, SHARD_SET, WRITE, KV_REPEATABLE, ROOT)                              \
    X(shard_report, SHARD_REPORT, NODE, KV_REPEATABLE, ROOT)                         \
    X(move_step, MOVE_STEP, WRITE, KV_REPEATABLE, ROOT)                              \
    X(move_read, MOVE_READ, READ, 0, ROOT)                                           \
    X(move_write, MOVE_WRITE, WRITE, KV_REPEATABLE | KV_GROWS, ROOT)                 \
    X(link_publish, LINK_PUBLISH, WRITE, KV_GROWS, LINK)                             \
    X(link_read, LINK_READ, NODE, KV_REPEATABLE, LINK)                               \
    X(link_hello, LINK_HELLO, NODE, KV_REPEATABLE, LINK)                             \
    X(link_report, LINK_REPORT, NODE, KV_REPEATABLE, LOGIN)

/* What kind of command a request is: where it must go. */
enum kv_command_class {
    KV_COMMAND_NONE,        /* no command set: INVALID */
    KV_COMMAND_UNSUPPORTED, /* known to the protocol, not to the servers of this version */
    KV_COMMAND_WRITE,       /* through the log */
    KV_COMMAND_READ,        /* to the state: one reply */
    KV_COMMAND_STREAM,      /* to the state, or of the node's files: pieces until its end */
    KV_COMMAND_SUBSCRIBE,   /* a stream that goes on until the client ends it */
    KV_COMMAND_NODE,        /* answered by the node: status, members, transfer */
};
/* Answered by stream items. */
static inline bool kv_command_is_stream(enum kv_command_class cls)
{
    return cls == KV_COMMAND_STREAM || cls == KV_COMMAND_SUBSCRIBE;
}

enum kv_command_class kv_command_classify(const Kv__Request *request);
/* The row's flags; 0 for a command that is not there. */
unsigned kv_command_flags(const Kv__Request *request);

/* Does the request change the store? A transaction does when an operation of either branch would,
 * at any depth that servers accept. */
bool kv_command_writes(const Kv__Request *request);
/* What a request waits for: that one of its keys holds something of the type. */
struct kv_command_wait {
    uint64_t block_ms;               /* 0: it does not wait */
    const ProtobufCBinaryData *keys; /* borrowed from the request */
    size_t n_keys;
    Kv__Type type;
    /* Of streams: they wait for an entry that is new to the group, or else after the position. */
    const ProtobufCBinaryData *group;
    Kv__StreamPosition *const *positions;
    size_t n_positions;
};
/* Of a command that cannot wait: no keys. */
struct kv_command_wait kv_command_wait(const Kv__Request *request);
/* Does the answer wait for what others will write? A blocking pop's does. */
bool kv_command_waits(const Kv__Request *request);
/* Returns the command's field block_ms, or NULL. */
uint64_t *kv_command_block_ms(const Kv__Request *request);
/* Makes it a request that does not wait. */
void kv_command_wait_not(Kv__Request *request);
/* Does the request hold a password that is not hashed yet? No log entry does. */
bool kv_command_has_password(const Kv__Request *request);
static inline bool kv_password_needs_hash(const Kv__Password *password)
{
    return password->secret_case == KV__PASSWORD__SECRET_PLAIN ||
           password->secret_case == KV__PASSWORD__SECRET_SHA256;
}
/* Lists the passwords of `secret`, remove_passwords and add_passwords, in this order, as far as a
 * valid request has them. They borrow from the request. Returns their number. */
enum { KV_SET_PASSWORDS_MAX = 1 + 2 * KV_USER_PASSWORDS_MAX };
size_t kv_user_set_passwords(const Kv__UserSet *set, Kv__Password ret[KV_SET_PASSWORDS_MAX]);
/* The message of NOT_FOUND for remove_passwords. */
#define KV_NO_SUCH_PASSWORD_TEXT "the password to remove is none of the user's"
/* Is it a count that a node makes in pieces when the work limit refuses it? A total is one only if
 * it equals the count. */
bool kv_command_counts_in_pieces(const Kv__Request *request);
/* May the request make the store larger? */
bool kv_command_grows(const Kv__Request *request);
/* May the request be sent again, without the stamp of a session, when its outcome is unknown?
 * Reads, streams and repeatable commands may. A put or a delete that is repeated late would undo
 * what others wrote in between. */
bool kv_command_is_repeatable(const Kv__Request *request);

#endif
