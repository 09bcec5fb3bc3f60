"""clients: what the tests of the clients for other languages share: their state machine without a server, one server,
and counting while a member joins a cluster and another one is killed. Meanwhile each client executes the same random
operations, whose history must be linearizable.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import queue
import random
import re
import select
import shutil
import subprocess
import tempfile
import threading
import time

from cluster import BUILD, PATIENCE, Cluster, check, free_ports, say, wait


class Load:
    """A program that counts until its input ends, and says how far it is."""

    def __init__(self, command, env=None):
        self.process = subprocess.Popen(command, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=env)
        self.counted = 0

    def progress(self, more):
        wanted = self.counted + more
        while self.counted < wanted:
            line = self.process.stdout.readline()
            check(line.startswith("counted "), "the load has ended: %s" % line)
            self.counted = int(line.split()[1])

    def finish(self):
        said = self.process.communicate(timeout=60 * PATIENCE)[0]
        check(self.process.returncode == 0, "the load says %s" % said[-1000:])
        return re.search(r"\d+ counted, .*", said).group()

    def end(self):
        if self.process.poll() is None:
            self.process.kill()
            self.process.communicate()


class History:
    """Random operations of several users of one client, judged by the program histories.

    The client's program gets lines "USER OPERATION KEY VALUE EXPECTED", several at a time, and answers "USER STATUS
    RESULT": ok, notfound, exists, mismatch; nothing: it was not executed; maybe: nobody knows."""

    USERS, KEYS = 6, 4
    TURN = 1.0  # Seconds; then other keys: the histories of keys stay short
    OPS = {"get": 0, "put": 1, "put_nx": 2, "del": 3, "cas": 4, "incr": 5}
    STATUSES = {"ok": 0, "notfound": 1, "exists": 3}
    NEVER = 2 ** 64 - 1

    def __init__(self, command, env=None, seed=0):
        self.seed = seed
        self.process = subprocess.Popen(command, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=env)
        self.answers = [queue.Queue() for _ in range(self.USERS)]
        self.events, self.lock, self.over = [], threading.Lock(), threading.Event()
        self.begin, self.fault = time.monotonic(), None
        self.threads = [threading.Thread(target=self._listen)]
        self.threads += [threading.Thread(target=self._use, args=(user,)) for user in range(self.USERS)]
        for thread in self.threads:
            thread.start()

    def _listen(self):
        for line in self.process.stdout:
            user, _, answer = line.partition(" ")
            if user.isdigit():
                self.answers[int(user)].put(answer.split())
        for answers in self.answers:
            answers.put(None)

    def _ask(self, user, identity, op, key, value=0, expected=0):
        """Status and result, and the event's place in the history if it has one."""
        called = time.monotonic_ns()
        with self.lock:
            self.process.stdin.write("%d %s h%d %d %d\n" % (user, op, key, value, expected))
            self.process.stdin.flush()
        answer = self.answers[user].get(timeout=60 * PATIENCE)
        returned = time.monotonic_ns()
        if answer is None:
            raise OSError("it has ended")
        status, result = answer[0], int(answer[1]) if len(answer) > 1 else 0
        self._record(identity, op, key, value, expected, status, result, called, returned)
        return status, result

    def _record(self, identity, op, key, value, expected, status, result, called, returned):
        if status not in ("nothing", "mismatch") and (status, op) != ("maybe", "get"):
            self.events.append((key, identity, self.OPS[op], expected, value, self.STATUSES.get(status, 0), result, called,
                                self.NEVER if status == "maybe" else returned))

    def _use(self, user):
        dice, identity, seen, turn = random.Random(self.seed + user), user, {}, 0
        while not self.over.wait(dice.random() * 0.01):
            if int((time.monotonic() - self.begin) / self.TURN) != turn:
                turn, seen = int((time.monotonic() - self.begin) / self.TURN), {}
            key = turn * self.KEYS + dice.randrange(self.KEYS)
            op = dice.choice(["get", "get", "get", "put", "put", "put_nx", "del", "cas" if key in seen else "get", "incr"])
            value = dice.randrange(1, 10) if op == "incr" else dice.randrange(1000000)
            try:
                status, result = self._ask(user, identity, op, key, value, seen.get(key, 0) if op == "cas" else 0)
            except (OSError, queue.Empty) as fault:
                self.fault = fault
                return
            if status == "maybe" and op != "get":
                identity += self.USERS  # What it does next does not come after it
            elif status == "ok" and op != "del":
                seen[key] = result if op in ("get", "incr") else value
            else:
                seen.pop(key, None)

    def progress(self, events):
        wait("%d operations" % events, lambda: len(self.events) >= events, 30)

    def stop(self):
        """Starts no more operations, and waits for those in progress."""
        self.over.set()
        for thread in self.threads[1:]:
            thread.join()

    def finish(self):
        """Reads every key once more, and judges."""
        self.stop()
        try:
            for key in sorted({event[0] for event in self.events}):
                self._ask(0, 2 ** 32 - 1, "get", key)
        except (OSError, queue.Empty) as fault:
            self.fault = fault
        check(self.fault is None, "the client's program: %r" % self.fault)
        self.process.stdin.close()
        check(self.process.wait(60 * PATIENCE) == 0, "the client's program: exit code %d" % self.process.returncode)
        lines = "".join("%d %d %d %d %d %d %d %d %d\n" % event for event in self.events)
        judge = subprocess.run([os.path.join(BUILD, "tests", "system", "histories"), "--judge"], input=lines, text=True,
                               stdout=subprocess.PIPE, check=False)
        check(judge.returncode == 0, "the history: %s" % judge.stdout)
        doubts = sum(event[-1] == self.NEVER for event in self.events)
        say("%d operations, %d of them in doubt, are linearizable" % (len(self.events), doubts))

    def end(self):
        self.over.set()
        if self.process.poll() is None:
            self.process.kill()
        for thread in self.threads:
            thread.join()
        self.process.wait()


