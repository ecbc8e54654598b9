/* test_cgroup.c -- limits of control groups, from trees as systemd and containers show them. */

#define _GNU_SOURCE /* cpu_set_t */
#include "test.h"

#include <errno.h>
#include <sched.h>
#include <sys/stat.h>

#include "base/cgroup.h"
#include "base/thread.h"
#include "kv_place.h"

/* files: path, text, ..., NULL. */
static struct cgroup_limits limits_of(const char *const *files)
{
    struct place place;
    char path[DISK_PATH_MAX];
    place_open(&place, PLACE_REAL, 1);
    for (; *files != NULL; files += 2) {
        MUST(disk_join(path, place.dir, files[0], error));
        for (char *slash = path; (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
            *slash = '\0';
            mkdir(path, 0700);
        }
        MUST(disk_write(place.disk, path, 0, bytes_from_string(files[1]), error));
    }
    const struct cgroup_limits limits = cgroup_limits(place.dir);
    place_close(&place);
    return limits;
}

static void a_service_has_the_lowest_limit_on_its_path(void **state)
{
    (void)state;
    const struct cgroup_limits limits = limits_of((const char *[]){
        "proc/self/cgroup", "0::/slice/unit\n", "sys/fs/cgroup/slice/memory.max", "1000\n",
        "sys/fs/cgroup/slice/cpu.max", "max 100000\n", "sys/fs/cgroup/slice/unit/memory.max",
        "2000\n", "sys/fs/cgroup/slice/unit/cpu.max", "250000 100000\n", NULL});
    assert_int_equal(limits.memory_bytes, 1000);
    assert_int_equal(limits.processors, 3);
}

static void a_container_of_version_1_sees_its_group_at_the_top(void **state)
{
    (void)state;
    const struct cgroup_limits limits = limits_of(
        (const char *[]){"proc/self/cgroup", "4:memory:/pod/a\n3:cpu,cpuacct:/pod/a\n",
                         "sys/fs/cgroup/memory/memory.limit_in_bytes", "4096\n",
                         "sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us", "200000\n",
                         "sys/fs/cgroup/cpu,cpuacct/cpu.cfs_period_us", "100000\n", NULL});
    assert_int_equal(limits.memory_bytes, 4096);
    assert_int_equal(limits.processors, 2);
}

static void there_may_be_no_limits(void **state)
{
    (void)state;
    const struct cgroup_limits limits = limits_of(
        (const char *[]){"proc/self/cgroup", "1:cpu:/\nnonsense\n0::/\n",
                         "sys/fs/cgroup/memory.max", "max\n", "sys/fs/cgroup/cpu/cpu.cfs_quota_us",
                         "-1\n", "sys/fs/cgroup/cpu/cpu.cfs_period_us", "100000\n", NULL});
    assert_int_equal(limits.memory_bytes, UINT64_MAX);
    assert_int_equal(limits.processors, UINT64_MAX);
    assert_int_equal(limits_of((const char *[]){NULL}).processors, UINT64_MAX);
}

int __wrap_sched_getaffinity(pid_t pid, size_t size, cpu_set_t *set);

/* As a kernel that counts 2,048 processors, and lets the process have the last 64. */
int __wrap_sched_getaffinity(pid_t pid, size_t size, cpu_set_t *set)
{
    (void)pid;
    if (size < CPU_ALLOC_SIZE(2048)) {
        errno = EINVAL;
        return -1;
    }
    CPU_ZERO_S(size, set);
    for (size_t i = 2048 - 64; i < 2048; i++)
        CPU_SET_S(i, size, set); /* NOLINT(clang-analyzer-security.ArrayBound): by CPU_ALLOC */
    return 0;
}

static void processors_are_counted_on_a_machine_of_thousands(void **state)
{
    (void)state;
    assert_int_equal(thread_processors(), MIN(64, cgroup_limits("").processors));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_service_has_the_lowest_limit_on_its_path),
        cmocka_unit_test(a_container_of_version_1_sees_its_group_at_the_top),
        cmocka_unit_test(there_may_be_no_limits),
        cmocka_unit_test(processors_are_counted_on_a_machine_of_thousands),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
