#  SPDX-License-Identifier: MPL-2.0
libzgrid_core_la_SOURCES += src/core/checkup/checkup.c src/core/checkup/checkup.h
libzgrid_core_la_SOURCES += src/core/setting.def
libzgrid_core_la_SOURCES += src/core/clients/backpressure.c src/core/clients/backpressure.h \
    src/core/clients/cache.c src/core/clients/cache.h src/core/clients/client_stats.c \
    src/core/clients/client_stats.h src/core/clients/event_log.c src/core/clients/event_log.h \
    src/core/clients/invalidation.c src/core/clients/invalidation.h src/core/clients/push.c \
    src/core/clients/push.h
libzgrid_core_la_SOURCES += src/core/commit/commit.c src/core/commit/commit.h src/core/commit/intent.c \
    src/core/commit/committer.c src/core/commit/committer.h \
    src/core/commit/intent.h src/core/commit/resolver.c src/core/commit/resolver.h
libzgrid_core_la_SOURCES += src/core/commit/contention.c src/core/commit/contention.h
libzgrid_core_la_SOURCES += src/core/commit/committer_impl.h src/core/commit/committer_queue.c src/core/commit/outcome.c \
    src/core/commit/outcome.h src/core/router/transact_check.c src/core/router/transact_check.h src/core/router/handoff.c \
    src/core/router/handoff.h
libzgrid_core_la_SOURCES += src/core/commit/commit_probes.c src/core/commit/commit_probes.h
libzgrid_core_la_SOURCES += src/core/commit/commit_parts.c src/core/commit/commit_parts.h
libzgrid_core_la_SOURCES += src/core/http/http.c src/core/http/http.h src/core/http/http_parser.c \
    src/core/http/history.c src/core/http/history.h \
    src/core/http/http_parser.h src/core/http/http_stat.def src/core/http/metrics.c \
    src/core/http/metrics.h src/core/http/page.def src/core/http/site.c src/core/http/site.h \
    src/core/http/tree.c src/core/http/tree.h src/core/http/visitor.c src/core/http/visitor.h
#  The page for browsers, as C source
OVERVIEW = src/core/http/overview.html src/core/http/overview.css src/core/http/overview.js
src/core/http/overview.inc: $(OVERVIEW) tools/embed-page.sh
	$(AM_V_GEN)$(MKDIR_P) src/core/http && $(SHELL) $(srcdir)/tools/embed-page.sh $(srcdir)/src/core/http overview > $@.new \
	    && mv $@.new $@
CLEANFILES += src/core/http/overview.inc
EXTRA_DIST += $(OVERVIEW) tools/embed-page.sh
libzgrid_core_la_SOURCES += src/core/journal/disk_watch.c src/core/journal/disk_watch.h \
    src/core/journal/directory_clock.c src/core/journal/directory_clock.h \
    src/core/journal/journal_shrink.c src/core/journal/journal_shrink.h
libzgrid_core_la_SOURCES += src/core/journal/journal_block.c src/core/journal/journal_block.h \
    src/core/journal/journal_file.c src/core/journal/journal_file.h src/core/journal/journal_reader.c \
    src/core/journal/journal_reader.h src/core/journal/journal_table.c src/core/journal/journal_table.h
libzgrid_core_la_SOURCES += src/core/lock/lock.c src/core/lock/lock.h src/core/lock/lock_change.c \
    src/core/lock/lock_change.h src/core/lock/lock_code.c src/core/lock/lock_impl.h
libzgrid_core_la_SOURCES += src/core/pubsub/event_heartbeat.c src/core/pubsub/event_heartbeat.h \
    src/core/pubsub/key_event.c src/core/pubsub/key_event.def \
    src/core/pubsub/key_event.h src/core/pubsub/message.c src/core/pubsub/message.h \
    src/core/pubsub/pubsub.c src/core/pubsub/pubsub.h src/core/pubsub/pubsub_barrier.c \
    src/core/pubsub/pubsub_impl.h src/core/pubsub/pubsub_query.c src/core/pubsub/subscribers.c \
    src/core/pubsub/subscribers.h src/core/pubsub/topic.c src/core/pubsub/topic.h src/core/pubsub/topics.c \
    src/core/pubsub/topics.h src/core/pubsub/backlog.c src/core/pubsub/backlog.h
