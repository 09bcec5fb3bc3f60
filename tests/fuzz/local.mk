#  SPDX-License-Identifier: MPL-2.0
#  Each target X: fuzz_X.c, corpus/X/ with files whose names say why, and a block as below.
#    make check                          replays every corpus, in every configuration
#    make fuzz TARGET=wire SECONDS=60    needs ./configure --enable-fuzzers CC=clang
#    make fuzzers                        builds every target, and needs the same
FUZZ_TARGETS = wire
FUZZ_REPLAY = tests/fuzz/replay.c tests/fuzz/fuzz.h
FUZZ_CPPFLAGS = $(UNIT_CPPFLAGS)
FUZZ_LIBS = libzgrid-core.la

check_PROGRAMS += tests/fuzz/replay_wire
tests_fuzz_replay_wire_SOURCES = tests/fuzz/fuzz_wire.c $(FUZZ_REPLAY)
tests_fuzz_replay_wire_CPPFLAGS = $(FUZZ_CPPFLAGS)
tests_fuzz_replay_wire_LDADD = $(FUZZ_LIBS)
if FUZZERS
noinst_PROGRAMS += tests/fuzz/fuzz_wire
tests_fuzz_fuzz_wire_SOURCES = tests/fuzz/fuzz_wire.c
tests_fuzz_fuzz_wire_CPPFLAGS = $(FUZZ_CPPFLAGS)
tests_fuzz_fuzz_wire_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
tests_fuzz_fuzz_wire_LDADD = $(FUZZ_LIBS)
endif

FUZZ_TARGETS += settings
check_PROGRAMS += tests/fuzz/replay_settings
tests_fuzz_replay_settings_SOURCES = tests/fuzz/fuzz_settings.c $(FUZZ_REPLAY)
tests_fuzz_replay_settings_CPPFLAGS = $(ACTOR_CPPFLAGS)
tests_fuzz_replay_settings_LDADD = libzgrid-inner.la
if FUZZERS
noinst_PROGRAMS += tests/fuzz/fuzz_settings
tests_fuzz_fuzz_settings_SOURCES = tests/fuzz/fuzz_settings.c
tests_fuzz_fuzz_settings_CPPFLAGS = $(ACTOR_CPPFLAGS)
tests_fuzz_fuzz_settings_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
tests_fuzz_fuzz_settings_LDADD = libzgrid-inner.la
endif

FUZZ_TARGETS += store
check_PROGRAMS += tests/fuzz/replay_store
tests_fuzz_replay_store_SOURCES = tests/fuzz/fuzz_store.c $(MODEL) $(FUZZ_REPLAY)
tests_fuzz_replay_store_CPPFLAGS = $(FUZZ_CPPFLAGS)
tests_fuzz_replay_store_LDADD = $(FUZZ_LIBS) -lm
if FUZZERS
noinst_PROGRAMS += tests/fuzz/fuzz_store
tests_fuzz_fuzz_store_SOURCES = tests/fuzz/fuzz_store.c $(MODEL)
tests_fuzz_fuzz_store_CPPFLAGS = $(FUZZ_CPPFLAGS)
tests_fuzz_fuzz_store_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
tests_fuzz_fuzz_store_LDADD = $(FUZZ_LIBS) -lm
endif

FUZZ_TARGETS += zmtp
check_PROGRAMS += tests/fuzz/replay_zmtp
tests_fuzz_replay_zmtp_SOURCES = tests/fuzz/fuzz_zmtp.c $(FUZZ_REPLAY)
tests_fuzz_replay_zmtp_CPPFLAGS = $(FUZZ_CPPFLAGS)
tests_fuzz_replay_zmtp_LDADD = $(FUZZ_LIBS)
if FUZZERS
noinst_PROGRAMS += tests/fuzz/fuzz_zmtp
tests_fuzz_fuzz_zmtp_SOURCES = tests/fuzz/fuzz_zmtp.c
tests_fuzz_fuzz_zmtp_CPPFLAGS = $(FUZZ_CPPFLAGS)
tests_fuzz_fuzz_zmtp_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
tests_fuzz_fuzz_zmtp_LDADD = $(FUZZ_LIBS)
endif

