/* A large request is decoded on a fiber, a slice in each turn of the thread. Only one request of a
 * thread pauses at a time, because each can take KV_DECODED_BYTES_MAX. */
#include "common/assert.h"
#include "common/budget.h"
#include "common/fiber.h"
#include "server/api/native/frames.h"

#include <stdlib.h>

struct kv_large_request {
    struct kv_net_thread *thread;
    struct kv_fiber *fiber;
    uint64_t pause_ns;
    struct kv_frames_conn *frames; /* NULL: the connection has ended */
    struct kv_net_batch *batch;    /* its memory */
    struct kv_frame frame;         /* lies in `input`, or is borrowed until the first pause */
    void *input;                   /* the connection's former buffer, or NULL */
    bool has_lz4;
    size_t charged_bytes; /* during a pause */
    struct kv_decoded_request decoded;
    struct kv_error error;
};

/* ---------------------------------------------------------------- on the fiber */

static void pause_if_due(void *arg)
{
    const struct kv_large_request *large = arg;

    if (!kv_fiber_is_abandoned() && large->thread->server->options.now_ns() >= large->pause_ns) {
        kv_fiber_pause();
    }
    (void)kv_fiber_allow(KV_APPLY_STEPS);
}

static void decode(void *arg)
{
    struct kv_large_request *large = arg;
    struct kv_slice body;
    uint8_t *raw;
    int status;

    (void)kv_fiber_allow(KV_APPLY_STEPS);
    status = kv_decode_body(&large->frame, large->has_lz4, &body, &raw, &large->error);
    if (status == 0) {
        status = kv_decode_request(&large->batch->arena,
                                   body,
                                   &kv_net_thread_status(large->thread)->settings,
                                   &large->decoded,
                                   &large->error);
    }
    large->error.status = status;
    /* They may have a secret. */
    kv_crypto_cleanse(raw, raw ? body.size : 0);
    free(raw);
    if (large->input) {
        kv_crypto_cleanse((void *)(uintptr_t)large->frame.body.data, large->frame.body.size);
        free(large->input);
    }
}

/* ---------------------------------------------------------------- beside it */

static struct kv_native_thread *native_of(const struct kv_net_thread *thread)
{
    return kv_api_thread_state(thread, &kv_api_native);
}

static bool is_paused(const struct kv_large_request *large)
{
    return large && kv_fiber_is_paused(large->fiber);
}

static void charge(struct kv_large_request *large)
{
    const size_t bytes =
        is_paused(large) ? large->batch->arena.used_bytes + kv_frame_raw_size(&large->frame) : 0;

    kv_budget_charge(KV_BUDGET_REQUESTS, (int64_t)(bytes - large->charged_bytes));
    large->charged_bytes = bytes;
}

static void run_slice(struct kv_large_request *large)
{
    large->pause_ns = large->thread->server->options.now_ns() + KV_NET_SLICE_NS;
    kv_fiber_run(large->fiber);
    charge(large);
    if (is_paused(large)) {
        kv_wakeup_send(&large->thread->wake);
    }
}

/* Passes the request on, if its client is still there. Returns as kv_frames_request(). */
static int finish(struct kv_large_request *large)
{
    struct kv_decoded_request *decoded = &large->decoded;
    int status = large->error.status;

    if (status == 0 && !large->frames) {
        kv_crypto_cleanse((void *)(uintptr_t)decoded->bytes.data, decoded->bytes.size);
    } else if (status == 0 && decoded->status == 0 && decoded->cls == KV_COMMAND_SUBSCRIBE) {
        /* Its request must lie in the batch that carries it to the core. */
        status = kv_frames_request(large->frames, decoded->bytes, &large->error);
    } else if (status == 0) {
        status = kv_frames_decoded(large->frames, large->batch, decoded, &large->error);
    }
    kv_net_batch_recycle(large->batch);
    large->frames = NULL;
    return status;
}

