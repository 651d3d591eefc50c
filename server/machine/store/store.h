/* The store: keys, the elements of large collections, and their history.
 *
 * It knows neither commands nor what else the machine holds. A change makes a record of the next
 * revision, which the caller counts when the command has succeeded. Core thread, but for trees that
 * are pinned (tree.h). Functions without a status do not fail: without memory the process ends,
 * because nodes that skip a change diverge. */
#ifndef KV_MACHINE_STORE_H
#define KV_MACHINE_STORE_H

#include "common/arena.h"
#include "common/status.h"
#include "proto/keyspace.h"
#include "proto/kv.pb-c.h"
#include "server/machine/store/cache/reads.h"
#include "server/machine/store/cover.h"
#include "server/machine/store/deletions.h"
#include "server/machine/store/history.h"
#include "server/machine/store/notices.h"
#include "server/machine/store/pack/sweep.h"
#include "server/machine/store/pack/weight.h"
#include "server/machine/store/past/past.h"
#include "server/machine/store/protect/flushed.h"
#include "server/machine/store/quotas.h"
#include "server/machine/store/tree/tree.h"

/* Large collections that no read can see any more, in the order in which they are freed. A ring. */
struct kv_dropped {
    uint64_t *ids;
    size_t capacity, first, n;
};

/* The memory that the running command holds. It is counted by content, never by sizeof or by an
 * allocator: builds with other structs must decide alike. */
struct kv_held {
    uint64_t max_bytes;     /* of the three below (state/allowance.h) */
    uint64_t made_bytes;    /* versions, messages and stored scripts */
    uint64_t scratch_bytes; /* in the arena, and the answer of a script's call */
    uint64_t script_bytes;  /* Lua's heap, the cursors and the result of the running script */
    bool is_shared;         /* earlier writes of the entry have lowered max_bytes */
    bool was_exceeded;
};

/* What it counts beside the content. These change only with a version of the machine. */
enum {
    KV_HELD_ELEMENT_BYTES = 128, /* of structs for an element of work: most take less than 80 */
    KV_HELD_VERSION_BYTES = 48,  /* of a version in its tree and in the event log */
    KV_HELD_KEY_BYTES = 64,      /* more for a key: its notices, or its place in a reply */
};

/* The *backlog* are the due and flushed keys that wait for their removal. A write first removes
 * those that it names. */
struct kv_key_backlog {
    const Kv__Request *request; /* of the log, while it runs */
    bool is_too_large;          /* that request names more than it may remove, and gets BUSY */
    bool checks_calls;          /* a read runs on the core: its scripts must not meet the backlog */
    uint64_t looks, bytes;      /* that the long ranges of the entry's writes have taken for it */
    uint64_t flush_at_once_keys, flush_step_keys; /* state/flush.h; tests lower them */
};

/* The origin of a change. Expiry and loading have none, and leave by_redis and the class as they
 * are. */
enum kv_writer { KV_WRITER_NONE, KV_WRITER_REDIS, KV_WRITER_SHORT, KV_WRITER_OTHER };

static inline bool kv_writer_is_short(enum kv_writer writer)
{
    return writer == KV_WRITER_REDIS || writer == KV_WRITER_SHORT;
}

struct kv_elements_index;
struct kv_moves;
struct kv_shards;

