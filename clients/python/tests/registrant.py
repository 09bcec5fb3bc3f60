"""registrant: the Python client's part in tests/system/check_client_registry.py, which describes its commands.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import zgrid  # noqa: E402


def status_of(error):
    return error.status if error else 0


with zgrid.connect(sys.argv[1], codec="text") as grid, contextlib.ExitStack() as handles:
    for line in sys.stdin:
        command, *words = line.split()
        if command == "open":
            handles.close()
            changes = []
            kept = handles.enter_context(grid.map(words[0]).keep(words[1], "here", ttl=3, on_error=lambda error: None))
            table = handles.enter_context(grid.map(words[0]).follow("config/", changes.append, on_error=lambda error: None,
                                                                    max_entries=100))
        print("up" if kept.state == "up" else "down", status_of(kept.error), "stale" if table.stale else "synced",
              status_of(table.error), len(changes), *("%s=%s" % entry for entry in table.items()), flush=True)
