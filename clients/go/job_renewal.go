// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"time"
)

var errAbandoned = errors.New("the program had stopped working on the job")

// jobRenewal keeps a job's lease alive. It runs on timers, so a job needs no goroutine between its renewals. A nil
// jobRenewal belongs to a job without AutoRenew, and ignores all updates.
type jobRenewal struct {
	grid    *Grid
	queue   nearKey
	receipt string
	lost    chan struct{}
	retrier *retrier
	cause   error // Why the lease was lost. It may be read once lost is closed

	mutex     sync.Mutex
	lease     time.Duration
	expires   time.Time   // The server's lease lasts at least until then
	next      *time.Timer // Sends the next renewal
	expiry    *time.Timer // Reports the loss even if the connections are stuck
	unwatch   func() bool // Keeps Grid.Close from releasing the job
	acks      int         // The acknowledgments and releases in flight, any of which may be why the lease is gone
	inDoubt   bool        // One of them got no reply
	gone      bool        // The server has said that the lease is gone
	abandoned bool        // The lease is left to run out
	over      bool
}

// startRenewal starts to renew a job that was requested at the given time.
func (j *Job[V]) startRenewal(ctx context.Context, sent time.Time, lease time.Duration) {
	m := j.queue.source
	k := &jobRenewal{grid: m.grid, queue: nearKey{m.name, j.queue.key}, receipt: j.Receipt, lease: lease, lost: make(chan struct{})}
	k.retrier = &retrier{sockets: m.grid.sockets, subject: fmt.Sprintf("cannot renew a job of the queue %.100q", j.queue.key)}
	m.grid.sockets.openChannel()
	// After a slow TAKE, the start of the lease is unknown, and the job could count as lost right away.
	if now := time.Now(); now.Sub(sent) > lease/3 && k.extend(ctx, lease) == nil {
		sent = now
	}
	m.grid.sockets.addHolders(1)
	k.update(func() {
		k.expires = sent.Add(lease)
		k.next = time.AfterFunc(time.Until(sent.Add(lease/3)), k.renew)
		k.expiry = time.AfterFunc(time.Until(k.expires), k.checkClock)
		k.unwatch = context.AfterFunc(m.grid.sockets.renewals, k.releaseOnClose)
	})
	j.state.renewal = k
	runtime.SetFinalizer(j.state, (*jobState).abandon)
}

// abandon stops the renewals, so that an unfinished job returns to its queue when the lease ends.
func (s *jobState) abandon() {
	s.renewal.update(func() { s.renewal.abandoned = true })
}

// update applies a change unless the renewal is over, and then decides whether the lease is lost.
func (k *jobRenewal) update(change func()) {
	if k == nil {
		return
	}
	k.mutex.Lock()
	defer k.mutex.Unlock()
	if k.over {
		return
	}
	change()
	if !k.over && k.acks == 0 && (k.gone || !time.Now().Before(k.expires)) {
		k.finish(!k.gone || !k.inDoubt)
	}
}

func (k *jobRenewal) finish(lost bool) {
	if k.over = true; lost {
		if k.cause = errAbandoned; !k.abandoned {
			k.cause = k.retrier.lost()
		}
		close(k.lost)
	}
	k.next.Stop()
	k.expiry.Stop()
	k.unwatch()
	k.grid.sockets.addHolders(-1)
}

func (k *jobRenewal) checkClock() { k.update(func() {}) }
func (k *jobRenewal) markGone()   { k.update(k.markGoneLocked) }
func (k *jobRenewal) beginAck()   { k.update(func() { k.acks++ }) }

func (k *jobRenewal) markGoneLocked() {
	k.gone = true
	k.retrier.failed(&Error{Op: "ACK", Map: k.queue.table, Key: k.queue.key, Status: StatusNotFound, kind: ErrNotFound,
		Detail: "the server no longer accepts the receipt"}, 0)
}

func (k *jobRenewal) endAck(succeeded bool, err error) {
	k.update(func() {
		k.acks--
		k.inDoubt = k.inDoubt || errors.Is(err, ErrMaybe)
		if succeeded {
			k.finish(false)
		}
	})
}

// resize continues with the lease that the program has set with Extend.
func (k *jobRenewal) resize(sent time.Time, lease time.Duration) {
	k.update(func() {
		// A renewal with the old length may have crossed the request, so the shorter one counts until the next renewal.
		k.confirm(sent, min(lease, k.lease))
		k.lease = lease
	})
}

func (k *jobRenewal) confirm(sent time.Time, lease time.Duration) {
	k.retrier.succeeded()
	k.expires = sent.Add(lease)
	k.expiry.Reset(time.Until(k.expires))
	k.next.Reset(time.Until(sent.Add(lease / 3)))
}

func (k *jobRenewal) renew() {
	k.checkClock()
	k.mutex.Lock()
	lease, stopped := k.lease, k.over || k.abandoned
	k.mutex.Unlock()
	if stopped {
		return
	}
	sent := time.Now()
	err := k.extend(k.grid.sockets.renewals, lease)
	k.update(func() {
		if err == nil {
			k.confirm(sent, min(lease, k.lease))
		} else if errors.Is(err, ErrNotFound) {
			k.markGoneLocked()
		} else if delay := k.retrier.failed(err, lease); classOf(err) != final {
			k.next.Reset(delay)
		}
	})
}

func (k *jobRenewal) extend(ctx context.Context, lease time.Duration) error {
	r := k.request(k.receipt, pair{"px", (lease - 1).Milliseconds() + 1})
	return cmp.Or(k.grid.sockets.forRenewal().run(ctx, r), check(r, "ACK", k.queue.table, k.queue.key))
}

func (k *jobRenewal) releaseOnClose() {
	k.update(func() {
		const reason = "the worker closed its client before it finished the job"
		k.grid.sockets.start(k.request(withReason(k.receipt, reason), pair{"release", true}))
		k.gone = true
	})
}

func (k *jobRenewal) request(value any, option pair) *request {
	r, _ := newRequest(write, slotOf(k.queue.key), "ACK", k.queue.table, bin(k.queue.key), value, []pair{option})
	r.urgent = true
	return r
}
