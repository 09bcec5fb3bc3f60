#!/usr/bin/python3 -B
"""check_quiet_watch: while other keys replace the whole history, a waiting watcher of a quiet prefix gets fresh cursors,
so that it can resume after its own restart or the server's.

SPDX-License-Identifier: MPL-2.0
"""
import time

from cluster import check, main
from storage import Disk
from zgp import CURSOR_EXPIRED, OK, Peer, body

MAP, OPTIONS = "mixed", {"wait": 60000, "checkpoints": True}


def follow(writer: Peer, watcher: Peer, cursor: str) -> str:
    """Replaces the history three times, and returns the last cursor that the watcher got meanwhile."""
    for _ in range(9):
        request = watcher.request("CHANGES", MAP, None, cursor, OPTIONS)
        watcher.send(body(request))
        time.sleep(0.2)
        writer.batch([("PUT", MAP, b"busy:%d" % number, b"x" * 1000) for number in range(330)])
        reply = watcher.wait([request[0]])[0]
        check(reply.status == OK and reply.value[0] != cursor and not reply.value[1], "no fresh cursor: %r" % (reply,))
        cursor = reply.value[0]
    return cursor


def scenario() -> None:
    with Disk(sets={"memory.history": "1MiB", "storage.actors": 1}) as disk:
        disk.begin()
        with Peer(disk.context, disk.node.endpoint, 30) as writer, Peer(disk.context, disk.node.endpoint, 30) as watcher:
            first = watcher.ask("CHANGES", MAP, b"quiet:", None, {"prefix": True}).value[0]
            begin = time.monotonic()
            cursor = follow(writer, watcher, first)
            check(time.monotonic() - begin < 30, "the cursors came only when the polls timed out")
            check(writer.ask("CHANGES", MAP, None, first).status == CURSOR_EXPIRED, "the history was not replaced")
            writer.ask("PUT", MAP, b"quiet:1", b"v")
        for end in (disk.node.kill, disk.node.leave):
            end()
            disk.begin()
            with Peer(disk.context, disk.node.endpoint, 30) as watcher:
                reply = watcher.ask("CHANGES", MAP, None, cursor)
                check(reply.status == OK and [change[1] for change in reply.value[1]] == [b"quiet:1"], "resuming: %r" % (reply,))


main("a watch of a quiet prefix", scenario)
