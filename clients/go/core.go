// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"bytes"
	"math"
	"slices"
)

// The state machine of a client, without sockets and clocks. doc/reference/protocol.md, section 14, has its rules, and
// clients/cases.json has its test cases.
//
// The front end hands over requests (ask), bytes (receive), lost connections (closed) and the time in milliseconds
// (tick). After each of these it calls flush, opens the links in connects, closes those in closes, sends out of those
// in sends, and tells the requests in finished.
//
// A request is queued at a link, flying once it is sent, and later while it waits for another attempt. Requests of one
// slot wait together, so that none overtakes an earlier one for its key.

type state int

const (
	queued state = iota
	flying
	later
	held // It waits for earlier requests on its keys; see order.go
	done
)

const ( // Of links
	idle state = iota
	connecting
	open
)

type kind int

const (
	read      kind = iota
	write          // Sent under a session, so that it counts once
	unguarded      // A write that no session covers
	waits          // LOCK
)

const (
	never         = int64(math.MaxInt64 / 4)
	silence       = 500  // Without a reply for so long, a request is lost; then twice as long, up to eight times
	learnIsolated = 1000 // While the router has no quorum
	connectMin    = 5000 // A connection attempt gets the timeout, but at least this long
	learnSilence  = 250
	transferMax   = 120000 // The longest time for which a transfer keeps a CHANGES open
	slowTransfer  = 250    // A transfer is slow if it still advances this long after a request was sent
	congestion    = 1500   // How long after a slow transfer the other connections may need to recover
	starvedMax    = 4000   // The longest silence that congestion explains
	learnPause    = 100    // Between two questions for routes
	learnAgain    = 10000  // While in use
	learnWaiting  = 1500   // While a LOCK waits, because its silence does not show whether the router is alive
	shunned       = 2000   // An owner that was silent is avoided for so long
	batchMost     = 256    // Requests in a message: more gain nothing
	bodyMost      = 1 << 20
	charge        = 64    // Bytes of a WITH record
	retryMost     = 60000 // No server asks for a longer pause
	headMost      = 10    // Bytes of a record before its body
)

// request is one record and its state.
type request struct {
	op          string
	table       string // "": none
	key         string
	body        []byte // The elements behind the id
	count       int    // How many those are
	slot        int    // -1: no key
	kind        kind
	wait        int64     // Milliseconds that a LOCK, CHANGES or WAIT may take
	poll        bool      // It is a CHANGES, a WAIT or a claim
	keys        []nearKey // Those of a TRANSACT's records
	options     int       // Where the options start in body, or 0 if there are none
	minTimeout  int64     // It replaces a shorter client timeout, but not the deadline of a context
	id          uint64
	state       state
	link        *link
	guard       string // The session that it was sent under
	askedAt     int64
	deadline    int64
	sentAt      int64
	losses      int
	moves       int
	refusals    int
	doubt       bool                              // An attempt without an answer may have been executed
	forsaken    bool                              // A LOCK or TAKE that nobody waits for any more
	renew       bool                              // It needs another id, under another session
	refused     Status                            // The last refusal,
	cause       string                            // and its text
	then        func(from *link, answer *request) // Of the client's own questions
	done        chan struct{}                     // The front end's: told once
	status      Status
	value       any
	version     uint64
	meta        map[string]any
	ended       error  // Of the context that ended it
	misdirected bool   // It failed because another cluster has the configured address
	tells       bool   // Its server says when the key changes
	source      *link  // The link that answered it
	stamp       uint64 // Of the copy that is made of its reply; 0: none
	before      *request
	behind      *request

	named       []nearKey // The distinct keys of a TRANSACT's conditions and records
	isRenewal   bool      // It extends the life of a kept entry, a lock or a job
	continues   bool      // It is in a later part of a bulk call, which a closing client still accepts
	optimistic  bool      // It may be in flight together with other such requests on its keys
	urgent      bool      // It never waits for the client's other requests, because those may be waiting for a claim
	chained     bool      // It is in the chains of its keys
	mayPark     bool      // Its primary has offered to keep it until a locked key is free
	wantsRaw    bool      // The value of its reply is a rawValue
	parked      bool      // It is in flight with the option park
	blockedKeys int       // The number of chains in which it still has to wait

	bulk *bulkProgress // nil unless it belongs to a bulk call
}

