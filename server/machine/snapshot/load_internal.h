/* What the files of the loader share: load.c takes the items apart, records.c
 * makes records of them, load_past.c marks, zones and the archive. */
#ifndef KV_MACHINE_SNAPSHOT_LOAD_INTERNAL_H
#define KV_MACHINE_SNAPSHOT_LOAD_INTERNAL_H

#include "server/machine/snapshot/format.h"
#include "server/machine/snapshot/sums.h"
#include "server/machine/state/internal.h"

#include <xxhash.h>

struct kv_expected_large {
    struct kv_large large;
    int64_t fields_due_ms;
};
/* Numbers that count on from here do not overflow in the machine's life. */
#define KV_LOADER_NUMBER_MAX (INT64_MAX / 2)

/* Marks with revision and times only. */
struct kv_loader_marks {
    struct kv_history_mark *all;
    size_t n, capacity;
    size_t n_taken; /* the machine has the first ones already */
};

struct kv_machine_loader {
    struct kv_machine *machine;
    XXH3_state_t *hash;
    struct kv_loader_marks marks, archive_marks;
    bool has_zones;
    enum kv_item_kind kind; /* of the newest item; 0: none yet */
    uint64_t n_items;
    uint64_t pack_at_bytes;  /* of the slabs: then the trees are packed again */
    uint64_t n_loose;        /* records of hot leaves, which make no pass due yet */
    int64_t change_revision; /* of the newest change */
    /* Of the base, and not yet in their tree. */
    struct kv_record *leaf[KV_TREE_LEAF_RECORDS];
    unsigned n_leaf;
    uint64_t unnamed_hash; /* sum over the first versions in the base, less their events */
    uint64_t said_sessions, said_session_bytes;
    uint64_t said_waiters, last_waiter;
    uint64_t said_topics, said_messages, said_topic_bytes;
    struct kv_sums sums;                /* of the large collections that there were */
    size_t n_untold;                    /* of these */
    struct kv_expected_large *expected; /* those of the base, as their keys tell them */
    size_t n_expected, expected_capacity;
    struct kv_snapshot_totals read;
    struct kv_snapshot_totals said;
    bool failed;
};

struct kv_item {
    enum kv_item_kind kind;
    enum kv_machine_type type;
    bool is_large;
    bool drops;
    bool expired;
    struct kv_life life;
    const uint8_t *fixed;
    struct kv_slice key;
    struct kv_slice value;
    size_t size;
};

static inline uint64_t kv_item_number(const struct kv_item *item, unsigned i)
{
    return kv_get_u64(item->fixed + (size_t)8 * i);
}

/* Returns the status; the message begins with the item's number. */
int kv_loader_refuse(const struct kv_machine_loader *loader,
                     int status,
                     struct kv_error *ret_error,
                     const char *format,
                     ...) KV_PRINTF(4, 5);
/* Takes the life off the end of the item's value; believes nothing. */
int kv_loader_take_life(const struct kv_machine_loader *loader,
                        struct kv_item *item,
                        struct kv_error *ret_error) KV_MUST_CHECK;
/* At the end: what elements there are, keys have told; and each first version has its event. */
int kv_loader_check_told(const struct kv_machine_loader *loader,
                         struct kv_error *ret_error) KV_MUST_CHECK;
/* At the end: keys of leases that there are. */
int kv_loader_check_leases(const struct kv_machine_loader *loader,
                           struct kv_error *ret_error) KV_MUST_CHECK;
/* Checks key, type, value and life of a BASE or ELEMENT item, and makes its record. */
int kv_loader_new_version(const struct kv_machine_loader *loader,
                          const struct kv_item *item,
                          struct kv_record **ret_record,
                          struct kv_error *ret_error) KV_MUST_CHECK;
/* load_past.c: the kinds from MARKS to PATTERN, DROPPED and ARCHIVED. */
int kv_loader_past(struct kv_machine_loader *loader,
                   const struct kv_item *item,
                   struct kv_error *ret_error);
/* Gives a log the marks that lie before the revision. */
void kv_loader_take_marks(struct kv_loader_marks *marks,
                          struct kv_machine_history *history,
                          int64_t revision);
/* At the end: the marks cover all events. */
int kv_loader_finish_past(struct kv_machine_loader *loader,
                          struct kv_error *ret_error) KV_MUST_CHECK;
/* bulk.c: takes a record of the base. False: its key is not behind the one before. */
bool kv_loader_append(struct kv_machine_loader *loader, struct kv_record *record) KV_MUST_CHECK;
/* Puts what it has taken into the tree, before an item of another kind. */
void kv_loader_end_leaf(struct kv_machine_loader *loader);
/* Packs what is due. The newest revision is whole. */
void kv_loader_pack(struct kv_machine_loader *loader);
/* Counts the records that were left loose towards the next pass over the trees. */
void kv_loader_release_loose(struct kv_machine_loader *loader);
/* stagings.c */
int kv_loader_staging(struct kv_machine_loader *loader,
                      const struct kv_item *item,
                      struct kv_error *ret_error);
/* access.c: the four kinds of users and quotas. */
int kv_loader_access(struct kv_machine_loader *loader,
                     const struct kv_item *item,
                     struct kv_error *ret_error);
int kv_loader_flushed(struct kv_machine_loader *loader,
                      const struct kv_item *item,
                      struct kv_error *ret_error);
int kv_loader_protected(struct kv_machine_loader *loader,
                        const struct kv_item *item,
                        struct kv_error *ret_error);
/* At the end: counts the leases and sessions of each user. */
void kv_loader_count_owned(struct kv_machine *machine);
/* topics.c: the three kinds of topics, and that of subscribers. */
int kv_loader_topics(struct kv_machine_loader *loader,
                     const struct kv_item *item,
                     struct kv_error *ret_error);
int kv_loader_topic(struct kv_machine_loader *loader,
                    const struct kv_item *item,
                    struct kv_error *ret_error);
int kv_loader_message(struct kv_machine_loader *loader,
                      const struct kv_item *item,
                      struct kv_error *ret_error);
int kv_loader_subscribers(struct kv_machine_loader *loader,
                          const struct kv_item *item,
                          struct kv_error *ret_error);
/* Behind the last item: are all there that were said to be? */
int kv_loader_finish_topics(const struct kv_machine_loader *loader,
                            struct kv_error *ret_error) KV_MUST_CHECK;
int kv_loader_base(struct kv_machine_loader *loader,
                   const struct kv_item *item,
                   struct kv_error *ret_error);
int kv_loader_element(struct kv_machine_loader *loader,
                      const struct kv_item *item,
                      struct kv_error *ret_error);
/* Behind the last element of the base: are all there? */
int kv_loader_check_base(struct kv_machine_loader *loader, struct kv_error *ret_error);
int kv_loader_change(struct kv_machine_loader *loader,
                     const struct kv_item *item,
                     struct kv_error *ret_error);
int kv_loader_element_change(struct kv_machine_loader *loader,
                             const struct kv_item *item,
                             struct kv_error *ret_error);
int kv_loader_created(struct kv_machine_loader *loader,
                      const struct kv_item *item,
                      struct kv_error *ret_error);
int kv_loader_cache(struct kv_machine_loader *loader,
                    const struct kv_item *item,
                    struct kv_error *ret_error);

#endif
