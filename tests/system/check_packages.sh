#!/bin/sh
#  check_packages: what `make install` installs is in exactly one Debian package, the symbols file lists what
#  the library exports, the packaged configuration is correct, with and without its examples, and systemd
#  understands the unit, and calls its sandbox good.
#  SPDX-License-Identifier: MPL-2.0
. "${ZGRID_SOURCE:-.}/tests/system/zgridd.sh"
debian=$ZGRID_SOURCE/debian

#  ---- The library
library=$ZGRID_BUILD/.libs/libzgrid.so.0
if [ -e "$library" ]; then
    nm -D --defined-only "$library" | awk '{ print $3 }' | sort > "$folder/exported"
    sed -n 's/^ \([^@]*\)@.*/\1/p' "$debian/libzgrid0.symbols" | sort > "$folder/listed"
    is "debian/libzgrid0.symbols" "" "$(diff "$folder/listed" "$folder/exported")"
fi

#  ---- The server is in the library, so the versions of the symbols that a program calls are not enough
for package in zgridd zgrid-tools libzgrid-dev; do
    is "$package needs the library of the same release" 1 \
        "$(sed -n "/^Package: $package\$/,/^\$/p" "$debian/control" \
            | grep -c '^Depends:.* libzgrid0 (= [$]{binary:Version})')"
done

#  ---- Lists of files
if [ -e "$library" ] && [ -w "$ZGRID_BUILD" ]; then
    run env -u MAKEFLAGS -u MAKELEVEL make -C "$ZGRID_BUILD" install "DESTDIR=$folder/root"
    is "make install" 0 "$code"
    #  As Debian's folders are: the rules of the packages set them
    (cd "$folder/root" && find . -type f -o -type l) | sed -e "s|^\./||" -e 's|^usr/local/|usr/|' \
        -e 's|^usr/lib/systemd|lib/systemd|' \
        -e 's,^usr/lib/\([^/]*zgrid\|pkgconfig\|cmake\),usr/lib/any/\1,' \
        > "$folder/files"
    is "there are files" yes "$([ "$(wc -l < "$folder/files")" -gt 20 ] && echo yes)"
    while read -r file; do
        packages=
        for list in "$debian"/*.install "$debian/not-installed"; do
            while read -r pattern; do
                #  shellcheck disable=SC2254
                case $file in $pattern | $pattern/*) packages="$packages ${list##*/}" ;; esac
            done < "$list"
        done
        is "packages of $file" 1 "$(echo "$packages" | wc -w)"
    done < "$folder/files"

    run env -u MAKEFLAGS -u MAKELEVEL make -C "$ZGRID_BUILD" install "DESTDIR=$folder/moved" prefix=/opt/zgrid
    is "pkg-config follows the prefix of make install" /opt/zgrid/lib \
        "$(pkg-config --variable=libdir "$folder/moved/opt/zgrid/lib/pkgconfig/zgrid.pc")"
fi

#  ---- The configuration
run "$ZGRIDD" -c "$ZGRID_SOURCE/packaging/zgrid.conf" --check-config
is "packaging/zgrid.conf" 0 "$code"
"$ZGRID" keys new "$folder/keys" --key "$folder/admin.key" > /dev/null
sed -e 's/^#    \([a-z]* = \)/    \1/' -e "s|/etc/zgrid/keys|$folder/keys|; s|/var/log/zgrid|$folder|" \
    "$ZGRID_SOURCE/packaging/zgrid.conf" > "$folder/all.conf"
is "its examples are settings" 1 "$(grep -c '^    policy = lru' "$folder/all.conf")"
run "$ZGRIDD" -c "$folder/all.conf" --check-config
is "packaging/zgrid.conf with all examples" 0 "$code"

#  ---- A new installation persists its data and requires credentials; an upgrade changes nothing
root=$folder/system
config=$root/etc/zgrid/zgrid.conf
credentials=$root/etc/zgrid/standalone
script ()
{
    name=$1
    shift
    run env DPKG_ROOT="$root" PATH="$(realpath "$ZGRID_BUILD"):$PATH" sh "$debian/zgridd.$name" "$@"
    is "$name $*" 0 "$code"
}
install -D "$ZGRID_SOURCE/packaging/zgrid.conf" "$root/usr/share/zgrid/zgrid.conf"
mkdir "$root/etc"
echo "zgrid:x:$(id -g):" > "$root/etc/group"
script postinst configure ""
matches "it says how to connect" " *zgrid --key /etc/zgrid/standalone/admin.key status" "$(out)"
is "other users cannot read the credentials" "" "$(find "$credentials" ! -name .created -perm /o+rwx)"
is "the group can" "750 640 640" "$(cd "$credentials" && stat -c %a . admin.key keys/cluster.key | xargs)"
is "a new configuration" 2 \
    "$(grep -Ec '^    (path = /var/lib/zgrid|keys = /etc/zgrid/standalone/keys) ' "$config")"
