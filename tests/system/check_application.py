#!/usr/bin/python3 -B
"""check_application: an operator finds a queue without workers, a lagging watcher, a nearly full member and a slow
script, with the tool, the metrics and the dashboard's data. The cluster has persistence and authentication.

SPDX-License-Identifier: MPL-2.0
"""
import base64
import concurrent.futures
import contextlib
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import urllib.request

from cluster import BUILD, check, free_ports, main, say, wait, zgp
from secured import HOSTS, SecuredSite, tool
from storage import Disk

BACKLOG = 200000
ARGUMENT = "an-argument-that-is-data"


class Operator:
    def __init__(self, site):
        self.site, self.pages, self.secrets = site, {}, {}
        users = {"all": ["admin"], "shop": ["monitor", "read:shop"], "metrics": ["monitor"], "loader": ["read,write:small"]}
        for user, rights in users.items():
            key = site.path(user + ".key")
            tool("keys", "user", user, *rights, "--dir", site.keys, "--members", HOSTS, "--key", key)
            with open(key, encoding="ascii") as file:
                self.secrets[user] = next(line.split()[1] for line in file if line.startswith("secret"))
        for name, node in site.nodes.items():
            self.pages[name] = "%s:%d" % (node.host, free_ports(node.host, 1)[0])
            site.begin(name, "--set", "http.endpoint=tcp://" + self.pages[name])
        site.serve()

    def get(self, path, user="all", member="n1"):
        login = base64.b64encode(("%s:%s" % (user, self.secrets[user])).encode()).decode()
        request = urllib.request.Request("http://" + self.pages[member] + path, headers={"Authorization": "Basic " + login})
        with urllib.request.urlopen(request, timeout=20) as reply:
            return reply.read().decode()

    def metrics(self, user="all"):
        return "".join(self.get("/metrics", user, member) for member in self.pages)

    def rows(self, command):
        return json.loads(self.site.tool("--json", command))["rows"]

    def queue(self, name):
        return next((row for row in self.rows("queues") if name in (row.get("key"), row["group"])), {})

    def hints(self, user="all"):
        """Filling a member can move partitions, and `check` exits with 1 until that is done."""
        done = subprocess.run([os.path.join(BUILD, "zgrid"), "--server", self.site.endpoints, "--key",
                               self.site.path(user + ".key"), "--json", "check"], capture_output=True, timeout=60, check=False)
        report = json.loads(done.stdout)
        check(all("being copied or moved" in finding for finding in report["findings"]), report)
        return "\n".join(report.get("hints", []))

    @contextlib.contextmanager
    def redis(self, member):
        """Yields a function that sends an inline command, and returns the first line of its reply unless told not to."""
        node = self.site.nodes[member]
        with socket.create_connection((node.host, node.client_port), 30) as connection, connection.makefile("rb") as replies:
            def send(line, waits=True):
                connection.sendall(line.encode() + b"\r\n")
                return waits and replies.readline().decode().strip()
            check(send("AUTH all " + self.secrets["all"]) == "+OK", "AUTH")
            yield send


def has(row, **expected):
    return all(row.get(name) == value for name, value in expected.items())


