/* Large files on a disk that others wait for. */
#ifndef KV_COMMON_WRITE_OUT_H
#define KV_COMMON_WRITE_OUT_H

#include "common/limits.h"
#include "common/status.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { KV_IO_PROBE_TIMES = 5 };

/* What the owner of a window knows of logs on the same disk. */
enum kv_io_log { KV_IO_LOG_UNKNOWN, KV_IO_LOG_BUSY, KV_IO_LOG_IDLE };

/* Measures how long a step takes in the least window, which has no queue of its own. */
struct kv_io_probe {
    uint64_t times_ns[KV_IO_PROBE_TIMES]; /* sorted */
    unsigned n_times;
    unsigned n_earlier;   /* steps of the larger window that are still in progress */
    unsigned n_unawaited; /* in a row */
};

/* The I/O in progress of one file that is read or written from front to back. It is counted in
 * steps: KV_IO_STEP_BYTES at a multiple of that size. All zeros is a new window. One thread at a
 * time.
 *
 * A sync of a log waits in the disk's queue about as long as a step does, in whichever process the
 * log is. So the window grows while steps stay fast, and shrinks when they queue, as in LEDBAT (RFC
 * 6817). */
struct kv_io_window {
    uint64_t first, next; /* the numbers of the steps in progress are in [first, next) */
    uint64_t started_ns[KV_IO_STEPS_MAX];
    uint64_t written_end;  /* of the last kv_write_out() */
    uint64_t throttled_ns; /* how long Linux took to accept the last write */
    enum kv_io_log log;    /* set by the owner, at any time */
    double extra_steps;    /* beyond KV_IO_STEPS_MIN */
    uint64_t base_ns;      /* the median of the last probe; 0: one is in progress */
    uint64_t n_unprobed;   /* steps since then */
    struct kv_io_probe probe;
    /* Set by the owner: reads use the kernel's read-ahead, which costs less, until that is slow. */
    bool uses_kernel;
    uint64_t kernel_bytes, kernel_ns;
};

/* Returns how many steps may be in progress. */
unsigned kv_io_window_steps(const struct kv_io_window *window);
/* Adapts the window to a step. took_ns: from its start until the caller saw its end. waited_ns: the
 * part of that in which the caller waited for it. */
void kv_io_window_adapt(struct kv_io_window *window, uint64_t took_ns, uint64_t waited_ns);

/* Returns how many of `size` bytes at `offset` lie in one step. Linux caches a larger write as one
 * folio, and sends that to the disk as a whole. */
static inline size_t kv_io_step_bytes(uint64_t offset, size_t size)
{
    const size_t left = (size_t)(KV_IO_STEP_BYTES - offset % KV_IO_STEP_BYTES);

    return size < left ? size : left;
}

/* Sends `size` bytes at `offset` from memory to the disk. Waits while the window is full. Less than
 * half a window stays for the next call, which usually begins where this one ends.
 *
 * This is no sync: after a loss of power the bytes may be missing. On a file system without such
 * writes it syncs each MiB. 0 or a negative errno; after an error the file is not to be trusted,
 * even if a later sync succeeds. */
int kv_write_out(struct kv_io_window *window, int fd, uint64_t offset, uint64_t size) KV_MUST_CHECK;

/* Returns the offset before which all bytes are on the disk, after a kv_write_out() up to `end`. */
static inline uint64_t kv_written_out(uint64_t end)
{
    const uint64_t pending = KV_IO_WINDOW_BYTES_MAX * 3 / 2;

    return end > pending ? end - end % KV_IO_STEP_BYTES - pending : 0;
}

/* Reads as pread() does, possibly fewer bytes, and has the disk read the next steps ahead.
 * Returns the count, or -1 with errno. */
int64_t kv_read_step(struct kv_io_window *window, int fd, void *data, size_t size, uint64_t offset);

/* Syncs a directory, whose path is relative to `parent` as in openat(). Some file systems, such as
 * shared folders of virtual machines, cannot: then it succeeds, and sets *ret_is_unsupported if
 * that is not NULL. 0 or a negative errno. */
int kv_sync_directory(int parent, const char *path, bool *ret_is_unsupported) KV_MUST_CHECK;

/* Deletes a file as unlinkat() does. A file system that frees many blocks at once delays the syncs
 * of other files, so a large file then shrinks in steps, for up to KV_SHRINK_MS. A file that is
 * open elsewhere or has another name keeps its bytes. 0 or a negative errno. */
int kv_unlink_in_steps(int directory, const char *path) KV_MUST_CHECK;
/* The same, with a rest after each step. The rests take half of KV_SHRINK_MS at most. */
int kv_unlink_slowly(int directory, const char *path) KV_MUST_CHECK;

#endif
