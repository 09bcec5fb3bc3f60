#  SPDX-License-Identifier: MPL-2.0
#  One line for each program. tests/local.mk explains CORE_TESTS and LIBRARY_TESTS.
#  The directories are in the order of tools/layers.txt, and their programs are in alphabetical order.

CORE_TESTS += tests/unit/base/check_block_cache
CORE_TESTS += tests/unit/base/check_buf
CORE_TESTS += tests/unit/base/check_hash_table
CORE_TESTS += tests/unit/base/check_histogram
CORE_TESTS += tests/unit/base/check_invariant
CORE_TESTS += tests/unit/base/check_key_index
CORE_TESTS += tests/unit/base/check_lazy_free
CORE_TESTS += tests/unit/base/check_linear_table
CORE_TESTS += tests/unit/base/check_mem
CORE_TESTS += tests/unit/base/check_msgpack_reader
CORE_TESTS += tests/unit/base/check_sha1
CORE_TESTS += tests/unit/base/check_shared_buffer
CORE_TESTS += tests/unit/base/check_sizing
CORE_TESTS += tests/unit/base/check_stall_timer
CORE_TESTS += tests/unit/base/check_token_bucket

CORE_TESTS += tests/unit/base/text/check_decimal
CORE_TESTS += tests/unit/base/text/check_endpoint
CORE_TESTS += tests/unit/base/text/check_glob
CORE_TESTS += tests/unit/base/text/check_quantity
CORE_TESTS += tests/unit/base/text/check_text_input
CORE_TESTS += tests/unit/base/text/check_url
tests_unit_base_text_check_url_CPPFLAGS = $(UNIT_CPPFLAGS) $(JANSSON_CFLAGS)
tests_unit_base_text_check_url_LDADD = $(UNIT_LIBS) $(JANSSON_LIBS)

CORE_TESTS += tests/unit/protocol/check_cache
CORE_TESTS += tests/unit/protocol/check_event_heartbeat
CORE_TESTS += tests/unit/protocol/check_message
CORE_TESTS += tests/unit/protocol/check_refusal
CORE_TESTS += tests/unit/protocol/check_slot
tests_unit_protocol_check_slot_CPPFLAGS = $(UNIT_CPPFLAGS) $(JANSSON_CFLAGS)
tests_unit_protocol_check_slot_LDADD = $(UNIT_LIBS) $(JANSSON_LIBS)
CORE_TESTS += tests/unit/protocol/check_topic
CORE_TESTS += tests/unit/protocol/check_wire
CORE_TESTS += tests/unit/protocol/check_origin
CORE_TESTS += tests/unit/protocol/check_wire_reply
CORE_TESTS += tests/unit/protocol/check_wire_request

CORE_TESTS += tests/unit/protocol/security/check_audit
CORE_TESTS += tests/unit/protocol/security/check_decoy_hash
CORE_TESTS += tests/unit/protocol/security/check_keys
CORE_TESTS += tests/unit/protocol/security/check_password_queue
CORE_TESTS += tests/unit/protocol/security/check_permission
CORE_TESTS += tests/unit/protocol/security/check_users

CORE_TESTS += tests/unit/protocol/zmtp/check_curve
CORE_TESTS += tests/unit/protocol/zmtp/check_first_line
CORE_TESTS += tests/unit/protocol/zmtp/check_zap
CORE_TESTS += tests/unit/protocol/zmtp/check_zmtp
CORE_TESTS += tests/unit/protocol/zmtp/check_zmtp_conn
CORE_TESTS += tests/unit/protocol/zmtp/check_zmtp_slices

CORE_TESTS += tests/unit/cluster/view/check_forks
CORE_TESTS += tests/unit/cluster/view/check_log_history
CORE_TESTS += tests/unit/cluster/view/check_jumps
CORE_TESTS += tests/unit/cluster/view/check_map_change
CORE_TESTS += tests/unit/cluster/view/check_map_settings_text
CORE_TESTS += tests/unit/cluster/view/check_numbering
CORE_TESTS += tests/unit/cluster/view/check_view
CORE_TESTS += tests/unit/cluster/view/check_view_delta

CORE_TESTS += tests/unit/cluster/placement/check_byte_balance
CORE_TESTS += tests/unit/cluster/placement/check_master_role
CORE_TESTS += tests/unit/cluster/placement/check_placement
CORE_TESTS += tests/unit/cluster/placement/check_plan
CORE_TESTS += tests/unit/cluster/placement/check_voters

