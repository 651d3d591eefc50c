#include "raft/io/tls_keeper.h"

#include "common/format.h"
#include "common/limits.h"
#include "common/log.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <uv.h>

/* One look at the files. The crypto thread owns it while the job is out. */
struct reload {
    struct kv_crypto_job job;
    bool is_forced;
    uint64_t stamp; /* of the files when they were last read */
    bool has_read;
    struct kv_tls_context *context; /* NULL: see error */
    struct kv_error error;
};

struct kv_tls_keeper {
    struct kv_tls_keeper_options options;
    struct kv_crypto_inbox *inbox;
    uv_timer_t timer;
    struct reload reload;
    bool is_reloading;
    bool is_reload_due; /* a signal came during a reload */
    bool is_closing;
    kv_tls_judge_fn judge; /* may be NULL */
    void *judge_arg;
    atomic_uint_fast64_t generation;
    pthread_mutex_t mutex; /* guards the rest */
    struct kv_tls_context *context;
    uint64_t n_failed_reloads;
    bool has_failed;
};

static void log_context(struct kv_tls_keeper *keeper, const char *event)
{
    char date[KV_TLS_TIME_TEXT_BYTES];

    KV_LOG(INFO,
           "tls",
           event,
           "for=%s expires=%s",
           keeper->options.name,
           kv_tls_time_text(kv_tls_context_info(keeper->context)->expires_at_ms, date));
}

/* ---------------------------------------------------------------- reloading */

static void run_reload(struct kv_crypto_job *job)
{
    struct kv_tls_keeper *keeper = job->arg;
    struct reload *reload = &keeper->reload;
    /* Taken before the files are read, so that a write in between is noticed next time. */
    const uint64_t stamp = kv_tls_files_stamp(&keeper->options.files);

    reload->has_read = reload->is_forced || stamp != reload->stamp;
    reload->stamp = stamp;
    if (reload->has_read &&
        kv_tls_context_open(&keeper->options.files, &reload->context, &reload->error) != 0) {
        reload->context = NULL;
    }
}

static void start_reload(struct kv_tls_keeper *keeper, bool is_forced)
{
    keeper->is_reloading = true;
    keeper->reload.is_forced = is_forced;
    kv_crypto_submit(keeper->inbox, &keeper->reload.job, KV_CRYPTO_PEER);
}

static void install(struct kv_tls_keeper *keeper, struct kv_tls_context *context)
{
    struct kv_tls_context *old = keeper->context;

    pthread_mutex_lock(&keeper->mutex);
    keeper->context = context;
    keeper->has_failed = false;
    atomic_fetch_add(&keeper->generation, 1);
    pthread_mutex_unlock(&keeper->mutex);
    kv_tls_context_release(old);
    if (keeper->options.changed) {
        keeper->options.changed(keeper->options.arg);
    }
    log_context(keeper, "reloaded");
}

static void note_failure(struct kv_tls_keeper *keeper)
{
    pthread_mutex_lock(&keeper->mutex);
    keeper->n_failed_reloads++;
    keeper->has_failed = true;
    pthread_mutex_unlock(&keeper->mutex);
    KV_LOG(ERROR,
           "tls",
           "reload_failed",
           "for=%s error=\"%s\"",
           keeper->options.name,
           keeper->reload.error.message);
}

static int check_own(const struct kv_tls_keeper *keeper,
                     const struct kv_tls_context *context,
                     struct kv_error *ret_error)
{
    const struct kv_tls_peer *own = NULL;
    const int status = kv_tls_peer_of_context(context, &own, ret_error);

    return status == 0 && keeper->judge ? keeper->judge(keeper->judge_arg, own, ret_error) : status;
}

/* Tells whether new files would get the node's certificate refused. If the present ones fail the
 * same check, it says nothing: the other nodes may have other CAs, or other addresses for this one.
 */
static bool would_lock_out(struct kv_tls_keeper *keeper, const struct kv_tls_context *context)
{
    struct kv_error fault;

    if (check_own(keeper, keeper->context, &fault) != 0 ||
        check_own(keeper, context, &fault) == 0) {
        return false;
    }
    kv_error_set(&keeper->reload.error,
                 KV_INVALID,
                 "with these files %s would refuse this node: %.440s",
                 keeper->options.name,
                 fault.message);
    return true;
}

static void on_reloaded(struct kv_crypto_job *job)
{
    struct kv_tls_keeper *keeper = job->arg;
    struct kv_tls_context *context = keeper->reload.context;

    keeper->reload.context = NULL;
    keeper->is_reloading = false;
    if (keeper->is_closing) {
        kv_tls_context_release(context);
        return;
    }
    if (context && !would_lock_out(keeper, context)) {
        install(keeper, context);
    } else if (keeper->reload.has_read) {
        kv_tls_context_release(context);
        note_failure(keeper);
    }
    if (keeper->is_reload_due) {
        keeper->is_reload_due = false;
        start_reload(keeper, true);
    }
}

static void on_timer(uv_timer_t *timer)
{
    struct kv_tls_keeper *keeper = timer->data;

    /* Files that have failed may be good without a change: a certificate becomes valid. */
    if (!keeper->is_reloading) {
        start_reload(keeper, keeper->has_failed);
    }
}

