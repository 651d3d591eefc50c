/* One TLS connection, in memory: records in, plain bytes out, and the reverse. The caller owns the
 * socket. One thread at a time may use a connection; buffers are borrowed for one call.
 *
 * Errors of kv_tls_handshake and kv_tls_open, with a message that says what to do:
 *   KV_PERMISSION   one side refuses the other's certificate, or the server requires one
 *   KV_UNSUPPORTED  the other side speaks no TLS
 *   KV_CLOSED       the other side has closed the connection in order
 *   KV_INVALID      any other fault of the protocol
 *   KV_NO_MEMORY
 * After an error the caller sends what kv_tls_close gives, and closes the socket. With TLS 1.3 a
 * client learns that its certificate is refused after the handshake, from kv_tls_open. */
#ifndef KV_TLS_TLS_H
#define KV_TLS_TLS_H

#include "tls/context.h"
#include "tls/peer.h"

/* The first byte of a connection that speaks TLS. The second one is 3. */
#define KV_TLS_FIRST_BYTE 0x16
/* The answer to a ClientHello on a port without TLS: the fatal alert handshake_failure. */
#define KV_TLS_NO_TLS_ALERT "\x15\x03\x03\x00\x02\x02\x28"
#define KV_TLS_NO_TLS_ALERT_BYTES 7u
/* The result of kv_tls_handshake while it needs more records. */
#define KV_TLS_MORE 1

struct kv_tls;
/* A ticket, with which a client resumes a session. */
struct kv_tls_ticket;

/* Creates the server's side. KV_NO_MEMORY. */
int kv_tls_accept(struct kv_tls_context *context, struct kv_tls **ret_tls) KV_MUST_CHECK;
/* Creates the client's side. The server's certificate must name `host`, a DNS name or an IP
 * address. With host NULL the caller checks the name itself (kv_tls_peer_names_host). The ticket
 * may be NULL; one of another context or host is ignored. KV_INVALID: the host is empty or too
 * long. KV_NO_MEMORY. */
int kv_tls_connect(struct kv_tls_context *context,
                   const char *host,
                   const struct kv_tls_ticket *ticket,
                   struct kv_tls **ret_tls) KV_MUST_CHECK;
/* Takes NULL. */
void kv_tls_free(struct kv_tls *tls);

/* Does a step of the handshake, which takes up to a millisecond: never on the core. Advances
 * *records past the bytes that it has used. Appends to ret_records what must be sent, also on an
 * error; KV_TLS_HANDSHAKE_BYTES_MAX is room enough. Returns KV_TLS_MORE when all records are used
 * and more are needed. Returns 0 when it is done: the rest of *records is for kv_tls_open. */
int kv_tls_handshake(struct kv_tls *tls,
                     struct kv_slice *records,
                     struct kv_buf *ret_records,
                     struct kv_error *ret_error) KV_MUST_CHECK;

/* Decrypts all of *records, advances it, and appends to ret_plain. Keeps an incomplete record, so
 * ret_plain grows by at most records->size + KV_TLS_RECORD_BYTES. The bytes before an error are
 * appended too. KV_TOO_LARGE: ret_plain is full; make room, and call again with the rest. */
int kv_tls_open(struct kv_tls *tls,
                struct kv_slice *records,
                struct kv_buf *ret_plain,
                struct kv_error *ret_error) KV_MUST_CHECK;
/* Encrypts all of `plain`, and appends the records. Each call begins a new record. KV_TOO_LARGE or
 * KV_NO_MEMORY: ret_records has no room for kv_tls_sealed_size(), and nothing was done.
 * KV_CLOSED: the connection has failed, or is closed. */
int kv_tls_seal(struct kv_tls *tls,
                struct kv_slice plain,
                struct kv_buf *ret_records) KV_MUST_CHECK;
/* Returns the most bytes that kv_tls_seal appends for so many plain bytes. */
size_t kv_tls_sealed_size(size_t plain_size);
/* Appends the last record, if it fits: close_notify, or the alert of an error. */
void kv_tls_close(struct kv_tls *tls, struct kv_buf *ret_records);

/* Tells whether a part of a record has arrived, and its rest has not. */
bool kv_tls_has_half_record(const struct kv_tls *tls);
/* Tells whether the server has received a whole ClientHello. */
bool kv_tls_has_client_hello(const struct kv_tls *tls);

/* After the handshake: */
/* Returns the other side's certificate, borrowed. NULL: a client has sent none. */
struct kv_tls_peer *kv_tls_peer(const struct kv_tls *tls);
bool kv_tls_is_resumed(const struct kv_tls *tls);
/* Returns the client's newest ticket, owned; NULL if none has arrived since the last call. With TLS
 * 1.3 a ticket arrives after the handshake, before the server's first bytes. */
struct kv_tls_ticket *kv_tls_take_ticket(struct kv_tls *tls);
/* Takes NULL. */
void kv_tls_ticket_free(struct kv_tls_ticket *ticket);

#endif
