/* Input of a client that sends a whole pipeline before it reads an answer. Its connection takes no
 * more commands while the answers wait, so both sides would wait for each other. The socket is
 * therefore read into chunks, which the connection takes later. On the connection's thread. */
#ifndef KV_NET_READ_AHEAD_H
#define KV_NET_READ_AHEAD_H

#include "common/list.h"

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

struct kv_conn;

/* Zero-initialised. */
struct kv_conn_ahead {
    struct kv_dlist chunks; /* the oldest first */
    size_t bytes;           /* of their memory */
    uint64_t read_ms;       /* a chunk has last got bytes, or the input was refused */
    bool is_reading;
    bool has_end;    /* the input ends after the chunks */
    bool is_refused; /* it did not fit in time: all further input is dropped */
};

/* Tells whether the connection's next input is here, and not in the socket. */
static inline bool kv_ahead_has_input(const struct kv_conn_ahead *ahead)
{
    return ahead->bytes > 0 || ahead->has_end || ahead->is_refused;
}

/* At each tick: begins to read if the output makes no progress. */
void kv_ahead_tick(struct kv_conn *conn, uint64_t now_ms);
/* Before the connection reads its socket again. */
void kv_ahead_stop(struct kv_conn *conn);
/* Moves input into `to`. Returns its size, or UV_EOF. */
ssize_t kv_ahead_take(struct kv_conn *conn, uv_buf_t to);
void kv_ahead_drop(struct kv_conn *conn);
/* Drops the chunks and all further input. An error follows the answers of the earlier commands. */
void kv_ahead_refuse(struct kv_conn *conn);

#endif
