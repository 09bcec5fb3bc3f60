#!/usr/bin/python3 -B
"""check_guides: the examples in README.md and in the guides for one machine work as written (guides.py). Each page runs
in an empty directory and in a separate network namespace, so it can use the default ports. Arguments select pages.

SPDX-License-Identifier: MPL-2.0
"""
import concurrent.futures
import glob
import os
import shutil
import sys
import tempfile

import net
from cluster import BUILD, SANITIZED, SOURCE, Failed, check, main, say
from guides import CLUSTER_PAGES, LOCAL_PAGES, OBJECT_STORAGE_PAGE, Block, Shell, install_python, read_blocks

BUILD, SOURCE = os.path.abspath(BUILD), os.path.abspath(SOURCE)
NOT_GUIDES = ("doc/README.md", "doc/benchmarks.md", "doc/consistency.md", "doc/limitations.md",
              "doc/checking-the-promise.md", "doc/how-it-works.md", "doc/clients.md")


def write(path, text):
    with open(path, "w", encoding="utf-8") as file:
        file.write(text)
    os.chmod(path, 0o755)


def make_environment(directory):
    """Makes the build tree look like an installation, and the directory like a source tree after ./quickstart."""
    programs = os.path.join(directory, "bin")
    os.makedirs(programs)
    os.makedirs(os.path.join(directory, "build"))
    os.symlink(BUILD, os.path.join(directory, "build", "quickstart"))
    os.symlink(os.path.join(SOURCE, "clients"), os.path.join(directory, "clients"))
    install_python(programs)
    #  Debian's redis-tools contains the server under another name.
    os.symlink(shutil.which("redis-server") or shutil.which("redis-check-rdb"), os.path.join(programs, "redis-server"))
    sanitizer = "-fsanitize=" + os.environ["ZG_SANITIZER"] if SANITIZED else ""
    write(os.path.join(programs, "cc"), '#!/bin/sh\nPATH="%s" exec %s -Wall -Wextra -Werror %s "$@"\n'
          % (os.environ["PATH"], os.environ.get("CC") or "cc", sanitizer))
    for package in "zgrid", "zgrid-client":
        write(os.path.join(programs, package + ".pc"),
              "Name: {2}\nDescription: the build tree\nVersion: 0\nRequires: libczmq\nCflags: -I{0}/include -I{1}/include\n"
              "Libs: -L{1}/.libs -Wl,-rpath,{1}/.libs -l{2}\n".format(SOURCE, BUILD, package))
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("ZGRID_", "XDG_"))}
    return dict(environment, HOME=directory, TMPDIR=directory, PKG_CONFIG_PATH=programs, PYTHONDONTWRITEBYTECODE="1",
                PYTHONPATH=os.path.join(SOURCE, "clients", "python"),
                PATH="%s:%s:%s" % (programs, BUILD, os.environ["PATH"]))


def run_blocks(blocks):
    with tempfile.TemporaryDirectory(prefix="zgrid-guide-") as directory:
        shell = Shell(["unshare", "-n"], make_environment(directory), directory)
        try:
            shell.run("ip link set lo up")
            for block in blocks:
                shell.play(block)
        finally:
            shell.close()


def run_page(page):
    blocks = [block for block in read_blocks(page) if "on" not in block.marks]  # See check_redis_guide.py.
    try:
        run_blocks(blocks)
    except Failed as failure:
        return str(failure)
    say("%s: %d examples" % (page, len(blocks)))
    return None


def check_runner():
    """A wrong example is noticed."""
    for language, text in (("sh", "false\ntrue\n"), ("sh", "false | true\n"), ("console", "$ echo 1\n2\n"),
                           ("console", "$ echo 1\n"), ("python", "print(1)\n"), ("c", "int main (void) { return 1; }\n")):
        try:
            run_blocks([Block("example", "", language, text, {})])
        except Failed:
            continue
        raise Failed("a wrong example passed:\n" + text)


def play():
    check_runner()
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        failures = [failure for failure in pool.map(run_page, sys.argv[1:] or LOCAL_PAGES) if failure]
    check(not failures, "\n".join(failures))
    if not sys.argv[1:]:
        pages = {os.path.relpath(path, SOURCE) for path in glob.glob(os.path.join(SOURCE, "doc", "*.md"))}
        untested = pages - {*LOCAL_PAGES, *CLUSTER_PAGES, OBJECT_STORAGE_PAGE, *NOT_GUIDES}
        check(not untested, "add these pages to a list in guides.py: %s" % sorted(untested))


if __name__ == "__main__":
    net.enter()
    if os.environ.get("CUTS") != "namespaces" or not shutil.which("redis-cli") or not shutil.which("haproxy") \
            or not os.path.exists(os.path.join(BUILD, ".libs", "libzgrid.so")):
        print("the examples need network namespaces, redis-tools, HAProxy and the shared library")
        sys.exit(77)
    main("the examples in the guides", play)
