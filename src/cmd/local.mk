#  SPDX-License-Identifier: MPL-2.0

#  The daemon, and the command-line tool
bin_PROGRAMS += zgridd zgrid
zgridd_CPPFLAGS = $(USER_CPPFLAGS) $(CZMQ_CFLAGS)
zgridd_LDADD = libzgrid.la $(CZMQ_LIBS)
zgridd_SOURCES = src/cmd/zgridd.c src/cmd/zgrid-notify.c src/cmd/zgrid-notify.h src/host/threads.c
#  From the core: from a key to its partition
zgrid_CPPFLAGS = $(USER_CPPFLAGS) -I$(top_srcdir)/src/core $(MSGPACK_CFLAGS) $(JANSSON_CFLAGS) \
    $(SODIUM_CFLAGS) $(EDIT_CFLAGS) $(OPENSSL_CFLAGS) $(ZMQ_CFLAGS) $(HIREDIS_CFLAGS)
zgrid_LDADD = libzgrid-core.la libzgrid.la $(MSGPACK_LIBS) $(JANSSON_LIBS) $(SODIUM_LIBS) $(OPENSSL_LIBS) \
    $(EDIT_LIBS) $(ZMQ_LIBS) $(HIREDIS_LIBS) -lm
zgrid_SOURCES = \
    src/cmd/zgrid.c src/cmd/zgrid-tool.c src/cmd/zgrid-tool.h src/cmd/zgrid-terminal.c src/cmd/zgrid-terminal.h \
    src/cmd/zgrid-commands.c src/cmd/zgrid-commands.h src/cmd/command.def src/cmd/option.def \
    src/cmd/zgrid-complete.c src/cmd/zgrid-unused-options.c \
    src/cmd/zgrid-shell.c src/cmd/zgrid-shell.h src/cmd/zgrid-words.c src/cmd/zgrid-words.h \
    src/cmd/zgrid-backup-follow.c src/cmd/zgrid-backup-follow.h \
    src/cmd/zgrid-archive.c src/cmd/zgrid-archive.h src/cmd/zgrid-backup.c src/cmd/zgrid-restore.c \
    src/cmd/zgrid-restore.h src/cmd/zgrid-restore-map.c src/cmd/zgrid-restore-plan.c \
    src/cmd/zgrid-prune.c \
    src/cmd/zgrid-entries.c \
    src/cmd/zgrid-locks.c src/cmd/zgrid-queue.c \
    src/cmd/zgrid-map.c \
    src/cmd/zgrid-maps.c \
    src/cmd/zgrid-near.c src/cmd/zgrid-near.h \
    src/cmd/zgrid-nodes.c \
    src/cmd/zgrid-cluster.c src/cmd/zgrid-cluster.h \
    src/cmd/zgrid-check.c src/cmd/zgrid-plugin.c src/cmd/zgrid-plugin.h \
    src/cmd/zgrid-admin.c \
    src/cmd/zgrid-events.c \
    src/cmd/zgrid-member-clients.c src/cmd/zgrid-member-clients.h \
    src/cmd/zgrid-json.c \
    src/cmd/zgrid-keys.c src/host/key_pair.c src/host/key_pair.h src/host/password.c src/host/password.h \
    src/host/sync_name.c src/host/sync_name.h \
    src/host/secret_file.c src/host/secret_file.h src/host/certificate_make.c src/host/certificate_make.h \
    src/cmd/zgrid-moves.c \
    src/cmd/zgrid-server.c src/cmd/zgrid-server.h src/host/local_socket.c src/host/probe.c src/host/probe.h \
    src/host/resolver.c src/host/threads.c \
    src/cmd/zgrid-all-stats.c src/cmd/zgrid-all-stats.h \
    src/cmd/zgrid-progress.c src/cmd/zgrid-progress.h \
    src/cmd/zgrid-stats.c src/cmd/zgrid-storage.c src/cmd/zgrid-top.c \
    src/cmd/zgrid-screen.c src/cmd/zgrid-screen.h \
    src/cmd/zgrid-migration-progress.c src/cmd/zgrid-migration-progress.h \
    src/cmd/zgrid-input-lines.c src/cmd/zgrid-input-lines.h \
    src/cmd/zgrid-input-entry.c src/cmd/zgrid-input-entry.h \
    src/cmd/zgrid-input-csv.c src/cmd/zgrid-input-json.c src/cmd/zgrid-input-tsv.c \
    src/cmd/zgrid-input-elements.c src/cmd/zgrid-collections.c src/cmd/zgrid-collections.h \
    src/cmd/zgrid-load.c \
    src/cmd/zgrid-dump.c \
    src/cmd/zgrid-import.c src/cmd/zgrid-import.h src/cmd/zgrid-import-passes.c \
    src/cmd/zgrid-source.c src/cmd/zgrid-source.h src/cmd/zgrid-source-olric.c \
    src/cmd/zgrid-source-redis.c src/cmd/zgrid-source-redis-read.c src/cmd/zgrid-source-tracking.c \
    src/cmd/zgrid-resp-client.c src/cmd/zgrid-resp-client.h src/host/tls_client.c src/host/tls_client.h \
    src/cmd/zgrid-mirror.c src/cmd/zgrid-mirror-map.c src/cmd/zgrid-mirror-map.h \
    src/cmd/zgrid-metrics-server.c src/cmd/zgrid-metrics-server.h \
    src/cmd/zgrid-target.c src/cmd/zgrid-target.h \
    src/cmd/zgrid-topics.c src/cmd/zgrid-upgrade.c src/cmd/zgrid-users.c \
    src/cmd/zgrid-context.c src/cmd/zgrid-context.h src/cmd/zgrid-demo.c src/cmd/zgrid-watch.c

#  zgrid-bench: from the core, its histogram
bin_PROGRAMS += zgrid-bench
zgrid_bench_CPPFLAGS = $(USER_CPPFLAGS) -I$(top_srcdir)/src/core
zgrid_bench_LDADD = libzgrid-core.la libzgrid.la -lm
zgrid_bench_SOURCES = \
    src/cmd/zgrid-bench.c \
    src/cmd/zgrid-bench-future.c \
    src/cmd/zgrid-bench-keys.c src/cmd/zgrid-bench-keys.h \
    src/cmd/zgrid-bench-plan.c src/cmd/zgrid-bench-plan.h \
    src/cmd/zgrid-server.c src/cmd/zgrid-server.h src/host/local_socket.c src/host/probe.c src/host/probe.h \
    src/host/resolver.c src/host/threads.c \
    src/cmd/zgrid-bench-report.c src/cmd/zgrid-bench-report.h \
    src/cmd/zgrid-bench-worker.c src/cmd/zgrid-bench-worker.h
