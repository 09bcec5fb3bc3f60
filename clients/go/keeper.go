// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

const (
	// keepTimeoutMin lets a request outlast two searches for another member; see checkRenewal.
	keepTimeoutMin = 2500 * time.Millisecond
	keepCloseWait  = 2 * time.Second
	keepSmallValue = 4096 // Restoring a value of more bytes could delay the renewals of other entries
)

// keeper stores, renews, restores and removes one kept entry. Renewals continue while a KEEP is in flight.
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
	inFlight *sentKeep

	failing     bool // The last KEEP has failed, and will be repeated
	inDoubt     bool // A KEEP without a reply may still be on its way on the program's connections
	reconnected <-chan struct{}
}

// sentKeep is a KEEP whose reply has not been handled.
type sentKeep struct {
	request *request
	sockets *sockets
	sent    time.Time
	value   []byte
	update  *keptUpdate // nil if the value is not new
}

// keptUpdate is a new value that the cluster has not accepted yet.
type keptUpdate struct {
	value  []byte
	result chan error // nil once Set has stopped waiting
}

func (k *keeper) start(value []byte) {
	failures := &retrier{sockets: k.grid.sockets, subject: fmt.Sprintf("the kept entry %.100q in the map %q", k.key, k.table)}
	k.reconnected = *k.grid.sockets.reconnected.Load()
	k.value, k.health, k.wake = value, newHealth(KeptUp, KeptDown, failures), make(chan struct{}, 1)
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
		} else if errors.Is(err, ErrClosed) {
			<-k.life.Done() // A closing client first lets the program's other requests finish
		} else if err != nil {
			k.health.finish(KeptDown, err)
			return
		}
	}
	k.closeErr = k.remove()
	k.health.finish(KeptClosed, ErrClosed)
}

// step sends the request that is due, or waits for one to become due. It returns only final errors.
func (k *keeper) step() error {
	k.mutex.Lock()
	update := k.update
	k.mutex.Unlock()
	due, answered := time.Now().Add(k.ttl), chan struct{}(nil)
	if k.inFlight != nil {
		answered = k.inFlight.request.done
	} else if !k.stored || update != nil {
		if due = k.storeAt; time.Until(due) <= 0 {
			k.startStore(update)
			return nil
		}
	}
	if k.stored && k.renewAt.Before(due) {
		if due = k.renewAt; time.Until(due) <= 0 && len(answered) == 0 {
			return k.renew()
		}
	}
	select {
	case <-time.After(time.Until(due)):
	case <-answered:
		return k.finishStore()
	case <-k.reconnected: // A server without persistence has lost the entry
		k.reconnected, k.renewAt, k.storeAt = *k.grid.sockets.reconnected.Load(), time.Time{}, time.Time{}
	case <-k.wake:
		k.storeAt = time.Time{}
	case <-k.life.Done():
	}
	return nil
}

// retryLater sets the time of the next attempt, or returns the error if it is final.
func (k *keeper) retryLater(err error, due *time.Time) error {
	if classOf(err) == final {
		return err
	}
	*due = time.Now().Add(k.health.fail(err, k.ttl))
	return nil
}

func (k *keeper) newRequest(kind kind, op string, rest ...any) *request {
	r, _ := newRequest(kind, slotOf(k.key), append([]any{op, k.table, bin(k.key)}, rest...)...) // These types always encode
	r.minTimeout = keepTimeoutMin.Milliseconds()
	return r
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
	r.urgent = true
	if k.grid.sockets.forRenewal().run(k.life, r) != nil || k.life.Err() != nil {
		return ErrClosed
	}
	err := k.check(r)
	if err == nil {
		k.confirm(sent)
	} else if r.status == StatusNotFound {
		k.stored, k.storeAt = false, time.Time{}
		k.health.fail(fmt.Errorf("%w; the entry has lapsed, and is being stored again", err), 0)
	} else {
		return k.retryLater(err, &k.renewAt)
	}
	return nil
}

func (k *keeper) confirm(sent time.Time) {
	k.stored, k.renewAt = true, sent.Add(k.ttl/3)
	k.health.confirm(sent.Add(k.ttl), k.failing)
}

// startStore sends KEEP with the new value if there is one, and otherwise with the current value.
func (k *keeper) startStore(update *keptUpdate) {
	value, options := k.value, []pair{{"px", k.ttl.Milliseconds()}}
	if update != nil {
		value = update.value
	}
	if k.token != 0 {
		options = append(options, pair{"owner", k.token}, pair{"stored", k.version})
	}
	// What the program asks for keeps its order with its other requests. Only restoring a small value counts as a renewal.
	via := k.grid.sockets
	if k.token != 0 && !k.stored && len(value) <= keepSmallValue && !k.inDoubt {
		via = via.forRenewal()
	}
	k.inFlight = &sentKeep{k.newRequest(write, "KEEP", value, options), via, time.Now(), value, update}
	k.grid.near.forget(k.table, k.key)
	via.start(k.inFlight.request)
}

func (k *keeper) finishStore() error {
	keep, r := k.inFlight, k.inFlight.request
	k.inFlight, k.failing = nil, false
	if keep.sockets == k.grid.sockets && (r.status == StatusOK || r.status == StatusMaybe) {
		k.inDoubt = r.status == StatusMaybe
	}
	err := k.check(r)
	if err == nil {
		k.value, k.token, k.version = keep.value, versionOf(r.value), r.version
		k.grid.sockets.openChannel()
		k.confirm(keep.sent)
	}
	if keep.update != nil && k.settle(keep.update, err) || err == nil {
		return nil
	}
	k.failing = true
	return k.retryLater(err, &k.storeAt)
}

// settle applies the result of a KEEP to a new value, and reports whether that value has been stored or rejected.
// A full cluster rejects it only if Set can still say so. Otherwise it is retried.
func (k *keeper) settle(update *keptUpdate, err error) bool {
	k.mutex.Lock()
	defer k.mutex.Unlock()
	k.updateErr = err
	if _, status := classify(err); err != nil && status != StatusTooBig && !(errors.Is(err, ErrFull) && update.result != nil) {
		return false
	}
	if k.update == update {
		k.update = nil
	}
	if update.result != nil {
		update.result <- err
	} else if err != nil {
		k.health.retrier.log(err)
	}
	return true
}

// set passes a new value to the goroutine in run, and waits for the result while the entry is up.
func (k *keeper) set(ctx context.Context, value []byte) (err error) {
	k.health.forgetTooBig()
	result := make(chan error, 1)
	update := &keptUpdate{value, result}
	k.mutex.Lock()
	k.update = update
	k.mutex.Unlock()
	tell(k.wake)
	for len(result) == 0 && err == nil {
		state, changed, _ := k.health.current()
		if state != KeptUp {
			err = k.health.waitError()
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
	if keep := k.inFlight; keep != nil {
		if err := k.awaitLast(ctx, keep.sockets, keep.request); err == nil {
			k.token = versionOf(keep.request.value)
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
	if err := k.awaitLast(ctx, k.grid.sockets, r); !errors.Is(err, ErrNotFound) && !errors.Is(err, ErrReplaced) {
		return err
	}
	return nil
}

// awaitLast returns the result of a request that has been started, and gives it up when the context ends.
func (k *keeper) awaitLast(ctx context.Context, via *sockets, r *request) error {
	via.await(ctx, r, []*request{r})
	return k.check(r)
}
