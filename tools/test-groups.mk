#  test-groups.mk: the groups in which ./runtests builds and runs the tests. `make -s print-NAME` prints one.
#  GNU make reads this file, automake does not. A new test joins a group through its directory.
#  SPDX-License-Identifier: MPL-2.0

#  Unit tests that use threads or real clocks
TIMED_UNITS = $(THREADED_UNITS) tests/unit/host/check_guests tests/unit/host/check_secret_file

#  -------------------------------------------------------------------------------------------------------------
#  Tests that the default run leaves to other steps

#  The step `long` has the full forms of tests, and tests of the packaging and of other tests.
GROUP_LONG = \
    $(filter-out $(GROUP_UPGRADES),$(filter %_all.py,$(TESTS))) \
    tests/interop/check_conformance_fails.sh \
    tests/release/check_systemd.py \
    tests/system/check_signal_matrix.py \
    tests/system/check_configure.sh \
    tests/system/check_client_installed.py \
    tests/system/check_object_storage.py \
    tests/system/check_kubernetes_life_cycle.py

#  The step `variants` has slow scenarios for features that also have a test in the default run.
GROUP_VARIANTS = \
    tests/redis/check_redis_backlog.py \
    tests/redis/check_redis_bit_failures.py \
    tests/redis/check_redis_full_queue.py \
    tests/redis/check_redis_go.py \
    tests/redis/check_redis_groups.py \
    tests/redis/check_redis_in_place.py \
    tests/redis/check_redis_ioredis.py \
    tests/redis/check_redis_isolation.py \
    tests/redis/check_redis_load.py \
    tests/redis/check_redis_message_order.py \
    tests/redis/check_redis_migration.py \
    tests/redis/check_redis_mirror.py \
    tests/redis/check_redis_mirror_changes.py \
    tests/redis/check_redis_node_redis.py \
    tests/redis/check_redis_one_partition.py \
    tests/redis/check_redis_order.py \
    tests/redis/check_redis_oversize.py \
    tests/redis/check_redis_queue_kills.py \
    tests/redis/check_redis_recipes.py \
    tests/redis/check_redis_rolling_restart.py \
    tests/redis/check_redis_routes.py \
    tests/redis/check_redis_script_pipelines.py \
    tests/redis/check_redis_sentinel_apps.py \
    tests/redis/check_redis_sentinel_growth.py \
    tests/redis/check_redis_sentinel_judge.py \
    tests/redis/check_redis_stream_kills.py \
    tests/redis/check_redis_sums.py \
    tests/redis/check_redis_ttl_routes.py \
    tests/redis/check_redis_volatile.py \
    tests/redis/check_redis_waiters.py \
    tests/redis/check_redis_working_memory.py \
    tests/redis/check_redis_wrong_clock.py \
    tests/system/check_ap_migration.py \
    tests/system/check_application.py \
    tests/system/check_backup_collections.py \
    tests/system/check_backup_moment.py \
    tests/system/check_bank.py \
    tests/system/check_blocked_ports.py \
    tests/system/check_bursts.py \
    tests/system/check_c_library_build.sh \
    tests/system/check_c_order.py \
    tests/system/check_changed_limits.py \
    tests/system/check_churn.py \
    tests/system/check_client_close.py \
    tests/system/check_client_outage.py \
    tests/system/check_client_readmes.py \
    tests/system/check_client_registry.py \
    tests/system/check_client_service.py \
    tests/system/check_client_tables.py \
    tests/system/check_cluster_create.py \
    tests/system/check_cluster_cuts.py \
    tests/system/check_cluster_flood.py \
    tests/system/check_cluster_kill_two.py \
    tests/system/check_cluster_memory.py \
    tests/system/check_cluster_pause.py \
    tests/system/check_cluster_progress.py \
    tests/system/check_cluster_scan.py \
    tests/system/check_cluster_script.py \
    tests/system/check_cluster_settings.py \
    tests/system/check_cluster_start.py \
    tests/system/check_conformance.py \
    tests/system/check_contention_hint.py \
    tests/system/check_dead_letters.py \
    tests/system/check_default_threads.py \
    tests/system/check_disk_failures.py \
    tests/system/check_distant_members.py \
    tests/system/check_exactly_once.py \
    tests/system/check_fence_expiry.py \
    tests/system/check_five_lines.py \
    tests/system/check_keys_on.py \
    tests/system/check_large_evictions.py \
    tests/system/check_large_pops.py \
    tests/system/check_large_values.py \
    tests/system/check_loaded_caches.py \
    tests/system/check_lock_supervisor.py \
    tests/system/check_many_cores.py \
    tests/system/check_many_fences.py \
    tests/system/check_moves_grow.py \
    tests/system/check_moves_odd.py \
    tests/system/check_network_clients.py \
    tests/system/check_network_members.py \
    tests/system/check_network_names.py \
    tests/system/check_old_values.py \
    tests/system/check_operations.py \
    tests/system/check_promise_judge.py \
    tests/system/check_registry.py \
    tests/system/check_remote_tool.py \
    tests/system/check_repeated_commands.py \
    tests/system/check_returning_members.py \
    tests/system/check_sessions.py \
    tests/system/check_slow_member.py \
    tests/system/check_starting.py \
    tests/system/check_storage_damage.py \
    tests/system/check_storage_disks.py \
    tests/system/check_storage_numbers.py \
    tests/system/check_storage_power_cluster.py \
    tests/system/check_storage_power_later.py \
    tests/system/check_storage_space.py \
    tests/system/check_stuck_threads.py \
    tests/system/check_tools_in_between.py \
    tests/system/check_unavailable.py \
    tests/system/check_verify.py \
    tests/system/check_watch_cost.py \
    tests/system/check_whole_commits.py \
    tests/system/check_write_faults.py \
    tests/system/check_zeromq.py

