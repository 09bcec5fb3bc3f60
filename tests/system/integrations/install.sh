#!/bin/sh
#  install.sh DIRECTORY: installs tooz and Salt with their test suites into DIRECTORY, for
#  ../check_integration_*.py. Each gets the version of Python that its users have, from conda-forge.
#  It needs micromamba and a C compiler. Nothing is downloaded twice.
#  SPDX-License-Identifier: MPL-2.0
set -e
here=$(cd "$(dirname "$0")" && pwd)
#  shellcheck source=tests/redis/installers.sh
. "$here/../../redis/installers.sh"
mkdir -p "${1:?a directory is missing}"
cd "$1"

if [ ! -x "$(command -v micromamba)" ]; then
    echo "tooz and Salt are not installed, because their versions of Python need micromamba"
    exit 0
fi

run_pip ()
{
    env/bin/python3 -m pip --disable-pip-version-check --quiet "$@"
}

#  with_python VERSION PACKAGE...: installs that Python into env, and the packages into it
with_python ()
{
    micromamba create --quiet --yes --prefix "$PWD/env" --override-channels --channel conda-forge \
        "python=$1" pip
    shift
    run_pip install --root-user-action=ignore "$@"
}

#  salt_with_tests PYTHON_VERSION VERSION PACKAGE...: only Salt's source archive has its tests
salt_with_tests ()
{
    python_version=$1
    version=$2
    shift 2
    with_python "$python_version" "salt==$version" "$@"
    run_pip download --no-deps --no-binary salt "salt==$version"
    archive=salt-$version.tar.gz
    mkdir upstream
    tar -xf "$archive" -C upstream --strip-components=1 "salt-$version/tests/support/mock.py" \
        "salt-$version/tests/pytests/functional/cache/helpers.py"
    rm "$archive"
}

#  Python 3.11 is the oldest that OpenStack and the zgrid package support. The suite of tooz imports its other
#  drivers, and therefore their libraries. Our own test needs pyzmq.
install tooz with_python 3.11 tooz==9.2.0 pytest==9.2.0 testtools==2.9.2 fixtures==4.3.2 etcd3gw==2.8.0 \
    pymemcache==4.0.0 redis==8.2.1 sysv-ipc==1.2.0 msgpack==1.2.4 pyzmq==27.3.0
#  Salt's own packages bring Python 3.14.
install salt salt_with_tests 3.14 3008.4 pytest==9.2.0 mock==5.2.0 msgpack==1.2.4
