// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"errors"
	"sync"
	"time"
)

const startTime = 5 * time.Second // Work that has not started by then reports why

// health is the state of a kept entry or a followed table. It is up until the last confirmation from the cluster expires.
type health[S comparable] struct {
	up, down S
	retrier  *retrier
	states   stateFeed[S]
	done     chan struct{} // Closed when the background work has ended
	mutex    sync.Mutex    // Guards the fields below
	state    S
	started  bool // It has been up
	starting bool // An outage is not worth a report yet
	finished bool
	expires  time.Time
	timer    *time.Timer   // Reports the expiry even if the background work is stuck
	changed  chan struct{} // Closed and replaced when the state changes, an attempt fails or the work ends
}

func newHealth[S comparable](up, down S, retrier *retrier) *health[S] {
	h := &health[S]{up: up, down: down, state: down, done: make(chan struct{}), changed: make(chan struct{})}
	h.states.current, h.states.listeners = down, map[*stateListener[S]]bool{}
	h.retrier, h.starting, h.expires = retrier, true, time.Now().Add(startTime)
	h.timer = time.AfterFunc(startTime, func() { h.current() })
	return h
}

// current returns the state, the last error, and a channel that is closed when the state changes. It reads the clock
// itself, because a program that has been paused may run before the timer does.
func (h *health[S]) current() (state S, changed <-chan struct{}, err error) {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	if (h.state == h.up || h.starting) && !time.Now().Before(h.expires) {
		h.starting = false
		h.retrier.overdue()
		h.retrier.report(h.setLocked(h.down))
		h.wakeLocked()
	}
	return h.state, h.changed, h.retrier.lastError()
}

// timeLeft returns how much longer the last confirmation counts.
func (h *health[S]) timeLeft() time.Duration {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	if h.state != h.up {
		return 0
	}
	return time.Until(h.expires)
}

// setLocked reports whether a callback gets a change.
func (h *health[S]) setLocked(state S) bool {
	if state == h.state {
		return false
	}
	h.state = state
	h.wakeLocked()
	return h.states.set(state)
}

func (h *health[S]) wakeLocked() {
	close(h.changed)
	h.changed = make(chan struct{})
}

// confirm sets the state to up until the given time. It clears the error, unless another part of the work still fails.
func (h *health[S]) confirm(expires time.Time, keepsError bool) {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	left := time.Until(expires)
	if h.finished || left <= 0 {
		return
	}
	if h.started, h.starting = true, false; !keepsError {
		h.retrier.succeeded()
	}
	if h.state != h.up || expires.After(h.expires) {
		h.expires = expires
		h.timer.Reset(left)
	}
	h.setLocked(h.up)
}

// fail records an error, and returns the pause before the next attempt. If the lease is 0, the last confirmation no
// longer counts.
func (h *health[S]) fail(err error, lease time.Duration) time.Duration {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	if h.finished {
		return 0
	}
	if h.state != h.up || !time.Now().Before(h.expires) {
		lease = 0
	}
	delay := h.retrier.failed(err, lease)
	if lease == 0 && !h.starting {
		h.retrier.report(h.setLocked(h.down))
	}
	h.wakeLocked()
	return delay
}

// forgetTooBig clears a rejection that was about an earlier value.
func (h *health[S]) forgetTooBig() {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	if _, status := classify(h.retrier.lastError()); status == StatusTooBig && !h.started {
		h.retrier.succeeded()
	}
}

// finish sets the final state and the reason for it. Only the first call counts.
func (h *health[S]) finish(state S, err error) {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	if h.finished {
		return
	}
	h.timer.Stop()
	h.finished, h.starting = true, false
	h.retrier.failed(err, 0)
	h.retrier.report(h.setLocked(state))
	h.wakeLocked()
	close(h.done)
}

func (h *health[S]) isFinished() bool {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	return h.finished
}

// waitError returns the error that ends a wait: why the work has ended, or a rejection before its first success.
func (h *health[S]) waitError() error {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	if err := h.retrier.lastError(); h.finished || !h.started && classOf(err) == rejection {
		return err
	}
	return nil
}

// waitUp returns nil once the state is up. If the context ends first, the error includes the last failure.
func (h *health[S]) waitUp(ctx context.Context) error {
	return h.waitUntil(ctx, func(state S) bool { return state == h.up })
}

// wake makes the callers of waitUntil check their conditions again.
func (h *health[S]) wake() {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	h.wakeLocked()
}

// waitUntil is like waitUp, for any condition.
func (h *health[S]) waitUntil(ctx context.Context, condition func(S) bool) error {
	for {
		state, changed, failure := h.current()
		if condition(state) {
			return nil
		} else if err := h.waitError(); err != nil {
			return err
		} else if ctx.Err() != nil {
			if cause := h.retrier.sockets.connectionFailure(); failure == nil && cause != nil {
				failure = cause
			}
			return errors.Join(ctx.Err(), failure)
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}
