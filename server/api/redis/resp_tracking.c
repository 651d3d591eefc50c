/* Client tracking on a connection: its tracker at the node (node/subscriptions/push.h), and the way
 * of an invalidation to the connection or to the target of its REDIRECT. */
#include "server/api/redis/resp_conn.h"

#include "common/budget.h"

#include <string.h>

#define INVALIDATION_CHANNEL "__redis__:invalidate"

static const uint8_t all_keys[KV_PUSH_HEAD_BYTES] = {KV_PUSH_INVALID_ALL};

static struct resp_conn *resp_of_client(struct kv_redis_client *client)
{
    return KV_CONTAINER_OF(client, struct resp_conn, client);
}

/* ---------------------------------------------------------------- the tracker */

static void cancel(struct kv_net_request **request)
{
    struct kv_error error;

    if (*request) {
        /* Without memory for it the tracker stays, and its items are dropped. */
        (void)!kv_net_request_tell(*request, KV_ITEM_CANCEL, 0, &error);
        *request = NULL;
    }
}

int kv_resp_tracking_update(struct resp_conn *resp,
                            struct kv_net_batch *batch,
                            struct kv_error *ret_error)
{
    struct kv_redis_tracking *tracking = &resp->client.tracking;
    const bool has_prefixes = tracking->mode == KV_REDIS_TRACKS_PREFIXES;
    const struct resp_listening listening = {
        .listens = has_prefixes ? KV_LISTENS_TO_PREFIXES : KV_LISTENS_TO_READ_KEYS,
        .topic = kv_buf_slice(&tracking->prefixes),
    };
    int status = 0;

    /* The rights of the tracker's user select the keys of a prefix. */
    if (!tracking->is_changed && !(has_prefixes && resp->tracker_identity != resp->identity)) {
        return 0;
    }
    resp->former_tracker = resp->tracker;
    resp->tracker = NULL;
    resp->tracker_identity = resp->identity;
    /* The batch of a command that has paused takes no more items. */
    if (batch != resp->conn.thread->batch) {
        batch = kv_net_thread_batch(resp->conn.thread);
    }
    if (tracking->mode != KV_REDIS_TRACKS_NOTHING) {
        status = batch ? kv_resp_listen(resp, batch, &listening, &resp->tracker, ret_error)
                       : kv_error_set(ret_error, KV_BUSY, "the server has no memory for tracking");
    }
    if (status != 0) {
        kv_redis_tracking_end(&resp->client);
    }
    tracking->is_changed = false;
    return status;
}

void kv_resp_tracking_cancel_former(struct resp_conn *resp)
{
    cancel(&resp->former_tracker);
}

int kv_resp_track(struct resp_conn *resp,
                  struct kv_pipeline_command *command,
                  const struct kv_redis_call *call)
{
    struct kv_op_tracking *tracking;

    if (resp->client.tracking.mode == KV_REDIS_TRACKS_NOTHING) {
        return 0;
    }
    tracking = kv_arena_alloc(call->arena, sizeof *tracking);
    if (!tracking) {
        return KV_NO_MEMORY;
    }
    /* T14: after READONLY a read can miss the client's own write. */
    *tracking = (struct kv_op_tracking){.skips_own = resp->client.tracking.skips_own &&
                                                     !resp->client.is_readonly};
    if (kv_redis_tracked_keys(call, &tracking->keys, &tracking->n_keys) != 0) {
        return KV_NO_MEMORY;
    }
    command->request.op.tracking = tracking;
    return 0;
}

/* ---------------------------------------------------------------- invalidations */

static void write_names(struct kv_redis_out *out, struct kv_slice list)
{
    struct kv_slice name;
    size_t n = 0;

    for (struct kv_slice rest = list; kv_slice_take_sized(&rest, &name);) {
        n++;
    }
    kv_redis_write_array(out, n);
    while (kv_slice_take_sized(&list, &name)) {
        kv_redis_write_bulk(out, name);
    }
}

/* A client of protocol 2 gets them only as a subscriber, from another connection. */
static void write_invalidation(struct resp_conn *resp, struct kv_slice item, bool is_redirected)
{
    const struct kv_push invalid = kv_push_of(item);
    const bool is_message = resp->client.protocol == 2;
    struct resp_push push;

    if (!kv_conn_is_open(&resp->conn) ||
        (is_message && (!is_redirected || resp->client.n_topics == 0))) {
        return;
    }
    push = kv_resp_push_begin(resp);
    kv_redis_write_push(&push.out, is_message ? 3 : 2);
    if (is_message) {
        kv_redis_write_string(&push.out, "message");
    }
    kv_redis_write_string(&push.out, is_message ? INVALIDATION_CHANNEL : "invalidate");
    if (invalid.kind == KV_PUSH_INVALID_KEY) {
        kv_redis_write_array(&push.out, 1);
        kv_redis_write_bulk(&push.out, invalid.name);
    } else if (invalid.kind == KV_PUSH_INVALID_KEYS) {
        write_names(&push.out, invalid.payload);
    } else {
        kv_redis_write_nil(&push.out);
    }
    kv_resp_push_end(resp, &push);
}

static void write_broken(struct resp_conn *resp)
{
    resp->client.tracking.is_broken = true;
    if (resp->client.protocol > 2) {
        struct resp_push push = kv_resp_push_begin(resp);

        kv_redis_write_push(&push.out, 2);
        kv_redis_write_string(&push.out, "tracking-redir-broken");
        kv_redis_write_integer(&push.out, (int64_t)resp->client.tracking.target_id);
        kv_resp_push_end(resp, &push);
    }
}

