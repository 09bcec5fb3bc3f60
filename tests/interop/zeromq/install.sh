#!/bin/sh
#  install.sh FOLDER: what clients with zeromq.js need, and with go-zeromq and JeroMQ as far as Go and Maven
#  are here, from their registries into FOLDER. Nothing is fetched if it is there. It also builds the example
#  clients in C++ and Rust, if Debian's packages of their libraries are installed.
#  SPDX-License-Identifier: MPL-2.0
set -e
here=$(cd "$(dirname "$0")" && pwd)
mkdir -p "${1:?a directory is missing}"
directory=$(cd "$1" && pwd)
#  Without a home Go has no place for its cache
export HOME="${HOME:-$directory}" GOFLAGS="-mod=readonly -modcacherw" GOTOOLCHAIN=local

sh "$here/../../redis/node/install.sh" "$directory/node" "$here/node"
#  Debian 12 has 1.19, which cannot read go.mod
if [ -x "$(command -v go)" ] && [ "$(go env GOVERSION | cut -d. -f2)" -ge 23 ]; then
    (cd "$here/go" && go build -buildvcs=false -o "$directory/go_client" .)
fi
if [ -x "$(command -v mvn)" ] && ! cmp -s "$here/java/pom.xml" "$directory/java/pom.xml"; then
    rm -rf "$directory/java"
    mvn --quiet --batch-mode --file "$here/java/pom.xml" \
        dependency:copy-dependencies "-DoutputDirectory=$directory/java"
    cp "$here/java/pom.xml" "$directory/java"
fi
cpp=$here/../../../examples/cpp/client.cpp
if [ -f /usr/include/zmq.hpp ] && ! cmp -s "$cpp" "$directory/client.cpp"; then
    c++ -std=c++17 -DMSGPACK_NO_BOOST -Wall -Wextra -Werror "$cpp" -lzmq -o "$directory/cpp_client"
    cp -f "$cpp" "$directory"
fi
if [ -x "$(command -v cargo)" ] && [ -d /usr/share/cargo/registry ]; then
    sh "$here/cargo.sh" "$directory" build
fi
