"""sentinel_applications: runs one of the programs in applications/ while its master is killed again and again.

A program finds the servers in the environment, as in sentinel_apps.py. It reads requests from its standard input:

    NUMBER   does one step of work, and checks the result
    verify   checks that the work of all completed steps is still there

It answers each with a line: "ok", "failed REASON" if the library reported an error, or "wrong REASON" if a check failed.
Steps may fail during a failover, but the program must recover without a restart.

Two environment variables help to investigate a failure. ROUNDS sets the number of kills. VALKEY names a valkey-server
with TLS support, which then runs instead of zgrid, with a Sentinel that is killed together with each master.

SPDX-License-Identifier: MPL-2.0
"""
import collections
import contextlib
import dataclasses
import itertools
import os
import pathlib
import re
import sys
import threading
import time
from collections.abc import Callable, Iterator

import servers  # This puts tests/system on the path
import net
from job_queues import Library, Program
from sentinel_sites import DATA_PORT, Deployment, SecureNet, Valkey, Zgrid
from servers import check, say, wait
from toolchains import JAVA, NODE

SOURCES = os.path.join(servers.HERE, "applications")
PACKAGES = os.path.abspath(os.environ.get("REDIS_APPLICATIONS") or os.path.join(servers.BUILD, "redis-applications"))
KILLS = servers.cluster.rounds(10)
PAUSE = 0.05  # Seconds between two steps
STREAK = 10  # An application has recovered when this many steps in a row succeed


@dataclasses.dataclass
class Application(Library):
    anonymous_sentinels: bool = False
    tls: bool = True
    keyspace_events: bool = False


def _java(name: str, main_class: str, **options: bool) -> Application:
    packages = f"{PACKAGES}/{name}"
    return Application(name, packages, {}, ("java", "-Xmx200m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
                                            "-cp", f"{packages}:{packages}/*", main_class), toolchain=JAVA, **options)


def _node(name: str) -> Application:
    packages = f"{PACKAGES}/node/node_modules"
    return Application(name, packages, {"NODE_PATH": packages}, ("node", f"{SOURCES}/node/node_app.js", name), toolchain=NODE)


def _php(name: str) -> Application:
    packages = f"{PACKAGES}/php/usr/share/php"
    return Application(name, packages, {}, ("php", "-d", f"include_path={packages}", f"{SOURCES}/php_app.php", name),
                       anonymous_sentinels=True)


def _seaweedfs() -> Application:
    """Its Sentinel store sends no password to the Sentinels, and ignores the TLS settings."""
    packages = f"{PACKAGES}/seaweedfs/env"
    return Application("seaweedfs", packages, {"WEED": f"{packages}/bin/weed"}, (sys.executable, f"{SOURCES}/seaweedfs_app.py"),
                       anonymous_sentinels=True, tls=False)


APPLICATIONS = {application.name: application for application in (
    _java("redisson", "RedissonApp"), _java("spring", "SpringApp", anonymous_sentinels=True, keyspace_events=True),
    _php("laravel"), _php("symfony"), _node("node-redis"), _node("glide"), _seaweedfs())}


class Loopback(SecureNet):
    """Puts the members on loopback addresses, where clients may log in without TLS."""

    def add(self, name: str) -> tuple[str, list[str]]:
        self.hosts[name] = f"127.0.3.{len(self.hosts) + 1}"
        return self.hosts[name], []


class ZgridSentinels(Zgrid):
    def __init__(self, network: net.Net, anonymous: bool) -> None:
        super().__init__(network)
        #  Three replicas are the default of this mode, but the base class asks for two.
        for setting in "gateway.mode=sentinel", "cluster.copies=3", f"gateway.sentinel_anonymous={str(anonymous).lower()}":
            self.flags += ["--set", setting]

    def begin(self, name: str) -> None:
        super().begin(name, "--set", f"gateway.endpoint=tcp://{self.net.hosts[name]}:{DATA_PORT}")

    def enable_keyspace_events(self) -> None:
        """Spring Session checks this setting with CONFIG GET, which needs `monitor`. CONFIG SET would need `admin`."""
        users = pathlib.Path(self.keys, "users")
        users.write_text(re.sub(r"(?m)^jobs .*", r"\g<0> monitor", users.read_text("ascii")), "ascii")
        self.tool("reload")
        self.tool("map", "set", "default", "events", "all")


