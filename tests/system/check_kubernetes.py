#!/usr/bin/python3 -B
"""check_kubernetes: the variables of packaging/kubernetes/zgrid.yaml start a cluster, its probes get their answers, its
data survives a restart of all pods, and a member that is process 1, as in a container, ends in order at SIGTERM.
The schemas of Kubernetes are asked where the module kubernetes-validate is installed.

SPDX-License-Identifier: MPL-2.0
"""
import os
import signal
import subprocess
import sys

import manifest
from cluster import check, say, wait
from machines import machines_main

NAMESPACE = "default"


def look_at_schemas(every):
    sys.path.insert(0, os.path.join(os.environ.get("OPERATOR_TOOLS", "."), "python"))
    try:
        import kubernetes_validate
    except ImportError:
        say("the schemas are not asked: kubernetes-validate is not installed")
        return
    for one in every.values():
        kubernetes_validate.validate(one, kubernetes_validate.latest_version(), strict=True)
    say("%d documents fit the schemas of Kubernetes %s" % (len(every), kubernetes_validate.latest_version()))


def start(machine, number):
    """Starts a member as the container's process 1."""
    #  The machines share their ports, so each listens on its own address.
    variables = {name: value.replace("*", machine.address)
                 for name, value in manifest.variables("zgrid-%d" % number, NAMESPACE).items()}
    with open(os.path.join(machine.folder, "journal"), "a", encoding="utf-8") as log:
        return subprocess.Popen(["nsenter", "-t", str(machine.holder.pid), "-m", "-u", "unshare", "--pid", "--fork",
                                 "--kill-child", "zgridd"], env=dict(machine.environment, **variables),
                                stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=log)


def inner(process):
    """The process in the namespace."""
    with open("/proc/%d/task/%d/children" % (process.pid, process.pid), encoding="ascii") as children:
        return int(children.read().split()[0])


def mount_secret(machines):
    """Runs the manifest's command that creates the credentials, and lays them out as the kubelet does."""
    machines[0].run(manifest.keys_command(NAMESPACE))
    for machine in machines:
        machine.run("rm -rf {0} && mkdir -p {0} && cd {0} && cp -r {1}/keys ..data && chmod {2:o} ..data/*\nln -s ..data/* ."
                    .format(manifest.MOUNTS["keys"], machines[0].folder, manifest.POD["volumes"][0]["secret"]["defaultMode"]))


def play(machines):
    every, pods = manifest.DOCUMENTS, manifest.STATEFUL_SET
    look_at_schemas(every)
    service = every["Service", pods["serviceName"]]
    check(service["spec"]["selector"].items() <= pods["template"]["metadata"]["labels"].items(), "labels")
    for machine in machines:
        with open(os.path.join(machine.folder, "etc", "hosts"), "a", encoding="ascii") as hosts:
            for number, other in enumerate(machines):
                name = "zgrid-%d.%s" % (number, pods["serviceName"])
                hosts.write("%s %s %s.%s.svc\n" % (other.address, name, name, NAMESPACE))
    check(all(rule.get("from") for rule in manifest.INGRESS), "a port is open to every pod")
    labelled = {"matchLabels": {"zgrid-client": "true"}}
    check(any({"namespaceSelector": labelled, "podSelector": labelled} in rule["from"] for rule in manifest.INGRESS),
          "clients in other namespaces are locked out")
    mount_secret(machines)
    tool = "zgrid -s tcp://127.0.0.2:3320 --key %s/admin.key " % machines[0].folder
    members = [start(machine, number) for number, machine in enumerate(machines)]
    try:
        for machine in machines:
            for name in ("startupProbe", "livenessProbe", "readinessProbe"):
                wait("%s of %s" % (name, machine.name), lambda: manifest.probe(name, machine.address), 30)
        machines[0].run("until %s safe; do sleep 0.2; done\n%s put a 1\n" % (tool, tool))
        say("three members are safe")
        check(machines[0].run("zgrid --timeout 1s -s tcp://127.0.0.2:3320 get a 2> /dev/null || true") == "",
              "a client without a key is served")
        check("zone-of-zgrid-1" in machines[0].run(tool + "--json members"), "members know their zones")
        for process in members:
            os.kill(inner(process), signal.SIGTERM)
        check([process.wait(60) for process in members] == [0] * 3, "they end with 0")
        members = [start(machine, number) for number, machine in enumerate(machines)]
        wait("the data survives", lambda: machines[1].run(tool + "get a || true") == "1\n", 60)
    finally:
        for process in members:
            if process.poll() is None:
                process.kill()
            process.wait()


if __name__ == "__main__":
    machines_main("kubernetes", play)
