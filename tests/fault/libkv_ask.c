/* Makes one call of libkv for each line of its input, and prints "OK RESULT" or "STATUS MESSAGE".
 * The first such line is of kv_client_open. Arguments: see libkv_options.h. Lines: see `verbs`. */
#include "libkv_options.h"

#include <inttypes.h>
#include <kv/kv.h>
#include <stdio.h>

enum { WORDS_MAX = 4, LINE_BYTES = 256, WAIT_MS = 60000 };

static struct kv_client *client;
static struct kv_watch *watch;
static struct kv_lock *lock;
static struct kv_error error;
static char result[LINE_BYTES];

static uint64_t number_of(const char *word)
{
    return strtoull(word, NULL, 10);
}

static struct kv_range_spec prefix_of(const char *word)
{
    return (struct kv_range_spec){.kind = KV_RANGE_PREFIX, .start = kv_bytes_str(word)};
}

static int put(char **words)
{
    return kv_put(client, kv_bytes_str(words[1]), kv_bytes_str("v"), NULL, NULL, &error);
}

/* Puts so many bytes, and reads them back. */
static int echo(char **words)
{
    const size_t size = number_of(words[2]);
    unsigned char *value = malloc(size);
    struct kv_pair pair;
    int status = value ? 0 : KV_NO_MEMORY;

    for (size_t i = 0; value && i < size; i++) {
        value[i] = (unsigned char)(i % 251);
    }
    status =
        status
            ? status
            : kv_put(client, kv_bytes_str(words[1]), kv_bytes_of(value, size), NULL, NULL, &error);
    status = status ? status : kv_get(client, kv_bytes_str(words[1]), NULL, &pair, &error);
    if (status == 0) {
        const bool is_same = pair.value.size == size && memcmp(pair.value.data, value, size) == 0;

        (void)snprintf(result, sizeof result, "%s", is_same ? "same" : "different");
        kv_pair_free(&pair);
    }
    free(value);
    return status;
}

static int count(char **words)
{
    const struct kv_range_spec range = prefix_of(words[1]);
    uint64_t n = 0;
    const int status =
        kv_count(client, &range, &(struct kv_get_options){.permitted_only = true}, &n, &error);

    (void)snprintf(result, sizeof result, "%" PRIu64, n);
    return status;
}

static int whoami(char **words)
{
    struct kv_login_info info;
    const int status = kv_who_am_i(client, NULL, &info, &error);

    (void)words;
    if (status == 0) {
        const char *other = info.administrator ? "administrator" : "nobody";

        (void)snprintf(result, sizeof result, "%s", info.user ? info.user->name : other);
        kv_login_info_free(&info);
    }
    return status;
}

/* The user may read and write one prefix. The password "-" stands for a certificate. */
static int user(char **words)
{
    const struct kv_grant grant = {.range = prefix_of(words[3]), .read = true, .write = true};
    const bool by_certificate = strcmp(words[2], "-") == 0;
    const struct kv_user_change change = {
        .password = by_certificate ? NULL : words[2],
        .by_certificate = &by_certificate,
        .grants = {.grant = &grant, .n_grant = 1},
    };

    return kv_user_set(client, words[1], &change, &error);
}

static int root(char **words)
{
    const char *const roles[] = {"root"};
    const struct kv_user_change change = {
        .password = words[1], .add_roles = roles, .n_add_roles = 1};

    return kv_user_set(client, "root", &change, &error);
}

static int passwd(char **words)
{
    return kv_user_set(client, words[1], &(struct kv_user_change){.password = words[2]}, &error);
}

static int logout(char **words)
{
    return kv_user_set(client, words[1], &(struct kv_user_change){.logout = true}, &error);
}

static int deny(char **words)
{
    return kv_user_set(
        client, words[1], &(struct kv_user_change){.grants.clear_keys = true}, &error);
}

static int rate(char **words)
{
    const uint64_t requests_per_s = number_of(words[2]);

    return kv_user_set(
        client, words[1], &(struct kv_user_change){.requests_per_s = &requests_per_s}, &error);
}

static int auth(char **words)
{
    return kv_auth_set(
        client, strcmp(words[1], "on") == 0 ? KV_USERS_ON : KV_USERS_TRIAL, NULL, &error);
}

