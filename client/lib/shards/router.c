/* The way of a request through the sessions of a sharded cluster. */
#include "client/lib/shards/router_internal.h"
#include "common/math/min_max.h"
#include "proto/commands.h"
#include "proto/shards/route.h"

#include <stdlib.h>
#include <string.h>

enum {
    FREE_REDIRECTS = 2, /* followed without a backoff */
    LOOK_MS = 200,      /* between two looks for requests that are stuck */
    OVERDUE_MS = 400,   /* a shard without an answer for so long may be elsewhere by now */
    RESERVE_SHARE = 8,  /* of the client's limits: no request for such a shard uses it */
};

void kv_router_wake_at(struct kv_router *router, uint64_t at_ns)
{
    router->wake_ns = kv_min_u64(router->wake_ns, at_ns);
    kv_session_wake_at(router->outer, at_ns);
}

void kv_router_stir(struct kv_router *router)
{
    router->is_dirty = true;
    kv_router_wake_at(router, router->outer->now_ns);
}

static bool is_parked(const struct kv_routed *routed)
{
    return !routed->seat && !routed->gather;
}

/* ---------------------------------------------------------------- ways */

static unsigned first_slot(ProtobufCBinaryData slots)
{
    unsigned slot = 0;

    while (slot < KV_HOME_SLOT && !kv_slot_is_listed(slots, slot)) {
        slot++;
    }
    return slot;
}

static enum kv_way way_without_key(const Kv__Request *request)
{
    if (request->command_case == KV__REQUEST__COMMAND_SCRIPT_LOAD ||
        request->command_case == KV__REQUEST__COMMAND_SCRIPT_FLUSH) {
        return KV_WAY_SHARDS;
    }
    return kv_command_classify(request) == KV_COMMAND_NODE ||
                   kv_command_flags(request) & (KV_OF_SESSION | KV_LASTS)
               ? KV_WAY_OUTER
               : KV_WAY_ANY;
}

static void
find_way(const struct kv_router *router, const Kv__Request *request, struct kv_routed *routed)
{
    const struct kv_route route = kv_command_slot(&router->homes, request);
    const Kv__KeyRange *range = kv_gather_first_range(request);

    routed->may_gather = !routed->request->is_of_one_slot && kv_gather_is_possible(request);
    routed->slot = route.slot;
    if (routed->shard != 0) {
        routed->way = KV_WAY_SHARD;
    } else if (request->session) {
        routed->way = KV_WAY_OUTER;
    } else if (route.kind == KV_ROUTE_SLOT) {
        routed->way = KV_WAY_SLOT;
    } else if (route.kind == KV_ROUTE_LISTED && range && range->slots.len > 0) {
        routed->way = KV_WAY_LISTED;
        routed->slot = first_slot(range->slots);
    } else if (route.kind != KV_ROUTE_SPREAD) {
        routed->way = way_without_key(request);
    } else if (!router->has_map || router->has_one_owner) {
        /* A single shard may have other home prefixes or another mode by now. */
        routed->way = KV_WAY_SLOT;
        routed->slot = KV_HOME_SLOT;
    } else {
        routed->way = routed->may_gather ? KV_WAY_SLOTS : KV_WAY_ANY;
    }
}

/* Without memory the request keeps its way, which MOVED corrects. */
static void find_way_again(const struct kv_router *router, struct kv_routed *routed)
{
    const struct kv_request *request = routed->request;
    Kv__Request *unpacked =
        request->is_secret ? NULL : kv__request__unpack(NULL, request->body_size, request->body);

    if (unpacked) {
        find_way(router, unpacked, routed);
        kv__request__free_unpacked(unpacked, NULL);
    }
}

void kv_router_on_homes(struct kv_router *router)
{
    KV_DLIST_FOR_EACH (routed, &router->requests, struct kv_routed, link) {
        if (routed->way == KV_WAY_SLOT) {
            find_way_again(router, routed);
        }
    }
}

