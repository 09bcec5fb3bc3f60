#!/usr/bin/python3 -B
"""check_redis_collections: seeded random commands on all five types give the same replies as redis-server, in RESP2 and
RESP3, alone, in transactions and in scripts, with keys in one partition and in several.

COLLECTION_SEEDS sets the number of seeds; the default is 1.

SPDX-License-Identifier: MPL-2.0
"""
import itertools
import os

from random_commands import READ_ALL, TEMPLATES, Commands, normal
from servers import Grid, Redis, check, cluster, one_node
from wire import Wire, plain, request

SCRIPT = """
local replies, at = {}, 1
while at <= #ARGV do
    local count = tonumber(ARGV[at])
    local reply = redis.pcall(unpack(ARGV, at + 1, at + count))
    replies[#replies + 1] = type(reply) == 'table' and reply.err and 'error: ' .. reply.err or reply
    at = at + count + 1
end
return replies
"""
SIZES = (12, 900)
ROUNDS = 30


class Pair:
    """Sends the same commands to both servers."""

    def __init__(self, ours, theirs):
        self.wires, self.compared, self.label = (ours, theirs), 0, ""

    def both(self, commands):
        for wire in self.wires:
            wire.send(b"".join(request(*words) for words in commands))
        return [[wire.reply() for _ in commands] for wire in self.wires]

    def compare(self, commands, ours, theirs):
        check(len(ours) == len(theirs), "%s: %.300r and %.300r" % (self.label, ours, theirs))
        for words, one, other in zip(commands, ours, theirs):
            self.compared += 1
            check(normal(words, one) == normal(words, other), "%s: %s\n  zgrid: %.600r\n  Redis: %.600r"
                  % (self.label, [word[:20] for word in words[:20]], one, other))

    def alone(self, commands):
        self.compare(commands, *self.both(commands))

    def in_multi(self, commands):
        ours, theirs = (replies[-1] for replies in self.both([["MULTI"], *commands, ["EXEC"]]))
        self.compare_all(commands, ours, theirs)

    def in_script(self, commands, keys):
        words = [word for command in commands for word in (len(command), *command)]
        self.compare_all(commands, *(replies[0] for replies in self.both([["EVAL", SCRIPT, len(keys), *keys, *words]])))

    def compare_all(self, commands, ours, theirs):
        if ours[0] == theirs[0] == b"*":
            self.compare(commands, ours[1], theirs[1])
        else:
            self.compare([["EXEC"]], [ours], [theirs])

    def read_all(self, key):
        name, *rest = READ_ALL[self.wires[1].value("TYPE", key).decode()].split()
        self.alone([["TYPE", key], [name, key, *rest]])


def check_scan(pair, key, kind):
    def scan(wire):
        cursor, found = b"0", []
        while True:
            cursor, page = wire.value({"hash": "HSCAN", "set": "SSCAN"}.get(kind, "ZSCAN"), key, cursor, "MATCH", "m*1*")
            found += page if kind == "set" else zip(page[::2], page[1::2])
            if cursor == b"0":
                return sorted(found)
    check(scan(pair.wires[0]) == sorted(set(scan(pair.wires[1]))), "%s: the scan of %s differs" % (pair.label, key))


def check_chance(pair, key, kind):
    """Commands with random results return members, as many as Redis does, and distinct ones for a positive count."""
    ours, theirs = pair.wires
    name, everything = {"hash": ("HRANDFIELD", ["HKEYS", key]), "set": ("SRANDMEMBER", ["SMEMBERS", key])}.get(
        kind, ("ZRANDMEMBER", ["ZRANGE", key, 0, -1]))
    members = set(theirs.value(*everything))
    for count in 0, 3, 200, 5000, -20:
        found = ours.value(name, key, count)
        check(len(found) == len(theirs.value(name, key, count)) and members.issuperset(found), "%s %d" % (name, count))
        check(count < 0 or len(set(found)) == len(found), "%s %d repeats a member" % (name, count))
    if kind == "set":
        popped = ours.value("EVAL", "return redis.call('SPOP', KEYS[1], 3)", 1, key) + ours.value("SPOP", key, 2)
        check(theirs.value("SREM", key, "absent", *popped) == min(5, len(members)), "SPOP returns what it has not removed")


def play(pair, seed, kind, tagged, size):
    keys = [("{t}%s" if tagged else "%s") % name for name in ("alpha", "beta", "gamma")]
    commands = Commands(seed, kind, keys, size)
    pair.alone([["FLUSHALL"]])
    for turn in range(ROUNDS):
        if turn % 10 == 0:
            pair.alone([["DEL", keys[turn // 10 % 3]], *commands.fill(keys[turn // 10 % 3])])
        pair.alone([commands.next() for _ in range(12)])
        pair.in_multi([commands.next(in_multi=True) for _ in range(5)])
        pair.in_script([commands.next() for _ in range(5)], keys[:commands.pick(0, 1, 3)])
    for key in keys:
        if plain(pair.wires[1].ask("TYPE", key)).decode() == {"lex": "zset"}.get(kind, kind) not in ("list", "stream"):
            check_scan(pair, key, kind)
            check_chance(pair, key, kind)
        pair.read_all(key)


def play_all(address, redis, first_seed):
    with Wire(address, 30 * cluster.PATIENCE) as ours, Wire(redis.address) as theirs:
        pair = Pair(ours, theirs)
        cases = itertools.product(range(int(os.environ.get("COLLECTION_SEEDS", "1"))), TEMPLATES, (True, False), SIZES)
        for seed, (_, kind, tagged, size) in enumerate(cases, first_seed):
            protocol = 2 + (seed // 2 + seed // 4 + seed) % 2
            pair.label = "seed %d, %s, %d elements, %s tag, RESP%d" % (seed, kind, size, "a" if tagged else "no", protocol)
            pair.both([["HELLO", protocol]])
            play(pair, seed, kind, tagged, size)
        return pair.compared


def scenario():
    with Redis() as redis:
        with one_node(shared=True) as grid:
            compared = play_all(grid.up().address, redis, 0)
        with Grid(shared=True) as grid:
            compared += play_all(grid.up(3).address, redis, 1000001)
    return "%d replies equal those of Redis" % compared


if __name__ == "__main__":
    cluster.main("collections compared with Redis", scenario, 240 * int(os.environ.get("COLLECTION_SEEDS", "1")))
