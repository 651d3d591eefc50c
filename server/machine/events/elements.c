/* Which elements of a collection a revision changed: of an inline one by comparing the two packed
 * values, of a large one by the records of its elements. */
#include "proto/bytes.h"
#include "server/machine/events/internal.h"

#include "server/machine/commands/types/stream.h"
#include "server/machine/store/elements_index.h"
#include "server/machine/store/zset_index.h"
#include "server/machine/types/collection.h"

/* Of an element on the wire besides its bytes, at most. */
enum { ELEMENT_OVERHEAD_BYTES = 24 };
/* Of a list's old and new element; the rest of a frame is for the key and earlier elements. */
#define PAIR_BYTES_MAX (KV_REPLY_FRAME_BYTES_MAX - 256 * KV_KIB)

static void add_field(struct kv_event_builder *builder, const struct kv_element *element)
{
    const struct kv_slice name = element->name;
    const struct kv_slice value = element->value;
    Kv__Event *event = &builder->event;
    Kv__HashField *field = kv_reply_alloc(builder->machine, sizeof *field);

    kv__hash_field__init(field);
    field->name = kv_proto_of_slice(name);
    field->value = kv_proto_of_slice(value);
    field->ttl_ms = element->expires_at_ms == 0
                        ? 0
                        : (uint64_t)kv_remaining_ms(builder->machine, element->expires_at_ms);
    event->fields = kv_reply_grow(builder->machine,
                                  event->fields,
                                  event->n_fields,
                                  &builder->fields_capacity,
                                  sizeof(Kv__HashField *));
    event->fields[event->n_fields++] = field;
    builder->bytes += ELEMENT_OVERHEAD_BYTES + name.size + value.size;
}

static void add_member(struct kv_event_builder *builder, struct kv_slice name, double score)
{
    Kv__Event *event = &builder->event;
    Kv__ZSetMember *member = kv_reply_alloc(builder->machine, sizeof *member);

    kv__zset_member__init(member);
    member->member = kv_proto_of_slice(name);
    member->score = score;
    event->members = kv_reply_grow(builder->machine,
                                   event->members,
                                   event->n_members,
                                   &builder->members_capacity,
                                   sizeof(Kv__ZSetMember *));
    event->members[event->n_members++] = member;
    builder->bytes += ELEMENT_OVERHEAD_BYTES + name.size;
}

static void add_element(struct kv_event_builder *builder, struct kv_slice bytes)
{
    Kv__Event *event = &builder->event;

    event->elements = kv_reply_grow(builder->machine,
                                    event->elements,
                                    event->n_elements,
                                    &builder->elements_capacity,
                                    sizeof *event->elements);
    event->elements[event->n_elements++] = kv_proto_of_slice(bytes);
    builder->bytes += ELEMENT_OVERHEAD_BYTES + bytes.size;
}

static void add_removed(struct kv_event_builder *builder, struct kv_slice bytes)
{
    Kv__Event *event = &builder->event;

    event->removed = kv_reply_grow(builder->machine,
                                   event->removed,
                                   event->n_removed,
                                   &builder->removed_capacity,
                                   sizeof *event->removed);
    event->removed[event->n_removed++] = kv_proto_of_slice(bytes);
    builder->bytes += ELEMENT_OVERHEAD_BYTES + bytes.size;
}

static void add_new(struct kv_event_builder *builder,
                    enum kv_machine_type type,
                    const struct kv_element *element)
{
    switch (type) {
    case KV_MACHINE_TYPE_HASH:
        add_field(builder, element);
        return;
    case KV_MACHINE_TYPE_ZSET:
        add_member(builder, element->name, element->score);
        return;
    default:
        add_element(builder, element->name);
    }
}

/* ---------------------------------------------------------------- inline */

/* A packed value, taken apart. */
struct parts {
    size_t n;
    struct kv_element elements[KV_INLINE_ELEMENTS_MAX];
};

