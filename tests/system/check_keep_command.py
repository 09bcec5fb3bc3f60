#!/usr/bin/python3 -B
"""check_keep_command: `zgrid keep` stores an entry while its command runs and is ready, restores it, spares a live owner, and
ends the command once the entry is replaced. It outlives a denial, and so does a waiting `zgrid elect`.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import copy
import pathlib
import re
import shlex
import signal
import subprocess
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from check_cluster_keys import context_of
from check_cluster_keys import tool as run_tool
from cluster import Node, check, main, wait
from storage import Disk
from tool_runs import ZGRID, command, refuses, run, start


class Service:
    """A tool whose command ends when its standard input is closed."""

    def __init__(self, tool: "subprocess.Popen[bytes]", output: pathlib.Path) -> None:
        self.tool, self.output = tool, output

    def await_text(self, text: str) -> None:
        wait("%r from %r" % (text, self.tool.args), lambda: text in self.output.read_text(), 30)


def stored(node: Node, key: str = "k") -> str:
    return subprocess.run(command(node, "get", key), capture_output=True, text=True, check=False).stdout.strip()


@contextlib.contextmanager
def supervised(node: Node, *words: str, trap: str = "-") -> Iterator[Service]:
    script = "trap %s TERM; echo started; read line" % shlex.quote(trap)
    with tempfile.NamedTemporaryFile("a") as output, subprocess.Popen(
            [ZGRID, "--server", node.endpoint, *words, "--", "sh", "-c", script],
            stdin=subprocess.PIPE, stdout=output, stderr=output) as tool:
        try:
            yield Service(tool, pathlib.Path(output.name))
        except BaseException:
            print(words, "has printed:", pathlib.Path(output.name).read_text())
            tool.kill()
            raise


@contextlib.contextmanager
def keeper(node: Node, *words: str, trap: str = "-") -> Iterator[Service]:
    """Yields once the command runs."""
    with supervised(node, "keep", *words, trap=trap) as service:
        service.await_text("started")
        yield service


def check_lifetime(node: Node) -> None:
    reader = ["sh", "-c", '"$@"; exit 7', "sh", *command(node, "get", "k")]
    for before in "free", "an ordinary entry":
        if before != "free":
            run(node, "put", "k", before)
        said = run(node, "keep", "k", "v", "--ttl", "1m", "--", *reader, code=7)
        check(said.stdout.strip() == "v" and not stored(node), "%s: the entry does not last as long as the command" % before)
        check(not said.stderr, "%s: the tool prints %s" % (before, said.stderr))
    refuses(node, "TTL", "keep", "k", "v", "--ttl", "50ms", "--", "true", code=2)
    refuses(node, "empty", "keep", "k", "v", "--ready", "", "--", "true", code=2)

    with keeper(node, "k", "v", "--ttl", "1s") as service:
        tool = service.tool
        tool.send_signal(signal.SIGSTOP)
        wait("the entry to lapse", lambda: not stored(node), 30)
        tool.send_signal(signal.SIGCONT)
        wait("the entry to be restored", lambda: stored(node) == "v", 30)
        wait("a write to end the command", lambda: run(node, "put", "k", "other") and tool.poll() is not None, 30)
        check(tool.returncode == 143 and stored(node) == "other", "a replaced tool exits with %d" % tool.returncode)


def check_second_start(node: Node) -> None:
    with keeper(node, "port", "first", "--ttl", "3s") as first:
        wait("the first entry", lambda: stored(node, "port"), 30)
        for options in [], ["--ready", "true"]:
            run(node, "keep", "port", "failing", *options, "--", "sh", "-c", "sleep 0.3; exit 9", code=9)
        run(node, "keep", "port", "unready", "--ready", "false", "--", "sleep", "2.5")
        check(stored(node, "port") == "first" and first.tool.poll() is None, "a failed start has displaced the service")
        began = time.monotonic()
        with keeper(node, "port", "second"):
            wait("the takeover", lambda: stored(node, "port") == "second", 30)
            check(time.monotonic() - began >= 2, "the takeover came too early")
            check(first.tool.wait(60) == 143, "the displaced service was not terminated")


def check_readiness(node: Node) -> None:
    with tempfile.TemporaryDirectory() as directory, keeper(node, "web", "v", "--ready", "test -e %s/up" % directory) as service:
        flag = pathlib.Path(directory, "up")
        check(not stored(node, "web"), "the service is listed before it is ready")
        flag.touch()
        wait("the ready service to be listed", lambda: stored(node, "web"), 30)
        flag.unlink()
        service.await_text("check failed with status 1")
        wait("the failing service to be removed", lambda: not stored(node, "web"), 30)
        with keeper(node, "web", "successor", "--timeout", "30s"):
            flag.touch()
            service.await_text("waiting until it is free")
            check(stored(node, "web") == "successor", "a recovered service has displaced its successor")
        wait("the recovered service to be listed", lambda: stored(node, "web") == "v", 30)


def check_hanging_readiness(node: Node) -> None:
    with tempfile.NamedTemporaryFile("r") as pids:
        with keeper(node, "hung", "v", "--ready", "sleep 100 & echo $! >> %s; wait" % pids.name) as service:
            service.await_text("took more than 5 s")
            check(not stored(node, "hung"), "the service is listed although its check hangs")
        check(not any(pathlib.Path("/proc", pid.strip()).exists() for pid in pids), "a check has outlived the tool")


def check_removal_precedes_signal(node: Node) -> None:
    trap = shlex.join(command(node, "get", "stopping")) + "; exit $?"
    with keeper(node, "stopping", "v", "--timeout", "30s", trap=trap) as service:
        service.tool.terminate()
        check(service.tool.wait(60) == 1, "the stopping service is still listed")


def check_outage(node: Node) -> None:
    node.pause()
    with keeper(node, "checked", "v", "--timeout", "200ms", "--ready", "true") as service:
        service.await_text("the entry is down")
    with keeper(node, "k", "v", "--timeout", "200ms", trap="echo stopping") as service:
        node.resume()
        wait("the entry to be stored after the outage", lambda: stored(node) == "v", 30)
        node.pause()
        began = time.monotonic()
        service.tool.terminate()
        service.await_text("stopping")
        check(time.monotonic() - began > 0.8, "the signal has not waited for the removal")
        node.resume()


def check_unanswered_claim(node: Node) -> None:
    """After a conditional KEEP has timed out, the library waits a whole TTL to learn whose entry it sees."""
    with keeper(node, "k", "first", "--ttl", "5m", "--timeout", "30s"), \
            keeper(node, "k", "second", "--ttl", "5m", "--timeout", "30s") as second:
        node.pause()
        wait("the claim to time out", lambda: re.search("cannot keep|is up", second.output.read_text()), 30)
        node.resume()
        wait("the takeover after the outage", lambda: stored(node) == "second", 30)


def check_exit_during_outage(disk: Disk) -> None:
    server = copy.copy(disk.node)  # A killed node forgets its endpoint
    disk.node.kill()
    with keeper(server, "gone", "v", "--ttl", "5m", trap="echo stopping") as service:
        service.tool.terminate()
        service.await_text("stopping")
        with contextlib.suppress(subprocess.TimeoutExpired):
            service.tool.wait(1.5)
        start(disk)
    check(not stored(disk.node, "gone"), "the tool has stored its entry after the command had ended")


def check_denials(disk: Disk) -> None:
    keys, admin, app = (disk.disk + name for name in ("/keys", "/admin.key", "/app.key"))
    run_tool("keys", "new", keys, "--key", admin, "--members", disk.node.host)
    run_tool("keys", "user", "app", "read,write,lock:jobs", "--dir", keys, "--key", app, "--members", disk.node.host)
    disk.context.destroy(linger=0)
    disk.context = context_of(admin)
    node, users = start(disk, "--set", "node.keys=" + keys), pathlib.Path(keys, "users")
    unknown = disk.disk + "/unknown.key"  # The server has not loaded this user yet
    run_tool("keys", "user", "unknown", "read,write,lock:*", "--dir", keys, "--key", unknown, "--members", node.host)
    for words in ["keep", "k", "v"], ["keep", "k", "v", "--ready", "true"], ["elect", "boss"]:
        for user in ["--key", app], ["--key", unknown], []:
            check(not run(node, *user, *words, "--", "echo", "started", code=5).stdout, "%s starts despite a denial" % words)

    def edit_users(old: str, new: str) -> None:
        users.write_text(users.read_text().replace(old, new))
        run(node, "--key", admin, "reload")

    as_app, as_admin = (["--key", key, "--map", "jobs"] for key in (app, admin))
    token = run(node, *as_admin, "trylock", "boss", "--lease", "5m").stdout.strip()
    with supervised(node, *as_app, "elect", "boss", "--lease", "3s") as standby, \
            keeper(node, *as_app, "k", "v", "--ttl", "2s", "--timeout", "30s") as service:
        run(node, *as_app, "elect", "boss", "--wait", "2s", "--", "true", code=1)  # The standby has waited even longer
        edit_users(":jobs", ":josb")
        run(node, *as_admin, "unlock", "boss", token)
        service.await_text("the entry is down")
        standby.await_text("retrying")
        edit_users(":josb", ":jobs")
        service.await_text("the entry is up")
        standby.await_text("started")
        for one in service, standby:
            check(one.tool.poll() is None and one.output.read_text().count("may not") == 1, "the reason is not printed once")


def scenario() -> None:
    with Disk() as disk, Disk() as secured, Disk() as paused, ThreadPoolExecutor(6) as pool:
        node = start(disk)
        results = [pool.submit(test, node) for test in (
            check_lifetime, check_second_start, check_readiness, check_hanging_readiness, check_removal_precedes_signal)]
        results.append(pool.submit(check_unanswered_claim, start(paused)))
        for result in results:
            result.result()
        outage = pool.submit(check_outage, node)
        check_denials(secured)
        check_exit_during_outage(paused)
        outage.result()


if __name__ == "__main__":
    main("zgrid keep", scenario, 120)
