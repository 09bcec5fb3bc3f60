"""machines: three machines that are namespaces of this one: each has its own /etc, /var/lib, name and services
(services.py). They reach each other at 127.0.0.1, 127.0.0.2 and 127.0.0.3, or each has a separate network
(net.py), and no other test is in their way.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile

import net
from cluster import BUILD, PATIENCE, SOURCE, Failed, check, main
from guides import Shell


class Machine:
    def __init__(self, folder, number, network=None):
        self.name, self.address, self.where = "n%d" % number, "127.0.0.%d" % number, []
        if network:
            self.address, self.where = network.add(self.name)
        self.folder = os.path.join(folder, self.name)
        programs = os.path.join(self.folder, "bin")
        os.makedirs(programs)
        for name in ("systemctl", "journalctl"):
            os.symlink(os.path.abspath(os.path.join(SOURCE, "tests", "system", "services.py")),
                       os.path.join(programs, name))
        for name in ("zgridd.service", "zgrid-backup.service"):
            shutil.copy(os.path.join(BUILD, "packaging", name), self.folder)
        os.makedirs(os.path.join(self.folder, "lib", "zgrid"))  # The unit's StateDirectory
        self.holder = subprocess.Popen(["unshare", "-m", "-u", "sh", "-c", 'cp -a /etc "$0" && mount --bind "$0/etc" /etc && '
                                        'mount --bind "$0/lib" /var/lib && mount -t tmpfs backups /var/backups && '
                                        'hostname "$1" && echo ready && exec cat', self.folder, self.name],
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        check(self.holder.stdout.readline() == b"ready\n", "no namespace for a machine")
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith(("ZGRID_", "XDG_"))}
        self.environment.update(HOME=self.folder, SERVICES=self.folder,
                                PATH="%s:%s:%s:/usr/sbin:/sbin" % (programs, os.path.abspath(BUILD), os.environ["PATH"]))
        self.shell = Shell(self.inside(), self.environment, self.folder)  # For the examples in the guides
        if network:
            self.install_ssh(os.path.join(folder, "hosts"))

    def install_ssh(self, hosts):
        """Gives the machine a program named ssh, and makes it reachable through the ssh of the other machines."""
        os.makedirs(hosts, exist_ok=True)
        variables = ["%s=%s" % (name, self.environment[name]) for name in ("HOME", "SERVICES", "PATH")]
        programs = {os.path.join(hosts, self.address): 'exec %s sh -c "$1"' % shlex.join(["env", *variables, *self.inside()]),
                    os.path.join(self.folder, "bin", "ssh"): 'host=$1; shift; exec "%s/$host" "$*"' % hosts}
        for path, text in programs.items():
            with open(path, "w", encoding="utf-8") as file:
                file.write("#!/bin/sh\n%s\n" % text)
            os.chmod(path, 0o755)

    def install_package(self):
        """Creates the user, the directory and the documents that the Debian package would."""
        self.run("getent passwd zgrid > /dev/null || useradd --system --no-create-home --shell /usr/sbin/nologin zgrid\n"
                 "rm -rf /etc/zgrid && mkdir -p /etc/zgrid doc/zgridd\n"
                 "cp -r %s doc/zgridd/\nmount --bind doc /usr/share/doc\n"
                 % shlex.quote(os.path.abspath(os.path.join(SOURCE, "packaging", "prometheus"))))

    def inside(self):
        """The words before a command that shall run there."""
        return [*self.where, "nsenter", "-t", str(self.holder.pid), "-m", "-u"]

    def run(self, text, code=0):
        """Runs a block, and returns its output."""
        done = subprocess.run([*self.inside(), "bash", "-e", "-o", "pipefail", "-c", 'cd "$HOME"\n' + text],
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              env=self.environment, timeout=90 * PATIENCE)
        if done.returncode != code:
            raise Failed("%s: exit code %d, and it said:\n%s\n%s" % (self.name, done.returncode, done.stdout, text))
        return done.stdout

    def pid(self):
        with open(os.path.join(self.folder, "pid"), encoding="ascii") as file:
            return int(file.read())

    def end(self):
        try:
            os.kill(self.pid(), signal.SIGKILL)
        except OSError:
            pass
        self.shell.close()
        self.holder.stdin.close()
        self.holder.wait()
        self.holder.stdout.close()


def play_block(machines, block):
    """Runs an example from a guide on the machine that its mark names, or else on the first one."""
    machine, = [one for one in machines if one.name == block.marks.get("on", "n1")]
    machine.shell.play(block)


def machines_main(name, scenario, network=False, count=3, seconds=240):
    """Runs a scenario on the machines; network: each has an address of its own, and the scenario is given the net."""
    net.enter()
    if os.environ.get("CUTS") != "namespaces" or os.geteuid() != 0:
        print("machines need namespaces, and root")
        sys.exit(77)

    def play():
        machines = []
        with contextlib.ExitStack() as ends:
            own = ends.enter_context(net.make()) if network else None
            folder = ends.enter_context(tempfile.TemporaryDirectory(prefix="zgrid-machines-"))
            try:
                for number in range(1, count + 1):
                    machines.append(Machine(folder, number, own))
                return scenario(machines, own) if network else scenario(machines)
            finally:
                for machine in machines:
                    machine.end()
    main(name, play, seconds)