static void take_apart(const struct kv_record *record, struct parts *ret_parts)
{
    struct kv_packed packed = {0};
    size_t at = kv_packed_first();

    ret_parts->n = 0;
    if (!record) {
        return;
    }
    packed.type = (enum kv_machine_type)record->type;
    packed.data = kv_record_value(record).data;
    packed.size = record->value_size;
    while (ret_parts->n < kv_packed_count(&packed)) {
        at = kv_packed_get(&packed, at, &ret_parts->elements[ret_parts->n++]);
    }
}

static bool is_same(const struct kv_element *a, const struct kv_element *b)
{
    return kv_slice_equal(a->name, b->name) && kv_slice_equal(a->value, b->value) &&
           a->score == b->score;
}

static const struct kv_element *find_name(const struct parts *parts, struct kv_slice name)
{
    for (size_t i = 0; i < parts->n; i++) {
        if (kv_slice_equal(parts->elements[i].name, name)) {
            return &parts->elements[i];
        }
    }
    return NULL;
}

/* By name: at most 128 each. */
static void compare_named(struct kv_event_builder *builder,
                          enum kv_machine_type type,
                          const struct parts *old,
                          const struct parts *new)
{
    for (size_t i = 0; i < new->n; i++) {
        const struct kv_element *was = find_name(old, new->elements[i].name);

        if (!was || !is_same(was, &new->elements[i])) {
            add_new(builder, type, &new->elements[i]);
        }
    }
    for (size_t i = 0; i < old->n; i++) {
        if (!find_name(new, old->elements[i].name)) {
            add_removed(builder, old->elements[i].name);
        }
    }
}

/* What lies between the beginning and the end that both have. */
static void
compare_lists(struct kv_event_builder *builder, const struct parts *old, const struct parts *new)
{
    size_t front = 0;
    size_t back = 0;

    while (front < old->n &&
           front < new->n &&is_same(&old->elements[front], &new->elements[front])) {
        front++;
    }
    while (back < old->n - front &&
           back < new->n - front &&is_same(&old->elements[old->n - 1 - back],
                                           &new->elements[new->n - 1 - back])) {
        back++;
    }
    for (size_t i = front; i < new->n - back; i++) {
        add_element(builder, new->elements[i].name);
    }
    for (size_t i = front; i < old->n - back; i++) {
        add_removed(builder, old->elements[i].name);
    }
}

/* ---------------------------------------------------------------- large */

/* Groups, consumers and pending entries are not named. */
static void add_stream_change(struct kv_event_builder *builder, const struct kv_record *record)
{
    struct kv_machine *machine = builder->machine;
    const bool was_there = kv_event_before(machine, record, builder->is_archived) != NULL;
    struct kv_streams_id id;

    if (kv_element_name(record).data[0] != KV_STREAMS_ENTRY || (record->tombstone && !was_there)) {
        return;
    }
    id = kv_streams_id_of_element(record);
    if (record->tombstone) {
        KV_REPLY_APPEND(machine, &builder->event, removed_ids, kv_reply_id(machine, id));
    } else {
        KV_REPLY_APPEND(machine, &builder->event, entries, kv_reply_entry(machine, id, record));
    }
    builder->bytes += kv_cost_of_entry(record->tombstone ? NULL : record).bytes;
}

/* What the revision made of one element of a large collection. */
static void add_change(struct kv_event_builder *builder, const struct kv_record *record)
{
    const bool is_list = record->type == KV_MACHINE_TYPE_LIST;
    const struct kv_record *was = kv_event_before(builder->machine, record, builder->is_archived);
    const struct kv_slice value = kv_record_value(record);
    struct kv_element element = {.name = kv_element_name(record),
                                 .value = value,
                                 .expires_at_ms = kv_record_life(record).expires_at_ms};

    if (is_list && was) {
        if (!record->tombstone && kv_slice_equal(kv_record_value(was), value)) {
            return;
        }
        /* No frame holds two of the largest elements. The old one is then empty, as the previous
         * value of such a string is. */
        add_removed(builder,
                    was->value_size + value.size > PAIR_BYTES_MAX ? kv_slice_of(NULL, 0)
                                                                  : kv_record_value(was));
    } else if (record->tombstone && was) {
        add_removed(builder, element.name);
    }
    if (record->tombstone) {
        return;
    }
    if (is_list) {
        element.name = value;
    } else if (record->type == KV_MACHINE_TYPE_ZSET) {
        element.score = kv_score_of_bits(kv_get_u64(value.data));
        if (was && kv_slice_equal(kv_record_value(was), value)) {
            return; /* unreached: a score seldom changes to and fro in one revision */
        }
    } else if (record->type == KV_MACHINE_TYPE_SET && was) {
        return;
    }
    add_new(builder, (enum kv_machine_type)record->type, &element);
}

