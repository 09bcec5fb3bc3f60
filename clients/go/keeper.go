// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"errors"
	"sync"
	"time"
)

const (
	// keepTimeoutMin lets a request outlast two searches for another member; see checkRenewal.
	keepTimeoutMin = 2500 * time.Millisecond
	keepCloseWait  = 2 * time.Second
	keepPauseMax   = time.Second
)

// keeper stores, renews, restores and removes one kept entry, with one request in flight.
type keeper struct {
	grid       *Grid
	table, key string
	ttl        time.Duration
	health     *health[KeptState]
	life       context.Context // Ends when the entry or the client is closed
	end        context.CancelFunc
	wake       chan struct{}
	closeErr   error // It may be read once health.done is closed

	mutex     sync.Mutex // Guards update, updateErr and the fields of an update
	update    *keptUpdate
	updateErr error

	// The remaining fields belong to the goroutine in run.
	value    []byte
	token    uint64 // 0 until the first KEEP has succeeded
	version  uint64 // From the last KEEP
	stored   bool   // The cluster had the entry at its last reply
	renewAt  time.Time
	storeAt  time.Time // A KEEP that has failed is not repeated before this time
	failures int
	inFlight *request // The KEEP that was unanswered when life ended
}

// keptUpdate is a new value that the cluster has not accepted yet.
type keptUpdate struct {
	value  []byte
	result chan error // nil once Set has stopped waiting
}

func (k *keeper) start(value []byte) {
	k.value, k.health, k.wake = value, newHealth(KeptUp, KeptDown), make(chan struct{}, 1)
	k.life, k.end = context.WithCancel(k.grid.sockets.renewals)
	k.grid.sockets.addHolders(1)
	go k.run()
}

func (k *keeper) run() {
	defer k.grid.sockets.addHolders(-1)
	defer k.end()
	for k.life.Err() == nil {
		if err := k.step(); errors.Is(err, ErrReplaced) {
			k.health.finish(KeptReplaced, err)
			return
		} else if errors.Is(err, ErrRefused) {
			k.health.finish(KeptDown, err)
			return
		} else if errors.Is(err, ErrClosed) {
			<-k.life.Done() // A closing client first lets the program's other requests finish
		} else if err != nil {
			k.health.fail(err, false)
		}
	}
	k.closeErr = k.remove()
	k.health.finish(KeptClosed, ErrClosed)
}

// step sends the request that is due, or waits for one to become due. Renewals continue while a new value is retried.
func (k *keeper) step() error {
	k.mutex.Lock()
	update := k.update
	k.mutex.Unlock()
	due := k.renewAt
	if !k.stored || update != nil && k.storeAt.Before(due) {
		if due = k.storeAt; time.Until(due) <= 0 {
			return k.store(update)
		}
	} else if time.Until(due) <= 0 {
		return k.renew()
	}
	select {
	case <-time.After(time.Until(due)):
	case <-k.wake:
	case <-k.life.Done():
	}
	return nil
}

func (k *keeper) newRequest(kind kind, op string, rest ...any) *request {
	r, _ := newRequest(kind, slotOf(k.key), append([]any{op, k.table, bin(k.key)}, rest...)...) // These types always encode
	r.minTimeout = keepTimeoutMin.Milliseconds()
	return r
}

// await returns the result of a request that has been started. If the context ends first, the request continues.
func (k *keeper) await(ctx context.Context, r *request) (answered bool, err error) {
	select {
	case <-r.done:
	case <-ctx.Done():
		return false, ErrClosed
	}
	return true, k.check(r)
}

func (k *keeper) check(r *request) error {
	if r.status == statusClosed {
		return ErrClosed
	}
	err := check(r, r.op, k.table, k.key)
	if failure, ok := err.(*Error); ok && failure.Status == StatusBadOp {
		return tooOld(*failure, "0.6")
	}
	return err
}

