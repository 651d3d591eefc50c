/* What the files of the client side share. Fields are marked with the thread that may touch them.
 */
#ifndef KV_NET_NET_INTERNAL_H
#define KV_NET_NET_INTERNAL_H

#include "common/arena.h"
#include "common/limits.h"
#include "common/list.h"
#include "proto/frame.h"
#include "raft/io/acceptor.h"
#include "raft/io/wakeup.h"
#include "server/net/activity/activity.h"
#include "server/net/api.h"
#include "server/net/auth/login.h"
#include "server/net/decode.h"
#include "server/net/detect.h"
#include "server/net/output.h"
#include "server/net/overload.h"
#include "server/net/pipeline/read_ahead.h"
#include "server/net/pipeline/render.h"
#include "server/net/protocol.h"
#include "server/net/relief.h"
#include "server/net/ring.h"
#include "server/net/server.h"
#include "server/net/tls/tls.h"
#include "server/net/usage/shares.h"
#include "server/net/usage/sockets.h"
#include "server/net/usage/usage.h"
#include "server/net/usage/usage_report.h"

#include <stdatomic.h>
#include <uv.h>

/* Batches under way in one direction; a full ring makes a thread read no further. */
#define KV_NET_RING_SLOTS 4096u
/* Emptied memory on its way back to the core. */
#define KV_NET_SPARE_SLOTS 8u
/* Memory kept for another use is no larger than this. */
#define KV_NET_SPARE_BYTES (1 * KV_MIB)
/* What one read takes from a socket at most, beyond a frame that is under way. */
#define KV_NET_READ_BYTES (64 * KV_KIB)
/* A connection's first read, and its smallest share of a turn. */
#define KV_NET_READ_BYTES_MIN 4096u
/* Memory of what one batch decodes: begun anew beyond KV_NET_BATCH_BYTES, so one largest request is
 * all that comes on top. */
#define KV_NET_ARENA_BYTES (KV_NET_BATCH_BYTES + KV_REQUEST_BYTES_MAX + 2 * KV_DECODED_BYTES_MAX)

struct kv_conn;
struct kv_net_thread;

/* All that one turn of a thread decoded: recycled when the last of its requests is answered. */
struct kv_net_batch {
    struct kv_arena arena;
    struct kv_net_item *first;
    struct kv_net_item *last;
    atomic_size_t references; /* the filler's, then the core's; one of each request and item */
    struct kv_net_thread *thread;
    size_t charged_bytes;      /* of the arena, to the budget */
    bool is_small;             /* no other use for it */
    struct kv_net_batch *next; /* of the thread's spare ones */
};

enum kv_net_item_type { KV_ITEM_REQUEST, KV_ITEM_CANCEL, KV_ITEM_CREDIT };

struct kv_net_request {
    struct kv_op op; /* the core's while it is under way; first, for the way back */
    struct kv_conn *conn;
    const struct kv_protocol *protocol; /* the connection's, or that of a login's barrier */
    struct kv_net_batch *batch;
    void *owner; /* for the protocol */
    uint64_t id;
    struct kv_net_request *next_by_id; /* in its struct kv_id_table */
    uint64_t arrived_ns;
    uint64_t waited_ns;      /* before that, in its connection; ... */
    uint64_t limited_ns;     /* ... of this, for permits */
    uint64_t answered_bytes; /* so far */
    struct kv_trace *trace;  /* of its call, or NULL */
    uint32_t held_bytes;     /* in its connection's request_bytes; 0: it is not counted there */
    uint16_t command;
    enum kv_queue_reason wait_reason; /* of the rest of waited_ns */
    bool is_stream;
    bool is_subscription;
    bool is_part;    /* of a call, which counts as the client's request */
    bool is_backlog; /* counted by overload.c */
    bool core_done;  /* core: the node has given its final answer */
    struct kv_request_usage usage;
};

/* A subscription stays for days: it has a small batch of its own, and of what was decoded only this
 * much. */
struct kv_net_subscription {
    struct kv_net_request request; /* first */
    Kv__Request kept;              /* id and command */
    struct kv_audit_name name;     /* of a request that is followed */
};