FUZZ_TARGETS += curve
check_PROGRAMS += tests/fuzz/replay_curve
tests_fuzz_replay_curve_SOURCES = tests/fuzz/fuzz_curve.c $(FUZZ_REPLAY)
tests_fuzz_replay_curve_CPPFLAGS = $(FUZZ_CPPFLAGS)
tests_fuzz_replay_curve_LDADD = $(FUZZ_LIBS)
if FUZZERS
noinst_PROGRAMS += tests/fuzz/fuzz_curve
tests_fuzz_fuzz_curve_SOURCES = tests/fuzz/fuzz_curve.c
tests_fuzz_fuzz_curve_CPPFLAGS = $(FUZZ_CPPFLAGS)
tests_fuzz_fuzz_curve_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
tests_fuzz_fuzz_curve_LDADD = $(FUZZ_LIBS)
endif

FUZZ_TARGETS += view
check_PROGRAMS += tests/fuzz/replay_view
tests_fuzz_replay_view_SOURCES = tests/fuzz/fuzz_view.c $(FUZZ_REPLAY)
tests_fuzz_replay_view_CPPFLAGS = $(FUZZ_CPPFLAGS)
tests_fuzz_replay_view_LDADD = $(FUZZ_LIBS) -lm
if FUZZERS
noinst_PROGRAMS += tests/fuzz/fuzz_view
tests_fuzz_fuzz_view_SOURCES = tests/fuzz/fuzz_view.c
tests_fuzz_fuzz_view_CPPFLAGS = $(FUZZ_CPPFLAGS)
tests_fuzz_fuzz_view_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
tests_fuzz_fuzz_view_LDADD = $(FUZZ_LIBS) -lm
endif

FUZZ_TARGETS += pubsub
check_PROGRAMS += tests/fuzz/replay_pubsub
tests_fuzz_replay_pubsub_SOURCES = tests/fuzz/fuzz_pubsub.c $(FUZZ_REPLAY)
tests_fuzz_replay_pubsub_CPPFLAGS = $(FUZZ_CPPFLAGS)
tests_fuzz_replay_pubsub_LDADD = $(FUZZ_LIBS)
if FUZZERS
noinst_PROGRAMS += tests/fuzz/fuzz_pubsub
tests_fuzz_fuzz_pubsub_SOURCES = tests/fuzz/fuzz_pubsub.c
tests_fuzz_fuzz_pubsub_CPPFLAGS = $(FUZZ_CPPFLAGS)
tests_fuzz_fuzz_pubsub_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
tests_fuzz_fuzz_pubsub_LDADD = $(FUZZ_LIBS)
endif

FUZZ_TARGETS += batch
check_PROGRAMS += tests/fuzz/replay_batch
tests_fuzz_replay_batch_SOURCES = tests/fuzz/fuzz_batch.c $(FUZZ_REPLAY)
tests_fuzz_replay_batch_CPPFLAGS = $(FUZZ_CPPFLAGS)
tests_fuzz_replay_batch_LDADD = $(FUZZ_LIBS)
if FUZZERS
noinst_PROGRAMS += tests/fuzz/fuzz_batch
tests_fuzz_fuzz_batch_SOURCES = tests/fuzz/fuzz_batch.c
tests_fuzz_fuzz_batch_CPPFLAGS = $(FUZZ_CPPFLAGS)
tests_fuzz_fuzz_batch_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
tests_fuzz_fuzz_batch_LDADD = $(FUZZ_LIBS)
endif

FUZZ_TARGETS += resp
check_PROGRAMS += tests/fuzz/replay_resp
tests_fuzz_replay_resp_SOURCES = tests/fuzz/fuzz_resp.c $(FUZZ_REPLAY)
tests_fuzz_replay_resp_CPPFLAGS = $(FUZZ_CPPFLAGS)
tests_fuzz_replay_resp_LDADD = $(FUZZ_LIBS)
if FUZZERS
noinst_PROGRAMS += tests/fuzz/fuzz_resp
tests_fuzz_fuzz_resp_SOURCES = tests/fuzz/fuzz_resp.c
tests_fuzz_fuzz_resp_CPPFLAGS = $(FUZZ_CPPFLAGS)
tests_fuzz_fuzz_resp_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
tests_fuzz_fuzz_resp_LDADD = $(FUZZ_LIBS)
endif

