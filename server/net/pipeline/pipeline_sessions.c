#include "server/net/pipeline/pipeline_sessions.h"

#include "server/net/net_internal.h"

#include <stdlib.h>

static struct kv_pipeline_session **list_of(struct kv_net_thread *thread, uint64_t owner)
{
    return &thread->sessions[owner % KV_PIPELINE_SESSION_LISTS];
}

static void free_from(struct kv_pipeline_session **link)
{
    while (*link) {
        struct kv_pipeline_session *session = *link;

        *link = session->next;
        free(session);
    }
}

struct kv_pipeline_session *kv_pipeline_session_take(struct kv_net_thread *thread, uint64_t owner)
{
    struct kv_pipeline_session **link = list_of(thread, owner);
    struct kv_pipeline_session *session;

    for (; (session = *link); link = &session->next) {
        /* Unused for half of its life it is left to end by itself. */
        if (thread->now_ns > session->used_ns + session->ttl_ns / 2) {
            /* Those below it were used before it. */
            free_from(link);
            return NULL;
        }
        if (session->owner == owner) {
            break;
        }
    }
    if (!session) {
        return NULL;
    }
    *link = session->next;
    session->next = NULL;
    session->answered = session->sequence;
    return session;
}

struct kv_pipeline_session *kv_pipeline_session_new(uint64_t id, uint64_t owner, uint64_t ttl_ms)
{
    struct kv_pipeline_session *session = calloc(1, sizeof *session);

    if (session) {
        session->id = id;
        session->owner = owner;
        session->ttl_ns = ttl_ms * 1000000;
    }
    return session;
}

void kv_pipeline_session_give(struct kv_net_thread *thread, struct kv_pipeline_session *session)
{
    struct kv_pipeline_session **list = list_of(thread, session->owner);

    session->used_ns = thread->now_ns;
    session->next = *list;
    *list = session;
}

bool kv_pipeline_session_has_room(const struct kv_pipeline_session *session)
{
    return session->sequence - session->answered < KV_SESSION_WINDOW;
}

void kv_pipeline_session_stamp(struct kv_pipeline_session *session,
                               uint64_t now_ns,
                               Kv__SessionStamp *ret_stamp)
{
    session->renewed_ns = now_ns;
    kv__session_stamp__init(ret_stamp);
    ret_stamp->session_id = session->id;
    ret_stamp->sequence = ++session->sequence;
    ret_stamp->acknowledged_through = session->answered;
}

void kv_pipeline_session_unstamp(struct kv_pipeline_session *session)
{
    session->sequence--;
}

/* Early enough for one that is unused for half of its life afterwards. */
bool kv_pipeline_session_is_silent(const struct kv_pipeline_session *session, uint64_t now_ns)
{
    return now_ns > session->renewed_ns + session->ttl_ns / 4;
}

void kv_pipeline_sessions_free(struct kv_net_thread *thread)
{
    for (size_t i = 0; i < KV_PIPELINE_SESSION_LISTS; i++) {
        free_from(&thread->sessions[i]);
    }
}
