#!/usr/bin/python3 -B
"""write_fixtures: lets a release's own programs write its fixtures. Run it once for each release, and commit the archive:

    ZGRID_SOURCE=. ZGRID_BUILD=build/dev tests/release/write_fixtures.py PROGRAMS tests/release/fixtures/VERSION.tar.xz

PROGRAMS is the directory with the release's zgridd and zgrid. The archive has a file or directory for each fixture, and
contents.json describes them.

SPDX-License-Identifier: MPL-2.0
"""
import argparse
import contextlib
import json
import os
import pathlib
import subprocess
import tarfile
import tempfile

from releases import format_version, run
import samples
import fixture_workloads
from samples import HOUR, SAMPLES, Source
from fixture_servers import MEMBERS, Servers
from cluster import check, say, wait

#  Members store each other's addresses. No test listens on this network, so a fixture's members never reach another test.
NETWORK = "127.0.9"
#  Earlier archives have the trimmed sorted set, which is large.
STORED = [name for name in SAMPLES if name != "TrimmedSortedSet"]
DUMPS = {"strings.jsonl": ["Strings"], "strings.csv": ["Strings"], "strings.resp": ["Strings"], "jobs.jsonl": ["Collections"],
         "default.jsonl": ["ConsumerGroup", "PatchedStrings"], "default.resp": ["ConsumerGroup", "PatchedStrings"]}


class Writer:
    """Each `write_` method adds fixtures to the current directory."""

    def __init__(self, programs: str) -> None:
        self.programs, self.contents = programs, {}

    def servers(self, path: str | None, *arguments, **options) -> Servers:
        return Servers(path, *arguments, program=self.programs, network=NETWORK, **options)

    def add(self, name: str, kind: str, **description: object) -> None:
        self.contents[name] = {"kind": kind, **description}
        say(f"{name}: {self.contents[name]}")

    def write_node(self, names: list[str]) -> None:
        """A standalone node that was killed, and its backup."""
        with self.servers("node") as node:
            node.serve()
            with node.store() as store:
                samples.fill(store, names)
            self.save_node(node, names)

    def save_node(self, node: Servers, names: list[str]) -> None:
        node.zgrid("backup", "backup", "--fast")
        node.kill_all()
        self.add("node", "node", version=format_version("node", "folder"), samples=names)
        self.add("backup", "backup", version=format_version("backup", "manifest"), samples=names)

    def write_dumps(self, dumps: dict[str, list[str]]) -> None:
        with self.servers(None) as node:
            node.serve()
            with node.store(Source.DUMP) as store:
                samples.fill(store, dict.fromkeys(name for names in dumps.values() for name in names))
            self.save_dumps(node, dumps)

    def save_dumps(self, node: Servers, dumps: dict[str, list[str]]) -> None:
        """Each file is named MAP.FORMAT."""
        for file, names in dumps.items():
            map, format = file.split(".")
            pathlib.Path(file).write_bytes(node.zgrid("--map", map, "dump", *["--format", format] * (format != "jsonl")))
            self.add(file, "dump", samples=names)

    def write_members(self, names: list[str]) -> None:
        """Three members that were killed together."""
        os.mkdir("members")
        with self.servers("members", MEMBERS) as cluster:
            cluster.serve()
            cluster.wait_settled(len(MEMBERS))
            with cluster.store() as store:
                samples.fill(store, names)
            acknowledged = fixture_workloads.write_transactions(cluster)
            self.add("members", "members", version=max(cluster.versions()), samples=names, transactions=acknowledged)

    def write_full(self, name: str = "full", members: tuple[str, ...] = ()) -> None:
        """Servers at their memory limit, with locks and fenced keys."""
        os.mkdir(name)
        with self.servers(name, members, {"memory.limit": fixture_workloads.MEMORY_LIMIT}) as servers:
            servers.serve()
            if members:
                servers.wait_settled(len(members))
            with servers.store() as store:
                count = fixture_workloads.write_locks_until_full(store)
            servers.kill_all()
            self.add(name, "full", version=max(servers.versions()), members=members, keys=count)

    def write_mirror(self) -> None:
        """The source and the target of a mirror, while jobs are leased."""
        os.mkdir("mirror")
        jobs = {"jobs": ["first", "second", "ready"], "all leased": ["only"]}
        with self.servers("mirror/source") as source, self.servers("mirror/target") as target:
            source.serve()
            target.serve()
            with source.store() as store, target.store() as copy:
                for key, values in jobs.items():
                    store.ask("UPDATE", key.encode(), ["RPUSH", *values], "work", queue=True)
                store.ask("UPDATE", b"ranked", ["ZADD", "1", "job"], "work")
                for key, pop in (b"jobs", None), (b"jobs", None), (b"all leased", None), (b"ranked", "ZPOPMIN"):
                    store.ask("TAKE", key, pop, "work", ex=HOUR)
                with subprocess.Popen([os.path.join(self.programs, "zgrid"), "-s", source.endpoints, "mirror",
                                       target.endpoints.replace("tcp", "zgrid"), "work"]) as mirror:
                    try:
                        wait("the mirror has copied the queue and the four leases", lambda: (
                            copy.peer.ask("QUERY", "work", b"jobs", ["LLEN"]).value == 1
                            and copy.peer.ask("SIZE", "zgrid.mirror").value >= 6), 60)  # With its two entries of state
                    finally:
                        mirror.terminate()
        self.add("mirror", "mirror", jobs=jobs)

    def write_keys(self) -> None:
        """A key directory, and the credentials of its users."""
        os.mkdir("credentials")
        with contextlib.chdir("credentials"):
            run(self.programs, "zgrid", "keys", "new", "keys", "--members", "127.0.3.1", "--key", "admin.key")
            run(self.programs, "zgrid", "keys", "user", "reader", "read:*", "--dir", "keys",
                "--members", "127.0.3.1", "--key", "reader.key")
            run(self.programs, "zgrid", "keys", "user", "app", "write:*", "--password", "--dir", "keys",
                data=b"correct horse battery\n")
            for configuration in pathlib.Path().rglob("*.conf"):
                configuration.write_text(configuration.read_text().replace(os.getcwd() + "/", ""))
        self.add("credentials", "credentials", password="correct horse battery")

    def write_all(self) -> None:
        self.write_node(STORED)
        self.write_dumps(DUMPS)
        self.write_members([name for name in STORED if name not in ("Hashes", "Collections")])
        self.write_full()
        self.write_mirror()
        self.write_keys()


def write_archive(writer: Writer, path: str) -> None:
    def anonymize(entry: tarfile.TarInfo) -> tarfile.TarInfo:
        return entry.replace(uid=0, gid=0, uname="", gname="", mtime=int(entry.mtime), deep=False)

    path = os.path.abspath(path)
    with tempfile.TemporaryDirectory(prefix="zgrid-fixtures-") as directory, contextlib.chdir(directory):
        writer.write_all()
        pathlib.Path("contents.json").write_text(json.dumps(writer.contents, indent=1) + "\n")
        for file in filter(pathlib.Path.is_file, pathlib.Path().rglob("*")):
            check(directory.encode() not in file.read_bytes(), f"{file} contains a path of this machine")
        with tarfile.open(path, "w:xz", preset=7) as archive:
            for name in "contents.json", *writer.contents:
                archive.add(name, filter=anonymize)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=os.path.abspath)
    parser.add_argument("archive")
    arguments = parser.parse_args()
    write_archive(Writer(arguments.programs), arguments.archive)
