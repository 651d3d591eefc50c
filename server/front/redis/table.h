/* The commands of redis: the one table from which their functions, COMMAND and the documentation
 * come. Rows are in the order of their names. */
#ifndef KV_FRONT_REDIS_TABLE_H
#define KV_FRONT_REDIS_TABLE_H

/* Flags that many commands have: of what opens and ends a connection, ... */
#define KV_REDIS_ALWAYS "noscript loading stale fast no_auth allow_busy"
/* ... of what is small, ... */
#define KV_REDIS_SMALL "noscript loading stale"
/* ... of what begins and ends a transaction, ... */
#define KV_REDIS_TXN "noscript loading stale fast allow_busy"
/* ... of what is for operators, ... */
#define KV_REDIS_ADMIN "admin noscript loading stale"
#define KV_REDIS_ADMIN_ALONE "admin noscript loading stale no_multi allow_busy"
/* ... of who replicates, ... */
#define KV_REDIS_REPLICA "admin noscript stale no_async_loading"
/* ... of what waits for an element, ... */
#define KV_REDIS_WAIT_FAST "write noscript blocking fast"
#define KV_REDIS_WAIT_MANY "write blocking movablekeys"
/* ... and of what stores several keys as one. */
#define KV_REDIS_STORE "write denyoom movablekeys"

/* Of who subscribes. */
#define KV_REDIS_TOPICS "pubsub noscript loading stale"
/* Of changes to a cluster of redis. */
#define KV_REDIS_RESHARD "admin stale no_async_loading"
/* What clients ask a sentinel. */
#define KV_REDIS_SENTINEL "admin"

/* X(name, arity, group, flags, keys, translate, render, otherwise)
 *
 * arity      words with the name; negative: so many at least
 * group      as COMMAND DOCS names it
 * flags      as COMMAND names them
 * keys       which words are keys (enum kv_redis_keys)
 * translate  kv_redis_translate_NAME makes the request, or answers; `missing`: kvd has no such
 *            command
 * render     kv_redis_render_NAME writes the reply; `none` when there is never a request
 * otherwise  the answer when the store has nothing to do it with (enum kv_redis_otherwise) */
