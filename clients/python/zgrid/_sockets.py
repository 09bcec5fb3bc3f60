"""sockets: executes plans for threads that wait for them.

One of the threads that wait reads for all (it leads), the others sleep until their calls are done or the leader has left.
Short-lived threads connect to host names and withdraw abandoned requests for locks and jobs.

A signal handler or finalizer can run in the middle of any call, and stay there. So no wait here is unlimited: a follower
replaces a leader that is overdue, and a call from the handler itself uses a spare set of connections.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import select
import selectors
import socket
import ssl
import sys
import threading
import time
import weakref
from collections import deque
from concurrent.futures import Future
from functools import partial
from time import monotonic
from typing import Any, Callable, Deque, Dict, List, Optional, Sequence, Set, Tuple, TypeVar

from . import errors as E
from ._core import CONNECT_MIN, RELEASE_TIME, Machine
from ._network import Resolver, describe, dial, discard, in_background, is_numeric, start_connecting
from ._plans import Plan, ping
from ._requests import DONE, NEVER, Call, Link, Request
from ._safety import Safety
from ._url import address
from ._wire import Cause

T = TypeVar("T")
JUST = 0.001
IDLE = 0.02  # Seconds without a look at the sockets
TURN_MS = 500  # How long a leader waits at most
TURN = TURN_MS / 1000
SERVE_MAX = 60.0  # The same in seconds for `serve`, whose thread runs no signal handlers
GRACE = 0.25  # Seconds that a leader may be overdue
POSTED_MAX = 4096  # Beyond this, the oldest posted requests are dropped
READING, WRITING = selectors.EVENT_READ, selectors.EVENT_READ | selectors.EVENT_WRITE


class Stalled(Exception):
    """Another thread has kept the lock beyond the deadline of a call."""


class Wire:
    """The socket of a link."""

    def __init__(self, link: Link) -> None:
        self.link = link
        self.unsent = memoryview(b"")
        self.dialing: Optional["Future[socket.socket]"] = None
        self.sock: Any = None
        self.events = 0
        self.poll: Any = None  # For this socket and the bell alone
        self.number = -1
        self.shaking = False  # Its handshake of TLS is not over


class Sockets:
    lock: threading.RLock
    selector: selectors.BaseSelector
    bell: socket.socket
    rope: socket.socket

    def __init__(self, endpoints: Sequence[str], timeout: float, greet: Callable[[Machine], None],
                 safety: Safety = Safety()) -> None:
        self.endpoints, self.timeout, self.greet, self.safety = endpoints, timeout, greet, safety
        self.closed = False
        self.may_block = True              # Whether to connect in the calling thread if no other can be started
        self.close_by = NEVER              # Requests may finish until then; 0 once the sockets may be closed
        self.closer: Optional[int] = None  # The thread that finishes closing when its interrupted call returns
        self.begin()
        _alive.add(self)

    def begin(self) -> None:
        """Also after a fork: the child has its own connections and sessions."""
        self.machine = Machine(self.endpoints, self.timeout, self.safety)
        self.greet(self.machine)
        self.resolver = Resolver()
        self.dialing: List[Wire] = []
        self.is_open = False                   # The lock, selector and bell exist; see _open
        self.opening: Dict[str, Tuple[Any, ...]] = {}
        self.inside: Dict[int, bool] = {}      # Threads in a call; True after an exception that left the state intact
        self.spare: Optional[Sockets] = None   # For calls that interrupt a call of the same thread
        self.damaged = False                   # An exception has interrupted a change of the state
        self.cancelling = self.withdrawing = self.posting = False
        self.posted: Deque[Request] = deque(maxlen=POSTED_MAX)
        self.leading: Any = None               # The leader's call or request
        self.narrow = False                    # The leader waits for one server only
        self.polling = False  # A replaced leader may still be in poll(), which only one thread may call.
        self.read_at = 0.0
        self.until = 0.0                       # When the leader wakes up by itself
        self.sleepers: Set[Any] = set()

    def _open(self) -> None:
        """Runs at first use and not at the fork, because a gevent worker patches these classes in between."""
        selector, (bell, rope) = selectors.DefaultSelector(), socket.socketpair()
        bell.setblocking(False)
        rope.setblocking(False)
        selector.register(bell, READING, None)
        #  Unlike Lock, an RLock cannot be released by a thread that failed to get it.
        mine = threading.RLock(), selector, bell, rope
        chosen = self.opening.setdefault("parts", mine)  # If several threads get here, all use the first one's parts.
        if chosen is not mine:
            selector.close()
            bell.close()
            rope.close()
        self.lock, self.selector, self.bell, self.rope = chosen
        self.is_open = True

    def forked(self) -> None:
        """In the child: the parent goes on with the connections, so nothing is sent, nor taken from its selector."""
        if self.is_open:
            self.selector.close()
            self._close_sockets()
        if not self.closed:
            self.begin()

    def _close_sockets(self) -> None:
        for link in set(self.machine.links.values()) | set(self.machine.closes):
            if link.transport and link.transport.sock:
                link.transport.sock.close()
                link.transport = None
        self.bell.close()
        self.rope.close()

    def close(self, releases: Callable[[], List[Request]] = list, timeout: float = NEVER) -> None:
        """Gives pending requests the timeout to finish, and then sends `releases()`."""
        if self.closed:
            return
        self.close_by, self.closed = monotonic() + min(timeout, self.timeout), True
        self.ring()
        if threading.get_ident() in self.inside:
            #  A signal handler cannot use the connections of the call that it has interrupted.
            self.closer = threading.get_ident()
            self._spare().close(releases)
            return
        if self.spare:
            self.spare.close()
        self._finish_closing(releases)

    def _finish_closing(self, releases: Callable[[], List[Request]]) -> None:
        def wind_down(_: List[Request]) -> None:
            self.machine.wind_down(monotonic())
            self._drain()
            if requests := releases():
                self.close_by = max(self.close_by, monotonic() + RELEASE_TIME)
                self.machine.ask(Call(requests), monotonic())
                self._drain()
            if not self.damaged:
                self.machine.end_sessions()
                self._act(monotonic())
        self.closer = None
        try:
            with contextlib.suppress(Stalled):
                self._guarded(wind_down, [], True)
        finally:
            self.close_by = 0.0
            self.ring()
            self._end()

    def _drain(self) -> None:
        """Waits for the other threads too, because they may have a lock or job to give back."""
        call = Call([])
        call.deadline = self.close_by
        while (not self.machine.is_idle() or len(self.inside) > 1) and (now := monotonic()) < self.close_by:
            self._act(now)
            if self.machine.is_idle() or (self.leading and now < self.until + GRACE):
                self.ring()
                self._unlocked(self.close_by, time.sleep, IDLE / 4)
            else:
                self._lead(call)

    def _end(self) -> None:
        """The last thread to leave a closed handle closes the sockets."""
        if self.is_open and not self.close_by and not self.inside and self.lock.acquire(True, GRACE):
            try:
                for wire in self.dialing:
                    self._drop(wire)
                self.selector.close()
                self._close_sockets()
            finally:
                self.lock.release()

    def run(self, plan: Plan[T]) -> T:
        """Executes a plan and returns its result."""
        requests, result = plan
        if requests:
            try:
                if not self._guarded(self._execute, requests):
                    self._execute_nested(requests)
            except Stalled:
                kind = E.Maybe if any(request.writes for request in requests) else E.Timeout
                raise kind("timed out waiting for another thread, which may be stuck in a signal handler") from None
        return result(requests)

    def serve(self, calls: List[Call], until: Callable[[], float]) -> None:
        """Sends calls that no thread waits for, and serves the connections once. It waits no longer than `until()`."""
        def action(_: List[Request]) -> None:
            now = monotonic()
            if calls and now - self.read_at > IDLE:
                self._read(self.selector.select(0), now)
            for call in calls:
                self.machine.ask(call, now)
            self._act(now)
            idle = Call([])
            idle.deadline = now + self.timeout
            self._lead(idle, min(until() - monotonic(), SERVE_MAX))
        self._guarded(action, [])

    def glance(self) -> None:
        """Reads what has arrived, without waiting, unless another call just has."""
        if monotonic() - self.read_at > JUST and not self.leading and not self.closed:
            with contextlib.suppress(Stalled):
                self._guarded(self._glance, [])

    def cancel(self, request: Request) -> None:
        """Ends the wait of a LOCK, TAKE, CHANGES or WAIT. It takes no lock, so that a signal handler can call it."""
        request.cancelled = self.cancelling = True
        self.ring()
        if self.spare:
            self.spare.cancel(request)

    def post(self, request: Request) -> None:
        """Sends a request from a background thread. Those cannot start while the interpreter shuts down."""
        self.posted.append(request)
        if not (self.posting or self.closed or sys.is_finalizing()):
            self.posting = True
            in_background("post", self._send_posted)

    def _send_posted(self) -> None:
        while True:
            with contextlib.suppress(E.Error, IndexError):
                self.run(([self.posted.popleft()], len))
            self.posting = False
            if not self.posted:
                return
            self.posting = True

    def _guarded(self, action: Callable[[List[Request]], None], requests: List[Request], closing: bool = False) -> bool:
        """Runs an action with the lock held. Returns False instead if this thread is in the middle of another one."""
        if not self.is_open:
            self._open()
        me, inside, lock = threading.get_ident(), self.inside, self.lock
        if me in inside:
            return False
        try:
            inside[me] = True
            if not lock.acquire(False) and not lock.acquire(True, self.timeout):
                raise Stalled
            if self.closed and not closing:
                raise E.Closed("the client is closed")
            inside[me] = False
            action(requests)
            return True
        except BaseException:
            self.damaged = self.damaged or not inside.get(me, True)
            raise
        finally:
            inside.pop(me, None)
            try:
                lock.release()
            except RuntimeError:  # The wait for the lock has timed out, or was interrupted.
                pass
            if self.closed:
                if self.closer == me:
                    self._finish_closing(list)
                self._end()

    def _unlocked(self, deadline: float, wait: Callable[[Any], T], limit: float) -> T:
        """Releases the lock for the duration of a wait."""
        lock, inside = self.lock, self.inside
        lock.release()
        try:
            return wait(limit)
        except BaseException:
            inside[threading.get_ident()] = True
            raise
        finally:
            if inside is not self.inside:  # Unlike a thread, a greenlet survives a fork.
                inside[threading.get_ident()] = True
                raise E.Closed("the request belongs to the parent process")
            if not lock.acquire(False) and not lock.acquire(True, max(deadline - monotonic(), TURN)):
                inside[threading.get_ident()] = True
                raise Stalled

    def _spare(self) -> "Sockets":
        if not self.spare:
            endpoints = list(dict.fromkeys([*self.endpoints, *self.machine.search.routers]))
            self.spare = Sockets(endpoints, self.timeout, lambda _: None, self.safety)
            self.spare.machine.identity = self.machine.identity
        return self.spare

    def _execute_nested(self, requests: List[Request]) -> None:
        if self.closed:
            raise E.Closed("the client is closed")
        machine = self.machine
        try:
            self._spare().run((requests, len))
        finally:
            if machine.on_invalidate and any(request.writes for request in requests):
                machine.on_invalidate(None, None)  # The near cache does not see the spare's writes.

    def _glance(self, _: List[Request]) -> None:
        if not self.leading:
            self._read(self.selector.select(0), monotonic())

    def _execute(self, requests: List[Request]) -> None:
        now, first, data, machine = monotonic(), requests[0], None, self.machine
        try:
            if not (self.leading or self.sleepers):
                if now - self.read_at > IDLE or self.damaged:
                    self._read(self.selector.select(0), now)  # Has a server gone meanwhile?
                if len(requests) == 1:
                    data = self.machine.ask_one(first, now)
            if data is None or not self._exchange(first, data, now):
                self._wait(requests, now, data is not None)
        except BaseException:
            if first.acquires and machine is self.machine:
                self._disown(first)
            raise

    def _disown(self, request: Request) -> None:
        """Gives back the lock or job of a call that ends with an exception."""
        if self.lock.acquire(True, GRACE):
            try:
                if request.status == E.OK:
                    self.machine.give_back(request, monotonic())
                elif request.call:
                    self.machine.abandon(request.call, monotonic())
            finally:
                self.lock.release()
            self._start_withdrawing()

    def _wait(self, requests: List[Request], now: float, asked: bool = False) -> None:
        """Leads or follows until all are done."""
        machine, call = self.machine, Call(requests)
        try:
            if asked:
                machine.adopt(call, now)
            else:
                machine.ask(call, now)
            if requests[0].cancelled:
                machine.abandon(call, now)
            self._act(now)
            while call.left:
                if self.closed and (requests[0].ends_on_close or monotonic() >= self.close_by):
                    break
                if self.leading and monotonic() < self.until + GRACE:
                    self._follow(call)
                else:
                    self._lead(call)
            if self.closed and (call.left or requests[0].ends_on_close):
                self.inside[threading.get_ident()] = True
                raise E.Closed("the client was closed during the request")
        finally:
            #  The lock is held already, unless the wait for it has failed.
            if machine is self.machine and self.lock.acquire(True, GRACE):
                try:
                    if call.left:
                        machine.abandon(call, monotonic())
                    if not self.leading:
                        self._leave()
                finally:
                    self.lock.release()
        if requests[0].status == E.MAYBE and requests[0].acquires:
            self._start_withdrawing()

    def _start_withdrawing(self) -> None:
        if self.closed:
            self.ring()  # The closing thread does it.
        elif not self.withdrawing:
            self.withdrawing = True
            in_background("unlock", self._withdraw)

    def _withdraw(self) -> None:
        """Keeps the connections moving until no lock or job can be left with a caller that has stopped waiting for it."""
        while True:
            with contextlib.suppress(E.Error):
                self.run(ping())
            self.withdrawing = False
            with self.lock:
                if self.closed or not self.machine.has_forsaken() or threading.get_ident() in self.inside:
                    return
            self.withdrawing = True
            time.sleep(IDLE)

    def _exchange(self, request: Request, data: bytes, now: float) -> bool:
        """The usual case: one request, and nobody else has asked anything. False: there is more to do."""
        machine, link = self.machine, request.link
        wire = link.transport  # type: ignore
        try:
            sent = wire.sock.send(data) if wire.poll and not self.polling else 0
        except OSError:
            sent = 0
        if sent < len(data):
            link.out.append(data[sent:])  # type: ignore
            machine.sends.append(link)  # type: ignore
            return False
        self.leading, self.narrow, self.until = request, True, now + TURN
        try:
            self.polling = True
            ready = self._unlocked(now + self.timeout, wire.poll.poll, TURN_MS)
        except BaseException:
            request.call = Call([request])  # The next leader gives it up.
            request.call.deadline = machine.look_at = now
            raise
        finally:
            self.polling = False
            replaced = self.leading is not request
            if not replaced:
                self.leading, self.narrow = None, False
        if replaced:
            return False
        if len(ready) == 1 and ready[0][0] == wire.number and link.transport is wire:  # type: ignore
            self.read_at = now = monotonic()
            try:
                data = wire.sock.recv(65536)
            except OSError:
                data = b""
            if not data:
                return False  # The usual way finds out why
            machine.receive(link, data, now)  # type: ignore
        return request.state == DONE and not (self.sleepers or self.closed or machine.busy or machine.closes)

    def _leave(self) -> None:
        """The next one that waits leads."""
        if self.sleepers:
            self.sleepers.pop().release()

    def _follow(self, call: Call) -> None:
        """Sleeps until the call is done, nobody leads, or the leader is overdue."""
        now = monotonic()
        if self.narrow or self.machine.next_at() < self.until:
            self.until = min(self.until, now)
            self.ring()
        gate = threading.Lock()
        gate.acquire()
        call.waiter = gate
        self.sleepers.add(gate)
        try:
            self._unlocked(call.deadline, partial(gate.acquire, True), max(0.0, self.until + GRACE - now))
        finally:
            self.sleepers.discard(gate)

    def _lead(self, call: Call, seconds: float = TURN) -> None:
        """Waits for the sockets once."""
        now = monotonic()
        due = min(self.machine.next_at(), now + seconds, self.close_by)
        self.until = now if self.damaged or self.cancelling else max(now, due)
        self.leading, self.narrow = call, False
        try:
            ready = self._unlocked(call.deadline, self.selector.select, self.until - now)
        finally:
            replaced = self.leading is not call
            if not replaced:
                self.leading = None
        if not replaced:
            #  A signal handler may have used up the time, so look at the sockets again before judging any server.
            now = monotonic()
            self._read(ready or self.selector.select(0), now)

    def _read(self, ready: List[Any], now: float) -> None:
        machine, self.read_at = self.machine, now
        if self.damaged:
            self.damaged, ready = False, []
            machine.reset(now)
        for key, events in ready:
            wire = key.data
            if wire is None:
                with contextlib.suppress(BlockingIOError):
                    self.bell.recv(4096)
            elif wire.link.transport is not wire:
                self._drop(wire)  # An exception may have kept it from being closed.
            else:
                if events & selectors.EVENT_WRITE or wire.shaking:
                    self._writable(wire, now)
                if events & READING and wire.link.transport is wire and wire.sock and not wire.shaking:
                    self._readable(wire, now)
        if self.cancelling:
            self.cancelling = False
            for request in machine.unfinished():
                if request.cancelled and request.call:
                    machine.abandon(request.call, now)
        if machine.next_at() <= now:
            machine.tick(now)
        self._act(now)

    def _readable(self, wire: Wire, now: float) -> None:
        link = wire.link
        try:
            data = wire.sock.recv(max(65536, min(link.frames.wanted, 1 << 20)))
        except (BlockingIOError, InterruptedError):
            return
        except OSError as fault:
            self._broken(wire, describe(fault, wire.link.frames.open), now)
            return
        if data:
            self.machine.receive(link, data, now)
        else:
            self._broken(wire, Cause("connection closed by the server"), now)

    def _broken(self, wire: Wire, why: Cause, now: float) -> None:
        self._drop(wire)
        wire.link.transport = None
        self.machine.closed(wire.link, why, now)

    def _drop(self, wire: Wire) -> None:
        if wire.dialing:
            discard(wire.dialing)
            wire.dialing = None
        if wire.sock:
            if wire.events:
                self.selector.unregister(wire.sock)
            wire.sock.close()
        wire.sock, wire.events = None, 0

    def _act(self, now: float) -> None:
        """Does what the machine wants."""
        machine = self.machine
        if self.dialing:
            self._adopt_dialed(now)
        while machine.busy or machine.sends or machine.closes or machine.connects:
            machine.flush(now)
            closes, machine.closes = machine.closes, []
            for link in closes:
                if link.transport:
                    self._drop(link.transport)
                    link.transport = None
            connects, machine.connects = machine.connects, []
            for link in connects:
                self._connect(link, now)
            sends, machine.sends = machine.sends, []
            for link in sends:
                if link.transport and link.transport.sock and link.out and not link.transport.shaking:
                    self._send(link.transport, now)
        if machine.finished:
            for call in machine.finished:
                if call.waiter in self.sleepers:
                    self.sleepers.discard(call.waiter)
                    call.waiter.release()
            machine.finished.clear()

    def _connect(self, link: Link, now: float) -> None:
        wire = link.transport = Wire(link)
        try:
            host, port = address(link.endpoint)
            if is_numeric(host):
                self._adopt(wire, start_connecting(host, port))
                return
            wire.dialing = dial(self.resolver, host, port, max(self.timeout, CONNECT_MIN), self.may_block)
        except (OSError, ValueError) as fault:
            self._broken(wire, describe(fault), now)
            return
        wire.dialing.add_done_callback(lambda _: self.ring())
        self.dialing.append(wire)

    def _adopt_dialed(self, now: float) -> None:
        """Takes over the sockets that were connected in the background."""
        for wire in self.dialing:
            dialing = wire.dialing
            if dialing and dialing.done():
                wire.dialing = None
                try:
                    self._adopt(wire, dialing.result())
                except OSError as fault:
                    self._broken(wire, describe(fault, wire.link.frames.open), now)
        self.dialing = [wire for wire in self.dialing if wire.dialing]

    def _adopt(self, wire: Wire, sock: socket.socket) -> None:
        wire.sock, wire.shaking = sock, self.safety.context is not None
        self._watch(wire, WRITING)

    def _watch(self, wire: Wire, events: int) -> None:
        if wire.events == events:
            return
        if wire.events:
            self.selector.modify(wire.sock, events, wire)
        else:
            self.selector.register(wire.sock, events, wire)
        wire.events = events
        if self.leading:
            self.ring()

    def _writable(self, wire: Wire, now: float) -> None:
        fault = wire.sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        if fault:
            self._broken(wire, Cause(os.strerror(fault)), now)
        elif not wire.shaking or self._shake(wire, now):
            self._send(wire, now)

    def _shake(self, wire: Wire, now: float) -> bool:
        """A step of the handshake of TLS. True: it is over."""
        wire.link.reached = True
        try:
            if not isinstance(wire.sock, ssl.SSLSocket):
                wire.sock = self.safety.seal(wire.sock, address(wire.link.endpoint)[0])
            wire.sock.do_handshake()
            wire.shaking = False
        except ssl.SSLWantReadError:
            self._watch(wire, READING)
        except ssl.SSLWantWriteError:
            self._watch(wire, WRITING)
        except (OSError, ValueError) as fault:
            self._broken(wire, describe(fault), now)
        return not wire.shaking

    def _send(self, wire: Wire, now: float) -> None:
        link = wire.link
        while wire.unsent or link.out:
            if not wire.unsent:
                wire.unsent = memoryview(link.out[0] if len(link.out) == 1 else b"".join(link.out))
                link.out = []
            try:
                sent = wire.sock.send(wire.unsent)
            except (BlockingIOError, InterruptedError):
                break
            except OSError as fault:
                self._broken(wire, describe(fault, wire.link.frames.open), now)
                return
            wire.unsent = wire.unsent[sent:]
        self._watch(wire, WRITING if wire.unsent else READING)
        if wire.poll is None and hasattr(select, "poll"):
            wire.poll, wire.number = select.poll(), wire.sock.fileno()
            wire.poll.register(wire.number, select.POLLIN)
            wire.poll.register(self.bell, select.POLLIN)

    def ring(self) -> None:
        """Wakes the leader up."""
        try:
            if self.is_open:
                self.rope.send(b"!")
        except OSError:  # It has been rung already, or a lookup has outlived the handle
            pass


_alive: "weakref.WeakSet[Sockets]" = weakref.WeakSet()


def _forked() -> None:
    for sockets in list(_alive):
        sockets.forked()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_forked)
