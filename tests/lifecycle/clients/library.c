/* library count|watch|hold KEY: a client of libkv. ledgers.py has its output. */
#include <inttypes.h>
#include <kv/kv.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static void pace(void)
{
    nanosleep(&(struct timespec){.tv_nsec = 250000000}, NULL);
}

static int count(struct kv_client *client, struct kv_bytes key, struct kv_error *ret_error)
{
    int64_t sum;
    int status = kv_counter_add(client, key, 1, NULL, &sum, ret_error);

    if (status == 0) {
        printf("acknowledged %" PRId64 "\n", sum);
    }
    return status;
}

static void note_pair(const char *word, int64_t revision, const struct kv_pair *pair)
{
    printf("%s %" PRId64 " %" PRId64 " %.*s\n",
           word,
           revision,
           pair->version,
           (int)pair->value.size,
           (const char *)pair->value.data);
}

static int watch(struct kv_client *client, struct kv_bytes key, struct kv_error *ret_error)
{
    struct kv_watch_options options = {.range = {.kind = KV_RANGE_KEY, .start = key}};
    struct kv_watch *events = NULL;
    struct kv_pair pair;
    int status = kv_get(client, key, NULL, &pair, ret_error);

    if (status < 0) {
        return status;
    }
    note_pair("read", pair.revision, &pair);
    options.start_revision = pair.revision + 1;
    kv_pair_free(&pair);
    status = kv_watch_open(client, &options, &events, ret_error);
    while (status >= 0) {
        struct kv_event_batch *batch = NULL;

        status = kv_watch_next(events, 1000, &batch, ret_error);
        for (size_t i = 0; status == 1 && i < batch->n_events; i++) {
            note_pair("event", batch->events[i].pair.mod_revision, &batch->events[i].pair);
        }
        kv_event_batch_free(batch);
    }
    kv_watch_close(events);
    return status;
}

static int hold(struct kv_client *client, struct kv_bytes key, struct kv_error *ret_error)
{
    struct kv_lock *lock;
    enum kv_lease_state state;
    int status = kv_lock_acquire(client, &(struct kv_lock_options){.name = key}, &lock, ret_error);

    if (status < 0) {
        return status;
    }
    printf("acquired %" PRId64 "\n", kv_lock_token(lock));
    while ((state = kv_lock_state(lock)) != KV_LEASE_LOST && unlink("release") != 0) {
        printf(
            "%s %" PRId64 "\n", state == KV_LEASE_HELD ? "holds" : "doubts", kv_lock_token(lock));
        pace();
    }
    printf("%s %" PRId64 "\n", state == KV_LEASE_LOST ? "lost" : "releases", kv_lock_token(lock));
    return kv_lock_release(lock);
}

/* Plays the role until an error that no retry can cure. */
static void play(struct kv_client *client, const char *role, struct kv_bytes key)
{
    for (;; pace()) {
        struct kv_error error = {0};
        int status = strcmp(role, "count") == 0   ? count(client, key, &error)
                     : strcmp(role, "watch") == 0 ? watch(client, key, &error)
                                                  : hold(client, key, &error);
        enum kv_retry retry = kv_status_retry(status);

        if (status == 0) {
            continue;
        }
        printf("%s %s %s\n",
               retry == KV_RETRY_UNKNOWN ? "unknown" : "refused",
               kv_status_name(status),
               error.message);
        if (status != KV_COMPACTED && status != KV_CLOSED && status != KV_MOVED &&
            (retry == KV_RETRY_NEVER || retry == KV_RETRY_FATAL)) {
            return;
        }
    }
}

static bool read_password(void *path, char *ret_password, size_t size)
{
    FILE *file = fopen(path, "r");
    const bool is_read = file != NULL && fgets(ret_password, (int)size, file) != NULL;

    if (file != NULL) {
        (void)fclose(file);
    }
    if (is_read) {
        ret_password[strcspn(ret_password, "\n")] = '\0';
    }
    return is_read;
}

int main(int argc, char **argv)
{
    struct kv_tls_options tls = {.ca = getenv("KVCTL_CA")};
    struct kv_client_options options = {.endpoints = getenv("KVCTL_ENDPOINTS"),
                                        .tls = tls.ca != NULL ? &tls : NULL};
    struct kv_client *client;
    struct kv_error error = {.message = "usage: library count|watch|hold KEY"};
    char *path = getenv("KVCTL_PASSWORD_FILE");
    char password[128];

    if (path != NULL && read_password(path, password, sizeof password)) {
        options.user = getenv("KVCTL_USER");
        options.password = password;
        options.read_password = read_password;
        options.read_password_arg = path;
    }
    if (argc != 3 || kv_client_open(&options, &client, &error) < 0) {
        fprintf(stderr, "%s\n", error.message);
        return 1;
    }
    setvbuf(stdout, NULL, _IOLBF, 0);
    play(client, argv[1], kv_bytes_str(argv[2]));
    kv_client_close(client);
    return 1;
}
