"""stored_fixtures: opens the fixtures that earlier releases wrote, and checks that nothing is missing. See fixtures/README.md.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import dataclasses
import json
import os
import pathlib
import ssl
import subprocess
import sys
import tarfile
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor

from releases import Error, format_version, file_states, run
import fixture_workloads
import samples
from fixture_servers import MEMBERS, PARTITIONS, Servers
from samples import SAMPLES, Source
from check_cluster_keys import context_of, is_served
from cluster import BUILD, PATIENCE, SOURCE, check, say, wait, zgp
from storage import STORAGE_VERSION

DIRECTORY = pathlib.Path(SOURCE, "tests", "release")
PREVIOUS_VERSION = STORAGE_VERSION - 1
HASHES = SAMPLES["Hashes"]


@dataclasses.dataclass
class Fixture:
    """An entry of an archive's contents.json."""

    archive: pathlib.Path
    name: str
    kind: str
    version: int = 0  # Of the data directory or backup
    samples: list[str] = dataclasses.field(default_factory=list)
    members: Sequence[str] = ()  # Empty for a standalone node
    transactions: list[int] = dataclasses.field(default_factory=list)
    keys: int = 0
    jobs: dict[str, list[str]] = dataclasses.field(default_factory=dict)
    password: str = ""
    partitions: int = PARTITIONS

    def __str__(self) -> str:
        return self.archive.name.removesuffix(".tar.xz") + "/" + self.name

    @contextlib.contextmanager
    def unpack(self) -> Iterator[str]:
        """Yields the path of a new copy."""
        with tempfile.TemporaryDirectory(prefix="zgrid-fixture-") as directory:
            with tarfile.open(self.archive) as archive:
                archive.extractall(directory, (entry for entry in archive if entry.name.split("/")[0] == self.name))
            yield os.path.join(directory, self.name)

    @contextlib.contextmanager
    def servers(self, settings: dict[str, object] = {}) -> Iterator[Servers]:
        """Yields servers on a new copy. They need --adopt for their first start."""
        with self.unpack() as path, Servers(path, tuple(self.members), settings, partitions=self.partitions) as servers:
            check(servers.versions() == {self.version}, f"{self} has the storage versions {servers.versions()}")
            yield servers


def _single_members() -> Iterator[Fixture]:
    """These archives have no contents.json."""
    names = ["ConsumerGroup", "DelayedJobs", "TrimmedSortedSet", "PatchedStrings"]
    for release, version, backup_version, more in (("0.4", 5, 4, []),
                                                   ("0.5", 6, 5, ["DeadLetters", "Fences", "EditedString", "ProtectedMap"]),
                                                   ("0.6", 7, 5, ["IdleConsumer", "Locks", "KeptEntries"])):
        archive, names = DIRECTORY / f"files-{release}.tar.xz", names + more
        yield Fixture(archive, "storage", "node", version, names, MEMBERS[:1], partitions=32)
        yield Fixture(archive, "backup", "backup", backup_version, names)
    names = [name for name in names if name != "EditedString"]  # Later writes have displaced its history
    yield Fixture(archive, "compacted", "node", version, names, MEMBERS[:1], partitions=32)


def read_fixtures() -> dict[str, Fixture]:
    """Returns all fixtures by names such as "0.2/node"."""
    found = list(_single_members())
    for path in sorted(DIRECTORY.glob("fixtures/*.tar.xz")):
        with tarfile.open(path) as archive:
            contents = json.load(archive.extractfile(archive.next()))
        found += [Fixture(path, name, **{"members": MEMBERS * (one["kind"] == "members"), **one})
                  for name, one in contents.items()]
    return {str(fixture): fixture for fixture in found}


def expect_version_after_start(servers: Servers, fixture: Fixture) -> None:
    """Members, and a node of the previous release, stay at the previous level until `zgrid upgrade finish`."""
    wanted = STORAGE_VERSION if servers.is_standalone and fixture.version < PREVIOUS_VERSION else PREVIOUS_VERSION
    check(servers.versions() == {wanted}, f"{fixture} has opened with the storage versions {servers.versions()}, not {wanted}")


