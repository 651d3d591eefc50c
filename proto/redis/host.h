/* What the clients of redis of one process share: who they are, cursors, settings
 * that redis has for a node. Any thread: the functions take the lock by themselves. */
#ifndef KV_FRONT_REDIS_HOST_H
#define KV_FRONT_REDIS_HOST_H

#include "common/budget.h"
#include "common/bytes.h"
#include "common/limits.h"
#include "common/list.h"
#include "common/names.h"
#include "common/text/prefixes.h"
#include "proto/keyspace.h"
#include "proto/needs.h"
#include "proto/redis/admin/commandlog.h"
#include "proto/redis/admin/stats.h"
#include "proto/redis/limits.h"
#include "proto/redis/redis.h"

#include <stdatomic.h>

struct kv_redis_call;
struct kv_redis_client;
struct kv_redis_map;
struct kv_redis_place;
struct kv_redis_user;

/* A member of the cluster, and its port for clients of redis. */
struct kv_redis_node {
    uint64_t id;
    char host[KV_PEER_ADDRESS_BYTES];
    int port, sentinel_port; /* 0: unknown */
    bool is_connected;
};

/* What INFO and its kin tell of the node; the rest is told by the clients themselves. */
struct kv_redis_facts {
    uint64_t uptime_ms;
    uint64_t keys;
    struct kv_keyspace_counts keyspace;
    uint64_t totals[KV_REDIS_TOTALS];
    uint64_t tracked_keys, tracked_items, tracked_prefixes;
    uint64_t log_bytes, snapshot_bytes, snapshots;
    uint64_t system_bytes; /* the memory of the host */
    uint64_t scripts, libraries, functions, script_bytes;
    uint64_t peak_bytes; /* the most of used_bytes */
    uint64_t data_bytes, used_bytes, data_limit_bytes, value_limit_bytes;
    struct kv_memory_report memory;
    uint64_t eviction_policy; /* the setting maxmemory-policy */
    bool lacks_policy;        /* the active version has no such setting */
    uint64_t keyspace_events; /* the setting */
    uint64_t commit_index;
    uint64_t max_connections;
    uint64_t system_cpu_us, user_cpu_us;
    unsigned voters;
    bool is_serving;
    bool is_cut_off; /* from a majority of the voters */
    uint64_t cluster_id;
    uint32_t shard;     /* its number; 0: it is none */
    uint64_t handovers; /* of that shard: rises whenever it gains or loses slots */
    bool lacks_map;     /* the node of a shard starts, and has not saved its last map */
    uint64_t leader_id; /* 0: unknown */
    struct kv_redis_node self;
    struct kv_redis_node others[KV_MEMBERS_MAX]; /* whose address is known */
    size_t n_others;
};

/* The socket and the buffers of a client, when its thread last counted them. */
struct kv_redis_usage {
    int fd;
    size_t input_bytes, input_free_bytes;
    size_t output_bytes; /* not sent yet */
    size_t output_room_bytes, output_peak_bytes;
    size_t queued_bytes; /* after MULTI */
    size_t total_bytes;
};

/* Places in walks through keys or elements, which clients know by a number (cursors.h). */
struct kv_redis_places {
    struct kv_names by_number, by_bytes;
    struct kv_dlist open, continued; /* the least recently used first */
    uint64_t n_made;
    size_t bytes;
};

/* A channel or pattern to which clients of this node have subscribed. */
struct kv_redis_topic {
    struct kv_name name; /* first */
    enum kv_redis_topic_kind kind;
    int64_t n_subscribers;
    struct kv_prefixed in_patterns;
    uint8_t text[];
};

/* An entry of ACL LOG. */
struct kv_redis_denial {
    uint64_t id, count;
    uint64_t first_ms, last_ms; /* Unix time */
    const char *reason;         /* auth, command, key or channel */
    bool in_multi;
    uint8_t object[KV_AUDIT_KEY_BYTES];
    size_t object_size;
    char user[KV_USER_NAME_BYTES_MAX + 1];
    uint64_t client_id, client_age_s;
    uint8_t database;
    char address[KV_REDIS_ADDRESS_BYTES];
    char client_name[KV_NAME_BYTES_MAX + 1];
};

enum { KV_REDIS_SETTINGS_MAX = 80 };