/* One thing for the core to do, in order. */
struct kv_net_item {
    enum kv_net_item_type type;
    struct kv_net_request *request;
    const Kv__Request *kept; /* of a subscription: what is left when the core has taken it */
    uint64_t credit;
    struct kv_net_item *next;
};

/* Answers on their way to a thread. */
struct kv_net_answer {
    struct kv_net_request *request;
    struct kv_shared *shared;   /* many connections get it; or ... */
    struct kv_net_large *large; /* ... it has memory of its own, or it stands at offset */
    size_t offset;
    size_t size;
    int64_t revision;                   /* 0: not known */
    const struct kv_net_request *cause; /* of a push: the write whose answer it follows, or NULL */
    uint8_t code;
    bool final;
    bool is_counted; /* in the connection's room */
    bool is_packed;  /* a Reply of another node, which the thread renders */
};
struct kv_net_answers {
    struct kv_buf bytes;    /* small ones, one after the other */
    struct kv_buf rendered; /* thread: what it has made of the last packed one */
    struct kv_net_answer *answers;
    size_t n_answers;
    size_t n_taken; /* by the thread */
    size_t capacity;
};

/* What is between the core and the socket of a connection. */
struct kv_net_room {
    struct kv_listener listener;  /* core; first, for the way back */
    atomic_size_t references;     /* the connection's, and one while it is told */
    _Atomic uint64_t bytes;       /* items of subscriptions, and of ranges with much credit */
    _Atomic uint64_t reply_bytes; /* large replies */
    /* Of a client that gets its answers in the order of its requests: whose turn it is, and the
     * large replies that wait for that one. */
    _Atomic uint64_t next_id;
    _Atomic uint64_t held_bytes;
    uint64_t pieces_id;     /* core: the first request that is answered in pieces, or UINT64_MAX */
    unsigned n_renderings;  /* core: its replies in the queue of render.h */
    bool gets_much;         /* core: its last reply was a large one */
    atomic_bool is_awaited; /* the core has more and waits for room */
    atomic_bool is_reply_awaited; /* so that its requests wait */
    atomic_bool is_told;          /* it is among the server's rooms */
    struct kv_net_room *next_told;
};

/* One client. A protocol's own struct begins with it. */
struct kv_conn {
    struct kv_net_thread *thread;
    struct kv_net_port *port;
    const struct kv_api *api;
    const struct kv_protocol *protocol;
    bool is_choosing; /* its first bytes will choose the protocol (detect.h); frames until then */
    bool was_silent;  /* is_choosing for longer than a hello may take */
    uv_tcp_t tcp;
    /* Who the client is; all is set before the protocol takes a message. */
    char address[KV_SOCKET_ADDRESS_TEXT_BYTES];
    bool is_outside; /* the address is outside of open-to */
    bool is_tls;
    const char *certificate_user; /* as in struct kv_tls_peer; "" without a verified certificate */
    struct kv_client_record client;
    struct kv_conn_tls tls;
    struct kv_conn_login login;
    struct kv_conn_usage usage;
    struct kv_conn_backlog backlog;
    struct kv_conn_share share;
    struct kv_conn_ahead ahead;
    struct kv_calls *calls; /* of a client of HTTP; NULL for others */
    bool is_busy;           /* the protocol takes nothing more until it has answered */
    bool greeted;   /* the client has said what the protocol wants first: it may be silent */
    bool last_word; /* nothing more is read; ends when all is written and the client closes */
    bool lingering; /* all is written: waits for the client to close, for a while */
    bool closing;   /* close is under way, or done */
    bool closed;    /* the handle is gone; freed with the last request */
    bool reading;
    bool yields; /* takes nothing more until its next flush */
    bool dirty;  /* has something to send, or to read again; in the thread's list */
    uint64_t opened_ms;
    uint64_t read_ms;  /* last byte came */
    uint64_t ended_ms; /* last_word, or lingering, began */
    size_t read_bytes; /* what the next read takes */
    struct kv_buf in;
    size_t in_start;     /* bytes of `in` that are done with */
    bool has_clean_tail; /* the unused rest of `in` is overwritten; until the next read */
    struct kv_output out;
    uint64_t sent_bytes;   /* ever */
    uint64_t took_ms;      /* the socket has taken something, or had nothing to take */
    struct kv_buf waiting; /* the next bytes, with a socket that is full */
    size_t waiting_bytes;  /* of the output that these stand for; records are longer */
    uv_write_t write;
    bool write_under_way;
    struct kv_conn_memory memory;
    struct kv_conn_socket socket;
    size_t protocol_bytes;  /* that the protocol holds; counted at the next read or kv_conn_put() */
    size_t n_requests;      /* without a final answer */
    size_t n_subscriptions; /* of these */
    size_t n_renewals;      /* of these: they do not stop the reading either */
    struct kv_net_room *room;
    /* Bytes of streams that it counts, until so many are sent: what was put before the first has
     * gone, and since then. */
    struct kv_stream_bytes {
        size_t bytes;
        uint64_t until;
    } stream_bytes[2];
    struct kv_dlink link; /* among all of the thread */
    struct kv_conn *next_dirty;
    unsigned flushed_turn; /* of the thread: once in each */
};

