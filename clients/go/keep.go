// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"
)

const (
	keepTTLDefault = 10 * time.Second
	keepTTLMin     = 100 * time.Millisecond
	keepTTLMax     = time.Hour
)

// KeepOption is IfFree or TTL. The TTL must be between 100 ms and one hour, and its default is 10 seconds.
type KeepOption interface{ keepOption(*keeper) }

type ifFreeOption int

// IfFree makes a kept entry or an owned table take its key only if that is free. Otherwise it ends with ErrNameTaken. After
// a lapse, it gets the key back with a new token, or ends with ErrReplaced if the key has been taken.
const IfFree ifFreeOption = 0

func (o TTL) keepOption(k *keeper)        { k.ttl = time.Duration(o) }
func (ifFreeOption) keepOption(k *keeper) { k.ifFree = true }

// KeptState says whether the cluster has a kept entry or an owned table.
type KeptState string

// The states of a kept entry. KeptReplaced and KeptClosed are final.
const (
	KeptDown     KeptState = "down"     // It has not been stored yet, has lapsed, or has not been renewed for a TTL
	KeptUp       KeptState = "up"       // It was stored or renewed less than a TTL ago
	KeptReplaced KeptState = "replaced" // A newer owner or another write has changed or removed it, or its name was taken
	KeptClosed   KeptState = "closed"
)

// Kept is an entry that lives as long as its owner. Goroutines may share it.
type Kept[V any] struct {
	codec  Codec
	keeper *keeper
	value  *keptValue
	turn   chan struct{} // Held by the goroutine that is in Set
}

// Keep stores an entry and renews it in the background until it is closed. If the program dies, the entry expires after
// its TTL. If it expires while the program lives, it is stored again. The TTL of the map does not apply.
//
// Keep returns immediately, even if the cluster is down, and fails only for invalid arguments or a closed client. Use
// WaitUp to learn whether the cluster has accepted the entry.
func (m *Map[V]) Keep(key string, value V, options ...KeepOption) (*Kept[V], error) {
	k, err := m.newKeeper("KEEP", key, options)
	if err != nil {
		return nil, err
	}
	return m.keep(k, value)
}

// Claim keeps the value under the first of the names that is free, as Keep does with IfFree, and waits until the entry is
// up. Kept.Key says which name it has. If all names are taken, the error is ErrNameTaken. During an outage, Claim waits until
// the context ends. The context limits only this call.
func (m *Map[V]) Claim(ctx context.Context, names []string, value V, options ...KeepOption) (*Kept[V], error) {
	if len(names) == 0 {
		return nil, invalid("KEEP", m.name, "", "Claim needs at least one name")
	}
	k, err := m.newKeeper("KEEP", names[0], options)
	if err = cmp.Or(err, endOf(ctx)); err != nil {
		return nil, err
	}
	k.ifFree, k.names = true, slices.Clone(names)
	kept, err := m.keep(k, value)
	if err != nil {
		return nil, err
	}
	if err := kept.WaitUp(ctx); err != nil {
		k.end() // A name that is granted too late is released in the background
		return nil, err
	}
	return kept, nil
}

func (m *Map[V]) newKeeper(op, key string, options []KeepOption) (*keeper, error) {
	k := &keeper{grid: m.grid, op: op, table: m.name, key: key, ttl: keepTTLDefault}
	for _, option := range options {
		option.keepOption(k)
	}
	switch {
	case m.err != nil:
		return nil, m.err
	case m.options.fence != 0:
		return nil, invalid(op, m.name, key, "kept entries cannot be fenced; use the map without WithFence")
	case k.ttl < keepTTLMin || k.ttl > keepTTLMax:
		return nil, invalid(op, m.name, key, fmt.Sprintf("the TTL must be between 100 ms and one hour, not %v", k.ttl))
	case m.grid.sockets.renewals.Err() != nil:
		return nil, ErrClosed
	}
	return k, nil
}

func (m *Map[V]) keep(k *keeper, value V) (*Kept[V], error) {
	data, err := encodeWith(m.options.codec, value)
	if err != nil {
		return nil, err
	}
	content := &keptValue{keeper: k, value: bytes.Clone(data)}
	k.start(content)
	return &Kept[V]{codec: m.options.codec, keeper: k, value: content, turn: make(chan struct{}, 1)}, nil
}

// Key returns the key of the entry. For a claim, that is the name which it got.
func (k *Kept[V]) Key() string { return k.keeper.key }

// Token returns the owner's latest token, or 0 if the entry has never been up. With IfFree, tokens grow from owner to owner,
// so they can serve as numeric fencing tokens.
func (k *Kept[V]) Token() uint64 { return k.keeper.token.Load() }

// Fence returns a fence for TransactIfHeld and IfHeld, which the server rejects once the entry is no longer kept with this
// token. A lapse can change the token, so call Fence for each transaction.
func (k *Kept[V]) Fence() LockFence { return k.keeper.fence() }

// State returns the current state.
func (k *Kept[V]) State() KeptState { return k.keeper.state() }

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
func (k *Kept[V]) Err() error { return k.keeper.err() }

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
	ctx, cancel := k.keeper.grid.withTimeout(ctx)
	defer cancel()
	select {
	case k.turn <- struct{}{}:
		defer func() { <-k.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	return k.value.set(ctx, bytes.Clone(data))
}

// Close removes the entry, unless it has been replaced. It waits at most 2 seconds. After an error, the entry expires
// with its TTL.
func (k *Kept[V]) Close() error { return k.keeper.close() }