#  The step `upgrades` has the upgrades from the previous release that the default run leaves out.
GROUP_UPGRADES = tests/release/check_old_members.py tests/release/check_upgrade_all.py

#  The step `applications` has the Redis applications, and the tests that need tooz or Salt.
APPLICATION_TESTS += $(INTEGRATION_TESTS)

GROUP_MUTANTS = tests/sim/check_mutants.sh

#  The step `timing` adds the tests that take too long to run alone in the default run.
GROUP_STRICT_ALL = $(GROUP_STRICT) \
    tests/system/check_client_registry.py \
    tests/system/check_slow_member.py \
    tests/system/check_stuck_threads.py

#  -------------------------------------------------------------------------------------------------------------
#  The default run has each of the other tests in one build: single-threaded unit tests under ASan and UBSan,
#  THREADED_TESTS under TSan, and the rest in the plain build. The next two lists are the exceptions.

DEFAULT_TESTS = $(filter-out $(GROUP_LONG) $(GROUP_VARIANTS) $(GROUP_UPGRADES) $(GROUP_MUTANTS) $(APPLICATION_TESTS),$(TESTS))

#  These take too long under a sanitizer. A unit test matches in any directory.
SLOW_WHEN_SANITIZED = \
    tests/unit/%/check_ap_moves \
    tests/unit/%/check_byte_balance \
    tests/unit/%/check_cmd_multi \
    tests/unit/%/check_collection \
    tests/unit/%/check_consensus \
    tests/unit/%/check_contents_check \
    tests/unit/%/check_coordinator \
    tests/unit/%/check_evaluation \
    tests/unit/%/check_followed_maps \
    tests/unit/%/check_house \
    tests/unit/%/check_journal_faults \
    tests/unit/%/check_large_writes \
    tests/unit/%/check_limits \
    tests/unit/%/check_lock_copies \
    tests/unit/%/check_map_admin \
    tests/unit/%/check_metadata_memory \
    tests/unit/%/check_model \
    tests/unit/%/check_moving \
    tests/unit/%/check_op_collection \
    tests/unit/%/check_plan \
    tests/unit/%/check_planned_stop \
    tests/unit/%/check_queue_reader \
    tests/unit/%/check_range_sums \
    tests/unit/%/check_resident \
    tests/unit/%/check_retransmission \
    tests/unit/%/check_session_table \
    tests/unit/%/check_storage_limits \
    tests/unit/%/check_storage_maps \
    tests/unit/%/check_tree_edit \
    tests/unit/%/check_view_delta \
    tests/unit/%/check_voters \
    tests/unit/%/check_watch_feed \
    tests/unit/%/check_write_set

SYSTEM_TESTS_IN_ASAN = \
    tests/conformance/conformance \
    tests/redis/check_redis_blocking.py \
    tests/redis/check_redis_lines.py \
    tests/redis/check_redis_transactions.py \
    tests/system/check_bad_input.sh \
    tests/system/check_cluster_kill.py \
    tests/system/check_one_port.py

#  These measure how soon a cluster recovers. They run last, one at a time, and with STRICT=1.
GROUP_STRICT = \
    tests/system/check_cluster_failover.py \
    tests/system/check_cluster_sick.py \
    tests/system/check_storage_hang.py

#  Batch tests only compute, and pass however long they wait for a processor.
BATCH_TESTS = $(filter-out $(TIMED_UNITS),$(filter tests/unit/% tests/fuzz/% tests/regress/% tests/sim/%,$(TESTS)))
THREADED_TESTS = $(filter $(THREADED_UNITS) tests/actor/%,$(TESTS))
#  System tests start real servers and mostly wait.
SERVER_TESTS = $(filter tests/system/% tests/redis/% tests/interop/% tests/conformance/% examples/%,$(TESTS))

