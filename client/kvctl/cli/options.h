/* Inside kvctl: the options. Each has an id here, and a row in a file of options/. */
#ifndef KV_KVCTL_OPTIONS_H
#define KV_KVCTL_OPTIONS_H

#include <stdbool.h>
#include <stddef.h>

enum kvctl_option_id {
    KVCTL_ENDPOINTS,
    KVCTL_OUTPUT,
    KVCTL_TIMEOUT,
    KVCTL_SERIALIZABLE,
    KVCTL_HELP,
    KVCTL_TLS,
    KVCTL_CA,
    KVCTL_CERT,
    KVCTL_KEY,
    KVCTL_SERVER_NAME,
    KVCTL_USER,
    KVCTL_PASSWORD_FILE,
    KVCTL_LOCAL_DIR,
    KVCTL_SHARD,
    KVCTL_DB,
    KVCTL_IF_ABSENT,
    KVCTL_IF_PRESENT,
    KVCTL_IF_REV,
    KVCTL_IF_VALUE,
    KVCTL_PREV,
    KVCTL_AT,
    KVCTL_PREFIX,
    KVCTL_FROM,
    KVCTL_TO,
    KVCTL_ALL,
    KVCTL_LIMIT,
    KVCTL_KEYS_ONLY,
    KVCTL_COUNT_ONLY,
    KVCTL_DESC,
    KVCTL_SORT,
    KVCTL_ATOMIC,
    KVCTL_MIN,
    KVCTL_MAX,
    KVCTL_INITIAL,
    KVCTL_CURSOR,
    KVCTL_NX,
    KVCTL_XX,
    KVCTL_GT,
    KVCTL_LT,
    KVCTL_INCR,
    KVCTL_CH,
    KVCTL_REV,
    KVCTL_BY_SCORE,
    KVCTL_BY_LEX,
    KVCTL_SCORES,
    KVCTL_OFFSET,
    KVCTL_WEIGHTS,
    KVCTL_AGGREGATE,
    KVCTL_RATE,
    KVCTL_BURST,
    KVCTL_PERMITS,
    KVCTL_START_REVISION,
    KVCTL_FROM_REVISION,
    KVCTL_TO_REVISION,
    KVCTL_NOTATION,
    KVCTL_LISTS,
    KVCTL_NULLS,
    KVCTL_INTO,
    KVCTL_DRY_RUN,
    KVCTL_DIFF,
    KVCTL_DELETE_MISSING,
    KVCTL_YES,
    KVCTL_BACK_TO,
    KVCTL_KEEP_TTL,
    KVCTL_WATCH,
    KVCTL_EXEC,
    KVCTL_CHECK,
    KVCTL_ONCE,
    KVCTL_ON_CHANGE,
    KVCTL_DEBOUNCE,
    KVCTL_CACHE,
    KVCTL_GRACE,
    KVCTL_RESTART_ON_EXIT,
    /* time, streams, coordination */
    KVCTL_TTL,
    KVCTL_LEASE,
    KVCTL_KEEP,
    KVCTL_ID,
    KVCTL_IS_PREFIX,
    KVCTL_KINDS,
    KVCTL_LINES,
    KVCTL_COUNT,
    KVCTL_PATTERN,
    KVCTL_LAST,
    KVCTL_TRY,
    KVCTL_SHARED,
    KVCTL_OBSERVE,
    KVCTL_FOR,
    KVCTL_INTERVAL,
    KVCTL_HOLD,
    KVCTL_RESUME,
    KVCTL_WITHOUT,
    KVCTL_VOTERS,
    KVCTL_REMOVED,
    /* backups */
    KVCTL_KEEP_SETS,
    KVCTL_NO_HISTORY,
    KVCTL_NO_REPORT,
    KVCTL_STANDBY,
    KVCTL_AS_LINES,
    KVCTL_MOVE,
    /* transactions */
    KVCTL_EACH_ALONE,
    KVCTL_REPLY_LIMIT,
    KVCTL_FLAGS,
    KVCTL_ONLY_STRING,
    /* of single commands */
    KVCTL_UNTIL,
    KVCTL_REPEATS,
    KVCTL_STORE,
    KVCTL_WITH_SETS,
    KVCTL_VERSION,
    KVCTL_SEARCH,
    KVCTL_ALL_COMMANDS,
    KVCTL_ALL_SETTINGS,
    KVCTL_WRITES,
    /* certificates */
    KVCTL_DIR,
    KVCTL_DAYS,
    KVCTL_NODE_ID,
    /* users, roles and quotas */
    KVCTL_NEW_PASSWORD_FILE,
    KVCTL_NO_PASSWORD,
    KVCTL_CERTIFICATE,
    KVCTL_NO_CERTIFICATE,
    KVCTL_ENABLE,
    KVCTL_DISABLE,
    KVCTL_ROLE,
    KVCTL_REMOVE_ROLE,
    KVCTL_CLEAR_ROLES,
    KVCTL_CLEAR_GRANTS,
    KVCTL_TOPICS,
    KVCTL_OPERATE,
    KVCTL_NO_OPERATE,
    KVCTL_AUDIT,
    KVCTL_NO_AUDIT,
    KVCTL_MOST_KEYS,
    KVCTL_MOST_BYTES,
    KVCTL_MOST_LEASED_KEYS,
    KVCTL_REQUESTS_PER_S,
    KVCTL_BYTES_PER_S,
    KVCTL_MOST_LEASES,
    KVCTL_MOST_WATCHES,
    KVCTL_MOST_WORK,
    KVCTL_WORK_PER_S,
    KVCTL_RESET,
    KVCTL_ADD,
    KVCTL_REMOVE,
    KVCTL_PRUNE,
    KVCTL_PRINT,
    /* stream keys, sorting, scripts, bitmaps and geospatial indexes */
    KVCTL_MAXLEN,
    KVCTL_MIN_ID,
    KVCTL_AFTER,
    KVCTL_BLOCK,
    KVCTL_FOLLOW,
    KVCTL_NO_ACK,
    KVCTL_PENDING,
    KVCTL_IDLE,
    KVCTL_CONSUMER,
    KVCTL_CREATE_STREAM,
    KVCTL_BY,
    KVCTL_ALPHA,
    KVCTL_READ_ONLY,
    KVCTL_WITH_CODE,
    KVCTL_REPLACE,
    KVCTL_IN_BITS,
    KVCTL_RADIUS,
    KVCTL_BOX,
    KVCTL_ANY,
    KVCTL_DISTANCES,
    /* import from redis and etcd */
    KVCTL_FROM_REDIS,
    KVCTL_FROM_RDB,
    KVCTL_FROM_ETCD,
    KVCTL_MATCH,
    KVCTL_KEEP_FOLLOWING,
    KVCTL_ENABLE_NOTIFICATIONS,
    KVCTL_RAISE_REVISION,
    KVCTL_JOURNAL,
    KVCTL_SOURCE_USER,
    KVCTL_SOURCE_PASSWORD_FILE,
    KVCTL_SOURCE_TLS,
    KVCTL_SOURCE_CA,
    KVCTL_SOURCE_CERT,
    KVCTL_SOURCE_KEY,
    KVCTL_SOURCE_SERVER_NAME,
    /* shards */
    KVCTL_HOME,
    KVCTL_WEIGHT,
    KVCTL_TO_SHARD,
    KVCTL_LINK,
    KVCTL_RETRY_GRACE,
    KVCTL_GIVE,
    KVCTL_FROM_BACKUP,
    KVCTL_FROM_SHARD,
    /* clients, slow requests and hot keys */
    KVCTL_NODE,
    KVCTL_CLIENT_ID,
    KVCTL_PROTOCOL,
    KVCTL_OF_USER,
    KVCTL_ADDRESS,
    KVCTL_NAME,
    KVCTL_GROUP_BY,
    KVCTL_ORDER,
    KVCTL_SINCE,
    KVCTL_KILL,
    KVCTL_THRESHOLD,
    KVCTL_N_OPTIONS,
};

