"""procedures: an operator who follows the manual on four machines, of which the last is a spare. Sections with examples run
as they are written. The functions here add the steps that the manual gives only in prose.

SPDX-License-Identifier: MPL-2.0
"""
import re
from collections.abc import Callable, Sequence
from pathlib import Path

from check_operations import crash, prepare
from cluster import check, wait
from guides import read_blocks
from machines import Machine, play_block

KEYS = "/etc/zgrid/keys"
PERMISSIONS = "read,write:registry read,write,lock:work"
NEW_CERTIFICATE = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 365"


class Operator:
    """Works on the first machine. The programs read their credentials from its directory `workers`."""

    def __init__(self, machines: list[Machine]) -> None:
        self.machines, self.members, self.spare = machines, machines[:3], machines[3]
        self.hosts = ",".join(member.address for member in self.members)
        self.home = Path(machines[0].folder)

    def run(self, commands: str) -> str:
        return str(self.machines[0].shell.run(commands))

    def zgrid(self, arguments: str) -> str:
        return self.run("zgrid --timeout 45s " + arguments)

    def follow(self, page: str, heading: str, part: slice = slice(None)) -> None:
        """Runs the examples of a section."""
        blocks = [block for block in read_blocks(f"doc/{page}.md") if block.heading == heading][part]
        check(blocks, f"doc/{page}.md has no such example under '{heading}'")
        for block in blocks:
            play_block(self.machines, block)

    def configure(self, setting: str, value: str | None, members: Sequence[Machine] = ()) -> None:
        """Sets or removes a setting in the configuration file of these members, or of all."""
        section, name = setting.split(".")
        for member in members or self.members:
            path = Path(member.folder, "etc/zgrid/zgrid.conf")
            text = path.read_text("utf-8")
            if section not in text.splitlines():
                text += section + "\n"
            text = re.sub(rf"(?m)^({section}\n(?: .*\n)*?)    {name} = .*\n", r"\1", text)
            path.write_text(re.sub(rf"(?m)^{section}$", f"{section}\n    {name} = {value}", text) if value else text, "utf-8")

    def restart(self) -> None:
        self.follow("operations", "Restarting")

    def reload_keys(self) -> None:
        self.run("copy_keys\nzgrid reload")

    def give_to_workers(self, source: str, name: str) -> None:
        self.run(f"cp {source} workers/next && mv workers/next workers/{name}")

    def issue_client_certificate(self) -> None:
        self.run(f"{NEW_CERTIFICATE} -subj /CN=worker -keyout client.pem -out client.crt\ncat client.crt >> client.pem")
        self.give_to_workers("client.pem", "client.pem")

    def create_credentials(self) -> str:
        """Adds the workers' user, and returns their URL."""
        self.run("mkdir -p workers")
        self.run(f"zgrid keys user worker {PERMISSIONS} --dir {KEYS} --key workers/worker.key")
        self.give_to_workers(KEYS + "/tls.crt", "tls.crt")
        self.issue_client_certificate()
        self.reload_keys()
        files = self.home / "workers"
        return f"zgrids://{self.hosts}/?key={files}/worker.key&ca={files}/tls.crt&cert={files}/client.pem"

    def install(self, release: str | None) -> None:
        """Installs the programs in that directory, or else those of this build."""
        for machine in self.machines:
            machine.run(f"ln -sf {release}/zgrid {release}/zgridd bin/" if release else "rm -f bin/zgrid bin/zgridd")
            machine.shell.run("hash -r")


Procedure = Callable[[Operator], None]


def upgrade(operator: Operator) -> None:
    operator.install(None)
    operator.restart()
    operator.follow("upgrading", "Steps")


def renew_for_the_first_time(operator: Operator) -> None:
    operator.give_to_workers(KEYS + "/tls.crt", "tls.crt")
    operator.follow("security", "Renewing TLS certificates")


def renew_without_authority_key(operator: Operator) -> None:
    operator.run(f"mkdir vault\nmv .config/zgrid/ca-key-* vault/\nzgrid keys tls {KEYS} --self-signed\n"
                 f"cat {KEYS}/tls.crt >> workers/tls.crt")
    operator.reload_keys()


def use_own_authority(operator: Operator) -> None:
    names = ",".join("IP:" + member.address for member in operator.members)
    operator.run(f"{NEW_CERTIFICATE} -subj /CN=company -addext keyUsage=keyCertSign -keyout company.key -out company.crt\n"
                 f"{NEW_CERTIFICATE} -subj /CN=db -CA company.crt -CAkey company.key -addext subjectAltName={names} "
                 "-addext basicConstraints=CA:FALSE -keyout db.key -out db.crt\n"
                 f"cat db.key > {KEYS}/tls.key\ncat db.crt company.crt > {KEYS}/tls.crt\ncat company.crt >> workers/tls.crt")
    operator.reload_keys()


def replace_authority(operator: Operator) -> None:
    operator.follow("reference/security", "Replacing the certificate authority", slice(1))
    operator.give_to_workers(KEYS + "/tls.crt", "tls.crt")
    operator.follow("reference/security", "Replacing the certificate authority", slice(1, None))


def require_new_client_certificate(operator: Operator) -> None:
    operator.issue_client_certificate()
    operator.run(f"cp client.crt {KEYS}/tls-clients.crt")
    operator.reload_keys()


