#define _GNU_SOURCE /* F_OFD_SETLK */
#include "server/offline/read_only.h"

#include "common/format.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <unistd.h>

static const struct kv_disk *real_of(void *arg)
{
    return &((struct kv_read_only *)arg)->real;
}

static int view_open(void *arg, const char *path, unsigned flags, struct kv_file **ret_file)
{
    const struct kv_disk *real = real_of(arg);

    return flags & KV_DISK_CREATE
               ? -EROFS
               : real->ops->open(real->disk, path, flags & ~KV_DISK_WRITE, ret_file);
}

static void view_close(void *arg, struct kv_file *file)
{
    real_of(arg)->ops->close(real_of(arg)->disk, file);
}

static int64_t view_pread(void *arg, struct kv_file *file, void *data, size_t size, uint64_t offset)
{
    return real_of(arg)->ops->pread(real_of(arg)->disk, file, data, size, offset);
}

static int64_t view_size(void *arg, struct kv_file *file)
{
    return real_of(arg)->ops->size(real_of(arg)->disk, file);
}

/* A folder that mkdir has not made is empty. */
static int
view_list(void *arg, const char *path, void (*fn)(void *arg, const char *name), void *fn_arg)
{
    const int status = real_of(arg)->ops->list(real_of(arg)->disk, path, fn, fn_arg);

    return status == -ENOENT ? 0 : status;
}

static int64_t view_free_bytes(void *arg)
{
    return real_of(arg)->ops->free_bytes(real_of(arg)->disk);
}

static int view_lock(void *arg, const char *name)
{
    struct kv_read_only *view = arg;
    struct flock lock = {.l_type = F_RDLCK, .l_whence = SEEK_SET};
    char path[PATH_MAX];

    kv_format(path, sizeof path, "%s/%s", view->real.name, name);
    view->lock = open(path, O_RDONLY | O_CLOEXEC);
    if (view->lock < 0) {
        return errno == ENOENT ? 0 : -errno; /* a running node has this file */
    }
    if (fcntl(view->lock, F_OFD_SETLK, &lock) < 0) {
        return errno == EACCES || errno == EAGAIN ? -EWOULDBLOCK : -errno;
    }
    return 0;
}

static int
skip_write(void *arg, struct kv_file *file, const void *data, size_t size, uint64_t offset)
{
    (void)arg, (void)file, (void)data, (void)size, (void)offset;
    return 0;
}

static int skip_sync(void *arg, struct kv_file *file)
{
    (void)arg, (void)file;
    return 0;
}

static int skip_rename(void *arg, const char *from, const char *to)
{
    (void)arg, (void)from, (void)to;
    return 0;
}

static int skip_path(void *arg, const char *path)
{
    (void)arg, (void)path;
    return 0;
}

struct kv_disk kv_read_only_init(struct kv_read_only *view, struct kv_disk real)
{
    /* write_out and truncate are only for files that were created, and none is. */
    static const struct kv_disk_ops ops = {
        .open = view_open,
        .close = view_close,
        .pread = view_pread,
        .pwrite = skip_write,
        .datasync = skip_sync,
        .sync = skip_sync,
        .size = view_size,
        .rename = skip_rename,
        .unlink = skip_path,
        .mkdir = skip_path,
        .sync_dir = skip_path,
        .list = view_list,
        .free_bytes = view_free_bytes,
        .lock = view_lock,
    };

    *view = (struct kv_read_only){real, -1};
    return (struct kv_disk){.ops = &ops, .disk = view, .name = real.name};
}

void kv_read_only_deinit(struct kv_read_only *view)
{
    if (view->lock >= 0) {
        close(view->lock);
        view->lock = -1;
    }
}
