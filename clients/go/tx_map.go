// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"bytes"
	"time"
)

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

// Add adds to an integer, which may be absent, when the transaction commits. It does not read the key, so it causes no
// conflict. It takes the options TTL, Initial and InitialTTL. Like Set, it fails the transaction if it fails.
func (m TxMap[V]) Add(key string, amount int64, options ...WriteOption) error {
	return m.tx.write(m.source.ThenAdd(key, amount, options...))
}

// AddFloat is Add for decimal numbers.
func (m TxMap[V]) AddFloat(key string, amount float64, options ...WriteOption) error {
	return m.tx.write(m.source.ThenAddFloat(key, amount, options...))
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