FUZZ_TARGETS += http
check_PROGRAMS += tests/fuzz/replay_http
tests_fuzz_replay_http_SOURCES = tests/fuzz/fuzz_http.c $(FUZZ_REPLAY)
tests_fuzz_replay_http_CPPFLAGS = $(FUZZ_CPPFLAGS)
tests_fuzz_replay_http_LDADD = $(FUZZ_LIBS)
if FUZZERS
noinst_PROGRAMS += tests/fuzz/fuzz_http
tests_fuzz_fuzz_http_SOURCES = tests/fuzz/fuzz_http.c
tests_fuzz_fuzz_http_CPPFLAGS = $(FUZZ_CPPFLAGS)
tests_fuzz_fuzz_http_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
tests_fuzz_fuzz_http_LDADD = $(FUZZ_LIBS)
endif

FUZZ_TARGETS += journal
check_PROGRAMS += tests/fuzz/replay_journal
tests_fuzz_replay_journal_SOURCES = tests/fuzz/fuzz_journal.c $(INSPECT) $(FUZZ_REPLAY)
tests_fuzz_replay_journal_CPPFLAGS = $(FUZZ_CPPFLAGS)
tests_fuzz_replay_journal_LDADD = $(FUZZ_LIBS)
if FUZZERS
noinst_PROGRAMS += tests/fuzz/fuzz_journal
tests_fuzz_fuzz_journal_SOURCES = tests/fuzz/fuzz_journal.c $(INSPECT)
tests_fuzz_fuzz_journal_CPPFLAGS = $(FUZZ_CPPFLAGS)
tests_fuzz_fuzz_journal_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
tests_fuzz_fuzz_journal_LDADD = $(FUZZ_LIBS)
endif

FUZZ_TARGETS += lua
check_PROGRAMS += tests/fuzz/replay_lua
tests_fuzz_replay_lua_SOURCES = tests/fuzz/fuzz_lua.c $(FUZZ_REPLAY)
tests_fuzz_replay_lua_CPPFLAGS = $(ACTOR_CPPFLAGS)
tests_fuzz_replay_lua_LDADD = libzgrid-inner.la $(LUA_LIBS)
if FUZZERS
noinst_PROGRAMS += tests/fuzz/fuzz_lua
tests_fuzz_fuzz_lua_SOURCES = tests/fuzz/fuzz_lua.c
tests_fuzz_fuzz_lua_CPPFLAGS = $(ACTOR_CPPFLAGS)
tests_fuzz_fuzz_lua_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
tests_fuzz_fuzz_lua_LDADD = libzgrid-inner.la $(LUA_LIBS)
endif

FUZZ_TARGETS += users
check_PROGRAMS += tests/fuzz/replay_users
tests_fuzz_replay_users_SOURCES = tests/fuzz/fuzz_users.c $(FUZZ_REPLAY)
tests_fuzz_replay_users_CPPFLAGS = $(FUZZ_CPPFLAGS)
tests_fuzz_replay_users_LDADD = $(FUZZ_LIBS)
if FUZZERS
noinst_PROGRAMS += tests/fuzz/fuzz_users
tests_fuzz_fuzz_users_SOURCES = tests/fuzz/fuzz_users.c
tests_fuzz_fuzz_users_CPPFLAGS = $(FUZZ_CPPFLAGS)
tests_fuzz_fuzz_users_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
tests_fuzz_fuzz_users_LDADD = $(FUZZ_LIBS)
endif

FUZZ_TARGETS += slices
check_PROGRAMS += tests/fuzz/replay_slices
tests_fuzz_replay_slices_SOURCES = tests/fuzz/fuzz_slices.c $(FUZZ_REPLAY)
tests_fuzz_replay_slices_CPPFLAGS = $(FUZZ_CPPFLAGS)
tests_fuzz_replay_slices_LDADD = $(FUZZ_LIBS)
if FUZZERS
noinst_PROGRAMS += tests/fuzz/fuzz_slices
tests_fuzz_fuzz_slices_SOURCES = tests/fuzz/fuzz_slices.c
tests_fuzz_fuzz_slices_CPPFLAGS = $(FUZZ_CPPFLAGS)
tests_fuzz_fuzz_slices_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
tests_fuzz_fuzz_slices_LDADD = $(FUZZ_LIBS)
endif