/* Returns the number of the shard that is to get the request; 0: the outer session's. */
static unsigned shard_of(const struct kv_router *router, const struct kv_routed *routed)
{
    if (routed->way == KV_WAY_SHARD) {
        return routed->shard;
    }
    if (!router->is_on || routed->way == KV_WAY_OUTER) {
        return 0;
    }
    if (routed->way == KV_WAY_SLOT || routed->way == KV_WAY_LISTED) {
        return router->owners[routed->slot];
    }
    return router->is_outer_gone ? KV_HOME_SHARD : 0;
}

static bool is_gathered(const struct kv_router *router, const struct kv_routed *routed)
{
    return router->is_on && (routed->way == KV_WAY_SLOTS || routed->way == KV_WAY_SHARDS);
}

/* NULL: the request goes to no single shard, or the map does not say where that is. */
static struct kv_seat *seat_of(struct kv_router *router, const struct kv_routed *routed)
{
    const unsigned shard = shard_of(router, routed);

    if (is_gathered(router, routed)) {
        return NULL;
    }
    return shard == 0 ? &router->seats[0] : kv_map_seat(router, shard);
}

/* Tells whether later requests of its slot may have to wait for its answer. */
static bool is_ordered(const struct kv_routed *routed)
{
    return routed->way == KV_WAY_SLOT && !routed->request->waits && !routed->request->item_fn;
}

bool kv_router_is_routing(const struct kv_session *outer)
{
    return outer->router && outer->router->is_on && outer->shard == 0;
}

unsigned
kv_router_owner(const struct kv_router *router, const Kv__KeyRange *range, unsigned *ret_slot)
{
    return kv_range_slot(&router->homes, range, ret_slot) ? router->owners[*ret_slot] : 0;
}

/* ---------------------------------------------------------------- into and out of sessions */

/* Shortens a wait by the time that it has spent at other shards. */
static void wait_for_the_rest(struct kv_router *router, struct kv_request *request)
{
    const uint64_t now_ns = router->outer->now_ns;
    const uint64_t left_ns = kv_max_u64(request->waits_until_ns, now_ns) - now_ns;
    Kv__Request *unpacked = kv__request__unpack(NULL, request->body_size, request->body);

    if (unpacked) {
        uint64_t *block_ms = kv_command_block_ms(unpacked);

        *block_ms = kv_min_u64(*block_ms, left_ns / KV_NS_PER_MS + 1);
        router->request_bytes -= request->body_size;
        request->body_size = kv__request__pack(unpacked, request->body);
        router->request_bytes += request->body_size;
        kv__request__free_unpacked(unpacked, NULL);
    }
}

/* False: the session has no room. */
static bool pass(struct kv_router *router, struct kv_routed *routed, struct kv_seat *seat)
{
    struct kv_request *request = routed->request;
    struct kv_session *session = seat->session;

    if (session != router->outer && kv_session_make_room(session) < 0) {
        return false;
    }
    if (request->waits && routed->redirects > 0) {
        wait_for_the_rest(router, request);
    }
    request->handle = session == router->outer ? routed->id : kv_session_reserve(session);
    free(request->last);
    request->last = NULL;
    routed->seat = seat;
    routed->passed_ns = router->outer->now_ns;
    routed->is_probe = is_ordered(routed) && kv_slot_set_has(&router->in_doubt, routed->slot);
    if (routed->is_probe) {
        kv_slot_set_add(&router->held, routed->slot);
    }
    kv_session_insert(session, request);
    return true;
}

/* Takes the request out of its session. Its stamp is finished there, and is never sent again. */
static void take_back(struct kv_router *router, struct kv_routed *routed, int status)
{
    struct kv_request *request = routed->request;
    struct kv_session *session = routed->seat->session;

    kv_session_take_out(session, request, status);
    if (session != router->outer) {
        kv_session_release(session, request->handle);
    }
    routed->seat = NULL;
    request->state = KV_REQUEST_QUEUED;
    request->sequence = 0;
    request->maybe_done = false;
    request->is_changing = false;
    request->refused_serial = 0;
    request->failures = 0;
    request->stalls = 0;
}

/* Parks the requests that wait at the wrong shard, and that cannot have been done there (H8).
 * cancels_reads: also the reads that a silent shard has got. */
