#include "server/machine/coordination/topics.h"
#include "server/machine/store/memory.h"

#include "common/assert.h"
#include "common/limits.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

/* The value of a name: the topic (a pointer, of no concern to others), then what was dropped. */
enum { VALUE_DROPPED = sizeof(struct kv_topic *), VALUE_BYTES = VALUE_DROPPED + 16 };
enum { RING_MIN = 8 };

static uint8_t *value_of(struct kv_record *name)
{
    return name->bytes + kv_record_key_size(name);
}

struct kv_topic *kv_topic_of(const struct kv_record *name)
{
    struct kv_topic *topic;

    memcpy(&topic, kv_record_value(name).data, sizeof topic);
    return topic;
}

struct kv_topic_position kv_topic_dropped(const struct kv_record *record)
{
    const uint8_t *p = kv_record_value(record).data + VALUE_DROPPED;

    return (struct kv_topic_position){(int64_t)kv_get_u64(p), kv_get_u64(p + 8)};
}

struct kv_transient {
    struct kv_transient *next;
    struct kv_topic_message message;
    struct kv_topic_position floor_before;
    uint8_t bytes[]; /* name and payload */
};

void kv_topics_init(struct kv_topics *topics, struct kv_slabs *slabs)
{
    *topics = (struct kv_topics){.drops_per_entry = KV_TOPIC_DROPS_PER_ENTRY};
    kv_tree_init(&topics->names, slabs, NULL);
    kv_tree_init(&topics->messages, slabs, NULL);
    kv_tree_init(&topics->by_loss, slabs, NULL);
}

static void free_topic(struct kv_topic *topic)
{
    free(topic->messages);
    free(topic);
}

void kv_topics_deinit(struct kv_topics *topics)
{
    struct kv_tree_cursor cursor;

    kv_tree_seek(&topics->names, kv_slice_of(NULL, 0), &cursor);
    for (const struct kv_record *name; (name = kv_tree_cursor_get(&cursor));
         kv_tree_next(&cursor)) {
        free_topic(kv_topic_of(name));
    }
    kv_tree_deinit(&topics->names);
    kv_tree_deinit(&topics->messages);
    kv_tree_deinit(&topics->by_loss);
    kv_heap_deinit(&topics->spare);
}

struct kv_topic *kv_topics_find(const struct kv_topics *topics, struct kv_slice name)
{
    const struct kv_record *record = kv_tree_find(&topics->names, name);

    return record ? kv_topic_of(record) : NULL;
}

struct kv_record *kv_topics_move_message(struct kv_topics *topics, struct kv_record *record)
{
    struct kv_topic *topic = kv_topics_find(topics, kv_message_topic(record));
    size_t low = 0, high = topic->n;

    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        struct kv_record **place = &topic->messages[(topic->first + middle) % topic->capacity];

        if (*place == record) {
            *place = kv_record_move(topics->names.slabs, record);
            return *place;
        }
        if (kv_topic_position_compare(kv_message_position(*place), kv_message_position(record)) <
            0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return record;
}

/* ---------------------------------------------------------------- losses */

static struct kv_slice key_of_loss(uint64_t loss, uint8_t memory[8])
{
    kv_put_u64_be(memory, loss);
    return kv_slice_of(memory, 8);
}

/* Its newest loss is no longer one to be found; what told of it, or NULL. */
static struct kv_record *take_loss(struct kv_topics *topics, struct kv_topic *topic)
{
    uint8_t key[8];
    struct kv_record *record = NULL;

