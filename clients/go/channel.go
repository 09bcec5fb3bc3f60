// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"errors"
	"io"
	"slices"
	"syscall"
	"time"
)

// Renewals must never wait behind the program's requests, so they have a channel: a second set of sockets, with its own
// mutex, queue and connections.

// openChannel returns the channel, and starts to connect it the first time. Call it once a lease has been granted, so
// that the client already knows its cluster.
func (s *sockets) openChannel() *sockets {
	if channel := s.channel.Load(); channel != nil {
		return channel
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if channel := s.channel.Load(); channel != nil {
		return channel
	} else if s.closing {
		return s
	}
	main := s.machine
	channel := newSockets(main.search.configured, time.Duration(main.timeout)*time.Millisecond, s.safety)
	m := channel.machine
	m.carriesRenewals, m.cluster, m.onDone = true, main.cluster, main.onDone
	m.onReconnect = func() {
		next := make(chan struct{})
		close(*s.reconnected.Swap(&next))
	}
	// The configured members may have left the cluster since the client started.
	if m.search.routers = main.search.routers; main.router != nil {
		m.search.routers = slices.Concat([]string{main.router.endpoint}, main.search.routers)
	}
	channel.states.listen(func(state ConnectionState) {
		if state == Disconnected {
			s.checkConnection() // An idle client would not notice the outage
		}
	})
	channel.checkConnection()
	s.channel.Store(channel)
	return channel
}

// forRenewal returns the sockets for the next renewal. The program's own stand in while the channel is not connected, if
// they have no backlog or if it cannot connect at all.
func (s *sockets) forRenewal() *sockets {
	channel := s.openChannel()
	channel.mutex.Lock()
	m := channel.machine
	isConnected, isFailing := m.router != nil, m.search.cycle > 0 && len(m.search.causes) > 0
	channel.mutex.Unlock()
	if isConnected {
		return channel
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if !s.closing && s.machine.router != nil && (isFailing || !s.machine.hasBacklog()) {
		return s
	}
	return channel
}

// backlogBytes is how many bytes of unanswered requests may be ahead of a renewal.
const backlogBytes = 64 << 10

func (m *machine) hasBacklog() bool {
	size := 0
	for r := m.open.first; r != nil && size <= backlogBytes; r = r.behind {
		size += len(r.body)
	}
	return size > backlogBytes
}

// checkConnection connects, or checks that the router still responds, without waiting for a request.
func (s *sockets) checkConnection() {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.machine.now = s.now(); s.machine.router != nil {
		s.machine.learnSoon()
	} else {
		s.machine.search.begin(true)
	}
	s.act()
}

// openTarget is like target, but uses the router until the primary is connected. A renewal cannot wait for a handshake.
func (m *machine) openTarget(r *request) *link {
	link := m.target(r)
	if m.router == nil || link.state == open && m.isTrusted(link) {
		return link
	}
	if !link.verifying {
		link.verifying, link.since = true, m.now
		m.question(link, m.finishVerifying, "HELLO")
	}
	return m.router
}

// connectionFailure returns why the client or its channel cannot connect, or nil. It needs no mutex.
func (s *sockets) connectionFailure() *Error {
	failure := s.machine.search.failure.Load()
	if channel := s.channel.Load(); failure == nil && channel != nil {
		return channel.machine.search.failure.Load()
	}
	return failure
}

// isObstacle reports whether a connection attempt has failed for another reason than a server that is down or stopping.
func isObstacle(err error) bool {
	if code, ok := errors.AsType[syscall.Errno](err); ok {
		return slices.Contains([]syscall.Errno{syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, syscall.ENOBUFS}, code)
	}
	return errors.Is(err, errHandshake) && !errors.Is(err, io.EOF)
}
