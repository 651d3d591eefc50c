/* The floor of the benchmarks: the least work for a durable, replicated SET. The server parses
 * RESP, logs, replicates and answers. It keeps no keys, has no checksums, and never reads its log.
 * One thread does all, and a failed system call ends the process.
 *
 *   floor_server LOG_FILE DEPTH PORT [FOLLOWER_PORT]...
 *
 * The SETs that arrive together form a batch. A batch is one direct, synced write by Linux AIO, and
 * up to DEPTH of them are in progress. A leader also sends each batch to its followers, as the
 * value of one SET, so a follower is the same program. The leader answers a batch when its own disk
 * and a majority of all disks have it. Any other command gets an error at once. */
#define _GNU_SOURCE

#include <fcntl.h>
#include <linux/aio_abi.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum { BLOCK_BYTES = 4096, LOG_BYTES = 64 << 20, READ_BYTES = 64 << 10, SECOND_NS = 1000000000 };
enum { FDS_MAX = 2048, FOLLOWERS_MAX = 6, DEPTH_MAX = 8, REPLIES_AT_ONCE = 1024 };
/* More batches than DEPTH_MAX, because a written batch can still wait for a distant follower. */
enum { BATCHES = 16, BATCH_BYTES_MAX = 32 << 20 };

static constexpr char OK[] = "+OK\r\n";
static constexpr size_t OK_BYTES = sizeof OK - 1;

struct connection {
    char *input;
    size_t size, capacity;
    unsigned n_waiting[BATCHES]; /* its SETs in each batch */
    bool is_follower;
    uint64_t reply_bytes; /* of a follower: OK_BYTES for each batch that it has synced */
};

struct batch {
    char *bytes;
    size_t size;
    int fds[FDS_MAX]; /* the connections that wait for it */
    int n_fds;
    int64_t began_ns;
    bool is_synced;
};

static struct {
    int epoll, listener, log, completions;
    aio_context_t aio;
    int depth, n_writing;
    int64_t log_offset;
    int64_t write_ns; /* moving average of one write */
    int64_t next_begin_ns;
    uint64_t n_begun, n_answered; /* batch n_begun takes new SETs */
    int followers[FOLLOWERS_MAX];
    int n_followers;
    struct batch batches[BATCHES];
    struct connection connections[FDS_MAX];
    char replies[REPLIES_AT_ONCE * OK_BYTES];
} server;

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

static void watch(int fd)
{
    struct epoll_event event = {.events = EPOLLIN, .data.fd = fd};

    require(fd >= 0 && fd < FDS_MAX, "a new descriptor");
    require(epoll_ctl(server.epoll, EPOLL_CTL_ADD, fd, &event) == 0, "epoll_ctl");
}

static void add_connection(int fd)
{
    watch(fd);
    require(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)) == 0, "TCP_NODELAY");
}

/* Reads a line such as "$256\r\n". Returns the place after it, or nullptr if it is incomplete. */
static const char *parse_length(const char *at, const char *end, size_t *ret_length)
{
    const char *newline = memchr(at, '\n', (size_t)(end - at));
    size_t length = 0;

    if (!newline) {
        return nullptr;
    }
    for (at++; at < newline - 1; at++) {
        length = length * 10 + (size_t)(*at - '0');
    }
    *ret_length = length;
    return newline + 1;
}

/* Returns the place after one command, or nullptr if it is incomplete. */
static const char *parse_command(const char *at, const char *end, bool *ret_is_set)
{
    size_t n_words = 0;

    at = parse_length(at, end, &n_words);
    for (size_t i = 0; at && i < n_words; i++) {
        size_t size;

        at = parse_length(at, end, &size);
        if (!at || size + 2 > (size_t)(end - at)) {
            return nullptr;
        }
        if (i == 0) {
            *ret_is_set = size == 3 && strncasecmp(at, "SET", 3) == 0;
        }
        at += size + 2;
    }
    return at;
}

static void add_to_batch(int fd, const char *command, size_t size)
{
    const size_t slot = server.n_begun % BATCHES;
    struct batch *batch = &server.batches[slot];

    require(size <= BATCH_BYTES_MAX - batch->size && batch->n_fds < FDS_MAX, "a batch is full");
    memcpy(batch->bytes + batch->size, command, size);
    batch->size += size;
    if (server.connections[fd].n_waiting[slot]++ == 0) {
        batch->fds[batch->n_fds++] = fd;
    }
}

