// SPDX-License-Identifier: MPL-2.0

package zgrid

// TxSet is a set inside a transaction. Calls that return a result read the key and see the transaction's own writes.
// The others cause no conflict. All writes take effect at the commit, and if one fails, so does the transaction.
type TxSet[V any] struct{ txCollection[V] }

// In returns the set as a transaction sees it.
func (s *Set[V]) In(tx *Tx) TxSet[V] {
	return TxSet[V]{s.in(tx)}
}

func (s TxSet[V]) reader() *Set[V] { return &Set[V]{s.bound} }

// Add adds members.
func (s TxSet[V]) Add(members ...V) error {
	return s.write("SADD", listOf(members, asElement)...)
}

// Remove removes members.
func (s TxSet[V]) Remove(members ...V) error {
	return s.write("SREM", listOf(members, asElement)...)
}

// Has reports whether a value is a member.
func (s TxSet[V]) Has(member V) (bool, error) {
	return s.reader().Has(s.tx.ctx, member)
}

// HasMany reports for each value whether it is a member.
func (s TxSet[V]) HasMany(members ...V) ([]bool, error) {
	return s.reader().HasMany(s.tx.ctx, members...)
}

// Members returns all members, in no particular order.
func (s TxSet[V]) Members() ([]V, error) {
	return s.reader().Members(s.tx.ctx)
}

// Random returns up to count distinct random members.
func (s TxSet[V]) Random(count int64) ([]V, error) {
	return s.reader().Random(s.tx.ctx, count)
}

// Len returns the number of members.
func (s TxSet[V]) Len() (int64, error) {
	return s.reader().Len(s.tx.ctx)
}
