/* The consumer groups of a stream (stream.h): groups, consumers and pending entries. Times are Unix
 * times in milliseconds. Names borrow from the request or from records, which stay until the end of
 * the log entry. Functions that change or count need the stream as it is now. */
#ifndef KV_MACHINE_STREAM_GROUP_H
#define KV_MACHINE_STREAM_GROUP_H

#include "server/machine/types/stream.h"

enum { KV_GROUPS_UNKNOWN = -1, KV_GROUPS_NEVER = -1 };

struct kv_machine_group {
    struct kv_machine_stream *stream;
    struct kv_slice name;
    uint64_t number;
    struct kv_streams_id last_id;
    int64_t entries_read; /* may be KV_GROUPS_UNKNOWN */
};

struct kv_groups_consumer {
    struct kv_slice name;
    int64_t seen_ms;
    int64_t active_ms; /* may be KV_GROUPS_NEVER */
};

struct kv_groups_pending {
    struct kv_streams_id id;
    struct kv_slice consumer;
    int64_t delivered_ms;
    uint64_t deliveries;
};

/* --- groups --- */
struct kv_machine_group kv_groups_of_element(struct kv_machine_stream *stream,
                                             const struct kv_record *element);
bool kv_groups_find(struct kv_machine_stream *stream,
                    struct kv_slice name,
                    struct kv_machine_group *ret_group);
/* Returns a group with a new number, which exists after kv_groups_put(). */
struct kv_machine_group kv_groups_new(struct kv_machine_stream *stream, struct kv_slice name);
void kv_groups_put(const struct kv_machine_group *group);
/* Deletes the group. Its other elements become garbage. */
void kv_groups_destroy(const struct kv_machine_group *group);
uint64_t kv_groups_count(struct kv_machine_stream *stream);
/* Walks the groups from this name on. */
void kv_groups_walk(struct kv_machine_stream *stream,
                    struct kv_slice from,
                    struct kv_streams_walk *ret_walk);
/* Moves the group's last id to the next entry, which has this id. The caller puts the group. */
void kv_groups_advance(struct kv_machine_group *group, struct kv_streams_id id, uint32_t version);
/* Returns how many entries are not delivered yet, or KV_GROUPS_UNKNOWN. */
int64_t kv_groups_lag(const struct kv_machine_group *group, uint32_t version);
/* Begins the name of a consumer or pending entry of the group. */
void kv_groups_name_begin(const struct kv_machine_group *group,
                          enum kv_streams_kind kind,
                          struct kv_streams_name *ret_name);

/* --- consumers --- */
struct kv_groups_consumer kv_groups_consumer_of(const struct kv_record *element);
bool kv_groups_find_consumer(const struct kv_machine_group *group,
                             struct kv_slice name,
                             struct kv_groups_consumer *ret_consumer);
void kv_groups_put_consumer(const struct kv_machine_group *group,
                            const struct kv_groups_consumer *consumer);
/* Notes an attempt of the consumer, which is created when absent. */
void kv_groups_see_consumer(const struct kv_machine_group *group,
                            struct kv_slice name,
                            int64_t now_ms,
                            bool is_active);
/* Deletes the consumer with its pending entries. */
void kv_groups_remove_consumer(const struct kv_machine_group *group, struct kv_slice name);
uint64_t kv_groups_count_consumers(const struct kv_machine_group *group);
void kv_groups_walk_consumers(const struct kv_machine_group *group,
                              struct kv_streams_walk *ret_walk);

/* --- pending entries: `consumer` may be NULL, for those of all consumers --- */
/* Takes an element of the kind KV_STREAMS_PENDING. */
struct kv_groups_pending kv_groups_pending_of(const struct kv_record *element);
bool kv_groups_find_pending(const struct kv_machine_group *group,
                            struct kv_streams_id id,
                            struct kv_groups_pending *ret_pending);
/* Makes the entry pending for this consumer, and for no other. */
void kv_groups_put_pending(const struct kv_machine_group *group,
                           const struct kv_groups_pending *pending);
/* False: the entry is not pending. */
bool kv_groups_remove_pending(const struct kv_machine_group *group, struct kv_streams_id id);
uint64_t kv_groups_count_pending(const struct kv_machine_group *group,
                                 const struct kv_slice *consumer);
/* Returns the greatest pending id; there is one. */
struct kv_streams_id kv_groups_last_pending(const struct kv_machine_group *group);
void kv_groups_walk_pending(const struct kv_machine_group *group,
                            const struct kv_slice *consumer,
                            struct kv_streams_id min,
                            struct kv_streams_walk *ret_walk);
/* False: the walk is over. */
bool kv_groups_next_pending(const struct kv_machine_group *group,
                            struct kv_streams_walk *walk,
                            struct kv_groups_pending *ret_pending);
/* Finds the first one from min on. Unlike a walk, this may alternate with changes. */
bool kv_groups_first_pending(const struct kv_machine_group *group,
                             const struct kv_slice *consumer,
                             struct kv_streams_id min,
                             struct kv_groups_pending *ret_pending);

#endif
