#  SPDX-License-Identifier: MPL-2.0
#  Documents
dist_check_SCRIPTS += tests/system/check_docs.sh tests/system/check_conformance_doc.sh
TESTS += tests/system/check_docs.sh tests/system/check_conformance_doc.sh
dist_check_SCRIPTS += tests/system/check_guides.py tests/system/check_man_examples.py tests/system/check_links.py
TESTS += tests/system/check_guides.py tests/system/check_man_examples.py tests/system/check_links.py

#  libzgrid-client
dist_check_SCRIPTS += tests/system/check_c_library.sh tests/system/check_c_library_build.sh
TESTS += tests/system/check_c_library.sh tests/system/check_c_library_build.sh
EXTRA_DIST += tests/system/c_library_user.c

#  The daemon and the tool
TOOL_TESTS = tests/system/check_zgridd.sh tests/system/check_zgrid.sh tests/system/check_zgrid_cluster.sh tests/system/check_key_events.sh tests/system/check_stats.sh \
    tests/system/check_tools.py tests/system/check_files.py tests/system/check_keys.sh tests/system/check_one_port.py \
    tests/system/check_crowds.py \
    tests/system/check_shell.py tests/system/check_zeromq.py tests/system/check_packages.sh tests/system/check_demo.py tests/system/check_cluster_keys.py tests/system/check_keys_on.py tests/system/check_strangers.py tests/system/check_users.py tests/system/check_tls.py \
    tests/system/check_subscribers.py
dist_check_SCRIPTS += $(TOOL_TESTS)
TESTS += $(TOOL_TESTS)
EXTRA_DIST += tests/system/zgridd.sh
#  The tool against members that start or stop, and on a terminal
dist_check_SCRIPTS += tests/system/check_tools_in_between.py tests/system/check_terminal_output.py
TESTS += tests/system/check_tools_in_between.py tests/system/check_terminal_output.py
EXTRA_DIST += tests/system/switchboard.py
#  Many handshakes and logins at once
dist_check_SCRIPTS += tests/system/check_bursts.py
TESTS += tests/system/check_bursts.py
#  Subscriptions and connections that come and go
dist_check_SCRIPTS += tests/system/check_churn.py
TESTS += tests/system/check_churn.py
dist_check_SCRIPTS += tests/system/check_proxies.py
TESTS += tests/system/check_proxies.py
#  Queue marks and map settings in dumps, mirrors and restores
dist_check_SCRIPTS += tests/system/check_copied_maps.py
TESTS += tests/system/check_copied_maps.py
dist_check_SCRIPTS += tests/system/check_exports.py
TESTS += tests/system/check_exports.py
dist_check_SCRIPTS += tests/system/check_flush_transactions.py
TESTS += tests/system/check_flush_transactions.py
dist_check_SCRIPTS += tests/system/check_loaded_caches.py
TESTS += tests/system/check_loaded_caches.py
dist_check_SCRIPTS += tests/system/check_removal_warnings.py
TESTS += tests/system/check_removal_warnings.py
dist_check_SCRIPTS += tests/system/check_dead_letters.py
TESTS += tests/system/check_dead_letters.py
#  Members at their memory limits
dist_check_SCRIPTS += tests/system/check_cluster_memory.py
TESTS += tests/system/check_cluster_memory.py
dist_check_SCRIPTS += tests/system/check_large_evictions.py
TESTS += tests/system/check_large_evictions.py
dist_check_SCRIPTS += tests/system/check_large_pops.py
TESTS += tests/system/check_large_pops.py
dist_check_SCRIPTS += tests/system/check_old_values.py
TESTS += tests/system/check_old_values.py
dist_check_SCRIPTS += tests/system/check_many_fences.py
TESTS += tests/system/check_many_fences.py
dist_check_SCRIPTS += tests/system/check_fence_expiry.py
TESTS += tests/system/check_fence_expiry.py
dist_check_SCRIPTS += tests/system/check_cluster_settings.py
TESTS += tests/system/check_cluster_settings.py
dist_check_SCRIPTS += tests/system/check_changed_limits.py
TESTS += tests/system/check_changed_limits.py
dist_check_SCRIPTS += tests/system/check_large_values.py
TESTS += tests/system/check_large_values.py
#  Nodes that find each other
dist_check_SCRIPTS += tests/system/check_discover.sh
TESTS += tests/system/check_discover.sh

