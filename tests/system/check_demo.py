#!/usr/bin/python3 -B
"""check_demo: `zgrid demo` starts three members with a page, which end with it however it ends; there, `zgrid watch`
prints each change, and contexts name the servers.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import json
import os
import select
import signal
import subprocess
import tempfile
import urllib.request

from cluster import BUILD, PATIENCE, check, main, say, wait

ZGRID = os.path.join(BUILD, "zgrid")
#  ZGRID_SERVER would be stronger than a context
BARE = {name: value for name, value in os.environ.items() if name != "ZGRID_SERVER"}


def zgrid(*words, code=0, env=None):
    done = subprocess.run([ZGRID, *words], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, env=env or BARE,
                          timeout=60 * PATIENCE)
    check(done.returncode == code, "zgrid %s: %d %s%s" % (" ".join(words), done.returncode, done.stdout, done.stderr))
    return done.stdout + done.stderr


def line(process):
    check(select.select([process.stdout], [], [], 60 * PATIENCE)[0], "nothing is printed")
    return process.stdout.readline().strip()


@contextlib.contextmanager
def running(*words):
    process = subprocess.Popen([ZGRID, *words], stdout=subprocess.PIPE, text=True, env=BARE)
    try:
        yield process
    finally:
        if process.poll() is None:
            process.kill()
        process.wait()
        process.stdout.close()


def alive(pids):
    """Those that still run; what has ended may wait for somebody to read how."""
    found = []
    for pid in pids:
        with contextlib.suppress(OSError), open("/proc/%d/stat" % pid, encoding="ascii", errors="replace") as stat:
            if stat.read().rpartition(")")[2].split()[0] not in "ZX":
                found.append(pid)
    return found


def watch(servers):
    """Changes of a key as they come, its removal too; those of a map without any setup."""
    with running("--json", "-s", servers, "--map", "w", "watch", "key", "--count", "4", "--wait", "60s") as one:
        check(json.loads(line(one)) == {"key": "key", "version": None}, "there is no entry at first")
        for value in ("first", "second"):
            zgrid("-s", servers, "--map", "w", "put", "key", value)
            check(json.loads(line(one))["value"] == value, "the new value is printed")
        zgrid("-s", servers, "--map", "w", "del", "key")
        check(json.loads(line(one))["version"] is None, "the removal is printed")
        check(one.wait(20 * PATIENCE) == 0, "it ends after four changes")
    with running("--json", "-s", servers, "--map", "w", "watch", "--count", "1") as all_keys:
        wait("a change of the map", lambda: zgrid("-s", servers, "--map", "w", "put", "key", "x") is not None
             and select.select([all_keys.stdout], [], [], 0.2)[0], 20)
        check(json.loads(line(all_keys))["key"] == "key", "the event has the key")
    zgrid("-s", servers, "map", "set", "w", "events", "put")
    with running("--json", "-s", servers, "--map", "w", "watch", "--count", "1") as published:
        wait("an event of the map", lambda: zgrid("-s", servers, "--map", "w", "put", "key", "y") is not None
             and select.select([published.stdout], [], [], 0.2)[0], 20)
        check({"node", "partition", "seq"} <= set(json.loads(line(published))), "published events keep their fields")


def contexts(servers):
    with tempfile.TemporaryDirectory(prefix="zgrid-contexts-") as folder:
        env = dict(BARE, XDG_CONFIG_HOME=os.path.join(folder, "new", "folder"))
        check(zgrid("context", env=env) == "", "there are none at first")
        zgrid("-s", servers, "--map", "counters", "context", "add", "demo", env=env)
        zgrid("-s", "tcp://127.0.0.1:1", "context", "add", "other", env=env)
        listed = zgrid("context", "list", env=env).splitlines()
        check(listed == ["* demo  %s  --map counters" % servers, "  other  tcp://127.0.0.1:1"], "listed: %s" % listed)
        zgrid("put", "in-context", "1", env=env)
        check(zgrid("-s", servers, "--map", "counters", "get", "in-context") == "1\n", "the context in use counts")
        zgrid("--map", "elsewhere", "get", "in-context", code=1, env=env)
        check("tcp://127.0.0.1:1" in zgrid("--context", "other", "--timeout", "1s", "ping", code=3, env=env), "a named one")
        check("no context named x" in zgrid("--context", "x", "ping", code=2, env=env), "an unknown one")
        zgrid("context", "use", "x", code=1, env=env)
        zgrid("context", "remove", "demo", env=env)
        check("*" not in zgrid("context", env=env), "none is in use")
        path = os.path.join(env["XDG_CONFIG_HOME"], "zgrid", "contexts.json")
        with open(path, "w", encoding="ascii") as file:
            file.write('{"contexts": {"edited": {}}, "current": null}')
        zgrid("context", "remove", "edited", env=env)
        for encoding in ("utf-8-sig", "utf-16"):
            with open(path, "w", encoding=encoding, newline="\r\n") as file:
                file.write('{"contexts":\n{"edited": {"server": "tcp://127.0.0.1:1"}}}\n')
            check("edited" in zgrid("context", env=env), "it may be edited elsewhere")
        with open(path, "w", encoding="ascii") as file:
            file.write("{")
        check(path in zgrid("ping", code=2, env=env), "a broken file is named")


def play():
    for number in (signal.SIGINT, signal.SIGKILL):
        with running("--json", "demo") as demo:
            said = json.loads(line(demo))
            pids = list(said["pids"].values())
            check(len(pids) == 3 and alive(pids) == pids, "three members run: %s" % said)
            check(zgrid("-s", said["servers"], "safe") == "yes\n", "the cluster is not safe when its address is printed")
            if number == signal.SIGINT:
                with urllib.request.urlopen(said["page"], timeout=20) as page:
                    check(page.read().startswith(b"<!doctype html>"), "the page is there")
                wait("there is a load", lambda: "orders" in zgrid("-s", said["servers"], "--map", "counters", "scan"), 30)
                wait("a queue without workers", lambda: "no workers" in zgrid("-s", said["servers"], "queues"), 30)
                say("the demo runs")
                watch(said["servers"])
                contexts(said["servers"])
            demo.send_signal(number)
            code = demo.wait(20 * PATIENCE)
            check(code == (0 if number == signal.SIGINT else -number), "it ends with %d" % code)
            wait("its members have ended", lambda: not alive(pids), 20)


if __name__ == "__main__":
    main("the demo", play)