void kv_resp_post(struct resp_conn *target, struct kv_slice item)
{
    struct kv_net_thread *thread = target->conn.thread;
    struct kv_resp_thread *shared = kv_resp_thread_of(thread);
    struct resp_mail *mail = &target->mail;
    uint8_t *p = kv_budget_reserve(&mail->items, 4 + item.size);

    if (p) {
        kv_put_u32(p, (uint32_t)item.size);
        memcpy(p + 4, item.data, item.size);
        mail->items.size += 4 + item.size;
    }
    mail->is_lost = mail->is_lost || !p;
    if (!mail->is_listed) {
        mail->is_listed = true;
        mail->next = shared->addressees;
        shared->addressees = target;
        kv_wakeup_send(&thread->wake);
    }
}

/* False: the target of the REDIRECT has gone. */
static bool pass_on(struct resp_conn *resp, struct kv_slice item)
{
    struct kv_redis_client *client = &resp->client;
    struct resp_conn *target = NULL;
    bool is_here = false;

    if (client->tracking.tie != 0) {
        return kv_resp_tie_pass(resp, item);
    }
    client->host->lock(client->host->arg);
    if (client->tracking.target &&
        strcmp(client->tracking.target->user_name, client->user_name) == 0) {
        target = resp_of_client(client->tracking.target);
        is_here = target->conn.thread == resp->conn.thread;
    }
    if (target && !is_here) {
        kv_resp_post(target, item);
    }
    client->host->unlock(client->host->arg);
    if (is_here) {
        write_invalidation(target, item, true);
    }
    return target != NULL;
}

static void invalidate(struct resp_conn *resp, struct kv_slice item)
{
    if (resp->client.tracking.target_id == 0) {
        write_invalidation(resp, item, false);
    } else if (!pass_on(resp, item)) {
        write_broken(resp);
    }
}

void kv_resp_take_mail(struct kv_net_thread *thread)
{
    struct kv_resp_thread *shared = kv_resp_thread_of(thread);

    /* Only this thread takes connections out of the list. */
    while (shared->addressees) {
        struct kv_redis_host *host = &kv_resp_server_of(thread->server)->host;
        struct resp_conn *resp;
        struct resp_mail mail;
        struct kv_slice items, item;

        host->lock(host->arg);
        resp = shared->addressees;
        mail = resp->mail;
        shared->addressees = mail.next;
        resp->mail = (struct resp_mail){0};
        kv_buf_init(&resp->mail.items, KV_CHANNEL_UNREAD_BYTES_MAX);
        host->unlock(host->arg);
        items = kv_buf_slice(&mail.items);
        while (kv_slice_take_sized(&items, &item)) {
            write_invalidation(resp, item, true);
        }
        if (mail.is_lost && kv_conn_is_open(&resp->conn)) {
            kv_conn_put(&resp->conn, KV_TOO_LARGE);
        }
        kv_budget_release(&mail.items);
    }
}

void kv_resp_tracker_item(struct resp_conn *resp,
                          struct kv_net_answer *answer,
                          struct kv_slice item)
{
    if (answer->shared && resp->client.tracking.mode != KV_REDIS_TRACKS_NOTHING) {
        invalidate(resp, item);
    }
}

void kv_resp_tracker_done(struct resp_conn *resp, const struct kv_net_request *request)
{
    if (request != resp->tracker) {
        return;
    }
    /* The node has ended it. The client must drop its cache, whichever connection it watches. */
    resp->tracker = NULL;
    resp->cause_due_ns = 0;
    kv_resp_push_early(resp);
    invalidate(resp, kv_slice_of(all_keys, sizeof all_keys));
    kv_resp_ties_end(resp, true);
    kv_conn_end(&resp->conn);
}

/* A client whose server has failed loses both connections, and so knows that it must start anew. */
void kv_resp_tracking_tick(struct resp_conn *resp)
{
    if (!kv_resp_ties_hold(resp)) {
        resp->cause_due_ns = 0;
        kv_resp_push_early(resp);
        write_invalidation(resp, kv_slice_of(all_keys, sizeof all_keys), true);
        kv_conn_end(&resp->conn);
    }
}

void kv_resp_tracking_leave(struct resp_conn *resp)
{
    struct kv_redis_host *host = resp->client.host;
    struct kv_resp_thread *shared = kv_resp_thread_of(resp->conn.thread);
    const bool is_tracking = resp->tracker != NULL;

    cancel(&resp->former_tracker);
    cancel(&resp->tracker);
    /* The target gets no further invalidation of the keys that this connection has read. */
    if (is_tracking && resp->client.tracking.target_id != 0) {
        (void)pass_on(resp, kv_slice_of(all_keys, sizeof all_keys));
    }
    kv_resp_ties_end(resp, resp->conn.thread->leave || resp->conn.thread->stop);
    kv_redis_tracking_leave(&resp->client);
    host->lock(host->arg);
    if (resp->mail.is_listed && shared->addressees == resp) {
        shared->addressees = resp->mail.next;
    } else if (resp->mail.is_listed) {
        struct resp_conn *before = shared->addressees;

        while (before->mail.next != resp) {
            before = before->mail.next;
        }
        before->mail.next = resp->mail.next;
    }
    resp->mail.is_listed = false;
    kv_budget_release(&resp->mail.items);
    host->unlock(host->arg);
}
