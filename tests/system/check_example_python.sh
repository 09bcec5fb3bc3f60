#!/bin/sh
#  check_example_python: the examples in examples/python and in doc/dev/client-design.md work with a
#  standalone node. check_example_clients.py tests failover, and check_guides.py runs the protocol tutorial.
#  SPDX-License-Identifier: MPL-2.0
. "${ZGRID_SOURCE:-.}/tests/system/zgridd.sh"
python=${TEST_PYTHON:-/usr/bin/python3}
$python -c 'import zmq, msgpack' || exit 77
start --set storage.actors=3
run $python "$ZGRID_SOURCE/examples/python/client.py" "$endpoint"
is "the client succeeds" 0 "$code"
is "what it prints" "sum 332833500
none True" "$(out)"

#  class_in FILE: prints the class Client, which ends at the next line that is not indented
class_in () {
    awk '/^[^ ]/ { inside = /^class Client/ } inside && NF' "$ZGRID_SOURCE/$1"
}
is "the tutorial shows the same client" "$(class_in examples/python/client.py)" \
    "$(class_in doc/reference/protocol-tutorial.md)"

awk '/^```python$/ { inside = 1; next } /^```/ { inside = 0 } inside' \
    "$ZGRID_SOURCE/doc/dev/client-design.md" | sed "s|tcp://127.0.0.1:3320|$endpoint|" > "$folder/routing.py"
run env PYTHONPATH="$ZGRID_SOURCE/examples/python" $python -B "$folder/routing.py"
is "the routing example succeeds" 0 "$code"
is "it reads from the primary" "b'1'" "$(out)"
stop
is "zgridd ends in the ordinary way" 0 "$code"

mkfifo "$folder/said"
"${ZGRID_BUILD:-.}/zgrid" keys new "$folder/keys" --key "$folder/admin.key" > /dev/null
ZGRID_CURVE=$("${ZGRID_BUILD:-.}/zgrid" keys show --z85 "$folder/admin.key")
export ZGRID_CURVE
start --set node.keys="$folder/keys"
run $python "$ZGRID_SOURCE/examples/python/client.py" "$endpoint"
is "the client succeeds with a key" 0 "$code"
timeout 60 $python "$ZGRID_SOURCE/examples/python/subscriber.py" "$endpoint" news 1 > "$folder/said" &
program=$!
exec 5< "$folder/said"
read -r said <&5
"${ZGRID_BUILD:-.}/zgrid" -s "$endpoint" --key "$folder/admin.key" publish news hello > /dev/null
read -r said <&5
is "the subscriber with a key" "news: hello" "$said"
wait "$program"
stop
sum_up
