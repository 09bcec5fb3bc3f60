#!/bin/sh
#  package-client.sh python|node|java|go DIRECTORY: builds that client's packages into the directory.
#  Python needs CLIENT_PACKAGES, the directory that clients/packages.sh has filled. Maven needs a network.
#  SPDX-License-Identifier: MPL-2.0
set -e
case $#:$1 in
2:python | 2:node | 2:java | 2:go) ;;
*)
    echo "usage: $0 python|node|java|go DIRECTORY" >&2
    exit 2
    ;;
esac
top=$(cd "$(dirname "$0")/.." && pwd)
output=$(cd "$2" && pwd)
version=$(srcdir=$top sh "$top/tools/check-versions.sh")

#  The wheel is built from the source distribution, which shows that the latter is complete.
package_python ()
{
    python=${TEST_PYTHON:-/usr/bin/python3}
    pip="$python -m pip --disable-pip-version-check --no-cache-dir"
    wheels=${CLIENT_PACKAGES:?set it to the directory that clients/packages.sh has filled}/wheels
    $pip install --no-index --find-links "$wheels" --no-compile --target "$work/tools" setuptools
    #  -S hides the system's packages, as pip does when it builds.
    PYTHONPATH=$work/tools "$python" -S -c \
        'import sys; from setuptools import build_meta; build_meta.build_sdist(sys.argv[1])' "$output"
    $pip wheel --no-index --find-links "$wheels" --no-deps --wheel-dir "$output" \
        "$output/zgrid-$version.tar.gz"
}

package_node ()
{
    npm pack --offline --no-update-notifier --cache "$work/cache" --pack-destination "$output"
}

package_java ()
{
    install -D -m 644 LICENSE src/main/resources/META-INF/LICENSE
    mvn --batch-mode --no-transfer-progress -Dmaven.test.skip=true package
    cp target/*.jar "$output"
    cp pom.xml "$output/zgrid-client-$version.pom"
}

#  The module's path has no host name, so no proxy can serve it. Users unpack it and add a replace directive.
package_go ()
{
    tar -czf "$output/$name.tar.gz" --owner=0 --group=0 --sort=name --exclude='*_test.go' -C .. "$name"
}

#  The tools write into the directory that they build, so they get a copy.
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' HUP INT TERM
name=zgrid-$1-$version
cp -R --no-preserve=mode "$top/clients/$1" "$work/$name"
cd "$work/$name"
rm -rf build target ./*.egg-info
cp "$top/LICENSE" .
"package_$1"
