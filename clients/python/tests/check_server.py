"""check_server: both front ends against one server, with what goes wrong in programs. Usage: check_server.py ENDPOINT

SPDX-License-Identifier: MPL-2.0
"""
import asyncio
import faulthandler
import gc
import inspect
import os
import signal
import socket
import sys
import threading
import time
import traceback
import types
from concurrent.futures import ThreadPoolExecutor
from collections.abc import MutableMapping

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import zgrid  # noqa: E402
import zgrid.aio  # noqa: E402
from zgrid import _network, _sockets, _topics  # noqa: E402
from zgrid._safety import Safety  # noqa: E402

HANG = 40  # Seconds until a check shows where it hangs. The caller kills this program after 60.
MANY = {"key %d" % number: {"n": number} for number in range(3000)}

#  Method, arguments, options, result or error: each front end does all of it in this order
STEPS = (
    ("set", ("ann", {"age": 41}), {}, True),
    ("get", ("ann",), {}, {"age": 41}),
    ("get", ("nobody",), {}, None),
    ("get", ("nobody", 5), {}, 5),
    ("set", ("ann", 1), {"if_absent": True}, False),
    ("set", ("bob", 1), {"if_present": True}, False),
    ("setdefault", ("ann", 1), {}, {"age": 41}),
    ("setdefault", ("bob", 1), {}, 1),
    ("get_many", (["ann", "bob", "nobody"],), {}, {"ann": {"age": 41}, "bob": 1}),
    ("exchange", ("bob", 2), {}, 1),
    ("exchange", ("new", 2), {}, None),
    ("pop", ("bob",), {}, 2),
    ("pop", ("bob",), {}, KeyError),
    ("pop", ("bob", 7), {}, 7),
    ("replace", ("ann", 3), {"equals": 4}, zgrid.Conflict),
    ("replace", ("nobody", 3), {}, zgrid.Conflict),
    ("delete", ("new",), {}, True),
    ("delete", ("new",), {}, False),
    ("add", ("n",), {}, 1),
    ("add", ("n", -5), {}, -4),
    ("add", ("f", 0.5), {"initial": 1.0}, 1.5),
    ("add", ("ann",), {}, zgrid.Refused),
    ("ttl", ("n",), {}, None),
    ("ttl", ("nobody",), {}, KeyError),
    ("expire", ("n", 100), {}, True),
    ("expire", ("n", None), {}, True),
    ("expire", ("nobody", 1), {}, False),
    ("set", ("n", 1), {"ttl": 0}, ValueError),
    ("touch", ("n",), {}, True),
    ("exists", ("nobody",), {}, False),
    ("set", ("x", object()), {}, zgrid.CodecError),
    ("set", (5, 1), {}, TypeError),
    ("set", ("k" * 70000, 1), {}, zgrid.Refused),
    ("set", (b"\xff{", "odd"), {}, True),
    ("get", ("\udcff{",), {}, "odd"),
    ("delete_many", (["n", "f", "ann", b"\xff{", "nobody"],), {}, 4),
    ("set", ("none", None), {}, True),
    ("get", ("none", 5), {}, None),
    ("setdefault", ("none", 5), {}, None),
    ("get_many", (["none"],), {}, {"none": None}),
    ("get_many", ("none",), {}, TypeError),
    ("pop", ("none",), {}, None),
    ("size", (), {}, 0),
    ("set_many", (MANY,), {}, None),
    ("get_many", (list(MANY),), {}, MANY),
    ("size", (), {}, 3000),
    ("clear", (), {}, None),
    ("size", (), {}, 0),
)


def same(what, wanted, found):
    assert wanted == found, "%s: wanted %r, found %r" % (what, wanted, found)


def raises(kind, run, text=""):
    try:
        run()
    except kind as fault:
        assert text in str(fault), "%r says nothing of %r" % (fault, text)
        return
    raise AssertionError("no %s" % kind.__name__)


def check_steps(endpoint):
    with zgrid.connect(endpoint, codec="json") as grid:
        users = grid.map("steps")
        for name, arguments, options, wanted in STEPS:
            what = "%s %.60r" % (name, arguments)
            if inspect.isclass(wanted):
                raises(wanted, lambda: getattr(users, name)(*arguments, **options))
            else:
                same(what, wanted, getattr(users, name)(*arguments, **options))


