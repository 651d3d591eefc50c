#include "server/machine/types/stream_group.h"

#include "common/assert.h"

#include <string.h>

static struct kv_collection *collection_of(const struct kv_machine_group *group)
{
    return &group->stream->collection;
}

static struct kv_copies *copies_of(const struct kv_machine_group *group)
{
    return &collection_of(group)->store->copies;
}

/* ---------------------------------------------------------------- groups */

static struct kv_slice name_group(struct kv_streams_name *name, struct kv_slice group)
{
    kv_streams_name_begin(name, KV_STREAMS_GROUP);
    kv_streams_name_add(name, group);
    return kv_streams_name_bytes(name);
}

void kv_groups_name_begin(const struct kv_machine_group *group,
                          enum kv_streams_kind kind,
                          struct kv_streams_name *ret_name)
{
    kv_streams_name_begin(ret_name, KV_STREAMS_OF_GROUP);
    kv_streams_name_add_number(ret_name, group->number);
    ret_name->bytes[ret_name->size++] = (uint8_t)kind;
}

struct kv_machine_group kv_groups_of_element(struct kv_machine_stream *stream,
                                             const struct kv_record *element)
{
    const uint8_t *p = kv_record_value(element).data;

    return (struct kv_machine_group){
        .stream = stream,
        .name = kv_slice_after(kv_element_name(element), 1),
        .number = kv_get_u64(p),
        .last_id = {kv_get_u64(p + 8), kv_get_u64(p + 16)},
        .entries_read = (int64_t)kv_get_u64(p + 24),
    };
}

bool kv_groups_find(struct kv_machine_stream *stream,
                    struct kv_slice name,
                    struct kv_machine_group *ret_group)
{
    struct kv_streams_name whole;
    const struct kv_record *element =
        kv_streams_exists(stream) ? kv_element_find(&stream->collection, name_group(&whole, name))
                                  : NULL;

    if (element) {
        *ret_group = kv_groups_of_element(stream, element);
    }
    return element != NULL;
}

struct kv_machine_group kv_groups_new(struct kv_machine_stream *stream, struct kv_slice name)
{
    return (struct kv_machine_group){.stream = stream,
                                     .name = name,
                                     .number = ++stream->head.last_group,
                                     .entries_read = KV_GROUPS_UNKNOWN};
}

void kv_groups_put(const struct kv_machine_group *group)
{
    struct kv_streams_name name;
    uint8_t value[KV_STREAMS_GROUP_VALUE_BYTES];

    kv_put_u64(value, group->number);
    kv_put_u64(value + 8, group->last_id.ms);
    kv_put_u64(value + 16, group->last_id.sequence);
    kv_put_u64(value + 24, (uint64_t)group->entries_read);
    (void)kv_element_put(
        collection_of(group), name_group(&name, group->name), kv_slice_of(value, sizeof value));
}

void kv_groups_destroy(const struct kv_machine_group *group)
{
    struct kv_streams_name name;

    (void)kv_element_remove(collection_of(group), name_group(&name, group->name));
    kv_streams_name_begin(&name, KV_STREAMS_DESTROYED);
    kv_streams_name_add_number(&name, group->number);
    (void)kv_element_put(collection_of(group), kv_streams_name_bytes(&name), kv_slice_of(NULL, 0));
    group->stream->has_garbage = true;
}

uint64_t kv_groups_count(struct kv_machine_stream *stream)
{
    struct kv_streams_name prefix;

    kv_streams_name_begin(&prefix, KV_STREAMS_GROUP);
    return kv_streams_count(stream, &prefix);
}

void kv_groups_walk(struct kv_machine_stream *stream,
                    struct kv_slice from,
                    struct kv_streams_walk *ret_walk)
{
    struct kv_streams_name first, end;

    (void)name_group(&first, from);
    kv_streams_name_begin(&end, KV_STREAMS_GROUP);
    kv_streams_walk(stream, &first, &end, ret_walk);
}

/* ---------------------------------------------------------------- the lag
 *
 * Before machine version 11 it is that of Redis 7.2, which overlooks entries that were deleted
 * before their delivery. From then on it is that of Redis 8. */

