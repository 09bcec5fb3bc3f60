// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

// Replies, and other attempts.

func (m *machine) replies(link *link, body []byte) error {
	for d := (&decoder{data: body}); d.more(); {
		count := d.array()
		if count < 2 {
			return errors.Join(errors.New("malformed reply"), d.err)
		}
		number, what := d.next(0), d.next(0)
		var value, version, meta any // Others may leave out the last ones
		for at, place := range []*any{&value, &version, &meta} {
			if count <= 2+at {
				break
			} else if at == 0 && m.wantsRaw(number) {
				value = d.raw()
			} else {
				*place = d.next(0)
			}
		}
		for at := 5; at < count && d.err == nil; at++ {
			d.next(0)
		}
		if d.err != nil {
			return fmt.Errorf("malformed reply: %w", d.err)
		}
		details, _ := meta.(map[string]any)
		m.reply(link, uint64(numberOf(number)), what, value, versionOf(version), details)
	}
	return nil
}

func (m *machine) wantsRaw(number any) bool {
	r := m.polls.byID[uint64(numberOf(number))]
	return r != nil && r.wantsRaw
}

func (m *machine) reply(link *link, number uint64, what, value any, version uint64, meta map[string]any) {
	r := m.open.byID[number]
	if r == nil {
		r = cmp.Or(m.locks.byID[number], m.polls.byID[number])
	}
	code, ok := what.(int64)
	status := Status(code)
	if r == nil {
		m.other(link, number, what, value, version, meta)
	} else if !ok {
		return
	} else if status < StatusMaybe || status > StatusStaleRequest {
		if link == m.router {
			m.refusedFrom, m.refusedFor = never, 1000
		}
		if meta != nil && meta["dropped"] == true && r.expectsValue(status) {
			// Returning nil would claim that there was no value.
			status, meta = StatusMaybe, map[string]any{"error": "the request was executed, but the server no longer has its result"}
		}
		m.finish(r, status, value, version, meta)
	} else if r.link == link && r.state == flying {
		m.refuse(link, r, status, meta)
	}
}

// other is an answer to the client's own question, a push, or a late reply.
func (m *machine) other(link *link, number uint64, what, value any, version uint64, meta map[string]any) {
	if number != 0 {
		question := m.questions.byID[number]
		if status, ok := what.(int64); ok && question != nil {
			m.questions.remove(question)
			m.land(question)
			question.status, question.value, question.meta = Status(status), value, meta
			question.then(link, question)
		}
		return
	}
	switch textOf(what) {
	case "VIEW":
		if version > m.epoch {
			m.learnSoon()
		}
	case "INVALIDATE":
		missed := version != link.pushes+1
		link.pushes = version
		list, _ := value.([]any)
		if missed {
			list = nil
		}
		m.onInvalidate(list)
	}
}

// refuse: nothing has happened, or nobody knows. Another attempt, unless there cannot be one.
func (m *machine) refuse(link *link, r *request, status Status, meta map[string]any) {
	wasParked := r.parked
	m.land(r)
	r.cause, r.refused = textOf(meta["error"]), status
	if status == StatusSessionExpired || status == StatusStaleRequest {
		if r.doubt {
			m.finish(r, StatusMaybe, nil, 0, meta)
		} else {
			m.expired(r)
		}
		return
	}
	if status == StatusMaybe {
		if r.kind == unguarded {
			m.finish(r, status, nil, 0, meta)
			return
		}
		r.doubt = r.kind != read
	}
	if link == m.router && status != StatusBusy {
		m.search.refused()
	}
	pause := min(max(0, numberOf(meta["retry"])), retryMost)
	switch {
	case status == StatusMoved:
		pause = m.moved(r, meta)
	case status == StatusUnavailable || status == StatusMaybe || status == StatusTimeout:
		m.learnSoon()
		pause = min(int64(8)<<min(r.refusals, 10), 200)
	case meta["park"] != nil && link != m.router && m.now+parkMargin < r.deadline:
		if r.mayPark = true; wasParked { // An endpoint that ignores the option must not cause a busy loop
			pause += r.sentAt - m.now
		} else {
			pause = 0
		}
	case pause == 0:
		pause = min(int64(1)<<min(r.refusals, 10), 50)
	}
	r.refusals++
	m.postpone(r, m.now+pause)
}

func (m *machine) moved(r *request, meta map[string]any) int64 {
	m.learnSoon()
	if r.moves++; r.moves > 3 {
		return min(int64(1)<<min(r.moves-3, 10), 50)
	}
	owner := m.link(textOf(meta["owner"]))
	if owner != nil && len(m.owners) > 0 && r.slot >= 0 && uint64(numberOf(meta["epoch"])) >= m.epoch {
		m.owners[m.ownerAt(r.slot)] = owner
	}
	return 0
}