static void recall(struct kv_router *router, bool cancels_reads)
{
    KV_DLIST_FOR_EACH (routed, &router->requests, struct kv_routed, link) {
        struct kv_request *request = routed->request;
        const struct kv_seat *seat = routed->seat;
        const bool is_sent = request->state == KV_REQUEST_SENT;
        const bool is_stuck_read = seat && request->read && !request->had_items && cancels_reads &&
                                   router->outer->now_ns < seat->troubled_until_ns;

        if (seat && (is_sent ? is_stuck_read : request->read || !request->maybe_done) &&
            seat != seat_of(router, routed)) {
            if (is_sent) {
                kv_endpoint_send_cancel(seat->session, request);
            }
            take_back(router, routed, KV_CLOSED);
        }
    }
}

/* ---------------------------------------------------------------- the list of requests */

/* Returns a request's record, which is not listed yet. NULL: no memory. */
static struct kv_routed *make_routed(struct kv_router *router, struct kv_request *request)
{
    const size_t n = router->outer->n_slots;
    struct kv_routed *routed;

    if (router->n_places < n) {
        struct kv_routed **places = realloc(router->by_place, n * sizeof(struct kv_routed *));

        if (!places) {
            return NULL;
        }
        memset(places + router->n_places, 0, (n - router->n_places) * sizeof(struct kv_routed *));
        router->by_place = places;
        router->n_places = n;
    }
    routed = malloc(sizeof *routed);
    if (routed) {
        *routed = (struct kv_routed){.request = request, .passed_ns = router->outer->now_ns};
    }
    return routed;
}

static void enlist(struct kv_router *router, struct kv_routed *routed, uint64_t id)
{
    routed->id = id;
    routed->request->routed = routed;
    router->by_place[kv_session_place(id)] = routed;
    router->n_pending += !routed->is_part;
    router->request_bytes += routed->request->body_size;
    kv_dlist_append(&router->requests, &routed->link);
}

void kv_router_end(struct kv_router *router,
                   struct kv_routed *routed,
                   const struct kv_session_answer *answer)
{
    struct kv_request *request = routed->request;

    if (routed->way == KV_WAY_SLOT && kv_slot_set_has(&router->held, routed->slot)) {
        kv_router_stir(router);
    }
    kv_dlist_remove(&router->requests, &routed->link);
    router->by_place[kv_session_place(routed->id)] = NULL;
    router->n_pending -= !routed->is_part;
    router->request_bytes -= request->body_size;
    kv_session_release(router->outer, routed->id);
    free(routed);
    request->end_fn(request->arg, answer);
    kv_request_free(request);
}

static void fail(struct kv_router *router, struct kv_routed *routed, struct kv_error error)
{
    kv_router_end(
        router, routed, &(struct kv_session_answer){.status = error.status, .error = &error});
}

struct kv_request *
kv_router_find(struct kv_router *router, uint64_t id, struct kv_session **ret_session)
{
    const size_t place = kv_session_place(id);
    const struct kv_routed *routed = place < router->n_places ? router->by_place[place] : NULL;

    if (!routed || routed->id != id) {
        return NULL;
    }
    *ret_session = routed->seat ? routed->seat->session : NULL;
    return routed->request;
}

void kv_router_cancel(struct kv_router *router, struct kv_request *request)
{
    if (request->routed->gather) {
        kv_gather_cancel(request->routed->gather);
    } else {
        fail(router,
             request->routed,
             (struct kv_error){KV_CLOSED, "stopped by the caller: nothing was done"});
    }
}

size_t kv_router_pending(const struct kv_router *router)
{
    return router->n_pending;
}

/* ---------------------------------------------------------------- open and close */

static int compare_handles(const void *a, const void *b)
{
    const uint64_t x = (*(struct kv_routed *const *)a)->request->handle;
    const uint64_t y = (*(struct kv_routed *const *)b)->request->handle;

    return (x > y) - (x < y);
}