func newRequest(kind kind, slot int, elements ...any) (*request, error) {
	size := 48
	for _, one := range elements {
		switch one := one.(type) {
		case bin:
			size += len(one)
		case []byte:
			size += len(one)
		case string:
			size += len(one)
		case []row:
			for _, row := range one {
				size += row.size() + 8
			}
			size += 96 // For the options
		}
	}
	made := &request{kind: kind, slot: slot, count: len(elements), body: make([]byte, 0, size)}
	made.op, _ = elements[0].(string)
	if len(elements) > 1 {
		made.table, _ = elements[1].(string)
	}
	if len(elements) > 2 {
		key, _ := elements[2].(bin)
		made.key = string(key)
	}
	if made.op == "CHANGES" {
		made.poll, made.kind, made.slot = true, read, changesSlot
	} else if made.op == "WAIT" {
		made.poll, made.kind = true, read
	} else if made.op == "TRANSACT" && len(elements) > 3 {
		made.inspectTransaction(elements[3])
	}
	made.isRenewal = isRenewal(made.op, elements)
	var err error
	for at, one := range elements {
		if at == 4 {
			made.options = len(made.body)
		}
		if made.body, err = appendAny(made.body, one); err != nil {
			return nil, err
		}
	}
	return made, nil
}

func isRenewal(op string, elements []any) bool {
	var options []pair
	if len(elements) > 4 {
		options, _ = elements[4].([]pair)
	}
	return op == "RENEW" || op == "LEASE" || (op == "KEEP" || op == "OWN") && optionOf(options, "owner") != nil ||
		op == "ACK" && optionOf(options, "px") != nil
}

// expectsValue reports whether the caller of this write needs the value of a reply with this status.
func (r *request) expectsValue(status Status) bool {
	switch r.op {
	case "PUT":
		return (status == StatusOK || status == StatusExists || status == StatusMismatch) && r.hasFlag("get")
	case "CAS":
		return status == StatusMismatch
	case "GETDEL", "GETPUT", "INCR", "DECR", "INCRBYFLOAT", "APPEND", "SETRANGE", "UPDATE", "EXEC",
		"TAKE", "REQUEUE", "LOCK", "TRYLOCK", "KEEP", "OWN":
		return status == StatusOK
	}
	return false
}

// hasFlag reports whether an option is true. It decodes all options, so it is too slow for the usual request.
func (r *request) hasFlag(name string) bool {
	if r.options == 0 {
		return false
	}
	options, _ := (&decoder{data: r.body[r.options:]}).next(0).(map[string]any)
	return options[name] == true
}

// parks reports whether the server may hold the request. Such a request travels alone, and is outside the window.
func (r *request) parks() bool {
	return r.kind == waits || r.poll
}

// lane identifies the requests that wait together for a retry. An urgent request has a lane to itself.
func (r *request) lane() int {
	if r.urgent {
		return changesSlot - 1 - int(r.id%(1<<30))
	}
	return r.slot
}

// addDeadline tells the server for how many milliseconds the reply is useful, unless the program has done so itself.
func (r *request) addDeadline(milliseconds int64) {
	if r.addOption("\xa8deadline") {
		r.body = appendInt(r.body, milliseconds)
	}
}

