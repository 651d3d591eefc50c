/* Stream keys: entries with ascending ids that are stored under a key, and the groups of consumers
 * that share them. The calls have the names of redis's commands. Watches and subscriptions are
 * something else: see kv/watch.h and kv/topic.h.
 *
 * Conventions (status, threads, memory, retries): kv/client.h. Every call: KV_WRONG_TYPE when the
 * key holds something else. A stream exists until it is deleted, also without entries. Times are
 * Unix times by the leader's clock. All calls need kvd 0.10.0. */
#ifndef KV_XSTREAM_H
#define KV_XSTREAM_H

#include <kv/client.h>

#ifdef __cplusplus
extern "C" {
#endif

/* --- ids and entries --- */

/* The id of an entry. Ids are ordered by ms, then by sequence. No entry has the id 0-0. */
struct kv_xid {
    uint64_t ms;
    uint64_t sequence;
};
enum { KV_XID_TEXT_SIZE = 42 };
/* Writes "ms-sequence" with a zero byte, and returns `text`. */
char *kv_xid_format(struct kv_xid id, char text[KV_XID_TEXT_SIZE]);
/* Reads "ms-sequence", or "ms" with the sequence 0. False: the text is no id. */
bool kv_xid_parse(const char *text, struct kv_xid *ret_id) KV_MUST_CHECK;
/* Returns -1, 0 or 1 if a is before, equal to or after b. */
int kv_xid_compare(struct kv_xid a, struct kv_xid b);

struct kv_xfield {
    struct kv_bytes name;
    struct kv_bytes value;
};
struct kv_xentry {
    struct kv_bytes key; /* of its stream; set by kv_xread, kv_xreadgroup and watches */
    struct kv_xid id;
    size_t n_fields;
    const struct kv_xfield *fields; /* in the order given; a name may repeat */
    bool deleted;                   /* it is pending, but not in the stream any more: no fields */
};
struct kv_xentries {
    size_t n_entries;
    struct kv_xentry *entries;
    bool more;          /* the reply was full before the limit: go on after the last entry */
    struct kv_xid next; /* of kv_xautoclaim: the next start; 0-0: it has reached the end */
    size_t n_deleted;
    struct kv_xid *deleted; /* of claims: ids that were pending, but not in the stream any more */
    int64_t revision;       /* of the store when this was answered */
    void *memory;           /* libkv's own */
};
void kv_xentries_free(struct kv_xentries *entries);

/* --- adding and deleting --- */

enum kv_xkeep {
    KV_XKEEP_ALL = 0,
    KV_XKEEP_LENGTH, /* the newest max_length entries */
    KV_XKEEP_FROM_ID /* the entries from min_id on */
};
/* Which entries a trim keeps. */
struct kv_xretention {
    enum kv_xkeep keep;
    uint64_t max_length;
    struct kv_xid min_id;
    bool approximate; /* deletes only whole steps of 100 entries, or all entries */
    uint64_t limit;   /* deletes at most so many; 0: no limit */
};

struct kv_xadd_options {
    struct kv_xid id;   /* 0-0: the cluster chooses one from its time */
    bool next_sequence; /* only id.ms is given */
    bool if_present;    /* KV_NOT_FOUND instead of a new stream */
    struct kv_xretention trim;
    struct kv_call_options call;
};
/* Appends an entry with one field or more, then trims. *ret_id may be NULL. KV_CONDITION_FAILED:
 * the id is not after the stream's last one. KV_OVERFLOW: no id is. KV_TOO_LARGE. */
int kv_xadd(struct kv_client *client,
            struct kv_bytes key,
            const struct kv_xfield *fields,
            size_t n_fields,
            const struct kv_xadd_options *options,
            struct kv_xid *ret_id,
            struct kv_error *ret_error) KV_MUST_CHECK;

/* Deletes the oldest entries. *ret_deleted (may be NULL): how many. KV_INVALID: KV_XKEEP_ALL. */
int kv_xtrim(struct kv_client *client,
             struct kv_bytes key,
             const struct kv_xretention *trim,
             const struct kv_call_options *options,
             uint64_t *ret_deleted,
             struct kv_error *ret_error) KV_MUST_CHECK;

/* Deletes entries; they stay pending where they are. *ret_deleted (may be NULL): how many were
 * there. */
int kv_xdel(struct kv_client *client,
            struct kv_bytes key,
            const struct kv_xid *ids,
            size_t n_ids,
            const struct kv_call_options *options,
            uint64_t *ret_deleted,
            struct kv_error *ret_error) KV_MUST_CHECK;

/* Sets the id after which new entries come. KV_NOT_FOUND. KV_CONDITION_FAILED: it is before the
 * newest entry, or before a deleted one. */
int kv_xsetid(struct kv_client *client,
              struct kv_bytes key,
              struct kv_xid last_id,
              const struct kv_call_options *options,
              struct kv_error *ret_error) KV_MUST_CHECK;

/* --- reading --- */

/* Returns the number of entries; 0 when the key is absent. */
int kv_xlen(struct kv_client *client,
            struct kv_bytes key,
            const struct kv_get_options *options,
            uint64_t *ret_length,
            struct kv_error *ret_error) KV_MUST_CHECK;

struct kv_xrange_options {
    struct kv_xid min; /* included */
    struct kv_xid max; /* included; 0-0: up to the newest entry */
    bool descending;
    uint64_t limit; /* 0: what one reply holds */
    int64_t at_revision;
    struct kv_call_options call;
};
/* Reads entries; none when the key is absent. KV_COMPACTED, KV_FUTURE_REVISION. */
int kv_xrange(struct kv_client *client,
              struct kv_bytes key,
              const struct kv_xrange_options *options,
              struct kv_xentries *ret_entries,
              struct kv_error *ret_error) KV_MUST_CHECK;

/* A stream, and where a read of it begins. */
struct kv_xposition {
    struct kv_bytes key;
    /* kv_xread: entries that are added from now on. kv_xreadgroup: entries that no consumer of the
     * group has got. */
    bool is_new;
    /* Otherwise kv_xread: the entries after this id. kv_xreadgroup: the consumer's pending entries
     * after it. */
    struct kv_xid after;
};
struct kv_xread_options {
    uint64_t limit;    /* for each stream; 0: what one reply holds */
    uint64_t block_ms; /* wait so long for an entry; 0: do not wait. The call's deadline, when 0, is
                        * this and the client's own */
    bool no_ack;       /* of kv_xreadgroup: the entries do not become pending */
    struct kv_call_options call;
};
/* Reads several streams at one revision, in the order of the positions. A reader misses nothing if
 * it goes on after the last id that it got. With block_ms: KV_DEADLINE when no entry came. */
int kv_xread(struct kv_client *client,
             const struct kv_xposition *positions,
             size_t n_positions,
             const struct kv_xread_options *options,
             struct kv_xentries *ret_entries,
             struct kv_error *ret_error) KV_MUST_CHECK;

/* --- groups. KV_NOT_FOUND: the key or the group does not exist --- */

struct kv_xgroup_options {
    struct kv_xid after; /* entries after it will be delivered; 0-0: all */
    bool at_end;         /* instead: only entries that are added later */
    bool create_stream;  /* of kv_xgroup_create: makes an empty stream when the key is absent */
    struct kv_call_options call;
};
/* Creates a group. KV_EXISTS. */
int kv_xgroup_create(struct kv_client *client,
                     struct kv_bytes key,
                     struct kv_bytes group,
                     const struct kv_xgroup_options *options,
                     struct kv_error *ret_error) KV_MUST_CHECK;
/* Sets where the group's deliveries go on. Its pending entries stay. */
int kv_xgroup_setid(struct kv_client *client,
                    struct kv_bytes key,
                    struct kv_bytes group,
                    const struct kv_xgroup_options *options,
                    struct kv_error *ret_error) KV_MUST_CHECK;
/* Deletes a group with its consumers and pending entries. */
int kv_xgroup_destroy(struct kv_client *client,
                      struct kv_bytes key,
                      struct kv_bytes group,
                      const struct kv_call_options *options,
                      struct kv_error *ret_error) KV_MUST_CHECK;

/* A consumer of a group. Reads and claims create it. */
struct kv_xconsumer {
    struct kv_bytes group;
    struct kv_bytes name;
};
/* Deletes a consumer. *ret_dropped (may be NULL): how many entries were pending with it; they are
 * not delivered again. */
int kv_xgroup_delconsumer(struct kv_client *client,
                          struct kv_bytes key,
                          const struct kv_xconsumer *consumer,
                          const struct kv_call_options *options,
                          uint64_t *ret_dropped,
                          struct kv_error *ret_error) KV_MUST_CHECK;

/* Delivers entries to a consumer. Each new entry goes to one consumer of the group, and is pending
 * until kv_xack. With block_ms it waits as kv_list_pop does: KV_DEADLINE when no entry came. */
int kv_xreadgroup(struct kv_client *client,
                  const struct kv_xconsumer *consumer,
                  const struct kv_xposition *positions,
                  size_t n_positions,
                  const struct kv_xread_options *options,
                  struct kv_xentries *ret_entries,
                  struct kv_error *ret_error) KV_MUST_CHECK;

/* Acknowledges entries. *ret_acknowledged (may be NULL): how many were pending; 0 without the key
 * or the group. */
int kv_xack(struct kv_client *client,
            struct kv_bytes key,
            struct kv_bytes group,
            const struct kv_xid *ids,
            size_t n_ids,
            const struct kv_call_options *options,
            uint64_t *ret_acknowledged,
            struct kv_error *ret_error) KV_MUST_CHECK;

struct kv_xclaim_options {
    uint64_t min_idle_ms; /* only entries whose last delivery is at least so long ago */
    bool ids_only;        /* the result has no fields, and no delivery is counted */
    struct kv_xid start;  /* of kv_xautoclaim: the first id that it looks at */
    uint64_t limit;       /* of kv_xautoclaim: claims at most so many; 0: 100 */
    struct kv_call_options call;
};
/* Gives these pending entries to a consumer, and returns them. */
int kv_xclaim(struct kv_client *client,
              struct kv_bytes key,
              const struct kv_xconsumer *consumer,
              const struct kv_xid *ids,
              size_t n_ids,
              const struct kv_xclaim_options *options,
              struct kv_xentries *ret_entries,
              struct kv_error *ret_error) KV_MUST_CHECK;
/* Does the same with the first pending entries that are idle. It looks at up to ten times `limit`
 * entries: go on at the result's `next`. */
int kv_xautoclaim(struct kv_client *client,
                  struct kv_bytes key,
                  const struct kv_xconsumer *consumer,
                  const struct kv_xclaim_options *options,
                  struct kv_xentries *ret_entries,
                  struct kv_error *ret_error) KV_MUST_CHECK;

/* An entry that was delivered, and is not acknowledged. */
struct kv_xdelivery {
    struct kv_xid id;
    struct kv_bytes consumer;
    uint64_t idle_ms; /* since the last delivery */
    uint64_t deliveries;
};
struct kv_xdeliveries {
    size_t n_deliveries;
    struct kv_xdelivery *deliveries;
    struct kv_xid next; /* not 0-0: the reply was full before the limit; `min` of the next call */
    int64_t revision;
    void *memory;
};
void kv_xdeliveries_free(struct kv_xdeliveries *deliveries);

struct kv_xpending_options {
    struct kv_xid min;
    uint64_t limit; /* 0: what one reply holds */
    uint64_t min_idle_ms;
    const struct kv_bytes *consumer; /* NULL: of all */
    struct kv_call_options call;
};
/* Lists the pending entries of a group, by id. */
int kv_xpending(struct kv_client *client,
                struct kv_bytes key,
                struct kv_bytes group,
                const struct kv_xpending_options *options,
                struct kv_xdeliveries *ret_deliveries,
                struct kv_error *ret_error) KV_MUST_CHECK;

/* --- state --- */

struct kv_xconsumer_info {
    struct kv_bytes name;
    uint64_t n_pending;
    uint64_t idle_ms; /* since its last read or claim */
};
struct kv_xgroup_info {
    struct kv_bytes name;
    struct kv_xid last_id; /* entries after it are not delivered yet */
    int64_t lag;           /* how many these are; -1: unknown after a deletion among them */
    uint64_t n_pending;
    uint64_t n_consumers;
    struct kv_xconsumer_info *consumers; /* only of kv_xinfo_consumers; by name */
};
struct kv_xstream_info {
    uint64_t length;
    uint64_t entries_added; /* ever */
    struct kv_xid first_id; /* of the oldest entry; 0-0: there is none */
    struct kv_xid last_id;  /* the greatest that was ever added */
    size_t n_groups;
    struct kv_xgroup_info *groups; /* by name */
    int64_t revision;
    void *memory;
};
void kv_xstream_info_free(struct kv_xstream_info *info);

/* Describes a stream and its groups. KV_NOT_FOUND. */
int kv_xinfo(struct kv_client *client,
             struct kv_bytes key,
             const struct kv_call_options *options,
             struct kv_xstream_info *ret_info,
             struct kv_error *ret_error) KV_MUST_CHECK;
/* Describes a stream, and one group with its consumers. KV_NOT_FOUND. */
int kv_xinfo_consumers(struct kv_client *client,
                       struct kv_bytes key,
                       struct kv_bytes group,
                       const struct kv_call_options *options,
                       struct kv_xstream_info *ret_info,
                       struct kv_error *ret_error) KV_MUST_CHECK;

/* --- exact copies, with groups, consumers and pending entries --- */

struct kv_xpiece {
    struct kv_bytes content; /* a packed StreamContent of kv.proto */
    bool more;               /* go on with the cursor, at this revision */
    struct kv_bytes cursor;
    int64_t revision;
    void *memory;
};
void kv_xpiece_free(struct kv_xpiece *piece);

/* Reads a piece of a stream. The first one has an empty cursor. KV_NOT_FOUND, KV_COMPACTED. */
int kv_xdump(struct kv_client *client,
             struct kv_bytes key,
             struct kv_bytes cursor,
             const struct kv_get_options *options,
             struct kv_xpiece *ret_piece,
             struct kv_error *ret_error) KV_MUST_CHECK;
/* Adds the content of a piece. Pieces go in their order; `replace` with the first one begins a new
 * stream, whatever the key holds. KV_INVALID, KV_CONDITION_FAILED: it does not follow what is
 * there. */
int kv_xload(struct kv_client *client,
             struct kv_bytes key,
             struct kv_bytes content,
             bool replace,
             const struct kv_call_options *options,
             struct kv_error *ret_error) KV_MUST_CHECK;

#ifdef __cplusplus
}
#endif

#endif
