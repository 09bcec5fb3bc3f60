// SPDX-License-Identifier: MPL-2.0

package zgrid

// TxList is a list inside a transaction. Calls that return a result read the key and see the transaction's own writes.
// The others cause no conflict. All writes take effect at the commit, and if one fails, so does the transaction.
type TxList[V any] struct{ txCollection[V] }

// In returns the list as a transaction sees it.
func (l *List[V]) In(tx *Tx) TxList[V] {
	return TxList[V]{l.in(tx)}
}

func (l TxList[V]) reader() *List[V] { return &List[V]{l.bound} }

// PushBack appends values.
func (l TxList[V]) PushBack(values ...V) error {
	return l.write("RPUSH", listOf(values, asElement)...)
}

// PushFront inserts each value at the front in turn.
func (l TxList[V]) PushFront(values ...V) error {
	return l.write("LPUSH", listOf(values, asElement)...)
}

// PopBack removes and returns the last value, or returns ErrNotFound.
func (l TxList[V]) PopBack() (V, error) {
	return l.reader().PopBack(l.tx.ctx)
}

// PopFront removes and returns the first value, or returns ErrNotFound.
func (l TxList[V]) PopFront() (V, error) {
	return l.reader().PopFront(l.tx.ctx)
}

// Get returns the value at an index, or ErrNotFound.
func (l TxList[V]) Get(index int64) (V, error) {
	return l.reader().Get(l.tx.ctx, index)
}

// Set replaces the value at an index. If there is none, the transaction fails with ErrRefused.
func (l TxList[V]) Set(index int64, value V) error {
	return l.write("LSET", index, element{value})
}

// Range returns the values from first to last, inclusive.
func (l TxList[V]) Range(first, last int64) ([]V, error) {
	return l.reader().Range(l.tx.ctx, first, last)
}

// Trim keeps only the values from first to last, inclusive.
func (l TxList[V]) Trim(first, last int64) error {
	return l.write("LTRIM", first, last)
}

// Index returns the index of a value's first occurrence, or ErrNotFound.
func (l TxList[V]) Index(value V) (int64, error) {
	return l.reader().Index(l.tx.ctx, value)
}

// Remove removes up to count occurrences (all if 0, from the end if negative).
func (l TxList[V]) Remove(value V, count int64) error {
	return l.write("LREM", count, element{value})
}

// Len returns the number of values.
func (l TxList[V]) Len() (int64, error) {
	return l.reader().Len(l.tx.ctx)
}
