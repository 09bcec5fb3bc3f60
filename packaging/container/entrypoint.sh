#!/bin/sh
#  Starts zgridd in a container, with /var/lib/zgrid as the default data directory.
#
#  The default applies if a volume is mounted there, or to a standalone server without arguments. A cluster
#  member needs the volume: with a data directory it stops without handing over its data, and the directory
#  would disappear with the container. A configuration file or ZGRID_STORAGE_PATH, even empty, decides alone.
#  SPDX-License-Identifier: MPL-2.0
data=/var/lib/zgrid
for word in "$@"; do
    case $word in
    -c* | --co*) export ZGRID_STORAGE_PATH="${ZGRID_STORAGE_PATH-}" ;;
    esac
done
if mountpoint -q "$data" || { [ $# = 0 ] && [ -z "${ZGRID_NODE_PEER:-}" ] && [ -w "$data" ]; }; then
    export ZGRID_STORAGE_PATH="${ZGRID_STORAGE_PATH-$data}"
fi
#  An empty value keeps zgridd from using its own default, below the working directory.
export ZGRID_STORAGE_PATH="${ZGRID_STORAGE_PATH-}"
exec zgridd "$@"
