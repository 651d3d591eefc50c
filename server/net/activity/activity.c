#include "server/net/activity/activity.h"

#include "common/fiber.h"
#include "common/format.h"
#include "common/inline.h"
#include "common/log.h"
#include "common/text/text.h"
#include "proto/activity/join.h"
#include "proto/bytes.h"
#include "server/net/net_internal.h"

#include <stdlib.h>
#include <string.h>

enum { TICK_MS_MIN = 400 }; /* a thread may tick much more often */

struct kv_activity *kv_activity_new(uint64_t node_id, bool logs_keys)
{
    struct kv_activity *activity = calloc(1, sizeof *activity);

    if (activity) {
        activity->node_id = node_id;
        activity->logs_keys = logs_keys;
        uv_mutex_init(&activity->lock);
        kv_request_logs_init(activity->logs);
    }
    return activity;
}

void kv_activity_free(struct kv_activity *activity)
{
    if (!activity) {
        return;
    }
    for (size_t i = 0; i < KV_REQUEST_LOGS; i++) {
        kv_request_log_clear(&activity->logs[i]);
    }
    kv_hot_free(&activity->hot);
    uv_mutex_destroy(&activity->lock);
    free(activity);
}

static thread_local unsigned steps_before_lock;

void kv_activity_lock(struct kv_activity *activity)
{
    steps_before_lock = kv_fiber_allow(0);
    uv_mutex_lock(&activity->lock);
}

void kv_activity_unlock(struct kv_activity *activity)
{
    uv_mutex_unlock(&activity->lock);
    (void)kv_fiber_allow(steps_before_lock);
}

/* ---------------------------------------------------------------- on a network thread */

KV_INLINE void kv_activity_note_answer(const struct kv_net_answer *answer, uint64_t now_ns)
{
    struct kv_net_request *request = answer->request;
    struct kv_conn *conn = request->conn;
    struct kv_net_thread *thread = conn->thread;
    const uint64_t took_ns = now_ns - request->arrived_ns;
    unsigned bucket;

    request->answered_bytes += answer->size;
    if (!answer->final) {
        return;
    }
    if (request->protocol != conn->protocol) {
        /* The client's first write waits for this one, and does not know why. */
        if (request->command == KV__REQUEST__COMMAND_SESSION_OPEN &&
            took_ns >= thread->activity.slow.min_ns) {
            kv_slow_note_answer(answer, now_ns);
        }
        return;
    }
    bucket = kv_stats_bucket(took_ns);
    kv_stats_code(&thread->stats, answer->code);
    kv_stats_count(kv_stats_of_command(&thread->stats, request->command), bucket, took_ns);
    conn->client.work += request->op.times.work;
    kv_hot_note(request, &thread->activity.hot);
    if (request->trace) {
        kv_trace_add(request->trace, answer, now_ns);
    }
    if (request->is_part) {
        return;
    }
    if (request->held_bytes > 0) {
        kv_stats_count(&conn->client.stats->latency, bucket, took_ns);
    }
    if (took_ns + request->waited_ns >= thread->activity.slow.min_ns) {
        kv_slow_note_answer(answer, now_ns);
    }
}

void kv_activity_tick(struct kv_net_thread *thread)
{
    const uint64_t now_ms = uv_now(thread->loop);

    kv_slow_tick(thread);
    kv_hot_tick(thread);
    if (now_ms - thread->activity.ticked_ms < TICK_MS_MIN) {
        return;
    }
    thread->activity.ticked_ms = now_ms;
    KV_DLIST_FOR_EACH (conn, &thread->conns, struct kv_conn, link) {
        kv_client_tick(conn, now_ms);
    }
}

/* ---------------------------------------------------------------- names */

const char *kv_activity_user(const struct kv_directory *directory, uint64_t identity)
{
    const struct kv_directory_user *user =
        identity > KV_IDENTITY_ADMINISTRATOR ? kv_directory_identify(directory, identity) : NULL;

    if (identity == KV_IDENTITY_ADMINISTRATOR) {
        return KV_AUDIT_ADMINISTRATOR;
    }
    return user ? user->name : "";
}

void kv_activity_escape(struct kv_slice bytes, char *text, size_t size)
{
    enum { LINE_SEPARATOR = 0x2028, PARAGRAPH_SEPARATOR = 0x2029 };
    size_t n = 0, i = 0;

    while (i < bytes.size && n + sizeof "\\x00..." <= size) {
        const uint8_t *p = bytes.data + i;
        const size_t length = kv_utf8_length(p, bytes.size - i);
        const uint32_t c = length > 0 ? kv_utf8_get(p, length) : 0;

        if (length > 0 && !kv_utf8_control(p, length) && c != '"' && c != '\\' &&
            c != LINE_SEPARATOR && c != PARAGRAPH_SEPARATOR) {
            memcpy(text + n, p, length);
            n += length;
            i += length;
        } else {
            kv_format(text + n, size - n, "\\x%02x", bytes.data[i++]);
            n += strlen("\\x00");
        }
    }
    kv_format(text + n, size - n, "%s", i < bytes.size ? "..." : "");
}

