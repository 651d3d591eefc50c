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

/* Of what runs a script. */
#define KV_REDIS_SCRIPT "noscript stale skip_monitor no_mandatory_keys movablekeys"
#define KV_REDIS_SCRIPT_RO "readonly " KV_REDIS_SCRIPT
/* Of who subscribes. */
#define KV_REDIS_TOPICS "pubsub noscript loading stale"
/* Of changes to a cluster of redis. */
#define KV_REDIS_RESHARD "admin stale no_async_loading"
/* What clients ask a sentinel. */
#define KV_REDIS_SENTINEL "admin"

/* The rows that scripts know from machine version 11 on. */
#define KV_REDIS_ROWS_SINCE_11                                                                     \
    "cl.throttle", "client|capa", "commandlog", "commandlog|get", "commandlog|len",                \
        "commandlog|reset", "delex", "delifeq", "digest", "hgetdel", "hgetex", "hsetex", "msetex", \
        "xackdel", "xdelex"

/* X(name, arity, group, flags, needs, keys, translate, render, otherwise)
 *
 * arity      words with the name; negative: so many at least
 * group      as COMMAND DOCS names it
 * flags      as COMMAND names them
 * needs      what the user needs while users are on (enum kv_redis_needs)
 * keys       which words are keys (enum kv_redis_keys)
 * translate  kv_redis_translate_NAME makes the request, or answers; `missing`: kvd has no such
 *            command
 * render     kv_redis_render_NAME writes the reply; `none`: there is no request, or a dialog
 * otherwise  the answer when the store has nothing to do it with (enum kv_redis_otherwise) */
