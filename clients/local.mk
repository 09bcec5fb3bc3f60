#  SPDX-License-Identifier: MPL-2.0
#  Clients for other languages. Each is a package of its own, built with the tools of its language
CLIENT_TESTS = tests/system/check_client_python.py tests/system/check_client_node.py \
    tests/system/check_client_java.py tests/system/check_client_go.py tests/system/check_client_caches.py \
    tests/system/check_client_installed.py tests/system/check_client_readmes.py \
    tests/system/check_client_features.py tests/system/check_client_sources.sh tests/system/check_client_outage.py \
    tests/system/check_native_waits.py tests/system/check_exactly_once.py tests/system/check_client_close.py
CLIENT_TESTS += tests/system/check_client_service.py tests/system/check_client_service_all.py tests/system/check_client_too_old.py
CLIENT_TESTS += tests/system/check_hot_transactions.py tests/system/check_client_tables.py
CLIENT_TESTS += tests/system/check_client_c_cases.py tests/system/check_client_registry.py
CLIENT_TESTS += tests/system/check_client_cut_off.py tests/system/check_client_background.py tests/system/check_c_background.py
EXTRA_DIST += tests/system/registrants.py tests/system/scripted_server.py clients/python/tests/registrant.py
dist_check_SCRIPTS += $(CLIENT_TESTS)
TESTS += $(CLIENT_TESTS)
PYTHON_CLIENT = __init__.py _caches.py _core.py _grid.py _locks.py _near.py _network.py _plans.py _safety.py _search.py \
    _settings.py _sockets.py _streams.py _topics.py _url.py _wire.py aio.py cachelib.py codecs.py django.py errors.py \
    flask.py py.typed _async.py _blocking.py _elections.py _loading.py _renewal.py _runtime.py _tasks.py _threads.py \
    _transactions.py _watches.py _queues.py _async_collections.py _blocking_collections.py _commands.py _ordering.py \
    _requests.py _sessions.py _async_transactions.py _attempts.py _blocking_transactions.py _buffered_writes.py _commits.py \
    _durations.py _fenced_calls.py _fences.py _forks.py _identity.py _leases.py _batches.py _losers.py \
    _background.py _kept.py _scheduler.py _tables.py _bulk.py _failures.py _turns.py \
    _contents.py _drafts.py _keeper.py _outbox.py _owned.py
