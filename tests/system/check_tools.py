#!/usr/bin/python3 -B
"""check_tools: what the command line tools do when something is not as it should be: a wrong address is told as such and
at once, zgrid-bench ends with its server, a command under a lock ends with the lease, top keeps to its window.

SPDX-License-Identifier: MPL-2.0
"""
import fcntl
import json
import os
import pty
import signal
import socket
import socketserver
import struct
import subprocess
import sys
import tempfile
import termios
import threading
import time

BUILD = os.environ.get("ZGRID_BUILD", ".")
PATIENCE = 1 if os.environ.get("ZG_SANITIZER", "no") in ("", "no") else 5


def start():
    """A server with a way in for Redis clients: its process, endpoint and Redis endpoint."""
    server = subprocess.Popen([BUILD + "/zgridd", "--name", "shown", "--client", "tcp://127.0.0.1:0", "--set",
                               "gateway.endpoint=tcp://127.0.0.1:*"], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL,
                              text=True)
    words = dict(word.split("=", 1) for word in server.stdout.readline().split()[1:])
    return server, words["client"], words["redis"]


def tool(*words, **environment):
    done = subprocess.run([BUILD + "/zgrid", *words], capture_output=True, text=True, timeout=60, check=False,
                          env=dict(os.environ, **environment))
    return done.returncode, (done.stdout + done.stderr).strip()


def closed_port():
    with socket.socket() as one:
        one.bind(("127.0.0.1", 0))
        return one.getsockname()[1]


def check_rejected_connection():
    """A server without free file descriptors closes new connections, which does not make it another service."""
    with socketserver.TCPServer(("127.0.0.1", 0), lambda connection, *_: connection.recv(100)) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        code, said = tool("-s", "tcp://%s:%d" % server.server_address, "get", "a")
        server.shutdown()
    assert code == 3 and "the server closed the connection" in said, (code, said)


def check_addresses(endpoint, redis):
    check_rejected_connection()
    refused = "tcp://127.0.0.1:%d" % closed_port()
    cases = [(refused[len("tcp://"):], 3, "Connection refused"),
             ("::1", 2, "tcp://[::1]:3320"),
             (":3320", 2, "tcp://127.0.0.1:3320"),
             ("tcp://127.0.0.1:port", 2, "tcp://HOST:PORT"),
             ("tcp://::1:3320", 2, "needs brackets"),
             ("tcp://*:3320", 2, "wildcard address"),
             ("%s %s" % (endpoint, endpoint), 2, "several endpoints"),
             ("ipc:///no/such/socket", 3, "No such file"),
             ("", 2, "host is missing"),
             (endpoint + ",," + endpoint, 2, "host is missing"),
             (refused, 3, "Connection refused"),
             ("tcp://no.such.host.invalid:1", 3, "no such host"),
             (redis, 3, "speaks only the Redis protocol")]
    for address, code, text in cases:
        got, said = tool("--timeout", "60s", "-s", address, "get", "a")
        assert got == code and text in said, (address, got, said)
    assert tool("-s", refused + "," + endpoint, "put", "a", "1") == (0, ""), "one of two is there"
    assert tool("-s", " %s , " % endpoint, "get", "a") == (0, "1"), "blanks and a comma too many"
    assert tool("get", "a", ZGRID_SERVER=endpoint) == (0, "1")
    assert tool("get", "a", ZGRID_SERVER=refused)[0] == 3


