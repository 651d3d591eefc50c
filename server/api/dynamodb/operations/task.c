/* The fiber only states a wish and pauses. The handlers then call the host, whose own loops take
 * steps too, and must not be paused. */
#include "server/api/dynamodb/operations/task.h"

#include "common/budget.h"
#include "common/fiber.h"
#include "common/math/min_max.h"
#include "proto/bytes.h"
#include "server/api/dynamodb/documents/gzip.h"
#include "server/api/dynamodb/operations/jobs.h"
#include "server/machine/state/retention.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

enum {
    STACK_BYTES = 16 * 1024,               /* about what an operation touches */
    SPARE_TASKS_MAX = 256,                 /* a new stack costs as much as a whole GetItem */
    FIRST_BYTES = 1024,                    /* of a response; a spare task keeps so much text */
    RESPONSE_BYTES_MAX = 32 * 1024 * 1024, /* the largest page, and one more item */
    BACKOFF_DOUBLINGS = 6,
};

static struct kv_dynamo_task **task_of(struct kv_net_call *call)
{
    return KV_CALL_STATE(call, struct kv_dynamo_task *);
}

/* ---------------------------------------------------------------- memory */

bool kv_dynamo_may_grow(size_t from_bytes, size_t to_bytes)
{
    return to_bytes <= from_bytes || to_bytes <= KV_CONNECTION_STREAM_BYTES_MAX ||
           kv_budget_client_bytes() + (to_bytes - from_bytes) <= kv_budget_client_share() / 4 * 3;
}

static bool account(struct kv_dynamo_work *work)
{
    const struct kv_dynamo_task *task = (struct kv_dynamo_task *)work;
    const size_t held = task->call->held_bytes;
    const size_t bytes = sizeof *task + STACK_BYTES + task->table_bytes + work->arena.used_bytes +
                         task->side.used_bytes + task->response.capacity + task->text.capacity;

    if (bytes > KV_CALL_UNSENT_BYTES_MAX) {
        return kv_dynamo_refuse(
            work,
            "The request needs more than 128 MiB of memory: send fewer or smaller values at once");
    }
    return (kv_dynamo_may_grow(held, bytes) &&
            kv_call_hold(task->call, (int64_t)bytes - (int64_t)held)) ||
           kv_dynamo_fail_memory(work);
}

void kv_dynamo_swap_arenas(struct kv_dynamo_task *task)
{
    const struct kv_arena side = task->side;

    task->side = task->work.arena;
    task->work.arena = side;
}

void kv_dynamo_put_item(struct kv_dynamo_task *task,
                        const char *name,
                        const struct kv_dynamo_value *item)
{
    if (kv_dynamo_ok(&task->work)) {
        kv_dynamo_item_write(&task->out, name, item);
        account(&task->work);
    }
}

void kv_dynamo_put_stored(struct kv_dynamo_task *task, const char *name, struct kv_slice text)
{
    if (kv_dynamo_ok(&task->work)) {
        kv_json_put_raw(&task->out, name, text);
        account(&task->work);
        kv_fiber_step_by(text.size / KV_FIBER_STEP_BYTES);
    }
}

struct kv_json_writer kv_dynamo_begin_text(struct kv_dynamo_task *task)
{
    kv_buf_clear(&task->text);
    return (struct kv_json_writer){.to = &task->text, .escapes = KV_JSON_MINIMAL};
}

struct kv_slice kv_dynamo_end_text(struct kv_dynamo_task *task, const struct kv_json_writer *writer)
{
    if (writer->status == KV_TOO_LARGE) {
        kv_dynamo_refuse(&task->work, "The item's JSON exceeds the setting value-limit");
    } else if (writer->status != 0) {
        kv_dynamo_fail_memory(&task->work);
    }
    return kv_dynamo_copy(&task->work, kv_buf_slice(&task->text));
}

/* Keeps one chunk of the usual size. */
static void empty_arena(struct kv_arena *arena)
{
    kv_arena_reset(arena);
    if (arena->used_bytes > arena->chunk_bytes) {
        kv_arena_deinit(arena);
    }
}

/* ---------------------------------------------------------------- on the fiber */

uint64_t kv_dynamo_random(struct kv_dynamo_task *task)
{
    const uint64_t n = task->service->n_randoms++;

    return XXH3_64bits_withSeed(&n, sizeof n, task->service->options.seed);
}

