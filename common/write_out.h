/* Large files on a disk that others wait for. */
#ifndef KV_COMMON_WRITE_OUT_H
#define KV_COMMON_WRITE_OUT_H

#include "common/status.h"

#include <stdbool.h>
#include <stdint.h>

/* Brings `size` bytes at `offset` from memory to the disk, in steps of KV_WRITE_OUT_BYTES. Each
 * step waits for the one before, and the caller continues during the last one. So a sync of another
 * file waits for one step at most, if a large file is written with such a call after each MiB or
 * less.
 *
 * This is no sync: after a loss of power the bytes may be missing. On a file system without such
 * writes it is one, which takes longer. 0 or a negative errno; after an error the file is not to be
 * trusted, even if a later sync succeeds. */
int kv_write_out(int fd, uint64_t offset, uint64_t size) KV_MUST_CHECK;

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
