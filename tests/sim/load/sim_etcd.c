/* What the clients of etcd's API do (sim_rpc.h). Each has three calls at a time: a Watch RPC, a
 * call of the KV service, and one for a lock. Each response adds its claims (etcd_claims.h). */
#include "tests/sim/world/sim_rpc.h"

#include "common/assert.h"
#include "common/reached.h"
#include "server/api/etcd/services/service.h"
#include "server/api/etcd/services/watch.h"
#include "tests/sim/check/etcd_claims.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { THINK_MS = 120, WATCHES = 3, KEYS = 4, LEASE_S = 4, ROOM_BYTES_MAX = 300 };
enum { PROGRESS_MS = 700 };
enum { RPC_WATCH, RPC_KV, RPC_LOCK, RPCS };

/* A watch for the whole run, which is resumed after what it has received. Its id is its place + 1.
 */
struct interest {
    struct etcd_claim claim; /* the next one; `after` is 0 until a watch from now has begun */
    int64_t known;           /* to any client when the watch was asked for */
    bool is_open;
};

struct client {
    struct sim *sim;
    struct etcd_claims *claims;
    unsigned id;
    unsigned node;
    uint64_t last_id;
    struct sim_rpc rpcs[RPCS];
    struct kv_etcd_context etcd;
    struct kv_etcd_watch_cache cache;

    struct interest interests[WATCHES];
    struct interest *creating;

    struct etcd_keys keys; /* of the KV call */
    Etcd__KeyValue seen;   /* the numbers of the key that transactions change; zeros: absent */
    uint64_t seen_hash;
    char value[ETCD_CLAIM_KEY_BYTES];

    int64_t lease_id;                /* 0: none */
    char held[ETCD_CLAIM_KEY_BYTES]; /* the key of the lock that it holds; "": none */
};

struct sim_etcd {
    struct client clients[SIM_RPC_CLIENTS];
    struct etcd_claims claims;
};

static uint64_t pick(const struct client *client, uint64_t below)
{
    return sim_random(client->sim, SIM_RANDOM_ETCD, below);
}

static bool chance(const struct client *client, unsigned percent)
{
    return pick(client, 100) < percent;
}

static ProtobufCBinaryData bytes_of(const char *text)
{
    return (ProtobufCBinaryData){strlen(text), (uint8_t *)(uintptr_t)text};
}

/* Upper case sorts before the keys that the search for an order follows. */
static struct etcd_keys one_key(unsigned number)
{
    struct etcd_keys keys = {0};

    (void)snprintf(keys.start, sizeof keys.start, "E/%u", number);
    return keys;
}

static bool begin(struct client *client, unsigned rpc, const char *path)
{
    return sim_rpc_begin(
        &client->rpcs[rpc], kv_etcd_method_of_gateway(kv_slice_str(path)), client->node);
}

/* Sends the first request of a call. */
static void
call(struct client *client, unsigned rpc, const char *path, const ProtobufCMessage *request)
{
    if (begin(client, rpc, path)) {
        sim_rpc_message(&client->rpcs[rpc], request);
    }
}

/* ---------------------------------------------------------------- Watch */

static void receive_until(struct client *client, struct interest *interest, int64_t revision)
{
    if (revision < interest->claim.after) {
        sim_fail(
            client->sim, "a watch of etcd client %u went back to %" PRId64, client->id, revision);
    }
    interest->claim.revision = revision;
    etcd_claims_add(client->claims, interest->claim);
    interest->claim.after = revision;
    interest->claim.sum = 0;
}

static void on_created(struct client *client, const Etcd__WatchResponse *response)
{
    struct interest *interest = client->creating;

    client->creating = NULL;
    interest->is_open = !response->canceled;
    if (interest->is_open && interest->claim.after == 0) {
        interest->claim.after = response->header->revision;
        if (interest->claim.after < interest->known) {
            sim_fail(client->sim, "a watch of etcd client %u began in the past", client->id);
        }
    }
}

static void
on_events(struct client *client, struct interest *interest, const Etcd__WatchResponse *response)
{
    for (size_t i = 0; i < response->n_events; i++) {
        if (i > 0 &&
            response->events[i]->kv->mod_revision < response->events[i - 1]->kv->mod_revision) {
            sim_fail(client->sim, "etcd client %u received events out of order", client->id);
        }
        interest->claim.sum += etcd_hash_event(response->events[i]);
    }
    if (!response->fragment) {
        receive_until(client, interest, response->header->revision);
    }
}

