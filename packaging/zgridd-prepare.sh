#!/bin/sh
#  zgridd-prepare.sh: runs as root before each start of zgridd.service, and creates the user zgrid if there is
#  none.
#
#  An older unit had DynamicUser=yes, which made /var/lib/zgrid a link to /var/lib/private/zgrid.
#  systemd moves such a directory back automatically. If it is on another file system, however, systemd deletes
#  the link and then fails, and the next start would find no data. This script bind-mounts it instead.
#  SPDX-License-Identifier: MPL-2.0
set -e

#  can_be_renamed DIRECTORY DESTINATION
#  Both tests are needed, because a bind mount keeps its device number, and a subvolume is not a mount point.
can_be_renamed ()
{
    ! mountpoint -q "$1" && ! mountpoint -q "${1%/*}" && [ "$(stat -Lc %d "$1")" = "$(stat -Lc %d "$2")" ]
}

for parent in /var/lib /var/log; do
    old=$parent/private/zgrid
    new=$parent/zgrid
    [ -d "$old" ] || continue
    can_be_renamed "$old" "$parent" && continue
    if [ -L "$new" ] && [ "$(realpath "$new")" = "$(realpath "$old")" ]; then
        rm "$new"
    fi
    mkdir -p "$new"
    if [ -z "$(ls -A "$new")" ] && ! mountpoint -q "$new"; then
        echo "mounting $old at $new; to make this unnecessary, mount that disk at $new directly"
        mount --bind "$old" "$new"
    fi
done

getent passwd zgrid > /dev/null || systemd-sysusers --inline 'u zgrid - "zgrid server" /var/lib/zgrid'
