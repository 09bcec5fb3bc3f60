#  SPDX-License-Identifier: MPL-2.0
AC_PREREQ([2.69])
AC_INIT([zgrid], [0.8.0], [], [zgrid])
#  -O3 is a tenth faster than -O2 where records are many. With a sanitizer it takes several times as long to
#  build, finds no more, and gcc warns of more that is none
AS_CASE([${enable_sanitizer-no}], [no], [: ${CFLAGS="-g -O3"}], [: ${CFLAGS="-g1 -O1"}])
AC_CONFIG_SRCDIR([src/core/protocol/op.def])
AC_CONFIG_AUX_DIR([build-aux])
AC_CONFIG_MACRO_DIRS([m4])
#  tools/compile.mk tracks dependencies.
AM_INIT_AUTOMAKE([1.16 foreign subdir-objects no-dependencies -Wall -Werror -Wno-portability])
AM_SILENT_RULES([yes])
ZG_CHOOSE_COMPILER
AC_USE_SYSTEM_EXTENSIONS
AC_CANONICAL_HOST
AS_CASE([$host_os], [linux*], [],
  [AC_MSG_ERROR([zgrid runs on Linux: it uses epoll, getrandom and CLOCK_BOOTTIME])])
AC_PROG_CC
ZG_REQUIRE_COMPILER
AC_MSG_CHECKING([for a 64-bit, little-endian target])
AC_COMPILE_IFELSE([AC_LANG_SOURCE([[
#if __SIZEOF_POINTER__ != 8 || __SIZEOF_LONG__ != 8 || __BYTE_ORDER__ != __ORDER_LITTLE_ENDIAN__
#error unsupported target
#endif
int supported;
]])], [AC_MSG_RESULT([yes])], [AC_MSG_RESULT([no])
  AC_MSG_ERROR([zgrid needs a 64-bit, little-endian processor; build it for x86-64 or ARM64])])
AM_PROG_AR
#  Not every linker writes RUNPATH by default. Without it, libtool relinks each program when it is first run
#  from the build directory, and `zgrid demo` starts a zgridd that cannot find its library.
LDFLAGS="-Wl,--enable-new-dtags $LDFLAGS"
LT_INIT
AC_CHECK_TOOL([OBJCOPY], [objcopy])
AS_IF([test -z "$OBJCOPY" && test "$enable_static" != no],
  [AC_MSG_ERROR([static libraries need objcopy; install binutils, or pass --disable-static])])
m4_ifndef([PKG_PROG_PKG_CONFIG], [m4_fatal([pkg-config is missing; install it and run ./autogen.sh again])])
PKG_PROG_PKG_CONFIG
AS_IF([test -z "$PKG_CONFIG$ZMQ_LIBS"], [AC_MSG_ERROR([pkg-config is missing; install it or pkgconf])])
PKG_INSTALLDIR

m4_define([zg_version], m4_dquote(m4_bpatsubst(AC_PACKAGE_VERSION, [\.], [,])))
AC_SUBST([ZGRID_VERSION_MAJOR], m4_argn([1], zg_version))
AC_SUBST([ZGRID_VERSION_MINOR], m4_argn([2], zg_version))
AC_SUBST([ZGRID_VERSION_PATCH], m4_argn([3], zg_version))

AC_ARG_ENABLE([server], [AS_HELP_STRING([--disable-server], [build only libzgrid-client])], [],
  [enable_server=yes])
AC_SUBST([enable_server])
AM_CONDITIONAL([SERVER], [test "$enable_server" != no])
#  The client library has no use for these, even if they are installed.
AS_IF([test "$enable_server" = no], [with_lz4=no with_pcre2=no with_libedit=no with_lua=no])

ZG_REQUIRE([ZMQ], [libzmq >= 4.3])
ZG_REQUIRE([CZMQ], [libczmq >= 4.2])
ZG_FIND_MODULE([msgpack_module], [msgpack-c msgpack])
ZG_REQUIRE([MSGPACK], [$msgpack_module])
#  XXH3_generateSecret has different parameters in 0.8.0.
ZG_REQUIRE([XXHASH], [libxxhash >= 0.8.1])
ZG_REQUIRE([SODIUM], [libsodium >= 1.0.18])
#  Only the `zgrid` tool uses these; the libraries do not depend on them.
AS_IF([test "$enable_server" != no], [
  ZG_REQUIRE([JANSSON], [jansson])
  ZG_REQUIRE([HIREDIS], [hiredis >= 0.14])
])
ZG_REPORT_MISSING
PKG_CHECK_MODULES([CHECK], [check >= 0.15], [have_check=yes], [have_check=no])
AS_IF([test "$have_check" = no && test "$enable_server" != no],
  [AC_MSG_WARN([libcheck is not here: unit and actor tests are left out])])
AM_CONDITIONAL([HAVE_CHECK], [test "$have_check" = yes])
AM_CONDITIONAL([HAVE_SHARED], [test "$enable_shared" != no])
AC_ARG_WITH([lz4], [AS_HELP_STRING([--without-lz4], [batches of moves are never compressed])], [],
  [with_lz4=auto])
