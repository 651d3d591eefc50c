#include "server/net/usage/audit_log.h"

#include "common/log.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include <uv.h>

enum {
    BATCH_BYTES = 64 * 1024,
    /* After a write the writer gathers lines for so long, and no line has to wake it. */
    GATHER_MS = 5,
    /* After a failed write. */
    RETRY_MS = 100,
};

_Static_assert(KV_AUDIT_LINE_BYTES_MAX <= PIPE_BUF, "a pipe takes a line in one piece");

struct kv_audit_log {
    const char *path;
    uv_thread_t thread;
    uv_mutex_t lock; /* of the next five; never held during a call of the file system */
    struct kv_audit_queue *queue;
    bool is_asleep; /* a new line must wake the writer */
    bool is_reopen_due;
    bool is_closing;
    bool has_ended;
    uv_cond_t wake, ended;
    /* The writer's. */
    int fd; /* -1: a FIFO without a reader */
    bool is_regular;
    bool has_half_line; /* the file ends within a line that is not in the batch */
    bool has_failed;    /* the log has said so */
    size_t size, written;
    char batch[BATCH_BYTES];
};

static struct kv_audit_time time_now(void)
{
    struct timespec wall;

    (void)clock_gettime(CLOCK_REALTIME, &wall);
    return (struct kv_audit_time){uv_hrtime() / 1000000,
                                  (int64_t)wall.tv_sec * 1000 + wall.tv_nsec / 1000000};
}

/* ---------------------------------------------------------------- the file */

/* A full disk or a crash may have cut the last line. */
static bool ends_within_line(const char *path, off_t size)
{
    const int fd = size > 0 ? open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK) : -1;
    char last = '\n';

    if (fd >= 0) {
        (void)!pread(fd, &last, 1, size - 1);
        close(fd);
    }
    return last != '\n';
}

/* Returns 0 or an errno. A line that was written in part is written again as a whole. */
static int open_file(struct kv_audit_log *log)
{
    const int fd =
        open(log->path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NONBLOCK | O_NOCTTY, 0600);
    struct stat facts;

    if (fd < 0) {
        return errno;
    }
    if (log->fd >= 0) {
        close(log->fd);
    }
    log->fd = fd;
    log->is_regular = fstat(fd, &facts) == 0 && S_ISREG(facts.st_mode);
    log->has_half_line = log->is_regular && ends_within_line(log->path, facts.st_size);
    while (log->written > 0 && log->batch[log->written - 1] != '\n') {
        log->written--;
    }
    return 0;
}

static bool is_fifo(const char *path)
{
    struct stat facts;

    return stat(path, &facts) == 0 && S_ISFIFO(facts.st_mode);
}

static void reopen(struct kv_audit_log *log)
{
    const int error = open_file(log);

    if (error != 0) {
        KV_LOG(ERROR,
               "kvd",
               "audit_log_not_reopened",
               "file=\"%s\" error=\"%s\"",
               log->path,
               strerror(error));
    }
}

/* Returns 0 or an errno. */
static int write_some(struct kv_audit_log *log)
{
    const int error = log->fd < 0 ? open_file(log) : 0;
    ssize_t n;

    if (error != 0) {
        return error;
    }
    if (log->has_half_line && write(log->fd, "\n", 1) < 0) {
        return errno;
    }
    log->has_half_line = false;
    n = write(log->fd, log->batch + log->written, log->size - log->written);
    if (n < 0) {
        return errno;
    }
    log->written += (size_t)n;
    return 0;
}

/* Returns false when the file has failed. The batch stays for the next try. */
static bool write_batch(struct kv_audit_log *log)
{
    const int error = write_some(log);

    if (error == EAGAIN || error == EINTR) {
        (void)poll(&(struct pollfd){.fd = log->fd, .events = POLLOUT}, 1, RETRY_MS);
        return true;
    }
    if (error != 0 && !log->has_failed) {
        KV_LOG(ERROR,
               "kvd",
               "audit_log_not_written",
               "file=\"%s\" error=\"%s\"",
               log->path,
               strerror(error));
    } else if (error == 0 && log->has_failed) {
        KV_LOG(INFO, "kvd", "audit_log_written_again", "file=\"%s\"", log->path);
    }
    log->has_failed = error != 0;
    return error == 0;
}

/* ---------------------------------------------------------------- the writer */

static void sleep_ms(struct kv_audit_log *log, uint64_t ms)
{
    (void)uv_cond_timedwait(&log->wake, &log->lock, ms * 1000000);
}

/* Writes to the file without the lock. Returns false when the file has failed. */
static bool use_file(struct kv_audit_log *log)
{
    const bool is_reopen_due = log->is_reopen_due;
    bool is_written = true;

    log->is_reopen_due = false;
    uv_mutex_unlock(&log->lock);
    if (is_reopen_due) {
        reopen(log);
    }
    if (log->written < log->size) {
        is_written = write_batch(log);
    }
    uv_mutex_lock(&log->lock);
    return is_written;
}

