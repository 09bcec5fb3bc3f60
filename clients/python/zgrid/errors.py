"""errors: what a call raises. Each says in its class whether the cluster has done what it was asked for.

SPDX-License-Identifier: MPL-2.0
"""
from typing import Any, Dict, Optional, Type


class Error(Exception):
    """The base of all errors of zgrid. status: the number of the protocol, None if no server was involved."""

    def __init__(self, text: str = "", status: Optional[int] = None) -> None:
        super().__init__(text)
        self.status = status


class Maybe(Error):
    """A write that may have been executed, or in part: an answer was lost, and could not be had again in time."""


class Timeout(Error, TimeoutError):
    """No answer within the timeout. Nothing was changed."""


class Unavailable(Error, ConnectionError):
    """No member of the cluster could do it within the timeout. Nothing was changed."""


class ClusterMismatch(Unavailable):
    """The server belongs to a cluster with another name than the expected one. Nothing was changed."""


class Obstructed(Unavailable):
    """Background work is held up by a failed TLS handshake, or by a shortage of threads, descriptors or memory."""


class Conflict(Error):
    """The condition of a write does not hold: another client was there first. Nothing was changed."""


class Fenced(Conflict):
    """The lock or kept entry of a Fence is no longer held, or a later holder has already used the key with its token."""


class Replaced(Conflict):
    """A newer owner or another write has changed or removed a kept entry. Nothing was changed."""


class NameTaken(Conflict):
    """The key of a kept entry or owned table with if_free, or every name of a claim, is in use. Nothing was changed."""


class Locked(Error):
    """Somebody else holds the lock."""


class Cancelled(Error):
    """Lock.cancel has ended the wait for a lock."""


class LockLost(Error):
    """The lock is not held any more: its lease had ended."""


class LeaseLost(Error):
    """A transaction acknowledged a job whose lease had ended. Nothing was changed."""


class Full(Error):
    """The servers have no memory left for it. The old value stays."""


class TableTooLarge(Error):
    """A followed table has exceeded max_entries or max_bytes. It keeps its contents, but no longer follows the map."""


class Refused(Error):
    """The servers do not do this: a value of the wrong type or size, an operation that the map does not have."""


class ServerTooOld(Refused):
    """The servers do not support this client or request, or an upgrade has not been finished. Nothing was changed."""


class UpdateTooLarge(Refused):
    """An update of an owned table does not fit into one commit. Nothing was changed."""


class InvalidCursor(Refused):
    """The cursor of a watch is garbled, or belongs to another cluster, map or filter."""


class CursorExpired(Refused):
    """The changes after the cursor are no longer kept. Open a new watch with a snapshot."""


class ForeignCursor(InvalidCursor, CursorExpired):
    """The cursor is from another cluster, or from a server that has restarted without its data."""


class CodecError(Error, ValueError):
    """The codec of the map cannot store this value, or cannot read what is stored."""

    key: Optional[str] = None  # The entry's key, if the error comes from a watch or a followed table
    field: Optional[str] = None  # The row's field, if it comes from a table with rows


class Closed(Error):
    """The handle was closed."""


(OK, NOTFOUND, EXISTS, MISMATCH, WRONGTYPE, OVERFLOW, NOSUCHLOCK, FENCED, PARTIAL, MAYBE, MOVED, TRYAGAIN, BUSY,
 UNAVAILABLE, TIMEOUT, SESSION_EXPIRED, STALE_REQUEST, NOMEM, TOOBIG, MALFORMED, BADOP, DENIED, NOT_IN_AP_MODE,
 CLUSTER_MISMATCH, LOCKED, CURSOR_EXPIRED, REPLACED) = range(27)

NAMES = ("OK NOTFOUND EXISTS MISMATCH WRONGTYPE OVERFLOW NOSUCHLOCK FENCED PARTIAL MAYBE MOVED TRYAGAIN BUSY "
         "UNAVAILABLE TIMEOUT SESSION_EXPIRED STALE_REQUEST NOMEM TOOBIG MALFORMED BADOP DENIED NOT_IN_AP_MODE "
         "CLUSTER_MISMATCH LOCKED CURSOR_EXPIRED REPLACED").split()

_TYPES: Dict[int, Type[Error]] = {
    EXISTS: Conflict, MISMATCH: Conflict, NOSUCHLOCK: LockLost, FENCED: Fenced, PARTIAL: Unavailable, MAYBE: Maybe,
    MOVED: Unavailable, TRYAGAIN: Unavailable, BUSY: Unavailable, UNAVAILABLE: Unavailable, TIMEOUT: Timeout,
    SESSION_EXPIRED: Unavailable, CLUSTER_MISMATCH: ClusterMismatch, NOMEM: Full, LOCKED: Locked, CURSOR_EXPIRED: CursorExpired,
    REPLACED: Replaced, BADOP: ServerTooOld}

UPGRADE_ADVICE = "upgrade all members, then run `zgrid upgrade finish`"

_TEXTS = {MAYBE: "no reply; the request may have been executed", TIMEOUT: "timed out; nothing was changed",
          PARTIAL: "some partitions did not reply",
          BADOP: "the server does not support this request; " + UPGRADE_ADVICE,
          UNAVAILABLE: "no member can serve the request", BUSY: "the cluster is busy",
          MISMATCH: "the entry has changed", EXISTS: "the key exists", LOCKED: "the lock is already held",
          NOSUCHLOCK: "the lock is no longer held",
          FENCED: "the lock or kept entry of this fence has ended or passed to another holder",
          WRONGTYPE: "the value has the wrong type for this operation", OVERFLOW: "the result is out of range",
          REPLACED: "a newer owner or another write has replaced the kept entry",
          CURSOR_EXPIRED: "the changes after this cursor are no longer kept; open a new watch with a snapshot"}


def error_of(status: int, what: str, meta: Any) -> Error:
    """The error for a status, with the server's own sentence if there is one."""
    name = NAMES[status] if status < len(NAMES) else "status %d" % status
    text = (meta.get("error") if isinstance(meta, dict) else None) or _TEXTS.get(status, "refused by the server")
    kind = _TYPES.get(status, Refused)
    if isinstance(meta, dict) and meta.get("obstructed"):
        kind = Obstructed
    return kind("%s: %s (%s)" % (what, text, name), status)
