/* The states of all shards. They are read one after the other, so they are not of one moment. */
#include "client/kvctl/cli/login.h"
#include "client/kvctl/shards/shards.h"
#include "proto/shards/link.h"

#include <string.h>

static int refuse_stopped(struct kvctl_shards *shards, const Kv__ShardState *state, uint32_t shard)
{
    return kvctl_shards_refuse(
        shards,
        "shard %u %s",
        shard,
        state->is_replaced
            ? kv_shard_stop_text(true)
            : "was restored: run `kvctl shard repair ENDPOINTS...` with the endpoints of each "
              "shard. If another cluster has replaced this one, stop this one instead");
}

static bool is_number(uint32_t shard)
{
    return shard >= 1 && shard <= KV_SHARDS_MAX;
}

bool kvctl_shards_number(struct kvctl_shards *shards, const char *text, uint32_t *ret_shard)
{
    int64_t number;

    if (!kvctl_parse_number(text, 1, KV_SHARDS_MAX, &number)) {
        kvctl_shards_note(
            shards, "a shard is a number, 1 to %d, not \"%.100s\"", KV_SHARDS_MAX, text);
        return false;
    }
    *ret_shard = (uint32_t)number;
    return true;
}

/* Tells whether the state has all that the commands read of it. */
static bool is_complete(const Kv__ShardState *state, bool with_counts)
{
    if (!state->self || state->self->number == 0) {
        return state->self != NULL;
    }
    if (kv_shard_number(state) == 0) {
        return false;
    }
    for (size_t i = 0; i < state->map->n_shards; i++) {
        if (!is_number(state->map->shards[i]->number)) {
            return false;
        }
    }
    return !with_counts ||
           (state->n_slot_keys == KV_ALL_SLOTS && state->n_slot_bytes == KV_ALL_SLOTS &&
            state->n_slot_leased_keys == KV_ALL_SLOTS);
}

/* Tells whether the link's new login is accepted. An older server has no ShardGet. */
static bool ask_again(struct kvctl_shards *shards, uint32_t shard, const Kv__Request *request)
{
    int status;

    shards->links[shard].is_stale = true;
    status = kvctl_shards_call(shards, shard, request, &shards->links[shard].reply);
    return status == 0 || status == KV_UNSUPPORTED;
}

static void
try_other_logins(struct kvctl_shards *shards, uint32_t shard, const Kv__Request *request)
{
    struct kvctl_link *link = &shards->links[shard];
    const struct kv_error refusal = shards->error;

    for (size_t i = 0; i < KV_USER_PASSWORDS_MAX && shards->other_passwords[i]; i++) {
        link->password = shards->other_passwords[i];
        if (strcmp(link->password, shards->kvctl->login->password.text) != 0 &&
            ask_again(shards, shard, request)) {
            return;
        }
    }
    /* A new cluster gets its users later. */
    link->password = NULL;
    link->is_anonymous = !link->is_anonymous;
    if (!ask_again(shards, shard, request)) {
        shards->error = refusal;
        link->is_anonymous = false;
        link->is_stale = true;
    }
}

const Kv__ShardState *kvctl_shards_look(struct kvctl_shards *shards, uint32_t shard)
{
    struct kvctl_link *link = &shards->links[shard];
    Kv__ShardGet get = KV__SHARD_GET__INIT;
    const Kv__Request *request = KVCTL_REQUEST(SHARD_GET, shard_get, &get);

    get.with_counts = shards->with_counts;
    shards->states.of[shard] = NULL;
    kv_reply_free(link->reply);
    link->reply = NULL;
    if (kvctl_shards_call(shards, shard, request, &link->reply) == KV_UNAUTHENTICATED &&
        shards->kvctl->login->user) {
        try_other_logins(shards, shard, request);
    }
    if (link->reply && !is_complete(link->reply->shard_get, get.with_counts)) {
        kv_error_set(
            &shards->error, KV_INTERNAL, "%.300s sends a malformed state", link->endpoints);
        kv_reply_free(link->reply);
        link->reply = NULL;
    }
    return link->reply ? link->reply->shard_get : NULL;
}