/* Returns whether an entry from this id on may have been deleted from the middle of the stream. */
static bool
has_gaps_from(const struct kv_streams_head *head, struct kv_streams_id id, uint32_t version)
{
    const bool has_gaps = version >= 11
                              ? !kv_streams_id_is_zero(head->max_deleted_id)
                              : kv_streams_id_compare(head->max_deleted_id, head->first_id) >= 0;

    return head->length > 0 && has_gaps && kv_streams_id_compare(head->max_deleted_id, id) >= 0;
}

/* Returns how many entries were ever added up to the id. That is known only at the ends. */
static int64_t
added_through(const struct kv_streams_head *head, struct kv_streams_id id, uint32_t version)
{
    const int to_last = kv_streams_id_compare(id, head->last_id);
    const int to_first = kv_streams_id_compare(id, head->first_id);

    if (head->entries_added == 0 || to_last == 0 || (to_last < 0 && head->length == 0)) {
        return (int64_t)head->entries_added;
    }
    if (to_last > 0 || to_first > 0 || has_gaps_from(head, head->first_id, version)) {
        return KV_GROUPS_UNKNOWN;
    }
    return (int64_t)(head->entries_added - head->length + (to_first == 0));
}

/* Returns whether the group has skipped no entry since entries_read was right. */
static bool
has_counted_all(const struct kv_machine_group *group, struct kv_streams_id from, uint32_t version)
{
    const struct kv_streams_head *head = &group->stream->head;

    return group->entries_read != KV_GROUPS_UNKNOWN && !has_gaps_from(head, from, version) &&
           (version < 11 || kv_streams_id_compare(group->last_id, head->first_id) >= 0);
}

void kv_groups_advance(struct kv_machine_group *group, struct kv_streams_id id, uint32_t version)
{
    group->entries_read = has_counted_all(group, version >= 11 ? group->last_id : id, version)
                              ? (int64_t)kv_streams_count_up((uint64_t)group->entries_read)
                              : added_through(&group->stream->head, id, version);
    group->last_id = id;
}

int64_t kv_groups_lag(const struct kv_machine_group *group, uint32_t version)
{
    const struct kv_streams_head *head = &group->stream->head;
    const int64_t read = head->entries_added > 0 && has_counted_all(group, group->last_id, version)
                             ? group->entries_read
                             : added_through(head, group->last_id, version);

    if (version >= 11 && (head->length == 0 || read > (int64_t)head->entries_added)) {
        return 0;
    }
    return read == KV_GROUPS_UNKNOWN ? KV_GROUPS_UNKNOWN
                                     : (int64_t)(head->entries_added - (uint64_t)read);
}

/* ---------------------------------------------------------------- consumers */

static struct kv_slice name_consumer(struct kv_streams_name *name,
                                     const struct kv_machine_group *group,
                                     struct kv_slice consumer)
{
    kv_groups_name_begin(group, KV_STREAMS_CONSUMER, name);
    kv_streams_name_add(name, consumer);
    return kv_streams_name_bytes(name);
}

struct kv_groups_consumer kv_groups_consumer_of(const struct kv_record *element)
{
    const uint8_t *p = kv_record_value(element).data;

    return (struct kv_groups_consumer){
        .name = kv_slice_after(kv_element_name(element), KV_STREAMS_GROUP_PREFIX_BYTES + 1),
        .seen_ms = (int64_t)kv_get_u64(p),
        .active_ms = (int64_t)kv_get_u64(p + 8),
    };
}

bool kv_groups_find_consumer(const struct kv_machine_group *group,
                             struct kv_slice name,
                             struct kv_groups_consumer *ret_consumer)
{
    struct kv_streams_name whole;
    const struct kv_record *element =
        kv_element_find(collection_of(group), name_consumer(&whole, group, name));

    if (element) {
        *ret_consumer = kv_groups_consumer_of(element);
    }
    return element != NULL;
}

void kv_groups_put_consumer(const struct kv_machine_group *group,
                            const struct kv_groups_consumer *consumer)
{
    struct kv_streams_name name;
    uint8_t value[KV_STREAMS_CONSUMER_VALUE_BYTES];

    kv_put_u64(value, (uint64_t)consumer->seen_ms);
    kv_put_u64(value + 8, (uint64_t)consumer->active_ms);
    (void)kv_element_put(collection_of(group),
                         name_consumer(&name, group, consumer->name),
                         kv_slice_of(value, sizeof value));
}

