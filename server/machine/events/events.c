#include "server/machine/events/events.h"

#include "common/assert.h"
#include "common/fiber.h"
#include "common/reached.h"
#include "proto/bytes.h"
#include "proto/wire.h"
#include "server/machine/events/internal.h"
#include "server/machine/events/survey.h"
#include "server/machine/state/retention.h"
#include "server/machine/store/shards/filter.h"

#include <string.h>

/* What a search for a revision counts for, in records. */
enum { SEEK_LOOKS = 8 };
/* An item is below a frame with this to spare. */
#define EVENT_BYTES_MAX (KV_REPLY_FRAME_BYTES_MAX - 64 * KV_KIB)
_Static_assert(KV_VALUE_BYTES_MAX + 64 * KV_KIB < EVENT_BYTES_MAX,
               "an event with a largest value fits without the previous one");

void kv_event_query_of(const Kv__Watch *watch,
                       uint8_t memory[KV_EVENT_QUERY_MEMORY_BYTES],
                       struct kv_event_query *ret_query)
{
    struct kv_bounds bounds;

    _Static_assert(sizeof bounds.end_memory == KV_EVENT_QUERY_MEMORY_BYTES, "an end fits");
    kv_bounds_of(watch->range, &bounds);
    *ret_query = (struct kv_event_query){
        .start = bounds.start,
        .end = bounds.end,
        .slots = kv_slice_of_proto(watch->range->slots),
        .served_slots = watch->range->served_slots,
        .has_end = bounds.has_end,
        .is_key =
            watch->range->special == KV__KEY_RANGE__SPECIAL__NONE && watch->range->end.len == 0,
        .with_previous = watch->with_previous,
        .keys_only = watch->keys_only,
        .no_elements = watch->no_elements,
    };
    if (bounds.end.data == bounds.end_memory) {
        memcpy(memory, bounds.end_memory, bounds.end.size);
        ret_query->end.data = memory;
    }
    for (size_t i = 0; i < watch->n_kinds; i++) {
        ret_query->kinds |= (uint8_t)(1u << watch->kinds[i]);
    }
    for (size_t i = 0; i < watch->n_types; i++) {
        ret_query->types |= (uint16_t)(1u << watch->types[i]);
    }
    ret_query->kinds = ret_query->kinds ? ret_query->kinds : UINT8_MAX;
    ret_query->types = ret_query->types ? ret_query->types : UINT16_MAX;
}

const struct kv_record *
kv_event_resolve(struct kv_machine *machine, struct kv_record *event, bool is_archived)
{
    struct kv_store *store = &machine->store;
    const struct kv_tree *tree = event->is_element ? &store->elements : &store->tree;
    const struct kv_record *next;

    if (!is_archived || event->tombstone) {
        return kv_history_resolve(tree, event);
    }
    next = kv_archive_next(&store->past.archive, event, event->mod_revision);
    return next ? next->older
                : kv_record_at(kv_tree_find(tree, kv_record_key(event)),
                               store->history.base_revision,
                               &store->copies);
}

const struct kv_record *
kv_event_before(struct kv_machine *machine, const struct kv_record *record, bool is_archived)
{
    const struct kv_record *first;

    if (!is_archived) {
        return kv_record_at(record, record->mod_revision - 1, &machine->store.copies);
    }
    first = kv_archive_next(&machine->store.past.archive, record, record->mod_revision - 1);
    return first ? first->older : NULL;
}

/* False: the record is no event. */
static bool make_event(struct kv_machine *machine,
                       struct kv_record *logged,
                       uint64_t sequence,
                       bool is_archived,
                       struct kv_machine_event *ret_event)
{
    const struct kv_record *record = logged->is_element || logged->superseded
                                         ? NULL
                                         : kv_event_resolve(machine, logged, is_archived);

