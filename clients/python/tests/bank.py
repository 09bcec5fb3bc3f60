"""bank: moves money between accounts until the standard input ends. Usage: bank.py [URL] NAME

It prints the outcome of each transfer (ok, maybe or failed), and after every fifth one the total of all accounts.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import itertools
import os
import random
import select
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import zgrid  # noqa: E402

ACCOUNTS = ["a%d" % number for number in range(10)]
NAME = sys.argv[-1]


def transfer(tx):
    accounts, transfers = tx.map("accounts"), tx.map("transfers")
    (source, target), amount = random.sample(ACCOUNTS, 2), random.randint(1, 9)
    accounts[source] -= amount
    accounts[target] += amount
    transfers[NAME] = transfers.get(NAME, 0) + 1


def total(tx):
    return sum(tx.map("accounts").get_many(ACCOUNTS).values())


with zgrid.Grid(sys.argv[1] if len(sys.argv) > 2 else None, codec="json") as grid:
    for rounds in itertools.count(1):
        if select.select([0], [], [], 0.01)[0] and not os.read(0, 4096):
            break
        try:
            grid.transact(transfer)
            print("ok", flush=True)
        except zgrid.Error as fault:
            print("maybe" if isinstance(fault, zgrid.Maybe) else "failed", flush=True)
        if rounds % 5 == 0:
            with contextlib.suppress(zgrid.Error):
                print("total", grid.transact(total), flush=True)
