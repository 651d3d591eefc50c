/* The one record of what the clients of all protocols do (docs/internals/activity.md): their
 * connections, their slow requests, and a sample of their keys. An Activity of kv.proto reads it,
 * and so do Redis's commands.
 *
 * Network threads write the record, and the core reads it. A request that is neither slow nor in
 * the sample takes no lock. Functions run on a connection's thread, unless noted. */
#ifndef KV_NET_ACTIVITY_H
#define KV_NET_ACTIVITY_H

#include "server/net/activity/clients.h"
#include "server/net/activity/closed.h"
#include "server/net/activity/hot.h"
#include "server/net/activity/request_log.h"
#include "server/net/activity/slow.h"
#include "server/net/api.h"
#include "server/net/stats.h"

#include <uv.h>

struct kv_net_answer;

/* What the servers of a process share. */
struct kv_activity {
    uint64_t node_id;
    bool logs_keys; /* the option log-keys */
    uv_mutex_t lock;
    struct kv_dlist clients;    /* under the lock; the oldest first */
    _Atomic uint64_t n_clients; /* ever */
    struct kv_closed_row closed[KV_CLOSED_ROWS];
    struct kv_request_log logs[KV_REQUEST_LOGS];
    struct kv_slow_lines lines; /* under the lock */
    struct kv_hot hot;
};

/* The requests of one API on one thread. Any thread may read it. */
struct kv_protocol_stats {
    _Atomic uint64_t requests;
    struct kv_command_stats latency; /* without requests that wait for other clients */
};

/* The part of struct kv_net_thread that belongs to this folder. */
struct kv_thread_activity {
    struct kv_thread_hot hot;
    struct kv_thread_slow slow;
    uint64_t ticked_ms;
    struct kv_protocol_stats protocols[KV_APIS_MAX]; /* as the thread's `apis` */
};

/* These two on the core. NULL: no memory. */
struct kv_activity *kv_activity_new(uint64_t node_id, bool logs_keys);
/* No connection is left. Takes NULL. */
void kv_activity_free(struct kv_activity *activity);

/* Any thread. A fiber does not pause while it has the lock. */
void kv_activity_lock(struct kv_activity *activity);
void kv_activity_unlock(struct kv_activity *activity);

/* Counts an answer before its protocol gets it. */
void kv_activity_note_answer(const struct kv_net_answer *answer, uint64_t now_ns);
/* At each tick of the thread. */
void kv_activity_tick(struct kv_net_thread *thread);

/* Returns the name of the user with this identity; "": none. Borrows from the directory. */
const char *kv_activity_user(const struct kv_directory *directory, uint64_t identity);
/* Writes users' bytes as printable UTF-8 for a quoted value of a log line. A text that is cut ends
 * in "...". Any thread. */
void kv_activity_escape(struct kv_slice bytes, char *text, size_t size);

/* Who has sent a request, as the filters of an Activity see it. */
struct kv_client_names {
    uint64_t id;
    const char *protocol, *address;
    struct kv_slice name, user;
};
bool kv_activity_selects(const Kv__Activity *asked, const struct kv_client_names *names);

#endif
