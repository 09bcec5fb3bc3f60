#!/usr/bin/python3 -B
"""check_five_lines: three machines become a cluster by the five steps of doc/deploying.md. It serves a user of pyzmq, one of
redis-cli and one of the tool, each with a key or password of their own, and a fourth machine without a key learns
nothing but the hosts in the certificate.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import re
import shlex
import shutil
import socket
import ssl
import subprocess
import sys

import zmq

from cluster import BUILD, PATIENCE, SOURCE, check, say, wait, zgp
from guides import read_blocks
from machines import machines_main, play_block
from check_cluster_keys import context_of

SECRETS = ("carrot", "turnip", "leek")  # What the users store
PORTS = {"client": 3320, "subscribers": 3321, "peer": 3330, "moves": 3331, "mesh": 3332, "data": 3400, "storage": 3500,
         "http": 9320}


def settings(text):
    return {line.replace('"', "") for line in text.splitlines() if not line.startswith("#")}


def create_configuration(machine):
    """Gives the machine the configuration and the credentials of a new installation."""
    source = shlex.quote(os.path.abspath(SOURCE))
    machine.run(f"install -D {source}/packaging/zgrid.conf root/usr/share/zgrid/zgrid.conf\n"
                "install -D /etc/group root/etc/group\n"
                f"DPKG_ROOT=$PWD/root sh {source}/debian/zgridd.postinst configure\n"
                "cp -a root/etc/zgrid /etc\n")


def deploy(machines):
    """Follows the five steps of the guide."""
    for block in read_blocks("doc/deploying.md"):
        play_block(machines, block)
    generated, shown = (settings(machines[0].run("cat /etc/zgrid/" + name)) for name in ("keys/zgrid.conf", "zgrid.conf"))
    check(shown == generated, "zgrid keys new writes other settings: %s" % (shown ^ generated))
    files = {machine.run("cat /etc/zgrid/zgrid.conf /etc/zgrid/keys/*") for machine in machines}
    check(len(files) == 1, "the files differ")
    modes = {machine.run("stat -c '%U %G %a' /etc/zgrid/keys/cluster.key") for machine in machines}
    check(modes == {"root zgrid 640\n"}, "the service could not read its keys: %s" % modes)
    wait("all are members", lambda: machines[0].run("zgrid members").count(" UP ") == 3, 60)
    machines[0].run("until zgrid safe; do sleep 1; done\n")
    members = machines[0].run("zgrid members")
    check(all(machine.address in members for machine in machines), members)
    return members


def make_users(machines):
    """Users with a key, for pyzmq and the tool, and one with a password, for redis-cli."""
    first = machines[0]
    first.run("for name in python tool; do\n"
              "    zgrid keys user $name read,write:$name --dir /etc/zgrid/keys --key $name.key\n"
              "done\n"
              "echo 'open sesame' | zgrid keys user redis read,write:default --dir /etc/zgrid/keys --password\n"
              "cp /etc/zgrid/keys/tls.crt .\n")
    first.run("for m in %s; do tar -C /etc -c zgrid | ssh $m tar -C /etc -x; done\nzgrid reload\n"
              % " ".join(machine.address for machine in machines[1:]))


def run(*words, env=None):
    done = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, stdin=subprocess.DEVNULL, text=True,
                          timeout=60 * PATIENCE, check=False, env=dict(os.environ, **(env or {})))
    check(done.returncode == 0, "%s: %d, %s" % (" ".join(words), done.returncode, done.stdout))
    return done.stdout


def serve_users(machines):
    """They are on none of the machines of the cluster."""
    folder = machines[0].folder
    with context_of(os.path.join(folder, "python.key")) as context:
        for machine in machines:
            with zgp.Peer(context, "tcp://%s:3320" % machine.address, 20 * PATIENCE) as peer:
                check(peer.ask("PUT", "python", "k", SECRETS[0]).status == zgp.OK, "pyzmq stores")
                check(peer.ask("GET", "python", "k").value in (SECRETS[0], SECRETS[0].encode()), "pyzmq reads")
                check(peer.ask("GET", "tool", "k").status == zgp.DENIED, "pyzmq reads what it may not")
    say("pyzmq")
    tool = [os.path.join(BUILD, "zgrid"), "--key", os.path.join(folder, "tool.key"), "--map", "tool"]
    run(*tool, "put", "k", SECRETS[1])
    check(run(*tool, "get", "k") == SECRETS[1] + "\n", "the tool reads")
    check(machines[0].address in run(*tool, "ping"), "ping does not name the servers in the key file")
    say("the C client")
    for machine in machines if shutil.which("redis-cli") else []:
        client = ["redis-cli", "-h", machine.address, "-p", "3320", "--tls", "--cacert", os.path.join(folder, "tls.crt"),
                  "--user", "redis"]
        secret = {"REDISCLI_AUTH": "open sesame"}
        check(run(*client, "SET", "k", SECRETS[2], env=secret) == "OK\n", "redis-cli stores")
        check(run(*client, "GET", "k", env=secret) == SECRETS[2] + "\n", "redis-cli reads")
        check("NOPERM" in run(*client, "CONFIG", "GET", "*", env=secret), "redis-cli may do what is for admin")
    say("redis-cli" if shutil.which("redis-cli") else "redis-cli is not installed")


#  ------------------------------------------------------------------------------------------------
#  The fourth machine

def answer(host, port, text, tls, speaks=True):
    """All that a server says to these bytes, until it ends the connection or is silent. speaks: it must say something."""
    said = b""
    link = socket.create_connection((host, port), 20 * PATIENCE)
    try:
        if tls:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            link = context.wrap_socket(link)
        link.settimeout(30 * PATIENCE if speaks else 1)
        link.sendall(text)
        while True:
            some = link.recv(65536)
            if not some:
                break
            said += some
            link.settimeout(1)
    except (OSError, ssl.SSLError):
        pass  # Refused, or silent
    finally:
        link.close()
    return said


def certificate_of(host):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with context.wrap_socket(socket.create_connection((host, PORTS["client"]), 20 * PATIENCE)) as link:
        return link.getpeercert(True)


def ask_as_stranger(hosts):
    """Runs on the fourth machine. Prints what servers said to one without a key."""
    commands = b"".join(b"%s\r\n" % line for line in (
        b"GET k", b"KEYS *", b"INFO", b"CLUSTER SLOTS", b"CLUSTER NODES", b"CLIENT LIST", b"ACL USERS", b"HELLO 3"))
    plain, unknown = zmq.Context(), zmq.Context()
    public, secret = zmq.curve_keypair()
    for option, value in ((zmq.CURVE_SERVERKEY, public), (zmq.CURVE_PUBLICKEY, public), (zmq.CURVE_SECRETKEY, secret)):
        unknown.setsockopt(option, value)
    for host in hosts:
        shown = certificate_of(host)
        check([one for one in hosts if b"\x87\x04" + socket.inet_aton(one) in shown] == hosts, "the certificate lacks a host")
        for tls in (False, True):
            print("redis", tls, answer(host, PORTS["client"], commands, tls))
            for path in ("/", "/metrics", "/safez", "/api/members", "/healthz", "/readyz"):
                request = b"GET %s HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n" % path.encode()
                for port in ("http", "client"):
                    print("http", tls, path, answer(host, PORTS[port], request, tls, port == "http"))
        for name in ("client", "storage"):
            for context in plain, unknown:
                with zgp.Peer(context, "tcp://%s:%d" % (host, PORTS[name]), 1) as peer:
                    with contextlib.suppress(zgp.Failure):  # The handshake may have failed already.
                        peer.send(zgp.body(peer.request("HELLO"), peer.request("ROUTES"), peer.request("GET", "default", "k")))
                    print("zmtp", name, peer.receive())
        for name in ("subscribers", "mesh"):
            with plain.socket(zmq.SUB) as listener:
                listener.setsockopt(zmq.SUBSCRIBE, b"")
                listener.connect("tcp://%s:%d" % (host, PORTS[name]))
                print("zmtp", name, listener.recv_multipart() if listener.poll(1000) else None)
        for name in ("peer", "moves", "data"):
            print("zmtp", name, answer(host, PORTS[name], b"\xff" + bytes(8) + b"\x7f\x03\x00NULL" + bytes(48), False, False))
    plain.destroy(linger=0)
    unknown.destroy(linger=0)


def check_stranger(machines, network, members):
    _, where = network.add("stranger")
    reached = subprocess.run([*where, sys.executable, "-B", os.path.abspath(__file__), "--stranger",
                              *(machine.address for machine in machines)], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                             stderr=subprocess.STDOUT, text=True, timeout=200 * PATIENCE, check=False)
    said = reached.stdout
    check(reached.returncode == 0, said)
    answers = [line for line in said.splitlines() if line.startswith("zmtp") and "None" not in line]
    check(not any("ZG" in line for line in answers), "somebody without a key is answered: %s" % answers)
    check(said.count("NOAUTH") >= 3, "Redis clients are not told that they need a password:\n" + said)
    names = set(re.findall(r"\bn[123]-[0-9a-f]+", members))
    check(len(names) == 3, members)
    for word in (*SECRETS, *names, *(machine.address for machine in machines), "python", "tool", "admin"):
        check(word not in said, "a machine without a key learns %s:\n%s" % (word, said))


def play(machines, network):
    for machine in machines:
        machine.install_package()
        create_configuration(machine)
    members = deploy(machines)
    say("five steps")
    make_users(machines)
    serve_users(machines)
    check_stranger(machines, network, members)
    say("a machine without a key")


if __name__ == "__main__":
    if sys.argv[1:2] == ["--stranger"]:
        ask_as_stranger(sys.argv[2:])
    else:
        machines_main("the five steps of the deployment guide", play, network=True)
