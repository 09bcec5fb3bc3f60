// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

type autoRenewOption int

// AutoRenew makes a lock renew its lease until it is released. Lock.Lost tells the holder if that fails.
//
// For Queue.Take and Queue.All, it renews each job's lease until the job is acknowledged, released or garbage collected.
// Job.Lost tells the worker if that fails.
const AutoRenew autoRenewOption = 0

func (autoRenewOption) lockOption(l *Lock) error {
	l.renewing = true
	return nil
}

// renewal keeps a lock's lease alive, and reports its loss while a tenth of the lease is still left.
type renewal struct {
	lease   time.Duration
	retrier *retrier
	cause   error           // Why the lock was lost. It may be read once lost is closed
	life    context.Context // Ends when the lock is released or lost, or the client is closed
	end     context.CancelFunc
	lost    chan struct{}
	stopped chan struct{} // Closed when no more renewals will be sent
	mutex   sync.Mutex
	expires time.Time
	timer   *time.Timer // Reports the loss even if the connections are stuck
	over    bool        // The lock has been released or lost
}

// startRenewal starts to renew a lock that was requested at the given time.
func (l *Lock) startRenewal(ctx context.Context, sent time.Time) error {
	lease := time.Duration(l.lease) * time.Millisecond
	l.grid.sockets.openChannel()
	if time.Since(sent) > lease/10 { // The request has waited, so the start of the lease is unknown
		sent = time.Now()
		if err := l.Renew(ctx); err != nil {
			l.Release(ctx)
			return err
		}
	}
	k := &renewal{lease: lease, lost: make(chan struct{}), stopped: make(chan struct{}), expires: sent.Add(lease / 10 * 9)}
	k.retrier = &retrier{sockets: l.grid.sockets, subject: fmt.Sprintf("cannot renew the lock %.100q", l.key)}
	k.life, k.end = context.WithCancel(l.grid.sockets.renewals)
	k.timer = time.AfterFunc(time.Until(k.expires), func() { k.isLost() })
	l.renewal = k
	l.grid.sockets.addHolders(1)
	go l.keepRenewing(sent)
	return nil
}

func (l *Lock) keepRenewing(sent time.Time) {
	defer l.grid.sockets.addHolders(-1)
	k := l.renewal
	for due := sent.Add(k.lease / 3); pause(k.life, time.Until(due)) == nil; {
		sent = time.Now()
		err := l.Renew(k.life)
		if err == nil && k.extend(sent) && l.record != nil {
			err = l.record.refresh(k.life, l.granted)
		}
		if k.life.Err() != nil {
			break
		} else if due = sent.Add(k.lease / 3); err == nil {
			k.retrier.succeeded()
			continue
		}
		due = time.Now().Add(k.retrier.failed(err, k.lease))
		if classOf(err) == final && !errors.Is(err, ErrClosed) { // A closing client first lets the protected writes finish
			break
		}
	}
	k.finish(true)
	k.timer.Stop()
	close(k.stopped)
	if k.isLost() {
		// The program has the rest of the lease to stop its work, unless it releases the lock or closes the client.
		pause(l.grid.sockets.renewals, time.Until(k.expires.Add(k.lease/10)))
		l.startUnlock(context.Background()) // A late renewal may have extended the lease on the server
	}
}

// extend moves the time of loss after a renewal that was sent at the given time, unless the lock is already lost.
func (k *renewal) extend(sent time.Time) bool {
	k.mutex.Lock()
	defer k.mutex.Unlock()
	if k.checkClock(); k.over {
		return false
	}
	k.expires = sent.Add(k.lease / 10 * 9)
	k.timer.Reset(time.Until(k.expires))
	return true
}

// isLost reads the clock itself, because a program that has been paused may run before the timer does.
func (k *renewal) isLost() bool {
	if k == nil {
		return false
	}
	k.mutex.Lock()
	defer k.mutex.Unlock()
	k.checkClock()
	select {
	case <-k.lost:
		return true
	default:
		return false
	}
}

// finish ends the renewal. Only the first call decides whether the lock counts as lost.
func (k *renewal) finish(lost bool) {
	k.mutex.Lock()
	defer k.mutex.Unlock()
	k.checkClock()
	k.finishLocked(lost)
}

func (k *renewal) checkClock() {
	if !time.Now().Before(k.expires) || k.life.Err() != nil {
		k.finishLocked(true)
	}
}

func (k *renewal) finishLocked(lost bool) {
	if k.over {
		return
	}
	if k.over = true; lost {
		k.cause = k.retrier.lost()
		close(k.lost)
	}
	k.end()
}

// stop ends the renewal because the lock is being released, and returns when no more requests will be sent.
func (k *renewal) stop() {
	if k != nil {
		k.finish(false)
		<-k.stopped
	}
}

// Lost returns a channel that is closed if a lock with AutoRenew is lost, which happens before its lease ends and another
// client can take it. Closing the client counts as a loss, but Release does not. For other locks, the channel is nil.
func (l *Lock) Lost() <-chan struct{} {
	if l == nil || l.renewal == nil {
		return nil
	}
	l.renewal.isLost() // A program that has been paused may run before the timer does
	return l.renewal.lost
}

// Err returns nil until Lost is closed, and then an ErrLockLost that wraps the reason why the last renewal failed.
func (l *Lock) Err() error {
	if l == nil || !l.renewal.isLost() {
		return nil
	}
	return fmt.Errorf("zgrid: %w: %w", ErrLockLost, l.renewal.cause)
}