/* clang-format off */
#define KV_REDIS_COMMAND_MAP(X)                                                                   \
    X("acl", -2, "server", "", LOGIN, NONE, container, none, ERROR)                               \
    X("acl|cat", -2, "server", KV_REDIS_SMALL, LOGIN, NONE, acl_cat, none, ERROR)                 \
    X("acl|deluser", -3, "server", KV_REDIS_ADMIN, ROOT, NONE, acl_deluser, none, ERROR)          \
    X("acl|dryrun", -4, "server", KV_REDIS_ADMIN, ROOT, NONE, acl_dryrun, none, ERROR)            \
    X("acl|genpass", -2, "server", KV_REDIS_SMALL, LOGIN, NONE, acl_genpass, none, ERROR)         \
    X("acl|getuser", 3, "server", KV_REDIS_ADMIN, ROOT, NONE, acl_getuser, none, ERROR)           \
    X("acl|list", 2, "server", KV_REDIS_ADMIN, ROOT, NONE, acl_list, none, ERROR)                 \
    X("acl|load", 2, "server", KV_REDIS_ADMIN, ROOT, NONE, acl_load, none, ERROR)                 \
    X("acl|log", -2, "server", KV_REDIS_ADMIN, ROOT, NONE, acl_log, none, ERROR)                  \
    X("acl|save", 2, "server", KV_REDIS_ADMIN, ROOT, NONE, ok, none, ERROR)                       \
    X("acl|setuser", -3, "server", KV_REDIS_ADMIN, ROOT, NONE, acl_setuser, none, ERROR)          \
    X("acl|users", 2, "server", KV_REDIS_ADMIN, ROOT, NONE, acl_list, none, ERROR)                \
    X("acl|whoami", 2, "server", KV_REDIS_SMALL, LOGIN, NONE, acl_whoami, none, ERROR)            \
    X("append", 3, "string", "write denyoom fast", GRANTS, ONE, append, length, ERROR)            \
    X("asking", 1, "cluster", "fast", LOGIN, NONE, ok, none, ERROR)                               \
    X("auth", -2, "connection", KV_REDIS_ALWAYS, NOTHING, NONE, auth, none, ERROR)                \
    X("bgrewriteaof", 1, "server", "admin noscript no_async_loading",                             \
      OPERATE, NONE, save, bgsave, RENDER)                                                        \
    X("bgsave", -1, "server", "admin noscript no_async_loading",                                  \
      OPERATE, NONE, save, bgsave, RENDER)                                                        \
    X("bitcount", -2, "bitmap", "readonly", GRANTS, ONE, bitcount, count, ERROR)                  \
    X("bitfield", -2, "bitmap", "write denyoom", GRANTS, ONE, bitfield, bitfield, ERROR)          \
    X("bitfield_ro", -2, "bitmap", "readonly fast", GRANTS, ONE, bitfield, bitfield, ERROR)       \
    X("bitop", -4, "bitmap", "write denyoom", GRANTS, FROM_SECOND, bitop, count, ERROR)           \
    X("bitpos", -3, "bitmap", "readonly", GRANTS, ONE, bitpos, counter, ERROR)                    \
    X("blmove", 6, "list", "write denyoom noscript blocking", GRANTS, TWO, lmove, blmove, RENDER) \
    X("blmpop", -5, "list", KV_REDIS_WAIT_MANY, GRANTS, COUNTED_SECOND, mpop, mpop, NIL_ARRAY)    \
    X("blpop", -3, "list", "write noscript blocking", GRANTS, BEFORE_LAST, bpop, bpop, NIL_ARRAY) \
    X("brpop", -3, "list", "write noscript blocking", GRANTS, BEFORE_LAST, bpop, bpop, NIL_ARRAY) \
    X("brpoplpush", 4, "list", "write denyoom noscript blocking",                                 \
      GRANTS, TWO, lmove, blmove, RENDER)                                                         \
    X("bzmpop", -5, "sorted-set", KV_REDIS_WAIT_MANY,                                             \
      GRANTS, COUNTED_SECOND, mpop, mpop, NIL_ARRAY)                                              \
    X("bzpopmax", -3, "sorted-set", KV_REDIS_WAIT_FAST,                                           \
      GRANTS, BEFORE_LAST, bpop, bpop, NIL_ARRAY)                                                 \
    X("bzpopmin", -3, "sorted-set", KV_REDIS_WAIT_FAST,                                           \
      GRANTS, BEFORE_LAST, bpop, bpop, NIL_ARRAY)                                                 \
    X("cl.throttle", -5, "string", "write denyoom fast", GRANTS, ONE, throttle, throttle, ERROR)  \
    X("client", -2, "connection", "", LOGIN, NONE, container, none, ERROR)                        \
    X("client|caching", 3, "connection", KV_REDIS_SMALL,                                          \
      LOGIN, NONE, client_caching, none, ERROR)                                                   \
    X("client|capa", -3, "connection", KV_REDIS_SMALL, LOGIN, NONE, client_capa, none, ERROR)     \
    X("client|getname", 2, "connection", KV_REDIS_SMALL,                                          \
      LOGIN, NONE, client_getname, none, ERROR)                                                   \
    X("client|getredir", 2, "connection", KV_REDIS_SMALL,                                         \
      LOGIN, NONE, client_getredir, none, ERROR)                                                  \
    X("client|id", 2, "connection", KV_REDIS_SMALL, LOGIN, NONE, client_id, none, ERROR)          \
    X("client|info", 2, "connection", KV_REDIS_SMALL, LOGIN, NONE, client_info, none, ERROR)      \
    X("client|kill", -3, "connection", KV_REDIS_ADMIN, OPERATE, NONE, client_kill, none, ERROR)   \
    X("client|list", -2, "connection", KV_REDIS_ADMIN, OPERATE, NONE, client_list, none, ERROR)   \
    X("client|no-evict", 3, "connection", KV_REDIS_ADMIN,                                         \
      LOGIN, NONE, client_switch, none, ERROR)                                                    \
    X("client|no-touch", 3, "connection", KV_REDIS_SMALL,                                         \
      LOGIN, NONE, client_switch, none, ERROR)                                                    \
    X("client|pause", -3, "connection", KV_REDIS_ADMIN, OPERATE, NONE, client_pause, none, ERROR) \
    X("client|reply", 3, "connection", KV_REDIS_SMALL, LOGIN, NONE, client_reply, none, ERROR)    \
    X("client|setinfo", 4, "connection", KV_REDIS_SMALL,                                          \
      LOGIN, NONE, client_setinfo, none, ERROR)                                                   \
    X("client|setname", 3, "connection", KV_REDIS_SMALL,                                          \
      LOGIN, NONE, client_setname, none, ERROR)                                                   \
    X("client|tracking", -3, "connection", KV_REDIS_SMALL,                                        \
      LOGIN, NONE, client_tracking, none, ERROR)                                                  \
    X("client|trackinginfo", 2, "connection", KV_REDIS_SMALL,                                     \
      LOGIN, NONE, client_trackinginfo, none, ERROR)                                              \
    X("client|unblock", -3, "connection", KV_REDIS_ADMIN,                                         \
      OPERATE, NONE, client_unblock, none, ERROR)                                                 \
    X("client|unpause", 2, "connection", KV_REDIS_ADMIN,                                          \
      OPERATE, NONE, client_unpause, none, ERROR)                                                 \
    X("cluster", -2, "cluster", "", LOGIN, NONE, container, none, ERROR)                          \
    X("cluster|addslots", -3, "cluster", KV_REDIS_RESHARD, OPERATE, NONE, missing, none, ERROR)   \
    X("cluster|addslotsrange", -4, "cluster", KV_REDIS_RESHARD,                                   \
      OPERATE, NONE, missing, none, ERROR)                                                        \
    X("cluster|bumpepoch", 2, "cluster", KV_REDIS_RESHARD, OPERATE, NONE, missing, none, ERROR)   \
    X("cluster|count-failure-reports", 3, "cluster", "admin stale",                               \
      LOGIN, NONE, zero, none, ERROR)                                                             \
    X("cluster|countkeysinslot", 3, "cluster", "stale",                                           \
      GRANTS, NONE, slot_keys, slot_keys, ERROR)                                                  \
    X("cluster|delslots", -3, "cluster", KV_REDIS_RESHARD, OPERATE, NONE, missing, none, ERROR)   \
    X("cluster|delslotsrange", -4, "cluster", KV_REDIS_RESHARD,                                   \
      OPERATE, NONE, missing, none, ERROR)                                                        \
    X("cluster|failover", -2, "cluster", KV_REDIS_RESHARD, OPERATE, NONE, missing, none, ERROR)   \
    X("cluster|flushslots", 2, "cluster", KV_REDIS_RESHARD, OPERATE, NONE, missing, none, ERROR)  \
    X("cluster|forget", 3, "cluster", KV_REDIS_RESHARD, OPERATE, NONE, missing, none, ERROR)      \
    X("cluster|getkeysinslot", 4, "cluster", "stale", GRANTS, NONE, slot_keys, slot_keys, ERROR)  \
    X("cluster|info", 2, "cluster", "stale", LOGIN, NONE, cluster_info, none, ERROR)              \
    X("cluster|keyslot", 3, "cluster", "stale", LOGIN, NONE, cluster_keyslot, none, ERROR)        \
    X("cluster|links", 2, "cluster", "stale", LOGIN, NONE, empty, none, ERROR)                    \
    X("cluster|meet", -4, "cluster", KV_REDIS_RESHARD, OPERATE, NONE, missing, none, ERROR)       \
    X("cluster|myid", 2, "cluster", "stale", LOGIN, NONE, myid, none, ERROR)                      \
    X("cluster|myshardid", 2, "cluster", "stale", LOGIN, NONE, myid, none, ERROR)                 \
    X("cluster|nodes", 2, "cluster", "stale", LOGIN, NONE, cluster_nodes, none, ERROR)            \
    X("cluster|replicas", 3, "cluster", "admin stale",                                            \
      LOGIN, NONE, cluster_replicas, none, ERROR)                                                 \
    X("cluster|replicate", 3, "cluster", KV_REDIS_RESHARD, OPERATE, NONE, missing, none, ERROR)   \
    X("cluster|reset", -2, "cluster", "admin noscript stale",                                     \
      OPERATE, NONE, missing, none, ERROR)                                                        \
    X("cluster|saveconfig", 2, "cluster", KV_REDIS_RESHARD, OPERATE, NONE, missing, none, ERROR)  \
    X("cluster|set-config-epoch", 3, "cluster", KV_REDIS_RESHARD,                                 \
      OPERATE, NONE, missing, none, ERROR)                                                        \
    X("cluster|setslot", -4, "cluster", KV_REDIS_RESHARD, OPERATE, NONE, missing, none, ERROR)    \
    X("cluster|shards", 2, "cluster", "stale", LOGIN, NONE, cluster_shards, none, ERROR)          \
    X("cluster|slaves", 3, "cluster", "admin stale", LOGIN, NONE, cluster_replicas, none, ERROR)  \
    X("cluster|slots", 2, "cluster", "stale", LOGIN, NONE, cluster_slots, none, ERROR)            \
    X("command", -1, "server", "loading stale", LOGIN, NONE, container, none, ERROR)              \
    X("commandlog", -2, "server", "", LOGIN, NONE, container, none, ERROR)                        \
    X("commandlog|get", 4, "server", "admin loading stale", ROOT, NONE, slowlog_get, none, ERROR) \
    X("commandlog|len", 3, "server", "admin loading stale",                                       \
      OPERATE, NONE, slowlog_len, none, ERROR)                                                    \
    X("commandlog|reset", 3, "server", "admin loading stale",                                     \
      OPERATE, NONE, slowlog_reset, none, ERROR)                                                  \
    X("command|count", 2, "server", "loading stale", LOGIN, NONE, command_count, none, ERROR)     \
    X("command|docs", -2, "server", "loading stale", LOGIN, NONE, command_docs, none, ERROR)      \
    X("command|getkeys", -4, "server", "loading stale",                                           \
      LOGIN, NONE, command_getkeys, none, ERROR)                                                  \
    X("command|getkeysandflags", -4, "server", "loading stale",                                   \
      LOGIN, NONE, command_getkeys, none, ERROR)                                                  \
    X("command|info", -2, "server", "loading stale", LOGIN, NONE, command_info, none, ERROR)      \
    X("command|list", -2, "server", "loading stale", LOGIN, NONE, command_list, none, ERROR)      \
    X("config", -2, "server", "", LOGIN, NONE, container, none, ERROR)                            \
    X("config|get", -3, "server", KV_REDIS_ADMIN, LOGIN, NONE, config_get, config_get, ERROR)     \
    X("config|resetstat", 2, "server", KV_REDIS_ADMIN, OPERATE, NONE, resetstat, none, ERROR)     \
    X("config|rewrite", 2, "server", KV_REDIS_ADMIN, OPERATE, NONE, ok, none, ERROR)              \
    X("config|set", -4, "server", KV_REDIS_ADMIN, OPERATE, NONE, config_set, ok, ERROR)           \
    X("copy", -3, "generic", "write denyoom", GRANTS, TWO, copy, done, ZERO)                      \
    X("dbsize", 1, "server", "readonly fast", GRANTS, NONE, dbsize, dbsize, ERROR)                \
    X("debug", -2, "server", KV_REDIS_ADMIN, ROOT, NONE, missing, none, ERROR)                    \
    X("decr", 2, "string", "write denyoom fast", GRANTS, ONE, incr, counter, ERROR)               \
    X("decrby", 3, "string", "write denyoom fast", GRANTS, ONE, incrby, counter, ERROR)           \
    X("del", -2, "generic", "write", GRANTS, ALL, del, del, ERROR)                                \
    X("delex", -2, "string", "write fast", GRANTS, ONE, delex, delex, ERROR)                      \
    X("delifeq", 3, "string", "write fast", GRANTS, ONE, delifeq, delex, ERROR)                   \
    X("digest", 2, "string", "readonly fast", GRANTS, ONE, digest, digest, NIL)                   \
    X("discard", 1, "transactions", KV_REDIS_TXN, LOGIN, NONE, discard, none, ERROR)              \
    X("dump", 2, "generic", "readonly", GRANTS, ONE, dump, dump, NIL)                             \
    X("echo", 2, "connection", "loading stale fast", LOGIN, NONE, echo, none, ERROR)              \
    X("eval", -3, "scripting", KV_REDIS_SCRIPT, GRANTS, COUNTED_SECOND, eval, eval, RENDER)       \
    X("eval_ro", -3, "scripting", KV_REDIS_SCRIPT_RO, GRANTS, COUNTED_SECOND, eval, eval, RENDER) \
    X("evalsha", -3, "scripting", KV_REDIS_SCRIPT, GRANTS, COUNTED_SECOND, evalsha, eval, RENDER) \
    X("evalsha_ro", -3, "scripting", KV_REDIS_SCRIPT_RO,                                          \
      GRANTS, COUNTED_SECOND, evalsha, eval, RENDER)                                              \
    X("exec", 1, "transactions", "noscript loading stale skip_slowlog",                           \
      GRANTS, NONE, exec, exec, ERROR)                                                            \
    X("exists", -2, "generic", "readonly fast", GRANTS, ALL, exists, exists, ERROR)               \
    X("expire", -3, "generic", "write fast", GRANTS, ONE, expire, expire, ZERO)                   \
    X("expireat", -3, "generic", "write fast", GRANTS, ONE, expire, expire, ZERO)                 \
    X("expiretime", 2, "generic", "readonly fast", GRANTS, ONE, ttl, ttl, MINUS_TWO)              \
    X("failover", -1, "server", "admin noscript stale", OPERATE, NONE, failover, ok, ERROR)       \
    X("fcall", -3, "scripting", KV_REDIS_SCRIPT, GRANTS, COUNTED_SECOND, fcall, eval, RENDER)     \
    X("fcall_ro", -3, "scripting", KV_REDIS_SCRIPT_RO,                                            \
      GRANTS, COUNTED_SECOND, fcall, eval, RENDER)                                                \
    X("flushall", -1, "server", "write", GRANTS, NONE, flush, ok, ERROR)                          \
    X("flushdb", -1, "server", "write", GRANTS, NONE, flush, ok, ERROR)                           \
    X("function", -2, "scripting", "", LOGIN, NONE, container, none, ERROR)                       \
    X("function|delete", 3, "scripting", "write noscript",                                        \
      ROOT, NONE, function_delete, function_delete, RENDER)                                       \
    X("function|dump", 2, "scripting", "noscript",                                                \
      LOGIN, NONE, function_all, function_dump, ERROR)                                            \
    X("function|flush", -2, "scripting", "write noscript", ROOT, NONE, function_flush, ok, ERROR) \
    X("function|kill", 2, "scripting", "noscript allow_busy",                                     \
      LOGIN, NONE, script_kill, none, ERROR)                                                      \
    X("function|list", -2, "scripting", "noscript",                                               \
      LOGIN, NONE, function_list, function_list, ERROR)                                           \
    X("function|load", -3, "scripting", "write denyoom noscript",                                 \
      ROOT, NONE, function_load, function_load, RENDER)                                           \
    X("function|restore", -3, "scripting", "write denyoom noscript",                              \
      ROOT, NONE, function_restore, function_load, RENDER)                                        \
    X("function|stats", 2, "scripting", "noscript allow_busy",                                    \
      LOGIN, NONE, function_all, function_stats, ERROR)                                           \
    X("geoadd", -5, "geo", "write denyoom", GRANTS, ONE, geoadd, geoadd, ERROR)                   \
    X("geodist", -4, "geo", "readonly", GRANTS, ONE, geodist, geodist, ERROR)                     \
    X("geohash", -2, "geo", "readonly", GRANTS, ONE, geopos, geohash, ERROR)                      \
    X("geopos", -2, "geo", "readonly", GRANTS, ONE, geopos, geopos, ERROR)                        \
    X("georadius", -6, "geo", KV_REDIS_STORE, GRANTS, ONE_AND_STORE, georadius, places, RENDER)   \
    X("georadius_ro", -6, "geo", "readonly", GRANTS, ONE, georadius, places, RENDER)              \
    X("georadiusbymember", -5, "geo", KV_REDIS_STORE,                                             \
      GRANTS, ONE_AND_STORE, georadius, places, RENDER)                                           \
    X("georadiusbymember_ro", -5, "geo", "readonly", GRANTS, ONE, georadius, places, RENDER)      \
    X("geosearch", -7, "geo", "readonly", GRANTS, ONE, geosearch, places, RENDER)                 \
    X("geosearchstore", -8, "geo", "write denyoom", GRANTS, TWO, geosearch, places, RENDER)       \
    X("get", 2, "string", "readonly fast", GRANTS, ONE, get, value, NIL)                          \
    X("getbit", 3, "bitmap", "readonly fast", GRANTS, ONE, getbit, bit, ERROR)                    \
    X("getdel", 2, "string", "write fast", GRANTS, ONE, getdel, value, NIL)                       \
    X("getex", -2, "string", "write fast", GRANTS, ONE, getex, getex, NIL)                        \
    X("getrange", 4, "string", "readonly", GRANTS, ONE, getrange, getrange, ERROR)                \
    X("getset", 3, "string", "write denyoom fast", GRANTS, ONE, getset, value, NIL)               \
    X("hdel", -3, "hash", "write fast", GRANTS, ONE, hdel, count, ERROR)                          \
    X("hello", -1, "connection", KV_REDIS_ALWAYS, NOTHING, NONE, hello, none, ERROR)              \
    X("hexists", 3, "hash", "readonly fast", GRANTS, ONE, hexists, present, ERROR)                \
    X("hexpire", -6, "hash", "write denyoom fast", GRANTS, ONE, hexpire, numbers, ERROR)          \
    X("hexpireat", -6, "hash", "write denyoom fast", GRANTS, ONE, hexpire, numbers, ERROR)        \
    X("hexpiretime", -5, "hash", "readonly fast", GRANTS, ONE, httl, numbers, ERROR)              \
    X("hget", 3, "hash", "readonly fast", GRANTS, ONE, hget, hget, ERROR)                         \
    X("hgetall", 2, "hash", "readonly", GRANTS, ONE, hgetall, hgetall, ERROR)                     \
    X("hgetdel", -5, "hash", "write fast", GRANTS, ONE, hgetdel, hgetex, ERROR)                   \
    X("hgetex", -5, "hash", "write fast", GRANTS, ONE, hgetex, hgetex, ERROR)                     \
    X("hincrby", 4, "hash", "write denyoom fast", GRANTS, ONE, hincrby, counter, ERROR)           \
    X("hincrbyfloat", 4, "hash", "write denyoom fast", GRANTS, ONE, incrbyfloat, element, ERROR)  \
    X("hkeys", 2, "hash", "readonly", GRANTS, ONE, hkeys, hkeys, ERROR)                           \
    X("hlen", 2, "hash", "readonly fast", GRANTS, ONE, hlen, count, ERROR)                        \
    X("hmget", -3, "hash", "readonly fast", GRANTS, ONE, hget, hmget, ERROR)                      \
    X("hmset", -4, "hash", "write denyoom fast", GRANTS, ONE, hset, ok, ERROR)                    \
    X("hpersist", -5, "hash", "write fast", GRANTS, ONE, hpersist, numbers, ERROR)                \
    X("hpexpire", -6, "hash", "write denyoom fast", GRANTS, ONE, hexpire, numbers, ERROR)         \
    X("hpexpireat", -6, "hash", "write denyoom fast", GRANTS, ONE, hexpire, numbers, ERROR)       \
    X("hpexpiretime", -5, "hash", "readonly fast", GRANTS, ONE, httl, numbers, ERROR)             \
    X("hpttl", -5, "hash", "readonly fast", GRANTS, ONE, httl, numbers, ERROR)                    \
    X("hrandfield", -2, "hash", "readonly", GRANTS, ONE, hrandfield, hrandfield, ERROR)           \
    X("hscan", -3, "hash", "readonly", GRANTS, ONE, hscan, hscan, ERROR)                          \
    X("hset", -4, "hash", "write denyoom fast", GRANTS, ONE, hset, count, ERROR)                  \
    X("hsetex", -6, "hash", "write denyoom fast", GRANTS, ONE, hsetex, succeeded, ZERO)           \
    X("hsetnx", 4, "hash", "write denyoom fast", GRANTS, ONE, hsetnx, one, ZERO)                  \
    X("hstrlen", 3, "hash", "readonly fast", GRANTS, ONE, hget, hstrlen, ERROR)                   \
    X("httl", -5, "hash", "readonly fast", GRANTS, ONE, httl, numbers, ERROR)                     \
    X("hvals", 2, "hash", "readonly", GRANTS, ONE, hgetall, hvals, ERROR)                         \
    X("incr", 2, "string", "write denyoom fast", GRANTS, ONE, incr, counter, ERROR)               \
    X("incrby", 3, "string", "write denyoom fast", GRANTS, ONE, incrby, counter, ERROR)           \
    X("incrbyfloat", 3, "string", "write denyoom fast", GRANTS, ONE, incrbyfloat, element, ERROR) \
    X("info", -1, "server", "loading stale", LOGIN, NONE, info, none, ERROR)                      \
    X("keys", 2, "generic", "readonly", GRANTS, NONE, keys, keys, ERROR)                          \
    X("lastsave", 1, "server", "loading stale fast", LOGIN, NONE, lastsave, none, ERROR)          \
    X("latency", -2, "server", "", LOGIN, NONE, container, none, ERROR)                           \
    X("latency|doctor", 2, "server", KV_REDIS_ADMIN, LOGIN, NONE, latency_doctor, none, ERROR)    \
    X("latency|graph", 3, "server", KV_REDIS_ADMIN, LOGIN, NONE, latency_graph, none, ERROR)      \
    X("latency|histogram", -2, "server", KV_REDIS_ADMIN,                                          \
      LOGIN, NONE, latency_histogram, none, ERROR)                                                \
    X("latency|history", 3, "server", KV_REDIS_ADMIN, LOGIN, NONE, latency_history, none, ERROR)  \
    X("latency|latest", 2, "server", KV_REDIS_ADMIN, LOGIN, NONE, latency_latest, none, ERROR)    \
    X("latency|reset", -2, "server", KV_REDIS_ADMIN, OPERATE, NONE, latency_reset, none, ERROR)   \
    X("lcs", -3, "string", "readonly", GRANTS, TWO, lcs, lcs, ERROR)                              \
    X("lindex", 3, "list", "readonly", GRANTS, ONE, lindex, element, ERROR)                       \
    X("linsert", 5, "list", "write denyoom", GRANTS, ONE, linsert, linsert, RENDER)               \
    X("llen", 2, "list", "readonly fast", GRANTS, ONE, llen, count, ERROR)                        \
    X("lmove", 5, "list", "write denyoom", GRANTS, TWO, lmove, element, NIL)                      \
    X("lmpop", -4, "list", "write movablekeys", GRANTS, COUNTED, mpop, mpop, NIL_ARRAY)           \
    X("lolwut", -1, "server", "readonly fast", LOGIN, NONE, lolwut, none, ERROR)                  \
    X("lpop", -2, "list", "write fast", GRANTS, ONE, pop, pop, ERROR)                             \
    X("lpos", -3, "list", "readonly", GRANTS, ONE, lpos, lpos, ERROR)                             \
    X("lpush", -3, "list", "write denyoom fast", GRANTS, ONE, push, count, ERROR)                 \
    X("lpushx", -3, "list", "write denyoom fast", GRANTS, ONE, push, count, ERROR)                \
    X("lrange", 4, "list", "readonly", GRANTS, ONE, lrange, lrange, ERROR)                        \
    X("lrem", 4, "list", "write", GRANTS, ONE, lrem, count, ERROR)                                \
    X("lset", 4, "list", "write denyoom", GRANTS, ONE, lset, lset, NO_SUCH_INDEX)                 \
    X("ltrim", 4, "list", "write", GRANTS, ONE, ltrim, ok, ERROR)                                 \
    X("memory", -2, "server", "", LOGIN, NONE, container, none, ERROR)                            \
    X("memory|doctor", 2, "server", "", LOGIN, NONE, memory_doctor, none, ERROR)                  \
    X("memory|malloc-stats", 2, "server", "", LOGIN, NONE, memory_doctor, none, ERROR)            \
    X("memory|purge", 2, "server", "", OPERATE, NONE, ok, none, ERROR)                            \
    X("memory|stats", 2, "server", "", LOGIN, NONE, memory_stats, none, ERROR)                    \
    X("memory|usage", -3, "server", "readonly", GRANTS, ONE, memory_usage, count, NIL)            \
    X("mget", -2, "string", "readonly fast", GRANTS, ALL, mget, mget, ERROR)                      \
    X("migrate", -6, "generic", "write movablekeys", LOGIN, NONE, missing, none, ERROR)           \
    X("module", -2, "server", "", LOGIN, NONE, container, none, ERROR)                            \
    X("module|list", 2, "server", "admin noscript", LOGIN, NONE, empty, none, ERROR)              \
    X("monitor", 1, "server", KV_REDIS_ADMIN, ROOT, NONE, monitor, none, ERROR)                   \
    X("move", 3, "generic", "write fast", GRANTS, ONE, move, renamenx, ZERO)                      \
    X("mset", -3, "string", "write denyoom", GRANTS, PAIRS, mset, ok, ERROR)                      \
    X("msetex", -4, "string", KV_REDIS_STORE, GRANTS, COUNTED_PAIRS, msetex, succeeded, ERROR)    \
    X("msetnx", -3, "string", "write denyoom", GRANTS, PAIRS, mset, one, ZERO)                    \
    X("multi", 1, "transactions", KV_REDIS_TXN, LOGIN, NONE, multi, none, ERROR)                  \
    X("object", -2, "generic", "", LOGIN, NONE, container, none, ERROR)                           \
    X("object|encoding", 3, "generic", "readonly", GRANTS, ONE, object, object, ERROR)            \
    X("object|freq", 3, "generic", "readonly", GRANTS, ONE, object, object, ERROR)                \
    X("object|idletime", 3, "generic", "readonly", GRANTS, ONE, object, object, ERROR)            \
    X("object|refcount", 3, "generic", "readonly", GRANTS, ONE, object, object, ERROR)            \
    X("persist", 2, "generic", "write fast", GRANTS, ONE, persist, done, ZERO)                    \
    X("pexpire", -3, "generic", "write fast", GRANTS, ONE, expire, expire, ZERO)                  \
    X("pexpireat", -3, "generic", "write fast", GRANTS, ONE, expire, expire, ZERO)                \
    X("pexpiretime", 2, "generic", "readonly fast", GRANTS, ONE, ttl, ttl, MINUS_TWO)             \
    X("pfadd", -2, "hyperloglog", "write denyoom fast", GRANTS, ONE, pfadd, done, ERROR)          \
    X("pfcount", -2, "hyperloglog", "readonly", GRANTS, ALL, pfcount, count, ERROR)               \
    X("pfmerge", -2, "hyperloglog", "write denyoom", GRANTS, ALL, pfmerge, ok, ERROR)             \
    X("ping", -1, "connection", "fast", LOGIN, NONE, ping, none, ERROR)                           \
    X("psetex", 4, "string", "write denyoom", GRANTS, ONE, setex, ok, ERROR)                      \
    X("psubscribe", -2, "pubsub", KV_REDIS_TOPICS, GRANTS, NONE, subscribe, none, ERROR)          \
    X("psync", -3, "server", "admin noscript no_async_loading no_multi",                          \
      OPERATE, NONE, replicaof, none, ERROR)                                                      \
    X("pttl", 2, "generic", "readonly fast", GRANTS, ONE, ttl, ttl, MINUS_TWO)                    \
    X("publish", 3, "pubsub", "pubsub loading stale fast", GRANTS, NONE, publish, publish, ERROR) \
    X("pubsub", -2, "pubsub", "", LOGIN, NONE, container, none, ERROR)                            \
    X("pubsub|channels", -2, "pubsub", "pubsub loading stale",                                    \
      LOGIN, NONE, pubsub_channels, none, ERROR)                                                  \
    X("pubsub|numpat", 2, "pubsub", "pubsub loading stale",                                       \
      LOGIN, NONE, pubsub_numpat, none, ERROR)                                                    \
    X("pubsub|numsub", -2, "pubsub", "pubsub loading stale",                                      \
      LOGIN, NONE, pubsub_numsub, none, ERROR)                                                    \
    X("pubsub|shardchannels", -2, "pubsub", "pubsub loading stale",                               \
      LOGIN, NONE, pubsub_channels, none, ERROR)                                                  \
    X("pubsub|shardnumsub", -2, "pubsub", "pubsub loading stale",                                 \
      LOGIN, NONE, pubsub_numsub, none, ERROR)                                                    \
    X("punsubscribe", -1, "pubsub", KV_REDIS_TOPICS, LOGIN, NONE, subscribe, none, ERROR)         \
    X("quit", -1, "connection", KV_REDIS_ALWAYS, NOTHING, NONE, quit, none, ERROR)                \
    X("randomkey", 1, "generic", "readonly", GRANTS, NONE, randomkey, randomkey, ERROR)           \
    X("readonly", 1, "cluster", "loading stale fast", LOGIN, NONE, readonly, none, ERROR)         \
    X("readwrite", 1, "cluster", "loading stale fast", LOGIN, NONE, readwrite, none, ERROR)       \
    X("rename", 3, "generic", "write", GRANTS, TWO, rename, ok, NO_SUCH_KEY)                      \
    X("renamenx", 3, "generic", "write fast", GRANTS, TWO, rename, renamenx, RENDER)              \
    X("replconf", -1, "server", "admin noscript loading stale allow_busy",                        \
      OPERATE, NONE, replicaof, none, ERROR)                                                      \
    X("replicaof", 3, "server", KV_REDIS_REPLICA, OPERATE, NONE, replicaof, none, ERROR)          \
    X("reset", 1, "connection", KV_REDIS_ALWAYS, NOTHING, NONE, reset, none, ERROR)               \
    X("restore", -4, "generic", "write denyoom", GRANTS, ONE, restore, restore, RENDER)           \
    X("restore-asking", -4, "server", "write denyoom asking",                                     \
      GRANTS, ONE, restore, restore, RENDER)                                                      \
    X("role", 1, "server", "noscript loading stale fast", LOGIN, NONE, role, none, ERROR)         \
    X("rpop", -2, "list", "write fast", GRANTS, ONE, pop, pop, ERROR)                             \
    X("rpoplpush", 3, "list", "write denyoom", GRANTS, TWO, lmove, element, NIL)                  \
    X("rpush", -3, "list", "write denyoom fast", GRANTS, ONE, push, count, ERROR)                 \
    X("rpushx", -3, "list", "write denyoom fast", GRANTS, ONE, push, count, ERROR)                \
    X("sadd", -3, "set", "write denyoom fast", GRANTS, ONE, sadd, count, ERROR)                   \
    X("save", 1, "server", "admin noscript no_async_loading no_multi",                            \
      OPERATE, NONE, save, ok, ERROR)                                                             \
    X("scan", -2, "generic", "readonly", GRANTS, NONE, scan, scan, ERROR)                         \
    X("scard", 2, "set", "readonly fast", GRANTS, ONE, scard, count, ERROR)                       \
    X("script", -2, "scripting", "", LOGIN, NONE, container, none, ERROR)                         \
    X("script|debug", 3, "scripting", "noscript", LOGIN, NONE, script_debug, none, ERROR)         \
    X("script|exists", -3, "scripting", "noscript",                                               \
      LOGIN, NONE, script_exists, script_exists, ERROR)                                           \
    X("script|flush", -2, "scripting", "noscript", OPERATE, NONE, script_flush, ok, ERROR)        \
    X("script|kill", 2, "scripting", "noscript allow_busy", LOGIN, NONE, script_kill, none, ERROR)\
    X("script|load", 3, "scripting", "noscript stale", LOGIN, NONE, script_load, element, ERROR)  \
    X("sdiff", -2, "set", "readonly", GRANTS, ALL, scombine, smembers, ERROR)                     \
    X("sdiffstore", -3, "set", "write denyoom", GRANTS, ALL, scombinestore, scombinestore, ERROR) \
    X("select", 2, "connection", "loading stale fast", LOGIN, NONE, select, none, ERROR)          \
    X("sentinel", -2, "sentinel", KV_REDIS_SENTINEL, LOGIN, NONE, container, none, ERROR)         \
    X("sentinel|ckquorum", 3, "sentinel", KV_REDIS_SENTINEL,                                      \
      LOGIN, NONE, sentinel_quorum, none, ERROR)                                                  \
    X("sentinel|get-master-addr-by-name", 3, "sentinel", KV_REDIS_SENTINEL,                       \
      LOGIN, NONE, sentinel_address, none, ERROR)                                                 \
    X("sentinel|info-cache", -3, "sentinel", KV_REDIS_SENTINEL,                                   \
      LOGIN, NONE, sentinel_info, none, ERROR)                                                    \
    X("sentinel|master", 3, "sentinel", KV_REDIS_SENTINEL,                                        \
      LOGIN, NONE, sentinel_master, none, ERROR)                                                  \
    X("sentinel|masters", 2, "sentinel", KV_REDIS_SENTINEL,                                       \
      LOGIN, NONE, sentinel_masters, none, ERROR)                                                 \
    X("sentinel|myid", 2, "sentinel", KV_REDIS_SENTINEL, LOGIN, NONE, myid, none, ERROR)          \
    X("sentinel|replicas", 3, "sentinel", KV_REDIS_SENTINEL,                                      \
      LOGIN, NONE, sentinel_others, none, ERROR)                                                  \
    X("sentinel|sentinels", 3, "sentinel", KV_REDIS_SENTINEL,                                     \
      LOGIN, NONE, sentinel_others, none, ERROR)                                                  \
    X("sentinel|slaves", 3, "sentinel", KV_REDIS_SENTINEL,                                        \
      LOGIN, NONE, sentinel_others, none, ERROR)                                                  \
    X("set", -3, "string", "write denyoom", GRANTS, ONE, set, set, RENDER)                        \
    X("setbit", 4, "bitmap", "write denyoom", GRANTS, ONE, setbit, bit, ERROR)                    \
    X("setex", 4, "string", "write denyoom", GRANTS, ONE, setex, ok, ERROR)                       \
    X("setnx", 3, "string", "write denyoom fast", GRANTS, ONE, setnx, one, ZERO)                  \
    X("setrange", 4, "string", "write denyoom", GRANTS, ONE, setrange, length, ERROR)             \
    X("shutdown", -1, "server", KV_REDIS_ADMIN_ALONE, OPERATE, NONE, shutdown, none, ERROR)       \
    X("sinter", -2, "set", "readonly", GRANTS, ALL, scombine, smembers, ERROR)                    \
    X("sintercard", -3, "set", "readonly movablekeys",                                            \
      GRANTS, COUNTED, sintercard, sintercard, ERROR)                                             \
    X("sinterstore", -3, "set", "write denyoom",                                                  \
      GRANTS, ALL, scombinestore, scombinestore, ERROR)                                           \
    X("sismember", 3, "set", "readonly fast", GRANTS, ONE, sismember, present, ERROR)             \
    X("slaveof", 3, "server", KV_REDIS_REPLICA, OPERATE, NONE, replicaof, none, ERROR)            \
    X("slowlog", -2, "server", "", LOGIN, NONE, container, none, ERROR)                           \
    X("slowlog|get", -2, "server", "admin loading stale", ROOT, NONE, slowlog_get, none, ERROR)   \
    X("slowlog|len", 2, "server", "admin loading stale", OPERATE, NONE, slowlog_len, none, ERROR) \
    X("slowlog|reset", 2, "server", "admin loading stale",                                        \
      OPERATE, NONE, slowlog_reset, none, ERROR)                                                  \
    X("smembers", 2, "set", "readonly", GRANTS, ONE, smembers, smembers, ERROR)                   \
    X("smismember", -3, "set", "readonly fast", GRANTS, ONE, sismember, smismember, ERROR)        \
    X("smove", 4, "set", "write fast", GRANTS, TWO, smove, smove, ERROR)                          \
    X("sort", -2, "generic", KV_REDIS_STORE, GRANTS, ONE_AND_STORE, sort, sort, ERROR)            \
    X("sort_ro", -2, "generic", "readonly movablekeys", GRANTS, ONE, sort, sort, ERROR)           \
    X("spop", -2, "set", "write fast", GRANTS, ONE, spop, spop, ERROR)                            \
    X("spublish", 3, "pubsub", "pubsub loading stale fast", GRANTS, ONE, publish, publish, ERROR) \
    X("srandmember", -2, "set", "readonly", GRANTS, ONE, srandmember, srandmember, ERROR)         \
    X("srem", -3, "set", "write fast", GRANTS, ONE, srem, count, ERROR)                           \
    X("sscan", -3, "set", "readonly", GRANTS, ONE, sscan, sscan, ERROR)                           \
    X("ssubscribe", -2, "pubsub", KV_REDIS_TOPICS, GRANTS, ALL, subscribe, none, ERROR)           \
    X("strlen", 2, "string", "readonly fast", GRANTS, ONE, strlen, strlen, ERROR)                 \
    X("subscribe", -2, "pubsub", KV_REDIS_TOPICS, GRANTS, NONE, subscribe, none, ERROR)           \
    X("substr", 4, "string", "readonly", GRANTS, ONE, getrange, getrange, ERROR)                  \
    X("sunion", -2, "set", "readonly", GRANTS, ALL, scombine, smembers, ERROR)                    \
    X("sunionstore", -3, "set", "write denyoom",                                                  \
      GRANTS, ALL, scombinestore, scombinestore, ERROR)                                           \
    X("sunsubscribe", -1, "pubsub", KV_REDIS_TOPICS, LOGIN, ALL, subscribe, none, ERROR)          \
    X("swapdb", 3, "server", "write fast", GRANTS, NONE, swapdb, ok, ERROR)                       \
    X("sync", 1, "server", "admin noscript no_async_loading no_multi",                            \
      OPERATE, NONE, replicaof, none, ERROR)                                                      \
    X("time", 1, "server", "loading stale fast", LOGIN, NONE, time, none, ERROR)                  \
    X("touch", -2, "generic", "readonly fast", GRANTS, ALL, exists, exists, ERROR)                \
    X("ttl", 2, "generic", "readonly fast", GRANTS, ONE, ttl, ttl, MINUS_TWO)                     \
    X("type", 2, "generic", "readonly fast", GRANTS, ONE, type, type, ERROR)                      \
    X("unlink", -2, "generic", "write fast", GRANTS, ALL, del, del, ERROR)                        \
    X("unsubscribe", -1, "pubsub", KV_REDIS_TOPICS, LOGIN, NONE, subscribe, none, ERROR)          \
    X("unwatch", 1, "transactions", KV_REDIS_TXN, LOGIN, NONE, unwatch, none, ERROR)              \
    X("wait", 3, "generic", "noscript", LOGIN, NONE, wait, none, ERROR)                           \
    X("waitaof", 4, "generic", "noscript", LOGIN, NONE, wait, none, ERROR)                        \
    X("watch", -2, "transactions", KV_REDIS_TXN, GRANTS, ALL, watch, watch, ERROR)                \
    X("xack", -4, "stream", "write fast", GRANTS, ONE, xack, count, ERROR)                        \
    X("xackdel", -6, "stream", "write fast", GRANTS, ONE, xdelex, xdelex, ERROR)                  \
    X("xadd", -5, "stream", "write denyoom fast", GRANTS, ONE, xadd, xadd, ERROR)                 \
    X("xautoclaim", -6, "stream", "write fast", GRANTS, ONE, xautoclaim, xclaim, RENDER)          \
    X("xclaim", -6, "stream", "write fast", GRANTS, ONE, xclaim, xclaim, RENDER)                  \
    X("xdel", -3, "stream", "write fast", GRANTS, ONE, xdel, count, ERROR)                        \
    X("xdelex", -5, "stream", "write fast", GRANTS, ONE, xdelex, xdelex, ERROR)                   \
    X("xgroup", -2, "stream", "", LOGIN, NONE, container, none, ERROR)                            \
    X("xgroup|create", -5, "stream", "write denyoom", GRANTS, ONE, xgroup, xgroup, RENDER)        \
    X("xgroup|createconsumer", 5, "stream", "write denyoom",                                      \
      GRANTS, ONE, xconsumer, xgroup, RENDER)                                                     \
    X("xgroup|delconsumer", 5, "stream", "write", GRANTS, ONE, xconsumer, xgroup, RENDER)         \
    X("xgroup|destroy", 4, "stream", "write", GRANTS, ONE, xgroup, xgroup, RENDER)                \
    X("xgroup|setid", -5, "stream", "write", GRANTS, ONE, xgroup, xgroup, RENDER)                 \
    X("xinfo", -2, "stream", "", LOGIN, NONE, container, none, ERROR)                             \
    X("xinfo|consumers", 4, "stream", "readonly", GRANTS, ONE, xinfo, xinfo, RENDER)              \
    X("xinfo|groups", 3, "stream", "readonly", GRANTS, ONE, xinfo, xinfo, RENDER)                 \
    X("xinfo|stream", -3, "stream", "readonly", GRANTS, ONE, xinfo, xinfo, RENDER)                \
    X("xlen", 2, "stream", "readonly fast", GRANTS, ONE, xlen, count, ERROR)                      \
    X("xpending", -3, "stream", "readonly", GRANTS, ONE, xpending, xpending, RENDER)              \
    X("xrange", -4, "stream", "readonly", GRANTS, ONE, xrange, xrange, RENDER)                    \
    X("xread", -4, "stream", "readonly blocking movablekeys",                                     \
      GRANTS, STREAMS, xread, xread, RENDER)                                                      \
    X("xreadgroup", -7, "stream", "write blocking movablekeys",                                   \
      GRANTS, STREAMS, xread, xread, RENDER)                                                      \
    X("xrevrange", -4, "stream", "readonly", GRANTS, ONE, xrange, xrange, RENDER)                 \
    X("xsetid", -3, "stream", "write denyoom fast", GRANTS, ONE, xsetid, xsetid, RENDER)          \
    X("xtrim", -4, "stream", "write", GRANTS, ONE, xtrim, count, ERROR)                           \
    X("zadd", -4, "sorted-set", "write denyoom fast", GRANTS, ONE, zadd, zadd, ERROR)             \
    X("zcard", 2, "sorted-set", "readonly fast", GRANTS, ONE, zcard, count, ERROR)                \
    X("zcount", 4, "sorted-set", "readonly fast", GRANTS, ONE, zcount, count, ERROR)              \
    X("zdiff", -3, "sorted-set", "readonly movablekeys",                                          \
      GRANTS, COUNTED, zcombine, zcombine, ERROR)                                                 \
    X("zdiffstore", -4, "sorted-set", KV_REDIS_STORE,                                             \
      GRANTS, ONE_AND_COUNTED, zcombine, zcombine, ERROR)                                         \
    X("zincrby", 4, "sorted-set", "write denyoom fast", GRANTS, ONE, zadd, zadd, ERROR)           \
    X("zinter", -3, "sorted-set", "readonly movablekeys",                                         \
      GRANTS, COUNTED, zcombine, zcombine, ERROR)                                                 \
    X("zintercard", -3, "sorted-set", "readonly movablekeys",                                     \
      GRANTS, COUNTED, zcombine, zcombine, ERROR)                                                 \
    X("zinterstore", -4, "sorted-set", KV_REDIS_STORE,                                            \
      GRANTS, ONE_AND_COUNTED, zcombine, zcombine, ERROR)                                         \
    X("zlexcount", 4, "sorted-set", "readonly fast", GRANTS, ONE, zcount, count, ERROR)           \
    X("zmpop", -4, "sorted-set", "write movablekeys", GRANTS, COUNTED, mpop, mpop, NIL_ARRAY)     \
    X("zmscore", -3, "sorted-set", "readonly fast", GRANTS, ONE, zscore, zmscore, ERROR)          \
    X("zpopmax", -2, "sorted-set", "write fast", GRANTS, ONE, zpop, zpop, ERROR)                  \
    X("zpopmin", -2, "sorted-set", "write fast", GRANTS, ONE, zpop, zpop, ERROR)                  \
    X("zrandmember", -2, "sorted-set", "readonly", GRANTS, ONE, zrandmember, zrandmember, ERROR)  \
    X("zrange", -4, "sorted-set", "readonly", GRANTS, ONE, zrange, zrange, ERROR)                 \
    X("zrangebylex", -4, "sorted-set", "readonly", GRANTS, ONE, zrange, zrange, ERROR)            \
    X("zrangebyscore", -4, "sorted-set", "readonly", GRANTS, ONE, zrange, zrange, ERROR)          \
    X("zrangestore", -5, "sorted-set", "write denyoom", GRANTS, TWO, zrange, zrangestore, ERROR)  \
    X("zrank", -3, "sorted-set", "readonly fast", GRANTS, ONE, zrank, zrank, RENDER)              \
    X("zrem", -3, "sorted-set", "write fast", GRANTS, ONE, zrem, count, ERROR)                    \
    X("zremrangebylex", 4, "sorted-set", "write", GRANTS, ONE, zremrange, count, ERROR)           \
    X("zremrangebyrank", 4, "sorted-set", "write", GRANTS, ONE, zremrange, count, ERROR)          \
    X("zremrangebyscore", 4, "sorted-set", "write", GRANTS, ONE, zremrange, count, ERROR)         \
    X("zrevrange", -4, "sorted-set", "readonly", GRANTS, ONE, zrange, zrange, ERROR)              \
    X("zrevrangebylex", -4, "sorted-set", "readonly", GRANTS, ONE, zrange, zrange, ERROR)         \
    X("zrevrangebyscore", -4, "sorted-set", "readonly", GRANTS, ONE, zrange, zrange, ERROR)       \
    X("zrevrank", -3, "sorted-set", "readonly fast", GRANTS, ONE, zrank, zrank, RENDER)           \
    X("zscan", -3, "sorted-set", "readonly", GRANTS, ONE, zscan, zscan, ERROR)                    \
    X("zscore", 3, "sorted-set", "readonly fast", GRANTS, ONE, zscore, zscore, ERROR)             \
    X("zunion", -3, "sorted-set", "readonly movablekeys",                                         \
      GRANTS, COUNTED, zcombine, zcombine, ERROR)                                                 \
    X("zunionstore", -4, "sorted-set", KV_REDIS_STORE,                                            \
      GRANTS, ONE_AND_COUNTED, zcombine, zcombine, ERROR)
/* clang-format on */

#endif
