#!/bin/sh
#  check_keys.sh: `zgrid keys`: the files have the right modes, nothing is overwritten, and a mistake changes
#  nothing.
#  SPDX-License-Identifier: MPL-2.0
build=${ZGRID_BUILD:-.}
folder=$(mktemp -d) || exit 1
trap 'rm -rf "$folder"' EXIT
HOME=$folder/home
export HOME
unset XDG_CONFIG_HOME
mkdir "$HOME"
umask 022
failed=0

#  is WHAT EXPECTED FOUND
is ()
{
    if [ "$2" != "$3" ]; then
        echo "$1: expected '$2', found '$3'"
        failed=1
    fi
}

#  says WORDS COMMAND...: the command fails with these words
says ()
{
    words=$1
    shift
    if output=$("$@" 2>&1 < /dev/null); then
        echo "$*: did not fail"
        failed=1
    elif ! echo "$output" | grep -qF -- "$words"; then
        echo "$*: does not say '$words' but: $output"
        failed=1
    fi
}

zgrid=$build/zgrid
keys=$folder/keys
own=$HOME/.config/zgrid/default.key

"$zgrid" keys new "$keys" --members a,b,tcp://c:1 > "$folder/said" || failed=1
#  The service's group can read what root has made
shared=600
[ "$(id -u)" = 0 ] && getent group zgrid > /dev/null && shared=640
for file in "$keys/cluster.key" "$keys/users"; do
    is "mode of $file" $shared "$(stat -c %a "$file")"
done
is "mode of $own" 600 "$(stat -c %a "$own")"
is "lines of cluster.key" "server member " "$(cut -d' ' -f1 "$keys/cluster.key" | tr '\n' ' ')"
is endpoints "tcp://a:3320,tcp://b:3320,tcp://c:1" "$("$zgrid" keys show | sed -n 's/^endpoints *//p')"
if grep -qF "$(sed -n 's/^secret //p' "$own")" "$folder/said" "$keys/users"; then
    echo "a secret was shown"
    failed=1
fi

sum=$(cat "$keys/cluster.key" "$keys/users" "$own" | sha256sum)
says "already exists" "$zgrid" keys new "$keys"
says "already exists" "$zgrid" keys new "$keys" --key "$folder/other.key"
says "unknown permission" "$zgrid" keys user app reed:x --dir "$keys" --key "$folder/app.key"
says "first used on line" "$zgrid" keys user admin read:x --dir "$keys" --key "$folder/app.key"
says "letters, digits" "$zgrid" keys user ../app read:x --dir "$keys"
is "files after mistakes" "$sum" "$(cat "$keys/cluster.key" "$keys/users" "$own" | sha256sum)"
[ -e "$folder/app.key" ] && echo "a key file is left of a user who was refused" && failed=1

#  A user's public key stands in the file of users, and in the options for other languages
"$zgrid" keys user app read,write:carts monitor --dir "$keys" --key "$folder/app.key" > /dev/null \
    || failed=1
public=$("$zgrid" keys show "$folder/app.key" | sed -n 's/^key *//p')
is "line of app" "app key=$public read,write:carts monitor" "$(tail -1 "$keys/users")"
is "mode of users" $shared "$(stat -c %a "$keys/users")"
"$zgrid" keys show | grep ^server > "$folder/servers"
"$zgrid" keys show "$folder/app.key" | grep ^server | cmp -s - "$folder/servers" \
    || { echo "app.key has other servers"; failed=1; }
"$zgrid" keys show "$folder/app.key" --z85 | awk '{ print $1, length ($2) }' > "$folder/z85"
is "options of sockets" "ZMQ_CURVE_SERVERKEY 40 ZMQ_CURVE_PUBLICKEY 40 ZMQ_CURVE_SECRETKEY 40" \
    "$(tr '\n' ' ' < "$folder/z85" | sed 's/ $//')"
"$zgrid" --json keys show "$folder/app.key" | grep -q '"user":"app"' || { echo "no JSON"; failed=1; }

echo "open sesame" | "$zgrid" keys user report read:* --password --dir "$keys" > /dev/null || failed=1
tail -1 "$keys/users" | grep -q '^report password=\$argon2id\$v=19\$m=19456,t=2,p=1\$[^ ]* read:\*$' \
    || { echo "no hash in: $(tail -1 "$keys/users")"; failed=1; }
says "no password on standard input" "$zgrid" keys user other read:x --password --dir "$keys"
sum=$(sha256sum < "$keys/users")
head -c 1024 /dev/zero | tr '\0' x > "$folder/long"
if "$zgrid" keys user long read:x --password --dir "$keys" < "$folder/long" 2> "$folder/said"; then
    echo "a password of 1,024 bytes is cut"
    failed=1