/* Lists the requests that are older than the router: all of them, or none. */
static int adopt(struct kv_router *router)
{
    const struct kv_session *outer = router->outer;
    struct kv_routed **found = calloc(outer->n_requests + 1, sizeof(struct kv_routed *));
    int status = found ? 0 : KV_NO_MEMORY;
    size_t n = 0;

    for (size_t i = 0; i < outer->n_slots && status == 0; i++) {
        if (outer->slots[i] && !outer->slots[i]->internal) {
            found[n] = make_routed(router, outer->slots[i]);
            status = found[n++] ? 0 : KV_NO_MEMORY;
        }
    }
    if (status == 0) {
        qsort(found, n, sizeof(struct kv_routed *), compare_handles);
    }
    for (size_t i = 0; i < n; i++) {
        if (status < 0) {
            free(found[i]);
            continue;
        }
        found[i]->seat = &router->seats[0];
        find_way_again(router, found[i]);
        enlist(router, found[i], found[i]->request->handle);
    }
    free(found);
    return status;
}

/* NULL: no memory. */
static struct kv_router *router_of(struct kv_session *outer)
{
    struct kv_router *router;

    if (outer->router || !(router = calloc(1, sizeof *router))) {
        return outer->router;
    }
    router->outer = outer;
    router->wake_ns = UINT64_MAX;
    if (adopt(router) < 0) {
        free(router->by_place);
        free(router);
        return NULL;
    }
    kv_map_init(router);
    outer->router = router;
    return router;
}

void kv_router_turn_on(struct kv_session *outer)
{
    struct kv_router *router = outer->is_direct ? NULL : router_of(outer);

    if (router && (!router->is_on || !router->has_map)) {
        router->is_on = true;
        recall(router, false);
        kv_router_stir(router);
    }
}

void kv_router_close(struct kv_router *router)
{
    if (!router) {
        return;
    }
    kv_map_deinit(router);
    /* A gather ends with its last part. */
    for (size_t i = 0; i < router->n_places; i++) {
        if (router->by_place[i] && is_parked(router->by_place[i])) {
            fail(
                router, router->by_place[i], (struct kv_error){KV_CLOSED, "the client was closed"});
        }
    }
    KV_ASSERT(kv_dlist_is_empty(&router->requests));
    router->outer->router = NULL;
    free(router->by_place);
    free(router);
}

/* ---------------------------------------------------------------- submission */

static bool is_held(const struct kv_router *router, const struct kv_routed *routed)
{
    return routed->way == KV_WAY_SLOT && kv_slot_set_has(&router->held, routed->slot);
}

/* The requests for a failed shard wait until their deadlines, and must leave room for others. */
static bool lacks_room(struct kv_router *router, const struct kv_routed *routed)
{
    const bool is_nearly_full =
        router->n_pending >= KV_CLIENT_REQUESTS_MAX - KV_CLIENT_REQUESTS_MAX / RESERVE_SHARE ||
        router->request_bytes >= KV_CLIENT_BYTES_MAX - KV_CLIENT_BYTES_MAX / RESERVE_SHARE;
    const struct kv_seat *seat = is_nearly_full ? seat_of(router, routed) : NULL;

    return seat && router->outer->now_ns < seat->troubled_until_ns;
}

int kv_router_submit(struct kv_session *outer,
                     struct kv_request *request,
                     const Kv__Request *original,
                     unsigned shard,
                     uint64_t *ret_id)
{
    struct kv_router *router = router_of(outer);
    struct kv_routed *routed;
    struct kv_seat *seat;

    if (router && router->request_bytes + request->body_size > KV_CLIENT_BYTES_MAX) {
        return KV_BUSY;
    }
    routed = router ? make_routed(router, request) : NULL;
    if (!routed) {
        return KV_NO_MEMORY;
    }
    routed->shard = shard;
    find_way(router, original, routed);
    if (lacks_room(router, routed)) {
        free(routed);
        return KV_BUSY;
    }
    enlist(router, routed, kv_session_reserve(outer));
    if (ret_id) {
        *ret_id = routed->id;
    }
    seat = router->is_dirty || is_held(router, routed) ? NULL : seat_of(router, routed);
    if (!seat || !pass(router, routed, seat)) {
        kv_router_stir(router);
        return 0;
    }
    kv_router_wake_at(router, outer->now_ns + LOOK_MS * KV_NS_PER_MS);
    kv_session_steer_new(seat->session, outer->now_ns);
    return 0;
}