def check_seeds(redis):
    """A node that finds no cluster says what is wrong with its seeds."""
    for seeds, text in ("tcp://127.0.0.1:%d" % closed_port(), "Connection refused"), (redis, "Redis protocol"), \
                       ("tcp://no.such.host.invalid:1", "no such host"):
        with subprocess.Popen([BUILD + "/zgridd", "--client", "none", "--peer", "tcp://127.0.0.1:*", "--seeds", seeds],
                              stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as node:
            said = node.stderr.readline()
            node.kill()
        assert "waiting for a cluster" in said and text in said, said


def check_words(endpoint):
    """A wrong word is named with what to write instead."""
    for words, text in (["gte", "a"], "did you mean get?"), (["delete", "a"], "did you mean del?"), \
                       (["get", "a", "--tiemout", "5"], "did you mean --timeout?"), \
                       (["get", "a", "--json=1"], "does not take a value"), \
                       (["get", "a", "--ttl", "5"], "usage: zgrid get KEY"), (["get", "-s", endpoint, "a"], "--server can"), \
                       (["\u2014json", "get", "a"], "typographic dash"), \
                       (["-m", "x", "get", "a"], "no such option: -m"), (["put", "a", "1", "--ttl", "5x"], "30s"), \
                       (["map", "set", "m", "ttl", "5x"], "30s, 500ms"), (["map", "set", "m", "max_bytes", "-1"], "4GiB"), \
                       (["map", "set", "m", "size", "5"], "max_bytes"), (["set", "copies", "0"], "1 to 7"):
        got, said = tool(*words, ZGRID_SERVER=endpoint)
        assert got == 2 and text in said, (words, got, said)
    assert tool("-s" + endpoint, "incr", "whole", "5.0") == (0, "5")
    assert tool("get", "whole", ZGRID_SERVER='"%s"\r' % endpoint) == (0, "5"), "as a container's file has it"
    assert tool("map", "set", "m", "Policy", "LRU", "max_bytes", "4 GiB", "ttl", "5 minutes", ZGRID_SERVER=endpoint)[0] == 0
    got, said = tool("map", "show", "m", ZGRID_SERVER=endpoint)
    assert [said.split()[said.split().index(word) + 1] for word in ("policy", "max_bytes", "ttl")] == ["lru", "4G", "5m"], said
    assert tool("help")[1].startswith("usage: ") and tool("version")[1].startswith("zgrid ")


def check_bench_words(endpoint, redis):
    began = time.monotonic()
    for words in ["--rate", "1K", "--requests", "5"], ["--seconds", "50ms"]:
        subprocess.run([BUILD + "/zgrid-bench", "-s", endpoint, *words], stdout=subprocess.DEVNULL, timeout=60, check=True)
    assert time.monotonic() - began < 4 * PATIENCE, "it waits for answers that nobody owes"
    for words, text in (["--keys", "many"], "an integer"), (["--no-such-option"], "unknown option"), \
                       (["--mix", "fetch"], "one of get, put"), (["--seconds", "5x"], "5, 0.5, 30s"), \
                       (["-s", redis], "Redis"):
        done = subprocess.run([BUILD + "/zgrid-bench", *words, "--json"], capture_output=True, text=True, timeout=60,
                              check=False)
        assert done.returncode in (2, 3) and text in json.loads(done.stderr)["error"], (words, done.stderr)


def check_signals(endpoint):
    """Each signal reaches the command under a lock. What is ignored from the start, as in the background of a shell, would
    be ignored there as well."""
    for number in signal.SIGINT, signal.SIGQUIT:
        signal.signal(number, signal.SIG_DFL)
    for number in signal.SIGUSR1, signal.SIGQUIT, signal.SIGTERM:
        with tempfile.TemporaryDirectory() as folder:
            #  A shell runs its traps between two commands only: so none may take long
            script = "trap 'exit 7' %d; touch %s/ready; while :; do sleep 0.05; done" % (number, folder)
            holder = subprocess.Popen([BUILD + "/zgrid", "-s", endpoint, "lock", "job", "--", "sh", "-c", script])
            while not os.path.exists(folder + "/ready"):
                assert holder.poll() is None
                time.sleep(0.01)
            holder.send_signal(number)
            assert holder.wait(60) == 7, (number, holder.returncode)


def check_top(endpoint, name):
    """A picture has no more lines than the window, and q ends it with the terminal as it was."""
    master, slave = pty.openpty()
    fcntl.ioctl(slave, termios.TIOCSWINSZ, struct.pack("HHHH", 5, 40, 0, 0))
    before = termios.tcgetattr(slave)
    top = subprocess.Popen([BUILD + "/zgrid", "-s", endpoint, "top", "--interval", "100ms"], stdin=slave, stdout=slave)
    seen = b""
    while seen.count(b"\033[J") < 3:
        seen += os.read(master, 65536)
    os.write(master, b"q")
    while b"\033[?1049l" not in seen:
        seen += os.read(master, 65536)
    assert top.wait(60) == 0 and termios.tcgetattr(slave) == before
    assert b"\033[K" + name.encode() + b" " in seen, "the node's name stands in its row"
    for picture in seen.split(b"\033[H")[1:]:
        lines = picture.split(b"\033[J")[0].replace(b"\033[K", b"").split(b"\r\n")
        assert len(lines) <= 5 and max(map(len, lines)) <= 40, lines
    os.close(master)
    os.close(slave)


def check_progress(endpoint):
    """A line that is written again and again fits into the window."""
    master, slave = pty.openpty()
    fcntl.ioctl(slave, termios.TIOCSWINSZ, struct.pack("HHHH", 5, 30, 0, 0))
    with tempfile.TemporaryFile() as file:
        file.write(b"".join(b"key%d\t%d\n" % (number, number) for number in range(100000)))
        file.seek(0)
        load = subprocess.Popen([BUILD + "/zgrid", "-s", endpoint, "--map", "many", "load", "-"], stdin=file, stderr=slave)
        seen = b""
        while b"invalid lines" not in seen:
            seen += os.read(master, 65536)
        assert load.wait(60) == 0
    lines = seen.replace(b"\033[K", b"").split(b"\r")
    assert any(b"% " in line for line in lines) and all(len(line) < 30 for line in lines if b"% " in line), lines
    os.close(master)
    os.close(slave)


def puts(endpoint):
    """Entries that were stored since the server began."""
    return json.loads(subprocess.run([BUILD + "/zgrid", "-s", endpoint, "stats", "--json"], stdout=subprocess.PIPE, timeout=60,
                                     check=True).stdout)["puts"]


def check_silence(server, endpoint):
    """The server stands still: the lock's command ends with the lease; zgrid-bench and dump end, too. Who goes on says so."""
    short = [BUILD + "/zgrid", "-s", endpoint, "--timeout", "200ms"]
    with tempfile.TemporaryDirectory() as folder, \
            subprocess.Popen([*short, "--map", "many", "dump"], stdout=subprocess.PIPE, stderr=subprocess.PIPE) as dump, \
            subprocess.Popen([*short, "status", "--watch", "--json"], stdout=subprocess.PIPE, text=True) as watch, \
            subprocess.Popen([*short, "events"], stderr=subprocess.PIPE, text=True) as events:
        assert dump.stdout.readline() and watch.stdout.readline()
        lease, stored = 2.0 * PATIENCE, puts(endpoint)
        holder = subprocess.Popen([BUILD + "/zgrid", "-s", endpoint, "lock", "report", "--lease", "%dms" % (lease * 1000), "--",
                                   "sh", "-c", "touch %s/ready; exec sleep 600" % folder], stderr=subprocess.PIPE,
                                  text=True)
        bench = subprocess.Popen([BUILD + "/zgrid-bench", "-s", endpoint, "--requests", "100M", "--timeout", "200ms", "--json"],
                                 stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        while not os.path.exists(folder + "/ready") or puts(endpoint) < stored + 1000:
            time.sleep(0.01)
        server.send_signal(signal.SIGSTOP)
        silent = time.monotonic()
        assert holder.wait(60) == 128 + signal.SIGTERM
        assert time.monotonic() - silent < lease + 0.5 * PATIENCE, "the command outlived the lease"
        assert "could not renew" in holder.stderr.read()
        out, err = bench.communicate(timeout=60)
        assert bench.returncode == 3 and "stopped responding" in json.loads(err)["error"], (bench.returncode, err)
        assert json.loads(out)["operations"], out
        assert b"no server is responding" in dump.communicate(timeout=60)[1] and dump.returncode == 6
        while "a reply from the server" not in watch.stdout.readline():
            assert watch.poll() is None
        assert "no member is responding" in events.stderr.readline()
        watch.kill()
        events.kill()


def main():
    server, endpoint, redis = start()
    try:
        check_addresses(endpoint, redis)
        check_seeds(redis)
        check_words(endpoint)
        check_bench_words(endpoint, redis)
        check_signals(endpoint)
        check_top(endpoint, "shown")
        check_progress(endpoint)
        check_silence(server, endpoint)
    finally:
        server.kill()
        server.wait()


if __name__ == "__main__":
    sys.exit(main())
