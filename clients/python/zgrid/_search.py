"""search: looks for a public endpoint that answers, at the start and whenever the present one does not serve.

Three candidates at a time are asked for HELLO, one of them from the program's own list: a learned one may be outdated.
A member of the same cluster is taken; another cluster only at an address that the program has named, and only if no
member of the current cluster answers. A cluster with another name is never taken.

SPDX-License-Identifier: MPL-2.0
"""
from typing import TYPE_CHECKING, Any, Callable, Dict, List, Optional, Set, Tuple

from . import errors as E
from ._requests import OPEN, SILENCE
from ._wire import Cause, CauseKind

if TYPE_CHECKING:
    from ._core import Machine
    from ._requests import Link, Request

NEVER = float("inf")
PAUSE = 0.25   # For an answer; doubled with each cycle, up to eight times
LEARN_SILENCE = 0.25  # A router that leaves its probes unanswered for so long is silent
GROUP = 3
RENEWAL_WAIT = 1.0  # An unanswered renewal starts a search after this long
EAGER_PAUSE = 0.5   # Seconds between two attempts to reconnect for renewals
PATIENCE = 5.0      # Seconds for which background work waits for a connection, if its timeout is longer
LINGER = 10.0       # Seconds for which connections to candidates outlast a search that has found nobody
REJECTIONS = CauseKind.LOGIN_REFUSED, CauseKind.TOO_OLD
OBSTACLES = CauseKind.HANDSHAKE_FAILED, CauseKind.SHORTAGE
NO_ANSWER = Cause("no answer")


