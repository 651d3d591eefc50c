#define _GNU_SOURCE /* sched_getaffinity */
#include "common/memory/available.h"

#include "common/limits.h"
#include "common/math/min_max.h"

#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <sched.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { PATH_BYTES = 4096, LINE_BYTES = 512 };

/* Reads a resource's limit from the folder of one group. UINT64_MAX: it has none. */
typedef uint64_t (*read_limit_fn)(const char *folder, bool is_version_2);

/* Returns the first or second number of a file. UINT64_MAX: it is absent, "max" or -1. */
static uint64_t read_number(const char *folder, const char *name, unsigned index)
{
    int64_t numbers[2] = {-1, -1};
    char path[2 * PATH_BYTES];
    FILE *file;

    snprintf(path, sizeof path, "%s/%s", folder, name);
    file = fopen(path, "re");
    if (file) {
        (void)!fscanf(file, "%" SCNd64 " %" SCNd64, &numbers[0], &numbers[1]);
        fclose(file);
    }
    return numbers[index] < 0 ? UINT64_MAX : (uint64_t)numbers[index];
}

static uint64_t read_memory(const char *folder, bool is_version_2)
{
    /* Above memory.high the kernel stalls a process until it is of no use. */
    return is_version_2 ? kv_min_u64(read_number(folder, "memory.max", 0),
                                     read_number(folder, "memory.high", 0))
                        : read_number(folder, "memory.limit_in_bytes", 0);
}

static uint64_t read_cores(const char *folder, bool is_version_2)
{
    const uint64_t quota_us = read_number(folder, is_version_2 ? "cpu.max" : "cpu.cfs_quota_us", 0);
    const uint64_t period_us = is_version_2 ? read_number(folder, "cpu.max", 1)
                                            : read_number(folder, "cpu.cfs_period_us", 0);

    if (quota_us == UINT64_MAX || period_us == UINT64_MAX || period_us == 0) {
        return UINT64_MAX;
    }
    return (quota_us + period_us - 1) / period_us;
}

/* The least limit of the group and of those around it. controller: "" with version 2. */
static uint64_t
group_limit(const char *root, const char *controller, read_limit_fn read_limit, char *group)
{
    uint64_t least = UINT64_MAX, limit;
    char folder[PATH_BYTES];
    char *end;

    for (;;) {
        snprintf(folder, sizeof folder, "%s/sys/fs/cgroup/%s%s", root, controller, group);
        limit = read_limit(folder, controller[0] == '\0');
        least = limit < least ? limit : least;
        end = strrchr(group, '/');
        if (!end) {
            return least;
        }
        *end = '\0';
    }
}

/* Tells whether a line such as "4:cpu,cpuacct:/docker/1" lists the controller. */
static bool has_controller(const char *line, const char *controller)
{
    const char *at = strchr(line, ':');

    while (at) {
        const size_t size = strcspn(++at, ",:");

        if (size == strlen(controller) && memcmp(at, controller, size) == 0) {
            return true;
        }
        at = at[size] == ',' ? at + size : NULL;
    }
    return false;
}

static uint64_t groups_limit(const char *root, const char *controller, read_limit_fn read_limit)
{
    uint64_t least = UINT64_MAX, limit;
    char path[PATH_BYTES], line[LINE_BYTES];
    FILE *file;
    char *group;

    snprintf(path, sizeof path, "%s/proc/self/cgroup", root);
    file = fopen(path, "re");
    /* Number, controllers, group: with version 2 the first is 0 and the second empty. */
    while (file && fgets(line, sizeof line, file)) {
        line[strcspn(line, "\n")] = '\0';
        group = strchr(line, '/');
        if (!group) {
            continue;
        }
        limit = UINT64_MAX;
        if (strncmp(line, "0::", 3) == 0) {
            limit = group_limit(root, "", read_limit, group);
        } else if (has_controller(line, controller)) {
            limit = group_limit(root, controller, read_limit, group);
        }
        least = limit < least ? limit : least;
    }
    if (file) {
        fclose(file);
    }
    return least;
}

uint64_t kv_available_memory(const char *root)
{
    uint64_t total_kib = 0, limit = groups_limit(root, "memory", read_memory);
    char path[PATH_BYTES], line[LINE_BYTES];
    FILE *file;

    snprintf(path, sizeof path, "%s/proc/meminfo", root);
    file = fopen(path, "re");
    while (file && total_kib == 0 && fgets(line, sizeof line, file)) {
        (void)sscanf(line, "MemTotal: %" SCNu64, &total_kib);
    }
    if (file) {
        fclose(file);
    }
    if (total_kib == 0) {
        return limit == UINT64_MAX ? 0 : limit;
    }
    return limit < total_kib * KV_KIB ? limit : total_kib * KV_KIB;
}

unsigned kv_available_cores(const char *root)
{
    const uint64_t limit = groups_limit(root, "cpu", read_cores);
    cpu_set_t allowed;
    /* The call fails on a machine with more cores than the set has bits. */
    const long cores = sched_getaffinity(0, sizeof allowed, &allowed) == 0
                           ? CPU_COUNT(&allowed)
                           : sysconf(_SC_NPROCESSORS_ONLN);

    if (cores < 1 || limit < 1) {
        return 1;
    }
    return limit < (uint64_t)cores ? (unsigned)limit : (unsigned)cores;
}

static int statm_fd;

static void open_statm(void)
{
    statm_fd = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
}

/* The kernel's count costs nothing; asking the allocator walks all that it holds. */
uint64_t kv_resident_memory(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    char line[LINE_BYTES];
    const char *second;
    ssize_t n;

    (void)pthread_once(&once, open_statm);
    n = pread(statm_fd, line, sizeof line - 1, 0);
    line[n > 0 ? n : 0] = '\0';
    second = strchr(line, ' ');
    return second ? strtoull(second, NULL, 10) * (uint64_t)sysconf(_SC_PAGESIZE) : 0;
}
