"""sick_network: members with authentication and fixed ports, each behind a firewall that the test controls.

SPDX-License-Identifier: MPL-2.0
"""
import os
import subprocess

import zmq
from zmq.utils import z85

import net
from cluster import BUILD


def new_keys(directory):
    """Returns the key directory for the members, and the administrator's key file."""
    keys, admin = os.path.join(directory, "keys"), os.path.join(directory, "admin.key")
    subprocess.run([os.path.join(BUILD, "zgrid"), "keys", "new", keys, "--members", "127.0.0.1", "--key", admin],
                   env=dict(os.environ, XDG_CONFIG_HOME=directory), stdout=subprocess.DEVNULL, check=True)
    return keys, admin


def client_context(key_file):
    with open(key_file, encoding="ascii") as lines:
        fields = dict(line.split(None, 1) for line in lines if line.strip() and not line.startswith("#"))
    secret = z85.encode(bytes.fromhex(fields["secret"].strip()))
    context = zmq.Context()
    context.setsockopt(zmq.CURVE_SERVERKEY, z85.encode(bytes.fromhex(fields["server"].strip())))
    context.setsockopt(zmq.CURVE_PUBLICKEY, zmq.curve_public(secret))
    context.setsockopt(zmq.CURVE_SECRETKEY, secret)
    return context


class AuthenticatedNet(net.Net):
    def flags(self, name):
        host = self.hosts[name]
        return ["--set", "node.storage_peer=tcp://%s:3400" % host, "--set", "storage.endpoint=tcp://%s:3410" % host,
                "--set", "cluster.move_endpoint=tcp://%s:3420" % host, "--set", "pubsub.mesh_endpoint=tcp://%s:3430" % host]


def firewall(node, rules):
    chains = {"in": [], "out": []}
    for rule in rules:
        chain, text = rule.split(" ", 1)
        chains[chain].append(text + ";")
    script = "flush ruleset\ntable ip sick { %s }\n" % " ".join(
        "chain %sput { type filter hook %sput priority 0; %s };" % (chain, chain, " ".join(texts))
        for chain, texts in chains.items())
    subprocess.run(node.where + ["nft", "-f", "-"], input=script.encode(), check=True)