CORE_TESTS += tests/unit/cluster/migration/check_leave
CORE_TESTS += tests/unit/cluster/migration/check_migration
CORE_TESTS += tests/unit/cluster/migration/check_migration_frame
CORE_TESTS += tests/unit/cluster/migration/check_pace

CORE_TESTS += tests/unit/cluster/health/check_alarm
CORE_TESTS += tests/unit/cluster/health/check_disk_watch
CORE_TESTS += tests/unit/cluster/health/check_health
CORE_TESTS += tests/unit/cluster/health/check_port_check
CORE_TESTS += tests/unit/cluster/health/check_wait_window

CORE_TESTS += tests/unit/cluster/membership/check_about
CORE_TESTS += tests/unit/cluster/consensus/check_swept_partitions
CORE_TESTS += tests/unit/cluster/membership/check_admission
CORE_TESTS += tests/unit/cluster/membership/check_agreed_settings
CORE_TESTS += tests/unit/cluster/membership/check_clock
CORE_TESTS += tests/unit/cluster/membership/check_deltas
CORE_TESTS += tests/unit/cluster/membership/check_era
CORE_TESTS += tests/unit/cluster/membership/check_late_members
CORE_TESTS += tests/unit/cluster/membership/check_peer
CORE_TESTS += tests/unit/cluster/membership/check_quarantine
CORE_TESTS += tests/unit/cluster/membership/check_recovery
CORE_TESTS += tests/unit/cluster/membership/check_renewals
CORE_TESTS += tests/unit/cluster/membership/check_slow_members
CORE_TESTS += tests/unit/cluster/membership/check_survey
CORE_TESTS += tests/unit/cluster/membership/check_swim

CORE_TESTS += tests/unit/cluster/consensus/check_bootstrap
CORE_TESTS += tests/unit/cluster/consensus/check_bootstrap_guard
CORE_TESTS += tests/unit/cluster/consensus/check_consensus
CORE_TESTS += tests/unit/cluster/consensus/check_coordinator
CORE_TESTS += tests/unit/cluster/consensus/check_diverged_members
CORE_TESTS += tests/unit/cluster/consensus/check_even
CORE_TESTS += tests/unit/cluster/consensus/check_forced_quorum
CORE_TESTS += tests/unit/cluster/consensus/check_map_admin
CORE_TESTS += tests/unit/cluster/consensus/check_members
CORE_TESTS += tests/unit/cluster/consensus/check_planned_stop
CORE_TESTS += tests/unit/cluster/consensus/check_replica_floor

CORE_TESTS += tests/unit/cluster/check_drain
CORE_TESTS += tests/unit/cluster/check_isolation
CORE_TESTS += tests/unit/cluster/check_returning
CORE_TESTS += tests/unit/cluster/check_rules
#  The files that contain mutation points are compiled again with those enabled. The library has the rest.
tests_unit_cluster_check_rules_SOURCES = tests/unit/cluster/check_rules.c src/core/cluster/consensus/coordinator_failover.c \
    src/core/cluster/consensus/coordinator_voters.c src/core/cluster/membership/heartbeat.c src/core/cluster/consensus/consensus.c
tests_unit_cluster_check_rules_CPPFLAGS = $(UNIT_CPPFLAGS) -DMUTANTS

CORE_TESTS += tests/unit/data/entries/check_access_clock
CORE_TESTS += tests/unit/data/entries/check_fifo
CORE_TESTS += tests/unit/data/entries/check_ghost
CORE_TESTS += tests/unit/data/entries/check_index
CORE_TESTS += tests/unit/data/entries/check_large_pages
CORE_TESTS += tests/unit/data/entries/check_page_runs
CORE_TESTS += tests/unit/data/entries/check_reclaim
CORE_TESTS += tests/unit/data/entries/check_slab
CORE_TESTS += tests/unit/data/entries/check_store

CORE_TESTS += tests/unit/data/tree/check_pages
CORE_TESTS += tests/unit/data/tree/check_tree_edit

CORE_TESTS += tests/unit/data/collections/check_collection

CORE_TESTS += tests/unit/data/locks/check_lock
CORE_TESTS += tests/unit/data/locks/check_holder
CORE_TESTS += tests/unit/data/locks/check_lock_reader

