/* A batch is sent in rounds. A round of several requests tries each of them once, because retries
 * would come in any order. The next round begins with the first request that has no final answer.
 * A round of one request has the retries and the deadline of any call, and its outcome is final. */
#include "client/kvctl/shell/batch.h"
#include "client/kvctl/cli/database/database.h"
#include "client/kvctl/cli/routing.h"
#include "client/lib/blocking.h"
#include "client/lib/core/session.h"
#include "client/lib/driver_uv.h"
#include "common/assert.h"
#include "common/limits.h"
#include "proto/commands.h"
#include "proto/needs.h"
#include "proto/pack.h"

#include <stdlib.h>
#include <uv.h>
#include <xxhash.h>

enum {
    FIRST_WINDOW = 16,        /* small, in case the replies are large */
    SMALL_TXN_OPERATIONS = 8, /* their replies fit the share of one entry in a session */
    NAME_BITS = 1 << 20,      /* two names of a round seldom share one */
    CLOSE_DEADLINE_MS = 1000, /* a session that is not closed expires */
};

enum kind {
    KIND_NONE, /* no request */
    KIND_READ,
    KIND_WRITE,
    KIND_LONE_WRITE, /* a session cannot keep the replies of many such writes for a retry */
    KIND_OTHER,      /* waits, or takes no stamp: an ordinary call */
};

struct item {
    struct kvctl_batch_entry entry;
    struct kvctl_batch *batch;
    enum kind kind;
    uint64_t sequence; /* 0: none yet */
    uint64_t id;       /* of the asynchronous call */
    bool is_in_round;
    bool is_final;
    bool may_be_done; /* by an earlier try */
    int status;
    Kv__Reply *reply; /* owned */
    struct kv_error error;
};

struct kvctl_batch {
    struct kvctl *kvctl;
    struct item items[KV_SCRIPT_ENTRIES_MAX];
    size_t n_items;
    size_t size_bytes;
    size_t head;   /* the first item whose `done` is not called yet */
    size_t end;    /* of the round */
    size_t window; /* requests in a round */
    bool is_stopped;
    bool is_sharded;

    uint64_t session_id; /* 0: none */
    uint64_t last_sequence;
    int64_t session_ttl_ms;
    int64_t used_ms;

    /* During a round, the client's thread has the items and the following. */
    size_t reply_bytes;
    uv_mutex_t mutex; /* guards n_pending */
    uv_cond_t answered;
    size_t n_pending;
};

/* ---------------------------------------------------------------- kinds */

static bool returns_data(const Kv__Request *request)
{
    switch (request->command_case) {
    case KV__REQUEST__COMMAND_PUT:
        return request->put->return_previous;
    case KV__REQUEST__COMMAND_DELETE:
        return request->delete_->return_previous;
    case KV__REQUEST__COMMAND_GETSET:
    case KV__REQUEST__COMMAND_GETDEL:
    case KV__REQUEST__COMMAND_LIST_POP:
    case KV__REQUEST__COMMAND_LIST_MOVE:
    case KV__REQUEST__COMMAND_SET_POP:
    case KV__REQUEST__COMMAND_ZSET_POP:
    case KV__REQUEST__COMMAND_TXN:
        return true;
    default:
        return false;
    }
}

static bool has_large_reply(const Kv__Request *request)
{
    if (request->command_case != KV__REQUEST__COMMAND_TXN || request->txn->n_otherwise > 0 ||
        request->txn->n_then > SMALL_TXN_OPERATIONS) {
        return returns_data(request);
    }
    for (size_t i = 0; i < request->txn->n_then; i++) {
        if (!kv_command_writes(request->txn->then[i]) || returns_data(request->txn->then[i])) {
            return true;
        }
    }
    return false;
}

static enum kind kind_of(const Kv__Request *request)
{
    if (!request) {
        return KIND_NONE;
    }
    if (kv_command_classify(request) == KV_COMMAND_READ) {
        return KIND_READ;
    }
    if (!kv_command_writes(request) || kv_command_waits(request) ||
        kv_command_is_repeatable(request) || !(kv_command_flags(request) & KV_IN_TXN)) {
        return KIND_OTHER;
    }
    return has_large_reply(request) ? KIND_LONE_WRITE : KIND_WRITE;
}

