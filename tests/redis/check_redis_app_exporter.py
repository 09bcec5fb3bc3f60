#!/usr/bin/python3 -B
"""check_redis_app_exporter: redis_exporter monitors a Sentinel without a password, and reports a failover.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import re
import urllib.parse
import urllib.request

from job_queues import Program
from sentinel_applications import PACKAGES, Application, deployment, main
from sentinel_sites import DATA_PORT, SENTINEL_PORT, Deployment
from servers import Failed, check, wait

ADDRESS = "127.0.0.1:9121"
EXPORTER = Application("redis_exporter", f"{PACKAGES}/exporter", {},
                       (f"{PACKAGES}/exporter/usr/bin/prometheus-redis-exporter", f"-web.listen-address={ADDRESS}"),
                       anonymous_sentinels=True)


def scrape(host: str, port: int) -> str:
    """Returns nothing until the exporter listens."""
    query = urllib.parse.urlencode({"target": f"rediss://{host}:{port}"})
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with contextlib.suppress(OSError), opener.open(f"http://{ADDRESS}/scrape?{query}") as response:
        return response.read().decode()
    return ""


def wait_for_report(site: Deployment, sentinel: str, living: int) -> None:
    """Waits until the exporter describes the Sentinel's master, with this many working machines."""
    expected = {"up": 1, "exporter_last_scrape_error": 0, "sentinel_masters": 1, "sentinel_master_status": 1,
                "sentinel_master_ckquorum_status": 1, "sentinel_master_setting_ckquorum": 2,
                "sentinel_master_sentinels": 3, "sentinel_master_ok_sentinels": living,
                "sentinel_master_slaves": 2, "sentinel_master_ok_slaves": living - 1}
    text = ""

    def is_reported() -> bool:
        nonlocal text
        text = scrape(site.net.hosts[sentinel], SENTINEL_PORT)
        values = {name: float(value) for name, value in re.findall(r"^redis_(\w+)(?:\{.*\})? (\S+)$", text, re.MULTILINE)}
        master = site.primary_address(sentinel)
        return bool(master) and 'master_address="%s:%d"' % master in text and expected.items() <= values.items()

    try:
        wait(f"the exporter reports {expected}", is_reported, 60)
    except Failed:
        print(text)
        raise


def scenario(exporter: Application) -> str:
    with deployment(exporter) as site, Program(exporter, exporter.client, "", os.path.join(site.folder, "exporter.log"),
                                               SSL_CERT_FILE=f"{site.keys}/tls.crt"):
        master = wait("a master", site.primary_name, 60)
        survivor = next(name for name in site.names if name != master)
        wait_for_report(site, survivor, 3)
        check("\nredis_up 0\n" in scrape(site.net.hosts[master], DATA_PORT), "the master can be monitored without a password")
        site.kill(master)
        wait_for_report(site, survivor, 2)
        site.begin(master)
        wait_for_report(site, master, 3)
    return "it followed a failover"


main(EXPORTER, scenario)
