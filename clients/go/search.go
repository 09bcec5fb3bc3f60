// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
)

// Looks for a public endpoint that answers, at the start and whenever the present one does not serve.
//
// Three candidates at a time are asked for HELLO, one of them from the program's own list: a learned one may be
// outdated. A member of the same cluster is taken; another cluster only at an address that the program has named, and
// only if no member of the current cluster answers. A cluster with another name is never taken.

const (
	searchPause = 250 // For an answer; doubled with each cycle, up to eight times
	searchGroup = 3
	renewalWait = 1000 // An unanswered renewal starts a search after this long

	searchLinger = 10000 // Connections to candidates outlast a search that has found nobody by this long
)

type found struct {
	link  *link
	hello *hello
}

type search struct {
	machine    *machine
	configured []string
	routers    []string // Learned
	active     bool
	silent     bool // The router does not answer, or there is none. Else it answers, but serves nothing
	due        int64
	begunAt    int64 // When the last search began although the router was answering
	asked      map[*link]bool
	left       []string // Of this cycle
	cycle      int
	barren     int // Cycles without a reply from the current cluster
	ours       bool
	spare      *found // A member to take if there is no better one
	foreign    *found // Another cluster at a configured address
	causes     map[string]error
	mismatched map[string]bool // The endpoints at which a cluster with another name is answering

	lingersUntil int64

	failure atomic.Pointer[Error] // Why there is no router. Background work reads it without the mutex
}

func (s *search) begin(silent bool) {
	s.silent = s.silent || silent
	if s.active {
		return
	}
	s.active, s.cycle, s.barren, s.ours, s.spare, s.foreign = true, 0, 0, false, nil, nil
	s.left = s.candidates()
	s.due = s.machine.now
	if !silent {
		s.begunAt = s.machine.now
	}
}

func (s *search) end() {
	s.active, s.silent, s.due = false, false, never
	clear(s.asked)
}

// needs reports whether a link must stay. A handshake can take longer than a search, and if its connection were closed,
// every later search would fail too.
func (s *search) needs(link *link) bool {
	return s.asked[link] || s.machine.now < s.lingersUntil && slices.Contains(s.candidates(), link.endpoint)
}

// candidates are two learned ones, one of the program's, and so on, each once.
func (s *search) candidates() (order []string) {
	learned, own := s.routers, s.configured
	for len(learned)+len(own) > 0 {
		few := min(searchGroup-1, len(learned))
		one := min(1, len(own))
		for _, end := range slices.Concat(learned[:few], own[:one]) {
			if !slices.Contains(order, end) {
				order = append(order, end)
			}
		}
		learned, own = learned[few:], own[one:]
	}
	return order
}

func (s *search) tick() {
	m := s.machine
	if !s.active || s.due > m.now {
		return
	}
	if s.spare != nil {
		s.take(s.spare, false)
		return
	}
	if len(s.left) == 0 {
		if s.endCycle(); !s.active {
			return
		}
	}
	group := len(s.left) // At the start all at once
	if s.machine.cluster.id != "" {
		group = min(searchGroup, group)
	}
	for _, endpoint := range s.left[:group] {
		link := m.link(endpoint)
		if link != nil && (link != m.router || s.silent) {
			s.asked[link] = true
			// The HELLO of an earlier cycle may still be waiting for the handshake
			if link.state != connecting || len(link.queue) == 0 || link.queue[0].then == nil {
				m.question(link, s.answer, "HELLO")
			}
		}
	}
	s.left = s.left[group:]
	doublings := min(s.cycle, 3)
	if m.carriesRenewals && m.router == nil {
		// Leases are running out, and followers miss the entries that a restarted server has lost.
		doublings = min(s.cycle/4, 2)
	}
	s.due = m.now + int64(searchPause)<<doublings
}

func (s *search) endCycle() {
	if s.barren++; s.ours {
		s.barren = 0
	}
	s.ours = false
	s.cycle++
	enough := 16
	if s.machine.router == nil {
		enough = min(len(s.candidates()), 2)
	}
	if s.foreign != nil && s.barren >= enough {
		s.take(s.foreign, true)
	} else if !s.silent {
		s.end() // Nobody is better than the present one
		s.lingersUntil = s.machine.now + searchLinger
	} else {
		s.left = s.candidates()
	}
}

func (s *search) answer(from *link, answer *request) {
	hello := helloOf(answer)
	if hello == nil {
		s.causes[from.endpoint] = errors.New(answer.status.String())
		if answer.status == StatusTryAgain {
			s.causes[from.endpoint] = errNotReady
		}
		s.publishFailure()
		return
	}
	if !s.active {
		return
	}
	s.asked[from] = true // An earlier search may have asked it
	if err := s.machine.cluster.check(hello); err != nil {
		s.causes[from.endpoint], s.mismatched[from.endpoint] = err, !errors.Is(err, errTooOld)
		s.publishFailure()
		if s.denied() || s.displaced() {
			s.machine.lookAt = s.machine.now
		}
		return
	}
	delete(s.mismatched, from.endpoint)
	one := &found{from, hello}
	if s.machine.cluster.id == "" {
		s.take(one, false)
	} else if hello.cluster == s.machine.cluster.id {
		s.ours = true
		if hello.isolated && !s.silent {
			return // A member without a quorum is no better than the present one
		}
		if s.silent && hello.epoch >= s.machine.epoch {
			s.take(one, false)
		} else if s.spare == nil || s.spare.hello.epoch < hello.epoch {
			s.spare = one
		}
	} else if slices.Contains(s.configured, from.endpoint) {
		s.foreign = one
		if len(s.candidates()) == 1 {
			s.take(one, true)
		}
	}
}

