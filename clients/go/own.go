// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"time"
)

// Owned is a table of rows that lives as long as its owner. To other clients it is a hash that they cannot change. It has
// the states of a kept entry, and reads are local. Goroutines may share it.
type Owned[V any] struct {
	codec   localCodec[V]
	keeper  *keeper
	content *ownedRows
}

// Own replaces whatever the key holds with an empty table, and renews that in the background until it is closed. If the
// program dies, all rows vanish together after the TTL. If they expire while the program lives, they are stored again.
//
// Like Keep, Own returns immediately, even if the cluster is down.
func (m *Map[V]) Own(key string, options ...KeepOption) (*Owned[V], error) {
	k, err := m.newKeeper("OWN", key, options)
	if err != nil {
		return nil, err
	}
	content := newOwnedRows(func(err error) { k.health.retrier.log(err) })
	k.start(content)
	return &Owned[V]{codec: localCodecOf(m), keeper: k, content: content}, nil
}

// Get returns the value of a row, and whether the table has it.
func (o *Owned[V]) Get(field string) (value V, found bool) {
	o.content.mutex.RLock()
	data, found := o.content.rows[field]
	o.content.mutex.RUnlock()
	return o.codec.find(data, found)
}

// Len returns the number of rows.
func (o *Owned[V]) Len() int { return o.content.count() }

// All yields the rows that the table has when the loop starts, in no particular order.
func (o *Owned[V]) All() iter.Seq2[string, V] {
	return func(yield func(string, V) bool) {
		o.content.mutex.RLock()
		rows := maps.Clone(o.content.rows)
		o.content.mutex.RUnlock()
		o.codec.each(rows, yield)
	}
}

// Update sets some rows and then removes some fields, all in one commit. More than 10,000 rows or 8 MiB fail with
// ErrTooBig, and change nothing; use Load for those. Concurrent updates may share a commit.
//
// It changes the local rows immediately, and reports whether the cluster has stored them. If the table is down, or the
// context or the client's timeout ends the wait, it returns false without an error, and the rows are stored as soon as
// possible. They are also stored later after ErrFull, or after an error that WaitUp would return.
func (o *Owned[V]) Update(ctx context.Context, rows map[string]V, remove ...string) (stored bool, err error) {
	encoded, err := o.encode(rows, len(remove))
	if err != nil {
		return false, err
	}
	for _, field := range remove {
		encoded = append(encoded, row{field: field, isRemoval: true})
	}
	return o.update(ctx, encoded)
}

// Set is Update for one row.
func (o *Owned[V]) Set(ctx context.Context, field string, value V) (stored bool, err error) {
	data, err := o.codec.encode(value)
	if err != nil {
		return false, err
	}
	return o.update(ctx, []row{{field: field, data: data}})
}

// Delete is an Update that only removes rows. It succeeds even if the cluster's memory is full.
func (o *Owned[V]) Delete(ctx context.Context, fields ...string) (stored bool, err error) {
	return o.Update(ctx, nil, fields...)
}

// Load is like Update, but adds any number of rows, and sends them in pieces. Followers see that the table is loading,
// and then read all of it again, so prefer Update where that is enough. The client's timeout applies to each piece, and a
// context's deadline to the whole wait.
func (o *Owned[V]) Load(ctx context.Context, rows map[string]V) (stored bool, err error) {
	encoded, err := o.encode(rows, 0)
	if err != nil {
		return false, err
	}
	if _, err := o.measure(encoded); err != nil {
		return false, err
	}
	return o.write(ctx, func() *rowWaiter { return o.content.load(encoded, func() { tell(o.keeper.wake) }) })
}

// Clear removes all rows in one small commit, and waits like Update. The empty table still holds its name.
func (o *Owned[V]) Clear(ctx context.Context) (stored bool, err error) {
	return o.write(ctx, o.content.clear)
}

func (o *Owned[V]) encode(rows map[string]V, room int) ([]row, error) {
	encoded := make([]row, 0, len(rows)+room)
	for field, value := range rows {
		data, err := o.codec.encode(value)
		if err != nil {
			return nil, fmt.Errorf("%w (field %.100q)", err, field)
		}
		encoded = append(encoded, row{field: field, data: data})
	}
	return encoded, nil
}