CORE_TESTS += tests/unit/data/watches/check_commit_gate
CORE_TESTS += tests/unit/data/watches/check_map_history
CORE_TESTS += tests/unit/data/watches/check_watch_cursor

CORE_TESTS += tests/unit/data/journal_files/check_directory_clock
CORE_TESTS += tests/unit/data/journal_files/check_journal_block
CORE_TESTS += tests/unit/data/journal_files/check_journal_file
CORE_TESTS += tests/unit/data/journal_files/check_journal_reader
CORE_TESTS += tests/unit/data/journal_files/check_journal_shrink
CORE_TESTS += tests/unit/data/journal_files/check_journal_table

CORE_TESTS += tests/unit/data/partition/check_dedup
CORE_TESTS += tests/unit/data/partition/check_log_positions
CORE_TESTS += tests/unit/data/partition/check_read_guard
CORE_TESTS += tests/unit/data/partition/check_replica_state
CORE_TESTS += tests/unit/data/partition/check_session_id
CORE_TESTS += tests/unit/data/partition/check_large_results
CORE_TESTS += tests/unit/data/partition/check_intent_reference
CORE_TESTS += tests/unit/data/partition/check_result_template
CORE_TESTS += tests/unit/data/partition/check_session_table
CORE_TESTS += tests/unit/data/partition/check_follower_state

CORE_TESTS += tests/unit/data/backup_files/check_archive_cut
CORE_TESTS += tests/unit/data/old_formats/check_old_hash
CORE_TESTS += tests/unit/data/old_formats/check_old_view
CORE_TESTS += tests/unit/data/backup_files/check_archive_file
CORE_TESTS += tests/unit/data/backup_files/check_archive_window

CORE_TESTS += tests/unit/monitoring/statistics/check_client_stats
CORE_TESTS += tests/unit/monitoring/statistics/check_event_log
CORE_TESTS += tests/unit/monitoring/statistics/check_hot_keys
CORE_TESTS += tests/unit/monitoring/statistics/check_op_stats
CORE_TESTS += tests/unit/monitoring/statistics/check_queue_watch
CORE_TESTS += tests/unit/monitoring/statistics/check_slow_log
CORE_TESTS += tests/unit/monitoring/statistics/check_stats_table
CORE_TESTS += tests/unit/monitoring/statistics/check_visibility

CORE_TESTS += tests/unit/monitoring/checkup/check_checkup

CORE_TESTS += tests/unit/monitoring/http/check_history
CORE_TESTS += tests/unit/monitoring/http/check_http_parser
CORE_TESTS += tests/unit/monitoring/http/check_site
CORE_TESTS += tests/unit/monitoring/http/check_visitor

CORE_TESTS += tests/unit/storage/ap/check_ap
CORE_TESTS += tests/unit/storage/ap/check_ap_disk
CORE_TESTS += tests/unit/storage/ap/check_ap_learner
CORE_TESTS += tests/unit/storage/ap/check_ap_stranded
CORE_TESTS += tests/unit/storage/ap/check_ap_moves
CORE_TESTS += tests/unit/storage/ap/check_ap_writers
CORE_TESTS += tests/unit/storage/budgets/check_budget
CORE_TESTS += tests/unit/storage/limits/check_election_reserve
CORE_TESTS += tests/unit/storage/requests/check_intent_waiters
CORE_TESTS += tests/unit/storage/maps/check_missing_keys
CORE_TESTS += tests/unit/storage/requests/check_parking
CORE_TESTS += tests/unit/storage/requests/check_lapse_log
CORE_TESTS += tests/unit/storage/requests/check_holders
CORE_TESTS += tests/unit/storage/maps/check_scan_filter

CORE_TESTS += tests/unit/storage/feeds/check_change_feed
CORE_TESTS += tests/unit/storage/feeds/check_key_event
CORE_TESTS += tests/unit/storage/feeds/check_log_tail
CORE_TESTS += tests/unit/storage/feeds/check_range_sums
CORE_TESTS += tests/unit/storage/feeds/check_replica_history