EXTRA_DIST += clients/python/blocking/README.md $(wildcard $(srcdir)/clients/python/blocking/*.py.in)
PYTHON_CLIENT_TESTS = cachelib cases django features frameworks gevent history kept kill ordering server service settings \
    workers background tables
EXTRA_DIST += clients/cases.json clients/packages.sh clients/python/README.md clients/python/pyproject.toml \
    clients/python/tests/bank.py clients/python/tests/worker.py clients/python/tests/counting_worker.py \
    clients/python/tests/closer.py clients/python/tests/service.py \
    $(PYTHON_CLIENT:%=clients/python/zgrid/%) $(PYTHON_CLIENT_TESTS:%=clients/python/tests/check_%.py)
#  The modules for other systems. Their tests need those systems, so only the step `applications` runs them.
INTEGRATION_TESTS = tests/system/check_integration_salt.py tests/system/check_integration_tooz.py
dist_check_SCRIPTS += $(INTEGRATION_TESTS)
TESTS += $(INTEGRATION_TESTS)
EXTRA_DIST += clients/python/zgrid/salt/__init__.py clients/python/zgrid/salt/cache/__init__.py \
    clients/python/zgrid/salt/cache/zgrid_cache.py clients/python/zgrid/tooz.py tests/system/integration_site.py \
    tests/system/integrations/install.sh tests/system/integrations/salt_cases.py
NODE_CLIENT = README.md eslint.config.js index.cjs index.d.cts index.d.ts index.js keyv.cjs keyv.d.cts keyv.d.ts keyv.js \
    package.json lib/codecs.js lib/core.js lib/dial.js lib/errors.js lib/grid.js lib/keyv.js lib/msgpack.js lib/near.js \
    lib/package.json lib/resolver.js lib/safety.js lib/search.js lib/settings.js lib/sockets.js lib/topics.js lib/url.js \
    lib/wire.js test/cases.js test/history.js test/keyv.test.js test/kill.js test/server.js test/settings.js \
    test/types.ts lib/calls.js lib/elections.js lib/loading.js lib/locks.js lib/renewal.js lib/timing.js \
    lib/transactions.js lib/watch.js test/bank.js test/features.js lib/queues.js test/worker.js lib/sessions.js test/closer.js \
    lib/parking.js \
    lib/collections.js lib/options.js lib/ordering.js lib/runs.js test/ordering.js test/lifecycle.js test/quiet-watch.js \
    lib/attempt.js lib/claims.js lib/commits.js lib/fence.js lib/fenced.js lib/identity.js lib/jobs.js lib/leases.js \
    lib/probe.js lib/reads.js lib/request.js lib/transaction-collections.js test/harness.js test/identity.js test/jobs.js \
    test/service.js test/transactions.js lib/batches.js lib/losers.js \
    lib/background.js lib/builtins.js lib/contents.js lib/kept.js lib/table.js test/presence.js test/uploads.js \
    test/registrant.js lib/bulk.js lib/callbacks.js lib/channel.js lib/retry.js test/background.js \
    lib/keeper.js lib/owned.js lib/owner.js lib/pending.js lib/staged.js lib/views.js test/scripted.js test/tables.js
EXTRA_DIST += $(NODE_CLIENT:%=clients/node/%)
JAVA_CLIENT = AsyncMap Call Callbacks Change Claim ClusterName Codec CommitBatch Losers ConnectOptions Connection \
    ConnectionState ElectionOptions Feed Fence Grid GridCollection GridHash GridList GridLock GridMap GridQueue \
    GridSet GridSortedSet Holdings Job JobLease Json KeyOrder Leader LeaderObserver LeaderRecord Leadership \
    Link Load Loader Machine Message Near Operations Pack Pem PollingIterator Publishers QueueStats ReadTurn \
    Parking Renewal Request Resolver Runs Safety Scan Scored Sealed Search Session Settings Sockets StateFeed Status Step \
    Subscriber Subscription Take Transaction TransactionCollection TransactionHash TransactionList TransactionMap \
    TransactionOptions TransactionQueue TransactionSet TransactionSortedSet Url Versioned Views Watch WatchBuilder \
    Wire Workers WriteBuffer ZgridException FollowOptions FollowedTable Follower KeptEntry \
    Decoded FollowBuilder FollowedRows KeepOptions Keeper LocalViews OwnedTable RowBacklog RowKeeper TableChange \
    TableCommit TableCopy Trie TrieMap ValueKeeper \
    Background BulkCalls Cause Credentials Notifier Retries Scheduler Threads
JAVA_CLIENT_TESTS = Bank CasesTest Closer ConnectionChecks FeatureCases Features History JobChecks KeyOrderTest Kill \
    BackgroundChecks Lifecycle Registrant RegistryChecks Server Service TransactionChecks Worker \
    BulkChecks TableChecks TableCommands TableLogicChecks
EXTRA_DIST += clients/java/README.md clients/java/checkstyle.xml clients/java/pom.xml \
    $(JAVA_CLIENT:%=clients/java/src/main/java/zgrid/%.java) \
    $(JAVA_CLIENT_TESTS:%=clients/java/src/test/java/zgrid/%.java)
GO_CLIENT = README.md bank_test.go cases_test.go codec.go commit.go contracts_test.go core.go election.go errors.go \
    feature_cases_test.go features_test.go feed.go go.mod grid.go history_test.go kill_test.go lead.go loader.go lock.go \
    map.go msgpack.go near.go near_test.go options.go pause.go queue.go quick_linux.go quick_other.go race.go \
    renewal.go resolver.go retry.go routes.go safety.go search.go server_test.go settings.go socket_other.go \
    socket_unix.go sockets.go state.go subscriber.go timeout_linux.go timeout_other.go topics.go transaction.go url.go \
    watch.go wire.go worker_test.go \
    collection.go collection_test.go hash.go jobs_test.go list.go loader_test.go order.go parking.go set.go shutdown.go \
    order_test.go shutdown_test.go sorted_set.go watch_test.go quiet_watch_test.go sessions.go closer_test.go \
    cluster.go cluster_test.go fence.go claim.go tx_map.go tx_access.go tx_collection.go \
    tx_hash.go tx_list.go tx_set.go tx_sorted_set.go job.go job_renewal.go service_test.go transaction_test.go \
    job_renewal_test.go frozen_linux_test.go health.go keep.go keeper.go keep_test.go table.go follower.go \
    table_test.go registrant_test.go background.go background_test.go channel.go kept_value.go local_codec.go own.go \
    bulk.go bulk_test.go \
    own_test.go owned_rows.go owned_rows_test.go raw_value.go registrant_tables_test.go script_test.go table_commit.go \
    table_commit_test.go table_contents.go table_reply.go table_report.go table_view.go
EXTRA_DIST += $(GO_CLIENT:%=clients/go/%)
