"""core: the state machine of a client, without sockets and clocks. doc/reference/protocol.md, section 14, has its rules.

A front end hands over requests (ask), bytes (receive), lost connections (closed) and the time (tick). After each of
these it opens the links in `connects`, closes those in `closes`, and sends `out` of those in `sends`. Calls that are
done are in `finished`. clients/cases.json has test cases.

A request is QUEUED at a link, FLYING once it is sent, and LATER while it waits for another attempt. The rules that
keep the requests for a key in order are in _ordering.py.

SPDX-License-Identifier: MPL-2.0
"""
from typing import Any, Callable, Dict, List, Optional, Sequence

from . import _batches
from . import errors as E
from ._identity import Identity
from ._ordering import Lane, Parking, ReadGate, Runs, TransactionGate
from ._requests import (BODY, CONNECTING, DONE, FLYING, IDLE, LATER, NEVER, OPEN, POLL_SLOT, POLLS, QUEUED, READ, SILENCE,
                        UNGUARDED, WAITS, WRITE, Call, Link, Request, note_congestion)
from ._safety import Safety
from ._search import Search
from ._sessions import Heads, SessionUse
from ._wire import ASK_FOR_PROGRESS, SIGNATURE, Broken, Cause, Frames, frame, packer, unpacker

RELEASE_TIME = 0.5  # Seconds that closing still has for releasing locks if other requests use up its timeout
CONNECT_MIN = 5.0   # A connection attempt gets the timeout, but at least this long
LEARN_PAUSE = 0.1   # Between two questions for routes
LEARN_AGAIN = 10.0  # While in use
LEARN_WAITING = 1.5  # While a LOCK waits, because its silence does not show whether the router is alive
LEARN_ISOLATED = 1.0  # While the router has no quorum
SHUN = 2.0          # An owner that was silent is avoided for so long
BATCH = 256         # Requests in a message: more gain nothing
CHARGE = 64         # Bytes of a WITH record


