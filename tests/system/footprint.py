"""footprint: what a cluster holds on to, and whether that has grown. Every gauge of /metrics is included unless it is listed
here, so a new gauge is covered without a change to the tests.

SPDX-License-Identifier: MPL-2.0
"""
import base64
import collections
import contextlib
import http.client
import os
import re
import statistics

from churn import TIMEOUT, credentials
from cluster import check

#  Gauges that do not measure a resource of the cluster
IGNORED = re.compile(r".*_seconds|.*_free_bytes|view_version|partition_epoch|log_position|member_starts")
#  Each primary keeps up to this much of its log for members that restart (replica.c), so only the excess counts as growth.
BACKLOG_BYTES = 65536


def scrape(site, node):
    login = base64.b64encode(":".join(credentials(site)).encode()).decode()
    with contextlib.closing(http.client.HTTPConnection(node.host, node.client_port, timeout=TIMEOUT)) as connection:
        connection.request("GET", "/metrics", headers={"Authorization": "Basic " + login})
        reply = connection.getresponse()
        check(reply.status == 200, "/metrics of %s has status %d" % (node.name, reply.status))
        return reply.read().decode()


def measure_disks(site):
    """Returns the total size of the members' files."""
    total = 0
    for name in site.names:
        for directory, _, files in os.walk(site.path(name)):
            for file in files:
                with contextlib.suppress(FileNotFoundError):
                    total += os.path.getsize(os.path.join(directory, file))
    return total


def measure(site):
    """Returns the gauges, the number of metric series and the disk use. They are summed over the members, so that it does not
    matter where the partitions are."""
    totals = collections.Counter(disk_bytes=measure_disks(site))
    for name in site.names:
        page = scrape(site, site.nodes[name])
        gauges = set(re.findall(r"^# TYPE zgrid_(\w+) gauge$", page, re.MULTILINE))
        for metric, value in re.findall(r"^zgrid_(\w+).* (\S+)$", page, re.MULTILINE):
            totals["metric_series"] += 1
            if metric in gauges and not IGNORED.fullmatch(metric):
                totals[metric] += float(value)
    for required in ("sessions", "used_bytes", "process_open_fds", "process_resident_memory_bytes"):
        check(required in totals, "/metrics has no gauge " + required)
    totals["log_bytes"] = max(totals["log_bytes"], BACKLOG_BYTES * totals["partitions"] / len(site.names))
    return totals


def median(samples):
    """Combines measurements, so that a request in flight or a snapshot in progress does not count."""
    return collections.Counter({name: statistics.median(sample[name] for sample in samples) for name in set().union(*samples)})


def growth(earlier, later, percent):
    """Compares two lists of measurements, and describes each figure whose median has grown by more than `percent`. A figure
    that fluctuates, such as the number of requests in flight, has not grown if it still falls back to its earlier median."""
    before, after = median(earlier), median(later)
    return ["%s grew from %d to %d" % (name, before[name], value) for name, value in sorted(after.items())
            if value > before[name] * (1 + percent / 100) and min(sample[name] for sample in later) > before[name]]


def summary(totals):
    return "%d sessions, %d maps, %d series, %d descriptors; MB: %.1f reserved, %.1f resident, %.1f on disk" % (
        *(totals[name] for name in ("sessions", "maps", "metric_series", "process_open_fds")),
        *(totals[name] / 1e6 for name in ("reserved_bytes", "process_resident_memory_bytes", "disk_bytes")))
