/* Many libkv clients on one loop. Each keeps a number of requests for its own counter in progress.
 *
 * A line of input ends a period and prints it as one line of JSON. After the end of input the
 * requests finish. The last line has each client's count of successful requests. */
#define _GNU_SOURCE
#include "proto/kv.pb-c.h"
#include <inttypes.h>
#include <kv/async.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <uv.h>

/* The slowest request shows whether the default deadline would do. */
enum { CLIENTS_MAX = 256, DEADLINE_MS = 120000 };

struct client {
    struct kv_async *async;
    char key[32];
    uint64_t n_done;
};

struct request {
    struct client *client;
    uint64_t began_ms;
};

static struct {
    struct client clients[CLIENTS_MAX];
    size_t n_clients;
    size_t n_in_progress;
    bool reads;
    bool is_ending;
    struct period {
        uint64_t began_ms;
        uint64_t slowest_ms;
        uint64_t n_done;
    } period;
} crowd;

static void give_up(const char *message)
{
    fprintf(stderr, "crowd: %s\n", message);
    exit(1);
}

static void send_request(struct request *request);

static void
on_answer(void *arg, int status, const struct Kv__Reply *reply, const struct kv_error *error)
{
    struct request *request = arg;
    const uint64_t took_ms = uv_now(uv_default_loop()) - request->began_ms;

    (void)reply;
    if (status != 0) {
        give_up(error->message);
    }
    request->client->n_done++;
    crowd.period.n_done++;
    if (took_ms > crowd.period.slowest_ms) {
        crowd.period.slowest_ms = took_ms;
    }
    if (!crowd.is_ending) {
        send_request(request);
    } else if (--crowd.n_in_progress == 0) {
        uv_stop(uv_default_loop());
    }
}

static void send_request(struct request *request)
{
    struct client *client = request->client;
    Kv__Request command = KV__REQUEST__INIT;
    Kv__CounterAdd add = KV__COUNTER_ADD__INIT;
    Kv__CounterGet get = KV__COUNTER_GET__INIT;
    int status;

    add.key = get.key = (ProtobufCBinaryData){strlen(client->key), (uint8_t *)client->key};
    add.delta = 1;
    if (crowd.reads) {
        command.command_case = KV__REQUEST__COMMAND_COUNTER_GET;
        command.counter_get = &get;
    } else {
        command.command_case = KV__REQUEST__COMMAND_COUNTER_ADD;
        command.counter_add = &add;
    }
    request->began_ms = uv_now(uv_default_loop());
    status = kv_async_call(client->async, &command, NULL, on_answer, request, NULL);
    if (status != 0) {
        give_up(kv_status_text(status));
    }
}

static void end_period(uint64_t now_ms)
{
    printf("{\"ms\": %" PRIu64 ", \"done\": %" PRIu64 ", \"slowest_ms\": %" PRIu64 "}\n",
           now_ms - crowd.period.began_ms,
           crowd.period.n_done,
           crowd.period.slowest_ms);
    fflush(stdout);
    crowd.period = (struct period){.began_ms = now_ms};
}

static void on_input(uv_poll_t *poll, int status, int events)
{
    char byte;

    (void)status;
    (void)events;
    if (read(STDIN_FILENO, &byte, 1) != 1) {
        crowd.is_ending = true;
        uv_close((uv_handle_t *)poll, NULL);
    } else if (byte == '\n') {
        end_period(uv_now(poll->loop));
    }
}

static void open_clients(uv_loop_t *loop, const char *endpoints, const char *ca)
{
    const struct kv_tls_options tls = {.ca = ca};
    const struct kv_client_options options = {
        .endpoints = endpoints, .stay = true, .deadline_ms = DEADLINE_MS, .tls = ca ? &tls : NULL};
    struct kv_error error;

    for (size_t i = 0; i < crowd.n_clients; i++) {
        snprintf(crowd.clients[i].key, sizeof crowd.clients[i].key, "crowd/%zu", i);
        if (kv_async_open(loop, &options, &crowd.clients[i].async, &error) != 0) {
            give_up(error.message);
        }
    }
}

static void close_clients(uv_loop_t *loop)
{
    for (size_t i = 0; i < crowd.n_clients; i++) {
        printf("%s%" PRIu64, i == 0 ? "[" : ", ", crowd.clients[i].n_done);
        kv_async_close(crowd.clients[i].async, NULL, NULL);
    }
    puts("]");
    uv_run(loop, UV_RUN_DEFAULT);
}

int main(int argc, char **argv)
{
    uv_loop_t *loop = uv_default_loop();
    struct request *requests;
    uv_poll_t input;

    if (argc >= 5) {
        crowd.reads = strcmp(argv[2], "get") == 0;
        crowd.n_clients = strtoul(argv[3], NULL, 10);
        crowd.n_in_progress = crowd.n_clients * strtoul(argv[4], NULL, 10);
    }
    if (crowd.n_in_progress == 0 || crowd.n_clients > CLIENTS_MAX) {
        give_up("usage: crowd ENDPOINTS add|get CLIENTS DEPTH [CA_FILE]");
    }
    requests = calloc(crowd.n_in_progress, sizeof *requests);
    if (!requests || uv_poll_init(loop, &input, STDIN_FILENO) != 0 ||
        uv_poll_start(&input, UV_READABLE, on_input) != 0) {
        give_up("no memory, or no pipe as input");
    }
    signal(SIGPIPE, SIG_IGN);
    open_clients(loop, argv[1], argv[5]);
    crowd.period.began_ms = uv_now(loop);
    for (size_t i = 0; i < crowd.n_in_progress; i++) {
        requests[i].client = &crowd.clients[i % crowd.n_clients];
        send_request(&requests[i]);
    }
    uv_run(loop, UV_RUN_DEFAULT);
    end_period(uv_now(loop));
    close_clients(loop);
    free(requests);
    return 0;
}
