/* A row of the table of commands (table.h), and the bits of its columns. Code asks a row what a
 * command does, and uses the name only in messages. */
#ifndef KV_PROTO_REDIS_ROW_H
#define KV_PROTO_REDIS_ROW_H

#include "proto/redis/redis.h"

/* clang-format off */
/* The flags of a command, in the order of COMMAND. */
#define KV_REDIS_FLAG_MAP(X)                                                                       \
    X(WRITE, "write") X(READONLY, "readonly") X(DENYOOM, "denyoom") X(ADMIN, "admin")              \
    X(PUBSUB, "pubsub") X(NOSCRIPT, "noscript") X(BLOCKING, "blocking") X(LOADING, "loading")      \
    X(STALE, "stale") X(SKIP_MONITOR, "skip_monitor") X(SKIP_SLOWLOG, "skip_slowlog")              \
    X(ASKING, "asking") X(FAST, "fast") X(NO_AUTH, "no_auth")                                      \
    X(NO_MANDATORY_KEYS, "no_mandatory_keys") X(NO_ASYNC_LOADING, "no_async_loading")              \
    X(NO_MULTI, "no_multi") X(MOVABLEKEYS, "movablekeys") X(ALLOW_BUSY, "allow_busy")

/* What a command does to a key, in the order of COMMAND GETKEYSANDFLAGS. */
#define KV_REDIS_KEY_FLAG_MAP(X)                                                                   \
    X(RO, "RO") X(RW, "RW") X(OW, "OW") X(RM, "RM") X(ACCESS, "access") X(UPDATE, "update")        \
    X(INSERT, "insert") X(DELETE, "delete") X(NOT_KEY, "not_key") X(VARIABLE, "variable_flags")

/* The categories of ACL rules, in the order of ACL CAT. */
#define KV_REDIS_CATEGORY_MAP(X)                                                                   \
    X(AT_KEYSPACE, "@keyspace") X(AT_READ, "@read") X(AT_WRITE, "@write") X(AT_SET, "@set")        \
    X(AT_SORTEDSET, "@sortedset") X(AT_LIST, "@list") X(AT_HASH, "@hash") X(AT_STRING, "@string")  \
    X(AT_BITMAP, "@bitmap") X(AT_HYPERLOGLOG, "@hyperloglog") X(AT_GEO, "@geo")                    \
    X(AT_STREAM, "@stream") X(AT_PUBSUB, "@pubsub") X(AT_ADMIN, "@admin") X(AT_FAST, "@fast")      \
    X(AT_SLOW, "@slow") X(AT_BLOCKING, "@blocking") X(AT_DANGEROUS, "@dangerous")                  \
    X(AT_CONNECTION, "@connection") X(AT_TRANSACTION, "@transaction")                              \
    X(AT_SCRIPTING, "@scripting") X(AT_JSON, "@json")

/* How a command differs from the others that share its functions. */
#define KV_REDIS_VARIANT_MAP(X)                                                                    \
    X(RIGHT)           /* at the right end of a list */                                            \
    X(REVERSE)         /* the greatest or the newest first */                                      \
    X(IF_PRESENT)      /* only if the key exists */                                                \
    X(IF_ABSENT)       /* only if the target does not exist */                                     \
    X(IN_MS)           /* its time is in milliseconds, not in seconds */                           \
    X(UNIX_TIME)       /* its time is a Unix time, not a duration */                               \
    X(PERSISTS)        /* it removes an expiry */                                                  \
    X(DECREMENTS)      /* it subtracts its number */                                               \
    X(INCREMENTS)      /* it adds to a score */                                                    \
    X(CREATES)         /* it makes a group or a library */                                         \
    X(SETS)            /* it sets fields, or the position of a group */                            \
    X(DELETES)         /* it deletes fields, a group or a consumer */                              \
    X(OF_HASH)                                                                                     \
    X(OF_ZSET)                                                                                     \
    X(OF_GROUP)        /* of the groups of a stream */                                             \
    X(OF_CONSUMERS)                                                                                \
    X(BY_SCORE)        /* its bounds are scores, not ranks */                                      \
    X(BY_LEX)          /* its bounds are names */                                                  \
    X(ANY_ORDER)       /* its options choose the bounds and the direction */                       \
    X(BY_MEMBER)       /* its center is a member */                                                \
    X(UNION)           /* without this and the next bit: a difference */                           \
    X(INTERSECTION)                                                                                \
    X(COUNTS)          /* it answers a count */                                                    \
    X(ENCODING)                                                                                    \
    X(FREQUENCY)                                                                                   \
    X(FUNCTION)        /* it calls a function, not a script */                                     \
    X(WITH_TEXT)       /* it needs the text of the libraries */                                    \
    X(PATTERNS)        /* its names are patterns */                                                \
    X(SHARDED)         /* its names are channels of sharded pub/sub */                             \
    X(ALL_DATABASES)                                                                               \
    X(ENDS)            /* it ends subscriptions */