/* NULL: no memory. */
static struct kv_large_request *large_of(struct kv_net_thread *thread)
{
    static const struct kv_fiber_ops ops = {decode, pause_if_due};
    struct kv_large_request *large = native_of(thread)->large;

    if (!large) {
        large = calloc(1, sizeof *large);
        if (!large || kv_fiber_open(&ops, large, &large->fiber) != 0) {
            free(large);
            return NULL;
        }
        large->thread = thread;
        native_of(thread)->large = large;
    }
    return large;
}

bool kv_frames_large_waits(const struct kv_conn *conn, const struct kv_frame *frame)
{
    return is_paused(native_of(conn->thread)->large) &&
           kv_frame_raw_size(frame) > KV_FRAMES_QUICK_BYTES_MAX;
}

/* Takes input, which may be NULL. */
static int begin(struct kv_frames_conn *frames,
                 const struct kv_frame *frame,
                 void *input,
                 struct kv_error *ret_error)
{
    struct kv_large_request *large = large_of(frames->conn.thread);
    struct kv_net_batch *batch = large ? kv_net_batch_new(frames->conn.thread) : NULL;
    int status;

    if (!batch) {
        free(input);
        return kv_error_set(ret_error, KV_BUSY, "the server has no memory for a request");
    }
    KV_ASSERT(!is_paused(large));
    large->frames = frames;
    large->batch = batch;
    large->frame = *frame;
    large->input = input;
    large->has_lz4 = frames->lz4;
    run_slice(large);
    if (is_paused(large)) {
        /* Whether a borrowed frame has a secret is not known yet. */
        frames->has_secret = !input;
        frames->conn.is_busy = true;
        return 0;
    }
    status = finish(large);
    frames->has_secret = frames->has_secret && !input;
    if (status != 0) {
        *ret_error = large->error;
    }
    return status;
}

int kv_frames_large_request(struct kv_frames_conn *frames,
                            struct kv_slice body,
                            struct kv_error *ret_error)
{
    return begin(frames, &(struct kv_frame){.body = body}, NULL, ret_error);
}

int kv_frames_large_frame(struct kv_frames_conn *frames,
                          const struct kv_frame *frame,
                          struct kv_slice *rest,
                          struct kv_error *ret_error)
{
    void *input = kv_conn_take_input(&frames->conn, rest);

    return input ? begin(frames, frame, input, ret_error)
                 : kv_error_set(ret_error, KV_BUSY, "the server has no memory for a request");
}

void kv_frames_large_turn(struct kv_net_thread *thread)
{
    struct kv_large_request *large = native_of(thread)->large;
    struct kv_frames_conn *frames;

    if (!is_paused(large)) {
        return;
    }
    run_slice(large);
    if (is_paused(large)) {
        return;
    }
    frames = large->frames;
    thread->now_ns = thread->server->options.now_ns();
    kv_login_refresh(thread);
    large->error.status = finish(large);
    if (frames) {
        frames->has_secret = frames->conn.is_busy = false;
        /* The large frames of others go before its next one. */
        kv_conn_yield(&frames->conn);
        if (large->error.status != 0) {
            kv_conn_refuse(&frames->conn, &large->error);
        }
    }
}

void kv_frames_large_end(struct kv_frames_conn *frames)
{
    struct kv_large_request *large = native_of(frames->conn.thread)->large;

    if (large && large->frames == frames) {
        large->frames = NULL;
        frames->conn.is_busy = false;
    }
}

void kv_frames_large_free(struct kv_server *server)
{
    for (unsigned i = 0; i < server->n_threads; i++) {
        struct kv_large_request *large = native_of(&server->threads[i])->large;

        if (is_paused(large)) {
            kv_fiber_abandon(large->fiber);
            run_slice(large);
            kv_net_batch_release(large->batch);
        }
        if (large) {
            kv_fiber_close(large->fiber);
            free(large);
        }
    }
}