static bool is_write(const struct item *item)
{
    return item->kind == KIND_WRITE || item->kind == KIND_LONE_WRITE;
}

/* An ordered session ends at its shard, so on shards writes get libkv's own stamps. */
static bool is_stamped(const struct item *item)
{
    return is_write(item) && (item->sequence != 0 || !item->batch->is_sharded);
}

static void forget_reply(struct item *item)
{
    kv_reply_free(item->reply);
    item->reply = NULL;
}

static void end_unknown(struct item *item)
{
    const struct kv_error why = item->error;

    forget_reply(item);
    item->is_final = true;
    item->status = kv_error_set(
        &item->error, KV_OUTCOME_UNKNOWN, "it may or may not have been done: %s", why.message);
}

/* ---------------------------------------------------------------- the session */

static int
open_session(struct kvctl_batch *batch, struct kv_call_options options, struct kv_error *ret_error)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__SessionOpen command = KV__SESSION_OPEN__INIT;
    Kv__Reply *reply;
    int status;

    command.ordered = true;
    request.command_case = KV__REQUEST__COMMAND_SESSION_OPEN;
    request.session_open = &command;
    options.repeatable = true;
    status = kvctl_ask(batch->kvctl->client, &request, &options, &reply, ret_error);
    if (status == 0) {
        batch->session_id = reply->session_open->session_id;
        batch->session_ttl_ms = (int64_t)reply->session_open->ttl_ms;
        batch->last_sequence = 0;
        batch->is_sharded = kvctl_is_sharded(batch->kvctl->client);
        kv_reply_free(reply);
    }
    return status;
}

static void close_session(struct kvctl_batch *batch)
{
    const struct kv_call_options options = {.deadline_ms = CLOSE_DEADLINE_MS};
    Kv__Request request = KV__REQUEST__INIT;
    Kv__SessionClose command = KV__SESSION_CLOSE__INIT;
    struct kv_error error;

    command.session_id = batch->session_id;
    request.command_case = KV__REQUEST__COMMAND_SESSION_CLOSE;
    request.session_close = &command;
    if (kv_call(batch->kvctl->client, &request, &options, NULL, &error) == 0) {
        batch->session_id = 0;
    }
}

/* Writes that were certainly not done get stamps of the next session. */
static void lose_session(struct kvctl_batch *batch)
{
    batch->session_id = 0;
    for (size_t i = batch->head; i < batch->n_items; i++) {
        struct item *item = &batch->items[i];

        if (item->may_be_done && !item->is_final) {
            end_unknown(item);
        }
        item->sequence = 0;
    }
}

/* Makes sure of a session for the first item. False: the item has ended, or needs no stamp. */
static bool need_session(struct kvctl_batch *batch, struct item *item)
{
    struct kv_error why;
    int status;

    if (item->sequence == 0 && kvctl_now_ms() - batch->used_ms > batch->session_ttl_ms / 2) {
        /* The input has paused, and the session is about to expire. */
        batch->session_id = 0;
    }
    status = batch->session_id ? 0 : open_session(batch, item->entry.options, &why);
    if (status == KV_UNSUPPORTED) {
        item->kind = KIND_OTHER;
    } else if (status < 0) {
        item->is_final = true;
        item->status =
            kv_error_set(&item->error,
                         kv_status_retry(status) == KV_RETRY_UNKNOWN ? KV_CLOSED : status,
                         "nothing was done, no session was opened for it: %s",
                         why.message);
    }
    return status == 0;
}

/* ---------------------------------------------------------------- a round: the client's thread */

static void on_answer(void *arg, int status, const Kv__Reply *reply, const struct kv_error *error)
{
    struct item *item = arg;
    struct kvctl_batch *batch = item->batch;
    const size_t size = reply ? kv_proto_size(&reply->base) : 0;

    item->status = status;
    item->error = *error;
    if (reply && (is_write(item) || batch->reply_bytes < KV_SCRIPT_REPLY_BYTES_MAX)) {
        batch->reply_bytes += size;
        item->reply = kv_reply_copy(reply);
    }
    if (reply && !item->reply) {
        item->status = kv_error_set(&item->error, KV_OUTCOME_UNKNOWN, "no memory for the reply");
    }
    uv_mutex_lock(&batch->mutex);
    if (--batch->n_pending == 0) {
        uv_cond_signal(&batch->answered);
    }
    uv_mutex_unlock(&batch->mutex);
}