def queues(operator, peer):
    site = operator.site
    for _ in range(BACKLOG // 5000):
        check(peer.ask("UPDATE", "jobs", b"invoices", ["RPUSH"] + [b"j"] * 5000, {"queue": True}).status == zgp.OK, "push")
    site.tool("--map", "shop", "queue", "push", "emails", "a", "b", "c")
    site.tool("--map", "shop", "queue", "push", "emails", "later", "--delay", "1h")
    site.tool("--map", "shop", "queue", "take", "emails", "--lease", "1h")
    for key in b"\xff", b"\xfe":
        check(peer.ask("UPDATE", "jobs", key, ["RPUSH", b"j"]).status == zgp.OK, "RPUSH")
    check(has(operator.queue("invoices"), type="queue", state="no workers", ready=BACKLOG, leased=0), "the backlog")
    check(has(operator.queue("emails"), map="shop", ready=2, leased=1, delayed=1), "emails: %s" % operator.queue("emails"))
    with operator.redis("n1") as first, operator.redis("n2") as second, operator.redis("n3") as reader:
        for worker in first, second:
            worker("BLPOP celery 0", waits=False)
        wait("two blocked workers", lambda: has(operator.queue("celery"), type="list", state="idle", blocked=2), 20)
        check(reader("XGROUP CREATE events billing 0 MKSTREAM") == "+OK", "XGROUP")
        for _ in range(5):
            reader("XADD events * field value", waits=False)
        wait("the group", lambda: has(operator.queue("billing"), type="group", state="no workers", ready=5), 20)
        reader("XREADGROUP GROUP billing one COUNT 2 STREAMS events >", waits=False)
        wait("its deliveries", lambda: has(operator.queue("billing"), ready=3, leased=2, removed=2, consumers=1), 20)
        say(site.tool("queues"))
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(operator.redis("n1")) for _ in range(6)]
        check(clients[0]("XGROUP CREATE quiet audit $ MKSTREAM") == "+OK", "XGROUP")
        clients.pop()("BZPOPMIN ranking 0", waits=False)
        for client in clients:
            client("XREADGROUP GROUP audit one BLOCK 0 STREAMS quiet >", waits=False)
        wait("five blocked readers", lambda: has(operator.queue("audit"), state="idle", blocked=5), 20)
        check(not operator.queue("ranking"), "a sorted set is listed")
    check('queue "invoices" in map "jobs" has 200000 ready jobs and no workers' in operator.hints(), operator.hints())
    peer.batch([("UPDATE", "more", b"%d" % number, ["RPUSH", b"j"], {"queue": True}) for number in range(8)])
    check("these are the first 5 of " in operator.hints(), operator.hints())
    check(peer.ask("DESTROY", "more").status == zgp.OK, "DESTROY")
    check(operator.metrics().count('zgrid_queue_ready{map="jobs",key="invoices",group="",type="queue"} 200000\n') == 1,
          "one member has the metric")
    for member in operator.pages:
        text = operator.get("/metrics", member=member)
        series = [line.rpartition(" ")[0] for line in text.splitlines() if line.startswith("zgrid_queue_")]
        check(len(series) == len(set(series)), "binary keys share a series")
        if shutil.which("promtool"):
            done = subprocess.run(["promtool", "check", "metrics"], input=text, text=True, capture_output=True)
            check(done.returncode == 0, "promtool: " + done.stdout + done.stderr)


def watchers(operator, peer):
    """The watcher takes one change at a time, while the history fills up."""
    with zgp.Peer(operator.site.context, operator.site.nodes["n2"].endpoint, 20) as watcher:
        cursor = watcher.ask("CHANGES", "feed").value[0]

        def read_one():
            nonlocal cursor
            cursor = watcher.ask("CHANGES", "feed", None, cursor, {"count": 1}).value[0]
            return operator.rows("watchers")[0]

        peer.batch([("PUT", "feed", b"hot", b"x" * 1000)] * 200)  # Of the 256 KiB of memory.history
        wait("the watcher is behind", lambda: has(read_one(), state="behind"), 20)
        rows = operator.rows("watchers")
        check(len(rows) == 1 and has(rows[0], member="n2", map="feed", scope="map", user="admin")
              and rows[0]["changes"] > 100 and 50 <= rows[0]["expiry_percent"] < 100, str(rows))
        say(operator.site.tool("watchers"))
        check('a watcher of map "feed"' in operator.hints(), operator.hints())
        check('zgrid_watcher_expiry_percent{map="feed"' in operator.metrics(), "the metric")
        check('zgrid_watcher_expiry_percent{map="(hidden)",state=' in operator.metrics("metrics"), "the alert needs `read`")
    wait("a disconnected watcher is forgotten", lambda: not operator.rows("watchers"), 20)


