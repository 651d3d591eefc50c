#define _GNU_SOURCE /* sync_file_range, F_SETLEASE */
#include "common/write_out.h"

#include "common/math/min_max.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

static uint64_t now_ns(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

/* ---------------------------------------------------------------- the window */

/* The window settles where a step queues for this part of its time in a probe. */
static const double queue_shares[] = {
    [KV_IO_LOG_UNKNOWN] = 1, [KV_IO_LOG_BUSY] = 0.25, [KV_IO_LOG_IDLE] = 2};
/* Far less than the time after which a disk counts as stalled. */
static const double queue_ns_max = 100e6;

enum {
    /* Between two probes. A round is as many steps as the window has; a probe takes about six. */
    PROBE_ROUNDS = 128,
    /* So many steps in a row without a wait show that the caller is slower than the disk. */
    UNAWAITED_MAX = 4,
};

static double clamp(double value, double least, double most)
{
    return value < least ? least : value > most ? most : value;
}

unsigned kv_io_window_steps(const struct kv_io_window *window)
{
    return KV_IO_STEPS_MIN + (window->base_ns > 0 ? (unsigned)window->extra_steps : 0);
}

/* Ends the probe when it has enough times. A step that was not awaited had ended earlier, so its
 * time is not known. The probe of a slow caller never ends: it needs no larger window. */
static void probe(struct kv_io_window *window, uint64_t took_ns, uint64_t waited_ns)
{
    struct kv_io_probe *probe = &window->probe;
    unsigned at = probe->n_times;

    if (probe->n_earlier > 0) {
        probe->n_earlier--;
        return;
    }
    if (waited_ns <= took_ns / 8) {
        probe->n_times = ++probe->n_unawaited < UNAWAITED_MAX ? probe->n_times : 0;
        return;
    }
    for (; at > 0 && probe->times_ns[at - 1] > took_ns; at--) {
        probe->times_ns[at] = probe->times_ns[at - 1];
    }
    probe->times_ns[at] = took_ns;
    probe->n_unawaited = 0;
    if (++probe->n_times == KV_IO_PROBE_TIMES) {
        window->base_ns = probe->times_ns[KV_IO_PROBE_TIMES / 2];
    }
}

void kv_io_window_adapt(struct kv_io_window *window, uint64_t took_ns, uint64_t waited_ns)
{
    const unsigned n_steps = kv_io_window_steps(window);
    const double base_ns = (double)window->base_ns;
    const double target_ns = base_ns + clamp(queue_shares[window->log] * base_ns, 0, queue_ns_max);
    double extra;

    if (window->base_ns == 0) {
        probe(window, took_ns, waited_ns);
        return;
    }
    /* In one round the window shrinks by half at most, and grows less the nearer the target is. */
    extra =
        window->extra_steps + clamp(1 - (double)took_ns / target_ns, -0.5, 1 - base_ns / target_ns);
    window->extra_steps = clamp(extra, 0, KV_IO_STEPS_MAX - KV_IO_STEPS_MIN);
    /* A disk that has become slower leaves the least window too slow. One that has become faster
     * shows nothing, since the window's own queue takes the time. */
    if (extra < 0 || ++window->n_unprobed >= PROBE_ROUNDS * n_steps) {
        window->probe = (struct kv_io_probe){.n_earlier = n_steps};
        window->base_ns = window->n_unprobed = 0;
    }
}

static bool has_room(const struct kv_io_window *window, unsigned n_steps)
{
    return window->next - window->first + n_steps <= kv_io_window_steps(window);
}

/* Returns the step's offset. */
static off_t begin_step(struct kv_io_window *window)
{
    window->started_ns[window->next % KV_IO_STEPS_MAX] = now_ns();
    return (off_t)(window->next++ * KV_IO_STEP_BYTES);
}

/* The caller has waited for the oldest step since `asked_ns`. */
static void end_step(struct kv_io_window *window, uint64_t asked_ns)
{
    const uint64_t started_ns = window->started_ns[window->first++ % KV_IO_STEPS_MAX];
    const uint64_t ended_ns = now_ns();

    kv_io_window_adapt(window, ended_ns - started_ns, ended_ns - asked_ns + window->throttled_ns);
}

/* Half of the window goes in one call, so that Linux makes few and large requests of it. Beside
 * reads from a slow disk, its writeback throttling allows only one request at a time. */
static unsigned batch_steps(const struct kv_io_window *window)
{
    return (kv_io_window_steps(window) + 1) / 2;
}

static int write_batch(struct kv_io_window *window, int fd)
{
    const off_t offset = (off_t)(window->next * KV_IO_STEP_BYTES);
    unsigned n = batch_steps(window);
    uint64_t sent_ns;

    while (!has_room(window, n)) {
        const off_t oldest = (off_t)(window->first * KV_IO_STEP_BYTES);
        const uint64_t asked_ns = now_ns();

        if (sync_file_range(fd, oldest, KV_IO_STEP_BYTES, SYNC_FILE_RANGE_WAIT_BEFORE) != 0) {
            return -errno;
        }
        end_step(window, asked_ns);
        n = (unsigned)kv_min_u64(n, batch_steps(window));
    }
    sent_ns = now_ns();
    for (unsigned i = 0; i < n; i++) {
        (void)begin_step(window);
    }
    if (sync_file_range(fd, offset, n * KV_IO_STEP_BYTES, SYNC_FILE_RANGE_WRITE) != 0) {
        return -errno;
    }
    window->throttled_ns = now_ns() - sent_ns;
    return 0;
}

int kv_write_out(struct kv_io_window *window, int fd, uint64_t offset, uint64_t size)
{
    const uint64_t end = offset + size;
    int status = 0;

    if (offset != window->written_end) {
        window->first = window->next = offset / KV_IO_STEP_BYTES;
    }
    window->written_end = end;
    while (status == 0 && window->next + batch_steps(window) <= end / KV_IO_STEP_BYTES) {
        status = write_batch(window, fd);
    }
    if (status == -ENOSYS || status == -EINVAL || status == -ESPIPE) {
        window->first = window->next = end / KV_IO_STEP_BYTES;
        status = offset / KV_MIB == end / KV_MIB || fdatasync(fd) == 0 ? 0 : -errno;
    }
    return status;
}

static int64_t
read_by_kernel(struct kv_io_window *window, int fd, void *data, size_t size, uint64_t offset)
{
    enum { SAMPLE_BYTES = 2 * KV_MIB, SLOW_NS_PER_BYTE = 10 };
    const uint64_t began_ns = now_ns();
    const ssize_t got = pread(fd, data, kv_min_size(size, SAMPLE_BYTES), (off_t)offset);

    if (got > 0) {
        window->kernel_bytes += (uint64_t)got;
        window->kernel_ns += now_ns() - began_ns;
        window->uses_kernel = window->kernel_bytes < SAMPLE_BYTES ||
                              window->kernel_ns < SLOW_NS_PER_BYTE * window->kernel_bytes;
    }
    return got;
}

int64_t kv_read_step(struct kv_io_window *window, int fd, void *data, size_t size, uint64_t offset)
{
    const uint64_t step = offset / KV_IO_STEP_BYTES;
    uint64_t asked_ns;
    ssize_t got;

    if (window->uses_kernel) {
        return read_by_kernel(window, fd, data, size, offset);
    }
    if (step != window->first && step + 1 != window->first) {
        window->first = window->next = step;
    }
    while (has_room(window, 1)) {
        (void)posix_fadvise(fd, begin_step(window), KV_IO_STEP_BYTES, POSIX_FADV_WILLNEED);
    }
    asked_ns = now_ns();
    got = pread(fd, data, kv_io_step_bytes(offset, size), (off_t)offset);
    if (got > 0 && step == window->first) {
        end_step(window, asked_ns);
    }
    return got;
}

/* ---------------------------------------------------------------- names */

int kv_sync_directory(int parent, const char *path, bool *ret_is_unsupported)
{
    const int fd = openat(parent, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int status;

    if (fd < 0) {
        return -errno;
    }
    status = fsync(fd) == 0 ? 0 : -errno;
    (void)close(fd);
    if (status != -EINVAL && status != -EOPNOTSUPP && status != -ENOSYS) {
        return status;
    }
    if (ret_is_unsupported) {
        *ret_is_unsupported = true;
    }
    return 0;
}

/* Only the sole user of a file gets a write lease. */
static bool is_only_user(int fd)
{
    return fcntl(fd, F_SETLEASE, F_WRLCK) == 0 && fcntl(fd, F_SETLEASE, F_UNLCK) == 0;
}

static int sync_parent(int directory, const char *path)
{
    char copy[PATH_MAX];

    (void)snprintf(copy, sizeof copy, "%s", path);
    return kv_sync_directory(directory, dirname(copy), NULL);
}

/* A journal frees blocks at its commit, hence the syncs. Closing the file frees the rest. */
static void shrink(int fd, off_t size, bool rests)
{
    const uint64_t end_ns = now_ns() + KV_SHRINK_MS * UINT64_C(1000000);
    const off_t least_step = (off_t)KV_SHRINK_BYTES + size / KV_SHRINK_STEPS_MAX;
    const long share_us = KV_SHRINK_MS * 1000L / 2 / (long)(size / least_step + 1);
    const struct timespec rest = {
        .tv_nsec = 1000 * (share_us < KV_SHRINK_REST_US ? share_us : KV_SHRINK_REST_US)};
    uint64_t fastest_ns = UINT64_MAX;

    for (off_t step = least_step;;) {
        uint64_t began_ns;

        if (rests) {
            (void)nanosleep(&rest, NULL);
        }
        size -= step;
        began_ns = now_ns();
        if (size <= 0 || began_ns >= end_ns || ftruncate(fd, size) != 0 || fdatasync(fd) != 0) {
            return;
        }
        /* Freeing KV_SHRINK_BYTES takes about 1 ms, and may add half to the latency of a sync. */
        fastest_ns = kv_min_u64(fastest_ns, now_ns() - began_ns);
        step = (off_t)kv_max_u64((uint64_t)least_step, fastest_ns / 2000000 * KV_SHRINK_BYTES);
    }
}

static int unlink_in_steps(int directory, const char *path, bool rests)
{
    const int fd = openat(directory, path, O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    int status = unlinkat(directory, path, 0) == 0 ? 0 : -errno;
    struct stat file;

    if (fd < 0) {
        return status;
    }
    if (status == 0 && fstat(fd, &file) == 0 && file.st_nlink == 0 &&
        file.st_size > (off_t)KV_SHRINK_BYTES && is_only_user(fd)) {
        /* After a loss of power the name must not return with a part of the file. */
        status = sync_parent(directory, path);
        if (status == 0) {
            shrink(fd, file.st_size, rests);
        }
    }
    (void)close(fd);
    return status;
}

int kv_unlink_in_steps(int directory, const char *path)
{
    return unlink_in_steps(directory, path, false);
}

int kv_unlink_slowly(int directory, const char *path)
{
    return unlink_in_steps(directory, path, true);
}