CORE_TESTS += tests/unit/storage/gate/check_gate
CORE_TESTS += tests/unit/storage/gate/check_mirrored_maps
CORE_TESTS += tests/unit/storage/commit/check_barrier
CORE_TESTS += tests/unit/storage/commit/check_fence_expiry
CORE_TESTS += tests/unit/storage/commit/check_min_sync
CORE_TESTS += tests/unit/storage/companions/check_past_versions
CORE_TESTS += tests/unit/storage/commit/check_read_quorum
CORE_TESTS += tests/unit/storage/commit/check_replica_intents
CORE_TESTS += tests/unit/storage/commit/check_write_set

CORE_TESTS += tests/unit/storage/limits/check_eviction
CORE_TESTS += tests/unit/storage/limits/check_large_writes
CORE_TESTS += tests/unit/storage/limits/check_volatile_lru
CORE_TESTS += tests/unit/storage/limits/check_followed_maps
CORE_TESTS += tests/unit/storage/limits/check_map_review
CORE_TESTS += tests/unit/storage/limits/check_metadata_memory
CORE_TESTS += tests/unit/storage/limits/check_memory_targets
CORE_TESTS += tests/unit/storage/limits/check_memory_plan
CORE_TESTS += tests/unit/storage/limits/check_request_limits
CORE_TESTS += tests/unit/storage/limits/check_sessions
CORE_TESTS += tests/unit/storage/limits/check_storage_limits
CORE_TESTS += tests/unit/storage/limits/check_storage_maps

CORE_TESTS += tests/unit/storage/writes/check_entry_ttl
CORE_TESTS += tests/unit/storage/writes/check_session_replies

CORE_TESTS += tests/unit/storage/queues/check_consumer_attempts
CORE_TESTS += tests/unit/storage/queues/check_dead_letter
CORE_TESTS += tests/unit/storage/queues/check_hidden_jobs
CORE_TESTS += tests/unit/storage/queues/check_job_grace
CORE_TESTS += tests/unit/storage/queues/check_job_schedule
CORE_TESTS += tests/unit/storage/queues/check_op_queue
CORE_TESTS += tests/unit/storage/queues/check_queue_mark
CORE_TESTS += tests/unit/storage/queues/check_queue_tracker

CORE_TESTS += tests/unit/storage/replication/check_apply
CORE_TESTS += tests/unit/storage/replication/check_backup
CORE_TESTS += tests/unit/storage/replication/check_commit_waits
CORE_TESTS += tests/unit/storage/replication/check_contents_check
CORE_TESTS += tests/unit/storage/replication/check_link_monitor
CORE_TESTS += tests/unit/storage/replication/check_loaded_deadlines
CORE_TESTS += tests/unit/storage/replication/check_lock_copies
CORE_TESTS += tests/unit/storage/replication/check_log_check
CORE_TESTS += tests/unit/storage/replication/check_log_range
CORE_TESTS += tests/unit/storage/replication/check_moving
CORE_TESTS += tests/unit/storage/replication/check_replica
CORE_TESTS += tests/unit/storage/replication/check_replica_ap
CORE_TESTS += tests/unit/storage/replication/check_replica_journal
CORE_TESTS += tests/unit/storage/replication/check_replica_restore
CORE_TESTS += tests/unit/storage/replication/check_resync_base
CORE_TESTS += tests/unit/storage/replication/check_retransmission
CORE_TESTS += tests/unit/storage/replication/check_verifier
CORE_TESTS += tests/unit/storage/replication/check_replication

CORE_TESTS += tests/unit/storage/operations/check_op_archive
CORE_TESTS += tests/unit/storage/operations/check_op_collection
CORE_TESTS += tests/unit/storage/operations/check_op_exec
CORE_TESTS += tests/unit/storage/operations/check_op_keep
CORE_TESTS += tests/unit/storage/operations/check_op_key
CORE_TESTS += tests/unit/storage/operations/check_op_lock
CORE_TESTS += tests/unit/storage/operations/check_op_own
CORE_TESTS += tests/unit/storage/check_holder_report
CORE_TESTS += tests/unit/storage/operations/check_op_scan
CORE_TESTS += tests/unit/storage/operations/check_scan_page
CORE_TESTS += tests/unit/storage/operations/check_script_clock

