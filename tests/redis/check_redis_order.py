#!/usr/bin/python3 -B
"""check_redis_order: other clients see a pipeline take effect in the order that doc/consistency.md promises.

SPDX-License-Identifier: MPL-2.0
"""
from concurrent.futures import ThreadPoolExecutor

import servers
import plain_redis
from servers import check

KEYS = ["step%d" % number for number in range(12)]


def race(grid, rounds, write, observe):
    """One client sends pipelines while three others keep looking at the data."""
    def produce():
        pipeline = plain_redis.connect(*grid.address).pipeline(transaction=False)
        for number in range(1, rounds + 1):
            write(pipeline, number)
            if number % 10 == 0:
                pipeline.execute()

    def watch(address):
        client = plain_redis.connect(*address)
        while not producer.done():
            observe(client)

    plain_redis.connect(*grid.address).flushall()
    with ThreadPoolExecutor(4) as pool:
        producer = pool.submit(produce)
        list(pool.map(watch, (list(grid.addresses.values()) * 3)[:3]))
        producer.result()


def total_order(grid, rounds):
    def write(pipeline, number):
        for key in KEYS:
            pipeline.set(key, number)
        if number % 7 == 0:
            pipeline.msetnx({KEYS[0]: 0, "elsewhere": 0})

    def observe(client):
        pipeline = client.pipeline(transaction=False)
        for key in reversed(KEYS):
            pipeline.get(key)
        seen = [int(value or 0) for value in pipeline.execute()]
        check(seen == sorted(seen), "a later SET was visible before an earlier one: %r" % seen)

    race(grid, rounds, write, observe)


def atomic_commands(grid):
    def write(pipeline, number):
        pipeline.mset(dict.fromkeys(KEYS, number))
        if number % 3 == 0:
            pipeline.delete(*KEYS)

    race(grid, 60, write, lambda client: check(len(set(client.mget(KEYS))) == 1, "MGET saw half a command"))
    client, many = plain_redis.connect(*grid.address), {"many%d" % number: b"x" for number in range(3000)}
    check(client.mset(many) and client.mget(many) == list(many.values()) and client.delete(*many) == len(many),
          "a command with many keys failed")


def data_precedes_its_signal(grid):
    def write(pipeline, number):
        for field in range(80):
            pipeline.hset("report%d" % number, field, 1)
        pipeline.sadd("ready", number)

    def observe(client):
        number = client.spop("ready")
        check(not number or client.hlen(b"report" + number) == 80, "a report was announced before it was complete")

    race(grid, 60, write, observe)


def scenario():
    #  Four storage actors execute the writes as batches, and six as waves.
    for routers, actors, borrow in (3, 4, "true"), (3, 6, "true"), (3, 4, "false"), (1, 4, "false"):
        settings = {"node.routers": routers, "storage.actors": actors, "storage.borrow": borrow}
        with servers.one_node(shared=True, **settings) as grid:
            total_order(grid.up(), 1000)
    with servers.Grid(shared=True) as grid:
        data_precedes_its_signal(grid.up(3))
    for settings in {"sets": {"gateway.order": "strict"}}, {"partitions": 1}:
        with servers.Grid(shared=True, **settings) as grid:
            total_order(grid.up(3), 100)
            atomic_commands(grid)
    return "standalone, with one partition, and with each gateway.order"


if __name__ == "__main__":
    servers.cluster.main("order of commands", scenario, 300)
