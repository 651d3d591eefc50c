/* The session core on a libuv loop: sockets, names, TLS, timer. */
#include "client/lib/driver_uv.h"
#include "client/lib/secure.h"
#include "common/assert.h"
#include "common/list.h"
#include "common/net/dial.h"

#include <kv/async.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <uv.h>

enum { READ_BYTES = 32 * 1024, KEEPALIVE_S = 30 };

/* A socket to one address. The first one of a link that connects stays; the others are closed. */
struct attempt {
    struct kv_dlink in_link;
    struct link *link;
    uv_tcp_t tcp;
    uv_connect_t connect;
};

/* One connection, from the look-up of its name until its handles are closed. */
struct link {
    struct kv_dlink in_async;
    struct kv_async *async; /* NULL: forgotten, only waits for its handles */
    unsigned endpoint;
    bool resolving;
    unsigned handles_open; /* the timer and the attempts, also while they close */
    bool writing;
    bool is_shaking; /* the TLS handshake is in progress: the session sees no connection yet */
    bool out_is_secret;
    char address[KV_CLIENT_ADDRESS_BYTES];
    struct kv_tls *tls; /* NULL: a plain connection */
    uv_getaddrinfo_t resolve;
    struct kv_dlist attempts; /* but those that close */
    uv_stream_t *stream;      /* of the attempt that has connected; NULL: none has */
    uv_timer_t next_due;      /* begins the attempt at the next address */
    uv_write_t write;
    struct addrinfo *addresses;
    const struct addrinfo *next_address;
    struct kv_buf out;       /* being written */
    struct kv_buf plain;     /* with TLS: the session's output, until it is sealed */
    struct kv_buf handshake; /* records that wait for the write in progress */
};

struct call {
    struct kv_async *async;
    kv_async_fn fn;
    kv_async_item_fn item_fn;
    void *arg;
};

struct kv_async {
    uv_loop_t *loop;
    struct kv_session *session;
    struct kv_secure *secure; /* NULL: plain connections to the endpoints */
    struct kv_dlist links;    /* but the forgotten ones */
    uv_timer_t timer;
    uv_prepare_t prepare;  /* active while the session has news */
    unsigned handles_open; /* of the two above */
    unsigned links_open;   /* forgotten ones too */
    unsigned depth;        /* inside the session */
    bool again;            /* there is news since on_prepare looked */
    bool closing;
    uint64_t armed_ns;
    uint8_t *read_buffer;
    struct kv_buf opened; /* the plain bytes of one read */
    void (*closed_fn)(void *arg);
    void *closed_arg;
};

static void finish_close(struct kv_async *async);
static void try_next_address(struct link *link, int status);

/* ---------------------------------------------------------------- links */

static void free_async_if_done(struct kv_async *async)
{
    if (!async->closing || async->session || async->handles_open > 0 || async->links_open > 0) {
        return;
    }
    free(async->read_buffer);
    kv_buf_deinit(&async->opened);
    kv_secure_close(async->secure);
    if (async->closed_fn) {
        async->closed_fn(async->closed_arg);
    }
    free(async);
}

static void clear_buffer(struct kv_buf *buf, bool is_secret)
{
    if (is_secret && buf->size > 0) {
        kv_crypto_cleanse(buf->data, buf->size);
    }
    kv_buf_clear(buf);
}

static void free_link_if_done(struct link *link, struct kv_async *async)
{
    if (link->resolving || link->handles_open > 0) {
        return;
    }
    uv_freeaddrinfo(link->addresses);
    clear_buffer(&link->out, link->out_is_secret);
    kv_buf_deinit(&link->out);
    kv_buf_deinit(&link->plain);
    kv_buf_deinit(&link->handshake);
    kv_tls_free(link->tls);
    free(link);
    async->links_open--;
    free_async_if_done(async);
}

/* data of every handle is the kv_async, which outlives its links. */
static void on_timer_closed(uv_handle_t *handle)
{
    struct link *link = KV_CONTAINER_OF(handle, struct link, next_due);

    link->handles_open--;
    free_link_if_done(link, handle->data);
}