/* Tells whether the protocol gets the connection's bytes. */
static inline bool kv_conn_is_decided(const struct kv_conn *conn)
{
    return conn->tls.stage == KV_CONN_DECIDED && !conn->is_choosing;
}

/* One address that a thread listens on. */
struct kv_net_port {
    struct kv_net_thread *thread;
    const struct kv_api *api; /* NULL: the place is not used */
    int listen_fd;            /* -1: the acceptor has it */
    struct kv_acceptor acceptor;
};

/* The addresses of options.listen, a place for the own port of each API, and the Unix socket. */
enum {
    KV_NET_PORT_APIS = KV_CLIENT_ADDRESSES_MAX,
    KV_NET_PORT_UNIX = KV_NET_PORT_APIS + KV_APIS_MAX,
    KV_NET_PORTS
};

struct kv_net_thread {
    struct kv_server *server;
    unsigned number;
    struct kv_api_slot apis[KV_APIS_MAX + 1];
    uv_thread_t thread;
    struct kv_net_port ports[KV_NET_PORTS];
    uv_loop_t *loop; /* own_loop, or the core's: then there is no thread (docs/adr/0008) */
    uv_loop_t own_loop;
    struct kv_wakeup wake; /* core -> thread */
    uv_prepare_t prepare;  /* end of a turn */
    uv_timer_t timer;
    uv_timer_t alarm; /* for calls that sleep */
    bool loop_open;
    bool running;
    bool is_loading;         /* thread: it has no node yet (kv_server_start_loading) */
    bool leaving;            /* thread: no new connections, all have had their goodbye */
    uint64_t stopping_ms;    /* thread: when it was told to stop; 0: not yet */
    atomic_bool ends_calls;  /* core -> thread */
    atomic_bool leave;       /* core -> thread */
    atomic_bool stop;        /* core -> thread */
    atomic_bool is_tick_due; /* core -> thread */
    atomic_bool ended;       /* thread -> core: nothing is left but to join it */
    struct kv_dlist conns;
    /* First come, first flushed: the answer of a write does not wait for the events of it. */
    struct kv_conn *dirty;
    struct kv_conn **dirty_end;
    unsigned turn;
    size_t written_bytes;          /* in this turn */
    size_t taken_bytes;            /* of answers, in this turn */
    bool has_read_ahead;           /* the next answer */
    struct kv_net_answers *taking; /* out of the ring, and not all taken; may be NULL */
    struct kv_thread_shares shares;
    struct kv_thread_memory memory;
    struct kv_thread_sockets sockets;
    size_t n_lingering;
    struct kv_net_batch *batch; /* being filled */
    struct kv_net_batch *spare_batches;
    unsigned n_spare_batches;
    bool is_hurried; /* the protocol waits for a time */
    bool stalled;    /* the ring to the core is full */
    bool gathering;  /* the core looks into it by itself */
    uint64_t now_ns; /* when it began to read, or to take answers */
    uint64_t log_second;
    unsigned logged; /* lines about refused clients in that second */
    struct kv_ring to_core;
    struct kv_ring from_core;
    struct kv_ring spare;           /* emptied kv_net_answers, back to the core */
    struct kv_net_answers *filling; /* core: answers of this turn */
    struct kv_node_status status;   /* thread: copy for hellos and checks */
    unsigned status_version;
    struct kv_net_stats stats; /* thread */
    /* Sessions that no connection has now, by their owner; the last used first. */
    struct kv_pipeline_session *sessions[KV_PIPELINE_SESSION_LISTS];
    struct kv_thread_tls tls;
    struct kv_thread_login login;
    /* Thread: refreshed and borrowed like login.directory. NULL: the cluster has no shards. */
    const struct kv_shard_table *shards;
    struct kv_thread_usage usage;
    struct kv_thread_overload overload;
    struct kv_thread_activity activity;
    struct kv_calls_shared *calls; /* NULL until the first call */
};