enum kvctl_option_type {
    KVCTL_FLAG,
    KVCTL_STRING,
    KVCTL_NUMBER,   /* 0..2^63-1 */
    KVCTL_INTEGER,  /* -2^63..2^63-1 */
    KVCTL_DURATION, /* of kv_parse_time; kept in ms */
    KVCTL_LIFETIME, /* the same for a TTL, which only the cluster bounds */
    KVCTL_PAST,     /* a revision, or a time (past.c) */
    KVCTL_FORMAT,   /* text json value table */
    KVCTL_SIZE,     /* of kv_parse_size, or a number; kept in bytes */
    KVCTL_NAMES,    /* with commas; may be given several times */
    KVCTL_STRINGS,  /* may be given several times; a comma is a part of the text */
};

struct kvctl_option {
    enum kvctl_option_id id;
    const char *name;  /* without dashes */
    const char *alias; /* other names, separated by spaces; NULL */
    char letter;       /* 0: none */
    enum kvctl_option_type type;
    const char *argument; /* how help names it */
    const char *help;
};

extern const struct kvctl_option kvctl_options[];
extern const size_t kvctl_n_options;

/* A list of options, for a row. KVCTL_N_OPTIONS ends it. */
#define KVCTL_OPTIONS(...) ((const enum kvctl_option_id[]){__VA_ARGS__, KVCTL_N_OPTIONS})
/* The options that select a range of keys, as a part of such a list. */
#define KVCTL_RANGE_OPTIONS KVCTL_PREFIX, KVCTL_FROM, KVCTL_TO, KVCTL_ALL
/* The options that say which node kvctl connects to, how, and as which user. */
extern const enum kvctl_option_id *const kvctl_connection_options;
/* Tells whether the list has the option. NULL is the empty list. */
bool kvctl_options_have(const enum kvctl_option_id *list, size_t id);
/* Tells whether every command has the option. */
bool kvctl_is_global_option(size_t id);

#endif
