"""client_builds: compiles the test programs of the Go and Java clients, without a network and outside of the sources.

SPDX-License-Identifier: MPL-2.0
"""
import fcntl
import hashlib
import os
import pathlib
import shutil
import subprocess

from cluster import BUILD, SOURCE, check
from toolchains import GO, JAVA

CLIENTS = os.path.join(os.path.abspath(SOURCE), "clients")
QUICK_START = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]  # For Java programs that run a few seconds


def build_go(folder):
    """The command that runs the Go client's tests, or None without Go 1.27. GO_TEST_FLAGS can add -race."""
    if not GO.installed:
        return None
    program = os.path.join(folder, "client_go.test")
    cache = {} if "HOME" in os.environ else {"GOCACHE": os.path.join(os.path.abspath(BUILD), "go-cache")}
    environment = dict(os.environ, **cache, GOFLAGS="-mod=readonly " + os.environ.get("GO_TEST_FLAGS", ""), GOPROXY="off",
                       GOTOOLCHAIN="local", GO111MODULE="on", GOWORK="off")
    built = subprocess.run(["go", "test", "-c", "-vet=off", "-o", program, "."], cwd=os.path.join(CLIENTS, "go"),
                           env=environment, stdin=subprocess.DEVNULL, check=False)
    check(built.returncode == 0, "go test -c: exit code %d" % built.returncode)
    return [program]


def java_classes() -> str:
    """The directory with the compiled Java client and its tests. All tests share it until a source file changes."""
    files = sorted(pathlib.Path(CLIENTS).glob("java/src/*/java/zgrid/*.java"))
    digest = hashlib.sha256(b"".join(file.read_bytes() for file in files)).hexdigest()
    classes = pathlib.Path(BUILD).resolve() / "java-classes"
    with open(classes.with_suffix(".lock"), "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (classes / digest).exists():
            shutil.rmtree(classes, ignore_errors=True)
            subprocess.run(["javac", *("-J" + option for option in QUICK_START), "--release", "25", "-proc:none",
                            "-d", classes, *files], check=True, timeout=600)
            (classes / digest).touch()
    return str(classes)


def build_java():
    """The command that runs a class of the Java client's tests once its name is appended, or None without Java 25."""
    if not JAVA.installed:
        return None
    return ["java", *QUICK_START, "-cp", java_classes()]
