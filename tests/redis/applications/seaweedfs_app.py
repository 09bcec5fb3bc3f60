"""seaweedfs_app: runs SeaweedFS with its file metadata in Redis, and uploads, renames and deletes files.
../sentinel_applications.py describes how it is run.

SPDX-License-Identifier: MPL-2.0
"""
import json
import os
import random
import re
import subprocess
import sys
import time
import urllib.error
import urllib.request

WEED, DIRECTORY = os.environ["WEED"], os.environ["DATA_DIRECTORY"]
FILER, MASTER = "127.0.0.1:8888", "127.0.0.1:9333"
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def request(method: str, path: str, body: bytes | None = None) -> bytes | None:
    """Returns None if there is no such file."""
    try:
        with OPENER.open(urllib.request.Request(f"http://{FILER}{path}", body, {"Accept": "application/json"},
                                                method=method)) as response:
            return response.read()
    except urllib.error.HTTPError as error:
        if error.code == 404 and method == "GET":
            return None
        raise OSError(f"{method} {path}: {error} {error.read()!r}") from error


def start_server() -> None:
    """The server ends with this program's process group."""
    sentinels = [f"{host}:{os.environ['SENTINEL_PORT']}" for host in os.environ["SENTINEL_HOSTS"].split()]
    store = {"enabled": True, "addresses": sentinels, "masterName": "mymaster", "username": "jobs",
             "password": os.environ["SENTINEL_PASSWORD"]}
    os.makedirs(DIRECTORY)
    with open(f"{DIRECTORY}/filer.toml", "w", encoding="utf-8") as file:
        print("[redis2_sentinel]", *(f"{name} = {json.dumps(value)}" for name, value in store.items()), sep="\n", file=file)
    server = subprocess.Popen(
        [WEED, "server", "-ip=127.0.0.1", "-dir=.", "-master.telemetry=false", "-master.volumeSizeLimitMB=64",
         "-volume.minFreeSpace=0", "-filer", "-filer.localSocket=filer.socket"],
        cwd=DIRECTORY, stdin=subprocess.DEVNULL, stdout=sys.stderr)
    while server.poll() is None:
        try:
            request("PUT", "/ready", content(0))
            return
        except OSError:
            time.sleep(0.2)
    sys.exit("SeaweedFS has exited")


def content(number: int) -> bytes:
    return random.Random(number).randbytes(8192)


def check_files(number: int) -> None:
    assert request("GET", f"/files/{number}") == content(number), f"file {number} is missing or damaged"
    assert request("GET", f"/uploads/{number}") is None, f"file {number} still has its old name"
    assert request("GET", f"/drafts/{number}") is None, f"draft {number} was not deleted"


def step(number: int) -> None:
    request("PUT", f"/uploads/{number}", content(number))
    request("POST", f"/files/{number}?mv.from=/uploads/{number}")
    request("PUT", f"/drafts/{number}", content(number))
    request("DELETE", f"/drafts/{number}")
    check_files(number)


def verify(completed: list[int]) -> None:
    for number in completed:
        check_files(number)
    listed = {entry["FullPath"] for entry in json.loads(request("GET", "/files/?limit=100000"))["Entries"]}
    assert listed >= {f"/files/{number}" for number in completed}, "the directory does not list all files"
    report = subprocess.run([WEED, "shell", f"-master={MASTER}", f"-filer={FILER}"], input="fs.verify /files\n",
                            cwd=DIRECTORY, stdout=subprocess.PIPE, text=True, check=True).stdout
    print(report, file=sys.stderr)
    assert re.search(rf"verified {len(listed)} files, error 0 files", report), f"fs.verify of {len(listed)} files: {report!r}"


def main() -> None:
    start_server()
    completed: list[int] = []
    for line in sys.stdin:
        try:
            if line == "verify\n":
                verify(completed)
            else:
                step(int(line))
                completed.append(int(line))
            print("ok", flush=True)
        except AssertionError as error:
            print("wrong", error, flush=True)
        except OSError as error:
            print("failed", error, flush=True)


main()