def finish_upgrade(servers: Servers, fixture: Fixture) -> None:
    has_hashes = "Hashes" in fixture.samples
    with servers.peer() as peer:
        if servers.versions() == {STORAGE_VERSION} and servers.is_standalone:
            wait("the hashes are converted without a command", lambda: not has_hashes or not HASHES.count_strings(peer), 60)
            return
        servers.zgrid("upgrade", "finish")
        check(not has_hashes or not HASHES.count_strings(peer), "`zgrid upgrade finish` has returned before the sweep ended")
    wait("the new storage version", lambda: servers.versions() == {STORAGE_VERSION}, 30)


def verify_contents(servers: Servers, fixture: Fixture, source: Source = Source.DIRECTORY, is_finished: bool = True) -> None:
    with servers.store(source) as store:
        fixture_workloads.verify_transactions(store, fixture.transactions)
        samples.verify(store, fixture.samples)
        if "Hashes" in fixture.samples and is_finished:
            HASHES.verify_converted(store)


def kill_after_changes(servers: Servers, count: int) -> bool:
    """Starts the servers, and kills them once their directories have changed that many times. Returns false if they were
    ready before that."""
    def states() -> list[dict[str, tuple[int, int]]] | None:
        with contextlib.suppress(FileNotFoundError):  # A file was renamed or deleted meanwhile
            return [file_states(path) for path in servers.paths.values()]

    before, end = states(), time.monotonic() + 150 * PATIENCE
    servers.launch_all("--adopt")
    while count and not all(node.ready(0.0002, wanted=False) for node in servers.nodes.values()):
        check(all(node.alive for node in servers.nodes.values()), "a server has exited during its start")
        check(time.monotonic() < end, "the servers do not start")
        now = states()
        count, before = count - (now != before), now
    servers.kill_all()
    return not count


def open_directory(fixture: Fixture, kills: Iterable[int] = (), finishes: bool = True, restarts: bool = True) -> bool:
    """Each number in `kills` interrupts one start. Returns false if a start was complete before its kill."""
    with fixture.servers() as servers:
        were_interrupted = [kill_after_changes(servers, count) for count in kills]
        servers.serve("--adopt")
        expect_version_after_start(servers, fixture)
        if finishes:
            finish_upgrade(servers, fixture)
        if restarts:
            servers.kill_all()
            servers.serve()
        verify_contents(servers, fixture, is_finished=finishes)
    return all(were_interrupted)


