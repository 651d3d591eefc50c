#define _GNU_SOURCE /* MAP_ANONYMOUS */
#include "server/offline/deaths.h"

#include "common/format.h"
#include "common/log.h"
#include "raft/members/meta.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

/* One death proves nothing: a busy node is often killed within some entry. */
enum { LOOP_DEATHS = 2 };

/* "kvdappl" and format 1. A file with other bytes, or of a host with another byte order, counts as
 * empty. */
#define MAGIC UINT64_C(0x016c70706164766b)

struct content {
    uint64_t magic;
    struct kv_deaths deaths;
    struct kv_apply_mark mark;
};

static struct content *mapped;
static struct sigaction former_action;

/* A store into the mapping faults when the file system is full or read-only, or the file was
 * truncated. The node then continues with plain memory in its place. */
static void on_bus_error(int number, siginfo_t *info, void *context)
{
    const int flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED;
    const bool is_fault = info->si_code > 0;

    (void)context;
    if (is_fault && (uintptr_t)info->si_addr - (uintptr_t)mapped < sizeof *mapped &&
        mmap(mapped, sizeof *mapped, PROT_READ | PROT_WRITE, flags, -1, 0) != MAP_FAILED) {
        return;
    }
    /* A fault comes again by itself. */
    (void)sigaction(number, &former_action, NULL);
    if (!is_fault) {
        (void)raise(number);
    }
}

/* Adds the end of the last process to the deaths, and clears its mark. */
static void count_last_end(struct content *content)
{
    struct kv_deaths *deaths = &content->deaths;
    const uint64_t entry = content->mark.entry;
    const uint32_t command = content->mark.command;

    if (entry != 0 && command != KV_APPLY_DONE) {
        *deaths =
            (struct kv_deaths){entry, command, entry == deaths->entry ? deaths->count + 1 : 1};
    } else if (entry >= deaths->entry) {
        *deaths = (struct kv_deaths){0};
    }
    kv_apply_mark_set(&content->mark, 0, KV_APPLY_DONE);
}

/* Returns 0 or errno. */
static int map_file(const char *directory, int flags, struct kv_deaths *ret_deaths)
{
    const struct sigaction action = {.sa_sigaction = on_bus_error, .sa_flags = SA_SIGINFO};
    struct content content;
    char path[PATH_MAX];
    void *memory = MAP_FAILED;
    int error;
    int fd;

    kv_format(path, sizeof path, "%s/" KV_META_APPLYING, directory);
    fd = open(path, flags | O_RDWR | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0) {
        return errno;
    }
    if (pread(fd, &content, sizeof content, 0) != (ssize_t)sizeof content ||
        content.magic != MAGIC) {
        memset(&content, 0, sizeof content);
        content.magic = MAGIC;
    }
    count_last_end(&content);
    *ret_deaths = content.deaths;
    errno = ENOSPC; /* of a short write */
    if (pwrite(fd, &content, sizeof content, 0) == (ssize_t)sizeof content) {
        memory = mmap(NULL, sizeof content, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    }
    error = errno;
    close(fd);
    if (memory == MAP_FAILED) {
        return error;
    }
    mapped = memory;
    (void)sigaction(SIGBUS, &action, &former_action);
    return 0;
}

struct kv_apply_mark *kv_deaths_open(const char *directory, struct kv_deaths *ret_deaths)
{
    *ret_deaths = (struct kv_deaths){0};
    return map_file(directory, 0, ret_deaths) == 0 ? &mapped->mark : NULL;
}

static void tell_loop(const char *directory, const struct kv_deaths *deaths)
{
    char last_resort[512] = "restore a backup";

    if (deaths->command != KV_APPLY_NO_COMMAND) {
        kv_format(last_resort,
                  sizeof last_resort,
                  "stop all nodes, and run: kvd recover --data-dir %.300s --force-new-cluster "
                  "--leave-out %" PRIu64 ".%" PRIu32,
                  directory,
                  deaths->entry,
                  deaths->command);
    }
    KV_LOG(ERROR,
           "kvd",
           "crash_loop",
           "entry=%" PRIu64 " command=%" PRIu32 " deaths=%" PRIu32
           " advice=\"this node dies while it applies this entry. First give it more memory, which "
           "loses nothing (docs/operations/troubleshooting.md, A node dies at each start). Only if "
           "no node "
           "can apply the entry, %s\"",
           deaths->entry,
           deaths->command,
           deaths->count,
           last_resort);
}

void kv_deaths_watch(const char *directory, struct kv_node *node)
{
    struct kv_deaths deaths = {0};
    const int error = map_file(directory, O_CREAT, &deaths);

    /* A snapshot of the node may have passed the entry. */
    if (deaths.count >= LOOP_DEATHS &&
        deaths.entry > kv_machine_applied_index(kv_node_machine(node))) {
        tell_loop(directory, &deaths);
    }
    if (error != 0) {
        KV_LOG(WARN,
               "kvd",
               "deaths_not_counted",
               "file=%s/" KV_META_APPLYING " error=\"%s\"",
               directory,
               strerror(error));
        return;
    }
    kv_node_set_mark(node, &mapped->mark);
}
