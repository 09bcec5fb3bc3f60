#  SPDX-License-Identifier: MPL-2.0
#  Clients of Redis at the gateway; skipped where there is no redis-server, or not that client
EXTRA_DIST += tests/redis/servers.py tests/redis/transcript.py tests/redis/wire.py tests/redis/redis_py_script.py \
    tests/redis/scripts.py tests/redis/node/package.json tests/redis/node/package-lock.json \
    tests/redis/node/install.sh tests/redis/node/script.js tests/redis/node/ioredis_script.js tests/redis/node/sums_script.js \
    tests/redis/node/node_redis_script.js tests/redis/go/go.mod \
    tests/redis/go/go.sum tests/redis/go/main.go tests/redis/go/load.go tests/redis/go/sums.go tests/redis/lines \
    tests/redis/recipes/install.sh tests/redis/recipes/commands.txt tests/redis/recipes/recipes.py \
    tests/redis/recipes/node/package.json \
    tests/redis/recipes/node/package-lock.json tests/redis/recipes/node/recipes.js tests/redis/recipes/go/go.mod \
    tests/redis/recipes/go/go.sum tests/redis/recipes/go/recipes.go \
    tests/redis/recipes/olric/go.mod tests/redis/recipes/olric/go.sum tests/redis/recipes/olric/main.go tests/redis/recipes/java/pom.xml \
    tests/redis/recipes/java/Recipes.java tests/redis/recipes/rust/Cargo.toml tests/redis/recipes/rust/Cargo.lock \
    tests/redis/recipes/rust/src/main.rs tests/redis/recipes/rust/src/asynchronous.rs
REDIS_TESTS = tests/redis/check_redis_lines.py tests/redis/check_redis_clients.py tests/redis/check_redis_hiredis.py \
    tests/redis/check_redis_ioredis.py tests/redis/check_redis_node_redis.py tests/redis/check_redis_go.py \
    tests/redis/check_redis_load.py tests/redis/check_redis_olric.py tests/redis/check_redis_recipes.py \
    tests/redis/check_redis_caches.py tests/redis/check_redis_events.py tests/redis/check_redis_scan.py \
    tests/redis/check_redis_sums.py tests/redis/check_redis_transactions.py
REDIS_TESTS += tests/redis/check_redis_asynq.py
REDIS_TESTS += tests/redis/check_redis_slow.py
REDIS_TESTS += tests/redis/check_redis_plaintext.py tests/redis/check_redis_volatile.py
EXTRA_DIST += tests/redis/recipes/asynq/go.mod tests/redis/recipes/asynq/go.sum tests/redis/recipes/asynq/main.go
REDIS_TESTS += tests/redis/check_redis_migration.py
REDIS_TESTS += tests/redis/check_redis_import.py tests/redis/check_redis_mirror.py \
    tests/redis/check_redis_mirror_changes.py tests/redis/check_redis_mirror_standby.py
EXTRA_DIST += tests/redis/imports.py tests/redis/mirrors.py
EXTRA_DIST += tests/redis/installers.sh
EXTRA_DIST += tests/redis/queues/node/package.json tests/redis/queues/node/package-lock.json \
    tests/redis/job_queues.py tests/redis/job_kills.py tests/redis/queues/install.sh tests/redis/queues/common.py \
    tests/redis/queues/celery_app.py tests/redis/queues/channels_app.py tests/redis/queues/dramatiq_app.py \
    tests/redis/queues/huey_app.py tests/redis/queues/limiter_app.py tests/redis/queues/native_app.py \
    tests/redis/queues/rq_app.py tests/redis/queues/bullmq_app.js tests/redis/queues/sidekiq_app.rb
