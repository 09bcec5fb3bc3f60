// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"encoding/binary"
	"errors"
	"slices"
	"strings"
)

// Routes and sessions.

// hello is what a server says of itself.
type hello struct {
	cluster     string
	name        string
	named       bool // The server reports cluster_name
	epoch       uint64
	era         int64
	session     string
	window      int
	windowBytes int
	batch       int
	frame       int
	partitions  int
	level       int64 // The cluster's format level
	clock       int64 // The cluster's time, or 0 if it has no AP maps
	isolated    bool  // The member has had no quorum for a while
}

// helloOf reads the answer to a HELLO. nil: it was refused, or makes no sense.
func helloOf(answer *request) *hello {
	value, _ := answer.value.(map[string]any)
	window, _ := value["window"].([]any)
	if answer.status != StatusOK || len(window) != 2 {
		return nil
	}
	return &hello{cluster: textOf(value["cluster"]), epoch: uint64(numberOf(value["epoch"])),
		era: numberOf(value["era"]), session: textOf(value["session"]), window: int(numberOf(window[0])),
		windowBytes: int(numberOf(window[1])), batch: max(1, int(numberOf(value["batch"]))),
		frame: int(numberOf(value["frame"])), isolated: numberOf(value["isolated"]) != 0,
		name: textOf(value["cluster_name"]), named: value["cluster_name"] != nil, level: numberOf(value["level"]),
		partitions: int(numberOf(value["partitions"])), clock: numberOf(value["clock"])}
}

// link is the one to an endpoint. nil: it cannot be reached from here.
func (m *machine) link(endpoint string) *link {
	if !strings.HasPrefix(endpoint, "tcp://") {
		return nil
	}
	found := m.links[endpoint]
	if found == nil {
		found = &link{endpoint: endpoint}
		m.links[endpoint] = found
	}
	return found
}

// question asks something that the client itself wants to know.
func (m *machine) question(link *link, then func(from *link, answer *request), elements ...any) {
	r, _ := newRequest(read, -1, elements...)
	m.lastID++
	r.id, r.then, r.link = m.lastID, then, link
	m.questions.add(r)
	at := 0
	for at < len(link.queue) && link.queue[at].then != nil {
		at++
	}
	link.queue = slices.Insert(link.queue, at, r) // In front of the program's
	m.stir(link)
}

func (m *machine) learnSoon() {
	m.learnAt = min(m.learnAt, max(m.now, m.learnedAt+learnPause))
}

// learn asks the router for routes and a session.
func (m *machine) learn() {
	m.learnAt = never
	if m.router == nil || m.askedAt != never {
		return
	}
	m.learnedAt, m.askedAt = m.now, m.now
	m.question(m.router, m.takeRoutes, "ROUTES")
	m.question(m.router, func(from *link, answer *request) {
		if from != m.router {
			return
		}
		m.askedAt = never
		hello := helloOf(answer)
		if hello == nil {
			return
		}
		if err := m.cluster.check(hello); err != nil { // A proxy can switch servers without closing the connection
			m.disconnect(from, err)
			return
		}
		m.search.heard()
		m.takeHello(hello)
	}, "HELLO", nil, nil, nil, []pair{{"views", true}})
}

// takeHello takes limits and session from the router's HELLO: each has another one. The second is for locks.
func (m *machine) takeHello(hello *hello) {
	m.cluster.learnName(hello)
	m.hasClock, m.clockOffset = hello.clock != 0, hello.clock-m.now
	if m.isolated = hello.isolated; m.isolated {
		m.search.begin(false)
		m.learnAt = min(m.learnAt, m.now+learnIsolated)
	}
	m.window, m.windowBytes = hello.window, hello.windowBytes
	m.batch = min(hello.batch, batchMost)
	m.frameMax = hello.frame
	if m.session == "" || hello.era > m.era {
		m.session, m.era, m.use = hello.session, hello.era, newSessionUse(hello)
		if m.lockSession == "" {
			m.learnSoon()
		}
	} else if m.lockSession == "" || hello.era > m.lockEra {
		m.lockSession, m.lockEra, m.lockUse = hello.session, hello.era, newSessionUse(hello)
	} else {
		return
	}
	m.resume()
}

