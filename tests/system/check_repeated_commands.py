#!/usr/bin/python3 -B
"""check_repeated_commands: provisioning scripts run every administrative command again and again. A repetition changes
nothing that it does not name, a command that weakens a map or breaks its min_sync says so, and a replaced secret is kept.

SPDX-License-Identifier: MPL-2.0
"""
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile

from cluster import BUILD, Cluster, check, main, wait
from storage import Disk
from tool_runs import ZGRID, run, start

TESTED = set()


def configuration(cluster):
    """Returns all that administrative commands can set, once every member knows it."""
    def agreed():
        states = [node.state() for node in cluster.living[:3]]
        return all(states) and len({state["version"] for state in states}) == 1 and states[0]
    state = wait("all members to have the same view", agreed, 20)
    found = {name: state[name] for name in ("cluster_name", "copies", "on_lost", "voters_max", "level")}
    found.update({name: state["moves"][name] for name in ("paused", "rate")})
    found.update({"%s.%s" % (one["name"], name): value for one in state["maps"] for name, value in one.items()})
    return found


def twice(cluster, line, changes=None, warns=(), codes=(0, 0)):
    """The first run makes exactly these changes and prints these warnings, and the second run changes nothing."""
    TESTED.add(line.split()[0])
    expected = {**configuration(cluster), **(changes or {})}
    for number, code in enumerate(codes):
        said = run(cluster.living[0], *line.split(), code=code).stderr
        found = configuration(cluster)
        wrong = {name: value for name, value in found.items() if expected.setdefault(name, value) != value}
        check(not wrong, "run %d of `%s` leaves %s" % (number + 1, line, wrong))
        check(number or all(text in said for text in warns) and ("warning" in said) == bool(warns),
              "`%s` says: %s" % (line, said))


def check_maps(cluster):
    twice(cluster, "map create pay --min-sync 2", {"pay.min_sync": 2})
    twice(cluster, "map set pay policy none events put", {"pay.policy": "none", "pay.events": "put"})
    for line in "map create pay", "map create pay --mode cp":
        twice(cluster, line)
    twice(cluster, "map create pay --mode ap", codes=(1, 1))
    for line in "map create pay --min-sync 1", "map set pay min_sync 1":
        twice(cluster, line, {"pay.min_sync": 1}, ["min_sync of map pay from 2 to 1"])
        twice(cluster, "map set pay min_sync 2", {"pay.min_sync": 2})
    twice(cluster, "map reset pay", warns=["min_sync of map pay from 2 to 1", "policy of map pay from none to node"])
    twice(cluster, "map set pay min_sync 2 protected yes events put", {"pay.min_sync": 2, "pay.protected": "yes"})
    twice(cluster, "map create pay")
    twice(cluster, "map reset pay", {"pay.events": "none"}, ["pay keeps min_sync 2"])
    twice(cluster, "map set pay protected no", {"pay.protected": "no"}, ["protected of map pay from yes to no"])
    twice(cluster, "map create loose --mode ap", {"loose.mode": "ap"})
    twice(cluster, "map create loose", codes=(1, 1))
    twice(cluster, "map revert loose", {"loose.mode": "cp"}, codes=(0, 1))
    twice(cluster, "map set ignored mode ap min_sync 2", codes=(2, 2))


def check_cluster(cluster, scratch):
    twice(cluster, "set name shop", {"cluster_name": "shop"})
    twice(cluster, "set voters 3", {"voters_max": 3})
    twice(cluster, "set on_lost wipe", {"on_lost": "wipe"}, ["restart empty"])
    twice(cluster, "set on_lost refuse", {"on_lost": "refuse"})
    twice(cluster, "rebalance --rate 50M --no-wait", {"rate": 50 << 20})
    twice(cluster, "rebalance --pause", {"paused": True})
    twice(cluster, "rebalance --resume --no-wait", {"paused": False})
    row = cluster.wait_settled(3)["table"][0]
    successor = next(name for name in row[3] if name != row[2])
    twice(cluster, "failover " + successor)
    check(cluster.wait_settled(3)["table"][0][2] == successor, "the repeated failover has moved the master on")
    for line in "upgrade finish", "reload", "drain --cancel n2", "move 0 --unpin", "verify":
        twice(cluster, line)
    twice(cluster, "recover --all --accept-data-loss", warns=["will discard"])
    twice(cluster, "recover --force-quorum --accept-data-loss", warns=["will discard"], codes=(1, 1))
    twice(cluster, "init", codes=(1, 1))
    twice(cluster, "disconnect 999999", codes=(1, 1))
    twice(cluster, "backup %s/saved --fast" % scratch, codes=(0, 2))
    row = cluster.wait_settled(3)["table"][0]
    twice(cluster, "repair 0 %s --accept-data-loss" % row[2])
    row = cluster.wait_settled(3)["table"][0]
    target, = set(cluster.nodes) - set(row[3])
    twice(cluster, "move 0 %s %s" % (row[3][0], target), codes=(0, 1))


