#  libraries.m4: finds libraries with pkg-config, and names all missing ones in one message.
#  SPDX-License-Identifier: MPL-2.0

#  ZG_FIND_MODULE(VARIABLE, NAMES, [CONDITION])
#  Sets VARIABLE to the first of NAMES that pkg-config knows, or else to the first one, for use in an error
#  message. CONDITION is a pkg-config expression in which $zg_module is the name.
AC_DEFUN([ZG_FIND_MODULE], [
  $1=m4_car(m4_unquote(m4_split([$2])))
  for zg_module in $2; do
    PKG_CHECK_EXISTS(m4_default_quoted([$3], [$zg_module]), [$1=$zg_module; break])
  done
])

#  ZG_REQUIRE(PREFIX, MODULE)
#  Like PKG_CHECK_MODULES, but leaves the error to ZG_REPORT_MISSING.
AC_DEFUN([ZG_REQUIRE], [
  PKG_CHECK_MODULES([$1], [$2], [], [zg_missing="${zg_missing:+$zg_missing, }$2"])
])

AC_DEFUN([ZG_REPORT_MISSING], [
  AS_IF([test -n "$zg_missing"], [AC_MSG_ERROR([required libraries are missing: $zg_missing
Install their development packages, or add the directory with their .pc files to PKG_CONFIG_PATH.])])
])