#  Examples
EXAMPLE_TESTS = tests/system/check_examples.sh tests/system/check_example_python.sh tests/system/check_example_perl.sh
dist_check_SCRIPTS += $(EXAMPLE_TESTS) tests/system/check_example_clients.py
TESTS += $(EXAMPLE_TESTS) tests/system/check_example_clients.py
#  Bad input
dist_check_SCRIPTS += tests/system/check_bad_input.sh
TESTS += tests/system/check_bad_input.sh

#  README
dist_check_SCRIPTS += tests/system/check_readme.sh
TESTS += tests/system/check_readme.sh
dist_check_SCRIPTS += tests/system/check_configure.sh
TESTS += tests/system/check_configure.sh

#  zgrid-bench
dist_check_SCRIPTS += tests/system/check_bench.sh
TESTS += tests/system/check_bench.sh

#  A recorded load, and what judges it
check_PROGRAMS += tests/system/histories
tests_system_histories_SOURCES = tests/system/histories.c tests/system/histories.h tests/system/histories_load.c \
    tests/system/histories_check.c tests/system/histories_locks.c tests/system/histories_watch.c \
    tests/lib/linear.c tests/lib/linear.h
tests_system_histories_CPPFLAGS = -I$(top_srcdir)/tests -I$(top_srcdir)/src/core $(USER_CPPFLAGS)
tests_system_histories_LDADD = libzgrid-core.la libzgrid.la
tests_system_histories_LDFLAGS = -pthread
dist_check_SCRIPTS += tests/system/check_histories.sh
TESTS += tests/system/check_histories.sh

#  Entries that never change, looked at all the time
check_PROGRAMS += tests/system/entries
tests_system_entries_SOURCES = tests/system/entries.c
tests_system_entries_CPPFLAGS = -I$(top_srcdir)/src/core $(USER_CPPFLAGS)
tests_system_entries_LDADD = libzgrid-core.la libzgrid.la
tests_system_entries_LDFLAGS = -pthread

#  Near caches that nothing old is read from
check_PROGRAMS += tests/system/near
tests_system_near_SOURCES = tests/system/near.c
tests_system_near_CPPFLAGS = $(USER_CPPFLAGS)
tests_system_near_LDADD = libzgrid.la
tests_system_near_LDFLAGS = -pthread

#  Watches, transactions and elections in the C library and the tool
check_PROGRAMS += tests/system/bank tests/system/candidate
tests_system_bank_SOURCES = tests/system/bank.c
tests_system_bank_CPPFLAGS = $(USER_CPPFLAGS)
tests_system_bank_LDADD = libzgrid.la
tests_system_candidate_SOURCES = tests/system/candidate.c
tests_system_candidate_CPPFLAGS = $(USER_CPPFLAGS)
tests_system_candidate_LDADD = libzgrid.la
dist_check_SCRIPTS += tests/system/check_c_features.py
TESTS += tests/system/check_c_features.py

#  Slow name servers, dead connections and lost invalidations
check_PROGRAMS += tests/system/c_client
tests_system_c_client_SOURCES = tests/system/c_client.c
tests_system_c_client_CPPFLAGS = $(USER_CPPFLAGS)
tests_system_c_client_LDADD = libzgrid.la
check_PROGRAMS += tests/system/case_player
tests_system_case_player_SOURCES = tests/system/case_player.c
tests_system_case_player_CPPFLAGS = $(ACTOR_CPPFLAGS)
tests_system_case_player_LDADD = libzgrid-inner.la
check_PROGRAMS += tests/system/registrant
tests_system_registrant_SOURCES = tests/system/registrant.c
tests_system_registrant_CPPFLAGS = $(USER_CPPFLAGS)
tests_system_registrant_LDADD = libzgrid.la
check_PROGRAMS += tests/system/closer
tests_system_closer_SOURCES = tests/system/closer.c
tests_system_closer_CPPFLAGS = $(USER_CPPFLAGS)
tests_system_closer_LDADD = libzgrid.la
check_PROGRAMS += tests/system/service_worker
tests_system_service_worker_SOURCES = tests/system/service_worker.c
tests_system_service_worker_CPPFLAGS = $(USER_CPPFLAGS)
tests_system_service_worker_LDADD = libzgrid.la
NETWORK_TESTS = tests/system/check_network_clients.py tests/system/check_network_members.py \
    tests/system/check_network_names.py tests/system/check_addresses.py