static bool is_wanted(struct kv_dynamo_task *task)
{
    if (task->call->is_ended && !task->has_responded) {
        kv_dynamo_fail(&task->work, KV_DYNAMO_UNAVAILABLE, "The call was cancelled");
    }
    return kv_dynamo_ok(&task->work);
}

void kv_dynamo_proceed(void)
{
    (void)kv_fiber_allow(KV_APPLY_STEPS);
}

const Kv__Reply *kv_dynamo_await(struct kv_dynamo_task *task, const Kv__Request *command)
{
    if (!is_wanted(task)) {
        return NULL;
    }
    task->wish = KV_DYNAMO_SUBMIT;
    task->command = command;
    kv_fiber_pause();
    return task->reply;
}

void kv_dynamo_sleep(struct kv_dynamo_task *task, uint64_t delay_ms)
{
    task->wish = KV_DYNAMO_SLEEP;
    task->sleep_ms = is_wanted(task) ? delay_ms : 0;
    kv_fiber_pause();
    kv_dynamo_proceed();
    is_wanted(task);
}

static void submit(struct kv_net_call *call, uint64_t tag, const Kv__Request *command)
{
    Kv__Request request = *command;

    request.is_short = call->context->machine_version >= KV_SHORT_HISTORY_VERSION;
    kv_call_submit(call, tag, &request);
}

void kv_dynamo_post(struct kv_dynamo_task *task, const Kv__Request *command)
{
    const unsigned steps = kv_fiber_allow(0);

    submit(task->call, ++task->n_posted, command);
    (void)kv_fiber_allow(steps);
}

void kv_dynamo_await_change(struct kv_dynamo_task *task,
                            struct kv_slice key,
                            int64_t revision,
                            uint64_t delay_ms)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__KeyRange range = KV__KEY_RANGE__INIT;
    Kv__Watch watch = KV__WATCH__INIT;

    range.start = kv_proto_of_slice(key);
    watch.range = &range;
    watch.start_revision = revision + 1;
    watch.keys_only = true;
    watch.credit = UINT64_MAX;
    request.command_case = KV__REQUEST__COMMAND_WATCH;
    request.watch = &watch;
    if (is_wanted(task)) {
        kv_dynamo_post(task, &request);
        kv_dynamo_sleep(task, delay_ms);
        kv_call_cancel(task->call, task->n_posted);
    }
}

/* A slice begins at the first look at the clock, which most requests never need. */
static void pause_if_due(void *arg)
{
    struct kv_dynamo_task *task = arg;
    const uint64_t now_ns = kv_dynamo_now_ns(task);

    if (task->slice_end_ns == 0) {
        task->slice_end_ns = now_ns + KV_NET_SLICE_NS;
    } else if (now_ns >= task->slice_end_ns) {
        /* Sizes do not bound this time: a body may consist of millions of empty blocks. */
        if (task->is_gzip && now_ns >= task->deadline_ns) {
            kv_dynamo_fail(&task->work,
                           KV_DYNAMO_THROTTLING,
                           "The gzip body takes too long to decompress: send it uncompressed");
        }
        account(&task->work);
        kv_dynamo_sleep(task, 0);
    }
    kv_dynamo_proceed();
}

bool kv_dynamo_again(struct kv_dynamo_task *task, enum kv_dynamo_error error, const char *message)
{
    task->is_again = task->is_again || kv_dynamo_ok(&task->work);
    return kv_dynamo_fail(&task->work, error, "%s", message);
}

void kv_dynamo_start_over(struct kv_dynamo_task *task, const struct kv_arena *mark)
{
    kv_dynamo_release_tables(task);
    kv_arena_rewind(&task->work.arena, mark);
    kv_arena_deinit(&task->side);
    task->work.error = KV_DYNAMO_OK;
    task->work.looked_bytes = 0;
    task->is_again = false;
    account(&task->work);
}

static struct kv_json_writer begin_response(struct kv_buf *response)
{
    struct kv_json_writer out = {.to = response, .escapes = KV_JSON_MINIMAL};

    kv_buf_deinit(response);
    if (kv_buf_reserve(response, FIRST_BYTES)) {
        response->size = KV_CALL_HEADROOM_BYTES;
    } else {
        out.status = KV_NO_MEMORY;
    }
    kv_json_begin_object(&out, NULL);
    return out;
}