static void on_attempt_closed(uv_handle_t *handle)
{
    struct attempt *attempt = KV_CONTAINER_OF(handle, struct attempt, tcp);

    attempt->link->handles_open--;
    free_link_if_done(attempt->link, handle->data);
    free(attempt);
}

static void close_attempt(struct attempt *attempt)
{
    kv_dlist_remove(&attempt->link->attempts, &attempt->in_link);
    uv_close((uv_handle_t *)&attempt->tcp, on_attempt_closed);
}

static void close_other_attempts(struct link *link, const struct attempt *kept)
{
    KV_DLIST_FOR_EACH_SAFE (attempt, &link->attempts, struct attempt, in_link) {
        if (attempt != kept) {
            close_attempt(attempt);
        }
    }
}

/* Sends last words if the socket takes them at once. The server may be gone: no SIGPIPE. */
static void send_last(struct link *link, const struct kv_buf *bytes)
{
    uv_os_fd_t fd;

    /* A write can be complete before its callback has run. */
    if (link->stream && bytes->size > 0 && uv_stream_get_write_queue_size(link->stream) == 0 &&
        uv_fileno((uv_handle_t *)link->stream, &fd) == 0) {
        (void)send(fd, bytes->data, bytes->size, MSG_DONTWAIT | MSG_NOSIGNAL);
    }
}

static void forget_link(struct link *link)
{
    struct kv_async *async = link->async;

    if (link->tls) {
        kv_tls_close(link->tls, &link->handshake);
        send_last(link, &link->handshake);
    }
    kv_dlist_remove(&async->links, &link->in_async);
    link->async = NULL;
    if (link->resolving) {
        /* When it runs already, its callback comes in its time. */
        (void)uv_cancel((uv_req_t *)&link->resolve);
    }
    close_other_attempts(link, NULL);
    uv_close((uv_handle_t *)&link->next_due, on_timer_closed);
}

/* ---------------------------------------------------------------- entering the session */

static void on_prepare(uv_prepare_t *prepare);

static void enter(struct kv_async *async)
{
    async->depth++;
}

/* What the session wants is carried out once before the loop polls, for all inputs of a turn. */
static void leave(struct kv_async *async)
{
    async->depth--;
    async->again = true;
    if (async->depth > 0) {
        return;
    }
    if (async->closing) {
        finish_close(async);
    } else {
        KV_ASSERT(uv_prepare_start(&async->prepare, on_prepare) == 0);
    }
}

struct kv_session *kv_async_enter(struct kv_async *async)
{
    if (async->closing) {
        return NULL;
    }
    enter(async);
    return async->session;
}

void kv_async_leave(struct kv_async *async)
{
    leave(async);
}

static void report_closed(struct link *link, const char *reason)
{
    struct kv_async *async = link->async;
    unsigned endpoint = link->endpoint;

    forget_link(link);
    enter(async);
    kv_session_on_closed(async->session, uv_hrtime(), endpoint, reason);
    leave(async);
}

static void report_refused(struct link *link, const struct kv_error *why)
{
    struct kv_async *async = link->async;
    unsigned endpoint = link->endpoint;

    forget_link(link);
    enter(async);
    kv_session_on_refused(async->session, uv_hrtime(), endpoint, why);
    leave(async);
}

/* ---------------------------------------------------------------- reading */

/* Passes plain bytes to the session, which the caller has entered. */
static void deliver(struct link *link, uint8_t *bytes, size_t size)
{
    struct kv_session *session = link->async->session;
    const bool is_secret = kv_session_has_secret(session, link->endpoint);

    kv_session_on_bytes(session, uv_hrtime(), link->endpoint, kv_slice_of(bytes, size));
    if (is_secret && size > 0) {
        kv_crypto_cleanse(bytes, size);
    }
}

