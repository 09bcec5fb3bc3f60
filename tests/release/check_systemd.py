#!/usr/bin/python3 -B
"""check_systemd: the units under a running systemd: a new installation with a data disk, journal priorities, which failures
cause a restart, the nightly backup, the upgrade from the previous release, and data that a unit with DynamicUser=yes left
in /var/lib/private.

SPDX-License-Identifier: MPL-2.0
"""
import glob
import os
import re
import shutil
import subprocess
import time

from releases import build_previous
from booted import booted, require_systemd
from cluster import BUILD, SOURCE, check, main, say, wait

PERSISTENT = "storage\n    path = /var/lib/zgrid\n"
MOUNT_DISK = "mkdir -p {0} && mount -t tmpfs -o mode=700 disk {0}"
RESTART_SECONDS = 2
#  With such a unit, /var/lib/zgrid is a link to /var/lib/private/zgrid. Release 0.4 and earlier ones stored their data there.
DYNAMIC_USER_UNIT = """[Service]
Type=notify
ExecStart=/opt/bin/zgridd -c /etc/zgrid/zgrid.conf
User=zgrid
DynamicUser=yes
LogsDirectory=zgrid
StateDirectory=zgrid
"""


def install(system, source, built):
    """Installs a release's programs in /opt and its units in /etc, because /usr is read-only."""
    for target, pattern in ("bin", "zgrid"), ("bin", "zgridd"), ("lib", "libzgrid.so.0"):
        os.makedirs(system.path("opt/" + target), exist_ok=True)
        shared = os.path.join(built, ".libs", pattern)
        found = shared if os.path.exists(shared) else os.path.join(built, pattern)
        if os.path.exists(found):  # A static build has no shared library.
            subprocess.run(["install", found, system.path("opt/" + target)], check=True)
    for script in glob.glob(source + "/packaging/*.sh"):
        shutil.copy(script, system.path("opt/bin"))
    for unit in glob.glob(source + "/packaging/*.service.in") + glob.glob(source + "/packaging/*.timer"):
        with open(unit, encoding="utf-8") as file:
            system.write("etc/systemd/system/" + os.path.basename(unit).removesuffix(".in"),
                         re.sub("@bindir@|@pkgdatadir@", "/opt/bin", file.read()))
    system.write("etc/ld.so.conf", "/opt/lib\n")
    system.run("ldconfig -X && systemctl daemon-reload")


def configure(system, text):
    system.write("etc/zgrid/zgrid.conf", text)


def unit_property(system, name):
    return system.run("systemctl show --value -p %s zgridd" % name)


def logged(system, priority):
    return system.run("journalctl --sync && journalctl -t zgridd -o cat PRIORITY=%d" % priority)


def check_data_disk(system):
    configure(system, PERSISTENT)
    system.run(MOUNT_DISK.format("/var/lib/zgrid") + " && mkdir -m 700 /var/lib/zgrid/lost+found")
    system.run("systemctl enable --now zgridd && zgrid put a 1 && systemctl restart zgridd")
    check(system.run("zgrid get a") == "1", "a restart has lost the data")
    check(system.run("stat -c %U:%a /var/lib/zgrid") == "zgrid:700", "other users can read the data")
    check(system.run("ls /var/lib/zgrid") != "lost+found", "the data is not on the disk")
    system.run("systemctl kill -s KILL zgridd")
    wait("a restart after a crash", lambda: unit_property(system, "NRestarts") == "1", 20)
    wait("the data after a crash", lambda: system.attempt("zgrid get a") == (0, "1"), 20)
    system.run("systemctl start zgrid-backup.timer zgrid-backup && ls /var/backups/zgrid/20*")


def check_missing_disk(system):
    """An empty file system hides the data, as if its disk were not mounted."""
    system.run("systemctl stop zgridd && " + MOUNT_DISK.format("/var/lib/zgrid") + " && systemctl start --no-block zgridd")
    wait("the service waits", lambda: "zgrid init" in system.attempt("zgrid --timeout 1s get a 2>&1")[1], 20)
    system.run("systemctl stop zgridd && umount /var/lib/zgrid && systemctl start zgridd")
    check(system.run("zgrid get a") == "1", "the data is not back")


def check_backup_with_package_credentials(system):
    system.run("mkdir /etc/zgrid/standalone && zgrid keys new /etc/zgrid/standalone/keys --key /etc/zgrid/standalone/admin.key")
    configure(system, PERSISTENT + "node\n    keys = /etc/zgrid/standalone/keys\n")
    system.run("rm -r /var/backups/zgrid && systemctl restart zgridd && systemctl start zgrid-backup")
    system.run("ls /var/backups/zgrid/20*")
    configure(system, PERSISTENT)
    system.run("systemctl restart zgridd")