static void on_watch_response(struct sim_rpc *rpc, const ProtobufCMessage *message)
{
    const Etcd__WatchResponse *response = (const Etcd__WatchResponse *)message;
    struct client *client = rpc->arg;
    struct interest *interest;

    if (response->created) {
        on_created(client, response);
        return;
    }
    if (response->watch_id == -1) {
        KV_REACHED("etcd-progress");
        for (size_t i = 0; i < WATCHES; i++) {
            if (client->interests[i].is_open) {
                receive_until(client, &client->interests[i], response->header->revision);
            }
        }
        return;
    }
    interest = &client->interests[response->watch_id - 1];
    if (!interest->is_open) {
        sim_fail(client->sim, "etcd client %u heard of a watch that is not open", client->id);
    } else if (!response->canceled) {
        on_events(client, interest, response);
    } else if (response->compact_revision != 0) {
        if (response->compact_revision <= interest->claim.after + 1) {
            sim_fail(client->sim, "etcd client %u lost a revision that is kept", client->id);
        }
        interest->claim.after = response->compact_revision - 1;
    }
    interest->is_open = !response->canceled;
}

static void create(struct client *client, struct interest *interest)
{
    static uint8_t zero;
    const struct etcd_claim *claim = &interest->claim;
    Etcd__WatchCreateRequest__FilterType filters[2];
    Etcd__WatchRequest request = ETCD__WATCH_REQUEST__INIT;
    Etcd__WatchCreateRequest body = ETCD__WATCH_CREATE_REQUEST__INIT;

    body.key = bytes_of(claim->keys.start);
    body.range_end = body.key.len > 0 ? bytes_of(claim->keys.end) : (ProtobufCBinaryData){1, &zero};
    body.watch_id = interest - client->interests + 1;
    body.start_revision = claim->after > 0 ? claim->after + 1 : 0;
    body.prev_kv = claim->with_previous;
    body.progress_notify = chance(client, 50);
    body.fragment = chance(client, 50);
    body.filters = filters;
    if (claim->no_puts) {
        filters[body.n_filters++] = ETCD__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT;
    }
    if (claim->no_deletes) {
        filters[body.n_filters++] = ETCD__WATCH_CREATE_REQUEST__FILTER_TYPE__NODELETE;
    }
    request.request_union_case = ETCD__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &body;
    interest->known = client->sim->known_revision;
    client->creating = interest;
    client->sim->counts.streams++;
    sim_rpc_message(&client->rpcs[RPC_WATCH], &request.base);
}

static void cancel(struct client *client, const struct interest *interest)
{
    Etcd__WatchRequest request = ETCD__WATCH_REQUEST__INIT;
    Etcd__WatchCancelRequest body = ETCD__WATCH_CANCEL_REQUEST__INIT;

    body.watch_id = interest - client->interests + 1;
    request.request_union_case = ETCD__WATCH_REQUEST__REQUEST_UNION_CANCEL_REQUEST;
    request.cancel_request = &body;
    sim_rpc_message(&client->rpcs[RPC_WATCH], &request.base);
}

static void ask_progress(struct client *client)
{
    Etcd__WatchRequest request = ETCD__WATCH_REQUEST__INIT;
    Etcd__WatchProgressRequest body = ETCD__WATCH_PROGRESS_REQUEST__INIT;

    request.request_union_case = ETCD__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST;
    request.progress_request = &body;
    sim_rpc_message(&client->rpcs[RPC_WATCH], &request.base);
}

static void tend_watches(struct client *client)
{
    struct sim_rpc *rpc = &client->rpcs[RPC_WATCH];
    struct interest *interest = &client->interests[pick(client, WATCHES)];
    const bool is_restless = !client->sim->has_healed;

    if (!rpc->has_call) {
        for (size_t i = 0; i < WATCHES; i++) {
            client->interests[i].is_open = false;
        }
        (void)begin(client, RPC_WATCH, "watch");
    } else if (is_restless && chance(client, 2)) {
        sim_rpc_abort(rpc);
    }
    if (!rpc->has_call || rpc->call.is_ended || rpc->call.is_paused) {
        return;
    }
    /* The progress request comes first, so that it meets a watch that begins. */
    if (chance(client, 50)) {
        ask_progress(client);
    }
    if (!interest->is_open) {
        create(client, interest);
    } else if (is_restless && chance(client, 10)) {
        cancel(client, interest);
    }
}

