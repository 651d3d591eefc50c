#include "client/kvctl/cli/routing.h"
#include "client/kvctl/cli/cli.h"
#include "client/kvctl/cli/database/database.h"
#include "client/lib/blocking.h"
#include "client/lib/driver_uv.h"
#include "client/lib/shards/router.h"
#include "proto/bytes.h"
#include "proto/pack.h"

#include <stdlib.h>
#include <uv.h>

/* ---------------------------------------------------------------- the map */

struct look {
    Kv__KeyRange range;
    bool is_sharded;
    unsigned slot, shard;
};

static void look_inside(void *arg, struct kv_async *async)
{
    const struct kv_session *session = kv_async_enter(async);
    struct look *look = arg;

    look->is_sharded = kv_router_is_routing(session);
    look->shard =
        look->is_sharded ? kv_router_owner(session->router, &look->range, &look->slot) : 0;
    kv_async_leave(async);
}

static struct look look_up(struct kv_client *client, const struct kv_range_spec *range)
{
    struct kv_range_spec stored = *range;
    struct look look = {0};
    struct kv_arena arena;

    kv_arena_init(&arena, KV_REQUEST_BYTES_MAX);
    if (kvctl_database_range(kvctl_database_of(client), &arena, &stored, NULL) == 0 &&
        kv_range_to_proto(&stored, &look.range, NULL) == 0) {
        kv_client_do(client, look_inside, &look);
    }
    kv_arena_deinit(&arena);
    return look;
}

bool kvctl_is_sharded(struct kv_client *client)
{
    return look_up(client, &(struct kv_range_spec){.kind = KV_RANGE_ALL}).is_sharded;
}

static void turn_on(void *arg, struct kv_async *async)
{
    (void)arg;
    kv_router_turn_on(kv_async_enter(async));
    kv_async_leave(async);
}

void kvctl_begin_routing(struct kv_client *client)
{
    kv_client_do(client, turn_on, NULL);
}

unsigned kvctl_shard_of(struct kv_client *client, struct kv_bytes key)
{
    return look_up(client, &(struct kv_range_spec){.kind = KV_RANGE_KEY, .start = key}).shard;
}

bool kvctl_is_home(struct kv_client *client, const struct kv_range_spec *range)
{
    const struct look look = look_up(client, range);

    return !look.is_sharded || look.slot == KV_HOME_SLOT;
}

/* ---------------------------------------------------------------- many requests */

struct call {
    struct calls *calls;
    size_t index;
};

/* The client's thread has it until `answered` is posted for each request. */
struct calls {
    const Kv__Txn *requests;
    const struct kv_call_options *options;
    Kv__Reply **replies;
    size_t reply_bytes;
    int status;
    uv_sem_t answered;
    struct call each[];
};

static void on_answer(void *arg, int status, const Kv__Reply *reply, const struct kv_error *error)
{
    const struct call *call = arg;
    struct calls *calls = call->calls;
    Kv__Reply failure = KV__REPLY__INIT;

    if (status < 0) {
        failure.code = (Kv__Code)-status;
        failure.message = (char *)error->message;
        reply = &failure;
    }
    if (calls->reply_bytes > KV_SCRIPT_REPLY_BYTES_MAX) {
        calls->status = KV_TOO_LARGE;
    } else if (!(calls->replies[call->index] = kv_reply_copy(reply))) {
        calls->status = KV_NO_MEMORY;
    }
    calls->reply_bytes += kv_proto_size(&reply->base);
    uv_sem_post(&calls->answered);
}

static void send_calls(void *arg, struct kv_async *async)
{
    struct calls *calls = arg;

    for (size_t i = 0; i < calls->requests->n_then; i++) {
        struct kv_error error;
        int status;

        calls->each[i] = (struct call){calls, i};
        status = kv_async_call(
            async, calls->requests->then[i], calls->options, on_answer, &calls->each[i], NULL);
        if (status < 0) {
            kv_error_set(&error, status, "the request cannot be sent: %s", kv_status_text(status));
            on_answer(&calls->each[i], status, NULL, &error);
        }
    }
}

/* Returns an owned reply with room for those of n operations, or NULL. */
static Kv__Reply *make_reply(size_t n)
{
    Kv__Reply empty = KV__REPLY__INIT;
    Kv__TxnResult result = KV__TXN_RESULT__INIT;
    Kv__Reply *reply;

    empty.result_case = KV__REPLY__RESULT_TXN;
    empty.txn = &result;
    reply = kv_reply_copy(&empty);
    if (!reply || !(reply->txn->replies = calloc(n + 1, sizeof(Kv__Reply *)))) {
        kv_reply_free(reply);
        return NULL;
    }
    reply->txn->n_replies = n;
    return reply;
}

