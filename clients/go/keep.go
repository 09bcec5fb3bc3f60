// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"bytes"
	"context"
	"fmt"
	"time"
)

const (
	keepTTLDefault = 10 * time.Second
	keepTTLMin     = 100 * time.Millisecond
	keepTTLMax     = time.Hour
)

// KeepOption is TTL, which must be between 100 ms and one hour. The default is 10 seconds.
type KeepOption interface{ keepOption(*keeper) }

func (o TTL) keepOption(k *keeper) { k.ttl = time.Duration(o) }

// KeptState says whether the cluster has a kept entry.
type KeptState string

// The states of a kept entry. KeptReplaced and KeptClosed are final.
const (
	KeptDown     KeptState = "down"     // It has not been stored yet, has lapsed, or has not been renewed for a TTL
	KeptUp       KeptState = "up"       // It was stored or renewed less than a TTL ago
	KeptReplaced KeptState = "replaced" // A newer owner or another write has changed or removed it
	KeptClosed   KeptState = "closed"
)

// Kept is an entry that lives as long as its owner. Goroutines may share it.
type Kept[V any] struct {
	codec  Codec
	keeper *keeper
	turn   chan struct{} // Held by the goroutine that is in Set
}

// Keep stores an entry and renews it in the background until it is closed. If the program dies, the entry expires after
// its TTL. If it expires while the program lives, it is stored again. The TTL of the map does not apply.
//
// Keep returns immediately, even if the cluster is down, and fails only for invalid arguments or a closed client. Use
// WaitUp to learn whether the cluster has accepted the entry.
func (m *Map[V]) Keep(key string, value V, options ...KeepOption) (*Kept[V], error) {
	k := &keeper{grid: m.grid, table: m.name, key: key, ttl: keepTTLDefault}
	for _, option := range options {
		option.keepOption(k)
	}
	switch {
	case m.err != nil:
		return nil, m.err
	case m.options.fence != 0:
		return nil, invalid("KEEP", m.name, key, "kept entries cannot be fenced; use the map without WithFence")
	case k.ttl < keepTTLMin || k.ttl > keepTTLMax:
		return nil, invalid("KEEP", m.name, key, fmt.Sprintf("the TTL must be between 100 ms and one hour, not %v", k.ttl))
	case m.grid.sockets.renewals.Err() != nil:
		return nil, ErrClosed
	}
	data, err := encodeWith(m.options.codec, value)
	if err != nil {
		return nil, err
	}
	k.start(bytes.Clone(data))
	return &Kept[V]{codec: m.options.codec, keeper: k, turn: make(chan struct{}, 1)}, nil
}

// State returns the current state.
func (k *Kept[V]) State() KeptState {
	state, _, _ := k.keeper.health.current()
	return state
}

// OnState calls a function with the current state and then with every change, in the same way as Grid.OnState.
func (k *Kept[V]) OnState(callback func(KeptState)) (stop func()) {
	return k.keeper.health.states.listen(callback)
}

// WaitUp waits until the state is KeptUp. If the entry is no longer kept, or is rejected before it has ever been up,
// it returns the same error as Err. The client keeps trying after a rejection.
func (k *Kept[V]) WaitUp(ctx context.Context) error { return k.keeper.health.waitUp(ctx) }

// Done returns a channel that is closed when the entry is no longer kept. Err then says why.
func (k *Kept[V]) Done() <-chan struct{} { return k.keeper.health.done }

// Err returns a final error such as ErrReplaced or ErrClosed once Done is closed. Before that, it returns the failure that is
// being retried, such as ErrFull, or the reason why the latest value from Set was not stored, or nil.
func (k *Kept[V]) Err() error {
	if _, _, err := k.keeper.health.current(); err != nil {
		return err
	}
	k.keeper.mutex.Lock()
	defer k.keeper.mutex.Unlock()
	return k.keeper.updateErr
}

// Set changes the value. While the entry is up, it waits for the cluster, and a value that is too large leaves the old
// one kept. While the entry is down, the latest value is stored as soon as possible, and Set returns nil unless WaitUp
// would fail. The value is also stored later if the context ends during the wait, or the client's timeout if the context
// has no deadline.
func (k *Kept[V]) Set(ctx context.Context, value V) error {
	data, err := encodeWith(k.codec, value)
	if err != nil {
		return err
	}
	if err := endOf(ctx); err != nil {
		return err
	}
	if _, limited := ctx.Deadline(); !limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, k.keeper.grid.timeout)
		defer cancel()
	}
	select {
	case k.turn <- struct{}{}:
		defer func() { <-k.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	return k.keeper.set(ctx, bytes.Clone(data))
}

// Close removes the entry, unless it has been replaced. It waits at most 2 seconds. After an error, the entry expires
// with its TTL.
func (k *Kept[V]) Close() error {
	k.keeper.end()
	<-k.keeper.health.done
	return k.keeper.closeErr
}