struct kv_server {
    struct kv_server_options options;
    struct kv_api_slot apis[KV_APIS_MAX + 1];
    bool has_open_apis;
    struct kv_redis_host *script_observer; /* set by the API that has one */
    struct kv_node *node;
    /* Core: the server whose options.logins_of is this one. It gets the same node, and its answers
     * leave with those of this server. May be NULL. */
    struct kv_server *companion;
    atomic_bool has_node;         /* core -> threads: requests are taken from the rings */
    struct kv_logins *logins;     /* its own, or those of options.logins_of */
    struct kv_activity *activity; /* likewise */
    struct kv_net_thread *threads;
    unsigned n_threads;
    bool is_single;          /* one of them, on the core's loop */
    struct kv_wakeup wake;   /* threads -> core */
    int ports[KV_NET_PORTS]; /* 0: none */
    const char *socket_path; /* of the Unix socket, which is removed at the end; NULL: none */
    uv_mutex_t lock;         /* of status, shards and goodbye_address */
    _Atomic(const struct kv_shard_table *) shards; /* one reference; only the core writes it */
    _Atomic(const struct kv_shard_table *) shown_shards; /* of kv_server_show_shards() */
    uint64_t handovers; /* of the shard, as of `shards`; under the lock */
    struct kv_node_status status;
    uint64_t peak_bytes;             /* the most that a status has had as used */
    uint64_t led_term;               /* core: the last one in which a status has had a leader */
    _Atomic uint64_t leader_changes; /* such terms */
    bool (*get_status)(void *arg, bool scrape, struct kv_node_status *ret_status); /* may be NULL */
    void *status_arg;
    atomic_bool is_tick_due;  /* threads -> core: for all threads */
    atomic_bool wants_status; /* threads -> core: a command waits for the next one */
    char goodbye_address[280];
    bool stopping;
    bool stopped;
    void (*stopped_cb)(void *arg);
    void *stopped_arg;
    atomic_uint status_version;
    _Atomic uint64_t connections;
    _Atomic uint64_t claimed_bytes; /* by large writes that run one after the other (RE4) */
    _Atomic uint64_t ahead_bytes;   /* of the chunks of all connections (pipeline/read_ahead.h) */
    struct kv_server_sockets sockets;
    atomic_uint n_newcomers;             /* of these: a handshake is in progress, or awaited */
    _Atomic(struct kv_net_room *) rooms; /* that are awaited and were made; told with the wake */
    struct kv_large_pool larges;
    struct kv_renderer renderer; /* core */
    size_t turn_bytes;           /* core: of answers since the last flush */
    size_t turn_largest_bytes;   /* of one of these */
    _Atomic int64_t revision; /* no answer that has left the core tells a newer one of the store */
    /* What the newest status told, on the core. */
    uint64_t latency_counts[KV_STATS_BUCKETS + 1];
    uint64_t latency_bounds_us[KV_STATS_BUCKETS];
    struct kv_usage_report usage_report; /* likewise */
};

static inline bool kv_conn_is_unix(const struct kv_conn *conn)
{
    return conn->port == &conn->thread->ports[KV_NET_PORT_UNIX];
}

