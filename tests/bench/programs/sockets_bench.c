/* What loopback TCP allows a server that does no work: the limits of the rows with many
 * connections. One thread is the server, and one is all clients. Figures for people; nothing is
 * asserted.
 *
 *   sockets_bench
 */
#include "common/assert.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

/* The sizes are those of a get of 256 bytes, and of an event with 32. */
enum { REQUEST_BYTES = 30, REPLY_BYTES = 300, EVENT_BYTES = 80 };
enum { CONNECTIONS_MAX = 1000, REQUESTS = 100000, FAN_OUTS = 51, WAIT_MS = 10000 };

/* One end of all connections. */
struct side {
    int fds[CONNECTIONS_MAX];
    int epoll;
    size_t answer_bytes; /* to each message; 0: none */
    int n_messages;      /* that it waits for */
};

static struct side server, clients;
static const uint8_t message[REPLY_BYTES];

static double now_ms(void)
{
    struct timespec time;

    clock_gettime(CLOCK_MONOTONIC, &time);
    return (double)time.tv_sec * 1e3 + (double)time.tv_nsec / 1e6;
}

static void add(struct side *side, int i, int fd)
{
    struct epoll_event event = {.events = EPOLLIN, .data.fd = fd};
    const int yes = 1;

    KV_ASSERT(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes) == 0);
    KV_ASSERT(epoll_ctl(side->epoll, EPOLL_CTL_ADD, fd, &event) == 0);
    side->fds[i] = fd;
}

static void open_connections(int n)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof address;
    const int listener = socket(AF_INET, SOCK_STREAM, 0);

    KV_ASSERT(listener >= 0 && bind(listener, (struct sockaddr *)&address, size) == 0);
    KV_ASSERT(getsockname(listener, (struct sockaddr *)&address, &size) == 0);
    KV_ASSERT(listen(listener, 1) == 0);
    server.epoll = epoll_create1(0);
    clients.epoll = epoll_create1(0);
    for (int i = 0; i < n; i++) {
        const int fd = socket(AF_INET, SOCK_STREAM, 0);

        KV_ASSERT(fd >= 0 && connect(fd, (struct sockaddr *)&address, size) == 0);
        add(&clients, i, fd);
        add(&server, i, accept(listener, NULL, NULL));
    }
    close(listener);
}

static void close_side(const struct side *side, int n)
{
    for (int i = 0; i < n; i++) {
        close(side->fds[i]);
    }
    close(side->epoll);
}

static void send_to_all(const struct side *side, int n, size_t size)
{
    for (int i = 0; i < n; i++) {
        KV_ASSERT(send(side->fds[i], message, size, 0) > 0);
    }
}

static void *serve(void *arg)
{
    const struct side *side = arg;
    struct epoll_event events[CONNECTIONS_MAX];
    uint8_t bytes[REPLY_BYTES];

    for (int left = side->n_messages; left > 0;) {
        const int n = epoll_wait(side->epoll, events, CONNECTIONS_MAX, WAIT_MS);

        KV_ASSERT(n > 0);
        for (int i = 0; i < n; i++, left--) {
            KV_ASSERT(recv(events[i].data.fd, bytes, sizeof bytes, 0) > 0);
            KV_ASSERT(side->answer_bytes == 0 ||
                      send(events[i].data.fd, message, side->answer_bytes, 0) > 0);
        }
    }
    return NULL;
}

static void measure_requests(int n)
{
    pthread_t thread;
    double began_ms;

    open_connections(n);
    server.answer_bytes = REPLY_BYTES;
    clients.answer_bytes = REQUEST_BYTES;
    server.n_messages = REQUESTS;
    clients.n_messages = REQUESTS;
    began_ms = now_ms();
    send_to_all(&clients, n, REQUEST_BYTES);
    KV_ASSERT(pthread_create(&thread, NULL, serve, &clients) == 0);
    serve(&server);
    KV_ASSERT(pthread_join(thread, NULL) == 0);
    printf("%d clients, one request each: %.0f/s\n", n, REQUESTS * 1e3 / (now_ms() - began_ms));
    close_side(&clients, n);
    close_side(&server, n);
}

static int compare_times(const void *a, const void *b)
{
    return (*(const double *)a > *(const double *)b) - (*(const double *)a < *(const double *)b);
}

static void measure_fan_out(int n)
{
    double times_ms[FAN_OUTS];

    open_connections(n);
    clients.answer_bytes = 0;
    clients.n_messages = n;
    for (int i = 0; i < FAN_OUTS; i++) {
        pthread_t thread;

        KV_ASSERT(pthread_create(&thread, NULL, serve, &clients) == 0);
        times_ms[i] = now_ms();
        send_to_all(&server, n, EVENT_BYTES);
        KV_ASSERT(pthread_join(thread, NULL) == 0);
        times_ms[i] = now_ms() - times_ms[i];
    }
    qsort(times_ms, FAN_OUTS, sizeof times_ms[0], compare_times);
    printf("one event to %d connections: the last receives it after %.1f ms (p50)\n",
           n,
           times_ms[FAN_OUTS / 2]);
    close_side(&clients, n);
    close_side(&server, n);
}

int main(void)
{
    struct rlimit files;

    KV_ASSERT(getrlimit(RLIMIT_NOFILE, &files) == 0);
    files.rlim_cur = files.rlim_max;
    KV_ASSERT(setrlimit(RLIMIT_NOFILE, &files) == 0);
    measure_requests(64);
    measure_requests(CONNECTIONS_MAX);
    measure_fan_out(CONNECTIONS_MAX);
    return 0;
}