static void send_item(struct item *item, struct kv_async *async, bool is_alone)
{
    const struct kvctl_batch *batch = item->batch;
    struct kv_call_options options = item->entry.options;
    Kv__Request request = *item->entry.request;
    Kv__SessionStamp stamp = KV__SESSION_STAMP__INIT;
    struct kv_session *session;
    struct kv_error error;
    int status;

    if (is_stamped(item)) {
        stamp.session_id = batch->session_id;
        stamp.sequence = item->sequence;
        stamp.acknowledged_through = batch->items[batch->head].sequence - 1;
        request.session = &stamp;
        options.repeatable = is_alone;
    }
    status = kv_async_call(async, &request, &options, on_answer, item, &item->id);
    if (status < 0) {
        kv_error_set(&error, status, "the request cannot be sent: %s", kv_status_text(status));
        on_answer(item, status, NULL, &error);
    } else if (!is_alone && (is_stamped(item) || !is_write(item)) &&
               (session = kv_async_enter(async))) {
        kv_session_try_once(session, item->id);
        kv_async_leave(async);
    }
}

static void send_round(void *arg, struct kv_async *async)
{
    struct kvctl_batch *batch = arg;

    for (size_t i = batch->head; i < batch->end; i++) {
        if (batch->items[i].is_in_round) {
            send_item(&batch->items[i], async, batch->end == batch->head + 1);
        }
    }
}

static void cancel_round(void *arg, struct kv_async *async)
{
    const struct kvctl_batch *batch = arg;

    for (size_t i = batch->head; i < batch->end; i++) {
        if (batch->items[i].is_in_round) {
            kv_async_cancel(async, batch->items[i].id);
        }
    }
}

/* ---------------------------------------------------------------- a round */

/* The names of a round, as a Bloom filter with one hash. */
struct names {
    bool has_all;
    uint8_t bits[NAME_BITS / 8];
};

static size_t bit_of(const struct kv_need *need)
{
    return XXH3_64bits(need->name.data, need->name.size) % NAME_BITS;
}

static bool is_of_one_name(const struct kv_need *need)
{
    const Kv__KeyRange *range = need->range;

    return range ? range->special == KV__KEY_RANGE__SPECIAL__NONE && range->end.len == 0
                 : need->kind == KV_NEED_KEY || need->kind == KV_NEED_TOPIC;
}

static int meets_name(void *arg, const struct kv_need *need)
{
    const struct names *names = arg;

    return need->kind != KV_NEED_LEASE &&
           (!is_of_one_name(need) || names->bits[bit_of(need) / 8] >> bit_of(need) % 8 & 1);
}

static int add_name(void *arg, const struct kv_need *need)
{
    struct names *names = arg;

    names->has_all |= need->kind != KV_NEED_LEASE && !is_of_one_name(need);
    names->bits[bit_of(need) / 8] |= (uint8_t)(1u << bit_of(need) % 8);
    return 0;
}

/* A script may touch keys that it does not declare. */
static bool may_have_script(const Kv__Request *request)
{
    const bool is_txn = request->command_case == KV__REQUEST__COMMAND_TXN;

    for (size_t i = 0; is_txn && i < request->txn->n_then; i++) {
        if (request->txn->then[i]->command_case == KV__REQUEST__COMMAND_SCRIPT) {
            return true;
        }
    }
    return request->command_case == KV__REQUEST__COMMAND_SCRIPT;
}

/* Returns the end of the items from the first on that may take effect in any order. */
static size_t end_of_independent(const struct kvctl_batch *batch)
{
    struct names names = {0};
    size_t i = batch->head;

    for (; i < batch->n_items && i < batch->head + batch->window && !names.has_all; i++) {
        const Kv__Request *request = batch->items[i].entry.request;

        if (batch->items[i].is_final) {
            continue;
        }
        names.has_all = may_have_script(request) || is_stamped(&batch->items[i]);
        if (i > batch->head && (names.has_all || kv_command_needs(request, meets_name, &names))) {
            break;
        }
        (void)kv_command_needs(request, add_name, &names);
    }
    return i;
}

