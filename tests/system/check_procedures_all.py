#!/usr/bin/python3 -B
"""check_procedures_all: programs in five languages outlive every procedure of the manual. A rolling restart follows each one,
because open connections would hide a lockout. The registry must then be complete, although no program was restarted.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import re
import subprocess
from pathlib import Path

import procedures
from check_operations import crash
from cluster import BUILD, SANITIZED, SOURCE, check, say
from machines import Machine, machines_main
from procedures import KEYS, Operator, Procedure
from registrants import commands
from registry_workers import Workers

PREVIOUS_RELEASE = "0.7"
Clients = dict[str, list[str]]
Step = tuple[str, str, Procedure | None]  # The page, the section, and a function unless the section's examples are enough

ROUTINE: list[Step] = [
    ("upgrading", "Steps", procedures.upgrade),
    ("reference/security", "Adding a certificate authority", None),
    ("security", "Renewing TLS certificates", procedures.renew_for_the_first_time),
    ("security", "Renewing TLS certificates", None),
    ("security", "Renewing TLS certificates", procedures.renew_without_authority_key),
    ("security", "Renewing TLS certificates", procedures.use_own_authority),
    ("reference/security", "Replacing the certificate authority", procedures.replace_authority),
    ("security", "Authentication and encryption", procedures.require_new_client_certificate),
    ("security", "Authentication and encryption", procedures.drop_client_certificates),
    ("security", "Users and permissions", None),
    ("security", "Users and permissions", procedures.replace_user_key),
    ("security", "Redis clients without TLS", procedures.allow_plaintext),
    ("security", "Rotating the member key", None),
    ("reference/security", "Rotating the server key", procedures.rotate_server_key),
    ("reference/security", "Copies of replaced secrets", procedures.undo_replacements),
    ("monitoring", "Create a monitoring user", None),
    ("deploying", "systemd", None),
    ("operations", "Adding a member", None),
    ("operations", "Removing a member", None),
    ("operations", "Replacing a machine", procedures.replace_machine),
    ("deploying", "Zones", procedures.set_zones),
    ("operations", "Changing the replication factor", None),
    ("reference/operations", "Repeating commands", procedures.provision_twice),
    ("operations", "Changing settings", procedures.change_settings),
    ("operations", "Locks and registries", None),
    ("operations", "Verifying replicas", procedures.verify),
    ("operations", "Import and export", procedures.dump_and_load),
    ("operations", "Mirroring to a second cluster", procedures.mirror),
    ("operations", "Backup", None),
    ("operations", "Restore", procedures.restore_one_map),
    ("operations", "Recovering from a power failure", procedures.recover_from_power_failure),
    ("storage", "Sync modes", procedures.change_sync_mode),
    ("storage", "Persistence in a cluster", procedures.guard_against_missing_disk),
    ("storage", "Copying a data directory", procedures.adopt_copy),
    ("storage", "Copying a data directory", procedures.join_from_copy),
    ("storage", "When a disk misbehaves", procedures.replace_disk),
    ("operations", "Replacing the first machine", procedures.replace_first_machine),
]

#  These discard data, so the workers may lose their locks and jobs.
DESTRUCTIVE: list[Step] = [
    ("operations", "Restore", procedures.restore),
    ("troubleshooting", "Lost quorum", procedures.force_quorum),
]

#  The functions below follow these sections themselves.
IN_SCENARIOS = {"Before you start", "Setting up three machines", "Restarting", "The data directory",
                "Enabling authentication on a running cluster"}
NOT_PROCEDURES = {"Audit log", "Threat model", "Ports", "Sizing", "What is saved", "Requirements", "Checking disk status",
                  "What monitoring reveals", "Native clients"}
#  These need Kubernetes or an earlier release. See check_kubernetes_life_cycle.py, check_hidden_entries.py and tests/release.
TESTED_ELSEWHERE = {"Containers and Kubernetes", "From 0.7", "From 0.6 or earlier", "Recovering hidden entries"}


def check_coverage() -> None:
    known = {heading for _, heading, _ in ROUTINE + DESTRUCTIVE} | IN_SCENARIOS | NOT_PROCEDURES | TESTED_ELSEWHERE
    for page in "deploying", "security", "operations", "storage", "upgrading":
        missing = set(re.findall(r"(?m)^## (.*)", Path(SOURCE, "doc", page + ".md").read_text("utf-8"))) - known
        check(not missing, f"add these sections of doc/{page}.md to this test: {sorted(missing)}")


def build_previous_release() -> str | None:
    directory = os.path.abspath(os.path.join(BUILD, "release-" + PREVIOUS_RELEASE))
    command = ["sh", os.path.join(SOURCE, "tests", "release", "build.sh"), PREVIOUS_RELEASE, directory]
    status = 77 if SANITIZED else subprocess.call(command, env={**os.environ, "srcdir": SOURCE})
    check(status in (0, 77), "cannot build the previous release")
    say("the cluster starts with " + ("this build" if status else "release " + PREVIOUS_RELEASE))
    return None if status else directory


def restart_and_check(operator: Operator, workers: Workers) -> None:
    """The first check matters too, because a restart could revive work that the procedure has stopped."""
    operator.run("until zgrid safe; do sleep 0.2; done")
    workers.expect_complete()
    operator.restart()
    workers.expect_complete()


def perform(operator: Operator, workers: Workers, steps: list[Step]) -> None:
    for page, heading, procedure in steps:
        say(f"doc/{page}.md: {heading}" + (f" ({procedure.__name__})" if procedure else ""))
        if procedure:
            procedure(operator)
        else:
            operator.follow(page, heading)
        restart_and_check(operator, workers)


def break_users_file(operator: Operator, workers: Workers) -> None:
    for mistake in "s/:registry/:regsitry/", "/^worker /d":
        say("a mistake in the users file: " + mistake)
        operator.run(f"cp {KEYS}/users correct-users\nsed -i '{mistake}' {KEYS}/users")
        operator.reload_keys()
        workers.expect_down()
        operator.run(f"cat correct-users > {KEYS}/users")
        operator.reload_keys()
        restart_and_check(operator, workers)


def operate_cluster(operator: Operator, clients: Clients) -> None:
    operator.install(build_previous_release())
    operator.follow("deploying", "Before you start")
    operator.follow("deploying", "Setting up three machines")
    with contextlib.ExitStack() as stack:
        workers = Workers(stack, clients, operator.create_credentials(), operator.zgrid)
        workers.take_leases()
        perform(operator, workers, ROUTINE)
        break_users_file(operator, workers)
        workers.leases.clear()
        perform(operator, workers, DESTRUCTIVE)
        say("another application flushes all maps")
        procedures.flush(operator)
        restart_and_check(operator, workers)


def grow_standalone_node(operator: Operator, clients: Clients) -> None:
    """A node without persistence or authentication becomes a production cluster."""
    first = operator.members[0]
    for member in operator.members:
        member.run("touch /etc/zgrid/zgrid.conf")
        operator.configure("node.client", f"tcp://{member.address}:3320", [member])
    operator.configure("node.insecure", "true")
    operator.run(f"systemctl start zgridd\nexport ZGRID_SERVER=zgrid://{operator.hosts}")
    with contextlib.ExitStack() as stack:
        workers = Workers(stack, clients, f"zgrid://{first.address}/", operator.zgrid)
        say("doc/storage.md: The data directory")
        operator.configure("storage.path", "/var/lib/zgrid")
        for _ in range(2):
            first.run("systemctl restart zgridd")
            workers.expect_complete()

        say("doc/storage.md: Growing a standalone node into a cluster")
        operator.configure("node.peer", "tcp://*:3330")
        operator.configure("cluster.seeds", ",".join(f"tcp://{member.address}:3330" for member in operator.members))
        operator.configure("cluster.expect", "3")
        first.run("systemctl stop zgridd")
        for member in operator.members:
            member.run("systemctl start --no-block zgridd")
        restart_and_check(operator, workers)

        say("doc/security.md: Enabling authentication on a running cluster")
        operator.run(f"zgrid keys new {KEYS} --members {operator.hosts}\ncopy_keys")
        operator.configure("node.keys", KEYS)
        operator.configure("node.keys_optional", "true")
        restart_and_check(operator, workers)

    #  Credentials change the programs' URL, so this is the only step that needs new processes.
    operator.run("unset ZGRID_SERVER")
    with contextlib.ExitStack() as stack:
        workers = Workers(stack, clients, operator.create_credentials(), operator.zgrid)
        operator.configure("node.keys_optional", None)
        operator.configure("node.insecure", None)
        for _ in range(2):
            restart_and_check(operator, workers)


def play(machines: list[Machine], _: object) -> str:
    check_coverage()
    operator = Operator(machines)
    clients = dict(commands(machines[0].folder))
    for machine in machines:
        machine.install_package()
    operator.follow("security", "")  # The introduction defines copy_keys.
    grow_standalone_node(operator, clients)
    crash(operator.members)
    for member in operator.members:
        member.run("rm -rf /etc/zgrid/* /var/lib/zgrid/* .config workers")
    operate_cluster(operator, clients)
    return "workers in " + ", ".join(clients)


if __name__ == "__main__":
    machines_main("every procedure of the manual", play, network=True, count=4, seconds=1500)
