/* A FUSE file system with one file, /device, which backs the loop device of a slow volume
 * (volumes.py). Requests run in parallel, as on a cloud volume, and each takes the set latency.
 *
 * usage: slow_file IMAGE MOUNT_POINT VOLUME
 *
 * Each line of standard input has three numbers: the latency in microseconds, the bytes per second
 * (0: no limit), and 1 if requests hang. The answer on standard output is the number of writes so
 * far, and their bytes. At the end of the input the program ends a hang, and unmounts VOLUME and
 * itself. So a test that is killed leaves no mount and no blocked process. */
#define FUSE_USE_VERSION 31

#include <errno.h>
#include <fcntl.h>
#include <fuse3/fuse.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <time.h>
#include <unistd.h>

enum { SECOND_NS = 1000000000, PARALLEL_REQUESTS = 64, REQUEST_BYTES_MAX = 1 << 20 };

static struct {
    int image;
    const char *mount_point, *volume;
    pthread_mutex_t mutex; /* guards the fields below */
    pthread_cond_t resumed;
    uint64_t latency_ns, bytes_per_s;
    bool hangs;
    uint64_t busy_until_ns; /* when earlier requests have used up their part of bytes_per_s */
    uint64_t n_writes, written_bytes;
} device = {.mutex = PTHREAD_MUTEX_INITIALIZER, .resumed = PTHREAD_COND_INITIALIZER};

static void delay(size_t size, bool is_write)
{
    struct timespec time;
    uint64_t due_ns;

    pthread_mutex_lock(&device.mutex);
    while (device.hangs) {
        pthread_cond_wait(&device.resumed, &device.mutex);
    }
    clock_gettime(CLOCK_MONOTONIC, &time);
    due_ns = (uint64_t)time.tv_sec * SECOND_NS + (uint64_t)time.tv_nsec;
    if (device.bytes_per_s != 0) {
        due_ns = due_ns > device.busy_until_ns ? due_ns : device.busy_until_ns;
        due_ns += (uint64_t)size * SECOND_NS / device.bytes_per_s;
        device.busy_until_ns = due_ns;
    }
    due_ns += device.latency_ns;
    device.n_writes += is_write;
    device.written_bytes += is_write ? size : 0;
    pthread_mutex_unlock(&device.mutex);
    time = (struct timespec){(time_t)(due_ns / SECOND_NS), (long)(due_ns % SECOND_NS)};
    while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &time, NULL) == EINTR) {
    }
}

static int on_getattr(const char *path, struct stat *ret_stat, struct fuse_file_info *file)
{
    (void)file;
    if (strcmp(path, "/device") == 0) {
        return fstat(device.image, ret_stat) == 0 ? 0 : -errno;
    }
    ret_stat->st_mode = S_IFDIR | S_IRWXU;
    return strcmp(path, "/") == 0 ? 0 : -ENOENT;
}

static int on_open(const char *path, struct fuse_file_info *file)
{
    (void)path;
    file->direct_io = 1;
    return 0;
}

static int on_read(const char *path, char *data, size_t size, off_t at, struct fuse_file_info *file)
{
    ssize_t n;

    (void)path, (void)file;
    delay(size, false);
    n = pread(device.image, data, size, at);
    return n < 0 ? -errno : (int)n;
}

static int
on_write(const char *path, const char *data, size_t size, off_t at, struct fuse_file_info *file)
{
    ssize_t n;

    (void)path, (void)file;
    delay(size, true);
    n = pwrite(device.image, data, size, at);
    return n < 0 ? -errno : (int)n;
}

static void set(uint64_t latency_us, uint64_t bytes_per_s, bool hangs)
{
    pthread_mutex_lock(&device.mutex);
    device.latency_ns = latency_us * 1000;
    device.bytes_per_s = bytes_per_s;
    device.hangs = hangs;
    printf("%" PRIu64 " %" PRIu64 "\n", device.n_writes, device.written_bytes);
    pthread_cond_broadcast(&device.resumed);
    pthread_mutex_unlock(&device.mutex);
    (void)fflush(stdout);
}

static void *follow_input(void *unused)
{
    char line[128];

    while (fgets(line, sizeof line, stdin)) {
        char *rest;
        const uint64_t latency_us = strtoull(line, &rest, 10);
        const uint64_t bytes_per_s = strtoull(rest, &rest, 10);

        set(latency_us, bytes_per_s, strtoull(rest, NULL, 10) != 0);
    }
    set(0, 0, false);
    /* The kernel ends each mount when its last user has gone. fuse_main() then returns. */
    (void)umount2(device.volume, MNT_DETACH);
    (void)umount2(device.mount_point, MNT_DETACH);
    return unused;
}

static void *on_init(struct fuse_conn_info *connection, struct fuse_config *config)
{
    pthread_t thread;

    (void)config;
    connection->max_background = PARALLEL_REQUESTS;
    connection->congestion_threshold = PARALLEL_REQUESTS;
    connection->max_write = REQUEST_BYTES_MAX;
    if (pthread_create(&thread, NULL, follow_input, NULL) != 0) {
        abort();
    }
    return NULL;
}

int main(int argc, char **argv)
{
    /* Without fsync, a flush takes no time: a cloud volume has no volatile cache. */
    static const struct fuse_operations operations = {.getattr = on_getattr,
                                                      .open = on_open,
                                                      .read = on_read,
                                                      .write = on_write,
                                                      .init = on_init};
    char threads[64];

    if (argc != 4) {
        (void)fputs("usage: slow_file IMAGE MOUNT_POINT VOLUME\n", stderr);
        return 2;
    }
    device.image = open(argv[1], O_RDWR);
    if (device.image < 0) {
        perror(argv[1]);
        return 1;
    }
    device.mount_point = argv[2];
    device.volume = argv[3];
    (void)snprintf(threads,
                   sizeof threads,
                   "-omax_threads=%d,max_idle_threads=%d",
                   PARALLEL_REQUESTS,
                   PARALLEL_REQUESTS);
    return fuse_main(4, ((char *[]){argv[0], "-f", threads, argv[2], NULL}), &operations, NULL);
}
