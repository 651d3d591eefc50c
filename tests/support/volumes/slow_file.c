/* A FUSE file system with one file, /device, which backs the loop device of a slow volume
 * (volumes.py). Requests run in parallel, as on a cloud volume, and each takes the set latency.
 *
 * usage: slow_file IMAGE MOUNT_POINT VOLUME
 *
 * Each line of standard input has four numbers: the latency in microseconds, the bytes per second
 * (0: no limit), 1 if requests hang, and the seed of a power cut (0: the power is on). The answer
 * on standard output is the number of writes so far, their bytes, and the number of writes in
 * progress. At the end of the input the program ends a hang or a freeze, and unmounts VOLUME and
 * itself. So a test that is killed leaves no mount and no blocked process.
 *
 * A write that is in progress at a power cut reaches the image in part, and later ones not at all.
 * All of them fail, so no program can take one for durable. */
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
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { SECOND_NS = 1000000000, PARALLEL_REQUESTS = 64, REQUEST_BYTES_MAX = 1 << 20 };
enum { SECTOR_BYTES = 512 };
/* FITHAW of linux/fs.h, which conflicts with sys/mount.h in some versions of glibc. */
#define THAW _IOWR('X', 120, int)

static struct {
    int image;
    const char *mount_point, *volume;
    pthread_mutex_t mutex; /* guards the fields below */
    pthread_cond_t resumed;
    uint64_t latency_ns, bytes_per_s;
    bool hangs;
    uint64_t busy_until_ns; /* when earlier requests have used up their part of bytes_per_s */
    uint64_t n_writes, written_bytes, n_writing;
    uint64_t cut_seed; /* 0: the power is on */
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

/* Returns the next number of SplitMix64. */
static uint64_t draw(uint64_t *state)
{
    uint64_t bits = *state += 0x9e3779b97f4a7c15;

    bits = (bits ^ bits >> 30) * 0xbf58476d1ce4e5b9;
    bits = (bits ^ bits >> 27) * 0x94d049bb133111eb;
    return bits ^ bits >> 31;
}

/* Writes the sectors that the seed chooses. A third of the writes lose all sectors, and a third
 * none. Otherwise a whole write after a lost one would be too rare. */
static void tear(const char *data, size_t size, off_t at, uint64_t seed)
{
    uint64_t state = draw(&seed) ^ (uint64_t)at;
    const uint64_t kept_halves = draw(&state) % 3;

    for (size_t done = 0; done + SECTOR_BYTES <= size; done += SECTOR_BYTES) {
        if (draw(&state) % 2 < kept_halves &&
            pwrite(device.image, data + done, SECTOR_BYTES, at + (off_t)done) != SECTOR_BYTES) {
            abort();
        }
    }
}

/* Adds to the number of writes in progress. Returns the seed of the power cut, or 0. */
static uint64_t count_writing(int change)
{
    uint64_t seed;

    pthread_mutex_lock(&device.mutex);
    device.n_writing += (uint64_t)change;
    seed = device.cut_seed;
    pthread_mutex_unlock(&device.mutex);
    return seed;
}

static int
on_write(const char *path, const char *data, size_t size, off_t at, struct fuse_file_info *file)
{
    uint64_t seed;
    ssize_t n;

    (void)path, (void)file;
    if (count_writing(1) != 0) {
        (void)count_writing(-1);
        return -EIO;
    }
    delay(size, true);
    seed = count_writing(-1);
    if (seed != 0) {
        tear(data, size, at, seed);
        return -EIO;
    }
    n = pwrite(device.image, data, size, at);
    return n < 0 ? -errno : (int)n;
}

static void set(uint64_t latency_us, uint64_t bytes_per_s, bool hangs, uint64_t cut_seed)
{
    pthread_mutex_lock(&device.mutex);
    device.latency_ns = latency_us * 1000;
    device.bytes_per_s = bytes_per_s;
    device.hangs = hangs;
    device.cut_seed = cut_seed;
    printf("%" PRIu64 " %" PRIu64 " %" PRIu64 "\n",
           device.n_writes,
           device.written_bytes,
           device.n_writing);
    pthread_cond_broadcast(&device.resumed);
    pthread_mutex_unlock(&device.mutex);
    (void)fflush(stdout);
}

/* A frozen file system would outlive its unmount. */
static void thaw(void)
{
    const int folder = open(device.volume, O_RDONLY);
    struct stat volume, image;

    if (folder < 0) {
        return;
    }
    /* Without a mount, the folder belongs to the file system of the host. */
    if (fstat(folder, &volume) == 0 && fstat(device.image, &image) == 0 &&
        volume.st_dev != image.st_dev) {
        (void)ioctl(folder, THAW, 0);
    }
    close(folder);
}

static void *follow_input(void *unused)
{
    char line[128];

    while (fgets(line, sizeof line, stdin)) {
        char *rest;
        const uint64_t latency_us = strtoull(line, &rest, 10);
        const uint64_t bytes_per_s = strtoull(rest, &rest, 10);
        const bool hangs = strtoull(rest, &rest, 10) != 0;

        set(latency_us, bytes_per_s, hangs, strtoull(rest, NULL, 10));
    }
    set(0, 0, false, 0);
    thaw();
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