/* --- listen.c, on the core --- */
/* Gives each thread its listening sockets. Errors of kv_server_open(). */
int kv_server_bind(struct kv_server *server, struct kv_error *ret_error) KV_MUST_CHECK;

/* --- accept.c, on the thread --- */
/* False: none waits, or none can be accepted now. */
bool kv_conn_accept(struct kv_net_port *port);
void kv_conn_refuse_one_too_many(struct kv_conn *conn);

/* --- conn.c, on the thread --- */
void kv_conn_close(struct kv_conn *conn);
/* Closes it, and counts and logs that its client did not read. */
void kv_conn_close_slow(struct kv_conn *conn);
/* Returns the bytes of output that the socket has not taken. */
size_t kv_conn_unread_bytes(const struct kv_conn *conn);
/* Whether what is put into `out` would be sent. */
bool kv_conn_is_open(const struct kv_conn *conn);
/* Something was put into `out.small`: status 0. Otherwise there was no room for it, which ends the
 * connection. */
void kv_conn_put(struct kv_conn *conn, int status);
/* The same of a large answer's memory, which it takes from the answer. */
void kv_conn_put_large(struct kv_conn *conn, struct kv_net_answer *answer);
/* Takes the memory of a reply that was made on this thread, and begins at `from`. KV_NO_MEMORY. */
int kv_conn_put_buffer(struct kv_conn *conn, struct kv_buf *reply, size_t from) KV_MUST_CHECK;
/* Queues a large item that other connections share, from the offset `from`. KV_NO_MEMORY. */
int kv_conn_put_shared(struct kv_conn *conn, struct kv_shared *shared, size_t from) KV_MUST_CHECK;
/* The answer that was put last is one that the room counts as a stream's. */
void kv_conn_count_stream(struct kv_conn *conn, size_t bytes);
/* Reads no more, writes what there is to write, lets the client close first for a while. */
void kv_conn_end(struct kv_conn *conn);
/* Sends the protocol's last word for the error, counts and logs it, and ends the connection. */
void kv_conn_refuse(struct kv_conn *conn, const struct kv_error *error);
/* Only counts and logs a refusal. */
void kv_conn_note_refusal(struct kv_conn *conn, const char *reason);
/* Lets the protocol take what has arrived in `in`. May stop reading, or end the connection. */
void kv_conn_take(struct kv_conn *conn);
/* Writes TLS records that stand for plain_bytes of the output. Copies what the socket does not
 * take. May close the connection. */
void kv_conn_write_records(struct kv_conn *conn, struct kv_slice records, size_t plain_bytes);
void kv_conn_flush(struct kv_conn *conn);
/* A request of it has had its final answer. */
void kv_conn_request_done(struct kv_conn *conn, struct kv_net_request *request);
void kv_conn_resume(struct kv_conn *conn);
/* Reads no more until it is resumed, which takes first what has come already. */
void kv_conn_pause(struct kv_conn *conn);
/* Within protocol->take: gives the connection another buffer for `rest`, the end of its input, and
 * moves that there. Returns the former one, from malloc, with the message before. NULL: no memory.
 */
void *kv_conn_take_input(struct kv_conn *conn, struct kv_slice *rest);
/* The same, and the arena gets the former buffer. KV_NO_MEMORY. */
int kv_conn_keep_input(struct kv_conn *conn,
                       struct kv_arena *arena,
                       struct kv_slice *rest) KV_MUST_CHECK;
/* Lets the other connections of the thread have a turn before its next message. */
void kv_conn_yield(struct kv_conn *conn);
/* Time-outs: of the greeting, of a message's rest, of lingering. May close it. */
void kv_conn_check_time(struct kv_conn *conn, uint64_t now_ms);
/* Frees what is left of a connection whose handle is closed and whose requests are all gone. */
void kv_conn_free_if_done(struct kv_conn *conn);

/* --- server.c, on the core --- */
/* Gives the last answer, which is made already, and may take its memory. answer NULL: there was no
 * memory for it. revision 0: not known. */
