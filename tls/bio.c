/* Connects OpenSSL to the buffers of the call in progress. */
#include "tls/internal.h"

#include <string.h>

/* Follows the boundaries of records, which OpenSSL does not show. */
static void note_received(struct kv_tls *tls, const uint8_t *bytes, size_t size)
{
    for (size_t i = 0; i < size && tls->first_size < sizeof tls->first; i++) {
        tls->first[tls->first_size++] = bytes[i];
    }
    for (size_t at = 0; at < size;) {
        if (tls->header_size < sizeof tls->header) {
            tls->header[tls->header_size++] = bytes[at++];
            tls->body_left = kv_get_u16_be(tls->header + 3);
        } else {
            const size_t n = size - at < tls->body_left ? size - at : tls->body_left;

            at += n;
            tls->body_left -= n;
        }
        if (tls->header_size == sizeof tls->header && tls->body_left == 0) {
            tls->header_size = 0;
        }
    }
}

static int bio_read(BIO *bio, char *ret_bytes, size_t room, size_t *ret_size)
{
    struct kv_tls *tls = BIO_get_data(bio);
    size_t size = tls->in ? tls->in->size : 0;

    BIO_clear_retry_flags(bio);
    if (size == 0) {
        tls->is_starved = true;
        BIO_set_retry_read(bio);
        return 0;
    }
    size = size < room ? size : room;
    memcpy(ret_bytes, tls->in->data, size);
    note_received(tls, tls->in->data, size);
    tls->in->data += size;
    tls->in->size -= size;
    *ret_size = size;
    return 1;
}

static int bio_write(BIO *bio, const char *bytes, size_t size, size_t *ret_size)
{
    struct kv_tls *tls = BIO_get_data(bio);

    BIO_clear_retry_flags(bio);
    if (kv_buf_append(tls->out ? tls->out : &tls->pending, bytes, size) != 0) {
        /* A record is lost, so no later one can be decrypted. */
        tls->has_failed = true;
        return 0;
    }
    *ret_size = size;
    return 1;
}

static long bio_control(BIO *bio, int command, long number, void *pointer)
{
    (void)bio;
    (void)number;
    (void)pointer;
    return command == BIO_CTRL_FLUSH;
}

BIO_METHOD *kv_tls_bio_method(void)
{
    static _Atomic(BIO_METHOD *) shared;
    BIO_METHOD *method = atomic_load(&shared);
    BIO_METHOD *other = NULL;

    if (method) {
        return method;
    }
    method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "kv_buf");
    if (!method) {
        return NULL;
    }
    BIO_meth_set_read_ex(method, bio_read);
    BIO_meth_set_write_ex(method, bio_write);
    BIO_meth_set_ctrl(method, bio_control);
    if (!atomic_compare_exchange_strong(&shared, &other, method)) {
        BIO_meth_free(method);
        return other;
    }
    return method;
}