void kv_groups_see_consumer(const struct kv_machine_group *group,
                            struct kv_slice name,
                            int64_t now_ms,
                            bool is_active)
{
    struct kv_groups_consumer consumer = {.name = name, .active_ms = KV_GROUPS_NEVER};

    if (kv_groups_find_consumer(group, name, &consumer) && consumer.seen_ms == now_ms &&
        (!is_active || consumer.active_ms == now_ms)) {
        return;
    }
    consumer.seen_ms = now_ms;
    consumer.active_ms = is_active ? now_ms : consumer.active_ms;
    kv_groups_put_consumer(group, &consumer);
}

void kv_groups_remove_consumer(const struct kv_machine_group *group, struct kv_slice name)
{
    const size_t mark = kv_copies_mark(copies_of(group));
    struct kv_groups_pending pending = {0};
    struct kv_streams_name whole;

    while (kv_groups_first_pending(group, &name, pending.id, &pending)) {
        (void)kv_groups_remove_pending(group, pending.id);
        kv_copies_rewind(copies_of(group), mark);
    }
    (void)kv_element_remove(collection_of(group), name_consumer(&whole, group, name));
}

uint64_t kv_groups_count_consumers(const struct kv_machine_group *group)
{
    struct kv_streams_name prefix;

    kv_groups_name_begin(group, KV_STREAMS_CONSUMER, &prefix);
    return kv_streams_count(group->stream, &prefix);
}

void kv_groups_walk_consumers(const struct kv_machine_group *group,
                              struct kv_streams_walk *ret_walk)
{
    struct kv_streams_name prefix;

    kv_groups_name_begin(group, KV_STREAMS_CONSUMER, &prefix);
    kv_streams_walk(group->stream, &prefix, &prefix, ret_walk);
}

/* ---------------------------------------------------------------- pending entries */

static void begin_pending(struct kv_streams_name *name,
                          const struct kv_machine_group *group,
                          const struct kv_slice *consumer)
{
    kv_groups_name_begin(group, consumer ? KV_STREAMS_OWNED : KV_STREAMS_PENDING, name);
    if (consumer) {
        name->bytes[name->size++] = (uint8_t)(consumer->size >> 8);
        name->bytes[name->size++] = (uint8_t)consumer->size;
        kv_streams_name_add(name, *consumer);
    }
}

static struct kv_slice name_pending(struct kv_streams_name *name,
                                    const struct kv_machine_group *group,
                                    const struct kv_slice *consumer,
                                    struct kv_streams_id id)
{
    begin_pending(name, group, consumer);
    kv_streams_name_add_id(name, id);
    return kv_streams_name_bytes(name);
}

struct kv_groups_pending kv_groups_pending_of(const struct kv_record *element)
{
    const struct kv_slice value = kv_record_value(element);

    return (struct kv_groups_pending){
        .id = kv_streams_id_of_element(element),
        .consumer = kv_slice_after(value, KV_STREAMS_PENDING_FIXED_BYTES),
        .delivered_ms = (int64_t)kv_get_u64(value.data),
        .deliveries = kv_get_u64(value.data + 8),
    };
}

/* Gives back the copies since the mark, but for the name of the consumer. */
static struct kv_groups_pending
keep_pending(const struct kv_machine_group *group, size_t mark, const struct kv_record *element)
{
    struct kv_groups_pending pending = kv_groups_pending_of(element);

    pending.consumer = kv_copies_keep_part(copies_of(group), mark, pending.consumer);
    return pending;
}

bool kv_groups_find_pending(const struct kv_machine_group *group,
                            struct kv_streams_id id,
                            struct kv_groups_pending *ret_pending)
{
    const size_t mark = kv_copies_mark(copies_of(group));
    struct kv_streams_name name;
    const struct kv_record *element =
        kv_element_find(collection_of(group), name_pending(&name, group, NULL, id));

    if (element) {
        *ret_pending = keep_pending(group, mark, element);
    }
    return element != NULL;
}

