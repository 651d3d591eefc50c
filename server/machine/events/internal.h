/* What events.c and elements.c share. */
#ifndef KV_MACHINE_EVENTS_INTERNAL_H
#define KV_MACHINE_EVENTS_INTERNAL_H

#include "server/machine/commands/answer.h"
#include "server/machine/events/events.h"

/* Field 2 of WatchEvents, and the bytes before an event at most: tag and size. */
enum { KV_EVENT_TAG = 2 << 3 | 2, KV_EVENT_HEAD_BYTES_MAX = 11 };

/* An event being made, in the arena of the machine. */
struct kv_event_builder {
    struct kv_machine *machine;
    bool is_archived;
    Kv__Event event;
    Kv__KeyValue kv;
    Kv__KeyValue previous;
    size_t fields_capacity, elements_capacity, members_capacity, removed_capacity;
    size_t bytes; /* of elements so far, about */
};

/* Returns the store's history, or the log of its archive. */
static inline const struct kv_machine_history *kv_event_log(const struct kv_machine *machine,
                                                            bool is_archived)
{
    return is_archived ? &machine->store.past.archive.events : &machine->store.history;
}
/* Returns the whole record of an event that is not superseded. */
const struct kv_record *
kv_event_resolve(struct kv_machine *machine, struct kv_record *event, bool is_archived);
/* What was there before the record's revision, or NULL. The revision must be after the base
 * revision of its log (M11). */
const struct kv_record *
kv_event_before(struct kv_machine *machine, const struct kv_record *record, bool is_archived);
/* The elements of a collection that the event's revision changed. As kv_event_pack(). */
bool kv_event_add_elements(struct kv_event_builder *builder,
                           const struct kv_machine_event *event,
                           struct kv_event_room *room);

#endif
