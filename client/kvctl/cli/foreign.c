#include "client/kvctl/cli/foreign.h"

#include <string.h>
#include <strings.h>

#define COUNT_OF(array) (sizeof(array) / sizeof(array)[0])

/* ---------------------------------------------------------------- aliases */

static const struct kvctl_alias aliases[] = {
    {"set", "put", NULL},
    {"setnx", "put", KVCTL_OPTIONS(KVCTL_IF_ABSENT)},
    {"msetnx", "mset", KVCTL_OPTIONS(KVCTL_NX)},
    {"substr", "getrange", NULL},
    {"hmset", "hset", NULL},
    {"hsetnx", "hset", KVCTL_OPTIONS(KVCTL_NX)},
    {"lpushx", "lpush", KVCTL_OPTIONS(KVCTL_XX)},
    {"rpushx", "rpush", KVCTL_OPTIONS(KVCTL_XX)},
    {"zrevrank", "zrank", KVCTL_OPTIONS(KVCTL_REV)},
    {"zrevrange", "zrange", KVCTL_OPTIONS(KVCTL_REV)},
    {"zrangebyscore", "zrange", KVCTL_OPTIONS(KVCTL_BY_SCORE)},
    {"zrevrangebyscore", "zrange", KVCTL_OPTIONS(KVCTL_BY_SCORE, KVCTL_REV)},
    {"zrangebylex", "zrange", KVCTL_OPTIONS(KVCTL_BY_LEX)},
    {"zrevrangebylex", "zrange", KVCTL_OPTIONS(KVCTL_BY_LEX, KVCTL_REV)},
    {"zremrangebyrank", "zremrange", NULL},
    {"zremrangebyscore", "zremrange", KVCTL_OPTIONS(KVCTL_BY_SCORE)},
    {"zremrangebylex", "zremrange", KVCTL_OPTIONS(KVCTL_BY_LEX)},
    {"rm", "del", NULL},
    {"delete", "del", NULL},
    {"unlink", "del", NULL},
    {"list", "ls", NULL},
    {"dbsize", "count", NULL},
    {"mv", "rename", NULL},
    {"renamenx", "rename", KVCTL_OPTIONS(KVCTL_NX)},
    {"cp", "copy", NULL},
    {"compaction", "compact", NULL},
    {"lease timetolive", "lease info", NULL},
    {"info", "status", NULL},
    {"endpoint status", "status", NULL},
    {"ping", "health", NULL},
    {"endpoint health", "health", NULL},
    {"move-leader", "leader transfer", NULL},
    {"user get", "user list", NULL},
    {"role get", "role list", NULL},
};

const struct kvctl_alias *kvctl_alias_at(size_t i)
{
    return i < COUNT_OF(aliases) ? &aliases[i] : NULL;
}

const struct kvctl_alias *kvctl_find_alias(const char *name)
{
    for (size_t i = 0; i < COUNT_OF(aliases); i++) {
        if (strcasecmp(aliases[i].name, name) == 0) {
            return &aliases[i];
        }
    }
    return NULL;
}

void kvctl_print_meaning(FILE *file, const struct kvctl_alias *alias)
{
    fputs(alias->command, file);
    for (size_t i = 0; i < kvctl_n_options; i++) {
        if (kvctl_options_have(alias->flags, i)) {
            fprintf(file, " --%s", kvctl_options[i].name);
        }
    }
}

/* ---------------------------------------------------------------- options without dashes */

/* `put` has none: in `put greeting do not get` the last word is a part of an unquoted value. */
static const struct keyword {
    const char *command;
    const char *word;
    enum kvctl_option_id option;
    int64_t unit; /* of the number that follows; 0: no number follows */
} keywords[] = {
    {"set", "nx", KVCTL_IF_ABSENT, 0},
    {"set", "xx", KVCTL_IF_PRESENT, 0},
    {"set", "get", KVCTL_PREV, 0},
    {"set", "keepttl", KVCTL_KEEP, 0},
    {"set", "ex", KVCTL_TTL, 1000},
    {"set", "px", KVCTL_TTL, 1},
    {"set", "exat", KVCTL_UNTIL, 1000},
    {"set", "pxat", KVCTL_UNTIL, 1},
    {"zrange", "withscores", KVCTL_SCORES, 0},
    {"zrange", "rev", KVCTL_REV, 0},
    {"zrange", "byscore", KVCTL_BY_SCORE, 0},
    {"zrange", "bylex", KVCTL_BY_LEX, 0},
    {"bitcount", "bit", KVCTL_IN_BITS, 0},
    {"bitpos", "bit", KVCTL_IN_BITS, 0},
    {"scan", "match", KVCTL_PATTERN, 0},
    {"scan", "count", KVCTL_COUNT, 1},
};

