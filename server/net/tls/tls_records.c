/* The records of a TLS connection after its handshake. They pass through two buffers of the thread,
 * so a connection holds records only while its socket is full. */
#include "common/math/min_max.h"
#include "server/net/net_internal.h"

#include <string.h>

enum { PIECES = 32 };

/* ---------------------------------------------------------------- reading */

uv_buf_t kv_records_room(struct kv_conn *conn, size_t max_bytes)
{
    const struct kv_buf *received = &conn->thread->tls.received;
    const size_t left = conn->in.max_size - conn->in.size;
    /* All that is read must fit into `in` when it is decrypted. */
    const size_t room = left > KV_TLS_RECORD_BYTES ? left - KV_TLS_RECORD_BYTES : 0;

    return uv_buf_init((char *)received->data,
                       (unsigned)kv_min_size(kv_min_size(room, max_bytes), received->capacity));
}

void kv_records_receive(struct kv_conn *conn, struct kv_slice records)
{
    struct kv_error error;
    const int status = kv_tls_open(conn->tls.session, &records, &conn->in, &error);

    /* The messages before close_notify count, as those before the end of a plain connection do. */
    if (status == 0 || status == KV_CLOSED) {
        kv_conn_take(conn);
    } else {
        kv_conn_note_refusal(conn, error.message);
    }
    if (status != 0) {
        kv_conn_close(conn);
    }
}

/* ---------------------------------------------------------------- writing */

/* Seals the front of the output as one record. Small answers share it. */
static int seal_record(struct kv_conn *conn, size_t *ret_size)
{
    uint8_t joined[KV_TLS_RECORD_BYTES];
    uv_buf_t pieces[PIECES];
    const unsigned n = kv_output_look(&conn->out, pieces, PIECES, sizeof joined);
    struct kv_slice plain = kv_slice_of(pieces[0].base, pieces[0].len);
    int status;

    if (n > 1) {
        plain = kv_slice_of(joined, 0);
        for (unsigned i = 0; i < n; i++) {
            memcpy(joined + plain.size, pieces[i].base, pieces[i].len);
            plain.size += pieces[i].len;
        }
    }
    status = kv_tls_seal(conn->tls.session, plain, &conn->thread->tls.sealed);
    if (status == 0) {
        kv_net_larges_done(conn, kv_output_drop(&conn->out, plain.size));
        *ret_size = plain.size;
    }
    return status;
}

static void write_sealed(struct kv_conn *conn, size_t plain_bytes)
{
    const struct kv_buf *sealed = &conn->thread->tls.sealed;

    kv_conn_write_records(conn, kv_slice_of(sealed->data, sealed->size), plain_bytes);
}

void kv_records_write(struct kv_conn *conn)
{
    size_t written = 0;

    while (written < KV_NET_WRITE_BYTES && kv_output_size(&conn->out) > 0 && !conn->closing &&
           !conn->write_under_way) {
        size_t plain_bytes = 0;

        kv_buf_clear(&conn->thread->tls.sealed);
        while (plain_bytes + KV_TLS_RECORD_BYTES <= KV_NET_SEAL_BYTES &&
               kv_output_size(&conn->out) > 0) {
            size_t size;

            if (seal_record(conn, &size) != 0) {
                kv_conn_close(conn);
                return;
            }
            plain_bytes += size;
        }
        write_sealed(conn, plain_bytes);
        written += plain_bytes;
    }
}

void kv_records_finish(struct kv_conn *conn)
{
    kv_buf_clear(&conn->thread->tls.sealed);
    kv_tls_close(conn->tls.session, &conn->thread->tls.sealed);
    write_sealed(conn, 0);
}

void kv_records_abandon(struct kv_conn *conn)
{
    struct kv_buf last;

    /* After a part of the output, close_notify would say that the client has it all. */
    if (conn->write_under_way || kv_output_size(&conn->out) > 0) {
        return;
    }
    kv_buf_init(&last, kv_tls_sealed_size(0));
    kv_tls_close(conn->tls.session, &last);
    if (last.size > 0) {
        const uv_buf_t piece = uv_buf_init((char *)last.data, (unsigned)last.size);

        (void)uv_try_write((uv_stream_t *)&conn->tcp, &piece, 1);
    }
    kv_buf_deinit(&last);
}
