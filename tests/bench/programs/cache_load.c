/* The clients of a cache, for tests/bench/cache. They speak RESP or Memcached's text protocol.
 *
 *   cache_load redis|memcached PORT KEYS VALUE_BYTES
 *
 * Each line of input is a phase, "MODE REQUESTS DEPTH". Its counts are printed as a line of JSON.
 *
 *   get    gets keys of a Zipf distribution, and sets those that are missing
 *   scan   does the same with keys that no request has named before
 *   set    sets such keys, without a get
 *
 * Each run draws the same keys in the same order. */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <err.h>
#include <inttypes.h>
#include <math.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

enum {
    CLIENTS = 32,
    DEPTH_MAX = 64,
    VALUE_BYTES_MAX = 4096,
    BUFFER_BYTES = DEPTH_MAX * 2 * VALUE_BYTES_MAX,
    PATIENCE_MS = 60000,
};
static constexpr double ZIPF_EXPONENT = 0.95;

/* A client sends a batch of gets or of sets, and waits for all of their replies. */
struct client {
    int fd;
    bool is_setting;
    size_t n_sent, n_answered, n_missing;
    uint64_t keys[DEPTH_MAX]; /* of the batch; the missing ones move to the front */
    size_t in_bytes;
    char in[BUFFER_BYTES];
};

static struct {
    bool is_redis;
    uint64_t n_keys, value_bytes, n_draws, n_cold_keys, n_random_words;
    struct client clients[CLIENTS];
} load;

static struct phase {
    char mode[8];
    uint64_t left, depth;
    uint64_t gets, hits, sets, set_bytes, errors;
} phase;

