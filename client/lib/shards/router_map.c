/* What the router believes about the shards, and its sessions with them. */
#include "client/lib/core/keeper.h"
#include "client/lib/shards/router_internal.h"
#include "common/format.h"
#include "proto/shards/link.h"
#include "tls/crypto.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum {
    READ_MS = 2000,       /* deadline of a read of the map */
    SURVEY_MIN_MS = 100,  /* backoff of the reads for requests that are stuck */
    SURVEY_MAX_MS = 1000, /* a restored shard is found so soon */
    TROUBLED_MS = READ_MS + SURVEY_MAX_MS,
    ADDRESSES_MAX = KV_CLIENT_ENDPOINTS_MAX / 2, /* of a shard: leaves room for later members */
};
_Static_assert(KV_CLIENT_SESSIONS_MAX > KV_SHARDS_MAX + 2,
               "all shards, the outer session and the scout");

void kv_map_init(struct kv_router *router)
{
    router->seats[router->n_seats++].session = router->outer;
    router->password = router->outer->login.password;
    memset(router->owners, KV_HOME_SHARD, sizeof router->owners);
}

void kv_map_deinit(struct kv_router *router)
{
    while (router->n_seats > 1) {
        kv_session_close(router->seats[--router->n_seats].session);
    }
    for (unsigned shard = 1; shard <= KV_SHARDS_MAX; shard++) {
        free(router->shards[shard].addresses);
    }
    kv_crypto_cleanse(&router->password, sizeof router->password);
}

unsigned kv_map_number(const struct kv_router *router, uint64_t cluster_id)
{
    for (unsigned shard = 1; cluster_id != 0 && shard <= KV_SHARDS_MAX; shard++) {
        if (router->shards[shard].cluster_id == cluster_id) {
            return shard;
        }
    }
    return 0;
}

void kv_router_all_slots(struct kv_slot_set *ret_slots)
{
    *ret_slots = (struct kv_slot_set){0};
    memset(ret_slots->bits, 0xff, KV_SLOTS / 8);
    kv_slot_set_add(ret_slots, KV_HOME_SLOT);
}

unsigned kv_router_divide(const struct kv_router *router,
                          struct kv_slot_set *slots,
                          struct kv_slot_set *ret_part)
{
    unsigned shard = 0;

    *ret_part = (struct kv_slot_set){0};
    for (unsigned i = 0; i < KV_SLOT_SET_BYTES; i++) {
        for (unsigned slot = 8 * i; slots->bits[i] != 0 && slot < 8 * (i + 1); slot++) {
            if (kv_slot_set_has(slots, slot) && (shard == 0 || router->owners[slot] == shard)) {
                shard = router->owners[slot];
                kv_slot_set_add(ret_part, slot);
            }
        }
        slots->bits[i] ^= ret_part->bits[i];
    }
    return shard;
}

/* ---------------------------------------------------------------- sessions */

unsigned kv_router_session_count(const struct kv_router *router)
{
    return router->n_seats;
}

struct kv_session *kv_router_session(const struct kv_router *router, unsigned index)
{
    return router->seats[index].session;
}

static bool is_unneeded(const struct kv_router *router, const struct kv_seat *seat)
{
    return seat->session->n_requests == 0 &&
           (seat == router->scout || kv_map_number(router, seat->session->cluster_id) == 0);
}

/* Tells whether the driver has a connection of the session. */
static bool has_links(const struct kv_session *session)
{
    for (unsigned i = 0; i < session->n_endpoints; i++) {
        if (session->endpoints[i].state != KV_LINK_IDLE || session->endpoints[i].close_wanted) {
            return true;
        }
    }
    return false;
}

