#!/bin/sh
#  check_c_library: programs are built against an installed libzgrid-client with pkg-config and CMake, and
#  work with a server. A program that links both libraries works, or is told what to change.
#  INSTALLED names an installation to test instead of this build's.
#  SPDX-License-Identifier: MPL-2.0
#  shellcheck disable=SC2046,SC2086 # Compilers and their flags are lists of words
. "${ZGRID_SOURCE:-.}/tests/system/zgridd.sh"
if ! command -v cmake > /dev/null; then
    echo "cmake is not installed"
    exit 77
fi
sanitizer=
[ "${ZG_SANITIZER:-no}" = no ] || sanitizer=-fsanitize=$ZG_SANITIZER
unset MAKEFLAGS MAKELEVEL
source=$(realpath "$ZGRID_SOURCE")
user=$source/tests/system/c_library_user.c
prefix=${INSTALLED:-$folder/usr}
if [ -z "$INSTALLED" ]; then
    #  With a DESTDIR, the installation leaves the loader's cache alone.
    run make -C "$ZGRID_BUILD" install DESTDIR=/ prefix="$prefix" libdir="$prefix/lib"
    is "make install" 0 "$code"
fi
export PKG_CONFIG_PATH="$prefix/lib/pkgconfig${PKG_CONFIG_PATH:+:$PKG_CONFIG_PATH}"
start

#  build WHAT ARGUMENT...
build ()
{
    what=$1
    shift
    rm -f "$folder/program"
    run ${CC:-cc} $sanitizer -o "$folder/program" "$@"
    is "$what: the build" 0 "$code"
}

#  works WHAT PROGRAM LIBRARIES: LIBRARIES are the shared libraries of zgrid that it must need
works ()
{
    run env LD_LIBRARY_PATH="$prefix/lib" "$2" "$endpoint"
    is "$1: the run" "0 done" "$code $(out)"
    is "$1: its libraries" "$3" "$(readelf -d "$2" | grep -o 'libzgrid[^]]*' | paste -sd ' ')"
}

#  with_static PACKAGE: its dependencies stay shared, because Debian's libzmq cannot be linked statically
with_static ()
{
    [ -f "$prefix/lib/lib$1.a" ] || return 0
    build "lib$1.a" "$user" $(pkg-config --cflags "$1") "$prefix/lib/lib$1.a" \
        $(pkg-config --libs $(pkg-config --print-requires --print-requires-private "$1")) -lpthread -lm
    works "lib$1.a" "$folder/program" ""
}

shared=
if [ -f "$prefix/lib/libzgrid-client.so" ]; then
    shared=libzgrid-client.so.0
    build pkg-config "$user" $(pkg-config --cflags --libs zgrid-client)
    works pkg-config "$folder/program" $shared
fi
with_static zgrid-client
with_static zgrid

#  The package must keep working for projects that ask for an old CMake.
cat > "$folder/CMakeLists.txt" << END
cmake_minimum_required (VERSION 3.13)
project (user C)
find_package (zgrid-client 0.6 REQUIRED)
add_executable (user "$user")
target_link_libraries (user zgrid::client)
END
run cmake -S "$folder" -B "$folder/cmake" -DCMAKE_PREFIX_PATH="$prefix" -DCMAKE_C_FLAGS="$sanitizer"
is "CMake: the configuration" 0 "$code"
run cmake --build "$folder/cmake"
is "CMake: the build" 0 "$code"
works CMake "$folder/cmake/user" "$shared"

cat > "$folder/node.c" << 'END'
#include <stdio.h>
#include <zgrid.h>
int main (void)
{
    zgrid_node_t *node = zgrid_node_new ();
    zgrid_client_t *client = NULL;
    int failed = zgrid_node_start (node) || zgrid_node_client (node, &client)
                 || zgrid_client_put_str (client, "map", "key", "value");
    puts (failed ? zgrid_node_error (node) : "done");
    zgrid_client_destroy (&client);
    zgrid_node_destroy (&node);
    return failed;
}
END

#  embed LIBRARY...: runs that program with these libraries in this order
embed ()
{
    build "$*" "$folder/node.c" $(pkg-config --cflags zgrid) -L"$prefix/lib" \
        -Wl,--no-as-needed $(printf -- '-l%s ' "$@")
    run env LD_LIBRARY_PATH="$prefix/lib" "$folder/program"
}
if [ -f "$prefix/lib/libzgrid.so" ]; then
    embed zgrid zgrid-client
    is "libzgrid first" "0 done" "$code $(out)"
    embed zgrid-client zgrid
    is "libzgrid-client first: exit status" 1 "$code"
    matches "libzgrid-client first" ".*link the program with -lzgrid instead of -lzgrid-client" "$(out)"
fi
stop TERM
sum_up