// addOption appends an encoded name, which the value must follow. It fails if the option exists or there is no room.
func (r *request) addOption(name string) bool {
	if r.options == 0 {
		for ; r.count < 4; r.count++ {
			r.body = append(r.body, 0xc0)
		}
		r.options, r.count, r.body = len(r.body), 5, append(r.body, 0x80)
	}
	if head := r.body[r.options]; head >= 0x80 && head < 0x8f && !bytes.Contains(r.body[r.options:], []byte(name)) {
		r.body[r.options]++
		r.body = append(r.body, name...)
		return true
	}
	return false
}

func (r *request) size() int {
	return len(r.body) + headMost
}

// known are requests in the order of their ids.
type known struct {
	byID        map[uint64]*request
	first, last *request
}

func (k *known) add(r *request) {
	if k.byID == nil {
		k.byID = map[uint64]*request{}
	}
	k.byID[r.id] = r
	if r.before, r.behind = k.last, nil; k.last != nil {
		k.last.behind = r
	} else {
		k.first = r
	}
	k.last = r
}

func (k *known) remove(r *request) {
	if k.byID[r.id] != r {
		return
	}
	delete(k.byID, r.id)
	if r.before != nil {
		r.before.behind = r.behind
	} else {
		k.first = r.behind
	}
	if r.behind != nil {
		r.behind.before = r.before
	} else {
		k.last = r.before
	}
	r.before, r.behind = nil, nil
}

// replace puts another request with the same id in its place.
func (k *known) replace(r, by *request) {
	k.byID[r.id] = by
	if by.before = r.before; by.before != nil {
		by.before.behind = by
	} else {
		k.first = by
	}
	if by.behind = r.behind; by.behind != nil {
		by.behind.before = by
	} else {
		k.last = by
	}
}

// link is a connection to an endpoint, open or not.
type link struct {
	endpoint       string
	state          state
	frames         frames
	queue          []*request
	flying         int // Requests in flight, except for LOCK
	bytes          int // Theirs
	polls          int // CHANGES and WAIT requests in flight
	dirty          bool
	out            []byte
	since          int64 // When it began to connect
	heardAt        int64
	transferUntil  int64 // Until then, a transfer here or between members explains missing replies
	carriedAt      int64 // When a transfer on this connection itself last advanced
	congestedUntil int64 // Until then, a slow transfer on another connection may starve this one
	shunnedUntil   int64
	shuns          int
	pushes         uint64 // Number of the last push INVALIDATE
	tells          bool   // It owns partitions, and says when keys change
	confirmedAt    int64  // When the latest tracked read that it has answered was sent; guarded by near.mutex
	verified       bool   // This connection leads to the client's cluster; see cluster.go
	verifying      bool
	obstructed     bool // Its last attempt failed in the handshake, or for lack of a local resource
	transport      *transport
}

// lane has the requests of a slot that wait.
type lane struct {
	due      int64
	requests []*request
}

type machine struct {
	timeout      int64
	connectUntil int64 // A caller whose context allows more than the timeout waits for a connection until then
	user         func() *user
	links        map[string]*link
	router       *link
	owners       []*link // By partition
	epoch        uint64
	older        int    // Tables in a row that were older than this one
	session      string // LOCK waits, and would hold back the ack of the others,
	lockSession  string // so that it has its own
	era, lockEra int64
	use, lockUse sessionUse
	window       int
	batch        int
	windowBytes  int
	frameMax     int
	now          int64  // As the front end said last
	hasClock     bool   // The cluster has AP maps, which recognize a write that has been delayed
	clockOffset  int64  // The cluster's time minus now
	lastID       uint64 // 1 is the id of WITH
	open         known
	locks        known // Those that wait for a lock
	polls        known // CHANGES and WAIT, which must not hold back the ack of either session
	questions    known // The client's own
	later        map[int]*lane
	followers    map[nearKey][]*request // The requests that wait for a parked one
	chains       map[nearKey][]*request // See order.go
	unblocked    bool                   // A held request has been queued, and its caller will not read the reply itself
	laterAt      int64
	lookAt       int64
	learnAt      int64
	learnedAt    int64
	askedAt      int64 // When the router was asked for routes, until it answers
	refusedFrom  int64 // Since when the router only refuses
	refusedFor   int64
	isolated     bool    // The router has no quorum
	busy         []*link // Have something to send
	picked       []*request
	connects     []*link
	closes       []*link
	sends        []*link
	finished     []*request
	onInvalidate func(what []any) // nil: anything may have changed
	onDone       func(r *request) // Before anybody is told
	search       search
	cluster      clusterIdentity

	carriesRenewals bool   // See channel.go
	onReconnect     func() // A server may have restarted
}