// expired: its session is too old, and it was not executed. It becomes a new request under a new session.
func (m *machine) expired(r *request) {
	if r.kind == waits && m.lockSession == r.guard {
		m.lockSession, m.lockEra = "", -1
	} else if r.kind != waits && m.session == r.guard {
		m.session, m.era = "", -1
	}
	r.guard, r.renew = "", true
	m.learnSoon()
	m.postpone(r, 0)
}

// disconnect closes a link, and sends its requests elsewhere.
func (m *machine) disconnect(link *link, why error) {
	m.closes = append(m.closes, link)
	m.drop(link, why)
}

// drop: everything that a link was to do is done by others.
func (m *machine) drop(link *link, why error) {
	wasOpen := link.state == open
	waiting, sent := link.queue, m.flyingAt(link)
	link.state, link.out, link.queue, link.pushes = idle, nil, nil, 0
	link.verified, link.verifying, link.transferUntil, link.carriedAt = false, false, 0, 0
	m.onInvalidate(nil)
	if m.router == link {
		m.router, m.askedAt = nil, never
		m.search.begin(true)
	} else if len(waiting) > 0 || len(sent) > 0 || !wasOpen {
		m.shun(link)
	}
	if wasOpen && m.router != nil {
		m.onReconnect()
	}
	m.search.failed(link, why)
	for _, r := range sent { // Some may have found another way by now, or have been given up
		if r.state == flying && r.link == link {
			m.lost(r)
		}
	}
	for _, r := range waiting {
		if r.then != nil {
			m.questions.remove(r)
		} else if r.state == queued && r.link == link {
			m.postpone(r, 0)
		}
	}
	link.flying, link.bytes = 0, 0
}

// all are the requests that are known at this moment.
func all(lists ...*known) []*request {
	found := []*request{}
	for _, list := range lists {
		for r := list.first; r != nil; r = r.behind {
			found = append(found, r)
		}
	}
	return found
}

func (m *machine) flyingAt(link *link) []*request {
	return slices.DeleteFunc(all(&m.questions, &m.open, &m.locks, &m.polls), func(r *request) bool {
		return r.link != link || r.state != flying
	})
}

// land: it is not in flight any more.
func (m *machine) land(r *request) {
	if r.state == flying && !r.parks() && r.link != nil {
		r.link.flying--
		r.link.bytes -= r.size() + charge
	} else if r.state == flying && r.poll {
		r.link.polls--
	}
	r.state = later
	if r.parked {
		m.unpark(r)
	}
}

// postpone: it is sent when this time has come, as are the others of its slot.
func (m *machine) postpone(r *request, due int64) {
	m.land(r)
	waiting := m.later[r.lane()]
	if waiting == nil {
		waiting = &lane{}
		m.later[r.lane()] = waiting
	}
	waiting.requests = append(waiting.requests, r)
	waiting.due = max(waiting.due, due)
	m.laterAt = min(m.laterAt, waiting.due)
	r.link = nil
}

// prepareRetries keeps the retries that are due in order with other requests. Those that still wait for the window join
// them, and they pause while another write to one of their keys is in flight, because that may be rejected too.
func (m *machine) prepareRetries() {
	const recheck = 5 // Milliseconds
	writing, changed := map[nearKey]bool{}, map[*link]bool{}
	for r := m.open.first; r != nil; r = r.behind {
		if waiting := m.later[r.slot]; r.slot < 0 || r.urgent || waiting == nil || waiting.due > m.now {
			continue
		}
		if r.state == queued {
			changed[r.link] = true
			m.postpone(r, 0)
		} else if r.state == flying && r.kind == write {
			writing[nearKey{r.table, r.key}] = true
		}
	}
	for link := range changed {
		link.queue = slices.DeleteFunc(link.queue, func(r *request) bool { return r.link != link })
	}
	for name := range writing {
		waiting := m.later[slotOf(name.key)]
		if slices.ContainsFunc(waiting.requests, func(r *request) bool {
			return r.state == later && !r.parks() && name == nearKey{r.table, r.key}
		}) {
			waiting.due = m.now + recheck
		}
	}
}

// release queues those whose pause is over, in the order in which they were asked.
func (m *machine) release() {
	m.prepareRetries()
	requests := []*request{}
	m.laterAt = never
	for slot, waiting := range m.later {
		if waiting.due <= m.now {
			delete(m.later, slot)
			requests = append(requests, waiting.requests...)
		} else {
			m.laterAt = min(m.laterAt, waiting.due)
		}
	}
	slices.SortFunc(requests, func(one, other *request) int { return cmp.Compare(one.id, other.id) })
	chooseParking(requests)
	for _, r := range requests {
		if r.state != later {
			continue
		}
		if r.renew {
			m.knownOf(r).remove(r)
			m.lastID++
			r.id, r.renew, r.losses = m.lastID, false, 0
			m.knownOf(r).add(r)
		}
		m.place(r)
	}
}

