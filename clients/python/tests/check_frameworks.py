"""check_frameworks: the cache backends work in Flask-Caching, Flask-Session and Django, with their usual settings.
Usage: check_frameworks.py, with ZGRID_SERVER, and those packages in PYTHONPATH

SPDX-License-Identifier: MPL-2.0
"""
import asyncio
import os
import sys
import unittest
from datetime import timedelta

import flask
import flask_caching
import flask_session
from cachelib.serializers import JSONSerializer
from django.conf import settings
from django.core.cache import CacheHandler

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from zgrid.cachelib import ZgridCache  # noqa: E402

SERVER = os.environ.pop("ZGRID_SERVER")[len("tcp://"):]
URL = "zgrid://%s/" % SERVER
settings.configure()


def flask_cache(**config):
    app = flask.Flask("shop")
    defaults = {"CACHE_TYPE": "zgrid.flask.ZgridCache", "CACHE_OPTIONS": {"url": URL, "map": "flask"}}
    return app, flask_caching.Cache(app, config={**defaults, **config})


def django_cache(location, **options):
    return CacheHandler({"default": {"BACKEND": "zgrid.django.ZgridCache", "LOCATION": location, "KEY_PREFIX": "site",
                                     "OPTIONS": {"map": "django", **options}}})["default"]


class Flask(unittest.TestCase):
    def test_views_and_memoize(self):
        app, cache = flask_cache(CACHE_DEFAULT_TIMEOUT=timedelta(minutes=5))
        calls = []

        @cache.memoize()
        def price(item):
            calls.append(item)
            return len(calls)
        app.add_url_rule("/", "index", cache.cached(timeout=timedelta(minutes=1))(lambda: str(price("tea"))))
        with app.app_context():
            cache.clear()
            self.assertEqual([app.test_client().get("/").text, price("tea")], ["1", 1])
            cache.delete_memoized(price)
            self.assertEqual([app.test_client().get("/").text, price("tea")], ["1", 2])

    def test_prefixes_keep_applications_apart(self):
        one, other = (flask_cache(CACHE_KEY_PREFIX=prefix)[1] for prefix in ("[ab]*", "a:"))
        one.set_many({"x": None, "y": 1})
        other.set("x", "other")
        self.assertEqual([one.get_dict("x", "y"), one.has("x"), one.cache.inc("y")], [{"x": None, "y": 1}, True, 2])
        one.clear()
        self.assertEqual([one.get("y"), other.get_many("x", "y")], [None, ["other", None]])

    def test_serializer(self):
        cache = flask_cache(CACHE_SERIALIZER=JSONSerializer, CACHE_KEY_PREFIX="json:")[1]
        cache.set_many({"list": (1, 2), "number": -5})
        self.assertEqual(cache.get_many("list", "number"), [[1, 2], -5])

    def test_sessions(self):
        app = flask.Flask("sessions")
        app.config.update(SESSION_TYPE="cachelib", SESSION_CACHELIB=ZgridCache([URL, URL], map="sessions", timeout=20))
        flask_session.Session(app)

        @app.route("/")
        def visit():
            flask.session["visits"] = flask.session.get("visits", 0) + 1
            return str(flask.session["visits"])
        client = app.test_client()
        self.assertEqual([client.get("/").text, client.get("/").text], ["1", "2"])


class Django(unittest.TestCase):
    def test_lists_of_servers(self):
        django_cache(URL).set("none", None)
        for location in [URL, URL + "?timeout=20"], [SERVER, SERVER], URL + "," + URL, SERVER + ";" + SERVER:
            self.assertIsNone(django_cache(location).get("none", "missing"))

    def test_options(self):
        self.assertEqual(django_cache(URL, timeout=20, MAX_ENTRIES=5)._map._grid.timeout, 20)
        with self.assertWarnsRegex(UserWarning, "pool_size"):
            django_cache(URL, pool_size=5)

    def test_asynchronous_calls(self):
        cache = django_cache(URL)

        async def count():
            await cache.aset_many({"count": 0, "other": 1}, None)
            await asyncio.gather(*(cache.aincr("count") for _ in range(20)), cache.adecr("count"))
            await cache.adelete_many(["other"])
            return await cache.aget_many(["count", "other"]), await cache.ahas_key("other")
        self.assertEqual(asyncio.run(count()), ({"count": 19}, False))
        self.assertIsNone(cache._map.ttl(cache.make_key("count")))


if __name__ == "__main__":
    unittest.main()