/* What connections, transactions, shards and scripts must know of a command. */
#define KV_REDIS_TRAIT_MAP(X)                                                                      \
    X(RUNS_IN_MULTI)   /* MULTI does not queue it */                                               \
    X(RUNS_SUBSCRIBED) /* a subscriber of protocol 2 may send it */                                \
    X(RUNS_ALONE)      /* it joins no group of a pipeline */                                       \
    X(RUNS_QUEUE)      /* it runs the commands that MULTI has queued */                            \
    X(CHANGES_TOPICS)  /* it begins or ends subscriptions */                                       \
    X(PUBLISHES)                                                                                   \
    X(RUNS_SCRIPT)                                                                                 \
    X(IN_SCRIPTS)      /* scripts may call it, though it needs no grants */                        \
    X(PAUSES_AS_WRITE) /* CLIENT PAUSE WRITE holds it, though it has no flag write */              \
    X(LOGS_IN)                                                                                     \
    X(GREETS)          /* it logs in if it has the option AUTH */                                  \
    X(HAS_PASSWORD)    /* MULTI does not keep its words */                                         \
    X(EXPANDS)         /* its request may be much larger than its words */                         \
    X(COVERS_KEYS)     /* it needs all keys of a database at once */                               \
    X(LEAVES_DATABASE) /* it moves keys to another database */                                     \
    X(SELECTS)         /* it changes the connection's database */                                  \
    X(LISTS_SLOT)      /* it counts or lists the keys of a slot */                                 \
    X(AWAITS_REPLICAS)                                                                             \
    X(TRANSFERS_RDB)   /* redis-cli --rdb sends it */                                              \
    X(WALKS)           /* its first word after a key is a cursor */                                \
    X(IN_BACKGROUND)   /* it answers at its deadline, and goes on */
/* clang-format on */

/* Each name of a map is a bit: KV_REDIS_FLAG_WRITE, KV_REDIS_KEY_RO, KV_REDIS_AT_READ,
 * KV_REDIS_IF_PRESENT. */
#define KV_REDIS_INDEX(name, ...) KV_REDIS_INDEX_OF_##name,
#define KV_REDIS_FLAG(name, text) KV_REDIS_FLAG_##name = 1 << KV_REDIS_INDEX_OF_##name,
#define KV_REDIS_KEY_FLAG(name, text) KV_REDIS_KEY_##name = 1 << KV_REDIS_INDEX_OF_##name,
#define KV_REDIS_BIT(name, ...) KV_REDIS_##name = 1 << KV_REDIS_INDEX_OF_##name,
enum { KV_REDIS_FLAG_MAP(KV_REDIS_INDEX) };
enum { KV_REDIS_KEY_FLAG_MAP(KV_REDIS_INDEX) };
enum { KV_REDIS_CATEGORY_MAP(KV_REDIS_INDEX) KV_REDIS_CATEGORIES };
enum { KV_REDIS_VARIANT_MAP(KV_REDIS_INDEX) };
enum { KV_REDIS_TRAIT_MAP(KV_REDIS_INDEX) };
enum kv_redis_flag { KV_REDIS_FLAG_MAP(KV_REDIS_FLAG) };
enum kv_redis_key_flag { KV_REDIS_KEY_FLAG_MAP(KV_REDIS_KEY_FLAG) };
enum kv_redis_category { KV_REDIS_CATEGORY_MAP(KV_REDIS_BIT) };
enum kv_redis_variant { KV_REDIS_VARIANT_MAP(KV_REDIS_BIT) };
enum kv_redis_trait { KV_REDIS_TRAIT_MAP(KV_REDIS_BIT) };
#undef KV_REDIS_INDEX
#undef KV_REDIS_FLAG
#undef KV_REDIS_KEY_FLAG
#undef KV_REDIS_BIT

enum {
    KV_REDIS_KEY_READS = KV_REDIS_KEY_RO | KV_REDIS_KEY_ACCESS,
    KV_REDIS_KEY_CHANGES = KV_REDIS_KEY_RW | KV_REDIS_KEY_ACCESS | KV_REDIS_KEY_UPDATE,
};

