#include "server/net/pipeline/read_ahead.h"

#include "common/budget.h"
#include "common/math/min_max.h"
#include "server/net/net_internal.h"
#include "tls/crypto.h"

#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>

enum {
    /* The output has made no progress for so long: input is read. */
    STALL_MS = 100,
    /* One connection may have this part of the clients' memory. */
    SHARE = 4,
};

struct chunk {
    struct kv_dlink link;
    size_t size, taken;
    char bytes[KV_NET_READ_BYTES];
};

static struct chunk *open_chunk(const struct kv_conn_ahead *ahead)
{
    struct chunk *last = KV_DLIST_LAST(&ahead->chunks, struct chunk, link);

    return last && last->size < sizeof last->bytes ? last : NULL;
}

/* The input may have a password. */
static void free_first(struct kv_conn *conn)
{
    struct kv_conn_ahead *ahead = &conn->ahead;
    struct chunk *first = KV_DLIST_FIRST(&ahead->chunks, struct chunk, link);

    kv_dlist_remove(&ahead->chunks, &first->link);
    ahead->bytes -= sizeof *first;
    atomic_fetch_sub(&conn->thread->server->ahead_bytes, sizeof *first);
    kv_crypto_cleanse(first->bytes, first->size);
    free(first);
}

void kv_ahead_drop(struct kv_conn *conn)
{
    while (conn->ahead.bytes > 0) {
        free_first(conn);
    }
}

void kv_ahead_refuse(struct kv_conn *conn)
{
    conn->ahead.is_refused = true;
    conn->ahead.read_ms = uv_now(conn->thread->loop);
    kv_ahead_drop(conn);
    kv_relief_account(conn);
}

void kv_ahead_stop(struct kv_conn *conn)
{
    if (conn->ahead.is_reading) {
        conn->ahead.is_reading = false;
        uv_read_stop((uv_stream_t *)&conn->tcp);
    }
}

/* ---------------------------------------------------------------- from the socket */

static bool has_room(const struct kv_conn_ahead *ahead)
{
    return ahead->bytes == 0 || open_chunk(ahead) ||
           (ahead->bytes < kv_budget_client_share() / SHARE &&
            !kv_budget_calls_for(KV_SLOW_CLIENTS));
}

static bool is_stalled(const struct kv_conn *conn, uint64_t now_ms, unsigned ms)
{
    return conn->write_under_way && now_ms - conn->took_ms >= ms;
}

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *ret_buf)
{
    struct kv_conn *conn = handle->data;
    struct kv_conn_ahead *ahead = &conn->ahead;
    struct chunk *chunk = open_chunk(ahead);

    (void)suggested;
    if (!chunk && has_room(ahead) && (chunk = malloc(sizeof *chunk))) {
        chunk->size = chunk->taken = 0;
        kv_dlist_append(&ahead->chunks, &chunk->link);
        ahead->bytes += sizeof *chunk;
        atomic_fetch_add(&conn->thread->server->ahead_bytes, sizeof *chunk);
    }
    *ret_buf = chunk ? uv_buf_init(chunk->bytes + chunk->size,
                                   (unsigned)(sizeof chunk->bytes - chunk->size))
                     : uv_buf_init(NULL, 0);
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
    struct kv_conn *conn = stream->data;
    struct kv_conn_ahead *ahead = &conn->ahead;

    (void)buf;
    if (n > 0) {
        open_chunk(ahead)->size += (size_t)n;
    }
    if (ahead->is_refused) {
        kv_ahead_drop(conn);
    } else if (n > 0) {
        ahead->read_ms = uv_now(stream->loop);
    }
    ahead->has_end = n == UV_EOF;
    if (n < 0 || !(ahead->is_refused || is_stalled(conn, uv_now(stream->loop), STALL_MS))) {
        kv_ahead_stop(conn);
    }
    kv_relief_account(conn);
    if (n < 0 && n != UV_EOF && n != UV_ENOBUFS) {
        kv_conn_close(conn);
    }
}

static bool socket_has_input(const struct kv_conn *conn)
{
    uv_os_fd_t fd;
    int bytes = 0;

    return uv_fileno((const uv_handle_t *)&conn->tcp, &fd) == 0 &&
           ioctl(fd, FIONREAD, &bytes) == 0 && bytes > 0;
}

void kv_ahead_tick(struct kv_conn *conn, uint64_t now_ms)
{
    struct kv_conn_ahead *ahead = &conn->ahead;

    if (conn->reading || ahead->is_reading || ahead->has_end ||
        !is_stalled(conn, now_ms, STALL_MS) || !socket_has_input(conn)) {
        return;
    }
    /* A client may only pause its reading, so it has the whole time limit. After that it probably
     * blocks in a send. Dropping its input lets it read the answers, within a second limit. */
    if (!has_room(ahead) &&
        is_stalled(conn, now_ms, conn->thread->server->options.frame_timeout_ms)) {
        kv_ahead_refuse(conn);
    }
    ahead->is_reading =
        has_room(ahead) && uv_read_start((uv_stream_t *)&conn->tcp, on_alloc, on_read) == 0;
}

/* ---------------------------------------------------------------- to the connection */

ssize_t kv_ahead_take(struct kv_conn *conn, uv_buf_t to)
{
    struct chunk *first = KV_DLIST_FIRST(&conn->ahead.chunks, struct chunk, link);
    size_t size;

    if (!first) {
        return UV_EOF;
    }
    size = kv_min_size(first->size - first->taken, to.len);
    memcpy(to.base, first->bytes + first->taken, size);
    first->taken += size;
    if (first->taken == first->size) {
        free_first(conn);
    }
    return (ssize_t)size;
}