    if (!record) {
        return false;
    }
    ret_event->before = kv_event_before(machine, record, is_archived);
    if (record->tombstone && !ret_event->before) {
        return false;
    }
    ret_event->revision = record->mod_revision;
    ret_event->key = kv_record_key(record);
    ret_event->record = record;
    ret_event->sequence = sequence;
    ret_event->is_archived = is_archived;
    ret_event->shards = machine->store.shards;
    ret_event->type = record->tombstone ? ret_event->before->type : record->type;
    ret_event->kind = !record->tombstone              ? KV__EVENT_KIND__EVENT_PUT
                      : kv_record_has_expired(record) ? KV__EVENT_KIND__EVENT_EXPIRE
                                                      : KV__EVENT_KIND__EVENT_DELETE;
    return true;
}

bool kv_event_passes(const struct kv_machine_event *event, const struct kv_event_query *query)
{
    struct kv_slot_filter filter = {0};

    if (query->served_slots || query->slots.size > 0) {
        filter = kv_slot_filter_of_set(event->shards, kv_proto_of_slice(query->slots));
    }
    return (query->kinds >> event->kind & 1) && (query->types >> event->type & 1) &&
           kv_slot_filter_passes(&filter, event->key);
}

void kv_machine_each_event(struct kv_machine *machine,
                           int64_t from_revision,
                           void (*fn)(void *arg, const struct kv_machine_event *event),
                           void *arg)
{
    const uint64_t end = kv_history_end_sequence(&machine->store.history);
    struct kv_machine_event event;

    for (uint64_t at = kv_history_find(&machine->store.history, from_revision); at < end; at++) {
        const size_t mark = kv_copies_mark(&machine->store.copies);

        kv_fiber_step();
        if (make_event(machine, kv_history_peek(&machine->store.history, at), at, false, &event)) {
            fn(arg, &event);
        }
        kv_copies_rewind(&machine->store.copies, mark);
    }
}

/* ---------------------------------------------------------------- packing */

static void fill_event(const struct kv_machine_event *event,
                       const struct kv_event_query *form,
                       struct kv_event_builder *builder)
{
    kv__event__init(&builder->event);
    builder->event.kind = event->kind;
    builder->event.kv = &builder->kv;
    if (event->record->tombstone) {
        kv__key_value__init(&builder->kv);
        builder->kv.key = kv_proto_of_slice(event->key);
        builder->kv.mod_revision = event->revision;
    } else {
        kv_key_value_fill(builder->machine, &builder->kv, event->record, form->keys_only);
    }
    if (form->with_previous && event->before) {
        kv_key_value_fill(builder->machine, &builder->previous, event->before, form->keys_only);
        builder->event.previous = &builder->previous;
    }
}

static void append(const Kv__Event *event, struct kv_buf *buf)
{
    const size_t size = kv__event__get_packed_size(event);
    uint8_t *p = kv_buf_reserve(buf, size + KV_EVENT_HEAD_BYTES_MAX);

    if (!p) {
        kv_out_of_memory("an event");
    }
    p = kv_wire_put(p, KV_EVENT_TAG, size);
    kv__event__pack(event, p);
    buf->size = (size_t)(p - buf->data) + size;
}

bool kv_event_pack(struct kv_machine *machine,
                   const struct kv_machine_event *event,
                   const struct kv_event_query *form,
                   struct kv_event_room *room,
                   struct kv_buf *buf)
{
    struct kv_event_builder builder = {.machine = machine, .is_archived = event->is_archived};
    bool is_whole = true;

    kv_arena_reset(&machine->store.arena);
    kv_machine_reset_scratch(machine);
    machine->store.is_read = true;
    fill_event(event, form, &builder);
    if (room->elements > 0) {
        builder.event.previous = NULL;
    }
    if (!form->keys_only && !form->no_elements && !event->record->tombstone &&
        kv_machine_type_is_collection((enum kv_machine_type)event->record->type)) {
        is_whole = kv_event_add_elements(&builder, event, room);
    }
    if (builder.event.previous &&
        2 * event->key.size + builder.kv.value.len + builder.previous.value.len > EVENT_BYTES_MAX) {
        builder.previous.value = (ProtobufCBinaryData){0, NULL};
    }
    append(&builder.event, buf);
    return is_whole;
}

