"""operated: three persistent, authenticated members that a test operates through the command-line tool.

SPDX-License-Identifier: MPL-2.0
"""
import json
import os
import subprocess

from cluster import BUILD, check, wait
from storage import Site


class OperatedSite(Site):
    def __init__(self, **options):
        super().__init__(3, 2, **options)
        self.key = self.path("admin.key")
        hosts = ",".join(node.host for node in self.nodes.values())
        subprocess.run([os.path.join(BUILD, "zgrid"), "keys", "new", self.path("keys"), "--members", hosts,
                        "--key", self.key], capture_output=True, timeout=60, check=True)
        self.flags += ["--set", "node.keys=" + self.path("keys")]

    def command(self, name, program, *words):
        return ["env", "ZGRID_KEY=" + self.key, os.path.join(BUILD, program), "-s", self.nodes[name].endpoint, *words]

    def tool(self, name, *words):
        """Runs the tool against one member. Returns the exit status and everything that it printed."""
        run = subprocess.run(self.command(name, "zgrid", *words), capture_output=True, text=True, timeout=60, check=False)
        return run.returncode, run.stdout + run.stderr

    def query(self, name, *words):
        status, text = self.tool(name, "--json", *words)
        check(status == 0, "zgrid %s: %s" % (" ".join(words), text))
        return json.loads(text)

    def wait_balanced(self, name):
        wait("the cluster is balanced and safe",
             lambda: self.tool(name, "rebalance")[0] == 0 and self.tool(name, "safe")[0] == 0, 90)
