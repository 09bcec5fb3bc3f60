#!/usr/bin/python3 -B
"""check_dead_letters: the reasons of dead letters survive a failover, a restart and a backup, and the tool lists and requeues
them. A full server still buries and requeues jobs, and elects a leader. JOBS sets the size of the backlog.

SPDX-License-Identifier: MPL-2.0
"""
import json
import os
import subprocess
import tempfile

from cluster import BUILD, PATIENCE, Cluster, check, main, wait, zgp

JOBS = int(os.environ.get("JOBS", "2500"))
DEAD = b"{q}.dead"


def tool(node, *words, text=None):
    done = subprocess.run([os.path.join(BUILD, "zgrid"), "--server", node.endpoint, "--timeout", "60s", *words], input=text,
                          text=True, capture_output=True, check=False)
    check(done.returncode == 0, "%r fails: %s" % (words, done.stderr))
    return done.stdout


def connect(node):
    return zgp.Peer(node.cluster.context, node.endpoint, 60 * PATIENCE)


def fail_jobs(peer, count, reason=lambda job: "no\t" + job.decode()):
    for first in range(0, count, 250):
        taken = peer.batch([("TAKE", "default", b"q", None, {"attempts": 1, "ex": 600})] * min(250, count - first))
        replies = peer.batch([("ACK", "default", b"q", [job.value[0], reason(job.value[1])], {"release": True}) for job in taken])
        check(all(reply.status == zgp.OK for reply in replies), "a release fails: %r" % (replies[0],))


def check_reasons(node, first):
    expected = ["%d\tno\\x09%d" % (number, number) for number in range(first, JOBS)]
    lines = tool(node, "queue", "dead", "q").splitlines()
    check(lines == expected, "%d dead letters, beginning with %r" % (len(lines), lines[:2]))


def survive(cluster, backup):
    cluster.up(3)
    primary = cluster.primary(b"q")
    tool(primary, "queue", "push", "q", text="\n".join(map(str, range(JOBS))))
    with connect(primary) as peer:
        fail_jobs(peer, JOBS)
        job = peer.ask("TAKE", "default", DEAD, None, {"ex": 600})
    check(job.meta["reason"] == "no\t0", "a dead letter is %r" % (job,))
    primary.kill()
    survivor = cluster.living[0]
    tool(survivor, "backup", backup)
    tool(survivor, "queue", "release", DEAD.decode(), job.value[0])
    check_reasons(survivor, 0)
    return job.value[0]


def restore_and_requeue(cluster, backup, receipt):
    cluster.add("target")
    node = cluster.nodes["target"]
    flags = "--data-dir", backup + "-data"
    node.start(*flags).ready()
    tool(node, "restore", backup)
    node.kill()
    node.start(*flags).ready()
    tool(node, "queue", "release", DEAD.decode(), receipt)
    first = json.loads(tool(node, "--json", "queue", "dead", "q", "--count", "1"))
    check(first == {"value": "0", "reason": "no\t0"}, "wrong JSON")
    check(tool(node, "requeue", "q", "--count", "2") == "2\n", "--count is ignored")
    check_reasons(node, 2)
    check(json.loads(tool(node, "--json", "requeue", "q")) == {"requeued": JOBS - 2}, "dead letters remain")
    check(tool(node, "requeue", "q") == "0\n" and tool(node, "queue", "dead", "q") == "", "dead letters remain")
    with connect(node) as peer:
        check(peer.ask("QUERY", "default", b"q", ["LRANGE", "0", "-1"]).value == [b"%d" % n for n in range(JOBS)], "wrong order")
        peer.ask("DEL", "default", b"q")
        requeue_largest(peer)


def requeue_largest(peer):
    hello = peer.ask("HELLO").value
    largest = b"x" * hello["value_max"]

    def request(op, key, value=None, **options):
        return peer.request(op, "default", key, value, dict(options, session=hello["session"], ack=1))

    def execute(record):
        """A slow disk needs so long for this job that the server asks for a retry, which the session makes safe."""
        def attempt():
            reply = peer.raw(zgp.body(record), record[0])[0]
            return reply.status not in (zgp.MAYBE, zgp.BUSY, zgp.UNAVAILABLE, zgp.TRYAGAIN) and reply

        reply = wait("the disk accepts " + record[1], attempt, 120)
        check(reply.status == zgp.OK, "%s fails: %r" % (record[1], reply))
        return reply

    execute(request("UPDATE", b"q", ["RPUSH", largest]))
    job = execute(request("TAKE", b"q", attempts=1, ex=600))
    execute(request("ACK", b"q", [job.value[0], "y" * 2000], release=True))
    job = execute(request("TAKE", DEAD, ex=600))
    check(job.value[1] == largest and job.meta["reason"] == "y" * 1024, "the largest job has changed")
    execute(request("ACK", DEAD, job.value[0], release=True))
    once = request("REQUEUE", b"q")
    for _ in range(2):
        check(execute(once).value == [1, 0], "a repeated REQUEUE has another result")


def fill(cluster):
    cluster.add("full")
    node = cluster.nodes["full"]
    node.start().ready()
    tool(node, "queue", "push", "q", "job")
    with connect(node) as peer:
        for size in 20000, 500, 1:
            while peer.ask("PUT", "default", b"%d" % peer.fresh(), b"x" * size).status != zgp.NOMEM:
                pass
    check(tool(node, "elect", "shop", "--", "echo", "leading") == "leading\n", "a full server elects no leader")
    receipt = tool(node, "queue", "take", "q", "--max-attempts", "1", "--lease", "10m").split()[0]
    tool(node, "queue", "release", "q", receipt, "--reason", "full")
    check(tool(node, "queue", "dead", "q") == "job\tfull\n" and tool(node, "requeue", "q") == "1\n", "the job is stuck")


def scenario():
    with tempfile.TemporaryDirectory() as folder, Cluster(partitions=4, sets={"node.peer": ""}) as target:
        backup = os.path.join(folder, "backup")
        with Cluster(partitions=4, profile="lan") as cluster:
            receipt = survive(cluster, backup)
        restore_and_requeue(target, backup, receipt)
    with Cluster(partitions=1, sets={"memory.limit": "16M", "storage.actors": 1}) as cluster:
        fill(cluster)


main("dead letters", scenario)
