#include "server/net/activity/slow.h"

#include "common/format.h"
#include "common/inline.h"
#include "common/log.h"
#include "common/math/min_max.h"
#include "proto/bytes.h"
#include "proto/pack.h"
#include "proto/unpack.h"
#include "server/net/net_internal.h"

#include <inttypes.h>
#include <string.h>

enum {
    REFILL_MS = 1000,
    LINE_INTERVAL_NS = 1000000000,
    /* A smaller answer is quick to make, so its phase "reply" was a wait for its thread. */
    LARGE_BYTES = 256 * KV_KIB,
    TEXT_BYTES = 160,
};

static int64_t threshold_us(const struct kv_net_thread *thread)
{
    return atomic_load_explicit(&thread->server->activity->logs[KV_LOG_OF_SLOW_COMMANDS].threshold,
                                memory_order_relaxed);
}

KV_INLINE void kv_slow_refresh(struct kv_net_thread *thread)
{
    /* A threshold below 0 is a huge number here. */
    thread->activity.slow.min_ns =
        kv_min_u64((uint64_t)threshold_us(thread), KV_SLOW_LINE_NS / 1000) * 1000;
}

void kv_slow_tick(struct kv_net_thread *thread)
{
    struct kv_thread_slow *slow = &thread->activity.slow;

    if (slow->refilled_ms == 0 || uv_now(thread->loop) - slow->refilled_ms >= REFILL_MS) {
        slow->refilled_ms = uv_now(thread->loop);
        for (size_t i = 0; i < KV_SLOW_CLASSES; i++) {
            slow->n_left[i] = KV_REQUEST_LOG_ENTRIES;
            slow->longest_ns[i] = 0;
        }
    }
}

/* ---------------------------------------------------------------- recording */

/* What decides whether a request is recorded, and in which log. */
struct measures {
    uint64_t total_ns, apply_ns, reply_ns, bytes;
};

/* Returns KV_REQUEST_LOGS if the thread has recorded enough of its class. A request that is much
 * slower than those is recorded anyway. */
static KV_INLINE enum kv_request_log_kind admit(struct kv_net_thread *thread, struct measures of)
{
    struct kv_thread_slow *slow = &thread->activity.slow;
    const uint64_t work_ns = of.apply_ns + (of.bytes >= LARGE_BYTES ? of.reply_ns : 0);
    /* With a low threshold, any request would be a cause. */
    const bool is_cause = work_ns >= kv_max_u64(slow->min_ns, KV_REQUEST_LOG_SLOW_US * 100);
    const enum kv_request_log_kind kind = is_cause                         ? KV_LOG_OF_CAUSES
                                          : of.total_ns >= KV_SLOW_LINE_NS ? KV_LOG_OF_LONG_WAITS
                                                                           : KV_LOG_OF_WAITS;
    const size_t i = kind - KV_LOG_OF_WAITS;

    if (slow->n_left[i] == 0 && of.total_ns < 2 * slow->longest_ns[i]) {
        if (of.total_ns >= KV_SLOW_LINE_NS) {
            atomic_fetch_add_explicit(
                &thread->server->activity->lines.n_skipped, 1, memory_order_relaxed);
        }
        return KV_REQUEST_LOGS;
    }
    slow->n_left[i] -= slow->n_left[i] > 0;
    slow->longest_ns[i] = kv_max_u64(slow->longest_ns[i], of.total_ns);
    return kind;
}

static void log_line(const struct kv_conn *conn, const Kv__SlowRequest *slow, uint64_t n_skipped)
{
    const bool shows_key = slow->key && conn->thread->server->activity->logs_keys;
    char name[TEXT_BYTES], user[TEXT_BYTES], key[2 * TEXT_BYTES];

    kv_activity_escape(kv_slice_of_proto(slow->name), name, sizeof name);
    kv_activity_escape(kv_slice_of_proto(slow->user), user, sizeof user);
    kv_activity_escape(
        shows_key ? kv_slice_of_proto(slow->key->key) : kv_slice_str(""), key, sizeof key);
    KV_LOG(INFO,
           "net",
           "slow_request",
           "ms=%" PRIu64 " protocol=%s request=\"%s\" from=%s name=\"%s\" user=\"%s\" key=\"%s\" "
           "request_bytes=%" PRIu64 " reply_bytes=%" PRIu64 " rate_limit_ms=%" PRIu64
           " queue_ms=%" PRIu64 " queue_reason=%s disk_ms=%" PRIu64 " quorum_ms=%" PRIu64
           " apply_ms=%" PRIu64 " reply_ms=%" PRIu64 " more_since_last_line=%" PRIu64,
           slow->total_us / 1000,
           slow->protocol,
           slow->command,
           slow->address,
           name,
           user,
           key,
           slow->request_bytes,
           slow->reply_bytes,
           slow->rate_limit_us / 1000,
           slow->queue_us / 1000,
           slow->queue_reason[0] ? slow->queue_reason : "none",
           slow->disk_us / 1000,
           slow->quorum_us / 1000,
           slow->apply_us / 1000,
           slow->reply_us / 1000,
           n_skipped);
}

