/* Drives libkv's router by the orders of tests/support/clients/router_drivers.py. */
#include "client/lib/core/follow.h"
#include "client/lib/shards/router_internal.h"
#include "proto/commands.h"
#include "proto/shards/route.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { WORDS_MAX = 4, CALLS_MAX = 1024 };

static struct kv_session *session;
static struct kv_follow *follow;
static uint64_t ids[CALLS_MAX];
static uint64_t now_ns;

static unsigned number_of(const char *word)
{
    return (unsigned)strtoul(word, NULL, 10);
}

/* Decodes hexadecimal digits in place. */
static struct kv_slice bytes_of(char *word)
{
    const size_t size = strlen(word) / 2;

    for (size_t i = 0; i < size; i++) {
        word[i] = (char)strtoul((char[]){word[2 * i], word[2 * i + 1], '\0'}, NULL, 16);
    }
    return kv_slice_of(word, size);
}

static void print_hex(ProtobufCBuffer *buffer, size_t size, const uint8_t *data)
{
    (void)buffer;
    for (size_t i = 0; i < size; i++) {
        printf("%02x", data[i]);
    }
}

static void on_end(void *arg, const struct kv_session_answer *answer)
{
    printf("end %td %s ", (uint64_t *)arg - ids, kv_status_name(answer->status));
    if (answer->status == 0) {
        kv__reply__pack_to_buffer(answer->reply, &(ProtobufCBuffer){print_hex});
    }
    printf("%s\n", answer->status == 0 ? "" : answer->error->message);
}

static void on_item(void *arg, const Kv__StreamItem *item)
{
    (void)arg;
    (void)item;
}

/* Returns the request, owned. */
static Kv__Request *submit(unsigned call, unsigned deadline_ms, struct kv_slice packed)
{
    const struct kv_call_options options = {.deadline_ms = deadline_ms};
    Kv__Request *request = kv__request__unpack(NULL, packed.size, packed.data);
    int status;

    KV_ASSERT(request && call < CALLS_MAX);
    status =
        kv_session_submit(session, now_ns, request, &options, NULL, on_end, &ids[call], &ids[call]);
    if (status == KV_INVALID) {
        /* It is a stream. */
        status = kv_session_submit(
            session, now_ns, request, &options, on_item, on_end, &ids[call], &ids[call]);
    }
    KV_ASSERT(status == 0);
    return request;
}

static void ignore_end(void *arg, const struct kv_session_answer *answer)
{
    (void)arg;
    (void)answer;
}

static void flood(struct kv_slice packed)
{
    Kv__Request *request = kv__request__unpack(NULL, packed.size, packed.data);
    int status = 0;

    while (status == 0) {
        status = kv_session_submit(session, now_ns, request, NULL, NULL, ignore_end, NULL, NULL);
    }
    KV_ASSERT(status == KV_BUSY);
    kv__request__free_unpacked(request, NULL);
}

static void print_slot(struct kv_slice packed)
{
    Kv__Request *request = submit(0, 0, packed);
    struct kv_session *at;
    const struct kv_routed *routed = kv_router_find(session->router, ids[0], &at)->routed;

    if (routed->way == KV_WAY_SLOT || routed->way == KV_WAY_LISTED) {
        printf("slot %u\n", routed->slot);
    } else if (routed->way == KV_WAY_SLOTS || routed->way == KV_WAY_SHARDS) {
        printf("slot every\n");
    } else if (kv_command_slot(&session->router->homes, request).kind == KV_ROUTE_SPREAD) {
        printf("slot refused\n");
    } else {
        printf("slot none\n");
    }
    kv_session_cancel(session, now_ns, ids[0]);
    kv__request__free_unpacked(request, NULL);
}

static void on_piece(void *arg, struct kv_piece *piece)
{
    (void)arg;
    for (size_t i = 0; i < piece->batch.events.n_events; i++) {
        const struct kv_bytes key = piece->batch.events.events[i].pair.key;

        printf("heard %.*s\n", (int)key.size, (const char *)key.data);
    }
    free(piece);
}

static void on_progress(void *arg, int64_t revision, bool is_told)
{
    (void)arg;
    (void)revision;
    (void)is_told;
}

