"""old_directory: edits the view in a data directory, as if the node had a long history of restarts and writes.

SPDX-License-Identifier: MPL-2.0
"""
import ctypes
import ctypes.util
import os
import struct

import msgpack

HEADER_SIZE = 64
VIEW_OFFSET = HEADER_SIZE + 40
RANGE_START, RANGE_EPOCH, RANGE_BITS = 15, 16, 17  # Numbers in view_field.def
FIELDS, PARTITIONS = -4, -2  # Positions in an encoded view


def _checksum(data, header):
    library = ctypes.CDLL(ctypes.util.find_library("xxhash"))
    library.XXH3_64bits_withSeed.restype = ctypes.c_uint64
    seed = ctypes.c_uint64(struct.unpack_from("<Q", header, 16)[0])
    return struct.pack("<Q", library.XXH3_64bits_withSeed(data, ctypes.c_size_t(len(data)), seed))


def _edit_register(path, edit):
    with open(path, "rb") as file:
        data = file.read()
    end = VIEW_OFFSET + struct.unpack_from("<Q", data, VIEW_OFFSET - 8)[0]
    vote = data[end:end + 16] if struct.unpack_from("<H", data, 10)[0] > 1 else b""
    view = msgpack.unpackb(data[VIEW_OFFSET:end])
    edit(view)
    encoded = msgpack.packb(view)
    body = data[HEADER_SIZE:VIEW_OFFSET - 8] + struct.pack("<Q", len(encoded)) + encoded + vote
    with open(path, "wb") as file:
        file.write(data[:HEADER_SIZE] + body + _checksum(body, data))


def age(path, epochs=0, first=None, range_bits=None):
    """Raises the epoch of every partition by `epochs`. In a cluster, kill all members and edit each in the same way.

    The range of the next epoch starts at `first`, which must be above all versions so far, and from there on each range
    has 2^range_bits numbers."""
    def edit(view):
        for row in view[PARTITIONS]:
            row[0] += epochs
        if first is None and range_bits is None:
            return
        fields = dict(zip(view[FIELDS][::2], view[FIELDS][1::2]))
        highest = max(row[0] for row in view[PARTITIONS])
        start = first or fields.get(RANGE_START, 0) + (highest + 1 - fields[RANGE_EPOCH] << fields[RANGE_BITS])
        highest = max(highest, start >> 40)  # No range starts above its epoch times 2^40.
        for row in view[PARTITIONS]:
            row[0] = highest
        fields.update({RANGE_START: start, RANGE_EPOCH: highest + 1, RANGE_BITS: range_bits or fields[RANGE_BITS]})
        view[FIELDS] = [item for field in sorted(fields.items()) for item in field]

    for name in os.listdir(path):
        if name.startswith("register.") and os.path.getsize(os.path.join(path, name)):
            _edit_register(os.path.join(path, name), edit)
