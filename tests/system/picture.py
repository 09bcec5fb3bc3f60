#!/usr/bin/python3 -B
"""picture: makes doc/overview.png: the page for browsers, with the members and the load of `zgrid demo`. Run it in the
build folder after a change of the page: ZGRID_SOURCE=../.. ../../tests/system/picture.py [SECONDS]

SPDX-License-Identifier: MPL-2.0
"""
import json
import os
import signal
import subprocess
import sys
import time

from browser import Browser

SOURCE = os.environ.get("ZGRID_SOURCE", ".")


def main(seconds):
    with subprocess.Popen([os.path.join(os.environ.get("ZGRID_BUILD", "."), "zgrid"), "--json", "demo"],
                          stdout=subprocess.PIPE, text=True) as demo:
        try:
            address = json.loads(demo.stdout.readline())["page"]
            time.sleep(seconds)  # What it did meanwhile is what the picture shows
            with Browser() as browser:
                page = browser.open(address, width=1200, height=1000)
                while page.run("!overview || !events.children.length"):
                    time.sleep(0.1)
                page.picture(os.path.join(SOURCE, "doc", "overview.png"))
        finally:
            demo.send_signal(signal.SIGINT)


main(float(sys.argv[1]) if len(sys.argv) > 1 else 45)
