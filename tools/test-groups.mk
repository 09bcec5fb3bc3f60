#  test-groups.mk: the groups in which ./runtests builds and runs the tests. `make -s print-NAME` prints one.
#  GNU make reads this file, automake does not. A new test joins a group through its directory.
#  SPDX-License-Identifier: MPL-2.0

#  Unit tests that use threads or real clocks
TIMED_UNITS = $(THREADED_UNITS) tests/unit/host/check_guests tests/unit/host/check_secret_file

#  Slow tests that only `./runtests all` runs. Each is a variant of a test that the default run has, runs a whole
#  application, or tests the tests or the packaging.
ONLY_IN_ALL = \
    $(APPLICATION_TESTS) \
    tests/release/check_release.py \
    tests/release/check_release_0_2.py \
    tests/release/check_systemd.py \
    tests/sim/check_mutants.sh \
    tests/system/check_client_installed.py \
    tests/system/check_client_service_all.py \
    tests/system/check_cluster_kill_two.py \
    tests/system/check_configure.sh \
    tests/system/check_keys_on.py \
    tests/system/check_kubernetes_life_cycle.py \
    tests/system/check_moves_odd.py \
    tests/system/check_progress_all.py \
    tests/system/check_write_faults_all.py \
    tests/system/check_year_all.py \
    tests/system/check_disk_failures_all.py \
    tests/system/check_storage_power_later.py

#  System tests that the default run has only under the sanitizers, because the plain build would add little
ONLY_IN_ASAN = \
    tests/conformance/conformance \
    tests/redis/check_redis_backlog.py \
    tests/redis/check_redis_sorting.py \
    tests/redis/check_redis_collections.py \
    tests/redis/check_redis_import.py \
    tests/redis/check_redis_lines.py \
    tests/redis/check_redis_script_pipelines.py \
    tests/system/check_backup_collections.py \
    tests/system/check_backup_retention.py \
    tests/system/check_bad_input.sh \
    tests/system/check_one_port.py \
    tests/system/check_tls.py \
    tests/system/check_zgrid.sh

#  The next three groups contain each of the other tests exactly once.
GROUP_PLAIN = $(filter-out $(ONLY_IN_ALL) $(ONLY_IN_ASAN),$(TESTS))
#  Batch tests only compute, and pass however long they wait for a processor.
GROUP_BATCH = $(filter-out $(TIMED_UNITS),$(filter tools/% tests/unit/% tests/fuzz/% tests/regress/% tests/sim/%,$(GROUP_PLAIN)))
#  System tests start real servers and mostly wait.
GROUP_SYSTEM = $(filter tests/system/% tests/redis/% tests/interop/% tests/conformance/% examples/%,$(GROUP_PLAIN))
#  The rest also depends on timing, but needs more to be built first: actor, embedding and release tests.
GROUP_TIMED = $(filter-out $(GROUP_BATCH) $(GROUP_SYSTEM),$(GROUP_PLAIN))

#  What the default run has under AddressSanitizer and UndefinedBehaviorSanitizer
GROUP_ASAN_BATCH = $(filter tests/unit/% tests/fuzz/%,$(GROUP_BATCH))
GROUP_ASAN_TIMED = $(TIMED_UNITS) $(ONLY_IN_ASAN) \
    tests/redis/check_redis_blocking.py \
    tests/redis/check_redis_waiters.py \
    tests/redis/check_redis_transactions.py \
    tests/system/check_cluster_kill.py \
    tests/system/check_cluster_watch.py \
    tests/system/check_http.py \
    tests/system/check_moves_kill.py \
    tests/system/check_storage_cluster.py

#  What runs under ThreadSanitizer
GROUP_THREADS = $(filter $(THREADED_UNITS) tests/actor/%,$(TESTS))

#  The steps of `./runtests all`. The checks of the source tree do not depend on a sanitizer.
GROUP_QUICK = $(filter-out $(SLOW_TESTS),$(TESTS))
GROUP_SLOW = $(filter $(SLOW_TESTS),$(TESTS))
GROUP_ASAN_QUICK = $(filter-out $(CHECKS),$(GROUP_QUICK))
GROUP_UNSIGNED_CHAR = $(GROUP_ASAN_QUICK) tests/conformance/conformance tests/redis/check_redis_lines.py \
    tests/system/check_zgrid.sh
GROUP_MINIMAL = $(SMOKE_TESTS) tests/system/check_zgridd.sh tests/system/check_cluster_start.py
GROUP_CLANG = $(SMOKE_TESTS)
#  check_resident would measure the emulator's memory along with its own.
GROUP_ARM64 = $(filter-out tests/unit/storage/check_resident,$(filter tests/unit/%,$(TESTS)))

#  Programs and libraries that the groups need
BUILD_ALL = $(check_PROGRAMS) $(check_LTLIBRARIES)
BUILD_SYSTEM = $(filter-out tests/unit/% tests/actor/% tests/embed/% tests/fuzz/% tests/regress/% tests/sim/%,$(BUILD_ALL))
BUILD_MINIMAL = tests/system/histories
BUILD_ASAN = $(BUILD_SYSTEM) $(filter tests/unit/% tests/fuzz/%,$(BUILD_ALL))

print-%:
	@echo $($*)