static void take_commands(int fd)
{
    static constexpr char refusal[] = "-ERR the floor knows only SET\r\n";
    struct connection *connection = &server.connections[fd];
    const char *at = connection->input, *end = at + connection->size;
    bool is_set = false;

    for (const char *next; (next = parse_command(at, end, &is_set)); at = next) {
        if (is_set) {
            add_to_batch(fd, at, (size_t)(next - at));
        } else {
            (void)send(fd, refusal, sizeof refusal - 1, 0);
        }
    }
    connection->size = (size_t)(end - at);
    memmove(connection->input, at, connection->size);
}

static void receive(int fd)
{
    struct connection *connection = &server.connections[fd];
    ssize_t n;

    if (connection->capacity - connection->size < READ_BYTES) {
        connection->capacity = 2 * connection->size + READ_BYTES;
        connection->input = realloc(connection->input, connection->capacity);
        require(connection->input, "realloc");
    }
    n = recv(fd, connection->input + connection->size, connection->capacity - connection->size, 0);
    if (connection->is_follower) {
        require(n > 0, "a follower has gone");
        connection->reply_bytes += (uint64_t)n;
    } else if (n > 0) {
        connection->size += (size_t)n;
        take_commands(fd);
    } else {
        free(connection->input);
        *connection = (struct connection){};
        close(fd);
    }
}

static void replicate(const struct batch *batch)
{
    char head[64], tail[] = "\r\n";
    const int n = snprintf(head, sizeof head, "*2\r\n$3\r\nSET\r\n$%zu\r\n", batch->size);
    const struct iovec parts[] = {{head, (size_t)n}, {batch->bytes, batch->size}, {tail, 2}};

    for (int i = 0; i < server.n_followers; i++) {
        require(writev(server.followers[i], parts, 3) == n + (ssize_t)batch->size + 2, "writev");
    }
}

/* Submits the write of a batch. The log is a ring, so each write is an overwrite. */
static void write_to_log(const struct batch *batch)
{
    const size_t size = (batch->size + BLOCK_BYTES - 1) / BLOCK_BYTES * BLOCK_BYTES;
    const int64_t offset = server.log_offset + (int64_t)size > LOG_BYTES ? 0 : server.log_offset;
    struct iocb request = {.aio_data = (uint64_t)(batch - server.batches),
                           .aio_lio_opcode = IOCB_CMD_PWRITE,
                           .aio_fildes = (uint32_t)server.log,
                           .aio_buf = (uintptr_t)batch->bytes,
                           .aio_nbytes = size,
                           .aio_offset = offset,
                           .aio_flags = IOCB_FLAG_RESFD,
                           .aio_resfd = (uint32_t)server.completions};

    require(syscall(SYS_io_submit, server.aio, 1L, &(struct iocb *){&request}) == 1, "io_submit");
    server.log_offset = offset + (int64_t)size;
    server.n_writing++;
}

/* Begins the open batch if it is due. Returns the time until it is due, or 0 if only an event can
 * change that. A leader spaces its writes evenly, and so gives its followers the same rhythm. */
static int64_t begin_batch(void)
{
    struct batch *batch = &server.batches[server.n_begun % BATCHES];

    if (batch->size == 0 || server.n_writing == server.depth ||
        server.n_begun - server.n_answered == BATCHES - 1) {
        return 0;
    }
    batch->began_ns = now_ns();
    if (server.n_followers > 0 && server.n_writing > 0 && batch->began_ns < server.next_begin_ns) {
        return server.next_begin_ns - batch->began_ns;
    }
    server.next_begin_ns = batch->began_ns + server.write_ns / server.depth;
    server.n_begun++;
    replicate(batch);
    write_to_log(batch);
    return 0;
}

static void take_completions(void)
{
    struct io_event events[DEPTH_MAX];
    eventfd_t count;
    long n;

    require(eventfd_read(server.completions, &count) == 0, "eventfd_read");
    n = syscall(SYS_io_getevents, server.aio, 0L, (long)DEPTH_MAX, events, &(struct timespec){});
    require(n >= 0, "io_getevents");
    for (long i = 0; i < n; i++) {
        struct batch *batch = &server.batches[events[i].data];

        require(events[i].res >= (int64_t)batch->size, "a write of the log");
        batch->is_synced = true;
        server.write_ns += (now_ns() - batch->began_ns - server.write_ns) / 16;
        server.n_writing--;
    }
}

static bool is_committed(uint64_t number)
{
    int n_copies = 1;

    for (int i = 0; i < server.n_followers; i++) {
        n_copies += server.connections[server.followers[i]].reply_bytes / OK_BYTES > number;
    }
    return server.batches[number % BATCHES].is_synced && 2 * n_copies > server.n_followers + 1;
}