def named_maps(said):
    return re.findall(r"map (\S+) has min_sync (\d)", said)


def check_min_sync(cluster):
    """Only CP maps that would have too few replicas are named."""
    node = cluster.living[0]
    cluster.wait_settled(3)
    for flags, output in ((), "yes\n"), (("--orderly",), "yes\n"), (("--json",), '{"safe":true}\n'):
        done = run(node, "safe", *flags)
        check(done.stdout == output and named_maps(done.stderr) == [("pay", "2")], "safe says: %r" % (done,))
    twice(cluster, "set copies 1", {"copies": 1}, ["from 2 to 1", "map pay has min_sync 2"])
    twice(cluster, "set copies 3", {"copies": 3})
    cluster.wait_settled(3)
    check(not run(node, "safe").stderr, "safe warns although a replica can be spared")
    twice(cluster, "set min_sync 1", warns=["lowers the cluster's min_sync"])
    check(node.state()["min_sync"] == 1 and "`zgrid set min_sync 2`" in run(node, "check").stderr, "check does not advise")
    twice(cluster, "set min_sync 2")
    check(node.state()["min_sync"] == 2, "the floor has not risen")
    twice(cluster, "map create bank --min-sync 3")
    check(named_maps(run(node, "safe").stderr) == [("bank", "3")], "safe does not name the strictest map")
    check(named_maps(run(node, "drain", "n3").stderr) == [("bank", "3")], "drain does not name the strictest map")
    wait("n3 to leave", lambda: len(node.state()["members"]) == 2, 30)
    run(node, "drain", "n3", code=1)
    check(named_maps(run(node, "map", "set", "pay", "min_sync", "3").stderr) == [("pay", "3")], "map set does not warn")


def check_restore(scratch):
    TESTED.add("restore")
    with Disk() as disk:
        node = start(disk)
        run(node, "map", "set", "pay", "events", "put")
        run(node, "put", "key", "value")
        run(node, "backup", scratch + "/one", "--fast")
        run(node, "del", "key")
        run(node, "map", "set", "pay", "policy", "none")
        said = run(node, "restore", scratch + "/one", code=2).stderr
        check("policy of map pay from none to node" in said and "--yes" in said, "restore says: %s" % said)
        run(node, "restore", scratch + "/one", "--yes")
        run(node, "put", "key", "newer")
        run(node, "restore", scratch + "/one", code=5)
        check(run(node, "get", "key").stdout == "newer\n", "the second restore has replaced a value")


class Files:
    """Runs the commands that only work on files."""

    def __init__(self, scratch):
        self.home = pathlib.Path(tempfile.mkdtemp(dir=scratch))

    def run(self, line, code=0):
        TESTED.update(line.split())
        done = subprocess.run([os.path.abspath(ZGRID), *line.split()], cwd=self.home, input="password\n", text=True,
                              env={**os.environ, "XDG_CONFIG_HOME": str(self.home)}, capture_output=True, check=False)
        check(done.returncode == code, "`%s` exits with %d: %s" % (line, done.returncode, done.stderr))
        return done

    def contents(self):
        return {path: (path.read_bytes(), path.stat().st_mode) for path in self.home.rglob("*") if path.is_file()}

    def replaces(self, line, *names, code=0):
        """Only the named files change, and a copy of each is kept and reported."""
        before = self.contents()
        said = self.run(line, code).stderr
        after = self.contents()
        changed = sorted(path.name for path in before if after.get(path) != before[path])
        copies = {path: content for path, content in after.items() if path not in before}
        check(changed == sorted(names), "`%s` has changed %s" % (line, changed))
        check(sorted(copies.values()) == sorted(before[self.home / "keys" / name] for name in names)
              and all(path.name in said for path in copies), "`%s` has kept %s: %s" % (line, list(copies), said))
        return said

    def openssl(self, line):
        return subprocess.run(["openssl", *line.split()], cwd=self.home, capture_output=True, text=True, check=True).stdout

    def hosts(self):
        return sorted(re.findall(r"(?:DNS|IP Address):([^,\s]+)", self.openssl("storeutl -noout -text keys/tls.crt")))