GROUP_ASAN_BATCH = $(filter-out $(SLOW_WHEN_SANITIZED),$(filter tests/unit/% tests/fuzz/%,$(BATCH_TESTS)))
GROUP_ASAN_TIMED = $(filter-out $(THREADED_TESTS),$(TIMED_UNITS)) $(SYSTEM_TESTS_IN_ASAN)
DEFAULT_ASAN = $(GROUP_ASAN_BATCH) $(GROUP_ASAN_TIMED)
DEFAULT_SANITIZED = $(DEFAULT_ASAN) $(THREADED_TESTS)
DEFAULT_PLAIN = $(filter-out $(DEFAULT_SANITIZED),$(DEFAULT_TESTS))

#  These run first, so that the most common failures show early.
GROUP_SOURCE = $(filter-out tools/check-tidy.sh,$(CHECKS)) tests/system/check_client_sources.sh
GROUP_BATCH = tools/check-tidy.sh $(filter $(BATCH_TESTS),$(DEFAULT_PLAIN))
GROUP_SYSTEM = $(filter-out $(GROUP_SOURCE) $(GROUP_STRICT),$(filter $(SERVER_TESTS),$(DEFAULT_PLAIN)))
#  The rest also depends on timing, but needs more to be built first.
GROUP_TIMED = $(filter-out $(GROUP_SOURCE) $(GROUP_BATCH) $(GROUP_SYSTEM) $(GROUP_STRICT),$(DEFAULT_PLAIN))

#  -------------------------------------------------------------------------------------------------------------
#  `./runtests quick` runs `make lint` and these tests. The checks among them are those that it leaves out.

GROUP_PRECOMMIT = $(filter tests/unit/%,$(TESTS)) tests/sim/check_sim.sh tests/system/check_docs.sh \
    tools/check-layers.sh tools/check-libraries.sh tools/check-interface.sh tools/check-situations.py

#  -------------------------------------------------------------------------------------------------------------
#  The steps that run the same tests in other builds

QUICK_TESTS = $(filter-out $(SLOW_TESTS) $(CHECKS),$(TESTS))
GROUP_ASAN_REST = $(filter-out $(DEFAULT_ASAN) $(GROUP_MUTANTS),$(sort $(QUICK_TESTS) $(BATCH_TESTS)))
GROUP_ASAN_SYSTEM = $(filter-out $(DEFAULT_ASAN) $(GROUP_SOURCE) $(GROUP_LONG) $(APPLICATION_TESTS),$(SERVER_TESTS))
GROUP_ASAN_LONG = $(GROUP_LONG) $(APPLICATION_TESTS)
#  The step `pure-actors` repeats the default run's Python system tests, whose fixture can switch the design.
GROUP_PURE_ACTORS = $(filter tests/system/%.py tests/redis/%.py,$(DEFAULT_TESTS))
GROUP_OPTIMIZED = $(sort $(SMOKE_TESTS) $(THREADED_TESTS) $(GROUP_SYSTEM) $(GROUP_STRICT))
GROUP_MINIMAL = $(SMOKE_TESTS) tests/system/check_zgridd.sh tests/system/check_cluster_start.py
#  check_resident would measure the emulator's memory along with its own.
GROUP_ARM64 = $(filter-out %/check_resident,$(filter tests/unit/%,$(TESTS)))
#  The ARM64 build has an unsigned char too.
GROUP_UNSIGNED_CHAR = $(filter-out $(GROUP_ARM64),$(QUICK_TESTS)) tests/conformance/conformance \
    tests/redis/check_redis_lines.py tests/system/check_zgrid.sh
GROUP_TARBALL = $(filter-out tools/check-tidy.sh tools/check-scripts.sh tools/check-examples.sh,$(TARBALL_TESTS))

#  -------------------------------------------------------------------------------------------------------------
#  `make test-programs FOR="TEST..."` builds the programs and libraries that these tests need.

SERVER_TEST_HELPERS = $(filter-out tests/unit/% tests/actor/% tests/embed/% tests/fuzz/% tests/regress/% tests/sim/%, \
    $(check_PROGRAMS) $(check_LTLIBRARIES))

test-programs: $(filter $(FOR),$(check_PROGRAMS)) \
    $(if $(filter $(SERVER_TESTS) tests/release/%,$(FOR)),$(SERVER_TEST_HELPERS)) \
    $(if $(filter tests/embed/%,$(FOR)),$(filter tests/embed/%,$(check_PROGRAMS) $(check_LTLIBRARIES))) \
    $(if $(filter tests/fuzz/%,$(FOR)),$(filter tests/fuzz/%,$(check_PROGRAMS))) \
    $(if $(filter tests/sim/check_sim.sh,$(FOR)),tests/sim/sim) \
    $(if $(filter $(GROUP_MUTANTS),$(FOR)),tests/sim/sim-mutants)
.PHONY: test-programs

print-%:
	@echo $($*)