/* Records of a revision that may be of one collection's elements, in order. */
struct walk {
    const struct kv_elements_index *index; /* NULL: one after the other */
    uint64_t offset;
};

static struct walk begin_walk(struct kv_machine *machine,
                              const struct kv_machine_event *event,
                              uint64_t first,
                              uint64_t from)
{
    struct walk walk = {.offset = from};

    if (event->sequence - first > machine->store.elements_direct) {
        walk.index = kv_elements_index_of(
            &machine->store, kv_event_log(machine, event->is_archived), first, event->revision);
        walk.offset = kv_elements_index_begin(walk.index, kv_record_large(event->record).id, from);
    }
    return walk;
}

static void walk_on(struct walk *walk)
{
    walk->offset =
        walk->index ? kv_elements_index_next(walk->index, walk->offset) : walk->offset + 1;
}

/* The records of elements stand before the key's, in the same revision. */
static bool add_large(struct kv_event_builder *builder,
                      const struct kv_machine_event *event,
                      struct kv_event_room *room)
{
    struct kv_machine *machine = builder->machine;
    const struct kv_machine_history *history = kv_event_log(machine, event->is_archived);
    const uint64_t id = kv_record_large(event->record).id;
    const uint64_t first = kv_history_find(history, event->revision);
    const uint64_t end = event->sequence - first;
    /* room->elements also counts the short events, which the archive lacks. */
    const uint64_t from =
        event->is_archived
            ? kv_archive_find(&machine->store.past.archive, event->revision, room->elements) - first
            : room->elements;
    struct walk walk = begin_walk(machine, event, first, from);

    for (uint64_t n = 0; walk.offset < end; walk_on(&walk), n++) {
        struct kv_record *logged = kv_history_peek(history, first + walk.offset);
        const struct kv_record *record = NULL;

        if (n == room->records || (builder->bytes > 0 && builder->bytes >= room->bytes)) {
            room->elements = event->is_archived ? kv_archived_offset(logged) : walk.offset;
            return false;
        }
        if (logged->is_element && !logged->superseded && kv_get_u64_be(logged->bytes) == id) {
            record = kv_event_resolve(machine, logged, event->is_archived);
        }
        if (record) {
            (record->type == KV_MACHINE_TYPE_STREAM ? add_stream_change : add_change)(builder,
                                                                                      record);
        }
    }
    return true;
}

bool kv_event_add_elements(struct kv_event_builder *builder,
                           const struct kv_machine_event *event,
                           struct kv_event_room *room)
{
    const struct kv_record *new = event->record;
    const struct kv_record *old = event->before;
    const enum kv_machine_type type = (enum kv_machine_type) new->type;
    struct parts old_parts, new_parts;

    if (new->is_large && old &&
        old->is_large &&kv_record_large(old).id == kv_record_large(new).id) {
        return add_large(builder, event, room);
    }
    if (type == KV_MACHINE_TYPE_STREAM && !old &&
        kv_streams_head_of(new).born_revision == event->revision) {
        return add_large(builder, event, room);
    }
    builder->event.replaced = new->is_large || (old && (old->type != new->type || old->is_large));
    if (builder->event.replaced) {
        return true;
    }
    take_apart(old, &old_parts);
    take_apart(new, &new_parts);
    if (type == KV_MACHINE_TYPE_LIST) {
        compare_lists(builder, &old_parts, &new_parts);
    } else {
        compare_named(builder, type, &old_parts, &new_parts);
    }
    return true;
}
