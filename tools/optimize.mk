#  optimize.mk: `make optimized` builds the libraries with profile-guided optimization, and with GCC also
#  link-time optimization. It compiles them with counters, runs tools/train.sh, and compiles them again with
#  the profile.
#  GNU make reads this file and automake does not.
#  SPDX-License-Identifier: MPL-2.0

#  While this file exists, later runs of make keep the optimized flags. `make clean` removes it.
PROFILE_STAMP = profile.stamp
PROFILE_STAGE = $(if $(wildcard $(PROFILE_STAMP)),use)
#  GCC writes a profile next to each object. Clang writes one for each library, and they must be merged.
IS_CLANG = $(shell $(CC) -dM -E -x c /dev/null | grep -w __clang__)
CLANG_PROFILE = src/zgrid.profdata
PROFILES = $(addsuffix *.gcda,$(sort $(dir $(LIBRARY_OBJECTS)))) src/*.profraw $(CLANG_PROFILE)
MOSTLYCLEANFILES += $(PROFILE_STAMP) $(PROFILES)

#  A profile fits only code that was compiled the same way, so both stages have these flags.
PROFILE_CFLAGS = -O2 -fno-semantic-interposition

ifeq ($(PROFILE_STAGE),generate)
$(LIBRARY_OBJECTS): override CFLAGS += $(PROFILE_CFLAGS) -fprofile-generate
CCLD += -fprofile-generate
endif

ifeq ($(PROFILE_STAGE),use)
ifneq ($(IS_CLANG),)
#  Sources may have changed since the training.
$(LIBRARY_OBJECTS): override CFLAGS += $(PROFILE_CFLAGS) -fprofile-use=$(CLANG_PROFILE) -Wno-backend-plugin
else
#  Threads race on the counters, which needs the correction. Partial training keeps the code that the training
#  never reached from being optimized for size.
$(LIBRARY_OBJECTS): override CFLAGS += $(PROFILE_CFLAGS) -flto -ffat-lto-objects -fprofile-use -fprofile-correction \
    -fprofile-partial-training
$(lib_LTLIBRARIES): private override CFLAGS += $(PROFILE_CFLAGS) -flto=auto
#  Tools and tests link the machine code in the objects. Otherwise, each of them would optimize the library again.
CCLD += -fno-lto
$(lib_LTLIBRARIES): private CCLD = $(CC)
endif
endif

#  Make does not notice that flags have changed, so the objects are removed. The trap also keeps a failed run
#  from leaving objects with counters for `make install`. A compiler cache cannot help with a new profile.
optimized:
	@rm -f $(PROFILE_STAMP) $(PROFILES) $(LIBRARY_OBJECTS)
	@trap 'rm -f $(LIBRARY_OBJECTS)' EXIT; trap 'exit 1' HUP INT TERM; \
	    CCACHE_DISABLE=1 $(MAKE) PROFILE_STAGE=generate zgridd zgrid zgrid-bench bench-load \
	    && LLVM_PROFILE_FILE='$(abs_builddir)/src/%m.profraw' $(SHELL) $(top_srcdir)/tools/train.sh
	$(if $(IS_CLANG),"$$($(CC) -print-prog-name=llvm-profdata)" merge -o $(CLANG_PROFILE) src/*.profraw)
	@touch $(PROFILE_STAMP)
	CCACHE_DISABLE=1 $(MAKE) all
.PHONY: optimized
