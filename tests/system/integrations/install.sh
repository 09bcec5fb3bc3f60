#!/bin/sh
#  install.sh DIRECTORY: installs tooz and Salt with their test suites into DIRECTORY, for
#  ../check_integration_*.py. It needs pip and a C compiler. Nothing is downloaded twice.
#  SPDX-License-Identifier: MPL-2.0
set -e
here=$(cd "$(dirname "$0")" && pwd)
#  shellcheck source=tests/redis/installers.sh
. "$here/../../redis/installers.sh"
mkdir -p "${1:?a directory is missing}"
cd "$1"

#  salt_from_source VERSION PACKAGE...: only Salt's source archive has its tests
salt_from_source ()
{
    version=$1
    shift
    "$python" -m pip --disable-pip-version-check --quiet download --no-deps --no-binary salt "salt==$version"
    archive=salt-$version.tar.gz
    from_pypi "./$archive" "$@"
    mkdir upstream
    tar -xf "$archive" -C upstream --strip-components=1 "salt-$version/tests/support/mock.py" \
        "salt-$version/tests/pytests/functional/cache/helpers.py"
    rm "$archive"
}

#  The suite of tooz imports its other drivers, and therefore their libraries.
install tooz from_pypi tooz==9.2.0 pytest==9.2.0 testtools==2.9.2 fixtures==4.3.2 etcd3gw==2.8.0 \
    pymemcache==4.0.0 redis==8.2.1 sysv-ipc==1.2.0
install salt salt_from_source 3008.4 pytest==9.2.0 mock==5.2.0