int kv_router_submit_part(struct kv_router *router,
                          const Kv__Request *original,
                          const struct kv_part_options *options,
                          uint64_t *ret_id)
{
    const struct kv_call_options call = {.repeatable = options->whole->request->may_repeat};
    struct kv_request *request;
    struct kv_routed *routed;
    const int status = router->outer->closing
                           ? KV_CLOSED
                           : kv_session_make(router->outer, original, &call, false, &request);

    if (status < 0) {
        return status;
    }
    routed = router->request_bytes > KV_CLIENT_BYTES_MAX ? NULL : make_routed(router, request);
    if (!routed) {
        kv_request_free(request);
        return KV_BUSY;
    }
    request->deadline_ns = options->whole->request->deadline_ns;
    request->end_fn = options->end_fn;
    request->arg = options->arg;
    routed->is_part = true;
    routed->shard = options->shard;
    routed->redirects = options->redirects;
    find_way(router, original, routed);
    enlist(router, routed, kv_session_reserve(router->outer));
    *ret_id = routed->id;
    kv_router_stir(router);
    return 0;
}

/* ---------------------------------------------------------------- answers */

static void follow_hint(struct kv_router *router, struct kv_routed *routed, const Kv__Hint *hint)
{
    if (!hint || hint->slot >= KV_ALL_SLOTS) {
        return;
    }
    if (hint->slot != KV_HOME_SLOT && hint->shard >= 1 && hint->shard <= KV_SHARDS_MAX) {
        router->owners[hint->slot] = (uint8_t)hint->shard;
    }
    kv_slot_set_add(&router->in_doubt, hint->slot);
    /* Only the server knows the slot of a script without declared keys. */
    if (routed->way == KV_WAY_ANY || routed->way == KV_WAY_SLOT) {
        routed->way = KV_WAY_SLOT;
        routed->slot = hint->slot;
    }
}

/* Parks a request that the seat's shard has refused with MOVED or SPREAD. */
static void redirect(struct kv_router *router, struct kv_routed *routed, const struct kv_error *why)
{
    struct kv_request *request = routed->request;
    struct kv_seat *seat = routed->seat;
    const bool is_unknown = request->maybe_done && !request->read && request->sequence == 0;
    struct kv_error error;

    kv_request_note(seat->session, request, why->status, why->message);
    take_back(router, routed, why->status);
    kv_router_stir(router);
    if (is_unknown) {
        /* H8: only the kept answer of a stamp speaks for earlier tries. */
        kv_error_set(
            &error, KV_OUTCOME_UNKNOWN, "an earlier try may have been done; %s", why->message);
        fail(router, routed, error);
        return;
    }
    if (request->is_stopped) {
        kv_router_cancel(router, request);
        return;
    }
    if (why->status == KV_SPREAD && routed->may_gather) {
        routed->way = KV_WAY_SLOTS;
    }
    routed->moved_by = routed->way == KV_WAY_LISTED ? seat : NULL;
    if (++routed->redirects > FREE_REDIRECTS) {
        routed->retry_at_ns =
            router->outer->now_ns + kv_session_backoff_ns(router->outer,
                                                          routed->redirects - FREE_REDIRECTS,
                                                          KV_CLIENT_RETRY_MIN_MS,
                                                          KV_CLIENT_RETRY_MAX_MS);
        /* A try that the deadline overtakes would leave its outcome unknown. */
        if (routed->retry_at_ns + KV_CLIENT_LAST_TRY_MS * KV_NS_PER_MS > request->deadline_ns) {
            routed->retry_at_ns = request->deadline_ns;
        }
    }
}

/* Ends a request with its session's answer. An error of the session itself names the shard. */
static void
conclude(struct kv_router *router, struct kv_routed *routed, const struct kv_session_answer *answer)
{
    const unsigned shard = answer->reply || routed->is_part || routed->way != KV_WAY_SLOT
                               ? 0
                               : kv_map_number(router, routed->seat->session->cluster_id);
    struct kv_error error;

    take_back(router, routed, answer->status);
    if (shard == 0) {
        kv_router_end(router, routed, answer);
        return;
    }
    kv_error_set(&error, answer->status, "shard %u: %s", shard, answer->error->message);
    fail(router, routed, error);
}

