#!/usr/bin/python3 -B
"""check_redis_message_order: the messages of scripts and transactions arrive in commit order, whichever router, member and
route they take, and PUBLISH answers there as it does elsewhere.

SPDX-License-Identifier: MPL-2.0
"""
import concurrent.futures
import os
import tempfile

import redis

import servers
import plain_redis
from servers import Grid, check, wait
from check_cluster_keys import context_of, tool
from wire import Wire, request

MEMBERS = ("--members", "a.example")
SETTINGS = {"node.routers": 3, "gateway.deadline": 30000}
ANNOUNCE = "redis.call('PUBLISH', ARGV[1], ARGV[2]) return redis.call('INCR', 'counter')"
#  Each of these publishes a text, and returns its position among the commits.
ROUTES = [
    lambda client, *message: client.eval(ANNOUNCE, 1, "counter", *message),
    lambda client, *message: client.eval("redis.call('INCR', KEYS[1]) " + ANNOUNCE, 1, message[1], *message),
    lambda client, *message: client.eval("for i = 1, 100000 do end " + ANNOUNCE, 1, "counter", *message),
    lambda client, *message: client.pipeline().incr("counter").publish(*message).execute()[0],
    lambda client, *message: client.pipeline().publish(*message).set(message[1], 1).incr("counter").execute()[2],
]


def connect(address, **login):
    return plain_redis.connect(*address, socket_timeout=60, **login)


def listen(client, *channels):
    listener = client.pubsub()
    listener.subscribe(*channels)
    receive(listener, len(channels))
    return listener


def receive(listener, count):
    return [listener.parse_response()[-1] for _ in range(count)]


def commit_order(clients, routes, rounds, midway=None):
    listeners = [listen(client, "even", "odd") for client in clients]
    commits = {}

    def publish(worker):
        for number in range(rounds):
            if midway and worker == 0 and number == rounds // 2:
                midway()
            text = b"%d-%d" % (worker, number)
            commits[routes[worker % len(routes)](clients[worker % len(clients)], ("even", "odd")[number % 2], text)] = text

    with concurrent.futures.ThreadPoolExecutor(10) as pool:
        list(pool.map(publish, range(10)))
    for listener in listeners:
        check(receive(listener, 10 * rounds) == [commits[at] for at in sorted(commits)], "messages are not in commit order")
        listener.close()


def pipeline_order(clients):
    """Other connections delay some messages of a pipeline, and its later ones must not pass those."""
    def publish(worker):
        client, channel = clients[worker % len(clients)], "own%d" % worker
        with listen(clients[-1], channel) as listener:
            pipeline = client.pipeline(transaction=False)
            for number in range(100):
                if number % 10 == 0:
                    pipeline.eval(ANNOUNCE, 1, "counter", channel, number)
                else:
                    pipeline.set("{counter}%d-%d" % (worker, number), "x" * 8000).publish(channel, number)
            pipeline.execute()
            check([int(text) for text in receive(listener, 100)] == list(range(100)), "a pipeline's messages are out of order")

    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        list(pool.map(publish, range(6)))


def replies(clients):
    client = clients[0]
    with listen(clients[-1], "news") as listener:
        listener.psubscribe("n*")
        listener.execute_command("SSUBSCRIBE", "news")
        receive(listener, 2)
        for command, count in ("PUBLISH", 2), ("SPUBLISH", 1):
            script = "for _, key in ipairs(KEYS) do redis.call('DEL', key) end return redis.call(ARGV[1], 'news', 'x')"
            counts = [client.eval(script, len(keys), *keys, command) for keys in ("", "a", "abc")]
            counts += client.pipeline().delete("a").execute_command(command, "news", "x").execute()[1:]
            check(counts == [count] * 4, "%s counts %r" % (command, counts))
    errors = [client.pipeline(atomic).delete("a").publish("zgrid.events", "x").execute(False)[1] for atomic in (True, False)]
    check(isinstance(errors[0], redis.ResponseError) and str(errors[0]) == str(errors[1]), "a reserved channel: %r" % errors)


def large_and_orphaned(client, address, login):
    with listen(client, "large") as listener:
        client.eval("for i = 1, 12 do redis.call('SET', 'big' .. i, ARGV[1]) redis.call('PUBLISH', 'large', ARGV[1]) end",
                    0, "x" * 900000)
        check(receive(listener, 12) == [b"x" * 900000] * 12, "a sliced commit has lost messages")
        before = client.incr("counter")
        with Wire(address) as wire:
            if login:
                wire.value("AUTH", *login.values())
            wire.send(request("EVAL", ANNOUNCE, 1, "counter", "large", "bye"))
        wait("the commit", lambda: int(client.get("counter")) > before, 30)
        check(receive(listener, 1) == [b"bye"], "a client that left has lost its message")


def play(grid, **login):
    clients = [connect(address, **login) for address in grid.addresses.values()]
    commit_order(clients, ROUTES[:1], 50)
    commit_order(clients, ROUTES, 20)
    pipeline_order(clients)
    replies(clients)
    large_and_orphaned(clients[0], grid.address, login)


def make_user(keys, name, *rights):
    tool("keys", "user", name, *rights, "--dir", keys, *MEMBERS, "--key", keys + name)
    with open(keys + name, encoding="ascii") as file:
        return {"username": name, "password": dict(line.split() for line in file)["secret"]}


def scenario():
    with servers.one_node(**SETTINGS) as grid:
        play(grid.up())
    with tempfile.TemporaryDirectory() as folder:
        os.environ["XDG_CONFIG_HOME"] = folder
        keys, admin = os.path.join(folder, "keys"), os.path.join(folder, "admin.key")
        tool("keys", "new", keys, *MEMBERS, "--key", admin)
        app, mute = make_user(keys, "app", "read,write,publish,subscribe:*"), make_user(keys, "mute", "read,write:*")
        with Grid(shared=True, sets={"node.keys": keys, **SETTINGS}, context=context_of(admin)) as grid:
            servers.Cluster.up(grid, 3)
            play(grid, **app)
            with listen(connect(grid.address, **app), "secret") as listener:
                denied = connect(grid.address, **mute).pipeline(False).eval(ANNOUNCE, 1, "counter", "secret", "no").execute(False)
                connect(grid.address, **app).publish("secret", "yes")
                check(isinstance(denied[0], redis.ResponseError) and receive(listener, 1) == [b"yes"], "permission not checked")
            primary = grid.primary(b"counter")
            survivors = [connect(address, **app) for name, address in grid.addresses.items() if name != primary.name]
            commit_order(survivors, ROUTES[:1], 40, primary.kill)


servers.cluster.main("the order of messages from scripts", scenario)