libzgrid_core_la_SOURCES += src/core/pubsub/audience.c src/core/pubsub/audience.h src/core/pubsub/sequencer.c \
    src/core/pubsub/sequencer.h src/core/wire/publication.h
libzgrid_core_la_SOURCES += src/core/archive/archive_file.c src/core/archive/archive_file.h \
    src/core/archive/archive_window.c src/core/archive/archive_window.h src/core/archive/archive_cut.c \
    src/core/archive/archive_cut.h src/core/archive/archive_merge.c src/core/archive/archive_merge.h
libzgrid_core_la_SOURCES += src/core/base/linear_table.c src/core/base/linear_table.h
libzgrid_core_la_SOURCES += src/core/lock/lock_reader.c src/core/lock/lock_reader.h
libzgrid_core_la_SOURCES += src/core/http/overview.c src/core/http/overview.h src/core/router/watch_monitor.c \
    src/core/router/watch_monitor.h src/core/stats/queue_flow.c src/core/stats/queue_flow.h src/core/stats/warnings.c \
    src/core/stats/warnings.h src/core/watch/watch_lag.c src/core/watch/watch_lag.h
libzgrid_core_la_SOURCES += src/core/router/fan_in.c src/core/router/fan_in.h src/core/router/forward.c \
    src/core/router/forward.h src/core/router/forward_answer.c \
    src/core/router/forward_connection.c src/core/router/forward_group.c \
    src/core/router/forward_impl.h src/core/router/forward_record.c src/core/router/forward_send.c \
    src/core/router/mode_guard.c src/core/router/mode_guard.h \
    src/core/router/forward_step.c src/core/router/transact.c src/core/router/transact.h \
    src/core/router/member_request.c src/core/router/member_request.h src/core/router/split.c src/core/router/split.h
libzgrid_core_la_SOURCES += src/core/security/audit.c src/core/security/audit.h \
    src/core/security/keys.c src/core/security/keys.h \
    src/core/security/password_queue.c src/core/security/password_queue.h \
    src/core/security/permission.c src/core/security/permission.h src/core/security/right.def \
    src/core/security/right.h src/core/security/users.c src/core/security/users.h
libzgrid_core_la_SOURCES += src/core/stats/big_entries.c src/core/stats/big_entries.h \
    src/core/stats/hot_keys.c src/core/stats/hot_keys.h src/core/stats/op_stats.c \
    src/core/stats/op_stats.h src/core/stats/slow_log.c src/core/stats/slow_log.h src/core/stats/stat.def \
    src/core/stats/stats.c src/core/stats/stats.h src/core/stats/stats_request.c src/core/stats/stats_request.h \
    src/core/stats/stats_table.c src/core/stats/stats_table.def src/core/stats/stats_table.h
libzgrid_core_la_SOURCES += src/core/wire/proxy_route.c src/core/wire/proxy_route.h src/core/wire/queue_keys.c \
    src/core/wire/queue_keys.h src/core/collection/job_list.c src/core/collection/job_list.h
libzgrid_core_la_SOURCES += src/core/store/access_clock.c src/core/store/access_clock.h \
    src/core/store/entry.h src/core/store/fifo.c \
    src/core/store/fifo.h src/core/store/ghost.c src/core/store/ghost.h src/core/store/index.c \
    src/core/store/index.h src/core/store/index_impl.h src/core/store/page_runs.c \
    src/core/store/page_runs.h src/core/store/reclaim.c src/core/store/reclaim.h src/core/store/reclaim_impl.h \
    src/core/store/memory_release.c src/core/store/memory_release.h src/core/store/slab.c \
    src/core/store/slab.h src/core/store/store.c src/core/store/store.h
libzgrid_core_la_SOURCES += src/core/store/undo_log.h
libzgrid_core_la_SOURCES += src/core/watch/map_history.c src/core/watch/map_history.h src/core/watch/history_chunk.c \
    src/core/watch/history_chunk.h src/core/watch/watch_cursor.c src/core/watch/watch_cursor.h src/core/watch/watch_poll.c \
    src/core/watch/watch_poll.h src/core/router/forward_watch.c src/core/router/history_sweep.c \
    src/core/router/history_sweep.h src/core/collection/effects.c src/core/collection/effects.h \
    src/core/collection/command_effects.c