/* Which words are keys. */
enum kv_redis_keys {
    KV_REDIS_KEYS_NONE,
    KV_REDIS_KEYS_ONE,             /* the first, behind the name or its second part */
    KV_REDIS_KEYS_TWO,             /* the first and the second */
    KV_REDIS_KEYS_ALL,             /* from the first to the last */
    KV_REDIS_KEYS_FROM_SECOND,     /* from the second to the last */
    KV_REDIS_KEYS_PAIRS,           /* every other one, from the first on */
    KV_REDIS_KEYS_TRIPLES,         /* every third one */
    KV_REDIS_KEYS_BEFORE_LAST,     /* all but the last */
    KV_REDIS_KEYS_ONE_AND_STORE,   /* the first, and the one after the last STORE or STOREDIST */
    KV_REDIS_KEYS_COUNTED,         /* the first is their number */
    KV_REDIS_KEYS_COUNTED_PAIRS,   /* the same, and a value follows each key */
    KV_REDIS_KEYS_COUNTED_SECOND,  /* the second is their number */
    KV_REDIS_KEYS_ONE_AND_COUNTED, /* the first, and those behind their number, the second */
    KV_REDIS_KEYS_STREAMS,         /* the first half of the words after STREAMS */
};

/* What a user needs for a command, beside the user's own rules (rules.c). */
enum kv_redis_needs {
    KV_REDIS_NEEDS_NOTHING, /* not even a login; no rule takes the command away */
    KV_REDIS_NEEDS_LOGIN,   /* the answer tells nothing of keys or of other clients */
    KV_REDIS_NEEDS_GRANTS,  /* a login, and the rights that the machine checks for its request */
    KV_REDIS_NEEDS_OPERATE, /* it shows or changes other clients, or the node */
    KV_REDIS_NEEDS_ROOT,    /* it shows or changes users, or shows the words of other clients */
};

/* The answer to NOT_FOUND, EXISTS and CONDITION_FAILED, the codes that tell of the data; of
 * commands that wait also to DEADLINE, when the machine has waited for as long as it should. */
enum kv_redis_otherwise {
    KV_REDIS_ERROR, /* the one of the code */
    KV_REDIS_NIL,
    KV_REDIS_NIL_ARRAY,
    KV_REDIS_ZERO,
    KV_REDIS_MINUS_TWO,
    KV_REDIS_NO_SUCH_KEY,
    KV_REDIS_NO_SUCH_INDEX, /* OUT_OF_BOUNDS tells of the data, too */
    KV_REDIS_RENDER,        /* `render` is called for them, too */
};

struct kv_redis_command {
    const char *name;
    const char *group;
    int arity;
    uint32_t flags;
    uint32_t variant;
    uint32_t traits;
    enum kv_redis_needs needs;
    enum kv_redis_keys keys;
    enum kv_redis_otherwise otherwise;
    /* Key flags. 0: the command reads its first key if it has the flag readonly, and otherwise
     * changes it; it uses the other keys as the first one. */
    uint16_t first_key, other_keys;
    /* Categories beside, and in spite of, those of its group and its flags. */
    uint32_t also_in, not_in;
    /* The machine versions from which scripts know it, and may call it; 0: all versions. */
    uint8_t since, called_since;
    uint8_t operation; /* of JsonRead or JsonEdit */
    void (*translate)(struct kv_redis_call *call);
    void (*render)(const struct kv_redis_call *call,
                   const Kv__Reply *reply,
                   struct kv_redis_out *out);
};

/* Each of these tells whether the row has one of the bits. */
static inline bool kv_redis_has_flag(const struct kv_redis_command *command,
                                     enum kv_redis_flag flags)
{
    return (command->flags & flags) != 0;
}

static inline bool kv_redis_has_trait(const struct kv_redis_command *command,
                                      enum kv_redis_trait traits)
{
    return (command->traits & traits) != 0;
}

static inline bool kv_redis_is_variant(const struct kv_redis_call *call,
                                       enum kv_redis_variant variants)
{
    return (call->command->variant & variants) != 0;
}

/* --- table.c --- */

/* Finds a row by its name, in either case of its letters. NULL: there is no such command. */
const struct kv_redis_command *kv_redis_command_find(struct kv_slice name);
/* Returns the rows in the order of their names; NULL: there are no more. */
const struct kv_redis_command *kv_redis_command_at(size_t row);
size_t kv_redis_command_row(const struct kv_redis_command *command);
/* Tells whether the command is a group of others: "client info" has the row "client|info". */
bool kv_redis_has_parts(const struct kv_redis_command *command);
/* Tells whether `part` is one of these. */
bool kv_redis_is_part_of(const struct kv_redis_command *part,
                         const struct kv_redis_command *command);
/* Tells whether the word is this one, in either case; `name` is in small letters. */
bool kv_redis_word_is(struct kv_slice word, const char *name);

#endif