static bool goes_on(const struct kv_router *router, const struct kv_routed *routed, int status)
{
    if (routed->way == KV_WAY_OUTER || routed->way == KV_WAY_SHARD || routed->request->had_items) {
        return false;
    }
    /* The caller of a watch divides it, and needs the map for that. */
    return status == KV_MOVED || routed->may_gather ||
           (routed->request->endless && !router->has_map);
}

bool kv_router_on_answer(struct kv_session *session,
                         struct kv_request *request,
                         const struct kv_session_answer *answer)
{
    const bool is_refused =
        answer->reply && (answer->status == KV_MOVED || answer->status == KV_SPREAD);
    struct kv_router *router;
    struct kv_routed *routed;

    if (is_refused) {
        kv_router_turn_on(session->outer);
    }
    router = session->outer->router;
    routed = request->routed;
    if (!routed) {
        return false;
    }
    if (answer->reply && kv_status_retry(answer->status) <= KV_RETRY_NEVER) {
        routed->seat->answered_ns = session->now_ns;
        if (!is_refused) {
            routed->seat->troubled_until_ns = 0;
        }
        if (routed->is_probe) {
            router->in_doubt.bits[routed->slot / 8] &= (uint8_t) ~(1u << routed->slot % 8);
        }
    } else if (!session->outer->closing &&
               (session->current == KV_SESSION_NONE || session->now_ns >= request->deadline_ns)) {
        kv_map_note_trouble(router, routed->seat);
    }
    if (is_refused && answer->status == KV_MOVED) {
        follow_hint(router, routed, answer->reply->hint);
        kv_map_read(router, routed->seat, false);
        kv_router_stir(router);
    }
    if (is_refused && goes_on(router, routed, answer->status)) {
        redirect(router, routed, answer->error);
    } else {
        conclude(router, routed, answer);
    }
    return true;
}

/* ---------------------------------------------------------------- parked requests */

static struct kv_error why_late(const struct kv_router *router, const struct kv_routed *routed)
{
    const struct kv_error *last = routed->request->last;
    const unsigned shard = shard_of(router, routed);
    char endpoints[KV_ERROR_MESSAGE_SIZE];
    struct kv_error error;

    if (last) {
        kv_error_set(
            &error, last->status, "not done before the deadline; last answer of %s", last->message);
    } else if (!router->has_map) {
        kv_session_describe(router->outer, endpoints, sizeof endpoints);
        kv_error_set(&error,
                     router->why.status == KV_MOVED ? KV_MOVED : KV_CLOSED,
                     "no map of the shards before the deadline: %s",
                     router->why.status ? router->why.message : endpoints);
    } else if (routed->way == KV_WAY_SHARDS) {
        kv_error_set(&error, KV_CLOSED, "shard 1 did not list the shards before the deadline");
    } else if (shard != 0 && !router->shards[shard].seat) {
        kv_error_set(&error,
                     KV_CLOSED,
                     "no address of shard %u before the deadline: see `kvctl shard list`",
                     shard);
    } else {
        kv_error_set(
            &error, KV_CLOSED, "not sent before the deadline: earlier requests had no answer");
    }
    return error;
}

/* Tells whether the request depends on which shards there are now. Only shard 1 knows that. */
static bool needs_list(const struct kv_router *router, const struct kv_routed *routed)
{
    return routed->way == KV_WAY_SHARD ? router->shards[routed->shard].cluster_id == 0
                                       : routed->way == KV_WAY_SHARDS && router->is_on;
}

/* Does for a parked request what may end it. */
static void settle(struct kv_router *router, struct kv_routed *routed)
{
    const uint64_t now_ns = router->outer->now_ns;
    const bool lacks_list = needs_list(router, routed) && routed->id > router->listed_id;
    const bool lacks_map = !router->has_map && !seat_of(router, routed);
    struct kv_error error = {KV_MOVED, "the shard does not serve all of the slots"};

    if (now_ns >= routed->request->deadline_ns) {
        fail(router, routed, why_late(router, routed));
    } else if (routed->way == KV_WAY_SHARD && needs_list(router, routed) && !lacks_list) {
        kv_error_set(&error,
                     KV_INVALID,
                     "there is no shard %u: %s",
                     routed->shard,
                     router->has_map ? "see `kvctl shard list`" : "this cluster is not sharded");
        fail(router, routed, error);
    } else if ((lacks_map || lacks_list) && routed->id < router->refused_id) {
        fail(router, routed, router->why);
    } else if (lacks_map) {
        kv_map_read(router, &router->seats[0], router->why.status == KV_MOVED);
    } else if (lacks_list) {
        kv_map_read(router, kv_map_seat(router, KV_HOME_SHARD), true);
    } else if (routed->moved_by && !routed->moved_by->is_asked && now_ns >= routed->retry_at_ns) {
        fail(router, routed, routed->request->last ? *routed->request->last : error);
    } else if (is_gathered(router, routed) && kv_gather_start(router, routed) < 0) {
        fail(router, routed, (struct kv_error){KV_NO_MEMORY, "out of memory"});
    }
}

