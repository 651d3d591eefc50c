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

    (void)state;
    assert_true(fd >= 0);
    assert_int_equal(unlink(path), 0);
    for (int i = 0; i < N_STEPS; i++) {
        memset(step, 'a' + i, sizeof step);
        assert_int_equal(write(fd, step, sizeof step), sizeof step);
        assert_int_equal(kv_write_out(fd, (uint64_t)i * STEP_BYTES, STEP_BYTES), 0);
    }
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
    assert_int_equal(kv_write_out(-1, 0, 1), -EBADF);
    assert_int_equal(pipe(pipe_fds), 0);
    assert_int_equal(kv_write_out(pipe_fds[1], 0, 1), -EINVAL);
    assert_int_equal(close(pipe_fds[0]), 0);
    assert_int_equal(close(pipe_fds[1]), 0);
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
        cmocka_unit_test(test_a_deleted_file_shrinks_unless_others_have_it),
        cmocka_unit_test(test_what_cannot_be_brought_to_a_disk_is_an_error),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
