// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"errors"
	"log"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"
)

// This file has the rules that all background work follows after a failure: whether it continues, when it tries again,
// and what it reports. See "Background work" in doc/dev/client-design.md.

type failureClass int

const (
	outage    failureClass = iota // The cluster does not answer, or the work has to catch up
	obstacle                      // It has no memory left, or a connection cannot be established
	rejection                     // It refuses the work until an operator changes something
	final
)

const (
	outagePauseMax = 500 * time.Millisecond
	slowPause      = time.Second // After an obstacle, and after the first rejection
)

// classify returns the class of an error, and its status if it has one.
func classify(err error) (failureClass, Status) {
	failure := &Error{}
	errors.As(err, &failure)
	is := func(kinds ...error) bool {
		return slices.ContainsFunc(kinds, func(kind error) bool { return errors.Is(err, kind) })
	}
	switch {
	case is(ErrClosed, ErrReplaced, ErrNameTaken, ErrLockLost, ErrFenced, ErrTableFull) || failure.Status == StatusMalformed:
		return final, failure.Status
	case is(ErrFull, ErrClusterMismatch) || failure.obstructed:
		return obstacle, failure.Status
	case isTransient(err) || is(ErrCursorExpired, ErrNotFound):
		return outage, failure.Status
	}
	return rejection, failure.Status
}

func classOf(err error) failureClass {
	class, _ := classify(err)
	return class
}

// reason identifies the failures that are reported only once.
type reason struct {
	class  failureClass
	status Status
}

// retrier tracks the failures of one piece of work since its last success. It never waits for the connections.
type retrier struct {
	sockets *sockets
	subject string // What the log calls the work

	mutex      sync.Mutex
	err        error
	reported   []reason
	outages    int
	rejections int
}

func (r *retrier) succeeded() {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.err, r.reported, r.outages, r.rejections = nil, nil, 0, 0
}

// rename changes the subject. Only the work's own goroutine may call it, and only before its first success.
func (r *retrier) rename(subject string) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.subject = subject
}

func (r *retrier) lastError() error {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	return r.err
}

// failed records a failure and returns the pause before the next attempt. The lease is 0 unless one is still running.
// An outage is not logged here, because it matters only once it has changed the state.
func (r *retrier) failed(err error, lease time.Duration) time.Duration {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.recordLocked(err)
	class, delay := classOf(r.err), slowPause
	if class == outage {
		r.outages++
		delay = backoff(r.outages, outagePauseMax)
	} else if class == rejection && (lease == 0 || lease/10 > delay) {
		delay <<= min(r.rejections, 2)
		delay += rand.N(delay / 5)
		r.rejections++
	}
	if class == obstacle || class == rejection {
		r.reportLocked(false)
	}
	if lease > 0 {
		return min(delay, lease/10)
	}
	return delay
}

// recordLocked prefers the cause of a failed connection to a mere timeout.
func (r *retrier) recordLocked(err error) {
	r.err = err
	if cause := r.sockets.connectionFailure(); cause != nil && isTransient(err) {
		r.err = cause
	}
}

// overdue records and returns why no confirmation has arrived, even if no request has failed yet.
func (r *retrier) overdue() error {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if r.err == nil {
		r.err = &Error{Op: "wait", Status: StatusTimeout, kind: ErrTimeout, Detail: "the cluster has not confirmed it in time"}
	}
	r.recordLocked(r.err)
	return r.err
}

// report logs the latest failure unless that has been done. A state callback that was notified replaces the log for
// an outage or a final failure.
func (r *retrier) report(notified bool) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.reportLocked(notified)
}

func (r *retrier) reportLocked(notified bool) {
	class, status := classify(r.err)
	if class == outage {
		status = StatusUnavailable // One outage causes several statuses
	}
	if r.err == nil || errors.Is(r.err, ErrClosed) || slices.Contains(r.reported, reason{class, status}) {
		return
	}
	r.reported = append(r.reported, reason{class, status})
	if !notified || class == obstacle || class == rejection {
		r.log(r.err)
	}
}

// log does not wait, because a blocked log must not delay a renewal.
func (r *retrier) log(err error) {
	go log.Printf("zgrid: %s: %s", r.subject, strings.TrimPrefix(err.Error(), "zgrid: "))
}

// lost reports and returns why a lock or job was lost.
func (r *retrier) lost() error {
	if r.sockets.renewals.Err() != nil {
		return ErrClosed
	}
	err := r.overdue()
	r.report(false)
	return err
}

// runCallback waits for a program's callback, and returns why it did not return normally, if so. The callback gets its
// own goroutine, because recover cannot stop runtime.Goexit.
func runCallback(callback func()) any {
	result := make(chan any, 1)
	go func() {
		var cause any = "it called runtime.Goexit"
		defer func() {
			if panicked := recover(); panicked != nil {
				cause = panicked
			}
			result <- cause
		}()
		callback()
		cause = nil
	}()
	return <-result
}
