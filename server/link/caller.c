#include "server/link/caller.h"

#include "client/lib/driver_uv.h"
#include "common/format.h"
#include "proto/bytes.h"
#include "proto/unpack.h"
#include "server/machine/store/shards/table.h"
#include "server/net/auth/link_pass.h"
#include "tls/crypto.h"

#include <stdlib.h>
#include <string.h>

_Static_assert(KV_MEMBERS_MAX <= KV_CLIENT_ENDPOINTS_MAX, "libkv takes all members");

/* What a client is opened for. */
struct destination {
    uint64_t cluster_id;
    struct kv_link_secret secret; /* the newest one in its pass */
    unsigned n_endpoints;
    char endpoints[KV_MEMBERS_MAX * KV_PEER_ADDRESS_BYTES + 1];
};

struct kv_link_client {
    struct kv_dlink link;
    uint32_t shard;
    struct destination to;
    struct kv_async *async;
    size_t n_flights;
};

/* A call in progress; in its arena. */
struct flight {
    struct kv_dlink link; /* in the retries */
    struct kv_link_caller *caller;
    struct kv_link_call *call;
    struct kv_link_client *client;
    Kv__Request *request;
    uint64_t deadline_ms;
    unsigned n_tries;
    struct kv_link_claim claim; /* of a LinkHello */
};

/* ---------------------------------------------------------------- clients */

/* Nodes begin at different members, and so spread their calls. */
static void find_destination(const struct kv_link_caller *caller,
                             const struct kv_link_call *call,
                             struct destination *ret_to)
{
    const struct kv_shard_table *table = call->table;
    const Kv__Shard *entry = kv_shard_table_find(table, call->shard);
    const bool is_own = call->shard == table->number;
    const size_t n = is_own ? 1 : entry->n_members;
    size_t size = 0;

    ret_to->cluster_id = call->to_id;
    ret_to->secret = *kv_link_newest(&table->links.secrets);
    ret_to->n_endpoints = 0;
    ret_to->endpoints[0] = '\0';
    for (size_t i = 0; i < n; i++) {
        const char *address =
            is_own ? caller->own_address
                   : entry->members[(caller->config->node_id + i) % n]->client_address;

        if (address[0] != '\0') {
            kv_format(ret_to->endpoints + size, sizeof ret_to->endpoints - size, "%s,", address);
            size += strlen(ret_to->endpoints + size);
            ret_to->n_endpoints++;
        }
    }
}

static const char *or_null(const char *file)
{
    return file[0] != '\0' ? file : NULL;
}

static int open_async(const struct kv_link_caller *caller,
                      struct kv_link_client *client,
                      struct kv_link_call *call)
{
    const struct kv_config *config = caller->config;
    const struct kv_tls_context_options files = kv_config_link_tls(config);
    const struct kv_tls_options tls = {.ca = or_null(files.ca_file),
                                       .cert = files.cert_file,
                                       .key = or_null(files.key_file),
                                       .crl = or_null(files.crl_file)};
    const struct kv_client_options options = {.endpoints = client->to.endpoints,
                                              .name = "kvd link",
                                              .stay = true,
                                              .impatient = true,
                                              .no_session = true,
                                              .tls = config->tls != KV_TLS_OFF ? &tls : NULL,
                                              .direct = true};
    struct kv_link_pass pass;

    if (client->to.n_endpoints == 0) {
        return kv_error_set(
            &call->error, KV_CLOSED, "none of its addresses is known: run kvctl shard controller");
    }
    if (kv_link_pass_make(&call->table->links.secrets, call->from_id, call->to_id, &pass) != 0) {
        return kv_error_set(&call->error, KV_NO_MEMORY, "no memory for a link");
    }
    if (kv_async_open(caller->retry.loop, &options, &client->async, &call->error) != 0) {
        return call->error.status;
    }
    kv_session_set_link(kv_async_enter(client->async), kv_slice_of(&pass, sizeof pass));
    kv_async_leave(client->async);
    return 0;
}

