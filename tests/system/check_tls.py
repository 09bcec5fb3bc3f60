#!/usr/bin/python3 -B
"""check_tls: TLS at the ports for clients: Redis with Python's ssl, redis-py and redis-cli, HTTP with Python and curl, and
ZeroMQ's sockets through a tunnel.

SPDX-License-Identifier: MPL-2.0
"""
import base64
import http.client
import os
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import time
import warnings

import zmq

from cluster import BUILD, check, free_ports, wait, zgp

HOST = "127.0.0.1"
LOCAL = ["localhost", HOST, "0:0:0:0:0:0:0:1"]
PROBES = "/healthz", "/readyz", "/caughtupz"


def run(*words, code=0, env=None):
    done = subprocess.run(words, capture_output=True, text=True, timeout=60, check=False, stdin=subprocess.DEVNULL,
                          env=dict(os.environ, **(env or {})))
    check(done.returncode == code, (words, done))
    return done.stdout + done.stderr


def tool(*words, code=0):
    return run(BUILD + "/zgrid", *words, code=code)


class Node:
    """A server with keys, its certificate, and the secret of the user app."""

    def __init__(self, folder, env=None, one_port=False):
        self.folder, self.keys = folder, os.path.join(folder, "keys")
        self.admin, key = os.path.join(folder, "admin.key"), os.path.join(folder, "app.key")
        tool("keys", "new", self.keys, "--members", HOST, "--key", self.admin)
        if not os.path.exists(self.file("tls.crt")):
            print("this build of zgrid does not support TLS")
            sys.exit(77)
        tool("keys", "user", "app", "read,write:default", "monitor", "--dir", self.keys, "--members", HOST, "--key", key)
        with open(key, encoding="ascii") as file:
            self.secret = dict(line.split() for line in file)["secret"]
        self.log = os.path.join(folder, "log")
        ports = ["--client", "tcp://%s:0" % HOST, "--set", "log.file=" + self.log]
        for name in "gateway.endpoint", "http.endpoint":
            ports += ["--set", "%s=tcp://%s:*" % (name, HOST)]
        if one_port:
            endpoint = "tcp://%s:%d" % (HOST, free_ports(HOST, 1)[0])
            ports += ["--in-memory", "--client", endpoint, "--set", "http.endpoint=" + endpoint]
        self.process = subprocess.Popen([BUILD + "/zgridd", "--name", "n1", "--set", "node.keys=" + self.keys, *ports],
                                        stdout=subprocess.PIPE, text=True, env=dict(os.environ, **(env or {})))
        words = dict(word.split("=", 1) for word in self.process.stdout.readline().split()[1:])
        self.endpoint = words["client"]
        self.ports = [int(words[name].rsplit(":", 1)[1]) for name in ("client", "redis")]
        self.http = int(words["http"].rsplit(":", 1)[1])

    def tool(self, *words, code=0):
        return tool("-s", self.endpoint, "--key", self.admin, *words, code=code)

    def reload(self, code=0):
        return self.tool("reload", code=code)

    def logged(self, *parts):
        """The log lines that contain all these texts."""
        with open(self.log, encoding="utf-8") as file:
            return [line for line in file if all(part in line for part in parts)]

    def wait_for_line(self, *parts):
        wait("a log line with %s" % (parts,), lambda: self.logged(*parts), 30)

    def file(self, name):
        return os.path.join(self.keys, name)

    def context(self, version=None):
        context = ssl.create_default_context(cafile=self.file("tls.crt"))
        if version:
            context.minimum_version = context.maximum_version = version
        return context

    def connect(self, port, context=None):
        return (context or self.context()).wrap_socket(socket.create_connection((HOST, port), 20), server_hostname=HOST)

    def counters(self):
        said = tool("-s", self.endpoint, "--key", self.admin, "--json", "stats", "process")
        return [int(said.split('"%s":' % name)[1].split(",")[0].rstrip("}\n ")) for name in ("tls_accepted", "tls_refused")]


def expect(link, reply):
    got = b""
    while len(got) < len(reply):
        some = link.recv(len(reply) - len(got))
        if not some:
            break
        got += some
    check(got == reply, (reply[:100], got[:100]))


def ask(link, line, reply):
    link.sendall(line + b"\r\n")
    expect(link, reply)


