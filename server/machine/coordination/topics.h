/* Topics: the messages that were published and are retained.
 *
 * All messages are in one tree, by (revision, number in it): the total order of the log, and of
 * age. The names are in another one, each with the place of the newest message that retention has
 * dropped of it. Snapshots pin both. Beside them each topic has a ring of its messages, which is
 * made of the tree when a snapshot is loaded.
 *
 * What retention drops is decided by the log: by count and bytes behind each command that
 * published, a bounded number in an entry, by age when an entry begins. A topic without messages is
 * gone; of all that went, the newest message that was dropped is known (the floor).
 *
 * A transient message is passed on like the others, but is never in a tree. It moves the floor.
 *
 * A message is spare if Redis's PUBLISH made it and all older messages of its topic. Spare messages
 * stay only while there is room (state/usage.c). */
#ifndef KV_MACHINE_TOPICS_H
#define KV_MACHINE_TOPICS_H

#include "server/machine/store/heap.h"
#include "server/machine/store/tree/tree.h"

/* Of a message: those of one revision are numbered from 0 in the order of their publication. */
struct kv_topic_position {
    int64_t revision;
    uint64_t number;
};
struct kv_topic_message {
    struct kv_topic_position position;
    struct kv_slice topic; /* borrowed for the call */
    struct kv_slice payload;
    bool is_sharded; /* only for SSUBSCRIBE of redis */
    bool is_stray;   /* outside the slot of its transaction or script: only for clients of redis */
};
/* A message for a topic to keep. */
struct kv_kept_message {
    struct kv_topic_position position;
    int64_t time_ms;
    struct kv_slice payload; /* borrowed for the call */
    bool by_redis;           /* it may become spare */
};
static inline int kv_topic_position_compare(struct kv_topic_position a, struct kv_topic_position b)
{
    if (a.revision != b.revision) {
        return a.revision < b.revision ? -1 : 1;
    }
    return a.number < b.number ? -1 : a.number > b.number;
}
/* Gets every message when it is published, in order, before retention can drop it; last: of its
 * revision. During execute; fn may be NULL. */
typedef void (*kv_machine_publish_fn)(void *arg, const struct kv_topic_message *message, bool last);

/* What a topic may retain. */
struct kv_topic_retention {
    uint64_t messages;
    uint64_t bytes;
};

struct kv_topic {
    struct kv_heap_item oldest;  /* with spare messages: the position of the first one */
    struct kv_record *record;    /* in the tree of names */
    struct kv_record **messages; /* ring, oldest first */
    size_t capacity, first, n;
    size_t n_spare; /* the oldest so many */
    uint64_t bytes;
    uint64_t loss; /* the number of its newest loss; 0: none that the floor does not tell */
    /* By the command being executed. */
    struct kv_topic *next_changed;
    size_t n_new;
    size_t n_excess; /* what goes when it succeeds */
    uint64_t excess_bytes;
};

struct kv_transient;

struct kv_topics {
    struct kv_tree names;    /* key: name; value: TOPIC_* below */
    struct kv_tree messages; /* key: revision and number, 8 bytes each, big endian, then the name */
    struct kv_topic_position floor;
    /* Of any topic, messages up to this revision may be missing: the cluster was restored. 0: it
     * was not. */
    int64_t lost_until;
    uint64_t bytes;        /* of all messages, by content */
    uint64_t hash;         /* of messages, and of names with what was dropped; without the floor */
    struct kv_heap spare;  /* the topics with spare messages */
    uint64_t spare_bytes;  /* of these messages; a part of `bytes` */
    uint64_t spare_topics; /* that have no other messages */
    /* Losses are numbered as they come; topics by that of their newest one. Not of the state. */
    uint64_t losses;
    struct kv_tree by_loss;
    /* What publications may drop in this entry besides what each may. */
    uint64_t drops_left;
    uint64_t drops_per_entry;        /* tests lower it */
    uint64_t n_drawn;                /* from drops_left, by the command being executed */
    struct kv_topic *changed;        /* by the command being executed */
    struct kv_transient *transients; /* its messages that are not kept, the newest first */
    int64_t new_revision;
    uint64_t n_new;
    uint64_t excess_bytes;
    uint64_t spare_excess_bytes; /* a part of both excess_bytes and spare_bytes */
    kv_machine_publish_fn publish;
    void *publish_arg;
};

