#!/bin/sh
#  install.sh DIRECTORY: builds the Go and Java programs into DIRECTORY, if their languages are recent enough.
#  ../recipes/install.sh calls this, and installs the libraries of the other programs.
#  SPDX-License-Identifier: MPL-2.0
set -e
here=$(cd "$(dirname "$0")" && pwd)
#  shellcheck source=tools/toolchains.sh
. "$here/../../../tools/toolchains.sh"
mkdir -p "${1:?a directory is missing}"
target=$(cd "$1" && pwd)

export GOFLAGS=-mod=readonly GOTOOLCHAIN=local
if has_go; then
    (cd "$here/go" && go build -buildvcs=false -o "$target/go/app" .)
fi
if has_java && [ -x "$(command -v mvn)" ]; then
    cd "$target"
    if ! cmp -s "$here/pom.xml" java/pom.xml; then
        rm -rf java
        cp -f "$here/pom.xml" .
        mvn --quiet --batch-mode dependency:copy-dependencies -DoutputDirectory=java
        mv pom.xml java
    fi
    javac --release 25 -proc:none -cp 'java/*' -d java "$here/SentinelApp.java"
fi
