#!/usr/bin/python3 -B
"""check_client_outage: the workers and watches of all five clients leave a member that is cut off, and a job that is
finished while the cluster has no quorum does not run again.

Each worker knows only the member that is cut off, which is also the primary of its queue. It opens a watch, prints "ready",
takes a job and prints it. After a line on its input it acknowledges the job, and then prints the change
that its watch delivers. That watch uses a separate client, so that it has to find another member by itself.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import importlib.util
import itertools
import os
import subprocess
import sys
import tempfile

import net

net.enter()

from client_builds import CLIENTS, build_go, build_java  # noqa: E402
from cluster import BUILD, PATIENCE, Cluster, check, main, say, wait, zgp  # noqa: E402
from toolchains import NODE  # noqa: E402

TOOL_WORKER = """
z="$1 --server $2"
$z watch --map news --values --count 1 --snapshot --wait 120s > "$4" &
echo ready
job=$($z queue take "$3" --lease 120s --wait 120s) || exit 1
echo "$job" | tail -n 1
read -r _
$z queue ack "$3" "$(echo "$job" | head -n 1)" && echo acknowledged
wait && grep -o rain "$4"
"""


def commands(folder):
    """Yields the name of each installed client, and a function that makes its command from a member and a queue."""
    def url(node):
        return node.endpoint.replace("tcp", "zgrid") + "?timeout=%d" % (2 * PATIENCE)
    yield "C", lambda node, key: ["sh", "-c", TOOL_WORKER, "sh", os.path.join(BUILD, "zgrid"), node.endpoint, key,
                                  os.path.join(folder, "changes")]
    if importlib.util.find_spec("msgpack"):
        program = os.path.join(CLIENTS, "python", "tests", "worker.py")
        yield "Python", lambda node, key: [sys.executable, "-B", program, url(node), key]
    if NODE.installed:
        yield "Node.js", lambda node, key: ["node", os.path.join(CLIENTS, "node", "test", "worker.js"), url(node), key]
    if go := build_go(folder):
        yield "Go", lambda node, key: ["env", "WORKER_QUEUE=" + key, *go, "-test.run=^TestWorker$", url(node)]
    if java := build_java():
        yield "Java", lambda node, key: [*java, "zgrid.Worker", url(node), key]


def expect(workers, wanted):
    for name, worker in workers.items():
        line = worker.stdout.readline().strip()
        check(line == wanted, "the %s worker prints %r instead of %r" % (name, line, wanted))
    say("all workers print %r" % wanted)


def write(node, *request):
    with zgp.Peer(node.cluster.context, node.endpoint, 20 * PATIENCE) as peer:
        reply = peer.ask(*request)
        check(reply.status == zgp.OK, "%r is answered with %r" % (request, reply))
        return reply.value


def is_isolated(node):
    reply = node.ask(op="HELLO")
    return reply and reply.value.get("isolated")


def check_first_choice(cut, healthy):
    """The tool prefers a member with a quorum, but settles for one without. Nothing listens at the last address."""
    def is_ready(*endpoints):
        return subprocess.run([os.path.join(BUILD, "zgrid"), "-s", ",".join(endpoints), "ready"], stdout=subprocess.PIPE,
                              text=True, timeout=60, check=False).stdout.strip()
    answers = [is_ready(cut.endpoint, healthy.endpoint) for _ in range(10)]
    check(set(answers) == {"yes"}, "the tool chooses the member that is cut off: %s" % answers)
    check(is_ready(cut.endpoint, "tcp://%s:1" % cut.host) == "no", "the tool does not use the only member that answers")


def acknowledge_without_quorum(workers, healthy, paused):
    """The outage lasts longer than the clients' timeouts, and longer than the lease of the test's own job. That lease must
    outlast the members' leases, because only then does the primary know that there is an outage."""
    write(healthy, "UPDATE", "default", "own", ["RPUSH", "job"])
    receipt = write(healthy, "TAKE", "default", "own", None, {"px": int(1800 * healthy.cluster.lease)})[0]
    paused.pause()
    for worker in workers.values():
        print("acknowledge", file=worker.stdin, flush=True)
    wait("the last member is isolated", lambda: is_isolated(healthy), 30)
    paused.resume()
    expect(workers, "acknowledged")
    wait("the quorum is back", lambda: not is_isolated(healthy), 30)
    write(healthy, "ACK", "default", "own", receipt)


def scenario():
    with contextlib.ExitStack() as stack:
        installed = list(commands(stack.enter_context(tempfile.TemporaryDirectory())))
        network = stack.enter_context(net.make())
        cluster = stack.enter_context(Cluster(net=network)).up(3)
        cut, healthy, paused = cluster.living
        names = ("jobs%d" % number for number in itertools.count())
        keys = list(itertools.islice((key for key in names if cluster.primary(key.encode()) is cut), len(installed)))
        workers = {}
        for (name, command), key in zip(installed, keys):
            workers[name] = stack.enter_context(
                subprocess.Popen(command(cut, key), text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
            stack.callback(workers[name].kill)
        expect(workers, "ready")
        wait("all workers wait", lambda: cut.ask(5, "STATS").value["key_waiters"] == len(workers), 30)

        network.cut([cut.name], [healthy.name, paused.name])
        cluster.wait_healed(2, among=[healthy, paused])
        for key in keys:
            write(healthy, "UPDATE", "default", key, ["RPUSH", "job"])
        expect(workers, "job")
        check(is_isolated(cut) and not is_isolated(healthy), "HELLO does not say which member is isolated")
        check_first_choice(cut, healthy)
        acknowledge_without_quorum(workers, healthy, paused)
        write(healthy, "PUT", "news", "today", "rain")
        expect(workers, "rain")


main("workers and watches during outages", scenario, 240)
