"""zgrid: a distributed in-memory map.

    grid = zgrid.connect("zgrid://127.0.0.1/?codec=json")
    users = grid.map("users", ttl=1800)
    users["ann"] = {"age": 41}

The same for asyncio is in zgrid.aio.

SPDX-License-Identifier: MPL-2.0
"""
from ._blocking import Job, Observer, Queue, Transaction, TransactionMap, TransactionQueue, Watch
from ._blocking_collections import Hash, List as List, Set as Set, SortedSet  # noqa: F401
from ._elections import Leader
from ._grid import Election, Grid, Lock, Map, Subscription, connect
from ._plans import Entry, Reply
from ._queues import QueueStats
from ._watches import Change
from .codecs import Codec
from .errors import (Cancelled, Closed, CodecError, Conflict, CursorExpired, Error, Fenced, Full, InvalidCursor, LeaseLost,
                     Locked, LockLost, Maybe, Refused, ServerTooOld, Timeout, Unavailable)

__version__ = "0.5.0"
#  List and Set are left out, so that `from zgrid import *` does not hide those of the typing module.
__all__ = ["Cancelled", "Change", "Closed", "Codec", "CodecError", "Conflict", "CursorExpired", "Election", "Entry",
           "Error", "Fenced", "Full", "Grid", "Hash", "InvalidCursor", "Job", "Leader", "LeaseLost", "Lock", "LockLost",
           "Locked", "Map", "Maybe", "Observer", "Queue", "QueueStats", "Refused", "Reply", "ServerTooOld", "SortedSet",
           "Subscription", "Timeout", "Transaction", "TransactionMap", "TransactionQueue", "Unavailable", "Watch",
           "connect"]
