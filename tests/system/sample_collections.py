"""sample_collections: collections of all five types, with inner nodes and large elements, for the tests of stored formats.
The archives of storage versions 4 and 5 and of backup version 3 contain them, so they must not change.

SPDX-License-Identifier: MPL-2.0
"""
import json
import os
import subprocess

from cluster import BUILD, check, wait, zgp

MAP = "jobs"
BLOB = b"blob " * 1000
ITEMS = [b"%d" % number for number in range(1000)]
WRITES = {
    b"small": [["HSET", "b", "1", "a", "2"]],
    b"hash": [["HSET", *(word for item in ITEMS for word in (item, item.ljust(300, b".")))]],
    b"list": [["RPUSH", *ITEMS, BLOB]],
    b"set": [["SADD", *ITEMS]],
    b"zset": [["ZADD", *(word for item in ITEMS for word in (item + b".5", item))]],
    b"stream": [["XADD", "%d-0" % number, "field", BLOB if number == 7 else b"value"] for number in range(1, 301)],
}


def ask(peer, op, key, *words):
    reply = peer.ask(op, MAP, key, list(words))
    check(reply.status == zgp.OK, "%s on %r: %r" % (words[0], key, reply))
    return reply.value


def take(peer, key, lease_ms):
    """Returns the receipt."""
    reply = peer.ask("TAKE", MAP, key, None, {"px": lease_ms})
    check(reply.status == zgp.OK, "TAKE: %r" % (reply,))
    return reply.value[0]


def fill(peer, lease_ms):
    """Stores the samples, and takes the only job of `queue`. Returns its receipt."""
    for key, commands in WRITES.items():
        replies = peer.batch([("UPDATE", MAP, key, words) for words in commands])
        check(all(reply.status == zgp.OK for reply in replies), "%r cannot be stored: %r" % (key, replies[0]))
    ask(peer, "UPDATE", b"queue", "RPUSH", "job")
    return take(peer, b"queue", lease_ms)


def verify(peer):
    """Checks the samples, and waits until the job is back in its queue."""
    fields = ask(peer, "QUERY", b"hash", "HGETALL")
    check(dict(zip(fields[::2], fields[1::2])) == {item: item.ljust(300, b".") for item in ITEMS}, "the hash differs")
    check(ask(peer, "QUERY", b"small", "HGETALL") == [b"b", b"1", b"a", b"2"], "the small hash differs")
    check(ask(peer, "QUERY", b"list", "LRANGE", "0", "-1") == [*ITEMS, BLOB], "the list differs")
    check(sorted(ask(peer, "QUERY", b"set", "SMEMBERS")) == sorted(ITEMS), "the set differs")
    check(ask(peer, "QUERY", b"zset", "ZRANGE", "0", "-1", "WITHSCORES") == [[item, int(item) + 0.5] for item in ITEMS]
          and ask(peer, "QUERY", b"zset", "ZSCORE", "77") == 77.5, "the sorted set differs")
    check(ask(peer, "QUERY", b"stream", "XRANGE", "-", "+")
          == [[words[1].encode(), [b"field", words[3]]] for words in WRITES[b"stream"]], "the stream differs")
    wait("the leased job is back", lambda: ask(peer, "QUERY", b"queue", "LRANGE", "0", "-1") == [b"job"], 20)


def remove(peer, endpoint, *more):
    """Deletes the samples and some more keys, and checks that nothing is left of the map."""
    def used():
        maps = json.loads(subprocess.check_output([os.path.join(BUILD, "zgrid"), "-s", endpoint, "--timeout", "20s", "--json",
                                                   "map", "list"]))
        return sum(one["bytes"] for one in maps if one["name"] == MAP)

    check(used() > 300000, "the size of the map does not include its nodes")
    peer.batch([("DEL", MAP, key) for key in (*WRITES, b"queue", *more)])
    wait("all nodes are freed", lambda: used() == 0, 20)