struct kv_store {
    struct kv_slabs slabs;   /* memory of all records and tree nodes of the machine */
    struct kv_tree tree;     /* keys */
    struct kv_tree elements; /* of large collections */
    /* Indexes, made of the live records; they have no history. */
    struct kv_tree scores; /* of large sorted sets (zset_index.h) */
    struct kv_tree deadlines;
    struct kv_tree moved_deadlines; /* of keys that a move has brought */
    struct kv_tree fields;
    struct kv_tree lease_keys;
    struct kv_tree table_streams; /* the keys that hold records of DynamoDB streams, ... */
    uint64_t table_stream_bytes;  /* ... and their weight */
    struct kv_machine_history history;
    struct kv_past past;
    struct kv_sweep sweep;
    struct kv_deletions deletions;
    struct kv_dropped dropped;
    struct kv_quotas quotas;
    struct kv_shards *shards; /* NULL: the cluster has none */
    struct kv_moves *moves;   /* NULL: the shard was never in a move */
    struct kv_cache cache;
    struct kv_keyspace_counts counts; /* without `keys` */
    bool counts_lookups;   /* the running operation is a read, and this node answers it */
    int64_t revision;      /* the newest */
    int64_t halt_revision; /* of kv_machine_halt_at() */
    /* A raise has led from the first revision to this one, with no write between; 0: none has. */
    int64_t empty_revision;
    uint64_t last_collection_id;
    uint64_t data_bytes;                      /* keys, values and elements, live */
    struct kv_weight weight;                  /* of the live keys */
    uint64_t state_hash;                      /* sum over the live records */
    struct kv_elements_index *elements_index; /* NULL: none was needed */
    uint64_t dropped_bytes; /* of messages that the running entry has dropped; its end frees them */
    uint64_t elements_direct; /* so many records are looked at without it; tests lower it */
    /* Gets each list and sorted set that a change leaves, and each stream that comes to a key or
     * leaves it; may be NULL. */
    void (*on_queue)(void *arg, const struct kv_record *record);
    void *on_queue_arg;

    /* Of the running command. */
    enum kv_writer writer;
    bool changed;
    uint64_t work;            /* elements that it has touched */
    uint64_t work_max;        /* that it may touch */
    bool is_read;             /* outside the log: it may find a version by any way */
    bool is_trial;            /* work_max is less than the command's own limit; ... */
    bool gave_up;             /* ... and it would touch more: what it answers is void */
    uint64_t passed;          /* versions that it passed over, not yet counted as work */
    uint64_t page_bytes;      /* that it has read without counting them as work */
    uint64_t written_bytes;   /* of the versions that it has made */
    uint64_t written_max;     /* that it may make */
    uint64_t overdrawn_bytes; /* growth by commands with KV_OVERDRAWS; only differences count */
    struct kv_held held;
    struct kv_arena arena; /* memory until the next command */
    struct kv_copies copies;
    struct kv_cover cover;
    struct kv_notices notices;

    struct kv_key_backlog backlog;
    struct kv_flushed flushed;
};

/* Why a command is refused. */
struct kv_refusal {
    struct kv_error error;
    Kv__Hint hint; /* what the client can do about it */
};

void kv_store_init(struct kv_store *store);
/* After all other trees with records of these slabs. */
void kv_store_deinit(struct kv_store *store);
/* Frees the memory of the former command. */
void kv_store_start_command(struct kv_store *store, uint64_t work_max);
/* The running command would touch n elements beyond those that are counted. True: that is more than
 * this trial may, and it gives up. */
bool kv_store_gives_up(struct kv_store *store, uint64_t n);
/* Counts bytes of a paged string that the running command copies or compares. */
void kv_store_count_pages(struct kv_store *store, uint64_t size);
/* Memory until the next command. */
void *kv_store_alloc(struct kv_store *store, size_t size);
/* An array of such memory with room for one more than n: itself, or a larger copy. */
void *
kv_store_grow(struct kv_store *store, void *array, size_t n, size_t *capacity, size_t item_size);

/* --- history of both classes --- */
/* Returns the oldest revision of the long history. */
static inline int64_t kv_store_long_oldest(const struct kv_store *store)
{
    return kv_archive_is_used(&store->past.archive) ? store->past.archive.events.oldest_revision
                                                    : store->history.oldest_revision;
}
/* Returns the revision after which all long events are kept. */
static inline int64_t kv_store_long_base(const struct kv_store *store)
{
    return kv_archive_is_used(&store->past.archive) ? store->past.archive.events.base_revision
                                                    : store->history.base_revision;
}
/* Returns what the events cost that reads can see. */
static inline uint64_t kv_store_history_bytes(const struct kv_store *store)
{
    return store->history.bytes + store->past.archive.events.bytes;
}
/* Returns what the events of the oldest revision cost, which only watches see. */
static inline uint64_t kv_store_oldest_bytes(const struct kv_store *store)
{
    return store->history.oldest_bytes + store->past.archive.events.oldest_bytes;
}
/* Returns the part of short events in the two sums above, without the archived ones. */
static inline uint64_t kv_store_short_bytes(const struct kv_store *store)
{
    return store->history.short_bytes + store->history.oldest_short_bytes;
}
/* Returns the part of the archived ones. */
static inline uint64_t kv_store_quiet_bytes(const struct kv_store *store)
{
    return store->past.archive.events.short_bytes + store->past.archive.events.oldest_short_bytes;
}
/* Returns the number of replaced values that reads can see. */
static inline uint64_t kv_store_versions(const struct kv_store *store)
{
    return store->history.versions + store->past.archive.events.versions;
}

