#!/bin/sh
#  install.sh FOLDER [all]: the clients that the recipes use, from their registries, into FOLDER: those of
#  Python and Node.js, and asynq; with "all" also the others of Go, Java and Rust, if their compilers exist.
#  The job queues go into FOLDER/queues. Nothing is fetched if it is there.
#  SPDX-License-Identifier: MPL-2.0
set -e
here=$(cd "$(dirname "$0")" && pwd)
mkdir -p "${1:?a folder is missing}"
folder=$(cd "$1" && pwd)
#  Django 6 needs a newer Python than that of Debian 12
python="redis==8.2.1 valkey==6.2.0 Django==5.2.20 django-redis==7.0.0"

if [ "$(cat "$folder/python.installed" 2>/dev/null)" != "$python" ]; then
    rm -rf "$folder/python" "$folder/python.installed"
    #  shellcheck disable=SC2086
    /usr/bin/python3 -m pip --disable-pip-version-check --quiet install --root-user-action=ignore \
        --target "$folder/python" $python
    echo "$python" > "$folder/python.installed"
fi
sh "$here/../node/install.sh" "$folder/node" "$here/node"
sh "$here/../queues/install.sh" "$folder/queues" "$2"
sh "$here/../sentinel/install.sh" "$folder/sentinel"
export GOFLAGS=-mod=readonly GOTOOLCHAIN=local
if [ -x "$(command -v go)" ] && [ "$(go env GOVERSION | cut -d. -f2)" -ge 23 ]; then
    (cd "$here/asynq" && go build -buildvcs=false -o "$folder/asynq_recipes" .)
fi
[ "$2" = all ] || exit 0

if [ -x "$(command -v go)" ]; then
    (cd "$here/go" && go build -buildvcs=false -o "$folder/go_recipes" .)
    (cd "$here/olric" && go build -buildvcs=false -o "$folder/olric_recipes" .)
    (cd "$here/olric" && go build -buildvcs=false -o "$folder/olric_server" \
        github.com/olric-data/olric/cmd/olric-server)
fi
if [ -x "$(command -v mvn)" ]; then
    mvn --quiet --batch-mode --file "$here/java/pom.xml" \
        dependency:copy-dependencies "-DoutputDirectory=$folder/java"
    javac --release 17 -proc:none -cp "$folder/java/*" -d "$folder/java" "$here/java/Recipes.java"
fi
if [ -x "$(command -v cargo)" ]; then
    cargo build --quiet --locked --manifest-path "$here/rust/Cargo.toml" --target-dir "$folder/rust"
fi