def drop_client_certificates(operator: Operator) -> None:
    for member in operator.members:
        member.run(f"rm {KEYS}/tls-clients.crt")
    operator.zgrid("reload")


def replace_user_key(operator: Operator) -> None:
    operator.run(f"sed -i '/^worker /d' {KEYS}/users\nzgrid keys user worker {PERMISSIONS} --dir {KEYS}")
    operator.give_to_workers("worker.key", "worker.key")
    operator.reload_keys()


def allow_plaintext(operator: Operator) -> None:
    operator.run(f"echo sesame | zgrid keys user default admin --password --dir {KEYS}\ncopy_keys")
    operator.configure("gateway.plaintext", "true")


def rotate_server_key(operator: Operator) -> None:
    operator.follow("reference/security", "Rotating the server key", slice(2))
    operator.run(f"zgrid keys server update workers/worker.key --dir {KEYS}")
    operator.follow("reference/security", "Rotating the server key", slice(2, None))


def undo_replacements(operator: Operator) -> None:
    operator.run(f"rm -f {KEYS}/*.old.*\nzgrid keys tls {KEYS}\nzgrid keys rotate {KEYS}")
    operator.reload_keys()
    operator.run(f'for copy in {KEYS}/*.old.1; do mv "$copy" "${{copy%.old.1}}"; done')
    operator.reload_keys()


def set_zones(operator: Operator) -> None:
    operator.configure("cluster.detection", "2000")
    for member in operator.members:
        operator.configure("node.zone", "zone-" + member.name, [member])


def replace_machine(operator: Operator) -> None:
    prepare(operator.machines, "Replacing a machine")
    operator.follow("operations", "Replacing a machine")


def replace_first_machine(operator: Operator) -> None:
    prepare(operator.machines, "Replacing the first machine")
    operator.follow("operations", "Replacing the first machine")


def provision_twice(operator: Operator) -> None:
    operator.run(f"zgrid map create registry\nzgrid set replicas 3\nzgrid rebalance\nzgrid keys ca {KEYS}\n" * 2)


def change_settings(operator: Operator) -> None:
    for setting, value in ("memory.limit", "256MiB"), ("memory.policy", "lru"), ("limits.value_max", "1MiB"):
        operator.configure(setting, value)
    operator.follow("operations", "Changing settings")


def verify(operator: Operator) -> None:
    operator.zgrid("verify")


def dump_and_load(operator: Operator) -> None:
    operator.zgrid("--map registry dump > registry.jsonl")
    operator.zgrid("--map registry load registry.jsonl")


def mirror(operator: Operator) -> None:
    target = operator.spare.address
    operator.spare.run(f"printf 'node\\n    keys = {KEYS}\\n    client = tcp://{target}:3320\\n' > /etc/zgrid/zgrid.conf\n"
                       "systemctl start zgridd")
    operator.zgrid(f"mirror zgrid://{target}/?key=$HOME/.config/zgrid/default.key registry --finish")
    operator.spare.run("systemctl stop zgridd")


def restore_one_map(operator: Operator) -> None:
    operator.zgrid("restore backup-1 --map registry --merge")
    operator.zgrid("--map registry destroy --yes")
    operator.zgrid("restore backup-1 --map registry")


def restore(operator: Operator) -> None:
    operator.configure("cluster.create", None)
    operator.configure("cluster.await_restore", "true")
    operator.follow("operations", "Restore")
    operator.configure("cluster.await_restore", None)


def recover_from_power_failure(operator: Operator) -> None:
    prepare(operator.machines, "Recovering from a power failure")
    operator.follow("operations", "Recovering from a power failure")


def change_sync_mode(operator: Operator) -> None:
    operator.configure("storage.sync", "second", operator.members[1:2])


def guard_against_missing_disk(operator: Operator) -> None:
    operator.configure("cluster.create", "false")


def start_from_copy(operator: Operator, setting: str) -> None:
    member = operator.members[2]
    member.run("systemctl stop zgridd\ncp -a /var/lib/zgrid /var/lib/copy\nrm -r /var/lib/zgrid\nmv /var/lib/copy /var/lib/zgrid")
    operator.configure(setting, "true", [member])
    member.run("systemctl start zgridd")
    operator.configure(setting, None, [member])


def adopt_copy(operator: Operator) -> None:
    start_from_copy(operator, "storage.adopt")


def join_from_copy(operator: Operator) -> None:
    start_from_copy(operator, "storage.new_folder")


def replace_disk(operator: Operator) -> None:
    member = operator.members[1]
    member.run("mv /var/lib/zgrid /var/lib/failed")
    wait("the member exits", lambda: "dead" in member.run("systemctl status zgridd || true"), 60)
    member.run("mkdir /var/lib/zgrid\nsystemctl start zgridd")


def force_quorum(operator: Operator) -> None:
    survivor, *lost = operator.members
    crash(lost)
    tool = f"zgrid -s tcp://{survivor.address}:3320 --key .config/zgrid/default.key"
    operator.run(f"until {tool} recover --force-quorum --accept-data-loss; do sleep 0.5; done\n"
                 f"until {tool} recover --all --accept-data-loss; do sleep 0.5; done")
    for member in lost:
        member.run("rm -r /var/lib/zgrid/*\nsystemctl start zgridd")


def flush(operator: Operator) -> None:
    reply = operator.run(f"REDISCLI_AUTH=sesame redis-cli -h {operator.members[1].address} -p 3320 FLUSHALL")
    check(reply == "OK\n", reply)
