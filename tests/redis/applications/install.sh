#!/bin/sh
#  install.sh DIRECTORY: installs what ../check_redis_app_*.py run into DIRECTORY. It needs Maven, npm and
#  apt-get. SeaweedFS is left out without micromamba, because Debian has no package of it.
#  Nothing is downloaded twice.
#  SPDX-License-Identifier: MPL-2.0
set -e
here=$(cd "$(dirname "$0")" && pwd)
#  shellcheck source=tools/toolchains.sh
. "$here/../../../tools/toolchains.sh"
#  shellcheck source=tests/redis/installers.sh
. "$here/../installers.sh"
mkdir -p "${1:?a directory is missing}"
cd "$1"

#  from_maven PROJECT CHECKSUM: the checksum only makes `install` notice a changed pom.xml
from_maven ()
{
    cp "$here/$1/pom.xml" .
    mvn --quiet --batch-mode dependency:copy-dependencies -DoutputDirectory=.
}

#  Debian's generated autoloaders name the system's directory. Without it, PHP searches its include path.
from_debian_php ()
{
    from_debian "$@"
    find usr/share/php -name autoload.php -exec sed -i "s|'/usr/share/php/|'|g" {} +
}

from_conda_forge ()
{
    micromamba create --quiet --yes --prefix "$PWD/env" --override-channels --channel conda-forge "$@"
}

for project in redisson spring; do
    has_java || break
    install $project from_maven $project "$(cksum < "$here/$project/pom.xml")"
    javac --release 25 -proc:none -cp "$project/*" -d $project \
        "$here/Application.java" "$here/$project"/*.java
done

sh "$here/../node/install.sh" node "$here/node"

#  Debian replaces a package when it fixes it, so the patch level is left open. These are pure PHP.
install php from_debian_php trixie 'php-predis=2.4.*' 'php-illuminate-cache=10.48.*' \
    'php-symfony-cache=6.4.*' php-illuminate-collections php-illuminate-conditionable \
    php-illuminate-container php-illuminate-contracts php-illuminate-macroable php-illuminate-redis \
    php-illuminate-support php-doctrine-inflector php-nesbot-carbon php-voku-portable-ascii php-psr-cache \
    php-psr-clock php-psr-container php-psr-log php-psr-simple-cache php-symfony-cache-contracts \
    php-symfony-deprecation-contracts php-symfony-lock php-symfony-service-contracts \
    php-symfony-translation php-symfony-translation-contracts php-symfony-var-exporter

sh "$here/../matrix/install.sh" matrix

install exporter from_debian trixie 'prometheus-redis-exporter=1.69.*'

if [ -x "$(command -v micromamba)" ]; then
    install seaweedfs from_conda_forge seaweedfs=4.18
else
    echo "SeaweedFS is not installed, because that needs micromamba"
fi
