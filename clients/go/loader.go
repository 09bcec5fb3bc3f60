// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"time"
)

const (
	loaderLockPrefix = "zgrid.load:"
	loaderLease      = 3 * time.Second
	loaderWait       = time.Minute
)

// loadKey identifies the callers that can share a load. It includes the fence, which can change the result.
type loadKey struct {
	name  nearKey
	fence any
}

// sharedLoad is one load in progress. Its other fields may be read once done is closed.
type sharedLoad struct {
	id     loadKey
	done   chan struct{}
	data   []byte // Each caller decodes its own copy
	err    error
	shared bool // If false, the result applies only to the caller that loaded, and the others try again
}

// GetOrLoad returns the value of a key. If there is none, one caller in the whole cluster runs its loader and stores the
// result, while the others wait for it. Callers that use the same Grid share one load, including the loader's error. If
// the loader panics, or its context or process ends, the next caller runs its own. The options TTL and Fence apply.
//
// A value that is stored while the loader runs is kept, and is returned instead. If the key is deleted meanwhile, the
// loaded value is returned but not stored.
//
// The wait ends with the context's deadline, or with ErrLocked after a minute if there is none.
func (m *Map[V]) GetOrLoad(ctx context.Context, key string, loader func(ctx context.Context, key string) (V, error),
	options ...WriteOption) (value V, err error) {
	pairs, err := writingOf("GetOrLoad", m.options, options, "px", "fence")
	if err != nil {
		return value, err
	}
	if value, err = m.Get(ctx, key); !errors.Is(err, ErrNotFound) {
		return value, err
	}
	var limit time.Time // It stays zero if the context has a deadline
	if _, limited := ctx.Deadline(); !limited {
		limit = time.Now().Add(loaderWait)
	}
	id := loadKey{nearKey{m.name, key}, optionOf(pairs, "fence")}
	for {
		entry, running := m.grid.loads.LoadOrStore(id, &sharedLoad{id: id, done: make(chan struct{})})
		load := entry.(*sharedLoad)
		if !running {
			return m.runLoad(ctx, load, limit, loader, pairs)
		}
		if err := m.grid.awaitLoad(ctx, load, limit); err != nil {
			return value, err
		} else if load.shared {
			return m.resultOf(load)
		}
	}
}

// awaitLoad waits for another goroutine's load. It fails in the same ways as a wait for the loader's lock.
func (g *Grid) awaitLoad(ctx context.Context, load *sharedLoad, limit time.Time) error {
	var expired <-chan time.Time
	if !limit.IsZero() {
		expired = time.After(time.Until(limit))
	}
	failure := &request{status: StatusLocked}
	select {
	case <-load.done:
		return nil
	case <-g.sockets.life.Done():
		return ErrClosed
	case <-ctx.Done():
		failure.status, failure.ended = StatusTimeout, ctx.Err()
	case <-expired:
	}
	return check(failure, "LOCK", load.id.name.table, loaderLockPrefix+load.id.name.key)
}

func (m *Map[V]) resultOf(load *sharedLoad) (value V, err error) {
	if load.err != nil {
		return value, load.err
	}
	return m.decode(bytes.Clone(load.data))
}

// runLoad loads a key under the cluster's lock, and passes the result to the goroutines that wait for it.
func (m *Map[V]) runLoad(ctx context.Context, load *sharedLoad, limit time.Time,
	loader func(context.Context, string) (V, error), pairs []pair) (value V, err error) {
	key := load.id.name.key
	lock, err := m.lockForLoad(ctx, key, limit)
	defer func() {
		// A caller that has run out of time must not fail those that have more.
		if err != nil && load.data == nil {
			load.err, load.shared = err, endOf(ctx) == nil && (lock != nil || !errors.Is(err, ErrLocked))
		}
		m.grid.loads.CompareAndDelete(load.id, load)
		close(load.done)
		lock.Release(ctx) // If this fails, the lease ends soon
	}()
	if err != nil {
		return value, err
	}
	m.grid.near.forget(m.name, key)
	r, _ := newRequest(read, slotOf(key), "GET", m.name, bin(key), nil, append(m.options.fencing(), pair{"load", true}))
	if err = cmp.Or(m.run(ctx, r), check(r, "GET", m.name, key, StatusNotFound)); err != nil {
		return value, err
	}
	if r.status == StatusOK {
		load.data, load.shared = dataOf(r.value), true
		return m.resultOf(load)
	}
	if value, err = loader(ctx, key); err != nil {
		return value, err
	}
	// A caller that arrives from now on may follow a delete of the stored value, so it must not join this load.
	m.grid.loads.CompareAndDelete(load.id, load)
	load.data, load.shared, load.err = m.storeLoaded(ctx, key, value, r.version, pairs)
	return m.resultOf(load)
}

func (m *Map[V]) lockForLoad(ctx context.Context, key string, limit time.Time) (*Lock, error) {
	for {
		options := []LockOption{Lease(loaderLease), AutoRenew}
		if !limit.IsZero() {
			options = append(options, Wait(time.Until(limit)))
		}
		// The short lease can end during a failover, before the lock is returned.
		if lock, err := m.Lock(ctx, loaderLockPrefix+key, options...); !errors.Is(err, ErrLockLost) {
			return lock, err
		}
	}
}

// storeLoaded stores a value unless the key has changed since the ticket was issued. It returns what the key now holds, or
// the loaded value and false if the key was deleted.
func (m *Map[V]) storeLoaded(ctx context.Context, key string, value V, ticket uint64, pairs []pair) ([]byte, bool, error) {
	data, err := encodeWith(m.options.codec, value)
	if err != nil {
		return nil, false, err
	}
	condition := []pair{{"load", true}, {"ifversion", ticket}}
	r, _ := m.writeOf("PUT", key, data, append(condition, pairs...))
	err = cmp.Or(m.run(ctx, r), check(r, "PUT", m.name, key, StatusMismatch))
	if err == nil && r.status == StatusMismatch {
		if r, err = m.read(ctx, "GET", key); errors.Is(err, ErrNotFound) {
			return data, false, nil
		}
	}
	if err != nil {
		return nil, false, err
	} else if r.value != nil {
		return dataOf(r.value), true, nil
	}
	return bytes.Clone(data), true, nil
}