/* Goes on with the handshake, and decrypts what follows it. The caller has entered the session. */
static void take_records(struct link *link, struct kv_slice records)
{
    struct kv_async *async = link->async;
    struct kv_error error;
    int status = 0;

    if (link->is_shaking) {
        status = kv_tls_handshake(link->tls, &records, &link->handshake, &error);
        if (status == 0) {
            link->is_shaking = false;
            kv_session_on_connected(async->session, uv_hrtime(), link->endpoint);
        }
    }
    if (status == 0) {
        status = kv_tls_open(link->tls, &records, &async->opened, &error);
        kv_secure_keep_ticket(async->secure, link->endpoint, link->tls);
        deliver(link, async->opened.data, async->opened.size);
        kv_buf_clear(&async->opened);
    }
    if (status < 0 && kv_secure_explain(async->secure, link->address, &error)) {
        report_refused(link, &error);
    } else if (status < 0) {
        report_closed(link, error.message);
    }
}

static void on_allocate(uv_handle_t *handle, size_t suggested, uv_buf_t *ret_buf)
{
    struct kv_async *async = handle->data;

    (void)suggested;
    if (!async->read_buffer) {
        async->read_buffer = malloc(READ_BYTES);
    }
    *ret_buf = uv_buf_init((char *)async->read_buffer, async->read_buffer ? READ_BYTES : 0);
}

static void on_read(uv_stream_t *stream, ssize_t size, const uv_buf_t *buf)
{
    struct link *link = KV_CONTAINER_OF(stream, struct attempt, tcp)->link;
    struct kv_async *async = link->async;

    if (!async || size == 0) {
        return;
    }
    if (size < 0) {
        report_closed(link,
                      size == UV_EOF ? "the server closed the connection" : uv_strerror((int)size));
        return;
    }
    enter(async);
    if (link->tls) {
        take_records(link, kv_slice_of(buf->base, (size_t)size));
    } else {
        deliver(link, (uint8_t *)buf->base, (size_t)size);
    }
    leave(async);
}

/* ---------------------------------------------------------------- connecting */

static void on_connected(uv_connect_t *connect, int status)
{
    struct attempt *attempt = KV_CONTAINER_OF(connect, struct attempt, connect);
    struct link *link = attempt->link;
    struct kv_async *async = link->async;

    if (uv_is_closing((uv_handle_t *)&attempt->tcp)) {
        return;
    }
    if (status == 0) {
        status = uv_read_start((uv_stream_t *)&attempt->tcp, on_allocate, on_read);
    }
    if (status < 0) {
        close_attempt(attempt);
        try_next_address(link, status);
        return;
    }
    uv_timer_stop(&link->next_due);
    close_other_attempts(link, attempt);
    /* They only make it better. */
    (void)uv_tcp_nodelay(&attempt->tcp, 1);
    (void)uv_tcp_keepalive(&attempt->tcp, 1, KEEPALIVE_S);
    link->stream = (uv_stream_t *)&attempt->tcp;
    enter(async);
    if (link->tls) {
        take_records(link, kv_slice_of(NULL, 0));
    } else {
        kv_session_on_connected(async->session, uv_hrtime(), link->endpoint);
    }
    leave(async);
}

static int begin_attempt(struct link *link, const struct sockaddr *address)
{
    struct attempt *attempt = calloc(1, sizeof *attempt);
    int status = attempt ? uv_tcp_init(link->async->loop, &attempt->tcp) : UV_ENOMEM;

    if (status < 0) {
        free(attempt);
        return status;
    }
    attempt->link = link;
    attempt->tcp.data = link->async;
    kv_dlist_append(&link->attempts, &attempt->in_link);
    link->handles_open++;
    status = uv_tcp_connect(&attempt->connect, &attempt->tcp, address, on_connected);
    if (status < 0) {
        close_attempt(attempt);
    }
    return status;
}

static void on_next_due(uv_timer_t *timer)
{
    try_next_address(KV_CONTAINER_OF(timer, struct link, next_due), UV_ETIMEDOUT);
}

/* Earlier attempts go on beside the new one, since a far address is slow too. The session's limit
 * for a connection ends them, and so bounds their number. `status` is of the last that failed. */
static void try_next_address(struct link *link, int status)
{
    while (link->next_address) {
        status = begin_attempt(link, link->next_address->ai_addr);
        link->next_address = link->next_address->ai_next;
        if (status == 0) {
            KV_ASSERT(uv_timer_start(&link->next_due, on_next_due, KV_DIAL_NEXT_MS, 0) == 0);
            return;
        }
    }
    if (kv_dlist_is_empty(&link->attempts)) {
        report_closed(link, uv_strerror(status));
    }
}

