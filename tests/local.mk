#  SPDX-License-Identifier: MPL-2.0
#  Unit tests see the core alone; the other kinds see the library.
UNIT_CPPFLAGS = -I$(top_srcdir)/tests $(CORE_CPPFLAGS) $(CHECK_CFLAGS)
UNIT_LIBS = tests/lib/libcore.a libzgrid-core.la $(CHECK_LIBS)
ACTOR_CPPFLAGS = -I$(top_srcdir)/tests $(NODE_CPPFLAGS) $(CHECK_CFLAGS)
#  The objects of the library, with their hidden symbols
ACTOR_LIBS = tests/lib/libactors.a tests/lib/libcore.a libzgrid-inner.la $(CHECK_LIBS)

#  What tests of the store share; fuzz targets and benchmarks need it as well, without libcheck
HITS = tests/lib/hits.c tests/lib/hits.h
INSPECT = tests/lib/inspect.c tests/lib/inspect.h
MODEL = $(INSPECT) tests/lib/rig.c tests/lib/rig.h tests/lib/model.c tests/lib/model.h tests/lib/model_ops.c \
    tests/lib/model_impl.h tests/lib/dice.c tests/lib/dice.h

if HAVE_CHECK
#  What tests share is compiled once. main runs the suite of whatever program it is linked to.
check_LIBRARIES = tests/lib/libcore.a tests/lib/libactors.a
tests_lib_libcore_a_CPPFLAGS = $(UNIT_CPPFLAGS)
tests_lib_libcore_a_SOURCES = tests/lib/main.c tests/lib/suite.c tests/lib/test.h tests/lib/block.h $(HITS) $(MODEL) \
    tests/lib/ap_net.c tests/lib/ap_net.h tests/lib/copies.c tests/lib/copies.h \
    tests/lib/fake_owners.c tests/lib/fake_owners.h tests/lib/grid.c tests/lib/grid.h \
    tests/lib/least_cost.c tests/lib/least_cost.h tests/lib/linear.c tests/lib/linear.h \
    tests/lib/net.c tests/lib/net.h tests/lib/redis_rig.c tests/lib/redis_rig.h \
    tests/lib/command_rig.c tests/lib/command_rig.h
tests_lib_libactors_a_CPPFLAGS = $(ACTOR_CPPFLAGS)
tests_lib_libactors_a_SOURCES = tests/lib/fake_local.c tests/lib/fake_local.h tests/lib/fake_map.c \
    tests/lib/fake_map.h tests/lib/fake_port.c tests/lib/fake_port.h tests/lib/fake_server.c \
    tests/lib/fake_server.h tests/lib/fake_sessions.c tests/lib/fake_sessions.h

#  A Check program is one line in its local.mk, which adds it to one of these two lists. CORE_TESTS see only the
#  core, and LIBRARY_TESTS see the whole library. tools/test-defaults.mk gives them their flags and libraries.
CORE_TESTS =
LIBRARY_TESTS =
check_PROGRAMS += $(CORE_TESTS) $(LIBRARY_TESTS)
TESTS += $(CORE_TESTS) $(LIBRARY_TESTS)

include tests/unit/local.mk
include tests/actor/local.mk
include tests/embed/local.mk
include tests/conformance/local.mk
endif
include tests/system/local.mk
include tests/interop/local.mk
include tests/fuzz/local.mk
include tests/redis/local.mk
include tests/regress/local.mk
include tests/sim/local.mk