static const struct keyword *
find_keyword(const struct kvctl_args *args, const char *name, const char *word)
{
    for (size_t i = 0; i < COUNT_OF(keywords); i++) {
        const struct keyword *keyword = &keywords[i];

        if (strcasecmp(keyword->word, word) == 0 &&
            (strcasecmp(keyword->command, name) == 0 ||
             strcmp(keyword->command, args->command->name) == 0)) {
            return keyword;
        }
    }
    return NULL;
}

static bool take_value(struct kvctl_args *args, const struct keyword *keyword, const char *value)
{
    int64_t number = 0;

    if (!value ||
        (keyword->unit && !kvctl_parse_number(value, 1, INT64_MAX / keyword->unit, &number))) {
        return false;
    }
    args->strings[keyword->option] = value;
    args->numbers[keyword->option] = number * keyword->unit;
    return true;
}

void kvctl_take_keywords(struct kvctl_args *args, const char *name)
{
    const size_t max = kvctl_arity_of(args->command).max;
    struct kvctl_args taken;

    if (args->n_arguments <= max) {
        return;
    }
    taken = *args;
    for (size_t i = max; i < args->n_arguments; i++) {
        const struct keyword *keyword = find_keyword(args, name, args->arguments[i]);

        if (!keyword || taken.set[keyword->option]) {
            return;
        }
        taken.set[keyword->option] = true;
        if (kvctl_options[keyword->option].type != KVCTL_FLAG &&
            !take_value(&taken, keyword, args->arguments[++i])) {
            return;
        }
    }
    taken.n_arguments = max;
    taken.arguments[max] = NULL;
    *args = taken;
}

/* ---------------------------------------------------------------- hints */

struct hint {
    const char *name;
    const char *text;
};

#define DELETE_ALL "del --all deletes all keys"
#define TRANSACTION "txn runs commands as one transaction, with compares; see kvctl help txn"
#define BACKUP "each write is on disk before it is answered; snapshot save FILE makes a backup"
#define LOGIN "--user NAME logs in; the terminal asks for the password"
#define DATABASE "write kvctl --db N, also for a shell"
#define ENDPOINT "write --endpoints HOST:PORT"
#define JOIN "start the new node with kvd --join HOST:PORT"
#define LARGEST "usage shows the largest keys and prefixes"
#define RAW "write --output value"