    if (topic->loss != 0) {
        record = kv_tree_remove(&topics->by_loss, key_of_loss(topic->loss, key));
        KV_ASSERT(record);
        topic->loss = 0;
    }
    return record;
}

static void note_loss(struct kv_topics *topics, struct kv_topic *topic)
{
    struct kv_record *record = take_loss(topics, topic);
    uint8_t key[8];
    bool appended;

    topic->loss = ++topics->losses;
    if (!record) {
        record = kv_record_new(topics->names.slabs, key_of_loss(topic->loss, key), sizeof topic);
        memcpy(value_of(record), &topic, sizeof topic);
    }
    kv_put_u64_be(record->bytes, topic->loss);
    appended = kv_tree_append(&topics->by_loss, record);
    KV_ASSERT(appended);
}

/* ---------------------------------------------------------------- names */

static uint64_t hash_of_position(struct kv_topic_position position)
{
    const uint64_t numbers[2] = {(uint64_t)position.revision, position.number};

    return XXH3_64bits(numbers, sizeof numbers);
}

static uint64_t hash_of_name(const struct kv_record *name)
{
    return XXH3_64bits_withSeed(
        name->bytes, kv_record_key_size(name), hash_of_position(kv_topic_dropped(name)));
}

uint64_t kv_topics_hash(const struct kv_topics *topics)
{
    const struct kv_topic_position lost = {topics->lost_until, UINT64_MAX};

    return topics->hash + (topics->floor.revision ? hash_of_position(topics->floor) : 0) +
           (topics->lost_until ? hash_of_position(lost) : 0);
}

struct kv_topic *
kv_topics_add(struct kv_topics *topics, struct kv_slice name, struct kv_topic_position dropped)
{
    struct kv_topic *topic = kv_machine_alloc(sizeof *topic);
    struct kv_record *record = kv_record_new(topics->names.slabs, name, VALUE_BYTES);
    struct kv_record *former;

    *topic = (struct kv_topic){.record = record};
    memcpy(value_of(record), &topic, sizeof topic);
    kv_put_u64(value_of(record) + VALUE_DROPPED, (uint64_t)dropped.revision);
    kv_put_u64(value_of(record) + VALUE_DROPPED + 8, dropped.number);
    former = kv_tree_put(&topics->names, record);
    KV_ASSERT(!former);
    topics->hash += hash_of_name(record);
    if (kv_topic_position_compare(topics->floor, dropped) < 0) {
        note_loss(topics, topic);
    }
    return topic;
}

/* The record may be under the eyes of a snapshot's reader: then it is replaced. */
static void
set_dropped(struct kv_topics *topics, struct kv_topic *topic, struct kv_topic_position dropped)
{
    struct kv_record *record = topic->record;

    topics->hash -= hash_of_name(record);
    if (topics->names.newest_pin != 0) {
        struct kv_record *former = record;

        record = kv_record_new(topics->names.slabs, kv_record_key(former), VALUE_BYTES);
        memcpy(value_of(record), &topic, sizeof topic);
        topic->record = record;
        former = kv_tree_put(&topics->names, record);
        kv_tree_retire_record(&topics->names, former);
    }
    kv_put_u64(value_of(record) + VALUE_DROPPED, (uint64_t)dropped.revision);
    kv_put_u64(value_of(record) + VALUE_DROPPED + 8, dropped.number);
    topics->hash += hash_of_name(record);
}

static void remove_topic(struct kv_topics *topics, struct kv_topic *topic)
{
    struct kv_record *record = topic->record;
    struct kv_record *found;

    KV_ASSERT(topic->n == 0);
    kv_record_free(topics->names.slabs, take_loss(topics, topic));
    topics->hash -= hash_of_name(record);
    found = kv_tree_remove(&topics->names, kv_record_key(record));
    KV_ASSERT(found == record);
    kv_tree_retire_record(&topics->names, record);
    free_topic(topic);
}

/* ---------------------------------------------------------------- spare messages */

static struct kv_record *message_at(const struct kv_topic *topic, size_t i)
{
    return topic->messages[(topic->first + i) % topic->capacity];
}

static bool is_all_spare(const struct kv_topic *topic)
{
    return topic->n > 0 && topic->n_spare == topic->n;
}

/* Takes the topic out of the heap and the count, before it loses messages. */
static void unlist_spare(struct kv_topics *topics, struct kv_topic *topic)
{
    topics->spare_topics -= is_all_spare(topic);
    if (topic->n_spare > 0) {
        kv_heap_remove(&topics->spare, &topic->oldest);
    }
}

/* Reverses unlist_spare(). Messages become spare when the older ones of other clients are gone. */
static void list_spare(struct kv_topics *topics, struct kv_topic *topic)
{
    for (; topic->n_spare < topic->n && message_at(topic, topic->n_spare)->by_redis;
         topic->n_spare++) {
        topics->spare_bytes += kv_message_cost(message_at(topic, topic->n_spare));
    }
    topics->spare_topics += is_all_spare(topic);
    if (topic->n_spare > 0) {
        const struct kv_topic_position oldest = kv_message_position(message_at(topic, 0));

        topic->oldest = (struct kv_heap_item){oldest.revision, oldest.number, 0};
        kv_heap_add(&topics->spare, &topic->oldest);
    }
}

/* Counts the message that the topic has just got. */
static void note_newest(struct kv_topics *topics, struct kv_topic *topic, struct kv_record *record)
{
    if (topic->n == 1) {
        list_spare(topics, topic);
    } else if (topic->n_spare + 1 == topic->n && record->by_redis) {
        topic->n_spare++;
        topics->spare_bytes += kv_message_cost(record);
    } else if (topic->n_spare + 1 == topic->n) {
        topics->spare_topics--;
    }
}

/* ---------------------------------------------------------------- messages */

static void resize_ring(struct kv_topic *topic, size_t capacity)
{
    struct kv_record **messages = kv_machine_alloc(capacity * sizeof(struct kv_record *));

    for (size_t i = 0; i < topic->n; i++) {
        messages[i] = topic->messages[(topic->first + i) % topic->capacity];
    }
    free(topic->messages);
    topic->messages = messages;
    topic->capacity = capacity;
    topic->first = 0;
}

void kv_topics_append(struct kv_topics *topics,
                      struct kv_topic *topic,
                      const struct kv_kept_message *message)
{
    const struct kv_topic_position position = message->position;
    const struct kv_slice payload = message->payload;
    struct kv_slice name = kv_record_key(topic->record);
    uint8_t key[KV_MESSAGE_KEY_BYTES + KV_KEY_BYTES_MAX];
    struct kv_record *record;
    bool appended;

    kv_put_u64_be(key, (uint64_t)position.revision);
    kv_put_u64_be(key + 8, position.number);
    memcpy(key + KV_MESSAGE_KEY_BYTES, name.data, name.size);
    record = kv_record_new(
        topics->names.slabs, kv_slice_of(key, KV_MESSAGE_KEY_BYTES + name.size), payload.size);
    record->mod_revision = position.revision;
    record->create_revision = message->time_ms;
    record->by_redis = message->by_redis;
    if (payload.size > 0) {
        memcpy(record->bytes + kv_record_key_size(record), payload.data, payload.size);
    }
    appended = kv_tree_append(&topics->messages, record);
    KV_ASSERT(appended);
    if (topic->n == topic->capacity) {
        resize_ring(topic, topic->capacity ? 2 * topic->capacity : RING_MIN);
    }
    topic->messages[(topic->first + topic->n++) % topic->capacity] = record;
    topic->bytes += kv_message_cost(record);
    topics->bytes += kv_message_cost(record);
    topics->hash += kv_record_hash(record);
    note_newest(topics, topic, record);
}

/* Takes the topic's first or last message out of the tree and the sums, and returns it. */
static struct kv_record *uncount(struct kv_topics *topics, struct kv_topic *topic, size_t i)
{
    struct kv_record *record = message_at(topic, i);
    struct kv_record *found = kv_tree_remove(&topics->messages, kv_record_key(record));