void kv_map_tidy(struct kv_router *router)
{
    for (unsigned k = 1; k < router->n_seats; k++) {
        struct kv_session *session = router->seats[k].session;

        if (!is_unneeded(router, &router->seats[k])) {
            continue;
        }
        router->seats[k].is_free = &router->seats[k] != router->scout && !has_links(session);
        session->once.state = session->once.state == KV_ONCE_OFF ? KV_ONCE_OFF : KV_ONCE_NONE;
        for (unsigned i = 0; i < session->n_endpoints; i++) {
            if (session->endpoints[i].state != KV_LINK_IDLE) {
                kv_endpoint_lose(session, router->outer->now_ns, &session->endpoints[i], "");
                session->endpoints[i].failures = 0;
            }
        }
    }
}

/* Opens an inner session, in the place of an unneeded one if there is any. NULL: it failed. */
static struct kv_seat *open_seat(struct kv_router *router, const char *endpoints)
{
    struct kv_session *outer = router->outer;
    const struct kv_client_options options = {
        .endpoints = endpoints,
        .name = outer->name,
        .impatient = outer->impatient,
        .compress = outer->compress,
        .no_session = outer->once.state == KV_ONCE_OFF,
        .session_ttl_ms = (unsigned)outer->once.ttl_wanted_ms,
    };
    struct kv_seat *seat = &router->seats[1];
    struct kv_session *inner;

    while (seat < router->seats + router->n_seats && !seat->is_free) {
        seat++;
    }
    if (seat == router->seats + KV_CLIENT_SESSIONS_MAX ||
        kv_session_open(&options, kv_session_random(outer), &inner, NULL) < 0) {
        return NULL;
    }
    inner->outer = outer;
    inner->now_ns = outer->now_ns;
    kv_credentials_inherit(&inner->login, &outer->login, &router->password);
    router->n_seats += !seat->session;
    kv_session_close(seat->session);
    *seat = (struct kv_seat){.session = inner};
    return seat;
}

struct kv_seat *kv_map_seat(struct kv_router *router, unsigned shard)
{
    struct kv_known_shard *known = &router->shards[shard];

    if (!known->seat && known->cluster_id != 0) {
        known->seat = open_seat(router, known->addresses);
        if (known->seat) {
            known->seat->session->cluster_id = known->cluster_id;
            kv_session_learn_addresses(known->seat->session, known->addresses);
        }
    }
    return known->seat;
}

static void append_address(char *list, size_t size, const char *address)
{
    kv_format(list + strlen(list), size - strlen(list), "%s,", address);
}

static struct kv_seat *scout_of(struct kv_router *router)
{
    const struct kv_session *outer = router->outer;
    char given[KV_CLIENT_ENDPOINTS_MAX * (KV_CLIENT_ADDRESS_BYTES + 1)] = "";

    if (router->scout) {
        return router->scout;
    }
    for (unsigned i = 0; i < outer->n_endpoints && !outer->endpoints[i].learned; i++) {
        append_address(given, sizeof given, outer->endpoints[i].address);
    }
    router->scout = open_seat(router, given);
    if (router->scout) {
        router->scout->session->stay = true;
    }
    return router->scout;
}

/* ---------------------------------------------------------------- hellos */

/* Tells whether a node with these ids is of another sharded cluster. */
static bool is_foreign(struct kv_router *router, uint64_t cluster_id, uint64_t sharded_id)
{
    /* Shard 1 never joins another one, but gets a new id by `shard off` and `shard init`. */
    if (sharded_id != 0 &&
        (router->sharded_id == 0 || kv_map_number(router, cluster_id) == KV_HOME_SHARD)) {
        router->sharded_id = sharded_id;
    }
    return sharded_id != 0 && sharded_id != router->sharded_id;
}

int kv_router_on_hello(struct kv_session *session,
                       struct kv_endpoint *endpoint,
                       const Kv__HelloReply *hello,
                       struct kv_error *ret_error)
{
    struct kv_session *outer = session->outer;
    const bool is_own = session->cluster_id == 0 || session->cluster_id == hello->cluster_id;
    struct kv_router *router;
    unsigned shard;

