// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"bytes"
	"cmp"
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

// Tx is one attempt of a transaction. Map.In and Queue.In return handles that work through it.
type Tx struct {
	ctx      context.Context
	grid     *Grid
	mutex    sync.Mutex
	fetched  map[nearKey]txRead // The previous attempt's keys, all read at one moment
	reads    map[nearKey]txRead
	order    []nearKey // The keys of reads, in the order of their first use
	separate bool      // Some key was not in fetched, and was read at another moment
	writes   []Step
	written  map[nearKey]int // Indexes into writes
	failure  error           // The first call that failed. It prevents the commit even if the function ignores it
	over     bool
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

// TransactWithFence is Transact for the holder of a lock or a leadership. It fails with ErrFenced, and changes nothing, if
// a later holder has used one of the keys that fn writes. Keys that fn only reads are not checked.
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
	var previous []nearKey
	for attempt, backoff := 0, conflictPauseMin; ; attempt, backoff = attempt+1, min(4*backoff, longest) {
		tx := &Tx{ctx: ctx, grid: g, reads: map[nearKey]txRead{}, written: map[nearKey]int{}}
		conflict, err := false, tx.fetch(previous)
		if err == nil {
			conflict, err = tx.attempt(fn, fence)
		}
		ranOut := attempt > 0 && errors.Is(err, context.DeadlineExceeded) && errors.Is(err, ErrTimeout)
		if !conflict && !ranOut {
			return err
		}
		wait := backoff
		if conflicts := attempt + 1; conflicts > patientConflicts && conflicts%conflictBurst != 0 {
			wait = conflictPauseMin
		}
		if ranOut || pause(ctx, wait/2+rand.N(wait/2)) != nil || !time.Now().Before(deadline) {
			return &Error{Op: "TRANSACT", Status: StatusMismatch, kind: ErrConflict, ended: endOf(ctx),
				Detail: "other clients kept changing the keys that the transaction read; nothing was changed"}
		}
		previous = tx.order
	}
}

// fetch reads keys at one moment, so that a transaction that only reads them cannot conflict.
func (tx *Tx) fetch(keys []nearKey) error {
	if len(keys) == 0 {
		return nil
	}
	records := make([]any, len(keys))
	for at, name := range keys {
		records[at] = []any{at + 1, "GET", name.table, bin(name.key), nil, []pair{{"watch", true}}}
	}
	r, err := tx.grid.sendTransaction(tx.ctx, nil, records, true, StatusTooBig)
	if err != nil || r.status == StatusTooBig { // Values that do not fit into one reply are read one by one
		return err
	}
	tx.fetched = map[nearKey]txRead{}
	replies, _ := r.value.([]any)
	for at, reply := range replies[:min(len(replies), len(keys))] {
		if fields, _ := reply.([]any); len(fields) >= 4 && Status(numberOf(fields[1])) <= StatusNotFound {
			tx.fetched[keys[at]] = txRead{dataOf(fields[2]), versionOf(fields[3])}
		}
	}
	return nil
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
	if err := fn(tx); err != nil {
		return tx.isOutdated(), err
	}
	if err := tx.finish(); err != nil || len(tx.writes) == 0 && tx.isConsistent() {
		return false, err
	}
	held, err := tx.grid.commit(tx.ctx, slices.Concat(tx.conditions(), tx.writes, fence), len(tx.reads) > 0)
	return err == nil && !held, err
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
	return !tx.separate || len(tx.reads) <= 1
}

// isOutdated reports whether a function that has failed may have done so because it saw an inconsistent state.
func (tx *Tx) isOutdated() bool {
	if tx.finish() != nil || tx.isConsistent() {
		return false
	}
	held, err := tx.grid.commit(tx.ctx, tx.conditions(), true)
	return err == nil && !held
}

func (tx *Tx) conditions() []Step {
	steps := make([]Step, 0, len(tx.order)+len(tx.writes))
	for _, name := range tx.order {
		steps = append(steps, Step{name: name, version: tx.reads[name].version})
	}
	return steps
}