static const struct hint command_hints[] = {
    {"flushall", DELETE_ALL},
    {"flushdb", DELETE_ALL},
    {"setex", "write put KEY VALUE --ttl 10s"},
    {"psetex", "write put KEY VALUE --ttl 500ms"},
    {"pexpire", "write expire KEY 500ms"},
    {"expireat", "write expire KEY --until MS, in milliseconds"},
    {"pexpireat", "write expire KEY --until MS"},
    {"pttl", "ttl KEY --output value prints milliseconds"},
    {"hvals", "write hgetall KEY --output value"},
    {"rpoplpush", "write lmove KEY TOKEY right left"},
    {"brpoplpush", "write blmove KEY TOKEY right left TIME"},
    {"sscan", "write smembers KEY --limit N, then add --cursor"},
    {"zscan", "write zrange KEY 0 -1 --scores"},
    {"xrevrange", "write xrange KEY MIN MAX --desc"},
    {"bitfield_ro", "bitfield is a read if all its actions are get"},
    {"georadius", "write geosearch KEY LONGITUDE LATITUDE --radius 5km"},
    {"georadiusbymember", "write geosearch KEY MEMBER --radius 5km"},
    {"geosearchstore", "write geosearch with --store TOKEY"},
    {"multi", TRANSACTION},
    {"exec", TRANSACTION},
    {"eval_ro", "write eval --read-only"},
    {"evalsha_ro", "write evalsha --read-only"},
    {"fcall_ro", "write fcall --read-only"},
    {"sort_ro", "sort is a read, unless --store is given"},
    {"select", DATABASE},
    {"move", "dump and restore copy a key, each with its own --db N"},
    {"monitor", "watch --all prints each change; top shows the load"},
    {"psubscribe", "write subscribe --pattern GLOB"},
    {"pubsub", "topics lists the topics"},
    {"memory",
     "size KEY prints the bytes of a key, usage the largest keys, status a node's memory"},
    {"save", BACKUP},
    {"bgsave", BACKUP},
    {"acl", "see the commands user, role, auth and whoami"},
    {"login", LOGIN},
    {"defrag", "kvd needs no defragmentation"},
    {"alarm", "status prints the warnings of the nodes; NO_SPACE ends when there is space again"},
    {"member add", JOIN},
    {"join", JOIN},
    {"start", "the program kvd runs a node; see kvd --help"},
    {"cluster status", "write status"},
    {"cluster info", "write status"},
    {"cluster health", "write health"},
    {"cluster nodes", "write member list"},
    {"unlock", "a lock is released when its kvctl lock ends"},
    {"snapshot restore", "kvd restore FILE --data-dir DIR makes a cluster of a backup"},
    {"snapshot status", "kvd inspect snapshot FILE checks a backup"},
    {"lease keep-alive", "lease keepalive ID renews a lease once"},
    {"auth enable", "write auth on; auth trial shows first what it would refuse"},
    {"auth disable", "write auth off"},
    {"user grant-role", "write user set NAME --role ROLE"},
    {"user revoke-role", "write user set NAME --remove-role ROLE"},
    {"role grant-permission", "write role grant NAME read|write|readwrite --prefix P"},
    {"role revoke-permission", "write role revoke NAME read|write|readwrite --prefix P"},
    {"completion", "the completions for bash, zsh and fish are installed with kvctl"},
};

static const struct hint option_hints[] = {
    {"-p", ENDPOINT},
    {"-u", ENDPOINT},
    {"--host", ENDPOINT},
    {"--port", ENDPOINT},
    {"-a", LOGIN},
    {"-n", DATABASE},
    {"-x", "the value - is standard input: put KEY -"},
    {"-v", "write --version"},
    {"--raw", RAW},
    {"--print-value-only", RAW},
    {"--scan", "write keys PATTERN"},
    {"--pipe", "write pipe, without dashes"},
    {"--bigkeys", LARGEST},
    {"--memkeys", LARGEST},
    {"--stat", "top shows the activity of the cluster"},
    {"--from-key", "write --from KEY"},
    {"--consistency", "reads are linearizable, unless --serializable is given"},
    {"--order", "keys are in ascending order, unless --desc is given"},
    {"--ignore-lease", "write --keep"},
    {"--cluster", "name each node in --endpoints; member list prints their addresses"},
};

static bool is_named(const char *name, const char *const *words, size_t n_words)
{
    const size_t size = strcspn(name, " ");

    if (strlen(words[0]) != size || strncasecmp(name, words[0], size) != 0) {
        return false;
    }
    return name[size] == '\0' || (n_words > 1 && strcasecmp(name + size + 1, words[1]) == 0);
}

const char *kvctl_command_hint(const char *const *words, size_t n_words, const char **ret_name)
{
    for (size_t i = 0; i < COUNT_OF(command_hints); i++) {
        if (is_named(command_hints[i].name, words, n_words)) {
            *ret_name = command_hints[i].name;
            return command_hints[i].text;
        }
    }
    return NULL;
}

const char *kvctl_option_hint(const char *word)
{
    const size_t size = strcspn(word, "=");

    for (size_t i = 0; i < COUNT_OF(option_hints); i++) {
        const char *name = option_hints[i].name;

        if (strlen(name) == size && memcmp(name, word, size) == 0) {
            return option_hints[i].text;
        }
    }
    return NULL;
}
