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

from churn import HISTORY_BYTES, TIMEOUT, credentials
from cluster import STORAGE_ACTORS, check

#  Times, free space, sequence numbers, other views of history_bytes, and the occupancy of a preallocated table
IGNORED = re.compile(r".*_seconds|.*_free_bytes|view_version|partition_epoch|log_position|member_starts"
                     r"|pubsub_unconfirmed_changes|history_changes|watcher_expiry_percent|missing_keys")


def allowances(members, partitions):
    """Returns the gauges that move freely below a fixed bound. Only what exceeds the bound counts as growth."""
    polls = 2 * STORAGE_ACTORS * members  # Of the long-lived watch
    return {
        "log_bytes": 65536 * partitions,  # Primaries keep this much for members that restart (replica.c)
        "history_bytes": HISTORY_BYTES * members,
        #  Unused histories may take as much as memory.history (ADR 88). The long-lived watch has one in each replica.
        "histories": HISTORY_BYTES // 150 * members + min(2, members) * partitions,
        "watch_polls": polls,
        "forward_records": polls,
        "forward_bytes": 512 * polls,
        "push_clients": 4 * members,  # The open clients may or may not share a router
        "compiled_scripts": (2 * 3 + STORAGE_ACTORS) * members,  # Each interpreter keeps its last script until its next use
        "http_connections": members,  # The scrape does not always count itself
    }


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
    """Returns the gauges, the disk use and the number of distinct metric series of all members together, so that it does not
    matter where the partitions are."""
    totals, series = collections.Counter(disk_bytes=measure_disks(site)), set()
    for name in site.names:
        page = scrape(site, site.nodes[name])
        gauges = set(re.findall(r"^# TYPE zgrid_(\w+) gauge$", page, re.MULTILINE))
        for metric, labels, value in re.findall(r"^zgrid_(\w+)(.*) (\S+)$", page, re.MULTILINE):
            series.add(metric + labels)
            if metric in gauges and not IGNORED.fullmatch(metric):
                totals[metric] += float(value)
    totals["metric_series"] = len(series)
    for required in ("sessions", "used_bytes", "process_open_fds", "process_resident_memory_bytes"):
        check(required in totals, "/metrics has no gauge " + required)
    for name, bound in allowances(len(site.names), totals["partitions"] / len(site.names)).items():
        totals[name] = max(totals[name], bound)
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
