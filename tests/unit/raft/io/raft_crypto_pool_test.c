/* The crypto threads, and the keeper that reloads TLS files on them. */
#include "raft/io/tls_keeper.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <uv.h>

#include <cmocka.h>

#include "common/log.h"
#include "tests/support/c/raft/cert_rig.h"

static uv_loop_t loop;
static struct kv_crypto_pool *pool;
static uv_sem_t has_started, may_end;
static char ran[16], done[16];

static int set_up(void **state)
{
    (void)state;
    ran[0] = done[0] = '\0';
    return uv_loop_init(&loop) + uv_sem_init(&has_started, 0) + uv_sem_init(&may_end, 0) +
           kv_crypto_pool_open("test", 1, &pool);
}

static int tear_down(void **state)
{
    (void)state;
    uv_run(&loop, UV_RUN_DEFAULT);
    kv_crypto_pool_close(pool);
    uv_sem_destroy(&has_started);
    uv_sem_destroy(&may_end);
    return uv_loop_close(&loop);
}

struct job {
    struct kv_crypto_job job;
    char letter; /* 'w' keeps the thread until it may end */
};

static void append(char *text, char letter)
{
    const size_t size = strlen(text);

    text[size] = letter;
    text[size + 1] = '\0';
}

static void run(struct kv_crypto_job *job)
{
    append(ran, ((struct job *)job)->letter);
    if (((struct job *)job)->letter == 'w') {
        uv_sem_post(&has_started);
        uv_sem_wait(&may_end);
    }
}

static void on_done(struct kv_crypto_job *job)
{
    append(done, (char)(job->has_run ? ((struct job *)job)->letter : '-'));
}

static void submit(struct kv_crypto_inbox *inbox,
                   struct job *job,
                   char letter,
                   enum kv_crypto_priority priority)
{
    *job = (struct job){{.run = run, .done = on_done}, letter};
    kv_crypto_submit(inbox, &job->job, priority);
}

static void test_peers_come_first_and_waiting_jobs_can_be_taken_back(void **state)
{
    struct kv_crypto_inbox *inbox = NULL;
    struct kv_crypto_inbox *closed = NULL;
    struct job jobs[6];

    (void)state;
    assert_int_equal(kv_crypto_inbox_open(pool, &loop, &inbox), 0);
    assert_int_equal(kv_crypto_inbox_open(pool, &loop, &closed), 0);
    submit(inbox, &jobs[0], 'w', KV_CRYPTO_CLIENT);
    uv_sem_wait(&has_started);
    submit(inbox, &jobs[1], 'a', KV_CRYPTO_CLIENT);
    submit(inbox, &jobs[2], 'b', KV_CRYPTO_CLIENT);
    submit(closed, &jobs[3], 'x', KV_CRYPTO_CLIENT);
    submit(inbox, &jobs[4], 'c', KV_CRYPTO_CLIENT);
    submit(inbox, &jobs[5], 'p', KV_CRYPTO_PEER);
    assert_false(kv_crypto_cancel(&jobs[0].job));
    assert_true(kv_crypto_cancel(&jobs[2].job));
    kv_crypto_inbox_close(closed);
    uv_sem_post(&may_end);
    while (strlen(done) < 5) {
        uv_run(&loop, UV_RUN_ONCE);
    }
    assert_string_equal(ran, "wpac");
    assert_string_equal(done, "-wpac");

    submit(inbox, &jobs[0], 'w', KV_CRYPTO_CLIENT);
    uv_sem_wait(&has_started);
    uv_sem_post(&may_end);
    kv_crypto_inbox_close(inbox);
    assert_string_equal(done, "-wpacw");
}

static void gather(void *arg, const char *warning)
{
    const size_t size = strlen(arg);

    kv_format((char *)arg + size, KV_ERROR_MESSAGE_SIZE - size, "%s\n", warning);
}

static const char *warnings_at(struct kv_tls_keeper *keeper, int64_t now_ms)
{
    static char text[KV_ERROR_MESSAGE_SIZE];

    text[0] = '\0';
    kv_tls_keeper_warn(keeper, now_ms, gather, text);
    return text;
}

static void test_changed_files_are_noticed_without_a_signal(void **state)
{
    const struct cert *old = cert_make((struct cert_wish){.name = "old"});
    const struct cert *next = cert_make((struct cert_wish){"next", .ends_in_s = 88L * DAY_S});
    const struct kv_tls_keeper_options options = {
        .loop = &loop,
        .pool = pool,
        .name = "clients",
        .files = {.cert_file = old->file, .key_file = old->key_file, .only_accepts = true},
        .check_ms = 1,
    };
    const int64_t day_ms = DAY_S * INT64_C(1000);
    struct kv_tls_keeper_status status = {0};
    struct kv_tls_keeper *keeper = NULL;

    (void)state;
    assert_int_equal(kv_tls_keeper_open(&options, &keeper, NULL), 0);
    assert_int_equal(rename(next->file, old->file), 0);
    while (!status.has_failed) {
        uv_run(&loop, UV_RUN_ONCE);
        kv_tls_keeper_status(keeper, &status);
    }
    assert_int_equal(kv_tls_keeper_generation(keeper), 1);
    assert_non_null(strstr(warnings_at(keeper, 0), "the old ones stay in use"));

    assert_int_equal(rename(next->key_file, old->key_file), 0);
    while (kv_tls_keeper_generation(keeper) == 1) {
        uv_run(&loop, UV_RUN_ONCE);
    }
    kv_tls_keeper_status(keeper, &status);
    assert_string_equal(warnings_at(keeper, status.info.expires_at_ms - 31 * day_ms), "");
    assert_non_null(strstr(warnings_at(keeper, status.info.expires_at_ms - 29 * day_ms),
                           "the certificate for clients expires at"));
    assert_non_null(strstr(warnings_at(keeper, status.info.expires_at_ms), "expired at"));
    kv_tls_keeper_reload(keeper);
    kv_tls_keeper_close(keeper);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(
            test_peers_come_first_and_waiting_jobs_can_be_taken_back, set_up, tear_down),
        cmocka_unit_test_setup_teardown(
            test_changed_files_are_noticed_without_a_signal, set_up, tear_down),
    };

    kv_log_set_level(KV_LOG_OFF);
    return cmocka_run_group_tests(tests, NULL, certs_delete);
}
