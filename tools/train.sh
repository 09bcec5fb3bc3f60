#!/bin/sh
#  train.sh: runs common loads on the instrumented programs in the current directory, so that they write the
#  profile for `make optimized`. It uses only the project's own programs, on free loopback ports.
#  SPDX-License-Identifier: MPL-2.0
set -e
SECONDS_PER_LOAD=0.5
KEYS=20000
PATIENCE=1200 # In tenths of a second

#  The caller's settings must not point the programs at other servers.
#  shellcheck disable=SC2046
unset $(env | grep -oE '^(ZGRID|GCOV)_[A-Z0-9_]+')
#  /tmp may be in memory, where a sync takes no time.
work=$(mktemp -d "$PWD/training.XXXXXX")
export XDG_CONFIG_HOME="$work"
servers=
#  shellcheck disable=SC2086
trap '[ -z "$servers" ] || kill -KILL $servers 2> /dev/null || true; wait; rm -rf "$work"' EXIT
trap 'exit 1' HUP INT TERM

fail ()
{
    cat "$work"/*.log >&2 || true
    echo "training failed: $1. Plain make builds without a profile." >&2
    exit 1
}

#  await WHAT COMMAND...
await ()
{
    what=$1
    shift
    for _ in $(seq $PATIENCE); do
        ! "$@" || return 0
        sleep 0.1
    done
    fail "timed out waiting for $what"
}

has_exited ()
{
    ! kill -0 "$1" 2> /dev/null
}

#  is_ready NAME PID
is_ready ()
{
    ! has_exited "$2" || fail "zgridd did not start"
    grep -qs '^ready ' "$work/$1.out"
}

#  endpoint NAME client|peer
endpoint ()
{
    sed -n "s/^ready.* $2=\([^ ]*\).*/\1/p" "$work/$1.out"
}

#  start NAME memory|synced OPTION...
start ()
{
    name=$1
    storage=$2
    shift 2
    [ "$storage" = memory ] || set -- --data-dir "$work/$name" --set storage.sync=always "$@"
    ./zgridd --name "$name" --client 'tcp://127.0.0.1:*' --set log.level=error "$@" \
        > "$work/$name.out" 2> "$work/$name.log" &
    servers="$servers $!"
    await "zgridd to start" is_ready "$name" $!
}

#  Clients write profiles too, so only files that change after the last client has ended come from a server.
stop ()
{
    rm "$work/load.log"
    touch "$work/stopping"
    #  shellcheck disable=SC2086
    kill $servers
    for server in $servers; do
        await "zgridd to stop" has_exited "$server"
        wait "$server" || fail "zgridd exited with status $?"
    done
    servers=
    [ -n "$(find src \( -name '*.gcda' -o -name '*.profraw' \) -newer "$work/stopping")" ] \
        || fail "zgridd wrote no profile; it must be built by make optimized, in a writable directory"
}

#  is_balanced ENDPOINT: three members are up, and no partition is waiting to move
is_balanced ()
{
    ./zgrid -s "$1" --json status > "$work/status" 2> /dev/null \
        && [ "$(grep -oE '"primaries": ?[1-9]' "$work/status" | wc -l)" -eq 3 ] \
        && grep -qE '"left": ?0[,}]' "$work/status" && grep -qE '"safe": ?true' "$work/status"
}

#  load ARGUMENT...: a profile of error replies would optimize the wrong code
load ()
{
    ./bench-load "$@" $KEYS > "$work/load.log" 2>&1 && grep -qE '"errors": ?0[,}]' "$work/load.log" \
        || fail "bench-load $* had errors"
}

#  train NAME: sends the loads to this server, and then stops all servers
train ()
{
    address=$(endpoint "$1" client)
    port=${address##*:}
    load batch "$port" 16 64 fill 60
    for operation in put get; do
        for protocol in redis zgrid; do
            load $protocol "$port" 50 1 $operation $SECONDS_PER_LOAD
            load $protocol "$port" 16 64 $operation $SECONDS_PER_LOAD
        done
        load batch "$port" 16 64 $operation $SECONDS_PER_LOAD
    done
    #  Unlike bench-load, the C client has sessions, and sends each request straight to its primary.
    for window in 1 256; do
        ./zgrid-bench -s "$address" --keys $KEYS --mix get=50,put=40,incr=5,del=5 --connections 4 \
            --window $window --seconds 1 --timeout 30s > "$work/load.log" 2>&1 \
            || fail "zgrid-bench had errors"
    done
    stop
}

for kind in memory synced; do
    echo "  TRAIN    standalone, $kind"
    start "standalone-$kind" $kind
    train "standalone-$kind"

    #  On a busy build machine, the default failure detection could take a slow member for a failed one.
    echo "  TRAIN    three members, $kind"
    start "first-$kind" $kind --profile wan --peer 'tcp://127.0.0.1:*'
    for member in second third; do
        start "$member-$kind" $kind --profile wan --peer 'tcp://127.0.0.1:*' \
            --seeds "$(endpoint "first-$kind" peer)"
    done
    await "a balanced cluster" is_balanced "$(endpoint "first-$kind" client)"
    train "first-$kind"
done
