/* Puts at a steady rate through libkv, for measurements that act on the cluster meanwhile.
 *
 * Each line of input ends a period and prints it as one line of JSON; the end of input ends the
 * program. No put waits for another one, and its time counts from when it was due. */
#define _GNU_SOURCE
#include "proto/kv.pb-c.h"
#include <kv/async.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>
#include <uv.h>

enum {
    VALUE_BYTES = 256,
    KEYS = 100000,
    UNDER_WAY_MAX = 60000, /* libkv keeps 65536 */
    TIMES_MAX = 16 << 20,  /* of a period: over two hours at 2,000 a second */
};

static struct {
    struct kv_async *client;
    double interval_s;
    double due_s; /* of the next put */
    unsigned seed;
    uint8_t value[VALUE_BYTES];
    size_t n_under_way;
    /* of the period */
    float *times_ms;
    size_t n_times;
    unsigned long failed;
    double last_answer_s;
    double longest_gap_s;
    char message[512];
} load;

static double now_s(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static void fail(const char *message)
{
    load.failed++;
    snprintf(load.message, sizeof load.message, "%s", message);
}

/* arg: when the put was due, owned. */
static void
on_answer(void *arg, int status, const struct Kv__Reply *reply, const struct kv_error *error)
{
    const double s = now_s();
    double *due_s = arg;

    (void)reply;
    load.n_under_way--;
    if (status != 0) {
        fail(error->message);
    } else if (load.n_times < TIMES_MAX) {
        const double gap_s = s - load.last_answer_s;

        load.times_ms[load.n_times++] = (float)((s - *due_s) * 1e3);
        load.longest_gap_s = gap_s > load.longest_gap_s ? gap_s : load.longest_gap_s;
        load.last_answer_s = s;
    }
    free(due_s);
}

static void put(double due_s)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__Put command = KV__PUT__INIT;
    double *arg = malloc(sizeof *arg);
    char key[32];
    int size = snprintf(key, sizeof key, "steady/%d", rand_r(&load.seed) % KEYS);

    if (!arg) {
        abort();
    }
    *arg = due_s;
    command.key = (ProtobufCBinaryData){(size_t)size, (uint8_t *)key};
    command.value = (ProtobufCBinaryData){sizeof load.value, load.value};
    request.command_case = KV__REQUEST__COMMAND_PUT;
    request.put = &command;
    if (load.n_under_way == UNDER_WAY_MAX ||
        kv_async_call(load.client, &request, NULL, on_answer, arg, NULL) != 0) {
        free(arg);
        fail("too many puts wait");
        return;
    }
    load.n_under_way++;
}

static void on_due(uv_poll_t *poll, int status, int events)
{
    uint64_t n;
    int fd;

    (void)status;
    (void)events;
    if (uv_fileno((uv_handle_t *)poll, &fd) != 0 || read(fd, &n, sizeof n) != sizeof n) {
        return;
    }
    for (; n > 0; n--, load.due_s += load.interval_s) {
        put(load.due_s);
    }
}

static int compare_times(const void *a, const void *b)
{
    const float x = *(const float *)a;
    const float y = *(const float *)b;

    return (x > y) - (x < y);
}

static void end_period(void)
{
    const size_t n = load.n_times;

    qsort(load.times_ms, n, sizeof *load.times_ms, compare_times);
    printf("{\"done\": %zu, \"failed\": %lu, \"p50_ms\": %.2f, \"p99_ms\": %.2f, "
           "\"longest_ms\": %.1f, \"gap_ms\": %.1f, \"message\": \"%s\"}\n",
           n,
           load.failed,
           n ? (double)load.times_ms[n / 2] : 0,
           n ? (double)load.times_ms[n * 99 / 100] : 0,
           n ? (double)load.times_ms[n - 1] : 0,
           load.longest_gap_s * 1e3,
           load.message);
    fflush(stdout);
    load.n_times = load.failed = 0;
    load.longest_gap_s = 0;
    load.message[0] = '\0';
}

static void on_input(uv_poll_t *poll, int status, int events)
{
    char input[64];
    ssize_t size = read(STDIN_FILENO, input, sizeof input);

    (void)status;
    (void)events;
    for (ssize_t i = 0; i < size; i++) {
        if (input[i] == '\n') {
            end_period();
        }
    }
    if (size <= 0) {
        uv_stop(poll->loop);
    }
}

static int start_timer(double rate)
{
    const long interval_ns = (long)(1e9 / rate);
    struct itimerspec times = {
        .it_interval = {interval_ns / 1000000000, interval_ns % 1000000000},
    };
    int fd = timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC);

    times.it_value = times.it_interval;
    load.interval_s = (double)interval_ns / 1e9;
    load.last_answer_s = now_s();
    load.due_s = load.last_answer_s + load.interval_s;
    return fd < 0 || timerfd_settime(fd, 0, &times, NULL) != 0 ? -1 : fd;
}

int main(int argc, char **argv)
{
    struct kv_client_options options = {.endpoints = argc > 2 ? argv[1] : NULL, .name = "steady"};
    const double rate = argc > 2 ? atof(argv[2]) : 0;
    uv_loop_t *loop = uv_default_loop();
    uv_poll_t input;
    uv_poll_t due;
    struct kv_error error;
    int timer;

    load.times_ms = malloc(TIMES_MAX * sizeof *load.times_ms);
    if (rate < 1 || !load.times_ms || kv_async_open(loop, &options, &load.client, &error) < 0) {
        fprintf(stderr, "usage: steady_load ENDPOINTS PUTS_PER_SECOND\n");
        return 1;
    }
    for (size_t i = 0; i < sizeof load.value; i++) {
        load.value[i] = (uint8_t)rand_r(&load.seed);
    }
    timer = start_timer(rate);
    if (timer < 0 || uv_poll_init(loop, &due, timer) != 0 ||
        uv_poll_init(loop, &input, STDIN_FILENO) != 0 ||
        uv_poll_start(&due, UV_READABLE, on_due) != 0 ||
        uv_poll_start(&input, UV_READABLE, on_input) != 0) {
        fprintf(stderr, "steady_load: no timer, or no pipe as input\n");
        return 1;
    }
    uv_run(loop, UV_RUN_DEFAULT);
    uv_close((uv_handle_t *)&due, NULL);
    uv_close((uv_handle_t *)&input, NULL);
    kv_async_close(load.client, NULL, NULL);
    uv_run(loop, UV_RUN_DEFAULT);
    free(load.times_ms);
    return 0;
}
