#  One Makefile; each folder brings its own list of files in local.mk.
#  SPDX-License-Identifier: MPL-2.0
ACLOCAL_AMFLAGS = -I m4
AM_CFLAGS = $(ZG_CFLAGS)
AM_LDFLAGS = $(ZG_LDFLAGS)
ARFLAGS = cr

lib_LTLIBRARIES =
noinst_LTLIBRARIES =
bin_PROGRAMS =
noinst_PROGRAMS =
check_PROGRAMS =
check_LTLIBRARIES =
dist_check_SCRIPTS =
dist_man_MANS =
TESTS =
EXTRA_DIST = autogen.sh quickstart runtests check-promise .clang-format .clang-tidy .editorconfig \
    .python-version tests/requirements.txt README.md CONTRIBUTING.md CHANGELOG.md SECURITY.md AUTHORS LICENSE
CLEANFILES =
MOSTLYCLEANFILES = $(addsuffix *.dep,$(sort $(dir $(OBJECT_FILES))))

#  The core sees no library but what stands in headers alone (msgpack-c's packer, xxHash inlined), and the ciphers
#  of libsodium
CORE_CPPFLAGS = -I$(top_srcdir)/src/core -I$(top_srcdir)/include \
    -I$(top_builddir)/include $(MSGPACK_CFLAGS) $(XXHASH_CFLAGS) $(SODIUM_CFLAGS)
#  Actors, node and client
NODE_CPPFLAGS = -I$(top_srcdir)/src $(CORE_CPPFLAGS) $(CZMQ_CFLAGS) $(ZMQ_CFLAGS) $(LZ4_CFLAGS) $(PCRE2_CFLAGS) $(LUA_CFLAGS) \
    $(OPENSSL_CFLAGS)
#  What users see: programs and examples
USER_CPPFLAGS = -I$(top_srcdir)/include -I$(top_builddir)/include

pkgconfig_DATA = zgrid-client.pc
include_HEADERS = include/zgrid.h include/zgrid_client.h include/zgrid_topic.h include/zgrid_node.h include/zgrid_error.h \
    include/zgrid_presence.h include/zgrid_table.h \
    include/zgrid_czmq.h include/zgrid_watch.h include/zgrid_transaction.h include/zgrid_lock.h include/zgrid_queue.h \
    include/zgrid_collection.h \
    include/zgrid_status.def
nodist_include_HEADERS = include/zgrid_version.h

include src/local.mk
include doc/man/local.mk
if SERVER
pkgconfig_DATA += zgrid.pc
include tests/local.mk
include examples/local.mk
include clients/local.mk
include bench/local.mk
include doc/local.mk
#  The folder of units is one that systemd looks into for the prefixes /usr and /usr/local
unitdir = $(prefix)/lib/systemd/system
nodist_unit_DATA = packaging/zgridd.service packaging/zgridd-prepare.service packaging/zgrid-backup.service
dist_unit_DATA = packaging/zgrid-backup.timer
dist_pkgdata_DATA = packaging/zgridd-prepare.sh
$(nodist_unit_DATA): %: %.in Makefile
	$(AM_V_GEN)$(MKDIR_P) packaging && \
	    sed -e 's|@bindir[@]|$(bindir)|' -e 's|@pkgdatadir[@]|$(pkgdatadir)|' $< > $@

CLEANFILES += $(nodist_unit_DATA)
else
#  Automake would silently leave the server's tests and documents out of the tarball.
dist-hook:
	@echo 'cannot make a complete tarball with --disable-server; run configure again without it' >&2; exit 1
endif
include packaging/local.mk

#  ------------------------------------------------------------------------------------------------
#  Checks of the tree itself
CHECKS = tools/check-layers.sh tools/check-levels.sh \
    tools/check-libraries.sh tools/check-sizes.sh tools/check-words.sh tools/check-headers.sh \
    tools/check-format.sh tools/check-tree.sh tools/check-scripts.sh tools/check-types.sh tools/check-circles.py \
    tools/check-interface.sh tools/check-page.py tools/check-situations.py tools/check-tidy.sh \
    tools/check-examples.sh tools/check-actors.py tools/check-client-tables.py tools/check-blocking-client.py \
    tools/check-figures.py
dist_check_SCRIPTS += $(CHECKS)
if SERVER
TESTS += $(CHECKS)
else
TESTS += tools/check-libraries.sh
endif
EXTRA_DIST += tools/named-tests.mk tools/lint-exempt.txt tools/circles.txt tools/layers.txt tools/size-debt.txt tools/interface.txt \
    tools/test-groups.mk tools/long-tests.txt tools/run-test.sh tools/list-api.py tools/unit-pairs.txt tools/steps.sh tools/check-install.sh \
    tools/toolchains.sh \
    tools/test-defaults.mk tools/lint.sh tools/arm64-root.sh $(FOLDER_READMES) $(DOCUMENTS)