def run(command, env=None, seconds=60):
    done = subprocess.run(command, text=True, stdout=subprocess.PIPE, stdin=subprocess.DEVNULL, timeout=seconds * PATIENCE,
                          check=False, env=env)
    print(done.stdout, end="", flush=True)
    check(done.returncode == 0, "%s: exit code %d" % (" ".join(command), done.returncode))


class Sealed:
    """A server with keys, and its URL for connections with TLS; a plain one if zgrid was built without."""

    def __init__(self, command, folder):
        self.command, self.folder, self.process = command, folder, None
        self.endpoint = self.start("tcp://127.0.0.1:%d" % free_ports("127.0.0.1", 1)[0])
        self.url = self.endpoint

    def start(self, endpoint):
        self.process = subprocess.Popen([*self.command, "--in-memory", "--client", endpoint], stdout=subprocess.PIPE, text=True)
        return dict(word.split("=") for word in self.process.stdout.readline().split()[1:])["client"]

    def restart(self):
        self.kill()
        check(self.start(self.endpoint) == self.endpoint, "it has another port")

    def forbid(self, right):
        """Nobody has it any more."""
        users = os.path.join(self.folder, "keys", "users")
        with open(users, encoding="utf-8") as file:
            text = file.read()
        check(right in text, "nobody has the right " + right)
        with open(users, "w", encoding="utf-8") as file:
            file.write(text.replace(right, ""))
        subprocess.run([os.path.join(BUILD, "zgrid"), "-s", self.endpoint, "--key", os.path.join(self.folder, "admin.key"),
                        "reload"], check=True, stdout=subprocess.DEVNULL)

    def kill(self):
        self.process.kill()
        self.process.communicate()


@contextlib.contextmanager
def sealed(*more_permissions):
    def tool(*words):
        subprocess.run([os.path.join(BUILD, "zgrid"), "keys", *words], check=True, stdout=subprocess.DEVNULL)
    with tempfile.TemporaryDirectory() as folder:
        keys, key, certificate = (os.path.join(folder, name) for name in ("keys", "app.key", "keys/tls.crt"))
        tool("new", keys, "--members", "127.0.0.1", "--key", os.path.join(folder, "admin.key"))
        tool("user", "app", "read,write,publish:*", "subscribe:news*", *more_permissions, "--dir", keys,
             "--members", "127.0.0.1", "--key", key)
        with open(key, encoding="ascii") as file:
            secret = dict(line.split() for line in file)["secret"]
        command = [os.path.join(BUILD, "zgridd")]
        if os.path.exists(certificate):
            command += ["--set", "node.keys=" + keys]
        server = Sealed(command, folder)
        if os.path.exists(certificate):
            server.url = "zgrids://app:%s@%s/?ca=%s" % (secret, server.endpoint[len("tcp://"):], certificate)
        try:
            yield server
        finally:
            server.kill()