libzgrid_core_la_SOURCES += src/core/wire/curve.c src/core/wire/curve.h \
    src/core/wire/op_options.c src/core/wire/op_options.h \
    src/core/wire/op.def src/core/wire/option.def src/core/wire/slot.c \
    src/core/wire/slot.h src/core/wire/status.h src/core/wire/wire.h src/core/wire/wire_impl.h \
    src/core/wire/wire_reply.c src/core/wire/wire_request.c src/core/wire/zap.c \
    src/core/wire/zap.h src/core/wire/first_line.c src/core/wire/first_line.h src/core/wire/zmtp.c src/core/wire/zmtp.h \
    src/core/wire/zmtp_conn.c src/core/wire/zmtp_conn.h
libzgrid_core_la_SOURCES += src/core/router/forward_permission.c
libzgrid_core_la_SOURCES += src/core/base/args.h src/core/base/buf.c src/core/base/buf.h src/core/base/bytes.h \
    src/core/base/block_cache.h \
    src/core/base/decimal.c src/core/base/decimal.h src/core/base/endpoint.c src/core/base/endpoint.h \
    src/core/base/fault_rule.def src/core/base/fault_rules.h src/core/base/glob.c src/core/base/glob.h \
    src/core/base/hash.c src/core/base/hash.h src/core/base/hash_table.c src/core/base/hash_table.h \
    src/core/base/histogram.c src/core/base/histogram.h src/core/base/json.c src/core/base/json.h \
    src/core/base/key_index.c src/core/base/key_index.h src/core/base/lazy_free.c src/core/base/lazy_free.h \
    src/core/base/mem.c src/core/base/mem.h src/core/base/msgpack_reader.c src/core/base/msgpack_reader.h \
    src/core/base/port_map.c src/core/base/port_map.h src/core/base/prefetch.h src/core/base/printable.h \
    src/core/base/quantity.c src/core/base/quantity.h src/core/base/sha1.c src/core/base/sha1.h \
    src/core/base/shared_buffer.c src/core/base/shared_buffer.h src/core/base/text.c src/core/base/text.h \
    src/core/base/text_input.c src/core/base/text_input.h src/core/base/text_lines.c src/core/base/text_lines.h \
    src/core/base/stall_timer.c src/core/base/stall_timer.h \
    src/core/base/timer_heap.c src/core/base/timer_heap.h src/core/base/token_bucket.c src/core/base/token_bucket.h \
    src/core/base/tsan_annotate.h src/core/base/url.c src/core/base/url.h src/core/base/utf8.h
libzgrid_core_la_SOURCES += src/core/base/string_patch.c src/core/base/string_patch.h src/core/collection/hyperloglog.c \
    src/core/collection/hyperloglog.h src/core/collection/string_commands.c src/core/collection/string_commands.h \
    src/core/collection/bitfield.c src/core/collection/bitfield.h
libzgrid_core_la_SOURCES += src/core/collection/collection.c src/core/collection/collection.h \
    src/core/collection/collection_args.c src/core/collection/collection_command.def \
    src/core/collection/collection_impl.h src/core/collection/companion_name.h src/core/collection/garbage.c \
    src/core/collection/garbage.h src/core/collection/hashes.c src/core/collection/list.c src/core/collection/pages.c \
    src/core/collection/pages.h src/core/collection/small_hash.h src/core/collection/sorted_set.c \
    src/core/collection/stream.c src/core/collection/tree.h src/core/collection/tree_edit.c \
    src/core/collection/tree_seek.c
libzgrid_core_la_SOURCES += src/core/collection/consumer_group.c src/core/collection/consumer_group.h \
    src/core/collection/group_admin.c src/core/collection/group_delivery.c src/core/collection/group_items.c \
    src/core/collection/group_items.h src/core/collection/stream.h src/core/collection/stream_info.c