static void choose_interest(struct client *client, struct interest *interest)
{
    static const struct etcd_keys ranges[] = {{"", ""},
                                              {"", ""},
                                              {"E/", "E0"},
                                              {"E/1", ""},
                                              {"El/", "El0"},
                                              {"key/", "key0"},
                                              {"a/", "a0"}};
    struct etcd_claim *claim = &interest->claim;

    *claim = (struct etcd_claim){.kind = ETCD_CLAIM_EVENTS, .client = client->id};
    claim->keys = ranges[pick(client, sizeof ranges / sizeof ranges[0])];
    claim->after = (int64_t)pick(client, 2);
    claim->no_puts = chance(client, 15);
    claim->no_deletes = chance(client, 15);
    claim->with_previous = chance(client, 50);
}

/* ---------------------------------------------------------------- KV */

static void claim_keys(struct client *client, int64_t revision, uint64_t sum)
{
    etcd_claims_add(client->claims,
                    (struct etcd_claim){.kind = ETCD_CLAIM_KEYS,
                                        .client = client->id,
                                        .keys = client->keys,
                                        .revision = revision,
                                        .sum = sum});
}

static uint64_t sum_of(Etcd__KeyValue *const *kvs, size_t count)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < count; i++) {
        sum += etcd_hash_key(kvs[i]);
    }
    return sum;
}

static void remember(struct client *client, const Etcd__KeyValue *kv)
{
    client->seen_hash = etcd_hash_key(kv);
    client->seen.create_revision = kv ? kv->create_revision : 0;
    client->seen.mod_revision = kv ? kv->mod_revision : 0;
    client->seen.version = kv ? kv->version : 0;
}

static void on_txn(struct client *client, const Etcd__TxnResponse *response)
{
    const int64_t revision = response->header->revision;
    Etcd__KeyValue kv = client->seen;

    if (response->succeeded) {
        KV_REACHED("etcd-txn-succeeds");
        claim_keys(client, revision - 1, client->seen_hash);
        kv.key = bytes_of(client->keys.start);
        kv.value = bytes_of(client->value);
        kv.create_revision = kv.version++ > 0 ? kv.create_revision : revision;
        kv.mod_revision = revision;
        remember(client, &kv);
    } else {
        const Etcd__RangeResponse *range = response->responses[0]->response_range;

        remember(client, range->n_kvs > 0 ? range->kvs[0] : NULL);
    }
    claim_keys(client, revision, client->seen_hash);
}

static void on_kv_response(struct sim_rpc *rpc, const ProtobufCMessage *message)
{
    struct client *client = rpc->arg;

    if (message->descriptor == &etcd__txn_response__descriptor) {
        on_txn(client, (const Etcd__TxnResponse *)message);
    } else if (message->descriptor == &etcd__put_response__descriptor) {
        const Etcd__PutResponse *put = (const Etcd__PutResponse *)message;

        claim_keys(client, put->header->revision - 1, etcd_hash_key(put->prev_kv));
    } else if (message->descriptor == &etcd__range_response__descriptor) {
        const Etcd__RangeResponse *range = (const Etcd__RangeResponse *)message;

        claim_keys(client, range->header->revision, sum_of(range->kvs, range->n_kvs));
        if (range->count != (int64_t)range->n_kvs) {
            sim_fail(client->sim, "etcd client %u got a wrong count", client->id);
        }
    } else {
        const Etcd__DeleteRangeResponse *deleted = (const Etcd__DeleteRangeResponse *)message;
        const int64_t revision = deleted->header->revision;

        claim_keys(client,
                   revision - (deleted->deleted > 0),
                   sum_of(deleted->prev_kvs, deleted->n_prev_kvs));
        claim_keys(client, revision, 0);
    }
}

/* As Kubernetes writes: a put if the key is as it was seen, else a read. */
static void update(struct client *client, Etcd__PutRequest *put, Etcd__RangeRequest *range)
{
    Etcd__TxnRequest txn = ETCD__TXN_REQUEST__INIT;
    Etcd__RequestOp success = ETCD__REQUEST_OP__INIT;
    Etcd__RequestOp failure = ETCD__REQUEST_OP__INIT;
    Etcd__Compare compare;

    etcd__compare__init(&compare);
    compare.key = put->key;
    compare.target = ETCD__COMPARE__COMPARE_TARGET__MOD;
    compare.target_union_case = ETCD__COMPARE__TARGET_UNION_MOD_REVISION;
    compare.mod_revision = client->seen.mod_revision;
    success.request_case = ETCD__REQUEST_OP__REQUEST_REQUEST_PUT;
    success.request_put = put;
    failure.request_case = ETCD__REQUEST_OP__REQUEST_REQUEST_RANGE;
    failure.request_range = range;
    txn.n_compare = txn.n_success = txn.n_failure = 1;
    txn.compare = (Etcd__Compare *[]){&compare};
    txn.success = (Etcd__RequestOp *[]){&success};
    txn.failure = (Etcd__RequestOp *[]){&failure};
    call(client, RPC_KV, "kv/txn", &txn.base);
}

