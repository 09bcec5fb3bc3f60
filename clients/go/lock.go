// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"
)

const (
	lockWaitMax  = time.Minute            // Of one LOCK
	releaseGrace = 250 * time.Millisecond // For a Release whose context has already ended
)

// Lock is one acquisition of a lock. Goroutines may share it. It never affects a later holder, and a nil Lock behaves like
// one that was released.
type Lock struct {
	grid   *Grid
	table  string
	key    string
	lease  int64
	wait   time.Duration
	token  atomic.Uint64 // 0 once Release has been called
	mutex  sync.Mutex
	owed   uint64   // The token, until the cluster has answered an UNLOCK
	unlock *request // The UNLOCK whose result no caller has seen yet

	granted  uint64        // The token, even after the lock has been released
	renewing bool          // AutoRenew was given
	renewal  *renewal      // nil without AutoRenew
	record   *leaderRecord // nil unless this is the lock of an election
}

// Lock returns when the lock is held. If the context ends first, the program leaves the queue of waiters.
func (g *Grid) Lock(ctx context.Context, name string, options ...LockOption) (*Lock, error) {
	return g.lock(ctx, "locks", name, options)
}

func (g *Grid) lock(ctx context.Context, table, key string, options []LockOption) (*Lock, error) {
	l := &Lock{grid: g, table: table, key: key, lease: 30000, wait: math.MaxInt64}
	for _, option := range options {
		if err := option.lockOption(l); err != nil {
			return nil, err
		}
	}
	if l.renewing {
		g.sockets.addHolders(1)
		defer g.sockets.addHolders(-1)
	}
	for begin := time.Now(); ; {
		left := max(0, l.wait-time.Since(begin))
		wait := min(left, lockWaitMax).Milliseconds()
		sent := time.Now()
		r, err := l.run(ctx, waits, wait, "LOCK", nil, pair{"px", l.lease}, pair{"wait", wait})
		if err == nil {
			l.owed = uint64(numberOf(r.value))
			l.granted = l.owed
			l.token.Store(l.owed)
			if l.renewing {
				if err := l.startRenewal(ctx, sent); err != nil {
					return nil, err
				}
			}
			return l, nil
		}
		if !errors.Is(err, ErrLocked) || left == 0 {
			return nil, err
		}
	}
}

func (l *Lock) run(ctx context.Context, kind kind, wait int64, op string, value any, options ...pair) (*request, error) {
	r, err := newRequest(kind, slotOf(l.key), op, l.table, bin(l.key), value, options)
	if err != nil {
		return nil, err
	}
	r.wait = wait
	via := l.grid.sockets
	if l.renewing && r.isRenewal {
		via, r.urgent = via.forRenewal(), true
	}
	if err := via.run(ctx, r); err != nil {
		return nil, err
	}
	if kind == waits && r.status == StatusMaybe && r.ended != nil {
		r.status = StatusTimeout // The client gives it back if it is granted yet
	}
	return r, check(r, op, l.table, l.key)
}

// Token is larger than that of every earlier holder. After Release or a loss it is 0, which Fence and WithFence
// reject with ErrLockLost.
func (l *Lock) Token() uint64 {
	if l == nil || l.renewal.isLost() {
		return 0
	}
	return l.token.Load()
}

// Release gives the lock back. It does so even if the context has ended, as it often has in a deferred call, and then
// waits at most 250 ms for the reply. After an error, another call gets the result or tries again. ErrLockLost means that
// the lease had ended, or that the lock was already released.
func (l *Lock) Release(ctx context.Context) error {
	r := l.startUnlock(ctx)
	if r == nil || l.renewal.isLost() {
		return l.notHeld("UNLOCK")
	}
	limit := ctx
	if ctx.Err() != nil { // The program may be about to close the grid, or to exit
		var cancel context.CancelFunc
		limit, cancel = context.WithTimeout(context.Background(), releaseGrace)
		defer cancel()
	}
	select {
	case <-r.done:
		r.done <- struct{}{} // For other goroutines that wait for it
	case <-limit.Done():
		return &Error{Op: "UNLOCK", Map: l.table, Key: l.key, Status: StatusMaybe, kind: ErrMaybe, ended: ctx.Err()}
	}
	l.mutex.Lock()
	defer l.mutex.Unlock()
	first := l.unlock == r
	if first {
		l.unlock = nil
		if r.status == StatusOK || r.status == StatusNoSuchLock {
			l.owed = 0
		}
	}
	if r.status < 0 {
		return ErrClosed
	} else if r.status == StatusOK && !first {
		return l.notHeld("UNLOCK")
	}
	return check(r, "UNLOCK", l.table, l.key)
}

// startUnlock returns the UNLOCK to wait for, or nil if the lock is not held.
func (l *Lock) startUnlock(ctx context.Context) *request {
	if l == nil {
		return nil
	}
	if l.renewing {
		l.grid.sockets.addHolders(1)
		defer l.grid.sockets.addHolders(-1)
	}
	l.renewal.stop()
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.token.Store(0)
	if l.unlock == nil && l.owed != 0 {
		if l.record != nil {
			l.record.withdraw(l.owed)
		}
		l.unlock, _ = newRequest(write, slotOf(l.key), "UNLOCK", l.table, bin(l.key), l.owed)
		if deadline, _ := ctx.Deadline(); time.Until(deadline) > l.grid.timeout {
			l.unlock.deadline = deadline.Sub(l.grid.sockets.begin).Milliseconds()
		}
		l.grid.sockets.start(l.unlock)
	}
	return l.unlock
}

// Renew restarts the lease.
func (l *Lock) Renew(ctx context.Context) error {
	token := l.Token()
	if token == 0 {
		return l.notHeld("LEASE")
	}
	_, err := l.run(ctx, write, 0, "LEASE", token, pair{"px", l.lease})
	return err
}

func (l *Lock) notHeld(op string) error {
	failure := &Error{Op: op, Status: StatusNoSuchLock, kind: ErrLockLost}
	if l != nil {
		failure.Map, failure.Key = l.table, l.key
		if l.renewal.isLost() {
			failure.Detail = "the lock is no longer held: " + l.renewal.cause.Error()
		}
	}
	return failure
}
