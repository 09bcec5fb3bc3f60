"""divergence: a cluster whose replicas a test can make differ, and the workload under which they must stay equal.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import json
import os
import subprocess
import sys
import time

from cluster import BUILD, check, wait, zgp
from secured import SecuredSite

CHUNK = 1 << 22
PATIENT = ("--timeout", "30s")


def writable_memory(pid):
    """Yields the address and size of each chunk, except in ranges that are too large to be anything but reservations."""
    with open("/proc/%d/maps" % pid, encoding="utf-8") as maps:
        ranges = [[int(word, 16) for word in line.split()[0].split("-")] for line in maps if line.split()[1] == "rw-p"]
    for start, end in ranges:
        for address in range(start, end if end - start < 1 << 34 else start, CHUNK):
            yield address, min(CHUNK + 256, end - address)


def addresses_of(value, pid, memory):
    """Yields every address at which a running process has the value."""
    for address, size in writable_memory(pid):
        try:
            data = os.pread(memory, size, address)
        except OSError:  # The process has unmapped this range meanwhile
            continue
        at = data.find(value)
        while at >= 0:
            yield address + at
            at = data.find(value, at + 1)


def flip_last_byte(node, value):
    """Changes the case of the last letter of a value wherever the member has it in memory, as bad RAM might."""
    try:
        memory = os.open("/proc/%d/mem" % node.process.pid, os.O_RDWR)
    except OSError as error:
        print("this system does not let a test change the memory of its servers: %s" % error)
        sys.exit(77)
    #  The search takes seconds on a busy machine, and a member that was paused for that long would lose its replicas.
    addresses = list(addresses_of(value, node.process.pid, memory))
    flipped = 0
    node.pause()
    try:
        for address in addresses:
            with contextlib.suppress(OSError):
                if os.pread(memory, len(value), address) == value:
                    flipped += os.pwrite(memory, value[-1:].swapcase(), address + len(value) - 1)
    finally:
        node.resume()
        os.close(memory)
    check(flipped, "%s does not have the value in memory" % node.name)


class VerifiedSite(SecuredSite):
    def verify(self, *words, code=0):
        """Returns the result, without the warnings that follow it."""
        return json.JSONDecoder().raw_decode(self.tool("--json", "verify", *words, code=code))[0]

    def bench(self, *flags):
        """Starts zgrid-bench. The caller waits for it or kills it."""
        return subprocess.Popen([os.path.join(BUILD, "zgrid-bench"), "--server", self.endpoints, *PATIENT, *flags],
                                stdout=subprocess.DEVNULL, env=dict(os.environ, ZGRID_KEY=self.admin_key))

    def fill(self, keys, *flags):
        check(self.bench("--load", "--requests", "0", "--keys", str(keys), *flags).wait() == 0, "loading failed")

    def total(self, statistic):
        return sum(node.ask(30, "STATS").value[statistic] for node in self.living)

    def row(self, partition):
        """The members with a replica, starting with the primary."""
        row = wait("a view", self.newest, 30)["table"][partition]
        return sorted(row[3], key=lambda name: name != row[2])

    def corrupt(self, key, replica, map_name="default"):
        """Stores a key and changes one byte of it in one replica, where 0 is the primary. Returns the partition, the
        member, and the correct value."""
        self.wait_settled(len(self.names))
        value = os.urandom(16).hex() + "x"
        partition = zgp.partition_of(key.encode(), self.partitions)
        self.tool(*PATIENT, "--map", map_name, "put", key, value)
        wait("every replica has applied the write", lambda: not self.verify(str(partition))["unconverged"], 60)
        member = self.row(partition)[replica]
        flip_last_byte(self.nodes[member], value.encode())
        return partition, member, value

    @contextlib.contextmanager
    def churn(self, rate):
        """Keeps writing to a map whose entries expire, to one that evicts, and to an AP map."""
        self.tool("map", "set", "evicting", "max_entries", "200", "policy", "lru", "--yes")
        self.tool("map", "create", "available", "--mode", "ap")
        writers = [self.bench("--map", name, "--mix", "put=1", "--keys", "5000", "--window", "16", "--rate", str(rate),
                              "--seconds", "3600", "--ttl", ttl)
                   for name, ttl in (("expiring", "500ms"), ("evicting", "1h"), ("available", "2s"))]
        try:
            yield
            check(all(writer.poll() is None for writer in writers), "a writer has exited")
        finally:
            for writer in writers:
                writer.kill()
                writer.wait()

    def stays_quiet(self, seconds, rate):
        """Verifies repeatedly during writes, expiry, eviction and migration. Returns the number of runs."""
        before, end, runs = self.total("verify_differences"), time.monotonic() + seconds, 0
        with self.churn(rate):
            while runs < 3 or time.monotonic() < end or not (self.total("expired") and self.total("evicted")):
                self.wait_settled(len(self.names))
                partition = runs % self.partitions
                holders = self.row(partition)
                target = next(name for name in self.names if name not in holders)
                self.tool("move", str(partition), holders[runs % 2], target, "--no-wait")
                result = self.verify()
                check(result["equal"] == self.partitions, "a false alarm: %s" % result)
                runs += 1
        check(self.total("verify_differences") == before, "a background pass has raised a false alarm")
        return runs