/* --- reading: any record may be a copy (pack/copies.h), so addresses tell nothing --- */
/* Live now, or NULL. A read on the core finds no flushed key. */
struct kv_record *kv_store_get(const struct kv_store *store, struct kv_slice key);
/* The same outside of a command, or beside one that has paused. */
struct kv_record *kv_store_peek(const struct kv_store *store, struct kv_slice key);
/* Live at the revision (0: now), or NULL. A read of now is a use of a key in the cache. */
const struct kv_record *
kv_store_get_at(struct kv_store *store, struct kv_slice key, int64_t revision);
/* As kv_record_at() for a command: the versions that it passes over become work with the next
 * kv_store_work(). All nodes pass over the same ones, because none is behind the oldest revision. A
 * read passes over fewer where the event log leads to the version sooner. Before the
 * history's base revision, the answer is right only from the key's floor on (past/past.h). */
const struct kv_record *
kv_store_record_at(struct kv_store *store, const struct kv_record *newest, int64_t revision);
/* A tombstone that no read can see, whether its memory is there still or not. */
static inline bool kv_store_is_dead(const struct kv_store *store, const struct kv_record *record)
{
    return record->tombstone &&
           (record->mod_revision <= kv_store_long_oldest(store) ||
            (record->is_short && record->mod_revision <= store->history.oldest_revision &&
             !kv_archive_has_short(&store->past.archive, record)));
}
/* The present state is that of the revision; within a transaction that has changed something it is
 * not. */
static inline bool kv_store_is_now(const struct kv_store *store, int64_t revision)
{
    return revision == store->revision && !store->changed;
}
/* Tells whether a read with this floor cannot see the revision. The first revision is readable as
 * long as empty_revision is: both are the empty store. */
static inline bool
kv_store_is_compacted(const struct kv_store *store, int64_t revision, int64_t floor)
{
    return revision < floor && (revision != KV_REVISION_FIRST || floor > store->empty_revision);
}
/* KV_COMPACTED: the revision is before the floor of what is read. */
int kv_store_refuse_compacted(const struct kv_store *store,
                              int64_t revision,
                              int64_t floor,
                              struct kv_refusal *refusal) KV_MUST_CHECK;
/* For a read of any keys. 0, KV_INVALID, KV_COMPACTED or KV_FUTURE_REVISION. */
int kv_store_check_revision(const struct kv_store *store,
                            int64_t revision,
                            struct kv_refusal *refusal) KV_MUST_CHECK;
/* The same for a read of one key. */
static inline int kv_store_check_key_at(struct kv_store *store,
                                        struct kv_slice key,
                                        int64_t revision,
                                        struct kv_refusal *refusal)
{
    const struct kv_key_span span = kv_span_of_key(key);

    return revision == 0 ? 0 : kv_past_check(store, &span, revision, refusal);
}
/* Counts the elements that the command touches, and the versions that it passed over. KV_TOO_LARGE:
 * more than work_max. Each element also holds memory for its structs, as kv_held_check() tells. */
