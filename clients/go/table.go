// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"fmt"
	"iter"
	"sync"
	"sync/atomic"
)

// FollowOption is Rows, OnCommit, MaxEntries or MaxBytes.
type FollowOption interface{ followOption(*followOptions) }

// MaxEntries limits the number of keys in a followed table. A hash is one key. The default is 1,000,000.
type MaxEntries int

// MaxBytes limits the size of the keys, fields and encoded values in a followed table. The default is 1 GiB.
type MaxBytes int64

type rowsOption int

// Rows makes a followed table hold the rows of hashes, including owned tables. Read them with Table.Rows.
const Rows rowsOption = 0

type commitCallback struct{ callback any }

// OnCommit sets a function that gets all differences of a commit together, after the calls of onChange and under the same
// rules. A snapshot is one commit, and a commit without differences is not reported. The function may keep the slice.
func OnCommit[V any](callback func(changes []TableChange[V])) FollowOption {
	return commitCallback{callback}
}

type followOptions struct {
	limits   tableLimits
	rows     bool
	onCommit any
}

func (o MaxEntries) followOption(f *followOptions)     { f.limits.entries = int(o) }
func (o MaxBytes) followOption(f *followOptions)       { f.limits.bytes = int64(o) }
func (rowsOption) followOption(f *followOptions)       { f.rows = true }
func (o commitCallback) followOption(f *followOptions) { f.onCommit = o.callback }

// TableState says whether a followed table is up to date.
type TableState string

// The states of a followed table.
const (
	TableStale  TableState = "stale" // It has not caught up yet, or it has lost contact with a part of the cluster
	TableSynced TableState = "synced"
	TableClosed TableState = "closed"
)

// TableChange is a difference in a followed table: a new value, a removal or an error. With the option Rows, it can also
// be about one row of a hash (IsRow), or about a hash as a whole (Rows).
type TableChange[V any] struct {
	Key     string
	Value   V     // The zero value if Deleted, Err or Rows is set
	Deleted bool  // The key or row was in the table, and no longer is
	Err     error // An ErrCodec for a collection or an undecodable value. Such a key or row is left out of the table
	IsRow   bool  // The change is about the row Field of the hash Key
	Field   string

	// Rows is set if a hash is new, or has started or finished loading. With Deleted, it has the last rows of the hash.
	Rows *TableRows[V]
}

// Table is a read-only local copy of the entries with a prefix. It never shows a part of a transaction, but separate writes
// to keys with different hash tags can arrive in any order. Reads need no round trip, and are not linearizable unless
// they follow Sync. Each read decodes its own copy of the value, so the caller may change it. Goroutines may share a Table.
type Table[V any] struct {
	source   *Map[V]
	codec    localCodec[V]
	health   *health[TableState]
	end      context.CancelFunc
	live     TableView[V]
	mutex    sync.RWMutex // Guards contents, which only the follower changes
	contents *tableContents

	syncsActive atomic.Int64  // The calls of Sync that are waiting
	syncsWanted atomic.Uint64 // All calls of Sync so far
	syncsDone   atomic.Uint64 // How many of those the table has caught up with
	wake        chan struct{}
}

// Follow keeps a local copy of the entries whose keys start with the prefix. It returns immediately, even if the cluster
// is down, and fails only for invalid arguments or a closed client. The table keeps its contents during an outage, and
// recovers automatically from an expired cursor or a restore.
//
// onChange may be nil. It is called for each difference, starting with the existing entries, once the whole commit is
// visible in the table. The calls are made one at a time, and the table is not updated meanwhile. So a slow function makes
// the table stale, and it must not call Sync or WaitSynced. A panic in it is logged.
func (m *Map[V]) Follow(prefix string, onChange func(TableChange[V]), options ...FollowOption) (*Table[V], error) {
	chosen := followOptions{limits: tableLimits{entries: 1_000_000, bytes: 1 << 30}}
	for _, option := range options {
		option.followOption(&chosen)
	}
	onCommit, matches := chosen.onCommit.(func([]TableChange[V]))
	switch {
	case m.err != nil:
		return nil, m.err
	case chosen.limits.entries <= 0 || chosen.limits.bytes <= 0:
		return nil, invalid("Follow", m.name, prefix, "MaxEntries and MaxBytes must be positive")
	case chosen.onCommit != nil && !matches:
		return nil, invalid("Follow", m.name, prefix,
			fmt.Sprintf("OnCommit needs a %T for this map, not a %T", onCommit, chosen.onCommit))
	case m.grid.sockets.renewals.Err() != nil:
		return nil, ErrClosed
	}
	failures := &retrier{sockets: m.grid.sockets, subject: fmt.Sprintf("the followed table %.100q in the map %q", prefix, m.name)}
	t := &Table[V]{source: m, codec: localCodecOf(m), health: newHealth(TableSynced, TableStale, failures),
		contents: &tableContents{}, wake: make(chan struct{}, 1)}
	t.live.table = t
	f := &follower[V]{table: t, prefix: prefix, limits: chosen.limits, withRows: chosen.rows, commit: tableCommit[V]{codec: t.codec}}
	f.life, t.end = context.WithCancel(m.grid.sockets.renewals)
	f.reporter = tableReporter[V]{table: t, life: f.life, onChange: onChange, onCommit: onCommit}
	context.AfterFunc(f.life, func() { t.Close() }) // The follower may be in onChange when the client closes
	go f.run()
	return t, nil
}

// Get returns the value of a key, and whether the table has it. For a hash, use Rows.
func (t *Table[V]) Get(key string) (value V, found bool) {
	return t.live.Get(key)
}

// Len returns the number of entries, without hashes.
func (t *Table[V]) Len() int {
	return t.live.Len()
}

// All yields the entries that the table has when the loop starts, without hashes and in no particular order.
func (t *Table[V]) All() iter.Seq2[string, V] {
	return t.live.All()
}

// Rows returns the rows under a key, and whether the key holds a hash. The table needs the option Rows.
func (t *Table[V]) Rows(key string) (rows TableRows[V], found bool) {
	return t.live.Rows(key)
}

// Hashes yields the hashes that the table has when the loop starts, in no particular order. The table needs the option Rows.
func (t *Table[V]) Hashes() iter.Seq2[string, TableRows[V]] {
	return t.live.Hashes()
}

// Sync waits until the table has every write that any client had acknowledged before this call. It fails like WaitSynced,
// and also after the client's timeout if the context has no deadline.
func (t *Table[V]) Sync(ctx context.Context) error {
	ctx, cancel := t.source.grid.withTimeout(ctx)
	defer cancel()
	t.syncsActive.Add(1)
	defer t.syncsActive.Add(-1)
	ticket := t.syncsWanted.Add(1)
	tell(t.wake)
	return t.health.waitUntil(ctx, func(TableState) bool { return t.syncsDone.Load() >= ticket })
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
