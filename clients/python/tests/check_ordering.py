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
from zgrid import errors  # noqa: E402
from zgrid._commits import commit_plan  # noqa: E402
from zgrid._core import Machine  # noqa: E402
from zgrid._ordering import ReadGate  # noqa: E402
from zgrid._requests import FLYING, READ, WRITE, Call, Request  # noqa: E402


class Turns(unittest.TestCase):
    def setUp(self) -> None:
        self.sent: List[Request] = []
        self.machine = Machine([])
        self.machine._place = self.sent.append

    def ask(self, letter: str) -> Request:
        """p is a PUT, r is a GET, t is a transaction, and g and c are a GET and a commit that are optimistic."""
        request = Request(("TRANSACT", None, None, ([("m", b"k", 1)], []))) if letter in "tc" \
            else Request(("GET" if letter in "gr" else "PUT", "m", b"k"), 0, WRITE if letter == "p" else READ)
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

    def test_a_write_waits_for_earlier_reads(self) -> None:
        self.machine.read_gate = ReadGate()
        first, second, cancelled, write, read, last = map(self.ask, "rrpprp")
        for answered, released in (second, [first, second]), (cancelled, []), (first, [write, read]), (write, []), (read, [last]):
            self.machine._finish(answered, 0)
            self.assertEqual(self.sent, released)
            self.sent.clear()
        self.assertFalse(self.machine.read_gate.reads or self.machine.read_gate.held)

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


class Batches(unittest.TestCase):
    def setUp(self) -> None:
        self.sent: List[Request] = []
        self.machine = Machine([])
        self.machine._place = self.sent.append
        self.commit()

    def commit(self, *writes: Any, conditions: Any = (), fence: Any = None) -> Request:
        requests, _ = commit_plan(conditions, [("INCR", "m", b"n", 1), *writes], fence)
        self.machine.ask(Call(requests), 0)
        return requests[0]

    def answer(self, status: int = errors.OK) -> Request:
        """Answers the only request in flight, and returns the next one."""
        self.machine._finish(self.sent.pop(), status)
        request, = self.sent
        return request

    def test_what_cannot_join(self) -> None:
        put, ack, other = ("PUT", "m", b"k", b""), ("ACK", "m", b"q", "1"), ("ACK", "m", b"q", "2")
        for writes, options in (([other, put], {}), ([other, ("INCR", "m", b"k", 1)], {}), ([ack], {}), ([], {}),
                                ([other], {"fence": 1}), ([other], {"conditions": [("m", b"k", 0)]}),
                                ([other, ("PUT", "m", b"large", bytes(256 << 10))], {})):
            members = [self.commit(put, ack), self.commit(("ACK", "m", b"q", "3"), fence=zgrid.Fence("locks", "l", 1))]
            outsider = self.commit(*writes, **options)
            self.assertEqual((self.answer().members, self.answer()), (members, outsider))
            self.assertEqual([member.status for member in members], [errors.OK] * 2)

    def test_a_member_that_is_given_up_before_sending_is_never_sent(self) -> None:
        first, second, third = self.commit(), self.commit(), self.commit()
        self.answer()
        batch = self.sent.pop()
        self.machine.abandon(first.call, 0)
        self.assertNotIn(batch.id, self.machine.open)
        self.assertEqual((first.status, self.sent[0], self.answer()), (errors.UNAVAILABLE, second, third))

    def test_members_are_in_doubt_with_their_batch(self) -> None:
        for is_answered in True, False:
            first, second, later = self.commit(), self.commit(), self.commit(fence=1)
            batch = self.answer()
            batch.state = FLYING
            self.machine.abandon(first.call, 0)
            self.assertEqual(self.sent.pop(), batch)
            if is_answered:
                self.machine._finish(batch, errors.MAYBE)
            else:
                self.machine.abandon(second.call, 0)
            self.assertEqual((first.status, second.status), (errors.MAYBE,) * 2)
            self.assertEqual((self.sent, self.machine.unfinished()), ([later], [later]))

    def test_a_batch_in_doubt_is_not_split_after_a_refusal(self) -> None:
        members = self.commit(), self.commit()
        self.answer().doubt = True
        self.machine._finish(self.sent.pop(), errors.DENIED)
        self.assertEqual(([member.status for member in members], self.sent), ([errors.MAYBE] * 2, []))

    def test_one_bad_commit_is_found_in_a_few_requests(self) -> None:
        commits = [self.commit() for _ in range(256)]
        bad, done, requests = commits[100], [], 0
        self.answer()
        while self.sent:
            request = self.sent.pop()
            members = request.members or [request]
            done += [] if bad in members else members
            self.machine._finish(request, errors.WRONGTYPE if bad in members else errors.OK)
            requests += 1
        self.assertEqual((done, bad.status), (commits[:100] + commits[101:], errors.WRONGTYPE))
        self.assertLess(requests, 25)

    def test_losers_share_a_reply_that_was_requested_after_them(self) -> None:
        def book(version: int = 0) -> Request:
            return self.commit(("PUT", "m", b"seat", b""), conditions=[("m", b"seat", version)])
        losers = [book() for _ in range(3000)]
        self.assertIs(self.answer(), losers[0])
        late, other = book(), book(7)
        self.assertEqual((self.answer(errors.MISMATCH), self.answer(errors.MISMATCH)), (late, other))
        self.assertEqual({loser.status for loser in losers}, {errors.MISMATCH})


if __name__ == "__main__":
    unittest.main()