dist_check_SCRIPTS += $(NETWORK_TESTS)
TESTS += $(NETWORK_TESTS)
EXTRA_DIST += tests/system/sandbox.py tests/system/secured.py tests/system/divergence.py tests/system/sick_network.py

#  Members that are far apart, and members with many cores
if HAVE_SHARED
check_LTLIBRARIES += tests/system/many_cores.la
tests_system_many_cores_la_SOURCES = tests/system/many_cores.c
tests_system_many_cores_la_LDFLAGS = -module -avoid-version -shared -rpath /nowhere
endif
dist_check_SCRIPTS += tests/system/check_distant_members.py tests/system/check_many_cores.py tests/system/check_default_threads.py
TESTS += tests/system/check_distant_members.py tests/system/check_many_cores.py tests/system/check_default_threads.py
dist_check_SCRIPTS += tests/system/check_remote_tool.py tests/system/check_cluster_create.py
TESTS += tests/system/check_remote_tool.py tests/system/check_cluster_create.py
EXTRA_DIST += tests/system/forwarded.py tests/system/distant.py tests/system/many_cores.py

#  ./check-promise
PROMISE_TESTS = tests/system/check_promise.py tests/system/check_promise_judge.py tests/system/check_promise_all.py \
    tests/system/check_promise_bugs_all.py
dist_check_SCRIPTS += $(PROMISE_TESTS)
TESTS += $(PROMISE_TESTS)
EXTRA_DIST += tests/system/promise_runs.py

#  A zgridd with a planted bug. Only the core files that contain those bugs are compiled again, with -DMUTANTS, and the
#  linker takes them in place of the library's.
check_PROGRAMS += tests/system/planted/zgridd
tests_system_planted_zgridd_SOURCES = tests/system/planted_bug.c $(zgridd_SOURCES) src/core/data/locks/lock.c \
    src/core/storage/commit/replicated_log.c src/core/storage/writes/op_context.c
tests_system_planted_zgridd_CPPFLAGS = $(NODE_CPPFLAGS) -DMUTANTS
tests_system_planted_zgridd_LDADD = libzgrid-inner.la

#  Upgrades from the previous release, and the files that earlier releases stored
RELEASE_TESTS = tests/release/check_fixtures.py tests/release/check_fixtures_all.py tests/release/check_old_members.py \
    tests/release/check_upgrade.py tests/release/check_upgrade_all.py tests/release/check_systemd.py \
    tests/release/check_tool_output.py tests/release/check_release_command.sh
dist_check_SCRIPTS += $(RELEASE_TESTS)
TESTS += $(RELEASE_TESTS)
EXTRA_DIST += tests/system/guides.py tests/system/booted.py
EXTRA_DIST += tests/release/pinned_output.py tests/release/tool-output.txt
EXTRA_DIST += tests/release/build.sh tests/release/libtool.sh tests/release/packages.sh tests/release/releases.py \
    tests/release/deployment.py tests/release/upgrade_workers.py tests/release/samples.py \
    tests/release/fixture_servers.py tests/release/fixture_workloads.py tests/release/stored_fixtures.py \
    tests/release/write_fixtures.py tests/release/fixtures \
    tests/release/files-0.4.tar.xz tests/release/files-0.5.tar.xz tests/release/files-0.6.tar.xz

