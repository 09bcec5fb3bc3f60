#  SPDX-License-Identifier: MPL-2.0
#  Helpers that only the actor tests use
tests_lib_libactors_a_SOURCES += tests/actor/beacons.c tests/actor/beacons.h \
    tests/actor/carrier.c tests/actor/carrier.h \
    tests/actor/one_client.c tests/actor/one_client.h \
    tests/actor/pubsubs.c tests/actor/pubsubs.h \
    tests/actor/stage.c tests/actor/stage.h \
    tests/actor/talk.c tests/actor/talk.h

LIBRARY_TESTS += tests/actor/check_actor
LIBRARY_TESTS += tests/actor/check_beacon
LIBRARY_TESTS += tests/actor/check_borrow
LIBRARY_TESTS += tests/actor/check_client_calls
LIBRARY_TESTS += tests/actor/check_client_failover
LIBRARY_TESTS += tests/actor/check_client_faults
LIBRARY_TESTS += tests/actor/check_client_futures
LIBRARY_TESTS += tests/actor/check_client_keys
LIBRARY_TESTS += tests/actor/check_client_locks
LIBRARY_TESTS += tests/actor/check_client_many
LIBRARY_TESTS += tests/actor/check_client_scouts
LIBRARY_TESTS += tests/actor/check_client_sessions
LIBRARY_TESTS += tests/actor/check_curve_sockets
LIBRARY_TESTS += tests/actor/check_czmq_api
LIBRARY_TESTS += tests/actor/check_gateway
LIBRARY_TESTS += tests/actor/check_journal_link
LIBRARY_TESTS += tests/actor/check_links
LIBRARY_TESTS += tests/actor/check_local_socket
LIBRARY_TESTS += tests/actor/check_lua
LIBRARY_TESTS += tests/actor/check_near_cache
LIBRARY_TESTS += tests/actor/check_near_cluster
LIBRARY_TESTS += tests/actor/check_node
LIBRARY_TESTS += tests/actor/check_node_cluster
LIBRARY_TESTS += tests/actor/check_owner_connections
LIBRARY_TESTS += tests/actor/check_poller
LIBRARY_TESTS += tests/actor/check_pubsub_actor
LIBRARY_TESTS += tests/actor/check_rebalancer
LIBRARY_TESTS += tests/actor/check_regex
LIBRARY_TESTS += tests/actor/check_resolver
LIBRARY_TESTS += tests/actor/check_router
LIBRARY_TESTS += tests/actor/check_router_pubsub
LIBRARY_TESTS += tests/actor/check_routers
LIBRARY_TESTS += tests/actor/check_sealed_ports
LIBRARY_TESTS += tests/actor/check_storage_actor
LIBRARY_TESTS += tests/actor/check_topic
LIBRARY_TESTS += tests/actor/check_tracking
LIBRARY_TESTS += tests/actor/check_zmtp_server