func newMachine(endpoints []string, timeout int64) *machine {
	m := &machine{timeout: timeout, links: map[string]*link{}, era: -1, lockEra: -1, window: 1, batch: 1,
		windowBytes: 1 << 16, frameMax: 1 << 16, lastID: 1, later: map[int]*lane{}, laterAt: never, lookAt: never,
		learnAt: never, learnedAt: -never, askedAt: never, refusedFrom: never, refusedFor: 1000,
		onInvalidate: func([]any) {}, onDone: func(*request) {}, onReconnect: func() {}, chains: map[nearKey][]*request{}}
	m.user = func() *user { return nil }
	m.search = search{machine: m, configured: endpoints, due: never, begunAt: -never, asked: map[*link]bool{},
		causes: map[string]error{}, mismatched: map[string]bool{}}
	return m
}

// What the front end calls

// ask takes a new request. flush sends it.
func (m *machine) ask(r *request, now int64) {
	m.now, r.askedAt = now, now
	if r.deadline == 0 {
		r.deadline = now + max(m.timeout, r.minTimeout) + r.wait
	}
	m.lookAt = min(m.lookAt, r.deadline)
	m.lastID++
	r.id = m.lastID
	m.knownOf(r).add(r)
	if !m.hold(r) {
		m.place(r)
	}
	if now-m.learnedAt > learnAgain && m.router != nil {
		m.learnSoon()
	} else if m.search.displaced() {
		m.lookAt = now
	}
}

// abandon: nobody waits for it any more. What was not sent never is.
func (m *machine) abandon(r *request, now int64) {
	m.now = now
	if r.state == done {
		return
	}
	if r.op == "TAKE" && (r.state == flying || r.doubt) {
		m.forsakeTake(r)
	} else {
		m.giveUp(r)
	}
}

// flush puts what was asked since the last time into messages.
func (m *machine) flush(now int64) {
	m.now = now
	for at := 0; at < len(m.busy); at++ {
		link := m.busy[at]
		link.dirty = false
		if link.state == open {
			m.write(link)
		} else if link.state == idle && len(link.queue) > 0 {
			link.state, link.since = connecting, now
			login := m.user()
			link.frames, link.out = frames{socket: "DEALER", user: login}, greeting("DEALER", login)
			m.connects = append(m.connects, link)
			m.lookAt = min(m.lookAt, now+silence)
		}
	}
	m.busy = m.busy[:0]
}

func (m *machine) receive(link *link, data []byte, now int64) {
	m.now, link.heardAt = now, now
	err := link.frames.feed(data, func(parts [][]byte) error {
		m.opened(link)
		if body := parts[len(parts)-1]; len(body) >= 3 && string(body[:3]) == signature {
			return m.replies(link, body[3:])
		}
		return nil
	})
	if err != nil {
		link.obstructed = !link.frames.open
		m.disconnect(link, err)
		return
	}
	m.opened(link)
	isCarrying, isRelaying := link.frames.takeProgress()
	if isCarrying {
		link.carriedAt = now
	}
	if isCarrying || isRelaying {
		link.transferUntil = now + silence
	}
	if answer := link.frames.answer; len(answer) > 0 {
		link.out = append(link.out, answer...)
		link.frames.answer = nil
		m.sends = append(m.sends, link)
	}
	if len(link.queue) > 0 {
		m.stir(link)
	}
}

