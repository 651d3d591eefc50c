#include "server/process.h"

#include "common/available.h"
#include "common/blocks.h"
#include "common/limits.h"
#include "common/log.h"
#include "server/notify.h"

#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <sys/resource.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

/* For peers, snapshots, wake-ups, libraries. */
enum { DESCRIPTORS_RESERVED = 256 };

/* Tells the watcher that the start is over. A cancelled thread could take a SIGTERM with it. */
enum { STARTED = SIGUSR1 };

static pthread_t watcher;

/* Each segment of the log is an open file. The log goes back to the older of two snapshots; the
 * next one is due after snapshot_log_bytes, or half of a state that fits into memory. */
static uint64_t log_segments(const struct kv_config *config)
{
    long pages = sysconf(_SC_PHYS_PAGES);
    uint64_t half_of_state = pages > 0 ? (uint64_t)pages * (uint64_t)sysconf(_SC_PAGESIZE) / 2 : 0;
    uint64_t between =
        config->snapshot_log_bytes > half_of_state ? config->snapshot_log_bytes : half_of_state;

    return 2 * (between / config->wal_segment_bytes + 1);
}

unsigned kv_process_raise_descriptors(struct kv_config *config)
{
    unsigned http_connections = KV_HTTP_CONNECTIONS_MAX;
    struct rlimit limit;
    uint64_t reserved;

    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) {
        return http_connections;
    }
    limit.rlim_cur = limit.rlim_max;
    (void)setrlimit(RLIMIT_NOFILE, &limit);
    if (limit.rlim_max / 8 < KV_HTTP_CONNECTIONS_MAX) {
        http_connections = (unsigned)(limit.rlim_max / 8) + 1;
    }
    reserved = DESCRIPTORS_RESERVED + http_connections + log_segments(config);
    if (limit.rlim_max != RLIM_INFINITY && limit.rlim_max < config->max_connections + reserved) {
        uint64_t possible =
            limit.rlim_max > 2 * reserved ? limit.rlim_max - reserved : limit.rlim_max / 2;

        KV_LOG(WARN,
               "kvd",
               "few_descriptors",
               "limit=%" PRIu64 " max_connections=%" PRIu64 " lowered_to=%" PRIu64,
               (uint64_t)limit.rlim_max,
               config->max_connections,
               possible);
        config->max_connections = possible;
    }
    return http_connections;
}

/* The kernel writes no file below a page, and starts no handler of core_pattern at exactly 1 byte.
 * Under a hard limit of 0 a handler is started: the filter leaves the memory out of its input.
 * PR_SET_DUMPABLE would do both, but it closes /proc/PID to monitoring. */
void kv_process_forbid_core_dumps(void)
{
    const int fd = open("/proc/self/coredump_filter", O_WRONLY | O_CLOEXEC);
    struct rlimit limit;

    if (fd >= 0) {
        (void)!write(fd, "0", 1);
        close(fd);
    }
    if (getrlimit(RLIMIT_CORE, &limit) == 0 && limit.rlim_max > 0) {
        limit.rlim_cur = 1;
        (void)setrlimit(RLIMIT_CORE, &limit);
    }
}

static void fill(sigset_t *ret_set)
{
    sigemptyset(ret_set);
    sigaddset(ret_set, SIGTERM);
    sigaddset(ret_set, SIGINT);
    sigaddset(ret_set, STARTED);
}

static void *watch(void *arg)
{
    const struct timespec interval = {.tv_sec = KV_NOTIFY_INTERVAL_MS / 1000};
    siginfo_t info;
    sigset_t set;

    (void)arg;
    fill(&set);
    while (sigtimedwait(&set, &info, &interval) < 0) {
        kv_notify_reading();
    }
    if (info.si_signo == STARTED) {
        return NULL;
    }
    /* Nothing is lost: a start may end at any moment, as by a power cut. */
    sd_notify(0, "STOPPING=1");
    KV_LOG(INFO, "kvd", "stopped", "exit_code=0 signal=%d while=starting", info.si_signo);
    _exit(0);
}

uint64_t kv_process_data_limit(const struct kv_config *config)
{
    return kv_config_data_limit(config, kv_available_memory(""));
}

int kv_process_starts(void)
{
    sigset_t set;

    fill(&set);
    (void)pthread_sigmask(SIG_BLOCK, &set, NULL);
    return pthread_create(&watcher, NULL, watch, NULL) == 0 && kv_blocks_start() == 0 ? 0 : KV_IO;
}

void kv_process_started(void)
{
    sigset_t set;

    (void)pthread_kill(watcher, STARTED);
    (void)pthread_join(watcher, NULL);
    fill(&set);
    (void)pthread_sigmask(SIG_UNBLOCK, &set, NULL);
}
