"""forks: sets the `lost` events that a forked child inherits, because only the parent can learn of a loss.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import threading
import weakref

from ._runtime import Event

lost_in_child: "weakref.WeakSet[Event]" = weakref.WeakSet()


def _after_fork() -> None:
    for event in list(lost_in_child):
        if isinstance(event, threading.Event):
            threading.Event.__init__(event)  # A thread of the parent may have held the event's mutex.
        with contextlib.suppress(RuntimeError):  # The loop of an asyncio.Event may be closed.
            event.set()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)