static void close_client(struct kv_link_caller *caller, struct kv_link_client *client)
{
    kv_dlist_remove(&caller->clients, &client->link);
    kv_async_close(client->async, free, client);
}

static void close_if_unused(struct kv_link_caller *caller, struct kv_link_client *client)
{
    if (client && client->n_flights == 0 && caller->current[client->shard] != client &&
        !caller->is_closed) {
        close_client(caller, client);
    }
}

/* The shard's client finishes its calls, and gets no others. */
static void retire(struct kv_link_caller *caller, uint32_t shard)
{
    struct kv_link_client *client = caller->current[shard];

    caller->current[shard] = NULL;
    close_if_unused(caller, client);
}

static void retire_unlisted(struct kv_link_caller *caller, const struct kv_shard_table *table)
{
    for (uint32_t n = 1; n <= KV_SHARDS_MAX && caller->table_hash != table->hash; n++) {
        if (caller->current[n] && n != table->number && !kv_shard_table_find(table, n)) {
            retire(caller, n);
        }
    }
    caller->table_hash = table->hash;
}

/* NULL: see the call's error. */
static struct kv_link_client *client_for(struct kv_link_caller *caller, struct kv_link_call *call)
{
    struct kv_link_client *client = caller->current[call->shard];
    struct destination to;

    retire_unlisted(caller, call->table);
    find_destination(caller, call, &to);
    if (client && client->to.cluster_id == to.cluster_id &&
        kv_link_is_newest(&call->table->links.secrets, &client->to.secret) &&
        strcmp(client->to.endpoints, to.endpoints) == 0) {
        return client;
    }
    retire(caller, call->shard);
    client = malloc(sizeof *client);
    if (!client) {
        kv_error_set(&call->error, KV_NO_MEMORY, "no memory for a link");
        return NULL;
    }
    *client = (struct kv_link_client){.shard = call->shard, .to = to};
    if (open_async(caller, client, call) != 0) {
        free(client);
        return NULL;
    }
    kv_dlist_append(&caller->clients, &client->link);
    caller->current[call->shard] = client;
    return client;
}

/* ---------------------------------------------------------------- answers */

static void finish(struct flight *flight)
{
    flight->client->n_flights--;
    close_if_unused(flight->caller, flight->client);
    flight->caller->answered(flight->caller, flight->call);
}

static bool is_proven(struct flight *flight, const Kv__LinkHelloResult *result)
{
    flight->claim.kind = result->is_replaced ? KV_LINK_IS_REPLACED : KV_LINK_IS_WELCOME;
    return kv_link_verify(
        &flight->call->table->links.secrets, &flight->claim, kv_slice_of_proto(result->proof));
}

static void keep_reply(struct flight *flight, struct kv_slice packed)
{
    struct kv_link_call *call = flight->call;
    const int command = (int)flight->request->command_case;
    const void *copy = kv_arena_copy(&call->arena, packed.data, packed.size);
    const Kv__Reply *reply = copy ? kv_proto_unpack_in(&call->arena,
                                                       &kv__reply__descriptor,
                                                       kv_slice_of(copy, packed.size))
                                  : NULL;

    kv_link_call_charge(call);
    if (call->error.status == 0 && (!reply || (int)reply->result_case != command)) {
        kv_error_set(&call->error, KV_OUTCOME_UNKNOWN, "the result is missing, or too large");
    } else if (call->error.status == 0 && command == KV__REQUEST__COMMAND_LINK_HELLO &&
               !is_proven(flight, reply->link_hello)) {
        kv_error_set(&call->error,
                     KV_UNAUTHENTICATED,
                     "%s does not prove that it has the secret: check the shard's addresses",
                     kv_async_endpoint(flight->client->async));
    } else {
        call->reply = reply;
    }
}

static void on_retry(uv_idle_t *idle);