int kvctl_shards_read(struct kvctl_shards *shards, uint32_t shard)
{
    const Kv__ShardState *state = kvctl_shards_look(shards, shard);
    struct kvctl_link *link = &shards->links[shard];

    if (state && state->self->number == shard && state->sharded_id == shards->sharded_id) {
        shards->states.of[shard] = state;
        return 0;
    }
    if (state) {
        kvctl_shards_refuse(shards,
                            "the cluster at %.200s is not shard %u: if it has lost its data, run "
                            "`kvctl shard repair`; after an unfinished `shard add` or `shard "
                            "remove`, run that again",
                            link->endpoints,
                            shard);
    }
    link->fault = shards->error;
    return link->fault.status;
}

/* Finds the sharded cluster of the endpoints. */
static int find(struct kvctl_shards *shards)
{
    const Kv__ShardState *state = kvctl_shards_look(shards, KVCTL_SEED);

    if (!state) {
        return shards->error.status;
    }
    if (state->sharded_id == 0 || !state->map) {
        return kvctl_shards_refuse(shards,
                                   "the cluster at %.200s is no shard: give the endpoints of a "
                                   "shard, or begin with `kvctl shard init`",
                                   shards->kvctl->endpoints);
    }
    if (state->needs_repair) {
        return refuse_stopped(shards, state, state->self->number);
    }
    shards->sharded_id = state->sharded_id;
    for (size_t i = 0; i < state->map->n_shards; i++) {
        kvctl_shards_learn(shards, state->map->shards[i]);
    }
    /* The endpoints may be one node of several, so the map is better where clients need it. */
    if (state->self->number != 0 &&
        (state->map->n_shards == 1 || shards->kvctl->login->local_dir)) {
        kvctl_shards_adopt(shards, state->self->number);
    }
    return 0;
}

int kvctl_shards_survey(struct kvctl_shards *shards)
{
    const int status = shards->sharded_id ? 0 : find(shards);
    const Kv__ShardMap *map = NULL;
    uint32_t n = 1;

    if (status != 0) {
        return status;
    }
    memset(shards->listed, 0, sizeof shards->listed);
    shards->states = (struct kvctl_states){{NULL}};
    /* The list is that of shard 1, or else of the first shard that answers. */
    for (; n <= KV_SHARDS_MAX && !map; n++) {
        if ((n == KV_HOME_SHARD || shards->links[n].endpoints[0]) &&
            kvctl_shards_read(shards, n) == 0) {
            map = shards->states.of[n]->map;
        }
    }
    if (!map) {
        shards->error = shards->links[KV_HOME_SHARD].fault;
        return shards->error.status;
    }
    for (size_t i = 0; i < map->n_shards; i++) {
        const Kv__Shard *entry = map->shards[i];

        shards->listed[entry->number] = entry;
        kvctl_shards_learn(shards, entry);
        if (entry->number >= n) {
            (void)!kvctl_shards_read(shards, entry->number);
        }
    }
    return 0;
}

int kvctl_shards_check(struct kvctl_shards *shards, uint32_t shard)
{
    const Kv__ShardState *state = shards->states.of[shard];

    if (!shards->listed[shard] && shard != KV_HOME_SHARD) {
        return kv_error_set(
            &shards->error, KV_NOT_FOUND, "there is no shard %u: see `kvctl shard list`", shard);
    }
    if (!state) {
        shards->error = shards->links[shard].fault;
        return shards->error.status ? shards->error.status
                                    : kvctl_shards_refuse(shards, "shard 1 does not answer");
    }
    if (state->needs_repair || !shards->listed[shard] ||
        state->self->cluster_id != shards->listed[shard]->cluster_id ||
        (shard == KV_HOME_SHARD && !kvctl_claims(&shards->states, shard, KV_HOME_SLOT))) {
        return refuse_stopped(shards, state, shard);
    }
    return 0;
}