/* Without memory the request is not recorded. */
static void keep(struct kv_conn *conn, enum kv_request_log_kind kind, const Kv__SlowRequest *slow)
{
    struct kv_activity *activity = conn->thread->server->activity;
    const uint64_t now_ns = conn->thread->now_ns;
    const int64_t min_us = threshold_us(conn->thread);
    const bool is_long = slow->total_us >= KV_SLOW_LINE_NS / 1000;
    struct kv_request_entry *entry = min_us >= 0 && slow->total_us >= (uint64_t)min_us
                                         ? kv_request_entry_new(now_ns, kv_proto_size(&slow->base))
                                         : NULL;
    uint64_t *due_ns = &activity->lines.due_ns[slow->is_cause];
    bool gets_line;

    if (entry) {
        kv_proto_pack(&slow->base, entry->bytes);
    }
    kv_activity_lock(activity);
    if (entry) {
        kv_request_log_add(&activity->logs[kind], entry);
    }
    gets_line = is_long && now_ns >= *due_ns;
    if (gets_line) {
        *due_ns = now_ns + LINE_INTERVAL_NS;
    }
    kv_activity_unlock(activity);
    if (gets_line) {
        log_line(conn, slow, atomic_exchange(&activity->lines.n_skipped, 0));
    } else if (is_long) {
        activity->lines.n_skipped++;
    }
}

static void record(const struct kv_trace *trace,
                   struct kv_conn *conn,
                   enum kv_request_log_kind kind,
                   const char *command,
                   const char *error)
{
    Kv__SlowRequest slow = KV__SLOW_REQUEST__INIT;
    uint64_t *const phases_us[KV_PHASES] = {&slow.rate_limit_us,
                                            &slow.queue_us,
                                            &slow.disk_us,
                                            &slow.quorum_us,
                                            &slow.apply_us,
                                            &slow.reply_us};
    Kv__KeyShown key;

    for (size_t i = 0; i < KV_PHASES; i++) {
        *phases_us[i] = trace->phases.ns[i] / 1000;
        slow.total_us += *phases_us[i];
    }
    if (trace->keys.n > 0) {
        key = kv_named_keys_show(&trace->keys);
        slow.key = &key;
        slow.keys = trace->keys.n;
    }
    if (slow.queue_us > 0) {
        slow.queue_reason = (char *)(uintptr_t)kv_queue_reason_name(trace->phases.reason);
    }
    if (error || trace->error) {
        slow.error = (char *)(uintptr_t)(error ? error : trace->error);
    }
    slow.protocol = (char *)(uintptr_t)conn->api->name;
    slow.command = (char *)(uintptr_t)command;
    slow.client_id = conn->client.id;
    slow.address = conn->address;
    slow.name = kv_proto_str(conn->client.name ? conn->client.name : "");
    slow.user = kv_proto_str(kv_activity_user(conn->thread->login.directory, trace->identity));
    slow.request_bytes = trace->request_bytes;
    slow.reply_bytes = trace->reply_bytes;
    slow.is_cause = kind == KV_LOG_OF_CAUSES;
    keep(conn, kind, &slow);
}

/* The time of the others is that of what they wait for, or depends on the size of the store. */
static bool should_be_quick(const struct kv_net_request *request)
{
    if (request->is_stream) {
        return request->command == KV__REQUEST__COMMAND_RANGE;
    }
    return request->held_bytes > 0 && request->op.cls != KV_COMMAND_NODE &&
           !request->op.is_progress && request->command != KV__REQUEST__COMMAND_LEASE_KEEP_ALIVE;
}

/* Most clients get an absent key or a condition that is not met as an ordinary answer. */
static const char *error_of(unsigned code)
{
    return code == KV__CODE__OK || code == KV__CODE__NOT_FOUND || code == KV__CODE__EXISTS ||
                   code == KV__CODE__CONDITION_FAILED
               ? NULL
               : kv_status_name(-(int)code);
}