    KV_ASSERT(found == record);
    if (i < topic->n_spare) {
        topic->n_spare--;
        topics->spare_bytes -= kv_message_cost(record);
    }
    topic->n--;
    topic->bytes -= kv_message_cost(record);
    topics->bytes -= kv_message_cost(record);
    topics->hash -= kv_record_hash(record);
    return record;
}

/* Takes back the newest message, which no pin has seen. */
static void undo_newest(struct kv_topics *topics, struct kv_topic *topic)
{
    unlist_spare(topics, topic);
    kv_record_free(topics->names.slabs, uncount(topics, topic, topic->n - 1));
    list_spare(topics, topic);
}

/* The n oldest messages of the topic go; with the last one the topic. */
static void drop_oldest(struct kv_topics *topics, struct kv_topic *topic, size_t n)
{
    struct kv_topic_position dropped = {0, 0};

    unlist_spare(topics, topic);
    for (; n > 0; n--) {
        struct kv_record *record = uncount(topics, topic, 0);

        dropped = kv_message_position(record);
        topic->first = (topic->first + 1) % topic->capacity;
        kv_tree_retire_record(&topics->messages, record);
    }
    list_spare(topics, topic);
    if (topic->n == 0) {
        topics->losses++;
        if (kv_topic_position_compare(topics->floor, dropped) < 0) {
            topics->floor = dropped;
        }
        remove_topic(topics, topic);
        return;
    }
    set_dropped(topics, topic, dropped);
    note_loss(topics, topic);
    if (topic->capacity > RING_MIN && topic->n < topic->capacity / 4) {
        resize_ring(topic, topic->capacity / 2);
    }
}

size_t kv_topics_drop_spare(struct kv_topics *topics, bool whole_topic)
{
    struct kv_topic *topic = (struct kv_topic *)kv_heap_first(&topics->spare);
    const size_t n = whole_topic ? topic->n_spare : 1;

    drop_oldest(topics, topic, n);
    return n;
}

/* ---------------------------------------------------------------- the command */

static bool has_excess(const struct kv_topic *topic, const struct kv_topic_retention *retention)
{
    const size_t n = topic->n - topic->n_excess;

    /* The newest message stays, however large. */
    return n > 1 &&
           (n > retention->messages || topic->bytes - topic->excess_bytes > retention->bytes);
}

/* The oldest message that is to stay goes when the command succeeds. */
static void drop_one(struct kv_topics *topics, struct kv_topic *topic)
{
    const uint64_t cost = kv_message_cost(message_at(topic, topic->n_excess));

    topics->spare_excess_bytes += topic->n_excess < topic->n_spare ? cost : 0;
    topic->n_excess++;
    topic->excess_bytes += cost;
    topics->excess_bytes += cost;
}

/* One more of a publication, which has so many already. */
static bool may_drop(struct kv_topics *topics, unsigned n)
{
    if (n < KV_TOPIC_DROPS_PER_PUBLISH) {
        return true;
    }
    if (topics->drops_left == 0) {
        return false;
    }
    topics->drops_left--;
    topics->n_drawn++;
    return true;
}

void kv_topics_begin_entry(struct kv_topics *topics)
{
    topics->drops_left = topics->drops_per_entry;
}

void kv_topics_publish(struct kv_topics *topics,
                       struct kv_topic *topic,
                       struct kv_kept_message message,
                       const struct kv_topic_retention *retention)
{
    message.position.number = topics->n_new++;
    if (topic->n_new++ == 0) {
        topic->next_changed = topics->changed;
        topics->changed = topic;
    }
    topics->new_revision = message.position.revision;
    kv_topics_append(topics, topic, &message);
    for (unsigned i = 0; has_excess(topic, retention) && may_drop(topics, i); i++) {
        drop_one(topics, topic);
    }
}

void kv_topics_publish_transient(struct kv_topics *topics,
                                 int64_t revision,
                                 const struct kv_topic_message *message)
{
    const struct kv_slice name = message->topic, payload = message->payload;
    struct kv_transient *transient = malloc(sizeof *transient + name.size + payload.size);

    KV_ASSERT(transient);
    if (name.size > 0) {
        memcpy(transient->bytes, name.data, name.size);
    }
    if (payload.size > 0) {
        memcpy(transient->bytes + name.size, payload.data, payload.size);
    }
    transient->message = (struct kv_topic_message){
        .position = {revision, topics->n_new++},
        .topic = kv_slice_of(transient->bytes, name.size),
        .payload = kv_slice_of(transient->bytes + name.size, payload.size),
        .is_sharded = message->is_sharded,
        .is_stray = message->is_stray,
    };
    transient->floor_before = topics->floor;
    transient->next = topics->transients;
    topics->transients = transient;
    topics->new_revision = revision;
    if (!message->is_sharded && !message->is_stray) {
        topics->floor = transient->message.position;
    }
}

/* Takes back the transient messages from this number on. */
static void undo_transients(struct kv_topics *topics, uint64_t number)
{
    struct kv_transient *newest;

    while ((newest = topics->transients) && newest->message.position.number >= number) {
        topics->floor = newest->floor_before;
        topics->transients = newest->next;
        free(newest);
    }
}

/* Returns them, the oldest first. */
static struct kv_transient *take_transients(struct kv_topics *topics)
{
    struct kv_transient *oldest = NULL, *transient;

