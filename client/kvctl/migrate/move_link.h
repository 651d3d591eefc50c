/* A blocking connection to the server that an import reads, with or without TLS.
 *
 * Each wait ends at a signal (kvctl_interrupted), or after KV_MOVE_SILENCE_MS. KV_CLOSED: the
 * server is not there, has closed the connection or is silent, or a signal has come. Other errors
 * are those of tls/tls.h. Each message begins with the address. */
#ifndef KV_KVCTL_MOVE_LINK_H
#define KV_KVCTL_MOVE_LINK_H

#include "client/kvctl/cli/login.h"
#include "common/text/spelling.h"
#include "tls/tls.h"

/* The server, and how it is reached. */
struct kvctl_origin {
    char address[KV_ADDRESS_BYTES]; /* HOST:PORT */
    struct kv_tls_context *tls;     /* NULL: none */
    const char *server_name;        /* in its certificate; NULL: the host */
    const char *user;               /* NULL: none */
    struct kvctl_password password; /* "": none */
};

struct kvctl_link {
    const struct kvctl_origin *origin; /* NULL: not open */
    int fd;
    struct kv_tls *tls;
    struct kv_buf in; /* the bytes from `at` on are unread */
    size_t at;
    struct kv_buf records; /* to be sent */
    bool has_spoken;       /* the server */
    bool ignores_signals;  /* may be set before it is opened: it is for a last command */
};

/* Opens a link that is zeroed or closed. After a failure it must be closed, too. */
int kvctl_link_open(struct kvctl_link *link,
                    const struct kvctl_origin *origin,
                    struct kv_error *ret_error) KV_MUST_CHECK;
void kvctl_link_close(struct kvctl_link *link);
/* Sends all bytes, and receives meanwhile. */
int kvctl_link_send(struct kvctl_link *link,
                    struct kv_slice bytes,
                    struct kv_error *ret_error) KV_MUST_CHECK;
/* Sends a few bytes, and leaves the unread ones in place. A failure shows at the next use. */
void kvctl_link_post(struct kvctl_link *link, struct kv_slice bytes);
/* Waits for the socket, and adds what has arrived to the unread bytes, which may move. */
int kvctl_link_receive(struct kvctl_link *link, struct kv_error *ret_error) KV_MUST_CHECK;
/* Tells whether bytes are unread, or arrive within this time. */
bool kvctl_link_is_ready(const struct kvctl_link *link, int wait_ms);
static inline struct kv_slice kvctl_link_unread(const struct kvctl_link *link)
{
    return kv_slice_of(link->in.size > 0 ? link->in.data + link->at : NULL,
                       link->in.size - link->at);
}
/* Sets an error whose message begins with the address. */
int kvctl_link_fail(const struct kvctl_link *link,
                    struct kv_error *ret_error,
                    int status,
                    const char *format,
                    ...) KV_PRINTF(4, 5);

#endif