static void on_resolved(uv_getaddrinfo_t *resolve, int status, struct addrinfo *addresses)
{
    struct link *link = KV_CONTAINER_OF(resolve, struct link, resolve);

    link->resolving = false;
    link->addresses = addresses;
    if (!link->async) {
        free_link_if_done(link, resolve->data);
        return;
    }
    link->next_address = status < 0 ? NULL : addresses;
    try_next_address(link, status < 0 ? status : UV_EAI_NONAME);
}

/* Splits host:port; strips brackets. */
static void
split_address(const char *address, char host[KV_CLIENT_ADDRESS_BYTES], const char **ret_port)
{
    const char *colon = strrchr(address, ':');
    int size = (int)(colon - address);

    if (address[0] == '[') {
        snprintf(host, KV_CLIENT_ADDRESS_BYTES, "%.*s", size - 2, address + 1);
    } else {
        snprintf(host, KV_CLIENT_ADDRESS_BYTES, "%.*s", size, address);
    }
    *ret_port = colon + 1;
}

static int begin_connect(struct link *link)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    char host[KV_CLIENT_ADDRESS_BYTES];
    struct sockaddr_storage literal;
    const char *port;
    int status;

    split_address(link->address, host, &port);
    if (link->async->secure &&
        kv_secure_connect(link->async->secure, link->endpoint, host, &link->tls) < 0) {
        return UV_ENOMEM;
    }
    link->is_shaking = link->tls != NULL;
    /* Literals need no thread for a look-up. */
    if (uv_ip4_addr(host, atoi(port), (struct sockaddr_in *)&literal) == 0 ||
        uv_ip6_addr(host, atoi(port), (struct sockaddr_in6 *)&literal) == 0) {
        return begin_attempt(link, (const struct sockaddr *)&literal);
    }
    link->resolve.data = link->async;
    status = uv_getaddrinfo(link->async->loop, &link->resolve, on_resolved, host, port, &hints);
    link->resolving = status == 0;
    return status;
}

static void connect_endpoint(struct kv_async *async, unsigned endpoint, const char *address)
{
    struct link *link = calloc(1, sizeof *link);
    struct kv_error error;
    int status;

    if (!link) {
        enter(async);
        kv_session_on_closed(async->session, uv_hrtime(), endpoint, "out of memory");
        leave(async);
        return;
    }
    link->async = async;
    link->endpoint = endpoint;
    snprintf(link->address, sizeof link->address, "%s", address);
    kv_buf_init(&link->out, kv_tls_sealed_size(KV_CLIENT_OUT_BYTES_MAX));
    kv_buf_init(&link->plain, KV_CLIENT_OUT_BYTES_MAX);
    kv_buf_init(&link->handshake, KV_TLS_HANDSHAKE_BYTES_MAX);
    kv_dlist_append(&async->links, &link->in_async);
    async->links_open++;
    KV_ASSERT(uv_timer_init(async->loop, &link->next_due) == 0);
    link->next_due.data = async;
    link->handles_open = 1;
    /* A node that restarts is without its admin.key for a moment. */
    if (async->secure &&
        kv_secure_refresh(async->secure, async->session, link->address, &error) < 0) {
        report_closed(link, error.message);
        return;
    }
    status = begin_connect(link);
    if (status < 0) {
        report_closed(link, uv_strerror(status));
    }
}

/* ---------------------------------------------------------------- writing, actions, timer */

static void on_written(uv_write_t *write, int status)
{
    struct link *link = KV_CONTAINER_OF(write, struct link, write);

    link->writing = false;
    clear_buffer(&link->out, link->out_is_secret);
    if (!link->async) {
        return;
    }
    if (status < 0) {
        report_closed(link, uv_strerror(status));
        return;
    }
    KV_ASSERT(uv_prepare_start(&link->async->prepare, on_prepare) == 0);
}