libzgrid_core_la_SOURCES += src/core/collection/packed.c src/core/collection/packed.h
libzgrid_core_la_SOURCES += src/core/collection/packer.c src/core/collection/packer.h
libzgrid_core_la_SOURCES += src/core/cluster/about.c src/core/cluster/admin.c src/core/cluster/bootstrap.c \
    src/core/cluster/byte_balance.c src/core/cluster/byte_balance.h src/core/cluster/capacity.c \
    src/core/cluster/capacity.h src/core/cluster/clock.c src/core/cluster/cluster.c src/core/cluster/cluster.h \
    src/core/cluster/cluster_deltas.c src/core/cluster/cluster_dispatch.c src/core/cluster/cluster_impl.h \
    src/core/cluster/cluster_peers.c src/core/cluster/cluster_send.c src/core/cluster/cluster_sizes.c \
    src/core/cluster/cluster_state.c src/core/cluster/cluster_tick.c src/core/cluster/consensus.c \
    src/core/cluster/coordinator.c src/core/cluster/coordinator_bytes.c src/core/cluster/coordinator_copies.c \
    src/core/cluster/coordinator_events.c src/core/cluster/coordinator_failover.c \
    src/core/cluster/coordinator_members.c src/core/cluster/coordinator_voters.c \
    src/core/cluster/event.c src/core/cluster/event.def src/core/cluster/event.h src/core/cluster/finding.def \
    src/core/cluster/health.c src/core/cluster/health.h src/core/cluster/heartbeat.c src/core/cluster/lease.h \
    src/core/cluster/loads.c src/core/cluster/loads.h src/core/cluster/map_setting.def \
    src/core/cluster/map_admin.c src/core/cluster/map_admin.h src/core/cluster/map_change.c \
    src/core/cluster/map_change.h \
    src/core/cluster/map_settings_text.c src/core/cluster/map_settings_text.h src/core/cluster/migration.c \
    src/core/cluster/migration.h src/core/cluster/migration_state.def src/core/cluster/peer.c \
    src/core/cluster/peer.def src/core/cluster/peer.h src/core/cluster/placement.c src/core/cluster/placement.h \
    src/core/cluster/placement_flow.c src/core/cluster/placement_impl.h src/core/cluster/plan.c \
    src/core/cluster/plan.h src/core/cluster/quarantine.c src/core/cluster/recovery.c src/core/cluster/recovery.h \
    src/core/cluster/second_opinion.c src/core/cluster/sizes.c src/core/cluster/sizes.h \
    src/core/cluster/slow_members.c src/core/cluster/sound_to.h src/core/cluster/standby.c src/core/cluster/survey.c \
    src/core/cluster/numbering.c src/core/cluster/numbering.h \
    src/core/cluster/swim.c src/core/cluster/swim.h src/core/cluster/view.c src/core/cluster/view.h \
    src/core/cluster/view_codec.c src/core/cluster/view_codec.h src/core/cluster/view_delta.c \
    src/core/cluster/view_delta.h src/core/cluster/view_field.c src/core/cluster/view_field.def \
    src/core/cluster/view_field.h src/core/cluster/voters.c src/core/cluster/voters.h src/core/cluster/wait_window.c \
    src/core/cluster/wait_window.h
libzgrid_core_la_SOURCES += src/core/cluster/renewals.c src/core/cluster/renewals.h
libzgrid_core_la_SOURCES += src/core/base/sizing.c src/core/base/sizing.h
libzgrid_core_la_SOURCES += src/core/cluster/planned_stop.c src/core/cluster/planned_stop.h
libzgrid_core_la_SOURCES += src/core/cluster/era.c
libzgrid_core_la_SOURCES += src/core/cluster/agreed_settings.c src/core/cluster/agreed_settings.h \
    src/core/cluster/member_fit.c src/core/cluster/member_fit.h src/core/cluster/settings_findings.c \
    src/core/cluster/settings_report.c src/core/cluster/settings_report.h
libzgrid_core_la_SOURCES += src/core/cluster/feature.h src/core/cluster/released_features.h
libzgrid_core_la_SOURCES += src/core/stats/queue_watch.c src/core/stats/queue_watch.h
libzgrid_core_la_SOURCES += src/core/checkup/stuck_threads.c src/core/checkup/stuck_threads.h \
    src/core/cluster/start_number.h src/core/cluster/forks.c src/core/cluster/forks.h
libzgrid_core_la_SOURCES += src/core/collection/score_index.c src/core/collection/score_index.h

#  The Redis gateway
libzgrid_core_la_SOURCES += src/core/redis/batching/batch_impl.h src/core/redis/batching/batch_plan.c \
    src/core/redis/batching/batch_reply.c src/core/redis/batching/redis_batch.c \
    src/core/redis/batching/redis_batch.h
