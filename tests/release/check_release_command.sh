#!/bin/sh
#  check_release_command: the packages' versions agree, and tools/release.sh stops before it builds anything
#  if they do not. `./runtests all` runs the whole command.
#  SPDX-License-Identifier: MPL-2.0
set -ex
cd "${ZGRID_SOURCE:-.}"
unset srcdir
version=$(sh tools/check-versions.sh)
command -v git || exit 77
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
files=$(awk '$1 == "compare" && $2 != "()" { print $2 }' tools/check-versions.sh)
#  shellcheck disable=SC2086
cp --parents --no-preserve=mode $files configure.ac tools/*.sh "$work"
cd "$work"

#  release STATUS [ARGUMENT]
release ()
{
    expected=$1
    shift
    status=0
    TMPDIR=$work sh tools/release.sh "$@" > output 2>&1 || status=$?
    cat output
    [ $status -eq "$expected" ]
}

release 0 --help
release 2 --publish
release 77

sed -i "/^AC_INIT/s/$version/99.0.0/" configure.ac
git init -q
git add .
git -c user.name=test -c user.email=test@localhost -c commit.gpgsign=false commit -q -m test
mkdir -p build/release
release 1
for file in $files; do
    grep -qF "$file has version '$version', but configure.ac has '99.0.0'" output
done
grep -q "run tools/release.sh again" output
#  The packages of an earlier run must not be mistaken for this run's.
[ ! -e build/release ]