FUZZ_TARGETS += address
check_PROGRAMS += tests/fuzz/replay_address
tests_fuzz_replay_address_SOURCES = tests/fuzz/fuzz_address.c $(FUZZ_REPLAY)
tests_fuzz_replay_address_CPPFLAGS = $(FUZZ_CPPFLAGS)
tests_fuzz_replay_address_LDADD = $(FUZZ_LIBS)
if FUZZERS
noinst_PROGRAMS += tests/fuzz/fuzz_address
tests_fuzz_fuzz_address_SOURCES = tests/fuzz/fuzz_address.c
tests_fuzz_fuzz_address_CPPFLAGS = $(FUZZ_CPPFLAGS)
tests_fuzz_fuzz_address_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
tests_fuzz_fuzz_address_LDADD = $(FUZZ_LIBS)
endif

#  The remaining targets share this code. It includes the parsers of `zgrid load`, which are in no library.
EXTRA_LIBRARIES = tests/fuzz/libshared.a
CLEANFILES += tests/fuzz/libshared.a
FUZZ_SHARED_CPPFLAGS = $(FUZZ_CPPFLAGS) -I$(top_srcdir)/src $(JANSSON_CFLAGS)
FUZZ_SHARED_LIBS = tests/fuzz/libshared.a libzgrid-transfer.la $(FUZZ_LIBS) $(JANSSON_LIBS) -lm
tests_fuzz_libshared_a_CPPFLAGS = $(FUZZ_SHARED_CPPFLAGS)
tests_fuzz_libshared_a_SOURCES = $(INSPECT) tests/lib/rig.c tests/lib/rig.h \
    tests/fuzz/copied_entry.c tests/fuzz/copied_entry.h tests/fuzz/members.c tests/fuzz/members.h \
    tests/fuzz/scenario.c tests/fuzz/scenario.h tests/fuzz/scenario_mutate.c \
    tests/fuzz/tamper.c tests/fuzz/tamper.h tests/fuzz/workload.c tests/fuzz/workload.h \
    src/cmd/transfer/input_csv.c src/cmd/transfer/input_elements.c src/cmd/transfer/input_entry.c \
    src/cmd/transfer/input_json.c src/cmd/transfer/input_tsv.c \
    src/cmd/zgrid/command_line/input_lines.c

FUZZ_TARGETS += csv
check_PROGRAMS += tests/fuzz/replay_csv
tests_fuzz_replay_csv_SOURCES = tests/fuzz/fuzz_csv.c $(FUZZ_REPLAY)
tests_fuzz_replay_csv_CPPFLAGS = $(FUZZ_SHARED_CPPFLAGS)
tests_fuzz_replay_csv_LDADD = $(FUZZ_SHARED_LIBS)
if FUZZERS
noinst_PROGRAMS += tests/fuzz/fuzz_csv
tests_fuzz_fuzz_csv_SOURCES = tests/fuzz/fuzz_csv.c
tests_fuzz_fuzz_csv_CPPFLAGS = $(FUZZ_SHARED_CPPFLAGS)
tests_fuzz_fuzz_csv_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
tests_fuzz_fuzz_csv_LDADD = $(FUZZ_SHARED_LIBS)
endif

FUZZ_TARGETS += lines
check_PROGRAMS += tests/fuzz/replay_lines
tests_fuzz_replay_lines_SOURCES = tests/fuzz/fuzz_lines.c $(FUZZ_REPLAY)
tests_fuzz_replay_lines_CPPFLAGS = $(FUZZ_SHARED_CPPFLAGS)
tests_fuzz_replay_lines_LDADD = $(FUZZ_SHARED_LIBS)
if FUZZERS
noinst_PROGRAMS += tests/fuzz/fuzz_lines
tests_fuzz_fuzz_lines_SOURCES = tests/fuzz/fuzz_lines.c
tests_fuzz_fuzz_lines_CPPFLAGS = $(FUZZ_SHARED_CPPFLAGS)
tests_fuzz_fuzz_lines_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
tests_fuzz_fuzz_lines_LDADD = $(FUZZ_SHARED_LIBS)
endif

FUZZ_TARGETS += import
check_PROGRAMS += tests/fuzz/replay_import
tests_fuzz_replay_import_SOURCES = tests/fuzz/fuzz_import.c $(FUZZ_REPLAY)
tests_fuzz_replay_import_CPPFLAGS = $(FUZZ_SHARED_CPPFLAGS)
tests_fuzz_replay_import_LDADD = $(FUZZ_SHARED_LIBS)
if FUZZERS
noinst_PROGRAMS += tests/fuzz/fuzz_import
tests_fuzz_fuzz_import_SOURCES = tests/fuzz/fuzz_import.c
tests_fuzz_fuzz_import_CPPFLAGS = $(FUZZ_SHARED_CPPFLAGS)
tests_fuzz_fuzz_import_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
tests_fuzz_fuzz_import_LDADD = $(FUZZ_SHARED_LIBS)
endif

