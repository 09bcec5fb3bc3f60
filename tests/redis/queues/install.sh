#!/bin/sh
#  install.sh DIRECTORY [all]: installs Celery, FastStream, BullMQ and, if Ruby and apt-get are available,
#  Sidekiq into DIRECTORY. With "all", it also installs the other libraries of ../job_queues.py.
#  Nothing is downloaded twice.
#  SPDX-License-Identifier: MPL-2.0
set -e
here=$(cd "$(dirname "$0")" && pwd)
#  shellcheck source=tests/redis/installers.sh
. "$here/../installers.sh"
mkdir -p "${1:?a directory is missing}"
cd "$1"

#  Kombu's Redis transport imports packaging, but does not declare that dependency.
install celery from_pypi celery==5.7.0 kombu==5.7.0 redis==8.2.1 packaging==26.4
#  FastStream does not accept redis-py 8 yet.
install faststream from_pypi faststream==0.7.9 redis==7.4.1
sh "$here/../node/install.sh" node "$here/node"
#  Debian 12 has only Sidekiq 6. The packages of later releases work, because they are pure Ruby.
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

install python from_pypi rq==3.1.0 dramatiq==2.2.1 huey==3.6.3 channels==4.3.2 channels-redis==4.3.0 \
    redis==8.2.1
#  Flask-Limiter does not accept redis-py 8 yet
install limiter from_pypi flask-limiter==4.1.1 limits==5.8.0 redis==7.4.1