static void use_keys(struct client *client)
{
    const uint64_t what = pick(client, 10);
    Etcd__PutRequest put = ETCD__PUT_REQUEST__INIT;
    Etcd__RangeRequest range = ETCD__RANGE_REQUEST__INIT;
    Etcd__DeleteRangeRequest deletion = ETCD__DELETE_RANGE_REQUEST__INIT;

    client->keys = what < 4   ? one_key(client->id % 2)
                   : what < 7 ? one_key((unsigned)pick(client, KEYS))
                              : (struct etcd_keys){"E/", "E0"};
    (void)snprintf(client->value, sizeof client->value, "%u-%" PRIu64, client->id, client->last_id);
    put.key = range.key = deletion.key = bytes_of(client->keys.start);
    range.range_end = deletion.range_end = bytes_of(client->keys.end);
    put.value = bytes_of(client->value);
    put.prev_kv = deletion.prev_kv = true;
    if (what < 4) {
        update(client, &put, &range);
    } else if (what < 7) {
        call(client, RPC_KV, "kv/put", &put.base);
    } else if (what < 9) {
        range.serializable = chance(client, 20);
        call(client, RPC_KV, "kv/range", &range.base);
    } else {
        call(client, RPC_KV, "kv/deleterange", &deletion.base);
    }
}

/* ---------------------------------------------------------------- Lock */

static void on_lock_response(struct sim_rpc *rpc, const ProtobufCMessage *message)
{
    const Etcd__LockResponse *locked = (const Etcd__LockResponse *)message;
    struct client *client = rpc->arg;
    struct etcd_claim claim = {.kind = ETCD_CLAIM_HOLDER, .client = client->id};

    if (message->descriptor == &etcd__lease_grant_response__descriptor) {
        client->lease_id = ((const Etcd__LeaseGrantResponse *)message)->id;
    } else if (message->descriptor == &etcd__lock_response__descriptor) {
        KV_REACHED("etcd-lock-granted");
        (void)snprintf(
            client->held, sizeof client->held, "%.*s", (int)locked->key.len, locked->key.data);
        memcpy(claim.holder, client->held, sizeof claim.holder);
        (void)snprintf(claim.keys.start, sizeof claim.keys.start, "%.4s/", client->held);
        (void)snprintf(claim.keys.end, sizeof claim.keys.end, "%.4s0", client->held);
        claim.revision = locked->header->revision;
        etcd_claims_add(client->claims, claim);
    }
}

/* No lease is renewed, so holders and waiters also leave by expiry. */
static void use_locks(struct client *client)
{
    static const char *const names[] = {"El/0", "El/0", "El/0", "El/1"};
    Etcd__LeaseGrantRequest grant = ETCD__LEASE_GRANT_REQUEST__INIT;
    Etcd__LockRequest lock = ETCD__LOCK_REQUEST__INIT;
    Etcd__UnlockRequest unlock = ETCD__UNLOCK_REQUEST__INIT;

    if (client->held[0] != 0) {
        if (chance(client, 30)) {
            unlock.key = bytes_of(client->held);
            call(client, RPC_LOCK, "lock/unlock", &unlock.base);
            client->held[0] = 0;
        }
    } else if (chance(client, 30)) {
        grant.ttl = 1 + (int64_t)pick(client, LEASE_S);
        call(client, RPC_LOCK, "lease/grant", &grant.base);
    } else {
        lock.name = bytes_of(names[pick(client, sizeof names / sizeof names[0])]);
        lock.lease = chance(client, 20) ? 0 : client->lease_id;
        call(client, RPC_LOCK, "lock/lock", &lock.base);
    }
}

/* ---------------------------------------------------------------- life */