// opened: the handshake may be over.
func (m *machine) opened(link *link) {
	if link.state == connecting && link.frames.open {
		link.state = open
		link.shuns, link.obstructed = 0, false
		link.frames.answer = appendCommand(link.frames.answer, "PING", "\x00\x00"+progressContext)
		m.stir(link)
	}
}

// closed: the connection has ended, or could not be made.
func (m *machine) closed(link *link, why error, now int64) {
	m.now = now
	m.drop(link, why)
}

// tick does what is due.
func (m *machine) tick(now int64) {
	m.now = now
	if min(m.lookAt, m.routerSilentAt()) <= now { // A look may find congestion that explains the silence
		m.look()
	}
	if m.learnAt <= now {
		m.learn()
	}
	if m.routerSilentAt() <= now {
		m.askedAt = never
		m.search.begin(true)
	}
	m.search.tick()
	if m.laterAt <= now {
		m.release()
	}
}

// connected reports whether a public endpoint is usable. A silent one counts until a search has found no other.
func (m *machine) connected() bool {
	return m.router != nil && !m.isolated && !(m.search.silent && m.search.cycle > 0)
}

// nextAt is when tick has something to do next.
func (m *machine) nextAt() int64 {
	return min(m.lookAt, m.laterAt, m.learnAt, m.routerSilentAt(), m.search.due)
}

// routerSilentAt is when the probes are overdue. They wait behind a transfer, like any other request.
func (m *machine) routerSilentAt() int64 {
	due := m.askedAt + learnSilence
	if m.router == nil || m.askedAt == never {
		return due
	}
	for _, link := range m.links {
		if link.carriedAt > m.askedAt {
			due = m.askedAt + silence // It takes longer to tell whether that transfer is slow
		}
	}
	return max(due, m.router.transferUntil, m.router.starvedUntil(m.askedAt))
}

// Sending

func (m *machine) knownOf(r *request) *known {
	if r.kind == waits {
		return &m.locks
	} else if r.poll {
		return &m.polls
	}
	return &m.open
}

// ownerAt is the place of a slot in owners.
func (m *machine) ownerAt(slot int) int {
	return slot * len(m.owners) >> 14
}

func (m *machine) target(r *request) *link {
	if len(m.owners) > 0 && r.slot >= 0 && r.moves <= 3 {
		if link := m.owners[m.ownerAt(r.slot)]; link != nil && link.shunnedUntil == 0 {
			return link
		}
	}
	return m.router
}

// stir: the link has something to send.
func (m *machine) stir(link *link) {
	if !link.dirty {
		link.dirty = true
		m.busy = append(m.busy, link)
	}
}

// place queues a request, or lets it wait behind others of its slot.
func (m *machine) place(r *request) {
	if len(m.later) > 0 && m.later[r.lane()] != nil {
		m.postpone(r, 0)
		return
	}
	if (r.kind == write || r.kind == waits) && r.guard == "" {
		if r.guard = m.session; r.kind == waits {
			r.guard = m.lockSession
		}
		if r.guard == "" {
			m.postpone(r, never)
			if m.router != nil {
				m.learnSoon()
			} else {
				m.search.begin(true)
			}
			return
		}
		m.useOf(r).add(r.slot)
	}
	link := m.target(r)
	if m.carriesRenewals {
		link = m.openTarget(r)
	}
	if link == nil {
		m.postpone(r, never)
		m.search.begin(true)
		return
	}
	r.state, r.link = queued, link
	link.queue = append(link.queue, r)
	m.stir(link)
}

// write sends as many messages as the window has room for.
func (m *machine) write(link *link) {
	if !m.isTrusted(link) {
		m.verify(link)
	}
	at := 0
	for before := -1; at < len(link.queue) && at != before; {
		before = at
		at = m.writeSome(link, at)
	}
	clear(link.queue[:at])
	if at == len(link.queue) {
		link.queue = link.queue[:0]
	} else {
		link.queue = link.queue[at:]
	}
	if len(link.out) > 0 {
		m.sends = append(m.sends, link)
		m.lookAt = min(m.lookAt, m.now+silence)
	}
}