/* ---------------------------------------------------------------- reading the past */

/* Appends one event unless it makes the piece too large. *ret_whole: all of its elements are
 * there. */
static bool add_event(struct kv_machine *machine,
                      const struct kv_machine_event *event,
                      const struct kv_event_query *query,
                      struct kv_event_position *position,
                      struct kv_event_piece *piece,
                      struct kv_buf *buf,
                      bool *ret_whole)
{
    const size_t size = buf->size;
    struct kv_event_room room = {
        .bytes = size < piece->max_bytes ? piece->max_bytes - size : 0,
        .records = piece->max_records,
        .elements = position->elements,
    };

    if (piece->n_events > 0 && size >= piece->max_bytes) {
        return false;
    }
    *ret_whole = kv_event_pack(machine, event, query, &room, buf);
    if (piece->n_events > 0 && buf->size > piece->max_bytes) {
        buf->size = size;
        return false;
    }
    piece->n_events++;
    position->elements = *ret_whole ? 0 : room.elements;
    position->in_fragment = true;
    return true;
}

/* Looks at one record of a log. False: the piece ends before it, or within. */
static bool read_record(struct kv_machine *machine,
                        uint64_t at,
                        bool is_archived,
                        const struct kv_event_query *query,
                        struct kv_event_position *position,
                        struct kv_event_piece *piece,
                        struct kv_buf *buf)
{
    struct kv_record *record = kv_history_peek(kv_event_log(machine, is_archived), at);
    struct kv_machine_event event;
    bool is_whole = true;

    /* A position also counts the short events, which other nodes may still have. */
    if (is_archived) {
        position->records = kv_archived_offset(record);
    }
    if (kv_event_query_has(query, kv_record_key(record)) &&
        make_event(machine, record, at, is_archived, &event) && kv_event_passes(&event, query) &&
        (!add_event(machine, &event, query, position, piece, buf, &is_whole) || !is_whole)) {
        return false;
    }
    position->records++;
    return true;
}

/* Returns the sequence of a position, and in which log that is. */
static uint64_t
seek(const struct kv_store *store, const struct kv_event_position *position, bool *ret_is_archived)
{
    *ret_is_archived = position->revision <= store->history.base_revision &&
                       kv_archive_is_used(&store->past.archive);
    return *ret_is_archived
               ? kv_archive_find(&store->past.archive, position->revision, position->records)
               : kv_history_find(&store->history, position->revision) + position->records;
}

void kv_machine_read_events(struct kv_machine *machine,
                            const struct kv_event_query *query,
                            struct kv_event_position *position,
                            struct kv_event_piece *piece,
                            struct kv_buf *buf)
{
    const struct kv_store *store = &machine->store;
    const struct kv_key_span span = kv_event_query_span(query);
    bool is_archived;
    uint64_t at = seek(store, position, &is_archived);

    KV_ASSERT(position->revision >= kv_machine_floor_of(machine, &span).start_revision);
    piece->n_events = 0;
    piece->n_looked = 0;
    piece->more = false;
    for (;;) {
        int64_t revision, next;

        if (is_archived && at == kv_history_end_sequence(&store->past.archive.events)) {
            is_archived = false;
            at = kv_history_find(&store->history, store->history.base_revision + 1);
        }
        if (!is_archived && at >= kv_history_end_sequence(&store->history)) {
            break;
        }
        revision = kv_history_revision_at(kv_event_log(machine, is_archived), at);
        kv_copies_reset(&machine->store.copies);
        if (revision > piece->to_revision) {
            break; /* unreached: callers read to the present revision */
        }
        if (revision != position->revision) {
            *position = (struct kv_event_position){.revision = revision};
        }
        next = kv_survey_next(piece->survey, revision);
        if (next > revision && piece->n_looked < piece->max_records) {
            KV_REACHED("survey-skips");
            piece->n_looked += SEEK_LOOKS;
            *position = (struct kv_event_position){.revision = next};
            at = seek(store, position, &is_archived);
        } else if (piece->n_looked++ >= piece->max_records ||
                   !read_record(machine, at++, is_archived, query, position, piece, buf)) {
            piece->more = true;
            break;
        }
    }
    if (!piece->more) {
        *position = (struct kv_event_position){.revision = piece->to_revision + 1};
    }
    piece->revision = position->revision - 1;
    piece->more_fragments = position->in_fragment;
}