/* Prints the user of each row. */
static int report(char **words)
{
    struct kv_auth_report rows;
    const int status = kv_auth_report(client, false, NULL, &rows, &error);

    (void)words;
    if (status < 0) {
        return status;
    }
    for (size_t i = 0; i < rows.n_refusals; i++) {
        const size_t used = strlen(result);

        (void)snprintf(result + used, sizeof result - used, "[%s]", rows.refusals[i].user);
    }
    kv_auth_report_free(&rows);
    return 0;
}

static int quota(char **words)
{
    const struct kv_quota_limits limits = {.keys = number_of(words[2])};

    return kv_quota_set(client, kv_bytes_str(words[1]), &limits, NULL, &error);
}

static int begin_watch(char **words)
{
    const struct kv_watch_options options = {.range = prefix_of(words[1])};
    const int status = kv_watch_open(client, &options, &watch, &error);
    int64_t revision;

    return status < 0 ? status : kv_watch_started(watch, WAIT_MS, &revision, &error);
}

/* Prints the key of the watch's next event. */
static int next(char **words)
{
    struct kv_event_batch *batch;
    const int status = kv_watch_next(watch, WAIT_MS, &batch, &error);

    (void)words;
    if (status == 1) {
        const struct kv_bytes key = batch->events[0].pair.key;

        (void)snprintf(result, sizeof result, "%.*s", (int)key.size, (const char *)key.data);
        kv_event_batch_free(batch);
    }
    return status;
}

static int acquire(char **words)
{
    return kv_lock_acquire(
        client,
        &(struct kv_lock_options){.name = kv_bytes_str(words[1]), .ttl_ms = WAIT_MS},
        &lock,
        &error);
}

/* Waits until the lock is not held any more. */
static int held(char **words)
{
    (void)words;
    (void)snprintf(result,
                   sizeof result,
                   "%s",
                   kv_lease_state_name(kv_lock_wait(lock, KV_LEASE_HELD, WAIT_MS)));
    return 0;
}

static int flags(char **words)
{
    const struct kv_flags_options options = {.prefix = kv_bytes_str(words[1]),
                                             .wait_ms = 10 * WAIT_MS};
    struct kv_flags_state state;
    struct kv_flags *copy;
    const int status = kv_flags_open(client, &options, &copy, &error);

    if (status < 0) {
        return status;
    }
    kv_flags_state(copy, &state);
    kv_flags_close(copy);
    error = state.error;
    return error.status;
}

static const struct {
    const char *name;
    int (*run)(char **words);
} verbs[] = {
    {"put", put},     /* KEY */
    {"echo", echo},   /* KEY BYTES */
    {"count", count}, /* PREFIX */
    {"whoami", whoami},
    {"user", user},     /* NAME PASSWORD PREFIX */
    {"root", root},     /* PASSWORD */
    {"passwd", passwd}, /* NAME PASSWORD */
    {"logout", logout}, /* NAME */
    {"deny", deny},     /* NAME */
    {"rate", rate},     /* NAME REQUESTS_PER_S */
    {"auth", auth},     /* trial, or on */
    {"report", report},
    {"quota", quota},       /* PREFIX KEYS */
    {"watch", begin_watch}, /* PREFIX */
    {"next", next},
    {"lock", acquire}, /* NAME */
    {"held", held},
    {"flags", flags}, /* PREFIX */
};

static int run(char *line)
{
    static char none[] = "";
    char *words[WORDS_MAX];
    char *rest = NULL;

    for (size_t i = 0; i < WORDS_MAX; i++) {
        words[i] = strtok_r(i == 0 ? line : NULL, " \n", &rest);
        words[i] = words[i] ? words[i] : none;
    }
    result[0] = '\0';
    for (size_t i = 0; i < sizeof verbs / sizeof verbs[0]; i++) {
        if (strcmp(words[0], verbs[i].name) == 0) {
            return verbs[i].run(words);
        }
    }
    return kv_error_set(&error, KV_INVALID, "no such verb");
}

static void print(int status)
{
    printf("%s %s\n", kv_status_name(status < 0 ? status : 0), status < 0 ? error.message : result);
    (void)fflush(stdout);
}

int main(int argc, char **argv)
{
    struct kv_client_options options = {.endpoints = argument_of(argv, "endpoints")};
    struct kv_tls_options tls;
    char line[LINE_BYTES];

    (void)argc;
    read_options(argv, &options, &tls);
    print(kv_client_open(&options, &client, &error));
    while (client && fgets(line, sizeof line, stdin)) {
        print(run(line));
    }
    if (lock) {
        (void)kv_lock_release(lock);
    }
    kv_watch_close(watch);
    kv_client_close(client);
    return 0;
}
