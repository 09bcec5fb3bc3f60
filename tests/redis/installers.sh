# shellcheck shell=sh
#  installers.sh: functions for the download scripts, which source this file and run with `set -e`.
#  SPDX-License-Identifier: MPL-2.0

python=${TEST_PYTHON:-/usr/bin/python3}

#  install NAME FUNCTION PACKAGE...: calls the function in the empty directory NAME
install ()
{
    name=$1
    installer=$2
    shift 2
    #  Packages that pip has installed work only with the same release of Python.
    contents="$* $("$python" --version)"
    [ "$(cat "$name.installed" 2>/dev/null)" != "$contents" ] || return 0
    rm -rf "$name" "$name.installed"
    mkdir "$name"
    (cd "$name" || exit; "$installer" "$@")
    echo "$contents" > "$name.installed"
}

from_pypi ()
{
    "$python" -m pip --disable-pip-version-check --quiet install --root-user-action=ignore --target . "$@"
}

#  from_debian RELEASE PACKAGE...: unpacks packages of any Debian release, without installing them or their
#  dependencies
from_debian ()
{
    release=$1
    shift
    mkdir -p apt/lists/partial
    keyring=/usr/share/keyrings/debian-archive-keyring.gpg
    echo "deb [signed-by=$keyring] http://deb.debian.org/debian $release main" > apt/sources.list
    cat > apt/apt.conf <<END
Dir::Etc::SourceList "$PWD/apt/sources.list";
Dir::Etc::SourceParts "-";
Dir::State::Lists "$PWD/apt/lists";
Dir::Cache "$PWD/apt";
END
    apt-get -qq -c apt/apt.conf update
    apt-get -qq -c apt/apt.conf download "$@"
    for package in ./*.deb; do
        dpkg -x "$package" .
    done
    rm -r apt ./*.deb
}
