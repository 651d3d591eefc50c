/* The memory and the cores that a process may use, read from files as the kernel has them. */
/* nftw, sched_setaffinity */
#define _GNU_SOURCE
#include "common/memory/available.h"

#include "common/limits.h"

#include <errno.h>
#include <ftw.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include <cmocka.h>

static char root[64];

static void write_file(const char *name, const char *content)
{
    char path[512];
    FILE *file;

    snprintf(path, sizeof path, "%s/%s", root, name);
    for (char *p = path + strlen(root) + 1; (p = strchr(p, '/')); p++) {
        *p = '\0';
        assert_true(mkdir(path, 0700) == 0 || errno == EEXIST);
        *p = '/';
    }
    file = fopen(path, "w");
    assert_non_null(file);
    fputs(content, file);
    fclose(file);
}

static int set_up(void **state)
{
    (void)state;
    snprintf(root, sizeof root, "available-XXXXXX");
    assert_non_null(mkdtemp(root));
    write_file("proc/meminfo", "MemTotal:        8388608 kB\nMemFree:          100 kB\n");
    return 0;
}

static int delete_one(const char *path, const struct stat *stat, int type, struct FTW *at)
{
    (void)stat;
    (void)type;
    (void)at;
    return remove(path);
}

static int tear_down(void **state)
{
    (void)state;
    return nftw(root, delete_one, 8, FTW_DEPTH | FTW_PHYS);
}

static void without_groups_all_memory_is_available(void **state)
{
    (void)state;
    assert_int_equal(kv_available_memory(root), 8192 * KV_MIB);
    write_file("proc/self/cgroup", "0::/\n");
    assert_int_equal(kv_available_memory(root), 8192 * KV_MIB);
    write_file("sys/fs/cgroup/memory.max", "max\n");
    assert_int_equal(kv_available_memory(root), 8192 * KV_MIB);
}

static void the_least_limit_counts(void **state)
{
    (void)state;
    write_file("proc/self/cgroup", "0::/system.slice/kvd.service\n");
    write_file("sys/fs/cgroup/system.slice/memory.max", "1073741824\n");
    write_file("sys/fs/cgroup/system.slice/kvd.service/memory.max", "max\n");
    assert_int_equal(kv_available_memory(root), 1024 * KV_MIB);
    write_file("sys/fs/cgroup/system.slice/kvd.service/memory.max", "536870912\n");
    assert_int_equal(kv_available_memory(root), 512 * KV_MIB);
    write_file("sys/fs/cgroup/memory.max", "268435456\n");
    assert_int_equal(kv_available_memory(root), 256 * KV_MIB);
}

static void memory_high_is_a_limit_too(void **state)
{
    (void)state;
    write_file("proc/self/cgroup", "0::/system.slice/kvd.service\n");
    write_file("sys/fs/cgroup/system.slice/kvd.service/memory.max", "1073741824\n");
    write_file("sys/fs/cgroup/system.slice/kvd.service/memory.high", "max\n");
    assert_int_equal(kv_available_memory(root), 1024 * KV_MIB);
    write_file("sys/fs/cgroup/system.slice/kvd.service/memory.high", "536870912\n");
    assert_int_equal(kv_available_memory(root), 512 * KV_MIB);
    write_file("sys/fs/cgroup/system.slice/memory.high", "268435456\n");
    assert_int_equal(kv_available_memory(root), 256 * KV_MIB);
}

/* A container of version 1 sees its own group as the root, whatever the file says. */
static void groups_of_version_1_count(void **state)
{
    (void)state;
    write_file("proc/self/cgroup", "4:cpu,cpuacct:/docker/1\n3:memory:/docker/1\n0::/docker/1\n");
    write_file("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n");
    assert_int_equal(kv_available_memory(root), 8192 * KV_MIB);
    write_file("sys/fs/cgroup/memory/memory.limit_in_bytes", "1073741824\n");
    assert_int_equal(kv_available_memory(root), 1024 * KV_MIB);
}

static void without_files_nothing_is_known(void **state)
{
    (void)state;
    assert_int_equal(kv_available_memory("/nowhere"), 0);
    assert_true(kv_available_memory("") > 0);
}

static void cores_follow_the_affinity(void **state)
{
    cpu_set_t usual, one;

    (void)state;
    assert_int_equal(sched_getaffinity(0, sizeof usual, &usual), 0);
    assert_int_equal(kv_available_cores(root), CPU_COUNT(&usual));
    CPU_ZERO(&one);
    CPU_SET((size_t)sched_getcpu(), &one);
    assert_int_equal(sched_setaffinity(0, sizeof one, &one), 0);
    assert_int_equal(kv_available_cores(root), 1);
    assert_int_equal(sched_setaffinity(0, sizeof usual, &usual), 0);
}

static void cores_follow_the_quota(void **state)
{
    const unsigned all = kv_available_cores(root);

    (void)state;
    write_file("proc/self/cgroup", "0::/pods/1\n");
    write_file("sys/fs/cgroup/pods/1/cpu.max", "max 100000\n");
    assert_int_equal(kv_available_cores(root), all);
    write_file("sys/fs/cgroup/pods/1/cpu.max", "150000 100000\n");
    assert_int_equal(kv_available_cores(root), all < 2 ? all : 2);
    write_file("sys/fs/cgroup/pods/cpu.max", "10000 100000\n");
    assert_int_equal(kv_available_cores(root), 1);

    write_file("proc/self/cgroup", "5:cpuset:/small\n4:cpuacct,cpu:/docker/1\n");
    write_file("sys/fs/cgroup/cpu/small/cpu.cfs_period_us", "100000\n");
    write_file("sys/fs/cgroup/cpu/small/cpu.cfs_quota_us", "100000\n");
    write_file("sys/fs/cgroup/cpu/cpu.cfs_period_us", "50000\n");
    write_file("sys/fs/cgroup/cpu/cpu.cfs_quota_us", "-1\n");
    assert_int_equal(kv_available_cores(root), all);
    write_file("sys/fs/cgroup/cpu/cpu.cfs_quota_us", "50000\n");
    assert_int_equal(kv_available_cores(root), 1);
}

int main(void)
{
#define AVAILABLE_TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        AVAILABLE_TEST(without_groups_all_memory_is_available),
        AVAILABLE_TEST(the_least_limit_counts),
        AVAILABLE_TEST(memory_high_is_a_limit_too),
        AVAILABLE_TEST(groups_of_version_1_count),
        AVAILABLE_TEST(without_files_nothing_is_known),
        AVAILABLE_TEST(cores_follow_the_affinity),
        AVAILABLE_TEST(cores_follow_the_quota),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
