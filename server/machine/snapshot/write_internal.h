/* What the files of a view share: write.c puts the items in order, write_records.c makes those of
 * keys, elements and events, write_past.c those of marks, zones and the archive. */
#ifndef KV_MACHINE_SNAPSHOT_WRITE_INTERNAL_H
#define KV_MACHINE_SNAPSHOT_WRITE_INTERNAL_H

#include "common/assert.h"
#include "server/machine/snapshot/format.h"
#include "server/machine/state/internal.h"

#include <xxhash.h>

/* Each record is a miss of the cache: fetched some ahead. */
enum { RECORDS_AHEAD = 8 };

enum step {
    STEP_HEAD,
    STEP_SETTINGS,
    STEP_MARKS,
    STEP_DELETIONS,
    STEP_PAST,
    STEP_ZONES,
    STEP_ARCHIVE_MARKS,
    STEP_QUIET,
    STEP_PATTERNS,
    STEP_SESSIONS,
    STEP_SESSION,
    STEP_WAITERS,
    STEP_WAITER,
    STEP_STAGINGS,
    STEP_LEASES,
    STEP_ACCESS,
    STEP_SCRIPTS,
    STEP_MOVES,
    STEP_TOPICS,
    STEP_TOPIC,
    STEP_MESSAGE,
    STEP_SUBSCRIBERS,
    STEP_DROPPED,
    STEP_BASE,
    STEP_ELEMENTS,
    STEP_ARCHIVED,
    STEP_CHANGES,
    STEP_EVICTED,
    STEP_USES,
    STEP_IDLE_MARKS,
    STEP_FREQUENCIES,
    STEP_END,
    STEP_DONE
};

/* The store's history, or its archive. */
struct kv_view_log {
    int64_t oldest_unix_ms;
    struct kv_history_mark *marks;
    size_t n_marks;
};

struct kv_view_past {
    struct kv_view_log history, archive;
    struct kv_tree_pin index;               /* of the archive */
    int64_t oldest_revision, base_revision; /* of the archive; 0: it is not used */
    struct kv_history_reader events, next;  /* all of the archive, and where the reader is */
    struct kv_zones zones;
    struct kv_patterns patterns;
    struct kv_quiet quiet;
    struct kv_holds holds;
    struct kv_lasting_holds lasting;
    int64_t undated_until_ms;
};

struct kv_machine_view {
    struct kv_tree_pin pin;
    struct kv_tree_pin elements;
    struct kv_tree_pin topics; /* names */
    struct kv_tree_pin messages;
    struct kv_tree_pin subscribers;
    struct kv_topic_position topics_floor;
    uint8_t topics_lost_until[8]; /* little endian */
    size_t topics_lost_bytes;     /* 0: nothing was */
    uint64_t topics_bytes;
    struct kv_machine_settings settings;
    int64_t revision;
    int64_t oldest_revision;
    int64_t base_revision;
    int64_t empty_revision;
    int64_t cluster_time_ms;
    uint64_t applied_index;
    uint32_t version;
    uint64_t last_collection_id;
    struct kv_view_past past;
    struct kv_deletions deletions;
    struct kv_sessions_copy sessions;
    struct kv_waiters_copy waiters;
    struct kv_stagings stagings;
    struct kv_tree_pin leases;
    struct kv_tree_pin uses;
    uint64_t evictions;
    struct kv_idle_marks idle_marks;
    struct kv_frequencies frequencies;
    struct kv_buf access; /* whole items, also that of the shard */
    struct kv_buf moves;  /* the value of that item */
    struct kv_scripts *scripts;
    /* Of kv_machine_view_give_keys(). */
    struct {
        const struct kv_record *(*next)(void *arg); /* NULL: the keys are the machine's */
        void *arg;
        const struct kv_record *record; /* NULL: there is no more */
    } given;
    /* Where the reader is; the reader's alone. */
    enum step step;
    struct kv_copies copies; /* for one item */
    size_t at;               /* setting, mark, lease, script, or byte of `access` */
    size_t session_at, session_next;
    size_t waiter_at, waiter_next;
    size_t staged_offset;         /* within the staging `at` */
    struct kv_tree_cursor cursor; /* of names, messages, keys, then of elements */
    uint64_t *ids; /* of the large collections, dropped or of the base; sorted for their elements */
    size_t n_ids, ids_capacity, id_at;
    struct kv_history_reader events;
    struct kv_snapshot_totals totals; /* of the state from the start, the rest as it goes */
    XXH3_state_t *hash;
};

/* The next item, not yet written. */
struct item {
    enum kv_item_kind kind;
    uint8_t type;
    size_t fixed_size;
    struct kv_slice key;
    struct kv_slice value;
    size_t life_size;
    struct kv_history_reader events; /* after those of the item */
    uint8_t life[KV_ITEM_LIFE_BYTES_MAX];
    uint8_t fixed[KV_ITEM_FIXED_BYTES_MAX];
    union {
        uint8_t marks[KV_ITEM_MARKS_MAX * KV_ITEM_DATED_MARK_BYTES];
        uint8_t names[KV_ITEM_NAMES_BYTES];
        uint8_t deletions[KV_DELETIONS_BYTES_MAX];
        uint8_t leases[KV_ITEM_LEASES_MAX * KV_LEASE_BODY_BYTES];
        uint8_t cache[KV_FREQUENCY_PAGE_BYTES];
    };
};

static inline void put_fixed(struct item *item, uint64_t number)
{
    KV_ASSERT(item->fixed_size + 8 <= sizeof item->fixed);
    kv_put_u64(item->fixed + item->fixed_size, number);
    item->fixed_size += 8;
}

/* Sets the item's value, and the life after it, to the record's. */
void kv_view_set_value(struct item *item, const struct kv_record *record);
/* Tells whether the view has the elements of the collection. The base is written. */
bool kv_view_has_collection(const struct kv_machine_view *view, uint64_t id);
/* The next item of a step from STEP_EVICTED to STEP_FREQUENCIES. False: it has no more. */
bool kv_view_cache_item(const struct kv_machine_view *view, struct item *item);
/* Copies the marks, zones and patterns. KV_NO_MEMORY. */
int kv_view_past_init(struct kv_view_past *past, const struct kv_store *store) KV_MUST_CHECK;
void kv_view_past_deinit(struct kv_view_past *past);

/* Each makes the item where the view stands. False: the step has no more. */
bool kv_view_marks_item(const struct kv_machine_view *view, struct item *item);
bool kv_view_past_item(const struct kv_machine_view *view, struct item *item);
bool kv_view_zone_item(const struct kv_machine_view *view, struct item *item);
bool kv_view_quiet_item(const struct kv_machine_view *view, struct item *item);
bool kv_view_pattern_item(const struct kv_machine_view *view, struct item *item);
bool kv_view_dropped_item(struct kv_machine_view *view, struct item *item);
bool kv_view_archived_item(struct kv_machine_view *view, struct item *item);
bool kv_view_base_item(struct kv_machine_view *view, struct item *item);
bool kv_view_element_item(struct kv_machine_view *view, struct item *item);
bool kv_view_change_item(struct kv_machine_view *view, struct item *item);
bool kv_view_staging_item(const struct kv_machine_view *view, struct item *item);
void kv_view_advance_staging(struct kv_machine_view *view, const struct item *item);
/* Makes room for one more of `ids`. KV_NO_MEMORY. */
int kv_view_reserve_id(struct kv_machine_view *view) KV_MUST_CHECK;
void kv_view_begin_elements(struct kv_machine_view *view);

#endif