FUZZ_TARGETS += backup
check_PROGRAMS += tests/fuzz/replay_backup
tests_fuzz_replay_backup_SOURCES = tests/fuzz/fuzz_backup.c $(FUZZ_REPLAY)
tests_fuzz_replay_backup_CPPFLAGS = $(FUZZ_SHARED_CPPFLAGS)
tests_fuzz_replay_backup_LDADD = $(FUZZ_SHARED_LIBS)
if FUZZERS
noinst_PROGRAMS += tests/fuzz/fuzz_backup
tests_fuzz_fuzz_backup_SOURCES = tests/fuzz/fuzz_backup.c
tests_fuzz_fuzz_backup_CPPFLAGS = $(FUZZ_SHARED_CPPFLAGS)
tests_fuzz_fuzz_backup_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
tests_fuzz_fuzz_backup_LDADD = $(FUZZ_SHARED_LIBS)
endif

FUZZ_TARGETS += control
check_PROGRAMS += tests/fuzz/replay_control
tests_fuzz_replay_control_SOURCES = tests/fuzz/fuzz_control.c $(FUZZ_REPLAY)
tests_fuzz_replay_control_CPPFLAGS = $(FUZZ_SHARED_CPPFLAGS)
tests_fuzz_replay_control_LDADD = $(FUZZ_SHARED_LIBS)
if FUZZERS
noinst_PROGRAMS += tests/fuzz/fuzz_control
tests_fuzz_fuzz_control_SOURCES = tests/fuzz/fuzz_control.c
tests_fuzz_fuzz_control_CPPFLAGS = $(FUZZ_SHARED_CPPFLAGS)
tests_fuzz_fuzz_control_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
tests_fuzz_fuzz_control_LDADD = $(FUZZ_SHARED_LIBS)
endif

FUZZ_TARGETS += replication
check_PROGRAMS += tests/fuzz/replay_replication
tests_fuzz_replay_replication_SOURCES = tests/fuzz/fuzz_replication.c $(FUZZ_REPLAY)
tests_fuzz_replay_replication_CPPFLAGS = $(FUZZ_SHARED_CPPFLAGS)
tests_fuzz_replay_replication_LDADD = $(FUZZ_SHARED_LIBS)
if FUZZERS
noinst_PROGRAMS += tests/fuzz/fuzz_replication
tests_fuzz_fuzz_replication_SOURCES = tests/fuzz/fuzz_replication.c
tests_fuzz_fuzz_replication_CPPFLAGS = $(FUZZ_SHARED_CPPFLAGS)
tests_fuzz_fuzz_replication_LDFLAGS = $(AM_LDFLAGS) -fsanitize=fuzzer
tests_fuzz_fuzz_replication_LDADD = $(FUZZ_SHARED_LIBS)
endif

dist_check_SCRIPTS += tests/fuzz/replay.sh
TESTS += tests/fuzz/replay.sh
EXTRA_DIST += tests/fuzz/corpus

fuzzers: $(FUZZ_TARGETS:%=tests/fuzz/fuzz_%$(EXEEXT))

#  New inputs accumulate in fuzz/X/ in the build directory, so each run continues the search of the last one.
#  The time limit for one input is generous, because `control` and `replication` run a whole cluster.
SECONDS = 60
fuzz:
	@test -n "$(TARGET)" || { echo "usage: make fuzz TARGET=wire SECONDS=60"; exit 2; }
	$(MAKE) $(AM_MAKEFLAGS) tests/fuzz/fuzz_$(TARGET)$(EXEEXT)
	@mkdir -p fuzz/$(TARGET)
	UBSAN_OPTIONS=print_stacktrace=1 ./tests/fuzz/fuzz_$(TARGET)$(EXEEXT) -max_total_time=$(SECONDS) -timeout=30 \
	    -rss_limit_mb=2048 -print_funcs=0 -print_final_stats=1 -artifact_prefix=fuzz/$(TARGET)- \
	    fuzz/$(TARGET) $(srcdir)/tests/fuzz/corpus/$(TARGET)
.PHONY: fuzz fuzzers
