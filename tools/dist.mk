#  dist.mk: copies the C files into the tarball. Automake would name all files in one shell command, which exceeds
#  Linux's limit of 128 KiB for an argument. GNU make reads this file and automake does not.
#  SPDX-License-Identifier: MPL-2.0

LISTED_FILES = $(sort $(patsubst $(srcdir)/%,%,$(DIST_SOURCES) $(EXTRA_DIST)))
distdir-am: DISTFILES = $(DIST_COMMON) $(filter-out %.c %.h,$(LISTED_FILES))

dist-hook: dist-c-files
dist-c-files:
	$(file >$@.list,$(filter %.c %.h,$(LISTED_FILES)))
	tr ' ' '\n' < $@.list | tar -c -f $@.tar -C $(srcdir) -T -
	tar -x -f $@.tar -C "$(distdir)"
	rm -f $@.list $@.tar
.PHONY: dist-c-files
