#!/bin/sh
#  check_example_python: the client in Python, written from the protocol document alone, and the programs
#  in the protocol tutorial and in doc/dev/client-design.md.
#  SPDX-License-Identifier: MPL-2.0
. "${ZGRID_SOURCE:-.}/tests/system/zgridd.sh"
python=/usr/bin/python3
$python -c 'import zmq, msgpack' || exit 77
start --set storage.actors=3
run $python "$ZGRID_SOURCE/examples/python/client.py" "$endpoint"
is "the client succeeds" 0 "$code"
is "what it prints" "sum 332833500
none True" "$(out)"

#  A program that goes on when its server is started anew: what was under way may be in doubt, the next works
cat > "$folder/goes_on.py" <<'END'
import sys
import client
grid = client.Client(sys.argv[1])
print(grid.batch("INCR", "python", [b"n"])[0][1], flush=True)
for line in sys.stdin:
    try:
        print(grid.batch("INCR", "python", [b"n"])[0][1], flush=True)
    except TimeoutError:
        print("in doubt", flush=True)
END
mkfifo "$folder/in" "$folder/said"
PYTHONDONTWRITEBYTECODE=1 PYTHONPATH=$ZGRID_SOURCE/examples/python $python "$folder/goes_on.py" "$endpoint" \
    < "$folder/in" > "$folder/said" &
program=$!
exec 4> "$folder/in" 5< "$folder/said"
read -r said <&5
is "a write before" 1 "$said"
stop
is "zgridd ends in the ordinary way" 0 "$code"
start --client "$endpoint" --set storage.actors=3 4>&- 5<&- # Else the program's input never ends
echo >&4
read -r said <&5
if [ "$said" = "in doubt" ]; then
    echo >&4
    read -r said <&5
fi
is "a write after it was started anew" 1 "$said"
exec 4>&-
wait "$program"
is "the program ends" 0 $?

#  program_of PAGE: prints the Python blocks of a page, with the endpoint of the running server
program_of () {
    awk '/^```python$/ { inside = 1; next } /^```/ { inside = 0 } inside' "$ZGRID_SOURCE/doc/$1" \
        | sed "s|tcp://127.0.0.1:3320|$endpoint|"
}

#  The tutorial asserts its own results. The added line shows that its last block has run
{
    program_of reference/protocol-tutorial.md
    echo 'print(done, call("DESTROY", "fruit")[1])'
} > "$folder/tutorial.py"
run $python -B "$folder/tutorial.py"
is "the tutorial succeeds" 0 "$code"
is "the tutorial runs to its end" "[b'ann', b'bob'] 2" "$(out)"

#  The retrying client, and its session after a restart
{
    program_of dev/client-design.md
    echo 'input()'
    echo 'print(client.request("INCR", "fruit", "count"), flush=True)'
} > "$folder/steps.py"
$python -B "$folder/steps.py" < "$folder/in" > "$folder/said" &
program=$!
exec 4> "$folder/in" 5< "$folder/said"
read -r said <&5
is "a write with a session" "(0, 1)" "$said"
read -r said <&5
is "a routed read" "b'1'" "$said"
stop
start --client "$endpoint" --set storage.actors=3 4>&- 5<&-
echo >&4
read -r said <&5
is "a write under a session that has ended" "(0, 1)" "$said"
exec 4>&-
wait "$program"
is "the program of the document ends" 0 $?
stop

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