int kv_store_work(struct kv_store *store, uint64_t n, struct kv_refusal *refusal) KV_MUST_CHECK;
/* The same for work that holds no memory. */
int kv_store_steps(struct kv_store *store, uint64_t n, struct kv_refusal *refusal) KV_MUST_CHECK;
static inline uint64_t kv_held_bytes(const struct kv_held *held)
{
    return held->made_bytes + held->scratch_bytes + held->script_bytes;
}
/* KV_TOO_LARGE: what the command holds, and `more` bytes, are above its allowance. */
int kv_held_check(struct kv_held *held, uint64_t more, struct kv_refusal *refusal) KV_MUST_CHECK;
/* KV_WRONG_TYPE. */
int kv_wrong_type(struct kv_refusal *refusal,
                  const struct kv_record *record,
                  enum kv_machine_type wanted) KV_MUST_CHECK;

/* --- changing --- */
/* A new version of the key with room for the value, which the caller fills before
 * kv_store_commit(). */
struct kv_record *kv_store_begin(struct kv_store *store,
                                 struct kv_slice key,
                                 enum kv_machine_type type,
                                 size_t value_size,
                                 const struct kv_life *life);
/* The same value and, under the same key, the same elements of a large collection. */
struct kv_record *kv_store_begin_copy(struct kv_store *store,
                                      const struct kv_record *record,
                                      struct kv_slice key,
                                      const struct kv_life *life);
/* Tells whether the key's new versions are long, whoever writes them. */
static inline bool kv_store_keeps_long(const struct kv_store *store, struct kv_slice key)
{
    return kv_protected_has(&store->cache.protected, key) &&
           kv_patterns_are_used(&store->past.patterns);
}
/* A record that has a version keeps it, and its create revision. */
void kv_store_commit(struct kv_store *store, struct kv_record *record);
/* Counts a new version of a key or element for the running command. */
static inline void kv_store_count_version(struct kv_store *store, const struct kv_record *record)
{
    /* An index of scores or deadlines has the name a second time. */
    const bool is_indexed = record->has_expiry || record->type == KV_MACHINE_TYPE_ZSET;
    const uint64_t cost = kv_record_cost(record);

    store->held.made_bytes += cost + KV_HELD_VERSION_BYTES +
                              (record->is_element ? 0 : KV_HELD_KEY_BYTES) +
                              (is_indexed ? kv_record_key(record).size : 0);
    store->written_bytes += cost;
}
void kv_store_delete(struct kv_store *store, struct kv_slice key);
/* As kv_store_delete(), of a key whose deadline has passed. */
void kv_store_expire(struct kv_store *store, struct kv_slice key);
/* As kv_store_commit(), when a snapshot is loaded that says whether a large collection ended. */
void kv_store_reload(struct kv_store *store, struct kv_record *record, bool drops);
/* Gives the record's key another name. A large collection keeps its elements. */
void kv_store_rename(struct kv_store *store, const struct kv_record *record, struct kv_slice to);
/* Gives each of two live keys the value and the life of the other. */
void kv_store_exchange(struct kv_store *store,
                       const struct kv_record *a,
                       const struct kv_record *b);

/* --- savepoint.c --- */
struct kv_store_point {
    struct kv_history_point history;
    bool changed; /* by the running command, up to here */
    uint64_t last_collection_id;
    uint64_t data_bytes;
    struct kv_weight weight;
    uint64_t state_hash;
    uint64_t evictions;
    uint64_t made_bytes;
    uint64_t overdrawn_bytes;
    uint64_t deleted_bytes;
    uint64_t protected_bytes;
    size_t n_notices;
    uint64_t named_until;
};
void kv_store_save(const struct kv_store *store, struct kv_store_point *ret_point);
/* Takes back all changes since. No entry ended and nothing was reclaimed in between. */
void kv_store_restore(struct kv_store *store, const struct kv_store_point *point);

static inline bool kv_store_is_halted(const struct kv_store *store)
{
    return store->halt_revision != 0 && store->revision >= store->halt_revision;
}

/* --- reclaim.c --- */
void kv_dropped_deinit(struct kv_dropped *dropped);
/* Frees a bounded number of records that no read can see. True: there are more. */
bool kv_store_reclaim(struct kv_store *store, size_t n);
/* Frees all such events of the history and of the archive. */
void kv_store_reclaim_events(struct kv_store *store);
/* Frees an event that has left the archive, and the tombstone or elements that stayed for it. */
void kv_store_reclaim_archived(struct kv_store *store, struct kv_record *event);

#endif
