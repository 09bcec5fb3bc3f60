#!/bin/sh
#  packages.sh FOLDER: builds the Debian packages of the last commit in a clean Debian 12, into FOLDER. In
#  another one, it installs them, uses them, and removes them again. For releases; needs mmdebstrap, and takes
#  some minutes.
#  SPDX-License-Identifier: MPL-2.0
set -e

#  In the first root
build ()
{
    cd /zgrid
    apt-get build-dep -qy -P nocheck ./
    ./autogen.sh && ./configure -q && make deb
    lintian --allow-root --fail-on error deb/*.changes
    rm -r deb/zgrid-*/
}

#  What is there of the packages, apart from these sources
left ()
{
    find / \( -path /zgrid -o -path /proc -o -path /sys \) -prune -o -name '*zgrid*' -print
}

#  In the second one
try ()
{
    apt-get install -qy --no-install-recommends /zgrid/deb/*.deb cmake gcc libc6-dev make perl pkgconf \
        redis-tools
    cd /zgrid && sh debian/tests/main-job
    zgridd -c /etc/zgrid/zgrid.conf --check-config
    [ "$(stat -c '%U %G %a' /etc/zgrid/standalone/admin.key)" = "root zgrid 640" ]
    mkdir /var/log/zgrid
    mkfifo /ready
    zgridd --client "tcp://127.0.0.1:*" --set log.file=/var/log/zgrid/zgrid.log > /ready &
    server=$!
    read -r line < /ready
    endpoint=${line#*client=}
    endpoint=${endpoint%% *}
    redis-cli -p "${endpoint##*:}" SET France Paris
    [ "$(zgrid -s "$endpoint" get France)" = Paris ]
    kill $server && wait $server
    apt-get remove -qy '*zgrid*'
    [ -f /etc/zgrid/zgrid.conf ]
    [ -f /var/log/zgrid/zgrid.log ]
    apt-get purge -qy '*zgrid*'
    [ -z "$(left | tee /dev/stderr)" ]
}

export DEBIAN_FRONTEND=noninteractive LC_ALL=C.UTF-8
case $1 in
--build | --try) "${1#--}" ;;
*)
    folder=$(realpath -m "${1:?a folder for the packages}")
    mkdir -p "$folder"
    git -C "$(dirname "$0")/../.." archive --prefix=zgrid/ --output="$folder/zgrid.tar" HEAD
    run='chroot "$1" sh /zgrid/tests/release/packages.sh'
    mmdebstrap --variant=minbase --include=dpkg-dev,fakeroot,lintian \
        --customize-hook="tar-in $folder/zgrid.tar /" --customize-hook="$run --build" \
        --customize-hook="sync-out /zgrid/deb $folder" bookworm /dev/null
    mmdebstrap --variant=minbase --customize-hook="tar-in $folder/zgrid.tar /" \
        --customize-hook='mkdir "$1/zgrid/deb"' --customize-hook="sync-in $folder /zgrid/deb" \
        --customize-hook="$run --try" bookworm /dev/null
    rm "$folder/zgrid.tar"
    echo "the packages are in $folder"
    ;;
esac
