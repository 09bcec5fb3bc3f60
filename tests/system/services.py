#!/usr/bin/python3 -B
"""services: stands in for systemctl and journalctl on the machines of check_operations: does what the unit's file says, and
waits until the service tells that it is ready. Run under one of these names; SERVICES is the machine's folder, and
has the unit.

SPDX-License-Identifier: MPL-2.0
"""
import glob
import os
import re
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import time

FOLDER = os.environ.get("SERVICES", ".")
LOG, PID = (os.path.join(FOLDER, name) for name in ("journal", "pid"))


def unit(name):
    """The commands of that name, with the programs that are found here."""
    with open(os.path.join(FOLDER, "zgridd.service"), encoding="utf-8") as file:
        for line in file:
            found = re.match(name + "=(.*)", line)
            if found:
                program, *words = shlex.split(found[1])
                yield [shutil.which(os.path.basename(program))] + words


def unit_environment():
    """The unit's variables. The previous release, which a test links into the machine's bin, has a unit without any."""
    if os.path.islink(os.path.join(FOLDER, "bin", "zgridd")):
        return {}
    with open(os.path.join(FOLDER, "zgridd.service"), encoding="utf-8") as file:
        return dict(re.findall(r"^Environment=(\w+)=(.*)", file.read(), re.M))


def run_oneshot(path, home, overrides=(), replace=lambda text: text, drop_ins=()):
    """Runs the commands of a unit in the environment that systemd gives a system service, which has no HOME."""
    text = ""
    for part in path, *drop_ins:
        with open(part, encoding="utf-8") as file:
            text += replace(file.read()).replace("\\\n", " ")
    text = re.sub(r"%h|%%|\$\$", lambda found: home if found[0] == "%h" else found[0][0], text)
    variables = dict(word.split("=", 1) for line in re.findall(r"^Environment=(.*)", text, re.M) for word in shlex.split(line))
    for name in re.findall(r"^EnvironmentFile=(.*)", text, re.M):
        with open(name, encoding="utf-8") as file:
            variables.update(line.split("=", 1) for line in file.read().splitlines())
    for line in re.findall(r"^ExecStart\w*=(.*)", text, re.M):
        subprocess.run(shlex.split(line), env={"PATH": os.environ["PATH"], **variables, **dict(overrides)},
                       timeout=120, check=True)


def backup(verb, name):
    """Enabling the timer has no immediate effect."""
    if (verb, name) == ("start", "zgrid-backup"):
        run_oneshot(os.path.join(FOLDER, "zgrid-backup.service"), os.environ["HOME"],
                    replace=lambda text: re.sub(r"exec \S+/zgrid ", "exec zgrid ", text),
                    drop_ins=sorted(glob.glob("/etc/systemd/system/zgrid-backup.service.d/*.conf")))


def running():
    """The process, or None."""
    try:
        with open(PID, encoding="ascii") as file:
            pid = int(file.read())
        with open("/proc/%d/stat" % pid, encoding="ascii", errors="replace") as stat:
            return pid if stat.read().rpartition(")")[2].split()[0] not in "ZX" else None
    except OSError:
        return None


def start():
    if running():
        return
    path = os.path.join(FOLDER, "notify")
    if os.path.exists(path):
        os.remove(path)
    with open(LOG, "a", encoding="utf-8") as log, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as told:
        told.bind(path)
        process = subprocess.Popen(next(unit("ExecStart")), stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                   start_new_session=True, env=dict(os.environ, **unit_environment(), NOTIFY_SOCKET=path))
        with open(PID, "w", encoding="ascii") as file:
            file.write(str(process.pid))
        told.settimeout(0.1)
        while process.poll() is None:
            try:
                if b"READY=1" in told.recv(4096):
                    return
            except socket.timeout:
                pass
    sys.exit("zgridd.service: failed")


def stop():
    pid = running()
    if pid:
        os.kill(pid, signal.SIGTERM)
    while running():
        time.sleep(0.02)


def reload():
    for words in unit("ExecReload"):
        subprocess.run([word.replace("$MAINPID", str(running())) for word in words], check=True)


def status():
    if not running():
        print("inactive (dead)")
        sys.exit(3)
    print("active (running)")


def main():
    if os.path.basename(sys.argv[0]) == "journalctl":
        with open(LOG, encoding="utf-8") as log:
            sys.stdout.writelines(log.readlines()[-20:])
        return
    words = [word for word in sys.argv[1:] if word != "--no-block"]
    if len(words) < len(sys.argv) - 1:
        subprocess.Popen([sys.argv[0], *words], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                         stderr=subprocess.DEVNULL, start_new_session=True)
        return
    if words == ["daemon-reload"]:  # Units are read whenever they start
        return
    if "--now" in words:
        words = ["stop" if "disable" in words else "start", words[-1]]
    verb, name = words
    if name in ("zgrid-backup", "zgrid-backup.timer"):
        backup(verb, name)
        return
    if name != "zgridd":
        sys.exit("no unit " + name)
    if verb in ("stop", "restart"):
        stop()
    if verb in ("start", "restart"):
        start()
    elif verb != "stop" and verb != "enable":
        {"reload": reload, "status": status}[verb]()


if __name__ == "__main__":
    main()