async def check_steps_aio(endpoint):
    async with zgrid.aio.connect(endpoint, codec="json") as grid:
        users = grid.map("steps")
        for name, arguments, options, wanted in STEPS:
            try:
                found = await getattr(users, name)(*arguments, **options)
            except Exception as fault:
                assert inspect.isclass(wanted) and isinstance(fault, wanted), "%s: %r" % (name, fault)
            else:
                same("aio: %s %.60r" % (name, arguments), wanted, found)


def check_names(_):
    """What one front end has, the other has, too, but for what Python's syntax wants."""
    for one, other in ((zgrid.Grid, zgrid.aio.Grid), (zgrid.Map, zgrid.aio.Map), (zgrid.Lock, zgrid.aio.Lock),
                       (zgrid.Subscription, zgrid.aio.Subscription), (zgrid.Queue, zgrid.aio.Queue),
                       (zgrid.Job, zgrid.aio.Job)):
        names = [{name for name in dir(kind) if not name.startswith("_")} for kind in (one, other)]
        same(one.__name__, names[0], names[1])
        for name in names[0]:
            if name not in dir(MutableMapping) and inspect.isfunction(getattr(one, name)):
                same(name, list(inspect.signature(getattr(one, name)).parameters),
                     list(inspect.signature(getattr(other, name)).parameters))


def check_mapping(endpoint):
    with zgrid.connect(endpoint, codec="text") as grid:
        words = grid.map("words", ttl=100)
        words.update({"a": "1"}, b="2")
        words["c"] = "3"
        same("a dict", {"a": "1", "b": "2", "c": "3"}, dict(words))
        assert words == {"a": "1", "b": "2", "c": "3"} and "a" in words and 5 not in words
        same("items", [("a", "1"), ("b", "2"), ("c", "3")], sorted(words.items()))
        same("values", ["1", "2", "3"], sorted(words.values()))
        same("a glob", ["a"], [key for key, _ in words.scan("[a]")])
        assert 90 < words.ttl("a") <= 100
        value, version = words.entry("a")
        newer = words.replace("a", "4", version=version)
        assert newer > version and words.entry("a") == ("4", newer)
        raises(zgrid.Conflict, lambda: words.replace("a", "5", version=version))
        same("entries", {key: words.entry(key) for key in "abc"}, dict(words.entries()))
        del words["a"]
        raises(KeyError, lambda: words["a"])
        raises(KeyError, lambda: words.__delitem__("a"))
        while words:
            try:
                words.popitem()
            except KeyError:
                break
        same("all popped", 0, len(words))


def check_locks(endpoint):
    with zgrid.connect(endpoint) as grid, zgrid.connect(endpoint) as other:
        entries = grid.map("locked")
        with grid.lock("job", lease=20) as lock:
            raises(zgrid.Locked, other.lock("job", wait=0).acquire)
            raises(zgrid.Locked, other.lock("job", wait=0.05).acquire)
            lock.renew()
            assert entries.set("x", b"1", fence=lock.token)
            later = other.lock("job", wait=10)
            waiting = threading.Thread(target=later.acquire)
            waiting.start()
            entries.set("y", b"1")  # While the other waits
        waiting.join(10)
        assert later.token and later.token > 0
        assert entries.set("x", b"2", fence=later.token)
        raises(zgrid.Fenced, lambda: entries.set("x", b"3", fence=1))
        later.release()
        raises(zgrid.LockLost, later.release)


def wait_for(what, condition):
    end = time.monotonic() + 30
    while not condition():
        assert time.monotonic() < end, "timed out waiting until " + what
        time.sleep(0.002)


def check_none(endpoint):
    with zgrid.connect(endpoint, codec="json") as grid:
        values = grid.map("nulls")
        values.replace("x", None, equals=None)
        values.replace("x", 1, equals=None)
        raises(zgrid.Conflict, lambda: values.replace("x", 2, equals=None))
        empty = grid.map("nulls", codec="bytes")
        empty["x"] = b""
        same("empty values", [b"", b"", b""], [empty["x"], empty.exchange("x", b""), empty.pop("x")])


