/* What each command does to its keys. Proxies route and authorize by these flags of Redis. */
#include "proto/redis/command.h"

#include <stdio.h>
#include <string.h>

#define READS "RO access"
#define CHANGES "RW access update"
#define TAKES "RW access delete"
#define REPLACES "OW update"

/* An unlisted command READS if it has the flag readonly, and otherwise CHANGES. */
static const struct {
    const char *first, *others; /* others NULL: as the first key */
    const char *names;          /* each between spaces */
} uses[] = {
    {"RO",
     NULL,
     " exists hexists hlen hstrlen llen memory|usage object|encoding object|freq "
     "object|idletime object|refcount scard sismember strlen touch type watch xlen zcard "},
    {READS, REPLACES, " copy georadius georadiusbymember sort "},
    {READS, NULL, " xreadgroup "},
    {"RW access", NULL, " pfcount "},
    {"RW access insert", READS, " pfmerge "},
    {"RW insert",
     NULL,
     " append hsetnx linsert lpush lpushx pfadd rpush rpushx sadd xgroup|create "
     "xgroup|createconsumer "},
    {"RW update",
     NULL,
     " expire expireat geoadd hexpire hexpireat hmset hpersist hpexpire hpexpireat hset "
     "hsetex lset persist pexpire pexpireat setrange xack xadd xclaim xgroup|setid xsetid "
     "zadd "},
    {"RW delete",
     NULL,
     " hdel lrem ltrim srem xautoclaim xdel xdelex xgroup|delconsumer xgroup|destroy "
     "xtrim zrem zremrangebylex zremrangebyrank zremrangebyscore "},
    {"RW update delete", NULL, " xackdel "},
    {TAKES,
     NULL,
     " blmpop blpop brpop bzmpop bzpopmax bzpopmin getdel hgetdel lmpop lpop rpop spop zmpop "
     "zpopmax zpopmin "},
    {TAKES, "RW insert", " blmove brpoplpush lmove rpoplpush smove "},
    {TAKES, REPLACES, " rename "},
    {TAKES, "OW insert", " renamenx "},
    {REPLACES, NULL, " mset msetex psetex restore restore-asking set setex "},
    {REPLACES,
     READS,
     " bitop geosearchstore sdiffstore sinterstore sunionstore zdiffstore zinterstore "
     "zrangestore zunionstore "},
    {"OW insert", NULL, " msetnx setnx "},
    {"RM delete", NULL, " del delex delifeq unlink "},
    {"not_key", NULL, " spublish ssubscribe sunsubscribe "},
};

/* The options follow the words that the command must have. */
static bool has_option(const struct kv_redis_call *call,
                       const struct kv_redis_command *command,
                       const char *option)
{
    for (uint32_t i = 2 + (uint32_t)-command->arity; i < call->n_words; i++) {
        if (kv_redis_is(call, i, option)) {
            return true;
        }
    }
    return false;
}

const char *kv_redis_key_flags(const struct kv_redis_call *call,
                               const struct kv_redis_command *command,
                               bool is_first)
{
    char name[32];

    if (command->translate == kv_redis_translate_set && has_option(call, command, "get")) {
        return CHANGES;
    }
    if (command->translate == kv_redis_translate_bitfield && !has_option(call, command, "set") &&
        !has_option(call, command, "incrby")) {
        return READS;
    }
    if (command->translate == kv_redis_translate_delex && call->n_words > 4) {
        return "RW delete"; /* a condition reads the value */
    }
    (void)snprintf(name, sizeof name, " %s ", command->name);
    for (size_t i = 0; i < sizeof uses / sizeof uses[0]; i++) {
        if (strstr(uses[i].names, name)) {
            return is_first || !uses[i].others ? uses[i].first : uses[i].others;
        }
    }
    return kv_redis_has_flag(command, "readonly") ? READS : CHANGES;
}
