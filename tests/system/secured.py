"""secured: a cluster as people run it, with persistence and authentication.

SPDX-License-Identifier: MPL-2.0
"""
import os
import sys

from check_cluster_keys import context_of, tool
from storage import Site

HOSTS = ",".join("127.0.3.%d" % number for number in range(1, 6))


class SecuredSite(Site):
    """Three members, and certificates for two more. `admin_key` and `app_key` are the key files of its two users."""

    def __init__(self, sets=(), **options):
        super().__init__(sets=sets, **options)
        self.keys, self.admin_key, self.app_key = map(self.path, ("keys", "admin.key", "app.key"))
        os.environ["XDG_CONFIG_HOME"] = self.path("config")
        hosts = ",".join(node.host for node in self.nodes.values()) if self.net else HOSTS
        tool("keys", "new", self.keys, "--members", hosts, "--key", self.admin_key)
        tool("keys", "user", "app", "read,write,lock:*", "--dir", self.keys, "--members", hosts, "--key", self.app_key)
        self.flags += ["--set", "node.keys=" + self.keys]
        self.context.destroy()
        self.context = context_of(self.admin_key)

    def serve(self):
        """Starts the members and waits until the cluster has settled. Only the C client can log in without TLS."""
        if not os.path.exists(os.path.join(self.keys, "tls.crt")):
            print("zgrid was built without TLS")
            sys.exit(77)
        self.begin_all()
        self.wait_settled(len(self.names))

    def url(self, *names, options=""):
        """The URL with which the user `app` reaches these members, or all."""
        hosts = ",".join("%s:%d" % (self.nodes[name].host, self.nodes[name].client_port) for name in names or self.names)
        return "zgrids://%s/?key=%s&ca=%s/tls.crt%s" % (hosts, self.app_key, self.keys, options)

    def tool(self, *words, code=0):
        """Runs zgrid as the administrator, and returns its output."""
        return tool("--server", self.endpoints, "--key", self.admin_key, *words, code=code)