void kv_net_answer_with(struct kv_net_request *request,
                        int code,
                        int64_t revision,
                        struct kv_buf *answer);
/* Gives an answer that is not the last, and takes its memory. */
void kv_net_answer_piece(struct kv_net_request *request, struct kv_buf *piece);

/* --- shards.c --- */
/* Core, before the answers of a turn leave. Takes NULL. */
void kv_server_publish_shards(struct kv_server *server, const struct kv_shard_table *table);
/* Tells whether this is a starting node of a shard whose table may be of any age. Any thread. */
bool kv_server_lacks_map(const struct kv_server *server, const struct kv_node_status *status);
/* Tells whether shards let this node serve an API with is_home_only. prefix: of the API's keys, or
 * NULL for any home prefix. */
bool kv_net_thread_serves_home(struct kv_net_thread *thread, const char *prefix);
void kv_net_thread_refresh_shards(struct kv_net_thread *thread);

/* --- id_table.c --- */
/* Outstanding requests of a connection by id. A request is in one table at most. */
struct kv_id_table {
    struct kv_net_request **chains;
    size_t capacity; /* 0, or a power of two less one: ids in steps of a power of two spread too */
    size_t count;
};
struct kv_net_request *kv_id_table_find(const struct kv_id_table *table, uint64_t id);
int kv_id_table_add(struct kv_id_table *table, struct kv_net_request *request) KV_MUST_CHECK;
void kv_id_table_remove(struct kv_id_table *table, uint64_t id);
/* Returns the request after `previous` in any order, or the first for NULL. NULL: no more. */
struct kv_net_request *kv_id_table_next(const struct kv_id_table *table,
                                        const struct kv_net_request *previous);
void kv_id_table_deinit(struct kv_id_table *table);

/* --- request.c --- */
/* Hands over a request that gets one answer: zeros but for its id, in the memory of `batch`.
 * Errors of kv_net_admit(), in decoded->error. */
int kv_net_request_submit(struct kv_net_request *request,
                          struct kv_conn *conn,
                          struct kv_net_batch *batch,
                          struct kv_decoded_request *decoded) KV_MUST_CHECK;
/* The same of a subscription, which stays in a batch of its own. requests: where it is added, or
 * NULL. *ret_request lives until its last answer. */
int kv_net_subscription_submit(struct kv_conn *conn,
                               struct kv_net_batch *batch,
                               struct kv_decoded_request *decoded,
                               uint64_t id,
                               struct kv_id_table *requests,
                               struct kv_net_request **ret_request) KV_MUST_CHECK;
/* Something about a request that is under way: that its client wants no more, or has room. */
int kv_net_request_tell(struct kv_net_request *request,
                        enum kv_net_item_type type,
                        uint64_t credit,
                        struct kv_error *ret_error) KV_MUST_CHECK;
/* For a protocol whose answers leave the core as packed messages of kv.proto. */
int kv_net_pack_reply(const struct kv_net_request *request,
                      const Kv__Reply *reply,
                      size_t size,
                      struct kv_buf *to);
int kv_net_copy_reply(const struct kv_net_request *request,
                      struct kv_slice reply,
                      struct kv_buf *to);
int kv_net_pack_item(const struct kv_net_request *request,
                     const Kv__StreamItem *item,
                     size_t size,
                     struct kv_buf *to);
#define KV_PROTOCOL_PACKED \
    .reply = kv_net_pack_reply, .reply_packed = kv_net_copy_reply, .stream_item = kv_net_pack_item
/* The id of a stream item as packed; returns its size. */
enum { KV_STREAM_ID_BYTES_MAX = 11 };
size_t kv_stream_id_pack(uint64_t id, uint8_t p[KV_STREAM_ID_BYTES_MAX]);

/* --- thread.c --- */
struct kv_net_batch *kv_net_thread_batch(struct kv_net_thread *thread); /* NULL: no memory */
/* One of its own for what will wait long, so that it holds no others' memory meanwhile; what was
 * decoded into the former one may be gone. Followed by kv_net_thread_send(). */