/* ---------------------------------------------------------------- before the history */

/* The keys of a range at the end of a gap. */
struct gap {
    bool has_keys;
    const struct kv_record *put; /* of the gap's first revision */
};

/* False: there are other changes, or more records than one turn may look at. */
static bool walk_gap(const struct kv_store *store,
                     const struct kv_event_query *query,
                     int64_t revision,
                     struct gap *gap)
{
    const struct kv_key_span span = kv_event_query_span(query);
    const int64_t base = store->history.base_revision, own_base = kv_past_base(store, &span);
    const struct kv_record *record;
    struct kv_tree_cursor cursor;
    uint64_t looked = 0;

    kv_tree_seek(&store->tree, query->start, &cursor);
    for (;
         (record = kv_tree_cursor_get(&cursor)) && kv_event_query_has(query, kv_record_key(record));
         kv_tree_next(&cursor)) {
        const struct kv_record *archived =
            own_base < base ? kv_archive_next(&store->past.archive, record, own_base) : NULL;

        looked++;
        record = archived ? archived->older : record;
        while (looked <= KV_GAP_RECORDS_MAX && record && record->mod_revision > base) {
            record = kv_record_step_back(record, base, store->tree.copies, &looked);
        }
        if (looked > KV_GAP_RECORDS_MAX) {
            return false;
        }
        if (!record || record->tombstone) {
            continue;
        }
        gap->has_keys = true;
        if (record->mod_revision == revision && !gap->put) {
            gap->put = record;
        } else if (record->mod_revision >= revision) {
            return false;
        }
    }
    return true;
}

static bool add_put(struct kv_machine *machine,
                    const struct kv_event_query *query,
                    const struct kv_record *record,
                    struct kv_buf *buf)
{
    const struct kv_machine_event event = {.revision = record->mod_revision,
                                           .key = kv_record_key(record),
                                           .kind = KV__EVENT_KIND__EVENT_PUT,
                                           .type = record->type,
                                           .record = record,
                                           .shards = machine->store.shards};

    if (!kv_event_passes(&event, query)) {
        return true;
    }
    /* What it replaced is gone, and so are the changes of its elements. */
    if (query->with_previous || (!query->no_elements && kv_machine_type_is_collection(
                                                            (enum kv_machine_type)record->type))) {
        return false;
    }
    return kv_event_pack(machine, &event, query, &(struct kv_event_room){0}, buf);
}

bool kv_machine_may_read_gap(const struct kv_machine *machine, int64_t revision)
{
    return kv_deletions_cover(&machine->store.deletions, revision);
}

bool kv_machine_read_gap(struct kv_machine *machine,
                         const struct kv_event_query *query,
                         int64_t revision,
                         struct kv_buf *buf)
{
    const struct kv_deletions *deletions = &machine->store.deletions;
    const struct kv_key_span span = kv_event_query_span(query);
    struct gap gap = {0};

    kv_copies_reset(&machine->store.copies);
    if (!kv_machine_may_read_gap(machine, revision) ||
        !walk_gap(&machine->store, query, revision, &gap)) {
        return false;
    }
    /* A single key that has outlived the gap needs no other proof. */
    if (!(query->is_key && gap.has_keys) &&
        !kv_deletions_none_since(deletions, kv_span_prefix(&span), revision)) {
        return false;
    }
    return !gap.put || add_put(machine, query, gap.put, buf);
}
