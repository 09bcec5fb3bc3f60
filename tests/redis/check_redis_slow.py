#!/usr/bin/python3 -B
"""check_redis_slow: on three members with persistence and authentication, an operator finds a slow command, its sender,
the open connections and the contents of a key.

SPDX-License-Identifier: MPL-2.0
"""
import hashlib
import json
import re

import servers
from job_queues import HOSTS, JobSite, tool
from servers import check, wait
from wire import Wire

SCRIPT = "local n = 0 for i = 1, 300000 do n = n + #tostring(i) end return redis.call('incrby', KEYS[1], n)"
DIGEST = hashlib.sha1(SCRIPT.encode()).hexdigest()


def secret(path):
    with open(path, encoding="ascii") as file:
        return next(line.split()[1] for line in file if line.startswith("secret"))


def login(site, member, user, key):
    node = site.nodes[member]
    wire = Wire((node.host, node.client_port))
    check(wire.value("AUTH", user, secret(key)) == b"OK", "AUTH")
    return wire


def rows(site, *words):
    return json.loads(site.tool("--json", *words))["rows"]


def check_culprits(site, app, admin):
    total = app.value("EVAL", SCRIPT, "1", "total", "private")
    for words in ("MULTI",), ("SET", "a", "private"), ("EVALSHA", DIGEST, "1", "b"):
        app.value(*words)
    replies = app.value("EXEC")
    check(replies == [b"OK", total], replies)
    found = {row["op"]: row for row in rows(site, "slow")}
    script = found["EVAL"]
    check((script["node"], script["user"], script["name"], script["key"]) == ("n2", "jobs", "billing", "total"), script)
    check((script["script"], script["source"]) == (DIGEST, SCRIPT), script)
    check(script["client"] in [row["client"] for row in rows(site, "clients") if row["name"] == "billing"], script)
    check(found["EXEC"]["command"] == "EXEC [SET a] [EVALSHA %s b]" % DIGEST, found["EXEC"])
    check(not [row for row in rows(site, "slow") if row["map"] == "zgrid.intents" or row["op"] == "RUN"], "internal steps")
    for text in site.tool("slow", "--count", "500"), site.tool("top", "--once", "--interval", "10"):
        check(re.search(r"^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d +[\d.]+m?s +n2 +[\d.]+:\d+ +jobs +billing +default +EXEC",
                        text, re.M), text)
    entry = next(entry for entry in admin.value("SLOWLOG", "GET", "-1") if entry[3][0] == b"EVAL")
    check(entry[3] == [b"EVAL", SCRIPT.encode(), b"1", b"total", b"private"] and entry[5] == b"billing", entry)
    check(re.search(rb"cmdstat_eval:calls=1,usec=\d{5}", admin.value("INFO", "commandstats")), "INFO commandstats")
    check([row["calls"] for row in rows(site, "stats", "commands", "--all") if row["command"] == "EVALSHA"] == [1], "commands")


def check_privacy(site, admin, watcher_key):
    admin.value("CONFIG", "SET", "slowlog-log-slower-than", "0")
    password = secret(site.admin_key)
    for words in (("AUTH", "admin", password), ("HELLO", "2", "AUTH", "admin", password), (password,),
                  ("CONFIG", "SET", "requirepass", password), ("ACL", "DRYRUN", "admin", "AUTH", password),
                  ("MIGRATE", "host", "1", "key", "0", "1", "AUTH", password)):
        admin.value(*words)
    log = str(admin.value("SLOWLOG", "GET", "-1")) + site.tool("--json", "slow")
    check("DRYRUN" in log and password[:16] not in log, "a password is in the slow log")
    with login(site, "n2", "watcher", watcher_key) as watcher:
        log = str(watcher.value("SLOWLOG", "GET", "-1"))
    for text in log, tool("--server", site.endpoints, "--key", watcher_key, "--json", "slow"):
        check("EVAL" in text and not re.search("total|private|tostring|billing", text), text)
    admin.value("CONFIG", "SET", "slowlog-log-slower-than", "10000")


def check_clients(site):
    with login(site, "n1", "admin", site.admin_key) as gone:
        gone.value("CLIENT", "SETNAME", "gone")
    wait("the closed connection is not listed", lambda: "gone" not in site.tool("clients"), 20)
    check(re.search(r" redis +[\d.]+ +n2 +jobs +billing ", site.tool("clients")), site.tool("clients"))
    listed, everything = rows(site, "clients"), rows(site, "clients", "--all")
    check(any(row["door"] == "router" and row["user"] == "admin" for row in listed), listed)
    check(not [row for row in listed if row["closed"] or row["user"] == "(member)"], listed)
    check(any(row["closed"] for row in everything) and any(row["user"] == "(member)" for row in everything), everything)


def check_keys(site, app):
    numbers = [str(number) for number in range(1500)]
    pairs = [word for number in numbers for word in (number, number)]
    for words in (("HSET", "hash", *pairs), ("SADD", "set", *numbers), ("RPUSH", "list", *numbers), ("ZADD", "zset", *pairs),
                  ("XADD", "stream", "1-1", "f", "a\tb"), ("XADD", "stream", "2-1", "g", "c"), ("ZADD", "small", "0.1", "m")):
        app.value(*words)
    for key, line in ("hash", "{0}\t{0}"), ("set", "{0}"), ("list", "{0}"), ("zset", "{0}\t{0}"):
        lines = site.tool("get", key, "--count", "2000").splitlines()
        check(sorted(lines) == sorted(line.format(number) for number in numbers), (key, lines[:5]))
        shown = json.loads(site.tool("--json", "get", key))
        check((shown["type"], shown["length"], len(shown["elements"]), shown["more"]) == (key, 1500, 100, True), shown)
    check(site.tool("get", "stream").splitlines() == ["1-1\tf\ta\\x09b", "2-1\tg\tc"], site.tool("get", "stream"))
    check(site.tool("get", "small").strip() == "m\t0.1", site.tool("get", "small"))
    site.tool("get", "list", "--raw", code=5)
    site.tool("--map", "zgrid.mirror", "put", "state", "x" * 5000)
    big = {row["key"]: (row["type"], row["length"]) for row in rows(site, "big")}
    check(all(big[key] == (key, 1500) for key in ("hash", "set", "list", "zset")) and "state" not in big, big)
    check([(row["type"], row["length"]) for row in rows(site, "big", "--all") if row["key"] == "state"] == [("string", 5000)],
          "--all")
    check("zgrid.mirror" not in site.tool("map", "list") and "zgrid.mirror" in site.tool("map", "list", "--all"), "map list")


def scenario():
    #  On a busy machine, SCRIPT can exceed the CPU time that the default limit allows.
    with JobSite({"gateway.script_steps": 10 ** 9}) as site:
        watcher_key = site.path("watcher.key")
        tool("keys", "user", "watcher", "monitor", "--dir", site.keys, "--members", HOSTS, "--key", watcher_key)
        site.serve()
        with login(site, "n2", "jobs", site.path("jobs.key")) as app, login(site, "n2", "admin", site.admin_key) as admin:
            app.value("CLIENT", "SETNAME", "billing")
            if admin.value("SCRIPT", "LOAD", SCRIPT) == DIGEST.encode():  # Otherwise it was built without Lua
                check_culprits(site, app, admin)
                check_privacy(site, admin, watcher_key)
            check_clients(site)
            check_keys(site, app)
    return "slow commands, clients and keys are shown"


servers.cluster.main("redis slow", scenario)
