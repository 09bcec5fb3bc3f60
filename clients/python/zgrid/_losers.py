"""losers: answers held commits whose conditions are already known to have failed.

Commits for one key are sent one at a time, so thousands that compete for it would time out in line. If one fails on its
conditions, the next one with the same conditions would have failed at that instant too, provided that it had been made.

SPDX-License-Identifier: MPL-2.0
"""
from collections import deque
from typing import Callable, Deque

from . import errors as E
from ._requests import Request


class Losers:
    def __init__(self) -> None:
        self.waiting: Deque[Request] = deque()
        self.is_answering = False

    def absorb(self, commit: Request, previous: Request, last_id: int) -> bool:
        """Called when the reply to `previous` gives a request its turn. Returns whether `answer` takes care of it."""
        if not commit.combinable or commit.optimistic or not commit.record[3][0]:
            return False
        has_lost: bool = previous.status == E.MISMATCH and commit.id <= previous.sent_after \
            and commit.record[3][0] == previous.record[3][0]
        commit.sent_after = previous.sent_after if has_lost else last_id
        if has_lost:
            self.waiting.append(commit)
        return has_lost

    def answer(self, finish: Callable[[Request, int], None]) -> None:
        """Each answer may add the next loser, so only the outermost call loops."""
        if not self.is_answering:
            self.is_answering = True
            while self.waiting:
                finish(self.waiting.popleft(), E.MISMATCH)
            self.is_answering = False