EXTRA_DIST += $(wildcard $(srcdir)/tools/promise/*.py $(srcdir)/tools/promise/porcupine/*.go) \
    tools/promise/porcupine/go.mod tools/promise/porcupine/go.sum
FOLDER_READMES = $(wildcard $(srcdir)/src/*/README.md $(srcdir)/src/*/*/README.md $(srcdir)/src/*/*/*/README.md \
    $(srcdir)/tests/*/README.md) \
    src/README.md include/README.md tests/README.md tools/README.md examples/README.md packaging/README.md clients/README.md

DOCUMENTS = $(wildcard $(srcdir)/doc/*.md $(srcdir)/doc/*.png $(srcdir)/doc/*/*.md $(srcdir)/doc/drawings/*.svg)

#  An example is built against the installed copy; distcheck runs this
AM_DISTCHECK_CONFIGURE_FLAGS = --enable-werror
installcheck-local:
	CC='$(CC)' CFLAGS='$(CFLAGS)' LIBDIR='$(DESTDIR)$(libdir)' BINDIR='$(DESTDIR)$(bindir)' UNITDIR='$(DESTDIR)$(unitdir)' srcdir='$(srcdir)' \
	    ENABLE_SERVER='$(enable_server)' $(SHELL) $(srcdir)/tools/check-install.sh

#  What every test sees
AM_TESTS_ENVIRONMENT = \
    CC='$(CC)' CXX='$(CXX)' NM='$(NM)' FUZZ_TARGETS='$(FUZZ_TARGETS)' ZG_SANITIZER='$(ZG_SANITIZER)'; \
    ZGRID_BUILD='$(abs_top_builddir)' ZGRID_SOURCE='$(abs_top_srcdir)'; \
    AR='$(AR)' OBJCOPY='$(OBJCOPY)'; \
    CK_DEFAULT_TIMEOUT=$${CK_DEFAULT_TIMEOUT:-120}; \
    export CC CXX NM AR OBJCOPY FUZZ_TARGETS ZG_SANITIZER ZGRID_BUILD ZGRID_SOURCE CK_DEFAULT_TIMEOUT; \
    case '$(ZG_SANITIZER)' in *thread*) \
        TSAN_OPTIONS="ignore_noninstrumented_modules=1 $$TSAN_OPTIONS" CK_FORK=no; \
        export TSAN_OPTIONS CK_FORK;; \
    esac;

if SERVER
#  Parts of make check
SLOW_TESTS = tests/redis/% tests/release/% tests/system/% tests/interop/% tests/regress/% tests/sim/% tests/conformance/% examples/%
check-unit check-actor check-system check-interop check-regress check-release check-fuzz check-conformance: all
	$(MAKE) $(AM_MAKEFLAGS) check TESTS='$(filter tests/$(@:check-%=%)/%,$(TESTS))'
check-tools: all
	$(MAKE) $(AM_MAKEFLAGS) check TESTS='$(CHECKS)'
#  Programs with more than one thread; the core has none, and its tests say nothing of races
THREADED_UNITS = tests/unit/node/check_log tests/unit/data/entries/check_reclaim tests/unit/data/partition/check_read_guard \
    tests/unit/storage/check_storage_reader
check-threads: all
	$(MAKE) $(AM_MAKEFLAGS) check TESTS='$(filter $(THREADED_UNITS) tests/actor/%,$(TESTS))'
check-quick: all
	$(MAKE) $(AM_MAKEFLAGS) check TESTS='$(filter-out $(SLOW_TESTS),$(TESTS))'
check-slow: all
	$(MAKE) $(AM_MAKEFLAGS) check TESTS='$(filter $(SLOW_TESTS),$(TESTS))'

#  A first look after a change: the heart of the core, and 200 schedules of whole clusters
SMOKE_TESTS = tests/unit/protocol/check_wire tests/unit/data/entries/check_index tests/unit/data/entries/check_store \
    tests/unit/storage/check_storage tests/unit/storage/operations/check_op_key tests/unit/router/check_forward \
    tests/unit/storage/replication/check_replica tests/unit/cluster/view/check_view tests/unit/cluster/consensus/check_coordinator \
    tests/unit/redis/check_redis_connection
smoke: all tests/sim/sim
	$(AM_TESTS_ENVIRONMENT) srcdir='$(srcdir)' $(SHELL) $(srcdir)/tools/check-libraries.sh
	$(MAKE) $(AM_MAKEFLAGS) check TESTS='$(SMOKE_TESTS)'
	tests/sim/sim --count 100 --jobs 2

#  From the tarball all is built, and what takes a moment is run: `make distcheck` runs everything
TARBALL_TESTS = $(CHECKS) $(SMOKE_TESTS) $(EXAMPLE_TESTS) tests/system/check_zgridd.sh tests/system/check_readme.sh
QUICK_FLAGS = --disable-werror CFLAGS="-g1 -O1"
quick-distcheck:
	$(MAKE) distcheck AM_MAKEFLAGS='TESTS="$(TARBALL_TESTS)"' DISTCHECK_CONFIGURE_FLAGS='$(QUICK_FLAGS)'

format:
	srcdir='$(abs_top_srcdir)' $(SHELL) $(srcdir)/tools/check-format.sh --fix

lint:
	@srcdir='$(abs_top_srcdir)' BASE='$(BASE)' CC='$(CC)' CXX='$(CXX)' $(SHELL) $(srcdir)/tools/lint.sh

.PHONY: check-release check-unit check-actor check-system check-interop check-regress check-fuzz check-conformance check-tools \
    check-threads check-quick check-slow smoke quick-distcheck format lint
endif

#  `make check TESTS="tests/unit/protocol/check_slot"` builds what it names and not all test programs; scripts may need
#  any of them
-include $(top_srcdir)/tools/named-tests.mk
-include $(top_srcdir)/tools/test-groups.mk
-include $(top_srcdir)/tools/test-defaults.mk
-include $(top_srcdir)/tools/compile.mk
-include $(top_srcdir)/tools/dist.mk
EXTRA_DIST += tools/compile.mk tools/archive.sh tools/link-test.sh tools/link-library.sh tools/seal-archive.sh \
    tools/dist.mk tools/optimize.mk tools/train.sh
