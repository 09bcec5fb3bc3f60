// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

const (
	// keepTimeoutMin lets a request outlast two searches for another member; see checkRenewal.
	keepTimeoutMin = 2500 * time.Millisecond
	keepCloseWait  = 2 * time.Second
	keepSmallValue = 4096 // Restoring a value of more bytes could delay the renewals of other entries
)

// keptContent is what a keeper stores: a value or rows. Only the keeper's goroutine calls these methods, except for refusal.
type keptContent interface {
	// isDue reports whether it has changes that the cluster may not have.
	isDue() bool
	// next returns the request to send now. Its result is passed to finish before next is called again.
	next() keptStore
	// finish reports whether it has dealt with a failure, which the keeper then neither records nor pauses for.
	finish(err error) (isHandled bool)
	// lapse prepares for storing everything again.
	lapse()
	// refusal returns why the program's latest change was not stored, or nil.
	refusal() error
}

// keptStore is the part of a KEEP or OWN that depends on the content.
type keptStore struct {
	value   any
	size    int
	options []pair
	creates bool // It does not need an existing entry
}

// keeper stores, renews, restores and removes one kept entry or owned table. Renewals continue while a store is in flight.
type keeper struct {
	grid       *Grid
	op         string // KEEP or OWN
	table, key string // The key of a claim changes until it is up
	ttl        time.Duration
	ifFree     bool
	names      []string // The candidates of a claim
	instance   uint64   // It lets the server recognize this owner after a lost reply
	content    keptContent
	health     *health[KeptState]
	life       context.Context // Ends when the entry or the client is closed
	end        context.CancelFunc
	wake       chan struct{}
	closeErr   error         // It may be read once health.done is closed
	token      atomic.Uint64 // 0 until the first store has succeeded
	commits    atomic.Uint64 // The number of stores that have succeeded

	// The remaining fields belong to the goroutine in run.
	version  uint64 // From the last store
	stored   bool   // The cluster had the entry at its last reply
	taken    int    // How many of the names were taken
	renewAt  time.Time
	storeAt  time.Time // A store that has failed is not repeated before this time
	inFlight *sentKeep

	failing     bool // The last store has failed, and will be repeated
	inDoubt     bool // A store without a reply may still be on its way on the program's connections
	outdated    bool // A store without a reply may have made the token or the version invalid
	reconnected <-chan struct{}
}

// sentKeep is a store whose reply has not been handled.
type sentKeep struct {
	request *request
	sockets *sockets
	sent    time.Time
	creates bool
}

func (k *keeper) subject() string {
	if k.op == "OWN" {
		return fmt.Sprintf("the owned table %.100q in the map %q", k.key, k.table)
	}
	return fmt.Sprintf("the kept entry %.100q in the map %q", k.key, k.table)
}

func (k *keeper) start(content keptContent) {
	failures := &retrier{sockets: k.grid.sockets, subject: k.subject()}
	if k.names != nil {
		failures.reported = []reason{{final, StatusExists}} // Claim returns this error, so it is not logged too
	}
	k.reconnected, k.instance = *k.grid.sockets.reconnected.Load(), randomID()
	k.content, k.health, k.wake = content, newHealth(KeptUp, KeptDown, failures), make(chan struct{}, 1)
	k.life, k.end = context.WithCancel(k.grid.sockets.renewals)
	k.grid.sockets.addHolders(1)
	go k.run()
}

func (k *keeper) state() KeptState {
	state, _, _ := k.health.current()
	return state
}

func (k *keeper) err() error {
	if _, _, err := k.health.current(); err != nil {
		return err
	}
	return k.content.refusal()
}

func (k *keeper) fence() LockFence { return LockFence{k.table, k.key, k.token.Load()} }

func (k *keeper) close() error {
	k.end()
	<-k.health.done
	return k.closeErr
}

