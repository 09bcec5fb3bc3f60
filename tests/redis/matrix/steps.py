"""steps: what the Python programs share. ../library_matrix.py describes how they are run.

SPDX-License-Identifier: MPL-2.0
"""
import os
import sys
from collections.abc import Callable

ADDRESSES = [(host, int(port)) for host, port in (address.split(":") for address in os.environ["ADDRESSES"].split())]
MASTER = os.environ.get("MASTER")


def run(write: Callable[[dict[str, str]], object], read: Callable[[list[str]], list[bytes]]) -> None:
    for command, *words in map(str.split, sys.stdin):
        try:
            values = []
            if command == "MSET":
                write(dict(zip(words[::2], words[1::2])))
            else:
                values = read(words)
            print("ok", *(value and value.decode() for value in values), flush=True)
        except Exception as error:
            print("failed", repr(error), flush=True)