    if (is_own && hello->shard_mode == KV__SHARD_MODE__SHARDS_ON) {
        kv_router_turn_on(outer);
    }
    router = outer->router;
    if (!router) {
        return 0;
    }
    if (is_foreign(router, hello->leader_id != 0 ? hello->cluster_id : 0, hello->sharded_id)) {
        return kv_error_set(ret_error,
                            KV_WRONG_NODE,
                            "it is shard %u of another sharded cluster (%016" PRIx64
                            ", not %016" PRIx64 "): check the endpoints, and `kvctl shard list`",
                            hello->shard,
                            hello->sharded_id,
                            router->sharded_id);
    }
    if (router->scout && session == router->scout->session) {
        session->cluster_id = 0;
        for (unsigned i = 0; i < session->n_endpoints; i++) {
            session->endpoints[i].is_member = false;
        }
        return 0;
    }
    shard = kv_map_number(router, session->cluster_id);
    if (!is_own) {
        /* The address may be that of a load balancer over all shards. */
        endpoint->node_id = 0;
        endpoint->is_member = false;
        kv_session_learn_addresses(session, router->shards[shard].addresses);
        return kv_error_set(ret_error,
                            KV_WRONG_NODE,
                            "it is shard %u (cluster %016" PRIx64
                            "), not shard %u (cluster %016" PRIx64 ")",
                            hello->shard,
                            hello->cluster_id,
                            shard,
                            session->cluster_id);
    }
    if (session == outer && !router->has_map && hello->sharded_id != 0 && hello->shard == 0) {
        router->is_outer_gone = true;
        kv_router_turn_on(outer);
    }
    return 0;
}

/* ---------------------------------------------------------------- taking a map */

static bool is_troubled(const struct kv_router *router, unsigned shard)
{
    const struct kv_seat *seat = router->shards[shard].seat;

    return seat && router->outer->now_ns < seat->troubled_until_ns;
}

static void forget_shard(struct kv_router *router, unsigned shard)
{
    free(router->shards[shard].addresses);
    router->shards[shard] = (struct kv_known_shard){0};
}

/* Returns an owned list of endpoints, or NULL. */
static char *addresses_of(const Kv__Shard *shard)
{
    char list[ADDRESSES_MAX * (KV_CLIENT_ADDRESS_BYTES + 1)] = "";
    size_t leader = 0;

    for (size_t i = 0; i < shard->n_members; i++) {
        leader = shard->members[i]->node_id == shard->leader_id ? i : leader;
    }
    for (size_t i = 0; i < shard->n_members && i < ADDRESSES_MAX; i++) {
        const char *address = shard->members[(leader + i) % shard->n_members]->client_address;

        if (address[0] != '\0') {
            append_address(list, sizeof list, address);
        }
    }
    return strdup(list);
}

static void take_shard(struct kv_router *router, const Kv__Shard *shard)
{
    struct kv_known_shard *known = &router->shards[shard->number];

    if (shard->number == KV_HOME_SHARD && known->cluster_id != 0 &&
        known->cluster_id != shard->cluster_id) {
        kv_keeper_end_locks(router->outer->keeper);
    }
    forget_shard(router, kv_map_number(router, shard->cluster_id));
    forget_shard(router, shard->number);
    known->cluster_id = shard->cluster_id;
    known->addresses = addresses_of(shard);
    for (struct kv_seat *seat = router->seats; seat < router->seats + router->n_seats; seat++) {
        if (seat != router->scout && seat->session->cluster_id == shard->cluster_id) {
            known->seat = seat;
            seat->is_free = false;
        }
    }
    if (known->seat && !known->seat->session->stay) {
        kv_session_learn_addresses(known->seat->session, known->addresses);
    }
}

