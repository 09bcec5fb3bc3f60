#  SPDX-License-Identifier: MPL-2.0

#  Logic without I/O that only the tool and its unit tests need
noinst_LTLIBRARIES += libzgrid-transfer.la
libzgrid_transfer_la_CPPFLAGS = -I$(top_srcdir)/src $(CORE_CPPFLAGS)
libzgrid_transfer_la_SOURCES = \
    src/cmd/transfer/copy/archive_collections.c src/cmd/transfer/copy/copy_batch.c src/cmd/transfer/copy/copy_elements.c \
    src/cmd/transfer/copy/copy_groups.c src/cmd/transfer/copy/copy_reader.c src/cmd/transfer/copy/mirror_plan.c \
    src/cmd/transfer/copy/mirror_status.c src/cmd/transfer/copy/resp_dump.c src/cmd/transfer/copy/source_checks.c \
    src/cmd/transfer/copy/source_format.c \
    src/cmd/transfer/table/csv.c src/cmd/transfer/table/table_columns.c src/cmd/transfer/table/table_header.c \
    src/cmd/transfer/table/table_layout.c

#  The daemon, and the command-line tool
bin_PROGRAMS += zgridd zgrid
zgridd_CPPFLAGS = $(USER_CPPFLAGS) -I$(top_srcdir)/src $(CZMQ_CFLAGS)
zgridd_LDADD = libzgrid.la $(CZMQ_LIBS)
zgridd_SOURCES = \
    src/cmd/zgridd/zgrid-notify.c src/cmd/zgridd/zgridd.c \
    src/host/journald.c src/host/threads.c
#  From the core: from a key to its partition
zgrid_CPPFLAGS = $(USER_CPPFLAGS) -I$(top_srcdir)/src -I$(top_srcdir)/src/core $(MSGPACK_CFLAGS) $(JANSSON_CFLAGS) \
    $(SODIUM_CFLAGS) $(EDIT_CFLAGS) $(OPENSSL_CFLAGS) $(ZMQ_CFLAGS) $(HIREDIS_CFLAGS)
zgrid_LDADD = libzgrid-transfer.la libzgrid-core.la libzgrid.la $(MSGPACK_LIBS) $(JANSSON_LIBS) $(SODIUM_LIBS) \
    $(OPENSSL_LIBS) $(EDIT_LIBS) $(ZMQ_LIBS) $(HIREDIS_LIBS) -lm
