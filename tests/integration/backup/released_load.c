/* Written against the libkv of the first release, and compiled with it: counts through it from some
 * threads until the end of input, with writes among them that are to be refused. One line of JSON:
 * requests, failures, what was done twice or not at all, and the longest time that a request took.
 */
#include <kv/kv.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { THREADS_MAX = 64 };

struct worker {
    pthread_t thread;
    struct kv_client *client;
    unsigned number;
    unsigned long requests;
    unsigned long failures;
    unsigned long wrong;
    double gap_s;
    char message[KV_ERROR_MESSAGE_SIZE + 64];
};

static atomic_bool stopping;

static double now_s(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

/* True: it was answered as it should be. */
static bool
judge(struct worker *worker, double began_s, int status, int expected, const struct kv_error *error)
{
    double took_s = now_s() - began_s;

    worker->requests++;
    worker->gap_s = took_s > worker->gap_s ? took_s : worker->gap_s;
    if (status == expected) {
        return true;
    }
    worker->failures++;
    snprintf(worker->message,
             sizeof worker->message,
             "%s: %s",
             kv_status_name(status),
             status == 0 ? "it should have been refused" : error->message);
    return false;
}

/* Only this thread adds to the counter: each number comes once. */
static void count(struct worker *worker, struct kv_bytes key, int64_t i)
{
    struct kv_error error;
    double began_s = now_s();
    int64_t value = 0;
    int status = kv_counter_add(worker->client, key, 1, NULL, &value, &error);

    if (judge(worker, began_s, status, 0, &error)) {
        worker->wrong += value != i;
    }
}

static void write_and_read(struct worker *worker, struct kv_bytes key, int64_t i)
{
    struct kv_error error;
    struct kv_pair pair;
    char value[32];
    double began_s = now_s();
    int status;

    snprintf(value, sizeof value, "%lld", (long long)i);
    status = kv_put(worker->client, key, kv_bytes_str(value), NULL, NULL, &error);
    if (!judge(worker, began_s, status, 0, &error)) {
        return;
    }
    began_s = now_s();
    status = kv_get(worker->client, key, NULL, &pair, &error);
    if (judge(worker, began_s, status, 0, &error)) {
        worker->wrong += pair.value.size != strlen(value) ||
                         memcmp(pair.value.data, value, pair.value.size) != 0;
        kv_pair_free(&pair);
    }
}

/* The cluster keeps what it answers to them, too. */
static void be_refused(struct worker *worker, struct kv_bytes key)
{
    struct kv_put_options absent = {.condition = KV_PUT_IF_ABSENT};
    struct kv_bytes element = kv_bytes_str("element");
    struct kv_error error;
    double began_s = now_s();
    int status = kv_put(worker->client, key, element, &absent, NULL, &error);

    judge(worker, began_s, status, KV_EXISTS, &error);
    began_s = now_s();
    status = kv_list_push(worker->client, key, KV_LIST_RIGHT, &element, 1, NULL, NULL, &error);
    judge(worker, began_s, status, KV_WRONG_TYPE, &error);
}

static void *work(void *arg)
{
    struct worker *worker = arg;
    char counter[64];
    char string[64];

    snprintf(counter, sizeof counter, "count/%ld/%u", (long)getpid(), worker->number);
    snprintf(string, sizeof string, "string/%ld/%u", (long)getpid(), worker->number);
    for (int64_t i = 1; !atomic_load(&stopping); i++) {
        count(worker, kv_bytes_str(counter), i);
        write_and_read(worker, kv_bytes_str(string), i);
        be_refused(worker, kv_bytes_str(string));
    }
    return NULL;
}

int main(int argc, char **argv)
{
    static struct worker workers[THREADS_MAX];
    struct kv_client_options options = {.endpoints = argc == 3 ? argv[1] : NULL, .name = "then"};
    unsigned n = argc == 3 ? (unsigned)atoi(argv[2]) : 0;
    struct worker sum = {.message = ""};
    struct kv_client *client;
    struct kv_error error;

    if (n < 1 || n > THREADS_MAX || kv_client_open(&options, &client, &error) < 0) {
        fprintf(stderr, "usage: released_load ENDPOINTS THREADS\n");
        return 1;
    }
    for (unsigned i = 0; i < n; i++) {
        workers[i].client = client;
        workers[i].number = i;
        if (pthread_create(&workers[i].thread, NULL, work, &workers[i]) != 0) {
            return 1;
        }
    }
    while (getchar() != EOF) {
    }
    atomic_store(&stopping, true);
    for (unsigned i = 0; i < n; i++) {
        pthread_join(workers[i].thread, NULL);
        sum.requests += workers[i].requests;
        sum.failures += workers[i].failures;
        sum.wrong += workers[i].wrong;
        sum.gap_s = workers[i].gap_s > sum.gap_s ? workers[i].gap_s : sum.gap_s;
        if (workers[i].message[0] != '\0') {
            memcpy(sum.message, workers[i].message, sizeof sum.message);
        }
    }
    kv_client_close(client);
    printf("{\"requests\": %lu, \"failures\": %lu, \"wrong\": %lu, \"gap_ms\": %.0f}\n",
           sum.requests,
           sum.failures,
           sum.wrong,
           sum.gap_s * 1e3);
    if (sum.failures > 0) {
        fprintf(stderr, "%s\n", sum.message);
    }
    return 0;
}
