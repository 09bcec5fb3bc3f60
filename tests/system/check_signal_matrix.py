#!/usr/bin/python3 -B
"""check_signal_matrix: a signal reaches the program exactly once, as doc/supervising.md promises. Each signal goes to
`zgrid lock`, `elect` and `keep`, and for comparison to flock, tini and timeout: directly, through the process group, a
systemd unit and a terminal, and as process 1.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import pathlib
import shlex
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

from booted import System, booted, require_systemd
from cluster import BUILD, PATIENCE, SOURCE, check, main, say, wait

WRAPPERS = {"zgrid": ["zgrid lock {} --", "zgrid elect {} --", "zgrid keep {} here --"],
            "flock": ["flock /root/{}.lock"], "tini": ["tini -s --"], "timeout": ["timeout 300"]}
#  How often one signal reaches the program. A range means that it is sent several times, and the kernel may merge the copies.
EXPECTED = """\
| Sent to | Signals | `zgrid` | `flock` | `tini` | `timeout` |
|---|---|---|---|---|---|
| The wrapper | TERM, INT, QUIT, HUP | 1 | 0 | 1 | 1 to 2 |
| The wrapper | USR1, USR2 | 1 | 0 | 1 | 0 |
| Its process group | TERM, INT, QUIT, HUP | 1 | 1 | 1 | 1 to 3 |
| Its process group | USR1, USR2 | 1 | 1 | 1 | 1 |
| Its systemd unit | TERM, INT, QUIT, HUP | 1 | 1 | 1 to 2 | 1 to 3 |
| Its systemd unit | USR1, USR2 | 1 | 1 | 1 to 2 | 1 |
| Its terminal | INT, QUIT | 1 | 1 | 1 | 1 to 3 |
| Its terminal | HUP | 1 | 1 | 1 | 1 to 2 |
| Process 1 | TERM, INT, QUIT, HUP | 1 | 0 | 1 | 1 to 2 |
| Process 1 | USR1, USR2 | 1 | 0 | 1 | 0 |
"""
Sender = Callable[[signal.Signals], object]


def install(system: System) -> None:
    for target, name in ("bin", "zgrid"), ("bin", "zgridd"), ("lib", "libzgrid.so.0"):
        os.makedirs(system.path("opt/" + target), exist_ok=True)
        for found in filter(os.path.exists, (os.path.join(BUILD, name), os.path.join(BUILD, ".libs", name))):
            shutil.copy(found, system.path("opt/" + target))
    shutil.copy(os.path.join(SOURCE, "tests/system/signal_counter.py"), system.path("opt"))
    system.write("etc/ld.so.conf", "/opt/lib\n")
    system.run("ldconfig -X && systemd-run -p Type=notify zgridd --in-memory")


@contextlib.contextmanager
def in_unit(system: System, name: str, line: str) -> Iterator[Sender]:
    #  Without ExitType, systemd would send another SIGTERM once a wrapper has died.
    system.run("systemd-run -p ExitType=cgroup --unit %s %s" % (name, line))
    yield lambda number: system.run("systemctl %s %s" % (
        "stop --no-block" if number == signal.SIGTERM else "kill -s " + number.name, name))


@contextlib.contextmanager
def in_session(system: System, target: str, line: str) -> Iterator[Sender]:
    """Runs the wrapper with the container's files and network, in a new PID namespace, which ends all of its processes."""
    master, slave = os.openpty()
    words = ["setsid", *(["--ctty"] if target == "Its terminal" else []), *shlex.split(line)]
    if target != "Process 1":
        words = ["sh", "-c", '"$@"; exec sleep 300', "sh", *words]
    with open(master, "wb", buffering=0) as keyboard, subprocess.Popen(
            ["nsenter", "-t", str(system.init), "-m", "-n", "unshare", "--pid", "--mount-proc", "--kill-child", *words],
            stdin=slave, stdout=slave, stderr=slave, env={"PATH": "/opt/bin:/usr/bin"}) as outer:
        os.close(slave)

        def send(number: signal.Signals) -> None:
            pid = outer.pid
            for _ in range(1 if target == "Process 1" else 2):
                pid = int(pathlib.Path("/proc/%d/task/%d/children" % (pid, pid)).read_text(encoding="ascii"))
            if target != "Its terminal":
                os.kill(-pid if target == "Its process group" else pid, number)
            elif number == signal.SIGHUP:
                keyboard.close()
            else:
                keyboard.write(b"\x03" if number == signal.SIGINT else b"\x1c")
        try:
            yield send
        finally:
            outer.kill()


def count(system: System, name: str, target: str, wrapper: str, sent: str, least: int) -> int:
    log = pathlib.Path(system.path("root/" + name))
    line = "%s python3 -IS /opt/signal_counter.py /root/%s" % (wrapper.format(name), name)
    with in_unit(system, name, line) if target == "Its systemd unit" else in_session(system, target, line) as send:
        wait("the start of " + line, lambda: log.exists() and log.read_text(), 60)
        send(signal.Signals["SIG" + sent])
        wait("%s: %s under %s" % (target, sent, wrapper), lambda: log.read_text().count(sent) >= least, 30)
        time.sleep(1.2 * PATIENCE)  # Nothing announces that no further copy will come, and `keep` may take a second
        received = log.read_text().count(sent)
        log.unlink()
        return received


def read_cells() -> Iterator[tuple[str, str, str, int, int]]:
    """Yields the target, the wrapper, the signal, and the lowest and highest expected count."""
    header, _, *rows = ([cell.strip(" `") for cell in line.strip("|").split("|")] for line in EXPECTED.splitlines())
    for target, signals, *cells in rows:
        for column, cell in zip(header[2:], cells, strict=True):
            for wrapper in WRAPPERS[column]:
                for sent in signals.split(", "):
                    yield target, wrapper, sent, int(cell[0]), int(cell[-1])


def scenario() -> str:
    for number in signal.SIGQUIT, signal.SIGHUP:  # The wrappers would inherit an ignored signal
        signal.signal(number, signal.default_int_handler)
    cells, wrong = list(read_cells()), []
    with booted() as system, ThreadPoolExecutor(8) as pool:
        install(system)
        results = [pool.submit(count, system, "cell%d" % at, *cell[:4]) for at, cell in enumerate(cells)]
        for (target, wrapper, sent, least, most), result in zip(cells, results, strict=True):
            line = "%s, %s, %s: %d" % (target, wrapper.format("NAME"), sent, result.result())
            say(line)
            if not least <= result.result() <= most:
                wrong.append(line)
    check(cells and not wrong, "the table does not match: %s" % wrong)
    return "%d combinations" % len(cells)


require_systemd()
if not shutil.which("tini"):
    print("needs the package tini")
    sys.exit(77)
main("signals under zgrid, flock, tini and timeout", scenario)