def interrupt_sweep(fixture: Fixture, share: float) -> None:
    """Kills the servers when that share of the hashes is converted. The sweep must resume by itself, and never run again."""
    step = 50
    with fixture.servers() as servers:
        servers.serve("--adopt")
        finish = [os.path.join(BUILD, "zgrid"), "-s", servers.endpoints, "upgrade", "finish"]
        with servers.peer() as peer, subprocess.Popen(finish, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as tool:
            try:
                end = time.monotonic() + 60 * PATIENCE
                while (left := HASHES.count_strings(peer, step) * step) >= (1 - share) * len(HASHES.KEYS):
                    check(time.monotonic() < end, "the sweep makes no progress")
                servers.kill_all()
            finally:
                tool.kill()
        say(f"{fixture}: killed with about {left} hashes left")
        servers.serve()
        with servers.peer() as peer:
            wait("the sweep resumes", lambda: not HASHES.count_strings(peer), 60)
        servers.zgrid("upgrade", "finish")
        verify_contents(servers, fixture)
        servers.kill_all()
        servers.serve()
        servers.zgrid("upgrade", "finish")
        with servers.store() as store:
            HASHES.verify_lookalike(store)


def restore(fixture: Fixture, map: str | None = None) -> None:
    with fixture.unpack() as path, Servers(None) as node:
        check(format_version(path, "manifest") == fixture.version, f"{fixture} does not have version {fixture.version}")
        node.serve()
        node.zgrid("--timeout", "30s", *(["--map", map] if map else []), "restore", path)
        verify_contents(node, fixture, Source.MAP_BACKUP if map else Source.BACKUP)


def load_dump(fixture: Fixture) -> None:
    map = fixture.name.split(".")[0]
    with fixture.unpack() as path, Servers(None, settings={"gateway.map": map}) as node:
        node.serve()
        node.zgrid("--timeout", "30s", "--map", map, "load", path)
        verify_contents(node, fixture, Source.DUMP)


def copy_unswept_hashes(fixture: Fixture) -> None:
    """An import or a dump of a server that has not converted its old hashes yet."""
    with fixture.servers() as source, Servers(None, network="127.0.4") as target:
        source.serve("--adopt")
        target.serve()
        with source.peer() as peer:
            check(HASHES.count_strings(peer) == len(HASHES.KEYS), "the source has converted its hashes")
        for format in None, "jsonl", "resp":
            if format:
                target.zgrid("--timeout", "30s", "load", "-", data=source.zgrid("--timeout", "30s", "dump", "--format", format))
            else:
                target.zgrid("--timeout", "30s", "import", f"redis://{source.first.host}:{source.first.client_port}/0")
            with target.store(Source.DUMP) as store:
                HASHES.verify_converted(store)
            target.zgrid("--timeout", "30s", "destroy", "--yes")


def copy_lookalike() -> None:
    """Today's dumps and backups keep a string with the bytes of an old hash as a string."""
    with tempfile.TemporaryDirectory(prefix="zgrid-fixture-") as directory, Servers(None) as source:
        source.serve()
        with source.store() as store:
            store.expect(b"OK", "SET", "lookalike", HASHES.LOOKALIKE)
        for name in "dump.jsonl", "dump.csv", "dump.resp", "backup":
            path = os.path.join(directory, name)
            with Servers(None) as target:
                target.serve()
                if name == "backup":
                    source.zgrid("backup", path, "--fast")
                    target.zgrid("restore", path)
                else:
                    pathlib.Path(path).write_bytes(source.zgrid("dump", "--format", name.split(".")[1]))
                    target.zgrid("--timeout", "30s", "load", path)
                with target.store() as store:
                    HASHES.verify_lookalike(store)


def stats_of(servers: Servers) -> list[dict[str, int]]:
    return [wait("statistics", lambda: node.ask(10, "STATS"), 60).value for node in servers.living]


def verify_full(servers: Servers, numbers: range) -> None:
    with servers.store() as store:
        fixture_workloads.verify_fenced_keys(store, numbers)
    wanted = len(numbers) * min(2, len(servers.nodes))
    wait("every replica is complete", lambda: sum(one["entries"] for one in stats_of(servers)) == wanted, 60)
    check(not any(one["evicted"] for one in stats_of(servers)), "entries were evicted")


def move_primary(cluster: Servers) -> None:
    """Copies the partition of the fenced keys to the member that has no replica of it."""
    row = json.loads(cluster.zgrid("--json", "owner", "{tag}"))
    target, = set(MEMBERS) - set(row["copies"])
    cluster.zgrid("move", str(row["partition"]), row["copies"][0], target)
    cluster.wait_safe(len(MEMBERS))


def check_fences_are_bounded(servers: Servers) -> None:
    room = fixture_workloads.MEMORY_LIMIT + max(one["allowance_bytes"] for one in stats_of(servers))
    with servers.store() as store:
        batches = ([("GET", "m", fixture_workloads.fenced_key(first + at).ljust(4000), None, {"fence": 5}) for at in range(200)]
                   for first in range(0, room // 4000, 200))
        check(any(reply.status == zgp.NOMEM for batch in batches for reply in store.peer.batch(batch)),
              "fences exceed the limit and the allowance")
        store.ask("TRYLOCK", b"{tag}leader", map="m")


def open_full(fixture: Fixture, policy: str = "none", kills: Iterable[int] = ()) -> None:
    """Nothing may be evicted. Once some keys are deleted, new ones must fit again, even if the release that filled the
    servers did not count locks and fences toward the limit."""
    with fixture.servers({"memory.limit": fixture_workloads.MEMORY_LIMIT, "memory.policy": policy}) as servers:
        for count in kills:
            kill_after_changes(servers, count)
        servers.serve("--adopt")
        expect_version_after_start(servers, fixture)
        verify_full(servers, range(fixture.keys))
        first, end = fixture.keys // 4, fixture.keys
        with servers.store() as store:
            store.ask_all(("DEL", "m", fixture_workloads.fenced_key(number)) for number in range(first))
        finish_upgrade(servers, fixture)
        for restarts in False, True:
            if restarts:
                servers.kill_all()
                servers.serve()
            if fixture.members:
                move_primary(servers)
            with servers.store() as store:
                wait("new fenced keys are stored", lambda: all(
                    reply.status == zgp.OK for reply in fixture_workloads.put_fenced(store, range(end, end + 200))), 30)
            end += 200
        verify_full(servers, range(first, end))
        check_fences_are_bounded(servers)


def open_mirror(fixture: Fixture, has_source: bool = False) -> None:
    """The target takes over, and gets the jobs that were leased at the source."""
    with fixture.unpack() as path, Servers(path + "/source") as source, Servers(path + "/target") as target:
        target.serve("--adopt")
        if has_source:
            source.serve("--adopt")
            with source.store() as store:
                store.ask("PUT", b"later", b"v", "work")
            target.zgrid("upgrade", "finish")
            source.zgrid("mirror", target.endpoints.replace("tcp", "zgrid"), "--finish")
        else:
            target.zgrid("promote", code=1)  # The old tool has copied each part of a transaction separately
            target.zgrid("upgrade", "finish")
            target.zgrid("promote", code=1)
            target.zgrid("promote", "--accept-data-loss", code=6)
        with target.store() as store:
            for key, values in fixture.jobs.items():
                found = [job.decode() for job in store.ask("QUERY", key.encode(), ["LRANGE", "0", "-1"], "work").value]
                check(found == values, f"the queue {key} has the jobs {found}")
            check(store.ask("QUERY", b"ranked", ["ZSCORE", "job"], "work").value == 1, "the job from a sorted set is missing")
            store.expect_status(zgp.OK if has_source else zgp.NOTFOUND, "GET", b"later", map="work")


def open_credentials(fixture: Fixture) -> None:
    ignore_dates = 0x200000  # OpenSSL's X509_V_FLAG_NO_CHECK_TIME, because the certificates will expire
    with fixture.unpack() as path, Servers(None, settings={"node.keys": path + "/keys"}) as node:
        node.serve()
        check(not is_served(node.context, node.first.endpoint, 0.3), "a client without credentials is served")
        node.zgrid("--key", path + "/admin.key", "put", "k", "v")
        check(node.zgrid("--key", path + "/reader.key", "get", "k") == b"v\n", "the reader cannot read")
        with context_of(path + "/reader.key") as context, zgp.Peer(context, node.first.endpoint, 30) as peer:
            check(peer.ask("PUT", samples.MAP, b"k", b"w").status == zgp.DENIED, "the reader can write")
        tls = ssl.create_default_context(cafile=path + "/keys/tls.crt")
        tls.verify_flags |= ignore_dates
        with node.wire() as wire:
            wire.socket = tls.wrap_socket(wire.socket, server_hostname=node.first.host)
            check(isinstance(wire.value("AUTH", "app", "wrong"), Error), "a wrong password is accepted")
            check([wire.value("AUTH", "app", fixture.password), wire.value("SET", "k", "w")] == [b"OK", b"OK"],
                  "the user with a password cannot write over TLS")
        run(BUILD, "zgrid", "keys", "user", "later", "read:*", "--password", "--dir", path + "/keys", data=b"another password\n")


OPENERS = {"node": open_directory, "members": open_directory, "full": open_full, "backup": restore, "dump": load_dump,
           "mirror": open_mirror, "credentials": open_credentials}

type Case = tuple[str, Callable[[], object]]


def run_cases(slow: Iterable[Case], quick: Iterable[Case] = (), threads: int = 3) -> str:
    """The slow cases mostly wait, so they run in the background. Arguments on the command line select cases by a part of
    their names."""
    def run_case(name: str, function: Callable[[], object]) -> bool:
        if sys.argv[1:] and not any(word in name for word in sys.argv[1:]):
            return False
        try:
            function()
        except Exception:
            say(f"FAILED: {name}")
            raise
        say(name)
        return True

    pool = ThreadPoolExecutor(threads)
    try:
        futures = [pool.submit(run_case, *case) for case in slow]
        count = sum(run_case(*case) for case in quick) + sum(future.result() for future in futures)
    finally:
        pool.shutdown(cancel_futures=True)
    check(count, "no case has that name")
    return f"{count} cases"