def check_priorities(system):
    configure(system, PERSISTENT + "limits\n    maps = 77\n")
    system.run("systemctl reload zgridd")
    wait("a warning that the setting needs a restart", lambda: "limits.maps" in logged(system, 4), 20)
    check("ready client=" in logged(system, 6) and " info " in logged(system, 6), "routine lines are not at the info priority")
    check(logged(system, 3) == "", "a healthy server has logged errors: " + logged(system, 3))


def check_invalid_configurations(system):
    for text, reason in ("node\n    nmae = a\n", "nmae"), ("node\n    client = tcp://*:3320\n", "not a loopback address"):
        configure(system, text)
        check(system.attempt("systemctl restart zgridd")[0] != 0, "systemctl does not report the failure")
        time.sleep(RESTART_SECONDS + 1)
        check(unit_property(system, "ActiveState") == "failed", "the service keeps restarting: " + reason)
        check(logged(system, 3).count(reason) == 1, "the journal does not have the error exactly once: " + reason)


def check_late_network(system):
    """A member that finds its own address through the seeds must keep trying until the network is up."""
    configure(system, "node\n    insecure = true\n    peer = tcp://*:3330\ncluster\n    seeds = tcp://10.77.1.2:3330\n"
                      "    expect = 1\n")
    check(system.attempt("systemctl restart zgridd")[0] != 0, "the member starts without an address")
    system.run("ip address add 10.77.1.2/32 dev lo")
    wait("the member starts", lambda: unit_property(system, "ActiveState") == "active", 30)
    system.run("systemctl stop zgridd")
    check(unit_property(system, "Result") == "success", "a stop counts as a failure")


def check_purge(system):
    """A purge keeps the data unless the operator agrees, and must not fail because it cannot remove a mount point."""
    shutil.copy(os.path.join(SOURCE, "debian", "zgridd.postrm"), system.path("opt/bin"))
    system.run("sh /opt/bin/zgridd.postrm purge < /dev/null && test -e /var/lib/zgrid/lock -a -e /var/lib/zgrid-state/joined")
    system.run("echo y | env -u DEBIAN_FRONTEND script -qec 'sh /opt/bin/zgridd.postrm purge' /dev/null")
    check(system.run("ls -A /var/lib/zgrid") == "lost+found", "a confirmed purge leaves data on the disk")


def install_previous(system, unit):
    install(system, OLD, OLD)
    if unit:
        system.write("etc/systemd/system/zgridd.service", unit)
        system.run("systemctl daemon-reload")


def check_upgrade(before, unit):
    """`before` is a script that prepares the machine. `unit` replaces the previous release's own unit, unless it is None."""
    with booted() as system:
        system.run(before)
        install_previous(system, unit)
        configure(system, PERSISTENT + "log\n    file = /var/log/zgrid/zgrid.log\n")
        system.run("systemctl start zgridd && zgrid put a 1" + (" && test -L /var/lib/zgrid" if unit else ""))
        install(system, SOURCE, BUILD)
        system.run("systemctl restart zgridd")
        check(system.attempt("zgrid get a") == (0, "1"), "the upgrade has lost the data")
        check(system.run("grep -c 'stop (SIGTERM)' /var/log/zgrid/zgrid.log") == "1", "the upgrade has lost the log")
        #  A reboot would remove a bind mount.
        system.run("zgrid put b 2 && systemctl stop zgridd && { ! mountpoint -q /var/lib/zgrid || umount /var/lib/zgrid; }")
        check(system.run("systemctl start zgridd && zgrid get a && zgrid get b") == "1\n2", "the next start has lost data")
        system.run("systemctl stop zgridd; ! mountpoint -q /var/lib/zgrid || { umount /var/lib/zgrid; rmdir /var/lib/zgrid; }")
        install_previous(system, unit)
        check(system.run("systemctl start zgridd && zgrid get b") == "2", "the downgrade has lost data")


def scenario():
    with booted() as system:
        install(system, SOURCE, BUILD)
        for step in (check_data_disk, check_priorities, check_missing_disk, check_backup_with_package_credentials,
                     check_invalid_configurations, check_late_network, check_purge):
            step(system)
            say(step.__name__)
    check_upgrade("true", None)
    say("upgraded")
    for name, before in (("a dynamic user", "true"),
                         ("the package's user", "systemd-sysusers --inline 'u zgrid -'"),
                         ("a disk at the private directory", MOUNT_DISK.format("/var/lib/private/zgrid")),
                         ("a disk at its parent", MOUNT_DISK.format("/var/lib/private"))):
        check_upgrade(before, DYNAMIC_USER_UNIT)
        say("upgraded with " + name)


require_systemd()
OLD = build_previous()
main("the systemd units", scenario)
