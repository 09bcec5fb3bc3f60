// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"testing"
	"time"
)

func TestCloseGivesBack(t *testing.T) {
	ctx, grid, other, hour := patiently(t), connect(t, "?timeout=20"), connect(t, ""), Lease(time.Hour)
	leader := must(grid.Election(ctx, "go closed", hour))
	must(grid.Lock(ctx, "go renewing", hour, AutoRenew))
	must(grid.Lock(ctx, "go plain", hour))
	m := MapOf[int](grid, "go closed")
	must(m.Queue("jobs").Push(ctx, 1, 2))
	seen := must(m.Queue("jobs").Take(ctx, hour))

	// Holding the mutex makes sure that no reply has been read when the TAKE is cancelled.
	s := grid.sockets
	s.mutex.Lock()
	for range 1000 {
		s.machine.ask(must(m.writeOf("INCR", "n", 1, nil)), s.now())
	}
	s.machine.ask(must(m.writeOf("TAKE", "jobs", nil, nil)), s.now())
	s.act()
	s.cancelWaits()
	s.mutex.Unlock()
	grid.Close()

	<-leader.Lost()
	want(t, ErrNotFound, nil, errorOf(other.Leader(ctx, "go closed")))
	must(other.Election(ctx, "go closed", Wait(0)))
	must(other.Lock(ctx, "go renewing", Wait(0)))
	want(t, ErrLocked, nil, errorOf(other.Lock(ctx, "go plain", Wait(0))))
	m = MapOf[int](other, m.name)
	unseen := must(m.Queue("jobs").Take(ctx, Wait(0)))
	want(t, []any{1000, 2, 1, true}, []any{must(m.Get(ctx, "n")), unseen.Value, unseen.Attempts,
		must(m.Queue("jobs").Job(seen.Receipt).Ack(ctx))}, nil)
}

func TestCloseIsBounded(t *testing.T) {
	s, r := newSockets(nil, 50*time.Millisecond, &safety{}), must(newRequest(read, -1, "PING"))
	r.deadline = never
	s.start(r)
	s.close()
	want(t, statusClosed, r.status, nil)
}