#  Clusters of real processes; each is a row of the table in doc/consistency.md
CLUSTER_TESTS = tests/system/check_cluster_kill.py tests/system/check_cluster_kill_two.py \
    tests/system/check_cluster_pause.py tests/system/check_cluster_cuts.py tests/system/check_cluster_failover.py \
    tests/system/check_cluster_start.py tests/system/check_cluster_flood.py tests/system/check_cluster_two.py \
    tests/system/check_cluster_bad_peers.py tests/system/check_cluster_script.py tests/system/check_cluster_ap.py \
    tests/system/check_cluster_recover.py tests/system/check_cluster_admin.py tests/system/check_cluster_stats.py \
    tests/system/check_cluster_progress.py tests/system/check_moves_grow.py tests/system/check_moves_kill.py \
    tests/system/check_moves_odd.py tests/system/check_conformance.py tests/system/check_cluster_scan.py \
    tests/system/check_cluster_topics.py tests/system/check_cluster_near.py tests/system/check_cluster_watch.py \
    tests/system/check_cluster_sick.py tests/system/check_backup.py tests/system/check_backup_retention.py \
    tests/system/check_backup_moment.py tests/system/check_backup_collections.py
CLUSTER_TESTS += tests/system/check_ap_migration.py
CLUSTER_TESTS += tests/system/check_bank.py
CLUSTER_TESTS += tests/system/check_blocked_ports.py tests/system/check_blocked_ports_all.py
CLUSTER_TESTS += tests/system/check_empty_maps.py
CLUSTER_TESTS += tests/system/check_returning_members.py
CLUSTER_TESTS += tests/system/check_hidden_entries.py
CLUSTER_TESTS += tests/system/check_protected_maps.py
CLUSTER_TESTS += tests/system/check_keep_command.py
CLUSTER_TESTS += tests/system/check_lock_supervisor.py tests/system/check_signal_matrix.py
EXTRA_DIST += tests/system/signal_counter.py
CLUSTER_TESTS += tests/system/check_repeated_commands.py
EXTRA_DIST += tests/system/hidden-entries.tar.gz tests/system/tool_runs.py
CLUSTER_TESTS += tests/system/check_kubernetes_life_cycle.py
CLUSTER_TESTS += tests/system/check_object_storage.py tests/system/check_redis_guide.py
EXTRA_DIST += tests/system/plain_redis.py
EXTRA_DIST += tests/system/manifest.py tests/system/pods.py tests/system/pod_client.py
CLUSTER_TESTS += tests/system/check_certificate_authority.py tests/system/check_procedures_all.py
EXTRA_DIST += tests/system/procedures.py tests/system/registry_workers.py
CLUSTER_TESTS += tests/system/check_operations.py tests/system/check_five_lines.py tests/system/check_kubernetes.py tests/system/check_confine.py
dist_check_SCRIPTS += $(CLUSTER_TESTS) tests/system/check_clock.py tests/system/check_http.py \
    tests/system/check_notify.py tests/system/check_overview.py tests/system/check_reload.py
TESTS += tests/system/check_reload.py
dist_check_SCRIPTS += tests/system/check_application.py
TESTS += tests/system/check_application.py
TESTS += $(CLUSTER_TESTS) tests/system/check_clock.py tests/system/check_http.py tests/system/check_notify.py \
    tests/system/check_overview.py
EXTRA_DIST += tests/system/toolchains.py
EXTRA_DIST += tests/system/services.py tests/system/machines.py tests/system/browser.py tests/system/picture.py tests/system/clients.py tests/system/client_builds.py tests/system/cluster.py tests/system/confine.py tests/system/net.py tests/system/naive.py tests/system/proxy.py \
    tests/system/operator-tools.sh tests/system/soak-live.sh
CLEANFILES += cluster-tests-*.lock java-classes.lock client_go.test release-*.lock soak-live.log

