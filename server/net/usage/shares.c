#include "server/net/usage/shares.h"

#include "server/net/net_internal.h"

/* Returns the budget of a turn, if all requests were like the connection's. Small requests take
 * more time and memory than their bytes tell. */
static size_t turn_bytes_of(const struct kv_conn *conn)
{
    const size_t frame_bytes = conn->backlog.frame_bytes;

    return frame_bytes > 0
               ? KV_NET_READ_TURN_BYTES * frame_bytes / (frame_bytes + KV_NET_REQUEST_COST_BYTES)
               : KV_NET_READ_TURN_BYTES;
}

size_t kv_share_left(struct kv_conn *conn)
{
    const struct kv_thread_shares *shares = &conn->thread->shares;
    struct kv_conn_share *share = &conn->share;

    if (share->turn != conn->thread->turn) {
        const size_t bytes = shares->read_bytes < KV_NET_READ_TURN_BYTES
                                 ? turn_bytes_of(conn) / (shares->n_called + 1)
                                 : 0;

        share->turn = conn->thread->turn;
        share->bytes = bytes > KV_NET_READ_BYTES_MIN ? bytes : KV_NET_READ_BYTES_MIN;
        share->bytes += kv_overload_excess_bytes(conn);
    }
    return share->bytes;
}

void kv_share_spend(struct kv_conn *conn, size_t bytes)
{
    conn->share.bytes -= bytes;
    conn->thread->shares.read_bytes += bytes;
}

void kv_share_await(struct kv_conn *conn)
{
    struct kv_thread_shares *shares = &conn->thread->shares;

    /* After its last word a connection reads only to see the client close. */
    if (conn->share.is_queued || conn->last_word) {
        return;
    }
    conn->share.is_queued = true;
    conn->share.queued_turn = conn->thread->turn;
    kv_dlist_append(&shares->eager, &conn->share.link);
}

void kv_share_leave(struct kv_conn *conn)
{
    struct kv_thread_shares *shares = &conn->thread->shares;
    struct kv_conn_share *share = &conn->share;

    if (share->is_queued) {
        kv_dlist_remove(&shares->eager, &share->link);
        share->is_queued = false;
        kv_overload_forget_refused(conn);
    }
}

void kv_shares_turn(struct kv_net_thread *thread)
{
    struct kv_thread_shares *shares = &thread->shares;

    shares->read_bytes = 0;
    shares->n_called = 0;
    /* As many as the budget has smallest shares. */
    for (size_t booked = 0; !kv_dlist_is_empty(&shares->eager) && booked < KV_NET_READ_TURN_BYTES;
         shares->n_called++) {
        struct kv_conn *conn = KV_DLIST_FIRST(&shares->eager, struct kv_conn, share.link);

        booked += KV_NET_READ_BYTES_MIN * KV_NET_READ_TURN_BYTES / turn_bytes_of(conn);
        kv_share_leave(conn);
        kv_conn_resume(conn);
    }
    /* Those of earlier turns have paused already. */
    for (struct kv_conn *conn = KV_DLIST_LAST(&shares->eager, struct kv_conn, share.link);
         conn && thread->turn - conn->share.queued_turn <= 1;
         conn = KV_DLIST_ITEM(
             kv_dlist_prev(&shares->eager, &conn->share.link), struct kv_conn, share.link)) {
        kv_conn_pause(conn);
    }
    /* The sockets of the first ones may be empty. */
    if (!kv_dlist_is_empty(&shares->eager)) {
        kv_wakeup_send(&thread->wake);
    }
}