static void think(struct client *client)
{
    struct sim *sim = client->sim;
    const uint64_t pause_ms = sim_random_time(sim, SIM_RANDOM_ETCD, THINK_MS);
    struct sim_rpc *lock = &client->rpcs[RPC_LOCK];

    sim_push(sim,
             (struct sim_event){.time_ns = sim->now_ns + pause_ms * SIM_MS,
                                .kind = SIM_EV_CLIENT_THINKS,
                                .peer = (uint8_t)lock->peer});
    if (client->node == 0 || !sim->nodes[client->node].is_up || chance(client, 5)) {
        client->node = 1 + (unsigned)pick(client, sim->profile.n_nodes);
    }
    for (size_t i = 0; i < RPCS; i++) {
        sim_rpc_check_node(&client->rpcs[i]);
    }
    tend_watches(client);
    if (lock->has_call && (sim->load_ended || chance(client, 8))) {
        sim_rpc_abort(lock);
    } else if (!lock->has_call && !sim->load_ended) {
        use_locks(client);
    }
    if (!client->rpcs[RPC_KV].has_call && !sim->load_ended && chance(client, 50)) {
        use_keys(client);
    }
}

void sim_etcd_choose(struct sim *sim)
{
    struct sim_profile *profile = &sim->profile;

    profile->is_upgraded = false; /* the calls need version 10 of the machine */
    if (profile->n_followers == 0) {
        profile->n_followers = 1; /* so that the run finds the truth */
    }
    if (sim_chance(sim, SIM_RANDOM_ETCD, 500)) {
        profile->room_bytes = 1 + (unsigned)sim_random(sim, SIM_RANDOM_ETCD, ROOM_BYTES_MAX);
    }
}

void sim_etcd_begin(struct sim *sim)
{
    static void (*const handlers[RPCS])(struct sim_rpc *, const ProtobufCMessage *) = {
        on_watch_response, on_kv_response, on_lock_response};

    if (strcmp(sim->profile.name, "etcd") != 0) {
        return;
    }
    sim->etcd = calloc(1, sizeof *sim->etcd);
    KV_ASSERT(sim->etcd);
    for (unsigned id = 0; id < SIM_RPC_CLIENTS; id++) {
        struct client *client = &sim->etcd->clients[id];

        *client = (struct client){.sim = sim, .claims = &sim->etcd->claims, .id = id};
        client->etcd =
            (struct kv_etcd_context){.progress_ms = PROGRESS_MS, .watch_cache = &client->cache};
        for (unsigned i = 0; i < RPCS; i++) {
            client->rpcs[i] = (struct sim_rpc){.sim = sim,
                                               .peer = SIM_RPC_FIRST + id,
                                               .endpoint = i,
                                               .last_id = &client->last_id,
                                               .on_response = handlers[i],
                                               .arg = client,
                                               .api_context = &client->etcd};
            sim_rpc_init(&client->rpcs[i]);
        }
        for (size_t i = 0; i < WATCHES; i++) {
            choose_interest(client, &client->interests[i]);
        }
        think(client);
    }
}

void sim_etcd_on_event(struct sim *sim, const struct sim_event *event)
{
    struct client *client = &sim->etcd->clients[event->peer - SIM_RPC_FIRST];

    if (event->kind == SIM_EV_TO_CLIENT) {
        sim_rpc_on_event(&client->rpcs[sim_conn_of(sim, event->number)->endpoint], event);
    } else {
        think(client);
    }
}

/* A member that is lost early can keep version 10 of the machine from becoming active. */
static bool serves_watches(const struct sim *sim)
{
    for (unsigned i = 1; i <= sim->profile.n_nodes; i++) {
        if (sim->nodes[i].is_up && kv_machine_version(sim->nodes[i].node->machine) >= 10) {
            return true;
        }
    }
    return false;
}

bool sim_etcd_is_caught_up(const struct sim *sim, int64_t revision)
{
    for (unsigned id = 0; sim->etcd && id < SIM_RPC_CLIENTS; id++) {
        const struct client *client = &sim->etcd->clients[id];

        for (size_t i = 0; i < WATCHES; i++) {
            if (client->interests[i].claim.after < revision && serves_watches(sim)) {
                return false;
            }
        }
        if (client->rpcs[RPC_KV].has_call || client->rpcs[RPC_LOCK].has_call) {
            return false;
        }
    }
    return true;
}

void sim_etcd_check(struct sim *sim)
{
    if (sim->etcd) {
        etcd_claims_judge(&sim->etcd->claims, &sim->truth, &sim->checkers);
    }
}

void sim_etcd_free(struct sim *sim)
{
    if (!sim->etcd) {
        return;
    }
    for (unsigned id = 0; id < SIM_RPC_CLIENTS; id++) {
        for (size_t i = 0; i < RPCS; i++) {
            sim_rpc_deinit(&sim->etcd->clients[id].rpcs[i]);
        }
        kv_etcd_watch_cache_clear(&sim->etcd->clients[id].cache);
    }
    etcd_claims_deinit(&sim->etcd->claims);
    free(sim->etcd);
}
