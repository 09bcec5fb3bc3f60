#  named-tests.mk: see Makefile.am. GNU make reads it, automake does not.
#  SPDX-License-Identifier: MPL-2.0
ifeq ($(origin TESTS),command line)
ifneq ($(strip $(TESTS)),)
ifeq ($(filter-out $(check_PROGRAMS),$(TESTS)),)
override check_PROGRAMS := $(TESTS)
#  Automake's rules have already read these lists, so the next make gets them on its command line.
AM_MAKEFLAGS += check_PROGRAMS='$(TESTS)' check_LIBRARIES= check_LTLIBRARIES=
endif
endif
endif
