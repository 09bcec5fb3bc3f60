"""pods: runs the pods of the Kubernetes manifest without Kubernetes. Each start gets a new network namespace and address, and
the old address goes silent. Names resolve as in a pod, through search domains and a name server that caches its answers.

SPDX-License-Identifier: MPL-2.0
"""
import os
import subprocess
import time

import manifest
import sandbox
from cluster import BUILD, check, wait

NAME_SERVER = "10.96.0.10"
CACHE_SECONDS = 30  # The default of CoreDNS in a Kubernetes cluster


class Pod:
    """A process in a new network namespace, with the resolver settings of a pod in that Kubernetes namespace."""

    def __init__(self, pods, name, namespace, command, variables, **options):
        self.ready = False
        self.address, enter = pods.net.add("%s-%d" % (name, len(pods.started)))
        resolver = os.path.join(pods.directory, namespace + ".resolv.conf")
        with open(resolver, "w", encoding="ascii") as file:
            file.write("nameserver %s\nsearch %s.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5\n"
                       % (NAME_SERVER, namespace))
        pods.addresses[name] = self.address
        with open(os.path.join(pods.directory, name + ".log"), "a", encoding="utf-8") as log:
            self.process = subprocess.Popen(
                [*enter, "unshare", "-m", "sh", "-c", 'mount --bind "$0" /etc/resolv.conf && exec "$@"', resolver, *command],
                env={"PATH": pods.path, **variables}, cwd=pods.directory, stderr=log, **{"stdout": log, **options})
        pods.started.append(self)


class Pods:
    """The StatefulSet in one namespace. `directory` holds its secret, its volumes and its logs."""

    def __init__(self, net, directory, namespace):
        self.net, self.directory, self.namespace = net, directory, namespace
        self.path = os.path.abspath(BUILD) + ":" + os.environ["PATH"]
        self.members, self.addresses, self.cache, self.started = {}, {}, {}, []
        subprocess.run(["sysctl", "-qw", "net.ipv4.ip_forward=1"], check=True)
        subprocess.run(["ip", "address", "add", NAME_SERVER, "dev", "lo"], check=True)
        subprocess.run(manifest.keys_command(namespace), shell=True, cwd=directory, env={"PATH": self.path, "HOME": directory},
                       stdout=subprocess.DEVNULL, check=True)
        sandbox.NameServer(self, NAME_SERVER)

    def get(self, name):
        """Answers for the name server. The addresses of the ready pods stand in for the service's virtual address."""
        suffix = ".%s.svc.cluster.local" % self.namespace
        if name == "zgrid" + suffix:
            return [pod.address for pod in list(self.members.values()) if pod.ready]
        expiry, answer = self.cache.get(name, (0, None))
        if time.monotonic() >= expiry:
            address = self.addresses.get(name.removesuffix("." + manifest.STATEFUL_SET["serviceName"] + suffix))
            answer = [address] if address and name.endswith(suffix) else None
            self.cache[name] = time.monotonic() + CACHE_SECONDS, answer
        return answer

    def start(self, name):
        volume = os.path.join(self.directory, name)
        os.makedirs(volume, exist_ok=True)
        variables = {variable: value.replace(manifest.MOUNTS["data"], volume).replace(manifest.MOUNTS["keys"], "keys")
                     for variable, value in manifest.variables(name, self.namespace).items()}
        self.members[name] = Pod(self, name, self.namespace, ["zgridd"], variables)

    def wait_until_ready(self, name):
        pod = self.members[name]
        for probe in "startupProbe", "livenessProbe", "readinessProbe":
            wait("%s of %s" % (probe, name), lambda: manifest.probe(probe, pod.address) or pod.process.poll() is not None,
                 3 * CACHE_SECONDS)
        check(pod.process.poll() is None, name + " has exited")
        pod.ready = True

    def delete(self, name):
        pod = self.members.pop(name)
        pod.process.terminate()
        check(pod.process.wait(manifest.POD["terminationGracePeriodSeconds"]) == 0, name + " has not stopped cleanly")
        del self.addresses[name]
        subprocess.run(["ip", "rule", "add", "to", pod.address, "blackhole"], check=True)

    def close(self):
        for pod in self.started:
            pod.process.kill()
            pod.process.wait()
