#  test-defaults.mk: the default flags and libraries of Check programs. A program's own _CPPFLAGS or _LDADD
#  replaces them. GNU make reads this file and automake does not, because automake allows only one default.
#  SPDX-License-Identifier: MPL-2.0

$(CORE_TESTS:=.o): AM_CPPFLAGS = $(UNIT_CPPFLAGS)
$(CORE_TESTS): LDADD = $(UNIT_LIBS)
$(CORE_TESTS): $(filter %.a %.la,$(UNIT_LIBS))

$(LIBRARY_TESTS:=.o): AM_CPPFLAGS = $(ACTOR_CPPFLAGS)
$(LIBRARY_TESTS): LDADD = $(ACTOR_LIBS)
$(LIBRARY_TESTS): $(filter %.a %.la,$(ACTOR_LIBS))

TRANSFER_TESTS = $(filter tests/unit/copy/% tests/unit/table/%,$(CORE_TESTS))
$(TRANSFER_TESTS:=.o): AM_CPPFLAGS += -I$(top_srcdir)/src
$(TRANSFER_TESTS): LDADD = libzgrid-transfer.la $(UNIT_LIBS)
$(TRANSFER_TESTS): libzgrid-transfer.la

#  A test takes longer to optimize than to run. The product and the helpers in tests/lib keep their optimization.
$(CORE_TESTS:=.o) $(LIBRARY_TESTS:=.o): COMPILE += $(ZG_TEST_CFLAGS)

#  These programs do not use the shared library, so they need nothing from libtool.
$(CORE_TESTS) $(LIBRARY_TESTS) $(EMBED_TESTS) $(FUZZ_TARGETS:%=tests/fuzz/replay_%): private LINK = \
    $(top_srcdir)/tools/link-test.sh $(CCLD) $(AM_CFLAGS) $(CFLAGS) $(ZG_TEST_LDFLAGS) $(AM_LDFLAGS) $(LDFLAGS) -o $@
