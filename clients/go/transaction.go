// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

const (
	transactTimeout  = 30 * time.Second
	conflictPauseMin = 4 * time.Millisecond
	conflictPauseMax = 500 * time.Millisecond

	// After this many conflicts, attempts come in bursts with only the shortest pause, so that no transaction keeps losing.
	patientConflicts = 10
	conflictBurst    = 5
)

var errTxOver = errors.New("zgrid: the transaction has ended; use a Tx only inside the function that received it")

// Tx is one attempt of a transaction. The In methods of maps, collections and queues return handles that work through it.
type Tx struct {
	ctx        context.Context
	grid       *Grid
	claimant   *claimant
	ticket     uint64 // 0 unless keys were claimed for this attempt
	mutex      sync.Mutex
	fetched    map[nearKey]txRead // The previous attempt's plain values, all read at one moment
	values     map[nearKey][]byte // The stored plain values that were read; nil if there is no entry
	versions   map[nearKey]uint64 // The versions of all keys that were read, which become the conditions
	order      []nearKey          // The keys of versions, in the order of their first use
	separate   bool               // Some key was not in fetched, and was read at another moment
	conflicted bool               // Two reads of one key have seen different versions
	writes     []Step
	written    map[nearKey][]int // Indexes into writes, without acknowledgments
	failure    error             // The first call that failed. It prevents the commit even if the function ignores it
	over       bool
}

type txRead struct {
	data    []byte // nil if there is no entry
	version uint64
}

// Transact runs fn as a strictly serializable transaction over any keys and maps. It runs fn again if another client has
// changed a key that fn has read, so fn should have no other side effects. Writes are buffered, and are applied together
// and exactly once after fn has returned nil. If fn returns an error or panics, nothing is written, and the error or
// panic reaches the caller, unless fn may have seen an inconsistent state, in which case it runs again.
//
// If conflicts persist until the context's deadline, or for 30 seconds without one, the error is ErrConflict.
func (g *Grid) Transact(ctx context.Context, fn func(tx *Tx) error) error {
	return g.transact(ctx, fn)
}

// TransactWithFence is Transact with a numeric fencing token. It fails with ErrFenced, and changes nothing, if
// a later holder has used one of the keys that fn writes. Keys that fn only reads are not checked. The token stays
// with the keys, so they must always be written under the same lock. TransactIfHeld has no such restriction.
func (g *Grid) TransactWithFence(ctx context.Context, token uint64, fn func(tx *Tx) error) error {
	if err := Fence(token).check(); err != nil {
		return err
	}
	return g.transact(ctx, fn, IfFence(token))
}

func (g *Grid) transact(ctx context.Context, fn func(tx *Tx) error, fence ...Step) error {
	deadline, limited := ctx.Deadline()
	if !limited {
		deadline = time.Now().Add(transactTimeout)
	}
	longest := min(conflictPauseMax, max(conflictPauseMin, time.Until(deadline)/20))
	claims := &claimant{grid: g, begin: time.Now(), deadline: deadline}
	defer claims.release(ctx)
	var previous []nearKey
	for attempts, backoff := 1, conflictPauseMin; ; attempts, backoff = attempts+1, min(4*backoff, longest) {
		tx := &Tx{ctx: ctx, grid: g, claimant: claims, ticket: claims.activeTicket(), values: map[nearKey][]byte{},
			versions: map[nearKey]uint64{}, written: map[nearKey][]int{}}
		begin := time.Now()
		conflict, err := false, tx.fetch(previous)
		if err == nil {
			conflict, err = tx.attempt(fn, fence)
		}
		took := time.Since(begin)
		ranOut := attempts > 1 && errors.Is(err, context.DeadlineExceeded) && errors.Is(err, ErrTimeout)
		if !conflict && !ranOut {
			return err
		}
		claims.release(ctx)
		if !ranOut && !(claims.isDue(attempts) && claims.claim(ctx, tx.order, took)) {
			pause(ctx, conflictPause(attempts, backoff))
		}
		if ranOut || ctx.Err() != nil || !time.Now().Before(deadline) {
			return &Error{Op: "TRANSACT", Status: StatusMismatch, kind: ErrConflict, ended: endOf(ctx),
				Detail: "other clients kept changing the keys that the transaction read; nothing was changed"}
		}
		previous = tx.plainKeys()
	}
}

func conflictPause(conflicts int, backoff time.Duration) time.Duration {
	if conflicts > patientConflicts && conflicts%conflictBurst != 0 {
		backoff = conflictPauseMin
	}
	return backoff/2 + rand.N(backoff/2)
}

// attempt runs the function once, and commits its writes.
func (tx *Tx) attempt(fn func(*Tx) error, fence []Step) (conflict bool, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			if conflict = tx.isOutdated(); !conflict {
				panic(cause)
			}
		}
	}()
	if err = fn(tx); err == nil {
		err = tx.finish()
	}
	if err != nil {
		return tx.isOutdated(), err
	}
	checksLock := len(fence) > 0 && fence[0].op == "HELD"
	if len(tx.writes) == 0 && tx.isConsistent() && !checksLock {
		return false, nil
	}
	held, err := tx.commit(slices.Concat(tx.conditions(), tx.writes, fence))
	if held {
		tx.claimant.committed(tx)
	} else if dependsOnData(err) {
		return tx.readsHaveChanged(), err
	}
	return err == nil && !held, err
}

func (tx *Tx) commit(steps []Step) (bool, error) {
	return tx.grid.commit(tx.ctx, steps, tx.ticket)
}

// finish rejects further calls, and returns the first failure.
func (tx *Tx) finish() error {
	tx.mutex.Lock()
	defer tx.mutex.Unlock()
	tx.over = true
	return tx.failure
}

// isConsistent reports whether all reads are known to be from one moment.
func (tx *Tx) isConsistent() bool {
	return !tx.separate || len(tx.order) <= 1
}

// isOutdated reports whether a function that has failed may have done so because it saw an inconsistent state.
func (tx *Tx) isOutdated() bool {
	failure := tx.finish()
	suspect := failure == nil && !tx.isConsistent() || dependsOnData(failure)
	return tx.conflicted || suspect && tx.readsHaveChanged()
}

// dependsOnData reports whether an outdated read could have caused an error, such as a list index that is out of range.
func dependsOnData(err error) bool {
	failure, ok := err.(*Error)
	return ok && failure.kind == ErrRefused &&
		(failure.Status == StatusWrongType || failure.Status == StatusOverflow || failure.Status == StatusMalformed)
}

func (tx *Tx) readsHaveChanged() bool {
	if len(tx.order) == 0 {
		return false
	}
	held, err := tx.commit(tx.conditions())
	return err == nil && !held
}

func (tx *Tx) conditions() []Step {
	steps := make([]Step, 0, len(tx.order)+len(tx.writes))
	for _, name := range tx.order {
		steps = append(steps, Step{name: name, version: tx.versions[name]})
	}
	return steps
}
