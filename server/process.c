#include "server/process.h"

#include "common/assert.h"
#include "common/limits.h"
#include "common/log.h"
#include "common/math/min_max.h"
#include "common/memory/available.h"
#include "common/memory/blocks.h"
#include "server/notify.h"
#include "server/ports.h"

#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <sys/resource.h>
#include <systemd/sd-daemon.h>
#include <time.h>
#include <unistd.h>

enum {
    /* For loops, listeners, snapshots, backups, TLS files and look-ups; and to dial each member. */
    DESCRIPTORS_OF_NODE = 48 + 2 * KV_MEMBERS_MAX,
    DESCRIPTORS_OF_THREAD = 8, /* a network thread's loop, wake-ups and Redis port */
};

/* Tells the watcher that the start is over. A cancelled thread could take a SIGTERM with it. */
enum { STARTED = SIGUSR1 };

static pthread_t watcher;

static uint64_t minus(uint64_t a, uint64_t b)
{
    return a - kv_min_u64(a, b);
}

/* Each segment of the log is an open file. The log goes back to the older of two snapshots; the
 * next one is due after snapshot_log_bytes, or half of the state. */
static uint64_t log_segments(const struct kv_config *config, uint64_t state_bytes)
{
    const uint64_t between =
        config->snapshot_log_bytes > state_bytes / 2 ? config->snapshot_log_bytes : state_bytes / 2;

    return 2 * (between / config->wal_segment_bytes + 1);
}

/* Shares `left` descriptors between clients and the log. The log gets enough for a state that fills
 * the memory, unless that leaves clients less than half of the limit. */
static uint64_t fit_clients(const struct kv_config *config, uint64_t limit, uint64_t left)
{
    const uint64_t safe = minus(left, log_segments(config, kv_process_memory(config)));
    const uint64_t fair =
        kv_min_u64(kv_min_u64(limit / 2, left - left / 4), minus(left, log_segments(config, 0)));
    const uint64_t n = safe > fair ? safe : fair;

    return n > limit / 32 ? n : limit / 32 + 1;
}

struct kv_descriptors kv_process_raise_descriptors(struct kv_config *config)
{
    const uint64_t of_threads =
        kv_ports_count_threads(config) * (DESCRIPTORS_OF_THREAD + config->n_client_listeners) +
        minus(config->n_http_listeners, 1);
    struct kv_descriptors shares = {0};
    struct rlimit limit;
    uint64_t left, clients;

    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) {
        return shares;
    }
    limit.rlim_cur = limit.rlim_max;
    (void)setrlimit(RLIMIT_NOFILE, &limit);
    shares.http = (unsigned)kv_min_u64(limit.rlim_max / 8 + 1, KV_HTTP_CONNECTIONS_MAX);
    shares.peers = (unsigned)kv_min_u64(limit.rlim_max / 8 + 1, KV_PEER_ACCEPTED_MAX);
    shares.over_limit = (unsigned)kv_min_u64(limit.rlim_max / 32 + 1, KV_NET_OVER_LIMIT_MAX);
    left = minus(limit.rlim_max,
                 DESCRIPTORS_OF_NODE + of_threads + shares.http + shares.peers + shares.over_limit);
    clients = fit_clients(config, limit.rlim_max, left);
    if (clients < config->max_connections) {
        KV_LOG(WARN,
               "kvd",
               "few_descriptors",
               "limit=%" PRIu64 " max_connections=%" PRIu64 " lowered_to=%" PRIu64
               " log_segments=%" PRIu64 " remedy=\"raise the limit of open files\"",
               (uint64_t)limit.rlim_max,
               config->max_connections,
               clients,
               minus(left, clients));
        config->max_connections = clients;
    }
    return shares;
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
    kv_log_exit(0);
}

uint64_t kv_process_memory(const struct kv_config *config)
{
    const uint64_t available = kv_available_memory("");

    if (config->memory_limit_bytes == KV_CONFIG_AUTO) {
        return available;
    }
    return available != 0 && available < config->memory_limit_bytes ? available
                                                                    : config->memory_limit_bytes;
}

/* A cgroup is taken to be this node's alone. */
uint64_t kv_process_budget(const struct kv_config *config)
{
    const long pages = sysconf(_SC_PHYS_PAGES);
    const uint64_t host_share =
        (uint64_t)pages * (uint64_t)sysconf(_SC_PAGESIZE) / kv_config_members_here(config);
    const uint64_t memory = kv_process_memory(config);

    return pages > 0 && host_share < memory ? host_share : memory;
}

uint64_t kv_process_data_limit(const struct kv_config *config)
{
    return kv_config_data_limit(config, kv_process_memory(config));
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

bool kv_process_has_file(const struct kv_config *config, const char *name)
{
    char path[KV_CONFIG_TEXT_BYTES + NAME_MAX + 2];

    (void)snprintf(path, sizeof path, "%s/%s", config->data_dir, name);
    return access(path, F_OK) == 0;
}

void kv_process_explain_data_dir(const struct kv_config *config, struct kv_disk disk)
{
    int64_t free_bytes = disk.ops->free_bytes(disk.disk);

    kv_log_say("kvd: user %ld must be able to read and write %s and all files in it. A first start "
               "needs %" PRIu64 " MiB there (--wal-segment-size), and %" PRId64
               " MiB are free. Correct this, or choose another --data-dir",
               (long)getuid(),
               disk.name,
               (uint64_t)(config->wal_segment_bytes / KV_MIB),
               free_bytes < 0 ? 0 : free_bytes / (int64_t)KV_MIB);
}

uint64_t kv_process_boot_ns(void *arg)
{
    struct timespec now;

    (void)arg;
    KV_ASSERT(clock_gettime(CLOCK_BOOTTIME, &now) == 0);
    return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

int64_t kv_process_unix_ms(void *arg)
{
    struct timespec now;

    (void)arg;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}
