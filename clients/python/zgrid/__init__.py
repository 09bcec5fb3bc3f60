"""zgrid: a distributed in-memory map.

    grid = zgrid.connect("zgrid://127.0.0.1/?codec=json")
    users = grid.map("users", ttl=1800)
    users["ann"] = {"age": 41}

The same for asyncio is in zgrid.aio.

SPDX-License-Identifier: MPL-2.0
"""
from ._blocking import Job, Observer, Queue, Transaction, TransactionMap, Watch
from ._elections import Leader
from ._grid import Election, Grid, Lock, Map, Subscription, connect
from ._plans import Entry, Reply
from ._watches import Change
from .codecs import Codec
from .errors import (Cancelled, Closed, CodecError, Conflict, CursorExpired, Error, Fenced, Full, InvalidCursor, Locked,
                     LockLost, Maybe, Refused, Timeout, Unavailable)

__version__ = "0.4.0"
__all__ = ["Cancelled", "Change", "Closed", "Codec", "CodecError", "Conflict", "CursorExpired", "Election", "Entry", "Error",
           "Fenced", "Full", "Grid", "InvalidCursor", "Job", "Leader", "Lock", "LockLost", "Locked", "Map", "Maybe",
           "Observer", "Queue", "Refused", "Reply", "Subscription", "Timeout", "Transaction", "TransactionMap", "Unavailable",
           "Watch", "connect"]
