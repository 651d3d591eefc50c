#define _GNU_SOURCE /* F_OFD_SETLK, statx */
#include "raft/io/disk_posix.h"

#include "common/log.h"
#include "common/write_out.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>
#include <time.h>
#include <unistd.h>

/* Log and snapshots hold all data, and the verifiers of passwords. */
enum { FILE_MODE = 0600, DIRECTORY_MODE = 0700 };

enum { LOG_IDLE_NS = 1000000000, PIECES_AT_ONCE = 4 };

struct kv_disk_posix {
    int directory;
    int lock;
    char *path;
    _Atomic uint64_t log_synced_ns;
    atomic_bool has_warned; /* that directories cannot be synced */
    bool has_read_directly; /* so the device takes blocks of KV_DISK_BLOCK_BYTES */
};

struct kv_file {
    int fd;
    struct statx inode; /* as of the opening; zeros if that was for reading */
    bool is_bulk, is_piece, is_direct;
    struct kv_io_window window;
};

/* Asks for the inode's number alone: a file whose times were read gets finer ones from Linux 6.13
 * on, and each write then changes its inode. */
static bool find_inode(int fd, struct statx *ret_inode)
{
    return statx(fd, "", AT_EMPTY_PATH, STATX_INO, ret_inode) == 0;
}

static bool is_same_inode(const struct statx *a, const struct statx *b)
{
    return a->stx_ino == b->stx_ino && a->stx_dev_major == b->stx_dev_major &&
           a->stx_dev_minor == b->stx_dev_minor;
}

static int result(int rv)
{
    return rv < 0 ? -errno : 0;
}

