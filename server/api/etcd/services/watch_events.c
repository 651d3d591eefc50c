#include "proto/wire.h"
#include "server/api/etcd/services/watch.h"

#include "proto/pack.h"
#include "proto/unpack.h"
#include "server/api/etcd/services/service.h"

struct event {
    Etcd__Event event;
    Etcd__KeyValue kv, previous;
};

void kv_etcd_watch_cache_clear(struct kv_etcd_watch_cache *cache)
{
    kv_shared_release(cache->item);
    kv_shared_release(cache->events);
    kv_shared_release(cache->unfinished);
    *cache = (struct kv_etcd_watch_cache){0};
}

static bool translate_event(struct kv_arena *arena, const Kv__Event *from, struct event *to)
{
    to->event = (Etcd__Event)ETCD__EVENT__INIT;
    to->event.type = from->kind == KV__EVENT_KIND__EVENT_PUT ? ETCD__EVENT__EVENT_TYPE__PUT
                                                             : ETCD__EVENT__EVENT_TYPE__DELETE;
    to->event.kv = &to->kv;
    to->event.prev_kv = from->previous ? &to->previous : NULL;
    return kv_etcd_key_value(arena, from->kv, true, &to->kv) &&
           (!from->previous || kv_etcd_key_value(arena, from->previous, true, &to->previous));
}

/* *ret_packed is owned, and stays untouched without events. False: no memory. */
static bool translate(struct kv_arena *arena,
                      Kv__Event *const *from,
                      size_t count,
                      struct kv_shared **ret_packed)
{
    Etcd__WatchResponse response = ETCD__WATCH_RESPONSE__INIT;
    struct event *events;

    if (count == 0) {
        return true;
    }
    events = kv_arena_alloc(arena, count * sizeof *events);
    response.n_events = count;
    response.events = kv_arena_alloc(arena, count * sizeof(Etcd__Event *));
    if (!events || !response.events) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        if (!translate_event(arena, from[i], &events[i])) {
            return false;
        }
        response.events[i] = &events[i].event;
    }
    *ret_packed = kv_shared_new(kv_proto_size(&response.base));
    if (*ret_packed) {
        kv_proto_pack(&response.base, (*ret_packed)->data);
    }
    return *ret_packed != NULL;
}

int kv_etcd_watch_cache_fill(struct kv_etcd_watch_cache *cache,
                             struct kv_shared *item,
                             struct kv_arena *scratch)
{
    const Kv__StreamItem *unpacked;
    const Kv__WatchEvents *all;
    size_t finished;

    if (cache->item == item) {
        return 0;
    }
    kv_etcd_watch_cache_clear(cache);
    unpacked = kv_proto_unpack_in(
        scratch, &kv__stream_item__descriptor, kv_slice_of(item->data, item->size));
    if (!unpacked) {
        return KV_NO_MEMORY;
    }
    all = unpacked->watch;
    finished = all->n_events;
    while (finished > 0 && all->events[finished - 1]->kv->mod_revision > all->revision) {
        finished--;
    }
    if (!translate(scratch, all->events, finished, &cache->events) ||
        (finished < all->n_events &&
         !translate(
             scratch, all->events + finished, all->n_events - finished, &cache->unfinished))) {
        kv_etcd_watch_cache_clear(cache);
        return KV_NO_MEMORY;
    }
    cache->item = kv_shared_hold(item);
    cache->revision = all->revision;
    return 0;
}

/* A packed event is a tag of one byte, its length as a varint, and that many bytes. */
static size_t first_event_size(struct kv_slice events)
{
    struct kv_slice rest = kv_slice_after(events, 1);
    uint64_t length = 0;

    (void)kv_varint_take(&rest, &length);
    return events.size - rest.size + length;
}

size_t kv_etcd_events_cut(struct kv_slice events, size_t max_bytes)
{
    size_t size = first_event_size(events);

    while (size < events.size) {
        const size_t next = size + first_event_size(kv_slice_after(events, size));

        if (next > max_bytes) {
            break;
        }
        size = next;
    }
    return size;
}