struct kv_net_batch *kv_net_thread_batch_alone(struct kv_net_thread *thread);
/* Hands over what there is: nothing joins it. */
void kv_net_thread_send(struct kv_net_thread *thread);
void kv_net_thread_add(struct kv_net_thread *thread, struct kv_net_item *item);
const struct kv_node_status *kv_net_thread_status(struct kv_net_thread *thread);
/* Tells the client that this server is shutting down. */
void kv_net_thread_say_goodbye(struct kv_conn *conn);
/* Time-outs are looked at more often for a while. */
void kv_net_thread_tick_fast(struct kv_net_thread *thread);
/* False: this second has had its lines already. */
bool kv_net_thread_may_log(struct kv_net_thread *thread);
int kv_net_thread_start(struct kv_net_thread *thread) KV_MUST_CHECK;
/* Core: asks it to end its connections and then itself, which `ended` and the server's wake tell.
 */
void kv_net_thread_stop(struct kv_net_thread *thread);
void kv_net_thread_join(struct kv_net_thread *thread);
/* For one on the core's loop: hands over what was decoded; takes the answers in the ring. */
void kv_net_thread_gather(struct kv_net_thread *thread);
void kv_net_thread_deliver(struct kv_net_thread *thread);
/* Core: frees what never came through, and all memory of the thread. Of one stopped or never
 * started. */
void kv_net_thread_free(struct kv_net_thread *thread);

/* --- room.c --- */
struct kv_net_room *kv_net_room_new(void); /* NULL: no memory */
void kv_net_room_release(struct kv_net_room *room);
/* Core: not full; when it is, kv_node_stream_room() comes. all: the room of the connection. A
 * stream of HTTP/2 has a room of its own, whose bytes count in both. */
bool kv_net_room_has(struct kv_net_room *room, const struct kv_net_room *all);
/* Returns how many bytes of large replies all reads together may have ahead. */
uint64_t kv_net_read_replies_max(void);
/* Core: whether its client may have the answer of another read, as of struct kv_node_ops. */
enum kv_reply_room
kv_net_room_for_reply(struct kv_server *server, struct kv_net_room *room, uint64_t request_id);
/* Thread: so many bytes of streams, and of large replies, are with the socket. */
void kv_net_room_make(struct kv_net_room *room,
                      size_t stream_bytes,
                      size_t reply_bytes,
                      struct kv_server *server);
/* Thread: sets next_id and held_bytes. */
void kv_net_room_hold(struct kv_net_room *room,
                      uint64_t next_id,
                      uint64_t held_bytes,
                      struct kv_server *server);
/* Core: tells the node of those that were made. */
void kv_net_rooms_take(struct kv_server *server);

/* --- batch.c --- */
struct kv_net_batch *kv_net_batch_new(struct kv_net_thread *thread); /* thread; NULL: no memory */
/* As new, but a small one that has not served before. */
struct kv_net_batch *kv_net_batch_make_alone(struct kv_net_thread *thread);
/* For one subscription. */
struct kv_net_batch *kv_net_batch_make_small(struct kv_net_thread *thread);
/* Thread: charges what it has grown by to the budget, and returns that. */
size_t kv_net_batch_charge(struct kv_net_batch *batch);
/* Thread: forgets its content, which nobody refers to. */
void kv_net_batch_empty(struct kv_net_batch *batch);
/* Thread: the last reference gives it back to the spare ones. */
void kv_net_batch_recycle(struct kv_net_batch *batch);
/* Core. */
void kv_net_batch_release(struct kv_net_batch *batch);
void kv_net_batch_free_spare(struct kv_net_thread *thread);
/* Core: an empty one, of those that came back or new. */
struct kv_net_answers *kv_net_answers_get(struct kv_net_thread *thread);
/* Thread, or core at the end: a large answer has gone, or goes nowhere. */
void kv_net_large_done(struct kv_conn *conn, struct kv_net_large *large);
void kv_net_larges_done(struct kv_conn *conn, struct kv_net_large *first);
/* Thread: back to the core, or freed. */
void kv_net_answers_recycle(struct kv_net_thread *thread, struct kv_net_answers *answers);
void kv_net_answers_free(struct kv_net_answers *answers);

#endif