static int ask_each(struct kv_client *client,
                    const Kv__Txn *requests,
                    const struct kv_call_options *options,
                    Kv__Reply **ret_reply,
                    struct kv_error *ret_error)
{
    struct calls *calls = calloc(1, sizeof *calls + requests->n_then * sizeof(struct call));
    Kv__Reply *reply = make_reply(requests->n_then);
    int status = KV_NO_MEMORY;

    if (calls && reply && uv_sem_init(&calls->answered, 0) == 0) {
        calls->requests = requests;
        calls->options = options;
        calls->replies = reply->txn->replies;
        kv_client_do(client, send_calls, calls);
        for (size_t i = 0; i < requests->n_then; i++) {
            uv_sem_wait(&calls->answered);
        }
        uv_sem_destroy(&calls->answered);
        status = calls->status;
    }
    free(calls);
    if (status < 0) {
        kv_reply_free(reply);
        kv_error_set(
            ret_error, status, "no room for the replies of %zu requests", requests->n_then);
        return status;
    }
    *ret_reply = reply;
    return 0;
}

int kvctl_ask_each(struct kv_client *client,
                   const Kv__Txn *requests,
                   const struct kv_call_options *options,
                   Kv__Reply **ret_reply,
                   struct kv_error *ret_error)
{
    const struct kvctl_database *database = kvctl_database_of(client);
    Kv__Txn txn = *requests;
    const Kv__Request *all = KVCTL_REQUEST(TXN, txn, &txn);
    struct kv_arena arena;
    int status;

    kv_arena_init(&arena, KVCTL_DATABASE_ARENA_BYTES_MAX);
    status = kvctl_database_request(database, &arena, &all, ret_error);
    status = status ? status : ask_each(client, all->txn, options, ret_reply, ret_error);
    if (status == 0) {
        kvctl_database_reply(database, *ret_reply);
    }
    kv_arena_deinit(&arena);
    return status;
}

int kvctl_ask_reads(struct kv_client *client,
                    Kv__Txn *reads,
                    const struct kv_call_options *options,
                    Kv__Reply **ret_reply,
                    struct kv_error *ret_error)
{
    Kv__Reply *reply = NULL;
    int status = kvctl_ask(client, KVCTL_REQUEST(TXN, txn, reads), options, ret_reply, ret_error);

    if (status != KV_SPREAD) {
        return status;
    }
    status = kvctl_ask_each(client, reads, options, &reply, ret_error);
    for (size_t i = 0; status == 0 && !reads->each_alone && i < reads->n_then; i++) {
        const Kv__Reply *one = reply->txn->replies[i];

        status = kv_error_set(ret_error, -(int)one->code, "%s", one->message);
    }
    if (status != 0) {
        kv_reply_free(reply);
        return status;
    }
    *ret_reply = reply;
    return 0;
}

/* ---------------------------------------------------------------- libraries */

int kvctl_load_library(struct kv_client *client,
                       struct kv_slice code,
                       bool replace,
                       const struct kv_call_options *options,
                       struct kv_error *ret_error)
{
    Kv__Request load = KV__REQUEST__INIT;
    ProtobufCBinaryData text = kv_proto_of_slice(code);
    struct kv_call_options call = *options;
    Kv__Reply *list = NULL;
    bool is_loaded;
    int status;

    load.command_case = KV__REQUEST__COMMAND_LIBRARY_LOAD;
    load.library_load = &(Kv__LibraryLoad)KV__LIBRARY_LOAD__INIT;
    load.library_load->texts = &text;
    load.library_load->n_texts = 1;
    load.library_load->replace = replace;
    status = kv_call(client, &load, options, NULL, ret_error);
    if ((status != 0 && status != KV_EXISTS) || options->shard || !kvctl_is_sharded(client)) {
        return status;
    }
    is_loaded = status == 0;
    call.shard = KV_HOME_SHARD;
    status = kvctl_ask_shard(client, &call, &list, ret_error);
    for (size_t i = 0; status == 0 && list->shard_get->map && i < list->shard_get->map->n_shards;
         i++) {
        struct kv_error why;

        call.shard = list->shard_get->map->shards[i]->number;
        status = kv_call(client, &load, &call, NULL, &why);
        is_loaded = is_loaded || status == 0;
        if (status != 0) {
            kv_error_set(ret_error, status, "shard %u: %s", call.shard, why.message);
        }
        status = status == KV_EXISTS && !replace ? 0 : status;
    }
    kv_reply_free(list);
    return status == 0 && !is_loaded ? KV_EXISTS : status;
}
