// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"slices"
	"testing"
	"time"
)

// script stands in for the servers of a client that has no connections, so that a test decides every reply.
type script struct {
	t    *testing.T
	grid *Grid
}

// scripted is a request that waits for its reply.
type scripted struct {
	sockets *sockets
	request *request
	value   any
	options map[string]any
}

func newScript(t *testing.T) *script {
	s := &script{t, &Grid{codec: auto, timeout: time.Minute, sockets: newSockets(nil, time.Minute, &safety{})}}
	t.Cleanup(func() {
		closed := make(chan error, 1)
		go func() { closed <- s.grid.Close() }()
		eventually(t, func() bool {
			if r := s.find("KEEP", "OWN", "RENEW", "UNKEEP"); r != nil {
				r.fail(StatusReplaced)
			}
			return len(closed) > 0
		})
	})
	return s
}

func (s *script) find(ops ...string) *scripted {
	for _, via := range []*sockets{s.grid.sockets, s.grid.sockets.channel.Load()} {
		if via == nil {
			continue
		}
		via.mutex.Lock()
		defer via.mutex.Unlock()
		for _, r := range all(&via.machine.open, &via.machine.polls) {
			if !slices.Contains(ops, r.op) || via.closed {
				continue
			}
			d := &decoder{data: r.body}
			d.skip(3)
			found := &scripted{sockets: via, request: r, value: d.next(0)}
			if found.options, _ = d.next(0).(map[string]any); found.options["release"] == nil {
				return found
			}
		}
	}
	return nil
}

// expect waits for a request.
func (s *script) expect(op string) (found *scripted) {
	s.t.Helper()
	for ctx := patiently(s.t); found == nil; found = s.find(op) {
		if pause(ctx, time.Millisecond) != nil {
			s.t.Fatal("the client never sent", op)
		}
	}
	return found
}

func (r *scripted) finish(status Status, value any, version uint64, meta map[string]any) {
	r.sockets.mutex.Lock()
	defer r.sockets.mutex.Unlock()
	if r.request.state != done {
		r.sockets.machine.finish(r.request, status, value, version, meta)
		r.sockets.act()
	}
}

func (r *scripted) fail(status Status) { r.finish(status, nil, 0, nil) }

// grant answers a KEEP or OWN, with a version that is derived from the token.
func (r *scripted) grant(token int64) { r.finish(StatusOK, token, uint64(100+token), nil) }

// changes answers a CHANGES.
func (r *scripted) changes(info map[string]any, changes ...any) {
	r.finish(StatusOK, rawValue(must(appendAny(nil, []any{"cursor", changes, info}))), 0, nil)
}

// rows returns the rows of an OWN, with "-" for a removal.
func (r *scripted) rows() map[string]string {
	rows := map[string]string{}
	for pair := range slices.Chunk(r.value.([]any), 2) {
		if rows[textOf(pair[0])] = textOf(pair[1]); pair[1] == nil {
			rows[textOf(pair[0])] = "-"
		}
	}
	return rows
}

// has returns those of the options that the request has.
func (r *scripted) has(names ...string) []string {
	return slices.DeleteFunc(names, func(name string) bool { return r.options[name] == nil })
}