/* clang-format off */
#define KV_REDIS_COMMAND_MAP(X)                                                                   \
    X("acl", -2, "server", "", NONE, container, none, ERROR)                                      \
    X("acl|list", 2, "server", KV_REDIS_ADMIN, NONE, acl_list, none, ERROR)                       \
    X("acl|users", 2, "server", KV_REDIS_ADMIN, NONE, acl_users, none, ERROR)                     \
    X("acl|whoami", 2, "server", KV_REDIS_SMALL, NONE, acl_whoami, none, ERROR)                   \
    X("append", 3, "string", "write denyoom fast", ONE, append, length, ERROR)                    \
    X("asking", 1, "cluster", "fast", NONE, ok, none, ERROR)                                      \
    X("auth", -2, "connection", KV_REDIS_ALWAYS, NONE, auth, none, ERROR)                         \
    X("bgrewriteaof", 1, "server", "admin noscript no_async_loading", NONE, save, bgsave, RENDER) \
    X("bgsave", -1, "server", "admin noscript no_async_loading", NONE, save, bgsave, RENDER)      \
    X("blmove", 6, "list", "write denyoom noscript blocking", TWO, lmove, blmove, RENDER)         \
    X("blmpop", -5, "list", KV_REDIS_WAIT_MANY, COUNTED_SECOND, mpop, mpop, NIL_ARRAY)            \
    X("blpop", -3, "list", "write noscript blocking", BEFORE_LAST, bpop, bpop, NIL_ARRAY)         \
    X("brpop", -3, "list", "write noscript blocking", BEFORE_LAST, bpop, bpop, NIL_ARRAY)         \
    X("brpoplpush", 4, "list", "write denyoom noscript blocking", TWO, lmove, blmove, RENDER)     \
    X("bzmpop", -5, "sorted-set", KV_REDIS_WAIT_MANY, COUNTED_SECOND, mpop, mpop, NIL_ARRAY)      \
    X("bzpopmax", -3, "sorted-set", KV_REDIS_WAIT_FAST, BEFORE_LAST, bpop, bpop, NIL_ARRAY)       \
    X("bzpopmin", -3, "sorted-set", KV_REDIS_WAIT_FAST, BEFORE_LAST, bpop, bpop, NIL_ARRAY)       \
    X("client", -2, "connection", "", NONE, container, none, ERROR)                               \
    X("client|getname", 2, "connection", KV_REDIS_SMALL, NONE, client_getname, none, ERROR)       \
    X("client|getredir", 2, "connection", KV_REDIS_SMALL, NONE, client_getredir, none, ERROR)     \
    X("client|id", 2, "connection", KV_REDIS_SMALL, NONE, client_id, none, ERROR)                 \
    X("client|info", 2, "connection", KV_REDIS_SMALL, NONE, client_info, none, ERROR)             \
    X("client|kill", -3, "connection", KV_REDIS_ADMIN, NONE, client_kill, none, ERROR)            \
    X("client|list", -2, "connection", KV_REDIS_ADMIN, NONE, client_list, none, ERROR)            \
    X("client|no-evict", 3, "connection", KV_REDIS_ADMIN, NONE, client_switch, none, ERROR)       \
    X("client|no-touch", 3, "connection", KV_REDIS_SMALL, NONE, client_switch, none, ERROR)       \
    X("client|pause", -3, "connection", KV_REDIS_ADMIN, NONE, client_pause, none, ERROR)          \
    X("client|reply", 3, "connection", KV_REDIS_SMALL, NONE, client_reply, none, ERROR)           \
    X("client|setinfo", 4, "connection", KV_REDIS_SMALL, NONE, client_setinfo, none, ERROR)       \
    X("client|setname", 3, "connection", KV_REDIS_SMALL, NONE, client_setname, none, ERROR)       \
    X("client|tracking", -3, "connection", KV_REDIS_SMALL, NONE, missing, none, ERROR)            \
    X("client|trackinginfo", 2, "connection", KV_REDIS_SMALL,                                     \
      NONE, client_trackinginfo, none, ERROR)                                                     \
    X("client|unblock", -3, "connection", KV_REDIS_ADMIN, NONE, client_unblock, none, ERROR)      \
    X("client|unpause", 2, "connection", KV_REDIS_ADMIN, NONE, client_unpause, none, ERROR)       \
    X("cluster", -2, "cluster", "", NONE, container, none, ERROR)                                 \
    X("cluster|addslots", -3, "cluster", KV_REDIS_RESHARD, NONE, missing, none, ERROR)            \
    X("cluster|addslotsrange", -4, "cluster", KV_REDIS_RESHARD, NONE, missing, none, ERROR)       \
    X("cluster|bumpepoch", 2, "cluster", KV_REDIS_RESHARD, NONE, missing, none, ERROR)            \
    X("cluster|count-failure-reports", 3, "cluster", "admin stale", NONE, zero, none, ERROR)      \
    X("cluster|countkeysinslot", 3, "cluster", "stale", NONE, slot_keys, slot_keys, ERROR)        \
    X("cluster|delslots", -3, "cluster", KV_REDIS_RESHARD, NONE, missing, none, ERROR)            \
    X("cluster|delslotsrange", -4, "cluster", KV_REDIS_RESHARD, NONE, missing, none, ERROR)       \
    X("cluster|failover", -2, "cluster", KV_REDIS_RESHARD, NONE, missing, none, ERROR)            \
    X("cluster|flushslots", 2, "cluster", KV_REDIS_RESHARD, NONE, missing, none, ERROR)           \
    X("cluster|forget", 3, "cluster", KV_REDIS_RESHARD, NONE, missing, none, ERROR)               \
    X("cluster|getkeysinslot", 4, "cluster", "stale", NONE, slot_keys, slot_keys, ERROR)          \
    X("cluster|info", 2, "cluster", "stale", NONE, cluster_info, none, ERROR)                     \
    X("cluster|keyslot", 3, "cluster", "stale", NONE, cluster_keyslot, none, ERROR)               \
    X("cluster|links", 2, "cluster", "stale", NONE, empty, none, ERROR)                           \
    X("cluster|meet", -4, "cluster", KV_REDIS_RESHARD, NONE, missing, none, ERROR)                \
    X("cluster|myid", 2, "cluster", "stale", NONE, myid, none, ERROR)                             \
    X("cluster|myshardid", 2, "cluster", "stale", NONE, myid, none, ERROR)                        \
    X("cluster|nodes", 2, "cluster", "stale", NONE, cluster_nodes, none, ERROR)                   \
    X("cluster|replicas", 3, "cluster", "admin stale", NONE, cluster_replicas, none, ERROR)       \
    X("cluster|replicate", 3, "cluster", KV_REDIS_RESHARD, NONE, missing, none, ERROR)            \
    X("cluster|reset", -2, "cluster", "admin noscript stale", NONE, missing, none, ERROR)         \
    X("cluster|saveconfig", 2, "cluster", KV_REDIS_RESHARD, NONE, missing, none, ERROR)           \
    X("cluster|set-config-epoch", 3, "cluster", KV_REDIS_RESHARD, NONE, missing, none, ERROR)     \
    X("cluster|setslot", -4, "cluster", KV_REDIS_RESHARD, NONE, missing, none, ERROR)             \
    X("cluster|shards", 2, "cluster", "stale", NONE, cluster_shards, none, ERROR)                 \
    X("cluster|slaves", 3, "cluster", "admin stale", NONE, cluster_replicas, none, ERROR)         \
    X("cluster|slots", 2, "cluster", "stale", NONE, cluster_slots, none, ERROR)                   \
    X("command", -1, "server", "loading stale", NONE, container, none, ERROR)                     \
    X("command|count", 2, "server", "loading stale", NONE, command_count, none, ERROR)            \
    X("command|docs", -2, "server", "loading stale", NONE, command_docs, none, ERROR)             \
    X("command|getkeys", -4, "server", "loading stale", NONE, command_getkeys, none, ERROR)       \
    X("command|getkeysandflags", -4, "server", "loading stale",                                   \
      NONE, command_getkeys, none, ERROR)                                                         \
    X("command|info", -2, "server", "loading stale", NONE, command_info, none, ERROR)             \
    X("command|list", -2, "server", "loading stale", NONE, command_list, none, ERROR)             \
    X("config", -2, "server", "", NONE, container, none, ERROR)                                   \
    X("config|get", -3, "server", KV_REDIS_ADMIN, NONE, config_get, none, ERROR)                  \
    X("config|resetstat", 2, "server", KV_REDIS_ADMIN, NONE, resetstat, none, ERROR)              \
    X("config|rewrite", 2, "server", KV_REDIS_ADMIN, NONE, ok, none, ERROR)                       \
    X("config|set", -4, "server", KV_REDIS_ADMIN, NONE, config_set, ok, ERROR)                    \
    X("copy", -3, "generic", "write denyoom", TWO, copy, done, ZERO)                              \
    X("dbsize", 1, "server", "readonly fast", NONE, dbsize, dbsize, ERROR)                        \
    X("debug", -2, "server", KV_REDIS_ADMIN, NONE, missing, none, ERROR)                          \
    X("decr", 2, "string", "write denyoom fast", ONE, incr, counter, ERROR)                       \
    X("decrby", 3, "string", "write denyoom fast", ONE, incrby, counter, ERROR)                   \
    X("del", -2, "generic", "write", ALL, del, del, ERROR)                                        \
    X("discard", 1, "transactions", KV_REDIS_TXN, NONE, discard, none, ERROR)                     \
    X("echo", 2, "connection", "loading stale fast", NONE, echo, none, ERROR)                     \
    X("exec", 1, "transactions", "noscript loading stale skip_slowlog", NONE, exec, exec, ERROR)  \
    X("exists", -2, "generic", "readonly fast", ALL, exists, exists, ERROR)                       \
    X("expire", -3, "generic", "write fast", ONE, expire, expire, ZERO)                           \
    X("expireat", -3, "generic", "write fast", ONE, expire, expire, ZERO)                         \
    X("expiretime", 2, "generic", "readonly fast", ONE, ttl, ttl, MINUS_TWO)                      \
    X("failover", -1, "server", "admin noscript stale", NONE, failover, ok, ERROR)                \
    X("flushall", -1, "server", "write", NONE, flush, ok, ERROR)                                  \
    X("flushdb", -1, "server", "write", NONE, flush, ok, ERROR)                                   \
    X("get", 2, "string", "readonly fast", ONE, get, value, NIL)                                  \
    X("getdel", 2, "string", "write fast", ONE, getdel, value, NIL)                               \
    X("getex", -2, "string", "write fast", ONE, getex, getex, NIL)                                \
    X("getrange", 4, "string", "readonly", ONE, getrange, getrange, ERROR)                        \
    X("getset", 3, "string", "write denyoom fast", ONE, getset, value, NIL)                       \
    X("hdel", -3, "hash", "write fast", ONE, hdel, count, ERROR)                                  \
    X("hello", -1, "connection", KV_REDIS_ALWAYS, NONE, hello, none, ERROR)                       \
    X("hexists", 3, "hash", "readonly fast", ONE, hexists, present, ERROR)                        \
    X("hexpire", -6, "hash", "write denyoom fast", ONE, hexpire, numbers, ERROR)                  \
    X("hexpireat", -6, "hash", "write denyoom fast", ONE, hexpire, numbers, ERROR)                \
    X("hexpiretime", -5, "hash", "readonly fast", ONE, httl, numbers, ERROR)                      \
    X("hget", 3, "hash", "readonly fast", ONE, hget, hget, ERROR)                                 \
    X("hgetall", 2, "hash", "readonly", ONE, hgetall, hgetall, ERROR)                             \
    X("hincrby", 4, "hash", "write denyoom fast", ONE, hincrby, counter, ERROR)                   \
    X("hincrbyfloat", 4, "hash", "write denyoom fast", ONE, incrbyfloat, element, ERROR)          \
    X("hkeys", 2, "hash", "readonly", ONE, hkeys, hkeys, ERROR)                                   \
    X("hlen", 2, "hash", "readonly fast", ONE, hlen, count, ERROR)                                \
    X("hmget", -3, "hash", "readonly fast", ONE, hget, hmget, ERROR)                              \
    X("hmset", -4, "hash", "write denyoom fast", ONE, hset, ok, ERROR)                            \
    X("hpersist", -5, "hash", "write fast", ONE, hpersist, numbers, ERROR)                        \
    X("hpexpire", -6, "hash", "write denyoom fast", ONE, hexpire, numbers, ERROR)                 \
    X("hpexpireat", -6, "hash", "write denyoom fast", ONE, hexpire, numbers, ERROR)               \
    X("hpexpiretime", -5, "hash", "readonly fast", ONE, httl, numbers, ERROR)                     \
    X("hpttl", -5, "hash", "readonly fast", ONE, httl, numbers, ERROR)                            \
    X("hrandfield", -2, "hash", "readonly", ONE, hrandfield, hrandfield, ERROR)                   \
    X("hscan", -3, "hash", "readonly", ONE, hscan, hscan, ERROR)                                  \
    X("hset", -4, "hash", "write denyoom fast", ONE, hset, count, ERROR)                          \
    X("hsetnx", 4, "hash", "write denyoom fast", ONE, hsetnx, one, ZERO)                          \
    X("hstrlen", 3, "hash", "readonly fast", ONE, hget, hstrlen, ERROR)                           \
    X("httl", -5, "hash", "readonly fast", ONE, httl, numbers, ERROR)                             \
    X("hvals", 2, "hash", "readonly", ONE, hgetall, hvals, ERROR)                                 \
    X("incr", 2, "string", "write denyoom fast", ONE, incr, counter, ERROR)                       \
    X("incrby", 3, "string", "write denyoom fast", ONE, incrby, counter, ERROR)                   \
    X("incrbyfloat", 3, "string", "write denyoom fast", ONE, incrbyfloat, element, ERROR)         \
    X("info", -1, "server", "loading stale", NONE, info, none, ERROR)                             \
    X("keys", 2, "generic", "readonly", NONE, keys, keys, ERROR)                                  \
    X("lastsave", 1, "server", "loading stale fast", NONE, lastsave, none, ERROR)                 \
    X("latency", -2, "server", "", NONE, container, none, ERROR)                                  \
    X("latency|doctor", 2, "server", KV_REDIS_ADMIN, NONE, latency_doctor, none, ERROR)           \
    X("latency|graph", 3, "server", KV_REDIS_ADMIN, NONE, latency_graph, none, ERROR)             \
    X("latency|histogram", -2, "server", KV_REDIS_ADMIN, NONE, latency_histogram, none, ERROR)    \
    X("latency|history", 3, "server", KV_REDIS_ADMIN, NONE, latency_history, none, ERROR)         \
    X("latency|latest", 2, "server", KV_REDIS_ADMIN, NONE, latency_latest, none, ERROR)           \
    X("latency|reset", -2, "server", KV_REDIS_ADMIN, NONE, latency_reset, none, ERROR)            \
    X("lcs", -3, "string", "readonly", TWO, lcs, lcs, ERROR)                                      \
    X("lindex", 3, "list", "readonly", ONE, lindex, element, ERROR)                               \
    X("linsert", 5, "list", "write denyoom", ONE, linsert, linsert, RENDER)                       \
    X("llen", 2, "list", "readonly fast", ONE, llen, count, ERROR)                                \
    X("lmove", 5, "list", "write denyoom", TWO, lmove, element, NIL)                              \
    X("lmpop", -4, "list", "write movablekeys", COUNTED, mpop, mpop, NIL_ARRAY)                   \
    X("lolwut", -1, "server", "readonly fast", NONE, lolwut, none, ERROR)                         \
    X("lpop", -2, "list", "write fast", ONE, pop, pop, ERROR)                                     \
    X("lpos", -3, "list", "readonly", ONE, lpos, lpos, ERROR)                                     \
    X("lpush", -3, "list", "write denyoom fast", ONE, push, count, ERROR)                         \
    X("lpushx", -3, "list", "write denyoom fast", ONE, push, count, ERROR)                        \
    X("lrange", 4, "list", "readonly", ONE, lrange, lrange, ERROR)                                \
    X("lrem", 4, "list", "write", ONE, lrem, count, ERROR)                                        \
    X("lset", 4, "list", "write denyoom", ONE, lset, lset, NO_SUCH_INDEX)                         \
    X("ltrim", 4, "list", "write", ONE, ltrim, ok, ERROR)                                         \
    X("memory", -2, "server", "", NONE, container, none, ERROR)                                   \
    X("memory|doctor", 2, "server", "", NONE, memory_doctor, none, ERROR)                         \
    X("memory|malloc-stats", 2, "server", "", NONE, memory_doctor, none, ERROR)                   \
    X("memory|purge", 2, "server", "", NONE, ok, none, ERROR)                                     \
    X("memory|stats", 2, "server", "", NONE, memory_stats, none, ERROR)                           \
    X("memory|usage", -3, "server", "readonly", ONE, memory_usage, count, NIL)                    \
    X("mget", -2, "string", "readonly fast", ALL, mget, mget, ERROR)                              \
    X("module", -2, "server", "", NONE, container, none, ERROR)                                   \
    X("module|list", 2, "server", "admin noscript", NONE, empty, none, ERROR)                     \
    X("monitor", 1, "server", KV_REDIS_ADMIN, NONE, monitor, none, ERROR)                         \
    X("move", 3, "generic", "write fast", ONE, move, renamenx, ZERO)                              \
    X("mset", -3, "string", "write denyoom", PAIRS, mset, ok, ERROR)                              \
    X("msetnx", -3, "string", "write denyoom", PAIRS, mset, one, ZERO)                            \
    X("multi", 1, "transactions", KV_REDIS_TXN, NONE, multi, none, ERROR)                         \
    X("object", -2, "generic", "", NONE, container, none, ERROR)                                  \
    X("object|encoding", 3, "generic", "readonly", ONE, object, object, ERROR)                    \
    X("object|freq", 3, "generic", "readonly", ONE, object, object, ERROR)                        \
    X("object|idletime", 3, "generic", "readonly", ONE, object, object, ERROR)                    \
    X("object|refcount", 3, "generic", "readonly", ONE, object, object, ERROR)                    \
    X("persist", 2, "generic", "write fast", ONE, persist, done, ZERO)                            \
    X("pexpire", -3, "generic", "write fast", ONE, expire, expire, ZERO)                          \
    X("pexpireat", -3, "generic", "write fast", ONE, expire, expire, ZERO)                        \
    X("pexpiretime", 2, "generic", "readonly fast", ONE, ttl, ttl, MINUS_TWO)                     \
    X("ping", -1, "connection", "fast", NONE, ping, none, ERROR)                                  \
    X("psetex", 4, "string", "write denyoom", ONE, setex, ok, ERROR)                              \
    X("psubscribe", -2, "pubsub", KV_REDIS_TOPICS, NONE, subscribe, none, ERROR)                  \
    X("pttl", 2, "generic", "readonly fast", ONE, ttl, ttl, MINUS_TWO)                            \
    X("publish", 3, "pubsub", "pubsub loading stale fast", NONE, publish, publish, ERROR)         \
    X("punsubscribe", -1, "pubsub", KV_REDIS_TOPICS, NONE, subscribe, none, ERROR)                \
    X("quit", -1, "connection", KV_REDIS_ALWAYS, NONE, quit, none, ERROR)                         \
    X("randomkey", 1, "generic", "readonly", NONE, randomkey, randomkey, ERROR)                   \
    X("readonly", 1, "cluster", "loading stale fast", NONE, readonly, none, ERROR)                \
    X("readwrite", 1, "cluster", "loading stale fast", NONE, readwrite, none, ERROR)              \
    X("rename", 3, "generic", "write", TWO, rename, ok, NO_SUCH_KEY)                              \
    X("renamenx", 3, "generic", "write fast", TWO, rename, renamenx, RENDER)                      \
    X("replicaof", 3, "server", KV_REDIS_REPLICA, NONE, replicaof, none, ERROR)                   \
    X("reset", 1, "connection", KV_REDIS_ALWAYS, NONE, reset, none, ERROR)                        \
    X("role", 1, "server", "noscript loading stale fast", NONE, role, none, ERROR)                \
    X("rpop", -2, "list", "write fast", ONE, pop, pop, ERROR)                                     \
    X("rpoplpush", 3, "list", "write denyoom", TWO, lmove, element, NIL)                          \
    X("rpush", -3, "list", "write denyoom fast", ONE, push, count, ERROR)                         \
    X("rpushx", -3, "list", "write denyoom fast", ONE, push, count, ERROR)                        \
    X("sadd", -3, "set", "write denyoom fast", ONE, sadd, count, ERROR)                           \
    X("save", 1, "server", "admin noscript no_async_loading no_multi", NONE, save, ok, ERROR)     \
    X("scan", -2, "generic", "readonly", NONE, scan, scan, ERROR)                                 \
    X("scard", 2, "set", "readonly fast", ONE, scard, count, ERROR)                               \
    X("sdiff", -2, "set", "readonly", ALL, scombine, smembers, ERROR)                             \
    X("sdiffstore", -3, "set", "write denyoom", ALL, scombinestore, scombinestore, ERROR)         \
    X("select", 2, "connection", "loading stale fast", NONE, select, none, ERROR)                 \
    X("sentinel", -2, "sentinel", KV_REDIS_SENTINEL, NONE, container, none, ERROR)                \
    X("sentinel|ckquorum", 3, "sentinel", KV_REDIS_SENTINEL, NONE, sentinel_quorum, none, ERROR)  \
    X("sentinel|get-master-addr-by-name", 3, "sentinel", KV_REDIS_SENTINEL,                       \
      NONE, sentinel_address, none, ERROR)                                                        \
    X("sentinel|info-cache", -3, "sentinel", KV_REDIS_SENTINEL,                                   \
      NONE, sentinel_info, none, ERROR)                                                           \
    X("sentinel|master", 3, "sentinel", KV_REDIS_SENTINEL, NONE, sentinel_master, none, ERROR)    \
    X("sentinel|masters", 2, "sentinel", KV_REDIS_SENTINEL, NONE, sentinel_masters, none, ERROR)  \
    X("sentinel|myid", 2, "sentinel", KV_REDIS_SENTINEL, NONE, myid, none, ERROR)                 \
    X("sentinel|replicas", 3, "sentinel", KV_REDIS_SENTINEL, NONE, sentinel_others, none, ERROR)  \
    X("sentinel|sentinels", 3, "sentinel", KV_REDIS_SENTINEL, NONE, sentinel_others, none, ERROR) \
    X("sentinel|slaves", 3, "sentinel", KV_REDIS_SENTINEL, NONE, sentinel_others, none, ERROR)    \
    X("set", -3, "string", "write denyoom", ONE, set, set, RENDER)                                \
    X("setex", 4, "string", "write denyoom", ONE, setex, ok, ERROR)                               \
    X("setnx", 3, "string", "write denyoom fast", ONE, setnx, one, ZERO)                          \
    X("setrange", 4, "string", "write denyoom", ONE, setrange, length, ERROR)                     \
    X("shutdown", -1, "server", KV_REDIS_ADMIN_ALONE, NONE, shutdown, none, ERROR)                \
    X("sinter", -2, "set", "readonly", ALL, scombine, smembers, ERROR)                            \
    X("sintercard", -3, "set", "readonly movablekeys", COUNTED, sintercard, sintercard, ERROR)    \
    X("sinterstore", -3, "set", "write denyoom", ALL, scombinestore, scombinestore, ERROR)        \
    X("sismember", 3, "set", "readonly fast", ONE, sismember, present, ERROR)                     \
    X("slaveof", 3, "server", KV_REDIS_REPLICA, NONE, replicaof, none, ERROR)                     \
    X("slowlog", -2, "server", "", NONE, container, none, ERROR)                                  \
    X("slowlog|get", -2, "server", "admin loading stale", NONE, slowlog_get, none, ERROR)         \
    X("slowlog|len", 2, "server", "admin loading stale", NONE, slowlog_len, none, ERROR)          \
    X("slowlog|reset", 2, "server", "admin loading stale", NONE, slowlog_reset, none, ERROR)      \
    X("smembers", 2, "set", "readonly", ONE, smembers, smembers, ERROR)                           \
    X("smismember", -3, "set", "readonly fast", ONE, sismember, smismember, ERROR)                \
    X("smove", 4, "set", "write fast", TWO, smove, smove, ERROR)                                  \
    X("spop", -2, "set", "write fast", ONE, spop, spop, ERROR)                                    \
    X("srandmember", -2, "set", "readonly", ONE, srandmember, srandmember, ERROR)                 \
    X("srem", -3, "set", "write fast", ONE, srem, count, ERROR)                                   \
    X("sscan", -3, "set", "readonly", ONE, sscan, sscan, ERROR)                                   \
    X("strlen", 2, "string", "readonly fast", ONE, strlen, strlen, ERROR)                         \
    X("subscribe", -2, "pubsub", KV_REDIS_TOPICS, NONE, subscribe, none, ERROR)                   \
    X("substr", 4, "string", "readonly", ONE, getrange, getrange, ERROR)                          \
    X("sunion", -2, "set", "readonly", ALL, scombine, smembers, ERROR)                            \
    X("sunionstore", -3, "set", "write denyoom", ALL, scombinestore, scombinestore, ERROR)        \
    X("swapdb", 3, "server", "write fast", NONE, missing, none, ERROR)                            \
    X("time", 1, "server", "loading stale fast", NONE, time, none, ERROR)                         \
    X("touch", -2, "generic", "readonly fast", ALL, exists, exists, ERROR)                        \
    X("ttl", 2, "generic", "readonly fast", ONE, ttl, ttl, MINUS_TWO)                             \
    X("type", 2, "generic", "readonly fast", ONE, type, type, ERROR)                              \
    X("unlink", -2, "generic", "write fast", ALL, del, del, ERROR)                                \
    X("unsubscribe", -1, "pubsub", KV_REDIS_TOPICS, NONE, subscribe, none, ERROR)                 \
    X("unwatch", 1, "transactions", KV_REDIS_TXN, NONE, unwatch, none, ERROR)                     \
    X("wait", 3, "generic", "noscript", NONE, wait, none, ERROR)                                  \
    X("waitaof", 4, "generic", "noscript", NONE, wait, none, ERROR)                               \
    X("watch", -2, "transactions", KV_REDIS_TXN, ALL, watch, watch, ERROR)                        \
    X("zadd", -4, "sorted-set", "write denyoom fast", ONE, zadd, zadd, ERROR)                     \
    X("zcard", 2, "sorted-set", "readonly fast", ONE, zcard, count, ERROR)                        \
    X("zcount", 4, "sorted-set", "readonly fast", ONE, zcount, count, ERROR)                      \
    X("zdiff", -3, "sorted-set", "readonly movablekeys", COUNTED, zcombine, zcombine, ERROR)      \
    X("zdiffstore", -4, "sorted-set", KV_REDIS_STORE, ONE_AND_COUNTED, zcombine, zcombine, ERROR) \
    X("zincrby", 4, "sorted-set", "write denyoom fast", ONE, zadd, zadd, ERROR)                   \
    X("zinter", -3, "sorted-set", "readonly movablekeys", COUNTED, zcombine, zcombine, ERROR)     \
    X("zintercard", -3, "sorted-set", "readonly movablekeys", COUNTED, zcombine, zcombine, ERROR) \
    X("zinterstore", -4, "sorted-set", KV_REDIS_STORE,                                            \
      ONE_AND_COUNTED, zcombine, zcombine, ERROR)                                                 \
    X("zlexcount", 4, "sorted-set", "readonly fast", ONE, zcount, count, ERROR)                   \
    X("zmpop", -4, "sorted-set", "write movablekeys", COUNTED, mpop, mpop, NIL_ARRAY)             \
    X("zmscore", -3, "sorted-set", "readonly fast", ONE, zscore, zmscore, ERROR)                  \
    X("zpopmax", -2, "sorted-set", "write fast", ONE, zpop, zpop, ERROR)                          \
    X("zpopmin", -2, "sorted-set", "write fast", ONE, zpop, zpop, ERROR)                          \
    X("zrandmember", -2, "sorted-set", "readonly", ONE, zrandmember, zrandmember, ERROR)          \
    X("zrange", -4, "sorted-set", "readonly", ONE, zrange, zrange, ERROR)                         \
    X("zrangebylex", -4, "sorted-set", "readonly", ONE, zrange, zrange, ERROR)                    \
    X("zrangebyscore", -4, "sorted-set", "readonly", ONE, zrange, zrange, ERROR)                  \
    X("zrangestore", -5, "sorted-set", "write denyoom", TWO, zrange, zrangestore, ERROR)          \
    X("zrank", -3, "sorted-set", "readonly fast", ONE, zrank, zrank, RENDER)                      \
    X("zrem", -3, "sorted-set", "write fast", ONE, zrem, count, ERROR)                            \
    X("zremrangebylex", 4, "sorted-set", "write", ONE, zremrange, count, ERROR)                   \
    X("zremrangebyrank", 4, "sorted-set", "write", ONE, zremrange, count, ERROR)                  \
    X("zremrangebyscore", 4, "sorted-set", "write", ONE, zremrange, count, ERROR)                 \
    X("zrevrange", -4, "sorted-set", "readonly", ONE, zrange, zrange, ERROR)                      \
    X("zrevrangebylex", -4, "sorted-set", "readonly", ONE, zrange, zrange, ERROR)                 \
    X("zrevrangebyscore", -4, "sorted-set", "readonly", ONE, zrange, zrange, ERROR)               \
    X("zrevrank", -3, "sorted-set", "readonly fast", ONE, zrank, zrank, RENDER)                   \
    X("zscan", -3, "sorted-set", "readonly", ONE, zscan, zscan, ERROR)                            \
    X("zscore", 3, "sorted-set", "readonly fast", ONE, zscore, zscore, ERROR)                     \
    X("zunion", -3, "sorted-set", "readonly movablekeys", COUNTED, zcombine, zcombine, ERROR)     \
    X("zunionstore", -4, "sorted-set", KV_REDIS_STORE,                                            \
      ONE_AND_COUNTED, zcombine, zcombine, ERROR)
/* clang-format on */

#endif
