// SPDX-License-Identifier: MPL-2.0

package zgrid

import "time"

// linger limits the wait for the last message to leave. With TLS, another goroutine writes it.
const linger = 250 * time.Millisecond

// close lets open requests finish, releases the renewing locks and jobs, and returns when the connections are gone.
func (s *sockets) close() {
	s.closeOnce.Do(func() {
		s.mutex.Lock()
		defer s.mutex.Unlock()
		m := s.machine
		timeout := time.Duration(m.timeout) * time.Millisecond
		deadline := time.Now().Add(timeout)
		s.closing = true
		s.cancelWaits()
		// Writes that were made under a lock must take effect before the next holder gets it.
		s.waitFor(timeout, func() bool { return m.open.first == nil && s.bulkCalls == 0 })
		s.endRenewals()
		s.waitFor(max(time.Until(deadline), releaseGrace), func() bool {
			return s.holders == 0 && m.open.first == nil && m.locks.first == nil
		})
		m.endSessions()
		s.act()
		s.waitFor(linger, func() bool { return m.router == nil || m.router.transport == nil || !m.router.transport.writing })
		s.disconnect()
	})
	if channel := s.channel.Load(); channel != nil {
		channel.close()
	}
	s.running.Wait()
}

// cancelWaits ends the calls whose results a closed client could not use. A job or lock that still arrives is given back.
func (s *sockets) cancelWaits() {
	m := s.machine
	for _, r := range all(&m.open, &m.locks, &m.polls) {
		if (r.parks() || r.op == "TAKE" || m.carriesRenewals) && !r.forsaken {
			m.abandon(r, s.now())
			r.status = statusClosed
		}
	}
	s.act()
}

// waitFor gives up the mutex until the condition holds or the time is up.
func (s *sockets) waitFor(limit time.Duration, condition func() bool) {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	for expired := false; !expired && !condition(); {
		s.mutex.Unlock()
		select {
		case <-s.progress:
		case <-timer.C:
			expired = true
		}
		s.mutex.Lock()
	}
}

// addHolders counts the locks and jobs that may still have to be released, so that close can wait for them.
func (s *sockets) addHolders(count int) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.holders += count
	tell(s.progress)
}

// addBulkCalls counts the calls that are sent in parts, so that close can let them finish.
func (s *sockets) addBulkCalls(count int) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.bulkCalls += count
	tell(s.progress)
}

func (s *sockets) disconnect() {
	s.closed = true
	s.timer.Stop()
	s.end()
	s.states.set(Closed)
	m := s.machine
	for _, r := range append(all(&m.open, &m.locks, &m.polls), m.finished...) {
		if r.done != nil {
			r.status = statusClosed
			r.done <- struct{}{}
		}
	}
	for _, link := range m.links {
		link.transport.close()
	}
}