/* The finalizer of SplitMix64. */
static uint64_t mix(uint64_t x)
{
    x = (x ^ x >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    x = (x ^ x >> 27) * UINT64_C(0x94d049bb133111eb);
    return x ^ x >> 31;
}

/* Inverts the integral of the density. The name of a key tells nothing of its rank. */
static uint64_t next_key(void)
{
    const double power = 1 - ZIPF_EXPONENT;
    const double least = pow(0.5, power), most = pow((double)load.n_keys + 0.5, power);
    double uniform;

    if (strcmp(phase.mode, "get") != 0) {
        return mix(load.n_keys + ++load.n_cold_keys);
    }
    uniform = ldexp((double)(mix(++load.n_draws * UINT64_C(0x9e3779b97f4a7c15)) >> 11), -53);
    return mix((uint64_t)llround(pow(least + uniform * (most - least), 1 / power)));
}

static char *write_get(char *out, uint64_t key)
{
    phase.gets++;
    return out + (load.is_redis
                      ? sprintf(out, "*2\r\n$3\r\nGET\r\n$21\r\nitem:%016" PRIx64 "\r\n", key)
                      : sprintf(out, "get item:%016" PRIx64 "\r\n", key));
}

/* The size of a value is within a quarter of VALUE_BYTES. Its bytes are random. */
static char *write_set(char *out, uint64_t key)
{
    const size_t size = load.value_bytes * 3 / 4 + key % (load.value_bytes / 2 + 1);

    out +=
        load.is_redis
            ? sprintf(out, "*3\r\n$3\r\nSET\r\n$21\r\nitem:%016" PRIx64 "\r\n$%zu\r\n", key, size)
            : sprintf(out, "set item:%016" PRIx64 " 0 0 %zu\r\n", key, size);
    for (size_t i = 0; i < size; i += sizeof(uint64_t)) {
        const uint64_t word = mix(++load.n_random_words);

        memcpy(out + i, &word, sizeof word);
    }
    phase.sets++;
    phase.set_bytes += size;
    return mempcpy(out + size, "\r\n", 2);
}

/* False: the phase has no more requests for this client. */
static bool send_batch(struct client *client)
{
    static char out[BUFFER_BYTES];
    char *end = out;

    client->is_setting = client->n_missing > 0 || strcmp(phase.mode, "set") == 0;
    client->n_sent = client->n_missing;
    for (; client->n_missing == 0 && client->n_sent < phase.depth && phase.left > 0; phase.left--) {
        client->keys[client->n_sent++] = next_key();
    }
    client->n_answered = client->n_missing = 0;
    for (size_t i = 0; i < client->n_sent; i++) {
        end = (client->is_setting ? write_set : write_get)(end, client->keys[i]);
    }
    if (end > out && write(client->fd, out, (size_t)(end - out)) != end - out) {
        err(1, "write");
    }
    return client->n_sent > 0;
}

/* Counts the reply at `in`, and returns its size. 0: it is incomplete. */
static size_t take_reply(struct client *client, const char *in, size_t size)
{
    const char *newline = memchr(in, '\n', size);
    const size_t line = newline ? (size_t)(newline - in) + 1 : 0;
    size_t reply = line;

    if (line == 0) {
        return 0;
    }
    if (in[0] == 'V' || (in[0] == '$' && in[1] != '-')) {
        const char *length = load.is_redis ? in : memrchr(in, ' ', line);

        reply += strtoul(length + 1, nullptr, 10) + strlen(load.is_redis ? "\r\n" : "\r\nEND\r\n");
        if (reply > size) {
            return 0;
        }
        phase.hits++;
    } else if (in[0] == '$' || memcmp(in, "EN", 2) == 0) {
        client->keys[client->n_missing++] = client->keys[client->n_answered];
    } else if (in[0] != '+' && memcmp(in, "ST", 2) != 0 && phase.errors++ == 0) {
        warnx("%.*s", (int)line - 2, in);
    }
    client->n_answered++;
    return reply;
}

/* False: the client has finished the phase. */
static bool receive(struct client *client)
{
    const ssize_t n =
        read(client->fd, client->in + client->in_bytes, sizeof client->in - client->in_bytes);
    size_t at = 0;

    if (n <= 0) {
        errx(1, "the server has closed a connection");
    }
    client->in_bytes += (size_t)n;
    for (size_t reply; (reply = take_reply(client, client->in + at, client->in_bytes - at)) > 0;) {
        at += reply;
    }
    client->in_bytes -= at;
    memmove(client->in, client->in + at, client->in_bytes);
    return client->n_answered < client->n_sent || send_batch(client);
}

static void run_phase(int poller)
{
    int n_busy = 0;

    for (size_t i = 0; i < CLIENTS; i++) {
        n_busy += send_batch(&load.clients[i]);
    }
    while (n_busy > 0) {
        struct epoll_event events[CLIENTS];
        const int n = epoll_wait(poller, events, CLIENTS, PATIENCE_MS);

        if (n <= 0) {
            errx(1, "no reply within %d ms", PATIENCE_MS);
        }
        for (int i = 0; i < n; i++) {
            n_busy -= !receive(events[i].data.ptr);
        }
    }
    printf("{\"gets\":%" PRIu64 ",\"hits\":%" PRIu64 ",\"sets\":%" PRIu64 ",\"set_bytes\":%" PRIu64
           ",\"errors\":%" PRIu64 "}\n",
           phase.gets,
           phase.hits,
           phase.sets,
           phase.set_bytes,
           phase.errors);
    (void)fflush(stdout);
}

static void connect_client(struct client *client, uint16_t port, int poller)
{
    const struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = client};

    client->fd = socket(AF_INET, SOCK_STREAM, 0);
    if (client->fd < 0 ||
        connect(client->fd, (const struct sockaddr *)&address, sizeof address) != 0 ||
        setsockopt(client->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)) != 0 ||
        epoll_ctl(poller, EPOLL_CTL_ADD, client->fd, &event) != 0) {
        err(1, "port %u", port);
    }
}

int main(int argc, char **argv)
{
    const int poller = epoll_create1(0);
    char line[128];

    if (argc != 5) {
        errx(2, "usage: cache_load redis|memcached PORT KEYS VALUE_BYTES");
    }
    load.is_redis = strcmp(argv[1], "redis") == 0;
    load.n_keys = strtoull(argv[3], nullptr, 10);
    load.value_bytes = strtoull(argv[4], nullptr, 10);
    if (load.value_bytes > VALUE_BYTES_MAX) {
        errx(2, "VALUE_BYTES is at most %d", VALUE_BYTES_MAX);
    }
    for (size_t i = 0; i < CLIENTS; i++) {
        connect_client(&load.clients[i], (uint16_t)strtoul(argv[2], nullptr, 10), poller);
    }
    while (fgets(line, sizeof line, stdin)) {
        char *rest = line + strcspn(line, " ");

        phase = (struct phase){};
        (void)snprintf(phase.mode, sizeof phase.mode, "%.*s", (int)(rest - line), line);
        phase.left = strtoull(rest, &rest, 10);
        phase.depth = strtoull(rest, nullptr, 10);
        if (phase.depth == 0 || phase.depth > DEPTH_MAX) {
            errx(2, "a phase is \"MODE REQUESTS DEPTH\", with a depth of 1 to %d", DEPTH_MAX);
        }
        run_phase(poller);
    }
    return 0;
}
