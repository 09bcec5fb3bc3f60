#!/bin/sh
#  usage: tools/release.sh
#
#  Builds the tarball, the Debian packages and the clients' packages from the last commit, installs them in
#  a temporary directory, and runs their examples. If all pass, build/release gets the packages and their
#  checksums. Nothing is published. See doc/dev/releasing.md.
#
#  For a faster trial run: DEB_BUILD_OPTIONS=noopt CC="ccache gcc" tools/release.sh
#
#  SPDX-License-Identifier: MPL-2.0
if [ $# -gt 0 ]; then
    sed -n '2,8s/^# *//p' "$0"
    [ "$1" = --help ] || exit 2
    exit 0
fi
cd "$(dirname "$0")/.." || exit 1
TOP=$(pwd -P)
LOGS=$TOP/build/logs/release
OUTPUT=$TOP/build/release
ACTIONLINT=github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
. tools/steps.sh
. tools/toolchains.sh

export CLIENT_PACKAGES="${CLIENT_PACKAGES:-$TOP/build/client-packages}" CONFIG_SHELL=/bin/sh
#  Debian's Python is too old to install the client, so the default is the one that ./runtests sets up.
export TEST_PYTHON="${TEST_PYTHON:-$TOP/build/venv/bin/python3}"
#  The caller's settings must not reach the builds, or point the examples at other code or servers.
#  shellcheck disable=SC2046
unset MAKEFLAGS MAKELEVEL srcdir PYTHONPATH NODE_PATH CLASSPATH $(env | grep -oE '^ZG(RID)?_[A-Z0-9_]+')
umask 022

#  stage NAME ADVICE COMMAND...: runs a step, and stops with the advice if it fails
stage ()
{
    name=$1
    advice=$2
    shift 2
    step "$name" "$LOGS/$(echo "$name" | tr -cs 'A-Za-z0-9\n' '-').log" "$@" && return
    echo "The release failed at the step '$name'. $advice"
    echo "Commit any changes, and run tools/release.sh again."
    echo "The unfinished files are in $work; delete it when you no longer need them."
    exit 1
}

limited ()
{
    timeout --foreground --verbose --kill-after=10 "${RELEASE_STEP_SECONDS:-3600}" "$@"
}

#  ---- Checking the source

check_tools ()
{
    missing=
    for tool in dpkg-buildpackage cmake npm; do
        command -v $tool > /dev/null || missing="$missing $tool"
    done
    for module in pip zmq msgpack; do
        "$TEST_PYTHON" -c "import $module" 2> /dev/null || missing="$missing $module (for $TEST_PYTHON)"
    done
    "$TEST_PYTHON" -c 'import sys; sys.exit(sys.version_info < (3, 15))' \
        || missing="$missing Python (3.15 or later)"
    has_go || missing="$missing go"
    has_java || missing="$missing java"
    has_node || missing="$missing node"
    has_release "Maven 3.10" 'Apache Maven 3\.' 10 mvn --batch-mode --version || missing="$missing mvn"
    [ -z "$missing" ] || echo "not installed:$missing"
    dpkg-checkbuilddeps -P nocheck && [ -z "$missing" ]
}

#  ---- Building

#  The build notices only missing C files, so the tarball is also compared with the commit.
build_tarball ()
{
    limited sh -c './autogen.sh && ./configure && make dist' || return 1
    tar -tzf "$tarball" | cut -d / -f 2- > "$work/distributed"
    ! git -C "$TOP" ls-tree -r --name-only "$commit" | grep -vE '^\.(git|ci/)' \
        | grep -vxFf "$work/distributed" | sed 's/^/not in the tarball: /' | grep . || return 1
    cp "$tarball" "$packages"
}

#  This is the only step that compiles zgrid. It starts from the tarball, which `-o dist` leaves as it is.
build_debian ()
{
    limited make -o dist deb && mkdir "$packages/debian" && cp deb/*.deb "$packages/debian"
}

#  ---- Installing and testing

#  The packages are only unpacked, because their maintainer scripts would change this machine.
test_debian ()
{
    for package in "$packages"/debian/*.deb; do
        dpkg-deb --extract "$package" "$root" || return 1
    done
    sed -i "s|=/usr|=$root/usr|" "$libdir"/pkgconfig/*.pc \
        && in_root sh debian/zgridd.postinst configure \
        && in_root zgridd --version | grep -wF "$version" \
        && in_root sh debian/tests/main-job
}

in_root ()
{
    limited env DPKG_ROOT="$root" PATH="$root/usr/bin:$PATH" LD_LIBRARY_PATH="$libdir" \
        PKG_CONFIG_PATH="$libdir/pkgconfig" ZGRID_BUILD="$root/usr/bin" ZGRID_SOURCE="$PWD" "$@"
}

install_clients ()
{
    mkdir -p "$clients/go" \
        && limited "$TEST_PYTHON" -m pip --disable-pip-version-check install --no-index \
            --find-links "$CLIENT_PACKAGES/wheels" --target "$clients/python" "$packages"/python/*.whl \
        && limited npm install --offline --no-audit --no-fund --no-update-notifier --cache "$work/npm" \
            --prefix "$clients" "$packages"/node/*.tgz \
        && cp "$packages/java/zgrid-client-$version.jar" "$clients/zgrid-client.jar" \
        && tar -xzf "$packages"/go/*.tar.gz --strip-components=1 -C "$clients/go"
}

write_checksums ()
{
    (cd "$packages" && find . -type f -printf '%P\n' | LC_ALL=C sort | xargs sha256sum) > "$work/SHA256SUMS" \
        && mv "$work/SHA256SUMS" "$packages" && mv -T "$packages" "$OUTPUT" \
        && (cd "$OUTPUT" && sha256sum --check SHA256SUMS)
}

#  ---- The procedure

if [ "$(git rev-parse --show-toplevel 2> /dev/null)" != "$TOP" ]; then
    echo "cannot build a release: the repository's history is not here; run this in a git checkout"
    exit 77
fi
commit=$(git rev-parse --short HEAD) || exit 1
echo "Building a release from commit $commit. The logs are in $LOGS."
[ -z "$(git status --porcelain)" ] || echo "warning: uncommitted changes are not included"
rm -rf "$OUTPUT" "$LOGS"
work=$(mktemp -d -t zgrid-release.XXXXXX) || exit 1
trap 'rm -rf "$work"; exit 1' HUP INT TERM
#  With these, ccache finds the objects of a run in another temporary directory.
export CCACHE_BASEDIR="$work" CCACHE_NOHASHDIR=1
packages=$work/packages
root=$work/root
clients=$work/clients
git archive --prefix=source/ "$commit" | tar -x --no-same-permissions -C "$work" || exit 1
cd "$work/source" && mkdir "$packages" || exit 1

stage "check the versions" "Correct the files listed above." sh tools/check-versions.sh
stage "check the tools" "Install what is missing; see doc/dev/releasing.md." check_tools
version=$(sh tools/check-versions.sh)
tarball=zgrid-$version.tar.gz
libdir=$root/usr/lib/$(dpkg-architecture --query DEB_HOST_MULTIARCH)
stage "check the CI workflow" "Correct the workflow, or check that Go can download actionlint." \
    limited go run $ACTIONLINT .github/workflows/*.yml
stage "download the packaging tools" "Check that pip and npm can reach their registries." \
    limited sh clients/packages.sh "$CLIENT_PACKAGES"

stage "build the tarball" "If a file is missing, add it to EXTRA_DIST in its local.mk." build_tarball
for client in python node java go; do
    mkdir "$packages/$client"
    stage "build the $client package" "To repeat only this step, run tools/package-client.sh." \
        limited sh tools/package-client.sh $client "$packages/$client"
done
stage "build the Debian packages" "To repeat only this step, run 'make deb'." build_debian

stage "unpack the Debian packages and run the C examples" "Check the file lists in debian/." test_debian
stage "install the clients" "Check the package metadata in clients/." install_clients
stage "run the client examples" "Check that the client's package includes all of its files." \
    in_root "$TEST_PYTHON" -B tests/system/check_client_readmes.py "$clients"
stage "write the checksums" "Check the free space and permissions of $TOP/build." write_checksums

echo "zgrid $version is in $OUTPUT. Nothing was published."
sed 's/^[0-9a-f]*//' "$OUTPUT/SHA256SUMS"
case $DEB_BUILD_OPTIONS in
*noopt*) echo "Do not publish these packages: they are not optimized." ;;
esac
grep -q "^## $version - " CHANGELOG.md \
    || echo "Do not publish these packages: CHANGELOG.md has no heading '## $version - DATE'."
cd "$TOP" && rm -rf "$work"
