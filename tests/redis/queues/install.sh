#!/bin/sh
#  install.sh DIRECTORY [all]: installs Celery, FastStream, BullMQ and, if Ruby and apt-get are available,
#  Sidekiq into DIRECTORY. With "all", it also installs the other libraries of ../job_queues.py.
#  Nothing is downloaded twice.
#  SPDX-License-Identifier: MPL-2.0
set -e
here=$(cd "$(dirname "$0")" && pwd)
mkdir -p "${1:?a directory is missing}"
cd "$1"

#  install NAME FUNCTION PACKAGE...: calls the function in the empty directory NAME
install ()
{
    name=$1
    installer=$2
    shift 2
    [ "$(cat "$name.installed" 2>/dev/null)" != "$*" ] || return 0
    rm -rf "$name" "$name.installed"
    mkdir "$name"
    (cd "$name"; "$installer" "$@")
    echo "$*" > "$name.installed"
}

from_pypi ()
{
    /usr/bin/python3 -m pip --disable-pip-version-check --quiet install --root-user-action=ignore \
        --target . "$@"
}

#  from_debian RELEASE PACKAGE...: Debian 12 has only Sidekiq 6. These packages are pure Ruby, and are
#  unpacked rather than installed.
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

install celery from_pypi celery==5.7.0 kombu==5.7.0 redis==8.2.1
install faststream from_pypi faststream==0.7.8 redis==7.4.1
sh "$here/../node/install.sh" node "$here/node"
if [ -x "$(command -v ruby)" ] && [ -x "$(command -v apt-get)" ]; then
    gems='ruby-sidekiq ruby-redis-client ruby-connection-pool ruby-rack'
    if ruby -e 'exit Gem.ruby_version >= Gem::Version.new("3.2")'; then
        # shellcheck disable=SC2086
        install ruby from_debian forky $gems
    else
        echo "Sidekiq 7 is installed, because Sidekiq 8 needs Ruby 3.2 or later"
        # shellcheck disable=SC2086
        install ruby from_debian trixie $gems ruby-concurrent
    fi
else
    echo "Sidekiq is not installed, because that needs Ruby 2.7 or later and apt-get"
fi
[ "$2" = all ] || exit 0

install python from_pypi rq==3.1.0 dramatiq==2.2.1 huey==3.5.5 channels==4.3.2 channels-redis==4.3.0 \
    redis==8.2.1
#  Flask-Limiter does not accept redis-py 8 yet
install limiter from_pypi flask-limiter==4.1.1 limits==5.8.0 redis==7.4.1