#  Nodes with storage.path, and a library that records syncs and lets disks fail
if HAVE_SHARED
check_LTLIBRARIES += tests/system/power.la
tests_system_power_la_SOURCES = tests/system/power.c
tests_system_power_la_LDFLAGS = -module -avoid-version -shared -rpath /nowhere
check_LTLIBRARIES += tests/system/wrong_clock.la
tests_system_wrong_clock_la_SOURCES = tests/system/wrong_clock.c
tests_system_wrong_clock_la_LDFLAGS = $(tests_system_power_la_LDFLAGS)
endif
EXTRA_DIST += tests/system/operated.py tests/system/wrong_clock.py tests/system/churn.py tests/system/footprint.py
STORAGE_TESTS = tests/system/check_storage.py tests/system/check_storage_ap.py tests/system/check_storage_kill.py \
    tests/system/check_unavailable.py tests/system/check_slow_member.py tests/system/check_stuck_threads.py \
    tests/system/check_sessions.py \
    tests/system/check_holders.py tests/system/check_kept_entries.py tests/system/check_storage_restored.py \
    tests/system/check_storage_power.py tests/system/check_storage_recover.py tests/system/check_transact.py \
    tests/system/check_starting.py tests/system/check_tokens.py tests/system/check_verify.py tests/system/check_zones.py \
    tests/system/check_contention_hint.py tests/system/check_owned_tables.py tests/system/check_whole_commits.py \
    tests/system/check_load_tickets.py tests/system/check_pure_actors.py tests/system/check_quiet_watch.py \
    tests/system/check_watch_cost.py tests/system/check_registry.py tests/system/check_index.py \
    tests/system/check_storage_formats.py tests/system/check_storage_cluster.py \
    tests/system/check_storage_numbers.py \
    tests/system/check_storage_disks.py tests/system/check_storage_power_cluster.py \
    tests/system/check_storage_power_later.py tests/system/check_storage_damage.py \
    tests/system/check_disk_failures.py tests/system/check_disk_failures_all.py \
    tests/system/check_storage_hang.py tests/system/check_storage_space.py tests/system/check_storage_clock.py \
    tests/system/check_clock_step.py
STORAGE_TESTS += tests/system/check_year.py tests/system/check_year_all.py
EXTRA_DIST += tests/system/year.py
check_PROGRAMS += tests/system/year_application
tests_system_year_application_SOURCES = tests/system/year_application.c
tests_system_year_application_CPPFLAGS = $(USER_CPPFLAGS)
tests_system_year_application_LDADD = libzgrid.la
STORAGE_TESTS += tests/system/check_c_order.py
check_PROGRAMS += tests/system/ordered_writer
tests_system_ordered_writer_SOURCES = tests/system/ordered_writer.c
tests_system_ordered_writer_CPPFLAGS = $(USER_CPPFLAGS) $(CZMQ_CFLAGS) $(ZMQ_CFLAGS)
tests_system_ordered_writer_LDADD = libzgrid.la $(CZMQ_LIBS) $(ZMQ_LIBS)
dist_check_SCRIPTS += $(STORAGE_TESTS)
TESTS += $(STORAGE_TESTS)
EXTRA_DIST += tests/system/old_directory.py
EXTRA_DIST += tests/system/storage.py tests/system/storage-format-1.tar.gz \
    tests/system/storage-format-2.tar.gz tests/system/storage-format-3.tar.gz \
    tests/system/storage-format-4.tar.gz tests/system/storage-format-5.tar.gz \
    tests/system/sample_collections.py tests/system/disk_failures.py \
    tests/system/backup-format-1.tar.gz tests/system/backup-format-2.tar.gz tests/system/backup-format-3.tar.gz

#  Whether work continues under ordinary troubles
PROGRESS_TESTS = tests/system/check_progress.py tests/system/check_progress_all.py
dist_check_SCRIPTS += $(PROGRESS_TESTS)
TESTS += $(PROGRESS_TESTS)
EXTRA_DIST += tests/system/progress.py tests/system/progress_clients.py tests/system/progress_conditions.py \
    tests/system/progress_remote.py tests/system/progress_workload.py

#  The consistency guarantees, with every kind of write
dist_check_SCRIPTS += tests/system/check_write_faults.py tests/system/check_write_faults_all.py
TESTS += tests/system/check_write_faults.py tests/system/check_write_faults_all.py
EXTRA_DIST += tests/system/every_write.py tests/system/write_faults.py

#  Cluster and storage tests in full, until SECONDS are over
soak-live: all $(check_PROGRAMS)
	ZGRID_BUILD='$(abs_top_builddir)' ZGRID_SOURCE='$(abs_top_srcdir)' ZG_SANITIZER='$(ZG_SANITIZER)' \
	    $(SHELL) $(srcdir)/tests/system/soak-live.sh $(or $(SECONDS),3600)
.PHONY: soak-live
