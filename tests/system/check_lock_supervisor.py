#!/usr/bin/python3 -B
"""check_lock_supervisor: no process of a command that `zgrid lock` or `zgrid elect` runs is left when the next holder gets
the lock, unless the command has exited by itself. The command keeps the terminal and job control, and gets each signal once.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import pty
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

from cluster import PATIENCE, SOURCE, Node, check, main, say, wait
from storage import Disk
from tool_runs import command, run, start

LEASE = "%ds" % (3 * PATIENCE)
#  Starts a daemon in its own session, a background process that ignores signals, and a foreground process.
JOB = """
echo $$ > shell; echo $PPID > supervisor; echo $ZGRID_TOKEN > token
(setsid sh -c 'echo $$ > daemon; exec sleep 200' &)
sh -c 'trap "" TERM INT HUP; echo $$ > stubborn; exec sleep 200' &
sh -c 'echo $$ > worker; until [ -e finish ]; do sleep 0.1; done'
exit 7
"""
PROCESSES = ("shell", "daemon", "stubborn", "worker")
COUNTER = shlex.join([sys.executable, "-IS", os.path.abspath(SOURCE) + "/tests/system/signal_counter.py"])


def process_status(pid):
    """Returns the fields of /proc/PID/stat from the state on. A process that is gone looks like a zombie."""
    try:
        with open("/proc/%d/stat" % pid, encoding="ascii", errors="replace") as file:
            return file.read().rpartition(")")[2].split()
    except (FileNotFoundError, ProcessLookupError):
        return ["Z"]


class Job:
    def __init__(self, node, verb, directory, script):
        self.directory, self.tool = directory, None
        self.name = os.path.basename(directory)
        self.words = command(node, "--map", "default", verb, self.name, "--wait", "30s", "--lease", LEASE, "--")
        self.words[0] = os.path.abspath(self.words[0])
        with open(os.path.join(directory, "job.sh"), "w", encoding="ascii") as file:
            file.write(script)

    def start(self, *before):
        self.tool = subprocess.Popen([*before, *self.words, "sh", "job.sh"], cwd=self.directory, start_new_session=True,
                                     stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)

    def read(self, name):
        with contextlib.suppress(FileNotFoundError), open(os.path.join(self.directory, name), encoding="ascii") as file:
            return file.read().strip()
        return ""

    def await_files(self, *names):
        wait("the job to write %s" % (names,), lambda: all(map(self.read, names)), 30)

    def finish(self):
        os.close(os.open(os.path.join(self.directory, "finish"), os.O_CREAT))

    def running(self):
        return [name for name in PROCESSES if self.read(name) and process_status(int(self.read(name)))[0] != "Z"]

    def left_for_next_holder(self):
        """Returns the processes that still run while the next holder has the lock."""
        with subprocess.Popen([*self.words, "sh", "-c", "echo held; cat"], stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE) as holder:
            check(holder.stdout.readline() == b"held\n", "the lock does not become free")
            return self.running()


@contextlib.contextmanager
def new_job(node, verb="lock", script=JOB):
    with tempfile.TemporaryDirectory(prefix="zgrid-job-") as directory:
        job = Job(node, verb, directory, script)
        try:
            yield job
        finally:
            for name in job.running():
                os.kill(int(job.read(name)), signal.SIGKILL)
            if job.tool:
                job.tool.kill()
                job.tool.wait()


def check_ending(node, verb, what, action, code):
    with new_job(node, verb) as job:
        job.start()
        job.await_files(*PROCESSES)
        action(job)
        left = job.left_for_next_holder()
        check(not left, "%s, %s: %s ran beside the next holder" % (verb, what, left))
        job.tool.send_signal(signal.SIGCONT)
        check(job.tool.wait(60) == code, "%s, %s: the exit status is %d" % (verb, what, job.tool.returncode))


def endings():
    def send(number):
        return lambda job: job.tool.send_signal(number)

    def kill(name):
        return lambda job: os.kill(int(job.read(name)), signal.SIGKILL)
    for number in signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGUSR1:
        yield number.name, send(number), -number if number == signal.SIGINT else 128 + number
    yield "SIGKILL", send(signal.SIGKILL), -signal.SIGKILL
    yield "SIGKILL for the process group", lambda job: os.killpg(job.tool.pid, signal.SIGKILL), -signal.SIGKILL
    yield "a stopped tool", send(signal.SIGSTOP), 137
    yield "a killed command", kill("shell"), 137
    yield "a killed supervisor", kill("supervisor"), 137


def check_lost_lock(node):
    with new_job(node) as job:
        job.start()
        job.await_files(*PROCESSES)
        run(node, "unlock", job.name, job.read("token"))
        check(job.tool.wait(60) == 143 and not job.running(), "%s outlived a lost lock" % job.running())


def check_own_exit(node, verb):
    """Background processes stay, even after signals that do not end the command."""
    with new_job(node, verb, "trap : USR1" + JOB) as job:
        job.start("nohup")
        job.await_files(*PROCESSES)
        for number in signal.SIGHUP, signal.SIGWINCH, signal.SIGUSR1:
            job.tool.send_signal(number)
        wait("the tool to take the signals", lambda: has_no_pending_signals(job.tool.pid), 30)
        job.finish()
        check(job.tool.wait(60) == 7, "the exit status is %d" % job.tool.returncode)
        check(job.left_for_next_holder() == ["daemon", "stubborn"], "only %s are left" % job.running())


def has_no_pending_signals(pid):
    with open("/proc/%d/status" % pid, encoding="ascii") as file:
        return "ShdPnd:\t0000000000000000" in file.read()


def check_cleanup(node):
    """A child gets one SIGTERM although its shell is waiting for it, and the lock is held until it has cleaned up."""
    script = """trap 'exit 9' TERM
    sh -c 'trap "echo TERM >> signals" TERM; echo $$ > worker; until [ -e finish ]; do sleep 0.1; done; echo yes > clean'"""
    with new_job(node, script=script) as job:
        job.start()
        job.await_files("worker")
        job.tool.terminate()
        job.await_files("signals")
        run(node, "trylock", job.name, code=1)
        job.finish()
        check(job.tool.wait(60) == 9 and job.read("clean") and job.read("signals") == "TERM", "the cleanup was disturbed")


def check_terminal(node):
    """Under an interactive shell, the command reads from the terminal, and Ctrl-Z, fg and Ctrl-C reach it."""
    with new_job(node, script="echo $$ > reader; read line; echo $line > first; read line; echo $line > second" + JOB) as job:
        master, slave = pty.openpty()
        job.tool = subprocess.Popen(["setsid", "--ctty", "sh", "-i"], cwd=job.directory, stdin=slave, stdout=slave, stderr=slave)
        words = [word if word != LEASE else "%ds" % (8 * PATIENCE) for word in job.words]
        os.write(master, shlex.join([*words, "sh", "job.sh"]).encode() + b"\n")
        wait("the shell to read its command", lambda: os.tcgetpgrp(master) not in (0, job.tool.pid), 30)
        group = os.tcgetpgrp(master)
        os.write(master, b"one\n")
        job.await_files("first")
        os.write(master, b"\x1a")
        wait("the shell to get the terminal back", lambda: os.tcgetpgrp(master) == job.tool.pid, 30)
        #  Until the command has stopped too, its pending read could take the line that is meant for the shell.
        wait("the command to stop", lambda: process_status(int(job.read("reader")))[0] == "T", 30)
        os.write(master, b"fg\n")
        wait("the job to continue", lambda: os.tcgetpgrp(master) == group, 30)
        os.write(master, b"two\n")
        job.await_files(*PROCESSES)
        check((job.read("first"), job.read("second")) == ("one", "two"), "the command cannot read from the terminal")
        check(os.getpgid(int(job.read("worker"))) == group, "the command has left the terminal's process group")
        os.write(master, b"\x03")
        left = job.left_for_next_holder()
        check(not left, "%s ran beside the next holder after Ctrl-C" % left)
        os.close(master)
        os.close(slave)


def children_of(pid: int) -> list[int]:
    return [int(name) for name in os.listdir("/proc") if name.isdigit() and process_status(int(name))[1:2] == [str(pid)]]


def to_unit(pid: int, number: int) -> None:
    """Like systemd, this signals the main process and then all others."""
    processes = [pid]
    for parent in processes:
        processes.extend(children_of(parent))
    for process in processes:
        os.kill(process, number)


def to_tool_and_children(pid: int, number: int) -> None:
    for process in [*children_of(pid), pid]:
        os.kill(process, number)


def signals_of(job: Job, name: str) -> list[str]:
    """Returns all signals that a counter has been sent so far."""
    markers = job.read(name).count("PWR")
    os.kill(int(job.read(name).split()[0]), signal.SIGPWR)
    wait("the marker", lambda: job.read(name).count("PWR") > markers, 30)
    return [word for word in job.read(name).split()[1:] if word != "PWR"]


def check_once(node: Node, send: Callable[[int, int], None], prefix: str) -> None:
    """The tool forwards signals in order, so a second copy would arrive before the marker."""
    with new_job(node, script="exec %s %s log" % (prefix, COUNTER)) as job:
        job.start()
        job.await_files("log")
        expected: list[str] = []
        for how, name in (send, "HUP"), (send, "TERM"), (os.kill, "TERM"):
            how(job.tool.pid, signal.Signals["SIG" + name])
            job.tool.send_signal(signal.SIGPWR)
            expected += name, "PWR"
            wait("the marker", lambda: job.read("log").count("PWR") == expected.count("PWR"), 30)
        check(job.read("log").split()[1:] == expected, "%s %s: %r" % (send.__name__, prefix, job.read("log")))


def check_children_are_left_to_their_parent(node: Node, script: str) -> None:
    server = shlex.join(["sh", "-c", "%s child & exec %s parent" % (COUNTER, COUNTER)])
    with new_job(node, script=script.replace("SERVER", "sh server.sh")) as job:
        with open(job.directory + "/server.sh", "w", encoding="utf-8") as file:
            file.write("exec " + server)
        job.start()
        job.await_files("parent", "child")
        job.tool.terminate()
        wait("the stop request under " + script, lambda: "TERM" in job.read("parent"), 30)
        run(node, "trylock", job.name, code=1)
        received = signals_of(job, "parent"), signals_of(job, "child")
        check(received == (["TERM"], []), "%s: the server and its child got %s" % (script, received))
        os.remove(job.directory + "/parent")
        wait("the orphan to be terminated", lambda: "TERM" in job.read("child"), 30)
        check(job.tool.poll() is None, "the tool has not waited for the orphan")
        os.remove(job.directory + "/child")
        job.tool.wait(60)


def check_background_is_left_to_trap(node: Node, shell: str) -> None:
    script = "trap 'echo yes > trapped' TERM; %s log & wait; wait" % COUNTER
    with new_job(node, script=shlex.join(["exec", shell, "-c", script])) as job:
        job.start()
        job.await_files("log")
        job.tool.terminate()
        job.await_files("trapped")
        check(not signals_of(job, "log"), "%s: a trap that forwards the signal would repeat it" % shell)


def check_trap_does_not_repeat_request(node: Node) -> None:
    """Like Celery, this background command handles SIGINT and SIGQUIT, so it looks like a foreground command."""
    script = "env --default-signal %s log & trap 'sleep 0.01; kill $!; echo yes > trapped' TERM; wait; wait" % COUNTER
    with new_job(node, script=shlex.join(["exec", "bash", "-c", script])) as job:
        job.start()
        job.await_files("log")
        began = time.monotonic()
        job.tool.terminate()
        job.await_files("trapped")
        is_timely = time.monotonic() - began < 0.4  # The tool waits 200 ms, and gives the trap 200 ms more
        received = signals_of(job, "log")
        check(received == ["TERM"] or (not is_timely and received == ["TERM"] * 2), "the command got %s" % received)


def check_foreground_command_is_reached(node: Node, shell: str, line: str) -> None:
    """The trap runs only once the command has exited, so the command must not be left to it."""
    script = "trap 'exit 9' TERM; %s; :" % line.replace("COUNTER", COUNTER)
    with new_job(node, script="exec %s -c %s" % (shell, shlex.quote(script))) as job:
        job.start()
        job.await_files("log")
        job.tool.terminate()
        wait("the stop request under %s: %s" % (shell, line), lambda: "TERM" in job.read("log"), 30)
        check(signals_of(job, "log") == ["TERM"], "%s: the command got %r" % (line, job.read("log")))
        os.remove(job.directory + "/log")
        check(job.tool.wait(60) == 9, "%s: the exit status is %d" % (line, job.tool.returncode))


def foreground_commands() -> Iterator[tuple[str, str]]:
    yield "bash", 'bash -c "COUNTER log; :" < /dev/null'
    #  This is how a script starts the tool with &.
    yield "env --ignore-signal=INT,QUIT bash", "COUNTER log < /dev/null"
    if shutil.which("busybox"):
        yield "busybox sh", "COUNTER log"
    if shutil.which("zsh"):
        yield "zsh", "COUNTER log"
        yield "zsh", "trap 'exit 8' INT; COUNTER log"


def check_group_signal_is_not_repeated_for_orphans(node: Node) -> None:
    with new_job(node, script="setsid %s outside & %s inside; :" % (COUNTER, COUNTER)) as job:
        job.start()
        job.await_files("outside", "inside")
        os.killpg(job.tool.pid, signal.SIGTERM)
        wait("the daemon to be terminated", lambda: "TERM" in job.read("outside"), 30)
        check(signals_of(job, "inside") == ["TERM"], "the command got %r" % job.read("inside"))


def check_sigint_statuses(node: Node) -> None:
    """The tool dies of SIGINT only if it has received one and the program has died of it."""
    run(node, "lock", "interrupted", "--", "sh", "-c", "kill -INT $$", code=130)
    with new_job(node, script="trap 'exit 130' INT; echo $$ > shell; while :; do sleep 0.1; done") as job:
        job.start()
        job.await_files("shell")
        job.tool.send_signal(signal.SIGINT)
        check(job.tool.wait(60) == 130, "the exit status is %d" % job.tool.returncode)


def check_stopped_standby(node: Node, is_first_process: bool) -> None:
    container = ["unshare", "--pid", "--mount-proc", "--kill-child"] if is_first_process else []
    if subprocess.run([*container, "true"], check=False).returncode:
        say("cannot create a PID namespace, so the tool is not tested as process 1")
        return
    with new_job(node, "elect") as job:
        run(node, "trylock", job.name, "--lease", "5m")
        job.start(*container)
        pid = wait("the container", lambda: children_of(job.tool.pid), 30)[0] if container else job.tool.pid
        wait("the tool to start its threads", lambda: len(os.listdir("/proc/%d/task" % pid)) > 1, 30)
        os.kill(pid, signal.SIGTERM)
        code = job.tool.wait(60)
        check(code == (143 if container else -signal.SIGTERM) and not job.read("shell"), "a standby exits with %d" % code)


def scenario():
    for number in signal.SIGINT, signal.SIGHUP, signal.SIGQUIT:  # The jobs would inherit an ignored signal
        signal.signal(number, signal.default_int_handler)
    with Disk() as disk, ThreadPoolExecutor(6) as pool:
        node = start(disk)
        tests = [(check_terminal,), (check_lost_lock,), (check_cleanup,), (check_own_exit, "lock"), (check_own_exit, "elect")]
        tests += [(check_ending, "lock", *ending) for ending in endings()]
        tests += [(check_ending, "elect", *ending) for ending in endings() if ending[0] in ("SIGTERM", "SIGKILL")]
        tests += [(check_once, send, prefix) for send in (os.killpg, to_unit, to_tool_and_children) for prefix in ("", "setsid")]
        tests += [(check_children_are_left_to_their_parent, script) for script in (
            "exec SERVER", "SERVER; :", "SERVER & wait", "trap : TERM; bash -c 'trap : TERM; : | SERVER; :'")]
        tests += [(check_background_is_left_to_trap, shell) for shell in ("sh", "bash", "zsh") if shutil.which(shell)]
        tests += [(check_foreground_command_is_reached, *example) for example in foreground_commands()]
        tests += [(check_trap_does_not_repeat_request,)]
        tests += [(check_group_signal_is_not_repeated_for_orphans,), (check_sigint_statuses,)]
        tests += [(check_stopped_standby, False), (check_stopped_standby, True)]
        for result in [pool.submit(test, node, *arguments) for test, *arguments in tests]:
            result.result()


main("supervision of commands under a lock", scenario, 120)