/* One step, with the lock. Returns false at the end. */
static bool step(struct kv_audit_log *log, bool *has_written)
{
    const struct kv_audit_time now = time_now();
    const uint64_t due_ms = kv_audit_queue_tick(log->queue, now, log->is_closing);

    if (log->written == log->size) {
        /* Other writers share standard error, and a pipe may mix larger writes with theirs. */
        log->size =
            kv_audit_queue_take(log->queue, log->batch, log->is_regular ? BATCH_BYTES : PIPE_BUF);
        log->written = 0;
    }
    if (log->size > 0 || log->is_reopen_due) {
        *has_written = true;
        if (use_file(log)) {
            return true;
        }
        if (log->is_closing) {
            return false;
        }
        sleep_ms(log, RETRY_MS);
    } else if (log->is_closing) {
        return false;
    } else if (*has_written) {
        *has_written = false;
        sleep_ms(log, GATHER_MS);
    } else {
        log->is_asleep = true;
        if (due_ms == UINT64_MAX) {
            uv_cond_wait(&log->wake, &log->lock);
        } else {
            sleep_ms(log, due_ms - now.steady_ms);
        }
        log->is_asleep = false;
        *has_written = true;
    }
    return true;
}

static void run(void *arg)
{
    struct kv_audit_log *log = arg;
    bool has_written = false;

    uv_mutex_lock(&log->lock);
    while (step(log, &has_written)) {
    }
    uv_mutex_unlock(&log->lock);
    if (log->is_regular) {
        (void)fdatasync(log->fd);
    }
    uv_mutex_lock(&log->lock);
    log->has_ended = true;
    uv_cond_signal(&log->ended);
    uv_mutex_unlock(&log->lock);
}

/* ---------------------------------------------------------------- other threads */

void kv_audit_log_add(struct kv_audit_log *log, const struct kv_audit_entry *entry)
{
    uv_mutex_lock(&log->lock);
    kv_audit_queue_add(log->queue, entry, time_now());
    if (log->is_asleep) {
        log->is_asleep = false;
        uv_cond_signal(&log->wake);
    }
    uv_mutex_unlock(&log->lock);
}

void kv_audit_log_reopen(struct kv_audit_log *log)
{
    if (log && kv_audit_log_has_file(log)) {
        uv_mutex_lock(&log->lock);
        log->is_reopen_due = true;
        uv_cond_signal(&log->wake);
        uv_mutex_unlock(&log->lock);
    }
}

bool kv_audit_log_has_file(const struct kv_audit_log *log)
{
    return log->path[0] != '\0';
}

uint64_t kv_audit_log_lost(struct kv_audit_log *log)
{
    uint64_t lost;

    uv_mutex_lock(&log->lock);
    lost = kv_audit_queue_lost(log->queue);
    uv_mutex_unlock(&log->lock);
    return lost;
}

static void free_log(struct kv_audit_log *log)
{
    if (kv_audit_log_has_file(log) && log->fd >= 0) {
        close(log->fd);
    }
    uv_cond_destroy(&log->ended);
    uv_cond_destroy(&log->wake);
    uv_mutex_destroy(&log->lock);
    kv_audit_queue_free(log->queue);
    free(log);
}

int kv_audit_log_open(const char *path, struct kv_audit_log **ret_log, struct kv_error *ret_error)
{
    struct kv_audit_log *log = calloc(1, sizeof *log);
    int error;

    if (!log) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "no memory for the audit log");
    }
    log->path = path;
    log->fd = path[0] ? -1 : STDERR_FILENO;
    uv_mutex_init(&log->lock);
    uv_cond_init(&log->wake);
    uv_cond_init(&log->ended);
    error = path[0] ? open_file(log) : 0;
    /* The reader of a FIFO may start later. */
    if (error != 0 && !(error == ENXIO && is_fifo(path))) {
        free_log(log);
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "cannot open audit-log %.300s: %s. Its directory must exist, and user "
                            "%ld must be able to write there",
                            path,
                            strerror(error),
                            (long)getuid());
    }
    log->queue = kv_audit_queue_new(KV_AUDIT_RING_BYTES);
    if (!log->queue || uv_thread_create(&log->thread, run, log) != 0) {
        free_log(log);
        return kv_error_set(ret_error, KV_NO_MEMORY, "no memory or thread for the audit log");
    }
    *ret_log = log;
    return 0;
}

void kv_audit_log_close(struct kv_audit_log *log)
{
    const uint64_t until_ns = uv_hrtime() + KV_AUDIT_CLOSE_MS * UINT64_C(1000000);
    bool has_ended;

    if (!log) {
        return;
    }
    uv_mutex_lock(&log->lock);
    log->is_closing = true;
    uv_cond_signal(&log->wake);
    for (uint64_t now_ns = uv_hrtime(); !log->has_ended && now_ns < until_ns;
         now_ns = uv_hrtime()) {
        (void)uv_cond_timedwait(&log->ended, &log->lock, until_ns - now_ns);
    }
    has_ended = log->has_ended;
    uv_mutex_unlock(&log->lock);
    if ((!has_ended || log->written < log->size) && kv_audit_log_has_file(log)) {
        KV_LOG(ERROR, "kvd", "audit_log_incomplete", "file=\"%s\"", log->path);
    }
    if (has_ended) {
        uv_thread_join(&log->thread);
        free_log(log);
    } else {
        /* The writer waits for its file. It keeps the memory until the process ends. */
        pthread_detach(log->thread);
    }
}