def check_fenced_reads(endpoint):
    with zgrid.connect(endpoint) as grid:
        entries = grid.map("fenced reads", near=60)
        with grid.lock("reader") as lock:
            earlier = lock.token
        assert lock.token is None
        raises(zgrid.LockLost, lambda: grid.lock("reader", renew=True).token)
        with lock:
            for read in entries.get, entries.entry, entries.exists, entries.ttl, entries.get_many:
                key = read.__name__
                entries[key] = b"1"
                entries.get(key)  # The near cache has it now.
                read([key] if key == "get_many" else key, fence=lock.token)
                raises(zgrid.Fenced, lambda: entries.set(key, b"2", fence=earlier))
        entries.clear()


def check_shared_lock(endpoint):
    """A thread never sees, releases or erases the token of another."""
    with zgrid.connect(endpoint) as grid, ThreadPoolExecutor(1) as other:
        lock = grid.lock("shared", wait=0)
        lock.acquire()
        raises(zgrid.Locked, other.submit(lock.acquire).result)
        raises(zgrid.LockLost, other.submit(lock.release).result)
        lock.release()
        token = other.submit(lock.acquire).result()
        assert not lock.held
        assert lock.token is None
        raises(zgrid.LockLost, lock.release)
        same("its own token", token, other.submit(lambda: lock.token).result())
        other.submit(lock.release).result()


def check_cancelled_wait(endpoint):
    with zgrid.connect(endpoint) as grid, zgrid.connect(endpoint) as idle, ThreadPoolExecutor(1) as other:
        with grid.lock("cancelled"):
            lock = idle.lock("cancelled", lease=600)
            waiting = other.submit(lock.acquire)
            wait_for("it waits", lambda: any(one.sent_at for one in list(idle._sockets.machine.locks.values())))
            lock.cancel()
            raises(zgrid.Cancelled, waiting.result)
        with grid.lock("cancelled", wait=30):  # The idle handle does not keep it.
            pass


def check_signal_handler(endpoint):
    """A handler can use the handle that it has interrupted, and wait for threads that use it."""
    with zgrid.connect(endpoint) as grid, ThreadPoolExecutor(1) as other:
        held, waiting = grid.lock("signal"), grid.lock("signal", wait=30)

        def handle(*_):
            other.submit(grid.map("signals").get, "x").result(30)
            held.release()

        def interrupt():
            wait_for("it waits", lambda: grid._sockets.leading and grid._sockets.machine.locks)
            signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)
        held.acquire()
        signal.signal(signal.SIGUSR1, handle)
        other.submit(interrupt)
        with waiting:
            pass


def check_frequent_signals(endpoint):
    """Handlers that make calls, and then handlers that raise, arrive at arbitrary points of a call."""
    class Interrupt(BaseException):
        pass

    def count(*_):
        counted.append(numbers.add("n"))

    def interrupt(*_):
        raise Interrupt

    with zgrid.connect(endpoint) as grid:
        numbers, counted = grid.map("signals"), []
        for handler in count, interrupt:
            signal.signal(signal.SIGALRM, handler)
            for turn in range(100):
                before = len(counted)
                try:
                    signal.setitimer(signal.ITIMER_REAL, 0.00002 * (turn + 1))
                    while len(counted) == before:
                        same("a read", None, numbers.get("absent"))
                except Interrupt:
                    count()
        same("the sums", list(range(1, 201)), counted)
        numbers.clear()


def check_busy_subscriber(_):
    """Only an unanswered probe ends a connection, and a distant server may confirm an earlier probe."""
    ready = (b"\xff" + bytes(7) + b"\x01\x7f\x03\x00NULL").ljust(64, b"\0") + b"\x04\x06\x05READY"
    topics = _topics.Topics(["news"])
    topics.connect(0.0, 1.0)
    topics.receive(ready, 0.0)
    token = topics.tokens[0]
    assert topics.tick(0.6, 0.6)
    topics.receive(bytes((1, len(token))) + token + b"\0\3ZG\1", 0.7)
    assert topics.confirmed and topics.tick(60.0, 60.0)
    topics.tick(60.1, 120.0)
    raises(_topics.Broken, lambda: topics.tick(120.0, 120.0))