func (m *machine) takeRoutes(from *link, answer *request) {
	if from != m.router {
		return
	}
	table, _ := answer.value.(map[string]any)
	ends, _ := table["endpoints"].([]any)
	places := dataOf(table["owners"])
	partitions := int(numberOf(table["partitions"]))
	if answer.status != StatusOK || partitions < 0 || partitions > len(places)/2 {
		m.learnSoon()
		return
	}
	epoch := uint64(numberOf(table["epoch"]))
	if epoch >= m.epoch {
		m.older = 0
	} else if m.older++; m.older < 3 {
		return
	}
	m.older = 0
	if epoch > m.epoch {
		m.refusedFrom, m.refusedFor = never, 1000
	}
	m.epoch = epoch
	links := make([]*link, len(ends))
	for at, end := range ends {
		if links[at] = m.link(textOf(end)); links[at] != nil {
			links[at].tells = true
		}
	}
	m.owners = make([]*link, partitions)
	for at := range m.owners {
		if place := int(binary.BigEndian.Uint16(places[2*at:])); place < len(links) {
			m.owners[at] = links[place]
		}
	}
	m.search.routers = endpointsOf(table["routers"])
	m.reroute()
	m.trim()
}

// endpointsOf are those that can be reached from here.
func endpointsOf(list any) (found []string) {
	ends, _ := list.([]any)
	for _, end := range ends {
		if end := textOf(end); strings.HasPrefix(end, "tcp://") {
			found = append(found, end)
		}
	}
	return found
}

// trim closes links that nothing needs.
func (m *machine) trim() {
	needed := map[*link]bool{m.router: true}
	for _, link := range m.owners {
		needed[link] = true
	}
	for _, r := range all(&m.open, &m.locks, &m.polls) {
		needed[r.link] = true
	}
	for endpoint, link := range m.links {
		if needed[link] || m.search.needs(link) {
			continue
		}
		for _, question := range all(&m.questions) {
			if question.link == link {
				m.questions.remove(question)
			}
		}
		link.queue = nil // Else flush would connect it again, and nobody would close it
		delete(m.links, endpoint)
		m.search.forget(endpoint)
		if link.tells {
			m.onInvalidate(nil)
		}
		if link.state != idle {
			link.state = idle
			m.closes = append(m.closes, link)
		}
	}
}

// settle goes on with this router. anew: it belongs to another cluster, which knows nothing of what was sent.
func (m *machine) settle(router *link, hello *hello, anew bool) {
	former := m.router
	m.router, m.connectUntil = router, 0
	m.askedAt, m.refusedFrom, m.refusedFor = never, never, 1000
	if anew {
		m.beginAnew(router)
	}
	router.shunnedUntil, router.verified, router.verifying = 0, true, false
	if former != nil && former != router {
		for _, r := range m.flyingAt(former) {
			m.lost(r)
		}
	}
	m.takeHello(hello)
	m.learnedAt = -never
	m.learnSoon()
	m.reroute()
	m.resume()
	m.trim()
	if former == nil || anew {
		m.onReconnect()
	}
}

func (m *machine) beginAnew(router *link) {
	m.owners, m.epoch, m.older = nil, 0, 0
	m.session, m.lockSession, m.era, m.lockEra = "", "", -1, -1
	m.lockUse.written = nil
	for _, r := range all(&m.open, &m.locks) {
		if r.kind != read && (r.doubt || r.state == flying) {
			m.finish(r, StatusMaybe, nil, 0, map[string]any{"error": "the cluster was restarted"})
		} else if r.guard != "" {
			r.guard, r.renew = "", true
			if r.state == queued {
				m.postpone(r, 0)
			}
		}
	}
	for _, link := range m.links {
		if link != router && link.state != idle {
			m.disconnect(link, errors.New("belongs to another cluster"))
		}
	}
}