/* Adds the name of a function, or the beginning of a script's SHA1. */
static void name_script(const Kv__Request *request, char command[KV_COMMAND_NAME_BYTES])
{
    enum { SHA1_DIGITS = 12, ROOM_MIN = 16 };
    const size_t used = strlen(command);
    struct kv_slice name;

    if ((request->command_case != KV__REQUEST__COMMAND_SCRIPT &&
         request->command_case != KV__REQUEST__COMMAND_SCRIPT_READ) ||
        request->script->source_case == KV__SCRIPT__SOURCE_TEXT ||
        used + ROOM_MIN > KV_COMMAND_NAME_BYTES) {
        return;
    }
    name = kv_slice_of_proto(request->script->function);
    if (request->script->source_case == KV__SCRIPT__SOURCE_SHA1) {
        name.size = kv_min_size(request->script->sha1.len, SHA1_DIGITS);
    }
    command[used] = ' ';
    kv_activity_escape(name, command + used + 1, KV_COMMAND_NAME_BYTES - used - 1);
}

static KV_APART void
record_answer(const struct kv_net_answer *answer, enum kv_request_log_kind kind, uint64_t now_ns)
{
    const struct kv_net_request *request = answer->request;
    struct kv_trace trace = {.counted_ns = request->arrived_ns - request->waited_ns,
                             .request_bytes = request->op.bytes.size,
                             .reply_bytes = request->answered_bytes};
    char command[KV_COMMAND_NAME_BYTES];

    kv_format(command, sizeof command, "%s", kv_stats_command_name(request->command));
    if (request->protocol->name_command) {
        request->protocol->name_command(request, command, &trace.request_bytes);
    }
    name_script(request->op.request, command);
    kv_trace_add(&trace, answer, now_ns);
    record(&trace, request->conn, kind, command, NULL);
}

KV_APART void kv_slow_note_answer(const struct kv_net_answer *answer, uint64_t now_ns)
{
    const struct kv_net_request *request = answer->request;
    struct measures measures = {.total_ns = now_ns - request->arrived_ns + request->waited_ns,
                                .apply_ns = (uint64_t)request->op.times.work << KV_TICK_SHIFT,
                                .bytes = request->answered_bytes};
    enum kv_request_log_kind kind;

    if (!should_be_quick(request)) {
        return;
    }
    if (measures.bytes >= LARGE_BYTES) {
        measures.reply_ns =
            kv_op_phases(&request->op.times, request->arrived_ns, now_ns).ns[KV_PHASE_REPLY];
    }
    kind = admit(request->conn->thread, measures);
    if (kind != KV_REQUEST_LOGS) {
        record_answer(answer, kind, now_ns);
    }
}

/* ---------------------------------------------------------------- traces */

/* Before its first part a request is read and checked. Between two parts its answer is made. */
static void add_gap(struct kv_trace *trace, uint64_t until_ns, uint64_t limited_ns)
{
    const uint64_t gap_ns = until_ns - kv_min_u64(trace->counted_ns, until_ns);

    limited_ns = kv_min_u64(limited_ns, gap_ns);
    trace->phases.ns[KV_PHASE_RATE_LIMIT] += limited_ns;
    trace->phases.ns[trace->n_parts == 0 ? KV_PHASE_QUEUE : KV_PHASE_REPLY] += gap_ns - limited_ns;
    trace->counted_ns += gap_ns;
}

/* The first part of a range has its start. Otherwise a part that only prepares gives way to one
 * that takes much longer, or that writes. */
static bool
names_better(const struct kv_trace *trace, const struct kv_net_request *request, uint64_t took_ns)
{
    if (trace->keys.n == 0) {
        return true;
    }
    return !trace->keys.is_prefix && !trace->keys.is_range &&
           (request->op.cls == KV_COMMAND_WRITE ? 2 * took_ns : took_ns / 2) > trace->named_ns;
}

void kv_trace_add(struct kv_trace *trace, const struct kv_net_answer *answer, uint64_t now_ns)
{
    const struct kv_net_request *request = answer->request;
    const struct kv_phases part = kv_op_phases(&request->op.times, request->arrived_ns, now_ns);
    uint64_t left_ns;

    add_gap(trace, request->arrived_ns, request->limited_ns);
    if (trace->n_parts == 0) {
        trace->longest_queue_ns = trace->phases.ns[KV_PHASE_QUEUE];
        trace->phases.reason = request->wait_reason;
    }
    /* Of parts that run side by side, each counts from the end of the one before. */
    left_ns = now_ns - kv_min_u64(trace->counted_ns, now_ns);
    trace->counted_ns += left_ns;
    for (size_t i = KV_PHASES; i-- > KV_PHASE_QUEUE;) {
        const uint64_t ns = kv_min_u64(part.ns[i], left_ns);

        trace->phases.ns[i] += ns;
        left_ns -= ns;
    }
    if (part.ns[KV_PHASE_QUEUE] >= trace->longest_queue_ns) {
        trace->longest_queue_ns = part.ns[KV_PHASE_QUEUE];
        trace->phases.reason = part.reason;
    }
    if (!request->is_subscription && names_better(trace, request, now_ns - request->arrived_ns)) {
        trace->named_ns = now_ns - request->arrived_ns;
        kv_named_keys_find(request->op.request, &trace->keys);
    }
    trace->identity = request->op.request->identity;
    trace->error = error_of(answer->code);
    trace->n_parts++;
}

