"""Kills, pauses and cuts off the members of a local three-member cluster while clients use it. Porcupine then checks that the
clients' history of keys, locks, transactions, pipelines and a followed registry is linearizable. See doc/checking-the-promise.md.

Exit status: 0 if the promise held, 1 if it was violated, 2 if the check could not be completed, and 3 if Porcupine timed out.
"""
#  SPDX-License-Identifier: MPL-2.0
import argparse
import collections
import contextlib
import itertools
import logging
import math
import os
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import traceback
from pathlib import Path

import schedule
from cluster import BUILD, SOURCE, Failed, check, wait
from judge import Judge, Verdict
from sites import RECOVERY_SECONDS, SentinelServers, Servers, ZgridServers
from workload import Clients, Workload

PASSED, VIOLATED, INCOMPLETE, UNDECIDED = range(4)
STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
NAMED_KEYS = 5
VERBS = {"kill": "kill -9", "pause": "pause", "cut": "cut off"}


def positive(text: str) -> float:
    if not 0 < float(text) < math.inf:
        raise argparse.ArgumentTypeError(f"expected a positive number, not {text}")
    return float(text)


def count(text: str) -> int:
    positive(text)
    return int(text)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser("./check-promise", description=" ".join(__doc__.split("\n\n")[0].split()),
                                     epilog=__doc__.split("\n\n")[1])
    parser.add_argument("--seed", type=int, default=random.randrange(10 ** 6), metavar="N",
                        help="repeat the fault schedule of an earlier run (default: random)")
    length = parser.add_mutually_exclusive_group()
    length.add_argument("--faults", type=count, default=schedule.FAULTS_PER_ROUND, metavar="N",
                        help="the number of faults (default: %(default)s, which take about four minutes)")
    length.add_argument("--hours", type=positive, metavar="N", help="run for this long, or until a round does not pass")
    subject = parser.add_mutually_exclusive_group()
    subject.add_argument("--against", metavar="PROGRAM", help="test this redis-server or valkey-server with Sentinel instead")
    subject.add_argument("--partitions", type=count, metavar="N", help="the number of zgrid partitions (default: that of zgridd)")
    subject.add_argument("--history", metavar="FILE", help="start no servers, and check a saved history")
    parser.add_argument("--sentinel", action="store_true", help="run zgrid in sentinel mode instead of its default configuration")
    parser.add_argument("--timeout", type=positive, default=20, metavar="SECONDS",
                        help="how long Porcupine may search in each round (default: %(default)s)")
    parser.add_argument("--output", metavar="DIR", help="where to write the results (default: a new directory in build/promise)")
    options = parser.parse_args()
    if options.sentinel and (options.against or options.history):
        parser.error("--sentinel applies only to zgrid servers, so it cannot be combined with --against or --history")
    return options


def stop(number: int, frame: object) -> None:
    #  A second Ctrl-C must not interrupt the cleanup.
    for other in STOP_SIGNALS:
        signal.signal(other, signal.SIG_IGN)
    with contextlib.suppress(OSError):
        os.write(sys.stderr.fileno(), b"\ncheck-promise: interrupted, so there is no verdict; stopping the servers\n")
    sys.exit(128 + number)


def short_path(path: str) -> str:
    relative = os.path.relpath(path)
    return path if relative.startswith("..") else relative