REDIS_TESTS += tests/redis/check_redis_queues.py tests/redis/check_redis_queue_kills.py
REDIS_TESTS += tests/redis/check_redis_sentinel_apps.py tests/redis/check_redis_one_partition.py
EXTRA_DIST += tests/redis/sentinel_apps.py tests/redis/sentinel_sites.py tests/redis/sentinel tests/system/latency.py
REDIS_TESTS += tests/redis/check_redis_isolation.py
REDIS_TESTS += tests/redis/check_redis_order.py
REDIS_TESTS += tests/redis/check_redis_discovery.py
REDIS_TESTS += tests/redis/check_redis_groups.py tests/redis/check_redis_stream_kills.py
EXTRA_DIST += tests/redis/random_groups.py tests/redis/queues/faststream_app.py
REDIS_TESTS += tests/redis/check_redis_routers.py
REDIS_TESTS += tests/redis/check_redis_message_order.py
REDIS_TESTS += tests/redis/check_redis_working_memory.py
REDIS_TESTS += tests/redis/check_redis_bits.py tests/redis/check_redis_bit_failures.py
REDIS_TESTS += tests/redis/check_redis_routes.py tests/redis/check_redis_script_pipelines.py
REDIS_TESTS += tests/redis/check_redis_ttl_routes.py tests/redis/check_redis_time.py tests/redis/check_redis_oversize.py
EXTRA_DIST += tests/redis/routes.py
REDIS_TESTS += tests/redis/check_redis_batches.py
REDIS_TESTS += tests/redis/check_redis_confirm.py tests/redis/check_redis_wrong_clock.py
REDIS_TESTS += tests/redis/check_redis_tls.py tests/redis/check_redis_pools.py
REDIS_TESTS += tests/redis/check_redis_long_waits.py
REDIS_TESTS += tests/redis/check_redis_blocking.py tests/redis/check_redis_delivery.py tests/redis/check_redis_outage.py
REDIS_TESTS += tests/redis/check_redis_waiters.py
REDIS_TESTS += tests/redis/check_redis_celery_results.py tests/redis/check_redis_backlog.py
REDIS_TESTS += tests/redis/check_redis_sorting.py
REDIS_TESTS += tests/redis/check_redis_newer_forms.py tests/redis/check_redis_single_mode.py
REDIS_TESTS += tests/redis/check_redis_collections.py
REDIS_TESTS += tests/redis/check_redis_in_place.py tests/redis/check_redis_full_queue.py
REDIS_TESTS += tests/redis/check_redis_rolling_restart.py
REDIS_TESTS += tests/redis/check_redis_sentinel_failover.py
REDIS_TESTS += tests/redis/check_redis_sentinel_subscribers.py
EXTRA_DIST += tests/redis/rolling.py
REDIS_TESTS += tests/redis/check_redis_sentinel_judge.py tests/redis/check_redis_sentinel_mode.py \
    tests/redis/check_redis_sentinel_growth.py tests/redis/check_redis_sentinel_operation.py
EXTRA_DIST += tests/redis/sentinel_mode.py
#  Whole applications, which only `./runtests all` runs
APPLICATION_TESTS = tests/redis/check_redis_app_exporter.py tests/redis/check_redis_app_glide.py \
    tests/redis/check_redis_app_laravel.py tests/redis/check_redis_app_node_redis.py \
    tests/redis/check_redis_app_redisson.py tests/redis/check_redis_app_seaweedfs.py \
    tests/redis/check_redis_app_spring.py tests/redis/check_redis_app_symfony.py
APPLICATION_TESTS += tests/redis/check_redis_app_matrix.py
EXTRA_DIST += tests/redis/library_matrix.py tests/redis/matrix_sites.py tests/redis/matrix
REDIS_TESTS += $(APPLICATION_TESTS)
EXTRA_DIST += tests/redis/sentinel_applications.py tests/redis/applications
EXTRA_DIST += tests/redis/random_commands.py
EXTRA_DIST += tests/redis/go/tls.go tests/redis/node/tls_script.js
dist_check_SCRIPTS += $(REDIS_TESTS)
TESTS += $(REDIS_TESTS)

check_PROGRAMS += tests/redis/hiredis_script
tests_redis_hiredis_script_SOURCES = tests/redis/hiredis_script.c
tests_redis_hiredis_script_CPPFLAGS = $(HIREDIS_CFLAGS)
tests_redis_hiredis_script_LDADD = $(HIREDIS_LIBS)

check-redis: all
	$(MAKE) $(AM_MAKEFLAGS) check TESTS='$(REDIS_TESTS)'
#  From the registry of npm, by package-lock.json
redis-clients:
	$(SHELL) $(srcdir)/tests/redis/node/install.sh '$(abs_top_builddir)/redis-clients'
#  Current clients and frameworks, also those of Go, Java and Rust; and clients with other libraries of ZeroMQ
interop: all
	$(SHELL) $(srcdir)/tests/redis/recipes/install.sh '$(abs_top_builddir)/redis-recipes' all
	$(SHELL) $(srcdir)/tests/interop/zeromq/install.sh '$(abs_top_builddir)/zeromq-clients'
	$(MAKE) $(AM_MAKEFLAGS) check TESTS='tests/redis/check_redis_recipes.py tests/system/check_zeromq.py \
	    tests/redis/check_redis_asynq.py tests/redis/check_redis_import.py tests/redis/check_redis_queues.py'
redis-applications:
	$(SHELL) $(srcdir)/tests/redis/applications/install.sh '$(abs_top_builddir)/redis-applications'
clean-local:
	rm -rf '$(abs_top_builddir)/redis-applications' '$(abs_top_builddir)/java-classes'
	rm -rf '$(abs_top_builddir)/redis-recipes' '$(abs_top_builddir)/redis-clients' '$(abs_top_builddir)/redis-go' '$(abs_top_builddir)/zeromq-clients'
.PHONY: check-redis redis-clients redis-applications interop