func (k *keeper) renew() error {
	// It can be repeated freely, so it needs no session.
	sent, r := time.Now(), k.newRequest(read, "RENEW", k.token, []pair{{"stored", k.version}})
	if err := k.grid.sockets.run(k.life, r); err != nil {
		return err
	}
	err := k.check(r)
	if err == nil {
		k.confirm(sent)
	} else if r.status == StatusNotFound {
		k.stored, k.storeAt = false, time.Time{}
		k.health.fail(err, true)
	} else {
		k.renewAt = time.Now().Add(min(retryPause, k.ttl/10))
	}
	return err
}

func (k *keeper) confirm(sent time.Time) {
	k.stored, k.renewAt = true, sent.Add(k.ttl/3)
	k.health.confirm(sent.Add(k.ttl))
}

// store sends KEEP with the new value if there is one, and otherwise with the current value.
func (k *keeper) store(update *keptUpdate) error {
	value, options := k.value, []pair{{"px", k.ttl.Milliseconds()}}
	if update != nil {
		value = update.value
	}
	if k.token != 0 {
		options = append(options, pair{"owner", k.token}, pair{"stored", k.version})
	}
	sent, r := time.Now(), k.newRequest(write, "KEEP", value, options)
	k.grid.near.forget(k.table, k.key)
	k.grid.sockets.start(r)
	answered, err := k.await(k.life, r)
	if !answered {
		k.inFlight = r
		return err
	}
	if err == nil {
		k.value, k.token, k.version, k.failures = value, versionOf(r.value), r.version, 0
		k.confirm(sent)
	}
	if update != nil && k.settle(update, err) {
		return nil
	}
	if err != nil {
		k.failures++
		k.storeAt = time.Now().Add(backoff(k.failures, min(k.ttl/3, keepPauseMax)))
	}
	return err
}

// settle applies the result of a KEEP to a new value, and reports whether that value has been stored or rejected.
// A full cluster rejects it only if Set can still say so. Otherwise it is retried.
func (k *keeper) settle(update *keptUpdate, err error) bool {
	k.mutex.Lock()
	defer k.mutex.Unlock()
	k.updateErr = err
	if err != nil && !errors.Is(err, ErrRefused) && !(errors.Is(err, ErrFull) && update.result != nil) {
		return false
	}
	if k.update == update {
		k.update = nil
	}
	if update.result != nil {
		update.result <- err
	}
	return true
}

// set passes a new value to the goroutine in run, and waits for the result while the entry is up.
func (k *keeper) set(ctx context.Context, value []byte) (err error) {
	if err := k.health.finalError(); err != nil {
		return err
	}
	result := make(chan error, 1)
	update := &keptUpdate{value, result}
	k.mutex.Lock()
	k.update = update
	k.mutex.Unlock()
	tell(k.wake)
	for len(result) == 0 && err == nil {
		state, changed, _ := k.health.current()
		if state != KeptUp {
			err = k.health.finalError()
			break
		}
		select {
		case err := <-result:
			return err
		case <-changed:
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	k.mutex.Lock()
	defer k.mutex.Unlock()
	if update.result = nil; len(result) > 0 {
		return <-result
	}
	return err
}

// remove sends UNKEEP. It first waits for an unanswered KEEP, which may have stored the entry under a new token.
func (k *keeper) remove() error {
	limit := keepCloseWait
	if k.grid.State() != Connected {
		limit = releaseGrace
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	if r := k.inFlight; r != nil {
		if err := k.awaitLast(ctx, r); err == nil {
			k.token = versionOf(r.value)
		} else if errors.Is(err, ErrMaybe) {
			return err
		}
	}
	if k.token == 0 {
		return nil
	}
	r := k.newRequest(write, "UNKEEP", k.token)
	k.grid.near.forget(k.table, k.key)
	k.grid.sockets.start(r)
	if err := k.awaitLast(ctx, r); !errors.Is(err, ErrNotFound) && !errors.Is(err, ErrReplaced) {
		return err
	}
	return nil
}

// awaitLast is like await, but gives the request up when the context ends.
func (k *keeper) awaitLast(ctx context.Context, r *request) error {
	answered, err := k.await(ctx, r)
	if !answered {
		k.grid.sockets.abandon(ctx, r)
		_, err = k.await(context.Background(), r)
	}
	return err
}
