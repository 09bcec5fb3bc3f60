#!/usr/bin/python3 -B
"""check_lock_supervisor: no process of a command that `zgrid lock` or `zgrid elect` runs is left when the next holder gets
the lock, unless the command has exited by itself. The command keeps the terminal and job control.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import pty
import shlex
import signal
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor

from cluster import PATIENCE, check, main, wait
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
        yield number.name, send(number), 128 + number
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


def scenario():
    for number in signal.SIGINT, signal.SIGHUP:  # The jobs would inherit an ignored signal
        signal.signal(number, signal.default_int_handler)
    with Disk() as disk, ThreadPoolExecutor(6) as pool:
        node = start(disk)
        tests = [(check_terminal,), (check_lost_lock,), (check_cleanup,), (check_own_exit, "lock"), (check_own_exit, "elect")]
        tests += [(check_ending, "lock", *ending) for ending in endings()]
        tests += [(check_ending, "elect", *ending) for ending in endings() if ending[0] in ("SIGTERM", "SIGKILL")]
        for result in [pool.submit(test, node, *arguments) for test, *arguments in tests]:
            result.result()


main("supervision of commands under a lock", scenario, 120)