/* The job that an operation waits for may have lost its task. */
static void help_job(struct kv_dynamo_task *task)
{
    char table_name[KV_DYNAMO_NAME_BYTES_MAX + 1];

    if (task->work.error == KV_DYNAMO_IN_USE && kv_dynamo_find_job(task, table_name)) {
        kv_dynamo_run_job(task, kv_slice_str(table_name), task->deadline_ns);
        task->has_written = false;
    }
}

static void run_operation(struct kv_dynamo_task *task)
{
    const struct kv_arena mark = task->work.arena;

    for (unsigned n = 0; kv_dynamo_ok(&task->work); n++) {
        task->out = begin_response(&task->response);
        if (task->call->context->machine_version < KV_DYNAMO_MACHINE_VERSION_MIN) {
            kv_dynamo_again(task,
                            KV_DYNAMO_UNAVAILABLE,
                            "This API needs a cluster with a leader and machine version 10: see "
                            "`kvctl status`");
        } else {
            task->operation(task);
            kv_dynamo_confirm_refusal(task);
        }
        if (!task->is_again || kv_dynamo_now_ns(task) >= task->deadline_ns) {
            return;
        }
        help_job(task);
        kv_dynamo_start_over(task, &mark);
        /* After a lost write, the queue of the item does the waiting. */
        if (n > task->n_losses) {
            kv_dynamo_sleep(task,
                            1 + kv_dynamo_random(task) %
                                    (1U << kv_min_u64(n - task->n_losses, BACKOFF_DOUBLINGS)));
        }
    }
}

static void write_error(struct kv_dynamo_task *task)
{
    struct kv_dynamo_work *work = &task->work;

    /* Any other error would tell the client that nothing was done. */
    if (task->has_written) {
        work->error = KV_DYNAMO_INTERNAL;
    }
    /* These two have members that the operation has written. */
    if (work->error != KV_DYNAMO_CONDITION && work->error != KV_DYNAMO_CANCELED) {
        task->out = begin_response(&task->response);
    }
    kv_dynamo_error_write(&task->out, work->error, work->message);
    /* Amazon's model has this spelling for these two, and some SDKs take no other. */
    if (work->error == KV_DYNAMO_CANCELED || work->error == KV_DYNAMO_TOKEN_MISMATCH) {
        kv_json_put_string(&task->out, "Message", work->message);
    }
}

static void run(void *arg)
{
    struct kv_dynamo_task *task = arg;
    char table_name[KV_DYNAMO_NAME_BYTES_MAX + 1];

    kv_dynamo_proceed();
    if (task->is_gzip) {
        task->body = kv_dynamo_gunzip(&task->work, task->body);
        task->is_gzip = false;
    }
    task->request = kv_dynamo_json_parse(&task->work, task->body);
    run_operation(task);
    if (!kv_dynamo_ok(&task->work)) {
        write_error(task);
    }
    task->wish = KV_DYNAMO_RESPOND;
    kv_fiber_pause();
    /* A pinned view would show a job the past. */
    if (!task->call->pins_view && kv_dynamo_find_job(task, table_name)) {
        kv_dynamo_release_tables(task);
        empty_arena(&task->work.arena);
        kv_dynamo_run_job(task, kv_slice_str(table_name), UINT64_MAX);
    }
}

/* ---------------------------------------------------------------- beside the fiber */

static void
respond(struct kv_net_call *call, struct kv_json_writer *out, enum kv_dynamo_error error)
{
    kv_json_end_object(out);
    if (out->status == 0) {
        out->to->data[0] = (uint8_t)error;
        kv_call_answer_large(call, out->to);
    } else {
        kv_call_fail_memory(call);
    }
    kv_buf_deinit(out->to);
}

void kv_dynamo_task_wake(struct kv_net_call *call)
{
    struct kv_dynamo_task *task = *task_of(call);

    task->slice_end_ns = 0;
    kv_fiber_run(task->fiber);
    if (kv_fiber_is_paused(task->fiber) && task->wish == KV_DYNAMO_RESPOND) {
        task->has_responded = true;
        respond(call, &task->out, task->work.error);
        kv_fiber_run(task->fiber);
    }
    if (!kv_fiber_is_paused(task->fiber)) {
        kv_dynamo_task_end(call);
    } else if (task->wish == KV_DYNAMO_SUBMIT) {
        submit(call, 0, task->command);
    } else {
        kv_call_sleep(call, task->sleep_ms);
    }
}

void kv_dynamo_task_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    if (tag == 0) {
        (*task_of(call))->reply = reply;
        kv_dynamo_task_wake(call);
    }
}