def check_gaps(endpoint):
    with zgrid.connect(endpoint) as grid, grid.subscribe("gaps") as messages, ThreadPoolExecutor(1) as other:
        grid.publish("gaps", "1")
        wait_for("polling finds it", lambda: messages.get(0))
        same("no gap", 0, messages.lost)
        messages._sock.shutdown(socket.SHUT_RDWR)
        wait_for("it is back", lambda: grid.publish("gaps", "2") >= 0 and messages.get(0) and messages.lost)
        reading = other.submit(list, messages)
        messages.close()
        reading.result(30)


async def check_gaps_aio(endpoint):
    async with zgrid.aio.connect(endpoint) as grid, grid.subscribe("gaps") as messages:
        for lost in 0, 1:
            while not await messages.get(0):
                await grid.publish("gaps", "1")
            same("gaps", lost, messages.lost)
            messages._writer.transport.abort()
            while messages.lost == lost:
                await messages.get(0)


def withhold_confirmations(topics):
    """Keeps a subscription in the state where its member delivers messages, but other members have not confirmed it."""
    take = topics._take
    topics._take = lambda parts: parts[0] in topics.tokens or take(parts)


def check_unconfirmed_gap(endpoint):
    """A connection that has delivered messages leaves a gap when it breaks, even if it was never confirmed."""
    with zgrid.connect(endpoint, timeout=60) as grid, grid.subscribe("unconfirmed") as messages:
        withhold_confirmations(messages._topics)
        messages._sock.shutdown(socket.SHUT_RDWR)
        wait_for("it is back", lambda: grid.publish("unconfirmed", "1") >= 0 and messages.get(0))
        same("one gap", 1, messages.lost)
        messages._sock.shutdown(socket.SHUT_RDWR)
        wait_for("the second gap is counted", lambda: messages.lost == 2)


async def check_unconfirmed_gap_aio(endpoint):
    async with zgrid.aio.connect(endpoint, timeout=60) as grid, grid.subscribe("unconfirmed") as messages:
        withhold_confirmations(messages._topics)
        messages._writer.transport.abort()
        while not await messages.get(0):
            await grid.publish("unconfirmed", "1")
        same("one gap", 1, messages.lost)
        messages._writer.transport.abort()
        while messages.lost != 2:
            await messages.get(0.01)


async def check_locks_aio(endpoint):
    async with zgrid.aio.connect(endpoint) as grid:
        lock = grid.lock("shared by tasks", lease=600)

        async def hold():
            async with lock:
                token = lock.token
                await grid.map("aio").get("x", fence=token)
                same("its token", token, lock.token)
            assert lock.token is None
        await asyncio.gather(hold(), hold(), hold())
        async with lock:
            waiting = asyncio.create_task(lock.acquire())
            await grid.map("aio").get("x")
            lock.cancel()
            same("cancelled", [zgrid.Cancelled], list(map(type, await asyncio.gather(waiting, return_exceptions=True))))
        await asyncio.wait_for(lock.acquire(), 30)
        await lock.release()


def check_addresses(_):
    """An address that never answers does not hold up the next one."""
    with socket.create_server(("127.0.0.1", 0), backlog=0) as silent:
        port = silent.getsockname()[1]
        with socket.create_connection(("127.0.0.1", port)), socket.create_server(("127.0.0.2", port)):
            resolver = types.SimpleNamespace(lookup=lambda _: _network._resolved(["127.0.0.1", "127.0.0.2"]))
            with _network.dial(resolver, "name", port, 30).result() as sock:
                same("the address", "127.0.0.2", sock.getpeername()[0])


def check_messages(endpoint):
    with zgrid.connect(endpoint, codec="json") as grid:
        with grid.subscribe("news.*", "weather") as messages:
            same("subscribers", 1, grid.publish("news.today", {"a": 1}))
            grid.publish("weather", "rain")
            grid.publish("others", "?")
            same("messages", [("news.today", {"a": 1}), ("weather", "rain")], [messages.get(5), messages.get(5)])
            same("no more", None, messages.get(0.01))
            grid.publish("weather", "sun")
            same("by iteration", ("weather", "sun"), next(iter(messages)))


