#!/usr/bin/python3 -B
"""check_redis_waiters: blocked clients are served first and in order, and LMPOP and its relatives match Redis.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import itertools
import os
import random

from servers import PATIENCE, Grid, Redis, check, cluster, wait
from wire import Wire, plain, request

COMMANDS = int(os.environ.get("WAITERS_COMMANDS", "600"))
CALL = "return(redis.pcall(unpack(ARGV)))"
#  A blocking command, the number of keys that it waits for, and the push that serves it. K stands for the key.
WAITS = [("BLPOP K 0", 1, "RPUSH K job"), ("BRPOP other K 0", 2, "RPUSH K job"), ("BLMPOP 0 1 K LEFT COUNT 3", 1, "RPUSH K job"),
         ("BLMOVE K {K}to LEFT LEFT 0", 1, "RPUSH K job"), ("BRPOPLPUSH K far 0", 1, "RPUSH K job"),
         ("BZPOPMIN K 0", 1, "ZADD K 1 job"), ("BZMPOP 0 2 other K MAX", 2, "ZADD K 1 job")]
SPANNING = "MULTI; DEL K; DEL away; EXEC"
REMOVALS = ["DEL K", "SET K text", "LTRIM K 1 0", "LPOP K", "ZPOPMAX K", "RENAME K {K}new", "EXPIRE K 0", "BLPOP K 0.01",
            "MULTI; DEL K; EXEC", SPANNING, f"EVAL {CALL} 1 K DEL K", "RPOPLPUSH K {K}away"]


def send(wire: Wire, pipeline: str, key: str) -> None:
    wire.send(b"".join(request(*line.split()) for line in pipeline.replace("K", key).split(";")))


def run(wire: Wire, pipeline: str, key: str) -> list[object]:
    send(wire, pipeline, key)
    return [plain(wire.reply()) for _ in pipeline.split(";")]


def await_waiters(grid: Grid, count: int) -> None:
    wait(f"{count} waiters", lambda: sum(node.ask(10, "STATS").value["key_waiters"] for node in grid.living) == count, 20)


def check_pushes_reach_waiters(grid: Grid, wires: list[Wire]) -> None:
    for number, ((command, keys, push), removal) in enumerate(itertools.product(WAITS, REMOVALS)):
        if removal == SPANNING and command.startswith(("BLMOVE", "BRPOPLPUSH")):
            continue  # Waiting for a move could deadlock
        waiter, producer = random.Random(number).sample(wires, 2)
        key = f"key{number}"
        await_waiters(grid, 0)
        send(waiter, command, key)
        await_waiters(grid, keys)
        replies = run(producer, f"{push}; {removal}; DEL K; RPUSH K last; LRANGE K 0 -1", key)
        check("job" in repr(plain(waiter.reply())), f"{removal} overtook {command}")
        check(replies[-1] == [b"last"], f"the pipeline with {removal} returned {replies}")


def check_waiters_ignore_passing_values(grid: Grid, wires: list[Wire]) -> None:
    for command, keys, push in WAITS:
        await_waiters(grid, 0)
        send(wires[0], command, "passing")
        await_waiters(grid, keys)
        for step in ("SET K text", "DEL K", "SADD K member", "DEL K", f"MULTI; {push}-gone; DEL K; EXEC", push):
            run(wires[1], step, "passing")
        reply = plain(wires[0].reply())
        check("'job'" in repr(reply), f"{command} returned {reply!r}")


def check_token_goes_round(grid: Grid, wires: list[Wire]) -> None:
    """Each holder returns the token and asks for it again in one pipeline, and must not get it before all others."""
    await_waiters(grid, 0)
    for count, wire in enumerate(wires[1:], 1):
        send(wire, "BLPOP K 0", "lock")
        await_waiters(grid, count)
    for holder, successor in itertools.pairwise(wires * 3):
        send(holder, "RPUSH K token; BLPOP K 0", "lock")
        check(plain(holder.reply()) == 1 and plain(successor.reply()) == [b"lock", b"token"], "the token is lost")
        await_waiters(grid, len(wires) - 1)


def random_command(dice: random.Random) -> list[object]:
    keys = [f"random{dice.randrange(4)}" for _ in range(dice.randint(1, 3))]
    if dice.random() < 0.4:
        return [dice.choice(["RPUSH", "ZADD"]), keys[0], *(dice.randrange(40) / 2 for _ in range(6))]
    name, end = dice.choice([("LMPOP", "LEFT"), ("LMPOP", "right"), ("ZMPOP", "MIN"), ("ZMPOP", "max")])
    words = [*dice.choice([[name], ["B" + name, 0.001]]), len(keys), *keys, end]
    words += dice.choice([[], ["COUNT", dice.choice([1, 2, 5, 2 ** 40])]])
    if dice.random() < 0.2:
        at = dice.randint(1, len(words))
        words[at:at + 1] = [dice.choice([-1, "COUNT", "MIN"] + ([0, 9] if at > 1 else []))]
    return words


def check_replies_match_redis(grid: Grid, protocol: int) -> None:
    dice = random.Random(protocol)
    with Redis("--hz", "500") as redis, Wire(redis.address) as theirs, Wire(grid.address) as ours:
        for wire in (ours, theirs):
            run(wire, f"HELLO {protocol}; FLUSHALL", "")
        for _ in range(COMMANDS):
            words = random_command(dice)
            for command in dice.choice([[words], [words], [["MULTI"], words, ["EXEC"]], [["EVAL", CALL, 0, *words]]]):
                for wire in (ours, theirs):
                    wire.send(request(*map(str, command)))
                got, expected = ours.reply(), theirs.reply()
                check(got == expected, f"{command[0]} of {words} returned {got} instead of {expected}")


def scenario() -> str:
    for members, protocol in ((1, 2), (3, 3)):
        with Grid(profile="lan") as grid, contextlib.ExitStack() as stack:
            grid.up(members)
            check_replies_match_redis(grid, protocol)
            names = [grid.living[number % members].name for number in (0, 0, 1, 2, 1, 0)]
            wires = [stack.enter_context(Wire(grid.addresses[name], 30 * PATIENCE)) for name in names]
            check_pushes_reach_waiters(grid, wires)
            check_waiters_ignore_passing_values(grid, wires)
            check_token_goes_round(grid, wires)
    return "blocked clients were served first and in order"


if __name__ == "__main__":
    cluster.main("blocked clients", scenario)