def check_commands(node, port, version):
    with node.connect(port, node.context(version)) as link:
        ask(link, b"GET k", b"-NOAUTH Authentication required.\r\n")
        ask(link, b"AUTH app " + node.secret.encode(), b"+OK\r\n")
        value = os.urandom(5000000)
        link.sendall(b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n%s\r\n" % (len(value), value))
        expect(link, b"+OK\r\n")
        ask(link, b"GET k", b"$%d\r\n%s\r\n" % (len(value), value))
        link.sendall(b"PING\r\n" * 20000)  # Many records of TLS, more than a turn reads
        expect(link, b"+PONG\r\n" * 20000)


def check_clients(node, port):
    """Clients as people use them."""
    with socket.create_connection((HOST, port), 20) as link:
        ask(link, b"AUTH app " + node.secret.encode(), b"+OK\r\n")  # In clear, from this machine
    try:
        import redis
        client = redis.Redis(host=HOST, port=port, username="app", password=node.secret, ssl=True,
                             ssl_ca_certs=node.file("tls.crt"))
        check(client.set("py", "1") and client.get("py") == b"1", "redis-py")
        pipe = client.pipeline(transaction=False)
        for at in range(1000):
            pipe.set("py", at)
        check(all(pipe.execute()), "a pipeline")
        client.close()
    except ImportError:
        print("redis-py is not here")
    if shutil.which("redis-cli"):
        said = run("redis-cli", "-p", str(port), "--tls", "--cacert", node.file("tls.crt"), "--user", "app", "SET", "cli",
                   "1", env={"REDISCLI_AUTH": node.secret})
        check(said == "OK\n", said)


def check_pieces(node, port, split):
    """A whole conversation whose bytes reach the server in pieces of that size."""
    arrives, leaves = ssl.MemoryBIO(), ssl.MemoryBIO()
    tls = node.context().wrap_bio(arrives, leaves, server_hostname=HOST)
    with socket.create_connection((HOST, port), 20) as link:
        link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

        def do(work):
            while True:
                try:
                    done = work()
                except ssl.SSLWantReadError:
                    done = None
                data = leaves.read()
                for at in range(0, len(data), split):
                    link.sendall(data[at:at + split])
                if done is not None:
                    return done
                arrives.write(link.recv(65536))
        do(lambda: tls.do_handshake() or True)
        do(lambda: tls.write(b"GET k\r\n"))
        check(do(lambda: tls.read(100)).startswith(b"-NOAUTH"), "an answer")


def check_strangers(node, port):
    """Who speaks something else, or says nothing, is disconnected, and nobody waits for him."""
    before = node.counters()
    silent = [socket.create_connection((HOST, port), 20) for _ in range(50)]
    for at, link in enumerate(silent):
        link.sendall(b"\x16\x03\x01\x02\x00\x01"[:1 + at % 6])
    for junk in b"\x16" + bytes(1000), b"\x16\x03\x01\xff\xff" + b"x" * 100000, b"\x16PING\r\n" * 100:
        with socket.create_connection((HOST, port), 20) as link:
            try:
                link.sendall(junk)
                while link.recv(1000):
                    pass
            except ConnectionError:
                pass
    start = time.monotonic()
    with node.connect(port) as link:
        ask(link, b"AUTH app " + node.secret.encode(), b"+OK\r\n")
    check(time.monotonic() - start < 1, "a client waits for strangers")
    for link in silent:
        check(link.recv(1) == b"", "a silent client stays connected")
        link.close()
    after = node.counters()
    check(after[0] > before[0] and after[1] >= before[1] + 53, (before, after))
    old = node.context()
    old.minimum_version, old.maximum_version = ssl.TLSVersion.TLSv1, ssl.TLSVersion.TLSv1_1
    old.set_ciphers("DEFAULT:@SECLEVEL=0")
    try:
        node.connect(port, old).close()
        check(False, "TLS 1.1 is spoken")
    except (ssl.SSLError, ConnectionError):
        pass


def get(node, path, user=None, sealed=True):
    kind = http.client.HTTPSConnection if sealed else http.client.HTTPConnection
    page = kind(HOST, node.http, timeout=20, **({"context": node.context()} if sealed else {}))
    headers = {"Authorization": "Basic " + base64.b64encode(user.encode()).decode()} if user else {}
    page.request("GET", path, headers=headers)
    answer = page.getresponse()
    text = answer.read().decode()
    page.close()
    return answer.status, text


def check_http(node):
    tool("keys", "user", "other", "read:*", "--dir", node.keys, "--members", HOST, "--key", node.folder + "/other.key")
    done = subprocess.run([BUILD + "/zgrid", "keys", "user", "ann", "monitor", "--password", "--dir", node.keys],
                          input="sesame\n", text=True, check=True, stdout=subprocess.DEVNULL)
    check(done.returncode == 0, done)
    node.reload()
    with open(node.folder + "/other.key", encoding="ascii") as file:
        other = "other:" + dict(line.split() for line in file)["secret"]
    for sealed in True, False:
        for path in "/healthz", "/readyz":
            check(get(node, path, sealed=sealed)[0] == 200, path)
        for path in "/", "/metrics", "/api/state", "/nothing":
            check(get(node, path, sealed=sealed)[0] == 401, path)
        status, text = get(node, "/metrics", "app:" + node.secret, sealed)
        check(status == 200 and "zgrid_process_tls_accepted_total" in text, text)
        check(get(node, "/", "ann:sesame", sealed)[0] == 200, "a password")
        check(get(node, "/", "ann:sesam", sealed)[0] == 401, "a wrong password")
        check(get(node, "/", "app:" + "0" * 64, sealed)[0] == 401, "a wrong secret")
        check(get(node, "/", other, sealed) == (403, "user other does not have the monitor permission\n"),
              "a user without the right")
    if shutil.which("curl"):
        said = run("curl", "-sS", "--cacert", node.file("tls.crt"), "--user", "app:" + node.secret,
                   "https://%s:%d/api/state" % (HOST, node.http))
        check('"ready":' in said, said)


class Tunnel:
    """What stunnel does: whoever connects to it reaches the server over TLS."""

    def __init__(self, node):
        self.node, self.listener = node, socket.create_server((HOST, 0))
        self.endpoint = "tcp://%s:%d" % self.listener.getsockname()
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            try:
                near = self.listener.accept()[0]
            except OSError:
                return
            far = self.node.connect(self.node.ports[0])
            far.settimeout(0.01)
            threading.Thread(target=self.carry, args=(near, far), daemon=True).start()

    @staticmethod
    def carry(near, far):
        """One thread for both ways: a connection of TLS is not for two."""
        near.settimeout(0.01)
        with near, far:
            while True:
                for one, other in (near, far), (far, near):
                    try:
                        data = one.recv(65536)
                        if not data:
                            return
                        other.settimeout(20)
                        other.sendall(data)
                        other.settimeout(0.01)
                    except (TimeoutError, socket.timeout):
                        continue
                    except OSError:
                        return


def plain_context(user, secret):
    context = zmq.Context()
    context.setsockopt(zmq.PLAIN_USERNAME, user)
    context.setsockopt(zmq.PLAIN_PASSWORD, secret)
    return context


def check_plain(node):
    """ZeroMQ's sockets name their user by PLAIN; outside of TLS that is refused."""
    tunnel = Tunnel(node)
    for endpoint, secret, good in (tunnel.endpoint, node.secret, True), (tunnel.endpoint, "0" * 64, False), \
                                  (node.endpoint, node.secret, False):
        context = plain_context(b"app", secret.encode())
        with zgp.Peer(context, endpoint, 20 if good else 0.5) as peer:
            try:
                served = peer.ask("PUT", "default", "zmq", b"x" * 300000).status == zgp.OK
                check(peer.ask("PUT", "other", "zmq", "1").status == zgp.DENIED, "a map that app may not write")
            except zgp.Failure:
                served = False
            check(served == good, (endpoint, "served" if served else "refused"))
        context.destroy(linger=0)
    tunnel.listener.close()


def serial(node):
    with node.connect(node.ports[0]) as link:
        return link.getpeercert()["serialNumber"]


def check_renewal(node):
    """A new certificate holds for new connections; a bad one changes nothing, and each fault is named."""
    files = [node.file(name) for name in ("tls.crt", "tls.key")]
    first, link = serial(node), node.connect(node.ports[0])
    ask(link, b"AUTH app " + node.secret.encode(), b"+OK\r\n")
    tool("keys", "tls", node.keys, "--members", HOST)
    node.reload()
    second = serial(node)
    check(first != second, "the old certificate is served")
    ask(link, b"PING", b"+PONG\r\n")
    good = [open(file, "rb").read() for file in files]

    def refused(words):
        said = node.reload(code=1)
        check(words in said, (words, said))
        for file, text in zip(files, good):
            with open(file, "wb") as out:
                out.write(text)
        os.chmod(files[1], 0o600)
        check(serial(node) == second, "a mistake changes the certificate")
    shutil.copyfile(files[0], files[1])
    refused("tls.key: no unencrypted PEM private key found")
    with open(files[0], "w", encoding="ascii") as out:
        out.write("hello\n")
    refused("tls.crt: no PEM certificate found")
    os.remove(files[1])
    refused("tls.key: No such file")
    os.chmod(files[1], 0o644)
    refused("tls.key: other users can access it")
    tool("keys", "tls", node.keys, "--members", HOST)
    with open(files[0], "wb") as out:
        out.write(good[0])
    refused("tls.key: the private key does not match tls.crt")
    if shutil.which("openssl"):
        run("openssl", "x509", "-in", files[0], "-signkey", files[1], "-days", "-1", "-out", files[0] + ".old")
        os.replace(files[0] + ".old", files[0])
        with subprocess.Popen([BUILD + "/zgridd", "--client", "tcp://%s:0" % HOST, "--set", "node.keys=" + node.keys],
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as other:
            ready = other.stdout.readline()
            other.terminate()
            check(ready.startswith("ready") and "expired on" in other.communicate()[1], "a start with it")
        refused("tls.crt: the certificate expired on")
    node.reload()
    link.close()


def shown_hosts(node, name):
    """The hosts of the certificate that a client gets if it sends this server name, which may be None."""
    context = node.context()
    context.check_hostname = False
    with context.wrap_socket(socket.create_connection((HOST, node.ports[0]), 20), server_hostname=name) as link:
        return [value for _, value in link.getpeercert()["subjectAltName"]]


def check_hosts(node):
    """One certificate covers every host once, whichever name a client sends."""
    tool("keys", "tls", node.keys, "--members", "a.example,b.example,192.0.2.7,tcp://a.example:3321," + HOST)
    node.reload()
    for name in None, "a.example", "localhost", "c.example":
        check(shown_hosts(node, name) == LOCAL + ["a.example", "b.example", "192.0.2.7"], (name, shown_hosts(node, name)))


def check_separate_certificates(node):
    """An existing key directory may have one certificate for each host. A client gets the one that it asks for."""
    texts = [run("openssl", "req", "-x509", "-key", node.file("tls.key"), "-subj", "/CN=host %d" % number,
                 "-addext", "subjectAltName=" + hosts)
             for number, hosts in enumerate(("DNS:localhost,IP:127.0.0.1,IP:::1", "DNS:a.example", "DNS:b.example",
                                             "IP:192.0.2.7"))]
    put(node, "tls.crt", "".join(texts))
    node.reload()
    for name, hosts in ("a.example", ["a.example"]), ("b.example", ["b.example"]), ("localhost", LOCAL), (None, LOCAL), \
                       ("c.example", LOCAL):
        check(shown_hosts(node, name) == hosts, (name, shown_hosts(node, name)))
    check_own_host(node)
    config = os.path.join(node.folder, "config")
    os.makedirs(os.path.join(config, "zgrid"))
    shutil.copy(node.admin, os.path.join(config, "zgrid", "default.key"))
    run(BUILD + "/zgrid", "keys", "tls", node.keys, "--self-signed", env={"XDG_CONFIG_HOME": config})
    node.reload()
    check(shown_hosts(node, None) == LOCAL + ["a.example", "b.example", "192.0.2.7"], "a renewal does not merge them")


def check_own_host(node):
    """Node.js sends no name unless it is told to, and Java none without a dot. Such a client has reached this member by its
    advertised host, unless the address says otherwise."""
    for advertised, reached, hosts in ("b.example", "127.0.0.2", ["b.example"]), ("192.0.2.7", "127.0.0.2", ["192.0.2.7"]), \
                                      ("b.example", HOST, LOCAL):
        words = ["--client", "tcp://%s:0" % reached, "--set", "node.keys=" + node.keys, "--set", "node.advertise=" + advertised]
        with subprocess.Popen([BUILD + "/zgridd", *words], stdout=subprocess.PIPE, text=True) as other:
            try:
                port = int(dict(word.split("=", 1) for word in other.stdout.readline().split()[1:])["client"].rsplit(":")[-1])
                context = node.context()
                context.check_hostname = False
                with context.wrap_socket(socket.create_connection((reached, port), 20)) as link:
                    shown = [value for _, value in link.getpeercert()["subjectAltName"]]
                check(shown == hosts, (advertised, reached, shown))
            finally:
                other.terminate()


def check_wildcard(node):
    """A wildcard in --members is valid for the hosts one level below it, and is not an endpoint."""
    check("invalid wildcard" in tool("keys", "tls", node.keys, "--members", "a.example,*.example", "--self-signed", code=5),
          "a top-level domain")
    check("not a wildcard" in tool("keys", "tls", node.keys, "--members", "*.db.example", code=5), "no endpoint")
    tool("keys", "tls", node.keys, "--members", "*.db.example," + HOST, "--self-signed")
    node.reload()
    with node.context().wrap_socket(socket.create_connection((HOST, node.ports[0]), 20), server_hostname="n9.db.example") as link:
        check(link.getpeercert()["subjectAltName"][-1] == ("DNS", "*.db.example"), link.getpeercert())


def check_advertised_host(node):
    """A member without a certificate for its advertised host starts, and is reported until it gets one."""
    host, log = "127.0.0.2", os.path.join(node.folder, "member.log")
    words = ["--client", "tcp://%s:0" % host, "--peer", "tcp://%s:*" % host, "--set", "node.keys=" + node.keys,
             "--set", "log.file=" + log]
    with subprocess.Popen([BUILD + "/zgridd", *words], stdout=subprocess.PIPE, text=True) as member:
        try:
            admin = ["-s", member.stdout.readline().split()[1].removeprefix("client="), "--key", node.admin]
            wait("a hint", lambda: "advertises %s, but has no TLS certificate" % host in tool(*admin, "check"), 30)
            check("warning no TLS certificate covers the advertised host" in read(log), "there is no warning in the log")
            tool("keys", "tls", node.keys, "--members", "%s,%s" % (HOST, host), "--self-signed")
            tool(*admin, "reload")
            wait("no hint", lambda: "certificate" not in tool(*admin, "check"), 30)
        finally:
            member.terminate()


def check_urls(node):
    """The tools take the URLs of the other clients, and no message shows a secret."""
    host, ca = "%s:%d" % (HOST, node.ports[0]), node.file("tls.crt")
    url = "zgrids://app:%s@%s/?ca=%s&codec=json" % (node.secret, host, ca)
    run(BUILD + "/zgrid", "put", "by-url", "yes", env={"ZGRID_SERVER": url})
    for other in url.replace("@", "@%s:1," % HOST), "zgrid://%s/?key=%s" % (host, node.admin):
        check(tool("--server", other, "get", "by-url") == "yes\n", other)
    check(node.secret not in tool("--server", url, "stats", "--all"), "stats shows the secret")
    wrong = "5e" * 32
    for broken, code, text in ((url.replace(node.secret, wrong), 5, "rejects this user name or secret"),
                               (url.split("?")[0], 5, "certificate is not trusted"),
                               (url.replace(ca, ca + ".missing"), 2, "No such file"),
                               (url.replace("zgrids", "zgrid"), 2, "requires zgrids://"),
                               (url.replace("zgrids", "rediss"), 2, "must begin with zgrid://"),
                               (url.replace("@", "/"), 2, "not a valid host"),
                               (url.replace(host, HOST + ":1"), 3, "Connection refused"),
                               ("zgrids://" + host, 2, "needs a user and a secret")):
        said = tool("--server", broken, "get", "by-url", code=code)
        check(text in said and node.secret not in said and wrong not in said, said)

    key, bench = os.path.join(node.folder, "moved.key"), (BUILD + "/zgrid-bench", "--requests", "1", "--map", "default")
    with open(os.open(key, os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="ascii") as file:
        file.write(read(os.path.join(node.folder, "app.key")).replace(HOST + ":3320", host))
    run(*bench, env={"ZGRID_KEY": key})
    said = run(*bench, code=1, env={"ZGRID_SERVER": url.split("?")[0]})
    check("certificate is not trusted" in said, said)
    for program in (BUILD + "/zgrid", "ping"), bench:
        said = run(*program, "--sever=" + url, code=2) + run(program[0], url, code=2)
        for misplaced in node.secret, read(key):
            said += run(*program, "--server", host, code=2, env={"ZGRID_KEY": misplaced})
        check(node.secret not in said and "looks like a secret" in said, said)


def check_process_list(node):
    """Neither the tools nor their children show the secret of a URL, and a program still gets its own arguments."""
    url = "zgrids://app:%s@%s:%d/?ca=%s" % (node.secret, HOST, node.ports[0], node.file("tls.crt"))
    everything = 'printf %s "$0" | tr a-z A-Z; cat /proc/[0-9]*/cmdline 2> /dev/null | tr -cd "[:print:]"; true'
    shown = tool("--server=" + url, "keep", "listed", "1", "--", "sh", "-c", everything, "db://user:word@host")
    check(shown.startswith("DB://USER:WORD@HOST") and "*@" + HOST in shown and node.secret not in shown, "the tool")
    with subprocess.Popen([BUILD + "/zgrid-bench", "-s", url, "--map", "default", "--rate", "5", "--seconds", "60"]) as bench:
        try:
            wait("the benchmark hides its secret", lambda: "*@" in read("/proc/%d/cmdline" % bench.pid), 20)
        finally:
            bench.kill()


def issue(node, name, issuer=None, days=365, authority=False):
    """Creates NAME.crt and NAME.key in the node's scratch directory, and returns the certificate."""
    path, signer = os.path.join(node.folder, name), os.path.join(node.folder, issuer or name)
    with open(path + ".ext", "w", encoding="ascii") as file:
        file.write("basicConstraints=critical,CA:%s\nsubjectAltName=IP:%s\n" % (str(authority).upper(), HOST))
    run("openssl", "req", "-new", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=" + name,
        "-keyout", path + ".key", "-out", path + ".csr")
    signing = ["-CA", signer + ".crt", "-CAkey", signer + ".key"] if issuer else ["-signkey", path + ".key"]
    run("openssl", "x509", "-req", "-in", path + ".csr", "-days", str(days), "-set_serial", "1", "-extfile", path + ".ext",
        "-out", path + ".crt", *signing)
    return read(path + ".crt")


def read(path):
    with open(path, encoding="ascii") as file:
        return file.read()


def put(node, name, text):
    """Replaces a file in the key directory. None leaves a dangling link."""
    if os.path.lexists(node.file(name)):
        os.remove(node.file(name))
    if text is None:
        os.symlink("missing", node.file(name))
        return
    with open(os.open(node.file(name), os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="ascii") as file:
        file.write(text)


def is_admitted(node, port, client=None, version=None, first=b"PING\r\n\r\n"):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.maximum_version = version or ssl.TLSVersion.MAXIMUM_SUPPORTED
    if client:
        context.load_cert_chain(*(os.path.join(node.folder, client + ending) for ending in (".crt", ".key")))
    try:
        with node.connect(port, context) as link:
            link.sendall(first)
            return bool(link.recv(100))
    except (ssl.SSLError, ConnectionError):
        return False


def check_client_certificates(node):
    """An issuing CA admits its own clients alone, and the log says why the others were rejected."""
    issue(node, "root", authority=True)
    put(node, "tls-clients.crt", issue(node, "issuing", "root", authority=True))
    node.reload()
    issue(node, "good", "issuing")
    issue(node, "late", "issuing", days=-1)
    issue(node, "sibling", "root")
    for port, client, reason in ((node.ports[0], None, "did not return a certificate"),
                                 (node.ports[1], "late", "certificate has expired"),
                                 (node.http, "sibling", "unable to get local issuer")):
        check(is_admitted(node, port, "good") and not is_admitted(node, port, client), (port, client))
        node.wait_for_line("handshake failed", "protocol=TLS", reason, "address=" + HOST)
    began = time.monotonic()
    for _ in range(20):
        is_admitted(node, node.ports[0])
    check(len(node.logged("did not return a certificate")) <= time.monotonic() - began + 3, "every failure is logged")
    check(not is_admitted(node, node.ports[0], "good", ssl.TLSVersion.TLSv1_2), "the system's minimum is lowered")
    node.wait_for_line("handshake failed", "unsupported protocol")


def check_probes(node):
    """Without a required certificate, a client gets the three probes and nothing else, even with valid credentials."""
    login = {"Authorization": "Basic " + base64.b64encode(b"app:" + node.secret.encode()).decode()}
    certified = node.context()
    certified.load_cert_chain(*(os.path.join(node.folder, "good" + ending) for ending in (".crt", ".key")))
    for context in node.context(), certified:
        page = http.client.HTTPSConnection(HOST, node.http, timeout=20, context=context)
        #  They share one connection, because a probe must not open it for other pages.
        for path in *PROBES, "/metrics", "/", "/safez", "/api/", "/api/state", "/api/events":
            page.request("GET", path, headers={} if path in PROBES else login)
            answer = page.getresponse()
            status, text = answer.status, answer.read()
            if path in PROBES or context is certified:
                check(status == 200 or (path, status) == ("/safez", 503), (path, status, text))
            else:
                check(status == 403 and b"client certificate is required" in text, (path, status, text))
        page.close()


def check_probes_on_one_port(folder):
    """If HTTP has no separate port, the client port serves probes, but not Redis or ZeroMQ clients without a certificate."""
    node = Node(folder, one_port=True)
    try:
        put(node, "tls-clients.crt", issue(node, "root", authority=True))
        issue(node, "good", "root")
        node.reload()
        check_probes(node)
        for first in b"PING\r\n", b"*1\r\n$4\r\nPING\r\n", b"\xff" + bytes(8) + b"\x7f\x03":
            check(is_admitted(node, node.http, "good", first=first) and not is_admitted(node, node.http, first=first), first)
        node.wait_for_line("handshake failed", "did not return a certificate")
    finally:
        node.process.terminate()
        check(node.process.wait(60) == 0, "the end")


def check_damaged_files(node):
    """No damaged file is accepted, and the previous state stays."""
    good = {name: read(node.file(name)) for name in ("cluster.key", "users", "tls.crt", "tls.key", "tls-clients.crt")}
    for name, text in good.items():
        damaged = [None, "", text[:-8]]
        if name.endswith(".crt"):
            damaged += [text + text[:5], text + text[:200], text + text[1:], text + "\0" * 100, text[:-1] + text,
                        text + "-----BEGIN X509 CRL-----\nAAAA\n-----END X509 CRL-----\n"]
        if name == "users":
            damaged.append(text + "cut nopass read:cata")
        for one in damaged:
            put(node, name, one)
            said = node.reload(code=1)
            check(name in said, (name, one, said))
        put(node, name, text)
    for names in ("tls.crt", "tls.key"), ("tls.crt", "tls.key", "tls-clients.crt"):
        for name in names:
            os.remove(node.file(name))
        check("tls.crt" in node.reload(code=1), names)
        for name in names:
            put(node, name, good[name])
    check(is_admitted(node, node.ports[0], "good") and not is_admitted(node, node.ports[0]), "the state has changed")
    os.remove(node.file("tls-clients.crt"))
    node.reload()
    check(node.logged("warning TLS clients no longer need a certificate"), "the change is silent")


def check_expiry(node):
    """Certificates of every role give a hint before they expire, and a fault afterwards."""
    def checked():
        done = subprocess.run([BUILD + "/zgrid", "-s", node.endpoint, "--key", node.admin, "check"], text=True,
                              capture_output=True, timeout=60, check=False)
        return done.returncode, done.stdout + done.stderr

    def install(server=365, chain=365, client_ca=365):
        authority = issue(node, "chain", "root", chain, authority=True)
        put(node, "tls.crt", issue(node, "server", "chain", server) + authority)
        put(node, "tls.key", read(os.path.join(node.folder, "server.key")))
        put(node, "tls-clients.crt", issue(node, "client_ca", "root", client_ca, authority=True))

    for role in "server", "chain", "client_ca":
        install(**{role: 29})
        node.reload()
        wait("a hint for " + role, lambda: "(CN=%s); renew it" % role in checked()[1], 30)
        check(checked()[0] == 0, "a hint is a fault")
        metrics = get(node, "/metrics", "app:" + node.secret, sealed=False)[1]
        expiry = int(metrics.split('zgrid_tls_certificate_expiry_timestamp_seconds{role="%s"} ' % role)[1].split()[0])
        check(28 < (expiry - time.time()) / 86400 <= 29, (role, expiry))
    node.wait_for_line("warning a TLS certificate expires soon")
    install(chain=-1)
    check("a certificate of the chain expired on" in node.reload(code=1), "an expired chain is loaded")
    install(client_ca=-1)
    node.reload()
    wait("a fault", lambda: checked()[0] == 1 and "tls-clients.crt: a CA certificate expired on" in checked()[1], 30)
    install(server=31)
    node.reload()
    wait("no finding", lambda: checked()[0] == 0 and "certificate" not in checked()[1], 30)


def check_audit(node):
    """Actions are logged with user and address, whichever way they arrive."""
    secret = dict(line.split() for line in read(node.admin).splitlines())["secret"]
    with socket.create_connection((HOST, node.ports[1]), 20) as link:
        ask(link, b"AUTH admin " + secret.encode(), b"+OK\r\n")
        for command in b"FLUSHALL", b"FLUSHDB", b"DM.DESTROY orders", b"SCRIPT FLUSH", b"CONFIG RESETSTAT", b"ACL LOAD":
            ask(link, command, b"+OK\r\n")
            check(len(node.logged("audit", "user=admin address=" + HOST, "via=redis", command.decode())) == 1, command)
        ask(link, b"MULTI\r\nFLUSHDB SYNC\r\nDISCARD", b"+OK\r\n+QUEUED\r\n+OK\r\n")
        ask(link, b"MULTI\r\nFLUSHDB ASYNC\r\nEXEC", b"+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n")
        check(node.logged("FLUSHDB ASYNC") and not node.logged("FLUSHDB SYNC"), "commands in a transaction")
    node.tool("--map", "carts", "destroy", "--yes")
    node.tool("backup", os.path.join(node.folder, "saved"), "--fast")
    node.tool("restore", os.path.join(node.folder, "saved"))
    for action in "DESTROY carts", "ADMIN reload", "BACKUP", "ADMIN restore":
        check(node.logged("user=admin address=%s via=native" % HOST, action), action)
    check(not node.logged("user=member") and not node.logged("unauthenticated"), "the gateway's requests are logged too")
    node.process.send_signal(signal.SIGHUP)
    node.wait_for_line("audit", 'address="pid %d"' % os.getpid(), "SIGHUP")


def check_strict_node(folder):
    """These checks need a node whose system requires TLS 1.3."""
    settings = os.path.join(folder, "openssl.cnf")
    with open(settings, "w", encoding="ascii") as file:
        file.write("openssl_conf = init\n[init]\nssl_conf = ssl\n[ssl]\nsystem_default = tls\n[tls]\nMinProtocol = TLSv1.3\n")
    node = Node(folder, {"OPENSSL_CONF": settings})
    try:
        check_client_certificates(node)
        check_probes(node)
        check_damaged_files(node)
        check_expiry(node)
        check_audit(node)
    finally:
        node.process.terminate()
        check(node.process.wait(60) == 0, "the end")
    check(node.logged("audit", "SIGTERM"), "who has stopped the node")


def main():
    warnings.simplefilter("ignore", DeprecationWarning)  # TLS 1.1 is tried
    with tempfile.TemporaryDirectory() as folder:
        node = Node(folder)
        try:
            for port in node.ports:
                check_commands(node, port, None)
                check_commands(node, port, ssl.TLSVersion.TLSv1_2)
                check_clients(node, port)
                check_pieces(node, port, 1)
                check_strangers(node, port)
            check_http(node)
            check_plain(node)
            check_urls(node)
            check_process_list(node)
            check_renewal(node)
            check_hosts(node)
            if shutil.which("openssl"):
                check_separate_certificates(node)
            check_wildcard(node)
            check_advertised_host(node)
        finally:
            node.process.terminate()
            check(node.process.wait(60) == 0, "the end")
    if shutil.which("openssl"):
        with tempfile.TemporaryDirectory() as folder:
            check_strict_node(folder)
        with tempfile.TemporaryDirectory() as folder:
            check_probes_on_one_port(folder)


if __name__ == "__main__":
    sys.exit(main())
