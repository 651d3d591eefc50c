/* Calls that wait for a time, for another call, or for their thread's next turn. A sleep holds its
 * call and its connection, as a request does. */
#include "common/assert.h"
#include "common/math/min_max.h"
#include "server/net/calls/calls_internal.h"

static void on_alarm(uv_timer_t *alarm);

static void make_ready(struct kv_net_thread *thread, struct kv_rpc *rpc)
{
    if (kv_dlist_is_empty(&thread->calls->ready) && thread->loop_open) {
        kv_wakeup_send(&thread->wake);
    }
    rpc->wake_ms = 0;
    kv_dlist_append(&thread->calls->ready, &rpc->sleep_link);
}

static void set_alarm(struct kv_net_thread *thread, uint64_t delay_ms)
{
    if (!uv_is_active((uv_handle_t *)&thread->alarm) ||
        uv_timer_get_due_in(&thread->alarm) > delay_ms) {
        /* It fails only for a thread that has ended. */
        (void)uv_timer_start(&thread->alarm, on_alarm, delay_ms, 0);
    }
}

static void on_alarm(uv_timer_t *alarm)
{
    struct kv_net_thread *thread = alarm->data;
    const uint64_t now_ms = uv_now(thread->loop);
    uint64_t next_ms = UINT64_MAX;

    KV_DLIST_FOR_EACH_SAFE (rpc, &thread->calls->sleeping, struct kv_rpc, sleep_link) {
        if (rpc->wake_ms <= now_ms) {
            kv_rpc_rouse(&rpc->call);
        } else {
            next_ms = kv_min_u64(next_ms, rpc->wake_ms);
        }
    }
    if (next_ms != UINT64_MAX) {
        set_alarm(thread, next_ms - now_ms);
    }
}

void kv_rpc_sleep(struct kv_net_call *call, uint64_t delay_ms)
{
    struct kv_rpc *rpc = kv_rpc_of(call);
    struct kv_net_thread *thread = rpc->calls->conn->thread;

    KV_ASSERT(!kv_dlink_is_linked(&rpc->sleep_link));
    rpc->n_holders++;
    rpc->calls->conn->n_requests++;
    if (delay_ms == 0) {
        make_ready(thread, rpc);
        return;
    }
    rpc->wake_ms = uv_now(thread->loop) + delay_ms;
    kv_dlist_append(&thread->calls->sleeping, &rpc->sleep_link);
    set_alarm(thread, delay_ms);
}

void kv_rpc_rouse(struct kv_net_call *call)
{
    struct kv_rpc *rpc = kv_rpc_of(call);
    struct kv_net_thread *thread = rpc->calls->conn->thread;

    if (rpc->wake_ms != 0) {
        kv_dlist_remove(&thread->calls->sleeping, &rpc->sleep_link);
        make_ready(thread, rpc);
    }
}

static void release_conn(struct kv_conn *conn)
{
    conn->n_requests--;
    kv_conn_free_if_done(conn);
}

static void wake(struct kv_rpc *rpc)
{
    struct kv_calls *calls = rpc->calls;
    struct kv_conn *conn = calls->conn;

    kv_rpc_enter(rpc);
    rpc->n_holders--; /* the sleep */
    kv_call_wake(&rpc->call);
    kv_rpc_leave(rpc);
    kv_calls_settle(calls);
    if (kv_conn_is_open(conn)) {
        conn->protocol->tick(conn); /* counts what the call holds now */
    }
    if (kv_conn_is_open(conn)) {
        kv_conn_put(conn, 0);
    }
    release_conn(conn);
}

void kv_calls_turn(struct kv_net_thread *thread)
{
    struct kv_calls_shared *shared = thread->calls;
    struct kv_rpc *rpc;
    uint64_t end_ns;

    if (!shared || kv_dlist_is_empty(&shared->ready)) {
        return;
    }
    kv_login_refresh(thread);
    thread->now_ns = thread->server->options.now_ns();
    end_ns = thread->now_ns + KV_NET_SLICE_NS;
    while ((rpc = KV_DLIST_FIRST(&shared->ready, struct kv_rpc, sleep_link))) {
        if (thread->now_ns >= end_ns) {
            kv_wakeup_send(&thread->wake);
            return;
        }
        kv_dlist_remove(&shared->ready, &rpc->sleep_link);
        wake(rpc);
        thread->now_ns = thread->server->options.now_ns();
    }
}

void kv_calls_drop_sleeps(struct kv_calls_shared *shared)
{
    struct kv_rpc *rpc;

    while ((rpc = KV_DLIST_FIRST(&shared->sleeping, struct kv_rpc, sleep_link))) {
        kv_rpc_rouse(&rpc->call);
    }
    while ((rpc = KV_DLIST_FIRST(&shared->ready, struct kv_rpc, sleep_link))) {
        struct kv_conn *conn = rpc->calls->conn;

        kv_dlist_remove(&shared->ready, &rpc->sleep_link);
        kv_rpc_release(rpc);
        release_conn(conn);
    }
}
