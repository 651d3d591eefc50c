/* Room for answers (node.h): a connection counts those between the core and its socket. What counts
 * outlives the connection by the way of its last word to the core. */
#include "server/net/net_internal.h"

#include "common/assert.h"
#include "common/budget.h"
#include "common/inline.h"

#include <stdlib.h>

struct kv_net_room *kv_net_room_new(void)
{
    struct kv_net_room *room = calloc(1, sizeof *room);

    if (room) {
        atomic_init(&room->references, 1);
        atomic_init(&room->next_id, UINT64_MAX);
        room->pieces_id = UINT64_MAX;
    }
    return room;
}

void kv_net_room_release(struct kv_net_room *room)
{
    if (room && atomic_fetch_sub_explicit(&room->references, 1, memory_order_acq_rel) == 1) {
        free(room);
    }
}

bool kv_net_room_has(struct kv_net_room *room, const struct kv_net_room *all)
{
    /* An empty room always has space, so only its own bytes can make it wait. */
    const uint64_t max_bytes =
        atomic_load_explicit(&all->bytes, memory_order_relaxed) < KV_CALL_ROOMS_BYTES_MAX
            ? KV_CONNECTION_STREAM_BYTES_MAX
            : 1;

    if (atomic_load(&room->bytes) < max_bytes) {
        return true;
    }
    atomic_store(&room->is_awaited, true);
    /* The thread may have made room before it could see that. */
    return atomic_load(&room->bytes) < max_bytes;
}

uint64_t kv_net_read_replies_max(void)
{
    const uint64_t share = kv_budget_client_share() / 8 * 3;

    return share < KV_NET_ANSWER_BYTES_READS ? share : KV_NET_ANSWER_BYTES_READS;
}

/* All reads together have kv_net_read_replies_max(). Who has more than half of what is left of it
 * waits: so those with most are short first, and some is always left for who comes new. */
static bool has_share(uint64_t bytes)
{
    return bytes == 0 ||
           (bytes < KV_CONNECTION_OUT_BYTES_MAX &&
            2 * bytes + kv_budget_charged(KV_BUDGET_REPLIES) < kv_net_read_replies_max());
}

/* The replies that are held cannot leave before the next one: they do not count against it. */
static bool may_have(struct kv_net_room *room, uint64_t request_id)
{
    const uint64_t held =
        atomic_load(&room->next_id) == request_id ? atomic_load(&room->held_bytes) : 0;
    const uint64_t bytes = atomic_load(&room->reply_bytes);

    return has_share(bytes > held ? bytes - held : 0);
}

KV_INLINE enum kv_reply_room
kv_net_room_for_reply(struct kv_server *server, struct kv_net_room *room, uint64_t request_id)
{
    /* Others do not wait for who gets much, unless they get as much together. */
    if (server->turn_bytes >= (room->gets_much
                                   ? KV_NET_TURN_BYTES
                                   : 2 * KV_NET_TURN_BYTES + server->turn_largest_bytes)) {
        return KV_REPLY_NEXT_TURN;
    }
    if (request_id > room->pieces_id) {
        return KV_REPLY_WHEN_READ; /* the node asks again after the last piece */
    }
    if (may_have(room, request_id)) {
        return KV_REPLY_NOW;
    }
    atomic_store(&room->is_reply_awaited, true);
    /* As in kv_net_room_has. */
    return may_have(room, request_id) ? KV_REPLY_NOW : KV_REPLY_WHEN_READ;
}

/* The core looks again. */
static void tell(struct kv_net_room *room, struct kv_server *server)
{
    if (!atomic_exchange(&room->is_told, true)) {
        atomic_fetch_add(&room->references, 1);
        room->next_told = atomic_load(&server->rooms);
        while (!atomic_compare_exchange_weak(&server->rooms, &room->next_told, room)) {
        }
    }
    kv_wakeup_send(&server->wake);
}

void kv_net_room_hold(struct kv_net_room *room,
                      uint64_t next_id,
                      uint64_t held_bytes,
                      struct kv_server *server)
{
    atomic_store_explicit(&room->held_bytes, held_bytes, memory_order_relaxed);
    atomic_store(&room->next_id, next_id);
    if (atomic_load(&room->is_reply_awaited) && atomic_exchange(&room->is_reply_awaited, false)) {
        tell(room, server);
    }
}

void kv_net_room_make(struct kv_net_room *room,
                      size_t stream_bytes,
                      size_t reply_bytes,
                      struct kv_server *server)
{
    bool is_awaited = false;

    if (stream_bytes > 0) {
        atomic_fetch_sub(&room->bytes, stream_bytes);
        is_awaited = atomic_exchange(&room->is_awaited, false);
    }
    if (reply_bytes > 0) {
        atomic_fetch_sub(&room->reply_bytes, reply_bytes);
        is_awaited = atomic_exchange(&room->is_reply_awaited, false) || is_awaited;
    }
    if (is_awaited) {
        tell(room, server);
    }
}

void kv_net_rooms_take(struct kv_server *server)
{
    struct kv_net_room *room = atomic_exchange(&server->rooms, NULL);

    while (room) {
        struct kv_net_room *next = room->next_told;

        /* What is made from now on is told anew. */
        atomic_store(&room->is_told, false);
        if (server->node) {
            kv_node_stream_room(server->node, &room->listener);
        }
        kv_net_room_release(room);
        room = next;
    }
}