func (k *keeper) run() {
	defer k.grid.sockets.addHolders(-1)
	defer k.end()
	for k.life.Err() == nil {
		if err := k.step(); errors.Is(err, ErrReplaced) || errors.Is(err, ErrNameTaken) {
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
	due, answered := time.Now().Add(k.ttl), chan struct{}(nil)
	if k.inFlight != nil {
		answered = k.inFlight.request.done
	} else if !k.stored || k.outdated || k.content.isDue() {
		if due = k.storeAt; time.Until(due) <= 0 {
			k.startStore()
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
	failure, ok := err.(*Error)
	if !ok {
		return err
	}
	if failure.Status == StatusExists || failure.Status == StatusReplaced && k.ifFree && k.token.Load() == 0 {
		failure.Status, failure.kind, failure.Detail = StatusExists, ErrNameTaken, ""
		if len(k.names) > 1 {
			failure.Key, failure.Detail = "", fmt.Sprintf("all %d names are taken", len(k.names))
		}
	}
	return err
}

func (k *keeper) renew() error {
	// It can be repeated freely, so it needs no session.
	sent, r := time.Now(), k.newRequest(read, "RENEW", k.token.Load(), []pair{{"stored", k.version}})
	r.urgent = true
	if k.grid.sockets.forRenewal().run(k.life, r) != nil || k.life.Err() != nil {
		return ErrClosed
	}
	isOutdated := k.outdated || k.inFlight != nil && k.outdates(k.inFlight)
	switch err := k.check(r); {
	case err == nil:
		k.confirm(sent)
	case isOutdated && (r.status == StatusNotFound || r.status == StatusReplaced):
		k.renewAt = time.Now().Add(k.ttl / 10) // Only the reply to a store can tell whether that is true
	case r.status == StatusNotFound:
		k.lapse(err)
	default:
		return k.retryLater(err, &k.renewAt)
	}
	return nil
}

// outdates reports whether a renewal can fail merely because this store was executed. A claim may get a new token, and a
// table that is reset no longer accepts an earlier version.
func (k *keeper) outdates(store *sentKeep) bool {
	return store.creates && (k.ifFree || k.op == "OWN")
}

func (k *keeper) lapse(err error) {
	k.stored, k.storeAt = false, time.Time{}
	k.health.fail(fmt.Errorf("%w; the entry has lapsed, and is being stored again", err), 0)
	k.content.lapse()
}

func (k *keeper) confirm(sent time.Time) {
	k.stored, k.renewAt = true, sent.Add(k.ttl/3)
	k.health.confirm(sent.Add(k.ttl), k.failing)
}

func (k *keeper) startStore() {
	store, token := k.content.next(), k.token.Load()
	options := append(store.options, pair{"px", k.ttl.Milliseconds()}, pair{"instance", k.instance})
	if k.ifFree {
		options = append(options, pair{"nx", true})
	}
	if token != 0 {
		options = append(options, pair{"owner", token}, pair{"stored", k.version})
	}
	// What the program asks for keeps its order with its other requests. Only restoring a small value counts as a renewal.
	via := k.grid.sockets
	if token != 0 && !k.stored && store.size <= keepSmallValue && !k.inDoubt {
		via = via.forRenewal()
	}
	k.inFlight = &sentKeep{k.newRequest(write, k.op, store.value, options), via, time.Now(), store.creates}
	k.grid.near.forget(k.table, k.key)
	via.start(k.inFlight.request)
}

func (k *keeper) finishStore() error {
	store, r := k.inFlight, k.inFlight.request
	k.inFlight, k.failing = nil, false
	if r.status == StatusOK || r.status == StatusMaybe {
		k.outdated = r.status == StatusMaybe && (k.outdated || k.outdates(store))
		if store.sockets == k.grid.sockets {
			k.inDoubt = r.status == StatusMaybe
		}
	}
	err := k.check(r)
	if err == nil {
		k.version = r.version
		k.token.Store(versionOf(r.value))
		k.commits.Add(1)
		k.grid.sockets.openChannel()
		if k.stored || store.creates { // Otherwise a renewal has found that the table lapsed after this store
			k.confirm(store.sent)
		}
	}
	switch isHandled := k.content.finish(err); {
	case err == nil:
		k.health.wake() // WaitUp may be waiting for these rows
	case isHandled:
	case r.status == StatusNotFound && !store.creates:
		k.lapse(err)
	case errors.Is(err, ErrNameTaken) && k.taken+1 < len(k.names):
		k.taken++
		k.key, k.storeAt = k.names[k.taken], time.Time{}
		k.health.retrier.rename(k.subject())
	default:
		k.failing = true
		return k.retryLater(err, &k.storeAt)
	}
	return nil
}

// remove sends UNKEEP. It first waits for an unanswered store, which may have stored the entry under a new token.
func (k *keeper) remove() error {
	limit := keepCloseWait
	if k.grid.State() != Connected {
		limit = releaseGrace
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	if keep := k.inFlight; keep != nil {
		if err := k.awaitLast(ctx, keep.sockets, keep.request); err == nil {
			k.token.Store(versionOf(keep.request.value))
		} else if errors.Is(err, ErrMaybe) {
			return err
		}
	}
	if k.token.Load() == 0 {
		return nil
	}
	r := k.newRequest(write, "UNKEEP", k.token.Load())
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