/* Passes on the parked requests that overtake none of their slot (RT2). */
static void pass_parked(struct kv_router *router)
{
    const uint64_t now_ns = router->outer->now_ns;

    router->held = (struct kv_slot_set){0};
    KV_DLIST_FOR_EACH (routed, &router->requests, struct kv_routed, link) {
        if (routed->seat && is_ordered(routed) &&
            (kv_slot_set_has(&router->in_doubt, routed->slot) ||
             routed->seat != seat_of(router, routed))) {
            kv_slot_set_add(&router->held, routed->slot);
        }
    }
    KV_DLIST_FOR_EACH (routed, &router->requests, struct kv_routed, link) {
        const bool backs_off = now_ns < routed->retry_at_ns;
        struct kv_seat *seat;

        if (!is_parked(routed)) {
            continue;
        }
        seat = backs_off || routed->moved_by || is_held(router, routed) ? NULL
                                                                        : seat_of(router, routed);
        if (seat && pass(router, routed, seat)) {
            continue;
        }
        if (routed->way == KV_WAY_SLOT) {
            kv_slot_set_add(&router->held, routed->slot);
        }
        kv_router_wake_at(router, backs_off ? routed->retry_at_ns : routed->request->deadline_ns);
    }
    router->is_dirty = false;
}

/* Looks for requests that another shard's map may help. */
static void look_for_trouble(struct kv_router *router)
{
    const uint64_t now_ns = router->outer->now_ns;

    KV_DLIST_FOR_EACH (routed, &router->requests, struct kv_routed, link) {
        const struct kv_request *request = routed->request;
        const uint64_t since_ns =
            kv_max_u64(routed->passed_ns, routed->seat ? routed->seat->answered_ns : 0);
        const bool is_overdue =
            now_ns >= since_ns + OVERDUE_MS * KV_NS_PER_MS &&
            !((request->waits || request->lasts) && request->state == KV_REQUEST_SENT);

        if (request->had_items || routed->gather || routed->way == KV_WAY_OUTER) {
            continue;
        }
        kv_router_wake_at(router, now_ns + LOOK_MS * KV_NS_PER_MS);
        if (routed->seat && is_overdue) {
            kv_map_note_trouble(router, routed->seat);
        } else if (!routed->seat && (is_overdue || routed->redirects > FREE_REDIRECTS)) {
            kv_map_survey(router);
        }
    }
}

void kv_router_on_timer(struct kv_router *router)
{
    const uint64_t now_ns = router->outer->now_ns;

    if (now_ns >= router->wake_ns) {
        router->wake_ns = UINT64_MAX;
        router->is_dirty = true;
        recall(router, router->has_map);
        /* By place: callbacks may submit and cancel. */
        for (size_t i = 0; i < router->n_places; i++) {
            if (router->by_place[i] && is_parked(router->by_place[i])) {
                settle(router, router->by_place[i]);
            }
        }
        pass_parked(router);
        look_for_trouble(router);
        kv_map_tidy(router);
    }
    for (unsigned i = 1; i < router->n_seats; i++) {
        struct kv_session *inner = router->seats[i].session;

        /* An impatient session connects before it judges by former failures. */
        kv_session_steer_new(inner, now_ns);
        if (now_ns >= inner->wake_ns) {
            kv_session_on_timer(inner, now_ns);
        }
        kv_session_wake_at(router->outer, inner->wake_ns);
    }
    kv_session_wake_at(router->outer, router->wake_ns);
}