/* Moves what is to be sent into link->out, which is empty. */
static int fill_out(struct link *link)
{
    struct kv_session *session = link->async->session;
    const bool is_secret = kv_session_has_secret(session, link->endpoint);
    int status;

    if (!link->tls) {
        link->out_is_secret = is_secret;
        (void)kv_session_take_output(session, link->endpoint, &link->out);
        return 0;
    }
    status = link->handshake.size > 0
                 ? kv_buf_append(&link->out, link->handshake.data, link->handshake.size)
                 : 0;
    kv_buf_clear(&link->handshake);
    if (status == 0 && !link->is_shaking &&
        kv_session_take_output(session, link->endpoint, &link->plain)) {
        status =
            kv_tls_seal(link->tls, kv_slice_of(link->plain.data, link->plain.size), &link->out);
        clear_buffer(&link->plain, is_secret);
    }
    return status;
}

static void write_link(struct link *link)
{
    uv_buf_t buf;
    int status;

    if (!link->stream || link->writing) {
        return;
    }
    status = fill_out(link);
    if (status < 0) {
        report_closed(link, kv_status_text(status));
        return;
    }
    if (link->out.size == 0) {
        return;
    }
    buf = uv_buf_init((char *)link->out.data, (unsigned)link->out.size);
    link->writing = true;
    status = uv_write(&link->write, link->stream, &buf, 1, on_written);
    if (status < 0) {
        link->writing = false;
        report_closed(link, uv_strerror(status));
    }
}

static void on_timer(uv_timer_t *timer)
{
    struct kv_async *async = timer->data;

    async->armed_ns = UINT64_MAX;
    enter(async);
    kv_session_on_timer(async->session, uv_hrtime());
    leave(async);
}

static void arm_timer(struct kv_async *async)
{
    uint64_t wake_ns = kv_session_wake_ns(async->session);
    uint64_t now_ns = uv_hrtime();
    uint64_t ms;

    if (wake_ns == async->armed_ns || wake_ns == UINT64_MAX) {
        return;
    }
    ms = wake_ns > now_ns ? (wake_ns - now_ns + 999999) / 1000000 : 0;
    async->armed_ns = wake_ns;
    uv_update_time(async->loop);
    KV_ASSERT(uv_timer_start(&async->timer, on_timer, ms, 0) == 0);
}

static struct link *link_of(const struct kv_async *async, unsigned endpoint)
{
    KV_DLIST_FOR_EACH (link, &async->links, struct link, in_async) {
        if (link->endpoint == endpoint) {
            return link;
        }
    }
    return NULL;
}

static void carry_out(struct kv_async *async)
{
    struct kv_session_action action;

    while (!async->closing && kv_session_next_action(async->session, &action)) {
        struct link *link = link_of(async, action.endpoint);

        if (action.kind == KV_SESSION_DISCONNECT && link) {
            forget_link(link);
        } else if (action.kind == KV_SESSION_CONNECT) {
            connect_endpoint(async, action.endpoint, action.address);
        }
    }
    KV_DLIST_FOR_EACH_SAFE (link, &async->links, struct link, in_async) {
        if (!async->closing) {
            write_link(link);
        }
    }
}

static void on_prepare(uv_prepare_t *prepare)
{
    struct kv_async *async = prepare->data;

    uv_prepare_stop(prepare);
    async->depth++;
    do {
        async->again = false;
        carry_out(async);
    } while (async->again && !async->closing);
    async->depth--;
    if (async->closing) {
        finish_close(async);
        return;
    }
    arm_timer(async);
}

/* ---------------------------------------------------------------- open, close, calls */

int kv_async_open(struct uv_loop_s *loop,
                  const struct kv_client_options *options,
                  struct kv_async **ret_async,
                  struct kv_error *ret_error)
{
    struct kv_async *async = calloc(1, sizeof *async);
    uint64_t seed;
    int status;

