#include "client/kvbench/in_order.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct state {
    unsigned first;
    unsigned n;
    unsigned slots[]; /* ring of depth */
};

int in_order_open(struct bench_conn *conn)
{
    conn->state = calloc(1, sizeof(struct state) + conn->depth * sizeof(unsigned));
    return conn->state ? 0 : KV_NO_MEMORY;
}

void in_order_close(struct bench_conn *conn)
{
    free(conn->state);
}

void in_order_add(struct bench_conn *conn, unsigned slot)
{
    struct state *state = conn->state;

    state->slots[(state->first + state->n++) % conn->depth] = slot;
}

int in_order_parse(struct bench_conn *conn, reply_size_fn reply_size, completed_fn completed)
{
    struct state *state = conn->state;
    size_t offset = 0;

    while (offset < conn->in.size) {
        const uint8_t *p = conn->in.data + offset;
        bool is_error = false;
        const size_t size = reply_size(p, conn->in.size - offset, &is_error);
        unsigned slot;

        if (size == 0) {
            break;
        }
        offset += size;
        if (!conn->ready && is_error) {
            const char *text = (const char *)p + (p[0] == '-');

            snprintf(conn->error,
                     sizeof conn->error,
                     "login refused: %.*s",
                     (int)strcspn(text, "\r\n"),
                     text);
            return KV_UNAUTHENTICATED;
        }
        if (!conn->ready) {
            conn->ready = true;
            continue;
        }
        if (state->n == 0) {
            snprintf(conn->error, sizeof conn->error, "reply without a request");
            return KV_INVALID;
        }
        slot = state->slots[state->first];
        state->first = (state->first + 1) % conn->depth;
        state->n--;
        completed(conn, slot, !is_error, is_error ? "error reply" : "");
    }
    kv_buf_consume(&conn->in, offset);
    return 0;
}