@contextlib.contextmanager
def hung_watcher(operator, peer):
    """Stops `zgrid watch`. The other checks run during the ten seconds that it needs to fall behind."""
    site = operator.site
    with subprocess.Popen([os.path.join(BUILD, "zgrid"), "--server", site.endpoints, "--key", site.admin_key,
                           "--map", "hung", "watch"], stdout=subprocess.PIPE) as process:
        try:
            wait("the watch is open", lambda: any(has(row, state="current") for row in operator.rows("watchers")), 20)
            process.send_signal(signal.SIGSTOP)
            os.waitpid(process.pid, os.WUNTRACED)
            check(peer.ask("PUT", "hung", b"key", b"value").status == zgp.OK, "PUT")
            yield
            wait("the warning", lambda: re.search('a watcher of map "hung" .* has sent no request', operator.hints()), 40)
            check(re.search(r'lag_seconds{map="hung".*state="behind"} \d\d', operator.metrics()), "the alert's metric")
        finally:
            process.kill()
    wait("a killed watcher is forgotten", lambda: not operator.rows("watchers"), 20)


def full_member(operator, peer):
    def is_reported():
        peer.batch([("PUT", "filler", os.urandom(8).hex().encode(), b"x" * 20000) for _ in range(50)])
        return "of its memory.limit" in operator.hints()
    wait("a member is nearly full", is_reported, 60)


def dashboard(operator):
    with operator.redis("n3") as send:
        reply = send('EVAL "for i = 1, 3000000 do end return 1" 1 report ' + ARGUMENT)
    has_lua = reply == ":1"

    def overview():
        found = json.loads(operator.get("/api/overview"))
        return (not has_lua or any(row["op"].upper() == "EVAL" for row in found["slow"]["rows"])) and found
    everything = wait("the slow script of another member", overview, 20)
    check(not everything["incomplete"], "incomplete: %s" % everything["incomplete"])
    usage = everything["usage"]["rows"]
    check([row["member"] for row in usage] == ["n1", "n2", "n3"]
          and all(row["memory_limit"] and row["disk_bytes"] >= row["disk_free_bytes"] > 0 for row in usage), str(usage))
    maps = {row["map"] for row in everything["maps"]["rows"]}
    check({"jobs", "shop", "feed"} <= maps and not any(name.startswith("zgrid.") for name in maps), str(maps))
    check(ARGUMENT not in json.dumps(everything), "a command's arguments were sent over HTTP")
    for user, shown in ("shop", {"emails"}), ("metrics", set()):
        text = operator.get("/api/overview", user)
        names = {name for name in ("emails", "invoices", "filler", "billing", "report") if name in text}
        check(names == shown, "%s sees %s" % (user, names))
        check("a queue has 200000 ready jobs and no workers" in text, "%s does not learn of the backlog" % user)


def permissions(operator):
    """`monitor` shows numbers, but no keys, values, arguments or script texts."""
    with operator.redis("n3") as send:
        check(send("RPUSH orders " + ARGUMENT) == ":1", "RPUSH")
        send('EVAL "for i = 1, 3000000 do end return \'%s\'" 1 report %s' % (ARGUMENT, ARGUMENT))
    paths = [line.partition(":")[0] for line in operator.get("/api/", "metrics").splitlines() if line.startswith("/api/")]
    texts = {path: "".join(operator.get(path, "metrics", member) for member in operator.pages) for path in paths + ["/metrics"]}
    for command in "queues", "slow", "watchers", "clients", "hot", "big", "locks", "kept", "lapses":
        texts[command] = operator.site.tool("--key", operator.site.path("metrics.key"), "--json", command)
    texts["check"] = operator.hints("metrics")
    with operator.redis("n3") as send:
        send("SSUBSCRIBE __keyspace@0__:emails")
        send("SUBSCRIBE __keyspace@0__:orders news")
        texts["channels"] = wait("the subscription", lambda: operator.site.tool("channels"), 20)
    for place, text in texts.items():
        texts[place] += str([base64.b64decode(code) for code in re.findall('"base64":"(.*?)"', text)])
    for place in "/api/stats/queues", "/metrics", "queues", "check":
        check(str(BACKLOG) in texts[place], "%s does not show the backlog" % place)
    leaks = [place for place, text in texts.items() if re.search(ARGUMENT + r'|invoices|emails|orders|"report"', text)]
    check(not leaks, "a user who may only monitor sees data in %s" % leaks)
    with concurrent.futures.ThreadPoolExecutor() as pool:  # Concurrent requests share one collection, but not its page
        users = ["all", "shop", "metrics"] * 4
        for user, text in zip(users, pool.map(operator.metrics, users)):
            check(("invoices" in text, "emails" in text) == (user == "all", user != "metrics"), "the metrics of " + user)