class Check:
    def __init__(self, options: argparse.Namespace, judge: Judge, output: str) -> None:
        self.options, self.judge, self.output = options, judge, output
        self.history = options.history or os.path.join(output, "history.jsonl")
        self.page = os.path.join(output, "history.html")
        self.totals: collections.Counter[str] = collections.Counter()
        self.faults = 0
        self.started = time.monotonic()

    def progress(self, text: str, end: str = "\n") -> None:
        minutes, seconds = divmod(int(time.monotonic() - self.started), 60)
        print(f"{minutes:3}:{seconds:02}  {text}", end=end, flush=True)

    def inflict(self, fault: schedule.Fault, servers: Servers, workload: Workload) -> None:
        """Returns when the fault is over, and both servers and clients have recovered."""
        workload.keys.replace()
        time.sleep(fault.delay)
        primary = wait("a primary", servers.primary_name, RECOVERY_SECONDS)
        replicas = [name for name in servers.names if name != primary]
        victims = {"primary": [primary], "replica": [replicas[fault.replica]], "all": servers.names}[fault.target]
        whom = "all three" if fault.target == "all" else f"{fault.target} {victims[0]}"
        description = f"{VERBS[fault.kind]} {whom} for {fault.seconds} s"
        self.progress(f"{description:30}", end="")
        try:
            servers.inflict(fault.kind, victims, lambda: workload.before_fault(victims[0]))
            start = time.monotonic_ns()
            workload.during_fault(victims[0])
            time.sleep(fault.seconds)
            successor = servers.successor(primary, replicas[0]) if fault.target == "primary" else None
            for name in victims:
                servers.repair(fault.kind, name)
            workload.after_fault(description, start)
            servers.wait_until_healthy()
            workload.wait_for_progress()
            print(f"{f'{successor} took over' if successor else '':14}"
                  f"{self.totals['operations'] + workload.completed():9,} operations", end="")
        finally:
            print(flush=True)
        self.totals[fault.kind] += 1
        self.faults += 1

    def is_over(self) -> bool:
        if self.options.hours:
            return bool(self.faults and time.monotonic() - self.started >= 3600 * self.options.hours)
        return bool(self.faults >= self.options.faults)

    def run_rounds(self, servers: Servers) -> Verdict:
        """Each round is checked and then discarded, so that a long run needs no more memory or disk than a short one."""
        faults = schedule.faults(self.options.seed)
        for number in itertools.count():
            with Workload(servers, self.options.seed, number) as workload:
                try:
                    workload.wait_for_progress()
                    for fault in itertools.islice(faults, schedule.FAULTS_PER_ROUND):
                        self.inflict(fault, servers, workload)
                        if self.is_over():
                            break
                    workload.stop()
                    self.progress("read every key back, and pass the history to Porcupine")
                    acknowledged, lost = workload.read_back()
                finally:
                    workload.save(self.history)
            self.totals.update(workload.counts(), acknowledged=acknowledged, lost=lost)
            verdict = self.decide()
            if self.is_over() or self.status(verdict) != PASSED:
                break
            self.progress(f"round {number + 1} is linearizable, and no write was lost")
            workload.delete_keys()
            for log in servers.logs():
                os.truncate(log, 0)
        return verdict

    def start(self, servers: Servers) -> None:
        try:
            servers.serve()
        except Failed as failure:
            #  A server that rejects its options says why in the last line of its log.
            lines = [line for log in sorted(servers.logs()) for line in Path(log).read_text(errors="replace").splitlines()[-1:]]
            raise Failed("\n".join([str(failure), *lines[:1]])) from failure

    def run(self, servers: Servers) -> Verdict:
        clients = collections.Counter(kind for kind, _ in servers.client_commands())
        #  The client library warns about outages, which are expected here.
        logging.basicConfig(filename=os.path.join(self.output, "clients.log"), filemode="w", format="%(asctime)s %(message)s")
        try:
            self.start(servers)
            print(f"Starting {servers.title}")
            print("Clients: %s. Seed: %d" % (", ".join(f"{n * Clients.USERS} {kind}" for kind, n in clients.items()),
                                             self.options.seed), flush=True)
            if isinstance(servers, ZgridServers):
                print("Others stay with one member, or use locks, transactions, MSET, pipelines and a registry", flush=True)
            verdict = self.run_rounds(servers)
        except Failed as failure:
            raise Failed(f"{failure}\nThe server logs and any history are in {short_path(self.output)}") from failure
        finally:
            for log in servers.logs():
                shutil.copy(log, self.output)
        print(f"\nServers:      {servers.title}")
        print(f"Settings:     {servers.configuration}")
        print("Operations:   {operations:,} completed, {in_doubt:,} in doubt".format_map(self.totals))
        print(f"Faults:       {self.faults} (" + ", ".join(f"{kind}: {self.totals[kind]}" for kind in schedule.KINDS) + ")")
        print("Lost writes:  {lost:,} of {acknowledged:,} acknowledged writes to write-once keys".format_map(self.totals))
        print("Coverage:     {crossing_keys:,} keys and {retried_writes:,} retried writes crossed a fault"
              .format_map(self.totals))
        if isinstance(servers, ZgridServers):
            print("Also judged:  {grants:,} lock grants, {transactions:,} transactions, {followed:,} registry reads"
                  .format_map(self.totals))
            print("Several keys: {multi_key:,} MSETs and MGETs, {pipelines:,} pipelines".format_map(self.totals))
        return verdict

    def decide(self) -> Verdict:
        verdict = self.judge.decide(self.history, self.page)
        self.totals["keys"] += verdict.keys
        return verdict

    def status(self, verdict: Verdict) -> int:
        if verdict.illegal or self.totals["lost"]:
            return VIOLATED
        return UNDECIDED if verdict.undecided else PASSED

    def report(self, verdict: Verdict) -> None:
        keys = f"{self.totals['keys']:,} keys"
        if verdict.illegal:
            print(f"Porcupine:    NOT linearizable on {verdict.illegal:,} of {keys}")
            print("Wrong keys:   " + ", ".join(verdict.illegal_keys[:NAMED_KEYS]) + ", ..." * (verdict.illegal > NAMED_KEYS))
        if verdict.undecided:
            print(f"Porcupine:    timed out on {verdict.undecided:,} of {keys}; try a longer --timeout with --history")
        if not verdict.illegal and not verdict.undecided:
            print(f"Porcupine:    linearizable on all {keys}")
        print(f"History:      {short_path(self.history)}")
        print(f"Page:         {short_path(self.page)}")
        print("Result:       " + {PASSED: "PASSED", VIOLATED: "VIOLATED", UNDECIDED: "UNDECIDED"}[self.status(verdict)])


