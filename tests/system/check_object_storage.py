#!/usr/bin/python3 -B
"""check_object_storage: data survives the loss of its cluster by way of a restic repository, both with the examples in
doc/object-storage.md and with the Kubernetes jobs. A local directory stands in for the bucket.

SPDX-License-Identifier: MPL-2.0
"""
import os
import shlex
import shutil
import sys
import tempfile

import yaml

import manifest
from check_kubernetes import NAMESPACE, look_at_schemas, mount_secret, start
from cluster import SOURCE, check, say, wait
from guides import OBJECT_STORAGE_PAGE, read_blocks
from machines import machines_main, play_block


def read_job(name):
    with open(os.path.join(SOURCE, "packaging", "kubernetes", name), encoding="utf-8") as file:
        return yaml.safe_load(file)


def check_guide(machine):
    """The server has no persistence, so the restart in the guide's setup empties it."""
    machine.run("mkdir -p /etc/zgrid && echo > /etc/zgrid/zgrid.conf && systemctl start zgridd && zgrid put fruit apple")
    for block in read_blocks(OBJECT_STORAGE_PAGE):
        if block.text.startswith("zgrid restore"):
            check(machine.run("zgrid size") == "0\n", "the server was not emptied")
        play_block([machine], block)
    check(machine.run("zgrid get fruit && systemctl stop zgridd") == "apple\n", "the guide does not restore the entry")


def run_pod(machine, template, secret):
    """Runs a job's containers in turn. Each volume is a new directory, whose path replaces that of its mount."""
    pod, labels = template["spec"], template["metadata"]["labels"]
    check(any({"podSelector": {"matchLabels": labels}} in rule["from"] for rule in manifest.INGRESS) and "app" not in labels,
          "the network policy does not admit the job as a client")
    root = tempfile.mkdtemp(dir=machine.folder)
    for volume in pod["volumes"]:
        path = os.path.join(root, volume["name"])
        os.mkdir(path)
        if "secret" in volume:
            os.chmod(shutil.copy(os.path.join(machine.folder, "admin.key"), path), volume["secret"]["defaultMode"])
    for container in pod["initContainers"] + pod["containers"]:
        mounts = {mount["mountPath"]: os.path.join(root, mount["name"]) for mount in container["volumeMounts"]}
        variables = ["%s=%s" % (one["name"], relocate(one["value"], mounts)) for one in container["env"]]
        command = [relocate(word, mounts) for word in container["command"]]
        words = ["env", "-i", "-C", relocate(container.get("workingDir", "/"), mounts), "PATH=" + machine.environment["PATH"],
                 *variables, *(secret if "envFrom" in container else ()), *command]
        machine.run(shlex.join(words))


def relocate(word, mounts):
    return next((path + word[len(mount):] for mount, path in mounts.items() if word.startswith(mount)), word)


def start_cluster(machines, members):
    members[:] = [start(machine, number) for number, machine in enumerate(machines)]
    for machine in machines:
        for name in ("startupProbe", "livenessProbe", "readinessProbe"):
            wait("%s of %s" % (name, machine.name), lambda: manifest.probe(name, machine.address), 60)
    say("all probes pass")


def lose_cluster(machines, members):
    for process in members:
        process.kill()
        process.wait()
    for machine in machines:
        wait("the member has ended", lambda: machine.address + ":3320 " not in machine.run("ss -ltn"), 30)
        machine.run("rm -rf /var/lib/zgrid/data")


def check_jobs(machines):
    """The cluster demands client certificates, and awaits its restore. Neither may stop the probes or the jobs."""
    backup, restore, first = read_job("backup.yaml"), read_job("restore.yaml"), machines[0]
    look_at_schemas({"backup": backup, "restore": restore})
    hosts = "127.0.0.2 zgrid\n" + "".join("{0} zgrid-{1}.zgrid-members zgrid-{1}.zgrid-members.{2}.svc\n".format(
        machine.address, number, NAMESPACE) for number, machine in enumerate(machines))
    mount_secret(machines)
    for machine in machines:
        machine.run("echo %s >> /etc/hosts && cd %s && cp tls.crt tls-clients.crt"
                    % (shlex.quote(hosts), manifest.MOUNTS["keys"]))
    secret = first.run("cat restic.env").split()
    tool, members = "zgrid -s tcp://zgrid:3320 --key admin.key ", []
    try:
        start_cluster(machines, members)
        first.run("until %s safe; do sleep 0.2; done\n%s put fruit pear" % (tool, tool))
        run_pod(first, backup["spec"]["jobTemplate"]["spec"]["template"], secret)
        say("the backup job")
        lose_cluster(machines, members)
        for machine in machines:
            machine.environment["ZGRID_CLUSTER_AWAIT_RESTORE"] = "true"
        start_cluster(machines, members)
        run_pod(first, restore["spec"]["template"], secret)
        check(first.run(tool + "get fruit") == "pear\n", "the job does not restore the entry")
        say("the restore job")
    finally:
        lose_cluster(machines, members)


def play(machines):
    check_guide(machines[0])
    say("the guide")
    check_jobs(machines)


if __name__ == "__main__":
    if not shutil.which("restic"):
        print("restic is not installed")
        sys.exit(77)
    machines_main("backups to object storage", play)