struct kv_redis_host {
    /* Given by who opens the port. */
    void *arg;
    void (*lock)(void *arg);
    void (*unlock)(void *arg);
    uint64_t (*unix_us)(void);
    uint64_t (*now_ns)(void); /* monotonic */
    void (*facts)(void *arg, struct kv_redis_facts *ret_facts);
    void (*wake)(void *arg);                  /* makes the threads look at their clients */
    bool (*random)(void *bytes, size_t size); /* fit for a secret; false: there are none */
    /* Asks for facts that are newer than the call. True: the call is partial, and asks again in its
     * next turn. NULL: the facts are always current. */
    bool (*awaits_facts)(struct kv_redis_call *call);
    /* Tells whether the call would meet a store above its limit. NULL: that is not known. */
    bool (*is_overfull)(const struct kv_redis_call *call);
    /* On the fiber of a large command: may validate its request, and refuse it. May be NULL. */
    void (*check_in_steps)(struct kv_redis_call *call);
    /* Checks the range of a setting of the cluster, as its request would. May be NULL. */
    int (*check_setting)(const struct kv_redis_call *call,
                         const char *name,
                         uint64_t value,
                         struct kv_error *ret_error);
    /* Returns the newest map (shards.h), until it is released. Used only on a shard. */
    struct kv_redis_map (*hold_map)(void *arg);
    void (*release_map)(const struct kv_redis_map *map);
    /* NULL: the clients have no sockets. */
    struct kv_redis_usage (*usage)(const struct kv_redis_client *client);
    /* On the client's thread: shows its present name and buffers to others. May be NULL. */
    void (*show)(struct kv_redis_client *client);
    /* REDIRECT to a client that this node lacks: gives the call a question for the member that
     * may have it, and returns the number of a tie to that client. 0: there can be none; a static
     * *ret_why may then continue the error. NULL: there are no other members. */
    uint64_t (*tie)(struct kv_redis_call *call, uint64_t target_id, const char **ret_why);
    void (*untie)(struct kv_redis_host *host, uint64_t number);
    /* For FUNCTION DUMP: removes the libraries that the servers of rdb-target would refuse, and
     * reports that. Returns how many stay. May be NULL. */
    size_t (*keep_portable)(struct kv_redis_host *host, struct kv_slice *libraries, size_t n);
    /* Answers SLOWLOG or COMMANDLOG. NULL, as are then the limits: there are no logs. */
    void (*use_log)(struct kv_redis_call *call, struct kv_redis_log_use use);
    struct kv_redis_log_limits logs[KV_REDIS_LOGS];
    /* Finds another user than that of a client, and borrows it for as long. */
    bool (*find_user)(const struct kv_redis_user *own, const char *name, struct kv_redis_user *ret);
    /* Whether the user's grants meet a need of keys or topics. */
    bool (*has_right)(const struct kv_redis_user *user, const struct kv_need *need);
    /* Gives the ranges of keys that the user may read, in order; each has an end or is FROM_KEY.
     * Borrows the bytes until the next call. False: there are no more. */
    bool (*readable_at)(const struct kv_redis_user *user, size_t i, Kv__KeyRange *ret_range);
    /* The host of scripts: its answers reach the state. It has its own cursors, and without memory
     * the process ends. */
    bool is_of_machine;
    uint64_t (*keep_place)(void *arg, const struct kv_redis_place *place);
    bool (*find_place)(void *arg, uint64_t number, struct kv_buf *to);
    bool has_peers;           /* the port takes calls with a question (peers.h) */
    bool has_sentinel;        /* the node has a Sentinel port */
    const char *cluster_name; /* may be NULL */
    uint64_t node_id;
    int port;
    uint32_t process_id;
    uint64_t run;                     /* random: of this start of the process */
    _Atomic int64_t tracked_keys_max; /* tracking-table-max-keys; 0: no limit */

    struct kv_dlist clients;                  /* all, the newest first */
    struct kv_redis_client *_Atomic monitors; /* those of MONITOR */
    size_t n_monitors;
    char master_names[KV_REDIS_MASTER_NAMES_MAX][KV_NAME_BYTES_MAX + 1]; /* a ring; "": free */
    uint64_t n_master_names;                                             /* ever */
    struct kv_names topics[KV_REDIS_KINDS];
    struct kv_prefixes patterns; /* those topics, by their literal start */
    struct kv_redis_places places;
    struct kv_redis_denial denials[KV_REDIS_DENIALS_MAX]; /* a ring */
    uint64_t first_denial, next_denial;
    uint32_t categories[KV_REDIS_COMMANDS_MAX]; /* of each row, a bit each; constant */
    _Atomic uint64_t reads_pause_ns;            /* CLIENT PAUSE holds them until then */
    _Atomic uint64_t writes_pause_ns;
    _Atomic int64_t trim_step; /* stream-node-max-entries */
    struct kv_redis_stats stats;
    char *settings[KV_REDIS_SETTINGS_MAX]; /* by their row in config.c; NULL: as it is at first */
};

/* The first fields are set, the others are 0. */
void kv_redis_host_init(struct kv_redis_host *host);
void kv_redis_host_deinit(struct kv_redis_host *host);

/* Counts a subscriber, until kv_redis_topic_remove(). Copies the name. NULL: no memory. */
struct kv_redis_topic *
kv_redis_topic_add(struct kv_redis_host *host, enum kv_redis_topic_kind kind, struct kv_slice name);
void kv_redis_topic_remove(struct kv_redis_host *host, struct kv_redis_topic *topic);

#endif
