#!/bin/sh
#  install.sh FOLDER [all]: the clients that the recipes use, from their registries, into FOLDER: those of
#  Python and Node.js, and asynq; with "all" also the others of Go, Java and Rust, if their compilers exist.
#  The job queues go into FOLDER/queues. Nothing is fetched if it is there.
#  SPDX-License-Identifier: MPL-2.0
set -e
here=$(cd "$(dirname "$0")" && pwd)
#  shellcheck source=tests/redis/installers.sh
. "$here/../installers.sh"
#  shellcheck source=tools/toolchains.sh
. "$here/../../../tools/toolchains.sh"
mkdir -p "${1:?a folder is missing}"
folder=$(cd "$1" && pwd)

#  Django 6 needs a newer Python than that of Debian 12.
(
    cd "$folder"
    install python from_pypi redis==8.2.1 valkey==6.2.0 django-redis==7.0.0 \
        "Django==6.1.4; python_version >= '3.12'" "Django==5.2.20; python_version < '3.12'"
)
sh "$here/../node/install.sh" "$folder/node" "$here/node"
sh "$here/../queues/install.sh" "$folder/queues" "$2"
sh "$here/../sentinel/install.sh" "$folder/sentinel"
export GOFLAGS=-mod=readonly GOTOOLCHAIN=local
if has_go; then
    (cd "$here/asynq" && go build -buildvcs=false -o "$folder/asynq_recipes" .)
fi
[ "$2" = all ] || exit 0

if has_go; then
    (cd "$here/go" && go build -buildvcs=false -o "$folder/go_recipes" .)
    (cd "$here/olric" && go build -buildvcs=false -o "$folder/olric_recipes" .)
    (cd "$here/olric" && go build -buildvcs=false -o "$folder/olric_server" \
        github.com/olric-data/olric/cmd/olric-server)
fi
if has_java && [ -x "$(command -v mvn)" ]; then
    #  The jars of earlier versions would stay on the class path.
    rm -rf "$folder/java"
    mvn --quiet --batch-mode --file "$here/java/pom.xml" \
        dependency:copy-dependencies "-DoutputDirectory=$folder/java"
    javac --release 25 -proc:none -cp "$folder/java/*" -d "$folder/java" "$here/java/Recipes.java"
fi
if has_rust; then
    cargo build --quiet --locked --manifest-path "$here/rust/Cargo.toml" --target-dir "$folder/rust"
fi