// lost: there will be no answer to this attempt.
func (m *machine) lost(r *request) {
	m.land(r)
	r.losses++
	if r.then != nil {
		m.questions.remove(r)
	} else if r.kind == unguarded {
		m.finish(r, StatusMaybe, nil, 0, nil)
	} else {
		r.doubt = r.kind != read
		m.postpone(r, 0)
	}
}

// resume: there is a router, or a session, again.
func (m *machine) resume() {
	m.laterAt = never
	for _, waiting := range m.later {
		if waiting.due == never {
			waiting.due = m.now
		}
		m.laterAt = m.now
	}
}

// reroute: owners have changed. What is on its way to another one is sent again, so that nothing overtakes it.
func (m *machine) reroute() {
	for _, link := range m.links {
		for _, r := range link.queue {
			if r.then == nil && r.state == queued && r.link == link && m.target(r) != link {
				m.postpone(r, 0)
			}
		}
		link.queue = slices.DeleteFunc(link.queue, func(r *request) bool {
			return r.then == nil && (r.state != queued || r.link != link)
		})
	}
	for _, r := range all(&m.open, &m.polls) {
		if r.state == flying && r.kind != unguarded && m.target(r) != r.link {
			m.lost(r)
		}
	}
}

// shun: the router serves its keys for a while.
func (m *machine) shun(link *link) {
	link.shunnedUntil = m.now + int64(shunned)<<min(link.shuns, 5)
	link.shuns++
	m.lookAt = min(m.lookAt, m.now+silence)
	m.learnSoon()
	m.reroute()
}

// Silence and deadlines

// look looks for what is overdue.
func (m *machine) look() {
	m.lookAt = never
	hopeless := m.search.denied() || m.search.displaced()
	m.noteCongestion()
	for _, link := range m.links {
		m.lookAtLink(link)
	}
	for _, r := range all(&m.open, &m.locks, &m.polls) {
		if r.state == done {
			continue
		}
		if r.op == "CHANGES" && r.state == flying { // Its watch would only ask for the same changes again
			r.deadline = max(r.deadline, min(r.link.transferUntil, r.sentAt+transferMax))
		}
		if r.bulk != nil {
			r.deadline = max(r.deadline, r.bulk.answeredAt+m.timeout)
		}
		if r.deadline <= m.now || hopeless {
			m.giveUp(r)
			continue
		}
		due := min(r.deadline, m.search.checkRenewal(r))
		if r.state == flying {
			late := r.sentAt + int64(silence)<<min(r.losses, 3)
			if r.poll {
				late += r.wait
			}
			if late = max(late, r.link.transferUntil); late <= m.now {
				late = m.overdue(r)
			}
			due = min(due, late)
			if r.kind == waits || r.poll && r.op == "TRANSACT" {
				due = min(due, m.checkRouter())
			}
		}
		m.lookAt = min(m.lookAt, due)
	}
}

// noteCongestion looks for slow transfers. A client's connections usually share a network link. If that is slow, TCP can
// starve some while others advance.
func (m *machine) noteCongestion() {
	var slow []*link
	for _, r := range all(&m.open) {
		if r.state == flying && r.link.carriedAt >= r.sentAt+slowTransfer && !slices.Contains(slow, r.link) {
			slow = append(slow, r.link)
		}
	}
	for _, link := range m.links {
		for _, other := range slow {
			if other != link {
				link.congestedUntil = max(link.congestedUntil, other.carriedAt+congestion)
			}
		}
	}
}

// starvedUntil returns until when congestion explains why there is no reply to what was sent at this time.
func (l *link) starvedUntil(since int64) int64 {
	return min(l.congestedUntil, max(since, l.transferUntil-silence)+starvedMax)
}

// checkRouter returns when to do so again.
func (m *machine) checkRouter() int64 {
	if m.learnedAt+learnWaiting > m.now {
		return m.learnedAt + learnWaiting
	}
	m.learnSoon()
	return m.now + learnWaiting
}

func (m *machine) lookAtLink(link *link) {
	if link.state == connecting || link.verifying {
		m.lookAtAttempt(link)
	}
	if link.shunnedUntil == 0 {
		return
	}
	if link.shunnedUntil <= m.now && m.routerIsTransferring() {
		link.shunnedUntil = m.now + silence
	}
	if link.shunnedUntil <= m.now {
		link.shunnedUntil = 0
		m.reroute()
	} else {
		m.lookAt = min(m.lookAt, link.shunnedUntil)
	}
}

// routerIsTransferring reports whether a return to an owner would resend a request that is part of a slow transfer
// through the router.
func (m *machine) routerIsTransferring() bool {
	if m.router == nil || max(m.router.transferUntil, m.router.congestedUntil) <= m.now {
		return false
	}
	return slices.ContainsFunc(m.flyingAt(m.router), func(r *request) bool {
		return r.slot >= 0 && !r.parks() && (r.sentAt+silence <= m.now || len(r.body) > bodyMost)
	})
}