class Search:
    def __init__(self, machine: "Machine", configured: List[str]) -> None:
        self.machine, self.configured = machine, configured
        self.routers: List[str] = []      # Learned
        self.active = self.silent = False
        self.due = NEVER
        self.begun_at = -NEVER            # When the last search began although the router was answering
        self.lingers_until = -NEVER
        self.cluster: Optional[str] = None
        self.asked: Set[Optional["Link"]] = set()
        self.left: List[str] = []         # Of this cycle
        self.cycle = self.barren = 0      # barren: cycles without a reply from the current cluster
        self.ours = False
        self.spare: Optional[Tuple["Link", Dict[str, Any]]] = None    # A member to take if there is no better one
        self.foreign: Optional[Tuple["Link", Dict[str, Any]]] = None  # Another cluster at a configured address
        self.causes: Dict[str, Cause] = {}
        self.failed_at = -NEVER           # When the last of all candidates failed
        self.is_eager: Callable[[], bool] = lambda: False

    def share_routers(self, other: "Search") -> None:
        """Passes the newer list between a client's two state machines, because the configured members may be gone."""
        older, newer = (self, other) if self.machine.learned_at < other.machine.learned_at else (other, self)
        if newer.routers and older.cluster in (None, newer.cluster):
            older.cluster, older.routers = newer.cluster, newer.routers

    def hurry(self) -> None:
        """Background work paces its own retries, so each of them may try to connect."""
        if self.machine.router is None:
            self.machine.look_at = min(self.machine.look_at, self.machine.now + PATIENCE)
            if self.active and not self.asked:
                self.due = min(self.due, self.failed_at + PAUSE)

    def router_silent_at(self) -> float:
        """When the probes are overdue. They wait behind a transfer, like any other request."""
        asked_at, router = self.machine.asked_at, self.machine.router
        if router is None or asked_at == NEVER:
            return asked_at + LEARN_SILENCE
        #  During any transfer they get longer, because it takes time to tell whether it is slow.
        wait = SILENCE if any(link.carried_at > asked_at for link in self.machine.links.values()) else LEARN_SILENCE
        return max(asked_at + wait, router.progress_at + SILENCE, router.starved_until(asked_at))

    def begin(self, silent: bool) -> None:
        """silent: the router does not answer, or there is none. Else it answers, but serves nothing."""
        self.silent = self.silent or silent
        if not self.active:
            self.active, self.cycle, self.barren, self.ours = True, 0, 0, False
            self.left, self.spare, self.foreign = self._candidates(), None, None
            self.due = self.machine.now
            if not silent:
                self.begun_at = self.machine.now

    def end(self) -> None:
        self.active = self.silent = False
        self.due, self.asked = NEVER, set()

    def needs(self, link: "Link") -> bool:
        """A handshake can take longer than a search. If its connection were closed, every later search would fail too."""
        return link in self.asked or (self.machine.now < self.lingers_until and link.endpoint in self._candidates())

    def _candidates(self) -> List[str]:
        """Two learned ones, one of the program's, and so on, each once."""
        learned, own, order = list(self.routers), list(self.configured), []
        while learned or own:
            order += learned[:GROUP - 1] + own[:1]
            del learned[:GROUP - 1], own[:1]
        return list(dict.fromkeys(order))

    def tick(self) -> None:
        if not self.active or self.due > self.machine.now:
            return
        machine = self.machine
        if self.spare:
            self._take(self.spare, False)
            return
        if not self.left:
            self._end_cycle()
            if not self.active:
                return
        count = GROUP if self.cluster else len(self.left)  # At the start all at once
        group, self.left = self.left[:count], self.left[count:]
        for endpoint in group:
            link = machine.link(endpoint)
            if link and (link is not machine.router or self.silent):
                self.asked.add(link)
                if not link.awaits_handshake():
                    machine.question(link, "HELLO", None, self._answer)
        self.due = self.machine.now + PAUSE * 2 ** min(self.cycle, 3)

    def _end_cycle(self) -> None:
        self.barren = 0 if self.ours else self.barren + 1
        self.ours = False
        self.cycle += 1
        enough = 16 if self.machine.router else 1 if len(self._candidates()) == 1 else 2
        if self.foreign and self.barren >= enough:
            self._take(self.foreign, True)
        elif not self.silent:
            self.end()  # Nobody is better than the present one
            self.lingers_until = self.machine.now + LINGER
        else:
            self.machine.on_connected(False)
            self.left = self._candidates()

    def _answer(self, link: "Link", reply: "Request") -> None:
        if reply.status != E.OK:
            self.causes[link.endpoint] = Cause("not ready" if reply.status == E.TRYAGAIN else E.NAMES[reply.status])
            return
        hello = reply.value
        if not self.active:
            return
        self.machine.identity.verify(hello)
        self.asked.add(link)  # An earlier search may have asked it
        if self.cluster is None:
            self._take((link, hello), False)
        elif hello["cluster"] == self.cluster:
            self.ours = True
            if hello.get("isolated") and not self.silent:
                return  # A member without a quorum is no better than the present one.
            if self.silent and hello["epoch"] >= self.machine.epoch:
                self._take((link, hello), False)
            elif self.spare is None or self.spare[1]["epoch"] < hello["epoch"]:
                self.spare = link, hello
        elif link.endpoint in self.configured:
            self.foreign = link, hello
            if len(self._candidates()) == 1:
                self._take(self.foreign, True)

    def _take(self, found: Tuple["Link", Dict[str, Any]], anew: bool) -> None:
        link, hello = found
        self.end()
        self.cluster, self.lingers_until = hello["cluster"], -NEVER
        self.causes.clear()
        self.machine.settle(link, hello, anew)

    def heard(self, link: "Link", hello: Dict[str, Any]) -> None:
        """The present router answers after all."""
        if self.active and self.silent:
            self.end()

    def refused(self) -> None:
        """The router refuses a request. If it does nothing else for a second, it may be cut off."""
        machine = self.machine
        if machine.refused_from == NEVER:
            machine.refused_from = self.machine.now
        elif self.machine.now - machine.refused_from >= machine.refused_for:
            machine.refused_from, machine.refused_for = self.machine.now, min(machine.refused_for * 2, 8.0)
            self.begin(False)

    def check_renewal(self, request: "Request") -> float:
        """Starts a search each second while a renewal has no result, and returns when to check again. A router that is cut
        off from the other members still answers probes, so the other rules may notice only after the lease has ended."""
        if not (request.call and request.is_renewal):
            return NEVER
        due = max(request.call.asked_at, self.begun_at) + RENEWAL_WAIT
        if due > self.machine.now:
            return due
        self.begin(False)
        return self.machine.now + PAUSE

    def failed(self, link: "Link", why: Cause) -> None:
        """A connection could not be made, or has ended."""
        if link.reached and not link.frames.open:
            self.machine.safety.handshake_failed()
            if why.kind is CauseKind.LOGIN_REFUSED and link.frames.user != self.machine.safety.user:
                why = Cause("the key file has changed")
        self.causes[link.endpoint] = why
        if self.asked == {link} and not self.left and self.machine.router is None:
            self.failed_at = self.machine.now
            if self._is_blocked():
                self.machine.look_at = self.machine.now
            elif self.is_eager() and not self.foreign:
                self.due = min(self.due, self.machine.now + EAGER_PAUSE)
        self.asked.discard(link)
        if self.spare and self.spare[0] is link:
            self.spare = None
        if self.foreign and self.foreign[0] is link:
            self.foreign = None
        if self.active and not self.asked and self.left:
            self.due = self.machine.now  # The next ones at once
        if self.denied():
            self.machine.look_at = self.machine.now

    def forget(self, endpoint: str) -> None:
        """Drops the last error of an endpoint that is no longer used, unless error messages still need it."""
        if endpoint not in self.configured:
            self.causes.pop(endpoint, None)

    def denied(self) -> bool:
        """Whether waiting is useless, because every server rejects the user or is too old, or a new client has the wrong ones."""
        if self.machine.identity.id is None and all(map(self._is_foreign, self.configured)):
            return True
        return self.machine.router is None and all(self._kind_at(end) in REJECTIONS for end in self.configured)

    def _kind_at(self, endpoint: str) -> CauseKind:
        return self.causes.get(endpoint, NO_ANSWER).kind

    def _has_cause(self, *kinds: CauseKind) -> bool:
        return any(self._kind_at(endpoint) in kinds for endpoint in self._candidates())

    def _is_blocked(self) -> bool:
        return self._has_cause(CauseKind.WRONG_CLUSTER, *REJECTIONS, *OBSTACLES)

    def patience(self, request: "Request") -> float:
        """When a request of background work stops waiting for a connection, so that the work can report the reason."""
        if self.machine.router or not request.call or (request.link and request.link.state == OPEN):
            return NEVER
        asked_at = request.call.asked_at
        return self.failed_at if self.failed_at >= asked_at and self._is_blocked() else asked_at + PATIENCE

    def explain(self, request: "Request", in_doubt: bool) -> Tuple[int, Optional[Dict[str, Any]]]:
        """The status and meta of a request that is given up."""
        is_cut_off = self.machine.router is None
        if in_doubt:
            status = E.MAYBE
            if is_cut_off and request.background:
                request.cause = self.cause()
        elif is_cut_off and (mismatch := self.mismatch()):
            status, request.cause, request.wrong_cluster = E.CLUSTER_MISMATCH, mismatch, True
        elif is_cut_off and self._has_cause(CauseKind.TOO_OLD):
            status, request.cause = E.BADOP, self.cause()
        elif is_cut_off and request.background and self._has_cause(CauseKind.LOGIN_REFUSED):
            status, request.cause = E.DENIED, self.cause()
        elif is_cut_off and request.background and self._has_cause(*OBSTACLES):
            return E.UNAVAILABLE, {"error": self.cause(), "obstructed": True}
        elif request.refused in (E.UNAVAILABLE, E.BUSY, E.TRYAGAIN):
            status = request.refused
        elif is_cut_off:
            status, request.cause = E.UNAVAILABLE, self.cause()
        else:
            status = E.TIMEOUT
        return status, {"error": request.cause} if request.cause else None

    def timeout_error(self, text: str) -> E.Error:
        """The reason for background work that is overdue. Any thread may call it."""
        return E.Timeout(text, E.TIMEOUT) if self.machine.router or not self.active \
            else E.Unavailable(self.cause(), E.UNAVAILABLE)

    def _is_foreign(self, endpoint: str) -> bool:
        return self._kind_at(endpoint) is CauseKind.WRONG_CLUSTER

    def mismatch(self) -> str:
        """The error message if a cluster with another name has answered, or else an empty string."""
        endpoint = next(filter(self._is_foreign, self._candidates()), None)
        return "%s; check the address %s" % (self.causes[endpoint].text, endpoint) if endpoint else ""

    def cause(self) -> str:
        """Why there is no router."""
        known = ["%s: %s" % (end, self.causes.get(end, NO_ANSWER).text) for end in dict.fromkeys(self.configured + self.routers)
                 if end in self.configured or self._kind_at(end) in (*REJECTIONS, *OBSTACLES)]
        return "cannot reach a zgrid server (%s)" % "; ".join(known)
