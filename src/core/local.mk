#  SPDX-License-Identifier: MPL-2.0
libzgrid_core_la_SOURCES += \
    src/core/base/buf.c src/core/base/hash.c src/core/base/hash_table.c src/core/base/histogram.c src/core/base/invariant.c src/core/base/key_index.c \
    src/core/base/lazy_free.c src/core/base/linear_table.c src/core/base/mem.c src/core/base/msgpack_reader.c \
    src/core/base/sha1.c src/core/base/shared_buffer.c src/core/base/sizing.c src/core/base/stall_timer.c \
    src/core/base/string_patch.c src/core/base/timer_heap.c src/core/base/token_bucket.c \
    src/core/base/text/decimal.c src/core/base/text/endpoint.c src/core/base/text/glob.c src/core/base/text/json.c \
    src/core/base/text/port_map.c src/core/base/text/quantity.c src/core/base/text/text.c src/core/base/text/text_input.c \
    src/core/base/text/text_lines.c src/core/base/text/url.c \
    src/core/cluster/cluster.c src/core/cluster/cluster_dispatch.c src/core/cluster/cluster_tick.c \
    src/core/cluster/consensus/admin.c src/core/cluster/consensus/bootstrap.c src/core/cluster/consensus/consensus.c \
    src/core/cluster/consensus/coordinator.c src/core/cluster/consensus/coordinator_bytes.c \
    src/core/cluster/consensus/coordinator_copies.c src/core/cluster/consensus/coordinator_events.c \
    src/core/cluster/consensus/coordinator_failover.c src/core/cluster/consensus/coordinator_members.c \
    src/core/cluster/consensus/coordinator_voters.c src/core/cluster/consensus/diverged_members.c \
    src/core/cluster/consensus/forced_quorum.c \
    src/core/cluster/consensus/bootstrap_calls.c src/core/cluster/consensus/bootstrap_guard.c \
    src/core/cluster/consensus/map_admin.c src/core/cluster/consensus/master_choice.c \
    src/core/cluster/consensus/member_fit.c src/core/cluster/consensus/planned_stop.c \
    src/core/cluster/consensus/replica_floor.c src/core/cluster/consensus/swept_partitions.c \
    src/core/cluster/health/alarm.c src/core/cluster/health/capacity.c src/core/cluster/health/disk_watch.c \
    src/core/cluster/health/port_check.c \
    src/core/cluster/health/health.c src/core/cluster/health/settings_report.c src/core/cluster/health/wait_window.c \
    src/core/cluster/membership/admission.c \
    src/core/cluster/membership/about.c src/core/cluster/membership/agreed_settings.c src/core/cluster/membership/clock.c \
    src/core/cluster/membership/cluster_deltas.c src/core/cluster/membership/cluster_peers.c \
    src/core/cluster/membership/cluster_send.c src/core/cluster/membership/cluster_sizes.c \
    src/core/cluster/membership/cluster_state.c src/core/cluster/membership/era.c src/core/cluster/membership/event.c \
    src/core/cluster/membership/heartbeat.c src/core/cluster/membership/late_members.c src/core/cluster/membership/peer.c \
    src/core/cluster/membership/quarantine.c src/core/cluster/membership/recovery.c src/core/cluster/membership/renewals.c \
    src/core/cluster/membership/second_opinion.c src/core/cluster/membership/settings_findings.c \
    src/core/cluster/membership/slow_members.c src/core/cluster/membership/standby.c src/core/cluster/membership/survey.c \
    src/core/cluster/membership/swim.c \
    src/core/cluster/migration/leave.c src/core/cluster/migration/migration.c src/core/cluster/migration/migration_frame.c \
    src/core/cluster/migration/pace.c \
    src/core/cluster/placement/byte_balance.c src/core/cluster/placement/loads.c src/core/cluster/placement/master_role.c \
    src/core/cluster/placement/placement.c src/core/cluster/placement/placement_flow.c src/core/cluster/placement/plan.c \
    src/core/cluster/placement/voters.c \
    src/core/cluster/membership/view_barrier.c \
    src/core/cluster/view/database_events.c \
    src/core/cluster/view/forks.c src/core/cluster/view/jumps.c src/core/cluster/view/log_history.c \
    src/core/cluster/view/map_change.c \
    src/core/cluster/view/map_settings_text.c src/core/cluster/view/numbering.c src/core/cluster/view/sizes.c \
    src/core/cluster/view/view.c src/core/cluster/view/view_codec.c src/core/cluster/view/view_delta.c \
    src/core/cluster/view/view_field.c \
    src/core/data/backup_files/archive_changes.c src/core/data/backup_files/archive_cut.c \
    src/core/data/backup_files/archive_file.c src/core/data/backup_files/archive_merge.c \
    src/core/data/backup_files/archive_window.c src/core/data/backup_files/snapshot_chunk.c \
    src/core/data/collections/bitfield.c src/core/data/collections/collection.c src/core/data/collections/collection_args.c \
    src/core/data/collections/command_effects.c src/core/data/collections/consumer_group.c \
    src/core/data/collections/effects.c src/core/data/collections/group_admin.c src/core/data/collections/group_delivery.c \
    src/core/data/collections/group_items.c src/core/data/collections/hashes.c src/core/data/collections/hyperloglog.c \
    src/core/data/collections/job_list.c src/core/data/collections/list.c src/core/data/collections/packed.c \
    src/core/data/collections/owned_rows.c \
    src/core/data/collections/packer.c src/core/data/collections/score_index.c src/core/data/collections/sorted_set.c \
    src/core/data/collections/stream.c src/core/data/collections/stream_info.c src/core/data/collections/string_commands.c \
    src/core/data/collections/unswept_hash.c src/core/data/old_formats/old_hash.c src/core/data/old_formats/old_view.c \
    src/core/data/entries/access_clock.c src/core/data/entries/fifo.c src/core/data/entries/ghost.c \
    src/core/data/entries/index.c src/core/data/entries/memory_release.c src/core/data/entries/page_runs.c \
    src/core/data/entries/reclaim.c src/core/data/entries/slab.c src/core/data/entries/store.c \
    src/core/data/journal_files/directory_clock.c src/core/data/journal_files/journal_block.c \
    src/core/data/journal_files/journal_file.c src/core/data/journal_files/journal_reader.c \
    src/core/data/journal_files/journal_shrink.c src/core/data/journal_files/journal_table.c \
    src/core/data/locks/keep_record.c src/core/data/locks/lock.c src/core/data/locks/lock_change.c \
    src/core/data/locks/holder.c src/core/data/locks/lock_code.c src/core/data/locks/lock_reader.c \
    src/core/data/partition/dedup.c src/core/data/partition/intent.c src/core/data/partition/lock_index.c \
    src/core/data/partition/intent_reference.c \
    src/core/data/partition/log_entry.c src/core/data/partition/log_positions.c \
    src/core/data/partition/oplog.c src/core/data/partition/outcome.c \
    src/core/data/partition/follower_state.c \
    src/core/data/partition/pending_replies.c src/core/data/partition/replica_state.c src/core/data/partition/session_id.c \
    src/core/data/partition/large_results.c src/core/data/partition/result_template.c \
    src/core/data/partition/session_table.c \
    src/core/data/tree/garbage.c src/core/data/tree/pages.c src/core/data/tree/tree_edit.c src/core/data/tree/tree_seek.c \
    src/core/data/watches/history_chunk.c src/core/data/watches/map_history.c src/core/data/watches/recent_changes.c \
    src/core/data/watches/commit_gate.c src/core/data/watches/held_commits.c src/core/data/watches/row_change.c \
    src/core/data/watches/watch_round.c \
    src/core/data/watches/watch_cursor.c src/core/data/watches/watch_lag.c src/core/data/watches/watch_poll.c \
    src/core/monitoring/checkup/checkup.c src/core/monitoring/checkup/stuck_threads.c \
    src/core/monitoring/http/history.c src/core/monitoring/http/http.c src/core/monitoring/http/http_parser.c \
    src/core/monitoring/http/metrics.c src/core/monitoring/http/overview.c src/core/monitoring/http/site.c \
    src/core/monitoring/http/tree.c src/core/monitoring/http/visitor.c \
    src/core/monitoring/statistics/big_entries.c src/core/monitoring/statistics/client_stats.c \
    src/core/monitoring/statistics/event_log.c src/core/monitoring/statistics/hot_keys.c \
    src/core/monitoring/statistics/op_stats.c src/core/monitoring/statistics/queue_flow.c \
    src/core/monitoring/statistics/queue_watch.c src/core/monitoring/statistics/slow_log.c \
    src/core/monitoring/statistics/stats.c src/core/monitoring/statistics/stats_request.c \
    src/core/monitoring/statistics/stats_table.c src/core/monitoring/statistics/warnings.c \
    src/core/monitoring/statistics/visibility.c \
    src/core/protocol/cache.c src/core/protocol/command_name.c src/core/protocol/event_heartbeat.c \
    src/core/protocol/origin.c \
    src/core/protocol/message.c src/core/protocol/op_options.c src/core/protocol/queue_keys.c src/core/protocol/slot.c \
    src/core/protocol/refusal.c src/core/protocol/topic.c src/core/protocol/wire_reply.c src/core/protocol/wire_request.c \
    src/core/protocol/security/audit.c src/core/protocol/security/decoy_hash.c src/core/protocol/security/keys.c \
    src/core/protocol/security/password_queue.c src/core/protocol/security/permission.c src/core/protocol/security/users.c \
    src/core/protocol/zmtp/curve.c src/core/protocol/zmtp/first_line.c src/core/protocol/zmtp/proxy_route.c \
    src/core/protocol/zmtp/zap.c src/core/protocol/zmtp/zmtp.c src/core/protocol/zmtp/zmtp_conn.c \
    src/core/protocol/zmtp/zmtp_slices.c \
    src/core/redis/batching/batch_plan.c src/core/redis/batching/batch_reply.c src/core/redis/batching/redis_batch.c \
    src/core/redis/blocking/blocking.c src/core/redis/blocking/celery_results.c src/core/redis/blocking/delivery.c \
    src/core/redis/commands/cmd_bitfield.c src/core/redis/commands/cmd_bits.c src/core/redis/commands/cmd_blocking.c \
    src/core/redis/commands/cmd_collection.c src/core/redis/commands/cmd_combine.c src/core/redis/commands/cmd_command.c \
    src/core/redis/commands/cmd_expire.c src/core/redis/commands/cmd_generic.c \
    src/core/redis/commands/cmd_lcs.c src/core/redis/commands/cmd_many.c src/core/redis/commands/cmd_olric.c \
    src/core/redis/commands/cmd_export.c \
    src/core/redis/commands/cmd_scan.c src/core/redis/commands/cmd_sort.c src/core/redis/commands/cmd_string.c \
    src/core/redis/commands/cmd_xgroup.c src/core/redis/commands/cmd_xread.c src/core/redis/commands/combined.c \
    src/core/redis/commands/element_sort.c src/core/redis/commands/elements.c src/core/redis/commands/map_scan.c \
    src/core/redis/commands/member_index.c src/core/redis/commands/replacement.c \
    src/core/redis/connection/acl.c src/core/redis/connection/client_info.c \
    src/core/redis/connection/collection_reply.c src/core/redis/connection/command_order.c \
    src/core/redis/connection/command_stats.c src/core/redis/connection/commits.c src/core/redis/connection/exec_value.c \
    src/core/redis/connection/far_expiry.c src/core/redis/connection/gateway_access.c src/core/redis/connection/isolation.c \
    src/core/redis/connection/multi.c \
    src/core/redis/connection/redis_connection.c src/core/redis/connection/redis_request.c \
    src/core/redis/connection/request_context.c src/core/redis/connection/slow_command.c \
    src/core/redis/connection/upstream.c src/core/redis/connection/waves.c \
    src/core/redis/control/cmd_acl.c src/core/redis/control/cmd_client.c src/core/redis/control/cmd_cluster.c \
    src/core/redis/control/cmd_config.c src/core/redis/control/cmd_connection.c src/core/redis/control/cmd_info.c \
    src/core/redis/control/cmd_latency.c src/core/redis/control/cmd_multi.c src/core/redis/control/cmd_olric_stats.c \
    src/core/redis/control/cmd_pubsub.c src/core/redis/control/cmd_replication.c src/core/redis/control/cmd_script.c \
    src/core/redis/control/cmd_sentinel.c src/core/redis/control/cmd_sentinel_failover.c \
    src/core/redis/control/cmd_server.c src/core/redis/control/cmd_slowlog.c src/core/redis/control/cmd_tracking.c \
    src/core/redis/control/handlers.c src/core/redis/control/info.c src/core/redis/control/proof.c \
    src/core/redis/gateway/dispatch.c src/core/redis/gateway/gateway.c \
    src/core/redis/node/gateway_context.c src/core/redis/node/gateway_group.c src/core/redis/node/info_counters.c \
    src/core/redis/node/sentinel_names.c src/core/redis/node/working_memory.c \
    src/core/redis/notifications/event_dedup.c src/core/redis/notifications/keyspace_event.c \
    src/core/redis/notifications/subscriptions.c \
    src/core/redis/protocol/command.c src/core/redis/protocol/confinement.c src/core/redis/protocol/resp_parser.c \
    src/core/redis/protocol/resp_error.c src/core/redis/protocol/resp_writer.c src/core/redis/protocol/script_text.c \
    src/core/redis/scripting/batch_format.c src/core/redis/scripting/batch_primary.c \
    src/core/redis/scripting/batch_sender.c src/core/redis/scripting/commit_size.c src/core/redis/scripting/evaluation.c \
    src/core/redis/scripting/executor.c src/core/redis/scripting/job_offer.c src/core/redis/scripting/listing.c \
    src/core/redis/scripting/primary_script.c src/core/redis/scripting/rehearsal.c \
    src/core/redis/scripting/rehearsal_changes.c src/core/redis/scripting/rehearsal_storage.c \
    src/core/redis/scripting/sandbox_time.c src/core/redis/scripting/script.c src/core/redis/scripting/script_log.c \
    src/core/redis/scripting/script_runner.c src/core/redis/scripting/trial.c \
    src/core/redis/topology/cluster_redirect.c src/core/redis/topology/sentinel.c src/core/redis/topology/sentinel_events.c \
    src/core/redis/topology/slots.c \
    src/core/redis/tracking/prefix_table.c src/core/redis/tracking/tracking.c src/core/redis/tracking/tracking_feed.c \
    src/core/redis/transactions/node_cache.c src/core/redis/transactions/optimistic.c \
    src/core/redis/transactions/optimistic_memory.c src/core/redis/transactions/publisher.c \
    src/core/redis/transactions/read_set.c src/core/redis/transactions/reservation.c \
    src/core/redis/transactions/transaction.c \
    src/core/router/fan_in.c src/core/router/forward.c src/core/router/forward_answer.c src/core/router/forward_attempt.c \
    src/core/router/forward_release.c \
    src/core/router/forward_scan.c \
    src/core/router/forward_batch.c src/core/router/forward_connection.c src/core/router/forward_group.c \
    src/core/router/forward_large.c src/core/router/forward_permission.c src/core/router/forward_record.c \
    src/core/router/forward_send.c src/core/router/forward_step.c src/core/router/forward_watch.c src/core/router/handoff.c \
    src/core/router/history_sweep.c src/core/router/member_request.c src/core/router/mode_guard.c src/core/router/split.c \
    src/core/router/transact.c src/core/router/transact_check.c src/core/router/watch_feed.c \
    src/core/router/watch_commits.c src/core/router/watch_monitor.c src/core/router/watch_reader.c \
    src/core/router/watch_request.c \
    src/core/router/clients/backpressure.c src/core/router/clients/invalidation.c src/core/router/clients/push.c \
    src/core/router/pubsub/audience.c src/core/router/pubsub/backlog.c src/core/router/pubsub/pubsub.c \
    src/core/router/pubsub/pubsub_announcement.c \
    src/core/router/pubsub/pubsub_barrier.c src/core/router/pubsub/pubsub_query.c src/core/router/pubsub/pubsub_tally.c \
    src/core/router/pubsub/pubsub_natives.c src/core/router/pubsub/pubsub_senders.c \
    src/core/router/pubsub/queue_padding.c src/core/router/pubsub/recent_channels.c src/core/router/pubsub/redis_pattern.c \
    src/core/router/pubsub/sequencer.c src/core/router/pubsub/subscribers.c src/core/router/pubsub/tally.c \
    src/core/router/pubsub/topics.c \
    src/core/router/transactions/commit.c src/core/router/transactions/commit_parts.c \
    src/core/router/transactions/quiet_reads.c \
    src/core/router/transactions/commit_probes.c src/core/router/transactions/commit_receive.c \
    src/core/router/transactions/commit_send.c src/core/router/transactions/committer.c \
    src/core/router/transactions/committer_queue.c src/core/router/transactions/contention.c \
    src/core/router/transactions/resolver.c \
    src/core/storage/execute.c src/core/storage/holder_report.c src/core/storage/intent_monitor.c \
    src/core/storage/hash_sweep.c src/core/storage/kept_lapses.c src/core/storage/resume.c src/core/storage/storage.c \
    src/core/storage/storage_housekeeping.c src/core/storage/storage_reader.c src/core/storage/storage_stats.c \
    src/core/storage/table_limits.c \
    src/core/storage/ap/ap.c src/core/storage/ap/ap_disk.c src/core/storage/ap/ap_maps.c src/core/storage/ap/ap_record.c \
    src/core/storage/ap/ap_sync.c src/core/storage/ap/ap_tombstones.c src/core/storage/ap/ap_verify.c \
    src/core/storage/ap/ap_learner.c src/core/storage/ap/ap_repair.c src/core/storage/ap/ap_stranded.c \
    src/core/storage/ap/ap_ping.c src/core/storage/ap/ap_writers.c \
    src/core/storage/commit/barrier.c src/core/storage/commit/fence_expiry.c src/core/storage/commit/held_replies.c \
    src/core/storage/commit/intents.c src/core/storage/commit/log_journal.c src/core/storage/commit/min_sync.c \
    src/core/storage/commit/replica_intents.c src/core/storage/commit/replica_lock.c \
    src/core/storage/commit/read_quorum.c \
    src/core/storage/commit/replicated_log.c src/core/storage/commit/write_set.c \
    src/core/storage/companions/companion_due.c src/core/storage/companions/draft.c \
    src/core/storage/companions/job_lease.c src/core/storage/companions/past_versions.c \
    src/core/storage/feeds/archive.c src/core/storage/feeds/change_feed.c src/core/storage/feeds/entry_walk.c \
    src/core/storage/feeds/history_budget.c src/core/storage/feeds/key_event.c src/core/storage/feeds/log_tail.c \
    src/core/storage/feeds/poll_wait.c src/core/storage/feeds/range_sums.c src/core/storage/feeds/replica_feed.c \
    src/core/storage/feeds/replica_history.c src/core/storage/feeds/slice_digest.c \
    src/core/storage/feeds/snapshot_reader.c \
    src/core/storage/budgets/budget.c src/core/storage/budgets/budgets.c \
    src/core/storage/gate/claims.c src/core/storage/gate/gate.c src/core/storage/gate/tickets.c \
    src/core/storage/gate/mirrored_maps.c \
    src/core/storage/limits/companion_sweep.c src/core/storage/limits/election_reserve.c \
    src/core/storage/limits/eviction.c src/core/storage/limits/limit_usage.c src/core/storage/limits/memory_plan.c \
    src/core/storage/limits/followed_maps.c src/core/storage/limits/footprint.c src/core/storage/limits/map_limits.c \
    src/core/storage/limits/map_review.c src/core/storage/limits/metadata_memory.c src/core/storage/limits/memory_targets.c \
    src/core/storage/limits/removal.c src/core/storage/limits/request_limits.c \
    src/core/storage/limits/sessions.c src/core/storage/limits/storage_limits.c src/core/storage/limits/storage_maps.c \
    src/core/storage/maps/cache_exemption.c src/core/storage/maps/kept_count.c \
    src/core/storage/maps/last_publications.c src/core/storage/maps/missing_keys.c src/core/storage/maps/scan_filter.c \
    src/core/storage/operations/ap_execute.c src/core/storage/operations/exec_guards.c \
    src/core/storage/operations/exec_room.c src/core/storage/operations/history_end.c \
    src/core/storage/operations/in_place.c src/core/storage/operations/in_place_exec.c \
    src/core/storage/operations/in_place_ops.c src/core/storage/operations/in_place_scope.c \
    src/core/storage/operations/op_archive.c src/core/storage/operations/op_bye.c \
    src/core/storage/operations/op_collection.c src/core/storage/operations/op_copy.c \
    src/core/storage/operations/op_exec.c src/core/storage/operations/op_keep.c src/core/storage/operations/op_key.c \
    src/core/storage/operations/op_lock.c src/core/storage/operations/op_number.c src/core/storage/operations/op_outcome.c \
    src/core/storage/operations/op_probe.c \
    src/core/storage/operations/op_own.c src/core/storage/operations/op_poll.c src/core/storage/operations/op_scan.c \
    src/core/storage/operations/op_sequence.c src/core/storage/operations/poll_round.c \
    src/core/storage/operations/poll_rows.c src/core/storage/operations/scan_page.c \
    src/core/storage/operations/script_clock.c \
    src/core/storage/queues/consumer_attempts.c src/core/storage/queues/dead_letter.c src/core/storage/queues/exec_jobs.c \
    src/core/storage/queues/job_grace.c src/core/storage/queues/job_schedule.c src/core/storage/queues/op_jobs.c \
    src/core/storage/queues/hidden_jobs.c src/core/storage/queues/leased_jobs.c \
    src/core/storage/queues/op_queue.c src/core/storage/queues/op_wait.c src/core/storage/queues/queue_mark.c \
    src/core/storage/queues/queue_report.c src/core/storage/queues/queue_tracker.c \
    src/core/storage/replication/apply.c src/core/storage/replication/apply_committed.c \
    src/core/storage/replication/backup.c src/core/storage/replication/commit_waits.c \
    src/core/storage/replication/contents_check.c src/core/storage/replication/diverged.c \
    src/core/storage/replication/former_replicas.c src/core/storage/replication/learner.c \
    src/core/storage/replication/link_monitor.c src/core/storage/replication/loaded_deadlines.c \
    src/core/storage/replication/log_check.c src/core/storage/replication/log_jump.c \
    src/core/storage/replication/log_range.c src/core/storage/replication/log_times.c \
    src/core/storage/replication/op_verify.c src/core/storage/replication/outbox.c src/core/storage/replication/primary.c \
    src/core/storage/replication/replica.c src/core/storage/replication/replica_ap.c \
    src/core/storage/replication/replica_journal.c src/core/storage/replication/replica_migration.c \
    src/core/storage/replication/replica_restore.c src/core/storage/replication/replica_view.c \
    src/core/storage/replication/replication.c src/core/storage/replication/resync_base.c \
    src/core/storage/replication/settle_replies.c src/core/storage/replication/snapshot_sender.c \
    src/core/storage/replication/verifier.c src/core/storage/replication/verifier_backup.c \
    src/core/storage/replication/verifier_pass.c src/core/storage/replication/verifier_repair.c \
    src/core/storage/requests/call.c src/core/storage/requests/holders.c src/core/storage/requests/lapse_log.c \
    src/core/storage/requests/parking.c \
    src/core/storage/writes/collection_call.c src/core/storage/writes/entry_ttl.c src/core/storage/writes/load_ticket.c \
    src/core/storage/writes/logged_result.c \
    src/core/storage/writes/op_context.c src/core/storage/writes/session_replies.c \
    src/core/storage/writes/string_write.c src/core/storage/writes/watch_notes.c
#  The dashboard, which site.c embeds
EXTRA_DIST += src/core/monitoring/http/overview.html src/core/monitoring/http/overview.css \
    src/core/monitoring/http/overview.js src/core/monitoring/http/overview_types.js
