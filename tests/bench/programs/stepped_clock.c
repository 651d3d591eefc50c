/* Preloaded into a server under callgrind by tests/bench/instructions. The load sets all clocks, so
 * timers and time slices depend neither on callgrind's speed nor on the host's other work. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>
#include <valgrind/callgrind.h>

enum { SECOND_NS = 1000000000, UNIX_START_SECONDS = 1800000000 };
enum order { ORDER_NONE, ORDER_COUNT, ORDER_DUMP };

/* The content of the file that KV_STEPPED_CLOCK names. */
struct control {
    _Atomic int64_t now_ns;
    _Atomic int64_t order;
};

static struct control before_start;
static struct control *control = &before_start;

__attribute__((constructor)) static void map_control(void)
{
    const char *path = getenv("KV_STEPPED_CLOCK");
    const int fd = path ? open(path, O_RDWR | O_CLOEXEC) : -1;

    control = mmap(NULL, sizeof *control, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (control == MAP_FAILED) {
        abort();
    }
    close(fd);
}

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name) */
int clock_gettime(clockid_t clock, struct timespec *ret_time)
{
    const int64_t now_ns = control->now_ns;

    ret_time->tv_sec = now_ns / SECOND_NS + (clock == CLOCK_REALTIME ? UNIX_START_SECONDS : 0);
    ret_time->tv_nsec = now_ns % SECOND_NS;
    return 0;
}

int gettimeofday(struct timeval *ret_time, void *zone)
{
    const int64_t now_ns = control->now_ns;

    (void)zone;
    *ret_time =
        (struct timeval){now_ns / SECOND_NS + UNIX_START_SECONDS, now_ns % SECOND_NS / 1000};
    return 0;
}

/* No wait times out. The load interrupts all waits when it sets the clock. */
int epoll_pwait(int fd, struct epoll_event *events, int n, int timeout_ms, const sigset_t *mask)
{
    const int64_t order = atomic_exchange(&control->order, ORDER_NONE);

    if (order == ORDER_COUNT) {
        CALLGRIND_START_INSTRUMENTATION;
        CALLGRIND_ZERO_STATS;
    } else if (order == ORDER_DUMP) {
        CALLGRIND_DUMP_STATS;
    }
    return (int)syscall(SYS_epoll_pwait, fd, events, n, timeout_ms ? -1 : 0, mask, sizeof(int64_t));
}

int epoll_wait(int fd, struct epoll_event *events, int n, int timeout_ms)
{
    return epoll_pwait(fd, events, n, timeout_ms, NULL);
}
/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */
