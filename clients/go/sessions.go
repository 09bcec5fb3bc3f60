// SPDX-License-Identifier: MPL-2.0

package zgrid

import "slices"

// sessionUse remembers where a session has written, so that a closing client can end it there.
type sessionUse struct {
	session string
	written []bool // By partition; empty if the session must be left to expire
}

func newSessionUse(hello *hello) sessionUse {
	return sessionUse{hello.session, make([]bool, min(max(hello.partitions, 0), 1<<14))}
}

func (u *sessionUse) add(slot int) {
	if slot >= 0 && len(u.written) > 0 {
		u.written[slot*len(u.written)>>14] = true
	}
}

func (m *machine) useOf(r *request) *sessionUse {
	if r.kind == waits {
		return &m.lockUse
	}
	return &m.use
}

// endSessions tells the router that the sessions have ended. Nothing waits for a reply, because they expire anyway.
func (m *machine) endSessions() {
	// BYE could overtake and cancel an unanswered write, such as the release of a lock.
	if m.router == nil || m.router.state != open || m.open.first != nil || m.locks.first != nil {
		return
	}
	var requests []*request
	for _, use := range []sessionUse{m.use, m.lockUse} {
		for partition, written := range use.written {
			if written && len(requests) < m.window {
				options := []pair{{"partition", partition}, {"session", bin(use.session)}}
				r, _ := newRequest(unguarded, -1, "BYE", nil, nil, nil, options)
				m.lastID++
				r.id, requests = m.lastID, append(requests, r)
			}
		}
	}
	for batch := range slices.Chunk(requests, m.batch) {
		m.router.out = m.appendMessage(m.router.out, batch, "")
	}
	m.sends = append(m.sends, m.router)
}
