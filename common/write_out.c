#define _GNU_SOURCE /* sync_file_range, F_SETLEASE */
#include "common/write_out.h"

#include "common/limits.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

int kv_write_out(int fd, uint64_t offset, uint64_t size)
{
    const uint64_t end = offset + size;
    int rv = 0;

    for (; offset < end && rv == 0; offset += KV_WRITE_OUT_BYTES) {
        const uint64_t left = end - offset;

        rv = sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE);
        if (rv == 0) {
            rv = sync_file_range(fd,
                                 (off_t)offset,
                                 (off_t)(left < KV_WRITE_OUT_BYTES ? left : KV_WRITE_OUT_BYTES),
                                 SYNC_FILE_RANGE_WRITE);
        }
    }
    if (rv < 0 && (errno == ENOSYS || errno == EINVAL || errno == ESPIPE)) {
        rv = fdatasync(fd);
    }
    return rv < 0 ? -errno : 0;
}

static int64_t now_ms(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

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
    const int64_t end_ms = now_ms() + KV_SHRINK_MS;
    const off_t step = (off_t)KV_SHRINK_BYTES + size / KV_SHRINK_STEPS_MAX;
    const long share_us = KV_SHRINK_MS * 1000L / 2 / (long)(size / step + 1);
    const struct timespec rest = {
        .tv_nsec = 1000 * (share_us < KV_SHRINK_REST_US ? share_us : KV_SHRINK_REST_US)};

    do {
        if (rests) {
            (void)nanosleep(&rest, NULL);
        }
        size -= step;
    } while (size > 0 && ftruncate(fd, size) == 0 && fdatasync(fd) == 0 && now_ms() < end_ms);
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