static void on_started(void *arg, int64_t revision)
{
    (void)arg;
    printf("heard <%" PRId64 ">\n", revision);
}

static void on_trouble(void *arg, bool goes_on, int64_t oldest, const struct kv_error *error)
{
    (void)arg;
    (void)oldest;
    printf("heard %c%s\n", goes_on ? '?' : '!', kv_status_name(error->status));
}

static void watch(const char *prefix)
{
    const struct kv_follow_fns fns = {on_piece, on_progress, on_started, on_trouble, NULL};
    const struct kv_watch_options options = {
        .range = {.kind = KV_RANGE_PREFIX, .start = kv_bytes_str(prefix)}};

    KV_ASSERT(!follow);
    KV_ASSERT(kv_follow_open(session, now_ns, &options, NULL, &fns, &follow, NULL) == 0);
}

static void close_client(void)
{
    kv_follow_close(follow, now_ns);
    kv_session_close(session);
    follow = NULL;
    session = NULL;
}

static void open_client(const char *endpoints, bool has_sessions, unsigned seed)
{
    const struct kv_client_options options = {
        .endpoints = endpoints, .no_session = !has_sessions, .user = "ci", .password = "sesame"};

    KV_ASSERT(kv_session_open(&options, seed, &session, NULL) == 0);
}

static void obey(const char *order, char **words)
{
    const unsigned number = number_of(words[0]);

    if (strcmp(order, "open") == 0) {
        open_client(words[0], number_of(words[1]), number_of(words[2]));
    } else if (strcmp(order, "close") == 0) {
        close_client();
    } else if (strcmp(order, "call") == 0) {
        kv__request__free_unpacked(submit(number, number_of(words[1]), bytes_of(words[2])), NULL);
    } else if (strcmp(order, "flood") == 0) {
        flood(bytes_of(words[0]));
    } else if (strcmp(order, "cancel") == 0) {
        kv_session_cancel(session, now_ns, ids[number]);
    } else if (strcmp(order, "watch") == 0) {
        watch(words[0]);
    } else if (strcmp(order, "slot") == 0) {
        print_slot(bytes_of(words[0]));
    } else if (strcmp(order, "connected") == 0) {
        kv_session_on_connected(session, now_ns, number);
    } else if (strcmp(order, "received") == 0) {
        kv_session_on_bytes(session, now_ns, number, bytes_of(words[1]));
    } else if (strcmp(order, "lost") == 0) {
        kv_session_on_closed(session, now_ns, number, "reset");
    } else {
        KV_ASSERT(strcmp(order, "time") == 0);
        now_ns = number * KV_NS_PER_MS;
    }
}

static void flush(void)
{
    struct kv_session_action action;
    struct kv_buf out;

    if (kv_session_wake_ns(session) <= now_ns) {
        kv_session_on_timer(session, now_ns);
    }
    while (kv_session_next_action(session, &action)) {
        printf("%s %u %s\n",
               action.kind == KV_SESSION_CONNECT ? "connect" : "disconnect",
               action.endpoint,
               action.address);
    }
    for (unsigned link = 0; link < kv_session_endpoint_count(session); link++) {
        kv_buf_init(&out, KV_CLIENT_OUT_BYTES_MAX);
        if (kv_session_take_output(session, link, &out)) {
            printf("write %u ", link);
            print_hex(NULL, out.size, out.data);
            printf("\n");
        }
        kv_buf_deinit(&out);
    }
}

int main(void)
{
    char *line = NULL;
    size_t capacity = 0;

    while (getline(&line, &capacity, stdin) > 0) {
        char *words[WORDS_MAX], *rest = NULL, none[] = "";

        for (size_t i = 0; i < WORDS_MAX; i++) {
            words[i] = strtok_r(i == 0 ? line : NULL, " \n", &rest);
            words[i] = words[i] ? words[i] : none;
        }
        obey(words[0], words + 1);
        if (session) {
            flush();
        }
        printf("wake %llu\n",
               ((session ? kv_session_wake_ns(session) : UINT64_MAX) - 1) / KV_NS_PER_MS + 1);
        KV_ASSERT(fflush(stdout) == 0);
    }
    close_client();
    free(line);
    return 0;
}
