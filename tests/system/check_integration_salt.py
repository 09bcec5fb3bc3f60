#!/usr/bin/python3 -B
"""check_integration_salt: the Salt cache module passes Salt's common cache tests, and a real master and minion keep working
with it while a member of the cluster is killed.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import getpass
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
from typing import Any

from cluster import PATIENCE, SOURCE, check, free_ports, say, wait, zgp
from integration_site import IntegrationSite, run

#  Salt skips two of its common tests for every cache module.
EXPECTED_COUNTS = "11 passed, 2 skipped, 29 subtests passed"
MINE_KEY = b"{mine}/"


class Salt(contextlib.ExitStack):
    """A master and a minion on the loopback interface. All their files are in the site's temporary directory."""

    def __init__(self, site: IntegrationSite) -> None:
        super().__init__()
        self.site, self.directory = site, pathlib.Path(site.path("salt"))
        self.directory.mkdir()
        publish_port, return_port = free_ports("127.0.0.1", 2)
        self._configure("master", {
            "interface": "127.0.0.1", "publish_port": publish_port, "ret_port": return_port, "auto_accept": True,
            "worker_pools": {"default": {"worker_count": 2, "commands": ["*"]}}, "fileserver_backend": ["roots"],
            "cache": "zgrid", "cache.zgrid.url": site.url(options="&timeout=20"), "master_job_cache": "salt_cache"})
        self._configure("minion", {
            "id": "web1", "master": "127.0.0.1", "master_port": return_port, "publish_port": publish_port,
            "acceptance_wait_time": 1, "grains": {"role": "web"}})

    def _configure(self, name: str, settings: dict[str, Any]) -> None:
        root = self.directory / f"{name}-root"
        common = {"root_dir": str(root), "user": getpass.getuser(), "enable_fqdns_grains": False, "enable_gpu_grains": False,
                  "file_roots": {"base": [str(root / "states")]}, "pillar_roots": {"base": [str(root / "pillar")]}}
        (self.directory / name).write_text(json.dumps({**common, **settings}))

    def _command(self, program: str, *words: str) -> list[Any]:
        return [sys.executable, self.site.packages / "env" / "bin" / program, "--config-dir", self.directory, *words]

    def start(self, program: str) -> None:
        with open(os.path.join(self.site.folder, program + ".log"), "w", encoding="utf-8") as log:
            process = subprocess.Popen(self._command(program), env=self.site.environment, stdin=subprocess.DEVNULL,
                                       stdout=log, stderr=log, start_new_session=True)
        self.callback(process.wait)
        self.callback(os.killpg, process.pid, signal.SIGKILL)  # Its workers are in its process group.

    def ask(self, program: str, *words: str) -> Any:
        """The output of a Salt command, or None if it fails."""
        result = subprocess.run(self._command(program, "--out=json", *words), env=self.site.environment, text=True,
                                stdin=subprocess.DEVNULL, capture_output=True, check=False, timeout=180 * PATIENCE)
        if result.returncode:
            say(f"{program} {' '.join(words)}: {result.stdout[-500:]} {result.stderr[-500:]}")
            return None
        return json.loads(result.stdout)

    def call(self, *words: str) -> Any:
        """Runs a function on the minion, which the master selects by the grains in its cache."""
        return self.ask("salt", "--timeout=60", "--static", "--grain", "role:web", *words)

    def publish(self, text: str) -> None:
        reply = self.call("mine.send", "greeting", "mine_function=test.echo", text)
        check(reply == {"web1": True}, f"mine.send returns {reply}")

    def expect(self, text: str) -> None:
        reply = self.call("mine.get", "role:web", "greeting", "tgt_type=grain")
        check(reply == {"web1": {"web1": text}}, f"mine.get returns {reply} instead of {text}")


def has_grains(site: IntegrationSite) -> bool:
    with zgp.Peer(site.context, site.living[0].endpoint, 20 * PATIENCE) as peer:
        return bool(peer.ask("EXISTS", "salt", b"{grains}/").status == zgp.OK)


def check_master_and_minion(site: IntegrationSite) -> None:
    with Salt(site) as salt:
        salt.start("salt-master")
        salt.start("salt-minion")
        wait("the master caches the minion's grains", lambda: has_grains(site), 120)
        wait("the minion answers", lambda: salt.ask("salt", "--timeout=10", "web1", "test.ping") == {"web1": True}, 120)
        salt.publish("before")
        salt.expect("before")
        say("the mine works")
        victim = site.primary(MINE_KEY)
        victim.kill()
        salt.expect("before")
        salt.publish("after")
        say(f"the mine works without {victim.name}, which was its primary")
        site.begin(victim.name).ready()
        site.wait_safe(3)
        salt.expect("after")
        jobs = salt.ask("salt-run", "jobs.list_jobs", "search_function=mine.send")
        check(jobs is not None and len(jobs) == 2, f"the job cache has {jobs}")
        files = [str(path) for bank in ("grains", "mine") for path in salt.directory.glob(f"master-root/**/{bank}/web1*")]
        check(not files, f"the master has cached data in files: {files}")


def scenario(site: IntegrationSite) -> str:
    #  pytest puts the directory of the test file on the path, so that it finds Salt's package `tests` there.
    suite = shutil.copytree(site.packages / "upstream", site.path("suite"))
    counts = site.pytest(shutil.copy(os.path.join(SOURCE, "tests/system/integrations/salt_cases.py"), suite),
                         PYTHONPATH=":".join([*site.python_path, os.path.join(SOURCE, "tests/system")]),
                         SALT_TEST_URL=site.url(options="&timeout=20"))
    check(counts.startswith(EXPECTED_COUNTS), f"expected {EXPECTED_COUNTS}")
    check_master_and_minion(site)
    return counts


run("salt", scenario)
