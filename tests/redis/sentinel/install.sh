#!/bin/sh
#  install.sh DIRECTORY: builds the Go and Java programs into DIRECTORY, if Go and Maven are available.
#  ../recipes/install.sh calls this, and installs the libraries of the other programs.
#  SPDX-License-Identifier: MPL-2.0
set -e
here=$(cd "$(dirname "$0")" && pwd)
mkdir -p "${1:?a directory is missing}"
target=$(cd "$1" && pwd)

export GOFLAGS=-mod=readonly GOTOOLCHAIN=local
if [ -x "$(command -v go)" ] && [ "$(go env GOVERSION | cut -d. -f2)" -ge 26 ]; then
    (cd "$here/go" && go build -buildvcs=false -o "$target/go/app" .)
fi
if [ -x "$(command -v mvn)" ]; then
    cd "$target"
    if ! cmp -s "$here/pom.xml" java/pom.xml; then
        rm -rf java
        cp -f "$here/pom.xml" .
        mvn --quiet --batch-mode dependency:copy-dependencies -DoutputDirectory=java
        mv pom.xml java
    fi
    javac --release 17 -proc:none -cp 'java/*' -d java "$here/SentinelApp.java"
fi
