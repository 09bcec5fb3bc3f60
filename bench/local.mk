#  SPDX-License-Identifier: MPL-2.0
#  Not built by make all: `make bench-programs`. `make bench PEERS=DIR` also measures the published figures.
EXTRA_PROGRAMS = bench-echo bench-fanout bench-followers bench-hiredis bench-hits bench-load bench-local bench-minimal \
    bench-misses bench-near bench-operations bench-scale bench-scan bench-small-tables bench-stream bench-watch
CLEANFILES += $(EXTRA_PROGRAMS)
bench_echo_CPPFLAGS = $(ZMQ_CFLAGS)
bench_echo_SOURCES = bench/echo.c
bench_echo_LDADD = $(ZMQ_LIBS)
bench_followers_CPPFLAGS = $(USER_CPPFLAGS) $(CZMQ_CFLAGS) $(ZMQ_CFLAGS)
bench_followers_SOURCES = bench/followers/actor.c
bench_followers_LDADD = libzgrid.la $(CZMQ_LIBS) $(ZMQ_LIBS)
bench_hiredis_SOURCES = bench/hiredis.c
bench_hiredis_LDADD = -lhiredis
#  From inside the core, as tests see it
bench_hits_CPPFLAGS = $(UNIT_CPPFLAGS)
bench_hits_SOURCES = bench/hits.c $(HITS) $(MODEL)
bench_hits_LDADD = libzgrid-core.la -lm
#  Speaks zgrid's protocol with the core's own codec
bench_load_CPPFLAGS = $(UNIT_CPPFLAGS)
bench_load_SOURCES = bench/load.c
bench_load_LDADD = libzgrid-core.la $(SODIUM_LIBS)
bench_local_CPPFLAGS = $(USER_CPPFLAGS)
bench_local_SOURCES = bench/local_read.c bench/uthash.c bench/baseline.h
bench_local_LDADD = libzgrid.la
bench_minimal_SOURCES = bench/minimal_server.c
bench_minimal_LDFLAGS = -pthread
bench_misses_SOURCES = bench/misses.c
bench_near_CPPFLAGS = $(USER_CPPFLAGS)
bench_near_SOURCES = bench/near_cache.c bench/uthash.c bench/baseline.h
bench_near_LDADD = libzgrid.la
bench_operations_CPPFLAGS = $(USER_CPPFLAGS)
bench_operations_SOURCES = bench/operations.c
bench_operations_LDADD = libzgrid.la
bench_operations_LDFLAGS = -pthread
bench_fanout_CPPFLAGS = $(NODE_CPPFLAGS)
bench_fanout_SOURCES = bench/fanout.c
bench_fanout_LDADD = libzgrid-inner.la $(CZMQ_LIBS) $(ZMQ_LIBS)
bench_fanout_LDFLAGS = -pthread
#  From inside the library: two rebalancers
bench_stream_CPPFLAGS = $(NODE_CPPFLAGS)
bench_stream_SOURCES = bench/stream.c
bench_stream_LDADD = libzgrid-inner.la $(CZMQ_LIBS) $(ZMQ_LIBS)
#  The cluster simulator; scale.c explains the wrapped functions
bench_scale_CPPFLAGS = $(SIM_CPPFLAGS)
bench_scale_SOURCES = bench/scale.c tests/sim/sim_chance.c tests/sim/sim_large.c tests/sim/sim_kernel.c
bench_scale_LDADD = libzgrid-core.la -lm
bench_scale_LDFLAGS = -Wl,--wrap=edition_of -Wl,--wrap=deltas_edition
bench_scan_CPPFLAGS = $(USER_CPPFLAGS)
bench_scan_SOURCES = bench/scan.c
bench_scan_LDADD = libzgrid.la
bench_small_tables_CPPFLAGS = $(CORE_CPPFLAGS) $(JANSSON_CFLAGS)
bench_small_tables_SOURCES = bench/small_tables.c
bench_small_tables_LDADD = libzgrid-core.la $(SODIUM_LIBS) $(JANSSON_LIBS)
bench_watch_CPPFLAGS = $(UNIT_CPPFLAGS) $(ZMQ_CFLAGS)
bench_watch_SOURCES = bench/watch.c
bench_watch_LDADD = libzgrid-core.la $(SODIUM_LIBS) $(ZMQ_LIBS)
EXTRA_DIST += bench/README.md bench/run bench/clients.py bench/clients.mjs bench/Clients.java bench/go/go.mod bench/go/go.sum \
    bench/go/main.go bench/stalls bench/large-commands bench/copying bench/failover bench/queue-kills bench/sentinel \
    bench/transactions bench/native-queue bench/moves bench/disks bench/pause bench/restart bench/rolling-restart bench/scripts bench/tls bench/verify bench/endurance \
    bench/harness/__init__.py bench/harness/bad_input.py bench/harness/bench.py bench/harness/c_client.py \
    bench/harness/copies.py bench/harness/cpu.py bench/harness/deployments.py bench/harness/document.py \
    bench/harness/members.py \
    bench/harness/embedded.py bench/harness/expiry.py bench/harness/fanout.py bench/harness/gateway.py \
    bench/harness/admission.py \
    bench/harness/imports.py bench/harness/datatypes.py bench/harness/bullmq.py bench/bullmq.js \
    bench/harness/failover.py bench/harness/pipelines.py bench/harness/several_keys.py \
    bench/harness/lines.py bench/harness/load.py bench/harness/machine.py bench/harness/memory.py \
    bench/harness/monitoring.py bench/harness/processes.py bench/harness/rounds.py bench/harness/rows.py \
    bench/harness/scale.py bench/harness/servers.py bench/harness/single.py bench/harness/storage.py \
    bench/harness/watch.py bench/harness/instructions.py bench/harness/round_trips.py bench/callgrind_hooks.c \
    bench/harness/syncs.py bench/slow_sync.c \
    bench/round-trips bench/confirmed-reads bench/strict-order \
    bench/blocked-workers bench/harness/registry.py bench/registry/go.mod bench/registry/go.sum \
    bench/registry/main.go bench/registry/zgrid.go bench/registry/etcd.go bench/registry/etcd/main.go
EXTRA_DIST += bench/harness/followers.py $(addprefix bench/registry/followers/,etcd.go main.go workloads.go zgrid.go)
EXTRA_DIST += bench/harness/follower_clients.py $(addprefix bench/followers/,Followers.java followers.mjs followers.py)
EXTRA_DIST += bench/harness/limit.py bench/harness/store_clusters.py bench/harness/stores.py \
    $(addprefix bench/stores/,go.mod go.sum etcd.go goredis.go main.go measure.go nats.go olric.go rueidis.go valkey.go zgrid.go)
EXTRA_DIST += bench/publish bench/results.json $(addprefix bench/harness/,client_libraries.py pages.py published.py sustained.py)

bench-programs: $(EXTRA_PROGRAMS)
bench: all
	$(MAKE) bench-programs
	$(top_srcdir)/bench/publish --build $(abs_builddir) $(addprefix --peers ,$(PEERS))
.PHONY: bench bench-programs
