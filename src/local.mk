#  SPDX-License-Identifier: MPL-2.0
#  tools/compile.mk has the compiler flags of these libraries.
noinst_LTLIBRARIES += libzgrid-core.la
libzgrid_core_la_LIBADD = $(SODIUM_LIBS)
libzgrid_core_la_SOURCES =
include src/core/local.mk

#  Everything but the core; tests link it to reach hidden symbols
noinst_LTLIBRARIES += libzgrid-inner.la
libzgrid_inner_la_LIBADD = libzgrid-core.la $(CZMQ_LIBS) $(ZMQ_LIBS) $(LZ4_LIBS) $(PCRE2_LIBS) $(LUA_LIBS) \
    $(OPENSSL_LIBS)
libzgrid_inner_la_SOURCES = src/node/status.c

lib_LTLIBRARIES += libzgrid.la
#  nodelete: threads of a node or a client that was forgotten go on behind dlclose
libzgrid_la_LDFLAGS = $(AM_LDFLAGS) -version-info 0:0:0 -no-undefined -Wl,-z,nodelete
libzgrid_la_LIBADD = libzgrid-inner.la
libzgrid_la_SOURCES =

#  Only C files have to be listed. Headers and tables are distributed automatically.
EXTRA_DIST += $(wildcard $(foreach level,* */* */*/*,$(srcdir)/src/$(level)/*.h $(srcdir)/src/$(level)/*.def))

#  src/actors
include src/actors/local.mk
#  src/host
include src/host/local.mk
#  src/client
include src/client/local.mk
#  src/node: settings, log
include src/node/local.mk
#  src/cmd
include src/cmd/local.mk