/* Returns the bytes of the messages that count as data. They are not spare, and they stay if the
 * running command succeeds. */
static inline uint64_t kv_topics_data_bytes(const struct kv_topics *topics)
{
    return topics->bytes - topics->spare_bytes -
           (topics->excess_bytes - topics->spare_excess_bytes);
}

enum { KV_MESSAGE_KEY_BYTES = 16, KV_MESSAGE_BYTES = 40 };

/* A message counts its name, its payload and what it takes besides. */
static inline uint64_t kv_message_cost(const struct kv_record *record)
{
    return KV_MESSAGE_BYTES + kv_record_key_size(record) - KV_MESSAGE_KEY_BYTES +
           (uint64_t)record->value_size;
}
static inline struct kv_topic_position kv_message_position(const struct kv_record *record)
{
    return (struct kv_topic_position){(int64_t)kv_get_u64_be(record->bytes),
                                      kv_get_u64_be(record->bytes + 8)};
}
static inline struct kv_slice kv_message_topic(const struct kv_record *record)
{
    return kv_slice_of(record->bytes + KV_MESSAGE_KEY_BYTES,
                       kv_record_key_size(record) - (size_t)KV_MESSAGE_KEY_BYTES);
}
/* Cluster time of its publication. */
static inline int64_t kv_message_time_ms(const struct kv_record *record)
{
    return record->create_revision;
}
/* Of the tree of names: the newest message that was dropped of the topic. */
struct kv_topic_position kv_topic_dropped(const struct kv_record *record);

void kv_topics_init(struct kv_topics *topics, struct kv_slabs *slabs);
void kv_topics_deinit(struct kv_topics *topics);
/* NULL: not there. */
struct kv_topic *kv_topics_find(const struct kv_topics *topics, struct kv_slice name);
struct kv_topic *kv_topic_of(const struct kv_record *name);
/* As kv_record_move(), of a record of the tree of messages. */
struct kv_record *kv_topics_move_message(struct kv_topics *topics, struct kv_record *record);
/* There is none of this name. */
struct kv_topic *
kv_topics_add(struct kv_topics *topics, struct kv_slice name, struct kv_topic_position dropped);
/* Behind all other messages. */
void kv_topics_append(struct kv_topics *topics,
                      struct kv_topic *topic,
                      const struct kv_kept_message *message);
/* The message of the command being executed, at the revision that it makes. Numbers it. */
void kv_topics_publish(struct kv_topics *topics,
                       struct kv_topic *topic,
                       struct kv_kept_message message,
                       const struct kv_topic_retention *retention);
/* The same of a message that is not kept. Copies it. No topic has its name, unless is_sharded. */
void kv_topics_publish_transient(struct kv_topics *topics,
                                 int64_t revision,
                                 const struct kv_topic_message *message);
/* The command has succeeded: its messages are told, what is too much goes. */
void kv_topics_commit(struct kv_topics *topics);
/* It has failed: its messages never were. */
void kv_topics_undo(struct kv_topics *topics);
/* A part of it has failed, since it had published n_new messages. */
void kv_topics_undo_since(struct kv_topics *topics,
                          uint64_t n_new,
                          const struct kv_topic_retention *retention);
void kv_topics_begin_entry(struct kv_topics *topics);
/* Ends what is too old, a bounded number. */
void kv_topics_expire(struct kv_topics *topics, int64_t now_ms, uint64_t age_ms);
/* Drops the oldest spare message, between commands. There is one. Returns 1; with whole_topic it
 * drops all spare messages of that topic, and returns their number. */
size_t kv_topics_drop_spare(struct kv_topics *topics, bool whole_topic);
/* When there is something to end; INT64_MAX: never. */
int64_t kv_topics_next_due_ms(const struct kv_topics *topics, uint64_t age_ms);
uint64_t kv_topics_hash(const struct kv_topics *topics);
/* Asserts T1 to T4, T10 and T17. */
void kv_topics_check_invariants(const struct kv_topics *topics, int64_t revision);

#endif