int kvctl_shards_survey_all(struct kvctl_shards *shards)
{
    int status = kvctl_shards_survey(shards);

    for (uint32_t n = 1; n <= KV_SHARDS_MAX && status == 0; n++) {
        status = n == KV_HOME_SHARD || shards->listed[n] ? kvctl_shards_check(shards, n) : 0;
    }
    return status;
}

struct kv_slot_set kvctl_shards_slots(const struct kvctl_shards *shards, uint32_t shard)
{
    struct kv_slot_set slots = {{0}};

    for (unsigned slot = 0; slot < KV_SLOTS && shards->states.of[shard]; slot++) {
        if (kvctl_claims(&shards->states, shard, slot)) {
            kv_slot_set_add(&slots, slot);
        }
    }
    return slots;
}

bool kvctl_shards_has_slots(const struct kvctl_shards *shards, uint32_t shard)
{
    const struct kv_slot_set slots = kvctl_shards_slots(shards, shard);

    return kv_slot_set_count(&slots) > 0 || kvctl_claims(&shards->states, shard, KV_HOME_SLOT);
}

bool kvctl_shards_find_odd(const struct kvctl_shards *shards,
                           struct kv_slot_set *ret_unowned,
                           struct kv_slot_set *ret_shared)
{
    *ret_unowned = *ret_shared = (struct kv_slot_set){{0}};
    memset(ret_unowned->bits, 0xff, KV_SLOTS / 8);
    for (uint32_t n = 1; n <= KV_SHARDS_MAX; n++) {
        const struct kv_slot_set slots = kvctl_shards_slots(shards, n);

        for (size_t i = 0; i < KV_SLOTS / 8; i++) {
            ret_shared->bits[i] |= slots.bits[i] & (uint8_t)~ret_unowned->bits[i];
            ret_unowned->bits[i] &= (uint8_t)~slots.bits[i];
        }
    }
    return kv_slot_set_count(ret_unowned) + kv_slot_set_count(ret_shared) > 0;
}

static bool share_address(const Kv__Shard *a, const Kv__Shard *b)
{
    for (size_t i = 0; i < a->n_members; i++) {
        const char *address = a->members[i]->client_address;

        for (size_t k = 0; k < b->n_members && address[0]; k++) {
            if (strcmp(address, b->members[k]->client_address) == 0) {
                return true;
            }
        }
    }
    return false;
}

uint32_t kvctl_shards_find_in(const Kv__ShardMap *map, const Kv__Shard *cluster)
{
    uint32_t number = 0;

    for (size_t i = 0; i < map->n_shards; i++) {
        if (map->shards[i]->cluster_id == cluster->cluster_id) {
            return map->shards[i]->number;
        }
        number = share_address(map->shards[i], cluster) ? map->shards[i]->number : number;
    }
    return number;
}

int kvctl_shards_set(struct kvctl_shards *shards, uint32_t shard, Kv__ShardSet set)
{
    set.base = (ProtobufCMessage)PROTOBUF_C_MESSAGE_INIT(&kv__shard_set__descriptor);
    set.sharded_id = shards->sharded_id;
    set.shard = shard;
    return kvctl_shards_call(shards, shard, KVCTL_REQUEST(SHARD_SET, shard_set, &set), NULL);
}

static void warn_of_hints(struct kvctl_shards *shards)
{
    if (!kvctl_interrupted()) {
        kvctl_shards_note(shards, "the controller must update the map: %s", shards->error.message);
    }
}

void kvctl_shards_spread_hints(struct kvctl_shards *shards)
{
    struct kv_shard_hints hints;

    if (kvctl_shards_survey(shards) != 0 || kvctl_shards_check(shards, KV_HOME_SHARD) != 0) {
        warn_of_hints(shards);
        return;
    }
    kv_shard_hints_of(shards->states.of[KV_HOME_SHARD]->map, shards->states.of, &hints);
    for (uint32_t n = 1; n <= KV_SHARDS_MAX; n++) {
        if (shards->states.of[n] &&
            kvctl_shards_set(shards, n, KVCTL_CHANGE(HINTS, hints, &hints.map)) != 0) {
            warn_of_hints(shards);
        }
    }
}