start -c "$config" --set "node.keys=$credentials/keys" --data-dir "$folder/packaged"
run "$ZGRID" -s "$endpoint" --key "$credentials/admin.key" put a 1
is "the administrator can write" 0 "$code"
run "$ZGRID" -s "$endpoint" get a
is "others cannot read" "" "$(out)"
stop
echo "#  mine" > "$config"
script postinst configure ""
script postinst configure 0.2.0
is "an existing configuration" "#  mine" "$(cat "$config")"

#  ---- A purge deletes data and credentials only if the operator agrees
files ()
{
    (cd "$root" && find etc var -path '*zgrid*' -type f 2> /dev/null | LC_ALL=C sort | xargs)
}
#  purge ANSWER: types the answer at a terminal
purge ()
{
    env -u DEBIAN_FRONTEND DPKG_ROOT="$root" "${TEST_PYTHON:-python3}" -c 'import os, subprocess, sys
terminal, keyboard = os.openpty()
os.write(terminal, sys.argv[1].encode() + b"\n")
sys.exit(subprocess.call(["sh", sys.argv[2], "purge"], stdin=keyboard))' \
        "$1" "$debian/zgridd.postrm" 2> "$folder/err"
    is "a purge with the answer '$1'" "0 1" "$? $(grep -c 'y/N' "$folder/err")"
}
script postrm purge
is "an unused installation leaves nothing" "" "$(files)"
for file in etc/zgrid/zgrid.conf etc/zgrid/keys/cluster.key var/lib/zgrid/register.0 \
    var/lib/zgrid-state/joined var/log/zgrid/zgrid.log; do
    install -D /dev/null "$root/$file"
done
kept="etc/zgrid/keys/cluster.key var/lib/zgrid-state/joined var/lib/zgrid/register.0"
script postrm purge
is "without a terminal" "$kept" "$(files)"
for answer in "" no; do
    purge "$answer"
    is "after the answer '$answer'" "$kept" "$(files)"
done
purge y
is "after a yes" "" "$(files)"
marker=var/lib/zgrid-state/joined
for file in etc/zgrid/standalone/admin.key etc/zgrid/standalone/.created var/lib/zgrid/log-1 $marker; do
    install -D /dev/null "$root/$file"
done
purge y
is "with the data disk unmounted" $marker "$(files)"

#  ---- The container's data directory, with stand-ins for the server and for mountpoint
mkdir "$folder/bin" "$folder/data"
sed "s|^data=.*|data=$folder/data|" "$ZGRID_SOURCE/packaging/container/entrypoint.sh" > "$folder/entrypoint"
#  shellcheck disable=SC2016 # The stand-ins expand them
printf '#!/bin/sh\n%s\n' 'echo "${ZGRID_STORAGE_PATH-the default of zgridd}"' > "$folder/bin/zgridd"
#  shellcheck disable=SC2016
printf '#!/bin/sh\n%s\n' '[ -n "$VOLUME" ]' > "$folder/bin/mountpoint"
chmod +x "$folder/bin/"*
container ()
{
    variables=$1
    shift
    #  shellcheck disable=SC2086 # A list of assignments
    env PATH="$folder/bin:$PATH" $variables sh "$folder/entrypoint" "$@"
}
is "a standalone container" "$folder/data" "$(container "")"
is "a member with a volume" "$folder/data" "$(container VOLUME=yes --peer x)"
is "a member without a volume" "" "$(container ZGRID_NODE_PEER=x)"
is "a container with a configuration file" "" "$(container VOLUME=yes --config x)"
is "a container with persistence turned off" "" "$(container "VOLUME=yes ZGRID_STORAGE_PATH=")"

#  ---- The unit
if command -v systemd-analyze > /dev/null; then
    sed "s|=/[^ ]*/zgridd |=$(command -v true) |" "$ZGRID_BUILD/packaging/zgridd.service" \
        > "$folder/zgridd.service"
    is "the unit names its program" 1 "$(grep -c "=$(command -v true) -c" "$folder/zgridd.service")"
    is "the unit waits for the clock" 1 "$(grep -c '^After=.*time-sync.target' "$folder/zgridd.service")"
    is "the unit needs no procps" 0 "$(grep -c '^Exec.*bin/kill' "$folder/zgridd.service")"
    cp "$ZGRID_BUILD/packaging/zgridd-prepare.service" "$folder"
    run systemd-analyze verify --man=no "$folder/zgridd.service" "$folder/zgridd-prepare.service"
    is "systemd understands the unit" "" "$(grep zgridd "$folder/err")"
    cp "$ZGRID_BUILD/packaging/zgrid-backup.service" "$ZGRID_SOURCE/packaging/zgrid-backup.timer" "$folder"
    run systemd-analyze verify --man=no "$folder/zgrid-backup.timer" "$folder/zgrid-backup.service"
    is "and those for backups" "" "$(grep zgrid-backup "$folder/err")"
    #  Of 100 points; what is left are its sockets, most of all
    run systemd-analyze security --no-pager --offline=yes --threshold=20 "$folder/zgridd.service"
    is "the unit's sandbox" 0 "$code"
fi
sum_up