def check_requirements(options: argparse.Namespace) -> None:
    if options.against:
        check(shutil.which(options.against), f"cannot find {options.against}; give the path of a redis-server or valkey-server")
    elif not options.history:
        check(os.path.exists(os.path.join(BUILD, "zgridd")),
              f"cannot find zgridd in {short_path(BUILD)}; run ./quickstart first, or set ZGRID_BUILD to a build directory")


def make_output_directory(options: argparse.Namespace) -> str:
    name = "history" if options.history else os.path.basename(options.against or "zgrid").removesuffix("-server")
    output = os.path.abspath(options.output or os.path.join(SOURCE, "build", "promise", name + time.strftime("-%m%d-%H%M%S")))
    os.makedirs(output, exist_ok=True)
    return str(output)


def main() -> int:
    options = parse_options()
    for number in STOP_SIGNALS:
        if number != signal.SIGHUP or signal.getsignal(number) != signal.SIG_IGN:  # nohup must keep working.
            signal.signal(number, stop)
    check_requirements(options)
    with tempfile.TemporaryDirectory(prefix="zgrid-promise-") as directory:
        print("Building Porcupine", flush=True)
        run = Check(options, Judge(directory, options.timeout), make_output_directory(options))
        if options.history:
            try:
                verdict = run.decide()
            finally:
                if not options.output and not os.listdir(run.output):
                    os.rmdir(run.output)
        else:
            servers = SentinelServers(options.against) if options.against else ZgridServers(options.sentinel, options.partitions)
            with servers:
                verdict = run.run(servers)
    run.report(verdict)
    return run.status(verdict)


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (Failed, OSError, subprocess.SubprocessError) as error:
        print(f"check-promise: {error}", file=sys.stderr)
    except Exception:  # Python would exit with 1, which stands for a violation here.
        traceback.print_exc()
    sys.exit(INCOMPLETE)
