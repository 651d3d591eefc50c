#include "client/lib/recipes/entry_watch.h"
#include "client/lib/blocking.h"
#include "client/lib/core/follow.h"
#include "client/lib/core/session_internal.h"

#include <stdlib.h>
#include <string.h>

/* Most locks are held for less. */
enum { BEGIN_MS = 200 };

struct kv_entry_watch {
    struct kv_session *session;
    struct kv_entry_watch_options options; /* its key is the one below */
    struct kv_follow *follow;              /* NULL: the entry is read now and then */
    uint64_t read_id;                      /* of the read in progress; 0: none */
    uint64_t attach_id;                    /* likewise, of giving the lease back */
    struct kv_session_timer timer;
    unsigned failures; /* to watch or to read, in a row */
    bool begun;
    bool over;
    char key[];
};

/* ---------------------------------------------------------------- ends */

static void stop(struct kv_entry_watch *watch, uint64_t now_ns)
{
    struct kv_follow *follow = watch->follow;
    uint64_t read_id = watch->read_id;
    uint64_t attach_id = watch->attach_id;

    watch->follow = NULL;
    watch->read_id = 0;
    watch->attach_id = 0;
    kv_session_timer_stop(watch->session, &watch->timer);
    if (follow) {
        watch->session->n_entry_watches--;
        kv_follow_close(follow, now_ns);
    }
    if (read_id != 0) {
        kv_session_cancel(watch->session, now_ns, read_id);
    }
    if (attach_id != 0) {
        kv_session_cancel(watch->session, now_ns, attach_id);
    }
}

static void end_with(struct kv_entry_watch *watch, const struct kv_error *why)
{
    watch->over = true;
    stop(watch, kv_session_now_ns(watch->session));
    watch->options.gone(watch->options.arg, why);
}

static void end(struct kv_entry_watch *watch)
{
    struct kv_error why;

    (void)kv_error_set(&why,
                       KV_NOT_FOUND,
                       "the entry %.200s was deleted: whoever deleted it took the lock away",
                       watch->key);
    end_with(watch, &why);
}

/* The holder would not notice that its entry is deleted, so it cannot rely on the lock. */
static void end_refused(struct kv_entry_watch *watch, const struct kv_error *refusal)
{
    struct kv_error why;

    (void)kv_error_set(&why,
                       refusal->status,
                       "the entry %.200s cannot be read any more: %s",
                       watch->key,
                       refusal->message);
    end_with(watch, &why);
}

static void read_later(struct kv_entry_watch *watch)
{
    uint64_t now_ns = kv_session_now_ns(watch->session);

    watch->failures++;
    kv_session_timer_set(watch->session,
                         &watch->timer,
                         now_ns + kv_session_backoff_ns(watch->session,
                                                        watch->failures,
                                                        KV_CLIENT_RETRY_MAX_MS,
                                                        KV_CLIENT_ENTRY_READ_MS));
}

/* ---------------------------------------------------------------- the lease */

static void on_attached(void *arg, const struct kv_session_answer *answer)
{
    struct kv_entry_watch *watch = arg;

    (void)answer;
    watch->attach_id = 0;
}

static void attach_lease(struct kv_entry_watch *watch)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__Expire expire = KV__EXPIRE__INIT;

    expire.key = kv_bytes_to_proto(watch->options.key);
    expire.expiry_case = KV__EXPIRE__EXPIRY_LEASE_ID;
    expire.lease_id = watch->options.lease_id;
    request.command_case = KV__REQUEST__COMMAND_EXPIRE;
    request.expire = &expire;
    if (watch->attach_id == 0 && kv_session_submit(watch->session,
                                                   kv_session_now_ns(watch->session),
                                                   &request,
                                                   NULL,
                                                   NULL,
                                                   on_attached,
                                                   watch,
                                                   &watch->attach_id) < 0) {
        watch->attach_id = 0;
    }
}

/* ---------------------------------------------------------------- watching */

static void on_piece(void *arg, struct kv_piece *piece)
{
    struct kv_entry_watch *watch = arg;
    bool lacks_lease = false;
    bool gone = false;

    watch->failures = 0;
    for (size_t i = 0; i < piece->batch.events.n_events; i++) {
        const struct kv_event *event = &piece->batch.events.events[i];

        /* A put may have come with the deletion, in one transaction. */
        gone = gone || event->kind != KV_EVENT_PUT ||
               event->pair.create_revision != watch->options.token;
        lacks_lease = event->pair.lease_id != watch->options.lease_id;
    }
    free(piece);
    if (gone && !watch->over) {
        end(watch);
    } else if (lacks_lease && !gone) {
        attach_lease(watch);
    }
}

