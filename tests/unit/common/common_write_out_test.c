/* Bytes are brought to the disk step by step, and an error is told. */
#define _GNU_SOURCE /* O_PATH */
#include "common/write_out.h"

#include "common/limits.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

enum { STEP_BYTES = 100000, N_STEPS = 5 };

static void test_a_file_is_written_in_steps(void **state)
{
    char path[] = "/tmp/kvd-write-out-XXXXXX";
    const int fd = mkstemp(path);
    char step[STEP_BYTES];
    char read_back[STEP_BYTES];
    struct kv_io_window window = {0};

    (void)state;
    assert_true(fd >= 0);
    assert_int_equal(unlink(path), 0);
    for (int i = 0; i < N_STEPS; i++) {
        memset(step, 'a' + i, sizeof step);
        assert_int_equal(write(fd, step, sizeof step), sizeof step);
        assert_int_equal(kv_write_out(&window, fd, (uint64_t)i * STEP_BYTES, STEP_BYTES), 0);
    }
    assert_int_equal(window.next, N_STEPS * STEP_BYTES / KV_IO_STEP_BYTES);
    for (int i = 0; i < N_STEPS; i++) {
        memset(step, 'a' + i, sizeof step);
        assert_int_equal(pread(fd, read_back, STEP_BYTES, (off_t)i * STEP_BYTES), STEP_BYTES);
        assert_memory_equal(read_back, step, STEP_BYTES);
    }
    assert_int_equal(close(fd), 0);
}

static void test_what_cannot_be_brought_to_a_disk_is_an_error(void **state)
{
    int pipe_fds[2];

    (void)state;
    assert_int_equal(kv_write_out(&(struct kv_io_window){0}, -1, 0, KV_MIB), -EBADF);
    assert_int_equal(pipe(pipe_fds), 0);
    assert_int_equal(kv_write_out(&(struct kv_io_window){0}, pipe_fds[1], 0, KV_MIB), -EINVAL);
    assert_int_equal(close(pipe_fds[0]), 0);
    assert_int_equal(close(pipe_fds[1]), 0);
}

static void test_a_file_is_read_in_steps_from_any_offset(void **state)
{
    enum { SIZE = 9 * KV_IO_STEP_BYTES + 77 };
    static uint8_t written[SIZE], read_back[SIZE + 1];
    const uint64_t starts[] = {0, 5 * KV_IO_STEP_BYTES + 1, 3, SIZE};
    char path[] = "/tmp/kvd-read-step-XXXXXX";
    const int fd = mkstemp(path);
    struct kv_io_window window = {0};

    (void)state;
    assert_int_equal(unlink(path), 0);
    for (size_t i = 0; i < SIZE; i++) {
        written[i] = (uint8_t)(i % 251);
    }
    assert_int_equal(write(fd, written, SIZE), SIZE);
    for (size_t i = 0; i < sizeof starts / sizeof starts[0]; i++) {
        uint64_t at = starts[i];
        int64_t got;

        memset(read_back, 0, sizeof read_back);
        while ((got = kv_read_step(&window, fd, read_back + at, SIZE + 1 - at, at)) > 0) {
            assert_true(window.next > at / KV_IO_STEP_BYTES + 1);
            at += (uint64_t)got;
        }
        assert_int_equal(got, 0);
        assert_int_equal(at, SIZE);
        assert_memory_equal(read_back + starts[i], written + starts[i], SIZE - starts[i]);
    }
    assert_int_equal(close(fd), 0);
}

/* A disk that takes parallel requests, each for its latency, up to its rate. */
struct model {
    double latency_ms, mb_per_s;
    double jitter; /* the latency varies by this part in both directions */
};

static double step_ms(const struct model *disk)
{
    return KV_IO_STEP_BYTES / disk->mb_per_s / 1000;
}

/* Returns how long a request takes beside so many steps, on average. */
static double request_ms(const struct model *disk, unsigned n_steps)
{
    const double alone_ms = disk->latency_ms + step_ms(disk);

    return n_steps * step_ms(disk) > alone_ms ? n_steps * step_ms(disk) : alone_ms;
}

struct outcome {
    double mb_per_s, longest_ms;
};

static struct outcome transfer(struct kv_io_window *window, const struct model *disk, int n)
{
    struct outcome outcome = {0};
    double total_ms = 0;
    unsigned seed = 1;

    for (int i = 0; i < n; i++) {
        const unsigned n_steps = kv_io_window_steps(window);
        const double ms = request_ms(disk, n_steps);
        const double noise = disk->jitter * (2.0 * rand_r(&seed) / RAND_MAX - 1);
        const uint64_t took_ns = (uint64_t)((ms + noise * disk->latency_ms) * 1e6);

        assert_in_range(n_steps, KV_IO_STEPS_MIN, KV_IO_STEPS_MAX);
        kv_io_window_adapt(window, took_ns, took_ns / n_steps);
        total_ms += ms / n_steps;
        outcome.longest_ms = ms > outcome.longest_ms ? ms : outcome.longest_ms;
    }
    outcome.mb_per_s = (double)n * KV_IO_STEP_BYTES / total_ms / 1000;
    return outcome;
}

