#  SPDX-License-Identifier: MPL-2.0
#  Examples see what users see: the public headers and the library. tests/system/check_example*.sh,
#  check_c_features.py and check_client_service.py run them.
EXAMPLES = examples/hello_embedded examples/pipeline examples/event_loop examples/lock \
    examples/bare_zsock examples/publisher examples/subscriber examples/czmq_cert examples/czmq_worker \
    examples/czmq_zloop examples/watch examples/transfer examples/election examples/get_or_load \
    examples/czmq_jobs examples/czmq_scores
check_PROGRAMS += $(EXAMPLES)

examples_hello_embedded_CPPFLAGS = $(USER_CPPFLAGS)
examples_hello_embedded_SOURCES = examples/hello_embedded.c
examples_hello_embedded_LDADD = libzgrid.la

examples_pipeline_CPPFLAGS = $(USER_CPPFLAGS)
examples_pipeline_SOURCES = examples/pipeline.c
examples_pipeline_LDADD = libzgrid-client.la

examples_event_loop_CPPFLAGS = $(USER_CPPFLAGS)
examples_event_loop_SOURCES = examples/event_loop.c
examples_event_loop_LDADD = libzgrid-client.la

examples_lock_CPPFLAGS = $(USER_CPPFLAGS)
examples_lock_SOURCES = examples/lock.c
examples_lock_LDADD = libzgrid-client.la

examples_watch_CPPFLAGS = $(USER_CPPFLAGS)
examples_watch_SOURCES = examples/watch.c
examples_watch_LDADD = libzgrid-client.la

examples_transfer_CPPFLAGS = $(USER_CPPFLAGS)
examples_transfer_SOURCES = examples/transfer.c
examples_transfer_LDADD = libzgrid-client.la

examples_election_CPPFLAGS = $(USER_CPPFLAGS)
examples_election_SOURCES = examples/election.c
examples_election_LDADD = libzgrid-client.la

examples_get_or_load_CPPFLAGS = $(USER_CPPFLAGS)
examples_get_or_load_SOURCES = examples/get_or_load.c
examples_get_or_load_LDADD = libzgrid-client.la

examples_czmq_cert_CPPFLAGS = $(USER_CPPFLAGS) $(CZMQ_CFLAGS) $(ZMQ_CFLAGS)
examples_czmq_cert_SOURCES = examples/czmq_cert.c
examples_czmq_cert_LDADD = libzgrid-client.la $(CZMQ_LIBS) $(ZMQ_LIBS)

examples_czmq_jobs_CPPFLAGS = $(USER_CPPFLAGS) $(CZMQ_CFLAGS) $(ZMQ_CFLAGS)
examples_czmq_jobs_SOURCES = examples/czmq_jobs.c
examples_czmq_jobs_LDADD = libzgrid-client.la $(CZMQ_LIBS) $(ZMQ_LIBS)

examples_czmq_scores_CPPFLAGS = $(USER_CPPFLAGS) $(CZMQ_CFLAGS) $(ZMQ_CFLAGS)
examples_czmq_scores_SOURCES = examples/czmq_scores.c
examples_czmq_scores_LDADD = libzgrid-client.la $(CZMQ_LIBS) $(ZMQ_LIBS)

examples_czmq_worker_CPPFLAGS = $(USER_CPPFLAGS) $(CZMQ_CFLAGS) $(ZMQ_CFLAGS)
examples_czmq_worker_SOURCES = examples/czmq_worker.c
examples_czmq_worker_LDADD = libzgrid.la $(CZMQ_LIBS) $(ZMQ_LIBS)

examples_czmq_zloop_CPPFLAGS = $(USER_CPPFLAGS) $(CZMQ_CFLAGS) $(ZMQ_CFLAGS)
examples_czmq_zloop_SOURCES = examples/czmq_zloop.c
examples_czmq_zloop_LDADD = libzgrid.la $(CZMQ_LIBS) $(ZMQ_LIBS)

examples_publisher_CPPFLAGS = $(USER_CPPFLAGS)
examples_publisher_SOURCES = examples/publisher.c
examples_publisher_LDADD = libzgrid-client.la

examples_subscriber_CPPFLAGS = $(USER_CPPFLAGS)
examples_subscriber_SOURCES = examples/subscriber.c
examples_subscriber_LDADD = libzgrid-client.la

#  No libzgrid: nothing but the protocol document
examples_bare_zsock_CPPFLAGS = $(CZMQ_CFLAGS) $(ZMQ_CFLAGS) $(MSGPACK_CFLAGS)
examples_bare_zsock_SOURCES = examples/bare_zsock.c examples/c/client.h
examples_bare_zsock_LDADD = $(CZMQ_LIBS) $(ZMQ_LIBS) $(MSGPACK_LIBS)

EXTRA_DIST += examples/python/client.py examples/python/subscriber.py examples/perl/client.pl \
    examples/ruby/client.rb examples/ruby/.rubocop.yml examples/cpp/client.cpp examples/cpp/.clang-format \
    examples/rust/client.rs examples/rust/Cargo.toml examples/rust/rustfmt.toml examples/c/.clang-format \
    tests/system/frequent_signals.c

include examples/registry/local.mk

#  The programs of doc/owned-tables.md, which tests/system/check_index.py runs
EXTRA_DIST += examples/index/client.py examples/index/router.py examples/index/worker.py

#  The main job of ./quickstart
include examples/quickstart/local.mk
