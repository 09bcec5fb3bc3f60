"""zgrid: a distributed in-memory map.

    grid = zgrid.connect("zgrid://127.0.0.1/?codec=json")
    users = grid.map("users", ttl=1800)
    users["ann"] = {"age": 41}

The same for asyncio is in zgrid.aio.

SPDX-License-Identifier: MPL-2.0
"""
from ._blocking import Job, KeptEntry, Observer, OwnedTable, Queue, Table, Watch
from ._blocking_collections import Hash, List as List, Set as Set, SortedSet  # noqa: F401
from ._blocking_transactions import (Transaction, TransactionHash, TransactionList, TransactionMap, TransactionQueue,
                                     TransactionSet, TransactionSortedSet)
from ._contents import Rows
from ._elections import Leader
from ._fences import Fence
from ._grid import Election, Grid, Lock, Map, Subscription, connect
from ._plans import Entry, Reply
from ._queues import QueueStats
from ._watches import Change
from .codecs import Codec
from .errors import (Cancelled, Closed, ClusterMismatch, CodecError, Conflict, CursorExpired, Error, Fenced, Full,
                     InvalidCursor, LeaseLost, Locked, LockLost, Maybe, NameTaken, Refused, Replaced, ServerTooOld,
                     TableTooLarge, Timeout, Unavailable, UpdateTooLarge)

__version__ = "0.8.0"
#  List and Set are left out, so that `from zgrid import *` does not hide those of the typing module.
__all__ = ["Cancelled", "Change", "Closed", "ClusterMismatch", "Codec", "CodecError", "Conflict", "CursorExpired", "Election",
           "Entry", "Error", "Fence", "Fenced", "Full", "Grid", "Hash", "InvalidCursor", "Job", "KeptEntry", "Leader",
           "LeaseLost", "Lock", "LockLost", "Locked", "Map", "Maybe", "NameTaken", "Observer", "OwnedTable", "Queue",
           "QueueStats", "Refused", "Replaced", "Reply", "Rows", "ServerTooOld", "SortedSet", "Subscription", "Table",
           "TableTooLarge", "Timeout", "Transaction", "TransactionHash", "TransactionList", "TransactionMap",
           "TransactionQueue", "TransactionSet", "TransactionSortedSet", "Unavailable", "UpdateTooLarge", "Watch", "connect"]