/* Shard 1 says which shards there are. Another one's list may be older than ours. */
static void take_shards(struct kv_router *router, const Kv__ShardState *state)
{
    const unsigned self = state->self->number;
    bool is_listed[KV_SHARDS_MAX + 1] = {false};

    for (size_t i = 0; i < state->map->n_shards; i++) {
        const Kv__Shard *shard = state->map->shards[i];
        const unsigned number = shard->number;

        if (number < 1 || number > KV_SHARDS_MAX || shard->cluster_id == 0) {
            continue;
        }
        is_listed[number] = true;
        if (self == KV_HOME_SHARD || self == number || !router->shards[number].seat ||
            is_troubled(router, number)) {
            take_shard(router, shard);
        }
    }
    for (unsigned number = 1; self == KV_HOME_SHARD && number <= KV_SHARDS_MAX; number++) {
        if (!is_listed[number]) {
            forget_shard(router, number);
        }
    }
    if (self == 0) {
        forget_shard(router, kv_map_number(router, state->self->cluster_id));
    }
    router->is_outer_gone =
        router->outer->cluster_id != 0 && kv_map_number(router, router->outer->cluster_id) == 0;
}

/* A shard knows which slots it serves. Its other hints count only where we cannot ask (RT4). */
static void take_owners(struct kv_router *router, const Kv__ShardState *state)
{
    const unsigned self = state->self->number;

    router->has_one_owner = true;
    for (unsigned slot = 0; slot < KV_SLOTS; slot++) {
        const unsigned hint = state->map->owners.data[slot];
        const unsigned ours = router->owners[slot];

        if (hint >= 1 && hint <= KV_SHARDS_MAX &&
            (!router->has_map || hint == self || ours == self ||
             router->shards[ours].cluster_id == 0 || is_troubled(router, ours))) {
            router->owners[slot] = (uint8_t)hint;
        }
        router->has_one_owner &= router->owners[slot] == KV_HOME_SHARD;
    }
}

static int
take_map(struct kv_router *router, const Kv__ShardState *state, struct kv_error *ret_error)
{
    struct kv_homes homes = {0};
    const bool is_first = !router->has_map;

    if (state->sharded_id == 0 || state->mode == KV__SHARD_MODE__SHARDS_OFF) {
        return kv_error_set(ret_error,
                            KV_MOVED,
                            "this cluster is no shard yet: run `kvctl shard init`, or `kvctl shard "
                            "add` with its endpoints");
    }
    /* The map of a backup would lead the clients of a copy to the original shards. */
    if (state->needs_repair) {
        return kv_error_set(
            ret_error, KV_MOVED, "this shard %s", kv_shard_stop_text(state->is_replaced));
    }
    if (!state->map || state->map->owners.len != KV_SLOTS ||
        kv_homes_of(state->home_prefixes, state->n_home_prefixes, &homes, NULL) < 0) {
        return kv_error_set(ret_error, KV_INTERNAL, "the server's map of the shards is malformed");
    }
    if (is_foreign(router, state->self->cluster_id, state->sharded_id)) {
        return kv_error_set(ret_error, KV_WRONG_NODE, "the map is of another sharded cluster");
    }
    take_shards(router, state);
    take_owners(router, state);
    router->has_map = true;
    router->outer->binding = (struct kv_binding){.is_firm = true};
    if (is_first || memcmp(&homes, &router->homes, sizeof homes) != 0) {
        router->homes = homes;
        kv_router_on_homes(router);
    }
    return 0;
}

/* ---------------------------------------------------------------- reading the map */

static int
on_state(struct kv_router *router, const struct kv_seat *seat, const Kv__ShardState *state)
{
    const bool is_off = seat->session == router->outer && state->mode == KV__SHARD_MODE__SHARDS_OFF;
    int status;

    /* RT5: a node that has just started has the state of its snapshot, or none. */
    if (!state->self || (router->has_map && state->self->leader_id == 0)) {
        return kv_error_set(&router->why, KV_CLOSED, "the shard that answered has no leader");
    }
    status = take_map(router, state, &router->why);
    if (state->mode == KV__SHARD_MODE__SHARDS_OFF && seat == router->shards[KV_HOME_SHARD].seat) {
        /* All other shards are removed. If the node is only behind, MOVED corrects this. */
        memset(router->owners, KV_HOME_SHARD, sizeof router->owners);
        router->has_one_owner = true;
    }
    if (seat->ask_id != 0 && (is_off || (status == 0 && state->self->number == KV_HOME_SHARD))) {
        router->listed_id = seat->ask_id;
        router->is_on = state->mode == KV__SHARD_MODE__SHARDS_ON;
    }
    return status;
}

