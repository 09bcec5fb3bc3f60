"""check_cachelib: zgrid.cachelib passes the tests that the package cachelib has for every cache. They are in its source
distribution. Usage: check_cachelib.py, with ZGRID_SERVER, and the folder of those tests in PYTHONPATH

SPDX-License-Identifier: MPL-2.0
"""
import importlib.util
import os
import sys
import types

#  They are written for pytest, but need only its names; and xprocess, which starts the servers of other caches
if not importlib.util.find_spec("pytest"):
    sys.modules["pytest"] = types.SimpleNamespace(  # type: ignore
        fixture=lambda **_: lambda made: made, hookimpl=lambda: lambda made: made)
sys.modules["xprocess"] = types.SimpleNamespace(ProcessStarter=object)  # type: ignore

from clear import ClearTests  # noqa: E402
from common import CommonTests  # noqa: E402
from delete_many_with_prefix import DeleteManyWithPrefixTests  # noqa: E402
from has import HasTests  # noqa: E402

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from zgrid.cachelib import ZgridCache  # noqa: E402


class ZgridTests(CommonTests, ClearTests, DeleteManyWithPrefixTests, HasTests):
    def cache_factory(self, **options):
        cache = ZgridCache(map="cachelib", **options)
        cache.clear()
        return cache

    def test_times(self):
        cache = ZgridCache(map="cachelib times", default_timeout=100)
        cache.set("a", 1)
        cache.inc("b")
        cache.set("c", 1, timeout=0)
        assert [0 < (cache._map.ttl(key) or 1000) <= 100 for key in "abc"] == [True, True, False]
        cache.clear()


names = [name for name in dir(ZgridTests) if name.startswith("test_")]
assert len(names) > 8, names
for name in names:
    getattr(ZgridTests(), name)()
print("%d tests" % len(names))
