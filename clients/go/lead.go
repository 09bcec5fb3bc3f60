// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"time"
)

// A goroutine that calls alone reads the answer itself: that is faster than another one that wakes it. So the reader of
// a connection lends its work while there is one request at a time, and has it back as soon as there are more, or
// nothing has been read for a while: then there may be pushes, and the connection may end.

const (
	lendAfter = 4 // Answers in a row behind which nothing was under way
	lendIdle  = 10 * time.Millisecond
)

type reading struct {
	data    []byte        // For what is read
	back    chan struct{} // Told once for each time that the reader lends its work
	free    bool          // Nobody reads
	alone   int
	watch   *time.Timer
	watched bool // watch is set
	quick   quickReader
}

// quiet: no server owes an answer, except for polls whose replies will arrive on another link.
func (m *machine) quiet(link *link) bool {
	return m.open.first == nil && m.locks.first == nil && m.questions.first == nil && link.polls == 0
}

// lend lets others read, if that is worth it.
func (s *sockets) lend(t *transport) bool {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if !s.machine.quiet(t.link) {
		t.alone = 0
		return false
	}
	if t.alone++; t.alone < lendAfter {
		return false
	}
	s.release(t)
	return true
}

// release: nobody reads for a moment.
func (s *sockets) release(t *transport) {
	t.free = true
	if t.watched {
		return
	}
	t.watched = true
	if t.watch == nil {
		t.watch = time.AfterFunc(lendIdle, func() { s.look(t) })
	} else {
		t.watch.Reset(lendIdle)
	}
}

// look gives the reader its work back if nobody else has done it.
func (s *sockets) look(t *transport) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if t.watched = false; t.free && !s.closed {
		if t.alone == 0 {
			s.giveBack(t)
		} else {
			t.alone = 0 // Whoever reads meanwhile sets it
			s.release(t)
		}
	}
}

func (s *sockets) giveBack(t *transport) {
	t.free, t.alone = false, 0
	t.back <- struct{}{}
}

// recallReaders wakes a connection's reader for requests whose goroutine does not read the reply itself.
func (s *sockets) recallReaders(requests ...*request) {
	for _, r := range requests {
		if r.state == flying && r.link.transport != nil && r.link.transport.free {
			s.giveBack(r.link.transport)
		}
	}
}

// mayLead returns the transport that the goroutine of a request shall read.
func (s *sockets) mayLead(r *request) *transport {
	if r.state != flying || r.parks() || s.leader != nil || len(s.machine.open.byID) != 1 {
		return nil
	}
	t := r.link.transport
	if t == nil || !t.free {
		return nil
	}
	t.free = false
	s.leader, s.leading = r, t
	return t
}

// lead reads until the request is answered, or its answer will come from elsewhere.
func (s *sockets) lead(ctx context.Context, t *transport, r *request) {
	if ctx.Done() != nil {
		defer context.AfterFunc(ctx, func() { s.abandon(ctx, r) })()
	}
	for more := true; more; {
		size, err := t.readQuickly()
		more = s.led(t, r, t.data[:size], err)
	}
}

func (s *sockets) led(t *transport, r *request, data []byte, err error) bool {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.leader, s.leading = nil, nil
	if s.called {
		s.called, err = false, nil
		t.conn.SetReadDeadline(time.Time{})
	}
	if len(data) > 0 {
		s.take(t, data)
	}
	if err == nil && r.state == flying && r.link == t.link && !s.closed {
		s.leader, s.leading = r, t
		return true
	}
	if t.alone = 1; err == nil && s.machine.quiet(t.link) {
		s.release(t)
	} else {
		s.giveBack(t) // The reader meets the error, too
	}
	return false
}

// callLeader: a goroutine that reads for an answer that will not come there shall stop.
func (s *sockets) callLeader() {
	if r := s.leader; r != nil && !s.called && (r.state != flying || r.link != s.leading.link) {
		s.called = true
		s.leading.conn.SetReadDeadline(time.Unix(1, 0))
	}
}