zgrid_SOURCES = \
    src/cmd/backup/zgrid-archive.c src/cmd/backup/zgrid-backup-follow.c src/cmd/backup/zgrid-backup.c \
    src/cmd/backup/zgrid-prune.c src/cmd/backup/zgrid-restore-map.c src/cmd/backup/zgrid-restore-plan.c \
    src/cmd/backup/zgrid-restore.c \
    src/cmd/transfer/zgrid-collections.c src/cmd/transfer/zgrid-dump.c src/cmd/transfer/zgrid-import-audit.c \
    src/cmd/transfer/zgrid-import-passes.c src/cmd/transfer/zgrid-import-signals.c src/cmd/transfer/zgrid-import.c \
    src/cmd/transfer/zgrid-input-csv.c src/cmd/transfer/zgrid-input-elements.c src/cmd/transfer/zgrid-input-entry.c \
    src/cmd/transfer/zgrid-input-json.c src/cmd/transfer/zgrid-input-tsv.c src/cmd/transfer/zgrid-load.c \
    src/cmd/transfer/zgrid-metrics-server.c src/cmd/transfer/zgrid-mirror-finish.c src/cmd/transfer/zgrid-mirror-jobs.c \
    src/cmd/transfer/zgrid-mirror-leases.c src/cmd/transfer/zgrid-mirror-map.c src/cmd/transfer/zgrid-mirror.c \
    src/cmd/transfer/zgrid-resp-client.c src/cmd/transfer/zgrid-snapshots.c src/cmd/transfer/zgrid-source-field-ttls.c \
    src/cmd/transfer/zgrid-source-olric.c src/cmd/transfer/zgrid-source-rdb.c src/cmd/transfer/zgrid-source-redis-read.c \
    src/cmd/transfer/zgrid-source-redis.c src/cmd/transfer/zgrid-source-role.c src/cmd/transfer/zgrid-source-tracking.c \
    src/cmd/transfer/zgrid-source.c src/cmd/transfer/zgrid-target-write.c src/cmd/transfer/zgrid-target.c \
    src/cmd/zgrid/zgrid-activity.c src/cmd/zgrid/zgrid-admin.c src/cmd/zgrid/zgrid-all-stats.c src/cmd/zgrid/zgrid-check.c \
    src/cmd/zgrid/zgrid-cluster.c src/cmd/zgrid/zgrid-commands.c src/cmd/zgrid/zgrid-complete.c \
    src/cmd/zgrid/zgrid-context.c src/cmd/zgrid/zgrid-dead-letters.c src/cmd/zgrid/zgrid-demo.c \
    src/cmd/zgrid/zgrid-descendants.c src/cmd/zgrid/zgrid-durability.c src/cmd/zgrid/zgrid-supervisor.c \
    src/cmd/zgrid/zgrid-entries.c src/cmd/zgrid/zgrid-events.c src/cmd/zgrid/zgrid-get-collection.c \
    src/cmd/zgrid/zgrid-help.c src/cmd/zgrid/zgrid-input-lines.c src/cmd/zgrid/zgrid-json.c src/cmd/zgrid/zgrid-keys.c \
    src/cmd/zgrid/zgrid-keep.c \
    src/cmd/zgrid/zgrid-locks.c src/cmd/zgrid/zgrid-map-impact.c src/cmd/zgrid/zgrid-map-list.c src/cmd/zgrid/zgrid-map.c \
    src/cmd/zgrid/zgrid-maps.c src/cmd/zgrid/zgrid-member-clients.c src/cmd/zgrid/zgrid-member-link.c \
    src/cmd/zgrid/zgrid-failover.c \
    src/cmd/zgrid/zgrid-migration-progress.c src/cmd/zgrid/zgrid-moves.c src/cmd/zgrid/zgrid-near.c \
    src/cmd/zgrid/zgrid-nodes.c src/cmd/zgrid/zgrid-plugin.c src/cmd/zgrid/zgrid-progress.c src/cmd/zgrid/zgrid-queue.c \
    src/cmd/zgrid/zgrid-queues.c src/cmd/zgrid/zgrid-removal.c src/cmd/zgrid/zgrid-screen.c src/cmd/zgrid/zgrid-server.c \
    src/cmd/zgrid/zgrid-shell.c src/cmd/zgrid/zgrid-stats.c src/cmd/zgrid/zgrid-storage.c src/cmd/zgrid/zgrid-terminal.c \
    src/cmd/zgrid/zgrid-text-table.c src/cmd/zgrid/zgrid-tool.c src/cmd/zgrid/zgrid-top.c src/cmd/zgrid/zgrid-topics.c \
    src/cmd/zgrid/zgrid-upgrade.c src/cmd/zgrid/zgrid-users.c src/cmd/zgrid/zgrid-verify.c src/cmd/zgrid/zgrid-watch.c \
    src/cmd/zgrid/zgrid-words.c src/cmd/zgrid/zgrid.c \
    src/host/certificate_make.c src/host/key_pair.c src/host/local_socket.c src/host/password.c src/host/probe.c \
    src/host/resolver.c src/host/secret_file.c src/host/sync_name.c src/host/threads.c src/host/tls_client.c

#  zgrid-bench: from the core, its histogram
bin_PROGRAMS += zgrid-bench
zgrid_bench_CPPFLAGS = $(USER_CPPFLAGS) -I$(top_srcdir)/src -I$(top_srcdir)/src/core
zgrid_bench_LDADD = libzgrid-core.la libzgrid.la -lm
zgrid_bench_SOURCES = \
    src/cmd/bench/zgrid-bench-future.c src/cmd/bench/zgrid-bench-keys.c src/cmd/bench/zgrid-bench-plan.c \
    src/cmd/bench/zgrid-bench-report.c src/cmd/bench/zgrid-bench-worker.c src/cmd/bench/zgrid-bench.c \
    src/cmd/zgrid/zgrid-server.c \
    src/host/local_socket.c src/host/probe.c src/host/resolver.c src/host/threads.c