static void answer_committed(void)
{
    for (; is_committed(server.n_answered); server.n_answered++) {
        const size_t slot = server.n_answered % BATCHES;
        struct batch *batch = &server.batches[slot];

        for (int i = 0; i < batch->n_fds; i++) {
            unsigned *n_waiting = &server.connections[batch->fds[i]].n_waiting[slot];

            while (*n_waiting > 0) {
                const unsigned n = *n_waiting < REPLIES_AT_ONCE ? *n_waiting : REPLIES_AT_ONCE;

                (void)send(batch->fds[i], server.replies, n * OK_BYTES, 0);
                *n_waiting -= n;
            }
        }
        batch->size = 0;
        batch->n_fds = 0;
        batch->is_synced = false;
    }
}

/* Fills the file first, so that a later sync has no metadata to write. */
static void open_log(const char *path)
{
    enum { SLICE_BYTES = 1 << 20 };

    for (int i = 0; i < BATCHES; i++) {
        server.batches[i].bytes = aligned_alloc(BLOCK_BYTES, BATCH_BYTES_MAX);
        require(server.batches[i].bytes, "aligned_alloc");
    }
    server.log = open(path, O_CREAT | O_WRONLY | O_DIRECT | O_DSYNC, 0600);
    require(server.log >= 0, path);
    memset(server.batches[0].bytes, 0, SLICE_BYTES);
    for (int i = 0; i < LOG_BYTES / SLICE_BYTES; i++) {
        require(write(server.log, server.batches[0].bytes, SLICE_BYTES) == SLICE_BYTES, path);
    }
    require(fsync(server.log) == 0, path);
    require(syscall(SYS_io_setup, (long)DEPTH_MAX, &server.aio) == 0, "io_setup");
    server.completions = eventfd(0, 0);
    watch(server.completions);
}

static struct sockaddr_in address_of(const char *port)
{
    return (struct sockaddr_in){.sin_family = AF_INET,
                                .sin_port = htons((uint16_t)atoi(port)),
                                .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

static void add_follower(const char *port)
{
    const struct sockaddr_in address = address_of(port);
    const int fd = socket(AF_INET, SOCK_STREAM, 0);

    add_connection(fd);
    require(connect(fd, (const struct sockaddr *)&address, sizeof address) == 0, "connect");
    server.connections[fd].is_follower = true;
    server.followers[server.n_followers++] = fd;
}

static void listen_at(const char *port)
{
    const struct sockaddr_in address = address_of(port);
    const int fd = socket(AF_INET, SOCK_STREAM, 0);

    require(fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) == 0 &&
                bind(fd, (const struct sockaddr *)&address, sizeof address) == 0 &&
                listen(fd, FDS_MAX) == 0,
            "listen");
    server.listener = fd;
    watch(fd);
}

static void run_turn(void)
{
    static struct epoll_event events[FDS_MAX];
    const int64_t wait_ns = begin_batch();
    const struct timespec wait = {wait_ns / SECOND_NS, wait_ns % SECOND_NS};
    const int n = epoll_pwait2(server.epoll, events, FDS_MAX, wait_ns ? &wait : nullptr, nullptr);

    for (int i = 0; i < n; i++) {
        const int fd = events[i].data.fd;

        if (fd == server.listener) {
            add_connection(accept(fd, nullptr, nullptr));
        } else if (fd == server.completions) {
            take_completions();
        } else {
            receive(fd);
        }
    }
    answer_committed();
}

int main(int argc, char **argv)
{
    server.depth = argc >= 4 ? atoi(argv[2]) : 0;
    if (server.depth < 1 || server.depth > DEPTH_MAX || argc > 4 + FOLLOWERS_MAX) {
        (void)fputs("usage: floor_server LOG_FILE DEPTH PORT [FOLLOWER_PORT]...\n", stderr);
        return 2;
    }
    (void)signal(SIGPIPE, SIG_IGN);
    (void)prctl(PR_SET_TIMERSLACK, 1UL);
    for (size_t i = 0; i < REPLIES_AT_ONCE; i++) {
        memcpy(server.replies + i * OK_BYTES, OK, OK_BYTES);
    }
    server.epoll = epoll_create1(0);
    open_log(argv[1]);
    for (int i = 4; i < argc; i++) {
        add_follower(argv[i]);
    }
    listen_at(argv[3]);
    for (;;) {
        run_turn();
    }
}
