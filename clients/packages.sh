#!/bin/sh
#  packages.sh FOLDER [django]: what the tests of the clients need from others, into FOLDER: a linter for
#  Node.js; cachelib and Keyv with their tests for caches; what builds and runs the package of Python;
#  Flask, Django and gevent; and Django's own tests, which take longer than all others to install. Nothing is
#  fetched if it is there.
#  SPDX-License-Identifier: MPL-2.0
set -e
#  shellcheck source=tools/toolchains.sh
. "$(dirname "$0")/../tools/toolchains.sh"
folder=${1:?a folder is missing}
python=${TEST_PYTHON:-/usr/bin/python3}
#  Django 6 needs a newer Python than that of Debian 12.
django=Django==6.1.4
"$python" -c 'import sys; sys.exit(sys.version_info < (3, 12))' || django=Django==5.2.20
sources="cachelib==0.17.2"
wheels="setuptools==84.2.1 msgpack==1.2.4"
frameworks="$django asgiref==3.14.1 sqlparse==0.6.1 Flask==3.1.3 Flask-Caching==2.5.1
    Flask-Session==0.8.0 blinker==1.9.0 cachelib==0.17.2 click==8.5.1 itsdangerous==2.2.0 Jinja2==3.1.6
    MarkupSafe==3.0.4 msgspec==0.23.0 Werkzeug==3.1.9
    gevent==26.9.0 greenlet==3.5.6 zope.event==6.2 zope.interface==8.7"
if [ "$2" = django ]; then
    sources="$sources $django"
fi
suite="@keyv/test-suite@2.1.2"
#  The suite is written for Keyv 5 and bignumber.js 9.
#  Debian's TypeScript cannot read the types of Node.js 26.
node="keyv@6.3.0 keyv5@npm:keyv@5.6.0 bignumber.js@9 json-bigint@1 timekeeper@2
    eslint@10 typescript@7 @types/node@26"
has_node || node=
contents="$("$python" --version) $sources $wheels $frameworks $suite $node"
if [ "$(cat "$folder/installed" 2>/dev/null)" = "$contents" ]; then
    exit 0
fi
rm -rf "$folder"
mkdir -p "$folder/sources"
cd "$folder"

#  The tests of Python's packages are in the source distributions alone
get_python ()
{
    pip="$python -m pip --disable-pip-version-check --quiet"
    #  shellcheck disable=SC2086
    $pip download --no-deps --no-binary :all: --dest sources $sources
    for archive in sources/*.tar.gz; do
        tar -xzf "$archive" -C sources
        rm "$archive"
    done
    #  shellcheck disable=SC2086
    $pip download --no-deps --only-binary :all: --dest wheels $wheels
    #  shellcheck disable=SC2086
    $pip install --no-deps --target python $frameworks
}

#  Without what Keyv's tests bring to run themselves
get_node ()
{
    echo '{ "private": true, "type": "module" }' > package.json
    #  shellcheck disable=SC2086
    npm install --ignore-scripts --no-audit --no-fund --silent $node
    mkdir -p node_modules/@keyv/test-suite
    tar -xzf "$(npm pack --silent $suite)" --strip-components=1 -C node_modules/@keyv/test-suite
}

get_python &
[ -z "$node" ] || get_node
wait $!
echo "$contents" > installed
