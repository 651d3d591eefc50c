/* Inside kvctl: import from redis, from an RDB file and from etcd (docs/guide/migration.md).
 *
 * A source reads keys and gives them to the target (move_target.c), which writes them in rounds.
 * An import keeps its first error, and after it the functions do nothing. */
#ifndef KV_KVCTL_MOVE_H
#define KV_KVCTL_MOVE_H

#include "client/kvctl/cli/progress.h"
#include "client/kvctl/migrate/move_journal.h"
#include "client/kvctl/migrate/move_link.h"
#include "proto/redis/rdb/rdb.h"

/* Of a pass, or of the time in which a source is followed. */
struct kvctl_move_counts {
    uint64_t keys; /* that the source has given */
    uint64_t created, changed, deleted;
    uint64_t expired;
    uint64_t refused; /* keys, libraries and the data of modules */
    uint64_t kept;    /* gone from the source, but another client has changed them */
    uint64_t libraries;
    uint64_t foreign; /* in the cluster before the pass, and not in the journal */
};

/* The key whose value is being decoded. */
struct kvctl_move_key {
    uint8_t bytes[KV_LONG_KEY_BYTES_MAX];
    size_t size;
    uint64_t digest;
    uint64_t until_ms; /* Unix time; 0: it does not expire */
    int64_t revision;  /* as in the journal */
    uint64_t n_pieces;
    bool was_imported;
    bool has_expiring_fields;
    bool is_refused;
};

struct kvctl_move_source;
struct kvctl_move_write;

struct kvctl_move {
    struct kvctl *kvctl;
    struct kvctl_origin origin;
    const struct kvctl_move_source *source; /* NULL: a file */
    struct kv_range_spec range;             /* in which all keys of the import lie */
    struct kvctl_journal *journal;          /* NULL: the source is a file */
    struct kvctl_progress progress;
    struct kvctl_move_counts counts;
    uint64_t n_to_name; /* differences that may still be printed */
    struct kv_error error;
    bool is_source_lost; /* the error is one that a new connection may mend */
    bool needs_pass;     /* changes were missed, or the pass has to begin again */
    size_t page_keys;    /* to read at a time */
    size_t page_keys_max;
    bool has_warned_of_version;

    uint64_t cluster_id;
    uint64_t machine_version; /* of the cluster, when the import began */
    bool is_open;             /* the cluster needs no login */
    struct kvctl_batch *batch;
    struct kv_arena arena; /* of the round */
    struct kvctl_move_write *first, *last;
    size_t n_writes;
    struct kvctl_move_key key;
    struct kv_rdb_sink sink; /* takes the value of that key */
};

static inline bool kvctl_move_goes_on(const struct kvctl_move *move)
{
    return move->error.status == 0 && !kvctl_interrupted();
}

/* --- move.c --- */

/* A server. Its functions leave their errors in the import. */
struct kvctl_move_source {
    /* Connects. With --follow it sees to it that no change from now on is missed. */
    void (*connect)(void *arg);
    /* Gives all keys to the target. */
    void (*copy)(void *arg);
    /* Waits a moment for changes, and gives them to the target. */
    void (*follow)(void *arg);
    /* Shows the server that the connection is in use, while the target works. May be NULL. */
    void (*keep_alive)(void *arg);
    void (*disconnect)(void *arg);
    void *arg;
};
/* Makes a pass, and with --follow goes on until a signal comes. */
void kvctl_move_mirror(struct kvctl_move *move, const struct kvctl_move_source *source);
/* Keeps the error of a function of the source, unless status is 0. Returns whether it is 0. */
bool kvctl_move_check(struct kvctl_move *move, int status, const struct kv_error *error);
/* Prints a line to standard error. */
void kvctl_move_warn(struct kvctl_move *move, const char *format, ...) KV_PRINTF(2, 3);
/* Reports that the source was written during the pass, unless the import follows it. */
void kvctl_move_warn_of_writers(struct kvctl_move *move);
/* Reports, once, that an RDB version is newer than the known ones. */
void kvctl_move_warn_of_version(struct kvctl_move *move, unsigned version);
/* Adapts page_keys to the size of the last page. */
void kvctl_move_adapt_page(struct kvctl_move *move, size_t n_keys, uint64_t size_bytes);

/* --- move_target.c --- */

void kvctl_move_open_target(struct kvctl_move *move);
void kvctl_move_close_target(struct kvctl_move *move);
/* Sends one request at once. The caller frees the reply. */
int kvctl_move_ask(struct kvctl_move *move,
                   const Kv__Request *request,
                   Kv__Reply **ret_reply,
                   struct kv_error *ret_error) KV_MUST_CHECK;
/* Begins a key of the source; `digest` stands for its value and expiry. False: the cluster has it
 * already, or cannot hold its name. True: move->sink or a function below is to get the value. */
bool kvctl_move_begin_key(struct kvctl_move *move,
                          struct kv_slice key,
                          uint64_t digest,
                          uint64_t until_ms);
/* Writes a string, which may belong to a lease. If the lease has expired, another pass is needed.
 */
void kvctl_move_put(struct kvctl_move *move, struct kv_slice value, int64_t lease_id);
/* Writes a JSON document, or refuses the key. */
void kvctl_move_put_document(struct kvctl_move *move, struct kv_slice text);
/* Names and counts the key that was begun, and deletes what the import has written of it. */
void kvctl_move_refuse_key(struct kvctl_move *move, const char *why);
/* Names and counts something else. */
void kvctl_move_refuse(struct kvctl_move *move,
                       const char *what,
                       struct kv_slice name,
                       const char *why);
/* Deletes a key, if it is as the import has written it. */
void kvctl_move_delete(struct kvctl_move *move, struct kv_slice key);
void kvctl_move_library(struct kvctl_move *move, struct kv_slice code);
/* Sends the writes that wait, and takes their replies. */
void kvctl_move_flush(struct kvctl_move *move);
/* Finds out which keys of the import are in the cluster as they were written. */
void kvctl_move_begin_pass(struct kvctl_move *move);
/* Deletes the keys of the import that the source has not given. */
void kvctl_move_end_pass(struct kvctl_move *move);

/* --- move_keys.c: the names of redis --- */

/* Tells whether --match selects a key. */
bool kvctl_move_selects(const struct kvctl_move *move, struct kv_slice name);
/* As kvctl_move_begin_key() and kvctl_move_delete(), for the key of a database. */
bool kvctl_move_begin_redis_key(struct kvctl_move *move,
                                const struct kv_rdb_key *key,
                                uint64_t digest);
void kvctl_move_delete_redis_key(struct kvctl_move *move, const struct kv_rdb_key *key);
/* Prints a key of the cluster as a user of redis knows it. */
void kvctl_move_print_key(FILE *file, struct kv_slice key);

/* --- the sources --- */
void kvctl_move_from_rdb(struct kvctl_move *move, const char *path);
void kvctl_move_from_redis(struct kvctl_move *move);
void kvctl_move_from_etcd(struct kvctl_move *move);

#endif