static void on_end(void *arg, const struct kv_session_answer *answer)
{
    struct flight *flight = arg;
    struct kv_link_caller *caller = flight->caller;
    struct kv_link_call *call = flight->call;

    call->error = *answer->error;
    if (kv_status_retry(answer->status) == KV_RETRY_UNKNOWN || answer->status == KV_INTERNAL) {
        call->error.status = KV_OUTCOME_UNKNOWN;
    }
    /* An impatient client also counts failures of long ago. Each try takes the next member. */
    if (answer->status == KV_CLOSED && flight->n_tries <= flight->client->to.n_endpoints &&
        !caller->is_closed) {
        kv_dlist_append(&caller->retries, &flight->link);
        uv_idle_start(&caller->retry, on_retry);
        return;
    }
    if (answer->reply) {
        keep_reply(flight, answer->packed);
    }
    finish(flight);
}

/* ---------------------------------------------------------------- calls */

static void submit(struct flight *flight, uint64_t left_ms)
{
    const struct kv_call_options options = {.deadline_ms = (unsigned)left_ms};
    struct kv_async *async = flight->client->async;
    uint64_t id;
    const int status = kv_session_submit(
        kv_async_enter(async), uv_hrtime(), flight->request, &options, NULL, on_end, flight, &id);

    kv_async_leave(async);
    flight->n_tries++;
    if (status != 0) {
        kv_error_set(&flight->call->error, status, "the link takes no such request now");
        finish(flight);
    }
}

static void on_retry(uv_idle_t *idle)
{
    struct kv_link_caller *caller = KV_CONTAINER_OF(idle, struct kv_link_caller, retry);
    const uint64_t now_ms = uv_now(idle->loop);
    struct flight *flight;

    uv_idle_stop(idle);
    while ((flight = KV_DLIST_FIRST(&caller->retries, struct flight, link))) {
        kv_dlist_remove(&caller->retries, &flight->link);
        if (caller->is_closed || now_ms + KV_CLIENT_LAST_TRY_MS >= flight->deadline_ms) {
            finish(flight);
        } else {
            submit(flight, flight->deadline_ms - now_ms);
        }
    }
}

/* NULL: there is no memory. */
static struct flight *new_flight(struct kv_link_caller *caller, struct kv_link_call *call)
{
    struct flight *flight = kv_arena_alloc(&call->arena, sizeof *flight);
    Kv__Request *request =
        kv_proto_unpack_in(&call->arena, &kv__request__descriptor, call->request);

    kv_link_call_charge(call);
    if (!flight || !request) {
        return NULL;
    }
    request->deadline_ms = request->deadline_ms ? request->deadline_ms : KV_DEADLINE_DEFAULT_MS;
    *flight = (struct flight){.caller = caller,
                              .call = call,
                              .request = request,
                              .deadline_ms = uv_now(caller->retry.loop) + request->deadline_ms,
                              .claim = {.from_id = call->from_id, .to_id = call->to_id}};
    if (request->command_case != KV__REQUEST__COMMAND_LINK_HELLO) {
        return flight;
    }
    request->link_hello->challenge = kv_proto_of(flight->claim.challenge, KV_LINK_CHALLENGE_BYTES);
    return kv_crypto_random(flight->claim.challenge, KV_LINK_CHALLENGE_BYTES) == 0 ? flight : NULL;
}

void kv_link_caller_send(struct kv_link_caller *caller, struct kv_link_call *call)
{
    struct flight *flight = new_flight(caller, call);
    struct kv_link_client *client = flight ? client_for(caller, call) : NULL;

    if (!flight) {
        kv_error_set(&call->error, KV_NO_MEMORY, "no memory for a call");
    }
    if (!client) {
        caller->answered(caller, call);
        return;
    }
    flight->client = client;
    client->n_flights++;
    submit(flight, flight->request->deadline_ms);
}

void kv_link_caller_init(struct kv_link_caller *caller, uv_loop_t *loop)
{
    uv_idle_init(loop, &caller->retry);
}

void kv_link_caller_deinit(struct kv_link_caller *caller)
{
    if (caller->is_closed) {
        return;
    }
    caller->is_closed = true;
    on_retry(&caller->retry);
    KV_DLIST_FOR_EACH_SAFE (client, &caller->clients, struct kv_link_client, link) {
        close_client(caller, client);
    }
    uv_close((uv_handle_t *)&caller->retry, NULL);
}