libzgrid_core_la_SOURCES += src/core/redis/commands/cmd_bitfield.c src/core/redis/commands/cmd_bits.c \
    src/core/redis/commands/cmd_blocking.c src/core/redis/commands/cmd_collection.c \
    src/core/redis/commands/cmd_combine.c src/core/redis/commands/cmd_command.c src/core/redis/commands/cmd_expire.c \
    src/core/redis/commands/cmd_generic.c src/core/redis/commands/cmd_hash.c src/core/redis/commands/cmd_lcs.c \
    src/core/redis/commands/cmd_many.c src/core/redis/commands/cmd_olric.c src/core/redis/commands/cmd_scan.c \
    src/core/redis/commands/cmd_sort.c src/core/redis/commands/cmd_string.c src/core/redis/commands/cmd_xgroup.c \
    src/core/redis/commands/cmd_xread.c src/core/redis/commands/combined.c src/core/redis/commands/combined.h \
    src/core/redis/commands/commands.h src/core/redis/commands/element_sort.c src/core/redis/commands/element_sort.h \
    src/core/redis/commands/elements.c src/core/redis/commands/elements.h src/core/redis/commands/map_scan.c \
    src/core/redis/commands/map_scan.h src/core/redis/commands/member_index.c src/core/redis/commands/member_index.h \
    src/core/redis/commands/replacement.c src/core/redis/commands/replacement.h
libzgrid_core_la_SOURCES += src/core/redis/connection/acl.c src/core/redis/connection/acl.h \
    src/core/redis/connection/blocking.c src/core/redis/connection/blocking.h \
    src/core/redis/connection/celery_results.c src/core/redis/connection/celery_results.h \
    src/core/redis/connection/client_info.c src/core/redis/connection/client_info.h \
    src/core/redis/connection/cluster_redirect.c src/core/redis/connection/cluster_redirect.h \
    src/core/redis/connection/collection_reply.c src/core/redis/connection/collection_reply.h \
    src/core/redis/connection/command_order.c src/core/redis/connection/command_order.h \
    src/core/redis/connection/command_stats.c src/core/redis/connection/command_stats.h \
    src/core/redis/connection/commits.c src/core/redis/connection/commits.h \
    src/core/redis/connection/connection_impl.h src/core/redis/connection/delivery.c \
    src/core/redis/connection/delivery.h src/core/redis/connection/exec_value.c \
    src/core/redis/connection/exec_value.h src/core/redis/connection/far_expiry.c \
    src/core/redis/connection/far_expiry.h src/core/redis/connection/gateway_config.h \
    src/core/redis/connection/gateway_group.c src/core/redis/connection/gateway_group.h \
    src/core/redis/connection/gateway_impl.h src/core/redis/connection/gateway_stat.def \
    src/core/redis/connection/info_counters.c src/core/redis/connection/info_counters.h \
    src/core/redis/connection/isolation.c src/core/redis/connection/isolation.h src/core/redis/connection/multi.c \
    src/core/redis/connection/multi.h src/core/redis/connection/notify.c src/core/redis/connection/notify.h \
    src/core/redis/connection/proof.c src/core/redis/connection/proof.h src/core/redis/connection/redis_connection.c \
    src/core/redis/connection/redis_connection.h src/core/redis/connection/redis_request.c \
    src/core/redis/connection/redis_request.h src/core/redis/connection/request_context.c \
    src/core/redis/connection/request_impl.h src/core/redis/connection/sentinel.c \
    src/core/redis/connection/sentinel.h src/core/redis/connection/sentinel_events.c \
    src/core/redis/connection/sentinel_events.h src/core/redis/connection/sentinel_names.c \
    src/core/redis/connection/sentinel_names.h src/core/redis/connection/slots.c src/core/redis/connection/slots.h \
    src/core/redis/connection/slow_command.c src/core/redis/connection/slow_command.h \
    src/core/redis/connection/upstream.c src/core/redis/connection/upstream.h src/core/redis/connection/waves.c \
    src/core/redis/connection/waves.h src/core/redis/connection/working_memory.c \
    src/core/redis/connection/working_memory.h
