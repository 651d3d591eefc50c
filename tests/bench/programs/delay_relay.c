/* A relay on loopback that delays all bytes, as a distance between nodes does. It needs much less
 * CPU time than tests/support/cluster/relay.py, and keeps a delay below a millisecond.
 *
 *   delay_relay DELAY_US PORT TARGET_PORT [PORT TARGET_PORT]...
 *
 * A connection to a PORT is passed on to its TARGET_PORT. The delay applies in each direction. One
 * thread serves all connections, so a receiver with a full socket delays the others too. */
#define _GNU_SOURCE

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { FDS_MAX = 1024, EVENTS_MAX = 64, READ_BYTES = 256 << 10, SECOND_NS = 1000000000 };

/* The bytes of one read. A piece without bytes is the end of that direction. */
struct piece {
    struct piece *next;
    int64_t due_ns;
    int sink;
    size_t size;
    char bytes[];
};

static struct {
    int epoll;
    int64_t delay_ns;
    struct piece *first, *last; /* all have the same delay, so the first is due first */
    struct {
        const char *target_port; /* of a listener */
        int partner;
        bool is_shut; /* it has been sent the end */
    } sockets[FDS_MAX];
} relay;

static void require(bool is_true, const char *what)
{
    if (!is_true) {
        perror(what);
        exit(1);
    }
}

static int64_t now_ns(void)
{
    struct timespec time;

    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec * SECOND_NS + time.tv_nsec;
}

static struct sockaddr_in address_of(const char *port)
{
    return (struct sockaddr_in){.sin_family = AF_INET,
                                .sin_port = htons((uint16_t)atoi(port)),
                                .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

static void watch(int fd, int partner)
{
    struct epoll_event event = {.events = EPOLLIN, .data.fd = fd};

    require(fd < FDS_MAX && epoll_ctl(relay.epoll, EPOLL_CTL_ADD, fd, &event) == 0, "epoll_ctl");
    require(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)) == 0, "TCP_NODELAY");
    relay.sockets[fd].partner = partner;
    relay.sockets[fd].is_shut = false;
}

static void listen_at(const char *port, const char *target_port)
{
    const struct sockaddr_in address = address_of(port);
    const int fd = socket(AF_INET, SOCK_STREAM, 0);

    require(fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) == 0 &&
                bind(fd, (const struct sockaddr *)&address, sizeof address) == 0 &&
                listen(fd, FDS_MAX) == 0,
            "listen");
    watch(fd, -1);
    relay.sockets[fd].target_port = target_port;
}

static void accept_at(int listener)
{
    const struct sockaddr_in address = address_of(relay.sockets[listener].target_port);
    const int near = accept(listener, nullptr, nullptr);
    const int far = socket(AF_INET, SOCK_STREAM, 0);

    require(near >= 0 && far >= 0, "accept");
    if (connect(far, (const struct sockaddr *)&address, sizeof address) != 0) {
        close(near);
        close(far);
        return;
    }
    watch(near, far);
    watch(far, near);
}

static void receive(int fd)
{
    static char bytes[READ_BYTES];
    const int64_t due_ns = now_ns() + relay.delay_ns;
    const ssize_t n = recv(fd, bytes, sizeof bytes, 0);
    const size_t size = n > 0 ? (size_t)n : 0;
    struct piece *piece = malloc(sizeof *piece + size);

    require(piece, "malloc");
    *piece = (struct piece){.due_ns = due_ns, .sink = relay.sockets[fd].partner, .size = size};
    memcpy(piece->bytes, bytes, size);
    *(relay.first ? &relay.last->next : &relay.first) = piece;
    relay.last = piece;
    if (size == 0) {
        require(epoll_ctl(relay.epoll, EPOLL_CTL_DEL, fd, nullptr) == 0, "epoll_ctl");
    }
}

/* Ends one direction. After the second one no piece names either socket. */
static void shut(int fd)
{
    const int partner = relay.sockets[fd].partner;

    (void)shutdown(fd, SHUT_WR);
    relay.sockets[fd].is_shut = true;
    if (relay.sockets[partner].is_shut) {
        close(fd);
        close(partner);
    }
}

/* Sends what is due. Returns the time until the next piece is due, or 0 if there is none. */
static int64_t send_due(void)
{
    while (relay.first) {
        struct piece *piece = relay.first;
        const int64_t wait_ns = piece->due_ns - now_ns();

        if (wait_ns > 0) {
            return wait_ns;
        }
        if (piece->size == 0) {
            shut(piece->sink);
        } else {
            /* The other direction notices a closed sink. */
            (void)send(piece->sink, piece->bytes, piece->size, MSG_NOSIGNAL);
        }
        relay.first = piece->next;
        free(piece);
    }
    return 0;
}

int main(int argc, char **argv)
{
    if (argc < 4 || argc % 2 != 0) {
        (void)fputs("usage: delay_relay DELAY_US PORT TARGET_PORT [PORT TARGET_PORT]...\n", stderr);
        return 2;
    }
    (void)prctl(PR_SET_TIMERSLACK, 1UL);
    relay.epoll = epoll_create1(0);
    relay.delay_ns = atoll(argv[1]) * 1000;
    for (int i = 2; i < argc; i += 2) {
        listen_at(argv[i], argv[i + 1]);
    }
    for (;;) {
        struct epoll_event events[EVENTS_MAX];
        const int64_t wait_ns = send_due();
        const struct timespec wait = {wait_ns / SECOND_NS, wait_ns % SECOND_NS};
        const int n =
            epoll_pwait2(relay.epoll, events, EVENTS_MAX, wait_ns ? &wait : nullptr, nullptr);

        for (int i = 0; i < n; i++) {
            const int fd = events[i].data.fd;

            if (relay.sockets[fd].target_port) {
                accept_at(fd);
            } else {
                receive(fd);
            }
        }
    }
}