void kv_trace_add_unread(struct kv_trace *trace, uint64_t now_ns)
{
    const uint64_t ns = now_ns - kv_min_u64(trace->counted_ns, now_ns);

    trace->counted_ns += ns;
    trace->phases.ns[KV_PHASE_QUEUE] += ns;
    if (ns > trace->longest_queue_ns) {
        trace->longest_queue_ns = ns;
        trace->phases.reason = KV_QUEUE_UNREAD;
    }
}

void kv_trace_end(struct kv_trace *trace,
                  struct kv_conn *conn,
                  const char *command,
                  const char *error)
{
    struct kv_net_thread *thread = conn->thread;
    struct measures measures = {.bytes = trace->reply_bytes};
    enum kv_request_log_kind kind;

    /* Only a large answer takes long since the thread has read the clock. */
    if (measures.bytes >= LARGE_BYTES) {
        thread->now_ns = thread->server->options.now_ns();
    }
    add_gap(trace, thread->now_ns, 0);
    for (size_t i = 0; i < KV_PHASES; i++) {
        measures.total_ns += trace->phases.ns[i];
    }
    measures.apply_ns = trace->phases.ns[KV_PHASE_APPLY];
    measures.reply_ns = trace->phases.ns[KV_PHASE_REPLY];
    if (trace->keys.n == 0 || measures.total_ns < thread->activity.slow.min_ns) {
        return;
    }
    kind = admit(thread, measures);
    if (kind != KV_REQUEST_LOGS) {
        record(trace, conn, kind, command, error);
    }
}

/* ---------------------------------------------------------------- on the core */

/* Under the lock. */
static int add_entries(struct kv_server *server,
                       const Kv__Activity *asked,
                       const struct kv_request_log *log,
                       struct kv_arena *arena,
                       Kv__ActivityResult *result)
{
    const uint64_t now_ns = server->options.now_ns();

    KV_DLIST_FOR_EACH (entry, &log->entries, struct kv_request_entry, link) {
        /* The row borrows from its bytes. */
        const void *bytes = kv_arena_copy(arena, entry->bytes, entry->size);
        Kv__SlowRequest *slow = bytes ? kv_proto_unpack_in(arena,
                                                           &kv__slow_request__descriptor,
                                                           kv_slice_of(bytes, entry->size))
                                      : NULL;

        if (!slow) {
            return KV_NO_MEMORY;
        }
        slow->node_id = server->activity->node_id;
        slow->unix_ms = entry->unix_ms;
        slow->age_ms = (now_ns - kv_min_u64(entry->value, now_ns)) / 1000000;
        if (!kv_activity_selects(
                asked,
                &(struct kv_client_names){.id = slow->client_id,
                                          .protocol = slow->protocol,
                                          .address = slow->address,
                                          .name = kv_slice_of_proto(slow->name),
                                          .user = kv_slice_of_proto(slow->user)})) {
            continue;
        }
        if (asked->age_ms != 0 && slow->age_ms > asked->age_ms) {
            result->older++;
        } else {
            result->slow_requests[result->n_slow_requests++] = slow;
            result->selected++;
        }
    }
    return 0;
}

int kv_slow_fill(struct kv_server *server,
                 const Kv__Activity *asked,
                 struct kv_arena *arena,
                 Kv__ActivityResult *result)
{
    int status = 0;

    result->slow_requests = kv_arena_alloc(
        arena, (size_t)KV_SLOW_CLASSES * KV_REQUEST_LOG_ENTRIES * sizeof *result->slow_requests);
    if (!result->slow_requests) {
        return KV_NO_MEMORY;
    }
    kv_activity_lock(server->activity);
    for (size_t i = KV_LOG_OF_WAITS; i < KV_REQUEST_LOGS && status == 0; i++) {
        status = add_entries(server, asked, &server->activity->logs[i], arena, result);
    }
    kv_activity_unlock(server->activity);
    return status;
}
