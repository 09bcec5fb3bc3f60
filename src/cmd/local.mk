#  SPDX-License-Identifier: MPL-2.0

#  Logic without I/O that only the tool and its unit tests need
noinst_LTLIBRARIES += libzgrid-transfer.la
libzgrid_transfer_la_CPPFLAGS = -I$(top_srcdir)/src $(CORE_CPPFLAGS)
libzgrid_transfer_la_SOURCES = \
    src/cmd/transfer/copy/archive_collections.c src/cmd/transfer/copy/copy_batch.c src/cmd/transfer/copy/copy_elements.c \
    src/cmd/transfer/copy/copy_groups.c src/cmd/transfer/copy/copy_reader.c src/cmd/transfer/copy/mirror_plan.c \
    src/cmd/transfer/copy/mirror_status.c src/cmd/transfer/copy/resp_dump.c src/cmd/transfer/copy/source_checks.c \
    src/cmd/transfer/copy/queue_reader.c src/cmd/transfer/copy/source_format.c \
    src/cmd/transfer/copy/mirror_cut.c src/cmd/transfer/copy/mirror_step.c \
    src/cmd/transfer/table/csv.c src/cmd/transfer/table/table_columns.c src/cmd/transfer/table/table_layout.c

#  The daemon, and the command-line tool
bin_PROGRAMS += zgridd zgrid
zgridd_CPPFLAGS = $(USER_CPPFLAGS) -I$(top_srcdir)/src $(CZMQ_CFLAGS)
zgridd_LDADD = libzgrid.la $(CZMQ_LIBS)
zgridd_SOURCES = \
    src/cmd/zgridd/data_dir.c src/cmd/zgridd/notify.c src/cmd/zgridd/zgridd.c \
    src/host/journald.c src/host/threads.c
#  From the core: from a key to its partition
zgrid_CPPFLAGS = $(USER_CPPFLAGS) -I$(top_srcdir)/src -I$(top_srcdir)/src/core $(MSGPACK_CFLAGS) $(JANSSON_CFLAGS) \
    $(SODIUM_CFLAGS) $(EDIT_CFLAGS) $(OPENSSL_CFLAGS) $(ZMQ_CFLAGS) $(HIREDIS_CFLAGS)
zgrid_LDADD = libzgrid-transfer.la libzgrid-core.la libzgrid.la $(MSGPACK_LIBS) $(JANSSON_LIBS) $(SODIUM_LIBS) \
    $(OPENSSL_LIBS) $(EDIT_LIBS) $(ZMQ_LIBS) $(HIREDIS_LIBS) -lm
