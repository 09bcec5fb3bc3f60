#  zgrid.m4: the choice of the compiler, and its flags for warnings, sanitizers, hardening and fuzzing.
#  SPDX-License-Identifier: MPL-2.0

#  A program that only a supported compiler accepts. tools/steps.sh checks the same versions.
m4_define([ZG_VERSION_TEST], [[
#if defined __clang__ ? __clang_major__ < 22 : __GNUC__ < 16
#error the compiler is too old
#endif
int supported;
]])

#  Unless the user has chosen a compiler or is cross-compiling, takes the first one that is new enough.
AC_DEFUN([ZG_CHOOSE_COMPILER], [
  AS_IF([test -z "$CC" && test "$cross_compiling" = no], [
    cat > conftest.c << 'ZG_END'
ZG_VERSION_TEST
ZG_END
    for zg_compiler in gcc cc gcc-16 clang-22 clang; do
      AS_IF([$zg_compiler -E conftest.c > /dev/null 2>&1], [CC=$zg_compiler; break])
    done
    rm -f conftest.c
  ])
])

AC_DEFUN([ZG_REQUIRE_COMPILER], [
  AC_MSG_CHECKING([for GCC 16, Clang 22 or later])
  AC_COMPILE_IFELSE([AC_LANG_SOURCE([ZG_VERSION_TEST])], [AC_MSG_RESULT([yes])], [AC_MSG_RESULT([no])
    AC_MSG_ERROR([zgrid needs GCC 16, Clang 22 or later, but $CC is $($CC --version 2>&1 | sed 1q).
Install one (on Debian 12: apt-get install clang-22), and run configure again with CC unset or set to it.])])
])

#  ZG_TRY_FLAG(FLAG, [WHAT IF NOT], [VARIABLE = ZG_CFLAGS])
AC_DEFUN([ZG_TRY_FLAG], [
  zg_saved="$CFLAGS"
  CFLAGS="$CFLAGS -Werror $1"
  AC_MSG_CHECKING([whether the compiler takes $1])
  AC_LINK_IFELSE([AC_LANG_PROGRAM([[]], [[]])],
    [AC_MSG_RESULT([yes]); CFLAGS="$zg_saved"; AS_VAR_APPEND(m4_default([$3], [ZG_CFLAGS]), [" $1"])],
    [AC_MSG_RESULT([no]); CFLAGS="$zg_saved"; $2])
])

AC_DEFUN([ZG_COMPILER], [
  AC_ARG_ENABLE([werror], [AS_HELP_STRING([--enable-werror], [make warnings errors])], [],
    [enable_werror=no])
  AC_ARG_ENABLE([sanitizer], [AS_HELP_STRING([--enable-sanitizer=LIST], [address,undefined or thread])], [],
    [enable_sanitizer=no])
  AC_ARG_ENABLE([coverage], [AS_HELP_STRING([--enable-coverage], [gcov])], [], [enable_coverage=no])
  AC_ARG_ENABLE([fuzzers], [AS_HELP_STRING([--enable-fuzzers], [libFuzzer targets; needs clang])], [],
    [enable_fuzzers=no])
  ZG_CFLAGS=
  ZG_TRY_FLAG([-std=gnu23], [AC_MSG_ERROR([the compiler must support C23])])
  for zg_flag in -Wall -Wextra -Wshadow -Wpointer-arith -Wstrict-prototypes -Wmissing-prototypes -Wundef \
                 -Wwrite-strings -Wvla -Wcast-qual -Wno-unused-parameter; do
    ZG_TRY_FLAG([$zg_flag], [])
  done
  #  On x86, GCC clears and copies structures with string instructions, which take long to start.
  ZG_TRY_FLAG([-mstringop-strategy=libcall], [])
  AS_IF([test "$enable_werror" = yes], [ZG_TRY_FLAG([-Werror], [AC_MSG_ERROR([-Werror does not work])])])
  AS_IF([test "$enable_sanitizer" != no], [
    ZG_TRY_FLAG([-fsanitize=$enable_sanitizer], [AC_MSG_ERROR([this sanitizer does not work])])
    ZG_TRY_FLAG([-fno-sanitize-recover=all], [])
    ZG_TRY_FLAG([-fno-omit-frame-pointer], [])
  ], [
    ZG_TRY_FLAG([-fstack-protector-strong], [AC_MSG_ERROR([-fstack-protector-strong does not work])])
    AS_CASE([$CFLAGS], [*-O0*], [], [ZG_CFLAGS="$ZG_CFLAGS -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2"])
    ZG_LDFLAGS="-Wl,-z,relro -Wl,-z,now"
  ])
  AS_IF([test "$enable_coverage" = yes],
    [ZG_TRY_FLAG([--coverage], [AC_MSG_ERROR([--coverage does not work])])])
  AS_IF([test "$enable_fuzzers" = yes], [
    ZG_TRY_FLAG([-fsanitize=fuzzer-no-link], [AC_MSG_ERROR([--enable-fuzzers needs Clang: CC=clang-22])])
    #  An empty bytes_t may be NULL. Unlike GCC, Clang reports adding 0 to it, and has no narrower option.
    ZG_TRY_FLAG([-fno-sanitize=pointer-overflow], [])
  ])
  #  For tools/test-defaults.mk. Without optimization, GCC warns of truncation that cannot happen.
  AC_SUBST([ZG_TEST_CFLAGS], ["-O0 -U_FORTIFY_SOURCE"])
  ZG_TRY_FLAG([-Wno-format-truncation], [], [ZG_TEST_CFLAGS])
  #  Hundreds of test programs contain most of the library, and gold links them faster than GNU ld.
  AC_SUBST([ZG_TEST_LDFLAGS], [""])
  ZG_TRY_FLAG([-fuse-ld=gold], [], [ZG_TEST_LDFLAGS])
  AM_CONDITIONAL([FUZZERS], [test "$enable_fuzzers" = yes])
  AM_CONDITIONAL([SANITIZED], [test "$enable_sanitizer" != no])
  AC_SUBST([ZG_SANITIZER], [$enable_sanitizer])
  AC_SUBST([ZG_CFLAGS])
  AC_SUBST([ZG_LDFLAGS])
])