static bool is_at(const char *address, const char *wanted)
{
    const size_t size = kv_activity_host_size(address), bracket = address[0] == '[';

    return strcmp(address, wanted) == 0 ||
           kv_slice_equal(kv_slice_of(address, size), kv_slice_str(wanted)) ||
           kv_slice_equal(kv_slice_of(address + bracket, size - 2 * bracket), kv_slice_str(wanted));
}

bool kv_activity_selects(const Kv__Activity *asked, const struct kv_client_names *names)
{
    return (asked->client_id == 0 || asked->client_id == names->id) &&
           (!asked->protocol[0] || strcmp(asked->protocol, names->protocol) == 0) &&
           (!asked->address[0] || is_at(names->address, asked->address)) &&
           (asked->user.len == 0 || kv_slice_equal(kv_slice_of_proto(asked->user), names->user)) &&
           (asked->name.len == 0 || kv_slice_equal(kv_slice_of_proto(asked->name), names->name));
}

/* ---------------------------------------------------------------- on the core */

static void change_settings(struct kv_activity *activity, const Kv__Activity *asked)
{
    enum kv_log_level level;

    if (asked->log_level[0] && kv_log_level_parse(asked->log_level, &level) == 0) {
        kv_log_set_level(level);
    }
    if (asked->threshold_case == KV__ACTIVITY__THRESHOLD_SLOWER_THAN_US) {
        activity->logs[KV_LOG_OF_SLOW_COMMANDS].threshold =
            asked->slower_than_us < 0 ? -1 : asked->slower_than_us;
    }
}

static int add_node(struct kv_server *server, struct kv_arena *arena, Kv__ActivityResult *result)
{
    struct {
        Kv__ActivityNode node, *pointer;
    } *own = kv_arena_alloc(arena, sizeof *own);

    if (!own) {
        return KV_NO_MEMORY;
    }
    kv__activity_node__init(&own->node);
    own->node.id = server->activity->node_id;
    own->node.log_level = (char *)(uintptr_t)kv_log_level_name(kv_log_level());
    own->node.slower_than_us = server->activity->logs[KV_LOG_OF_SLOW_COMMANDS].threshold;
    own->pointer = &own->node;
    result->nodes = &own->pointer;
    result->n_nodes = 1;
    return 0;
}

static int fill(void *arg,
                const Kv__Activity *asked,
                const struct kv_op *asker,
                struct kv_arena *arena,
                Kv__ActivityResult *result)
{
    struct kv_server *server = arg;
    int status = 0;

    change_settings(server->activity, asked);
    if (asked->view == KV__ACTIVITY__VIEW__CLIENTS) {
        status = kv_clients_fill(server,
                                 asked,
                                 asker ? ((const struct kv_net_request *)asker)->conn : NULL,
                                 arena,
                                 result);
    } else if (asked->view == KV__ACTIVITY__VIEW__SLOW_REQUESTS) {
        status = kv_slow_fill(server, asked, arena, result);
    } else if (asked->view == KV__ACTIVITY__VIEW__HOT_KEYS) {
        status = kv_hot_fill(server, arena, result);
    }
    /* The threads close what is killed, and begin a denser sample, at a tick. */
    for (struct kv_server *each = server; each && (asked->kill || result->wait_ms > 0);
         each = each->companion) {
        atomic_store(&each->is_tick_due, true);
        kv_wakeup_send(&each->wake);
    }
    return status ? status : add_node(server, arena, result);
}

static void describe(void *arg,
                     const Kv__Request *request,
                     const struct kv_op *op,
                     struct kv_sender *ret_sender)
{
    const struct kv_server *server = arg;
    const char *user = kv_activity_user(kv_logins_directory(server->logins), request->identity);
    struct kv_named_keys keys = {};

    if (server->activity->logs_keys) {
        kv_named_keys_find(request, &keys);
    }
    kv_format(ret_sender->address,
              sizeof ret_sender->address,
              "%s",
              op ? ((const struct kv_net_request *)op)->conn->address : "");
    kv_activity_escape(kv_slice_str(user), ret_sender->user, sizeof ret_sender->user);
    kv_activity_escape(
        kv_slice_of(keys.key, keys.key_size), ret_sender->key, sizeof ret_sender->key);
}

const struct kv_activity_ops kv_server_activity_ops = {.fill = fill, .describe = describe};