CORE_TESTS += tests/unit/storage/check_faults
CORE_TESTS += tests/unit/storage/check_house
CORE_TESTS += tests/unit/storage/check_intent_monitor
CORE_TESTS += tests/unit/storage/check_limits
CORE_TESTS += tests/unit/storage/check_model
CORE_TESTS += tests/unit/storage/check_nomem
CORE_TESTS += tests/unit/storage/check_resident
CORE_TESTS += tests/unit/storage/check_storage
CORE_TESTS += tests/unit/storage/check_storage_reader
CORE_TESTS += tests/unit/storage/check_hash_sweep
CORE_TESTS += tests/unit/storage/check_table_limits

CORE_TESTS += tests/unit/router/transactions/check_commit
CORE_TESTS += tests/unit/router/transactions/check_commit_receive
CORE_TESTS += tests/unit/router/transactions/check_committer
CORE_TESTS += tests/unit/router/transactions/check_quiet_reads
CORE_TESTS += tests/unit/router/transactions/check_contention

CORE_TESTS += tests/unit/router/clients/check_backpressure
CORE_TESTS += tests/unit/router/clients/check_invalidation
CORE_TESTS += tests/unit/router/clients/check_push

CORE_TESTS += tests/unit/router/pubsub/check_backlog
CORE_TESTS += tests/unit/router/pubsub/check_pubsub
CORE_TESTS += tests/unit/router/pubsub/check_pubsub_natives
CORE_TESTS += tests/unit/router/pubsub/check_pubsub_senders
CORE_TESTS += tests/unit/router/pubsub/check_pubsub_tally
EXTRA_DIST += tests/unit/router/pubsub/redis_subscribers.h tests/unit/router/pubsub/two_members.h
CORE_TESTS += tests/unit/router/pubsub/check_queue_padding
CORE_TESTS += tests/unit/router/pubsub/check_recent_channels
CORE_TESTS += tests/unit/router/pubsub/check_redis_pattern
CORE_TESTS += tests/unit/router/pubsub/check_sequencer
CORE_TESTS += tests/unit/router/pubsub/check_subscribers
CORE_TESTS += tests/unit/router/pubsub/check_tally
CORE_TESTS += tests/unit/router/pubsub/check_topics

CORE_TESTS += tests/unit/router/check_fan_in
CORE_TESTS += tests/unit/router/check_forward
CORE_TESTS += tests/unit/router/check_forward_batch
CORE_TESTS += tests/unit/router/check_forward_connection
CORE_TESTS += tests/unit/router/check_forward_large
CORE_TESTS += tests/unit/router/check_forward_locks
CORE_TESTS += tests/unit/router/check_forward_permission
CORE_TESTS += tests/unit/router/check_forward_refusals
CORE_TESTS += tests/unit/router/check_forward_scan
CORE_TESTS += tests/unit/router/check_forward_sessions
CORE_TESTS += tests/unit/router/check_forward_watch
CORE_TESTS += tests/unit/router/check_member_request
CORE_TESTS += tests/unit/router/check_mode_guard
CORE_TESTS += tests/unit/router/check_shared_commits
EXTRA_DIST += tests/lib/transact_rig.h
CORE_TESTS += tests/unit/router/check_transact
CORE_TESTS += tests/unit/router/check_watch_commits
CORE_TESTS += tests/unit/router/check_watch_feed
EXTRA_DIST += tests/lib/watch_rig.h

