#!/bin/sh
#  link-test.sh COMMAND...: runs a link command after replacing each libtool convenience library with its
#  archive and its dependencies. Libtool would do the same, but takes longer than the linker.
#  SPDX-License-Identifier: MPL-2.0
set -e
for argument; do
    shift
    case $argument in
    *.la)
        old_library='' inherited_linker_flags='' dependency_libs=''
        #  shellcheck source=/dev/null
        . "./$argument"
        #  shellcheck disable=SC2086
        set -- "$@" ".libs/$old_library" $inherited_linker_flags $dependency_libs
        ;;
    *) set -- "$@" "$argument" ;;
    esac
done
exec "$@"