// measure returns the size of the rows, or an error if one of them cannot be stored at all.
func (o *Owned[V]) measure(rows []row) (size int, err error) {
	for _, one := range rows {
		if size += one.size(); one.size() > commitLimit.bytes {
			return 0, o.tooBig("the row %.100q has %d bytes, but even Load accepts at most 8 MiB for one row", one.field, one.size())
		}
	}
	return size, nil
}

func (o *Owned[V]) tooBig(format string, values ...any) error {
	return &Error{Op: "OWN", Map: o.keeper.table, Key: o.keeper.key, Status: StatusTooBig, kind: ErrRefused,
		Detail: fmt.Sprintf(format, values...)}
}

func (o *Owned[V]) update(ctx context.Context, rows []row) (bool, error) {
	size, err := o.measure(rows)
	if err != nil {
		return false, err
	}
	if len(rows) > commitLimit.rows || size > commitLimit.bytes {
		return false, o.tooBig("the update has %d rows and %d bytes, but one commit holds at most 10,000 rows and 8 MiB; "+
			"use Load to store the rows in pieces", len(rows), size)
	}
	return o.write(ctx, func() *rowWaiter { return o.content.update(rows) })
}

// write changes the local rows unless the context or the table has ended, and waits for the result.
func (o *Owned[V]) write(ctx context.Context, change func() *rowWaiter) (bool, error) {
	if err := endOf(ctx); err != nil {
		return false, err
	}
	if o.keeper.life.Err() != nil || o.keeper.health.isFinished() {
		return false, cmp.Or(o.keeper.health.waitError(), ErrClosed)
	}
	waiter := change()
	tell(o.keeper.wake)
	if answered, err := o.await(ctx, waiter); answered {
		return err == nil, err
	}
	if o.content.leave(waiter); len(waiter.result) > 0 {
		err := <-waiter.result
		return err == nil, err
	}
	return false, cmp.Or(waiter.dropped, o.keeper.health.waitError())
}

// await waits for the result of a write while the table is up, or while its first request has not failed yet.
func (o *Owned[V]) await(ctx context.Context, waiter *rowWaiter) (answered bool, err error) {
	k := o.keeper
	patience, commits := time.NewTimer(k.grid.timeout), k.commits.Load()
	defer patience.Stop()
	if _, limited := ctx.Deadline(); limited {
		patience.Stop()
	}
	for {
		state, changed, failure := k.health.current()
		if state != KeptUp && (failure != nil || k.grid.sockets.connectionFailure() != nil) {
			return false, nil
		}
		select {
		case err = <-waiter.result:
			return true, err
		case <-changed:
		case <-ctx.Done():
			return false, nil
		case <-patience.C:
			before := commits
			if commits = k.commits.Load(); commits == before {
				return false, nil
			}
			patience.Reset(k.grid.timeout)
		}
	}
}

// WaitUp is like Kept.WaitUp, and also waits until the cluster has the rows that were written before the call.
func (o *Owned[V]) WaitUp(ctx context.Context) error {
	wanted, _ := o.content.progress()
	return o.keeper.health.waitUntil(ctx, func(state KeptState) bool {
		_, stored := o.content.progress()
		return state == KeptUp && stored >= wanted
	})
}

// Key returns the key of the table.
func (o *Owned[V]) Key() string { return o.keeper.key }

// Token is like Kept.Token.
func (o *Owned[V]) Token() uint64 { return o.keeper.token.Load() }

// Fence is like Kept.Fence.
func (o *Owned[V]) Fence() LockFence { return o.keeper.fence() }

// State returns the current state.
func (o *Owned[V]) State() KeptState { return o.keeper.state() }

// OnState calls a function with the current state and then with every change, in the same way as Grid.OnState.
func (o *Owned[V]) OnState(callback func(KeptState)) (stop func()) {
	return o.keeper.health.states.listen(callback)
}

// Done returns a channel that is closed when the table is no longer kept. Err then says why.
func (o *Owned[V]) Done() <-chan struct{} { return o.keeper.health.done }

// Err is like Kept.Err. If the server has found a row too large, it says so until the next write.
func (o *Owned[V]) Err() error { return o.keeper.err() }

// Close removes all rows in one commit, unless the table has been replaced. It waits at most 2 seconds. After an error, the
// table expires with its TTL. The local rows stay readable.
func (o *Owned[V]) Close() error { return o.keeper.close() }