/* Chooses and stamps the requests that go with the first one. Returns their number. */
static size_t plan_round(struct kvctl_batch *batch)
{
    const enum kind kind = batch->items[batch->head].kind;
    const size_t window = kind == KIND_LONE_WRITE ? 1 : batch->window;
    const size_t end = batch->is_sharded ? end_of_independent(batch) : batch->n_items;
    size_t n = 0;

    for (size_t i = batch->head; i < end && n < window; i++) {
        struct item *item = &batch->items[i];

        if (item->kind != kind && item->kind != KIND_NONE) {
            break;
        }
        if (item->is_final) {
            continue;
        }
        if (is_stamped(item) && item->sequence == 0) {
            item->sequence = ++batch->last_sequence;
        }
        forget_reply(item);
        item->is_in_round = true;
        batch->end = i + 1;
        n++;
    }
    return n;
}

/* After a signal the answers get a moment more, so that the outcomes are usually known. */
static void await_round(struct kvctl_batch *batch)
{
    int left_ms = KV_WAIT_STOPPED_MS;

    uv_mutex_lock(&batch->mutex);
    while (batch->n_pending > 0 && left_ms > 0) {
        (void)uv_cond_timedwait(&batch->answered, &batch->mutex, KV_WAIT_LOOK_MS * 1000000ULL);
        left_ms -= kvctl_interrupted() ? KV_WAIT_LOOK_MS : 0;
    }
    uv_mutex_unlock(&batch->mutex);
    if (left_ms <= 0) {
        kv_client_do(batch->kvctl->client, cancel_round, batch);
    }
}

static bool is_answered(const struct item *item)
{
    const enum kv_retry retry = kv_status_retry(item->status);

    /* A node gives these two before the session could tell of an earlier try. */
    return item->reply && (retry == KV_RETRY_OK || retry == KV_RETRY_NEVER) &&
           item->status != KV_UNAUTHENTICATED && item->status != KV_UNSUPPORTED;
}

static void judge_write(struct item *item, bool is_alone)
{
    const bool is_unknown = kv_status_retry(item->status) == KV_RETRY_UNKNOWN;

    if (item->status == 0 && item->reply->result_case == KV__REPLY__RESULT__NOT_SET &&
        item->reply->message[0]) {
        /* It was done, but the session has not kept its answer. */
        item->status = kv_error_set(&item->error, KV_OUTCOME_UNKNOWN, "%s", item->reply->message);
        item->is_final = true;
    } else if ((item->status == KV_MOVED || item->status == KV_SPREAD) &&
               kvctl_is_sharded(item->batch->kvctl->client)) {
        /* The cluster has got shards meanwhile. This stamp will never run (H8). */
        item->batch->is_sharded = true;
        item->sequence = 0;
        item->may_be_done = false;
    } else if (!is_alone && !is_answered(item)) {
        item->may_be_done |= is_unknown && item->status != KV_SESSION_EXPIRED;
    } else if (item->may_be_done && !is_unknown && !is_answered(item)) {
        end_unknown(item);
    } else {
        item->is_final = true;
    }
}

/* Returns how many requests from the first on have their final answer. */
static size_t judge_round(struct kvctl_batch *batch)
{
    const bool is_alone = batch->end == batch->head + 1;
    bool has_gap = false;
    bool has_expired = false;
    int64_t revision = 0;
    size_t n = 0;

    for (size_t i = batch->head; i < batch->end; i++) {
        struct item *item = &batch->items[i];

        if (!item->is_in_round) {
            continue;
        }
        item->is_in_round = false;
        has_expired |= item->status == KV_SESSION_EXPIRED;
        if (is_stamped(item)) {
            judge_write(item, is_alone);
        } else if (is_alone || is_write(item)) {
            item->is_final = true;
        } else if (!has_gap && is_answered(item) &&
                   (batch->is_sharded || item->reply->revision >= revision)) {
            /* No read shows an older state than the read before it. */
            revision = item->reply->revision;
            item->is_final = true;
        } else {
            forget_reply(item);
        }
        has_gap |= !item->is_final;
        n += !has_gap;
    }
    if (has_expired) {
        lose_session(batch);
    }
    return n;
}