// writeSome sends a message of what fits, from this place on. It returns the place behind it.
func (m *machine) writeSome(link *link, at int) int {
	guard, alone, size := "", false, 0
	picked := m.picked[:0]
	for first := at; at < len(link.queue) && at-first < m.batch && !alone; at++ {
		r := link.queue[at]
		if r.state != queued || r.link != link {
			continue // It was given up
		}
		if r.then == nil && !m.isTrusted(link) {
			break
		}
		if len(m.later) > 0 && r.slot >= 0 && m.later[r.lane()] != nil {
			m.postpone(r, 0) // It must not overtake a request that was rejected while it waited for the window
			continue
		}
		cost := r.size() + charge
		if cost > m.frameMax {
			m.finish(r, StatusTooBig, nil, 0, map[string]any{"error": "the request is too large"})
			continue
		}
		if link.flying > 0 && (link.flying >= m.window || link.bytes+cost > m.windowBytes) {
			break
		}
		another := guard != "" && r.guard != "" && r.guard != guard
		if len(picked) > 0 && (another || size+cost > bodyMost || r.parks()) {
			break
		}
		if (r.mayPark || len(m.followers) > 0) && !m.admit(r) {
			continue
		}
		if guard == "" {
			guard = r.guard
		}
		picked = append(picked, r.attempt())
		r.state, r.sentAt = flying, m.now
		if r.poll {
			link.polls++
		}
		if alone = r.parks(); alone {
			continue // Its reply may take a minute
		}
		size += cost
		link.flying++
		link.bytes += cost
	}
	if len(picked) > 0 {
		link.out = m.appendMessage(link.out, picked, guard)
	}
	clear(picked)
	m.picked = picked
	return at
}

// appendMessage: WITH says that what is behind it belongs to a session. The server may forget its results of requests
// before ack.
func (m *machine) appendMessage(out []byte, picked []*request, guard string) []byte {
	var space [128]byte
	head := append(space[:0], signature...)
	if guard != "" {
		head = append(append(head, 0x96, 1), "\xa4WITH\xc0\xc0\xc0"...)
		if m.hasClock {
			head = appendUint(append(head, "\x83\xa4sent"...), uint64(m.now+m.clockOffset))
		} else {
			head = append(head, 0x82)
		}
		head = append(head, "\xa7session"...)
		head = append(appendBytes(head, bin(guard)), "\xa3ack"...)
		head = appendUint(head, m.knownOf(picked[0]).first.id)
	}
	size := len(head)
	for _, r := range picked {
		size += recordHead(r)
		size += len(r.body)
	}
	out = appendFrame(slices.Grow(out, size+9), size)
	out = append(out, head...)
	for _, r := range picked {
		out = appendUint(append(out, 0x91+byte(r.count)), r.id)
		out = append(out, r.body...)
	}
	return out
}

// recordHead is how many bytes come before the body.
func recordHead(r *request) int {
	var space [headMost]byte
	return 1 + len(appendUint(space[:0], r.id))
}

// finish: its result is known.
func (m *machine) finish(r *request, status Status, value any, version uint64, meta map[string]any) {
	m.land(r)
	r.state = done
	m.knownOf(r).remove(r)
	r.status, r.value, r.version, r.meta = status, value, version, meta
	if r.link != nil {
		r.tells, r.source = r.link.tells, r.link
	}
	if r.bulk != nil && (status == StatusOK || status == StatusNotFound) {
		r.bulk.answeredAt = m.now
	}
	m.onDone(r)
	if r.chained {
		m.unchain(r)
	}
	if !r.forsaken {
		m.finished = append(m.finished, r)
	} else if status == StatusOK {
		m.giveBack(r)
	}
}
