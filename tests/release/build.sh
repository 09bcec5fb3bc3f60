#!/bin/sh
#  build.sh VERSION DIRECTORY: builds the previous release from the repository's history, unless that is
#  already done. DIRECTORY gets its sources, zgridd, zgrid and zgrid-bench, and DIRECTORY/.libs its library.
#  Exits with 77 if the history is not available.
#  SPDX-License-Identifier: MPL-2.0
case $1 in
0.7) commit=348a08f48a2eb74616608d16a135bfa9ae5e28af ;;
*)
    echo "unknown release '$1': expected 0.7"
    exit 2
    ;;
esac
srcdir=$(cd "${srcdir:-.}" && pwd -P) || exit 1
directory=${2:?a directory is missing}
#  Several tests may need the same release at the same time
mkdir -p "$directory" && exec 9> "$directory.lock" && flock 9 || exit 1
[ -f "$directory/done" ] && exit 0
#  A tarball that was unpacked inside a repository must not use that repository
if [ "$(git -C "$srcdir" rev-parse --show-toplevel 2>/dev/null)" != "$srcdir" ] \
    || ! git -C "$srcdir" cat-file -e "$commit^{tree}" 2>/dev/null; then
    echo "the repository's history is not here"
    exit 77
fi
rm -rf "$directory" && mkdir -p "$directory" && cd "$directory" || exit 1
git -C "$srcdir" archive "$commit" | tar x || exit 1
#  Without optimization, because compiling takes much longer than the tests run. The flags of a calling make
#  would override those of this build.
unset MAKEFLAGS MAKELEVEL
(./autogen.sh && ./configure --disable-static --disable-dependency-tracking CFLAGS=-O0 ${CC:+"CC=$CC"} \
    && make -j"$(nproc)" all LIBTOOL="$srcdir/tests/release/libtool.sh") > build.log 2>&1 || {
    tail -n 30 build.log
    exit 1
}
touch "done"
