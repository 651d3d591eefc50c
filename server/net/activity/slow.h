/* Slow requests of all protocols, with the phases of their time (server/node/work/times.h). */
#ifndef KV_NET_ACTIVITY_SLOW_H
#define KV_NET_ACTIVITY_SLOW_H

#include "common/arena.h"
#include "server/net/activity/keys.h"
#include "server/node/work/times.h"

struct kv_conn;
struct kv_net_answer;
struct kv_net_thread;
struct kv_server;

enum {
    KV_SLOW_LINE_NS = 100000000, /* a request that takes so long is logged */
    KV_SLOW_CLASSES = 3,         /* the logs from KV_LOG_OF_WAITS on */
};

/* A request of a client, which may take several requests of the core. */
struct kv_trace {
    uint64_t counted_ns; /* the phases cover the time from its start to this time */
    struct kv_phases phases;
    uint64_t longest_queue_ns; /* of the part that has given the reason */
    uint64_t named_ns;         /* the time of the part that has given the keys */
    uint64_t request_bytes, reply_bytes;
    uint64_t identity;
    const char *error; /* of the last part; static, or NULL */
    uint32_t n_parts;
    struct kv_named_keys keys;
};

/* The lines of the log. */
struct kv_slow_lines {
    uint64_t due_ns[2]; /* of the next line of a wait, and of a cause */
    _Atomic uint64_t n_skipped;
};

/* When a node is overloaded all requests are slow. So a thread records a limited number. */
struct kv_thread_slow {
    uint64_t min_ns; /* a quicker request is neither recorded nor logged */
    uint64_t refilled_ms;
    uint32_t n_left[KV_SLOW_CLASSES];
    uint64_t longest_ns[KV_SLOW_CLASSES]; /* since the refill */
};

/* Takes the present threshold. Call it before a thread takes answers. */
void kv_slow_refresh(struct kv_net_thread *thread);
void kv_slow_tick(struct kv_net_thread *thread);
/* Records a request without a trace, which has taken at least min_ns. */
void kv_slow_note_answer(const struct kv_net_answer *answer, uint64_t now_ns);

/* Adds a part, by its final answer. The trace began as zeros and counted_ns. */
void kv_trace_add(struct kv_trace *trace, const struct kv_net_answer *answer, uint64_t now_ns);
/* Counts the time since the last part as a wait for the client. */
void kv_trace_add_unread(struct kv_trace *trace, uint64_t now_ns);
/* Records the request if it was slow. error: the name of its failure, or NULL. */
void kv_trace_end(struct kv_trace *trace,
                  struct kv_conn *conn,
                  const char *command,
                  const char *error);

/* On the core: the view SLOW_REQUESTS. KV_NO_MEMORY. */
int kv_slow_fill(struct kv_server *server,
                 const Kv__Activity *asked,
                 struct kv_arena *arena,
                 Kv__ActivityResult *result) KV_MUST_CHECK;

#endif
