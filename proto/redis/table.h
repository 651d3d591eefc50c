/* The commands of redis: the one table from which their functions, COMMAND and the documentation
 * come. Rows are in the order of their names. */
#ifndef KV_FRONT_REDIS_TABLE_H
#define KV_FRONT_REDIS_TABLE_H

/* X(name, arity, group, flags, needs, keys, translate, render, otherwise, further columns)
 *
 * arity      words with the name; negative: so many at least
 * group      as COMMAND DOCS names it
 * flags      as COMMAND names them; table.c has names for frequent sets
 * needs      what the user needs while users are on (enum kv_redis_needs)
 * keys       which words are keys (enum kv_redis_keys)
 * translate  kv_redis_translate_NAME makes the request, or answers; `missing`: kvd has no such
 *            command
 * render     kv_redis_render_NAME writes the reply; `none`: there is no request, or a dialog
 * otherwise  the answer when the store has nothing to do it with (enum kv_redis_otherwise)
 *
 * The further columns are optional members of struct kv_redis_command. row.h defines all bits. */
/* clang-format off */
#define KV_REDIS_COMMAND_MAP(X)                                                                    \
    X("acl", -2, "server", 0, LOGIN, NONE, container, none, ERROR)                                 \
    X("acl|cat", -2, "server", SMALL, LOGIN, NONE, acl_cat, none, ERROR)                           \
    X("acl|deluser", -3, "server", OPERATOR, ROOT, NONE, acl_deluser, none, ERROR)                 \
    X("acl|dryrun", -4, "server", OPERATOR, ROOT, NONE, acl_dryrun, none, ERROR)                   \
    X("acl|genpass", -2, "server", SMALL, LOGIN, NONE, acl_genpass, none, ERROR)                   \
    X("acl|getuser", 3, "server", OPERATOR, ROOT, NONE, acl_getuser, none, ERROR)                  \
    X("acl|list", 2, "server", OPERATOR, ROOT, NONE, acl_list, none, ERROR)                        \
    X("acl|load", 2, "server", OPERATOR, ROOT, NONE, acl_load, none, ERROR)                        \
    X("acl|log", -2, "server", OPERATOR, ROOT, NONE, acl_log, none, ERROR)                         \
    X("acl|save", 2, "server", OPERATOR, ROOT, NONE, ok, none, ERROR)                              \
    X("acl|setuser", -3, "server", OPERATOR, ROOT, NONE, acl_setuser, none, ERROR,                 \
      .traits = HAS_PASSWORD)                                                                      \
    X("acl|users", 2, "server", OPERATOR, ROOT, NONE, acl_list, none, ERROR)                       \
    X("acl|whoami", 2, "server", SMALL, LOGIN, NONE, acl_whoami, none, ERROR)                      \
    X("append", 3, "string", WRITE | DENYOOM | FAST, GRANTS, ONE, append, length, ERROR,           \
      .first_key = RW | INSERT)                                                                    \
    X("asking", 1, "cluster", FAST, LOGIN, NONE, ok, none, ERROR, .also_in = AT_CONNECTION)        \
    X("auth", -2, "connection", ALWAYS, NOTHING, NONE, auth, none, ERROR, .traits = LOGS_IN)       \
    X("bgrewriteaof", 1, "server", ADMIN | NOSCRIPT | NO_ASYNC_LOADING,                            \
      OPERATE, NONE, save, bgsave, RENDER, .traits = IN_BACKGROUND)                                \
    X("bgsave", -1, "server", ADMIN | NOSCRIPT | NO_ASYNC_LOADING,                                 \
      OPERATE, NONE, save, bgsave, RENDER, .traits = IN_BACKGROUND)                                \
    X("bitcount", -2, "bitmap", READONLY, GRANTS, ONE, bitcount, count, ERROR)                     \
    X("bitfield", -2, "bitmap", WRITE | DENYOOM, GRANTS, ONE, bitfield, bitfield, ERROR)           \
    X("bitfield_ro", -2, "bitmap", READONLY | FAST, GRANTS, ONE, bitfield, bitfield, ERROR)        \
    X("bitop", -4, "bitmap", WRITE | DENYOOM, GRANTS, FROM_SECOND, bitop, count, ERROR,            \
      .first_key = REPLACES, .other_keys = READS)                                                  \
    X("bitpos", -3, "bitmap", READONLY, GRANTS, ONE, bitpos, counter, ERROR)                       \
    X("blmove", 6, "list", WRITE | DENYOOM | NOSCRIPT | BLOCKING,                                  \
      GRANTS, TWO, lmove, blmove, RENDER, .first_key = TAKES, .other_keys = RW | INSERT)           \
    X("blmpop", -5, "list", WAIT_MANY, GRANTS, COUNTED_SECOND, mpop, mpop, NIL_ARRAY,              \
      .first_key = TAKES)                                                                          \
    X("blpop", -3, "list", WRITE | NOSCRIPT | BLOCKING,                                            \
      GRANTS, BEFORE_LAST, bpop, bpop, NIL_ARRAY, .first_key = TAKES)                              \
    X("brpop", -3, "list", WRITE | NOSCRIPT | BLOCKING,                                            \
      GRANTS, BEFORE_LAST, bpop, bpop, NIL_ARRAY, .variant = RIGHT, .first_key = TAKES)            \
    X("brpoplpush", 4, "list", WRITE | DENYOOM | NOSCRIPT | BLOCKING,                              \
      GRANTS, TWO, lmove, blmove, RENDER, .first_key = TAKES, .other_keys = RW | INSERT)           \
    X("bzmpop", -5, "sorted-set", WAIT_MANY, GRANTS, COUNTED_SECOND, mpop, mpop, NIL_ARRAY,        \
      .variant = OF_ZSET, .first_key = TAKES)                                                      \
    X("bzpopmax", -3, "sorted-set", WAIT_FAST, GRANTS, BEFORE_LAST, bpop, bpop, NIL_ARRAY,         \
      .variant = REVERSE | OF_ZSET, .first_key = TAKES)                                            \
    X("bzpopmin", -3, "sorted-set", WAIT_FAST, GRANTS, BEFORE_LAST, bpop, bpop, NIL_ARRAY,         \
      .variant = OF_ZSET, .first_key = TAKES)                                                      \
    X("cl.throttle", -5, "string", WRITE | DENYOOM | FAST, GRANTS, ONE, throttle, throttle, ERROR, \
      .since = 11)                                                                                 \
    X("client", -2, "connection", 0, LOGIN, NONE, container, none, ERROR)                          \
    X("client|caching", 3, "connection", SMALL, LOGIN, NONE, client_caching, none, ERROR)          \
    X("client|capa", -3, "connection", SMALL, LOGIN, NONE, client_capa, none, ERROR, .since = 11)  \
    X("client|getname", 2, "connection", SMALL, LOGIN, NONE, client_getname, none, ERROR)          \
    X("client|getredir", 2, "connection", SMALL, LOGIN, NONE, client_getredir, none, ERROR)        \
    X("client|id", 2, "connection", SMALL, LOGIN, NONE, client_id, none, ERROR)                    \
    X("client|info", 2, "connection", SMALL, LOGIN, NONE, client_info, none, ERROR)                \
    X("client|kill", -3, "connection", OPERATOR, OPERATE, NONE, client_kill, none, ERROR)          \
    X("client|list", -2, "connection", OPERATOR, OPERATE, NONE, client_list, none, ERROR)          \
    X("client|no-evict", 3, "connection", OPERATOR, LOGIN, NONE, client_switch, none, ERROR)       \
    X("client|no-touch", 3, "connection", SMALL, LOGIN, NONE, client_switch, none, ERROR)          \
    X("client|pause", -3, "connection", OPERATOR, OPERATE, NONE, client_pause, none, ERROR)        \
    X("client|reply", 3, "connection", SMALL, LOGIN, NONE, client_reply, none, ERROR)              \
    X("client|setinfo", 4, "connection", SMALL, LOGIN, NONE, client_setinfo, none, ERROR)          \
    X("client|setname", 3, "connection", SMALL, LOGIN, NONE, client_setname, none, ERROR)          \
    X("client|tracking", -3, "connection", SMALL, LOGIN, NONE, client_tracking, none, ERROR)       \
    X("client|trackinginfo", 2, "connection", SMALL,                                               \
      LOGIN, NONE, client_trackinginfo, none, ERROR)                                               \
    X("client|unblock", -3, "connection", OPERATOR, OPERATE, NONE, client_unblock, none, ERROR)    \
    X("client|unpause", 2, "connection", OPERATOR, OPERATE, NONE, client_unpause, none, ERROR)     \
    X("cluster", -2, "cluster", 0, LOGIN, NONE, container, none, ERROR)                            \
    X("cluster|addslots", -3, "cluster", RESHARD, OPERATE, NONE, missing, none, ERROR)             \
    X("cluster|addslotsrange", -4, "cluster", RESHARD, OPERATE, NONE, missing, none, ERROR)        \
    X("cluster|bumpepoch", 2, "cluster", RESHARD, OPERATE, NONE, missing, none, ERROR)             \
    X("cluster|count-failure-reports", 3, "cluster", ADMIN | STALE,                                \
      LOGIN, NONE, zero, none, ERROR)                                                              \
    X("cluster|countkeysinslot", 3, "cluster", STALE, GRANTS, NONE, slot_keys, slot_keys, ERROR,   \
      .traits = LISTS_SLOT)                                                                        \
    X("cluster|delslots", -3, "cluster", RESHARD, OPERATE, NONE, missing, none, ERROR)             \
    X("cluster|delslotsrange", -4, "cluster", RESHARD, OPERATE, NONE, missing, none, ERROR)        \
    X("cluster|failover", -2, "cluster", RESHARD, OPERATE, NONE, missing, none, ERROR)             \
    X("cluster|flushslots", 2, "cluster", RESHARD, OPERATE, NONE, missing, none, ERROR)            \
    X("cluster|forget", 3, "cluster", RESHARD, OPERATE, NONE, missing, none, ERROR)                \
    X("cluster|getkeysinslot", 4, "cluster", STALE, GRANTS, NONE, slot_keys, slot_keys, ERROR,     \
      .traits = LISTS_SLOT)                                                                        \
    X("cluster|info", 2, "cluster", STALE, LOGIN, NONE, cluster_info, none, ERROR)                 \
    X("cluster|keyslot", 3, "cluster", STALE, LOGIN, NONE, cluster_keyslot, none, ERROR,           \
      .traits = IN_SCRIPTS)                                                                        \
    X("cluster|links", 2, "cluster", STALE, LOGIN, NONE, empty, none, ERROR)                       \
    X("cluster|meet", -4, "cluster", RESHARD, OPERATE, NONE, missing, none, ERROR)                 \
    X("cluster|myid", 2, "cluster", STALE, LOGIN, NONE, myid, none, ERROR)                         \
    X("cluster|myshardid", 2, "cluster", STALE, LOGIN, NONE, myid, none, ERROR)                    \
    X("cluster|nodes", 2, "cluster", STALE, LOGIN, NONE, cluster_nodes, none, ERROR)               \
    X("cluster|replicas", 3, "cluster", ADMIN | STALE, LOGIN, NONE, cluster_replicas, none, ERROR) \
    X("cluster|replicate", 3, "cluster", RESHARD, OPERATE, NONE, missing, none, ERROR)             \
    X("cluster|reset", -2, "cluster", ADMIN | NOSCRIPT | STALE,                                    \
      OPERATE, NONE, missing, none, ERROR)                                                         \
    X("cluster|saveconfig", 2, "cluster", RESHARD, OPERATE, NONE, missing, none, ERROR)            \
    X("cluster|set-config-epoch", 3, "cluster", RESHARD, OPERATE, NONE, missing, none, ERROR)      \
    X("cluster|setslot", -4, "cluster", RESHARD, OPERATE, NONE, missing, none, ERROR)              \
    X("cluster|shards", 2, "cluster", STALE, LOGIN, NONE, cluster_shards, none, ERROR)             \
    X("cluster|slaves", 3, "cluster", ADMIN | STALE, LOGIN, NONE, cluster_replicas, none, ERROR)   \
    X("cluster|slots", 2, "cluster", STALE, LOGIN, NONE, cluster_slots, none, ERROR)               \
    X("command", -1, "server", LOADING | STALE, LOGIN, NONE, container, none, ERROR,               \
      .also_in = AT_CONNECTION)                                                                    \
    X("commandlog", -2, "server", 0, LOGIN, NONE, container, none, ERROR, .since = 11)             \
    X("commandlog|get", 4, "server", ADMIN | LOADING | STALE,                                      \
      ROOT, NONE, slowlog_get, none, ERROR, .since = 11)                                           \
    X("commandlog|len", 3, "server", ADMIN | LOADING | STALE,                                      \
      OPERATE, NONE, slowlog_len, none, ERROR, .since = 11)                                        \
    X("commandlog|reset", 3, "server", ADMIN | LOADING | STALE,                                    \
      OPERATE, NONE, slowlog_reset, none, ERROR, .since = 11)                                      \
    X("command|count", 2, "server", LOADING | STALE, LOGIN, NONE, command_count, none, ERROR,      \
      .also_in = AT_CONNECTION)                                                                    \
    X("command|docs", -2, "server", LOADING | STALE, LOGIN, NONE, command_docs, none, ERROR,       \
      .also_in = AT_CONNECTION)                                                                    \
    X("command|getkeys", -4, "server", LOADING | STALE, LOGIN, NONE, command_getkeys, none, ERROR, \
      .also_in = AT_CONNECTION)                                                                    \
    X("command|getkeysandflags", -4, "server", LOADING | STALE,                                    \
      LOGIN, NONE, command_getkeys, none, ERROR, .also_in = AT_CONNECTION)                         \
    X("command|info", -2, "server", LOADING | STALE, LOGIN, NONE, command_info, none, ERROR,       \
      .also_in = AT_CONNECTION)                                                                    \
    X("command|list", -2, "server", LOADING | STALE, LOGIN, NONE, command_list, none, ERROR,       \
      .also_in = AT_CONNECTION)                                                                    \
    X("config", -2, "server", 0, LOGIN, NONE, container, none, ERROR)                              \
    X("config|get", -3, "server", OPERATOR, LOGIN, NONE, config_get, config_get, ERROR)            \
    X("config|resetstat", 2, "server", OPERATOR, OPERATE, NONE, resetstat, none, ERROR)            \
    X("config|rewrite", 2, "server", OPERATOR, OPERATE, NONE, ok, none, ERROR)                     \
    X("config|set", -4, "server", OPERATOR, OPERATE, NONE, config_set, ok, ERROR)                  \
    X("copy", -3, "generic", WRITE | DENYOOM, GRANTS, TWO, copy, done, ZERO, .first_key = READS,   \
      .other_keys = REPLACES)                                                                      \
    X("dbsize", 1, "server", READONLY | FAST, GRANTS, NONE, dbsize, dbsize, ERROR,                 \
      .traits = RUNS_ALONE | COVERS_KEYS, .also_in = AT_KEYSPACE)                                  \
    X("debug", -2, "server", OPERATOR, ROOT, NONE, missing, none, ERROR)                           \
    X("decr", 2, "string", WRITE | DENYOOM | FAST, GRANTS, ONE, incr, counter, ERROR,              \
      .variant = DECREMENTS)                                                                       \
    X("decrby", 3, "string", WRITE | DENYOOM | FAST, GRANTS, ONE, incrby, counter, ERROR,          \
      .variant = DECREMENTS)                                                                       \
    X("del", -2, "generic", WRITE, GRANTS, ALL, del, del, ERROR, .first_key = RM | DELETE)         \
    X("delex", -2, "string", WRITE | FAST, GRANTS, ONE, delex, delex, ERROR,                       \
      .first_key = RM | DELETE, .since = 11)                                                       \
    X("delifeq", 3, "string", WRITE | FAST, GRANTS, ONE, delifeq, delex, ERROR,                    \
      .first_key = RM | DELETE, .since = 11)                                                       \
    X("digest", 2, "string", READONLY | FAST, GRANTS, ONE, digest, digest, NIL, .since = 11)       \
    X("discard", 1, "transactions", TXN, LOGIN, NONE, discard, none, ERROR,                        \
      .traits = RUNS_IN_MULTI)                                                                     \
    X("dump", 2, "generic", READONLY, GRANTS, ONE, dump, dump, NIL)                                \
    X("echo", 2, "connection", LOADING | STALE | FAST, LOGIN, NONE, echo, none, ERROR,             \
      .traits = IN_SCRIPTS)                                                                        \
    X("eval", -3, "scripting", SCRIPT, GRANTS, COUNTED_SECOND, eval, eval, RENDER,                 \
      .traits = RUNS_SCRIPT)                                                                       \
    X("eval_ro", -3, "scripting", READONLY | SCRIPT, GRANTS, COUNTED_SECOND, eval, eval, RENDER,   \
      .traits = RUNS_SCRIPT, .not_in = AT_READ)                                                    \
    X("evalsha", -3, "scripting", SCRIPT, GRANTS, COUNTED_SECOND, evalsha, eval, RENDER,           \
      .traits = RUNS_SCRIPT)                                                                       \
    X("evalsha_ro", -3, "scripting", READONLY | SCRIPT,                                            \
      GRANTS, COUNTED_SECOND, evalsha, eval, RENDER, .traits = RUNS_SCRIPT, .not_in = AT_READ)     \
    X("exec", 1, "transactions", NOSCRIPT | LOADING | STALE | SKIP_SLOWLOG,                        \
      GRANTS, NONE, exec, exec, ERROR, .traits = RUNS_IN_MULTI | RUNS_QUEUE)                       \
    X("exists", -2, "generic", READONLY | FAST, GRANTS, ALL, exists, exists, ERROR,                \
      .first_key = RO)                                                                             \
    X("expire", -3, "generic", WRITE | FAST, GRANTS, ONE, expire, expire, ZERO,                    \
      .first_key = RW | UPDATE)                                                                    \
    X("expireat", -3, "generic", WRITE | FAST, GRANTS, ONE, expire, expire, ZERO,                  \
      .variant = UNIX_TIME, .first_key = RW | UPDATE)                                              \
    X("expiretime", 2, "generic", READONLY | FAST, GRANTS, ONE, ttl, ttl, MINUS_TWO,               \
      .variant = UNIX_TIME)                                                                        \
    X("failover", -1, "server", ADMIN | NOSCRIPT | STALE, OPERATE, NONE, failover, ok, ERROR)      \
    X("fcall", -3, "scripting", SCRIPT, GRANTS, COUNTED_SECOND, fcall, eval, RENDER,               \
      .variant = FUNCTION, .traits = RUNS_SCRIPT)                                                  \
    X("fcall_ro", -3, "scripting", READONLY | SCRIPT, GRANTS, COUNTED_SECOND, fcall, eval, RENDER, \
      .variant = FUNCTION, .traits = RUNS_SCRIPT, .not_in = AT_READ)                               \
    X("flushall", -1, "server", WRITE, GRANTS, NONE, flush, ok, ERROR, .variant = ALL_DATABASES,   \
      .traits = RUNS_ALONE | COVERS_KEYS, .also_in = AT_KEYSPACE | AT_DANGEROUS)                   \
    X("flushdb", -1, "server", WRITE, GRANTS, NONE, flush, ok, ERROR,                              \
      .traits = RUNS_ALONE | COVERS_KEYS, .also_in = AT_KEYSPACE | AT_DANGEROUS)                   \
    X("function", -2, "scripting", 0, LOGIN, NONE, container, none, ERROR)                         \
    X("function|delete", 3, "scripting", WRITE | NOSCRIPT,                                         \
      ROOT, NONE, function_delete, function_delete, RENDER)                                        \
    X("function|dump", 2, "scripting", NOSCRIPT, LOGIN, NONE, function_all, function_dump, ERROR,  \
      .variant = WITH_TEXT)                                                                        \
    X("function|flush", -2, "scripting", WRITE | NOSCRIPT, ROOT, NONE, function_flush, ok, ERROR)  \
    X("function|kill", 2, "scripting", NOSCRIPT | ALLOW_BUSY,                                      \
      LOGIN, NONE, script_kill, none, ERROR)                                                       \
    X("function|list", -2, "scripting", NOSCRIPT,                                                  \
      LOGIN, NONE, function_list, function_list, ERROR)                                            \
    X("function|load", -3, "scripting", WRITE | DENYOOM | NOSCRIPT,                                \
      ROOT, NONE, function_load, function_load, RENDER, .variant = CREATES)                        \
    X("function|restore", -3, "scripting", WRITE | DENYOOM | NOSCRIPT,                             \
      ROOT, NONE, function_restore, function_load, RENDER)                                         \
    X("function|stats", 2, "scripting", NOSCRIPT | ALLOW_BUSY,                                     \
      LOGIN, NONE, function_all, function_stats, ERROR)                                            \
    X("geoadd", -5, "geo", WRITE | DENYOOM, GRANTS, ONE, geoadd, geoadd, ERROR,                    \
      .first_key = RW | UPDATE)                                                                    \
    X("geodist", -4, "geo", READONLY, GRANTS, ONE, geodist, geodist, ERROR)                        \
    X("geohash", -2, "geo", READONLY, GRANTS, ONE, geopos, geohash, ERROR)                         \
    X("geopos", -2, "geo", READONLY, GRANTS, ONE, geopos, geopos, ERROR)                           \
    X("georadius", -6, "geo", STORE, GRANTS, ONE_AND_STORE, georadius, places, RENDER,             \
      .first_key = READS, .other_keys = REPLACES)                                                  \
    X("georadius_ro", -6, "geo", READONLY, GRANTS, ONE, georadius, places, RENDER)                 \
    X("georadiusbymember", -5, "geo", STORE, GRANTS, ONE_AND_STORE, georadius, places, RENDER,     \
      .variant = BY_MEMBER, .first_key = READS, .other_keys = REPLACES)                            \
    X("georadiusbymember_ro", -5, "geo", READONLY, GRANTS, ONE, georadius, places, RENDER,         \
      .variant = BY_MEMBER)                                                                        \
    X("geosearch", -7, "geo", READONLY, GRANTS, ONE, geosearch, places, RENDER)                    \
    X("geosearchstore", -8, "geo", WRITE | DENYOOM, GRANTS, TWO, geosearch, places, RENDER,        \
      .first_key = REPLACES, .other_keys = READS)                                                  \
    X("get", 2, "string", READONLY | FAST, GRANTS, ONE, get, value, NIL)                           \
    X("getbit", 3, "bitmap", READONLY | FAST, GRANTS, ONE, getbit, bit, ERROR)                     \
    X("getdel", 2, "string", WRITE | FAST, GRANTS, ONE, getdel, value, NIL, .first_key = TAKES)    \
    X("getex", -2, "string", WRITE | FAST, GRANTS, ONE, getex, getex, NIL)                         \
    X("getrange", 4, "string", READONLY, GRANTS, ONE, getrange, getrange, ERROR)                   \
    X("getset", 3, "string", WRITE | DENYOOM | FAST, GRANTS, ONE, getset, value, NIL)              \
    X("hdel", -3, "hash", WRITE | FAST, GRANTS, ONE, hdel, count, ERROR, .first_key = RW | DELETE) \
    X("hello", -1, "connection", ALWAYS, NOTHING, NONE, hello, none, ERROR, .traits = GREETS)      \
    X("hexists", 3, "hash", READONLY | FAST, GRANTS, ONE, hexists, present, ERROR,                 \
      .first_key = RO)                                                                             \
    X("hexpire", -6, "hash", WRITE | DENYOOM | FAST, GRANTS, ONE, hexpire, numbers, ERROR,         \
      .first_key = RW | UPDATE)                                                                    \
    X("hexpireat", -6, "hash", WRITE | DENYOOM | FAST, GRANTS, ONE, hexpire, numbers, ERROR,       \
      .variant = UNIX_TIME, .first_key = RW | UPDATE)                                              \
    X("hexpiretime", -5, "hash", READONLY | FAST, GRANTS, ONE, httl, numbers, ERROR,               \
      .variant = UNIX_TIME)                                                                        \
    X("hget", 3, "hash", READONLY | FAST, GRANTS, ONE, hget, hget, ERROR)                          \
    X("hgetall", 2, "hash", READONLY, GRANTS, ONE, hgetall, hgetall, ERROR)                        \
    X("hgetdel", -5, "hash", WRITE | FAST, GRANTS, ONE, hgetdel, hgetex, ERROR,                    \
      .variant = DELETES, .first_key = TAKES, .since = 11)                                         \
    X("hgetex", -5, "hash", WRITE | FAST, GRANTS, ONE, hgetex, hgetex, ERROR, .since = 11)         \
    X("hincrby", 4, "hash", WRITE | DENYOOM | FAST, GRANTS, ONE, hincrby, counter, ERROR)          \
    X("hincrbyfloat", 4, "hash", WRITE | DENYOOM | FAST, GRANTS, ONE, incrbyfloat, element, ERROR, \
      .variant = OF_HASH)                                                                          \
    X("hkeys", 2, "hash", READONLY, GRANTS, ONE, hkeys, hkeys, ERROR)                              \
    X("hlen", 2, "hash", READONLY | FAST, GRANTS, ONE, hlen, count, ERROR, .first_key = RO)        \
    X("hmget", -3, "hash", READONLY | FAST, GRANTS, ONE, hget, hmget, ERROR)                       \
    X("hmset", -4, "hash", WRITE | DENYOOM | FAST, GRANTS, ONE, hset, ok, ERROR,                   \
      .first_key = RW | UPDATE)                                                                    \
    X("hpersist", -5, "hash", WRITE | FAST, GRANTS, ONE, hpersist, numbers, ERROR,                 \
      .variant = PERSISTS, .first_key = RW | UPDATE)                                               \
    X("hpexpire", -6, "hash", WRITE | DENYOOM | FAST, GRANTS, ONE, hexpire, numbers, ERROR,        \
      .variant = IN_MS, .first_key = RW | UPDATE)                                                  \
    X("hpexpireat", -6, "hash", WRITE | DENYOOM | FAST, GRANTS, ONE, hexpire, numbers, ERROR,      \
      .variant = IN_MS | UNIX_TIME, .first_key = RW | UPDATE)                                      \
    X("hpexpiretime", -5, "hash", READONLY | FAST, GRANTS, ONE, httl, numbers, ERROR,              \
      .variant = IN_MS | UNIX_TIME)                                                                \
    X("hpttl", -5, "hash", READONLY | FAST, GRANTS, ONE, httl, numbers, ERROR, .variant = IN_MS)   \
    X("hrandfield", -2, "hash", READONLY, GRANTS, ONE, hrandfield, hrandfield, ERROR)              \
    X("hscan", -3, "hash", READONLY, GRANTS, ONE, hscan, hscan, ERROR, .variant = OF_HASH,         \
      .traits = WALKS)                                                                             \
    X("hset", -4, "hash", WRITE | DENYOOM | FAST, GRANTS, ONE, hset, count, ERROR,                 \
      .first_key = RW | UPDATE)                                                                    \
    X("hsetex", -6, "hash", WRITE | DENYOOM | FAST, GRANTS, ONE, hsetex, succeeded, ZERO,          \
      .variant = SETS, .first_key = RW | UPDATE, .since = 11)                                      \
    X("hsetnx", 4, "hash", WRITE | DENYOOM | FAST, GRANTS, ONE, hsetnx, one, ZERO,                 \
      .first_key = RW | INSERT)                                                                    \
    X("hstrlen", 3, "hash", READONLY | FAST, GRANTS, ONE, hget, hstrlen, ERROR, .first_key = RO)   \
    X("httl", -5, "hash", READONLY | FAST, GRANTS, ONE, httl, numbers, ERROR)                      \
    X("hvals", 2, "hash", READONLY, GRANTS, ONE, hgetall, hvals, ERROR)                            \
    X("incr", 2, "string", WRITE | DENYOOM | FAST, GRANTS, ONE, incr, counter, ERROR)              \
    X("incrby", 3, "string", WRITE | DENYOOM | FAST, GRANTS, ONE, incrby, counter, ERROR)          \
    X("incrbyfloat", 3, "string", WRITE | DENYOOM | FAST,                                          \
      GRANTS, ONE, incrbyfloat, element, ERROR)                                                    \
    X("info", -1, "server", LOADING | STALE, LOGIN, NONE, info, none, ERROR, .traits = IN_SCRIPTS, \
      .also_in = AT_DANGEROUS)                                                                     \
    X("json.arrappend", -4, "json", WRITE | DENYOOM, GRANTS, ONE, json_values, json_edit, RENDER,  \
      JSON_EDIT(ARRAPPEND))                                                                        \
    X("json.arrindex", -4, "json", READONLY, GRANTS, ONE, json_arrindex, json_read, RENDER,        \
      JSON_READ(ARRINDEX))                                                                         \
    X("json.arrinsert", -5, "json", WRITE | DENYOOM, GRANTS, ONE, json_arrinsert, json_edit,       \
      RENDER, JSON_EDIT(ARRINSERT))                                                                \
    X("json.arrlen", -2, "json", READONLY, GRANTS, ONE, json_read, json_read, RENDER,              \
      JSON_READ(ARRLEN))                                                                           \
    X("json.arrpop", -2, "json", WRITE, GRANTS, ONE, json_arrpop, json_edit, RENDER,               \
      JSON_EDIT(ARRPOP))                                                                           \
    X("json.arrtrim", 5, "json", WRITE, GRANTS, ONE, json_arrtrim, json_edit, RENDER,              \
      JSON_EDIT(ARRTRIM))                                                                          \
    X("json.clear", -2, "json", WRITE, GRANTS, ONE, json_edit, json_edit, RENDER,                  \
      JSON_EDIT(CLEAR))                                                                            \
    X("json.debug", -2, "json", 0, LOGIN, NONE, container, none, ERROR, .since = 12)               \
    X("json.debug|memory", -3, "json", READONLY, GRANTS, ONE, json_read, json_read, RENDER,        \
      JSON_READ(MEMORY))                                                                           \
    X("json.del", -2, "json", WRITE, GRANTS, ONE, json_edit, json_edit, ZERO, JSON_EDIT(DEL))      \
    X("json.forget", -2, "json", WRITE, GRANTS, ONE, json_edit, json_edit, ZERO, JSON_EDIT(DEL))   \
    X("json.get", -2, "json", READONLY, GRANTS, ONE, json_get, json_get, NIL, JSON_READ(GET))      \
    X("json.merge", -4, "json", WRITE | DENYOOM, GRANTS, ONE, json_set, json_set, ERROR,           \
      JSON_EDIT(MERGE))                                                                            \
    X("json.mget", -3, "json", READONLY, GRANTS, BEFORE_LAST, json_mget, json_mget, ERROR,         \
      JSON_READ(GET))                                                                              \
    X("json.mset", -4, "json", WRITE | DENYOOM, GRANTS, TRIPLES, json_mset, ok, ERROR,             \
      JSON_EDIT(MSET))                                                                             \
    X("json.numincrby", 4, "json", WRITE, GRANTS, ONE, json_values, json_edit, RENDER,             \
      JSON_EDIT(NUMINCRBY))                                                                        \
    X("json.nummultby", 4, "json", WRITE, GRANTS, ONE, json_values, json_edit, RENDER,             \
      JSON_EDIT(NUMMULTBY))                                                                        \
    X("json.objkeys", -2, "json", READONLY, GRANTS, ONE, json_read, json_read, RENDER,             \
      JSON_READ(OBJKEYS))                                                                          \
    X("json.objlen", -2, "json", READONLY, GRANTS, ONE, json_read, json_read, RENDER,              \
      JSON_READ(OBJLEN))                                                                           \
    X("json.resp", -2, "json", READONLY, GRANTS, ONE, json_read, json_read, RENDER,                \
      JSON_READ(RESP))                                                                             \
    X("json.set", -4, "json", WRITE | DENYOOM, GRANTS, ONE, json_set, json_set, ERROR,             \
      JSON_EDIT(SET))                                                                              \
    X("json.strappend", -3, "json", WRITE | DENYOOM, GRANTS, ONE, json_strappend, json_edit,       \
      RENDER, JSON_EDIT(STRAPPEND))                                                                \
    X("json.strlen", -2, "json", READONLY, GRANTS, ONE, json_read, json_read, RENDER,              \
      JSON_READ(STRLEN))                                                                           \
    X("json.toggle", 3, "json", WRITE | DENYOOM, GRANTS, ONE, json_edit, json_edit, RENDER,        \
      JSON_EDIT(TOGGLE))                                                                           \
    X("json.type", -2, "json", READONLY, GRANTS, ONE, json_read, json_read, RENDER,                \
      JSON_READ(TYPE))                                                                             \
    X("keys", 2, "generic", READONLY, GRANTS, NONE, keys, keys, ERROR, .also_in = AT_DANGEROUS)    \
    X("lastsave", 1, "server", LOADING | STALE | FAST, LOGIN, NONE, lastsave, none, ERROR,         \
      .also_in = AT_ADMIN | AT_DANGEROUS)                                                          \
    X("latency", -2, "server", 0, LOGIN, NONE, container, none, ERROR)                             \
    X("latency|doctor", 2, "server", OPERATOR, LOGIN, NONE, latency_doctor, none, ERROR)           \
    X("latency|graph", 3, "server", OPERATOR, LOGIN, NONE, latency_graph, none, ERROR)             \
    X("latency|histogram", -2, "server", OPERATOR, LOGIN, NONE, latency_histogram, none, ERROR)    \
    X("latency|history", 3, "server", OPERATOR, LOGIN, NONE, latency_history, none, ERROR)         \
    X("latency|latest", 2, "server", OPERATOR, LOGIN, NONE, latency_latest, none, ERROR)           \
    X("latency|reset", -2, "server", OPERATOR, OPERATE, NONE, latency_reset, none, ERROR)          \
    X("lcs", -3, "string", READONLY, GRANTS, TWO, lcs, lcs, ERROR)                                 \
    X("lindex", 3, "list", READONLY, GRANTS, ONE, lindex, element, ERROR)                          \
    X("linsert", 5, "list", WRITE | DENYOOM, GRANTS, ONE, linsert, linsert, RENDER,                \
      .first_key = RW | INSERT)                                                                    \
    X("llen", 2, "list", READONLY | FAST, GRANTS, ONE, llen, count, ERROR, .first_key = RO)        \
    X("lmove", 5, "list", WRITE | DENYOOM, GRANTS, TWO, lmove, element, NIL, .first_key = TAKES,   \
      .other_keys = RW | INSERT)                                                                   \
    X("lmpop", -4, "list", WRITE | MOVABLEKEYS, GRANTS, COUNTED, mpop, mpop, NIL_ARRAY,            \
      .first_key = TAKES)                                                                          \
    X("lolwut", -1, "server", READONLY | FAST, LOGIN, NONE, lolwut, none, ERROR,                   \
      .traits = RUNS_ALONE)                                                                        \
    X("lpop", -2, "list", WRITE | FAST, GRANTS, ONE, pop, pop, ERROR, .first_key = TAKES)          \
    X("lpos", -3, "list", READONLY, GRANTS, ONE, lpos, lpos, ERROR)                                \
    X("lpush", -3, "list", WRITE | DENYOOM | FAST, GRANTS, ONE, push, count, ERROR,                \
      .first_key = RW | INSERT)                                                                    \
    X("lpushx", -3, "list", WRITE | DENYOOM | FAST, GRANTS, ONE, push, count, ERROR,               \
      .variant = IF_PRESENT, .first_key = RW | INSERT)                                             \
    X("lrange", 4, "list", READONLY, GRANTS, ONE, lrange, lrange, ERROR)                           \
    X("lrem", 4, "list", WRITE, GRANTS, ONE, lrem, count, ERROR, .first_key = RW | DELETE)         \
    X("lset", 4, "list", WRITE | DENYOOM, GRANTS, ONE, lset, lset, NO_SUCH_INDEX,                  \
      .first_key = RW | UPDATE)                                                                    \
    X("ltrim", 4, "list", WRITE, GRANTS, ONE, ltrim, ok, ERROR, .first_key = RW | DELETE)          \
    X("memory", -2, "server", 0, LOGIN, NONE, container, none, ERROR)                              \
    X("memory|doctor", 2, "server", 0, LOGIN, NONE, memory_doctor, none, ERROR)                    \
    X("memory|malloc-stats", 2, "server", 0, LOGIN, NONE, memory_doctor, none, ERROR)              \
    X("memory|purge", 2, "server", 0, OPERATE, NONE, ok, none, ERROR)                              \
    X("memory|stats", 2, "server", 0, LOGIN, NONE, memory_stats, none, ERROR)                      \
    X("memory|usage", -3, "server", READONLY, GRANTS, ONE, memory_usage, count, NIL,               \
      .first_key = RO)                                                                             \
    X("mget", -2, "string", READONLY | FAST, GRANTS, ALL, mget, mget, ERROR)                       \
    X("migrate", -6, "generic", WRITE | MOVABLEKEYS, LOGIN, NONE, missing, none, ERROR,            \
      .also_in = AT_DANGEROUS)                                                                     \
    X("module", -2, "server", 0, LOGIN, NONE, container, none, ERROR)                              \
    X("module|list", 2, "server", ADMIN | NOSCRIPT, LOGIN, NONE, modules, none, ERROR)             \
    X("monitor", 1, "server", OPERATOR, ROOT, NONE, monitor, none, ERROR)                          \
    X("move", 3, "generic", WRITE | FAST, GRANTS, ONE, move, renamenx, ZERO,                       \
      .traits = LEAVES_DATABASE)                                                                   \
    X("mset", -3, "string", WRITE | DENYOOM, GRANTS, PAIRS, mset, ok, ERROR,                       \
      .first_key = REPLACES)                                                                       \
    X("msetex", -4, "string", STORE, GRANTS, COUNTED_PAIRS, msetex, succeeded, ERROR,              \
      .first_key = REPLACES, .since = 11)                                                          \
    X("msetnx", -3, "string", WRITE | DENYOOM, GRANTS, PAIRS, mset, one, ZERO,                     \
      .first_key = OW | INSERT)                                                                    \
    X("multi", 1, "transactions", TXN, LOGIN, NONE, multi, none, ERROR, .traits = RUNS_IN_MULTI)   \
    X("object", -2, "generic", 0, LOGIN, NONE, container, none, ERROR)                             \
    X("object|encoding", 3, "generic", READONLY, GRANTS, ONE, object, object, ERROR,               \
      .variant = ENCODING, .first_key = RO)                                                        \
    X("object|freq", 3, "generic", READONLY, GRANTS, ONE, object, object, ERROR,                   \
      .variant = FREQUENCY, .first_key = RO)                                                       \
    X("object|idletime", 3, "generic", READONLY, GRANTS, ONE, object, object, ERROR,               \
      .first_key = RO)                                                                             \
    X("object|refcount", 3, "generic", READONLY, GRANTS, ONE, object, object, ERROR,               \
      .variant = COUNTS, .first_key = RO)                                                          \
    X("persist", 2, "generic", WRITE | FAST, GRANTS, ONE, persist, done, ZERO,                     \
      .first_key = RW | UPDATE)                                                                    \
    X("pexpire", -3, "generic", WRITE | FAST, GRANTS, ONE, expire, expire, ZERO, .variant = IN_MS, \
      .first_key = RW | UPDATE)                                                                    \
    X("pexpireat", -3, "generic", WRITE | FAST, GRANTS, ONE, expire, expire, ZERO,                 \
      .variant = IN_MS | UNIX_TIME, .first_key = RW | UPDATE)                                      \
    X("pexpiretime", 2, "generic", READONLY | FAST, GRANTS, ONE, ttl, ttl, MINUS_TWO,              \
      .variant = IN_MS | UNIX_TIME)                                                                \
    X("pfadd", -2, "hyperloglog", WRITE | DENYOOM | FAST, GRANTS, ONE, pfadd, done, ERROR,         \
      .first_key = RW | INSERT)                                                                    \
    X("pfcount", -2, "hyperloglog", READONLY, GRANTS, ALL, pfcount, count, ERROR,                  \
      .traits = PAUSES_AS_WRITE, .first_key = RW | ACCESS)                                         \
    X("pfmerge", -2, "hyperloglog", WRITE | DENYOOM, GRANTS, ALL, pfmerge, ok, ERROR,              \
      .first_key = RW | ACCESS | INSERT, .other_keys = READS)                                      \
    X("ping", -1, "connection", FAST, LOGIN, NONE, ping, none, ERROR,                              \
      .traits = RUNS_SUBSCRIBED | IN_SCRIPTS)                                                      \
    X("psetex", 4, "string", WRITE | DENYOOM, GRANTS, ONE, setex, ok, ERROR, .variant = IN_MS,     \
      .first_key = REPLACES)                                                                       \
    X("psubscribe", -2, "pubsub", TOPICS, GRANTS, NONE, subscribe, none, ERROR,                    \
      .variant = PATTERNS, .traits = CHANGES_TOPICS)                                               \
    X("psync", -3, "server", ADMIN | NOSCRIPT | NO_ASYNC_LOADING | NO_MULTI,                       \
      OPERATE, NONE, replicaof, none, ERROR)                                                       \
    X("pttl", 2, "generic", READONLY | FAST, GRANTS, ONE, ttl, ttl, MINUS_TWO, .variant = IN_MS)   \
    X("publish", 3, "pubsub", PUBSUB | LOADING | STALE | FAST,                                     \
      GRANTS, NONE, publish, publish, ERROR, .traits = PUBLISHES)                                  \
    X("pubsub", -2, "pubsub", 0, LOGIN, NONE, container, none, ERROR)                              \
    X("pubsub|channels", -2, "pubsub", PUBSUB | LOADING | STALE,                                   \
      LOGIN, NONE, pubsub_channels, pubsub_channels, ERROR,                                        \
      .traits = IN_SCRIPTS, .called_since = 12)                                                    \
    X("pubsub|numpat", 2, "pubsub", PUBSUB | LOADING | STALE,                                      \
      LOGIN, NONE, pubsub_numpat, pubsub_numpat, ERROR,                                            \
      .traits = IN_SCRIPTS, .called_since = 12)                                                    \
    X("pubsub|numsub", -2, "pubsub", PUBSUB | LOADING | STALE,                                     \
      LOGIN, NONE, pubsub_numsub, pubsub_numsub, ERROR,                                            \
      .traits = IN_SCRIPTS, .called_since = 12)                                                    \
    X("pubsub|shardchannels", -2, "pubsub", PUBSUB | LOADING | STALE,                              \
      LOGIN, NONE, pubsub_channels, pubsub_channels, ERROR, .variant = SHARDED,                    \
      .traits = IN_SCRIPTS, .called_since = 12)                                                    \
    X("pubsub|shardnumsub", -2, "pubsub", PUBSUB | LOADING | STALE,                                \
      LOGIN, NONE, pubsub_numsub, pubsub_numsub, ERROR, .variant = SHARDED,                        \
      .traits = IN_SCRIPTS, .called_since = 12)                                                    \
    X("punsubscribe", -1, "pubsub", TOPICS, LOGIN, NONE, subscribe, none, ERROR,                   \
      .variant = PATTERNS | ENDS, .traits = CHANGES_TOPICS)                                        \
    X("quit", -1, "connection", ALWAYS, NOTHING, NONE, quit, none, ERROR,                          \
      .traits = RUNS_IN_MULTI | RUNS_SUBSCRIBED)                                                   \
    X("randomkey", 1, "generic", READONLY, GRANTS, NONE, randomkey, randomkey, ERROR,              \
      .traits = COVERS_KEYS)                                                                       \
    X("readonly", 1, "cluster", LOADING | STALE | FAST, LOGIN, NONE, readonly, none, ERROR,        \
      .also_in = AT_CONNECTION)                                                                    \
    X("readwrite", 1, "cluster", LOADING | STALE | FAST, LOGIN, NONE, readwrite, none, ERROR,      \
      .also_in = AT_CONNECTION)                                                                    \
    X("rename", 3, "generic", WRITE, GRANTS, TWO, rename, ok, NO_SUCH_KEY, .first_key = TAKES,     \
      .other_keys = REPLACES)                                                                      \
    X("renamenx", 3, "generic", WRITE | FAST, GRANTS, TWO, rename, renamenx, RENDER,               \
      .variant = IF_ABSENT, .first_key = TAKES, .other_keys = OW | INSERT)                         \
    X("replconf", -1, "server", ADMIN | NOSCRIPT | LOADING | STALE | ALLOW_BUSY,                   \
      LOGIN, NONE, replconf, none, ERROR, .traits = TRANSFERS_RDB)                                 \
    X("replicaof", 3, "server", REPLICA, OPERATE, NONE, replicaof, none, ERROR)                    \
    X("reset", 1, "connection", ALWAYS, NOTHING, NONE, reset, none, ERROR,                         \
      .traits = RUNS_IN_MULTI | RUNS_SUBSCRIBED)                                                   \
    X("restore", -4, "generic", WRITE | DENYOOM, GRANTS, ONE, restore, restore, RENDER,            \
      .traits = EXPANDS, .first_key = REPLACES, .also_in = AT_DANGEROUS)                           \
    X("restore-asking", -4, "server", WRITE | DENYOOM | ASKING,                                    \
      GRANTS, ONE, restore, restore, RENDER, .traits = RUNS_ALONE | EXPANDS,                       \
      .first_key = REPLACES, .also_in = AT_KEYSPACE | AT_DANGEROUS)                                \
    X("role", 1, "server", NOSCRIPT | LOADING | STALE | FAST, LOGIN, NONE, role, none, ERROR,      \
      .also_in = AT_ADMIN | AT_DANGEROUS)                                                          \
    X("rpop", -2, "list", WRITE | FAST, GRANTS, ONE, pop, pop, ERROR, .variant = RIGHT,            \
      .first_key = TAKES)                                                                          \
    X("rpoplpush", 3, "list", WRITE | DENYOOM, GRANTS, TWO, lmove, element, NIL,                   \
      .first_key = TAKES, .other_keys = RW | INSERT)                                               \
    X("rpush", -3, "list", WRITE | DENYOOM | FAST, GRANTS, ONE, push, count, ERROR,                \
      .variant = RIGHT, .first_key = RW | INSERT)                                                  \
    X("rpushx", -3, "list", WRITE | DENYOOM | FAST, GRANTS, ONE, push, count, ERROR,               \
      .variant = RIGHT | IF_PRESENT, .first_key = RW | INSERT)                                     \
    X("sadd", -3, "set", WRITE | DENYOOM | FAST, GRANTS, ONE, sadd, count, ERROR,                  \
      .first_key = RW | INSERT)                                                                    \
    X("save", 1, "server", ADMIN | NOSCRIPT | NO_ASYNC_LOADING | NO_MULTI,                         \
      OPERATE, NONE, save, ok, ERROR)                                                              \
    X("scan", -2, "generic", READONLY, GRANTS, NONE, scan, scan, ERROR, .traits = WALKS)           \
    X("scard", 2, "set", READONLY | FAST, GRANTS, ONE, scard, count, ERROR, .first_key = RO)       \
    X("script", -2, "scripting", 0, LOGIN, NONE, container, none, ERROR)                           \
    X("script|debug", 3, "scripting", NOSCRIPT, LOGIN, NONE, script_debug, none, ERROR)            \
    X("script|exists", -3, "scripting", NOSCRIPT,                                                  \
      LOGIN, NONE, script_exists, script_exists, ERROR)                                            \
    X("script|flush", -2, "scripting", NOSCRIPT, OPERATE, NONE, script_flush, ok, ERROR)           \
    X("script|kill", 2, "scripting", NOSCRIPT | ALLOW_BUSY, LOGIN, NONE, script_kill, none, ERROR) \
    X("script|load", 3, "scripting", NOSCRIPT | STALE, LOGIN, NONE, script_load, element, ERROR)   \
    X("sdiff", -2, "set", READONLY, GRANTS, ALL, scombine, smembers, ERROR)                        \
    X("sdiffstore", -3, "set", WRITE | DENYOOM, GRANTS, ALL, scombinestore, scombinestore, ERROR,  \
      .first_key = REPLACES, .other_keys = READS)                                                  \
    X("select", 2, "connection", LOADING | STALE | FAST, LOGIN, NONE, select, none, ERROR,         \
      .traits = IN_SCRIPTS | SELECTS)                                                              \
    X("sentinel", -2, "sentinel", ADMIN, LOGIN, NONE, container, none, ERROR)                      \
    X("sentinel|ckquorum", 3, "sentinel", ADMIN, LOGIN, NONE, sentinel_quorum, none, ERROR)        \
    X("sentinel|get-master-addr-by-name", 3, "sentinel", ADMIN,                                    \
      LOGIN, NONE, sentinel_address, none, ERROR)                                                  \
    X("sentinel|info-cache", -3, "sentinel", ADMIN, LOGIN, NONE, sentinel_info, none, ERROR)       \
    X("sentinel|master", 3, "sentinel", ADMIN, LOGIN, NONE, sentinel_master, none, ERROR)          \
    X("sentinel|masters", 2, "sentinel", ADMIN, LOGIN, NONE, sentinel_masters, none, ERROR)        \
    X("sentinel|myid", 2, "sentinel", ADMIN, LOGIN, NONE, myid, none, ERROR)                       \
    X("sentinel|replicas", 3, "sentinel", ADMIN, LOGIN, NONE, sentinel_others, none, ERROR)        \
    X("sentinel|sentinels", 3, "sentinel", ADMIN, LOGIN, NONE, sentinel_others, none, ERROR)       \
    X("sentinel|slaves", 3, "sentinel", ADMIN, LOGIN, NONE, sentinel_others, none, ERROR)          \
    X("set", -3, "string", WRITE | DENYOOM, GRANTS, ONE, set, set, RENDER, .first_key = REPLACES)  \
    X("setbit", 4, "bitmap", WRITE | DENYOOM, GRANTS, ONE, setbit, bit, ERROR)                     \
    X("setex", 4, "string", WRITE | DENYOOM, GRANTS, ONE, setex, ok, ERROR, .first_key = REPLACES) \
    X("setnx", 3, "string", WRITE | DENYOOM | FAST, GRANTS, ONE, setnx, one, ZERO,                 \
      .first_key = OW | INSERT)                                                                    \
    X("setrange", 4, "string", WRITE | DENYOOM, GRANTS, ONE, setrange, length, ERROR,              \
      .first_key = RW | UPDATE)                                                                    \
    X("shutdown", -1, "server", OPERATOR | NO_MULTI | ALLOW_BUSY,                                  \
      OPERATE, NONE, shutdown, none, ERROR)                                                        \
    X("sinter", -2, "set", READONLY, GRANTS, ALL, scombine, smembers, ERROR,                       \
      .variant = INTERSECTION)                                                                     \
    X("sintercard", -3, "set", READONLY | MOVABLEKEYS,                                             \
      GRANTS, COUNTED, sintercard, sintercard, ERROR, .variant = INTERSECTION)                     \
    X("sinterstore", -3, "set", WRITE | DENYOOM, GRANTS, ALL, scombinestore, scombinestore, ERROR, \
      .variant = INTERSECTION, .first_key = REPLACES, .other_keys = READS)                         \
    X("sismember", 3, "set", READONLY | FAST, GRANTS, ONE, sismember, present, ERROR,              \
      .first_key = RO)                                                                             \
    X("slaveof", 3, "server", REPLICA, OPERATE, NONE, replicaof, none, ERROR)                      \
    X("slowlog", -2, "server", 0, LOGIN, NONE, container, none, ERROR)                             \
    X("slowlog|get", -2, "server", ADMIN | LOADING | STALE, ROOT, NONE, slowlog_get, none, ERROR)  \
    X("slowlog|len", 2, "server", ADMIN | LOADING | STALE,                                         \
      OPERATE, NONE, slowlog_len, none, ERROR)                                                     \
    X("slowlog|reset", 2, "server", ADMIN | LOADING | STALE,                                       \
      OPERATE, NONE, slowlog_reset, none, ERROR)                                                   \
    X("smembers", 2, "set", READONLY, GRANTS, ONE, smembers, smembers, ERROR)                      \
    X("smismember", -3, "set", READONLY | FAST, GRANTS, ONE, sismember, smismember, ERROR)         \
    X("smove", 4, "set", WRITE | FAST, GRANTS, TWO, smove, smove, ERROR, .first_key = TAKES,       \
      .other_keys = RW | INSERT)                                                                   \
    X("sort", -2, "generic", STORE, GRANTS, ONE_AND_STORE, sort, sort, ERROR, .first_key = READS,  \
      .other_keys = REPLACES, .also_in = AT_SET | AT_SORTEDSET | AT_LIST | AT_DANGEROUS,           \
      .not_in = AT_KEYSPACE)                                                                       \
    X("sort_ro", -2, "generic", READONLY | MOVABLEKEYS, GRANTS, ONE, sort, sort, ERROR,            \
      .also_in = AT_SET | AT_SORTEDSET | AT_LIST | AT_DANGEROUS, .not_in = AT_KEYSPACE)            \
    X("spop", -2, "set", WRITE | FAST, GRANTS, ONE, spop, spop, ERROR, .first_key = TAKES)         \
    X("spublish", 3, "pubsub", PUBSUB | LOADING | STALE | FAST,                                    \
      GRANTS, ONE, publish, publish, ERROR, .variant = SHARDED, .traits = PUBLISHES,               \
      .first_key = NOT_KEY)                                                                        \
    X("srandmember", -2, "set", READONLY, GRANTS, ONE, srandmember, srandmember, ERROR)            \
    X("srem", -3, "set", WRITE | FAST, GRANTS, ONE, srem, count, ERROR, .first_key = RW | DELETE)  \
    X("sscan", -3, "set", READONLY, GRANTS, ONE, sscan, sscan, ERROR, .traits = WALKS)             \
    X("ssubscribe", -2, "pubsub", TOPICS, GRANTS, ALL, subscribe, none, ERROR, .variant = SHARDED, \
      .traits = CHANGES_TOPICS, .first_key = NOT_KEY)                                              \
    X("strlen", 2, "string", READONLY | FAST, GRANTS, ONE, strlen, strlen, ERROR, .first_key = RO) \
    X("subscribe", -2, "pubsub", TOPICS, GRANTS, NONE, subscribe, none, ERROR,                     \
      .traits = CHANGES_TOPICS)                                                                    \
    X("substr", 4, "string", READONLY, GRANTS, ONE, getrange, getrange, ERROR)                     \
    X("sunion", -2, "set", READONLY, GRANTS, ALL, scombine, smembers, ERROR, .variant = UNION)     \
    X("sunionstore", -3, "set", WRITE | DENYOOM, GRANTS, ALL, scombinestore, scombinestore, ERROR, \
      .variant = UNION, .first_key = REPLACES, .other_keys = READS)                                \
    X("sunsubscribe", -1, "pubsub", TOPICS, LOGIN, ALL, subscribe, none, ERROR,                    \
      .variant = SHARDED | ENDS, .traits = CHANGES_TOPICS, .first_key = NOT_KEY)                   \
    X("swapdb", 3, "server", WRITE | FAST, GRANTS, NONE, swapdb, ok, ERROR,                        \
      .traits = RUNS_ALONE | LEAVES_DATABASE, .also_in = AT_KEYSPACE | AT_DANGEROUS,               \
      .called_since = 11)                                                                          \
    X("sync", 1, "server", ADMIN | NOSCRIPT | NO_ASYNC_LOADING | NO_MULTI,                         \
      GRANTS, NONE, sync, sync, ERROR, .traits = TRANSFERS_RDB)                                    \
    X("time", 1, "server", LOADING | STALE | FAST, LOGIN, NONE, time, none, ERROR,                 \
      .traits = IN_SCRIPTS)                                                                        \
    X("touch", -2, "generic", READONLY | FAST, GRANTS, ALL, exists, exists, ERROR,                 \
      .first_key = RO)                                                                             \
    X("ttl", 2, "generic", READONLY | FAST, GRANTS, ONE, ttl, ttl, MINUS_TWO)                      \
    X("type", 2, "generic", READONLY | FAST, GRANTS, ONE, type, type, ERROR, .first_key = RO)      \
    X("unlink", -2, "generic", WRITE | FAST, GRANTS, ALL, del, del, ERROR,                         \
      .first_key = RM | DELETE)                                                                    \
    X("unsubscribe", -1, "pubsub", TOPICS, LOGIN, NONE, subscribe, none, ERROR, .variant = ENDS,   \
      .traits = CHANGES_TOPICS)                                                                    \
    X("unwatch", 1, "transactions", TXN, LOGIN, NONE, unwatch, none, ERROR)                        \
    X("wait", 3, "generic", NOSCRIPT, LOGIN, NONE, wait, none, ERROR, .traits = AWAITS_REPLICAS,   \
      .also_in = AT_CONNECTION, .not_in = AT_KEYSPACE)                                             \
    X("waitaof", 4, "generic", NOSCRIPT, LOGIN, NONE, wait, none, ERROR,                           \
      .traits = AWAITS_REPLICAS, .also_in = AT_CONNECTION, .not_in = AT_KEYSPACE)                  \
    X("watch", -2, "transactions", TXN, GRANTS, ALL, watch, watch, ERROR, .traits = RUNS_IN_MULTI, \
      .first_key = RO)                                                                             \
    X("xack", -4, "stream", WRITE | FAST, GRANTS, ONE, xack, count, ERROR,                         \
      .first_key = RW | UPDATE)                                                                    \
    X("xackdel", -6, "stream", WRITE | FAST, GRANTS, ONE, xdelex, xdelex, ERROR,                   \
      .variant = OF_GROUP, .first_key = RW | UPDATE | DELETE, .since = 11)                         \
    X("xadd", -5, "stream", WRITE | DENYOOM | FAST, GRANTS, ONE, xadd, xadd, ERROR,                \
      .first_key = RW | UPDATE)                                                                    \
    X("xautoclaim", -6, "stream", WRITE | FAST, GRANTS, ONE, xautoclaim, xclaim, RENDER,           \
      .first_key = RW | DELETE)                                                                    \
    X("xclaim", -6, "stream", WRITE | FAST, GRANTS, ONE, xclaim, xclaim, RENDER,                   \
      .first_key = RW | UPDATE)                                                                    \
    X("xdel", -3, "stream", WRITE | FAST, GRANTS, ONE, xdel, count, ERROR,                         \
      .first_key = RW | DELETE)                                                                    \
    X("xdelex", -5, "stream", WRITE | FAST, GRANTS, ONE, xdelex, xdelex, ERROR,                    \
      .first_key = RW | DELETE, .since = 11)                                                       \
    X("xgroup", -2, "stream", 0, LOGIN, NONE, container, none, ERROR)                              \
    X("xgroup|create", -5, "stream", WRITE | DENYOOM, GRANTS, ONE, xgroup, xgroup, RENDER,         \
      .variant = CREATES, .first_key = RW | INSERT)                                                \
    X("xgroup|createconsumer", 5, "stream", WRITE | DENYOOM,                                       \
      GRANTS, ONE, xconsumer, xgroup, RENDER, .first_key = RW | INSERT)                            \
    X("xgroup|delconsumer", 5, "stream", WRITE, GRANTS, ONE, xconsumer, xgroup, RENDER,            \
      .variant = DELETES, .first_key = RW | DELETE)                                                \
    X("xgroup|destroy", 4, "stream", WRITE, GRANTS, ONE, xgroup, xgroup, RENDER,                   \
      .variant = DELETES, .first_key = RW | DELETE)                                                \
    X("xgroup|setid", -5, "stream", WRITE, GRANTS, ONE, xgroup, xgroup, RENDER, .variant = SETS,   \
      .first_key = RW | UPDATE)                                                                    \
    X("xinfo", -2, "stream", 0, LOGIN, NONE, container, none, ERROR)                               \
    X("xinfo|consumers", 4, "stream", READONLY, GRANTS, ONE, xinfo, xinfo, RENDER,                 \
      .variant = OF_CONSUMERS)                                                                     \
    X("xinfo|groups", 3, "stream", READONLY, GRANTS, ONE, xinfo, xinfo, RENDER,                    \
      .variant = OF_GROUP)                                                                         \
    X("xinfo|stream", -3, "stream", READONLY, GRANTS, ONE, xinfo, xinfo, RENDER)                   \
    X("xlen", 2, "stream", READONLY | FAST, GRANTS, ONE, xlen, count, ERROR, .first_key = RO)      \
    X("xpending", -3, "stream", READONLY, GRANTS, ONE, xpending, xpending, RENDER)                 \
    X("xrange", -4, "stream", READONLY, GRANTS, ONE, xrange, xrange, RENDER)                       \
    X("xread", -4, "stream", READONLY | BLOCKING | MOVABLEKEYS,                                    \
      GRANTS, STREAMS, xread, xread, RENDER)                                                       \
    X("xreadgroup", -7, "stream", WRITE | BLOCKING | MOVABLEKEYS,                                  \
      GRANTS, STREAMS, xread, xread, RENDER, .variant = OF_GROUP, .first_key = READS)              \
    X("xrevrange", -4, "stream", READONLY, GRANTS, ONE, xrange, xrange, RENDER,                    \
      .variant = REVERSE)                                                                          \
    X("xsetid", -3, "stream", WRITE | DENYOOM | FAST, GRANTS, ONE, xsetid, xsetid, RENDER,         \
      .first_key = RW | UPDATE)                                                                    \
    X("xtrim", -4, "stream", WRITE, GRANTS, ONE, xtrim, count, ERROR, .first_key = RW | DELETE)    \
    X("zadd", -4, "sorted-set", WRITE | DENYOOM | FAST, GRANTS, ONE, zadd, zadd, ERROR,            \
      .first_key = RW | UPDATE)                                                                    \
    X("zcard", 2, "sorted-set", READONLY | FAST, GRANTS, ONE, zcard, count, ERROR,                 \
      .first_key = RO)                                                                             \
    X("zcount", 4, "sorted-set", READONLY | FAST, GRANTS, ONE, zcount, count, ERROR)               \
    X("zdiff", -3, "sorted-set", READONLY | MOVABLEKEYS,                                           \
      GRANTS, COUNTED, zcombine, zcombine, ERROR)                                                  \
    X("zdiffstore", -4, "sorted-set", STORE, GRANTS, ONE_AND_COUNTED, zcombine, zcombine, ERROR,   \
      .first_key = REPLACES, .other_keys = READS)                                                  \
    X("zincrby", 4, "sorted-set", WRITE | DENYOOM | FAST, GRANTS, ONE, zadd, zadd, ERROR,          \
      .variant = INCREMENTS)                                                                       \
    X("zinter", -3, "sorted-set", READONLY | MOVABLEKEYS,                                          \
      GRANTS, COUNTED, zcombine, zcombine, ERROR, .variant = INTERSECTION)                         \
    X("zintercard", -3, "sorted-set", READONLY | MOVABLEKEYS,                                      \
      GRANTS, COUNTED, zcombine, zcombine, ERROR, .variant = INTERSECTION | COUNTS)                \
    X("zinterstore", -4, "sorted-set", STORE, GRANTS, ONE_AND_COUNTED, zcombine, zcombine, ERROR,  \
      .variant = INTERSECTION, .first_key = REPLACES, .other_keys = READS)                         \
    X("zlexcount", 4, "sorted-set", READONLY | FAST, GRANTS, ONE, zcount, count, ERROR,            \
      .variant = BY_LEX)                                                                           \
    X("zmpop", -4, "sorted-set", WRITE | MOVABLEKEYS, GRANTS, COUNTED, mpop, mpop, NIL_ARRAY,      \
      .variant = OF_ZSET, .first_key = TAKES)                                                      \
    X("zmscore", -3, "sorted-set", READONLY | FAST, GRANTS, ONE, zscore, zmscore, ERROR)           \
    X("zpopmax", -2, "sorted-set", WRITE | FAST, GRANTS, ONE, zpop, zpop, ERROR,                   \
      .variant = REVERSE, .first_key = TAKES)                                                      \
    X("zpopmin", -2, "sorted-set", WRITE | FAST, GRANTS, ONE, zpop, zpop, ERROR,                   \
      .first_key = TAKES)                                                                          \
    X("zrandmember", -2, "sorted-set", READONLY, GRANTS, ONE, zrandmember, zrandmember, ERROR)     \
    X("zrange", -4, "sorted-set", READONLY, GRANTS, ONE, zrange, zrange, ERROR,                    \
      .variant = ANY_ORDER)                                                                        \
    X("zrangebylex", -4, "sorted-set", READONLY, GRANTS, ONE, zrange, zrange, ERROR,               \
      .variant = BY_LEX)                                                                           \
    X("zrangebyscore", -4, "sorted-set", READONLY, GRANTS, ONE, zrange, zrange, ERROR,             \
      .variant = BY_SCORE)                                                                         \
    X("zrangestore", -5, "sorted-set", WRITE | DENYOOM, GRANTS, TWO, zrange, zrangestore, ERROR,   \
      .variant = ANY_ORDER, .first_key = REPLACES, .other_keys = READS)                            \
    X("zrank", -3, "sorted-set", READONLY | FAST, GRANTS, ONE, zrank, zrank, RENDER)               \
    X("zrem", -3, "sorted-set", WRITE | FAST, GRANTS, ONE, zrem, count, ERROR,                     \
      .first_key = RW | DELETE)                                                                    \
    X("zremrangebylex", 4, "sorted-set", WRITE, GRANTS, ONE, zremrange, count, ERROR,              \
      .variant = BY_LEX, .first_key = RW | DELETE)                                                 \
    X("zremrangebyrank", 4, "sorted-set", WRITE, GRANTS, ONE, zremrange, count, ERROR,             \
      .first_key = RW | DELETE)                                                                    \
    X("zremrangebyscore", 4, "sorted-set", WRITE, GRANTS, ONE, zremrange, count, ERROR,            \
      .variant = BY_SCORE, .first_key = RW | DELETE)                                               \
    X("zrevrange", -4, "sorted-set", READONLY, GRANTS, ONE, zrange, zrange, ERROR,                 \
      .variant = REVERSE)                                                                          \
    X("zrevrangebylex", -4, "sorted-set", READONLY, GRANTS, ONE, zrange, zrange, ERROR,            \
      .variant = REVERSE | BY_LEX)                                                                 \
    X("zrevrangebyscore", -4, "sorted-set", READONLY, GRANTS, ONE, zrange, zrange, ERROR,          \
      .variant = REVERSE | BY_SCORE)                                                               \
    X("zrevrank", -3, "sorted-set", READONLY | FAST, GRANTS, ONE, zrank, zrank, RENDER,            \
      .variant = REVERSE)                                                                          \
    X("zscan", -3, "sorted-set", READONLY, GRANTS, ONE, zscan, zscan, ERROR, .variant = OF_ZSET,   \
      .traits = WALKS)                                                                             \
    X("zscore", 3, "sorted-set", READONLY | FAST, GRANTS, ONE, zscore, zscore, ERROR)              \
    X("zunion", -3, "sorted-set", READONLY | MOVABLEKEYS,                                          \
      GRANTS, COUNTED, zcombine, zcombine, ERROR, .variant = UNION)                                \
    X("zunionstore", -4, "sorted-set", STORE, GRANTS, ONE_AND_COUNTED, zcombine, zcombine, ERROR,  \
      .variant = UNION, .first_key = REPLACES, .other_keys = READS)
/* clang-format on */

#endif