    while ((transient = topics->transients)) {
        topics->transients = transient->next;
        transient->next = oldest;
        oldest = transient;
    }
    return oldest;
}

static void pass_on(const struct kv_topics *topics, const struct kv_topic_message *message)
{
    if (topics->publish) {
        topics->publish(
            topics->publish_arg, message, message->position.number + 1 == topics->n_new);
    }
}

/* Passes on the kept and the transient messages of the command, in their order. */
static void tell(struct kv_topics *topics)
{
    struct kv_transient *transient = take_transients(topics);
    struct kv_tree_cursor cursor;
    uint8_t revision[8];

    if (topics->changed) {
        kv_put_u64_be(revision, (uint64_t)topics->new_revision);
        kv_tree_seek(&topics->messages, kv_slice_of(revision, sizeof revision), &cursor);
    }
    for (uint64_t number = 0; number < topics->n_new; number++) {
        if (transient && transient->message.position.number == number) {
            struct kv_transient *next = transient->next;

            pass_on(topics, &transient->message);
            free(transient);
            transient = next;
        } else {
            const struct kv_record *record = kv_tree_cursor_get(&cursor);

            pass_on(topics,
                    &(struct kv_topic_message){.position = kv_message_position(record),
                                               .topic = kv_message_topic(record),
                                               .payload = kv_record_value(record)});
            kv_tree_next(&cursor);
        }
    }
    KV_ASSERT(!transient);
}

static struct kv_topic *take_changed(struct kv_topics *topics)
{
    struct kv_topic *topic = topics->changed;

