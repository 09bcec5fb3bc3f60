#!/bin/sh
#  install.sh DIRECTORY: installs zeromq.js, go-zeromq and JeroMQ there, if their languages are recent
#  enough. Nothing is downloaded twice. It also builds the example clients in C++ and Rust, if Debian's
#  packages of their libraries are installed.
#  SPDX-License-Identifier: MPL-2.0
set -e
here=$(cd "$(dirname "$0")" && pwd)
#  shellcheck source=tools/toolchains.sh
. "$here/../../../tools/toolchains.sh"
mkdir -p "${1:?a directory is missing}"
directory=$(cd "$1" && pwd)
#  Without a home Go has no place for its cache
export HOME="${HOME:-$directory}" GOFLAGS="-mod=readonly -modcacherw" GOTOOLCHAIN=local

sh "$here/../../redis/node/install.sh" "$directory/node" "$here/node"
if has_go; then
    (cd "$here/go" && go build -buildvcs=false -o "$directory/go_client" .)
fi
if has_java && [ -x "$(command -v mvn)" ] && ! cmp -s "$here/java/pom.xml" "$directory/java/pom.xml"; then
    rm -rf "$directory/java"
    mvn --quiet --batch-mode --file "$here/java/pom.xml" \
        dependency:copy-dependencies "-DoutputDirectory=$directory/java"
    cp "$here/java/pom.xml" "$directory/java"
fi
cpp=$here/../../../examples/cpp/client.cpp
if [ -f /usr/include/zmq.hpp ] && ! cmp -s "$cpp" "$directory/client.cpp"; then
    c++ -std=c++23 -DMSGPACK_NO_BOOST -Wall -Wextra -Werror "$cpp" -lzmq -o "$directory/cpp_client"
    cp -f "$cpp" "$directory"
fi
if [ -x "$(command -v cargo)" ] && [ -d /usr/share/cargo/registry ]; then
    sh "$here/cargo.sh" "$directory" build
fi
