#!/bin/sh
#  install.sh DIRECTORY: installs each release in releases.txt into DIRECTORY/LIBRARY-VERSION, with a script
#  `run` that starts its program. It needs pip, npm, Maven, apt-get and PHP 8.2. A library is left out if
#  its language is too old. Nothing is downloaded twice.
#  SPDX-License-Identifier: MPL-2.0
set -e
here=$(cd "$(dirname "$0")" && pwd)
#  shellcheck source=tools/toolchains.sh
. "$here/../../../tools/toolchains.sh"
#  shellcheck source=tests/redis/installers.sh
. "$here/../installers.sh"
mkdir -p "${1:?a directory is missing}"
cd "$1"
top=$PWD
export GOFLAGS=-mod=readonly GOTOOLCHAIN=local

#  launcher WORD...: writes the current release's script `run`
launcher ()
{
    mkdir -p "$directory"
    { printf '#!/bin/sh\nexec' && printf " '%s'" "$@" && echo; } > "$directory/run"
    chmod +x "$directory/run"
}

#  from_maven GROUP ARTIFACT VERSION
from_maven ()
{
    mvn --quiet --batch-mode --file "$here/java/pom.xml" dependency:copy-dependencies \
        -DoutputDirectory="$PWD" -Dlibrary.group="$1" -Dlibrary.artifact="$2" -Dlibrary.version="$3"
}

#  java_program CLASS GROUP ARTIFACT VERSION
java_program ()
{
    has_java || return 0
    install "$library-$version" from_maven "$2" "$3" "$4"
    javac --release 25 -proc:none -cp "$directory/*" -d "$directory" \
        "$here/java/Steps.java" "$here/java/$1.java"
    launcher java -Xmx100m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp "$directory:$directory/*" "$1"
}

#  go_program MODFILE: one module cannot require two releases of rueidis
go_program ()
{
    has_go || return 0
    (cd "$here/go" && go build -buildvcs=false -modfile "$1" -o "$directory/steps" "./$library")
    launcher "$directory/steps" "$version"
}

rust_program ()
{
    has_rust || return 0
    cargo build --quiet --locked --manifest-path "$here/rust/Cargo.toml" --target-dir "$top/rust"
    launcher "$top/rust/debug/redis-matrix" "$version"
}

#  predis_program DEBIAN_RELEASE
predis_program ()
{
    install "$library-$version" from_debian "$1" "php-predis=$version-*"
    launcher php -n -d display_errors=stderr -d "include_path=$directory/usr/share/php" \
        "$here/php_steps.php" predis
}

#  phpredis_program PHP_COMMAND...
phpredis_program ()
{
    extensions=$(echo "$directory"/usr/lib/php/2*)
    launcher "$@" -n -d display_errors=stderr -d "extension_dir=$extensions" -d extension=igbinary \
        -d extension=redis "$here/php_steps.php" phpredis
}

sh "$here/../node/install.sh" node "$here/node"
while read -r library version <&3; do
    directory=$top/$library-$version
    case $library-$version in
    '#'*) ;;
    redis-py-*)
        install "$library-$version" from_pypi "redis==$version"
        launcher env "PYTHONPATH=$directory" "$python" -B "$here/redis_py_steps.py"
        ;;
    ioredis-* | node-redis-*)
        launcher env "NODE_PATH=$top/node/node_modules" node "$here/node/steps.js" "$library" "$version"
        ;;
    rueidis-1.0.19) go_program previous.mod ;;
    go-redis-* | rueidis-*) go_program go.mod ;;
    jedis-*) java_program "Jedis${version%%.*}Steps" redis.clients jedis "$version" ;;
    lettuce-*) java_program LettuceSteps io.lettuce lettuce-core "$version.RELEASE" ;;
    redis-rs-*) rust_program ;;
    predis-2.*) predis_program trixie ;;
    predis-1.*) predis_program bookworm ;;
    phpredis-6.*)
        #  This build needs the PHP of Debian 13, which in turn needs that release's C library.
        install "$library-$version" from_debian trixie "php8.4-redis=$version-*" php8.4-igbinary php8.4-cli \
            libc6 libssl3t64 libzstd1
        loader=$(echo "$directory"/usr/lib/*-linux-gnu/ld-linux*)
        phpredis_program "$loader" --library-path "$(dirname "$loader")" "$directory/usr/bin/php8.4"
        ;;
    phpredis-5.*)
        install "$library-$version" from_debian bookworm "php8.2-redis=$version+*" php8.2-igbinary
        phpredis_program php
        ;;
    *)
        echo "install.sh does not know how to install $library $version"
        exit 1
        ;;
    esac
done 3< "$here/releases.txt"