static void on_read(void *arg, const struct kv_session_answer *answer)
{
    struct kv_session *session = arg;
    struct kv_router *router = session->outer->router;
    struct kv_seat *seat = router->seats;
    int status = KV_INTERNAL;

    session->once.n_internal--;
    if (router->outer->closing) {
        return;
    }
    while (seat->session != session) {
        seat++;
    }
    seat->is_asked = false;
    if (answer->status == 0 && answer->reply->result_case == KV__REPLY__RESULT_SHARD_GET) {
        status = on_state(router, seat, answer->reply->shard_get);
    } else if (answer->status < 0) {
        const bool is_awaited = router->has_map ? seat->ask_id != 0 : seat != router->scout;
        const bool is_refused = kv_status_retry(answer->status) == KV_RETRY_NEVER;

        kv_error_set(
            &router->why, is_refused ? answer->status : KV_CLOSED, "%s", answer->error->message);
        if (is_awaited && (is_refused || (session->impatient && !has_links(session)))) {
            router->refused_id = kv_session_spare_id(session);
        }
    }
    if (status < 0) {
        seat->troubled_until_ns = session->now_ns + TROUBLED_MS * KV_NS_PER_MS;
    } else {
        seat->troubled_until_ns = 0;
    }
    seat->ask_at_ns = status < 0 ? session->now_ns + SURVEY_MIN_MS * KV_NS_PER_MS : 0;
    kv_router_stir(router);
}

void kv_map_read(struct kv_router *router, struct kv_seat *seat, bool is_linearizable)
{
    const uint64_t now_ns = router->outer->now_ns;
    Kv__Request request = KV__REQUEST__INIT;
    Kv__ShardGet get = KV__SHARD_GET__INIT;

    if (!seat || seat->is_asked || now_ns < seat->ask_at_ns) {
        return;
    }
    /* Hints need no quorum, so a shard without a leader still leads to the others. */
    request.serializable = !is_linearizable;
    request.command_case = KV__REQUEST__COMMAND_SHARD_GET;
    request.shard_get = &get;
    seat->ask_id = is_linearizable ? kv_session_spare_id(seat->session) : 0;
    if (kv_session_submit_own(seat->session, now_ns + READ_MS * KV_NS_PER_MS, &request, on_read) ==
        0) {
        seat->is_asked = true;
        kv_session_wake_at(seat->session, now_ns);
    }
}

void kv_map_survey(struct kv_router *router)
{
    const uint64_t now_ns = router->outer->now_ns;
    unsigned shard = router->surveyed;

    if (now_ns < router->survey_at_ns) {
        return;
    }
    if (now_ns > router->survey_at_ns + TROUBLED_MS * KV_NS_PER_MS) {
        router->n_surveys = 0;
    }
    do {
        shard = (shard + 1) % (KV_SHARDS_MAX + 1);
    } while (shard != 0 && (router->shards[shard].cluster_id == 0 || is_troubled(router, shard)));
    router->surveyed = shard;
    router->survey_at_ns =
        now_ns +
        kv_session_backoff_ns(router->outer, ++router->n_surveys, SURVEY_MIN_MS, SURVEY_MAX_MS);
    kv_map_read(router, shard ? kv_map_seat(router, shard) : scout_of(router), false);
}

void kv_map_note_trouble(struct kv_router *router, struct kv_seat *seat)
{
    seat->troubled_until_ns = router->outer->now_ns + TROUBLED_MS * KV_NS_PER_MS;
    kv_map_survey(router);
}
