/* Sessions with whose stamps the writes of a pipeline are done once, however often the node
 * sends them (server/node/node_repeat.c). A connection has one while a write of it is unanswered;
 * idle connections have none. It is renewed only while a pop waits. On the connections' thread. */
#ifndef KV_NET_PIPELINE_SESSIONS_H
#define KV_NET_PIPELINE_SESSIONS_H

#include "proto/kv.pb-c.h"

#include <stdbool.h>

struct kv_net_thread;

struct kv_pipeline_session {
    struct kv_pipeline_session *next;
    uint64_t id;
    /* A session is of one user. This is the identity of its writes; without a login it is the id of
     * the user `default`, or 0. */
    uint64_t owner;
    uint64_t sequence;   /* of the last write */
    uint64_t answered;   /* all up to here */
    uint64_t ttl_ns;     /* silent for so long, it ends */
    uint64_t renewed_ns; /* by its last write, or alone */
    uint64_t used_ns;
};

/* NULL: there is none to be had at once. */
struct kv_pipeline_session *kv_pipeline_session_take(struct kv_net_thread *thread, uint64_t owner);
/* A new one; NULL: no memory. */
struct kv_pipeline_session *kv_pipeline_session_new(uint64_t id, uint64_t owner, uint64_t ttl_ms);
/* All its writes are answered. */
void kv_pipeline_session_give(struct kv_net_thread *thread, struct kv_pipeline_session *session);
/* False: so many are unanswered that the next one must wait for all. */
bool kv_pipeline_session_has_room(const struct kv_pipeline_session *session);
/* The next write's. */
void kv_pipeline_session_stamp(struct kv_pipeline_session *session,
                               uint64_t now_ns,
                               Kv__SessionStamp *ret_stamp);
/* Takes back the last stamp, whose write has not gone. */
void kv_pipeline_session_unstamp(struct kv_pipeline_session *session);
/* Whether it is time to renew it. */
bool kv_pipeline_session_is_silent(const struct kv_pipeline_session *session, uint64_t now_ns);
void kv_pipeline_sessions_free(struct kv_net_thread *thread);

#endif
