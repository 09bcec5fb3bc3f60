#!/usr/bin/python3 -B
"""check_man_examples: the examples in zgrid(1) work as written, in the order of the page.

They run against three members with persistence, of which n1 has the default port. Two standalone nodes listen on 4320
and 5320. Comments before an example have the meaning of the marks in guides.py. If an example shows no output for a
command, any output is accepted.

SPDX-License-Identifier: MPL-2.0
"""
import os
import re
import shutil
import sys

import net
from check_guides import run_blocks
from cluster import BUILD, SOURCE, check, main, say
from guides import Block

PAGE = "doc/man/zgrid.1"
EXAMPLE = r'((?:^\.\\" .*\n)*)^\.Bd -literal.*\n([$#] (?:.*\n)*?)\.Ed'
SETUP = r"""
start_member () {
    zgridd --name n$1 --data-dir data$1 --client tcp://127.0.0.1:$((3310 + 10 * $1)) --peer tcp://127.0.0.1:400$1 \
        --seeds tcp://127.0.0.1:4001,tcp://127.0.0.1:4002,tcp://127.0.0.1:4003 --expect 3 \
        --set cluster.partitions=16 --set cluster.copies=2 >> n$1.log 2>&1 &
    echo $! > n$1.pid
}

holders () {
    zgrid --json partitions | python3 -c "import json, sys; print(*json.load(sys.stdin)[$1]['copies'])"
}

#  free_member NAME: of the first three members, this one has no replica of partition 7 afterward.
free_member () {
    spare=$(for name in n1 n2 n3; do holders 7 | grep -qw $name || echo $name; done)
    [ $spare = $1 ] || zgrid move 7 $1 $spare
}

#  Two new members keep the quorum while n2 and n3 fail, to which the examples have pinned the partition.
lose_partition_7 () {
    start_member 5; start_member 6
    zgrid set voters 5
    until [ "$(zgrid members | grep -c 'voter\|coordinator')" = 5 ] && zgrid safe; do sleep 0.2; done
    kill -9 $(cat n2.pid n3.pid)
    until zgrid partitions | grep '^ *7 .*lost'; do sleep 0.2; done
}

lose_quorum () {
    kill -9 $(cat n5.pid n6.pid)
    until { zgrid check || true; } | grep 'no quorum'; do sleep 0.2; done
    sleep 3 # The survivor's lease has to end too
}

for number in 1 2 3; do start_member $number; done
zgridd --in-memory --client tcp://127.0.0.1:4320 > standby.log 2>&1 &
zgridd --in-memory --client tcp://127.0.0.1:5320 > empty.log 2>&1 &
until zgrid safe && zgrid -s 127.0.0.1:4320 ready && zgrid -s 127.0.0.1:5320 ready; do sleep 0.2; done
"""


def read_examples():
    with open(os.path.join(SOURCE, PAGE), encoding="utf-8") as file:
        page = file.read()
    for found in re.finditer(EXAMPLE, page, re.M):
        marks = {}
        for name, value in re.findall(r'^\.\\" ([a-z ]+)(?:: (.*))?$', found[1], re.M):
            marks[name] = marks.get(name, "") + value + "\n"
        text = found[2].replace("\\-", "-").replace("\\(aq", "'").replace("\\e", "\\")
        text = re.sub(r"^(\$ (?:.*\\\n)*.*[^\\\n]\n(?:    .*\n)?)(?=\$ |\Z)", r"\1...\n", text, flags=re.M)
        text = text.replace("{\n    ", "{ \\\n    ")
        yield Block("%s:%d" % (PAGE, page.count("\n", 0, found.start(2)) + 1), "", "console", text, marks)


def play():
    examples = list(read_examples())
    check(len(examples) > 50, "only %d examples were found" % len(examples))
    run_blocks([Block("the setup", "", "sh", SETUP, {}), *examples])
    say("%d examples" % len(examples))


if __name__ == "__main__":
    net.enter()
    if os.environ.get("CUTS") != "namespaces" or not shutil.which("redis-cli") \
            or not os.path.exists(os.path.join(BUILD, "zgrid")):
        print("the examples need network namespaces and redis-tools")
        sys.exit(77)
    main("the examples in the manual page", play)