def check_rejected_keys(files):
    """Whichever step fails, nothing is left that would be in the way of the corrected command."""
    for options in "--members a:port", "--members a,*.example", "--key missing/a.key", "--key keys/users", "--members ,":
        files.replaces("keys new keys " + options, code=5)
        check(not (files.home / "keys").exists(), "`%s` leaves a directory" % options)
    for options in "--dir other", "--server 127.0.0.1:1":
        files.replaces("keys new keys " + options, code=2)
    for number, members in enumerate(("a,b:7", "tcp://a,tcp://b:7,", "zgrid://a,b:7/?timeout=2", "zgrids://u:s@a:3320,b:7")):
        files.run("keys new form%d --key form%d.key --members %s" % (number, number, members))
        shown = json.loads(files.run("keys show form%d.key --json" % number).stdout)["endpoints"]
        check(shown == "tcp://a:3320,tcp://b:7", "%s becomes %s" % (members, shown))
    files.run("keys new local --key local.key --members ipc:///run/zgrid.sock,[::1]")
    for permission in "read:a,b", "read:'a'", "read:[a":
        files.replaces("keys user eve %s --dir local --members a" % permission, code=5)
    files.replaces("keys server update form0.key missing.key --dir local", code=5)


def check_keys(files):
    check_rejected_keys(Files(files.home.parent))
    for line in ("keys new keys --members a.example", "keys user ann admin --dir keys",
                 "keys user bob admin --password --dir keys"):
        files.run(line)
        files.replaces(line, code=5)
    files.replaces("keys new keys --key other.key", code=5)
    files.replaces("keys user ann admin --dir keys --key other.key", code=5)
    for _ in range(2):
        files.replaces("keys rotate keys", "cluster.key")
    files.run("keys server add keys")
    files.replaces("keys server add keys", code=5)
    files.run("keys server update ann.key --dir keys")
    files.replaces("keys server update ann.key --dir keys")
    files.replaces("keys server drop keys", "cluster.key")
    files.replaces("keys server drop keys", code=5)


def check_certificates(files):
    files.replaces("keys tls keys --members a.example,*.b.example,10.0.0.7", "tls.crt", "tls.key")
    hosts = files.hosts()
    said = files.replaces("keys tls keys", "tls.crt", "tls.key")
    check(files.hosts() == hosts and "*.b.example" in hosts and "authority" not in said, "renewed for %s" % files.hosts())
    certificate = files.home / "keys" / "tls.crt"
    certificate.write_bytes(b"\xef\xbb\xbf" + certificate.read_bytes().replace(b"\n", b"\r\n"))
    files.replaces("keys tls keys", "tls.crt", "tls.key")
    check(files.hosts() == hosts, "renewed for %s" % files.hosts())
    certificate.write_bytes(certificate.read_bytes().replace(b"\n", b"\r"))
    for line in "keys tls keys", "keys tls keys --self-signed", "keys tls keys --members a.example":
        files.replaces(line, code=5)
    create = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "
    files.openssl(create + "-subj /CN=ca -keyout ca.key -out ca.crt")
    files.openssl(create + "-subj /CN=db -CA ca.crt -CAkey ca.key -keyout keys/tls.key -out keys/tls.crt")
    for reason in "issued by another certificate authority", "it is self-signed":
        check(reason in files.replaces("keys tls keys --members a.example", code=5), "keys tls does not say: " + reason)
        files.replaces("keys tls keys --members a.example --self-signed", "tls.crt", "tls.key")
    files.run("keys ca keys")
    files.replaces("keys ca keys")


def check_contexts(files):
    def contexts():
        return json.loads(files.run("context list --json").stdout)
    files.run("-s 127.0.0.1:1 --map pay --key ann.key context add shop")
    files.run("context use none")
    before = contexts()
    for line in "-s 127.0.0.1:1 context add shop", "--key ann.key context add shop", "context use none":
        check(not files.run(line).stderr and contexts() == before, "`%s` leaves %s" % (line, contexts()))
    files.replaces("-s 127.0.0.1:2 context add shop", code=2)
    files.run("context remove shop")
    files.replaces("context remove shop", code=1)


def check_all_are_tested():
    text = subprocess.run([os.path.join(BUILD, "zgrid"), "help", "all"], capture_output=True, text=True, check=True).stdout
    section = next(part for part in text.split("\n\n") if re.search(r"^  rebalance ", part, re.M))
    missing = set(re.findall(r"^  ([a-z]+) ", section, re.M)) - TESTED
    check(not missing, "these administrative commands are not run twice: %s" % sorted(missing))


def scenario():
    with tempfile.TemporaryDirectory(prefix="zgrid-repeated-") as scratch:
        files = Files(scratch)
        check_keys(files)
        if shutil.which("openssl") and (files.home / "keys" / "tls.crt").exists():
            check_certificates(files)
        check_contexts(files)
        check_restore(scratch)
        with Cluster(partitions=7) as cluster:
            cluster.up(3)
            check_maps(cluster)
            check_cluster(cluster, scratch)
            check_min_sync(cluster)
    check_all_are_tested()


main("repeated administrative commands", scenario, 180)