// read returns the value that the transaction sees, or nil if there is no entry.
func (tx *Tx) read(name nearKey, invalid error) ([]byte, error) {
	tx.mutex.Lock()
	defer tx.mutex.Unlock()
	if err := tx.admit(invalid); err != nil {
		return nil, err
	}
	if at, ok := tx.written[name]; ok {
		if tx.writes[at].op == "UPDATE" {
			return nil, tx.admit(&Error{Op: "GET", Map: name.table, Key: name.key, Status: StatusWrongType, kind: ErrRefused,
				Detail: "the key is a queue that this transaction has pushed to"})
		}
		return tx.writes[at].data, nil
	}
	if found, ok := tx.reads[name]; ok {
		return found.data, nil
	}
	found, ok := tx.fetched[name]
	if !ok {
		r, _ := newRequest(read, slotOf(name.key), "GET", name.table, bin(name.key), nil, []pair{{"watch", true}})
		r.optimistic = true
		err := tx.grid.sockets.run(tx.ctx, r)
		if err = tx.admit(cmp.Or(err, check(r, "GET", name.table, name.key, StatusNotFound))); err != nil {
			return nil, err
		}
		found, tx.separate = txRead{dataOf(r.value), r.version}, true
	}
	tx.reads[name], tx.order = found, append(tx.order, name)
	return found.data, nil
}

// write buffers a write. A PUT or DEL replaces the previous one for its key, unless a push lies between them.
func (tx *Tx) write(step Step) error {
	tx.mutex.Lock()
	defer tx.mutex.Unlock()
	if err := tx.admit(step.err); err != nil {
		return err
	}
	if step.op == "ACK" {
		if !slices.ContainsFunc(tx.writes, func(other Step) bool {
			return other.op == "ACK" && other.receipt == step.receipt && other.name == step.name
		}) {
			tx.writes = append(tx.writes, step)
		}
		return nil
	}
	at, ok := tx.written[step.name]
	if !ok || step.op == "UPDATE" || tx.writes[at].op == "UPDATE" {
		tx.written[step.name], tx.writes = len(tx.writes), append(tx.writes, step)
		return nil
	}
	if slices.Contains(step.options, pair{"keepttl", true}) {
		step.options = tx.writes[at].options // The TTL to keep is that of the earlier write
	}
	tx.writes[at] = step
	return nil
}

// admit returns the error of a call, and remembers the first one.
func (tx *Tx) admit(err error) error {
	if tx.over {
		return errTxOver
	}
	tx.failure = cmp.Or(tx.failure, err)
	return err
}

// TxMap is a map inside a transaction. Reads are repeatable, and see the transaction's own writes.
type TxMap[V any] struct {
	tx     *Tx
	source *Map[V]
}

// In returns the map as a transaction sees it, with the same codec and TTL. It does not use the near cache.
func (m *Map[V]) In(tx *Tx) TxMap[V] {
	return TxMap[V]{tx, m}
}

// Get returns the value of a key, or ErrNotFound.
func (m TxMap[V]) Get(key string) (value V, err error) {
	data, err := m.tx.read(nearKey{m.source.name, key}, m.source.checkTransactional())
	if err != nil {
		return value, err
	} else if data == nil {
		return value, check(&request{status: StatusNotFound}, "GET", m.source.name, key)
	}
	return m.source.decode(bytes.Clone(data))
}

// Set stores a value when the transaction commits. It takes the options TTL and KeepTTL. If it fails, so does the
// transaction, so its error need not be checked.
func (m TxMap[V]) Set(key string, value V, options ...WriteOption) error {
	return m.tx.write(m.source.ThenSet(key, value, options...))
}

// Delete removes an entry, if there is one, when the transaction commits. Like Set, it fails the transaction if it fails.
func (m TxMap[V]) Delete(key string) error {
	return m.tx.write(m.source.ThenDelete(key))
}

// TxQueue is a queue inside a transaction. If one of its calls fails, so does the transaction.
type TxQueue[V any] struct {
	tx    *Tx
	queue *Queue[V]
}

// In returns the queue as a transaction sees it.
func (q *Queue[V]) In(tx *Tx) TxQueue[V] {
	return TxQueue[V]{tx, q}
}

// Push appends jobs when the transaction commits.
func (q TxQueue[V]) Push(values ...V) error {
	return q.tx.write(q.queue.ThenPush(values...))
}

// PushAfter is like Push, but workers get the jobs only after the delay.
func (q TxQueue[V]) PushAfter(delay time.Duration, values ...V) error {
	return q.tx.write(q.queue.ThenPushAfter(delay, values...))
}

// Ack acknowledges a *Job when the transaction commits, so that the transaction's writes are applied exactly once per job.
// If the job's lease has ended by then, the transaction fails with ErrLeaseLost and is not retried.
func (tx *Tx) Ack(job interface{ ThenAck() Step }) error {
	return tx.write(job.ThenAck())
}
