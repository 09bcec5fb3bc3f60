"""booted: an empty system with a running systemd, in a container that borrows this machine's /usr and has a private network.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import shutil
import subprocess
import sys
import tempfile

from cluster import PATIENCE, check, wait

CGROUP_TREES = ("/sys/fs/cgroup", "/sys/fs/cgroup/systemd", "/sys/fs/cgroup/unified")
#  These would change the kernel that the container shares with this machine, or wait for input.
MASKED = ("sysctl", "binfmt", "modules-load", "firstboot", "random-seed", "journal-catalog-update")
BOOT = """
for group in $GROUPS_TO_JOIN; do echo $$ > "$group/cgroup.procs"; done
mount --bind -o ro /usr "$0/usr" && exec systemd-nspawn -q -D "$0" --private-network --register=no --keep-unit --link-journal=no \
    --resolv-conf=off --timezone=off --console=read-only --kill-signal=SIGKILL -b systemd.unit=basic.target
"""


def require_systemd():
    """Skips the test if no container can be started here."""
    if not shutil.which("systemd-nspawn"):
        print("needs systemd-nspawn, from the package systemd-container")
        sys.exit(77)
    if os.geteuid() != 0 or subprocess.run(["unshare", "-mnpf", "true"], check=False).returncode:
        print("needs root and namespaces")
        sys.exit(77)


class System:
    """`root` is its root directory, as this machine sees it."""

    def __init__(self, root):
        self.root, self.init = root, None
        for directory in "usr", "etc/systemd/system", "var/lib", "var/backups", "root":
            os.makedirs(self.path(directory))
        for name in "bin", "sbin", "lib", "lib64":
            os.symlink("usr/" + name, self.path(name))
        for name in MASKED:
            os.symlink("/dev/null", self.path("etc/systemd/system/systemd-%s.service" % name))
        shutil.copy("/etc/os-release", self.path("etc"))
        self.write("etc/machine-id", "%032d\n" % 1)
        self.write("etc/passwd", "root:x:0:0::/root:/bin/sh\n")
        self.write("etc/group", "root:x:0:\n")

    def path(self, name):
        return os.path.join(self.root, name)

    def write(self, name, text):
        os.makedirs(os.path.dirname(self.path(name)), exist_ok=True)
        with open(self.path(name), "w", encoding="utf-8") as file:
            file.write(text)

    def attempt(self, script):
        """Runs a shell script as root, and returns its exit status and output."""
        done = subprocess.run(["nsenter", "-t", str(self.init), "-m", "-u", "-i", "-n", "-p", "sh", "-ec", script], text=True,
                              env={"PATH": "/opt/bin:/usr/bin:/usr/sbin", "HOME": "/root"}, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=60 * PATIENCE, check=False)
        return done.returncode, done.stdout.strip()

    def run(self, script):
        code, output = self.attempt(script)
        check(code == 0, "%s: status %d: %s\n%s" % (script, code, output, code and self.attempt("journalctl -n 30 -o cat")[1]))
        return output


def _find_init(nspawn):
    check(nspawn.poll() is None, "systemd-nspawn has failed")
    with open("/proc/%d/task/%d/children" % (nspawn.pid, nspawn.pid), encoding="ascii") as children:
        for child in children.read().split():
            if os.path.exists("/proc/%s/root/run/systemd/private" % child) and \
                    os.readlink("/proc/%s/ns/pid" % child) != os.readlink("/proc/self/ns/pid"):
                return int(child)
    return None


def _remove_cgroup(group):
    wait("%s is empty" % group,
         lambda: subprocess.run(["find", group, "-depth", "-type", "d", "-delete"], check=False).returncode == 0, 30)


@contextlib.contextmanager
def booted():
    """Yields a running System."""
    with contextlib.ExitStack() as cleanup:
        system = System(os.path.join(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="zgrid-")), "zgrid-test"))
        #  systemd takes over the control group in which it starts, so it gets an empty one.
        groups = ["%s/zgrid-test-%d" % (tree, os.getpid()) for tree in CGROUP_TREES if os.path.exists(tree + "/cgroup.procs")]
        for group in groups:
            os.mkdir(group)
            cleanup.callback(_remove_cgroup, group)
        nspawn = subprocess.Popen(["unshare", "-m", "sh", "-c", BOOT, system.root], stdin=subprocess.DEVNULL,
                                  stdout=subprocess.DEVNULL, env=dict(os.environ, GROUPS_TO_JOIN=" ".join(groups)))
        cleanup.callback(nspawn.wait)
        cleanup.callback(nspawn.terminate)
        system.init = wait("systemd starts", lambda: _find_init(nspawn), 30)
        system.run("systemctl start basic.target")
        yield system
