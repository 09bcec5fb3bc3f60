#!/usr/bin/python3 -B
"""check_certificate_authority: clients keep their copy of tls.crt across renewals, and the authority's key stays with the admin.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import json
import os
import shutil
import ssl
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from check_tls import HOST, Node, is_admitted, issue, put, run
from cluster import BUILD, check, main, say
from registrants import Registrants, commands

ZGRID = os.path.abspath(os.path.join(BUILD, "zgrid"))
AUTHORITY_KEYS = "ca-key-*.pem"
Clients = dict[str, list[str]]


class Workspace:
    """An empty working directory, with a home directory below it."""

    def __init__(self, scratch: str) -> None:
        self.path = Path(tempfile.mkdtemp(dir=scratch))

    def zgrid(self, line: str, code: int = 0, **variables: str) -> "subprocess.CompletedProcess[str]":
        environment = {**os.environ, "HOME": str(self.path / "home"), "XDG_CONFIG_HOME": "", "ZGRID_KEY": "", **variables}
        done = subprocess.run([ZGRID, *line.split()], cwd=self.path, env=environment, capture_output=True, text=True, check=False)
        check(done.returncode == code, done)
        return done

    def rejects(self, line: str, reason: str) -> None:
        before = self.contents()
        message = self.zgrid(line, 5).stderr
        check(reason in message and self.contents() == before, f"{line}: {message}")

    def contents(self) -> dict[Path, bytes]:
        return {path: path.read_bytes() for path in self.path.rglob("*") if path.is_file()}

    def verifies(self, trusted: str, certificate: str) -> bool:
        command = f"openssl verify -x509_strict -purpose sslserver -verify_hostname a.example -CAfile {trusted} {certificate}"
        return subprocess.run(command.split(), cwd=self.path, capture_output=True, check=False).returncode == 0


def check_key_location(scratch: str) -> None:
    default = "home/.config/zgrid"
    for options, directory in (("", default), ("--key admin.key", "."), ("--key keys-admin/a.key", "keys-admin"),
                               ("--key keys/a.key", default), ("--key link/a.key", default)):
        work = Workspace(scratch)
        (work.path / "keys-admin").mkdir()
        (work.path / "keys/inner").mkdir(parents=True)
        (work.path / "link").symlink_to("keys/inner")
        reported = json.loads(work.zgrid("--json keys new keys " + options).stdout)["ca_key"]
        key, = work.path.rglob(AUTHORITY_KEYS)
        check(key == work.path / reported and key.parent == work.path / directory, f"{options}: the key is {key}")
        check(key.stat().st_mode & 0o777 == 0o600, "others can read the authority's key")

    work = Workspace(scratch)
    work.rejects("keys new .", "must not be copied to the members")  # This key directory contains the home directory
    work.zgrid("keys tls . --members a.example")
    work.rejects("keys ca .", "must not be copied to the members")
    check(not list(work.path.rglob(AUTHORITY_KEYS)), "the authority's key is in the key directory")


def check_key_search(scratch: str) -> None:
    work = Workspace(scratch)
    for directory in "site", "vault", "home/.config/zgrid":
        (work.path / directory).mkdir(parents=True)
    work.zgrid("keys new site/keys --members a.example --key vault/admin.key")
    key, = work.path.rglob(AUTHORITY_KEYS)
    work.zgrid("keys new site/other --key vault/other.key")
    shutil.copy(work.path / "site/keys/tls.crt", work.path / "first.crt")

    def renews(options: str = "", **variables: str) -> bool:
        warnings = work.zgrid("keys tls site/keys " + options, 0, **variables).stderr
        is_trusted = work.verifies("first.crt", "site/keys/tls.crt")
        check(is_trusted != ("self-signed" in warnings), warnings)
        check(work.verifies("site/keys/tls.crt", "site/keys/tls.crt"), "a new copy of tls.crt does not work")
        return is_trusted

    work.rejects("keys tls site/keys", key.name)
    check(not renews("--self-signed"), "a certificate was signed without the key")
    work.rejects("keys ca site/keys", "--replace")
    work.rejects("keys tls site/keys --members a.example --key valut/admin.key", "No such file")
    check(renews("--key vault/admin.key") and renews(ZGRID_KEY="vault/admin.key"), "the key is not found beside the admin's")
    work.zgrid("--key vault/admin.key context add production")
    for directory in "vault", "site", "home/.config/zgrid", ".":
        key = key.rename(work.path / directory / key.name)
        check(renews(), f"the key is not found in {directory}")

    key = key.rename(work.path / "site/keys" / key.name)
    shutil.copy(work.path / "vault/admin.key", key.parent)
    work.rejects("keys tls site/keys --key site/keys/admin.key", "copied to the members")
    key = key.rename(work.path / key.name)

    text = key.read_bytes()
    key.write_bytes(b"\xef\xbb\xbf" + text.replace(b"\n", b"\r\n"))
    check(renews(), "a key that was saved on Windows is not used")
    for damaged in b"", text[:100], (work.path / "site/keys/tls.key").read_bytes():
        key.write_bytes(damaged)
        work.rejects("keys tls site/keys", "restore the file")
    key.write_bytes(text)
    key.chmod(0o644)
    work.rejects("keys tls site/keys", "other users can access it")


def check_unusable_certificates(scratch: str) -> None:
    work = Workspace(scratch)
    work.zgrid("keys new keys --key admin.key")
    certificate = work.path / "keys/tls.crt"
    certificate.write_bytes(certificate.read_bytes()[:-100])
    work.rejects("keys ca keys --replace", "damaged")
    certificate.unlink()
    work.rejects("keys ca keys", "zgrid keys tls")
    work.rejects("keys tls keys", "--members")
    work.rejects("keys tls keys --members a.example", "it is missing")
    certificate.touch()
    work.rejects("keys tls keys --members a.example", "it is missing")


@contextlib.contextmanager
def running_node(work: Workspace) -> Iterator[Node]:
    node = Node(str(work.path))
    try:
        yield node
    finally:
        node.process.terminate()
        node.process.communicate()


def keep_copy(node: Node, name: str) -> str:
    return str(shutil.copy(node.file("tls.crt"), os.path.join(node.folder, name)))


def is_trusted_by(node: Node, trusted: str) -> bool:
    context = ssl.create_default_context(cafile=trusted)
    context.verify_flags |= ssl.VERIFY_X509_STRICT
    try:
        node.connect(node.ports[0], context).close()
    except ssl.SSLCertVerificationError:
        return False
    return True


def check_clients(node: Node, clients: Clients, trusted: str, situation: str) -> None:
    check(is_trusted_by(node, trusted), situation + ": strict verification fails")
    if shutil.which("curl"):
        run("curl", "-sS", "--fail", "--noproxy", "*", "--cacert", trusted, f"https://{HOST}:{node.http}/healthz")
    if shutil.which("redis-cli"):
        reply = run("redis-cli", "-p", str(node.ports[0]), "--tls", "--cacert", trusted, "--user", "app", "PING",
                    env={"REDISCLI_AUTH": node.secret})
        check(reply == "PONG\n", reply)
    with contextlib.ExitStack() as stack:
        programs = Registrants()
        programs.start(stack, clients, f"zgrids://app:{node.secret}@{HOST}:{node.ports[0]}/?ca={trusted}")
        programs.open("default")
        programs.expect(situation, is_up=True, is_stale=False)


def check_renewal(work: Workspace, node: Node, clients: Clients) -> None:
    first = keep_copy(node, "first.crt")
    check("clients" not in work.zgrid("keys tls keys --members a.example").stderr, "an ordinary renewal warns")
    node.reload()
    check_clients(node, clients, first, "the first copy accepts a renewed certificate")

    work.zgrid("keys ca keys --replace")
    both = keep_copy(node, "both.crt")
    node.reload()
    check(is_trusted_by(node, first) and is_trusted_by(node, both), "a second authority locks out clients")
    work.zgrid("keys tls keys")
    node.reload()
    check(is_trusted_by(node, both) and not is_trusted_by(node, first), "the old authority still signs")
    check(not work.verifies("keys/tls.crt", both), "the old authority is still trusted")


def check_migration(work: Workspace, node: Node, clients: Clients) -> None:
    for name in "tls.crt", "tls.key":
        os.remove(node.file(name))
    check("zgrid keys ca" in work.zgrid("keys tls keys --members a.example").stderr, "no warning without an authority")
    self_signed = keep_copy(node, "self-signed.crt")
    put(node, "tls.crt", Path(self_signed).read_text("ascii").rstrip())
    work.zgrid("keys ca keys --key admin.key")
    migrated = keep_copy(node, "migrated.crt")
    node.reload()
    check_clients(node, clients, self_signed, "a self-signed copy still works after keys ca")
    check(is_trusted_by(node, migrated), "the new copy does not work before the renewal")
    check("clients whose copy lacks" in work.zgrid("keys tls keys").stderr, "the first renewal does not warn")
    node.reload()
    check_clients(node, clients, migrated, "the copy from keys ca accepts a renewed certificate")


def check_client_certificates(work: Workspace, node: Node) -> None:
    """Our authority admits no client, while an operator's own authority can serve both sides."""
    marker = "-----BEGIN CERTIFICATE-----"
    bundle = Path(node.file("tls.crt")).read_text("ascii")
    (work.path / "ours.crt").write_text(marker + bundle.split(marker)[-1], "ascii")
    shutil.copy(work.path / json.loads(work.zgrid("--json keys ca keys").stdout)["ca_key"], work.path / "ours.key")
    issue(node, "stranger", "ours")
    company = issue(node, "company", authority=True)
    issue(node, "employee", "company")
    put(node, "tls-clients.crt", bundle + company)
    node.reload()
    for port in *node.ports, node.http:
        admitted = [name for name in ("employee", "stranger", "ours", "keys/tls") if is_admitted(node, port, name)]
        check(admitted == ["employee"], f"these client certificates are accepted: {admitted}")

    warning = "warning all TLS clients will be rejected"
    check(not node.logged(warning), "a usable tls-clients.crt causes a warning")
    put(node, "tls-clients.crt", bundle)
    node.reload()
    node.wait_for_line(warning, "tls-clients.crt", "or remove the file")

    put(node, "tls.crt", issue(node, "server", "company") + company)
    put(node, "tls.key", (work.path / "server.key").read_text("ascii"))
    shutil.copy(node.file("tls.crt"), node.file("tls-clients.crt"))
    node.reload()
    check(is_admitted(node, node.ports[0], "employee"), "the operator's authority cannot serve both sides")
    check("another certificate authority" in work.zgrid("keys ca keys", 5).stderr, "the operator's authority is replaced")


def scenario() -> None:
    if not shutil.which("openssl"):
        print("openssl is not installed")
        sys.exit(77)
    with tempfile.TemporaryDirectory(prefix="zgrid-authority-") as scratch:
        work = Workspace(scratch)
        with running_node(work) as node:
            clients = dict(commands(scratch))
            say("clients: " + ", ".join(clients))
            check_renewal(work, node, clients)
            check_migration(work, node, clients)
            check_client_certificates(work, node)
        check_key_location(scratch)
        check_key_search(scratch)
        check_unusable_certificates(scratch)


if __name__ == "__main__":
    main("the certificate authority", scenario)
