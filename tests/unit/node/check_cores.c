//  check_cores: quotas of control groups as containers show them, and cores that a process may run on.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/test.h"

#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cores.h"

static char s_root[64];

static void
s_setup (void)
{
    strcpy (s_root, "/tmp/check_cores_XXXXXX");
    ck_assert_ptr_nonnull (mkdtemp (s_root));
}

static void
s_teardown (void)
{
    char command[128];
    snprintf (command, sizeof command, "rm -r %s", s_root);
    ck_assert_int_eq (system (command), 0);
}

//  Makes a file below the root, with its folders.
static void
s_file (const char *path, const char *text)
{
    char command[1024];
    snprintf (command, sizeof command, "f='%s%s'; mkdir -p \"${f%%/*}\" && printf '%%b' '%s' > \"$f\"",
              s_root, path, text);
    ck_assert_int_eq (system (command), 0);
}

static void
s_unified (const char *from, const char *group)
{
    char text[512];
    snprintf (text, sizeof text,
              "22 1 0:20 / /proc rw - proc proc rw\\n"
              "30 22 0:26 %s /sys/fs/cgroup ro,nosuid shared:4 master:1 - cgroup2 cgroup2 rw,nsdelegate\\n",
              from);
    s_file ("/proc/self/mountinfo", text);
    snprintf (text, sizeof text, "0::%s\\n", group);
    s_file ("/proc/self/cgroup", text);
}

TEST_CASE ("cores", .setup = s_setup, .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST (the_least_quota_on_the_way_up_counts)
{
    s_unified ("/", "/user.slice/job/inner");
    ck_assert_uint_eq (cores_quota (s_root), UINT32_MAX);
    s_file ("/sys/fs/cgroup/user.slice/job/inner/cpu.max", "max 100000\\n");
    ck_assert_uint_eq (cores_quota (s_root), UINT32_MAX);
    s_file ("/sys/fs/cgroup/user.slice/job/cpu.max", "150000 100000\\n");
    ck_assert_uint_eq (cores_quota (s_root), 2); // A core and a half keep two threads busy
    s_file ("/sys/fs/cgroup/user.slice/cpu.max", "20000 50000\\n");
    ck_assert_uint_eq (cores_quota (s_root), 1);
    s_file ("/sys/fs/cgroup/user.slice/cpu.max", "800000 100000\\n");
    ck_assert_uint_eq (cores_quota (s_root), 2);
}

TEST (the_least_memory_limit_counts)
{
    s_unified ("/", "/pod/app");
    s_file ("/sys/fs/cgroup/pod/app/memory.max", "max\\n");
    ck_assert_uint_eq (cores_memory_limit (s_root), 0);
    s_file ("/sys/fs/cgroup/pod/memory.max", "8589934592\\n");
    ck_assert_uint_eq (cores_memory_limit (s_root), UINT64_C (8) << 30);
    s_file ("/proc/self/mountinfo", "31 22 0:27 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\\n");
    s_file ("/proc/self/cgroup", "4:memory:/job\\n");
    s_file ("/sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\\n");
    ck_assert_uint_eq (cores_memory_limit (s_root), 0);
    s_file ("/sys/fs/cgroup/memory/job/memory.limit_in_bytes", "268435456\\n");
    ck_assert_uint_eq (cores_memory_limit (s_root), 256 << 20);
}

TEST (a_container_sees_its_own_group_as_the_root)
{
    s_file ("/sys/fs/cgroup/cpu.max", "300000 100000\\n");
    s_unified ("/", "/"); // A name space of its own
    ck_assert_uint_eq (cores_quota (s_root), 3);
    s_unified ("/docker/4f", "/docker/4f"); // The host's names, and the container's part mounted
    ck_assert_uint_eq (cores_quota (s_root), 3);
    s_file ("/sys/fs/cgroup/part/cpu.max", "100000 100000\\n");
    s_unified ("/docker/4f", "/docker/4f/part");
    ck_assert_uint_eq (cores_quota (s_root), 1);
    s_unified ("/docker/4f", "/docker/4f5/part"); // Another group, which is not shown
    ck_assert_uint_eq (cores_quota (s_root), 3);
    s_unified ("/", "/../4f"); // Moved out of its name space
    ck_assert_uint_eq (cores_quota (s_root), 3);
}

TEST (groups_of_version_1_have_quotas_in_two_files)
{
    s_file ("/proc/self/mountinfo",
            "33 32 0:30 / /sys/fs/cgroup/cpuset rw - cgroup cgroup rw,cpuset\\n"
            "34 32 0:31 / /sys/fs/cgroup/cpu\\\\040time rw - cgroup cgroup rw,cpuacct,cpu\\n");
    s_file ("/proc/self/cgroup", "7:cpuset:/other\\n3:cpuacct,cpu:/job\\n0::/\\n");
    s_file ("/sys/fs/cgroup/cpu time/job/cpu.cfs_period_us", "100000\\n");
    s_file ("/sys/fs/cgroup/cpu time/job/cpu.cfs_quota_us", "-1\\n");
    ck_assert_uint_eq (cores_quota (s_root), UINT32_MAX);
    s_file ("/sys/fs/cgroup/cpu time/job/cpu.cfs_quota_us", "400000\\n");
    ck_assert_uint_eq (cores_quota (s_root), 4);
}

TEST (what_cannot_be_read_is_no_quota)
{
    ck_assert_uint_eq (cores_quota (s_root), UINT32_MAX);
    s_unified ("/", "/job");
    s_file ("/sys/fs/cgroup/job/cpu.max", "");
    ck_assert_uint_eq (cores_quota (s_root), UINT32_MAX);
    s_file ("/sys/fs/cgroup/job/cpu.max", "100000 0\\n");
    ck_assert_uint_eq (cores_quota (s_root), UINT32_MAX);
}

TEST (cores_that_the_thread_may_not_run_on_do_not_count)
{
    cpu_set_t all, one;
    ck_assert_int_eq (sched_getaffinity (0, sizeof all, &all), 0);
    ck_assert_uint_le (cores_allowed (), (uint32_t) CPU_COUNT (&all));
    int core = 0;
    while (!CPU_ISSET (core, &all))
        core++;
    CPU_ZERO (&one);
    CPU_SET (core, &one);
    ck_assert_int_eq (sched_setaffinity (0, sizeof one, &one), 0);
    ck_assert_uint_eq (cores_allowed (), 1);
    ck_assert_int_eq (sched_setaffinity (0, sizeof all, &all), 0);
}