static uint64_t disk_now_ns(void *arg)
{
    struct timespec now;

    (void)arg;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

/* Returns the window of a bulk file, and tells it whether the log has been synced lately. */
static struct kv_io_window *window_of(struct kv_disk_posix *disk, struct kv_file *file)
{
    const uint64_t synced_ns = atomic_load_explicit(&disk->log_synced_ns, memory_order_relaxed);

    file->window.log =
        disk_now_ns(disk) < synced_ns + LOG_IDLE_NS ? KV_IO_LOG_BUSY : KV_IO_LOG_IDLE;
    return &file->window;
}

static int disk_open(void *arg, const char *path, unsigned flags, struct kv_file **ret_file)
{
    struct kv_disk_posix *disk = arg;
    struct kv_file *file = calloc(1, sizeof *file);
    int mode = flags & KV_DISK_WRITE ? O_RDWR : O_RDONLY;

    if (!file) {
        return -ENOMEM;
    }
    mode |= flags & KV_DISK_CREATE ? O_CREAT : 0;
    mode |= flags & KV_DISK_EXCLUSIVE ? O_EXCL : 0;
    file->fd = openat(disk->directory, path, mode | O_CLOEXEC, FILE_MODE);
    if (file->fd < 0) {
        free(file);
        return -errno;
    }
    if (flags & KV_DISK_WRITE) {
        (void)find_inode(file->fd, &file->inode);
    }
    file->is_bulk = flags & KV_DISK_BULK;
    file->is_piece = flags & KV_DISK_PIECE;
    file->window.uses_kernel = flags & KV_DISK_EAGER;
    if (file->is_piece || (file->is_bulk && !file->window.uses_kernel)) {
        (void)posix_fadvise(file->fd, 0, 0, POSIX_FADV_RANDOM);
    }
    *ret_file = file;
    return 0;
}

static void disk_close(void *arg, struct kv_file *file)
{
    (void)arg;
    close(file->fd);
    free(file);
}

/* These file systems keep direct writes and cached reads of one file coherent. Others accept
 * O_DIRECT without that, or without any gain. */
static bool has_direct_writes(int fd)
{
    struct statfs status;

    if (fstatfs(fd, &status) < 0) {
        return false;
    }
    switch ((unsigned long)status.f_type) {
    case EXT4_SUPER_MAGIC:
    case XFS_SUPER_MAGIC:
    case BTRFS_SUPER_MAGIC:
    case OVERLAYFS_SUPER_MAGIC:
        return true;
    default:
        return false;
    }
}

/* A write that fails ends the node, so a read finds out whether the alignment suits the device. */
static bool reads_directly(int fd)
{
    alignas(KV_DISK_BLOCK_BYTES) uint8_t block[KV_DISK_BLOCK_BYTES];

    return pread(fd, block, sizeof block, 0) == (ssize_t)sizeof block;
}

static struct kv_file *disk_open_direct(void *arg, const char *path)
{
    struct kv_disk_posix *disk = arg;
    const int fd = openat(disk->directory, path, O_RDWR | O_DIRECT | O_DSYNC | O_CLOEXEC);
    struct kv_file *file = NULL;

    if (fd < 0) {
        return NULL;
    }
    if (has_direct_writes(fd) && (disk->has_read_directly || reads_directly(fd))) {
        disk->has_read_directly = true;
        file = calloc(1, sizeof *file);
    }
    if (!file) {
        close(fd);
        return NULL;
    }
    file->fd = fd;
    file->is_direct = true;
    return file;
}

static int64_t disk_pread(void *arg, struct kv_file *file, void *data, size_t size, uint64_t offset)
{
    /* The log's segments are read whole at a start, and in small parts later. */
    struct kv_io_window own = {.uses_kernel = true};
    struct kv_io_window *window = file->is_bulk                   ? window_of(arg, file)
                                  : size > KV_IO_WINDOW_BYTES_MAX ? &own
                                                                  : NULL;
    size_t done = 0;

    /* Pieces are short beside writes, so that little is then read ahead. */
    for (size_t at = 0; file->is_piece && at < PIECES_AT_ONCE * size; at += size) {
        (void)posix_fadvise(file->fd, (off_t)(offset + at), (off_t)size, POSIX_FADV_WILLNEED);
    }
    while (done < size) {
        char *to = (char *)data + done;
        const int64_t got = window ? kv_read_step(window, file->fd, to, size - done, offset + done)
                                   : pread(file->fd, to, size - done, (off_t)(offset + done));

        if (got < 0 && errno == EINTR) {
            continue;
        }
        if (got < 0) {
            return -errno;
        }
        if (got == 0) {
            break;
        }
        done += (size_t)got;
    }
    return (int64_t)done;
}

static void note_log_synced(struct kv_disk_posix *disk)
{
    atomic_store_explicit(&disk->log_synced_ns, disk_now_ns(disk), memory_order_relaxed);
}

static int
disk_pwrite(void *arg, struct kv_file *file, const void *data, size_t size, uint64_t offset)
{
    size_t done = 0;

    while (done < size) {
        const size_t part =
            file->is_bulk ? kv_io_step_bytes(offset + done, size - done) : size - done;
        ssize_t put = pwrite(file->fd, (const char *)data + done, part, (off_t)(offset + done));

        if (put < 0 && errno == EINTR) {
            continue;
        }
        if (put <= 0) {
            return put < 0 ? -errno : -EIO;
        }
        done += (size_t)put;
    }
    if (file->is_direct) {
        note_log_synced(arg);
    }
    return 0;
}

static int disk_datasync(void *arg, struct kv_file *file)
{
    const int status = result(fdatasync(file->fd));

    if (!file->is_bulk) {
        note_log_synced(arg);
    }
    return status;
}

static int disk_write_out(void *arg, struct kv_file *file, uint64_t offset, uint64_t size)
{
    return kv_write_out(window_of(arg, file), file->fd, offset, size);
}

static void disk_forget(void *arg, struct kv_file *file, uint64_t offset, uint64_t size)
{
    (void)arg;
    (void)posix_fadvise(file->fd, (off_t)offset, (off_t)size, POSIX_FADV_DONTNEED);
}

static int disk_sync(void *arg, struct kv_file *file)
{
    (void)arg;
    return result(fsync(file->fd));
}

static int disk_truncate(void *arg, struct kv_file *file, uint64_t size)
{
    (void)arg;
    return result(ftruncate(file->fd, (off_t)size));
}

static int64_t disk_size(void *arg, struct kv_file *file)
{
    struct stat status;

    (void)arg;
    return fstat(file->fd, &status) < 0 ? -errno : (int64_t)status.st_size;
}

static int disk_rename(void *arg, const char *from, const char *to)
{
    struct kv_disk_posix *disk = arg;

    return result(renameat(disk->directory, from, disk->directory, to));
}

static int disk_unlink(void *arg, const char *path)
{
    return kv_unlink_in_steps(((struct kv_disk_posix *)arg)->directory, path);
}

static int disk_unlink_slowly(void *arg, const char *path)
{
    return kv_unlink_slowly(((struct kv_disk_posix *)arg)->directory, path);
}

static int disk_mkdir(void *arg, const char *path)
{
    if (mkdirat(((struct kv_disk_posix *)arg)->directory, path, DIRECTORY_MODE) < 0 &&
        errno != EEXIST) {
        return -errno;
    }
    return 0;
}

static int
disk_list(void *arg, const char *path, void (*fn)(void *arg, const char *name), void *fn_arg)
{
    int fd =
        openat(((struct kv_disk_posix *)arg)->directory, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct dirent *entry;
    DIR *directory;
    int status;

    if (fd < 0) {
        return -errno;
    }
    directory = fdopendir(fd);
    if (!directory) {
        status = -errno;
        close(fd);
        return status;
    }
    errno = 0;
    while ((entry = readdir(directory))) {
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0) {
            fn(fn_arg, entry->d_name);
        }
        errno = 0;
    }
    status = -errno;
    closedir(directory);
    return status;
}

static bool copies_on_write(int fd)
{
    struct statfs status;

    if (fstatfs(fd, &status) < 0) {
        return false;
    }
    switch ((unsigned long)status.f_type) {
    case 0x9123683eul: /* btrfs */
    case 0xca451a4eul: /* bcachefs */
    case 0x2fc12fc1ul: /* zfs */
        return true;
    default:
        return false;
    }
}

/* Sets the flag, which new files take over from their directory. */
static int set_no_copy(int fd)
{
    int flags = 0;

    if (ioctl(fd, FS_IOC_GETFLAGS, &flags) < 0) {
        return -EOPNOTSUPP;
    }
    if (flags & FS_NOCOW_FL) {
        return 0;
    }
    flags |= FS_NOCOW_FL;
    return ioctl(fd, FS_IOC_SETFLAGS, &flags) < 0 ? -EOPNOTSUPP : 0;
}

struct in_place {
    int directory;
    int status;
};

/* btrfs takes the flag for a file that is empty, and ignores it for others. */
static void check_no_copy(void *arg, const char *name)
{
    struct in_place *check = arg;
    int fd = openat(check->directory, name, O_RDONLY | O_CLOEXEC);
    int flags = 0;

    if (fd < 0) {
        return;
    }
    if (ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 && !(flags & FS_NOCOW_FL)) {
        check->status = -EOPNOTSUPP;
    }
    close(fd);
}

static int disk_overwrite_in_place(void *arg, const char *path)
{
    struct kv_disk_posix *disk = arg;
    struct in_place check = {.directory =
                                 openat(disk->directory, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)};

    if (check.directory < 0) {
        return -errno;
    }
    if (copies_on_write(check.directory)) {
        check.status = set_no_copy(check.directory);
        if (check.status == 0) {
            int status = disk_list(disk, path, check_no_copy, &check);

            check.status = status ? status : check.status;
        }
    }
    close(check.directory);
    return check.status;
}

static int disk_sync_dir(void *arg, const char *path)
{
    struct kv_disk_posix *disk = arg;
    bool is_unsupported = false;
    const int status = kv_sync_directory(disk->directory, path, &is_unsupported);

    if (is_unsupported && !atomic_exchange(&disk->has_warned, true)) {
        KV_LOG(WARN,
               "disk",
               "directory_sync_unsupported",
               "directory=%s effect=\"a loss of power may lose new files, and the writes in them\" "
               "advice=\"keep data that matters on a local file system\"",
               disk->path);
    }
    return status;
}

static int64_t disk_free_bytes(void *arg)
{
    struct statvfs status;

    if (fstatvfs(((struct kv_disk_posix *)arg)->directory, &status) < 0) {
        return -errno;
    }
    return (int64_t)((uint64_t)status.f_bavail * status.f_frsize);
}

/* For people who wonder who holds the lock; a full disk is no reason to refuse it. */
static void write_pid(int fd)
{
    char text[32];
    int size = snprintf(text, sizeof text, "%ld\n", (long)getpid());

    if (ftruncate(fd, 0) < 0 || pwrite(fd, text, (size_t)size, 0) < 0) {
        return;
    }
}

/* A walk that takes the rights of group and others away. Earlier releases gave them some. */
struct restriction {
    struct kv_disk_posix *disk;
    const char *folder; /* whose files are listed */
    bool is_shared;     /* the data directory holds files of other programs */
    int status;         /* the latest failure */
};

/* Returns whether the path is a directory. */
static bool restrict_path(struct restriction *walk, const char *path)
{
    /* Root follows no link: the directory's owner could point it at any file. */
    const int flags = O_RDONLY | O_NONBLOCK | O_CLOEXEC | (geteuid() == 0 ? O_NOFOLLOW : 0);
    const int fd = openat(walk->disk->directory, path, flags);
    struct stat status = {0};

    if (fd < 0 || fstat(fd, &status) < 0 ||
        ((status.st_mode & 077) != 0 && fchmod(fd, status.st_mode & 07700) < 0)) {
        walk->status = -errno;
    }
    if (fd >= 0) {
        close(fd);
    }
    return S_ISDIR(status.st_mode);
}

static void restrict_file(void *arg, const char *name)
{
    struct restriction *walk = arg;
    char path[2 * NAME_MAX + 2];

    (void)snprintf(path, sizeof path, "%s/%s", walk->folder, name);
    (void)restrict_path(walk, path);
}

static bool is_name_of_kvd(const char *name)
{
    static const char *const patterns[] = {"LOCK",
                                           "wal",
                                           "snap",
                                           "meta",
                                           "founding",
                                           "joining",
                                           "removed",
                                           "restoring",
                                           "applying",
                                           "promises",
                                           "admin.key",
                                           "users-on",
                                           "shard-map",
                                           "open-to-private",
                                           "lost-[0-9]*Z"};
    const char *dot = strrchr(name, '.');
    const size_t size = dot && strcmp(dot, ".tmp") == 0 ? (size_t)(dot - name) : strlen(name);
    char stem[NAME_MAX + 1];

    (void)snprintf(stem, sizeof stem, "%.*s", (int)size, name);
    for (size_t i = 0; i < sizeof patterns / sizeof patterns[0]; i++) {
        if (fnmatch(patterns[i], stem, 0) == 0) {
            return true;
        }
    }
    return false;
}

static void restrict_entry(void *arg, const char *name)
{
    struct restriction *walk = arg;

    if (!is_name_of_kvd(name)) {
        walk->is_shared = walk->is_shared || strcmp(name, "lost+found") != 0;
    } else if (restrict_path(walk, name)) {
        walk->folder = name;
        (void)disk_list(walk->disk, name, restrict_file, walk);
    }
}

/* A directory with files of other programs, as a home directory, keeps its own mode. So does a
 * volume that belongs to another user: the entries in it are closed. */
static void restrict_access(struct kv_disk_posix *disk)
{
    struct restriction walk = {.disk = disk};
    const int status = disk_list(disk, ".", restrict_entry, &walk);

    if (status != 0 || walk.status != 0) {
        KV_LOG(WARN,
               "disk",
               "modes_unchanged",
               "directory=%s error=\"%s\" advice=\"other users may be able to read the data: run "
               "chmod -R go-rwx on the directory\"",
               disk->path,
               strerror(status != 0 ? -status : -walk.status));
    }
    if (status == 0 && !walk.is_shared) {
        (void)restrict_path(&walk, ".");
    }
}

/* A lock of the open file, not of the process: a second node in one process is kept out, too. */
static int disk_lock(void *arg, const char *path)
{
    struct kv_disk_posix *disk = arg;
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    int fd = openat(disk->directory, path, O_RDWR | O_CREAT | O_CLOEXEC, FILE_MODE);

    if (fd < 0) {
        return -errno;
    }
    if (fcntl(fd, F_OFD_SETLK, &lock) < 0) {
        int status = errno == EACCES || errno == EAGAIN ? -EWOULDBLOCK : -errno;

        close(fd);
        return status;
    }
    write_pid(fd);
    disk->lock = fd;
    restrict_access(disk);
    return 0;
}

/* Follows each sync, so the usual case takes one system call and no snprintf(). */
static bool disk_is_gone(void *arg, struct kv_file *file, const char *path)
{
    const struct kv_disk_posix *disk = arg;
    char whole[PATH_MAX];
    struct statx named, held;

    if (strlen(disk->path) + 1 + strlen(path) >= sizeof whole) {
        return false;
    }
    (void)stpcpy(stpcpy(stpcpy(whole, disk->path), "/"), path);
    if (statx(AT_FDCWD, whole, 0, STATX_INO, &named) < 0) {
        return errno == ENOENT || errno == ENOTDIR;
    }
    return !is_same_inode(&named, &file->inode) && find_inode(file->fd, &held) &&
           !is_same_inode(&named, &held);
}

static const struct kv_disk_ops ops = {
    .open = disk_open,
    .open_direct = disk_open_direct,
    .close = disk_close,
    .pread = disk_pread,
    .pwrite = disk_pwrite,
    .datasync = disk_datasync,
    .sync = disk_sync,
    .write_out = disk_write_out,
    .truncate = disk_truncate,
    .size = disk_size,
    .rename = disk_rename,
    .unlink = disk_unlink,
    .unlink_slowly = disk_unlink_slowly,
    .mkdir = disk_mkdir,
    .sync_dir = disk_sync_dir,
    .overwrite_in_place = disk_overwrite_in_place,
    .list = disk_list,
    .free_bytes = disk_free_bytes,
    .lock = disk_lock,
    .forget = disk_forget,
    .is_gone = disk_is_gone,
    .now_ns = disk_now_ns,
};

static const char *advice(int errnum)
{
    switch (errnum) {
    case ENOENT:
        return ": make its parent directory first";
    case ENOTDIR:
        return ": that is no directory; choose another --data-dir";
    case EACCES:
    case EPERM:
        return ": give it to the user that kvd runs as";
    case EROFS:
        return ": remount it writable, or choose another --data-dir";
    case ENOSPC:
    case EDQUOT:
        return ": make room, or choose another --data-dir";
    default:
        return "";
    }
}

static int path_error(struct kv_error *ret_error, const char *what, const char *path, int errnum)
{
    return kv_error_set(ret_error,
                        KV_IO,
                        "cannot %s the data directory %s: %s%s",
                        what,
                        path,
                        strerror(errnum),
                        advice(errnum));
}

int kv_disk_posix_open(const char *path,
                       struct kv_disk_posix **ret_disk,
                       struct kv_error *ret_error)
{
    struct kv_disk_posix *disk = calloc(1, sizeof *disk);
    bool is_new;
    int status;

    if (!disk) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "no memory");
    }
    disk->lock = -1;
    disk->directory = -1;
    disk->path = strdup(path);
    if (!disk->path) {
        status = kv_error_set(ret_error, KV_NO_MEMORY, "no memory");
        goto out;
    }
    is_new = mkdir(path, DIRECTORY_MODE) == 0;
    if (!is_new && errno != EEXIST) {
        status = path_error(ret_error, "make", path, errno);
        goto out;
    }
    disk->directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (disk->directory < 0) {
        status = path_error(ret_error, "open", path, errno);
        goto out;
    }
    /* A new directory's name must be on disk before anything in it counts. */
    status = is_new ? disk_sync_dir(disk, "..") : 0;
    /* A parent that others own may be unreadable to us: then its keeper made it durable, or not. */
    if (status != 0 && status != -EACCES) {
        status = path_error(ret_error, "sync the parent of", path, -status);
        goto out;
    }
    *ret_disk = disk;
    return 0;

out:
    kv_disk_posix_close(disk);
    return status;
}

void kv_disk_posix_close(struct kv_disk_posix *disk)
{
    if (!disk) {
        return;
    }
    if (disk->lock >= 0) {
        close(disk->lock);
    }
    if (disk->directory >= 0) {
        close(disk->directory);
    }
    free(disk->path);
    free(disk);
}

struct kv_disk kv_disk_posix_disk(struct kv_disk_posix *disk)
{
    return (struct kv_disk){.ops = &ops, .disk = disk, .name = disk->path};
}