def check_no_subscribers(endpoint):
    """Members that take none are not asked without a pause."""
    class Members:
        timeout, asked, _safety, _configured = 0.3, 0, Safety(), []
        _runtime = zgrid.aio.Grid(endpoint)._runtime

        def _run(self, plan):
            self.asked += 1
            plan[0][0].reply = 0, 0, {}, 0, None
            return plan[1](plan[0])

    members = Members()
    raises(zgrid.Unavailable, lambda: zgrid.Subscription(members, ("news",)), "no server accepts subscriptions")
    assert members.asked < 10, members.asked


async def check_aio(endpoint):
    async with zgrid.aio.connect(endpoint, codec="json") as grid:
        numbers = grid.map("aio")
        sums = await asyncio.gather(*[numbers.add("n") for _ in range(500)])
        same("in order", list(range(1, 501)), sums)
        async with grid.lock("aio job") as lock:
            assert await numbers.set("x", 1, fence=lock.token)
            waiting = asyncio.create_task(grid.lock("aio job").acquire())
            await numbers.get("x")
            waiting.cancel()
        async with grid.lock("aio job", wait=10):
            pass  # The one that was cancelled does not keep it
        same("keys", {"n", "x"}, {key async for key in numbers})
        async with grid.subscribe("aio") as messages:
            await grid.publish("aio", [1])
            async for message in messages:
                same("a message", ("aio", [1]), message)
                break
        await numbers.clear()


def check_aio_loops(endpoint):
    """A handle that outlives its loop connects again."""
    grid = zgrid.aio.Grid(endpoint)
    for number in range(2):
        same("loop %d" % number, 0, asyncio.run(grid.map("none").size()))


def check_near(endpoint):
    with zgrid.connect(endpoint) as grid, zgrid.connect(endpoint) as other:
        near, far = grid.map("near", near=60), other.map("near")
        far["x"] = b"1"
        same("read", b"1", near["x"])
        assert grid._near.copies, "no copy is kept"
        far["x"] = b"2"
        end = time.monotonic() + 10
        while near["x"] != b"2":
            assert time.monotonic() < end, "an old copy stays"
        near["x"] = b"3"
        same("its own write", b"3", near["x"])
        near.clear()
        same("cleared", None, near.get("x"))