// lookAtAttempt lets a slow connection attempt continue until the timeout. Requests do not wait for it, but go to the router.
func (m *machine) lookAtAttempt(link *link) {
	limit := max(link.since+max(m.timeout, connectMin), m.connectUntil)
	if limit <= m.now {
		m.disconnect(link, errors.New("not responding"))
	} else if link.since+silence > m.now {
		m.lookAt = min(m.lookAt, link.since+silence)
	} else {
		if link.shunnedUntil == 0 {
			m.shun(link)
		} else if link.shunnedUntil <= m.now {
			link.shunnedUntil = m.now + silence
		}
		m.lookAt = min(m.lookAt, limit)
	}
}

// overdue: a reply is missing. It returns when to look again.
func (m *machine) overdue(r *request) int64 {
	link := r.link
	if r.kind == unguarded {
		return never
	}
	since := r.sentAt
	if r.poll {
		since += r.wait
	}
	if until := link.starvedUntil(since); r.kind != waits && until > m.now {
		return min(until, m.now+silence) // Each look also checks whether the congestion continues
	}
	if r.poll && m.askedAt == never && !m.search.active {
		m.learnSoon() // The router may have hung at any time during the wait
	}
	if r.kind == waits || link.heardAt > max(r.sentAt, link.transferUntil-silence) {
		if r.kind != waits && r.losses > 0 {
			m.search.begin(false)
		}
		m.lost(r)
	} else if link != m.router {
		m.shun(link)
	} else if m.askedAt == never && !m.search.active {
		m.learnSoon() // It shows whether it is alive
	}
	return m.now + silence
}

// giveUp: its deadline has come, or nobody waits for it.
func (m *machine) giveUp(r *request) {
	sent := r.state == flying
	status := StatusTimeout
	if r.kind == waits && (sent || r.doubt) && !r.forsaken {
		m.forsake(r)
		return
	}
	if r.kind != read && (sent || r.doubt) {
		status = StatusMaybe
		m.useOf(r).written = nil // See endSessions
	} else if m.search.foundMismatch() {
		status, r.cause, r.misdirected = StatusClusterMismatch, m.search.cause(), true
	} else if m.search.foundTooOld() {
		status, r.cause = StatusBadOp, m.search.cause()
	} else if r.refused == StatusUnavailable || r.refused == StatusBusy || r.refused == StatusTryAgain {
		status = r.refused
	} else if m.router == nil {
		status = StatusUnavailable
		r.cause = m.search.cause()
	}
	var meta map[string]any
	if r.cause != "" {
		meta = map[string]any{"error": r.cause}
	}
	m.finish(r, status, nil, 0, meta)
}

// forsake resends a LOCK with the shortest wait, which takes it out of the queue. If it is granted, it is unlocked.
func (m *machine) forsake(r *request) {
	other := *r
	other.forsaken, other.doubt, other.deadline, other.done = true, true, m.now+2*m.timeout, nil
	if r.wait > 1 {
		other.body = nil
		for d := (&decoder{data: r.body}); d.more(); {
			element := d.next(0)
			if options, ok := element.(map[string]any); ok {
				options["wait"] = 1
			}
			other.body, _ = appendAny(other.body, element) // It was encoded before
		}
	}
	m.locks.replace(r, &other)
	m.finish(r, StatusMaybe, nil, 0, nil)
	m.postpone(&other, 0)
	m.lookAt = min(m.lookAt, m.now+silence)
}

// forsakeTake ends a TAKE for its caller, while a copy waits for the reply so that the job can be given back.
func (m *machine) forsakeTake(r *request) {
	other := *r
	other.forsaken, other.doubt, other.deadline, other.done = true, true, m.now+2*m.timeout, nil
	m.open.replace(r, &other)
	m.replaceInChain(r, &other)
	if r.state != flying {
		m.postpone(&other, 0)
	}
	r.state, r.parked = later, false // The copy keeps its share of the window, and its followers
	m.finish(r, StatusMaybe, nil, 0, nil)
	m.lookAt = min(m.lookAt, other.deadline)
}

// giveBack releases a lock or a job that arrived after its caller had stopped waiting.
func (m *machine) giveBack(r *request) {
	record := []any{"UNLOCK", r.table, bin(r.key), r.value}
	if job, _ := r.value.([]any); r.op == "TAKE" && len(job) > 0 {
		record = []any{"ACK", r.table, bin(r.key), job[0], []pair{{"release", true}, {"unseen", true}}}
	}
	if release, err := newRequest(write, r.slot, record...); err == nil {
		m.ask(release, m.now)
	}
}