static void expect_full_rate_and_short_queue(struct kv_io_window *window, const struct model *disk)
{
    const struct outcome outcome = transfer(window, disk, 8000);

    assert_true(outcome.mb_per_s > 0.8 * disk->mb_per_s);
    assert_true(outcome.longest_ms < 2.5 * (1 + disk->jitter) * request_ms(disk, KV_IO_STEPS_MIN));
}

static const struct model disks[] = {
    {10, 500, 0}, {10, 125, 0.5}, {10, 20, 0}, {10, 1, 0}, {1, 125, 0.5}, {0.1, 2000, 0}};

static void test_the_window_fills_a_disk_without_a_long_queue(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof disks / sizeof disks[0]; i++) {
        expect_full_rate_and_short_queue(&(struct kv_io_window){0}, &disks[i]);
    }
}

/* As a cloud volume does when its credits end. The first step of the new disk ends a hang. */
static void test_the_window_follows_a_disk_that_changes(void **state)
{
    const size_t n = sizeof disks / sizeof disks[0];

    (void)state;
    for (size_t i = 0; i < n * n; i++) {
        struct kv_io_window window = {0};

        (void)transfer(&window, &disks[i / n], 2000);
        kv_io_window_adapt(&window, UINT64_C(30000000000), UINT64_C(30000000000));
        (void)transfer(&window, &disks[i % n], 9000);
        expect_full_rate_and_short_queue(&window, &disks[i % n]);
    }
}

static void test_the_queue_is_shortest_beside_a_busy_log(void **state)
{
    const struct model disk = {10, 125, 0}, crawling = {10, 1, 0};
    const struct outcome busy =
        transfer(&(struct kv_io_window){.log = KV_IO_LOG_BUSY}, &disk, 8000);
    const struct outcome idle =
        transfer(&(struct kv_io_window){.log = KV_IO_LOG_IDLE}, &disk, 8000);

    (void)state;
    assert_true(busy.longest_ms < 15 && busy.mb_per_s > 100);
    assert_true(idle.longest_ms > 25 && idle.longest_ms < 35);
    assert_true(
        transfer(&(struct kv_io_window){.log = KV_IO_LOG_IDLE}, &crawling, 8000).longest_ms < 500);
}

/* Its steps seem slow. A window that trusted them would queue as long in the caller's next burst.
 */
static void test_a_caller_that_seldom_waits_keeps_the_least_window(void **state)
{
    struct kv_io_window window = {0};

    (void)state;
    for (int i = 0; i < 1000; i++) {
        kv_io_window_adapt(&window, 4000000, i % 10 == 0 ? 2000000 : 1000);
        assert_int_equal(kv_io_window_steps(&window), KV_IO_STEPS_MIN);
    }
}

enum { LARGE_BYTES = 5 * KV_SHRINK_BYTES };

/* Returns the size that a large file has after its deletion. O_PATH does not count as a user. */
static off_t size_after_unlink(int (*way)(int, const char *), int open_flags, bool has_other_name)
{
    char path[] = "/tmp/kvd-unlink-XXXXXX";
    char other[sizeof path + 1];
    int fd = mkstemp(path);
    struct stat file;

    assert_int_equal(ftruncate(fd, LARGE_BYTES), 0);
    assert_int_equal(close(fd), 0);
    (void)snprintf(other, sizeof other, "%s2", path);
    assert_true(!has_other_name || link(path, other) == 0);
    fd = open(path, open_flags);
    assert_int_equal(way(AT_FDCWD, path), 0);
    assert_int_equal(way(AT_FDCWD, path), -ENOENT);
    assert_int_equal(fstat(fd, &file), 0);
    assert_int_equal(close(fd), 0);
    assert_true(!has_other_name || unlink(other) == 0);
    return file.st_size;
}

static void test_a_deleted_file_shrinks_unless_others_have_it(void **state)
{
    int (*const ways[])(int, const char *) = {kv_unlink_in_steps, kv_unlink_slowly};

    (void)state;
    for (size_t i = 0; i < sizeof ways / sizeof ways[0]; i++) {
        assert_true(size_after_unlink(ways[i], O_PATH, false) < LARGE_BYTES);
        assert_int_equal(size_after_unlink(ways[i], O_RDONLY, false), LARGE_BYTES);
        assert_int_equal(size_after_unlink(ways[i], O_PATH, true), LARGE_BYTES);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_file_is_written_in_steps),
        cmocka_unit_test(test_a_file_is_read_in_steps_from_any_offset),
        cmocka_unit_test(test_the_window_fills_a_disk_without_a_long_queue),
        cmocka_unit_test(test_the_window_follows_a_disk_that_changes),
        cmocka_unit_test(test_the_queue_is_shortest_beside_a_busy_log),
        cmocka_unit_test(test_a_caller_that_seldom_waits_keeps_the_least_window),
        cmocka_unit_test(test_a_deleted_file_shrinks_unless_others_have_it),
        cmocka_unit_test(test_what_cannot_be_brought_to_a_disk_is_an_error),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
