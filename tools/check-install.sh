#!/bin/sh
#  check-install.sh: the installed copy can be built against through pkg-config, shared and static, and the
#  result does the main job of ./quickstart. `make installcheck` runs it, and distcheck that.
#    CC, CFLAGS, LIBDIR, BINDIR, UNITDIR, ENABLE_SERVER and srcdir come from the Makefile
#  SPDX-License-Identifier: MPL-2.0
srcdir=${srcdir:-.}
PKG_CONFIG_PATH=$LIBDIR/pkgconfig${PKG_CONFIG_PATH:+:$PKG_CONFIG_PATH}
export PKG_CONFIG_PATH
folder=installcheck.tmp
mkdir -p $folder
trap 'rm -rf $folder' EXIT
sources="$srcdir/examples/quickstart/names.c $srcdir/examples/quickstart/data.c"
data=
for file in /usr/share/perl/*/unicore/Name.pl; do
    [ -f "$file" ] && data=$file
done
built=0

#  try NAME LIBRARY FLAGS...
try ()
{
    name=$1
    [ -f "$LIBDIR/$2" ] || return 0
    shift 2
    #  shellcheck disable=SC2086
    $CC $CFLAGS $sources -o "$folder/$name" "$@" || exit 1
    built=$((built + 1))
    [ -z "$data" ] || LD_LIBRARY_PATH=$LIBDIR "$folder/$name" "$data" || exit 1
}

#  shellcheck disable=SC2046,SC2086
$CC $CFLAGS "$srcdir/examples/czmq_jobs.c" -o $folder/client $(pkg-config --cflags --libs zgrid-client) \
    $([ -f "$LIBDIR/libzgrid-client.so" ] \
        || pkg-config --libs $(pkg-config --print-requires-private zgrid-client)) || exit 1
[ "$ENABLE_SERVER" != no ] || exit 0

pkg-config --exists --print-errors zgrid || exit 1
#  shellcheck disable=SC2046
try shared libzgrid.so $(pkg-config --cflags --libs zgrid)
#  The libraries below it stay shared: Debian's libzmq cannot be linked statically as it is
#  shellcheck disable=SC2046
try static libzgrid.a $(pkg-config --cflags zgrid) "$LIBDIR/libzgrid.a" \
    $(pkg-config --libs $(pkg-config --print-requires --print-requires-private zgrid)) -lpthread -lm
#  A program that uses zgrid_czmq.h needs no other flags
if [ -f "$LIBDIR/libzgrid.so" ]; then
    #  shellcheck disable=SC2046,SC2086
    $CC $CFLAGS "$srcdir/examples/czmq_worker.c" -o $folder/worker $(pkg-config --cflags --libs zgrid) \
        || exit 1
    LD_LIBRARY_PATH=$LIBDIR $folder/worker || exit 1
fi
#  The same with CMake, where it is installed. Debian 12 has 3.25, and newer releases use the policies of 4.4.
with_cmake ()
{
    {
        echo "cmake_minimum_required (VERSION 3.25...4.4)"
        echo "project (names C)"
        echo "find_package (zgrid 0.2 REQUIRED)"
        echo "add_executable (names $(realpath $sources | tr '\n' ' '))"
        echo "target_link_libraries (names zgrid::zgrid)"
        echo "add_executable (worker $(realpath "$srcdir/examples/czmq_worker.c"))"
        echo "target_link_libraries (worker zgrid::zgrid)"
    } > "$folder/CMakeLists.txt"
    cmake -S "$folder" -B "$folder/cmake" -Dzgrid_DIR="$LIBDIR/cmake/zgrid" || exit 1
    cmake --build "$folder/cmake" || exit 1
    built=$((built + 1))
    [ -z "$data" ] || LD_LIBRARY_PATH=$LIBDIR "$folder/cmake/names" "$data" || exit 1
}
command -v cmake > /dev/null && with_cmake
if [ $built -eq 0 ]; then
    echo "nothing to look at: no library in $LIBDIR"
    exit 1
fi
if ! grep -q "^ExecStart=/.*/zgridd " "$UNITDIR/zgridd.service"; then
    echo "no unit of systemd in $UNITDIR, or it names no program"
    exit 1
fi
LD_LIBRARY_PATH=$LIBDIR "$BINDIR/zgridd" --print-config > $folder/config || exit 1
grep -q partitions $folder/config || exit 1
echo "$built programs built against the installed copy"