AS_CASE([$with_lz4],
  [no], [],
  [auto], [PKG_CHECK_MODULES([LZ4], [liblz4], [with_lz4=yes],
    [with_lz4=no; AC_MSG_WARN([liblz4 is not here: batches of moves are never compressed])])],
  [PKG_CHECK_MODULES([LZ4], [liblz4])])
AS_IF([test "$with_lz4" != no], [LZ4_CFLAGS="$LZ4_CFLAGS -DHAVE_LZ4"])
AS_IF([test "$with_lz4" != no], [LZ4_REQUIRES=liblz4], [LZ4_REQUIRES=])
AC_SUBST([LZ4_REQUIRES])
AC_SUBST([LZ4_CFLAGS])
AC_SUBST([LZ4_LIBS])
AC_ARG_WITH([pcre2], [AS_HELP_STRING([--without-pcre2], [SCAN knows no regular expressions])], [],
  [with_pcre2=auto])
AS_CASE([$with_pcre2],
  [no], [],
  [auto], [PKG_CHECK_MODULES([PCRE2], [libpcre2-8], [with_pcre2=yes],
    [with_pcre2=no; AC_MSG_WARN([libpcre2-8 is not here: SCAN knows no regular expressions])])],
  [PKG_CHECK_MODULES([PCRE2], [libpcre2-8])])
AS_IF([test "$with_pcre2" != no], [PCRE2_CFLAGS="$PCRE2_CFLAGS -DHAVE_PCRE2"])
AS_IF([test "$with_pcre2" != no], [PCRE2_REQUIRES=libpcre2-8], [PCRE2_REQUIRES=])
AC_SUBST([PCRE2_REQUIRES])
AC_SUBST([PCRE2_CFLAGS])
AC_SUBST([PCRE2_LIBS])
AC_ARG_WITH([libedit], [AS_HELP_STRING([--without-libedit], [zgrid has no interactive mode])], [],
  [with_libedit=auto])
AS_CASE([$with_libedit],
  [no], [],
  [auto], [PKG_CHECK_MODULES([EDIT], [libedit], [with_libedit=yes],
    [with_libedit=no; AC_MSG_WARN([libedit is not here: zgrid has no interactive mode])])],
  [PKG_CHECK_MODULES([EDIT], [libedit])])
AS_IF([test "$with_libedit" != no], [EDIT_CFLAGS="$EDIT_CFLAGS -DHAVE_EDIT"])
AC_SUBST([EDIT_CFLAGS])
AC_SUBST([EDIT_LIBS])
AC_ARG_WITH([lua], [AS_HELP_STRING([--without-lua], [EVAL knows only the scripts of usual locks])],
  [], [with_lua=auto])
#  Distributions name Lua 5.1 differently, and a plain "lua" is usually a later, incompatible version.
ZG_FIND_MODULE([lua_module], [lua5.1 lua-5.1 lua51 lua], [$zg_module >= 5.1 $zg_module < 5.2])
AS_CASE([$with_lua],
  [no], [],
  [auto], [PKG_CHECK_MODULES([LUA], [$lua_module], [with_lua=yes],
    [with_lua=no; AC_MSG_WARN([Lua 5.1 was not found: EVAL will accept only common lock scripts])])],
  [PKG_CHECK_MODULES([LUA], [$lua_module])])
AS_IF([test "$with_lua" != no], [LUA_CFLAGS="$LUA_CFLAGS -DHAVE_LUA"])
AS_IF([test "$with_lua" != no], [LUA_REQUIRES=$lua_module], [LUA_REQUIRES=])
AC_SUBST([LUA_REQUIRES])
AC_SUBST([LUA_CFLAGS])
AC_SUBST([LUA_LIBS])
AC_ARG_WITH([openssl], [AS_HELP_STRING([--without-openssl], [no port speaks TLS])], [],
  [with_openssl=auto])
AS_CASE([$with_openssl],
  [no], [],
  [auto], [PKG_CHECK_MODULES([OPENSSL], [openssl >= 3.0], [with_openssl=yes],
    [with_openssl=no; AC_MSG_WARN([OpenSSL 3 is not here: no port speaks TLS])])],
  [PKG_CHECK_MODULES([OPENSSL], [openssl >= 3.0])])
AS_IF([test "$with_openssl" != no], [OPENSSL_CFLAGS="$OPENSSL_CFLAGS -DHAVE_OPENSSL"])
AS_IF([test "$with_openssl" != no], [OPENSSL_REQUIRES=openssl], [OPENSSL_REQUIRES=])
AC_SUBST([OPENSSL_REQUIRES])
AC_SUBST([OPENSSL_CFLAGS])
AC_SUBST([OPENSSL_LIBS])
AC_SEARCH_LIBS([pthread_create], [pthread])
AC_SEARCH_LIBS([dladdr], [dl])
AC_CHECK_LIB([m], [pow])

ZG_COMPILER

AC_CONFIG_FILES([Makefile zgrid.pc zgrid-client.pc include/zgrid_version.h])
AC_OUTPUT