/* Takes a pending entry that was replaced or deleted out of its consumer's list. */
static void disown(const struct kv_machine_group *group, const struct kv_record *element)
{
    const struct kv_groups_pending pending = kv_groups_pending_of(element);
    struct kv_streams_name name;

    (void)kv_element_remove(collection_of(group),
                            name_pending(&name, group, &pending.consumer, pending.id));
}

void kv_groups_put_pending(const struct kv_machine_group *group,
                           const struct kv_groups_pending *pending)
{
    struct kv_collection *collection = collection_of(group);
    const struct kv_slice consumer = pending->consumer;
    struct kv_streams_name name;
    struct kv_record *element = kv_element_begin(collection,
                                                 name_pending(&name, group, NULL, pending->id),
                                                 KV_STREAMS_PENDING_FIXED_BYTES + consumer.size);
    uint8_t *p = element->bytes + kv_record_key_size(element);
    const struct kv_record *former;

    kv_put_u64(p, (uint64_t)pending->delivered_ms);
    kv_put_u64(p + 8, pending->deliveries);
    if (consumer.size > 0) {
        memcpy(p + KV_STREAMS_PENDING_FIXED_BYTES, consumer.data, consumer.size);
    }
    former = kv_element_commit(collection, element);
    if (former && kv_slice_equal(kv_groups_pending_of(former).consumer, consumer)) {
        return;
    }
    if (former) {
        disown(group, former);
    }
    (void)kv_element_put(
        collection, name_pending(&name, group, &consumer, pending->id), kv_slice_of(NULL, 0));
}

bool kv_groups_remove_pending(const struct kv_machine_group *group, struct kv_streams_id id)
{
    struct kv_streams_name name;
    const struct kv_record *former =
        kv_element_remove(collection_of(group), name_pending(&name, group, NULL, id));

    if (former) {
        disown(group, former);
    }
    return former != NULL;
}

uint64_t kv_groups_count_pending(const struct kv_machine_group *group,
                                 const struct kv_slice *consumer)
{
    struct kv_streams_name prefix;

    begin_pending(&prefix, group, consumer);
    return kv_streams_count(group->stream, &prefix);
}

struct kv_streams_id kv_groups_last_pending(const struct kv_machine_group *group)
{
    struct kv_streams_name next_kind;
    struct kv_element_cursor cursor;
    const struct kv_record *element;

    kv_groups_name_begin(group, KV_STREAMS_OWNED, &next_kind);
    kv_element_seek_before(collection_of(group), kv_streams_name_bytes(&next_kind), true, &cursor);
    element = kv_element_next(&cursor, NULL);
    KV_ASSERT(element);
    return kv_streams_id_of_element(element);
}

void kv_groups_walk_pending(const struct kv_machine_group *group,
                            const struct kv_slice *consumer,
                            struct kv_streams_id min,
                            struct kv_streams_walk *ret_walk)
{
    struct kv_streams_name from, end;

    (void)name_pending(&from, group, consumer, min);
    begin_pending(&end, group, consumer);
    kv_streams_walk(group->stream, &from, &end, ret_walk);
}

bool kv_groups_next_pending(const struct kv_machine_group *group,
                            struct kv_streams_walk *walk,
                            struct kv_groups_pending *ret_pending)
{
    const size_t mark = kv_copies_mark(copies_of(group));
    const struct kv_record *element = kv_streams_next(walk);

    if (!element) {
        return false;
    }
    if (kv_element_name(element).data[KV_STREAMS_GROUP_PREFIX_BYTES] == KV_STREAMS_OWNED) {
        const struct kv_streams_id id = kv_streams_id_of_element(element);

        kv_copies_rewind(copies_of(group), mark);
        return kv_groups_find_pending(group, id, ret_pending);
    }
    *ret_pending = keep_pending(group, mark, element);
    return true;
}

bool kv_groups_first_pending(const struct kv_machine_group *group,
                             const struct kv_slice *consumer,
                             struct kv_streams_id min,
                             struct kv_groups_pending *ret_pending)
{
    struct kv_streams_walk walk;

    kv_groups_walk_pending(group, consumer, min, &walk);
    return kv_groups_next_pending(group, &walk, ret_pending);
}
