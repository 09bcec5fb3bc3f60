#!/usr/bin/python3 -B
"""check_promise_judge: the judge of ./check-promise rejects wrong histories, and never takes a timeout or an unreadable
history for a pass. Its source also passes gofmt and go vet.

SPDX-License-Identifier: MPL-2.0
"""
import json
import os
import re
import subprocess
import tempfile

from cluster import Failed, check, main
from promise_runs import judge, need_go, run


def operation(op, status, start, end=None, key="k", **numbers):
    return dict(client="0", op=op, key=key, status=status, start=start, end=end or start + 1, **numbers)


PUT = operation("put", "ok", 0, value=1)
LOST_WRITE = [PUT, operation("get", "notfound", 10)]
LOCK = operation("lock", "ok", 0, result=5)
INCREMENT = operation("txn_incr", "ok", 0, values=[0, 0])
MSET = operation("txn_put", "ok", 0, value=7)
STEPS = [operation("step", "ok", 0, 20, value=step) for step in (1, 2)]
CORRECT = {
    "an MSET in doubt": [MSET, operation("txn_put", "maybe", 10, value=8), operation("txn_get", "ok", 20, values=[8, 8])],
    "a pipeline that is under way": [*STEPS, operation("get_steps", "ok", 10, values=[1, 0])],
    "a pipeline in doubt": [STEPS[0], operation("step", "maybe", 0, 20, value=2),
                            operation("get_steps", "ok", 30, values=[1, 0])],
    "a lock that is passed on": [LOCK, operation("lock", "ok", 5, 20, result=6), operation("unlock", "ok", 10, value=5)],
    "a lease that ends": [LOCK, operation("unlock", "maybe", 10, value=5), operation("lock", "ok", 20, result=6)],
    "a transaction in doubt": [INCREMENT, operation("txn_incr", "maybe", 10), operation("txn_get", "ok", 20, values=[2, 2])],
    "a followed table that lags": [INCREMENT, operation("txn_follow", "ok", 10, values=[0, 0])],
    "a read that overlaps a write": [PUT, operation("put", "ok", 10, 20, value=2), operation("get", "ok", 15, result=1)],
    "a write in doubt that never happens": [PUT, operation("put", "maybe", 10, value=2), operation("get", "ok", 20, result=1)],
    "a write in doubt that happens late": [PUT, operation("incr", "maybe", 10, value=2), operation("get", "ok", 20, result=1),
                                           operation("get", "ok", 30, result=3)],
    "a read without a reply": [PUT, operation("get", "maybe", 10)],
}
WRONG = {
    "half of an MSET": [MSET, operation("txn_put", "ok", 10, 30, value=8), operation("txn_get", "ok", 20, values=[8, 7])],
    "a pipeline out of order": [*STEPS, operation("get_steps", "ok", 10, values=[0, 1])],
    "a pipeline that has lost its end": [*STEPS, operation("get_steps", "ok", 30, values=[1, 0])],
    "a step after a rejected one": [operation("step", "nothing", 0, 20, value=1), STEPS[1]],
    "two lock holders": [LOCK, operation("lock", "ok", 10, result=6), operation("unlock", "ok", 20, value=5)],
    "a token that repeats": [LOCK, operation("unlock", "ok", 10, value=5), operation("lock", "ok", 20, result=5)],
    "a lock that is gone within its lease": [LOCK, operation("unlock", "notfound", 10, value=5)],
    "a release of another holder's lock": [LOCK, operation("unlock", "maybe", 10, value=4),
                                           operation("lock", "ok", 20, result=6)],
    "part of a transaction": [operation("txn_incr", "maybe", 0), operation("txn_get", "ok", 10, values=[1, 0])],
    "two transactions from one value": [INCREMENT, INCREMENT],
    "a transaction that happens twice": [INCREMENT, operation("txn_get", "ok", 10, values=[2, 2])],
    "a stale transaction": [INCREMENT, operation("txn_get", "ok", 10, values=[0, 0])],
    "a followed table with part of a transaction": [INCREMENT, operation("txn_follow", "ok", 10, values=[1, 0])],
    "a followed table that is ahead": [INCREMENT, operation("txn_follow", "ok", 10, values=[2, 2])],
    "a lost write": LOST_WRITE,
    "a stale read": [PUT, operation("put", "ok", 10, value=2), operation("get", "ok", 20, result=1)],
    "a rejected write that happens": [PUT, operation("put", "nothing", 10, value=2), operation("get", "ok", 20, result=2)],
    "a write in doubt that happens twice": [PUT, operation("incr", "maybe", 10, value=2), operation("get", "ok", 20, result=5)],
    "a write in doubt that happens early": [PUT, operation("get", "ok", 10, result=2), operation("put", "maybe", 20, value=2)],
    "a wrong sum": [PUT, operation("incr", "ok", 10, value=2, result=2)],
    "two winners of put_nx": [operation("put_nx", "ok", 0, value=1), operation("put_nx", "ok", 0, value=2)],
    "two winners of cas": [PUT, *(operation("cas", "ok", 10, expected=1, value=value) for value in (2, 3))],
    "a cas that fails without cause": [PUT, operation("cas", "mismatch", 10, expected=1, value=2)],
    "a key that is deleted twice": [PUT, operation("del", "ok", 10), operation("del", "ok", 20)],
}
#  No subset of these increments explains the read, but Porcupine would have to try all 2^60 of them.
TOO_HARD = [*(operation("incr", "maybe", 0, key="hard", value=2) for _ in range(60)),
            operation("get", "ok", 10, key="hard", result=1)]