fi
grep -q "too long; the maximum is 1023 bytes" "$folder/said" || { cat "$folder/said"; failed=1; }
is "users after that" "$sum" "$(sha256sum < "$keys/users")"
(head -c 1023 "$folder/long"; echo) \
    | "$zgrid" keys user long read:x --password --dir "$keys" > /dev/null || failed=1

#  Settings that are the same for all members
"$zgrid" keys new "$folder/net" --members a,10.0.0.2,c --key "$folder/net.key" > /dev/null || failed=1
is "seeds and majority" "seeds = tcp://a:3330,tcp://10.0.0.2:3330,tcp://c:3330 expect = 2 " \
    "$(sed -n 's/^ *\(seeds\|expect\)/\1/p' "$folder/net/zgrid.conf" | tr '\n' ' ')"
is "mode of the settings" 644 "$(stat -c %a "$folder/net/zgrid.conf")"
[ -e "$keys/zgrid.conf" ] && echo "one file for members with different ports" && failed=1
mkdir "$folder/old" && echo "#  mine" > "$folder/old/zgrid.conf"
"$zgrid" keys new "$folder/old" --members a,b --key "$folder/old.key" > /dev/null || failed=1
is "settings that were there" "#  mine" "$(cat "$folder/old/zgrid.conf")"
#  The one seed that is this machine is what others are told
"$zgrid" keys new "$folder/one" --members 127.0.0.1,192.0.2.7 --key "$folder/one.key" > /dev/null || failed=1
"$build/zgridd" -c "$folder/one/zgrid.conf" --check-config 2> /dev/null \
    || { echo "no settings for zgridd"; failed=1; }
says "set node.advertise" "$build/zgridd" -c "$folder/one/zgrid.conf" --check-config \
    --seeds tcp://127.0.0.1:3339

#  It is written where the other commands look for it
XDG_CONFIG_HOME=$folder/config "$zgrid" keys new "$folder/more" > /dev/null || failed=1
is "mode of a key elsewhere" 600 "$(stat -c %a "$folder/config/zgrid/default.key")"

chmod 644 "$folder/app.key"
says "other users can access it" "$zgrid" keys show "$folder/app.key"
says "No such file" "$zgrid" keys show "$folder/nobody.key"

#  The default directory, in a mount namespace where a temporary directory stands in for /etc
in_private_etc ()
{
    # shellcheck disable=SC2016 # The inner shell expands them
    unshare -Urm sh -c 'mount --bind "$0" /etc && exec "$@"' "$folder/etc" "$@"
}

#  uses_by_default DIR: keys that were created in DIR are found without naming it
uses_by_default ()
{
    rm -rf "${folder:?}/etc/zgrid/"* "$folder/etc.key" "$folder/web.key"
    in_private_etc "$zgrid" keys new "$1" --key "$folder/etc.key" > /dev/null || failed=1
    mkdir -p "$folder/etc/zgrid/keys"
    is "keys rotate with keys in $1" "{\"folder\":\"$1\"}" "$(in_private_etc "$zgrid" --json keys rotate)"
    in_private_etc "$zgrid" keys user web read:web --key "$folder/web.key" > /dev/null || failed=1
    is "keys user with keys in $1" 1 "$(grep -c '^web ' "$folder$1/users")"
    [ -f "$folder$1/tls.crt" ] || return 0
    is "keys tls with keys in $1" "{\"folder\":\"$1\"}" \
        "$(in_private_etc "$zgrid" --json keys tls --key "$folder/etc.key")"
}

mkdir -p "$folder/etc/zgrid"
cp /etc/ld.so.cache "$folder/etc/" 2> /dev/null
if in_private_etc "$zgrid" --version > /dev/null 2>&1; then
    uses_by_default /etc/zgrid/keys
    uses_by_default /etc/zgrid
    #  The package keeps the authority's key beside the administrator's.
    packaged=/etc/zgrid/standalone
    mkdir "$folder$packaged"
    in_private_etc "$zgrid" keys new $packaged/keys --key $packaged/admin.key > /dev/null || failed=1
    if [ -f "$folder$packaged/keys/tls.crt" ]; then
        is "the authority's key of a package" 1 "$(find "$folder$packaged" -name 'ca-key-*' | wc -l)"
        in_private_etc "$zgrid" keys tls $packaged/keys > /dev/null 2>&1 || failed=1
    fi
else
    echo "the default directory was not tested: mount namespaces are unavailable"
fi
exit $failed
