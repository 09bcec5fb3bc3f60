// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"sync"
)

// FollowOption is MaxEntries or MaxBytes.
type FollowOption interface{ followOption(*tableLimits) }

// MaxEntries limits the number of keys in a followed table. The default is 1,000,000.
type MaxEntries int

// MaxBytes limits the size of the keys and encoded values in a followed table. The default is 1 GiB.
type MaxBytes int64

type tableLimits struct {
	entries int
	bytes   int64
}

func (o MaxEntries) followOption(l *tableLimits) { l.entries = int(o) }
func (o MaxBytes) followOption(l *tableLimits)   { l.bytes = int64(o) }

// TableState says whether a followed table is up to date.
type TableState string

// The states of a followed table.
const (
	TableStale  TableState = "stale" // It has not caught up yet, or it has lost contact with a part of the cluster
	TableSynced TableState = "synced"
	TableClosed TableState = "closed"
)

// TableChange is a difference in a followed table: a new value, a removal or an error.
type TableChange[V any] struct {
	Key     string
	Value   V     // The zero value if Deleted or Err is set
	Deleted bool  // The key was in the table, and no longer is
	Err     error // An ErrCodec if the key holds a collection or an undecodable value. Such a key is left out of the table
}

// Table is a read-only local copy of the entries with a prefix. Reads need no round trip, and are not linearizable.
// Each read decodes its own copy of the value, so the caller may change it. Goroutines may share a Table.
type Table[V any] struct {
	source   *Map[V]
	health   *health[TableState]
	end      context.CancelFunc
	mutex    sync.RWMutex // Guards contents, which only the follower changes
	contents *tableContents
}

// tableContents holds encoded values, because only those can be compared and measured for every type.
type tableContents struct {
	values     map[string]string
	unreadable map[string]tableValue // Remembered so that a new snapshot does not report them again
	bytes      int64
}

// tableValue is an encoded value, or the type of a collection.
type tableValue struct {
	data         string
	isCollection bool
}

func newTableContents() *tableContents {
	return &tableContents{values: map[string]string{}, unreadable: map[string]tableValue{}}
}

func (c *tableContents) find(key string) (value tableValue, found bool) {
	if data, found := c.values[key]; found {
		return tableValue{data: data}, true
	}
	value, found = c.unreadable[key]
	return value, found
}

func (c *tableContents) remove(key string) {
	if old, found := c.find(key); found {
		c.bytes -= int64(len(key) + len(old.data))
		delete(c.values, key)
		delete(c.unreadable, key)
	}
}

// put changes nothing if the value would exceed a limit.
func (c *tableContents) put(key string, value tableValue, readable bool, limits tableLimits) error {
	size := c.bytes + int64(len(key)+len(value.data))
	if old, found := c.find(key); found {
		size -= int64(len(key) + len(old.data))
	} else if len(c.values)+len(c.unreadable) >= limits.entries {
		return fmt.Errorf("%w: it has more than %d entries; raise MaxEntries or use a longer prefix", ErrTableFull, limits.entries)
	}
	if size > limits.bytes {
		return fmt.Errorf("%w: it has more than %d bytes; raise MaxBytes or use a longer prefix", ErrTableFull, limits.bytes)
	}
	c.remove(key)
	if c.bytes = size; readable {
		c.values[key] = value.data
	} else {
		c.unreadable[key] = value
	}
	return nil
}