class ValkeySentinels(Valkey):
    def __init__(self, network: net.Net, anonymous: bool) -> None:
        super().__init__(network, os.environ["VALKEY"])
        self.anonymous = anonymous

    def _configure(self, name: str) -> None:
        super()._configure(name)
        if self.anonymous:
            with open(self.path(f"{name}/sentinel.conf"), "a", encoding="utf-8") as file:
                print('requirepass ""', file=file)

    def is_healthy(self) -> bool:
        """The master calls a replica online before that has loaded the data."""
        reports = (self.ask(host, DATA_PORT, "INFO", "replication") or b"" for host in self.net.hosts.values())
        return super().is_healthy() and sum(b"master_link_status:up" in report for report in reports) == 2

    def enable_keyspace_events(self) -> None:
        for host in self.net.hosts.values():
            check(self.ask(host, DATA_PORT, "CONFIG", "SET", "notify-keyspace-events", "Egx") == b"OK", "CONFIG SET fails")
            check(self.ask(host, DATA_PORT, "CONFIG", "REWRITE") == b"OK", "CONFIG REWRITE fails")


class Driver(contextlib.ExitStack):
    """Keeps an application working, in a thread, and collects its answers."""

    def __init__(self, application: Application, site: Deployment) -> None:
        super().__init__()
        self.name = application.name
        #  Valkey replicates asynchronously, so its replicas may return old data.
        self.successes = {"ok", "wrong"} if isinstance(site, Valkey) else {"ok"}
        self.results: list[str] = []  # The first word of each answer
        self.finishing = threading.Event()
        self.verdict = ""
        self.program = self.enter_context(Program(
            application, application.client, "", os.path.join(site.folder, f"{self.name}.log"), piped=True,
            DATA_PORT=str(DATA_PORT), DATA_DIRECTORY=site.path(self.name), **site.environment()))
        threading.Thread(target=self._work, daemon=True).start()

    def _ask(self, request: str) -> str:
        os.write(self.program.process.stdin.fileno(), f"{request}\n".encode())
        return self.program.process.stdout.readline().strip()

    def _work(self) -> None:
        previous = ""
        with contextlib.suppress(BrokenPipeError):
            for number in itertools.count(1):
                answer = self._ask(str(number))
                result = answer.partition(" ")[0]
                if result not in self.successes and answer != previous:
                    say(f"step {number}: {answer[:300]}")
                self.results.append(result)
                previous = answer
                if self.finishing.wait(PAUSE):
                    break
            self.verdict = self._ask("verify")

    def wait_until(self, what: str, condition: Callable[[], object]) -> None:
        def poll() -> object:
            check(self.program.alive, f"{self.name} has exited")
            check(set(self.results) <= {"failed", *self.successes}, f"a step of {self.name} had a wrong result")
            return condition()
        wait(what, poll, 120)

    def wait_for_progress(self) -> None:
        start = len(self.results) + 1  # The current step may have begun earlier
        self.wait_until(f"{self.name} makes progress",
                        lambda: sum(result in self.successes for result in self.results[start:][-STREAK:]) == STREAK)

    def verify(self) -> None:
        self.finishing.set()
        self.wait_until(f"{self.name} verifies its data", lambda: self.verdict)
        check(self.verdict == "ok", f"the final check of {self.name}: {self.verdict}")


@contextlib.contextmanager
def deployment(application: Application) -> Iterator[ZgridSentinels | ValkeySentinels]:
    kind = ValkeySentinels if os.environ.get("VALKEY") else ZgridSentinels
    check(application.tls or kind is ZgridSentinels, "the Valkey servers accept only TLS")
    with SecureNet() if application.tls else Loopback() as network, kind(network, application.anonymous_sentinels) as site:
        site.serve()
        if application.keyspace_events:
            site.enable_keyspace_events()
        yield site


def run_through_kills(application: Application) -> str:
    with deployment(application) as site, Driver(application, site) as driver:
        driver.wait_for_progress()
        for kill in range(1, KILLS + 1):
            master = wait("a master", site.primary_name, 60)
            start = time.monotonic()
            site.kill(master)
            driver.wait_for_progress()
            say(f"kill {kill}: {STREAK} steps in a row succeeded {time.monotonic() - start:.1f} s after {master} died")
            site.begin(master)
            driver.wait_until("the servers recover", site.is_healthy)
            driver.wait_for_progress()
        driver.verify()
    return f"{KILLS} kills; steps: {dict(collections.Counter(driver.results))}"


def main(application: Application, scenario: Callable[[Application], str] = run_through_kills) -> None:
    if not application.has_toolchain:
        sys.exit(77)
    if not application.installed:
        print(f"{application.name} is missing; run `make redis-applications`")
        sys.exit(77)
    servers.need(application.client[0])
    net.enter()
    if os.environ.get("CUTS") != "namespaces":
        print("this test needs network namespaces")
        sys.exit(77)
    servers.cluster.main(application.name, lambda: scenario(application), 900)