libzgrid_core_la_SOURCES += src/core/redis/control/cmd_acl.c src/core/redis/control/cmd_client.c \
    src/core/redis/control/cmd_cluster.c src/core/redis/control/cmd_config.c src/core/redis/control/cmd_config.h \
    src/core/redis/control/cmd_connection.c src/core/redis/control/cmd_info.c src/core/redis/control/cmd_latency.c \
    src/core/redis/control/cmd_multi.c src/core/redis/control/cmd_olric_stats.c src/core/redis/control/cmd_pubsub.c \
    src/core/redis/control/cmd_replication.c src/core/redis/control/cmd_replication.h \
    src/core/redis/control/cmd_script.c src/core/redis/control/cmd_sentinel.c src/core/redis/control/cmd_server.c \
    src/core/redis/control/cmd_slowlog.c src/core/redis/control/cmd_tracking.c src/core/redis/control/config.def \
    src/core/redis/control/handlers.c src/core/redis/control/info.c src/core/redis/control/info.h \
    src/core/redis/control/info_section.def
libzgrid_core_la_SOURCES += src/core/redis/gateway/dispatch.c src/core/redis/gateway/dispatch.h \
    src/core/redis/gateway/gateway.c src/core/redis/gateway/gateway.h
libzgrid_core_la_SOURCES += src/core/redis/notifications/keyspace_event.c \
    src/core/redis/notifications/keyspace_event.h src/core/redis/notifications/subscriptions.c \
    src/core/redis/notifications/subscriptions.h src/core/redis/notifications/subscriptions_impl.h
libzgrid_core_la_SOURCES += src/core/redis/protocol/command.c src/core/redis/protocol/command.def \
    src/core/redis/protocol/command.h src/core/redis/protocol/confinement.c src/core/redis/protocol/confinement.h \
    src/core/redis/protocol/resp_parser.c src/core/redis/protocol/resp_parser.h \
    src/core/redis/protocol/resp_writer.c src/core/redis/protocol/resp_writer.h \
    src/core/redis/protocol/script_text.c src/core/redis/protocol/script_text.h
libzgrid_core_la_SOURCES += src/core/redis/scripting/batch_format.c src/core/redis/scripting/batch_format.h \
    src/core/redis/scripting/batch_primary.c src/core/redis/scripting/batch_primary.h \
    src/core/redis/scripting/batch_sender.c src/core/redis/scripting/batch_sender.h \
    src/core/redis/scripting/commit_size.c src/core/redis/scripting/commit_size.h \
    src/core/redis/scripting/evaluation.c src/core/redis/scripting/evaluation.h src/core/redis/scripting/executor.c \
    src/core/redis/scripting/executor.h src/core/redis/scripting/interpreter.h src/core/redis/scripting/job_offer.c \
    src/core/redis/scripting/job_offer.h src/core/redis/scripting/listing.c src/core/redis/scripting/listing.h \
    src/core/redis/scripting/primary_script.c src/core/redis/scripting/primary_script.h \
    src/core/redis/scripting/rehearsal.c src/core/redis/scripting/rehearsal.h \
    src/core/redis/scripting/rehearsal_changes.c src/core/redis/scripting/rehearsal_impl.h \
    src/core/redis/scripting/rehearsal_storage.c src/core/redis/scripting/script.c \
    src/core/redis/scripting/script.def src/core/redis/scripting/script.h src/core/redis/scripting/script_log.c \
    src/core/redis/scripting/script_log.h src/core/redis/scripting/script_runner.c \
    src/core/redis/scripting/script_runner.h src/core/redis/scripting/trial.c src/core/redis/scripting/trial.h
libzgrid_core_la_SOURCES += src/core/redis/tracking/prefix_table.c src/core/redis/tracking/prefix_table.h \
    src/core/redis/tracking/tracking.c src/core/redis/tracking/tracking.h src/core/redis/tracking/tracking_feed.c \
    src/core/redis/tracking/tracking_feed.h
libzgrid_core_la_SOURCES += src/core/redis/transactions/node_cache.c src/core/redis/transactions/node_cache.h \
    src/core/redis/transactions/optimistic.c src/core/redis/transactions/optimistic.h \
    src/core/redis/transactions/optimistic_memory.c src/core/redis/transactions/optimistic_memory.h \
    src/core/redis/transactions/publisher.c src/core/redis/transactions/publisher.h \
    src/core/redis/transactions/read_set.c src/core/redis/transactions/read_set.h \
    src/core/redis/transactions/reservation.c src/core/redis/transactions/reservation.h \
    src/core/redis/transactions/transaction.c src/core/redis/transactions/transaction.h

