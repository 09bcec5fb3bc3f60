"""pod_client SERVICE: the application of check_kubernetes_life_cycle. It writes with the native client all the time. For each
line on standard input, it prints a JSON report of its failures so far, and of the members that Redis clients can reach.

SPDX-License-Identifier: MPL-2.0
"""
import json
import select
import sys

import redis
import zgrid

SERVICE = sys.argv[1]


def connect_redis(host, port):
    with open("admin.key", encoding="ascii") as file:
        secret = dict(line.split() for line in file)["secret"]
    return redis.Redis(host, int(port), ssl=True, ssl_ca_certs="keys/tls.crt", ssl_check_hostname=True, username="admin",
                       password=secret, socket_timeout=10, decode_responses=True)


def visit_members():
    """Follows the addresses that Sentinel and Cluster clients are given, and verifies the certificate at each."""
    service = connect_redis(SERVICE, 3320)
    connect_redis(*service.execute_command("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")).set("by-sentinel", 1)
    primaries = {tuple(slots[2][:2]) for slots in service.execute_command("CLUSTER", "SLOTS")}
    return sorted(host for host, port in primaries if connect_redis(host, port).ping())


def main():
    written, failures = [], []
    with zgrid.connect("zgrids://%s/?key=admin.key&ca=keys/tls.crt&codec=text" % SERVICE) as grid:
        orders = grid.map("orders")
        while True:
            while not select.select([sys.stdin], [], [], 0.05)[0]:
                key = "order-%d" % (len(written) + len(failures))
                try:
                    orders[key] = key
                    written.append(key)
                except zgrid.Error as error:
                    failures.append("%s: %r" % (key, error))
            if not sys.stdin.readline():
                return
            print(json.dumps({"written": len(written), "failures": failures, "members": visit_members(),
                              "lost": [key for key in written if orders.get(key) != key]}), flush=True)


main()