def hears(command, server, env):
    """Subscriptions, also after their server has been killed; and one that the user may not have."""
    with subprocess.Popen([*command, server.url], text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          env=env) as client:
        def ask(user, channel, value):
            line = "%d hear %s %d 0" % (user, channel, value)
            client.stdin.write(line + "\n")
            client.stdin.flush()
            check(select.select([client.stdout], [], [], 30 * PATIENCE)[0], "no answer to " + line)
            said = client.stdout.readline().split()
            check(said[:1] == [str(user)] and said[1:] in (["ok", str(value)], ["refused"], ["refused", "0"]), said)
            return said[1]
        try:
            for value in 1, 2:
                said = ask(0, "news", value), ask(1, "newspaper", value)
                check(said == ("ok", "ok"), "subscriptions: %s %s" % said)
                server.restart()
            if "@" in server.url:
                said = ask(0, "weather", 3), ask(1, "weather", 3)
                check(said == ("refused", "refused"), "a channel that the user may not hear: %s %s" % said)
                check(ask(0, "news", 4) == ask(1, "newspaper", 4) == "ok", "subscriptions after a restart")
                server.forbid("subscribe:news*")
                for user, channel in (0, "news"), (1, "newspaper"):
                    wait("user %d is told" % user, lambda who=(user, channel): ask(*who, 5) == "refused", 20)
            say("subscriptions are served again after a restart, and end with their right")
        finally:
            client.kill()


def refuses(command, url, env):
    """A wrong secret is told at once: these programs would wait for 15 s."""
    if "@" in url:
        secret = url.split("@")[0].rsplit(":", 1)[1]
        with subprocess.Popen([*command, url.replace(secret, "0" * 64)], text=True, stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, env=env) as client:
            try:
                client.stdin.write("0 get h0 0 0\n")
                client.stdin.flush()
                check(select.select([client.stdout], [], [], 8 * PATIENCE)[0], "a wrong secret is not told at once")
                #  Some ask for the server's name first, and end with an error when they are refused
                answer = client.stdout.readline()
                check(answer.split()[:2] not in (["0", "ok"], ["0", "notfound"]), "a wrong secret is accepted: " + answer)
            finally:
                client.kill()


def presents_certificate(command, server, env):
    """A key file is enough to log in, and a server that demands a client certificate gets one."""
    if "@" not in server.url or not shutil.which("openssl"):
        return
    key, private, keys = (os.path.join(server.folder, name) for name in ("app.key", "client.pem", "keys"))
    certificate = os.path.join(keys, "tls-clients.crt")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj",
                    "/CN=app", "-keyout", private, "-out", certificate], check=True, capture_output=True)
    shutil.copy(os.path.join(keys, "tls.crt"), server.folder)
    server.restart()
    url = "zgrid://%s/?key=%s&cert=%s&cert_key=%s" % (server.endpoint[len("tcp://"):], key, certificate, private)
    with subprocess.Popen([*command, url], text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=env) as client:
        try:
            print("0 put h0 1 0", file=client.stdin, flush=True)
            check(select.select([client.stdout], [], [], 60 * PATIENCE)[0], "no answer with a client certificate")
            said = client.stdout.readline()
            check(said.split()[:2] == ["0", "ok"], "with a key file and a client certificate: " + said)
        finally:
            client.kill()


def play(cases, server, kill, history, env=None):
    """Each a command; that for one server is given its endpoint, those for the load and the history those of the
    cluster."""
    run(cases, env)
    with sealed() as server_with_keys:
        judged = History([*history, server_with_keys.url], env)
        try:
            judged.progress(300)
            judged.finish()
        finally:
            judged.end()
        refuses(history, server_with_keys.url, env)
        hears(history, server_with_keys, env)
        presents_certificate(history, server_with_keys, env)
    with Cluster(copies=2, profile="lan") as cluster:
        cluster.up(3)
        run([*server, cluster.nodes["n2"].endpoint], env)
        judged, load = History([*history, cluster.endpoints], env), Load([*kill, cluster.endpoints], env)
        try:
            load.progress(1000)
            cluster.add("n4")
            cluster.start("n4").ready()
            cluster.wait_safe(4)
            say("n4 has joined")
            victim = cluster.nodes["n1"]
            say("kill -9 %s" % victim.name)
            victim.kill()
            load.progress(2000)
            judged.finish()
            return load.finish()
        finally:
            judged.end()
            load.end()
