/* Inside of the router, shared by router.c (requests), router_map.c (the map and the sessions) and
 * router_gather.c (requests to all shards). */
#ifndef KV_CLIENT_ROUTER_INTERNAL_H
#define KV_CLIENT_ROUTER_INTERNAL_H

#include "client/lib/shards/router.h"

/* A session, and what the router knows of it. */
struct kv_seat {
    struct kv_session *session;
    uint64_t answered_ns;
    uint64_t troubled_until_ns; /* its answers were overdue: other shards are believed about it */
    bool is_free;               /* another session may take its place */
    bool is_asked;              /* for the map */
    uint64_t ask_at_ns;         /* not before: the last read was in vain */
    uint64_t ask_id;            /* drawn like a request's, if that read is linearizable; else 0 */
};

struct kv_known_shard {
    uint64_t cluster_id;  /* 0: there is no such shard */
    char *addresses;      /* owned: a list of endpoints, the leader first */
    struct kv_seat *seat; /* NULL: not needed yet */
};

enum kv_way {
    KV_WAY_OUTER,  /* to the node, or with the caller's own session: never to another shard */
    KV_WAY_ANY,    /* has no key, or is refused by any shard */
    KV_WAY_SHARD,  /* to `shard`, by the caller's wish */
    KV_WAY_SLOT,   /* to the owner of `slot` */
    KV_WAY_LISTED, /* lists slots, of which `slot` is the first: MOVED reaches the caller */
    KV_WAY_SLOTS,  /* gathered from the owners of all slots */
    KV_WAY_SHARDS, /* gathered from all shards */
};

/* A request of the router. It is *parked* while it has neither a seat nor a gather. */
struct kv_routed {
    struct kv_dlink link;
    struct kv_request *request;
    uint64_t id; /* the caller's; reserved in the outer session */
    struct kv_seat *seat;
    struct kv_gather *gather;
    enum kv_way way;
    unsigned shard;
    unsigned slot;
    bool may_gather;
    bool is_part;  /* of a gather */
    bool is_probe; /* was sent alone, to a slot in doubt */
    unsigned redirects;
    struct kv_seat *moved_by; /* with KV_WAY_LISTED: it ends when this one's map is read */
    uint64_t retry_at_ns;
    uint64_t passed_ns; /* when it came to its seat */
};

struct kv_router {
    struct kv_session *outer;
    bool is_on;    /* else only requests that name a shard leave the outer session */
    bool is_dirty; /* parked requests are to be looked at, and new ones wait for that */
    uint64_t wake_ns;

    struct kv_dlist requests; /* in the order of their submission */
    struct kv_routed **by_place;
    size_t n_places;
    size_t n_pending;
    size_t request_bytes;
    struct kv_slot_set held;     /* new requests of these wait for earlier ones */
    struct kv_slot_set in_doubt; /* got MOVED, and no other answer since */

    bool has_map;
    bool has_one_owner;
    bool is_outer_gone; /* its shard was removed or restored */
    uint64_t sharded_id;
    uint64_t listed_id;  /* requests with a lower id are older than the list of shards */
    struct kv_error why; /* the last read gave no map */
    uint64_t refused_id; /* requests with a lower id that wait for a map end with `why` */
    struct kv_homes homes;
    uint8_t owners[KV_ALL_SLOTS];
    struct kv_known_shard shards[KV_SHARDS_MAX + 1];

    struct kv_seat seats[KV_CLIENT_SESSIONS_MAX];
    unsigned n_seats;
    struct kv_seat *scout;         /* reads the map at the given endpoints, from any shard */
    struct kv_credential password; /* before the program changed it at some shard */
    unsigned surveyed;             /* the shard that was last asked because of trouble */
    unsigned n_surveys;            /* in a row */
    uint64_t survey_at_ns;
};

/* --- router.c --- */
void kv_router_wake_at(struct kv_router *router, uint64_t at_ns);
/* Has the parked requests looked at. */
void kv_router_stir(struct kv_router *router);
/* Finds the slots of all requests again, after a change of the home prefixes. */
void kv_router_on_homes(struct kv_router *router);

struct kv_part_options {
    const struct kv_routed *whole;
    unsigned shard; /* 0: the request lists slots */
    unsigned redirects;
    kv_session_end_fn end_fn;
    void *arg;
};
/* Errors as of kv_session_submit(). */
int kv_router_submit_part(struct kv_router *router,
                          const Kv__Request *original,
                          const struct kv_part_options *options,
                          uint64_t *ret_id) KV_MUST_CHECK;
/* Answers the caller of a request that no session has, and frees it. */
void kv_router_end(struct kv_router *router,
                   struct kv_routed *routed,
                   const struct kv_session_answer *answer);

/* --- router_map.c --- */
void kv_map_init(struct kv_router *router);
/* Closes the inner sessions. */
void kv_map_deinit(struct kv_router *router);
/* Returns the number of the shard with this cluster id; 0: there is none. */
unsigned kv_map_number(const struct kv_router *router, uint64_t cluster_id);
/* Returns the shard's seat, and opens its session if need be. NULL: the map has no address. */
struct kv_seat *kv_map_seat(struct kv_router *router, unsigned shard);
/* Reads the map there, unless a read is in progress. Takes NULL. */
void kv_map_read(struct kv_router *router, struct kv_seat *seat, bool is_linearizable);
void kv_map_note_trouble(struct kv_router *router, struct kv_seat *seat);
/* Reads the map at one shard after the other, with a backoff. */
void kv_map_survey(struct kv_router *router);
/* Closes the connections of sessions that nothing needs. */
void kv_map_tidy(struct kv_router *router);

/* --- router_gather.c --- */
/* Returns the first range of a request that has only ranges; else NULL. */
const Kv__KeyRange *kv_gather_first_range(const Kv__Request *request);
/* Tells whether the shards' answers for their slots add up to the request's. */
bool kv_gather_is_possible(const Kv__Request *request);
/* Sends the parts of a parked request, and ends it, maybe at once. KV_NO_MEMORY: it did neither. */
int kv_gather_start(struct kv_router *router, struct kv_routed *whole) KV_MUST_CHECK;
void kv_gather_cancel(struct kv_gather *gather);

#endif
