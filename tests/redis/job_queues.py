"""job_queues: runs the applications in queues/, each of which uses one library as its users would.

An application finds its server in JOBS_URL (or through Sentinel: see sentinel_apps.py), and has up to three roles:

    the worker   is the library's own program, if it has one
    features     enqueues jobs of several kinds, checks their results, and exits
    produce      reads job numbers, enqueues a job for each, and answers with a line "ok" or "failed". The job
                 takes JOBS_SECONDS and then appends its number to the file JOBS_RUNS. It takes ten times as long
                 while a file with that name and the suffix .slow exists

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import dataclasses
import os
import signal
import subprocess
import sys

import servers  # This puts tests/system on the path
from secured import HOSTS, SecuredSite, tool
from toolchains import NODE, Toolchain

APPS = os.path.join(servers.HERE, "queues")
PACKAGES = os.path.join(os.path.abspath(os.environ.get("REDIS_RECIPES") or os.path.join(servers.BUILD, "redis-recipes")),
                        "queues")
PYTHON = (sys.executable, "-B", "-m")


@dataclasses.dataclass
class Library:
    name: str
    packages: str  # The directory that it is installed in
    environment: dict
    client: tuple
    worker: tuple = ()
    concurrency: int = 1  # Jobs that a worker runs at a time
    recovery_seconds: int = 15  # How long it may take to hand out an abandoned job again
    toolchain: Toolchain | None = None

    @property
    def has_toolchain(self):
        return not self.toolchain or self.toolchain.installed

    @property
    def installed(self):
        return self.has_toolchain and os.path.isdir(self.packages)


def python(name, directory, app, worker=(), environment=(), **others):
    packages = os.path.join(PACKAGES, directory)
    return Library(name, packages, dict(environment, PYTHONPATH=packages), (*PYTHON, app), worker and (*PYTHON, *worker),
                   **others)


def bullmq(name, **environment):
    packages = os.path.join(PACKAGES, "node", "node_modules")
    program = ("node", "bullmq_app.js")
    #  A job's lock lasts 30 s, and it takes two checks, 30 s apart, to find that the job has stalled
    return Library(name, packages, dict(environment, NODE_PATH=packages), program, (*program, "work"), recovery_seconds=100,
                   toolchain=NODE)


def sidekiq():
    root = os.path.join(PACKAGES, "ruby", "usr")
    return Library("sidekiq", root, {"GEM_HOME": os.path.join(root, "share", "rubygems-integration", "all")},
                   ("ruby", "sidekiq_app.rb"), ("ruby", os.path.join(root, "bin", "sidekiq"), "-r", "./sidekiq_app.rb"), 5)


HUEY = ("huey.bin.huey_consumer", "huey_app.huey")
#  Celery and Dramatiq would otherwise start a process for each core
LIBRARIES = {library.name: library for library in (
    python("celery", "celery", "celery_app", ("celery", "-A", "celery_app", "worker", "-c", "2", "-l", "info"), concurrency=2),
    bullmq("bullmq"),
    bullmq("bullmq-tagged", JOBS_PREFIX="{bull}"),
    sidekiq(),
    python("rq", "python", "rq_app", ("rq.cli", "worker", "--with-scheduler")),
    python("dramatiq", "python", "dramatiq_app", ("dramatiq", "dramatiq_app", "--processes", "2")),
    python("huey", "python", "huey_app", HUEY),
    python("huey-priority", "python", "huey_app", HUEY, {"JOBS_PRIORITY": "yes"}),
    python("channels", "python", "channels_app"),
    python("flask-limiter", "limiter", "limiter_app"))}
NATIVE = python("native", os.path.join(os.path.abspath(servers.cluster.SOURCE), "clients", "python"), "native_app",
                ("native_app", "work"))


class Program:
    """A worker or a client. It runs in a separate process group, so that its children end with it."""

    def __init__(self, library, command, url, log, piped=False, **environment):
        self.log, self.ended = log, False
        with open(log, "a", encoding="utf-8") as file:
            self.process = subprocess.Popen(
                command, cwd=APPS, start_new_session=True, text=True, stderr=file,
                stdin=subprocess.PIPE if piped else subprocess.DEVNULL, stdout=subprocess.PIPE if piped else file,
                env=dict(os.environ, **library.environment, **environment, JOBS_URL=url, RQ_REDIS_URL=url,
                         PYTHONDONTWRITEBYTECODE="1"))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.end()

    @property
    def alive(self):
        return self.process.poll() is None

    def last_error(self):
        with open(self.log, encoding="utf-8", errors="replace") as file:
            return ([line.strip() for line in file if "Error" in line] or ["no error is logged"])[-1][:200]

    def end(self):
        if self.ended:
            return  # Another process may have the ID by now
        self.ended = True
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()


def redis_url(address, login=""):
    return "redis://%s%s:%d" % (login, *address)


class JobSite(SecuredSite):
    """Three members with persistence and authentication, and a user who may also use pub/sub, as queues do."""

    permissions = ("read,write,publish,subscribe:*",)

    def __init__(self, sets=(), **options):
        super().__init__(sets, **options)
        key = self.path("jobs.key")
        tool("keys", "user", "jobs", *self.permissions, "--dir", self.keys, "--members", HOSTS, "--key", key)
        with open(key, encoding="ascii") as file:
            self.password = next(line.split()[1] for line in file if line.startswith("secret"))
        self.login = "jobs:%s@" % self.password

    def url_for(self, library, name):
        """A Redis client knows only this member. A native client finds the others."""
        node = self.nodes[name]
        return self.url() if library is NATIVE else redis_url((node.host, node.client_port), self.login)
