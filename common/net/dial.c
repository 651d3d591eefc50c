#include "common/net/dial.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <poll.h>
#include <stdint.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

/* At once. A further one replaces the oldest. */
enum { ATTEMPTS_MAX = 16 };

struct race {
    struct pollfd attempts[ATTEMPTS_MAX]; /* the oldest first */
    nfds_t n;
    int error; /* of the last one that failed */
};

static int64_t now_ms(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* Returns the socket of the attempt. */
static int take_attempt(struct race *race, nfds_t i)
{
    const int fd = race->attempts[i].fd;

    memmove(&race->attempts[i], &race->attempts[i + 1], (--race->n - i) * sizeof race->attempts[0]);
    return fd;
}

/* False: it has failed already. */
static bool begin_attempt(struct race *race, const struct addrinfo *to)
{
    const int fd = socket(to->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    if (fd < 0 || (connect(fd, to->ai_addr, to->ai_addrlen) != 0 && errno != EINPROGRESS)) {
        race->error = errno;
        if (fd >= 0) {
            close(fd);
        }
        return false;
    }
    if (race->n == ATTEMPTS_MAX) {
        close(take_attempt(race, 0));
    }
    race->attempts[race->n++] = (struct pollfd){.fd = fd, .events = POLLOUT};
    return true;
}

/* Waits until one attempt ends. Returns its socket if it is connected, else -1. */
static int await_attempt(struct race *race, int64_t wait_ms)
{
    socklen_t size = sizeof race->error;
    nfds_t i = 0;
    int fd;

    if (poll(race->attempts, race->n, (int)wait_ms) <= 0) {
        return -1;
    }
    while (race->attempts[i].revents == 0) {
        i++;
    }
    fd = take_attempt(race, i);
    if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &race->error, &size) != 0 ||
        (race->error == 0 && fcntl(fd, F_SETFL, 0) != 0)) {
        race->error = errno;
    }
    if (race->error != 0) {
        close(fd);
        return -1;
    }
    return fd;
}

int kv_dial(const struct addrinfo *addresses, int timeout_ms, bool (*is_stopped)(void))
{
    const struct addrinfo *next = addresses;
    struct race race = {.error = EADDRNOTAVAIL};
    int64_t next_ms = 0, end_ms = 0;
    int fd = -1;

    while (fd < 0 && (next || race.n > 0)) {
        const int64_t at_ms = now_ms(), left_ms = (next ? next_ms : end_ms) - at_ms;
        const nfds_t n_before = race.n;

        if (is_stopped && is_stopped()) {
            race.error = EINTR;
            break;
        }
        if (next && left_ms <= 0) {
            if (begin_attempt(&race, next)) {
                next_ms = at_ms + KV_DIAL_NEXT_MS;
                end_ms = at_ms + timeout_ms;
            }
            next = next->ai_next;
            continue;
        }
        fd = await_attempt(&race,
                           left_ms <= 0                ? 0
                           : left_ms < KV_DIAL_NEXT_MS ? left_ms
                                                       : KV_DIAL_NEXT_MS);
        if (race.n < n_before) {
            next_ms = 0;
        } else if (left_ms <= 0) {
            race.error = ETIMEDOUT;
            break;
        }
    }
    while (race.n > 0) {
        close(take_attempt(&race, 0));
    }
    errno = race.error;
    return fd;
}