// Follow keeps a local copy of the entries whose keys start with the prefix. It returns immediately, even if the cluster
// is down, and fails only for invalid arguments or a closed client. The table keeps its contents during an outage, and
// recovers automatically from an expired cursor or a restore.
//
// onChange may be nil. It is called for each difference, starting with the existing entries, after the table has
// changed. The calls are made one at a time on the goroutine that updates the table, so a slow function makes the table
// stale, and it must not call WaitSynced. A panic in it is logged.
func (m *Map[V]) Follow(prefix string, onChange func(TableChange[V]), options ...FollowOption) (*Table[V], error) {
	limits := tableLimits{entries: 1_000_000, bytes: 1 << 30}
	for _, option := range options {
		option.followOption(&limits)
	}
	switch {
	case m.err != nil:
		return nil, m.err
	case limits.entries <= 0 || limits.bytes <= 0:
		return nil, invalid("Follow", m.name, prefix, "MaxEntries and MaxBytes must be positive")
	case m.grid.sockets.renewals.Err() != nil:
		return nil, ErrClosed
	}
	failures := &retrier{sockets: m.grid.sockets, subject: fmt.Sprintf("the followed table %.100q in the map %q", prefix, m.name)}
	t := &Table[V]{source: m, health: newHealth(TableSynced, TableStale, failures), contents: newTableContents()}
	f := &follower[V]{table: t, prefix: prefix, limits: limits, onChange: onChange}
	f.life, t.end = context.WithCancel(m.grid.sockets.renewals)
	context.AfterFunc(f.life, func() { t.Close() }) // The follower may be in onChange when the client closes
	go f.run()
	return t, nil
}

// Get returns the value of a key, and whether the table has it.
func (t *Table[V]) Get(key string) (value V, found bool) {
	t.mutex.RLock()
	data, found := t.contents.values[key]
	t.mutex.RUnlock()
	if !found {
		return value, false
	}
	value, err := t.decode(key, tableValue{data: data})
	return value, err == nil
}

// Len returns the number of entries.
func (t *Table[V]) Len() int {
	t.mutex.RLock()
	defer t.mutex.RUnlock()
	return len(t.contents.values)
}

// All yields the entries that the table has when the loop starts, in no particular order.
func (t *Table[V]) All() iter.Seq2[string, V] {
	return func(yield func(string, V) bool) {
		t.mutex.RLock()
		values := maps.Clone(t.contents.values)
		t.mutex.RUnlock()
		for key, data := range values {
			if value, err := t.decode(key, tableValue{data: data}); err == nil && !yield(key, value) {
				return
			}
		}
	}
}

// decode turns a codec's panic into an error, because the program cannot recover from one on the follower's goroutine.
func (t *Table[V]) decode(key string, stored tableValue) (value V, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("zgrid: %w: the codec panicked: %v (key %.100q in %s)", ErrCodec, cause, key, t.source)
		}
	}()
	if stored.isCollection {
		return value, fmt.Errorf("zgrid: %w: it is a %s (key %.100q in %s)", ErrCodec, stored.data, key, t.source)
	}
	decoded, err := t.source.decodeChanged(key, []byte(stored.data))
	if err != nil {
		return value, err
	}
	return decoded, nil
}

// Stale reports whether the table may be out of date. It is true at first, within 5 seconds of an outage, and once Done
// is closed.
func (t *Table[V]) Stale() bool {
	state, _, _ := t.health.current()
	return state != TableSynced
}

// OnState calls a function with the current state and then with every change, in the same way as Grid.OnState.
func (t *Table[V]) OnState(callback func(TableState)) (stop func()) {
	return t.health.states.listen(callback)
}

// WaitSynced waits until the table is not stale. If the table has stopped, or is rejected before it has ever been
// synced, it returns the same error as Err. The client keeps trying after a rejection.
func (t *Table[V]) WaitSynced(ctx context.Context) error { return t.health.waitUp(ctx) }

// Done returns a channel that is closed when the table has stopped following the map. Err then says why.
func (t *Table[V]) Done() <-chan struct{} { return t.health.done }

// Err returns a final error such as ErrTableFull or ErrClosed once Done is closed. Before that, it returns the failure that is
// being retried, or nil.
func (t *Table[V]) Err() error {
	_, _, err := t.health.current()
	return err
}

// Close stops following the map, and leaves the contents readable. It does not wait for a call of onChange that is under
// way, so that function may call it.
func (t *Table[V]) Close() error {
	t.end()
	t.health.finish(TableClosed, ErrClosed)
	return nil
}
