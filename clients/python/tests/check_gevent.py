"""check_gevent: a handle from before a fork works in a child that applies gevent's patches afterward.

Usage: check_gevent.py URL, with gevent in PYTHONPATH

SPDX-License-Identifier: MPL-2.0
"""
import os
import sys
import traceback
import unittest
import warnings

import gevent
import gevent.monkey

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import zgrid  # noqa: E402

PATIENCE = 20


def work(data: zgrid.Map, inherited: zgrid.Table) -> None:
    warnings.simplefilter("ignore")  # gevent warns that ssl has already been imported.
    gevent.monkey.patch_all()
    counts = [gevent.spawn(data.add, "count") for _ in range(5)]
    assert sorted(count.get(timeout=PATIENCE) for count in counts) == [1, 2, 3, 4, 5]
    data["large"] = bytes(8 << 20)  # It does not fit into the socket's buffer.
    with data.keep("worker", b"1") as me, data.follow(prefix="worker") as table:
        assert me.wait_up(PATIENCE) and table.wait_synced(PATIENCE)
        assert inherited.wait_synced(PATIENCE) and inherited["count"] == b"5"
        if not (child := os.fork()):  # The greenlets of the entry and the tables survive this fork.
            assert data.keep("worker 2", b"2").wait_up(PATIENCE) and table.wait_synced(PATIENCE) and "worker 2" in table
            os._exit(0)
        assert os.waitpid(child, 0)[1] == 0 and me.set(b"3")


class Preloaded(unittest.TestCase):
    def test_the_worker_uses_the_handle(self) -> None:
        with zgrid.connect(sys.argv[1], timeout=PATIENCE) as grid:
            data = grid.map("gevent")
            table = data.follow(prefix="count")
            self.assertTrue(table.wait_synced(PATIENCE))
            child = os.fork()
            if not child:
                try:
                    work(data, table)
                    os._exit(0)
                except BaseException:
                    traceback.print_exc()
                    os._exit(1)
            self.assertEqual((os.waitpid(child, 0)[1], data["count"]), (0, b"5"))


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
