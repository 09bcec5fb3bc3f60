#!/usr/bin/python3 -B
"""check_kubernetes_life_cycle: the manifest's pods start, go through a rolling update and scale from three to five, while a
client in another namespace writes to them over TLS without a failure. pods.py stands in for Kubernetes.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import glob
import json
import os
import subprocess
import sys
import tempfile

import manifest
import net
import sandbox
from cluster import SOURCE, Failed, check, main, say, wait
from pods import Pod, Pods

NAMESPACE = "storage"
NAMES = ["zgrid-%d" % number for number in range(5)]


def start_client(pods):
    command = [sys.executable, "-B", os.path.abspath(os.path.join(SOURCE, "tests", "system", "pod_client.py")),
               "zgrid.%s.svc" % NAMESPACE]
    return Pod(pods, "client", "shop", command, {"PYTHONPATH": os.path.abspath(os.path.join(SOURCE, "clients", "python"))},
               stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True).process


def check_client(client, members):
    """Returns the number of writes so far."""
    print(file=client.stdin, flush=True)
    line = client.stdout.readline()
    check(line, "the client has failed")
    report = json.loads(line)
    check(not report["failures"] and not report["lost"], report)
    check([host.partition(".")[0] for host in report["members"]] == NAMES[:members], report)
    return report["written"]


def tool(pods, *words):
    """Runs zgrid in a new pod beside the members, and returns its output, or None if it fails."""
    process = Pod(pods, "tool", NAMESPACE, ["zgrid", "--key", "admin.key", *words], {"HOME": pods.directory},
                  stdout=subprocess.PIPE, text=True).process
    output = process.communicate(timeout=150)[0]
    return output if process.returncode == 0 else None


def scale_to(pods, count):
    added = NAMES[len(pods.members):count]
    for name in added:
        pods.start(name)
    for name in added:
        pods.wait_until_ready(name)
    wait("%d members are balanced" % count, lambda: tool(pods, "rebalance") is not None, 120)


def life_cycle(pods):
    first = manifest.STATEFUL_SET["replicas"]
    scale_to(pods, first)
    client = start_client(pods)
    before = check_client(client, first)
    say("started")
    #  minReadySeconds is ignored, as Kubernetes is reported to do when pods are managed in parallel.
    for name in reversed(NAMES[:first]):
        pods.delete(name)
        pods.start(name)
        pods.wait_until_ready(name)
        say("replaced " + name)
    scale_to(pods, len(NAMES))
    written = check_client(client, len(NAMES)) - before
    check(written > 0, "the client has not written anything")
    check("certificate" not in wait("a healthy cluster", lambda: tool(pods, "check"), 60), "a member lacks a certificate")
    return "%d writes without a failure" % written


def print_logs(directory):
    for path in sorted(glob.glob(directory + "/*.log")):
        with open(path, encoding="utf-8") as file:
            print("---- %s\n%s" % (os.path.basename(path), "".join(file.readlines()[-25:])))


def scenario():
    with tempfile.TemporaryDirectory() as directory, net.Net() as network, \
            contextlib.closing(Pods(network, directory, NAMESPACE)) as pods:
        try:
            return life_cycle(pods)
        except Failed:
            print_logs(directory)
            raise


sandbox.enter()
main("the life cycle of the Kubernetes manifest", scenario, 600)