void kv_dynamo_task_item(struct kv_net_call *call, uint64_t tag, const Kv__StreamItem *item)
{
    (void)tag;
    if (item->item_case == KV__STREAM_ITEM__ITEM_WATCH && item->watch->n_events > 0) {
        kv_call_rouse(call);
    }
}

/* ---------------------------------------------------------------- life */

static struct kv_dynamo_task *take_task(struct kv_dynamo_service *service)
{
    static const struct kv_fiber_ops ops = {run, pause_if_due};
    struct kv_dynamo_task *task =
        KV_DLIST_FIRST(&service->spare, struct kv_dynamo_task, spare_link);

    if (task) {
        kv_dlist_remove(&service->spare, &task->spare_link);
        service->n_spare--;
        return task;
    }
    task = calloc(1, sizeof *task);
    if (!task || kv_fiber_open(&ops, task, &task->fiber) != 0) {
        free(task);
        return NULL;
    }
    task->service = service;
    task->work.has_grown = account;
    task->work.is_strict = service->options.is_strict;
    kv_arena_init(&task->work.arena, KV_CALL_KEPT_BYTES_MAX);
    kv_arena_init(&task->side, KV_CALL_KEPT_BYTES_MAX);
    kv_buf_init(&task->response, RESPONSE_BYTES_MAX);
    kv_buf_init(&task->text, KV_VALUE_BYTES_MAX);
    return task;
}

static void free_task(struct kv_dynamo_task *task)
{
    kv_fiber_close(task->fiber);
    kv_arena_deinit(&task->work.arena);
    kv_buf_deinit(&task->text);
    free(task);
}

static void refuse_call(struct kv_net_call *call)
{
    struct kv_json_writer out;
    struct kv_buf response;

    kv_buf_init(&response, FIRST_BYTES);
    out = begin_response(&response);
    kv_dynamo_error_write(
        &out, KV_DYNAMO_THROTTLING, "The node has too many requests in progress: try again");
    respond(call, &out, KV_DYNAMO_THROTTLING);
}

void kv_dynamo_task_begin(struct kv_net_call *call,
                          struct kv_slice body,
                          void (*operation)(struct kv_dynamo_task *task))
{
    const struct kv_dynamo_origin *origin = call->api_context;
    struct kv_dynamo_service *service = origin->service;
    struct kv_dynamo_task *task =
        service->n_tasks < service->options.calls_max ? take_task(service) : NULL;

    if (!task) {
        refuse_call(call);
        return;
    }
    service->n_tasks++;
    *task_of(call) = task;
    task->call = call;
    task->operation = operation;
    memcpy(task->region, origin->region, sizeof task->region);
    task->deadline_ns = kv_dynamo_now_ns(task) + KV_DYNAMO_PATIENCE_MS * UINT64_C(1000000);
    task->id = kv_dynamo_random(task);
    task->has_written = task->has_responded = false;
    task->n_losses = 0;
    kv_dynamo_start_over(task, &task->work.arena);
    task->is_gzip = origin->is_gzip;
    task->body = kv_dynamo_copy(&task->work, body);
    kv_dynamo_task_wake(call);
}

void kv_dynamo_task_end(struct kv_net_call *call)
{
    struct kv_dynamo_task *task = *task_of(call);
    struct kv_dynamo_service *service;

    if (!task) {
        return;
    }
    *task_of(call) = NULL;
    service = task->service;
    service->n_tasks--;
    kv_dynamo_end_turn(task, KV_DYNAMO_FAILED);
    kv_dynamo_release_tables(task);
    kv_arena_deinit(&task->side);
    kv_buf_deinit(&task->response);
    kv_call_hold(call, -(int64_t)call->held_bytes);
    if (kv_fiber_is_paused(task->fiber) || service->n_spare == SPARE_TASKS_MAX) {
        free_task(task);
        return;
    }
    empty_arena(&task->work.arena);
    kv_buf_clear(&task->text);
    kv_buf_trim(&task->text, FIRST_BYTES);
    kv_dlist_prepend(&service->spare, &task->spare_link);
    service->n_spare++;
}

void kv_dynamo_tasks_trim(struct kv_dynamo_service *service)
{
    KV_DLIST_FOR_EACH_SAFE (task, &service->spare, struct kv_dynamo_task, spare_link) {
        free_task(task);
    }
    service->spare = (struct kv_dlist){0};
    service->n_spare = 0;
}