def load_without_statistics(site):
    """A user who cannot see the count of evictions still learns that a load did not fit."""
    site.tool("map", "set", "small", "max_entries", "100", "policy", "lru")
    for rows, status in (10, 0), (1000, 6):
        done = subprocess.run([os.path.join(BUILD, "zgrid"), "--server", site.endpoints, "--key", site.path("loader.key"),
                               "--map", "small", "load", "-"], capture_output=True, text=True, timeout=60, check=False,
                              input="".join('{"key":"k%d","value":"v"}\n' % row for row in range(rows)))
        check(done.returncode == status and ("evicted" in done.stderr) == bool(status), done)


def check_no_traffic(rows):
    check(rows and all(has(row, added_per_min=0, removed_per_min=0) and row["state"] != "moving" for row in rows),
          "loading counts as traffic: %s" % rows)


def standalone_restart():
    with Disk(sets={"storage.sync": "always"}) as disk:
        disk.begin()
        with zgp.Peer(disk.context, disk.node.endpoint, 20) as peer:
            peer.batch([("UPDATE", "jobs", b"list", words) for words in [["RPUSH", b"j"]] * 50 + [["LPOP"]] * 10])
        disk.node.kill()
        disk.begin()
        with zgp.Peer(disk.context, disk.node.endpoint, 20) as peer:
            check_no_traffic(peer.ask("STATS", None, None, "queues").value["rows"])


def failover(operator):
    """The replicas have kept count, and so does a member that loads its disk."""
    site = operator.site
    site.end(*site.names)
    site.begin("n1")
    site.begin("n2")
    site.begin("n3")
    site.serve()
    check(has(operator.queue("invoices"), ready=BACKLOG) and has(operator.queue("emails"), ready=2, leased=1, delayed=1)
          and has(operator.queue("billing"), ready=3, leased=2), "after a restart: %s" % operator.rows("queues"))
    check_no_traffic(operator.rows("queues"))
    primary = site.primary(b"emails")
    site.end(primary.name)
    with zgp.Peer(site.context, site.living[0].endpoint, 20) as peer:
        def rows():
            replies = [peer.ask("STATS", None, None, "queues@" + node.name) for node in site.living]
            return [row for reply in replies if reply.status == zgp.OK for row in reply.value["rows"]]
        wait("the new primary", lambda: any(has(row, key=b"emails", ready=2, leased=1) for row in rows()), 30)


def play():
    with SecuredSite({"memory.limit": "12MiB", "memory.history": "256KiB"}, profile="lan") as site:
        operator = Operator(site)
        with zgp.Peer(site.context, site.nodes["n1"].endpoint, 20) as peer:
            check(peer.ask("STATS", None, None, "usage@n2").value["name"] == "n2", "the first relayed request")
            check(peer.ask("STATS", None, None, "usage@n9").status == zgp.NOTFOUND, "an unknown member")
            queues(operator, peer)
            watchers(operator, peer)
            with hung_watcher(operator, peer):
                full_member(operator, peer)
                dashboard(operator)
                permissions(operator)
            check(peer.ask("DESTROY", "filler").status == zgp.OK, "DESTROY")
        load_without_statistics(site)
        failover(operator)
    standalone_restart()


if __name__ == "__main__":
    main("the application's health", play)
