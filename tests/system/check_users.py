#!/usr/bin/python3 -B
"""check_users: the users of a node with keys: the same for Redis clients and for the tool, and read anew while it runs.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import itertools
import os
import select
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import time

BUILD = os.environ.get("ZGRID_BUILD", ".")
QUICK = "$argon2id$v=19$m=8,t=1,p=1$%s$%s" % ("A" * 22, "A" * 43)  # Of no password
#  They change nothing here, and a script is refused for what it changes
IDLE = (b"bitfield", b"bitfield_ro", b"getex", b"setnx", b"msetnx")
WRONG = b"-WRONGPASS invalid username-password pair or user is disabled.\r\n"


def check(good, text):
    if not good:
        sys.exit("FAIL: %s" % (text,))


def tool(*words, code=0, said=None):
    done = subprocess.run([BUILD + "/zgrid", *words], capture_output=True, text=True, timeout=60, check=False, input=said)
    check(done.returncode == code, (words, done))
    return done.stdout + done.stderr


class Redis:
    """One connection; a command is a line, its reply too."""

    def __init__(self, port, address=""):
        self.link = socket.create_connection(("127.0.0.1", port), 20, (address, 0))

    def ask(self, line):
        self.link.sendall(line.encode() + b"\r\n")
        return self.link.recv(4096)


def check_redis(port, secret):
    app, other = Redis(port), Redis(port)
    check(app.ask("GET k").startswith(b"-NOAUTH"), "a stranger is served")
    check(app.ask("AUTH app " + "0" * 64) == WRONG, "a wrong secret is right")
    check(app.ask("AUTH nobody x") == WRONG, "an unknown user is told as such")
    check(app.ask("AUTH app " + secret) == b"+OK\r\n", "the secret of the key file is refused")
    check(app.ask("SET k v") == b"+OK\r\n", "app may write")
    check(app.ask("FLUSHALL").startswith(b"-NOPERM"), "app may flush other maps")
    check(app.ask("CONFIG SET a b").startswith(b"-NOPERM"), "app may administer")
    check(other.ask("AUTH report sesame") == b"+OK\r\n", "the password is refused")
    check(other.ask("GET k") == b"$1\r\nv\r\n", "report may read")
    check(other.ask("SET k w").startswith(b"-NOPERM"), "report may write")
    if app.ask('EVAL "return 1" 0') == b":1\r\n":
        for work in 0, 100000:  # The longer script runs on another thread
            script = ("EVAL \"for i = 1, %d do end return tostring(redis.acl_check_cmd('get', 'k')) .. "
                      "tostring(redis.acl_check_cmd('set', 'k', 1))\" 0" % work)
            said = app.ask(script), other.ask(script)
            check(said == (b"$8\r\ntruetrue\r\n", b"$9\r\ntruefalse\r\n"), said)
    return app


def check_pool(port):
    """A program that opens several connections at once; their password has not been checked yet."""
    pool = [Redis(port) for _ in range(10)]
    for one in pool:
        one.link.sendall(b"AUTH report sesame\r\n")
    said = {one.link.recv(4096) for one in pool}
    check(said == {b"+OK\r\n"}, said)


class Guessers:
    """Ten at addresses of their own, and one at that of everybody else. Each has one wrong password on the way."""

    def __init__(self, port):
        self.links = [Redis(port, "127.0.0.%d" % at).link for at in range(1, 12)]
        self.numbers, self.failed = itertools.count(), set()
        for link in self.links:
            self.guess(link)
        while len(self.failed) < len(self.links):
            self.go_on(select.select(self.links, [], [], 60)[0])

    def guess(self, link):
        link.sendall(b"AUTH report wrong%d\r\n" % next(self.numbers))

    def go_on(self, links):
        check(links, "no answer to guesses")
        for link in links:
            check(link.recv(4096) == WRONG, "a guess is not refused as wrong")
            self.failed.add(link)
            self.guess(link)

    def end(self):
        for link in self.links:
            with link:
                link.recv(4096)


def wrong_passwords(boss):
    return next(int(line.split()[1]) for line in tool(*boss, "stats", "process").splitlines() if "passwords_wrong" in line)


def check_guessers(port, server, keys):
    """Another user waits for the guess that is being checked, not for the others: of eleven answers to guessers, most come
    after his. bench/tls measures how long that is. GUESS_SECONDS=300 goes on for five minutes."""
    guessers, end, passed = Guessers(port), time.monotonic() + int(os.environ.get("GUESS_SECONDS", "0")), []
    while len(passed) < 8 or time.monotonic() < end:
        name = "newcomer%d" % len(passed)  # A password that is not cached yet
        tool("keys", "user", name, "read:*", "--password", "--dir", keys, said="sesame\n")
        tool(*server, "reload")
        user = Redis(port, "127.0.0.%d" % (20 if len(passed) % 2 else 1))
        check(user.ask("PING").startswith(b"-NOAUTH"), "a stranger is served")
        for _ in guessers.links:
            guessers.go_on(select.select(guessers.links, [], [], 60)[0])
        user.link.sendall(b"AUTH %s sesame\r\n" % name.encode())
        check(user.link.recv(100) == b"+OK\r\n", "the user is refused")
        passed.append(len(select.select(guessers.links, [], [], 0)[0]))
        user.link.close()
    guessers.end()
    #  This process may be late to look, now and then
    check(all(statistics.median_low(passed[at::2]) <= 3 for at in (0, 1)), "guesses answered before the user: %s" % passed)


def check_bad_passwords(port, server, app):
    """One of a megabyte, and a thousand wrong ones; those are for a hash that takes no time."""
    link = Redis(port).link
    with contextlib.suppress(ConnectionError):
        link.sendall(b"*3\r\n$4\r\nAUTH\r\n$6\r\nreport\r\n$1048576\r\n" + b"x" * 1048576 + b"\r\n")
    said = link.recv(4096)
    check(said == b"-ERR Protocol error: unauthenticated bulk length\r\n", said)
    before, link = wrong_passwords(server), Redis(port, "127.0.0.30").link
    for first in range(0, 1000, 100):
        link.sendall(b"".join(b"AUTH quick wrong%d\r\n" % at for at in range(first, first + 100)))
        check(app.ask("GET k") == b"$1\r\nv\r\n", "others are not served meanwhile")
    with link.makefile("rb") as answers:
        check(answers.read(1000 * len(WRONG)) == 1000 * WRONG, "a thousand wrong passwords")
    check(wrong_passwords(server) == before + 1000, "they are not counted")


def read_reply(answers):
    """Of RESP 2; an error or a status as its line."""
    line = answers.readline().rstrip()
    if line[:1] == b"*":
        return [read_reply(answers) for _ in range(int(line[1:]))]
    if line[:1] == b"$" and line != b"$-1":
        return answers.read(int(line[1:]) + 2)[:-2]
    return int(line[1:]) if line[:1] == b":" else line


def check_commands(port, secrets):
    """Each command that writes or reads, by a user who may do that in another map only: alone, in MULTI, and in a script."""
    for user, flag in ("reader", b"+write"), ("writer", b"+readonly"):
        link = Redis(port).link
        answers = link.makefile("rb")

        def ask(*words):
            link.sendall(b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words))
            return read_reply(answers)
        check(ask(b"AUTH", user.encode(), secrets[user].encode()) == b"+OK", "AUTH")
        commands = [[name, b"k", *[b"1"] * 5][:abs(arity)] for name, arity, flags, *_ in ask(b"COMMAND")
                    if flag in flags and not name.startswith((b"eval", b"dm.", b"lolwut"))]
        check(len(commands) > 15, commands)
        #  Bit 1 of the value is set already
        commands = [[b"setbit", b"k", b"0", b"1"] if words[0] == b"setbit" else words for words in commands]
        for words in commands:
            said = [ask(*words), ask(b"MULTI"), ask(*words), ask(b"EXEC")]
            queued = b"-ERR Co" if words[0] == b"zgrid.export" else b"-NOPERM"  # MULTI allows no export
            check(said[0][:7] == b"-NOPERM" and said[2][:7] == queued and said[3].startswith(b"-EXECABORT"), (words, said))
            said = ask(b"EVAL", b"return redis.call(unpack(ARGV))", b"1", b"k", *words)
            check(words[0] in IDLE or isinstance(said, bytes) and said[:1] == b"-", (words, said))


def check_bad_files(server, keys, app):
    """A file that others can read, or that is gone: a reload keeps the old state, and no node starts. So with a mistake."""
    users = os.path.join(keys, "users")
    shutil.copy(users, users + ".good")

    def mistake():
        with open(users, "w", encoding="ascii") as file:
            file.write("app key=12 read:*\n")
    for spoil, words in ((lambda: os.chmod(users, 0o644), "users: other users can access it"), (mistake, "users:1: "),
                         (lambda: os.remove(users), "users: No such file")):
        spoil()
        said = tool(*server, "reload", code=1)
        check(words in said, said)
        check(app.ask("GET k") == b"$1\r\nv\r\n" and "admin" in tool(*server, "whoami"), "the users have changed")
        done = subprocess.run([BUILD + "/zgridd", "--client", "tcp://127.0.0.1:0", "--set", "node.keys=" + keys],
                              capture_output=True, text=True, timeout=20, check=False)
        check(done.returncode == 1 and words in done.stderr and not done.stdout, done)
        shutil.copy(users + ".good", users)


def check_load(port, secret, wrong):
    """The same by a Redis client who may administer."""
    boss = Redis(port)
    check(boss.ask("AUTH admin " + secret) == b"+OK\r\n", "admin")
    said = boss.ask("ACL LOAD").decode()
    check(wrong in said and said.startswith("-ERR") and "no change" in said if wrong else said == "+OK\r\n", said)


def check_reload(server, folder, app, port, boss):
    users = os.path.join(folder, "keys", "users")
    with open(users, encoding="utf-8") as file:
        lines = file.readlines()
    with open(users, "a", encoding="utf-8") as file:
        file.write("other nopass reed:x\n")
    said = tool(*server, "reload", code=1)
    check("users:%d: unknown permission" % (len(lines) + 1) in said, said)
    check_load(port, boss, "users:%d: unknown permission" % (len(lines) + 1))
    check(app.ask("GET k") == b"$1\r\nv\r\n", "a mistake changes something")
    with open(users, "w", encoding="utf-8") as file:
        file.writelines(lines)
    check_load(port, boss, None)
    with open(users, "w", encoding="utf-8") as file:
        file.writelines(line for line in lines if not line.startswith("app "))
    tool(*server, "reload")
    app.link.settimeout(5)
    check(app.link.recv(10) == b"", "a removed user stays connected")


def add_user(keys, name, *rights):
    """Returns his secret."""
    key = os.path.join(os.path.dirname(keys), name + ".key")
    tool("keys", "user", name, *rights, "--dir", keys, "--members", "127.0.0.1", "--key", key)
    with open(key, encoding="ascii") as file:
        return dict(line.split() for line in file)["secret"]


def check_backups(endpoint, folder):
    """All other rights together are not enough."""
    backup, almost = os.path.join(folder, "backup"), ("-s", endpoint, "--key", os.path.join(folder, "almost.key"))
    said = tool(*almost, "backup", backup, code=5)
    check("may not administer" in said and not os.path.exists(backup), said)
    tool("-s", endpoint, "--key", os.path.join(folder, "admin.key"), "backup", backup, "--fast")
    said = tool(*almost, "restore", backup, code=5)
    check("may not administer" in said, said)


def check_evictions(endpoint: str, directory: str) -> None:
    """A user without `monitor` has no statistics, so the tool has to look for the keys."""
    def load(user: str, prefix: str, count: int, *flags: str, code: int = 0) -> str:
        lines = "".join('{"key":"%s%d","value":"x","ttl_ms":3600000}\n' % (prefix, number) for number in range(count))
        return run(user, "--map", "other", "load", "-", *flags, said=lines, code=code)

    def run(user: str, *words: str, **options) -> str:
        return tool("-s", endpoint, "--key", os.path.join(directory, user + ".key"), *words, **options)

    load("reader", "first", 100)
    run("admin", "map", "set", "other", "max_entries", "2000", "policy", "lru", "--yes")
    check("were evicted" in load("reader", "second", 5000, code=6), "no explanation")
    load("reader", "third", 5000, "--allow-eviction")
    run("admin", "--map", "other", "destroy", "--yes")


def main():
    with tempfile.TemporaryDirectory() as folder:
        keys, admin, key = (os.path.join(folder, name) for name in ("keys", "admin.key", "app.key"))
        tool("keys", "new", keys, "--members", "127.0.0.1", "--key", admin)
        secret = add_user(keys, "app", "read,write:default")
        add_user(keys, "almost", "read,write:*", "monitor")
        secrets = {name: add_user(keys, name, right, "read,write:other")
                   for name, right in (("reader", "read:default"), ("writer", "write:default"))}
        tool("keys", "user", "report", "read:*", "--password", "--dir", keys, said="sesame\n")
        with open(os.path.join(keys, "users"), "a", encoding="ascii") as file:
            file.write("quick password=%s read:*\n" % QUICK)
        node = subprocess.Popen([BUILD + "/zgridd", "--name", "n1", "--client", "tcp://127.0.0.1:0", "--set",
                                 "node.keys=" + keys, "--set", "gateway.endpoint=tcp://127.0.0.1:*"],
                                stdout=subprocess.PIPE, text=True)
        try:
            words = dict(word.split("=", 1) for word in node.stdout.readline().split()[1:])
            port = int(words["redis"].rsplit(":", 1)[1])
            server = ("-s", words["client"], "--key", admin)
            check(tool(*server, "whoami") == "admin on n1, permissions: admin\n", tool(*server, "whoami"))
            said = tool("-s", words["client"], "--key", key, "whoami")
            check(said == "app on n1, permissions: read,write:default\n", said)
            check_backups(words["client"], folder)
            check_evictions(words["client"], folder)
            check_pool(port)
            app = check_redis(port, secret)
            check_commands(port, secrets)
            check(app.ask("GET k") == b"$1\r\nv\r\n" and app.ask("DBSIZE") == b":1\r\n", "a refused command had effect")
            check_guessers(port, server, keys)
            check_bad_passwords(port, server, app)
            check_bad_files(server, keys, app)
            check_redis(int(words["client"].rsplit(":", 1)[1]), secret).link.close()
            with open(admin, encoding="ascii") as file:
                check_reload(server, folder, app, port, dict(line.split() for line in file)["secret"])
        finally:
            node.terminate()
            node.wait(60)


if __name__ == "__main__":
    main()