def check_threads(endpoint):
    with zgrid.connect(endpoint) as grid:
        numbers = grid.map("threads")

        def count(name):
            for _ in range(100):
                numbers.add("all")
                numbers.add(name)
        threads = [threading.Thread(target=count, args=("thread %d" % number,)) for number in range(8)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        same("all threads", 800, numbers.add("all", 0))
        numbers.clear()


def check_stalled_thread(endpoint):
    """One thread is descheduled inside poll(), which raises an error if a second thread enters it."""
    entered, resume = threading.Event(), threading.Event()

    def stall(_):
        same("another thread is in poll()", False, entered.is_set() and not resume.is_set())
        entered.set()
        resume.wait(60)
        return []

    def read_until_stalled():
        while not entered.is_set():
            numbers.get("n")
    with zgrid.connect(endpoint, timeout=60) as grid, ThreadPoolExecutor(1) as pool:
        numbers = grid.map("stalled")
        numbers["n"] = b"1"
        for wire in gc.get_objects():
            if isinstance(wire, _sockets.Wire) and wire.poll:
                wire.poll = types.SimpleNamespace(poll=stall)
        reader = pool.submit(read_until_stalled)
        try:
            same("the thread has stalled", True, entered.wait(60))
            same("reads beside it", [b"1"] * 5, [numbers["n"] for _ in range(5)])
        finally:
            entered.set()
            resume.set()
        reader.result()
        numbers.clear()


def check_fork(endpoint):
    with zgrid.connect(endpoint) as grid:
        numbers = grid.map("fork")
        numbers.add("n")
        child = os.fork()
        if not child:
            try:
                for _ in range(50):
                    numbers.add("n")
                os._exit(0)
            finally:
                os._exit(1)
        for _ in range(50):
            numbers.add("n")
        same("the child", 0, os.waitpid(child, 0)[1])
        same("both count", 101, numbers.add("n", 0))
        numbers.clear()


def check_large(endpoint):
    with zgrid.connect(endpoint) as grid:
        large = grid.map("large")
        values = {"%d" % number: os.urandom(1 << 20) for number in range(6)}
        values["largest"] = bytes(20 << 20)
        large.set_many(values)
        assert large.get_many(values) == values
        large.clear()


def files():
    return len(os.listdir("/proc/self/fd")) if os.path.isdir("/proc/self/fd") else 0


def check_close(endpoint):
    """Nothing is left, and whoever waits is told."""
    gc.collect()
    wait_for("earlier threads have ended", lambda: threading.active_count() == 1)
    before = files(), threading.active_count()
    grid = zgrid.connect(endpoint)
    with grid.lock("closing"):
        with zgrid.connect(endpoint) as other:
            said = []
            waiting = threading.Thread(target=lambda: said.append(_error(other.lock("closing").acquire)))
            waiting.start()
            while not other._sockets.leading:
                time.sleep(0.001)
        waiting.join(10)
        same("one that waits", [zgrid.Closed], said)
    grid.close()
    grid.close()
    raises(zgrid.Closed, lambda: grid.map("x").get("x"))
    #  The thread that withdraws the interrupted wait may be the last to use the client, and then closes its sockets
    wait_for("all files and threads are gone", lambda: (files(), threading.active_count()) == before)


def _error(run):
    try:
        run()
    except zgrid.Error as fault:
        return type(fault)


def check_bad_servers(_):
    """Servers that are none: the error says why, in time."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]

        def answer():
            while True:
                try:
                    peer, _ = listener.accept()
                except OSError:
                    return
                with peer:
                    peer.sendall(b"-ERR unknown command\r\n")
        thread = threading.Thread(target=answer, daemon=True)
        thread.start()
        raises(zgrid.Unavailable, lambda: zgrid.connect("127.0.0.1:%d" % port, timeout=0.3), "zgrid server")
        listener.shutdown(socket.SHUT_RDWR)
    thread.join(10)
    with socket.socket() as silent:  # It has a port of its own, and does not listen
        silent.bind(("127.0.0.1", 0))
        raises(zgrid.Unavailable, lambda: zgrid.connect("127.0.0.1:%d" % silent.getsockname()[1], timeout=0.3), "refused")
    raises(ValueError, lambda: zgrid.connect("redis://127.0.0.1/"), "must begin with zgrid://")
    raises(ValueError, lambda: zgrid.connect("127.0.0.1", timeout=0), "timeout")
    raises(ValueError, lambda: zgrid.connect("127.0.0.1", codec="yaml"), "yaml")


CHECKS = (check_names, check_steps, check_steps_aio, check_mapping, check_locks, check_messages,
          check_no_subscribers, check_aio, check_aio_loops, check_near, check_threads, check_fork, check_large, check_close,
          check_stalled_thread,
          check_bad_servers, check_none, check_fenced_reads, check_shared_lock, check_cancelled_wait, check_signal_handler,
          check_frequent_signals, check_busy_subscriber, check_gaps, check_gaps_aio, check_unconfirmed_gap,
          check_unconfirmed_gap_aio, check_locks_aio, check_addresses)


def main(endpoint):
    failed = 0
    for check in CHECKS:
        faulthandler.dump_traceback_later(HANG)
        try:
            if inspect.iscoroutinefunction(check):
                asyncio.run(asyncio.wait_for(check(endpoint), HANG))
            else:
                check(endpoint)
        except Exception as fault:
            failed += 1
            print("FAILED: %s: %s: %s" % (check.__name__, type(fault).__name__, fault))
            traceback.print_exc()  # For a coroutine that timed out, this shows where it was waiting.
    faulthandler.cancel_dump_traceback_later()
    print("server: %d passed, %d failed" % (len(CHECKS) - failed, failed))
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