CORE_TESTS += tests/unit/redis/check_blocking
CORE_TESTS += tests/unit/redis/check_claimed_keys
CORE_TESTS += tests/unit/redis/check_client_info
CORE_TESTS += tests/unit/redis/check_cmd_acl
CORE_TESTS += tests/unit/redis/check_cmd_collection
CORE_TESTS += tests/unit/redis/check_cmd_command
CORE_TESTS += tests/unit/redis/check_cmd_connection
CORE_TESTS += tests/unit/redis/check_cmd_generic
CORE_TESTS += tests/unit/redis/check_cmd_latency
CORE_TESTS += tests/unit/redis/check_cmd_many
CORE_TESTS += tests/unit/redis/check_cmd_multi
CORE_TESTS += tests/unit/redis/check_cmd_olric
CORE_TESTS += tests/unit/redis/check_cmd_pubsub
CORE_TESTS += tests/unit/redis/check_cmd_script
CORE_TESTS += tests/unit/redis/check_cmd_string
CORE_TESTS += tests/unit/redis/check_command_order
CORE_TESTS += tests/unit/redis/check_command_stats
CORE_TESTS += tests/unit/redis/check_commit_size
CORE_TESTS += tests/unit/redis/check_element_sort
CORE_TESTS += tests/unit/redis/check_evaluation
CORE_TESTS += tests/unit/redis/check_event_dedup
CORE_TESTS += tests/unit/redis/check_executor
CORE_TESTS += tests/unit/redis/check_gateway_group
CORE_TESTS += tests/unit/redis/check_info
CORE_TESTS += tests/unit/redis/check_isolation
CORE_TESTS += tests/unit/redis/check_keyspace_event
CORE_TESTS += tests/unit/redis/check_pause
CORE_TESTS += tests/unit/redis/check_prefix_table
CORE_TESTS += tests/unit/redis/check_redis_batch
CORE_TESTS += tests/unit/redis/check_redis_connection
CORE_TESTS += tests/unit/redis/check_refusals
CORE_TESTS += tests/unit/redis/check_resp_error
CORE_TESTS += tests/unit/redis/check_resp_parser
CORE_TESTS += tests/unit/redis/check_resp_writer
CORE_TESTS += tests/unit/redis/check_route
CORE_TESTS += tests/unit/redis/check_sandbox_time
CORE_TESTS += tests/unit/redis/check_script_text
CORE_TESTS += tests/unit/redis/check_sentinel
CORE_TESTS += tests/unit/redis/check_slots
CORE_TESTS += tests/unit/redis/check_subscriptions
CORE_TESTS += tests/unit/redis/check_tracking
CORE_TESTS += tests/unit/redis/check_tracking_feed
CORE_TESTS += tests/unit/redis/check_trial
CORE_TESTS += tests/unit/redis/check_upstream
CORE_TESTS += tests/unit/redis/check_waves
CORE_TESTS += tests/unit/redis/check_working_memory

#  Code outside src/core
LIBRARY_TESTS += tests/unit/actors/check_diverged_saver
LIBRARY_TESTS += tests/unit/actors/check_journal_faults
tests_unit_actors_check_journal_faults_LDFLAGS = $(AM_LDFLAGS) \
    -Wl,--wrap=openat,--wrap=fstatat,--wrap=fstatvfs,--wrap=read,--wrap=pread,--wrap=pwrite,--wrap=pwritev \
    -Wl,--wrap=ftruncate,--wrap=fallocate,--wrap=renameat,--wrap=unlinkat,--wrap=mkdir,--wrap=fdopendir \
    -Wl,--wrap=readdir,--wrap=fsync,--wrap=fdatasync,--wrap=posix_fadvise,--wrap=nanosleep
LIBRARY_TESTS += tests/unit/actors/check_journal_writer

CORE_TESTS += tests/unit/cmd/check_bench_keys
tests_unit_cmd_check_bench_keys_SOURCES = tests/unit/cmd/check_bench_keys.c src/cmd/bench/keys.c
tests_unit_cmd_check_bench_keys_CPPFLAGS = $(UNIT_CPPFLAGS) -I$(top_srcdir)/src

CORE_TESTS += tests/unit/copy/check_archive_collections
CORE_TESTS += tests/unit/copy/check_copy_batch
CORE_TESTS += tests/unit/copy/check_copy_elements
CORE_TESTS += tests/unit/copy/check_copy_reader
CORE_TESTS += tests/unit/copy/check_queue_reader
CORE_TESTS += tests/unit/copy/check_mirror_cut
CORE_TESTS += tests/unit/copy/check_mirror_plan
CORE_TESTS += tests/unit/copy/check_mirror_step
CORE_TESTS += tests/unit/copy/check_mirror_status
CORE_TESTS += tests/unit/copy/check_resp_dump
CORE_TESTS += tests/unit/copy/check_source_checks
CORE_TESTS += tests/unit/copy/check_source_format

LIBRARY_TESTS += tests/unit/host/check_guests
LIBRARY_TESTS += tests/unit/host/check_secret_file

CORE_TESTS += tests/unit/lib/check_linear

LIBRARY_TESTS += tests/unit/node/check_cores
LIBRARY_TESTS += tests/unit/node/check_log
tests_unit_node_check_log_CPPFLAGS = $(ACTOR_CPPFLAGS) $(JANSSON_CFLAGS)
tests_unit_node_check_log_LDADD = $(ACTOR_LIBS) $(JANSSON_LIBS)
LIBRARY_TESTS += tests/unit/node/check_settings

CORE_TESTS += tests/unit/table/check_table