void kv_tls_keeper_reload(struct kv_tls_keeper *keeper)
{
    if (keeper && keeper->is_reloading) {
        keeper->is_reload_due = true;
    } else if (keeper) {
        start_reload(keeper, true);
    }
}

void kv_tls_keeper_set_judge(struct kv_tls_keeper *keeper, kv_tls_judge_fn judge, void *arg)
{
    keeper->judge = judge;
    keeper->judge_arg = arg;
}

/* ---------------------------------------------------------------- life */

int kv_tls_keeper_open(const struct kv_tls_keeper_options *options,
                       struct kv_tls_keeper **ret_keeper,
                       struct kv_error *ret_error)
{
    const unsigned check_ms = options->check_ms ? options->check_ms : KV_TLS_FILES_CHECK_MS;
    struct kv_tls_keeper *keeper = calloc(1, sizeof *keeper);
    int status;

    if (!keeper) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "no memory to set up TLS");
    }
    keeper->options = *options;
    keeper->reload.job =
        (struct kv_crypto_job){.run = run_reload, .done = on_reloaded, .arg = keeper};
    keeper->reload.stamp = kv_tls_files_stamp(&options->files);
    status = kv_tls_context_open(&options->files, &keeper->context, ret_error);
    if (status == 0 && kv_crypto_inbox_open(options->pool, options->loop, &keeper->inbox) != 0) {
        status = kv_error_set(ret_error, KV_NO_MEMORY, "no memory or descriptor to set up TLS");
    }
    if (status != 0) {
        kv_tls_context_release(keeper->context);
        free(keeper);
        return status;
    }
    atomic_init(&keeper->generation, 1);
    pthread_mutex_init(&keeper->mutex, NULL);
    uv_timer_init(options->loop, &keeper->timer);
    keeper->timer.data = keeper;
    uv_timer_start(&keeper->timer, on_timer, check_ms, check_ms);
    log_context(keeper, "loaded");
    *ret_keeper = keeper;
    return 0;
}

static void on_closed(uv_handle_t *handle)
{
    struct kv_tls_keeper *keeper = handle->data;

    kv_tls_context_release(keeper->context);
    pthread_mutex_destroy(&keeper->mutex);
    free(keeper);
}

void kv_tls_keeper_close(struct kv_tls_keeper *keeper)
{
    if (keeper) {
        keeper->is_closing = true;
        kv_crypto_inbox_close(keeper->inbox);
        uv_close((uv_handle_t *)&keeper->timer, on_closed);
    }
}

/* ---------------------------------------------------------------- for any thread */

struct kv_tls_context *kv_tls_keeper_get(struct kv_tls_keeper *keeper, uint64_t *ret_generation)
{
    struct kv_tls_context *context;

    pthread_mutex_lock(&keeper->mutex);
    context = kv_tls_context_hold(keeper->context);
    if (ret_generation) {
        *ret_generation = atomic_load(&keeper->generation);
    }
    pthread_mutex_unlock(&keeper->mutex);
    return context;
}

uint64_t kv_tls_keeper_generation(const struct kv_tls_keeper *keeper)
{
    return atomic_load(&keeper->generation);
}

void kv_tls_keeper_status(struct kv_tls_keeper *keeper, struct kv_tls_keeper_status *ret_status)
{
    pthread_mutex_lock(&keeper->mutex);
    *ret_status = (struct kv_tls_keeper_status){
        .name = keeper->options.name,
        .info = *kv_tls_context_info(keeper->context),
        .n_reloads = atomic_load(&keeper->generation) - 1,
        .n_failed_reloads = keeper->n_failed_reloads,
        .has_failed = keeper->has_failed,
    };
    pthread_mutex_unlock(&keeper->mutex);
}

void kv_tls_keeper_warn(struct kv_tls_keeper *keeper,
                        int64_t now_ms,
                        void (*fn)(void *arg, const char *warning),
                        void *arg)
{
    struct kv_tls_keeper_status status;
    const struct kv_tls_context_info *info = &status.info;
    char date[KV_TLS_TIME_TEXT_BYTES];
    char text[KV_ERROR_MESSAGE_SIZE];

    kv_tls_keeper_status(keeper, &status);
    if (info->expires_at_ms != 0 && info->expires_at_ms - now_ms <= info->lifetime_ms / 3) {
        kv_format(text,
                  sizeof text,
                  "%sthe certificate for %s %s at %s: renew it",
                  info->is_expiry_of_ca ? "a CA of " : "",
                  status.name,
                  info->expires_at_ms > now_ms ? "expires" : "expired",
                  kv_tls_time_text(info->expires_at_ms, date));
        fn(arg, text);
    }
    if (info->crl_expires_at_ms != 0 && info->crl_expires_at_ms <= now_ms) {
        kv_format(text,
                  sizeof text,
                  "the CRL for %s expired at %s, so later revocations are unknown: renew it",
                  status.name,
                  kv_tls_time_text(info->crl_expires_at_ms, date));
        fn(arg, text);
    }
    if (status.has_failed) {
        kv_format(text,
                  sizeof text,
                  "the TLS files for %s were not reloaded, and the old ones stay in use: see "
                  "reload_failed in the log",
                  status.name);
        fn(arg, text);
    }
}