func (s *search) take(one *found, anew bool) {
	s.end()
	s.lingersUntil = 0
	s.machine.cluster.id = one.hello.cluster
	s.failure.Store(nil)
	clear(s.causes)
	clear(s.mismatched)
	s.machine.settle(one.link, one.hello, anew)
}

// heard: the present router answers after all.
func (s *search) heard() {
	if s.active && s.silent {
		s.end()
	}
}

// refused: the router refuses a request. If it does nothing else for a second, it may be cut off.
func (s *search) refused() {
	m := s.machine
	if m.refusedFrom == never {
		m.refusedFrom = m.now
	} else if m.now-m.refusedFrom >= m.refusedFor {
		m.refusedFrom = m.now
		m.refusedFor = min(m.refusedFor*2, 8000)
		s.begin(false)
	}
}

// checkRenewal starts a search each second while a renewal has no result, and returns when to check again. A router that
// is cut off from the other members still answers probes, so the other rules may notice only after the lease has ended.
func (s *search) checkRenewal(r *request) int64 {
	if !r.isRenewal {
		return never
	}
	if due := max(r.askedAt, s.begunAt) + renewalWait; due > s.machine.now {
		return due
	}
	s.begin(false)
	return s.machine.now + searchPause
}

// failed: a connection could not be made, or has ended.
func (s *search) failed(link *link, why error) {
	s.causes[link.endpoint] = why
	delete(s.asked, link)
	delete(s.mismatched, link.endpoint)
	if s.spare != nil && s.spare.link == link {
		s.spare = nil
	}
	if s.foreign != nil && s.foreign.link == link {
		s.foreign = nil
	}
	if s.active && len(s.asked) == 0 && len(s.left) > 0 {
		s.due = s.machine.now // The next ones at once
	}
	if s.denied() {
		s.machine.lookAt = s.machine.now
	}
	s.publishFailure()
}

func (s *search) publishFailure() {
	if s.machine.router != nil {
		return
	}
	failure := &Error{Op: "connect", Status: StatusUnavailable, kind: ErrUnavailable, Detail: s.cause()}
	if s.foundMismatch() {
		failure.Status, failure.kind = StatusClusterMismatch, ErrClusterMismatch
	} else if s.foundTooOld() {
		failure.Status, failure.kind = StatusBadOp, ErrServerTooOld
	}
	for endpoint, why := range s.causes {
		if errors.Is(why, errLoginRefused) {
			failure.Status, failure.kind, failure.obstructed = StatusDenied, ErrRefused, false
			break
		} else if link := s.machine.links[endpoint]; link != nil && link.obstructed {
			failure.obstructed = true
		}
	}
	s.failure.Store(failure)
}

// forget drops the last error of an endpoint that is no longer used, unless error messages still need it.
func (s *search) forget(endpoint string) {
	delete(s.mismatched, endpoint)
	if !slices.Contains(s.configured, endpoint) {
		delete(s.causes, endpoint)
	}
}

// denied reports whether every server rejects the user or is too old, so that waiting is of no use.
func (s *search) denied() bool {
	return s.machine.router == nil && !slices.ContainsFunc(s.configured, func(end string) bool {
		return !errors.Is(s.causes[end], errLoginRefused) && !errors.Is(s.causes[end], errTooOld)
	})
}

// foundTooOld reports whether the client has no router, and a server at a configured address is too old.
func (s *search) foundTooOld() bool {
	return s.machine.router == nil && slices.ContainsFunc(s.configured, func(end string) bool { return errors.Is(s.causes[end], errTooOld) })
}

// foundMismatch reports whether the client has no router, and a cluster with another name has a configured address.
func (s *search) foundMismatch() bool {
	return s.machine.router == nil && slices.ContainsFunc(s.configured, func(end string) bool { return s.mismatched[end] })
}

// displaced reports whether other clusters have all known addresses, so that requests need not wait for their deadlines.
func (s *search) displaced() bool {
	return s.foundMismatch() && !slices.ContainsFunc(s.candidates(), func(end string) bool { return !s.mismatched[end] })
}

// cause says why there is no router.
func (s *search) cause() string {
	known := []string{}
	for _, end := range s.configured {
		why := "no answer"
		if err := s.causes[end]; err != nil {
			why = err.Error()
		}
		known = append(known, fmt.Sprintf("%s: %s", end, why))
	}
	if s.foundMismatch() {
		return fmt.Sprintf("cannot reach the expected cluster (%s); check the addresses in the URL", strings.Join(known, "; "))
	}
	return fmt.Sprintf("cannot reach a zgrid server (%s)", strings.Join(known, "; "))
}
