#!/usr/bin/python3 -B
"""recipes: what programs in Python do with Redis, again and again: pages in a cache, sessions, locks, limits and
pipelines, and the commands in the file that COMMANDS names. Arguments: redis|valkey|django|django-redis one|cluster
HOST:PORT. Prints "good" for each round, or why it was not. With "sums", a client of the cluster prints how many keys SCAN,
KEYS and DBSIZE find.

SPDX-License-Identifier: MPL-2.0
"""
import importlib
import logging
import os
import sys
import time


def equal(found, wanted):
    if found != wanted:
        raise AssertionError("%r, not %r" % (found, wanted))


def flat(reply):
    """As commands.txt writes it."""
    if isinstance(reply, dict):
        reply = list(reply.items())
    if isinstance(reply, (list, tuple)):
        return " ".join(flat(part) for part in reply)
    return "nil" if reply is None else str(int(reply) if isinstance(reply, bool) else reply)


class Client:
    """redis-py, or valkey-py, which has another name for everything."""

    def __init__(self, package, kind, host, port):
        module = importlib.import_module(package)
        self.module, self.cluster = module, kind != "one"
        with open(os.environ["COMMANDS"], encoding="ascii") as file:
            self.lines = [line.strip().split(" => ") for line in file if " => " in line]
        name = {"redis": "Redis", "valkey": "Valkey"}[package] + ("" if kind == "one" else "Cluster")
        self.one = getattr(module, name)(host=host, port=port, socket_timeout=20, decode_responses=True)
        self.allow = self.one.register_script("""
            local count = redis.call('INCR', KEYS[1])
            if count == 1 then redis.call('EXPIRE', KEYS[1], ARGV[2]) end
            return count <= tonumber(ARGV[1]) and 1 or 0""")

    def sums(self):
        """At all masters."""
        return (len(list(self.one.scan_iter(count=100))), len(self.one.keys("*", target_nodes="primaries")),
                self.one.dbsize(target_nodes="primaries"))

    def commands(self, tag):
        for command, wanted in self.lines:
            words = command.replace("@", tag).split()
            if words[1:] and words[1].isupper():  # The library reads replies by the names of subcommands
                words[:2] = [" ".join(words[:2])]
            where = {"target_nodes": self.one.get_node_from_key(tag)} if self.cluster else {}
            try:
                found = flat(self.one.execute_command(*words, **where))
            except self.module.ResponseError as fault:
                found = str(fault)
            if not (wanted[1:] in found if wanted[0] == "~" else found in wanted.split("|")):
                raise AssertionError("%s: %s" % (command, found))

    def transaction(self, key):
        """A watched key that somebody else changes. The cluster client of valkey-py has no transactions."""
        if self.cluster and self.module.__name__ == "valkey":
            return
        with self.one.pipeline(transaction=True) as pipe:
            pipe.watch(key)
            pipe.multi()
            equal(pipe.set(key, 1, ex=60).incr(key).execute()[1], 2)
            pipe.watch(key)
            self.one.incr(key)
            pipe.multi()
            try:
                equal(pipe.incr(key).execute(), "refused")
            except self.module.WatchError:
                equal(self.one.get(key), "3")

    def messages(self, channel):
        with self.one.pubsub() as subscriber:
            subscriber.subscribe(channel)
            equal(subscriber.get_message(timeout=20)["type"], "subscribe")
            self.one.publish(channel, "hello")
            equal(subscriber.get_message(timeout=20)["data"], "hello")

    def play(self, name):
        one = self.one
        self.commands("{%s}" % name)
        self.transaction(name + "watched")
        self.messages(name + "news")
        equal(one.set(name + "page", "<html>", ex=60), True)
        equal(one.get(name + "page"), "<html>")
        one.set(name + "session", '{"user": 7}', ex=60)
        equal(one.expire(name + "session", 1200), True)
        equal(one.delete(name + "session"), 1)
        with one.lock(name + "lock", timeout=20, blocking_timeout=5) as lock:
            equal(one.lock(name + "lock", timeout=20).acquire(blocking=False), False)
            lock.extend(10)
        equal([self.allow(keys=[name + "limit"], args=[2, 60]) for _ in range(3)], [1, 1, 0])
        with one.pipeline() as pipe:
            for number in range(20):
                pipe.set("%s%d" % (name, number), number, ex=60)
            for number in range(20):
                pipe.get("%s%d" % (name, number))
            equal(pipe.execute(), 20 * [True] + [str(number) for number in range(20)])


class Django:
    """Its cache for Redis, and sessions there; or those of django-redis, with its locks and patterns."""

    def __init__(self, package, _, host, port):
        from django.conf import settings
        self.more = package == "django-redis"
        backend = "django_redis.cache.RedisCache" if self.more else "django.core.cache.backends.redis.RedisCache"
        settings.configure(CACHES={"default": {"BACKEND": backend, "LOCATION": "redis://%s:%d/1" % (host, port)}},
                           SESSION_ENGINE="django.contrib.sessions.backends.cache")
        from django.contrib.sessions.backends.cache import SessionStore
        from django.core.cache import cache
        self.cache, self.sessions = cache, SessionStore

    def play(self, name):
        cache = self.cache
        cache.set(name + "page", {"html": [1, 2]}, 60)
        equal(cache.get(name + "page"), {"html": [1, 2]})
        equal(cache.get_or_set(name + "page", "other"), {"html": [1, 2]})
        equal(cache.add(name + "page", "other"), False)
        entries = {"%s%d" % (name, number): number for number in range(20)}
        equal(cache.set_many(entries, 60), None if self.more else [])
        equal(cache.get_many(entries), entries)
        equal(cache.incr(name + "1", 5), 6)
        equal(cache.touch(name + "1", 100), True)
        equal(cache.delete(name + "1"), True)
        cache.delete_many(entries)
        equal(cache.get_many(entries), {})
        session = self.sessions()
        session["user"] = 7
        session.save()
        equal(self.sessions(session.session_key)["user"], 7)
        session.flush()
        if self.more:
            with cache.lock(name + "lock", timeout=20):
                equal(cache.ttl(name + "page") > 50, True)
            equal(cache.keys(name + "*"), [name + "page"])
            equal(cache.delete_pattern(name + "*"), 1)


def main():
    package, kind, address = sys.argv[1:4]
    host, port = address.rsplit(":", 1)
    logging.disable()
    one = (Django if package.startswith("django") else Client)(package, kind, host, int(port))
    if kind == "sums":
        print(*one.sums())
        return
    number = 0
    while True:
        number += 1
        try:
            one.play("python:%s:%s:%d:" % (package, kind, number))
            print("good", flush=True)
        except Exception as fault:  # pylint: disable=broad-except
            print("%s: %s" % (type(fault).__name__, str(fault).replace("\n", " ")[:200]), flush=True)
        #  One round after the other for as long as members come and go, without filling the processors
        time.sleep(0.1)


main()