#  The layers of a storage actor, from the bottom up
libzgrid_core_la_SOURCES += src/core/partition/dedup.c src/core/partition/dedup.h src/core/partition/lock_index.c \
    src/core/partition/lock_index.h src/core/partition/log_entry.c src/core/partition/log_entry.h \
    src/core/partition/oplog.c src/core/partition/oplog.h src/core/partition/partition.h \
    src/core/partition/pending_replies.c src/core/partition/pending_replies.h src/core/partition/read_guard.h \
    src/core/partition/replica_state.c src/core/partition/replica_state.def src/core/partition/replica_state.h \
    src/core/partition/session_id.c src/core/partition/session_id.h src/core/partition/session_table.c \
    src/core/partition/session_table.h
libzgrid_core_la_SOURCES += src/core/state/alarm.c src/core/state/alarm.h src/core/state/budget.c src/core/state/budget.h \
    src/core/state/cache_exemption.c src/core/state/cache_exemption.h src/core/state/call.c src/core/state/call.h \
    src/core/state/election_reserve.c src/core/state/election_reserve.h src/core/state/last_publications.c \
    src/core/state/last_publications.h src/core/state/map.h src/core/state/map_use.h src/core/state/memory_limits.h \
    src/core/state/missing_keys.c src/core/state/missing_keys.h src/core/state/replication_state.h \
    src/core/state/scan_filter.c src/core/state/scan_filter.h src/core/state/scan_page.c src/core/state/scan_page.h \
    src/core/state/storage_state.h src/core/state/storage_types.h
libzgrid_core_la_SOURCES += src/core/eventual/ap.c src/core/eventual/ap.h src/core/eventual/ap_disk.c \
    src/core/eventual/ap_impl.h src/core/eventual/ap_maps.c src/core/eventual/ap_record.c src/core/eventual/ap_sync.c \
    src/core/eventual/ap_tombstones.c src/core/eventual/ap_verify.c src/core/eventual/ap_verify.h src/core/eventual/hlc.h
libzgrid_core_la_SOURCES += src/core/waiting/parking.c src/core/waiting/parking.h
libzgrid_core_la_SOURCES += src/core/capture/archive.c src/core/capture/archive.h src/core/capture/archive_changes.c \
    src/core/capture/archive_changes.h src/core/capture/capture_impl.h src/core/capture/change_feed.c \
    src/core/capture/change_feed.h src/core/capture/history_budget.c src/core/capture/history_budget.h \
    src/core/capture/log_tail.c src/core/capture/log_tail.h src/core/capture/poll_wait.c src/core/capture/poll_wait.h \
    src/core/capture/range_sums.c src/core/capture/range_sums.h src/core/capture/replica_feed.c \
    src/core/capture/replica_feed.h src/core/capture/replica_history.c src/core/capture/replica_history.h \
    src/core/capture/slice_digest.c src/core/capture/slice_digest.h src/core/capture/snapshot_chunk.c \
    src/core/capture/snapshot_chunk.h src/core/capture/snapshot_reader.c src/core/capture/snapshot_reader.h
libzgrid_core_la_SOURCES += src/core/transactions/claims.c src/core/transactions/claims.h src/core/transactions/intents.c \
    src/core/transactions/intents.h src/core/transactions/transactions_impl.h src/core/transactions/write_set.c \
    src/core/transactions/write_set.h
libzgrid_core_la_SOURCES += src/core/companion/companion_due.c src/core/companion/companions.h src/core/companion/draft.c \
    src/core/companion/draft.h src/core/companion/job_lease.c src/core/companion/job_lease.h \
    src/core/companion/past_versions.c src/core/companion/past_versions.h
libzgrid_core_la_SOURCES += src/core/log/barrier.c src/core/log/barrier.h src/core/log/fence_expiry.c \
    src/core/log/fence_expiry.h src/core/log/held_replies.c src/core/log/held_replies.h src/core/log/log_journal.c \
    src/core/log/log_journal.h src/core/log/min_sync.c src/core/log/min_sync.h src/core/log/replica_intents.c \
    src/core/log/replica_lock.c src/core/log/replica_lock.h src/core/log/replicated_log.c src/core/log/replicated_log.h