    if (topic) {
        topics->changed = topic->next_changed;
    }
    return topic;
}

void kv_topics_commit(struct kv_topics *topics)
{
    struct kv_topic *topic;

    if (topics->n_new > 0) {
        tell(topics);
    }
    while ((topic = take_changed(topics))) {
        const size_t n_excess = topic->n_excess;

        topic->n_new = topic->n_excess = 0;
        topic->excess_bytes = 0;
        if (n_excess > 0) {
            drop_oldest(topics, topic, n_excess);
        }
    }
    topics->n_new = topics->n_drawn = 0;
    topics->excess_bytes = topics->spare_excess_bytes = 0;
}

void kv_topics_undo(struct kv_topics *topics)
{
    struct kv_topic *topic;

    undo_transients(topics, 0);
    while ((topic = take_changed(topics))) {
        for (; topic->n_new > 0; topic->n_new--) {
            undo_newest(topics, topic);
        }
        topic->n_excess = 0;
        topic->excess_bytes = 0;
        if (topic->n == 0) {
            remove_topic(topics, topic);
        }
    }
    topics->drops_left += topics->n_drawn;
    topics->n_new = topics->n_drawn = 0;
    topics->excess_bytes = topics->spare_excess_bytes = 0;
}

/* The newest message that was to go with the command's success stays. */
static void keep_one(struct kv_topics *topics, struct kv_topic *topic)
{
    const uint64_t cost = kv_message_cost(message_at(topic, topic->n_excess - 1));

    topic->n_excess--;
    topics->spare_excess_bytes -= topic->n_excess < topic->n_spare ? cost : 0;
    topic->excess_bytes -= cost;
    topics->excess_bytes -= cost;
}

/* Its messages from this number on. */
static void take_newest(struct kv_topics *topics, struct kv_topic *topic, uint64_t number)
{
    for (; topic->n_new > 0; topic->n_new--) {
        if (kv_message_position(message_at(topic, topic->n - 1)).number < number) {
            return;
        }
        if (topic->n_excess == topic->n) {
            keep_one(topics, topic);
        }
        undo_newest(topics, topic);
    }
}

void kv_topics_undo_since(struct kv_topics *topics,
                          uint64_t n_new,
                          const struct kv_topic_retention *retention)
{
    struct kv_topic **at = &topics->changed;
    struct kv_topic *topic;

    undo_transients(topics, n_new);
    while (topics->n_new > n_new && (topic = *at)) {
        take_newest(topics, topic, n_new);
        while (topic->n_excess > 0) {
            keep_one(topics, topic);
            if (topic->n_new > 0 && has_excess(topic, retention)) {
                drop_one(topics, topic);
                break;
            }
        }
        if (topic->n_new > 0) {
            at = &topic->next_changed;
            continue;
        }
        *at = topic->next_changed;
        if (topic->n == 0) {
            remove_topic(topics, topic);
        }
    }
    topics->n_new = n_new;
    /* The command may now end without a change, and so without kv_topics_commit(). */
    if (n_new == 0) {
        topics->n_drawn = 0;
    }
}

/* ---------------------------------------------------------------- age */

static const struct kv_record *oldest_of(const struct kv_topics *topics)
{
    struct kv_tree_cursor cursor;

    kv_tree_seek(&topics->messages, kv_slice_of(NULL, 0), &cursor);
    return kv_tree_cursor_get(&cursor);
}

/* Those that end within one step end together. */
static int64_t due_of(const struct kv_record *record, uint64_t age_ms)
{
    const int64_t due_ms = kv_message_time_ms(record) + (int64_t)age_ms;

    return (due_ms / KV_TOPIC_AGE_STEP_MS + 1) * KV_TOPIC_AGE_STEP_MS;
}

int64_t kv_topics_next_due_ms(const struct kv_topics *topics, uint64_t age_ms)
{
    const struct kv_record *oldest = oldest_of(topics);

    return oldest ? due_of(oldest, age_ms) : INT64_MAX;
}

void kv_topics_expire(struct kv_topics *topics, int64_t now_ms, uint64_t age_ms)
{
    const struct kv_record *oldest = oldest_of(topics);

    for (unsigned i = 0; i < KV_TOPIC_EXPIRE_MAX && oldest && due_of(oldest, age_ms) <= now_ms;
         i++) {
        /* It is the oldest of its topic, too. */
        drop_oldest(topics, kv_topics_find(topics, kv_message_topic(oldest)), 1);
        oldest = oldest_of(topics);
    }
}

/* ---------------------------------------------------------------- checks */

/* T10: what a topic has lost beyond the floor is found by its number. */
static void check_loss(const struct kv_topics *topics, const struct kv_topic *topic)
{
    const struct kv_record *record;
    uint8_t key[8];

    KV_ASSERT(topic->loss <= topics->losses);
    if (topic->loss == 0) {
        KV_ASSERT(kv_topic_position_compare(kv_topic_dropped(topic->record), topics->floor) <= 0);
        return;
    }
    record = kv_tree_find(&topics->by_loss, key_of_loss(topic->loss, key));
    KV_ASSERT(record && kv_topic_of(record) == topic);
}

/* T17: the spare messages are the topic's longest run of oldest messages by Redis. Returns their
 * bytes. */
static uint64_t check_spare(const struct kv_topics *topics, const struct kv_topic *topic)
{
    const struct kv_topic_position oldest = kv_message_position(message_at(topic, 0));
    uint64_t bytes = 0;
    size_t n = 0;

    for (; n < topic->n && message_at(topic, n)->by_redis; n++) {
        bytes += kv_message_cost(message_at(topic, n));
    }
    KV_ASSERT(n == topic->n_spare);
    KV_ASSERT(n == 0 || (topics->spare.items[topic->oldest.at] == &topic->oldest &&
                         topic->oldest.deadline_ms == oldest.revision &&
                         topic->oldest.number == oldest.number));
    return bytes;
}

/* T1: a topic has messages, its ring holds them in order, and they are behind what was dropped. */
static uint64_t check_topic(const struct kv_topics *topics, const struct kv_record *name)
{
    const struct kv_topic *topic = kv_topic_of(name);
    struct kv_topic_position before = kv_topic_dropped(name);
    uint64_t bytes = 0;
    uint64_t hash = hash_of_name(name);

    KV_ASSERT(topic->record == name && topic->n > 0 && topic->n <= topic->capacity);
    for (size_t i = 0; i < topic->n; i++) {
        const struct kv_record *record = topic->messages[(topic->first + i) % topic->capacity];

        KV_ASSERT(kv_tree_find(&topics->messages, kv_record_key(record)) == record);
        KV_ASSERT(kv_slice_equal(kv_message_topic(record), kv_record_key(name)));
        KV_ASSERT(kv_topic_position_compare(before, kv_message_position(record)) < 0);
        before = kv_message_position(record);
        bytes += kv_message_cost(record);
        hash += kv_record_hash(record);
    }
    KV_ASSERT(bytes == topic->bytes);
    check_loss(topics, topic);
    return hash;
}

void kv_topics_check_invariants(const struct kv_topics *topics, int64_t revision)
{
    struct kv_tree_cursor cursor;
    int64_t time_ms = 0;
    uint64_t n = 0, bytes = 0, hash = 0, n_lost = 0;
    uint64_t spare_bytes = 0, n_with_spare = 0, n_all_spare = 0;

    kv_tree_check_invariants(&topics->names);
    kv_tree_check_invariants(&topics->messages);
    kv_tree_check_invariants(&topics->by_loss);
    kv_heap_check_invariants(&topics->spare);
    /* T2: between two commands nothing is half done. */
    KV_ASSERT(!topics->changed && topics->n_new == 0 && topics->excess_bytes == 0);
    KV_ASSERT(topics->floor.revision <= revision);
    kv_tree_seek(&topics->names, kv_slice_of(NULL, 0), &cursor);
    for (const struct kv_record *name; (name = kv_tree_cursor_get(&cursor));
         kv_tree_next(&cursor)) {
        hash += check_topic(topics, name);
        n += kv_topic_of(name)->n;
        n_lost += kv_topic_of(name)->loss != 0;
        bytes += kv_topic_of(name)->bytes;
        spare_bytes += check_spare(topics, kv_topic_of(name));
        n_with_spare += kv_topic_of(name)->n_spare > 0;
        n_all_spare += is_all_spare(kv_topic_of(name));
    }
    KV_ASSERT(spare_bytes == topics->spare_bytes && topics->spare_excess_bytes == 0);
    KV_ASSERT(n_with_spare == topics->spare.n && n_all_spare == topics->spare_topics);
    /* T3: no message is without a topic; sums are those of what is there. */
    KV_ASSERT(n == kv_tree_count(&topics->messages) && bytes == topics->bytes &&
              hash == topics->hash);
    KV_ASSERT(n_lost == kv_tree_count(&topics->by_loss) && topics->n_drawn == 0);
    /* T4: the order of the log is that of age. */
    kv_tree_seek(&topics->messages, kv_slice_of(NULL, 0), &cursor);
    for (const struct kv_record *record; (record = kv_tree_cursor_get(&cursor));
         kv_tree_next(&cursor)) {
        KV_ASSERT(record->mod_revision <= revision && kv_message_time_ms(record) >= time_ms);
        time_ms = kv_message_time_ms(record);
    }
}