static void run_round(struct kvctl_batch *batch)
{
    const size_t n = plan_round(batch);
    size_t n_final;

    if (is_stamped(&batch->items[batch->head])) {
        batch->used_ms = kvctl_now_ms();
    }
    batch->n_pending = n;
    batch->reply_bytes = 0;
    kv_client_do(batch->kvctl->client, send_round, batch);
    await_round(batch);
    n_final = judge_round(batch);
    if (n_final < n) {
        batch->is_sharded = batch->is_sharded || kvctl_is_sharded(batch->kvctl->client);
        batch->window = n_final > 0 ? n_final : 1;
    } else if (n == batch->window && is_answered(&batch->items[batch->head])) {
        batch->window = 2 * n < KV_SCRIPT_ENTRIES_MAX ? 2 * n : KV_SCRIPT_ENTRIES_MAX;
    }
}

/* ---------------------------------------------------------------- the batch */

static void send_first(struct kvctl_batch *batch)
{
    struct item *item = &batch->items[batch->head];

    if (item->kind == KIND_OTHER) {
        item->status = kv_call_unfiltered(batch->kvctl->client,
                                          item->entry.request,
                                          &item->entry.options,
                                          &item->reply,
                                          &item->error);
        item->is_final = true;
    } else if (!is_stamped(item) || need_session(batch, item)) {
        run_round(batch);
    }
}

static void deliver_first(struct kvctl_batch *batch, bool is_skipped)
{
    struct item *item = &batch->items[batch->head++];
    const struct kvctl_outcome outcome = {is_skipped, item->status, item->reply, &item->error};

    kvctl_database_reply(item->entry.database, item->reply);
    item->entry.done(item->entry.arg, &outcome);
    forget_reply(item);
}

void kvctl_batch_run(struct kvctl_batch *batch)
{
    bool skips = batch->is_stopped;

    while (batch->head < batch->n_items) {
        struct item *item = &batch->items[batch->head];

        batch->is_stopped |= kvctl_interrupted();
        if (skips || item->is_final) {
            deliver_first(batch, skips);
        } else if (!batch->is_stopped) {
            send_first(batch);
        } else if (item->may_be_done) {
            end_unknown(item);
        } else {
            /* The session runs no write after one that was not done. */
            skips = true;
        }
    }
    batch->head = 0;
    batch->n_items = 0;
    batch->size_bytes = 0;
}

bool kvctl_batch_add(struct kvctl_batch *batch,
                     const struct kvctl_batch_entry *entry,
                     size_t size_bytes)
{
    KV_ASSERT(batch->n_items < KV_SCRIPT_ENTRIES_MAX);
    batch->items[batch->n_items++] = (struct item){.entry = *entry,
                                                   .batch = batch,
                                                   .kind = kind_of(entry->request),
                                                   .is_final = !entry->request};
    batch->size_bytes += size_bytes;
    return batch->n_items == KV_SCRIPT_ENTRIES_MAX || batch->size_bytes >= KV_SCRIPT_BYTES_MAX;
}

void kvctl_batch_stop(struct kvctl_batch *batch)
{
    batch->is_stopped = true;
}

struct kvctl_batch *kvctl_batch_open(struct kvctl *kvctl)
{
    struct kvctl_batch *batch = calloc(1, sizeof *batch);

    if (batch && uv_mutex_init(&batch->mutex) == 0) {
        if (uv_cond_init(&batch->answered) == 0) {
            batch->kvctl = kvctl;
            batch->window = FIRST_WINDOW;
            return batch;
        }
        uv_mutex_destroy(&batch->mutex);
    }
    free(batch);
    return NULL;
}

void kvctl_batch_close(struct kvctl_batch *batch)
{
    if (!batch) {
        return;
    }
    if (batch->session_id) {
        close_session(batch);
    }
    uv_cond_destroy(&batch->answered);
    uv_mutex_destroy(&batch->mutex);
    free(batch);
}