static void on_progress(void *arg, int64_t revision, bool told)
{
    struct kv_entry_watch *watch = arg;

    (void)revision;
    (void)told;
    watch->failures = 0;
}

static void on_started(void *arg, int64_t revision)
{
    (void)arg;
    (void)revision;
}

static void
on_trouble(void *arg, bool goes_on, int64_t oldest_revision, const struct kv_error *error)
{
    struct kv_entry_watch *watch = arg;

    (void)oldest_revision;
    (void)error;
    if (!goes_on) {
        stop(watch, kv_session_now_ns(watch->session));
        read_later(watch);
    }
}

/* From the revision on. Without a watch the entry is read again after a while. */
static void follow_from(struct kv_entry_watch *watch, uint64_t now_ns, int64_t revision)
{
    const struct kv_watch_options options = {
        .range = {.kind = KV_RANGE_KEY, .start = watch->options.key},
        .start_revision = revision,
        .keys_only = true,
    };
    const struct kv_follow_fns fns = {on_piece, on_progress, on_started, on_trouble, watch};

    if (watch->session->n_entry_watches < KV_CLIENT_ENTRY_WATCHES_MAX &&
        kv_follow_open(watch->session, now_ns, &options, NULL, &fns, &watch->follow, NULL) == 0) {
        watch->session->n_entry_watches++;
    } else {
        read_later(watch);
    }
}

/* ---------------------------------------------------------------- reading */

static void on_read(void *arg, const struct kv_session_answer *answer)
{
    struct kv_entry_watch *watch = arg;
    const Kv__RangeResult *result;
    bool there = false;

    if (watch->read_id == 0) {
        return; /* cancelled */
    }
    watch->read_id = 0;
    if (answer->status == KV_PERMISSION && answer->reply) {
        end_refused(watch, answer->error);
        return;
    }
    if (answer->status < 0 || answer->reply->result_case != KV__REPLY__RESULT_RANGE) {
        read_later(watch);
        return;
    }
    result = answer->reply->range;
    for (size_t i = 0; i < result->n_kvs; i++) {
        there = there || result->kvs[i]->create_revision == watch->options.token;
    }
    if (there) {
        follow_from(watch, kv_session_now_ns(watch->session), result->revision + 1);
    } else {
        end(watch);
    }
}

static void read_entry(struct kv_entry_watch *watch, uint64_t now_ns)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__KeyRange key = KV__KEY_RANGE__INIT;
    Kv__Range range = KV__RANGE__INIT;

    key.start = kv_bytes_to_proto(watch->options.key);
    range.range = &key;
    range.keys_only = true;
    request.command_case = KV__REQUEST__COMMAND_RANGE;
    request.range = &range;
    if (kv_session_submit(
            watch->session, now_ns, &request, NULL, NULL, on_read, watch, &watch->read_id) < 0) {
        watch->read_id = 0;
        read_later(watch);
    }
}

static void on_timer(void *arg, uint64_t now_ns)
{
    struct kv_entry_watch *watch = arg;

    if (watch->begun) {
        read_entry(watch, now_ns);
    } else {
        watch->begun = true;
        /* What has happened until now comes, too. */
        follow_from(watch, now_ns, watch->options.token + 1);
    }
}

/* ---------------------------------------------------------------- open and close */

int kv_entry_watch_open(struct kv_session *session,
                        uint64_t now_ns,
                        const struct kv_entry_watch_options *options,
                        struct kv_entry_watch **ret_watch,
                        struct kv_error *ret_error)
{
    struct kv_entry_watch *watch = calloc(1, sizeof *watch + options->key.size + 1);

    if (!watch) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "out of memory");
    }
    memcpy(watch->key, options->key.data, options->key.size);
    watch->session = session;
    watch->options = *options;
    watch->options.key = kv_bytes_of(watch->key, options->key.size);
    watch->timer.fn = on_timer;
    watch->timer.arg = watch;
    kv_session_timer_set(session, &watch->timer, now_ns + BEGIN_MS * KV_NS_PER_MS);
    *ret_watch = watch;
    return 0;
}

void kv_entry_watch_close(struct kv_entry_watch *watch, uint64_t now_ns)
{
    if (watch) {
        stop(watch, now_ns);
        free(watch);
    }
}
