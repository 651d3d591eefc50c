/* The router takes each request to the shard that serves it (docs/internals/shards/routers.md).
 *
 * It belongs to the *outer* session, which the program has opened, and which stays with the shard
 * that answered first. Each other shard gets an *inner* session. A request is packed once, and
 * passes from one session to the next. No I/O. */
#ifndef KV_CLIENT_ROUTER_H
#define KV_CLIENT_ROUTER_H

#include "client/lib/core/session_internal.h"
#include "proto/shards/slot.h"

/* Memory for a changed copy of a request. */
struct kv_narrowed {
    Kv__Request request;
    Kv__Range range;
    Kv__Count count;
    Kv__Watch watch;
    Kv__KeyRange keys;
};
/* Returns what a named shard is asked: a Range, Count or Watch means the keys that it serves. */
const Kv__Request *kv_router_narrow(const Kv__Request *request, struct kv_narrowed *copy);

/* Takes a request that is made and not yet added, if it returns 0. Opens the router if there is
 * none. shard: as in kv_call_options. KV_BUSY, KV_NO_MEMORY. */
int kv_router_submit(struct kv_session *outer,
                     struct kv_request *request,
                     const Kv__Request *original,
                     unsigned shard,
                     uint64_t *ret_id) KV_MUST_CHECK;
/* Returns the request with this id; NULL: it is not the router's. *ret_session is the one that has
 * it now, or NULL. */
struct kv_request *
kv_router_find(struct kv_router *router, uint64_t id, struct kv_session **ret_session);
/* Ends a request that no session has. */
void kv_router_cancel(struct kv_router *router, struct kv_request *request);
/* Ends what is left after the outer session's requests. Takes NULL. */
void kv_router_close(struct kv_router *router);

/* Checks which shard a connection has reached, and begins to route in the mode on.
 * KV_WRONG_NODE. */
int kv_router_on_hello(struct kv_session *session,
                       struct kv_endpoint *endpoint,
                       const Kv__HelloReply *hello,
                       struct kv_error *ret_error) KV_MUST_CHECK;
/* Takes the answer to a request that is still in the session. False: the request is not the
 * router's, so the session ends it. */
bool kv_router_on_answer(struct kv_session *session,
                         struct kv_request *request,
                         const struct kv_session_answer *answer);
void kv_router_on_timer(struct kv_router *router);

/* The outer session has index 0. */
unsigned kv_router_session_count(const struct kv_router *router);
struct kv_session *kv_router_session(const struct kv_router *router, unsigned index);
/* Counts the program's requests that have not ended. */
size_t kv_router_pending(const struct kv_router *router);

/* Opens the router if there is none, and routes from now on. Without memory it does nothing. */
void kv_router_turn_on(struct kv_session *outer);
/* Tells whether the session sends requests to the owners of their slots. */
bool kv_router_is_routing(const struct kv_session *outer);
/* Gives the slot of a range, and returns its likely owner. 0: it has no slot. */
unsigned
kv_router_owner(const struct kv_router *router, const Kv__KeyRange *range, unsigned *ret_slot);
/* Moves the slots that one shard is likely to serve from `slots` to *ret_part. Returns that shard;
 * 0: `slots` is empty. */
unsigned kv_router_divide(const struct kv_router *router,
                          struct kv_slot_set *slots,
                          struct kv_slot_set *ret_part);
void kv_router_all_slots(struct kv_slot_set *ret_slots);

#endif
