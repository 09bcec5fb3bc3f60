#  SPDX-License-Identifier: MPL-2.0
#  The programs of doc/discovery.md, which tests/system/check_registry.py runs.
check_PROGRAMS += examples/registry/broker examples/registry/worker

examples_registry_broker_CPPFLAGS = $(USER_CPPFLAGS) $(CZMQ_CFLAGS) $(ZMQ_CFLAGS)
examples_registry_broker_SOURCES = examples/registry/broker.c
examples_registry_broker_LDADD = libzgrid-client.la $(CZMQ_LIBS) $(ZMQ_LIBS)

examples_registry_worker_CPPFLAGS = $(USER_CPPFLAGS) $(CZMQ_CFLAGS) $(ZMQ_CFLAGS)
examples_registry_worker_SOURCES = examples/registry/worker.c
examples_registry_worker_LDADD = libzgrid-client.la $(CZMQ_LIBS) $(ZMQ_LIBS)

EXTRA_DIST += examples/registry/client.py examples/registry/worker.py examples/registry/worker.mjs \
    examples/registry/Worker.java examples/registry/go/worker.go examples/registry/go/go.mod \
    examples/registry/go/go.sum
