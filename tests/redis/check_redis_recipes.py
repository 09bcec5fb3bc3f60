#!/usr/bin/python3 -B
"""check_redis_recipes: current clients and frameworks, as programs use them: caches, sessions, locks, limits and
pipelines (recipes/), and commands of every group (recipes/commands.txt). With one node, and with three, of which one is
killed: then they go on by themselves. Clients of a cluster that ask all members for their keys get every key once. The
gateways have their default settings. recipes/install.sh installs the clients; `make interop` also those of Go, Java and
Rust, and Olric's own client. LANGUAGES="Go Rust" takes some.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import re
import subprocess
import sys
import threading

import servers
from servers import BUILD, HERE, Grid, check, run, say, wait
from toolchains import NODE
from wire import Wire

FOLDER = os.path.abspath(os.environ.get("REDIS_RECIPES") or os.path.join(BUILD, "redis-recipes"))
CALM = 5  # Rounds in a row
COMMANDS = os.environ["COMMANDS"] = os.path.join(HERE, "recipes", "commands.txt")


class Program(threading.Thread):
    """Repeats its recipes, and tells how each round went."""

    def __init__(self, command, environment, kind, address):
        super().__init__(daemon=True)
        self.name = " ".join(os.path.basename(word) for word in (*command[-2:], kind))
        self.said = []
        self.process = subprocess.Popen([*command, kind, "%s:%d" % address], env=dict(os.environ, **environment),
                                        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.start()

    def run(self):
        for line in self.process.stdout:
            self.said.append(line.decode(errors="replace").strip())

    def calm(self):
        check(self.process.poll() is None, "%s has ended: %s" % (self.name, self.said[-3:]))
        return self.said[-CALM:] == ["good"] * CALM

    @contextlib.contextmanager
    def explained(self):
        try:
            yield
        except servers.Failed as fault:
            raise servers.Failed("%s: %s; %s" % (self.name, fault, self.said[-3:])) from None

    def end(self):
        self.process.kill()
        self.process.wait()
        self.join()
        self.process.stdout.close()


def of_languages():
    """What is installed: commands, and their environment."""
    def there(name, *command, **environment):
        return (list(command), environment) if os.path.exists(os.path.join(FOLDER, name)) else None

    found = {
        "Python": there("python", sys.executable, "-B", os.path.join(HERE, "recipes", "recipes.py"),
                        PYTHONPATH=os.path.join(FOLDER, "python")),
        "Node.js": NODE.installed and there("node", "node", os.path.join(HERE, "recipes", "node", "recipes.js"),
                                            NODE_PATH=os.path.join(FOLDER, "node", "node_modules")),
        "Go": there("go_recipes", os.path.join(FOLDER, "go_recipes")),
        "Olric": there("olric_recipes", os.path.join(FOLDER, "olric_recipes")),
        "Java": there("java", "java", "-Xmx200m", "-XX:TieredStopAtLevel=1",
                      "-cp", "%s/java:%s/java/*" % (FOLDER, FOLDER), "Recipes"),
        "Rust": there("rust", os.path.join(FOLDER, "rust", "debug", "redis-recipes")),
    }
    wanted = os.environ.get("LANGUAGES", " ".join(found)).split()
    return {language: one for language, one in found.items() if one and language in wanted}


WITHOUT_SUMS = ("django", "django-redis", "connect-redis", "locks", "rueidislock", "redis_rate", "dmap", "redisson",
                "spring-integration")
LIBRARIES = {
    "Python": ["redis", "valkey", "django", "django-redis"],
    "Node.js": ["redis", "ioredis", "connect-redis"],
    "Go": ["go-redis", "rueidis", "valkey-go", "locks", "rueidislock", "redis_rate"],
    "Olric": ["dmap"],
    "Java": ["jedis", "lettuce", "spring", "redisson", "spring-integration"],
    "Rust": ["blocking", "async"],
}


@contextlib.contextmanager
def running(grid, languages, kinds):
    """All programs, when each has done its first rounds without a fault."""
    programs = []
    try:
        for language, (command, environment) in languages.items():
            for library in LIBRARIES[language]:
                for kind in kinds if not library.startswith("django") else kinds[:1]:
                    words = [*command, library]
                    programs.append(Program(words, environment, kind, grid.address))
        for one in programs:
            wait("%s" % one.name, lambda one=one: len(one.said) >= CALM or one.calm(), 60)
            check(set(one.said[:CALM]) == {"good"}, "%s: %s" % (one.name, one.said[:CALM]))
        yield programs
    finally:
        for one in programs:
            one.end()


def play(languages):
    say("%s, one node" % ", ".join(languages))
    with servers.one_node(shared=True) as grid:
        grid.up()
        with running(grid, languages, ["one"]):
            pass
    with Grid(copies=2, shared=True, profile="lan") as grid:
        grid.up(3)
        grid.wait_safe(3)
        with running(grid, languages, ["one", "cluster"]) as programs:
            say("%d programs, kill -9 n3" % len(programs))
            grid.nodes["n3"].kill()
            grid.wait_healed(2, 120)
            for one in programs:
                del one.said[:-1]
                with one.explained():
                    wait("rounds after a failure", one.calm, 60)
            return len(programs)


def count_keys(languages):
    with Grid(copies=2, shared=True) as grid:
        grid.up(3)
        grid.wait_safe(3)
        with Wire(grid.address) as wire:
            for number in range(200):
                check(wire.value("SET", "key:%d" % number, 1) == b"OK", "SET")
        for language, (command, environment) in languages.items():
            for library in LIBRARIES[language]:
                if library not in WITHOUT_SUMS:
                    words = [*command, library, "sums", "%s:%d" % grid.address]
                    found = run(words, env=dict(os.environ, **environment)).split()
                    check(set(found) == {"200"}, "%s %s counts %s" % (language, library, found))


def check_groups():
    """No group of commands is forgotten."""
    with open(os.path.join(servers.cluster.SOURCE, "src/core/redis/protocol/command.def"), encoding="utf-8") as file:
        column = re.findall(r'^COMMAND \(\w+, "[^"]+",[^"]+ (\w+), "', file.read(), re.M)
    groups = {group.lower().replace("_", "-") for group in column}
    with open(COMMANDS, encoding="ascii") as file:
        listed = set(re.findall(r"^# ([a-z-]+)$", file.read(), re.M))
    check(groups == listed | {"transactions", "pubsub"}, "commands.txt has %s of %s" % (sorted(listed), sorted(groups)))


def scenario():
    check_groups()
    languages = of_languages()
    if not languages:
        servers.absent("redis-recipes (tests/redis/recipes/install.sh)")
    count_keys(languages)
    some = {name: languages.pop(name) for name in ("Python", "Node.js") if name in languages}
    count = play(some) if some else 0
    return "%d programs" % (count + sum(play({name: one}) for name, one in languages.items()))


servers.cluster.main("redis recipes", scenario, 480)