class Machine:
    def __init__(self, endpoints: Sequence[str], timeout: float = 5.0, safety: Safety = Safety()) -> None:
        self.timeout, self.safety, self.learn_again = timeout, safety, LEARN_AGAIN
        self.pack, self.unpacker, self.fed = packer(), unpacker(), 0
        self.links: Dict[str, Link] = {}
        self.router: Optional[Link] = None
        self.owners: List[Optional[Link]] = []  # By partition
        self.epoch = 0
        self.older = 0              # Tables in a row that were older than this one
        self.pubsub: List[str] = []
        self.session: Optional[bytes] = None
        self.session_from = 0       # Requests up to this id may belong to an earlier session
        self.heads = Heads(self.pack)
        self.lock_session: Optional[bytes] = None  # LOCK waits, and would hold back the ack of the others
        self.era = self.lock_era = -1
        self.use, self.lock_use = SessionUse({}), SessionUse({})
        self.window, self.window_bytes, self.batch, self.frame_max = 1, 1 << 16, 1, 1 << 16
        self.now = 0.0              # As the front end said last
        self.last_id = 1            # 1 is the id of WITH
        self.open: Dict[int, Request] = {}      # In the order of their ids
        self.locks: Dict[int, Request] = {}     # Those that wait for a lock
        self.polls: Dict[int, Request] = {}     # Those that wait for changes or jobs; they hold back no ack
        self.questions: Dict[int, Request] = {}  # The client's own
        self.later: Dict[int, Lane] = {}
        self.gate: Optional[TransactionGate] = None    # Exists only while a TRANSACT is unanswered or a request is held
        self.runs: Optional[Runs] = None  # Set by a front end whose calls do not wait for each other
        self.read_gate: Optional[ReadGate] = None  # Likewise
        self.parking = Parking()
        self.identity = Identity()  # A front end replaces it with the client's.
        self.later_at = self.look_at = self.learn_at = NEVER
        self.learned_at = -NEVER
        self.asked_at = NEVER       # When the router was asked for routes, until it answers
        self.refused_from = NEVER   # Since when the router only refuses
        self.refused_for = 1.0
        self.busy: List[Link] = []
        self.connects: List[Link] = []
        self.closes: List[Link] = []
        self.sends: List[Link] = []
        self.finished: List[Call] = []
        self.on_invalidate: Optional[Callable[[Optional[Link], Any], None]] = None
        self.on_done: Optional[Callable[[Request], None]] = None  # Before anybody is told
        self.on_connected: Callable[[bool], None] = lambda connected: None  # May repeat the same value
        self.search = Search(self, list(endpoints))

    # ---------------------------------------------------------------------------------------------
    # What a front end calls

    def ask(self, call: Call, now: float) -> None:
        """Takes new requests. flush sends them."""
        self.now = now
        call.begin(now, call.requests[0].timeout or self.timeout)
        self.look_at = min(self.look_at, call.deadline, call.requests[0].limit)
        if call.requests[0].background:
            self.search.hurry()
        number, pack, opened, read_gate = self.last_id, self.pack, self.open, self.read_gate
        owners, count = self.owners, len(self.owners)
        if self.gate is None and call.requests[0].record[0] == "TRANSACT":
            self.gate = TransactionGate(opened.values())
        calm = count and self.session and not self.later and not self.gate
        for request in call.requests:
            number += 1
            request.id, request.call = number, call
            request.data = pack((number,) + request.record)
            if request.kind <= WRITE:
                opened[number] = request
                if calm and request.slot >= 0:
                    link = owners[request.slot * count >> 14]
                    if link is not None and not link.shunned_until:  # The usual case, without calls
                        if read_gate and not read_gate.admit(request):
                            continue
                        if request.kind:
                            request.guard = self.session
                            self.use.slots[request.slot] = 1
                        request.link = link
                        if not link.dirty:
                            link.dirty = True
                            self.busy.append(link)
                        link.queue.append(request)
                        continue
            elif request.kind >= WAITS:
                call.deadline += request.record[4].get("wait", 0) / 1000
                self._table(request)[number] = request
            else:
                opened[number] = request
            if self.gate is None or self.gate.admit(request):
                self._start(request)
        self.last_id = number
        if now - self.learned_at > self.learn_again and self.router:
            self.learn_soon()

    def ask_one(self, request: Request, now: float) -> Optional[bytes]:
        """ask and flush at once, for a request that is alone: what to send to request.link. None: it is no such case.
        If there is no final reply, it needs a Call (adopt)."""
        owners = self.owners
        if not owners or self.later or self.busy or request.kind > WRITE or request.slot < 0 or not self.session \
                or now - self.learned_at > self.learn_again or request.timeout or self.gate or request.limit != NEVER:
            return None
        link = owners[request.slot * len(owners) >> 14]
        if link is None or link.state != OPEN or link.shunned_until or link.flying or link.queue or link.out:
            return None
        self.last_id = request.id = number = self.last_id + 1
        data = request.data = self.pack((number,) + request.record)
        if len(data) > BODY:
            return None
        self.open[number] = request
        request.link, request.state, request.sent_at = link, FLYING, now
        link.flying, link.bytes = 1, len(data) + CHARGE
        if request.kind == WRITE:
            request.guard = self.session
            self.use.slots[request.slot] = 1
            data = self.heads.encode(self.session, next(iter(self.open)), now) + data
        return frame(SIGNATURE + data)

    def adopt(self, call: Call, now: float) -> None:
        """The request of ask_one goes on as any other."""
        call.asked_at, call.deadline = now, now + self.timeout
        self.look_at = min(self.look_at, now + SILENCE, call.deadline)
        for request in call.requests:
            request.call = call
            call.left -= request.state == DONE

    def abandon(self, call: Call, now: float) -> None:
        """Nobody waits for it any more. What was not sent never is."""
        self.now = now
        for request in call.requests:
            if request.state != DONE:
                self._give_up(request)

    def end_reservation(self, reservation: Request, now: float) -> None:
        """Starts the requests that have waited behind a reservation."""
        self.now = now
        if self.gate:
            self._open_gate(reservation)

    def give_back(self, granted: Request, now: float) -> None:
        """Releases a lock or job that was granted although nobody waits for it any more."""
        release = granted.undo()
        release.forsaken = now + self.timeout
        self.ask(Call([release]), now)

    def wind_down(self, now: float) -> None:
        """Abandons the calls that a closing client does not wait for."""
        for request in self.unfinished():
            if request.call and request.ends_on_close:
                self.abandon(request.call, now)

    def end_sessions(self) -> None:
        """Tells the router that the sessions have ended. Nothing waits for a reply, because they expire anyway."""
        #  BYE could overtake and cancel an unanswered write, such as the release of a lock.
        if self.router is None or self.router.state != OPEN or not self.is_idle():
            return
        records = (self.use.bye_records() + self.lock_use.bye_records())[:self.window]
        parts = [self.pack((number,) + record) for number, record in enumerate(records, self.last_id + 1)]
        self.last_id += len(parts)
        for at in range(0, len(parts), self.batch):
            self.router.out.append(frame(SIGNATURE + b"".join(parts[at:at + self.batch])))
        self.sends.append(self.router)

    def is_idle(self) -> bool:
        return not (self.open or self.locks)

    def unfinished(self) -> List[Request]:
        """The requests of the program."""
        return [*self.open.values(), *self.locks.values(), *self.polls.values()]

    def has_forsaken(self) -> bool:
        """Whether an abandoned LOCK or TAKE still has to be withdrawn or released."""
        return any(request.forsaken for request in [*self.locks.values(), *self.open.values()])

    def reset(self, now: float) -> None:
        """Drops all connections, because an exception may have interrupted the handling of their bytes."""
        self.now = self.look_at = now
        self.unpacker, self.fed, self.busy = unpacker(), 0, []
        self.last_id = max([self.last_id, *self.open, *self.locks, *self.polls])
        links = list(self.links.values())
        for link in links:
            link.dirty = False
        for link in links:
            if link.state != IDLE or link.queue:
                self.closes.append(link)
                self._drop(link, Cause("interrupted"))
        self.connects = []
        if self.gate:
            for request in self.gate.unanswered():
                if self.gate and request.id not in self.open:
                    self._open_gate(request)

    def flush(self, now: float) -> None:
        """Puts what was asked since the last time into messages."""
        self.now = now
        busy, self.busy = self.busy, []
        for link in busy:
            link.dirty = False
            if link.state == OPEN:
                self._write(link)
            elif link.state == IDLE and link.queue:
                link.state, link.since, link.frames = CONNECTING, now, Frames(b"DEALER", self.safety.login())
                link.out, link.reached = [link.frames.begin()], False
                self.connects.append(link)
                self.look_at = min(self.look_at, now + SILENCE)

    def receive(self, link: Link, data: bytes, now: float) -> None:
        self.now = now
        link.heard_at = now
        frames = link.frames
        try:
            if data[:1] == b"\0" and data[1] == len(data) - 2 and frames.open and not (frames.rest or frames.parts):
                if data[2:5] == SIGNATURE:
                    self._replies(link, data, 5)  # One short message: the usual case
                if link.queue:
                    self._stir(link)
                return
            was_open = frames.open
            messages = frames.feed(data)
            link.note_progress(*frames.take_progress(), now)
            if frames.answer:
                link.out.append(frames.answer)
                frames.answer = b""
                self.sends.append(link)
            if link.state == CONNECTING and frames.open and not was_open:
                link.out.append(ASK_FOR_PROGRESS)
                self.sends.append(link)
                self._verify(link)
            for message in messages:
                if message[-1][:3] == SIGNATURE:
                    self._replies(link, message[-1], 3)
        except Broken as fault:
            self.unpacker, self.fed = unpacker(), 0
            self.closes.append(link)
            self._drop(link, fault.cause)
        except (ValueError, TypeError, LookupError, OverflowError) as fault:
            self.unpacker, self.fed = unpacker(), 0
            self.closes.append(link)
            self._drop(link, Cause("malformed reply: %r" % fault))
            return
        if link.queue:
            self._stir(link)

    def closed(self, link: Link, why: Cause, now: float) -> None:
        """The connection has ended, or could not be made."""
        self.now = now
        self._drop(link, why)

    def tick(self, now: float) -> None:
        """Does what is due."""
        self.now = now
        if min(self.look_at, self.search.router_silent_at()) <= now:  # A look may find congestion that explains the silence.
            self._look()
        if self.learn_at <= now:
            self._learn()
        if self.search.router_silent_at() <= now:
            self.asked_at = NEVER
            self.search.begin(True)
        self.search.tick()
        if self.later_at <= now:
            self._release()

    def next_at(self) -> float:
        """When tick has something to do next."""
        return min(self.look_at, self.later_at, self.learn_at, self.search.router_silent_at(), self.search.due)

    # ---------------------------------------------------------------------------------------------
    # Sending

    def _table(self, request: Request) -> Dict[int, Request]:
        return self.open if request.kind < WAITS else self.locks if request.kind == WAITS else self.polls

    def _use_of(self, request: Request) -> SessionUse:
        return self.lock_use if request.kind == WAITS else self.use

    def _target(self, request: Request) -> Optional[Link]:
        owners = self.owners
        if owners and request.slot >= 0 and request.moves <= 3:
            link = owners[request.slot * len(owners) >> 14]
            if link is not None and not link.shunned_until:
                return link
        return self.router

    def _stir(self, link: Link) -> None:
        if not link.dirty:
            link.dirty = True
            self.busy.append(link)

    def _is_behind_lane(self, request: Request) -> bool:
        lane = self.later.get(request.slot)
        return lane is not None and lane.precedes(request) and not request.unordered

    def _might_overtake(self, request: Request) -> bool:
        """Whether an earlier request for its key was rejected after this one was queued, or may still be rejected."""
        if request.slot < 0 or request.kind >= WAITS or request.unordered:
            return False
        return self._is_behind_lane(request) or (self.runs is not None and self.runs.blocks(request))

    def _open_gate(self, answered: Request) -> None:
        """Sends the requests that were held only for this one."""
        gate = self.gate
        assert gate
        for request in gate.finish(answered):
            if request.batch is None and not gate.losers.absorb(request, answered, self.last_id):
                self._start(_batches.combine(self, gate, request))
        _batches.finished(self, gate, answered)
        gate.losers.answer(self._finish)
        if not gate.is_needed():
            self.gate = None

    def _start(self, request: Request) -> None:
        if request.reserves:
            self._finish(request, E.OK)
        elif self.read_gate is None or self.read_gate.admit(request):
            self._place(request)

    def _open_read_gate(self, answered: Request) -> None:
        assert self.read_gate
        for request in self.read_gate.finish(answered):
            self._place(request)

    def _place(self, request: Request) -> None:
        """Queues it, or lets it wait behind others of its slot."""
        if self.later and self._is_behind_lane(request):
            self._postpone(request)
            return
        if request.kind in (WRITE, WAITS) and request.guard is None:
            request.guard = self.session if request.kind == WRITE else self.lock_session
            if request.guard is None:
                self._postpone(request, NEVER)
                if self.router:
                    self.learn_soon()
                else:
                    self.search.begin(True)
                return
            self._use_of(request).slots[request.slot] = 1
        link = self._target(request)
        if link is None:
            self._postpone(request, NEVER)
            self.search.begin(True)
            return
        request.state, request.link = QUEUED, link
        link.queue.append(request)
        link.mixed = link.mixed or request.kind >= WAITS or request.may_park
        if not link.dirty:
            link.dirty = True
            self.busy.append(link)

    def _write(self, link: Link) -> None:
        """As many messages as the window has room for."""
        queue, now = link.queue, self.now
        few = queue if len(queue) <= min(self.batch, self.window - link.flying) else []  # A long queue is never scanned.
        size = sum([len(request.data) for request in few]) + CHARGE * len(few)
        guards = {request.guard for request in few if request.guard}
        unsettled = self.later or (self.runs and next(iter(self.open), 0) <= self.session_from)
        if few is queue and not link.mixed and len(guards) < 2 \
                and size <= min(BODY, self.window_bytes - link.bytes) and not self.parking.parked \
                and not (unsettled and any(map(self._might_overtake, queue))):
            #  The usual case: all fit into one message
            link.queue = []
            link.flying += len(queue)
            link.bytes += size
            for request in queue:
                request.state, request.sent_at = FLYING, now
            if queue:
                self._post(link, queue, guards.pop() if guards else None, False)
        else:
            at = 0
            while at < len(queue):
                before, at = at, self._write_some(link, queue, at)
                if at == before:
                    break
            del queue[:at]
            link.mixed = link.mixed and bool(queue)
        if link.out:
            self.sends.append(link)
            if now + SILENCE < self.look_at:
                self.look_at = now + SILENCE

    def _write_some(self, link: Link, queue: List[Request], first: int) -> int:
        """A message of what fits, from this place on. Returns the place behind it."""
        parts: List[Request] = []
        guard, waits, size, at = None, False, 0, first
        for request in queue[first:first + self.batch]:
            cost = len(request.data) + CHARGE
            if cost > self.frame_max and request.state == QUEUED:
                self._finish(request, E.TOOBIG, None, 0, {"error": "the request is too large"})
                at += 1
                continue
            if link.flying and (link.flying >= self.window or link.bytes + cost > self.window_bytes):
                break
            another = guard and request.guard and request.guard != guard
            if parts and (another or size + cost > BODY or request.kind >= WAITS):
                break
            at += 1
            if request.state != QUEUED or request.link is not link:
                continue  # It was given up
            if self._might_overtake(request):
                self._postpone(request)
                continue
            if (request.may_park or self.parking.parked) and not self.parking.admit(request):
                self.later_at = self.now  # A lane may have been waiting for it.
                continue
            guard, waits = guard or request.guard, request.kind >= WAITS
            parts.append(request)
            request.state, request.sent_at = FLYING, self.now
            if waits:
                break  # A LOCK, CHANGES or WAIT is alone: its reply may take a minute
            size += cost
            link.flying += 1
            link.bytes += cost
        if parts:
            self._post(link, parts, guard, waits)
        return at

    def _post(self, link: Link, requests: List[Request], guard: Optional[bytes], waits: bool) -> None:
        """A message of these records. Behind WITH, all belong to a session; the server may forget its results of
        requests before `ack`."""
        if self.runs:
            parts = self.runs.send(requests)
        else:
            parts = [request.data for request in requests]
        if self.parking.parked:
            parts = list(map(self.parking.encode, requests, parts))
        if guard:
            parts.insert(0, self.heads.encode(guard, next(iter(self.locks if waits else self.open)), self.now))
        link.out.append(frame(SIGNATURE + b"".join(parts)))

    # ---------------------------------------------------------------------------------------------
    # Replies

    def _replies(self, link: Link, body: bytes, start: int) -> None:
        unpack, opened, on_done = self.unpacker, self.open, self.on_done
        unpack.feed(memoryview(body)[start:])
        self.fed += len(body) - start
        size = count = 0
        for reply in unpack:
            try:
                number, status, _, _, meta = reply
            except ValueError:  # Later versions may add elements, and others leave out the last ones
                reply = (reply + [0, None, 0, None])[:5] if len(reply) < 5 else reply[:5]
                number, status, _, _, meta = reply
            request = opened.get(number)
            if request is None:
                self._other(link, reply)
            elif 9 <= status <= 16:  # MAYBE to STALE_REQUEST
                if request.link is link and request.state == FLYING:
                    self._refused(link, request, status, meta or {})
            elif request.link is link and request.state == FLYING and request.followers is None and "dropped" not in (meta or ()):
                #  The usual case of _finish
                del opened[number]
                request.state, request.reply = DONE, reply
                count += 1
                size += len(request.data)
                if on_done is not None:
                    on_done(request)
                if request.blocks_writes:
                    self._open_read_gate(request)
                if self.gate:
                    self._open_gate(request)
                call = request.call
                if call is not None:
                    call.left -= 1
                    if not call.left:
                        call.requests = ()  # No cycle for the garbage collector
                        self.finished.append(call)
                    elif call.patience:
                        call.deadline = self.now + call.patience
                elif request.forsaken and status == E.OK:
                    self.give_back(request, self.now)
            else:
                self._finish(request, *reply[1:])
        if self.later:
            self.later_at = self.now  # A lane may have been waiting for these replies.
        link.flying -= count
        link.bytes -= size + count * CHARGE
        if unpack.tell() != self.fed:
            raise ValueError("truncated data")
        if count and link is self.router:
            self.refused_from, self.refused_for = NEVER, 1.0

    def _finish(self, request: Request, status: int, value: Any = None, version: int = 0, meta: Any = None) -> None:
        status, meta = request.outcome(status, meta)
        self._land(request)
        request.state = DONE
        known = self._table(request)
        if known.get(request.id) is request:
            del known[request.id]
        request.reply = request.id, status, value, version, meta
        if self.on_done:
            self.on_done(request)
        if request.blocks_writes:
            self._open_read_gate(request)
        if self.gate and not (request.reserves and status == E.OK):  # A granted reservation keeps its turn.
            self._open_gate(request)
        call = request.call
        if call is not None:
            call.left -= 1
            if not call.left:
                call.requests = ()
                self.finished.append(call)
            elif call.patience and status in (E.OK, E.NOTFOUND):
                call.deadline = self.now + call.patience
        elif request.forsaken and status == E.OK:
            self.give_back(request, self.now)

    def _other(self, link: Link, reply: Sequence[Any]) -> None:
        """An answer to a LOCK, a CHANGES, a WAIT or the client's own question, a push, or a late reply."""
        number, status, value, version, meta = reply
        waiting = self.locks.get(number) or self.polls.get(number)
        if waiting is not None:
            if not 9 <= status <= 16:
                if waiting.kind == POLLS and link is self.router:
                    self.refused_from, self.refused_for = NEVER, 1.0
                self._finish(waiting, *reply[1:])
            elif waiting.link is link and waiting.state == FLYING:
                self._refused(link, waiting, status, meta or {})
        elif number:
            question = self.questions.pop(number, None)
            if question and question.then:
                self._land(question)
                question.reply = reply
                question.then(link, question)
        elif status == "VIEW" and version > self.epoch:
            self.learn_soon()
        elif status == "INVALIDATE" and self.on_invalidate:
            missed, link.pushes = version != link.pushes + 1, version
            self.on_invalidate(link, None if missed else value)

    def _refused(self, link: Link, request: Request, status: int, meta: Dict[str, Any]) -> None:
        """Nothing has happened, or nobody knows: another attempt, unless there cannot be one."""
        was_parked = request.followers is not None
        self._land(request)
        request.cause, request.refused = str(meta.get("error") or ""), status
        if status in (E.SESSION_EXPIRED, E.STALE_REQUEST):
            if request.doubt:
                self._finish(request, E.MAYBE, None, 0, meta)
                return
            self._expired(request)
            return
        if status == E.MAYBE:
            if request.kind == UNGUARDED:
                self._finish(request, status, None, 0, meta)
                return
            request.doubt = request.writes
        if link is self.router and status != E.BUSY:
            self.search.refused()
        pause = meta.get("retry", 0) / 1000
        if status == E.MOVED:
            pause = self._moved(request, meta)
        elif status in (E.UNAVAILABLE, E.MAYBE, E.TIMEOUT):
            self.learn_soon()
            pause = min(0.008 * 2 ** request.refusals, 0.2)
        elif status == E.TRYAGAIN and meta.get("park") and link is not self.router \
                and self.parking.accept(request, self.now, self.timeout):
            #  An endpoint that ignores the option must not cause a busy loop.
            pause = request.sent_at + pause - self.now if was_parked else 0
        elif not pause:
            pause = min(0.001 * 2 ** request.refusals, 0.05)
        request.refusals = min(request.refusals + 1, 10)
        self._postpone(request, self.now + pause)

    def _moved(self, request: Request, meta: Dict[str, Any]) -> float:
        self.learn_soon()
        request.moves += 1
        if request.moves > 3:
            return min(0.001 * 2.0 ** min(request.moves - 3, 10), 0.05)
        owner = self.link(meta.get("owner") or "")
        if owner and self.owners and meta.get("epoch", 0) >= self.epoch:
            self.owners[request.slot * len(self.owners) >> 14] = owner
        return 0.0

    def _expired(self, request: Request) -> None:
        """Its session is too old, and it was not executed: it becomes a new request under a new session."""
        if request.kind == WAITS:
            if self.lock_session == request.guard:
                self.lock_session, self.lock_era = None, -1
        elif self.session == request.guard:
            self.session, self.era = None, -1
        request.guard, request.renew = None, True
        self.learn_soon()
        self._postpone(request)

    # ---------------------------------------------------------------------------------------------
    # Other attempts

    def _drop(self, link: Link, why: Cause) -> None:
        """Everything that it was to do is done by others."""
        was_open, link.state = link.state == OPEN, IDLE
        link.out, link.progress_at, link.carried_at = [], -NEVER, -NEVER
        queued, flying = link.queue, self._flying(link)
        link.queue, link.pushes, link.mixed = [], 0, False
        if self.on_invalidate:
            self.on_invalidate(link, None)
        if self.router is link:
            self.router, self.asked_at = None, NEVER
            self.on_connected(False)
            self.search.begin(True)
        elif queued or flying or not was_open:
            self._shun(link)
        self.search.failed(link, why)
        #  Some may have found another way by now, or have been given up
        for request in flying:
            if request.state == FLYING and request.link is link:
                self._lost(request)
        for request in queued:
            if request.then:
                self.questions.pop(request.id, None)
            elif request.state == QUEUED and request.link is link:
                self._postpone(request)
        link.flying = link.bytes = 0

    def _flying(self, link: Link) -> List[Request]:
        """What is in flight there."""
        return [request for known in (self.questions, self.open, self.locks, self.polls) for request in known.values()
                if request.link is link and request.state == FLYING]

    def _land(self, request: Request) -> None:
        """It is not in flight any more."""
        if request.link and request.slot in self.later:
            self.later_at = self.now  # Its lane may have been waiting for it.
        if request.state == FLYING and request.kind < WAITS and request.link:
            request.link.flying -= 1
            request.link.bytes -= len(request.data) + CHARGE
        elif request.state == QUEUED and request.link:
            request.link.mixed = True
        request.state = LATER
        for follower in self.parking.land(request):
            self._postpone(follower)

    def _postpone(self, request: Request, due: float = 0.0) -> None:
        """It is sent when this time has come, as are the others of its slot."""
        self._land(request)
        lane = self.later.get(request.lane)
        if lane is None:
            lane = self.later[request.lane] = Lane()
        lane.add(request)
        lane.due = max(lane.due, due)
        self.later_at = min(self.later_at, lane.due)
        request.state, request.link = LATER, None

    def _release(self) -> None:
        """Queues those whose pause is over, in the order in which they were asked."""
        due = {slot: lane for slot, lane in self.later.items() if lane.due <= self.now}
        Lane.survey(due, self.open.values())
        requests: List[Request] = []
        for slot, lane in due.items():
            requests += lane.take()
            if not lane.waiting:
                del self.later[slot]
        self.later_at = min((lane.due for lane in self.later.values() if lane.due > self.now), default=NEVER)
        for request in self.parking.choose(sorted(requests)):
            if request.state != LATER:
                continue
            if request.renew:
                self._renew(request)
            self._place(request)

    def _renew(self, request: Request) -> None:
        known = self._table(request)
        del known[request.id]
        self.last_id += 1
        request.renumber(self.last_id, self.pack)
        known[request.id] = request

    def _lost(self, request: Request) -> None:
        """There will be no answer to this attempt."""
        self._land(request)
        request.losses += 1
        if request.then:
            self.questions.pop(request.id, None)
        elif request.kind == UNGUARDED:
            self._finish(request, E.MAYBE)
        else:
            request.doubt = request.writes
            self._postpone(request)

    def resume(self) -> None:
        """There is a router, or a session, again."""
        for lane in self.later.values():
            if lane.due == NEVER:
                lane.due = self.now
        self.later_at = self.now if self.later else NEVER

    def reroute(self) -> None:
        """Owners have changed. What is on its way to another one is sent again, so that nothing overtakes it."""
        for link in list(self.links.values()):
            for request in link.queue:
                if not request.then and request.state == QUEUED and request.link is link \
                        and self._target(request) is not link:
                    self._postpone(request)
            link.queue = [one for one in link.queue if one.then or (one.state == QUEUED and one.link is link)]
        waits = [request for request in self.polls.values() if request.slot != POLL_SLOT]
        for request in [*self.open.values(), *waits]:
            if request.state == FLYING and request.kind != UNGUARDED and self._target(request) is not request.link:
                self._lost(request)

    def _shun(self, link: Link) -> None:
        """The router serves its keys for a while."""
        link.shunned_until = self.now + SHUN * 2 ** min(link.shuns, 5)
        link.shuns += 1
        self.look_at = min(self.look_at, self.now + SILENCE)
        self.learn_soon()
        self.reroute()

    # ---------------------------------------------------------------------------------------------
    # Silence and deadlines

    def _look(self) -> None:
        """Looks for what is overdue."""
        self.look_at, denied = NEVER, self.search.denied()
        note_congestion(self.links.values(), self.open.values())
        for link in list(self.links.values()):
            self._look_at_link(link)
        for request in self.unfinished():
            if request.state == DONE:
                continue
            request.extend_for_transfer()
            due = min(request.call.deadline, request.limit) if request.call else request.forsaken or NEVER
            if request.background:
                due = min(due, self.search.patience(request))
            if due <= self.now or (denied and not request.background):
                self._give_up(request)
                continue
            if request.state == FLYING:
                late = max(request.silent_until + SILENCE * 2 ** min(request.losses, 3), request.transfer_until)
                if late <= self.now:
                    late = self._overdue(request)
                due = min(due, late, self._check_router() if request.kind == WAITS else NEVER)
            self.look_at = min(self.look_at, due, self.search.check_renewal(request))
        for lane in self.later.values():
            lane.prune()

    def _check_router(self) -> float:
        """Returns when to do so again."""
        if self.learned_at + LEARN_WAITING > self.now:
            return self.learned_at + LEARN_WAITING
        self.learn_soon()
        return self.now + LEARN_WAITING

    def _look_at_link(self, link: Link) -> None:
        if link.state == CONNECTING:
            self._look_at_attempt(link)
        if link.shunned_until:
            if link.shunned_until <= self.now and self.router and self.router.is_carrying(self._flying(self.router), self.now):
                link.shunned_until = self.now + SILENCE
            if link.shunned_until <= self.now:
                link.shunned_until = 0.0
                self.reroute()
            else:
                self.look_at = min(self.look_at, link.shunned_until)

    def _look_at_attempt(self, link: Link) -> None:
        """A slow connection attempt continues until the timeout. Requests do not wait for it, but go to the router."""
        limit = link.since + max(self.timeout, CONNECT_MIN)
        if limit <= self.now:
            self.closes.append(link)
            self._drop(link, Cause("not responding"))
        elif link.since + SILENCE > self.now:
            self.look_at = min(self.look_at, link.since + SILENCE)
        else:
            if not link.shunned_until:
                self._shun(link)
            elif link.shunned_until <= self.now:
                link.shunned_until = self.now + SILENCE
            self.look_at = min(self.look_at, limit)

    def _overdue(self, request: Request) -> float:
        """A reply is missing. Returns when to look again."""
        link = request.link
        assert link is not None
        if request.kind == UNGUARDED:
            return NEVER
        if request.kind != WAITS and (until := link.starved_until(request.silent_until)) > self.now:
            return min(until, self.now + SILENCE)  # Each look also checks whether the congestion continues.
        if request.kind == WAITS or link.heard_at > max(request.silent_until, link.progress_at):
            if request.kind != WAITS and request.losses:
                self.search.begin(False)
            self._lost(request)
        elif link is self.router:
            if self.asked_at == NEVER and not self.search.active:
                self.learn_soon()  # It shows whether it is alive
        else:
            self._shun(link)
        return self.now + SILENCE

    def _give_up(self, request: Request) -> None:
        """Its deadline has come, or nobody waits for it."""
        flying = request.state == FLYING
        if request.batch:
            _batches.inherit_state(request, request.batch)
        if request.acquires and (flying or request.doubt) and not request.forsaken:
            self._forsake(request)
            return
        if flying and self.runs and request.slot >= 0:
            self.runs.abandon(request)
        in_doubt = request.writes and (flying or request.doubt)
        if in_doubt:
            self._use_of(request).can_end = False  # See end_sessions.
        status, meta = self.search.explain(request, in_doubt)
        self._finish(request, status, None, 0, meta)

    def _forsake(self, request: Request) -> None:
        """Ends the call of a LOCK or TAKE that may still be granted. A copy stays open, and gives back what it gets."""
        other = self._table(request)[request.id] = request.forsaken_copy(self.now + 2 * self.timeout, self.pack)
        if request.kind == WAITS or request.state != FLYING:
            self._postpone(other)
        request.state = LATER  # The copy has taken over its share of the window.
        self._finish(request, E.MAYBE)
        self.look_at = min(self.look_at, self.now + SILENCE)

    # ---------------------------------------------------------------------------------------------
    # Routes and sessions

    def link(self, endpoint: str) -> Optional[Link]:
        """The link to an endpoint. None: it cannot be reached from here."""
        if not endpoint.startswith("tcp://"):
            return None
        found = self.links.get(endpoint)
        if found is None:
            found = self.links[endpoint] = Link(endpoint)
        return found

    def question(self, link: Link, op: str, options: Optional[Dict[str, Any]],
                 then: Callable[[Link, Request], None]) -> None:
        """Something that the client itself wants to know."""
        request = Request((op, None, None, None, options) if options else (op,))
        self.last_id += 1
        request.id, request.then, request.state, request.link = self.last_id, then, QUEUED, link
        request.data = self.pack((request.id,) + request.record)
        self.questions[request.id] = request
        at = next((place for place, one in enumerate(link.queue) if not one.then), len(link.queue))
        link.queue.insert(at, request)  # In front of the program's
        self._stir(link)

    def _verify(self, link: Link) -> None:
        """Another cluster may have taken over the address, so a new connection carries only HELLO until that is answered."""
        if self.identity.name is None:
            self._opened(link, None)
            return
        queued, link.queue = link.queue, []
        self.question(link, "HELLO", None, self._opened)
        self._write_some(link, link.queue, 0)
        link.queue = queued
        self.sends.append(link)

    def _opened(self, link: Link, hello: Optional[Request]) -> None:
        if hello:
            self.identity.verify_reply(hello.reply)
        link.state, link.shuns = OPEN, 0
        self._stir(link)

    def learn_soon(self) -> None:
        self.learn_at = min(self.learn_at, max(self.now, self.learned_at + LEARN_PAUSE))

    def _learn(self) -> None:
        """Asks the router for routes and sessions."""
        self.learn_at = NEVER
        if self.router is None or self.asked_at != NEVER:
            return
        self.learned_at = self.asked_at = self.now
        self.question(self.router, "ROUTES", None, self._routes)
        self.question(self.router, "HELLO", {"views": True}, self._hello)

    def _hello(self, link: Link, reply: Request) -> None:
        if link is self.router:
            self.asked_at = NEVER
            if reply.status == E.OK:
                self.identity.verify(reply.value)  # A proxy keeps the connection when its server is replaced.
                self.search.heard(link, reply.value)
                self.greeted(reply.value)

    def greeted(self, hello: Dict[str, Any]) -> None:
        """Takes limits and session from the router's HELLO: each has another one. The second is for locks."""
        self.identity.learn(hello)
        self.heads.clock_offset = hello["clock"] / 1000 - self.now if "clock" in hello else None
        self.on_connected(not hello.get("isolated"))
        if hello.get("isolated"):
            self.search.begin(False)
            self.learn_at = min(self.learn_at, self.now + LEARN_ISOLATED)
        self.window, self.window_bytes = hello["window"]
        self.batch, self.frame_max = min(hello["batch"], BATCH), hello["frame"]
        era, session = hello.get("era", 0), hello["session"]
        if self.session is None or era > self.era:
            self.session, self.era, self.session_from = session, era, self.last_id
            self.use = SessionUse(hello)
            if self.lock_session is None:
                self.learn_soon()
        elif self.lock_session is None or era > self.lock_era:
            self.lock_session, self.lock_era, self.lock_use = session, era, SessionUse(hello)
        else:
            return
        self.resume()

    def _routes(self, link: Link, reply: Request) -> None:
        if link is not self.router:
            return
        if reply.status != E.OK:
            self.learn_soon()
            return
        table = reply.value
        self.older = self.older + 1 if table["epoch"] < self.epoch else 0
        if 0 < self.older < 3:
            return
        self.older = 0
        if table["epoch"] > self.epoch:
            self.refused_from, self.refused_for = NEVER, 1.0
        self.epoch = table["epoch"]
        ends = [self.link(endpoint) for endpoint in table["endpoints"]] + [None]
        owners, last = table["owners"], len(ends) - 1
        for end in ends:
            if end:
                end.tells = True
        self.owners = [ends[min(owners[at] << 8 | owners[at + 1], last)] for at in range(0, len(owners), 2)]
        self.pubsub = table.get("pubsub") or []
        self.search.routers = [end for end in table.get("routers") or [] if end.startswith("tcp://")]
        self.reroute()
        self.trim()

    def trim(self) -> None:
        """Closes links that nothing needs."""
        needed = set(self.owners) | {self.router}
        for endpoint, link in list(self.links.items()):
            if link not in needed and not self.search.needs(link) and all(one.then for one in link.queue + self._flying(link)):
                for question in [one for one in self.questions.values() if one.link is link]:
                    del self.questions[question.id]
                link.queue = []  # Else flush would connect it again, and nobody would close it
                del self.links[endpoint]
                self.search.forget(endpoint)
                if self.on_invalidate and link.tells:
                    self.on_invalidate(link, None)
                if link.state != IDLE:
                    link.state = IDLE
                    self.closes.append(link)

    def settle(self, router: Link, hello: Dict[str, Any], anew: bool) -> None:
        """Goes on with this router. anew: it belongs to another cluster, which knows nothing of what was sent."""
        former, self.router, self.asked_at = self.router, router, NEVER
        self.refused_from, self.refused_for = NEVER, 1.0
        if anew:
            self._begin_anew(router)
        router.shunned_until = 0.0
        if former and former is not router:
            for request in self._flying(former):
                self._lost(request)
        self.greeted(hello)
        self.learned_at = -NEVER
        self.learn_soon()
        self.reroute()
        self.resume()
        self.trim()

    def _begin_anew(self, router: Link) -> None:
        self.owners, self.epoch, self.older = [], 0, 0
        self.session = self.lock_session = None
        self.lock_use.can_end = False
        self.era = self.lock_era = -1
        for request in list(self.open.values()) + list(self.locks.values()):
            if request.kind != READ and (request.doubt or request.state == FLYING):
                self._finish(request, E.MAYBE, None, 0, {"error": "the cluster was restarted"})
            elif request.guard:
                request.guard, request.renew = None, True
                if request.state == QUEUED:
                    self._postpone(request)
        for link in list(self.links.values()):
            if link is not router and link.state != IDLE:
                self.closes.append(link)
                self._drop(link, Cause("belongs to another cluster"))