libzgrid_core_la_SOURCES += src/core/limits/companion_sweep.c src/core/limits/companion_sweep.h src/core/limits/eviction.c \
    src/core/limits/eviction.h src/core/limits/footprint.c src/core/limits/footprint.h src/core/limits/limits_impl.h \
    src/core/limits/map_review.c src/core/limits/metadata_memory.c src/core/limits/metadata_memory.h \
    src/core/limits/replica_room.c src/core/limits/replica_room.h src/core/limits/sessions.c src/core/limits/sessions.h \
    src/core/limits/storage_limits.c src/core/limits/storage_limits.h src/core/limits/storage_maps.c \
    src/core/limits/storage_maps.h
libzgrid_core_la_SOURCES += src/core/calls/collection_call.c src/core/calls/collection_call.h \
    src/core/calls/command_buffers.h src/core/calls/load_ticket.c src/core/calls/load_ticket.h src/core/calls/op_context.c \
    src/core/calls/op_context.h src/core/calls/string_write.c src/core/calls/string_write.h src/core/calls/watch_notes.c \
    src/core/calls/watch_notes.h
libzgrid_core_la_SOURCES += src/core/queues/dead_letter.c src/core/queues/dead_letter.h src/core/queues/exec_jobs.c \
    src/core/queues/exec_jobs.h src/core/queues/job_grace.c src/core/queues/job_grace.h src/core/queues/job_schedule.c \
    src/core/queues/job_schedule.h src/core/queues/op_jobs.c src/core/queues/op_queue.c src/core/queues/op_wait.c \
    src/core/queues/op_wait.h src/core/queues/queue_mark.c src/core/queues/queue_mark.h src/core/queues/queue_report.c \
    src/core/queues/queue_tracker.c src/core/queues/queue_tracker.h src/core/queues/queues_impl.h src/core/queues/tickets.c \
    src/core/queues/tickets.h
libzgrid_core_la_SOURCES += src/core/operations/ap_execute.c src/core/operations/ap_execute.h \
    src/core/operations/exec_guards.c src/core/operations/exec_room.c src/core/operations/history_end.c \
    src/core/operations/history_end.h src/core/operations/in_place.c src/core/operations/in_place.h \
    src/core/operations/in_place_exec.c src/core/operations/in_place_impl.h src/core/operations/in_place_ops.c \
    src/core/operations/in_place_scope.c src/core/operations/op_bye.c src/core/operations/op_collection.c \
    src/core/operations/op_copy.c src/core/operations/op_exec.c src/core/operations/op_key.c src/core/operations/op_lock.c \
    src/core/operations/op_number.c src/core/operations/op_outcome.c src/core/operations/op_poll.c \
    src/core/operations/op_scan.c src/core/operations/op_sequence.c src/core/operations/operations.h
libzgrid_core_la_SOURCES += src/core/replication/apply.c src/core/replication/backup.c src/core/replication/commit_stalls.c \
    src/core/replication/commit_waits.c src/core/replication/diverged.c src/core/replication/diverged.h \
    src/core/replication/former_replicas.c src/core/replication/former_replicas.h src/core/replication/learner.c \
    src/core/replication/leave.c src/core/replication/leave.h src/core/replication/link_monitor.c \
    src/core/replication/log_check.c src/core/replication/log_check.h src/core/replication/log_range.c \
    src/core/replication/log_times.c src/core/replication/migration_frame.c src/core/replication/migration_frame.h \
    src/core/replication/op_archive.c src/core/replication/op_verify.c src/core/replication/outbox.c \
    src/core/replication/pace.c src/core/replication/pace.h src/core/replication/primary.c src/core/replication/replica.c \
    src/core/replication/replica.h src/core/replication/replica_ap.c src/core/replication/replica_journal.c \
    src/core/replication/replica_migration.c src/core/replication/replica_restore.c src/core/replication/replica_view.c \
    src/core/replication/replication.c src/core/replication/replication.h src/core/replication/snapshot_sender.c \
    src/core/replication/verifier.c src/core/replication/verifier.h src/core/replication/verifier_backup.c \
    src/core/replication/verifier_impl.h src/core/replication/verifier_pass.c src/core/replication/verifier_repair.c
libzgrid_core_la_SOURCES += src/core/storage/execute.c src/core/storage/housekeeping_impl.h \
    src/core/storage/intent_monitor.c src/core/storage/intent_monitor.h src/core/storage/resume.c \
    src/core/storage/storage.c src/core/storage/storage.h src/core/storage/storage_housekeeping.c \
    src/core/storage/storage_reader.c src/core/storage/storage_reader.h src/core/storage/storage_stats.c \
    src/core/storage/table_limits.c
