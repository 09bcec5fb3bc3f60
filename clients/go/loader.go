// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"errors"
	"time"
)

const (
	loaderLockPrefix = "zgrid.load:"
	loaderLease      = 3 * time.Second
	loaderWait       = time.Minute
)

// GetOrLoad returns the value of a key. If there is none, one caller in the whole cluster runs its loader and stores the
// result, while the others wait for it. If that loader fails, panics or dies, nothing is stored, and the next caller runs
// its own. A value that is stored while the loader runs is kept, and is returned instead. The option TTL applies.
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
	lockOptions := []LockOption{Lease(loaderLease), AutoRenew}
	if _, limited := ctx.Deadline(); !limited {
		lockOptions = append(lockOptions, Wait(loaderWait))
	}
	lock, err := m.Lock(ctx, loaderLockPrefix+key, lockOptions...)
	for errors.Is(err, ErrLockLost) { // The short lease has ended during a failover
		lock, err = m.Lock(ctx, loaderLockPrefix+key, lockOptions...)
	}
	if err != nil {
		return value, err
	}
	defer lock.Release(ctx) // If this fails, the lease ends soon
	m.grid.near.forget(m.name, key)
	if value, _, err = m.Entry(ctx, key); !errors.Is(err, ErrNotFound) {
		return value, err
	}
	if value, err = loader(ctx, key); err != nil {
		return value, err
	}
	return m.storeLoaded(ctx, key, value, pairs)
}

// storeLoaded returns the value as it is stored, so that the loader's caller gets the same result as everybody else.
func (m *Map[V]) storeLoaded(ctx context.Context, key string, value V, pairs []pair) (stored V, err error) {
	data, err := encodeWith(m.options.codec, value)
	if err != nil {
		return stored, err
	}
	r, _ := m.writeOf("PUT", key, data, append(pairs, pair{"nx", true}, pair{"get", true}))
	if err = m.run(ctx, r); err == nil {
		err = check(r, "PUT", m.name, key, StatusExists)
	}
	if err != nil {
		return stored, err
	} else if r.value != nil {
		return m.decode(r.value)
	}
	return m.decode(data)
}