zgrid_SOURCES = \
    src/cmd/backup/archive.c src/cmd/backup/backup.c src/cmd/backup/backup_follow.c src/cmd/backup/prune.c \
    src/cmd/backup/restore.c src/cmd/backup/restore_map.c src/cmd/backup/restore_plan.c \
    src/cmd/transfer/collections.c src/cmd/transfer/dump.c src/cmd/transfer/dump_queues.c src/cmd/transfer/kept_note.c \
    src/cmd/transfer/evictions.c src/cmd/transfer/import_leases.c src/cmd/transfer/lease_watch.c \
    src/cmd/transfer/source_aof.c src/cmd/transfer/import.c src/cmd/transfer/import_audit.c \
    src/cmd/transfer/import_passes.c src/cmd/transfer/import_signals.c src/cmd/transfer/input_csv.c \
    src/cmd/transfer/input_elements.c src/cmd/transfer/input_entry.c src/cmd/transfer/input_json.c \
    src/cmd/transfer/input_resp.c \
    src/cmd/transfer/input_tsv.c src/cmd/transfer/load.c src/cmd/transfer/resp_client.c src/cmd/transfer/snapshots.c \
    src/cmd/transfer/source.c src/cmd/transfer/source_field_ttls.c src/cmd/transfer/source_olric.c \
    src/cmd/transfer/source_rdb.c src/cmd/transfer/source_redis.c src/cmd/transfer/source_redis_read.c \
    src/cmd/transfer/source_role.c src/cmd/transfer/source_tracking.c src/cmd/transfer/target.c \
    src/cmd/transfer/target_write.c \
    src/cmd/transfer/mirror/metrics_server.c src/cmd/transfer/mirror/mirror.c src/cmd/transfer/mirror/mirror_finish.c \
    src/cmd/transfer/mirror/mirror_jobs.c src/cmd/transfer/mirror/mirror_map.c src/cmd/transfer/mirror/mirror_old_hashes.c \
    src/cmd/transfer/mirror/mirror_apply.c src/cmd/transfer/mirror/mirror_commit.c src/cmd/transfer/mirror/mirror_locks.c \
    src/cmd/transfer/mirror/mirror_group.c \
    src/cmd/transfer/mirror/mirror_flaws.c src/cmd/transfer/mirror/mirror_session.c src/cmd/transfer/mirror/mirror_state.c \
    src/cmd/zgrid/complete.c src/cmd/zgrid/demo.c src/cmd/zgrid/zgrid.c \
    src/cmd/zgrid/command_line/commands.c src/cmd/zgrid/command_line/context.c src/cmd/zgrid/command_line/help.c \
    src/cmd/zgrid/command_line/input_lines.c src/cmd/zgrid/command_line/json.c src/cmd/zgrid/command_line/near.c \
    src/cmd/zgrid/command_line/removal.c src/cmd/zgrid/command_line/server.c src/cmd/zgrid/command_line/shell.c \
    src/cmd/zgrid/command_line/secret_arguments.c src/cmd/zgrid/command_line/text_table.c \
    src/cmd/zgrid/command_line/tool.c \
    src/cmd/zgrid/monitoring/activity.c src/cmd/zgrid/monitoring/check.c src/cmd/zgrid/monitoring/plugin.c \
    src/cmd/zgrid/monitoring/queues.c src/cmd/zgrid/monitoring/stats.c src/cmd/zgrid/monitoring/storage.c \
    src/cmd/zgrid/monitoring/holders.c src/cmd/zgrid/monitoring/top.c \
    src/cmd/zgrid/queries/all_stats.c src/cmd/zgrid/queries/cluster.c src/cmd/zgrid/queries/durability.c \
    src/cmd/zgrid/queries/map_list.c src/cmd/zgrid/queries/member_clients.c src/cmd/zgrid/queries/member_link.c \
    src/cmd/zgrid/queries/cluster_rows.c src/cmd/zgrid/queries/migration_progress.c \
    src/cmd/zgrid/subscriptions/events.c src/cmd/zgrid/subscriptions/topics.c src/cmd/zgrid/subscriptions/watch.c \
    src/cmd/zgrid/terminal/progress.c src/cmd/zgrid/terminal/screen.c src/cmd/zgrid/terminal/terminal.c \
    src/cmd/zgrid/terminal/words.c \
    src/host/dialer.c src/host/keepalive.c src/host/local_socket.c src/host/probe.c src/host/resolver.c \
    src/host/sync_name.c src/host/threads.c \
    src/host/security/certificate_make.c src/host/security/key_pair.c src/host/security/password.c \
    src/host/security/secret_file.c src/host/security/tls_client.c
include src/cmd/zgrid/admin/local.mk
include src/cmd/zgrid/data/local.mk

#  zgrid-bench: from the core, its histogram
bin_PROGRAMS += zgrid-bench
zgrid_bench_CPPFLAGS = $(USER_CPPFLAGS) -I$(top_srcdir)/src -I$(top_srcdir)/src/core $(ZMQ_CFLAGS)
zgrid_bench_LDADD = libzgrid-core.la libzgrid.la $(ZMQ_LIBS) -lm
zgrid_bench_SOURCES = \
    src/cmd/bench/bench.c src/cmd/bench/future.c src/cmd/bench/keys.c src/cmd/bench/plan.c src/cmd/bench/report.c \
    src/cmd/bench/worker.c \
    src/cmd/zgrid/command_line/secret_arguments.c src/cmd/zgrid/command_line/server.c \
    src/host/dialer.c src/host/keepalive.c src/host/local_socket.c src/host/probe.c src/host/resolver.c src/host/threads.c
