"""check_ordering: which requests for one key may be in flight together while transactions are open.

SPDX-License-Identifier: MPL-2.0
"""
import os
import sys
import unittest
from typing import Any, List
from unittest import mock

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import zgrid  # noqa: E402
from zgrid._core import Machine  # noqa: E402
from zgrid._requests import Call, Request  # noqa: E402


class Turns(unittest.TestCase):
    def setUp(self) -> None:
        self.sent: List[Request] = []
        self.machine = Machine([])
        self.machine._place = self.sent.append

    def ask(self, letter: str) -> Request:
        """p is a PUT, t is a transaction, and g and c are a GET and a commit that are optimistic."""
        request = Request(("TRANSACT", None, None, ([("m", b"k", 1)], []))) if letter in "tc" \
            else Request(("GET" if letter == "g" else "PUT", "m", b"k"), 0)
        request.optimistic = letter in "gc"
        self.machine.ask(Call([request]), 0)
        return request

    def test_each_turn_waits_for_the_previous_one(self) -> None:
        expected: List[Request] = []
        for turn in [list(map(self.ask, word)) for word in "cgc pg c t t cg p".split()]:
            expected += turn
            for request in reversed(turn):
                self.assertEqual(self.sent, expected)
                self.machine._finish(request, 0)
        self.assertIsNone(self.machine.gate)

    def test_held_writes_keep_their_order_after_the_last_transaction(self) -> None:
        requests = list(map(self.ask, "cgp"))
        self.machine._finish(requests[0], 0)
        requests.append(self.ask("p"))
        self.machine._finish(requests[1], 0)
        self.assertEqual(self.sent, requests)

    def test_only_transactions_that_read_are_optimistic(self) -> None:
        async def run(plan: Any) -> Any:
            request, = plan[0]
            request.reply = 0, 0, b"1", 1, None
            self.sent.append(request)
            return plan[1](plan[0])
        with zgrid.Grid("zgrid://127.0.0.1", codec="json") as grid, mock.patch.object(grid._runtime, "run", run):
            grid.transact(lambda tx: tx.map("m").set("k", tx.map("m")["k"]))
            grid.transact(lambda tx: tx.map("m").set("k", 1))
        self.assertEqual([request.optimistic for request in self.sent], [True, True, False])


if __name__ == "__main__":
    unittest.main()
