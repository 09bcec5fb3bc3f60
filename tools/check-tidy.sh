#!/bin/sh
#  check-tidy.sh [FILE.c...]: clang-tidy, configured by .clang-tidy, finds nothing in the given files. Without
#  arguments it checks every C file that lint-exempt.txt does not list, tests included. New headers are
#  checked through the files that include them. ZGRID_BUILD is a build directory, for the generated headers.
#  TEST_SIZE=short leaves out the two slowest parts: the static analyzer, and the search for reserved
#  identifiers. `./runtests analyzer` includes them.
#  SPDX-License-Identifier: MPL-2.0
tool=${CLANG_TIDY:-clang-tidy-22}
if ! command -v "$tool" >/dev/null 2>&1; then
    echo "clang-tidy-22 is not installed"
    exit 77
fi
build=$(cd "${ZGRID_BUILD:-.}" && pwd) || exit 1
cd "${srcdir:-.}" || exit 1
if [ ! -f "$build/include/zgrid_version.h" ]; then
    echo "$build is not a build directory: set ZGRID_BUILD to one"
    exit 1
fi

#  new_files PATTERN: the files with such a name that are not exempt
new_files ()
{
    find src include tests examples bench tools -type f -name "$1" | grep -vxFf tools/lint-exempt.txt | sort
}

#  The optional libraries that this build has, as system headers, so that findings in them are ignored
libraries=$(sed -nE 's/^(CZMQ|ZMQ|MSGPACK|LUA|LZ4|PCRE2|OPENSSL|EDIT|HIREDIS)_CFLAGS = //p' \
    "$build/Makefile" | sed 's/-I/-isystem /g')
flags="-std=gnu23 -D_GNU_SOURCE -Isrc -Isrc/core -Iinclude -Itests -I$build/include $libraries"
omitted=
expected=clang-analyzer-unix.Malloc
if [ "$TEST_SIZE" = short ]; then
    omitted='-clang-analyzer-*,-bugprone-reserved-identifier'
    expected=cert-err33-c
fi
headers=$(new_files '*.h' | sed 's|.*/||; s|\.|\\.|g' | paste -sd '|')

#  Checks the files named on standard input, in parallel. Starting clang-tidy takes a third as long as
#  checking a file, so each process gets several.
tidy ()
{
    FLAGS=$flags xargs -r -n 20 -P "$(nproc)" sh -c 'exec "$0" "$@" -- $FLAGS' "$tool" --quiet \
        --config-file=.clang-tidy --checks="$omitted" --header-filter="(^|/)(${headers:-none})\$"
}

if [ $# -gt 0 ]; then
    printf '%s\n' "$@" | tidy || exit 1
    exit 0
fi

#  A configuration that checks nothing would pass silently, so first try it on known bugs.
scratch=$(mktemp -d) || exit 1
trap 'rm -rf "$scratch"' EXIT
printf '#include <stdlib.h>\nvoid bugs (void *p) { free (p); free (p); malloc (1); }\n' > "$scratch/bug.c"
if echo "$scratch/bug.c" | tidy > "$scratch/out" 2>&1 || ! grep -q "$expected" "$scratch/out"; then
    cat "$scratch/out"
    echo "clang-tidy did not report $expected: check .clang-tidy"
    exit 1
fi
new_files '*.c' | tidy || exit 1
echo "$(new_files '*.c' | wc -l) files checked"