UNREADABLE = {
    "no operations": [],
    "a transaction without values": [operation("txn_get", "ok", 0)],
    "an unknown status": [operation("put", "fine", 0)],
    "an unknown operation": [operation("append", "ok", 0)],
    "an operation that ends before it starts": [operation("put", "ok", 10, 5)],
    "a line that is not an object": [PUT, "put"],
}


def check_source():
    go = judge.find_go()

    def output_of(*command):
        return subprocess.run(command, cwd=judge.MODULE, env=judge.GO_ENVIRONMENT, text=True, stdout=subprocess.PIPE,
                              check=True).stdout.strip()
    unformatted = output_of(os.path.join(output_of(go, "env", "GOROOT"), "bin", "gofmt"), "-l", ".")
    check(not unformatted, "run gofmt on " + unformatted)
    output_of(go, "vet", ".")


def rows_on(page):
    with open(page, encoding="utf-8") as file:
        return [int(row) for row in re.findall(r'"ClientId":(\d+),"Start"', file.read())]


def scenario():
    need_go()
    with tempfile.TemporaryDirectory() as directory:
        def save(history):
            path = os.path.join(directory, "given.jsonl")
            with open(path, "w", encoding="utf-8") as file:
                file.writelines(json.dumps(line) + "\n" for line in history)
            return path

        program, page = judge.Judge(directory, 60), os.path.join(directory, "page.html")
        for histories, illegal in (CORRECT, 0), (WRONG, 1):
            for name, history in histories.items():
                verdict = program.decide(save(history), page)
                expected = judge.Verdict(keys=1, illegal=illegal, undecided=0, illegal_keys=["k"] * illegal)
                check(verdict == expected, "%s: %s" % (name, verdict))
        program.decide(save([PUT, operation("get", "ok", 10, 30, result=1), operation("get", "ok", 20, result=1)]), page)
        check(rows_on(page) == [0, 0, 1], "the operations are on the rows %s" % rows_on(page))
        for name, history in UNREADABLE.items():
            try:
                program.decide(save(history), page)
            except Failed:
                continue
            raise Failed("a history with %s got a verdict" % name)

        output = run(directory, "--history", save([PUT, *TOO_HARD]), "--timeout", "0.2", status=3)
        check("UNDECIDED" in output, "a timeout is not reported as undecided")
        output = run(directory, "--history", save([*TOO_HARD, *LOST_WRITE]), "--timeout", "1", status=1)
        check("NOT linearizable on 1 of 2 keys" in output, "a hard key hides a violation on another key")
        run(directory, "--history", save([]), status=2)
    check_source()


main("the judge of ./check-promise", scenario, 600)
