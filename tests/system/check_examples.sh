#!/bin/sh
#  check_examples: the examples in C do what they say, against one server.
#  SPDX-License-Identifier: MPL-2.0
. "${ZGRID_SOURCE:-.}/tests/system/zgridd.sh"
start --set storage.actors=2

#  prints EXAMPLE TEXT [ARGUMENT]...
prints ()
{
    name=$1
    text=$2
    shift 2
    run "$ZGRID_BUILD/examples/$name" "$@"
    is "$name succeeds" 0 "$code"
    is "what $name prints" "$text" "$(out | sort)" # Sorted: replies may come in any order
    is "$name has nothing to complain about" "" "$(err)"
}

prints hello_embedded "en: hello
fr: No such key
visits: 3"
prints pipeline "get 10000: Done, sum 99990000
put 10000: Done" "$endpoint"
prints event_loop "100 futures, sum 200" "$endpoint"
prints lock "quick writes: Done
slow writes: The fencing token is stale: a later lock holder has already written
the report is done
tokens grow: yes" "$endpoint"
prints czmq_worker "3 jobs done"
prints bare_zsock "id 1 status 0
id 2 status 0 value blue
id 3 status 1" "$endpoint"

#  hears COMMAND...: a subscriber, of ten messages; what it printed is in the file heard
hears ()
{
    rm -f "$folder/heard" # What the one before has said
    "$@" > "$folder/heard" 2>&1 &
    listener=$!
    begun=$(date +%s)
    until grep -qs listening "$folder/heard" || [ $(($(date +%s) - begun)) -gt 60 ]; do :; done
    prints publisher "10 published, 10 received" "$endpoint" 10 news
    wait "$listener"
    is "$1 succeeds" 0 "$?"
    is "what $1 hears" "listening
$(for number in 0 1 2 3 4 5 6 7 8 9; do echo "news: message $number"; done)" "$(cat "$folder/heard")"
}
hears "$ZGRID_BUILD/examples/subscriber" "$endpoint" 10 "n*s"
python=${TEST_PYTHON:-/usr/bin/python3}
$python -c 'import zmq, msgpack' \
    && hears $python "$ZGRID_SOURCE/examples/python/subscriber.py" "$endpoint" news 10

#  Reading six lines waits until the example has done its work.
mkfifo "$folder/lines"
"$ZGRID_BUILD/examples/czmq_jobs" "$endpoint" > "$folder/lines" &
shop=$!
is "what czmq_jobs prints" "ACK: OK,ACK: OK,ACK: OK,order 1: OK,order 2: OK,order 3: OK," \
    "$(timeout 60 head -n 6 "$folder/lines" | sort | tr '\n' ,)"
kill -TERM "$shop"
wait "$shop"
is "czmq_jobs exits cleanly after a signal" 0 "$?"
is "czmq_jobs has stored its result" mailed "$("$ZGRID" --server "$endpoint" --map orders get 3)"
run "$ZGRID" --server "$endpoint" leader shop
is "czmq_jobs has resigned" 1 "$code"

#  The request is queued until the example has bound its socket.
if $python -c 'import zmq'; then
    "$ZGRID_BUILD/examples/czmq_zloop" "ipc://$folder/counter" &
    counter=$!
    run $python -c 'import sys, zmq
dealer = zmq.Context.instance().socket(zmq.DEALER)
dealer.rcvtimeo, dealer.linger = 60000, 0
dealer.connect(sys.argv[1])
for page in b"home", b"news", b"home":
    dealer.send(page)
    print(b" ".join(dealer.recv_multipart()).decode())' "ipc://$folder/counter"
    is "what czmq_zloop replies" "OK 1
OK 1
OK 2" "$(out)"
    kill -TERM "$counter"
    wait "$counter"
    is "czmq_zloop exits cleanly after a signal" 0 "$?"
fi
is "czmq_zloop has fewer than 40 lines" yes \
    "$([ "$(wc -l < "$ZGRID_SOURCE/examples/czmq_zloop.c")" -lt 40 ] && echo yes)"

for file in "$ZGRID_SOURCE"/examples/*.c "$ZGRID_SOURCE"/examples/*/client.*; do
    case ${file##*/} in
    czmq_scores.c) limit=120 ;; # It is a whole service, not one feature
    client.*) limit=100 ;;
    *) limit=80 ;;
    esac
    is "$file has fewer than $limit lines" yes "$([ "$(wc -l < "$file")" -lt $limit ] && echo yes)"
done
stop
is "zgridd ends in the ordinary way" 0 "$code"

"$ZGRID" keys new "$folder/keys" --key "$folder/admin.key" > /dev/null
start --set node.keys="$folder/keys"
prints czmq_cert "" "$folder/admin.key" "$folder/admin.cert"
prints bare_zsock "id 1 status 0
id 2 status 0 value blue
id 3 status 1" "$endpoint" "$folder/admin.cert"
stop
sum_up