    if (!async) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "out of memory");
    }
    /* Only the jitter of retries hangs on it. */
    seed = uv_hrtime() ^ (uintptr_t)async;
    status = kv_session_open(options, seed, &async->session, ret_error);
    if (status == 0) {
        status = kv_secure_open(options, &async->secure, ret_error);
    }
    if (status < 0) {
        kv_session_close(async->session);
        free(async);
        return status;
    }
    kv_buf_init(&async->opened, READ_BYTES + 2 * KV_TLS_RECORD_BYTES);
    async->loop = loop;
    async->armed_ns = UINT64_MAX;
    KV_ASSERT(uv_timer_init(loop, &async->timer) == 0);
    KV_ASSERT(uv_prepare_init(loop, &async->prepare) == 0);
    async->timer.data = async;
    async->prepare.data = async;
    async->handles_open = 2;
    *ret_async = async;
    return 0;
}

static void on_handle_closed(uv_handle_t *handle)
{
    struct kv_async *async = handle->data;

    async->handles_open--;
    free_async_if_done(async);
}

/* A last word where the socket takes it at once. */
static void say_farewell(struct kv_async *async)
{
    kv_session_farewell(async->session, uv_hrtime());
    KV_DLIST_FOR_EACH (link, &async->links, struct link, in_async) {
        if (link->stream && !link->writing && fill_out(link) == 0) {
            send_last(link, &link->out);
        }
    }
}

static void finish_close(struct kv_async *async)
{
    struct kv_session *session = async->session;

    if (!session) {
        return;
    }
    async->depth++;
    say_farewell(async);
    kv_session_close(session);
    async->depth--;
    async->session = NULL;
    KV_DLIST_FOR_EACH_SAFE (link, &async->links, struct link, in_async) {
        forget_link(link);
    }
    uv_close((uv_handle_t *)&async->timer, on_handle_closed);
    uv_close((uv_handle_t *)&async->prepare, on_handle_closed);
}

void kv_async_close(struct kv_async *async, void (*closed)(void *arg), void *arg)
{
    if (!async || async->closing) {
        return;
    }
    async->closing = true;
    async->closed_fn = closed;
    async->closed_arg = arg;
    if (async->depth == 0) {
        finish_close(async);
    }
}

static void on_end(void *arg, const struct kv_session_answer *answer)
{
    struct call *call = arg;

    call->fn(call->arg, answer->status, answer->reply, answer->error);
    free(call);
}

static void on_item(void *arg, const Kv__StreamItem *item)
{
    struct call *call = arg;

    call->item_fn(call->arg, item);
}

int kv_async_stream(struct kv_async *async,
                    const struct Kv__Request *request,
                    const struct kv_call_options *options,
                    kv_async_item_fn item_fn,
                    kv_async_fn fn,
                    void *arg,
                    uint64_t *ret_id)
{
    struct call *call;
    int status;

    if (async->closing) {
        return KV_CLOSED;
    }
    call = malloc(sizeof *call);
    if (!call) {
        return KV_NO_MEMORY;
    }
    *call = (struct call){async, fn, item_fn, arg};
    enter(async);
    status = kv_session_submit(async->session,
                               uv_hrtime(),
                               request,
                               options,
                               item_fn ? on_item : NULL,
                               on_end,
                               call,
                               ret_id);
    leave(async);
    if (status < 0) {
        free(call);
    }
    return status;
}

int kv_async_call(struct kv_async *async,
                  const struct Kv__Request *request,
                  const struct kv_call_options *options,
                  kv_async_fn fn,
                  void *arg,
                  uint64_t *ret_id)
{
    return kv_async_stream(async, request, options, NULL, fn, arg, ret_id);
}

void kv_async_cancel(struct kv_async *async, uint64_t id)
{
    if (async->closing) {
        return;
    }
    enter(async);
    kv_session_cancel(async->session, uv_hrtime(), id);
    leave(async);
}

void kv_driver_stop(struct kv_async *async, uint64_t id)
{
    if (async->closing) {
        return;
    }
    enter(async);
    kv_session_stop(async->session, uv_hrtime(), id);
    leave(async);
}

size_t kv_async_pending(const struct kv_async *async)
{
    return async->session ? kv_session_pending(async->session) : 0;
}

const char *kv_async_endpoint(const struct kv_async *async)
{
    return async->session ? kv_session_endpoint(async->session) : "";
}
